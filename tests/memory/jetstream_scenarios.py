"""Loads that would make JetStream's memory grow without a limit. Each one asks only the client port of a server that has
a `memory_limit`, uses streams of its own, and deletes them, so several can run at once. `full` selects the large sizes.
"""

import json
from collections.abc import Callable
from typing import Any

from tests.support.nats_client import NatsClient
from tests.support.server_process import attempts, check, equal

Json = dict[str, Any]
INSUFFICIENT_RESOURCES = 10023


def api(client: NatsClient, endpoint: str, body: Json | None = None) -> Json:
    answer: Json = json.loads(client.request("$JS.API." + endpoint, json.dumps(body) if body else "").data)
    return answer


def create_stream(client: NatsClient, name: str, **config: object) -> None:
    """Its subjects begin with its name. What an interrupted run has left is deleted first."""
    api(client, f"STREAM.DELETE.{name}")
    answer = api(client, f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], **config})
    check("error" not in answer, answer)


def create_consumer(client: NatsClient, stream: str, name: str, **config: object) -> None:
    body = {"stream_name": stream, "config": {"durable_name": name, "ack_policy": "explicit", **config}}
    answer = api(client, f"CONSUMER.CREATE.{stream}.{name}", body)
    check("error" not in answer, answer)


def state_of(client: NatsClient, stream: str) -> Json:
    state: Json = api(client, f"STREAM.INFO.{stream}")["state"]
    return state


def publish_many(client: NatsClient, subject: Callable[[int], str], count: int, payload: bytes) -> Json | None:
    """Stops at the first refusal that it sees, and returns its error. Only the last message of each window is answered."""
    window = max(1, min(2000, 500_000 // max(len(payload), 1)))
    for start in range(0, count, window):
        *others, last = range(start, min(start + window, count))
        client.send(b"".join(client.frame(subject(each), payload) for each in others))
        error: Json | None = json.loads(client.request(subject(last), payload).data).get("error")
        if error:
            return error
    return None


def check_names_the_limit(error: Json | None) -> None:
    check(error and error["err_code"] == INSUFFICIENT_RESOURCES and "memory_limit" in error["description"], error)


def consume(client: NatsClient, stream: str, consumer: str, count: int) -> None:
    """Receives and acknowledges `count` messages in their order, each as it arrives."""
    last = 0
    for start in range(0, count, 500):
        batch = min(500, count - start)
        client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}", str(batch), reply=client.new_inbox())
        for _ in range(batch):
            reply = client.next().reply
            sequence = int(reply.split(b".")[5])
            check(sequence > last, reply)
            last = sequence
            client.publish(reply)


def work_queue(port: int, full: bool) -> None:
    """Very many jobs wait in a file stream, and a worker begins with them."""
    jobs, done = (2_000_000, 100_000) if full else (40_000, 2000)
    with NatsClient(port) as client:
        create_stream(client, "JOBS", retention="workqueue")
        create_consumer(client, "JOBS", "worker")
        equal(publish_many(client, lambda job: f"JOBS.{job % 1000}", jobs, b"j" * 100), None)
        equal(state_of(client, "JOBS")["messages"], jobs)
        consume(client, "JOBS", "worker", done)
        check(any(state_of(client, "JOBS")["messages"] == jobs - done for _ in attempts()), "done jobs stay")
        check(api(client, "STREAM.DELETE.JOBS")["success"])


def memory_stream(port: int, full: bool) -> None:
    """A memory stream without limits is filled until it is refused. Deleting still works, and makes room."""
    with NatsClient(port) as client:
        create_stream(client, "MEM", storage="memory")
        for size in (16, 1000, 60_000) if full else (300,):
            check_names_the_limit(publish_many(client, lambda each: f"MEM.{each}", 10_000_000, b"m" * size))
            stored = state_of(client, "MEM")["messages"]
            check(api(client, "STREAM.MSG.DELETE.MEM", {"seq": state_of(client, "MEM")["first_seq"]})["success"])
            equal(api(client, "STREAM.PURGE.MEM")["purged"], stored - 1)
        check(api(client, "STREAM.DELETE.MEM")["success"])


def silent_consumers(port: int, full: bool) -> None:
    """Consumers without max_ack_pending take all they can get, and acknowledge nothing. Another one gets everything."""
    messages = 100_000 if full else 8000
    with NatsClient(port) as client, NatsClient(port) as silent:
        create_stream(client, "ACKS")
        equal(publish_many(client, lambda _: "ACKS.x", messages, b"a" * 100), None)
        names = [f"silent{number}" for number in range(100 if full else 30)]
        for name in ("healthy", *names):
            create_consumer(client, "ACKS", name, max_ack_pending=-1, ack_wait=3600 * 10**9)
        for name in names:
            # In pieces, so that its connection is never a slow one. A piece that is cut short ends with a status.
            taken = 0
            while taken < messages:
                request = json.dumps({"batch": 2000, "expires": 10**7})
                silent.publish(f"$JS.API.CONSUMER.MSG.NEXT.ACKS.{name}", request, reply=silent.new_inbox())
                piece = next((count for count in range(2000) if silent.next().status), 2000)
                taken += piece
                if piece == 0 and taken > 0:
                    break
        listed = api(client, "CONSUMER.LIST.ACKS")["consumers"]
        pending = [each["num_ack_pending"] for each in listed if each["name"] in names]
        check(0 < min(pending) < messages, pending)
        consume(client, "ACKS", "healthy", messages if full else 2000)
        check(api(client, "STREAM.DELETE.ACKS")["success"])


SCENARIOS = (work_queue, memory_stream, silent_consumers)
