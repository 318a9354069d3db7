#!/usr/bin/env python3
"""Proves that other servers join a Pipit as leaf nodes: a genuine nats-server, an older one, a Pipit, and a genuine one
behind that. Clients of all of them reach each other. All cases share these five servers.

    hub_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import contextlib
import itertools
import shutil
from collections import Counter

from tests.leaf.joined import (
    PIPIT,
    await_links,
    cases,
    genuine_spoke,
    leaf_port,
    meet,
    pipit_hub,
)
from tests.support.nats_client import Message, NatsClient, header_block
from tests.support.server_process import ServerProcess, equal, tap, wait_until

MIDDLE = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: middle, reactors: 2
leafnodes { listen: "127.0.0.1:-1", remotes [ { url: "nats://app:app@127.0.0.1:PORT" } ] }
"""
WORLD = {}


@contextlib.contextmanager
def world():
    """hub <- genuine, old, middle <- end"""
    with contextlib.ExitStack() as stack:
        hub = WORLD["hub"] = stack.enter_context(pipit_hub())
        port = leaf_port(hub)
        WORLD["genuine"] = stack.enter_context(genuine_spoke(port, "genuine"))
        # The older one that the system has, if there is one.
        binary = shutil.which("nats-server", path="/usr/sbin:/usr/bin")
        WORLD["old"] = stack.enter_context(genuine_spoke(port, "old", binary=binary))
        middle = WORLD["middle"] = stack.enter_context(ServerProcess(PIPIT, config=MIDDLE.replace("PORT", str(port))))
        WORLD["end"] = stack.enter_context(genuine_spoke(leaf_port(middle), "end"))
        await_links(hub, 3)
        await_links(middle, 2)
        yield


def pairs():
    """(listener, speaker) on each two servers, in both directions."""
    for one, other in itertools.permutations(WORLD, 2):
        with NatsClient(WORLD[one].port()) as listener, NatsClient(WORLD[other].port()) as speaker:
            yield listener, speaker


def test_messages():
    head = header_block([(b"a", b"1")])
    sent = [
        Message(b"x.y", b"", b"", b"plain"),
        Message(b"x.y", b"back", head, b"with reply and headers"),
        Message(b"x.z", b"", head, b""),
        Message(b"x.z", b"", b"", b"m" * (1 << 20)),
    ]
    for listener, speaker in pairs():
        # One message each, though two subscriptions match.
        listener.subscribe("x.*", 2)
        meet(listener, speaker)
        for m in sent:
            speaker.publish(m.subject, m.data, m.headers, m.reply)
        equal([listener.next() for _ in sent], sent)


def test_requests():
    for service, asker in pairs():
        service.subscribe("service", 2)
        meet(service, asker)
        for number in range(20):
            inbox = asker.new_inbox()
            asker.publish("service", b"%d" % number, reply=inbox)
            question = service.next()
            equal((question.data, question.reply), (b"%d" % number, inbox))
            service.publish(question.reply, b"answer")
            equal(asker.answer(inbox).data, b"answer")
        equal(asker.request("nobody").status, b"503")


def test_each_server_gets_a_message_once():
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(NatsClient(server.port())) for server in WORLD.values()]
        for client in clients:
            client.subscribe("all", 2)
        for one, other in itertools.permutations(clients, 2):
            meet(one, other)
        for number, client in enumerate(clients):
            client.publish("all", b"%d" % number)
        for client in clients:
            equal(sorted(client.next().data for _ in clients), [b"%d" % n for n in range(len(clients))])
        for one, other in itertools.permutations(clients, 2):
            meet(one, other)
        equal([list(client.kept) for client in clients], [[] for _ in clients])


