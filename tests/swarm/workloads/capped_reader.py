"""A reader starts at the oldest message of a full stream, whose limit keeps deleting, and has to catch up."""

import json

from tests.swarm.ledger import Ledger
from tests.swarm.streams import NO_CONSUMER, create_consumer, create_stream, fetch, read_stream, stream_state
from tests.swarm.workload import Workload

LIMIT = 60
HOLD_S = 1


class CappedReader(Workload):
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client, self.reader = self.connect(), self.connect()
        self.ledger = Ledger(self, self.client)
        self.subject = f"{self.name}.a"
        self.pending: dict[int, int] = {}  # by delivered sequence
        create_stream(self, self.client, self.name, **{self.pick("limit", ["max_msgs", "max_msgs_per_subject"]): LIMIT})
        self.ledger.store(*(self.ledger.add(self.subject) for _ in range(LIMIT)))

    def run(self) -> None:
        batch = self.pick("batch", [1, 10])
        self.spawn(lambda: self.ledger.keep_storing(self.subject))
        create_consumer(self.reader, self.name, "reader")
        while self.running(0.005):
            self.read(batch)

    def read(self, batch: int) -> set[int]:
        deliveries = fetch(self.reader, self.name, "reader", batch)
        sequences = [delivery.sequence for delivery in deliveries if delivery.attempt == 1]
        self.expect(sequences == sorted(set(sequences)), "first deliveries are in order", sequences)
        for delivery in deliveries:
            self.ledger.saw(delivery.data, delivery.sequence)
            self.pending[delivery.sequence] = delivery.pending
            self.reader.publish(delivery.reply)
        return set(self.pending)

    def pull_waits_for_commit(self) -> bool:
        """A reader whose pulls wait for the displacing commit never catches up. A held fsync shows that at any speed."""
        assert self.node.disk
        late = self.connect()
        late.api(f"CONSUMER.DELETE.{self.name}.late", accept=(NO_CONSUMER,))
        create_consumer(late, self.name, "late")
        with self.node.disk.holding():
            call = self.ledger.send(self.ledger.add(self.subject))
            self.client.call(f"{self.name}-nobody").wait(HOLD_S)  # the server has read the publish
            late.publish(f"$JS.API.CONSUMER.MSG.NEXT.{self.name}.late", json.dumps({"batch": 1}), reply=late.new_inbox())
            delivery = late.next(HOLD_S)
        call.wait()
        return not (delivery and delivery.reply)

    def check(self) -> None:
        self.ledger.store(self.ledger.add(self.subject))
        self.ledger.await_replies()
        last = stream_state(self.reader, self.name)["last_seq"]
        if self.await_none(lambda: {last} - self.read(LIMIT), "the reader catches up"):
            self.expect(self.pending[last] == 0, "the last delivery reports 0 pending", last, self.pending[last])
        stored = read_stream(self.client, self.name)
        self.expect(len(stored) == LIMIT, "the stream is at its limit", list(stored))
        self.ledger.check(stored, lambda sequence: sequence < min(stored))
        self.await_none(self.pull_waits_for_commit, "a pull does not wait for the commit that displaces its message")
