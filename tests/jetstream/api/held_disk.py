"""A server whose fsyncs a test can hold, and a client that sends requests without waiting for their replies."""
import json
from contextlib import ExitStack, contextmanager

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal
from tests.support.slow_disk import SlowDisk

# With one reactor, a PONG proves that the earlier requests have reached the API's queue.
CONFIG = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1", reactors: 1, jetstream { store_dir: "@DIR@/js", %s }\n'


def request(endpoint, **fields):
    return f"$JS.API.{endpoint}", json.dumps(fields) if fields else ""


def create(name, stream="S", **config):
    return request(f"CONSUMER.CREATE.{stream}.{name}", stream_name=stream,
                   config={"durable_name": name, "ack_policy": "explicit", **config})


class Caller(NatsClient):
    def start(self, *messages):
        """Each message is (subject, data) or (subject, data, headers). Returns the reply subjects."""
        inboxes = {self.new_inbox(): message for message in messages}
        self.send(b"".join(self.frame(*message, reply=inbox) for inbox, message in inboxes.items()))
        self.flush()
        return list(inboxes)

    def replies(self, inboxes):
        return [json.loads(self.answer(inbox).data) for inbox in inboxes]

    def succeed(self, inboxes):
        answers = [self.answer(inbox) for inbox in inboxes]
        for answer in answers:
            check(not answer.status and b'"error"' not in answer.data, answer)
        return answers

    def run(self, *messages):
        return self.succeed(self.start(*messages))


class Rig:
    def __init__(self, stack, server, disk):
        self._stack, self.server, self.disk = stack, server, disk
        self.client, self.other = self.connect(), self.connect()
        self.stream("OTHER")

    def connect(self, **login):
        return self._stack.enter_context(Caller(self.server.port(), **login))

    def stream(self, name, **config):
        api(self.client, f"STREAM.CREATE.{name}", name=name, subjects=[f"{name}.>"], **config)

    @contextmanager
    def held(self, stream="OTHER"):
        """Publishes to `stream`, and keeps that fsync open."""
        with self.disk.holding():
            self.other.start((f"{stream}.held", "held"))
            self.disk.wait_held()
            yield
            self.await_worker()

    def await_worker(self):
        """Returns when the API worker has taken all earlier requests, which also proves that none of them blocks it."""
        api(self.other, "STREAM.NAMES")

    def expect_silence(self, *clients):
        self.await_worker()
        for client in clients:
            client.flush()
            equal(list(client.kept), [])


@contextmanager
def rig(pipit, sync_gate, jetstream="", more=""):
    with (SlowDisk(sync_gate) as disk, ServerProcess(pipit, config=CONFIG % jetstream + more, env=disk.env) as server,
          ExitStack() as stack):
        yield Rig(stack, server.ready(), disk)
