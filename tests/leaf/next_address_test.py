#!/usr/bin/env python3
"""Proves that leaf links, clients and HTTP requests try a name's next address if the first one accepts and then fails.

    next_address_test.py PIPIT [CASE]     $TWO_ADDRESSES: the library of two_addresses.c; $CLIENT: retrying_client.cc
"""

import contextlib
import os
import socket
import subprocess
import threading

from tests.leaf.joined import JOINED, PIPIT, cases, leaf_port, pipit_hub, spoke_config
from tests.support.server_process import PATIENCE_S, ServerProcess, check, tap
from tests.support.web_server import WebServer, send

ENVIRONMENT = os.environ | {"LD_PRELOAD": os.environ["TWO_ADDRESSES"]}
SILENT = None
BAD_GREETINGS = [b"", SILENT, b"HTTP/1.1 503 Unavailable\r\nContent-Length: 0\r\n\r\n"]


@contextlib.contextmanager
def first_address(port, greeting):
    """A server that sends `greeting`, and closes its side. It has to get a connection."""
    accepted = []

    def serve():
        with contextlib.suppress(OSError):
            while True:
                accepted.append(listener.accept()[0])
                if greeting is not SILENT:
                    accepted[-1].sendall(greeting)
                    accepted[-1].shutdown(socket.SHUT_WR)

    with socket.create_server(("127.0.0.2", port)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield
        listener.shutdown(socket.SHUT_RDWR)
    check(accepted, "the first address was never tried")


def join(port):
    config = spoke_config(port, ', first_info_timeout: "1s"').replace("@127.0.0.1", "@localhost")
    with ServerProcess(PIPIT, config=config, env=ENVIRONMENT) as edge:
        edge.wait_log(JOINED)


def connect(port):
    subprocess.run([os.environ["CLIENT"], f"localhost:{port}"], env=ENVIRONMENT, check=True, timeout=PATIENCE_S)


def test_a_link_after_a_failed_handshake():
    for greeting in [*BAD_GREETINGS, b'INFO {"client_id":1,"info_on_connect":true,"tls_required":true}\r\n']:
        with pipit_hub() as hub, first_address(leaf_port(hub), greeting):
            join(leaf_port(hub))


def test_a_link_after_a_refused_login():
    with pipit_hub() as hub:
        leaf = f'leafnodes {{ listen: "127.0.0.2:{leaf_port(hub)}", authorization {{ user: other, password: other }} }}'
        with ServerProcess(PIPIT, config='listen: "127.0.0.1:-1"\n' + leaf) as first:
            join(leaf_port(first.ready()))
            first.wait_log("(?i)authentication error|authorization violation")


def test_a_client():
    for greeting in [*BAD_GREETINGS, b"INFO {}\r\n-ERR 'maximum connections exceeded'\r\n"]:
        with pipit_hub() as server, first_address(server.port(), greeting):
            connect(server.port())


def test_the_keys_of_an_openid_provider():
    asked = threading.Event()

    def answer(handler):
        send(handler, b'{"keys":[]}')
        asked.set()

    for greeting in BAD_GREETINGS:
        with WebServer(answer) as web, first_address(web.server_port, greeting):
            asked.clear()
            config = f"""listen: "127.0.0.1:-1"
                authorization {{ openid {{
                  issuer: a, audience: a, keys_url: "http://localhost:{web.server_port}/keys", keys_timeout: "1s"
                }} }}"""
            with ServerProcess(PIPIT, config=config, env=ENVIRONMENT) as server:
                server.ready()
                check(asked.wait(PATIENCE_S), greeting)


if __name__ == "__main__":
    tap(cases(globals()), at_once=4)
