#!/usr/bin/env python3
"""Estimates how far a step of `./dev` is, from the times in `usual_seconds.json`.

    python3 -m tests.tidy.progress      renews that file from the logs of the last `./dev all`, which has to be a cold one
"""
import json
from pathlib import Path

USUAL = Path(__file__).with_name("usual_seconds.json")
LOGS = Path(__file__).resolve().parents[2] / "build/steps"
SHORT = 2.0  # seconds; shorter parts are not listed
UNLISTED = 1.0  # seconds that such a part counts


class Phase:
    """A build, or the tests after it. `parts` has the usual seconds that each part adds to the phase."""

    def __init__(self, parts: dict[str, float]) -> None:
        self.parts = dict(parts)
        self.total = sum(parts.values())
        self.spent = 0.0

    def finish(self, part: str) -> None:
        self.parts.pop(part, None)

    def done(self) -> float:
        return self.total - sum(self.parts.values())

    def seconds_left(self) -> float:
        # Early on, the usual speed is the better guess. Later the phase's own speed shows a cache or a slow machine.
        pace = self.spent / self.done() if self.done() > self.total / 5 else 1
        return (self.total - self.done()) * pace


def progress_line(*phases: Phase) -> str:
    """The percentage is that of the usual work, so it never falls."""
    share = sum(phase.done() for phase in phases) / (sum(phase.total for phase in phases) or 1)
    left = sum(phase.seconds_left() for phase in phases)
    rest = f"about {left / 60:.0f} min" if left >= 90 else "about a minute" if left > 20 else "a few seconds"
    return f"[{100 * share:.0f} %, {rest} left]"


def usual(kind: str, build: Path) -> dict[str, float]:
    """Wall seconds by name. `kind` is "objects" or "tests". All unoptimised builds use the figures of `asan`."""
    times: dict[str, float] = json.loads(USUAL.read_text())["plain" if build.name == "plain" else "asan"][kind]
    return times


def learn() -> None:
    times: dict[str, dict[str, dict[str, float]]] = {}
    for folder, steps in {"asan": ["quick"], "plain": ["lint", "install", "plain"]}.items():
        built = [line.split("\t") for line in (LOGS.parent / folder / ".ninja_log").read_text().splitlines()[1:]]
        objects: dict[str, float] = {}
        for begin, end, _, output, _ in built:
            objects[output] = max(objects.get(output, 0), (int(end) - int(begin)) / 1000)
        tests = {test["name"]: test["duration"] for step in steps
                 for test in map(json.loads, (LOGS / f"{step}.json").read_text().splitlines())}
        times[folder] = {kind: {name: round(seconds) for name, seconds in parts.items() if seconds >= SHORT}
                         for kind, parts in (("objects", objects), ("tests", tests))}
    USUAL.write_text(json.dumps(times, indent=1, sort_keys=True) + "\n")


if __name__ == "__main__":
    learn()
