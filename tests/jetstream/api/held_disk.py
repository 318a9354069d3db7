"""A server whose fsyncs a test can hold, and a client that sends requests without waiting for their replies."""
import json
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from tests.support.jetstream_client import api
from tests.support.nats_client import Message, NatsClient
from tests.support.server_process import ServerProcess, check, equal
from tests.support.slow_disk import SlowDisk

# With one reactor, a PONG proves that the earlier requests have reached the API's queue.
CONFIG = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1", reactors: 1, jetstream { store_dir: "@DIR@/js", %s }\n'
Publish = tuple[str | bytes, str] | tuple[str | bytes, str, bytes]


def request(endpoint: str, **fields: Any) -> Publish:
    return f"$JS.API.{endpoint}", json.dumps(fields) if fields else ""


def create(name: str, stream: str = "S", **config: Any) -> Publish:
    return request(f"CONSUMER.CREATE.{stream}.{name}", stream_name=stream,
                   config={"durable_name": name, "ack_policy": "explicit", **config})


class Caller(NatsClient):
    def start(self, *messages: Publish) -> list[bytes]:
        """Each message is (subject, data) or (subject, data, headers). Returns the reply subjects."""
        inboxes = {self.new_inbox(): message for message in messages}
        self.send(b"".join(self.frame(subject, data, headers[0] if headers else b"", inbox)
                           for inbox, (subject, data, *headers) in inboxes.items()))
        self.flush()
        return list(inboxes)

    def replies(self, inboxes: list[bytes]) -> list[Any]:
        return [json.loads(self.answer(inbox).data) for inbox in inboxes]

    def succeed(self, inboxes: list[bytes]) -> list[Message]:
        answers = [self.answer(inbox) for inbox in inboxes]
        for answer in answers:
            check(not answer.status and b'"error"' not in answer.data, answer)
        return answers

    def run(self, *messages: Publish) -> list[Message]:
        return self.succeed(self.start(*messages))


class Rig:
    def __init__(self, stack: ExitStack, server: ServerProcess, disk: SlowDisk) -> None:
        self._stack, self.server, self.disk = stack, server, disk
        self.client, self.other = self.connect(), self.connect()
        self.stream("OTHER")

    def connect(self, **login: Any) -> Caller:
        client = Caller(self.server.port(), **login)
        self._stack.enter_context(client)
        return client

    def stream(self, name: str, **config: Any) -> None:
        api(self.client, f"STREAM.CREATE.{name}", name=name, subjects=[f"{name}.>"], **config)

    @contextmanager
    def held(self, stream: str = "OTHER") -> Iterator[None]:
        """Publishes to `stream`, and keeps that fsync open."""
        with self.disk.holding():
            self.other.start((f"{stream}.held", "held"))
            self.disk.wait_held()
            yield
            self.await_worker()

    def await_worker(self) -> None:
        """Returns when the API worker has taken all earlier requests, which also proves that none of them blocks it."""
        api(self.other, "STREAM.NAMES")

    def expect_silence(self, *clients: Caller) -> None:
        self.await_worker()
        for client in clients:
            client.flush()
            equal(list(client.kept), [])


@contextmanager
def rig(pipit: str, sync_gate: str, jetstream: str = "", more: str = "") -> Iterator[Rig]:
    with (SlowDisk(sync_gate) as disk, ServerProcess(pipit, config=CONFIG % jetstream + more, env=disk.env) as server,
          ExitStack() as stack):
        yield Rig(stack, server.ready(), disk)
