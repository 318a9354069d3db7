"""A chain: a device publishes at an edge, whose outbox feeds a stream at the hub, and so an MQTT session there."""

from tests.swarm.ledger import label_of
from tests.swarm.mqtt_client import FULL_STORE_ORDER, MqttClient, MqttPort
from tests.swarm.order import overtakers
from tests.swarm.streams import create_stream, read_stream
from tests.swarm.topology import Fleet
from tests.swarm.workload import Workload


class LinkReadings(Workload):
    def configure(self) -> None:
        self.edge = self.world.shared(Fleet).edge(self)
        self.edge.forward(f"{self.name}.>")
        self.edge_port = MqttPort(self, self.edge.node)
        # The sessions of a nats-server do not get an outbox's messages.
        self.hub_port = MqttPort(self, self.edge.hub) if self.edge.hub.is_pipit else None
        self.qos = self.pick("qos", [1, 2])

    def set_up(self) -> None:
        self.office = self.connect(self.edge.hub)
        create_stream(self, self.office)
        self.session = MqttClient(self.hub_port, "session") if self.hub_port else None
        if self.session:
            self.session.subscribe(f"{self.name}/#", 1)
            if self.chance("sleeps"):
                self.session.sleep()
        self.sensor = MqttClient(self.edge_port, "sensor")

    def run(self) -> None:
        while self.running(0.03):
            if len(self.sensor.in_flight()) < 10:
                self.sensor.publish(f"{self.name}/reading", self.qos)
        self.sensor.await_answers()

    def check(self) -> None:
        if not all(port.check_storage() for port in (self.edge_port, self.hub_port) if port):
            return
        self.sensor.store(f"{self.name}/last")
        self.await_none(self.edge.backlog, "an outbox empties")
        stored = [label_of(message.data) for message in read_stream(self.office, self.name).values()]
        confirmed = [publish for publish in self.sensor.published if publish.is_confirmed]
        for publish in confirmed:
            self.expect(publish.label in stored, "the hub stores each confirmed reading", publish)
            self.expect(stored.count(publish.label) <= (1 if publish.qos == 2 else publish.attempts),
                        "the hub stores a reading once", publish, unless=self.edge_port.repeated_qos2())
        wrong = overtakers([publish.label for publish in confirmed if publish.topic.endswith("/reading")], stored)
        self.expect(not wrong, "the hub stores a device's readings in order", wrong,
                    unless=FULL_STORE_ORDER if self.edge.node.had_disk_fault else None)
        if self.session:
            self.session.wake()
            self.session.await_labels(stored, "a session at the hub gets each stored reading")
