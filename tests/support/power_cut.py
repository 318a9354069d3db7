"""A Pipit whose store lies on the simulated disk (tests/sim/sim_vfs.h), and whose power a test cuts.

The server works on real files, and a preloaded library notes each call in a journal. At a power cut the program `power_cut`
plays the journal to the simulated disk, which loses, tears and reorders what was not synced. The files that survive take the
place of the real ones. Both programs lie in tests/sim of the build folder, which has no sanitizer.
"""

import contextlib
import fcntl
import os
import random
import signal
import struct
import subprocess
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import IO

from tests.support.server_process import PATIENCE_S, Missing, ServerProcess, build_folder, check

LONGEST_LINGER_US = 5000


class PowerCutServer(ServerProcess):
    """Its configuration has `store_dir: "@DIR@/js"`. End it by stop(), kill() or cut(); launch() starts it again.

    `seed` decides what survives. The threads of the server decide which call has which number, so a seed does not repeat a
    run exactly. The store sizes its files by `free_bytes`: small ones make cuts cheap, and fill up sooner. `build` is the build
    folder with the two programs, if `binary` is not in it. A library that `env` preloads sees each call before the journal.
    """

    def __init__(self, binary: str, config: str, seed: int, free_bytes: int = 16 << 20, build: Path | None = None,
                 env: Mapping[str, str] | None = None) -> None:
        self._tools = (build or build_folder(binary)) / "tests/sim"
        self._store = "js/jetstream/pipit"
        self._dice = random.Random(seed)
        library = self._tools / "disk_journal.so"
        check(library.exists(), library, "is not built")
        libraries = f"{(env or {}).get('LD_PRELOAD', '')} {library}".strip()
        preload = {"LD_PRELOAD": libraries, "DISK_STORE": self._store, "DISK_FREE": str(free_bytes)}
        super().__init__(binary, config=config, env={**(env or os.environ), **preload})  # type: ignore[no-untyped-call]

    def _launch(self) -> None:
        super()._launch()  # type: ignore[no-untyped-call]
        self.allow_status(-signal.SIGKILL)  # see fail_at()

    @contextlib.contextmanager
    def _between_calls(self) -> Iterator[IO[bytes]]:
        """Gives the plan of disk_journal.c, which is empty."""
        with (self.folder / "disk.plan").open("ab", buffering=0) as plan:
            fcntl.flock(plan, fcntl.LOCK_EX)
            plan.truncate(0)
            yield plan

    def fail_at(self, call: int) -> None:
        """The disk stops in front of the `call`th write, sync or change of a name from now on, counted from 1. The process
        ends up to 5 ms later, and its clients are closed. Before launch() this strikes the start. cut() has to follow.
        """
        with self._between_calls() as plan:
            plan.write(struct.pack("qq", call, self._dice.randrange(LONGEST_LINGER_US)))

    def is_off(self) -> bool:
        return self.process.poll() is not None

    def await_ready_or_off(self) -> None:
        """For a start that fail_at() may strike."""
        try:
            self.ready()
        except Missing:
            self.process.wait(PATIENCE_S)

    def check_store(self, *options: str) -> str:
        """Runs `pipit check` on the simulated machine, while the server is down. Returns its output if it fails."""
        done = subprocess.run([self._command[0], "check", "js", *options], cwd=self.folder, env=self._popen["env"],
                              capture_output=True, text=True, check=False, timeout=PATIENCE_S)
        return (done.stdout + done.stderr or f"exit status {done.returncode}") if done.returncode else ""

    def kill(self) -> None:
        """Only the process ends. What it has not synced may be lost by a later cut()."""
        with self._between_calls():
            self.process.kill()
            self.process.wait()

    def cut(self, ignores_syncs: bool = False) -> None:
        """Ends the process, unless fail_at() has, and leaves in the store what survives a power cut. `ignores_syncs` plants a
        fault in the disk, which a test has to notice.
        """
        self.kill()
        check(self.process.returncode in (0, -9), "the server has failed:", self.end())
        seed = str(self._dice.getrandbits(63))
        command = [str(self._tools / "power_cut"), "disk.journal", self._store, seed, *["no_sync"] * ignores_syncs]
        subprocess.run(command, cwd=self.folder, check=True)
        (self.folder / "disk.boot").write_text(f"{self._dice.getrandbits(128):036x}\n")
