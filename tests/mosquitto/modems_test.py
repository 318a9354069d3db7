#!/usr/bin/env python3
"""MQTT ports wait for slow devices and speak their cipher suites, and connections that stay silent keep nobody out.

modems_test.py PIPIT [CASE]
"""

import json
import resource
import selectors
import socket
import ssl
import sys
from typing import Any

from tests.admission import certificates
from tests.mqtt.device import Device
from tests.mqtt.home import MEMORY, Home, run_cases
from tests.support.server_process import PATIENCE_S, check, connected, equal, keep_usual_limits, wait_until

CBC = ["ECDHE-ECDSA-AES128-SHA", "ECDHE-ECDSA-AES256-SHA"]


def tls(**more: object) -> str:
    return "tls: " + json.dumps({**certificates.server_tls(), **more})


def secured(line: socket.socket, suites: str = "DEFAULT") -> ssl.SSLSocket:
    context = ssl.create_default_context(cafile=str(certificates.server_tls()["ca_file"]))
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers(suites)
    return context.wrap_socket(line, server_hostname="localhost")


def until_closed(line: socket.socket) -> None:
    with line:
        while line.recv(4096):
            pass


def outlast_the_usual_timeouts(home: Home) -> None:
    """The client port is the clock: it closes a silent connection after its own timeout."""
    for _ in range(2):
        until_closed(connected(home.port()))


def case_a_device_may_take_long_for_tls_and_for_connect() -> None:
    users = "authorization { users: [ { user: lamp, password: x } ] }"
    with Home(top=users, store=MEMORY) as plain, Home(tls(), users, MEMORY) as secure:
        port = secure.ready().port("MQTT clients")
        lines = [connected(plain.ready().port("MQTT clients")), secured(connected(port))]
        late, silent = connected(port), connected(port)
        outlast_the_usual_timeouts(secure)
        for line in (*lines, secured(late)):
            Device(line, user="lamp", password="x")
        equal(secure.json("/varz")["mqtt"]["tls_timeout"], 30)
        until_closed(silent)


def case_a_silent_connection_ends() -> None:
    with Home(store=MEMORY) as home:
        until_closed(connected(home.ready().port("MQTT clients")))
        home.wait_log("timed out waiting for the first packet")


def case_the_configuration_may_allow_less() -> None:
    users = "authorization { users: [ { user: lamp, password: x } ] }"
    for settings in ("authorization { timeout: 0.1 }", tls(timeout=0.1)):
        with Home(settings, users, MEMORY) as home:
            line = connected(home.ready().port("MQTT clients"))
            outlast_the_usual_timeouts(home)
            line.settimeout(0)
            equal(line.recv(1), b"")


def case_silent_connections_take_no_place_of_max_connections() -> None:
    with Home(top="max_connections: 3, reactors: 1", store=MEMORY) as home:
        silent = [connected(home.ready().port("MQTT clients")) for _ in range(20)]
        clients: list[Any] = [home.device(), home.program(), Device(silent.pop())]
        Device(silent.pop(), version=5, expect=0x97)
        equal(home.device(expect=None).read(), None)
        clients.pop().goodbye()
        home.reload("max_connections: 3", "max_connections: 2")
        equal(clients[0].waiting(), [])
        clients[1].flush()


def case_a_flood_gets_only_the_usual_time() -> None:
    def with_few_files() -> None:
        resource.setrlimit(resource.RLIMIT_NOFILE, (200, 200))

    for settings in ("", tls()):
        with Home(settings, "reactors: 1", MEMORY, preexec_fn=with_few_files) as home, selectors.DefaultSelector() as flood:
            for _ in range(80):
                flood.register(connected(home.ready().port("MQTT clients")), selectors.EVENT_READ)
            wait_until(lambda: len(flood.select(PATIENCE_S)) >= 30)
            check(len(flood.select(0)) < 80, "none of them has got more time")
            line = connected(home.port("MQTT clients"))
            Device(secured(line) if settings else line)


def case_cbc_is_the_last_choice_of_mqtt_ports_only() -> None:
    def chosen(port: int, suites: str) -> str | None:
        try:
            with secured(connected(port), suites) as line:
                return (line.cipher() or [None])[0]
        except (ssl.SSLError, ConnectionError):
            return None

    with Home(tls(timeout=60), tls(timeout=60, handshake_first=True), MEMORY) as home:
        port = home.ready().port("MQTT clients")
        equal([chosen(port, suite) for suite in CBC], CBC)
        equal(chosen(port, ":".join([*CBC, "ECDHE-ECDSA-AES256-GCM-SHA384"])), "ECDHE-ECDSA-AES256-GCM-SHA384")
        equal(chosen(port, "ECDHE-ECDSA-AES128-SHA256"), None)
        equal(chosen(home.port(), CBC[0]), None)
    with Home(tls(timeout=60, cipher_suites=["TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"]), store=MEMORY) as home:
        equal(chosen(home.ready().port("MQTT clients"), CBC[0]), None)


if __name__ == "__main__":
    keep_usual_limits()
    run_cases(globals(), sys.argv[2:], at_once=6)
