#!/usr/bin/env python3
"""Ordinary days of MQTT 3.1.1 clients, played to Pipit and to a genuine nats-server: both have to tell the same. They avoid
what the two do differently on purpose (docs/MQTT.md), and the order between different subscriptions.

    genuine_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import signal
import sys

from tests.mqtt.device import PUBREC, Message, packet
from tests.mqtt.home import Home
from tests.support.server_process import Skipped, beside_genuine, check, tap, told_alike, wait_until


def seen(messages):
    return [(message.topic, message.payload, message.qos, message.retain) for message in messages]


def until_the_end(device):
    got = device.take(1)
    while got[-1].payload != b"end":
        got += device.take(1)
    return seen(got)


def day_each_qos_to_each(home):
    hub, told = home.device("hub"), []
    for subscribed in (0, 1, 2):
        lamp = home.device(f"lamp{subscribed}")
        told.append(lamp.subscribe(f"q/{subscribed}", qos=subscribed))
        for published in (0, 1, 2):
            hub.publish(f"q/{subscribed}", "on", qos=published)
            told += seen(lamp.take(1))
    return told


def day_wildcards_and_odd_names(home):
    hub, lamp = home.device("hub"), home.device("lamp")
    told = hub.subscribe("h/+/t", "g/#", "+/192.168.1.7/up", "/a", "a/", "a//b", "haus/küche", "a/#/b")
    for topic in ("h/1/t", "h/1/2/t", "g", "g/1/2", "gg", "dev/192.168.1.7/up", "/a", "a/", "a//b", "a/b", "haus/küche"):
        lamp.publish(topic, "x")
    lamp.publish("g", "end")
    return told + until_the_end(hub)


def day_retained_messages(home):
    sensor, old = home.device("sensor"), home.device("old")
    old.subscribe("r/#")
    for qos in (0, 1, 2):
        sensor.publish(f"r/{qos}", "state", qos=qos, retain=True)
    told = seen(old.take(3))
    sensor.publish("r/1", "", qos=1, retain=True)
    told += seen(old.take(1))
    wait_until(lambda: home.stored("$MQTT_rmsgs") == 2)
    home.restart(signal.SIGINT)

    def state():
        new = home.device()
        new.subscribe("r/+", qos=1)
        return sorted(seen(new.waiting()))

    # A nats-server reads them while it serves clients.
    wait_until(lambda: len(state()) == 2)
    return told + state()


def day_wills(home):
    hub = home.device("hub")
    hub.subscribe("will/#", qos=1)
    home.device("polite", will=Message("will/polite", b"gone", 1)).goodbye()
    home.device("lost", will=Message("will/lost", b"end", 1, True)).close()
    return until_the_end(hub)


def day_a_session_over_a_restart(home):
    lamp, hub = home.keeper("lamp"), home.device("hub")
    told = [lamp.session_present, lamp.subscribe("s/+", qos=1)]
    lamp.goodbye()
    # What nats-server sends to a client that is just leaving comes again only after ack_wait.
    wait_until(lambda: home.json("/connz")["num_connections"] == 1)
    for number in range(50):
        hub.publish(f"s/{number % 3}", b"%d" % number, qos=1)
    hub.publish("s/0", "end", qos=1)
    home.restart(signal.SIGINT)
    lamp = home.keeper("lamp")
    told += [lamp.session_present, *until_the_end(lamp)]
    lamp.goodbye()
    return [*told, home.device("lamp").session_present]


def day_client_ids(home):
    first, second = home.device("aa:bb/cc"), home.device("aa:bb/cc")
    return [first.read(), second.waiting(), home.device("").waiting(), home.device("", clean=False, expect=None).connack()]


def day_the_same_publish_twice(home):
    lamp, hub = home.device("lamp"), home.keeper("hub")
    lamp.subscribe("x", qos=2)
    for duplicate in (False, True):
        hub.publish("x", "once", qos=2, packet_id=7, wait=False, duplicate=duplicate)
        hub.expect(PUBREC)
    hub.release(7)
    hub.release(7)
    hub.publish("x", "end", qos=2)
    return until_the_end(lamp)


def day_between_mqtt_and_nats(home):
    program, lamp = home.program(), home.device("lamp")
    program.subscribe("home.>")
    program.flush()
    lamp.subscribe("cmd/+", qos=1)
    told = []
    for qos, topic in enumerate(("home/kitchen/temp", "home/1.5", "home//lamp")):
        lamp.publish(topic, "21", qos=qos)
        message = program.next()
        told.append((message.subject, message.data, message.headers.replace(b" ", b"")))
    program.publish("cmd.lamp1", "end")
    return told + until_the_end(lamp)


def day_packets_that_close_the_connection(home):
    told = []
    for odd in (packet(0x36, b"\0\1x\0\1"), packet(0x30, b"\0\3a/#"), packet(0x32, b"\0\1x\0\0"), packet(0x82, b"\0\1")):
        lamp = home.device()
        lamp.send(odd)
        told.append(lamp.read())
    return [*told, home.device(raw=packet(0xC0)).read()]


def side_by_side(day):
    servers = beside_genuine(sys.argv[1], 15)
    if len(servers) < 2:
        raise Skipped("needs a nats-server from 2.15 on")

    def conversation(binary):
        with Home(binary=binary, top="server_name: home") as home:
            return day(home)

    check(told_alike(servers, conversation))


if __name__ == "__main__":
    days = [(name[4:].replace("_", " "), day) for name, day in globals().items() if name.startswith("day_")]
    tap([(name, lambda day=day: side_by_side(day)) for name, day in days if all(part in name for part in sys.argv[2:])], at_once=3)
