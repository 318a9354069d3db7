#!/usr/bin/env python3
"""What the random work of swap_test.py does not reach: links, lowered limits, old forms, and what earlier imports have left.

swap_corners_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import base64
import hashlib
import json
import select
import signal
import socket
import struct
import tempfile
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from tests.jetstream.api.backup_test import restore_backup, take_backup
from tests.jetstream.api.import_test import run_import
from tests.jetstream.api.takeover_test import PIPIT, reasons, start
from tests.mqtt.device import PUBREC, PUBREL, Device, packet
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import Skipped, check, equal, genuine_server, genuine_version, tap, wait_until

MQTT = 'server_name: one\nmqtt { listen: "127.0.0.1:-1" }\n'


class Home(NatsClient):
    def __init__(self, server):
        super().__init__(server.ready().port())
        self.server = server

    def api(self, what, body=None):
        return api(self, what, body)

    def stream(self, name, **config):
        self.api(f"STREAM.CREATE.{name}", {"name": name, **config})

    def consumer(self, stream, name, **config):
        config = {"durable_name": name, "ack_policy": "explicit", **config}
        self.api(f"CONSUMER.DURABLE.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})

    def add(self, subject, count, data=b"x"):
        for _ in range(count):
            check(b'"error"' not in self.request(subject, data).data)

    def state(self, stream):
        return self.api(f"STREAM.INFO.{stream}")["state"]

    def wait(self, stream, **wanted):
        wait_until(lambda: wanted.items() <= self.state(stream).items())

    def device(self, name, **more):
        return Device(self.server.port("MQTT clients"), name, **more)


@contextmanager
def running(binary, store, jetstream="", more="", end=signal.SIGINT):
    with start(binary, store, jetstream, more) as server, Home(server) as home:
        yield home
        server.stop(end)


def genuine(minor=9):
    if not genuine_server() or int(genuine_version().split(".")[1]) < minor:
        raise Skipped(f"needs a nats-server from 2.{minor} on")
    return genuine_server()


def short_hash(text):
    digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
    return "".join(digits[byte % 62] for byte in hashlib.sha256(text.encode()).digest()[:8])


def emptied_copies(store):
    with running(genuine(), store) as old:
        old.stream("ORDERS")
        old.stream("PURGED", sources=[{"name": "ORDERS"}])
        old.stream("UNREAD", sources=[{"name": "ORDERS"}], retention="interest")
        old.stream("MIRROR", mirror={"name": "ORDERS"})
        old.add("ORDERS", 5)
        for name in ("PURGED", "UNREAD", "MIRROR"):
            old.wait(name, last_seq=5)
            old.api(f"STREAM.PURGE.{name}")
    with running(PIPIT, store) as new:
        new.add("ORDERS", 1, b"new")
        for name in ("PURGED", "MIRROR"):
            wait_until(lambda name=name: new.state(name)["messages"])
            equal(new.api(f"STREAM.MSG.GET.{name}", {"seq": 6})["message"]["data"], "bmV3")


def updated_origin(store):
    """Before 2.14, the update changes the time at which the origin was created."""
    with running(genuine(), store) as old:
        old.stream("ORDERS")
        old.stream("COPY", sources=[{"name": "ORDERS"}])
        old.add("ORDERS", 5)
        old.wait("COPY", messages=5)
    with running(genuine(), store) as old:
        old.api("STREAM.UPDATE.ORDERS", {"name": "ORDERS", "max_msgs": 100})
    with running(PIPIT, store) as new:
        new.add("ORDERS", 1, b"new")
        wait_until(lambda: new.state("COPY")["last_seq"] > 5)
        equal(new.api("STREAM.MSG.GET.COPY", {"seq": 6})["message"]["data"], "bmV3")


def odd_consumers(store):
    """The files are as 2.10 leaves them: no state before the first delivery, and negative waits."""
    with running(genuine(), store) as old:
        old.stream("S")
        old.add("S", 3)
        old.consumer("S", "last", deliver_policy="last")
        old.consumer("S", "hasty", ack_wait=7_000_000_000)
    consumers = store / "jetstream/$G/streams/S/obs"
    (consumers / "last/o.dat").unlink(missing_ok=True)
    definition = consumers / "hasty/meta.inf"
    definition.write_text(definition.read_text().replace(":7000000000", ':-1,"backoff":[-1]'))
    with running(PIPIT, store) as new:
        equal([new.api(f"CONSUMER.INFO.S.{name}")["num_pending"] for name in ("last", "hasty")], [1, 3])


def wildcard_in_a_message(store):
    with running(genuine(), store) as old:
        old.stream("S", subjects=["in.>"])
        old.add("in.*", 1)
    with running(PIPIT, store) as new:
        backup = take_backup(new, "S")
        new.api("STREAM.DELETE.S")
        equal(restore_backup(new, backup.config, backup.data).get("error"), None)
        equal(new.api("STREAM.MSG.GET.S", {"seq": 1})["message"]["subject"], "in.*")


def import_without_clients(store):
    """The import fails if it opens the port that the test holds."""
    with running(genuine(), store / "old") as old:
        old.stream("S")
        old.add("S", 20, bytes(500_000))
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        blocks = (
            f'mqtt {{ listen: "{address}" }}',
            f'listeners: [{{ protocol: nats, listen: "{address}" }}]',
            f'leafnodes {{ listen: "{address}", remotes: [{{ url: "nats://{address}" }}] }}',
        )
        for number, block in enumerate(blocks):
            (store / "conf").write_text(f"server_name: one\n{block}")
            status, said = run_import(PIPIT, store / "old", store / str(number), "-c", store / "conf")
            check(status == 0, block, said)
        equal(select.select([taken], [], [], 0)[0], [])


def killed_while_it_wrote_a_state(store):
    with running(genuine(), store) as old:
        old.stream("S")
        old.consumer("S", "reader", deliver_policy="new")
        old.add("S", 3)
    (store / "jetstream/$G/streams/S/obs/reader/o.dat").write_bytes(b"")
    for binary in (PIPIT, genuine()):
        with running(binary, store) as home:
            equal(home.api("CONSUMER.INFO.S.reader")["num_pending"], 3)


def lowered_limits(store):
    account = "no_auth_user: u\naccounts { A { jetstream { %s }, users: [{ user: u, password: p }] } }"
    with running(genuine(), store, more=account % "", end=signal.SIGKILL) as old:
        old.stream("BUCKET", max_msgs_per_subject=1)
        old.stream("LARGE", max_bytes=5_000_000, subjects=["large.*", "trimmed"], duplicate_window=3600 * 10**9)
        old.consumer("LARGE", "wide", max_ack_pending=5000)
        old.add("BUCKET", 30, bytes(10_000))
        old.add("large.1", 3, bytes(100_000))
    definition = store / "jetstream/A/streams/LARGE/meta.inf"
    definition.write_text(definition.read_text().replace('"trimmed"', '" trimmed ","large.1"'))
    limits = 'max_file_store: 200KB, limits { duplicate_window: "1m", max_ack_pending: 10 }'
    with running(PIPIT, store, limits, account % "max_file: 100KB, disk_max_stream_bytes: 50KB") as new:
        new.server.wait_log(r"A > BUCKET \(1 of 2\): 1 messages")
        equal(new.state("LARGE")["messages"], 3)
        equal(new.api("CONSUMER.INFO.LARGE.wide")["config"]["max_ack_pending"], 5000)
        check(b'"error"' in new.request("trimmed").data)
        new.api("STREAM.PURGE.LARGE")
        wait_until(lambda: b'"error"' not in new.request("trimmed").data)


def a_restore_has_limits(store):
    """Only the server itself imports."""
    with running(PIPIT, store, 'limits { duplicate_window: "1m" }') as home:
        body = {"config": {"name": "S", "duplicate_window": 3600 * 10**9}, "state": {"moved": True}}
        check(b"server limit" in home.request("$JS.API.STREAM.RESTORE.S", json.dumps(body)).data)


HUB = 'leafnodes { listen: "127.0.0.1:-1" }'


def edge_of(hub):
    return f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{hub.server.port("leafnode connections")}" }}] }}'


def across_a_link(store, hub_becomes, edge_becomes):
    """The edge is away while the hub is swapped, and the hub has a stream of the same name as the edge's."""
    source = {"name": "QUEUE", "external": {"api": "$JS.hub.API"}}
    with running(genuine(14), store / "hub", "domain: hub", HUB) as hub:
        hub.stream("QUEUE", retention="interest")
        hub.stream("COPY", sources=[{"name": "QUEUE"}])
        with running(genuine(), store / "edge", "domain: edge", edge_of(hub)) as edge:
            edge.stream("COPY", sources=[source])
            edge.stream("MIRROR", mirror=source)
            wait_until(lambda: len(list(store.glob("hub/jetstream/*/streams/QUEUE/obs/JS_*"))) == 3)
            hub.add("QUEUE", 5)
            if genuine_version().startswith("2.14."):  # it forgets the position of a purged source that is not acknowledged
                hub.wait("QUEUE", messages=0)
            for name in ("COPY", "MIRROR"):
                edge.wait(name, last_seq=5)
                edge.api(f"STREAM.PURGE.{name}")
        hub.add("QUEUE", 3)
    with running(hub_becomes or genuine(), store / "hub", "domain: hub", HUB) as hub:
        hub.add("QUEUE", 1)
        hub.wait("COPY", messages=9)
        check(hub.state("QUEUE")["messages"] >= 4)
        for last in (9, 10) if edge_becomes else (9,):  # nats-server takes 20 s to ask again
            with running(edge_becomes or genuine(), store / "edge", "domain: edge", edge_of(hub)) as edge:
                hub.wait("QUEUE", messages=0)
                for name in ("COPY", "MIRROR"):
                    edge.wait(name, last_seq=last, messages=last - 5)
            hub.add("QUEUE", 1)


