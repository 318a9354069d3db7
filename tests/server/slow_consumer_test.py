#!/usr/bin/env python3
"""Proves what `slow_consumer` promises to clients that stop reading for a while: who keeps the newest message of each
subject gets that, in order; who drops the oldest gets the newest without a gap; replies and messages of consumers are
never dropped; and healthy readers with the same rules get everything. Over TCP, and over WebSocket with compression.

    slow_consumer_test.py PIPIT
"""
import base64
import itertools
import json
import os
import re
import socket
import sys
import zlib

from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess, WebSocket, check, equal, tap, wait_until

PIPIT = sys.argv[1]
PRICES = 40  # subjects of prices
CONFIG = """
listen: "127.0.0.1:-1"
http: "127.0.0.1:-1"
websocket { listen: "127.0.0.1:-1", no_tls: true, compression: true }
jetstream { store_dir: "@DIR@/store" }
max_payload: 64KB
max_pending: 4MB
write_deadline: "DEADLINE"
SERVER
authorization { users: [
  { user: page, password: x, slow_consumer { "price.>": keep_newest, "log.>": drop_oldest } }
  { user: plain, password: x }
] }
"""


def config(server="", deadline="60s"):
    return CONFIG.replace("SERVER", server).replace("DEADLINE", deadline)


def started(deadline="60s"):
    return ServerProcess(PIPIT, config=config(deadline=deadline)).ready()


class Inflated(WebSocket):
    """A WebSocket whose server compresses."""

    def __init__(self, port):
        wanted = "permessage-deflate; server_no_context_takeover; client_no_context_takeover"
        super().__init__(port, [f"Sec-WebSocket-Extensions: {wanted}"])
        self.compressed = 0

    def recv(self, size):
        message = b""
        while True:
            while len(self._bytes) < 2 or len(self._bytes) < (needed := self._frame_size()):
                if not self._more():
                    return b""
            first, frame, self._bytes = self._bytes[0], self._bytes[:needed], self._bytes[needed:]
            payload = frame[{126: 4, 127: 10}.get(frame[1], 2):]
            if first & 15 > 2:
                if first & 15 == 8:
                    return b""
                continue
            if first & 15:
                packed = first & 0x40
            message += payload
            if first & 0x80:
                break
        if not packed:
            return message
        self.compressed += 1
        return zlib.decompressobj(-15).decompress(message + b"\0\0\xff\xff")

    def _frame_size(self):
        length = self._bytes[1]
        if length < 126:
            return 2 + length
        end = 4 if length == 126 else 10
        return end + int.from_bytes(self._bytes[2:end], "big") if len(self._bytes) >= end else 1 << 62


def reader_of(server, web=False, user="page"):
    """A client whose messages wait until it is asked for them."""
    if web:
        line = Inflated(server.port("websocket clients"))
    else:
        line = socket.socket()
        line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
        line.settimeout(PATIENCE_S)
        line.connect(("127.0.0.1", server.port()))
    return NatsClient(0, line, user=user, name="reader", **{"pass": "x"})


def of_reader(server):
    """What /connz says of the first reader."""
    return next(c for c in server.json("/connz")["connections"] if c.get("name") == "reader")


class Prices:
    """Publishes numbers that rise, to one subject after the other."""

    def __init__(self, server):
        self.client = NatsClient(server.port(), user="plain", **{"pass": "x"})
        self.last = 0

    def publish(self, rounds=50, prefix="price"):
        pieces = []
        for _ in range(rounds):
            for subject in range(PRICES):
                self.last += 1
                rest = base64.b64encode(os.urandom(141))  # hardly smaller when it is compressed
                pieces.append(self.client.frame(f"{prefix}.{subject}", b"%09d " % self.last + rest))
        self.client.send(b"".join(pieces))
        self.client.flush()

    def publish_until_dropped(self, server, prefix="price"):
        """Until the reader has lost some."""
        def dropped():
            self.publish(prefix=prefix)
            return of_reader(server).get("dropped_msgs", 0) > 1000
        wait_until(dropped)


