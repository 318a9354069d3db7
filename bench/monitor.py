#!/usr/bin/env python3
"""Measures what monitoring costs a server with 10,000 connections and 1,000 streams, each with a consumer that is behind.

    PYTHONPATH=. python3 bench/monitor.py PIPIT [FIGURE ...]

Figures: scrape, page, held, memory. All together take about two minutes. CPU time is what the server uses more than
when nobody asks, so other programs hardly matter for it. The time for which a reactor is held is a round trip, and
needs a quiet machine.
"""

import functools
import json
import os
import resource
import select
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess

CONNECTIONS, STREAMS = 10_000, 1_000
# With one reactor, all connections and consumers are where monitoring runs.
CONFIG = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", reactors: 1
jetstream { store_dir: "@DIR@/store" }
"""
# The page asks every 2 s. For each view: its query, every how many questions it adds that, and the questions to measure.
VIEWS = {
    "overview": ("", 1, 5),
    "streams": ("&view=streams", 5, 5),
    "one stream": ("&view=stream&account=$G&stream=S1", 1, 5),
    "clients": ("&view=clients", 2, 5),
}
OVERVIEW = "/overviewz?since=18446744073709551615"  # an open page has the history already
Row = tuple[str, float, float, str]  # what, figure, limit, unit


def fill(server: ServerProcess, stack: ExitStack) -> None:
    client = stack.enter_context(NatsClient(server.port()))
    for i in range(STREAMS):
        consumer = {"stream_name": f"S{i}", "config": {"durable_name": "reader", "ack_policy": "explicit"}}
        for subject, body in (
            (f"$JS.API.STREAM.CREATE.S{i}", {"name": f"S{i}", "subjects": [f"s.{i}"]}),
            (f"$JS.API.CONSUMER.DURABLE.CREATE.S{i}.reader", consumer),
            (f"s.{i}", {"number": i}),
        ):
            answer = json.loads(client.request(subject, json.dumps(body)).data)
            if "error" in answer:
                raise SystemExit(f"{subject}: {answer['error']}")
    port = server.port()
    for i in range(CONNECTIONS):
        connection = stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        connection.sendall(f'CONNECT {{"verbose":false,"name":"client-{i}"}}\r\nSUB c.{i} 1\r\nPING\r\n'.encode())
    time.sleep(3)  # the server sends each new client a PING after 2 s
    if server.json("/varz")["connections"] <= CONNECTIONS:
        raise SystemExit("the server has refused connections")


def cpu_ns(server: ServerProcess) -> int:
    return sum(int((task / "schedstat").read_text().split()[0]) for task in Path(f"/proc/{server.pid}/task").iterdir())


@functools.cache
def percent_when_nobody_asks(server: ServerProcess) -> float:
    before, start = cpu_ns(server), time.monotonic()
    time.sleep(10)  # the server looks at itself once in that time
    return (cpu_ns(server) - before) / (time.monotonic() - start) / 1e7


def percent_of_a_core(server: ServerProcess, paths: list[str], every_s: float) -> float:
    anyway = percent_when_nobody_asks(server)
    before, start = cpu_ns(server), time.monotonic()
    for done, path in enumerate(paths, 1):
        if server.get(path)[0] != 200:
            raise SystemExit(f"{path} is refused")
        time.sleep(max(start + done * every_s - time.monotonic(), 0))
    return (cpu_ns(server) - before) / (time.monotonic() - start) / 1e7 - anyway


def scrape(server: ServerProcess) -> Iterator[Row]:
    yield "CPU of a scrape every 5 s", percent_of_a_core(server, ["/metrics"] * 4, 5), 1, "% of a core"


def page(server: ServerProcess) -> Iterator[Row]:
    for view, (query, every, count) in VIEWS.items():
        paths = [OVERVIEW + (query if i % every == 0 else "") for i in range(count)]
        yield f"CPU of an open page: {view}", percent_of_a_core(server, paths, 2), 0.5, "% of a core"


def longest_round_trip_ms(client: NatsClient, start: float, goes_on: Callable[[], object]) -> float:
    """Of a client that sends one PING after the other. The first round trip counts from `start`."""
    longest = 0.0
    while goes_on():
        client.flush()
        longest = max(longest, time.perf_counter() - start)
        start = time.perf_counter()
    return longest * 1000


def while_answering_ms(server: ServerProcess, client: NatsClient, path: str) -> float:
    with socket.create_connection(("127.0.0.1", server.monitor_port())) as browser:
        answer = select.poll()
        answer.register(browser, select.POLLIN)
        client.flush()
        start = time.perf_counter()
        browser.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        return longest_round_trip_ms(client, start, lambda: not answer.poll(0) or browser.recv(1 << 20))


def while_nobody_asks_ms(client: NatsClient) -> float:
    """For 10 ms, which is about as long as an answer takes. It shows how quiet the machine is."""
    client.flush()
    start = time.perf_counter()
    return longest_round_trip_ms(client, start, lambda: time.perf_counter() < start + 0.01)


@contextmanager
def on_own_cores(server: ServerProcess) -> Iterator[None]:
    """All threads of the server share one core, and this program has another. A loop of the lowest priority keeps each core
    awake, because a virtual machine may need milliseconds to wake one."""
    allowed = os.sched_getaffinity(0)

    def pin(server_cores: set[int], own_cores: set[int]) -> None:
        for task in Path(f"/proc/{server.pid}/task").iterdir():
            os.sched_setaffinity(int(task.name), server_cores)
        os.sched_setaffinity(0, own_cores)

    with ExitStack() as stack:
        for core in (min(allowed), max(allowed)):
            loop = stack.enter_context(subprocess.Popen([sys.executable, "-c", "while True: pass"]))
            stack.callback(loop.kill)
            os.sched_setscheduler(loop.pid, os.SCHED_IDLE, os.sched_param(0))
            os.sched_setaffinity(loop.pid, {core})
        pin({min(allowed)}, {max(allowed)})
        stack.callback(pin, allowed, allowed)
        yield


def held(server: ServerProcess) -> Iterator[Row]:
    with NatsClient(server.port()) as client, on_own_cores(server):
        noise = []
        for view, (query, _, _) in VIEWS.items():
            longest = []
            for _ in range(9):
                time.sleep(1.01)  # for a second the server answers with the figures that it has
                noise.append(while_nobody_asks_ms(client))
                longest.append(while_answering_ms(server, client, OVERVIEW + query))
            yield f"a reactor is held by the page: {view} (median of 9)", statistics.median(longest), 1, "ms"
        yield "the same while nobody asks", statistics.median(noise), 1, "ms"


def memory(server: ServerProcess) -> Iterator[Row]:
    """The history has a fixed size, and events, cut clients and failed logins are bounded in number and length. The server
    adds that up; tests/monitor/figures_test.cc fills all of them and measures the heap."""
    if most := server.json(OVERVIEW)["history"].get("most_bytes"):
        yield "memory of history, events, cut clients and failed logins, at most", most / 1024, 64, "KB"


FIGURES: dict[str, Callable[[ServerProcess], Iterator[Row]]] = {
    "scrape": scrape,
    "page": page,
    "held": held,
    "memory": memory,
}


def main() -> None:
    if len(sys.argv) < 2 or not set(sys.argv[2:]) <= set(FIGURES):
        raise SystemExit(__doc__)
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if most < CONNECTIONS + 200:
        raise SystemExit(f"{CONNECTIONS + 200} open files are needed, and {most} are allowed")
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with ServerProcess(sys.argv[1], CONFIG) as server, ExitStack() as stack:
        fill(server.ready(), stack)
        print("| what | figure | limit | |\n|---|---|---|---|")
        for name in sys.argv[2:] or FIGURES:
            for what, figure, limit, unit in FIGURES[name](server):
                verdict = "reached" if figure <= limit else "missed"
                print(f"| {what} | {figure:.2f} {unit} | {limit} {unit} | {verdict} |", flush=True)


if __name__ == "__main__":
    main()
