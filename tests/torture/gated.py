"""A server with sync_gate.c before its syncs, for tests whose arguments are PIPIT and SYNC_GATE."""
import fcntl
import json
import os
import select
import sys
from pathlib import Path
from typing import IO, Any, Self

from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, Missing, ServerProcess

PIPIT, GATE = (str(Path(argument).resolve()) for argument in sys.argv[1:3])
CONFIG = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", reactors: {}
jetstream {{ store_dir: "@DIR@/store"{} }}
"""
ROUNDS = 50  # of PING and PONG, in which what was on its way between threads arrives


class Gated:
    """with Gated() as server: its syncs pass until shut()."""

    def __init__(self, more: str = "", reactors: int = 2) -> None:
        self.asked, asked = os.pipe()
        self.gate: IO[str] | None = None
        path = Path(os.environ.get("TMPDIR", "/tmp")) / f"pipit-gate-{os.getpid()}"
        path.write_text("")
        self.path = path
        self.server = ServerProcess(PIPIT, config=CONFIG.format(reactors, more), pass_fds=(asked,), env={
            **os.environ, "LD_PRELOAD": GATE, "SYNC_GATE": str(path), "SYNC_GATE_ASKED": str(asked)})
        os.close(asked)
        self.client = NatsClient(self.server.ready().port())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.open()
        self.client.close()
        self.server.__exit__()
        os.close(self.asked)
        self.path.unlink()

    def shut(self) -> None:
        self.gate = self.path.open("r")
        fcntl.flock(self.gate, fcntl.LOCK_EX)

    def open(self) -> None:
        if self.gate:
            self.gate.close()
            self.gate = None

    def wait_asked(self) -> None:
        if not select.select([self.asked], [], [], PATIENCE_S)[0]:
            raise Missing("nothing was synced")
        os.read(self.asked, 65536)

    def api(self, call: str, body: str = "") -> Any:
        answer = json.loads(self.client.request("$JS.API." + call, body).data)
        assert "error" not in answer, answer
        return answer

    def ask(self, subject: str, body: str | bytes) -> Any:
        """Sends the request and returns where its answer will come."""
        inbox = self.client.new_inbox()
        self.client.publish(subject, body, reply=inbox)
        return inbox

    def arrived(self) -> list[bytes]:
        """What has come meanwhile."""
        for _ in range(ROUNDS):
            self.client.flush()
        return [message.data for message in self.client.kept]
