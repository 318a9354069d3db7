#!/usr/bin/env python3
"""One store moves from broker to broker, and back to the first. Each finds all that the one before it had when it was
killed, and adds to it. The brokers differ in CPU, word size and page size.

    moving_store_test.py PIPIT...
"""
import json
import sys
import tempfile
from functools import partial
from pathlib import Path

from tests.released.stores_test import ask, compare, describe
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, check, equal, tap

STREAMS = {
    "PLAIN": {},
    "PACKED": {"compression": "s2"},
    "LAST": {"max_msgs_per_subject": 1},
    "HIGH": {"first_seq": 2**32 - 50},  # the first broker passes what 32 bits hold
}
SIZES = (0, 1, 100, 4095, 4096, 16383, 16385, 70_000)  # around the sizes of pages
MESSAGES = 80  # for each stream and broker


def publish(client, stream, visit, number):
    size = SIZES[number % len(SIZES)]
    payload = (f"{visit}.{number} ".encode() * size)[:size]
    header = header_block([(b"Nats-Msg-Id", f"{visit}.{number}".encode())])
    ack = json.loads(client.request(f"{stream}.{number % 7}", payload, header).data)
    check("error" not in ack, ack)
    return ack


def add_to(client, stream, visit):
    if visit == 0:
        config = {"name": stream, "subjects": [f"{stream}.*"], "duplicate_window": 3600 * 10**9, **STREAMS[stream]}
        check("error" not in ask(client, f"STREAM.CREATE.{stream}", config))
        consumer = {"durable_name": "C", "ack_policy": "explicit", "ack_wait": 3600 * 10**9}
        check("error" not in ask(client, f"CONSUMER.CREATE.{stream}.C", {"stream_name": stream, "config": consumer}))
    else:
        check(publish(client, stream, visit - 1, MESSAGES - 1).get("duplicate"), stream, "has forgotten an id")
    last = [publish(client, stream, visit, number)["seq"] for number in range(MESSAGES)][-1]
    equal(ask(client, f"STREAM.MSG.DELETE.{stream}", {"seq": last - 1}).get("success"), True)
    client.subscribe(f"pulled.{stream}", sid=2 + list(STREAMS).index(stream))
    client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.C", reply=f"pulled.{stream}")
    client.request(client.next().reply, b"+ACK")


def visit_store(pipit, folder, visit, expected):
    """`expected` is what the broker before has left. It is replaced."""
    config = f'listen: "127.0.0.1:-1", jetstream {{ store_dir: "{folder}" }}'
    with ServerProcess(pipit, config=config) as server, NatsClient(server.ready().port()) as client:
        compare(expected, describe(client))
        for stream in STREAMS:
            add_to(client, stream, visit)
        expected.update(describe(client))
        equal(expected["HIGH"]["read"], (visit + 1) * (MESSAGES - 1))


def main():
    expected = {}
    with tempfile.TemporaryDirectory(prefix="pipit-moving-") as folder:
        tap([(f"the store is with {Path(pipit).name}", partial(visit_store, pipit, folder, visit, expected))
             for visit, pipit in enumerate([*sys.argv[1:], sys.argv[1]])])


main()
