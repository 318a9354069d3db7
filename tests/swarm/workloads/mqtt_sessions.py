"""Devices publish with each QoS to a persistent session that sleeps now and then, and to a shared subscription."""

from collections import Counter

from tests.swarm.mqtt_client import FULL_STORE_ORDER, MqttClient, MqttPort
from tests.swarm.order import overtakers
from tests.swarm.workload import Workload


class MqttSessions(Workload):
    weight = 1.5
    sees_disk_errors = True

    def configure(self) -> None:
        self.port = MqttPort(self, self.node)
        self.levels = [int(level) for level in self.pick("qos", ["1", "2", "012", "012"])]
        self.window = self.pick("window", [1, 10])
        self.sleeps = self.chance("sleeps")

    def set_up(self) -> None:
        self.reader = MqttClient(self.port, "reader")
        self.reader.subscribe(f"{self.name}/#", 2)
        self.members = [MqttClient(self.port, f"member{number}") for number in range(self.pick("members", [0, 0, 2]))]
        for member in self.members:
            member.subscribe(f"$share/group/{self.name}/#", 2)
        self.senders = [MqttClient(self.port, f"sender{number}") for number in range(2)]

    def run(self) -> None:
        clients = [self.reader, *self.members, *self.senders]
        while self.running(0.06):
            sender = self.random.choice(self.senders)
            for _ in range(min(self.random.randint(1, 4), self.window - len(sender.in_flight()))):
                sender.publish(f"{self.name}/{self.random.randrange(3)}", self.random.choice(self.levels))
            if self.sleeps:
                client = self.random.choice(clients)
                (client.sleep if self.random.random() < 0.15 else client.wake)()
        for client in clients:
            client.wake()

    def check(self) -> None:
        if not self.port.check_storage():
            return
        for sender in self.senders:
            sender.store(f"{self.name}/last")
        self.check_receivers([self.reader])
        if self.members:
            self.check_receivers(self.members)
        for sender in self.senders:
            self.check_order(sender)

    def check_receivers(self, receivers: list[MqttClient]) -> None:
        def copies() -> Counter[str]:
            return sum((receiver.copies() for receiver in receivers), Counter())

        published = [publish for sender in self.senders for publish in sender.published]
        confirmed = {publish.label for publish in published if publish.is_confirmed}
        self.await_none(lambda: sorted(confirmed - copies().keys()), "a session gets each confirmed message",
                        unless=receivers[0].shortened_queue() or receivers[-1].shortened_queue())
        counts, payloads = copies(), {publish.payload for publish in published}
        for publish in published:
            self.expect(publish.qos == 1 or counts[publish.label] <= 1, f"QoS {publish.qos} is not duplicated",
                        publish, receivers[0].name, unless=self.port.repeated_qos2() if publish.qos == 2 else None)
        for receiver in receivers:
            self.expect(all(message.payload in payloads for message in receiver.received), "a payload is intact")

    def check_order(self, sender: MqttClient) -> None:
        full_store = FULL_STORE_ORDER if self.node.had_disk_fault else None
        for early, late in overtakers([publish.label for publish in sender.published], self.reader.copies()):
            self.expect(False, "a client's messages arrive in order", early, late, unless=full_store)
