#!/usr/bin/env python3
"""Proves who is served: for each port, peer and login. Without a login, a port serves only loopback, unless the operator
has chosen its address, and each refusal names the key that opens the port. It runs in a network namespace of its own.

    access_test.py PIPIT HOST [PART_OF_NAME]

A row of TABLE is a configuration, and for each Visitor the entrances that serve it. All other entrances must refuse it.
"""

import base64
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
from contextlib import closing
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from tests.admission.certificates import client_tls, server_tls
from tests.mosquitto.imported import Imported
from tests.mqtt.device import Device
from tests.support import own_network
from tests.support.own_network import SERVER, SERVER_TOO, SERVER_V6, STRANGER, STRANGER_V6
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, WebSocket, check, equal, tap, wait_until

HAS_IPV6 = own_network.enter()
PIPIT, HOST = sys.argv[1:3]
FILES = tempfile.TemporaryDirectory(prefix="pipit-access-")
Path(FILES.name, "index.html").write_text("hello")
PROTECTED = "serves only loopback"
MAXIMUM_PACKET_SIZE, REASON_STRING = 0x27, 0x1F


@dataclass(frozen=True)
class Visitor:
    source: str = STRANGER
    target: str = SERVER
    user: str = ""
    password: str = ""
    certificate: str = ""
    headers: tuple = ()  # lines of its HTTP requests, such as "Origin: https://example.org"
    proxy_for: str = ""  # it begins with a PROXY header that names this client
    refusal: str = PROTECTED  # a part of the text with which it is refused


LOCAL, OTHER = Visitor("127.0.0.1", "127.0.0.1"), Visitor()
ANN = Visitor(user="ann", password="secret")
NOBODY = Visitor(refusal="")  # refused by the logins


def dial(port, visitor):
    connection = own_network.dial(port, PATIENCE_S, visitor.source, visitor.target)
    if visitor.proxy_for:
        connection.sendall(f"PROXY TCP4 {visitor.proxy_for} {visitor.target} 1 {port}\r\n".encode())
    return connection


def secured(connection, tls):
    return tls.wrap_socket(connection, server_hostname="localhost") if tls else connection


def login_of(visitor):
    return {"user": visitor.user, "pass": visitor.password} if visitor.user else {}


# Each of these returns None if the visitor is served, and else the text of the refusal.


def by_nats(connection, visitor, tls, path=None, connects=True):
    with closing(Client(WebSocket(connection, visitor.headers, tls, path) if path else connection)) as client:
        if path and " 101 " not in client.socket.status:
            return client.socket.head
        if not path:
            client.socket = secured(client.socket, tls)
        login = {"verbose": False, "name": os.urandom(8).hex(), **login_of(visitor)}
        client.send(f"CONNECT {json.dumps(login)}\r\nPING" if connects else "SUB > 1\r\nPING")
        while (line := client.line()) and line != "PONG" and not line.startswith("-ERR"):
            pass
        return None if line == "PONG" else line or "closed"


def by_mqtt(connection, visitor, tls, path=None):
    wire = WebSocket(connection, visitor.headers, tls, path) if path else secured(connection, tls)
    if path and " 101 " not in wire.status:
        wire.close()
        return wire.head
    login = {"user": visitor.user or None, "password": visitor.password or None}
    with closing(Device(wire, version=5, expect=None, **login)) as device:
        return None if device.connack()[1] == 0 else dict(device.connected).get(REASON_STRING, b"").decode()


def by_http(connection, visitor, tls, path, method="GET"):
    headers = dict(line.split(": ", 1) for line in visitor.headers)
    if visitor.user:
        headers["Authorization"] = "Basic " + base64.b64encode(f"{visitor.user}:{visitor.password}".encode()).decode()
    with closing(http.client.HTTPConnection("localhost")) as client:
        client.sock = secured(connection, tls)
        client.request(method, path, headers=headers)
        response = client.getresponse()
        text = response.read().decode()
        return None if response.status < 300 else text


class Port(NamedTuple):
    log: str  # precedes its address
    key: str  # that opens it


