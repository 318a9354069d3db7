#!/usr/bin/env python3
"""Proves what clients and operators see of an HTTP connection: the exact refusals, whether it stays open, its rows in /connz,
its events in $SYS and its lines in the log.

    http_connection_test.py PIPIT [case]
"""
import gzip
import http.client
import json
import signal
import socket

from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, check, equal, wait_until
from tests.websocket.http_clients import Events, Web, basic, paused_reader, run, started, web_port

ACCOUNTS = """http: "127.0.0.1:-1"
jetstream { store_dir: "@DIR@/store" }
system_account: SYS
accounts {
  SYS { users: [ { user: admin, password: x } ] }
  APP { jetstream: enabled, users: [
    { user: boss, password: x }
    { user: ann, password: x, permissions { publish: ["a.>"], subscribe: ["a.>", "_INBOX.ann.>"] } }
  ] }
  SMALL { users: [ { user: small, password: x } ], limits { max_payload: 10, max_subscriptions: 2 } }
  SINGLE { users: [ { user: single, password: x } ], limits { max_connections: 1 } }
}
"""
ANN, BOSS, SMALL, SINGLE = (basic(name, "x") for name in ("ann", "boss", "small", "single"))


def nats_user(server, name):
    return NatsClient(server.port(), user=name, **{"pass": "x"})


def request_text(start, headers=None, body=""):
    lines = "".join(f"{name}: {value}\r\n" for name, value in (headers or {}).items())
    return f"{start} HTTP/1.1\r\nHost: h\r\n{lines}Content-Length: {len(body)}\r\n\r\n{body}".encode()


class Pipeline:
    """A connection that sends requests without waiting for their answers."""

    def __init__(self, server, *requests):
        self.line = socket.create_connection(("127.0.0.1", web_port(server)), timeout=PATIENCE_S)
        self.answers = self.line.makefile("rb")
        self.line.sendall(b"".join(requests))

    def answer(self):
        status = int(self.answers.readline().split()[1])
        headers = http.client.parse_headers(self.answers)
        return status, self.answers.read(int(headers["Content-Length"] or 0)).decode()

    def is_closed(self):
        return self.answers.read() == b""


def http_rows(server, query=""):
    return [row for row in server.json(f"/connz?auth=1&subs=detail&{query}")["connections"] if row.get("lang") == "http"]


def closed_reasons(server, count):
    wait_until(lambda: len(http_rows(server, "state=closed")) == count)
    return [row["reason"] for row in http_rows(server, "state=closed")]


