"""An MQTT client that tests steer packet by packet: versions 3.1.1 and 5, with nothing between them and the bytes."""

import socket
import struct
from collections import deque
from typing import NamedTuple

from tests.support.server_process import connected, equal

CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP, SUBACK, UNSUBACK, PINGRESP, DISCONNECT = (
    2,
    3,
    4,
    5,
    6,
    7,
    9,
    11,
    13,
    14,
)
ACCEPTED = b"\0\0"

# Properties by their number: how long their values are, or "text", or "pair".
KINDS = {
    0x01: 1, 0x02: 4, 0x03: "text", 0x08: "text", 0x09: "text", 0x0B: "number", 0x11: 4, 0x12: "text", 0x13: 2, 0x15: "text",
    0x16: "text", 0x17: 1, 0x18: 4, 0x19: 1, 0x1A: "text", 0x1C: "text", 0x1F: "text", 0x21: 2, 0x22: 2, 0x23: 2, 0x24: 1,
    0x25: 1, 0x26: "pair", 0x27: 4, 0x28: 1, 0x29: 1, 0x2A: 1,
}  # fmt: skip


class Message(NamedTuple):
    topic: str
    payload: bytes
    qos: int = 0
    retain: bool = False
    duplicate: bool = False
    packet_id: int = 0
    properties: tuple = ()


def text(value):
    data = value if isinstance(value, bytes) else value.encode()
    return struct.pack(">H", len(data)) + data


def number(value):
    out = b""
    while True:
        value, low = value >> 7, value & 0x7F
        out += bytes([low | (0x80 if value else 0)])
        if not value:
            return out


def block(properties):
    """[(number, value)] as they are sent."""
    out = b""
    for name, value in properties:
        kind = KINDS[name]
        out += bytes([name])
        if kind == "pair":
            out += text(value[0]) + text(value[1])
        elif kind == "text":
            out += text(value)
        else:
            out += number(value) if kind == "number" else value.to_bytes(kind, "big")
    return number(len(out)) + out


def packet(first, body=b""):
    return bytes([first]) + number(len(body)) + body


class Reader:
    def __init__(self, data):
        self.rest = data

    def take(self, size):
        taken, self.rest = self.rest[:size], self.rest[size:]
        return taken

    def integer(self, size):
        return int.from_bytes(self.take(size), "big")

    def number(self):
        value = shift = 0
        while True:
            byte = self.integer(1)
            value, shift = value | (byte & 0x7F) << shift, shift + 7
            if byte < 0x80:
                return value

    def text(self):
        return self.take(self.integer(2))

    def properties(self):
        inner, found = Reader(self.take(self.number())), []
        while inner.rest:
            name = inner.integer(1)
            kind = KINDS[name]
            if kind == "pair":
                value = (inner.text().decode(), inner.text().decode())
            elif kind == "text":
                value = inner.text()
            else:
                value = inner.number() if kind == "number" else inner.integer(kind)
            found.append((name, value))
        return tuple(found)


