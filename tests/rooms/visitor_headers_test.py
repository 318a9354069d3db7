#!/usr/bin/env python3
"""Proves that no JetStream header lets a visitor stop a stream, remove others' messages or learn their ids.

    visitor_headers_test.py PIPIT [CASE...]
"""
import json
import re
import sys
from pathlib import Path

from tests.leaf.joined import cases
from tests.rooms.site import CLUSTER, GENUINE, LISTENERS, PIPIT, Site
from tests.support.jetstream_client import api, await_stream
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, await_link_interest, check, equal, tap

BINARY = sys.argv[1]
RIGHTS = 'publish: ["chat.lobby", "alias", "imported", "own.*"], subscribe: ["_INBOX.>"]'
VISITORS = "named", "bounded"
USERS = f"""users: [ {{ user: app, password: app }}
  {{ user: named, password: app, sender_header: true, permissions {{ {RIGHTS} }} }}
  {{ user: bounded, password: app, permissions {{ {RIGHTS}, reply: ["_INBOX.>"] }} }} ]"""
LAST_ID = "Nats-Expected-Last-Msg-Id"
# The visitor's server denies the publish, or a Pipit stream with default settings answers with an error or stores it.
DENIED, ERROR, STORED = "denied", "error", "stored"
TABLE = {
    "Nats-Msg-Id: mine": STORED,
    "Nats-Expected-Stream: OTHER": ERROR,
    "Nats-Expected-Last-Sequence: 9999": ERROR,
    "Nats-Expected-Last-Subject-Sequence: 9999": ERROR,
    "Nats-Expected-Last-Subject-Sequence: 0|Nats-Expected-Last-Subject-Sequence-Subject: chat.private": DENIED,
    f"{LAST_ID}: wrong": ERROR,
    f"Pipit-Visitor:|{LAST_ID}: wrong": ERROR,
    f"Note: {LAST_ID}: wrong": STORED,
    "Nats-Rollup: all": DENIED,
    "Nats-Rollup: sub": ERROR,
    "Nats-Rollup: other": ERROR,
    "Nats-TTL: never": ERROR,
    "Nats-Incr: +1": ERROR,
    "Nats-Schedule: @at 2020-01-01T00:00:00Z|Nats-Schedule-Target: _INBOX.a": ERROR,
    "Nats-Schedule-Next: purge|Nats-Scheduler: chat.private": DENIED,
    "Nats-Schedule-Source: chat.private": DENIED,
    "Nats-Schedule-TTL: 1s|Nats-Schedule-Rollup: sub|Nats-Schedule-Time-Zone: UTC": STORED,
    "Nats-Batch-Id: a|Nats-Batch-Sequence: 1|Nats-Batch-Commit: 1": ERROR,
    "Nats-Required-Api-Level: 9999": STORED,
    "Nats-Marker-Reason: Purge": STORED,
    "Nats-Stream-Source: OTHER 9999": ERROR,
    "Pipit-Outbox: edge-9999-1": STORED,
}


def block(lines):
    return ("NATS/1.0|" + lines + "||").replace("|", "\r\n").encode()


def attempt(client, lines, subject="chat.lobby", reply=""):
    """Returns the outcome of a publish, and the text of the answer."""
    client.publish(subject, "hello", block(lines), reply or client.new_inbox())
    try:
        text = client.next().data.decode()
    except AssertionError as error:
        check("Permissions Violation" in str(error), error)
        return DENIED, str(error)
    return ERROR if "error" in json.loads(text) else STORED, text


def login(server, user):
    return NatsClient(server.port(), **{"user": user, "pass": "app"})


def start_edge(site, port, name="edge", accounts=f"A {{ jetstream: enabled, {USERS} }}"):
    edge = site.enter_context(ServerProcess(BINARY, f"""{LISTENERS}server_name: {name}, reactors: 2
jetstream {{ store_dir: "@DIR@/store" }}
accounts {{ {accounts} }}
leafnodes {{ listen: "127.0.0.1:-1", remotes: [
  {{ url: "nats://app:app@127.0.0.1:{port}", account: A, deny_exports: [own.denied] }} ] }}""")).ready()
    await_link_interest(edge, "chat.*")
    return edge