def refusals():
    """Each with its status, its text, and whether it ends the connection."""
    violation = "Permissions Violation for "
    with started(ACCOUNTS + "max_sub_tokens: 4\n") as server:
        only_one = Events(server, "/sub/a", SINGLE)
        equal(only_one.answer.status, 200)
        for start, who, body, status, text, closes in [
            ("POST /pub/b", ANN, "x", 403, violation + 'Publish to "b"', False),
            ("POST /req/b?inbox=_INBOX.ann", ANN, "x", 403, violation + 'Publish to "b"', False),
            ("POST /req/a.1", ANN, "x", 403, violation + 'Subscription to "_INBOX.', False),
            ("POST /pub/$NRG.a", BOSS, "x", 403, violation + 'Publish to "$NRG.a"', False),
            ("POST /req/nobody", BOSS, "x", 503, "no responders: no service subscribes to this subject", False),
            ("GET /sub/a.1?subject=b&queue=q", ANN, "", 403, violation + 'Subscription to "b" using queue "q"', True),
            ("GET /sub/a.b.c.d.e", BOSS, "", 403, violation + 'Subscription to "a.b.c.d.e", too many tokens', True),
            ("GET /sub/$PIPIT.LAST.1.a", BOSS, "", 403, violation + 'Subscription to "$PIPIT.LAST.1.a": no stream in', True),
            ("GET /sub/b?stream=S", ANN, "", 403, violation + 'Subscription to "b"\n', True),
            ("GET /sub/a.1?stream=S", ANN, "", 403, "stream S: the stream is not in `history`, and the user may not", True),
            ("GET /sub/a?stream=S", BOSS, "", 404, "stream S: there is no such stream, or it has no allow_direct", True),
            ("GET /sub/a?subject=b&subject=c", SMALL, "", 429, "maximum subscriptions exceeded\n", True),
            ("POST /pub/a", SMALL, "x" * 11, 413, "Maximum Payload Violation\n", True),
            ("POST /pub/a", BOSS, "x" * 200_000, 413, "the message is larger than max_payload, 102400 bytes", True),
            ("POST /pub/a", BOSS | {"Content-Encoding": "gzip"}, gzip.compress(b"x" * 200_000), 413, "the message is larger", False),
            ("POST /pub/" + "a" * 4095, BOSS, "x", 414, "maximum control line exceeded\n", True),
            ("GET /sub/" + "a" * 4093, BOSS, "", 414, "maximum control line exceeded\n", True),
            ("POST /pub/a", SINGLE, "x", 503, "maximum account active connections exceeded\n", True),
            ("POST /pub/a", basic("ann", "wrong"), "x", 401, "Authorization Violation\n", True),
            ("GET /sub/a?token=none", {}, "", 401, "the token is not valid any more", False),
        ]:
            got, headers, answer = Web(server).ask(*start.split(), body, who)
            equal((start[:40], got, answer.decode()[:len(text)], headers["Connection"] == "close"), (start[:40], status, text, closes))
        equal(Web(server).status("POST", "/pub/" + "a" * 4094, "x", BOSS), 204)
        who = r' - wid:\d+ - "v1.1:http" - "\w+/user:\w+" - '
        for line in ('Publish Violation - Subject "b"', r'Subscription Violation - Subject "b", Queue: "q", SID 1\.1',
                     "maximum subscriptions exceeded", "Maximum Message Payload Exceeded", "Maximum Control Line Exceeded"):
            server.wait_log(rf"\[ERR\] 127\.0\.0\.1:\d+{who}{line}$")
        server.wait_log(r' - wid:\d+ - authentication error - User "ann": the password is wrong$')


def pipelined_requests():
    """They are answered in order, each with the rights of its own user, also behind one that waits for a reply."""
    with started(ACCOUNTS) as server, nats_user(server, "boss") as service:
        service.subscribe("a.*")
        service.flush()
        large = "x" * 90_000
        client = Pipeline(server, request_text("POST /req/a.1?timeout=1m", BOSS, "first"), request_text("POST /pub/b", ANN, "no"),
                          request_text("POST /pub/a.2", ANN | {"Header-Kind": "large"}, large), request_text("POST /nowhere", {}, "skipped"),
                          request_text("POST /pub/a.3", BOSS, "last"), request_text("POST /pub/a.4", {}, "nobody"),
                          request_text("POST /pub/a.5", BOSS, "never"))
        service.publish(service.next().reply, "reply")
        equal(client.answer(), (200, "reply"))
        equal([client.answer()[0] for _ in range(5)], [403, 204, 404, 204, 401])
        check(client.is_closed())
        service.publish("a.6", "end")
        equal([service.next().data.decode() for _ in range(3)], [large, "last", "end"])


def a_client_that_has_ended_its_side():
    with started(ACCOUNTS) as server, nats_user(server, "boss") as service:
        service.subscribe("a")
        service.flush()
        client = Pipeline(server, request_text("POST /req/a?timeout=1m", BOSS))
        reply = service.next().reply
        client.line.shutdown(socket.SHUT_WR)
        equal(len(http_rows(server)), 1)
        service.publish(reply, "still there")
        equal(client.answer(), (200, "still there"))
        check(client.is_closed())


