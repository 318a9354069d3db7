"""The scenarios of compare.py that fill streams and need no load generator: bytes on the disk, and many sources."""

import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from bench.figures import Run
from bench.scenarios import DISK_SHAPES
from bench.servers import Failure, Running
from tests.support.nats_client import NatsClient, header_block

AT_ONCE = 500  # messages for each acknowledgement
MESSAGES_OF_SOURCE = 500
PATIENCE_SECONDS = 90


def ask(client: NatsClient, subject: str, body: bytes = b"", headers: bytes = b"") -> dict[str, Any]:
    answer: dict[str, Any] = json.loads(client.request(subject, body, headers).data or '{"error": "no responders"}')
    if "error" in answer:
        raise Failure(f"{subject}: {answer['error']}")
    return answer


def create_stream(client: NatsClient, name: str, **config: object) -> None:
    ask(client, f"$JS.API.STREAM.CREATE.{name}", json.dumps({"name": name, **config}).encode())


def wait_for_messages(client: NatsClient, stream: str, count: int) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while (stored := ask(client, f"$JS.API.STREAM.INFO.{stream}")["state"]["messages"]) != count:
        if stored > count or time.monotonic() > deadline:
            raise Failure(f"{stream} has {stored} messages instead of {count}")
        time.sleep(0.1)


def fill(client: NatsClient, count: int, message: Callable[[int], tuple[str, bytes, bytes]]) -> None:
    """`message` makes the subject, the payload and the headers of each."""
    for first in range(0, count, AT_ONCE):
        *others, last = (message(number) for number in range(first, min(first + AT_ONCE, count)))
        client.send(b"".join(NatsClient.frame(*each) for each in others))
        ask(client, *last)


def written_bytes(folder: Path) -> int:
    """Zeros at the end of a file do not count: that space is allocated ahead, and later messages fill it."""
    return sum(len(file.read_bytes().rstrip(b"\0")) for file in folder.rglob("*") if file.is_file())


def disk_bytes(server: Running, name: str, count: int) -> Run:
    """Of the whole store after a clean stop, for each of `count` messages. Payloads are random."""
    shape = DISK_SHAPES[name]

    def message(number: int) -> tuple[str, bytes, bytes]:
        headers = header_block([(b"Nats-Msg-Id", os.urandom(16).hex().encode())]) if shape.has_id else b""
        return f"s.sensor.{number % (shape.subjects or count)}", os.urandom(shape.payload_bytes), headers

    with NatsClient(server.ports.nats) as client:
        create_stream(client, "S", subjects=["s.>"])
        fill(client, count, message)
        wait_for_messages(client, "S", count)
    server.process.terminate()
    try:
        server.process.wait(PATIENCE_SECONDS)
    except subprocess.TimeoutExpired as error:
        raise Failure("the server does not stop") from error
    return {"disk_bytes_each": written_bytes(server.folder / "store") / count}


def used_by(pid: int) -> tuple[int, int]:
    """The nanoseconds of CPU time, and the bytes that it has read."""
    process = Path(f"/proc/{pid}")
    cpu_ns = sum(int(thread.read_text().split()[0]) for thread in process.glob("task/*/schedstat"))
    return cpu_ns, int((process / "io").read_text().split()[1])


def many_sources(server: Running, sources: int) -> Run:
    """One stream copies all messages of streams that were written at the same time."""
    count = sources * MESSAGES_OF_SOURCE
    with NatsClient(server.ports.nats) as client:
        for source in range(sources):
            create_stream(client, f"S{source}", subjects=[f"s{source}.>"])
        fill(client, count, lambda number: (f"s{number % sources}.{number % 5000}", b"x" * 240, b""))
        for source in range(sources):
            wait_for_messages(client, f"S{source}", MESSAGES_OF_SOURCE)
        cpu_before, read_before = used_by(server.process.pid)
        create_stream(client, "ALL", sources=[{"name": f"S{source}"} for source in range(sources)])
        wait_for_messages(client, "ALL", count)
        cpu_ns, read = used_by(server.process.pid)
    return {"copy_us": (cpu_ns - cpu_before) / 1000 / count, "read_bytes_each": (read - read_before) / count}
