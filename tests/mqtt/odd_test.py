#!/usr/bin/env python3
"""Odd and broken packets: they close one connection, and nobody else notices. And what MQTT 5 adds for its clients.

odd_test.py PIPIT [CASE]
"""

import sys
import time

from tests.mqtt.device import CONNACK, DISCONNECT, PUBREC, Device, Message, block, packet, text
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess, check, equal, tap

CONFIG = """
listen: 127.0.0.1:-1
http: 127.0.0.1:-1
jetstream { store_dir: "@DIR@/js", max_mem: 64M, max_file: 1G }
mqtt { listen: 127.0.0.1:-1 }
"""


class Odd:
    def __init__(self, server):
        self.server = server

    def device(self, *args, **more):
        return Device(self.server.port("MQTT clients"), *args, **more)

    def closed_by(self, data, version=4, reason=None):
        """A client that sends this is closed, with a reason if it speaks version 5."""
        device = self.device(version=version)
        device.send(data)
        got = device.read()
        if reason is not None:
            equal((got[0] >> 4, got[1][0]), (DISCONNECT, reason))
            got = device.read()
        equal(got, None)


def case_packets_that_close_the_connection(odd):
    other = odd.device("other")
    other.subscribe("fine")
    for data in (
        packet(0x10, text("MQTT") + b"\4\2\0\0" + text("x")),  # a second CONNECT
        packet(0x36, text("a") + b"\0\1"),  # QoS 3
        packet(0x30, text("a/#")),
        packet(0x30, text("a/+")),
        packet(0x30, text("")),
        packet(0x30, b"\0\1\xff"),
        packet(0x30, b"\0\2a\0"),
        packet(0x32, text("a") + b"\0\0"),
        packet(0x80, b"\0\1" + text("a") + b"\0"),  # flags
        packet(0x82, b"\0\1"),
        packet(0x82, b"\0\0" + text("a") + b"\0"),
        packet(0xA2, b"\0\1"),
        packet(0xC0, b"x"),
        packet(0xF0),
        packet(0x00),
        packet(0x20, b"\0\0"),
        b"\x30\xff\xff\xff\xff\xff",
    ):
        odd.closed_by(data)
    odd.closed_by(packet(0x30, text("a/#") + b"\0"), 5, 0x90)
    odd.closed_by(packet(0x32, text("a") + b"\0\0\0"), 5, 0x82)
    odd.closed_by(packet(0xF0, b""), 5, 0x82)
    odd.closed_by(packet(0x30, text("") + block([(0x23, 9)])), 5, 0x82)
    odd.closed_by(packet(0x30, text("a") + block([(0x23, 33)])), 5, 0x94)
    other.publish("fine", "x")
    equal(len(other.take(1)), 1)


def case_the_first_packet(odd):
    for data in (
        packet(0xC0),
        packet(0x30, text("a")),
        b"\0\0",
        packet(0x10, b"\0\4MQTT"),
        packet(0x10, text("NATS") + b"\4\2\0\0"),
    ):
        equal(odd.device(raw=data).read(), None)
    for version, code in ((6, 0x84), (2, 1)):
        device = odd.device(version=version, expect=None)
        body = device.expect(CONNACK)
        equal(body[1], code)
    equal(odd.device(version=0x84, expect=None).expect(CONNACK), b"\0\0")  # a bridge of Mosquitto


def case_filters_that_are_refused(odd):
    for version, code in ((4, 0x80), (5, 0x8F)):
        device = odd.device(version=version)
        equal(
            device.subscribe("a/#/b", "ok", "a+/b", "a/b#", "$share/x", "$share//a"), [code, 0, code, code, code, code]
        )


def case_in_pieces_and_all_at_once(odd):
    for size in (1, 3, 10_000):
        device = odd.device()
        device.subscribe("pieces", qos=1)
        data = b"".join(packet(0x30, text("pieces") + b"%d" % number) for number in range(100))
        for at in range(0, len(data), size):
            device.send(data[at : at + size])
        equal([int(message.payload) for message in device.take(100)], list(range(100)))


def case_large_payloads(odd):
    for version in (4, 5):
        device = odd.device(version=version)
        device.subscribe("large")
        device.publish("large", b"1" * 2**20, qos=1)
        equal(len(device.next().payload), 2**20)
        device.publish("large", b"1" * (2**20 + 1), wait=False)
        if version == 5:
            equal(device.read()[1][0], 0x95)
        equal(device.read(), None)
    odd.server.wait_log('a payload of 1048577 bytes on "large": max_payload is 1048576')
    closed = odd.server.json("/connz?state=closed")["connections"]
    equal(closed[-1]["reason"], "Maximum Message Payload Exceeded")


def case_the_same_publish_twice(odd):
    device = odd.device()
    device.subscribe("twice", qos=2)
    for _ in range(2):
        device.publish("twice", "x", qos=2, packet_id=5, wait=False)
        device.expect(PUBREC)
    for _ in range(2):
        device.release(5)
    equal(len(device.waiting()), 1)


def case_share(odd):
    for version in (4, 5):
        hub, workers = odd.device(version=version), [odd.device(version=version) for _ in range(2)]
        for worker in workers:
            equal(worker.subscribe("$share/g/jobs/+", qos=1), [1])
        for number in range(10):
            hub.publish("jobs/x", b"%d" % number, qos=1)
        got = [int(message.payload) for worker in workers for message in worker.waiting()]
        equal(sorted(got), list(range(10)))
        for worker in workers:
            worker.goodbye()  # or it may get jobs of the next version


