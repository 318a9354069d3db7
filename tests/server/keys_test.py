#!/usr/bin/env python3
"""Proves that users get in by key and by JWT exactly as in the genuine nats-server: the same configuration,
clients and answers, and no secret of theirs in a log or an endpoint.

    keys_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import base64
import json
import os
import signal
import sys
import tempfile
import threading
import time
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.nkeys import ACCOUNT_LIMITS, NO_LIMITS, account_jwt, jwt, jwt_v1, key, user_jwt
from tests.support.server_process import (
    PATIENCE_S,
    Client,
    ServerProcess,
    beside_genuine,
    check,
    equal,
    tap,
    told_alike,
)
from tests.support.web_server import Authority, WebServer, send

PIPIT = str(Path(sys.argv[1]).resolve())
SERVERS = beside_genuine(PIPIT, minor=14)

HEAD = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1", debug: true, trace: true\n'
REFUSED = "-ERR 'Authorization Violation'"

OPERATOR, OPERATOR_KEY, STRANGER = key("O", 1), key("O", 2), key("O", 3)
SYSTEM, WREN, WREN_KEY, WREN_SCOPE = key("A", 1), key("A", 2), key("A", 3), key("A", 4)
ROBIN, LOST, FALSE, GUARDED = key("A", 5), key("A", 6), key("A", 7), key("A", 8)
JOE, ANN, BOB = key("U", 1), key("U", 2), key("U", 3)


def enter(server, signer=None, **options):
    """A client that signs with the key of `signer`, and its first answer."""
    client = Client(server.port())
    nonce = client.info.get("nonce", "")
    if signer:
        options.setdefault("sig", signer.signed(nonce))
    client.send("CONNECT " + json.dumps({"verbose": False, "pedantic": False, "protocol": 0, **options}))
    client.send("PING")
    return client, client.line()


def answer(server, signer=None, **options):
    client, line = enter(server, signer, **options)
    client.close()
    return line


def keys_in_options(binary):
    config = f"""{HEAD}
        authorization {{ users: [
          {{ nkey: {JOE.public}, permissions {{ publish: "a.>" }} }}, {{ user: joe, password: x }} ] }}
        accounts {{ W {{ users: [ {{ nkey: {ANN.public} }} ] }} }}
        """
    with ServerProcess(binary, config=config) as server:
        server.ready()
        nonces = {Client(server.port()).info["nonce"] for _ in range(3)}
        equal([len(nonces), {len(nonce) for nonce in nonces}], [3, {15}])
        joe, first = enter(server, JOE, nkey=JOE.public)
        joe.send("PUB a.b 0\r\n")
        joe.send("PUB b 0\r\n")
        padded = Client(server.port())
        signature = base64.b64encode(JOE.sign(padded.info["nonce"].encode())).decode()
        padded.send("CONNECT " + json.dumps({"nkey": JOE.public, "sig": signature, "protocol": 0, "verbose": False}))
        changed, _ = enter(server, **{"user": "joe", "pass": "x"})
        signature = JOE.signed(changed.info["nonce"])
        changed.send("CONNECT " + json.dumps({"nkey": JOE.public, "sig": signature, "protocol": 0, "verbose": False}))
        changed.send("PUB b 0\r\n")
        return [
            first,
            joe.flush(),
            changed.flush(),
            padded.flush(),
            answer(server, ANN, nkey=ANN.public),
            answer(server, ANN, nkey=JOE.public),
            answer(server, BOB, nkey=BOB.public),
            answer(server, nkey=JOE.public),
            answer(server, nkey=JOE.public, sig="?"),
            answer(server, nkey=JOE.public, sig=JOE.signed("another")),
            answer(server, user=JOE.public),
        ]


def test_keys_in_options():
    told = told_alike(SERVERS, keys_in_options)
    refused = ["-ERR 'Permissions Violation for Publish to \"b\"'"]
    equal(told[:5], ["PONG", refused, refused, [], "PONG"])
    equal(set(told[5:]), {REFUSED})


def named_before_keys_were_asked_for(binary):
    with ServerProcess(binary, config=HEAD) as server:
        server.ready()
        client = Client(server.port(), user=JOE.public, protocol=0)
        client.flush()
        server.config.write_text(f"{HEAD} authorization {{ users: [ {{ nkey: {JOE.public} }} ] }}")
        server.send(signal.SIGHUP)
        while client.line() is not None:
            pass  # an error, perhaps, before the end
        return "closed"


def test_a_key_that_was_only_named():
    equal(told_alike(SERVERS, named_before_keys_were_asked_for), "closed")


def operator_config(**accounts):
    tokens = "\n".join(f"{name}: {token}" for name, token in accounts.items())
    return f"""{HEAD}
        operator: {
        jwt(
            "operator",
            OPERATOR,
            OPERATOR.public,
            {"signing_keys": [OPERATOR_KEY.public], "system_account": SYSTEM.public},
        )
    }
        resolver: MEMORY
        resolver_preload {{ {tokens} }}
        """


SCOPE = {
    "kind": "user_scope",
    "key": WREN_SCOPE.public,
    "role": "reader",
    "template": {**NO_LIMITS, "pub": {"allow": ["{{name()}}.{{tag(team)}}"]}},
}


def wren(issuer=OPERATOR_KEY, **nats):
    return account_jwt(issuer, WREN, {"signing_keys": [WREN_KEY.public, SCOPE], **nats}, name="wren")


def chain_of_trust(binary):
    now = int(time.time())
    config = operator_config(
        **{
            SYSTEM.public: account_jwt(OPERATOR, SYSTEM),
            WREN.public: wren(revocations={BOB.public: now - 100}),
            ROBIN.public: account_jwt(OPERATOR, ROBIN, {"limits": {**NO_LIMITS, "conn": -1, "disallow_bearer": True}}),
            FALSE.public: account_jwt(STRANGER, FALSE),
            GUARDED.public: account_jwt(OPERATOR, GUARDED, {"authorization": {"auth_users": [ANN.public]}}),
        }
    )
    of_wren = {"issuer_account": WREN.public}
    with ServerProcess(binary, config=config) as server:
        server.ready()

        def by(token, signer=JOE, **options):
            return answer(server, signer, jwt=token, **options)

        scoped, first = enter(
            server, JOE, jwt=jwt("user", WREN_SCOPE, JOE.public, {**of_wren, "tags": ["team:red"]}, name="joe")
        )
        scoped.send("PUB joe.red 0\r\n")
        scoped.send("PUB joe.blue 0\r\n")
        some, second = enter(server, JOE, jwt=user_jwt(WREN, JOE, {"sub": {"deny": ["b"]}}))
        some.send("SUB a 1")
        some.send("SUB b 1")
        cut = user_jwt(WREN, JOE)
        good = {
            "by the account": by(user_jwt(WREN, JOE)),
            "by a signing key": by(user_jwt(WREN_KEY, JOE, of_wren)),
            "bearer": by(user_jwt(WREN, JOE, {"bearer_token": True}), None),
            "to expire": by(user_jwt(WREN, JOE, exp=now + 1000)),
            "from here": by(user_jwt(WREN, JOE, {"src": ["127.0.0.0/8"]})),
            "from here, as a text": by(user_jwt(WREN, JOE, {"src": "10.0.0.0/8,127.0.0.1/32"})),
            "standard": by(user_jwt(WREN, JOE, {"allowed_connection_types": ["standard", "CARRIER_PIGEON"]})),
            "after the revocation": by(user_jwt(WREN, BOB), BOB),
            "system": by(user_jwt(SYSTEM, JOE)),
            "who decides on others": by(user_jwt(GUARDED, ANN), ANN),
        }
        bad = {
            "nothing": answer(server),
            "a password": answer(server, **{"pass": "x"}),
            "no JWT": by("x.y.z"),
            "cut": by(cut[:-5]),
            "an account's": by(account_jwt(OPERATOR, WREN)),
            "of another key": by(user_jwt(WREN, JOE), ANN),
            "without a signature": by(user_jwt(WREN, JOE), None),
            "by a user": by(user_jwt(ANN, JOE)),
            "by a stranger": by(user_jwt(LOST, JOE)),
            "by a key of nobody": by(user_jwt(LOST, JOE, of_wren)),
            "by a false account": by(user_jwt(FALSE, JOE)),
            "expired": by(user_jwt(WREN, JOE, exp=now - 10)),
            "from the future": by(user_jwt(WREN, JOE, nbf=now + 1000)),
            "revoked": by(user_jwt(WREN, BOB, iat=now - 100), BOB),
            "from elsewhere": by(user_jwt(WREN, JOE, {"src": ["10.0.0.0/8"]})),
            "no range": by(user_jwt(WREN, JOE, {"src": ["10.0.0.0"]})),
            "another type": by(user_jwt(WREN, JOE, {"allowed_connection_types": ["WEBSOCKET"]})),
            "an unknown type": by(user_jwt(WREN, JOE, {"allowed_connection_types": ["CARRIER_PIGEON"]})),
            "by a proxy": by(user_jwt(WREN, JOE, {"proxy_required": True})),
            "a bearer where none is allowed": by(user_jwt(ROBIN, JOE, {"bearer_token": True}), None),
            "scoped, with terms of its own": by(user_jwt(WREN_SCOPE, JOE, of_wren)),
            "wrong types": by(user_jwt(WREN, JOE, {"pub": 7})),
        }
        return [first, scoped.flush(), second, some.flush(), good, bad]


def test_chain_of_trust():
    first, scoped, second, some, good, bad = told_alike(SERVERS, chain_of_trust)
    equal([first, second], ["PONG", "PONG"])
    equal(scoped, ["-ERR 'Permissions Violation for Publish to \"joe.blue\"'"])
    equal(some, ["-ERR 'Permissions Violation for Subscription to \"b\"'"])
    equal({name: line for name, line in good.items() if line != "PONG"}, {})
    equal({name: line for name, line in bad.items() if line != REFUSED}, {})


def names(binary):
    """What people call accounts and users, whom the server knows by their keys; and the rights of a user."""
    rights = {"pub": {"allow": ["$SYS.REQ.>", "a.*"], "deny": ["a.b"]}, "sub": {"allow": ["_INBOX.>", "q workers"]}}
    config = operator_config(**{SYSTEM.public: account_jwt(OPERATOR, SYSTEM, name="system"), WREN.public: (token := wren())})
    with ServerProcess(binary, config=config) as server:
        server.ready()
        client = enter(server, JOE, jwt=jwt("user", WREN, JOE.public, {**NO_LIMITS, **rights}, name="joe"))[0]
        client.send("SUB _INBOX.1 1")
        client.send("PUB $SYS.REQ.USER.INFO _INBOX.1 0\r\n")
        told = [line for _ in range(2) if (line := client.line()).startswith("{")]
        user = json.loads(told[0])["data"]
        for rules in user["permissions"].values():
            for subjects in rules.values():
                subjects.sort()
        client.send("PUB b 0\r\n")
        client.flush()

        def page(path):
            return json.loads(server.get(path)[2])

        connection = page("/connz?auth=1")["connections"][0]
        account = page("/accountz?acc=" + WREN.public)["account_detail"]
        varz = page("/varz")
        return [
            user,
            [connection[field] for field in ("account", "name_tag", "authorized_user")],
            [account[field] for field in ("account_name", "name_tag", "issuer_key", "client_connections")],
            account["jwt"] == token,
            [[one["acc"], one["name"]] for one in page("/accstatz")["account_statz"]],
            sorted(page("/accountz")["accounts"]),
            [varz["auth_required"], len(varz["trusted_operators_jwt"])],
            server.wait_log(r'"([^"]*)/(?:user|jwt):(U\w+)" - Publish Violation').groups(),
        ]


def test_names():
    told = told_alike(SERVERS, names)
    equal([told[0]["account_name"], told[0]["user_name"]], ["wren", "joe"])
    equal(told[-1], (f"{WREN.public}/wren", JOE.public))


def limits_of_one_user(binary):
    """Of his JWT, and of a scoped key's template; a user's JWT may leave them out, which allows nothing."""
    template = {**SCOPE, "template": {**NO_LIMITS, "subs": 1}}
    config = operator_config(**{SYSTEM.public: account_jwt(OPERATOR, SYSTEM),
                                WREN.public: account_jwt(OPERATOR, WREN, {"signing_keys": [template]})})
    with ServerProcess(binary, config=config) as server:
        server.ready()
        tokens = [user_jwt(WREN, JOE, {"subs": 2}), user_jwt(WREN, JOE, {"payload": 4}),
                  jwt("user", WREN_SCOPE, JOE.public, {"issuer_account": WREN.public})]
        told = []
        for token in tokens:
            client = enter(server, JOE, jwt=token)[0]
            for line in ("SUB a 1", "SUB b 2", "SUB c 3", "PUB d 4\r\n1234", "PUB d 5\r\n12345", "PING"):
                client.send(line)
            told.append([client.line()])
            while told[-1][-1] not in ("PONG", None):
                told[-1].append(client.line())
        return told


def test_limits_of_one_user():
    subs, payload, scoped = told_alike(SERVERS, limits_of_one_user)
    equal(subs, ["-ERR 'maximum subscriptions exceeded'", "PONG"])
    equal(payload[0], "-ERR 'Maximum Payload Violation'")
    equal(len(scoped), 3)


def tiers(binary):
    """Limits of JetStream for each number of replicas, as accounts of large providers have them."""
    first = {"mem_storage": 10**6, "disk_storage": 2 * 10**6, "streams": 3, "consumer": 4, "max_ack_pending": 5}
    limits = {**ACCOUNT_LIMITS, "tiered_limits": {"R1": first, "R3": {"disk_storage": 10**7, "streams": -1, "consumer": -1}}}
    config = operator_config(**{SYSTEM.public: account_jwt(OPERATOR, SYSTEM), WREN.public: account_jwt(OPERATOR, WREN, {"limits": limits})})
    with ServerProcess(binary, config=config + 'jetstream { store_dir: "@DIR@" }') as server:
        server.ready()
        joe = enter(server, JOE, jwt=user_jwt(WREN, JOE), headers=True, no_responders=True)[0]
        joe.send("SUB r 1")

        def ask(subject, body=""):
            joe.send(f"PUB $JS.API.{subject} r {len(body)}\r\n{body}")
            return json.loads(joe.payload(int(joe.line().split()[-1])))

        ask("STREAM.CREATE.S", '{"name":"S","subjects":["s"],"max_bytes":1000}')
        answer = ask("INFO")
        return {name: answer[name] for name in ("streams", "reserved_storage", "limits", "tiers")}


def test_tiers():
    told = told_alike(SERVERS, tiers)
    equal([told["limits"]["max_storage"], told["tiers"]["R1"]["limits"]["max_storage"], told["tiers"]["R1"]["streams"]], [0, 2 * 10**6, 1])


def test_jetstream_answers_the_first_request_of_an_account():
    limits = {"limits": {**ACCOUNT_LIMITS, "mem_storage": -1, "disk_storage": -1, "streams": -1, "consumer": -1}}
    accounts = [key("A", number) for number in range(20, 30)]
    config = operator_config(**{one.public: account_jwt(OPERATOR, one, limits) for one in accounts},
                             **{SYSTEM.public: account_jwt(OPERATOR, SYSTEM)})
    with ServerProcess(PIPIT, config=config + 'jetstream { store_dir: "@DIR@" }') as server:
        server.ready()
        for account in accounts:
            with NatsClient(server.port(), jwt=user_jwt(account, JOE, {"bearer_token": True})) as joe:
                answer = joe.request("$JS.API.INFO", b"")
                check(not answer.status and "error" not in json.loads(answer.data), answer)


def revocation(binary):
    """A new JWT for an account, while its users are connected."""
    config = operator_config(**{SYSTEM.public: account_jwt(OPERATOR, SYSTEM), WREN.public: wren()})
    config = config.replace("resolver: MEMORY", 'resolver { type: full, dir: "@DIR@/jwt", allow_delete: true }')
    of_wren = {"issuer_account": WREN.public}
    with ServerProcess(binary, config=config) as server:
        server.ready()
        joe = enter(server, JOE, jwt=user_jwt(WREN, JOE))[0]
        ann = enter(server, ANN, jwt=user_jwt(WREN_KEY, ANN, of_wren))[0]
        bob = enter(server, BOB, jwt=user_jwt(WREN, BOB))[0]
        admin = enter(server, JOE, jwt=user_jwt(SYSTEM, JOE))[0]
        admin.send("SUB answers 1")

        def ask(subject, body=""):
            admin.send(f"PUB {subject} answers {len(body)}\r\n{body}")
            words = admin.expect("MSG answers 1").split()
            told = admin.line()
            return told if int(words[-1]) == 0 or not told.startswith("{") else json.loads(told)

        def outcome(told):
            return told.get("data") or told["error"]["code"]

        now = int(time.time())
        token = account_jwt(OPERATOR, WREN, {"revocations": {JOE.public: now}}, name="wren")
        told = [outcome(ask("$SYS.REQ.CLAIMS.UPDATE", token)), bob.flush(), joe.line(), joe.line(), ann.line()]
        told.append(answer(server, JOE, jwt=user_jwt(WREN, JOE, iat=now)))
        told.append(ask(f"$SYS.REQ.ACCOUNT.{WREN.public}.CLAIMS.LOOKUP") == token)
        told.append(ask(f"$SYS.REQ.ACCOUNT.{LOST.public}.CLAIMS.LOOKUP"))
        told.append(sorted(ask("$SYS.REQ.CLAIMS.LIST")["data"]) == sorted([SYSTEM.public, WREN.public]))
        robin = account_jwt(OPERATOR, ROBIN)
        told += [
            outcome(ask(f"$SYS.REQ.ACCOUNT.{ROBIN.public}.CLAIMS.UPDATE", robin)),
            outcome(ask(f"$SYS.REQ.ACCOUNT.{LOST.public}.CLAIMS.UPDATE", robin)),
            outcome(ask("$SYS.REQ.CLAIMS.UPDATE", robin[:-9])),
            answer(server, JOE, jwt=user_jwt(ROBIN, JOE)),
        ]
        for signer in (STRANGER, OPERATOR):
            order = jwt("", signer, signer.public, {"accounts": [WREN.public]})
            told.append(outcome(ask("$SYS.REQ.CLAIMS.DELETE", order)))
        told += [bob.line(), answer(server, BOB, jwt=user_jwt(WREN, BOB))]
        return told


def test_revocation():
    told = told_alike(SERVERS, revocation)
    equal(told[2], "-ERR 'User Authentication Revoked'")


def activation(binary):
    """An export that needs a token, imported with a right one, without one, and with that of somebody else."""
    exported = {"exports": [{"name": "prices", "subject": "prices.>", "type": "stream", "token_req": True}]}
    token = jwt("activation", ROBIN, WREN.public, {"subject": "prices.>", "kind": "stream"})

    def importer(account, **more):
        imported = {"name": "prices", "subject": "prices.>", "account": ROBIN.public, "type": "stream", **more}
        return account_jwt(OPERATOR, account, {"imports": [imported]})

    config = operator_config(
        **{
            SYSTEM.public: account_jwt(OPERATOR, SYSTEM),
            ROBIN.public: account_jwt(OPERATOR, ROBIN, exported),
            WREN.public: importer(WREN, token=token),
            LOST.public: importer(LOST),
        }
    )
    with ServerProcess(binary, config=config) as server:
        server.ready()
        robin, wren, lost = [enter(server, JOE, jwt=user_jwt(account, JOE))[0] for account in (ROBIN, WREN, LOST)]
        for client in (wren, lost):
            client.send("SUB prices.> 1")
            client.flush()
        robin.send("PUB prices.tea 0\r\n")
        robin.flush()
        return [wren.flush(), lost.flush()]


def test_activation():
    equal(told_alike(SERVERS, activation), [["MSG prices.tea 1 0", ""], []])


def first_version(binary):
    """All JWTs are of version 1: those of users name no limits, or one, and an import has an activation token."""
    exported = {"exports": [{"name": "prices", "subject": "prices.>", "type": "stream", "token_req": True}]}
    prices = {"name": "prices", "subject": "prices.>", "type": "stream"}
    of_robin = {"issuer_account": ROBIN.public}

    def account(of, nats):
        return jwt_v1("account", OPERATOR, of.public, {"limits": ACCOUNT_LIMITS, **nats})

    def importer(of, signer, **claims):
        token = jwt_v1("activation", signer, of.public, {"subject": "prices.>", "type": "stream"}, **claims)
        return account(of, {"imports": [{**prices, "account": ROBIN.public, "token": token}]})

    config = f"""{HEAD}
        operator: {jwt_v1("operator", OPERATOR, OPERATOR.public)}
        resolver: MEMORY
        resolver_preload {{
            {ROBIN.public}: {account(ROBIN, {"signing_keys": [WREN_KEY.public], **exported})}
            {WREN.public}: {importer(WREN, ROBIN)}
            {LOST.public}: {importer(LOST, WREN_KEY, **of_robin)} }}
        """
    with ServerProcess(binary, config=config) as server:
        server.ready()
        readers = [enter(server, JOE, jwt=jwt_v1("user", of, JOE.public))[0] for of in (WREN, LOST)]
        for reader in readers:
            reader.send("SUB prices.> 1")
            reader.flush()
        limited, first = enter(server, JOE, jwt=jwt_v1("user", WREN_KEY, JOE.public, {"subs": 1}, **of_robin))
        for line in ("SUB a 1", "SUB b 2", "PUB prices.tea 3\r\n123"):
            limited.send(line)
        return [first, limited.flush(), *(reader.flush() for reader in readers)]


def test_first_version():
    got = ["MSG prices.tea 1 3", "123"]
    equal(told_alike(SERVERS, first_version), ["PONG", ["-ERR 'maximum subscriptions exceeded'"], got, got])


def expiry(binary):
    config = operator_config(**{SYSTEM.public: account_jwt(OPERATOR, SYSTEM), WREN.public: wren()})
    with ServerProcess(binary, config=config) as server:
        server.ready()
        joe, first = enter(server, JOE, jwt=user_jwt(WREN, JOE, exp=int(time.time()) + 4))
        lines = [first]
        while (line := joe.line()) is not None:
            lines.append(line)
        return lines


def test_expiry():
    equal(told_alike(SERVERS, expiry), ["PONG", "-ERR 'User Authentication Expired'"])


def test_hours_in_the_zone_of_the_process():
    """The JWT lets its user in from an hour ago to an hour ahead, by a clock that is 9 hours ahead of UTC."""
    config = operator_config(**{SYSTEM.public: account_jwt(OPERATOR, SYSTEM), WREN.public: wren()})
    start, end = (time.strftime("%H:%M:%S", time.gmtime(time.time() + hours * 3600)) for hours in (8, 10))
    token = user_jwt(WREN, JOE, {"times": [{"start": start, "end": end}]})
    told = {}
    for zone in ("JST-9", "EST5"):
        with ServerProcess(PIPIT, config=config, env={**os.environ, "TZ": zone}) as server:
            told[zone] = answer(server.ready(), JOE, jwt=token)
    equal(told, {"JST-9": "PONG", "EST5": REFUSED})


def expiry_of_account(binary):
    for life_s in (3, 10, 30):  # on a slow machine the first may expire before anybody is in
        account = account_jwt(OPERATOR, WREN, exp=int(time.time()) + life_s)
        config = operator_config(**{SYSTEM.public: account_jwt(OPERATOR, SYSTEM), WREN.public: account})
        with ServerProcess(binary, config=config) as server:
            server.ready()
            joe, first = enter(server, JOE, jwt=user_jwt(WREN, JOE))
            if first == "PONG":
                return [joe.line(), joe.line()]
    return first


def test_expiry_of_account():
    equal(told_alike(SERVERS, expiry_of_account), ["-ERR 'Account Authentication Expired'", None])


def accounts_by_address(binary, authority=None, certificate=None):
    """A web server knows one account."""
    tokens = {"/jwt/v1/accounts/": "", f"/jwt/v1/accounts/{WREN.public}": account_jwt(OPERATOR, WREN)}

    def answer_get(handler):
        token = tokens.get(handler.path)
        send(handler, (token or "").encode(), 404 if token is None else 200)

    with WebServer(answer_get, certificate) as web:
        config = (
            operator_config()
            .replace("resolver_preload {  }", f"resolver_tls {{ ca_file: '{authority}' }}" if authority else "")
            .replace("resolver: MEMORY", f'resolver: URL("{web.address}/jwt/v1/accounts/")')
        )
        with ServerProcess(binary, config=config) as server:
            server.ready()
            return [answer(server, JOE, jwt=user_jwt(account, JOE)) for account in (WREN, ROBIN, WREN)]


def test_accounts_by_address():
    equal(told_alike(SERVERS, accounts_by_address), ["PONG", REFUSED, "PONG"])


def test_accounts_by_https():
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(Path(folder))
        good = authority.issue("good")
        equal(told_alike(SERVERS, lambda binary: accounts_by_address(binary, authority.file, good)), ["PONG", REFUSED, "PONG"])


def test_a_resolver_asks_for_a_client_certificate():
    token = account_jwt(OPERATOR, WREN).encode()
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(Path(folder))
        own = authority.issue("own")

        def conversation(binary, files=f"cert_file: '{own}.pem', key_file: '{own}.key'"):
            config = operator_config().replace("resolver_preload {  }", f'resolver: URL("{web.address}/")')
            config = config.replace("resolver: MEMORY", f"resolver_tls {{ ca_file: '{authority.file}', {files} }}")
            with ServerProcess(binary, config=config) as server:
                return answer(server.ready(), JOE, jwt=user_jwt(WREN, JOE))

        with WebServer(lambda handler: send(handler, token), authority.issue("web"), authority.file) as web:
            equal(told_alike(SERVERS, conversation), "PONG")
            equal(conversation(PIPIT, ""), None)


def test_unknown_accounts_delay_nobody():
    """Strangers name accounts of which a web server says nothing for long; an honest user gets in meanwhile."""
    asked, over = threading.Semaphore(0), threading.Event()
    known = account_jwt(OPERATOR, WREN).encode()

    def answer_get(handler):
        if handler.path.endswith(WREN.public):
            return send(handler, known)
        asked.release()
        over.wait(PATIENCE_S)
        return send(handler, b"", 404)

    with WebServer(answer_get) as web:
        config = operator_config().replace("resolver_preload {  }", "authorization { timeout: 20 }")
        config = config.replace("resolver: MEMORY", f'resolver: URL("{web.address}/")')
        with ServerProcess(PIPIT, config=config) as server:
            server.ready()
            strangers = []
            for number in range(100, 105):
                client = Client(server.port())
                token, nonce = user_jwt(key("A", number), JOE), client.info["nonce"]
                client.send("CONNECT " + json.dumps({"jwt": token, "sig": JOE.signed(nonce), "protocol": 0}))
                check(asked.acquire(timeout=PATIENCE_S), "several are asked for at a time")
                strangers.append(client)
            equal(answer(server, JOE, jwt=user_jwt(WREN, JOE)), "PONG")
            over.set()


def endpoints(server):
    return [server.get(path)[2] for path in ("/varz", "/connz?auth=1&subs=1&state=all", "/accountz", "/subsz?subs=1")]


def test_no_secret_is_told():
    """Not in the log, with every message traced, and not in what monitoring says."""
    bearer = user_jwt(WREN, ANN, {"bearer_token": True})
    config = operator_config(**{SYSTEM.public: account_jwt(OPERATOR, SYSTEM), WREN.public: wren(trace={"dest": "traces"})})
    with ServerProcess(PIPIT, config=config + f"default_sentinel: {bearer}\n") as server:
        server.ready()
        token = user_jwt(WREN, JOE)
        joe = enter(server, JOE, jwt=token, auth_token="s3cr3t-t0ken", headers=True)[0]
        answer(server, JOE, jwt=token[:-4] + "AAAA", **{"pass": "s3cr3t-pass"})
        asks = "NATS/1.0\r\ntraceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01\r\n\r\n"
        joe.send(f"SUB traces 1\r\nHPUB x {len(asks)} {len(asks)}\r\n{asks}")
        joe.expect("MSG traces 1")
        text = joe.line() + str(endpoints(server))
        joe.close()
        server.wait_log("Client connection closed")
        text += str(endpoints(server)) + server.wait_log(r"(?s)\A.*")[0]
        check(JOE.public in text, "users are named")
        for secret in (
            token,
            bearer,
            token.rpartition(".")[2][:40],
            bearer.rpartition(".")[2],
            "s3cr3t",
            JOE.seed_text,
        ):
            check(secret not in text, "a secret was told:", secret[:12])


tap([(name[5:].replace("_", " "), case) for name, case in list(globals().items()) if name.startswith("test_")],
    at_once=4)
