#!/usr/bin/env python3
"""Proves that a confirmed change of accounts, users and rights has taken effect whole: the server admits, refuses and serves as one that
was started with the new definitions on a copy of its store. Meanwhile messages flow, and no client whose rights have stayed or grown
loses one. MQTT clients subscribe only once, and offline sessions keep their messages. When all accounts are removed, the ledger is back at its start.

    random_changes_test.py PIPIT [STEPS [FIRST_SEED LAST_SEED]]
"""

import contextlib
import copy
import functools
import json
import random
import sys
import threading

from tests.reload.tenants import SUBJECTS, USERS, VISITORS, WAYS, Landlord, Tenant, retained
from tests.support.nats_client import NatsClient
from tests.support.seeds import choose_seed
from tests.support.server_process import Missing, attempts, check, equal, tap

PIPIT = sys.argv[1]
STEPS = int(sys.argv[2]) if len(sys.argv) > 2 else 6
SEEDS = range(int(sys.argv[3]), int(sys.argv[4]) + 1) if len(sys.argv) > 4 else [choose_seed()]
# The first has a leaf node, and is never removed. Only the last is ever without JetStream, as it is at the beginning.
NUMBERS = LINKED, STORING, SWITCHING = 0, 1, 2


def taken(client, subjects):
    client.flush()
    seen = [message.subject.decode() for message in client.kept]
    client.kept.clear()
    return [subject for subject in seen if subject in subjects]


def api(client, endpoint, body=""):
    return json.loads(client.request(f"$JS.API.{endpoint}", body).data)


class Crowd(contextlib.ExitStack):
    """The clients of a server, which stay as long as it lets them."""

    def __init__(self, landlord):
        super().__init__()
        self.landlord = landlord
        self.bosses, self.visitors = {}, {}

    def boss(self, number):
        if number not in self.bosses:
            boss = self.bosses[number] = self.enter_context(self.landlord.boss(number))
            for sid, subject in enumerate((*SUBJECTS, "fence"), 2):
                boss.subscribe(subject, sid)
            boss.flush()
        return self.bosses[number]

    def visitor(self, number, user, kind):
        """None if it is refused."""
        if (number, user, kind) not in self.visitors:
            visitor = self.enter_context(contextlib.closing(kind(self.landlord, number, user)))
            if not visitor.flush():
                return None
            visitor.subscribe("flow")
            self.visitors[number, user, kind] = visitor
        return self.visitors[number, user, kind]

    def rights(self, number, visitor):
        boss = self.boss(number)
        for subject in SUBJECTS:
            visitor.subscribe(subject)
        taken(boss, ())
        for subject in (*SUBJECTS, "old"):
            visitor.publish(subject)
        check(visitor.flush())
        sent = taken(boss, SUBJECTS)
        if visitor.got is None:
            return sent, None
        for subject in SUBJECTS:
            boss.publish(subject, "boss")
        boss.flush()
        check(visitor.flush())
        return sent, [subject for subject, payload in visitor.got if payload == b"boss"]

    def stored(self, number):
        info = api(self.boss(number), "STREAM.INFO.ORDERS")
        seen = [info.get("error", {}).get("err_code"), info.get("state", {}).get("messages")]
        if not self.landlord.tenants[number].jetstream:
            return seen  # MQTT is in memory, which a restart loses
        with contextlib.closing(self.landlord.device(number, "boss", "sleeper", clean=False, properties=[(0x11, 3600)])) as device:
            device.subscribe("kept/#", qos=1)
            seen += [bool(device.session_present), retained(device, "kept")]
        return [*seen, self.backlog(number)]

    def offline_session(self, number):
        return self.landlord.device(number, "ann", "offline", clean=False, properties=[(0x11, 3600)])

    def backlog(self, number):
        """What the offline session gets of its earlier messages, and of a new one on each subject."""
        if "ann" in self.landlord.tenants[number].revoked:
            return None
        with contextlib.closing(self.landlord.device(number, "boss")) as boss:
            for subject in SUBJECTS:
                equal(boss.publish(subject, "queued", 1), 0)
            device = self.offline_session(number)
            device.subscribe(*SUBJECTS, "flow", qos=1)
            boss.publish("flow", "end", 1)
        got = list(iter(lambda: device.next()[:2], ("flow", b"end")))
        device.unsubscribe("flow")  # a write, after which the store also has the acknowledgements
        device.goodbye()
        return got

    def look(self):
        """All that clients can find out."""
        seen = {}
        for number in NUMBERS:
            for user in USERS:
                for kind in VISITORS:
                    if visitor := self.visitor(number, user, kind):
                        check(visitor.flush())
                        if visitor.got:
                            visitor.got.clear()
                    seen[number, user, kind.__name__] = visitor and self.rights(number, visitor)
            if number in self.landlord.tenants:
                seen[number] = self.stored(number)
        return seen

    def store(self, number, step):
        boss = self.boss(number)
        if "error" not in api(boss, "STREAM.CREATE.ORDERS", '{"name":"ORDERS"}'):
            check(b'"seq"' in boss.request("ORDERS", "x").data)
        with contextlib.closing(self.landlord.device(number, "boss")) as device:
            equal(device.publish(f"kept/{step}", "x", 1, retain=True), 0)
            equal(device.publish("a", f"before {step}", 1), 0)


