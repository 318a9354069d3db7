#!/usr/bin/env python3
"""Checks that docs/DIFFERENCES.md or tests/differences.md has a row for each difference that differential_test.py accepts.

    accepted_test.py ROOT
"""
import sys
from pathlib import Path

from tests.jetstream.api.accepted import ACCEPTED, LOST_ADVISORY
from tests.support.server_process import tap

LISTS = "docs/DIFFERENCES.md", "tests/differences.md"
TEXT = " ".join(word for name in LISTS for word in (Path(sys.argv[1]) / name).read_text().split())


def stands(entry):
    row = f"| {entry.what} | {entry.genuine} | {entry.pipit} |"
    assert row in TEXT, f"in none of {LISTS}: {row}"


tap([(entry.what, lambda entry=entry: stands(entry)) for entry in (*ACCEPTED, LOST_ADVISORY)])
