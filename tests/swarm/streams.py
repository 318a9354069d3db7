"""Creates and reads streams and consumers for workloads."""

import base64
import json
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from tests.support.nats_client import Message
from tests.support.server_process import PATIENCE_S, check
from tests.swarm.connection import RETRY_S, Connection, error_code, headers_of, json_of, retries
from tests.swarm.node import Life
from tests.swarm.workload import Workload

NO_CONSUMER, NO_MESSAGE, NO_STREAM = 10014, 10037, 10059
SECOND_NS = 10**9
GETS_AT_ONCE = 100


class Stored(NamedTuple):
    subject: str
    headers: dict[str, str]
    data: bytes


class Delivery(NamedTuple):
    subject: str
    data: bytes
    reply: str
    consumer: str
    attempt: int
    sequence: int
    pending: int


def delivery_of(message: Message) -> Delivery:
    reply = message.reply.decode()
    consumer, attempt, sequence, _, _, pending = reply.split(".")[-6:]
    return Delivery(message.subject.decode(), message.data, reply, consumer, int(attempt), int(sequence), int(pending))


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


def messages_from(client: Connection, life: Life | None, awaited: str) -> Iterator[Message]:
    """Ends when the connection to that process has ended. Raises if the caller has not left within PATIENCE_S."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        check(time.monotonic() < deadline, "still waiting for", awaited)
        is_connected = life and client.life is life
        if message := client.next():
            yield message
        elif not is_connected:
            return


def fetch(client: Connection, stream: str, consumer: str, batch: int) -> list[Delivery]:
    """One short pull request, to its end. No other thread may read the connection's messages."""
    client.await_connected()
    inbox, request = client.new_inbox(), json.dumps({"batch": batch, "expires": SECOND_NS // 5})
    life = client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}", request, reply=inbox)
    deliveries = []
    for message in messages_from(client, life, f"the end of a pull from {stream}.{consumer}"):
        if message.reply:
            deliveries.append(delivery_of(message))
        if len(deliveries) == batch or message.subject.decode() == inbox:
            break
    if not deliveries:
        time.sleep(RETRY_S)
    return deliveries


def stream_state(client: Connection, stream: str) -> Any:
    return client.api(f"STREAM.INFO.{stream}")["state"]


def read_stream(client: Connection, stream: str) -> dict[int, Stored]:
    """All messages by sequence. It needs no consumer, so it changes nothing."""
    state, endpoint = stream_state(client, stream), f"STREAM.MSG.GET.{stream}"
    start, end = max(state["first_seq"], 1), state["last_seq"] + 1
    found = {}
    while start < end:
        calls = {sequence: client.call(f"$JS.API.{endpoint}", json.dumps({"seq": sequence}))
                 for sequence in range(start, min(start + GETS_AT_ONCE, end))}
        for sequence, call in calls.items():
            answer = json_of(call.wait())
            if error_code(answer) not in (None, NO_MESSAGE):
                answer = client.api(endpoint, {"seq": sequence}, accept=(NO_MESSAGE,))
            if message := answer.get("message"):
                block, data = (base64.b64decode(message.get(part) or "") for part in ("hdrs", "data"))
                found[sequence] = Stored(message["subject"], headers_of(Message(b"", b"", block, b"")), data)
        start += GETS_AT_ONCE
        # The recovery from a power cut can skip tens of thousands of sequences.
        if found.keys().isdisjoint(calls):
            following = client.api(endpoint, {"seq": start, "next_by_subj": ">"}, accept=(NO_MESSAGE,))
            start = following["message"]["seq"] if "message" in following else end
    return found


def delete_message(client: Connection, stream: str, sequence: int, erases: bool = False) -> None:
    """Retries until the server confirms the deletion, or no longer finds the message."""
    for _ in retries(f"the deletion of {sequence} from {stream}"):
        if "error" not in client.ask(f"STREAM.MSG.DELETE.{stream}", {"seq": sequence, "no_erase": not erases}):
            return
        if error_code(client.ask(f"STREAM.MSG.GET.{stream}", {"seq": sequence})) == NO_MESSAGE:
            return
