#!/usr/bin/env python3
"""Measures how fast an outbox drains a backlog on one subject, alone and while others publish 200 messages a second to the
hub's stream. The line has 8 Mbit/s and a round trip of 300 ms. The goal is 80 % of the rate alone.

    PYTHONPATH=. python3 bench/outbox_fleet.py PIPIT [MESSAGES]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import asyncio
import os
import sys
import threading
import time

from tests.leaf.hub_cluster import Link, Proxy
from tests.leaf.joined import PIPIT
from tests.leaf.outbox_test import cut, edge, state
from tests.support.jetstream_client import await_stream
from tests.support.nats_client import header_block
from tests.support.server_process import wait_until

COUNT = int(sys.argv[2]) if len(sys.argv) > 2 else 20_000
LONGEST_S = 20
OTHERS_PER_S = 200
HUBS = (("Pipit", PIPIT, False), ("nats-server with allow_batched", None, True), ("nats-server without it", None, False))


def delayed(port: int) -> int:
    """Returns a port that leads to `port` with a round trip of 300 ms."""
    loop, link = asyncio.new_event_loop(), Link()
    link.delay = 0.15
    own = loop.run_until_complete(Proxy(link, port).start())
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return own


def rate(binary: str | None, allow_batched: bool, others_per_s: int) -> float:
    """Messages a second, from the hub's first acknowledgement on."""
    with edge(binary=binary, rate=1_000_000, allow_batched=allow_batched) as (near, _, here, there, line):
        cut(near, line)
        here.send(b"".join(here.frame("telemetry.van", os.urandom(200)) for _ in range(COUNT)))
        await_stream(here, "OUTBOX", messages=COUNT)
        line.target = delayed(line.target)
        line.heal()
        wait_until(lambda: state(near)["sent"] > 0)
        begin, others = time.monotonic(), 0
        while (sent := int(state(near)["sent"])) < COUNT and time.monotonic() - begin < LONGEST_S:
            for _ in range(10):
                time.sleep(0.005)
                while others < (time.monotonic() - begin) * others_per_s:
                    others += 1
                    there.publish("telemetry.other", b"x", header_block([(b"Nats-Msg-Id", b"%d" % others)]))
        return sent / (time.monotonic() - begin)


def main() -> None:
    print("| hub | alone, messages a second | beside others | share |\n|---|---|---|---|")
    for name, binary, allow_batched in HUBS:
        alone, beside = (rate(binary, allow_batched, others) for others in (0, OTHERS_PER_S))
        print(f"| {name} | {alone:,.0f} | {beside:,.0f} | {beside / alone:.0%} |", flush=True)


if __name__ == "__main__":
    main()
