#!/usr/bin/env python3
"""Proves that a Pipit stays part of a genuine cluster of three servers over bad lines: cut, frozen, slow, and with one
server of the cluster gone. hub_cluster.py runs the cluster.

    cluster_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import contextlib
import json
import os
import subprocess
import sys
from pathlib import Path

from tests.leaf.joined import JOINED, PIPIT, meet
from tests.support.nats_client import NatsClient
from tests.support.server_process import (
    ServerProcess,
    Skipped,
    equal,
    genuine_server,
    tap,
)

SPOKE = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: NAME
leafnodes { ping_interval: "1s", ping_max: 2, remotes [ { url: "nats://app:app@127.0.0.1:PORT" MORE } ] }
"""


class Cluster:
    """The hub, and commands for it: cut, freeze, delay MS, heal, stop N, start N."""

    def __init__(self, *args):
        script = str(Path(__file__).with_name("hub_cluster.py"))
        # pylint: disable-next=consider-using-with
        self.process = subprocess.Popen(
            [sys.executable, script, *args],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env={**os.environ, "NATS_SERVER": genuine_server()},
        )
        self.places = json.loads(self.process.stdout.readline() or "{}")
        if not self.places:
            raise AssertionError("the cluster did not start")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.stdin.close()
        self.process.wait(30)
        self.process.stdout.close()

    def do(self, command):
        self.process.stdin.write(command + "\n")
        self.process.stdin.flush()
        equal(json.loads(self.process.stdout.readline()), {"done": command})

    def client(self, number=1, user="app"):
        return NatsClient(self.places["clients"][number - 1], user=user, **{"pass": user})


@contextlib.contextmanager
def spoke(cluster, name, more=""):
    config = SPOKE.replace("NAME", name).replace("PORT", str(cluster.places["leaf"])).replace("MORE", more)
    with ServerProcess(PIPIT, config=config) as server:
        server.wait_log(JOINED)
        yield server


def both_ways(here, there):
    meet(here, there)
    meet(there, here)


def check_the_whole_cluster(cluster):
    """The leaf node is connected to the first server, and reaches clients of the third."""
    with spoke(cluster, "whole") as server, NatsClient(server.port()) as here, cluster.client(3) as there:
        both_ways(here, there)


def check_a_cut(cluster):
    with spoke(cluster, "cut") as server, NatsClient(server.port()) as here, cluster.client() as there:
        here.subscribe("kept")
        both_ways(here, there)
        cluster.do("cut")
        server.wait_log("Leafnode connection closed")
        equal(here.request("service").status, b"503")
        cluster.do("heal")
        server.wait_log(JOINED, 2)
        both_ways(here, there)
        there.publish("kept", b"1")
        equal(here.next().data, b"1")


def check_a_frozen_line(cluster):
    """The leaf node notices it by itself, and comes back over another connection."""
    with spoke(cluster, "frozen") as server, NatsClient(server.port()) as here, cluster.client() as there:
        both_ways(here, there)
        cluster.do("freeze")
        server.wait_log("Stale Connection")
        cluster.do("heal")
        server.wait_log(JOINED, 2)
        both_ways(here, there)


def check_a_slow_line(cluster):
    """A round trip takes 2 s. The hub gives up before the first CONNECT arrives, and takes the second one."""
    cluster.do("delay 1000")
    try:
        with spoke(cluster, "slow") as server, NatsClient(server.port()) as here, cluster.client() as there:
            both_ways(here, there)
    finally:
        cluster.do("heal")


def check_another_server(cluster):
    """The cluster names its other servers. The leaf node joins one of them when its own is gone."""
    with spoke(cluster, "moves") as server, NatsClient(server.port()) as here, cluster.client(3) as there:
        both_ways(here, there)
        cluster.do("stop 1")
        server.wait_log(JOINED, 2)
        both_ways(here, there)
        cluster.do("start 1")


def check_lame_duck(cluster):
    """The server in use closes the link when its grace period is over, and the leaf node joins another one."""
    with spoke(cluster, "ducks") as server, NatsClient(server.port()) as here, cluster.client(3) as there:
        both_ways(here, there)
        equal(server.json("/leafz")["leafs"][0]["name"], "hub1")
        cluster.do("ldm 1")
        server.wait_log(JOINED + r'.*"hub[23]"')
        both_ways(here, there)
        cluster.do("stop 1")
        cluster.do("start 1")


def main():
    if not genuine_server():
        tap([("cluster", lambda: (_ for _ in ()).throw(Skipped("there is no nats-server")))])
        return
    with Cluster() as cluster, Cluster("--gossip") as gossip:
        checks = {
            "the whole cluster": lambda: check_the_whole_cluster(cluster),
            "a cut": lambda: check_a_cut(cluster),
            "a frozen line": lambda: check_a_frozen_line(cluster),
            "a slow line": lambda: check_a_slow_line(cluster),
            "lame duck": lambda: check_lame_duck(gossip),
            "another server": lambda: check_another_server(gossip),
        }
        tap([(name, check) for name, check in checks.items() if not sys.argv[2:] or name in sys.argv[2:]])


if __name__ == "__main__":
    main()
