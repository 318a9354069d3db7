#!/usr/bin/env python3
"""Whatever clients do, the broker stays below its memory_limit and serves the healthy ones, and memory returns.

clients_test.py PIPIT [--full] [PATTERN]
"""

import itertools
import re
import selectors
import signal
import subprocess
import sys
import tempfile
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path

from tests.docs.markdown import pages
from tests.memory import clients
from tests.memory.weighing import MB, Peak, anonymous_bytes, wait_until_below
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, Skipped, check, equal, tap, wait_until

PIPIT = str(Path(sys.argv[1]).resolve())
FULL = "--full" in sys.argv


def start(config="", **more):
    return ServerProcess(PIPIT, config=clients.LISTENERS + config, **more)


def stays_below(server, limit, scenarios):
    before = anonymous_bytes(server.ready().pid)
    with Peak(server.pid) as peak, clients.healthy_client(server.port()):
        for scenario in scenarios:
            scenario(server, full=FULL)
    peak.check_below(limit)
    wait_until_below(server.pid, before + 10 * MB)


def overload(scenario, limit_mb, reactors):
    with start(f"memory_limit: {limit_mb}MB\nreactors: {reactors}") as server:
        stays_below(server, limit_mb * MB, [scenario])
        if scenario in (clients.event_streams_stall, clients.event_streams_stall_on_small_messages):
            closed = server.json("/varz")["slow_consumers"]
            print(f"# {closed} streams were closed", flush=True)
            check(closed > 1000, "that was no overload")


def closed_connections_do_not_pin_the_heap():
    """The server records each stream for /connz while the buffers of the others fill the heap."""
    with start("memory_limit: 64MB\nreactors: 1") as server:
        stays_below(server, 64 * MB, [partial(clients.event_streams_stall, size=3000, count=4000)])
        check(server.json("/connz?state=closed&limit=1")["total"] > 1000)


def memory_returns_without_a_limit():
    with start("memory_limit: -1") as server, clients.healthy_client(server.ready().port()):
        before = anonymous_bytes(server.pid)
        with Peak(server.pid) as peak:
            clients.subscribers_stall(server, full=FULL)
        check(peak.bytes > before + 30 * MB, "that was no overload")
        wait_until_below(server.pid, before + 10 * MB)


def a_publisher_outlasts_stalled_readers():
    """The publisher's message is larger than any reader's buffers, and is not complete while readers are closed."""
    with start("memory_limit: 32MB\nreactors: 1") as server, NatsClient(server.ready().port()) as publisher, \
            NatsClient(server.port()) as other, clients.stalled_event_streams(server, 1500, apart=True):
        large = publisher.frame("large", b"x" * MB)
        server.send(signal.SIGSTOP)
        publisher.send(large[:1000])
        other.send(other.frame("overload.events", b"x" * 1500) * 40)
        server.send(signal.SIGCONT)
        server.wait_log("Slow Consumer Detected: the server is at its memory_limit")
        publisher.send(large[1000:])
        publisher.flush()


