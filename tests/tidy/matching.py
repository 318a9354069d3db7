#!/usr/bin/env python3
"""Finds the tests whose name or file matches a pattern.

    python3 -m tests.tidy.matching BUILD_FOLDER PATTERN

prints what they need beyond the build of `./dev test`: "nothing", "programs" such as browsers and other servers, or
"release", an optimised build. It prints "unknown" if no test of this folder matches.

The pattern is any part of a name or path, in upper or lower case, and may have the wildcards * and ?. The files of a
test are those below tests/ in its command, and the sources of its executable.
"""
import os
import re
import sys
from collections.abc import Iterator
from fnmatch import fnmatchcase
from pathlib import Path

from tests.tidy.tiers import COMPILING, LANDING, WEIGHING, Entry, introspect, suites_of


def sources(target: Entry) -> Iterator[str]:
    for group in target["target_sources"]:
        yield from group.get("sources", ())
        for generated in group.get("generated_sources", ()):
            if "-unity" in generated:
                yield from re.findall(r"#include<(.*)>", Path(generated).read_text())


def matching(tests: list[Entry], targets: list[Entry], root: Path, pattern: str) -> list[str]:
    built = {path: target for target in targets for path in target["filename"]}
    names = []
    for test in tests:
        paths = [*test["cmd"], *(sources(built[test["cmd"][0]]) if test["cmd"][0] in built else ())]
        files = [os.path.relpath(path, root) for path in paths if os.path.isabs(path)]
        texts = [test["name"], *(path for path in files if path.startswith("tests/"))]
        is_bench = any(suite.endswith(":bench") for suite in test["suite"])
        if not is_bench and any(fnmatchcase(text.lower(), f"*{pattern.lower()}*") for text in texts):
            names.append(test["name"])
    return sorted(set(names))


def tests_matching(build: Path, patterns: list[str]) -> list[Entry]:
    tests, targets = introspect(build, "tests"), introspect(build, "targets")
    names = {name for pattern in patterns for name in matching(tests, targets, Path(__file__).resolve().parents[2], pattern)}
    return [test for test in tests if test["name"] in names and "release" not in suites_of(test)]


def needs(tests: list[Entry]) -> str:
    if not tests:
        return "unknown"
    if all(LANDING["quick"].wants(suites_of(test)) for test in tests):
        return "nothing"
    return "release" if any(suites_of(test) & (WEIGHING | COMPILING) for test in tests) else "programs"


if __name__ == "__main__":
    print(needs(tests_matching(Path(sys.argv[1]), sys.argv[2:])))