class Device:
    """`expect`: the code of the CONNACK; None: it is read later. `will`: a Message."""

    def __init__(self, port, client_id="", version=4, clean=True, keep_alive=0, will=None, user=None, password=None,
                 properties=(), will_properties=(), expect=0, wrap=None, raw=None):  # fmt: skip
        self.version = version
        self.socket = connected(port)
        if wrap:
            self.socket = wrap(self.socket)
        self._bytes = b""
        self.kept = deque()  # messages that came while something else was waited for
        self._last_id = 0
        self._unwaited = set()  # publishes whose acknowledgement nobody waits for
        if raw is not None:  # in place of a CONNECT
            self.send(raw)
            return
        flags = 2 * clean
        tail = text(client_id)
        if will:
            flags |= 4 | will.qos << 3 | 32 * will.retain
            tail += (block(will_properties) if version == 5 else b"") + text(will.topic) + text(will.payload)
        if user is not None:
            flags |= 0x80
            tail += text(user)
        if password is not None:
            flags |= 0x40
            tail += text(password)
        head = text("MQIsdp" if version == 3 else "MQTT") + bytes([version, flags]) + struct.pack(">H", keep_alive)
        self.send(packet(0x10, head + (block(properties) if version == 5 else b"") + tail))
        if expect is not None:
            self.session_present, code = self.connack()
            equal(code, expect)

    def connack(self):
        body = self.expect(CONNACK)
        self.connected = Reader(body[2:]).properties() if self.version == 5 else ()
        return bool(body[0]), body[1]

    def send(self, data):
        self.socket.sendall(data)

    def close(self):
        """As if the network had gone."""
        self.socket.close()

    def vanish(self):
        """As close(), but it returns when the server has noticed."""
        self.socket.shutdown(socket.SHUT_WR)
        while self.read():
            pass
        self.close()

    def goodbye(self):
        self.send(packet(0xE0))
        equal(self.read(), None)
        self.close()

    def _more(self):
        try:
            piece = self.socket.recv(65536)
        except ConnectionResetError:
            piece = b""
        self._bytes += piece
        return bool(piece)

    def read(self):
        """The next packet as (first byte, body); None when the server has closed the connection."""
        while (got := self._any()) and got[0] >> 4 == PUBACK and got[1][:2] in self._unwaited:
            self._unwaited.remove(got[1][:2])
        return got

    def _any(self):
        while True:
            size = shift = 0
            for at, byte in enumerate(self._bytes[1:5], 2):
                size, shift = size | (byte & 0x7F) << shift, shift + 7
                if byte < 0x80 and len(self._bytes) >= at + size:
                    found = self._bytes[0], self._bytes[at : at + size]
                    self._bytes = self._bytes[at + size :]
                    return found
                if byte < 0x80:
                    break
            if not self._more():
                return None

    def message(self, first, body):
        reader = Reader(body)
        topic, qos = reader.text().decode(), first >> 1 & 3
        packet_id = reader.integer(2) if qos else 0
        properties = reader.properties() if self.version == 5 else ()
        return Message(topic, reader.rest, qos, bool(first & 1), bool(first & 8), packet_id, properties)

    def expect(self, kind):
        """The body of the next packet of that kind. Messages that come before are kept."""
        while True:
            got = self.read()
            if got is None:
                raise AssertionError(f"closed instead of packet {kind}")
            first, body = got
            if first >> 4 == kind:
                return body
            if first >> 4 != PUBLISH:
                raise AssertionError(f"packet {first >> 4} with {body!r} instead of {kind}")
            self.kept.append(self.message(first, body))

    def next(self, acknowledge=True):
        """The next message."""
        if self.kept:
            message = self.kept.popleft()
        else:
            got = self.read()
            if got is None or got[0] >> 4 != PUBLISH:
                raise AssertionError(f"{got} instead of a message")
            message = self.message(*got)
        if acknowledge:
            self.acknowledge(message)
        return message

    def acknowledge(self, message):
        if message.qos == 1:
            self.send(packet(0x40, struct.pack(">H", message.packet_id)))
        if message.qos == 2:
            self.send(packet(0x50, struct.pack(">H", message.packet_id)))
            equal(self.expect(PUBREL)[:2], struct.pack(">H", message.packet_id))
            self.send(packet(0x70, struct.pack(">H", message.packet_id)))

    def take(self, count):
        return [self.next() for _ in range(count)]

    def waiting(self):
        """All messages that the server has sent by now."""
        self.send(packet(0xC0))
        self.expect(PINGRESP)
        found = list(self.kept)
        self.kept.clear()
        for message in found:
            self.acknowledge(message)
        return found

    def new_id(self):
        self._last_id = self._last_id % 65535 + 1
        return self._last_id

    def publish(
        self, topic, payload=b"", qos=0, retain=False, wait=True, packet_id=None, duplicate=False, properties=()
    ):
        """With QoS 1 and 2 it returns when the server has the message: the reason, 0 before version 5."""
        packet_id = packet_id or (self.new_id() if qos else 0)
        body = text(topic) + (struct.pack(">H", packet_id) if qos else b"")
        body += block(properties) if self.version == 5 else b""
        data = payload if isinstance(payload, bytes) else payload.encode()
        self.send(packet(0x30 | qos << 1 | retain | 8 * duplicate, body + data))
        if not qos or not wait:
            if qos == 1:
                self._unwaited.add(struct.pack(">H", packet_id))
            return packet_id
        answer = self.expect(PUBACK if qos == 1 else PUBREC)
        equal(answer[:2], struct.pack(">H", packet_id))
        if qos == 2 and answer[2:3] < b"\x80":
            self.release(packet_id)
        return answer[2] if answer[2:] else 0

    def release(self, packet_id):
        self.send(packet(0x62, struct.pack(">H", packet_id)))
        equal(self.expect(PUBCOMP)[:2], struct.pack(">H", packet_id))

    def subscribe(self, *filters, qos=0, options=0, properties=()):
        """The codes of the SUBACK. A filter may be (filter, QoS)."""
        return self.granted(self.ask_to_subscribe(*filters, qos=qos, options=options, properties=properties))

    def ask_to_subscribe(self, *filters, qos=0, options=0, properties=()):
        """The packet id, for granted()."""
        packet_id = self.new_id()
        body = struct.pack(">H", packet_id) + (block(properties) if self.version == 5 else b"")
        for each in filters:
            name, wanted = each if isinstance(each, tuple) else (each, qos)
            body += text(name) + bytes([wanted | options])
        self.send(packet(0x82, body))
        return packet_id

    def granted(self, packet_id):
        answer = Reader(self.expect(SUBACK))
        equal(answer.integer(2), packet_id)
        if self.version == 5:
            answer.properties()
        return list(answer.rest)

    def unsubscribe(self, *filters):
        packet_id = self.new_id()
        body = struct.pack(">H", packet_id) + (block(()) if self.version == 5 else b"")
        self.send(packet(0xA2, body + b"".join(map(text, filters))))
        answer = Reader(self.expect(UNSUBACK))
        equal(answer.integer(2), packet_id)
        if self.version == 5:
            answer.properties()
        return list(answer.rest)