def rows_in_connz():
    def row_of(user, *names):
        row, = (row for row in http_rows(server) if row["authorized_user"] == user)
        return [row.get(name) for name in names]

    with started(ACCOUNTS) as server, nats_user(server, "boss") as service:
        service.subscribe("service")
        service.flush()
        events, web = Events(server, "/sub/a.1?subject=a.2", ANN), Web(server)
        equal(web.status("POST", "/pub/a.2", "12345", BOSS), 204)
        equal(events.texts(1), ["12345"])
        equal(row_of("ann", "kind", "type", "version", "account", "out_msgs", "out_bytes", "in_msgs", "pending_bytes"),
              ["Client", "websocket", "1.1", "APP", 1, 5, 0, 0])
        check(row_of("ann", "rtt")[0])
        equal(sorted((sub["subject"], sub["sid"], sub["msgs"]) for sub in row_of("ann", "subscriptions_list_detail")[0]),
              [("a.1", "1.0", 0), ("a.2", "1.1", 1)])
        web.connection.request("POST", "/req/service?timeout=1m", "12", BOSS)
        reply = service.next().reply
        equal([(sub["subject"], sub["max"]) for sub in row_of("boss", "subscriptions_list_detail")[0]], [(reply.decode(), 1)])
        service.publish(reply, "123")
        equal(web.connection.getresponse().read(), b"123")
        equal(row_of("boss", "in_msgs", "in_bytes", "out_msgs", "out_bytes", "subscriptions"), [2, 7, 1, 3, 0])
        web.connection.close()
        equal(closed_reasons(server, 1), ["Client Closed"])
        equal(Web(server).status("POST", "/pub/a", "x", basic("ann", "wrong")), 401)
        equal(closed_reasons(server, 2)[1], "Authentication Failure")


def events_in_sys():
    """One for each login, and one for the end of the connection."""
    with started(ACCOUNTS) as server, nats_user(server, "admin") as admin:
        for sid, subject in enumerate(("$SYS.ACCOUNT.APP.CONNECT", "$SYS.ACCOUNT.APP.DISCONNECT", "$SYS.SERVER.*.CLIENT.AUTH.ERR"), 2):
            admin.subscribe(subject, sid)
        admin.flush()

        def event():
            message = admin.next()
            body = json.loads(message.data)
            client = body["client"]
            equal((client["lang"], client["ver"], client["client_type"]), ("http", "1.1", "websocket"))
            return message.subject.decode().rpartition(".")[2], client["user"], body.get("reason"), body.get("sent", {}).get("msgs")

        web = Web(server)
        equal([web.status("POST", "/pub/a.1", "x", who) for who in (ANN, ANN, BOSS)], [204] * 3)
        web.connection.close()
        equal([event() for _ in range(3)],
              [("CONNECT", "ann", None, None), ("CONNECT", "boss", None, None), ("DISCONNECT", "boss", "Client Closed", 3)])
        equal(Web(server).status("POST", "/pub/a", "x", basic("ann", "wrong")), 401)
        equal(event()[:3], ("ERR", "ann", "Authentication Failure"))


def traces():
    with started("trace: true\n") as server:
        events = Events(server, "/sub/a")
        equal(Web(server).status("POST", "/pub/a", "hi"), 204)
        equal(events.texts(1), ["hi"])
        for line in (r"<<- \[SUB a 1\.0\]", r"<<- \[PUB a 2\]", r'<<- MSG_PAYLOAD: \["hi"\]', r"->> \[MSG a 1\.0 2\]"):
            server.wait_log(rf"wid:\d+ - .*{line}$")


def a_reload_ends_a_login():
    """A request that waits is told to come back, because the reload may have found half of a change."""
    with started(ACCOUNTS) as server, nats_user(server, "boss") as service:
        service.subscribe("a.1")
        service.flush()
        client = Pipeline(server, request_text("POST /req/a.1?timeout=1m&inbox=_INBOX.ann", ANN))
        service.next()
        events = Events(server, "/sub/a.1", ANN)
        server.config.write_text(server.config.read_text().replace("ann, password: x", "ann, password: y"))
        server.send(signal.SIGHUP)
        equal(client.answer(), (503, "Authentication Failure\n"))
        equal(events.answer.read(), b"")


