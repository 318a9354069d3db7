"""Fast batches with message ids. An impatient publisher repeats a batch before the first attempt is answered."""

from tests.swarm.connection import json_of
from tests.swarm.ledger import Entry, Ledger, label_of
from tests.swarm.streams import create_stream, messages_from, read_stream
from tests.swarm.workload import DISK_ERROR, Workload

START, APPEND, COMMIT = range(3)


class FastBatches(Workload):
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        self.ledger = Ledger(self, self.client)
        self.flow = self.pick("flow", [1, 4, 100])
        self.attempts_at_once = self.pick("attempts_at_once", [1, 2])
        self.retries = self.chance("retries")
        self.inbox = self.client.new_inbox()
        self.attempts: list[list[Entry]] = []  # by batch id
        self.confirmed: set[str] = set()
        create_stream(self, self.client, allow_batched=True)

    def run(self) -> None:
        batch = self.new_batch()
        while self.running(0.06):
            if self.store(batch) or not self.retries:
                batch = self.new_batch()
        self.await_none(lambda: not self.store(batch), "a batch succeeds on a healthy disk")

    def new_batch(self) -> list[Entry]:
        return [self.ledger.add(f"{self.name}.a") for _ in range(self.random.randint(2, 10))]

    def store(self, batch: list[Entry]) -> bool:
        self.client.await_connected()
        life = self.client.life
        unfinished = {self.send(batch) for _ in range(self.attempts_at_once)}
        for message in messages_from(self.client, life, "the end of a fast batch"):
            batch_id, answer = int(message.subject.split(b".")[-6]), json_of(message)
            self.log(batch_id, self.attempts[batch_id][0].label, "->", answer)
            if DISK_ERROR.search(message.data):
                self.met("rollback")
            if "error" not in answer:
                count = answer["seq"] if answer.get("type") == "ack" else answer.get("count", 0)
                self.confirmed.update(entry.label for entry in self.attempts[batch_id][:count])
            if "type" not in answer:
                unfinished.discard(batch_id)
            if not unfinished:
                break
        return batch[-1].label in self.confirmed

    def send(self, batch: list[Entry]) -> int:
        batch_id = len(self.attempts)
        self.attempts.append(batch)
        for number, entry in enumerate(batch, 1):
            operation = START if number == 1 else COMMIT if number == len(batch) else APPEND
            reply = f"{self.inbox}.{batch_id}.{self.flow}.fail.{number}.{operation}.$FI"
            self.client.publish(entry.subject, entry.data, entry.headers, reply)
        return batch_id

    def check(self) -> None:
        stored = read_stream(self.client, self.name)
        places = {label_of(message.data): sequence for sequence, message in stored.items()}
        lost = self.confirmed - places.keys()
        self.expect(not lost, "a confirmed batch is stored", sorted(lost))
        for batch in self.attempts:
            found = [entry for entry in batch if entry.label in places]
            found.sort(key=lambda entry: places[entry.label])
            self.expect(found == batch[:len(found)], "a batch is stored in order and without gaps", found)
        self.ledger.check(stored)
