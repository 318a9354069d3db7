#!/usr/bin/env python3
"""Proves that a second stream at the hub gets all messages of an outbox, and that an outbox without a chain loses and
doubles none.

    outbox_unordered_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import base64

from tests.leaf.external_test import JETSTREAM_HUB, add_stream, numbers, stored, wait_messages
from tests.leaf.joined import PIPIT, cases
from tests.leaf.outbox_once_test import (
    FORGETS_S,
    SUBJECTS,
    at_hub,
    cut_power_at_random,
    keep_disk,
    lose_power,
)
from tests.leaf.outbox_test import OUTBOX, backlog, cut, edge, state, wait_empty
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import check, equal, tap, wait_until

UNORDERED = OUTBOX.replace("subjects:", "ordered: false, subjects:")
FORGETS_NS = int(FORGETS_S * 1e9)
SWITCHED = "republishes its messages, so they are sent as with `ordered: false`"
# Above the size at which an outbox begins a chain at once.
COUNT = 1500


def drain_backlog(near, here, line):
    cut(near, line)
    backlog(here, 0, COUNT, SUBJECTS)
    line.heal()
    wait_empty(here)


def test_a_stream_that_republishes():
    for binary in (None, PIPIT):
        with edge(binary=binary, republish={"src": "telemetry.b", "dest": "alarm"}) as (near, _, here, there, line):
            add_stream(there, "alarms", subjects=["alarm"])
            drain_backlog(near, here, line)
            wait_messages(there, "alarms", COUNT // 3)
            equal([numbers(there, "telemetry"), numbers(there, "alarms")], [[*range(COUNT)], [*range(1, COUNT, 3)]])
            # Batches carry no condition, so they keep the order here, too.
            equal(SWITCHED in near.stop()[1], binary is None)


def test_other_subjects_are_republished():
    with edge(subjects=["telemetry.>", "other"], republish={"src": "other", "dest": "alarm"}) as parts:
        near, far, here, _, line = parts
        listener = NatsClient(far.port())
        listener.subscribe("telemetry.a")
        listener.flush()
        drain_backlog(near, here, line)
        headers = [listener.next().headers for _ in range(COUNT // 3)]
        check(any(b"Nats-Expected-Last-Msg-Id" in each for each in headers), "there was no chain")


def test_a_stream_in_another_account():
    hub = JETSTREAM_HUB.replace("APP {", 'APP { exports: [ { stream: "telemetry.b" } ],').replace(
        "OTHER {", 'OTHER { jetstream: enabled, imports: [ { stream: { account: APP, subject: "telemetry.b" } } ],'
    )
    with edge(UNORDERED, hub=hub) as (near, far, here, there, line):
        other = NatsClient(far.port(), user="other", **{"pass": "other"})
        add_stream(other, "alarms", subjects=["telemetry.b"])
        drain_backlog(near, here, line)
        wait_messages(other, "alarms", COUNT // 3)
        equal([numbers(there, "telemetry"), numbers(other, "alarms")], [[*range(COUNT)], [*range(1, COUNT, 3)]])


def test_later_messages_prove_nothing_about_a_refused_one():
    """The hub has room for the small messages only. Then the edge loses all that it has learned."""
    large, count = (20, 41), 60
    config = {"subjects": ["telemetry.>"], "duplicate_window": FORGETS_NS, "discard": "new"}
    for binary in (None, PIPIT):
        with edge(UNORDERED, binary=binary, max_bytes=30_000, **config) as (near, far, here, there, line):
            cut(near, line)
            for number in range(count):
                here.request("telemetry.a", b"%*d" % (40_000 if number in large else 1, number))
            keep_disk(near)
            line.heal()
            wait_until(lambda: at_hub(there) > large[1])
            cut(near, line)
            here = lose_power(near, far, there)
            api(there, "STREAM.UPDATE.telemetry", {"name": "telemetry", **config})
            line.heal()
            wait_empty(here)
            equal([sorted(numbers(there, "telemetry")), state(near)["repeated"]], [[*range(count)], 0])


def test_a_rollup_is_not_overtaken():
    config = {"subjects": ["telemetry.>"], "allow_rollup_hdrs": True, "discard": "new"}
    with edge(UNORDERED, max_bytes=30_000, **config) as (near, _, here, there, line):
        cut(near, line)
        backlog(here, 0, 5)
        here.request("telemetry.a", b"%*d" % (40_000, 5), header_block([(b"Nats-Rollup", b"sub")]))
        backlog(here, 6, 5)
        line.heal()
        near.wait_log("the hub cannot store messages now")
        api(there, "STREAM.UPDATE.telemetry", {"name": "telemetry", **config})
        wait_empty(here)
        equal(numbers(there, "telemetry"), [*range(5, 11)])


def test_power_cuts_at_any_moment():
    with edge(UNORDERED, duplicate_window=FORGETS_NS) as (near, far, here, there, line):
        here, done = cut_power_at_random(near, far, here, there, line)
        wait_empty(here)
        equal([sorted(numbers(there, "telemetry")), state(near)["repeated"]], [[*range(done)], 0])
        headers = b"".join(base64.b64decode(message["hdrs"]) for message in stored(there, "telemetry"))
        check(b"Pipit-Outbox" in headers, "only one message was on its way at a time")


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
