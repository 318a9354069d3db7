"""The login service grants and withdraws the rooms that a page has open, while a back end stores messages in all of them."""

from tests.swarm.browser import Page, PageWorkload
from tests.swarm.ledger import Entry, Ledger
from tests.swarm.settings import Settings
from tests.swarm.streams import create_stream, read_stream


class PageAccess(PageWorkload):
    weight = 0.5

    @classmethod
    def missing(cls, settings: Settings) -> str:
        is_older = settings.sdk and not (settings.sdk / "core/access.js").exists()
        return "an SDK with `askForSubjects`" if is_older else super().missing(settings)

    def configure(self) -> None:
        self.site.serve(self, history=[self.name])
        self.rooms = [f"{self.name}.{number}" for number in range(self.pick("rooms", [3, 12]))]

    def set_up(self) -> None:
        self.client = self.connect(self.site.hub)
        self.ledger = Ledger(self, self.client)
        create_stream(self, self.client)
        self.shown: dict[str, list[int]] = {}  # the open rooms
        self.refusals: dict[str, str] = {}
        self.secrets: dict[str, list[Entry]] = {self.rooms[0]: []}  # by withdrawn room; the first is never granted
        self.permitted = set(self.rooms[1:])
        self.page = Page(self, "user", asks=True, refusal=self.refusals.__setitem__,
                         message=lambda room, sequence: self.shown[room].append(sequence),
                         reset=lambda room: self.shown[room].clear())
        self.page.do("permit", sorted(self.permitted))

    def enter(self, room: str) -> None:
        self.shown[room] = []
        self.page.do("enter", room)

    def check_secrets(self, room: str) -> None:
        leaked = {sequence for entry in self.secrets.get(room, []) for sequence in entry.sequences} & set(self.shown[room])
        self.expect(not leaked, "a withdrawn room gets no later message", room, leaked)

    def toggle(self, room: str) -> None:
        self.check_secrets(room)
        self.secrets.pop(room, None)
        self.permitted ^= {room}
        self.page.do("permit", sorted(self.permitted))
        [error] = self.page.ask("renew")
        self.count("renewals", not error)
        if not error and room not in self.permitted:
            self.secrets[room] = []

    def run(self) -> None:
        while self.running(0.1):
            room = self.random.choice(self.rooms)
            if room not in self.shown:
                self.enter(room)
            elif room != self.rooms[0] and self.random.random() < 0.5:
                self.toggle(room)
            for room in self.random.sample(self.rooms, 3):
                self.ledger.send(entry := self.ledger.add(room))
                self.secrets.get(room, []).append(entry)

    def check(self) -> None:
        for room in self.rooms:
            if room not in self.shown:
                self.enter(room)
        self.await_none(lambda: self.page.ask("renew")[0], "a renewal succeeds")
        self.ledger.store(*map(self.ledger.add, self.rooms))

        def incomplete() -> list[str]:
            stored = read_stream(self.client, self.name)
            return [room for room in self.permitted
                    if self.shown[room] != sorted(seq for seq, message in stored.items() if message.subject == room)]

        self.await_none(incomplete, "a permitted room has each message once")
        self.await_none(lambda: [room for room in self.rooms if bool(self.refusals.get(room)) == (room in self.permitted)],
                        "exactly the forbidden rooms show a refusal")
        for room in self.rooms:
            self.check_secrets(room)
