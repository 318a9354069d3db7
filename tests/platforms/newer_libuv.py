"""Builds the libuv of Debian 13 as a shared library, which the tests load in place of this system's.

    python3 -m tests.platforms.newer_libuv FOLDER
"""
import shutil
import sys
from pathlib import Path

from server.package.dist import debian_archive
from server.package.dist.commands import run
from server.package.dist.libraries import libuv


def build(folder: Path) -> None:
    source = folder / "source"
    shutil.rmtree(source, ignore_errors=True)
    debian_archive.unpack_source("libuv1", source)
    files = sorted(path for pattern in libuv("linux").files.split() for path in source.glob(pattern))
    run("cc", "-shared", "-fPIC", "-w", "-D_GNU_SOURCE", "-D_FILE_OFFSET_BITS=64", "-Iinclude", "-Isrc", "-Wl,-soname,libuv.so.1",
        "-o", folder / "libuv.so.1", *(file.relative_to(source) for file in files), "-pthread", "-ldl", cwd=source)


if __name__ == "__main__":
    build(Path(sys.argv[1]).resolve())
