#!/usr/bin/env python3
"""The file store stays within memory_limit, and its folder follows max_file_store. Reports in TAP.

    store_test.py PIPIT [--full] [WORDS OF A CASE]
"""

import random
import signal
import sys
from contextlib import suppress
from functools import partial

from tests.memory.jetstream_scenarios import api, create_consumer, create_stream, publish_many, state_of
from tests.memory.store_scenarios import (
    PAYLOAD,
    check_readable,
    check_stored,
    create_two_streams,
    fill_two_streams,
    large_bucket,
)
from tests.memory.weighing import MB, Peak
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

PIPIT, FULL = sys.argv[1], "--full" in sys.argv
LIMITS_MB = (64, 32) if FULL else (32,)


def config_with(limit_mb=None, jetstream=""):
    limit = f"memory_limit: {limit_mb}MB\n" if limit_mb else "memory_limit: -1\n"
    return f'{limit}listen: "127.0.0.1:-1"\nreactors: 2\njetstream {{ store_dir: "store" {jetstream} }}'


def restart(server, how, config):
    server.stop(how)
    server.config.write_text(config)
    server.launch()


def store_files(server, pattern="*"):
    return sorted((server.folder / "store/jetstream/pipit").glob(pattern))


def segments(server):
    """With their headers, because a new segment may get the name of a copy that a kill has interrupted."""
    found = set()
    for file in store_files(server, "*.seg"):
        with suppress(FileNotFoundError), file.open("rb") as opened:
            found.add((file.name, opened.read(32)))
    return found


def folder_bytes(server):
    total = 0
    for file in store_files(server):
        with suppress(FileNotFoundError):
            total += file.stat().st_blocks * 512
    return total


def two_streams_with_kills(limit_mb):
    with ServerProcess(PIPIT, config_with(limit_mb)) as server, Peak(server.pid) as peak:
        with NatsClient(server.port()) as client:
            create_two_streams(client, FULL)
        for _ in range(4 if FULL else 2):
            with NatsClient(server.port()) as client:
                fill_two_streams(client, 150_000 if FULL else 10_000)
                before = [state_of(client, name) for name in ("BYTES", "COUNT")]
            restart(server, signal.SIGKILL, config_with(limit_mb))
            peak.pid = server.pid
            with NatsClient(server.port()) as client:
                equal([state_of(client, name) for name in ("BYTES", "COUNT")], before)
                check_readable(client, "BYTES", PAYLOAD)
        peak.check_below(limit_mb * MB)


def bucket(limit_mb):
    with ServerProcess(PIPIT, config_with(limit_mb)) as server, Peak(server.pid) as peak:
        large_bucket(server.port(), FULL)
        peak.check_below(limit_mb * MB)


def bytes_of_parts(server):
    owners = server.json("/varz")["memory"]["owners"]
    return sum(each["bytes"] for each in owners if each["owner"] == "the index of the file streams")


