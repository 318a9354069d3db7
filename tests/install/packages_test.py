#!/usr/bin/env python3
"""Installs the Debian packages in a temporary, minimal Debian with its own systemd, and runs them there.
`./dev package test` runs this as root.

    packages_test.py PACKAGES FOLDER    PACKAGES has the .deb files; FOLDER caches the minimal Debian
    packages_test.py inside             tests the service, from inside that system
"""
import base64
import json
import platform
import shutil
import ssl
import sys
import tempfile
from functools import partial
from pathlib import Path

from tests.install.booted import ROOT, booted
from tests.install.debian_test import CLONE, PREPARE, README, Debian, bootstrap, copy_system, run, shown
from tests.support.nats_client import NatsClient
from tests.support.server_process import WebSocket, check, equal, tap
from tests.support.web_server import Authority

INSTALL = "apt-get install -qy --no-install-recommends"


def store_and_restart():
    """The system has its own network, so the port is free."""
    authority = Authority(Path("/etc/pipit"))
    site = authority.issue("site")
    shutil.chown(f"{site}.key", "pipit")
    with open("/etc/pipit/pipit.conf", "a") as config:
        config.write(f'''websocket {{ listen: "127.0.0.1:443", handshake_timeout: "60s"
                         tls {{ cert_file: "{site}.pem", key_file: "{site}.key", timeout: 60 }} }}\n''')

    def after_restart():
        run("systemctl", "restart", "pipit")
        return NatsClient(0, WebSocket(443, tls=ssl.create_default_context(cafile=authority.file)))

    with after_restart() as client:
        client.request("$JS.API.STREAM.CREATE.ORDERS", json.dumps({"name": "ORDERS", "subjects": ["orders"]}))
        equal(json.loads(client.request("orders", b"tea").data)["seq"], 1)
    with after_restart() as client:
        reply = json.loads(client.request("$JS.API.STREAM.MSG.GET.ORDERS", '{"seq":1}').data)
        equal(base64.b64decode(reply["message"]["data"]), b"tea")


def the_service_runs(debian):
    debian.run(f"{INSTALL} ./pipit_*.deb", online=True)
    equal(debian.run("systemctl is-active pipit; systemctl is-enabled pipit").split(), ["active", "enabled"])
    debian.run(f"PYTHONPATH={ROOT} python3 -B -m tests.install.packages_test inside")


def a_cxx_program_runs(debian):
    debian.run(f"{INSTALL} g++ pkg-config ./libpipit*.deb", online=True)
    (debian.clone / "hello.cc").write_text(shown(README, "In a program", "cpp"))
    debian.run("g++ -std=c++20 hello.cc $(pkg-config --cflags --libs pipit) -o hello")
    equal(debian.run("./hello"), "hello.world: from inside\n")


def a_c_program_runs(debian):
    debian.run("gcc -Wall -Werror /usr/share/doc/pipit/tests/install/program.c $(pkg-config --cflags --libs pipit-c) -o program")
    debian.run("apt-get purge -qy --autoremove pipit libpipit-dev '^libpipit[0-9]'")
    libraries = debian.run("ldd program")
    check("libpipit-c.so.1 => /" in libraries and "libpipit.so" not in libraries, libraries)
    debian.run("./program")


def main(packages, folder):
    files = [file for file in packages.glob("*.deb") if "-dbgsym_" not in file.name]
    if not files:
        sys.exit(f"{packages} has no packages. Run ./dev package first.")
    fresh = bootstrap(folder, platform.freedesktop_os_release()["VERSION_CODENAME"])
    with tempfile.TemporaryDirectory(dir=folder) as scratch:
        root = Path(scratch, "system")
        copy_system(fresh, root, "systemd dbus python3 openssl")
        for file in files:
            shutil.copy(file, root / CLONE[1:])
        with booted(PREPARE, str(root), "") as systemd:
            tap([(name, partial(case, Debian(root, systemd))) for name, case in (
                ("the service starts, and a message from a TLS WebSocket survives a restart", the_service_runs),
                ("the README's C++ program links through pkg-config, and runs", a_cxx_program_runs),
                ("a C program links through pkg-config, and runs with libpipit-c1 alone", a_c_program_runs))])


if __name__ == "__main__":
    if sys.argv[1] == "inside":
        store_and_restart()
    else:
        main(*(Path(name).resolve() for name in sys.argv[1:]))
