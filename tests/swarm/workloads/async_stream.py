"""A stream with `persist_mode: async`, which keeps everything unless its server crashes or its disk fails."""

from tests.swarm.exemptions import Documented
from tests.swarm.ledger import Ledger
from tests.swarm.streams import create_stream, read_stream
from tests.swarm.workload import Workload

UNSYNCED = Documented("GUARANTEES.md#limits-of-every-guarantee", "an async stream can lose what it has not synced")


class AsyncStream(Workload):
    def set_up(self) -> None:
        self.client = self.connect()
        self.ledger = Ledger(self, self.client)
        create_stream(self, self.client, persist_mode="async")

    def run(self) -> None:
        self.ledger.keep_storing(f"{self.name}.a", f"{self.name}.b")
        self.ledger.await_replies()

    def check(self) -> None:
        may_lose = self.node.has_crashed or self.node.had_disk_fault
        self.ledger.check(read_stream(self.client, self.name), loss=UNSYNCED if may_lose else None)
