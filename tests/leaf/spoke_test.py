#!/usr/bin/env python3
"""Proves that a Pipit joins a genuine nats-server as a leaf node: what clients of one side publish, ask and subscribe to
reaches the other side, and comes back after the line was cut.

    spoke_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import json
import socket

from tests.leaf.joined import (
    JOINED,
    PIPIT,
    alone,
    both_ways,
    cases,
    is_older,
    joined,
    meet,
    spoke_config,
)
from tests.support.nats_client import Message, NatsClient, header_block
from tests.support.server_process import ServerProcess, Skipped, equal, tap


def test_messages():
    head = header_block([(b"a", b"1")])
    sent = [
        Message(b"x.y", b"", b"", b"plain"),
        Message(b"x.y", b"back", b"", b"with reply"),
        Message(b"x.y", b"", head, b"with headers"),
        Message(b"x.z", b"back", head, b""),
        Message(b"x.z", b"", b"", b""),
        Message(b"x.z", b"", b"", b"m" * (1 << 20)),
        Message(b"x.z", b"", head, b"m" * 100_000),
    ]
    with joined() as (far, near, _):
        for listener, speaker in both_ways(far, near):
            # One message each, though two subscriptions match.
            listener.subscribe("x.*", 2)
            meet(listener, speaker)
            for m in sent:
                speaker.publish(m.subject, m.data, m.headers, m.reply)
            equal([listener.next() for _ in sent], sent)


def test_requests():
    with joined() as (far, near, _):
        for service, asker in both_ways(far, near):
            service.subscribe("service", 2)
            meet(service, asker)
            for number in range(100):
                inbox = asker.new_inbox()
                asker.publish("service", b"%d" % number, reply=inbox)
                question = service.next()
                equal((question.data, question.reply), (b"%d" % number, inbox))
                service.publish(question.reply, b"answer")
                equal(asker.answer(inbox).data, b"answer")
            equal(asker.request("nobody").status, b"503")


def test_a_request_does_not_overtake_its_inbox():
    """Client and link live on any of four reactors: the hub has to know the inbox when the request comes."""
    with joined(reactors=4) as (far, near, _):
        service = NatsClient(far.port())
        service.subscribe("service", 2)
        meet(service, NatsClient(near.port()))
        for number in range(100):
            with NatsClient(near.port()) as asker:
                inbox = asker.new_inbox()
                asker.publish("service", b"%d" % number, reply=inbox)
                service.publish(service.next().reply, b"answer")
                equal(asker.answer(inbox).data, b"answer")


def test_queue_groups():
    with joined() as (far, near, _):
        for turn, (listener, speaker) in enumerate(both_ways(far, near)):
            # A server may not have noticed yet that the members of the turn before are gone.
            work = b"work.%d" % turn
            own = NatsClient(speaker.socket.getpeername()[1])
            for sid in (2, 3):
                listener.send(b"SUB %s workers %d\r\n" % (work, sid))
            listener.send(b"SUB %s others 4\r\nSUB %s 5\r\n" % (work, work))
            meet(listener, speaker)
            for number in range(100):
                speaker.publish(work, b"%d" % number)
            # One for each of both groups, and one for the plain subscription.
            told = [listener.next().data for _ in range(300)]
            equal(sorted(told), sorted([b"%d" % n for n in range(100)] * 3))
            # Members beside the publisher come first.
            own.send(b"SUB %s workers 2\r\n" % work)
            own.flush()
            for _ in range(50):
                speaker.publish(work, b"near")
            equal([own.next().data for _ in range(50)], [b"near"] * 50)
            equal([listener.next().data for _ in range(100)], [b"near"] * 100)
            meet(listener, speaker)
            equal(list(listener.kept) + list(own.kept), [])
            own.close()
            listener.close()


def test_order():
    count = 20_000
    with joined() as (far, near, _):
        for listener, speaker in both_ways(far, near):
            listener.subscribe("many", 2)
            meet(listener, speaker)
            speaker.send(b"".join(speaker.frame("many", b"%d" % n) for n in range(count)))
            equal([int(listener.next().data) for _ in range(count)], list(range(count)))


def test_interest_ends():
    with joined() as (far, near, _):
        listener, speaker = NatsClient(near.port()), NatsClient(far.port())
        listener.subscribe("gone", 2)
        listener.subscribe("gone", 3)
        meet(listener, speaker)
        listener.send(b"UNSUB 2\r\n")
        meet(listener, speaker)
        speaker.publish("gone", b"to the other")
        equal(listener.next().data, b"to the other")
        listener.send(b"UNSUB 3\r\n")
        meet(listener, speaker)
        equal(speaker.request("gone").status, b"503")


def test_after_a_cut():
    with joined() as (far, near, line):
        at_hub, at_spoke = NatsClient(far.port()), NatsClient(near.port())
        at_hub.subscribe("to.hub", 2)
        at_spoke.subscribe("to.spoke", 2)
        meet(at_hub, at_spoke)
        line.cut()
        near.wait_log("Leafnode connection closed")
        equal(at_spoke.request("to.hub").status, b"503")
        near.wait_log("Error trying to connect as leafnode")
        line.heal()
        near.wait_log(JOINED, 2)
        # Clients do nothing for it.
        meet(at_hub, at_spoke)
        at_spoke.publish("to.hub", b"again")
        equal(at_hub.next().data, b"again")
        meet(at_spoke, at_hub)
        at_hub.publish("to.spoke", b"again")
        equal(at_spoke.next().data, b"again")


def test_a_hub_that_comes_later():
    with alone() as (far, line):
        port, line.target = line.target, 1
        with ServerProcess(PIPIT, config=spoke_config(line.port)) as near:
            near.wait_log("Error trying to connect as leafnode")
            line.target = port
            near.wait_log(JOINED)
            meet(NatsClient(near.port()), NatsClient(far.port()))


def test_a_short_silence():
    """What was on its way arrives, and the link stays."""
    with joined() as (far, near, line):
        listener, speaker = NatsClient(near.port()), NatsClient(far.port())
        listener.subscribe("x", 2)
        meet(listener, speaker)
        accepted = line.accepted
        line.freeze()
        for number in range(100):
            speaker.publish("x", b"%d" % number)
        speaker.flush()
        line.heal()
        equal([int(listener.next().data) for _ in range(100)], list(range(100)))
        equal(line.accepted, accepted)


def test_who_am_i():
    """Both servers answer."""
    if is_older(10):
        raise Skipped("older servers do not know the request")
    with joined() as (far, near, _):
        client = NatsClient(near.port())
        meet(client, NatsClient(far.port()))
        inbox = client.new_inbox()
        client.publish("$SYS.REQ.USER.INFO", reply=inbox)
        told = [json.loads(client.answer(inbox).data) for _ in range(2)]
        equal(sorted(one["server"]["name"] for one in told), ["hub", "spoke"])


def test_a_hub_that_says_little():
    """It accepts the connection, and sends no INFO, or none that answers the login."""
    info = b'INFO {"server_id":"x","server_name":"x","client_id":7,"headers":true,"info_on_connect":true,"nonce":"n"}\r\n'
    ways = ((b"", "300ms", "timed out waiting for the hub's leaf node INFO"), (info, "60s", "Stale Leaf Node Connection - Closing"))
    for first, timeout, fault in ways:
        with socket.create_server(("127.0.0.1", 0)) as hub:
            config = spoke_config(hub.getsockname()[1], f', first_info_timeout: "{timeout}"')
            with ServerProcess(PIPIT, config=config) as near:
                connection, _ = hub.accept()
                with connection:
                    connection.sendall(first)
                    near.wait_log(fault)


def test_wrong_password():
    with alone() as (_, line):
        config = spoke_config(line.port).replace("app:app", "app:wrong")
        with ServerProcess(PIPIT, config=config) as spoke:
            spoke.wait_log(r'Leafnode Error "Authorization Violation"', 2)
            with NatsClient(spoke.port()) as client:
                client.subscribe("here", 2)
                client.publish("here", b"works")
                equal(client.next().data, b"works")


def test_wrong_port():
    with alone() as (far, __), ServerProcess(PIPIT, config=spoke_config(far.port())) as spoke:
        spoke.wait_log("attempted to connect to wrong port")


if __name__ == "__main__":
    tap(cases(globals()), at_once=4)
