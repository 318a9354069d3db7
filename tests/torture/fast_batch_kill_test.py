#!/usr/bin/env python3
"""A fast batch is answered once for many messages: what an answer covers survives SIGKILL, in order and
without a hole, and what comes behind it is a beginning of what else was sent.

    fast_batch_kill_test.py PIPIT [--kills N] [--seed N]
"""
import argparse
import base64
import json
import random
import signal
from pathlib import Path

from tests.jetstream.api.conversation import config
from tests.support.nats_client import NatsClient
from tests.support.seeds import choose_seed
from tests.support.server_process import ServerProcess, tap

AT_ONCE = 200  # messages in one write


class Batch:
    """Messages of one batch as long as its server lives."""

    def __init__(self, client, name, flow):
        self.client, self.name, self.flow = client, name, flow
        self.sent = self.safe = 0
        client.subscribe(f"f.{name}.>")

    def send(self, count):
        frames = []
        for _ in range(count):
            self.sent += 1
            reply = f"f.{self.name}.{self.flow}.fail.{self.sent}.{min(self.sent - 1, 1)}.$FI"
            frames.append(NatsClient.frame("s", self.body(self.sent), reply=reply))
        self.client.send(b"".join(frames))

    def body(self, seq):
        return f"{self.name}:{seq}".encode() * (1 + seq % 7)

    def take(self, message):
        answer = json.loads(message.data)
        assert answer["type"] == "ack" and answer["seq"] <= self.sent, answer
        self.safe = max(self.safe, answer["seq"])


def there(client, first):
    """The bodies of what is stored from that sequence on."""
    found = json.loads(client.request("$JS.API.STREAM.INFO.S").data)
    last = found["state"]["last_seq"]
    bodies = []
    for seq in range(first, last + 1):
        answer = json.loads(client.request("$JS.API.STREAM.MSG.GET.S", b'{"seq":%d}' % seq).data)
        bodies.append(base64.b64decode(answer["message"]["data"]))
    return bodies


def over_kills(binary, kills, seed):
    chance = random.Random(seed)
    answered = stored = 0
    with ServerProcess(binary, config=config(chance.choice([1, 2]))) as server:
        client = NatsClient(server.ready().port())
        made = json.loads(client.request("$JS.API.STREAM.CREATE.S", json.dumps(
            {"name": "S", "subjects": ["s"], "allow_batched": True})).data)
        assert "error" not in made, made
        for kill in range(kills):
            batch = Batch(client, f"b{kill}", chance.choice([1, 7, 100, 500]))
            enough = chance.choice([0, 1, 50, 300, 1000])
            while batch.safe < enough or batch.sent == 0:
                batch.send(chance.randint(1, AT_ONCE))
                while batch.safe + 2 * batch.flow < batch.sent:
                    batch.take(client.next())
            server.process.send_signal(signal.SIGKILL)
            server.process.wait()
            try:
                while True:  # what has arrived by now was answered, too
                    batch.take(client.next())
            except OSError:
                client.close()
            server.end()
            server.launch()
            client = NatsClient(server.ready().port())
            bodies = there(client, stored + 1)
            assert len(bodies) >= batch.safe, f"kill {kill}: {batch.safe} answered, {len(bodies)} there"
            wanted = [batch.body(seq) for seq in range(1, len(bodies) + 1)]
            assert bodies == wanted, f"kill {kill}: other messages, or another order"
            answered += batch.safe
            stored += len(bodies)
        client.close()
    print(f"# seed {seed}: {kills} kills, {answered:,} answered, {stored:,} stored", flush=True)


def main():
    arguments = argparse.ArgumentParser(description=__doc__)
    arguments.add_argument("pipit")
    arguments.add_argument("--kills", type=int, default=20)
    arguments.add_argument("--seed", type=int)
    options = arguments.parse_args()
    binary = str(Path(options.pipit).resolve())
    tap([(f"what {options.kills} kills leave of fast batches is what was answered, and in order",
          lambda: over_kills(binary, options.kills, choose_seed(options.seed)))])


if __name__ == "__main__":
    main()
