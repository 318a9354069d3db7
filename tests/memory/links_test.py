#!/usr/bin/env python3
"""Leaf links under memory_limit, whose line is frozen until they are full.

links_test.py PIPIT [CASE]
"""

from concurrent.futures import ThreadPoolExecutor

from tests.leaf.joined import cases
from tests.leaf.link_neighbours_test import CLOSED, frozen_line, numbers_of, overload_link, upload
from tests.memory.weighing import MB, Peak
from tests.support.nats_client import NatsClient
from tests.support.server_process import equal, tap, wait_until

LIMIT = 32 * MB
LIMITED = f"memory_limit: {LIMIT}\nmax_pending: 20MB\n"


def upload_beside_a_client(server, line, receiver, subject, count, size):
    with Peak(server.pid) as peak, ThreadPoolExecutor() as pool:
        uploading = pool.submit(upload, server, subject, count, size)
        wait_until(lambda: server.json("/varz")["stalled_clients"] > 0)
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


def test_many_uploads_at_once_lose_nothing():
    cameras, pictures = 16, 3
    for is_up in (True, False):
        with frozen_line(**{"at_edge" if is_up else "at_hub": LIMITED}) as (hub, edge, line, office, shop):
            server, receiver, subject = (edge, office, "up.video") if is_up else (hub, shop, "down.video")
            with Peak(server.pid) as peak, ThreadPoolExecutor(cameras) as pool:
                uploads = [pool.submit(upload, server, subject, pictures, 1_000_000) for _ in range(cameras)]
                wait_until(lambda server=server: server.json("/varz")["stalled_clients"] >= 3)
                line.heal()
                equal(sorted(numbers_of(receiver, subject, cameras * pictures)), sorted([*range(pictures)] * cameras))
                equal([[each.result() for each in uploads], line.accepted], [[None] * cameras, 1])
                peak.check_below(LIMIT)


def test_a_feed_closes_an_edge_at_its_threshold():
    with frozen_line(at_hub=LIMITED) as (hub, *_), Peak(hub.pid) as peak:
        overload_link(hub, "down.feed")
        equal(hub.wait_log(CLOSED)[1], "memory_limit")
        peak.check_below(LIMIT)


if __name__ == "__main__":
    tap(cases(globals()))
