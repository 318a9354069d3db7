#!/usr/bin/env python3
"""Plays random days of MQTT clients with sessions, and compares what they get with a model: messages with QoS 1 and 2 and of
a stream, acknowledgements of some of them, broken connections, other subscriptions, reloads, restarts and kills.

  - nothing that was acknowledged to its publisher is lost, and nothing comes that was not subscribed to;
  - messages come in order, and again in order on each connection, with the packet id that they had;
  - no message comes twice with QoS 2, and no more are unacknowledged than the client allows.

    model_test.py PIPIT [--seeds N] [--first N] [--steps N]
"""

import argparse
import random
import signal
import struct

from tests.mqtt.device import PUBLISH, PUBREL, SUBACK, UNSUBACK, Device, block, packet, text
from tests.support.nats_client import NatsClient
from tests.support.seeds import choose_seed
from tests.support.server_process import ServerProcess, check, equal, tap

CONFIG = """
listen: 127.0.0.1:-1
reactors: REACTORS
mqtt { listen: 127.0.0.1:-1, max_ack_pending: 12, ack_wait: "ACK_WAIT" }
authorization { users: [
  { user: lamp, password: x, permissions { subscribe: ["m.>", "stream"] } }, { user: hub, password: x }
  { user: spare, password: p0 } ] }
"""
STORE = 'jetstream { store_dir: "@DIR@/js", max_mem: 16M, max_file: 1G }\n'
TOPICS = ("m/a", "m/b", "m/c")
FILTERS = {"m/a": ("m/a",), "m/b": ("m/b",), "m/+": TOPICS}


class Lamp:
    """A subscriber that keeps the rules of MQTT, and what the model expects of it. Payloads are rising numbers."""

    def __init__(self, name, version, window):
        self.name, self.version, self.window = name, version, window
        self.device, self.has_session = None, False
        self.filters = {}
        self.due, self.allowed = {}, set()  # numbers that have to come, with their topics; all that may
        self.ids, self.exact = {}, set()  # the packet id of each number; numbers that came with QoS 2
        self.unreleased = set()  # packet ids
        self.unanswered, self.last = {}, 0  # of this connection: messages by packet id, the latest number
        self.releasing = set()

    def connect(self, port):
        """A connection that is still there is taken over."""
        old, properties = self.device, [(0x11, 3600), (0x21, self.window)]
        self.device = Device(port, self.name, self.version, clean=False, user="lamp", password="x", properties=properties)
        equal(self.device.session_present, self.has_session)
        if old:
            old.close()
        self.unanswered, self.last, self.releasing = {}, 0, set()
        if not self.has_session:
            self.has_session = True
            self.subscribe("stream", 1)

    def drop(self):
        if self.device:
            self.device.close()
        self.device = None

    def topics(self):
        return {topic for each in self.filters for topic in FILTERS.get(each, (each,))}

    def expect(self, topic, number):
        if topic in self.topics():
            self.due[number] = topic
            self.allowed.add(number)

    def ask(self, first, body, answer):
        self.device.send(packet(first, b"\0\1" + (block(()) if self.version == 5 else b"") + body))
        while (got := self.step())[0] >> 4 != answer:
            pass
        return got[1]

    def subscribe(self, name, qos):
        equal(self.ask(0x82, text(name) + bytes([qos]), SUBACK)[-1], qos)
        self.filters[name] = qos

    def unsubscribe(self, name):
        # What waits for it may come or not, also if another filter matches, which may be newer than the message.
        self.due = {number: topic for number, topic in self.due.items() if topic not in FILTERS[name]}
        self.ask(0xA2, text(name), UNSUBACK)
        self.filters.pop(name, None)

    def step(self):
        got = self.device.read()
        check(got, "the server has closed", self.name)
        if got[0] >> 4 == PUBREL:
            packet_id = int.from_bytes(got[1][:2], "big")
            self.unreleased.discard(packet_id)
            self.releasing.discard(packet_id)
            self.unanswered.pop(packet_id, None)
            self.device.send(packet(0x70, got[1][:2]))
        elif got[0] >> 4 == PUBLISH:
            self.take(self.device.message(*got))
        return got

    def take(self, message):
        number = int(message.payload)
        check(number in self.allowed and message.qos > 0, self.name, "gets", message)
        check(all(n >= number for n, topic in self.due.items() if (topic == "stream") == (message.topic == "stream")),
              self.name, "gets", message, "before", min(self.due, default=0))  # fmt: skip
        self.due.pop(number, None)
        is_resent = self.version < 5 and message.duplicate and self.ids.get(number) == message.packet_id
        if message.topic != "stream":
            check(number > self.last or is_resent, self.name, "gets", message, "after", self.last)
            equal(self.ids.get(number, message.packet_id), message.packet_id)
            self.last = max(self.last, number)
        self.ids[number] = message.packet_id
        if message.qos == 2 and message.packet_id not in self.unreleased:
            check(number not in self.exact, self.name, "gets twice", message)
            self.exact.add(number)
            self.unreleased.add(message.packet_id)
        if message.packet_id not in self.releasing:
            self.unanswered[message.packet_id] = message
        # One that is sent again may have crossed its acknowledgement.
        check(self.version < 5 or len(self.unanswered) + len(self.releasing) <= self.window, self.name, "gets too many")

    def answer(self, packet_id):
        qos = self.unanswered.pop(packet_id).qos
        self.device.send(packet(0x40 if qos == 1 else 0x50, struct.pack(">H", packet_id)))
        if qos == 2:
            self.releasing.add(packet_id)

    def read(self, most):
        """Waits for up to so many packets, as far as they have to come without another acknowledgement."""
        while most > 0 and self.due and len(self.unanswered) < self.window:
            self.step()
            most -= 1

    def read_all(self):
        while self.due or self.unanswered or self.releasing:
            for packet_id in list(self.unanswered):
                self.answer(packet_id)
            if self.due or self.releasing:
                self.step()


