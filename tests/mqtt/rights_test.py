#!/usr/bin/env python3
"""Who may come by MQTT, and what they may do: passwords, tokens, certificates, accounts, permissions; TLS and WebSocket.

rights_test.py PIPIT [CASE]
"""

import contextlib
import json
import re
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from tests.mqtt.device import PUBREL, Device
from tests.support.nats_client import NatsClient
from tests.support.nkeys import account_jwt, jwt, key, user_jwt
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, WebSocket, check, equal, tap, wait_until

PIPIT = str(Path(sys.argv[1]).resolve())
LISTEN = 'listen: 127.0.0.1:-1\nhttp: 127.0.0.1:-1\njetstream { store_dir: "@DIR@/js", max_mem: 64M, max_file: 1G }\n'
USERS = """
accounts {
  HOME: { jetstream: enabled, users: [
    { user: hub, password: hub }
    { user: lamp, password: lamp, permissions { publish: [ "out.>", "home.in" ], subscribe: [ "in.>", "home.in" ] } }
    { user: spy, password: spy, permissions { subscribe { allow: [ "ok.*" ], deny: [ "ok.secret" ] } } }
    { user: web, password: web, allowed_connection_types: [ "MQTT_WS" ] } ] }
  OTHER: { jetstream: enabled, users: [ { user: other, password: other } ] }
}
websocket { listen: 127.0.0.1:-1, no_tls: true }
mqtt { listen: 127.0.0.1:-1, no_auth_user: hub }
"""


def server(config):
    return ServerProcess(PIPIT, config=LISTEN + config).ready()


def device(home, *args, **more):
    return Device(home.port("MQTT clients"), *args, **more)


def case_passwords():
    with server("mqtt { listen: 127.0.0.1:-1 }\nauthorization { user: joe, password: secret }") as home:
        equal(device(home, "a", user="joe", password="secret").waiting(), [])
        for user, password in (("joe", "wrong"), ("jim", "secret"), (None, None), ("joe", None)):
            device(home, "Kitchen", user=user, password=password, expect=5)
            device(home, "Kitchen", version=5, user=user, password=password, expect=0x87)
        home.wait_log(r'127.0.0.1:\d+ - mid:\d+ - authentication error - Client ID "Kitchen", User "joe"')


def case_tokens():
    with server('mqtt { listen: 127.0.0.1:-1, authorization { token: "t0ken" } }') as home:
        equal(device(home, user="any", password="t0ken").waiting(), [])
        device(home, user="any", password="other", expect=5)
        NatsClient(home.port()).flush()  # its login is its own


def case_a_user_name_that_is_none():
    with server(USERS) as home:
        equal(device(home, "sdk", version=5, user="?SDK=Python&Version=1").waiting(), [])
        equal(device(home, "nobody").waiting(), [])
        device(home, user="hub", password="lamp", expect=5)
        device(home, user="web", password="web", expect=5)


def case_permissions():
    with server(USERS) as home:
        hub = device(home, "hub", version=5, user="hub", password="hub")
        lamp = device(home, "lamp", version=5, user="lamp", password="lamp")
        equal(lamp.subscribe("in/#", "secret/#", "home/in", qos=1), [1, 0x87, 1])
        old = device(home, "old lamp", user="lamp", password="lamp")
        equal(old.subscribe("in/#", "secret/#", qos=1), [1, 0x80])
        hub.subscribe("#")
        for topic in ("in", "in/1", "secret/1"):
            hub.publish(topic, "x", qos=1)
        equal([message.topic for message in lamp.waiting()], ["in/1"])
        hub.waiting()
        equal(lamp.publish("forbidden", "x", qos=1), 0x87)
        equal(old.publish("forbidden", "x", qos=1), 0)
        for _ in range(100):
            old.publish("forbidden", "x")
        equal(old.publish("out/1", "x", qos=2), 0)
        old.waiting()
        equal([message.topic for message in hub.waiting()], ["out/1"])
        home.wait_log(r"further violations by this client are not logged")


def case_a_session_of_another_user():
    with server(USERS) as home:
        first, hub = device(home, "same", clean=False, user="hub", password="hub"), device(home, "hub")
        first.subscribe("secret", "in/x", qos=2)
        for topic in ("secret", "in/x"):
            hub.publish(topic, "x", qos=2)
        secret, _ = first.next(acknowledge=False), first.next(acknowledge=False)
        device(home, "same", clean=False, user="lamp", password="lamp", expect=5)
        first.unsubscribe("secret")
        lamp = device(home, "same", clean=False, user="lamp", password="lamp")
        equal(lamp.expect(PUBREL), secret.packet_id.to_bytes(2, "big"))
        equal([message.topic for message in lamp.take(1)], ["in/x"])


