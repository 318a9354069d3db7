#!/usr/bin/env python3
"""Proves that tally.py counts what passed and what failed, and that nothing else counts as passed."""
import json
import tempfile
import unittest
from pathlib import Path

from tally import count, last_words, skip_reasons, skip_table, tally


def ran(result, stdout=""):
    return {"name": "a test", "result": result, "stdout": stdout}


CASES = "[doctest] test cases:  31 |  29 passed |  2 failed | 1 skipped\n[doctest] assertions: 9 | 9 passed | 0 failed |\n"
POINTS = "TAP version 13\nok 1 - one\n  ---\n  ...\nnot ok 2 - two # 3\nok 3 - three # SKIP not here\n1..3\n"


class Tally(unittest.TestCase):
    def test_a_plain_test_counts_as_one(self):
        self.assertEqual(count(ran("OK", "any output")), (1, 0, 0))
        self.assertEqual(count(ran("FAIL")), (0, 1, 0))
        self.assertEqual(count(ran("TIMEOUT")), (0, 1, 0))
        self.assertEqual(count(ran("SKIP")), (0, 0, 1))

    def test_doctest_and_tap_count_what_is_in_them(self):
        self.assertEqual(count(ran("FAIL", CASES)), (29, 2, 0))
        self.assertEqual(count(ran("FAIL", POINTS)), (1, 1, 1))

    def test_a_doctest_case_can_skip_itself(self):
        test = ran("FAIL", "a_test.cc:12: MESSAGE: skipped: no mount\n" + CASES)
        self.assertEqual(count(test), (28, 2, 1))
        self.assertEqual(skip_reasons(test["result"], test["stdout"]), ["no mount"])

    def test_a_crash_after_all_cases_passed_is_a_failure(self):
        self.assertEqual(count(ran("FAIL", CASES.replace("2 failed", "0 failed"))), (29, 1, 0))
        self.assertEqual(count(ran("ERROR", "ok 1 - one\n1..2\n")), (1, 1, 0))

    def test_logs_and_broken_steps_add_up(self):
        with tempfile.TemporaryDirectory() as folder:
            log = Path(folder, "debug", "meson-logs", "testlog.json")
            log.parent.mkdir(parents=True)
            log.write_text(json.dumps(ran("OK")) + "\n" + json.dumps(ran("FAIL", CASES)) + "\n")
            self.assertEqual(tally([], [log])[:3], (30, 2, 0))
            self.assertEqual(tally(["release"], [log])[:3], (30, 3, 0))

    def test_what_a_failure_said_is_repeated(self):
        points = "ok 1 - one\nnot ok 2 - two\n# wanted 1\n# got 2\nok 3 - three\n1..3\n"
        self.assertEqual(last_words(ran("FAIL", points)), ["not ok 2 - two", "# wanted 1", "# got 2"])
        self.assertEqual(last_words(ran("FAIL", "a\nb\n") | {"stderr": "c\n"}), ["a", "b", "c"])
        self.assertEqual(len(last_words(ran("FAIL", "line\n" * 1000))), 40)

    def test_what_a_failure_said_before_its_point_is_repeated(self):
        self.assertEqual(last_words(ran("FAIL", "1..1\n# wanted 1\ngot 2\nnot ok 1 - one\n")),
                         ["# wanted 1", "got 2", "not ok 1 - one"])
        points = "1..3\n# well\nok 1 - one\n# before\nnot ok 2 - two\n# between\nnot ok 3 - three\n"
        self.assertEqual(last_words(ran("FAIL", points)), ["# before", "not ok 2 - two", "# between", "not ok 3 - three"])

    def test_a_traceback_is_not_mistaken_for_a_passed_subtest(self):
        lines = ["Traceback", "    ok, why = judge()", "ValueError", "not ok 1 - one"]
        self.assertEqual(last_words(ran("FAIL", "\n".join(["1..1", *lines]))), lines)

    def test_an_early_subtest_of_a_long_suite_is_reported(self):
        passes = "    ok 1 - fine\n      ---\n      duration_ms: 1\n      ...\n" * 20
        failure = ["    not ok 2 - early", "      ---", "      error: 'wanted 1'", "      ..."]
        said = last_words(ran("FAIL", passes + "\n".join(failure) + "\n" + passes + "    1..41\nnot ok 1 - suite\n1..1\n"))
        self.assertEqual(said, failure + ["not ok 1 - suite"])

    def test_skips_are_grouped_by_reason(self):
        tests = [ran("SKIP", "no library\n"), ran("FAIL", POINTS), ran("SKIP", "1..0 # skip not here: a detail\n")]
        with tempfile.TemporaryDirectory() as folder:
            log = Path(folder, "testlog.json")
            log.write_text("".join(json.dumps(test) + "\n" for test in tests))
            self.assertEqual(skip_table([log]), ["     2  not here", "     1  no library"])

    def test_a_log_without_tests_is_a_failure(self):
        with tempfile.TemporaryDirectory() as folder:
            missing = Path(folder, "debug", "meson-logs", "testlog.json")
            self.assertEqual(tally([], [missing])[:3], (0, 1, 0))
            missing.parent.mkdir(parents=True)
            missing.write_text("")
            self.assertEqual(tally([], [missing])[:3], (0, 1, 0))


if __name__ == "__main__":
    unittest.main()
