#!/usr/bin/env python3
"""Proves which JWTs a server in operator mode accepts: large ones, but not older ones of an account, those of a
key that must not sign or of an expired operator, or those of an excluded algorithm; and that a reload cannot change whom it trusts.

    jwt_trust_test.py PIPIT
"""

import contextlib
import json
import signal
import sys
import time
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.nkeys import account_jwt, b64url, jwt, jwt_v1, key, user_jwt
from tests.support.server_process import Client, ServerProcess, WebClient, check, equal, tap, wait_until

PIPIT = str(Path(sys.argv[1]).resolve())
HEAD = 'listen: "127.0.0.1:-1"\n'
REFUSED = "-ERR 'Authorization Violation'"
DIRECTORY = '{ type: full, dir: "@DIR@/jwt" }'

OPERATOR, OPERATOR_KEY = key("O", 1), key("O", 2)
SYSTEM, WREN, WREN_KEY, ROBIN = key("A", 1), key("A", 2), key("A", 3), key("A", 4)
JOE = key("U", 1)
OPERATOR_JWT = jwt("operator", OPERATOR, OPERATOR.public, {"signing_keys": [OPERATOR_KEY.public]})
SYSTEM_JWT = account_jwt(OPERATOR, SYSTEM)
MONITOR = 'http: "127.0.0.1:-1"\n'
BEARER = {"bearer_token": True}


def config(accounts, resolver="MEMORY", operator=OPERATOR_JWT, system=SYSTEM):
    """`accounts`: the JWTs to preload, by their Key."""
    tokens = "\n".join(f"{account.public}: {token}" for account, token in {SYSTEM: SYSTEM_JWT, **accounts}.items())
    return (
        f"{HEAD}operator: {operator}\nsystem_account: {system.public}\n"
        f"resolver: {resolver}\nresolver_preload {{ {tokens} }}\n"
    )


def log_in(client, token):
    """The first answer of the server."""
    signature = JOE.signed(client.info["nonce"])
    client.send("CONNECT " + json.dumps({"verbose": False, "protocol": 0, "jwt": token, "sig": signature}) + "\r\nPING")
    return client.line()


def answer(server, token):
    client = Client(server.port())
    line = log_in(client, token)
    client.close()
    return line


def push(server, token):
    with NatsClient(server.port(), jwt=user_jwt(SYSTEM, JOE, BEARER)) as admin:
        return json.loads(admin.request(f"$SYS.REQ.ACCOUNT.{WREN.public}.CLAIMS.UPDATE", token).data)


def reload(server, text):
    server.config.write_text(text.replace("@DIR@", str(server.folder)))
    server.send(signal.SIGHUP)


def case_a_user_with_many_subjects_logs_in():
    token = user_jwt(WREN, JOE, {"pub": {"allow": [f"orders.region{i}.customer.events.>" for i in range(1000)]}})
    check(40_000 < len(token) < 65_000, len(token))
    text = config({WREN: account_jwt(OPERATOR, WREN)}) + 'websocket { listen: "127.0.0.1:-1", no_tls: true }\n'
    with ServerProcess(PIPIT, config=text) as server:
        server.ready()
        equal(log_in(WebClient(server.port("websocket clients")), token), "PONG")
        client = Client(server.port())
        equal(log_in(client, token), "PONG")
        client.send(f"SUB {'a' * 5000} 1")
        equal(client.line(), "-ERR 'maximum control line exceeded'")


def case_an_older_jwt_does_not_undo_a_revocation():
    now = int(time.time())
    user = user_jwt(WREN, JOE, iat=now - 500)
    old = account_jwt(OPERATOR, WREN, iat=now - 100)
    new = account_jwt(OPERATOR, WREN, {"revocations": {JOE.public: now}}, iat=now)
    # Without a first login, only the directory has the JWT.
    for resolver, is_loaded in (("MEMORY", True), (DIRECTORY, True), (DIRECTORY, False)):
        with ServerProcess(PIPIT, config=config({WREN: old}, resolver)) as server:
            server.ready()
            if is_loaded:
                equal(answer(server, user), "PONG")
            equal(push(server, new)["data"]["code"], 200)
            check("jwt is older than the stored jwt" in push(server, old)["error"]["description"])
            equal(answer(server, user), REFUSED)
            equal(push(server, account_jwt(OPERATOR, WREN, iat=now))["data"]["code"], 200)
            equal(answer(server, user), "PONG")


