#!/usr/bin/env python3
"""Proves that what went wrong in nats-server once, with logins, accounts and permissions, does not happen here. The
genuine server, which has mended it since, is asked the same.

    advisories_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH

Advisory                  what must not happen                              shown by
2020-02                   an expired or revoked user stays or comes back    keys_test.py: expiry, revocation
2020-03                   a JWT without a field ends the server             odd_fields
2021-01, 2022-06          imports in a circle end it                        accounts_in_a_circle
2021-02                   an activation token serves another account        activation_of_somebody_else
2022-01                   a field of CONNECT changes the account            unknown_fields_of_connect
2022-02, 2022-03          a name becomes a path                             odd_names_of_accounts
2022-04, 2026-17, -18     a queue or wildcard gets round what is denied     denied_is_denied, permission_set_test.cc
2023-01                   an account $SYS opens the global account          who_may_connect
2023-02                   secrets are sealed with a key that all know       callout_test.py: sealed; nkey_test.cc
2025-01                   JetStream requests reach another account          streams_of_others
2026-01                   a TLS ticket of one port opens another            tls_policy_test.cc: "of its own listener"
2026-05, 2026-14          passwords show in logs and monitoring             keys_test.py, logins_test.py: canaries
2026-08, 2026-09          a client says itself who asks (Request-Info)      borders_test.py: services; header_edit_test.cc
2026-12                   a restore brings back another stream              restore_under_another_name
2026-15, 2026-20          traces go where their sender may not publish      traces_to_a_secret_place
2026-13                   a certificate is taken for a similar name         logins_test.py: certificates
2026-16, 2026-24          who does not begin with CONNECT is let in         first_verbs; callout_test.py: no_connect
2026-23                   a key that is cut off checks a signature          odd_fields, nkey_test.cc
2026-28                   numbers in a query of monitoring overflow         monitor_query_test.cc: "numbers"
of 2.14.4 and 2.14.5      certificate users need no certificate elsewhere   logins_test.py: certificates
                          a blank as a permission ends the server           odd_fields

The others are about WebSocket frames (tests/transport), or about what Pipit has not: MQTT, leaf nodes, clusters.
"""

import contextlib
import json
import sys
from pathlib import Path
from urllib.parse import quote

from tests.support.nkeys import NO_LIMITS, account_jwt, as_text, jwt, key
from tests.support.server_process import (
    Client,
    ServerProcess,
    beside_genuine,
    check,
    equal,
    tap,
)

PIPIT = str(Path(sys.argv[1]).resolve())
SERVERS = beside_genuine(PIPIT, minor=15)

HEAD = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1"\n'
REFUSED = "-ERR 'Authorization Violation'"


def lines_to_end(client):
    """All that it is told before a PONG, or before it is hung up on."""
    with contextlib.suppress(ConnectionError):  # what it was told before can still be read
        client.send("PING")
    lines = []
    while (line := client.line()) not in ("PONG", None):
        lines.append(line)
    return [*lines, "closed"] if line is None else lines


NAMES = ["my team", "a.b", "東京 Zürich", "..", "a/../../b", "*", ">", "%41", "x" * 200]
CONFIG = HEAD + """
    jetstream { store_dir: "@DIR@" }
    websocket { listen: "127.0.0.1:-1", no_tls: true }
    no_auth_user: page
    accounts {
      A { jetstream: enabled, users: [
        { user: a, password: x }
        { user: restorer, password: x, permissions { publish: "$JS.API.STREAM.RESTORE.MINE" } }
        { user: tracer, password: x, permissions { publish: "open", subscribe { deny: "secret" } } }
        { user: nobody, password: x, permissions { publish { deny: ">" }, subscribe { deny: ">" } } }
        { user: both, password: x, permissions {
            publish { allow: ["a", "a", "a.>", "a.b"], deny: ["a.b", "a.*"] }
            subscribe { allow: ["a.> q", "a.>", "b"], deny: ["a.secret", "a.*.x w", "b"] } } }
      ] }
      B { jetstream: enabled, users: [ { user: b, password: x } ] }
      WEB { users: [ { user: page, password: x, connection_types: [WEBSOCKET] } ] }
    """ + "\n".join(f'"{name}" {{ jetstream: enabled, users: [ {{ user: named{number}, password: x }} ] }}'
                    for number, name in enumerate(NAMES)) + "}"


def login(server, user, **connect):
    return Client(server.port(), user=user, protocol=0, **{"pass": "x", "headers": True, "no_responders": True, **connect})


