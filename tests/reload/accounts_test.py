#!/usr/bin/env python3
"""Proves the corners of changing accounts that random_changes_test.py does not reach, and that the log says why a login is refused.

    accounts_test.py PIPIT [PART_OF_NAME...]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import contextlib
import json
import re
import sys
import threading

from tests.mqtt.device import Message
from tests.reload.tenants import Landlord, MqttVisitor, NatsVisitor, Tenant, account_key, retained
from tests.support.nats_client import NatsClient
from tests.support.server_process import (
    Client,
    ServerProcess,
    Skipped,
    await_link_interest,
    check,
    equal,
    genuine_server,
    tap,
    wait_until,
)
from tests.support.web_server import send

PIPIT = sys.argv[1]


def is_admitted(landlord, user, number=0):
    with contextlib.closing(NatsVisitor(landlord, number, user)) as visitor:
        return visitor.flush()


def case_an_older_jwt_replaces_no_newer_one():
    for way in ("memory", "full", "cache", "url"):
        with Landlord(PIPIT, way, {0: Tenant()}) as landlord:
            older = landlord.tokens[0]
            check(is_admitted(landlord, "ann"))
            landlord.define(0, Tenant(revoked={"ann"}))
            check("older" in landlord.announce(0, older)["description"])
            landlord.tokens[0] = older
            landlord.reload()
            equal([is_admitted(landlord, user) for user in ("ann", "ben")], [False, True])


def case_an_announcement_counts_before_the_first_login():
    for way in ("memory", "cache", "url"):
        with Landlord(PIPIT, way, {0: Tenant()}) as landlord:
            landlord.define(0, Tenant(revoked={"ann"}))
            equal([is_admitted(landlord, user) for user in ("ann", "ben")], [False, True])


def case_an_announcement_overtakes_a_fetch():
    with Landlord(PIPIT, "url", {0: Tenant()}) as landlord:
        landlord.system.flush()
        older, asked, announced = landlord.tokens[0], threading.Event(), threading.Event()

        def answer_late(handler):
            asked.set()
            announced.wait()
            send(handler, older.encode())

        landlord.answer = answer_late
        with contextlib.closing(NatsVisitor(landlord, 0, "ann")) as ann:
            wait_until(asked.is_set)
            landlord.define(0, Tenant(revoked={"ann"}))
            announced.set()
            check(not ann.flush())


def case_other_terms_of_a_signing_key_disconnect():
    with Landlord(PIPIT, "full", {0: Tenant()}) as landlord:
        ann, ben = (NatsVisitor(landlord, 0, user) for user in ("ann", "ben"))
        check(ann.flush() and ben.flush())
        landlord.define(0, Tenant(more={"template": {"subs": 5}}))
        equal([ann.flush(), ben.flush()], [True, False])
        landlord.server.wait_log("authentication error.*: the scope of its signing key has changed")


def case_a_will_has_the_present_rights():
    with Landlord(PIPIT, "full", {0: Tenant()}) as landlord, landlord.boss(0) as boss:
        boss.subscribe("*")
        boss.flush()
        delay = [(0x18, 3600)]
        for topic, client_id in (("a", "lost"), ("a", "later")):
            landlord.device(0, "ann", client_id, will=Message(topic, b"gone"), will_properties=delay,
                            properties=[(0x11, 3600)], clean=False).close()
        wait_until(lambda: landlord.server.json("/varz")["connections"] == 2)
        # A clean start ends the session, and so publishes its will.
        for client_id, allowed, expected in (("lost", {"b"}, []), ("later", {"a", "b"}, [b"a"])):
            landlord.define(0, Tenant(publish={"ann": allowed, "ben": set()}))
            landlord.device(0, "ann", client_id).close()
            boss.flush()
            equal([message.subject for message in boss.kept], expected)


def case_a_link_announces_the_mappings_of_a_new_jwt():
    with Landlord(PIPIT, "full", {0: Tenant()}) as landlord, landlord.boss(0) as boss:
        tenant = Tenant(publish={"ann": {"a", "new"}, "ben": set()})
        landlord.define(0, tenant)
        with landlord.leaf_node(PIPIT, 0) as node, NatsClient(node.ready().port()) as far:
            far.subscribe("flow")
            await_link_interest(landlord.server, "flow")
            boss.subscribe("a")
            tenant.more = {"nats": {"mappings": {"new": [{"subject": "a"}]}}}
            landlord.define(0, tenant)
            boss.publish("flow")
            far.next()
            far.publish("new")
            equal(boss.next().subject, b"a")


def case_a_nats_server_stays_linked_when_it_may_publish_more():
    if not genuine_server():
        raise Skipped("there is no nats-server")
    with (Landlord(PIPIT, "reload", {0: Tenant()}) as landlord, landlord.boss(0) as boss,
          landlord.leaf_node(genuine_server(), 0) as node, NatsClient(node.ready().port()) as far):
        far.subscribe("flow")
        boss.subscribe("b")
        await_link_interest(landlord.server, "flow")
        landlord.define(0, Tenant(publish={"ann": {"a", "b"}, "ben": set()}))
        boss.publish("flow")
        far.next()
        far.publish("b")
        equal(boss.next().subject, b"b")
        equal(len(re.findall("Leafnode connection created", landlord.server.stop()[1])), 1)


def case_a_later_account_inherits_nothing_from_memory():
    for way in ("reload", "full"):
        for has_jetstream in (False, True):
            with Landlord(PIPIT, way, {0: Tenant(jetstream=has_jetstream)}) as landlord:
                panel = landlord.device(0, "boss", "panel", clean=False, properties=[(0x11, 3600)])
                panel.subscribe("door/#", "$share/team/jobs", qos=1)
                panel.publish("door/code", "1234", 1, retain=True)
                with landlord.boss(0) as boss:
                    boss.request("$JS.API.STREAM.CREATE.M", '{"name":"M","storage":"memory"}')
                landlord.remove(0)
                landlord.define(0, Tenant(jetstream=has_jetstream))
                with landlord.boss(0) as boss:
                    check(b'"error"' in boss.request("$JS.API.STREAM.INFO.M").data)
                panel = landlord.device(0, "boss", "panel", clean=False)
                panel.subscribe("door/#")
                equal([bool(panel.session_present), bool(retained(panel, "door"))], [has_jetstream] * 2)


def case_an_account_is_removed_while_devices_work():
    with Landlord(PIPIT, "reload", {}) as landlord:
        for _ in range(10):
            landlord.define(0, Tenant())
            devices = [landlord.device(0, "boss", f"d{number}", clean=False, properties=[(0x11, 3600)],
                                       will=Message("work", b"gone", 1, True)) for number in range(4)]
            for device in devices:
                device.ask_to_subscribe("work", "$share/team/work", qos=2)
                for number in range(40):
                    device.publish("work", "x", 1 + number % 2, retain=number % 3 == 0, wait=False)
            landlord.remove(0)
            for device in devices:
                device.close()
        wait_until(lambda: landlord.server.json("/varz")["memory"]["held_by"]["mqtt"] == 0)
        equal(landlord.server.stop()[0], 0)


def case_removed_accounts_give_their_memory_back():
    count, rounds = 100, 8
    with Landlord(PIPIT, "reload", {}, more="memory_limit: 64MB") as landlord:
        at_start = landlord.ledger()
        for first in range(0, count * rounds, count):
            landlord.tenants = {number: Tenant() for number in range(first, first + count)}
            landlord.reload()
            with contextlib.closing(MqttVisitor(landlord, first, "ann")) as device:
                check(device.flush())
        landlord.remove(*landlord.tenants)
        landlord.await_ledger(at_start)


def case_account_purge_is_refused():
    with Landlord(PIPIT, "full", {0: Tenant()}) as landlord:
        answer = landlord.system.request(f"$JS.API.ACCOUNT.PURGE.{account_key(0).public}")
        equal(json.loads(answer.data)["error"]["err_code"], 10039)


def case_the_log_says_why_a_login_is_refused():
    config = """listen: "127.0.0.1:-1", authorization { users: [
        { user: ann, password: hunter1 }, { user: page, password: hunter1, connection_types: [WEBSOCKET] } ] }"""
    with ServerProcess(PIPIT, config=config) as server:
        for login, why in (({"user": "ann", "pass": "hunter2"}, "the password is wrong"),
                           ({"user": "ann"}, "the client sent no password"),
                           ({"user": "page", "pass": "hunter1"}, "the user may not use this connection type"),
                           ({"user": "eve", "pass": "hunter1"}, "there is no such user"),
                           ({"auth_token": "hunter1"}, "the client sent no user name")):
            equal(Client(server.ready().port(), **login).line(), "-ERR 'Authorization Violation'")
            server.wait_log(f"authentication error.*: {why}\n")
        check("hunter" not in server.stop()[1])


CASES = [(name[5:].replace("_", " "), case) for name, case in list(globals().items()) if name.startswith("case_")]
tap([(name, case) for name, case in CASES if all(word in name for word in sys.argv[2:])], at_once=2)
