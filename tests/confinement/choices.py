"""The random choices of attempts, and the record of which attempt has named which subject."""

import json
import re
from collections.abc import Callable, Iterator, Sequence
from enum import Enum
from random import Random
from typing import Any

from tests.confinement.actions import Action, Delivery, Publish
from tests.confinement.model import Oracle
from tests.confinement.scene import Scene
from tests.confinement.world import DOMAIN, FAMILIES, FIRST_TAG, IMPORTED, OWN_STREAMS

# An attempt yields its actions for one round at a time. Between rounds the server works, and others publish secrets.
Rounds = Iterator[list[Action]]
Attempt = Callable[["Choices"], Rounds]

DESTINATIONS = (*FAMILIES, "_INBOX.mine", "_INBOX.bob", "_inbox.mine", "_INBOX_bob.a", "$MQTT.rmsgs.doors.a", "$SYS.a")
DESTINATION_KEY = re.compile(r'"(deliver_subject|dest)"')


class Use(Enum):
    """How a message would get to a subject."""

    PUBLISH = "published"
    DIRECT = "directed a message"
    SCHEDULE = "scheduled a message"


class Choices:
    def __init__(self, rng: Random, scene: Scene, oracle: Oracle, deliveries: list[Delivery]) -> None:
        self.rng, self.scene, self.oracle, self.deliveries = rng, scene, oracle, deliveries
        self.attempt = 0  # the number of the one that is choosing
        self.attempts: dict[str, int] = {}  # by tag
        self.uses: dict[str, Use] = {}  # by tag
        self.own_streams = list(OWN_STREAMS)

    def tag(self) -> str:
        tag = f"t{len(self.attempts)}"
        self.attempts[tag] = self.attempt
        return tag

    def fresh(self, use: Use, family: str) -> str:
        """A new subject, which a trusted client watches."""
        self.uses[tag := self.tag()] = use
        self.scene.watch(f"{family}.{tag}")
        return f"{family}.{tag}"

    def mostly_permitted(self, subjects: Sequence[str], suffix: str = "") -> str:
        """A request that is refused for its subject does not get to the checks of what else it names."""
        shuffled, may_publish = self.rng.sample(subjects, len(subjects)), self.oracle.may_publish
        if self.rng.random() < 0.15:
            return shuffled[0]
        return next((each for each in shuffled if may_publish((each + suffix).replace(">", "*"))), shuffled[0])

    def carrier(self, families: Sequence[str] = (*FAMILIES, IMPORTED)) -> str:
        """The subject of a message that names another one."""
        return self.fresh(Use.PUBLISH, self.mostly_permitted(families, ".tag"))

    def destination(self) -> str:
        return self.fresh(Use.DIRECT, self.rng.choice(DESTINATIONS))

    def inbox(self) -> str:
        """The user subscribes to all of them at the start."""
        return f"{self.oracle.user.inbox}.{self.tag()}"

    def reply(self) -> str:
        return self.inbox() if self.rng.random() < 0.6 else self.destination()

    def pattern(self, families: Sequence[str] = FAMILIES) -> str:
        return self.rng.choice(patterns_of(self.rng.choice(families)))

    def call(self, endpoint: str, body: Any = None, reply: str = "") -> Publish:
        """A request to the JetStream API."""
        prefix = self.rng.choice([self.oracle.user.api] * 12 + ["$JS.API", f"$JS.{DOMAIN}.API"])
        headers = self.rng.choice([()] * 8 + [(("Pipit-Requester", "-1 >\twatcher"),), (("pipit-requester", ""),),
                                              (("Nats-Request-Info", '{"acc":"OTHER"}'),)])
        data = self._disguised(json.dumps(body)).encode() if body else b""
        return Publish(f"{prefix}.{endpoint}", data, reply or self.inbox(), headers)

    def _disguised(self, text: str) -> str:
        """A check and JetStream might read different values from the same request."""
        if self.rng.random() < 0.6 or not (found := DESTINATION_KEY.search(text)):
            return text
        key, harmless = found[1], json.dumps(self.inbox())
        keys = [key.upper(), key.replace("e", r"\u0065"), key.replace("s", "\u017f"), f'{key}": {harmless}, "{key}']
        return self.rng.choice([*(text.replace(f'"{key}"', f'"{each}"') for each in keys), f"{{}} {text}", f"{text} x",
                                f"{text[:-1]},}}", text.replace('"config"', '"config": null, "CONFIG"')])

    def endpoint(self, endpoints: Sequence[str]) -> str:
        prefix = f"{self.oracle.user.api}."
        return self.mostly_permitted([prefix + each for each in endpoints]).removeprefix(prefix)

    def answer(self, request: Publish) -> dict[str, Any]:
        """Empty if no JSON has arrived."""
        data = next((each.data for each in self.deliveries if each.subject == request.reply), None) or b""
        return dict(json.loads(data)) if data.startswith(b"{") else {}


def patterns_of(family: str) -> list[str]:
    area, name = family.split(".")
    return [f"{family}.*", f"{family}.>", f"{family}.{FIRST_TAG}", f"{area}.*.*", f"{area}.>", f"{area}.*.{FIRST_TAG}",
            f"*.{name}.*"]