def ask(client, subject, **request):
    """The answer to a request of the JetStream API, without what is another one each time."""
    payload = json.dumps(request)
    client.send(f"SUB _INBOX.r 9\r\nPUB {subject} _INBOX.r {len(payload)}\r\n{payload}")
    while True:
        line = client.line()
        if line is None or line.startswith("-ERR"):
            return line
        if line.startswith(("MSG _INBOX.r", "HMSG _INBOX.r")):
            break
    answer = client.payload(int(line.split()[-1])).decode()
    client.send("UNSUB 9")
    return json.loads(answer).get("error", {}).get("err_code", "done") if answer.startswith("{") else "nobody"


def first_verbs(server):
    told = []
    for verb in ("PING", "PUB a 0\r\n", "SUB a 1", "HPUB a 12 12\r\nNATS/1.0\r\n\r\n", "PONG", "UNSUB 1", "INFO {}", "+OK",
                 "-ERR 'x'", "MSG a 1 0\r\n", "CONNECT {}", "CONNECT", "GET / HTTP/1.1\r\n"):
        client = Client(server.port())
        client.send(verb)
        told.append((verb.split()[0], lines_to_end(client)))
    return told


def unknown_fields_of_connect(server):
    """None of them makes the client somebody else's, or gives it other rights."""
    told = []
    for field, value in {"account": "B", "new_account": True, "acc": "B", "remote_account": "B", "kind": 1,
                         "system": True, "permissions": {"publish": ">"}, "import": {"allow": [">"]}}.items():
        client = login(server, "tracer", **{field: value})
        with contextlib.suppress(ConnectionError):
            client.send("PUB closed 0\r\n")
        told.append((field, lines_to_end(client)))
        if told[-1][1][-1] != "closed":
            told.append(server.json("/connz?auth=1&sort=cid")["connections"][-1]["account"])
    return told


def streams_of_others(server):
    a, b = login(server, "a"), login(server, "b")
    equal(ask(a, "$JS.API.STREAM.CREATE.S", name="S", subjects=["s"]), "done")
    equal(ask(a, "$JS.API.CONSUMER.DURABLE.CREATE.S.C", stream_name="S",
              config={"durable_name": "C", "ack_policy": "explicit"}), "done")
    told = {}
    for verb, request in {
        "STREAM.INFO.S": {}, "STREAM.UPDATE.S": {"name": "S", "subjects": ["t"]}, "STREAM.PURGE.S": {},
        "STREAM.MSG.GET.S": {"seq": 1}, "STREAM.MSG.DELETE.S": {"seq": 1}, "STREAM.SNAPSHOT.S": {"deliver_subject": "d"},
        "DIRECT.GET.S": {"seq": 1}, "CONSUMER.INFO.S.C": {}, "CONSUMER.NAMES.S": {}, "CONSUMER.LIST.S": {},
        "CONSUMER.CREATE.S": {"stream_name": "S", "config": {"deliver_subject": "d"}},
        "CONSUMER.PAUSE.S.C": {"pause_until": "2100-01-01T00:00:00Z"}, "CONSUMER.UNPIN.S.C": {"group": "g"},
        "CONSUMER.MSG.NEXT.S.C": {"batch": 1, "no_wait": True}, "CONSUMER.DELETE.S.C": {}, "STREAM.DELETE.S": {},
    }.items():
        told[verb] = ask(b, f"$JS.API.{verb}", **request)
    equal(ask(a, "$JS.API.CONSUMER.INFO.S.C"), "done")
    return told


def restore_under_another_name(server):
    restorer, a = login(server, "restorer"), login(server, "a")
    told = [ask(restorer, "$JS.API.STREAM.RESTORE.MINE", config={"name": name, "subjects": [name]}, state={})
            for name in ("S", "OTHER")]
    told.append(ask(restorer, "$JS.API.STREAM.RESTORE.OTHER", config={"name": "OTHER"}, state={}))
    return told, ask(a, "$JS.API.STREAM.INFO.OTHER")


def traces_to_a_secret_place(server):
    tracer, a = login(server, "tracer"), login(server, "a")
    a.send("SUB secret 1")
    a.flush()
    head = "NATS/1.0\r\nNats-Trace-Dest: secret\r\n\r\n"
    tracer.send(f"HPUB open {len(head)} {len(head)}\r\n{head}")
    tracer.flush()  # the genuine server says that it may not
    return a.flush()


def odd_names_of_accounts(server):
    """Each has its own streams and its own place in monitoring."""
    told = []
    for number, name in enumerate(NAMES):
        client = login(server, f"named{number}")
        answers = [ask(client, "$JS.API.STREAM.CREATE.S", name="S", subjects=["s"]), ask(client, "s")]
        shown = server.json(f"/connz?auth=1&acc={quote(name, safe='')}")["connections"]
        told.append((name, answers, [one["account"] for one in shown]))
    stored = {account["name"] for account in server.json("/jsz?accounts=1")["account_details"]}
    return told, sorted(stored & set(NAMES))


