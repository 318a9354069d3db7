"""Devices change their subscriptions and go to sleep. What the server has confirmed decides what they receive."""

from functools import partial

from tests.swarm.exemptions import Documented
from tests.swarm.mqtt_client import MqttClient, MqttPort
from tests.swarm.workload import Workload

GROUPS, DEVICES_PER_GROUP = 3, 30
UNSTORED = Documented("GUARANTEES_APPENDIX.md#mqtt", "a restart undoes an UNSUBSCRIBE whose write has failed")


class MqttSubscriptions(Workload):
    def configure(self) -> None:
        self.port = MqttPort(self, self.node)
        self.topics = [f"{self.name}/{number}" for number in range(3)]
        self.returns = self.chance("returns")

    def set_up(self) -> None:
        self.office = MqttClient(self.port, "office")
        # Whether each device is subscribed to each topic. A change without a confirmation removes the entry.
        self.devices: dict[MqttClient, dict[str, bool]] = {}

    def run(self) -> None:
        for group in range(GROUPS):
            self.spawn(partial(self.change_subscriptions, group))

    def change_subscriptions(self, group: int) -> None:
        """A change takes several writes. Concurrent changes make it likely that an outage begins between two."""
        devices: list[MqttClient] = []
        while self.running(0.15):
            if len(devices) == DEVICES_PER_GROUP or (self.returns and devices and self.random.random() < 0.7):
                device = self.random.choice(devices)
                device.wake()
            else:
                devices.append(device := MqttClient(self.port, f"device{group}-{len(devices)}"))
            known, topic = self.devices.setdefault(device, {}), self.random.choice(self.topics)
            subscribes = not known.pop(topic, False)
            if device.try_subscribe(topic, self.random.choice([1, 2])) if subscribes else device.try_unsubscribe(topic):
                known[topic] = subscribes
            device.sleep()

    def check(self) -> None:
        if not self.port.check_storage():
            return
        commands = {topic: self.office.store(topic).label for topic in self.topics}
        for device in self.devices:
            self.spawn(partial(self.check_device, device, commands))

    def check_device(self, device: MqttClient, commands: dict[str, str]) -> None:
        # A queue is in order, so the device's own message follows the commands.
        device.wake()
        device.subscribe(own := f"{self.name}/{device.name}", 1)
        device.await_labels([device.store(own).label], "a device drains its queue")
        shortened = device.shortened_queue()
        device.sleep()
        for topic, is_subscribed in self.devices[device].items():
            has_arrived = commands[topic] in device.copies()
            if is_subscribed:
                self.expect(has_arrived, "a granted subscription stays in force", device.name, topic, unless=shortened)
            else:
                self.expect(not has_arrived, "a confirmed UNSUBSCRIBE stays in force", device.name, topic,
                            unless=UNSTORED if self.node.had_disk_fault else None)
