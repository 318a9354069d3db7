"""A memory stream keeps its messages for as long as its server runs, whatever happens to the disk."""

import base64

from tests.swarm.connection import json_of
from tests.swarm.node import Life
from tests.swarm.streams import NO_STREAM, create_stream
from tests.swarm.workload import Workload


class MemoryStream(Workload):
    weight = 0.5

    def set_up(self) -> None:
        self.client = self.connect()
        self.life: Life | None = None
        self.sent = 0

    def run(self) -> None:
        while self.running(0.03):
            self.store_and_read()

    def store_and_read(self) -> None:
        if not self.life or self.life.end:
            self.life, self.sent = self.node.lives[-1], 0
            self.client.api(f"STREAM.DELETE.{self.name}", accept=(NO_STREAM,))
            create_stream(self, self.client, storage="memory")
        self.sent += 1
        answer = json_of(self.client.call(f"{self.name}.a", str(self.sent)).wait())
        sequence = self.random.randint(1, self.sent)
        found = self.client.ask(f"STREAM.MSG.GET.{self.name}", {"seq": sequence})
        if not self.life.end:
            self.expect(answer.get("seq") == self.sent, "each publish is stored", self.sent, answer)
            data = base64.b64decode(found.get("message", {}).get("data", ""))
            self.expect(data == b"%d" % sequence, "a confirmed message is stored at its sequence", sequence, found)

    def check(self) -> None:
        self.store_and_read()
