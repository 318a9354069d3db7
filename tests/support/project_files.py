"""The files of the project, without what commands, editors and builds have left in the tree.

    python3 -m tests.support.project_files FOLDER       copies them into a folder
"""
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path

TOP_LEVEL = {"server", "protocol", "transport", "jetstream", "bench", "tests", "docs",
             "README.md", "LICENSE", "dev", "meson.build", "meson_options.txt", "CMakeLists.txt"}
# A folder that contains one of these belongs to a build or to a Python environment.
MARKS_OF_TOOLS = {"meson-private", "CMakeCache.txt", "pyvenv.cfg"}
FOLDERS_OF_TOOLS = {"build", "node_modules", "__pycache__"}
BACKUP_ENDINGS = ("~", ".bak", ".orig", ".rej", ".tmp")


def _known_to_git(root: Path) -> list[str]:
    """Empty for an archive, also if it lies in another project's repository, and if git is missing or refuses."""
    if not (root / ".git").exists():
        return []
    try:
        listed = subprocess.run(["git", "-C", root, "ls-files", "-z"], capture_output=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError):
        return []
    return os.fsdecode(listed).split("\0")


def _found_below(path: Path) -> Iterator[Path]:
    if path.name.startswith((".", "#")) or path.name.endswith(BACKUP_ENDINGS) or path.name in FOLDERS_OF_TOOLS:
        return
    if path.is_symlink() or not path.is_dir():
        yield path
    elif MARKS_OF_TOOLS.isdisjoint(names := os.listdir(path)):
        for name in names:
            yield from _found_below(path / name)


@cache
def _all_files(root: Path) -> list[str]:
    names = _known_to_git(root) or [file.relative_to(root).as_posix() for name in TOP_LEVEL
                                    for file in _found_below(root / name)]
    return sorted(name for name in set(names) if (root / name).is_file())


def project_files(root: Path, folder: str = "", ending: str | tuple[str, ...] = "") -> list[str]:
    """Sorted paths from `root`, which begin with `folder`. In a clone, a new file counts after `git add`."""
    return [name for name in _all_files(root) if name.startswith(folder) and name.endswith(ending)]


def copy_project(root: Path, target: Path) -> None:
    """Leaves equal files alone, so that a build in `target` stays current."""
    for name in project_files(root):
        copy = target / name
        if not (copy.exists() and copy.read_bytes() == (root / name).read_bytes()):
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(root / name, copy)


if __name__ == "__main__":
    copy_project(Path(__file__).resolve().parents[2], Path(sys.argv[1]))
