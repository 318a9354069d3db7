#!/usr/bin/env python3
"""Runs a test program with the libuv of newer_libuv.py, and makes sure that it loads that one.

    newer_libuv_test.py FOLDER PROGRAM [ARGUMENT...]
"""
import ctypes
import os
import subprocess
import sys
from pathlib import Path

from tests.support.server_process import check

library, command = Path(sys.argv[1], "libuv.so.1"), sys.argv[2:]
if not library.exists():
    print("./dev check builds", library)
    sys.exit(77)
check(ctypes.CDLL(str(library)).uv_version() >= 0x013000, library, "is older than 1.48")
os.environ["LD_LIBRARY_PATH"] = str(library.parent)
check(str(library) in subprocess.run(["ldd", command[0]], capture_output=True, text=True, check=True).stdout)
os.execv(command[0], command)
