#!/usr/bin/env python3
"""Deliveries and consumer info do not count the messages that have left the stream.

    pending_counts_test.py PIPIT

tests/sim/reader_sim.cc covers small file streams. This test adds memory streams, and backlogs that a worker counts.
"""
import sys
from functools import partial
from itertools import product

from tests.jetstream.api.held_disk import Caller, create, request
from tests.support.jetstream_client import api
from tests.support.server_process import ServerProcess, equal, tap

CONFIG = 'listen: "127.0.0.1:-1", jetstream { store_dir: "@DIR@/js" }\n'
STAYING, SURPLUS = 100, 20


def counts_down(storage: str, retention: str, policy: str, leaving: int, asks: bool) -> None:
    def expect_pending(count: int, batch: int) -> None:
        if asks:
            equal(api(client, "CONSUMER.INFO.S.c")["num_pending"], count)
        client.start(request("CONSUMER.MSG.NEXT.S.c", batch=batch))
        replies = [client.next().reply for _ in range(batch)]
        equal([int(reply.split(b".")[-1]) for reply in replies], [count - 1 - number for number in range(batch)])
        client.run(*((reply, "+ACK") for reply in replies))

    with ServerProcess(sys.argv[1], config=CONFIG) as server, Caller(server.ready().port()) as client:
        api(client, "STREAM.CREATE.S", name="S", subjects=["S.>"], storage=storage, retention=retention,
            allow_rollup_hdrs=True)
        reader = create("c", filter_subject="S.*.*", deliver_policy=policy)
        if policy == "all":
            client.run(reader)
        for kind, count in ("stays", STAYING), ("surplus", SURPLUS), ("leaves", leaving):
            client.send(b"".join(client.frame(f"S.{kind}.{number}", "x") for number in range(1, count)))
            client.run((f"S.{kind}.0", "x"))
        client.run(reader)
        api(client, "STREAM.PURGE.S", filter="S.surplus.*")
        expect_pending(STAYING + leaving, 10)
        client.run(("S.leaves.0", "x", b"NATS/1.0\r\nNats-Rollup: sub\r\n\r\n"))
        expect_pending(STAYING + leaving - 10, 10)
        api(client, "STREAM.MSG.DELETE.S", seq=STAYING)
        expect_pending(STAYING + leaving - 21, 9)
        api(client, "STREAM.PURGE.S", filter="S.leaves.*")
        expect_pending(STAYING - 30, STAYING - 30)


def narrows_list(storage: str, keys: int, asks: bool) -> None:
    def configure(subject: str) -> None:
        client.run(create("c", filter_subject=subject, deliver_policy="last_per_subject", max_ack_pending=-1))

    def fetch_counts(batch: int) -> list[int]:
        client.start(request("CONSUMER.MSG.NEXT.S.c", batch=batch))
        return [int(client.next().reply.split(b".")[-1]) for _ in range(batch)]

    with ServerProcess(sys.argv[1], config=CONFIG) as server, Caller(server.ready().port()) as client:
        api(client, "STREAM.CREATE.S", name="S", subjects=["S.>"], storage=storage)
        client.send(b"".join(client.frame(f"S.{kind}.{key}", "x") for key in range(keys) for kind in "aab"))
        client.run(("S.b.last", "x"))
        configure("S.>")
        equal(fetch_counts(1), [2 * keys])
        configure("S.a.*")
        if asks:
            equal(api(client, "CONSUMER.INFO.S.c")["num_pending"], keys - 1)
        equal(fetch_counts(keys - 1), list(reversed(range(keys - 1))))


READERS = ("limits", "all"), ("workqueue", "all"), ("interest", "all"), ("limits", "last_per_subject")
tap([(f"{storage}, {retention}, {policy}, {leaving} leave{', with info' * asks}",
      partial(counts_down, storage, retention, policy, leaving, asks))
     for storage, (retention, policy), (leaving, asks)
     in product(("file", "memory"), READERS, ((5, False), (1500, False), (1500, True)))] +
    [(f"{storage}, a list of {keys} keys gets a narrower filter", partial(narrows_list, storage, keys, asks))
     for storage, (keys, asks) in product(("file", "memory"), ((5, False), (2100, True)))])
