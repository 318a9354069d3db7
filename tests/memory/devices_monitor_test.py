#!/usr/bin/env python3
"""Answers of monitoring under memory_limit: they are written as their readers take them.

devices_monitor_test.py PIPIT [--full] [CASE]
"""

import json
import re
import signal
import socket
import sys

from tests.memory.weighing import MB, Peak, anonymous_bytes
from tests.mqtt.home import run_cases
from tests.support.jetstream_client import ask_api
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


def fill_with_streams(server, streams):
    """Adds streams until memory_limit admits no more, and returns their total."""
    with NatsClient(server.port()) as client:
        while not (error := ask_api(client, f"STREAM.CREATE.M{streams}", name=f"M{streams}").get("error")):
            streams += 1
    check("memory_limit" in error["description"], error)
    return streams


def case_metrics_of_many_streams():
    for limit in (64 * MB, 32 * MB) if FULL else (32 * MB,):
        with ServerProcess(sys.argv[1], config=f"{BASE}{STORE}memory_limit: {limit}").ready() as server:
            create_streams(server, 1000, 500)
            streams = fill_with_streams(server, 1000) if FULL else 1000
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


SYSTEM = """accounts { SYS { users: [{user: sys, password: x}] }, APP { users: [{user: app, password: x}] } }
system_account: SYS
no_auth_user: app
memory_limit: 32MB
"""


def subscribe_to_many(client, first, count, size):
    client.send(b"".join(b"SUB %s.%d %d\r\n" % (b"<" * size, sid, sid) for sid in range(first + 2, first + count + 2)))
    client.flush()


def case_system_requests_take_turns_and_large_answers_are_refused():
    with ServerProcess(sys.argv[1], config=BASE + SYSTEM).ready() as server, Peak(server.pid) as peak:
        app, operator = NatsClient(server.port()), NatsClient(server.port(), user="sys", **{"pass": "x"})
        subscribe_to_many(app, 0, 500, 1000)
        inbox = app.new_inbox()
        app.send(app.frame("$SYS.REQ.ACCOUNT.PING.CONNZ", '{"subscriptions":true,"offset":1}', reply=inbox) * 100)
        app.send(app.frame("$SYS.REQ.ACCOUNT.PING.CONNZ", reply=inbox) * 3000)
        check("data" in json.loads(operator.request("$SYS.REQ.SERVER.PING.CONNZ").data))
        errors = [json.loads(app.answer(inbox).data).get("error") for _ in range(3100)]
        equal(errors, [None] * 3100)
        subscribe_to_many(app, 500, 2000, 1000)
        error = json.loads(operator.request("$SYS.REQ.SERVER.PING.CONNZ", '{"subscriptions":true}').data)["error"]
        refusal = r"memory_limit leaves no room for .* a \$SYS answer of .* holds .* are free"
        check(error["code"] == 503 and re.match(refusal, error["description"]), error)
        server.wait_log(refusal)
        peak.check_below(32 * MB)


def case_subscriptions_of_a_link_are_listed_in_pieces_or_not_at_all():
    leaves = 'leafnodes { listen: "127.0.0.1:-1" }\n'
    with ServerProcess(sys.argv[1], config=f"{BASE}{leaves}memory_limit: 32MB").ready() as hub, Peak(hub.pid) as peak:
        remote = f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{hub.port("leafnode connections")}" }}] }}'
        with ServerProcess(sys.argv[1], config=BASE + remote).ready() as leaf, NatsClient(leaf.port()) as client:
            def wait_for(count):
                wait_until(lambda: sum(each["subscriptions"] for each in hub.json("/leafz")["leafs"]) > count)

            subscribe_to_many(client, 0, 1500, 1000)
            wait_for(1500)
            for path, name in (("/leafz?subs=1", "leafs"), ("/connz?subs=1", "connections")):
                check(len(hub.json(path)[name][0]["subscriptions_list"]) > 1500)
            subscribe_to_many(client, 1500, 4000, 1000)
            wait_for(5500)
            status, _, body = hub.get("/leafz?subs=1")
            check(status == 503 and "more for a list of subscriptions: it holds" in body, status)
            hub.wait_log("memory_limit leaves no room for .* a list of subscriptions: it holds .* are free")
        peak.check_below(32 * MB)


def case_many_accounts():
    accounts = "".join(f"A{number} {{ users: [{{user: u{number}, password: x}}] }}\n" for number in range(800))
    config = BASE + SYSTEM.replace("accounts { ", "accounts { " + accounts)
    with ServerProcess(sys.argv[1], config=config).ready() as server, Peak(server.pid) as peak:
        equal(len(server.json("/accountz")["accounts"]), 803)
        equal([each["acc"] for each in server.json("/accstatz?unused=1")["account_statz"]],
              server.json("/accountz")["accounts"])
        clients = [NatsClient(server.port(), user=f"u{number}", **{"pass": "x"}) for number in range(800)]
        for client in clients:
            client.flush()
        operator = NatsClient(server.port(), user="sys", **{"pass": "x"})
        operator.subscribe("$SYS.ACCOUNT.*.SERVER.CONNS")
        operator.flush()
        server.send(signal.SIGSTOP)  # so that all accounts change at once
        for client in clients:
            client.close()
        server.send(signal.SIGCONT)
        empty = set()
        while len(empty) < len(clients):
            event = json.loads(operator.next().data)
            if event["conns"] == 0:
                empty.add(event["acc"])
        peak.check_below(12 * MB)


if __name__ == "__main__":
    run_cases(globals(), [each for each in sys.argv[2:] if each != "--full"], at_once=1 if FULL else 3)
