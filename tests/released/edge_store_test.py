#!/usr/bin/env python3
"""Proves that the store of an edge opens whole: MQTT sessions, retained messages, and an outbox that never reached its
hub. Only what clients and the hub receive counts, so a later release may convert the records.

    edge_store_test.py PIPIT

store-1-edge.json has what they have to receive. There, "again" is the packet id of a message that was sent before, and
"release" that of a PUBREL. "unreleased" is the id of a message whose publisher has not sent its PUBREL.
"""

import contextlib
import json
import socket
import sys
import tarfile
import tempfile
from functools import partial
from pathlib import Path

from tests.mqtt.device import Device
from tests.released.devices import NEW, SUBSCRIPTION_ID, received_before_new, resumed
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, equal, tap, wait_until

PIPIT = str(Path(sys.argv[1]).resolve())
ARCHIVE = Path(__file__).with_name("store-1-edge.tar.gz")
EXPECTED = json.loads(ARCHIVE.with_name("store-1-edge.json").read_text())
# The version of MQTT that each session speaks, and a topic that it is subscribed to.
SESSIONS = {"old": (4, "plant/alarm/new"), "new": (5, "plant/alarm/new"), "halfway": (4, "plant/alarm/new"),
            "worker 1.5": (5, "jobs/new"), "auditor": (4, "jobs/new"), "idle": (5, "quiet")}


def check_mqtt(port, is_first_visit):
    sender = resumed(port, "sender", 5)
    if is_first_visit:
        sender.release(EXPECTED["unreleased"])
    for topic in {topic for _, topic in SESSIONS.values()}:
        equal(sender.publish(topic, NEW, qos=1), 0)
    for name, (version, _) in SESSIONS.items():
        received = received_before_new(resumed(port, name, version))
        if is_first_visit:
            equal((name, received), (name, EXPECTED["sessions"][name]))
        else:  # a PUBREL that is repeated after a restart delivers nothing
            equal((name, [each for each in received if "release" not in each]), (name, []))
    reader = Device(port, "reader", 5)
    reader.subscribe("state/#", qos=2, properties=[(SUBSCRIPTION_ID, 7)])
    sender.publish("state/new", NEW, qos=1)
    equal(sorted(received_before_new(reader), key=lambda each: each["topic"]), EXPECTED["retained"])
    sender.goodbye()


def stored(hub):
    """The messages of the hub's stream, as in store-1-edge.json."""
    messages = []
    while not (message := hub.request("$JS.API.DIRECT.GET.FLEET", json.dumps({"seq": len(messages) + 1}))).status:
        fields = dict(line.split(": ", 1) for line in message.headers.decode().splitlines() if ": " in line)
        messages.append({"subject": fields["Nats-Subject"], "payload": message.data.decode(),
                         "headers": {name: fields[name] for name in ("Van", "Number") if name in fields}})
    return messages


def check_outbox(port, hub, expected):
    """Adds a message to the outbox and to `expected`. The hub gets it after all others."""
    expected.append({"subject": "telemetry.speed", "payload": f"number {len(expected)}", "headers": {}})
    with NatsClient(port) as client:
        equal(json.loads(client.request("telemetry.speed", expected[-1]["payload"]).data).get("error"), None)
    wait_until(lambda: expected[-1] in stored(hub))
    equal(stored(hub), expected)


@contextlib.contextmanager
def edge(folder, hub_port):
    remote = f'{{ url: "nats-leaf://127.0.0.1:{hub_port}", outbox {{ subjects: ["telemetry.>"] }} }}'
    config = f"""listen: "127.0.0.1:-1", server_name: van, mqtt {{ listen: "127.0.0.1:-1" }}
        jetstream {{ store_dir: "{folder}/store", domain: van }}, leafnodes {{ remotes [ {remote} ] }}"""
    with ServerProcess(PIPIT, config) as server:
        yield server.ready()
        equal(server.stop()[0], 0)


def opens_whole(after_idle_start):
    hub_config = """listen: "127.0.0.1:-1", server_name: hub, leafnodes { listen: "127.0.0.1:-1" }
        jetstream { store_dir: "@DIR@/store", domain: hub }"""
    with (tempfile.TemporaryDirectory(prefix="pipit-released-") as folder, tarfile.open(ARCHIVE) as tar,
          ServerProcess(PIPIT, hub_config) as hub, NatsClient(hub.ready().port()) as office):
        tar.extractall(folder)
        if after_idle_start:
            with socket.socket() as no_hub:
                no_hub.bind(("127.0.0.1", 0))
                with edge(folder, no_hub.getsockname()[1]) as server:
                    Device(server.port("MQTT clients"), "reader").goodbye()  # which loads the sessions
        stream = {"name": "FLEET", "subjects": ["telemetry.>"], "allow_direct": True}
        equal(json.loads(office.request("$JS.API.STREAM.CREATE.FLEET", json.dumps(stream)).data).get("error"), None)
        outbox = list(EXPECTED["outbox"])
        for is_first_visit in (True, False):
            with edge(folder, hub.port("leafnode connections")) as server:
                check_mqtt(server.port("MQTT clients"), is_first_visit)
                check_outbox(server.port(), office, outbox)


if __name__ == "__main__":
    tap([(f"{ARCHIVE.name} opens whole, and nothing comes twice", partial(opens_whole, False)),
         ("the same after a start without clients and hub", partial(opens_whole, True))], at_once=2)
