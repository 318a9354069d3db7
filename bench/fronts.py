#!/usr/bin/env python3
"""Measures a chat of 10,000 pages in 1,000 rooms, on one front and on two, before a hub.

    PYTHONPATH=. python3 bench/fronts.py PIPIT [--hub BINARY] [--pages N] [--seconds S]

Each page logs in by a token, and follows the history and the presence of its room. Each room has pages on every front. After
all have arrived, the pages only ping, then write, and then some of them visit a second room. The visits are repeated after each page
has added watchers, which must not add bytes to the links. The exit status is 1 if they do.

All programs share the machine, so a delay includes the time that this one takes to read. The table shows its load.
"""

import argparse
import contextlib
import json
import re
import resource
import select
import socket
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from bench.events import cpu_ns
from bench.rooms import CONNECTING, UPGRADE, Page, resident_bytes
from tests.rooms.shared_secret import ISSUER, SECRET, hs256_token
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess, wait_until

HUB = """
server_name: hub, listen: "127.0.0.1:-1"
jetstream { store_dir: "@DIR@/store", domain: hub }
leafnodes { listen: "127.0.0.1:-1", no_advertise: true, compression: off }
accounts { SITE { jetstream: enabled, users: [ { user: site, password: site } ] } }
"""
FRONT = """
server_name: front@NUMBER@, listen: "127.0.0.1:-1", http: "127.0.0.1:-1", reactors: 1
websocket { listen: "127.0.0.1:-1", no_tls: true }
jetstream { store_dir: "@DIR@/copies" }
history: [CHAT]
presence { subjects: ["chat.*"], grace: "0s" }
authorization { timeout: 30, openid { issuer: "@ISSUER@", audience: chat, secret: "@SECRET@", sender_header: true
  permissions { publish: ["chat.{{claim(rooms)}}"], subscribe: ["chat.{{claim(rooms)}}", "_INBOX.{{claim(sub)}}.>"]
                reply: ["_INBOX.{{claim(sub)}}.>"] } } }
leafnodes { remotes: [ { url: "nats://site:site@127.0.0.1:@PORT@", compression: off, rooms: true } ] }
""".replace("@ISSUER@", ISSUER).replace("@SECRET@", SECRET)
ROOM_SIZE, HISTORY, MORE_WATCHERS = 10, 20, 4
PINGS_EVERY_S, WRITES_EVERY_S, MOVES_EVERY_S = 10, 20, 50  # each page, on average
FILLER = b"x" * 80
FEW = f"presence: bytes on the links for each, with {ROOM_SIZE} watchers in a room"
MANY = f"presence: the same with {ROOM_SIZE * (1 + MORE_WATCHERS)} watchers"
REPETITION = re.compile(rb"(LMSG \S+ \d+\r\nchange \S+ \S+ 0 0 (\d+) \2\n\r\n)")
SENT_AT = re.compile(rb"~(\d+)")


def frame(text: bytes) -> bytes:
    size = bytes([0x80 | len(text)]) if len(text) < 126 else b"\xfe" + len(text).to_bytes(2, "big")
    return b"\x82" + size + bytes(4) + text


class Visitor(Page):
    def __init__(self, line: socket.socket, number: int, rooms: int) -> None:
        self.number, self.room = number, number // ROOM_SIZE
        self.other_room = (self.room + 1) % rooms
        self.is_away = False
        token = hs256_token(sub=f"u{number}", rooms=[str(self.room), str(self.other_room)])
        connect = json.dumps({"verbose": False, "headers": True, "auth_token": token})
        greeting = (f"CONNECT {connect}\r\nSUB _INBOX.u{number}.* 1\r\nSUB $PIPIT.LAST.{HISTORY}.chat.{self.room} 2\r\n"
                    f"SUB $PIPIT.PRESENCE.chat.{self.room} 3\r\n")
        super().__init__(line, frame(greeting.encode()))

    def send(self, text: bytes) -> None:
        self.line.sendall(frame(text))


