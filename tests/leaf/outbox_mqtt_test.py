#!/usr/bin/env python3
"""Proves that an MQTT device gets its acknowledgement only for a message that the outbox has, and that it has each once.

    outbox_mqtt_test.py PIPIT [CASE]
"""

import contextlib

from tests.leaf.external_test import JETSTREAM, JETSTREAM_HUB, add_stream, numbers
from tests.leaf.joined import PIPIT, cases, leaf_port, spoke_config
from tests.leaf.outbox_test import OUTBOX, READY, wait_empty
from tests.mqtt.device import Device
from tests.support.jetstream_client import api
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

MQTT = 'mqtt { listen: "127.0.0.1:-1" }\n'
QUOTA_EXCEEDED = 0x97
STORE_BYTES = 1 << 20


def device_of(server, **settings):
    return Device(server.port("MQTT clients"), "sensor", **settings)


@contextlib.contextmanager
def small_edge():
    """An edge with little room, whose line to the hub is cut."""
    with ServerProcess(PIPIT, config=JETSTREAM_HUB) as far, Line(leaf_port(far)) as line:
        line.cut()
        there = NatsClient(far.ready().port())
        add_stream(there, "telemetry", subjects=["telemetry.>"])
        config = spoke_config(line.port, OUTBOX.replace("max_bytes: 100M, ", "")) + MQTT
        config += JETSTREAM.replace("DOMAIN", "edge").replace("256M", str(STORE_BYTES))
        with ServerProcess(PIPIT, config=config) as near:
            near.wait_log(READY)
            yield near, NatsClient(near.port()), there, line


def fill(device, size):
    """Publishes numbers until one is refused. Returns how many were acknowledged."""
    for number in range(2 * STORE_BYTES // size):
        if reason := device.publish("telemetry/a", b"%*d" % (size, number), qos=1):
            equal(reason, QUOTA_EXCEEDED)
            return number
    raise AssertionError("more was acknowledged than the store holds")


def test_version_5_is_refused():
    # The size decides whether the copy for the outbox or that for the sessions takes the last room.
    for size in (6980, 7000, 7020, 10_000):
        with small_edge() as (near, here, there, line):
            count = fill(device_of(near, version=5), size)
            line.heal()
            wait_empty(here)
            check(numbers(there, "telemetry") in ([*range(count)], [*range(count + 1)]), size)


def test_version_4_waits_for_room():
    with small_edge() as (near, here, there, line):
        fill(device_of(near, version=5), 7000)
        count = api(here, "STREAM.INFO.OUTBOX")["state"]["messages"]
        here.subscribe("telemetry.a")
        here.flush()
        device = device_of(near)
        device.publish("telemetry/a", b"%*d" % (20_000, count), qos=1, wait=False)
        equal(int(here.next().data), count)
        line.heal()
        # Acknowledgements have the order of their messages.
        device.publish("other", qos=1)
        wait_empty(here)
        equal([numbers(there, "telemetry"), list(here.kept)], [[*range(count + 1)], []])


def test_a_full_outbox_leaves_room_and_the_queues_of_others():
    with small_edge() as (near, here, there, line):
        port = near.port("MQTT clients")
        display, office = Device(port, "display", clean=False), Device(port, "office", version=5)
        display.subscribe("orders", qos=1)
        display.goodbye()
        equal({office.publish("orders", b"%d" % number, qos=1) for number in range(100)}, {0})
        count = fill(device_of(near, version=5), 7000)
        held = api(here, "STREAM.INFO.OUTBOX")["state"]["bytes"]
        check(0.7 < held / STORE_BYTES < 0.76, held)
        equal({office.publish("orders", b"%d" % number, qos=1) for number in range(100, 200)}, {0})
        # The server looks at the queues each second, and has done so twice when this session ends.
        Device(port, "clock", 5, properties=[(0x11, 2)]).goodbye()
        wait_until(lambda: near.json("/varz")["mqtt"]["absent_sessions"] == 2)
        wait_until(lambda: near.json("/varz")["mqtt"]["absent_sessions"] == 1)
        orders = Device(port, "display", clean=False).take(200)
        equal([int(order.payload) for order in orders], [*range(200)])
        line.heal()
        wait_empty(here)
        equal(numbers(there, "telemetry"), [*range(count)])


def test_each_quality_is_stored_once():
    with small_edge() as (near, here, there, line):
        device = device_of(near, version=5, clean=False, properties=[(0x11, 60)])
        for number in range(9):
            device.publish("telemetry/a", b"%d" % number, qos=number % 3)
        # Only MQTT itself writes to the outbox by this subject.
        here.publish("$MQTT.outbox.OUTBOX.telemetry.a", b"100")
        here.request("telemetry.a", b"9")
        there.subscribe("telemetry.a")
        there.flush()
        line.heal()
        check(all(b"$MQTT" not in there.next().headers for _ in range(10)), "an id of this edge alone has reached the hub")
        wait_empty(here)
        equal(numbers(there, "telemetry"), [*range(10)])


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
