#!/usr/bin/env python3
"""Compares Pipit with nats-server for consumers that name many keys of a large bucket while its keys are overwritten.

    PYTHONPATH=. python3 bench/filters.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH; 2.10 or newer
"""

import json
import random
import statistics
import sys
import time
from collections.abc import Callable

from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, genuine_server

CONFIG = 'listen: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/store" }\n'
KEYS = 50_000
FILTERS = (10, 100, 1_000)
ROUNDS = 30
WRITES_A_ROUND = 100
LIMIT = 0.5
PING = "a PING, for comparison: ms"


class Bucket:
    def __init__(self, client: NatsClient) -> None:
        self.client = client
        self.dice = random.Random(1)
        self.api("STREAM.CREATE.KV_b", name="KV_b", subjects=["$KV.b.>"], max_msgs_per_subject=1, discard="new")
        for first in range(0, KEYS, 1_000):
            self.write(list(range(first, first + 1_000)))

    def api(self, call: str, **body: object) -> dict[str, int]:
        answer: dict[str, int] = json.loads(self.client.request("$JS.API." + call, json.dumps(body) if body else "").data)
        check("error" not in answer, call, answer)
        return answer

    def write(self, keys: list[int]) -> None:
        """Returns once the last one is acknowledged."""
        self.client.send(b"".join(NatsClient.frame(f"$KV.b.k{key}", "value") for key in keys[:-1]))
        self.client.request(f"$KV.b.k{keys[-1]}", "value")

    def create(self, filters: int, **config: object) -> None:
        subjects = [f"$KV.b.k{key}" for key in self.dice.sample(range(KEYS), filters)]
        self.api("CONSUMER.CREATE.KV_b", stream_name="KV_b",
                 config={"filter_subjects": subjects, "mem_storage": True, "ack_policy": "none", **config})

    def median_ms(self, work: Callable[[int], object]) -> float:
        taken = []
        for number in range(ROUNDS):
            self.write(self.dice.sample(range(KEYS), WRITES_A_ROUND))
            begin = time.perf_counter()
            work(number)
            taken.append(time.perf_counter() - begin)
        return 1e3 * statistics.median(taken)

    def exchange(self, request: bytes, end: bytes) -> bytes:
        """Sends bytes, and returns those of the answer. They are not parsed, which would take longer than the server does."""
        self.client.send(request)
        answer = b""
        while not answer.removesuffix(b"PING\r\n").endswith(end):
            piece = self.client.socket.recv(1 << 16)
            check(piece, "the server has closed the connection")
            answer += piece
        return answer

    def ping(self) -> float:
        """What the way to the server and back takes, which is part of every other figure."""
        self.client.flush()  # an INFO follows the first PONG
        return self.median_ms(lambda _: self.exchange(b"PING\r\n", b"PONG\r\n"))

    def watch(self, filters: int) -> float:
        """From the request for a watch to its last value."""
        def work(number: int) -> None:
            self.client.subscribe(f"watch.{filters}.{number}", 9, wait=False)
            self.create(filters, deliver_subject=f"watch.{filters}.{number}", deliver_policy="last_per_subject")
            for _ in range(filters):
                self.client.next()
            self.client.send(b"UNSUB 9\r\n")
        return self.median_ms(work)

    def info(self, filters: int) -> float:
        self.create(filters, name=f"c{filters}", inactive_threshold=600 * 10**9)
        request = NatsClient.frame(f"$JS.API.CONSUMER.INFO.KV_b.c{filters}", reply=self.client.new_inbox())
        answers: list[bytes] = []
        taken = self.median_ms(lambda _: answers.append(self.exchange(request, b"}\r\n")))
        check(all(b'"num_pending":' in answer for answer in answers), answers[-1][-300:])
        return taken


def measure(binary: str) -> dict[str, float]:
    with ServerProcess(binary, config=CONFIG) as server, NatsClient(server.ready().port()) as client:
        bucket = Bucket(client)
        return {PING: bucket.ping()} | {f"{work.__name__}, {filters:,} filters: ms": work(filters)
                                        for work in (bucket.info, bucket.watch) for filters in FILTERS}


def main() -> None:
    ours, theirs = measure(sys.argv[1]), measure(genuine_server())
    print("| scenario | Pipit | nats-server | Pipit : nats-server | limit | |\n|---|---:|---:|---:|---:|---|")
    for name, value in ours.items():
        ratio = value / theirs[name]
        verdict = "|" if name == PING else f"at most {LIMIT:.2f} | {'reached' if ratio <= LIMIT else '**missed**'}"
        print(f"| {name} | {value:.3g} | {theirs[name]:.3g} | {ratio:.2f} | {verdict} |")


if __name__ == "__main__":
    main()
