"""The service of an auth callout."""

import base64
import contextlib
import json
import threading
from collections.abc import Callable
from typing import Any

from tests.admission.ways import NatsVisitor, Visitor
from tests.support.nkeys import Key, jwt
from tests.support.server_process import check

Request = dict[str, Any]


class CalloutService(threading.Thread):
    """Answers on the connection of `visitor` until it is closed. `decide` returns a user JWT, or "" to refuse."""

    def __init__(self, visitor: Visitor, issuer: Key, decide: Callable[[Request], str]) -> None:
        super().__init__(daemon=True)
        assert isinstance(visitor, NatsVisitor)
        visitor.subscribe("$SYS.REQ.USER.AUTH")
        check(visitor.flush(), "the service of the callout is refused")
        self.client, self.issuer, self.decide = visitor.client, issuer, decide
        self.requests: list[Request] = []
        visitor.reader = self
        self.start()

    def run(self) -> None:
        with contextlib.suppress(OSError, ValueError):
            while (line := self.client.line()) is not None:
                if line.startswith("MSG "):
                    _, _, _, reply, size = line.split()
                    answer = self.answer(self.client.payload(int(size)))
                    self.client.send(f"PUB {reply} {len(answer)}\r\n{answer}")

    def answer(self, token: bytes) -> str:
        request = json.loads(base64.urlsafe_b64decode(token.split(b".")[1] + b"=="))["nats"]
        self.requests.append(request)
        user = self.decide(request)
        return jwt("authorization_response", self.issuer, request["user_nkey"],
                   {"jwt": user} if user else {"error": "wrong password"}, aud=request["server_id"]["id"])
