"""Runs a test with a 20 ms fsync, and gives each Pipit that it starts a steady writer.

    python3 -m tests.slow_disk.run SYNC_GATE COMMAND...

A server that needs a login, or has no JetStream, gets no writer. The run fails if no server got one.
"""
import json
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path

from tests.support.server_process import PORTS_FILES
from tests.support.slow_disk import SlowDisk
from tests.support.steady_writer import SteadyWriter

FSYNC_MS = 20
POLL_S = 0.02


def client_ports(folder: Path) -> dict[Path, int]:
    """The port of each running server, by its ports file. Servers start and end during the search."""
    ports = {}
    with suppress(OSError):
        for path in folder.glob("*/pipit_*.ports"):
            with suppress(ValueError, LookupError):
                ports[path] = int(json.loads(path.read_text())["nats"][0].rpartition(":")[2])
    return ports


def main(library: str, command: list[str]) -> int:
    seen: set[Path] = set()
    writers: list[SteadyWriter] = []
    with SlowDisk(library, FSYNC_MS) as disk, tempfile.TemporaryDirectory() as folder, ExitStack() as running:
        test = subprocess.Popen(command, env=disk.env | {"TMPDIR": folder, PORTS_FILES: "yes"})
        while test.poll() is None:
            for path, port in client_ports(Path(folder)).items():
                if path not in seen:
                    seen.add(path)
                    with suppress(AssertionError, OSError, ValueError):
                        writers.append(running.enter_context(SteadyWriter(port)))
            time.sleep(POLL_S)
        writes = sum(writer.writes for writer in writers)
        print(f"# {disk.syncs()} slow fsyncs; {writes} writes on {len(writers)} of {len(seen)} servers")
        return test.returncode or int(writes == 0 or disk.syncs() == 0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