def leave_consumer(home, stream, name):
    """As an earlier release has left it. It names no server that could connect."""
    home.consumer(stream, name, ack_policy="flow_control", sourcing=True, deliver_subject="$JS.S.gone")


def left_by_an_earlier_import(store):
    names = {copy: "JS_SRC_" + short_hash(short_hash(f"{copy} $G")) for copy in ("KEPT", "PURGED")}
    with running(PIPIT, store) as home:
        for copy, name in names.items():
            home.stream(f"TO_{copy}", retention="workqueue")
            home.stream(copy, sources=[{"name": f"TO_{copy}"}])
            wait_until(lambda copy=copy: home.api(f"STREAM.INFO.{copy}")["sources"][0]["active"] >= 0)
            leave_consumer(home, f"TO_{copy}", name)
            home.add(f"TO_{copy}", 4)
            home.wait(copy, messages=4)
        home.api("STREAM.PURGE.PURGED")
    with running(PIPIT, store) as home:
        home.wait("TO_KEPT", messages=0, consumer_count=0)
        wait_until(lambda: "import_leftover" in reasons(home.server))
        check(names["PURGED"] in reasons(home.server)["import_leftover"]["more"])
        equal([home.state(name)["messages"] for name in ("KEPT", "PURGED", "TO_PURGED")], [4, 0, 4])
        home.api(f"CONSUMER.DELETE.TO_PURGED.{names['PURGED']}")
        wait_until(lambda: "import_leftover" not in reasons(home.server))


