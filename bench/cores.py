#!/usr/bin/env python3
"""Measures what several reactors cost, in CPU time, memory and instructions, and what a file system without RWF_NOWAIT costs.

    PYTHONPATH=. python3 bench/cores.py PIPIT [--only PATTERN] [--alone] [--profiles FOLDER]
    PYTHONPATH=. python3 bench/cores.py PIPIT --record

No server is pinned to a core. For N CPUs, Pipit gets N reactors and nats-server GOMAXPROCS=N, as they would choose
there. nats-server is the one in $NATS_SERVER, else the first on PATH. $TMPDIR should be on ext4 or XFS.
"""

import argparse
import contextlib
import dataclasses
import functools
import os
import re
import resource
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from bench.compare import result_of
from bench.figures import CPU, Run, digits
from bench.instructions import PATHS, RECORDED, instructions_each, record
from bench.storage import used_by
from bench.workloads import IN_BULK, JETSTREAM, LISTEN, SMALL, consume, receive
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, genuine_server

RUNS = 3  # of which a time is the median
MANY_CPUS = 32
BUSY_PAIRS = 64
ACCOUNTS = 1000
CONSUMED = 100_000
REST_SECONDS = 10  # in which a server may give memory back
TMPFS = "/dev/shm"
ROOMS, ROOM_SIZE, LIGHT_PAUSE_S = 100, 10, 0.001


@dataclasses.dataclass(frozen=True)
class Contender:
    binary: str
    is_pipit: bool
    load: str  # pipit_load
    profiles: Path | None = None

    @contextlib.contextmanager
    def running(self, config: str = "", cpus: int = 0) -> Iterator[ServerProcess]:
        """Without `cpus`, the server has its default."""
        environment = dict(os.environ)
        if cpus and self.is_pipit:
            config += f"reactors: {cpus}\n"
        elif cpus:
            environment["GOMAXPROCS"] = str(cpus)
        with ServerProcess(self.binary, LISTEN + config, env=environment) as server:
            yield server.ready()


@functools.cache
def runs_at_full_load(contender: Contender, cpus: int) -> list[Run]:
    runs = []
    for _ in range(RUNS):
        with contender.running(cpus=cpus) as server:
            runs.append(result_of([contender.load, "pubsub-16", "--port", str(server.port()), "--pid", str(server.pid)],
                                  core=None))
    return runs


def at_full_load(contender: Contender, field: str, cpus: int = 0) -> float:
    return statistics.median(float(run[field]) for run in runs_at_full_load(contender, cpus))


