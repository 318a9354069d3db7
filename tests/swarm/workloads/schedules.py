"""Each acknowledged schedule runs once."""

import time
from collections import Counter

from tests.swarm.ledger import REPLY_WAIT_S, Ledger
from tests.swarm.streams import create_stream
from tests.swarm.workload import Workload


class Schedules(Workload):
    weight = 1.5
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        self.ledger = Ledger(self, self.client)
        create_stream(self, self.client, allow_msg_schedules=True, allow_rollup_hdrs=True)

    def run(self) -> None:
        delay_s, size, retries = self.pick("delay_s", [1, 3]), self.pick("burst", [1, 8]), self.chance("retries")
        while self.running(0.04):
            due = time.strftime("@at %Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + delay_s))
            first = len(self.ledger.entries) + 1
            burst = [self.ledger.add(f"{self.name}.later.{number}",
                                     {"Nats-Schedule": due, "Nats-Schedule-Target": f"{self.name}.due.{number}"})
                     for number in range(first, first + size)]
            if retries:
                self.ledger.store(*burst)
            else:
                [self.ledger.send(entry) for entry in burst][-1].wait(REPLY_WAIT_S)
        self.ledger.await_replies()

    def subjects(self) -> Counter[str]:
        return Counter(self.client.api(f"STREAM.INFO.{self.name}", {"subjects_filter": ">"})["state"].get("subjects"))

    def check(self) -> None:
        confirmed = {entry.subject for entry in self.ledger.entries.values() if entry.sequences}
        self.await_none(lambda: confirmed & self.subjects().keys(), "a confirmed schedule runs")
        counts = self.subjects()
        lost = [each for each in confirmed if not counts[each] and not counts[each.replace(".later.", ".due.")]]
        self.expect(not lost, "a confirmed schedule is not lost", lost)
        self.expect(set(counts.values()) <= {1}, "a schedule runs once", counts.most_common(3))
