"""The users of the released rooms, and what they see of history and bans. The password of a user is its name."""

import urllib.parse
from typing import Any

from tests.released.promises import ask, fields_of, holds
from tests.rooms.shared_secret import hs256_token
from tests.support.nats_client import NatsClient
from tests.support.server_process import Client, ServerProcess, check
from tests.websocket.http_clients import Web

SECRET = "a shared secret of thirty-two bytes or more"
REASON = 'Spam, "100 %" \u00f6'


def password(user: str) -> dict[str, Any]:
    return {"user": user, "pass": user}


def token(name: str, issued: int = 1_600_000_000) -> dict[str, Any]:
    return {"auth_token": hs256_token(SECRET.encode(), iss="login", sub=name, iat=issued, exp=5_000_000_000)}


def gets_in(server: ServerProcess, login: dict[str, Any]) -> bool:
    client = Client(server.port(), **login)
    client.send("PING")
    while (line := client.line()) and line.startswith("INFO "):
        pass
    client.close()
    return bool(line == "PONG")


def moderate(server: ServerProcess, action: str, **request: str) -> Any:
    with NatsClient(server.port(), **password("mia")) as mia:
        return ask(mia, f"$PIPIT.{action}", request or b"")


def first_messages(server: ServerProcess, subject: str, count: int) -> list[dict[str, str]]:
    """Of a subscription: the headers of each, and its payload as "data"."""
    with NatsClient(server.port()) as client:
        client.subscribe(subject)
        received = [client.next() for _ in range(count)]
    return [{"data": message.data.decode()} | fields_of(message.headers) for message in received]


def check_ban_of_gil(server: ServerProcess, until: str) -> None:
    """The list of bans, and the refusal that a page gets, have the reason and the end."""
    listed = {ban["identity"]: ban for ban in moderate(server, "BANS")["bans"]}
    holds({"login#gil": {"until": until, "reason": REASON}}, listed)
    body = Web(server).ask("POST", "/pub/x", b"", {"Authorization": "Bearer " + token("gil")["auth_token"]})[2]
    refusal = urllib.parse.unquote(body.decode())
    check(f"banned until {until[:19]}" in refusal and f"reason: {REASON}" in refusal, refusal)
