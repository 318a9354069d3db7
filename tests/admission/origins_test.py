#!/usr/bin/env python3
"""Proves that a page of another site, or one that has pointed its own name at the server, gains nothing from its visitor's
network or cookies, and that programs, apps and the server's own pages are served. It covers each kind of request, with
each origin, host name and login.

origins_test.py PIPIT [PART_OF_NAME...]
"""

import base64
import contextlib
import json
import signal
import tempfile
from dataclasses import dataclass
from pathlib import Path

from tests.admission.broker import merged
from tests.admission.cases import PROGRAM, case, run_cases
from tests.admission.certificates import client_tls, server_tls
from tests.admission.ways import Route
from tests.mqtt.device import Device
from tests.support.server_process import ServerProcess, WebClient, WebSocket, check, connected, equal

FILES = tempfile.TemporaryDirectory()
Path(FILES.name, "index.html").write_text("page")
ANY_PORT = "127.0.0.1:-1"
BASE = {
    "listen": ANY_PORT,
    "http": ANY_PORT,
    "mqtt": {"listen": ANY_PORT},
    "monitor_hosts": ["listed.example"],
    "websocket": {"listen": ANY_PORT, "no_tls": True, "http_api": True, "healthz": True, "files": FILES.name},
}
USERS = {
    "authorization": {"users": [{"user": "ann", "password": "secret"}, {"user": "guest"}]},
    "websocket": {"user_cookie": "user", "pass_cookie": "pass"},
}
OTHER = "https://other.example"
TRUSTED, FOREIGN, REBOUND = "trusted", "foreign", "rebound"


@dataclass(frozen=True)
class Page:
    kind: str
    origin: str = ""
    host: str = "127.0.0.1:8080"
    more: tuple[str, ...] = ()

    def headers(self):
        origin = [f"Origin: {self.origin}"] if self.origin else []
        return [*origin, *self.more, "Accept-Language: en"]


FRAME = ("Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: iframe")
PAGES = [
    Page(TRUSTED),
    Page(TRUSTED, "http://127.0.0.1:8080"),
    Page(TRUSTED, "http://localhost:5173", "localhost:8080"),
    Page(TRUSTED, "http://app.localhost"),
    Page(TRUSTED, "http://[::1]:5173", "192.0.2.1"),
    Page(TRUSTED, "capacitor://localhost", "nats.example"),
    Page(TRUSTED, "http://pi.local:3000", "Pi.Local:8080"),
    Page(TRUSTED, "http://listed.example", "listed.example"),
    Page(TRUSTED, "https://site.example", "site.example"),  # through a proxy that terminates TLS
    Page(TRUSTED, "https://site.example", more=("X-Forwarded-Host: site.example, proxy.internal",)),
    Page(FOREIGN, OTHER),
    Page(FOREIGN, "http://other.example"),
    Page(FOREIGN, "null"),
    Page(FOREIGN, "http://127.0.0.1.other.example"),
    Page(FOREIGN, "http://localhost.other.example"),
    Page(FOREIGN, "https://app.site.example", "nats.site.example"),
    Page(FOREIGN, more=FRAME),
    Page(REBOUND, "http://other.example:8080", "other.example:8080"),
    Page(REBOUND, "http://other.example", "other.example.", ("X-Forwarded-Host: localhost",)),
    Page(TRUSTED, "http://listed.example", more=("X-Forwarded-Host: listed.example",)),
    Page(REBOUND, "http://other.example", more=("X-Forwarded-Host: other.example",)),
]
# The HTTP API has always refused every origin but its own.
SAME_ORIGIN = [page for page in PAGES if page.origin.partition("://")[2] in ("", page.host) and page.origin != "null"]

# The user and password in the protocol, and the cookies.
LOGINS = {
    "nothing": ("", "", ""),
    "name": ("guest", "", ""),
    "password": ("ann", "secret", ""),
    "cookie": ("", "", "user=ann; pass=secret"),
}
EVERYBODY, WITH_SECRET = set(LOGINS), {"password", "cookie"}
# For each configuration, the logins that succeed from a trusted, a foreign and a rebound page.
SERVERS = {
    "no_authentication": ({}, EVERYBODY, set(), set()),
    "users": (USERS, EVERYBODY - {"nothing"}, {"password"}, WITH_SECRET),
    "top_level_no_auth_user": (merged(USERS, {"no_auth_user": "guest"}), EVERYBODY, {"password"}, WITH_SECRET),
    "public_port": (merged(USERS, {"websocket": {"no_auth_user": "guest"}}), EVERYBODY, EVERYBODY, WITH_SECRET),
}


