"""A client that only sends PINGs, to measure how long an operation of another client holds it up.

It runs in a process of its own, so that the interpreter's work for a scene does not count as a wait.
"""

import multiprocessing
import time
from collections.abc import Callable
from multiprocessing.connection import Connection
from pathlib import Path
from typing import NamedTuple

from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess

PAUSE_SECONDS = 0.001  # between two PINGs
FIRST_PINGS = 100  # show which thread answers


class Stall(NamedTuple):
    wait_ms: float  # the longest wait for one PONG
    cpu_ms: float  # the most CPU time of the answering thread during one wait; meaningful only for a reactor


def scheduler_figures(thread: Path) -> tuple[int, int]:
    """The nanoseconds that a thread has run, and how often it has run."""
    cpu_ns, _, runs = (thread / "schedstat").read_text().split()
    return int(cpu_ns), int(runs)


def answering_thread(pid: int, client: NatsClient) -> Path:
    before = {thread: scheduler_figures(thread)[1] for thread in Path(f"/proc/{pid}/task").iterdir()}
    for _ in range(FIRST_PINGS):
        client.flush()
        time.sleep(PAUSE_SECONDS)
    return max(before, key=lambda thread: scheduler_figures(thread)[1] - before[thread])


def ping(pid: int, port: int, login: dict[str, str], parent: Connection) -> None:
    with NatsClient(port, **login) as client:
        thread, wait_ns, cpu_ns = answering_thread(pid, client), 0, 0
        parent.send("ready")
        while not parent.poll(PAUSE_SECONDS):
            cpu_before, began = scheduler_figures(thread)[0], time.monotonic_ns()
            client.flush()
            wait_ns = max(wait_ns, time.monotonic_ns() - began)
            cpu_ns = max(cpu_ns, scheduler_figures(thread)[0] - cpu_before)
        parent.send(Stall(wait_ns / 1e6, cpu_ns / 1e6))


def stall_during(server: ServerProcess, operation: Callable[[], object], **login: str) -> Stall:
    """`operation` returns when the server has done all of its work. `login`: fields of the bystander's CONNECT."""
    context = multiprocessing.get_context("spawn")  # a fork would keep the sockets of the scene open
    ours, theirs = context.Pipe()
    bystander = context.Process(target=ping, args=(server.pid, server.port(), login, theirs), daemon=True)
    bystander.start()
    theirs.close()
    try:
        ours.recv()
        operation()
        ours.send("stop")
        stall: Stall = ours.recv()
        return stall
    finally:
        bystander.kill()
        bystander.join()