PORTS = {
    "client": Port("client connections", "host or listen (flag -a)"),
    "websocket": Port("websocket clients", "websocket.host or websocket.listen"),
    "mqtt": Port("MQTT clients", "mqtt.host or mqtt.listen"),
    "leafnodes": Port("leafnode connections", "leafnodes.host or leafnodes.listen"),
    "monitor": Port("http monitor", "http (flag -m)"),
    **{f"listener {index}": Port("", f"listeners[{index}].listen") for index in range(4)},
}
ENTRANCES = {
    "nats": ("client", by_nats),
    "websocket": ("websocket", partial(by_nats, path="/")),
    "http": ("websocket", partial(by_http, path="/pub/a", method="POST")),
    "mqtt_ws": ("websocket", partial(by_mqtt, path="/mqtt")),
    "leaf_ws": ("websocket", partial(by_nats, path="/leafnode")),
    "files": ("websocket", partial(by_http, path="/index.html")),
    "ws_healthz": ("websocket", partial(by_http, path="/healthz")),
    "mqtt": ("mqtt", by_mqtt),
    "leaf": ("leafnodes", by_nats),
    "nats_listener": ("listener 0", by_nats),
    "ws_listener": ("listener 1", partial(by_nats, path="/")),
    "mqtt_listener": ("listener 2", by_mqtt),
    "leaf_listener": ("listener 3", by_nats),
    "healthz": ("monitor", partial(by_http, path="/healthz")),
    **{name: ("monitor", partial(by_http, path="/" + name)) for name in ("connz", "metrics", "overviewz")},
    "index": ("monitor", partial(by_http, path="/")),
}


def on(*ports):
    return {name for name, (port, _) in ENTRANCES.items() if port.startswith(ports)}


ALL, HEALTH = set(ENTRANCES), {"healthz", "ws_healthz"}
CLIENTS, PUBLIC = ALL - on("monitor") | HEALTH, HEALTH | {"files"}
USERS = "authorization { users: [ { user: ann, password: secret }, { user: guest %s } ] }\n"
SYSTEM_ONLY = "accounts { $SYS { users: [ { user: ann, password: secret } ] } }"


@dataclass(frozen=True)
class Row:
    name: str
    served: dict  # Visitor: names in ENTRANCES
    notices: object = ()  # the ports of which the log and `pipit -t` say that they serve only loopback
    top: str = ""
    websocket: str = ""
    mqtt: str = ""
    leafnodes: str = ""
    listeners: str = "listen: -1"
    monitor: str = "http_port: -1"
    tls: dict = field(default_factory=dict)  # of all ports but the monitoring port
    flags: tuple = ()
    environment: dict = field(default_factory=dict)
    unbound: frozenset = frozenset()  # the entrances that do not listen on all addresses
    is_embedded: bool = False

    def config(self):
        tls = f"tls {json.dumps({**server_tls(), **self.tls})}" if self.tls else ""
        listeners = [f"{{ protocol: {each}, {self.listeners}\n{tls} }}" for each in ("nats", "websocket", "mqtt", "leaf")]
        return f"""port: -1\n{self.monitor}\n{self.top}\n{tls}
            websocket {{ port: -1, http_api: true, healthz: true, files: "{FILES.name}"\n{self.websocket}\n{tls or "no_tls: true"} }}
            mqtt {{ port: -1\n{self.mqtt}\n{tls} }}
            leafnodes {{ port: -1\n{self.leafnodes}\n{tls} }}
            listeners: [ {", ".join([] if self.is_embedded else listeners)} ]"""


