#!/usr/bin/env python3
"""Every stream that accepts publishes stores a retried one once, also after a kill.

    duplicates_test.py PIPIT [SYNC_GATE]
"""
import json
import signal
import sys
from functools import partial

from tests.jetstream.api.backup_test import restore_backup, take_backup
from tests.support.jetstream_client import api, await_stream
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, Skipped, check, equal, tap, wait_until
from tests.support.slow_disk import SlowDisk

CONFIG = 'listen: "127.0.0.1:-1", jetstream { store_dir: "@DIR@/store" }'
PIPIT = sys.argv[1]
MINUTE_NS = 60 * 10**9


def publish(client, subject, message_id, *more):
    """(sequence, whether it is a duplicate)"""
    ack = json.loads(client.request(subject, "private text", header_block([(b"Nats-Msg-Id", message_id), *more])).data)
    check("error" not in ack, ack)
    return ack["seq"], ack.get("duplicate", False)


def connect(server):
    return NatsClient(server.ready().port())


def restart(server, number=signal.SIGKILL):
    server.stop(number)
    server.launch()
    return connect(server)


def gather(client, **settings):
    """The stream ALL has its own subject, and copies A and B."""
    for name in "AB":
        api(client, f"STREAM.CREATE.{name}", name=name)
    return api(client, "STREAM.CREATE.ALL", name="ALL", subjects=["own"], sources=[{"name": "A"}, {"name": "B"}],
               **settings)["config"]


def add_consumer(client, stream, **config):
    api(client, f"CONSUMER.DURABLE.CREATE.{stream}.c", stream_name=stream,
        config={"durable_name": "c", "ack_policy": "explicit", **config})


def publishes_are_not_compared_with_copies(storage):
    with ServerProcess(PIPIT, config=CONFIG) as server, connect(server) as client:
        check(not gather(client, storage=storage).get("duplicate_window"))
        equal([publish(client, "own", b"1") for _ in range(2)], [(1, False), (1, True)])
        for subject in "AB":
            publish(client, subject, b"1")
            publish(client, subject, b"2")
        await_stream(client, "ALL", messages=5)
        equal(publish(client, "own", b"1"), (1, True))
        api(client, "STREAM.PURGE.ALL")
        equal(publish(client, "own", b"1"), (1, True))
        equal([publish(client, "own", b"2") for _ in range(2)], [(6, False), (6, True)])


def ids_beside_sources_survive_restarts_and_backups():
    with ServerProcess(PIPIT, config=CONFIG) as server:
        with connect(server) as client:
            gather(client)
            publish(client, "own", b"deleted")
            api(client, "STREAM.PURGE.ALL")
            publish(client, "own", b"kept")
            publish(client, "A", b"copied")
            await_stream(client, "ALL", last_seq=3)
        for number in signal.SIGKILL, signal.SIGINT, signal.SIGINT:
            with restart(server, number) as client:
                equal([publish(client, "own", each) for each in (b"deleted", b"kept")], [(1, True), (2, True)])
        with connect(server) as client:
            backup = take_backup(client, "ALL")
            api(client, "STREAM.DELETE.ALL")
            restore_backup(client, backup.config, backup.data)
            equal(publish(client, "own", b"kept"), (2, True))
            equal(publish(client, "own", b"copied"), (4, False))


def an_explicit_window_covers_copies_until_it_is_removed():
    with ServerProcess(PIPIT, config=CONFIG) as server, connect(server) as client:
        config = gather(client, duplicate_window=MINUTE_NS)
        publish(client, "A", b"1")
        await_stream(client, "ALL", messages=1)
        equal(publish(client, "own", b"1"), (1, True))
        api(client, "STREAM.UPDATE.ALL", {**config, "duplicate_window": 0})
        equal([publish(client, "own", b"1") for _ in range(2)], [(2, False), (2, True)])


def the_limit_of_the_server_shortens_the_implied_window():
    config = CONFIG.replace(" }", ', limits { duplicate_window: "200ms" } }')
    with ServerProcess(PIPIT, config=config) as server, connect(server) as client:
        gather(client)
        publish(client, "own", b"1")
        wait_until(lambda: publish(client, "own", b"1") == (2, False))


def unwanted_ids_survive_restarts():
    with ServerProcess(PIPIT, config=CONFIG) as server:
        with connect(server) as client:
            api(client, "STREAM.CREATE.S", name="S", subjects=["s.*"], retention="interest", allow_atomic=True,
                max_msgs=1)
            add_consumer(client, "S", filter_subject="s.wanted")
            publish(client, "s.wanted", b"wanted")
            publish(client, "s.other", b"single")
            batch = (b"Nats-Batch-Id", b"b")
            client.publish("s.other", "", header_block([(b"Nats-Msg-Id", b"first"), batch, (b"Nats-Batch-Sequence", b"1")]))
            publish(client, "s.other", b"last", batch, (b"Nats-Batch-Sequence", b"2"), (b"Nats-Batch-Commit", b"1"))
        for number in signal.SIGKILL, signal.SIGINT, signal.SIGINT:
            with restart(server, number) as client:
                equal([publish(client, "s.wanted", each) for each in (b"single", b"first", b"last")],
                      [(2, True), (3, True), (4, True)])
                state = api(client, "STREAM.INFO.S", subjects_filter=">")["state"]
                equal((state["messages"], state["first_seq"], state["last_seq"], state["subjects"]),
                      (1, 1, 4, {"s.wanted": 1}))
        stored = b"".join(file.read_bytes() for file in server.folder.rglob("*.seg"))
        check(b"s.other" not in stored, "an unwanted message is on the disk")


def the_ids_of_unwanted_copies_survive_a_kill():
    with ServerProcess(PIPIT, config=CONFIG) as server:
        with connect(server) as client:
            gather(client, retention="interest", duplicate_window=2 * MINUTE_NS)
            publish(client, "A", b"1")
            await_stream(client, "ALL", last_seq=1)
            publish(client, "own", b"2")
        with restart(server) as client:
            equal([publish(client, "own", each) for each in (b"1", b"2")], [(1, True), (2, True)])


def an_unwanted_id_costs_no_fsync():
    if len(sys.argv) < 3:
        raise Skipped("fsyncs cannot be counted in this build")
    count = 50
    with (SlowDisk(sys.argv[2]) as disk, ServerProcess(PIPIT, config=CONFIG, env=disk.env) as server,
          connect(server) as client):
        api(client, "STREAM.CREATE.S", name="S", retention="interest")
        before = disk.syncs()
        for number in range(count):
            publish(client, "S", b"%d" % number)
        # The store also syncs its own files now and then.
        check(count <= disk.syncs() - before < count * 3 // 2, disk.syncs() - before)


tap([*((f"publishes are not compared with copies, in {each} storage", partial(publishes_are_not_compared_with_copies, each))
       for each in ("file", "memory")),
     *((case.__name__.replace("_", " "), case) for case in (
         ids_beside_sources_survive_restarts_and_backups, an_explicit_window_covers_copies_until_it_is_removed,
         the_limit_of_the_server_shortens_the_implied_window, unwanted_ids_survive_restarts,
         the_ids_of_unwanted_copies_survive_a_kill, an_unwanted_id_costs_no_fsync))])
