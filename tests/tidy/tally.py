#!/usr/bin/env python3
"""Adds up the logs of run_step.py: prints where the time went, repeats what failures said, and ends with
"N passed, N failed".

    tally.py [BROKEN_STEP...] -- TESTLOG...

A test that speaks TAP counts with each of its points and a doctest executable with each of its
cases; any other counts as one. A step that broke, a log that is missing and a test that failed
without saying where count as a failure each: nothing that did not run can pass.
"""
import json
import re
import sys
from collections import Counter
from pathlib import Path

from tests.tidy.skips import DOCTEST_SKIP, skip_reasons

DOCTEST = re.compile(r"test cases:\s*(\d+)\s*\|\s*(\d+) passed\s*\|\s*(\d+) failed")
TAP_POINT = re.compile(r"^(not )?ok\b[^#\n]*(#\s*(?:skip|todo)\b)?", re.IGNORECASE | re.MULTILINE)
TAP_PLAN = re.compile(r"^1\.\.\d+", re.MULTILINE)
# A failed point, at any depth, and its diagnostics: comments, or lines that are indented further.
TAP_FAILURE = re.compile(r"^( *)not ok\b.*(?:\n\1(?:#|[ \t]).*)*", re.IGNORECASE | re.MULTILINE)
# A plan, or a passed point with the YAML block that Node prints below it.
TAP_PLAN_OR_PASS = re.compile(r"^(?: *1\.\.\d|ok\b| +ok \d).*(?:\n +---(?:\n .*)*?\n +\.\.\.$)?",
                              re.IGNORECASE | re.MULTILINE)
TAIL_LINES = 40
DEAREST = 20


def count(test):
    """(passed, failed, skipped) of one line of a log."""
    result, output = test["result"], test.get("stdout", "")
    good = result in ("OK", "EXPECTEDFAIL")
    if result == "SKIP":
        return 0, 0, len(skip_reasons(result, output))
    passed = failed = skipped = 0
    cases = DOCTEST.findall(output)
    if cases:
        skipped = len(DOCTEST_SKIP.findall(output))
        passed = sum(int(case[1]) for case in cases) - skipped
        failed = sum(int(case[2]) for case in cases)
    elif TAP_PLAN.search(output):
        for bad, directive in TAP_POINT.findall(output):
            if directive:
                skipped += 1
            elif bad:
                failed += 1
            else:
                passed += 1
    elif good:
        passed = 1
    if not good and failed == 0:
        failed = 1
    return passed, failed, skipped


def last_words(test):
    """What a test that failed said of it: its failed points, each after what it printed since the point before;
    else the end of its output.
    """
    output = test.get("stdout", "")
    said = []
    if TAP_PLAN.search(output):
        start = 0
        for failure in TAP_FAILURE.finditer(output):
            before = TAP_PLAN_OR_PASS.split(output[start:failure.start()])[-1]
            said += before.strip("\n").splitlines()[-TAIL_LINES:] + failure[0].splitlines()[:TAIL_LINES]
            start = failure.end()
    else:
        said += output.splitlines()[-TAIL_LINES:]
    return said + test.get("stderr", "").splitlines()[-TAIL_LINES:]


def tally(broken, logs):
    """(passed, failed, skipped, what failed and what it said)."""
    passed = skipped = 0
    failed = len(broken)
    what = [f"step {step}" for step in broken]
    for log in logs:
        tests = []
        if log.is_file():
            tests = [json.loads(line) for line in log.read_text().splitlines()]
        if not tests:
            failed += 1
            what.append(f"{log}: no test ran")
        for test in tests:
            counts = count(test)
            passed, failed, skipped = (a + b for a, b in zip((passed, failed, skipped), counts))
            if counts[1]:
                what.append(f"{log.stem}: {test['name']}: {counts[1]} failed")
                what += ["    " + line for line in last_words(test)]
    return passed, failed, skipped, what


def time_table(logs):
    """Lines with the seconds of the tests that took most CPU time, and of each step."""
    logs = [log for log in logs if log.is_file() and log.with_suffix(".times").is_file()]
    tests = [json.loads(line) for log in logs for line in log.read_text().splitlines()]
    if len(tests) > DEAREST:
        yield "  wall    CPU  the tests with the most CPU time, in seconds"
        for test in sorted(tests, key=lambda test: -test["cpu"])[:DEAREST]:
            yield f"{test['duration']:6.0f} {test['cpu']:6.0f}  {test['name']}"
        yield ""
    columns = ["build wall", "build cpu", "hits", "misses", "tests wall", "tests cpu", "idle"]
    rows = {log.stem: Counter(json.loads(log.with_suffix(".times").read_text())) for log in logs}
    for row in rows.values():
        row["idle"] = max(row["cores"] * (row["build wall"] + row["tests wall"]) - row["build cpu"] - row["tests cpu"], 0)
    if len(rows) > 1:
        rows["sum"] = sum(rows.values(), Counter())
    yield f"{'step':14}" + "".join(f"{name:>11}" for name in columns) + "   (seconds; hits and misses of ccache)"
    for step, row in rows.items():
        yield f"{step:14}" + "".join(f"{row[name]:11.0f}" for name in columns)


def skip_table(logs):
    """One line for each reason to skip, the most frequent first."""
    tests = [json.loads(line) for log in logs if log.is_file() for line in log.read_text().splitlines()]
    reasons = Counter(reason for test in tests for reason in skip_reasons(test["result"], test.get("stdout", "")))
    return [f"{times:6}  {reason}" for reason, times in reasons.most_common()]


def main(arguments):
    split = arguments.index("--")
    logs = [Path(log) for log in arguments[split + 1:]]
    passed, failed, skipped, what = tally(arguments[:split], logs)
    print("", *time_table(logs), "", sep="\n")
    for line in what:
        print(line)
    if skipped:
        print(f"{skipped} skipped:", *skip_table(logs), sep="\n")
    print(f"{passed} passed, {failed} failed")
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
