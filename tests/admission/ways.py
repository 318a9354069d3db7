"""The ways into a server, and a client for each that has the same methods as the others."""

import base64
import contextlib
import itertools
import json
import select
import socket
import ssl
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from tests.mqtt.device import PINGRESP, PUBLISH, Device, packet
from tests.support.nkeys import Key
from tests.support.server_process import PATIENCE_S, Client, WebSocket

NAMES = map("visitor{}".format, itertools.count())  # several threads use it, which a generator does not allow


@dataclass(frozen=True)
class Credentials:
    user: str = ""
    password: str = ""
    token: str = ""
    nkey: str = ""
    jwt: str = ""
    signer: Key | None = None  # signs the nonce for `nkey` or `jwt`
    proxy: Key | None = None  # signs the nonce as one of `proxies`
    certificate: str = "ann"  # its name; only ports with TLS see it

    @property
    def secret(self) -> str:
        """For protocols that have one field for every kind of secret."""
        return self.password or self.token or self.jwt


@dataclass(frozen=True)
class Route:
    """How a client reaches a listener."""

    target: int | str  # a port of 127.0.0.1, or the file of a Unix socket
    source: str = "127.0.0.1"
    proxy_header: str = ""  # the address that a PROXY header names
    forwarded_for: str = ""
    tls: ssl.SSLContext | None = None

    def connect(self) -> socket.socket:
        line = socket.socket(socket.AF_UNIX if isinstance(self.target, str) else socket.AF_INET)
        try:
            line.settimeout(PATIENCE_S)
            if isinstance(self.target, str):
                line.connect(self.target)
            else:
                line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                line.bind((self.source, 0))
                line.connect(("127.0.0.1", self.target))
            if self.proxy_header:
                line.sendall(f"PROXY TCP4 {self.proxy_header} 127.0.0.1 40000 4222\r\n".encode())
            return self.tls.wrap_socket(line, server_hostname="localhost") if self.tls else line
        except BaseException:
            line.close()
            raise

    @property
    def headers(self) -> list[str]:
        return [f"X-Forwarded-For: {self.forwarded_for}"] if self.forwarded_for else []


class Visitor(ABC):
    """A client that has tried to log in. A connection that the server has closed raises no error."""

    admitted = False
    why_closed = ""

    @abstractmethod
    def publish(self, subject: str, size: int = 1, reply: str = "", header: str = "") -> None:
        """Does not wait for the server. `header` is "Name:value". HTTP adds a token to `reply`."""

    @abstractmethod
    def subscribe(self, *subjects: str) -> None:
        """Does not wait for the server."""

    @abstractmethod
    def flush(self, give_up: Callable[[], bool] = lambda: False) -> bool:
        """Waits until the server has processed all calls. False: the client is closed, or give_up() was true."""

    @abstractmethod
    def has_received(self, subject: str) -> bool:
        """Of a message whose publisher has flushed."""

    @abstractmethod
    def close(self) -> None: ...


