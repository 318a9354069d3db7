#!/usr/bin/env python3
"""Proves that `listeners` adds ports and Unix sockets for every protocol, each with its own TLS and no_auth_user.

    listeners_test.py PIPIT [PART_OF_NAME...]
"""

import contextlib
import json
import os
import shutil
import signal
import socket
import stat
import subprocess
import tempfile
from dataclasses import replace
from pathlib import Path

from tests.admission.broker import ALL_PORTS, ANY_PORT, Broker, merged
from tests.admission.cases import PROGRAM, case, run_cases
from tests.admission.certificates import client_tls, pin, server_tls
from tests.admission.logins import BearerJwt
from tests.admission.ways import WAYS, Credentials, Route
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, Skipped, check, equal, wait_until

# The ways that a listener of each protocol serves; its own one is the first.
WAYS_OF = {"nats": ["tcp"], "websocket": ["websocket", "http", "events", "mqtt_ws", "leaf_ws"], "mqtt": ["mqtt"],
           "leaf": ["leaf"]}
KINDS = [f"{protocol} on a {place}" for protocol in WAYS_OF for place in ("port", "socket")]
NOBODY, ANN = Credentials(), Credentials("ann", "ann")
USERS = {"authorization": {"users": [
    {"user": "ann", "password": "ann"}, {"user": "mapped"},
    *({"user": name, "password": name, "permissions": {"publish": [name, "hello"]}} for name in ("first", "second"))]}}
ONLY_CLIENTS = {"listen": ANY_PORT}


def listener(kind, name="pipit", **more):
    protocol, *_, place = kind.split()
    address = {"listen": ANY_PORT} if place == "port" else {"unix": f"@DIR@/{name}.sock"}
    if "tls" in more:
        first = {"handshake_first": True} if protocol in ("nats", "leaf") else {}
        more["tls"] = {**more["tls"], "timeout": 60, **first}
    return {"protocol": protocol, **address, **more}


def ways_of(kind, without=()):
    return [way for way in WAYS_OF[kind.split()[0]] if way not in without]


class Listening(Broker):
    def route_to(self, index, certificate="", **origin):
        entry = self.config["listeners"][index]
        address = r"(?:unix:(\S+)|127.0.0.1:(\d+))"
        line = rf"Listening for {entry['protocol']} connections on {address} \(listeners\[{index}\]\)"
        path, port = self.server.wait_log(line).groups()
        return Route(path or int(port), tls=client_tls(certificate) if "tls" in entry else None, **origin)

    def enter_by(self, index, way, credentials, certificate="", **origin):
        self.visitors.append(WAYS[way].enter(self.route_to(index, certificate, **origin), credentials))
        return self.visitors[-1]

    def watcher(self):
        watcher = self.enter("tcp", ANN)
        watcher.subscribe("*")
        check(watcher.flush())
        return watcher

    def signal_reload(self, **changes):
        self.config = {**self.config, **changes}
        self.server.config.write_text(json.dumps(self.config).replace("@DIR@", str(self.server.folder)))
        self.server.send(signal.SIGHUP)


@contextlib.contextmanager
def serving(*listeners, config=None):
    config = {**(config or merged(ALL_PORTS, USERS)), "listeners": list(listeners)}
    with ServerProcess(PROGRAM, json.dumps(config)) as server, contextlib.ExitStack() as stack:
        broker = Listening(server.ready(), config)
        stack.callback(lambda: [visitor.close() for visitor in broker.visitors])
        yield broker


def exchanges_messages(visitor, watcher, way):
    check(visitor.admitted, way, "is refused")
    if way != "events":
        visitor.publish(f"from_{visitor.name}")
        check(visitor.flush() and watcher.has_received(f"from_{visitor.name}"), way, "cannot publish")
    if way != "http":
        visitor.subscribe("news")
        check(visitor.flush())
        watcher.publish("news")
        check(watcher.flush() and visitor.has_received("news"), way, "receives nothing")


@case(*KINDS)
def plain_and_tls_work_together(kind):
    with serving(listener(kind), listener(kind, "tls", tls=server_tls())) as broker:
        watcher = broker.watcher()
        for way in ways_of(kind):
            exchanges_messages(broker.enter(way, ANN), watcher, way)
            for index in (0, 1):
                exchanges_messages(broker.enter_by(index, way, ANN), watcher, way)
                for wrong in (NOBODY, Credentials("ann", "wrong")):
                    check(not broker.enter_by(index, way, wrong).admitted, way, "admits", wrong)


