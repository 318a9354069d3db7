"""A stream with limits that readers follow through `history`, and the check of their gaps."""

from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any, NamedTuple

from tests.swarm.connection import Connection
from tests.swarm.exemptions import Documented, Exemption
from tests.swarm.ledger import Entry, Ledger, label_of
from tests.swarm.streams import SECOND_NS, create_stream, read_stream
from tests.swarm.workload import Workload

LIMITS: dict[str, dict[str, Any]] = {
    "none": {}, "messages": {"max_msgs": 10}, "bytes": {"max_bytes": 16000}, "per_subject": {"max_msgs_per_subject": 5},
    "age": {"max_age": SECOND_NS}, "rollups": {"allow_rollup_hdrs": True}}
FORGOTTEN_ID = Documented("GUARANTEES_APPENDIX.md#web-pages", "the retry of a deleted message is stored again")


class Delivery(NamedTuple):
    sequence: int
    has_gap: bool


@dataclass
class Reader:
    """Follows `subject` from the start of the stream."""

    subject: str
    ledger: Ledger
    deliveries: list[Delivery] = field(default_factory=list)
    resets: int = 0

    def receive(self, sequence: int, text: str, has_gap: bool) -> None:
        self.ledger.saw(text.encode(), sequence)
        self.deliveries.append(Delivery(sequence, has_gap))

    def reset(self) -> None:
        self.resets += 1
        self.deliveries = []


class Room:
    """The stream has the workload's name, and two subjects. One reader follows the first, and one follows both."""

    def __init__(self, workload: Workload, client: Connection) -> None:
        self.subjects = [f"{workload.name}.a", f"{workload.name}.b"]
        self.ledger = Ledger(workload, client)
        self.readers = [Reader(subject, self.ledger) for subject in (self.subjects[0], f"{workload.name}.*")]
        self.limit = workload.pick("limit", ["none", *LIMITS])
        self._burst = workload.pick("burst", [1, 30, 30])
        self._workload, self._client = workload, client
        self._is_counted = False
        self.hidden_gaps: Exemption | None = None
        create_stream(workload, client, **LIMITS[self.limit])

    def add(self) -> Entry:
        return self.ledger.add(self._workload.random.choice(self.subjects))

    def publish_bursts(self) -> None:
        """The back end, whose bursts can exceed the limit within one commit."""
        random = self._workload.random
        while self._workload.running(0.3):
            for _ in range(random.randint(1, self._burst)):
                headers = {"Nats-Rollup": "sub"} if self.limit == "rollups" and random.random() < 0.1 else {}
                self.ledger.send(self.ledger.add(random.choice(self.subjects), headers))

    def check(self) -> None:
        expect = self._workload.expect
        self._await_readers()
        stored = read_stream(self._client, self._workload.name)
        for sequence, message in stored.items():
            self.ledger.saw(message.data, sequence)
        owners: dict[int, Entry] = {}
        for entry in self.ledger.entries.values():
            expect(len(entry.sequences) <= 1, "a message is stored once", entry, unless=self.repeats())
            for sequence in list(entry.sequences):
                expect(owners.setdefault(sequence, entry) is entry, "a sequence is confirmed for one message", entry)
                expect(label_of(stored[sequence].data) == entry.label if sequence in stored else self.limit != "none",
                       "a confirmed message is stored at its sequence", entry)
        for reader in self.readers:
            self._check_reader(reader, owners, set(stored))
        self._is_counted = True

    def repeats(self) -> Exemption | None:
        node = self._client.node
        may_forget = self.limit == "age" or node.had_disk_fault or not node.is_pipit
        return FORGOTTEN_ID if self.limit != "none" and may_forget else None

    def _await_readers(self) -> None:
        def store_one() -> int:
            entry = self.ledger.add(self.subjects[0])
            self.ledger.store(entry)
            return max(entry.sequences)

        def behind() -> list[object]:
            late = [(reader.subject, reader.deliveries[-1:], last) for reader in self.readers
                    if not any(delivery.sequence >= last for delivery in reader.deliveries[-1:])]
            if late and self.limit == "age":
                store_one()  # the previous one may have expired unread
            return list(late)

        last = store_one()
        self._workload.await_none(behind, "a reader catches up")

    def _check_reader(self, reader: Reader, owners: dict[int, Entry], stored: set[int]) -> None:
        expect = self._workload.expect
        expect(not reader.resets, "a reader of an intact stream does not start over", reader.subject)
        for before, after in pairwise([Delivery(0, False), *reader.deliveries]):
            evidence = reader.subject, before, after
            expect(before.sequence < after.sequence, "a reader gets each message once and in order", *evidence)
            between = range(before.sequence + 1, after.sequence)
            missed = {sequence for sequence in between if sequence in owners
                      and (reader.subject.endswith("*") or owners[sequence].subject == reader.subject)}
            # A front-end server expires its copy by itself, perhaps before the hub does.
            expect(not missed & stored or self.limit == "age", "a reader skips no stored message", *evidence)
            if not before.sequence:
                continue
            expect(after.has_gap or not missed, "each jump has a reported gap", *evidence, unless=self.hidden_gaps)
            expect(not after.has_gap or (between and self.limit != "none"),
                   "no gap is reported where nothing can be missing", *evidence)
            if after.has_gap and not self._is_counted:
                self._workload.count("reported gaps")
                self._workload.count("needless gaps", not missed and all(each in owners for each in between))
