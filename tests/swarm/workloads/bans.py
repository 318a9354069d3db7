"""A moderator bans users and lifts some bans. Every server of the site enforces what it has confirmed."""

import contextlib
import json

from tests.rooms.shared_secret import ISSUER, hs256_token
from tests.support.nats_client import NatsClient
from tests.swarm.connection import json_of, retries
from tests.swarm.node import Node
from tests.swarm.topology import Site
from tests.swarm.workload import Workload

# NatsClient raises an AssertionError for -ERR. A front-end server refuses logins until it has read the bans.
REFUSED = (OSError, AssertionError)


def log_in(node: Node, user: str) -> NatsClient | None:
    with contextlib.suppress(*REFUSED):
        client = NatsClient(node.port(), auth_token=hs256_token(sub=user))
        client.flush()
        return client
    return None


def is_open(client: NatsClient) -> bool:
    with contextlib.suppress(*REFUSED):
        client.flush()
        return True
    return False


class Bans(Workload):
    weight = 0.5

    def configure(self) -> None:
        self.site = self.world.shared(Site)
        self.site.serve(self)
        for node in self.site.web_servers:
            node.configure(f'moderators: ["{ISSUER}#moderator"]')
        self.users = 0
        self.is_banned: dict[str, bool] = {}  # without the users whose last request has an unknown outcome
        self.victims: dict[str, NatsClient] = {}

    def ask(self, node: Node, verb: str, user: str, **fields: str) -> bool:
        self.is_banned.pop(user, None)
        answer = {}
        if moderator := log_in(node, "moderator"):
            with moderator, contextlib.suppress(OSError):
                body = json.dumps({"identity": f"{ISSUER}#{user}", **fields})
                answer = json_of(moderator.request(f"$PIPIT.{verb}", body))
        self.log(node.name, verb, user, answer)
        if answer.get("success"):
            self.is_banned[user] = verb == "BAN"
            self.count("confirmed requests")
        return user in self.is_banned

    def ban(self) -> bool:
        self.users += 1
        user, node = f"user{self.users}", self.random.choice(self.site.web_servers)
        victim = log_in(self.random.choice(self.site.web_servers), user)
        if not self.ask(node, "BAN", user, duration="1h"):
            return False
        self.expect(not log_in(node, user), "a server enforces the ban that it has confirmed", node.name, user)
        if self.random.random() < 0.4:
            self.ask(node, "UNBAN", user)
        elif victim:
            self.victims[user] = victim
        return True

    def run(self) -> None:
        while self.running(0.2):
            self.ban()

    def check(self) -> None:
        any(self.ban() for _ in retries("a confirmed ban"))
        self.await_none(lambda: [user for user, client in self.victims.items() if is_open(client)],
                        "a ban ends the user's connections")
        # The first login shows that a server does not refuse everybody.
        wanted = {"bystander": False} | self.is_banned
        self.await_none(lambda: [(node.name, user, is_banned) for node in self.site.web_servers
                                 for user, is_banned in wanted.items() if bool(log_in(node, user)) == is_banned],
                        "exactly the banned users are refused")
