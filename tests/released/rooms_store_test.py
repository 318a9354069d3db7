#!/usr/bin/env python3
"""Proves that the store of a site with rooms opens whole: declared streams, a bucket, objects, history, bans, large MQTT
sessions and a delayed will. Only what clients receive counts, so a later release may convert the records.

    rooms_store_test.py PIPIT
"""

from functools import partial

from tests.released.promises import ask, expected_of, unpacked
from tests.released.rooms_store import (
    check_files,
    check_rooms,
    check_sessions,
    device_of_ann,
    overwrite_log,
    rooms_server,
)
from tests.support.nats_client import NatsClient
from tests.support.server_process import equal, tap


def opens_whole(after_idle_start):
    expected = expected_of("store-1-rooms")
    with unpacked("store-1-rooms") as folder:
        if after_idle_start:
            with rooms_server(folder, "3MB") as server:
                device_of_ann(server, "reader").goodbye()  # which loads the sessions
        with rooms_server(folder, "3MB") as server:
            check_rooms(server, expected)
            check_sessions(server, expected["sessions"])
        with rooms_server(folder, "3MB") as server, NatsClient(server.port()) as client:
            check_rooms(server, expected)
            check_sessions(server, {})
            overwrite_log(server, 4)
            equal(ask(client, "chat.lobby", b"one more")["seq"], expected["streams"]["CHAT"]["state"]["last_seq"] + 1)
        check_files(folder)


if __name__ == "__main__":
    tap([("store-1-rooms opens whole, and nothing comes twice", partial(opens_whole, False)),
         ("the same after a start to which no session returns", partial(opens_whole, True))], at_once=2)
