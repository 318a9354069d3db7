"""Large messages use up the space that the store has preallocated, which paced clients alone would seldom do."""

from tests.swarm.connection import json_of
from tests.swarm.ledger import REPLY_WAIT_S
from tests.swarm.streams import create_stream, stream_state
from tests.swarm.workload import Workload


class Ballast(Workload):
    weight = 0.1  # most seeds with a full disk add it
    may_start_late = False
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        create_stream(self, self.client)

    def run(self) -> None:
        disk = self.node.disk
        assert disk
        while self.running(0.02):
            if not disk.is_failing:
                continue
            size = 128 << 10
            # Stops short of the last bytes, so that another workload's write is the first that does not fit.
            for _ in range(40):
                if disk.is_failing and size > 4000 and not self.store(size):
                    size //= 4
            while disk.is_failing and self.running(0.02):
                pass
            self.client.api(f"STREAM.PURGE.{self.name}")

    def store(self, size: int) -> bool:
        return "error" not in json_of(self.client.call(f"{self.name}.a", self.random.randbytes(size)).wait(REPLY_WAIT_S))

    def check(self) -> None:
        state = stream_state(self.client, self.name)
        self.expect(not state["messages"], "a confirmed purge stays in force", state)
