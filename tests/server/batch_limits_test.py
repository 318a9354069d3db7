#!/usr/bin/env python3
"""Proves that `batch` in the `limits` of JetStream bounds atomic and fast batches as in the genuine nats-server.

    batch_limits_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import json
import signal
import sys
from pathlib import Path

from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, beside_genuine, check, equal, tap, told_alike

PIPIT = str(Path(sys.argv[1]).resolve())
SERVERS = beside_genuine(PIPIT, minor=15)


def config(limits):
    return f'listen: "127.0.0.1:-1", jetstream {{ store_dir: "@DIR@/js", limits {{ batch {{ {limits} }} }} }}'


def with_streams(server):
    client = NatsClient(server.ready().port())
    client.subscribe("fast.>", 3)
    for name in "AB":
        stream = {"name": name, "allow_atomic": True, "allow_batched": True}
        check(b"error" not in client.request(f"$JS.API.STREAM.CREATE.{name}", json.dumps(stream)).data)
    return client


def of_batch(name, number, *more):
    return header_block([(b"Nats-Batch-Id", name.encode()), (b"Nats-Batch-Sequence", b"%d" % number), *more])


def error_in(message):
    return json.loads(message.data or "{}").get("error", {}).get("description")


def atomic(client, stream, name, number=1):
    return error_in(client.request(stream, b"x", of_batch(name, number)))


def fast(client, stream, name, number=1):
    reply = f"fast.{name}.1.fail.{number}.{int(number > 1)}.$FI"
    client.publish(stream, b"x", reply=reply)
    return error_in(client.answer(reply.encode()))


def test_open_batches():
    def conversation(binary):
        text = config('max_inflight_per_stream: 2, max_inflight_total: 3, timeout: "1h"')
        with ServerProcess(binary, config=text) as server, with_streams(server) as client:
            return [begin(client, stream, name) for begin in (atomic, fast) for stream, name in zip("AAABB", "abcde", strict=True)]

    equal([error is None for error in told_alike(SERVERS, conversation)], [True, True, False, True, False] * 2)


def test_fewer_messages():
    def conversation(binary):
        with ServerProcess(binary, config=config("max_msgs: 2")) as server, with_streams(server) as client:
            return [atomic(client, "A", "a", number) for number in (1, 2, 3)]

    equal(told_alike(SERVERS, conversation), [None, None, "atomic publish batch is too large: 2"])


def test_more_messages():
    def conversation(binary):
        with ServerProcess(binary, config=config('max_msgs: 3000, timeout: "1h"')) as server, with_streams(server) as client:
            client.send(b"".join(client.frame("A", b"x", of_batch("a", number)) for number in range(1, 3000)))
            return json.loads(client.request("A", b"x", of_batch("a", 3000, (b"Nats-Batch-Commit", b"1"))).data)

    equal(told_alike(SERVERS, conversation)["count"], 3000)


def test_a_reload_shortens_the_timeout():
    with ServerProcess(PIPIT, config=config('timeout: "1h"')) as server, with_streams(server) as client:
        client.subscribe("$JS.EVENT.ADVISORY.STREAM.BATCH_ABANDONED.A")
        equal([atomic(client, "A", "old"), fast(client, "A", "old")], [None, None])
        server.config.write_text(config('timeout: "50ms"').replace("@DIR@", str(server.folder)))
        server.send(signal.SIGHUP)
        server.wait_log("Reloaded server configuration")
        equal([fast(client, "A", "new"), atomic(client, "A", "new")], [None, None])
        while b"ABANDONED" not in (message := client.next()).subject:
            pass
        equal(json.loads(message.data)["batch"], "new")
        check("unknown" in fast(client, "A", "new", 2))
        equal([atomic(client, "A", "old", 2), fast(client, "A", "old", 2)], [None, None])


if __name__ == "__main__":
    tap([(name[5:], case) for name, case in list(globals().items()) if name.startswith("test_")], at_once=4)
