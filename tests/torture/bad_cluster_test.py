#!/usr/bin/env python3
"""As bad_line_test.py, with a genuine cluster of three servers, one of which is killed now and then. The line is delayed, too.

    bad_cluster_test.py PIPIT [SECONDS [SEED]]     genuine: $NATS_SERVER, else nats-server on the PATH

Streams have three replicas. Before version 2.11 such streams lose acknowledged messages when their leader changes. With
these versions the streams lie on the third server alone, and the two others are killed, through which the edge reaches it.

A second account has an MQTT device and an outbox of its own. The hub republishes these messages into a second stream, so
that outbox sends without a chain.
"""

import base64
import collections
import contextlib
import json
import time
from datetime import datetime

from tests.leaf.cluster_test import Cluster
from tests.leaf.external_test import JETSTREAM, numbers, stored
from tests.leaf.joined import JOINED, PIPIT, is_older
from tests.leaf.outbox_test import OUTBOX
from tests.mqtt.device import Device
from tests.support.jetstream_client import api, await_stream
from tests.support.nats_client import NatsClient
from tests.support.server_process import (
    PATIENCE_S,
    ServerProcess,
    Skipped,
    attempts,
    equal,
    genuine_server,
    tap,
)
from tests.torture.bad_line_test import BACKLOG, BATCH, FORGETS_NS, OF_THE_EDGE, SECONDS, SEED, Trial, equal_numbers

