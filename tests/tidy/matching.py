#!/usr/bin/env python3
"""Prints the arguments, one in each line, by which `meson test` runs the tests whose name or file matches a pattern.

    matching.py BUILD_FOLDER PATTERN [SUITE...]

The pattern is any part of a name or path, in upper or lower case, and may have the wildcards * and ?. The files of a
test are those below tests/ in its command, and the sources of its executable. With suites it fails if a matching test
is in none of them.
"""
import json
import os
import re
import sys
from collections.abc import Iterator
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

Entry = dict[str, Any]  # of meson's introspection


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


def main() -> int:
    build, pattern, *suites = sys.argv[1:]
    tests, targets = (json.loads(Path(build, f"meson-info/intro-{name}.json").read_text())
                      for name in ("tests", "targets"))
    names = matching(tests, targets, Path(__file__).resolve().parents[2], pattern)
    if not names:
        print(f"No test has {pattern!r} in its name or in the path of its files. "
              f"`meson test -C {build} --list` prints all names.", file=sys.stderr)
        return 1
    if suites and any(test["name"] in names and {each.partition(":")[2] for each in test["suite"]}.isdisjoint(suites)
                      for test in tests):
        return 1
    # If the tests need no target, meson would build all of them.
    if not any(test["depends"] for test in tests if test["name"] in names):
        print("--no-rebuild")
    print("\n".join(names))
    return 0


if __name__ == "__main__":
    sys.exit(main())
