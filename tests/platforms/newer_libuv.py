"""Builds the libuv of Debian 13 as a shared library, which the tests load in place of this system's.

    python3 -m tests.platforms.newer_libuv FOLDER
"""
import sys
from pathlib import Path

from server.package.dist import debian_archive
from server.package.dist.commands import run
from server.package.dist.libraries import LIBUV_ON_POSIX

ON_LINUX = "linux procfs-exepath proctitle random-getrandom random-sysctl-linux"


def build(folder: Path) -> None:
    source = debian_archive.source("libuv1", suite="trixie")
    files = [*sorted(source.glob("src/*.c")), *(source / f"src/unix/{name}.c" for name in f"{LIBUV_ON_POSIX} {ON_LINUX}".split())]
    folder.mkdir(parents=True, exist_ok=True)
    run("cc", "-shared", "-fPIC", "-w", "-D_GNU_SOURCE", "-D_FILE_OFFSET_BITS=64", "-Iinclude", "-Isrc", "-Wl,-soname,libuv.so.1",
        "-o", folder / "libuv.so.1", *(file.relative_to(source) for file in files), "-pthread", "-ldl", cwd=source)


if __name__ == "__main__":
    build(Path(sys.argv[1]).resolve())
