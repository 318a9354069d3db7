#!/usr/bin/env python3
"""Proves that a link with more than max_pending to send stays open, while those who publish only to it pause. Both sides
are Pipit, and the line is frozen until the link is full.

    full_link_test.py PIPIT [CASE]
"""

import contextlib
from concurrent.futures import ThreadPoolExecutor

from tests.leaf.external_test import JETSTREAM, add_stream
from tests.leaf.joined import BY_THE_LINE, PIPIT, await_links, cases, leaf_port, meet, spoke_config
from tests.support.jetstream_client import api, await_stream
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

MAX_PENDING, SIZE, COUNT = 1_000_000, 100_000, 150
HUB = f"""
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: hub, max_pending: {MAX_PENDING}, max_payload: {MAX_PENDING}
leafnodes {{ listen: "127.0.0.1:-1", no_advertise: true, compression: off, write_deadline: "5m", ping_interval: "5m" }}
""" + JETSTREAM.replace("DOMAIN", "hub")


@contextlib.contextmanager
def frozen_link(reactors):
    """The hub, the line, and a client of the edge that has subscribed to `far.*` and `push`."""
    with ServerProcess(PIPIT, config=f"{HUB}reactors: {reactors}\n") as hub, Line(leaf_port(hub)) as line:
        config = spoke_config(line.port, BY_THE_LINE).replace("leafnodes {", 'leafnodes { ping_interval: "5m",')
        with ServerProcess(PIPIT, config=config) as edge:
            await_links(edge)
            listener = NatsClient(edge.port())
            listener.subscribe("far.*")
            listener.subscribe("push", 3)
            meet(listener, NatsClient(hub.port()))
            line.freeze()
            yield hub, line, listener


def link_of(hub):
    return next(one for one in hub.json("/connz")["connections"] if one["kind"] == "Leafnode")


def await_full(hub, most=MAX_PENDING // 4 * 3):
    wait_until(lambda: link_of(hub)["pending_bytes"] > most)


def numbered(number):
    return (b"%d " % number).ljust(SIZE, b"x")


def publish_all(client, subject):
    for number in range(COUNT):
        client.publish(subject, numbered(number))
    client.flush()


def upload(hub, subject):
    with NatsClient(hub.port()) as client:
        publish_all(client, subject)


def expect_all(listener, subjects):
    """Each subject has brought its COUNT messages, in order."""
    numbers = {subject: [] for subject in subjects}
    for _ in range(COUNT * len(subjects)):
        message = listener.next()
        numbers[message.subject.decode()].append(int(message.data.split()[0]))
    equal(numbers, {subject: list(range(COUNT)) for subject in subjects})


def test_publishers_pause():
    subjects = ["far.a", "far.b", "far.c"]
    for reactors in (1, 3):
        with frozen_link(reactors) as (hub, line, listener), ThreadPoolExecutor() as pool:
            # They stay connected, because one may have sent everything before the link's reactor pauses it.
            clients = {subject: NatsClient(hub.port()) for subject in subjects}
            uploads = [pool.submit(publish_all, client, subject) for subject, client in clients.items()]
            await_full(hub)
            wait_until(lambda: hub.json("/varz")["stalled_clients"] >= len(subjects))
            if reactors == 1:  # else messages may still be on their way from other reactors
                check(link_of(hub)["pending_bytes"] < MAX_PENDING + len(subjects) * SIZE)
            line.heal()
            expect_all(listener, subjects)
            equal([[each.result() for each in uploads], line.accepted], [[None] * len(subjects), 1])


def test_a_publisher_goes_on_when_the_link_is_lost():
    with frozen_link(2) as (hub, line, _), ThreadPoolExecutor() as pool:
        uploading = pool.submit(upload, hub, "far.a")
        await_full(hub)
        line.cut()
        line.heal()
        uploading.result()
        check(hub.json("/varz")["in_msgs"] >= COUNT)


def test_a_full_link_does_not_hold_up_another_one():
    with frozen_link(2) as (hub, line, listener):
        config = spoke_config(leaf_port(hub), BY_THE_LINE).replace("server_name: spoke", "server_name: fast")
        with ServerProcess(PIPIT, config=config) as fast:
            await_links(fast)
            office, sender = NatsClient(hub.port()), NatsClient(fast.port())
            office.subscribe("near")
            meet(office, sender)
            upload(fast, "far.a")
            sender.publish("near", b"behind the upload")
            equal(office.next().data, b"behind the upload")
            line.heal()
            expect_all(listener, ["far.a"])


def test_only_the_consumers_behind_the_link_pause():
    for reactors in (1, 3):
        with frozen_link(reactors) as (hub, line, listener):
            office = NatsClient(hub.ready().port())
            add_stream(office, "S", subjects=["pulled", "pushed"])
            for subject in ("pulled", "pushed"):
                upload(hub, subject)
            await_stream(office, "S", messages=2 * COUNT)
            for name, more in (("pulled", {}), ("pushed", {"deliver_subject": "push"})):
                config = {"durable_name": name, "filter_subject": name, "ack_policy": "none", **more}
                api(office, f"CONSUMER.DURABLE.CREATE.S.{name}", {"stream_name": "S", "config": config})
            office.publish("$JS.API.CONSUMER.MSG.NEXT.S.pulled", b"%d" % COUNT, reply=b"far.pull")
            await_full(hub, MAX_PENDING // 2)
            config = {"durable_name": "near", "ack_policy": "none"}
            api(office, "CONSUMER.DURABLE.CREATE.S.near", {"stream_name": "S", "config": config})
            office.subscribe("near")
            office.publish("$JS.API.CONSUMER.MSG.NEXT.S.near", b"20", reply=b"near")
            equal([len(office.next().data) for _ in range(20)], [SIZE] * 20)
            if reactors == 1:
                check(link_of(hub)["pending_bytes"] < MAX_PENDING // 2 + 3 * SIZE)
            line.heal()
            expect_all(listener, ["pulled", "pushed"])
            equal(line.accepted, 1)


def test_messages_that_cannot_pause_are_dropped_at_last():
    with frozen_link(1) as (hub, line, listener):
        office = NatsClient(hub.ready().port())
        add_stream(office, "S", subjects=["s"], storage="memory", max_msgs=1, republish={"src": "s", "dest": "far.s"})
        for _ in range(170):
            office.request("s", b"x" * 900_000)
        hub.wait_log(r'messages for "spoke" are dropped')
        check(link_of(hub)["pending_bytes"] < MAX_PENDING + (129 << 20))
        equal(line.accepted, 1)
        listener.close()


if __name__ == "__main__":
    tap(cases(globals()), at_once=2)
