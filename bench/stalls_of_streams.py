"""The scenes of stalls.py about streams and consumers."""

import json
import os
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from itertools import islice
from typing import Any

from bench.bystander import Stall, stall_during
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, check, wait_until

CONFIG = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/store" }\n'
SENT_AT_ONCE = 5000  # then the publisher waits for an acknowledgement
ASKED_AT_ONCE = 500
COLD_UPDATES = 500
PAUSE_SECONDS = 0.005  # between two new consumers

Operation = Callable[[], object]
# Prepares a server for a size, and returns the operation that is measured.
Preparation = Callable[[ServerProcess, NatsClient, int], Operation]


@contextmanager
def running(binary: str, config: str) -> Iterator[tuple[ServerProcess, NatsClient]]:
    with ServerProcess(binary, config=CONFIG + config) as server, NatsClient(server.ready().port()) as client:
        yield server, client


def checked(answer: bytes) -> Any:
    fields = json.loads(answer)
    check("error" not in fields, fields)
    return fields


def api(client: NatsClient, call: str, **body: object) -> Any:
    return checked(client.request(f"$JS.API.{call}", json.dumps(body) if body else "").data)


def request_all(client: NatsClient, requests: Iterable[tuple[str, str, bytes]]) -> None:
    """Each request is a subject, a body and headers."""
    rest = iter(requests)
    while some := list(islice(rest, ASKED_AT_ONCE)):
        client.send(b"".join(client.frame(*each, client.new_inbox()) for each in some))
        for _ in some:
            checked(client.next().data)


def fill(client: NatsClient, count: int, subjects: int, **settings: object) -> None:
    """Makes the stream S, whose subjects get messages in turn."""
    api(client, "STREAM.CREATE.S", name="S", subjects=["s.>"], allow_rollup_hdrs=True, **settings)
    for first in range(0, count, SENT_AT_ONCE):
        *others, last = range(first, min(first + SENT_AT_ONCE, count))
        client.send(b"".join(b"PUB s.%d 16\r\n0123456789abcdef\r\n" % (each % subjects) for each in others))
        checked(client.request(f"s.{last % subjects}", "0123456789abcdef").data)
    api(client, "STREAM.INFO.S")


def rollup(kind: bytes, storage: str, _: ServerProcess, client: NatsClient, size: int) -> Operation:
    """A rollup of a subject removes every second message."""
    fill(client, size if kind == b"all" else 2 * size, 2, storage=storage)
    return lambda: checked(client.request("s.0", "sum", header_block([(b"Nats-Rollup", kind)])).data)


def beside_publisher(server: ServerProcess, operation: Operation) -> Operation:
    """A worker removes the messages, so the reactor waits only if it needs the store meanwhile."""

    def both() -> None:
        with ThreadPoolExecutor(1) as thread, NatsClient(server.port()) as publisher:
            ended = thread.submit(operation)
            while not ended.done():
                publisher.request("s.other")
            ended.result()

    return both


def purge(storage: str, server: ServerProcess, client: NatsClient, size: int) -> Operation:
    fill(client, 2 * size, 2, storage=storage)
    return beside_publisher(server, lambda: api(client, "STREAM.PURGE.S", filter="s.0"))


def lower_limit(limit: str, storage: str, server: ServerProcess, client: NatsClient, size: int) -> Operation:
    fill(client, size, 1000, storage=storage)
    config = api(client, "STREAM.INFO.S")["config"]
    return beside_publisher(server, lambda: api(client, "STREAM.UPDATE.S", **{**config, limit: 1}))


def deletion(storage: str, server: ServerProcess, client: NatsClient, size: int) -> Operation:
    fill(client, size, size, storage=storage)
    return beside_publisher(server, lambda: api(client, "STREAM.DELETE.S"))


def expiry(storage: str, _: ServerProcess, client: NatsClient, size: int) -> Operation:
    fill(client, size, 1000, storage=storage)
    config = api(client, "STREAM.INFO.S")["config"]

    def expire() -> None:
        api(client, "STREAM.UPDATE.S", **{**config, "max_age": 100_000_000, "duplicate_window": 100_000_000})
        wait_until(lambda: api(client, "STREAM.INFO.S")["state"]["messages"] == 0)

    return expire


