#!/usr/bin/env python3
"""Proves that a restriction that would not apply is refused with its line and a remedy, that similar valid ones apply, and
that only the server's user can read a new store.

restrictions_test.py PIPIT
"""

import os
import signal
import stat
import sys
from pathlib import Path

from tests.support.server_process import Client, ServerProcess, check, equal, tap

PIPIT = str(Path(sys.argv[1]).resolve())
HEAD = 'listen: "127.0.0.1:-1"\n'
ENVIRONMENT = os.environ | {"EMPTY": "", "BLANK_LINE": "\n"}
OPENID = f"openid {{ issuer: i, audience: a, secret: {'s' * 32} }}"
CLAIM = 'default_permissions { publish { deny: "a.{{claim(team)}}" } }'


def ann(permissions):
    return f"authorization {{ users: [{{ user: ann, password: x, permissions {{ {permissions} }} }}] }}"


def devices(permissions):
    return f"mqtt {{ port: -1, mqtt_login {{ name: unchecked, default_permissions {{ {permissions} }} }} }}"


# By a part of the remedy.
REFUSED = {
    "set a value or its variable": [
        'authorization { token: "" }',
        "authorization { token: $EMPTY }",
        "authorization { token: $BLANK_LINE }",
        "authorization { user: $EMPTY }",
        "authorization { user: ann, password: $EMPTY }",
        "authorization { users: [{ user: ann, pass: $EMPTY }] }",
        "accounts { A { users: [{ user: ann, password: $EMPTY }] } }",
        "no_auth_user: ann, authorization { users: [{ user: ann, password: $EMPTY }] }",
        'NONE: "", no_auth_user: ann, authorization { users: [{ user: ann, password: $NONE }] }',
        'no_auth_user: ann, authorization { users: [{ user: ann }, { user: ben, password: "" }] }',
        'mqtt { port: -1, no_auth_user: ann }, authorization { users: [{ user: ann, password: "" }] }',
        "websocket { port: -1, no_tls: true, authorization { token: $EMPTY } }",
        "mqtt { port: -1, authorization { user: lamp, password: $EMPTY } }",
        "leafnodes { port: -1, authorization { user: shop, password: $EMPTY } }",
        "leafnodes { port: -1, authorization { users: [{ user: shop, password: $EMPTY }] } }",
    ],
    'write { deny: [">"] }': [
        ann("publish: []"),
        ann("subscribe: [], allow_responses: true"),
        ann("publish: [], allow_responses: false"),
        ann("subscribe { allow: [], deny: [] }"),
        ann("publish: [], subscribe { deny: a }"),
        "accounts { A { default_permissions { publish: [] } } }",
        devices("subscribe: []"),
    ],
    'such as "_INBOX.>"': [ann("reply: []")],
    "name one, or remove the key": ["authorization { users: [{ user: ann, connection_types: [] }] }"],
    "add one, or remove the block": [
        "leafnodes { port: -1, authorization { users: [], password: x } }",
        "leafnodes { port: -1, authorization { password: x } }",
    ],
    "list the users there": [
        "authorization { default_permissions { publish: a } }",
        "authorization { token: x, default_permissions { publish: a } }",
        "authorization { user: ann, password: x, permissions { publish: a } }",
        "accounts { A { users: [{ user: ann }] } }, authorization { default_permissions { publish: a } }",
    ],
    "write {{name()}}": [
        ann('publish { deny: "a.{{user()}}" }'),
        ann('subscribe { deny: "a.{{claim(team)}}" }'),
        devices('publish { deny: "a.{{claim(team)}}" }'),
        f"authorization {{ {CLAIM}, users: [{{ user: ann }}] }}",
    ],
    "}} is missing": [ann('publish { deny: "a.{{name()}" }')],
    "with bcrypt": ['authorization { token: "$argon2id$v=19$x" }'],
}
# Whether ann may then publish to `a`, and to `b`.
VALID = {
    ann("publish { allow: [], deny: a }"): [False, True],
    ann("publish { deny: [] }"): [True, True],
    ann("publish: [], allow_responses: true"): [False, False],
    ann("allow_responses: true, publish: []"): [False, False],
    ann('publish: ["{{user()}}", b]'): [False, True],
    "authorization { users: [{ user: ann, password: x }], permissions { publish: a } }": [True, False],
    "accounts { A { users: [] }, B {} }, system_account: A": [True, True],
    "accounts { A { users: [] }, B { users: [{ user: ann, password: x }] } }": [True, True],
    "authorization { users: [] }, accounts { A { users: [{ user: ann, password: x }] } }": [True, True],
}


