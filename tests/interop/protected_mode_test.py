#!/usr/bin/env python3
"""Proves that clients and leaf nodes with their default settings keep reconnecting while protected mode refuses them, and
return when the operator opens the port. It runs in a network namespace of its own, where all ports are free.

    protected_mode_test.py PIPIT OWN_READER [LIBNATS_READER]

The clients are the readers of hostile_bytes_test.py.
"""

import contextlib
import itertools
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from tests.support import own_network
from tests.support.own_network import SERVER
from tests.support.server_process import ServerProcess, beside_genuine, check, tap, wait_until

PIPIT, OWN_READER = sys.argv[1:3]
READERS = Path(__file__).with_name("readers")
PYTHON = Path(__file__).parents[2] / "build/clients/bin/python"
OPEN, REFUSAL = ("-a", "0.0.0.0"), "serves only loopback"
PORTS = itertools.count(4000)
REFUSALS = 3  # official clients give up after two login errors


def survives_protected_mode(config: str, is_back: Callable[[ServerProcess], object]) -> None:
    with ServerProcess(PIPIT, config, OPEN) as server:
        wait_until(lambda: is_back(server))
    with ServerProcess(PIPIT, config) as server:
        for count in range(REFUSALS):
            server.wait_log(f"authentication error.*{REFUSAL}", count + 1)
    with ServerProcess(PIPIT, config, OPEN) as server:
        wait_until(lambda: is_back(server))


def a_client_returns(command: Sequence[str | Path], scheme: str, port: int) -> None:
    config = f"port: {port}" if scheme == "nats" else f"port: -1, websocket {{ port: {port}, no_tls: true }}"
    config += ", http_port: -1"
    words = [*command, f"{scheme}://{SERVER}:{port}", "orders"]
    with ServerProcess(PIPIT, config) as server:
        server.ready()
        with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as first:
            is_told = any(REFUSAL in line for line in first.stdout or ())
            first.kill()  # nats-py repeats its first connect
        check(is_told, "the first connect does not show the cause")
    with contextlib.ExitStack() as stack:
        readers: list[subprocess.Popen[bytes]] = []

        def is_subscribed(server: ServerProcess) -> object:
            server.ready()
            if not readers:
                quiet = subprocess.DEVNULL
                readers.append(stack.enter_context(subprocess.Popen(words, stdin=subprocess.PIPE, stdout=quiet, stderr=quiet)))
                stack.callback(readers[0].kill)
            return server.json("/subsz?subs=1&test=orders").get("subscriptions_list")

        survives_protected_mode(config, is_subscribed)


def a_leaf_node_returns(program: str, port: int) -> None:
    remote = f'leafnodes {{ remotes: [ {{ url: "nats://{SERVER}:{port}" }} ] }}'
    with ServerProcess(program, f'listen: "127.0.0.1:-1", {remote}') as leaf:
        config = f"port: -1, http_port: -1, leafnodes {{ port: {port}, no_advertise: true }}"
        survives_protected_mode(config, lambda hub: hub.ready().json("/leafz")["leafs"])
        leaf.wait_log(f"Protected Mode: .*{REFUSAL}")


def main() -> None:
    has_go = bool(os.environ.get("PIPIT_TEST_GO"))
    if has_go:  # the new namespace cannot download modules
        subprocess.run(["go", "mod", "download"], cwd=READERS, check=True)
    own_network.enter()
    with tempfile.TemporaryDirectory(prefix="pipit-readers-") as folder:
        commands: dict[str, list[str | Path]] = {"nats.js": ["node", READERS / "reader.mjs"], "Pipit's client": [OWN_READER]}
        if has_go:
            subprocess.run(["go", "build", "-buildvcs=false", "-o", folder, "."], cwd=READERS, check=True)
            commands["nats.go"] = [Path(folder) / "reader"]
        if PYTHON.exists():
            commands["nats-py"] = [PYTHON, READERS / "reader.py"]
        if len(sys.argv) > 3:
            commands["nats.c"] = [sys.argv[3]]
        cases = [(name, partial(a_client_returns, command, "nats", next(PORTS))) for name, command in commands.items()]
        cases.append(("nats.js over WebSocket", partial(a_client_returns, commands["nats.js"], "ws", next(PORTS))))
        for name, program in zip(("Pipit", "nats-server"), beside_genuine(PIPIT, 9), strict=False):
            cases.append((f"a leaf node of {name}", partial(a_leaf_node_returns, program, next(PORTS))))
        tap(cases, at_once=len(cases))


if __name__ == "__main__":
    main()
