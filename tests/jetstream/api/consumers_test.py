#!/usr/bin/env python3
"""Plays the same random schedules with consumers to Pipit and to the genuine nats-server: what is delivered
to whom, in which order and how often, statuses, advisories and what is said of each consumer have to agree
after every step.

    consumers_test.py PIPIT [--seed N] [--episodes N] [--seconds S] [--steps N]

A schedule is 120 steps over one stream, decided by its seed (consumer_schedule.py). A difference is printed
with the steps that led there and the command that brings it back. The genuine server is $NATS_SERVER, else
nats-server on the PATH; version 2.9 counts and answers otherwise.
"""
import argparse
import json
import re
import sys
import time
from collections import Counter, defaultdict
from pathlib import Path

from tests.jetstream.api.consumer_schedule import Schedule
from tests.jetstream.api.conversation import config, escape, shown
from tests.jetstream.api.normal import expanded, normal
from tests.support.nats_client import Message, NatsClient
from tests.support.seeds import choose_seed
from tests.support.server_process import ServerProcess, genuine_server, genuine_version
from tests.support.subjects import matches

STEPS = 120       # a schedule
PATIENCE_S = 10   # until both agree
SILENCE_S = 1     # without an answer for so long: none will come
SETTLED_S = 0.25  # for the genuine server to deliver what somebody asks for


class Listener(NatsClient):
    """Keeps what comes for subscriptions but the inbox apart, by their names."""

    def __init__(self, port):
        self.heard = defaultdict(list)
        self._sid = b""
        super().__init__(port)

    def _line(self):
        line = super()._line()
        if line.startswith((b"MSG ", b"HMSG ")):
            self._sid = line.split(b" ")[2]
        return line

    def _read(self, pong=False):
        unit = super()._read(pong)
        if isinstance(unit, Message) and self._sid != b"1":
            self.heard[int(self._sid)].append(unit)
            return None
        return unit


# Values that depend on the time of the request.
TIMES = [(r"(\$JS\.ACK\.S\.\w+\.\d+\.\d+\.\d+)\.\d+\.", r"\1.~time."), (r'("pause_remaining":)\d+', r"\g<1>1"),
         # A stream that never held a message begins at 0 or 1.
         (r'"first_seq":[01](,"first_ts":"0001-01-01T00:00:00Z","last_seq":0,)', r'"first_seq":0\1')]


def timeless(text):
    for pattern, replacement in TIMES:
        text = re.sub(pattern, replacement, text)
    return text


DELAYED_NAKS = b"-NAK {", b"-NAK 1h"
ADVICE, PUSHED, PULLED = 2, 3, 10  # subscriptions: PULLED and more are of one request each


