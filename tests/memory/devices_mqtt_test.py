#!/usr/bin/env python3
"""MQTT under memory_limit: broadcasts to absent devices, retained messages, and more sessions than fit.

devices_mqtt_test.py PIPIT [--full] [CASE]

The scenarios take a running server with a monitoring port, so that another test can run them beside its own.
"""

import contextlib
import sys

from tests.memory.weighing import MB, Peak
from tests.mqtt.device import PUBACK, PUBREC, Device, packet, text
from tests.mqtt.home import MEMORY, STORE, Home, payloads, run_cases
from tests.support.nats_client import NatsClient
from tests.support.server_process import check, equal, wait_until

FULL = "--full" in sys.argv
LIMITS = (64 * MB, 32 * MB) if FULL else (32 * MB,)
QUOTA_EXCEEDED = 0x97
FILES = STORE.replace("max_mem: 16M, ", "")


def device(server, *args, **more):
    return Device(server.port("MQTT clients"), *args, **more)


def keeper(server, name, **more):
    return device(server, name, 5, clean=False, properties=[(0x11, 3600)], **more)


def numbered(number, size):
    return b"%*d" % (size, number)


def publish_all(hub, topic, numbers, size, flags=0x32):
    """With QoS 1 and version 4. "{}" in the topic stands for the number."""
    hub.send(b"".join(packet(flags, text(topic.format(n)) + b"\0\1" + numbered(n, size)) for n in numbers))
    for _ in numbers:
        hub.expect(PUBACK)


def leave(server, names):
    for first in range(0, len(names), 50):
        lamps = [keeper(server, name) for name in names[first : first + 50]]
        asked = [lamp.ask_to_subscribe("fleet/all", qos=1) for lamp in lamps]
        for lamp, packet_id in zip(lamps, asked, strict=True):
            equal(lamp.granted(packet_id), [1])
            lamp.goodbye()


def broadcasts_to_absent_devices(server, devices=2000, messages=100_000, size=1000):
    """A connected device gets all messages. Returns the numbers that an absent one gets when it is back."""
    leave(server, [f"lamp {number}" for number in range(devices)])
    healthy, hub = keeper(server, "healthy"), device(server)
    equal(healthy.subscribe("fleet/all", qos=1), [1])
    for first in range(0, messages, 100):
        numbers = range(first, min(first + 100, messages))
        publish_all(hub, "fleet/all", numbers, size)
        equal([int(each) for each in payloads(healthy.take(len(numbers)))], list(numbers))
    lamp = keeper(server, "lamp 0")
    got = [int(lamp.next().payload)]
    while got[-1] != messages - 1:
        got.append(int(lamp.next().payload))
    equal(got, list(range(got[0], messages)))
    return got


def held(home, kind):
    return home.json("/varz")["memory"]["held_by"][kind]


@contextlib.contextmanager
def limited(limit, store, mqtt=""):
    with Home(mqtt=mqtt, top=f"memory_limit: {limit}", store=store) as home, Peak(home.ready().pid) as peak:
        yield home
        print(f"# {home.json('/varz')['memory']}", flush=True)
        peak.check_below(limit)


def await_reason(home):
    def reasons():
        return [each for each in home.json("/overviewz")["reasons"] if each["kind"] == "memory_limit"]

    wait_until(reasons)
    check("mostly by MQTT" in reasons()[0]["what"], reasons())


def case_absent_devices_without_jetstream():
    devices, messages, size = (2000, 10_000, 1000) if FULL else (500, 2500, 1000)
    for limit in LIMITS:
        with limited(limit, MEMORY) as home:
            got = broadcasts_to_absent_devices(home, devices, messages, size)
            check(100 < len(got) < messages, len(got))
            check(home.json("/varz")["mqtt"]["dropped_messages"] >= (devices - 1) * (got[0] - 100))
            home.wait_log('oldest messages of client "lamp 1" .* are dropped: memory_limit')
            await_reason(home)
            check(f'kind="mqtt"}} {held(home, "mqtt")}\n' in home.get("/metrics")[2])


def case_absent_devices_with_jetstream():
    devices, messages, size = (2000, 10_000, 10_000) if FULL else (200, 1500, 25_000)
    for limit in LIMITS:
        with limited(limit, FILES) as home:
            equal(len(broadcasts_to_absent_devices(home, devices, messages, size)), messages)


def case_all_devices_come_back_at_once():
    for store in (FILES, MEMORY):
        with limited(32 * MB, store) as home:
            names = [f"lamp {number}" for number in range(2000 if FULL else 300)]
            leave(home, names)
            publish_all(device(home), "fleet/all", range(60), 1900)
            publish_all(device(home), "fleet/all", range(60, 62), 20_000)
            lamps = [keeper(home, name, expect=None) for name in names]
            for lamp in lamps:
                lamp.connack()
                equal(int(lamp.next().payload), 0)
            equal([int(each) for each in payloads(lamps[-1].take(61))], list(range(1, 62)))
            equal(home.json("/varz")["memory"]["closed_clients"], 0)


def case_the_queues_of_all_absent_devices_are_too_long():
    devices = 2000 if FULL else 100
    for limit in LIMITS:
        with limited(limit, FILES, "max_queued_messages: 10") as home:
            leave(home, [f"lamp {number}" for number in range(devices)])
            publish_all(device(home), "fleet/all", range(20), 100_000)
            wait_until(lambda home=home: home.stored("$MQTT_msgs") == 10)
            equal(home.json("/varz")["mqtt"]["dropped_messages"], 10 * devices)


