"""Runs one seed, in a process and a mount namespace of its own. run.py passes the seed's folder."""

import os
import pickle
import sys
import time
from functools import partial
from pathlib import Path

from tests.swarm.choices import Choices
from tests.swarm.connection import retries
from tests.swarm.disk import choose_fault
from tests.swarm.disturbances import Disturbances
from tests.swarm.node import Node
from tests.swarm.settings import Settings
from tests.swarm.workload import Workload, discover
from tests.swarm.world import World

INPUT, OUTPUT = "settings.pickle", "result.pickle"


def workload_weights(settings: Settings) -> dict[str, float]:
    """Of the workloads that this machine can run."""
    return {name: kind.weight for name, kind in discover().items() if not kind.missing(settings)}


def choose_workloads(choices: Choices, weights: dict[str, float]) -> set[str]:
    # Small sets matter: the commits of one workload can hide a defect that another would show.
    names = set(choices.sample("workloads", weights, [2, 2, 3, 3, 4, 4, 5, 6, 8]))
    if choose_fault(choices) == "full_disk" and choices.chance("ballast", 80):
        names.add("ballast")
    return names


class Seed:
    def __init__(self, world: World) -> None:
        self._world = world
        self._workloads: list[Workload] = []

    def run(self) -> None:
        world = self._world
        with world.recording_errors("servers"):
            self._choose_workloads()
            self._work()
            self._check()
            if not world.result.failures:
                self._restart()
                self._check()
            for node in world.nodes.values():
                node.end("stop")
        for workload in self._workloads:
            with world.recording_errors(workload.name):
                workload.close()
        for node in world.nodes.values():
            with world.recording_errors(node.name):
                node.close(keeps_store=bool(world.result.failures))

    def _choose_workloads(self) -> None:
        world, kinds = self._world, discover()
        for name in sorted(choose_workloads(world.choices, workload_weights(world.settings))):
            self._workloads.append(kinds[name](world, name))
            self._workloads[-1].configure()
            self._workloads[-1].met("seeds")

    def _work(self) -> None:
        world = self._world
        disturbances = Disturbances(world, self._report)
        for node in world.nodes.values():
            node.boot(world.choices.seed, world.settings.tools)
        for node in world.nodes.values():
            node.clone()
        late = [each for each in self._workloads if each.may_start_late and each.chance("late", 25)]
        for workload in self._workloads:
            if workload not in late:
                workload.set_up()
        for workload in self._workloads:
            delay_s = workload.random.uniform(0.1, 0.6) * disturbances.seconds if workload in late else 0
            workload.spawn(partial(self._run_workload, workload, delay_s))
        disturbances.run()
        world.log("=== calm")
        world.calm.set()
        for workload in self._workloads:
            workload.join()

    @staticmethod
    def _run_workload(workload: Workload, delay_s: float) -> None:
        time.sleep(delay_s)
        workload.is_active = True
        if delay_s:
            workload.set_up()
        workload.run()

    def _report(self, disturbance: str, target: str) -> None:
        self._world.log("===", disturbance, target)
        for workload in self._workloads:
            if workload.is_active and target in workload.uses:
                workload.met(disturbance)

    def _check(self) -> None:
        self._world.log("=== check")
        for workload in self._workloads:
            workload.spawn(workload.check)
        for workload in self._workloads:
            workload.join()
        for node in self._world.nodes.values():
            health: dict[str, str] = {}
            for _ in retries(health):
                status, _, health[f"/healthz of {node.name}"] = node.server.get("/healthz")
                if status == 200:
                    break
            if node.had_only_power_cuts:
                self._check_no_damage(node)

    def _check_no_damage(self, node: Node) -> None:
        signs = [text for text in ("damage was found", "corruption destroyed") if node.has_logged(text)]
        signs += [each["what"] for each in node.server.json("/overviewz")["reasons"] if each["kind"] == "damaged"]
        signs += [path.name for path in node.store.glob("**/*.damaged")]
        if signs:
            self._world.fail("a power cut is not reported as damage", f"{node.name}: {signs}")

    def _restart(self) -> None:
        for node in self._world.nodes.values():
            self._world.log("=== final restart", node.name)
            node.end("stop")
            if node.is_pipit and node.has_store:
                with self._world.recording_errors("pipit check"):
                    if report := node.check_store():
                        self._world.fail("pipit check passes", report)
            node.start()


def main() -> None:
    folder = Path(sys.argv[1])
    settings, seed = pickle.loads((folder / INPUT).read_bytes())
    world = World(settings, seed, folder)
    Seed(world).run()
    (folder / OUTPUT).write_bytes(pickle.dumps(world.result))
    os._exit(0)  # background threads are still running


if __name__ == "__main__":
    main()
