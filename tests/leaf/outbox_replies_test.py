#!/usr/bin/env python3
"""Proves that only the hub's stream releases the messages of an outbox, and that mappings keep working.

    outbox_replies_test.py PIPIT [CASE]     $OLD_PIPIT: the previous release
"""

import os

from tests.leaf.external_test import JETSTREAM_HUB, add_stream, numbers
from tests.leaf.joined import PIPIT, await_links, cases, is_older, leaf_port, meet, spoke_config
from tests.leaf.outbox_batches_test import ALL, NO_DOMAIN, OTHER, READABLE, importing_hub, send_backlog
from tests.leaf.outbox_test import edge, state, store, wait_empty
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, Skipped, check, equal, tap, wait_until

SUBJECTS = {"subjects": ["telemetry.>"]}
MAPPING = 'APP { mappings: { "telemetry.a": "moved.a" },'


def fill_the_hub_beside_another_edge(name, domain="domain: desk", desk_binary=PIPIT, **hub):
    """The hub's stream is full in the middle of a batch, and then refuses single messages."""
    with edge(READABLE, max_msgs=100, discard="new", **hub) as (near, far, here, there, line):
        config = spoke_config(leaf_port(far)).replace("spoke", "desk") + f'jetstream {{ store_dir: "@DIR@/js", {domain} }}'
        with ServerProcess(desk_binary, config=config) as desk:
            await_links(desk)
            display = NatsClient(desk.port())
            add_stream(display, name, storage="memory", **SUBJECTS)
            meet(display, there)
            wire = send_backlog(near, here, line, ["telemetry.a"])
            wait_until(lambda: state(near)["sent"] > 100 or wire.count(b"\r\n\r\n100\r\n") >= 4)
            equal(state(near)["sent"], 100)
            api(there, "STREAM.UPDATE.telemetry", api(there, "STREAM.INFO.telemetry")["config"] | {"max_msgs": -1})
            wait_empty(here)
            equal(numbers(there, "telemetry"), ALL)
            if hub:
                check("batch" in wire.ways(), "the outbox has sent no batch")
                wait_until(lambda: sorted(numbers(display, name)) == ALL)


def test_another_name():
    fill_the_hub_beside_another_edge("LATEST", binary=PIPIT)


def test_the_same_name_behind_nats_server():
    fill_the_hub_beside_another_edge("telemetry", **({} if is_older(14) else {"allow_batched": True}))


def test_no_domains():
    fill_the_hub_beside_another_edge("LATEST", "", binary=PIPIT, hub=NO_DOMAIN)


def test_an_older_edge_behind_a_pipit_hub():
    if not os.environ.get("OLD_PIPIT"):
        raise Skipped("OLD_PIPIT is not set")
    fill_the_hub_beside_another_edge("telemetry", desk_binary=os.environ["OLD_PIPIT"], binary=PIPIT)


def test_the_hub_replaces_its_stream():
    for binary in (PIPIT, None):
        with edge(binary=binary) as (near, _, here, there, __):
            store(here, 0, 5)
            wait_empty(here)
            api(there, "STREAM.DELETE.telemetry")
            add_stream(there, "R&D", **SUBJECTS)
            meet(there, here)
            store(here, 5, 50)
            wait_empty(here)
            equal([numbers(there, "R&D"), state(near)["repeated"]], [list(range(5, 55)), 0])


def test_a_mapping_to_another_stream():
    for binary in (PIPIT, None):
        with edge(READABLE, binary=binary, hub=JETSTREAM_HUB.replace("APP {", MAPPING)) as (near, _, here, there, line):
            add_stream(there, "moved", subjects=["moved.>"])
            send_backlog(near, here, line, ["telemetry.a"])
            wait_empty(here)
            equal([numbers(there, "moved"), state(near)["repeated"]], [ALL, 0])


def test_a_mapping_to_an_import():
    with edge(binary=PIPIT, hub=importing_hub("service", "moved.>").replace("APP {", MAPPING)) as (_, far, here, __, ___):
        other = NatsClient(far.port(), **OTHER)
        add_stream(other, "moved", subjects=["moved.>"])
        store(here, 0, 50)
        wait_empty(here)
        equal(numbers(other, "moved"), list(range(50)))


def test_a_mapping_to_another_domain():
    for binary in (PIPIT, None):
        with edge(binary=binary, hub=JETSTREAM_HUB.replace("APP {", MAPPING)) as (_, far, here, there, __):
            config = spoke_config(leaf_port(far)).replace("spoke", "desk") + 'jetstream { store_dir: "@DIR@/js", domain: desk }'
            with ServerProcess(PIPIT, config=config) as desk:
                await_links(desk)
                archive = NatsClient(desk.port())
                add_stream(archive, "moved", subjects=["moved.>"])
                meet(archive, there)
                store(here, 0, 50)
                wait_empty(here)
                equal(numbers(archive, "moved"), list(range(50)))


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