def case_a_denied_subject_inside_a_wildcard():
    with server(USERS) as home:
        hub = device(home, "hub", user="hub", password="hub")
        for topic in ("ok/secret", "ok/known"):
            hub.publish(topic, "state", qos=1, retain=True)
        spy = device(home, "spy", user="spy", password="spy")
        equal(spy.subscribe("ok/+", qos=1), [1])
        for topic in ("ok/secret", "ok/known"):
            hub.publish(topic, "live", qos=1)
        equal([(m.topic, m.payload) for m in spy.waiting()], [("ok/known", b"state"), ("ok/known", b"live")])


def case_accounts():
    with server(USERS) as home:
        here = device(home, "same", clean=False, user="hub", password="hub")
        here.subscribe("#", qos=1)
        there = device(home, "same", clean=False, user="other", password="other")
        check(not there.session_present)
        equal(there.subscribe("#", qos=1), [1])
        there.publish("x", "there", qos=1, retain=True)
        here.publish("x", "here", qos=1, retain=True)
        equal([m.payload for m in here.take(1) + here.waiting()], [b"here"])
        equal([m.payload for m in there.take(1) + there.waiting()], [b"there"])


def case_topics_of_the_server():
    with server(USERS) as home:
        program = NatsClient(home.port(), user="hub", **{"pass": "hub"})
        made = program.request("$JS.API.STREAM.CREATE.X", b'{"name":"X","subjects":["x"]}')
        check(b'"error"' not in made.data, made)
        hub = device(home, "hub", version=5, user="hub", password="hub")
        equal(hub.publish("$JS/API/STREAM/DELETE/X", "", qos=1), 0x87)
        hub.publish("$MQTT/rmsgs/x", "x")
        equal(hub.publish("x", "the stream answers", qos=1, properties=[(8, "$MQTT/rmsgs/x")]), 0x87)
        hub.subscribe("traced")
        traced = ((0x26, ("Nats-Trace-Dest", "$MQTT.rmsgs.x")), (0x26, ("Nats-Trace-Only", "true")))
        hub.publish("traced", "x", qos=1, properties=traced)
        equal([message.properties for message in hub.waiting()], [traced])
        equal(hub.subscribe("$MQTT/#", "$JS/API/#", "$SYS/REQ/#", "$SYS/+", "$share/g/$SYS/#"), [0x87] * 5)
        check(b'"error"' not in program.request("$JS.API.STREAM.INFO.X").data)


def certificate(folder, name, *more):
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2", "-keyout",
         f"{folder}/{name}.key", "-out", f"{folder}/{name}.pem", "-subj", f"/CN={name}", *more],
        check=True, capture_output=True,
    )  # fmt: skip


def case_tls_and_certificates():
    with tempfile.TemporaryDirectory() as folder:
        certificate(folder, "server", "-addext", "subjectAltName=DNS:localhost")
        certificate(folder, "lamp", "-addext", "subjectAltName=email:lamp@home")
        files = f'cert_file: "{folder}/server.pem", key_file: "{folder}/server.key", timeout: 60'
        trust = ssl.create_default_context(cafile=f"{folder}/server.pem")

        def secure(line):
            return trust.wrap_socket(line, server_hostname="localhost")

        with server(f"mqtt {{ listen: 127.0.0.1:-1, tls {{ {files} }} }}") as home:
            equal(home.wait_log(r"Listening for MQTT clients on (\w+)")[1], "tls")
            lamp = device(home, "lamp", wrap=secure)
            lamp.subscribe("x", qos=1)
            lamp.publish("x", b"1" * 100_000, qos=1)
            equal(len(lamp.next().payload), 100_000)
            check("tls_version" in home.json("/connz")["connections"][0])
        users = (
            "authorization { users: [ { user: lamp@home, permissions { publish: lamp } }, { user: x, password: x } ] }"
        )
        mapped = (
            f'mqtt {{ listen: 127.0.0.1:-1, tls {{ {files}, ca_file: "{folder}/lamp.pem", verify_and_map: true }} }}'
        )
        with server(mapped + "\n" + users) as home:
            with contextlib.suppress(OSError):  # the handshake fails, or the first read
                nobody = device(home, "nobody", wrap=secure, user="x", password="x", expect=None)
                equal(nobody.read(), None)
            home.wait_log("TLS handshake error")
            trust.load_cert_chain(f"{folder}/lamp.pem", f"{folder}/lamp.key")
            lamp = device(home, "lamp", wrap=secure)
            equal(lamp.publish("lamp", "x", qos=1), 0)
            equal(home.json("/connz?auth=1")["connections"][0]["authorized_user"], "lamp@home")
        pages = mapped.replace("mqtt {", "websocket {")
        users = users.replace("password: x", "allowed_connection_types: [MQTT_WS]")
        for blocks in (("mqtt { listen: 127.0.0.1:-1 }", pages), (mapped, pages.replace("verify_and_map", "verify"))):
            with server("\n".join((*blocks, users))) as home:
                line = Page(home.port("websocket clients"), "mqtt", trust)
                page = device(home, "page", wrap=line, user="x")  # the name does not count
                equal(page.publish("lamp", "x", qos=1), 0)
                equal(home.json("/connz?auth=1")["connections"][0]["authorized_user"], "lamp@home")


