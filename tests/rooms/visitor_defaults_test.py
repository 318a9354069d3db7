#!/usr/bin/env python3
"""Proves that an OpenID user whose `publish` is restricted is confined without further keys, and that each key overrides its default.

    visitor_defaults_test.py PIPIT [CASE...]
"""
import contextlib
import json
import random
import signal

from tests.leaf.joined import PIPIT, cases, leaf_port, meet
from tests.rooms.public_providers import PUBLIC_PROVIDERS
from tests.rooms.shared_secret import ISSUER, SECRET, hs256_token
from tests.support.hostile_bytes import Visitor, is_readable
from tests.support.nats_client import NatsClient, header_block
from tests.support.seeds import choose_seed
from tests.support.server_process import Client, ServerProcess, WebClient, check, connected, equal, tap

PORTS = """listen: "127.0.0.1:-1", websocket { listen: "127.0.0.1:-1", no_tls: true, http_api: true }
server_name: site, mqtt { listen: "127.0.0.1:-1" }, leafnodes { listen: "127.0.0.1:-1" }
jetstream { store_dir: "@DIR@/store", streams: [ { name: CHAT, subjects: ["chat.>"], allow_rollup_hdrs: true } ] }
"""
RESTRICTED = 'publish: ["chat.>", "$JS.API.CONSUMER.>"]'
DESTINATIONS = {"_INBOX.x": True, "_INBOX_own.ann.1": True, "_INBOX_own.x": False, "_INBOX.ben.1": False, "doors.ann.1": False}
FORGED = header_block([(b"Pipit-User", b"mia")])
ROLLUP = header_block([(b"Nats-Rollup", b"all")])
CONFINED = {"sender": f"{ISSUER}#ann", "misdirects": False, "rolls up": False, "mqtt": False}
FREE = {"sender": "mia", "misdirects": True, "rolls up": True, "mqtt": True}


def provider(keys):
    return f'{{ issuer: "{ISSUER}", audience: chat, secret: "{SECRET}", {keys} }}'


def running(block, more="", defaults="", trust=False):
    app = f"{{ user: app, password: app, trust_sender_header: {json.dumps(trust)} }}"
    logins = f"authorization {{ timeout: 60, users: [ {app} ], {defaults}\nopenid {block} }}\n"
    return ServerProcess(PIPIT, PORTS + logins + more).ready()


def backend(server):
    return NatsClient(server.port(), user="app", **{"pass": "app"})


def page(server, token):
    client = WebClient(server.port("websocket clients"))
    client.send(f"CONNECT {json.dumps({'auth_token': token, 'headers': True, 'verbose': False})}")
    return client


def is_accepted(client, subject, headers=b"", reply=""):
    client.socket.sendall(NatsClient.frame(subject, b"", headers, reply))
    errors = client.flush()
    check(all("Permissions Violation" in error for error in errors), errors)
    return not errors


