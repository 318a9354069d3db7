"""The servers beside "main": edges with their hub, and a web site with its front-end servers."""

import json
from collections import defaultdict
from typing import Any

from tests.admission.certificates import server_tls
from tests.rooms.shared_secret import ISSUER, SECRET
from tests.support.server_process import PATIENCE_S, genuine_server, genuine_version
from tests.swarm.node import Node
from tests.swarm.workload import Workload
from tests.swarm.world import World

OLDEST_HUB_MINOR = 10
ROOMS_ISSUER = "rooms"  # its tokens allow only the rooms that they name
LOGINS = f"""no_auth_user: app
authorization {{ timeout: 60, users: [ {{ user: app, password: app }} ]
  openid: [ {{ issuer: "{ISSUER}", audience: chat, secret: "{SECRET}", sender_header: true }}
    {{ issuer: "{ROOMS_ISSUER}", audience: chat, secret: "{SECRET}", permissions {{
      publish: ["page_access.{{{{claim(rooms)}}}}"], subscribe: ["page_access.{{{{claim(rooms)}}}}", "_INBOX.>"] }} }}
    @PROVIDERS@ ] }}"""


def choose_hub(world: World, choice: str, pipit_name: str) -> Node:
    """A Pipit or a nats-server with the domain "hub"."""
    kind = world.choices.pick(choice, ["pipit", "pipit", "nats-server"])
    if kind != "pipit" and not (genuine_server() and int(genuine_version().split(".")[1]) >= OLDEST_HUB_MINOR):
        kind = world.choices.made[choice] = "pipit"
    hub = world.node(pipit_name) if kind == "pipit" else world.node(choice, genuine_server())
    hub.configure("domain: hub", "jetstream")
    return hub


class Leaf:
    """A server whose link to `hub` has the server's name. `remote` has the link's settings."""

    def __init__(self, world: World, name: str, hub: Node) -> None:
        self.node, self.hub = world.node(name), hub
        has_tls, port = world.has_tls and hub.is_pipit, hub.listen("leafnodes")
        line = world.link(name, hub.listen_tls("leaf") if has_tls else port)
        self.remote: dict[str, Any] = {
            "url": f"nats://127.0.0.1:{line.port}", "ignore_discovered_servers": True,
            "compression": world.choices.pick("link_compression", ["off", "s2_fast"])}
        if has_tls:
            self.remote["url"] = f"tls://localhost:{line.port}"
            self.remote["tls"] = {"ca_file": server_tls()["ca_file"], "timeout": PATIENCE_S}
        self.node.configure(lambda: f'reconnect: "100ms", remotes: [{json.dumps(self.remote)}]', "leafnodes")


class Edge(Leaf):
    def __init__(self, world: World, name: str, hub: Node) -> None:
        super().__init__(world, name, hub)
        self.node.configure(f"domain: {name}", "jetstream")
        self.node.has_name = False

    def forward(self, subject: str) -> None:
        """Adds a subject to the outbox."""
        self.remote.setdefault("outbox", {"subjects": []})["subjects"].append(subject)

    def backlog(self) -> list[Any]:
        """The state of the outbox, unless it is empty."""
        return [outbox for outbox in self.node.server.json("/leafz")["outboxes"] if outbox["messages"]]


class Fleet:
    """The edges that the workloads of a seed share. Further edges are clones of the first."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._edges: dict[tuple[str, int], Edge] = {}

    def edge(self, workload: Workload, number: int = 1, needs_pipit_hub: bool = False) -> Edge:
        hub = self._world.node() if needs_pipit_hub else choose_hub(self._world, "hub", "main")
        hub.configure("domain: hub", "jetstream")
        if (hub.name, number) not in self._edges:
            added = Edge(self._world, f"edge{len(self._edges) + 1}", hub)
            added.node.image = next((each.node for each in self._edges.values()), None)
            self._edges[hub.name, number] = added
        edge = self._edges[hub.name, number]
        workload.uses = workload.uses - {"main"} | {hub.name, edge.node.name}
        return edge


class Site:
    """`hub` stores the streams, and `web_servers` are the hub or its fronts. Pages use `urls`, and HTTP `ports`."""

    def __init__(self, world: World) -> None:
        self._lists: dict[str, list[str]] = defaultdict(list)
        self.providers: list[str] = []  # further `openid` blocks
        fronts = world.choices.pick("fronts", [0, 0, 1, 2])
        self.hub = choose_hub(world, "site_hub", "site") if fronts else world.node("site")
        leaves = [Leaf(world, f"front{number + 1}", self.hub) for number in range(fronts)]
        for leaf in leaves:
            leaf.remote["rooms"] = True
        self.has_fronts = fronts > 0
        self.web_servers = web_servers = [leaf.node for leaf in leaves] or [self.hub]
        # Pages have links of their own, so they can be offline while their server is not.
        self.ports = [world.link(f"to_{node.name}", node.listen("websocket")).port for node in web_servers]
        self._names = {self.hub.name} | {prefix + node.name for node in web_servers for prefix in ("", "to_", "tls_to_")}
        self.urls = [f"ws://127.0.0.1:{port}" for port in self.ports]
        if world.has_tls:
            lines = [world.link(f"tls_to_{node.name}", node.listen_tls("websocket")) for node in web_servers]
            self.urls = [f"wss://localhost:{line.port}" for line in lines]
        for node in web_servers:
            node.configure("http_api: true", "websocket")
            node.configure(f"compression: {world.choices.chance('page_compression')}", "websocket")
            node.configure(lambda: LOGINS.replace("@PROVIDERS@", "\n".join(self.providers)))
            node.configure(self._config)

    def serve(self, workload: Workload, **lists: list[str]) -> None:
        """Adds streams to the setting `history`, or subjects to `presence`."""
        workload.uses = set(self._names)
        for key, items in lists.items():
            self._lists[key] += items

    def _config(self) -> str:
        presence = {"subjects": self._lists["presence"], "grace": "1s"}
        return f"history: {json.dumps(self._lists['history'])}\n" + (
            f"presence: {json.dumps(presence)}" if self._lists["presence"] else "")
