"""A server with MQTT for one case, and its clients."""

import re
import signal
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any

from tests.mqtt.device import Device, Message
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, tap

STORE = 'jetstream { store_dir: "@DIR@/js", max_mem: 16M, max_file: 1G }'
MEMORY = ""


class Home(ServerProcess):
    """`mqtt`, `top`: more settings for that block and beside it. The program is the first argument of the test."""

    def __init__(self, mqtt: str = "", top: str = "", store: str = STORE, binary: str = "", **popen: Any) -> None:
        config = f"listen: 127.0.0.1:-1\nhttp: 127.0.0.1:-1\n{store}\nmqtt {{ listen: 127.0.0.1:-1\n{mqtt} }}\n{top}\n"
        ServerProcess.__init__(self, binary or sys.argv[1], config=config, **popen)
        self._reloads = 0

    def device(self, *args: Any, **more: Any) -> Device:
        return Device(self.ready().port("MQTT clients"), *args, **more)

    def keeper(self, name: str, version: int = 4, properties: Any = (), clean: bool = False, **more: Any) -> Device:
        """A client whose session stays."""
        return self.device(name, version, clean=clean, properties=[(0x11, 3600), *properties], **more)

    def program(self) -> NatsClient:
        return NatsClient(self.ready().port())

    def api(self, what: str, body: object = None) -> Any:
        with self.program() as program:
            return api(program, what, body)

    def queues(self) -> list[str]:
        return self.api("CONSUMER.NAMES.$MQTT_msgs")["consumers"] or []

    def stored(self, stream: str) -> int:
        return int(self.api("STREAM.INFO." + stream)["state"]["messages"])

    def restart(self, number: int = signal.SIGKILL) -> None:
        self.stop(number)
        self._reloads = 0
        self.launch()

    @contextmanager
    def without_mqtt(self) -> Iterator[None]:
        """Streams store messages meanwhile as if a crash had come before their copies."""
        config = self.config.read_text()
        self.config.write_text(re.sub(r"\nmqtt \{([^{}]|\{[^{}]*\})*\}", "", config))
        self.restart(signal.SIGTERM)
        yield
        self.config.write_text(config)
        self.restart()

    def reload(self, old: str, new: str) -> None:
        self.config.write_text(self.config.read_text().replace(old, new))
        self._reloads += 1
        self.send(signal.SIGHUP)
        self.wait_log("Reloaded server configuration", self._reloads)


def payloads(messages: Iterable[Message]) -> list[bytes]:
    return [message.payload for message in messages]


def run_cases(names: dict[str, Any], only: list[str], at_once: int = 4) -> None:
    """Runs the functions case_... of a module whose names contain the texts of `only`."""
    cases = [(name[5:].replace("_", " "), case) for name, case in names.items() if name.startswith("case_")]
    tap([(name, case) for name, case in cases if all(part in name for part in only)], at_once=at_once)
