#!/usr/bin/env python3
"""Proves what the page of the monitoring port gets from its server: the page itself, figures at /overviewz, and a
WebSocket at /nats that lets in only its own page and people who log in.

    overview_test.py PIPIT
"""
import gzip
import http.client
import os
import resource
import signal
import socket
import sys
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.nkeys import key
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, WebClient, check, equal, tap, wait_until

PIPIT = str(Path(sys.argv[1]).resolve())
CONFIG = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\n'
USERS = 'authorization { users: [{user: a, password: b}, {user: guest, password: c}] }\nno_auth_user: guest\n'


def start(more=""):
    return ServerProcess(PIPIT, CONFIG + more).ready()


def ask(server, path="/", **headers):
    connection = http.client.HTTPConnection("127.0.0.1", server.monitor_port(), timeout=PATIENCE_S)
    connection.request("GET", path, headers={name.replace("_", "-"): value for name, value in headers.items()})
    answer = connection.getresponse()
    return answer.status, dict(answer.getheaders()), answer.read()


def the_page():
    with start() as server:
        status, headers, body = ask(server, Accept_Encoding="gzip, deflate")
        equal((status, headers["Content-Encoding"]), (200, "gzip"))
        check(len(body) <= 80 * 1024, len(body))
        check("default-src 'none'" in headers["Content-Security-Policy"])
        text = gzip.decompress(body).decode()
        check(text.startswith("<!doctype html>") and "/overviewz" in text)
        for elsewhere in ("http://", "https://", "src=\"", "@import"):
            check(elsewhere not in text.replace("http://www.w3.org/2000/svg", ""), elsewhere)
        # For programs, and for people who have switched it off, there is a list of links.
        check(b'href="/varz"' in ask(server)[2])
    with start("monitor_page: false\n") as server:
        check(b'href="/varz"' in ask(server, Accept_Encoding="gzip")[2])
        for path in ("/overviewz", "/nats"):
            equal(ask(server, path)[0], 404)


def figures():
    with start("http_base_path: /broker\njetstream { store_dir: \"@DIR@/js\" }\n") as server, \
         NatsClient(server.port(), name="<i>me</i>") as client:
        client.request("$JS.API.STREAM.CREATE.S", b'{"name":"S","subjects":["s"]}')
        client.request("s", b"x" * 1000)

        def counts():  # a timer samples them, one after the other
            sampled = server.json("/broker/overviewz")
            return sampled["clients"], [(each["name"], each["messages"]) for each in sampled["streams"]]
        wait_until(lambda: counts() == (1, [("S", 1)]))
        told = server.json("/broker/overviewz")
        equal((told["state"], told["reasons"], told["streams_total"]), ("healthy", [], 1))
        check(told["server"]["disk_size"] >= told["server"]["disk_free"] > 0)
        history = told["history"]
        for row in ("in", "out", "waiting", "clients", "disk", "cpu", "memory"):
            equal(len(history[row]), history["last"] - history["first"] + 1)
        # Whoever has seen all of it gets what is new.
        again = server.json(f"/broker/overviewz?since={history['last']}")["history"]
        equal(len(again["in"]), again["last"] - history["last"])
        equal(server.json("/broker/overviewz?view=clients&text=ME%3C")["list"]["clients"][0]["name"], "<i>me</i>")
        equal(server.json("/broker/overviewz?view=clients&text=you")["list"]["clients"], [])
        equal([each["name"] for each in server.json("/broker/overviewz?view=streams")["list"]["streams"]], ["S"])
        equal(server.json("/broker/overviewz?view=streams&text=no")["list"]["streams"], [])
        equal(server.json("/broker/overviewz?view=stream&account=$G&stream=S")["list"]["consumers"], [])


def the_page_below_a_base_path():
    with start("http_base_path: /broker\n") as server:
        for path in ("/broker", "/broker/"):
            check(gzip.decompress(ask(server, path, Accept_Encoding="gzip")[2]).startswith(b"<!doctype html>"))
            check(b'href="/broker/varz"' in ask(server, path)[2])


