#!/usr/bin/env python3
"""Proves which bytes of subjects and headers the server refuses or removes, for visitors and for everybody.

    visitor_bytes_test.py PIPIT [CASE...]

tests/interop/hostile_bytes_test.py proves that the official clients can read what remains.
"""
import contextlib
import http.client
import json
import sys

from tests.leaf.joined import cases
from tests.mqtt.device import Device, Message
from tests.support.hostile_bytes import RESPONSE_TOPIC
from tests.support.jetstream_client import api, ask_api, await_stream
from tests.support.nats_client import NatsClient
from tests.support.server_process import (
    PATIENCE_S,
    Client,
    ServerProcess,
    await_link_interest,
    beside_genuine,
    check,
    equal,
    link_interest,
    tap,
    wait_until,
)

PIPIT = sys.argv[1]
VISITORS = "named", "bounded"
NOT_AUTHORIZED = 0x87
PORTS = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1"\n'
CONFIG = PORTS + """server_name: edge, mqtt { listen: "127.0.0.1:-1" }, jetstream { store_dir: "@DIR@/store", domain: edge }
presence: ["chat.*"]
authorization { users: [ { user: app, password: app }, { user: named, password: app, sender_header: true }
  { user: bounded, password: app, permissions { reply: ["_INBOX.>"] } } ] }
"""


def login(server, user, **connect):
    return NatsClient(server.port(), **{"user": user, "pass": "app"}, **connect)


def device(server, user, version=5, **connect):
    return Device(server.port("MQTT clients"), "", version, user=user, password="app", **connect)


def listener(server):
    client = login(server, "app")
    client.subscribe("chat.>")
    return client


def outcome(sender, reader, subject, reply=b"", headers=b""):
    """The error, or else the message as it arrives. The sender's connection has to stay usable."""
    sender.publish(subject, "odd", headers, reply)
    sender.publish("chat.next", "next")
    sender.publish(inbox := sender.new_inbox())
    error = None
    try:
        sender.answer(inbox)
    except AssertionError as refusal:
        error = str(refusal)
        sender.answer(inbox)
    arrived = []
    while (message := reader.next()).data != b"next":
        arrived.append(message)
    equal(len(arrived), 0 if error else 1)
    return error or arrived[0]


def test_nobody_publishes_a_carriage_return():
    with ServerProcess(PIPIT, CONFIG) as server, listener(server.ready()) as reader:
        for user in "app", *VISITORS:
            for headers in b"", b"NATS/1.0\r\nA: b\r\n\r\n":
                with login(server, user, pedantic=True) as sender:
                    equal(outcome(sender, reader, b"chat.a\r1", headers=headers),
                          r"""-ERR 'Permissions Violation for Publish to "chat.a\r1": the subject contains a carriage return'""")
                    equal(outcome(sender, reader, "chat.a", b"_INBOX.a\r", headers),
                          r"""-ERR 'Permissions Violation for Publish with Reply of "_INBOX.a\r": """
                          "the reply subject contains a carriage return'")


def test_only_visitors_need_portable_subjects():
    with ServerProcess(PIPIT, CONFIG) as server, listener(server.ready()) as reader:
        for user in "app", *VISITORS:
            with login(server, user) as sender:
                odd = [b"\x00", b"\x0b", b"\x0c", b"\x1f", b"\x7f", b"\xe9", b"\xc3", b"\xed\xa0\x80"]
                spaces = [text.encode() for text in "\x85\xa0\u2003\u2028\u3000\ufeff"]
                for subject, reply, is_refused in [
                        *((b"chat.a" + each, b"", True) for each in odd),
                        *((b"chat.a", b"_INBOX.a" + each, True) for each in odd + spaces),
                        *((b"chat.a" + each, b"", False) for each in spaces),
                        (b"chat.a", b"_INBOX." + b"x" * 4075, True),
                        (b"chat.a", b"_INBOX." + b"x" * 4000, False),
                        ("chat.zürich.東京.🐦".encode(), "_INBOX.zürich".encode(), False)]:
                    got = outcome(sender, reader, subject, reply)
                    if is_refused and user in VISITORS:
                        check(got.startswith("-ERR 'Permissions Violation for Publish") and "subject " in got, got)
                    else:
                        equal(got[:2], (subject, reply))


def test_a_visitor_keeps_only_readable_header_lines():
    with ServerProcess(PIPIT, CONFIG) as server, listener(server.ready()) as reader:
        for status, kept in [(b" 404 No Messages", True), (b" 100", True), (b" \xff", False), (b" 200 \xc3\xa9", False),
                             (b" 20", False), (b" 2000", False), (b" abc", False), (b" 200 a\x0bb", False), (b" ", False)]:
            block = b"NATS/1.0" + status + b"\r\nA: \xff\r\nB: \xc3\xa9\r\n\r\n"
            with login(server, "bounded") as visitor, login(server, "app") as backend:
                equal(outcome(visitor, reader, "chat.a", headers=block).headers,
                      b"NATS/1.0" + (status if kept else b"") + b"\r\nB: \xc3\xa9\r\n\r\n")
                equal(outcome(backend, reader, "chat.a", headers=block).headers, block)


def test_a_visitor_names_no_unreadable_subject_in_other_ways():
    with ServerProcess(PIPIT, CONFIG) as server, listener(server.ready()) as reader, login(server, "app") as watcher:
        api(watcher, "STREAM.CREATE.S", name="S")
        watcher.subscribe("$PIPIT.COUNT.chat.*")
        with login(server, "named") as named, login(server, "bounded") as bounded:
            check("Nats-Trace-Dest" in outcome(named, reader, "chat.a", headers=b"NATS/1.0\r\nNats-Trace-Dest: a\x0bb\r\n\r\n"))
            for config in {"deliver_subject": "_INBOX.a\x0bb"}, {"name": "a\x0bb"}:
                check("error" in ask_api(bounded, "CONSUMER.CREATE.S", stream_name="S", config=config), config)
            api(bounded, "CONSUMER.CREATE.S", stream_name="S", config={"name": "ab", "deliver_subject": "_INBOX.ab"})
            named.subscribe(b"chat.a\x0bb", 2)
            named.subscribe("chat.last", 3)
            for subject in iter(lambda: watcher.next().subject, b"$PIPIT.COUNT.chat.last"):
                check(b"\x0b" not in subject, subject)
            watcher.subscribe("$PIPIT.COUNT.chat.*", 3)
            for subject in iter(lambda: watcher.next().subject, b"$PIPIT.COUNT.chat.last"):
                check(b"\x0b" not in subject, subject)


def test_mqtt_topics_are_checked_as_subjects():
    with ServerProcess(PIPIT, CONFIG) as server, listener(server.ready()) as reader:
        for user in VISITORS:
            for version in 4, 5:
                with contextlib.closing(device(server, user, version)) as sender:
                    for qos in 0, 1, 2:
                        refusal = NOT_AUTHORIZED if version == 5 and qos > 0 else 0
                        for topic in "chat/a%0Bb", "chat/caf%E9", "chat/" + "x" * 65000:
                            equal(sender.publish(topic, "odd", qos, retain=True), refusal)
                        if version == 5:
                            equal(sender.publish("chat/a", "odd", qos, properties=[(RESPONSE_TOPIC, "_INBOX/a%0B")]), refusal)
                        equal(sender.publish("chat/a%0Db", "next", qos), 0)
                        equal(reader.next()[::3], (b"chat.a%0Db", b"next"))
            device(server, user, will=Message("chat/a%0Bb", b"odd")).vanish()
            device(server, user, will=Message("chat/a", b"odd"), will_properties=[(RESPONSE_TOPIC, "_INBOX/%E9")]).vanish()
        server.wait_log(r'Publish to "chat.a\\vb": the subject contains a control character or invalid UTF-8')
        with contextlib.closing(device(server, "app")) as sender:
            sender.subscribe("chat/#")
            equal(sender.waiting(), [])
            sender.publish("chat/caf%E9", "next")
            equal(reader.next()[::3], (b"chat.caf\xe9", b"next"))


def test_an_event_name_is_one_line():
    with (ServerProcess(PIPIT, PORTS + 'websocket { listen: "127.0.0.1:-1", no_tls: true, http_api: true }') as server,
          contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.ready().port("websocket clients"),
                                                        timeout=PATIENCE_S)) as events, NatsClient(server.port()) as sender):
        events.request("GET", "/sub/chat.*?format=named")
        response = events.getresponse()
        sender.publish(b"chat.\xc3\xa9\x0bid:1\xff", "odd")
        equal(next(line for line in response if line.startswith(b"event:")), "event: chat.é%0Bid:1%FF\n".encode())


@contextlib.contextmanager
def linked(hub_binary, remote="", user="app"):
    users = "{ user: app, password: app }" + (", { user: named, password: app, sender_header: true }" * (user == "named"))
    with ServerProcess(hub_binary, PORTS + f"""server_name: hub, jetstream {{ store_dir: "@DIR@/store", domain: hub }}
            leafnodes {{ listen: "127.0.0.1:-1" }}, authorization {{ users: [ {users} ] }}""") as hub:
        link = f'url: "nats://{user}:app@127.0.0.1:{hub.ready().port("leafnode connections")}"'
        with ServerProcess(PIPIT, CONFIG + f"leafnodes {{ remotes: [ {{ {link}, {remote} }} ] }}") as edge:
            yield hub, edge.ready()
            check("Leafnode connection closed" not in edge.read_log(), edge.read_log())


def test_a_link_carries_no_line_that_is_too_long():
    for binary in beside_genuine(PIPIT, 10):
        with linked(binary, 'outbox { subjects: ["fleet.>"] }') as (hub, edge), listener(hub) as office:
            api(office, "STREAM.CREATE.FLEET", name="FLEET", subjects=["fleet.>"])
            await_link_interest(edge, "chat.>")
            edge.wait_log("Outbox 'OUTBOX': ready")
            with contextlib.closing(device(edge, "app")) as sender:
                equal(sender.subscribe("other/" + "x" * 65520, "$share/" + "." * 32755 + "/other"), [0, 0])
                for prefix in "chat/", "fleet/":
                    for rest in "x" * 65520, "." * 32760, "x" * 65000:
                        equal(sender.publish(prefix + rest, "long", qos=1), 0)
                sender.publish("chat/" + "." * 33000, "long")
                sender.publish("chat/a", "long", properties=[(RESPONSE_TOPIC, "x" * 65535)])
                sender.publish("chat/a", "next")
                equal([len(office.next().subject) for _ in range(2)], [65005, len("chat.a")])
                await_stream(office, "FLEET", messages=1)
            edge.wait_log(r"is not announced: its protocol line would exceed 64 KiB", 2)
            edge.wait_log(r"on chat\.x+\.\.\. is not sent: its protocol line would exceed 64 KiB")
            wait_until(lambda: edge.json("/leafz")["outboxes"][0]["messages"] == 2)


def test_the_names_of_queue_groups_do_not_close_a_link():
    for binary in beside_genuine(PIPIT, 10):
        with linked(binary) as (hub, edge), listener(hub) as office, login(hub, "app") as visitor, login(edge, "app") as sender:
            for number in range(20):
                visitor.subscribe(f"chat.a {number}{'x' * 4000}", 10 + number)
            visitor.subscribe("last")
            await_link_interest(edge, "chat.>", "last")
            for data in "first", "second":
                sender.publish("chat.a", data)
                equal(office.next().data, data.encode())


def test_a_link_drops_a_carriage_return_and_stays_open():
    with ServerProcess(PIPIT, PORTS + 'leafnodes { listen: "127.0.0.1:-1" }') as hub, NatsClient(hub.ready().port()) as office:
        office.subscribe("chat.>")
        with contextlib.closing(Client(hub.port("leafnode connections"))) as link:
            link.send("CONNECT " + json.dumps({"name": "edge", "server_id": "edge", "headers": True}))
            link.send("LMSG chat.a\r1 3\r\nodd\r\nLMSG chat.a _INBOX.a\rb 3\r\nodd\r\nLS+ chat.q a\rb 1\r\nLMSG chat.a 4\r\nnext")
            equal(office.next().data, b"next")
            hub.wait_log("the reply subject contains a carriage return")
            equal([name for name in link_interest(hub) if "chat.q" in name], [])


def test_a_link_of_a_visitor_escapes_stored_subjects():
    with linked(PIPIT, user="named") as (hub, edge), login(edge, "app") as van, login(hub, "app") as office:
        api(van, "STREAM.CREATE.LOG", name="LOG", subjects=["log.*"])
        for subject in b"log.caf\xe9", "log.a\u3000b".encode(), b"log.last":
            van.request(subject, "x")
        await_link_interest(hub, "log.*")
        api(office, "STREAM.CREATE.COPY", name="COPY", mirror={"name": "LOG", "external": {"api": "$JS.edge.API"}})
        await_stream(office, "COPY", messages=3)
        equal(sorted(api(office, "STREAM.INFO.COPY", subjects_filter=">")["state"]["subjects"]),
              ["log.a\u3000b", "log.caf%E9", "log.last"])


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
