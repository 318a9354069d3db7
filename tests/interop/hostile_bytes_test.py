#!/usr/bin/env python3
"""Proves that every official client gets the next ordinary message, whatever bytes a visitor has sent before it.

    hostile_bytes_test.py PIPIT LIBNATS_READER [ROUNDS]

Visitors connect to an edge. Their messages take each path from there: direct, by an import, through a stream, history,
MQTT, server-sent events, an outbox, and a link to a Pipit or a nats-server, and back through a mirror.

A reader takes a URL and subjects. It prints "ready", and then for each message its subscription and either the payload,
if that begins with "ordinary", or "other". It answers requests, and prints "error" with the cause of any failure.
"""
import contextlib
import http.client
import os
import queue
import random
import subprocess
import sys
import tempfile
import threading
from functools import partial
from pathlib import Path

from tests.mqtt.device import Device
from tests.support.hostile_bytes import Visitor, basic_login
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.seeds import choose_seed
from tests.support.server_process import (
    PATIENCE_S,
    ServerProcess,
    Skipped,
    await_link_interest,
    beside_genuine,
    check,
    equal,
    tap,
)

PIPIT, LIBNATS_READER = sys.argv[1:3]
ROUNDS = int(sys.argv[3]) if len(sys.argv) > 3 else 120
READERS = Path(__file__).with_name("readers")
PYTHON = Path(__file__).parents[2] / "build/clients/bin/python"
APP = {"user": "app", "pass": "app"}
# The first subscription has the id 1, which a shifted field could name. No message is meant for it.
DECOY = "admin.commands"
HUB = """listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: hub, leafnodes { listen: "127.0.0.1:-1" }
jetstream { store_dir: "@DIR@/store", domain: hub }, authorization { users: [ { user: app, password: app } ] }"""
EDGE = """listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: edge, reactors: 2, mqtt { listen: "127.0.0.1:-1" }
websocket { listen: "127.0.0.1:-1", no_tls: true, http_api: true }
jetstream { store_dir: "@DIR@/store", domain: edge }
accounts {
  A { jetstream: enabled, history: [LOCAL], presence: ["local.*"], exports: [ { stream: "local.>" } ], users: [
    { user: app, password: app }, { user: named, password: named, sender_header: true }
    { user: bounded, password: bounded, permissions { reply: ["_INBOX.>"] } } ] }
  B { users: [ { user: other, password: other } ], imports: [ { stream: { account: A, subject: "local.>" }, prefix: of } ] }
}
leafnodes { remotes: [ { url: "nats://app:app@127.0.0.1:%d", account: A, outbox { subjects: ["fleet.>"] } } ] }"""


class Reader:
    """Checks the lines of one reader, which a thread takes from `lines`. Each subscription must get each ordinary message."""

    def __init__(self, name, lines, subscriptions):
        self.name, self.subscriptions, self.others = name, subscriptions, 0
        self._lines = queue.SimpleQueue()
        threading.Thread(target=self._read, args=(lines,), daemon=True).start()

    def _read(self, lines):
        try:
            for line in lines:
                self._lines.put(line.rstrip("\n"))
            self._lines.put("error the reader has ended")
        except (OSError, ValueError, AssertionError, AttributeError) as error:
            self._lines.put(f"error {error!r}")

    def expect(self, wanted, context):
        wanted = set(wanted)
        while wanted:
            try:
                line = self._lines.get(timeout=PATIENCE_S)
            except queue.Empty:
                line = "error timeout"
            if line in wanted:
                wanted.remove(line)
                continue
            is_other = line.endswith(" other") and not line.startswith((DECOY, "error"))
            check(is_other, self.name, "printed", line[:300], "instead of", wanted, "after", repr(context)[:600])
            self.others += 1


