"""Runs `./dev test` with the newest g++, meson and libraries of conda-forge. Only wslay is this system's."""
import os
import shutil
from pathlib import Path

from server.package.dist.commands import ROOT, run
from tests.support.project_files import copy_project

FOLDER = ROOT / "build/platforms/newest"
TOOLS, TREE = FOLDER / "tools", FOLDER / "tree"
PACKAGES = ("gxx gcc meson ninja cmake pkg-config libuv simdjson xxhash lz4-c snappy zlib libxcrypt libmd openssl libsodium "
            "doctest")


def build() -> list[str | Path]:
    """Also runs the tests. Returns the command that runs the broker."""
    if not shutil.which("micromamba"):
        raise FileNotFoundError("micromamba is needed to fetch the newest tools")
    if not TOOLS.exists():
        run("micromamba", "create", "--yes", "--quiet", "--prefix", TOOLS, "--channel", "conda-forge", *PACKAGES.split())
    shutil.copytree("/usr/include/wslay", TOOLS / "include/wslay", dirs_exist_ok=True)
    for library in Path("/usr/lib/x86_64-linux-gnu").glob("libwslay.so*"):
        shutil.copy(library, TOOLS / "lib")
    copy_project(ROOT, TREE)
    run("env", f"PATH={TOOLS}/bin:{os.environ['PATH']}", "CC=gcc", "CXX=g++", f"CMAKE_PREFIX_PATH={TOOLS}",
        f"PKG_CONFIG_PATH={TOOLS}/lib/pkgconfig", f"LDFLAGS=-Wl,-rpath,{TOOLS}/lib", TREE / "dev", "test")
    return [TREE / "build/quick/pipit"]
