#!/usr/bin/env python3
"""Proves that an outbox brings every message to a stream of a genuine hub, in order, and says what keeps it from
that. outbox_once_test.py has outages in which messages could be doubled.

    outbox_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import base64
import contextlib
import json
import signal
import socket

from tests.leaf.external_test import JETSTREAM, JETSTREAM_HUB, add_stream, numbers, stored, wait_messages
from tests.leaf.joined import (
    BY_THE_LINE,
    JOINED,
    PIPIT,
    alone,
    await_links,
    cases,
    is_older,
    leaf_port,
    meet,
    spoke_config,
)
from tests.support.jetstream_client import api, await_stream
from tests.support.nats_client import NatsClient, header_block
from tests.support.nkeys import ACCOUNT_LIMITS, Key, account_jwt, jwt, user_jwt
from tests.support.server_process import IS_SANITIZED, ServerProcess, Skipped, attempts, check, equal, tap, wait_until

OUTBOX = ', outbox { subjects: ["telemetry.>"], max_bytes: 100M, max_age: "24h" }'
READY = "Outbox 'OUTBOX': ready"


def edge_config(line, outbox=OUTBOX):
    return spoke_config(line.port, outbox + BY_THE_LINE) + JETSTREAM.replace("DOMAIN", "edge")


@contextlib.contextmanager
def edge(outbox=OUTBOX, rights=None, rate=0, hub=JETSTREAM_HUB, binary=None, **stream):
    """A genuine hub with a stream for telemetry, and a Pipit with an outbox for it. `rights`: of the edge at the hub."""
    user = "{ user: edge, password: edge" + (f", permissions: {{ {rights} }} }}" if rights else " }")
    with alone(hub.replace("password: app }", "password: app }, " + user), binary, rate=rate) as (far, line):
        there = NatsClient(far.ready().port())
        add_stream(there, "telemetry", **{"subjects": ["telemetry.>"], **stream})
        with ServerProcess(PIPIT, config=edge_config(line, outbox).replace("app:app", "edge:edge")) as near:
            await_links(near)
            near.wait_log(READY)
            yield near, far, NatsClient(near.port()), there, line


def state(server):
    return server.json("/leafz")["outboxes"][0]


def cut(near, line):
    line.cut()
    for _ in attempts():
        if near.json("/leafz")["leafnodes"] == 0:
            return
    raise AssertionError("the link stays")


def kill(server):
    server.process.kill()
    server.process.wait()


def start(server):
    """Returns a client."""
    server.launch()
    server.wait_log(READY)
    return NatsClient(server.port())


def backlog(client, first, count, subjects=("telemetry.a",)):
    """As store(), but with one acknowledgement. The subjects take turns."""
    frames = (client.frame(subjects[n % len(subjects)], b"%d" % n) for n in range(first, first + count - 1))
    client.send(b"".join(frames))
    last = first + count - 1
    equal(json.loads(client.request(subjects[last % len(subjects)], b"%d" % last).data)["stream"], "OUTBOX")
    return last + 1


def watch(server):
    """A client that gets the events of outboxes."""
    client = NatsClient(server.port())
    client.subscribe("$JS.EVENT.ADVISORY.OUTBOX.>")
    client.flush()
    return client


def event(client):
    message = client.next()
    told = json.loads(message.data)
    equal(message.subject.decode(), f"$JS.EVENT.ADVISORY.OUTBOX.{told['event']}.OUTBOX")
    equal([told["server"], told["domain"]], ["spoke", "edge"])
    return told["event"]


def store(client, first, count, subject="telemetry.a"):
    client.subscribe("stored.*", 78)
    for number in range(first, first + count):
        client.publish(subject, b"%d" % number, reply=b"stored.%d" % number)
    answers = []
    for _ in range(count):
        message = client.next()
        told = json.loads(message.data)
        equal(told.get("stream"), "OUTBOX")
        answers.append(message.subject)
    equal(len(set(answers)), count)
    client.send(b"UNSUB 78\r\n")
    client.flush()
    equal(list(client.kept), [])
    return first + count


def reload(server, config):
    server.config.write_text(config.replace("@DIR@", str(server.folder)))
    server.send(signal.SIGHUP)


def wait_empty(client, but=0):
    await_stream(client, "OUTBOX", messages=but)


def wait_drained(client, count):
    """For backlogs that need a round trip per message. Under a sanitizer, each 200 messages get their own deadline."""
    for left in range(count, 0, -200) if IS_SANITIZED else ():
        wait_until(lambda left=left: api(client, "STREAM.INFO.OUTBOX")["state"]["messages"] < left)
    wait_empty(client)


def test_an_outage_of_the_hub():
    with edge() as (near, far, here, there, line):
        done = store(here, 0, 10)
        wait_empty(here)
        far.stop()
        near.wait_log("Leafnode connection closed")
        done = store(here, done, 1000)
        equal(api(here, "STREAM.INFO.OUTBOX")["state"]["messages"], 1000)
        far.launch()
        line.target = leaf_port(far)
        there = NatsClient(far.ready().port())
        wait_messages(there, "telemetry", done)
        wait_empty(here)
        equal(numbers(there, "telemetry"), list(range(done)))


def test_live_subscribers():
    """Those of the edge get messages at once. Over the line they travel for the stream only."""
    with edge() as (_, __, here, there, line):
        listener, far_listener = here, there
        listener.subscribe("telemetry.>", 3)
        far_listener.subscribe("telemetry.>", 3)
        meet(far_listener, here)
        line.freeze()
        here.publish("telemetry.x", b"at once")
        equal(here.next().data, b"at once")
        line.heal()
        equal(there.next().data, b"at once")
        # What the hub's clients publish stays there: it would come back else.
        there.publish("telemetry.y", b"there")
        equal(there.next().data, b"there")
        meet(here, there)
        equal([list(here.kept), list(there.kept)], [[], []])
        equal(wait_messages(there, "telemetry", 2)["state"]["messages"], 2)


def test_a_publish_right_after_the_first_start():
    with alone(JETSTREAM_HUB) as (_, line), ServerProcess(PIPIT, config=edge_config(line)) as near:
        store(NatsClient(near.port()), 0, 1)


def test_operator_mode():
    """The outbox does not wait for a client of its account."""
    operator, system, account, user = Key("O", 1), Key("A", 2), Key("A", 3), Key("U", 4)
    limits = {"limits": {**ACCOUNT_LIMITS, "mem_storage": -1, "disk_storage": -1, "streams": -1, "consumer": -1}}
    trust = f"""
    operator: {jwt("operator", operator, operator.public, {"system_account": system.public})}
    resolver: MEMORY
    resolver_preload {{
      {system.public}: {account_jwt(operator, system)}
      {account.public}: {account_jwt(operator, account, limits)}
    }}
    """
    with alone(JETSTREAM_HUB) as (far, line):
        there = NatsClient(far.ready().port())
        add_stream(there, "telemetry", subjects=["telemetry.>"])
        line.cut()
        with ServerProcess(PIPIT, config=edge_config(line, f"{OUTBOX}, account: {account.public}") + trust) as near:
            store(NatsClient(near.port(), jwt=user_jwt(account, user, {"bearer_token": True})), 0, 3)
            kill(near)
            near.launch()
            line.heal()
            wait_messages(there, "telemetry", 3)


def test_a_resolver_that_is_away():
    """The start waits for the accounts of all outboxes at once. With 2 s for each it would outlast the test."""
    operator, system = Key("O", 1), Key("A", 2)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        port = silent.getsockname()[1]
        remotes = [f'{{ url: "nats://127.0.0.1:{port}", account: {Key("A", 3 + n).public}{OUTBOX} }}' for n in range(35)]
        config = f"""
        listen: "127.0.0.1:-1", leafnodes {{ remotes [ {", ".join(remotes)} ] }}
        operator: {jwt("operator", operator, operator.public, {"system_account": system.public})}
        resolver: URL(http://127.0.0.1:{port}/)
        """
        with ServerProcess(PIPIT, config=config + JETSTREAM.replace("DOMAIN", "edge")) as near:
            near.ready()


def test_a_subject_without_a_stream():
    """More of its messages wait than the outbox reads ahead. Others pass, and it keeps its order."""
    with edge(subjects=["telemetry.a"]) as (near, _, here, there, __):
        events = watch(near)
        done = backlog(here, 0, 9000, ["telemetry.b"])
        store(here, 0, 5)
        wait_messages(there, "telemetry", 5)
        near.wait_log("the hub has no stream for the subject telemetry.b")
        equal(event(events), "NO_STREAM")
        add_stream(there, "late", subjects=["telemetry.b"])
        done = store(here, done, 10, "telemetry.b")
        wait_empty(here)
        equal([numbers(there, "late"), numbers(there, "telemetry")], [list(range(done)), list(range(5))])
        equal([state(near)["repeated"], state(near)["deleted"]], [0, 0])


def test_a_subject_whose_messages_are_deleted():
    """The outbox forgets it, although its stream is never empty. Ever new subjects would else fill the memory."""
    with edge(OUTBOX.replace("100M", "20K"), subjects=["telemetry.a"], max_msg_size=1000) as (near, _, here, there, __):
        store(here, 0, 1, "telemetry.b")
        near.wait_log("the hub has no stream for the subject telemetry.b")
        # These stay, and push the first one out.
        for _ in range(15):
            here.request("telemetry.a", b"x" * 2000)
        wait_until(lambda: "error" not in state(near))
        add_stream(there, "late", subjects=["telemetry.b"])
        store(here, 1, 1, "telemetry.b")
        wait_messages(there, "late", 1)
        equal(numbers(there, "late"), [1])


def test_a_subject_with_a_subscriber_and_no_stream():
    with edge(subjects=["telemetry.a"]) as (near, far, here, there, __):
        listener = NatsClient(far.port())
        listener.subscribe("telemetry.b")
        meet(listener, here)
        store(here, 0, 3, "telemetry.b")
        store(here, 0, 3)
        near.wait_log("the hub has no stream for the subject telemetry.b")
        wait_messages(there, "telemetry", 3)
        add_stream(there, "late", subjects=["telemetry.b"])
        wait_empty(here)
        equal(numbers(there, "late"), [0, 1, 2])


@contextlib.contextmanager
def stream_in_another_account(of_the_edge, of_the_stream):
    """The account of the edge has no JetStream at the hub. The arguments are more settings of the two accounts."""
    hub = JETSTREAM_HUB.replace("APP { jetstream: enabled,", f"APP {{ {of_the_edge},")
    with alone(hub.replace("OTHER {", f"OTHER {{ jetstream: enabled, {of_the_stream},")) as (far, line):
        there = NatsClient(far.ready().port(), user="other", **{"pass": "other"})
        add_stream(there, "telemetry", subjects=["telemetry.>"])
        with ServerProcess(PIPIT, config=edge_config(line)) as near:
            near.wait_log(READY)
            yield near, NatsClient(near.port()), there


def test_a_stream_import_is_named():
    imports = 'imports: [ { stream: { account: APP, subject: "telemetry.>" } } ]'
    with stream_in_another_account('exports: [ { stream: "telemetry.>" } ]', imports) as (near, here, _):
        store(here, 0, 3)
        near.wait_log("behind a stream import, no acknowledgement can return: use a service import")


def test_a_service_import_works():
    imports = 'imports: [ { service: { account: OTHER, subject: "telemetry.>" } } ]'
    with stream_in_another_account(imports, 'exports: [ { service: "telemetry.>" } ]') as (_, here, there):
        done = backlog(here, 0, 1500)
        wait_drained(here, done)
        equal(numbers(there, "telemetry"), list(range(done)))


def test_a_subject_that_can_never_pass():
    with edge(OUTBOX.replace('"telemetry.>"', '"telemetry.>", "$KV.B.>"')) as (near, _, here, there, __):
        near.wait_log(r"WRN.*messages on \$KV\.B\.> can never cross the link.*mirror or source")
        check("$KV.B.>" in state(near)["warning"], state(near))
        store(here, 0, 3)
        wait_messages(there, "telemetry", 3)


def test_two_streams_at_the_hub():
    """Messages are not sent again and again, also if the edge may not list the streams."""
    for rights in (None, 'publish: ["telemetry.>"]'):
        with edge(rights=rights, subjects=["telemetry.a"]) as (near, _, here, there, line):
            add_stream(there, "b", subjects=["telemetry.b"])
            cut(near, line)
            done = backlog(here, 0, 2000, ["telemetry.a", "telemetry.b"])
            line.heal()
            wait_drained(here, done)
            equal([numbers(there, "telemetry"), numbers(there, "b")], [list(range(0, done, 2)), list(range(1, done, 2))])
            sent = near.json("/leafz")["leafs"][0]["out_msgs"]
            check(sent < 4 * done, sent, "messages were sent")


def test_two_edges_on_one_stream():
    """Subscribers at the hub get each message once. The line is slow, so that it mixes what the edges send."""
    with (
        edge(OUTBOX + ", compression: off", rate=64_000) as (_, far, here, there, line),
        ServerProcess(PIPIT, config=edge_config(line).replace("name: spoke", "name: second")) as second,
    ):
        edges = {"telemetry.a": here, "telemetry.b": NatsClient(second.port())}
        listener = NatsClient(far.port())
        listener.subscribe("telemetry.>")
        listener.flush()
        done = 0
        for subject, client in 2 * [*edges.items()]:
            done = store(client, done, 1, subject)
            wait_empty(client)
        # Few at a time: those that have waited for 5 s may come twice.
        for _ in range(12):
            for subject, client in edges.items():
                client.send(b"".join(client.frame(subject, b"%1000d" % n) for n in range(done, done + 5)))
                done += 5
            wait_messages(there, "telemetry", done)
        listener.flush()
        equal(sorted(int(message.data) for message in listener.kept), list(range(done)))


def test_a_subscriber_that_replies():
    """Its replies are no answers of a stream."""
    with edge(subjects=["other"]) as (near, far, here, there, __):
        service = NatsClient(far.port())
        service.subscribe("telemetry.>")
        meet(service, here)
        store(here, 0, 1)
        question = service.next()
        for reply in (b"ok", b"", b'{"error":{"code":400,"description":"no"}}', b'{"stream":"mine"}'):
            service.publish(question.reply, reply)
        meet(here, service)
        add_stream(there, "late", subjects=["telemetry.>"])
        wait_messages(there, "late", 1)
        equal(state(near)["refused"], 0)


def test_deny_imports_lets_answers_pass():
    with edge(OUTBOX + ', deny_imports: [">"]') as (near, _, here, there, __):
        here.subscribe("_INBOX.of.a.client", 9)
        store(here, 0, 3)
        wait_empty(here)
        equal([numbers(there, "telemetry"), there.request("_INBOX.of.a.client").status], [[0, 1, 2], b"503"])
        equal(state(near)["repeated"], 0)


def test_a_hub_that_may_not_answer():
    with edge(rights='subscribe: ["meet.>"]') as (near, _, here, there, __):
        store(here, 0, 3)
        near.wait_log(r"needs permission to subscribe to _INBOX\.>")
        meet(there, here)
        equal([numbers(there, "telemetry"), "_INBOX" in state(near)["error"]], [[], True])


def test_subjects_that_are_denied():
    more = OUTBOX + ', deny_exports: ["telemetry.secret"]'
    with edge(more, rights='publish: { deny: ["telemetry.forbidden"] }') as (near, _, here, there, __):
        events = watch(near)
        for number, subject in enumerate(("telemetry.secret", "telemetry.forbidden", "telemetry.a")):
            store(here, number, 1, subject)
        wait_messages(there, "telemetry", 1)
        equal([numbers(there, "telemetry"), event(events), event(events)], [[2], "DENIED", "DENIED"])
        near.wait_log("deny_exports of the remote does not allow sending telemetry.secret")
        near.wait_log("the hub does not allow publishing to telemetry.forbidden")


def test_messages_of_the_largest_size():
    """They have no room for the headers of the outbox."""
    for size, stream in ((1 << 20, {}), (1000, {"max_msg_size": 1000})):
        with edge(**stream) as (near, _, here, there, line):
            cut(near, line)
            payloads = [b"1", b"x" * size, b"y" * (size - 20), b"4"]
            for payload in payloads:
                equal(json.loads(here.request("telemetry.a", payload).data)["stream"], "OUTBOX")
            line.heal()
            wait_empty(here)
            equal([base64.b64decode(one["data"]) for one in stored(there, "telemetry")] == payloads, True)


def test_a_backlog_that_fills_a_request_exactly():
    """The outbox has asked its stream for 16 MiB, and no status follows the last of these bytes."""
    with edge() as (near, _, here, there, line):
        cut(near, line)
        count = 33
        for seq in range(1, count + 1):
            beside = len(f"telemetry.a$JS.ACK.OUTBOX.hub.1.{seq}.{seq}.{10**18}.0")
            equal(json.loads(here.request("telemetry.a", b"x" * ((1 << 19) - beside)).data)["seq"], seq)
        line.heal()
        wait_messages(there, "telemetry", count)


def test_requests_keep_to_max_request_batch():
    with alone(JETSTREAM_HUB) as (far, line):
        there = NatsClient(far.ready().port())
        add_stream(there, "telemetry", subjects=["telemetry.>"])
        config = edge_config(line).replace("domain: edge", "domain: edge, limits { max_request_batch: 3 }")
        with ServerProcess(PIPIT, config=config) as near:
            near.wait_log(READY)
            count = backlog(NatsClient(near.port()), 0, 100)
            wait_messages(there, "telemetry", count)
            equal([numbers(there, "telemetry"), state(near).get("fault", "")], [list(range(count)), ""])


def test_a_limit_that_the_hub_does_not_tell():
    """nats-server closes the link for a message that is too large for the account. Those behind it still pass."""
    if is_older(10):
        raise Skipped("this nats-server does not apply the limit to leaf nodes")
    with edge(hub=JETSTREAM_HUB.replace("APP {", "APP { limits { max_payload: 5000 },")) as (near, _, here, there, __):
        store(here, 0, 1)
        wait_empty(here)
        here.request("telemetry.a", b"x" * 6000)
        store(here, 1, 3)
        near.wait_log("the hub refuses message 2 on telemetry.a, .*: it exceeds the hub's max_payload")
        wait_empty(here, 1)
        equal(numbers(there, "telemetry"), [0, 1, 2, 3])


def test_a_full_stream_at_the_hub():
    with edge(max_msgs=10, discard="new") as (near, _, here, there, __):
        events = watch(near)
        store(here, 0, 100)
        equal(event(events), "HUB_FULL")
        near.wait_log("the hub cannot store messages now: maximum messages exceeded")
        api(there, "STREAM.UPDATE.telemetry", {"name": "telemetry", "subjects": ["telemetry.>"]})
        wait_empty(here)
        equal(numbers(there, "telemetry"), list(range(100)))


def test_a_full_stream_beside_another_one():
    """More of its messages wait than the outbox reads ahead. The other stream gets its own, and both keep their order."""
    subjects = ["telemetry.a", "telemetry.c"]
    with edge(subjects=subjects, max_msgs=10, discard="new") as (near, _, here, there, line):
        add_stream(there, "b", subjects=["telemetry.b"])
        cut(near, line)
        events = watch(near)
        done = backlog(here, 0, 9000, subjects)
        store(here, 0, 5, "telemetry.b")
        line.heal()
        wait_messages(there, "b", 5)
        equal([event(events), numbers(there, "telemetry")], ["HUB_FULL", list(range(10))])
        api(there, "STREAM.UPDATE.telemetry", {"name": "telemetry", "subjects": subjects})
        done = backlog(here, done, 10, subjects)
        wait_empty(here)
        equal([numbers(there, "telemetry"), numbers(there, "b")], [list(range(done)), list(range(5))])
        equal([state(near)["repeated"], state(near)["deleted"]], [0, 0])


def test_a_stream_that_makes_room_again_and_again():
    """Its readers are slower than the outbox. It gets each message once and in order."""
    with edge(subjects=["telemetry.a"], max_msgs=10, discard="new") as (near, _, here, there, line):
        add_stream(there, "b", subjects=["telemetry.b"])
        cut(near, line)
        backlog(here, 0, 60)
        line.heal()
        for first in range(0, 60, 10):
            wait_messages(there, "telemetry", 10)
            equal(numbers(there, "telemetry"), list(range(first, first + 10)))
            api(there, "STREAM.PURGE.telemetry")
        wait_empty(here)


def test_two_hubs():
    """What clients of the second hub publish does not go to the first one."""
    with edge() as (near, _, here, there, _line), alone() as (second, other_line):
        remote = f'remotes [ {{ url: "nats://app:app@127.0.0.1:{other_line.port}" }}, '
        reload(near, near.config.read_text().replace("remotes [", remote))
        near.wait_log(JOINED, 2)
        stranger, listener = NatsClient(second.port()), NatsClient(near.port())
        listener.subscribe("telemetry.>", 3)
        meet(listener, stranger)
        stranger.publish("telemetry.x", b"1000")
        equal(listener.next().data, b"1000")
        store(here, 0, 3)
        equal(numbers(there, "telemetry") if wait_messages(there, "telemetry", 3) else [], [0, 1, 2])


def test_a_message_that_the_hub_refuses():
    """It stays, and others pass. A restart neither takes it for stored, nor those behind it for deleted."""
    with edge(max_msg_size=1000) as (near, _, here, there, __):
        events = watch(near)
        store(here, 0, 2)
        here.request("telemetry.a", b" " * 2000 + b"2")
        store(here, 3, 20)
        wait_messages(there, "telemetry", 22)
        near.wait_log("the hub refuses message 3 on telemetry.a, .*: message size exceeds maximum allowed")
        wait_empty(here, 1)
        equal([event(events), state(near)["sent"], state(near)["refused"]], ["REFUSED", 22, 1])
        near.stop()
        here = start(near)
        store(here, 23, 1)
        wait_messages(there, "telemetry", 23)
        wait_empty(here, 1)
        equal([state(near)["refused"], state(near)["deleted"]], [1, 0])
        near.stop()
        api(there, "STREAM.UPDATE.telemetry", {"name": "telemetry", "subjects": ["telemetry.>"]})
        wait_empty(start(near))
        equal(numbers(there, "telemetry"), [0, 1, *range(3, 24), 2])


def publish_with(client, number, name, value):
    client.publish("telemetry.a", b"%d" % number, header_block([(name, value)]))


def test_headers_for_the_stream_of_the_hub():
    """They do not act on the outbox's own stream."""
    with edge(allow_rollup_hdrs=True, allow_msg_ttl=True) as (near, _, here, there, line):
        cut(near, line)
        store(here, 0, 1)
        publish_with(here, 1, b"Nats-Rollup", b"sub")
        publish_with(here, 2, b"Nats-TTL", b"1h")
        publish_with(here, 3, b"Nats-Expected-Stream", b"telemetry")
        publish_with(here, 4, b"Nats-Expected-Stream", b"OUTBOX")
        publish_with(here, 5, b"Nats-Expected-Stream", b"another")
        store(here, 6, 1)
        equal(api(here, "STREAM.INFO.OUTBOX")["state"]["messages"], 7)
        line.heal()
        near.wait_log("the hub refuses message 6 on telemetry.a, .*: expected stream does not match")
        wait_empty(here, 1)
        equal(numbers(there, "telemetry"), [1, 2, 3, 4, 6])
        check(b"Nats-TTL: 1h" in base64.b64decode(list(stored(there, "telemetry"))[1]["hdrs"]), "the hub gets Nats-TTL")


def test_a_rollup_that_the_hub_refuses():
    """It holds up nobody, and does not delete the messages that have passed it."""
    with edge() as (near, _, here, there, __):
        publish_with(here, 0, b"Nats-Rollup", b"sub")
        store(here, 1, 2)
        near.wait_log("the hub refuses message 1 on telemetry.a, .*: rollup not permitted")
        wait_messages(there, "telemetry", 2)
        wait_empty(here, 1)
        near.stop()
        api(there, "STREAM.UPDATE.telemetry", {"name": "telemetry", "subjects": ["telemetry.>"], "allow_rollup_hdrs": True})
        wait_empty(start(near))
        equal(numbers(there, "telemetry"), [1, 2, 0])


def test_a_message_that_the_edge_refuses():
    with edge() as (near, _, here, __, ___):
        publish_with(here, 0, b"Nats-Expected-Last-Sequence", b"7")
        near.wait_log("Stream OUTBOX: 1 messages published without a reply were not stored: wrong last sequence")


def test_a_full_outbox():
    for starts_offline in (False, True):
        with edge(OUTBOX.replace("100M", "20K")) as (near, _, here, there, line):
            done = store(here, 0, 10)
            wait_empty(here)
            cut(near, line)
            if starts_offline:
                near.stop()
                here = start(near)
            events = watch(near)
            done = backlog(here, done, 2000)
            near.wait_log("the oldest are deleted")
            equal(event(events), "DELETED")
            line.heal()
            wait_empty(here)
            left = numbers(there, "telemetry")[10:]
            equal((left, left[-1]), (sorted(set(left)), done - 1))
            for _ in attempts():
                if state(near)["deleted"] == 2000 - len(left):
                    break
            equal(state(near)["deleted"], 2000 - len(left))


def test_an_outbox_that_is_removed_before_a_start():
    for left in (0, 3):
        with edge() as (near, _, here, there, line):
            cut(near, line)
            store(here, 0, left)
            near.stop()
            near.config.write_text(edge_config(line, "").replace("@DIR@", str(near.folder)))
            near.launch()
            here = NatsClient(near.port())
            equal(here.request("telemetry.a").status, b"503")
            equal(api(here, "STREAM.NAMES")["streams"] or [], ["OUTBOX"] if left else [])
            if left:
                near.wait_log("is not configured any more. 3 messages stay in its stream")
            line.heal()
            meet(there, here)
            equal(json.loads(here.request("telemetry.a").data)["stream"], "telemetry")


def test_lower_limits_by_a_reload():
    for subjects in ('"telemetry.>"', '"telemetry.>", "more"'):
        with edge() as (near, _, here, __, line):
            cut(near, line)
            backlog(here, 0, 1000)
            events = watch(near)
            reload(near, edge_config(line, OUTBOX.replace("100M", "10K").replace('"telemetry.>"', subjects)))
            equal(event(events), "DELETED")
            equal(state(near)["deleted"] + state(near)["messages"], 1000)


def test_settings_that_its_stream_cannot_get():
    """The stream goes on acknowledging messages, so they go to the hub. It is changed as soon as that is possible."""
    with edge() as (near, _, here, there, line):
        add_stream(here, "local", subjects=["more"])
        reload(near, edge_config(line, OUTBOX.replace('"telemetry.>"', '"telemetry.>", "more"')))
        near.wait_log("subjects overlap with an existing stream")
        store(here, 0, 3)
        wait_messages(there, "telemetry", 3)
        equal(state(near)["error"], "its stream keeps its earlier settings: subjects overlap with an existing stream")
        api(here, "STREAM.DELETE.local")
        near.wait_log("its stream has the new settings")
        equal([json.loads(here.request("more").data)["stream"], "earlier" in state(near).get("error", "")], ["OUTBOX", False])


def test_subjects_that_no_stream_can_have():
    """The server does not start: it would neither store their messages nor pass them on."""
    second = '}, { url: "nats://127.0.0.1:2", outbox { subjects: ["telemetry.a"], stream: SECOND }'
    for outbox, other in (
        (OUTBOX.replace('"telemetry.>"', '"telemetry.>", "telemetry.a"'), '"telemetry.>"'),
        (OUTBOX + second, '"telemetry.>"'),
        (OUTBOX.replace("telemetry.>", ">"), "the server's own subjects"),
    ):
        with ServerProcess(PIPIT, config=spoke_config(1, outbox) + JETSTREAM.replace("DOMAIN", "edge")) as near:
            near.wait_log("of an outbox overlaps with " + other)
            equal(near.end()[0], 1)


def test_a_reload_adds_an_outbox_while_all_connections_are_taken():
    """It stores messages at once, and passes them on as soon as it gets a connection of its own."""
    limit = "\nmax_connections: 2"
    with alone(JETSTREAM_HUB) as (far, line):
        there = NatsClient(far.ready().port())
        add_stream(there, "telemetry", subjects=["telemetry.>"])
        with ServerProcess(PIPIT, config=edge_config(line, "") + limit) as near:
            await_links(near)
            here, other = NatsClient(near.port()), NatsClient(near.port())
            reload(near, edge_config(line) + limit)
            near.wait_log("cannot create its in-process client")
            near.wait_log("Reloaded server configuration")
            store(here, 0, 3)
            other.close()
            wait_messages(there, "telemetry", 3)
            wait_until(lambda: "error" not in state(near))


def look_up_a_large_message(hub, limit=""):
    with alone(JETSTREAM_HUB, hub) as (far, line):
        there = NatsClient(far.ready().port())
        add_stream(there, "telemetry", subjects=["telemetry.>"])
        with ServerProcess(PIPIT, config=edge_config(line) + limit) as near:
            await_links(near)
            near.wait_log(READY)
            here = NatsClient(near.port())
            here.request("telemetry.a", b"x" * 1_000_000)
            wait_empty(here)
            line.freeze()
            here.request("telemetry.a", b"y" * 100_000)
            wait_until(lambda: near.json("/leafz")["leafs"][0]["out_bytes"] > 1_100_000)
            cut(near, line)
            line.heal()
            wait_empty(here)
            wait_messages(there, "telemetry", 2)
            check("Maximum Payload" not in near.stop()[1])


def test_a_lookup_finds_a_message_that_exceeds_max_payload_in_base64():
    for hub in (None, PIPIT):
        look_up_a_large_message(hub)


def test_reloads():
    with edge() as (near, _, here, there, line):
        done = store(here, 0, 10)
        wait_empty(here)
        line.cut()
        near.wait_log("Leafnode connection closed")
        done = store(here, done, 100)
        # Other limits, and another subject: what waits stays.
        reload(near, edge_config(line, OUTBOX.replace('"telemetry.>"', '"telemetry.>", "more"')))
        near.wait_log(READY, 2)
        equal(json.loads(here.request("more").data)["stream"], "OUTBOX")
        # Without the outbox its messages stay in the stream, which takes no more.
        reload(near, edge_config(line, ""))
        near.wait_log("101 messages stay in its stream")
        for _ in attempts():
            if api(here, "STREAM.INFO.OUTBOX")["config"]["subjects"] == ["retired.OUTBOX"]:
                break
        equal(here.request("telemetry.a").status, b"503")
        reload(near, edge_config(line))
        near.wait_log(READY, 3)
        done = store(here, done, 10)
        line.heal()
        wait_messages(there, "telemetry", done)
        equal(numbers(there, "telemetry"), list(range(done)))
        # The hub has no stream for the other subject, which holds up nobody.
        wait_empty(here, 1)


if __name__ == "__main__":
    tap(cases(globals()), at_once=4)
