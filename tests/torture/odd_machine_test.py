#!/usr/bin/env python3
"""Proves that streams come through what a machine does to them: a clock that is set after the start, a disk
that is smaller at the next one, a quota that is used up, a file system that cannot sync directories or keeps
their locks to itself, and no more threads.

    odd_machine_test.py PIPIT MACHINE_SO
"""
import functools
import json
import signal
import sys
import tempfile
from pathlib import Path

from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import Client, check, equal, tap, wait_until
from tests.torture import odd_machine
from tests.torture.odd_machine import ask

PIPIT, MACHINE_SO = (str(Path(argument).resolve()) for argument in sys.argv[1:])
MB = 1 << 20
YEAR_S = 365 * 24 * 3600
OddMachine = functools.partial(odd_machine.OddMachine, [PIPIT, MACHINE_SO])


def messages(client):
    return ask(client, "STREAM.INFO.S")["state"]["messages"]


def subjects(client, pattern):
    """How many messages each has."""
    return ask(client, "STREAM.INFO.S", subjects_filter=pattern)["state"].get("subjects", {})


def publish(client, data=b"", **headers):
    """Its acknowledgement."""
    fields = [(name.replace("_", "-").encode(), value) for name, value in headers.items()]
    return json.loads(client.request(b"s", data, header_block(fields) if fields else b"").data)


def clock_is_set(folder):
    with OddMachine(folder, clock=-YEAR_S) as server:
        client = server.client()
        ask(client, "STREAM.CREATE.S", name="S", subjects=["s"], max_age=3600 * 10**9,
            duplicate_window=600 * 10**9)
        publish(client, Nats_Msg_Id=b"1")
        server.change()
        equal(publish(client, b"fresh", Nats_Msg_Id=b"2")["seq"], 2)
        client = server.again()
        check(publish(client, b"fresh", Nats_Msg_Id=b"2").get("duplicate"), "the id is forgotten")
        equal(json.loads(client.request(b"$JS.API.STREAM.MSG.GET.S", b'{"seq":2}').data).get("error"), None)


def disk_is_smaller_by_what_streams_hold(folder):
    with OddMachine(folder, free=40 * MB) as server:
        client = server.client()
        ask(client, "STREAM.CREATE.S", name="S", subjects=["s"])
        for _ in range(25):
            publish(client, bytes(MB - 1000))
        server.change(free=15 * MB)
        equal(publish(server.again(), b"more").get("error"), None)


def quota_is_used_up(folder):
    with OddMachine(folder) as server:
        client = server.client()
        ask(client, "STREAM.CREATE.S", name="S", subjects=["s"])
        publish(client, b"kept")
        server.change(no_quota=1)
        equal(messages(server.again()), 1)


def no_directory_can_be_synced(folder):
    with OddMachine(folder, no_directory_syncs=1) as server:
        client = server.client()
        ask(client, "STREAM.CREATE.S", name="S", subjects=["s"])
        publish(client, b"kept")
        equal(messages(server.again()), 1)


def directory_locks_are_local(folder):
    with OddMachine(folder, local_locks=1) as server:
        server.ready()
        with OddMachine(folder, local_locks=1) as second:
            code, said = second.end()
            check(code != 0 and "in use by another broker" in said, said)


def killed_between_two_writes(folder):
    """While large messages of schedules are stored."""
    number, at = 4, b"@at 2100-01-01T00:00:00Z"
    with OddMachine(folder) as server:
        for writes in (1, 2, 3):
            client = server.client()
            ask(client, "STREAM.CREATE.S", name="S", subjects=["s.>", "t.>"], allow_msg_schedules=True)
            for key in range(number):
                fields = [(b"Nats-Schedule", at), (b"Nats-Schedule-Target", b"t.%d" % key)]
                answer = client.request(b"s.%d" % key, bytes(900_000), header_block(fields))
                equal(json.loads(answer.data).get("error"), None)
            server.change(clock=80 * YEAR_S, writes_until_kill=writes)
            server.allow_status(-signal.SIGKILL)
            server.end()
            server.change(clock=80 * YEAR_S)
            server.launch()
            client = server.client()
            wait_until(lambda client=client: not subjects(client, "s.>"))
            equal(subjects(client, "t.>"), {f"t.{key}": 1 for key in range(number)})
            ask(client, "STREAM.DELETE.S")
            server.change()
            server.stop()
            server.launch()
            server.ready()


def accounts(number):
    """Each with JetStream and a user of its name, whose password is the hash of "x"."""
    secret = "$2b$04$abcdefghijklmnopqrstuuPp7HPfoAs8I2dCQCQ/fW7zEJv8I8C8e"
    blocks = [f'a{each} {{ jetstream: true, users: [ {{ user: a{each}, password: "{secret}" }} ] }}\n'
              for each in range(number)]
    return "".join(["accounts {\n", *blocks, "}\nauthorization { timeout: 3 }\n"])


def no_more_threads(folder):
    with OddMachine(folder, accounts(1)) as server:
        port = server.ready().port()
        tasks = Path(f"/proc/{server.pid}/task")
        before = len(list(tasks.iterdir()))
        server.change(no_threads=1)
        few, many = accounts(1), accounts(40)
        server.config.write_text(server.config.read_text().replace(few, many))
        server.send(signal.SIGHUP)
        server.wait_log("Reloaded server configuration")
        # A hash is checked on a thread that starts with the first one.
        refused = Client(port, user="a39", **{"pass": "x"})
        while refused.line() is not None:  # it is closed, and may try again
            pass
        server.wait_log("cannot start a thread: Resource temporarily unavailable")
        server.change()
        with NatsClient(port, user="a39", **{"pass": "x"}) as client:
            # The accounts of the reload get their streams one after the other.
            wait_until(lambda: client.request(b"$JS.API.INFO").data)
            equal(ask(client, "STREAM.CREATE.S", name="S", subjects=["s"]).get("error"), None)
            equal(publish(client, b"stored")["seq"], 1)
        # How many of the shared threads have started depends on the load: up to 15 for JetStream, and a few for logins.
        check(len(list(tasks.iterdir())) <= before + 15 + 4, "accounts share their threads")
        server.change(no_threads=1)
        server.stop()
        server.launch()
        code, said = server.end()
        equal(code, 1)
        check("cannot start a thread" in said and "terminate" not in said, said)


def in_a_folder(case):
    def run():
        with tempfile.TemporaryDirectory(prefix="pipit-machine-") as folder:
            case(folder)
    return run


tap([(what, in_a_folder(case)) for what, case in [
    ("a clock that is set after the start makes no message old", clock_is_set),
    ("what streams hold does not count against them at the next start", disk_is_smaller_by_what_streams_hold),
    ("a broker starts where the quota is used up", quota_is_used_up),
    ("a broker starts where no directory can be synced", no_directory_can_be_synced),
    ("a kill while messages of schedules are stored sends none of them twice", killed_between_two_writes),
    ("accounts share threads, and where there are no more the log says so", no_more_threads),
    ("one store has one broker, also where a lock of a directory keeps no other host out",
     directory_locks_are_local),
]])
