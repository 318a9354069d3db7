"""Devices publish a message, and then vanish or disconnect. A session gets the wills of those that vanish."""

import contextlib
from dataclasses import dataclass

from tests.mqtt import device as mqtt
from tests.swarm.exemptions import Documented
from tests.swarm.mqtt_client import FULL_STORE_ORDER, MqttClient, MqttPort
from tests.swarm.node import Life
from tests.swarm.order import overtakers
from tests.swarm.workload import Workload

LOST_WILL = Documented("GUARANTEES_APPENDIX.md#lost-mqtt-messages", "a crash loses the wills of connected clients")
UNSTORED = Documented("GUARANTEES_APPENDIX.md#lost-mqtt-messages", "a stop loses the wills that the disk refuses")


@dataclass
class Visit:
    name: str
    life: Life
    says_goodbye: bool
    is_complete: bool = False  # the server has seen the device leave before it began to end

    @property
    def will(self) -> str:
        return f"{self.name}-will"


class MqttWills(Workload):
    weight = 0.5

    def configure(self) -> None:
        self.port = MqttPort(self, self.node)
        self.qos = self.pick("qos", [1, 2])

    def set_up(self) -> None:
        self.visits: list[Visit] = []
        self.watcher = MqttClient(self.port, "watcher")
        self.watcher.subscribe(f"{self.name}/#", 2)

    def visit(self, says_goodbye: bool) -> None:
        visit = Visit(f"{self.name}-{len(self.visits)}", self.node.lives[-1], says_goodbye)
        self.visits.append(visit)
        will = mqtt.Message(f"{self.name}/will", visit.will.encode(), self.qos)
        with contextlib.suppress(OSError), contextlib.closing(
                mqtt.Device(self.node.port("mqtt"), visit.name, self.port.version, will=will, expect=None)) as device:
            connack = device.read()
            if not connack or connack[1][1] != 0:
                return
            device.publish(f"{self.name}/reading", visit.name, self.random.randrange(2), wait=False)
            if says_goodbye:
                device.send(mqtt.packet(mqtt.DISCONNECT << 4))
            device.vanish()
            visit.is_complete = not visit.life.end
        self.log(visit)

    def run(self) -> None:
        while self.running(0.1):
            self.visit(says_goodbye=self.random.random() < 0.3)

    def check(self) -> None:
        if not self.port.check_storage():
            return
        self.visit(says_goodbye=False)
        for life in self.node.lives:
            loss = LOST_WILL if life.has_crashed else UNSTORED if life.had_disk_fault and life.end else None
            owed = [each.will for each in self.visits if each.life is life and each.is_complete and not each.says_goodbye]
            self.watcher.await_labels(owed, "a device that vanishes leaves its will", unless=loss)
        copies = self.watcher.copies()
        for visit in self.visits:
            self.expect(not (visit.says_goodbye and visit.is_complete and copies[visit.will]),
                        "a DISCONNECT discards the will", visit)
            self.expect(self.qos == 1 or copies[visit.will] <= 1, "a will with QoS 2 arrives once", visit,
                        unless=self.port.repeated_qos2())
            self.expect(not overtakers([visit.name, visit.will], copies), "a will follows its client's messages", visit,
                        unless=FULL_STORE_ORDER if self.node.had_disk_fault else None)
