#!/usr/bin/env python3
"""JetStream stays within memory_limit, and gives the memory of memory streams back. Reports in TAP.

    jetstream_test.py PIPIT [--full]
"""

import json
import re
import sys
from contextlib import ExitStack
from functools import partial

from tests.memory.jetstream_scenarios import (
    SCENARIOS,
    api,
    check_names_the_limit,
    consume,
    create_consumer,
    create_stream,
    publish_many,
    state_of,
)
from tests.memory.weighing import MB, Peak, anonymous_bytes, wait_until_below
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import (
    ServerProcess,
    WebSocket,
    attempts,
    check,
    equal,
    tap,
    wait_until,
)

PIPIT, FULL = sys.argv[1], "--full" in sys.argv


def server_with(limit_mb=None, jetstream="", reactors=2, more=""):
    limit = f"memory_limit: {limit_mb}MB\n" if limit_mb else "memory_limit: -1\n"
    return ServerProcess(PIPIT, f'''{limit}listen: "127.0.0.1:-1"
        http: "127.0.0.1:-1"
        reactors: {reactors}
        {more}
        jetstream {{ store_dir: "@DIR@/store" {jetstream} }}''')


def stays_within(scenario, limit_mb):
    with server_with(limit_mb) as server, Peak(server.pid) as peak:
        scenario(server.port(), FULL)
        peak.check_below(limit_mb * MB)


def memory_returns():
    with server_with() as server, NatsClient(server.port()) as client:
        create_stream(client, "KEPT", storage="memory")
        before = anonymous_bytes(server.pid)
        for request in ("STREAM.PURGE.GONE", "STREAM.DELETE.GONE"):
            create_stream(client, "GONE", storage="memory")
            # The messages that stay would keep the pages of a common heap in use.
            equal(publish_many(client, lambda each: f"GONE.{each}" if each % 100 else "KEPT.x",
                               500_000 if FULL else 30_000, b"m" * 1000), None)
            check(anonymous_bytes(server.pid) > before + 25 * MB)
            check(api(client, request)["success"])
            wait_until_below(server.pid, before + state_of(client, "KEPT")["bytes"] + 10 * MB)


def full_memory_keeps_working():
    with server_with(32) as server, NatsClient(server.port()) as client, Peak(server.pid) as peak:
        equal(server.json("/jsz")["config"]["max_memory"], 24 * MB)
        create_stream(client, "KEYS", storage="memory", max_msgs_per_subject=2, discard="new", allow_rollup_hdrs=True)
        create_stream(client, "JOBS", storage="memory", retention="workqueue", max_msgs=1_000_000)
        create_consumer(client, "JOBS", "worker")
        equal(publish_many(client, lambda each: f"KEYS.{each % 2}", 3, b"old"), None)
        refusal = publish_many(client, lambda _: "JOBS.x", 1_000_000, b"j" * 2000)
        check_names_the_limit(refusal)
        check(re.search(r'stream "JOBS": it holds 1[6-9]\.\d MB, and \d\.\d MB are free', refusal["description"]), refusal)
        jobs = state_of(client, "JOBS")["messages"]

        equal(publish_many(client, lambda _: "KEYS.0", 1, b"a longer value"), None)
        equal(publish_many(client, lambda _: "KEYS.2", 1, b"new"), None)
        create_stream(client, "RING", storage="memory", max_msgs=1_000_000)
        check_names_the_limit(publish_many(client, lambda _: "RING.x", 10_000, b"r" * 2000))
        kept = state_of(client, "RING")
        check(kept["first_seq"] == 1 and kept["bytes"] > MB, kept)
        config = api(client, "STREAM.INFO.RING")["config"]
        check("error" not in api(client, "STREAM.UPDATE.RING", {**config, "max_msgs": kept["messages"]}))
        equal(publish_many(client, lambda _: "RING.x", 3000, b"r" * 2000), None)
        equal(state_of(client, "RING")["first_seq"], 3001)
        deleted = client.request("KEYS.1", headers=header_block([(b"KV-Operation", b"DEL")]))
        check("error" not in json.loads(deleted.data), deleted)

        consume(client, "JOBS", "worker", jobs)
        check(any(state_of(client, "JOBS")["messages"] == 0 for _ in attempts()))
        equal(publish_many(client, lambda _: "JOBS.x", 1000, b"j" * 2000), None)
        peak.check_below(32 * MB)


