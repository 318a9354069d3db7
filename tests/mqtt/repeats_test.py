#!/usr/bin/env python3
"""What a client of MQTT 3.1.1 gets again after ack_wait, on the same connection.

    repeats_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import itertools
import struct
import sys

from tests.mqtt.device import PINGRESP, PUBLISH, PUBREL, packet
from tests.mqtt.home import MEMORY, STORE, Home, payloads, run_cases
from tests.support.server_process import beside_genuine, check, equal

SOON = 'ack_wait: "40ms"'
EXPIRY = 2
HOMES = [{"store": MEMORY}, *({"binary": each, "top": "server_name: home"} for each in beside_genuine(sys.argv[1], 15))]


def answer(device, message, kind):
    device.send(packet(kind, struct.pack(">H", message.packet_id)))


def until_repeated(device, count):
    """The first `count` messages, once each has come again unchanged. No other message may come meanwhile."""
    first, again = [], set()
    while len(again) < count:
        message = device.next(acknowledge=False)
        if message.duplicate:
            again.add(first.index(message._replace(duplicate=False)))
        else:
            first.append(message)
        check(len(first) <= count, first)
    return first


def answer_until(device, awaited):
    """Answers each packet until all awaited payloads have arrived. Returns the payloads that came without DUP."""
    got = []
    while awaited:
        first, body = device.read()
        if first >> 4 == PUBREL:
            device.send(packet(0x70, body))
            continue
        message = device.message(first, body)
        answer(device, message, 0x40 if message.qos == 1 else 0x50)
        got += [] if message.duplicate else [message.payload]
        awaited = awaited - {message.payload}
    return got


def case_a_full_window():
    for settings in HOMES:
        with Home(SOON + ", max_ack_pending: 3", **settings) as home:
            hub = home.device("hub")
            for clean, qos in itertools.product((True, False), (1, 2)):
                name = f"lamp{clean}{qos}"
                lamp = home.device(name, clean=clean)
                lamp.subscribe(name, qos=qos)
                for number in range(5):
                    hub.publish(name, str(number), qos=qos)
                equal(payloads(until_repeated(lamp, 3)), [b"0", b"1", b"2"])
                fresh = answer_until(lamp, {b"3", b"4"})
                # A busy nats-server can set DUP on a message's first transmission.
                if settings.get("binary", sys.argv[1]) == sys.argv[1]:
                    equal(fresh, [b"3", b"4"])
                lamp.close()


def case_pubrel():
    for settings in HOMES:
        with Home(SOON, **settings) as home:
            for clean in (True, False):
                lamp = home.device(f"lamp{clean}", clean=clean)
                lamp.subscribe(f"{clean}", qos=2)
                home.device("hub").publish(f"{clean}", "on", qos=2)
                message = lamp.next(acknowledge=False)
                answer(lamp, message, 0x50)
                equal([lamp.expect(PUBREL) for _ in range(3)], [struct.pack(">H", message.packet_id)] * 3)


def case_a_retained_message_and_version_5():
    with Home(SOON) as home:
        home.device().publish("x", "on", qos=1, retain=True)
        new, clean, kept = home.device(version=5), home.device(), home.keeper("kept")
        for lamp in (new, clean, kept):
            lamp.subscribe("x", qos=1)
        for lamp in (clean, kept):
            equal([(each.payload, each.retain) for each in until_repeated(lamp, 1)], [(b"on", True)])
        equal(payloads(new.waiting()), [b"on"])


def case_more_than_the_copies_hold():
    """The queue repeats the others, as soon as the window has room."""
    with Home(SOON + ", max_ack_pending: 4", "max_payload: 50K\nmax_pending: 400K", STORE) as home:
        lamp, hub = home.keeper("lamp"), home.device()
        lamp.subscribe("x", qos=1)
        for number in range(4):
            hub.publish("x", b"%d" % number * 30_000, qos=1)
        first, again = set(), set()
        while len(again) < 4:
            message = lamp.next(acknowledge=False)
            (again if message.duplicate else first).add(message.payload[:1])
            if message.duplicate and len(first) == 4:
                lamp.acknowledge(message)


def case_an_expired_message_leaves_the_window():
    with Home(SOON + ", max_ack_pending: 1") as home:
        lamp, hub = home.device(), home.device(version=5)
        lamp.subscribe("x", qos=1)
        hub.publish("x", "brief", qos=1, properties=[(EXPIRY, 1)])
        hub.publish("x", "next", qos=1)
        while lamp.next(acknowledge=False).payload != b"next":
            pass


def case_a_reload_and_the_keep_alive():
    with Home('ack_wait: "1h"') as home:
        lamp = home.device(keep_alive=1000)
        lamp.subscribe("x", qos=1)
        home.device().publish("x", "on", qos=1)
        first = lamp.next(acknowledge=False)
        lamp.send(packet(0xC0))
        lamp.expect(PINGRESP)
        home.reload('ack_wait: "1h"', SOON)
        equal(lamp.next(acknowledge=False), first._replace(duplicate=True))
        silent = home.device(keep_alive=2)
        silent.subscribe("y", qos=1)
        silent.publish("y", "on", qos=1, wait=False)
        while got := silent.read():
            equal(got[0] >> 4, PUBLISH)
        home.wait_log("1.5 times the keep-alive")


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
