#!/usr/bin/env python3
"""What devices are used to from Mosquitto: MQTT 3.1 by its own rules, few messages with QoS 2 at once, and a copy for each
subscription identifier.

devices_test.py PIPIT [CASE]
"""

import sys
from itertools import product

from tests.mqtt.device import CONNACK, PUBCOMP, PUBREC, PUBREL, SUBACK, UNSUBACK, Device, Message, packet, text
from tests.mqtt.home import MEMORY, STORE, Home, payloads, run_cases
from tests.support.server_process import equal

COPIES = "copy_per_subscription_id: true"


def connect(version: int, first: int = 0x10, flags: int = 0, rest: bytes = b"") -> bytes:
    return packet(first, text("MQIsdp" if version == 3 else "MQTT") + bytes([version, 2 | flags, 0, 0]) + text("old") + rest)


def case_only_version_3_1_may_set_unused_bits() -> None:
    odd = [(0x12, 0, b""), (0x1B, 0, b""), (0x10, 0x01, b""), (0x10, 0x08, b""), (0x10, 0x38, b""), (0x10, 0x80, b""),
           (0x10, 0xC0, b""), (0x10, 0x40, b""), (0x10, 0xC0, text("name"))]  # fmt: skip
    with Home(store=MEMORY) as home:
        for each in odd:
            equal((each, home.device(raw=connect(3, *each)).read()), (each, (CONNACK << 4, b"\0\0")))
            equal((each, home.device(raw=connect(4, *each)).read()), (each, None))
        for each in [(0x10, 0x40, text("password")), (0x10, 0x80, b"\0\5cut"), (0x10, 0x1C, text("a") + text("b"))]:
            equal((each, home.device(raw=connect(3, *each)).read()), (each, None))
        for first, body, answer in [(0x8A, b"\0\1" + text("a") + b"\0", SUBACK), (0x80, b"\0\1" + text("a") + b"\0", SUBACK),
                                    (0x82, b"\0\1" + text("a") + b"\x41", SUBACK), (0xAA, b"\0\1" + text("a"), UNSUBACK),
                                    (0x6A, b"\0\1", PUBCOMP), (0x60, b"\0\1", PUBCOMP)]:  # fmt: skip
            old, later = home.device("old", 3), home.device("later", 4)
            for device in (old, later):
                device.send(packet(first, body))
            old.expect(answer)
            equal(later.read(), None)


def case_flags_without_a_login_are_no_login() -> None:
    with Home("authorization { user: lamp, password: x }", store=MEMORY) as home:
        for rest in (b"", text("lamp")):
            equal(home.device(raw=connect(3, 0x10, 0xC0, rest)).expect(CONNACK), b"\0\5")


def unanswered(device: Device, count: int) -> list[Message]:
    """Exactly so many messages come while the device answers none."""
    found = [device.next(acknowledge=False) for _ in range(count)]
    device.send(packet(0xC0))
    equal(device.read(), (0xD0, b""))
    return found


def case_version_3_gets_20_messages_with_qos_2_at_once() -> None:
    sent = [b"%d" % number for number in range(30)]
    for settings, store, most in (("", STORE, 20), ("", MEMORY, 20), ("max_qos2_pending: 25", MEMORY, 25)):
        with Home(settings, store=store) as home:
            away, live, new, lower = home.keeper("away"), home.device("live", 3), home.device(version=5), home.device()
            for device in (away, live, new, lower):
                device.subscribe("orders", qos=1 if device is lower else 2)
            away.goodbye()
            office = home.device()
            for payload in sent:
                office.publish("orders", payload, qos=2)
            for device in (new, lower):
                equal(payloads(unanswered(device, 30)), sent)
            for device in (home.keeper("away"), live):
                first = unanswered(device, most)
                device.send(packet(PUBREC << 4, first[0].packet_id.to_bytes(2, "big")))
                device.expect(PUBREL)
                equal(unanswered(device, 0) + list(device.kept), [])  # it is unfinished until PUBCOMP
                device.send(packet(PUBCOMP << 4, first[0].packet_id.to_bytes(2, "big")))
                for message in first[1:]:
                    device.acknowledge(message)
                equal(payloads(first + device.take(30 - most)), sent)


def subscribe_nodes(device: Device, *nodes: tuple[str, int, int]) -> None:
    """Each has a filter, a QoS, and an identifier or 0."""
    for topic_filter, qos, identifier in nodes:
        device.subscribe(topic_filter, qos=qos, properties=[(0x0B, identifier)] if identifier else [])


def copies(messages: list[Message]) -> list[tuple[bytes, int, list[int]]]:
    return sorted((each.payload, each.qos, sorted(value for _, value in each.properties)) for each in messages)


def case_each_identifier_gets_a_copy_with_its_own_qos() -> None:
    for store in (STORE, MEMORY):
        with Home(COPIES, store=store) as home:
            sensor = home.device()
            for red in (home.device(version=5), home.keeper("red", 5)):
                subscribe_nodes(red, ("home/#", 2, 1), ("home/+", 0, 2), ("+/hall", 1, 2), ("home/hall", 0, 3),
                                ("home/hall/#", 1, 0), ("+/+", 0, 0))  # fmt: skip
                for qos in (0, 1, 2):
                    sensor.publish("home/hall", "on", qos=qos)
                    wanted = [(b"on", qos, [1]), (b"on", min(qos, 1), [2]), (b"on", 0, [3]), (b"on", min(qos, 1), [])]
                    equal(copies(red.take(4)), sorted(wanted))
                equal(red.waiting(), [])
                red.goodbye()


def case_by_default_one_copy_has_all_identifiers() -> None:
    with Home() as home:
        for red in (home.device(version=5), home.keeper("red", 5)):
            subscribe_nodes(red, ("home/#", 1, 1), ("home/+", 0, 2))
            home.device().publish("home/hall", "on", qos=1)
            equal(copies([red.next(), *red.waiting()]), [(b"on", 1, [1, 2])])


def case_no_copy_is_lost_or_repeated_wherever_the_line_breaks() -> None:
    def returns() -> Device:
        return home.keeper(f"red {window} {cut}", 5, [(0x21, window)])

    for store in (STORE, MEMORY):
        with Home(COPIES, store=store) as home:
            for window, cut in product((1, 2, 9), range(6)):
                topic, red = f"{window}/{cut}", returns()
                subscribe_nodes(red, (topic, 2, 1), (f"+/{cut}", 2, 2), (f"{window}/+", 2, 3))
                red.goodbye()
                sensor = home.device()
                for payload in "ab":
                    sensor.publish(topic, payload, qos=2)
                red = returns()
                got = red.take(cut)
                red.vanish()
                red = returns()
                sensor.publish(topic, "c", qos=2)
                got += red.take(9 - cut)
                equal(copies(got + red.waiting()), [(payload, 2, [node]) for payload in (b"a", b"b", b"c") for node in (1, 2, 3)])
                for node in (1, 2, 3):
                    equal([each.payload for each in got if each.properties == ((0x0B, node),)], [b"a", b"b", b"c"])
                red.goodbye()


def case_no_copy_is_lost_by_a_kill() -> None:
    with Home(COPIES) as home:
        red = home.keeper("red", 5, [(0x21, 1)])
        subscribe_nodes(red, ("home/#", 1, 1), ("home/+", 1, 2))
        home.device().publish("home/hall", "on", qos=1)
        red.next(acknowledge=False)
        home.restart()
        equal(copies(home.keeper("red", 5).take(2)), [(b"on", 1, [1]), (b"on", 1, [2])])


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
