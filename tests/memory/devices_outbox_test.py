#!/usr/bin/env python3
"""An outbox under memory_limit: its line is down, then it carries nothing, then it works.

devices_outbox_test.py PIPIT [--full]
"""

import json
import sys

from tests.leaf.external_test import JETSTREAM_HUB, add_stream
from tests.leaf.joined import PIPIT, leaf_port, spoke_config
from tests.leaf.outbox_test import look_up_a_large_message
from tests.memory.weighing import MB, Peak
from tests.support.jetstream_client import api
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

FULL = "--full" in sys.argv
OUTBOX = ', outbox { subjects: ["telemetry.>"] }'
STORE = 'jetstream { store_dir: "@DIR@/js", domain: edge, max_file: 1G }\n'


def stored(client, stream):
    return api(client, f"STREAM.INFO.{stream}")["state"]["messages"]


def fill_outbox(edge, messages=20_000, size=10_000):
    """Publishes numbers on telemetry.a, and returns when the edge has acknowledged all."""
    with NatsClient(edge.port()) as sensor:
        inbox = sensor.new_inbox()
        for first in range(0, messages, 100):
            numbers = range(first, min(first + 100, messages))
            sensor.send(b"".join(sensor.frame("telemetry.a", b"%*d" % (size, n), reply=inbox) for n in numbers))
            for _ in numbers:
                equal(json.loads(sensor.answer(inbox).data).get("error"), None)


def line_is_down(limit, messages):
    with ServerProcess(PIPIT, config=JETSTREAM_HUB) as hub, Line(leaf_port(hub)) as line:
        line.cut()
        there = NatsClient(hub.ready().port())
        add_stream(there, "telemetry", subjects=["telemetry.>"])
        config = f"{spoke_config(line.port, OUTBOX)}{STORE}memory_limit: {limit}\n"
        with ServerProcess(PIPIT, config=config) as edge, Peak(edge.pid) as peak:
            edge.wait_log("Outbox 'OUTBOX': ready")
            here = NatsClient(edge.port())
            fill_outbox(edge, messages)
            # A hub whose stream refuses messages lets the outbox read as far ahead as it may.
            config = {"name": "telemetry", "subjects": ["telemetry.>"], "discard": "new", "max_msgs": 1}
            api(there, "STREAM.UPDATE.telemetry", config)
            line.heal()
            window = []

            def is_full():
                window.append(edge.json("/varz")["memory"]["held_by"]["outbox"])
                return window[-1] > limit / 32

            wait_until(is_full)
            api(there, "STREAM.UPDATE.telemetry", config | {"max_msgs": -1})
            wait_until(lambda: not is_full() and stored(here, "OUTBOX") == 0)
            check(max(window) < limit / 12, max(window))
            equal(stored(there, "telemetry"), messages)
            peak.check_below(limit)


if __name__ == "__main__":
    tap([
        (f"an outbox whose line is down, in {limit} MB", lambda mb=limit: line_is_down(mb * MB, 20_000 if FULL else 4000))
        for limit in ((64, 32) if FULL else (32,))
    ] + [("a lookup of a large message, in 32 MB", lambda: look_up_a_large_message(None, "\nmemory_limit: 32MB"))])
