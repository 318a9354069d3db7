#!/usr/bin/env python3
"""Proves the table of hub versions in LEAF_NODES: outboxes, mirrors and sources in both directions, across an outage.

    hub_versions_test.py PIPIT     $HUB_SERVERS: nats-server binaries, separated by colons
"""

import functools
import itertools
import os
import subprocess

from tests.leaf.fleet import Fleet, add_copy, add_stream, await_payloads, copy_error, copy_state, store_random
from tests.leaf.joined import leaf_port
from tests.support.jetstream_client import api, await_consumer, await_stream
from tests.support.nats_client import NatsClient
from tests.support.server_process import Skipped, equal, tap, wait_until

KINDS, RETENTIONS = ("mirror", "source"), ("limits", "workqueue", "interest")
SIZES = [10, 3000, 100, 70_000] * 5


def outbox(fleet, edge, minor):
    add_stream(fleet.office, "T", subjects=["telemetry.>"], **({"allow_batched": True} if minor >= 14 else {}))
    edge.disconnect()
    payloads = store_random(edge.client, "telemetry.van", SIZES + [200] * 1500)
    edge.line.set_rate(400_000)
    edge.line.heal()
    wait_until(lambda: edge.outbox()["sent"] > 100)
    edge.kill()
    edge.start()
    await_stream(edge.client, "OUTBOX", messages=0)
    await_payloads(fleet.office, "T", payloads)
    equal([edge.outbox()["repeated"], edge.line.count(b".$FI ") > 0], [0, minor >= 14])


def copy_streams(edge, origin, copy, domain, retentions, with_outage=True):
    sent = {}
    for kind, retention in itertools.product(KINDS, retentions):
        name = f"{kind}_{retention}"
        sent[name] = []
        add_stream(origin, name, retention=retention)
        add_copy(copy, f"copy_{name}", kind, name, domain)
    # An interest stream discards messages until its consumer exists.
    wait_until(lambda: all(0 <= copy_state(copy, f"copy_{name}")["active"] < 10**10 for name in sent))
    for is_offline in (False, with_outage):
        if is_offline:
            edge.line.freeze()
        for name, payloads in sent.items():
            payloads.extend(store_random(origin, name, SIZES))
        if is_offline:
            edge.disconnect()
            edge.line.heal()
        for name, payloads in sent.items():
            await_payloads(copy, f"copy_{name}", payloads)
    for name, payloads in sent.items():
        await_stream(origin, name, messages=len(payloads) if "limits" in name else 0)


def copies_at_the_edge(fleet, edge, minor):
    copy_streams(edge, fleet.office, edge.client, "hub", RETENTIONS if minor >= 14 else RETENTIONS[:2])
    if minor < 14:
        add_stream(fleet.office, "S", retention="interest")
        add_copy(edge.client, "C", "source", "S")
        wait_until(lambda: "from nats-server 2.14 on" in copy_error(edge.client, "C"))


def copies_at_the_hub(fleet, edge, minor):
    copy_streams(edge, edge.client, fleet.office, "van", RETENTIONS[1:], with_outage=minor >= 14)
    copy_streams(edge, edge.client, fleet.office, "van", RETENTIONS[:1])


def a_source_of_a_recreated_stream(fleet, edge, _):
    add_stream(fleet.office, "S")
    add_copy(edge.client, "C", "source", "S")
    payloads = store_random(fleet.office, "S", SIZES)
    await_payloads(edge.client, "C", payloads)
    api(fleet.office, "STREAM.DELETE.S")
    add_stream(fleet.office, "S")
    payloads += store_random(fleet.office, "S", [10])
    await_payloads(edge.client, "C", payloads)


def await_flow_subjects(edge):
    def subjects():
        return [each for each in edge.line.messages() if each.startswith("$JS.FC.")]

    wait_until(subjects)
    return subjects()


def a_restart_of_the_hub_deletes_interest_messages(fleet, edge, _):
    """This records a defect of nats-server. It depends on the order in which the hub loads the two consumers."""
    hub, office, edges, kept = fleet.hubs[0], fleet.office, [edge, fleet.add("desk")], []
    add_stream(office, "S", retention="interest")
    for each in edges:
        add_copy(each.client, "M", "mirror", "S")
        wait_until(lambda each=each: copy_state(each.client, "M")["active"] >= 0)
    for offline, online in (edges, edges[::-1]):
        offline.disconnect()
        store_random(office, "S", [10] * 5)
        last_seq = await_stream(office, "S", messages=5)["state"]["last_seq"]
        await_stream(online.client, "M", last_seq=last_seq)
        (name,) = {each.split(".")[-2] for each in await_flow_subjects(online)}
        await_consumer(office, "S", name, num_ack_pending=0)
        hub.stop()
        hub.launch()
        office = NatsClient(hub.ready().port())
        kept.append(await_stream(office, "S")["state"]["messages"])
        for each in edges:
            each.line.target = leaf_port(hub)
            each.line.heal()
        await_stream(office, "S", messages=0)
    equal(min(kept), 0)


def run(case, hub, minor):
    with Fleet(hub) as fleet:
        case(fleet, fleet.add("van"), minor)


def cases_of(hub):
    version = subprocess.check_output([hub, "-v"], text=True).split()[-1]
    minor = int(version.split(".")[1])
    cases = [outbox, copies_at_the_edge, copies_at_the_hub, a_source_of_a_recreated_stream]
    cases += [a_restart_of_the_hub_deletes_interest_messages] * (minor >= 14)
    return [(f"{case.__name__.replace('_', ' ')}, {version}", functools.partial(run, case, hub, minor)) for case in cases]


def without_hubs():
    raise Skipped("HUB_SERVERS is not set")


if __name__ == "__main__":
    hubs = os.environ.get("HUB_SERVERS")
    tap([case for hub in hubs.split(":") for case in cases_of(hub)] if hubs else [("hub versions", without_hubs)], at_once=4)
