"""What a subscriber of $PIPIT.PRESENCE or $PIPIT.COUNT knows, for rooms whose subjects begin with "chat."."""

import json
from typing import Any, Self

from tests.support.nats_client import NatsClient
from tests.support.server_process import check


class View:
    """Follows `subject`, which may have wildcards, and checks that no message repeats what it knows."""

    def __init__(self, client: NatsClient, subject: str) -> None:
        self.client, self.subject = client, subject
        self.rooms: dict[str, Any] = {}  # those that are not empty: a set of names, or a count
        self.is_partial = False
        self.seen: set[str] = set()  # all rooms that a message has named
        self.messages: list[dict[str, Any]] = []
        self.sizes: list[int] = []
        client.subscribe(subject)

    def next(self) -> dict[str, Any]:
        got = self.client.next()
        message: dict[str, Any] = json.loads(got.data)
        subject = got.subject.decode()
        check(self.messages or (subject == self.subject and "joined" not in message), "it begins with", got)
        self.messages.append(message)
        self.sizes.append(len(got.data))
        self.is_partial = message.get("partial", False)
        if subject == self.subject and {"*", ">"} & set(subject.split(".")):
            self.rooms = {}
            return message
        room = subject.partition(".chat.")[2]
        self.seen.add(room)
        self.rooms[room] = message["count"] if "count" in message else self._changed(room, message)
        if not self.rooms[room]:
            del self.rooms[room]
        return message

    def _changed(self, room: str, message: dict[str, Any]) -> set[str]:
        before: set[str] = set() if "present" in message else self.rooms.get(room, set())
        joined = [entry["name"] for entry in message["present" if "present" in message else "joined"]]
        left = {entry["name"] for entry in message.get("left", [])}
        check(len(before | set(joined)) == len(before) + len(joined) and left <= before, message, "after", before)
        return (before | set(joined)) - left

    def until(self, partial: bool = False, **rooms: set[str] | int) -> Self:
        """Reads until exactly these rooms have people."""
        wanted = {room: people for room, people in rooms.items() if people}
        try:
            while not self.messages or (self.rooms, self.is_partial) != (wanted, partial):
                self.next()
        except TimeoutError:
            raise AssertionError(f"{self.subject} stays at {self.rooms}, after {self.messages[-3:]}") from None
        return self

    def leavers(self) -> list[str]:
        return [entry["name"] for message in self.messages for entry in message.get("left", [])]
