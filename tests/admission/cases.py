"""Runs the cases of a test whose arguments are a program and, if only some cases are wanted, parts of their names."""

import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

from tests.support.server_process import tap

PROGRAM = str(Path(sys.argv[1]).resolve())
_CASES: list[tuple[str, Callable[[], None]]] = []


def case(*variants: str) -> Callable[[Callable[..., None]], None]:
    """A decorator. The function is called with each variant, or once without an argument."""

    def add(function: Callable[..., None]) -> None:
        name = function.__name__.replace("_", " ")
        _CASES.extend([(f"{name}: {each}", partial(function, each)) for each in variants] or [(name, function)])

    return add


def run_cases() -> None:
    tap([each for each in _CASES if all(word in each[0] for word in sys.argv[2:])], at_once=3)
