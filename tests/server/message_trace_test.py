#!/usr/bin/env python3
"""Proves that the way of a traced message is told as by the genuine nats-server: who published it, what it is
mapped to, the accounts that it reaches, the stream that stores it, and everybody who gets it or does not. The same
actions with both, and the same events but for numbers, times and names of servers.

    message_trace_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH; from 2.14 on, as 2.9
                                    traces nothing
"""

import json
import re
import signal
import sys
from pathlib import Path
from typing import Any

from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import (
    Client,
    ServerProcess,
    beside_genuine,
    check,
    equal,
    tap,
    told_alike,
)

PIPIT = str(Path(sys.argv[1]).resolve())
SERVERS = beside_genuine(PIPIT, minor=14)

Event = dict[str, Any]

CONFIG = """
listen: "127.0.0.1:-1"
jetstream { store_dir: "@DIR@/js" }
accounts {
    A {
        jetstream: enabled
        users: [ { user: a, password: x }, { user: other, password: x }
                 { user: half, password: x, permissions { subscribe { deny: "h.no" } } }
                 { user: narrow, password: x, permissions { publish { deny: ["no.>", "told.no"] } } } ]
        mappings { from: to, "from.stream": kept.mapped }
        exports: [ { stream: "news.>" }, { service: svc, allow_trace: true }, { service: quiet } ]
    }
    B {
        jetstream: enabled
        users: [ { user: b, password: x } ]
        exports: [ { service: next, allow_trace: true } ]
        imports: [ { stream { account: A, subject: "news.>" }, prefix: b, allow_trace: true }
                   { service { account: A, subject: svc }, to: alias }, { service { account: A, subject: quiet } } ]
    }
    C {
        users: [ { user: c, password: x } ]
        imports: [ { stream { account: A, subject: "news.>" } }, { service { account: B, subject: next }, to: far } ]
        TRACE
    }
}
"""
SAMPLED = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


class Traced(Client):
    """A client that publishes with headers. What is told of its messages goes to a subject of its own."""

    def __init__(self, port: int, user: str, **more: Any) -> None:
        super().__init__(
            port, protocol=0, user=user, name=user, headers=True, **{"pass": "x", **more}
        )
        self.told_to = f"told.{user}"
        self.send(f"SUB {self.told_to} told")
        self.flush()

    def publish(self, subject: str, reply: str = "", **headers: str) -> None:
        lines = [f"{name.replace('_', '-')}: {value}\r\n" for name, value in headers.items()]
        block = "NATS/1.0\r\n" + "".join(lines) + "\r\n"
        words = " ".join(filter(None, ["HPUB", subject, reply]))
        self.send(f"{words} {len(block)} {len(block) + 2}\r\n{block}hi")

    def next(self) -> str:
        line = self.line()
        check(line is not None, "the server has hung up")
        return line or ""

    def told(self) -> list[Event]:
        """The events of the next trace. Those of several reactors come in any order."""
        line = self.next()
        while not re.match(r"H?MSG told\S* \S+ ", line):
            line = self.next()
        body = self.payload(int(line.split()[-1])).decode()
        told = json.loads(body)
        check(told["server"]["id"] and told["request"]["msgsize"] > 0)
        events = [
            {key: value for key, value in event.items() if key not in ("ts", "cid")}
            for event in told["events"]
        ]
        return [events[0], *sorted(events[1:], key=lambda event: json.dumps(event, sort_keys=True))]

    def trace(self, subject: str, reply: str = "", **headers: str) -> list[Event]:
        self.publish(subject, reply, Nats_Trace_Dest=self.told_to, **headers)
        return self.told()

    def only(self, subject: str, reply: str = "") -> list[Event]:
        return self.trace(subject, reply, Nats_Trace_Only="true")

    def got(self) -> list[str]:
        """All that has come, but for names and numbers of the server's choice."""
        lines = [re.sub(r"^(H?MSG .*?)[ \d]+$", r"\1", line) for line in self.flush()]
        return [re.sub(r'"rtt":\d+', "", re.sub(r"_R_\.\w+\.\w+", "_R_", line)) for line in lines]


