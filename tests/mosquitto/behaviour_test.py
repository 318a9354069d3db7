#!/usr/bin/env python3
"""Mosquitto runs a dozen configurations, and Pipit their imports. The same seeded clients of MQTT 3.1, 3.1.1 and 5 log in,
subscribe, publish, vanish and come back, also after a restart. Each step has the same result on both.

behaviour_test.py PIPIT [SEEDS]

The steps avoid what docs/MQTT.md lists as different: only filters with subscription identifiers overlap, no queue gets
full, and no message is too large.
"""

import random
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

from tests.mosquitto.imported import Imported, passwords, tls_lines
from tests.mosquitto.mosquitto import Mosquitto
from tests.mqtt.device import Device, Message
from tests.support.server_process import check, equal, tap

OPEN, USERS, RIGHTS = "allow_anonymous true\n", "password_file @/passwd\n", "acl_file @/acl\n"
STORED = "persistence true\npersistence_location @/\n"
PLAIN = "listener 0 @/a\nlistener 0 @/b\n"
EACH = "per_listener_settings true\nlistener 0 @/a\n" + OPEN + "listener 0 @/b\n"
# The admin uses the listener a, and the devices use b. TLS stands for the lines of a listener that needs certificates.
CONFIGURATIONS = {
    "open": PLAIN + OPEN,
    "open and stored": PLAIN + OPEN + STORED + "log_dest stderr\nautosave_interval 60\n",
    "passwords": PLAIN + USERS,
    "passwords and rights": PLAIN + USERS + RIGHTS + STORED,
    "guests": PLAIN + OPEN + USERS + RIGHTS,
    "rights without passwords": PLAIN + OPEN + RIGHTS + STORED,
    "one message in flight": PLAIN + OPEN + STORED + "max_inflight_messages 1\nmax_queued_messages 500\n",
    "no QoS 2": "listener 0 @/a\nmax_qos 1\nlistener 0 @/b\nmax_qos 1\n" + OPEN,
    "limits and an included file": PLAIN + "include_dir @/conf.d\n",
    "an open listener beside a strict one": EACH + USERS + RIGHTS,
    "certificates and passwords": PLAIN + "TLS" + USERS + RIGHTS + STORED,
    "names from certificates": EACH + "TLS" + "use_identity_as_username true\n" + RIGHTS,
}
INCLUDED = USERS + "max_packet_size 2000\npersistent_client_expiration 1d\nqueue_qos0_messages false\nretain_available true\n"
ACL = """topic read home/#
user admin
topic #
user lamp
topic home/#
topic deny home/safe/#
user panel
topic read #
topic write home/+/state
pattern read end
pattern own/%u
pattern write gone/%c
"""
TOPICS = ["home", "home/hall/state", "home/safe/state", "home/hall/1.5", "own/lamp", "own/panel", "living room/lamp"]
APART = ["home/+/state", "home/hall/1.5", "own/+", "living room/#", "gone/#"]
OVERLAPPING = [*APART, "home/#", "home/hall/#", "+/+/state"]
LOGINS = [("lamp", "x"), ("panel", "x"), ("lamp", "x"), ("panel", "x"), (None, None), ("lamp", "wrong"), ("guest", "x")]
CLIENTS = 6
STEPS = 60  # before the restart, and after it


