#!/usr/bin/env python3
"""Proves that an outbox keeps working when its max_bytes does not fit into the store, or its client is closed.

    outbox_limits_test.py PIPIT [CASE]
"""

import contextlib
import json

from tests.leaf.external_test import JETSTREAM_HUB, add_stream, numbers
from tests.leaf.joined import PIPIT, alone, cases
from tests.leaf.outbox_test import OUTBOX, READY, backlog, edge_config, reload, start, state, store, wait_empty
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

NOT_APPLIED = r"WRN.*its max_bytes of \d+ is not applied"
ACCOUNTS = """
no_auth_user: app, system_account: SYS
accounts { SYS { users: [ { user: sys, password: sys } ] }, APP { jetstream: LIMITS, users: [ { user: app, password: app } ] } }
"""


def config_of(line, max_bytes="100M", max_file="256M", account="enabled"):
    config = edge_config(line, OUTBOX.replace("100M", max_bytes) + ", account: APP")
    return config.replace("256M", max_file) + ACCOUNTS.replace("LIMITS", account)


@contextlib.contextmanager
def offline_edge(**limits):
    with alone(JETSTREAM_HUB, PIPIT, rate=200_000) as (far, line):
        there = NatsClient(far.ready().port())
        add_stream(there, "telemetry", subjects=["telemetry.>"], duplicate_window=10**8)
        line.cut()
        with ServerProcess(PIPIT, config=config_of(line, **limits)) as near:
            yield near, NatsClient(near.port()), there, line


def max_bytes_of(client):
    return api(client, "STREAM.INFO.OUTBOX")["config"]["max_bytes"]


def check_delivery(here, there, line, count):
    line.heal()
    wait_empty(here)
    equal(numbers(there, "telemetry"), list(range(count)))


def test_max_bytes_above_a_limit():
    for limit in ({"max_file": "1M"}, {"account": "{ max_file: 1M }"}, {"account": "{ disk_max_stream_bytes: 1M }"}):
        with offline_edge(**limit) as (near, here, there, line):
            store(here, 0, 5)
            near.wait_log(NOT_APPLIED)
            wait_until(lambda: "is not applied" in str(near.json("/overviewz")["reasons"]))
            check_delivery(here, there, line, 5)


def test_a_full_store_refuses_and_deletes_nothing():
    with offline_edge(max_file="1M") as (_, here, there, line):
        answers = [json.loads(here.request("telemetry.a", b"%20000d" % n).data) for n in range(60)]
        stored = sum("error" not in answer for answer in answers)
        check(30 < stored < 45, stored, "messages are not three quarters of the store")
        check_delivery(here, there, line, stored)


def test_a_smaller_store_keeps_the_backlog():
    with offline_edge() as (near, here, there, line):
        for number in range(60):
            here.request("telemetry.a", b"%20000d" % number)
        near.stop()
        near.config.write_text(config_of(line, max_file="1M").replace("@DIR@", str(near.folder)))
        here = start(near)
        near.wait_log(NOT_APPLIED)
        equal(max_bytes_of(here), -1)
        check_delivery(here, there, line, 60)
        reload(near, config_of(line))
        wait_until(lambda: max_bytes_of(here) > 0 and "warning" not in state(near))


def test_a_reload_raises_max_bytes_above_the_store():
    with offline_edge(max_bytes="10K") as (near, here, there, line):
        near.wait_log(READY)
        store(here, 0, 5)
        reload(near, config_of(line, "2G"))
        near.wait_log(NOT_APPLIED)
        check_delivery(here, there, line, backlog(here, 5, 500))


def test_an_outbox_without_a_stream_reports_the_loss():
    with offline_edge(max_bytes="2G", account="{ max_bytes_required: true }") as (near, here, _, __):
        near.wait_log("its stream cannot be created: its max_bytes .* does not fit .* neither stored nor sent")
        check("Lower max_bytes" in state(near)["error"], state(near))
        wait_until(lambda: str(near.json("/overviewz")["reasons"]).count("Lower max_bytes") == 1)
        equal(here.request("telemetry.a").status, b"503")


def test_a_kicked_client_is_replaced():
    with offline_edge() as (near, here, there, line):
        operator = NatsClient(near.port(), user="sys", **{"pass": "sys"})
        done = backlog(here, 0, 3000)
        for kicks in (1, 2):
            near.wait_log(READY, kicks)
            if kicks == 2:
                line.heal()
                wait_until(lambda: state(near)["sent"] > 100)
            (cid,) = (each["cid"] for each in near.json("/connz")["connections"] if each.get("name") == "outbox OUTBOX")
            operator.request(f"$SYS.REQ.SERVER.{operator.info['server_id']}.KICK", json.dumps({"cid": cid}))
        near.wait_log(READY, 3)
        check_delivery(here, there, line, store(here, done, 5))
        equal([state(near).get("error"), state(near)["repeated"], near.stop()[0]], [None, 0, 0])


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
