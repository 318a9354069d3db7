"""Starts a server for one run of a scenario, usually on a core of its own."""

import contextlib
import os
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO, NamedTuple

from bench.scenarios import FLOOR, MOSQUITTO, PIPIT, Scenario

START_SECONDS = 15
SERVER_CORE, GENERATOR_CORE = (sorted(os.sched_getaffinity(0)) * 2)[:2]


class Failure(Exception):
    """A run that gave no figures."""


class Ports(NamedTuple):
    nats: int
    websocket: int
    mqtt: int
    leaf: int


class Running(NamedTuple):
    process: "subprocess.Popen[bytes]"
    ports: Ports
    folder: Path  # has its store


def free_ports() -> Ports:
    with contextlib.ExitStack() as stack:
        listeners = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in Ports._fields]
        return Ports(*(listener.getsockname()[1] for listener in listeners))


def start_on(core: int | None, command: Sequence[str], output: int | IO[bytes],
             errors: int | None = None) -> "subprocess.Popen[bytes]":
    """Without a core, the process may use all."""
    pinning = [] if core is None else ["taskset", "--cpu-list", str(core)]
    return subprocess.Popen([*pinning, *command], stdin=subprocess.DEVNULL, stdout=output, stderr=errors)


def certificate(folder: Path) -> str:
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-days", "2", "-subj", "/CN=localhost", "-keyout", folder / "key.pem", "-out", folder / "cert.pem"],
                   check=True, capture_output=True)
    return f'tls {{ cert_file: "{folder}/cert.pem", key_file: "{folder}/key.pem" }}'


def configuration(server: str, scenario: Scenario, folder: Path, ports: Ports) -> tuple[str, list[int]]:
    """The text of the file, and the ports that it opens."""
    if server == MOSQUITTO:
        return (f"listener {ports.mqtt} 127.0.0.1\nallow_anonymous true\nuser root\npersistence true\n"
                f"persistence_location {folder}/\nmax_queued_messages 0\nmax_inflight_messages 0\n"), [ports.mqtt]
    security = certificate(folder) if "wss-" in scenario.name else "no_tls: true"
    text = (f"listen: 127.0.0.1:{ports.nats}\nmax_connections: 100000\n"
            f"websocket {{ listen: 127.0.0.1:{ports.websocket}, {security}, compression: true }}\n")
    opened = [ports.nats, ports.websocket]
    if scenario.reactors and server == PIPIT:
        text += f"reactors: {scenario.reactors}\n"
    # For nats-server each filter of a session is a consumer. It allows 1,000, and 65,535 pending messages for all.
    limits, pending = "", ""
    if scenario.plan == "mqtt-filters":
        limits, pending = "limits { default_max_consumers: 100000 }", ", max_ack_pending: 16"
    if "js-" in scenario.name or "mqtt" in scenario.name:
        # A default is left out, because older versions of nats-server do not know the key.
        default = "always" if server == PIPIT else "2m"
        sync = "" if scenario.sync_interval in ("", default) else f"sync_interval: {scenario.sync_interval}"
        text += f'jetstream {{\nstore_dir: "{folder}/store"\n{sync}\n{limits}\n}}\n'
    if "mqtt" in scenario.name:
        text += f"server_name: bench\nmqtt {{ listen: 127.0.0.1:{ports.mqtt}{pending} }}\n"
        opened.append(ports.mqtt)
    if "hub" in scenario.name:
        text += f"leafnodes {{ listen: 127.0.0.1:{ports.leaf} }}\n"
        opened.append(ports.leaf)
    return text, opened


def wait_for_port(process: "subprocess.Popen[bytes]", port: int, log: Path) -> None:
    deadline = time.monotonic() + START_SECONDS
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            socket.create_connection(("127.0.0.1", port), 1).close()
            return
        if process.poll() is not None:
            said = log.read_text(errors="replace")[-300:].strip()
            raise Failure(f"the server ended with {process.returncode}: {said}")
        time.sleep(0.005)
    raise Failure("the server accepts no connections")


@contextlib.contextmanager
def prepared(server: str, binary: str, scenario: Scenario) -> Iterator[tuple[list[str], Ports, list[int], Path]]:
    """Yields the command, its ports, those of them that it opens, and a name for its log."""
    with tempfile.TemporaryDirectory(prefix="pipit_bench.") as name:
        folder, ports = Path(name), free_ports()
        if server == FLOOR:
            command, opened = [binary, "floor", "--port", str(ports.nats)], [ports.nats]
        else:
            text, opened = configuration(server, scenario, folder, ports)
            (folder / "server.conf").write_text(text)
            command = [binary, "-c", str(folder / "server.conf")]
        yield command, ports, opened, folder / "log"


@contextlib.contextmanager
def running(server: str, binary: str, scenario: Scenario) -> Iterator[Running]:
    """The binary of the floor is pipit_load."""
    with prepared(server, binary, scenario) as (command, ports, opened, log), log.open("wb") as sink:
        process = start_on(SERVER_CORE if scenario.is_pinned else None, command, sink, subprocess.STDOUT)
        try:
            for port in opened:
                wait_for_port(process, port, log)
            yield Running(process, ports, log.parent)
        finally:
            process.kill()  # its store is deleted, so a shutdown would only take time
            process.wait()