def case_jwt():
    operator, account, user = key("O", 1), key("A", 2), key("U", 3)
    config = f"""
    operator: {jwt("operator", operator, operator.public)}
    resolver: MEMORY
    resolver_preload {{ {account.public}: {account_jwt(operator, account)} }}
    mqtt {{ listen: 127.0.0.1:-1 }}
    """
    with server(config) as home:
        equal(device(home, user="any", password=user_jwt(account, user, {"bearer_token": True})).waiting(), [])
        device(home, user="any", password=user_jwt(account, user), expect=5)  # MQTT cannot sign
        device(home, user="any", password="none", expect=5)


def case_limits_for_addresses_and_users():
    login = "mqtt { listen: 127.0.0.1:-1 }\nauthorization { user: joe, password: secret }"
    joe = {"user": "joe", "password": "secret"}
    with server("max_connections_per_address: 3\nmax_msgs_per_second: 50\n" + login) as home:
        first = [device(home, f"{number}", **joe) for number in range(3)]
        equal(device(home, expect=None, **joe).read(), None)
        first[0].subscribe("x")
        began = time.monotonic()
        for number in range(100):
            first[0].publish("x", b"%d" % number)
        equal(len(first[0].take(100)), 100)
        check(time.monotonic() - began > 0.5, time.monotonic() - began)
    with server("max_failed_logins_per_minute: 2\n" + login) as home:
        for code in (5, 5, 3):
            device(home, user="joe", password="guess", expect=code).close()


def case_who_subscribes_and_does_not_read_is_cut():
    with server("max_pending: 2MB\nmqtt { listen: 127.0.0.1:-1 }") as home:
        lamp = device(home, "lamp")
        for number in range(100):
            lamp.publish(f"r/{number}", b"x" * 2000, retain=True)
        equal(lamp.waiting(), [])  # the server has them all
        greedy = device(home, "greedy")
        greedy.send(b"\x82\x06\x00\x01\x00\x01#\x00" * 400)

        def reasons():
            return [each["reason"] for each in home.json("/connz?state=closed")["connections"]]

        wait_until(reasons)
        equal(reasons(), ["Slow Consumer (Pending Bytes)"])


def case_a_proxy_names_its_clients():
    def header(address):
        def send(line):
            line.sendall(f"PROXY TCP4 {address} 127.0.0.1 40000 1883\r\n".encode())
            return line

        return send

    rules = 'proxy_protocol: true, trusted_proxies: ["127.0.0.1"], max_connections_per_address: 2\n'
    with server(rules + "mqtt { listen: 127.0.0.1:-1 }") as home:
        kept = [device(home, f"lamp {number}", wrap=header("192.0.2.7")) for number in range(2)]
        equal(device(home, "lamp 3", expect=None, wrap=header("192.0.2.7")).read(), None)
        kept += [device(home, f"other {number}", wrap=header("192.0.2.8")) for number in range(2)]
        kept += [device(home, f"here {number}") for number in range(3)]  # a proxy itself has no limit
        addresses = {each["mqtt_client"]: each["ip"] for each in home.json("/connz")["connections"]}
        equal((addresses["lamp 0"], addresses["other 0"], addresses["here 0"]), ("192.0.2.7", "192.0.2.8", "127.0.0.1"))
        equal(device(home, "bad", expect=None, wrap=header("192.0.2.700")).read(), None)
        home.wait_log("Error reading PROXY protocol header")