class LeafNode:
    """Its client has subscribed to everything once, so the link has to announce what new rights allow."""

    def __init__(self, client, boss):
        self.client, self.boss = client, boss
        for sid, subject in enumerate((*SUBJECTS, "flow"), 2):
            client.subscribe(subject, sid)

    def meet(self, tag):
        """A message in each direction, after which all earlier ones have arrived."""
        for source, target, subject in ((self.boss, self.client, "flow"), (self.client, self.boss, "fence")):
            for _ in attempts():
                source.publish(subject, tag)
                source.flush()
                target.flush()
                if any(message.data == tag.encode() and message.subject == subject.encode() for message in target.kept):
                    break
            else:
                raise Missing(f"no {subject} crosses the link")

    def rights(self, step):
        self.meet(f"before {step}")
        found = []
        for source, target in ((self.client, self.boss), (self.boss, self.client)):
            for subject in SUBJECTS:
                source.publish(subject, f"{id(source)} {step}")
            source.flush()
            self.meet(f"after {id(source)} {step}")
            found.append([m.subject.decode() for m in target.kept if m.data == f"{id(source)} {step}".encode()])
        self.client.kept.clear()
        return found


@contextlib.contextmanager
def flowing(bosses):
    """Publishes numbered messages in each account while the block runs. Yields the list of their payloads."""
    sent, ended = [], threading.Event()

    def publish():
        sent.append(b"#%d" % len(sent))
        for boss in bosses:
            boss.publish("flow", sent[-1])
        for boss in bosses:
            boss.flush()

    def run():
        while not ended.wait(0.002):
            publish()

    thread = threading.Thread(target=run)
    publish()
    thread.start()
    try:
        yield sent
    finally:
        ended.set()
        thread.join()
    publish()


def changed(chance, number, tenant):
    tenant = copy.deepcopy(tenant)
    for _ in range(chance.randint(1, 3)):
        user = chance.choice(USERS)
        kind = chance.choice(("grow", "grow", "grow", "shrink", "revoke", "map", "jetstream"))
        rights = chance.choice((tenant.publish, tenant.subscribe))[user]
        if kind == "grow":
            rights.add(chance.choice(SUBJECTS))
        elif kind == "shrink" and rights:
            rights.remove(chance.choice(sorted(rights)))
        elif kind == "revoke":
            tenant.revoked ^= {user}
        elif kind == "map":
            tenant.old_is = chance.choice(SUBJECTS)
        elif number == SWITCHING:
            tenant.jetstream = not tenant.jetstream
    return tenant


