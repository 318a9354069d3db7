"""A mirror or source copies a stream across a leaf link, in either direction."""

from typing import Any

from tests.swarm.ledger import Ledger, label_of
from tests.swarm.order import overtakers, repeated
from tests.swarm.streams import create_stream, read_stream, stream_state
from tests.swarm.topology import Fleet
from tests.swarm.workload import Workload


class LinkCopies(Workload):
    sees_disk_errors = True

    def configure(self) -> None:
        self.kind = self.pick("kind", ["mirror", "source"])
        self.is_upward = self.chance("to_hub", 30)
        self.retention = self.pick("retention", ["limits", "limits", "workqueue"])
        # The guarantee is about the copies that Pipit makes.
        self.edge = self.world.shared(Fleet).edge(self, needs_pipit_hub=self.is_upward)
        self.copy = f"{self.name}_copy"

    def set_up(self) -> None:
        hub, edge = self.connect(self.edge.hub), self.connect(self.edge.node)
        self.writer, self.reader, domain = (edge, hub, edge.node.name) if self.is_upward else (hub, edge, "hub")
        # Without ids, the copy's duplicate window cannot hide a repeat.
        self.ledger = Ledger(self, self.writer, has_ids=False)
        create_stream(self, self.writer, retention=self.retention)
        origin = {"name": self.name, "external": {"api": f"$JS.{domain}.API"}}
        config: dict[str, Any] = {"mirror": origin} if self.kind == "mirror" else {"sources": [origin]}
        create_stream(self, self.reader, self.copy, **config)

    def run(self) -> None:
        while self.running(0.1):
            for _ in range(self.random.randint(1, 6)):
                self.ledger.send(self.ledger.add(f"{self.name}.{self.random.randrange(3)}"))

    def check(self) -> None:
        last = self.ledger.add(f"{self.name}.last{len(self.ledger.entries)}")
        self.ledger.store(last)
        request = {"last_by_subj": last.subject}
        if not self.await_none(lambda: self.reader.ask(f"STREAM.MSG.GET.{self.copy}", request).get("error")
                               and self.reader.ask(f"STREAM.INFO.{self.copy}") | {"config": ""}, "a copy catches up"):
            return
        if self.retention == "workqueue":
            self.await_none(lambda: stream_state(self.writer, self.name)["messages"], "a copied work queue empties")
        copied = read_stream(self.reader, self.copy)
        labels = [label_of(message.data) for message in copied.values()]
        twice = [label for label in repeated(labels) if len(self.ledger.entries[label].calls) == 1]
        self.expect(not twice, "a message is copied once", twice)
        wrong = overtakers(self.ledger.entries, labels)
        self.expect(not wrong, "a copy keeps the order", wrong)
        places = {message.data: sequence for sequence, message in reversed(copied.items())}
        for entry in self.ledger.entries.values():
            if entry.sequences and len(entry.calls) == 1:
                self.expect(places.get(entry.data) in entry.sequences if self.kind == "mirror"
                            else entry.data in places, "each confirmed message is copied", entry)
