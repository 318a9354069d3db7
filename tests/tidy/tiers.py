"""Which tests each step of `./dev` runs. The suites in the meson files decide: docs/TESTING.md has the two tiers."""
import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Entry = dict[str, Any]  # a test or a target, as meson's introspection describes it
Suites = set[str]

COMPILING = {"tidy", "install"}  # these tests run compilers, so no other test runs beside them
WEIGHING = {"torture", "abuse"}  # these tests weigh processes, or need the speed of an optimised build


def introspect(build: Path, what: str) -> list[Entry]:
    entries: list[Entry] = json.loads((build / f"meson-info/intro-{what}.json").read_text(encoding="utf-8"))
    return entries


def suites_of(test: Entry) -> Suites:
    return {suite.partition(":")[2] for suite in test["suite"]}


@dataclass(frozen=True)
class Step:
    wants: Callable[[Suites], object]
    # True: only the tests that `quick` runs under the sanitizers. False: only the others.
    of_quick: bool | None = None
    folder_of_tests: str | None = None  # all tests of this folder, too


LANDING = {
    "quick": Step(lambda suites: suites & {"unit", "quick"} and "deep" not in suites),
    "lint": Step(lambda suites: "tidy" in suites and "deep" not in suites),
    "install": Step(lambda suites: "install" in suites and "deep" not in suites),
    "plain": Step(lambda suites: not suites & {"deep", *COMPILING}, of_quick=False),
}
DEEP = {
    "asan": Step(lambda suites: not suites & {"interop", "release", *WEIGHING, *COMPILING}),
    "tsan": Step(lambda suites: "threads" in suites, folder_of_tests="/tests/leaf/"),
    "optimised": Step(lambda _: True, of_quick=True),
    "variants": Step(lambda suites: "deep" in suites and not suites & {"release", "slow_disk", *COMPILING}),
    "slow_disk": Step(lambda suites: "slow_disk" in suites),
    "debian_server": Step(lambda suites: "genuine" in suites),
    "release": Step(lambda suites: "release" in suites),
    "tree": Step(lambda suites: "deep" in suites and suites & COMPILING),
}
STEPS = LANDING | DEEP


def tests_of(step: Step, build: Path) -> list[Entry]:
    """A step with `of_quick` needs the build folder `asan` beside `build`, which has to be set up but not built."""
    tests = [test for test in introspect(build, "tests") if step.wants(suites_of(test))
             or step.folder_of_tests and any(step.folder_of_tests in word for word in test["cmd"])]
    if step.of_quick is None:
        return tests
    quick = {test["name"] for test in tests_of(LANDING["quick"], build.with_name("asan"))}
    return [test for test in tests if (test["name"] in quick) == step.of_quick]
