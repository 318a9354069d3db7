"""A chain: the hub stores commands, and an edge's copy with pipit.mqtt_deliver queues them for a device that sleeps."""

from typing import Any

from tests.swarm.ledger import Ledger
from tests.swarm.mqtt_client import MqttClient, MqttPort
from tests.swarm.streams import SECOND_NS, create_stream
from tests.swarm.topology import Fleet
from tests.swarm.workload import Workload

LIMITS = {"none": {}, "max_msgs": {"max_msgs": 3}, "max_bytes": {"max_bytes": 20_000},
          "per_subject": {"max_msgs_per_subject": 1}, "max_age": {"max_age": SECOND_NS}}


class LinkCommands(Workload):
    sees_disk_errors = True

    def configure(self) -> None:
        self.edge = self.world.shared(Fleet).edge(self)
        self.port = MqttPort(self, self.edge.node)
        self.kind = self.pick("kind", ["mirror", "source"])
        self.is_shared = self.chance("shared", 30)
        self.limit = self.pick("limit", list(LIMITS))

    def set_up(self) -> None:
        office = self.connect(self.edge.hub)
        self.ledger = Ledger(self, office)
        create_stream(self, office)
        self.door = MqttClient(self.port, "door")
        self.door.subscribe(f"{'$share/doors/' * self.is_shared}{self.name}_here/#", 2)
        origin = {"name": self.name, "external": {"api": "$JS.hub.API"},
                  "subject_transforms": [{"src": f"{self.name}.>", "dest": f"{self.name}_here.>"}]}
        config: dict[str, Any] = {"mirror": origin} if self.kind == "mirror" else {"sources": [origin]}
        create_stream(self, self.connect(self.edge.node), f"{self.name}_copy",
                      metadata={"pipit.mqtt_deliver": "true"}, **config, **LIMITS[self.limit])

    def send(self) -> None:
        # With the header of a QoS 2 device, each repeat is a defect.
        count = self.random.choice([1, 1, 1, 8])
        self.ledger.store(*(self.ledger.add(f"{self.name}.door", {"Nmqtt-Pub": "2"}) for _ in range(count)))

    def run(self) -> None:
        while self.running(0.05):
            self.send()
            if self.random.random() < 0.1:
                self.random.choice([self.door.sleep, self.door.wake])()
        self.door.wake()

    def check(self) -> None:
        if not self.port.check_storage():
            return
        self.send()
        # The copy waits for the queues, unless the disk rejects them. No wait prevents an expiry.
        if self.limit == "max_age" or (self.limit != "none" and self.edge.node.had_disk_fault):
            self.door.await_labels_or_counts(self.ledger.entries, f"{self.name}_copy", "each missing command is counted")
        else:
            self.door.await_labels(list(self.ledger.entries), "a device gets each stored command")
        twice = [label for label, count in self.door.copies().items() if count > 1]
        self.expect(not twice, "a device gets a command once", twice, unless=self.port.repeated_qos2())
