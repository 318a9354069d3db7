#!/usr/bin/env python3
"""Proves that the estimate follows the speed of a run, and that its percentage never falls."""
import unittest

from tests.tidy.progress import Phase, progress_line


class TheEstimate(unittest.TestCase):
    def setUp(self):
        self.build = Phase({"a.cc.o": 50.0, "b.cc.o": 50.0})
        self.tests = Phase({"long one": 75.0, "other": 25.0})

    def after(self, phase, part, spent):
        phase.finish(part)
        phase.spent = spent
        return progress_line(self.build, self.tests)

    def test_begins_with_the_usual_time(self):
        self.assertEqual(progress_line(self.build, self.tests), "[0 %, about 3 min left]")

    def test_follows_the_speed_of_this_run(self):
        self.assertEqual(self.after(self.build, "a.cc.o", 500), "[25 %, about 10 min left]")

    def test_a_compiler_cache_does_not_shorten_the_tests(self):
        self.after(self.build, "a.cc.o", 1)
        self.assertEqual(self.after(self.build, "b.cc.o", 2), "[50 %, about 2 min left]")

    def test_a_slow_build_does_not_lengthen_the_tests(self):
        self.after(self.build, "a.cc.o", 1000)
        self.assertEqual(self.after(self.build, "b.cc.o", 2000), "[50 %, about 2 min left]")
        self.assertEqual(self.after(self.tests, "long one", 150), "[88 %, about a minute left]")
        self.assertEqual(self.after(self.tests, "other", 151), "[100 %, a few seconds left]")

    def test_an_unknown_part_changes_nothing(self):
        self.assertEqual(self.after(self.build, "pipit", 5), "[0 %, about 3 min left]")


if __name__ == "__main__":
    unittest.main()
