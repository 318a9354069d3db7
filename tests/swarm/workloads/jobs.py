"""Two workers on a work queue with dead letters, with or without per-key ordering. Every fifth job always fails."""

import threading
from collections import Counter
from functools import partial

from tests.support.nats_client import Message
from tests.swarm.connection import Connection
from tests.swarm.ledger import Ledger
from tests.swarm.streams import (
    SECOND_NS,
    Delivery,
    create_consumer,
    create_stream,
    fetch,
    read_stream,
    stream_state,
)
from tests.swarm.workload import Workload

DEAD = "jobs-dead"


class Jobs(Workload):
    weight = 2.0
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        self.ledger = Ledger(self, self.client)
        self.by_key, self.max_deliver = self.chance("by_key"), self.pick("max_deliver", [-1, 3])
        self.finished: set[int] = set()  # a worker has sent +ACK or +TERM
        self.confirmed: set[int] = set()
        self.is_over = threading.Event()
        create_stream(self, self.client, retention="workqueue")
        create_stream(self, self.client, DEAD, metadata={"pipit.dead_letters_of": self.name})
        create_consumer(self.client, self.name, "workers", ack_wait=SECOND_NS // 2, max_deliver=self.max_deliver,
                        metadata={"pipit.parallel_keys": "subject"} if self.by_key else {})

    def run(self) -> None:
        try:
            for batch in (1, 8):
                self.spawn(partial(self.work, self.connect(), batch))
            self.ledger.keep_storing(*(f"{self.name}.{key}" for key in range(12)), burst=2)
            self.ledger.await_replies()
            self.await_none(lambda: stream_state(self.client, self.name)["messages"], "the queue empties")
        finally:
            self.is_over.set()

    def work(self, worker: Connection, batch: int) -> None:
        while not self.is_over.is_set():
            confirmed = set(self.confirmed)
            for job in fetch(worker, self.name, "workers", batch):
                self.ledger.saw(job.data, job.sequence)
                self.expect(job.sequence not in confirmed, "no delivery follows a confirmed acknowledgement", job.reply)
                if self.by_key and self.max_deliver < 0:
                    self.check_order(job)
                self.answer(worker, job)

    def check_order(self, job: Delivery) -> None:
        overtaken = [sequence for sequence, entry in self.ledger.confirmed().items()
                     if entry.subject == job.subject and sequence < job.sequence and sequence not in self.finished]
        self.expect(not overtaken, "the jobs of a key run in order", job.reply, overtaken)

    def answer(self, worker: Connection, job: Delivery) -> None:
        if job.sequence % 5:
            [verb] = self.random.choices(["+ACK", "-NAK", "+WPI"], [30, 3, 1])
        else:
            verb = self.random.choice(["+TERM", "-NAK"])
        self.log(verb, job.reply)
        if verb in ("+ACK", "+TERM"):
            self.finished.add(job.sequence)
        if verb == "+ACK" and self.random.randrange(4):
            worker.call(job.reply, verb, on_reply=partial(self.confirm, job.sequence))
        else:
            worker.publish(job.reply, verb)

    def confirm(self, sequence: int, reply: Message) -> None:
        if not reply.status and not reply.data:
            self.confirmed.add(sequence)

    def check(self) -> None:
        left = read_stream(self.client, self.name)
        self.expect(not left, "the queue stays empty", list(left))
        letters: Counter[int] = Counter()
        for letter in read_stream(self.client, DEAD).values():
            sequence = int(letter.headers["Pipit-Dead-Sequence"])
            letters[sequence] += 1
            self.ledger.saw(letter.data, sequence)
        for sequence, entry in self.ledger.confirmed().items():
            self.expect(len(entry.sequences) == 1, "a job is stored once", entry)
            if sequence % 5 and sequence in self.finished:
                # An acknowledgement can be lost, or arrive after the last attempt has expired.
                self.expect(letters[sequence] <= (self.max_deliver > 0), "a finished job has no dead letter", entry)
            else:
                self.expect(letters[sequence] == 1, "a failed job has one dead letter", entry, letters[sequence])
        self.ledger.check(left, lambda _: True)
