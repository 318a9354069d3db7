"""Devices at a hub and at its edges publish with QoS 1 and 2. A persistent session on each server gets all of it."""

from tests.swarm.exemptions import Documented, Exemption
from tests.swarm.mqtt_client import FULL_STORE_ORDER, MqttClient, MqttPort
from tests.swarm.order import overtakers
from tests.swarm.streams import read_stream
from tests.swarm.topology import Fleet
from tests.swarm.workload import Workload

OLD_RELEASE = Documented("GUARANTEES.md#links-and-outboxes", "the previous release keeps no queue for a linked server")
SHORTENED = Documented("GUARANTEES_APPENDIX.md#mqtt-across-a-link", "a full store shortens the queue for a linked server")


class LinkSessions(Workload):
    weight = 1.5

    def configure(self) -> None:
        fleet = self.world.shared(Fleet)
        edges = [fleet.edge(self, number + 1, needs_pipit_hub=True) for number in range(self.pick("edges", [1, 2]))]
        self.nodes = [edges[0].hub, *(edge.node for edge in edges)]
        self.ports = [MqttPort(self, node) for node in self.nodes]
        self.levels = [int(level) for level in self.pick("qos", ["1", "2", "12"])]
        self.sleeps = self.chance("sleeps")
        self.queue_counts = [len(self.nodes), *[2] * len(edges)]
        self.is_announced = False

    def set_up(self) -> None:
        self.readers = [MqttClient(port, f"reader-{port.node.name}") for port in self.ports]
        self.senders = [MqttClient(port, f"sender-{port.node.name}") for port in self.ports]
        self.operators = [self.connect(node) for node in self.nodes]
        for reader in self.readers:
            reader.subscribe(f"{self.name}/#", 2)

    def have_queues(self) -> bool:
        """A subscription counts once the other servers have stored it: each has one queue for its reader, and one for each link."""
        try:
            reports = [str(node.server.json("/jsz?consumers=true&config=true")) for node in self.nodes]
        except (OSError, ValueError, AssertionError):
            return False
        return [report.count(f"'$MQTT.msgs.{self.name}.>'") for report in reports] == self.queue_counts

    def have_stored_queues(self) -> bool:
        """Monitoring shows a queue before it is stored. The record of its session is stored after it."""
        records = [read_stream(operator, "$MQTT_sess").values() for operator in self.operators]
        return [sum(f'"{self.name}/#"'.encode() in each.data for each in stored) for stored in records] == self.queue_counts

    def run(self) -> None:
        while not self.is_announced and self.running(0.05):
            self.is_announced = self.have_queues() and self.have_stored_queues()
        while self.running(0.04):
            sender = self.random.choice(self.senders)
            for _ in range(min(self.random.randint(1, 4), 10 - len(sender.in_flight()))):
                sender.publish(f"{self.name}/{self.random.randrange(3)}", self.random.choice(self.levels))
            if self.sleeps:
                reader = self.random.choice(self.readers)
                (reader.sleep if self.random.random() < 0.15 else reader.wake)()
        for reader in self.readers:
            reader.wake()

    def loss(self) -> Exemption | None:
        if any(life.is_old_release for node in self.nodes for life in node.lives):
            return OLD_RELEASE
        return SHORTENED if any(node.has_logged('oldest messages of client "$link') for node in self.nodes) else None

    def check(self) -> None:
        if not all(port.check_storage() for port in self.ports):
            return
        self.await_none(lambda: not self.have_queues(), "each server keeps a queue for each link", self.loss())
        for sender in self.senders:
            sender.store(f"{self.name}/last")
        published = [publish for sender in self.senders for publish in sender.published]
        self.count("messages", len(published))
        repeated = next(filter(None, (port.repeated_qos2() for port in self.ports)), None)
        full_store = FULL_STORE_ORDER if any(node.had_disk_fault for node in self.nodes) else None
        for reader in self.readers:
            reader.await_labels((each.label for each in published if each.is_confirmed),
                                "a session gets each confirmed message of every server", self.loss())
            copies = reader.copies()
            for publish in published:
                self.expect(publish.qos == 1 or copies[publish.label] <= 1, "QoS 2 is not duplicated across a link",
                            publish, reader.name, unless=repeated)
            for sender in self.senders:
                wrong = overtakers([publish.label for publish in sender.published], copies)
                self.expect(not wrong, "a client's messages cross a link in order", wrong, reader.name, unless=full_store)
