"""A visitor sends arbitrary bytes. Subscribers, a stream and a link stay readable, and the work goes on.

One visitor may use every subject and protocol. The other logs in by one of the manual's public `openid` blocks.
"""

from tests.rooms.public_providers import PUBLIC_PROVIDERS
from tests.rooms.shared_secret import hs256_token
from tests.support.hostile_bytes import Visitor, is_readable
from tests.swarm.connection import Connection
from tests.swarm.topology import Site
from tests.swarm.workload import Workload


class HostileVisitor(Workload):
    weight = 0.5

    def configure(self) -> None:
        self.site = self.world.shared(Site)
        self.site.serve(self)
        self.provider = PUBLIC_PROVIDERS[self.world.choices.pick("public_provider", list(PUBLIC_PROVIDERS))]
        self.site.providers.append(self.provider.block(self.name, self.name))
        self.web_server = self.site.web_servers[0]
        self.ports = {"nats": self.web_server.port(), "websocket": self.web_server.port("websocket"),
                      "mqtt": self.web_server.listen("mqtt")}

    def set_up(self) -> None:
        self.backend = self.connect(self.site.hub)
        self.backend.api(f"STREAM.CREATE.{self.name}", {"name": self.name, "subjects": [f"{self.name}.>"]})
        self.readers = [self.connect(self.site.hub), self.connect(self.web_server)]
        for reader in self.readers:
            reader.subscribe(f"{self.name}.>")
        self.visitor = Visitor(self.random, self.ports, hs256_token(sub="visitor"))
        self.page = Visitor(self.random, self.ports, self.provider.token(self.name), websocket_share=0.9)
        self.ordinary = 0

    def run(self) -> None:
        while self.running(0.02):
            self.visitor.attempt(self.name)
            self.page.attempt(self.provider.subject_under(self.name).rpartition(".")[0])

    def read(self, reader: Connection) -> set[bytes]:
        payloads = set()
        while message := reader.next(0):
            self.expect(is_readable(message), "every client can read a visitor's message", message)
            self.count("messages read")
            payloads.add(message.data)
        return payloads

    def check(self) -> None:
        self.ordinary += 1
        payload = b"ordinary %d" % self.ordinary
        stored, inbox = self.connect(self.site.hub), f"{self.name}-stored.{self.ordinary}"
        stored.subscribe(inbox)
        self.backend.api(f"CONSUMER.CREATE.{self.name}", {"stream_name": self.name, "config": {
            "deliver_subject": inbox, "ack_policy": "none", "inactive_threshold": 60 * 10**9}})
        sender, waiting = self.connect(self.web_server), [*self.readers, stored]

        def still_waiting() -> list[str]:
            sender.publish(f"{self.name}.lobby", payload)
            waiting[:] = [reader for reader in waiting if payload not in self.read(reader)]
            return [reader.node.name for reader in waiting]

        self.await_none(still_waiting, "each reader gets the next ordinary message")
        for node in self.site.hub, self.web_server:
            faults = [text for text in ("Protocol Violation", "control line exceeded") if
                      node.has_logged(f"Leafnode connection closed: {text}") or node.has_logged(f"Leafnode Error '{text}")]
            self.expect(not faults, "a visitor closes no link", node.name, faults)
