"""A site with rooms on several fronts: a hub, fronts before it, and the lines between them."""

import contextlib
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Self

from tests.rooms.shared_secret import ISSUER, SECRET, hs256_token
from tests.support.jetstream_client import api
from tests.support.line import Line
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, Skipped, WebSocket, check, genuine_server, wait_until

# The kinds of hubs: a genuine server, a cluster of three, a Pipit, and a Pipit that has pages of its own.
GENUINE, CLUSTER, PIPIT, PIPIT_WITH_PAGES = "nats-server", "cluster", "Pipit", "Pipit with pages"
BACKEND = {"user": "app", "pass": "app"}
ROOMS = f'history: [CHAT], presence: ["chat.*"], moderators: ["{ISSUER}#mia"]'
LISTENERS = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1"\n'
HUB = """jetstream { store_dir: "@DIR@/store", domain: hub }
leafnodes { listen: "127.0.0.1:-1", no_advertise: true }
accounts { APP { jetstream: enabled, users: [ { user: app, password: app } ] } }
"""


def identity(name: str) -> str:
    return f"{ISSUER}#{name}"


def pages_config(rooms: str = ROOMS, openid: str = "") -> str:
    """Pages log in by a token, and have no permissions. The back end logs in as BACKEND."""
    return f"""{LISTENERS}reactors: 2, websocket {{ listen: "127.0.0.1:-1", no_tls: true, http_api: true }}
{rooms}
authorization {{
  users: [ {{ user: app, password: app }} ]
  openid {{ issuer: "{ISSUER}", audience: chat, secret: "{SECRET}", sender_header: true, {openid} }}
}}
"""


class Front(ServerProcess):
    """A Pipit that pages connect to. `line` leads to its hub; the hub itself has none."""

    line: Line

    def page(self, name: str, **claims: Any) -> NatsClient:
        """A page whose user is logged in."""
        socket = WebSocket(self.port("websocket clients"))
        client = NatsClient(0, line=socket, auth_token=hs256_token(sub=name, **claims))
        client.flush()
        return client

    def backend(self) -> NatsClient:
        client = NatsClient(self.port(), **BACKEND)
        client.flush()
        return client

    def fronts(self) -> dict[str, Any]:
        """What its page shows of each front, by the name. Its own entry is also under the empty name."""
        listed = self.json("/overviewz")["fronts"]
        return {front["name"]: front for front in listed} | ({"": listed[0]} if listed else {})

    def await_line(self, state: str = "up") -> None:
        """`state`: up, down or stalled. While the line is up, it also waits until the front is healthy."""
        wait_until(lambda: self.fronts().get("", {}).get("state") == state)
        if state == "up":
            wait_until(lambda: self.get("/healthz")[0] == 200)

    def skip_first_bans(self) -> None:
        """Restarts it as a front that has read the hub's bans before, and so accepts logins without a line."""
        self.stop()
        (self.folder / "copies" / "bans.json").write_text('{"read_from_hub": ["$G"]}')
        self.launch()
        self.ready()

    def restart(self) -> None:
        self.stop()
        self.launch()
        self.ready()