def verdict(config, *flags):
    with ServerProcess(PIPIT, HEAD + config, ["-t", *flags], env=ENVIRONMENT) as server:
        return server.end()


def test_what_would_restrict_nothing_is_refused():
    for remedy, configs in REFUSED.items():
        for config in configs:
            code, log = verdict(config)
            check(code == 1 and "server.conf:2:" in log and remedy in log, config, log)


def test_empty_flags_are_refused():
    for flags in (["--auth", ""], ["--auth="], ["--user", "ann", "--pass", ""], ["--user", ""]):
        code, log = verdict("", *flags)
        check(code == 1 and "cannot be empty" in log, flags, log)


def test_valid_restrictions_apply():
    for config, expected in VALID.items():
        with ServerProcess(PIPIT, HEAD + config) as server:
            client = Client(server.ready().port(), protocol=0, user="ann", **{"pass": "x"})
            equal(
                (config, [client.send(f"PUB {each} 0\r\n") or not client.flush() for each in "ab"]), (config, expected)
            )
    equal(verdict("authorization { users: [{ user: ann }] }")[0], 0)
    log = verdict(f"authorization {{ {CLAIM}, {OPENID} }}")[1]  # a build may lack OpenID
    check("template" not in log and "restrict nobody" not in log, log)


def test_the_default_user_may_have_an_empty_password():
    user = 'accounts { A { users: [{ password: "", user: kiosk }] } }'
    for config in (f"no_auth_user: kiosk, {user}", f"{user}, no_auth_user: kiosk"):
        with ServerProcess(PIPIT, HEAD + config) as server:
            for login in ({}, {"user": "kiosk"}):
                equal(Client(server.ready().port(), name="kiosk", **login).flush(), [])


def test_an_empty_list_of_users_is_valid_with_a_warning():
    for config in (
        "authorization { users: [] }",
        "accounts { A { users: [] } }",
        "leafnodes { port: -1, authorization { users: [] } }",
    ):
        code, log = verdict(config)
        check(code == 0 and "server.conf:2:" in log and "an empty list of users admits no" in log, config, log)


def test_a_reload_cannot_open_the_server_by_accident():
    only_system = "accounts { SYS { users: [{ user: admin, password: x }] } }, system_account: SYS"
    for config, warning in (("authorization { users: [] }", "admits nobody"), ("", "stay closed"), (only_system, "stay closed")):
        with ServerProcess(PIPIT, HEAD + ann("publish: a")) as server:
            server.ready().config.write_text(HEAD + config)
            server.send(signal.SIGHUP)
            server.wait_log("Reloaded server configuration")
            server.wait_log(rf"\[WRN\].*{warning}")
            for login in ({}, {"user": "ann", "pass": "x"}, {"user": "nats-global"}):
                Client(server.port(), name="stranger", **login).expect("-ERR 'Authorization Violation'")


def test_a_variable_may_end_with_a_line_break():
    for value in ("secret\n", "secret\r\n", '"secret" \n\n'):
        environment = os.environ | {"TOKEN": value, "SIZE": "1k\n"}
        with ServerProcess(
            PIPIT, HEAD + "max_payload: $SIZE, authorization { token: $TOKEN }", env=environment
        ) as server:
            client = Client(server.ready().port(), auth_token="secret")
            equal((client.flush(), client.info["max_payload"]), ([], 1000))
    with ServerProcess(
        PIPIT, "authorization { token: $TOKEN }", ["-t"], env=os.environ | {"TOKEN": "a\nb\n"}
    ) as server:
        check("must be one value" in server.end()[1])


def test_a_new_store_is_private():
    config = HEAD + 'jetstream { store_dir: "@DIR@/data/store", streams: [{ name: ORDERS }] }'
    with ServerProcess(PIPIT, config, umask=0) as server:
        client = Client(server.ready().port(), name="shop")
        client.send("SUB ack 1\r\nPUB ORDERS ack 4\r\ncard")
        client.expect("MSG ack")
        server.stop()
        paths = [server.folder / "data", *(server.folder / "data").rglob("*")]
        check(any(path.is_file() and b"card" in path.read_bytes() for path in paths))
        for path in paths:
            equal((path, oct(stat.S_IMODE(path.stat().st_mode))), (path, "0o700" if path.is_dir() else "0o600"))


if __name__ == "__main__":
    tap([(name[5:].replace("_", " "), case) for name, case in list(globals().items()) if name.startswith("test_")])
