"""Increments that are retried with their ids count once."""

import json
from collections import Counter

from tests.swarm.ledger import Ledger
from tests.swarm.streams import create_stream, read_stream
from tests.swarm.workload import Workload


class Counters(Workload):
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        self.ledger = Ledger(self, self.client)
        self.totals: Counter[str] = Counter()
        create_stream(self, self.client, allow_msg_counter=True, max_msgs_per_subject=self.pick("history", [1, -1]))

    def run(self) -> None:
        while self.running(0.04):
            burst = []
            for _ in range(self.random.randint(1, 6)):
                subject, step = f"{self.name}.{self.random.randrange(3)}", self.random.randint(-1000, 1000)
                burst.append(self.ledger.add(subject, {"Nats-Incr": f"{step:+}"}))
                burst[-1].data = b""
                self.totals[subject] += step
            self.ledger.store(*burst)
        self.ledger.await_replies()

    def check(self) -> None:
        stored = read_stream(self.client, self.name).values()
        values = {message.subject: int(json.loads(message.data)["val"]) for message in stored}
        self.expect(values == dict(self.totals), "a counter is the sum of its increments", values, self.totals)
