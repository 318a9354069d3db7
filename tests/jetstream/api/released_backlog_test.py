#!/usr/bin/env python3
"""The backlog that a consumer of an interest stream has released never returns.

    released_backlog_test.py PIPIT [MESSAGES]
"""
import json
import sys
import time
from contextlib import ExitStack, contextmanager
from functools import partial
from itertools import takewhile

from tests.jetstream.api.held_disk import Caller, create, request
from tests.mqtt.device import Device
from tests.support.jetstream_client import api, await_stream
from tests.support.server_process import ServerProcess, equal, tap

CONFIG = 'listen: "127.0.0.1:-1", server_name: s, jetstream { store_dir: "@DIR@/js" }\n'
COUNT = int(sys.argv[2]) if len(sys.argv) > 2 else 6000  # one turn examines 512
BATCH = 1000
KEPT = COUNT // 10
DELETE = request("CONSUMER.DELETE.S.c")
RELEASES = {"a deletion": DELETE, "a new filter": create("c", filter_subject="S.none"),
            "a reset": request("CONSUMER.RESET.S.c", seq=COUNT + 1)}


@contextmanager
def backlog(has_neighbour=True, storage="file", **config):
    """The consumer `c` needs the messages of S.old, and its neighbour needs every tenth message."""
    with ServerProcess(sys.argv[1], config=CONFIG) as server, Caller(server.ready().port()) as client:
        api(client, "STREAM.CREATE.S", name="S", subjects=["S.>"], retention="interest", storage=storage)
        client.run(create("c", **config))
        if has_neighbour:
            client.run(create("neighbour", filter_subject="S.kept"))
        batch = b"".join(client.frame("S.old" if n % 10 else "S.kept", "x") for n in range(BATCH - 1))
        for _ in range(COUNT // BATCH):
            client.send(batch)
            client.run(("S.old", "x"))
        yield server, client


def kill(server):
    server.process.kill()
    server.end()


def restarted(server):
    kill(server)
    server.launch()
    return Caller(server.ready().port())


def pending(client, name="new"):
    return json.loads(client.run(create(name))[0].data)["num_pending"]


def is_gone_with_the_reply(release, has_neighbour=True, **config):
    with backlog(has_neighbour, **config) as (server, client):
        began = time.monotonic()
        client.run(release)
        print(f"# {COUNT} messages: {time.monotonic() - began:.2f} s")
        with restarted(server) as later:
            equal(api(later, "STREAM.INFO.S")["state"]["messages"], KEPT * has_neighbour)
            equal(pending(later), KEPT * has_neighbour)


def a_wider_filter_strands_none(restarts, ack_policy="explicit", deletes=False, has_passed=True):
    """`wide` has one unacknowledged message when it gets the subject of c's backlog."""
    def fetch(name):
        client.start(request(f"CONSUMER.MSG.NEXT.S.{name}", batch=100, no_wait=True))
        return list(takewhile(lambda message: not message.status, iter(client.next, None)))

    def acknowledge(messages):
        client.run(*((message.reply, "+ACK") for message in messages))

    with ServerProcess(sys.argv[1], config=CONFIG) as server, ExitStack() as stack:
        client = stack.enter_context(Caller(server.ready().port()))
        api(client, "STREAM.CREATE.S", name="S", subjects=["S.>"], retention="interest")
        client.run(create("c", filter_subject="S.old"), create("wide", filter_subject="S.a", ack_policy=ack_policy))
        client.run(*[("S.old", "x")] * 5, ("S.a", "x"), *[("S.old", "x")] * 5)
        unacknowledged = fetch("wide") if has_passed else []
        client.run(create("wide", filter_subject="S.*", ack_policy=ack_policy))
        for number in range(restarts):
            client = stack.enter_context(restarted(server))
            client.run(create("wide", filter_subject=("S.>", "S.*")[number], ack_policy=ack_policy))
        owed = 0 if has_passed else 11
        equal(api(client, "CONSUMER.INFO.S.wide")["num_pending"], owed)
        if deletes:
            client.run(DELETE)
        else:
            acknowledge(fetch("c"))
        await_stream(client, "S", messages=owed + len(unacknowledged))
        client.run(("S.new", "x"))
        later = fetch("wide")
        equal(len(later), owed + 1)
        acknowledge(unacknowledged + later)
        await_stream(client, "S", messages=0)


def the_next_request_gets_none(release, name, storage="file"):
    with backlog(storage=storage) as (_, client):
        equal(json.loads(client.run(release, create(name))[1].data)["num_pending"], KEPT)


def expire(client):
    client.subscribe("$JS.EVENT.ADVISORY.CONSUMER.DELETED.>")
    client.start(create("c", inactive_threshold=1))
    client.answer(b"$JS.EVENT.ADVISORY.CONSUMER.DELETED.S.c")


def an_expired_consumer_leaves_none():
    with backlog() as (_, client):
        expire(client)
        equal(pending(client, "c"), KEPT)


def begin_deletion(client):
    """The advisory follows the commit of the consumer's deletion, and precedes the deletion of its messages."""
    client.subscribe("$JS.EVENT.ADVISORY.CONSUMER.DELETED.>")
    client.publish(*DELETE)
    client.next()


def a_start_finishes_an_interrupted_deletion():
    with backlog() as (server, client):
        begin_deletion(client)
        with restarted(server) as later:
            equal(pending(later, "c"), KEPT)


def a_mirror_keeps_what_it_has_not_copied():
    with backlog(has_neighbour=False) as (_, client):
        client.run(request("STREAM.CREATE.M", name="M", mirror={"name": "S"}), DELETE)
        await_stream(client, "M", messages=COUNT)
        await_stream(client, "S", messages=0)


def mqtt_sessions_leave_none():
    config = CONFIG + 'mqtt { listen: "127.0.0.1:-1" }'
    with ServerProcess(sys.argv[1], config=config) as server, Caller(server.ready().port()) as client:
        port = server.port("MQTT clients")
        discarded, staying = Device(port, "discarded", clean=False), Device(port, "staying", clean=False)
        discarded.subscribe("old", qos=1)
        discarded.goodbye()
        staying.subscribe("kept", qos=1)
        staying.goodbye()
        sender = Device(port, "sender")
        for topic in ["old"] * 600 + ["kept"]:
            sender.publish(topic, "x", qos=1)

        # The CONNACK does not wait for the deletion, but the next session must not see the backlog.
        Device(port, "discarded", clean=True).goodbye()
        successor = Device(port, "discarded", clean=False)
        successor.subscribe("old", qos=1)
        await_stream(client, "$MQTT_msgs", messages=1)
        sender.publish("old", "fresh", qos=1)
        equal(successor.next().payload, b"fresh")


tap([(f"{name} survives a kill", partial(is_gone_with_the_reply, each)) for name, each in RELEASES.items()] +
    [(f"a consumer directly after {name}", partial(the_next_request_gets_none, each, "new"))
     for name, each in RELEASES.items()] +
    [("the last consumer", partial(is_gone_with_the_reply, DELETE, has_neighbour=False)),
     ("a filtered consumer", partial(is_gone_with_the_reply, DELETE, filter_subject="S.old")),
     ("the same name, in memory", partial(the_next_request_gets_none, DELETE, "c", "memory")),
     ("the old filter again", partial(the_next_request_gets_none, RELEASES["a new filter"], "c"))] +
    [(f"a wider filter, {restarts} restarts, {options}", partial(a_wider_filter_strands_none, restarts, **options))
     for restarts in (0, 2) for options in ({}, {"ack_policy": "all"}, {"deletes": True}, {"has_passed": False})] +
    [(case.__name__.replace("_", " "), case) for case in (
        an_expired_consumer_leaves_none, a_start_finishes_an_interrupted_deletion,
        a_mirror_keeps_what_it_has_not_copied, mqtt_sessions_leave_none)])
