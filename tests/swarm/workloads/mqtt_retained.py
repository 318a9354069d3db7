"""A device sets and deletes retained messages. A new subscriber gets the last confirmed value, or a later one."""

from tests.swarm.exemptions import Documented
from tests.swarm.ledger import label_of
from tests.swarm.mqtt_client import MqttClient, MqttPort
from tests.swarm.workload import Workload

BEFORE_FIRST_LINK = Documented("GUARANTEES_APPENDIX.md#retained-messages-across-a-link",
                               "an edge returns a value that was deleted before both servers were upgraded and linked")


class MqttRetained(Workload):
    sees_disk_errors = True

    def configure(self) -> None:
        self.port = MqttPort(self, self.node)
        self.topics = [f"{self.name}/{number}" for number in range(self.pick("topics", [3, 60]))]
        self.qos = self.pick("qos", [1, 2])

    def set_up(self) -> None:
        self.device = MqttClient(self.port, "device")

    def run(self) -> None:
        while self.running(0.05):
            topic, busy = self.random.choice(self.topics), [publish.topic for publish in self.device.in_flight()]
            if topic not in busy and len(busy) < 10:
                self.device.publish(topic, self.qos, retain=True, is_empty=self.random.random() < 0.25)
        self.device.await_answers()

    def check(self) -> None:
        if not self.port.check_storage():
            return
        allowed = {topic: {""} for topic in self.topics}
        for publish in self.device.published:
            earlier = set() if publish.is_confirmed else allowed[publish.topic]
            allowed[publish.topic] = earlier | {label_of(publish.payload)}
        reader = MqttClient(self.port, f"reader{len(self.node.lives)}", is_persistent=False)
        reader.subscribe(f"{self.name}/#", 0)
        # A retained message precedes the newer messages of its topic.
        reader.await_labels([reader.publish(topic, 0).label for topic in self.topics], "a subscriber gets new messages")
        reader.sleep()
        found = {message.topic: label_of(message.payload) for message in reader.received if message.retain}
        may_return = self.node.lives[0].is_old_release and self.node.has_logged("Leafnode connection created")
        deleted = {publish.topic for publish in self.device.published if not publish.payload}
        for topic, labels in allowed.items():
            self.expect(found.get(topic, "") in labels, "a confirmed retained value or deletion stays in force",
                        topic, "has", found.get(topic), "instead of", labels,
                        unless=BEFORE_FIRST_LINK if may_return and topic in deleted else None)
