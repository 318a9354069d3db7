#!/usr/bin/env python3
"""Compares the server's CPU time for 1,000 browsers on server-sent events with that for the same on WebSocket.

    PYTHONPATH=. python3 bench/events.py PIPIT

Prints a row for messages that come one by one, and one for messages that come in bursts. The exit status is 1 if a
limit is missed. Both kinds of readers are connected to one server, and take turns.
"""

import base64
import json
import os
import select
import socket
import statistics
import sys
from contextlib import ExitStack
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess

CONFIG = """
listen: "127.0.0.1:-1"
websocket { listen: "127.0.0.1:-1", no_tls: true, http_api: true }
"""
BROWSERS = 1000
ROUNDS = 7
BURSTS = 30  # in a round
LIMIT = 1.2
AGENT = "Host: localhost\r\nUser-Agent: Mozilla/5.0 Chrome/120.0\r\n"
MARK = b"~share"  # each payload has it once


def cpu_ns(server: ServerProcess) -> int:
    tasks = Path(f"/proc/{server.pid}/task").iterdir()
    return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks)


def read_through(line: socket.socket, end: bytes) -> None:
    got = b""
    while end not in got:
        piece = line.recv(4096)
        if not piece:
            raise SystemExit(f"the server has closed a connection after {got!r}")
        got += piece


def frame(text: bytes) -> bytes:
    return bytes([0x82, 0x80 | len(text), 0, 0, 0, 0]) + text


def open_events(line: socket.socket) -> None:
    line.sendall(f"GET /sub/events.* HTTP/1.1\r\n{AGENT}\r\n".encode())
    read_through(line, b"\r\n\r\n")


def open_websocket(line: socket.socket) -> None:
    key = base64.b64encode(os.urandom(16)).decode()
    upgrade = f"Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {key}\r\n"
    line.sendall(f"GET / HTTP/1.1\r\n{AGENT}{upgrade}\r\n".encode())
    read_through(line, b"INFO ")
    line.sendall(frame(b'CONNECT {"verbose":false}\r\nSUB socket.* 1\r\nPING\r\n'))
    read_through(line, b"PONG")


class Browsers:
    """Readers of one kind: "events" or "socket", with which their subjects begin."""

    def __init__(self, server: ServerProcess, kind: str, stack: ExitStack) -> None:
        self.kind = kind
        self._lines: dict[int, socket.socket] = {}
        self._poll = stack.enter_context(select.epoll())
        address = ("127.0.0.1", server.port("websocket clients"))
        for _ in range(BROWSERS):
            line = stack.enter_context(socket.create_connection(address, timeout=PATIENCE_S))
            (open_events if kind == "events" else open_websocket)(line)
            line.setblocking(False)
            self._lines[line.fileno()] = line
            self._poll.register(line, select.EPOLLIN)

    def read(self, messages: int) -> None:
        """Until each has got so many."""
        missing = messages * BROWSERS
        while missing > 0:
            ready = self._poll.poll(PATIENCE_S)
            if not ready:
                raise SystemExit("messages are missing")
            for number, _ in ready:
                got = self._lines[number].recv(1 << 16)
                if not got:
                    raise SystemExit("the server has closed a connection")
                if b"PING\r\n" in got:
                    self._lines[number].send(frame(b"PONG\r\n"))
                missing -= got.count(MARK)


def cpu_for_a_message(server: ServerProcess, publisher: NatsClient, browsers: Browsers, burst: int) -> float:
    """In microseconds, for one message to one browser."""
    before = cpu_ns(server)
    for number in range(BURSTS):
        prices = [{"name": MARK.decode(), "price": 100 + number + each / 100, "note": "x" * 70} for each in range(burst)]
        publisher.send(b"".join(publisher.frame(f"{browsers.kind}.a", json.dumps(price)) for price in prices))
        browsers.read(burst)
    publisher.flush()
    return (cpu_ns(server) - before) / (BURSTS * burst * BROWSERS) / 1000


def main() -> int:
    missed = False
    with ExitStack() as stack:
        server = stack.enter_context(ServerProcess(sys.argv[1], CONFIG)).ready()
        publisher = stack.enter_context(NatsClient(server.port()))
        kinds = [Browsers(server, kind, stack) for kind in ("events", "socket")]
        print("| what | figure | at most | |\n|---|---|---|---|")
        for burst, how in ((1, "one by one"), (10, "ten at once")):
            rounds = [[cpu_for_a_message(server, publisher, kind, burst) for kind in kinds] for _ in range(ROUNDS)]
            events, sockets = (statistics.median(times) for times in zip(*rounds, strict=True))
            ratio = statistics.median(of_events / of_sockets for of_events, of_sockets in rounds)
            missed |= ratio > LIMIT
            print(
                f"| {BROWSERS:,} browsers on server-sent events, messages {how}: CPU a message beside WebSocket "
                f"| {ratio:.2f} ({events:.2f} and {sockets:.2f} µs) | {LIMIT} | {'missed' if ratio > LIMIT else 'reached'} |"
            )
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