def streams_written_in_turn():
    """Each segment has a part of each stream."""
    streams, rounds, limit_mb = (1000, 10_000, 64) if FULL else (400, 800, 16)
    payload = b"m" * (1000 if FULL else 4)
    with ServerProcess(PIPIT, config_with(limit_mb) + '\nhttp: "127.0.0.1:-1"') as server, Peak(server.pid) as peak:
        with NatsClient(server.port()) as client:
            for number in range(streams):
                create_stream(client, f"S{number}")
            one_round = b"".join(client.frame(f"S{number}.x", payload) for number in range(1, streams))
            for _ in range(rounds // 8):
                client.send(one_round * 8)
                check(b"error" not in client.request("S0.x", payload).data)
            # The acknowledgements of S0 say nothing about a stream on the other reactor.
            equal(state_of(client, "S1")["messages"], rounds)
            # Without merges the short form takes 2.5 MB. Files tell less: those of merged segments may stay for long.
            wait_until(lambda: 0 < bytes_of_parts(server) < (32 if FULL else 1.5) * MB)
        restart(server, signal.SIGKILL, config_with(limit_mb))
        peak.pid = server.pid
        with NatsClient(server.port()) as client:
            equal(state_of(client, "S1")["messages"], rounds)
            check_stored(client, "S1", "S1.x", rounds, payload)
            create_consumer(client, "S1", "reader")
        peak.check_below(limit_mb * MB)


def put_keys(client, name, count):
    """Each message has a subject and an id of its own, so it takes much of the index."""
    for start in range(0, count, 2000):
        client.send(b"".join(client.frame(f"KEYS.{name}.{number}", b"value", header_block([(b"Nats-Msg-Id", b"%s%d" % (
            name.encode(), number))])) for number in range(start, start + 2000)))
        check(b"error" not in client.request("KEYS.last", b"value").data)


def store_of_a_larger_machine():
    large = b"L" * 30_000
    keys = 130_000 if FULL else 10_000  # a segment ends at 131,072 records
    with ServerProcess(PIPIT, config_with()) as server:
        with NatsClient(server.port()) as client:
            create_stream(client, "KEYS", max_msgs_per_subject=1)
            for name in "AB":
                create_stream(client, name)
            equal(publish_many(client, lambda number: "AB"[number % 2] + ".x", 170_000 if FULL else 1500, large), None)
        for limit_mb in LIMITS_MB:
            for how in (signal.SIGINT, signal.SIGKILL):
                restart(server, signal.SIGINT, config_with())
                name = f"{how.name}{limit_mb}"
                with NatsClient(server.port()) as client:
                    put_keys(client, name, keys)
                    last = state_of(client, "KEYS")["last_seq"]
                server.stop(how)
                for index in store_files(server, "*.idx")[-3:]:
                    index.unlink()
                before = segments(server)
                restart(server, how, config_with(limit_mb))
                with Peak(server.pid) as peak, NatsClient(server.port()) as client:
                    check_stored(client, "KEYS", f"KEYS.{name}.{keys - 1}", last - 1, b"value")
                    # This leaves less than half of some segments, so they are rewritten.
                    check(api(client, "STREAM.PURGE.KEYS", {"keep": keys * 2 // 5})["success"])
                    wait_until(lambda known=before: len(segments(server) - known) > 1)
                    put_keys(client, name + "more", keys // 5)
                    for stream in "AB":
                        check_readable(client, stream, large)
                    peak.check_below(limit_mb * MB)


def index_larger_than_the_limit():
    """Recovery, repair and rewriting each meet an index that is larger than memory_limit."""
    count, size = (100_000, 260) if FULL else (8000, 3500)

    def subject(number):
        return f"LONG.{number:0{size}}"

    def start_and_read(server, how):
        restart(server, how, config_with(16))
        peak.pid = server.pid
        with NatsClient(server.port()) as client:
            check_stored(client, "LONG", subject(count - 2), count - 1, b"value")

    with ServerProcess(PIPIT, config_with()) as server, Peak(0) as peak:
        # Only a large store begins with a segment of the full size.
        with NatsClient(server.port()) as client:
            create_stream(client, "FILLER")
            equal(publish_many(client, lambda _: "FILLER.x", 340, bytes(100_000)), None)
        restart(server, signal.SIGINT, config_with())
        with NatsClient(server.port()) as client:
            check(api(client, "STREAM.DELETE.FILLER")["success"])
            create_stream(client, "LONG")
            equal(publish_many(client, subject, count, b"value"), None)
        start_and_read(server, signal.SIGKILL)
        server.stop()
        (index,) = store_files(server, "*.idx")
        written = index.read_bytes()
        check(len(written) > 24 * MB)
        index.unlink()
        start_and_read(server, signal.SIGINT)
        check(index.read_bytes() == written)
        with NatsClient(server.port()) as client:
            check(api(client, "STREAM.PURGE.LONG", {"keep": count * 49 // 100})["success"])
        wait_until(lambda: any(each.stat().st_size > 12 * MB for each in store_files(server, "*.idx") if each != index))
        start_and_read(server, signal.SIGINT)
        check(not index.exists())
        peak.check_below(16 * MB)
        equal(store_files(server, "*.sort"), [])


def fill_within(server, client, subject, count, size, limit):
    most = 0
    for start in range(0, count, 100):
        equal(publish_many(client, lambda number, first=start: subject(first + number), 100, b"d" * size), None)
        most = max(most, folder_bytes(server))
    print(f"# messages of {size} bytes: the folder took {most / MB:.1f} MB for a limit of {limit / MB:.0f} MB", flush=True)
    check(most <= limit * 3 // 2 + 4 * MB)


def folder_follows_the_limit():
    with ServerProcess(PIPIT, config_with(None, ", max_file_store: 1MB")) as server, NatsClient(server.port()) as client:
        create_stream(client, "RING", max_bytes=500_000)
        fill_within(server, client, lambda _: "RING.x", 40_000 if FULL else 3000, 4000, MB)
        check(api(client, "STREAM.DELETE.RING")["success"])

        limit = (100 if FULL else 12) * MB
        server.config.write_text(config_with(None, f", max_file_store: {limit}"))
        server.send(signal.SIGHUP)
        server.wait_log("Reloaded server configuration")
        create_stream(client, "KEYS", max_msgs_per_subject=1)
        keys, choose = limit // 1080, random.Random(1).randrange
        fill_within(server, client, lambda number: f"KEYS.{number if number < keys else choose(keys)}", 3 * keys, 1024, limit)
        equal(state_of(client, "KEYS")["messages"], keys)


CASES = [
    *((f"two streams at their limits, and kills, within {mb} MB", partial(two_streams_with_kills, mb)) for mb in LIMITS_MB),
    *((f"a bucket of many keys within {mb} MB", partial(bucket, mb)) for mb in LIMITS_MB),
    ("streams that are written in turn", streams_written_in_turn),
    ("a start on the store of a larger machine", store_of_a_larger_machine),
    ("an index that is larger than the limit", index_larger_than_the_limit),
    ("the folder follows max_file_store, also after a reload", folder_follows_the_limit),
]
WORDS = [word for word in sys.argv[2:] if word != "--full"]
tap([case for case in CASES if all(word in case[0] for word in WORDS)])
