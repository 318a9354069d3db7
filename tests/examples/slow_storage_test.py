#!/usr/bin/env python3
"""Proves that the worker thread of docs/examples/slow_storage.cc writes every row, in order.

    slow_storage_test.py PROGRAM
"""
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.support.server_process import equal, tap


def writes_all_rows():
    with tempfile.TemporaryDirectory(prefix="pipit-rows-") as folder:
        subprocess.run([Path(sys.argv[1]).resolve()], cwd=folder, timeout=60, check=True)
        equal((Path(folder) / "rows.txt").read_text().splitlines(), [f"row {n}" for n in range(1, 101)])


if __name__ == "__main__":
    tap([("the worker writes all rows", writes_all_rows)])
