#!/usr/bin/env python3
"""Servers whose system accounts are linked count each other: the tool `nats` waits for that many answers to a ping.

server_count_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import json
from functools import partial

from tests.leaf.joined import PIPIT, leaf_port, meet
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, Skipped, equal, genuine_server, tap, wait_until

CONFIG = """
listen: "127.0.0.1:-1", server_name: %s
accounts { SYS { users: [ { user: sys, password: sys } ] } }
system_account: SYS
leafnodes { %s }
"""


def start(kind, name, leafnodes):
    if kind == "pipit":
        return ServerProcess(PIPIT, config=CONFIG % (name, leafnodes) + "reactors: 2")
    if not genuine_server():
        raise Skipped("there is no nats-server")
    return ServerProcess(genuine_server(), config=CONFIG % (name, leafnodes))


def admin(server):
    return NatsClient(server.ready().port(), user="sys", **{"pass": "sys"})


def count(client):
    answer = client.request(f"$SYS.REQ.SERVER.{client.info['server_id']}.STATSZ")
    return json.loads(answer.data)["statsz"]["active_servers"]


def counted(hub_kind, edge_kind):
    with start(hub_kind, "hub", 'listen: "127.0.0.1:-1", no_advertise: true') as hub:
        remote = f'remotes [ {{ account: SYS, url: "nats://sys:sys@127.0.0.1:{leaf_port(hub)}" }} ]'
        with start("pipit", "first", remote) as first, start(edge_kind, "second", remote) as second:
            # An edge reports without a client in its own system account.
            at_hub = admin(hub)
            wait_until(lambda: count(at_hub) == 3)
            at_first, at_second = admin(first), admin(second)
            wait_until(lambda: count(at_first) == count(at_second) == 3)
            listener = admin(hub)
            listener.subscribe("$SYS.SERVER.*.SHUTDOWN")
            meet(listener, at_first)
            first.stop()
            equal(json.loads(listener.next().data)["name"], "first")
            wait_until(lambda: count(at_hub) == count(at_second) == 2)


if __name__ == "__main__":
    KINDS = [("genuine", "pipit"), ("pipit", "genuine"), ("pipit", "pipit")]
    tap([(f"{hub} hub, pipit edge and {edge} edge", partial(counted, hub, edge)) for hub, edge in KINDS], at_once=3)
