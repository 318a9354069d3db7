#!/usr/bin/env python3
"""Devices that act at the same time share their fsyncs, and a message that nobody stores needs none.

    shared_syncs_test.py PIPIT SYNC_GATE [CASE]
"""

import select
import sys
import threading
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from pathlib import Path

from tests.mqtt.device import CONNACK, PUBACK, PUBCOMP, PUBREC, SUBACK, UNSUBACK, packet, text
from tests.mqtt.home import Home, payloads, run_cases
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import check, equal, wait_until
from tests.support.slow_disk import SlowDisk

DEVICES = 200
SHARED = DEVICES // 8  # a row needs about 5
NONE = 5  # the store also syncs for its background work; another case proves that these rows wait for no fsync
ID = b"\0\7"


def publish(first, topic, payload=b"x", packet_id=ID):
    return packet(first, text(topic) + packet_id + payload)


def is_idle(home):
    with suppress(OSError):  # a thread has just ended
        return all(") R " not in path.read_text() for path in Path(f"/proc/{home.process.pid}/task").glob("*/stat"))
    return False


def count_syncs(home, disk, sending, action):
    """Each fsync lasts until the server is idle and `sending` is free, so the machine's speed does not matter."""
    before = disk.syncs()
    with ThreadPoolExecutor() as pool, disk.holding():
        running = pool.submit(action)
        while not running.done():
            with sending:
                wait_until(lambda: all(is_idle(home) for _ in range(3)))
                disk.release()
            wait([running], 0.02)
            disk.hold()
    running.result()
    return disk.syncs() - before


def case_concurrent_devices_share_their_fsyncs():
    with SlowDisk(sys.argv[2]) as disk, Home(top="reactors: 2", env=disk.env) as home:
        archive = home.keeper("archive")
        archive.subscribe("out/#", qos=2)
        archive.goodbye()
        devices = {f"d{number}": home.keeper(f"d{number}") for number in range(DEVICES)}
        sending = threading.Lock()

        def exchange(request, answer):
            with sending:
                for name, device in devices.items():
                    device.send(request(name))
            for device in devices.values():
                check(device.expect(answer)[2:] < b"\x80", "a request was refused")

        def subscribe(prefix, qos):
            exchange(lambda name: packet(0x82, ID + text(prefix + name) + bytes([qos])), SUBACK)

        def reconnect(clean):
            with sending:
                for name, device in devices.items():
                    device.goodbye()
                    devices[name] = home.keeper(name, clean=clean, expect=None)
            equal({device.expect(CONNACK) for device in devices.values()}, {bytes([not clean, 0])})
            wait_until(lambda: not clean or len(home.queues()) == 1)

        def publish_once():
            exchange(lambda name: publish(0x34, "out/" + name), PUBREC)
            exchange(lambda _: packet(0x62, ID), PUBCOMP)

        def retain(payload):
            exchange(lambda name: publish(0x33, "state/" + name, payload), PUBACK)
            wait_until(lambda: home.stored("$MQTT_rmsgs") == (DEVICES if payload else 0))

        rows = [
            ("subscribe with QoS 1", SHARED, lambda: subscribe("a/", 1)),
            ("subscribe with QoS 2", SHARED, lambda: subscribe("b/", 2)),
            ("repeat a subscription", NONE, lambda: subscribe("b/", 2)),
            ("resume a session", NONE, lambda: reconnect(False)),
            ("QoS 1 that nobody stores", NONE, lambda: [each.publish("nobody", qos=1) for each in devices.values()]),
            ("QoS 1 for a session", SHARED, lambda: exchange(lambda name: publish(0x32, "out/" + name), PUBACK)),
            ("QoS 2", SHARED, publish_once),
            ("set a retained value", SHARED, lambda: retain(b"on")),
            ("clear a retained value", SHARED, lambda: retain(b"")),
            ("unsubscribe", SHARED, lambda: exchange(lambda name: packet(0xA2, ID + text("b/" + name)), UNSUBACK)),
            ("discard a session", SHARED, lambda: reconnect(True)),
        ]
        disk.set_delay(50)
        for row, allowed, action in rows:
            count = count_syncs(home, disk, sending, action)
            print(f"# {row}: {count} fsyncs for {DEVICES} devices")
            check(count <= allowed, row, count)
        disk.set_delay(0)
        equal((home.stored("$MQTT_msgs"), home.stored("$MQTT_qos2in")), (2 * DEVICES, 0))


def case_what_stores_nothing_is_answered_while_an_fsync_hangs():
    with SlowDisk(sys.argv[2]) as disk, Home(top="reactors: 2", env=disk.env) as home:
        lamp, display, sensor, switch = home.keeper("lamp"), home.device(), home.device(), home.device()
        lamp.subscribe("lamp", qos=1)
        lamp.goodbye()
        display.subscribe("heat", qos=1)
        with disk.holding():
            switch.send(publish(0x32, "lamp", b"on", b"\0\1") + publish(0x32, "nobody", b"", b"\0\2"))
            disk.wait_held()
            for qos in (1, 2):
                sensor.publish("heat", str(qos), qos=qos)
            equal(payloads(display.take(2)), [b"1", b"2"])
            lamp = home.keeper("lamp")
            equal(lamp.subscribe("lamp", qos=1), [1])
        equal([switch.expect(PUBACK) for _ in range(2)], [b"\0\1", b"\0\2"])
        equal(home.api("STREAM.INFO.$MQTT_msgs")["state"]["last_seq"], 1)
        lamp.subscribe("heat", qos=1)
        sensor.publish("heat", "3", qos=1)
        equal(payloads(lamp.take(2)), [b"on", b"3"])


def case_a_puback_waits_if_a_stream_stores_the_topic():
    accounts = """no_auth_user: a, accounts {
        A { jetstream: on, users: [ { user: a, password: a } ], exports: [ { stream: exported } ]
            imports: [ { service: { account: B, subject: served } } ] }
        B { jetstream: on, users: [ { user: b, password: b } ], exports: [ { service: served } ]
            imports: [ { stream: { account: A, subject: exported } } ] } }"""
    with SlowDisk(sys.argv[2]) as disk, Home(top=accounts, env=disk.env) as home:
        home.api("STREAM.CREATE.OWN", {"name": "OWN", "subjects": ["own", "$KV.b.>"]})
        with NatsClient(home.port(), user="b", **{"pass": "b"}) as other:
            api(other, "STREAM.CREATE.FAR", name="FAR", subjects=["exported", "served"])
        sensor, probe = home.device(), home.device()
        for topic in ("own", "$KV/b/key", "exported", "served"):
            with disk.holding():
                sensor.send(publish(0x32, topic))
                disk.wait_held()
                for _ in range(20):
                    probe.publish("nobody", qos=1)
                equal((topic, select.select([sensor.socket], [], [], 0)[0]), (topic, []))
            sensor.expect(PUBACK)


if __name__ == "__main__":
    run_cases(globals(), sys.argv[3:], at_once=1)
