#!/usr/bin/env python3
"""The main paths of a message take as many instructions as bench/instructions.json has recorded.

    instructions_test.py PIPIT      a release build

A count that has fallen fails too, because an outdated record would hide the next rise.
"""
import json
import shutil
import sys
from functools import partial

from bench.instructions import PATHS, RECORDED, instructions_each, toolchain
from tests.support.server_process import Skipped, check, tap

PIPIT = sys.argv[1]
TOLERANCE = 0.1  # Timers and the order of threads change a count a little.


def count_is_as_recorded(name: str) -> None:
    recorded = json.loads(RECORDED.read_text(encoding="utf-8"))
    if not shutil.which("valgrind"):
        raise Skipped("valgrind is not installed")
    if toolchain(PIPIT) != recorded["toolchain"]:
        raise Skipped(f"the counts were recorded with {recorded['toolchain']}")
    expected, counted = recorded["counts"][name], instructions_each(PIPIT, name)
    check(abs(counted / expected - 1) <= TOLERANCE, f"{counted} instructions instead of {expected}.",
          f"`./dev bench cores --only count-{name} --profiles FOLDER` shows where they are run,",
          "and `./dev bench cores --record` accepts them.")


if __name__ == "__main__":
    tap([(path.what, partial(count_is_as_recorded, name)) for name, path in PATHS.items()])
