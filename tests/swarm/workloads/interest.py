"""An interest stream keeps what its steady consumer needs, and empties although other consumers change and vanish."""

from tests.swarm.ledger import Ledger
from tests.swarm.streams import NO_CONSUMER, SECOND_NS, create_consumer, create_stream, fetch, read_stream, stream_state
from tests.swarm.workload import Workload


class Interest(Workload):
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        self.ledger = Ledger(self, self.client)
        self.ack_policy = self.pick("ack_policy", ["explicit", "all"])
        self.received: set[int] = set()
        create_stream(self, self.client, retention="interest")
        self.define("steady", "*")
        self.define("changing", "a")

    def define(self, consumer: str, token: str) -> None:
        create_consumer(self.client, self.name, consumer, filter_subject=f"{self.name}.{token}", ack_wait=SECOND_NS,
                        ack_policy="explicit" if consumer == "steady" else self.ack_policy)

    def delete(self, consumer: str) -> None:
        self.client.api(f"CONSUMER.DELETE.{self.name}.{consumer}", accept=(NO_CONSUMER,))

    def read(self, consumer: str) -> None:
        for delivery in fetch(self.client, self.name, consumer, 50):
            self.ledger.saw(delivery.data, delivery.sequence)
            self.client.publish(delivery.reply)
            if consumer == "steady":
                self.received.add(delivery.sequence)

    def run(self) -> None:
        while self.running(0.03):
            subject = f"{self.name}.{self.random.choice('ab')}"
            self.ledger.store(*(self.ledger.add(subject) for _ in range(5)))
            self.read(self.random.choice(["steady", "changing", "changing"]))
            match self.random.randrange(4):
                case 0:
                    self.define("idle", "b")
                case 1:
                    self.delete("idle")
                case _:
                    self.define("changing", self.random.choice("ab*"))
        self.delete("idle")
        self.ledger.await_replies()

    def drain(self) -> list[int]:
        if stream_state(self.client, self.name)["messages"]:
            self.read("steady")
            self.read("changing")
        return list(read_stream(self.client, self.name))

    def check(self) -> None:
        self.await_none(self.drain, "the stream empties")
        self.ledger.check({}, lambda sequence: sequence in self.received)
