#!/usr/bin/env python3
"""Proves that a front-end server reports the messages that its hub's limits removed before they were copied, and that
the removals in one room are no gap for another.

    front_gaps_test.py PIPIT [CASE...]
"""
import sys

from tests.leaf.joined import cases
from tests.rooms.front_history_test import await_history, events, following, older
from tests.rooms.history_test import Stored, store, take, take_mark
from tests.rooms.site import GENUINE, PIPIT, Site
from tests.support.nats_client import NatsClient
from tests.support.server_process import check, equal, tap, wait_until

BINARY = sys.argv[1]


def count_reported_jumps(page: NatsClient, seen: int, last: int) -> int:
    """For a room with consecutive sequences. Each jump must report a gap, and no other message may."""
    jumps = 0
    while seen < last:
        (message,) = take(page)
        equal((message.seq, message.gap), (message.seq, "" if message.seq == seen + 1 else "removed"))
        jumps += bool(message.gap)
        seen = message.seq
    return jumps


def a_limit_of_the_stream(hub: str) -> None:
    """The copy has spare capacity, so it still has the readers' previous message when the newer ones arrive."""
    with Site(BINARY, hub, streams={}, minute_s=60) as site:
        site.create_stream("CHAT", subjects=["chat.*"], max_msgs=100)
        front = site.front()
        page, reader = following(front, "AFTER.0"), events(front)
        store(site.backend, "chat.a", *range(1, 11))
        equal((count_reported_jumps(page, 0, 10), reader.texts(10)[-1]), (0, "10"))
        front.line.cut()
        store(site.backend, "chat.a", *range(11, 161))
        front.line.heal()
        equal(count_reported_jumps(page, 10, 160), 1)
        wait_until(lambda: (fields := reader.fields()).get("event") == "gap" or check("data" not in fields, fields))
        equal(reader.texts(1), ["61"])
        store(site.backend, "chat.a", *range(161, 311))  # a burst can also pass the limit while the link is up
        count_reported_jumps(page, 160, 310)


def a_limit_of_each_room(hub: str) -> None:
    """The copy needs several batches until its own limit removes the reader's previous message."""
    with Site(BINARY, hub, streams={}, minute_s=60) as site:
        site.create_stream("CHAT", subjects=["chat.*"], max_msgs_per_subject=20)
        front = site.front()
        page = following(front, "AFTER.0")
        store(site.backend, "chat.a", 1)
        equal(take(page), [Stored("1", 1, 0)])
        front.line.cut()
        store(site.backend, "chat.a", *["x" * 20_000] * 30)
        front.line.set_rate(400_000)
        front.line.heal()
        equal(count_reported_jumps(page, 1, 31), 1)


def a_busy_neighbour(hub: str) -> None:
    with Site(BINARY, hub, streams={}, minute_s=60) as site:
        site.create_stream("CHAT", subjects=["chat.*"], max_msgs=1000, max_msgs_per_subject=5, storage="memory")
        front = site.front()
        page, client = following(front, "AFTER.0"), front.backend()
        store(site.backend, "chat.a", 1)
        equal(take(page), [Stored("1", 1, 0)])
        front.line.cut()
        store(site.backend, "chat.b", *range(2, 30))
        front.line.heal()
        await_history(client, range(25, 30), "chat.b")
        late = following(front, "AFTER.1+mark")
        equal(take_mark(late), 1)
        store(site.backend, "chat.b", *range(30, 60))
        store(site.backend, "chat.a", 60)
        await_history(client, [1, 60])
        equal([each.get("gap") for each in older(client)["messages"]], [None, None])
        equal(take(page) + take(late), [Stored("60", 60, 1)] * 2)


def test_a_pipit_hub() -> None:
    for scene in (a_limit_of_the_stream, a_limit_of_each_room, a_busy_neighbour):
        scene(PIPIT)


def test_a_genuine_hub() -> None:
    for scene in (a_limit_of_the_stream, a_limit_of_each_room, a_busy_neighbour):
        scene(GENUINE)


def test_without_its_hub_a_front_reports_what_it_cannot_decide() -> None:
    with Site(BINARY, PIPIT, streams={}, minute_s=60) as site:
        site.create_stream("CHAT", subjects=["chat.*"], max_msgs_per_subject=2)
        for room in "abbba":
            store(site.backend, f"chat.{room}", room)
        front = site.front()
        front.line.cut()
        front.restart()
        page = following(front, "AFTER.1")
        equal([each.get("gap") for each in older(front.backend())["messages"]], [None, True])
        equal(take(page), [Stored("a", 5, 1, "removed")])
        front.line.heal()
        wait_until(lambda: take(following(front, "AFTER.1")) == [Stored("a", 5, 1)])


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
