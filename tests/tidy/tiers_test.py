#!/usr/bin/env python3
"""Proves that each test belongs to a tier, and that a landing runs none twice.

    tiers_test.py BUILD_FOLDER      the optimised one of `./dev check`
"""
import os
import sys
from collections import Counter
from pathlib import Path

from tests.support.project_files import project_files
from tests.support.server_process import Skipped, equal, tap
from tests.tidy.matching import sources
from tests.tidy.tiers import DEEP, LANDING, introspect, tests_of

ROOT = Path(__file__).resolve().parents[2]
PLAIN = Path(sys.argv[1]).resolve()
ASAN = PLAIN.with_name("asan")
FOLDERS = {"quick": ASAN, "asan": ASAN}
# These start tests by the names of their files: for other systems, as root, or at sizes that take hours.
STARTERS = ("dev", "tests/platforms/targets.py", "tests/platforms/windows_broker.py", "tests/windows/meson.build",
            "tests/jetstream/store/meson.build", "tests/torture/parts.py")


def run_by(steps):
    if PLAIN.name != "plain" or not ASAN.is_dir():
        raise Skipped("it needs the build folders of ./dev check")
    return [test for name, step in steps.items() if name != "tsan" for test in tests_of(step, FOLDERS.get(name, PLAIN))]


def each_test_has_a_tier():
    names = {test["name"] for test in run_by(LANDING | DEEP)}
    equal([test["name"] for test in introspect(PLAIN, "tests") if test["name"] not in names], [])


def a_landing_runs_each_test_once():
    equal([name for name, times in Counter(test["name"] for test in run_by(LANDING)).items() if times > 1], [])


def each_file_of_tests_is_run():
    paths = [word for test in run_by(LANDING | DEEP) for word in test["cmd"]]
    paths += [path for target in introspect(PLAIN, "targets") for path in sources(target)]
    used = {os.path.relpath(path, ROOT) for path in paths if os.path.isabs(path)}
    used.add("tests/mqtt/stepwise_test.py")  # by paho_test.py
    named = "".join((ROOT / name).read_text() for name in STARTERS)
    files = project_files(ROOT, "tests/", ("_test.py", ".test.mjs", "_test.cc", "_test.c"))
    equal([name for name in files if name not in used and Path(name).name not in named
           and not (name.startswith("tests/windows/") and f"'{name[6:].removesuffix('_test.cc')}'" in named)], [])


tap([("each test belongs to a tier", each_test_has_a_tier),
     ("a landing runs each test once", a_landing_runs_each_test_once),
     ("each file of tests is run", each_file_of_tests_is_run)])