class Crowd:
    """The pages. It counts what they are still to receive."""

    def __init__(self, fronts: list[ServerProcess], stack: contextlib.ExitStack) -> None:
        self._ports = [front.port("websocket clients") for front in fronts]
        self._stack = stack
        self._poll = stack.enter_context(select.epoll())
        self._by_socket: dict[int, Visitor] = {}
        self.pages: list[Visitor] = []
        self.delays_ns: list[int] = []
        self._connecting = self._messages = self._acknowledgements = self._people = self._lists = 0
        self._written = 0

    def arrive(self, count: int) -> None:
        self._messages, self._people, self._lists = count * HISTORY, count * ROOM_SIZE, count
        for number in range(count):
            address = ("127.0.0.1", self._ports[number % len(self._ports)])
            line = self._stack.enter_context(socket.create_connection(address, timeout=PATIENCE_S))
            line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            line.sendall(UPGRADE)
            self.pages.append(Visitor(line, number, count // ROOM_SIZE))
            self._by_socket[line.fileno()] = self.pages[-1]
            self._poll.register(line, select.EPOLLIN)
            self._connecting += 1
            while self._connecting > CONNECTING:
                self._read(PATIENCE_S)
        self.finish()

    def add_watchers(self) -> None:
        for page in self.pages:
            page.send(b"".join(b"SUB $PIPIT.PRESENCE.chat.%d w%d\r\n" % (page.room, each) for each in range(MORE_WATCHERS)))
        self._lists += len(self.pages) * MORE_WATCHERS
        self._people += len(self.pages) * MORE_WATCHERS * ROOM_SIZE
        self.finish()

    def write(self, page: Visitor) -> None:
        self._written += 1
        head = b"NATS/1.0\r\nNats-Msg-Id: %d\r\n\r\n" % self._written
        text = b'{"text":"~%d %s"}' % (time.monotonic_ns(), FILLER)
        page.send(NatsClient.frame(b"chat.%d" % page.room, text, head, b"_INBOX.u%d.1" % page.number))
        self._messages += ROOM_SIZE
        self._acknowledgements += 1

    def visit(self, page: Visitor, watchers: int) -> None:
        """The page enters its second room, or leaves it again."""
        page.is_away = not page.is_away
        page.send(b"SUB chat.%d 4\r\n" % page.other_room if page.is_away else b"UNSUB 4\r\n")
        self._people += ROOM_SIZE * watchers

    def pace(self, pages: list[Visitor], seconds: float, act: Callable[[Visitor], None]) -> None:
        """The pages act at even intervals."""
        began = time.monotonic()
        for index, page in enumerate(pages):
            self.rest(began + seconds * index / len(pages) - time.monotonic())
            act(page)
        self.finish()

    def rest(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        self._read(0)
        while (left := end - time.monotonic()) > 0:
            self._read(left)

    def finish(self) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while any(missing := (self._messages, self._acknowledgements, self._people, self._lists)):
            if min(missing) < 0 or time.monotonic() > deadline:
                raise SystemExit(f"messages, acknowledgements, people and lists that are missing: {missing}")
            self._read(1)

    def _read(self, seconds: float) -> None:
        for number, _ in self._poll.poll(seconds):
            page = self._by_socket[number]
            got = page.line.recv(1 << 16)
            if not got:
                raise SystemExit("a front has closed a connection")
            if page.greeting:
                page.line.sendall(page.greeting)
                page.greeting = b""
                self._connecting -= 1
                got = got.partition(b"\r\n\r\n")[2]
            got = page.whole_frames(got)
            if b"PING\r\n" in got:
                page.send(b"PONG\r\n")
            if b"-ERR" in got:
                raise SystemExit(got.decode())
            times = SENT_AT.findall(got)
            self.delays_ns += (time.monotonic_ns() - int(each) for each in times if each != b"0")
            self._messages -= len(times)
            self._acknowledgements -= got.count(b'"seq":')
            self._people -= got.count(b'{"id":')
            self._lists -= got.count(b'{"present":')


@dataclass
class Use:
    """Of all fronts together, of the hub, and of all links in both directions.

    The bytes are without the repetitions of the rooms' numbers, which come every 30 s and would fall into any phase.
    """

    seconds: float = 0
    fronts_cpu_s: float = 0
    hub_cpu_s: float = 0
    own_cpu_s: float = 0  # of this program
    link_bytes: int = 0


class Site:
    def __init__(self, args: argparse.Namespace, fronts: int, stack: contextlib.ExitStack) -> None:
        self.hub = stack.enter_context(ServerProcess(args.hub or args.pipit, HUB)).ready()
        with NatsClient(self.hub.port(), user="site", **{"pass": "site"}) as backend:
            backend.request("$JS.API.STREAM.CREATE.CHAT", json.dumps({"name": "CHAT", "subjects": ["chat.*"]}))
            text = b'{"text":"~0 %s"}' % FILLER
            for _ in range(HISTORY):
                backend.send(b"".join(backend.frame(f"chat.{room}", text) for room in range(1, args.pages // ROOM_SIZE)))
                backend.request("chat.0", text)
        self._lines = [stack.enter_context(Line(self.hub.port("leafnode connections"))) for _ in range(fronts)]
        self.repetitions: list[int] = []  # their sizes
        for line in self._lines:
            line.on_piece = lambda piece: self.repetitions.extend(len(text) for text, _ in REPETITION.findall(piece))
        configs = [FRONT.replace("@NUMBER@", str(number)).replace("@PORT@", str(line.port))
                   for number, line in enumerate(self._lines, 1)]
        self.fronts = [stack.enter_context(ServerProcess(args.pipit, config)).ready() for config in configs]
        wait_until(lambda: all(line.accepted for line in self._lines)
                   and all(front.get("/healthz?leaf-remotes-connected=true")[0] == 200 for front in self.fronts))

    def memory(self) -> int:
        return sum(map(resident_bytes, self.fronts))

    @contextlib.contextmanager
    def measure(self) -> Iterator[Use]:
        use, before = Use(), self._totals()
        yield use
        after = self._totals()
        use.own_cpu_s = after.own_cpu_s - before.own_cpu_s
        use.seconds, use.link_bytes = after.seconds - before.seconds, after.link_bytes - before.link_bytes
        use.fronts_cpu_s, use.hub_cpu_s = after.fronts_cpu_s - before.fronts_cpu_s, after.hub_cpu_s - before.hub_cpu_s

    def _totals(self) -> Use:
        return Use(time.monotonic(), sum(map(cpu_ns, self.fronts)) / 1e9, cpu_ns(self.hub) / 1e9, time.process_time(),
                   sum(line.moved for line in self._lines) - sum(self.repetitions))


def measure(args: argparse.Namespace, fronts: int) -> dict[str, float]:
    with contextlib.ExitStack() as stack:
        site = Site(args, fronts, stack)
        crowd, empty = Crowd(site.fronts, stack), site.memory()

        def some_pages(every_s: int) -> list[Visitor]:
            """A prime step spreads them over rooms and fronts."""
            count = max(int(args.pages * args.seconds / every_s), 1)
            return [crowd.pages[index * 7919 % args.pages] for index in range(count)]

        with site.measure() as arrival:
            crowd.arrive(args.pages)
        crowd.rest(3)  # the first PING of each connection
        with site.measure() as rest:
            crowd.pace(some_pages(PINGS_EVERY_S), args.seconds, lambda page: page.send(b"PING\r\n"))
        memory = site.memory()
        writers, movers = some_pages(WRITES_EVERY_S), list(dict.fromkeys(some_pages(2 * MOVES_EVERY_S)))
        writes, moves = len(writers), 2 * len(movers)
        with site.measure() as writing:
            crowd.pace(writers, args.seconds, crowd.write)
        with site.measure() as moving:
            for _ in ("there", "back"):
                crowd.pace(movers, args.seconds / 2, lambda page: crowd.visit(page, 1))
        crowd.add_watchers()
        with site.measure() as watched:
            for _ in ("there", "back"):
                crowd.pace(movers, args.seconds / 2, lambda page: crowd.visit(page, 1 + MORE_WATCHERS))
        deadline = time.monotonic() + PATIENCE_S
        while fronts > 1 and not site.repetitions:
            if time.monotonic() > deadline:
                raise SystemExit("the fronts repeat no numbers")
            crowd.rest(1)
        delays = sorted(crowd.delays_ns)
        return {
            "arrival: until all pages have history and presence, s": arrival.seconds,
            "arrival: CPU of the fronts for a page, µs": arrival.fronts_cpu_s / args.pages * 1e6,
            "arrival: bytes on the links for a page": arrival.link_bytes / args.pages,
            "rest: memory of a front without pages, MB": empty / fronts / 2**20,
            "rest: memory for a page, KB": (memory - empty) / args.pages / 1024,
            "rest: memory of the hub, MB": resident_bytes(site.hub) / 2**20,
            f"rest: CPU of the fronts, with a ping of each page in {PINGS_EVERY_S} s, % of a core":
                rest.fronts_cpu_s / rest.seconds * 100,
            "rest: bytes on the links in a second": rest.link_bytes / rest.seconds,
            "messages: written in a second": writes / writing.seconds,
            "messages: CPU of the fronts for each, µs": writing.fronts_cpu_s / writes * 1e6,
            "messages: CPU of the hub for each, µs": writing.hub_cpu_s / writes * 1e6,
            "messages: bytes on the links for each": writing.link_bytes / writes,
            "messages: median delay from writer to reader, ms": delays[len(delays) // 2] / 1e6,
            "messages: 99th percentile of the delay, ms": delays[len(delays) * 99 // 100] / 1e6,
            "messages: CPU of this program, % of a core": writing.own_cpu_s / writing.seconds * 100,
            "presence: changes in a second": moves / moving.seconds,
            "presence: CPU of the fronts for each, µs": moving.fronts_cpu_s / moves * 1e6,
            "presence: CPU of the hub for each, µs": moving.hub_cpu_s / moves * 1e6,
            FEW: moving.link_bytes / moves,
            MANY: watched.link_bytes / moves,
            "presence: besides, bytes on the links for a room in 30 s": 2 * fronts * max(site.repetitions, default=0),
        }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("pipit")
    parser.add_argument("--hub", help="a nats-server; without it the hub is a Pipit")
    parser.add_argument("--pages", type=int, default=10_000, help=f"a multiple of {ROOM_SIZE}")
    parser.add_argument("--seconds", type=float, default=5, help="of each phase")
    args = parser.parse_args()
    if args.pages < 2 * ROOM_SIZE or args.pages % ROOM_SIZE:
        parser.error(f"--pages has to be a multiple of {ROOM_SIZE}, for at least two rooms")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    sys.setswitchinterval(0.0002)  # the lines are threads of this program
    one, two = measure(args, 1), measure(args, 2)
    print(f"| {args.pages:,} pages in {args.pages // ROOM_SIZE:,} rooms | one front | two fronts |\n|---|---:|---:|")
    for what in one:
        print(f"| {what} | {one[what]:,.1f} | {two[what]:,.1f} |")
    return int(two[MANY] > 1.5 * two[FEW])


if __name__ == "__main__":
    sys.exit(main())
