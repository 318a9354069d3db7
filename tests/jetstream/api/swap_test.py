#!/usr/bin/env python3
"""After a takeover, clients see what a restart of nats-server would show them.

The genuine server lives through random work, and is stopped or killed. Then it and Pipit start on copies of the store, and
the same work goes on, through one more restart. Pipit may lose nothing that nats-server keeps, may repeat nothing more,
and has to drain its queues alike.

    swap_test.py PIPIT [FIRST_SEED [LAST_SEED]]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import base64
import json
import random
import shutil
import signal
import struct
import subprocess
import sys
import tempfile
import time
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

from tests.mqtt.device import PINGRESP, PUBLISH, PUBREC, PUBREL, Device, packet
from tests.support.nats_client import NatsClient, header_block
from tests.support.seeds import choose_seed
from tests.support.server_process import (
    Missing,
    ServerProcess,
    Skipped,
    attempts,
    check,
    equal,
    genuine_server,
    genuine_version,
    tap,
)

PIPIT = str(Path(sys.argv[1]).resolve())
CONFIG = """
listen: "127.0.0.1:-1"
http: "127.0.0.1:-1"
server_name: one
jetstream { store_dir: "%s", %s }
mqtt { listen: "127.0.0.1:-1", ack_wait: "%s" }
no_auth_user: a
accounts {
  A { jetstream: enabled, users: [{ user: a, password: p }]
      exports: [{ service: "$JS.API.CONSUMER.>", response_type: stream }, { service: "$JS.FC.>" }, { stream: "to_b.>" }] }
  B { jetstream: enabled, users: [{ user: b, password: p }]
      imports: [{ service: { account: A, subject: "$JS.API.CONSUMER.>" }, to: "of_a.CONSUMER.>" }
                { service: { account: A, subject: "$JS.FC.>" } }, { stream: { account: A, subject: "to_b.>" } }] }
}
"""
RETENTIONS = ("limits", "interest", "workqueue")
FILTERS = {"lamp": ["t/#"], "valve": ["t/a/+", "t/b/x"], "panel": ["t/+/x", "t/a/#"]}
TOPICS = ("t/a/x", "t/b/x", "t/a/y", "t/a", "t")
ACK_WAIT_NS = 300_000_000
BURST = 12  # far below the limits of the streams, so that these never remove what is still to be copied


def until(probe, what):
    if not any(probe() for _ in attempts()):
        raise Missing(f"in vain: {what}")


class Plan:
    """The streams and consumers of a seed. Each stream's subjects begin with its name."""

    def __init__(self, seed):
        dice = random.Random(seed)
        self.minor = int(genuine_version().split(".")[1])
        self.domain = dice.choice(("", "domain: edge"))
        self.end = (signal.SIGINT, signal.SIGKILL)[seed % 2]
        # After a kill, 2.9 has finished jobs and replaced retained messages again, and keeps them.
        self.is_forgetful = self.minor == 9 and self.end == signal.SIGKILL
        self.by_command = dice.random() < 0.3
        limit = dice.choice(({}, {"max_msgs": 80}, {"max_bytes": 6000}, {"max_msgs_per_subject": 70}))
        self.origins = {
            "EVENTS": limit,
            "FEED": {},
            "JOBS": {"retention": "workqueue"},
            "NEWS": {"retention": "interest"},
        }
        self.readers = [("a", "EVENTS", "all", ""), ("a", "EVENTS", "some", "EVENTS.x"), ("a", "NEWS", "all", "")]
        self.readers += [("a", "JOBS", part, f"JOBS.{part}") for part in "xy"] + [("a", "NEWS", "some", "NEWS.y")]
        self.copies = {}
        self.add_copy(dice, "a", ["EVENTS"])
        self.add_copy(dice, "a", ["EVENTS", "FEED"])
        self.add_copy(dice, "b", ["FEED"])
        # Before 2.14, nats-server loses messages when it copies from a stream that deletes what was read.
        if self.minor >= 14:
            for user in "ab":
                self.origins[f"QUEUE_{user}"] = {"retention": "workqueue"}
                self.add_copy(dice, user, [f"QUEUE_{user}"])
                self.add_copy(dice, user, ["NEWS"])

    def add_copy(self, dice, user, origins):
        name = f"Z{len(self.copies)}"
        external = {"external": {"api": "of_a", "deliver": f"to_b.{name}"}} if user == "b" else {}
        sources = [{"name": origin, **external} for origin in origins]
        if len(origins) == 1 and dice.random() < 0.3:
            config = {"mirror": sources[0]}
        else:
            config = {"sources": sources, "retention": dice.choice(RETENTIONS)}
        self.copies[user, name] = config, origins
        self.readers.append((user, name, "all", ""))

    def is_by_interest(self, reader):
        if reader in FILTERS:
            return True
        config = self.origins[reader[1]] if reader[1] in self.origins else self.copies[reader[:2]][0]
        return config.get("retention") == "interest"


