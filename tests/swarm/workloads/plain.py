"""Plain messages from two publishers, to a subscriber and to a queue group."""

from collections import Counter
from collections.abc import Iterator

from tests.swarm.connection import Connection
from tests.swarm.workload import Workload


def arrived(client: Connection) -> Iterator[int]:
    while message := client.next(0):
        yield int(message.data)


class Plain(Workload):
    def set_up(self) -> None:
        self.publishers = [self.connect(), self.connect()]
        self.subscriber, self.members = self.connect(), [self.connect(), self.connect()]
        self.subscriber.subscribe(f"{self.name}.*")
        for member in self.members:
            member.subscribe(f"{self.name}.*", "group")
        self.sent = 0
        self.received: list[int] = []
        self.shared: Counter[int] = Counter()

    def run(self) -> None:
        while self.running(0.1):
            self.send_burst()

    def send_burst(self) -> None:
        # The reply to a request proves that the server has read the client's subscriptions.
        calls = [client.call(f"{self.name}-nobody") for client in (self.subscriber, *self.members, *self.publishers)]
        life = calls[0].life
        are_ready = all(call.wait() and call.life is life for call in calls)
        numbers = range(self.sent, self.sent + 20)
        self.sent = numbers.stop
        for number in numbers:
            self.publishers[number % 2].publish(f"{self.name}.{number % 5}", str(number))
        if life and are_ready:
            self.await_none(lambda: not life.end and self.outstanding(set(numbers)), "a connected reader misses nothing")

    def outstanding(self, numbers: set[int]) -> set[int]:
        self.received += arrived(self.subscriber)
        self.shared.update(number for member in self.members for number in arrived(member))
        return numbers - (self.shared.keys() & self.received)

    def check(self) -> None:
        self.send_burst()
        for publisher in range(2):
            own = [number for number in self.received if number % 2 == publisher]
            self.expect(own == sorted(set(own)), "a publisher's messages arrive in order, at most once", own)
        self.expect(set(self.shared.values()) <= {1}, "one member gets each message", self.shared.most_common(3))
