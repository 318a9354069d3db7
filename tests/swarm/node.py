"""One server of a seed. It keeps its ports and its store across restarts."""

import contextlib
import json
import shutil
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from tests.admission.certificates import server_tls
from tests.support.power_cut import PowerCutServer
from tests.support.server_process import PATIENCE_S, Missing, ServerProcess
from tests.swarm.disk import Disk

INTERRUPTIONS = ("stop", "kill", "power_cut", "reload", "lame_duck")
CLEAN_ENDS = ("stop", "lame_duck")
LAME_DUCK_S = 1.5  # each reactor closes one client per second; a stop then closes the others
CUT_WAIT_S = 0.3  # for the disk call at which the power is to fail
STOP_WAIT_S = 2  # how long a stopping server waits for unfinished work


@dataclass
class Life:
    """One process of a node."""

    is_old_release: bool
    had_disk_fault: bool = False
    end: str = ""  # "stop", "lame_duck", "kill" or "power_cut"; set just before the signal is sent
    stopped_slowly: bool = False

    @property
    def has_crashed(self) -> bool:
        return self.end in ("kill", "power_cut")

    @property
    def is_orderly(self) -> bool:
        """The release under test had a healthy disk, did not crash, and had the time to finish its work."""
        return not (self.is_old_release or self.had_disk_fault or self.stopped_slowly) and self.end in ("", *CLEAN_ENDS)