def requests_from_other_sites():
    with start() as server:
        own = f"http://127.0.0.1:{server.monitor_port()}"
        foreign = [{"Origin": "http://other.example"}, {"Origin": "null"}, {"Origin": "http://127.0.0.1:1"},
                   {"Sec_Fetch_Site": "cross-site", "Sec_Fetch_Dest": "script"},
                   {"Sec_Fetch_Site": "same-site", "Sec_Fetch_Dest": "iframe"}]
        welcome = [{}, {"Origin": own}, {"Sec_Fetch_Site": "none"}, {"Host": "pipit.default.svc:8222"},
                   {"Sec_Fetch_Site": "same-origin", "Origin": "https://proxy.example"},
                   {"Sec_Fetch_Site": "cross-site", "Sec_Fetch_Dest": "document"}]  # a link
        for path in ("/", "/overviewz", "/metrics"):
            for headers in foreign + welcome:
                status, fields, _ = ask(server, path, Accept_Encoding="gzip", **headers)
                equal((path, headers, status), (path, headers, 403 if headers in foreign else 200))
                check("Access-Control-Allow-Origin" not in fields, path)
        for path, expected in (("/varz", 403), ("/healthz", 200)):
            status, fields, _ = ask(server, path, Origin="http://other.example")
            equal((status, fields.get("Access-Control-Allow-Origin")), (expected, None))
        with socket.create_connection(("127.0.0.1", server.monitor_port()), timeout=PATIENCE_S) as without_host:
            without_host.sendall(b"GET /overviewz HTTP/1.0\r\nOrigin: http://other.example\r\n\r\n")
            check(b" 403 " in without_host.recv(100))


def names_that_other_sites_can_point_here():
    def status(server, host, path="/overviewz", **headers):
        """Of a browser's request."""
        return ask(server, path, Host=host, Accept_Language="en", **headers)[0]

    listed = ["nats.example.com", "NATS.example.com.:8222", "a.b.example.org:8222"]
    private = ["192.0.2.1:8222", "[2001:db8::1]:8222", "[::ffff:192.0.2.1]", "localhost", "pipit:8222", "Pi.Local.", "pipit.home.arpa",
               "pipit.default.svc.cluster.local:8222", "ip-10-0-0-1.ec2.internal"]
    public = ["other.example:8222", "example.org", "badexample.org", "nats.example.com.other.example", "local.example",
              "127.0.0.1.other.example"]
    with start('monitor_hosts: ["Nats.example.com:8222", "*.example.org"]\n') as server:
        for host in listed + private + public:
            equal((host, status(server, host)), (host, 403 if host in public else 200))
        # Scripts may set these headers, so they prove no proxy.
        equal(status(server, public[0], X_Forwarded_Proto="https", X_Forwarded_For="192.0.2.1"), 403)
        equal(status(server, public[0], Sec_Fetch_Site="same-origin"), 200)  # by https, through a proxy
        for path in ("/", "/metrics", "/varz", "/healthz"):
            equal((path, ask(server, path, Host=public[0], Accept_Encoding="gzip, deflate")[0]), (path, 200))  # a script
            equal((path, status(server, public[0], path)), (path, 200 if path == "/healthz" else 403))
        with socket.create_connection(("127.0.0.1", server.monitor_port()), timeout=PATIENCE_S) as curl:
            curl.sendall(b"GET /overviewz HTTP/1.1\r\nHost: other.example\r\n\r\n")
            check(b" 200 " in curl.recv(100))
        server.config.write_text(CONFIG + 'monitor_hosts: "*"\n')
        server.send(signal.SIGHUP)
        server.wait_log("Reloaded server configuration")
        equal(status(server, public[0]), 200)


def metric(server, name):
    return int(server.get("/metrics")[2].partition(f"\n{name}{{")[2].partition("\n")[0].rpartition(" ")[2])


def messages_that_do_not_arrive():
    rights = 'permissions { publish { deny: "secret.>" }, subscribe { deny: "hidden" } }'
    with start(f"reactors: 2\nauthorization {{ users: [{{user: a, password: b, {rights}}}] }}\n") as server:
        first, second = (Client(server.port(), user="a", **{"pass": "b"}) for _ in range(2))
        first.send("SUB orders 1\r\nPUB orders 0\r\n\r\nPUB ordres 0\r\n\r\nSUB hidden 2")
        first.flush()
        second.flush()  # its reactor has read the clock since
        second.send("PUB orders 0\r\n\r\nPUB odrers 0\r\n\r\nPUB secret.1 0\r\n")
        second.flush()

        def tallies():
            told = server.json("/overviewz")
            return [(told[name]["count"], told[name].get("subject"), told[name].get("account"))
                    for name in ("unheard_msgs", "permission_violations")]
        wait_until(lambda: tallies() == [(2, "odrers", "$G"), (2, "secret.1", "$G")])
        equal(metric(server, "pipit_clients_unheard_messages"), 2)
        equal(metric(server, "pipit_clients_permission_violations"), 2)


def a_client_that_was_slow():
    with start('write_deadline: "5m"\n') as server, NatsClient(server.port()) as publisher, \
         NatsClient(server.port(), name="slow") as slow:
        slow.subscribe("big")
        slow.flush()
        for _ in range(40):
            publisher.publish("big", b"x" * 500_000)
        publisher.flush()
        for _ in range(40):
            slow.next()
        [client] = server.json("/overviewz?view=clients&text=slow")["list"]["clients"]
        check(client["unsent"] < 100 and 5_000_000 < client["pending_peak"] < 21_000_000, client)
        wait_until(lambda: [each["name"] for each in server.json("/overviewz")["slow"]] == ["slow"])


