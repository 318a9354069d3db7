"""Wraps a command for tests that take the broker as one file."""
import shlex
from collections.abc import Sequence
from pathlib import Path

from server.package.dist.commands import ROOT


def as_program(name: str, command: Sequence[str | Path]) -> Path:
    """Writes a script that becomes the broker, and returns its path."""
    script = ROOT / "build/platforms/brokers" / name
    script.parent.mkdir(parents=True, exist_ok=True)
    script.write_text(f'#!/bin/sh\nexec {shlex.join(map(str, command))} "$@"\n')
    script.chmod(0o755)
    return script
