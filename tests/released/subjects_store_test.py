#!/usr/bin/env python3
"""Proves that a stored message with a carriage return (CR) in its subject stops no reader, copy or outbox.

    subjects_store_test.py PIPIT [CASE...]

0.6.0 wrote store-2-subjects.tar.gz. Its stream CHAT has "before", "odd" and "after", of which "odd" has the subject
"chat.a<CR>1". SOURCED has CHAT as its source. The outbox has the same three on telemetry.*, then "long", whose subject
has 65,530 bytes, and "last".
"""
import contextlib
import http.client
import json
import sys
import tarfile
import tempfile
from pathlib import Path

from tests.leaf.joined import cases
from tests.support.jetstream_client import api, await_stream
from tests.support.nats_client import NatsClient
from tests.support.server_process import (
    PATIENCE_S,
    ServerProcess,
    Skipped,
    await_link_interest,
    beside_genuine,
    check,
    equal,
    tap,
    wait_until,
)

PIPIT = str(Path(sys.argv[1]).resolve())
READ = [(b"chat.a", b"before"), (b"chat.a%0D1", b"odd"), (b"chat.a", b"after")]
PORTS = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1"\n'
WEB = 'websocket { listen: "127.0.0.1:-1", no_tls: true, http_api: true }\n'
HUB = 'server_name: hub, leafnodes { listen: "127.0.0.1:-1" }\n'


@contextlib.contextmanager
def old_store(config, domain="hub"):
    with tempfile.TemporaryDirectory(prefix="pipit-released-") as folder:
        with tarfile.open(Path(__file__).with_name("store-2-subjects.tar.gz")) as tar:
            tar.extractall(folder)
        with ServerProcess(PIPIT, f'{PORTS}jetstream {{ store_dir: "{folder}/store", domain: {domain} }}\n{config}') as server:
            yield server.ready()


def new_hub(binary):
    return ServerProcess(binary, PORTS + HUB + 'jetstream { store_dir: "@DIR@/store", domain: hub }')


def genuine():
    servers = beside_genuine(PIPIT, 10)
    if len(servers) == 1:
        raise Skipped("it needs nats-server 2.10 or later")
    return servers[1]


def has_bare_return(message):
    return b"\r" in message.subject + message.reply + message.headers.replace(b"\r\n", b"")


def take(client, count):
    messages = [client.next() for _ in range(count)]
    equal([message for message in messages if has_bare_return(message)], [])
    return [(message.subject, message.data) for message in messages]


def consume(server, stream, count=3, **config):
    with NatsClient(server.port()) as client:
        inbox = f"deliver.{client.new_inbox().decode()}"
        client.subscribe(inbox)
        api(client, f"CONSUMER.CREATE.{stream}", stream_name=stream,
            config={"deliver_subject": inbox, "ack_policy": "none", **config})
        return take(client, count)


def history(server, count=3, **login):
    with NatsClient(server.port(), **login) as client:
        client.subscribe("$PIPIT.AFTER.0.chat.*")
        return take(client, count)


def test_readers_get_an_escaped_subject():
    with old_store(WEB + "history: [CHAT]") as server, NatsClient(server.port()) as client:
        for stream in "CHAT", "SOURCED":
            equal(consume(server, stream, filter_subject="chat.*"), READ)
            equal([subject for subject, _ in consume(server, stream, headers_only=True)], [subject for subject, _ in READ])
            answer = client.request(f"$JS.API.DIRECT.GET.{stream}", '{"seq": 2}')
            check(b"\r\nNats-Subject: chat.a%0D1\r\n" in answer.headers and not has_bare_return(answer), answer)
        equal(history(server), READ)
        older = json.loads(client.request("$PIPIT.BEFORE.9.9.chat.*").data)["messages"]
        equal(sorted(each["subject"] for each in older), ["chat.a", "chat.a", "chat.a%0D1"])
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port("websocket clients"),
                                                           timeout=PATIENCE_S)) as events:
            events.request("GET", "/sub/chat.*?stream=CHAT&last_event_id=0&format=named")
            lines = list(iter(events.getresponse().readline, b"data: after\n"))
        equal([line for line in lines if line.startswith(b"event: chat")], [b"event: %s\n" % name for name, _ in READ])


def test_matching_and_permissions_use_the_stored_subject():
    users = """authorization { users: [ { user: app, password: app }
      { user: ann, password: ann, permissions { subscribe { deny: ["chat.a"] } } } ] }, no_auth_user: app, history: [CHAT]"""
    with old_store(users) as server, NatsClient(server.port()) as client:
        client.request("chat.a%0D1", "new")
        equal(consume(server, "CHAT", 1, filter_subject="chat.a%0D1"), [(b"chat.a%0D1", b"new")])
        equal(history(server, 2, **{"user": "ann", "pass": "ann"}), [READ[1], (b"chat.a%0D1", b"new")])
        # An operator finds and deletes the message by its real subject and sequence.
        equal(api(client, "STREAM.MSG.GET.CHAT", seq=2)["message"]["subject"], "chat.a\r1")


def test_local_copies_store_an_escaped_subject():
    with old_store("") as server, NatsClient(server.port()) as client, NatsClient(server.port()) as listener:
        listener.subscribe("again.*")
        api(client, "STREAM.CREATE.MIRROR", name="MIRROR", mirror={"name": "CHAT", "filter_subject": "chat.*"})
        api(client, "STREAM.CREATE.SOURCE", name="SOURCE", sources=[{"name": "SOURCED"}],
            republish={"src": "chat.*", "dest": "again.{{wildcard(1)}}"})
        equal([subject for subject, _ in take(listener, 3)], [b"again.a", b"again.a%0D1", b"again.a"])
        client.request("chat.a", "new")
        for stream in "MIRROR", "SOURCE", "SOURCED":
            equal(consume(server, stream, 4), [*READ, (b"chat.a", b"new")])
        for stream in "MIRROR", "SOURCE":
            equal(api(client, f"STREAM.MSG.GET.{stream}", seq=2)["message"]["subject"], "chat.a%0D1")


def copies_across_a_link(hub):
    link = f'url: "nats://127.0.0.1:{hub.port("leafnode connections")}"'
    with (ServerProcess(PIPIT, f"""{PORTS}{WEB}server_name: front, history: [CHAT]
            jetstream {{ store_dir: "@DIR@/copies" }}, leafnodes {{ remotes: [ {{ {link}, rooms: true }} ] }}""") as front,
          ServerProcess(PIPIT, f"""{PORTS}server_name: edge, jetstream {{ store_dir: "@DIR@/store", domain: edge }}
            leafnodes {{ remotes: [ {{ {link} }} ] }}""") as edge, NatsClient(edge.ready().port()) as client):
        await_link_interest(edge, "chat.*")
        origin = {"name": "CHAT", "external": {"api": "$JS.hub.API"}}
        api(client, "STREAM.CREATE.MIRROR", name="MIRROR", mirror=origin)
        api(client, "STREAM.CREATE.SOURCE", name="SOURCE", sources=[origin])
        for stream in "MIRROR", "SOURCE":
            equal(consume(edge, stream), READ)
        wait_until(lambda: front.get("/healthz")[0] == 200)
        equal(history(front), READ)
        client.request("chat.a", "new")
        equal(history(front, 4), [*READ, (b"chat.a", b"new")])
        check("Leafnode connection closed" not in hub.read_log(), hub.read_log())


def test_a_front_and_an_edge_copy_from_a_pipit():
    with old_store(HUB) as hub:
        copies_across_a_link(hub)


def test_a_front_and_an_edge_copy_from_a_nats_server():
    with new_hub(genuine()) as hub, NatsClient(hub.ready().port()) as office:
        api(office, "STREAM.CREATE.CHAT", name="CHAT", subjects=["chat.*"])
        for subject, data in READ:
            office.request(subject.replace(b"%0D", b"\r"), data)
        copies_across_a_link(hub)


def outbox_sets_aside(binary):
    with new_hub(binary) as hub, NatsClient(hub.ready().port()) as office:
        api(office, "STREAM.CREATE.FLEET", name="FLEET", subjects=["telemetry.>"])
        remote = f'url: "nats://127.0.0.1:{hub.port("leafnode connections")}", outbox {{ subjects: ["telemetry.>"] }}'
        with old_store(f"server_name: van, leafnodes {{ remotes: [ {{ {remote} }} ] }}", "van") as edge:
            for stored in 4, 5:
                edge.wait_log("message 2 on telemetry.a%0D1, .*: its stored subject contains a carriage return")
                edge.wait_log(r"message 4 on telemetry\.x+\.\.\., .*: its protocol line would exceed 64 KiB")
                with NatsClient(edge.port()) as device:
                    device.request("telemetry.a%0D1", "new")
                await_stream(office, "FLEET", messages=stored)
                wait_until(lambda: edge.json("/leafz")["outboxes"][0]["messages"] == 2)
                check("Leafnode connection closed" not in edge.read_log(), edge.read_log())
                edge.stop()
                edge.launch()
                edge.ready()
        equal([data for _, data in consume(hub, "FLEET", 5)], [b"before", b"after", b"last", b"new", b"new"])


def test_an_outbox_for_a_pipit_sets_it_aside():
    outbox_sets_aside(PIPIT)


def test_an_outbox_for_a_nats_server_sets_it_aside():
    outbox_sets_aside(genuine())


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