class Side:
    def __init__(self, binary, reactors):
        self.server = ServerProcess(binary, config=config(reactors)).ready()
        self.deliveries = []  # reply subjects
        self.subjects = defaultdict(dict)  # consumer -> stream sequence -> subject, of the delivered messages
        self.advice = Counter()
        self._connect()

    def close(self):
        self.client.close()
        self.server.__exit__()

    def _connect(self):
        self.client = Listener(self.server.port())
        for kind in ("CREATED", "DELETED", "MSG_NAKED", "MSG_TERMINATED", "MAX_DELIVERIES", "PINNED", "UNPINNED"):
            self.client.subscribe(f"$JS.EVENT.ADVISORY.CONSUMER.{kind}.>", ADVICE)
        self.client.subscribe("$JS.EVENT.METRIC.>", ADVICE)
        for number in range(4):
            self.client.subscribe(f"D.c{number}", PUSHED + number)
        self.pulls = 0

    def restart(self):
        self.client.close()
        self.server.stop()
        self.server.launch()
        self.server.ready()
        self._connect()

    def begin(self):
        self.client.request("$JS.API.STREAM.DELETE.S")
        self.client.flush()
        self.client.close()
        self._connect()
        self.deliveries.clear()
        self.subjects.clear()
        self.advice.clear()

    def play(self, step):
        """The answer, if one comes by itself."""
        self.server.forget_log()
        if step.restart:
            self.restart()
        if step.pull:
            self.pulls += 1
            self.client.subscribe(f"P.{self.pulls}", PULLED + self.pulls, wait=False)
            self.client.publish(step.subject, step.body, reply=f"P.{self.pulls}")
            self.client.flush()
            return ""
        subject = step.subject.encode()
        if step.ack is not None:
            subject = self.deliveries[step.ack]
        if step.forged:
            # Nobody has to answer these; what is asked behind them is.
            tokens = subject.split(b".")
            for place, token in step.forged.items():
                tokens[place] = token.encode()
            self.client.publish(b".".join(tokens), step.body, reply="N.nobody")
            return self._request(subject, "nothing")
        return self._request(subject, step.body)

    def _request(self, subject, body):
        self.client.socket.settimeout(SILENCE_S)
        try:
            return timeless(shown(self.client.request(subject, body)))
        except TimeoutError:
            return "silence"

    def all_info(self):
        answer = json.loads(self.client.request("$JS.API.CONSUMER.LIST.S").data)
        return answer.get("consumers") or []

    def is_settled(self):
        """Is nobody owed a message?"""
        for info in self.all_info():
            settings = info["config"]
            limit = settings.get("max_ack_pending", 0)
            waits = info["num_waiting"] or info.get("push_bound")
            stalled = 0 < limit <= info["num_ack_pending"] or info.get("paused") or settings.get("priority_groups")
            if waits and info["num_pending"] and not stalled:
                return False
        return True

    def picture(self, loses, known):
        """What can be compared: per subscription what came, in order; and what is said of consumers and stream.
        `known`: the Comparison.
        """
        infos = self.client.request("$JS.API.CONSUMER.LIST.S")
        state = self.client.request("$JS.API.STREAM.INFO.S")
        self.client.flush()
        heard = {sid: [line(message, loses) for message in messages] for sid, messages in self.client.heard.items()
                 if sid != ADVICE and messages}
        advice = Counter(shown(message, subject=True) for message in self.client.heard[ADVICE])
        consumers = json.loads(expanded(timeless(shown(infos)))).get("consumers") or []
        for info in consumers:
            info["delivered"].pop("last_active", None)  # a delay counts as a delivery there
            if info["config"]["ack_policy"] == "all" and info["config"].get("max_deliver", -1) > 0:
                # One acknowledgement for many: nats-server forgets those among them that it had given up, or not. It
                # goes through the waiting ones or through all sequences, whichever are fewer.
                info["num_redelivered"] = "with or without those"
            if info["delivered"]["consumer_seq"] == 0:
                info["delivered"]["stream_seq"] = "where it has looked"  # or begins, as it happens
            if info["ack_floor"]["consumer_seq"] == 0 and info["name"] in known.from_floor:
                info["ack_floor"]["stream_seq"] = "where it had looked"
        return {"consumers": consumers, "stream": json.loads(expanded(timeless(shown(state)))), "heard": heard,
                "advice": advice}

    def deleted_outside_filters(self, info):
        """Counts the deleted messages above the consumer's ack floor that it has delivered, and that its filters exclude."""
        filters = info["config"].get("filter_subjects") or [info["config"].get("filter_subject") or ">"]
        excluded = [seq for seq, subject in self.subjects[info["name"]].items()
                    if seq > info["ack_floor"]["stream_seq"] and not any(matches(each, subject) for each in filters)]
        return sum("error" in json.loads(self.client.request("$JS.API.STREAM.MSG.GET.S", json.dumps({"seq": seq})).data)
                   for seq in excluded)

    def take(self):
        """What was heard is compared."""
        taken = {sid: messages for sid, messages in self.client.heard.items() if sid != ADVICE}
        for sid in sorted(taken):
            for message in taken[sid]:
                if message.reply.startswith(b"$JS.ACK."):
                    self.deliveries.append(message.reply)
                    consumer, seq = message.reply.decode().split(".")[3:6:2]
                    self.subjects[consumer][int(seq)] = message.subject.decode()
        self.client.heard.clear()


def line(message, loses):
    """With its reply subject, but for the time in it, and for how many are left where some go meanwhile."""
    tokens = message.reply.split(b".")
    if len(tokens) == 9:
        tokens[7] = b"~time"
        if loses:
            tokens[8] = b"~left"
    return f"{shown(message, subject=True)}   [{escape(normal(b'.'.join(tokens)))}]"


def leaves(value, path=""):
    """(path, value) of all that a JSON value holds."""
    if isinstance(value, (dict, list)) and value:
        for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from leaves(inner, f"{path}.{key}")
    else:
        yield path, value


def difference(genuine, pipit):
    """Lines with what one says and the other does not."""
    out = []
    for part in genuine:
        sides = [genuine[part], pipit[part]]
        if sides[0] == sides[1]:
            continue
        sides = [list(side.elements()) if isinstance(side, Counter) else
                 [f"{path[1:]}: {value}" for path, value in leaves(side)] for side in sides]
        out += [f"nats-server: {part} {text}" for text in sides[0] if text not in sides[1]]
        out += [f"pipit:       {part} {text}" for text in sides[1] if text not in sides[0]]
        out += [f"{part} in another order"] if sorted(sides[0]) == sorted(sides[1]) else []
    return out


def changes_filters(step, info):
    if "CONSUMER.CREATE" not in step.subject or info["name"] != step.consumer:
        return False
    wanted = json.loads(step.body)["config"]
    return any(wanted.get(name) != info["config"].get(name) for name in ("filter_subject", "filter_subjects"))


