#!/usr/bin/env python3
"""What was purged from a full disk can be used again, on file systems that need much room for a new file (XFS) or give
back late what was removed (ext4): each on a loop device, in a mount namespace of the server's.

    freed_disk_test.py PIPIT
"""
import json
import shutil
import subprocess
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

from tests.support.nats_client import PATIENCE_S, NatsClient
from tests.support.server_process import ServerProcess, Skipped, check, tap

PIPIT = str(Path(sys.argv[1]).resolve())
MEGABYTES = 32  # for the store; an XFS has 300 at least, and a file takes the rest
STREAMS = 4
PAYLOAD = b"x" * 4_000
CONFIG = """
listen: "127.0.0.1:-1"
jetstream { store_dir: "@DIR@/disk", max_file: 1G }
"""
MOUNT = f"""set -e
mkdir -p disk
truncate -s 320M image
$MKFS image
mount -o loop image disk
fallocate -l $(($(df --output=avail -B1 disk | tail -n 1) - ({MEGABYTES} << 20))) disk/ballast
"""


class Publisher:
    """One who keeps trying."""

    def __init__(self, client):
        self.client = client
        for number in range(STREAMS):
            self.api(f"STREAM.CREATE.S{number}", name=f"S{number}", subjects=[f"s{number}"])

    def api(self, call, **body):
        answer = json.loads(self.client.request("$JS.API." + call, json.dumps(body)).data)
        check("error" not in answer, call, answer)
        return answer

    def publish(self, streams, count=128):
        """How many of them are stored."""
        inboxes = [self.client.new_inbox() for _ in range(count)]
        for number, inbox in enumerate(inboxes):
            self.client.publish(f"s{streams[number % len(streams)]}", PAYLOAD, reply=inbox)
        return sum("error" not in json.loads(self.client.answer(inbox).data) for inbox in inboxes)

    def fill(self):
        """Until nothing is taken for a while."""
        stored = refusals = 0
        while refusals < 4:
            new = self.publish(range(STREAMS))
            stored += new
            refusals = 0 if new else refusals + 1
            time.sleep(0 if new else 0.1)  # the store refuses all for a moment then
        return stored

    def use_again(self, streams, share):
        """Purges them, and publishes to them until they have this share of what they had."""
        held = sum(self.api(f"STREAM.PURGE.S{stream}")["purged"] for stream in streams)
        stored, deadline = 0, time.monotonic() + PATIENCE_S
        while stored < held * share:
            check(time.monotonic() < deadline, f"{stored} messages fit where {held} were purged")
            new = self.publish(streams)
            stored += new
            time.sleep(0 if new else 0.05)


def frees(make):
    if not shutil.which(make.split()[0]):
        raise Skipped(f"there is no {make.split()[0]}")
    with tempfile.TemporaryDirectory(prefix="pipit-disk-") as folder:
        script = MOUNT.replace("$MKFS", make)
        tried = subprocess.run(["unshare", "--mount", "sh", "-c", script], cwd=folder, capture_output=True, text=True,
                               check=False)
        if tried.returncode:
            raise Skipped("no loop device can be mounted here: " + " ".join(tried.stderr.split()))
        start = Path(folder, "start")
        start.write_text(f"#!/bin/sh\nexec unshare --mount sh -c '{script}exec \"$@\"' sh {PIPIT} \"$@\"\n")
        start.chmod(0o755)
        with ServerProcess(str(start), config=CONFIG) as server, NatsClient(server.ready().port()) as client:
            publisher = Publisher(client)
            check(publisher.fill() > MEGABYTES * 150, "the disk is too small")
            # Of the 7 MB of one stream, the store keeps a part as room for copies, and for more index files.
            publisher.use_again([1], 0.7)
            publisher.use_again(range(STREAMS), 0.9)


if __name__ == "__main__":
    tap([(f"what was purged from a full {name} can be used again", partial(frees, make)) for name, make in [
        ("XFS", "mkfs.xfs -q"), ("ext4", "mkfs.ext4 -q -m 0")]], at_once=2)