def case_a_reload_keeps_the_newer_jwt_of_an_account():
    now = int(time.time())
    new = account_jwt(OPERATOR, WREN, {"revocations": {JOE.public: now}}, iat=now)
    with ServerProcess(PIPIT, config=config({WREN: new})) as server:
        reload(server.ready(), config({WREN: account_jwt(OPERATOR, WREN, iat=now - 100)}))
        server.wait_log(f"the account {WREN.public} keeps its JWT, which is newer than the preloaded one")
        equal(answer(server, user_jwt(WREN, JOE, iat=now - 500)), REFUSED)


def case_a_reload_removes_an_account_that_is_not_preloaded_or_pinned_any_more():
    before = config({WREN: account_jwt(OPERATOR, WREN)})
    for after in (config({}), before + f"resolver_pinned_accounts: [ {ROBIN.public} ]"):
        with ServerProcess(PIPIT, config=before) as server:
            client = Client(server.ready().port())
            equal(log_in(client, user_jwt(WREN, JOE)), "PONG")
            reload(server, after)
            while client.line() is not None:
                pass
            equal(answer(server, user_jwt(WREN, JOE)), REFUSED)


def case_a_strict_account_signs_only_by_its_signing_keys():
    keys = {"signing_keys": [WREN_KEY.public, WREN.public]}
    with ServerProcess(PIPIT, config=config({WREN: account_jwt(OPERATOR, WREN, keys)})) as server:
        client = Client(server.ready().port())
        equal(log_in(client, user_jwt(WREN, JOE)), "PONG")
        equal(
            push(server, account_jwt(OPERATOR, WREN, {**keys, "strict_signing_key_usage": True}))["data"]["code"], 200
        )
        equal(client.line(), None)
        equal(answer(server, user_jwt(WREN, JOE)), REFUSED)
        equal(answer(server, user_jwt(WREN_KEY, JOE, {"issuer_account": WREN.public})), "PONG")


def case_a_strict_account_activates_imports_only_by_its_signing_keys():
    prices = {"name": "prices", "subject": "prices", "type": "stream"}
    of_wren = {"issuer_account": WREN.public}
    strict = {"signing_keys": [WREN_KEY.public], "strict_signing_key_usage": True}
    exporter = account_jwt(OPERATOR, WREN, {**strict, "exports": [{**prices, "token_req": True}]})
    for signer, issuer, received in ((WREN_KEY, of_wren, ["MSG prices 1 0", ""]), (WREN, {}, [])):
        token = jwt("activation", signer, ROBIN.public, {"subject": "prices", "kind": "stream", **issuer})
        importer = account_jwt(OPERATOR, ROBIN, {"imports": [{**prices, "account": WREN.public, "token": token}]})
        with ServerProcess(PIPIT, config=config({WREN: exporter, ROBIN: importer})) as server:
            reader, writer = Client(server.ready().port()), Client(server.port())
            equal(
                [log_in(reader, user_jwt(ROBIN, JOE)), log_in(writer, user_jwt(WREN_KEY, JOE, of_wren))], ["PONG"] * 2
            )
            reader.send("SUB prices 1")
            reader.flush()
            writer.send("PUB prices 0\r\n")
            writer.flush()
            equal(reader.flush(), received)


