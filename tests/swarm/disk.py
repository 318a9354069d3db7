"""The disk of one server, and its outages."""

import contextlib
import functools
import subprocess
from pathlib import Path

from tests.support.slow_disk import SlowDisk
from tests.swarm.choices import Choices

FAULTS = ("full_disk", "write_errors", "sync_errors")
OWN_MOUNTS = ("unshare", "--user", "--map-root-user", "--mount")
TMPFS_MB = 32


@functools.cache
def can_mount() -> bool:
    """Whether a command that starts with OWN_MOUNTS can mount a tmpfs."""
    command = [*OWN_MOUNTS, "mount", "-t", "tmpfs", "none", "/mnt"]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def choose_fault(choices: Choices) -> str:
    full = "full_disk" if can_mount() else "write_errors"
    return choices.pick("disk", ["none", "none", full, "write_errors", "sync_errors", full, "write_errors"])


class Disk(SlowDisk):
    """`fault` is one of FAULTS, or "none". For "full_disk", `folder` becomes a tmpfs that another file fills."""

    def __init__(self, tools: Path, folder: Path, fault: str) -> None:
        super().__init__(tools / "tests/support/sync_gate.so")
        # AddressSanitizer otherwise refuses to start behind a preloaded library.
        self.env["ASAN_OPTIONS"] = self.env.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        self.fault = fault
        self.is_failing = False
        self._filler = folder / "filler"
        folder.mkdir()
        if fault == "full_disk":
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={TMPFS_MB}m", "none", folder], check=True)

    def fail(self) -> None:
        self.is_failing = True
        self.set_failing(self.fault == "sync_errors")
        self.set_failing_writes(self.fault == "write_errors")
        if self.fault == "full_disk":
            with contextlib.suppress(OSError), self._filler.open("ab", buffering=0) as filler:
                while True:
                    filler.write(bytes(1 << 20))

    def heal(self) -> None:
        self.set_failing(False)
        self.set_failing_writes(False)
        self._filler.unlink(missing_ok=True)
        self.is_failing = False
