"""A device publishes into an edge's stream, which is full at times. The hub sources it."""

from collections import Counter

from tests.swarm.connection import Connection
from tests.swarm.ledger import label_of
from tests.swarm.mqtt_client import MqttClient, MqttPort
from tests.swarm.streams import create_stream, read_stream
from tests.swarm.topology import Fleet
from tests.swarm.workload import Workload


class LinkAcks(Workload):
    def configure(self) -> None:
        self.edge = self.world.shared(Fleet).edge(self, needs_pipit_hub=True)
        self.port = MqttPort(self, self.edge.node)
        self.qos = self.pick("qos", [1, 2])
        self.fills = self.chance("fills", 70)
        self.copy = f"{self.name}_copy"

    def set_up(self) -> None:
        self.local, self.office = self.connect(self.edge.node), self.connect(self.edge.hub)
        self.config = create_stream(self, self.local, discard="new", max_msgs=10 if self.fills else -1)
        origin = {"name": self.name, "external": {"api": f"$JS.{self.edge.node.name}.API"}}
        create_stream(self, self.office, self.copy, sources=[origin])
        self.sensor = MqttClient(self.port, "sensor")

    def run(self) -> None:
        if self.fills:
            self.spawn(self._make_room)
        while self.running(0.03):
            if len(self.sensor.in_flight()) < 10:
                self.sensor.publish(f"{self.name}/reading", self.qos)
        self.sensor.await_answers()

    def _make_room(self) -> None:
        while self.running(0.5):
            self.config["max_msgs"] += 10
            self.local.api(f"STREAM.UPDATE.{self.name}", self.config)
        self.local.api(f"STREAM.UPDATE.{self.name}", self.config | {"max_msgs": -1})

    def check(self) -> None:
        self.sensor.store(f"{self.name}/last")
        stored = self._labels(self.local, self.name)
        for publish in self.sensor.published:
            self.expect(stored[publish.label] or not publish.is_confirmed, "each confirmed reading is stored", publish)
            self.expect(stored[publish.label] <= (1 if publish.qos == 2 else publish.attempts),
                        "the stream stores a reading once", publish)
        self.await_none(lambda: stored - self._labels(self.office, self.copy), "the hub sources each stored reading")

    @staticmethod
    def _labels(client: Connection, stream: str) -> Counter[str]:
        return Counter(label_of(message.data) for message in read_stream(client, stream).values())
