"""Publishes to a file stream in bursts, with or without message ids, and repeats old ids."""

from tests.swarm.ledger import Ledger
from tests.swarm.streams import create_stream, read_stream, stream_state
from tests.swarm.workload import Workload


class Publishes(Workload):
    weight = 2.0
    sees_disk_errors = True

    def configure(self) -> None:
        self.has_ids = self.chance("ids", 70)
        self.repeats = self.has_ids and self.chance("repeats")
        self.waits = self.chance("waits")
        self.burst = self.pick("burst", [1, 4, 20])

    def set_up(self) -> None:
        self.client = self.connect()
        self.ledger = Ledger(self, self.client, self.has_ids)
        create_stream(self, self.client)

    def run(self) -> None:
        sent = []
        while self.running(0.02 + 0.005 * self.burst):
            burst = [self.ledger.add(f"{self.name}.{self.random.randrange(8)}") for _ in range(self.burst)]
            for entry in burst:
                sent.append(entry)
                call = self.ledger.send(entry)
                if self.repeats:
                    self.ledger.send(self.random.choice(sent))
            if self.waits:
                call.wait(0.5)
                self.ledger.store(*burst)
        self.ledger.store(self.ledger.add(f"{self.name}.last"))
        self.ledger.await_replies()

    def check(self) -> None:
        self.ledger.check(read_stream(self.client, self.name))
        if self.node.had_only_power_cuts:
            state = stream_state(self.client, self.name)
            self.expect(state["last_seq"] == state["messages"], "a power cut leaves no gap in a synced stream", state)
        denied = [entry for entry in self.ledger.entries.values() for call in entry.calls
                  if call.reply and call.reply.status == b"503" and call.life]
        self.expect(not denied, "an existing stream is a responder", denied)
