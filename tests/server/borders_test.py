#!/usr/bin/env python3
"""Proves that what crosses the border of an account does so as in the genuine nats-server: mappings, exports
and imports of streams and services, and what a reload changes of them. The same conversation with both, and
the same answers.

    borders_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import json
import re
import signal
import sys
from pathlib import Path

from tests.support.nats_client import NatsClient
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
# nats-server before 2.15 refuses a mapping with this function.
LEFT = "{{left(1,1)}}" if beside_genuine(PIPIT, minor=15) == SERVERS else "$1"

HEAD = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1"\n'


def account(name, more):
    return f"{name} {{ users: [ {{ user: {name.lower()}, password: x }} ]\n{more}\n}}"


def accounts(**blocks):
    return (
        HEAD
        + "accounts {\n"
        + "\n".join(account(name, more) for name, more in blocks.items())
        + "\n}\n"
    )


def reload(server, config):
    server.config.write_text(config)
    server.send(signal.SIGHUP)
    server.wait_log(r"Reloaded.* configuration")


def login(server, name):
    client = Client(
        server.port(),
        protocol=0,
        user=name,
        headers=True,
        no_responders=True,
        **{"pass": "x"},
    )
    client.flush()
    return client


def plain(lines):
    """What differs from run to run is left out: reply subjects of services, and round trips."""
    return [
        re.sub(r'"rtt":\d+', '"rtt":0', re.sub(r"_R_\.\w+\.\w+", "_R_", line))
        for line in lines
    ]


def size_of_info(lines):
    """Sizes depend on the digits of the round trip."""
    return [re.sub(r"^(HMSG .*?) \d+ \d+$", r"\1", line) for line in plain(lines)]


def maps(binary):
    config = (
        HEAD
        + """
        authorization { users: [ { user: g, password: x }, { user: narrow, password: x, permissions { publish: "to.>" } } ] }
        mappings {
            "from.*.*": "to.$2.{{wildcard(1)}}"
            "part.*": "to.{{partition(5,1)}}"
            "cut.*": "to.{{SplitFromLeft(1,2)}}.LEFT"
            "lost": [ { destination: "lost", weight: 0 } ]
            "moved": { destination: "to.moved", weight: "100%" }
            "kept": [ { destination: "to.other", weight: 0 } ]
        }""".replace("LEFT", LEFT)
    )
    with ServerProcess(binary, config=config) as server:
        server.ready()
        one, narrow = login(server, "g"), login(server, "narrow")
        one.send("SUB > 1")
        one.flush()
        told = []
        for subject in (
            "from.a.b",
            "part.x",
            "part.yy",
            "cut.abcd",
            "lost",
            "moved",
            "kept",
            "from.a",
        ):
            one.send(f"PUB {subject} 2\r\nhi")
            told.append(one.flush())
        # The right is that of the subject that it becomes.
        narrow.send("SUB _INBOX.r 1\r\nPUB from.a.b _INBOX.r 0\r\n")
        narrow.send("PUB elsewhere 0\r\n")
        told += [narrow.flush(), one.flush()]
        reload(server, config.replace('"to.moved"', '"to.again"'))
        one.flush()
        one.send("PUB moved 0\r\n")
        return [*told, one.flush()]


def test_maps():
    told = told_alike(SERVERS, maps)
    equal(told[0], ["MSG to.b.a 1 2", "hi"])
    equal(told[4], [])
    equal(told[6], ["MSG kept 1 2", "hi"])
    equal(told[-1], ["MSG to.again 1 0", ""])


def streams(binary):
    exports = """exports: [ { stream: "pub.>" }, { stream: "for.b", accounts: [ B ] },
                            { stream: "token.*.news", account_token_position: 2 } ]"""
    b = """imports: [ { stream { account: A, subject: "pub.>" } }, { stream { account: A, subject: "for.b" }, prefix: "from.a" },
                      { stream { account: A, subject: "pub.*.*" }, to: "turned.$2.$1" },
                      { stream { account: A, subject: "token.B.news" }, to: news } ]"""
    with ServerProcess(binary, config=accounts(A=exports, B=b, C="")) as server:
        server.ready()
        a, b_client, c = [login(server, name) for name in "abc"]
        for line in (
            "SUB pub.x 1",
            "SUB from.> 2",
            "SUB turned.two.* 3",
            "SUB news q 4",
            "SUB *.x 5",
            "SUB pub.> 6",
        ):
            b_client.send(line)
        c.send("SUB > 1")
        b_client.flush(), c.flush()
        told = []
        large = "x" * 5000
        for subject, payload in (
            ("pub.x", "1"),
            ("for.b", "2"),
            ("pub.one.two", large),
            ("token.B.news", "3"),
            ("pub.y", ""),
            ("other", ""),
        ):
            a.send(f"PUB {subject} r {len(payload)}\r\n{payload}")
            a.flush()
            told.append(sorted(b_client.flush()))
        for sid in (1, 2, 3, 4, 5, 6):
            b_client.send(f"UNSUB {sid}")
        b_client.flush()
        a.send("PUB pub.x 0\r\n")
        told += [a.flush(), b_client.flush(), c.flush()]
        # Connected clients get messages of imports that a reload adds, and none of those that it removes.
        b_client.send("SUB new.x 7\r\nSUB pub.x 8")
        b_client.flush()
        reload(
            server,
            accounts(
                A=exports,
                B='imports: [ { stream { account: A, subject: "pub.>" }, to: "new.>" } ]',
                C="",
            ),
        )
        b_client.flush(), b_client.flush()
        a.send("PUB pub.x 0\r\n")
        a.flush()
        return [*told, b_client.flush()]


def test_streams():
    told = told_alike(SERVERS, streams)
    check("MSG from.for.b 2 r 1" not in told[1] and told[1], told[1])
    equal(told[-1], ["MSG new.x 7 0", ""])


def services(binary):
    a = """exports: [ { service: "req.*" }, { service: many, response: stream }, { service: secret, accounts: [ C ] },
                      { service: silent } ]"""
    b = """imports: [ { service { account: A, subject: "req.*" }, to: "ask.$1.now" }, { service { account: A, subject: many } },
                      { service { account: A, subject: "req.shared" }, to: shared, share: true },
                      { service { account: A, subject: silent } } ]
           exports: [ { service: "ask.*.now" } ]"""
    c = 'imports: [ { service { account: B, subject: "ask.chain.now" }, to: chain } ]'
    with ServerProcess(binary, config=accounts(A=a, B=b, C=c)) as server:
        server.ready()
        serving, asking, far = [login(server, name) for name in "abc"]
        serving.send("SUB req.* 1\r\nSUB many q 2")
        asking.send("SUB r.* 1")
        far.send("SUB r.* 1")
        serving.flush(), asking.flush(), far.flush()
        told = []

        def ask(client, subject, answers, headers=""):
            if headers:
                client.send(
                    f"HPUB {subject} r.1 {len(headers)} {len(headers) + 2}\r\n{headers}hi"
                )
            else:
                client.send(f"PUB {subject} r.1 2\r\nhi")
            client.flush()
            request = serving.flush()
            told.append(size_of_info(request))
            reply = request[0].split()[3]
            for answer in answers:
                serving.send(f"PUB {reply} {len(answer)}\r\n{answer}")
            serving.flush()
            told.append(client.flush())

        ask(asking, "ask.x.now", ["one", "two"])
        ask(asking, "many", ["one", "two", "", "three"])
        ask(far, "chain", ["answer"])
        ask(
            asking,
            "ask.h.now",
            ["x"],
            'NATS/1.0\r\nA: b\r\nNats-Request-Info: {"acc":"FAKE"}\r\n\r\n',
        )
        # Nobody takes it, there or here.
        asking.send("PUB silent r.2 0\r\n")
        told.append(asking.flush())
        asking.send("PUB secret r.3 0\r\n")
        told.append(asking.flush())
        asking.send("PUB shared r.4 0\r\n")
        asking.flush()
        info = json.loads(
            next(
                line for line in serving.flush() if line.startswith("Nats-Request-Info")
            ).split(": ", 1)[1]
        )
        told.append(
            [
                info["acc"],
                info["user"],
                info["kind"],
                info["client_type"],
                sorted(set(info) - {"rtt"}),
            ]
        )
        return told


def test_services():
    told = told_alike(SERVERS, services)
    equal(told[1], ["MSG r.1 1 3", "one"])
    equal(told[3], ["MSG r.1 1 3", "one", "MSG r.1 1 3", "two", "MSG r.1 1 0", ""])


def test_a_malformed_block_forges_no_caller():
    config = accounts(A="exports: [ { service: ask } ]", B="imports: [ { service { account: A, subject: ask } } ]")
    with ServerProcess(PIPIT, config=config) as server:
        service, caller = (NatsClient(server.ready().port(), user=name, **{"pass": "x"}) for name in "ab")
        service.subscribe("ask")
        for before in (b"\r\nA: b\n", b"\r\nA: b\r", b"\r\nA: b\r\n\r\n", b" \nA: b\r\n", b" \rA: b\r\n"):
            caller.publish("ask", b"x", b'NATS/1.0%sNats-Request-Info: {"acc":"FAKE"}\r\n\r\n' % before, "r")
            headers = service.next().headers
            check(re.fullmatch(rb'NATS/1.0 ?\r\nA: b\r\nNats-Request-Info: \{"acc":"B"[^\r\n]*\r\n\r\n', headers), headers)


def corners(binary):
    """Queue groups over a border, mappings of the account that serves, rights to answer, and a reload."""
    a = """exports: [ { service: "old.*" }, { stream: s }, { service: chunks, response: chunked } ]
           mappings { "old.*": "new.$1" }"""
    b = """imports: [ { service { account: A, subject: "old.x" }, to: ask }, { stream { account: A, subject: s } },
                      { service { account: A, subject: chunks } } ]
           exports: [ { stream: s }, { service: ask } ]"""
    c = "imports: [ { stream { account: B, subject: s } }, { service { account: B, subject: ask }, to: far } ]"
    users = """{ user: only, password: x, permissions { subscribe: ">", allow_responses: { max: 1 }, publish { allow: "back.*" } } }"""
    config = accounts(A=a, B=b, C=c).replace(
        "{ user: a, password: x }", "{ user: a, password: x }, " + users
    )
    with ServerProcess(binary, config=config) as server:
        server.ready()
        serving, asking, far, answering = [
            login(server, name) for name in ("a", "b", "c", "only")
        ]
        serving.send("SUB s q 1")
        asking.send("SUB s q 1\r\nSUB r.* 2\r\nUNSUB 2 4")
        far.send("SUB s 1\r\nSUB r.* 2")
        answering.send("SUB new.x 3\r\nSUB chunks 4")
        everybody = (serving, asking, far, answering)
        for client in everybody:
            client.flush()
        # One of the group gets it, and whoever imports what is imported does not.
        serving.send("PUB s 0\r\n")
        serving.send("PUB s 0\r\n")
        told = [len(serving.flush() + asking.flush()), far.flush()]

        def ask(client, subject, times):
            client.send(f"PUB {subject} r.x 0\r\n")
            client.flush()
            request = answering.flush()
            told.append(size_of_info(request))
            if request:
                for number in range(times):
                    answering.send(
                        f"PUB {request[0].split()[3]} back.{number} 1\r\n{number}"
                    )
            told.append(plain(answering.flush()))
            told.append(plain(client.flush()))

        ask(asking, "ask", 2)
        ask(far, "far", 1)
        ask(asking, "chunks", 1)
        # Requests from before a reload are answered after it; new imports work at once.
        asking.send("PUB ask r.late 0\r\n")
        asking.flush()
        late = answering.flush()[0].split()[3]
        reload(server, config.replace("to: ask }", "to: ask.again }"))
        for client in everybody:
            client.flush(), client.flush()
        serving.send(f"PUB {late} 4\r\nlate")
        told += [plain(serving.flush()), plain(asking.flush())]
        ask(asking, "ask.again", 1)
        ask(asking, "ask", 1)
        exports = server.json("/accountz?acc=A")["account_detail"]["exports"]
        told.append(sorted([export["subject"], export.get("response_type", "")] for export in exports))
        return told


def test_corners():
    told = told_alike(SERVERS, corners)
    equal(told[:2], [4, []])


def latency(binary):
    a = """exports: [ { service: svc, latency: { subject: took, sampling: 100% } }, { service: traced, latency: { subject: took, sampling: headers } } ]"""
    b = "imports: [ { service { account: A, subject: svc } }, { service { account: A, subject: traced } } ]"
    with ServerProcess(binary, config=accounts(A=a, B=b)) as server:
        server.ready()
        serving, watching, asking = (
            login(server, "a"),
            login(server, "a"),
            login(server, "b"),
        )
        if binary != PIPIT:
            watching.socket.settimeout(10)
        watching.send("SUB took 1")
        asking.send("SUB r 1")
        watching.flush(), asking.flush()
        told = []

        def measured():
            while not (line := watching.line()).startswith("{"):
                pass
            found = json.loads(line)
            told.append(
                [
                    found["type"],
                    found["status"],
                    found.get("description"),
                    found["requestor"]["acc"],
                    found.get("responder", {}).get("user"),
                    found.get("header"),
                    sorted(found),
                ]
            )

        asking.send("PUB svc r 0\r\n")
        measured()  # nobody is there
        asking.send("PUB svc 0\r\n")
        measured()  # nobody can answer
        serving.send("SUB svc 1\r\nSUB traced 2")
        serving.flush()
        asking.flush()
        for headers in ("", "NATS/1.0\r\nX-B3-Sampled: 1\r\nOther: x\r\n\r\n"):
            asking.send(
                f"HPUB traced r {len(headers)} {len(headers)}\r\n{headers}"
                if headers
                else "PUB svc r 0\r\n"
            )
            asking.flush()
            reply = serving.flush()[0].split()[3]
            serving.send(f"PUB {reply} 0\r\n")
            measured()
        # The requester is gone before the answer.
        asking.send("PUB svc r 0\r\n")
        asking.flush()
        asking.send("UNSUB 1")
        measured()
        return told


def latency_of(binary):
    """nats-server loses one measurement in a hundred, and is asked again."""
    for _ in range(0 if binary == PIPIT else 3):
        try:
            return latency(binary)
        except TimeoutError:
            pass
    return latency(binary)


def test_latency():
    told = told_alike(SERVERS, latency_of)
    equal([one[1] for one in told], [503, 400, 200, 200, 408])


def jetstream(binary):
    """The streams of another account, by service imports of its API and of acknowledgements."""
    a = """jetstream: enabled
        exports: [ { service: "$JS.API.>", response: stream }, { service: "$JS.ACK.>" } ]"""
    b = """imports: [ { service { account: A, subject: "$JS.API.>" } },
                      { service { account: A, subject: "$JS.ACK.>" } } ]"""
    config = accounts(A=a, B=b) + 'jetstream { store_dir: "@DIR@" }'
    with ServerProcess(binary, config=config) as server:
        server.ready()
        owner, guest = login(server, "a"), login(server, "b")
        guest.send("SUB r 1")
        guest.flush()

        def ask(subject, **request):
            payload = json.dumps(request) if request else ""
            guest.send(f"PUB {subject} r {len(payload)}\r\n{payload}")
            return guest.line().split(), guest.line()

        made = ask("$JS.API.STREAM.CREATE.S", name="S", subjects=["orders.*"])[1]
        told = ["error" in json.loads(made)]
        owner.send("PUB orders.1 5\r\nfirst")
        owner.send("PUB orders.2 6\r\nsecond")
        owner.flush()
        consumer = {"durable_name": "pull", "ack_policy": "explicit"}
        created = ask(
            "$JS.API.CONSUMER.DURABLE.CREATE.S.pull", stream_name="S", config=consumer
        )[1]
        told.append("error" in json.loads(created))
        for _ in range(2):
            message = ask("$JS.API.CONSUMER.MSG.NEXT.S.pull")
            told.append([message[0][1], message[0][3].split(".")[:4], message[1]])
            told.append(ask(message[0][3])[1])
        info = json.loads(ask("$JS.API.CONSUMER.INFO.S.pull")[1])
        return [*told, [info["num_ack_pending"], info["ack_floor"]["stream_seq"]]]


def test_jetstream():
    told = told_alike(SERVERS, jetstream)
    equal(told[0], False)
    equal(told[-1], [0, 2])


def overlap(binary):
    """A request that two imports take, where only one of the services knows it."""
    a = """jetstream: enabled, exports: [ { service: "$JS.API.>" }, { service: "kept.>" } ]"""
    b = """imports: [ { service { account: A, subject: "$JS.API.>" }, to: "far.>" },
                      { service { account: A, subject: "kept.>" }, to: "far.kept.>" } ]"""
    config = accounts(A=a, B=b) + 'jetstream { store_dir: "@DIR@" }'
    with ServerProcess(binary, config=config) as server:
        server.ready()
        owner, guest = login(server, "a"), login(server, "b")
        create = '{"name":"S","subjects":["kept.*"]}'
        owner.send(f"SUB r 1\r\nPUB $JS.API.STREAM.CREATE.S r {len(create)}\r\n{create}")
        owner.line()
        guest.send("SUB r 1\r\nPUB far.kept.x r 0\r\n")
        answer = guest.line().split(), guest.line()
        return [answer[0][1], json.loads(answer[1]), guest.flush()]


def part_of_an_api(binary):
    """Of another account's streams only some questions are answered, and the others by nobody."""
    a = """jetstream: enabled, exports: [ { service: "$JS.API.INFO" } ]"""
    b = """imports: [ { service { account: A, subject: "$JS.API.INFO" } } ]"""
    config = accounts(A=a, B=b, C="") + 'jetstream { store_dir: "@DIR@" }'
    with ServerProcess(binary, config=config) as server:
        server.ready()
        told = []
        for name in "bc":
            client = login(server, name)
            client.send("SUB r 1")
            for subject in ("INFO", "STREAM.INFO.S"):
                client.send(f"PUB $JS.API.{subject} r 0\r\n")
                words = client.line().split()
                body = client.payload(int(words[-1])).decode()
                told.append("503" if " 503" in body else json.loads(body).get("error", {}).get("err_code"))
        return told


