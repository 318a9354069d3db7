#!/usr/bin/env python3
"""Proves that a slow line costs only those who fill it: a hub closes a slow edge rather than hold up others, and at an edge
small publishers go on. All servers are Pipit, and the line is frozen until the link is full.

    link_neighbours_test.py PIPIT [CASE]
"""

import contextlib
import re
from concurrent.futures import ThreadPoolExecutor

from tests.leaf.external_test import JETSTREAM, add_stream
from tests.leaf.full_link_test import link_of
from tests.leaf.joined import BY_THE_LINE, PIPIT, await_links, cases, leaf_port, meet, spoke_config
from tests.mqtt.device import Device
from tests.support.jetstream_client import api, await_stream
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

MAX_PENDING, SIZE, COUNT = 4_000_000, 50_000, 200
PATIENT = 'write_deadline: "5m", ping_interval: "5m"'
HUB = f"""
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: hub
leafnodes {{ listen: "127.0.0.1:-1", no_advertise: true, compression: off, {PATIENT} }}
"""
SMALL = f"max_pending: {MAX_PENDING}\n"
MQTT = 'mqtt { listen: "127.0.0.1:-1" }\n'
CLOSED = r'Slow Consumer Detected: the link to "slow" is full .*\((\w+)\).*; (\d+) messages are lost, (\d+) of them with QoS'


def edge_config(port, name, reactors=2, remote=""):
    config = spoke_config(port, BY_THE_LINE + remote, reactors).replace("server_name: spoke", f"server_name: {name}")
    return config.replace("leafnodes {", f"leafnodes {{ {PATIENT},")


@contextlib.contextmanager
def frozen_line(at_hub="", at_edge="", reactors=2, remote=""):
    """A hub, the edge `slow`, the line between them, and a client on each side: both have subscribed to what the other
    side publishes on `down.*` and `up.*`.
    """
    with (
        ServerProcess(PIPIT, config=f"{HUB}reactors: {reactors}\n{at_hub}") as hub,
        Line(leaf_port(hub)) as line,
        ServerProcess(PIPIT, config=edge_config(line.port, "slow", reactors, remote) + at_edge) as edge,
    ):
        await_links(edge)
        office, shop = NatsClient(hub.port()), NatsClient(edge.port())
        office.subscribe("up.*")
        shop.subscribe("down.*")
        meet(office, shop)
        meet(shop, office)
        line.freeze()
        yield hub, edge, line, office, shop


def numbered(number, size=SIZE):
    return (b"%d " % number).ljust(size, b"x")


def upload(server, subject, count=COUNT, size=SIZE):
    with NatsClient(server.port()) as client:
        for number in range(count):
            client.publish(subject, numbered(number, size))
        client.flush()


def numbers_of(listener, subject, count):
    """Of the next messages on this subject."""
    numbers = []
    while len(numbers) < count:
        if (message := listener.next()).subject == subject.encode():
            numbers.append(int(message.data.split()[0]))
    return numbers


def overload_link(hub, subject, most=4000):
    """Publishes on a subject that a client of the hub gets, too, until the hub has closed a slow consumer."""
    with NatsClient(hub.port()) as feed, NatsClient(hub.port()) as reader:
        reader.subscribe(subject)
        reader.flush()
        for first in range(0, most, 10):
            feed.send(b"".join(feed.frame(subject, numbered(first + n)) for n in range(10)))
            equal(numbers_of(reader, subject, 10), [*range(first, first + 10)])
            if hub.json("/varz")["slow_consumers"] > 0:
                return first + 10
    raise AssertionError("the slow edge was not closed")