class Comparison:
    def __init__(self, pipit, reactors):
        self.genuine = Side(genuine_server(), None)
        self.pipit = Side(pipit, None if Path(pipit).name.startswith("nats-server") else reactors)
        self.steps = 0
        # Consumers with filters that were told to go on from what was acknowledged. For nats-server that reaches
        # as far as it had looked for messages when the last acknowledgement came, which it tells nobody before.
        # Messages between them are not for the consumer.
        self.from_floor = set()
        # (consumer, stream sequence) of messages that are to be delivered again at once. nats-server forgets that
        # when it ends, so it is not restarted meanwhile.
        self.naked = set()
        self.pulled = set()  # consumers that were asked for messages
        self.resets = {}  # consumer -> how many deliveries there were before the latest one
        self.refiltered = set()  # consumers that got other filters while messages were unacknowledged

    def close(self):
        self.genuine.close()
        self.pipit.close()

    def schedule(self, seed):
        """None, or the story of the first difference."""
        self.genuine.begin()
        self.pipit.begin()
        schedule = Schedule(seed)
        self.from_floor.clear()
        self.naked.clear()
        self.resets.clear()
        self.pulled.clear()
        self.refiltered.clear()
        story = []
        for number in range(STEPS):
            infos = self.genuine.all_info()
            step = schedule.next(len(self.genuine.deliveries), infos)
            if step.restart and self.naked or self._is_undecided(step, infos) or self._is_stale(step, infos) \
                    or self._is_ahead(step) or self._delays_the_last(step, infos):
                continue
            if step.ack is not None:
                self._note_nak(step)
            if step.pull:
                self.pulled.add(step.consumer)
            if any(info["num_ack_pending"] and changes_filters(step, info) for info in infos):
                self.refiltered.add(step.consumer)
            self.steps += 1
            story.append(f"{number}: {step}")
            answers = [self._answer(step, side.play(step)) for side in (self.genuine, self.pipit)]
            if answers[0] != answers[1]:
                return story, [f"nats-server: {answers[0]}", f"pipit:       {answers[1]}"]
            if found := self._compare(step, schedule.loses):
                return None if self._is_lost(answers[0], step, infos) or self._awaits_deleted() else (story, found)
        return None

    def _is_undecided(self, step, infos):
        """Does it give other filters to a consumer that may have passed over messages? Then it depends on how far it has
        looked which ones it delivers. Does somebody who does not want to wait ask a paused one where others wait? Numbers that may be old decide
        whether that is refused.
        """
        info = next((info for info in infos if info["name"] == step.consumer), None)
        if not info:
            return False
        if "CONSUMER.CREATE" not in step.subject:
            return bool(step.pull and info.get("paused") and info["num_waiting"] and b"no_wait" in step.body)
        has_filters = info["config"].get("filter_subject") or info["config"].get("filter_subjects")
        if not has_filters or not (step.consumer in self.pulled or "deliver_subject" in info["config"]):
            return False
        return changes_filters(step, info)

    def _is_ahead(self, step):
        """Does it reset a consumer to behind the end of the stream? What comes up to there has nobody who wants it, and
        stays with nats-server until it looks the next time.
        """
        if "CONSUMER.RESET" not in step.subject or not step.body:
            return False
        state = json.loads(self.genuine.client.request("$JS.API.STREAM.INFO.S").data).get("state", {})
        return (json.loads(step.body).get("seq") or 0) > state.get("last_seq", 0) + 1

    def _is_stale(self, step, infos):
        """With ack_policy all, does it acknowledge a delivery from before a reset? nats-server takes it for one that
        came since, and then passes over those that really do.
        """
        if "CONSUMER.RESET" in step.subject:
            self.resets[step.consumer] = len(self.genuine.deliveries)
        if step.ack is None:
            return False
        consumer = self.genuine.deliveries[step.ack].decode().split(".")[3]
        return step.ack < self.resets.get(consumer, 0) and any(
            info["name"] == consumer and info["config"]["ack_policy"] == "all" for info in infos)

    def _delays_the_last(self, step, infos):
        """True for a NAK with a delay after the last permitted delivery. Only nats-server waits for that delay."""
        if step.ack is None or not step.body.startswith(DELAYED_NAKS):
            return False
        tokens = self.genuine.deliveries[step.ack].decode().split(".")
        which = [tokens[3], step.forged.get(5, tokens[5])]
        counts = [int(other[4]) for other in (reply.decode().split(".") for reply in self.genuine.deliveries)
                  if other[3:6:2] == which]
        return any(info["name"] == which[0] and 0 < info["config"].get("max_deliver", -1) <= max(counts, default=0)
                   for info in infos)

    def _note_nak(self, step):
        tokens = self.genuine.deliveries[step.ack].decode().split(".")
        which = tokens[3], step.forged.get(5, tokens[5])
        self.naked.discard(which)
        if step.body.startswith(b"-NAK") and not step.body.startswith(DELAYED_NAKS):
            self.naked.add(which)

    def _is_lost(self, answer, step, before):
        """Has nats-server forgotten a reset? It takes a state without any sequence, that of a reset to the first
        message, for one that it has yet to read from its file, where the one before may still stand. Nothing can be
        compared from then on.
        """
        if "CONSUMER.RESET" not in step.subject or '"error":' in answer:
            return False
        floors = [[info["ack_floor"]["consumer_seq"] for info in infos if info["name"] == step.consumer]
                  for infos in (before, self.genuine.all_info())]
        return floors[0] == floors[1] != [0]

    def _awaits_deleted(self):
        """True if only nats-server still awaits the acknowledgement of a deleted message. It reports a deletion only to
        the consumers whose current filters match, so the two cannot be compared from then on.
        """
        pipit = {info["name"]: info["num_ack_pending"] for info in self.pipit.all_info()}
        return any(0 < info["num_ack_pending"] - pipit[info["name"]] <= self.genuine.deleted_outside_filters(info)
                   for info in self.genuine.all_info() if info["name"] in self.refiltered & pipit.keys())

    def _answer(self, step, text):
        # The reply subject says how many are left, as in line(), and nobody listens to it any more.
        text = timeless(expanded(text))
        text = re.sub(r"(Nats-Subject: \$JS\.ACK\.\S+\.)\d+", r"\1~left", text)
        if '"error":' in text:
            return text
        if "consumer_create_response" in text:
            return "created"  # nats-server may answer with what it was before; what it is now is compared, too
        if "consumer_reset_response" in text:
            self.from_floor.discard(step.consumer)
            if '"filter_subject' in text and not json.loads(step.body or "{}").get("seq"):
                self.from_floor.add(step.consumer)
                return "reset"
            # nats-server may deliver again before it counts for this answer. What it counts then is compared, too.
            return text[text.rindex('"reset_seq"'):]
        return text

    def _compare(self, step, loses):
        deadline = time.monotonic() + SETTLED_S
        if step.pull and b'"expires": 30000000' in step.body:
            time.sleep(0.035)
        while not self.genuine.is_settled() and time.monotonic() < deadline:
            pass
        deadline = time.monotonic() + PATIENCE_S
        while True:
            pictures = [side.picture(loses, self) for side in (self.genuine, self.pipit)]
            if pictures[0] == pictures[1]:
                break
            if time.monotonic() > deadline:
                return difference(*pictures)
            time.sleep(0.002)
        known = len(self.genuine.deliveries)
        self.genuine.take()
        self.pipit.take()
        for reply in self.genuine.deliveries[known:]:
            self.naked.discard(tuple(reply.decode().split(".")[3:6:2]))
        return None


