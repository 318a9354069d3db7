#!/usr/bin/env python3
"""Rollups, purges and lowered limits that Pipit does in pieces have the result of a single step.

    long_removals_test.py PIPIT
"""
import json
import sys
from contextlib import contextmanager
from functools import partial

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, beside_genuine, equal, tap, wait_until

CONFIG = 'listen: "127.0.0.1:-1", jetstream { store_dir: "@DIR@/store" }'
COUNT = 6000  # a piece has about a thousand
SETTINGS = {"name": "S", "subjects": ["s.>"], "allow_rollup_hdrs": True, "allow_direct": True}


def state(client):
    told = api(client, "STREAM.INFO.S")["state"]
    return told["messages"], told["first_seq"], told["last_seq"]


def send(client, *messages):
    """Sends them at once, and returns their reply subjects."""
    frames = {client.new_inbox(): message for message in messages}
    client.send(b"".join(client.frame(*message, inbox) for inbox, message in frames.items()))
    return list(frames)


def rollup(kind):
    return "s.0", "sum", header_block([(b"Nats-Rollup", kind)])


@contextmanager
def filled(binary, storage, more=""):
    """The subjects s.0 and s.1 have every second message."""
    with ServerProcess(binary, config=CONFIG + more) as server, NatsClient(server.ready().port()) as client:
        api(client, "STREAM.CREATE.S", storage=storage, **SETTINGS)
        client.send(b"".join(client.frame(f"s.{each % 2}", "x") for each in range(COUNT - 1)))
        equal(json.loads(client.request("s.1", "x").data)["seq"], COUNT)
        yield server, client


def a_rollup_of_all_precedes_the_next_publish(binary, storage):
    with filled(binary, storage) as (server, client):
        api(client, "STREAM.MSG.DELETE.S", seq=100, no_erase=True)
        expects_none = header_block([(b"Nats-Expected-Last-Subject-Sequence", b"0")])
        inboxes = send(client, rollup(b"all"), ("s.1", "first", expects_none))
        equal([json.loads(client.answer(inbox).data)["seq"] for inbox in inboxes], [COUNT + 1, COUNT + 2])
        equal(state(client), (2, COUNT + 1, COUNT + 2))
        if storage == "file":
            size = api(client, "STREAM.INFO.S")["state"]["bytes"]
            server.process.kill()
            server.end()
            server.launch()
            with NatsClient(server.ready().port()) as later:
                equal(state(later), (2, COUNT + 1, COUNT + 2))
                equal(api(later, "STREAM.INFO.S")["state"]["bytes"], size)


