#!/usr/bin/env python3
"""Kills a server with SIGKILL again and again while messages are published to its streams, and compares
what it acknowledged with what is there after each start:

  - of what was acknowledged nothing is lost, nothing differs, and it stands at its sequence;
  - no sequence is given to another message; some are left out only where the kill came into a write
    and left a torn end, which is counted;
  - no Nats-Msg-Id is there twice, although everything without an ack is published again;
  - what was deleted with an answer stays deleted;
  - of a key's last value nothing older than the last acknowledged comes back.

    kill_test.py PIPIT [--cycles N] [--seed N] [--reactors N]

The seed decides what is published and when the kill comes, in acks and microseconds; where that finds
the server is the machine's. A failure keeps the store and says where it is.
"""
import argparse
import base64
import json
import random
import shutil
import signal
import tempfile
import time
from collections import deque
from functools import partial
from pathlib import Path

from tests.support.nats_client import NatsClient, header_block
from tests.support.seeds import choose_seed
from tests.support.server_process import ServerProcess, Skipped, tap

WINDOW = 400      # publishes without an ack at a time
READ_AT_ONCE = 500
KEYS = 20
KILLS_A_STORE = 1000  # at most: to verify and to start takes longer with each
AT_ONCE = 4       # stores, each with a server of its own, as a start and an ack wait for the disk
CONFIG = """
listen: "127.0.0.1:-1", reactors: {reactors}
jetstream {{ store_dir: "{store}", max_memory_store: 100MB, max_file_store: 20GB }}
"""
STREAMS = {
    "LOG": {"subjects": ["log.*"], "allow_direct": True},              # everything stays
    "KEYS": {"subjects": ["key.*"], "max_msgs_per_subject": 1, "allow_direct": True},
    "HOLES": {"subjects": ["hole"], "allow_direct": True},             # some are deleted
}


class Fault(AssertionError):
    pass


def payload(identity):
    """Its bytes follow from the id; 20 to 3,000 of them."""
    number = int(identity.rpartition("-")[2])
    return (identity.encode() + b".") * (1 + number * 7919 % (200 if number % 13 == 0 else 12))


class Publish:
    __slots__ = ("identity", "subject", "sent")

    def __init__(self, identity, subject):
        self.identity, self.subject = identity, subject

    def frame(self, reply):
        headers = header_block([(b"Nats-Msg-Id", self.identity.encode())])
        return NatsClient.frame(self.subject, payload(self.identity), headers, reply)


class Book:
    """What is known of one stream."""

    def __init__(self, name):
        self.name = name
        self.acked = {}      # id -> sequence
        self.at = {}         # sequence -> id that it was acknowledged for
        self.known = []      # the keys of `at` as they came
        self.last = 0        # the highest
        self.open = []       # publishes whose ack did not come; they are published again
        self.deleted = set()   # sequences
        self.doubtful = set()  # sequences whose delete was asked for and not answered
        self.read_to = 0     # verified up to this sequence
        self.last_of_key = {}  # subject -> last acknowledged sequence

    def ack(self, publish, sequence, duplicate):
        known = self.at.get(sequence)
        if known and known != publish.identity:
            raise Fault(f"{self.name}: sequence {sequence} acknowledged for {known} and for "
                        f"{publish.identity}")
        self.stand(sequence, publish.identity)
        if self.acked.setdefault(publish.identity, sequence) != sequence:
            raise Fault(f"{self.name}: {publish.identity} acknowledged at {self.acked[publish.identity]} "
                        f"and at {sequence}{', a duplicate' if duplicate else ''}")
        key = self.last_of_key
        key[publish.subject] = max(key.get(publish.subject, 0), sequence)

    def stand(self, sequence, identity):
        if sequence not in self.at:
            self.known.append(sequence)
        self.at[sequence] = identity
        self.last = max(self.last, sequence)


