#!/usr/bin/env python3
"""Leaf links under memory_limit, whose line is frozen until they are full.

links_test.py PIPIT [CASE]
"""

import sys
from concurrent.futures import ThreadPoolExecutor

from tests.leaf.external_test import JETSTREAM, add_stream
from tests.leaf.joined import cases
from tests.leaf.link_neighbours_test import CLOSED, frozen_line, numbered, numbers_of, overload_link, upload
from tests.memory.weighing import MB, Peak
from tests.support.nats_client import NatsClient
from tests.support.server_process import check, equal, tap, wait_until

LIMIT = 32 * MB
LIMITED = f"memory_limit: {LIMIT}\n"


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
    for count, size, reactors in ((50, 1_000_000, 2), (15_000, 3000, 8)):
        with frozen_line(at_edge=LIMITED, reactors=reactors) as (_, edge, line, office, _):
            upload_beside_a_client(edge, line, office, "up.video", count, size)


def test_an_upload_to_an_edge_arrives_whole():
    with frozen_line(at_hub=LIMITED) as (hub, _, line, _, shop):
        upload_beside_a_client(hub, line, shop, "down.firmware", 1000, 50_000)


def test_many_uploads_at_once_lose_nothing():
    cameras, pictures = 16, 3
    for is_up, reactors in ((True, 2), (False, 6)):
        limited = {"at_edge" if is_up else "at_hub": LIMITED}
        with frozen_line(**limited, reactors=reactors) as (hub, edge, line, office, shop):
            server, receiver, subject = (edge, office, "up.video") if is_up else (hub, shop, "down.video")
            with Peak(server.pid) as peak, ThreadPoolExecutor(cameras) as pool:
                uploads = [pool.submit(upload, server, subject, pictures, 1_000_000) for _ in range(cameras)]
                wait_until(lambda server=server: server.json("/varz")["stalled_clients"] >= 3)
                line.heal()
                equal(sorted(numbers_of(receiver, subject, cameras * pictures)), sorted([*range(pictures)] * cameras))
                equal([[each.result() for each in uploads], line.accepted], [[None] * cameras, 1])
                peak.check_below(LIMIT)


def test_smaller_messages_pass_uploads_that_wait_for_the_line():
    cameras = 40
    with (
        frozen_line(at_edge=LIMITED, reactors=1) as (_, edge, line, office, shop),
        ThreadPoolExecutor(cameras) as pool,
        Peak(edge.pid) as peak,
    ):
        uploads = [pool.submit(upload, edge, "up.video", 1, 1_000_000) for _ in range(cameras)]
        # The buffers stop growing between a little less than 22 MB and one upload more.
        wait_until(lambda: edge.json("/varz")["memory"]["held_by"]["buffers"] > 21.5 * MB)
        for number, size in enumerate((5000, 60_000, 300_000) * 5):
            shop.publish("down.picture", numbered(number, size))
            equal(numbers_of(shop, "down.picture", 1), [number])
        check(edge.json("/varz")["in_bytes"] < cameras * 1_000_000, "no upload has waited")
        line.heal()
        equal(numbers_of(office, "up.video", cameras), [0] * cameras)
        equal([each.result() for each in uploads], [None] * cameras)
        peak.check_below(LIMIT)


def test_small_messages_pass_a_full_link_when_a_stream_has_taken_the_rest():
    config = LIMITED + JETSTREAM.replace("DOMAIN", "edge")
    with frozen_line(at_edge=config) as (_, edge, line, office, shop), ThreadPoolExecutor() as pool:
        add_stream(NatsClient(edge.ready().port()), "M", subjects=["large"], storage="memory")
        add_stream(shop, "S", subjects=["sale"], republish={"src": "sale", "dest": "up.sale"})
        uploading = pool.submit(upload, edge, "up.video", 600, 50_000)
        wait_until(lambda: edge.json("/varz")["stalled_clients"] > 0)
        while b"memory_limit" not in shop.request("large", b"x" * 50_000).data:
            pass
        for number in range(10):
            shop.request("sale", b"%d" % number)
        shop.publish("down.picture", b"1 " + b"x" * 100_000)
        equal(numbers_of(shop, "down.picture", 1), [1])
        line.heal()
        equal(numbers_of(office, "up.sale", 10), [*range(10)])
        equal([uploading.result(), line.accepted], [None, 1])


def test_republished_messages_leave_room_for_clients():
    config = LIMITED + JETSTREAM.replace("DOMAIN", "edge")
    with frozen_line(at_edge=config, reactors=4) as (_, edge, _, _, shop), Peak(edge.pid) as peak:
        add_stream(NatsClient(edge.ready().port()), "S", subjects=["s"], max_msgs=1, republish={"src": "s", "dest": "up.s"})
        for _ in range(700):
            shop.request("s", b"x" * 50_000)
        edge.wait_log('messages for "hub" are dropped: memory_limit')
        shop.publish("down.picture", b"1 " + b"x" * 900_000)
        equal(numbers_of(shop, "down.picture", 1), [1])
        peak.check_below(LIMIT)


def test_a_feed_closes_an_edge_at_its_threshold():
    with frozen_line(at_hub=LIMITED) as (hub, *_), Peak(hub.pid) as peak:
        overload_link(hub, "down.feed")
        equal(hub.wait_log(CLOSED)[1], "memory_limit")
        peak.check_below(LIMIT)


def test_the_interest_of_an_edge_leaves_room_for_clients():
    with frozen_line(at_hub=LIMITED) as (hub, edge, line, office, shop), Peak(hub.pid) as peak:
        line.heal()
        shop.send(b"".join(b"SUB many.%d.%s s%d\r\n" % (n, b"x" * 2000, n) for n in range(8000)))
        edge.wait_log('maximum subscriptions exceeded: memory_limit .* the interest of the link to .*slow.*: it holds')
        for number in range(10):
            office.subscribe(f"near.{number}", 10 + number)
        office.publish("near.9", b"1")
        equal(numbers_of(office, "near.9", 1), [1])
        office.publish("down.order", b"2")
        equal(numbers_of(shop, "down.order", 1), [2])
        peak.check_below(LIMIT)
        edge.stop()
        wait_until(lambda: not hub.json("/varz")["memory"]["owners"])


if __name__ == "__main__":
    sys.argv = [word for word in sys.argv if word != "--full"]  # these cases have only one size
    tap(cases(globals()))
