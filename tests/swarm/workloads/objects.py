"""Replaces objects as the official clients do: chunks, then a description with a rollup, then a purge of old chunks."""

from tests.swarm.ledger import Entry, Ledger
from tests.swarm.streams import create_stream, read_stream
from tests.swarm.workload import Workload

STREAM, PREFIX = "OBJ_objects", "$O.objects"


class Objects(Workload):
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        self.ledger = Ledger(self, self.client)
        self.objects: dict[int, list[Entry]] = {}
        create_stream(self, self.client, STREAM, subjects=[f"{PREFIX}.>"], allow_rollup_hdrs=True, discard="new")

    def run(self) -> None:
        chunk_bytes = self.pick("chunk_bytes", [1000, 32768])
        while self.running(0.1):
            name, subject = self.random.randrange(3), f"{PREFIX}.C.{len(self.ledger.entries)}"
            chunks = [self.ledger.add(subject) for _ in range(self.random.randint(1, 5))]
            for chunk in chunks:
                chunk.data += self.random.randbytes(chunk_bytes)
            self.ledger.store(*chunks)
            description = self.ledger.add(f"{PREFIX}.M.{name}", {"Nats-Rollup": "sub"})
            self.ledger.store(description)
            if name in self.objects:
                self.client.api(f"STREAM.PURGE.{STREAM}", {"filter": self.objects[name][0].subject})
            self.objects[name] = [*chunks, description]
        self.ledger.await_replies()

    def check(self) -> None:
        stored = read_stream(self.client, STREAM)
        current = {max(entry.sequences) for entries in self.objects.values() for entry in entries}
        self.ledger.check(stored, lambda sequence: sequence not in current)
        left = {sequence: stored[sequence].subject for sequence in stored.keys() - current}
        self.expect(not left, "a replaced object leaves nothing", left)