class Life:
    """The clients of one run of a server. `got` counts what each reader has received, and `done` has what it has
    acknowledged.
    """

    def __init__(self, plan, server, label, got, done):
        self.plan, self.server, self.label, self.got, self.done = (plan, server, label, got, done)
        self.clients = {user: NatsClient(server.ready().port(), user=user, **{"pass": "p"}) for user in "ab"}
        self.sender = self.device("sender")
        self.count = 0

    def close(self):
        for each in (*self.clients.values(), self.sender):
            each.close()

    def device(self, name, clean=False):
        device = Device(self.server.port("MQTT clients"), name, clean=clean)
        device.received = set()  # packet ids; a PUBREL for another one was owed from an earlier connection
        return device

    def api(self, user, what, body=None):
        return json.loads(self.clients[user].request(f"$JS.API.{what}", json.dumps(body) if body else "").data)

    def create(self):
        plan = self.plan
        streams = [("a", name, {"subjects": [f"{name}.*"], **config}) for name, config in plan.origins.items()]
        streams.append(("b", "KV_state", {"subjects": ["$KV.state.>"], "max_msgs_per_subject": 2, "allow_rollup_hdrs": True,
                                          "discard": "new"}))  # fmt: skip
        streams += [(user, name, config) for (user, name), (config, _) in plan.copies.items()]
        answers = [self.api(user, f"STREAM.CREATE.{name}", {"name": name, **config}) for user, name, config in streams]
        for user, stream, name, only in plan.readers:
            config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": ACK_WAIT_NS, "filter_subject": only}
            body = {"stream_name": stream, "config": config}
            answers.append(self.api(user, f"CONSUMER.DURABLE.CREATE.{stream}.{name}", body))
        equal([each for each in answers if "error" in each], [])
        for name, filters in FILTERS.items():
            device = self.device(name)
            device.subscribe(*filters, qos=self.qos(2 if name == "lamp" else 1))
            device.goodbye()
        self.await_followers()

    def await_followers(self):
        for user, name in self.plan.copies:
            until(partial(self.is_following, user, name), f"{name} begins")

    def is_following(self, user, name):
        info = self.api(user, f"STREAM.INFO.{name}")
        return all(0 <= each["active"] < 10**10 for each in info.get("sources") or [info["mirror"]])

    def qos(self, wanted):
        return min(wanted, 2 if self.plan.minor >= 10 else 1)

    def payload(self):
        self.count += 1
        return f"{self.label}-{self.count}".encode()

    # ---- Work. With the same dice it is the same on every server.

    def publish(self, dice, origin=None):
        origin = origin or dice.choice(list(self.plan.origins))
        for _ in range(dice.randint(1, BURST)):
            check(b'"error"' not in self.clients["a"].request(f"{origin}.{dice.choice('xy')}", self.payload()).data)

    def put(self, dice):
        purge = header_block([(b"KV-Operation", b"PURGE"), (b"Nats-Rollup", b"sub")])
        for _ in range(dice.randint(1, BURST)):
            self.clients["b"].request(f"$KV.state.{dice.randrange(5)}", self.payload(), purge * (dice.random() < 0.1))

    def send(self, dice):
        for _ in range(dice.randint(1, 5)):
            qos = self.qos(dice.choice((1, 2)))
            self.sender.publish(dice.choice(TOPICS), self.payload(), qos=qos, retain=dice.random() < 0.2)
        self.sender.publish(f"kept/{dice.randrange(4)}", self.payload() * (dice.random() < 0.8), qos=1, retain=True)

    def read_some(self, dice):
        self.fetch(dice.choice(self.plan.readers), dice.choice((3, 200)), dice.choice((0.6, 1, 1)), dice)

    def remove(self, dice):
        user, name = dice.choice([("a", "FEED"), *self.plan.copies])
        last = self.api(user, f"STREAM.INFO.{name}")["state"]["last_seq"]
        before = set(self.contents(user, name))
        if dice.random() < 0.5:
            self.api(user, f"STREAM.PURGE.{name}", dice.choice((None, {"keep": 3})))
        else:
            self.api(user, f"STREAM.MSG.DELETE.{name}", {"seq": max(last - dice.randrange(3), 1), "no_erase": True})
        self.done["removed", name] |= before - set(self.contents(user, name))

    def visit(self, dice):
        name = dice.choice(list(FILTERS))
        device = self.device(name)
        self.sender.publish("t/a/x", last := self.payload(), qos=1)
        share = dice.choice((0.7, 1))
        until(lambda: self.pump(device, name, share, dice) or self.got[name][last], f"{name} gets a message")
        self.pump(device, name, share, dice)
        device.vanish()

    def fetch(self, reader, batch=200, share=1, dice=random):
        """Acknowledges this share of the messages."""
        user, stream, name, _ = reader
        client = self.clients[user]
        inbox, began_ns = client.new_inbox(), time.monotonic_ns()
        client.publish(
            f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{name}", json.dumps({"batch": batch, "no_wait": True}), reply=inbox
        )
        messages = []
        while len(messages) < batch and not (message := client.next()).status:
            messages.append(message)
        # A request that lasts for ack_wait gets its own messages again, because none of them is acknowledged yet.
        is_slow = time.monotonic_ns() - began_ns >= ACK_WAIT_NS
        places = [tuple(map(int, message.reply.split(b".")[-5:-3])) for message in messages]
        for message, (deliveries, seq) in zip(messages, places, strict=True):
            self.got[reader][message.data] += not (is_slow and (deliveries - 1, seq) in places)
            if dice.random() < share:
                client.request(message.reply, "+ACK")
                self.done[reader].add(message.data)

    def pump(self, device, name, share=1, dice=random):
        """Handles the packets that the server has sent by now, and answers this share of them."""
        device.send(packet(0xC0))
        while (got := device.read())[0] >> 4 != PINGRESP:
            answers = dice.random() < share
            if got[0] >> 4 == PUBREL:
                self.got["PUBREL"][name, got[1]] += got[1] not in device.received
                device.send(packet(0x70, got[1]) * answers)
                self.done["owed"] -= {(name, got[1])} if answers else set()
                continue
            equal(got[0] >> 4, PUBLISH)
            message = device.message(*got)
            # nats-server may send these again when a session resumes.
            if message.retain:
                device.acknowledge(message._replace(qos=message.qos % 2))
                answers = message.qos == 2
            else:
                self.got[name][message.payload] += 1
                self.done[name].update([message.payload] * answers)
            if answers:
                packet_id = struct.pack(">H", message.packet_id)
                device.received.add(packet_id)
                self.done["owed"].update([(name, packet_id)] * (message.qos == 2))
                device.send(packet(0x30 + 16 * message.qos, packet_id))

    # ---- Coming to rest.

    def is_idle(self, user, stream):
        consumers = self.api(user, f"CONSUMER.LIST.{stream}").get("consumers") or ()
        return not any(each["num_pending"] + each["num_ack_pending"] for each in consumers)

    def catch_up(self):
        """Until the reader of each copy has a new message of each of its origins."""
        marks = {origin: self.payload() for origin in self.plan.origins}
        for origin, mark in marks.items():
            self.clients["a"].request(f"{origin}.x", mark)
        for (user, name), (_, origins) in self.plan.copies.items():
            reader = user, name, "all", ""
            until(
                lambda r=reader, o=origins: self.fetch(r) or all(self.got[r][marks[each]] for each in o),
                f"{name} copies",
            )

    def drain(self):
        self.catch_up()
        for reader in self.plan.readers:
            until(lambda r=reader: self.fetch(r) or self.is_done(*r[:3]), f"{reader} finishes")
        devices = {name: self.device(name) for name in FILTERS}
        check(all(device.session_present for device in devices.values()), "a session is lost")

        def are_served():
            # After a restart, earlier versions send no PUBREL until the client subscribes again.
            streams = ["$MQTT_msgs"] + ["$MQTT_out"] * (self.plan.minor >= 14)
            is_idle = all(self.is_idle("a", stream) for stream in streams)
            for name, device in devices.items():
                self.pump(device, name)
            return is_idle

        until(are_served, "the devices get their messages")
        for device in devices.values():
            device.vanish()

    def is_done(self, user, stream, name):
        info = self.api(user, f"CONSUMER.INFO.{stream}.{name}")
        return info["num_pending"] + info["num_ack_pending"] == 0

    def is_drained(self, user, name):
        config = self.api(user, f"STREAM.INFO.{name}")["config"]
        keeps_old = self.plan.is_forgetful and config["retention"] == "workqueue"
        return all(keeps_old and each.startswith(b"old-") for each in self.contents(user, name))

    def contents(self, user, name):
        state = self.api(user, f"STREAM.INFO.{name}")["state"]
        seqs = range(state["first_seq"], state["last_seq"] + 1) if state["messages"] else ()
        found = [self.api(user, f"STREAM.MSG.GET.{name}", {"seq": seq}).get("message") for seq in seqs]
        return [base64.b64decode(each.get("data", "")) for each in found if each]

    def retained(self):
        """Asks until the server has read them all: `kept/last` is the newest."""
        self.sender.publish("kept/last", last := self.payload(), qos=1, retain=True)
        for _ in attempts():
            device = self.device("", clean=True)
            device.subscribe("kept/#", "t/#")
            found = {message.topic: message.payload for message in device.waiting() if message.retain}
            device.goodbye()
            if found.get("kept/last") == last:
                return found
        raise Missing("no retained message")


