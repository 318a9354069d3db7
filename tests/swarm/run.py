#!/usr/bin/env python3
"""The swarm test: each seed runs random workloads against real brokers, disturbs them, and checks docs/GUARANTEES.md.

A seed repeats its choices, but not its timing. To narrow a failure down, repeat the seed and override choices:

    ./dev swarm --seeds 7,7,7,7 workloads=publishes,buckets reactors=1 interruptions=
"""

import contextlib
import os
import pickle
import shutil
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

from tests.support.server_process import PATIENCE_S, check
from tests.swarm.choices import Choices
from tests.swarm.disk import OWN_MOUNTS, can_mount
from tests.swarm.seed import INPUT, OUTPUT, choose_workloads, workload_weights
from tests.swarm.settings import ROOT, Settings, parse_settings
from tests.swarm.summary import Summary
from tests.swarm.workload import discover
from tests.swarm.world import Result

SEEDS_FOR_COVERAGE = 50  # of one workload, which then has to have met a rollback


def run_seed(settings: Settings, seed: int) -> tuple[int, Result, Path]:
    """The returned folder remains only after a failure."""
    folder = Path(tempfile.mkdtemp(prefix=f"{seed}-", dir=settings.logs))
    (folder / INPUT).write_bytes(pickle.dumps((settings, seed)))
    command = [*(OWN_MOUNTS if can_mount() else ()), sys.executable, "-m", "tests.swarm.seed", str(folder)]
    with (folder / "output.log").open("w") as output, \
            subprocess.Popen(command, cwd=ROOT, stdout=output, stderr=output, start_new_session=True,
                             env=os.environ | {"TMPDIR": str(folder)}) as process:
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(10 * PATIENCE_S)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
    if (folder / OUTPUT).exists():
        result = pickle.loads((folder / OUTPUT).read_bytes())
    else:
        result = Result(failures={"the seed did not finish": (folder / "output.log").read_text()})
    if not result.failures:
        shutil.rmtree(folder)
    return seed, result, folder


def seeds_for_other_workloads(settings: Settings) -> list[int]:
    """A few more seeds, which include the workloads that those of `settings` omit."""
    weights = workload_weights(settings)
    candidates = {seed: choose_workloads(Choices(seed, {}), weights) for seed in (*settings.seeds, *range(1, 400))}
    omitted = set(weights).difference(*(candidates[seed] for seed in settings.seeds))
    added = []
    while omitted:
        added.append(max(candidates, key=lambda seed: len(candidates[seed] & omitted)))
        check(candidates[added[-1]] & omitted, "no seed chooses", omitted)
        omitted -= candidates[added[-1]]
    return added


def comment(text: str) -> None:
    for line in text.splitlines():
        print("#", line, flush=True)


def coverage_gaps(settings: Settings, summary: Summary) -> list[str]:
    if settings.overrides:
        return [f"no seed has the choice {name}" for name in settings.overrides.keys() - summary.choice_names]
    return [f"{name} never met a rollback" for name, kind in discover().items() if kind.sees_disk_errors
            and summary.met[name, "seeds"] >= SEEDS_FOR_COVERAGE and not summary.met[name, "rollback"]]


def main() -> int:
    settings, summary = parse_settings(__doc__), Summary()
    if settings.every_workload:
        settings.seeds.extend(seeds_for_other_workloads(settings))
    settings.logs.mkdir(parents=True, exist_ok=True)
    print(f"1..{len(settings.seeds) + 1}")
    for name, kind in discover().items():
        if missing := kind.missing(settings):
            comment(f"The workload {name} is left out, because it needs {missing}.")
    if not can_mount():
        comment("Failing writes replace the full disk, because this user cannot mount a tmpfs.")
    if not settings.can_cut_power:
        comment(f"Power cuts are left out, because tests/sim/power_cut is not built in {settings.tools}.")
    threads = ThreadPoolExecutor(settings.jobs)
    try:
        runs = [threads.submit(run_seed, settings, seed) for seed in settings.seeds]
        for number, run in enumerate(as_completed(runs), 1):
            seed, result, folder = run.result()
            summary.add(seed, result)
            print("not ok" if result.failures else "ok", number, "- seed", seed)
            comment(" ".join(f"{name}={value}" for name, value in result.choices.items()))
            for rule, evidence in result.failures.items():
                comment(f"FAILED {rule}: {evidence[:3000]}")
            if result.failures:
                comment(f"Logs: {folder}")
    finally:
        threads.shutdown(cancel_futures=True)
    gaps = coverage_gaps(settings, summary)
    print("not ok" if gaps else "ok", len(settings.seeds) + 1, "- coverage")
    comment("\n".join([*gaps, *summary.lines()]))
    return 1 if gaps or summary.failures else 0


if __name__ == "__main__":
    sys.exit(main())
