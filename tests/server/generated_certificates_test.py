#!/usr/bin/env python3
"""Proves that TLS setups which products generate for nats-server work, or fail with their cause in the log.

    generated_certificates_test.py PIPIT [CASE...]
"""
import signal
import ssl
import sys
import tempfile
from pathlib import Path

from tests.leaf.joined import cases
from tests.support.server_process import Client, ServerProcess, check, connected, equal, tap
from tests.support.web_server import Authority

FOLDER = tempfile.TemporaryDirectory()
CA = Authority(Path(FOLDER.name))
SITE = CA.issue("site")
TLS = f'cert_file: "{SITE}.pem", key_file: "{SITE}.key", ca_file: "{CA.file}", handshake_first: true'


def running(config):
    return ServerProcess(sys.argv[1], 'listen: "127.0.0.1:-1"\n' + config).ready()


def secure(port, own=SITE):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(CA.file)
    context.load_cert_chain(f"{own}.pem", f"{own}.key")
    return context.wrap_socket(connected(port), server_hostname="localhost")


def is_greeted(port, own):
    try:
        return secure(port, own).recv(4) == b"INFO"
    except (ssl.SSLError, ConnectionError):
        return False


def test_a_name_with_a_trailing_comma():
    users = 'authorization { users: [{ user: "CN=lamp,O=Home," }] }'
    with running(f"tls {{ {TLS}, verify_and_map: true }}\n{users}") as server:
        lamp, other = CA.issue("lamp", subject="/O=Home/CN=lamp"), CA.issue("other", subject="/C=DE/O=Home/CN=lamp")
        equal(Client(secure(server.port(), lamp), protocol=0).flush(), [])
        Client(secure(server.port(), other), protocol=0).expect("-ERR 'Authorization")


def test_handshake_first_for_mqtt():
    mqtt = f'mqtt {{ listen: "127.0.0.1:-1", tls {{ {TLS} }} }}'
    with running(f'server_name: edge, jetstream {{ store_dir: "@DIR@/store" }}\n{mqtt}') as server:
        device = secure(server.port("MQTT clients"))
        device.sendall(b"\x10\x10\x00\x04MQTT\x04\x02\x00\x00\x00\x04lamp")
        equal(device.recv(4), b"\x20\x02\x00\x00")


def test_a_certificate_with_the_subject_of_its_ca():
    without_key_ids = "DNS:twin\nauthorityKeyIdentifier=none\nsubjectKeyIdentifier=none"
    with running(f"tls {{ {TLS}, verify: true }}") as server:
        check(not is_greeted(server.port(), Authority(Path(FOLDER.name), "stranger").base))
        server.wait_log("certificate: self.signed certificate")
        check(not is_greeted(server.port(), CA.issue("twin", without_key_ids, subject="/CN=authority")))
        server.wait_log("it has the same subject as its CA")
        check(is_greeted(server.port(), SITE))


def test_a_reload_refuses_a_chain_that_is_cut_off():
    file = Path(FOLDER.name) / "chain.pem"
    chain = Path(f"{SITE}.pem").read_text() + Path(CA.file).read_text()
    file.write_text(chain)
    with running(f"tls {{ {TLS.replace(f'{SITE}.pem', str(file))} }}") as server:
        file.write_text(chain[:-100])
        server.send(signal.SIGHUP)
        check("chain.pem: it is cut off" in server.wait_log(r"(Failed to reload|Reloaded server).*\n")[0])
        check(is_greeted(server.port(), SITE))


tap(cases(globals()))
