#!/usr/bin/env python3
"""MQTT under memory_limit: broadcasts to absent devices, retained messages, and more sessions than fit.

devices_mqtt_test.py PIPIT [--full] [CASE]

The scenarios take a running server with a monitoring port, so that another test can run them beside its own.
"""

import contextlib
import sys

from tests.memory.weighing import MB, Peak
from tests.mqtt.device import PUBACK, PUBREC, Device, Message, packet, text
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
    check("MQTT" in str(reasons()[0]), reasons())


def case_absent_devices_without_jetstream():
    devices, messages, size = (2000, 6000, 10_000) if FULL else (200, 1500, 20_000)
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
            # In steps, because the server reads all that it drops.
            for least in range(devices, 10 * devices, devices):
                wait_until(lambda home=home, least=least: home.json("/varz")["mqtt"]["dropped_messages"] >= least)
            wait_until(lambda home=home: home.stored("$MQTT_msgs") == 10)
            equal(home.json("/varz")["mqtt"]["dropped_messages"], 10 * devices)


def case_the_longest_queues_of_the_largest_account_lose_their_messages():
    accounts = "accounts { A { users: [{user: a, password: a}] }, B { users: [{user: b, password: b}] } }"
    with Home(top=f"memory_limit: 32MB\n{accounts}", store=MEMORY) as home:
        for user, name in (("a", "flooded"), ("a", "flooded, too"), ("a", "quiet"), ("b", "other")):
            lamp = keeper(home, name, user=user, password=user)
            lamp.subscribe(name, qos=1)
            lamp.goodbye()
        hub, other_hub = (device(home, user=user, password=user) for user in "ab")
        publish_all(hub, "quiet", range(3), 1000)
        publish_all(hub, "flooded", range(150), 100_000)
        publish_all(hub, "flooded, too", range(150), 100_000)
        publish_all(hub, "quiet", range(3, 6), 1000)
        publish_all(other_hub, "other", range(20), 100_000)
        check(16 * MB < held(home, "mqtt") < 22 * MB, held(home, "mqtt"))
        equal(keeper(home, "newcomer", user="a", password="a").subscribe("x", qos=1), [1])
        for user, name, count in (("a", "quiet", 6), ("b", "other", 20)):
            lamp = keeper(home, name, user=user, password=user)
            equal([int(each) for each in payloads(lamp.take(count))], list(range(count)))
        for name in ("flooded", "flooded, too"):
            device(home, name, user="a", password="a")
        wait_until(lambda: held(home, "mqtt") < MB // 4)


def case_the_connected_device_with_the_longest_queue_is_closed():
    with limited(32 * MB, MEMORY) as home:
        stalled = device(home, "stalled", 5, clean=False, properties=[(0x11, 3600), (0x21, 1)])
        healthy, hub = keeper(home, "healthy"), device(home)
        for lamp in (stalled, healthy):
            lamp.subscribe("fleet/all", qos=1)
        for first in range(0, 300, 5):
            publish_all(hub, "fleet/all", range(first, first + 5), 100_000)
            equal([int(each) for each in payloads(healthy.take(5))], list(range(first, first + 5)))
        home.wait_log("stalled.* its queue is the longest: memory_limit")


def case_a_backlog_is_no_growth_when_its_device_comes_and_goes():
    with limited(32 * MB, MEMORY) as home:
        leave(home, ["lamp"])
        hub = device(home)
        publish_all(hub, "fleet/all", range(150), 100_000)
        with home.program() as neighbour:
            neighbour.send(b"".join(b"SUB many.%d.%s s%d\r\n" % (n, b"x" * 2000, n) for n in range(1500)))
            neighbour.flush()
            lamp = device(home, "lamp", 5, clean=False, properties=[(0x11, 3600), (0x21, 1)])
            equal(int(lamp.next(acknowledge=False).payload), 0)
            publish_all(hub, "fleet/all", [150], 100_000)
            equal(lamp.waiting(), [])
            lamp.goodbye()
            publish_all(hub, "fleet/all", [151], 100_000)
            check(home.json("/varz")["mqtt"]["dropped_messages"] < 10, home.json("/varz")["mqtt"])


def case_a_store_in_memory_drops_only_for_its_own_queues():
    with limited(32 * MB, 'jetstream { store_dir: ":memory:" }') as home:
        leave(home, ["lamp"])
        hub = device(home, "hub", 5)
        publish_all(device(home), "fleet/all", range(50), 100_000)
        with home.program() as neighbour:
            home.api("STREAM.CREATE.M", {"name": "M", "subjects": ["m"], "storage": "memory"})
            while b"memory_limit" not in neighbour.request("m", bytes(100_000)).data:
                pass
        sent = next(n for n in range(50, 300) if hub.publish("fleet/all", numbered(n, 100_000), qos=1) != 0)
        home.wait_log("could not be stored.*memory_limit leaves no room .* the store in memory")
        home.api("STREAM.DELETE.M")
        equal([int(each) for each in payloads(keeper(home, "lamp").take(sent))], list(range(sent)))
        publish_all(device(home), "fleet/all", range(300), 100_000)


def case_a_queue_that_fills_a_store_in_memory_loses_its_oldest():
    with limited(32 * MB, 'jetstream { store_dir: ":memory:", max_file_store: 1GB }') as home:
        leave(home, ["lamp"])
        hub = device(home)
        for number in range(300):
            publish_all(hub, "fleet/all", [number], 100_000)
        home.wait_log("its queue is the largest")
        lamp = keeper(home, "lamp")
        first = int(lamp.next().payload)
        check(first > 0)
        equal([int(each) for each in payloads(lamp.take(299 - first))], list(range(first + 1, 300)))


def case_retained_messages_without_room_are_refused():
    large = bytes(100_000)
    for store in (MEMORY, FILES):
        with limited(32 * MB, store) as home:
            hub, watcher = device(home, "hub", 5), device(home)
            watcher.subscribe("late/#")
            kept = next(n for n in range(1000) if hub.publish(f"state/{n}", large, qos=1, retain=True) != 0)
            check(kept > 150, kept)
            home.wait_log("is refused: memory_limit leaves no room .* the retained MQTT messages: it holds")
            large_too = large * 9  # is refused also if a little memory has become free
            for qos in (1, 2):
                equal(hub.publish("late/refused", large_too, qos=qos, retain=True), QUOTA_EXCEEDED)
                old = device(home)
                old.publish("late/refused", large_too, qos=qos, retain=True, wait=False)
                equal(old.read(), None)
            hub.publish("late/live", large_too, retain=True)
            equal(watcher.next().topic, "late/live")
            check(any(hub.publish(f"rest/{n}", bytes(10_000), qos=1, retain=True) for n in range(1000)))
            device(home, will=Message("late/will", bytes(65_000), 1, True)).vanish()
            equal(watcher.next().topic, "late/will")
            equal(hub.publish("state/0", b"1" * len(large), qos=2, retain=True), 0)
            equal(hub.publish("state/1", large + b"more", qos=1, retain=True), 0)
            if store == FILES:
                home.restart()
                hub = device(home, "hub", 5)
                check(home.json("/varz")["mqtt"]["retained_messages"] >= kept)
            for number in range(2, 42):
                equal(hub.publish(f"state/{number}", b"", qos=1, retain=True), 0)
            equal(hub.publish("late/kept", large_too, qos=1, retain=True), 0)
            hub.subscribe("late/#")
            equal(hub.next().topic, "late/kept")


def case_retained_messages_load_with_little_to_spare():
    with Home(top="memory_limit: 1GB", store=FILES) as home:
        for first in range(0, 220, 20):
            publish_all(device(home), "state/{}", range(first, first + 20), 100_000, flags=0x33)
        home.config.write_text(home.config.read_text().replace("1GB", "32MB"))
        home.restart()
        # The figures below $SYS count, too. They appear after a second, and this is the last of them.
        watcher = device(home)
        watcher.subscribe("$SYS/broker/subscriptions/count")
        watcher.next()
        watcher.subscribe("$SYS/broker/#")
        figures = {message.topic for message in watcher.waiting()}
        equal(home.json("/varz")["mqtt"]["retained_messages"], 220 + len(figures))


def case_retained_messages_of_a_larger_machine_stay_on_the_disk():
    with Home(top="memory_limit: 1GB", store=FILES) as home:
        for first in range(0, 400, 20):
            publish_all(device(home), "state/{}", range(first, first + 20), 100_000, flags=0x33)
        home.config.write_text(home.config.read_text().replace("1GB", "32MB"))
        home.restart()
        with Peak(home.pid) as peak:
            hub = device(home)
            home.wait_log(r"\d+ retained messages of account \$G stay on the disk")
            hub.publish("state/new", numbered(0, 500_000), retain=True)
            home.wait_log('a retained message on "state.new" is not kept: memory_limit')
            hub.publish("state/0", numbered(7, 99_000), qos=1, retain=True)
            hub.subscribe("state/0")
            equal(int(hub.next().payload), 7)
            peak.check_below(32 * MB)
        equal(home.stored("$MQTT_rmsgs"), 400)


def case_a_session_is_refused_filters_and_absent_ones_refuse_new_sessions():
    with limited(32 * MB, MEMORY) as home:
        lamp, first = keeper(home, "lamp"), 0
        while QUOTA_EXCEEDED not in lamp.subscribe(*(f"{n}/{'x' * 2000}" for n in range(first, first + 50)), qos=1):
            first += 50
        home.wait_log("memory_limit leaves no room")
        equal(keeper(home, "one more").subscribe("x", qos=1), [1])
        device(home).publish(f"0/{'x' * 2000}", "still served", qos=1)
        equal(lamp.next().payload, b"still served")
        lamp.goodbye()
        for number in range(1000):
            lamp = keeper(home, f"lamp {number}", expect=None)
            if (answer := lamp.read())[1][1] != 0:
                break
            lamp.subscribe(*(f"{n}/{'x' * 2000}" for n in range(50)), qos=1)
            lamp.goodbye()
        equal(answer[1][1], QUOTA_EXCEEDED)
        await_reason(home)
        device(home, "lamp")
        equal(keeper(home, "another").subscribe("x", qos=1), [1])


def case_a_device_that_never_releases_its_messages():
    with limited(32 * MB, MEMORY) as home:
        hoarder, modest = keeper(home, "hoarder"), keeper(home, "modest")
        for _ in range(1000):
            hoarder.publish("hoard", bytes(100_000), qos=2, wait=False)
            if (answer := hoarder.read())[0] >> 4 != PUBREC:
                break
        equal(answer[1][0], QUOTA_EXCEEDED)
        home.wait_log('a message with QoS 2 is refused: memory_limit .* MQTT session "hoarder"')
        check(15 * MB < held(home, "mqtt") < 20 * MB, held(home, "mqtt"))
        equal(modest.publish("large", bytes(1_000_000), qos=2), 0)
        device(home, "hoarder")
        wait_until(lambda: held(home, "mqtt") < MB // 4)


def case_messages_that_wait_for_a_full_store_close_nobody():
    with limited(32 * MB, FILES.replace("1G", "1M")) as home, home.program() as backend:
        leave(home, ["lamp"])
        sensors = [device(home) for _ in range(60)]
        for sensor in sensors:
            for _ in range(12):
                sensor.publish("fleet/all", bytes(50_000), qos=1, wait=False)
        backend.subscribe("large")
        backend.flush()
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
