#!/usr/bin/env python3
"""Pipit takes over a store that is far larger than its memory_limit, from a nats-server that was killed.

large_takeover_test.py PIPIT [MEGABYTES]     5000 if not given; the disk needs twice as much
"""

import os
import re
import signal
import sys
import tempfile
from pathlib import Path

from tests.jetstream.api.swap_corners_test import PIPIT, genuine, running
from tests.support.server_process import check, equal, tap

LIMIT_MB = 64
SIZES = {"EVENTS": 0.8, "BUCKET": 0.1, "JOBS": 0.05}  # shares of the store; COPY has the jobs once more


def fill(home, name, count):
    """Messages of 1,000 bytes under 1,000 subjects."""
    batch = b"".join(home.frame(f"{name}.{key}", os.urandom(1000)) for key in range(1, 1000))
    for _ in range(count // 1000):
        home.send(batch)
        home.add(f"{name}.0", 1, os.urandom(1000))


def large_store():
    megabytes = int(sys.argv[2]) if sys.argv[2:] else 5000
    with tempfile.TemporaryDirectory(prefix="pipit-large-") as store:
        with running(genuine(), store, end=signal.SIGKILL) as old:
            for name, share in SIZES.items():
                old.stream(name, subjects=[f"{name}.*"], max_msgs_per_subject=2 if name == "BUCKET" else -1)
                fill(old, name, int(share * megabytes * 1000))
            old.stream("COPY", sources=[{"name": "JOBS"}], retention="workqueue")
            old.wait("COPY", messages=old.state("JOBS")["messages"])
            before = {name: old.state(name) for name in (*SIZES, "COPY")}
        with running(PIPIT, store, more=f"memory_limit: {LIMIT_MB}MB") as new:
            for name, state in before.items():
                equal(
                    [new.state(name)[key] for key in ("messages", "last_seq")], [state["messages"], state["last_seq"]]
                )
            new.add("JOBS.0", 1)
            new.wait("COPY", messages=before["COPY"]["messages"] + 1)
            peak_kb = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{new.server.pid}/status").read_text())[1])
            print(f"# {megabytes} MB were taken over with a peak of {peak_kb // 1024} MiB", flush=True)
            check(peak_kb <= LIMIT_MB * 1024, "more memory than the limit")


if __name__ == "__main__":
    tap([("a large store under a small memory_limit", large_store)])