def lame_duck_mode():
    """Open connections are served until they are closed, and a request that waits then gets an answer."""
    with started('lame_duck_grace_period: "1m", lame_duck_duration: "2m"\n') as server, NatsClient(server.port()) as service:
        service.subscribe("service")
        service.flush()
        events, web = Events(server, "/sub/a"), Web(server)
        equal(web.status("POST", "/pub/a", "before"), 204)
        client = Pipeline(server, request_text("POST /req/service?timeout=1m"))
        service.next()
        server.send(signal.SIGUSR2)
        server.wait_log("Entering lame duck mode")
        equal(web.status("POST", "/pub/a", "during"), 204)
        equal(events.texts(2), ["before", "during"])
        server.send(signal.SIGINT)
        equal(client.answer(), (503, "Server Shutdown\n"))
        equal(events.answer.read(), b"")


def a_slow_consumer():
    with started('http: "127.0.0.1:-1", max_pending: 200KB\n') as server, NatsClient(server.port()) as publisher, \
         paused_reader(server, "/sub/a"):
        def is_closed():
            publisher.send(publisher.frame("a", "x" * 100_000) * 10)
            publisher.flush()
            return not http_rows(server)
        wait_until(is_closed)
        equal(closed_reasons(server, 1), ["Slow Consumer (Pending Bytes)"])
        server.wait_log(r'wid:\d+ - "v1.1:http" - Slow Consumer Detected')
        equal(server.json("/varz")["slow_consumers"], 1)


def large_messages_under_a_memory_limit():
    """Several clients upload at once, and readers in different formats get each message whole."""
    with started("memory_limit: 64MB\nmax_payload: 1MB\n") as server:
        as_json, as_text = Events(server, "/sub/a"), Events(server, "/sub/a?format=plain")
        bodies = [str(number) * 300_000 for number in range(4)]
        requests = [request_text("POST /pub/a", {"Header-Kind": "large"}, body) for body in bodies]
        clients = [Pipeline(server, request[:30_000]) for request in requests]
        for client, request, body in zip(clients, requests, bodies, strict=True):
            client.line.sendall(request[30_000:])
            equal(client.answer()[0], 204)
            check(as_json.next() == {"subject": "a", "headers": {"Kind": ["large"]}, "data": body})
            check(as_text.fields() == {"data": body})


def many_readers_in_several_formats():
    """They share the text of small messages with those of their own format only."""
    with started() as server, NatsClient(server.port()) as client:
        client.subscribe("a")
        client.flush()
        readers = [(name, Events(server, f"/sub/a?format={name}")) for name in ("json", "plain", "named") * 8]
        client.send(b"".join(client.frame("a", str(number)) for number in range(3)))
        for text in "012":
            expected = {"json": {"data": f'{{"subject":"a","data":"{text}"}}'}, "plain": {"data": text},
                        "named": {"event": "a", "data": text}}
            equal([reader.fields() for _, reader in readers], [expected[name] for name, _ in readers])
            equal(client.next().data.decode(), text)


def importers_see_their_own_subjects():
    """The names have the same length, and one reactor formats the message for both."""
    importers = "".join(f"{name} {{ users: [{{user: {name}, password: x}}], "
                        f"imports: [{{stream: {{account: NEWS, subject: a}}, prefix: {name}}}] }}\n" for name in ("one", "two"))
    config = f"reactors: 1\naccounts {{ NEWS {{ users: [{{user: boss, password: x}}], exports: [{{stream: a}}] }}\n{importers}}}\n"
    with started(config) as server, nats_user(server, "boss") as publisher:
        readers = [Events(server, "/sub/*.a", basic(name, "x")) for name in ("one", "two")]
        publisher.publish("a", b"x")
        equal([reader.next()["subject"] for reader in readers], ["one.a", "two.a"])


if __name__ == "__main__":
    run([refusals, pipelined_requests, a_client_that_has_ended_its_side, rows_in_connz, events_in_sys, traces,
         a_reload_ends_a_login, lame_duck_mode, a_slow_consumer, large_messages_under_a_memory_limit,
         many_readers_in_several_formats, importers_see_their_own_subjects])