def abilities(server, token=None, subject="chat.a"):
    """What a user achieves beyond its permissions."""
    token = token or hs256_token()
    with backend(server) as reader, contextlib.closing(page(server, token)) as user:
        reader.subscribe(subject)
        check(is_accepted(user, subject, FORGED))
        found = {"sender": reader.next().headers.partition(b"Pipit-User: ")[2].strip().decode(),
                 "misdirects": is_accepted(user, subject, reply="doors.open"),
                 "rolls up": is_accepted(user, subject, ROLLUP)}
    fields = b"".join(len(text).to_bytes(2, "big") + text.encode() for text in ("lamp", "token", token))
    body = b"\x00\x04MQTT\x04\xc2\x00\x00" + fields
    with connected(server.port("MQTT clients")) as device:
        device.sendall(bytes([0x10, 128 + len(body) % 128, len(body) // 128]) + body)
        found["mqtt"] = {b"\x20\x02\x00\x00": True, b"\x20\x02\x00\x05": False}[device.recv(4)]
    return found


def test_restricted_publish_makes_a_visitor():
    for permissions, expected in ((RESTRICTED, CONFINED), ('publish { deny: "doors.>" }', CONFINED),
                                  ('subscribe: "_INBOX.>"', FREE), ('publish: ">"', FREE)):
        with running(provider(f"permissions {{ {permissions} }}")) as server:
            equal((permissions, abilities(server)), (permissions, expected))
            equal("can connect by MQTT" in server.wait_log("Server is ready").string, expected is FREE)


def test_each_key_overrides_its_default():
    for keys, reply, expected in (("visitor: false", "", {**FREE, "misdirects": False}),
                                  ("sender_header: false", "", {**CONFINED, "sender": ""}),
                                  ("connection_types: [WEBSOCKET, MQTT]", "", {**CONFINED, "mqtt": True}),
                                  ("", 'reply: "doors.*"', {**CONFINED, "misdirects": True})):
        with running(provider(f"permissions {{ {RESTRICTED}, {reply} }}, {keys}")) as server:
            equal((keys, abilities(server)), (keys, expected))
    with running(provider("visitor: true")) as server:
        equal(abilities(server), CONFINED)


def test_a_list_replaces_its_default():
    for reply, has_inbox in ('"doors.*"', False), ('["doors.*", "_INBOX.>"]', True):
        with running(provider(f"permissions {{ {RESTRICTED}, reply: {reply} }}")) as server:
            equal(is_accepted(page(server, hs256_token()), "chat.a", reply="_INBOX.x"), has_inbox)
    with running(provider(f"permissions {{ {RESTRICTED} }}, connection_types: [MQTT]")) as server:
        Client(server.port(), auth_token=hs256_token()).expect("-ERR 'Authorization Violation'")


def test_a_back_end_sets_the_sender_with_trust_or_without_sender_header():
    for keys, trust, is_kept in ("", False, False), ("", True, True), ("sender_header: false", False, True):
        with running(provider(f"permissions {{ {RESTRICTED} }}, {keys}"), trust=trust) as server, backend(server) as app:
            app.subscribe("chat.a")
            app.publish("chat.a", b"", FORGED)
            equal((keys, trust, app.next().headers == FORGED), (keys, trust, is_kept))


def test_only_a_user_who_is_no_visitor_has_durable_consumers():
    for keys in "", "visitor: false":
        with (running(provider(f"permissions {{ {RESTRICTED} }}, {keys}")) as server,
              NatsClient(server.port(), auth_token=hs256_token()) as user):
            request = json.dumps({"stream_name": "CHAT", "config": {"durable_name": "work"}})
            answer = json.loads(user.request("$JS.API.CONSUMER.CREATE.CHAT.work", request).data)
            equal((keys, "error" in answer), (keys, not keys))


def test_default_permissions_count():
    with running(provider(""), defaults=f"default_permissions {{ {RESTRICTED} }}") as server:
        equal(abilities(server), CONFINED)


def test_a_reload_of_an_account_makes_visitors():
    accounts = 'accounts { A { users: [ { user: a, password: a, permissions {} } ], default_permissions { subscribe: ">" } } }'
    with running(provider('account: "{{claim(in)}}"'), accounts) as server:
        token = hs256_token(**{"in": "A"})
        check(is_accepted(before := Client(server.port(), auth_token=token, protocol=0), "chat.a", reply="doors.open"))
        server.config.write_text(server.config.read_text().replace('subscribe: ">"', RESTRICTED))
        server.send(signal.SIGHUP)
        server.wait_log("The client must log in again")
        before.close()
        check(not is_accepted(Client(server.port(), auth_token=token, protocol=0), "chat.a", reply="doors.open"))
        with NatsClient(server.port(), user="a", **{"pass": "a"}) as other:
            other.subscribe("chat.a")
            other.publish("chat.a", b"", FORGED)
            equal(other.next().headers, b"")


def test_a_visitor_is_no_leaf_node():
    for keys, logged in (("", "connection_types of its openid block lack LEAFNODE"),
                         ("visitor: false", "Leafnode connection created")):
        with running(provider(f"permissions {{ {RESTRICTED} }}, {keys}")) as server:
            remote = f'url: "nats://token:{hs256_token()}@127.0.0.1:{leaf_port(server)}"'
            with ServerProcess(PIPIT, f'listen: "127.0.0.1:-1", leafnodes {{ remotes [ {{ {remote} }} ] }}'):
                server.wait_log(logged)


def test_replies_and_consumers_reach_only_readable_inboxes():
    block = provider(f'permissions {{ {RESTRICTED}, subscribe {{ allow: ["chat.>", "_INBOX.>", "*.ann.>"], deny: "*.ben.>" }} }}')
    with running(block) as hub:
        edge_config = f"""listen: "127.0.0.1:-1", authorization {{ users: [ {{ user: app, password: app }} ], openid {block} }}
            leafnodes {{ remotes [ {{ url: "nats://app:app@127.0.0.1:{leaf_port(hub)}" }} ] }}"""
        with ServerProcess(PIPIT, edge_config).ready() as edge:
            meet(backend(hub), backend(edge))
            for server in hub, edge:
                user = Client(server.port(), auth_token=hs256_token(), protocol=0)
                equal([is_accepted(user, "chat.a", reply=reply) for reply in DESTINATIONS], list(DESTINATIONS.values()))
        with NatsClient(hub.port(), auth_token=hs256_token()) as user:
            def creates(**config):
                request = json.dumps({"stream_name": "CHAT", "config": {"ack_policy": "none", **config}})
                return "error" not in json.loads(user.request("$JS.API.CONSUMER.CREATE.CHAT", request).data)

            equal([creates(deliver_subject=subject) for subject in DESTINATIONS], list(DESTINATIONS.values()))


def test_the_manuals_configurations_withstand_a_hostile_visitor():
    rng = random.Random(choose_seed())
    for name, public in PUBLIC_PROVIDERS.items():
        block, subject, token = public.block(ISSUER, "chat"), public.subject_under("chat"), public.token(ISSUER)
        check("sender_header" not in block and "reply" not in block, name)
        with running(block) as server, backend(server) as reader:
            equal((name, abilities(server, token, subject)), (name, {**CONFINED, "sender": f"{ISSUER}#a"}))
            reader.subscribe("chat.>")
            ports = {"nats": server.port(), "websocket": server.port("websocket clients"), "mqtt": server.port("MQTT clients")}
            visitor = Visitor(rng, ports, token, websocket_share=0.9)
            for _ in range(60):
                visitor.attempt(subject.rpartition(".")[0])
            check(is_accepted(page(server, token), subject, reply="_INBOX.a.last"), name)
            while (message := reader.next()).reply != b"_INBOX.a.last":
                check(is_readable(message) and f"Pipit-User: {ISSUER}#a\r\n".encode() in message.headers, name, message)


tap(cases(globals()), at_once=2)
