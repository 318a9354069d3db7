"""The parts of `./dev torture`: the durability tests at their full sizes. Each part is sized for 30 minutes on two cores.

    python3 -m tests.torture.parts      prints their names

TORTURE_SCALE multiplies the sizes; 0.01 gives a trial run.
"""
import os
import sys
from dataclasses import dataclass, field
from pathlib import Path

from tests.memory import heap_probe
from tests.support.seeds import choose_seed
from tests.tidy.run_tests import TIMEOUT_FACTOR
from tests.tidy.tiers import Entry, introspect

TESTS = Path(__file__).resolve().parents[1]
SCALE = float(os.environ.get("TORTURE_SCALE", "1"))
HANG_S = 3600
SEEDS_PER_RUN = 10**6  # runs of the same test get disjoint ranges of seeds
SYNC_GATE = "tests/support/sync_gate.so"
ODD_MACHINE = "tests/torture/machine.so"
SIMULATED_DISK = ("tests/sim/disk_journal.so", "tests/sim/power_cut")


@dataclass
class Run:
    command: list[str]  # runs in the build folder
    targets: tuple[str, ...]
    protocol: str = "tap"
    env: dict[str, str] = field(default_factory=dict)


def scaled(size: int) -> int:
    return max(round(size * SCALE), 1)


def simulation(name: str, *arguments: object) -> Run:
    program = f"tests/jetstream/{name}"
    return Run([program, *map(str, arguments)], (program,), "exitcode")


def script(path: str | Path, *arguments: object, broker: str = "pipit", needs: tuple[str, ...] = (), **env: str) -> Run:
    return Run([sys.executable, str(TESTS / path), broker, *map(str, arguments)], (broker, *needs), env=env)


def swarm(first_seed: int, count: int) -> Run:
    broker, seeds = "tests/broker/pipit", f"{first_seed}-{first_seed + count - 1}"
    return Run([sys.executable, str(TESTS / "swarm/run.py"), "--pipit", broker, "--seeds", seeds],
               (broker, SYNC_GATE, ODD_MACHINE, *SIMULATED_DISK))


def memory_parts() -> dict[str, list[Run]]:
    runs = {path.stem: script(path, "--full") for path in sorted(TESTS.glob("memory/*_test.py"))}
    runs["year_test"].targets += (heap_probe.LIBRARY,)
    # The two longest programs get a part each.
    store, all_at_once = runs.pop("store_test"), runs.pop("all_at_once_test")
    return {"memory-1": list(runs.values()), "memory-2": [all_at_once], "memory-3": [store]}


def parts(seed: int) -> dict[str, list[Run]]:
    seeds = [seed + run * SEEDS_PER_RUN for run in range(20)]
    pages = Run(["node", "--test-reporter=tap", str(TESTS / "interop/moving_pages.test.mjs"), "200", str(scaled(12)),
                 str(seed)], ("pipit",), env={"PIPIT_SERVER": "./pipit"})
    return {
        "disk": [script("torture/ack_after_sync_test.py", SYNC_GATE, needs=(SYNC_GATE,)),
                 script("torture/full_disk_test.py"),
                 script("torture/startup_test.py", "--messages", scaled(10_000_000), "--subjects", scaled(1_000_000)),
                 script("torture/fast_batch_kill_test.py", "--kills", scaled(500), "--seed", seed),
                 simulation("store_sim", 1, 10_000, "no_sync"),
                 simulation("store_sim", 1, 30_000, "late_sync"),
                 simulation("consumer_sim", seed, scaled(1_000_000))],
        **{f"kills-{part + 1}": [script("torture/kill_test.py", "--cycles", scaled(2000), "--seed", seeds[part]),
                                 simulation("bit_flips", max(round(1 / SCALE), 1), part)] for part in range(5)},
        **{f"power-{part + 1}": [simulation("store_sim", first, scaled(250_000)) for first in seeds[2 * part:][:2]]
           for part in range(2)},
        **{f"retention-{part + 1}": [script("jetstream/api/retention_model_test.py", "--seed", seeds[part],
                                            "--seeds", scaled(334))] for part in range(3)},
        **memory_parts(),
        "stops": [script("server/sharing_test.py", max(scaled(500), 2), broker="tests/broker/pipit")],
        "takeover": [script("jetstream/api/large_takeover_test.py", PATIENCE_S="900")],
        "mqtt": [script("mosquitto/generated_test.py", scaled(200)),
                 script("mqtt/crowd_test.py", "--full"),
                 *(script("mqtt/kill_test.py", "--power", "--kills", 25, "--seed", each, needs=SIMULATED_DISK)
                   for each in seeds[:scaled(20)])],
        "outbox": [script("leaf/outbox_power_test.py", needs=SIMULATED_DISK, POWER_CUTS=str(scaled(1000))),
                   script("torture/copies_power_test.py", scaled(200), needs=SIMULATED_DISK),
                   script("torture/clean_prefix_test.py", scaled(200), needs=SIMULATED_DISK)],
        "pages": [script("rooms/front_bans_test.py", "cluster"),
                  script("monitor/health_test.py", "--page", broker="tests/monitor/pipit_short_minutes"), pages],
        **{f"cluster-{part + 1}": [script("torture/bad_cluster_test.py", scaled(1200), seeds[part])] for part in range(3)},
        **{f"swarm-{part + 1}": [swarm(seeds[part], scaled(500))] for part in range(4)},
    }


def tests_of_part(name: str, build: Path) -> list[Entry]:
    """The runs of a part, in the form of meson's tests. Empty for an unknown name."""
    ids = {Path(target["filename"][0]): target["id"] for target in introspect(build, "targets")}
    return [{"name": " ".join(word.removeprefix(f"{TESTS}/") for word in run.command if word != sys.executable),
             "cmd": [str(build / word) if word in run.targets else word for word in run.command],
             "depends": [ids[build / target] for target in run.targets], "env": run.env, "protocol": run.protocol,
             "workdir": None, "suite": ["pipit:torture"], "timeout": HANG_S / TIMEOUT_FACTOR}
            for run in parts(choose_seed()).get(name, [])]


if __name__ == "__main__":
    print(*parts(0))
