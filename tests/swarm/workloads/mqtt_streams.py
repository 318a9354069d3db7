"""A stream stores a device's topic. The device's acknowledgements cover that stream."""

from tests.swarm.ledger import label_of
from tests.swarm.mqtt_client import FULL_STORE_ORDER, MqttClient, MqttPort
from tests.swarm.order import overtakers
from tests.swarm.streams import create_stream, read_stream
from tests.swarm.workload import Workload


class MqttStreams(Workload):
    weight = 0.5

    def configure(self) -> None:
        self.port = MqttPort(self, self.node)
        self.qos = self.pick("qos", [0, 1, 2])

    def set_up(self) -> None:
        self.client = self.connect()
        create_stream(self, self.client)
        self.device = MqttClient(self.port, "device")

    def run(self) -> None:
        while self.running(0.04):
            if len(self.device.in_flight()) < 10:
                self.device.publish(f"{self.name}/reading", self.qos)
        self.device.await_answers()

    def check(self) -> None:
        # The acknowledgement of a later message shows that the stream has committed the device's messages.
        self.device.flush()
        self.client.call(f"{self.name}.last").wait()
        stored = [label_of(message.data) for message in read_stream(self.client, self.name).values()]
        for publish in self.device.published:
            self.expect(stored.count(publish.label) <= publish.attempts, "a stream stores an attempt at most once", publish)
            self.expect(self.qos < 2 or stored.count(publish.label) <= 1, "a stream stores QoS 2 once", publish,
                        unless=self.port.repeated_qos2())
            self.expect(publish.label in stored or not publish.is_confirmed, "a stream stores each confirmed message", publish)
        wrong = overtakers([publish.label for publish in self.device.published if publish.attempts == 1], stored)
        self.expect(not wrong, "a stream keeps a device's order", wrong,
                    unless=FULL_STORE_ORDER if self.node.had_disk_fault else None)