def a_consumer_goes_on_with_the_rollup(binary, storage):
    with filled(binary, storage) as (_, client):
        config = {"durable_name": "c", "ack_policy": "explicit", "filter_subject": "s.0"}
        api(client, "CONSUMER.DURABLE.CREATE.S.c", stream_name="S", config=config)
        equal(json.loads(client.request(*rollup(b"sub")).data)["seq"], COUNT + 1)
        equal(state(client), (COUNT // 2 + 1, 2, COUNT + 1))
        equal(pull(client), b"sum")


def pull(client):
    send(client, ("$JS.API.CONSUMER.MSG.NEXT.S.c", "1", b""))
    return client.next().data


def requests_that_follow_a_rollup_see_all_of_it(binary, storage):
    with filled(binary, storage) as (_, client):
        get = "$JS.API.DIRECT.GET.S", json.dumps({"seq": COUNT - 1}), b""
        inboxes = send(client, rollup(b"sub"), get, ("$JS.API.STREAM.INFO.S", "", b""), ("$JS.API.STREAM.LIST", "", b""))
        _, got, info, listed = map(client.answer, inboxes)
        equal(got.status, b"404 Message Not Found")
        for stream in json.loads(info.data), json.loads(listed.data)["streams"][0]:
            equal(stream["state"]["messages"], COUNT // 2 + 1)


def a_stop_finishes_a_rollup(binary, storage):
    with filled(binary, storage) as (server, client):
        client.publish(*rollup(b"sub"))
        client.publish("s.1")
        client.flush()
        server.stop()
        server.launch()
        with NatsClient(server.ready().port()) as later:
            equal(state(later), (COUNT // 2 + 2, 2, COUNT + 2))


def a_stream_is_deleted_during_a_rollup(binary, storage):
    # With more reactors, the deletion may overtake the publish.
    with filled(binary, storage, ", reactors: 1") as (_, client):
        ack, deleted = map(client.answer, send(client, rollup(b"sub"), ("$JS.API.STREAM.DELETE.S", "", b"")))
        equal((json.loads(ack.data)["seq"], json.loads(deleted.data)["success"]), (COUNT + 1, True))
        api(client, "STREAM.CREATE.S", storage=storage, **SETTINGS)
        equal(json.loads(client.request("s.0").data)["seq"], 1)


def requests_about_a_stream_wait_for_its_purge(binary, storage):
    with filled(binary, storage) as (server, client), NatsClient(server.port()) as other:
        (purge,) = send(client, ("$JS.API.STREAM.PURGE.S", '{"filter":"s.0"}', b""))
        client.flush()
        api(other, "STREAM.CREATE.T", name="T")
        equal(state(other), (COUNT // 2, 2, COUNT))
        equal(json.loads(client.answer(purge).data)["purged"], COUNT // 2)


def the_log_of_purges_shows_no_unfinished_one(binary, storage):
    """Its entry has no end, and a front-end server would keep it."""
    wants_log = header_block([(b"Pipit-Purges", b"1")])
    bodies = "", '{"deleted_details":true}', '{"subjects_filter":">"}'
    infos = [("$JS.API.STREAM.INFO.S", body, wants_log) for body in bodies] * 10
    with filled(binary, storage) as (server, client), NatsClient(server.port()) as other:
        inboxes = send(other, *infos)
        send(client, ("$JS.API.STREAM.PURGE.S", '{"filter":"s.0"}', b""))
        client.flush()
        inboxes += send(other, *infos)
        logs = {json.loads(other.answer(inbox).data)["pipit_purges"] for inbox in inboxes}
        equal(logs - {""}, {f"{COUNT} s.0\n"})


def lower_limits_hold(binary, storage):
    with filled(binary, storage) as (_, client):
        api(client, "STREAM.UPDATE.S", storage=storage, max_msgs_per_subject=2000, **SETTINGS)
        wait_until(lambda: state(client) == (4000, 2001, COUNT))
        size = api(client, "STREAM.INFO.S")["state"]["bytes"]
        api(client, "STREAM.UPDATE.S", storage=storage, max_bytes=size // 2, **SETTINGS)
        client.request("s.0", "x")
        wait_until(lambda: state(client) == (2000, 4002, COUNT + 1))


PIPIT, BOTH = sys.argv[1:2], beside_genuine(sys.argv[1], 12)
# nats-server orders neither a publish and a later request, nor the requests of two clients.
tap([(f"{case.__name__.replace('_', ' ')}: {storage}, {binary}", partial(case, binary, storage))
     for case, servers, storages in (
         (a_rollup_of_all_precedes_the_next_publish, PIPIT, ("file", "memory")),
         (a_consumer_goes_on_with_the_rollup, BOTH, ("file", "memory")),
         (requests_that_follow_a_rollup_see_all_of_it, PIPIT, ("file", "memory")),
         (a_stop_finishes_a_rollup, PIPIT, ("file",)),
         (a_stream_is_deleted_during_a_rollup, PIPIT, ("file", "memory")),
         (requests_about_a_stream_wait_for_its_purge, PIPIT, ("file", "memory")),
         (the_log_of_purges_shows_no_unfinished_one, PIPIT, ("file", "memory")),
         (lower_limits_hold, BOTH, ("file", "memory")))
     for binary in servers for storage in storages])
