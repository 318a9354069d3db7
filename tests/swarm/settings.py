"""The command line of the swarm test."""

import argparse
import os
from dataclasses import dataclass
from pathlib import Path

from tests.support.seeds import choose_seed
from tests.support.server_process import build_folder

ROOT = Path(__file__).resolve().parents[2]


@dataclass(frozen=True)
class Settings:
    pipit: Path
    old_pipit: Path | None
    sdk: Path | None
    tools: Path
    seeds: list[int]
    overrides: dict[str, str]
    jobs: int
    logs: Path
    strict: bool
    every_workload: bool

    @property
    def can_cut_power(self) -> bool:
        return (self.tools / "tests/sim/power_cut").exists()


def absolute(path: str) -> Path:
    return Path(path).resolve()


def override(text: str) -> tuple[str, str]:
    name, value = text.split("=")
    return name, value


def seed_list(text: str) -> list[int]:
    ranges = [part.split("-") for part in text.split(",")]
    return [seed for ends in ranges for seed in range(int(ends[0]), int(ends[-1]) + 1)]


def parse_settings(description: str) -> Settings:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("overrides", nargs="*", type=override, metavar="CHOICE=VALUE", help="replaces a choice that a seed prints")
    add("--pipit", type=absolute, required=True, help="the broker, of any release")
    add("--old-pipit", type=absolute, default=os.environ.get("OLD_PIPIT") or None,
        help="some seeds start with this broker, and upgrade in mid-run (default: $OLD_PIPIT)")
    add("--sdk", type=absolute, help="the folder of another release's browser SDK")
    add("--tools", type=absolute, help="a build folder without sanitizers, for the disk faults (default: the broker's)")
    add("--seeds", type=seed_list, help="such as 7, 1-100 or 7,7,7")
    add("--count", type=int, default=40, help="without --seeds: the number of seeds from $TEST_SEED on")
    add("--jobs", type=int, default=3 * len(os.sched_getaffinity(0)), help="the number of seeds that run at once")
    add("--logs", type=absolute, default=ROOT / "build/swarm", help="keeps the logs and stores of failed seeds")
    add("--strict", action="store_true", help="also fail on known defects")
    add("--every-workload", action="store_true", help="add seeds until each workload is in one")
    given = parser.parse_intermixed_args()
    seeds = given.seeds or list(range(choose_seed(), choose_seed() + given.count))
    return Settings(given.pipit, given.old_pipit, given.sdk, given.tools or build_folder(given.pipit), seeds,
                    dict(given.overrides), given.jobs, given.logs, given.strict, given.every_workload)
