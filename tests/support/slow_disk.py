"""Delays, counts, holds or fails the fsyncs of a server, through tests/support/sync_gate.c.

    with SlowDisk(SYNC_GATE, delay_ms=20) as disk, ServerProcess(PIPIT, config=CONFIG, env=disk.env) as server: ...

SYNC_GATE is the path of the meson target `sync_gate`, which sanitized builds lack.
"""
import fcntl
import mmap
import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Self

from tests.support.server_process import wait_until

DELAY_MS, FAILS, COMPLETED, HELD, WRITES_FAIL, SPARED_PERCENT, LONGEST_PAUSE_MS = range(7)  # the fields of `struct gate`
GATE_BYTES = 28


class SlowDisk:
    def __init__(self, library: str | Path, delay_ms: int = 0) -> None:
        self._file, self._path = tempfile.mkstemp(prefix="pipit-gate-")
        os.ftruncate(self._file, GATE_BYTES)
        self._gate = memoryview(mmap.mmap(self._file, GATE_BYTES)).cast("i")
        self._seen_held = 0
        self.env = {**os.environ, "LD_PRELOAD": str(Path(library).resolve()), "SYNC_GATE": self._path}
        self.set_delay(delay_ms)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()
        os.close(self._file)
        os.unlink(self._path)

    def set_delay(self, milliseconds: int) -> None:
        self._gate[DELAY_MS] = milliseconds

    def set_failing(self, fails: bool) -> None:
        """Makes the fsyncs of files fail with EIO, including those that are held."""
        self._gate[FAILS] = fails

    def set_failing_writes(self, fails: bool) -> None:
        """Makes each pwrite fail with ENOSPC, also within a file, as on a full copy-on-write file system."""
        self._gate[WRITES_FAIL] = fails

    def set_failure_rate(self, percent: int) -> None:
        """Limits set_failing() and set_failing_writes() to a random share of the calls. The default is 100."""
        self._gate[SPARED_PERCENT] = 100 - percent

    def set_pauses(self, longest_ms: int) -> None:
        """Pauses the calling thread before one in 20 writes, fsyncs and reactor turns."""
        self._gate[LONGEST_PAUSE_MS] = longest_ms

    def syncs(self) -> int:
        """The number of fsyncs that have returned, of files and of folders."""
        return self._gate[COMPLETED]

    def hold(self) -> None:
        """After this call, no fsync of a file completes until release()."""
        self._seen_held = self._gate[HELD]
        fcntl.flock(self._file, fcntl.LOCK_EX)

    def release(self) -> None:
        fcntl.flock(self._file, fcntl.LOCK_UN)

    @contextmanager
    def holding(self) -> Iterator[None]:
        self.hold()
        try:
            yield
        finally:
            self.release()

    def wait_held(self) -> None:
        """Waits until the latest hold() blocks an fsync."""
        wait_until(lambda: self._gate[HELD] > self._seen_held)
