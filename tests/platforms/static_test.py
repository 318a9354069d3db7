#!/usr/bin/env python3
"""A static broker has all its features, and needs no other file.

    static_test.py PIPIT            in an empty root directory
    static_test.py PIPIT QEMU...    under an emulator, which looks for files in that directory first

The test moves to a network of its own, where it is the name server.
"""
import json
import os
import shutil
import socket
import ssl
import struct
import subprocess
import sys
import tempfile
import threading
from contextlib import contextmanager
from pathlib import Path

from tests.mqtt.device import Device
from tests.support.nats_client import NatsClient
from tests.support.nkeys import key
from tests.support.server_process import Client, ServerProcess, WebSocket, check, connected, equal, tap
from tests.support.web_server import Authority

PIPIT, EMULATOR = Path(sys.argv[1]).resolve(), sys.argv[2:]
LISTEN = 'listen: "127.0.0.1:-1"\n'
HASH = "$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"  # of "secret"
REFUSED = "-ERR 'Authorization Violation'"


@contextmanager
def serving(config, files=None):
    """`files`: the text of each further file in the root directory, which is also the working directory."""
    with tempfile.TemporaryDirectory(prefix="pipit-root-") as root:
        shutil.copy(PIPIT, f"{root}/pipit")
        for name, text in {"pipit.conf": config, **(files or {})}.items():
            Path(root, name).parent.mkdir(exist_ok=True)
            Path(root, name).write_text(text)
        start = [*EMULATOR, "-L", root] if EMULATOR else ["unshare", "--root", root]
        with ServerProcess("env", args=["--chdir", root, *start, "./pipit", "-c", "pipit.conf"]) as server:
            yield server.ready()
            equal(server.stop()[0], 0)


def answer(client, **login):
    client.send("CONNECT " + json.dumps({"verbose": False, "protocol": 0, **login}) + "\r\nPING")
    return client.line()


def streams_mqtt_and_monitoring():
    with serving(LISTEN + '''http: "127.0.0.1:-1", jetstream { store_dir: "store" }, mqtt { listen: "127.0.0.1:-1" }
                 websocket { listen: "127.0.0.1:-1", no_tls: true, compression: true }''') as server:
        with NatsClient(server.port()) as client:
            client.request("$JS.API.STREAM.CREATE.S", json.dumps({"name": "S", "subjects": ["s"], "compression": "s2"}))
            equal(json.loads(client.request("s", b"tea").data)["seq"], 1)
        Device(server.port("MQTT clients"), "lamp")
        offer = "Sec-WebSocket-Extensions: permessage-deflate"
        check(offer in WebSocket(server.port("websocket clients"), [offer]).head)
        equal(server.json("/healthz")["status"], "ok")
        check(server.json("/varz")["cores"] >= 1)


def tls_and_bcrypt():
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(Path(folder))
        site = authority.issue("site")
        context = ssl.create_default_context(cafile=authority.file)
        files = {f"site.{kind}": site.with_suffix(f".{kind}").read_text() for kind in ("pem", "key")}
    with serving(LISTEN + f'''tls {{ cert_file: "site.pem", key_file: "site.key", handshake_first: true, timeout: 60 }}
                 authorization {{ user: joe, password: "{HASH}", timeout: 60 }}''', files) as server:
        for password, expected in ("secret", "PONG"), ("guess", REFUSED):
            client = Client(context.wrap_socket(connected(server.port()), server_hostname="localhost"))
            equal(answer(client, user="joe", **{"pass": password}), expected)


def nkeys():
    joe = key("U", 1)
    with serving(LISTEN + f"authorization {{ users: [ {{ nkey: {joe.public} }} ], timeout: 60 }}") as server:
        for signer, expected in (joe, "PONG"), (key("U", 2), REFUSED):
            client = Client(server.port())
            equal(answer(client, nkey=joe.public, sig=signer.signed(client.info["nonce"])), expected)


def links_to_a_hub_by_name(files):
    with serving(LISTEN + 'leafnodes { listen: "127.0.0.2:-1" }') as hub:
        remote = f'nats://hub.test:{hub.port("leafnode connections")}'
        with serving(LISTEN + f'leafnodes {{ remotes: [ {{ url: "{remote}" }} ] }}', files):
            hub.wait_log("Leafnode connection created")


def names_from_the_hosts_file():
    links_to_a_hub_by_name({"etc/hosts": "127.0.0.2 hub.test\n"})


def answer_queries(server):
    """Each name has the address 127.0.0.2, and no other."""
    while True:
        query, client = server.recvfrom(512)
        end = query.index(b"\0", 12) + 5
        wants_ipv4 = query[end - 4:end - 2] == b"\0\1"
        record = struct.pack(">HHHIH4B", 0xC00C, 1, 1, 60, 4, 127, 0, 0, 2) if wants_ipv4 else b""
        server.sendto(query[:2] + struct.pack(">5H", 0x8180, 1, wants_ipv4, 0, 0) + query[12:end] + record, client)


def names_from_dns():
    """Also where the system names a module for lookups. It belongs to another glibc, so it must not be loaded."""
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("127.0.0.1", 53))
    threading.Thread(target=answer_queries, args=[server], daemon=True).start()
    files = {"etc/resolv.conf": "nameserver 127.0.0.1\n"}
    links_to_a_hub_by_name(files)
    links_to_a_hub_by_name({**files, "etc/nsswitch.conf": "hosts: files resolve [UNAVAIL=return] dns\n"})


if "PIPIT_OWN_NETWORK" not in os.environ:
    os.environ["PIPIT_OWN_NETWORK"] = "1"
    os.execvp("unshare", ["unshare", "--map-root-user", "--net", sys.executable, *sys.argv])
subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
tap([(case.__name__.replace("_", " "), case) for case in
     (streams_mqtt_and_monitoring, tls_and_bcrypt, nkeys, names_from_the_hosts_file, names_from_dns)])