ANY, BOUND = 'host: "0.0.0.0"', on("client", "monitor")
V6 = Visitor(STRANGER_V6, SERVER_V6)
UNCHOSEN = set(PORTS) - {"client", "monitor"}
USUAL = ("client", "websocket", "mqtt", "leafnodes", "monitor")
OTHER_SITE = "refused for its origin"  # origins_test.py checks these errors, and further pages
FOREIGN = Visitor(headers=("Origin: https://other.example",), refusal=OTHER_SITE)
SOCKETS = {"websocket", "mqtt_ws", "leaf_ws", "ws_listener"}
NO_PAGES = CLIENTS - SOCKETS - {"http"}
# fmt: off
TABLE = [
    Row("the defaults", notices=PORTS, served={
        LOCAL: ALL, replace(LOCAL, source="127.0.0.9"): ALL, OTHER: HEALTH, ANN: HEALTH, Visitor(target="127.0.0.1"): HEALTH,
        **({Visitor("::1", "::1"): ALL, V6: HEALTH} if HAS_IPV6 else {})}),
    Row("a port alone sets no host", {LOCAL: ALL, OTHER: HEALTH}, PORTS, top='listen: ":-1"', websocket="listen: -1",
        mqtt='listen: ":-1"', leafnodes='listen: ":-1"', listeners='listen: ":-1"', monitor='http: ":-1"'),
    Row("-a 0.0.0.0", {OTHER: ALL, **({V6: ALL} if HAS_IPV6 else {})}, flags=("-a", "0.0.0.0")),
    Row("the wildcard of IPv6", {OTHER: ALL}, top='host: "::"'),
    Row("a top-level address", {OTHER: ALL, Visitor(target=SERVER_TOO): {"ws_healthz"} | BOUND}, UNCHOSEN,
        top=f"host: {SERVER}", unbound=BOUND),
    Row("a top-level name", {LOCAL: ALL, OTHER: {"ws_healthz"} | BOUND}, UNCHOSEN, top="host: localhost", unbound=BOUND),
    Row("a host of websocket", {OTHER: HEALTH | on("websocket")}, set(PORTS) - {"websocket"}, websocket=ANY),
    Row("hosts of mqtt and leafnodes", {OTHER: HEALTH | {"mqtt", "leaf"}}, set(PORTS) - {"mqtt", "leafnodes"}, mqtt=ANY,
        leafnodes=f"host: {SERVER}"),
    Row("hosts of listeners", {OTHER: HEALTH | on("listener")}, USUAL, listeners='listen: "0.0.0.0:-1"'),
    Row("a host for monitoring", {OTHER: HEALTH | on("monitor")}, set(PORTS) - {"monitor"}, monitor=f'http: "{SERVER}:-1"'),
    Row("the image's default", {OTHER: ALL}, environment={"PIPIT_DEFAULT_HOST": "0.0.0.0"}),
    Row("users", {ANN: CLIENTS, NOBODY: PUBLIC}, ["monitor"], top=USERS % ""),
    Row("users and a wildcard", {ANN: CLIENTS, replace(ANN, source=SERVER): CLIENTS, replace(LOCAL, user="ann", password="secret"): ALL},
        ["monitor"], top=USERS % "" + ANY),
    Row("users and a top-level address", {ANN: CLIENTS, replace(ANN, source=SERVER): ALL}, ["monitor"],
        top=USERS % "" + f"host: {SERVER}"),
    Row("users on loopback", {replace(LOCAL, user="ann", password="secret"): ALL}, top=USERS % "" + "host: 127.0.0.1"),
    Row("certificates and a wildcard", {Visitor(certificate="ann"): CLIENTS}, ["monitor"], top=ANY, tls={"verify": True}),
    Row("a system account and a wildcard", {OTHER: ALL}, top=f"{SYSTEM_ONLY}\n{ANY}"),
    Row("users and -m with an address", {ANN: ALL}, top=USERS % "", flags=("-m", "0.0.0.0:-1")),
    Row("users in the image", {ANN: ALL}, top=USERS % "", environment={"PIPIT_DEFAULT_HOST": "0.0.0.0"}),
    Row("users and a wildcard in the image", {ANN: ALL}, top=USERS % "" + ANY, environment={"PIPIT_DEFAULT_HOST": "0.0.0.0"}),
    Row("a login for WebSockets only", {replace(ANN, refusal=""): HEALTH | on("websocket") - {"leaf_ws"} | {"ws_listener"}},
        set(PORTS) - {"websocket", "listener 1"}, websocket="authorization { user: ann, password: secret }"),
    Row("users of leafnodes", {ANN: HEALTH | {"leaf", "leaf_ws", "leaf_listener"}}, set(PORTS) - {"leafnodes", "listener 3"},
        leafnodes="authorization { user: ann, password: secret }"),
    Row("a written no_auth_user", {NOBODY: CLIENTS - on("listener")}, ["monitor"], top=USERS % "" + "no_auth_user: guest"),
    Row("the no_auth_user of listeners", {NOBODY: PUBLIC | on("listener")}, ["monitor"], top=USERS % "",
        listeners="listen: -1, no_auth_user: guest"),
    Row("the hidden no_auth_user", {LOCAL: ALL, OTHER: HEALTH, Visitor(user="nats-global"): HEALTH}, PORTS, top=SYSTEM_ONLY),
    Row("unchecked names are no login", {ANN: CLIENTS - {"mqtt"}}, ["mqtt", "monitor"], top=USERS % "",
        mqtt="mqtt_login { name: unchecked }"),
    Row("a verified certificate", {Visitor(certificate="ann"): CLIENTS}, ["monitor"], tls={"verify": True}),
    Row("an optional certificate", {Visitor(certificate="ann"): CLIENTS, OTHER: HEALTH}, PORTS, tls={"verify": "optional"}),
    Row("forwarded addresses do not count", notices=PORTS, top=f'proxy_protocol: true, trusted_proxies: ["127.0.0.1", "{STRANGER}"]',
        served={Visitor(proxy_for="127.0.0.1", headers=("X-Forwarded-For: 127.0.0.1",)): HEALTH,
                replace(LOCAL, proxy_for=STRANGER, headers=(f"X-Forwarded-For: {STRANGER}",)): ALL}),
    Row("the no_auth_user of mqtt", notices=["monitor"], top=USERS % "", mqtt="no_auth_user: guest",
        served={NOBODY: PUBLIC | {"mqtt"}, replace(NOBODY, user="guest"): PUBLIC | {"mqtt"}}),
    Row("the no_auth_user of mqtt names MQTT_WS", notices=["monitor"], top=USERS % ", connection_types: [MQTT, MQTT_WS]",
        mqtt="no_auth_user: guest",
        served={NOBODY: PUBLIC | {"mqtt", "mqtt_ws"}, replace(NOBODY, user="guest"): PUBLIC | {"mqtt", "mqtt_ws"}}),
    Row("the no_auth_user of mqtt has a password", {NOBODY: PUBLIC | {"mqtt"}, ANN: CLIENTS}, ["monitor"], top=USERS % "",
        mqtt="no_auth_user: ann"),
    Row("a page of another site", {FOREIGN: NO_PAGES, replace(FOREIGN, source="127.0.0.1", target="127.0.0.1"): NO_PAGES,
        replace(FOREIGN, user="ann", password="secret"): NO_PAGES}, top=ANY),
    Row("a page of another site has a password", {replace(FOREIGN, user="ann", password="secret"): NO_PAGES | SOCKETS},
        ["monitor"], top=USERS % "" + ANY),
    Row("a page of another site uses a certificate", {replace(FOREIGN, certificate="ann"): NO_PAGES}, ["monitor"], top=ANY,
        tls={"verify": True}),
    Row("the library's defaults", {LOCAL: ALL, OTHER: HEALTH}, USUAL, is_embedded=True),
    Row("the library on loopback", {LOCAL: ALL, OTHER: {"ws_healthz"} | BOUND}, ("websocket", "mqtt", "leafnodes"),
        top="host: 127.0.0.1", unbound=BOUND, is_embedded=True),
    Row("the library with a wildcard", {OTHER: ALL}, top=ANY, is_embedded=True),
]
# fmt: on


