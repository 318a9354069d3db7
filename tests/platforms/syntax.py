#!/usr/bin/env python3
"""Lets a compiler check the library and the broker without generating code, which takes half the time.

    syntax.py BUILD_ROOT [CLANG ARGUMENT...]

BUILD_ROOT is a configured unity build whose generated headers exist. Without CLANG its own commands are used. With
it, only their definitions and include paths are. Exit status 1 if a file has an error.
"""
import json
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

PRODUCT = re.compile(r"(protocol|transport|jetstream|server)/|pipit\.p/")
STANDARD_HEADERS = Path(__file__).resolve().parents[2] / "server/pch/standard.h"


def main(build: Path, clang: list[str]) -> int:
    units = [unit for unit in json.loads((build / "compile_commands.json").read_text())
             if PRODUCT.match(unit["output"])]
    failed = 0
    with tempfile.TemporaryDirectory(prefix="pipit-syntax-") as folder:
        precompiled: dict[tuple[str, ...], str] = {}  # by the definitions, which may change the standard headers
        for unit in units:
            command = shlex.split(unit["command"].partition(" -MD ")[0])
            if clang:
                defined = tuple(word for word in command if word.startswith(("-D", "--std=")))
                if defined not in precompiled:
                    precompiled[defined] = f"{folder}/{len(precompiled)}.pch"
                    subprocess.run([*clang, *defined, "-fpch-instantiate-templates", "-x", "c++-header",
                                    STANDARD_HEADERS, "-o", precompiled[defined]], check=True)
                command = [*clang, *defined, "-include-pch", precompiled[defined],
                           *(word for word in command if word.startswith("-I"))]
            failed += subprocess.run([*command, "-fsyntax-only", unit["file"]], cwd=build, check=False).returncode != 0
    print(f"{len(units)} units, {failed} with errors")
    return 1 if failed or not units else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), sys.argv[2:]))