@contextmanager
def living(plan, binary, store, *rest):
    # nats-server sends a message again only after ack_wait, also to a client that has just come back.
    config = CONFIG % (store, plan.domain, "1h" if binary == PIPIT else "500ms")
    with ServerProcess(binary, config) as server, ExitStack() as stack:
        life = Life(plan, server, *rest)
        stack.callback(life.close)
        yield life


def first_life(plan, seed, store):
    """Returns what readers have acknowledged, and the packet ids that wait for the sender's PUBREL."""
    dice, done = random.Random(seed), defaultdict(set)
    with living(plan, genuine_server(), store, "old", defaultdict(Counter), done) as life:
        life.create()
        work = [life.publish] * 3 + [life.read_some] * 4 + [life.put, life.send, life.send, life.visit]
        for _ in range(3):
            for step in dice.choices(work, k=12):
                step(dice)
            life.catch_up()
            life.remove(dice)
        held = [life.sender.new_id() for _ in range(dice.randrange(3) * (life.qos(2) - 1))]
        for packet_id in held:
            life.sender.publish(
                "t/a/x", life.payload(), qos=2, retain=dice.random() < 0.5, wait=False, packet_id=packet_id
            )
            life.sender.expect(PUBREC)
        for origin in dice.sample(list(plan.origins), dice.randrange(4)):  # the end finds some copies behind
            life.publish(dice, origin)
        life.server.stop(plan.end)
    return done, held


