#!/usr/bin/env python3
"""Proves that an outbox drains a backlog in fast batches where the hub allows them, once and in order, and that it sends
`Nats-Expected-Last-Msg-Id` only to a known standalone server. The hubs are Pipit, one nats-server, and a cluster of three.

    outbox_batches_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import contextlib
import json

from tests.leaf.cluster_test import Cluster
from tests.leaf.external_test import JETSTREAM_HUB, add_stream, numbers, wait_messages
from tests.leaf.joined import PIPIT, alone, await_links, cases, is_older, leaf_port
from tests.leaf.outbox_test import OUTBOX, READY, backlog, cut, edge, edge_config, state, wait_drained, wait_empty
from tests.support.jetstream_client import api
from tests.support.line import Line
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, Skipped, check, equal, genuine_server, tap, wait_until

# Above the size at which an outbox pipelines at once.
COUNT = 1500
ALL = list(range(COUNT))
SUBJECTS = ("telemetry.a", "telemetry.b", "telemetry.c")
NO_DOMAIN = JETSTREAM_HUB.replace("domain: hub, ", "")
UNLISTED = 'publish: ["telemetry.>"]'  # permissions without the JetStream API
READABLE = OUTBOX + ", compression: off"
OTHER = {"user": "other", "pass": "other"}


class Wire:
    """Records an uncompressed line. Each piece that passes it also calls `beside`."""

    def __init__(self, line, beside=lambda: None):
        self.pieces = []
        line.on_piece = lambda piece: (self.pieces.append(piece), beside())

    def count(self, text):
        return b"".join(self.pieces).count(text)

    def ways(self):
        return [way for way, text in (("batch", b".$FI "), ("chain", b"Nats-Expected-Last-Msg-Id")) if self.count(text)]


def batching_hubs():
    return [{"binary": PIPIT}] + ([] if is_older(14) else [{"allow_batched": True}])


def send_backlog(near, here, line, subjects=SUBJECTS, beside=lambda: None):
    cut(near, line)
    backlog(here, 0, COUNT, subjects)
    wire = Wire(line, beside)
    line.heal()
    return wire


def check_each_subject(found):
    equal(sorted(found, key=lambda n: n % len(SUBJECTS)), sorted(ALL, key=lambda n: n % len(SUBJECTS)))


def importing_hub(kind, subject):
    """The account OTHER gets the edge's messages on `subject`."""
    exporter, importer = ("APP", "OTHER") if kind == "stream" else ("OTHER", "APP")
    hub = JETSTREAM_HUB.replace("OTHER {", "OTHER { jetstream: enabled,")
    hub = hub.replace(exporter + " {", f'{exporter} {{ exports: [ {{ {kind}: "{subject}" }} ],')
    return hub.replace(importer + " {", f'{importer} {{ imports: [ {{ {kind}: {{ account: {exporter}, subject: "{subject}" }} }} ],')


def test_a_stream_name_that_json_escapes():
    """The hub's list and its acknowledgements name one stream, so the outbox lists it once and keeps its batches."""
    for hub in batching_hubs():
        with edge(READABLE, **hub) as (near, _, here, there, line):
            config = api(there, "STREAM.INFO.telemetry")["config"]
            api(there, "STREAM.DELETE.telemetry")
            api(there, "STREAM.CREATE.R&D", config | {"name": "R&D"})
            wire = send_backlog(near, here, line)
            wait_empty(here)
            equal([numbers(there, "R&D") == ALL, wire.ways(), wire.count(b"HMSG telemetry."), wire.count(b".STREAM.LIST ")],
                  [True, ["batch"], COUNT, 1])


def test_other_publishers_cause_no_resending():
    restricted = [{"binary": PIPIT, "hub": NO_DOMAIN}, {"binary": PIPIT, "rights": UNLISTED}]
    for hub in batching_hubs() + restricted:
        with edge(READABLE, rate=400_000, **hub) as (near, far, here, there, line):
            other = NatsClient(far.port())
            wire = send_backlog(near, here, line, ["telemetry.a"], lambda other=other: other.publish("telemetry.x", b"-1"))
            wait_empty(here)
            equal([n for n in numbers(there, "telemetry") if n >= 0], ALL)
            equal([wire.ways(), state(near)["repeated"]], [["batch"], 0])
            check(wire.count(b"HMSG telemetry.a ") <= COUNT, "messages were sent again")


