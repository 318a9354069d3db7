#!/usr/bin/env python3
"""Proves that an update which allows TTLs or schedules reaches all copies of a long stream, also if the server is killed
right after it. edge_cases/ has the rules for single messages.

    backfill_test.py PIPIT
"""
import json
import signal
import sys
from functools import partial
from pathlib import Path

from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

PIPIT = str(Path(sys.argv[1]).resolve())
CONFIG = 'listen: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/store" }\n'
MANY = 1200  # more than two of the pieces in which the server reads a stream


def ask(client, what, **fields):
    return json.loads(client.request("$JS.API." + what, json.dumps(fields)).data)


def configure(client, verb, name, **config):
    answer = ask(client, f"STREAM.{verb}.{name}", name=name, **config)
    check("error" not in answer, answer.get("error"))


def state(client, name):
    return ask(client, f"STREAM.INFO.{name}")["state"]


def after(server, client, is_killed):
    if not is_killed:
        return client
    server.stop(signal.SIGKILL)
    server.launch()
    return NatsClient(server.ready().port())


def ttls(is_killed):
    with ServerProcess(PIPIT, config=CONFIG) as server:
        client = NatsClient(server.ready().port())
        # The stream of an outbox stores Nats-TTL without acting on it, so all messages are copied however long that takes.
        configure(client, "CREATE", "S", subjects=["s.*"], metadata={"pipit.outbox": "test"})
        for number in range(MANY):
            client.publish(f"s.{number % 7}", b"x", header_block([(b"Nats-TTL", b"1h" if number % 100 == 0 else b"1s")]))
        configure(client, "CREATE", "M", mirror={"name": "S"})
        wait_until(lambda: state(client, "M")["messages"] == MANY)
        configure(client, "UPDATE", "M", mirror={"name": "S"}, allow_msg_ttl=True)
        client = after(server, client, is_killed)
        wait_until(lambda: state(client, "M")["messages"] == MANY // 100)
        for seq in range(1, MANY, 100):
            check("message" in ask(client, "STREAM.MSG.GET.M", seq=seq), seq)


def expired_before_the_answer():
    with ServerProcess(PIPIT, config=CONFIG) as server:
        client = NatsClient(server.ready().port())
        configure(client, "CREATE", "S", metadata={"pipit.outbox": "test"})
        client.request("S", b"x", header_block([(b"Nats-TTL", b"1s")]))
        for name in "M", "CLOCK":
            configure(client, "CREATE", name, mirror={"name": "S"}, allow_msg_ttl=name == "CLOCK")
            wait_until(lambda name=name: state(client, name)["last_seq"] == 1)
        wait_until(lambda: state(client, "CLOCK")["messages"] == 0)
        equal(state(client, "M")["messages"], 1)
        configure(client, "UPDATE", "M", mirror={"name": "S"}, allow_msg_ttl=True)
        equal(state(client, "M")["messages"], 0)


def schedules(is_killed):
    """The message that ends a schedule lies far beyond it."""
    def schedule(name, when):
        client.request(f"s.{name}", b"x", header_block([(b"Nats-Schedule", when), (b"Nats-Schedule-Target", b"s.sent")]))

    def sent():
        return ask(client, "STREAM.INFO.M", subjects_filter="s.sent")["state"].get("subjects", {}).get("s.sent", 0)

    with ServerProcess(PIPIT, config=CONFIG) as server:
        client = NatsClient(server.ready().port())
        configure(client, "CREATE", "S", subjects=["s.*"], allow_msg_schedules=True)
        configure(client, "CREATE", "M", mirror={"name": "S"})
        schedule("cancelled", b"@every 1s")
        schedule("running", b"@every 1s")
        wait_until(lambda: state(client, "M")["last_seq"] >= 2)
        for _ in range(MANY):
            client.publish("s.other", b"x")
        cancel = header_block([(b"Nats-Schedule-Next", b"purge"), (b"Nats-Scheduler", b"s.cancelled")])
        last = json.loads(client.request("s.other", b"", cancel).data)["seq"]
        wait_until(lambda: state(client, "M")["last_seq"] >= last)
        configure(client, "UPDATE", "M", subjects=["m"])
        ask(client, "STREAM.DELETE.S")
        ask(client, "STREAM.PURGE.M", filter="s.sent")
        first = state(client, "M")["last_seq"] + 1
        configure(client, "UPDATE", "M", subjects=["s.*"], allow_msg_schedules=True, allow_direct=True)
        client = after(server, client, is_killed)
        wait_until(lambda: sent() >= 2)
        for seq in first, first + 1:
            headers = client.request("$JS.API.DIRECT.GET.M", json.dumps({"seq": seq})).headers
            equal(b"Nats-Scheduler: s.running" in headers, True)


tap([(f"{case.__name__}{', and a kill' * is_killed}", partial(case, is_killed))
     for case in (ttls, schedules) for is_killed in (False, True)]
    + [("an expired copy is deleted before the update is answered", expired_before_the_answer)], at_once=4)
