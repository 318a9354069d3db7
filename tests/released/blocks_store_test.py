#!/usr/bin/env python3
"""Proves that three stores of 0.5.0 open whole. Each is a folder of store-3-blocks:

- blocks: format 3, with message ids, TTLs, gaps, erased messages, and an erasure that the next start has to finish.
- edge: killed during a consumer's deletion. It has a partly sent outbox, a mirror of a recreated stream, and stored
  messages that were copied for an MQTT session.
- hub: the other end of that outbox and that mirror.

    blocks_store_test.py PIPIT
"""

import base64
import hashlib
from functools import partial
from pathlib import Path

from tests.released.devices import NEW, received_before_new, resumed
from tests.released.edge_store_test import edge
from tests.released.promises import (
    ask,
    await_equal,
    await_payloads,
    describe,
    expected_of,
    holds,
    messages,
    running,
    unpacked,
)
from tests.released.rooms_store import check_files
from tests.support.nats_client import NatsClient
from tests.support.server_process import check, equal, tap, wait_until

STORE = "store-3-blocks"
ERASED = hashlib.sha256(b"its erasure is unfinished").digest()  # incompressible, so a search finds it in a block
STORED_IDS, DELETED_IDS = (6, 200, 400), (20, 30, 110)  # only an index keeps the ids of deleted messages


def files_with_erased_payload(folder: Path) -> list[str]:
    return [path.name for path in folder.rglob("*") if path.is_file() and ERASED in path.read_bytes()]


def blocks_open_whole(has_indexes: bool) -> None:
    with unpacked(STORE) as root:
        folder = root / "blocks"
        check(files_with_erased_payload(folder), "the store has no unfinished erasure")
        if not has_indexes:
            [index] = folder.rglob("*.idx")
            index.unlink()
        for _ in range(2):
            with running(folder, jetstream="max_file_store: 8MB") as server, NatsClient(server.port()) as client:
                holds(expected_of(STORE)["streams"], describe(client))
                for seq in STORED_IDS + (DELETED_IDS if has_indexes else ()):
                    holds({"seq": seq, "duplicate": True}, ask(client, "events.0", b"again", message_id=f"id-{seq}"))
            equal(files_with_erased_payload(folder), [])
            check_files(folder, "--compact")


def check_outbox(van: NatsClient, office: NatsClient, expected: list[tuple[str, str]]) -> None:
    """Adds a message to the outbox and to `expected`. The hub must store each message once, and in order."""
    payload = f"number {len(expected)}"
    ask(van, "telemetry.speed", payload.encode())
    expected.append(("telemetry.speed", payload))
    await_equal(lambda: [(each["subject"], base64.b64decode(each["data"]).decode()) for each in messages(office, "FLEET")],
                expected)


def check_streams(van: NatsClient) -> None:
    await_payloads(van, "NEWS", ["a"])
    equal(ask(van, "$JS.API.CONSUMER.NAMES.NEWS")["consumers"], ["stays"])
    wait_until(lambda: "recreated" in str(ask(van, "$JS.API.STREAM.INFO.COPY")["mirror"]))
    await_payloads(van, "COPY", ["old", "new"])


def edge_opens_whole() -> None:
    outbox = [(each["subject"], each["payload"]) for each in expected_of(STORE)["outbox"]]
    with (unpacked(STORE) as root,
          running(root / "hub", 'server_name: hub, leafnodes { listen: "127.0.0.1:-1" }', "domain: hub") as hub,
          NatsClient(hub.port()) as office):
        for commands in (["open", "open", "close"], []):
            with edge(root / "edge", hub.port("leafnode connections")) as server, NatsClient(server.port()) as van:
                check_outbox(van, office, outbox)
                check_streams(van)
                door = resumed(server.port("MQTT clients"), "door", 4)
                ask(van, "doors.1", NEW.encode())
                equal([each["payload"] for each in received_before_new(door)], commands)


if __name__ == "__main__":
    tap([("compressed blocks open whole, and their erasure completes", partial(blocks_open_whole, True)),
         ("the same without their index", partial(blocks_open_whole, False)),
         ("an edge resumes its outbox, mirror, consumer deletion and MQTT session", edge_opens_whole)], at_once=2)
