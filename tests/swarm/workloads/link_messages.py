"""Plain messages and requests cross a leaf link at most once and in order, and flow again after an outage."""

from tests.swarm.order import overtakers, repeated
from tests.swarm.topology import Fleet
from tests.swarm.workload import Workload


class LinkMessages(Workload):
    weight = 0.5

    def configure(self) -> None:
        self.edge = self.world.shared(Fleet).edge(self)

    def set_up(self) -> None:
        hub, edge = self.connect(self.edge.hub), self.connect(self.edge.node)
        self.sender, self.service = (edge, hub) if self.chance("to_hub") else (hub, edge)
        self.sent: dict[str, int] = {}  # the number of the link's connection, by label
        self.served: list[str] = []
        self.answered: set[str] = set()
        self.service.subscribe(f"{self.name}.*", "workers" if self.chance("queue_group") else "")
        self.spawn(self.serve, background=True)

    def serve(self) -> None:
        while True:
            if message := self.service.next(timeout_s=10):
                self.served.append(message.data.decode())
                if message.reply:
                    self.service.publish(message.reply.decode(), message.data)

    def send(self, is_request: bool) -> str:
        label = str(len(self.sent))
        self.sent[label] = self.world.links[self.edge.node.name].accepted
        if is_request:
            self.sender.call(f"{self.name}.request", label, on_reply=lambda got: self.answered.add(got.data.decode()))
        else:
            self.sender.publish(f"{self.name}.plain", label)
        return label

    def run(self) -> None:
        while self.running(0.03):
            self.send(is_request=self.random.random() < 0.3)

    def check(self) -> None:
        probes = set()

        def is_unanswered() -> bool:
            probes.add(self.send(is_request=True))
            return not probes & self.answered

        self.await_none(is_unanswered, "requests cross the link again")
        last = {self.send(is_request=False) for _ in range(10)}
        self.await_none(lambda: last.difference(self.served), "a healthy link loses nothing")
        self.expect(not repeated(self.served), "a plain message arrives at most once", repeated(self.served))
        # A frozen link can deliver the last bytes of an old connection after a new one has started.
        for connection in set(self.sent.values()):
            wrong = overtakers([label for label, number in self.sent.items() if number == connection], self.served)
            self.expect(not wrong, "a publisher's messages arrive in order", wrong)
