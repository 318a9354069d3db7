"""Requests to a service with two instances, and to a subject without subscribers."""

from functools import partial

from tests.swarm.connection import Connection
from tests.swarm.workload import Workload


class Requests(Workload):
    weight = 0.5

    def set_up(self) -> None:
        self.client = self.connect()
        self.sent = 0
        self.served: list[bytes] = []
        self.refused: set[bytes] = set()
        for _ in range(2):
            self.spawn(partial(self.serve, self.connect()), background=True)

    def serve(self, service: Connection) -> None:
        service.subscribe(f"{self.name}.echo", "service")
        while True:
            if request := service.next(1):
                self.served.append(request.data)
                service.publish(request.reply.decode(), request.data)

    def run(self) -> None:
        while self.running(0.03):
            self.request()
            call = self.client.call(f"{self.name}.nobody")
            reply = call.wait()
            self.expect(reply.status == b"503" if reply else call.ended.is_set(), "a request to nobody fails", reply)

    def request(self) -> bool:
        self.sent += 1
        data = b"%d" % self.sent
        call = self.client.call(f"{self.name}.echo", data)
        if not (reply := call.wait()):
            self.expect(not call.life or call.life.end, "a running server loses no request", data)
            return False
        if reply.status:
            self.refused.add(data)
            return False
        return self.expect(reply.data == data, "a reply belongs to its request", data, reply)

    def check(self) -> None:
        self.await_none(lambda: not self.request(), "the service replies")
        self.expect(len(self.served) == len(set(self.served)), "a request is served at most once")
        self.expect(self.refused.isdisjoint(self.served), "a request without responders was not served")
