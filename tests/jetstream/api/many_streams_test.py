#!/usr/bin/env python3
"""With ten times the streams, a request takes at most twice the instructions, and the start at most 11 times.
Valgrind counts them, so the load of the machine does not matter.

    many_streams_test.py PIPIT [STREAMS]

A cost of the start that is small but quadratic shows from about 2000 streams on.
"""

import os
import re
import shutil
import sys
import tempfile

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, Skipped, check, tap

CONFIG = 'listen: "127.0.0.1:-1"\nreactors: 1\njetstream { store_dir: "%s", sync_interval: "2m" }\n'
STREAMS = int(sys.argv[2]) if len(sys.argv) > 2 else 250
REQUESTS = 20


def fill(config, count):
    with ServerProcess(sys.argv[1], config=config) as server:
        with NatsClient(server.port()) as client:
            for name in (f"S{number}" for number in range(count)):
                api(client, "STREAM.CREATE." + name, name=name, subjects=[name])
                api(client, f"CONSUMER.CREATE.{name}.c", stream_name=name, config={"durable_name": "c"})
                client.request(name, b"x")
        server.stop()


def instructions(config):
    """Of the start, of INFO and of STREAM.DELETE. Valgrind writes a file of counts at each entry to Api::execute()."""
    args = ["--tool=callgrind", "--callgrind-out-file=counts", "--toggle-collect=pipit::js::Catalogue::recover(*",
            "--toggle-collect=*::Api::execute*", "--dump-before=pipit::js::Api::execute*",
            os.path.abspath(sys.argv[1])]
    with ServerProcess("valgrind", config=config, args=args) as server:
        with NatsClient(server.ready().port()) as client:
            for number in range(REQUESTS):
                api(client, "INFO")
                api(client, f"STREAM.DELETE.S{number}")
            api(client, "INFO")
        counts = [int(re.search(r"^totals: (\d+)", (server.folder / f"counts.{number}").read_text(), re.MULTILINE)[1])
                  for number in range(1, 2 * REQUESTS + 2)]
    return counts[0], sum(counts[1::2]) // REQUESTS, sum(counts[2::2]) // REQUESTS


def costs_do_not_grow():
    if not shutil.which("valgrind"):
        raise Skipped("valgrind is not installed")
    costs = []
    for count in (STREAMS // 10, STREAMS):
        with tempfile.TemporaryDirectory(prefix="pipit-test-") as store:
            fill(CONFIG % store, count)
            costs.append(instructions(CONFIG % store))
    rows = list(zip(("the start", "INFO", "STREAM.DELETE"), *costs, (11, 2, 2), strict=True))
    for name, few, many, _ in rows:
        print(f"# {name}: {few} and {many} instructions")
    for name, few, many, most in rows:
        check(0 < many <= most * few, name, few, many)


if __name__ == "__main__":
    tap([("costs do not grow with the number of streams", costs_do_not_grow)])
