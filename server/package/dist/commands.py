"""Runs the programs of a build, and prints each command as `./dev` does."""
import os
import shlex
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
# For ninja: as many compilers as `./dev` has found memory for.
JOBS = ["-j", os.environ["PIPIT_JOBS"]] if "PIPIT_JOBS" in os.environ else []


def _announce(command: tuple[str | Path, ...]) -> list[str]:
    words = [str(word) for word in command]
    print("+", shlex.join(words).replace(f"{ROOT}/", ""), file=sys.stderr, flush=True)
    return words


def run(*command: str | Path, cwd: Path = ROOT) -> None:
    """Raises CalledProcessError if the command fails."""
    subprocess.run(_announce(command), cwd=cwd, stdin=subprocess.DEVNULL, check=True)


def output_of(*command: str | Path) -> str:
    """Like run(), but returns the standard output."""
    return subprocess.run(_announce(command), cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout
