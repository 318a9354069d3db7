#!/usr/bin/env python3
"""A line that is cut and frozen at random, an edge that is killed, and a hub that starts again, also while a backlog
drains. An outbox, a mirror and a source bring every message once and in order all the same, although the hub forgets ids
sooner than many outages end. The test mostly waits.

    bad_line_test.py PIPIT [SECONDS [SEED]]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import json
import random
import sys
import time

from tests.leaf.external_test import add_stream, numbers
from tests.leaf.joined import leaf_port
from tests.leaf.outbox_test import backlog, edge, kill, start, state, wait_empty
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.seeds import choose_seed
from tests.support.server_process import attempts, equal, tap

SECONDS = float(sys.argv[2]) if len(sys.argv) > 2 else 60
SEED = choose_seed(sys.argv[3] if len(sys.argv) > 3 else None)
FORGETS_NS = 2 * 10**9
LONGEST_S = 5  # of a trouble
BATCH, PAUSE_S = 10, 0.2
BACKLOG = 3000
OF_THE_EDGE = {"name": "log", "external": {"api": "$JS.edge.API", "deliver": ""}}
OF_THE_HUB = {"name": "orders", "external": {"api": "$JS.hub.API", "deliver": ""}}


def equal_numbers(name, found, wanted):
    lost, doubled = sorted(set(wanted) - set(found)), len(found) - len(set(found))
    equal((name, len(lost), lost[:BATCH], doubled, found == wanted), (name, 0, [], 0, True))


class Trial:
    """`hub` has these functions: trouble(kind, dice) and heal(), which return once that has begun, and client()."""

    def __init__(self, near, hub):
        self.near, self.hub = near, hub
        self.dice = random.Random(SEED)
        self.here = NatsClient(near.port())
        self.written = {"telemetry": 0, "log": 0, "orders": 0}
        add_stream(self.here, "log", subjects=["log"])
        add_stream(self.here, "all", sources=[OF_THE_HUB])

    def write_at_the_edge(self, stream, subject, count):
        first = self.written[stream]
        self.here.send(b"".join(self.here.frame(subject, b"%d" % n) for n in range(first, first + count - 1)))
        told = json.loads(self.here.request(subject, b"%d" % (first + count - 1)).data)
        equal(told.get("error"), None)
        self.written[stream] += count

    def write_for(self, seconds):
        end = time.monotonic() + seconds
        with self.hub.client() as there:
            while True:
                self.write_at_the_edge("telemetry", "telemetry.a", BATCH)
                self.write_at_the_edge("log", "log", BATCH)
                # A hub may lose these. The edge has to copy those that it has.
                first = self.written["orders"]
                there.send(b"".join(there.frame("orders", b"%d" % n) for n in range(first, first + BATCH)))
                there.flush()
                self.written["orders"] += BATCH
                if time.monotonic() > end:
                    return
                time.sleep(PAUSE_S)

    def write_backlog(self):
        subjects = ("telemetry.a", "telemetry.b")
        self.written["telemetry"] = backlog(self.here, self.written["telemetry"], BACKLOG, subjects)

    def begin_to_drain(self):
        """Returns while a backlog is on its way, or a little later."""
        self.hub.trouble("cut", self.dice)
        self.write_backlog()
        self.hub.heal()
        left = self.dice.randrange(BACKLOG // 2, BACKLOG)
        for _ in attempts():
            if api(self.here, "STREAM.INFO.OUTBOX")["state"]["messages"] < left:
                return
        raise AssertionError(f"the backlog stays: {state(self.near)}")

    def start_edge(self):
        self.here.close()
        self.here = start(self.near)

    def run(self, troubles):
        """Each kind of trouble comes at least once, however short the time is."""
        end, kinds = time.monotonic() + SECONDS, [*troubles, "edge"]
        due = self.dice.sample(kinds, len(kinds))
        while due or time.monotonic() < end:
            kind, seconds = due.pop() if due else self.dice.choice(kinds), LONGEST_S * self.dice.random()
            if self.dice.random() < 1 / 3:
                self.begin_to_drain()
            if kind == "edge":
                equal(state(self.near)["repeated"], 0)
                kill(self.near)
                time.sleep(seconds)
                self.start_edge()
            else:
                self.hub.trouble(kind, self.dice)
                self.write_for(seconds)
            self.hub.heal()
            self.write_for(self.dice.random())
        self.check()

    def copied(self, copy, name, origin, origin_name):
        # nats-server waits up to a minute before it asks again for the stream of a mirror.
        for _ in range(3):
            for _ in attempts():
                counts = [api(each, f"STREAM.INFO.{stream}")["state"]["messages"]
                          for each, stream in ((copy, name), (origin, origin_name))]
                if counts[0] >= counts[1]:
                    return
                time.sleep(PAUSE_S)

    def telemetry_at(self, there):
        return numbers(there, "telemetry")

    def check(self):
        wait_empty(self.here)
        with self.hub.client() as there:
            self.copied(there, "mirror", self.here, "log")
            self.copied(self.here, "all", there, "orders")
            equal_numbers("outbox", self.telemetry_at(there), list(range(self.written["telemetry"])))
            equal_numbers("log", numbers(self.here, "log"), list(range(self.written["log"])))
            equal_numbers("mirror", numbers(there, "mirror"), list(range(self.written["log"])))
            equal_numbers("source", numbers(self.here, "all"), numbers(there, "orders"))
        print("#", json.dumps({**self.written, **state(self.near)}))


class OneServer:
    def __init__(self, far, line):
        self.far, self.line = far, line

    def client(self):
        return NatsClient(self.far.port())

    def heal(self):
        self.line.heal()

    def trouble(self, kind, dice):
        if kind == "cut":
            self.line.cut()
        elif kind == "freeze":
            self.line.freeze()
        else:
            # Not killed: nats-server then loses a few messages that it has acknowledged, one time in twenty.
            self.far.stop()
            self.line.cut()
            time.sleep(LONGEST_S * dice.random())
            self.far.launch()
            self.line.target = leaf_port(self.far.ready())
            self.line.heal()


def a_bad_line():
    with edge(duplicate_window=FORGETS_NS) as (near, far, _, there, line):
        add_stream(there, "orders", subjects=["orders"])
        trial = Trial(near, OneServer(far, line))
        add_stream(there, "mirror", mirror=OF_THE_EDGE)
        trial.run(["cut", "freeze", "hub"])


if __name__ == "__main__":
    tap([(f"{SECONDS:.0f} s of a bad line, seed {SEED}", a_bad_line)])