def start(row, *flags, **popen):
    return ServerProcess(HOST if row.is_embedded else PIPIT, row.config(), [*row.flags, *flags], stdin=subprocess.PIPE,
                         env=os.environ | row.environment, **popen)  # fmt: skip


def number_of(server, port):
    if port.startswith("listener"):
        return int(server.wait_log(rf":(\d+) \(listeners\[{port[-1]}\]\)")[1])
    return int(server.wait_log(rf"{PORTS[port].log} on \S*:(\d+)")[1])


def refusal_at(server, row, entrance, visitor):
    port, attempt = ENTRANCES[entrance]
    if port == "monitor":
        visitor = replace(visitor, proxy_for="")
    tls = client_tls(visitor.certificate) if row.tls and port != "monitor" else None
    with dial(number_of(server, port), visitor) as connection:
        return attempt(connection, visitor, tls)


def noticed(log):
    """The ports that these lines say serve only loopback."""
    keys = re.findall(rf"(?m){PROTECTED}.* in (.*)$", log)
    return sorted(name for key in keys for name, port in PORTS.items() if port.key == key)


def finish(server, row):
    if row.is_embedded:
        server.process.stdin.close()
        server.end()


def check_row(row):
    with start(row) as server:
        equal(noticed(server.wait_log(r"(?s)\A.*Server is ready")[0]), sorted(row.notices))
        for visitor, expected in row.served.items():
            for entrance, (port, _) in ENTRANCES.items():
                if row.is_embedded and port.startswith("listener"):
                    continue
                try:
                    refusal = refusal_at(server, row, entrance, visitor)
                except ConnectionRefusedError:
                    check(entrance in row.unbound, entrance, "does not listen for", visitor)
                    continue
                check((refusal is None) == (entrance in expected), entrance, visitor, refusal or "is served")
                is_protected = visitor.refusal == PROTECTED or (port == "monitor" and visitor.refusal != OTHER_SITE)
                if refusal is not None and is_protected:
                    check(PROTECTED in refusal and f" in {PORTS[port].key}" in refusal, entrance, visitor, refusal)
                    server.wait_log(rf"(authentication error|Refused a request).* in {re.escape(PORTS[port].key)}$")
        finish(server, row)
    if not row.is_embedded:
        with start(row, "-t") as tested:
            status, log = tested.end()
            equal((status, noticed(log)), (0, sorted(row.notices)))


