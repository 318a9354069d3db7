#!/usr/bin/env python3
"""Proves that matching.py finds tests by their names, scripts and sources, and by nothing else."""
import tempfile
import unittest
from pathlib import Path

from tests.tidy.matching import matching, needs

ROOT = Path("/src/pipit")


def entry(name, *command, suite="pipit:fast"):
    return {"name": name, "cmd": list(command), "suite": [suite]}


class Matching(unittest.TestCase):
    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        unity = Path(folder, "units-unity0.cpp")
        unity.write_text(f"#include<{ROOT}/build/plain/../../tests/server/mailbox_test.cc>\n")
        self.targets = [{"filename": [f"{ROOT}/build/plain/tests/units"],
                         "target_sources": [{"sources": [], "generated_sources": [str(unity)]}]}]
        self.tests = [entry("MQTT, small boxes", "/usr/bin/python3", f"{ROOT}/tests/mqtt/limits_test.py",
                            f"{ROOT}/build/plain/pipit"),
                      entry("units", f"{ROOT}/build/plain/tests/units"),
                      entry("mqtt under load", f"{ROOT}/build/plain/load", suite="pipit:bench")]

    def found(self, pattern):
        return matching(self.tests, self.targets, ROOT, pattern)

    def test_names_and_scripts_match(self):
        for pattern in ("mqtt", "small BOXES", "limits_test", "tests/mqtt/limits_test.py", "mqtt/*.py"):
            self.assertEqual(self.found(pattern), ["MQTT, small boxes"], pattern)

    def test_the_sources_of_an_executable_match(self):
        self.assertEqual(self.found("server/mailbox"), ["units"])

    def test_programs_folders_and_benches_do_not_match(self):
        for pattern in ("python", "pipit", "plain", "under load"):
            self.assertEqual(self.found(pattern), [], pattern)

    def test_only_tests_that_weigh_or_compile_need_a_release(self):
        for suites, needed in {"": "unknown", "unit quick": "nothing", "unit mqtt": "programs", "mqtt torture": "release",
                               "install": "release"}.items():
            self.assertEqual(needs([entry(suite, suite=f"pipit:{suite}") for suite in suites.split()]), needed)


if __name__ == "__main__":
    unittest.main()