class SocketVisitor(Visitor):
    def __init__(self, route: Route, credentials: Credentials, path: str) -> None:
        self.name, self.route, self.credentials, self.path = next(NAMES), route, credentials, path
        self.received: dict[str, str] = {}  # by subject: the payload, which begins with the headers
        self.line: socket.socket | None = None
        self.reader: threading.Thread | None = None  # that reads `line` until it ends
        self.is_open = True
        with self.until_closed():
            self.log_in()
        self.admitted = self.flush()

    @abstractmethod
    def log_in(self) -> None: ...

    @abstractmethod
    def ask_for_answer(self) -> None: ...

    @abstractmethod
    def read_answer(self) -> None:
        """Raises ConnectionError if the server closes the connection or refuses the client."""

    @contextlib.contextmanager
    def until_closed(self) -> Iterator[None]:
        try:
            yield
        except (ConnectionError, ssl.SSLError) as error:
            self.is_open, self.why_closed = False, repr(error)
            # After a failed write, Python 3.15 leaves the error in OpenSSL's queue, and reports it for the thread's next
            # connection too. A rejected list of ciphers clears the queue.
            with contextlib.suppress(ssl.SSLError):
                ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).set_ciphers("")

    def open_stream(self, *headers: str) -> socket.socket | WebSocket:
        self.line = self.route.connect()
        if not self.path:
            return self.line
        stream = WebSocket(self.line, [*self.route.headers, *headers], path=self.path)
        if " 101 " not in stream.status:
            raise ConnectionRefusedError(stream.status)
        return stream

    def is_readable(self, wait_s: float) -> bool:
        assert self.line
        poll = select.poll()
        poll.register(self.line, select.POLLIN)
        return bool(poll.poll(wait_s * 1000))

    def flush(self, give_up: Callable[[], bool] | None = None) -> bool:
        if not self.is_open:
            return False
        with self.until_closed():
            self.ask_for_answer()
            for _ in range(PATIENCE_S * 100):
                if not give_up or self.is_readable(0.01):
                    break
                if give_up():
                    return False
            self.read_answer()
        return self.is_open

    def has_received(self, subject: str) -> bool:
        self.flush()
        return subject in self.received

    def close(self) -> None:
        if not self.line:
            return
        # TLS reads by the descriptor's number, which another test may get as soon as the socket is closed.
        if self.reader:
            with contextlib.suppress(OSError):
                self.line.shutdown(socket.SHUT_RDWR)
            self.reader.join()
        self.line.close()


class NatsVisitor(SocketVisitor):
    PUBLISH, WITH_HEADERS, MESSAGE = "PUB", "HPUB", "MSG "

    def introduction(self) -> dict[str, object]:
        return {"verbose": False, "protocol": 1, "headers": True}

    def log_in(self) -> None:
        self.client = Client(self.open_stream())
        if self.client.info is None:
            raise ConnectionRefusedError("no INFO")
        shown, nonce = self.credentials, self.client.info.get("nonce", "")
        fields = {"user": shown.user, "pass": shown.password, "auth_token": shown.token, "nkey": shown.nkey,
                  "jwt": shown.jwt, "sig": shown.signer and shown.signer.signed(nonce),
                  "proxy_sig": shown.proxy and shown.proxy.signed(nonce)}
        given = {name: value for name, value in fields.items() if value}
        self.client.send("CONNECT " + json.dumps({"name": self.name, **self.introduction(), **given}))

    def send(self, text: str) -> None:
        if self.is_open:
            with self.until_closed():
                self.client.send(text)

    def publish(self, subject: str, size: int = 1, reply: str = "", header: str = "") -> None:
        block = header and f"NATS/1.0\r\n{header}\r\n\r\n"
        words = (self.WITH_HEADERS if block else self.PUBLISH, subject, reply, block and len(block), len(block) + size)
        self.send(" ".join(str(word) for word in words if word != "") + f"\r\n{block}{'x' * size}")

    def subscribe(self, *subjects: str) -> None:
        for subject in subjects:
            self.send(f"SUB {subject} {subject}")

    def ask_for_answer(self) -> None:
        self.client.send("PING")

    def read_answer(self) -> None:
        before = ""
        while (line := self.client.line()) != "PONG":
            if line is None:
                raise ConnectionResetError(f"closed after {before[:80]!r}")
            before = line
            if line.startswith((self.MESSAGE, "HMSG ")):
                self.received[line.split()[1]] = self.client.payload(int(line.split()[-1])).decode(errors="replace")


class LeafVisitor(NatsVisitor):
    PUBLISH, WITH_HEADERS, MESSAGE = "LMSG", "HMSG", "LMSG "

    def introduction(self) -> dict[str, object]:
        # A server sends the token of its URL as the name of a user, too.
        return {"server_id": self.name, "cluster": self.name, "version": "2.12.0", "headers": True,
                "remote_account": "$G", "user": self.credentials.token}

    def subscribe(self, *subjects: str) -> None:
        for subject in subjects:
            self.send(f"LS+ {subject}")

    def has_received(self, subject: str) -> bool:
        self.flush()  # between servers, a PONG overtakes the messages that wait
        return super().has_received(subject)