def denied_is_denied(server):
    """Also by queue, by wildcard, and where rules repeat and contradict each other."""
    a, both, nobody = login(server, "a"), login(server, "both"), login(server, "nobody")
    told = []
    for number, wanted in enumerate(("a.>", "a.> q", "a.> other", "a.*.x", "a.*.x w", "a.secret", "a.secret q", "b", "b q",
                                     "> q", "c"), 1):
        both.send(f"SUB {wanted} {number}")
        told.append((wanted, both.flush()))
    for subject in ("a.secret", "a.1.x", "a.open", "b"):
        a.send(f"PUB {subject} 0\r\n")
    a.flush()
    told.append(sorted(line for line in both.flush() if line))
    for subject in ("a", "a.b", "a.b.c", "b"):
        both.send(f"PUB {subject} 0\r\n")
    told.append(both.flush())
    nobody.send("SUB a 1\r\nSUB > 2\r\nSUB _INBOX.x 3\r\nPUB a 0\r\n")
    told.append(nobody.flush())
    return told


SYSTEM_USER = "$SYS { users: [ { user: admin, password: x } ] }"
WHO_MAY_CONNECT = [
    "",
    f"accounts {{ {SYSTEM_USER} }}",
    f"accounts {{ {SYSTEM_USER} }}\nauthorization {{ }}",
    f"accounts {{ {SYSTEM_USER} }}\nauthorization {{ timeout: 2 }}",
    f"accounts {{ {SYSTEM_USER}, A {{ }} }}",
    f"accounts {{ {SYSTEM_USER}, A {{ users: [ {{ user: a, password: x }} ] }} }}",
    "accounts { S { users: [ { user: admin, password: x } ] } }\nsystem_account: S",
    "accounts { A { } }",
]


def who_may_connect(binary):
    told = []
    for config in WHO_MAY_CONNECT:
        with ServerProcess(binary, config=HEAD + config) as server:
            server.ready()
            told.append([config, [lines_to_end(Client(server.port(), protocol=0, **who)) for who in (
                {}, {"user": "a", "pass": ""}, {"user": "admin", "pass": "x"})]])
    return told


OPERATOR, SYSTEM, ROBIN, WREN, LOST, JOE = key("O", 1), key("A", 1), key("A", 2), key("A", 3), key("A", 4), key("U", 1)
BEARER = {**NO_LIMITS, "bearer_token": True}


def user(issuer=WREN, nats=None, **claims):
    return jwt("user", issuer, JOE.public, {**BEARER, **(nats or {})}, **claims)


def enter(server, token):
    return Client(server.port(), protocol=0, jwt=token)


def odd_tokens():
    """A user's JWT where one field after the other is missing or of a wrong kind."""
    values = ([None], {}, "x", -1, 1e308)
    for number, field in enumerate((
            "pub", "sub", "resp", "src", "times", "times_location", "data", "payload", "bearer_token",
            "allowed_connection_types", "issuer_account", "tags")):
        for value in (None, values[number % len(values)]):
            yield f"{field}: {value}", user(nats={field: value})
    for number, claim in enumerate(("jti", "iat", "exp", "aud", "nbf", "name")):
        for value in (None, values[number % len(values)]):
            yield f"{claim}: {value}", user(**{claim: value})
    # Keys with a checksum that is right, but not all of their bytes; and nothing that could be a subject.
    for length in (0, 1, 16, 31):
        yield f"an issuer of {length} bytes", user(iss=as_text(bytes(1 + length)))
        yield f"an account of {length} bytes", user(nats={"issuer_account": as_text(bytes(1 + length))})
    for blank in ("", " ", "a b", "a. .b", "a q w", "a..b"):
        yield f"the subject {blank!r}", user(nats={"sub": {"allow": [blank]}, "pub": {"deny": [blank]}})


ODD_TOKENS = dict(odd_tokens())
OVERLAPS = {"pub": {"allow": [f"a.{number}" for number in range(10_000)], "deny": ["a.7", "a.7", "a.*.b"]}}
TOKENS = {"by WREN": user(), "by ROBIN": user(ROBIN), "by LOST": user(LOST), "many": user(nats=OVERLAPS)}


def imported(account, kind, **more):
    subject = {"stream": "news.>", "service": "ask.*"}[kind]
    return {"name": kind, "subject": subject, "account": account.public, "type": kind, **more}


def exported(kind, **more):
    return {"name": kind, "subject": {"stream": "news.>", "service": "ask.*"}[kind], "type": kind, **more}


