#!/usr/bin/env python3
"""Streams at their limits: no group of messages passes a limit, and keys can still be deleted.

    full_storage_test.py PIPIT
"""
import itertools
import json
import sys
from contextlib import contextmanager
from functools import partial

from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

LIMIT = 10_000
BODY = b"x" * 1000
ONE_MESSAGE = 1200  # by so many bytes the streams may end above the server's limit
CONFIG = """listen: "127.0.0.1:-1"
jetstream { store_dir: "@DIR@/js", max_file_store: %(server)d, max_memory_store: %(server)d }
accounts { A { jetstream { max_file: %(account)d, max_mem: %(account)d }, users: [{user: a, password: a}] } }
no_auth_user: a
"""
ERRORS = {"server": 10023, "account": 10002, "stream": 10077}
DELETE = {"KV-Operation": "DEL"}
PURGE = {"KV-Operation": "PURGE", "Nats-Rollup": "sub"}


@contextmanager
def limited(by):
    config = CONFIG % {"server": 1 << 24, "account": -1, by: LIMIT}
    with ServerProcess(sys.argv[1], config) as server, NatsClient(server.ready().port()) as client:
        yield server, client


def api(client, call, request=None):
    """The answer, which may be an error."""
    return json.loads(client.request(f"$JS.API.{call}", json.dumps(request) if request else "").data)


def block(headers):
    return header_block([(name.encode(), str(value).encode()) for name, value in headers.items()]) if headers else b""


def publish(client, subject, body=b"", headers=None):
    """The err_code of the answer; 0: the message is stored."""
    return json.loads(client.request(subject, body, block(headers)).data).get("error", {}).get("err_code", 0)


def create(client, name, **config):
    answer = api(client, f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], **config})
    check("error" not in answer, answer)


def state(client, name):
    return api(client, f"STREAM.INFO.{name}")["state"]


def atomic_batch(client, subject, count):
    for number in range(1, count):
        client.publish(subject, BODY, block({"Nats-Batch-Id": "b", "Nats-Batch-Sequence": number}))
    return publish(client, subject, b"", {"Nats-Batch-Id": "b", "Nats-Batch-Sequence": count, "Nats-Batch-Commit": 1})


def an_atomic_batch_is_refused_whole(by, storage):
    with limited(by) as (_, client):
        create(client, "S", storage=storage, allow_atomic=True)
        equal(atomic_batch(client, "S.a", 30), ERRORS[by])
        equal(state(client, "S")["last_seq"], 0)
        equal(atomic_batch(client, "S.a", 6), 0)
        equal(atomic_batch(client, "S.a", 6), ERRORS[by])
        equal(state(client, "S")["messages"], 6)


def a_stream_that_makes_room_takes_batches(by, storage):
    with limited(by) as (_, client):
        create(client, "S", storage=storage, allow_atomic=True, max_bytes=LIMIT - 500)
        for _ in range(3):
            equal(atomic_batch(client, "S.a", 8), 0)


def a_fast_batch_ends_at_the_limit(by, storage):
    with limited(by) as (_, client):
        create(client, "S", storage=storage, allow_batched=True)
        for number in range(1, 31):
            client.publish("S.a", BODY, reply=f"r.b.100.ok.{number}.{int(number > 1)}.$FI")
        equal(publish(client, "S.a", BODY), ERRORS[by])
        check(LIMIT - ONE_MESSAGE < state(client, "S")["bytes"] <= LIMIT + ONE_MESSAGE * (by == "server"))


def copies_end_at_the_limit(by, storage):
    for follows in ({"sources": [{"name": "O"}]}, {"mirror": {"name": "O"}}):
        with limited(by) as (server, client):
            create(client, "O", storage=storage)
            for _ in range(7):
                equal(publish(client, "O.a", BODY), 0)
            create(client, "S", storage=storage, subjects=None, **follows)
            server.wait_log("'S' cannot store messages from 'O'")
            total = state(client, "O")["bytes"] + state(client, "S")["bytes"]
            check(LIMIT - ONE_MESSAGE < total <= LIMIT + ONE_MESSAGE * (by == "server"), total)


def full_bucket(client, by, storage, history=1, value=b"v"):
    """Returns the number of its keys."""
    create(client, "KV", storage=storage, discard="new", max_msgs_per_subject=history, allow_rollup_hdrs=True,
           deny_delete=True, max_bytes=LIMIT if by == "stream" else -1)
    for number in itertools.count():
        if error := publish(client, key(number), value):
            equal(error, ERRORS[by])
            return number
    raise AssertionError("unreachable")


def key(number):
    return f"KV.{'k' * 200}{number}"


def keys_of_a_full_bucket_are_deleted(by, storage):
    for history in (1, 5):
        with limited(by) as (_, client):
            keys = full_bucket(client, by, storage, history)
            watcher = {"name": "w", "deliver_subject": "watch", "deliver_policy": "new"}
            client.subscribe("watch")
            check("error" not in api(client, "CONSUMER.CREATE.KV.w", {"stream_name": "KV", "config": watcher}))
            # These would only add bytes.
            equal(publish(client, key("x" * 100), b"", PURGE), ERRORS[by])
            equal(publish(client, key(0), BODY, PURGE), ERRORS[by])
            equal(publish(client, key(0), b"", PURGE | {"Note": "x" * 1000}), ERRORS[by])
            for number in range(keys):
                equal(publish(client, key(number), b"", PURGE if number % 2 else DELETE), 0)
                marker = client.answer(key(number).encode())
                check(b"KV-Operation" in marker.headers, marker)
            wait_until(lambda client=client: publish(client, key("new"), b"v") == 0)
            most = LIMIT + ONE_MESSAGE * (by == "server")
            wait_until(lambda client=client, most=most: state(client, "KV")["bytes"] <= most)
            for number in range(keys):
                last = api(client, "STREAM.MSG.GET.KV", {"last_by_subj": key(number)})
                check("data" not in last.get("message", {}), "the key has a value again", last)


def markers_do_not_pile_up(by, storage):
    with limited(by) as (_, client):
        full_bucket(client, by, storage, history=-1)
        messages = state(client, "KV")["messages"]
        for _ in range(1000):
            client.publish(key(0), b"", block(DELETE))
        publish(client, key(1), b"", DELETE)
        check(messages < state(client, "KV")["last_seq"] - 256, "no marker was stored")
        check(state(client, "KV")["messages"] <= messages + 257)


def a_smaller_roll_up_is_stored(by, storage):
    """An object store deletes an object in this way."""
    with limited(by) as (_, client):
        full_bucket(client, by, storage, history=-1, value=b"v" * 100)
        equal(publish(client, key(0), b"v" * 1000, {"Nats-Rollup": "sub"}), ERRORS[by])
        before = state(client, "KV")
        equal(publish(client, key(0), b"v" * 60, {"Nats-Rollup": "sub"}), 0)
        after = state(client, "KV")
        check(after["bytes"] < before["bytes"] and after["messages"] == before["messages"], before, after)


GROUPS = (an_atomic_batch_is_refused_whole, a_stream_that_makes_room_takes_batches, a_fast_batch_ends_at_the_limit,
          copies_end_at_the_limit)
DELETIONS = (keys_of_a_full_bucket_are_deleted, markers_do_not_pile_up, a_smaller_roll_up_is_stored)
CASES = [*itertools.product(GROUPS + DELETIONS, ("server", "account")), *itertools.product(DELETIONS, ["stream"])]

if __name__ == "__main__":
    tap([(f"{case.__name__}, limit of the {by}, {storage}", partial(case, by, storage))
         for case, by in CASES for storage in ("file", "memory")], at_once=4)