def later_lives(plan, seed, store, held, binary):
    """Returns what readers have received, and the retained and stored messages that are left."""
    dice, got, left = random.Random(-seed), defaultdict(Counter), {}
    for label in ("new", "newer"):
        with living(plan, binary, store, label, got, defaultdict(set)) as life:
            if binary != PIPIT:  # it may skip what is published before its sources have begun
                life.await_followers()
            for packet_id in held:  # the second time, the server must not know them any more
                life.sender.release(packet_id)
            life.drain()
            left[label] = life.retained()
            for step in dice.choices((life.publish, life.publish, life.put, life.send), k=5):
                step(dice)
            life.drain()
            for user, name in [("b", "KV_state"), ("a", "$MQTT_msgs"), *(("a", n) for n in plan.origins), *plan.copies]:
                if life.api(user, f"STREAM.INFO.{name}")["config"]["retention"] == "limits":
                    left[name] = life.contents(user, name) if label == "newer" else None
                elif binary == PIPIT:
                    until(partial(life.is_drained, user, name), f"{name} drains")
            if binary == PIPIT:
                equal([each for each in life.server.json("/overviewz")["reasons"] if "import" in each["kind"]], [])
            life.send(dice)  # these wait through the restart
            life.server.stop()
    return got, left


def compare_received(plan, got, their_got, done):
    """Pipit need not repeat what nats-server repeats."""
    for reader in {*got, *their_got}:
        ours, theirs = got[reader], their_got[reader]
        lost = set(theirs) - set(ours) - done[reader]
        check(not lost, reader, "loses", sorted(lost))
        # At each start, 2.9 may delete messages of an interest stream that it would have to send again.
        finished = () if plan.minor == 9 and plan.is_by_interest(reader) else done[reader]
        repeated = [each for each, count in ours.items() if count > max(theirs[each], each not in finished)]
        check(not repeated, reader, "repeats", repeated)