@case(*KINDS)
def the_usual_port_is_not_needed(kind):
    with serving(listener(kind), config={**ONLY_CLIENTS, **USERS}) as broker:
        way = ways_of(kind)[0]
        exchanges_messages(broker.enter_by(0, way, ANN), broker.watcher(), way)


@case()
def a_private_listener_opens_no_path_on_websocket_ports():
    listeners = [listener(kind, str(index)) for index, kind in enumerate(KINDS) if kind.endswith("socket")]
    config = {**ONLY_CLIENTS, **USERS, "websocket": ALL_PORTS["websocket"]}
    with serving(*listeners, config=config) as broker:
        ways = ("websocket", "mqtt_ws", "leaf_ws")
        equal([way for way in ways if broker.enter(way, ANN).admitted], ["websocket"])
        equal([way for way in ways if broker.enter_by(1, way, ANN).admitted], ["websocket"])


@case(*KINDS)
def a_listener_inherits_no_no_auth_user(kind):
    open_block = {"no_auth_user": "first"}
    config = merged(ALL_PORTS, USERS, open_block, {"websocket": open_block, "mqtt": open_block})
    with serving(listener(kind), config=config) as broker:
        for way in ways_of(kind):
            equal((way, broker.enter(way, NOBODY).admitted, broker.enter_by(0, way, NOBODY).admitted), (way, True, False))


@case(*KINDS)
def the_user_of_a_listener_does_not_log_in_elsewhere_by_its_name(kind):
    with serving(listener(kind, no_auth_user="mapped")) as broker:
        check(broker.enter_by(0, ways_of(kind)[0], NOBODY).admitted)
        equal([way for way in WAYS if WAYS[way].client and broker.enter(way, Credentials("mapped")).admitted], [])


@case()
def the_ports_file_names_listeners():
    listeners = [listener("mqtt on a port"), listener("nats on a socket"), listener("nats on a port", tls=server_tls())]
    with serving(*listeners, config={**ONLY_CLIENTS, "ports_file_dir": "@DIR@"}) as broker:
        wait_until(lambda: list(broker.server.folder.glob("*.ports")))
        equal(json.loads(next(broker.server.folder.glob("*.ports")).read_text()),
              {"nats": [f"nats://127.0.0.1:{broker.server.port()}", f"tls://127.0.0.1:{broker.route_to(2).target}"],
               "mqtt": [f"mqtt://127.0.0.1:{broker.route_to(0).target}"]})


@case()
def a_websocket_listener_opens_no_protocol_that_is_off():
    with serving(listener("websocket on a port"), config={**ONLY_CLIENTS, **USERS}) as broker:
        equal([way for way in ("websocket", "http", "mqtt_ws") if broker.enter_by(0, way, ANN).admitted], ["websocket"])


@case(*KINDS)
def a_listener_does_not_take_the_tls_of_the_usual_port(kind):
    tls = {"tls": {**server_tls(), "verify_and_map": True}}
    config = merged(ALL_PORTS, USERS, tls, {"websocket": {**tls, "no_tls": False}, "mqtt": tls, "leafnodes": tls})
    with serving(listener(kind), config=config) as broker:
        for way in ways_of(kind):
            # verify_and_map of `leafnodes` is also for leaf nodes that come by WebSocket, as in nats-server.
            admitted = [broker.enter_by(0, way, each).admitted for each in (ANN, Credentials("mapped"), NOBODY)]
            equal((way, admitted), (way, [way != "leaf_ws", False, False]))


@case("nats", "leaf")
def tls_begins_after_info_by_default(protocol):
    with serving({"protocol": protocol, "listen": ANY_PORT, "tls": {**server_tls(), "timeout": 60}}) as broker:
        route = broker.route_to(0)
        with contextlib.closing(Client(route.target)) as client:
            equal(client.info.get("tls_required"), True)
            client.socket = route.tls.wrap_socket(client.socket, server_hostname="localhost")
            client.send('CONNECT {"user":"ann","pass":"ann","verbose":false,"name":"edge","server_id":"edge"}')
            client.flush()
        with contextlib.closing(Client(route.target, user="ann", **{"pass": "ann"})) as plain:
            with contextlib.suppress(ConnectionError):
                plain.send("PING")
            check(b"PONG" not in b"".join(iter(lambda: receive(plain.socket), b"")), "a client gets in without TLS")


def receive(line):
    with contextlib.suppress(ConnectionError):
        return line.recv(4096)
    return b""


