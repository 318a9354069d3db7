#!/usr/bin/env python3
"""Proves by which ways a Pipit reaches a genuine hub: several addresses, advertised ones, proxies, wss; and what it does
with ways that lead to no hub.

    ways_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH

The case `spread` needs more than a minute, nearly all of it waiting.
"""

import base64
import itertools
import socket
import subprocess
import tempfile
import threading
import time

from tests.leaf.joined import BY_THE_LINE, HUB, JOINED, PIPIT, alone, both_ways, cases, leaf_port, meet, spoke_config
from tests.leaf.remotes_test import make_certificate, reload
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess, check, equal, tap


def work_together(far, near):
    near.wait_log(JOINED)
    for listener, speaker in both_ways(far, near):
        meet(listener, speaker)
        listener.subscribe("x")
        meet(listener, speaker)
        speaker.publish("x", b"1")
        equal(listener.next().data, b"1")


def test_spread():
    """After a minute without a hub, the pauses between attempts are random and seconds long."""
    with socket.create_server(("127.0.0.1", 0)) as nobody:
        nobody.settimeout(PATIENCE_S)
        config = spoke_config(nobody.getsockname()[1]).replace('"100ms"', '"1s"')
        with ServerProcess(PIPIT, config=config):
            moments = []
            while len([moment for moment in moments if moment > moments[0] + 61]) < 2 or moments[-1] - moments[-2] < 2:
                nobody.accept()[0].close()
                moments.append(time.monotonic())
                check(moments[-1] < moments[0] + 120, "the attempts stay as frequent as in the first minute")
            early = [b - a for a, b in itertools.pairwise(moments) if b < moments[0] + 55]
            check(min(early) < 1, "the first attempts were seldom, too")


def test_several_urls():
    """With no_randomize the first one is taken each time, and the second one when that fails."""
    patient = HUB.replace("no_advertise: true", "no_advertise: true, authorization { timeout: 60 }")
    with alone(patient) as (far, first), Line(first.target) as second:
        urls = ", ".join(f'"nats://app:app@127.0.0.1:{line.port}"' for line in (first, second))
        remote = f"urls: [{urls}], no_randomize: true, first_info_timeout: '60s'{BY_THE_LINE}"
        config = spoke_config(1).replace('url: "nats://app:app@127.0.0.1:1"', remote)
        for number in range(1, 7):
            with ServerProcess(PIPIT, config=config) as near:
                near.wait_log(JOINED)
                equal([first.accepted, second.accepted], [number, 0])
        with ServerProcess(PIPIT, config=config) as near:
            near.wait_log(JOINED)
            first.cut()
            near.wait_log(JOINED, 2)
            work_together(far, near)
            equal(second.accepted, 1)


def test_an_advertised_address_with_tls():
    """The certificate has the name of the configured URL only, and the hub advertises its address."""
    with tempfile.TemporaryDirectory() as folder:
        command = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {folder}/key"
        names = ["-subj", "/CN=hub", "-addext", "subjectAltName=DNS:localhost"]
        subprocess.run([*command.split(), "-out", f"{folder}/cert", *names], check=True, capture_output=True)
        tls = f'tls {{ cert_file: "{folder}/cert", key_file: "{folder}/key", timeout: 60 }}'
        with alone(HUB.replace("no_advertise: true", tls)) as (far, line):
            config = spoke_config(line.port, f', tls {{ ca_file: "{folder}/cert", timeout: 60 }}')
            with ServerProcess(PIPIT, config=config.replace("@127.0.0.1", "@localhost")) as near:
                work_together(far, near)
                line.cut()
                near.wait_log(JOINED, 2)
                work_together(far, near)


def test_wss():
    with tempfile.TemporaryDirectory() as folder:
        files = make_certificate(f"{folder}/hub")
        with alone(HUB + f'websocket {{ listen: "127.0.0.1:-1", tls {{ {files}, timeout: 60 }} }}') as (far, line):
            line.target = far.port("websocket clients")
            config = spoke_config(line.port, f', tls {{ ca_file: "{folder}/hub.pem", timeout: 60 }}')
            with ServerProcess(PIPIT, config=config.replace("nats://", "wss://")) as near:
                work_together(far, near)


def test_a_proxy():
    """It refuses the first connection, and passes the second one on."""

    def carry(source, target):
        try:
            while piece := source.recv(1 << 16):
                target.sendall(piece)
        except OSError:
            pass  # the test has ended

    with alone() as (far, line), socket.create_server(("127.0.0.1", 0)) as proxy:
        proxy.settimeout(PATIENCE_S)
        more = f', proxy {{ url: "http://127.0.0.1:{proxy.getsockname()[1]}", username: u, password: p, timeout: "60s" }}'
        with ServerProcess(PIPIT, config=spoke_config(line.port, more)) as near:
            with proxy.accept()[0] as refused:
                refused.recv(1000)
                refused.sendall(b"HTTP/1.1 407 Who\r\n\r\n")
                near.wait_log("the proxy refuses the connection: HTTP/1.1 407 Who")
            with proxy.accept()[0] as inner:
                head = inner.recv(1000)
                check(head.startswith(b"CONNECT 127.0.0.1:%d HTTP/1.1\r\n" % line.port), head)
                check(b"Proxy-Authorization: Basic " + base64.b64encode(b"u:p") in head, head)
                with socket.create_connection(("127.0.0.1", line.port)) as outer:
                    inner.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
                    for ends in ((inner, outer), (outer, inner)):
                        threading.Thread(target=carry, args=ends, daemon=True).start()
                    work_together(far, near)


def test_a_remote_that_leads_to_itself():
    config = 'listen: "127.0.0.1:-1"\nleafnodes { listen: "127.0.0.1:-1" REMOTES }'
    with ServerProcess(PIPIT, config=config.replace("REMOTES", "")) as server:
        remotes = f', remotes [ {{ url: "nats://127.0.0.1:{leaf_port(server.ready())}" }} ]'
        reload(server, config.replace("REMOTES", remotes))
        server.wait_log("Loop detected")
        client = NatsClient(server.port())
        client.subscribe("x")
        client.publish("x")
        client.flush()
        equal(len(client.kept), 1)


def test_a_remote_that_leads_to_a_web_server():
    with alone() as (far, _):
        for scheme, fault in (("nats", "timed out waiting for the hub's leaf node INFO"), ("ws", "the leaf node WebSocket upgrade failed: HTTP/1.1")):
            timeout = ', first_info_timeout: "500ms"'
            config = spoke_config(far.monitor_port(), timeout).replace("nats://", f"{scheme}://")
            with ServerProcess(PIPIT, config=config) as near:
                near.wait_log(fault)


def test_the_name_of_the_hubs_cluster():
    """A server without a cluster gives its own name for one."""
    with (
        alone(HUB + 'cluster { name: spoke, listen: "127.0.0.1:-1" }') as (_, line),
        ServerProcess(PIPIT, config=spoke_config(line.port)) as near,
    ):
        near.wait_log("remote leafnode has same cluster name")
        accepted = line.accepted
        # Without the pause of 30 s it would try twenty times.
        time.sleep(2)
        equal(line.accepted, accepted)


if __name__ == "__main__":
    tap(cases(globals()), at_once=4)
