"""The scenes of stalls.py about connections, MQTT, reloads and monitoring."""

from collections.abc import Callable

from bench.bystander import Stall

SCENES: list[tuple[str, int, Callable[[str, str, int], Stall]]] = []