def ways(binary: str) -> list[Any]:
    with ServerProcess(binary, config=CONFIG.replace("TRACE", "")) as server:
        port = server.ready().port()
        a, other, half = [Traced(port, user) for user in ("a", "other", "half")]
        other.send("SUB x.* 1\r\nSUB x.> q 2\r\nSUB to 3")
        half.send("SUB h.* 1\r\nSUB h.> q 2\r\nSUB x.> r 3")
        silent = Traced(port, "a", echo=False)
        silent.send("SUB x.1 1")
        for client in (other, half, silent):
            client.flush()
        told: list[Any] = [a.trace("nobody"), a.trace("x.1"), other.got(), half.got()]
        told += [a.only("x.1"), other.got(), a.trace("from"), other.got()]
        told += [a.trace("h.no"), a.trace("h.yes"), half.got()]
        silent.publish("x.1", Nats_Trace_Dest="told.other")
        told += [other.told()]
        # A header that does not ask: wrong subject, wrong spelling, disabled; and one that asks for nothing else.
        for headers in (
            {"Nats_Trace_Dest": "x..y"},
            {"Nats_Trace_Dest": "x..y", "Nats_Trace_Only": "on"},
            {"nats_trace_dest": a.told_to},
            {"Nats_Trace_Dest": "trace disabled", "Nats_Trace_Only": "1"},
            {"Nats_Trace_Only": "1"},
        ):
            other.flush()
            a.publish("to", **headers)
            told += [a.got(), other.got()]
        # Pipit holds the publisher until a trace of so many is sent.
        other.send("\r\n".join(f"SUB many s{number}" for number in range(300)))
        other.flush()
        for _ in range(5):
            a.publish("many", Nats_Trace_Dest=a.told_to, Nats_Trace_Only="1")
        return [*told, [len(a.told()) for _ in range(5)], a.got()]


def test_ways() -> None:
    told = told_alike(SERVERS, ways)
    equal(told[0], [{"type": "in", "kind": 0, "name": "a", "acc": "A", "subj": "nobody"}])
    equal(len(told[1]), 5)


def borders(binary: str) -> list[Any]:
    with ServerProcess(binary, config=CONFIG.replace("TRACE", "")) as server:
        port = server.ready().port()
        a, other, b, c = [Traced(port, user) for user in ("a", "other", "b", "c")]
        other.send("SUB news.* 1\r\nSUB svc 2\r\nSUB quiet 3")
        b.send("SUB b.news.> 1\r\nSUB b.news.q q 2\r\nSUB next 3\r\nSUB r r")
        c.send("SUB news.x 1")
        for client in (other, b, c):
            client.flush()
        told: list[Any] = []
        for one, subject in ((a, "news.x"), (a, "news.q"), (b, "alias"), (b, "quiet"), (c, "far")):
            for trace in (one.trace, one.only):
                told += [trace(subject), *[client.got() for client in (other, b, c)]]
        # An answer to a service's reply subject.
        for answer in (other.trace, other.only):
            b.publish("alias", "r")
            while not (line := other.next()).startswith("HMSG svc "):
                pass
            reply = line.split()[3]
            events = answer(reply)
            check(events[0].pop("subj") == reply and events[1].pop("from") == reply)
            told += [events, b.got()]
        return told


def test_borders() -> None:
    told = told_alike(SERVERS, borders)
    equal([event["type"] for event in told[0]], ["in", "eg", "se", "se", "eg"])


def ask(client: Client, endpoint: str, question: str) -> dict[str, Any]:
    """What the JetStream API answers."""
    client.send(f"SUB r r\r\nPUB $JS.API.{endpoint} r {len(question)}\r\n{question}\r\nUNSUB r 1")
    client.expect("MSG r")
    answer: dict[str, Any] = json.loads(client.line() or "")
    return answer


def streams(binary: str) -> list[Any]:
    with ServerProcess(binary, config=CONFIG.replace("TRACE", "")) as server:
        port = server.ready().port()
        a, other = Traced(port, "a"), Traced(port, "other")
        for name, more in (
            ("S", '"subjects":["kept.>"],"max_msgs":5,"discard":"new"'),
            ("I", '"subjects":["wanted"],"retention":"interest"'),
            ("T", '"subjects":["old.*"],"subject_transform":{"src":"old.*","dest":"new.$1"}'),
        ):
            check("error" not in ask(a, f"STREAM.CREATE.{name}", f'{{"name":"{name}",{more}}}'))
        told: list[Any] = [a.trace(to) for to in ("kept.a", "from.stream", "wanted", "old.1")]
        told += [a.only(to) for to in ("kept.a", "wanted", "old.1")]
        for name, value in (
            ("Expected_Last_Sequence", "77"),
            ("Expected_Last_Subject_Sequence", "77"),
            ("Expected_Stream", "X"),
            ("Expected_Last_Msg_Id", "5"),
            ("Msg_Id", "7"),
            ("Msg_Id", "7"),
            ("Rollup", "all"),
            ("TTL", "5"),
            ("Incr", "1"),
        ):
            told.append(a.trace("kept.a", **{f"Nats_{name}": value}))
        told += [a.trace("kept.b"), a.trace("kept.b"), a.trace("kept.full")]
        # The stored message asks for no trace when it is delivered.
        stored = ask(other, "STREAM.MSG.GET.S", '{"last_by_subj":"kept.b"}')["message"]
        told += [stored["seq"], stored["hdrs"]]
        # The stream of an account that imports the message has it by the name that it has there.
        b = Traced(port, "b")
        check("error" not in ask(b, "STREAM.CREATE.N", '{"name":"N","subjects":["b.news.>"]}'))
        told += [a.trace("news.x"), ask(b, "STREAM.MSG.GET.N", '{"seq":1}')["message"]["subject"]]
        return told


