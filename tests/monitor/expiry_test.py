#!/usr/bin/env python3
"""Proves that the server warns when `max_age` removes messages that a consumer has not read.

    expiry_test.py PIPIT

PIPIT is a build whose minutes of health are short: tests/monitor/short_minute.cc.
"""
import sys
from functools import partial

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, tap, wait_until

CONFIG = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/js" }\n'


def unread_messages_expire(discard):
    with ServerProcess(sys.argv[1], CONFIG).ready() as server, NatsClient(server.port()) as client:
        api(client, "STREAM.CREATE.S", {"name": "S", "storage": "memory", "discard": discard, "max_age": 1_500_000_000})
        api(client, "CONSUMER.DURABLE.CREATE.S.c", {"stream_name": "S", "config": {"durable_name": "c"}})

        def warns():
            client.request("S", "x")
            return any(reason["kind"] == "will_miss" for reason in server.json("/overviewz")["reasons"])
        wait_until(warns)


tap([(f"unread messages expire with discard {each}", partial(unread_messages_expire, each)) for each in ("old", "new")],
    at_once=2)
