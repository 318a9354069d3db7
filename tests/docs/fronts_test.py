#!/usr/bin/env python3
"""Runs docs/examples/fronts ("More than one machine" in LEAF_NODES) in a copy of this machine (sandbox.py): three fronts behind
nginx before a cluster of three. A front is killed while messages flow, and its pages have to get all of them.

    fronts_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""
import contextlib
import json
import os
import select
import shlex
import shutil
import socket
import subprocess
import sys
import urllib.request
from pathlib import Path

from tests.docs.operating_test import AS_A_PAGE, BACK_END, INTEROP, install, make_certificates, needs, run, running
from tests.docs.sandbox import run_inside
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, attempts, check, equal, genuine_server, tap, wait_until

HUBS, FRONTS = ["nats1", "nats2", "nats3"], ["front1", "front2", "front3"]
PAGES = 6


@contextlib.contextmanager
def machine(name, *command):
    """A server with the variables and the /var/lib of its own machine."""
    script = f"mount -t tmpfs tmpfs /var/lib && exec {shlex.join(command)}"
    variables = {"NAME": name, "MONITOR": f'"{name}:8222"'}
    with subprocess.Popen(["unshare", "--mount", "sh", "-c", script], env=os.environ | variables) as process:
        try:
            yield process
        finally:
            process.kill()


def status(name, path):
    """A monitoring page; empty while the server does not answer with 200."""
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{name}:8222/{path}") as page:
            return json.load(page)
    except OSError:
        return {}


def insist(subject, body):
    """Repeats a request until the cluster has elected the leaders that it needs."""
    for _ in attempts():
        with contextlib.suppress(OSError), socket.create_connection((HUBS[0], 4222), 2) as line:
            answer = NatsClient(0, line, **BACK_END).request(subject, json.dumps(body))
            if answer.data and "error" not in json.loads(answer.data):
                return
    raise AssertionError(f"the cluster does not answer {subject}")


def pages_miss_nothing():
    needs(genuine_server(), "nginx", "node")
    for name in "nats-server.conf", "pipit.conf", "nginx.conf":
        install(f"fronts/{name}", "LEAF_NODES")
    with contextlib.ExitStack() as stack:
        for name in HUBS:
            stack.enter_context(machine(name, shutil.which(genuine_server()), "-c", "/etc/nats-server.conf"))
        insist("$JS.API.STREAM.CREATE.CHAT", {"name": "CHAT", "subjects": ["chat.>"], "num_replicas": 3})
        for name in (f"page{number}" for number in range(PAGES)):
            config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": 2 * 10**9}
            insist(f"$JS.API.CONSUMER.DURABLE.CREATE.CHAT.{name}", {"stream_name": "CHAT", "config": config})
        fronts = {name: stack.enter_context(machine(name, "pipit", "-c", "/etc/pipit/pipit.conf")) for name in FRONTS}
        wait_until(lambda: all(status(name, "healthz?leaf-remotes-connected=true") for name in FRONTS))
        stack.enter_context(running("nginx", "-g", "daemon off;", ready=443))
        command = [*shlex.split(AS_A_PAGE), INTEROP / "pages_of_fronts.mjs", str(PAGES)]
        pages = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True,
                                                     env=os.environ | {"ORIGIN": "https://example.org"}))
        stack.callback(pages.kill)
        back_end = stack.enter_context(NatsClient(0, socket.create_connection((HUBS[0], 4222), PATIENCE_S), **BACK_END))
        sent = 0

        def publish_until(probe):
            nonlocal sent
            for _ in attempts():
                for _ in range(5):
                    sent += 1
                    equal(json.loads(back_end.request("chat.room", str(sent)).data)["seq"], sent)
                if probe():
                    return
            raise AssertionError("it never came true")

        def connections():
            listed = {name: status(name, "connz")["connections"] for name in fronts}
            return {name: sum(one["kind"] == "Client" for one in listed[name]) for name in fronts}

        publish_until(lambda: select.select([pages.stdout], [], [], 0)[0])
        equal(pages.stdout.readline(), "reading\n")
        victim, moved = max(connections().items(), key=lambda entry: entry[1])
        check(moved < PAGES, "nginx sends all pages to one front")
        # These are on their way to the pages when the front dies.
        back_end.send(b"".join(back_end.frame("chat.room", str(sent + number)) for number in range(1, 201)))
        sent += 200
        fronts.pop(victim).kill()
        publish_until(lambda: sum(connections().values()) == PAGES)
        back_end.request("chat.room", f"end {sent}")
        reconnects = json.loads(pages.communicate(timeout=PATIENCE_S)[0])
        equal(sum(count > 0 for count in reconnects), moved)


def main():
    if sys.argv[1:] != ["inside"]:
        return run_inside(sys.argv[1], sys.executable, __file__, "inside")
    os.chdir("/tmp")
    # All addresses of this network now belong to the loopback device of the sandbox.
    run("ip address add 10.0.0.1/24 dev lo")
    hosts = "".join(f"10.0.0.{number} {name}\n" for number, name in enumerate(HUBS + FRONTS, 11))
    Path("/etc/hosts").write_text("127.0.0.1 localhost example.org\n" + hosts)
    make_certificates()
    return tap([("pages of a killed front miss nothing", pages_miss_nothing)])


if __name__ == "__main__":
    main()
