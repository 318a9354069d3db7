#!/usr/bin/env python3
"""Devices at home: what the sensors, lamps and hubs of a household do with an MQTT broker, with version 3.1.1 and 5.

home_test.py PIPIT [CASE]
"""

import sys
import time

from tests.mqtt.device import Device, Message, packet
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

CONFIG = """
listen: 127.0.0.1:-1
http: 127.0.0.1:-1
mqtt { listen: 127.0.0.1:-1 }
"""


def plain(messages):
    return [(message.topic, message.payload) for message in messages]


class Home:
    """One server for all cases; each uses topics and client ids of its own."""

    def __init__(self, server):
        self.server = server
        self.port = server.port("MQTT clients")

    def device(self, *args, **more):
        return Device(self.port, *args, **more)


def case_quality_is_the_lower_of_both(home, version):
    for published in (0, 1, 2):
        for subscribed in (0, 1, 2):
            lamp, hub = home.device(version=version), home.device(version=version)
            equal(lamp.subscribe("q/lamp", qos=subscribed), [subscribed])
            hub.publish("q/lamp", "on", qos=published)
            message = lamp.next()
            equal((message.payload, message.qos, message.retain), (b"on", min(published, subscribed), False))
            equal(lamp.waiting(), [])


def case_wildcards(home, version):
    hub, sensor = home.device(version=version), home.device(version=version)
    equal(hub.subscribe("h/+/t", "g/#"), [0, 0])
    for topic in ("h/1/t", "h/1/2/t", "g", "g/1", "g/1/2", "gg", "h/t"):
        sensor.publish(topic, "x")
    sensor.waiting()
    equal([message.topic for message in hub.take(4)], ["h/1/t", "g", "g/1", "g/1/2"])
    equal(hub.waiting(), [])


def case_retained(home, version):
    sensor, old = home.device(version=version), home.device(version=version)
    old.subscribe("r/#")
    for qos in (0, 1, 2):
        sensor.publish(f"r/{qos}", f"state {qos}", qos=qos, retain=True)
    sensor.waiting()
    equal([(m.payload, m.retain) for m in old.take(3)], [(b"state %d" % qos, False) for qos in (0, 1, 2)])
    new = home.device(version=version)
    new.subscribe("r/+", qos=2)
    equal([(m.topic, m.qos, m.retain) for m in new.take(3)], [(f"r/{qos}", qos, True) for qos in (0, 1, 2)])
    sensor.publish("r/1", "", retain=True)
    sensor.waiting()
    equal(plain([old.next()]), [("r/1", b"")])
    equal([(m.topic, m.retain) for m in new.take(1)], [("r/1", False)])
    new.subscribe("r/#")  # the same again: all that is there comes again
    equal([m.topic for m in new.take(2)], ["r/0", "r/2"])


def case_will(home, version):
    hub = home.device(version=version)
    hub.subscribe("w/#")
    will = Message("w/lamp", b"offline", 1, True)
    polite = home.device("polite", version, will=will)
    polite.goodbye()
    equal(hub.waiting(), [])
    home.device("lost", version, will=will).close()
    equal(plain([hub.next()]), [("w/lamp", b"offline")])
    began = time.monotonic()
    silent = home.device("silent", version, will=will, keep_alive=1)
    equal(plain([hub.next()]), [("w/lamp", b"offline")])
    check(time.monotonic() - began > 1.4, "it came after", time.monotonic() - began)
    silent.close()
    late = home.device(version=version)
    late.subscribe("w/lamp")
    equal([(m.payload, m.retain) for m in late.take(1)], [(b"offline", True)])


def case_keep_alive_is_not_cut_short(home, version):
    began = time.monotonic()
    device = home.device("pings", version, keep_alive=1)
    for _ in range(3):
        time.sleep(1.2)
        before, began = began, time.monotonic()
        try:
            device.waiting()
        except (AssertionError, OSError):
            # A busy machine may make the ping late, and then the server is right.
            return check(time.monotonic() - before > 1.45, "closed after", time.monotonic() - before)
    return None


def case_all_in_a_row(home, version):
    device = home.device(version=version, expect=None)
    body = b"\0\7" + (b"\0" if version == 5 else b"")
    device.send(packet(0x82, body + b"\0\5row/1\0") + packet(0xA2, body + b"\0\5row/1") + packet(0xC0))
    equal(device.connack()[1], 0)
    equal([device.read()[0] for _ in range(3)], [0x90, 0xB0, 0xD0])


def case_take_over(home, version):
    hub = home.device(version=version)
    hub.subscribe("t/lamp")
    will = Message("t/lamp", b"offline", 0, True)
    hanging = home.device("Kitchen Lamp", version, will=will)
    again = home.device("Kitchen Lamp", version, will=will)
    again.publish("t/lamp", "online", retain=True)
    again.waiting()
    while hanging.read() is not None:
        pass
    equal(plain(hub.take(2)), [("t/lamp", b"offline"), ("t/lamp", b"online")])
    new = home.device(version=version)
    new.subscribe("t/lamp")
    equal(plain(new.take(1)), [("t/lamp", b"online")])


def case_many_take_overs_at_once(home, version):
    devices = [home.device("bad Wi-Fi", version) for _ in range(20)]
    devices[-1].subscribe("wifi")
    devices[-1].publish("wifi", "x")
    equal(plain(devices[-1].take(1)), [("wifi", b"x")])
    # The same without waiting for answers: whoever is served last stays.
    waiting = [home.device("worse Wi-Fi", version, expect=None) for _ in range(10)]
    wait_until(lambda: len(home.server.json("/connz?state=closed&mqtt_client=worse%20Wi-Fi")["connections"]) == 9)
    last = home.device("worse Wi-Fi", version)
    equal(last.waiting(), [])
    for device in waiting:
        while device.read() is not None:
            pass


