"""Runs the steps of `./dev platforms`, and logs their results as meson does, so that tally.py can add them up."""
import json
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

from server.package.dist.commands import ROOT
from tests.tidy import tally
from tests.tidy.run_tests import result_of

LOG = ROOT / "build/platforms/logs/testlog.json"
LONGEST_TEST_S = 3600  # ends what hangs

Result = TypeVar("Result")


class Report:
    def __init__(self) -> None:
        LOG.parent.mkdir(parents=True, exist_ok=True)
        LOG.write_text("")

    def step(self, name: str, action: Callable[[], Result]) -> Result | None:
        """Counts as one test, which fails if a command of `action` does. Then the result is None."""
        print(f"\n== {name}", flush=True)
        try:
            result = action()
        except (subprocess.CalledProcessError, OSError) as failure:
            self._log(name, "FAIL", str(failure))
            return None
        self._log(name, "OK", "")
        return result

    def test(self, name: str, *command: str | Path) -> None:
        """Counts with each of its cases."""
        done = subprocess.run(["timeout", str(LONGEST_TEST_S), *command], cwd=ROOT, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace",
                              check=False)
        protocol = "tap" if tally.TAP_PLAN.search(done.stdout) or "TAP version" in done.stdout else "exitcode"
        self._log(name, result_of(done.returncode, protocol, done.stdout), done.stdout)

    def finish(self) -> int:
        """Prints the failures and the sum. Returns the exit status."""
        return int(tally.main(["--", str(LOG)]))

    @staticmethod
    def _log(name: str, result: str, output: str) -> None:
        entry = {"name": name, "result": result, "stdout": output}
        with LOG.open("a") as log:
            print(json.dumps(entry), file=log)
        passed, failed, _ = tally.count(entry)
        print(f"{name}: {passed} passed, {failed} failed", flush=True)