def operators():
    """ROBIN and WREN import from each other in a circle. LOST shows the token that WREN has for ROBIN's prices."""
    prices = {"name": "prices", "subject": "prices", "type": "stream", "token_req": True}
    token = jwt("activation", ROBIN, WREN.public, {"subject": "prices", "kind": "stream"})
    bought = {"name": "prices", "subject": "prices", "account": ROBIN.public, "type": "stream", "token": token}
    accounts = {
        SYSTEM: {},
        ROBIN: {"exports": [exported("stream"), exported("service"), prices],
                "imports": [imported(WREN, "stream"), imported(WREN, "service")]},
        WREN: {"exports": [exported("stream"), exported("service")],
               "imports": [imported(ROBIN, "stream"), imported(ROBIN, "service"), bought]},
        LOST: {"imports": [bought]},
    }
    preload = "\n".join(f"{name.public}: {account_jwt(OPERATOR, name, nats)}" for name, nats in accounts.items())
    return HEAD + f"""max_control_line: 1M, authorization {{ timeout: 60 }}
        operator: {jwt("operator", OPERATOR, OPERATOR.public, {"system_account": SYSTEM.public})}
        resolver: MEMORY
        resolver_preload {{ {preload} }}"""


def accounts_in_a_circle(server):
    robin, wren = enter(server, TOKENS["by ROBIN"]), enter(server, TOKENS["by WREN"])
    for client in (robin, wren):
        client.send("SUB news.a 1\r\nSUB ask.a 2")
        client.flush()
    robin.send("PUB news.a 0\r\n\r\nPUB ask.a r 0\r\n")
    wren.flush()  # what it hears of the other's depends on who came first
    return [line for line in robin.flush() if line]


def activation_of_somebody_else(server):
    clients = [enter(server, TOKENS[name]) for name in ("by ROBIN", "by WREN", "by LOST")]
    for client in clients[1:]:
        with contextlib.suppress(ConnectionError):  # the genuine server refuses the whole account
            client.send("SUB prices 1")
        lines_to_end(client)
    clients[0].send("PUB prices 0\r\n")
    clients[0].flush()
    return ["MSG prices 1 0" in lines_to_end(client) for client in clients[1:]]


def odd_fields(server):
    return {name: lines_to_end(enter(server, token)) for name, token in ODD_TOKENS.items()}


def many_permissions(server):
    client = enter(server, TOKENS["many"])
    for subject in ("a.9999", "a.10000", "a.7", "a.8"):
        client.send(f"PUB {subject} 0\r\n")
    return lines_to_end(client)


def in_one_server(config, cases):
    """What each of the cases tells, of each server: the same."""
    told = []
    for binary in SERVERS:
        with ServerProcess(binary, config=config) as server:
            server.ready()
            told.append({case.__name__: case(server) for case in cases})
    for other in told[1:]:
        for name, mine in told[0].items():
            if isinstance(mine, dict):
                equal({}, {part: (mine[part], end) for part, end in other[name].items() if end != mine[part]})
            equal((name, mine), (name, other[name]))
    return told[0]


def test_accounts_and_permissions():
    told = in_one_server(CONFIG, [first_verbs, unknown_fields_of_connect, streams_of_others,
                                  restore_under_another_name, traces_to_a_secret_place, denied_is_denied,
                                  odd_names_of_accounts])
    for verb, lines in told["first_verbs"]:
        check(lines[-1] == "closed" and lines[:-1] in ([], [REFUSED]), verb, lines)
    check({line for line in told["unknown_fields_of_connect"] if isinstance(line, str)} == {"A"}, told)
    equal(set(told["streams_of_others"].values()), {10059, "nobody"})
    equal(told["restore_under_another_name"][1], 10059)
    equal(told["traces_to_a_secret_place"], [])
    equal(told["odd_names_of_accounts"], ([(name, ["done"] * 2, [name]) for name in NAMES], sorted(NAMES)))
    equal(told["denied_is_denied"][-3], ["MSG a.1.x 1 0", "MSG a.1.x 2 0", "MSG a.1.x 4 0", "MSG a.open 1 0",
                                         "MSG a.open 2 0"])


def test_who_may_connect():
    told = [who_may_connect(binary) for binary in SERVERS]
    for other in told[1:]:
        equal(told[0], other)
    # A user, of the system account even, closes the door as soon as anything is said about logins.
    equal([ends[0] == [] for _, ends in told[0]], [True, True, False, False, False, False, True, True])


def test_accounts_of_operators():
    told = in_one_server(operators(), [accounts_in_a_circle, activation_of_somebody_else, odd_fields, many_permissions])
    equal(told["activation_of_somebody_else"], [True, False])
    for name, end in told["odd_fields"].items():
        check(not name.startswith(("an ", "the ")) or end == [REFUSED, "closed"], name, end)


if __name__ == "__main__":
    tap([(name[5:].replace("_", " "), case) for name, case in list(globals().items()) if name.startswith("test_")])
