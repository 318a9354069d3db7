#!/usr/bin/env python3
"""Proves that `allow_responses` lets a leaf node answer the hub's requests, and nothing else.

    responses_test.py PIPIT [CASE...]
"""
import contextlib
import signal

from tests.leaf.joined import GENUINE_SPOKE, JOINED, PIPIT, cases, genuine_spoke, leaf_port, meet, pipit_hub
from tests.support.nats_client import NatsClient
from tests.support.server_process import IS_SANITIZED, check, equal, link_interest, tap, wait_until

EDGE = GENUINE_SPOKE.replace("app:app", "edge:edge")


@contextlib.contextmanager
def linked(responses, binary=PIPIT, publish='publish: ["events.>", "meet.>"]', edge_config=""):
    """Yields the hub, the edge, a client of the hub, and a service of the edge."""
    with (
        pipit_hub(', ping_interval: "1s", ping_max: 100', users=f", {{ user: edge, password: edge, permissions {{ {publish}\n{responses} }} }}") as hub,
        genuine_spoke(leaf_port(hub), "edge", binary=binary, config=edge_config + EDGE) as edge,
    ):
        hub.wait_log(JOINED)
        edge.wait_log("Leafnode connection created")
        office, service = NatsClient(hub.ready().port()), NatsClient(edge.ready().port())
        service.subscribe("pump.status")
        meet(service, office)
        yield hub, edge, office, service


def until_the_event(office, service):
    """The payloads that reach the hub's client before a permitted message."""
    service.publish("events.end", b"end")
    return list(iter(lambda: office.next().data, b"end"))


def answers_pass(binary):
    with linked("allow_responses { max: 2 }", binary) as (hub, edge, office, service):
        office.subscribe("doors.open", 3)
        office.subscribe("own.inbox.*", 4)
        office.subscribe("*.end", 5)
        meet(office, service)
        for reply in office.new_inbox(), b"own.inbox.1":
            service.publish(reply, b"unasked")
            service.flush()
            equal(until_the_event(office, service), [])
            office.publish("pump.status", reply=reply)
            equal(service.next().reply, reply)
            for answer in b"1", b"2", b"3":
                service.publish(reply, answer)
            service.publish("doors.open", b"forbidden")
            service.publish("doors.end", b"forbidden")
            equal(until_the_event(office, service), [b"1", b"2"])
        # The edge learns of no other subscriptions, and keeps no interest in answered requests.
        if binary:
            wait_until(lambda: not [each for each in link_interest(edge) if each.startswith(("doors", "own", "_INBOX"))])
            check("doors.end" not in hub.wait_log(JOINED).string, "a Pipit sends no forbidden message")
        check("connection closed" not in hub.wait_log(JOINED).string)


def test_a_pipit_answers():
    answers_pass(PIPIT)


def test_a_nats_server_answers():
    answers_pass(None)


def test_a_user_that_may_only_answer():
    with linked("allow_responses: true", publish="") as (_, _, office, service):
        for number in range(50):
            office.publish("pump.status", reply=(inbox := office.new_inbox()))
            service.publish(service.next().reply, b"%d" % number)
            equal(office.answer(inbox).data, b"%d" % number)


def test_a_service_behind_a_second_link_answers():
    with (
        pipit_hub(users=", { user: edge, password: edge, permissions { publish: meet.*, allow_responses: true } }") as hub,
        genuine_spoke(leaf_port(hub), "middle", binary=PIPIT,
                      config=EDGE.replace("leafnodes {", 'reactors: 3, leafnodes { listen: "127.0.0.1:-1",')) as middle,
        genuine_spoke(leaf_port(middle), "edge", binary=PIPIT) as edge,
    ):
        office, service = NatsClient(hub.ready().port()), NatsClient(edge.ready().port())
        service.subscribe("pump.status")
        meet(service, office)
        for number in range(300):
            office.publish("pump.status", reply=(inbox := office.new_inbox()))
            service.publish(service.next().reply, b"%d" % number)
            equal(office.answer(inbox).data, b"%d" % number)


def test_a_late_answer_is_dropped():
    with linked('allow_responses { expires: "1ns" }') as (_, edge, office, service):
        office.subscribe("events.end")
        meet(office, service)
        for is_at_once in True, False:
            office.publish("pump.status", reply=office.new_inbox())
            reply = service.next().reply
            if not is_at_once:
                wait_until(lambda reply=reply: reply.decode() not in link_interest(edge))
            service.publish(reply, b"late")
            equal(until_the_event(office, service), [])


def test_long_reply_subjects_do_not_fill_the_leaf_node():
    padding = b".a" * 1900
    limit = "2GB" if IS_SANITIZED else "64MB"  # a sanitizer's memory counts towards it
    with linked("allow_responses: true", edge_config=f"memory_limit: {limit}\n") as (_, _, office, service):
        office.subscribe("events.end")
        meet(office, service)
        office.publish("pump.status", reply=b"_INBOX.earlier")
        service.next()
        for number in range(3000):
            office.publish("pump.status", reply=b"_INBOX.%04d%s" % (number, padding))
            service.next()
        office.subscribe("own.>", 3)
        for reply in (b"own.usual", b"own" + padding):
            office.publish("pump.status", reply=reply)
            service.publish(service.next().reply, b"answer")
            equal(until_the_event(office, service), [b"answer"])
        office.subscribe("_INBOX.>", 4)
        office.flush()
        service.publish(b"_INBOX.0000" + padding, b"oldest")
        service.publish(b"_INBOX.earlier", b"ordinary")
        service.publish(b"_INBOX.2999" + padding, b"newest")
        equal(until_the_event(office, service), [b"ordinary", b"newest"])


def test_a_reload_withdraws_the_permission():
    with linked("allow_responses: true") as (hub, _, office, service):
        office.subscribe("events.end")
        office.publish("pump.status", reply=office.new_inbox())
        request = service.next()
        hub.config.write_text(hub.config.read_text().replace("allow_responses: true", ""))
        hub.send(signal.SIGHUP)
        hub.wait_log(JOINED, 2)
        meet(office, service)
        service.publish(request.reply, b"forbidden")
        equal(until_the_event(office, service), [])


tap(cases(globals()), at_once=3)
