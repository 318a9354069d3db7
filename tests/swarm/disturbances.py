"""Chooses the machine and the faults of a seed, and applies them to every node and link."""

import signal
import time
from collections.abc import Callable, Iterator
from functools import partial

from tests.support.server_process import IS_SANITIZED, PATIENCE_S
from tests.swarm.disk import FAULTS, Disk, choose_fault
from tests.swarm.node import INTERRUPTIONS, Node
from tests.swarm.world import World

LINK_FAULTS = ("link_cut", "link_freeze", "link_slow")
SLOW_LINK_BYTES_PER_S = 20_000
DISTURBANCES = (*FAULTS, "slow_sync", "pauses", *INTERRUPTIONS, "upgrade", *LINK_FAULTS)
CUT_START_SHARE = 0.4  # of the starts after a power cut
DOWNTIME_BUDGET_S = PATIENCE_S / 6

Event = tuple[float, Callable[[], None]]  # seconds from the start, and what happens then


class Disturbances:
    """Create it before the nodes boot. `report` receives each disturbance and the name of its node or link."""

    def __init__(self, world: World, report: Callable[[str, str], None]) -> None:
        self._world, self._report = world, report
        choices = world.choices
        self.seconds = choices.pick("seconds", [6.0])
        self._fault = choose_fault(choices)
        self._sync_ms = choices.pick("sync_ms", [0, 20])
        self._pause_ms = choices.pick("pause_ms", [0, 0, 5, 30])
        self._interruptions = choices.sample("interruptions", dict.fromkeys(INTERRUPTIONS, 1) | {"stop": 2}, [0, 1, 1, 2, 3])
        self._upgrades = bool(world.settings.old_pipit) and choices.chance("upgrade", 20)
        self._downtime_s = 0.0
        for node in world.nodes.values():
            self._equip(node)

    def run(self) -> None:
        """Returns when every node is up, and every disk and link works. Restarts do not count towards `seconds`."""
        events = [event for node in self._world.nodes.values() for event in self._node_events(node)]
        events += [event for name in self._world.links for event in self._link_events(name)]
        now = 0.0
        for due, happen in sorted(events, key=lambda event: event[0]):
            time.sleep(due - now)
            now = due
            happen()
        time.sleep(self.seconds - now)

    def _equip(self, node: Node) -> None:
        choices, settings = self._world.choices, self._world.settings
        node.interruptions &= set(self._interruptions)
        if not node.is_pipit:
            node.interruptions &= {"stop"}
            return
        # A power cut rewrites the store, for which a full disk has no room.
        if not node.has_store or self._fault == "full_disk" or not settings.can_cut_power:
            node.interruptions.discard("power_cut")
        node.configure(f"reactors: {choices.pick('reactors', [1, 4])}")
        if limit_mb := node.memory_limit_mb or choices.pick("memory_limit_mb", [0, 0, 32, 256]):
            # The limit also counts a sanitizer's shadow memory, and the freed blocks that it holds back.
            node.configure(f"memory_limit: {2048 if IS_SANITIZED else limit_mb}MB")
        if "lame_duck" in node.interruptions:
            node.configure('lame_duck_grace_period: "100ms"')
        node.disk = Disk(settings.tools, node.store, self._fault if node.has_store else "none")
        if choices.chance("random_moves"):
            node.disk.env["PIPIT_RANDOM_MOVES"] = "1"
        node.disk.set_delay(self._sync_ms)
        node.disk.set_pauses(self._pause_ms)
        if self._fault in ("write_errors", "sync_errors"):
            node.disk.set_failure_rate(choices.pick("failure_percent", [100, 100, 50, 10]))
        if self._upgrades and settings.old_pipit:
            node.install(settings.old_pipit)

    def _outages(self, name: str, start: float) -> Iterator[tuple[float, float]]:
        random = self._world.choices.random(f"outages {name}")
        longest_s = self._world.choices.pick("longest_outage_s", [0.3, 1.0, 3.0, 8.0])
        while (start := start + random.uniform(0.1, min(2 * longest_s, 1.5))) < self.seconds:
            end = min(start + random.uniform(0.1, longest_s), self.seconds)
            yield start, end
            start = end

    def _node_events(self, node: Node) -> Iterator[Event]:
        random = self._world.choices.random(f"events {node.name}")
        start = 0.0
        # Other faults follow the upgrade, because they would find the previous release's defects again.
        if self._upgrades and node.is_pipit:
            start = random.uniform(0.2, 0.5) * self.seconds
            yield start, partial(self._upgrade, node, "kill" if "kill" in node.interruptions else "stop")
        if node.interruptions:
            for _ in range(self._world.choices.pick("interruptions_per_node", [1, 2, 4])):
                how = random.choice(sorted(node.interruptions))
                yield random.uniform(start, self.seconds), partial(self._interrupt_within_budget, node, how)
        if not node.disk:
            return
        if node.disk.fault != "none":
            for begin, end in self._outages(node.name, start):
                yield begin, partial(self._fail_disk, node, node.disk)
                yield end, partial(self._heal, node.name, node.disk.heal)
        yield self.seconds, partial(self._speed_up, node, node.disk)

    def _link_events(self, name: str) -> Iterator[Event]:
        random = self._world.choices.random(f"events {name}")
        if faults := self._world.choices.sample("link_faults", dict.fromkeys(LINK_FAULTS, 1), [0, 1, 1, 2]):
            for begin, end in self._outages(f"link {name}", 0):
                yield begin, partial(self._fail_link, name, random.choice(faults))
                yield end, partial(self._heal, name, partial(self._mend_link, name))

    def _upgrade(self, node: Node, how: str) -> None:
        self._report("upgrade", node.name)
        node.install(self._world.settings.pipit)
        self._interrupt(node, how)

    def _interrupt_within_budget(self, node: Node, how: str) -> None:
        """Restarts prolong the other outages. On a busy machine, those must not outlast the clients' timeouts."""
        if self._downtime_s < DOWNTIME_BUDGET_S:
            self._interrupt(node, how)

    def _interrupt(self, node: Node, how: str) -> None:
        self._report(how, node.name)
        if how == "reload":
            node.server.send(signal.SIGHUP)
        else:
            began = time.monotonic()
            if how == "power_cut":
                self._cut_power(node)
            else:
                node.end(how)
            node.start()
            self._downtime_s += time.monotonic() - began
            self._world.log("=== started", node.name)

    def _cut_power(self, node: Node) -> None:
        random = self._world.choices.random(f"power cut {node.name} {len(node.lives)}")
        node.cut_power(random.randint(1, 8))
        self._check_store(node)
        if not (node.disk and node.disk.is_failing) and random.random() < CUT_START_SHARE:
            self._world.log("=== power_cut during the start", node.name)
            node.cut_power_during_start(random.randint(1, 30))
            self._check_store(node)

    def _check_store(self, node: Node) -> None:
        if node.had_only_power_cuts and (report := node.check_store()):
            self._world.fail("pipit check passes after a power cut", report)

    def _fail_disk(self, node: Node, disk: Disk) -> None:
        self._report(disk.fault, node.name)
        node.lives[-1].had_disk_fault = True
        disk.fail()

    def _fail_link(self, name: str, fault: str) -> None:
        self._report(fault, name)
        self._world.cut_links.add(name)
        if fault == "link_cut":
            self._world.links[name].cut()
        elif fault == "link_freeze":
            self._world.links[name].freeze()
        else:
            self._world.links[name].set_rate(SLOW_LINK_BYTES_PER_S)

    def _mend_link(self, name: str) -> None:
        self._world.links[name].set_rate(0)
        self._world.links[name].heal()

    def _heal(self, name: str, heal: Callable[[], None]) -> None:
        heal()
        self._world.log("=== healed", name)

    def _speed_up(self, node: Node, disk: Disk) -> None:
        if self._sync_ms:
            self._report("slow_sync", node.name)
        if self._pause_ms:
            self._report("pauses", node.name)
        disk.set_delay(0)
        disk.set_pauses(0)
