#!/usr/bin/env python3
"""The totals of an account come from counters. After each kind of change they equal the sums over its streams.

    account_totals_test.py PIPIT
"""

import sys

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, equal, tap

CONFIG = """listen: "127.0.0.1:-1"
http: "127.0.0.1:-1"
jetstream { store_dir: "@DIR@/store", max_mem: 64M, max_file: 1G }
"""


def compare(server, client):
    streams = api(client, "STREAM.LIST")["streams"]
    sums = {"streams": len(streams), "consumers": sum(each["state"]["consumer_count"] for each in streams)}
    for name, storage in (("memory", "memory"), ("storage", "file")):
        some = [each for each in streams if each["config"]["storage"] == storage]
        sums[name] = sum(each["state"]["bytes"] for each in some)
        sums["reserved_" + name] = sum(max(each["config"]["max_bytes"], 0) for each in some)
    for totals in (api(client, "INFO"), server.json("/jsz")):
        equal({name: totals[name] for name in sums}, sums)


def totals_follow_every_change():
    with ServerProcess(sys.argv[1], config=CONFIG) as server:
        with NatsClient(server.port()) as client:

            def change(call, **body):
                api(client, call, **body)
                compare(server, client)

            for name, storage in (("A", "file"), ("B", "file"), ("M", "memory"), ("N", "memory")):
                config = {"name": name, "subjects": [name], "storage": storage}
                change("STREAM.CREATE." + name, **config, max_bytes=1000)
                for _ in range(3):
                    client.request(name, b"payload")
                for consumer in "cdcd":
                    change(f"CONSUMER.CREATE.{name}.{consumer}", stream_name=name, config={"durable_name": consumer})
                change(f"CONSUMER.DELETE.{name}.c")
                change("STREAM.UPDATE." + name, **config, max_bytes=-1, max_msgs=2)
                change("STREAM.UPDATE." + name, **config, max_bytes=5000)
            change("STREAM.PURGE.A", keep=1)
            change("STREAM.DELETE.B")
            change("STREAM.DELETE.N")
        server.stop()
        server.forget_log()
        server.launch()
        with NatsClient(server.ready().port()) as client:
            equal(api(client, "INFO")["consumers"], 1)
            compare(server, client)


if __name__ == "__main__":
    tap([("the totals follow every change", totals_follow_every_change)])
