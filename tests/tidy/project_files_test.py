#!/usr/bin/env python3
"""Proves that the checks see the project's files and no leftovers, in a clone and in an archive."""
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from tests.support.project_files import project_files

OURS = ["README.md", "docs/GUIDE.md", "docs/with blank.md", "server/server.cc"]
LEFT = ["hello.cc", "hello", "docs/examples/node_modules/yjs/README.md", "build/quick/config.h", "builddir/build.ninja",
        "server/server.cc~", "server/#server.cc#", "server/.server.cc.swp", "server/server.cc.orig", ".vscode/notes.md",
        "docs/examples/out/CMakeCache.txt", "docs/examples/out/probe.cc", "tests/env/pyvenv.cfg", "tests/env/lib/utils.py"]


class ProjectFiles(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name, "a tree")
        for name in OURS + LEFT:
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).touch()
        (self.root / "docs/.#GUIDE.md").symlink_to("nowhere")

    def test_an_archive(self):
        self.assertEqual(project_files(self.root), OURS)
        self.assertEqual(project_files(self.root, "docs/", ".md"), OURS[1:3])

    def test_a_clone_that_git_cannot_read(self):
        (self.root / ".git").mkdir()
        self.assertEqual(project_files(self.root), OURS)

    @unittest.skipUnless(shutil.which("git"), "there is no git")
    def test_a_clone(self):
        (self.root / "docs/my notes.md").touch()
        for command in ["init", "--quiet"], ["add", *OURS, "hello.cc"]:
            subprocess.run(["git", "-C", self.root, *command], check=True)
        (self.root / "README.md").unlink()
        self.assertEqual(project_files(self.root), sorted([*OURS[1:], "hello.cc"]))


if __name__ == "__main__":
    unittest.main()
