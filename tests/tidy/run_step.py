"""One step of `./dev`: builds what its tests need, and then runs them, the longest first.

Writes the results to build/steps/STEP.json, and the step's times to STEP.times. tally.py reports both. The exit status
says only whether the tests could be run.
"""
import argparse
import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.tidy.matching import tests_matching
from tests.tidy.progress import LOGS, UNLISTED, Phase, progress_line, usual
from tests.tidy.run_tests import Runner, slots_of
from tests.tidy.tiers import STEPS, Entry, introspect, tests_of
from tests.torture.parts import tests_of_part

SHOW_EVERY_S = 10
COMPILED = re.compile(r"^\[\d+/\d+\] Compiling .* object (.*\.o)$", re.MULTILINE)


class StepRun:
    def __init__(self, name: str, build: Path, tests: list[Entry], jobs: int) -> None:
        self.name, self.build = name, build
        self.runner = Runner(build, jobs, has_tools="TOOLS_INSTALLED" in os.environ)
        seconds = usual("tests", build)
        self.tests = sorted(tests, key=lambda test: (-seconds.get(test["name"], 0), -test["timeout"]))
        self.testing = Phase({test["name"]: seconds.get(test["name"], UNLISTED) * slots_of(test) / self.runner.slots
                              for test in tests})
        needed = {target for test in tests for target in test["depends"]}
        self.targets = [os.path.relpath(target["filename"][0], build) for target in introspect(build, "targets")
                        if target["id"] in needed]
        self.ninja = ["ninja", "-C", str(build), "-j", str(jobs), "-k", "0", *self.targets]
        planned = subprocess.run([*self.ninja, "-n"], capture_output=True, text=True, check=False).stdout
        seconds = usual("objects", build)
        self.building = Phase({path: seconds.get(path, UNLISTED) / jobs for path in COMPILED.findall(planned)}
                              if self.targets else {})
        self.times: dict[str, float] = {"cores": jobs}
        self.began = self.shown = time.monotonic()

    @contextmanager
    def timed(self, what: str) -> Iterator[None]:
        self.began, before = time.monotonic(), sum(os.times()[:4])
        try:
            yield
        finally:
            self.times |= {f"{what} wall": time.monotonic() - self.began, f"{what} cpu": sum(os.times()[:4]) - before}
            (LOGS / f"{self.name}.times").write_text(json.dumps(self.times))

    def show(self, line: str, phase: Phase, part: str) -> None:
        print(line, flush=True)
        phase.finish(part)
        phase.spent = time.monotonic() - self.began
        if time.monotonic() - self.shown >= SHOW_EVERY_S:
            print(progress_line(self.building, self.testing), flush=True)
            self.shown = time.monotonic()

    def run_build(self) -> bool:
        if not self.targets:  # ninja would build everything
            return True
        cache_log = LOGS / f"{self.name}.ccache"
        cache_log.write_text("")
        with self.timed("build"), subprocess.Popen(self.ninja, stdout=subprocess.PIPE, text=True, errors="replace",
                                                   env={**os.environ, "CCACHE_STATSLOG": str(cache_log)}) as ninja:
            for line in ninja.stdout or ():
                self.show(line.rstrip("\n"), self.building, "".join(COMPILED.findall(line)))
            outcomes = cache_log.read_text().split()
            self.times |= {"hits": sum(word.endswith("_cache_hit") for word in outcomes),
                           "misses": outcomes.count("cache_miss")}
        return ninja.returncode == 0

    def run_tests(self) -> None:
        with self.timed("tests"), (LOGS / f"{self.name}.json").open("w") as log:
            for number, test in enumerate(self.runner.run(self.tests), 1):
                print(json.dumps(test), file=log, flush=True)
                self.show(f"{number:4}/{len(self.tests)} {test['result']:7} {test['duration']:6.1f} s,"
                          f" CPU {test['cpu']:6.1f} s  {test['name']}", self.testing, test["name"])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("step", help="a step of tiers.py, or a part of tests/torture/parts.py")
    parser.add_argument("build", type=Path)
    parser.add_argument("patterns", nargs="*", help="run the matching tests in place of the step's own")
    parser.add_argument("--jobs", type=int, required=True, help="compilers at once; also the cores for tests")
    parser.add_argument("--repeat", type=int, default=1)
    parser.add_argument("--preload", help="a library for the tests' processes")
    given = parser.parse_intermixed_args()
    build = given.build.resolve()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the running tests are ended
    LOGS.mkdir(parents=True, exist_ok=True)
    if given.patterns:
        tests = tests_matching(build, given.patterns)
    else:
        tests = tests_of(STEPS[given.step], build) if given.step in STEPS else tests_of_part(given.step, build)
    if not tests:
        print(f"No test matches. `meson test -C {given.build} --list` prints all names.", file=sys.stderr)
        return 1
    if given.preload:
        tests = [test | {"env": {"LD_PRELOAD": given.preload} | test["env"]} for test in tests]
    run = StepRun(given.step, build, tests * given.repeat, given.jobs)
    if not run.run_build():
        return 1
    run.run_tests()
    return 0


if __name__ == "__main__":
    sys.exit(main())