class Scene:
    """Plays the steps of one seed, and notes their results in `log`."""

    def __init__(self, imported: Imported, seed: str) -> None:
        self.imported, self.chance = imported, random.Random(seed)
        self.log: list[Any] = []
        self.online: dict[int, Device] = {}
        self.most_qos = 1 if "max_qos" in imported.conf else 2
        self.logins = [self.chance.choice(LOGINS) if number > 2 else LOGINS[number] for number in range(CLIENTS)]

    def qos(self) -> int:
        return self.chance.randint(0, self.most_qos)

    def connect(self, number: int) -> Any:
        version, (user, password) = 3 + number % 3, self.logins[number]
        clean = self.chance.random() < 0.25
        will = Message(f"gone/c{number}", b"gone", self.qos(), self.chance.random() < 0.3)
        certificate = (user or "") if "certfile" in self.imported.conf else None
        device = self.imported.login("b", user, f"c{number}", password, certificate, version=version, clean=clean,
                                     will=will, properties=[] if clean else [(0x11, 3600)])  # fmt: skip
        if not device:
            return "refused"
        self.online[number] = device
        device.subscribe("end", qos=1)
        return device.session_present and version != 3  # 3.1 has no such flag

    def step(self, number: int) -> Any:
        device, chance = self.online.get(number), self.chance
        if not device:
            return "connect", self.connect(number)
        action = chance.choice(["publish"] * 6 + ["subscribe"] * 4 + ["unsubscribe", "goodbye", "vanish"])
        topic_filter = chance.choice(OVERLAPPING if device.version == 5 else APART)
        if action == "subscribe":
            identifier = [(0x0B, 1 + OVERLAPPING.index(topic_filter))]
            return action, topic_filter, device.subscribe(topic_filter, qos=chance.randint(0, 2), properties=identifier)
        if action == "unsubscribe":
            return action, topic_filter, device.unsubscribe(topic_filter)
        if action == "publish":
            topic, qos, retain = chance.choice(TOPICS), self.qos(), chance.random() < 0.4
            payload = "" if chance.random() < 0.1 else str(len(self.log))
            is_refused = device.publish(topic, payload, qos, retain) >= 0x80
            device.kept.extend(message._replace(packet_id=0) for message in device.waiting())
            return action, topic, qos, retain, is_refused
        getattr(self.online.pop(number), action)()
        return action

    def received(self, admin: Device) -> dict[int, list[Any]]:
        """What each client has got since the last step. Messages with QoS 0 and 1 take different ways, so each ends one."""
        step = b"%d" % len(self.log)
        for qos in (1, 0):
            admin.publish("end", step, qos)
        found: dict[int, list[Any]] = {}
        for number, device in self.online.items():
            ends = 0
            while ends < 2:
                message = device.next(acknowledge=False)
                if message.packet_id:
                    device.acknowledge(message)
                if message.topic == "end":
                    ends += message.payload == step  # a session also has those of earlier steps
                else:
                    found.setdefault(number, []).append((*message[:4], message.properties))
            equal(device.waiting(), [])
        return {number: sorted(messages) for number, messages in found.items()}

    def play(self) -> None:
        admin = self.imported.login("a", "admin")
        assert admin
        for _ in range(STEPS):
            number = self.chance.randrange(CLIENTS)
            self.log.append((number, self.step(number), self.received(admin)))
        while self.online:
            self.online.popitem()[1].goodbye()


@contextmanager
def mosquitto(imported: Imported) -> Iterator[None]:
    with Mosquitto(imported.conf) as server:
        server.running()
        yield
        server.process.terminate()
        server.end()


def both_agree(name: str, seed: int) -> None:
    files = {"passwd": passwords("admin", "lamp", "panel"), "acl": ACL, "conf.d/more.conf": INCLUDED}
    imported = Imported(CONFIGURATIONS[name].replace("TLS", tls_lines()), str.encode, **files)
    theirs, ours = Scene(imported, f"{name} {seed}"), Scene(imported, f"{name} {seed}")
    for scene, broker in 2 * [(theirs, partial(mosquitto, imported)), (ours, imported.pipit)]:
        with broker():
            scene.play()
    for index, (expected, found) in enumerate(zip(theirs.log, ours.log, strict=True)):
        check(found == expected, f"step {index}: Mosquitto {expected}, Pipit {found}")
    check(sum(bool(received) for _, _, received in ours.log) >= 5, "hardly any message has arrived")


if __name__ == "__main__":
    seeds = range(int(sys.argv[2]) if sys.argv[2:] else 1)
    tap([(f"{name}, seed {seed}", partial(both_agree, name, seed)) for seed in seeds for name in CONFIGURATIONS], at_once=4)
