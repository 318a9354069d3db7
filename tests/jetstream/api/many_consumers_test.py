#!/usr/bin/env python3
"""One stream with a waiting consumer for each of many devices. A message wakes only the consumers that take it, and the others
must still get what is theirs later, count it correctly, and report the end of the stream.

    many_consumers_test.py PIPIT [SEED]
"""

import json
import random
import sys

from tests.support.jetstream_client import api, await_stream
from tests.support.nats_client import NatsClient
from tests.support.seeds import choose_seed
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until
from tests.support.subjects import matches

CONFIG = 'listen: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/store", max_mem: 64M, max_file: 1G }\n'
DEVICES = 40
SEED = int(sys.argv[2]) if len(sys.argv) > 2 else choose_seed()


class Fleet:
    """Each consumer has a pull request that never ends."""

    def __init__(self, client, retention, storage):
        self.client, self.dice, self.filters, self.inboxes = client, random.Random(SEED), {}, {}
        api(client, "STREAM.CREATE.S", name="S", subjects=["s.>"], retention=retention, storage=storage)
        for device in range(DEVICES):
            self.create(device)

    def set_filter(self, device):
        pattern = self.dice.choice(("s.{}.a", "s.{}.*", "s.{}.>", "s.*.b.{}", "s.{}.b.*", "s.all.a"))
        self.filters[device] = pattern.format(self.dice.randrange(DEVICES))
        config = {"durable_name": f"d{device}", "ack_policy": "explicit", "deliver_policy": "new", "ack_wait": 3600 * 10**9}
        api(self.client, f"CONSUMER.CREATE.S.d{device}", stream_name="S", config={**config, "filter_subject": self.filters[device]})

    def create(self, device):
        self.set_filter(device)
        self.inboxes[device] = self.client.new_inbox()
        self.client.publish(f"$JS.API.CONSUMER.MSG.NEXT.S.d{device}", '{"batch":1000000}', reply=self.inboxes[device])

    def replace(self, device):
        api(self.client, f"CONSUMER.DELETE.S.d{device}")
        equal(self.client.next().status, b"409 Consumer Deleted")
        self.create(device)

    def publish(self, count):
        """Returns the sequence of the last one, when all consumers have acknowledged theirs."""
        names = [*range(2 * DEVICES), "all"]
        subjects = [f"s.{self.dice.choice(names)}.{self.dice.choice(('a', f'b.{self.dice.choice(names)}'))}" for _ in range(count)]
        self.client.send(b"".join(self.client.frame(subject, str(at)) for at, subject in enumerate(subjects)))
        last = json.loads(self.client.request("s.nobody", "").data)["seq"]
        wanted = {
            f"d{device}": [at for at, subject in enumerate(subjects) if matches(pattern, subject)]
            for device, pattern in self.filters.items()
        }
        for _ in range(sum(map(len, wanted.values()))):
            message = self.client.next()
            tokens = message.reply.decode().split(".")
            equal(int(message.data), wanted[tokens[3]].pop(0))
            check(int(tokens[-1]) <= len(wanted[tokens[3]]), "more are said to follow than there are:", message)
            self.client.publish(message.reply)
        return last

    def is_idle(self, device):
        info = api(self.client, f"CONSUMER.INFO.S.d{device}")
        equal([info["num_pending"], info["num_ack_pending"], info["num_waiting"]], [0, 0, 1])


def each_gets_its_own(retention, storage):
    with ServerProcess(sys.argv[1], config=CONFIG) as server, NatsClient(server.ready().port()) as client:
        fleet = Fleet(client, retention, storage)
        for _ in range(120):
            fleet.publish(fleet.dice.choice((1, 1, 1, 5, 70, 70) if fleet.dice.random() < 0.98 else (1000,)))
            device = fleet.dice.randrange(DEVICES)
            fleet.is_idle(device)
            fleet.dice.choice((fleet.set_filter, fleet.replace, fleet.is_idle, fleet.is_idle))(device)
        for device in range(DEVICES):
            fleet.is_idle(device)
        equal(list(client.kept), [])
        if retention == "interest":
            await_stream(client, "S", messages=0)


def heartbeats_name_the_end_of_the_stream():
    with ServerProcess(sys.argv[1], config=CONFIG) as server, NatsClient(server.ready().port()) as client:
        fleet = Fleet(client, "limits", "file")
        with NatsClient(server.port()) as watcher:
            watcher.subscribe("pushed")
            config = {"deliver_subject": "pushed", "filter_subject": "s.never", "idle_heartbeat": 100_000_000}
            api(watcher, "CONSUMER.CREATE.S", stream_name="S", config=config)
            for count in (1, 70):
                end = b"Nats-Last-Stream: %d\r\n" % fleet.publish(count)
                wait_until(lambda end=end: end in watcher.next().headers)


def a_pull_that_does_not_wait_ends_behind_messages_for_others():
    with ServerProcess(sys.argv[1], config=CONFIG) as server, NatsClient(server.ready().port()) as client:
        Fleet(client, "limits", "file")
        api(client, "CONSUMER.CREATE.S.c", stream_name="S", config={"name": "c", "filter_subject": "s.never"})
        for _ in range(20):
            inbox = client.new_inbox()
            pull = client.frame("$JS.API.CONSUMER.MSG.NEXT.S.c", '{"batch":1,"no_wait":true}', reply=inbox)
            client.send(client.frame("s.nobody") + pull)
            equal(client.answer(inbox).status, b"404 No Messages")


if __name__ == "__main__":
    tap(
        [
            ("each consumer gets its own messages", lambda: each_gets_its_own("limits", "file")),
            ("the same in memory", lambda: each_gets_its_own("limits", "memory")),
            ("the same where messages are deleted once acknowledged", lambda: each_gets_its_own("interest", "file")),
            ("heartbeats name the end of the stream", heartbeats_name_the_end_of_the_stream),
            ("a pull with no_wait ends behind messages for others", a_pull_that_does_not_wait_ends_behind_messages_for_others),
        ],
        at_once=3,
    )