def main():
    arguments = argparse.ArgumentParser(description=__doc__)
    arguments.add_argument("pipit")
    arguments.add_argument("--seed", type=int, default=choose_seed())
    arguments.add_argument("--episodes", type=int)
    arguments.add_argument("--seconds", type=float)
    arguments.add_argument("--steps", type=int)
    arguments.add_argument("--reactors", type=int, default=2)
    arguments.add_argument("--differences", type=int, default=5, help="after so many it stops")
    arguments.add_argument("--brief", action="store_true", help="print the last step alone")
    options = arguments.parse_args()
    if genuine_version().startswith("2.9."):
        print("1..0 # skip consumers of nats-server 2.9 are others")
        return 0
    print("1..1")
    test = Comparison(str(Path(options.pipit).resolve()), options.reactors)
    start, seed, differences = time.monotonic(), options.seed, 0
    try:
        while differences < options.differences:
            if options.episodes is not None and seed - options.seed >= options.episodes:
                break
            if options.seconds is not None and time.monotonic() - start > options.seconds:
                break
            if options.steps is not None and test.steps >= options.steps:
                break
            if story := test.schedule(seed):
                differences += 1
                for text in (story[0][-1:] if options.brief else story[0]) + story[1]:
                    print("#", text)
                print("# again: PYTHONPATH=. python3 tests/jetstream/api/consumers_test.py "
                      f"{options.pipit} --seed {seed} --episodes 1", flush=True)
            seed += 1
    finally:
        test.close()
    print(f"# {test.steps} steps, seeds {options.seed} to {seed - 1}, nats-server {genuine_version()}")
    print("not ok" if differences else "ok", "1 - consumers deliver and say the same as the genuine server's")
    return 1 if differences else 0


if __name__ == "__main__":
    sys.exit(main())
