#!/usr/bin/env python3
"""Unpacks the broker archives in build/dist, and runs each broker under QEMU or Wine. `./dev dist` ends with this test.

    archives_test.py TARGET...
"""
import base64
import hashlib
import json
import re
import shutil
import signal
import ssl
import sys
import tempfile
from contextlib import nullcontext
from functools import partial
from pathlib import Path

from server.package.dist import archives, notices
from tests.platforms import wine
from tests.platforms.emulators import EMULATORS
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, WebSocket, check, equal, tap
from tests.support.web_server import Authority

CONFIG = """listen: "127.0.0.1:-1"
jetstream { store_dir: "store", streams: [ { name: ORDERS, subjects: [orders], compression: s2 } ] }
websocket { listen: "127.0.0.1:-1", handshake_timeout: "60s", tls { cert_file: "site.pem", key_file: "site.key", timeout: 60 } }
"""


def in_archive(target, case):
    with tempfile.TemporaryDirectory(prefix="pipit-archive-") as scratch:
        shutil.unpack_archive(archives.archive_of(target), scratch)
        [folder] = Path(scratch).iterdir()
        case(target, folder / ("pipit.exe" if target == "windows" else "pipit"))


def sbom_describes_the_broker(target, program):
    sbom, code = json.loads(program.with_name(notices.SBOM).read_text()), program.read_bytes()
    equal(sbom["metadata"]["component"]["hashes"][0]["content"], hashlib.sha256(code).hexdigest())
    versions = {component["name"]: component["version"] for component in sbom["components"]}
    equal(versions.pop("debian"), "13")
    licenses = program.with_name("licenses")
    equal(dict(re.findall(r"(?m)^    (\S+) (\S+)", (licenses / "README.txt").read_text())), versions)
    equal({path.stem for path in licenses.glob("*.txt")}, {"README", *versions})
    name, package = ("mbed TLS", "libmbedtls-dev") if target == "windows" else ("OpenSSL", "libssl-dev")
    expected = f"{name} {versions[package].partition('-')[0]}"
    check(expected.encode() in code, "the broker does not contain", expected)


def messages_survive_restarts(target, program):
    authority = Authority(program.parent)
    authority.issue("site")
    program.with_name("pipit.conf").write_text(CONFIG)
    command = wine.command(program) if target == "windows" else [*EMULATORS[target], program]
    stored = []
    for version, stop in ("TLSv1_2", signal.SIGINT), ("TLSv1_3", signal.SIGKILL), ("TLSv1_3", signal.SIGINT):
        tls = ssl.create_default_context(cafile=authority.file)
        tls.minimum_version = tls.maximum_version = ssl.TLSVersion[version]
        with ServerProcess("env", args=["--chdir", program.parent, *command, "-c", "pipit.conf"]) as server:
            with NatsClient(0, WebSocket(server.ready().port("websocket clients"), tls=tls)) as client:
                for seq, payload in enumerate(stored, 1):
                    reply = json.loads(client.request("$JS.API.STREAM.MSG.GET.ORDERS", json.dumps({"seq": seq})).data)
                    equal(base64.b64decode(reply["message"]["data"]), payload)
                stored.append(b"order %d, " % len(stored) * 3000)  # larger than one TLS record
                equal(json.loads(client.request("orders", stored[-1]).data)["seq"], len(stored))
            server.stop(stop)


if __name__ == "__main__":
    with wine.running() if "windows" in sys.argv[1:] else nullcontext():
        tap([(f"{target}: {name}", partial(in_archive, target, case)) for target in sys.argv[1:] for name, case in (
            ("the SBOM matches the broker and the notices", sbom_describes_the_broker),
            ("messages from a TLS WebSocket survive a restart and a kill", messages_survive_restarts))])
