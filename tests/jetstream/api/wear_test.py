#!/usr/bin/env python3
"""Proves that a damaged block takes no definition of a stream or consumer, that a repair brings back the messages of a
stream without one, and that health shows each loss, and a source that has stopped, while /healthz answers 200.

    wear_test.py PIPIT
"""
import json
import subprocess
import sys
from pathlib import Path

from tests.jetstream.api.damage_test import CONFIG
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

PIPIT = str(Path(sys.argv[1]).resolve())
BLOCK = 4096


def start(server):
    server.launch()
    return NatsClient(server.ready().port())


def kill(server):
    server.process.kill()
    server.end()


def fill(server):
    """A stream S with 20 messages, and a consumer c that has acknowledged the first."""
    client = NatsClient(server.ready().port())
    api(client, "STREAM.CREATE.S", name="S", subjects=["s"], description="text of the stream")
    api(client, "CONSUMER.CREATE.S.c", stream_name="S",
        config={"durable_name": "c", "ack_policy": "explicit", "description": "text of the consumer"})
    for number in range(20):
        client.request("s", b"message %d." % number + b"x" * BLOCK)
    client.subscribe("pulled")
    client.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", b"1", reply=b"pulled")
    client.request(client.next().reply, b"+ACK")
    return client


def spoil(server, text, size=BLOCK):
    """Overwrites the block in which `text` begins, in each segment; with a smaller `size` only so much of the text."""
    paths = [path for path in server.folder.rglob("*.seg") if text in path.read_bytes()]
    check(paths, text, "is not on the disk")
    for path in paths:
        at = path.read_bytes().find(text)
        with path.open("r+b") as file:
            file.seek(at - at % BLOCK if size == BLOCK else at)
            file.write(b"\xff" * size)


def forget_copies(server):
    """As in a store of an earlier release."""
    (server.folder / "store/jetstream/pipit/definitions").unlink()


def await_reason(server, text):
    wait_until(lambda: any(text in reason["what"] for reason in server.json("/overviewz")["reasons"]))
    equal(server.get("/healthz")[0], 200)


def check_definitions(client):
    stream, consumer = api(client, "STREAM.INFO.S"), api(client, "CONSUMER.INFO.S.c")
    equal(stream["config"]["description"], "text of the stream")
    equal(consumer["config"]["description"], "text of the consumer")
    check(stream["state"]["messages"] >= 19, stream["state"])
    return consumer


def a_block_of_the_active_segment():
    with ServerProcess(PIPIT, CONFIG) as server:
        fill(server)
        kill(server)
        spoil(server, b"text of the stream")
        equal(check_definitions(start(server))["ack_floor"]["consumer_seq"], 1)
        await_reason(server, "Damage was found in the store at startup")


def a_block_of_a_store_that_had_no_copies():
    with ServerProcess(PIPIT, CONFIG) as server:
        fill(server)
        server.stop()
        forget_copies(server)
        start(server)
        for _ in range(2):  # the consumer is protected again after each loss
            server.stop()
            spoil(server, b"text of the consumer")
            check_definitions(start(server))
            await_reason(server, "The stored state of consumers of S is damaged")


def a_repair_of_a_stream_without_a_definition(starts_before):
    with ServerProcess(PIPIT, CONFIG) as server:
        fill(server)
        kill(server)
        forget_copies(server)
        spoil(server, b"text of the stream", 4)
        if starts_before:
            start(server)
            await_reason(server, "Stream number 1 has lost its definition")
            server.stop()
        command = [PIPIT, "check", server.folder / "store"]
        equal(subprocess.run(command, capture_output=True, check=False).returncode, 1)
        said = subprocess.run([*command, "--repair"], capture_output=True, text=True, check=True).stdout
        check("it is now the stream $G RECOVERED_1" in said, said)
        client = start(server)
        stream = api(client, "STREAM.INFO.RECOVERED_1")
        equal(stream["state"]["messages"], 20)
        equal(api(client, "CONSUMER.INFO.RECOVERED_1.c")["num_pending"], 19)
        api(client, "STREAM.UPDATE.RECOVERED_1", **stream["config"] | {"subjects": ["s"]})
        check("error" not in json.loads(client.request("s", b"more").data))


def a_loss_that_the_stream_has_passed():
    with ServerProcess(PIPIT, CONFIG) as server:
        client = fill(server)
        api(client, "STREAM.CREATE.other", name="other")  # a start does not sort a segment that one stream dominates
        for _ in range(10):
            client.request("other", b"y" * BLOCK)
        spoil(server, b"message 0.", 4)
        check(b"error" in client.request("$JS.API.STREAM.MSG.GET.S", b'{"seq":1}').data)
        server.wait_log("corruption destroyed messages 1 to 1")
        server.stop()
        sealed = set(server.folder.rglob("*.seg"))
        client = start(server)
        await_reason(server, "1 message of S is damaged")
        # The start sorts the segment into a new one, which would stay sound if the damage came during the copy.
        wait_until(lambda: any(b"message 1." in path.read_bytes() for path in {*server.folder.rglob("*.seg")} - sealed))
        spoil(server, b"message 1.", 4)
        check(b"error" in client.request("$JS.API.STREAM.MSG.GET.S", b'{"seq":2}').data)
        api(client, "STREAM.PURGE.S")
        await_reason(server, "1 message of S is damaged")


def a_source_that_cannot_store():
    with ServerProcess(PIPIT, CONFIG) as server:
        client = fill(server)
        api(client, "STREAM.CREATE.T", name="T", sources=[{"name": "S"}], max_msgs=10, discard="new")
        await_reason(server, "does not copy")
        api(client, "STREAM.PURGE.T")
        wait_until(lambda: all(each["kind"] != "copy_stalled" for each in server.json("/overviewz")["reasons"]))


if __name__ == "__main__":
    tap([*((case.__name__.replace("_", " "), case) for case in (
        a_block_of_the_active_segment, a_block_of_a_store_that_had_no_copies, a_loss_that_the_stream_has_passed,
        a_source_that_cannot_store)),
        ("a repair after a kill", lambda: a_repair_of_a_stream_without_a_definition(False)),
        ("a repair after a start", lambda: a_repair_of_a_stream_without_a_definition(True))], at_once=3)
