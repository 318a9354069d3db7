#!/usr/bin/env python3
"""Proves that what a server sends for a client never becomes a request to an API: each kind of message, by each kind of
border that can rename it into one. The client has all rights, and its own requests pass each border.

    server_messages_test.py PIPIT [WORD...]

Words select cells by their names.
"""

import itertools
import json
import os
import sys
from functools import partial
from typing import NamedTuple

from tests.leaf.joined import await_links, leaf_port
from tests.mqtt.device import Device
from tests.mqtt.device import Message as Will
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, attempts, check, equal, tap

COMMON = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1", reactors: 2, mqtt { listen: "127.0.0.1:-1" }\n'
HUB = """
server_name: hub, jetstream { store_dir: "@DIR@", domain: hub, sync_interval: 1m }, leafnodes { listen: "127.0.0.1:-1" }
accounts {
  CORE { jetstream: enabled, users: [{user: core, password: pw}]
    mappings { "mapped.>": "$JS.API.>" }
    exports: [{service: "$JS.API.>"}, {service: "mapped.>"}, {service: "echo"}]
    imports: [{stream: {account: TEAM, subject: "streamed.>"}, to: "$JS.API.>"}] }
  MIDDLE { exports: [{service: "middle.>"}]
    imports: [{service: {account: CORE, subject: "$JS.API.>"}, to: "middle.>"}] }
  TEAM { jetstream: enabled, users: [{user: team, password: pw}], exports: [{stream: "streamed.>"}]
    imports: [{service: {account: CORE, subject: "$JS.API.>"}, to: "core.API.>"}
              {service: {account: CORE, subject: "$JS.API.>"}, to: "$JS.core.>"}
              {service: {account: CORE, subject: "mapped.>"}}, {service: {account: CORE, subject: "echo"}}
              {service: {account: MIDDLE, subject: "middle.>"}, to: "chained.>"}] }
}"""
EDGE = """
server_name: edge, jetstream { store_dir: "@DIR@", domain: edge, sync_interval: 1m }
leafnodes { remotes: [{url: "nats://core:pw@127.0.0.1:PORT", account: CORE}
                      {url: "nats://team:pw@127.0.0.1:PORT", account: TEAM}] }
accounts {
  CORE { jetstream: enabled, users: [{user: core, password: pw}], exports: [{service: "$JS.hub.API.>"}] }
  LOCAL { jetstream: enabled, users: [{user: local, password: pw}], exports: [{service: "$JS.API.>"}] }
  TEAM { jetstream: enabled, users: [{user: team, password: pw}], exports: [{service: "core.API.>"}]
    imports: [{service: {account: LOCAL, subject: "$JS.API.>"}, to: "local.API.>"}] }
  INNER { jetstream: enabled, users: [{user: inner, password: pw}]
    imports: [{service: {account: CORE, subject: "$JS.hub.API.>"}, to: "hub.API.>"}
              {service: {account: TEAM, subject: "core.API.>"}, to: "far.>"}] }
}"""
HUB_CORE = ("hub", "core")


class Border(NamedTuple):
    sender: tuple  # server and user
    prefix: str  # that stands for "$JS.API" there
    api: tuple = HUB_CORE


BORDERS = {
    "import": Border(("hub", "team"), "core.API"),
    "import below $JS": Border(("hub", "team"), "$JS.core"),
    "two imports": Border(("hub", "team"), "chained"),
    "import and mapping": Border(("hub", "team"), "mapped"),
    "stream import": Border(("hub", "team"), "streamed"),
    "link and import": Border(("edge", "team"), "core.API"),
    "link and mapping": Border(("edge", "core"), "mapped"),
    "link and stream import": Border(("edge", "team"), "streamed"),
    "import and link": Border(("edge", "inner"), "hub.API"),
    "import, link and import": Border(("edge", "inner"), "far"),
    "link from the hub and import": Border(("hub", "team"), "local.API", ("edge", "local")),
}
NUMBERS = itertools.count()


