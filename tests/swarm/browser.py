"""Pages that run the browser SDK under Node, through browser.mjs."""

import json
import os
import queue
import shutil
import subprocess
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.admission.certificates import server_tls
from tests.rooms.shared_secret import ISSUER, SECRET
from tests.support.server_process import PATIENCE_S, check
from tests.swarm.settings import ROOT, Settings
from tests.swarm.topology import ROOMS_ISSUER, Site
from tests.swarm.workload import Workload
from tests.swarm.world import World

NODE_MODULES = ROOT / "tests/interop/node_modules"
ESBUILD = NODE_MODULES / ".bin/esbuild"


class Browser:
    """One Node process for all pages of a seed."""

    def __init__(self, world: World) -> None:
        self.pages: dict[str, Page] = {}
        self._world = world
        self._lock = threading.Lock()
        program, sdk = world.folder / "browser.mjs", world.settings.sdk or ROOT / "server/package/page"
        subprocess.run([ESBUILD, Path(__file__).with_suffix(".mjs"), "--bundle", "--format=esm", "--external:node:*",
                        f"--alias:sdk={sdk}", f"--outfile={program}", "--log-level=error"],
                       env=os.environ | {"NODE_PATH": str(NODE_MODULES)}, check=True)
        trust = {"NODE_EXTRA_CA_CERTS": str(server_tls()["ca_file"])} if world.has_tls else {}
        # Without --liftoff-only, optimising Node's HTTP parser takes more CPU time than the pages.
        self._process = subprocess.Popen(["node", "--liftoff-only", program], text=True,
                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=os.environ | trust)
        check(self._process.stdout and self._process.stdout.readline(), "Node did not start; see output.log")
        threading.Thread(target=self._read_events, daemon=True).start()

    def send(self, *command: object) -> None:
        with self._lock:
            print(json.dumps(command), file=self._process.stdin, flush=True)

    def _read_events(self) -> None:
        """Node exits when the seed's process closes its input."""
        with self._world.recording_errors("browser"):
            for line in self._process.stdout or ():
                name, kind, *values = json.loads(line)
                self._world.log(name, kind, *(str(value)[:150] for value in values))
                self.pages[name].dispatch(kind, values)
            check(False, "Node has exited; see output.log")


class PageWorkload(Workload):
    def __init__(self, world: World, name: str) -> None:
        super().__init__(world, name)
        self.site, self.browser = world.shared(Site), world.shared(Browser)

    @classmethod
    def missing(cls, settings: Settings) -> str:
        return "" if shutil.which("node") and ESBUILD.exists() else "Node and tests/interop's packages"


class Page:
    """The tab of one user. `handlers` receive the events of browser.mjs, on the browser's thread."""

    def __init__(self, workload: PageWorkload, user: str, asks: bool = False, **handlers: Callable[..., object]) -> None:
        """With `asks`, the user may use only the rooms that the page has asked for, and the command `permit` lists."""
        self.name = f"{workload.name}-{user}"
        self._login: dict[str, object] = {"issuer": ROOMS_ISSUER, "asks": True} if asks else {"issuer": ISSUER}
        self.identity = f"{self._login['issuer']}#{self.name}"
        self._workload, self._handlers = workload, handlers
        self._answers: dict[str, queue.SimpleQueue[list[Any]]] = {}
        workload.browser.pages[self.name] = self
        self.open()

    def open(self) -> None:
        world = self._workload.world
        tokens = self._login | {"secret": SECRET, "seconds": world.choices.pick("token_s", [5, 3600, 3600])}
        self.do("open", self._workload.site.urls, tokens)

    def do(self, command: str, *arguments: object) -> None:
        self._workload.browser.send(self.name, command, *arguments)

    def ask(self, command: str, *arguments: object) -> list[Any]:
        """Waits for the event that has the command's name."""
        self._answers[command] = queue.SimpleQueue()
        self.do(command, *arguments)
        return self._answers[command].get(timeout=PATIENCE_S)

    def dispatch(self, kind: str, values: list[Any]) -> None:
        if kind in self._handlers:
            self._handlers[kind](*values)
        elif kind in self._answers:
            self._answers[kind].put(values)