class Torture:
    def __init__(self, pipit, seed, reactors):
        self.pipit, self.random, self.reactors = pipit, random.Random(seed), reactors
        self.store = tempfile.mkdtemp(prefix="pipit-torture-")
        self.books = {name: Book(name) for name in STREAMS}
        self.made = 0
        self.counts = {"cycles": 0, "published": 0, "acked": 0, "duplicates answered": 0,
                       "without an ack": 0, "killed while starting": 0,
                       "torn ends": 0, "sequences left out": 0}
        self.lost = {}  # stream -> sequences reported as lost
        self.ready_ms = []
        self.server = self.client = None

    def start(self):
        text = CONFIG.format(reactors=self.reactors, store=self.store)
        # Now and then the kill comes before it is ready.
        while self.random.random() < 0.1 and self.counts["cycles"]:
            with ServerProcess(self.pipit, config=text) as server:
                time.sleep(self.random.random() * 0.03)
                server.send(signal.SIGKILL)
            self.counts["killed while starting"] += 1
        begin = time.monotonic()
        self.server = ServerProcess(self.pipit, config=text)
        self.client = NatsClient(self.server.ready().port())
        self.ready_ms.append((time.monotonic() - begin) * 1000)

    def kill(self):
        self.server.send(signal.SIGKILL)
        self.server.process.wait()
        self.client.close()
        self.server.__exit__()

    def api(self, call, body=b""):
        return json.loads(self.client.request("$JS.API." + call, body).data)

    def create(self):
        for name, config in STREAMS.items():
            answer = self.api(f"STREAM.CREATE.{name}", json.dumps({"name": name, "duplicate_window":
                              3_600_000_000_000, **config}))
            if "error" in answer:
                raise Fault(f"create: {answer}")

    def identity(self):
        self.made += 1
        return f"m-{self.made}"

    def next_publish(self):
        name = self.random.choice(("LOG", "LOG", "KEYS", "HOLES"))
        subject = {"LOG": f"log.{self.random.randrange(5)}", "HOLES": "hole",
                   "KEYS": f"key.{self.random.randrange(KEYS)}"}[name]
        return name, Publish(self.identity(), subject)

    def load(self):
        """Publishes until the kill; then everything without an ack is open."""
        # What was left open comes first and again, in the order in which it was published.
        again = deque((name, publish) for name, book in self.books.items() for publish in book.open)
        for book in self.books.values():
            book.open = []
        acks_until_kill = self.random.choice((0, 1, 5, 50, 300, 1500)) + self.random.randrange(50)
        pause_s = self.random.random() * 0.004
        flying = {}
        acks = 0
        try:
            while acks <= acks_until_kill:
                frames = []
                while len(flying) < WINDOW and len(frames) < 100:
                    name, publish = again.popleft() if again else self.next_publish()
                    reply = self.client.new_inbox()
                    flying[reply] = (name, publish)
                    frames.append(publish.frame(reply))
                self.counts["published"] += len(frames)
                self.client.send(b"".join(frames))
                if self.random.random() < 0.05 and self.books["HOLES"].known:
                    acks += self.delete(flying)
                if flying:
                    acks += self.take_ack(flying, self.client.next())
                while len(flying) > WINDOW // 2:
                    acks += self.take_ack(flying, self.client.next())
            time.sleep(pause_s)
        finally:
            self.server.send(signal.SIGKILL)
            self.server.process.wait()
        # What has arrived by now was acknowledged too.
        try:
            while flying:
                self.take_ack(flying, self.client.next())
        except OSError:
            pass
        for name, publish in [*flying.values(), *again]:
            self.books[name].open.append(publish)
        self.counts["without an ack"] += len(flying)
        self.client.close()
        self.server.__exit__()

    def take_ack(self, flying, message):
        if message.subject not in flying:
            return 0
        name, publish = flying.pop(message.subject)
        answer = json.loads(message.data)
        if "error" in answer:
            raise Fault(f"publish of {publish.identity}: {answer}")
        duplicate = answer.get("duplicate", False)
        self.books[name].ack(publish, answer["seq"], duplicate)
        self.counts["acked"] += 1
        self.counts["duplicates answered"] += duplicate
        return 1

    def delete(self, flying):
        book = self.books["HOLES"]
        sequence = self.random.choice(book.known[-200:])
        if sequence in book.deleted or sequence in book.doubtful:
            return 0
        book.doubtful.add(sequence)
        inbox = self.client.new_inbox()
        self.client.publish("$JS.API.STREAM.MSG.DELETE.HOLES", b'{"seq":%d}' % sequence, reply=inbox)
        acks = 0
        while (message := self.client.next()).subject != inbox:
            acks += self.take_ack(flying, message)
        if not json.loads(message.data).get("success"):
            raise Fault(f"delete of {sequence}: {message.data}")
        book.doubtful.remove(sequence)
        book.deleted.add(sequence)
        return acks

    def read(self, name, sequences):
        """(sequence, subject, id, payload) of those that are there, None for others."""
        asked = deque()
        for sequence in sequences:
            inbox = self.client.new_inbox()
            self.client.publish(f"$JS.API.STREAM.MSG.GET.{name}", b'{"seq":%d}' % sequence, reply=inbox)
            asked.append((sequence, inbox))
            if len(asked) >= READ_AT_ONCE:
                yield self._got(*asked.popleft())
        while asked:
            yield self._got(*asked.popleft())

    def _got(self, sequence, inbox):
        answer = json.loads(self.client.answer(inbox).data)
        if answer.get("error", {}).get("err_code") == 10037:
            return sequence, None, None, None
        if "error" in answer:
            raise Fault(f"read of {sequence}: {answer}")
        message = answer["message"]
        fields = base64.b64decode(message["hdrs"]).split(b"\r\n")
        identity = next(field[13:].decode() for field in fields if field.startswith(b"Nats-Msg-Id: "))
        return message["seq"], message["subject"], identity, base64.b64decode(message.get("data", ""))

    def read_from(self, name, first):
        """What read() says of each message from `first` on that is there or should be, by direct gets of many."""
        seen, following = set(), first
        while True:
            inbox = self.client.new_inbox()
            self.client.publish(f"$JS.API.DIRECT.GET.{name}",
                                b'{"seq":%d,"batch":%d}' % (following, READ_AT_ONCE), reply=inbox)
            while not (message := self.client.answer(inbox)).status:
                fields = dict(line.split(b": ", 1) for line in message.headers.split(b"\r\n")[1:-2])
                sequence = int(fields[b"Nats-Sequence"])
                seen.add(sequence)
                following = sequence + 1
                yield (sequence, fields[b"Nats-Subject"].decode(), fields[b"Nats-Msg-Id"].decode(),
                       message.data)
            if message.status.startswith(b"404"):
                break
            if not message.status.startswith(b"204"):
                raise Fault(f"{name}: a direct get from {following} ends with {message.status}")
        for sequence in [each for each in self.books[name].known if each >= first and each not in seen]:
            yield sequence, None, None, None

    def verify(self):
        for name, book in self.books.items():
            state = self.api(f"STREAM.INFO.{name}")["state"]
            last = state["last_seq"]
            if last < book.last:
                raise Fault(f"{name}: {book.last} was acknowledged, the last is {last}")
            lost = state.get("lost", {}).get("msgs") or []
            if known := [sequence for sequence in lost if sequence in book.at]:
                raise Fault(f"{name}: {known} were acknowledged and are reported as lost")
            self.lost[name] = len(lost)
            if name == "LOG" and last - state["messages"] != self.counts["sequences left out"]:
                self.counts["torn ends"] += 1
                self.counts["sequences left out"] = last - state["messages"]
            self.check(name, book, self.read_from(name, book.read_to + 1))
            some = self.random.sample(book.known, min(20, len(book.known)))
            self.check(name, book, self.read(name, some))
            book.read_to = last
        self.check_keys()

    def check(self, name, book, found):
        for sequence, _, identity, data in found:
            wanted = book.at.get(sequence)
            if identity is None:
                gone = sequence in book.deleted or sequence in book.doubtful or name == "KEYS"
                if wanted and not gone:
                    raise Fault(f"{name}: {wanted} was acknowledged at {sequence} and is lost")
                continue
            if sequence in book.deleted:
                raise Fault(f"{name}: {sequence} was deleted and is back")
            if data != payload(identity):
                raise Fault(f"{name}: {sequence}, {identity}, has other bytes")
            if wanted and wanted != identity:
                raise Fault(f"{name}: {sequence} was acknowledged for {wanted} and holds {identity}")
            known = book.acked.get(identity)
            if known and known != sequence:
                raise Fault(f"{name}: {identity} is at {known} and at {sequence}")
            if not wanted and not any(publish.identity == identity for publish in book.open):
                raise Fault(f"{name}: {sequence} holds {identity}, which nobody published")
            # Without an ack, but there: published again it has to be a duplicate of this one.
            book.acked[identity] = sequence
            book.stand(sequence, identity)

    def check_keys(self):
        book = self.books["KEYS"]
        for subject, sequence in book.last_of_key.items():
            answer = self.api("STREAM.MSG.GET.KEYS", json.dumps({"last_by_subj": subject}))
            if "error" in answer or answer["message"]["seq"] < sequence:
                raise Fault(f"KEYS: {subject} was acknowledged at {sequence}: {answer}")

    def cycle(self):
        self.start()
        if not self.counts["cycles"]:
            self.create()
        self.verify()
        self.load()
        self.counts["cycles"] += 1

    def finish(self):
        self.start()
        self.verify()
        for name, book in self.books.items():
            self.check(name, book, self.read_from(name, 1))
        self.kill()


