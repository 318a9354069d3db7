"""One cell of the table: a way in, directly or behind a trusted proxy, with one kind of login."""

import re
import time
from collections.abc import Callable

from tests.admission.broker import PROXY, Broker
from tests.admission.logins import Login
from tests.admission.ways import Credentials, SocketVisitor, Visitor, Way
from tests.support.server_process import PATIENCE_S, attempts, check

# Clients are at home unless a rule sends them elsewhere. The second network appears only in what a proxy says.
HOME_NETWORKS = ["127.1.0.0/16", "198.18.0.0/16"]


class Scene:
    """What the cells of one login and one rule share."""

    def __init__(self, broker: Broker, login: Login) -> None:
        self.broker, self.login = broker, login
        self._watcher: Visitor | None = None
        self.begin_step()

    def begin_step(self) -> None:
        """The cells of a step share one deadline, so that many failing ones do not add up."""
        self.deadline, self.step_began_s = time.monotonic() + PATIENCE_S, time.time()

    @property
    def watcher(self) -> Visitor:
        """A NATS client in the account of the cells, without limits of its own."""
        if not self._watcher:
            self._watcher = self.broker.enter("tcp", self.login.watcher)
            self._watcher.subscribe("cell.>")
            check(self._watcher.flush(), "the watcher is refused")
        return self._watcher


class Cell:
    def __init__(self, scene: Scene, way: Way, is_proxied: bool, number: int, is_exempt: bool) -> None:
        self.scene, self.login, self.way, self.is_proxied, self.number = scene, scene.login, way, is_proxied, number
        self.is_exempt = is_exempt

    def subject(self, name: str) -> str:
        return f"cell.{self.number}.{name}"

    def attempt(self, credentials: Credentials | None = None, elsewhere: bool = False) -> Visitor:
        """Each cell has an address of its own. A direct client names another one, which must not count."""
        credentials = credentials or self.login.credentials(self.way)
        if self.is_proxied:
            field = "forwarded_for" if self.way.has_http_headers else "proxy_header"
            origin = {"source": PROXY, field: f"198.{18 + elsewhere}.0.{self.number}"}
        else:
            origin = {"source": f"127.{1 + elsewhere}.0.{self.number}"}
            if self.way.port == "websocket":
                origin["forwarded_for"] = f"198.18.1.{len(self.scene.broker.visitors) % 256}"
        return self.scene.broker.enter(self.way.name, credentials, **origin)

    def enter(self, elsewhere: bool = False) -> Visitor:
        visitor = self.attempt(elsewhere=elsewhere)
        check(visitor.admitted, "the right login is refused", visitor.why_closed)
        return visitor

    def eventually(self, probe: Callable[[], bool]) -> bool:
        for _ in attempts():
            if probe():
                return True
            if time.monotonic() > self.scene.deadline:
                break
        return False

    def takes_effect(self, probe: Callable[[], bool]) -> bool:
        """A rule may take a moment. An exempt cell has nothing to wait for."""
        return probe() if self.is_exempt else self.eventually(probe)

    def is_closed(self, visitor: Visitor) -> bool:
        return self.takes_effect(lambda: not visitor.flush())

    def can_publish(self, visitor: Visitor, name: str, size: int = 1, reply: str = "", header: str = "") -> bool:
        watcher = self.scene.watcher
        visitor.publish(self.subject(name), size, reply, header)
        visitor.flush()
        return watcher.has_received(self.subject(name))

    def senders_of(self, visitor: Visitor, name: str, header: str = "") -> list[str]:
        """Publishes a message, and returns the values of Pipit-User with which it arrives."""
        check(self.can_publish(visitor, name, header=header), "an allowed message is not delivered")
        watcher = self.scene.watcher
        assert isinstance(watcher, SocketVisitor)
        return re.findall(r"(?im)^pipit-user: ?(.*)\r$", watcher.received[self.subject(name)])

    def subscribe(self, visitor: Visitor, *names: str) -> Visitor:
        visitor.subscribe(*map(self.subject, names))
        visitor.flush()
        return visitor

    def receives(self, visitor: Visitor, name: str) -> bool:
        self.scene.watcher.publish(self.subject(name))
        check(self.scene.watcher.flush(), "the watcher is closed")
        return visitor.has_received(self.subject(name))
