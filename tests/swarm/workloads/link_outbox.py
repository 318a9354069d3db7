"""One or two edges forward messages through their outboxes to a stream at the hub."""

from functools import partial

from tests.swarm.ledger import Entry, Ledger, label_of
from tests.swarm.order import overtakers, repeated
from tests.swarm.streams import create_stream, read_stream
from tests.swarm.topology import Edge, Fleet
from tests.swarm.workload import Workload


class LinkOutbox(Workload):
    sees_disk_errors = True

    def configure(self) -> None:
        self.edges = [self.world.shared(Fleet).edge(self, 1 + each) for each in range(self.pick("edges", [1, 1, 2]))]
        for edge in self.edges:
            edge.forward(f"{self.name}.>")
        self.burst = self.pick("burst", [1, 10])

    def set_up(self) -> None:
        self.office = self.connect(self.edges[0].hub)
        create_stream(self, self.office, allow_batched=self.chance("allow_batched"))
        self.ledgers = {edge: Ledger(self, self.connect(edge.node), name=edge.node.name) for edge in self.edges}

    def add(self, edge: Edge) -> Entry:
        return self.ledgers[edge].add(f"{self.name}.{self.random.randrange(3)}")

    def publish(self, edge: Edge) -> None:
        while self.running(0.04 + 0.02 * self.burst):
            self.ledgers[edge].store(*(self.add(edge) for _ in range(self.burst)))

    def run(self) -> None:
        for edge in self.edges:
            self.spawn(partial(self.publish, edge))

    def check(self) -> None:
        for edge, ledger in self.ledgers.items():
            ledger.store(self.add(edge))
            self.await_none(edge.backlog, "an outbox empties")
        stored = [message.data for message in read_stream(self.office, self.name).values()]
        labels, payloads = list(map(label_of, stored)), set(stored)
        self.expect(not repeated(labels), "the hub stores a message once", repeated(labels))
        for ledger in self.ledgers.values():
            entries = sorted((entry for entry in ledger.entries.values() if entry.sequences),
                             key=lambda entry: min(entry.sequences))
            lost = [entry for entry in entries if entry.data not in payloads]
            self.expect(not lost, "the hub stores each confirmed message", lost)
            for subject in {entry.subject for entry in entries}:
                wrong = overtakers([entry.label for entry in entries if entry.subject == subject], labels)
                self.expect(not wrong, "an outbox keeps the order of a subject", wrong)
