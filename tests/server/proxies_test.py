#!/usr/bin/env python3
"""Proves that clients come in by trusted proxies exactly as in the genuine nats-server: the same configuration,
clients and answers, and the same reasons in monitoring.

    proxies_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import base64
import json
import signal
import sys
from pathlib import Path
from typing import Any

from tests.support.nkeys import NO_LIMITS, Key, account_jwt, jwt, key, user_jwt
from tests.support.server_process import (
    Client,
    ServerProcess,
    beside_genuine,
    equal,
    tap,
    told_alike,
    wait_until,
)

PIPIT = str(Path(sys.argv[1]).resolve())
SERVERS = beside_genuine(PIPIT, minor=12)

HEAD = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1"\n'
REFUSED = "-ERR 'Authorization Violation'"
EDGE, GATE, STRANGER = key("N", 1), key("U", 2), key("N", 3)
BOB, OPERATOR, SYSTEM, WREN, SCOPE = key("U", 4), key("O", 5), key("A", 6), key("A", 7), key("A", 8)
USERS = f"""authorization {{ users: [
    {{ user: ann, password: x, proxy_required: true }}
    {{ user: joe, password: x }}
    {{ nkey: {BOB.public}, proxy_required: true }} ] }}
"""


def trusted(*proxies: Key) -> str:
    return f"proxies {{ trusted: [ {', '.join(f'{{ key: {proxy.public} }}' for proxy in proxies)} ] }}\n"


def enter(server: ServerProcess, name: str, proxy: Key | None = None, **options: Any) -> tuple[Client, str | None]:
    """A client for which `proxy` signs, and its first answer."""
    client = Client(server.port())
    nonce = client.info.get("nonce", "")
    if proxy:
        options["proxy_sig"] = proxy.signed(nonce)
    if signer := options.pop("signer", None):
        options["sig"] = signer.signed(nonce)
    client.send("CONNECT " + json.dumps({"verbose": False, "pedantic": False, "protocol": 0, "name": name, **options}))
    client.send("PING")
    return client, client.line()


def reasons(server: ServerProcess, *names: str) -> dict[str, str]:
    """Why the clients with these names were closed."""

    def closed() -> dict[str, str]:
        clients = server.json("/connz?state=closed")["connections"]
        return {client["name"]: client["reason"] for client in clients if client.get("name") in names}

    wait_until(lambda: len(closed()) == len(names))
    return closed()


def by_configuration(binary: str) -> Any:
    ann, joe = ({"user": name, "pass": "x"} for name in ("ann", "joe"))
    bob = {"nkey": BOB.public, "signer": BOB}
    with ServerProcess(binary, config=HEAD + trusted(EDGE, GATE) + USERS) as server:
        server.ready()
        good = {
            name: enter(server, name, proxy, **who)
            for name, proxy, who in (
                ("ann by the edge", EDGE, ann),
                ("ann by the gate", GATE, ann),
                ("joe by the edge", EDGE, joe),
                ("joe alone", None, joe),
                ("bob by the edge", EDGE, bob),
            )
        }
        padded = base64.b64encode(EDGE.sign(b"x")).decode()
        bad = {
            name: enter(server, name, proxy, **who)
            for name, proxy, who in (
                ("ann alone", None, ann),
                ("ann alone, with a wrong password", None, {**ann, "pass": "y"}),
                ("ann by the edge, with a wrong password", EDGE, {**ann, "pass": "y"}),
                ("ann by a stranger", STRANGER, ann),
                ("joe by a stranger", STRANGER, joe),
                ("joe by no base64", None, {**joe, "proxy_sig": "?"}),
                ("joe by a signature of something else", None, {**joe, "proxy_sig": EDGE.signed("x")}),
                ("joe by a signature with padding", None, {**joe, "proxy_sig": padded}),
                ("bob alone", None, bob),
            )
        }
        proxies = {
            client["name"]: client.get("proxy") for client in server.json("/connz")["connections"] if "name" in client
        }
        # A second CONNECT, as another user, comes the same way.
        again = good["joe by the edge"][0]
        again.send("CONNECT " + json.dumps({"verbose": False, "protocol": 0, **ann}))
        alone = good["joe alone"][0]
        alone.send("CONNECT " + json.dumps({"verbose": False, "protocol": 0, **ann}))
        alone.send("PING")
        return [
            {name: line for name, (_, line) in good.items()},
            {name: line for name, (_, line) in bad.items()},
            proxies,
            again.flush(),
            alone.line(),
            reasons(server, "joe alone", *bad),
            server.json("/varz")["proxies"],
        ]


def test_users_that_need_a_proxy() -> None:
    good, bad, proxies, again, alone, why, varz = told_alike(SERVERS, by_configuration)
    equal([set(good.values()), set(bad.values()), again, alone], [{"PONG"}, {REFUSED}, [], REFUSED])
    equal(proxies["ann by the gate"], {"key": GATE.public})
    equal(proxies["joe alone"], None)
    equal([why["ann alone"], why["joe by a stranger"]], ["Proxy Required", "Proxy Not Trusted"])
    equal(varz, {"trusted": [{"key": EDGE.public}, {"key": GATE.public}]})


def after_reload(client: Client, binary: str) -> Any:
    """The end of a client that may not stay. nats-server gives an error before, after which some never come back."""
    line = client.line()
    return client.line() if binary != PIPIT and line == REFUSED else line


def reloads(binary: str) -> Any:
    joe = {"user": "joe", "pass": "x"}
    with ServerProcess(binary, config=HEAD + trusted(EDGE, GATE) + USERS) as server:
        server.ready()
        edge, _ = enter(server, "edge", EDGE, **joe)
        gate, _ = enter(server, "gate", GATE, **joe)
        alone, _ = enter(server, "alone", None, **joe)
        server.config.write_text(HEAD + trusted(GATE) + USERS)
        server.send(signal.SIGHUP)
        server.wait_log("Reloaded server configuration")  # until then, another reactor may admit the late client
        told = [after_reload(edge, binary), gate.flush(), alone.flush()]
        late, line = enter(server, "late", EDGE, **joe)
        late.close()
        server.config.write_text(HEAD + trusted(GATE) + USERS.replace("joe, password: x", "joe, password: x, proxy_required: yes"))
        server.send(signal.SIGHUP)
        told += [line, after_reload(alone, binary), gate.flush()]
        why = reasons(server, "edge", "late")
        return [*told, why["edge"], why["late"]]


def test_a_proxy_that_is_not_trusted_any_more() -> None:
    told = told_alike(SERVERS, reloads)
    equal(told, [None, [], [], REFUSED, None, [], "Proxy Not Trusted", "Proxy Not Trusted"])


def one_secret(binary: str) -> Any:
    told = {}
    for rules, who in (
        ("user: ann, password: x, proxy_required: true", {"user": "ann", "pass": "x"}),
        ("token: t, proxy_required: true", {"auth_token": "t"}),
        ("", {}),
    ):
        config = HEAD + trusted(EDGE) + (f"authorization {{ {rules} }}" if rules else "")
        with ServerProcess(binary, config=config) as server:
            server.ready()
            told[rules] = [enter(server, "x", proxy, **who)[1] for proxy in (EDGE, None, STRANGER)]
    # A signature says nothing where no proxy is trusted.
    with ServerProcess(binary, config=HEAD + USERS) as server:
        server.ready()
        told["none"] = [
            enter(server, "x", None, proxy_sig="?", **{"user": name, "pass": "x"})[1] for name in ("joe", "ann")
        ]
    return told


def test_one_password_or_none() -> None:
    told = list(told_alike(SERVERS, one_secret).values())
    required = ["PONG", REFUSED, REFUSED]
    equal(told, [required, required, ["PONG", "PONG", REFUSED], ["PONG", REFUSED]])


def nobody(binary: str) -> Any:
    config = HEAD + trusted(EDGE) + USERS + "no_auth_user: ann"
    with ServerProcess(binary, config=config) as server:
        server.ready()
        silent = Client(server.port())
        silent.send("PING")
        return [silent.line(), enter(server, "x")[1], enter(server, "x", EDGE)[1]]


def test_who_gives_no_name() -> None:
    equal(told_alike(SERVERS, nobody), [REFUSED, REFUSED, "PONG"])


def by_token(binary: str) -> Any:
    scope = {"kind": "user_scope", "key": SCOPE.public, "template": {**NO_LIMITS, "proxy_required": True}}
    config = f"""{HEAD}{trusted(EDGE)}
        operator: {jwt("operator", OPERATOR, OPERATOR.public, {"system_account": SYSTEM.public})}
        resolver: MEMORY
        resolver_preload {{
            {SYSTEM.public}: {account_jwt(OPERATOR, SYSTEM)}
            {WREN.public}: {account_jwt(OPERATOR, WREN, {"signing_keys": [scope]})}
        }}
        """
    needs = user_jwt(WREN, BOB, {"proxy_required": True})
    scoped = jwt("user", SCOPE, BOB.public, {"issuer_account": WREN.public})
    with ServerProcess(binary, config=config) as server:
        server.ready()
        told = [
            enter(server, name, proxy, jwt=token, signer=BOB)[1]
            for name, proxy, token in (
                ("by the edge", EDGE, needs),
                ("alone", None, needs),
                ("by a stranger", STRANGER, needs),
                ("free", None, user_jwt(WREN, BOB)),
                ("scoped, by the edge", EDGE, scoped),
                ("scoped, alone", None, scoped),
            )
        ]
        return told, reasons(server, "alone", "by a stranger", "scoped, alone")


def test_tokens_that_need_a_proxy() -> None:
    told, why = told_alike(SERVERS, by_token)
    equal(told, ["PONG", REFUSED, REFUSED, "PONG", "PONG", REFUSED])
    equal([why["scoped, alone"], why["by a stranger"]], ["Proxy Required", "Proxy Not Trusted"])


tap([(name[5:], case) for name, case in list(globals().items()) if name.startswith("test_")])