@case(*KINDS)
def certificates_are_mapped_on_their_listener_only(kind):
    mapping, verifying = ({**server_tls(), key: True} for key in ("verify_and_map", "verify"))
    with serving(listener(kind, tls=mapping), listener(kind, "other", tls=verifying)) as broker:
        for way in ways_of(kind):
            # A certificate for a WebSocket makes no leaf node, unless `leafnodes` has verify_and_map.
            equal((way, [broker.enter_by(0, way, NOBODY, name).admitted for name in ("mapped", "stranger", "")]),
                  (way, [way != "leaf_ws", False, False]))
            for credentials in (NOBODY, Credentials("mapped")):
                check(not broker.enter_by(1, way, credentials, "mapped").admitted, way, "on the other listener")
        equal([way for way in WAYS if WAYS[way].client and broker.enter(way, Credentials("mapped")).admitted], [])


@case(*KINDS)
def each_listener_has_its_own_no_auth_user(kind):
    names = ("first", "second")
    with serving(*(listener(kind, name, no_auth_user=name) for name in names), listener(kind)) as broker:
        for way in ways_of(kind, without=("events", "leaf_ws")):
            for index, name in enumerate(names):
                watcher, visitor = broker.watcher(), broker.enter_by(index, way, NOBODY)
                visitor.publish(name)
                check(visitor.flush() and watcher.has_received(name), way, "is not", name)
                visitor.publish(names[1 - index])
                visitor.flush()
                check(not watcher.has_received(names[1 - index]), way, "has the rights of the other user")
            check(not broker.enter_by(2, way, NOBODY).admitted, way, "on a listener without no_auth_user")
            check(not broker.enter(way, NOBODY).admitted, way, "on the usual port")
        if "leaf_ws" in ways_of(kind):
            check(not broker.enter_by(0, "leaf_ws", NOBODY).admitted, "the user for pages makes a leaf node")


@case(*(kind for kind in KINDS if kind.endswith("port")))
def limits_by_address_count_all_ports_together(kind):
    with serving(listener(kind), config=merged(ALL_PORTS, USERS, {"max_connections_per_address": 2})) as broker:
        way = ways_of(kind)[0]
        check(broker.enter("tcp", ANN, source="127.1.0.1").admitted)
        equal([broker.enter_by(0, way, ANN, source=f"127.1.0.{last}").admitted for last in (1, 1, 2)],
              [True, False, True])


@case(*KINDS)
def a_reload_renews_certificates_and_applies_pins(kind):
    def entry(name, *pinned):
        return listener(kind, tls={**server_tls(name), "verify": True, "pinned_certs": list(map(pin, pinned))})

    def server_name():
        with broker.route_to(0, "ann").connect() as line:
            return line.getpeercert()["subject"][0][0][1]

    with serving(entry("server", "ann", "stranger")) as broker:
        staying, leaving = (broker.enter_by(0, ways_of(kind)[0], ANN, name) for name in ("ann", "stranger"))
        equal((server_name(), staying.admitted, leaving.admitted), ("server", True, True))
        broker.signal_reload(listeners=[entry("renewed", "ann")])
        broker.server.wait_log("Reloaded server configuration")
        equal(server_name(), "renewed")
        wait_until(lambda: not leaving.flush())
        check(staying.flush(), "the reload closes a client that is still allowed:", staying.why_closed)


@case(*KINDS)
def a_reload_that_removes_no_auth_user_closes_its_clients(kind):
    with serving(listener(kind, no_auth_user="first")) as broker:
        way = ways_of(kind)[0]
        unnamed, named = broker.enter_by(0, way, NOBODY), broker.enter_by(0, way, ANN)
        check(unnamed.admitted and named.admitted)
        broker.signal_reload(listeners=[listener(kind)])
        broker.server.wait_log("Reloaded server configuration")
        wait_until(lambda: not unnamed.flush())
        equal((named.flush(), broker.enter_by(0, way, NOBODY).admitted), (True, False))


@case()
def a_reload_cannot_add_a_listener():
    with serving(listener("nats on a port")) as broker:
        broker.signal_reload(listeners=[listener("nats on a port"), listener("mqtt on a socket")])
        broker.server.wait_log(r"\[ERR\].*listeners")
        check(broker.enter_by(0, "tcp", ANN).admitted)
        check(not (broker.server.folder / "pipit.sock").exists())


