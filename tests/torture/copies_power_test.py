#!/usr/bin/env python3
"""Across power failures, mirrors and sources copy each message once and in order, and a key keeps its acknowledged value.

    copies_power_test.py PIPIT [CUTS]
"""
import base64
import contextlib
import itertools
import json
import random
import sys
from collections.abc import Callable
from functools import partial
from typing import Any

from tests.support.nats_client import NatsClient
from tests.support.power_cut import PowerCutServer
from tests.support.seeds import choose_seed
from tests.support.server_process import check, equal, tap, wait_until

CONFIG = 'listen: "127.0.0.1:-1", jetstream { store_dir: "@DIR@/js" }'
CUTS = int(sys.argv[2]) if len(sys.argv) > 2 else 40
SEED = choose_seed()
PAYLOAD_BYTES = 1500  # a large body has its own checksum, so its header can survive alone

Stream = dict[str, Any]


def api(client: NatsClient, call: str, **body: object) -> dict[str, Any]:
    return json.loads(client.request(f"$JS.API.{call}", json.dumps(body)).data)


def stored_numbers(client: NatsClient, stream: str) -> list[int]:
    numbers, seq = [], 1
    while message := api(client, f"STREAM.MSG.GET.{stream}", seq=seq, next_by_subj="in").get("message"):
        numbers.append(int(base64.b64decode(message["data"])))
        seq = message["seq"] + 1
    return numbers


def cut_while_publishing(streams: list[Stream], verify: Callable[[NatsClient, list[int], int], None]) -> None:
    """After each restart, `verify` gets the numbers that were acknowledged since the previous one, and an unused number."""
    dice, numbers = random.Random(SEED), itertools.count()
    with PowerCutServer(sys.argv[1], CONFIG, SEED, 64 << 20) as server:
        with NatsClient(server.ready().port()) as client:
            for stream in streams:
                check("error" not in api(client, f"STREAM.CREATE.{stream['name']}", **stream))
        for _ in range(CUTS):
            acknowledged = []
            with contextlib.suppress(OSError, EOFError, AssertionError), NatsClient(server.port()) as client:
                for turn in itertools.count():
                    if turn == 1:
                        server.fail_at(dice.randint(1, 9))
                    sent = {client.new_inbox(): next(numbers) for _ in range(dice.randint(1, 4))}
                    client.send(b"".join(client.frame("in", f"{number:{PAYLOAD_BYTES}}", reply=inbox)
                                         for inbox, number in sent.items()))
                    for inbox, number in sent.items():
                        if b'"error"' not in client.answer(inbox).data:
                            acknowledged.append(number)
            check(acknowledged, "nothing was acknowledged")
            wait_until(server.is_off)
            server.cut()
            server.launch()
            with NatsClient(server.ready().port()) as client:
                verify(client, acknowledged, next(numbers))


def has_each_copy(client: NatsClient, acknowledged: list[int], last: int) -> None:
    check(b'"error"' not in client.request("in", str(last)).data)
    wait_until(lambda: last in stored_numbers(client, "COPY"))
    copies = stored_numbers(client, "COPY")
    equal(copies, sorted(set(copies)))
    equal(copies[:len(acknowledged)], acknowledged)
    check("error" not in api(client, "STREAM.PURGE.COPY"))


def has_last_value(client: NatsClient, acknowledged: list[int], _: int) -> None:
    values = stored_numbers(client, "ORIGIN")
    check(len(values) == 1 and values[0] >= acknowledged[-1], values, "remains after", acknowledged)


ORIGIN = {"name": "ORIGIN", "subjects": ["in"]}
QUEUE = ORIGIN | {"retention": "workqueue"}
MIRROR = {"name": "COPY", "mirror": {"name": "ORIGIN"}}
SOURCE = {"name": "COPY", "sources": [{"name": "ORIGIN"}]}
CASES = [("a key", [ORIGIN | {"max_msgs_per_subject": 1}], has_last_value),
         ("a mirror", [ORIGIN, MIRROR], has_each_copy),
         ("a source", [ORIGIN, SOURCE], has_each_copy),
         ("a mirror of a work queue", [QUEUE, MIRROR], has_each_copy),
         ("a source of a work queue", [QUEUE, SOURCE], has_each_copy)]

if __name__ == "__main__":
    tap([(f"{name}, seed {SEED}", partial(cut_while_publishing, streams, verify)) for name, streams, verify in CASES],
        at_once=len(CASES))
