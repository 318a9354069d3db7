"""A client of paho or mqtt.js in a process of its own, which a test steers as it does a Device. Payloads are text."""

import json
import shutil
import socket
import subprocess
import sys
from collections import deque
from pathlib import Path
from typing import Any, Self

from tests.mqtt.device import Message
from tests.support.server_process import PATIENCE_S, Skipped, check, equal

HERE = Path(__file__).parent


def python_with_paho() -> str:
    """A package of the system is for the interpreter of the system, which need not be the one that runs the tests."""
    for python in filter(shutil.which, (sys.executable, "/usr/bin/python3")):
        if subprocess.run([python, "-c", "import paho.mqtt.client"], capture_output=True, check=False).returncode == 0:
            return python
    raise Skipped("there is no paho-mqtt")


def node_with_mqtt_js() -> str:
    if not shutil.which("node") or not (HERE.parent / "interop/node_modules/mqtt").exists():
        raise Skipped("there is no mqtt.js")
    return "node"


def paho(port: int, client_id: str, version: int = 4, keep_alive: int = 60, **more: object) -> "Library":
    """`more`: user, password, will as (topic, payload, QoS, retain)."""
    return Library([python_with_paho(), HERE / "steered_paho.py"], port=port, client_id=client_id, version=version,
                   keep_alive=keep_alive, **more)  # fmt: skip


def mqtt_js(port: int, client_id: str, version: int = 4, keep_alive: int = 60, **more: object) -> "Library":
    """`more`: will, and properties by the names of mqtt.js."""
    return Library([node_with_mqtt_js(), HERE / "steered.mjs"], port=port, client_id=client_id, version=version,
                   keep_alive=keep_alive, **more)  # fmt: skip


class Library:
    """Use it in a `with`. The process answers each command by {"done": ...}. A lost connection fails the test."""

    def __init__(self, command: list[str | Path], **settings: object) -> None:
        self._line, far = socket.socketpair()
        with far:
            self._process = subprocess.Popen([*command, json.dumps(settings)], stdin=far.fileno(), stdout=far.fileno())
        self._line.settimeout(PATIENCE_S)
        self._events = self._line.makefile("rb")
        self._kept: deque[Message] = deque()
        self.connected: dict[str, Any] = {}  # the properties of the CONNACK, by the names of paho

    def __enter__(self) -> Self:
        try:
            self.connected = self._done()
            equal(self.connected.pop("code"), 0)
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """As if the power had gone."""
        self._process.kill()
        self._process.wait()
        self._events.close()
        self._line.close()

    def _read(self) -> Any:
        event = json.loads(self._events.readline() or '{"lost": true}')
        check("lost" not in event, "the library has lost its connection")
        if "message" in event:
            topic, payload, qos, retain, ids = event["message"]
            self._kept.append(Message(topic, payload.encode(), qos, retain, properties=tuple((0x0B, each) for each in ids)))
        return event

    def _done(self) -> Any:
        while "done" not in (event := self._read()):
            pass
        return event["done"]

    def _run(self, **command: object) -> Any:
        self._line.sendall(json.dumps(command).encode() + b"\n")
        return self._done()

    def subscribe(self, *filters: str, qos: int = 0, identifier: int = 0) -> Any:
        """The codes of the SUBACK. Only paho sends the identifier."""
        return self._run(filters=filters, qos=qos, id=identifier)

    def publish(self, topic: str, payload: str, qos: int = 0, retain: bool = False, expiry_s: int = 0) -> None:
        """With QoS 1 and 2 it returns when the server has the message. Only mqtt.js sends the expiry."""
        self._run(topic=topic, payload=payload, qos=qos, retain=retain, expiry_s=expiry_s)

    def next(self) -> Message:
        while not self._kept:
            self._read()
        return self._kept.popleft()

    def take(self, count: int) -> list[Message]:
        return [self.next() for _ in range(count)]