@case()
def lame_duck_mode_closes_all_listeners():
    times = {"lame_duck_duration": "2m", "lame_duck_grace_period": "1m"}
    listeners = [listener(kind, str(index)) for index, kind in enumerate(KINDS)]
    with serving(*listeners, config=merged(ALL_PORTS, USERS, times)) as broker:
        routes = [broker.route_to(index) for index in range(len(KINDS))]
        clients = [broker.enter_by(KINDS.index(kind), "tcp", ANN) for kind in ("nats on a port", "nats on a socket")]
        broker.server.send(signal.SIGUSR2)
        for visitor in clients:
            while not json.loads(visitor.client.expect("INFO ")[5:]).get("ldm"):
                pass
        for route in routes:
            wait_until(lambda route=route: not accepts(route))
        check(all(visitor.flush() for visitor in clients), "a client is closed before the grace period is over")
        equal(broker.server.stop()[0], 0)
        equal(list(broker.server.folder.glob("*.sock")), [])


@case()
def lame_duck_mode_ends_handshakes():
    times = {"lame_duck_duration": "2m", "lame_duck_grace_period": "1m", "websocket": {"handshake_timeout": "2m"}}
    with serving(listener("websocket on a port"), config=merged(ALL_PORTS, USERS, times)) as broker:
        staying = broker.enter("tcp", ANN)
        with broker.route_to(0).connect() as silent:
            wait_until(lambda: broker.server.json("/varz")["total_connections"] == 2)
            broker.server.send(signal.SIGUSR2)
            check(receive(silent).startswith(b"HTTP/1.1 408"))
        check(staying.flush())


@case()
def a_client_that_is_closed_before_its_first_byte_may_still_send_it():
    """A PING waits for it, because the server does not know yet whether it speaks TLS."""
    config = {**ONLY_CLIENTS, "tls": server_tls(), "allow_non_tls": True, "debug": True, "ping_interval": "100ms",
              "ping_max": 1}
    with ServerProcess(PROGRAM, json.dumps(config)) as server, Route(server.ready().port()).connect() as silent:
        server.wait_log("Client connection closed: Stale Connection")
        with contextlib.suppress(ConnectionError):
            silent.sendall(b"PING\r\n")
        check(b"PONG" not in b"".join(iter(lambda: receive(silent), b"")))
        equal(server.stop()[0], 0)


@case()
def only_trusted_proxies_name_the_address_of_a_leaf_node():
    with serving(listener("leaf on a port"), config={**ONLY_CLIENTS, **USERS, "proxy_protocol": True}) as broker:
        check(broker.enter_by(0, "leaf", ANN).admitted)
        check(not broker.enter_by(0, "leaf", ANN, proxy_header="198.18.0.1").admitted)


def accepts(route):
    try:
        route.connect().close()
    except (ConnectionError, FileNotFoundError):
        return False
    return True


# ---- The file of a Unix socket


@case("0600", "0660", "0777", "as the umask says")
def the_file_has_its_mode(mode):
    entry = listener("nats on a socket", **({"mode": mode} if mode.isdigit() else {}))
    with ServerProcess(PROGRAM, json.dumps({**ONLY_CLIENTS, "listeners": [entry]}), umask=0o027) as server:
        found = (server.ready().folder / "pipit.sock").stat().st_mode
        equal((stat.S_ISSOCK(found), oct(stat.S_IMODE(found))), (True, oct(int(mode, 8) if mode.isdigit() else 0o750)))


@case("SIGINT", "SIGTERM")
def a_clean_stop_removes_the_file(name):
    with serving(listener("nats on a socket")) as broker:
        check(broker.enter_by(0, "tcp", ANN).admitted)
        broker.server.stop(getattr(signal, name))
        check(not (broker.server.folder / "pipit.sock").exists())


@case()
def the_file_of_a_killed_server_is_replaced():
    with serving(listener("nats on a socket")) as broker:
        broker.server.stop(signal.SIGKILL)
        check((broker.server.folder / "pipit.sock").is_socket())
        broker.server.launch()
        broker.server.ready()
        check(broker.enter_by(0, "tcp", ANN).admitted)


def start_fails(path):
    """The error has to name the path, and the file has to stay."""
    before = os.lstat(path).st_ino
    config = {**ONLY_CLIENTS, "listeners": [{"protocol": "nats", "unix": str(path)}]}
    with ServerProcess(PROGRAM, json.dumps(config)) as server:
        code, log = server.end()
    check(code == 1 and str(path) in log, code, log)
    equal(os.lstat(path).st_ino, before)


@case()
def a_socket_in_use_is_not_replaced():
    with serving(listener("nats on a socket")) as broker:
        start_fails(broker.route_to(0).target)
        check(broker.enter_by(0, "tcp", ANN).admitted)


