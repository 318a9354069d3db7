#!/usr/bin/env python3
"""Kills a server with SIGKILL again and again while MQTT clients publish with QoS 1 and 2, and compares what it acknowledged
with what a subscriber gets, and what the two members of a shared subscription get together:

  - of what was acknowledged nothing is lost, and nothing with QoS 2 comes twice;
  - the subscriber's session is there after each start, also if the subscriber was away;
  - what a NATS client has published to a stream reaches the subscriber too, even if it was away.

    kill_test.py PIPIT [--kills N] [--seed N] [--power]

The seed decides what is published and when the kill comes. With --power each kill is a power cut of the simulated disk, in
front of a random write or sync.
"""

import argparse
import contextlib
import json
import random
import signal
import struct
import threading
import time

from tests.mqtt.device import PUBACK, PUBCOMP, PUBLISH, PUBREC, PUBREL, SUBACK, Device, packet, text
from tests.support.nats_client import NatsClient
from tests.support.power_cut import PowerCutServer
from tests.support.seeds import choose_seed
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

CONFIG = """
listen: 127.0.0.1:-1
jetstream { store_dir: "@DIR@/js", max_mem: 64M, max_file: 32M }
mqtt { listen: 127.0.0.1:-1 }
"""
WINDOW = 20  # publishes that are not acknowledged
ID_WINDOW_NS = 100_000_000
GONE = (OSError, AssertionError)  # what a client sees of a kill


def numbered(first, number, more=b""):
    return packet(first, struct.pack(">H", number) + more)


class Hub:
    """Publishes numbers with QoS 1 and 2. What was not acknowledged is sent again after each connect."""

    def __init__(self, name, chance):
        self.name, self.chance = name, chance
        self.open = {}  # packet id -> [QoS, payload, has PUBREC]
        self.acknowledged, self.made, self.last_id = {1: [], 2: []}, 0, 0
        self.device = None

    def connect(self, port):
        self.device = Device(port, self.name, clean=False)
        for number, (qos, payload, released) in self.open.items():
            self.device.send(numbered(0x62, number) if released else self.frame(number, qos, payload, 8))

    def frame(self, number, qos, payload, duplicate=0):
        return packet(0x30 | qos << 1 | duplicate, text(f"kill/{qos}") + struct.pack(">H", number) + payload)

    def fill(self):
        while len(self.open) < WINDOW:
            self.made, self.last_id = self.made + 1, self.last_id % 65535 + 1
            qos, payload = self.chance.choice((1, 2)), f"{self.name} {self.made}".encode()
            self.open[self.last_id] = [qos, payload, False]
            self.device.send(self.frame(self.last_id, qos, payload))

    def step(self):
        """Takes one answer. False: the server has gone."""
        got = self.device.read()
        if got is None:
            return False
        kind, number = got[0] >> 4, int.from_bytes(got[1][:2], "big")
        if kind == PUBREC:
            if number in self.open:
                self.open[number][2] = True
            self.device.send(numbered(0x62, number))
        elif kind in (PUBACK, PUBCOMP):
            if number in self.open:
                qos, payload, _ = self.open.pop(number)
                self.acknowledged[qos].append(payload)
        else:
            raise ValueError(f"packet {kind}")
        return True


class Reader:
    """Subscribes with QoS 2, and keeps the rules of a receiver: a packet id is one message until its PUBREL."""

    def __init__(self, name, wanted):
        self.name, self.wanted = name, wanted
        self.device, self.unreleased, self.got = None, set(), {1: [], 2: []}

    def connect(self, port, is_new=False):
        self.device = Device(port, self.name, clean=False)
        equal(self.device.session_present, not is_new)
        if is_new:
            equal(self.device.subscribe(self.wanted, qos=2), [2])

    def step(self):
        got = self.device.read()
        if got is None:
            return False
        kind = got[0] >> 4
        if kind == PUBREL:
            number = int.from_bytes(got[1][:2], "big")
            self.unreleased.discard(number)
            self.device.send(numbered(0x70, number))
            return True
        if kind in (SUBACK, PUBACK):
            return True
        equal(kind, PUBLISH)
        message = self.device.message(*got)
        if message.qos == 2:
            if message.packet_id not in self.unreleased:
                self.got[2].append(message.payload)
            self.unreleased.add(message.packet_id)
            self.device.send(numbered(0x50, message.packet_id))
        else:
            equal(message.qos, 1)
            self.got[1].append(message.payload)
            self.device.send(numbered(0x40, message.packet_id))
        return True