def the_limits_of_the_process():
    with ServerProcess(PIPIT, CONFIG, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (200, 200))) as server:
        told = server.ready().json("/overviewz")["server"]
        equal(told["open_files_limit"], 200)
        check(abs(told["open_files"] - len(os.listdir(f"/proc/{server.pid}/fd"))) <= 5, told)
        check(server.json("/varz")["mem"] < told["mem_limit"] <= os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE"))
        equal(metric(server, "pipit_process_open_files_limit"), 200)
        equal(metric(server, "pipit_process_memory_limit_bytes"), told["mem_limit"])
        check(metric(server, "pipit_process_open_files") > 3)


def questions_that_make_no_sense():
    with start() as server:
        for query in ("since=-1", "since=x", "view=all", "view=stream", "view=clients&sort=name"):
            equal(ask(server, f"/overviewz?{query}")[0], 400)
        equal(server.json("/overviewz?since=18446744073709551615")["history"]["in"], [])
        equal(len(server.json("/overviewz?view=clients&text=" + "x" * 10000)["list"]["clients"]), 0)


class Page(WebClient):
    """A client at /nats, from a page of that origin."""

    def __init__(self, server, origin="http://127.0.0.1:@", host="127.0.0.1:@", more=(), **connect):
        port = server.monitor_port()
        fields = [f"Origin: {origin}".replace("@", str(port)), *more]
        super().__init__(port, fields, path="/nats", host=host.replace("@", str(port)), **connect)


def the_log_names_the_account_of_a_reason():
    config = 'jetstream { store_dir: "@DIR@/js" }\naccounts { SHOP { jetstream: enabled, users: [{user: a, password: b}] } }\n'
    with start(config) as server, NatsClient(server.port(), user="a", **{"pass": "b"}) as client:
        client.request("$JS.API.STREAM.CREATE.S", '{"name":"S","max_msgs":1,"discard":"new","storage":"memory"}')
        wait_until(lambda: b"error" in client.request("S", "x").data and
                   any(reason["kind"] == "stream_full" for reason in server.json("/overviewz")["reasons"]))
        server.wait_log(r'Health: in trouble: \[stream_full\] S is full and refuses messages in account "SHOP"')


def messages_for_those_who_log_in():
    with start(USERS) as server:
        page = Page(server, user="a", **{"pass": "b"})
        check(page.socket.status.endswith("101 Switching Protocols"), page.socket.status)
        page.send("SUB x 1")
        equal(page.flush(), [])
        with NatsClient(server.port()) as guest:
            guest.publish("x", b"hello")
            guest.flush()
        while (line := page.line()).startswith("INFO "):
            pass
        equal(line, "MSG x 1 5")
        for connect in ({"name": "nobody"}, {"user": "a", "pass": "wrong"}):
            page = Page(server, **connect)
            page.expect("-ERR 'Authorization Violation'")
            equal(page.line(), None)
        check("403" in Page(server, origin="http://evil.example").socket.status)
        check("101" in Page(server, origin="https://broker.example", host="broker.example").socket.status)


def no_messages_as_the_user_of_visitors():
    """Its name is no secret: /connz shows it."""
    nkey = key("U", 1).public
    others = [{"jwt": "x"}, {"nkey": "x"}, {"jwt": "x", "pass": "x"}]
    for config, logins in (
            (USERS, others),
            (USERS.replace(", password: c", ""), [{"user": "guest"} | more for more in ({}, {"auth_token": "x"}, {"pass": "x"})]),
            (f"authorization {{ users: [{{nkey: {nkey}}}] }}\nno_auth_user: {nkey}\n", [{"nkey": nkey}, {"nkey": nkey, "pass": "x"}]),
            ("accounts { $SYS { users: [{user: a, password: b}] } }\n", [{"user": "nats-global"}, *others])):
        with start(config) as server:
            for login in logins:
                equal((login, Page(server, verbose=True, **login).line()), (login, "-ERR 'Authorization Violation'"))


def messages_without_users():
    with start() as server:
        page = Page(server, name="page")
        equal(page.flush(), [])
        check("101" in Page(server, origin="http://localhost:@", host="localhost:@").socket.status)
        # Another site's name that leads here, and others who come by a proxy on this machine.
        check("403" in Page(server, origin="http://evil.example:@", host="evil.example:@").socket.status)
        check("403" in Page(server, more=["X-Forwarded-For: 203.0.113.7"]).socket.status)


tap([(case.__name__.replace("_", " "), case) for case in (
    the_page, figures, the_page_below_a_base_path, requests_from_other_sites, names_that_other_sites_can_point_here,
    messages_that_do_not_arrive, a_client_that_was_slow, the_limits_of_the_process, questions_that_make_no_sense,
    the_log_names_the_account_of_a_reason, messages_for_those_who_log_in, no_messages_as_the_user_of_visitors,
    messages_without_users)])
