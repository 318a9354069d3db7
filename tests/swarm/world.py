"""What the workloads of one seed share: choices, servers, links, the event log and the result."""

import contextlib
import threading
import traceback
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import Any, TypeVar, cast

from tests.support.line import Line
from tests.swarm.choices import Choices
from tests.swarm.node import Node
from tests.swarm.settings import Settings

Shared = TypeVar("Shared")


@dataclass
class Result:
    choices: dict[str, str] = field(default_factory=dict)
    failures: dict[str, str] = field(default_factory=dict)  # the first evidence for each broken rule
    exemptions: set[str] = field(default_factory=set)
    met: Counter[tuple[str, str]] = field(default_factory=Counter)  # by workload and disturbance
    counts: Counter[str] = field(default_factory=Counter)


class World:
    def __init__(self, settings: Settings, seed: int, folder: Path) -> None:
        self.settings, self.folder = settings, folder
        self.choices = Choices(seed, settings.overrides)
        self.result = Result(self.choices.made)
        self.has_tls = self.choices.chance("tls", 25)
        self.nodes: dict[str, Node] = {}
        self.links: dict[str, Line] = {}
        self.cut_links: set[str] = set()  # those that were ever cut, frozen or slowed down
        self.calm = threading.Event()  # the disturbances have ended, and every server is up
        self._shared: dict[object, Any] = {}
        self._events = (folder / "events.log").open("a", buffering=1)
        self._log_lock = threading.Lock()

    def node(self, name: str = "main", binary: str | Path | None = None, has_store: bool = True) -> Node:
        """Adds the server on first use. `binary` is for a nats-server, which gets no disk faults and no crashes."""
        if name not in self.nodes:
            self.nodes[name] = Node(name, self.folder / name, Path(binary or self.settings.pipit), has_store)
        return self.nodes[name]

    def link(self, name: str, target_port: int) -> Line:
        """Adds, on first use, a proxy that the disturbances cut and freeze. Connect to its `port`."""
        if name not in self.links:
            self.links[name] = Line(target_port)
        return self.links[name]

    def shared(self, make: Callable[["World"], Shared]) -> Shared:
        """Calls `make` once per seed, for a topology that several workloads use."""
        if make not in self._shared:
            self._shared[make] = make(self)
        return cast(Shared, self._shared[make])

    def log(self, *words: object) -> None:
        with self._log_lock:
            self._events.write(f"{datetime.now().astimezone():%H:%M:%S.%f} {' '.join(map(str, words))}\n")

    def fail(self, rule: str, evidence: str) -> None:
        self.log("FAILED", rule, evidence)
        self.result.failures.setdefault(rule, evidence)

    @contextlib.contextmanager
    def recording_errors(self, name: str) -> Iterator[None]:
        """Turns an exception into a failure of the seed."""
        try:
            yield
        except Exception as error:  # noqa: BLE001
            self.log(traceback.format_exc())
            self.fail(f"{name}: {type(error).__name__}", str(error))
