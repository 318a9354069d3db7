#!/usr/bin/env python3
"""Leaf links under memory_limit, whose line is frozen until they are full.

links_test.py PIPIT [CASE]
"""

from concurrent.futures import ThreadPoolExecutor

from tests.leaf.joined import cases
from tests.leaf.link_neighbours_test import CLOSED, await_pause, frozen_line, numbers_of, overload_link, upload
from tests.memory.weighing import MB, Peak
from tests.support.nats_client import NatsClient
from tests.support.server_process import equal, tap

LIMIT = 32 * MB
LIMITED = f"memory_limit: {LIMIT}\nmax_pending: 20MB\n"


def upload_beside_a_client(server, line, receiver, subject, count, size):
    with Peak(server.pid) as peak, ThreadPoolExecutor() as pool:
        uploading = pool.submit(upload, server, subject, count, size)
        await_pause(server)
        with NatsClient(server.port()) as newcomer:
            newcomer.subscribe("near")
            newcomer.publish("near", b"1 " + b"x" * 500_000)
            equal(numbers_of(newcomer, "near", 1), [1])
        line.heal()
        equal(numbers_of(receiver, subject, count) == [*range(count)], True)
        equal([uploading.result(), line.accepted], [None, 1])
        peak.check_below(LIMIT)


def test_an_upload_to_a_hub_arrives_whole():
    for count, size in ((50, 1_000_000), (15_000, 3000)):
        with frozen_line(at_edge=LIMITED) as (_, edge, line, office, _):
            upload_beside_a_client(edge, line, office, "up.video", count, size)


def test_an_upload_to_an_edge_arrives_whole():
    with frozen_line(at_hub=LIMITED) as (hub, _, line, _, shop):
        upload_beside_a_client(hub, line, shop, "down.firmware", 1000, 50_000)


def test_a_feed_closes_an_edge_at_its_threshold():
    with frozen_line(at_hub=LIMITED) as (hub, *_), Peak(hub.pid) as peak:
        overload_link(hub, "down.feed")
        equal(hub.wait_log(CLOSED)[1], "memory_limit")
        peak.check_below(LIMIT)


if __name__ == "__main__":
    tap(cases(globals()))