def resident_mb(server: ServerProcess) -> float:
    return int(Path(f"/proc/{server.pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE") / 1e6


def idle_mb(contender: Contender, config: str = "") -> float:
    with contender.running(config, MANY_CPUS) as server:
        time.sleep(REST_SECONDS)
        return resident_mb(server)


def accounts_mb(contender: Contender) -> float:
    accounts = "".join(f"A{number} {{ jetstream: enabled, users: [{{user: u{number}, password: p}}] }}\n"
                       for number in range(ACCOUNTS))
    return idle_mb(contender, f"{JETSTREAM}accounts {{\n{accounts}}}\n")


def after_clients_mb(contender: Contender) -> float:
    """Each publisher sends to all subscribers, so that mail passes between all pairs of reactors."""
    with contender.running(cpus=MANY_CPUS) as server:
        with contextlib.ExitStack() as stack:
            subscribers, publishers = ([stack.enter_context(NatsClient(server.port())) for _ in range(BUSY_PAIRS)]
                                       for _ in range(2))
            for subscriber in subscribers:
                subscriber.subscribe("s")
            for publisher in publishers:
                publisher.send(NatsClient.frame("s", SMALL) * IN_BULK)
                for subscriber in subscribers:
                    receive(subscriber, IN_BULK, SMALL)
        time.sleep(REST_SECONDS)
        return resident_mb(server)


@functools.cache
def consuming_us(contender: Contender, parent: str | None = None) -> float:
    """With the store in a new folder in `parent`, or in $TMPDIR."""
    times_ns = []

    @contextlib.contextmanager
    def timing(pid: int) -> Iterator[None]:
        before_ns = used_by(pid)[0]
        yield
        times_ns.append(used_by(pid)[0] - before_ns)

    for _ in range(RUNS):
        with (tempfile.TemporaryDirectory(prefix="pipit_bench.", dir=parent) as folder,
              contender.running(JETSTREAM.replace("@DIR@", folder)) as server):
            consume(server, CONSUMED, timing(server.pid))
    return statistics.median(times_ns) / 1000 / CONSUMED


def wake_ups_of(pid: int) -> int:
    """Each time that a thread has slept, it was woken again."""
    return sum(int(line.split()[1]) for status in Path(f"/proc/{pid}/task").glob("*/status")
               for line in status.read_text().splitlines() if line.startswith("voluntary_ctxt_switches"))


@functools.cache
def light_delivery(contender: Contender, cpus: int) -> tuple[float, float]:
    """The microseconds of CPU time, and the wake-ups, for each delivery in rooms of ten. The server idles between messages."""
    with contender.running(cpus=cpus) as server, contextlib.ExitStack() as stack:
        rooms = [[stack.enter_context(NatsClient(server.port())) for _ in range(ROOM_SIZE)] for _ in range(ROOMS)]
        for number, room in enumerate(rooms):
            for member in room:
                member.subscribe(f"room.{number}")

        def run(rounds: int) -> tuple[float, float]:
            before_ns, wake_ups = used_by(server.pid)[0], wake_ups_of(server.pid)
            for number, room in list(enumerate(rooms)) * rounds:
                room[0].publish(f"room.{number}", SMALL)
                time.sleep(LIGHT_PAUSE_S)
                for member in room:
                    receive(member, 1, SMALL)
            deliveries = rounds * ROOMS * ROOM_SIZE
            return ((used_by(server.pid)[0] - before_ns) / 1000 / deliveries,
                    (wake_ups_of(server.pid) - wake_ups) / deliveries)

        run(20)  # until the server's first PINGs are answered
        return sorted(run(10) for _ in range(RUNS))[RUNS // 2]


def light_figure(cpus: int, index: int, contender: Contender) -> float:
    return light_delivery(contender, cpus)[index]


@functools.cache
def instructions(name: str, contender: Contender) -> float:
    return instructions_each(contender.binary, name, contender.profiles)


class Row(NamedTuple):
    what: str
    measure: Callable[[Contender], float]
    is_only_of_pipit: bool = False


ROWS = {
    "load-cpu": Row("CPU time of a 16-byte message with the defaults, µs", lambda each: at_full_load(each, CPU)),
    "load-cpu-1": Row("CPU time of a 16-byte message with one reactor, µs", lambda each: at_full_load(each, CPU, 1)),
    "load-rate": Row("million messages a second with the defaults", lambda each: at_full_load(each, "per_second") / 1e6),
    "load-ratio": Row("throughput with two reactors, over one",
                      lambda each: at_full_load(each, "per_second", 2) / at_full_load(each, "per_second", 1)),
    **{f"light-{name}-{cpus}": Row(f"light load, CPUs: {cpus}; {what}", functools.partial(light_figure, cpus, index))
       for index, (name, what) in enumerate([("cpu", "CPU time of a delivery, µs"), ("wake-ups", "wake-ups for a delivery")])
       for cpus in (1, 4, 16, 64)},
    "memory-idle": Row(f"{MANY_CPUS} CPUs: idle, MB", idle_mb),
    "memory-clients": Row(f"{MANY_CPUS} CPUs: after {2 * BUSY_PAIRS} busy clients have left, MB", after_clients_mb),
    "memory-accounts": Row(f"{MANY_CPUS} CPUs: {ACCOUNTS:,} idle JetStream accounts, MB", accounts_mb),
    "read-disk": Row("CPU time of a consumed message on the disk, µs", consuming_us),
    "read-tmpfs": Row("CPU time of a consumed message on tmpfs, µs", lambda each: consuming_us(each, TMPFS)),
    "read-ratio": Row("CPU time of consuming on tmpfs, over the disk",
                      lambda each: consuming_us(each, TMPFS) / consuming_us(each)),
    **{f"count-{name}": Row(f"instructions for {path.what}", functools.partial(instructions, name), is_only_of_pipit=True)
       for name, path in PATHS.items()},
    "count-single-ratio": Row("instructions for a single message, with 64 reactors over 2",
                              lambda each: instructions("single-64", each) / instructions("single-2", each),
                              is_only_of_pipit=True),
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("pipit")
    parser.add_argument("--only", metavar="PATTERN", default="", help=f"the rows that it matches: {', '.join(ROWS)}")
    parser.add_argument("--alone", action="store_true", help="without nats-server")
    parser.add_argument("--load", help="pipit_load; by default the one in the broker's build folder")
    parser.add_argument("--profiles", metavar="FOLDER", type=Path, help="keeps callgrind's file of each count")
    parser.add_argument("--record", action="store_true", help="only write the counts that `./dev deep` expects")
    arguments = parser.parse_args()
    if arguments.record:
        record(arguments.pipit)
        print(RECORDED.read_text(encoding="utf-8"), end="")
        return 0
    try:
        rows = [row for name, row in ROWS.items() if re.search(arguments.only, name)]
    except re.error as error:
        parser.error(f"--only takes a regular expression: {error}")
    if not rows:
        parser.error(f"--only matches none of {', '.join(ROWS)}")
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    load = arguments.load or str(Path(arguments.pipit).parent / "bench/pipit_load")
    pipit = Contender(arguments.pipit, is_pipit=True, load=load, profiles=arguments.profiles)
    rival = Contender(genuine_server(), is_pipit=False, load=load) if genuine_server() and not arguments.alone else None
    print("|  | Pipit | nats-server |\n|---|---:|---:|")
    for row in rows:
        ours = digits(row.measure(pipit))
        theirs = digits(row.measure(rival)) if rival and not row.is_only_of_pipit else ""
        print(f"| {row.what} | {ours} | {theirs} |", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