def case_the_longest_queue_loses_its_messages_whatever_the_account():
    accounts = "accounts { A { users: [{user: a, password: a}] }, B { users: [{user: b, password: b}] } }"
    with Home(top=f"memory_limit: 32MB\nmax_pending: 8MB\n{accounts}", store=MEMORY) as home:
        for user, name in (("a", "flooded"), ("a", "flooded, too"), ("a", "quiet"), ("b", "other")):
            lamp = keeper(home, name, user=user, password=user)
            lamp.subscribe(name, qos=1)
            lamp.goodbye()
        hub, other_hub = (device(home, user=user, password=user) for user in "ab")
        publish_all(hub, "quiet", range(3), 1000)
        publish_all(hub, "flooded", range(70), 100_000)
        publish_all(hub, "flooded, too", range(70), 100_000)
        publish_all(other_hub, "other", range(20), 100_000)
        check(held(home, "mqtt") < 9 * MB)
        for user, name, count in (("a", "quiet", 3), ("b", "other", 20)):
            lamp = keeper(home, name, user=user, password=user)
            equal([int(each) for each in payloads(lamp.take(count))], list(range(count)))
        for name in ("flooded", "flooded, too"):
            device(home, name, user="a", password="a")
        wait_until(lambda: held(home, "mqtt") < MB // 4)


def case_retained_messages_of_a_larger_machine_stay_on_the_disk():
    with Home(top="memory_limit: 1GB", store=FILES) as home:
        for first in range(0, 400, 20):
            publish_all(device(home), "state/{}", range(first, first + 20), 100_000, flags=0x33)
        home.config.write_text(home.config.read_text().replace("1GB", "32MB"))
        home.restart()
        with Peak(home.pid) as peak:
            hub = device(home)
            home.wait_log(r"\d+ retained messages of account \$G stay on the disk")
            hub.publish("state/new", numbered(0, 500_000), qos=1, retain=True)
            home.wait_log('a retained message on "state.new" is not kept: memory_limit')
            hub.publish("state/0", numbered(7, 101_000), qos=1, retain=True)
            hub.subscribe("state/0")
            equal(int(hub.next().payload), 7)
            peak.check_below(32 * MB)
        equal(home.stored("$MQTT_rmsgs"), 400)


def case_sessions_and_filters_are_refused_until_there_is_room():
    with limited(32 * MB, MEMORY) as home:
        lamp, first = keeper(home, "lamp"), 0
        while QUOTA_EXCEEDED not in lamp.subscribe(*(f"{n}/{'x' * 2000}" for n in range(first, first + 50)), qos=1):
            first += 50
        home.wait_log("is refused: memory_limit leaves no room")
        keeper(home, "one more", expect=QUOTA_EXCEEDED)
        await_reason(home)
        device(home).publish(f"0/{'x' * 2000}", "still served", qos=1)
        equal(lamp.next().payload, b"still served")
        lamp.unsubscribe(*(f"{n}/{'x' * 2000}" for n in range(50)))
        equal(keeper(home, "one more").subscribe("x", qos=1), [1])


def case_devices_that_never_release_their_messages():
    with limited(32 * MB, MEMORY) as home:
        for number in range(16):
            hoarder = keeper(home, f"hoarder {number}")
            for _ in range(30):
                hoarder.publish("hoard", bytes(100_000), qos=2, wait=False)
                if (answer := hoarder.read())[0] >> 4 != PUBREC:
                    equal(answer[1][0], QUOTA_EXCEEDED)
                    break
            hoarder.close()
        home.wait_log("memory_limit leaves no room for more messages with QoS 2")
        check(5 * MB < held(home, "mqtt") < 8 * MB)
        equal(device(home).publish("small", "still served", qos=2), 0)
        for number in range(16):
            device(home, f"hoarder {number}")
        wait_until(lambda: held(home, "mqtt") < MB // 4)
        equal(device(home).publish("large", bytes(1_000_000), qos=2), 0)


def case_messages_that_wait_for_a_full_store_close_nobody():
    with limited(32 * MB, FILES.replace("1G", "1M")) as home, home.program() as backend:
        leave(home, ["lamp"])
        sensors = [device(home) for _ in range(60)]
        for sensor in sensors:
            for _ in range(12):
                sensor.publish("fleet/all", bytes(50_000), qos=1, wait=False)
        backend.subscribe("large")
        for sensor in sensors:
            sensor.publish("large", bytes(500_000))
            equal(len(backend.next().data), 500_000)
        home.wait_log("a message could not be stored")
        equal(home.json("/varz")["memory"]["closed_clients"], 0)


def case_what_a_stream_got_before_the_first_device_is_copied_in_pieces():
    with Home(top="memory_limit: 32MB", store=FILES) as home:
        home.api("STREAM.CREATE.FLEET", {"name": "FLEET", "subjects": ["fleet.all"]})
        leave(home, ["lamp"])
        home.restart()
        with Peak(home.pid) as peak, NatsClient(home.ready().port()) as backend:
            for number in range(400):
                check(b"error" not in backend.request("fleet.all", numbered(number, 100_000)).data)
            equal([int(each) for each in payloads(keeper(home, "lamp").take(400))], list(range(400)))
            peak.check_below(32 * MB)


if __name__ == "__main__":
    run_cases(globals(), [each for each in sys.argv[2:] if each != "--full"], at_once=1 if FULL else 2)
