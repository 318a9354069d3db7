"""Publishes unique messages to a stream, records every reply, and compares the replies with the stream."""

import itertools
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial

from tests.support.nats_client import Message
from tests.swarm.connection import Call, Connection, Headers, json_of, retries
from tests.swarm.exemptions import Exemption
from tests.swarm.streams import Stored
from tests.swarm.workload import Workload

REPLY_WAIT_S = 0.5  # a later reply is still recorded


def label_of(data: bytes) -> str:
    """The unique start of a ledger's payload."""
    return data.partition(b" ")[0].decode()


@dataclass
class Entry:
    label: str
    subject: str
    data: bytes = field(repr=False)
    headers: Headers = field(repr=False)
    calls: list[Call] = field(default_factory=list, repr=False)
    sequences: set[int] = field(default_factory=set)  # from acknowledgements, and from deliveries


class Ledger:
    def __init__(self, workload: Workload, client: Connection, has_ids: bool = True, name: str = "") -> None:
        """Ledgers that share a stream need different names."""
        self._name = workload.name + (f"-{name}" if name else "")
        self.entries: dict[str, Entry] = {}
        self._workload, self._client, self._has_ids = workload, client, has_ids
        self._largest = workload.pick("largest_bytes", [20, 500, 6000])
        self._numbers = itertools.count(1)

    def add(self, subject: str, headers: Headers | None = None) -> Entry:
        """A new message that is not sent yet."""
        random = self._workload.random
        label = f"{self._name}-{next(self._numbers)}"
        data = f"{label} {random.randbytes(random.randrange(self._largest // 4)).hex() * 2}".encode()
        identity = {"Nats-Msg-Id": label} if self._has_ids else {}
        self.entries[label] = Entry(label, subject, data, {**identity, **(headers or {})})
        return self.entries[label]

    def send(self, entry: Entry) -> Call:
        """One attempt, which does not wait for its reply."""
        call = self._client.call(entry.subject, entry.data, entry.headers, partial(self._record, entry))
        entry.calls.append(call)
        return call

    def store(self, *entries: Entry) -> None:
        """Retries until each message is acknowledged."""
        for _ in retries(entries[:3]):
            if calls := [self.send(entry) for entry in entries if not entry.sequences]:
                calls[-1].wait(REPLY_WAIT_S)
            if all(entry.sequences for entry in entries):
                return

    def saw(self, data: bytes, sequence: int) -> Entry:
        """Records a delivery, which promises as much as an acknowledgement."""
        entry = self.entries[label_of(data)]
        self._workload.expect(data == entry.data, "a delivered payload is intact", entry)
        entry.sequences.add(sequence)
        return entry

    def keep_storing(self, *subjects: str, burst: int = 3) -> None:
        """Stores messages on random ones of these subjects until the disturbances end."""
        while self._workload.running(0.04):
            self.store(*(self.add(self._workload.random.choice(subjects)) for _ in range(burst)))

    def confirmed(self) -> dict[int, Entry]:
        """By ascending sequence."""
        found = {sequence: entry for entry in list(self.entries.values()) for sequence in list(entry.sequences)}
        return dict(sorted(found.items()))

    def await_replies(self) -> None:
        self._workload.await_none(lambda: [entry for entry in self.entries.values()
                                           if not all(call.ended.is_set() for call in entry.calls)],
                                  "every publish is answered")

    def check(self, stored: Mapping[int, Stored], may_be_removed: Callable[[int], bool] = lambda _: False,
              loss: Exemption | None = None) -> None:
        """`may_be_removed` says whether a limit or the workload may have deleted a sequence."""
        expect = self._workload.expect
        copies = Counter(label_of(message.data) for message in stored.values())
        for sequence, message in stored.items():
            entry = self.entries.get(label_of(message.data))
            expect(entry and entry.data == message.data, "a stored message was published", sequence, message)
        owners: dict[int, Entry] = {}
        for entry in self.entries.values():
            for sequence in sorted(entry.sequences):
                found = stored.get(sequence)
                expect(found.data == entry.data if found else may_be_removed(sequence),
                       "a confirmed message is stored at its sequence", entry, "found:",
                       found and label_of(found.data), unless=loss)
                expect(owners.setdefault(sequence, entry) is entry, "a sequence is confirmed for one message",
                       entry, owners[sequence], unless=loss)
            allowed = 1 if self._has_ids else max(len(entry.calls), 1)
            expect(copies[entry.label] <= allowed, "a message is stored once", entry)
            if copies[entry.label] or entry.sequences:
                self._check_replies(entry)

    def check_latest(self, stored: Mapping[int, Stored]) -> None:
        """As check(), for a stream in which a message may replace the earlier ones of its subject."""
        latest, confirmed = {message.subject: sequence for sequence, message in stored.items()}, self.confirmed()
        self.check(stored, lambda sequence: sequence < latest.get(confirmed[sequence].subject, 0))

    def _check_replies(self, entry: Entry) -> None:
        sent = [call for call in entry.calls if call.life]
        if not sent or not all(call.life and call.life.is_orderly for call in sent):
            return
        answers = [json_of(call.reply) for call in sent]
        self._workload.expect(any("error" not in answer and not answer.get("duplicate") for answer in answers),
                              "a clean stop acknowledges what it stores", entry, answers)

    def _record(self, entry: Entry, reply: Message) -> None:
        answer = json_of(reply)
        self._workload.log("that reply was for", entry.label)
        if "error" not in answer:
            entry.sequences.add(answer["seq"])