def a_client_without_connect_is_refused():
    for top in "", SYSTEM_ONLY:
        with ServerProcess(PIPIT, f"port: -1\n{top}") as server:
            check(PROTECTED in by_nats(dial(server.port(), OTHER), OTHER, None, connects=False))
            equal(by_nats(dial(server.port(), LOCAL), LOCAL, None, connects=False), None)


def a_silent_client_learns_the_cause():
    with ServerProcess(PIPIT, "port: -1, authorization { timeout: 0.1 }") as server:
        check(PROTECTED in Client(dial(server.port(), OTHER)).expect("-ERR 'Protected Mode"))


def devices_get_a_connack_that_they_can_read():
    with ServerProcess(PIPIT, "port: -1, mqtt { port: -1 }") as server:
        port = server.port("MQTT clients")
        Device(dial(port, OTHER), "old", expect=5)
        equal(Device(dial(port, OTHER), version=5, properties=[(MAXIMUM_PACKET_SIZE, 20)], expect=0x87).connected, ())


def a_reload_that_removes_the_login_closes_every_machine():
    for later in "", SYSTEM_ONLY:
        with ServerProcess(PIPIT, "port: -1\n" + USERS % "" + "no_auth_user: guest") as server:
            far, near = (Client(dial(server.ready().port(), each), protocol=0) for each in (OTHER, LOCAL))
            equal((far.flush(), near.flush()), ([], []))
            server.config.write_text(f"port: -1\n{later}")
            server.send(signal.SIGHUP)
            server.wait_log("stay closed")
            equal((far.line(), near.line()), (None, None))


def a_reload_that_adds_a_login_closes_the_monitoring_port():
    config = f"port: -1, http_port: -1, {ANY}\n"
    with ServerProcess(PIPIT, config) as server:
        equal(by_http(dial(server.monitor_port(), OTHER), OTHER, None, "/connz"), None)
        server.ready().config.write_text(config + USERS % "")
        server.send(signal.SIGHUP)
        server.wait_log("Reloaded server configuration")
        check(PROTECTED in by_http(dial(server.monitor_port(), OTHER), OTHER, None, "/connz"))


def refusals_raise_a_health_warning():
    def warnings(server):
        return {each["what"].partition(" on ")[2] for each in server.json("/overviewz")["reasons"] if each["kind"] == "protected_mode"}

    row = Row("", {})
    with start(row) as server:
        server.ready()
        for entrance in ENTRANCES:
            equal(refusal_at(server, row, entrance, LOCAL), None)
        equal(warnings(server), set())
        for entrance in "nats", "mqtt_ws", "files", "leaf_listener", "connz", "healthz":
            refusal_at(server, row, entrance, OTHER)
        wait_until(lambda: warnings(server) == {"the client port", "the WebSocket port", "listeners[3]", "the monitoring port"})
        server.wait_log(rf"needs attention: \[protected_mode\] .* the client port.* {STRANGER}.*flag -a")
        equal(server.get("/healthz")[0], 200)
        server.config.write_text(replace(row, top=USERS % "").config())
        server.send(signal.SIGHUP)
        wait_until(lambda: warnings(server) == {"the monitoring port"})


def a_hub_advertises_no_address_that_refuses_the_leaf_node():
    for leafnodes, flags, count in (
        ("", [], 0),
        ("", ["-a", "0.0.0.0"], 1),
        ("authorization { user: ann, password: secret }", [], 1),
        ("advertise: hub.example", [], 1),
    ):
        with (
            ServerProcess(PIPIT, f"port: -1, leafnodes {{ port: -1\n{leafnodes} }}", flags) as server,
            closing(Client(dial(number_of(server, "leafnodes"), LOCAL))) as leaf,
        ):
            check(len(leaf.info["leafnode_urls"]) == count, leafnodes, flags, leaf.info)


def a_unix_socket_needs_no_login():
    with ServerProcess(PIPIT, 'port: -1, listeners: [ { protocol: nats, unix: "@DIR@/s" } ]') as server:
        equal(noticed(server.ready().read_log()), ["client"])
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(str(server.folder / "s"))
            equal(by_nats(connection, OTHER, None), None)