def test_streams() -> None:
    told_alike(SERVERS, streams)


def answers_of_streams(binary: str) -> list[Any]:
    with ServerProcess(binary, config=CONFIG.replace("TRACE", "")) as server:
        client = NatsClient(server.ready().port(), user="a", **{"pass": "x"})
        client.request("$JS.API.STREAM.CREATE.S", '{"name":"S"}')
        client.request("S", "x", header_block([(b"Nats-Msg-Id", b"1")]))
        only = [(b"Nats-Trace-Dest", b"told"), (b"Nats-Trace-Only", b"true")]
        client.publish("S", "x", header_block(only), client.new_inbox())
        told = [
            json.loads(client.request("S", "x", header_block([*only, header])).data)
            for header in ((b"Nats-Expected-Stream", b"X"), (b"Nats-Expected-Last-Sequence", b"7"), (b"Nats-Msg-Id", b"1"))
        ]
        return [*told, json.loads(client.request("S", "x").data), list(client.kept)]


def test_a_stream_answers_a_refused_message_that_is_only_traced() -> None:
    told = told_alike(SERVERS, answers_of_streams)
    equal([told[0]["error"]["err_code"], told[2]["duplicate"], told[3]["seq"], told[4]], [10060, True, 2, []])


def refusals(binary: str) -> list[Any]:
    with ServerProcess(binary, config=CONFIG.replace("TRACE", "")) as server:
        port = server.ready().port()
        narrow, other = Traced(port, "narrow"), Traced(port, "other")
        other.send("SUB x 1\r\nSUB no.> 2\r\nSUB told.narrow told")
        other.flush()
        told: list[Any] = []
        narrow.publish("no.x", Nats_Trace_Dest="told.other")
        told += [other.told(), narrow.got()]
        narrow.publish("x", "_R_.a.b", Nats_Trace_Dest="told.other")
        told += [other.told(), narrow.got()]
        # A client that may not publish the trace does not publish the message, either.
        for destination in ("told.no", "_GR_.x.y"):
            narrow.publish("x", Nats_Trace_Dest=destination)
            told += [narrow.got(), other.got()]
        block = "NATS/1.0\r\nNats-Trace-Dest: told.other\r\n\r\n"
        narrow.send(f"HPUB x {len(block)} 5000000\r\n{block}")
        return [*told, other.told(), narrow.line(), narrow.line()]


def test_refusals() -> None:
    told = told_alike(SERVERS, refusals)
    equal(told[0][0]["error"], 'Permissions Violation for Publish to "no.x"')


def by_traceparent(binary: str) -> list[Any]:
    """The account says where such traces go, and a reload changes that."""
    config = CONFIG.replace("TRACE", "msg_trace: told.c")
    with ServerProcess(binary, config=config) as server:
        c = Traced(server.ready().port(), "c")
        told: list[Any] = []
        for name, value in (("traceparent", SAMPLED), ("TraceParent", SAMPLED)):
            c.publish("x", **{name: value})
            told.append(c.told())
        c.publish("x", traceparent=SAMPLED[:-1] + "0")
        c.publish("y", traceparent=SAMPLED)
        told.append(c.told())
        new = CONFIG.replace("TRACE", 'trace_dest { dest: told.new, sampling: "100%" }')
        server.config.write_text(new.replace("@DIR@", str(server.folder)))
        server.send(signal.SIGHUP)
        server.wait_log(r"Reloaded.* configuration")
        c.send("SUB told.new new")
        c.publish("z", traceparent=SAMPLED)
        return [*told, c.told()]


def test_by_traceparent() -> None:
    told = told_alike(SERVERS, by_traceparent)
    equal([events[0]["subj"] for events in told], ["x", "x", "y", "z"])


if __name__ == "__main__":
    tap(
        [
            (re.sub("^test_", "", name), case)
            for name, case in list(globals().items())
            if name.startswith("test_")
        ]
    )
