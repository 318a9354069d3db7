#!/usr/bin/env python3
"""Measures how long it takes until all clients are back, if they connect at once with TLS, as after a restart.

    PYTHONPATH=. python3 -m bench.storm PIPIT [--only websocket|tcp] [OPTION...]

Each server runs on one core with its default timeouts, and the clients on another. Their key share is X25519. A WebSocket
client has its own bearer JWT, and waits 20 s for its login; a TCP client waits 2 s. After a failure, a client retries within
2 to 3 s. nats-server is the one in $NATS_SERVER, else the first on PATH. It needs Go and the command `openssl`.

"Cost" is the server's CPU time for each client, as a multiple of its CPU time if clients connect four at a time. It
approximates the signatures for each client. "Latency" is the 99th percentile of the round trips of a client that stays connected.
"""

import argparse
import dataclasses
import json
import os
import resource
import select
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from bench.figures import digits, table
from bench.storage import used_by
from tests.support import nkeys
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, WebSocket, genuine_server, keep_usual_limits

KEYS = {"ecdsa": ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"], "rsa-2048": ["rsa:2048"], "rsa-4096": ["rsa:4096"]}
CALM_CLIENTS = 200
OPERATOR, ACCOUNT = nkeys.key("O", 1), nkeys.key("A", 2)


@dataclasses.dataclass(frozen=True)
class Storm:
    is_websocket: bool
    clients: int
    timeout_s: float
    key: str = "rsa-2048"
    retry_s: float = 2
    round_trip_ms: int = 0
    hello_retry: bool = False
    limit_s: float = 120
    at_once: int = 0  # 0: all

    def __str__(self) -> str:
        return f"{self.clients:,} {'WebSockets with tokens' if self.is_websocket else 'TCP clients'}"

    def login(self, number: int) -> dict[str, Any]:
        if not self.is_websocket:
            return {"verbose": False}
        return {"verbose": False, "jwt": nkeys.user_jwt(ACCOUNT, nkeys.Key("U", 10 + number), {"bearer_token": True})}

    def config(self, certificate: Path) -> str:
        """The other port has no TLS, and serves the client that stays connected."""
        curves = ", curve_preferences: [CurveP256]" if self.hello_retry else ""
        tls = f'tls {{ cert_file: "{certificate}.pem", key_file: "{certificate}.key"{curves} }}'
        if not self.is_websocket:
            return f'listen: "127.0.0.1:-1", {tls}, websocket {{ listen: "127.0.0.1:-1", no_tls: true }}'
        return f"""listen: "127.0.0.1:-1", websocket {{ listen: "127.0.0.1:-1", {tls} }}
            operator: "{nkeys.jwt("operator", OPERATOR, OPERATOR.public)}", resolver: MEMORY
            resolver_preload {{ {ACCOUNT.public}: "{nkeys.account_jwt(OPERATOR, ACCOUNT)}" }}"""


@dataclasses.dataclass(frozen=True)
class Outcome:
    connected: int
    attempts: int
    seconds: float
    cpu_ns: int  # of the server
    latency_ms: float


class Stage:
    """The clients' program and the certificates, in a folder. With `is_pinned`, servers and clients get one core each."""

    def __init__(self, folder: Path, is_pinned: bool) -> None:
        self._folder = folder
        cores = sorted(os.sched_getaffinity(0))
        self._server_cores, self._client_cores = (cores[:1], cores[-1:]) if is_pinned else (cores, cores)
        _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
        subprocess.run(["go", "build", "-buildvcs=false", "-o", folder, "."], cwd=Path(__file__).with_name("storm_clients"),
                       check=True)

    def certificate(self, key: str) -> Path:
        base = self._folder / key
        if not base.with_suffix(".pem").exists():
            subprocess.run(["openssl", "req", "-x509", "-newkey", *KEYS[key], "-nodes", "-keyout", f"{base}.key", "-out",
                            f"{base}.pem", "-days", "2", "-subj", "/CN=localhost"], check=True, capture_output=True)
        return base

    def run(self, binary: str, storm: Storm) -> Outcome:
        logins = self._folder / "logins"
        logins.write_text("".join(json.dumps(storm.login(number)) + "\n" for number in range(storm.clients)))
        os.sched_setaffinity(0, self._server_cores)
        with ServerProcess(binary, storm.config(self.certificate(storm.key))) as server:
            os.sched_setaffinity(0, self._client_cores)
            tcp_port, web_port = server.ready().port(), server.port("websocket clients")
            command = [str(self._folder / "storm_clients"), f"-port={web_port if storm.is_websocket else tcp_port}",
                       f"-logins={logins}", f"-websocket={storm.is_websocket}", f"-timeout={storm.timeout_s}s",
                       f"-retry={storm.retry_s}s", f"-round-trip={storm.round_trip_ms}ms", f"-limit={storm.limit_s}s",
                       f"-at-once={storm.at_once}", f"-hello-retry={storm.hello_retry}"]
            with NatsClient(tcp_port, None if storm.is_websocket else WebSocket(web_port), **storm.login(-1)) as bystander:
                return watch(server, bystander, command)


def watch(server: ServerProcess, bystander: NatsClient, command: list[str]) -> Outcome:
    bystander.flush()
    before_ns = used_by(server.pid)[0]
    round_trips = [0.0]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as clients:
        assert clients.stdout
        while not select.select([clients.stdout], [], [], 0.01)[0]:
            began = time.monotonic()
            bystander.flush()
            round_trips.append(time.monotonic() - began)
            server.forget_log()
        cpu_ns = used_by(server.pid)[0] - before_ns
        result = json.loads(clients.stdout.readline())
    return Outcome(**result, cpu_ns=cpu_ns, latency_ms=1000 * sorted(round_trips)[len(round_trips) * 99 // 100])


def figures(stage: Stage, binary: str, storm: Storm) -> list[str]:
    calm = stage.run(binary, dataclasses.replace(storm, clients=CALM_CLIENTS, at_once=4, round_trip_ms=0))
    outcome = stage.run(binary, storm)
    is_over = outcome.connected == storm.clients
    return [digits(outcome.seconds) if is_over else f"{outcome.connected:,} clients in {storm.limit_s:g} s",
            digits(outcome.attempts / storm.clients),
            digits(outcome.cpu_ns / storm.clients / (calm.cpu_ns / CALM_CLIENTS)), digits(outcome.latency_ms)]


def main() -> int:
    storms = {"websocket": Storm(True, 10_000, 20), "tcp": Storm(False, 2_000, 2)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("pipit")
    parser.add_argument("--only", choices=storms)
    parser.add_argument("--alone", action="store_true", help="without nats-server")
    parser.add_argument("--clients", type=int)
    parser.add_argument("--timeout-s", type=float, help="of a client's attempt")
    parser.add_argument("--key", choices=KEYS, help=f"of the server; default: {Storm.key}")
    parser.add_argument("--round-trip-ms", type=int)
    parser.add_argument("--hello-retry", action="store_true", default=None, help="the server asks for a P-256 key share")
    parser.add_argument("--limit-s", type=float, help=f"for a storm; default: {Storm.limit_s}")
    arguments = parser.parse_args()
    changes = {field.name: value for field in dataclasses.fields(Storm)
               if (value := getattr(arguments, field.name, None)) is not None}
    servers = {"Pipit": arguments.pipit} | ({} if arguments.alone or not genuine_server() else {"nats-server": genuine_server()})
    keep_usual_limits()
    with tempfile.TemporaryDirectory(prefix="pipit_bench.") as folder:
        stage = Stage(Path(folder), is_pinned=True)
        chosen = [dataclasses.replace(storm, **changes) for name, storm in storms.items() if arguments.only in (None, name)]
        rows = [[f"{storm}, {name}", *figures(stage, binary, storm)] for storm in chosen for name, binary in servers.items()]
    print(table(["", "all are back after, s", "attempts for each client", "cost", "latency, ms"], rows))
    return 0


if __name__ == "__main__":
    sys.exit(main())
