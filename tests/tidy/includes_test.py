#!/usr/bin/env python3
"""includes.py finds what is planted: a header of the standard library, and one of the tree, that a file
uses and does not include.

    includes_test.py COMPILER
"""
import re
import sys
import tempfile
import unittest
from pathlib import Path

import includes
from own_names import OwnNames

COMPILER = sys.argv.pop()
FILES = {
    "a.h": "#pragma once\n#include <vector>\nstruct A { std::vector<int> all; };\n",
    "good.cc": '#include "x/a.h"\nstd::vector<int> f(const A& a) { return a.all; }  // std::set\n',
    "no_set.cc": '#include "x/a.h"\nstd::set<int> g();\n',
    "no_a.cc": "int h(const A& a);\n",
    "pack.cc": "template <class... A>\nvoid call(A... arguments);\n",
    "b.h": "#pragma once\nstruct B;\nconstexpr int kMany = 2;\nint count_b(const B& b);\n",
    "no_b.cc": "int i = x::count_b(kMany);\nvoid count_a(int kFew);\n",
}


class Planted(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name)
        (self.root / "x").mkdir()
        for name, text in FILES.items():
            (self.root / "x" / name).write_text(text, encoding="utf-8")

    def test_of_the_standard_library(self):
        found = {name: list(includes.missing(self.root, f"x/{name}")) for name in FILES}
        self.assertEqual(found.pop("no_set.cc"), ["x/no_set.cc: uses std::set without <set>"])
        self.assertEqual(found, {name: [] for name in found})

    def test_of_the_tree(self):
        rows = [[f"x/{name}.cc"] for name in ("good", "no_set", "no_a")]
        command = includes.compiler_command(self.root, self.root, COMPILER)
        [faults] = includes.compile_rows(command, self.root, rows)
        self.assertEqual(re.findall(r"x/(\w+\.cc):\d+:\d+: error", faults), ["no_a.cc"])

    def test_of_the_tree_by_their_names(self):
        own = OwnNames(self.root, [f"x/{name}" for name in FILES])
        found = {name: list(own.missing(f"x/{name}")) for name in FILES}
        self.assertEqual(found.pop("no_a.cc"), ["x/no_a.cc: uses A without x/a.h"])
        self.assertEqual(
            found.pop("no_b.cc"), [f"x/no_b.cc: uses {name} without x/b.h" for name in ("count_b", "kMany")]
        )
        self.assertEqual(found, {name: [] for name in found})

    def test_a_compiler_reads_what_the_text_leaves_open(self):
        for name, text in {"incomplete.cc": '#include "x/b.h"\nint use(const B& b) { return b.count; }\n',
                           "of_the_system.cc": "int open_event() { return eventfd(0, 0); }\n",
                           "events.cc": "#include <sys/eventfd.h>\n",
                           "complete.cc": '#include "x/a.h"\n#include "x/b.h"\n#include "x/whole_b.h"\n',
                           "whole_b.h": "struct B {\n  int count;\n};\n"}.items():
            (self.root / "x" / name).write_text(text, encoding="utf-8")
        own = OwnNames(self.root, ["x/a.h", "x/b.h", "x/whole_b.h"])
        sources = ["x/incomplete.cc", "x/of_the_system.cc", "x/events.cc", "x/complete.cc", "x/good.cc"]
        command = includes.compiler_command(self.root, self.root, COMPILER)
        self.assertEqual(includes.for_the_compiler(self.root, command, sources, own),
                         ["x/incomplete.cc", "x/of_the_system.cc"])

    def test_rows_hide_nothing(self):
        """What a file includes, or has for itself, is not there for those that miss it."""
        for name, text in {"with_a.cc": '#include "x/a.h"\nint only_here();\n',
                           "more.cc": '#include "x/a.h"\n#include "x/b.h"\nint more();\n',
                           "borrows.cc": '#include "x/a.h"\n#include "x/b.h"\nint i = only_here();\n'}.items():
            (self.root / "x" / name).write_text(text, encoding="utf-8")
        own = OwnNames(self.root, ["x/a.h", "x/b.h"])
        sources = ["x/no_a.cc", "x/with_a.cc", "x/more.cc", "x/borrows.cc"]
        rows = includes.in_rows(self.root, sources, [set(sources)], own)
        self.assertEqual(rows, [["x/no_a.cc", "x/with_a.cc"], ["x/borrows.cc", "x/more.cc"]])
        rows = includes.in_rows(self.root, sources, [{path} for path in sources], own)
        self.assertEqual(len(rows), 4)

    def test_headers_that_many_files_reach(self):
        own = OwnNames(self.root, [])
        self.assertEqual(own.reached_by(["x/good.cc", "x/no_set.cc", "x/no_b.cc"], 0.5), ["x/a.h"])


if __name__ == "__main__":
    unittest.main()
