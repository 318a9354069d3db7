#!/usr/bin/env python3
"""Proves that the broker's reactors share one thread at light load, that busy ones get their own, and that moves harm nothing.

    sharing_test.py PIPIT [STOPS]
"""
import json
import os
import random
import signal
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.seeds import choose_seed
from tests.support.server_process import ServerProcess, Skipped, attempts, check, equal, tap, wait_until

PIPIT = sys.argv[1]
STOPS = int(sys.argv[2]) if len(sys.argv) > 2 else 6
REACTORS = 8
SHARED_THREAD = "reactors"
ON_CPU, WAITING_FOR_CPU = 0, 1  # columns of schedstat
BURST = NatsClient.frame("flood", b"x") * 20_000


def start(moves_at_random: bool = False, more: str = "") -> ServerProcess:
    return ServerProcess(PIPIT, f'listen: "127.0.0.1:-1", reactors: {REACTORS}\n{more}',
                         env=os.environ | {"PIPIT_RANDOM_MOVES": str(int(moves_at_random))})


@contextmanager
def one_client_each(server: ServerProcess) -> Iterator[list[NatsClient]]:
    """Clients take the reactors in turn. All subscribe to "room"."""
    with ExitStack() as stack:
        clients = []
        for _ in range(REACTORS):
            clients.append(stack.enter_context(NatsClient(server.ready().port())))
            clients[-1].subscribe("room")
        yield clients


def run_times(server: ServerProcess, column: int = ON_CPU) -> dict[str, int]:
    """In nanoseconds, of the threads that can turn reactors, by name."""
    times = {}
    for task in Path(f"/proc/{server.pid}/task").iterdir():
        with suppress(OSError):  # a worker has ended
            if (name := (task / "comm").read_text().strip()).startswith("reactor"):
                times[name] = int((task / "schedstat").read_text().split()[column])
    return times


def threads_since(server: ServerProcess, before: dict[str, int]) -> set[str]:
    return {name for name, time_ns in run_times(server).items() if time_ns != before.get(name)}


def await_threads(server: ServerProcess) -> None:
    """Each thread names itself, perhaps long after the server is ready."""
    wait_until(lambda: run_times(server).keys() == {SHARED_THREAD, *(f"reactor-{index}" for index in range(REACTORS))})


def await_one_thread(server: ServerProcess, clients: list[NatsClient]) -> None:
    """Until only the shared thread has run while each client in turn said something to all.

    A wait for a CPU counts as load, so a busy machine may send reactors away. The count then begins again. The messages
    become rarer meanwhile, so that those reactors can return. If the threads never get their CPUs promptly for the length
    of several long windows, the load was never light, and the case proves nothing.
    """
    before, quiet = run_times(server), 0
    waited_ns, delayed_at, was_light = 0, time.monotonic(), False
    for number, _ in enumerate(attempts()):
        clients[number % REACTORS].publish("room", str(number))
        equal({client.next().data for client in clients}, {b"%d" % number})
        if threads_since(server, before) <= {SHARED_THREAD}:
            quiet += 1
        else:
            before, quiet = run_times(server), 0
        if quiet == REACTORS:
            return
        earlier_ns, waited_ns = waited_ns, sum(run_times(server, WAITING_FOR_CPU).values())
        if waited_ns - earlier_ns > 4_000_000:  # half of a short window
            delayed_at = time.monotonic()
        was_light |= time.monotonic() - delayed_at > 3
    check(not was_light, "the reactors do not share one thread at light load")
    raise Skipped("the machine is too busy for a light load")


def the_load_decides() -> None:
    with start() as server, one_client_each(server) as clients, ThreadPoolExecutor() as pool:
        await_threads(server)
        await_one_thread(server, clients)
        has_spread = threading.Event()

        def flood(client: NatsClient) -> None:
            while not has_spread.is_set():
                client.send(BURST)
            client.flush()

        before = run_times(server)
        floods = [pool.submit(flood, client) for client in clients[1:3]]
        try:
            # A thread that only wakes for a chore runs for microseconds.
            wait_until(lambda: sum(name != SHARED_THREAD and time_ns - before[name] > 20_000_000
                                   for name, time_ns in run_times(server).items()) >= 2)
        finally:
            has_spread.set()
        for each in floods:
            each.result()
        await_one_thread(server, clients)


def random_moves_keep_the_order() -> None:
    """Each message is published only after its predecessor was seen, on another reactor."""
    with start(moves_at_random=True) as server, one_client_each(server) as clients:
        await_threads(server)
        before, count = run_times(server), 500
        seen: list[list[bytes]] = [[] for _ in clients]
        for number in range(count):
            speaker = number % REACTORS
            while len(seen[speaker]) < number:
                seen[speaker].append(clients[speaker].next().data)
            clients[speaker].publish("room", str(number))
        for client, own in zip(clients, seen, strict=True):
            own += [client.next().data for _ in range(count - len(own))]
            equal(own, [b"%d" % number for number in range(count)])
        equal(threads_since(server, before), before.keys())


def change_load(client: NatsClient, draw: random.Random, is_working: threading.Event) -> int:
    """Until the server closes the connection. Returns the last sequence that the stream has acknowledged."""
    sequence = 0
    with suppress(OSError):
        while True:
            for _ in range(draw.choice([0, 0, 1, 5])):
                client.send(BURST)
            client.publish("room", "hello")
            sequence = json.loads(client.request("S").data)["seq"]
            is_working.set()
            time.sleep(draw.choice([0, 0, 0.001, 0.02, 0.3]))
    return sequence


def stops_under_changing_load(moves_at_random: bool) -> None:
    draw, acknowledged = random.Random(choose_seed()), 0
    with start(moves_at_random, "jetstream { store_dir: store }") as server, ThreadPoolExecutor(REACTORS) as pool:
        for _ in range(STOPS // 2):
            with one_client_each(server) as clients:
                stored = api(clients[0], "STREAM.CREATE.S", name="S")["state"]["last_seq"]
                check(stored >= acknowledged, stored, acknowledged)
                is_working = threading.Event()
                loads = [pool.submit(change_load, client, random.Random(draw.random()), is_working)
                         for client in draw.sample(clients, 3)]
                try:
                    wait_until(is_working.is_set)
                    time.sleep(draw.uniform(0, 0.7))  # up to more than two long windows
                    equal(server.stop(draw.choice([signal.SIGTERM, signal.SIGINT]))[0], 0)
                finally:
                    server.process.kill()  # ends the loads after a failure
                acknowledged = max(load.result() for load in loads)
            server.launch()
        server.ready()


tap([("light load uses one thread, and busy reactors get their own until it ends", the_load_decides),
     ("random moves keep the order of messages", random_moves_keep_the_order),
     ("stops under changing load", partial(stops_under_changing_load, False)),
     ("stops under changing load, with random moves", partial(stops_under_changing_load, True))])