def memory_stream_counts_its_overhead():
    with server_with(32) as server, NatsClient(server.port()) as client, Peak(server.pid) as peak:
        create_stream(client, "M", storage="memory")
        check_names_the_limit(publish_many(client, lambda each: f"M.{each}", 1_000_000, b"m" * 16))
        peak.check_below(28 * MB)


def memory_stream_reaches_its_max_bytes():
    """It is larger than the share of an owner. If it cannot fit, health names a size that does."""
    frame = b"f" * 16_000
    with server_with(64) as server, NatsClient(server.port()) as client, Peak(server.pid) as peak:
        create_stream(client, "RING", storage="memory", max_bytes=40 * MB)
        equal(publish_many(client, lambda _: "RING.x", 3200, frame), None)
        check(state_of(client, "RING")["first_seq"] > 500)
        config = api(client, "STREAM.INFO.RING")["config"]
        check("error" not in api(client, "STREAM.UPDATE.RING", {**config, "max_bytes": 47 * MB}))
        first = state_of(client, "RING")["first_seq"]
        check_names_the_limit(publish_many(client, lambda _: "RING.x", 3200, frame))
        equal(state_of(client, "RING")["first_seq"], first)
        with NatsClient(server.port()) as newcomer:
            create_consumer(newcomer, "RING", "reader")
            create_stream(newcomer, "NEW", storage="memory")
        advice = re.compile(r"RING.*a max_bytes of (\d+) would fit")
        wait_until(lambda: advice.search(server.get("/overviewz")[2]))
        fitting = int(advice.search(server.get("/overviewz")[2])[1])
        check("error" not in api(client, "STREAM.UPDATE.RING", {**config, "max_bytes": fitting}))
        equal(publish_many(client, lambda _: "RING.x", 3200, frame), None)
        peak.check_below(64 * MB)


def store_without_disk_is_an_owner():
    config = 'memory_limit: 32MB, listen: "127.0.0.1:-1", jetstream { store_dir: ":memory:", max_file_store: 1GB }'
    with ServerProcess(PIPIT, config) as server, NatsClient(server.port()) as client, Peak(server.pid) as peak:
        create_stream(client, "F")
        check(publish_many(client, lambda _: "F.x", 1000, b"f" * 50_000))
        check(state_of(client, "F")["bytes"] > 12 * MB, state_of(client, "F"))
        create_stream(client, "M", storage="memory")
        check_names_the_limit(publish_many(client, lambda _: "M.x", 1000, b"m" * 50_000))
        check(api(client, "STREAM.PURGE.F")["success"])
        wait_until(lambda: publish_many(client, lambda _: "F.x", 100, b"f" * 50_000) is None)
        peak.check_below(32 * MB)


def open_batches_count_for_their_stream():
    def add(stream, number):
        headers = header_block([(b"Nats-Batch-Id", b"b"), (b"Nats-Batch-Sequence", b"%d" % number)])
        return client.request(f"{stream}.x", bytes(100_000), headers=headers).data

    with server_with(32) as server, NatsClient(server.port()) as client, Peak(server.pid) as peak:
        create_stream(client, "A", allow_atomic=True)
        number, answer = next((number, answer) for number in range(1, 1000) if (answer := add("A", number)))
        check_names_the_limit(json.loads(answer)["error"])
        check(number > 50, number)
        equal(add("A", 1), b"")
        peak.check_below(32 * MB)


def subjects_come_in_pages_that_fit():
    with server_with(32) as server, NatsClient(server.port()) as client:
        create_stream(client, "S")
        equal(publish_many(client, lambda each: f"S.{each % 10}.{each:01000}", 5000, b""), None)
        listed = []
        with Peak(server.pid) as peak:
            while len(listed) < 5000:
                page = api(client, "STREAM.INFO.S", {"subjects_filter": ">", "offset": len(listed)})
                listed += page["state"]["subjects"]
                equal(page["total"], 5000)
                check(len(listed) == 5000 or page["offset"] + page["limit"] == len(listed))
                check(len(page["state"]["subjects"]) < 5000)
            peak.check_below(32 * MB)
        equal(listed, sorted(f"S.{each % 10}.{each:01000}" for each in range(5000)))


