#!/usr/bin/env python3
"""Measures compressed streams of small messages in Pipit and nats-server ($NATS_SERVER): disk space and CPU time.

With --blocks it only shows how well LZ4 compresses the same payloads in blocks of several sizes.
"""
import argparse
import ctypes
import json
import os
import random
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from bench.flash import serving
from bench.storage import ask, create_stream, fill, used_by, written_bytes
from tests.support.nats_client import NatsClient
from tests.support.sample_payloads import event, log_line

SHAPES: dict[str, Callable[[random.Random], bytes]] = {
    "JSON events": event, "log lines": log_line, "random bytes": lambda pick: pick.randbytes(200)}
WINDOW = 500
GETS = 1000


def print_blocks() -> None:
    lz4, out = ctypes.CDLL("liblz4.so.1"), ctypes.create_string_buffer(1 << 17)
    for name, shape in SHAPES.items():
        pick = random.Random(1)
        data = b"".join(shape(pick) for _ in range(10_000))
        shares = []
        for size in (1 << 10, 4 << 10, 8 << 10, 16 << 10, 32 << 10, 64 << 10):
            blocks = (data[at:at + size] for at in range(0, len(data), size))
            packed = sum(lz4.LZ4_compress_default(block, out, len(block), len(out)) for block in blocks)
            shares.append(f"{size >> 10} KiB: {packed / len(data):.0%}")
        print(f"{name} of {len(data) // 10_000} bytes:", ", ".join(shares))


def settled_cpu_ns(pid: int) -> int:
    """Waits until the server's background work has ended."""
    before = used_by(pid)[0]
    while True:
        time.sleep(3)
        if (now := used_by(pid)[0]) - before < 20_000_000:
            return now
        before = now


def read_in_order(client: NatsClient, count: int) -> None:
    config = {"durable_name": "reader", "ack_policy": "none"}
    ask(client, "$JS.API.CONSUMER.CREATE.S.reader", json.dumps({"stream_name": "S", "config": config}).encode())
    for _ in range(count // WINDOW):
        client.publish("$JS.API.CONSUMER.MSG.NEXT.S.reader", b"%d" % WINDOW, reply=client.new_inbox())
        for _ in range(WINDOW):
            client.next()


def get_at_random(client: NatsClient, count: int) -> None:
    pick = random.Random(2)
    for _ in range(GETS):
        client.request("$JS.API.DIRECT.GET.S", b'{"seq":%d}' % pick.randint(1, count))


def measure(binary: str, compression: str, payloads: list[bytes], count: int) -> str:
    with tempfile.TemporaryDirectory(prefix="pipit_bench.") as store, serving(binary, Path(store), "") as (pid, client):
        create_stream(client, "S", subjects=["s.*"], compression=compression, allow_direct=True)
        began = used_by(pid)[0]
        fill(client, count, lambda number: (f"s.{number % 100}", payloads[number % len(payloads)], b""))
        published = settled_cpu_ns(pid)
        size = written_bytes(Path(store))
        read_in_order(client, count)
        read = used_by(pid)[0]
        get_at_random(client, count)
        return (f"{size / 1e6:.0f} | {(published - began) / count / 1e3:.1f} | "
                f"{(read - published) / count / 1e3:.1f} | {(used_by(pid)[0] - read) / GETS / 1e3:.0f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pipit")
    parser.add_argument("--count", type=int, default=600_000)
    parser.add_argument("--shape", choices=SHAPES, action="append")
    parser.add_argument("--blocks", action="store_true")
    options = parser.parse_args()
    if options.blocks:
        print_blocks()
        return
    servers = [("Pipit", options.pipit, "none"), ("Pipit", options.pipit, "s2")]
    if genuine := os.environ.get("NATS_SERVER"):
        servers.append(("nats-server", genuine, "s2"))
    print("| messages | server | MB | µs per publish | per read in order | per random get |\n|---|---|" + "---:|" * 4)
    for shape in options.shape or SHAPES:
        pick = random.Random(1)
        payloads = [SHAPES[shape](pick) for _ in range(50_000)]  # more than either server compresses together
        for name, binary, compression in servers:
            figures = measure(binary, compression, payloads, options.count)
            print(f"| {shape} | {name}, {compression} | {figures} |", flush=True)


if __name__ == "__main__":
    main()
