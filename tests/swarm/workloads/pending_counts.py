"""The newest messages leave a stream ahead of its reader. Each later delivery reports how many really remain."""

from tests.swarm.connection import retries
from tests.swarm.exemptions import Documented
from tests.swarm.ledger import Entry, Ledger
from tests.swarm.streams import (
    NO_STREAM,
    SECOND_NS,
    create_consumer,
    create_stream,
    delete_message,
    fetch,
    stream_state,
)
from tests.swarm.workload import Workload

COUNT = 8  # of the messages that stay, and of those that leave
REPEATED_EXPIRY = Documented("GUARANTEES_APPENDIX.md#streams", "a crash or a failed write makes Pipit repeat an expiry")


class PendingCounts(Workload):
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        self.ledger = Ledger(self, self.client)
        self.retention = self.pick("retention", ["limits", "limits", "interest", "workqueue"])
        self.policy = self.pick("policy", ["all", "last_per_subject"]) if self.retention == "limits" else "all"
        self.removal = self.pick("removal", ["purge", "delete", "expiry"])

    def run(self) -> None:
        while self.running(0.1):
            self.check()

    def store(self, token: str, headers: dict[str, int]) -> list[Entry]:
        entries = [self.ledger.add(f"{self.name}.{token}.{number}", headers) for number in range(COUNT)]
        self.ledger.store(*entries)
        return entries

    def create_reader(self) -> None:
        create_consumer(self.client, self.name, "reader", deliver_policy=self.policy, filter_subject=f"{self.name}.>",
                        ack_wait=3600 * SECOND_NS)

    def remove(self, entries: list[Entry]) -> None:
        if self.removal == "purge":
            self.client.api(f"STREAM.PURGE.{self.name}", {"filter": f"{self.name}.leaves.>"})
        elif self.removal == "delete":
            for entry in entries:
                delete_message(self.client, self.name, max(entry.sequences))
        self.await_none(lambda: stream_state(self.client, self.name)["messages"] - COUNT, "removed messages leave")

    def check(self) -> None:
        self.client.api(f"STREAM.DELETE.{self.name}", accept=(NO_STREAM,))
        create_stream(self, self.client, retention=self.retention, max_msgs_per_subject=5, allow_msg_ttl=True)
        first_life, expires = len(self.node.lives) - 1, self.removal == "expiry"
        if self.policy == "all":
            self.create_reader()
        staying = [max(entry.sequences) for entry in self.store("stays", {})]
        leaving = self.store("leaves", {"Nats-TTL": 1} if expires else {})
        self.create_reader()
        fetch(self.client, self.name, "reader", 2)
        self.remove(leaving)
        for _ in retries("a pending count of 0 in consumer info"):
            for delivery in fetch(self.client, self.name, "reader", 3):
                remaining = sum(sequence > delivery.sequence for sequence in staying)
                lives = self.node.lives[first_life:]
                may_repeat = expires and not all(life.is_orderly for life in lives)
                if delivery.attempt == 1:
                    self.expect(delivery.pending == remaining, "a delivery's pending count is exact", delivery.reply,
                                remaining, unless=REPEATED_EXPIRY if may_repeat else None)
            if not self.client.api(f"CONSUMER.INFO.{self.name}.reader")["num_pending"]:
                break