BACKLOG, LARGE = 200, b"b" * 100_000  # more than a reader may hold under a limit of 32 MB
PATIENT = 'write_deadline: "600s"'


def store_backlog(client):
    create_stream(client, "B", allow_direct=True)
    equal(publish_many(client, lambda _: "B.x", BACKLOG, LARGE), None)


def ask_for_backlog(client, reader, name, push):
    """Returns when the consumer has begun. `reader` has read nothing."""
    create_consumer(client, "B", name, **({"deliver_subject": "push." + name} if push else {}))
    if push:
        reader.subscribe("push." + name, wait=False)
    else:
        reader.publish(f"$JS.API.CONSUMER.MSG.NEXT.B.{name}", str(BACKLOG), reply=reader.new_inbox())
    wait_until(lambda: delivered_by(client, name) > 0)


def delivered_by(client, name):
    return api(client, f"CONSUMER.INFO.B.{name}")["delivered"]["consumer_seq"]


def read_sequences(reader, count):
    return [int(reader.next().reply.split(b".")[5]) for _ in range(count)]


def consumers_wait_for_their_client(reactors):
    more = 'write_deadline: "60s", websocket { listen: "127.0.0.1:-1", no_tls: true }'
    with server_with(32, reactors=reactors, more=more) as server, NatsClient(server.port()) as client:
        store_backlog(client)
        # Neighbours in this list live on different reactors.
        kinds = [(push, web) for push in (True, False) for web in (False, False, True)]
        readers = [NatsClient(server.port(), WebSocket(server.port("websocket clients")) if web else None)
                   for _, web in kinds]
        for number, (push, _) in enumerate(kinds):
            ask_for_backlog(client, readers[number], f"c{number}", push)
        # Each gets everything while those behind it read nothing.
        for number, reader in enumerate(readers):
            with reader:
                check(delivered_by(client, f"c{number}") < BACKLOG)
                equal(read_sequences(reader, BACKLOG), list(range(1, BACKLOG + 1)))
        equal(server.json("/varz")["slow_consumers"], 0)


def full_worker_does_not_stop_others():
    with server_with(32) as server, NatsClient(server.port()) as client, NatsClient(server.port()) as full:
        store_backlog(client)
        ask_for_backlog(client, full, "shared", push=False)
        with NatsClient(server.port()) as worker:
            worker.publish("$JS.API.CONSUMER.MSG.NEXT.B.shared", "100", reply=worker.new_inbox())
            taken = read_sequences(worker, 100)
        equal(sorted(taken + read_sequences(full, BACKLOG - 100)), list(range(1, BACKLOG + 1)))


def full_member_does_not_stop_its_group(reactors):
    with server_with(32, reactors=reactors, more=PATIENT) as server, NatsClient(server.port()) as client, \
            NatsClient(server.port()) as full, NatsClient(server.port()) as worker:
        store_backlog(client)
        full.send(b"SUB jobs workers 2\r\n")
        full.flush()
        create_consumer(client, "B", "c", deliver_subject="jobs", deliver_group="workers")
        wait_until(lambda: delivered_by(client, "c") > 0)
        worker.send(b"SUB jobs workers 2\r\n")
        while read_sequences(worker, 1) != [BACKLOG]:
            pass
        equal(server.json("/varz")["slow_consumers"], 0)


def watcher_neither_stops_nor_hurries_a_consumer():
    with server_with(32, more=PATIENT) as server, NatsClient(server.port()) as client:
        store_backlog(client)
        with NatsClient(server.port()) as stalled, NatsClient(server.port()) as reader:
            stalled.subscribe("_INBOX.>")
            stalled.flush()
            ask_for_backlog(client, reader, "first", push=False)
            equal(read_sequences(reader, BACKLOG), list(range(1, BACKLOG + 1)))
        with NatsClient(server.port()) as watcher, NatsClient(server.port()) as reader:
            watcher.subscribe("jobs.>")
            watcher.flush()
            reader.subscribe("jobs.x")
            reader.flush()
            create_consumer(client, "B", "second", deliver_subject="jobs.x")
            seen = 0
            while seen < (delivered := delivered_by(client, "second")) or not seen:
                seen += len(read_sequences(watcher, delivered - seen))
            check(seen < BACKLOG)


