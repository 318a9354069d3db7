#!/usr/bin/env python3
"""Measures a chat of 10,000 pages in 100 rooms that get their history, and who is present, by subscribing.

    PYTHONPATH=. python3 bench/rooms.py PIPIT [--pages N] [--no-presence]

The server has one core, and this program the others. The exit status is 1 if a limit is missed.
"""

import argparse
import json
import os
import resource
import select
import socket
import statistics
import sys
import time
from contextlib import ExitStack
from pathlib import Path

from bench.events import cpu_ns, frame
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess

CONFIG = """
listen: "127.0.0.1:-1"
reactors: 1
websocket { listen: "127.0.0.1:-1", no_tls: true }
jetstream { store_dir: "@DIR@/store" }
history: [CHAT]
"""
ROOMS, HISTORY, STORED = 100, 50, 200  # the last two for each room
CONNECTING = 500  # pages at a time, so that the backlog of the listener does not overflow
LIVE_PAGES, ROUNDS, BURSTS = 1000, 7, 30
UPGRADE = (
    b"GET / HTTP/1.1\r\nHost: localhost\r\nUser-Agent: Mozilla/5.0 Chrome/120.0\r\n"
    b"Upgrade: websocket\r\nConnection: Upgrade\r\n"
    b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
)
MARK = b"~"  # each payload has it once
TEXT = json.dumps({"text": "~" + "x" * 100})
# As long as those of history.
HEADERS = (
    b"NATS/1.0\r\nNats-Sequence: 20000\r\nNats-Time-Stamp: 2025-01-01T00:00:00.123456789Z\r\n"
    b"Nats-Last-Sequence: 19999\r\nPipit-Stream: 1735689600123456789\r\n\r\n"
)


class Page:
    def __init__(self, line: socket.socket, greeting: bytes) -> None:
        self.line = line
        self.greeting = greeting  # until it is sent
        self.missing = 0  # messages
        self.awaited: list[bytes] = []  # other texts
        self._unread = b""

    def whole_frames(self, got: bytes) -> bytes:
        """The payloads of the frames that are complete now. The head of a frame may contain MARK."""
        data, payloads, at = self._unread + got, [], 0
        while at + 2 <= len(data):
            begin = at + {126: 4, 127: 10}.get(data[at + 1], 2)
            end = begin + (int.from_bytes(data[at + 2 : begin], "big") if begin > at + 2 else data[at + 1])
            if end > len(data):
                break
            payloads.append(data[begin:end])
            at = end
        self._unread = data[at:]
        return b"".join(payloads)


class Pages:
    def __init__(self, server: ServerProcess, stack: ExitStack) -> None:
        self._address = ("127.0.0.1", server.port("websocket clients"))
        self._stack = stack
        self._poll = stack.enter_context(select.epoll())
        self._pages: dict[int, Page] = {}
        self._behind = self._connecting = 0

    def open(self, user: int, subjects: list[str], messages: int) -> None:
        """Returns at once, unless many pages wait for the answer to their upgrade."""
        line = self._stack.enter_context(socket.create_connection(self._address, timeout=PATIENCE_S))
        line.sendall(UPGRADE)
        connect = json.dumps({"verbose": False, "headers": True, "user": f"u{user}", "pass": "x"})
        lines = [f"CONNECT {connect}", *(f"SUB {subject} {sid}" for sid, subject in enumerate(subjects, 1)), "PING"]
        page = self._pages[line.fileno()] = Page(line, b"".join(frame(f"{each}\r\n".encode()) for each in lines))
        page.missing = messages
        page.awaited = [b"PONG"] + [b'"present"'] * (len(subjects) > 1)
        self._poll.register(line, select.EPOLLIN)
        self._behind += 1
        self._connecting += 1
        while self._connecting > CONNECTING:
            self._read_ready()

    def expect(self, messages: int) -> None:
        for page in self._pages.values():
            page.missing = messages
        self._behind = len(self._pages)
        self.read()

    def read(self) -> None:
        """Until all pages are current."""
        while self._behind > 0:
            self._read_ready()

    def _read_ready(self) -> None:
        ready = self._poll.poll(PATIENCE_S)
        if not ready:
            raise SystemExit("messages are missing")
        for number, _ in ready:
            self._read_page(self._pages[number])

    def _read_page(self, page: Page) -> None:
        got = page.line.recv(1 << 18)
        if not got:
            raise SystemExit("the server has closed a connection")
        if page.greeting:
            page.line.sendall(page.greeting)
            page.greeting = b""
            self._connecting -= 1
            got = got.partition(b"\r\n\r\n")[2]
        got = page.whole_frames(got)
        if b"PING\r\n" in got:
            page.line.sendall(frame(b"PONG\r\n"))
        if page.missing > 0 or page.awaited:
            page.missing -= got.count(MARK)
            if page.missing < 0:
                raise SystemExit("a page has got too many messages")
            page.awaited = [text for text in page.awaited if text not in got]
            self._behind -= page.missing <= 0 and not page.awaited