@case("file", "folder", "link to a stale socket", "datagram socket in use")
def another_file_is_not_replaced(kind):
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as datagrams:
        path = Path(folder, "taken")
        if kind == "file":
            path.write_text("valuable")
        elif kind == "folder":
            path.mkdir()
        elif kind == "datagram socket in use":
            datagrams.bind(str(path))
        else:
            with socket.socket(socket.AF_UNIX) as stale:
                stale.bind(f"{folder}/stale")
            path.symlink_to(f"{folder}/stale")
        start_fails(path)


@case()
def a_start_that_fails_leaves_no_file():
    listeners = [listener("nats on a socket"), listener("mqtt on a socket", "missing/folder")]
    with ServerProcess(PROGRAM, json.dumps({**ONLY_CLIENTS, "listeners": listeners})) as server:
        code, log = server.end()
        check(code == 1 and "missing/folder.sock" in log, code, log)
        equal(list(server.folder.glob("*.sock")), [])


# ---- Proxies and other programs


@case(*(kind for kind in KINDS if kind.endswith("socket")))
def peers_of_a_socket_name_an_address_only_if_trusted(kind):
    login = BearerJwt({"user.src": ["198.18.0.0/16"]})
    for trusted in ("unix", "127.0.0.1"):
        config = merged(ALL_PORTS, login.config(), {"trusted_proxies": [trusted]})
        with serving(listener(kind), config=config) as broker:
            for way in ways_of(kind):
                field = "forwarded_for" if WAYS[way].has_http_headers else "proxy_header"
                admitted = [broker.enter_by(0, way, login.credentials(WAYS[way]), **{field: address}).admitted
                            for address in ("198.18.0.1", "198.19.0.1")]
                equal((trusted, way, admitted), (trusted, way, [trusted == "unix", False]))


def program(name):
    if found := shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin"):
        return found
    raise Skipped(f"{name} is not installed")


@contextlib.contextmanager
def nginx_before(path):
    """Yields its port. nginx inherits the socket, so that the kernel can choose the port."""
    with socket.create_server(("127.0.0.1", 0)) as front:
        front.setblocking(False)
        port, folder = front.getsockname()[1], Path(path).parent
        modules = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        temporary = " ".join(f"{module}_temp_path {folder}/{module};" for module in modules)
        # Started by root, its worker would otherwise be a user who may not enter the folder.
        (folder / "nginx.conf").write_text(f"""daemon off; user root; pid {folder}/nginx.pid; events {{}}
            http {{ access_log off; {temporary}
              server {{ listen 127.0.0.1:{port};
                location / {{ proxy_pass http://unix:{path}; proxy_http_version 1.1; proxy_buffering off;
                  proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection "upgrade";
                  proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for; }} }} }}""")
        command = [program("nginx"), "-e", folder / "nginx.log", "-c", folder / "nginx.conf"]
        process = subprocess.Popen(command, pass_fds=[front.fileno()], env={"NGINX": f"{front.fileno()};"})
    try:
        yield port
    finally:
        process.terminate()
        process.wait()


@case()
def nginx_passes_visitors_and_their_addresses_to_a_socket():
    limits = {"trusted_proxies": ["unix"], "proxy_protocol": False, "max_failed_logins_per_minute": 1}
    with (serving(listener("websocket on a socket"), config=merged(ALL_PORTS, USERS, limits)) as broker,
          nginx_before(broker.route_to(0).target) as port):
        watcher = broker.watcher()
        for number, way in enumerate(WAYS_OF["websocket"], 1):
            guesser = Route(port, f"127.1.0.{number}", forwarded_for="198.18.0.1")
            attempts = [(guesser, Credentials("ann", "wrong"))] * 2 + [(guesser, ANN)]
            broker.visitors += [WAYS[way].enter(*each) for each in attempts]
            check(not broker.visitors[-1].admitted, way, "is not limited")
            broker.visitors.append(WAYS[way].enter(replace(guesser, source=f"127.2.0.{number}"), ANN))
            exchanges_messages(broker.visitors[-1], watcher, way)


@case()
def mosquitto_pub_publishes_to_a_socket():
    with serving(listener("mqtt on a socket", no_auth_user="first")) as broker:
        watcher = broker.watcher()
        command = [program("mosquitto_pub"), "--unix", broker.route_to(0).target, "-t", "first", "-m", "on", "-q", "1"]
        subprocess.run(command, check=True, timeout=PATIENCE_S)
        wait_until(lambda: watcher.has_received("first"))


if __name__ == "__main__":
    run_cases()