def test_where_no_batch_is_sent():
    for outbox, hub, ways in (
        (READABLE, {}, ["chain"]),
        (READABLE, {"rights": UNLISTED, "allow_batched": True}, []),
        (READABLE, {"binary": PIPIT, "rights": 'subscribe: ["_INBOX.*.*"]'}, ["chain"]),
        (READABLE.replace("subjects:", "ordered: false, subjects:"), {"binary": PIPIT}, []),
    ):
        with edge(outbox, **hub) as (near, _, here, there, line):
            wire = send_backlog(near, here, line)
            wait_empty(here)
            equal([wire.ways(), numbers(there, "telemetry")], [ways, ALL])


def test_other_batches_need_allow_batched():
    """A client of the hub cannot use the mark, and a client of the edge needs the flag for its own batches."""
    with edge(binary=PIPIT, subjects=["telemetry.>", "other"]) as (_, __, here, there, ___):
        wait_until(lambda: here.request("other").status != b"503")
        for client, name in ((there, "$OB-1"), (here, "own")):
            client.subscribe(f"answers.{name}.>")
            client.request("other")
            client.publish("other", reply=f"answers.{name}.1.fail.1.0.$FI".encode())
            equal(json.loads(client.next().data)["error"]["err_code"], 10205)


def test_a_stream_that_is_full_again_and_again():
    """Small messages would fit where a large one was refused. A work queue cannot be searched, so nothing may be in doubt."""
    for hub in batching_hubs():
        with edge(READABLE, retention="workqueue", discard="new", max_bytes=120_000, **hub) as (near, _, here, there, line):
            cut(near, line)
            here.send(b"".join(here.frame("telemetry.a", b"%*d" % (1 if n % 20 else 4000, n)) for n in ALL))
            wait_messages(here, "OUTBOX", COUNT)
            wire, found = Wire(line), []
            line.heal()
            while len(found) < COUNT:
                wait_until(lambda: "error" in state(near) or state(near)["messages"] == 0)
                found += numbers(there, "telemetry")
                api(there, "STREAM.PURGE.telemetry", seq=len(found) + 1)
                wait_until(lambda found=found: state(near)["sent"] > min(len(found), COUNT - 1))
            equal([found, wire.ways(), state(near)["repeated"]], [ALL, ["batch"], 0])


def test_refused_messages_within_a_batch():
    """The hub refuses one within the batch. The other has no room for headers, and is sent alone."""
    for hub in batching_hubs():
        with edge(max_msg_size=1000, **hub) as (near, _, here, there, line):
            cut(near, line)
            backlog(here, 0, 300)
            here.request("telemetry.a", b"-1", header_block([(b"Nats-Expected-Stream", b"another")]))
            backlog(here, 300, 300)
            here.request("telemetry.a", b"%2000d" % -2)
            backlog(here, 600, COUNT - 600)
            line.heal()
            wait_empty(here, 2)
            equal([numbers(there, "telemetry"), state(near)["refused"], state(near)["repeated"]], [ALL, 2, 0])


def test_two_streams():
    for hub in [*batching_hubs(), {"binary": PIPIT, "rights": UNLISTED}]:
        with edge(READABLE, subjects=["telemetry.a"], **hub) as (near, _, here, there, line):
            add_stream(there, "b", subjects=["telemetry.b"], allow_batched="allow_batched" in hub)
            wire = send_backlog(near, here, line, SUBJECTS[:2])
            wait_empty(here)
            equal([numbers(there, "telemetry"), numbers(there, "b")], [ALL[::2], ALL[1::2]])
            equal([wire.ways(), state(near)["repeated"]], [["batch"], 0])
            check(wire.count(b"HMSG telemetry.") < 3 * COUNT, "messages were sent again and again")


