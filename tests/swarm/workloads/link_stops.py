"""A hub that stops cleanly acknowledges the messages that it stores for the clients of a leaf node."""

from tests.swarm.ledger import Entry, Ledger
from tests.swarm.node import Life
from tests.swarm.streams import create_stream, read_stream
from tests.swarm.workload import Workload

BURST = 50


class LinkStops(Workload):
    weight = 0.5
    may_start_late = False

    def configure(self) -> None:
        # Nothing disturbs the leaf or its link, so only the hub can lose a reply.
        self.leaf = self.world.node(f"{self.name}-leaf", has_store=False)
        self.leaf.interruptions.clear()
        url = f"nats://127.0.0.1:{self.node.listen('leafnodes')}"
        self.leaf.configure(f'reconnect: "100ms", remotes: [{{url: "{url}"}}]', "leafnodes")

    def set_up(self) -> None:
        self.office, self.client = self.connect(), self.connect(self.leaf)
        self.ledger = Ledger(self, self.client, has_ids=False)
        self.bursts: list[tuple[Life, list[Entry]]] = []
        create_stream(self, self.office)
        self.office.subscribe(f"{self.name}.*")
        self.node.before_stop.append(self.send_burst)

    def run(self) -> None:
        """All messages are sent just before a stop."""

    def send_burst(self) -> None:
        burst = [self.ledger.add(f"{self.name}.order") for _ in range(BURST)]
        for entry in burst:
            self.ledger.send(entry)
        # A leaf that is still writing when the hub closes the link may not read the last replies.
        while message := self.office.next(timeout_s=0.5):
            if message.data == burst[-1].data:
                self.bursts.append((self.node.lives[-1], burst))
                return

    def check(self) -> None:
        stored = read_stream(self.office, self.name)
        payloads = {message.data for message in stored.values()}
        owed = [entry for life, burst in self.bursts if life.is_orderly for entry in burst if entry.data in payloads]
        self.await_none(lambda: [entry for entry in owed if not entry.sequences],
                        "a clean stop acknowledges what it stores")
        lost = [entry for entry in self.ledger.confirmed().values() if entry.data not in payloads]
        self.expect(not lost, "a confirmed message is stored", lost)