def left_on_a_hub(store):
    name = "JS_SRC_" + short_hash(short_hash("COPY $G edge"))
    with running(PIPIT, store / "hub", "domain: hub", HUB) as hub:
        hub.stream("QUEUE", retention="workqueue")
        leave_consumer(hub, "QUEUE", name)
        hub.add("QUEUE", 2)
        with running(PIPIT, store / "edge", "domain: edge", edge_of(hub)) as edge:
            edge.stream("COPY", sources=[{"name": "QUEUE", "external": {"api": "$JS.hub.API"}}])
            wait_until(lambda: name in reasons(edge.server).get("import_leftover", {}).get("more", ""))
            equal(hub.state("QUEUE")["messages"], 2)


def retained_of(home):
    device = home.device("")
    device.subscribe("#", qos=1)
    return {message.topic: (message.payload, message.qos) for message in device.waiting()}


def retained_forms(store, undivided):
    """Pipit writes the stream as 2.9 or 2.10 does, which is also how an earlier import has left it."""

    def add(home, subject, payload):
        record = {
            "origin": "uM9nr214",
            "subject": subject,
            "topic": subject.replace(".", "/"),
            "flags": 3,
            "msg": payload,
        }
        home.add("$MQTT.rmsgs" + f".{subject}" * (not undivided), 1, json.dumps(record))

    with running(PIPIT, store) as home:
        layout = (
            {"subjects": ["$MQTT.rmsgs"]} if undivided else {"subjects": ["$MQTT.rmsgs.>"], "max_msgs_per_subject": 1}
        )
        home.stream("$MQTT_rmsgs", **layout)
        home.consumer("$MQTT_rmsgs", "$MQTT_rmsgs_uM9nr214", ack_policy="none", deliver_subject="$MQTT.sub.x")
        for subject, payload in (("a.b", b"old"), ("a.b", b"21.5"), ("gone", b"x")):
            add(home, subject, base64.b64encode(payload).decode())
        add(home, "odd", {"a": "later form"})
        if not undivided:
            home.request("$MQTT.rmsgs.flags", b"x", header_block([(b"Nmqtt-RFlags", b"v2")]))
    for is_first in (True, False):
        with running(PIPIT, store, more=MQTT) as home:
            device = home.device("panel")
            device.publish("gone", b"", qos=1, retain=True)
            device.publish("json", b'{"subject": "json"}', qos=1, retain=True)
            equal(retained_of(home), {"a/b": (b"21.5", 1), "json": (b'{"subject": "json"}', 1)})
            if is_first or not undivided:
                home.server.wait_log(r"record 4 under .* has an unknown format")
            home.wait("$MQTT_rmsgs", consumer_count=0)