def take_step(chance, landlord, crowd, leaf, step, planned=None):
    """`planned`: the next definition of SWITCHING, in place of a random change."""
    number = SWITCHING if planned else chance.choice(NUMBERS)
    before = landlord.tenants.get(number)
    removes = not planned and before and number != LINKED and landlord.way != "url" and chance.random() < 0.4
    after = None if removes else planned or changed(chance, number, before or Tenant())
    if before:
        crowd.store(number, step)
    if removes and chance.random() < 0.5:
        for name in api(crowd.boss(number), "STREAM.NAMES").get("streams") or ():
            api(crowd.boss(number), f"STREAM.DELETE.{name}")
    if removes:
        del crowd.bosses[number]
    with flowing(list(crowd.bosses.values())) as sent:
        if removes:
            landlord.remove(number)
        else:
            landlord.define(number, after)

    for (of, user, kind), visitor in list(crowd.visitors.items()):
        stays = of != number or (after is not None and user not in after.revoked)
        check(visitor.flush() == stays, "step", step, of, user, kind.__name__, "should stay:", stays)
        if not stays:
            del crowd.visitors[of, user, kind]
        elif visitor.got is not None:
            equal([payload for subject, payload in visitor.got if subject == "flow" and payload.startswith(b"#")], sent)
    if number != LINKED or (before.publish["ann"] <= after.publish["ann"] and before.subscribe["ann"] <= after.subscribe["ann"]):
        leaf.meet(f"flow {step}")
        equal([message.data for message in leaf.client.kept if message.data.startswith(b"#")], sent)
    linked = landlord.tenants[LINKED]
    equal(leaf.rights(step), [sorted(linked.publish["ann"]), sorted(linked.subscribe["ann"])])

    with landlord.started_anew() as anew, Crowd(anew) as newcomers:
        seen, expected = crowd.look(), newcomers.look()
    equal({key: (seen[key], value) for key, value in expected.items() if seen[key] != value}, {})
    for of, tenant in landlord.tenants.items():
        for user in set(USERS) - tenant.revoked:
            equal(seen[of, user, "MqttVisitor"][1], sorted(tenant.subscribe[user]))
    return seen


def take_planned_steps(chance, landlord, crowd, leaf):
    """A permission is removed. Then it returns, and JetStream is switched on."""
    device = crowd.offline_session(SWITCHING)
    device.subscribe("a", qos=1)
    device.goodbye()
    take_step(chance, landlord, crowd, leaf, "less", Tenant(jetstream=False, subscribe={user: set() for user in USERS}))
    *_, kept, backlog = take_step(chance, landlord, crowd, leaf, "more", Tenant())[SWITCHING]
    equal(kept, ["kept/less", "kept/more"])
    equal((backlog[0], backlog[-1]), (("a", b"before less"), ("a", b"queued")))


def run(way, seed):
    chance = random.Random(f"{way} {seed}")
    with Landlord(PIPIT, way, {}, more="memory_limit: 256MB") as landlord:
        if landlord.system:
            landlord.system.flush()
        at_start = landlord.ledger()
        for number in NUMBERS:
            landlord.define(number, Tenant(jetstream=number != SWITCHING))
        with Crowd(landlord) as crowd, landlord.leaf_node(PIPIT, LINKED) as node, NatsClient(node.ready().port()) as client:
            leaf = LeafNode(client, crowd.boss(LINKED))
            leaf.meet("first")
            crowd.look()
            take_planned_steps(chance, landlord, crowd, leaf)
            for step in range(STEPS):
                take_step(chance, landlord, crowd, leaf, step)
            if way == "url":
                return
            landlord.remove(*landlord.tenants)
        landlord.await_ledger(at_start)
        equal(landlord.server.stop()[0], 0)


tap([(f"{way}, seed {seed}", functools.partial(run, way, seed)) for seed in SEEDS for way in WAYS], at_once=2)
