#!/usr/bin/env python3
"""`./dev run` and `./dev build` on a system that is not Debian. The PATH has no dpkg, nproc, sudo or clang, and scripts
stand in for the package manager and the build tools.
"""
import shutil
import subprocess
import tempfile
from functools import partial
from pathlib import Path

from tests.support.server_process import check, equal, tap

ROOT = Path(__file__).resolve().parents[2]
MESON = 'echo "meson $* by $CXX"; mkdir -p "$2"; : >"$2/build.ninja"'
NINJA = r'''printf '#!/bin/sh\necho "broker $*"' >"$2/pipit"; chmod +x "$2/pipit"'''


def dev(command, programs):
    """Returns the exit status and the output."""
    with tempfile.TemporaryDirectory(prefix="pipit-dev-") as name:
        folder = Path(name)
        shutil.copy(ROOT / "dev", folder)
        (folder / "bin").mkdir()
        for program in "cat", "chmod", "dirname", "mkdir":
            (folder / "bin" / program).symlink_to(shutil.which(program))
        for program, script in programs.items():
            (folder / "bin" / program).write_text(f"#!/bin/sh\n{script}\n")
            (folder / "bin" / program).chmod(0o755)
        done = subprocess.run([shutil.which("bash"), folder / "dev", command], env={"PATH": f"{folder}/bin"},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    return done.returncode, done.stdout


def names_the_packages(manager, package):
    """If meson is missing, and if it misses a library."""
    for tools in {}, {"meson": "exit 1"}:
        status, said = dev("run", {manager: "echo was called", **tools})
        equal(status, 1)
        check(any(manager in line and package in line.split() for line in said.splitlines()), said)
        check("was called" not in said, said)


def goes_on_if_they_are_there():
    programs = {"brew": "echo was called", "meson": MESON, "ninja": NINJA}
    status, said = dev("run", programs)
    equal(status, 0)
    check("broker -c docs/examples/quickstart.conf" in said and " by c++\n" in said, said)
    check("werror=true" not in said and "brew" not in said and "was called" not in said, said)
    equal(said.count("http://"), 1)
    equal(dev("build", programs)[0], 0)


def only_the_demo_needs_npm():
    programs = {"meson": MESON, "ninja": NINJA}
    status, said = dev("demo", programs)
    check(status == 1 and "needs Node" in said and "meson" not in said, said)
    status, said = dev("demo", {**programs, "npm": "", "node": "", "meson": MESON + "; mkdir -p docs/examples"})
    check(status == 0 and "+ npm install" in said and "+ exec node docs/examples/demo.mjs" in said, said)


def an_error_of_the_compiler_is_not_blamed_on_packages():
    status, said = dev("run", {"dnf": "", "meson": MESON, "ninja": "exit 1"})
    check(status == 1 and "dnf" not in said and "http://" not in said, said)


tap([*((f"names the packages for {manager}", partial(names_the_packages, manager, package)) for manager, package in
       [("apt-get", "libuv1-dev"), ("dnf", "libuv-devel"), ("apk", "libuv-dev"), ("brew", "libuv")]),
     ("goes on if they are there", goes_on_if_they_are_there),
     ("only the demo needs npm", only_the_demo_needs_npm),
     ("an error of the compiler is not blamed on packages", an_error_of_the_compiler_is_not_blamed_on_packages)])
