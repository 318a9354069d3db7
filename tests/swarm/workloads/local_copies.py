"""A mirror, and a stream that sources a part of that mirror or of its origin, on one server."""

from tests.swarm.ledger import Ledger, label_of
from tests.swarm.streams import create_stream, read_stream, stream_state
from tests.swarm.workload import Workload

MIRROR, PART = "local_copies-mirror", "local_copies-part"


class LocalCopies(Workload):
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        self.ledger = Ledger(self, self.client)
        create_stream(self, self.client)

    def run(self) -> None:
        self.spawn(lambda: self.ledger.keep_storing(f"{self.name}.a", f"{self.name}.b"))
        self.running(self.pick("backlog_s", [0, 1]))
        create_stream(self, self.client, MIRROR, mirror={"name": self.name})
        source = {"name": MIRROR if self.chance("chain") else self.name, "filter_subject": f"{self.name}.a"}
        # A duplicate window would hide a message that is copied twice.
        create_stream(self, self.client, PART, sources=[source], duplicate_window=0)

    def check(self) -> None:
        self.ledger.store(self.ledger.add(f"{self.name}.a"))
        self.ledger.await_replies()
        origin = read_stream(self.client, self.name)
        self.ledger.check(origin)
        wanted = [label_of(message.data) for message in origin.values() if message.subject.endswith(".a")]
        counts = {MIRROR: len(origin), PART: len(wanted)}
        self.await_none(lambda: [name for name in counts if stream_state(self.client, name)["messages"] < counts[name]],
                        "copies catch up")
        mirror = read_stream(self.client, MIRROR)
        different = [sequence for sequence in origin | mirror if origin.get(sequence) != mirror.get(sequence)]
        self.expect(not different, "a mirror equals its origin", different)
        copied = [label_of(message.data) for message in read_stream(self.client, PART).values()]
        self.expect(copied == wanted, "a source copies each message once and in order", len(copied), len(wanted),
                    set(copied) ^ set(wanted))