def case_names(home, version):
    topics = [
        "living room/temp",
        "dev/192.168.1.7/up",
        "/a",
        "a/",
        "a//b",
        "/",
        "//",
        "haus/küche",
        "a b.c/*",
        ">",
        "50%/x%2Fy",
    ]
    hub, sensor = home.device(version=version), home.device(version=version)
    equal(hub.subscribe("#"), [0])
    hub.waiting()
    for topic in topics:
        alone = home.device(version=version)
        equal(alone.subscribe(topic), [0])
        sensor.publish(topic, topic, retain=True)
        sensor.waiting()
        equal(plain(alone.take(1)), [(topic, topic.encode())])
        late = home.device(version=version)
        late.subscribe(topic)
        equal([(m.topic, m.retain) for m in late.take(1)], [(topic, True)])
        sensor.publish(topic, "", retain=True)
    sensor.waiting()
    equal([m.topic for m in hub.waiting()], [topic for topic in topics for _ in (1, 2)])
    below = home.device(version=version)
    below.subscribe("living room/+", "dev/#")
    sensor.publish("living room/hum", "1")
    sensor.publish("dev/192.168.1.7/up", "2")
    sensor.waiting()
    equal(plain(below.take(2)), [("living room/hum", b"1"), ("dev/192.168.1.7/up", b"2")])


def case_client_ids(home, version):
    for name in ("Kitchen Lamp", "lamp.local", "aa:bb/cc", "x" * 200, "*", "küche"):
        equal(home.device(name, version, clean=False).waiting(), [])
    equal(home.device("", version).waiting(), [])
    if version == 4:
        home.device("", version, clean=False, expect=2)
    else:
        named = home.device("", version, clean=False)
        check(dict(named.connected)[0x12], "no assigned client id")


def case_unsubscribe(home, version):
    device = home.device(version=version)
    device.subscribe("u/#", "u/1")
    device.publish("u/1", "once, though two filters match")
    equal(len(device.waiting()), 1)
    device.unsubscribe("u/#", "u/1", "never")
    for topic in ("u", "u/1", "u/1/2"):
        device.publish(topic, "x")
    equal(device.waiting(), [])


def case_subscribed_again_with_another_quality(home, version):
    device = home.device(version=version)
    device.publish("s", "kept", qos=1, retain=True)
    for qos in (0, 1, 0, 2):
        equal(device.subscribe("s", qos=qos), [qos])
        equal([(m.qos, m.retain) for m in device.take(1)], [(min(qos, 1), True)])
        device.publish("s", "live", qos=2)
        equal([m.qos for m in device.take(1)], [qos])
    device.publish("s", "", retain=True)


def case_many_subscriptions(home, version):
    device = home.device("many", version, clean=False)
    filters = [f"many/{number}" for number in range(100)] + [f"all/{number}/#" for number in range(100)]
    for name in filters:
        equal(device.subscribe(name, qos=1), [1])
    for name in filters:
        device.publish(name.replace("#", "x"), "x", qos=1, wait=False)
    equal(sorted({m.topic for m in device.take(200)}), sorted(name.replace("#", "x") for name in filters))


def case_many_retained(home, version):
    device = home.device(version=version)
    for number in range(5000):
        device.publish(f"5000/{number}", b"%d" % number, retain=True)
    device.waiting()
    new = home.device(version=version)
    new.subscribe("5000/#", qos=1)
    equal(len({new.next().topic for _ in range(5000)}), 5000)
    for number in range(5000):
        device.publish(f"5000/{number}", b"", retain=True)
    device.waiting()


def case_retained_right_after_its_acknowledgement(home, version):
    device = home.device(version=version)
    for number in range(1500):
        device.publish("at/once", b"%d" % number, qos=1, retain=True)
        new = home.device(version=version)
        new.subscribe("at/once")
        equal(new.next().payload, b"%d" % number)
        new.close()


def case_order(home, version):
    device, hub = home.device(version=version), home.device(version=version)
    hub.subscribe("order/#", qos=1)
    for number in range(1000):
        device.publish("order/x", b"%d" % number, qos=1, wait=False)
    equal([int(hub.next().payload) for _ in range(1000)], list(range(1000)))


def case_between_mqtt_and_nats(home, version):
    device, program = home.device(version=version), NatsClient(home.server.port())
    program.subscribe("home.*.temp")
    program.flush()
    device.publish("home/kitchen/temp", "21")
    message = program.next()
    equal((message.subject, message.data), (b"home.kitchen.temp", b"21"))
    device.subscribe("cmd/lamp1", qos=1)
    program.publish("cmd.lamp1", b"on")
    equal(plain(device.take(1)), [("cmd/lamp1", b"on")])


def main():
    cases = [(name[5:].replace("_", " "), case) for name, case in globals().items() if name.startswith("case_")]
    with ServerProcess(sys.argv[1], config=CONFIG) as old, ServerProcess(sys.argv[1], config=CONFIG) as new:
        homes = [(4, "3.1.1", Home(old)), (5, "5", Home(new))]
        tap([(f"{name}, MQTT {spoken}", lambda case=case, home=home, version=version: case(home, version))
             for name, case in cases if len(sys.argv) < 3 or sys.argv[2] in name for version, spoken, home in homes])  # fmt: skip


if __name__ == "__main__":
    main()
