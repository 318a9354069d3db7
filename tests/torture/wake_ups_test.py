#!/usr/bin/env python3
"""Checks that every thread that awaits a commit is woken by it, even if no later write follows.

    wake_ups_test.py PIPIT LATE_LOCKS_SO
"""
import json
import os
import sys
from pathlib import Path

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, tap

CONFIG = 'listen: "127.0.0.1:-1"\nreactors: 4\njetstream { store_dir: "@DIR@/store" }\n'
STREAMS = "ABCD"  # the hashes of these names select different reactors
ROUNDS = 600


def simultaneous_writes_are_answered() -> None:
    env = {**os.environ, "LD_PRELOAD": str(Path(sys.argv[2]).resolve())}
    with ServerProcess(sys.argv[1], config=CONFIG, env=env) as server, NatsClient(server.ready().port()) as client:
        for name in STREAMS:
            api(client, f"STREAM.CREATE.{name}", name=name)
        for seq in range(ROUNDS):
            requests = [(name, "x") for name in STREAMS]
            if seq > 0:
                requests.append(("$JS.API.STREAM.MSG.DELETE.A", json.dumps({"seq": seq, "no_erase": True})))
            client.send(b"".join(client.frame(subject, body, reply=client.new_inbox()) for subject, body in requests))
            for _ in requests:
                answer = json.loads(client.next().data)
                check("error" not in answer, answer)


if __name__ == "__main__":
    tap([("simultaneous writes are answered", simultaneous_writes_are_answered)])
