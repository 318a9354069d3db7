"""Deletions, erasures and purges stay in force, and spare the other messages."""

from tests.swarm.ledger import Ledger
from tests.swarm.streams import create_stream, delete_message, read_stream
from tests.swarm.workload import Workload


class Deletions(Workload):
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        self.ledger = Ledger(self, self.connect())
        self.deleted: set[int] = set()
        create_stream(self, self.client)

    def run(self) -> None:
        erases, purges = self.chance("erases"), self.chance("purges")
        self.spawn(lambda: self.ledger.keep_storing(*(f"{self.name}.{number}" for number in range(6))))
        self.purged_below: dict[str, int] = {}
        while self.running(0.08):
            confirmed = self.ledger.confirmed()
            if not (present := sorted(confirmed.keys() - self.deleted)):
                continue
            sequence = self.random.choice(present)
            if purges and sequence > 1 and not self.random.randrange(4):
                subject = confirmed[sequence].subject
                self.client.api(f"STREAM.PURGE.{self.name}", {"filter": subject, "seq": sequence})
                self.purged_below[subject] = max(sequence, self.purged_below.get(subject, 0))
            else:
                self.log("deleting", sequence)
                delete_message(self.client, self.name, sequence, erases)
                self.deleted.add(sequence)

    def check(self) -> None:
        self.ledger.await_replies()
        gone = self.deleted | {sequence for sequence, entry in self.ledger.confirmed().items()
                               if sequence < self.purged_below.get(entry.subject, 0)}
        stored = read_stream(self.client, self.name)
        self.expect(gone.isdisjoint(stored), "a confirmed deletion stays in force", gone & stored.keys())
        self.ledger.check(stored, lambda sequence: sequence in gone)