class Day:
    def __init__(self, server, chance, is_kept):
        self.server, self.chance, self.is_kept = server, chance, is_kept
        self.lamps = [Lamp("old", 4, 12), Lamp("new", 5, 12), Lamp("small", 5, 3)]
        self.number = self.reloads = self.changes = 0
        self.hub = self.program = None
        self.begin()
        if is_kept:
            self.program.request("$JS.API.STREAM.CREATE.S", b'{"name":"S","subjects":["stream"]}')
        for lamp in self.lamps:
            self.here(lamp).subscribe("m/+", 2)

    def begin(self):
        self.hub = Device(self.server.ready().port("MQTT clients"), user="hub", password="x")
        self.program = NatsClient(self.server.port(), user="hub", **{"pass": "x"})

    def here(self, lamp):
        if not lamp.device:
            lamp.connect(self.server.port("MQTT clients"))
        return lamp

    def publish(self, _lamp):
        for _ in range(self.chance.randint(1, 8)):
            self.number += 1
            topic = self.chance.choice(TOPICS + ("stream",) * self.is_kept)
            if topic == "stream":
                check(b'"seq"' in self.program.request(topic, b"%d" % self.number).data)
            else:
                self.hub.publish(topic, b"%d" % self.number, qos=self.chance.choice((1, 2)))
            for lamp in self.lamps:
                lamp.expect(topic, self.number)

    def read(self, lamp):
        self.here(lamp).read(self.chance.randint(1, 15))

    def answer(self, lamp):
        some = list(self.here(lamp).unanswered)
        if self.chance.random() < 0.3:
            self.chance.shuffle(some)
        for packet_id in some[: self.chance.randint(0, len(some))]:
            lamp.answer(packet_id)

    def catch_up(self, lamp):
        self.here(lamp).read_all()

    def drop(self, lamp):
        lamp.drop()

    def take_over(self, lamp):
        lamp.connect(self.server.port("MQTT clients"))

    def subscribe(self, lamp):
        self.here(lamp).subscribe(self.chance.choice(list(FILTERS)), self.chance.choice((1, 2)))

    def unsubscribe(self, lamp):
        self.here(lamp).unsubscribe(self.chance.choice(list(FILTERS)))

    def reload(self, _lamp):
        config = self.server.config.read_text()
        self.server.config.write_text(config.replace(f"p{self.changes} ", f"p{self.changes + 1} "))
        self.reloads, self.changes = self.reloads + 1, self.changes + 1
        self.server.send(signal.SIGHUP)
        self.server.wait_log("Reloaded server configuration", self.reloads)

    def restart(self, _lamp):
        self.server.stop(self.chance.choice((signal.SIGINT, signal.SIGKILL, signal.SIGKILL)))
        for client in (self.hub, self.program):
            client.close()
        for lamp in self.lamps:
            lamp.drop()
        self.reloads = 0
        self.server.launch()
        self.begin()

    def play(self, steps):
        weights = {self.publish: 20, self.read: 25, self.answer: 20, self.catch_up: 4, self.drop: 8, self.take_over: 6,
                   self.subscribe: 7, self.unsubscribe: 3, self.reload: 1.5, self.restart: 2 * self.is_kept}  # fmt: skip
        for _ in range(steps):
            self.chance.choices(list(weights), list(weights.values()))[0](self.chance.choice(self.lamps))
        for lamp in self.lamps:
            self.catch_up(lamp)


def day(pipit, seed, steps):
    """Each fourth day is without JetStream, and each third one has an ack_wait that runs out all the time."""
    is_kept = seed % 4 != 0
    config = CONFIG.replace("REACTORS", str(1 + seed % 2 * 2)).replace("ACK_WAIT", "30s" if seed % 3 else "20ms")
    with ServerProcess(pipit, config=config + STORE * is_kept) as server:
        Day(server, random.Random(seed), is_kept).play(steps)
        status, log = server.stop()
        equal((status, "could not" in log), (0, False))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("pipit")
    parser.add_argument("--seeds", type=int, default=4)
    parser.add_argument("--first", type=int, default=choose_seed())
    parser.add_argument("--steps", type=int, default=300)
    given = parser.parse_args()
    seeds = range(given.first, given.first + given.seeds)
    tap([(f"seed {seed}", lambda seed=seed: day(given.pipit, seed, given.steps)) for seed in seeds], at_once=4)


if __name__ == "__main__":
    main()
