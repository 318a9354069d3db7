"""Overloads by clients. Each scenario takes a running server with LISTENERS, and closes its clients at the end.

`full`: at the size of a real overload. The subjects begin with "overload.".
"""

import resource
import selectors
import signal
import socket
import threading
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress

from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, WebClient, check, equal

# The pages answer no PING, and an overload may take minutes.
LISTENERS = """listen: "127.0.0.1:-1"
http: "127.0.0.1:-1"
websocket { listen: "127.0.0.1:-1", no_tls: true, http_api: true, ping_interval: "1h" }
"""
MARK = b"<end of a round>"

resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


@contextmanager
def healthy_client(port: int) -> Iterator[None]:
    """A client sends messages to itself all the time. It has to get each one, and to stay connected."""
    ended = threading.Event()
    faults: list[Exception] = []

    def echo(client: NatsClient) -> None:
        inbox = client.new_inbox()
        client.publish(inbox, b"still here")
        equal(client.next().data, b"still here")

    def run(client: NatsClient) -> None:
        try:
            while not ended.wait(0.01):
                echo(client)
        except (OSError, AssertionError) as fault:
            faults.append(fault)

    with NatsClient(port) as client:
        thread = threading.Thread(target=run, args=(client,), daemon=True)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()
        equal(faults, [])
        echo(client)


def narrow_socket(port: int) -> socket.socket:
    """Its kernel takes little for it, so that messages wait in the server."""
    line = socket.socket()
    line.settimeout(PATIENCE_S)
    line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    line.connect(("127.0.0.1", port))
    return line


class Audience(ExitStack):
    """Subscribers of one subject. Each has another subscription id, so that the server cannot share their texts."""

    def __init__(self, server: ServerProcess, subject: str) -> None:
        super().__init__()
        self._ports = {Client: server.port(), WebClient: server.port("websocket clients")}
        self._subject = subject
        self._readers: list[socket.socket] = []
        self._count = 0

    def add(self, count: int, kind: type[Client], *, reads: bool) -> None:
        port = self._ports[kind]
        for _ in range(count):
            line = socket.create_connection(("127.0.0.1", port), PATIENCE_S) if reads else narrow_socket(port)
            self.enter_context(line).setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._count += 1
            client = kind(line, name="audience")
            client.send(f"SUB {self._subject} {self._count}")
            client.flush()
            if reads:
                self._readers.append(line)

    def read_round(self) -> int:
        """The readers read up to the MARK. Returns how many of them the server has closed instead."""
        closed = 0
        with selectors.DefaultSelector() as selector:
            for line in self._readers:
                selector.register(line, selectors.EVENT_READ, bytearray())
            while selector.get_map():
                ready = selector.select(PATIENCE_S)
                check(ready, len(selector.get_map()), "readers get nothing")
                for key, _ in ready:
                    piece = b""
                    with suppress(ConnectionResetError):
                        piece = key.fileobj.recv(1 << 18)  # type: ignore[union-attr]
                    closed += not piece
                    key.data[:] = key.data[-len(MARK) :] + piece[-64:]
                    if not piece or MARK in key.data:
                        selector.unregister(key.fileobj)
        return closed

    def send_round(self, publisher: NatsClient, payload: bytes, count: int) -> int:
        """Publishes while the readers read. Returns as read_round()."""
        frames = publisher.frame(self._subject, payload) * count + publisher.frame(self._subject, MARK)
        sender = threading.Thread(target=publisher.send, args=(frames,), daemon=True)
        sender.start()
        closed = self.read_round()
        sender.join()
        publisher.flush()
        return closed


def pages_stop_reading(server: ServerProcess, *, full: bool) -> None:
    """500 of 2,000 pages. The others stay connected."""
    with Audience(server, "overload.pages") as pages, NatsClient(server.port()) as publisher:
        pages.add(500 if full else 200, WebClient, reads=False)
        pages.add(1500 if full else 40, WebClient, reads=True)
        for _ in range(12):
            equal(pages.send_round(publisher, b"x" * 1500, 20), 0)


