"""Runs tests that meson has defined, several at once, and measures the CPU time of each. `meson test` can neither
measure that, nor give a busy test more room than one that waits.
"""
import os
import re
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import suppress
from pathlib import Path

from tests.tidy.skips import unaccepted_skips
from tests.tidy.tally import DOCTEST, TAP_POINT
from tests.tidy.tiers import COMPILING, WEIGHING, Entry, suites_of

SLOTS_PER_CORE = 3  # most tests wait for much of their time
BUSY = {"unit", "quick", "sim", *WEIGHING}
WHOLE_CORE = {"interop", *COMPILING}  # a starved browser misses the expiry of its tokens
TIMEOUT_FACTOR = 8  # limits only end what hangs: a sanitizer or a busy machine may take its time
GRACE_S = 5  # between SIGTERM, on which doctest names the hanging case, and SIGKILL
EXIT_SKIPPED = 77


def slots_of(test: Entry) -> int:
    suites = suites_of(test)
    return SLOTS_PER_CORE if suites & WHOLE_CORE else 2 if suites & BUSY else 1


def result_of(status: int, protocol: str, output: str) -> str:
    if status != 0:
        return "SKIP" if status == EXIT_SKIPPED else "FAIL"
    if protocol != "tap":
        # A doctest program that exits early has printed its banner, but no summary.
        return "FAIL" if "[doctest]" in output and not DOCTEST.search(output) else "OK"
    points = TAP_POINT.findall(output)
    plan = re.search(r"^1\.\.(\d+)( *# *skip)?", output, re.MULTILINE | re.IGNORECASE)
    is_whole = plan and int(plan[1]) == len(points) and (points or plan[2])
    if not is_whole or re.search(r"^Bail out!", output, re.MULTILINE) or any(bad for bad, _ in points):
        return "FAIL"
    return "SKIP" if all(directive for _, directive in points) else "OK"


def end_group(pid: int, how: signal.Signals = signal.SIGKILL) -> None:
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(pid, how)


class Runner:
    """Each test runs in a process group of its own, which ends with it. With `has_tools`, only the skips that skips.py
    accepts can pass.
    """

    def __init__(self, build: Path, cores: int, has_tools: bool = False) -> None:
        self.has_tools = has_tools
        self.build = build
        self.slots = SLOTS_PER_CORE * cores
        self._groups: set[int] = set()

    def _run_one(self, test: Entry) -> Entry:
        # glibc then fills allocated and freed memory with a pattern.
        environment = {"MALLOC_PERTURB_": "165", **os.environ, **test["env"]}
        began, limit = time.monotonic(), test["timeout"] * TIMEOUT_FACTOR
        with tempfile.TemporaryFile() as out, tempfile.TemporaryFile() as err, tempfile.TemporaryDirectory() as state:
            # A broker without a store_dir must not write to the user's state folder.
            environment["STATE_DIRECTORY"] = state
            process = subprocess.Popen(test["cmd"], cwd=test["workdir"] or self.build, env=environment,
                                       stdin=subprocess.DEVNULL, stdout=out, stderr=err, start_new_session=True)
            self._groups.add(process.pid)
            alarms = [threading.Timer(limit, end_group, [process.pid, signal.SIGTERM]),
                      threading.Timer(limit + GRACE_S, end_group, [process.pid])]
            for alarm in alarms:
                alarm.start()
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
            for alarm in alarms:
                alarm.cancel()
            end_group(process.pid)
            self._groups.discard(process.pid)
            out.seek(0)
            err.seek(0)
            stdout, stderr = (file.read().decode(errors="replace") for file in (out, err))
        duration = time.monotonic() - began
        if process.returncode not in (0, EXIT_SKIPPED):
            stderr += f"\nexit status {process.returncode}\n"
        result = "TIMEOUT" if duration >= limit else result_of(process.returncode, test["protocol"], stdout)
        if self.has_tools and (reasons := unaccepted_skips(result, stdout)):
            result = "FAIL"
            stderr += "".join(f"\ntests/tidy/skips.py does not accept this skip: {reason}" for reason in reasons)
        return {"name": test["name"], "result": result, "duration": duration, "cpu": usage.ru_utime + usage.ru_stime,
                "stdout": stdout, "stderr": stderr}

    def run(self, tests: list[Entry]) -> Iterator[Entry]:
        """Starts the tests in their order, and yields their results as they end."""
        ahead = tests[::-1]
        running: dict[Future[Entry], int] = {}
        with ThreadPoolExecutor(self.slots) as threads:
            try:
                while ahead or running:
                    while ahead and sum(running.values()) + slots_of(ahead[-1]) <= self.slots:
                        test = ahead.pop()
                        running[threads.submit(self._run_one, test)] = slots_of(test)
                    for ended in wait(running, return_when=FIRST_COMPLETED).done:
                        del running[ended]
                        yield ended.result()
            finally:
                for pid in list(self._groups):
                    end_group(pid)
