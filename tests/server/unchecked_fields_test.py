#!/usr/bin/env python3
"""Proves that a field of a login which nobody has checked gains a client nothing, and what the service of an auth
callout learns.

    unchecked_fields_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import base64
import json
import signal
import sys
import threading
from contextlib import closing, suppress
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.nkeys import NO_LIMITS, jwt, key, user_jwt
from tests.support.server_process import (
    Client,
    ServerProcess,
    WebClient,
    beside_genuine,
    check,
    connected,
    equal,
    tap,
    told_alike,
)

PIPIT = str(Path(sys.argv[1]).resolve())
SERVERS = beside_genuine(PIPIT, minor=15)
HEAD = 'listen: "127.0.0.1:-1"\n'
REFUSED = "-ERR 'Authorization Violation'"
ISSUER, KEEPER, JOE, STRANGER = key("A", 1), key("U", 1), key("U", 2), key("U", 3)
AS_SERVICE = {"user": "service", "pass": "x"}


def config(users="", more="", callout=""):
    return f"""{HEAD} {more}
        accounts {{ AUTH {{ users: [ {{ user: service, password: x }}, {{ nkey: {KEEPER.public} }} ] }}
                   APP {{ users: [ {users} ] }}, OTHER {{}} }}
        authorization {{ timeout: 60, auth_callout {{
          issuer: {ISSUER.public}, account: AUTH, auth_users: [ service, {KEEPER.public} ] {callout} }} }}"""


def serve(server, account="APP"):
    """Starts a service that accepts the clients whose name is "good". Returns the list of its questions."""
    client, questions = NatsClient(server.ready().port(), **AS_SERVICE), []
    client.subscribe("$SYS.REQ.USER.AUTH")
    client.flush()

    def run():
        with suppress(OSError), client:
            while message := client.next():
                asked = json.loads(base64.urlsafe_b64decode(message.data.split(b".")[1] + b"=="))["nats"]
                questions.append(asked)
                said = {"error": "not today"}
                if asked["client_info"].get("name") == "good":
                    said = {"jwt": jwt("user", ISSUER, asked["user_nkey"], NO_LIMITS, aud=account)}
                answer = jwt("authorization_response", ISSUER, asked["user_nkey"], said, aud=asked["server_id"]["id"])
                client.publish(message.reply, answer)

    threading.Thread(target=run, daemon=True).start()
    return questions


def log_in(client, signer=None, **options):
    """The first answer of the server."""
    if signer:
        options["sig"] = signer.signed(client.info["nonce"])
    client.send("CONNECT " + json.dumps({"verbose": False, "protocol": 0, **options}) + "\r\nPING")
    return client.line()


def answer(server, signer=None, **options):
    with closing(Client(server.port())) as client:
        return log_in(client, signer, **options)


def own_user(client):
    client.send("SUB me 1\r\nPUB $SYS.REQ.USER.INFO me 0\r\n")
    return json.loads(client.payload(int(client.expect("MSG").split()[-1])))["data"]["user"]


def reload(server, text):
    server.config.write_text(text)
    server.send(signal.SIGHUP)
    server.wait_log("Reloaded server configuration")


def until_closed(client):
    while client.line() is not None:
        pass


def test_the_name_of_the_service_exempts_nobody():
    def conversation(binary):
        users = "{ user: joe, password: x }, { user: guest, password: x }"
        text = config(users, "no_auth_user: guest").replace(f", {{ nkey: {KEEPER.public} }}", "")
        with ServerProcess(binary, config=text.replace(f", {KEEPER.public}", "")) as server:
            questions = serve(server)
            logins = ({"user": "joe", "pass": "x"}, {}, {"jwt": "service"}, {"name": "service"})
            return [answer(server, nkey="service", **login) for login in logins], len(questions)

    equal(told_alike(SERVERS, conversation), ([REFUSED] * 4, 4))


def test_nor_does_that_name_beside_a_token():
    def conversation(binary):
        text = f"""{HEAD} websocket {{ listen: "127.0.0.1:-1", no_tls: true, authorization {{ token: t, timeout: 60 }} }}
            authorization {{ timeout: 60, user: service, password: x
              auth_callout {{ issuer: {ISSUER.public}, auth_users: [ service ] }} }}"""
        with ServerProcess(binary, config=text) as server:
            serve(server, "$G")
            port = server.port("websocket clients")
            return [log_in(WebClient(port), user="service", auth_token="t", name=name) for name in ("bad", "good")]

    equal(told_alike(SERVERS, conversation), [REFUSED, "PONG"])


def test_the_service_does_not_decide_about_its_own_key():
    def conversation(binary):
        with ServerProcess(binary, config=config()) as server:
            questions = serve(server)
            keeper = Client(server.port())
            equal(log_in(keeper, KEEPER, nkey=KEEPER.public), "PONG")
            keeper.send("PUB $SYS.REQ.USER.AUTH 0\r\n")
            check("Permissions Violation" in keeper.line())
            return answer(server, STRANGER, nkey=KEEPER.public, name="good"), questions

    equal(told_alike(SERVERS, conversation), (REFUSED, []))


def test_a_wrong_signature_does_not_waive_the_proxy():
    def conversation(binary):
        with ServerProcess(binary, config=config(f"{{ nkey: {JOE.public}, proxy_required: true }}")) as server:
            serve(server)
            return answer(server, STRANGER, nkey=JOE.public, name="good")

    equal(told_alike(SERVERS, conversation), REFUSED)


def test_nor_does_an_unknown_key():
    with ServerProcess(PIPIT, config=config("{ user: joe, password: x, proxy_required: true }")) as server:
        serve(server)
        equal([answer(server, user=user, nkey="x", name="good") for user in ("joe", "ann")], [REFUSED, "PONG"])


def test_a_key_stays_the_name_of_its_user():
    def conversation(binary):
        with ServerProcess(binary, config=config(f"{{ nkey: {JOE.public} }}")) as server:
            serve(server)
            client = Client(server.port())
            equal(log_in(client, JOE, nkey=JOE.public, name="good"), "PONG")
            return own_user(client)

    equal(told_alike(SERVERS, conversation), JOE.public)


def test_an_unknown_key_is_not_no_auth_user():
    def conversation(binary):
        text = f"{HEAD} no_auth_user: guest, authorization {{ users: [ {{ user: guest }}, {{ nkey: {JOE.public} }} ] }}"
        with ServerProcess(binary, config=text) as server:
            return answer(server.ready()), answer(server, STRANGER, nkey=STRANGER.public)

    equal(told_alike(SERVERS, conversation), ("PONG", REFUSED))


def test_a_guest_leaves_with_no_auth_user_whatever_it_has_sent():
    users = HEAD + "authorization { users: [ { user: guest, password: x } ] }\n"
    with ServerProcess(PIPIT, config=users + "no_auth_user: guest") as server:
        guests = [Client(server.ready().port(), protocol=0, **{field: "x"}) for field in ("name", "jwt", "nkey")]
        equal([guest.flush() for guest in guests], [[]] * 3)
        reload(server, users)
        for guest in guests:
            until_closed(guest)


def test_a_second_connect_renames_nobody():
    text = f"""{HEAD} websocket {{ listen: "127.0.0.1:-1", no_tls: true, authorization {{ token: t, timeout: 60 }} }}
        authorization {{ timeout: 60, user: service, password: x
          auth_callout {{ issuer: {ISSUER.public}, auth_users: [ service ] }} }}"""
    with ServerProcess(PIPIT, config=text) as server:
        serve(server, "$G")
        client = WebClient(server.port("websocket clients"))
        equal(log_in(client, user="joe", name="good"), "PONG")
        equal(log_in(client, user="boss", name="bad"), REFUSED)


def test_a_reload_disconnects_the_clients_that_it_concerns():
    before = config("{ user: joe, password: x }")
    for binary in SERVERS:
        for after in (config("{ user: joe, password: x, proxy_required: true }"), before + "\nserver_tags: [ new ]"):
            with ServerProcess(binary, config=before) as server:
                serve(server)
                joe, ann = Client(server.port()), Client(server.port())
                equal([log_in(joe, user="joe", name="good"), log_in(ann, user="ann", name="good")], ["PONG"] * 2)
                reload(server, after)
                until_closed(joe)
                if binary == PIPIT and "server_tags" not in after:
                    equal(ann.flush(), [])


def test_refusals_are_announced_in_the_account_of_the_service():
    def conversation(binary):
        with ServerProcess(binary, config=config("{ user: joe, password: x, proxy_required: true }")) as server:
            serve(server)
            with NatsClient(server.port(), **AS_SERVICE) as audit:
                audit.subscribe("$SYS.ACCOUNT.CLIENT.AUTH.ERR")
                audit.flush()
                equal(answer(server, user="ann", name="good"), "PONG")
                told = []
                for user, name, reason in (("bob", "bad", "not today"), ("joe", "good", "proxy connection required")):
                    equal(answer(server, user=user, name=name, **{"pass": "canary"}), REFUSED)
                    text = audit.next().data
                    event = json.loads(text)
                    check(reason in event["reason"].lower() and b"canary" not in text, event)
                    told.append((event["type"], event["client"]["acc"], event["client"]["user"]))
                return told

    equal([user for _, _, user in told_alike(SERVERS, conversation)], ["bob", "joe"])


def test_the_password_of_an_mqtt_client_is_also_its_token_and_jwt():
    token = user_jwt(ISSUER, JOE)

    def conversation(binary):
        more = 'server_name: s, jetstream { store_dir: "@DIR@/js" }, mqtt { listen: "127.0.0.1:-1" }'
        with ServerProcess(binary, config=config(more=more)) as server:
            questions = serve(server)
            for password in (token, "plain"):
                fields = b"".join(len(text).to_bytes(2, "big") + text.encode() for text in ("i" * 128, "u", password))
                body = b"\0\4MQTT\4\xc2\0\0" + fields
                with connected(server.port("MQTT clients")) as device:
                    device.sendall(bytes([0x10, len(body) & 127 | 128, len(body) >> 7]) + body)
                    equal(device.recv(4), b"\x20\2\0\5")
            return [[asked["connect_opts"].get(name) for name in ("pass", "auth_token", "jwt")] for asked in questions]

    equal(told_alike(SERVERS, conversation), [[token] * 3, ["plain", "plain", None]])


if __name__ == "__main__":
    tap([(name[5:], case) for name, case in list(globals().items()) if name.startswith("test_")], at_once=4)