def test_a_second_stream_imports_some_subjects():
    for kind, rights in (("stream", None), ("stream", UNLISTED), ("service", None), ("service", UNLISTED)):
        with edge(READABLE, rights, binary=PIPIT, hub=importing_hub(kind, "telemetry.b")) as (near, far, here, there, line):
            other = NatsClient(far.port(), **OTHER)
            add_stream(other, "alarms", subjects=["telemetry.b"])
            wire = send_backlog(near, here, line)
            wait_messages(there, "telemetry", COUNT)
            wait_messages(other, "alarms", COUNT // 3)
            check_each_subject(numbers(there, "telemetry"))
            equal([wire.ways(), numbers(other, "alarms")], [["batch"], ALL[1::3]])


def test_the_only_stream_is_behind_a_service_import():
    hub = importing_hub("service", "telemetry.>")
    with edge(READABLE, binary=PIPIT, hub=hub, subjects=["unused"]) as (near, far, here, _, line):
        other = NatsClient(far.port(), **OTHER)
        add_stream(other, "telemetry", subjects=["telemetry.>"], max_msgs=500, discard="new")
        wire = send_backlog(near, here, line)
        near.wait_log("the hub cannot store messages now")
        api(other, "STREAM.UPDATE.telemetry", name="telemetry", subjects=["telemetry.>"])
        wait_empty(here)
        equal([wire.ways(), numbers(other, "telemetry"), state(near)["repeated"]], [["batch"], ALL, 0])


def test_a_stream_beyond_a_pipit_hub():
    """The hub's announcement does not hold for that stream."""
    with alone(JETSTREAM_HUB) as (far, upper):
        there = NatsClient(far.ready().port())
        add_stream(there, "telemetry", subjects=["telemetry.>"])
        config = f'''listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: middle
            leafnodes {{ listen: "127.0.0.1:-1", remotes [ {{ url: "nats://app:app@127.0.0.1:{upper.port}" }} ] }}'''
        with ServerProcess(PIPIT, config=config) as middle:
            await_links(middle)
            with Line(leaf_port(middle)) as line, ServerProcess(PIPIT, config=edge_config(line, READABLE)) as near:
                near.wait_log(READY)
                here = NatsClient(near.port())
                wire = send_backlog(near, here, line)
                wait_drained(here, COUNT)
                equal([wire.ways(), numbers(there, "telemetry")], [[], ALL])


def test_the_limit_of_open_batches():
    """An empty outbox has committed its batch. When a client then takes the only place, the outbox falls back."""
    limited = JETSTREAM_HUB.replace("domain: hub", 'domain: hub, limits { batch { max_inflight_per_stream: 1, timeout: "1h" } }')
    for hub in batching_hubs():
        with edge(READABLE, hub=limited, **{**hub, "allow_batched": True}) as (near, _, here, there, line):
            send_backlog(near, here, line)
            wait_empty(here)
            there.subscribe("answers.>")
            there.publish("telemetry.x", b"-1", reply=b"answers.own.1.fail.1.0.$FI")
            equal([json.loads(there.next().data).get("seq") for _ in range(2)], [0, 1])
            wire = send_backlog(near, here, line)
            wait_drained(here, COUNT)
            equal([numbers(there, "telemetry"), state(near)["repeated"]], [[*ALL, -1, *ALL], 0])
            equal("chain" in wire.ways(), "binary" not in hub)


def test_a_cluster():
    """Without allow_batched the outbox is slow, and health names the flag. With it, batches survive changes of the leader."""
    if not genuine_server():
        raise Skipped("there is no nats-server")
    config = {"subjects": ["telemetry.>"], "num_replicas": 3}
    with Cluster() as cluster, Line(cluster.places["leaf"], rate=100_000) as line:
        there = cluster.client()
        add_stream(there, "telemetry", **config)
        with ServerProcess(PIPIT, config=edge_config(line, READABLE)) as near:
            near.wait_log(READY)
            here = NatsClient(near.port())
            cluster.do("delay 100")
            wire = send_backlog(near, here, line)
            advice = "every stream of the hub that stores these subjects needs allow_batched"
            wait_until(lambda: advice in str(near.json("/overviewz")["reasons"]))
            check("error" not in json.loads(there.request("telemetry.x", b"-1").data), "the stream has stopped")
            equal(wire.ways(), [])
            if not is_older(14):
                api(there, "STREAM.UPDATE.telemetry", name="telemetry", allow_batched=True, **config)
                for sent in (500, 1000):
                    wait_until(lambda sent=sent: state(near)["sent"] >= sent)
                    there.publish("$JS.API.STREAM.LEADER.STEPDOWN.telemetry", reply=b"unheard")
            cluster.do("heal")
            wait_empty(here)
            wait_until(lambda: "warning" not in state(near))
            equal([wire.ways(), state(near)["repeated"]], [[] if is_older(14) else ["batch"], 0])

            def read():
                # Requests get an error or no answer during an election.
                with contextlib.suppress(OSError, AssertionError), cluster.client() as client:
                    client.socket.settimeout(10)
                    found[:] = numbers(client, "telemetry")
                return len(found) > COUNT

            found = []
            wait_until(read)
            check_each_subject([n for n in found if n >= 0])


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