def test_a_feed_closes_the_slow_edge_which_comes_back():
    for reactors in (1, 3):
        with frozen_line(SMALL, reactors=reactors) as (hub, edge, line, office, shop):
            sent = overload_link(hub, "down.feed")
            limit, lost, with_qos = hub.wait_log(CLOSED).groups()
            check(MAX_PENDING // SIZE <= int(lost) <= sent, (lost, sent))
            equal([limit, with_qos], ["max_pending", "0"])
            equal(hub.json("/varz")["slow_consumer_stats"], {"clients": 0, "routes": 0, "gateways": 0, "leafs": 1})
            wait_until(lambda hub=hub: any(each["kind"] == "cut_off" for each in hub.json("/overviewz")["reasons"]))
            reason = next(each for each in hub.json("/overviewz")["reasons"] if each["kind"] == "cut_off")
            check(re.search(f"link was too slow.* {lost} messages are lost", reason["more"]), reason)
            line.heal()
            await_links(edge)
            meet(shop, office)
            equal(line.accepted, 2)


def survives_a_burst():
    with frozen_line(SMALL) as (hub, _, line, office, shop), NatsClient(hub.port()) as feed:
        office.subscribe("down.feed", 3)
        office.flush()
        sent, pending = 0, 0
        while pending <= MAX_PENDING:
            feed.publish("down.feed", numbered(sent))
            equal(numbers_of(office, "down.feed", 1), [sent])
            sent += 1
            links = [one for one in hub.json("/connz")["connections"] if one["kind"] == "Leafnode"]
            if not links:
                return False
            pending = links[0]["pending_bytes"]
        line.heal()
        feed.flush()
        if hub.json("/varz")["slow_consumers"] > 0:
            return False
        equal(numbers_of(shop, "down.feed", sent), [*range(sent)])
        return True


def test_a_full_edge_that_catches_up_at_once_stays():
    # On a busy machine the test itself may miss the grace period.
    check(any(survives_a_burst() for _ in range(5)))


def test_an_outbox_adds_little_to_a_link_that_is_half_full():
    at_hub, at_edge = (JETSTREAM.replace("DOMAIN", name) for name in ("hub", "edge"))
    outbox = ', outbox { subjects: ["telemetry"] }'
    with frozen_line(at_hub, at_edge + SMALL, remote=outbox) as (hub, edge, line, office, shop), ThreadPoolExecutor() as pool:

        def await_stored(count):
            await_stream(office, "T", messages=count)

        add_stream(NatsClient(hub.ready().port()), "T", subjects=["telemetry"])
        line.heal()
        edge.wait_log("Outbox 'OUTBOX': ready")
        shop.request("telemetry", b"0")
        await_stream(shop, "OUTBOX", messages=0)
        line.freeze()
        pool.submit(upload, edge, "up.video")
        wait_until(lambda: link_of(edge)["pending_bytes"] > MAX_PENDING // 4 * 3)
        link_of(edge)  # each reactor answers this, so the uploader has paused and passed on its last messages
        before = link_of(edge)["out_bytes"]
        for number in range(COUNT):
            shop.request("telemetry", numbered(number, 5000))
        added = link_of(edge)["out_bytes"] - before
        line.heal()
        await_stored(COUNT + 1)
        check(added < 200_000, added)  # its window is 256 KiB or more


def test_lost_messages_with_qos_are_counted():
    with frozen_line(SMALL + MQTT + JETSTREAM.replace("DOMAIN", "hub")) as (hub, _, _, office, _):
        office.subscribe("down.feed", 3)
        office.flush()
        sensor = Device(hub.ready().port("MQTT clients"))
        for number in range(COUNT):
            sensor.publish("down/feed", numbered(number), qos=number % 2)
            equal(numbers_of(office, "down.feed", 1), [number])
        _, lost, with_qos = hub.wait_log(CLOSED).groups()
        check(abs(int(lost) - 2 * int(with_qos)) <= 3 < int(with_qos), (lost, with_qos))


def test_a_publisher_with_a_subject_for_each_edge_goes_on():
    with (
        frozen_line(SMALL) as (hub, _, _, office, _),
        ServerProcess(PIPIT, config=edge_config(leaf_port(hub), "healthy")) as healthy,
    ):
        await_links(healthy)
        reader = NatsClient(healthy.port())
        reader.subscribe("orders.healthy")
        meet(reader, office)
        for number in range(COUNT):
            office.publish("down.orders", numbered(number))
            office.publish("orders.healthy", b"%d" % number)
            equal(numbers_of(reader, "orders.healthy", 1), [number])
        hub.wait_log(CLOSED)


def test_an_upload_and_a_fetch_survive_a_small_feed():
    for reactors in (1, 3):
        with (
            frozen_line(SMALL + JETSTREAM.replace("DOMAIN", "hub"), reactors=reactors) as (hub, edge, line, office, shop),
            ThreadPoolExecutor() as pool,
        ):
            # A second subscription of the same edge is no other receiver.
            line.heal()
            watcher = NatsClient(edge.port())
            watcher.subscribe("*.upload")
            meet(watcher, office)
            shop.subscribe("fetch", 3)
            meet(shop, office)
            line.freeze()
            add_stream(NatsClient(hub.ready().port()), "S", subjects=["stored"])
            for number in range(COUNT):
                office.request("stored", numbered(number))
            config = {"durable_name": "far", "ack_policy": "none", "deliver_subject": "fetch"}
            api(office, "CONSUMER.DURABLE.CREATE.S.far", {"stream_name": "S", "config": config})
            uploading = pool.submit(upload, hub, "down.upload")
            wait_until(lambda hub=hub: link_of(hub)["pending_bytes"] > MAX_PENDING // 4 * 3)
            office.subscribe("down.clock", 3)
            office.flush()
            feed = NatsClient(hub.port())
            for number in range(100):
                feed.publish("down.clock", b"%d" % number)
                equal(numbers_of(office, "down.clock", 1), [number])
            line.heal()
            got = {b"stored": [], b"down.upload": [], b"down.clock": []}
            for _ in range(2 * COUNT + 100):
                message = shop.next()
                got[message.subject].append(int(message.data.split()[0]))
            equal(list(got.values()), [[*range(COUNT)], [*range(COUNT)], [*range(100)]])
            equal([uploading.result(), line.accepted], [None, 1])


def test_a_device_that_sends_only_to_the_edge_waits():
    def send_all(sensor):
        for number in range(COUNT):
            sensor.publish("down/firmware", numbered(number), qos=1)

    with frozen_line(SMALL + MQTT + JETSTREAM.replace("DOMAIN", "hub")) as (hub, _, line, _, shop), ThreadPoolExecutor() as pool:
        sending = pool.submit(send_all, Device(hub.ready().port("MQTT clients")))
        wait_until(lambda: link_of(hub)["pending_bytes"] > MAX_PENDING // 4 * 3)
        line.heal()
        equal(numbers_of(shop, "down.firmware", COUNT), [*range(COUNT)])
        equal([sending.result(), line.accepted], [None, 1])


def test_a_till_goes_on_beside_a_camera():
    for reactors in (1, 3):
        with frozen_line(at_edge=SMALL + MQTT, reactors=reactors) as (_, edge, line, office, shop), ThreadPoolExecutor() as pool:
            uploading = pool.submit(upload, edge, "up.video", 20, 1_000_000)
            wait_until(lambda edge=edge: link_of(edge)["pending_bytes"] > MAX_PENDING // 4 * 3)
            till, switch = NatsClient(edge.port()), Device(edge.port("MQTT clients"))
            for number in range(20):
                till.publish("up.sales", b"%d" % number)
                till.publish("down.display", b"%d" % number)
                switch.publish("up/state", b"%d" % number)
                switch.publish("down/display", b"%d" % number)
                equal(numbers_of(shop, "down.display", 2), [number, number])
            line.heal()
            equal(numbers_of(office, "up.video", 20), [*range(20)])
            equal([uploading.result(), line.accepted], [None, 1])


if __name__ == "__main__":
    tap(cases(globals()), at_once=2)
