#!/usr/bin/env python3
"""Compares Pipit with the genuine nats-server as a leaf node.

    PYTHONPATH=. python3 bench/leaf.py PIPIT [FIGURE ...]     genuine: $NATS_SERVER, else nats-server on the PATH

Figures: link, memory, heal, outbox. Prints a table of each with its limit, in about three minutes, and ends with status 1
if one is missed. CPU time is that of the server's process, so other programs hardly matter for it; `outbox` needs a quiet machine.
"""

import json
import socket
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from tests.leaf.joined import HUB, JOINED, PIPIT, leaf_port, meet
from tests.leaf.outbox_test import OUTBOX, edge
from tests.leaf.remotes_test import make_certificate
from tests.support.line import Line
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, genuine_server

SPOKE = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: spoke
leafnodes { remotes [ { url: "nats://app:app@127.0.0.1:PORT" } ] }
"""
STORE = 'jetstream { store_dir: "@DIR@/js" }\n'
IN_FLIGHT = 4 << 20  # bytes that are sent and not received yet
SIZE = 128
WINDOW = 4000  # publishes without an acknowledgement
RUNS = 3  # of which the median counts


def cpu_seconds(server: ServerProcess) -> float:
    threads = Path(f"/proc/{server.process.pid}/task").glob("*/schedstat")
    return sum(int(thread.read_text().split()[0]) for thread in threads) / 1e9


class Received:
    """Counts the bytes that a socket gets, or how often `mark` is among them."""

    def __init__(self, source: socket.socket, mark: bytes = b"") -> None:
        self.total = 0
        self._source, self._mark = source, mark
        source.settimeout(None)
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        rest = b""
        while True:
            try:
                data = self._source.recv(1 << 18)
            except OSError:
                return
            if not data:
                return
            if self._mark:
                self.total += (rest + data).count(self._mark)
                rest = data[1 - len(self._mark) :]
            else:
                self.total += len(data)


def wait_until(is_true: Callable[[], bool], seconds: float = 60) -> None:
    end = time.monotonic() + seconds
    while not is_true():
        if time.monotonic() > end:
            raise SystemExit("messages are missing")
        time.sleep(0.001)


@contextmanager
def hub_and_spoke(binary: str, by_line: bool) -> Iterator[tuple[ServerProcess, ServerProcess, Line]]:
    with (ServerProcess(genuine_server(), config=HUB) as far, Line(leaf_port(far)) as line,
          ServerProcess(binary, config=SPOKE.replace("PORT", str(line.port if by_line else line.target))) as near):
        near.wait_log("Leafnode connection created")
        yield far, near, line


def link(binary: str, count: int = 1_000_000) -> float:
    """CPU µs of the leaf node for a message that its client sends over the link."""
    with hub_and_spoke(binary, by_line=False) as (far, near, _):
        listener, speaker = NatsClient(far.port()), NatsClient(near.port())
        listener.subscribe("x", 2)
        meet(listener, speaker)
        each = len(b"MSG x 2 %d\r\n\r\n" % SIZE) + SIZE
        received = Received(listener.socket)
        before = cpu_seconds(near)
        chunk = NatsClient.frame("x", b"m" * SIZE) * 1000
        for sent in range(0, count, 1000):
            wait_until(lambda sent=sent: sent * each - received.total < IN_FLIGHT)
            speaker.send(chunk)
        wait_until(lambda: received.total >= count * each)
        return (cpu_seconds(near) - before) * 1e6 / count


def memory(binary: str, tls: bool) -> float:
    """MB of a leaf node at rest that has JetStream and a bucket."""
    with tempfile.TemporaryDirectory() as folder:
        own = f', tls {{ {make_certificate(f"{folder}/hub")} }}' if tls else ""
        trust = f', tls {{ ca_file: "{folder}/hub.pem" }}' if tls else ""
        with (
            ServerProcess(genuine_server(), config=HUB.replace("no_advertise: true", "no_advertise: true" + own)) as far,
            ServerProcess(binary, config=SPOKE.replace('PORT"', f'{leaf_port(far)}"{trust}') + STORE) as near,
        ):
            near.wait_log("Leafnode connection created")
            client = NatsClient(near.port())
            bucket = {"name": "KV_b", "subjects": ["$KV.b.>"], "max_msgs_per_subject": 1, "allow_direct": True}
            client.request("$JS.API.STREAM.CREATE.KV_b", json.dumps(bucket).encode())
            for number in range(20):
                client.request(f"$KV.b.k{number}", b"value")
            time.sleep(3)
            status = Path(f"/proc/{near.process.pid}/status").read_text()
            return int(status.partition("VmRSS:")[2].split()[0]) * 1024 / 1e6


def heal(binary: str, outages: int = 10) -> float:
    """Seconds from the end of an outage of some seconds until a message passes, on average."""
    total = 0.0
    with hub_and_spoke(binary, by_line=True) as (far, near, line):
        listener, speaker = NatsClient(far.port()), NatsClient(near.port())
        listener.subscribe("x", 2)
        meet(listener, speaker)
        received = Received(listener.socket, b"MSG x")
        for number in range(outages):
            line.cut()
            time.sleep(3 + number / outages)
            before = received.total
            line.heal()
            begin = time.monotonic()
            while received.total == before:
                speaker.publish("x")
                time.sleep(0.005)
            total += time.monotonic() - begin
    return total / outages


def published(client: NatsClient, count: int, has_ids: bool) -> float:
    """Messages a second that a stream takes from a client of its own server."""

    def frame(number: int) -> bytes:
        headers = header_block([(b"Nats-Msg-Id", b"%028d" % number)]) if has_ids else b""
        return NatsClient.frame("telemetry.local", b"m" * SIZE, headers, b"stored.%d" % has_ids)

    chunks = [b"".join(map(frame, range(first, first + 100))) for first in range(0, count, 100)]
    client.subscribe(f"stored.{has_ids:d}", 2)
    client.flush()
    received = Received(client.socket, b'"seq":')
    begin = time.monotonic()
    for number, chunk in enumerate(chunks, 1):
        wait_until(lambda number=number: 100 * number - received.total <= WINDOW)
        client.send(chunk)
    wait_until(lambda: received.total == count)
    return count / (time.monotonic() - begin)


def outbox(count: int = 200_000) -> tuple[float, float, float]:
    """Messages a second after an outage, and what the same hub takes from a client of its own: without and with ids. An
    outbox has to give ids, and the hub has to remember each of them.
    """
    with edge(OUTBOX.replace("100M", "200M")) as (near, far, here, there, line):
        local, with_ids = (published(NatsClient(far.port()), count, has_ids) for has_ids in (False, True))

        def messages(server: NatsClient, stream: str) -> int:
            return json.loads(server.request(f"$JS.API.STREAM.INFO.{stream}").data)["state"]["messages"]

        line.cut()
        near.wait_log("Leafnode connection closed")
        for _ in range(0, count, 100):
            here.send(NatsClient.frame("telemetry.far", b"m" * SIZE) * 100)
        wait_until(lambda: messages(here, "OUTBOX") == count)
        line.heal()
        near.wait_log(JOINED, 2)
        begin, first = time.monotonic(), messages(there, "telemetry")
        wait_until(lambda: time.sleep(0.02) or messages(there, "telemetry") == 3 * count)
        return (3 * count - first) / (time.monotonic() - begin), local, with_ids


class Row(NamedTuple):
    what: str
    pipit: float
    beside: float
    limit: float | None  # None: the figure has no goal
    is_ratio: bool = True  # else the limit is for Pipit's own figure

    def figure(self) -> float:
        return self.pipit / self.beside if self.is_ratio else self.pipit

    def is_reached(self) -> bool:
        return self.limit is None or self.figure() <= self.limit

    def text(self) -> str:
        own, beside = (f"{value:,.0f}" if value > 1000 else f"{value:.2f}" for value in (self.pipit, self.beside))
        result = "reached" if self.is_reached() else "missed"
        goal = ["none", ""] if self.limit is None else [f"at most {self.limit:g}", result]
        cells = [self.what, own, beside, f"{self.figure():.2f}", *goal]
        return f"| {' | '.join(cells)} |"


def of_both(measure: Callable[[str], float], runs: int = RUNS) -> tuple[float, float]:
    """Of Pipit and of nats-server."""
    own, beside = (statistics.median(measure(binary) for _ in range(runs)) for binary in (PIPIT, genuine_server()))
    return own, beside


def rows(wanted: list[str]) -> Iterator[Row]:
    if "link" in wanted:
        yield Row("CPU of a message from a client of the edge over the link, µs", *of_both(link), 0.30)
    if "memory" in wanted:
        what = "memory of an edge with JetStream, a link and a bucket, MB"
        yield Row(what, *of_both(lambda binary: memory(binary, tls=False), 1), 10, is_ratio=False)
        yield Row("the same with TLS, MB", *of_both(lambda binary: memory(binary, tls=True), 1), 16, is_ratio=False)
    if "heal" in wanted:
        yield Row("from a healed line to the first message, s", *of_both(heal, 1), 0.5)
    if "outbox" in wanted:
        own, local, with_ids = (statistics.median(each) for each in zip(*(outbox() for _ in range(RUNS)), strict=True))
        yield Row("outbox after an outage, beside a client of the hub, messages a second", own, local, None)
        yield Row("the same, beside a client that gives each message an id", own, with_ids, None)


def main() -> int:
    print("| what | Pipit | nats-server | figure | limit | result |\n|---|---|---|---|---|---|")
    missed = False
    for row in rows(sys.argv[2:] or ["link", "memory", "heal", "outbox"]):
        print(row.text(), flush=True)
        missed = missed or not row.is_reached()
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