def try_table(server, office, hub):
    backend, count = login(server, "app"), 0
    for user in VISITORS:
        visitor = login(server, user)
        for lines, expected in TABLE.items():
            count += 1
            equal(attempt(backend, f"Nats-Msg-Id: secret-{count}", "chat.private")[0], STORED)
            outcome, text = attempt(visitor, lines)
            if hub == PIPIT:
                equal((user, lines, outcome), (user, lines, expected))
            else:  # what nats-server stores depends on its version
                equal((lines, outcome == DENIED), (lines, expected == DENIED or (hub == CLUSTER and LAST_ID in lines)))
            check(hub == GENUINE or "secret" not in text, lines, text)
        backend.subscribe("chat.lobby")
        equal(attempt(visitor, f"Nats-Msg-Id: {user}|Pipit-Outbox: edge-9999-1")[0], STORED)
        check(b"Pipit-Outbox" not in backend.next().headers)
        backend = login(server, "app")
        equal(attempt(visitor, f"{LAST_ID}: {user}")[0], DENIED if hub == CLUSTER else STORED)
        equal(attempt(visitor, "A: b", reply="_INBOX.a.$OB-D1.10.fail.1.0.$FI")[0], DENIED)
    equal(attempt(backend, "Nats-Msg-Id: last", "chat.private")[0], STORED)
    equal(attempt(backend, f"{LAST_ID}: last", "chat.private")[0], STORED)
    state = api(office, "STREAM.INFO.CHAT", {"subjects_filter": "chat.private"})["state"]
    equal(state["subjects"], {"chat.private": count + 2})


def test_the_table_has_every_header():
    source = (Path(__file__).parents[2] / "jetstream/formats/publish_headers.cc").read_text()
    names = re.findall(r'"(.*?)"', re.search(r"kHeaderNames\[\] = \{(.*?)\}", source, re.DOTALL)[1])
    check(names)
    equal([name for name in names if f"Nats-{name}:" not in "".join(TABLE)], [])


def test_a_local_stream():
    jetstream = 'jetstream { store_dir: "@DIR@/store", streams: [ { name: CHAT, subjects: ["chat.*"] } ] }'
    with ServerProcess(BINARY, f"{LISTENERS}{jetstream}\nauthorization {{ {USERS} }}") as server:
        try_table(server.ready(), login(server, "app"), PIPIT)


def test_standalone_hubs():
    for hub in PIPIT, GENUINE:
        with Site(BINARY, hub) as site:
            try_table(start_edge(site, site.leaf_port()), site.backend, hub)


def mappings_and_imports_lead_to_the_cluster(site):
    edge = start_edge(site, site.leaf_port(), "importer", f"""A {{ exports: [ {{ service: chat.lobby }} ] }}
B {{ {USERS}, mappings {{ alias: imported }}
    imports: [ {{ service {{ account: A, subject: chat.lobby }}, to: imported }} ] }}""")
    for subject in "alias", "imported":
        outcome, text = attempt(login(edge, "bounded"), f"{LAST_ID}: wrong", subject)
        check(outcome == DENIED and LAST_ID in text, text)


def a_local_stream_works_beside_the_cluster(site, edge):
    """The cluster stores the republished messages, although its own last id differs."""
    site.backend.subscribe("own.denied")
    site.create_stream("COPY", subjects=["copy.*"])
    await_link_interest(edge, "copy.*")
    api(login(edge, "app"), "STREAM.CREATE.OWN",
        {"name": "OWN", "subjects": ["own.*"], "republish": {"src": "own.copied", "dest": "copy.a"}})
    visitor = login(edge, "bounded")
    equal(attempt(visitor, "Nats-Msg-Id: 1", "own.a")[0], STORED)
    equal(attempt(visitor, f"Nats-Msg-Id: 2|{LAST_ID}: 1", "own.denied")[0], STORED)
    equal(attempt(visitor, f"{LAST_ID}: 2", "own.copied")[0], STORED)
    await_stream(site.backend, "COPY", messages=1)


def a_second_link_drops_the_publish(site, edge):
    far = start_edge(site, edge.port("leafnode connections"), "far")
    for count, user in enumerate(VISITORS, 1):
        visitor = login(far, user)
        before = json.loads(visitor.request("chat.lobby").data)["seq"]
        visitor.publish("chat.lobby", "hello", block(f"{LAST_ID}: wrong"), visitor.new_inbox())
        edge.wait_log("could stop a stream of the cluster", count)
        equal(json.loads(visitor.request("chat.lobby").data)["seq"], before + 1)


def test_a_cluster():
    with Site(BINARY, CLUSTER) as site:
        front = site.front()
        await_link_interest(front, "chat.*")
        equal(attempt(front.page("ann"), f"{LAST_ID}: wrong")[0], DENIED)
        edge = start_edge(site, site.leaf_port())
        try_table(edge, site.backend, CLUSTER)
        mappings_and_imports_lead_to_the_cluster(site)
        a_local_stream_works_beside_the_cluster(site, edge)
        a_second_link_drops_the_publish(site, edge)


tap(cases(globals()))