ACCOUNTS = """no_auth_user: owner
    accounts {
      OWNER { jetstream: enabled, users: [{user: owner, password: pw}]
              exports: [{service: "$JS.API.CONSUMER.MSG.NEXT.B.*", response_type: stream, response_threshold: "600s"}]
              imports: [{service: {account: GUEST, subject: "jobs.push"}}] }
      GUEST { users: [{user: guest, password: pw}], exports: [{service: "jobs.*"}]
              imports: [{service: {account: OWNER, subject: "$JS.API.CONSUMER.MSG.NEXT.B.*"}, to: "next.*"},
                        {service: {account: THERE, subject: "jobs.push"}}] }
      # A circle in which the subject grows.
      THERE { exports: [{service: "jobs.>"}], mappings: {"jobs.>": "back.and-forth.>"}
              imports: [{service: {account: BACK, subject: "back.>"}}] }
      BACK { exports: [{service: "back.>"}], mappings: {"back.>": "jobs.and-forth.>"}
             imports: [{service: {account: THERE, subject: "jobs.>"}}] }
    }"""


def readers_in_another_account_pause_only_their_own_consumers():
    guest = {"user": "guest", "pass": "pw"}
    with server_with(32, more=PATIENT + "\n" + ACCOUNTS) as server, NatsClient(server.port()) as client, \
            ExitStack() as stack:
        peak = stack.enter_context(Peak(server.pid))
        store_backlog(client)
        readers = {name: stack.enter_context(NatsClient(server.port(), **guest)) for name in ("pull1", "push", "pull2")}
        for name, reader in readers.items():
            if name == "push":
                reader.subscribe("jobs.push")
                reader.flush()
                create_consumer(client, "B", name, deliver_subject="jobs.push")
            else:
                create_consumer(client, "B", name)
                reader.publish(f"next.{name}", str(BACKLOG), reply=reader.new_inbox())
            wait_until(lambda name=name: delivered_by(client, name) > 0)
        # Each gets everything while the earlier ones read nothing.
        for name, reader in reversed(readers.items()):
            check(delivered_by(client, name) < BACKLOG)
            equal(read_sequences(reader, BACKLOG), list(range(1, BACKLOG + 1)))
        equal(server.json("/varz")["slow_consumers"], 0)
        peak.check_below(32 * MB)


def messages_that_waited_for_another_reactor_arrive():
    """One turn sends more than the other reactor may have waiting, and nothing wakes JetStream afterwards."""
    with server_with() as server, NatsClient(server.port()) as client, NatsClient(server.port()) as other:
        create_stream(client, "S", storage="memory")
        for reader in (client, other):  # one of them is not on the stream's reactor
            reader.send(b"SUB to.%d workers 2\r\n" % (reader is client))
            reader.flush()
        for number in range(200):
            create_consumer(client, "S", f"c{number}", deliver_subject=f"to.{number % 2}", deliver_group="workers",
                            ack_policy="none")
        client.send(client.frame("S.x") * 100)
        for reader in (client, other):
            read_sequences(reader, 100 * 100)


def held(server, kind):
    return server.json("/varz")["memory"]["held_by"][kind]


def read_ahead_is_a_cache():
    with server_with(32) as server, NatsClient(server.port()) as client, NatsClient(server.port()) as reader:
        create_stream(client, "B", storage="memory")
        equal(publish_many(client, lambda _: "B.x", 10, LARGE), None)
        before = held(server, "store_caches")
        for number in range(6):
            reader.subscribe(f"to.{number}", 2 + number, wait=False)
            create_consumer(client, "B", f"c{number}", deliver_subject=f"to.{number}", max_ack_pending=1,
                            ack_wait=3600 * 10**9)
        equal(read_sequences(reader, 6), [1] * 6)
        wait_until(lambda: held(server, "store_caches") >= before + 6 * len(LARGE))
        check(held(server, "consumers") < len(LARGE))
        for name in "MNO":
            create_stream(client, name, storage="memory")
            check_names_the_limit(publish_many(client, lambda _, name=name: f"{name}.x", 1000, b"m" * 50_000))
        wait_until(lambda: held(server, "store_caches") < before + len(LARGE))