def test_queue_groups():
    for turn, (listener, speaker) in enumerate(pairs()):
        # A server may not have heard yet that the members of the turn before are gone.
        work = b"work.%d" % turn
        for sid in (2, 3):
            listener.send(b"SUB %s workers %d\r\n" % (work, sid))
        listener.send(b"SUB %s others 4\r\nSUB %s 5\r\n" % (work, work))
        meet(listener, speaker)
        for number in range(50):
            speaker.publish(work, b"%d" % number)
        # One for each of both groups, and one for the plain subscription.
        told = [listener.next().data for _ in range(150)]
        equal(sorted(told), sorted([b"%d" % n for n in range(50)] * 3))
        with NatsClient(speaker.socket.getpeername()[1]) as own:
            # Members beside the publisher come first.
            own.send(b"SUB %s workers 2\r\n" % work)
            own.flush()
            for _ in range(20):
                speaker.publish(work, b"near")
            equal([own.next().data for _ in range(20)], [b"near"] * 20)
            equal([listener.next().data for _ in range(40)], [b"near"] * 40)


def test_a_group_on_two_leaf_nodes():
    """The hub chooses by the number of members: one on the first, three on the second."""
    with (
        NatsClient(WORLD["hub"].port()) as speaker,
        NatsClient(WORLD["genuine"].port()) as one,
        NatsClient(WORLD["old"].port()) as three,
    ):
        one.send(b"SUB jobs workers 2\r\n")
        three.send(b"SUB jobs workers 2\r\nSUB jobs workers 3\r\nSUB jobs workers 4\r\n")
        for client in (one, three):
            meet(client, speaker)
        count = 400
        for _ in range(count):
            speaker.publish("jobs", b"job")
        speaker.publish("end")
        speaker.flush()
        got = Counter()
        for name, client in (("one", one), ("three", three)):
            meet(client, speaker)
            got[name] = len(client.kept)
        equal(got.total(), count)
        equal(50 < got["one"] < 150, True)


def test_order():
    count = 20_000
    with NatsClient(WORLD["end"].port()) as listener, NatsClient(WORLD["genuine"].port()) as speaker:
        listener.subscribe("many", 2)
        meet(listener, speaker)
        speaker.send(b"".join(speaker.frame("many", b"%d" % n) for n in range(count)))
        equal([int(listener.next().data) for _ in range(count)], list(range(count)))


def leaf(server, name):
    # Older servers give neither name nor role.
    links = ({"name": name, "is_spoke": True, **link} for link in server.json("/leafz?subs=1")["leafs"])
    return next(link for link in links if link["name"] == name)


def test_interest_ends():
    """Each of the others is told, and what is left of the interest is that of the server itself."""
    hub = WORLD["hub"]
    with NatsClient(WORLD["end"].port()) as listener, NatsClient(hub.port()) as speaker:
        listener.subscribe("gone", 2)
        listener.subscribe("gone", 3)
        meet(listener, speaker)
        equal("gone" in leaf(hub, "middle")["subscriptions_list"], True)
        wait_until(lambda: "gone" in leaf(WORLD["genuine"], "hub")["subscriptions_list"])
        listener.send(b"UNSUB 2\r\n")
        meet(listener, speaker)
        speaker.publish("gone", b"to the other")
        equal(listener.next().data, b"to the other")
        listener.send(b"UNSUB 3\r\n")
        meet(listener, speaker)
        equal(speaker.request("gone").status, b"503")
        wait_until(lambda: "gone" not in leaf(WORLD["genuine"], "hub")["subscriptions_list"])


def test_leafz():
    roles = {name: leaf(WORLD["hub"], name)["is_spoke"] for name in ("genuine", "old", "middle")}
    equal(roles, dict.fromkeys(roles, False))
    equal([leaf(WORLD[name], "hub")["is_spoke"] for name in ("genuine", "middle")], [True, True])
    equal(leaf(WORLD["hub"], "genuine")["account"], "APP")
    equal(leaf(WORLD["hub"], "genuine")["in_msgs"] > 0, True)


if __name__ == "__main__":
    with world():
        tap(cases(globals()))
