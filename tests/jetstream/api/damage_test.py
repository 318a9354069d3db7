#!/usr/bin/env python3
"""Proves that damage on the disk of a running server costs its own message and is told to everybody who
may want to know: the reader, an advisory, the stream's state, /jsz and the log.

    damage_test.py PIPIT
"""
import json
import sys
import urllib.request
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess

CONFIG = """listen: "127.0.0.1:-1"
http: "127.0.0.1:-1"
jetstream { store_dir: "@DIR@/store" }
"""


def flip(folder, text, store="store"):
    """Flips one bit in the middle of `text` in a segment."""
    for path in Path(folder, store, "jetstream/pipit").glob("*.seg"):
        at = path.read_bytes().find(text)
        if at < 0:
            continue
        with path.open("r+b") as file:
            file.seek(at + len(text) // 2)
            byte = file.read(1)[0] ^ 4
            file.seek(at + len(text) // 2)
            file.write(bytes([byte]))
        return
    raise AssertionError(f"{text} is not on the disk")


def points(server):
    """(what, whether it held), one after another."""
    client = NatsClient(server.ready().port())
    client.request(b"$JS.API.STREAM.CREATE.S", b'{"name":"S","subjects":["s"],"allow_direct":true}')
    for number in (b"one", b"two", b"three"):
        client.request(b"s", b"the message with number " + number)
    client.subscribe(b"$JS.EVENT.ADVISORY.STREAM.LOST.>")
    client.flush()
    flip(server.folder, b"the message with number two")

    got = client.request(b"$JS.API.DIRECT.GET.S", b'{"seq":2}')
    yield "its reader gets an error, no other bytes", got.status.startswith(b"500 ") and not got.data
    advisory = client.next()
    yield "an advisory names it", (advisory.subject == b"$JS.EVENT.ADVISORY.STREAM.LOST.S"
                                   and json.loads(advisory.data)["stream"] == "S"
                                   and json.loads(advisory.data)["first_seq"] == 2
                                   and json.loads(advisory.data)["last_seq"] == 2)
    state = json.loads(client.request(b"$JS.API.STREAM.INFO.S").data)["state"]
    yield "the stream's state names it", state["lost"]["msgs"] == [2] and state["messages"] == 2
    with urllib.request.urlopen(f"http://127.0.0.1:{server.monitor_port()}/jsz", timeout=20) as answer:
        yield "/jsz counts it", json.load(answer)["lost"] == 1
    server.wait_log(r"\[ERR\].*messages 2 to 2 of stream S\b")
    yield "the log names it", True
    others = [client.request(b"$JS.API.DIRECT.GET.S", b'{"seq":%d}' % seq).data for seq in (1, 3)]
    yield "its neighbours are there", others == [b"the message with number one",
                                                 b"the message with number three"]
    client.close()


def starts(server):
    """What the start after a kill says of a message that was erased, and of one that is damaged."""
    with NatsClient(server.ready().port()) as client:
        client.request(b"$JS.API.STREAM.CREATE.S", b'{"name":"S","subjects":["s"]}')
        for text in (b"the message to erase", b"the message to damage", b"the last message"):
            client.request(b"s", text)
        client.request(b"$JS.API.STREAM.MSG.DELETE.S", b'{"seq":1}')
    server.process.kill()
    server.end()
    flip(server.folder, b"the message to damage")
    server.launch()
    count = server.wait_log(r"damage was found: 0 places, (\d+) messages")[1]
    yield "a start counts the damaged message, and not the erased one", count == "1"


def main():
    failed = 0
    with ServerProcess(str(Path(sys.argv[1]).resolve()), config=CONFIG) as server:
        results = list(points(server))
    with ServerProcess(str(Path(sys.argv[1]).resolve()), config=CONFIG) as server:
        results += starts(server)
    print(f"1..{len(results)}")
    for number, (what, held) in enumerate(results, 1):
        failed += not held
        print("ok" if held else "not ok", number, "-", what)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
