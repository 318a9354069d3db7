#!/usr/bin/env python3
"""Deleting frees a disk that another program has filled, and fills again around each restart and each small deletion. The store has
one megabyte, or MEGABYTES. Each file system is mounted in a namespace of this test's own.

    filled_disk_test.py PIPIT [FILE SYSTEM [MEGABYTES]]
"""
import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, Skipped, check, equal, tap, wait_until

PIPIT = str(Path(sys.argv[1]).resolve())
MEGABYTES = int(sys.argv[3]) if __name__ == "__main__" and sys.argv[3:] else 1  # importers have other arguments
PAYLOAD = os.urandom(10_000)
# The size of the image, and the program that formats it.
FILE_SYSTEMS = {"tmpfs": None, "ext4": ("40M", "mkfs.ext4 -q -m 0"), "XFS": ("300M", "mkfs.xfs -q"), "btrfs": ("128M", "mkfs.btrfs -q")}


@contextlib.contextmanager
def mounted(name):
    if "OWN_MOUNTS" not in os.environ:
        raise Skipped("nothing can be mounted here")
    script = "mount -t tmpfs -o size=24m none disk"
    if FILE_SYSTEMS[name]:
        size, make = FILE_SYSTEMS[name]
        if not shutil.which(make.split()[0]):
            raise Skipped(f"there is no {make.split()[0]}")
        script = f"truncate -s {size} image && {make} image && mount -o loop image disk"
    with tempfile.TemporaryDirectory(prefix="pipit-disk-") as folder:
        disk = Path(folder, "disk")
        disk.mkdir()
        tried = subprocess.run(script, shell=True, cwd=folder, capture_output=True, text=True, check=False)
        if tried.returncode:
            raise Skipped("it cannot be mounted here: " + " ".join(tried.stderr.split()))
        try:
            with (disk / "ballast").open("wb") as ballast:
                os.posix_fallocate(ballast.fileno(), 0, max(shutil.disk_usage(disk).free - (20 << 20), 1))
            yield disk
        finally:
            subprocess.run(["umount", disk], check=True)


def fill_disk(disk):
    """As a logger would. Some file systems find more space after a sync."""
    with (disk / "log").open("ab", 0) as log:
        for size in (1 << 20, 4096, 4096):
            with contextlib.suppress(OSError):
                while log.write(bytes(size)):
                    pass
            with contextlib.suppress(OSError):
                os.fsync(log.fileno())


def is_success(client, subject, data=b""):
    return "error" not in json.loads(client.request(subject, data).data)


def frees(name, request):
    config = 'listen: "127.0.0.1:-1"\njetstream { store_dir: "%s/store", max_file: 1G }\n'
    with mounted(name) as disk, ServerProcess(PIPIT, config % disk) as server:
        client = NatsClient(server.ready().port())
        for stream in ("BIG", "SMALL"):
            check(is_success(client, "$JS.API.STREAM.CREATE." + stream, json.dumps({"name": stream, "subjects": [stream]})))
        for _ in range(10):  # no segment goes without a copy of what SMALL has in it
            check(all(is_success(client, "BIG", PAYLOAD) for _ in range(9 * MEGABYTES)) and is_success(client, "SMALL", b"kept"))
        fill_disk(disk)
        wait_until(lambda: not all(is_success(client, "BIG", PAYLOAD) for _ in range(50)))
        for seq in (1, 2, 3):
            server.stop()
            fill_disk(disk)
            server.launch()
            client = NatsClient(server.ready().port())
            fill_disk(disk)
            check(is_success(client, "$JS.API.STREAM.MSG.DELETE.SMALL", json.dumps({"seq": seq, "no_erase": True})), seq)
            fill_disk(disk)
        equal(json.loads(client.request(f"$JS.API.STREAM.{request}.BIG").data).get("error"), None)
        wait_until(lambda: is_success(client, "SMALL", PAYLOAD))
        equal(json.loads(client.request("$JS.API.STREAM.INFO.SMALL").data)["state"]["messages"], 8)


def enter_mount_namespace():
    if "OWN_MOUNTS" not in os.environ and shutil.which("unshare") and \
            subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode == 0:
        os.execvpe("unshare", ["unshare", "--mount", sys.executable, *sys.argv], {**os.environ, "OWN_MOUNTS": "1"})


if __name__ == "__main__":
    enter_mount_namespace()
    tap([(f"STREAM.{request} frees a full {name}", partial(frees, name, request))
         for name in FILE_SYSTEMS for request in ("DELETE", "PURGE") if sys.argv[2:3] in ([], [name])], at_once=2)
