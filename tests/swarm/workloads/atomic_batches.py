"""An atomic batch is stored completely and without gaps, or not at all."""

from tests.swarm.connection import Call, json_of
from tests.swarm.ledger import REPLY_WAIT_S, Entry, Ledger, label_of
from tests.swarm.streams import create_stream, read_stream
from tests.swarm.workload import Workload


class AtomicBatches(Workload):
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        self.ledger = Ledger(self, self.client, self.chance("ids"))
        self.longest = self.pick("longest", [3, 20])
        self.batches: list[tuple[list[Entry], Call]] = []
        create_stream(self, self.client, allow_atomic=True)

    def run(self) -> None:
        while self.running(0.06):
            self.send_batch().wait(REPLY_WAIT_S)
        self.await_none(lambda: json_of(self.send_batch().wait()).get("error"), "a batch succeeds on a healthy disk")
        self.await_none(lambda: [batch for batch, call in self.batches if not call.ended.is_set()],
                        "every commit is answered")

    def send_batch(self) -> Call:
        identity = {"Nats-Batch-Id": len(self.batches)}
        batch = [self.ledger.add(f"{self.name}.{number}", identity | {"Nats-Batch-Sequence": number + 1})
                 for number in range(self.random.randint(1, self.longest))]
        *others, last = batch
        for entry in others:
            self.client.publish(entry.subject, entry.data, entry.headers)
        call = self.client.call(last.subject, last.data, {**last.headers, "Nats-Batch-Commit": 1})
        last.calls.append(call)
        self.batches.append((batch, call))
        return call

    def check(self) -> None:
        stored = read_stream(self.client, self.name)
        places = {label_of(message.data): sequence for sequence, message in stored.items()}
        for batch, call in self.batches:
            if found := [places[entry.label] for entry in batch if entry.label in places]:
                self.expect(found == list(range(found[0], found[0] + len(batch))), "a batch is whole", batch, found)
            if "error" not in (answer := json_of(call.reply)):
                batch[-1].sequences.add(answer["seq"])
        self.ledger.check(stored)