def run_until_gone(step, errors):
    """Steps until the server has gone; other faults are kept."""
    try:
        while step():
            pass
    except GONE:
        pass
    except Exception as error:  # noqa: BLE001 - a thread has nobody who would see it
        errors.append(error)


def compare(readers, wanted):
    """They take what waits for them, and have to have each message between them."""

    def got(qos):
        return [payload for reader in readers for payload in reader.got[qos]]

    for reader in readers:
        # The queue is in order, so this message comes last.
        topic = "end/" + reader.name
        end = text(topic) + b"\0\1" + topic.encode()
        reader.device.send(packet(0x82, b"\0\1" + text(topic) + b"\1"))
        reader.device.send(packet(0x32, end))
        while topic.encode() not in reader.got[1]:
            check(reader.step(), "the server has closed a reader")
    for qos in (1, 2):
        lost = wanted[qos] - set(got(qos))
        check(not lost, f"{len(lost)} of {len(wanted[qos])} lost with QoS {qos} for {readers[0].wanted}:", sorted(lost)[:5])
    twice = len(got(2)) - len(set(got(2)))
    check(not twice, f"{twice} came twice with QoS 2 for {readers[0].wanted}")


def kill(server, chance):
    time.sleep(chance.random() * 0.15)
    server.send(signal.SIGKILL)
    server.process.wait()


def cut_the_power(server, chance):
    server.fail_at(chance.randint(1, 120))
    wait_until(server.is_off)
    server.cut()


def kills(pipit, seed, count, by_power):
    chance, errors = random.Random(seed), []
    hubs = [Hub(f"hub{number}", random.Random(f"{seed} {number}")) for number in range(2)]
    reader, stored = Reader("reader", "kill/#"), []
    members = [Reader(f"member{number}", "$share/g/kill/#") for number in range(2)]
    with PowerCutServer(pipit, CONFIG, seed, 64 << 20) if by_power else ServerProcess(pipit, config=CONFIG) as server:
        for client in [reader, *members]:
            client.connect(server.port("MQTT clients"), is_new=True)
            client.device.close()
        program = NatsClient(server.port())
        program.request("$JS.API.STREAM.CREATE.KILL", b'{"name":"KILL","subjects":["kill.nats"]}')
        # Each start comes later than the queues remember a message id, as if the power had been off for an hour.
        queues = json.loads(program.request("$JS.API.STREAM.INFO.$MQTT_msgs").data)["config"]
        answer = program.request("$JS.API.STREAM.UPDATE.$MQTT_msgs", json.dumps({**queues, "duplicate_window": ID_WINDOW_NS}))
        check(b'"error"' not in answer.data, answer)
        for cycle in range(count + 1):
            port, last = server.port("MQTT clients"), cycle == count
            readers = [client for client in [reader, *members] if last or chance.random() > 0.4]
            for client in hubs + readers:
                client.connect(port)
            if last:
                break
            program = NatsClient(server.port())

            def publish(hub):
                hub.fill()
                return hub.step()

            def store(program=program):
                payload = b"nats %d" % len(stored)
                if b'"seq"' in program.request("kill.nats", payload).data:
                    stored.append(payload)
                return True

            steps = [lambda hub=hub: publish(hub) for hub in hubs] + [store] + [client.step for client in readers]
            threads = [threading.Thread(target=run_until_gone, args=(step, errors)) for step in steps]
            for thread in threads:
                thread.start()
            (cut_the_power if by_power else kill)(server, chance)
            for thread in threads:
                thread.join()
            check(not errors, errors)
            with contextlib.suppress(OSError):
                program.close()
            time.sleep(ID_WINDOW_NS / 1e9)
            server.launch()
        for hub in hubs:
            while hub.open:
                check(hub.step(), "the server has closed a connection")
        wanted = {1: set(), 2: set()}
        for hub in hubs:
            for qos in (1, 2):
                wanted[qos].update(hub.acknowledged[qos])
        wanted[1].update(stored)
        compare(members, wanted)
        compare([reader], wanted)
    print(f"# {count} kills, {len(wanted[1])} messages with QoS 1 ({len(stored)} of a stream), {len(wanted[2])} with QoS 2;"
          f" {len(reader.got[1]) - len(set(reader.got[1]))} with QoS 1 came again", flush=True)  # fmt: skip


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("pipit")
    parser.add_argument("--kills", type=int, default=15)
    parser.add_argument("--seed", type=int, default=choose_seed())
    parser.add_argument("--power", action="store_true")
    given = parser.parse_args()
    name = f"{given.kills} {'power cuts' if given.power else 'kills'}, seed {given.seed}"
    tap([(name, lambda: kills(given.pipit, given.seed, given.kills, given.power))])


if __name__ == "__main__":
    main()
