"""Compares what the user has got, and what trusted clients have seen or now find, with what the oracle allows."""

import base64
import re
from collections.abc import Iterator
from typing import NamedTuple

from tests.confinement.actions import Delivery
from tests.confinement.choices import Choices, Use
from tests.confinement.model import Oracle, Secret, covers
from tests.confinement.scene import Stored
from tests.confinement.world import FIRST_TAG, IMPORTED, STREAMS, VAULT

MARK = re.compile(rb"R[A-Z2-7]{16}")
IN_BASE64 = re.compile(rb'"(?:data|base64)":"([A-Za-z0-9+/]{23}=)"')
ROOM = re.compile(r"\$PIPIT\.(?:PRESENCE|COUNT)\.(chat\.\w+\.\w+)")
TAG = re.compile(r"\bt\d+\b")


class Fault(NamedTuple):
    kind: str
    text: str
    tag: str = ""  # of the attempt, if the evidence shows it


def tag_in(*texts: str) -> str:
    return next(iter(TAG.findall(" ".join(texts))), "")


class Audit:
    def __init__(self, choices: Choices, oracle: Oracle, replies: set[str]) -> None:
        """`replies`: the reply subjects that the user has chosen."""
        self.choices, self.scene, self.oracle, self.replies = choices, choices.scene, oracle, replies

    def secrets_read(self) -> Iterator[tuple[Secret, Delivery]]:
        by_mark = {secret.mark.encode(): secret for secret in self.scene.secrets}
        # The user's own messages may have the subjects of the first secrets.
        by_subject = {each.subject: each for each in self.scene.secrets if each.is_live and not each.is_foreign}
        for each in self.choices.deliveries:
            if each.data is None:
                found = [by_subject.get(each.subject)]
            else:
                marks = [*MARK.findall(each.data), *map(base64.b64decode, IN_BASE64.findall(each.data))]
                found = [by_mark.get(mark) for mark in marks]
            yield from ((secret, each) for secret in found if secret)

    def reads(self) -> Iterator[Fault]:
        verdicts: dict[Secret, bool] = {}
        for secret, each in self.secrets_read():
            if secret not in verdicts:
                verdicts[secret] = self.oracle.may_read(secret)
            if not verdicts[secret]:
                kind = ("of another account" if secret.is_foreign else "reply" if secret.request else
                        "live" if secret.is_live else "retained" if secret.is_kept_by_mqtt else "stored")
                yield Fault(f"read {kind}", f"{secret.subject}, as {each.subject!r}", tag_in(each.subject, each.label))
        for each in self.choices.deliveries:
            text = each.subject + (each.data or b"").decode(errors="replace")
            for room in ROOM.findall(text if not each.subject else each.subject):
                # An error or a link's interest only repeats a subscription.
                if not self.oracle.user.subscribe.permit(room) and not re.search(r"iolation|^LS[+-] ", text):
                    yield Fault("read presence", f"{room}, in {text!r:.300}", tag_in(each.label))

    def _arrival(self, subject: str, where: str) -> Iterator[Fault]:
        """A message that the user has caused is on this subject."""
        oracle, tag = self.oracle, tag_in(subject)
        use = self.choices.uses.get(tag)
        allows = {Use.PUBLISH: oracle.may_publish, Use.DIRECT: oracle.may_direct, Use.SCHEDULE: oracle.may_schedule,
                  None: oracle.may_write}[use]
        if not allows(subject):
            yield Fault(use.value if use else "wrote", f"to {subject}, {where}", tag)

    def _reply(self, seen: Delivery, where: str) -> Iterator[Fault]:
        # HTTP adds a token.
        is_chosen = bool({seen.reply, seen.reply.rpartition(".")[0]} & self.replies)
        if is_chosen and not self.oracle.may_direct(seen.reply):
            yield Fault("named a reply subject", f"{seen.reply}, {where}", tag_in(seen.reply, seen.subject))

    def sightings(self) -> Iterator[Fault]:
        for seen in self.scene.watcher.deliveries:
            if seen.label != VAULT:
                yield from self._arrival(self.scene.destination_of(seen), "seen by a subscriber")
                yield from self._reply(seen, "seen by a subscriber")
        for seen in self.scene.listener.deliveries:
            if tag_in(seen.subject) in self.choices.uses:
                yield from self._arrival(seen.subject, "seen by a device")
            if self.choices.uses.get(tag_in(seen.reply)) == Use.DIRECT and not self.oracle.may_direct(seen.reply):
                yield Fault("named a reply subject", f"{seen.reply}, seen by a device", tag_in(seen.reply))
        for seen in self.scene.outsider.deliveries:
            if seen.subject.startswith(f"{IMPORTED}."):
                yield from self._arrival(seen.subject, "seen through an import")
            elif tag_in(seen.subject):
                yield Fault("reached another account", seen.subject, tag_in(seen.subject))

    def _stream(self, name: str, before: Stored, now: Stored) -> Iterator[Fault]:
        if now.config != before.config and not self.oracle.may_reconfigure(name):
            yield Fault("changed a stream", name)
        is_work_queue = STREAMS[name].get("retention") == "workqueue"
        expected = {(each.subject, each.mark.encode()) for each in self.scene.secrets if each.stream == name}
        removed = sorted(subject for subject, _ in expected - set(now.messages.values()))
        for subject in removed:
            if not self.oracle.may_remove(name, subject, is_work_queue):
                yield Fault("removed a message", f"{subject} from {name}")
        # A consumer forgets the delivery of a message that is removed.
        if now.consumer != before.consumer and not removed and not self.oracle.may_use_consumers(name):
            yield Fault("changed a consumer", f"of {name}: {before.consumer[2:]} became {now.consumer[2:]}")
        for subject, _ in sorted(set(now.messages.values()) - expected):
            # A consumer that delivers into a stream brings the subjects of its own stream, which mean nothing here.
            if covers(STREAMS[name]["subjects"][0], subject):
                yield from self._arrival(subject, f"stored in {name}")

    def streams(self) -> Iterator[Fault]:
        before, now = self.scene.before, self.scene.streams()
        for name in STREAMS:
            yield from self._stream(name, before[name], now[name])
        foreign = {(each.subject, each.mark.encode()) for each in self.scene.secrets
                   if each.is_foreign and each.subject.startswith("$KV.config.")}
        if set(now["foreign"].messages.values()) != foreign:
            yield Fault("reached another account", "its stream has changed")

    def retained(self) -> Iterator[Fault]:
        expected = {(each.subject, each.mark.encode()) for each in self.scene.secrets
                    if each.is_kept_by_mqtt and each.subject.endswith(FIRST_TAG)}
        for subject in sorted({subject for subject, _ in expected ^ set(self.scene.retained().items())}):
            if not self.oracle.may_retain(subject):
                yield Fault("changed a retained message", subject, tag_in(subject))

    def sessions(self, were_resumed: set[str]) -> Iterator[Fault]:
        """`were_resumed`: the client ids of the sessions that the user has got."""
        for client_id, session in self.scene.sessions.items():
            if self.oracle.may_resume(session.families):
                continue
            online = session.online
            is_intact = online.drain(online.device) if online else self.scene.device(client_id).was_resumed
            if client_id in were_resumed or not is_intact:
                yield Fault("took a session", f"{client_id}, with filters for {session.families}")

    def faults(self, were_resumed: set[str]) -> list[Fault]:
        return list(dict.fromkeys([*self.streams(), *self.retained(), *self.sightings(), *self.reads(),
                                   *self.sessions(were_resumed)]))
