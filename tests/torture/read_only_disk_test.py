#!/usr/bin/env python3
"""Proves that a disk that turns read-only leaves stored messages readable, also after a restart; that an outbox then
delivers each message once, or waits if its hub cannot tell what it has; and that all goes on when the disk is mended.

    read_only_disk_test.py PIPIT [CASE]     $READ_ONLY_SO is the library of read_only.c
"""
import contextlib
import json
import os
import tempfile
from pathlib import Path

from tests.leaf.external_test import JETSTREAM_HUB, add_stream, numbers, wait_messages
from tests.leaf.joined import PIPIT, alone, await_links, cases
from tests.leaf.outbox_test import READY, cut, edge_config, kill, state, store, wait_empty
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

CONFIG = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/js" }\n'


@contextlib.contextmanager
def on_a_disk(config):
    """Yields a server, and a file that makes its disk read-only while it exists."""
    with tempfile.TemporaryDirectory() as folder:
        flag = Path(folder, "read_only")
        env = dict(os.environ, LD_PRELOAD=os.path.abspath(os.environ["READ_ONLY_SO"]), READ_ONLY=str(flag))
        with ServerProcess(PIPIT, config=config, env=env) as server:
            yield server, flag


def kinds(server):
    return {reason["kind"]: reason for reason in server.json("/overviewz")["reasons"]}


def is_stored(client, number):
    return "error" not in json.loads(client.request("s", b"%d" % number).data)


def test_messages_can_be_read():
    with on_a_disk(CONFIG) as (server, read_only):
        client = NatsClient(server.ready().port())
        add_stream(client, "S", subjects=["s"])
        api(client, "CONSUMER.DURABLE.CREATE.S.c", {"stream_name": "S", "config": {"durable_name": "c", "ack_policy": "explicit"}})
        check(is_stored(client, 0))
        server.stop()
        for index in server.folder.rglob("*.idx"):
            index.unlink()
        server.launch()
        client = NatsClient(server.ready().port())
        check(is_stored(client, 1))
        read_only.touch()
        check(not is_stored(client, 2))
        equal(numbers(client, "S"), [0, 1])
        kill(server)
        for index in server.folder.rglob("*.idx"):
            index.unlink()
        server.launch()
        client = NatsClient(server.ready().port())
        equal(numbers(client, "S"), [0, 1])
        client.subscribe("pulled")
        client.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", b"1", reply=b"pulled")
        equal(client.next().data, b"0")
        equal(server.get("/healthz")[0], 503)
        read_only.unlink()
        wait_until(lambda: server.get("/healthz")[0] == 200)
        check(is_stored(client, 2))
        api(client, "STREAM.MSG.DELETE.S", {"seq": 1})
        equal(numbers(client, "S"), [1, 2])


@contextlib.contextmanager
def backlog_on_a_read_only_disk(**stream):
    with alone(JETSTREAM_HUB) as (far, line), on_a_disk(edge_config(line)) as (near, read_only):
        there = NatsClient(far.ready().port())
        add_stream(there, "telemetry", subjects=["telemetry.>"], duplicate_window=10**8, **stream)
        await_links(near)
        near.wait_log(READY)
        here = NatsClient(near.port())
        store(here, 0, 10)
        wait_empty(here)
        cut(near, line)
        store(here, 10, 90)
        read_only.touch()
        check("error" in json.loads(here.request("telemetry.a", b"0").data))
        line.heal()
        yield near, there, read_only


def test_an_outbox_delivers_once():
    with backlog_on_a_read_only_disk() as (near, there, read_only):
        wait_messages(there, "telemetry", 100)
        near.wait_log("delete the file outbox-stamp")
        kill(near)
        near.launch()
        near.wait_log(READY)
        wait_until(lambda: state(near)["sent"] >= 90)
        read_only.unlink()
        here = NatsClient(near.port())
        wait_empty(here)
        store(here, 100, 10)
        wait_messages(there, "telemetry", 110)
        equal(numbers(there, "telemetry"), list(range(110)))


def test_an_outbox_waits_for_a_hub_that_cannot_tell():
    with backlog_on_a_read_only_disk(retention="workqueue") as (near, there, read_only):
        wait_until(lambda: "read-only" in kinds(near).get("outbox_stalled", {}).get("more", ""))
        equal(numbers(there, "telemetry"), list(range(10)))
        read_only.unlink()
        wait_empty(NatsClient(near.port()))
        equal(numbers(there, "telemetry"), list(range(100)))
        wait_until(lambda: not {"outbox_stalled", "store"} & set(kinds(near)))


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