def acknowledged_out_of_order(store):
    """An absent device keeps all messages in the stream."""
    with running(genuine(), store, "domain: edge", MQTT) as old:
        for name in ("absent", "lamp"):
            lamp = old.device(name, clean=False)
            lamp.subscribe("in/#", qos=1)
            lamp.goodbye()
        # A consumer that has not noticed the goodbye yet would count the next message as delivered.
        wait_until(lambda: not any(each.get("push_bound") for each in old.api("CONSUMER.LIST.$MQTT_msgs")["consumers"]))
        lamp, hub = old.device("lamp", clean=False), old.device("hub")
        for number in range(5):
            hub.publish("in/x", b"%d" % number, qos=1)
            lamp.next(acknowledge=number not in (1, 3))
        wait_until(
            lambda: sum(each["num_ack_pending"] for each in old.api("CONSUMER.LIST.$MQTT_msgs")["consumers"]) == 2
        )
    with running(PIPIT, store, "domain: edge", MQTT) as new:
        new.device("hub").publish("in", b"5", qos=1)
    with running(PIPIT, store, "domain: edge", MQTT) as new:
        equal([message.payload for message in new.device("lamp", clean=False).take(3)], [b"1", b"3", b"5"])


def halves_of_qos_2(store):
    with running(genuine(10), store, more=MQTT) as old:
        lamp, hub = old.device("lamp", clean=False), old.device("hub", clean=False)
        lamp.subscribe("in", qos=2)
        hub.publish("in", b"received", qos=2)
        owed = struct.pack(">H", lamp.next(acknowledge=False).packet_id)
        lamp.send(packet(0x50, owed))
        lamp.expect(PUBREL)
        hub.publish("in", b"held", qos=2, wait=False, packet_id=77)
        hub.expect(PUBREC)
        old.wait("$MQTT_msgs", messages=0)
    with running(PIPIT, store, more=MQTT) as new:
        new.device("other").goodbye()
    with running(PIPIT, store, more=MQTT) as new:
        lamp, hub = new.device("lamp", clean=False), new.device("hub", clean=False)
        equal(lamp.expect(PUBREL), owed)
        lamp.send(packet(0x70, owed))
        hub.publish("in", b"later", qos=1)
        hub.release(77)
        equal(sorted(message.payload for message in lamp.take(2)), [b"held", b"later"])
        new.wait("$MQTT_qos2in", messages=0)


def in_a_folder(case, *more):
    with tempfile.TemporaryDirectory(prefix="pipit-swap-") as folder:
        case(Path(folder), *more)


if __name__ == "__main__":
    CASES = (
        ("emptied copies do not begin again", emptied_copies),
        ("a source of an updated stream does not begin again", updated_origin),
        ("consumers without a state or with negative waits keep their messages", odd_consumers),
        ("a message with a wildcard is imported and restored", wildcard_in_a_message),
        ("pipit import opens no port and no link", import_without_clients),
        ("a consumer whose state a kill has emptied skips nothing", killed_while_it_wrote_a_state),
        ("lowered limits and untidy subjects do not stop the start", lowered_limits),
        ("a client's restore has the limits", a_restore_has_limits),
        ("the edge becomes Pipit", across_a_link, None, PIPIT),
        ("the hub becomes Pipit", across_a_link, PIPIT, None),
        ("both become Pipit", across_a_link, PIPIT, PIPIT),
        ("a consumer of an earlier import is deleted or named", left_by_an_earlier_import),
        ("such a consumer on a hub is named", left_on_a_hub),
        ("retained messages of 2.9", retained_forms, True),
        ("retained messages of 2.10", retained_forms, False),
        ("a device does not get again what it has acknowledged", acknowledged_out_of_order),
        ("both halves of QoS 2 go on", halves_of_qos_2),
    )
    tap([(name, partial(in_a_folder, *rest)) for name, *rest in CASES], at_once=3)