def torture(pipit, seed, reactors, kills, totals, enough):
    """One store from its first message on; adds to `totals`."""
    if enough:
        raise Skipped("told to end")
    test = Torture(pipit, seed, reactors)
    try:
        while test.counts["cycles"] < kills and not enough:
            test.cycle()
        test.finish()
    except Exception as error:
        if test.server:
            test.server.process.kill()
        raise Fault(f"{type(error).__name__} after {test.counts['cycles']} kills, seed {seed}: {error}\n"
                    f"the store is in {test.store}") from error
    shutil.rmtree(test.store)
    print(f"# seed {seed}:", ", ".join(f"{count:,} {what}" for what, count in test.counts.items()), flush=True)
    totals.append(test)


def main():
    arguments = argparse.ArgumentParser(description=__doc__)
    arguments.add_argument("pipit")
    arguments.add_argument("--cycles", type=int, default=200)
    arguments.add_argument("--seed", type=int, default=None)
    arguments.add_argument("--reactors", type=int, default=2)
    options = arguments.parse_args()
    seed = choose_seed(options.seed)
    enough = []  # `kill -USR1` ends it with these kills, and with its report
    signal.signal(signal.SIGUSR1, lambda *_: enough.append(True))
    totals = []
    kills = min(KILLS_A_STORE, -(-options.cycles // AT_ONCE))
    tap([(f"{min(kills, options.cycles - before)} kills lose nothing that was acknowledged",
          partial(torture, str(Path(options.pipit).resolve()), seed + before // kills, options.reactors,
                  min(kills, options.cycles - before), totals, enough))
         for before in range(0, options.cycles, kills)], at_once=AT_ONCE)
    if totals:
        print(f"# {sum(test.counts['acked'] for test in totals):,} acked; without an ack and reported as lost: "
              f"{sum(sum(test.lost.values()) for test in totals)}")
        print("# acknowledged and lost: 0, sequences given out twice: 0, ids stored twice: 0")
        ready = sorted(time_ms for test in totals for time_ms in test.ready_ms)
        print(f"# ready after {ready[len(ready) // 2]:.0f} ms in the middle, {ready[-1]:.0f} ms at most")


if __name__ == "__main__":
    main()
