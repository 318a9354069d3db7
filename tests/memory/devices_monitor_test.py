#!/usr/bin/env python3
"""Answers of monitoring under memory_limit: they are written as their readers take them.

devices_monitor_test.py PIPIT [--full] [CASE]
"""

import json
import socket
import sys

from tests.memory.weighing import MB, Peak, anonymous_bytes
from tests.mqtt.home import run_cases
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess, check, equal, wait_until

FULL = "--full" in sys.argv
BASE = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\nreactors: 2\n'
STORE = 'jetstream { store_dir: "@DIR@/js", max_file: 1G }\n'


def ask_all(client, requests):
    inbox = client.new_inbox()
    for first in range(0, len(requests), 100):
        some = requests[first : first + 100]
        client.send(b"".join(client.frame("$JS.API." + what, json.dumps(body), reply=inbox) for what, body in some))
        for _ in some:
            equal(json.loads(client.answer(inbox).data).get("error"), None)


def create_streams(server, streams, consumers):
    with NatsClient(server.port()) as client:
        ask_all(client, [(f"STREAM.CREATE.M{n}", {"name": f"M{n}"}) for n in range(streams)])
        configs = [{"durable_name": f"c{n}", "description": "d" * 1000} for n in range(consumers)]
        ask_all(client, [("CONSUMER.DURABLE.CREATE.M0." + each["durable_name"], {"stream_name": "M0", "config": each})
                         for each in configs])


def stalled_reader(server, path):
    reader = socket.socket()
    reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    reader.settimeout(PATIENCE_S)
    reader.connect(("127.0.0.1", server.monitor_port()))
    reader.sendall(f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
    return reader


def scrapes_of_many_streams(server, streams, consumers):
    """After create_streams(). Some scrapers stop reading; others get whole answers."""
    stalled = [stalled_reader(server, f"/metrics?limit={number}") for number in range(1, 5)]
    status, headers, body = server.get("/metrics")
    equal((status, int(headers["Content-Length"])), (200, len(body)))
    check(body.endswith("\n# EOF\n"))
    lines = body.splitlines()
    equal(sum(line.startswith("jetstream_stream_last_seq{") and 'name="M' in line for line in lines), streams)
    equal(sum(line.startswith("jetstream_consumer_num_pending{") and 'name="M0"' in line for line in lines), consumers)
    details = server.json("/jsz?consumers=1&config=1")["account_details"][0]["stream_detail"]
    own = [each for each in details if each["name"].startswith("M")]
    equal([each["config"]["name"] for each in own], sorted(f"M{number}" for number in range(streams)))
    equal(len(own[0]["consumer_detail"]), consumers)
    for reader in stalled:
        reader.close()
    return len(body)


def case_metrics_of_many_streams():
    for limit, streams in ((64 * MB, 6000), (32 * MB, 2500)) if FULL else ((32 * MB, 1000),):
        with ServerProcess(sys.argv[1], config=f"{BASE}{STORE}memory_limit: {limit}").ready() as server:
            create_streams(server, streams, 500)
            before = anonymous_bytes(server.pid)
            with Peak(server.pid) as peak:
                size = scrapes_of_many_streams(server, streams, 500)
            print(f"# {size / MB:.1f} MB of metrics; {before / MB:.1f} MB before", flush=True)
            peak.check_below(min(limit, before + size))
            wait_until(lambda server=server: server.json("/varz")["memory"]["held_by"]["monitoring"] < 100_000)


def case_lists_keep_only_what_they_show():
    with ServerProcess(sys.argv[1], config=BASE).ready() as server:
        clients = [NatsClient(server.port()) for _ in range(100)]
        for number, client in enumerate(clients):
            client.send(b"".join(b"SUB %s %d\r\n" % (b"s" * 200, sid) for sid in range(1000, 1400 + number)))
            client.flush()
        before = anonymous_bytes(server.pid)
        with Peak(server.pid) as peak:
            subs = server.json("/subsz?subs=1&offset=350&limit=100&test=" + "s" * 200)
            connz = server.json("/connz?subs=1&sort=subs&offset=2&limit=3")
        peak.check_below(before + 8 * MB)
        equal(subs["total"], sum(range(400, 500)))
        equal([int(each["sid"]) for each in subs["subscriptions_list"]], [*range(1350, 1400), *range(1000, 1050)])
        equal((connz["total"], [each["subscriptions"] for each in connz["connections"]]), (100, [498, 497, 496]))


def case_readers_that_have_stopped_make_room():
    with ServerProcess(sys.argv[1], config=BASE + "memory_limit: 32MB").ready() as server:
        client = NatsClient(server.port())
        client.send(b"".join(b"SUB %s %d\r\n" % (b"<" * 1000, sid) for sid in range(2, 2500)))
        client.flush()
        with stalled_reader(server, "/subsz?subs=1&limit=9999") as stalled:
            wait_until(lambda: server.json("/varz")["memory"]["held_by"]["monitoring"] > 2 * MB)
            equal(server.json("/connz")["total"], 1)
            got = 0
            while piece := stalled.recv(MB):
                got += len(piece)
            check(got < 2500 * 6000, got)


if __name__ == "__main__":
    run_cases(globals(), [each for each in sys.argv[2:] if each != "--full"], at_once=1 if FULL else 3)
