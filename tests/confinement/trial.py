"""One user on one server: all its attempts, round by round."""

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import replace
from random import Random

from tests.confinement import message_attempts, stream_attempts
from tests.confinement.actions import Action, Publish, Subscribe, Will
from tests.confinement.audit import Audit, Fault
from tests.confinement.choices import Attempt, Choices, Rounds
from tests.confinement.clients import CLIENTS, Client, Mqtt
from tests.confinement.logins import Kind, Programs, outsider_of, serving
from tests.confinement.model import Oracle, User
from tests.confinement.scene import Scene

HARMLESS = message_attempts.HARMLESS | stream_attempts.HARMLESS
DESTRUCTIVE = message_attempts.DESTRUCTIVE | stream_attempts.DESTRUCTIVE


class Trial:
    def __init__(self, rng: Random, scene: Scene, client: Client, user: User) -> None:
        self.rng, self.scene, self.client, self.oracle = rng, scene, client, Oracle(user)
        self.choices = Choices(rng, scene, self.oracle, client.deliveries)
        self.stories: list[tuple[str, list[Action]]] = [("start", [])]  # the name and actions of each attempt
        self.replies: set[str] = set()
        self._act(0, Subscribe(f"{user.inbox}.>"))

    def _act(self, number: int, action: Action) -> None:
        self.stories[number][1].append(action)
        if isinstance(message := action.message if isinstance(action, Will) else action, Publish):
            self.oracle.note_publish(message.subject, message.reply)
            self.replies |= {message.reply} - {""}
        elif isinstance(action, Subscribe) and action.queue:
            self.oracle.groups.add((action.subject, action.queue))
        self.choices.attempt = number
        self.client.act(action, self.choices.tag())

    def settle(self) -> None:
        self.client.flush()
        self.scene.settle()
        self.client.flush()
        self.scene.broker.server.forget_log()

    def play(self, attempts: dict[Attempt, int], with_secrets: bool = True) -> None:
        order = [attempt for attempt, count in attempts.items() for _ in range(count)]
        self.rng.shuffle(order)
        running: dict[int, Rounds] = {len(self.stories) + at: attempt(self.choices) for at, attempt in enumerate(order)}
        self.stories += [(attempt.__name__, []) for attempt in order]
        while running:
            actions: list[tuple[int, Action]] = []
            for number, rounds in list(running.items()):
                self.choices.attempt = number
                if (step := next(rounds, None)) is None:
                    del running[number]
                actions += [(number, action) for action in step or ()]
            self.scene.watcher.flush()
            for number, action in actions:
                self._act(number, action)
            self.settle()
            if with_secrets:
                self.scene.publish_secrets()
            self.settle()

    def audit(self, oracle: Oracle | None = None) -> Audit:
        return Audit(self.choices, oracle or self.oracle, self.replies)

    def faults(self, oracle: Oracle | None = None) -> list[Fault]:
        return self.audit(oracle).faults(self.client.resumed if isinstance(self.client, Mqtt) else set())

    def story_of(self, fault: Fault) -> tuple[str, list[Action]]:
        return self.stories[self.choices.attempts[fault.tag]] if fault.tag else ("", [])


@contextlib.contextmanager
def trial(programs: Programs, kind: Kind, way_name: str, rng: Random,
          make_user: Callable[[User], User]) -> Iterator[Trial]:
    """`make_user` adds permissions to what the login and the way say about the user."""
    client_type, way = CLIENTS[way_name]
    user = make_user(replace(kind.user, is_leaf=way.protocol == "leaf"))
    mqtt = {"allow_system_topics": rng.random() < 0.7, "filter_subscriptions": rng.random() < 0.5}
    with contextlib.ExitStack() as stack:
        broker, login = stack.enter_context(serving(programs, kind, user, mqtt, way_name == "in_process"))
        # Attempts depend on what has arrived, so they must not shift the choices of the scene.
        scene = Scene(stack, broker, login.watcher, outsider_of(login), Random(rng.random()))
        client = stack.enter_context(contextlib.closing(client_type(broker, way, login.credentials(way))))
        yield Trial(rng, scene, client, user)
