"""Sends plain messages and requests over HTTP, to server-sent events and to a NATS service."""

import itertools
import json
from functools import partial

from tests.swarm.http_client import HttpClient, read_events_forever
from tests.swarm.order import overtakers, repeated
from tests.swarm.workload import Workload


class HttpMessages(Workload):
    weight = 0.5

    def configure(self) -> None:
        self.port = self.node.listen("websocket")
        self.node.configure("http_api: true", "websocket")

    def set_up(self) -> None:
        self.labels = map(str, itertools.count())
        self.confirmed: list[str] = []
        self.events: list[str] = []
        self.served: list[str] = []
        self.client, self.service = HttpClient(self.port), self.connect()
        self.service.subscribe(f"{self.name}.*")
        self.spawn(self.serve, background=True)
        self.spawn(partial(read_events_forever, self.port, f"/sub/{self.name}.*",
                           lambda event: self.events.append(json.loads(event["data"])["data"])), background=True)

    def serve(self) -> None:
        while True:
            if message := self.service.next(timeout_s=10):
                self.served.append(message.data.decode())
                if message.reply:
                    self.service.publish(message.reply.decode(), b"done " + message.data)

    def post(self, route: str) -> str:
        label = next(self.labels)
        query = "?timeout=2s" if route == "req" else ""
        status, body = self.client.post(f"/{route}/{self.name}.{route}{query}", label.encode())
        self.expect(status in (0, 200 if route == "req" else 204, 503, 504), "the status is documented", status, body)
        self.expect(status != 200 or body.decode() == f"done {label}", "a request gets its own reply", label, body)
        if status in (200, 204):
            self.confirmed.append(label)
        return label

    def run(self) -> None:
        while self.running(0.05):
            self.post(self.random.choice(["pub", "req"]))

    def check(self) -> None:
        probes = set()

        def is_deaf() -> bool:
            probes.add(self.post("req"))
            return not probes.intersection(self.confirmed, self.events)

        self.await_none(is_deaf, "subscribers and services work again")
        last = {self.post("pub") for _ in range(5)}
        self.await_none(lambda: last - last.intersection(self.events, self.served), "a healthy server loses nothing")
        for arrived in self.events, self.served:
            self.expect(not repeated(arrived), "a plain message arrives at most once", repeated(arrived))
            wrong = overtakers(self.confirmed, arrived)
            self.expect(not wrong, "a publisher's messages arrive in order", wrong)
