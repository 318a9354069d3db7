"""The raw figures of compare.py, and the file in which they are saved."""

import dataclasses
import json
import statistics
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

NOISY_PERCENT = 20  # of one core, used by other programs during a run
CPU = "server_cpu_per_million"  # seconds, which is the same as microseconds for each message

# What pipit_load has printed, or {"error": why}, or {"too_slow": 1} if the rate is more than the server can deliver.
Run = dict[str, Any]


def is_noisy(run: Run) -> bool:
    return bool(run.get("others_cpu_percent", 0) > NOISY_PERCENT)


def digits(value: float) -> str:
    """Two significant digits: runs on a shared machine differ in the second."""
    rounded = float(f"{value:.2g}")
    return f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:g}"


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """In Markdown. The first column is text, the others are numbers."""
    first, *others = ("| " + " | ".join(cells) + " |" for cells in (head, *rows))
    return "\n".join([first, "|---|" + "---:|" * (len(head) - 1), *others])


@dataclasses.dataclass
class Figures:
    conditions: str  # the date, the versions and the machine
    runs: dict[str, dict[str, list[Run]]] = dataclasses.field(default_factory=dict)  # by scenario and server

    @staticmethod
    def read(path: Path) -> "Figures":
        """Raises OSError or ValueError."""
        saved = json.loads(path.read_text(encoding="utf-8"))
        if not isinstance(saved, dict) or set(saved) != {"conditions", "runs"}:
            raise ValueError("it has no figures of this bench")
        return Figures(**saved)

    def save(self, path: Path) -> None:
        """An interruption leaves the earlier file whole."""
        path.parent.mkdir(parents=True, exist_ok=True)
        new = path.with_name(path.name + ".new")
        new.write_text(json.dumps(dataclasses.asdict(self), indent=1), encoding="utf-8")
        new.replace(path)

    def of(self, scenario: str, server: str) -> list[Run]:
        return self.runs.get(scenario, {}).get(server, [])

    def counted(self, scenario: str, server: str) -> list[Run]:
        """The quiet runs if there are two, otherwise all."""
        runs = self.of(scenario, server)
        quiet = [run for run in runs if not is_noisy(run)]
        return quiet if len(quiet) >= 2 else runs

    def error(self, scenario: str, server: str) -> str:
        return next((str(run["error"]) for run in self.of(scenario, server) if "error" in run), "")

    def median(self, scenario: str, server: str, field: str) -> float | None:
        """None if it was not measured, or if a run has failed."""
        values = [float(run[field]) for run in self.counted(scenario, server) if field in run]
        return statistics.median(values) if values and not self.error(scenario, server) else None

    def cell(self, scenario: str, server: str, field: str, scale: float = 1) -> str:
        """The median as text, or why there is none."""
        if (value := self.median(scenario, server, field)) is not None:
            return digits(value * scale)
        if self.error(scenario, server):
            return "failed"
        return "too slow" if self.median(scenario, server, "too_slow") else ""
