#!/usr/bin/env python3
"""Proves which OpenID tokens log in and by which protocols, what a rejection says, and when it counts as a failed login.

    visitor_logins_test.py PIPIT [CASE...]
"""
import signal
import subprocess

from tests.leaf.joined import cases
from tests.rooms.shared_secret import SECRET, hs256_token
from tests.server.openid_test import EC, ED, ISSUER, KEYS, PIPIT, REFUSED, RSA, first_answer, publish_keys
from tests.support.server_process import Client, ServerProcess, WebClient, WebSocket, check, equal, tap, wait_until
from tests.support.web_server import WebServer, send

MQTT = 'server_name: site, mqtt { listen: "127.0.0.1:-1" }, jetstream { store_dir: "@DIR@/store" }'


def running(openid="", more=""):
    return ServerProcess(PIPIT, f"""listen: "127.0.0.1:-1", websocket {{ listen: "127.0.0.1:-1", no_tls: true }}
authorization {{ openid {{ issuer: "{ISSUER}", audience: chat, secret: "{SECRET}", {openid} }} }}
{more}""").ready()


def token(secret=SECRET, **claims):
    return hs256_token(secret.encode(), **{"iss": ISSUER, **claims})


def test_connection_types_keep_pages_from_mqtt():
    fields = b"".join(len(text).to_bytes(2, "big") + text.encode() for text in ("door-1", "ann", token()))
    body = b"\x00\x04MQTT\x04\xc2\x00\x00" + fields
    for keys, code in ("", 0), ("connection_types: [websocket]", 5):
        with running(keys, MQTT) as server:
            port = server.port("websocket clients")
            page = WebSocket(port, ["Sec-WebSocket-Protocol: mqtt"], path="/mqtt")
            page.sendall(bytes([0x10, 128 + len(body) % 128, len(body) // 128]) + body)
            equal(page.recv(4), bytes([0x20, 2, 0, code]))
            equal(WebClient(port, auth_token=token()).flush(), [])
            found = server.wait_log("connection_types of its openid block lack MQTT_WS" if keys else "can connect by MQTT")
            equal("can connect by MQTT" in found.string, not keys)
    with running() as server:
        check("can connect by MQTT" not in server.wait_log("Server is ready").string)


def test_wrong_settings_are_named():
    with running("leeway: 1") as server:
        config = server.config.read_text()
        for keys, error in (("connection_types: [WEB]", "connection type"), ("audience_claims: []", "must list"),
                            ("max_bytes_per_second: -2", "must be between")):
            server.config.write_text(config.replace("leeway: 1", keys))
            result = subprocess.run([PIPIT, "-t", "-c", server.config], capture_output=True, text=True, check=False)
            check(result.returncode != 0 and error in result.stderr, result)


def test_the_first_audience_claim_decides():
    with running("audience_claims: [aud, client_id, azp]") as server, running() as usual:
        for claims, answer in (({"aud": "chat", "azp": "shop"}, "PONG"), ({"client_id": "chat"}, "PONG"),
                               ({"azp": "chat"}, "PONG"), ({}, REFUSED), ({"aud": "shop", "azp": "chat"}, REFUSED),
                               ({"aud": [], "azp": "chat"}, REFUSED), ({"client_id": {}, "azp": "chat"}, REFUSED)):
            equal((claims, first_answer(server.port(), token(**{"aud": None, **claims}))), (claims, answer))
        equal(first_answer(usual.port(), token(aud=None, azp="chat")), REFUSED)


def test_a_wrong_claim_is_named():
    with running('permissions { publish { allow: "a.{{claim(rooms)}}", deny: "a.{{claim(muted)}}" } }') as server:
        def error_for(**claims):
            return WebClient(server.port("websocket clients"), auth_token=token(**claims)).line()

        for claims, cause in (({"aud": None}, 'no claim "aud"'), ({"aud": {}}, '"aud" must be a string'),
                              ({"aud": "shop"}, "another audience"), ({"exp": None}, 'no claim "exp"'),
                              ({"exp": "soon"}, '"exp" must be a number'), ({"nbf": "now"}, '"nbf" must be a number'),
                              ({"sub": None}, 'no claim "sub"'), ({"sub": ["a", "b"]}, '"sub" must be a single'),
                              ({}, 'no claim "muted"')):
            error = error_for(**claims)
            check(error.startswith(REFUSED[:-1] + ": token: ") and cause in error and "chat" not in error, error)
            server.wait_log(cause)
            equal([error_for(secret="forged", **claims), first_answer(server.port(), token(**claims))], [REFUSED] * 2)
        for name in "ann", "ben":
            equal(first_answer(server.port(), token(sub=name, muted=[])), "PONG")
        equal([error_for(exp=1), error_for(iss=None)], [REFUSED] * 2)
        log = server.wait_log('no claim "iss"').string
        equal(log.count('gets fewer permissions: the token has no claim "rooms"'), 1)


def test_a_wrong_claim_locks_nobody_out():
    with running(more="max_failed_logins_per_minute: 2") as server:
        for claims in [{"aud": "shop"}, {"sub": None}] * 5:
            equal(first_answer(server.port(), token(**claims)), REFUSED)
        equal(first_answer(server.port(), token()), "PONG")


def rotation(keys, forged):
    publish_keys(RSA, EC)
    with running(keys, "max_failed_logins_per_minute: 2") as server:
        port, current = server.port(), RSA.token()
        equal(first_answer(port, current), "PONG")
        publish_keys(RSA)
        server.config.write_text(server.config.read_text().replace(SECRET, SECRET[::-1]))
        server.send(signal.SIGHUP)
        # Without a key id, a login does not wait for another fetch of the keys.
        for stale in token(), EC.token({"kid": ""}):
            wait_until(lambda stale=stale: first_answer(port, stale) == REFUSED)
            equal([first_answer(port, stale) for _ in range(5)], [REFUSED] * 5)
        server.wait_log("the key that signed the token has been withdrawn")
        equal(Client(port, auth_token=current).flush(), [])
        wait_until(lambda: first_answer(port, forged) != REFUSED)
        check("failed logins" in first_answer(port, current).lower())


def test_withdrawn_keys_lock_nobody_out():
    bad_signature = EC.token(sub="eve").rpartition(".")[0] + "." + EC.token().rpartition(".")[2]
    for forged in bad_signature, ED.token():
        rotation(f'keys_file: "{KEYS}"', forged)
    with WebServer(lambda handler: send(handler, KEYS.read_bytes())) as web:
        rotation(f'keys_url: "{web.address}"', token("forged"))


tap(cases(globals()))
