#!/usr/bin/env python3
"""Proves that an acknowledgement for another server's consumer of the same name has no effect and gets no reply, without
`js_ack_fc_v2`, and that workers across a link still acknowledge their own jobs.

    foreign_acks_test.py PIPIT [CASE]
"""

import os

from tests.leaf.fleet import Fleet, add_consumer, add_stream, fetch, store
from tests.leaf.joined import PIPIT, await_links, cases, meet
from tests.support.jetstream_client import api, await_stream
from tests.support.server_process import await_link_interest, beside_genuine, check, equal, tap

VERBS = ("+ACK", "+TERM", "-NAK", "+WPI", "+NXT")


def with_timestamp(reply, timestamp):
    start, _, pending = reply.decode().rsplit(".", 2)
    return f"{start}.{timestamp}.{pending}"


def reconnect(fleet, edge):
    await_links(edge.server)
    await_link_interest(fleet.hubs[0], "$JS.ACK.JOBS.*.*.*.*.*.*")
    meet(edge.client, fleet.office)


def fetch_at_hub(fleet, edge, count):
    meet(edge.client, fleet.office)
    return fetch(fleet.office, "JOBS", "w", count, f"$JS.{edge.name}.API")


def check_ignored(fleet, edge, subject):
    def state():
        info = api(edge.client, "CONSUMER.INFO.JOBS.w")
        return [info["delivered"]["consumer_seq"], info["num_ack_pending"], info["num_waiting"], info["num_redelivered"]]

    before = state()
    for verb in VERBS:
        fleet.office.publish(subject, verb, reply=fleet.office.new_inbox())
    meet(edge.client, fleet.office)
    equal(state(), before)
    store(edge.client, [("local.jobs", "its acknowledgement follows all replies")])
    meet(fleet.office, edge.client)
    equal(list(fleet.office.kept), [])


def test_local_workers_of_two_edges():
    for hub in beside_genuine(PIPIT, 9):
        with Fleet(hub) as fleet:
            north, south = fleet.add("north", more=""), fleet.add("south", more="")
            for edge in (north, south):
                edge.add_work_queue()
                store(edge.client, [("local.jobs", edge.name)])
            job, kept = (fetch(edge.client, "JOBS", "w", 1)[0] for edge in (north, south))
            meet(south.client, north.client)
            north.client.request(job.reply, "+ACK")
            meet(south.client, north.client)
            await_stream(north.client, "JOBS", messages=0)
            equal(api(south.client, "CONSUMER.INFO.JOBS.w")["num_ack_pending"], 1)
            # Clones of an image with a backlog have equal timestamps.
            check_ignored(fleet, south, kept.reply)
            check_ignored(fleet, south, with_timestamp(kept.reply, 0))
            south.client.request(with_timestamp(kept.reply, 1), "+ACK")
            equal(api(south.client, "CONSUMER.INFO.JOBS.w")["num_ack_pending"], 0)


def test_a_worker_at_the_hub_serves_two_edges():
    with Fleet() as fleet:
        edges, jobs = [fleet.add("north", more=""), fleet.add("south", more="")], []
        for edge in edges:
            edge.add_work_queue()
            store(edge.client, [("local.jobs", edge.name)])
            jobs += fetch_at_hub(fleet, edge, 1)
        for edge, job in zip(edges, jobs, strict=True):
            meet(edge.client, fleet.office)
            equal(api(edge.client, "CONSUMER.INFO.JOBS.w")["num_ack_pending"], 1)
            fleet.office.request(job.reply, "+ACK")
            await_stream(edge.client, "JOBS", messages=0)


def test_the_timestamp_decides():
    for policy, retention in ("explicit", "workqueue"), ("all", "interest"):
        with Fleet() as fleet:
            edge = fleet.add("a", more="")
            add_stream(edge.client, "JOBS", subjects=["local.jobs"], retention=retention)
            add_consumer(edge.client, "JOBS", "w", ack_policy=policy)
            store(edge.client, [("local.jobs", "job")] * 3)
            first, second, third = fetch_at_hub(fleet, edge, 3)
            check_ignored(fleet, edge, with_timestamp(second.reply, 1))
            if policy == "all":
                api(edge.client, "STREAM.MSG.DELETE.JOBS", seq=3)
                check_ignored(fleet, edge, with_timestamp(third.reply, 1))
            # The second request repeats one whose confirmation was lost.
            for subject in first.reply, first.reply, with_timestamp(second.reply, 0):
                equal(fleet.office.request(subject, "+ACK").status, b"")
            equal(api(edge.client, "CONSUMER.INFO.JOBS.w")["ack_floor"]["stream_seq"] >= 2, True)


def test_a_restart():
    """The consumer has to read the timestamps of earlier deliveries, the large one on a worker thread."""
    with Fleet() as fleet:
        edge = fleet.add("a", more="")
        edge.add_work_queue()
        store(edge.client, [("local.jobs", os.urandom(size)) for size in (1, 900_000, 1)])
        jobs = fetch_at_hub(fleet, edge, 2)
        edge.server.stop()
        edge.start()
        reconnect(fleet, edge)
        check_ignored(fleet, edge, jobs[0].reply)
        fetch_at_hub(fleet, edge, 1)
        for job in jobs:
            check_ignored(fleet, edge, with_timestamp(job.reply, 1))
            check(not fleet.office.request(job.reply, "+ACK").status)
        equal(api(edge.client, "CONSUMER.INFO.JOBS.w")["num_ack_pending"], 1)


if __name__ == "__main__":
    tap(cases(globals()), at_once=4)
