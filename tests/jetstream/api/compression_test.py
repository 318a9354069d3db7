#!/usr/bin/env python3
"""Proves with the binary that compressed blocks serve consumers, mirrors and backups, also beside erasures, and that an import
fits a disk that is smaller than its messages.

    compression_test.py PIPIT [CASE]
"""
import random
import signal
from concurrent.futures import ThreadPoolExecutor

from tests.jetstream.api.backup_test import restore_backup, take_backup
from tests.jetstream.api.import_test import run_import
from tests.leaf.joined import PIPIT, cases
from tests.support.jetstream_client import api, await_stream
from tests.support.nats_client import NatsClient
from tests.support.sample_payloads import event
from tests.support.server_process import ServerProcess, Skipped, beside_genuine, check, equal, tap, wait_until
from tests.torture.filled_disk_test import enter_mount_namespace, mounted
from tests.torture.store_tools_test import files, launch, run_check, start

PICK = random.Random(1)
EVENTS = [event(PICK) for _ in range(2000)]
CONFIG = 'listen: "127.0.0.1:-1"\njetstream { store_dir: "%s", max_file: 1G }\n'


def fill(server, payloads=EVENTS, rounds=1):
    with NatsClient(server.ready().port()) as client:
        api(client, "STREAM.CREATE.S", name="S", compression="s2", allow_direct=True)
        for _ in range(rounds):
            client.send(b"".join(client.frame("S", each) for each in payloads[:-1]))
            client.request("S", payloads[-1])
        await_stream(client, "S", messages=len(payloads) * rounds)
    server.stop()


def await_blocks(server):
    launch(server).close()
    wait_until(lambda: any(data.startswith(b"PSEG\3") for data in files(server).values()))


def get(client, stream, seq):
    return client.request(f"$JS.API.DIRECT.GET.{stream}", b'{"seq":%d}' % seq).data


def test_blocks_are_small_and_serve_all_readers():
    with start() as server:
        fill(server)
        await_blocks(server)
        server.stop()
        run_check(server)
        stored = sum(len(data.rstrip(b"\0")) for path, data in files(server).items() if path.suffix in (".seg", ".idx"))
        check(stored < sum(map(len, EVENTS)) / 2, stored)
        with launch(server) as client:
            api(client, "CONSUMER.CREATE.S.c", stream_name="S", config={"durable_name": "c", "ack_policy": "none"})
            client.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", str(len(EVENTS)), reply=client.new_inbox())
            equal([client.next().data for _ in EVENTS], EVENTS)
            api(client, "STREAM.CREATE.M", name="M", mirror={"name": "S"}, allow_direct=True)
            await_stream(client, "M", messages=len(EVENTS))
            equal(get(client, "M", 777), EVENTS[776])
            api(client, "STREAM.DELETE.M")
            backup = take_backup(client, "S")
            api(client, "STREAM.DELETE.S")
            equal(restore_backup(client, backup.config, backup.data)["state"]["messages"], len(EVENTS))
            equal(get(client, "S", 777), EVENTS[776])


def test_erasures_do_not_disturb_readers_of_the_same_block():
    with start() as server, ThreadPoolExecutor() as threads:
        fill(server)
        await_blocks(server)
        server.stop()
        with launch(server) as reader, NatsClient(server.port()) as eraser:
            for first in range(1, 256, 64):
                erased = threads.submit(lambda begin: [api(eraser, "STREAM.MSG.DELETE.S", seq=begin + step)
                                                       for step in range(32)], first)
                while not erased.done():
                    seq = first + PICK.randrange(32, 64)
                    equal(get(reader, "S", seq), EVENTS[seq - 1])
                erased.result()
        server.stop(signal.SIGKILL)
        run_check(server)
        with launch(server) as client:
            await_stream(client, "S", messages=len(EVENTS) - 128)


def test_an_import_needs_less_space_than_its_messages():
    genuine = beside_genuine(PIPIT, 10)[1:]
    if not genuine:
        raise Skipped("nats-server compresses from 2.10 on")
    common = PICK.randbytes(800)  # so that no message compresses alone
    payloads = [common + each for each in EVENTS]
    with mounted("tmpfs") as disk, ServerProcess(genuine[0], CONFIG % "js") as old:
        fill(old, payloads=payloads, rounds=20)  # twice the size of the disk
        status, said = run_import(PIPIT, old.folder / "js", disk / "js")
        check(status == 0, said)
        with ServerProcess(PIPIT, CONFIG % (disk / "js")) as new, NatsClient(new.ready().port()) as client:
            await_stream(client, "S", messages=20 * len(payloads))
            equal(get(client, "S", 1234), payloads[1233])


if __name__ == "__main__":
    enter_mount_namespace()
    tap(cases(globals()), at_once=2)
