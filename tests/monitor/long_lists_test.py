#!/usr/bin/env python3
"""Proves that lists of monitoring are whole and in order although the reactors copy them in many turns, and that the longest
turn is shown.

    long_lists_test.py PIPIT
"""
import json
import re
import sys

from tests.support.nats_client import NatsClient
from tests.support.server_process import Client, ServerProcess, check, equal, tap, wait_until

CONFIG = """listen: "127.0.0.1:-1", http: "127.0.0.1:-1", reactors: 2, system_account: SYS, no_auth_user: app
authorization { timeout: 60 }
accounts { APP { users: [{ user: app, password: pw }] }, SYS { users: [{ user: admin, password: pw }] } }"""
MANY, CLIENTS = 5000, 600


def with_subscriptions(server, count):
    client = Client(server.port(), name=str(count))
    client.send("\r\n".join(f"SUB s.{sid:04} {sid:04}" for sid in range(count)))
    client.flush()
    return client


def subscriptions_and_connections():
    with ServerProcess(sys.argv[1], CONFIG).ready() as server:
        clients = [with_subscriptions(server, count) for count in [MANY] + [1] * CLIENTS]
        subjects = [f"s.{sid:04}" for sid in range(MANY)]
        page = server.json(f"/subsz?subs=1&acc=APP&offset={MANY - 2}&limit=4")
        equal(page["total"], MANY + CLIENTS)
        equal([each["subject"] for each in page["subscriptions_list"]], subjects[-2:] + subjects[:1] * 2)
        page = server.json("/connz?subs=1&sort=subs&limit=3")
        equal(page["total"], len(clients))
        equal([each["subscriptions_list"] for each in page["connections"]], [subjects, subjects[:1], subjects[:1]])
        with NatsClient(server.port(), user="admin", **{"pass": "pw"}) as admin:
            answer = json.loads(admin.request("$SYS.REQ.ACCOUNT.APP.CONNZ", "{}").data)["data"]
        equal([each["cid"] for each in answer["connections"]], [each.info["client_id"] for each in clients])
        equal(server.stop()[0], 0)


def the_longest_turn():
    with ServerProcess(sys.argv[1], CONFIG).ready() as server:
        with_subscriptions(server, 100)
        text = server.get("/metrics")[2]
        seconds = re.search(r"^pipit_reactor_longest_turn_seconds\{.*\} (.*)", text, re.MULTILINE)[1]
        check(float(seconds) > 0)
        wait_until(lambda: server.json("/overviewz")["longest_turn_us"] >= round(float(seconds) * 1e6))


tap([(case.__name__.replace("_", " "), case) for case in (subscriptions_and_connections, the_longest_turn)])