class Site(contextlib.ExitStack):
    """with Site(pipit, GENUINE) as site: ...

    `streams` are created at the hub: their names, and the subject of each. `minute_s` is for the binary pipit_short_minutes:
    a heartbeat takes a twelfth of it. `hub_config` replaces HUB, or joins the configuration of a hub with pages.
    """

    def __init__(self, pipit: str, hub: str = GENUINE, streams: dict[str, str] | None = None, minute_s: float = 6,
                 hub_config: str = "") -> None:
        super().__init__()
        self.pipit, self.kind = pipit, hub
        self._streams = {"CHAT": "chat.*"} if streams is None else streams
        self._hub_config = hub_config
        self._env = os.environ | {"PIPIT_MINUTE_NS": str(int(minute_s * 1e9))}
        self._count = 0

    def __enter__(self) -> Self:
        if self.kind in (GENUINE, CLUSTER) and not genuine_server():
            raise Skipped("there is no nats-server")
        with contextlib.ExitStack() as on_failure:
            on_failure.push(self.__exit__)
            self._start_hub()
            self.backend = self.enter_context(NatsClient(self._client_port, **BACKEND))
            for name, subject in self._streams.items():
                self.create_stream(name, subjects=[subject])
            on_failure.pop_all()
        return self

    def _start_hub(self) -> None:
        if self.kind == CLUSTER:
            ports = self.enter_context(self._run_cluster())
            # The second server asks leaf nodes for TLS.
            self._client_port, self._leaf_ports = ports["clients"][0], ports["leaf_direct"][::2]
            return
        config = LISTENERS + (self._hub_config or HUB)
        if self.kind == PIPIT_WITH_PAGES:
            config = pages_config() + self._hub_config + """jetstream { store_dir: "@DIR@/store", domain: hub }
leafnodes { listen: "127.0.0.1:-1", no_advertise: true, rooms: true, authorization { user: app, password: app } }
"""
        binary = genuine_server() if self.kind == GENUINE else self.pipit
        self.hub = self.enter_context(Front(binary, config="server_name: hub\n" + config, env=self._env)).ready()
        self._client_port, self._leaf_ports = self.hub.port(), [self.hub.port("leafnode connections")]

    @contextlib.contextmanager
    def _run_cluster(self) -> Iterator[dict[str, Any]]:
        program = Path(__file__).parents[1] / "leaf" / "hub_cluster.py"
        with subprocess.Popen([sys.executable, program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                              env=os.environ | {"NATS_SERVER": genuine_server()}) as self._cluster:
            assert self._cluster.stdout
            yield json.loads(self._cluster.stdout.readline())

    def leaf_port(self) -> int:
        return int(self._leaf_ports[0])

    def order_cluster(self, command: str) -> None:
        """Such as "kill 3" or "start 3": see hub_cluster.py."""
        assert self._cluster.stdin and self._cluster.stdout
        print(command, file=self._cluster.stdin, flush=True)
        check("done" in self._cluster.stdout.readline(), command)

    def api(self, endpoint: str, **body: object) -> Any:
        """A request to the hub's JetStream, which has to succeed."""
        return api(self.backend, endpoint, body)

    def create_stream(self, name: str, **config: object) -> Any:
        created = self.api("STREAM.CREATE." + name, name=name, num_replicas=3 if self.kind == CLUSTER else 1, **config)
        if self.kind == CLUSTER:
            # The leader's subscriptions reach the back end's server later than the reply. The stream rejects these probes.
            probe = header_block([(b"Nats-Expected-Stream", b"another")])
            for pattern in created["config"].get("subjects", []):
                subject = pattern.replace("*", "a").replace(">", "a")
                wait_until(lambda to=subject: not self.backend.request(to, b"", probe).status)
        return created

    def front(self, rooms: str = ROOMS, more: str = "", openid: str = "", is_cut: bool = False,
              remote: str = "", env: dict[str, str] | None = None) -> Front:
        """Starts front1, front2 and so on, and waits until it is healthy, unless its line `is_cut`. `remote`: more keys of its link."""
        line = self.enter_context(Line(self._leaf_ports[self._count % len(self._leaf_ports)]))
        if is_cut:
            line.cut()
        self._count += 1
        config = pages_config(rooms, openid) + f"""server_name: front{self._count}
jetstream {{ store_dir: "@DIR@/copies" }}
leafnodes {{ reconnect: "100ms", remotes: [
  {{ url: "nats://app:app@127.0.0.1:{line.port}", ignore_discovered_servers: true, rooms: true
    {remote} }} ] }}
{more}"""
        front: Front = self.enter_context(Front(self.pipit, config=config, env=self._env | (env or {}))).ready()
        front.line = line
        if not is_cut:
            front.await_line()
        return front
