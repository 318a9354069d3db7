#!/usr/bin/env python3
"""Proves that a link on a line of 64 KB/s is not taken for dead while it is busy, and passes messages that need longer than
the deadline for writing. Times are shorter than the defaults, and so are the amounts.

    slow_line_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import contextlib
import os
import tempfile

from tests.leaf.external_test import JETSTREAM_HUB, add_stream, numbers, wait_messages
from tests.leaf.joined import (
    BY_THE_LINE,
    HUB,
    PIPIT,
    alone,
    await_links,
    cases,
    is_older,
    leaf_port,
    meet,
    pipit_hub,
    spoke_config,
)
from tests.leaf.outbox_test import OUTBOX, backlog, edge_config, state, wait_empty
from tests.leaf.remotes_test import make_certificate
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.nkeys import Key
from tests.support.server_process import ServerProcess, Skipped, equal, tap, wait_until

RATE = 64_000
UNCOMPRESSED = ", compression: off"  # the payloads would not fill the line
IMPATIENT = 'ping_interval: "3s", ping_max: 2, write_deadline: "6s"'


@contextlib.contextmanager
def slow_edge(outbox):
    with alone(JETSTREAM_HUB, rate=RATE) as (far, line):
        there = NatsClient(far.ready().port())
        add_stream(there, "telemetry", subjects=["telemetry.>"])
        config = edge_config(line, outbox + UNCOMPRESSED).replace("leafnodes {", f"leafnodes {{ {IMPATIENT},")
        with ServerProcess(PIPIT, config=config) as near:
            here = NatsClient(near.port())
            meet(there, here)
            accepted = line.accepted
            yield near, here, there
            equal(line.accepted, accepted)


def test_a_busy_line_is_alive():
    with slow_edge("") as (_, here, there):
        here.send(here.frame("telemetry.a", b"x" * 1000) * 1000)
        wait_messages(there, "telemetry", 1000)


def test_a_compressed_chunk_that_takes_long_is_a_sign_of_life():
    """nats-server sends a megabyte as one chunk, which needs longer here than the PINGs allow."""
    if is_older(10):
        raise Skipped("nats-server compresses from 2.10 on")
    with alone(rate=RATE) as (far, line):
        limits = 'leafnodes { ping_interval: "3s", ping_max: 2,'
        config = spoke_config(line.port, BY_THE_LINE).replace("leafnodes {", limits)
        with ServerProcess(PIPIT, config=config) as near:
            listener, speaker = NatsClient(near.port()), NatsClient(far.port())
            listener.subscribe("x")
            meet(listener, speaker)
            accepted = line.accepted
            speaker.publish("x", os.urandom(900_000))
            equal([len(listener.next().data), line.accepted], [900_000, accepted])


def test_a_large_message_of_an_outbox():
    with slow_edge(OUTBOX) as (near, here, there):
        for size in (1_000_000, 1):
            here.request("telemetry.a", b"x" * size)
        wait_empty(here)
        wait_messages(there, "telemetry", 2)
        equal(near.json("/leafz")["leafs"][0]["out_bytes"] < 1_100_000, True)


def test_a_backlog_of_an_outbox():
    with slow_edge(OUTBOX) as (near, here, there):
        done = backlog(here, 0, 4000)
        wait_empty(here)
        equal([numbers(there, "telemetry") == list(range(done)), state(near)["repeated"]], [True, 0])


def test_a_pong_does_not_wait_behind_a_hubs_messages():
    """Pipit is the hub. What it cannot send stays with it, where a PONG can pass, and not in the kernel."""
    for scheme in ("nats", "ws"):
        with pipit_hub(config='websocket { listen: "127.0.0.1:-1", no_tls: true }\n') as hub:
            port = leaf_port(hub) if scheme == "nats" else hub.port("websocket clients")
            with Line(port) as line:
                config = spoke_config(line.port, BY_THE_LINE + UNCOMPRESSED).replace("nats://", f"{scheme}://")
                with ServerProcess(PIPIT, config=config) as near:
                    listener, speaker = NatsClient(near.port()), NatsClient(hub.port())
                    listener.subscribe("x")
                    meet(listener, speaker)
                    line.freeze()
                    speaker.send(speaker.frame("x", b"x" * 100_000) * 30)
                    speaker.flush()
                    link = next(one for one in hub.json("/connz")["connections"] if one["kind"] == "Leafnode")
                    # By default the kernel takes all of it.
                    equal((scheme, link["pending_bytes"] > 1_000_000), (scheme, True))


def test_a_line_that_takes_nothing():
    with alone() as (far, line):
        limits = 'leafnodes { write_deadline: "1s", ping_interval: "2m",'
        config = spoke_config(line.port, UNCOMPRESSED).replace("leafnodes {", limits)
        with ServerProcess(PIPIT, config=config) as near:
            await_links(near)
            listener, speaker = NatsClient(far.port()), NatsClient(near.port())
            listener.subscribe("x")
            meet(listener, speaker)
            line.freeze()
            speaker.send(speaker.frame("x", b"x" * 1_000_000) * 8)
            near.wait_log(r"Leafnode connection closed: Slow Consumer \(Write Deadline\)")


def test_a_hub_that_needs_a_longer_timeout():
    """A key cannot be shown before the hub's INFO has come, and TLS cannot begin before."""
    key = Key("U", 1)
    with tempfile.TemporaryDirectory() as folder:
        files = make_certificate(f"{folder}/hub")
        for there, here in (
            ("authorization { timeout: 0.2 }", f", nkey: {key.seed_text}"),
            (f"tls {{ {files}, timeout: 0.2 }}", f', tls {{ ca_file: "{folder}/hub.pem" }}'),
        ):
            with (
                alone(HUB.replace("no_advertise: true", f"no_advertise: true, {there}"), delay_s=0.6) as (_, line),
                ServerProcess(PIPIT, config=spoke_config(line.port, here)) as near,
            ):
                near.wait_log("The hub needs a longer `timeout`")


def test_a_message_that_is_larger_than_the_hub_takes():
    with alone(HUB + "max_payload: 1000\n") as (far, line), ServerProcess(PIPIT, config=spoke_config(line.port)) as near:
        await_links(near)
        here, there = NatsClient(near.port()), NatsClient(far.port())
        for client in (here, there):
            client.subscribe("x")
        meet(there, here)
        accepted = line.accepted
        for size in (2000, 1000):
            here.publish("x", b"x" * size)
        equal([len(client.next().data) for client in (here, here, there)], [2000, 1000, 1000])
        near.wait_log("a message of 2000 bytes on x is not sent")
        equal([near.json("/leafz")["leafs"][0]["too_large_msgs"], line.accepted], [1, accepted])


def test_a_link_is_shown_when_the_subscriptions_of_its_hub_have_arrived():
    """They are more than the hub sends in one batch, which a PONG could overtake."""
    count = 6000
    for binary in (PIPIT, None):
        with alone(binary=binary, rate=8 * RATE) as (far, line):
            there = NatsClient(far.port())
            there.send(b"".join(b"SUB devices.%d.%s %d\r\n" % (n, b"x" * 50, n) for n in range(count)))
            there.flush()
            with ServerProcess(PIPIT, config=spoke_config(line.port, BY_THE_LINE + UNCOMPRESSED)) as near:
                wait_until(lambda near=near: near.json("/leafz")["leafs"])
                equal(min(near.json("/leafz")["leafs"][0]["subscriptions"], count), count)


if __name__ == "__main__":
    tap(cases(globals()), at_once=8)