def all_pages_stall(server: ServerProcess, *, full: bool) -> None:
    """Small buffers fill the memory. Then most pages are closed, and the others get large buffers."""
    with Audience(server, "overload.all") as pages, NatsClient(server.port()) as publisher:
        pages.add(4000 if full else 2000, WebClient, reads=False)
        pages.send_round(publisher, b"x" * 1500, 160)


def subscribers_stall(server: ServerProcess, *, full: bool) -> None:
    """20 of them, under a fast publisher. One more reads, and stays connected."""
    with Audience(server, "overload.fast") as subscribers, NatsClient(server.port()) as publisher:
        subscribers.add(20, Client, reads=False)
        subscribers.add(1, Client, reads=True)
        for _ in range(50 if full else 10):
            equal(subscribers.send_round(publisher, b"x" * (128 if full else 1024), 4000 if full else 600), 0)


def burst_of_largest_messages(server: ServerProcess, *, full: bool) -> None:
    """To all pages. Few of them read during the burst."""
    with Audience(server, "overload.burst") as pages, NatsClient(server.port()) as publisher:
        pages.add(1990 if full else 100, WebClient, reads=False)
        pages.add(10 if full else 2, WebClient, reads=True)
        largest = publisher.info["max_payload"]
        pages.send_round(publisher, b"x" * largest, (100 << 20) // largest)


def uploads_stall(server: ServerProcess, *, full: bool) -> None:
    """Publishers stop before the end of their largest message."""
    with NatsClient(server.port()) as probe, ExitStack() as publishers:
        largest = probe.info["max_payload"]
        for _ in range(500 if full else 60):
            client = publishers.enter_context(closing(Client(server.port(), name="upload")))
            with suppress(ConnectionError):
                client.socket.sendall(b"PUB overload.upload %d\r\n%s" % (largest, b"x" * (largest - 1)))


@contextmanager
def stalled_event_streams(server: ServerProcess, count: int, *, apart: bool = False) -> Iterator[None]:
    """Streams share the events of a message, so each has a subject of its own: overload.events.NUMBER.

    `apart`: each is a queue group of overload.events instead, and so has its own copy of an event of up to 2 KB.
    """
    port = server.port("websocket clients")
    with ExitStack() as pages:
        for number in range(count):
            line = pages.enter_context(narrow_socket(port))
            path = b"overload.events?queue=%d" % number if apart else b"overload.events.%d" % number
            line.sendall(b"GET /sub/%s HTTP/1.1\r\nHost: localhost\r\n\r\n" % path)
            check(line.recv(4096).startswith(b"HTTP/1.1 200"))
        yield


def event_streams_stall(server: ServerProcess, *, full: bool, size: int = 60_000, count: int = 0) -> None:
    """Most of the streams are closed, and malloc keeps their small blocks."""
    count = count or (4000 if full else 2500)
    with NatsClient(server.port()) as publisher, stalled_event_streams(server, count):
        for _ in range(60_000 // size):
            for number in range(count):
                publisher.send(publisher.frame(f"overload.events.{number}", b"x" * size))
        publisher.flush()


def event_streams_stall_on_small_messages(server: ServerProcess, *, full: bool) -> None:
    """The freed buffers lie between others, so malloc can return few of their pages."""
    event_streams_stall(server, full=full, size=3000)


def all_publish_at_once(server: ServerProcess, *, full: bool) -> None:
    """Their messages wait for a subscriber on another reactor. No client is closed for that."""
    with ExitStack() as stack, Audience(server, "overload.crowd") as subscribers:
        subscribers.add(4, Client, reads=True)
        crowd = [stack.enter_context(NatsClient(server.port())) for _ in range(1200 if full else 900)]
        server.send(signal.SIGSTOP)
        for client in crowd:
            client.send(client.frame("overload.crowd", b"x" * 100) + b"PUB overload.none 9000\r\n" + b"x" * 5000)
        server.send(signal.SIGCONT)
        for client in crowd:
            client.send(b"x" * 4000 + b"\r\n")
            client.flush()
        equal(subscribers.send_round(crowd[0], b"", 0), 0)


SCENARIOS = [
    pages_stop_reading,
    subscribers_stall,
    burst_of_largest_messages,
    uploads_stall,
    all_publish_at_once,
    event_streams_stall,
    event_streams_stall_on_small_messages,
    all_pages_stall,
]
