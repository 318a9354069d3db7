"""A NATS connection over TCP or WebSocket, with or without TLS, that reconnects, and also reports late replies."""

import contextlib
import itertools
import json
import queue
import threading
import time
import uuid
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from tests.support.nats_client import Message, NatsClient, header_block
from tests.support.server_process import PATIENCE_S, Missing, WebSocket, check, connected
from tests.swarm.node import Life, Node
from tests.swarm.tls import TlsSocket

Headers = Mapping[str, object]
FRAME_BYTES = 60000
RETRY_S = 0.1


def retries(what: object) -> Iterator[int]:
    """Numbers and paces attempts. Raises if the caller has not left its loop within PATIENCE_S."""
    deadline = time.monotonic() + PATIENCE_S
    for attempt in itertools.count():
        yield attempt
        if time.monotonic() > deadline:
            raise Missing(f"no success within {PATIENCE_S} s: {what}")
        time.sleep(RETRY_S)


def headers_of(message: Message) -> dict[str, str]:
    fields = (line.partition(":") for line in message.headers.decode().split("\r\n")[1:] if line)
    return {name: value.strip() for name, _, value in fields}


def json_of(reply: Message | None) -> Any:
    """A missing reply and a status message become errors with `err_code` 0."""
    if reply and not reply.status:
        return json.loads(reply.data or "{}")
    return {"error": {"code": 503, "err_code": 0, "description": reply.status.decode() if reply else "no reply"}}


def error_code(answer: Any) -> int | None:
    return int(answer["error"].get("err_code", 0)) if "error" in answer else None


class Call:
    """A request. `life` is the server process that it was sent to, or None if it was not sent."""

    def __init__(self, on_reply: Callable[[Message], None] | None) -> None:
        self.on_reply = on_reply
        self.life: Life | None = None
        self.reply: Message | None = None
        self.ended = threading.Event()  # by a reply, or with its connection

    def wait(self, timeout_s: float = PATIENCE_S) -> Message | None:
        self.ended.wait(timeout_s)
        return self.reply


class SharedClient(NatsClient):
    """Sends each operation whole, so that the reader thread's PONG cannot land inside another thread's publish."""

    def __init__(self, port: int, line: WebSocket | TlsSocket | None, login: Mapping[str, Any]) -> None:
        self._sending = threading.Lock()
        NatsClient.__init__(self, port, line, **login)

    def send(self, data: bytes) -> None:
        # The reader notices a lost connection, after it has read the last replies. A late PONG must not end it earlier.
        with self._sending, contextlib.suppress(OSError):
            for start in range(0, len(data), FRAME_BYTES):
                NatsClient.send(self, data[start:start + FRAME_BYTES])


class Connection:
    """Any thread may call it. Reply callbacks run on its reader thread, and must not wait for the server."""

    def __init__(self, node: Node, websocket: bool, login: Mapping[str, Any],
                 observe: Callable[[str, Message], None], tls_port: int = 0) -> None:
        self.node, self._tls_port = node, tls_port
        self.life: Life | None = None  # None while disconnected
        self._websocket, self._login, self._observe = websocket, login, observe
        self._inbox = f"_INBOX.{uuid.uuid4().hex[:12]}"
        self._numbers = itertools.count()
        self._subscriptions = [f"{self._inbox}.>"]
        self._calls: dict[bytes, tuple[str, Call]] = {}
        self._messages: queue.SimpleQueue[Message] = queue.SimpleQueue()
        self._client: NatsClient | None = None
        self._connected = threading.Event()
        self._lock = threading.RLock()

    def new_inbox(self) -> str:
        """next() returns the messages for this subject, and for those below it."""
        return f"{self._inbox}.{next(self._numbers)}"

    def subscribe(self, subject: str, group: str = "") -> None:
        """Lasts across reconnects. It does not wait for the server."""
        with self._lock:
            self._subscriptions.append(f"{subject} {group}".strip())
            self._write(f"SUB {self._subscriptions[-1]} {len(self._subscriptions) + 1}\r\n".encode())

    def next(self, timeout_s: float = RETRY_S) -> Message | None:
        """The next message that is not the first reply to a call."""
        try:
            return self._messages.get(timeout=timeout_s)
        except queue.Empty:
            return None

    def publish(self, subject: str, data: str | bytes = b"", headers: Headers | None = None,
                reply: str = "") -> Life | None:
        """Returns the process that the message was sent to. While disconnected, it drops the message."""
        fields = [(name.encode(), str(value).encode()) for name, value in (headers or {}).items()]
        with self._lock:
            self._write(NatsClient.frame(subject, data, header_block(fields) if fields else b"", reply))
            return self.life

    def call(self, subject: str, data: str | bytes = b"", headers: Headers | None = None,
             on_reply: Callable[[Message], None] | None = None) -> Call:
        """Waits for a connection, but not for the reply."""
        self.await_connected()
        call, inbox = Call(on_reply), self.new_inbox()
        with self._lock:
            call.life = self.life
            if call.life:
                self._calls[inbox.encode()] = subject, call
                self.publish(subject, data, headers, inbox)
            else:
                call.ended.set()
        return call

    def ask(self, endpoint: str, body: Any = None, prefix: str = "$JS.API", timeout_s: float = PATIENCE_S) -> Any:
        """One attempt at a JetStream API request; see json_of(). Across a link, pass a short timeout."""
        return json_of(self.call(f"{prefix}.{endpoint}", json.dumps(body) if body else "").wait(timeout_s))

    def api(self, endpoint: str, body: Any = None, accept: tuple[int, ...] = ()) -> Any:
        """Repeats a request until it succeeds, or fails with an `err_code` in `accept`. A client error raises."""
        last = {endpoint: None}
        for _ in retries(last):
            answer = last[endpoint] = self.ask(endpoint, body)
            if error_code(answer) in (None, *accept):
                break
            check(answer["error"]["code"] >= 500, endpoint, answer)
        return answer

    def await_connected(self) -> None:
        check(self._connected.wait(PATIENCE_S), f"{self.node.name} accepts no connection")

    def read_forever(self) -> None:
        """The reader thread, which ends with the seed's process."""
        while True:
            with contextlib.suppress(OSError):
                self._read_connection()
            with self._lock:
                self._connected.clear()
                if self._client:
                    self._client.close()
                self._client = self.life = None
                while self._calls:
                    self._calls.popitem()[1][1].ended.set()
            time.sleep(RETRY_S)

    def _read_connection(self) -> None:
        life = self.node.lives[-1]
        secure = TlsSocket(connected(self._tls_port)) if self._tls_port else None
        line = WebSocket(secure or self.node.port("websocket")) if self._websocket else secure
        client = SharedClient(self.node.port(), line, self._login)
        with self._lock:
            self._client = client
            if life is not self.node.lives[-1]:
                return
            for sid, subscription in enumerate(self._subscriptions, 2):
                self._write(f"SUB {subscription} {sid}\r\n".encode())
            self.life = life
            self._connected.set()
        while True:
            with contextlib.suppress(TimeoutError):
                self._dispatch(client.next())

    def _dispatch(self, message: Message) -> None:
        if message.subject not in self._calls:
            self._messages.put(message)
            return
        subject, call = self._calls.pop(message.subject)
        self._observe(subject, message)
        if call.on_reply:
            call.on_reply(message)
        call.reply = message
        call.ended.set()

    def _write(self, data: bytes) -> None:
        if self._client:
            self._client.send(data)
