"""A server with one trusted user, and clients that collect the errors of their permissions."""

import json
from typing import Any

from tests.leaf.joined import PIPIT
from tests.support.nats_client import Message, NatsClient
from tests.support.server_process import ServerProcess

PORTS = """server_name: hub, listen: "127.0.0.1:-1", http: "127.0.0.1:-1", mqtt { listen: "127.0.0.1:-1" MQTT }
websocket { listen: "127.0.0.1:-1", no_tls: true, http_api: true WEBSOCKET }
leafnodes { listen: "127.0.0.1:-1", no_advertise: true }
jetstream { store_dir: "@DIR@/store", domain: hub }
"""
APP = "{ user: app, password: app }"


class User(NatsClient):
    """Its password is its name. `errors` collects the -ERR lines."""

    def __init__(self, port: int, name: str, **connect: Any) -> None:
        self.errors: list[str] = []
        NatsClient.__init__(self, port, **({"user": name, "pass": name} if name else {}), **connect)
        self.take_errors()  # the inbox of NatsClient may be forbidden

    def _read(self, pong: bool = False) -> Any:
        try:
            return NatsClient._read(self, pong)
        except AssertionError as error:
            self.errors.append(str(error))
            return None

    def take_errors(self) -> list[str]:
        self.flush()
        errors, self.errors = self.errors, []
        return errors

    def take_messages(self) -> list[Message]:
        self.flush()
        messages = list(self.kept)
        self.kept.clear()
        return messages

    def may_subscribe(self, subject: str) -> bool:
        self.send(f"SUB {subject} 77\r\nUNSUB 77\r\n".encode())
        return not self.take_errors()

    def error_of(self, subject: str, reply: str = "", headers: bytes = b"") -> str:
        """Publishes, and returns the error; empty if there is none."""
        self.publish(subject, b"x", headers, reply)
        return "".join(self.take_errors())

    def api_error(self, subject: str, body: Any) -> str:
        """The description of the reply's error; empty if the request succeeds."""
        answer = json.loads(self.request(subject, body if isinstance(body, str) else json.dumps(body)).data)
        return str(answer.get("error", {}).get("description", ""))


def user(name: str, **permissions: Any) -> str:
    return f"{{ user: {name}, password: {name}, permissions: {json.dumps(permissions)} }}"


def ports(mqtt: str = "", websocket: str = "") -> str:
    return PORTS.replace("MQTT", mqtt).replace("WEBSOCKET", websocket)


def with_users(*users: str, more: str = "", mqtt: str = "", websocket: str = "") -> ServerProcess:
    logins = f"authorization {{ users: [ {', '.join([APP, *users])} ] }}\n"
    server: ServerProcess = ServerProcess(PIPIT, ports(mqtt, websocket) + logins + more).ready()
    return server
