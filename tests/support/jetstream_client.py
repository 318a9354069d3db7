"""Requests to the JetStream API over a NatsClient, and waits for the state of a stream or a consumer."""

import json
from collections.abc import Callable
from typing import Any

from tests.support.nats_client import NatsClient
from tests.support.server_process import Missing, attempts, check


def ask_api(client: NatsClient, endpoint: str, body: Any = None, /, prefix: str = "$JS.API", **fields: Any) -> Any:
    """The answer, which may be an error. The request is `body` or `fields`, in JSON; with neither it is empty."""
    request = body or fields
    answer = client.request(f"{prefix}.{endpoint}", json.dumps(request) if request else "")
    check(not answer.status, endpoint, answer.status)
    return json.loads(answer.data)


def api(client: NatsClient, endpoint: str, body: Any = None, /, prefix: str = "$JS.API", **fields: Any) -> Any:
    """As ask_api(), for a request that has to succeed."""
    answer = ask_api(client, endpoint, body, prefix, **fields)
    check("error" not in answer, endpoint, answer)
    return answer


def await_stream(client: NatsClient, stream: str, **state: Any) -> Any:
    """Asks until the stream exists and its `state` has these values, such as messages=3. Returns that info."""
    return _await_info(client, f"STREAM.INFO.{stream}", lambda info: info["state"], state)


def await_consumer(client: NatsClient, stream: str, consumer: str, **figures: Any) -> Any:
    """Asks until the consumer exists and its info has these values, such as num_waiting=1. Returns that info."""
    return _await_info(client, f"CONSUMER.INFO.{stream}.{consumer}", lambda info: info, figures)


def _await_info(client: NatsClient, endpoint: str, part: Callable[[Any], Any], wanted: dict[str, Any]) -> Any:
    info = None
    for _ in attempts():
        info = ask_api(client, endpoint)
        if "error" not in info and wanted.items() <= part(info).items():
            return info
    raise Missing(f"{endpoint} never had {wanted}: {info}")