def an_adopted_socket_needs_no_login():
    row = Row("", {}, is_embedded=True)
    with (
        socket.create_server((SERVER, 0)) as own,
        dial(own.getsockname()[1], OTHER) as far,
        own.accept()[0] as accepted,
        start(row, pass_fds=[accepted.fileno()], stdout=subprocess.PIPE) as server,
    ):
        server.ready().process.stdin.write(b"adopt %d\n" % accepted.fileno())
        server.process.stdin.flush()
        equal(server.process.stdout.readline(), b"ok\n")
        equal(by_nats(far, OTHER, None), None)
        finish(server, row)


def the_images_default_replaces_no_written_host():
    config = 'listen: "127.0.0.1:-1", http_port: -1, mqtt { port: -1 }'
    with ServerProcess(PIPIT, config, env=os.environ | {"PIPIT_DEFAULT_HOST": "0.0.0.0"}) as server:
        server.wait_log(r"(?s)monitor on 127\.0\.0\.1:.*client connections on 127\.0\.0\.1:")
        equal(by_mqtt(dial(server.port("MQTT clients"), OTHER), OTHER, None), None)
        server.ready().send(signal.SIGHUP)
        server.wait_log("Reloaded server configuration")


def the_ports_file_lists_only_addresses_that_serve():
    ports = "port: -1, http_port: -1, websocket { port: -1, no_tls: true }, mqtt { port: -1, address_family: ipv4 }"
    far = {SERVER, SERVER_TOO, STRANGER}
    for top, nats, monitoring, others in (
        ("", set(), set(), set()),
        (f"host: {SERVER}", {SERVER}, {SERVER}, {SERVER}),
        ("host: 0.0.0.0", far, far, far),
        (USERS % "", far, set(), far),
        (USERS % "" + ANY, far, set(), far),
    ):
        with ServerProcess(PIPIT, f'{ports}, ports_file_dir: "@DIR@"\n{top}') as server:
            wait_until((file := server.folder / f"pipit_{server.pid}.ports").exists)
            hosts = {name: {urlsplit(url).hostname for url in urls} for name, urls in json.loads(file.read_text()).items()}
            equal({name: each & far for name, each in hosts.items()},
                  {"nats": nats, "monitoring": monitoring, "websocket": others, "mqtt": others})
            check("127.0.0.1" in hosts["websocket"] and "::1" not in hosts["mqtt"], hosts)


def mqtt_on_the_websocket_port_has_that_ports_user():
    row = Row("", {}, top=USERS % "", mqtt="no_auth_user: ann", websocket="no_auth_user: guest")
    with start(row) as server:
        wires = dial(number_of(server, "mqtt"), OTHER), WebSocket(dial(number_of(server, "websocket"), OTHER), path="/mqtt")
        with closing(Device(wires[0], "one")), closing(Device(wires[1], "two")):
            listed = server.json("/connz?auth=1")["connections"]
            equal({each["mqtt_client"]: each["authorized_user"] for each in listed}, {"one": "ann", "two": "guest"})


def a_converted_mosquitto_stays_as_reachable():
    """No other case uses these ports of the namespace."""
    imported = Imported("allow_anonymous true\nlistener 1883\nlistener 1884\nlistener 9001\nprotocol websockets\n")
    with ServerProcess(PIPIT, imported.text) as server:
        equal(noticed(server.ready().read_log()), [])
        for visitor in OTHER, Visitor(user="any", password="thing"):
            for port, path in (1883, None), (1884, None), (9001, "/mqtt"):
                equal(by_mqtt(dial(port, visitor), visitor, None, path), None)


CASES = [(row.name, partial(check_row, row)) for row in TABLE] + [
    (case.__name__.replace("_", " "), case)
    for case in (
        a_client_without_connect_is_refused,
        a_silent_client_learns_the_cause,
        devices_get_a_connack_that_they_can_read,
        a_reload_that_removes_the_login_closes_every_machine,
        a_reload_that_adds_a_login_closes_the_monitoring_port,
        refusals_raise_a_health_warning,
        a_hub_advertises_no_address_that_refuses_the_leaf_node,
        a_unix_socket_needs_no_login,
        an_adopted_socket_needs_no_login,
        the_images_default_replaces_no_written_host,
        the_ports_file_lists_only_addresses_that_serve,
        mqtt_on_the_websocket_port_has_that_ports_user,
        a_converted_mosquitto_stays_as_reachable,
    )
]
tap([case for case in CASES if "".join(sys.argv[3:]) in case[0]], at_once=4)
