#!/usr/bin/env python3
"""Proves that edges without a domain never share a consumer at their hub, and leave none behind.

    consumer_renewal_test.py PIPIT [CASE]
"""

import contextlib
import itertools

from tests.leaf.equal_names_test import await_consumers, leftovers
from tests.leaf.fleet import FROM_HUB, Fleet, add_copy, add_stream, await_payloads, store_random
from tests.leaf.joined import PIPIT, await_links, cases
from tests.support.jetstream_client import api, ask_api, await_consumer, await_stream
from tests.support.nats_client import NatsClient
from tests.support.server_process import (
    beside_genuine,
    check,
    equal,
    genuine_server,
    tap,
    wait_until,
)

DELETIONS = '"$JS.hub.API.CONSUMER.DELETE.>", '
FLOW_CONTROL = '"$JS.FC.>", '


def without_domain(config):
    return config.replace(", domain: NAME", "")


def muted(config):
    """The edge cannot acknowledge."""
    return without_domain(config).replace("deny_exports: [", "deny_exports: [" + FLOW_CONTROL)


def await_gone(fleet, names):
    for name in names:
        wait_until(lambda name=name: "error" in ask_api(fleet.office, f"CONSUMER.INFO.PRICES.{name}"))


def restart(edge):
    edge.kill()
    edge.start()
    await_links(edge.server)


@contextlib.contextmanager
def mirroring(hub=PIPIT, edit=without_domain):
    """Yields a fleet, its edge with the mirror COPY, and the name of that mirror's consumer."""
    with Fleet(hub) as fleet:
        add_stream(fleet.office, "PRICES", subjects=["prices"], retention="interest")
        edge = fleet.add("a", edit=edit)
        add_stream(edge.client, "COPY", mirror=FROM_HUB)
        (name,) = await_consumers(edge, 1)
        yield fleet, edge, name


def test_each_clone_copies_everything():
    for hub in beside_genuine(PIPIT, 14):
        with mirroring(hub) as (fleet, image, _):
            add_stream(image.client, "SOURCE", sources=[FROM_HUB])
            known = await_consumers(image, 2)
            # A start without a link must not give the clones a name to share.
            image.line.cut()
            image.kill()
            image.start()
            image.server.wait_log("waits for its origin", 2)
            image.server.stop()
            clones = []
            for name in ("b", "c"):
                clones.append(fleet.add(name, image, edit=without_domain))
                await_gone(fleet, known)
                await_consumers(clones[-1], 2 * len(clones))
                clones[-1].server.stop()
            prices = store_random(fleet.office, "prices", [10] * 10)
            for clone in clones:
                clone.start()
                for stream in ("COPY", "SOURCE"):
                    await_payloads(clone.client, stream, prices)
            await_stream(fleet.office, "PRICES", messages=0)


def test_restarts_lose_and_repeat_nothing():
    for hub in filter(None, (PIPIT, genuine_server())):
        is_recent = hub in beside_genuine(PIPIT, 14)
        with Fleet(hub) as fleet:
            edge = fleet.add("a", edit=without_domain)
            sent = {each: [] for each in ["limits", "workqueue"] + ["interest"] * is_recent}
            for name in sent:
                add_stream(fleet.office, name, subjects=[f"hub.{name}"], retention=name)
                add_stream(edge.client, name, sources=[FROM_HUB | {"name": name}])
                wait_until(lambda name=name, edge=edge: ask_api(edge.client, f"STREAM.INFO.{name}")["sources"][0]["active"] >= 0)
            for _ in range(3):
                edge.kill()
                for name, payloads in sent.items():
                    payloads += store_random(fleet.office, f"hub.{name}", [10] * 3)
                edge.start()
                for name, payloads in sent.items():
                    await_payloads(edge.client, name, payloads)
                    await_stream(fleet.office, name, messages=len(payloads) if name == "limits" else 0)


def test_a_work_queue_loses_the_jobs_that_were_copied_before_a_restart():
    """The first start cannot acknowledge. Jobs before the copy's start stay, because they were never copied."""
    for hub in beside_genuine(PIPIT, 14):
        with Fleet(hub) as fleet:
            edge = fleet.add("a", edit=muted)
            sent = {}
            for kind in ("mirror", "source"):
                add_stream(fleet.office, kind, subjects=[f"hub.{kind}"], retention="workqueue")
                store_random(fleet.office, f"hub.{kind}", [10] * 2)
                add_copy(edge.client, kind, kind, kind, opt_start_seq=3)
                sent[kind] = store_random(fleet.office, f"hub.{kind}", [10] * 5)
                await_stream(edge.client, kind, messages=5)
            edge.server.config.write_text(edge.server.config.read_text().replace(FLOW_CONTROL, ""))
            restart(edge)
            for kind, payloads in sent.items():
                await_stream(fleet.office, kind, messages=2, last_seq=7)
                payloads += store_random(fleet.office, f"hub.{kind}", [10])
                await_stream(edge.client, kind, messages=len(payloads))
                await_stream(fleet.office, kind, messages=2, first_seq=1, last_seq=8, consumer_count=1)
            await_payloads(edge.client, "source", sent["source"])


def test_an_interest_stream_keeps_the_new_consumer():
    """Its backlog would be lost if a clone deleted the former consumer at the same time."""
    with mirroring(edit=muted) as (fleet, edge, name):
        prices = store_random(fleet.office, "prices", [10] * 5)
        await_payloads(edge.client, "COPY", prices)
        edge.server.config.write_text(edge.server.config.read_text().replace(FLOW_CONTROL, ""))
        restart(edge)
        await_stream(fleet.office, "PRICES", messages=0)
        equal(edge.line.count(b"MSG $JS.hub.API.CONSUMER.DELETE."), edge.line.count(f"DELETE.PRICES.{name} ".encode()))


