#!/usr/bin/env python3
"""Measures what pipit.parallel_keys costs, on an optimised build. It fails if a goal is missed.

    PYTHONPATH=. python3 bench/jobs.py PIPIT [JOBS]

- With 10,000 keys a job takes at most half more of the server's CPU than without the key. That is for storing, delivering,
  acknowledging and deleting it; the figure without storing is shown, too.
- Ten times the backlog behind a stuck key takes no more memory, and does not slow the other keys, also while a limit of the
  stream removes its oldest jobs.
"""

import json
import random
import sys
from pathlib import Path
from typing import Any

from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, wait_until

CONFIG = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\nreactors: 1\njetstream { store_dir: "@DIR@/store" }\n'
JOBS = int(sys.argv[2]) if len(sys.argv) > 2 else 200_000
KEYS = 10_000
BATCH = 500
ROUNDS = 3
PAYLOAD = bytes(128)
MOST_CPU = 1.5
NOISE = 1.2


class Queue:
    def __init__(self, server: ServerProcess, has_keys: bool, max_msgs: int = 0) -> None:
        self.server = server
        self.client = NatsClient(server.port())
        self.api("STREAM.CREATE.Q", name="Q", subjects=["q.>"], retention="limits" if max_msgs else "workqueue", max_msgs=max_msgs)
        self.api("CONSUMER.CREATE.Q.c", stream_name="Q",
                 config={"durable_name": "c", "ack_policy": "explicit", "ack_wait": 3600 * 10**9, "max_ack_pending": 2 * KEYS,
                         "metadata": {"pipit.parallel_keys": "2"} if has_keys else {}})

    def api(self, call: str, **body: object) -> dict[str, Any]:
        answer: dict[str, Any] = json.loads(self.client.request("$JS.API." + call, json.dumps(body) if body else "").data)
        check("error" not in answer, call, answer)
        return answer

    def cpu_ns(self) -> int:
        return sum(int(each.read_text().split()[0]) for each in Path(f"/proc/{self.server.pid}/task").glob("*/schedstat"))

    def fill(self, keys: list[str]) -> None:
        for at in range(0, len(keys), 5_000):
            *others, last = keys[at:at + 5_000]
            self.client.send(b"".join(NatsClient.frame(f"q.{key}.step", PAYLOAD) for key in others))
            self.client.request(f"q.{last}.step", PAYLOAD)

    def fetch(self, most: int) -> list[bytes]:
        """The subjects for the acknowledgements."""
        self.client.publish("$JS.API.CONSUMER.MSG.NEXT.Q.c", json.dumps({"batch": most, "no_wait": True}), reply=self.client.new_inbox())
        replies: list[bytes] = []
        while len(replies) < most and not (job := self.client.next()).status:
            replies.append(job.reply)
        return replies

    def measure(self) -> tuple[float, float]:
        """Microseconds of CPU for a job of a random key: in all, and without storing it."""
        dice, left = random.Random(1), self.api("STREAM.INFO.Q")["state"]["messages"]
        began_ns = self.cpu_ns()
        self.fill([str(dice.randrange(KEYS)) for _ in range(JOBS)])
        stored_ns = self.cpu_ns()
        done = 0
        while done < JOBS:
            replies = self.fetch(BATCH)
            self.client.send(b"".join(NatsClient.frame(reply, "+ACK") for reply in replies))
            done += len(replies)
        wait_until(lambda: self.api("STREAM.INFO.Q")["state"]["messages"] == left)
        ended_ns = self.cpu_ns()
        return (ended_ns - began_ns) / JOBS / 1e3, (ended_ns - stored_ns) / JOBS / 1e3


def measure(has_keys: bool, backlog: int = 0) -> tuple[float, float, int]:
    """The best figures of Queue.measure(), and the bytes of the consumer with `backlog` jobs of a stuck key."""
    with ServerProcess(sys.argv[1], config=CONFIG + "memory_limit: 2GB\n" * (backlog > 0)) as server:  # a limit counts exactly
        queue = Queue(server.ready(), has_keys)
        if backlog:
            queue.fill(["stuck"] * backlog)
            check(len(queue.fetch(2)) == 1 and queue.api("CONSUMER.INFO.Q.c")["pipit"]["held"] == backlog - 1)
        memory: int = server.json("/varz")["memory"]["held_by"]["consumers"]
        rounds = [queue.measure() for _ in range(ROUNDS)]
        return min(each[0] for each in rounds), min(each[1] for each in rounds), memory


def measure_at_limit(backlog: int) -> float:
    """Microseconds of CPU for a job of another key, while new jobs of the stuck key push out its oldest ones."""
    with ServerProcess(sys.argv[1], config=CONFIG) as server:
        queue = Queue(server.ready(), True, backlog + JOBS)
        queue.fill(["stuck"] * backlog)
        queue.fetch(2)
        queue.fill([str(number % KEYS) for number in range(JOBS)])
        began_ns, done = queue.cpu_ns(), 0
        while done < JOBS:
            queue.fill(["stuck"] * 3)
            replies = [reply for reply in queue.fetch(BATCH) if int(reply.split(b".")[5]) > backlog]
            queue.client.send(b"".join(NatsClient.frame(reply, "+ACK") for reply in replies))
            done += len(replies)
        return (queue.cpu_ns() - began_ns) / JOBS / 1e3


def main() -> int:
    short, long = JOBS // 2, 5 * JOBS
    rows = {"without the key": measure(False), f"{KEYS:,} keys": measure(True),
            f"{short:,} jobs stuck": measure(True, short), f"{long:,} jobs stuck": measure(True, long)}
    print(f"{'':24}{'us of CPU a job':>18}{'without storing':>18}{'bytes of consumer':>20}")
    for name, (all_us, work_us, memory) in rows.items():
        print(f"{name:24}{all_us:18.2f}{work_us:18.2f}{memory:20,}")
    plain, keyed, few, many = rows.values()
    at_limit = measure_at_limit(long) / measure_at_limit(short)
    goals = {f"CPU with keys: {keyed[0] / plain[0]:.2f} times, at most {MOST_CPU}": keyed[0] <= MOST_CPU * plain[0],
             f"CPU behind ten times the backlog: {many[0] / few[0]:.2f} times, at most {NOISE}": many[0] <= NOISE * few[0],
             f"the same at a limit of the stream: {at_limit:.2f} times, at most {NOISE}": at_limit <= NOISE,
             f"memory of ten times the backlog: {many[2] - few[2]:+,} bytes": many[2] <= few[2] + 1024}
    for text, is_met in goals.items():
        print("met   " if is_met else "MISSED", text)
    return 0 if all(goals.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
