"""A server with `http_api` and its clients, for tests whose arguments are PIPIT and the names of cases."""
import base64
import http.client
import json
import re
import socket
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.support.server_process import PATIENCE_S, ServerProcess, check, tap

PIPIT = str(Path(sys.argv[1]).resolve())
HEAD = 'listen: "127.0.0.1:-1"\nmax_payload: 100KB\n'
SOCKETS = 'websocket {{ listen: "127.0.0.1:-1", no_tls: true, http_api: true\n{} }}\n'


def started(more: str = "", sockets: str = "") -> ServerProcess:
    server = ServerProcess(PIPIT, HEAD + SOCKETS.format(sockets) + more)
    server.ready()
    return server


def web_port(server: ServerProcess) -> int:
    return int(server.port("websocket clients"))


def basic(user: str, password: str) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


class Web:
    """One HTTP connection, which stays open for several requests."""

    def __init__(self, server: ServerProcess) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", web_port(server), timeout=PATIENCE_S)

    def ask(self, method: str, path: str, body: Any = None,
            headers: dict[str, str] | None = None) -> tuple[int, http.client.HTTPMessage, bytes]:
        """(status, headers, body)"""
        self.connection.request(method, path, body, headers or {})
        answer = self.connection.getresponse()
        return answer.status, answer.headers, answer.read()

    def status(self, *request: Any) -> int:
        return self.ask(*request)[0]


class Events:
    """An event stream, as curl reads it."""

    def __init__(self, server: ServerProcess, path: str, headers: dict[str, str] | None = None) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", web_port(server), timeout=PATIENCE_S)
        self.connection.request("GET", path, headers=headers or {})
        self.answer = self.connection.getresponse()
        self.id = ""

    def next(self) -> Any:
        """The data of the next event that is a message."""
        deadline = time.monotonic() + PATIENCE_S
        while "event" in (fields := self.fields()) or "data" not in fields:
            check(time.monotonic() < deadline, "no message comes")
        return json.loads(fields["data"])

    def fields(self) -> dict[str, str]:
        """Of the next event or comment."""
        fields = {}
        while (line := self.answer.readline().decode()) != "\n":
            check(line, "the event stream has ended")
            name, _, value = line.rstrip("\n").partition(": ")
            fields[name] = value
        self.id = fields.get("id", self.id)
        return fields

    def texts(self, count: int) -> list[str]:
        return [self.next()["data"] for _ in range(count)]


def read_until(line: socket.socket, text: bytes) -> bytes:
    got = b""
    while text not in got[-70_000:]:
        piece = line.recv(65536)
        check(piece, "closed after", got[-200:])
        got += piece
    return got


def paused_reader(server: ServerProcess, path: str) -> socket.socket:
    """Has read the status, and has little room for more."""
    raw = socket.socket()
    raw.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    raw.settimeout(PATIENCE_S)
    raw.connect(("127.0.0.1", web_port(server)))
    raw.sendall(f"GET {path} HTTP/1.1\r\nHost: h\r\n\r\n".encode())
    check(raw.recv(12).endswith(b"200"))
    return raw


def numbers_up_to(raw: socket.socket, last: int) -> list[int]:
    return [int(number) for number in re.findall(rb'"data":"(\d+) ', read_until(raw, b'"%d ' % last))]


def run(cases: list[Callable[[], None]]) -> None:
    tap([(case.__name__.replace("_", " "), case) for case in cases if case.__name__ in sys.argv[2:] or not sys.argv[2:]])