def compare_left(plan, left, their_left, done):
    """After a start, a source of nats-server may skip messages, or copy removed ones again."""
    if plan.is_forgetful:  # a replaced message comes back when its successor is deleted
        for topic in set(their_left["newer"]) - set(left["newer"]):
            check(their_left["newer"].pop(topic).startswith(b"old-"), "the retained message of", topic, "is lost")
    for name, theirs in their_left.items():
        if not name.startswith("Z"):
            equal((name, left[name]), (name, theirs))
            continue
        lost = set(theirs) - set(left[name]) - done["removed", name]
        check(not lost, name, "loses", sorted(lost))
        repeated = Counter(left[name]) - (Counter(theirs) | Counter(set(left[name])))
        check(not repeated, name, "repeats", repeated)


def swap(seed):
    if not genuine_server():
        raise Skipped("needs a nats-server")
    plan = Plan(seed)
    with tempfile.TemporaryDirectory(prefix="pipit-swap-") as folder, ThreadPoolExecutor() as threads:
        old, new = Path(folder, "old"), Path(folder, "new")
        done, held = first_life(plan, seed, old)
        if plan.by_command:
            Path(folder, "conf").write_text(CONFIG % (new, plan.domain, "1h"))
            subprocess.run([PIPIT, "import", old, "-c", Path(folder, "conf")], check=True, capture_output=True)
        else:
            shutil.copytree(old, new)
        control = threads.submit(later_lives, plan, seed, old, held, genuine_server())
        got, left = later_lives(plan, seed, new, held, PIPIT)
        if plan.minor == 9 and isinstance(control.exception(), Missing):  # now and then one of its sources stalls
            raise Skipped(f"nothing to compare with; nats-server waits {control.exception()}")
        check(not control.exception(), "nats-server itself:", control.exception())
        their_got, their_left = control.result()
    owed = set(+their_got.pop("PUBREL", Counter())) & done["owed"]
    equal(owed - set(+got.pop("PUBREL", Counter())), set())
    compare_received(plan, got, their_got, done)
    compare_left(plan, left, their_left, done)


if __name__ == "__main__":
    first = int(sys.argv[2]) if sys.argv[2:] else choose_seed()
    last = int(sys.argv[-1]) if sys.argv[2:] else first + 1
    tap([(f"seed {seed}", partial(swap, seed)) for seed in range(first, last + 1)], at_once=2)
