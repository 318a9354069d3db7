"""Weighs a server: its anonymous memory (RssAnon) now, and at its peak. Linux only."""

import re
import threading
from pathlib import Path
from typing import Self

from tests.support.server_process import attempts

MB = 1 << 20


def anonymous_bytes(pid: int) -> int:
    """0 if the process has ended."""
    try:
        status = Path(f"/proc/{pid}/status").read_text(encoding="utf-8")
    except OSError:
        return 0
    found = re.search(r"^RssAnon:\s+(\d+) kB", status, re.MULTILINE)
    return int(found[1]) * 1024 if found else 0


def wait_until_below(pid: int, most: int) -> None:
    """Fails if the process still has `most` bytes or more at the deadline."""
    if not any(anonymous_bytes(pid) < most for _ in attempts()):
        raise AssertionError(f"{anonymous_bytes(pid) / MB:.1f} MB stay, which is not below {most / MB:.1f} MB")


class Peak:
    """with Peak(server.pid) as peak: ...; peak.check_below(64 * MB)

    A thread samples every 2 ms. After a restart of the server, assign the new process to `pid`.
    """

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self.bytes = 0
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self._thread.join()

    def _watch(self) -> None:
        while not self._ended.wait(0.002):
            self.bytes = max(self.bytes, anonymous_bytes(self.pid))

    def check_below(self, limit: int) -> None:
        """Also prints the peak, as a comment of TAP."""
        peak = max(self.bytes, anonymous_bytes(self.pid))
        print(f"# peak {peak / MB:.1f} MB of {limit / MB:.0f} MB", flush=True)
        if not 0 < peak < limit:
            raise AssertionError(f"the peak was {peak / MB:.1f} MB, and the limit is {limit / MB:.1f} MB")
