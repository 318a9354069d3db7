"""A memory stream takes all that `memory_limit` allows it, again and again. The other workloads must not notice."""

from tests.support.server_process import IS_SANITIZED
from tests.swarm.connection import error_code, json_of
from tests.swarm.streams import NO_STREAM, create_stream
from tests.swarm.workload import Workload

LIMIT_MB = 32
MESSAGES_PER_MB = 8


class MemoryHog(Workload):
    weight = 0.5

    def configure(self) -> None:
        self.node.memory_limit_mb = LIMIT_MB

    def set_up(self) -> None:
        self.client = self.connect()

    def run(self) -> None:
        self.fill()
        while self.running(1.5):
            self.fill()

    def fill(self) -> None:
        life, payload = self.node.lives[-1], bytes(2**20 // MESSAGES_PER_MB)
        self.client.api(f"STREAM.DELETE.{self.name}", accept=(NO_STREAM,))
        # With a sanitizer, the server's limit is too high to reach.
        create_stream(self, self.client, storage="memory", discard="new", max_bytes=4 << 20 if IS_SANITIZED else -1)
        stored = 0
        while stored <= LIMIT_MB * MESSAGES_PER_MB:
            answer = json_of(self.client.call(f"{self.name}.a", payload).wait())
            if "error" in answer:
                break
            stored += 1
        info = self.client.ask(f"STREAM.INFO.{self.name}")
        if not life.end:
            self.expect(error_code(answer), "a publisher gets an error at the limit", stored, answer)
            self.expect(stored >= MESSAGES_PER_MB, "a deletion frees the memory", stored, answer)
            self.expect(info.get("state", {}).get("messages") == stored, "stored data is not dropped", stored, info)

    def check(self) -> None:
        self.fill()
        self.client.api(f"STREAM.DELETE.{self.name}")