@contextlib.contextmanager
def running(*configs):
    with ServerProcess(PROGRAM, json.dumps(merged(BASE, *configs))) as server:
        yield server.ready()


def ask(port, path, host, headers, method="GET"):
    """The head of the response."""
    with connected(port) as line, line.makefile("rb") as answer:
        line.sendall("\r\n".join([f"{method} {path} HTTP/1.1", f"Host: {host}", *headers, "", ""]).encode())
        return head_of(answer)


def head_of(answer):
    lines = []
    while line := answer.readline().decode().strip():
        lines.append(line)
    return lines


def status(*request):
    return int(ask(*request)[0].split()[1])


def new_token(port):
    with connected(port) as line, line.makefile("rb") as answer:
        line.sendall(b"POST /token HTTP/1.0\r\nCookie: user=ann; pass=secret\r\n\r\n")
        head_of(answer)
        return json.load(answer)["token"]


def answers_ping(client):
    with contextlib.closing(client), contextlib.suppress(ConnectionError):
        if " 101 " in client.socket.status:
            client.send("PING")
            return client.line() == "PONG"
    return False


def by_nats(port, host, headers, user, password):
    return answers_ping(WebClient(port, headers, host=host, user=user, **{"pass": password}))


def by_mqtt(port, host, headers, user, password):
    with contextlib.closing(WebSocket(port, headers, path="/mqtt", host=host)) as line:
        if " 101 " not in line.status:
            return False
        return Device(line, user=user or None, password=password or None, expect=None).read()[1][1] == 0


def by_http(port, host, headers, user, password):
    basic = [f"Authorization: Basic {base64.b64encode(f'{user}:{password}'.encode()).decode()}"] if user else []
    return status(port, "/sub/jobs?queue=workers", host, [*headers, *basic]) == 200


def admitted(attempt, port, page):
    return {
        name
        for name, (user, password, cookie) in LOGINS.items()
        if attempt(port, page.host, page.headers() + [f"Cookie: {cookie}"] * bool(cookie), user, password)
    }


@case(*SERVERS)
def each_page_and_login(name):
    config, *allowed = SERVERS[name]
    by_kind = dict(zip((TRUSTED, FOREIGN, REBOUND), allowed, strict=True))
    with running(config) as server:
        port = server.port("websocket clients")
        for page in PAGES:
            equal((page, admitted(by_nats, port, page)), (page, by_kind[page.kind]))
            # MQTT reads no cookies.
            by_device = by_kind[page.kind] - {"cookie"} | ({"cookie"} if "nothing" in by_kind[page.kind] else set())
            equal((page, admitted(by_mqtt, port, page)), (page, by_device))
        for page in SAME_ORIGIN:
            # A frame cannot set a header, so its password would be one that the browser has remembered.
            expected = by_kind[page.kind] if page.kind != FOREIGN or name == "public_port" else set()
            equal((page, admitted(by_http, port, page)), (page, expected))


@case()
def a_secret_that_nothing_checks_is_none():
    with running(USERS, {"no_auth_user": "guest"}) as server:
        port = server.port("websocket clients")
        for connect in ({}, {"jwt": "x"}, {"nkey": "x", "sig": "x"}, {"user": "guest", "auth_token": "x"}):
            check(answers_ping(WebClient(port, **connect)), connect)
            check(not answers_ping(WebClient(port, [f"Origin: {OTHER}"], **connect)), connect)
        server.wait_log(f'"{OTHER}" is another site.*`allowed_origins`.*must be complete')


@case("unchecked_names", "own_user", "inherited_user")
def on_a_listener(kind):
    own = {"unchecked_names": {"mqtt_login": {"name": "unchecked"}}, "own_user": {"no_auth_user": "guest"}}
    listener = {"protocol": "websocket", "unix": "@DIR@/ws", **own.get(kind, {})}
    with running(USERS, {"websocket": {"no_auth_user": "guest"}, "listeners": [listener]}) as server:
        path = str(server.folder / "ws")
        login = ("lamp", "x") if kind == "unchecked_names" else ("", "")
        equal(by_mqtt(Route(path).connect(), "localhost", [], *login), kind != "inherited_user")
        equal(by_mqtt(Route(path).connect(), "localhost", [f"Origin: {OTHER}"], *login), kind == "own_user")


