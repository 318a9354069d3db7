"""Takes backups of a stream whose values are being replaced, and restores them afterwards."""

import time
from typing import Any, NamedTuple

from tests.swarm.connection import json_of
from tests.swarm.ledger import Ledger
from tests.swarm.streams import create_stream, messages_from, read_stream
from tests.swarm.workload import Workload

CHUNK_BYTES = 8192


class Backup(NamedTuple):
    description: Any
    chunks: list[bytes]
    revisions: dict[str, int]  # confirmed before the request


class Backups(Workload):
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        self.ledger = Ledger(self, self.connect())
        self.chunk_pause_s = self.pick("chunk_pause_s", [0, 0.03])
        self.backups: list[Backup] = []
        self.requests = 0
        create_stream(self, self.client, max_msgs_per_subject=self.pick("history", [1, 3]))

    def run(self) -> None:
        self.spawn(lambda: self.ledger.keep_storing(*(f"{self.name}.{key}" for key in range(30)), burst=8))
        while self.running(0.4):
            self.take_backup()

    def take_backup(self) -> bool:
        self.requests += 1
        subject, life = f"{self.name}-chunks.{self.requests}", self.client.life
        self.client.subscribe(subject)
        revisions = {entry.subject: sequence for sequence, entry in self.ledger.confirmed().items()}
        request = {"deliver_subject": subject, "chunk_size": CHUNK_BYTES, "window_size": 2 * CHUNK_BYTES}
        if not life or "error" in (answer := self.client.ask(f"STREAM.SNAPSHOT.{self.name}", request)):
            return False
        backup = Backup({"config": answer["config"], "state": answer["state"]}, [], revisions)
        for chunk in messages_from(self.client, life, "the end of a backup"):
            if chunk.subject.decode() != subject:
                continue
            if chunk.status[:3] not in (b"", b"204"):
                was_too_slow = chunk.status.startswith(b"408")
                self.expect(life.end or was_too_slow, "a backup completes", chunk.status)
                return False
            if not chunk.data:
                self.backups.append(backup)
                return True
            backup.chunks.append(chunk.data)
            time.sleep(self.chunk_pause_s)
            if chunk.reply:
                self.client.publish(chunk.reply.decode())
        return False

    def restore(self, backup: Backup) -> Any:
        """Returns the error, if any."""
        self.client.ask(f"STREAM.DELETE.{self.name}")
        answer = self.client.ask(f"STREAM.RESTORE.{self.name}", backup.description)
        subject = answer.get("deliver_subject")
        for chunk in (*backup.chunks, b""):
            if "error" not in answer:
                answer = json_of(self.client.call(subject, chunk).wait())
        return answer.get("error")

    def check_backup(self, backup: Backup) -> None:
        if not self.await_none(lambda: self.restore(backup), "a backup can be restored"):
            return
        stored, confirmed = read_stream(self.client, self.name), self.ledger.confirmed()
        wrong = [each for each in stored if each not in confirmed or stored[each].data != confirmed[each].data]
        self.expect(not wrong, "a backup contains only committed messages", wrong)
        latest = {message.subject: sequence for sequence, message in stored.items()}
        stale = {key: revision for key, revision in backup.revisions.items() if latest.get(key, 0) < revision}
        self.expect(not stale, "a backup contains what was confirmed before it", stale, latest)

    def check(self) -> None:
        self.ledger.await_replies()
        self.ledger.check_latest(read_stream(self.client, self.name))
        # The last backup brings the current state back for the next check.
        self.chunk_pause_s = 0
        self.await_none(lambda: not self.take_backup(), "a healthy server makes a backup")
        while self.backups:
            self.check_backup(self.backups.pop(0))