def test_a_wider_filter_acknowledges_no_job_that_was_not_copied():
    for hub in beside_genuine(PIPIT, 14):
        with Fleet(hub) as fleet:
            edge = fleet.add("a", edit=lambda config: config.replace("deny_exports: [", "deny_exports: [" + FLOW_CONTROL))
            add_stream(fleet.office, "PRICES", subjects=["prices.*"], retention="workqueue")
            add_stream(edge.client, "COPY", sources=[FROM_HUB | {"filter_subject": "prices.a"}])
            names = await_consumers(edge, 1)
            store_random(fleet.office, "prices.b", [10])
            prices = store_random(fleet.office, "prices.a", [10] * 2)
            await_payloads(edge.client, "COPY", prices)
            api(edge.client, "STREAM.UPDATE.COPY", name="COPY", sources=[FROM_HUB | {"filter_subject": "prices.*"}])
            await_gone(fleet, names)
            edge.server.config.write_text(edge.server.config.read_text().replace(FLOW_CONTROL, ""))
            restart(edge)
            prices += store_random(fleet.office, "prices.b", [10])
            await_payloads(edge.client, "COPY", prices)
            wait_until(lambda: "error" in ask_api(fleet.office, "STREAM.MSG.GET.PRICES", seq=4))
            await_stream(fleet.office, "PRICES", first_seq=1)


def test_an_edge_with_a_domain_keeps_its_consumer():
    with mirroring(edit=str) as (fleet, edge, name):
        restart(edge)
        await_payloads(edge.client, "COPY", store_random(fleet.office, "prices", [10]))
        equal(await_consumers(edge, 1), {name})


def test_a_stale_reader_delays_the_deletion():
    """A client of the hub stands in for the link of the crashed edge."""
    with mirroring() as (fleet, edge, name):
        with NatsClient(fleet.hubs[0].port()) as stale:
            stale.subscribe(await_consumer(fleet.office, "PRICES", name)["config"]["deliver_subject"])
            restart(edge)
            wait_until(lambda: edge.line.count(b'"push_bound":true'))
            await_payloads(edge.client, "COPY", store_random(fleet.office, "prices", [10]))
            await_consumer(fleet.office, "PRICES", name, push_bound=True)
        await_gone(fleet, [name])
        await_stream(fleet.office, "PRICES", messages=0)


def test_a_work_queue_loses_the_jobs_that_were_copied_beside_the_former_consumer():
    """nats-server keeps a job that another consumer has not acknowledged, even after the deletion of that consumer."""
    for hub, restarts in itertools.product(beside_genuine(PIPIT, 14), (False, True)):
        with Fleet(hub) as fleet:
            add_stream(fleet.office, "PRICES", subjects=["prices"], retention="workqueue")
            edge = fleet.add("a", edit=without_domain)
            add_stream(edge.client, "COPY", sources=[FROM_HUB])
            (name,) = await_consumers(edge, 1)
            with NatsClient(fleet.hubs[0].port()) as stale:
                stale.subscribe(await_consumer(fleet.office, "PRICES", name)["config"]["deliver_subject"])
                restart(edge)
                wait_until(lambda edge=edge: edge.line.count(b'"push_bound":true'))
                prices = store_random(fleet.office, "prices", [10] * 3)
                (current,) = await_consumers(edge, 2) - {name}
                await_consumer(fleet.office, "PRICES", current, num_pending=0, num_ack_pending=0)
                if restarts:
                    edge.kill()
            if restarts:
                edge.start()
            await_stream(fleet.office, "PRICES", messages=0, consumer_count=1)
            await_payloads(edge.client, "COPY", prices + store_random(fleet.office, "prices", [10]))


def test_the_clone_of_a_running_edge_leaves_its_consumer():
    with mirroring() as (fleet, edge, name):
        prices = store_random(fleet.office, "prices", [10])
        await_stream(fleet.office, "PRICES", messages=0)
        clone = fleet.add("b", edge, edit=without_domain)
        wait_until(lambda: clone.line.count(b'"push_bound":true'))
        prices += store_random(fleet.office, "prices", [10])
        clone.server.wait_log(f"leaves its former consumer {name}")
        edge.kill()
        restart(clone)
        prices += store_random(fleet.office, "prices", [10])
        await_payloads(clone.client, "COPY", prices)
        wait_until(lambda: leftovers(clone))
        edge.start()
        await_payloads(edge.client, "COPY", prices)
        await_stream(fleet.office, "PRICES", messages=0)


def test_a_denied_deletion_stops_new_names():
    def denying(config):
        return without_domain(config).replace("deny_exports: [", "deny_exports: [" + DELETIONS)

    with mirroring(edit=denying) as (fleet, edge, name):
        prices = []
        for _ in range(3):
            restart(edge)
            prices += store_random(fleet.office, "prices", [10])
            await_payloads(edge.client, "COPY", prices)
            names = await_consumers(edge, 2)
        edge.server.wait_log(rf"cannot delete its former consumer {name} .*CONSUMER\.DELETE\.PRICES")
        wait_until(lambda: any(name in each for each in leftovers(edge)))
        edge.server.config.write_text(edge.server.config.read_text().replace(DELETIONS, ""))
        restart(edge)
        await_stream(fleet.office, "PRICES", messages=0)
        equal(await_consumers(edge, 1), names - {name})
        check(not leftovers(edge))


if __name__ == "__main__":
    tap(cases(globals()), at_once=6)