STREAMS = {
    "telemetry": {"subjects": ["telemetry.>"], "duplicate_window": FORGETS_NS, "allow_batched": True},
    "orders": {"subjects": ["orders"]},
    "mirror": {"mirror": OF_THE_EDGE},
    "readings": {"subjects": ["readings.>"], "duplicate_window": FORGETS_NS, "republish": {"src": "readings.>", "dest": "copy.>"}},
    "copies": {"subjects": ["copy.>"], "duplicate_window": FORGETS_NS},
}
OF_THE_DEVICE = ("readings", "copies")
OTHER = {"user": "other", "pass": "other"}
EDGE = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: edge, no_auth_user: app
mqtt { listen: "127.0.0.1:-1" }
accounts {
  APP { jetstream: enabled, users: [ { user: app, password: app } ] }
  OTHER { jetstream: enabled, users: [ { user: other, password: other } ] }
}
leafnodes { ping_interval: "1s", ping_max: 2, remotes [
  { url: "nats://app:app@127.0.0.1:PORT", account: APP MORE }
  { url: "nats://other:other@127.0.0.1:PORT", account: OTHER, outbox { subjects: ["readings.>"], stream: READINGS } }
] }
"""


def is_whole(info):
    """Whether a stream has a leader, and all its copies are up to date."""
    return "leader" in info["cluster"] and all(copy["current"] for copy in info["cluster"].get("replicas", []))


class ThreeServers:
    def __init__(self, cluster):
        self.cluster = cluster
        self.has_replicas = not is_older(11)
        self.dead = None
        self.outages = []  # from the kill of a server until all streams are whole, in Unix time

    def client(self, stream=None):
        """A client in the account of `stream`."""
        return self.cluster.client(2 if self.dead == 3 else 3, "other" if stream in OF_THE_DEVICE else "app")

    def insist(self, is_done, stream=None):
        """A cluster does not answer while it elects leaders."""
        for _ in attempts():
            with contextlib.suppress(OSError, AssertionError), self.client(stream) as client:
                client.socket.settimeout(PATIENCE_S / 12)
                if is_done(client):
                    return
        raise AssertionError("the cluster did not come to order")

    def add_stream(self, name):
        place = {"num_replicas": 3} if self.has_replicas else {"placement": {"tags": ["hub3"]}}
        config = json.dumps({"name": name, **STREAMS[name], **place})
        self.insist(lambda client: b'"created"' in client.request(f"$JS.API.STREAM.CREATE.{name}", config).data, name)

    def heal(self):
        self.cluster.do("heal")
        if self.dead:
            self.cluster.do(f"start {self.dead}")
            self.insist(lambda _: self.cluster.client(self.dead).close() is None)
        for name in STREAMS:
            self.insist(lambda client, name=name: is_whole(api(client, f"STREAM.INFO.{name}")), name)
        if self.dead:
            self.outages[-1][1] = time.time()
            self.dead = None

    def trouble(self, kind, dice):
        if kind == "hub":
            self.dead = dice.randint(1, 3 if self.has_replicas else 2)
            self.outages.append([time.time(), None])
            kind = f"kill {self.dead}"
        self.cluster.do(kind)


class TrialWithDevice(Trial):
    def __init__(self, near, hub):
        super().__init__(near, hub)
        self.written["readings"] = 0
        self.device = self.connect_device()

    def connect_device(self):
        return Device(self.near.port("MQTT clients"), "sensor", clean=False, user="other", password="other")

    def start_edge(self):
        super().start_edge()
        self.device.close()
        self.device = self.connect_device()

    def publish_readings(self, count):
        """The last one has QoS 2, the others QoS 1. Their acknowledgements come in order."""
        *first, last = range(self.written["readings"], self.written["readings"] + count)
        for number in first:
            self.device.publish(f"readings/{number % 2}", b"%d" % number, qos=1, wait=number == first[-1])
        self.device.publish("readings/0", b"%d" % last, qos=2)
        self.written["readings"] += count
        equal(self.near.json("/leafz")["outboxes"][1]["repeated"], 0)

    def write_at_the_edge(self, stream, subject, count):
        super().write_at_the_edge(stream, subject, count)
        if stream == "telemetry":
            self.publish_readings(BATCH)

    def write_backlog(self):
        super().write_backlog()
        self.publish_readings(BACKLOG // 3)

    def telemetry_at(self, there):
        """A cluster without fast batches gets one message of each subject at a time, which keeps only each subject's order."""
        if not is_older(14):
            return super().telemetry_at(there)
        found = [(each["subject"], int(base64.b64decode(each["data"]))) for each in stored(there, "telemetry")]
        equal(sorted(found, key=lambda each: each[0]), sorted(found))
        return sorted(number for _, number in found)

    def is_in_outage(self, message):
        stored_at = datetime.fromisoformat(message["time"]).timestamp()
        return any(begin - 1 < stored_at < end + 1 for begin, end in self.hub.outages)

    def check(self):
        super().check()
        with NatsClient(self.near.port(), **OTHER) as here:
            await_stream(here, "READINGS", messages=0)
        with self.hub.client("readings") as there:
            readings = [(int(base64.b64decode(each["data"])), self.is_in_outage(each)) for each in stored(there, "readings")]
            equal_numbers("readings", sorted(number for number, _ in readings), list(range(self.written["readings"])))
            # A hub republishes without an acknowledgement, so it loses copies itself while one of its servers is down.
            certain = sorted(number for number, in_outage in readings if not in_outage)
            for _ in attempts():  # the last copies may still be on their way
                copies = collections.Counter(numbers(there, "copies"))
                if copies.keys() >= set(certain):
                    break
        equal_numbers("copies", [number for number in certain for _ in range(copies[number])], certain)
        print("#", json.dumps({"copies checked": len(certain), **self.near.json("/leafz")["outboxes"][1]}))


def a_bad_line_to_a_cluster():
    if not genuine_server():
        raise Skipped("there is no nats-server")
    with Cluster("--gossip") as cluster:
        hub = ThreeServers(cluster)
        for name in ("telemetry", "orders", *OF_THE_DEVICE):
            hub.add_stream(name)
        config = EDGE.replace("PORT", str(cluster.places["leaf"])).replace("MORE", OUTBOX)
        with ServerProcess(PIPIT, config=config + JETSTREAM.replace("DOMAIN", "edge")) as near:
            near.wait_log(JOINED, 2)
            trial = TrialWithDevice(near, hub)
            hub.add_stream("mirror")
            trial.run(["cut", "freeze", "delay 300", "hub"])


if __name__ == "__main__":
    tap([(f"{SECONDS:.0f} s of a bad line to a cluster, seed {SEED}", a_bad_line_to_a_cluster)])
