#!/usr/bin/env python3
"""As bad_line_test.py, with a genuine cluster of three servers, one of which is killed now and then. The line is delayed, too.

    bad_cluster_test.py PIPIT [SECONDS [SEED]]     genuine: $NATS_SERVER, else nats-server on the PATH

Streams have three replicas. Before version 2.11 such streams lose acknowledged messages when their leader changes. With
these versions the streams lie on the third server alone, and the two others are killed, through which the edge reaches it.
"""

import contextlib
import json

from tests.leaf.cluster_test import SPOKE, Cluster
from tests.leaf.external_test import JETSTREAM, api
from tests.leaf.joined import JOINED, PIPIT, is_older
from tests.leaf.outbox_test import OUTBOX
from tests.support.server_process import PATIENCE_S, ServerProcess, Skipped, attempts, genuine_server, tap
from tests.torture.bad_line_test import FORGETS_NS, OF_THE_EDGE, SECONDS, SEED, Trial

STREAMS = {
    "telemetry": {"subjects": ["telemetry.>"], "duplicate_window": FORGETS_NS},
    "orders": {"subjects": ["orders"]},
    "mirror": {"mirror": OF_THE_EDGE},
}


def is_whole(info):
    """Whether a stream has a leader, and all its copies are up to date."""
    return "leader" in info["cluster"] and all(copy["current"] for copy in info["cluster"].get("replicas", []))


class ThreeServers:
    def __init__(self, cluster):
        self.cluster = cluster
        self.has_replicas = not is_older(11)
        self.dead = None

    def client(self):
        return self.cluster.client(2 if self.dead == 3 else 3)

    def insist(self, is_done):
        """A cluster does not answer while it elects leaders."""
        for _ in attempts():
            with contextlib.suppress(OSError, AssertionError), self.client() as client:
                client.socket.settimeout(PATIENCE_S / 12)
                if is_done(client):
                    return
        raise AssertionError("the cluster did not come to order")

    def add_stream(self, name):
        place = {"num_replicas": 3} if self.has_replicas else {"placement": {"tags": ["hub3"]}}
        config = json.dumps({"name": name, **STREAMS[name], **place})
        self.insist(lambda client: b'"created"' in client.request(f"$JS.API.STREAM.CREATE.{name}", config).data)

    def heal(self):
        self.cluster.do("heal")
        if self.dead:
            self.cluster.do(f"start {self.dead}")
            self.insist(lambda _: self.cluster.client(self.dead).close() is None)
            self.dead = None
        self.insist(lambda client: all(is_whole(api(client, f"STREAM.INFO.{name}")) for name in STREAMS))

    def trouble(self, kind, dice):
        if kind == "hub":
            self.dead = dice.randint(1, 3 if self.has_replicas else 2)
            kind = f"kill {self.dead}"
        self.cluster.do(kind)


def a_bad_line_to_a_cluster():
    if not genuine_server():
        raise Skipped("there is no nats-server")
    with Cluster("--gossip") as cluster:
        hub = ThreeServers(cluster)
        hub.add_stream("telemetry")
        hub.add_stream("orders")
        config = SPOKE.replace("NAME", "edge").replace("PORT", str(cluster.places["leaf"])).replace("MORE", OUTBOX)
        with ServerProcess(PIPIT, config=config + JETSTREAM.replace("DOMAIN", "edge")) as near:
            near.wait_log(JOINED)
            trial = Trial(near, hub)
            hub.add_stream("mirror")
            trial.run(["cut", "freeze", "delay 300", "hub"])


if __name__ == "__main__":
    tap([(f"{SECONDS:.0f} s of a bad line to a cluster, seed {SEED}", a_bad_line_to_a_cluster)])
