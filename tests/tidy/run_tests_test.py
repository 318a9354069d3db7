#!/usr/bin/env python3
"""Proves that the runner calls no failure a success, ends what hangs, and keeps to its slots."""
import sys
import tempfile
import unittest
from pathlib import Path

from tests.tidy.run_tests import Runner


def entry(script, protocol="tap", suite="fast", timeout=60):
    return {"name": script, "cmd": ["sh", "-c", script], "env": {"GIVEN": "yes"}, "workdir": None, "timeout": timeout,
            "protocol": protocol, "suite": [f"pipit:{suite}"]}


class TheRunner(unittest.TestCase):
    def run_all(self, tests, has_tools=False):
        with tempfile.TemporaryDirectory() as folder:
            return {result["name"]: result for result in Runner(Path(folder), 1, has_tools).run(tests)}

    def test_results(self):
        cases = [(entry("test $GIVEN = yes", "exitcode"), "OK"),
                 (entry("exit 1", "exitcode"), "FAIL"),
                 (entry("kill -SEGV $$", "exitcode"), "FAIL"),
                 (entry("exit 77", "exitcode"), "SKIP"),
                 (entry("echo 1..2; echo ok 1; echo 'ok 2 # SKIP why'"), "OK"),
                 (entry("echo ok 1; echo 1..1"), "OK"),
                 (entry("echo 1..1; echo 'ok 1 # SKIP why'"), "SKIP"),
                 (entry("echo '1..0 # skip why'"), "SKIP"),
                 (entry("echo 1..2; echo ok 1; echo not ok 2"), "FAIL"),
                 (entry("echo 1..2; echo ok 1"), "FAIL"),
                 (entry("echo 1..1; echo ok 1; exit 3"), "FAIL"),
                 (entry("echo ok 1; echo 'Bail out!'"), "FAIL"),
                 (entry("echo ok 1"), "FAIL"),
                 (entry("echo 1..0"), "FAIL"),
                 (entry("echo '[doctest] doctest version'", "exitcode"), "FAIL"),
                 (entry("true"), "FAIL"),
                 (entry("sleep 600", timeout=0.01), "TIMEOUT")]
        results = self.run_all([test for test, _ in cases])
        self.assertEqual({name: result["result"] for name, result in results.items()},
                         {test["name"]: expected for test, expected in cases})

    def test_a_hanging_test_gets_sigterm_before_sigkill(self):
        results = self.run_all([entry("sleep 600", timeout=0.01), entry("trap '' TERM; sleep 600", timeout=0.1)])
        self.assertIn("exit status -15", results["sleep 600"]["stderr"])
        self.assertEqual([result["result"] for result in results.values()], ["TIMEOUT"] * 2)

    def test_a_missing_tool_fails_where_tools_are_installed(self):
        for test, expected in [(entry("echo 1..2; echo ok 1; echo 'ok 2 # SKIP valgrind is not installed'"), "FAIL"),
                               (entry("echo '1..0 # SKIP there is no nats-server'"), "FAIL"),
                               (entry("exit 77", "exitcode"), "FAIL"),
                               (entry("echo '1..0 # SKIP nothing can be mounted here'"), "SKIP")]:
            self.assertEqual(self.run_all([test], has_tools=True)[test["name"]]["result"], expected)

    def test_a_compiler_has_its_core_to_itself(self):
        tests = [entry(f"mkdir alone && sleep 0.05 && rmdir alone # {number}", "exitcode", "install") for number in range(4)]
        self.assertEqual([result["result"] for result in self.run_all(tests).values()], ["OK"] * 4)

    def test_waiting_tests_run_at_once(self):
        tests = [entry(f"touch {name}; until [ -e a -a -e b -a -e c ]; do sleep 0.01; done", "exitcode") for name in "abc"]
        self.assertEqual([result["result"] for result in self.run_all(tests).values()], ["OK"] * 3)

    def test_the_cpu_time_of_children_counts(self):
        script = f"'{sys.executable}' -c 'import time\nwhile time.process_time() < 0.2: pass'; true"
        self.assertGreater(self.run_all([entry(script, "exitcode")])[script]["cpu"], 0.15)


if __name__ == "__main__":
    unittest.main()
