#!/usr/bin/env python3
"""Proves with the binary that a start after a repair succeeds on a full disk and loses no restored job, that a fast writer is
not rejected on a half-empty small disk, that an expiry causes no fsync, and that the metrics count the store's writes.

    small_disk_test.py PIPIT [CASE]
"""
import contextlib
import json
import random
import re
import shutil
import signal

from tests.leaf.joined import cases
from tests.support.jetstream_client import api, ask_api, await_consumer, await_stream
from tests.support.nats_client import NatsClient
from tests.support.server_process import check, equal, tap, wait_until
from tests.torture.filled_disk_test import enter_mount_namespace, fill_disk, mounted
from tests.torture.store_tools_test import files, fill_queue, launch, pull, start, take_segment

STORE = "js/jetstream/pipit"


@contextlib.contextmanager
def on_small_disk():
    """Yields a server whose store has 20 MiB, and the mount point."""
    with mounted("tmpfs") as disk, start() as server:
        server.ready().stop()
        (server.folder / "js").rename(server.folder / "unused")
        (disk / "js").mkdir()
        (server.folder / "js").symlink_to(disk / "js")
        server.launch()
        yield server.ready(), disk


def metric(server, name):
    return float(re.search(rf"^pipit_jetstream_{name}\b.* (\S+)$", server.get("/metrics")[2], re.MULTILINE)[1])


def restore_passed_jobs(server, retention):
    fill_queue(server, retention)
    restore = take_segment(server)
    with launch(server) as client:
        client.request("Q", "later")
        equal(pull(client, "w", 1), [6])
    restore()
    (server.folder / STORE / "spare").unlink(missing_ok=True)


def test_a_rewind_uses_the_reserve_of_a_full_disk():
    with on_small_disk() as (server, disk):
        restore_passed_jobs(server, "workqueue")
        fill_disk(disk)
        with launch(server) as client:
            check(not (disk / STORE / "restored").exists())
            await_consumer(client, "Q", "w", num_pending=5)
        server.stop(signal.SIGKILL)
        (disk / "log").unlink()
        with launch(server) as client:
            equal(pull(client, "w", 5), [1, 2, 3, 4, 5])


def rewinds_later(retention):
    with on_small_disk() as (server, disk):
        restore_passed_jobs(server, retention)
        for name in ("reserve", "room"):
            (disk / STORE / name).unlink()
        fill_disk(disk)
        launch(server).close()
        server.stop()
        fill_disk(disk)
        with launch(server) as client:
            server.wait_log("cannot rewind consumers")
            wait_until(lambda: any("after a repair" in each["what"] for each in server.json("/overviewz")["reasons"]))
            check("until the disk accepts writes" in ask_api(client, "CONSUMER.INFO.Q.w")["error"]["description"])
            check((disk / STORE / "restored").exists())
            (disk / "log").unlink()
            await_consumer(client, "Q", "w", num_pending=5)
            check(not (disk / STORE / "restored").exists())
            equal(pull(client, "w", 5), [1, 2, 3, 4, 5])
            await_stream(client, "Q", messages=0)


def test_without_a_reserve_a_work_queue_keeps_restored_jobs_until_the_disk_has_room():
    rewinds_later("workqueue")


def test_without_a_reserve_an_interest_stream_keeps_restored_messages():
    rewinds_later("interest")


def test_deleting_the_stream_ends_its_rewind():
    with on_small_disk() as (server, disk):
        restore_passed_jobs(server, "workqueue")
        for name in ("reserve", "room"):
            (disk / STORE / name).unlink()
        fill_disk(disk)
        with launch(server) as client:
            server.wait_log("cannot rewind consumers")
            (disk / "log").unlink()
            wait_until(lambda: "error" not in ask_api(client, "STREAM.DELETE.Q"))
            check(not (disk / STORE / "restored").exists())


def test_a_fast_writer_is_not_rejected_and_its_writes_are_counted():
    keys, payload, rounds, window = random.Random(1), bytes(10_000), 500, 10
    with on_small_disk() as (server, _), NatsClient(server.port()) as client:
        api(client, "STREAM.CREATE.K", name="K", subjects=["k.*"], max_msgs_per_subject=1)
        for _ in range(rounds):
            client.send(b"".join(client.frame(f"k.{keys.randrange(900)}", payload, reply=client.new_inbox())
                                 for _ in range(window)))
            for _ in range(window):
                equal(json.loads(client.next().data).get("error"), None)
        copied = metric(server, "compaction_bytes")
        check(0 < copied < metric(server, "written_bytes") - rounds * window * len(payload), copied)


def test_a_disk_that_fills_up_packs_its_small_segments():
    with on_small_disk() as (server, disk), NatsClient(server.port()) as client:
        api(client, "STREAM.CREATE.S", name="S")
        (disk / "log").write_bytes(bytes(shutil.disk_usage(disk).free - (1 << 20)))
        while b"error" not in client.request("S", bytes(600)).data:
            pass
        stored = api(client, "STREAM.INFO.S")["state"]["bytes"]
        taken = sum(len(data) for path, data in files(server).items() if path.suffix in (".seg", ".idx"))
        check(taken < stored * 1.08, taken, stored)


def test_an_expiry_causes_no_fsync_but_a_delete_marker_does():
    with start() as server, NatsClient(server.ready().port()) as client:
        api(client, "STREAM.CREATE.S", name="S", max_age=10**8)
        api(client, "STREAM.CREATE.M", name="M", max_age=10**9, allow_msg_ttl=True, subject_delete_marker_ttl=10**9)
        before = metric(server, "syncs")
        for seq in (1, 2, 3):
            client.request("S", "21.5")
            await_stream(client, "S", messages=0)
            equal(ask_api(client, "STREAM.MSG.GET.S", seq=seq)["error"]["code"], 404)
        equal(metric(server, "syncs"), before + 3)
        client.request("M", "21.5")
        await_stream(client, "M", last_seq=2)
        check(metric(server, "syncs") >= before + 5)


if __name__ == "__main__":
    enter_mount_namespace()
    tap(cases(globals()), at_once=3)
