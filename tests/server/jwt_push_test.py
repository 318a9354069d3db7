#!/usr/bin/env python3
"""Proves how accounts come, change and end in operator mode: the first push into an empty resolver, JWTs that cannot be
applied, the first request of an account, and its expiry.

    jwt_push_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import itertools
import json
import sys
import time
from contextlib import closing
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.nkeys import ACCOUNT_LIMITS, account_jwt, jwt, key, user_jwt
from tests.support.server_process import Client, ServerProcess, beside_genuine, check, equal, tap, told_alike

PIPIT = str(Path(sys.argv[1]).resolve())
SERVERS = beside_genuine(PIPIT, minor=15)
REFUSED = "-ERR 'Authorization Violation'"
OPERATOR, SYSTEM, SYSTEM_KEY, WREN, ROBIN = key("O", 1), key("A", 1), key("A", 2), key("A", 3), key("A", 4)
JOE, ADMIN = key("U", 1), key("U", 2)
BEARER = {"bearer_token": True}
MB = 1 << 20
# nats-server stores a JWT only if it is newer.
ISSUED = itertools.count(int(time.time()) - 5000)


def config(resolver="full", more=""):
    return f"""listen: "127.0.0.1:-1", http: "127.0.0.1:-1"
        operator: {jwt("operator", OPERATOR, OPERATOR.public, name="birds")}
        system_account: {SYSTEM.public}
        authorization {{ timeout: 60 }}
        jetstream {{ store_dir: "@DIR@/js", max_memory_store: 10MB, max_file_store: 10MB }}
        resolver {{ type: {resolver}, dir: "@DIR@/jwt" }}
        {more}"""


def enter(server, account, user=JOE):
    return NatsClient(server.ready().port(), jwt=user_jwt(account, user, BEARER))


def answer(server, token):
    with closing(Client(server.ready().port(), jwt=token, protocol=0)) as client:
        client.send("PING")
        return client.line()


def push(server, account, nats=None, **claims):
    """The error, or None."""
    with enter(server, SYSTEM, ADMIN) as admin:
        token = account_jwt(OPERATOR, account, nats, iat=next(ISSUED), **claims)
        return json.loads(admin.request("$SYS.REQ.CLAIMS.UPDATE", token).data).get("error", {}).get("description")


def storing(memory, disk):
    return {"limits": {**ACCOUNT_LIMITS, "mem_storage": memory, "disk_storage": disk, "streams": -1, "consumer": -1}}


def test_only_the_system_accounts_own_key_opens_an_empty_resolver():
    def conversation(binary):
        with ServerProcess(binary, config=config()) as server:
            by_key = user_jwt(SYSTEM_KEY, JOE, {**BEARER, "issuer_account": SYSTEM.public})
            tokens = (by_key, user_jwt(WREN, JOE, BEARER), user_jwt(SYSTEM, JOE))
            before = [answer(server, token) for token in tokens]
            equal([push(server, WREN), push(server, SYSTEM, {"signing_keys": [SYSTEM_KEY.public]})], [None, None])
            return before, [answer(server, token) for token in tokens]

    equal(told_alike(SERVERS, conversation), ([REFUSED] * 3, ["PONG", "PONG", REFUSED]))
    with ServerProcess(PIPIT, config=config("cache")) as server:
        equal(answer(server, user_jwt(SYSTEM, JOE, BEARER)), REFUSED)


def test_the_first_system_user_is_checked_again():
    token = user_jwt(SYSTEM, JOE, BEARER)
    for nats in ({"revocations": {JOE.public: int(time.time()) + 100}}, {"strict_signing_key_usage": True},
                 {"limits": {**ACCOUNT_LIMITS, "disallow_bearer": True}}):
        with ServerProcess(PIPIT, config=config()) as server:
            client = Client(server.ready().port(), jwt=token, protocol=0)
            pushed = account_jwt(OPERATOR, SYSTEM, nats)
            client.send(f"PUB $SYS.REQ.CLAIMS.UPDATE {len(pushed)}\r\n{pushed}")
            while client.line() is not None:
                pass
            equal(answer(server, token), REFUSED)
    with ServerProcess(PIPIT, config=config()) as server:
        client = Client(server.ready().port(), jwt=token, protocol=0)
        client.flush()
        equal(push(server, SYSTEM, {"default_permissions": {"pub": {"deny": ["a"]}}}), None)
        client.send("PUB a 0\r\n")
        equal(client.flush(), ["-ERR 'Permissions Violation for Publish to \"a\"'"])


def test_a_jwt_that_cannot_be_applied_is_refused():
    def importing(issuer=ROBIN, holder=WREN, subject="a.*", kind="stream", **more):
        token = jwt("activation", issuer, holder.public, {"subject": subject, "kind": kind})
        return {"imports": [{"account": ROBIN.public, "subject": "a.*", "type": "stream", "token": token, **more}]}

    faulty = {
        "the mapping of": {"mappings": {"a.*": [{"subject": "b.$2"}]}},
        "is not a wildcard token": {"exports": [{"subject": "a.*", "type": "stream", "account_token_position": 1}]},
        "was issued by another account": importing(issuer=WREN),
        "is for another account": importing(holder=SYSTEM),
        "is for another subject": importing(subject="b.*"),
        "token is for another": importing(kind="service"),
        "the import of": importing(local_subject="b.$2"),
    }
    for binary in SERVERS:
        with ServerProcess(binary, config=config()) as server:
            # The exporter is not known yet.
            equal(push(server, WREN, importing()), None)
            equal(push(server, WREN, {"mappings": {"old": [{"subject": "kept"}]}}), None)
            for words, nats in faulty.items():
                error = push(server, WREN, nats)
                check(error and (binary != PIPIT or words in error), words, error)
            with enter(server, WREN) as client:
                client.subscribe("*")
                client.flush()
                client.publish("old")
                check(client.next().subject == b"kept", binary)


def test_too_much_storage_leaves_the_old_limits():
    for binary in SERVERS:
        with ServerProcess(binary, config=config()) as server:
            equal(push(server, WREN, storing(MB, MB)), None)
            with enter(server, WREN) as client:
                client.flush()
                for name, nats in (("max_memory_store", storing(11 * MB, MB)), ("max_file_store", storing(MB, 11 * MB))):
                    error = push(server, WREN, nats)
                    check(binary != PIPIT or name in error, error)
                    limits = json.loads(client.request("$JS.API.INFO").data)["limits"]
                    equal([limits["max_memory"], limits["max_storage"]], [MB, MB])


def test_an_old_fault_holds_up_no_revocation():
    nats, token = storing(11 * MB, MB), user_jwt(WREN, JOE, BEARER)
    preload = f"resolver_preload {{ {WREN.public}: {account_jwt(OPERATOR, WREN, nats, iat=next(ISSUED))} }}"
    with ServerProcess(PIPIT, config=config(more=preload)) as server:
        equal(answer(server, token), "PONG")
        equal(push(server, WREN, {**nats, "revocations": {JOE.public: int(time.time()) + 100}}), None)
        equal(answer(server, token), REFUSED)


def test_a_deletion_may_name_no_account():
    def conversation(binary):
        with ServerProcess(binary, config=config("full, allow_delete: true")) as server, enter(server, SYSTEM) as admin:
            orders = [jwt("", OPERATOR, OPERATOR.public, nats) for nats in ({"accounts": []}, {})]
            return ["error" in json.loads(admin.request("$SYS.REQ.CLAIMS.DELETE", order).data) for order in orders]

    equal(told_alike(SERVERS, conversation), [False, True])


def test_a_deletion_leaves_a_tombstone():
    """It outlasts a restart, refuses JWTs that are not newer, and is part of a pack."""
    now = int(time.time()) - 100

    def order(issued, **claims):
        return jwt("", OPERATOR, OPERATOR.public, {"accounts": [WREN.public]}, iat=issued, **claims)

    deletion = order(now + 1)

    def conversation(binary):
        def ask(verb, token):
            with enter(server, SYSTEM) as admin:
                error = json.loads(admin.request(f"$SYS.REQ.CLAIMS.{verb}", token).data).get("error")
            return error and error["description"].rpartition(" - ")[2]

        with ServerProcess(binary, config=config("full, allow_delete: true")) as server:
            told = [ask("UPDATE", account_jwt(OPERATOR, WREN, iat=now))]
            told += [ask("DELETE", token) for token in (order(now - 1), order(now, exp=now), order(now, nbf=2**32))]
            told += [ask("DELETE", token) for token in (deletion, order(now))]
            server.stop()
            server.launch()
            with enter(server, SYSTEM) as admin:
                admin.publish("$SYS.REQ.CLAIMS.PACK", reply=admin.new_inbox())
                lines = list(iter(lambda: admin.next().data.decode(), ""))
            equal([line for line in lines if WREN.public in line], [f"-{WREN.public}|{deletion}"])
            return told + [ask("UPDATE", account_jwt(OPERATOR, WREN, iat=issued)) for issued in (now + 1, now + 2)]

    equal(told_alike(SERVERS, conversation), [
        None, "jwt was re-issued after the delete", "delete claim is expired", "delete claim is not yet valid", None, None,
        "jwt was deleted, it must be re-issued", None])


def test_the_first_request_of_an_account_is_answered():
    with ServerProcess(PIPIT, config=config(more="reactors: 4")) as server:
        for number in range(10, 40):
            account = key("A", number)
            equal(push(server, account, {"mappings": {"me": [{"subject": "$SYS.REQ.USER.INFO"}]}}), None)
            clients = [enter(server, account) for _ in range(3)]
            inboxes = [client.new_inbox() for client in clients]
            for client, inbox in zip(clients, inboxes, strict=True):
                client.publish("me", reply=inbox)
            for client, inbox in zip(clients, inboxes, strict=True):
                with client:
                    equal(client.answer(inbox).status, b"")


def test_an_account_imports_the_requests_about_itself():
    def conversation(binary):
        with ServerProcess(binary, config=config()) as server:
            imports = [{"account": SYSTEM.public, "type": "service", "local_subject": name,
                        "subject": f"$SYS.REQ.ACCOUNT.{account.public}.CONNZ"}
                       for name, account in (("own", WREN), ("other", SYSTEM))]
            equal([push(server, SYSTEM), push(server, WREN, {"imports": imports})], [None, None])
            with enter(server, WREN) as client:
                return json.loads(client.request("own").data)["data"]["num_connections"], client.request("other").status

    equal(told_alike(SERVERS, conversation), (1, b"503"))


def test_an_account_ends_at_once_and_for_all():
    def conversation(binary):
        with ServerProcess(binary, config=config()) as server:
            token = user_jwt(WREN, JOE, BEARER)
            equal(push(server, WREN, storing(MB, MB)), None)
            with enter(server, WREN) as client:
                check(b"error" not in client.request("$JS.API.STREAM.CREATE.S", '{"name":"S"}').data)
            client = Client(server.port(), jwt=token, protocol=0)
            client.flush()
            equal(push(server, WREN, storing(MB, MB), exp=int(time.time()) + 2), None)
            return (client.line(), answer(server, token), server.get("/healthz")[0],
                    server.get(f"/healthz?account={WREN.public}")[0],
                    server.json(f"/accountz?acc={WREN.public}")["account_detail"]["expired"])

    equal(told_alike(SERVERS, conversation), ("-ERR 'Account Authentication Expired'", REFUSED, 200, 503, True))


def test_events_have_the_jwt_unless_it_is_a_secret():
    with ServerProcess(PIPIT, config=config()) as server:
        equal(push(server, WREN), None)
        with enter(server, SYSTEM) as admin:
            admin.subscribe(f"$SYS.ACCOUNT.{WREN.public}.DISCONNECT")
            admin.flush()
            for nats in ({}, BEARER):
                token, client = user_jwt(WREN, JOE, {**nats, "tags": ["a:b"]}), Client(server.port())
                signature = JOE.signed(client.info["nonce"])
                client.send("CONNECT " + json.dumps({"verbose": False, "protocol": 0, "jwt": token, "sig": signature}))
                client.flush()
                client.close()
                told = json.loads(admin.next().data)["client"]
                equal([told.get("jwt"), told["issuer_key"], told["tags"]], [None if nats else token, WREN.public, ["a:b"]])


def test_varz_has_the_operator_and_the_refusals_of_pinning():
    def conversation(binary):
        with ServerProcess(binary, config=config(more=f"resolver_pinned_accounts: [ {ROBIN.public} ]")) as server:
            equal(answer(server, user_jwt(WREN, JOE, BEARER)), REFUSED)
            varz = server.json("/varz")
            return varz["pinned_account_fails"], [(one["name"], one["sub"]) for one in varz["trusted_operators_claim"]]

    equal(told_alike(SERVERS, conversation), (1, [("birds", OPERATOR.public)]))


if __name__ == "__main__":
    tap([(name[5:], case) for name, case in list(globals().items()) if name.startswith("test_")], at_once=4)
