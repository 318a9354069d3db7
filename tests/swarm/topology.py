"""The servers beside "main": edges with their hub, and a web site with its front-end servers."""

import json
from collections import defaultdict
from typing import Any

from tests.rooms.shared_secret import ISSUER, SECRET
from tests.support.server_process import genuine_server, genuine_version
from tests.swarm.node import Node
from tests.swarm.workload import Workload
from tests.swarm.world import World

OLDEST_HUB_MINOR = 10
LOGINS = f"""no_auth_user: app
authorization {{ timeout: 60, users: [ {{ user: app, password: app }} ]
  openid {{ issuer: "{ISSUER}", audience: chat, secret: "{SECRET}", sender_header: true }} }}"""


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
        line = world.link(name, hub.listen("leafnodes"))
        self.remote: dict[str, Any] = {
            "url": f"nats://127.0.0.1:{line.port}", "ignore_discovered_servers": True,
            "compression": world.choices.pick("link_compression", ["off", "s2_fast"])}
        self.node.configure(lambda: f'reconnect: "100ms", remotes: [{json.dumps(self.remote)}]', "leafnodes")


class Edge(Leaf):
    def __init__(self, world: World, name: str, hub: Node) -> None:
        super().__init__(world, name, hub)
        self.node.configure(f"domain: {name}", "jetstream")
        self.node.configure("js_ack_fc_v2: true", "feature_flags")

    def forward(self, subject: str) -> None:
        """Adds a subject to the outbox."""
        self.remote.setdefault("outbox", {"subjects": []})["subjects"].append(subject)

    def backlog(self) -> list[Any]:
        """The state of the outbox, unless it is empty."""
        return [outbox for outbox in self.node.server.json("/leafz")["outboxes"] if outbox["messages"]]


class Fleet:
    """The edges that the workloads of a seed share."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._edges: dict[tuple[str, int], Edge] = {}

    def edge(self, workload: Workload, number: int = 1, needs_pipit_hub: bool = False) -> Edge:
        hub = self._world.node() if needs_pipit_hub else choose_hub(self._world, "hub", "main")
        hub.configure("domain: hub", "jetstream")
        if (hub.name, number) not in self._edges:
            self._edges[hub.name, number] = Edge(self._world, f"edge{len(self._edges) + 1}", hub)
        edge = self._edges[hub.name, number]
        workload.uses = workload.uses - {"main"} | {hub.name, edge.node.name}
        return edge


class Site:
    """`hub` stores the streams, and pages connect to `ports`: that of the hub, or those of front-end servers."""

    def __init__(self, world: World) -> None:
        self._lists: dict[str, list[str]] = defaultdict(list)
        fronts = world.choices.pick("fronts", [0, 0, 1, 2])
        self.hub = choose_hub(world, "site_hub", "site") if fronts else world.node("site")
        leaves = [Leaf(world, f"front{number + 1}", self.hub) for number in range(fronts)]
        for leaf in leaves:
            leaf.remote["rooms"] = True
        self.has_fronts = fronts > 0
        web_servers = [leaf.node for leaf in leaves] or [self.hub]
        # Pages have links of their own, so they can be offline while their server is not.
        self.ports = [world.link(f"to_{node.name}", node.listen("websocket")).port for node in web_servers]
        self._names = {self.hub.name} | {prefix + node.name for node in web_servers for prefix in ("", "to_")}
        for node in web_servers:
            node.configure("http_api: true", "websocket")
            node.configure(LOGINS)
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