def case_a_scoped_key_activates_no_import():
    prices = {"name": "prices", "subject": "prices", "type": "stream"}
    scope = {"kind": "user_scope", "key": WREN_KEY.public, "role": "r", "template": {}}
    exporter = account_jwt(OPERATOR, WREN, {"signing_keys": [scope], "exports": [{**prices, "token_req": True}]})
    for signer, received in ((WREN, ["MSG prices 1 0", ""]), (WREN_KEY, [])):
        terms = {"subject": "prices", "kind": "stream", "issuer_account": WREN.public}
        token = jwt("activation", signer, ROBIN.public, terms)
        importer = account_jwt(OPERATOR, ROBIN, {"imports": [{**prices, "account": WREN.public, "token": token}]})
        with ServerProcess(PIPIT, config=config({WREN: exporter, ROBIN: importer})) as server:
            reader, writer = Client(server.ready().port()), Client(server.port())
            equal([log_in(reader, user_jwt(ROBIN, JOE)), log_in(writer, user_jwt(WREN, JOE))], ["PONG"] * 2)
            reader.send("SUB prices 1")
            reader.flush()
            writer.send("PUB prices 0\r\n")
            writer.flush()
            equal(reader.flush(), received)


def expiring_server(stack, accounts):
    """Returns the server with a connected administrator, and its operator's JWT, when that has expired."""
    for seconds in (2, 10, 40):  # a slow machine may need longer to start
        operator = jwt("operator", OPERATOR, OPERATOR.public, exp=int(time.time()) + seconds)
        server = stack.enter_context(ServerProcess(PIPIT, config=config(accounts, operator=operator) + MONITOR))
        with contextlib.suppress(AssertionError, OSError):
            admin = stack.enter_context(NatsClient(server.ready().port(), jwt=user_jwt(SYSTEM, JOE, BEARER)))
            admin.flush()
            break
        server.allow_status(1)
    wait_until(lambda: answer(server, user_jwt(WREN, JOE)) == REFUSED)
    return server, admin, operator


def case_an_expired_operator_admits_nobody():
    accounts = {WREN: account_jwt(OPERATOR, WREN)}
    with contextlib.ExitStack() as stack:
        server, admin, operator = expiring_server(stack, accounts)
        pushed = admin.request(f"$SYS.REQ.ACCOUNT.{WREN.public}.CLAIMS.UPDATE", account_jwt(OPERATOR, WREN))
        check("JWT expired at" in json.loads(pushed.data)["error"]["description"], pushed.data)
        reload(server, config(accounts, operator=operator) + MONITOR + "ping_max: 7")
        server.wait_log("Reloaded server configuration")
    for period, cause in (({"exp": 1}, "expired at 1970"), ({"nbf": 2**32}, "is not valid before 2106")):
        text = config(accounts, operator=jwt("operator", OPERATOR, OPERATOR.public, **period))
        with ServerProcess(PIPIT, config=text) as server:
            code, log = server.end()
            check(code == 1 and f'server.conf:2:1: trusted operator "{OPERATOR.public}" JWT {cause}' in log, log)


def case_a_reload_renews_an_expired_operator():
    accounts = {WREN: account_jwt(OPERATOR, WREN)}
    with contextlib.ExitStack() as stack:
        server, admin, _ = expiring_server(stack, accounts)
        status, _, body = server.get("/healthz?operators-valid=true")
        check(status == 503 and "JWT expired at" in json.loads(body)["error"], status, body)
        equal(server.get("/healthz")[0], 200)
        server.wait_log(rf"Health: .*The JWT of the operator {OPERATOR.public} has expired")
        reload(server, config(accounts, operator=jwt("operator", OPERATOR, OPERATOR.public, exp=1)) + MONITOR)
        server.wait_log("Failed to reload .* JWT expired at 1970")
        renewed = jwt("operator", OPERATOR, OPERATOR.public, exp=2**32)
        reload(server, config(accounts, operator=renewed) + MONITOR)
        server.wait_log("Reloaded server configuration")
        equal([answer(server, user_jwt(WREN, JOE)), server.get("/healthz?operators-valid=true")[0]], ["PONG", 200])
        equal(server.json("/varz")["trusted_operators_jwt"], [renewed])
        admin.flush()


def case_several_operators_may_name_one_system_account():
    tokens = [jwt("operator", each, each.public, {"system_account": SYSTEM.public}) for each in (OPERATOR, OPERATOR_KEY)]
    text = f"{HEAD}{MONITOR}operators: [ {', '.join(tokens)} ]\nresolver: {DIRECTORY}\nallowed_algorithms: Ed25519\n"
    with ServerProcess(PIPIT, config=text) as server:
        varz = server.ready().json("/varz")
        equal([varz["system_account"], varz["allowed_algorithms"]], [SYSTEM.public, ["ed25519", "ed25519-nkey"]])