def without_a_limit_consumers_count_in_large_steps():
    with server_with() as server, NatsClient(server.port()) as client:
        create_stream(client, "B")
        equal(publish_many(client, lambda _: "B.x", 1000, b""), None)
        create_consumer(client, "B", "c", ack_wait=3600 * 10**9)

        def take(count):
            client.publish("$JS.API.CONSUMER.MSG.NEXT.B.c", str(count), reply=client.new_inbox())
            read_sequences(client, count)
            delivered_by(client, "c")  # its answer comes after the count
            return held(server, "consumers")

        before = take(1)
        equal(take(50), before)
        check(take(900) > before + 100_000)


def deleted_sequences_are_listed_whole_or_refused():
    with server_with(16) as server, NatsClient(server.port()) as client:
        create_stream(client, "D", storage="memory", max_msgs_per_subject=1)
        equal(publish_many(client, lambda each: f"D.{min(each, 1)}", 40_002, b""), None)
        create_stream(client, "M", storage="memory")
        check_names_the_limit(publish_many(client, lambda _: "M.x", 1000, b"m" * 50_000))
        check_names_the_limit(api(client, "STREAM.INFO.D", {"deleted_details": True}).get("error"))
        equal(state_of(client, "D")["num_deleted"], 40_000)
        check(api(client, "STREAM.DELETE.M")["success"])
        wait_until(lambda: "state" in api(client, "STREAM.INFO.D", {"deleted_details": True}))
        equal(api(client, "STREAM.INFO.D", {"deleted_details": True})["state"]["deleted"], list(range(2, 40_002)))


def many_consumers_share_one_client():
    with server_with(32) as server, NatsClient(server.port()) as client, NatsClient(server.port()) as reader:
        store_backlog(client)
        for number in range(100):
            reader.subscribe(f"to.{number}", 2 + number, wait=False)
            create_consumer(client, "B", f"c{number}", deliver_subject=f"to.{number}", max_ack_pending=3)
        equal(sorted(read_sequences(reader, 300)), sorted([1, 2, 3] * 100))


def write_deadline_ends_the_pause():
    with server_with(32, more='write_deadline: "500ms"') as server, NatsClient(server.port()) as client:
        store_backlog(client)
        with NatsClient(server.port()) as stuck:
            ask_for_backlog(client, stuck, "c", push=False)
            server.wait_log("Slow Consumer Detected.*Write Deadline")
        with NatsClient(server.port()) as successor:
            successor.publish("$JS.API.CONSUMER.MSG.NEXT.B.c", "1", reply=successor.new_inbox())
            equal(successor.next().data, LARGE)


def direct_batch_fits_its_client():
    with server_with(32) as server, NatsClient(server.port()) as client:
        store_backlog(client)
        request = json.dumps({"seq": 1, "batch": BACKLOG, "max_bytes": 64 * MB})
        client.publish("$JS.API.DIRECT.GET.B", request, reply=client.new_inbox())
        count = 0
        while not (last := client.next()).status:
            count += 1
        check(8 * MB < count * len(LARGE) < 16 * MB and b"Nats-Num-Pending: %d\r" % (BACKLOG - count) in last.headers, last)


tap([(f"{scenario.__name__} at {limit} MB", partial(stays_within, scenario, limit))
     for limit in ((64, 32) if FULL else (32,)) for scenario in SCENARIOS]
    + [(f"{case.__name__} on {count} reactors", partial(case, count))
       for case in (consumers_wait_for_their_client, full_member_does_not_stop_its_group) for count in (1, 2)]
    + [(case.__name__, case) for case in (memory_returns, full_memory_keeps_working,
                                          memory_stream_counts_its_overhead, subjects_come_in_pages_that_fit,
                                          memory_stream_reaches_its_max_bytes,
                                          store_without_disk_is_an_owner, open_batches_count_for_their_stream,
                                          read_ahead_is_a_cache, without_a_limit_consumers_count_in_large_steps,
                                          deleted_sequences_are_listed_whole_or_refused,
                                          full_worker_does_not_stop_others, many_consumers_share_one_client,
                                          write_deadline_ends_the_pause, direct_batch_fits_its_client,
                                          watcher_neither_stops_nor_hurries_a_consumer,
                                          readers_in_another_account_pause_only_their_own_consumers,
                                          messages_that_waited_for_another_reactor_arrive)])
