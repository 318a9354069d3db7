"""A hub with edges that share one configuration template, and a record of the subjects that cross their links."""

import collections
import contextlib
import json
import re
import shutil
import threading

from tests.leaf.hub_cluster import reserve_port
from tests.leaf.joined import PIPIT, await_links, leaf_port
from tests.mqtt.device import Device
from tests.support.jetstream_client import api
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.server_process import Missing, ServerProcess, Skipped, attempts, check

HOUR_NS = 3600 * 10**9
V2 = "feature_flags { js_ack_fc_v2: true }\n"
HUB = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: NAME
jetstream { store_dir: "@DIR@/store", domain: hub }
leafnodes { listen: "127.0.0.1:-1", no_advertise: true }
"""
EDGE = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: NAME, reactors: 2
jetstream { store_dir: "@DIR@/store", domain: NAME }
mqtt { listen: "127.0.0.1:-1" }
leafnodes { remotes [ {
  url: "nats://127.0.0.1:PORT", compression: off, ignore_discovered_servers: true
  deny_exports: ["local.>"], deny_imports: ["local.>"]
  outbox { subjects: ["telemetry.>", "sensors.>"] }
} ] }
"""
FROM_HUB = {"name": "PRICES", "external": {"api": "$JS.hub.API"}}


class RecordedLine(Line):
    def __init__(self, target):
        super().__init__(target)
        # Each direction of each connection has its own thread.
        self._streams = collections.defaultdict(bytearray)
        self.on_piece = lambda piece: self._streams[threading.current_thread()].extend(piece)

    def _subjects(self, verb):
        with self._lock:
            return {each.decode() for data in self._streams.values() for each in re.findall(rb"\n%s (\S+)\s" % verb, data)}

    def messages(self):
        return self._subjects(rb"[LH]MSG")

    def interest(self):
        return self._subjects(rb"LS\+")


class Edge:
    def __init__(self, name, server, line):
        self.name, self.server, self.line = name, server, line
        self._connect()

    def _connect(self):
        self.server.wait_log(r"Outbox 'OUTBOX': ready")
        self.client = NatsClient(self.server.port())

    def kill(self):
        self.server.process.kill()
        self.server.process.wait()

    def start(self):
        self.server.launch()
        self._connect()

    def device(self, name, **settings):
        return Device(self.server.port("MQTT clients"), name, **settings)

    def add_work_queue(self):
        api(self.client, "STREAM.CREATE.JOBS", name="JOBS", subjects=["local.jobs"], retention="workqueue")
        add_consumer(self.client, "JOBS", "w")


class Fleet(contextlib.ExitStack):
    """`size` is the number of the hub's servers. `more` is added to their configuration."""

    def __init__(self, binary=PIPIT, size=1, more=""):
        super().__init__()
        if not binary:
            raise Skipped("there is no such server")
        self.hubs, self.edges = [], []
        with contextlib.ExitStack() as started:
            ports = [started.enter_context(reserve_port()).getsockname()[1] for _ in range(size)]
            routes = json.dumps([f"nats://127.0.0.1:{port}" for port in ports])
            for number, port in enumerate(ports):
                cluster = f'cluster {{ name: HUB, listen: "127.0.0.1:{port}", routes: {routes} }}\n' if size > 1 else ""
                config = HUB.replace("NAME", f"hub{number}") + cluster + more
                self.hubs.append(started.enter_context(ServerProcess(binary, config=config)))
            self.office = NatsClient(self.hubs[0].ready().port())
            self.push(started.pop_all())

    def add(self, name, image=None, binary=PIPIT, more=V2):
        """Starts an edge, and waits for its link. `image` is a stopped edge whose disk it gets."""
        line = self.enter_context(RecordedLine(leaf_port(self.hubs[len(self.edges) % len(self.hubs)])))
        config = EDGE.replace("NAME", name).replace("PORT", str(line.port)) + more
        if image:
            store = shutil.copytree(image.server.folder / "store", image.server.folder / name)
            config = config.replace("@DIR@/store", str(store))
        edge = Edge(name, self.enter_context(ServerProcess(binary, config=config)), line)
        await_links(edge.server)
        self.edges.append(edge)
        return edge

    def insist(self, subject, body="", headers=b""):
        """Repeats a request to the hub until it succeeds: a cluster drops requests during an election."""
        answer = None
        for _ in attempts():
            with contextlib.suppress(TimeoutError), NatsClient(self.hubs[0].port()) as client:
                client.socket.settimeout(3)
                answer = client.request(subject, body, headers)
                if not answer.status and "error" not in (result := json.loads(answer.data)):
                    return result
        raise Missing(f"{subject}: {answer}")

    def api(self, endpoint, **fields):
        return self.insist("$JS.API." + endpoint, json.dumps(fields) if fields else "")


def add_consumer(client, stream, name, **config):
    config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": HOUR_NS, **config}
    api(client, f"CONSUMER.DURABLE.CREATE.{stream}.{name}", stream_name=stream, config=config)


def store(client, messages):
    """Publishes pairs of subject and payload, and returns when a stream has acknowledged each."""
    inbox = client.new_inbox()
    client.send(b"".join(client.frame(subject, data, reply=inbox) for subject, data in messages))
    for _ in messages:
        answer = client.answer(inbox)
        check(not answer.status and "error" not in json.loads(answer.data), answer)


def fetch(client, stream, consumer, count, prefix="$JS.API"):
    client.publish(f"{prefix}.CONSUMER.MSG.NEXT.{stream}.{consumer}", str(count), reply=client.new_inbox())
    return [client.next() for _ in range(count)]