class MqttVisitor(SocketVisitor):
    def log_in(self) -> None:
        shown = self.credentials
        user = shown.user or shown.nkey or ("any" if shown.secret else None)
        self.device = Device(self.open_stream("Sec-WebSocket-Protocol: mqtt"), self.name, version=5, user=user,
                             password=shown.secret or None, expect=None)
        answer = self.device.read()
        if not answer or answer[1][1] != 0:
            raise ConnectionRefusedError

    def publish(self, subject: str, size: int = 1, reply: str = "", header: str = "") -> None:
        with self.until_closed():
            properties = [(0x08, reply.replace(".", "/"))] * bool(reply) + [(0x26, header.split(":"))] * bool(header)
            self.device.publish(subject.replace(".", "/"), b"x" * size, properties=properties)

    def subscribe(self, *subjects: str) -> None:
        with self.until_closed():
            for subject in subjects:
                self.device.ask_to_subscribe(subject.replace(".", "/"))

    def ask_for_answer(self) -> None:
        self.device.send(packet(0xC0))

    def read_answer(self) -> None:
        while (got := self.device.read()) and got[0] >> 4 != PINGRESP:
            if got[0] >> 4 == PUBLISH:
                self.received[self.device.message(*got).topic.replace("/", ".")] = ""
        if not got:
            raise ConnectionResetError


class HttpVisitor(SocketVisitor):
    """Publishes by requests on one connection."""

    def log_in(self) -> None:
        self.line = self.route.connect()
        self.unread, self.unanswered = b"", 0

    def request(self, start: str, body: bytes = b"", *fields: str) -> None:
        assert self.line
        shown, lines = self.credentials, [f"{start} HTTP/1.1", "Host: localhost", *self.route.headers, *fields]
        if name := shown.user or shown.nkey:
            lines.append("Authorization: Basic " + base64.b64encode(f"{name}:{shown.password}".encode()).decode())
        elif shown.secret:
            lines.append(f"Authorization: Bearer {shown.secret}")
        self.unanswered += 1
        self.line.sendall("\r\n".join([*lines, f"Content-Length: {len(body)}", "", ""]).encode() + body)

    def read_more(self) -> None:
        assert self.line
        if not (piece := self.line.recv(65536)):
            raise ConnectionResetError
        self.unread += piece

    def read_status(self) -> int:
        while b"\r\n\r\n" not in self.unread:
            self.read_more()
        head, _, self.unread = self.unread.partition(b"\r\n\r\n")
        size = int(head.partition(b"Content-Length: ")[2].partition(b"\r\n")[0] or 0)
        while len(self.unread) < size:
            self.read_more()
        self.unread, self.unanswered = self.unread[size:], self.unanswered - 1
        return int(head.split()[1])

    def publish(self, subject: str, size: int = 1, reply: str = "", header: str = "") -> None:
        with self.until_closed():
            target = f"/req/{subject}?inbox={reply}&timeout=1ms" if reply else f"/pub/{subject}"
            self.request(f"POST {target}", b"x" * size, *[f"Header-{header}"] * bool(header))

    def subscribe(self, *subjects: str) -> None:
        raise NotImplementedError

    def ask_for_answer(self) -> None:
        if not self.unanswered:
            self.request("POST /pub/hello")

    def read_answer(self) -> None:
        # 403 and 413 refuse one message, and not the client. 504: nobody has answered a request.
        while self.unanswered:
            if self.read_status() not in ((204, 403, 413, 504) if self.admitted else (204,)):
                raise ConnectionRefusedError