def begin_heads(server, lines, size, holder):
    """Each line begins a head of `size` bytes and never ends it. The first ones have to be counted for `holder`."""
    def counted():
        return server.json("/varz")["memory"]["held_by"][holder]

    before, head = counted(), b"GET / HTTP/1.1\r\nCookie: " + b"c" * size
    for line in lines[: 240_000 // size]:
        line.sendall(head)
    wait_until(lambda: counted() > before + 150_000)
    for line in lines[240_000 // size :]:
        with suppress(ConnectionError):
            line.sendall(head)


def incomplete_heads_are_bounded(kind):
    """`kind`: short or long first heads, the second head of an HTTP client, or heads for the monitoring port."""
    with start("memory_limit: 16MB\nreactors: 1") as server, ExitStack() as stack:
        peak = stack.enter_context(Peak(server.ready().pid))
        stack.enter_context(clients.healthy_client(server.port()))
        port = server.monitor_port() if kind == "monitoring" else server.port("websocket clients")
        lines = [stack.enter_context(clients.narrow_socket(port)) for _ in range({"monitoring": 250, "short": 2000}.get(kind, 300))]
        if kind == "second":
            for line in lines:
                line.sendall(b"OPTIONS /nowhere HTTP/1.1\r\nHost: localhost\r\n\r\n")
                check(line.recv(4096).startswith(b"HTTP/1.1 "))
        holder = "buffers" if kind == "second" else "connections"
        begin_heads(server, lines, 6000 if kind == "short" else 60_000, holder)
        if kind == "second":
            server.wait_log("Slow Consumer Detected: the server is at its memory_limit")
        else:
            answered = stack.enter_context(selectors.DefaultSelector())
            for line in lines:
                answered.register(line, selectors.EVENT_READ)
            check(any(key.fileobj.recv(12) == b"HTTP/1.1 503" for key, _ in answered.select(PATIENCE_S)))
            server.wait_log("no room for .* the group of incomplete HTTP requests: it holds .* are free")
        peak.check_below(16 * MB)


def idle_connections_leave_room_for_cookies():
    with start("memory_limit: 16MB") as server, ExitStack() as stack:
        lines = [stack.enter_context(clients.narrow_socket(server.ready().monitor_port())) for _ in range(150)]
        lines[-1].sendall(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\nCookie: " + b"c" * 4096 + b"\r\n\r\n")
        equal(lines[-1].recv(12), b"HTTP/1.1 200")


def subscriptions_and_connections_are_refused():
    with start("memory_limit: 16MB") as server, ExitStack() as stack:
        peak = stack.enter_context(Peak(server.ready().pid))
        stack.enter_context(clients.healthy_client(server.port()))
        greedy = stack.enter_context(closing(Client(server.port(), name="greedy")))
        errors = []
        for first in range(0, 200_000, 500):
            greedy.send("\r\n".join(f"SUB many.{n}.{'x' * 200} {n}" for n in range(first, first + 500)))
            if errors := [line for line in greedy.flush() if line.startswith("-ERR")]:
                break
        check(re.fullmatch(r"-ERR 'maximum subscriptions exceeded: memory_limit leaves no room for 0.\d KB more for "
                           r"client \d+: it holds \d.\d MB, and \d.\d MB are free'", errors[0]), errors[0])
        server.wait_log(r"The memory_limit of 16.0 MB is reached; the largest holder is subscriptions with .*"
                        r"; the largest owners are client \d+ with \d.\d MB")
        server.wait_log(r"Refusal 1 since startup: memory_limit leaves no room")
        wait_until(lambda: re.search(r"largest owners are client \d+ with .* latest refusal", server.get("/overviewz")[2]))

        def answer_to_a_new_client():
            client = stack.enter_context(closing(Client(server.port(), name="n" * 3000)))
            client.send("PING")
            return client.line()

        answers = list(itertools.takewhile("PONG".__eq__, (answer_to_a_new_client() for _ in range(3000))))
        check(100 < len(answers) < 3000, len(answers))
        check(answer_to_a_new_client().startswith("-ERR 'maximum connections exceeded: memory_limit leaves no room"))
        peak.check_below(16 * MB)
        greedy.close()
        wait_until(lambda: answer_to_a_new_client() == "PONG")


def a_reader_may_fall_behind_while_memory_is_free():
    with start("memory_limit: 128MB\nwrite_deadline: 60") as server, NatsClient(server.ready().port()) as worker, \
            NatsClient(server.port()) as publisher:
        equal(server.json("/varz")["max_pending"], 64 * MB)
        worker.subscribe("jobs")
        worker.flush()
        publisher.send(publisher.frame("jobs", b"x" * 65536) * 500)
        publisher.flush()
        equal(sum(len(worker.next().data) for _ in range(500)), 500 * 65536)


def what_cannot_fit_is_refused():
    for config, flags, text in [
        ("memory_limit: 64", [], "server.conf:4:1: a memory_limit of 0.0 MB is too little: the server needs 16.0 MB"),
        ("memory_limit: 32MB\nmax_payload: 16MB", [], "28.0 MB of it can be planned"),
        ("memory_limit: 64MB\nmax_connections: 50000", [], "122.1 MB for max_connections"),
        ("jetstream { max_memory_store: 1GB }", ["--memory_limit=1GB"], "1024.0 MB for max_memory_store"),
        ("", ["--memory_limit", "much"], "needs a size such as 64MB"),
    ]:
        with start(config, args=["-t", *flags]) as server:
            code, log = server.end()
            check(code == 1 and text in log, config, log)


def the_control_group_sets_the_default():
    """In a mount namespace, files of the test stand for those of the kernel."""
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode != 0:
        raise Skipped("needs the right to make a mount namespace")
    with tempfile.TemporaryDirectory(prefix="pipit-test-") as folder:
        Path(folder, "memory").mkdir()
        for name in ("memory.max", "memory/memory.limit_in_bytes"):
            Path(folder, name).write_text(f"{64 * MB}\n", encoding="utf-8")
        args = ["--mount", "sh", "-c", 'mount --bind "$0" /sys/fs/cgroup && exec "$@"', folder, PIPIT]
        for config, limit_mb, warns in [("", 48, False), ("max_connections: 50000", 48, True), ("memory_limit: -1", 0, False)]:
            with ServerProcess("unshare", config=clients.LISTENERS + config, args=args) as server:
                equal(server.ready().json("/varz")["memory"]["limit"], limit_mb * MB)
                log = server.stop()[1]
                equal("at most 48.0 MB, from the cgroup limit" in log, "-1" not in config)
                equal("a memory_limit of 48.0 MB is too little" in log, warns)


def the_small_device_of_the_manual():
    manual = pages(Path(__file__).resolve().parents[2])["docs/OPERATING.md"]
    [block] = [block for block in manual.blocks if block.path == "small.conf"]
    limit = int(re.search(r"memory_limit: (\d+)MB", block.text)[1]) * MB

    def streams_fill(server, *, full):
        with NatsClient(server.port()) as client:
            for name in ("A", "B"):
                made = client.request(f"$JS.API.STREAM.CREATE.{name}", f'{{"name":"{name}","max_bytes":{40 * MB}}}')
                check(b'"error"' not in made.data, made.data)
            for name in "AB" * (200 if full else 10):
                client.send(client.frame(name, b"x" * 4000) * 100)
                check(b'"seq"' in client.request(name).data, "not stored")

    with ServerProcess(PIPIT, config=re.sub(r"127\.0\.0\.1:\d+", "127.0.0.1:-1", block.text)) as server:
        stays_below(server, limit, [streams_fill, *clients.SCENARIOS[: 4 if FULL else 1]])


SIZES = [(64, 1), (64, 2), (32, 1), (32, 2)]
CASES = [
    (f"{scenario.__name__}, {limit} MB, {reactors} reactors", partial(overload, scenario, limit, reactors))
    for scenario in clients.SCENARIOS
    for limit, reactors in (SIZES if FULL else SIZES[2:])
] + [
    (f"incomplete heads are bounded, {kind}", partial(incomplete_heads_are_bounded, kind))
    for kind in ("short", "long", "second", "monitoring")
] + [
    (case.__name__, case)
    for case in (
        closed_connections_do_not_pin_the_heap,
        memory_returns_without_a_limit,
        a_publisher_outlasts_stalled_readers,
        idle_connections_leave_room_for_cookies,
        subscriptions_and_connections_are_refused,
        a_reader_may_fall_behind_while_memory_is_free,
        what_cannot_fit_is_refused,
        the_control_group_sets_the_default,
        the_small_device_of_the_manual,
    )
]

if __name__ == "__main__":
    PATTERN = next((word for word in sys.argv[2:] if word != "--full"), "")
    tap([case for case in CASES if re.search(PATTERN, case[0])], at_once=1 if FULL else 3)
