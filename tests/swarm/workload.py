"""The base class of workloads. Each file in workloads/ defines one subclass, and gives it its name."""

import importlib
import re
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from tests.support.nats_client import Message
from tests.support.server_process import PATIENCE_S, check
from tests.swarm.choices import Option
from tests.swarm.connection import RETRY_S, Connection
from tests.swarm.exemptions import Exemption, KnownDefect
from tests.swarm.node import Node
from tests.swarm.settings import Settings
from tests.swarm.world import World

DISK_ERROR = re.compile(rb"no space left|input/output error|insufficient storage", re.IGNORECASE)


class Workload:
    """A seed calls configure(), set_up(), run() and check(). It then restarts every server, and calls check() again.

    A workload owns the streams and subjects that start with its name. Any exception fails the seed.
    """

    weight = 1.0  # how likely a seed is to choose it
    may_start_late = True  # whether set_up() may run during the disturbances
    sees_disk_errors = False  # whether a long run must see a "rollback" for it

    def __init__(self, world: World, name: str) -> None:
        self.world, self.name = world, name
        self.random = world.choices.random(name)
        self.node = world.node()
        self.uses = {self.node.name}  # the nodes and links whose disturbances the summary counts for it
        self.is_active = False
        self._websocket = self.chance("websocket", 30)
        self._threads: list[threading.Thread] = []
        if self._websocket:
            self.node.listen("websocket")
        self._tls_port = self.node.listen_tls("websocket" if self._websocket else "nats") if world.has_tls else 0

    @classmethod
    def missing(cls, settings: Settings) -> str:
        """Names a program that the workload needs and this machine lacks."""
        return ""

    def configure(self) -> None:
        """Makes choices, and adds configuration, nodes and links. No server runs yet."""

    def set_up(self) -> None:
        """Connects, and creates streams and consumers."""

    def run(self) -> None:
        """Works while running() is true, and then finishes what it has begun."""
        raise NotImplementedError

    def check(self) -> None:
        """Checks safety and progress, on healthy servers."""
        raise NotImplementedError

    def close(self) -> None:
        """Ends child processes. It is also called after a failure."""

    def pick(self, name: str, options: Sequence[Option]) -> Option:
        return self.world.choices.pick(f"{self.name}.{name}", options)

    def chance(self, name: str, percent: int = 50) -> bool:
        return self.world.choices.chance(f"{self.name}.{name}", percent)

    def running(self, mean_pause_s: float = 0) -> bool:
        """Pauses for a random time. Returns false once the disturbances have ended."""
        return not self.world.calm.wait(self.random.uniform(0, 2 * mean_pause_s))

    def connect(self, node: Node | None = None, **login: Any) -> Connection:
        """Connections to the main server use WebSocket or TLS in some seeds."""
        node = node or self.node
        is_main = node.name == "main"
        connection = Connection(node, self._websocket and is_main, login, self._observe, self._tls_port if is_main else 0)
        self.spawn(connection.read_forever, background=True)
        connection.await_connected()
        return connection

    def spawn(self, task: Callable[[], object], background: bool = False) -> None:
        """Runs a task on a thread. The next phase waits for it, unless it is a background task."""
        def guarded() -> None:
            with self.world.recording_errors(self.name):
                task()

        thread = threading.Thread(target=guarded, name=self.name, daemon=True)
        thread.start()
        if not background:
            self._threads.append(thread)

    def join(self) -> None:
        for thread in self._threads:
            thread.join(3 * PATIENCE_S)
            check(not thread.is_alive(), f"{self.name} did not finish")

    def log(self, *words: object) -> None:
        self.world.log(self.name, *words)

    def met(self, disturbance: str) -> None:
        """Counts for the summary. "rollback" means that a client was told of a failed write."""
        self.world.result.met[self.name, disturbance] += 1

    def count(self, what: str, amount: int = 1) -> None:
        """Adds to a figure that the summary reports, but does not judge."""
        self.world.result.counts[f"{self.name}: {what}"] += amount

    def expect(self, holds: object, rule: str, *evidence: object, unless: Exemption | None = None) -> bool:
        """Records a failure, and continues. `rule` is a fixed sentence, by which the summary groups seeds."""
        if holds:
            return True
        if self._is_in_force(unless):
            self.world.result.exemptions.add(f"{self.name}: {unless}")
        else:
            self.world.fail(f"{self.name}: {rule}", " ".join(str(each)[:600] for each in evidence))
        return False

    def await_none(self, remaining: Callable[[], object], rule: str, unless: Exemption | None = None) -> bool:
        """Expects that `remaining` eventually returns nothing. An exemption shortens the wait."""
        deadline = time.monotonic() + (2 if self._is_in_force(unless) else PATIENCE_S)
        pause_s = RETRY_S
        while (left := remaining()) and time.monotonic() < deadline:
            time.sleep(pause_s)
            pause_s *= 1.2
        return self.expect(not left, rule, left, unless=unless)

    def _is_in_force(self, exemption: Exemption | None) -> bool:
        return exemption is not None and not (self.world.settings.strict and isinstance(exemption, KnownDefect))

    def _observe(self, subject: str, reply: Message) -> None:
        if ".MSG.GET." not in subject:
            self.log(subject, "->", reply.status or reply.data[:1000])
        if b'"error"' in reply.data and DISK_ERROR.search(reply.data):
            self.met("rollback")


def discover() -> dict[str, type[Workload]]:
    found = {}
    for path in sorted(Path(__file__).with_name("workloads").glob("*.py")):
        module = importlib.import_module(f"tests.swarm.workloads.{path.stem}")
        [found[path.stem]] = (each for each in vars(module).values() if isinstance(each, type)
                              and issubclass(each, Workload) and each.__module__ == module.__name__)
    return found