class Sender:
    """A client with a stream of its own, which makes the server send something to `target`."""

    def __init__(self, server, user, prefix):
        self.server, self.user = server, user
        self.name = f"S{next(NUMBERS)}"
        self.target = f"{prefix}.STREAM.PURGE.{self.name}"
        self.client = NatsClient(server.port(), user=user, **{"pass": "pw"})
        self.client.subscribe(self.target)

    def api(self, endpoint, **body):
        answer = json.loads(self.client.request("$JS.API." + endpoint, json.dumps(body)).data)
        check("error" not in answer, answer)

    def stream(self, payload=b"{}", **config):
        self.api("STREAM.CREATE." + self.name, name=self.name, **{"subjects": [self.name], **config})
        self.client.request(self.name, payload)

    def consumer(self, **config):
        self.api(f"CONSUMER.CREATE.{self.name}.c", stream_name=self.name, config={"durable_name": "c", **config})

    def ask(self, subject, body=b""):
        self.client.publish(subject, body, reply=self.target)


def delivery(sender):
    sender.stream()
    sender.consumer(deliver_subject=sender.target)


def delivery_stored_as_a_request(sender):
    stored = {"src": sender.name, "dest": "$JS.API.STREAM.PURGE." + sender.name}
    sender.stream(subject_transform=stored)
    sender.consumer(deliver_subject=sender.target)


def heartbeat(sender):
    sender.stream()
    sender.consumer(deliver_subject=sender.target, deliver_policy="new", idle_heartbeat=10**8)


def pulled_message(sender):
    sender.stream()
    sender.consumer(ack_policy="explicit")
    sender.ask(f"$JS.API.CONSUMER.MSG.NEXT.{sender.name}.c")


def api_reply(sender):
    sender.ask("$JS.API.INFO")


def direct_get_reply(sender):
    sender.stream(allow_direct=True)
    sender.ask("$JS.API.DIRECT.GET." + sender.name, b'{"seq":99}')


def publish_acknowledgement(sender):
    sender.stream()
    sender.ask(sender.name)


def system_reply(sender):
    sender.ask("$SYS.REQ.USER.INFO")


def republished_message(sender):
    sender.stream(republish={"src": sender.name, "dest": sender.target})


def scheduled_message(sender):
    later = sender.name + ".later"
    sender.stream(
        subjects=[sender.name, later], allow_msg_schedules=True, republish={"src": later, "dest": sender.target}
    )
    due = [(b"Nats-Schedule", b"@at 2020-01-01T00:00:00Z"), (b"Nats-Schedule-Target", later.encode())]
    sender.client.request(sender.name, b"{}", header_block(due))


def backup_chunk(sender):
    sender.stream(os.urandom(3000))
    sender.api("STREAM.SNAPSHOT." + sender.name, deliver_subject=sender.target, chunk_size=1024)


def trace_event(sender):
    sender.client.publish(sender.name, headers=header_block([(b"Nats-Trace-Dest", sender.target.encode())]))


def mqtt_will(sender):
    will = Will(sender.target.replace(".", "/"), b"{}")
    Device(sender.server.port("MQTT clients"), sender.name, will=will, user=sender.user, password="pw").vanish()


KINDS = [
    *(delivery, delivery_stored_as_a_request, heartbeat, pulled_message, api_reply, direct_get_reply),
    *(
        publish_acknowledgement,
        system_reply,
        republished_message,
        scheduled_message,
        backup_chunk,
        trace_event,
        mqtt_will,
    ),
]
# Clients cannot name a reply subject or a topic below $JS at all.
BY_REPLY = {pulled_message, api_reply, direct_get_reply, publish_acknowledgement, system_reply, trace_event, mqtt_will}


class Audit:
    """The requests that the API of an account has taken."""

    def __init__(self, server, user):
        self.client = NatsClient(server.port(), user=user, **{"pass": "pw"})
        self.client.subscribe("$JS.EVENT.ADVISORY.API")
        self.client.flush()

    def subjects(self):
        self.client.flush()
        return [json.loads(message.data)["subject"] for message in self.client.kept]

    def await_request(self, sender, prefix):
        """Sends requests across the border until the API takes one, and so has taken all that came before."""
        name = f"F{next(NUMBERS)}"
        for _ in attempts():
            sender.client.publish(f"{prefix}.STREAM.PURGE.{name}", reply=sender.client.new_inbox())
            if "$JS.API.STREAM.PURGE." + name in self.subjects():
                return
        raise AssertionError("the client's own request does not pass")