class Page:
    """A browser's end of an MQTT connection."""

    def __init__(self, port, protocol, tls=None):
        self.line = WebSocket(port, [f"Sec-WebSocket-Protocol: {protocol}"], tls)

    def __call__(self, former):
        former.close()
        return self.line


def case_websocket():
    with server(USERS) as home:
        port = home.port("websocket clients")
        hub = device(home, "hub", user="hub", password="hub")
        hub.subscribe("page/#")
        for number, protocol in enumerate(("mqtt", "mqttv3.1", "x, mqtt")):
            page = device(home, f"page {number}", user="web", password="web", wrap=Page(port, protocol))
            page.subscribe("page/#", qos=1)
            page.publish("page/x", b"1" * 60_000, qos=1)
            equal([len(client.next().payload) for client in (page, hub)], [60_000] * 2)
            page.close()
        listed = home.json("/connz?state=any")["connections"]
        check(("mqtt", "page 1") in [(each["type"], each.get("mqtt_client")) for each in listed], listed)


def case_other_programs_on_the_port():
    with server("mqtt { listen: 127.0.0.1:-1 }") as home:
        for words in (b"GET / HTTP/1.1\r\nHost: x\r\n\r\n", b'CONNECT {"verbose":false}\r\nPING\r\n'):
            with socket.create_connection(("127.0.0.1", home.port("MQTT clients")), timeout=PATIENCE_S) as line:
                line.sendall(words)
                try:
                    equal(line.recv(100), b"")
                except ConnectionResetError:
                    pass
        home.wait_log(re.escape("this port is for MQTT clients"), 2)


def case_a_filter_brings_its_parent_only_to_users_who_may_read_it():
    """The filter "home/#" also matches the topic "home"."""
    users = """mqtt { listen: 127.0.0.1:-1 }, authorization { users: [ { user: all, password: x }
        { user: below, password: x, permissions { subscribe: [ "home.>" ] } }
        { user: denied, password: x, permissions { subscribe { deny: home } } } ] }"""
    with server(users) as home:
        writer = device(home, "writer", user="all", password="x")
        for topic in ("home", "home/a"):
            writer.publish(topic, "retained", qos=1, retain=True)
        for user, topics in (("all", ["home", "home/a"]), ("below", ["home/a"]), ("denied", ["home/a"])):
            reader = device(home, user, clean=False, user=user, password="x")
            equal(reader.subscribe("home/#", qos=1), [1])
            equal((user, [message.topic for message in reader.waiting()]), (user, topics))
            for away in (False, True):
                if away:
                    reader.goodbye()
                for topic in ("home", "home/a"):
                    writer.publish(topic, "new", qos=1)
                if away:
                    reader = device(home, user, clean=False, user=user, password="x")
                equal((user, [message.topic for message in reader.take(len(topics))]), (user, topics))
                equal(reader.waiting(), [])


def case_a_member_of_a_group_takes_no_share_of_a_parent_that_it_may_not_read():
    users = """mqtt { listen: 127.0.0.1:-1 }, authorization { users: [ { user: all, password: x }
        { user: below, password: x, permissions { subscribe: "home.>" } } ] }"""
    with server(users) as home:
        writer = device(home, "writer", user="all", password="x")
        reader, below = (device(home, user, clean=False, user=user, password="x") for user in ("all", "below"))
        for member in (reader, below):
            equal(member.subscribe("$share/group/home/#", qos=1), [1])
        for _ in range(2):
            for number in range(20):
                writer.publish("home", str(number), qos=1)
            equal([int(message.payload) for message in reader.take(20)], list(range(20)))
            below.goodbye()
            below = device(home, "below", clean=False, user="below", password="x")
            equal(below.waiting(), [])


def case_deny_rules_cover_the_copies_of_messages():
    users = """mqtt { listen: 127.0.0.1:-1, no_auth_user: all }
    authorization { users: [ { user: all, password: all }
      { user: guest, permissions { publish { deny: "doors.>" }, subscribe { deny: "doors.>" } } }
      { user: keeper, permissions { publish: "$MQTT.rmsgs.>" } } ] }"""
    with server(users) as home, NatsClient(home.port(), user="guest") as guest:
        stream = {"name": "HOME", "subjects": ["doors.code", "lamps.code"], "metadata": {"pipit.mqtt_ack": "true"}}
        NatsClient(home.port(), user="all", **{"pass": "all"}).request("$JS.API.STREAM.CREATE.HOME", json.dumps(stream))
        door = device(home, "door", clean=False)
        door.subscribe("+/code", qos=1)
        guest.subscribe("$MQTT.>")
        for topic in ("doors/code", "lamps/code"):
            device(home, "panel").publish(topic, topic, qos=1, retain=True)
        seen = set()
        while not {b"$MQTT.rmsgs.lamps.code", b"$MQTT.stream.HOME.lamps.code"} <= seen:
            message = guest.next()
            check(b"doors/code" not in message.data, message)
            seen.add(message.subject)
        writer = Client(home.port(), user="guest", protocol=0)
        for copy in ("msgs", "rmsgs", "stream.HOME"):
            subject = f"$MQTT.{copy}.doors.code"
            writer.send(f"PUB {subject} 4\r\nopen\r\nSUB {subject} 1")
            equal(writer.flush(), [f"-ERR 'Permissions Violation for {what} to \"{subject}\"'"
                                   for what in ("Publish", "Subscription")])
        keeper = Client(home.port(), user="keeper", protocol=0)
        keeper.send("PUB $MQTT.rmsgs.doors.code 0\r\n")
        equal(keeper.flush(), [])


def case_deny_rules_hide_sessions_and_unreleased_messages():
    users = """mqtt { listen: 127.0.0.1:-1, no_auth_user: guest }
    history: ["$MQTT_sess"]
    authorization { users: [ { user: all, password: x }
      { user: guest, password: x, permissions { subscribe { deny: "doors.code" } } }
      { user: listed, password: x, permissions { subscribe { allow: ["$MQTT.>", "_INBOX.>", "lamps.*"], deny: a } } } ] }"""
    with server(users) as home:
        trusted, guest, reader, listed = (NatsClient(home.port(), user=user, **{"pass": "x"})
                                          for user in ("all", "guest", "guest", "listed"))
        listed.subscribe("$MQTT.>")
        trusted.subscribe("$MQTT.>")
        guest.subscribe("$MQTT.>")
        lamp = device(home, "lamp", clean=False)
        lamp.subscribe("lamps/#", qos=2)
        shared = device(home, "shared", clean=False, user="all", password="x")
        shared.subscribe("$share/g/doors/#", qos=1)
        shared.goodbye()
        panel = device(home, "panel", clean=False)
        panel.publish("doors/code", "1234", qos=2)
        panel.publish("lamps/code", "on", qos=2, retain=True)
        equal([message.payload for message in lamp.take(1)], [b"on"])

        def subjects_until_the_copy(client):
            seen = []
            while b"$MQTT.rmsgs.lamps.code" not in seen:
                seen.append(client.next().subject)
            return seen

        seen = subjects_until_the_copy(trusted)
        check(all(any(each.startswith(kind) for each in seen) for kind in (b"$MQTT.sess.", b"$MQTT.qos2.in.")), seen)
        for client in guest, listed:
            equal([each for each in subjects_until_the_copy(client) if not each.endswith(b"msgs.lamps.code")], [])

        for user, gets_a_record in ("all", True), ("guest", False):
            with NatsClient(home.port(), user=user, **{"pass": "x"}) as client:
                page = client.request("$PIPIT.BEFORE.999.9.*.sess.*").data
                check((b"$MQTT.sess." in page) == gets_a_record, user, page)

        # A consumer delivers the records to an inbox, under their own subjects.
        config = {"deliver_subject": reader.new_inbox().decode(), "ack_policy": "none", "name": "spy"}
        made = trusted.request("$JS.API.CONSUMER.CREATE.$MQTT_sess.spy",
                               json.dumps({"stream_name": "$MQTT_sess", "config": config}))
        check(b'"error"' not in made.data, made)
        trusted.subscribe(config["deliver_subject"], 3)
        trusted.publish(config["deliver_subject"], "end")
        trusted.flush()
        equal(reader.next().data, b"end")


def main():
    cases = [(name[5:].replace("_", " "), case) for name, case in globals().items() if name.startswith("case_")]
    tap([(name, case) for name, case in cases if len(sys.argv) < 3 or sys.argv[2] in name], at_once=2)


if __name__ == "__main__":
    main()
