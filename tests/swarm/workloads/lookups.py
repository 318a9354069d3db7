"""A server that stops or starts denies no existing stream or consumer, to its own clients or across a link."""

from functools import partial

from tests.support.nats_client import Message
from tests.swarm.connection import Call, json_of
from tests.swarm.streams import create_consumer, create_stream
from tests.swarm.workload import Workload

CONSUMERS = 4


class Lookups(Workload):
    weight = 1.5

    def configure(self) -> None:
        self.entrance, self.prefix = self.node, "$JS.API"
        if self.chance("across_link", 60):
            self.node, self.prefix = self.world.node(f"{self.name}-hub"), "$JS.lookups.API"
            self.node.configure("domain: lookups", "jetstream")
            link = self.world.link(self.name, self.node.listen("leafnodes"))
            self.entrance = self.world.node(f"{self.name}-leaf", has_store=False)
            self.entrance.configure(f'remotes: [{{url: "nats://127.0.0.1:{link.port}"}}]', "leafnodes")
            self.entrance.interruptions.clear()
            self.uses = {self.node.name, self.name}
        self.requests = [f"CONSUMER.INFO.{self.name}.0", f"CONSUMER.LIST.{self.name}", f"CONSUMER.NAMES.{self.name}",
                         f"STREAM.INFO.{self.name}"]

    def set_up(self) -> None:
        owner = self.connect(self.node)
        create_stream(self, owner)
        for number in range(CONSUMERS):
            create_consumer(owner, self.name, str(number))
        self.client = self.connect(self.entrance)
        self.node.before_stop.append(self.flood)

    def run(self) -> None:
        while self.running(0.05):
            self.ask()

    def flood(self) -> None:
        """Paced requests would seldom be in flight during a stop."""
        if self.client.life and not self.entrance.lives[-1].end:
            for _ in range(200):
                self.ask()

    def ask(self) -> Call:
        endpoint = self.random.choice(self.requests)
        return self.client.call(f"{self.prefix}.{endpoint}", on_reply=partial(self.judge, endpoint))

    def judge(self, endpoint: str, reply: Message) -> None:
        answer = json_of(reply)
        if reply.status:
            # A leaf without its link has no responders.
            self.expect(self.entrance is not self.node, "the API has a responder", endpoint, reply.status)
        elif "error" in answer:
            self.expect(answer["error"]["code"] >= 500, "nothing that exists is denied", endpoint, answer)
        elif "consumers" in answer:
            self.expect(len(answer["consumers"] or ()) == CONSUMERS, "a list is complete", endpoint, answer)
        elif "state" in answer:
            self.expect(answer["state"]["consumer_count"] == CONSUMERS, "all consumers are counted", answer["state"])

    def check(self) -> None:
        self.await_none(lambda: json_of(self.ask().wait(5)).get("error"), "the API answers")
