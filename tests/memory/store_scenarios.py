"""Loads on file streams. Each scenario asks only the client port of a server, uses streams of its own, and deletes them,
so several can run at once. `full` selects the large sizes.
"""

import base64

from tests.memory.jetstream_scenarios import api, create_stream, publish_many, state_of
from tests.support.nats_client import NatsClient
from tests.support.server_process import check, equal

PAYLOAD = bytes(range(250)) * 2


def check_stored(client: NatsClient, stream: str, subject: str, sequence: int, payload: bytes) -> None:
    """The subject's last message has this sequence and payload."""
    message = api(client, f"STREAM.MSG.GET.{stream}", {"last_by_subj": subject}).get("message")
    check(message, subject, "has no message")
    assert message is not None
    equal((message["seq"], base64.b64decode(message["data"])), (sequence, payload))


def check_readable(client: NatsClient, stream: str, payload: bytes) -> None:
    """The stream has no gap and no loss, and a hundred messages from its first to its last can be read."""
    state = state_of(client, stream)
    first, last = state["first_seq"], state["last_seq"]
    check(state["messages"] == last - first + 1 > 0 and not state.get("lost"), state)
    for sequence in {first + (last - first) * step // 99 for step in range(100)}:
        answer = api(client, f"STREAM.MSG.GET.{stream}", {"seq": sequence})
        check("message" in answer and base64.b64decode(answer["message"]["data"]) == payload, stream, sequence)


def create_two_streams(client: NatsClient, full: bool) -> None:
    create_stream(client, "BYTES", max_bytes=40_000_000 if full else 2_000_000)
    create_stream(client, "COUNT", max_msgs=80_000 if full else 4000)


def fill_two_streams(client: NatsClient, each: int) -> None:
    """Adds that many messages to each of the two streams, in turns."""
    before = [state_of(client, name)["last_seq"] for name in ("BYTES", "COUNT")]
    equal(publish_many(client, lambda number: "BYTES.x" if number % 2 else "COUNT.x", 2 * each, PAYLOAD), None)
    for name, last in zip(("BYTES", "COUNT"), before, strict=True):
        check("error" not in str(client.request(f"{name}.x", PAYLOAD).data))  # it may have another reactor
        equal(state_of(client, name)["last_seq"], last + each + 1)
        check_readable(client, name, PAYLOAD)


def two_streams(port: int, full: bool) -> None:
    """Two streams are written in turns, far beyond their limits."""
    with NatsClient(port) as client:
        create_two_streams(client, full)
        fill_two_streams(client, 300_000 if full else 10_000)
        for name in ("BYTES", "COUNT"):
            check(api(client, f"STREAM.DELETE.{name}")["success"])


def large_bucket(port: int, full: bool) -> None:
    """A bucket gets very many keys; some are read and written again."""
    keys = 5_000_000 if full else 60_000
    with NatsClient(port) as client:
        create_stream(client, "BUCKET", max_msgs_per_subject=1, discard="new")
        equal(publish_many(client, lambda number: f"BUCKET.key.{number}", keys, b"first"), None)
        equal(publish_many(client, lambda number: f"BUCKET.key.{number * 100}", keys // 100, b"second"), None)
        equal(state_of(client, "BUCKET")["messages"], keys)
        for number in range(0, keys, keys // 200):
            check_stored(client, "BUCKET", f"BUCKET.key.{number}", keys + 1 + number // 100, b"second")
            check_stored(client, "BUCKET", f"BUCKET.key.{number + 1}", number + 2, b"first")
        check(api(client, "STREAM.DELETE.BUCKET")["success"])


SCENARIOS = [two_streams, large_bucket]
