#!/usr/bin/env python3
"""Proves that power cuts at the edge cost no message that its outbox has acknowledged, double none and keep the order. The
edge's store lies on the simulated disk, which stops in front of a random write or sync: while messages are stored, sent and
removed, and while the edge starts. The hub forgets the ids of messages before the edge is back.

    outbox_power_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH

POWER_CUTS sets the number of power cuts, SEED their moments and what survives them.
"""

import collections
import contextlib
import json
import os
import random

from tests.leaf.external_test import JETSTREAM_HUB, add_stream, numbers
from tests.leaf.joined import PIPIT, alone, cases
from tests.leaf.outbox_once_test import FORGETS_S, SEED, SUBJECTS, at_hub, let_the_hub_forget
from tests.leaf.outbox_test import READY, edge_config, start, state, wait_empty
from tests.support.jetstream_client import api, await_stream
from tests.support.nats_client import NatsClient
from tests.support.power_cut import PowerCutServer
from tests.support.server_process import Missing, check, equal, tap, wait_until

CUTS = int(os.environ.get("POWER_CUTS", "30"))
# Each start leaves a small segment. Once there are enough to merge, most cuts strike that merge before the edge sends anything.
CUTS_PER_STORE = 30
LONG_LIVED_STORE_CUTS = 120


class Sensor:
    """Publishes rising numbers, each once, and knows which of them the edge has acknowledged."""

    def __init__(self, dice):
        self.dice, self.sent, self.acknowledged = dice, 0, []

    def publish(self, client, count):
        asked = {client.new_inbox(): number for number in range(self.sent, self.sent + count)}
        self.sent += count
        width = self.dice.choice((1, 1, 100, 3000))
        client.send(
            b"".join(client.frame(self.dice.choice(SUBJECTS), b"%*d" % (width, n), reply=to) for to, n in asked.items())
        )
        for _ in asked:
            answer = client.next()
            told = json.loads(answer.data)
            equal([told.get("error"), told["stream"]], [None, "OUTBOX"])
            self.acknowledged.append(asked[answer.subject])


@contextlib.contextmanager
def until_off(near):
    """What fails in here has to be the power."""
    try:
        yield
    except (ConnectionError, Missing) as error:
        try:
            wait_until(near.is_off)
        except Missing:
            raise error from None


@contextlib.contextmanager
def edge_on_simulated_disk(seed=SEED):
    with alone(JETSTREAM_HUB) as (far, line):
        there = NatsClient(far.ready().port())
        add_stream(there, "telemetry", subjects=["telemetry.>"], duplicate_window=int(FORGETS_S * 1e9))
        with PowerCutServer(PIPIT, edge_config(line), seed) as near:
            near.wait_log(READY)
            yield near, far, there, line


def live_until_the_cut(near, line, sensor, dice):
    """The edge starts without a line. It gets a backlog, or messages while it sends."""
    moment = dice.choice(("start", "backlog", "backlog", "live", "live"))
    if moment == "start":
        near.fail_at(dice.randint(1, 12))
    near.launch()
    near.wait_log(READY)
    with NatsClient(near.port()) as here:
        if moment == "backlog":
            sensor.publish(here, dice.randint(1, 200))
        line.heal()
        if moment != "start":
            near.fail_at(dice.randint(1, 40))
        for _ in range(0 if moment == "backlog" else 20):
            sensor.publish(here, dice.randint(1, 10))
        await_stream(here, "OUTBOX", messages=0)


def cut_one_store(seed: int, cuts: int) -> None:
    print("# seed of the power cuts:", seed)
    dice = random.Random(seed)
    sensor, struck = Sensor(dice), collections.Counter()
    with edge_on_simulated_disk(seed) as (near, far, there, line):
        for _ in range(cuts):
            near.cut()
            line.cut()
            let_the_hub_forget(far, there)
            before = at_hub(there)
            with until_off(near):
                live_until_the_cut(near, line, sensor, dice)
            struck["no call" if not near.is_off() else "while sending" if at_hub(there) > before else "before sending"] += 1
        near.cut()
        let_the_hub_forget(far, there)
        line.heal()
        wait_empty(start(near))
        found = numbers(there, "telemetry")
        print(f"# cuts: {dict(struck)}; {len(sensor.acknowledged)} acknowledged, {len(found)} at the hub")
        equal(sorted(set(sensor.acknowledged) - set(found)), [])
        check(found == sorted(set(found)), "doubled or out of order:", found)
        equal(state(near)["repeated"], 0)


def test_power_cuts_in_front_of_any_write_or_sync():
    cut_one_store(SEED, min(CUTS, LONG_LIVED_STORE_CUTS))
    for done in range(LONG_LIVED_STORE_CUTS, CUTS, CUTS_PER_STORE):
        cut_one_store(SEED + done, min(CUTS - done, CUTS_PER_STORE))


def test_messages_in_flight_survive():
    """On loopback, a sent message arrives despite a power failure. A frozen link loses it."""
    sensor = Sensor(random.Random(SEED))
    with edge_on_simulated_disk() as (near, _, there, line), NatsClient(near.port()) as here:
        sensor.publish(here, 20)
        await_stream(here, "OUTBOX", messages=0)
        line.freeze()
        for _ in range(20):  # each commit would also make a premature deletion durable
            sensor.publish(here, 1)
        near.cut()
        line.cut()
        line.heal()
        wait_empty(start(near))
        equal(numbers(there, "telemetry"), sensor.acknowledged)


def test_a_disk_that_ignores_syncs_is_noticed():
    """The simulated disk keeps all that was not synced at some cuts, so this takes several."""
    sensor = Sensor(random.Random(SEED))
    for seed in range(30):
        with alone(JETSTREAM_HUB) as (_, line):
            line.cut()
            with PowerCutServer(PIPIT, edge_config(line), seed) as near:
                near.wait_log(READY)
                sensor.publish(NatsClient(near.port()), 10)
                near.cut(ignores_syncs=True)
                try:
                    if api(start(near), "STREAM.INFO.OUTBOX")["state"]["messages"] < 10:
                        return
                except Missing:
                    return check(near.end()[0] == 1, "the edge neither starts nor refuses its store")
    raise AssertionError("no message was lost")


if __name__ == "__main__":
    tap(cases(globals()), at_once=2)
