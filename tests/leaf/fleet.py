"""A hub with edges that share one configuration template, and a record of the subjects that cross their links."""

import base64
import collections
import contextlib
import json
import os
import re
import shutil
import threading

from tests.leaf.hub_cluster import reserve_port
from tests.leaf.joined import PIPIT, await_links, leaf_port
from tests.mqtt.device import Device
from tests.support.jetstream_client import api, ask_api, await_stream
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.server_process import Missing, ServerProcess, Skipped, attempts, check, wait_until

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


def without_name(config):
    return config.replace("server_name: NAME, ", "")


class RecordedLine(Line):
    def __init__(self, target, rate=0):
        super().__init__(target, rate)
        # Each direction of each connection has its own thread.
        self._streams = collections.defaultdict(bytearray)
        self.on_piece = lambda piece: self._streams[threading.current_thread()].extend(piece)

    def _subjects(self, verb):
        with self._lock:
            return {each.decode() for data in self._streams.values() for each in re.findall(rb"\n%s (\S+)\s" % verb, data)}

    def count(self, text):
        with self._lock:
            return sum(data.count(text) for data in self._streams.values())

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

    def disconnect(self):
        self.line.cut()
        wait_until(lambda: self.server.json("/leafz")["leafnodes"] == 0)

    def outbox(self):
        return self.server.json("/leafz")["outboxes"][0]

    def health(self):
        return str(self.server.json("/overviewz")["reasons"])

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

    def add(self, name, image=None, binary=PIPIT, more=V2, rate=0, edit=str):
        """Starts an edge, and waits for its link. `image` is a stopped edge whose disk it gets.
        `rate`: of its link, in bytes per second. `edit` changes its configuration.
        """
        line = self.enter_context(RecordedLine(leaf_port(self.hubs[len(self.edges) % len(self.hubs)]), rate))
        config = edit(EDGE).replace("NAME", name).replace("PORT", str(line.port)) + more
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


def add_stream(client, name, **config):
    return api(client, f"STREAM.CREATE.{name}", name=name, **config)


def add_copy(client, name, kind, origin, domain="hub", **more):
    """`kind` is "mirror" or "source"."""
    origin = {"name": origin, "external": {"api": f"$JS.{domain}.API"}, **more}
    add_stream(client, name, **({"mirror": origin} if kind == "mirror" else {"sources": [origin]}))


def copy_state(client, name):
    info = api(client, f"STREAM.INFO.{name}")
    return info.get("mirror") or info["sources"][0]


def copy_error(client, name):
    return copy_state(client, name).get("error", {}).get("description", "")


def store_random(client, subject, sizes):
    """Returns the payloads, which a link cannot compress."""
    payloads = [os.urandom(size) for size in sizes]
    store(client, [(subject, each) for each in payloads])
    return payloads


def await_count(client, stream, count):
    """The timeout restarts with each new message, because links may be slow."""
    def stored():
        return api(client, f"STREAM.INFO.{stream}")["state"]["messages"]

    while (before := stored()) < count:
        wait_until(lambda before=before: stored() > before)


def await_payloads(client, stream, payloads):
    """Waits until the stream has exactly these messages."""
    await_count(client, stream, len(payloads))
    wait_until(lambda: "message" in ask_api(client, f"STREAM.MSG.GET.{stream}", seq=len(payloads)))
    for seq, payload in enumerate(payloads, 1):
        check(base64.b64decode(api(client, f"STREAM.MSG.GET.{stream}", seq=seq)["message"]["data"]) == payload, stream, seq)
    await_stream(client, stream, messages=len(payloads))


def fetch(client, stream, consumer, count, prefix="$JS.API"):
    client.publish(f"{prefix}.CONSUMER.MSG.NEXT.{stream}.{consumer}", str(count), reply=client.new_inbox())
    return [client.next() for _ in range(count)]