def numbers(messages):
    return [int(message.data[:9]) for message in messages]


def read_until(reader, done):
    got = []
    while not done(got):
        got.append(reader.next())
    return got


def keeps_newest(web):
    with started() as server:
        reader, healthy, prices = reader_of(server, web), reader_of(server, web), Prices(server)
        for one in reader, healthy:
            one.subscribe("price.>")
            one.flush()
        heard = []

        def go_on():
            """So little at once that the healthy reader is never behind, however slow the machine is."""
            for _ in range(20):
                prices.publish(1)
                heard.extend(numbers(read_until(healthy, lambda got: len(got) == PRICES)))

        wait_until(lambda: go_on() or of_reader(server).get("dropped_msgs", 0) > 1000)
        held = of_reader(server)["pending_bytes"]
        for _ in range(10):
            go_on()
        check(of_reader(server)["pending_bytes"] < held + 200_000, "memory grows with the messages")
        prices.client.publish("price.end", b"end")
        got = read_until(reader, lambda got: got and got[-1].data.startswith(b"end"))[:-1]
        for subject in range(PRICES):
            own = numbers(message for message in got if message.subject == b"price.%d" % subject)
            equal(own, sorted(set(own)))
            equal(own[-1], prices.last - PRICES + 1 + subject)
        check(heard == list(range(1, prices.last + 1)), "the healthy reader misses some")
        # It has caught up, and gets everything again.
        prices.publish(2)
        equal(numbers(read_until(reader, lambda got: len(got) == 2 * PRICES)),
              list(range(prices.last - 2 * PRICES + 1, prices.last + 1)))
        if web:
            check(reader.socket.compressed > 0, "nothing was compressed")


def drops_oldest():
    with started() as server:
        reader, prices = reader_of(server), Prices(server)
        reader.subscribe("log.>")
        reader.flush()
        prices.publish_until_dropped(server, "log")
        got = numbers(read_until(reader, lambda got: got and int(got[-1].data[:9]) == prices.last))
        gaps = [number for before, number in itertools.pairwise(got) if number != before + 1]
        equal(len(gaps), 1)
        check(prices.last - gaps[0] > 1000, "only", prices.last - gaps[0], "messages waited")


def never_drops_replies_and_stored_messages():
    with started() as server:
        reader, prices = reader_of(server), Prices(server)
        js = prices.client
        for name, config in (("STREAM.CREATE.jobs", {"name": "jobs", "subjects": ["price.job"]}),
                             ("CONSUMER.CREATE.jobs.push", {"stream_name": "jobs", "config": {
                                 "durable_name": "push", "deliver_subject": "price.jobs", "ack_policy": "none"}})):
            answer = json.loads(js.request(f"$JS.API.{name}", json.dumps(config).encode()).data)
            check("error" not in answer, answer)
        worker = NatsClient(server.port(), user="plain", **{"pass": "x"})  # makes the consumer deliver
        worker.subscribe("price.jobs")
        for sid, subject in enumerate(("price.*", "_INBOX.reader.*"), 2):
            reader.subscribe(subject, sid)
        reader.flush()
        prices.publish_until_dropped(server)
        for number in range(100):
            js.publish(f"_INBOX.reader.{number}", b"answer %d" % number)
            js.publish("price.job", b"job %d" % number, reply=js.new_inbox())
        js.flush()
        wait_until(lambda: json.loads(js.request("$JS.API.CONSUMER.INFO.jobs.push").data)["delivered"]["stream_seq"] == 100)
        js.publish("price.end", b"end")
        got = read_until(reader, lambda got: got and got[-1].data == b"end")
        equal([m.data for m in got if m.subject.startswith(b"_INBOX")], [b"answer %d" % n for n in range(100)])
        equal([m.data for m in got if m.reply.startswith(b"$JS.ACK")], [b"job %d" % n for n in range(100)])


