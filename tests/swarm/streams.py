"""Creates and reads streams and consumers for workloads."""

import base64
import json
from typing import Any, NamedTuple

from tests.support.nats_client import Message
from tests.swarm.connection import Connection, error_code, headers_of, json_of
from tests.swarm.workload import Workload

NO_CONSUMER, NO_MESSAGE, NO_STREAM = 10014, 10037, 10059
SECOND_NS = 10**9
GETS_AT_ONCE = 100


class Stored(NamedTuple):
    subject: str
    headers: dict[str, str]
    data: bytes


def create_stream(workload: Workload, client: Connection, name: str = "", **config: Any) -> dict[str, Any]:
    """By default, the stream has the workload's name and the subjects below it. Returns the configuration."""
    name = name or workload.name
    defaults: dict[str, Any] = {"name": name}
    if "mirror" not in config:
        defaults |= {"subjects": [f"{name}.>"], "duplicate_window": config.get("max_age", 3600 * SECOND_NS)}
    if config.get("storage") != "memory":
        defaults["compression"] = workload.pick("compression", ["none", "s2"])
    client.api(f"STREAM.CREATE.{name}", defaults | config)
    return defaults | config


def create_consumer(client: Connection, stream: str, name: str, **config: Any) -> Any:
    config = {"durable_name": name, "ack_policy": "explicit", **config}
    return client.api(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})


def stream_state(client: Connection, stream: str) -> Any:
    return client.api(f"STREAM.INFO.{stream}")["state"]


def read_stream(client: Connection, stream: str) -> dict[int, Stored]:
    """All messages by sequence. It needs no consumer, so it changes nothing."""
    state, endpoint = stream_state(client, stream), f"STREAM.MSG.GET.{stream}"
    sequences = range(max(state["first_seq"], 1), state["last_seq"] + 1)
    found = {}
    for start in range(0, len(sequences), GETS_AT_ONCE):
        calls = {sequence: client.call(f"$JS.API.{endpoint}", json.dumps({"seq": sequence}))
                 for sequence in sequences[start:start + GETS_AT_ONCE]}
        for sequence, call in calls.items():
            answer = json_of(call.wait())
            if error_code(answer) not in (None, NO_MESSAGE):
                answer = client.api(endpoint, {"seq": sequence}, accept=(NO_MESSAGE,))
            if message := answer.get("message"):
                block, data = (base64.b64decode(message.get(part) or "") for part in ("hdrs", "data"))
                found[sequence] = Stored(message["subject"], headers_of(Message(b"", b"", block, b"")), data)
    return found
