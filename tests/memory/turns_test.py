#!/usr/bin/env python3
"""Under memory_limit, consumers that drain backlogs together take turns, wherever their clients are.

    turns_test.py PIPIT
"""

import json
import selectors
import sys

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess, check, tap

CONFIG = 'listen: 127.0.0.1:-1\njetstream { store_dir: "@DIR@/js" }\nmemory_limit: 64MB\nreactors: 2\n'
WORKERS, MESSAGES, SIZE = 20, 1500, 10_000
# Shares are nearly equal, except that the server does not wait for a reactor that a busy machine has suspended.
LEAST_OF_AVERAGE = 0.25


def drain(stalled=0, connections=WORKERS):
    with ServerProcess(sys.argv[1], config=CONFIG) as server, NatsClient(server.ready().port()) as admin:
        api(admin, "STREAM.CREATE.S", name="S")
        for _ in range(MESSAGES - 1):
            admin.publish("S", b"x" * SIZE)
        admin.request("S", b"x" * SIZE)
        readers = [NatsClient(server.port()) for _ in range(connections)]
        clients = readers * (WORKERS // connections) + [NatsClient(server.port()) for _ in range(stalled)]
        pulls = b""
        for number, client in enumerate(clients):
            name = f"w{number}"
            api(admin, "CONSUMER.CREATE.S." + name, stream_name="S", config={"durable_name": name, "ack_policy": "none"})
            client.subscribe(name, number + 2)
            pulls += admin.frame("$JS.API.CONSUMER.MSG.NEXT.S." + name, json.dumps({"batch": MESSAGES}), reply=name)
        admin.send(pulls)
        with selectors.DefaultSelector() as selector:
            for client in readers:
                selector.register(client.socket, selectors.EVENT_READ)
            shares, buffer = [0] * WORKERS, bytearray(1 << 22)
            while sum(shares) < WORKERS * MESSAGES // 2:
                ready = selector.select(PATIENCE_S)
                check(ready, "nothing is delivered", shares)
                for key, _ in ready:
                    size = key.fileobj.recv_into(buffer)
                    check(size, "a worker was closed")
                    at = 0  # this misses the few ack subjects that span two reads
                    while 0 < (at := buffer.find(b"w", at, size) + 1) < size - 3:
                        shares[int(buffer[at : at + 2].rstrip(b"."))] += 1
        for client in clients:
            client.close()
    print("# shares:", sorted(shares))
    check(min(shares) >= LEAST_OF_AVERAGE * sum(shares) / WORKERS, shares)


if __name__ == "__main__":
    tap([
        ("clients on all reactors get their share", drain),
        ("stalled clients hold up nobody", lambda: drain(stalled=4)),
        ("consumers share their connections", lambda: drain(connections=2)),
    ])