def never_drops_replies_to_other_inboxes():
    with started() as server:
        reader, prices = reader_of(server), Prices(server)
        reader.subscribe("price.>")
        reader.publish("service", reply="price.inbox")
        reader.flush()
        prices.publish_until_dropped(server)
        for number in range(100):
            prices.client.publish("price.inbox", b"%09d" % number)
        prices.client.publish("price.end", b"end")
        prices.client.flush()
        got = read_until(reader, lambda got: got and got[-1].data == b"end")
        equal(numbers(message for message in got if message.subject == b"price.inbox" and message.data), list(range(100)))


def drains(prefix):
    """Clients end a subscription by UNSUB and PING, and take the PONG for the end of its messages."""
    with started() as server:
        reader, prices = reader_of(server), Prices(server)
        reader.subscribe(f"{prefix}.>")
        reader.flush()
        prices.publish_until_dropped(server, prefix)
        reader.send(b"UNSUB 2\r\n")
        reader.flush()
        check(prices.last in numbers(reader.kept), "the last message is missing")
        equal(len(reader.kept) + of_reader(server)["dropped_msgs"], prices.last)


def others_are_cut():
    """The default, while a reader with rules outlives write_deadline."""
    with started("300ms") as server:
        reader, plain, prices = reader_of(server), reader_of(server, user="plain"), Prices(server)
        for one in reader, plain:
            one.subscribe("price.>")
            one.flush()
        prices.publish_until_dropped(server)
        wait_until(lambda: prices.publish() or server.json("/connz?state=closed")["connections"])
        closed, = server.json("/connz?state=closed")["connections"]
        check(closed["reason"].startswith("Slow Consumer"), closed["reason"])
        equal(len(server.json("/connz")["connections"]), 2)
        metrics = server.get("/metrics")[2]
        check(int(re.search(r"^pipit_clients_dropped_messages\{.*\} (\d+)", metrics, re.MULTILINE)[1]) > 1000, metrics)


def a_reload_changes_rules():
    with started() as server:
        reader, prices = reader_of(server, user="plain"), Prices(server)
        reader.subscribe("price.>")
        reader.flush()
        server.config.write_text(server.config.read_text().replace(
            "write_deadline", "slow_consumer: keep_newest\nwrite_deadline", 1))
        server.send(1)
        server.wait_log("Reloaded server configuration")
        prices.publish_until_dropped(server)
        prices.client.publish("price.end", b"end")
        read_until(reader, lambda got: got and got[-1].data == b"end")


def faults_are_named():
    for rules, fault in (("slow_consumer: newest", 'expected disconnect, drop_oldest or keep_newest, found "newest"'),
                         ('slow_consumer { "a..b": keep_newest }', '"a..b" is not a valid subject'),
                         ('slow_consumer { "_INBOX.>": keep_newest }', "replies to requests are never dropped"),
                         ("slow_consumer: 7", "expected disconnect, drop_oldest or keep_newest, or these by subject")):
        with ServerProcess(PIPIT, config=config(rules)) as server:
            status, text = server.end()
            check(status != 0 and fault in text and re.search(r":9:\d+: ", text), text)


tap([("a TCP client gets the newest message of each subject", lambda: keeps_newest(False)),
     ("a WebSocket with compression gets the newest message of each subject", lambda: keeps_newest(True)),
     ("the oldest messages are dropped, the others come without a gap", drops_oldest),
     ("replies and messages of consumers are never dropped", never_drops_replies_and_stored_messages),
     ("replies are never dropped, whatever the inbox", never_drops_replies_to_other_inboxes),
     ("the newest messages come before the end of a subscription", lambda: drains("price")),
     ("the last megabyte comes before the end of a subscription", lambda: drains("log")),
     ("without rules a slow client is cut off", others_are_cut),
     ("a reload changes the rules of connected clients", a_reload_changes_rules),
     ("the configuration names faults", faults_are_named)])
