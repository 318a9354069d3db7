"""Fixed amounts of work for a running server, so that cores.py and instructions.py can say what one message costs.

Each workload prepares itself, and then enters `meter` for the part that counts. It fails if a message is missing.
"""

import json
from collections.abc import Callable
from contextlib import AbstractContextManager

from bench.storage import create_stream, fill
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, WebSocket, equal

LISTEN = 'listen: "127.0.0.1:-1"\n'
WEBSOCKET = 'websocket { listen: "127.0.0.1:-1", no_tls: true }\n'
JETSTREAM = 'jetstream { store_dir: "@DIR@/store" }\n'
SMALL, STORED = b"x" * 16, b"x" * 128
IN_BULK = 1000  # messages in one write; they fit into one read of the server
PULLED = 250  # messages for each pull request

Meter = AbstractContextManager[object]
# It takes the number of messages, which is a multiple of IN_BULK.
Workload = Callable[[ServerProcess, int, Meter], None]


def receive(client: NatsClient, count: int, payload: bytes) -> None:
    equal({client.next().data for _ in range(count)}, {payload})


def relay(server: ServerProcess, count: int, meter: Meter, *, at_once: int = IN_BULK, subjects: int = 1,
          by_websocket: bool = False) -> None:
    """From one publisher to one subscriber. If Pipit has several reactors, it gives the two different ones."""
    def connect() -> NatsClient:
        line = WebSocket(server.port("websocket clients")) if by_websocket else None
        return NatsClient(server.port(), line)

    frames = b"".join(NatsClient.frame(f"s.{number % subjects}", SMALL) for number in range(at_once))
    with connect() as subscriber, connect() as publisher:
        subscriber.subscribe("s.*")
        publisher.send(frames)  # The first messages allocate buffers and fill caches.
        receive(subscriber, at_once, SMALL)
        with meter:
            for _ in range(count // at_once):
                publisher.send(frames)
                receive(subscriber, at_once, SMALL)


def store(server: ServerProcess, count: int, meter: Meter) -> None:
    """Into an empty store, with an acknowledgement for each message."""
    with NatsClient(server.port()) as client:
        create_stream(client, "S", subjects=["s"])
        frames = NatsClient.frame("s", STORED, reply=client.new_inbox()) * IN_BULK
        with meter:
            for stored in range(IN_BULK, count + 1, IN_BULK):
                client.send(frames)
                acknowledgements = [client.next() for _ in range(IN_BULK)]
                equal(json.loads(acknowledgements[-1].data)["seq"], stored)


def consume(server: ServerProcess, count: int, meter: Meter) -> None:
    """A pull consumer reads a stream from its start, without acknowledgements."""
    with NatsClient(server.port()) as client:
        create_stream(client, "S", subjects=["s"])
        fill(client, count, lambda _: ("s", STORED, b""))
        api(client, "CONSUMER.CREATE.S.C", stream_name="S", config={"durable_name": "C", "ack_policy": "none"})
        inbox = client.new_inbox()
        with meter:
            for _ in range(count // PULLED):
                client.publish("$JS.API.CONSUMER.MSG.NEXT.S.C", json.dumps({"batch": PULLED}), reply=inbox)
                receive(client, PULLED, STORED)
