"""What a run has covered and found."""

from collections import Counter, defaultdict
from collections.abc import Iterator

from tests.swarm.disturbances import DISTURBANCES
from tests.swarm.world import Result

COLUMNS = ("seeds", *DISTURBANCES, "rollback")


class Summary:
    def __init__(self) -> None:
        self.met: Counter[tuple[str, str]] = Counter()  # seeds, by workload and column
        self.failures: dict[str, list[int]] = defaultdict(list)
        self.choice_names: set[str] = set()
        self._exemptions: Counter[str] = Counter()
        self._counts: Counter[str] = Counter()

    def add(self, seed: int, result: Result) -> None:
        self.met.update(result.met.keys())
        self.choice_names.update(result.choices)
        self._exemptions.update(result.exemptions)
        self._counts.update(result.counts)
        for rule in result.failures:
            self.failures[rule].append(seed)

    def lines(self) -> Iterator[str]:
        yield "Seeds in which each workload met each disturbance:"
        yield " " * 18 + " ".join(COLUMNS)
        for name in sorted({name for name, _ in self.met}):
            yield f"{name:18}" + " ".join(f"{self.met[name, column]:{len(column)}}" for column in COLUMNS)
        for what, count in sorted(self._counts.items()):
            yield f"Counted {count}: {what}"
        for exemption, count in sorted(self._exemptions.items()):
            yield f"Exempt in {count} seeds: {exemption}"
        for rule, seeds in sorted(self.failures.items()):
            yield f"Failed in {len(seeds)} seeds: {rule}: {','.join(map(str, sorted(seeds)))}"