class EventsVisitor(HttpVisitor):
    """Reads one event stream. Other subjects need another connection."""

    def log_in(self) -> None:
        self.subscribe("hello")

    def publish(self, subject: str, size: int = 1, reply: str = "", header: str = "") -> None:
        raise NotImplementedError

    def subscribe(self, *subjects: str) -> None:
        self.close()
        with self.until_closed():
            super().log_in()
            self.request(f"GET /sub/{subjects[0]}?" + "&".join(f"subject={each}" for each in subjects[1:]))

    def ask_for_answer(self) -> None:
        """A reader of events can ask nothing."""

    def flush(self, give_up: Callable[[], bool] | None = None) -> bool:
        return super().flush(give_up if self.is_open and self.unanswered else None)

    def read_answer(self) -> None:
        if self.unanswered and self.read_status() != 200:
            raise ConnectionRefusedError
        assert self.line
        self.line.settimeout(0)
        with contextlib.suppress(BlockingIOError, ssl.SSLWantReadError):
            while True:
                self.read_more()
        self.line.settimeout(PATIENCE_S)

    def has_received(self, subject: str) -> bool:
        """A stream that is open has all its subjects, so the message has to come."""
        wanted = f'"subject":"{subject}"'.encode()
        with self.until_closed():
            while self.flush() and wanted not in self.unread:
                self.read_more()
        return wanted in self.unread


class InProcessVisitor(Visitor):
    """`command` runs a command of host.cc, and returns its results; None after an error."""

    def __init__(self, command: Callable[..., list[str] | None], shown: Credentials) -> None:
        self.command = command
        self.id = command("connect", shown.user or "-", shown.password or "-", shown.token or "-") or []
        self.admitted = bool(self.id) and self.flush()

    def publish(self, subject: str, size: int = 1, reply: str = "", header: str = "") -> None:
        self.command("publish", *self.id, subject, size, reply or "-", header or "-")

    def subscribe(self, *subjects: str) -> None:
        for subject in subjects:
            self.command("subscribe", *self.id, subject)

    def flush(self, give_up: Callable[[], bool] | None = None) -> bool:
        return self.command("flush", *self.id) is not None

    def has_received(self, subject: str) -> bool:
        return subject in (self.command("flush", *self.id) or [])

    def close(self) -> None:
        if self.id:
            self.command("close", self.id.pop())


@dataclass(frozen=True)
class Way:
    name: str
    protocol: str  # Protocol and Transport of server/accounts/way_in.h
    transport: str
    port: str  # the block of the configuration that opens it
    connection_type: str
    path: str = ""  # of the WebSocket
    client: type[SocketVisitor] | None = field(default=None, repr=False)  # None: in the process

    @property
    def has_http_headers(self) -> bool:
        return self.port in ("websocket", "http")

    def enter(self, route: Route, credentials: Credentials) -> SocketVisitor:
        assert self.client
        return self.client(route, credentials, self.path)


ROUTES = ("direct", "proxied")
WAYS = {way.name: way for way in (
    Way("tcp", "nats", "tcp", "listen", "STANDARD", "", NatsVisitor),
    Way("websocket", "nats", "websocket", "websocket", "WEBSOCKET", "/", NatsVisitor),
    Way("http", "http", "websocket", "websocket", "WEBSOCKET", "", HttpVisitor),
    Way("events", "http", "websocket", "websocket", "WEBSOCKET", "", EventsVisitor),
    Way("page", "nats", "websocket", "http", "WEBSOCKET", "/nats", NatsVisitor),
    Way("mqtt", "mqtt", "tcp", "mqtt", "MQTT", "", MqttVisitor),
    Way("mqtt_ws", "mqtt", "websocket", "websocket", "MQTT_WS", "/mqtt", MqttVisitor),
    Way("leaf", "leaf", "tcp", "leafnodes", "LEAFNODE", "", LeafVisitor),
    Way("leaf_ws", "leaf", "websocket", "websocket", "LEAFNODE_WS", "/leafnode", LeafVisitor),
    Way("in_process", "nats", "in_process", "", "IN_PROCESS"),
)}
