#!/usr/bin/env python3
"""Proves that a store of 0.3.0 opens whole. It contains two compacted documents, and a rollup in SUMS that a kill interrupted.
fronts_test.py opens the documents with the browser SDK.

    rollups_store_test.py PIPIT
"""

import base64

from tests.released.documents_store_test import documents_server
from tests.released.promises import ask, describe, expected_of, holds, messages, unpacked
from tests.released.rooms_store import check_files
from tests.support.nats_client import NatsClient
from tests.support.server_process import equal, tap

STORE = "store-2-rollups"


def opens_whole() -> None:
    expected, sums = expected_of(STORE), [b"finished", b"stays", b"cut"]
    with unpacked(STORE) as folder:
        for payload in (b"after the first start", b"after the second start"):
            with documents_server(folder) as server, NatsClient(server.port()) as client:
                streams = describe(client)
                equal(set(streams), {*expected, "SUMS"})
                holds(expected, streams)
                equal([base64.b64decode(message.get("data", "")) for message in messages(client, "SUMS")], sums)
                ask(client, "sums.a", payload)
                sums.append(payload)
        check_files(folder)


if __name__ == "__main__":
    tap([(f"{STORE} opens whole, and its interrupted rollup completes without deleting later messages", opens_whole)])