def case_properties_reach_subscribers(odd):
    program, sender, receiver = NatsClient(odd.server.port()), odd.device(version=5), odd.device(version=5)
    old = odd.device(version=4)
    program.subscribe("p.x")
    program.flush()
    for client in (receiver, old):
        client.subscribe("p/x", qos=1)
    given = [
        (1, 1),
        (3, b"text/plain"),
        (8, b"answers/1"),
        (9, b"\0\xff"),
        (0x26, ("name", "value")),
        (0x26, ("na me", " va=lue")),
    ]
    sender.publish("p/x", "x", qos=1, properties=given)
    equal(sorted(map(str, receiver.next().properties)), sorted(map(str, given)))
    equal(old.next().payload, b"x")
    message = program.next()
    equal(message.reply, b"answers.1")
    check(b"\r\nname: value\r\n" in message.headers, message.headers)
    check(b"\r\nNmqtt-Pub: 1\r\n" in message.headers, message.headers)
    program.publish("p.x", b"y", headers=b"NATS/1.0\r\nContent-Type: a/b\r\nX: 1\r\n\r\n", reply=b"_INBOX.a")
    equal(sorted(receiver.next().properties), [(3, b"a/b"), (8, b"_INBOX/a"), (0x26, ("X", "1"))])


def case_a_request_of_a_program(odd):
    program, device = NatsClient(odd.server.port()), odd.device(version=5)
    device.subscribe("light/state")
    inbox = program.new_inbox()
    program.publish("light.state", b"?", reply=inbox)
    question = device.next()
    device.publish(dict(question.properties)[8].decode(), "on")
    equal(program.next().data, b"on")


def case_options_of_subscriptions(odd):
    device, other = odd.device(version=5), odd.device(version=5)
    other.publish("o/kept", "kept", qos=1, retain=True)
    device.subscribe("o/#", options=4 | 8, properties=[(0x0B, 300)])  # no local, retain as published
    equal([(m.retain, dict(m.properties)[0x0B]) for m in device.take(1)], [(True, 300)])
    device.publish("o/x", "own")
    other.publish("o/x", "live", retain=True)
    equal([(m.payload, m.retain) for m in device.take(1)], [(b"live", True)])
    device.subscribe("o/#", options=0x10)  # retained messages for a new subscription only
    equal(device.waiting(), [])
    device.subscribe("o/kept", options=0x20)  # none
    equal(device.waiting(), [])
    other.publish("o/kept", "new", qos=1)
    equal(len(device.waiting()), 1)


def case_limits_of_the_client(odd):
    device = odd.device(version=5, properties=[(0x21, 2), (0x27, 100)])
    device.subscribe("l", qos=1)
    hub = odd.device()
    hub.publish("l", b"1" * 200, qos=1)
    for number in range(5):
        hub.publish("l", b"%d" % number, qos=1)
    first = [device.next(acknowledge=False) for _ in range(2)]
    device.send(packet(0xC0))
    equal(device.read()[0], 0xD0)
    for message in first:
        device.acknowledge(message)
    equal([int(m.payload) for m in first + device.take(3)], list(range(5)))


def case_authentication_methods_are_refused(odd):
    odd.device(version=5, properties=[(0x15, b"SCRAM-SHA-256"), (0x16, b"x")], expect=0x8C)


def case_aliases(odd):
    device = odd.device(version=5)
    device.subscribe("alias/#")
    device.publish("alias/living room", "1", properties=[(0x23, 3)])
    device.publish("", "2", properties=[(0x23, 3)])
    equal([(m.topic, m.payload) for m in device.take(2)], [("alias/living room", b"1"), ("alias/living room", b"2")])


def case_messages_expire(odd):
    keeper = odd.device("expires", version=5, clean=False, properties=[(0x11, 100)])
    keeper.subscribe("e/#", qos=1)
    keeper.vanish()
    hub = odd.device(version=5)
    hub.publish("e/1", "short", qos=1, properties=[(2, 1)])
    hub.publish("e/2", "long", qos=1, properties=[(2, 1000)])
    time.sleep(1.1)
    keeper = odd.device("expires", version=5, clean=False, properties=[(0x11, 100)])
    (message,) = keeper.take(1)
    equal(message.payload, b"long")
    check(900 < dict(message.properties)[2] <= 1000, message)


def case_sessions_and_wills_wait(odd):
    hub = odd.device(version=5)
    hub.subscribe("d/#")
    will = Message("d/will", b"gone", 0, False)
    for name, delay in (("back soon", 30), ("away", 1)):
        odd.device(name, 5, clean=False, will=will, will_properties=[(0x18, delay)], properties=[(0x11, 100)]).close()
    equal([message.payload for message in hub.take(1)], [b"gone"])
    again = odd.device("back soon", 5, clean=False, properties=[(0x11, 1)])
    check(again.session_present)
    again.goodbye()
    equal(hub.waiting(), [])


def case_figures_for_dashboards(odd):
    device = odd.device()
    device.subscribe("$SYS/broker/uptime", "$SYS/broker/clients/connected")
    got = {}
    # The figures may be from a moment without clients. New ones come each 10 s.
    deadline = time.monotonic() + PATIENCE_S
    while (len(got) < 2 or got["$SYS/broker/clients/connected"] == b"0") and time.monotonic() < deadline:
        message = device.next()
        got[message.topic] = message.payload
    check(got["$SYS/broker/uptime"].endswith(b" seconds"), got)
    check(int(got["$SYS/broker/clients/connected"]) > 0, got)


def main():
    cases = [(name[5:].replace("_", " "), case) for name, case in globals().items() if name.startswith("case_")]
    with ServerProcess(sys.argv[1], config=CONFIG) as server:
        odd = Odd(server)
        tap([(name, lambda case=case: case(odd)) for name, case in cases if len(sys.argv) < 3 or sys.argv[2] in name])


if __name__ == "__main__":
    main()