def cold_keys(binary: str, config: str, size: int) -> Stall:
    """After a restart, with none of the store in the kernel's cache. The wait depends on the disk."""
    with running(binary, config) as (server, client):
        fill(client, size, size, max_msgs_per_subject=1)
        server.stop()
        server.launch()
        with NatsClient(server.ready().port()) as updater:
            for path in (server.folder / "store").rglob("*.*"):
                if path.is_file():
                    with path.open("rb") as file:
                        os.fsync(file.fileno())
                        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            updates = [
                (f"s.{key}", "new", header_block([(b"Nats-Expected-Last-Subject-Sequence", b"%d" % (key + 1))]))
                for key in range(0, size, max(size // COLD_UPDATES, 1))
            ]
            return stall_during(server, lambda: request_all(updater, updates))


def add_consumers(client: NatsClient, count: int) -> None:
    fill(client, 100_000, 10_000, max_consumers=count)

    def creation(number: int) -> tuple[str, str, bytes]:
        config = {"durable_name": f"c{number}", "ack_policy": "explicit", "filter_subject": f"s.{number}"}
        return f"$JS.API.CONSUMER.DURABLE.CREATE.S.c{number}", json.dumps({"stream_name": "S", "config": config}), b""

    request_all(client, map(creation, range(count)))


def add_streams(client: NatsClient, count: int) -> None:
    request_all(client, ((f"$JS.API.STREAM.CREATE.S{n}", json.dumps({"name": f"S{n}"}), b"") for n in range(count)))


def page(
    path: str, add: Callable[[NatsClient, int], None], server: ServerProcess, client: NatsClient, size: int
) -> Operation:
    """nats-server has neither /metrics nor /overviewz, and gives the same figures in /jsz."""
    add(client, size)
    return lambda: server.get(path)[0] == 200 or server.get("/jsz?consumers=1")


def wait_of_ping(prepare: Preparation, binary: str, config: str, size: int) -> Stall:
    with running(binary, config) as (server, client):
        return stall_during(server, prepare(server, client, size))


def wait_of_api(prepare: Preparation, binary: str, config: str, size: int) -> Stall:
    """`wait_ms` is the longest wait for a new consumer of another stream."""
    with running(binary, config) as (server, client), NatsClient(server.port()) as other:
        api(other, "STREAM.CREATE.OTHER", name="OTHER")
        operation, waits_ms = prepare(server, client, size), [0.0]

        def make_consumers() -> None:
            with ThreadPoolExecutor(1) as thread:
                ended = thread.submit(operation)
                while not ended.done():
                    began = time.monotonic()
                    api(other, "CONSUMER.CREATE.OTHER", stream_name="OTHER", config={"ack_policy": "explicit"})
                    waits_ms.append((time.monotonic() - began) * 1000)
                    time.sleep(PAUSE_SECONDS)
                ended.result()

        cpu_ms = stall_during(server, make_consumers).cpu_ms
        return Stall(max(waits_ms), cpu_ms)


REMOVALS: list[tuple[str, Callable[[str, ServerProcess, NatsClient, int], Operation]]] = [
    ("a rollup of {} messages", partial(rollup, b"all")),
    ("a rollup of a subject's {} messages", partial(rollup, b"sub")),
    ("a purge of a subject's {} messages", purge),
    ("max_msgs removes {} messages", partial(lower_limit, "max_msgs")),
    ("max_msgs_per_subject removes {} messages", partial(lower_limit, "max_msgs_per_subject")),
    ("{} messages expire", expiry),
    ("a stream of {} messages is deleted", deletion),
]
PAGES = ["/metrics", "/jsz?consumers=1&config=1", "/overviewz"]

SCENES: list[tuple[str, int, Callable[[str, str, int], Stall]]] = [
    (f"{COLD_UPDATES} updates among {{}} cold keys", 300_000, cold_keys),
    *(
        (f"{name}, in {place}", 300_000, partial(wait_of_ping, partial(prepare, storage)))
        for name, prepare in REMOVALS
        for storage, place in (("file", "files"), ("memory", "memory"))
    ),
    *(
        (f"`{path}` with {{}} {things}", size, partial(wait_of_ping, partial(page, path, add)))
        for path in PAGES
        for things, size, add in (("consumers", 10_000, add_consumers), ("streams", 1000, add_streams))
    ),
    ("the wait of a new consumer beside a purge of {} messages", 300_000, partial(wait_of_api, partial(purge, "file"))),
    (
        "the wait of a new consumer beside `/metrics` with {} consumers",
        10_000,
        partial(wait_of_api, partial(page, "/metrics", add_consumers)),
    ),
]
