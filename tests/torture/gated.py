"""A server with sync_gate.c before its syncs, for tests whose arguments are PIPIT and SYNC_GATE."""
import json
import sys
from pathlib import Path
from typing import Any, Self

from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess
from tests.support.slow_disk import SlowDisk

PIPIT, GATE = (str(Path(argument).resolve()) for argument in sys.argv[1:3])
CONFIG = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", reactors: {}
jetstream {{ store_dir: "@DIR@/store"{} }}
"""
ROUNDS = 50  # of PING and PONG, in which what was on its way between threads arrives


class Gated:
    """with Gated() as server: its syncs pass until shut()."""

    def __init__(self, more: str = "", reactors: int = 2) -> None:
        self.disk = SlowDisk(GATE)
        self.shut, self.open, self.wait_asked = self.disk.hold, self.disk.release, self.disk.wait_held
        self.server = ServerProcess(PIPIT, config=CONFIG.format(reactors, more), env=self.disk.env)
        self.client = NatsClient(self.server.ready().port())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        with self.disk, self.server, self.client:
            self.disk.release()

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