def official_readers(stack, commands, server, user, subjects, unchecked=()):
    readers = []
    for name, command in commands.items():
        url = f"nats://{user}:{user}@127.0.0.1:{server.port()}"
        process = stack.enter_context(subprocess.Popen([*command, url, DECOY, *subjects, *unchecked], text=True,
                                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        stack.callback(process.kill)
        readers.append(Reader(f"{name} on {subjects[0]}", process.stdout, subjects))
    for reader in readers:
        reader.expect(["ready"], "its start")
    return readers


def described(subscription, payload):
    return f"{subscription} {payload.decode() if payload.startswith(b'ordinary') else 'other'}"


def mqtt_reader(stack, edge, version, qos):
    device = stack.enter_context(contextlib.closing(Device(edge.port("MQTT clients"), f"reader{version}", version,
                                                           user="app", password="app")))
    device.subscribe("local/#", qos=qos)
    return Reader(f"MQTT {version}", (described("local", device.next().payload) for _ in iter(int, 1)), ["local"])


def event_reader(stack, edge, query):
    connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", edge.port("websocket clients"))))
    connection.request("GET", f"/sub/local.%3E?format=named{query}", headers={"Authorization": basic_login("app", "app")})
    response = connection.getresponse()
    equal(response.status, 200)

    def lines():
        for line in response:
            if line.startswith(b"event: "):
                check(min(line[:-1].decode()) >= " ", "the event name has a control character:", line)
            elif line.startswith(b"data: "):
                yield described("events", line[len(b"data: "):-1])
            else:
                check(line.startswith((b"id: ", b":", b"\n", b"retry: ")), "an unknown field:", line)

    return Reader(f"events{query}", lines(), ["events"])


def push(client, stream, **config):
    api(client, f"STREAM.CREATE.{stream}", name=stream, **config)
    api(client, f"CONSUMER.DURABLE.CREATE.{stream}.push", stream_name=stream,
        config={"durable_name": "push", "deliver_subject": f"pushed.{stream}", "ack_policy": "none"})


def visit(commands, hub_binary):
    if not hub_binary:
        raise Skipped("it needs nats-server 2.10 or later")
    with contextlib.ExitStack() as stack:
        hub = stack.enter_context(ServerProcess(hub_binary, HUB)).ready()
        office = stack.enter_context(NatsClient(hub.port(), **APP))
        push(office, "CHAT", subjects=["chat.>"])
        push(office, "FLEET", subjects=["fleet.>"])
        edge = stack.enter_context(ServerProcess(PIPIT, EDGE % hub.port("leafnode connections"))).ready()
        edge.wait_log("Outbox 'OUTBOX': ready")
        backend = stack.enter_context(NatsClient(edge.port(), **APP))
        await_link_interest(edge, "chat.>", "fleet.>")
        push(backend, "LOCAL", subjects=["local.>"])
        push(backend, "MIRROR", mirror={"name": "CHAT", "external": {"api": "$JS.hub.API"}})
        readers = [*official_readers(stack, commands, hub, "app", ["chat.>", "pushed.CHAT", "pushed.FLEET"]),
                   *official_readers(stack, commands, edge, "app",
                                     ["local.>", "pushed.LOCAL", "pushed.MIRROR", "$PIPIT.AFTER.0.local.>"],
                                     ["$PIPIT.PRESENCE.local.*"]),
                   *official_readers(stack, commands, edge, "other", ["of.local.>"]),
                   mqtt_reader(stack, edge, 4, 0), mqtt_reader(stack, edge, 5, 1),
                   event_reader(stack, edge, ""), event_reader(stack, edge, "&stream=LOCAL")]
        ports = {"nats": edge.port(), "websocket": edge.port("websocket clients"), "mqtt": edge.port("MQTT clients")}
        rng = random.Random(f"{choose_seed()} {hub_binary == PIPIT}")
        visitors = [Visitor(rng, ports, user, user) for user in ("named", "bounded")]
        for number in range(ROUNDS):
            sent = []
            for prefix in "local", "local", "chat", "fleet":
                visitor = rng.choice(visitors)
                visitor.attempt(prefix)
                sent.append(visitor.last)
            for prefix in "local", "chat", "fleet":
                backend.publish(f"{prefix}.lobby", f"ordinary {number}")
            backend.flush()
            for reader in readers:
                reader.expect([f"{each} ordinary {number}" for each in reader.subscriptions], sent)
            for server in hub, edge:
                check("Leafnode connection closed" not in server.read_log(), server.read_log()[-2000:], repr(sent)[:600])
        # A server that refused everything would also have passed so far.
        equal([reader.name for reader in readers if reader.others < ROUNDS // 10], [])


def main():
    if not (os.environ.get("PIPIT_TEST_GO") and PYTHON.exists()):
        print("1..0 # SKIP Go or nats-py is not installed")
        return
    with tempfile.TemporaryDirectory(prefix="pipit-readers-") as folder:
        subprocess.run(["go", "build", "-buildvcs=false", "-o", folder, "."], cwd=READERS, check=True)
        commands = {"nats.js": ["node", READERS / "reader.mjs"], "nats.go": [Path(folder) / "reader"],
                    "nats-py": [PYTHON, READERS / "reader.py"], "nats.c": [LIBNATS_READER]}
        genuine = beside_genuine(PIPIT, 10)[1:]
        tap([("with a Pipit hub", partial(visit, commands, PIPIT)),
             ("with a nats-server hub", partial(visit, commands, genuine[0] if genuine else None))], at_once=2)


if __name__ == "__main__":
    main()
