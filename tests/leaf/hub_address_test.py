#!/usr/bin/env python3
"""Proves how a Pipit uses the parts of a hub's address: its name in lookups and certificates, its path and its query.

    hub_address_test.py PIPIT [CASE]     $SLOW_LOOKUP: the library of slow_lookup.c
"""

import os
import socket
import ssl
import subprocess
import tempfile

from tests.leaf.joined import JOINED, PIPIT, cases, leaf_port, pipit_hub, spoke_config
from tests.support.line import Line
from tests.support.server_process import PATIENCE_S, ServerProcess, Skipped, equal, tap

WARNING = "has its host only as the common name"


def make_certificate(folder, name, *extensions):
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert"
    subprocess.run([*command.split(), "-subj", f"/CN={name}", *extensions], cwd=folder, check=True, capture_output=True)


def greeting(host, rest=""):
    """The SNI and the request line that an edge sends to `host`. The test is its proxy, so no name is looked up."""
    with tempfile.TemporaryDirectory() as folder, socket.create_server(("127.0.0.1", 0)) as proxy:
        make_certificate(folder, "hub", "-addext", "subjectAltName=DNS:hub.test,IP:127.0.0.1")
        names = []
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(f"{folder}/cert", f"{folder}/key")
        context.sni_callback = lambda _socket, name, _context: names.append(name)
        proxy.settimeout(PATIENCE_S)
        port = proxy.getsockname()[1]
        more = f""", tls {{ ca_file: "{folder}/cert", timeout: 60 }}, first_info_timeout: "60s"
                   proxy {{ url: "http://127.0.0.1:{port}", timeout: "60s" }}"""
        config = spoke_config(port, more).replace(f"nats://app:app@127.0.0.1:{port}", f"wss://{host}:{port}{rest}")
        with ServerProcess(PIPIT, config=config), proxy.accept()[0] as line:
            line.settimeout(PATIENCE_S)
            line.recv(4096)
            line.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            with context.wrap_socket(line, server_side=True) as secure:
                return names[0], secure.recv(4096).decode().partition(" HTTP/1.1\r\n")[0]


def test_a_final_dot():
    equal(greeting("hub.test."), ("hub.test", "GET /leafnode"))


def test_an_address_is_no_sni():
    equal(greeting("127.0.0.1"), (None, "GET /leafnode"))


def test_a_query():
    for rest, target in (
        ("/nats?key=a/b", "/nats/leafnode?key=a/b"),
        ("?key=a%40b", "/leafnode?key=a%40b"),
        ("/nats/#top", "/nats/leafnode"),
    ):
        equal(greeting("hub.test", rest)[1], f"GET {target}")


def test_only_a_common_name():
    """The warning comes once, however often the edge connects."""
    for extensions, warnings in (([], 1), (["-addext", "subjectAltName=DNS:localhost"], 0)):
        with tempfile.TemporaryDirectory() as folder:
            make_certificate(folder, "localhost", *extensions)
            tls = f', tls {{ cert_file: "{folder}/cert", key_file: "{folder}/key", timeout: 60 }}'
            with pipit_hub(tls) as hub, Line(leaf_port(hub)) as line:
                config = spoke_config(line.port, f', tls {{ ca_file: "{folder}/cert", timeout: 60 }}')
                with ServerProcess(PIPIT, config=config.replace("@127.0.0.1", "@localhost")) as edge:
                    edge.wait_log(JOINED)
                    line.cut()
                    line.heal()
                    edge.wait_log(JOINED, 2)
                    equal(edge.stop()[1].count(WARNING), warnings)


def test_a_lookup_that_is_slower_than_dial_timeout():
    if "SLOW_LOOKUP" not in os.environ:
        raise Skipped("no library can be preloaded")
    with pipit_hub() as hub:
        config = spoke_config(leaf_port(hub), ', dial_timeout: "1s"').replace("@127.0.0.1", "@localhost")
        with ServerProcess(PIPIT, config=config, env=os.environ | {"LD_PRELOAD": os.environ["SLOW_LOOKUP"]}) as edge:
            edge.wait_log(JOINED)


if __name__ == "__main__":
    tap(cases(globals()), at_once=2)