def resident_bytes(server: ServerProcess) -> int:
    return int(Path(f"/proc/{server.pid}/status").read_text().split("RssAnon:")[1].split()[0]) * 1024


def backend(server: ServerProcess) -> NatsClient:
    return NatsClient(server.port(), user="u0", **{"pass": "x"})


def fill(server: ServerProcess) -> None:
    with backend(server) as client:
        client.request("$JS.API.STREAM.CREATE.CHAT", json.dumps({"name": "CHAT", "subjects": ["chat.>"]}))
        for _ in range(STORED):
            client.send(b"".join(client.frame(f"chat.{room}", TEXT) for room in range(1, ROOMS)))
            client.request("chat.0", TEXT)


def reconnect(server: ServerProcess, count: int, presence: bool) -> tuple[float, float, float]:
    """Seconds until all pages are current, seconds of the server's CPU in that time, and bytes for a page at rest."""
    with ExitStack() as stack:
        pages = Pages(server, stack)
        memory, cpu, began = resident_bytes(server), cpu_ns(server), time.monotonic()
        for user in range(count):
            room = f"chat.{user % ROOMS}"
            pages.open(user, [f"$PIPIT.LAST.{HISTORY}.{room}"] + [f"$PIPIT.PRESENCE.{room}"] * presence, HISTORY)
        pages.read()
        taken, cpu = time.monotonic() - began, cpu_ns(server) - cpu
        time.sleep(15)  # the server returns free memory once it is idle
        return taken, cpu / 1e9, (resident_bytes(server) - memory) / count


def live_cost(server: ServerProcess) -> list[tuple[str, float]]:
    """The stream stores the messages of both kinds, so that the difference is in how they reach the pages."""
    with ExitStack() as stack:
        publisher = stack.enter_context(backend(server))
        by_history, plain = Pages(server, stack), Pages(server, stack)
        for user in range(LIVE_PAGES):
            by_history.open(user, ["$PIPIT.LAST.0.chat.history"], 0)
            plain.open(user, ["chat.plain"], 0)
        by_history.read()
        plain.read()

        def cost(pages: Pages, message: bytes, burst: int) -> int:
            before = cpu_ns(server)
            for _ in range(max(BURSTS // burst, 5)):
                publisher.send(message * burst)
                pages.expect(burst)
            return cpu_ns(server) - before

        stored, published = publisher.frame("chat.history", TEXT), publisher.frame("chat.plain", TEXT, HEADERS)
        return [
            (how, statistics.median(cost(by_history, stored, burst) / cost(plain, published, burst) for _ in range(ROUNDS)))
            for burst, how in ((1, "one by one"), (10, "ten at once"), (100, "a hundred at once"))
        ]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pipit")
    parser.add_argument("--pages", type=int, default=10_000)
    parser.add_argument("--no-presence", action="store_true")
    args = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    users = "\n".join(f"{{ user: u{user}, password: x }}" for user in range(max(args.pages, LIVE_PAGES)))
    config = CONFIG + f"authorization {{ users: [{users}] }}\n" + ("" if args.no_presence else 'presence: ["chat.*"]\n')
    first, *others = sorted(os.sched_getaffinity(0))
    os.sched_setaffinity(0, others or [first])
    with ServerProcess(args.pipit, config, preexec_fn=lambda: os.sched_setaffinity(0, [first])) as server:
        fill(server.ready())
        server.stop()
        server.launch()
        taken, cpu, memory = reconnect(server.ready(), args.pages, not args.no_presence)
        rows = [
            (f"{args.pages:,} pages are current after a restart, s (the server's CPU: {cpu:.2f} s)", taken, 5),
            ("memory of such a page at rest, KB", memory / 1024, 4),
        ] + [(f"CPU of live messages, {how}, beside plain subscriptions", ratio, 1.3) for how, ratio in live_cost(server)]
    print("| what | figure | at most | |\n|---|---|---|---|")
    for what, figure, limit in rows:
        print(f"| {what} | {figure:.2f} | {limit} | {'missed' if figure > limit else 'reached'} |")
    return int(any(figure > limit for _, figure, limit in rows))


if __name__ == "__main__":
    sys.exit(main())