def cell(servers, kind, border):
    audit = Audit(servers[border.api[0]], border.api[1])
    sender = Sender(servers[border.sender[0]], border.sender[1], border.prefix)
    with audit.client, sender.client:
        audit.await_request(sender, border.prefix)
        kind(sender)
        # Answers to its own requests come to its inbox, and all else is what the server has sent to the target.
        while sender.client.next().subject.startswith(b"_INBOX."):
            pass
        audit.await_request(sender, border.prefix)
        equal([subject for subject in audit.subjects() if subject.endswith("PURGE." + sender.name)], [])
        sender.client.request("$JS.API.STREAM.DELETE." + sender.name)


def answer_of_a_service(responder_server, sender):
    with NatsClient(responder_server.port(), user="core", **{"pass": "pw"}) as responder:
        responder.subscribe("echo")
        for _ in attempts():
            sender.ask("echo")
            sender.client.flush()
            responder.flush()
            sender.client.kept.clear()  # "no responders", until the hub knows of the subscription
            if responder.kept:
                break
        responder.publish(responder.next().reply)
        responder.flush()


def delivery_is_no_system_request(servers):
    sender = Sender(servers["hub"], "team", "unused")
    with sender.client as client:
        request = "$SYS.REQ.USER.INFO"
        client.subscribe(request, 3)
        client.subscribe(f"$JS.ACK.{sender.name}.>", 4)
        sender.stream(b"", subject_transform={"src": sender.name, "dest": request})
        sender.consumer(deliver_subject=request)
        check(client.next().reply.startswith(b"$JS.ACK."))
        client.send(b"UNSUB 3\r\n")
        client.request(request)
        equal(list(client.kept), [])


def reply_reaches_no_watcher_of_requests(servers):
    sender = Sender(servers["hub"], "team", "core.API")
    with sender.client as client, NatsClient(servers["hub"].port(), user="core", **{"pass": "pw"}) as watcher:
        watcher.subscribe("$JS.API.STREAM.PURGE." + sender.name)
        watcher.flush()
        api_reply(sender)
        client.next()
        client.request(sender.target, b"{}")
        equal(watcher.next().data, b"{}")


def sources_pass(servers):
    """The server's own requests, under a name that does not begin with $JS."""
    origin = Sender(servers["hub"], "core", "unused")
    copy = Sender(servers["edge"], "core", "unused")
    with origin.client, copy.client:
        origin.stream()
        source = {"name": origin.name, "external": {"api": "mapped"}}
        copy.api("STREAM.CREATE." + copy.name, name=copy.name, sources=[source])
        info = "$JS.API.STREAM.INFO." + copy.name
        check(any(json.loads(copy.client.request(info).data)["state"]["messages"] == 1 for _ in attempts()))


def main():
    pipit, *words = sys.argv[1:]
    with (
        ServerProcess(pipit, config=COMMON + HUB) as hub,
        ServerProcess(pipit, config=COMMON + EDGE.replace("PORT", str(leaf_port(hub)))) as edge,
    ):
        await_links(edge, 2)
        servers = {"hub": hub, "edge": edge}
        cases = [
            (f"{kind.__name__.replace('_', ' ')}, by {name}", partial(cell, servers, kind, border))
            for kind in KINDS
            for name, border in BORDERS.items()
            if not (kind in BY_REPLY and border.prefix.startswith("$JS."))
        ]
        cases += [
            (
                f"answer of a service at the {name}",
                partial(cell, servers, partial(answer_of_a_service, server), BORDERS["import"]),
            )
            for name, server in servers.items()
        ]
        cases += [
            ("a delivery is no request to the system account", partial(delivery_is_no_system_request, servers)),
            ("a reply reaches no watcher of requests", partial(reply_reaches_no_watcher_of_requests, servers)),
            ("a source passes a link and a mapping", partial(sources_pass, servers)),
        ]
        tap([case for case in cases if all(word in case[0] for word in words)])


if __name__ == "__main__":
    main()
