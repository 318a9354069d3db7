"""A stream republishes only what it has stored, in order and at most once."""

from tests.swarm.connection import headers_of
from tests.swarm.ledger import Ledger
from tests.swarm.streams import create_stream, read_stream
from tests.swarm.workload import Workload


class Republish(Workload):
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        self.client.subscribe(f"{self.name}-copy.>")
        self.ledger = Ledger(self, self.client)
        self.last_sequence = 0
        create_stream(self, self.client, republish={"src": f"{self.name}.>", "dest": f"{self.name}-copy.>"})

    def run(self) -> None:
        self.ledger.keep_storing(f"{self.name}.a", f"{self.name}.b")
        self.ledger.await_replies()

    def read_copies(self) -> int:
        while copy := self.client.next(0):
            sequence = int(headers_of(copy)["Nats-Sequence"])
            self.expect(sequence > self.last_sequence, "copies arrive in order", sequence, self.last_sequence)
            self.ledger.saw(copy.data, sequence)
            self.last_sequence = sequence
        return self.last_sequence

    def check(self) -> None:
        last = self.ledger.add(f"{self.name}.last")
        self.ledger.store(last)
        self.await_none(lambda: last.sequences - {self.read_copies()}, "a new message is republished")
        self.ledger.check(read_stream(self.client, self.name))