def test_part_of_an_api():
    equal(told_alike(SERVERS, part_of_an_api), [None, "503", 10039, 10039])


def test_overlap():
    equal(told_alike(SERVERS, overlap), ["r", {"stream": "S", "seq": 1}, []])


# The advisory describes clients of the account in full, and clients of other accounts as far as their import shares.
ASKERS = {"a": "$JS.API.INFO", "b": "A.API.INFO", "c": "A.API.INFO"}


def audits(binary, ask=NatsClient.request):
    take = 'imports: [ { service { account: A, subject: "$JS.API.>" }, to: "A.API.>", share: %s } ]'
    config = 'server_name: s, jetstream { store_dir: "@DIR@/js" }\n' + accounts(
        A='jetstream: enabled, exports: [ { service: "$JS.API.>" } ]',
        B=take % "false",
        C=take % "true",
    )
    with ServerProcess(binary, config=config) as server:
        port = server.ready().port()
        told = []
        with NatsClient(port, user="a", **{"pass": "x"}) as auditor:
            auditor.subscribe("$JS.EVENT.ADVISORY.API")
            auditor.flush()
            for user, subject in ASKERS.items():
                with NatsClient(
                    port, user=user, name="app", lang="py", version="1", **{"pass": "x"}
                ) as asker:
                    ask(asker, subject)
                client = json.loads(auditor.next().data)["client"]
                differs = ("start", "id", "rtt")
                told.append([(k, k if k in differs else v) for k, v in client.items()])
        return told


