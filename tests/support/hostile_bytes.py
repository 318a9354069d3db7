"""Seeded messages with arbitrary bytes in each field of each protocol, and a visitor that sends them."""

import base64
import contextlib
import random
import re
import socket
from dataclasses import dataclass
from urllib.parse import quote_from_bytes

from tests.mqtt.device import Device, Message
from tests.support.nats_client import Message as NatsMessage
from tests.support.nats_client import NatsClient
from tests.support.server_process import WebSocket, connected

# Bytes at which some parser splits, ends, trims or fails to decode a field.
PIECES = [b"\r", b"\r1", b"\r\r", b"\n", b"\r\n", b"\r\n\r\n", b"\t", b" ", b"\x0b", b"\x0c", b"\x00", b"\x1c", b"\x7f",
          b"\xff", b"\xe9", b"\xc3", b"\xed\xa0\x80", b"\xc0\x8d", b":", b"@", b"%", b"%0B", b"%0D", b"%E9", b"+", b"|", b"1",
          b"..", b".>", *(text.encode() for text in "\x85\xa0\u2028\u3000\ufeff\xe9")]
STATUSES = [b"", b" 100 Idle Heartbeat", b" 100 FlowControl Request", b" 503", b" 404 No Messages", b" 409", b" 1", b" "]
RESPONSE_TOPIC, CONTENT_TYPE, CORRELATION, USER_PROPERTY = 0x08, 0x03, 0x09, 0x26
# The server may close a connection for any of these bytes. The clients raise an AssertionError for that, and for -ERR.
REFUSED = (OSError, AssertionError)
VERSION_LINE = re.compile(rb"(NATS/1\.0( \d{3}( [ -~]*)?)?)?")


def is_readable(message: NatsMessage) -> bool:
    """What the strictest of the official clients need."""
    try:
        names, headers = (message.subject + message.reply).decode(), message.headers.decode()
    except UnicodeDecodeError:
        return False
    return (not re.search("[\x00-\x20\x7f]", names) and not re.search("[\r\n]", headers.replace("\r\n", ""))
            and bool(VERSION_LINE.fullmatch(message.headers.partition(b"\r\n")[0])))


def basic_login(user: str, password: str) -> str:
    """The value of an Authorization header."""
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


@dataclass
class Visitor:
    """Each attempt has its own connection, and returns when the server has handled or refused it.

    `ports` has the keys "nats", "websocket" and "mqtt". Without a `user`, `secret` is a token.
    """

    rng: random.Random
    ports: dict[str, int]
    secret: str
    user: str = ""
    websocket_share: float = 0.3  # of the attempts in the NATS protocol
    last: object = None  # the latest attempt, for the report of a failure

    def junk(self, percent: int = 100) -> bytes:
        if self.rng.randrange(100) >= percent:
            return b"a"
        pieces = (self.rng.choice(PIECES) if self.rng.random() < 0.8 else self.rng.randbytes(1)
                  for _ in range(self.rng.choice([1, 1, 2, 4])))
        return self.rng.choice([b"a", b"a", b""]) + b"".join(pieces) + self.rng.choice([b"", b"b"])

    def text(self, percent: int) -> bytes:
        """Junk that MQTT's parser mostly accepts, and some that is too long for a protocol line."""
        if self.rng.randrange(100) >= percent:
            return b"a"
        return self.rng.choice([self.junk(), quote_from_bytes(self.junk()).encode(), b"%0B", b"%E9", b"a b", b"." * 33000,
                                b"x" * self.rng.choice([4080, 64400, 65450, 65500])])

    def headers(self) -> bytes:
        status = self.rng.choice([*STATUSES, b" " + self.junk(), b" 200" + self.junk(), b" 200 " + self.junk(), self.junk()])
        names = [b"Note", b"Nats-Msg-Id", b"Nats-Trace-Dest", b"Nmqtt-Response", b"Nats-Subject", self.junk()]
        lines = [self.rng.choice(names) + self.rng.choice([b": ", b":", b": _INBOX.", b""]) + self.junk(70) + b"\r\n"
                 for _ in range(self.rng.randrange(3))]
        block = b"NATS/1.0" + status + b"\r\n" + b"".join(lines) + b"\r\n"
        return self.rng.choice([block] * 6 + [block[:self.rng.randrange(1, len(block))], self.junk()])

    def attempt(self, prefix: str) -> None:
        """Sends something to a subject that begins with the token `prefix`."""
        with contextlib.suppress(*REFUSED):
            self.rng.choice([self.by_nats] * 4 + [self.by_mqtt] * 3 + [self.by_http])(prefix.encode())

    def by_nats(self, prefix: bytes) -> None:
        line = WebSocket(self.ports["websocket"]) if self.rng.random() < self.websocket_share else None
        subject = prefix + b"." + self.junk(35)
        reply = self.rng.choice([b"", b"_INBOX." + self.junk(70), self.junk(), b"_INBOX." + b"x" * (4080 - len(subject))])
        self.last = data = self.rng.choice([
            NatsClient.frame(subject, self.junk(), b"", reply),
            NatsClient.frame(subject, self.rng.choice([b"", self.junk()]), self.headers(), self.rng.choice([b"", reply])),
            NatsClient.frame(subject, self.rng.choice([b"", self.junk()]), self.headers()),
            b"SUB %s.%s %s 9\r\n" % (self.rng.choice([prefix, b"$PIPIT.PRESENCE." + prefix]), self.junk(),
                                    self.rng.choice([b"", self.junk()]))])
        name = self.junk().decode(errors="replace")
        login = {"user": self.user, "pass": self.secret} if self.user else {"auth_token": self.secret}
        with NatsClient(self.ports["nats"], line, name=name, **login) as client:
            client.send(data)
            client.flush()

    def by_mqtt(self, prefix: bytes) -> None:
        version, qos, topic = self.rng.choice([4, 5, 5]), self.rng.randrange(3), prefix + b"/" + self.text(50)
        properties = self.rng.choice([[], [(RESPONSE_TOPIC, b"_INBOX/" + self.text(90))], [(CONTENT_TYPE, self.junk())],
                                      [(CORRELATION, self.junk())], [(USER_PROPERTY, (self.junk(50), self.junk(50)))]])
        action = self.rng.choice(["publish", "publish", "will", "subscribe"])
        self.last = action, version, qos, topic, properties
        will = Message(topic, b"will", qos) if action == "will" else None  # type: ignore[arg-type]
        device = Device(self.ports["mqtt"], self.rng.choice(["", "", self.junk()]), version, user=self.user or "token",
                        password=self.secret, will=will, will_properties=properties)
        with contextlib.closing(device):
            if action == "publish":
                device.publish(topic, self.junk(), qos, retain=self.rng.random() < 0.2, properties=properties)
            elif action == "subscribe":
                device.subscribe(self.rng.choice([topic, b"$share/%s/%s/+" % (self.text(100), prefix)]))
            device.waiting()
            device.vanish()

    def by_http(self, prefix: bytes) -> None:
        path = b"/pub/%s.%s" % (prefix, quote_from_bytes(self.junk(60)).encode())
        login = basic_login(self.user, self.secret) if self.user else f"Bearer {self.secret}"
        self.last = request = (b"POST %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: %s\r\nHeader-%s: %s\r\n"
                               b"Content-Length: 1\r\n\r\nx" % (path, login.encode(), self.junk(20), self.junk(70)))
        connection: socket.socket = connected(self.ports["websocket"])
        with connection:
            connection.sendall(request)
            connection.recv(4096)
