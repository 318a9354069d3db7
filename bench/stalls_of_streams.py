"""The scenes of stalls.py about streams and consumers."""

from collections.abc import Callable

from bench.bystander import Stall

SCENES: list[tuple[str, int, Callable[[str, str, int], Stall]]] = []