@case()
def a_listed_origin_is_trusted_and_so_is_its_name():
    with running(USERS, {"websocket": {"allowed_origins": [OTHER, "http://*.site.example"]}}) as server:
        port = server.port("websocket clients")
        for page in (Page(TRUSTED, OTHER), Page(TRUSTED, "http://a.site.example", "a.site.example")):
            equal(admitted(by_nats, port, page), EVERYBODY - {"nothing"})
            equal(admitted(by_http, port, page), EVERYBODY - {"nothing"})
            equal(status(port, "/", page.host, page.headers()), 200)


@case()
def a_reload_replaces_the_allowed_origins():
    first, second = Page(TRUSTED, "http://first.example"), Page(TRUSTED, "http://second.example")
    with (
        running({"websocket": {"allowed_origins": [first.origin]}}) as server,
        connected(port := server.port("websocket clients")) as line,
        line.makefile("rb") as answer,
    ):
        for count, (listed, other) in enumerate(((first, second), (second, first), (first, second))):
            early = connected(port)  # its handshake ends after the reload
            server.config.write_text(json.dumps(merged(BASE, {"websocket": {"allowed_origins": [listed.origin]}})))
            server.send(signal.SIGHUP)
            server.wait_log("Reloaded server configuration", count + 1)
            check(not by_nats(early, other.host, other.headers(), "", ""))
            line.sendall(f"POST /pub/a HTTP/1.1\r\nHost: localhost\r\nOrigin: {listed.origin}\r\n\r\n".encode())
            check(" 204 " in head_of(answer)[0], "an open connection keeps the old list")
            for page, expected in ((listed, True), (other, False)):
                for attempt in (by_nats, by_mqtt, by_http):
                    equal((page, attempt(port, page.host, page.headers(), "", "")), (page, expected))
                name = page.origin.removeprefix("http://")
                equal(status(server.monitor_port(), "/varz", name, ["Accept-Language: en"]) == 200, expected)
            equal(server.json("/varz")["websocket"]["allowed_origins"], [listed.origin])


@case()
def frames_and_links_of_other_sites():
    link = ("Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: document")
    with running(USERS, {"no_auth_user": "guest"}) as server:
        port = server.port("websocket clients")
        equal(status(port, "/", "localhost", link), 200)
        equal(status(server.monitor_port(), "/varz", "localhost", link), 200)
        equal(status(port, "/sub/jobs?queue=workers", "localhost", link), 403)  # it would take messages
        equal(status(port, f"/sub/jobs?token={new_token(port)}", "localhost", FRAME), 200)
    with running(USERS, {"websocket": {"no_auth_user": "guest", "same_origin": True}}) as server:
        equal(status(server.port("websocket clients"), "/sub/jobs", "localhost", FRAME), 403)


@case()
def each_request_of_a_shared_connection_is_judged():
    with (
        running(USERS, {"no_auth_user": "guest"}) as server,
        connected(server.port("websocket clients")) as line,
        line.makefile("rb") as answer,
    ):
        for host, expected in (("localhost", " 204 "), ("other.example", " 401 ")):
            fields = f"Host: {host}\r\nAccept-Language: en\r\nCookie: unknown=1"
            line.sendall(f"POST /pub/a HTTP/1.1\r\n{fields}\r\n\r\n".encode())
            check(expected in head_of(answer)[0], host)


@case()
def a_reload_that_removes_the_users_closes_all_pages():
    with running(USERS) as server:
        port, login = (server.port("websocket clients"), {"user": "ann", "pass": "secret", "protocol": 0})
        own, foreign = (WebClient(port, **login), WebClient(port, [f"Origin: {OTHER}"], **login))
        equal((own.flush(), foreign.flush()), ([], []))
        server.config.write_text(json.dumps(merged(BASE, {"websocket": USERS["websocket"]})))
        server.send(signal.SIGHUP)
        equal((foreign.line(), own.line()), (None, None))


@case()
def files_and_health():
    with running() as server:
        port = server.port("websocket clients")
        for page in PAGES:
            equal((page, status(port, "/", page.host, page.headers())), (page, 403 if page.kind == REBOUND else 200))
            equal((page, status(port, "/healthz", page.host, page.headers())), (page, 200))
        server.wait_log(r'add monitor_hosts: \["other\.example"\]')


@case("/", "/sub/a", "/varz", "/metrics", "/overviewz")
def requests_that_a_rebound_page_cannot_make(path):
    with running() as server:
        port = server.port("websocket clients") if path in ("/", "/sub/a") else server.monitor_port()
        for headers, expected in (
            ([], 200),
            (["Accept-Encoding: gzip"], 200),
            (["Accept-Encoding: identity"], 200),  # wget and Python
            (["Accept-Encoding: deflate, gzip, br, zstd"], 200),  # curl --compressed
            (["Accept-Language: en", "Sec-Fetch-Site: same-origin"], 200),
            (["Accept-Language: en"], 403),
            (["Accept-Language:", "Range: bytes=0-", "X-Forwarded-Proto: https"], 403),
            (["Origin: http://nats.example"], 403),
        ):
            equal((headers, status(port, path, "nats.example", headers)), (headers, expected))
        check(by_nats(server.port("websocket clients"), "nats.example", ["Accept-Language: en"], "", ""))


@case("/", "/sub/a", "/varz")
def each_forwarded_name_is_judged(path):
    with running() as server:
        port = server.monitor_port() if path == "/varz" else server.port("websocket clients")
        for values, expected in (
            (["other.example"], 403),
            (["localhost, Other.Example.:8080 ,proxy.internal"], 403),
            (["localhost", ",,other.example"], 403),
            (["listed.example, [::1]:80,", "", "proxy.internal"], 200),
        ):
            headers = [f"X-Forwarded-Host: {each}" for each in values]
            equal((values, status(port, path, "localhost", [*headers, "Accept-Language: en"])), (values, expected))
            equal((values, status(port, path, "localhost", headers)), (values, 200))


@case("no_authentication", "public_port")
def a_browser_joins_a_queue_group_only_from_an_allowed_page(name):
    with running(SERVERS[name][0], {"websocket": {"allowed_origins": ["http://app.example"]}}) as server:
        port, agent = server.port("websocket clients"), "User-Agent: Mozilla/5.0"
        for headers, expected in (
            ([], 403),
            (["Referer: http://192.0.2.6/"], 403),
            (["Referer: http://192.0.2.5:81/"], 403),
            (["Referer: http://other.example/http://192.0.2.5/"], 403),
            (["Referer: nonsense"], 403),
            (["Referer: https://blog.example/", "Sec-Fetch-Site: same-site"], 403),
            (["Sec-Fetch-Site: cross-site"], 403),
            (["Origin: http://other.example", "Referer: http://192.0.2.5/"], 403),
            (["Referer: http://192.0.2.5/jobs?mail=ann@example.org"], 200),
            (["Referer: http://app.example/"], 200),
            (["Origin: http://app.example"], 200),
            (["Sec-Fetch-Site: same-origin"], 200),
        ):
            equal((headers, status(port, "/sub/jobs?queue=workers", "192.0.2.5", [agent, *headers])), (headers, expected))
        server.wait_log("may join a queue group only from")
        equal(status(port, "/sub/jobs?queue=workers", "192.0.2.5", ["User-Agent: curl/8"]), 200)
        equal(status(port, "/sub/jobs", "192.0.2.5", [agent]), 200)
        for token, expected in ((new_token(port), 200), ("made-up", 401)):
            equal(status(port, f"/sub/jobs?queue=workers&token={token}", "192.0.2.5", [agent]), expected)


@case()
def tls_proves_the_name():
    with running({"websocket": {"no_tls": False, "tls": server_tls()}}) as server:
        for origin, expected in (("http://nats.example", True), (OTHER, False)):
            port = server.port("websocket clients")
            client = WebClient(port, [f"Origin: {origin}"], client_tls(""), host="nats.example", name="page")
            equal(answers_ping(client), expected)
        # The proxy may have got the request without TLS.
        forwarded = ["Origin: http://other.example", "X-Forwarded-Host: other.example"]
        check(not answers_ping(WebClient(port, forwarded, client_tls(""), host="nats.example", name="page")))


def readers(head):
    return [line.partition(": ")[2] for line in head if line.startswith("Access-Control-Allow-Origin")]


@case("none", OTHER, "*")
def the_monitoring_port_with_monitor_origins(listed):
    with running({} if listed == "none" else {"monitor_origins": listed}) as server:
        for page in PAGES:
            may_read = page.kind == TRUSTED or (page.kind == FOREIGN and listed in ("*", page.origin))
            cors = ["*"] if listed == "*" else [page.origin] * bool(page.origin)
            for path in ("/varz", "/connz?subs=1"):
                head = ask(server.monitor_port(), path, page.host, page.headers())
                equal((page, head[0].split()[1], readers(head)), (page, "200", cors) if may_read else (page, "403", []))
            health = ask(server.monitor_port(), "/healthz", page.host, page.headers())
            check(" 200 " in health[0] and (may_read or page.kind == REBOUND or not readers(health)), page, health)
            if page.kind != TRUSTED:
                equal((page, status(server.monitor_port(), "/metrics", page.host, page.headers())), (page, 403))


if __name__ == "__main__":
    run_cases()