def case_post_quantum_credentials_are_refused_with_the_cause():
    """The keys and signatures have the prefix and the sizes of ML-DSA-44."""
    refused = "-ERR 'Authorization Violation: post-quantum credentials are not supported; use Ed25519 keys'"
    signature, user = b64url(bytes(2420)), "UPQ2" + "A" * 2104
    header = b64url(b'{"typ":"JWT","alg":"ML-DSA-44"}')
    by_account = f"{header}.{user_jwt(WREN, JOE).split('.')[1]}.{signature}"
    operators = config({WREN: account_jwt(OPERATOR, WREN)}) + f"default_sentinel: {user_jwt(WREN, JOE, BEARER)}"
    nkeys = HEAD + f"authorization {{ users: [ {{ nkey: {JOE.public} }} ] }}\n"
    for text, connect in (
        (operators, {"jwt": by_account}),
        (operators, {"jwt": jwt("user", WREN, user[:60], {"pub_key": user}), "sig": signature}),
        (nkeys, {"nkey": user, "sig": signature}),
        (nkeys + "max_connect_line: 64KB", {"nkey": user, "sig": signature}),
    ):
        with ServerProcess(PIPIT, config=text) as server, contextlib.closing(Client(server.ready().port())) as client:
            client.send("CONNECT " + json.dumps(connect, separators=(",", ":")))
            equal(client.line(), refused)
            server.wait_log("post-quantum")


def case_allowed_algorithms_can_exclude_the_first_version():
    accounts = {
        WREN: account_jwt(OPERATOR, WREN),
        ROBIN: jwt_v1("account", OPERATOR, ROBIN.public, {"limits": {"conn": -1}}),
    }
    for algorithm, of_first in (("ed25519", "PONG"), ("ed25519-nkey", REFUSED)):
        with ServerProcess(PIPIT, config=config(accounts) + f'allowed_algorithms: [ "{algorithm}" ]') as server:
            equal(answer(server.ready(), user_jwt(WREN, JOE)), "PONG")
            equal(answer(server, jwt_v1("user", WREN, JOE.public)), of_first)
            equal(answer(server, user_jwt(ROBIN, JOE)), of_first)
    text = config({}, operator=jwt_v1("operator", OPERATOR, OPERATOR.public)) + 'allowed_algorithms: "ed25519-nkey"'
    with ServerProcess(PIPIT, config=text) as server:
        code, log = server.end()
        check(code == 1 and ":2:1: the algorithm of the JWT, ed25519, is not in allowed_algorithms" in log, log)


def case_a_reload_cannot_change_whom_the_server_trusts():
    accounts = {WREN: account_jwt(OPERATOR_KEY, WREN)}
    changes = (
        (config(accounts, operator=jwt("operator", OPERATOR, OPERATOR.public)), "operator"),
        (config(accounts, DIRECTORY), "resolver"),
        (HEAD, "operator"),
        (config(accounts, system=WREN), "system_account"),
    )
    with ServerProcess(PIPIT, config=config(accounts)) as server:
        server.ready()
        for count, (text, name) in enumerate(changes, 1):
            reload(server, text)
            # The health check logs the same cause with another prefix.
            failure = r"Failed to reload .*server.conf:\d+:1: a running server cannot change (\w+)"
            equal(server.wait_log(failure, count)[1], name)
            equal(answer(server, user_jwt(WREN, JOE)), "PONG")


def case_a_reload_cannot_begin_operator_mode():
    with ServerProcess(PIPIT, config=HEAD) as server:
        reload(server.ready(), config({WREN: account_jwt(OPERATOR, WREN)}))
        server.wait_log("server.conf:2:1: a running server cannot change operator")
        equal(Client(server.port(), jwt=user_jwt(WREN, JOE, BEARER)).flush(), [])


if __name__ == "__main__":
    tap([(name[5:].replace("_", " "), case) for name, case in globals().items() if name.startswith("case_")])