def test_audits():
    told = told_alike(SERVERS, audits)
    equal(dict(told[0])["user"], "a")
    equal([dict(client).get("name") for client in told], ["app", None, "app"])


def test_audits_of_clients_that_have_disconnected():
    def ask_and_leave(client, subject):
        # The protocol error closes the connection before the server executes the request.
        client.send(client.frame(subject, reply=client.new_inbox()) + b"LEAVE\r\n")

    equal(told_alike(SERVERS, lambda binary: audits(binary, ask_and_leave)), audits(SERVERS[0]))


REFUSED = {
    "cycle": accounts(
        A="exports: [ { service: s } ], imports: [ { service { account: B, subject: s } } ]",
        B="exports: [ { service: s } ], imports: [ { service { account: A, subject: s } } ]",
    ),
    "stream cycle": accounts(
        A="exports: [ { stream: s } ], imports: [ { stream { account: B, subject: s } } ]",
        B="exports: [ { stream: s } ], imports: [ { stream { account: A, subject: s } } ]",
    ),
    "longer cycle": accounts(
        A='exports: [ { service: "s.*" } ], imports: [ { service { account: B, subject: "s.*" } } ]',
        B='exports: [ { service: "s.*" } ], imports: [ { service { account: C, subject: "s.*" } } ]',
        C='exports: [ { service: "s.*" } ], imports: [ { service { account: A, subject: "s.*" } } ]',
    ),
    "not exported": accounts(
        A="", B="imports: [ { stream { account: A, subject: s } } ]"
    ),
    "private": accounts(
        A="exports: [ { service: s, accounts: [ C ] } ]",
        C="",
        B="imports: [ { service { account: A, subject: s } } ]",
    ),
    "wrong token": accounts(
        A='exports: [ { stream: "s.*", account_token_position: 2 } ]',
        B='imports: [ { stream { account: A, subject: "s.C" } } ]',
    ),
    "no account": accounts(B="imports: [ { service { account: A, subject: s } } ]"),
    "unused wildcard": accounts(
        A='exports: [ { stream: "s.*.*" } ]',
        B='imports: [ { stream { account: A, subject: "s.*.*" }, to: "t.$1" } ]',
    ),
    "wild prefix": accounts(
        A="exports: [ { stream: s } ]",
        B='imports: [ { stream { account: A, subject: s }, prefix: "p.*" } ]',
    ),
    "twice": accounts(
        A="exports: [ { stream: s } ]",
        B="imports: [ { stream { account: A, subject: s } }, { stream { account: A, subject: s }, to: t } ]",
    ),
    "weights": HEAD
    + "mappings { a: [ { destination: b, weight: 60 }, { destination: c, weight: 50 } ] }",
    "weight missing": HEAD + "mappings { a: [ { destination: b } ] }",
    "function": HEAD + 'mappings { "a.*": "b.{{nothing(1)}}" }',
    "latency of a stream": accounts(A="exports: [ { stream: s, latency: t } ]"),
    "latency of many answers": accounts(
        A="exports: [ { service: s, response: stream, latency: t } ]"
    ),
    "audience of the same subject": accounts(
        A="exports: [ { stream: s }, { stream: s, accounts: [ C ] } ]",
        B="imports: [ { stream { account: A, subject: s } } ]",
        C="",
    ),
    "audience": accounts(A="exports: [ { stream: s, accounts: [ NOBODY ] } ]"),
}
ACCEPTED = {
    "same names": accounts(
        A="exports: [ { service: s }, { stream: t } ]",
        B="exports: [ { service: u } ], imports: [ { service { account: A, subject: s } }, { stream { account: A, subject: t } } ]",
    ),
    "own service": accounts(
        A="exports: [ { service: s } ], imports: [ { service { account: A, subject: s }, to: t } ]"
    ),
    "limits": accounts(
        A="limits { max_conn: 5, max_subs: 10, max_payload: 1k, max_leafs: 2 }"
    ),
}


def verdicts(binary):
    told = []
    for name, config in (REFUSED | ACCEPTED).items():
        with ServerProcess(binary, config=config, args=["-t"]) as server:
            told.append((name, server.end()[0]))
    return told


def test_verdicts():
    told = told_alike(SERVERS, verdicts)
    equal(told, [(name, int(name in REFUSED)) for name in REFUSED | ACCEPTED])


if __name__ == "__main__":
    tap(
        [
            (re.sub("^test_", "", name), case)
            for name, case in list(globals().items())
            if name.startswith("test_")
        ]
    )