class Node:
    """Workloads configure a node before it starts. Only the seed's main thread starts and ends it."""

    def __init__(self, name: str, folder: Path, binary: Path, has_store: bool) -> None:
        self.name, self.folder, self.has_store = name, folder, has_store
        self.is_pipit = binary.name != "nats-server"
        self.interruptions = set(INTERRUPTIONS)  # a workload removes those that its guarantee excludes
        self.disk: Disk | None = None
        self.preloads: list[Path] = []  # further libraries, and the variables that they read
        self.env: dict[str, str] = {}
        self.memory_limit_mb = 0  # 0: the seed chooses
        self.image: Node | None = None  # the node whose disk it gets a copy of; see clone()
        self.has_name = True  # false omits `server_name`
        self.lives: list[Life] = []
        self.before_stop: list[Callable[[], None]] = []  # for requests that should be in flight at a clean stop
        self.store = folder / "disk"
        self._binary = binary
        self._program = folder / ("pipit" if self.is_pipit else "nats-server")
        self._ports: dict[str, socket.socket] = {}
        self._blocks: dict[str, list[str | Callable[[], str]]] = {"": []}
        self._tls_listeners: dict[str, object] = {}
        self._server: ServerProcess | None = None
        self._log_lock = threading.Lock()
        folder.mkdir()
        self.install(binary)
        self.configure(f'listen: "127.0.0.1:{self.port()}", http: "127.0.0.1:{self.port("http")}"')
        self.configure(lambda: f"server_name: {name}" if self.has_name else "")

    def port(self, name: str = "client") -> int:
        """Reserves a port on first use. Connections are refused while the server is down."""
        if name not in self._ports:
            reserved = self._ports[name] = socket.socket()
            reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reserved.bind(("127.0.0.1", 0))
        return int(self._ports[name].getsockname()[1])

    def configure(self, text: str | Callable[[], str], block: str = "") -> None:
        """Adds text to the top level or to a block, such as "jetstream". Equal texts are added once.

        A function is called at the first start, so several workloads can contribute to its text.
        """
        if text not in self._blocks.setdefault(block, []):
            self._blocks[block].append(text)

    def listen(self, block: str) -> int:
        """Opens the listener of "websocket", "mqtt" or "leafnodes" without TLS, and returns its port."""
        self.configure(f'listen: "127.0.0.1:{self.port(block)}"', block)
        if block == "websocket":
            self.configure("no_tls: true", block)
        return self.port(block)

    def listen_tls(self, protocol: str) -> int:
        """Opens another port of a Pipit for "nats", "websocket", "mqtt" or "leaf", and returns it."""
        port = self.port(f"{protocol} with TLS")
        tls = server_tls() | {"timeout": PATIENCE_S} | ({"handshake_first": True} if protocol == "nats" else {})
        if not self._tls_listeners:
            self.configure(lambda: f"listeners: {json.dumps(list(self._tls_listeners.values()))}")
        self._tls_listeners[protocol] = {"protocol": protocol, "listen": f"127.0.0.1:{port}", "tls": tls}
        return port

    @property
    def server(self) -> ServerProcess:
        assert self._server
        return self._server

    @property
    def has_crashed(self) -> bool:
        return any(life.has_crashed for life in self.lives)

    @property
    def had_disk_fault(self) -> bool:
        return any(life.had_disk_fault for life in self.lives)

    @property
    def had_only_power_cuts(self) -> bool:
        """Its power has failed, and its disk has not. Its kills come between two disk calls, so they tear nothing."""
        return any(life.end == "power_cut" for life in self.lives) and not self.had_disk_fault

    def has_logged(self, text: str) -> bool:
        """Searches the logs of all its processes. Call it only in check()."""
        return text in self.read_logs()

    def read_logs(self) -> str:
        earlier = self.folder / "server.log"
        with self._log_lock:
            return (earlier.read_text() if earlier.exists() else "") + str(self.server.read_log())

    def install(self, binary: Path) -> None:
        """Takes effect at the next start."""
        self._program.unlink(missing_ok=True)
        self._program.symlink_to(binary)

    def boot(self, seed: int, tools: Path) -> None:
        """The first start."""
        env = self.disk.env | self.env if self.disk else None
        if env:
            env["LD_PRELOAD"] = " ".join(map(str, [env["LD_PRELOAD"], *self.preloads]))
        self._begin_life()
        if "power_cut" in self.interruptions:
            self._server = PowerCutServer(str(self._program), self._config("@DIR@/js"), seed, build=tools, env=env)
            self.store = self.server.folder / "js"
        else:
            self._server = ServerProcess(self._program, self._config(str(self.store)), env=env)
        self.server.ready()

    def clone(self) -> None:
        """Restarts from a copy of the store of `image`. Both have booted, and no client has connected."""
        image = self.image
        is_simulated = isinstance(self.server, PowerCutServer)
        # A simulated disk needs the journal of its files.
        if not image or (is_simulated and not isinstance(image.server, PowerCutServer)):
            return
        for node in (image, self):
            node.end("stop")
        shutil.rmtree(self.store / "jetstream")
        shutil.copytree(image.store / "jetstream", self.store / "jetstream")
        if is_simulated:
            shutil.copy(image.server.folder / "disk.journal", self.server.folder)
        for node in (image, self):
            node.start()

    def start(self) -> None:
        self._begin_life()
        self.server.launch()
        try:
            self.server.ready()
        except Missing:
            # The manual promises a start on a full disk, but not on one that fails every write.
            if not (self.disk and self.disk.is_failing) or self.disk.fault == "full_disk":
                raise
            self.lives[-1].end = "stop"
            self._keep_log(self.server.end()[1])
            self.disk.heal()
            self.start()

    def cut_power(self, call: int) -> None:
        """Cuts the power before that write or sync, counted from now. An idle server loses it soon afterwards."""
        assert isinstance(self.server, PowerCutServer)
        self.lives[-1].end = "power_cut"
        self.server.fail_at(call)
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.server.process.wait(CUT_WAIT_S)
        self.end("power_cut")

    def cut_power_during_start(self, call: int) -> None:
        assert isinstance(self.server, PowerCutServer)
        self._begin_life()
        self.lives[-1].end = "power_cut"
        self.server.fail_at(call)
        self.server.launch()
        self.server.await_ready_or_off()
        self.end("power_cut")

    def end(self, how: str) -> None:
        """Raises if the server has crashed by itself, or a sanitizer has reported an error."""
        if how in CLEAN_ENDS:
            for send_requests in self.before_stop:
                send_requests()
        self.lives[-1].end = how
        began = time.monotonic()
        if how == "stop":
            self.server.send(signal.SIGTERM)
        elif how == "lame_duck":
            self.server.send(signal.SIGUSR2)
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.server.process.wait(LAME_DUCK_S)
            self.server.send(signal.SIGINT)
            # The stop takes over the unfinished work of lame duck mode, and waits as long again.
            self.lives[-1].stopped_slowly = time.monotonic() - began >= STOP_WAIT_S
            began = time.monotonic()
        elif not isinstance(self.server, PowerCutServer):
            self.server.send(signal.SIGKILL)
        elif how == "kill":
            self.server.kill()
        else:
            self.server.cut()
        _, log = self.server.end()
        self.lives[-1].stopped_slowly |= time.monotonic() - began >= STOP_WAIT_S
        self._keep_log(log)

    def check_store(self) -> str:
        """Runs `pipit check` on the stopped server's store. Returns its output if it fails."""
        if isinstance(self.server, PowerCutServer):
            return self.server.check_store()
        done = subprocess.run([self._program, "check", self.store], capture_output=True, text=True, check=False,
                              timeout=PATIENCE_S)
        return (done.stdout + done.stderr or f"exit status {done.returncode}") if done.returncode else ""

    def close(self, keeps_store: bool) -> None:
        if not self._server:
            return
        try:
            if not self.lives[-1].end:
                self.end("kill")
        finally:
            self.server.process.kill()
            if keeps_store:
                with contextlib.suppress(OSError):
                    shutil.copytree(self.store / "jetstream", self.folder / "store/jetstream")

    def _begin_life(self) -> None:
        self.lives.append(Life(self._program.readlink() != self._binary, bool(self.disk and self.disk.is_failing)))

    def _config(self, store: str) -> str:
        if self.has_store:
            self.configure(f'store_dir: "{store}", max_file_store: 1G', "jetstream")
        blocks = {block: [line() if callable(line) else line for line in lines] for block, lines in self._blocks.items()}
        text = "".join(f"{block} {{\n  " + "\n  ".join(lines) + "\n}\n" if block else "\n".join(lines) + "\n"
                       for block, lines in blocks.items())
        (self.folder / "server.conf").write_text(text)
        return text

    def _keep_log(self, text: str) -> None:
        with (self.folder / "server.log").open("a") as log:
            print(f"{text}--- {self.lives[-1]}", file=log)
