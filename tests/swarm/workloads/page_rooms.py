"""Pages `send` to a room and `follow` it. The sender's page is reloaded now and then."""

from tests.swarm.browser import Page, PageWorkload
from tests.swarm.ledger import Entry
from tests.swarm.room import Room


class PageRooms(PageWorkload):
    def configure(self) -> None:
        self.site.serve(self, history=[self.name])
        self.is_ordered = self.chance("ordered", 70)
        self.reloads = self.chance("reloads")

    def set_up(self) -> None:
        self.room = Room(self, self.connect(self.site.hub))
        self.sent: list[Entry] = []
        for number, reader in enumerate(self.room.readers):
            page = Page(self, f"reader{number}", message=reader.receive, reset=reader.reset)
            page.do("follow", reader.subject, {"after": 0})
        self.sender = Page(self, "sender", sent=lambda text, sequence: self.room.ledger.saw(text.encode(), sequence),
                           error=lambda error, unsent: self.expect(not unsent, "`send` outlasts an outage", error))

    def run(self) -> None:
        self.spawn(self.room.publish_bursts)
        # The SDK accepts a million waiting characters.
        while self.running(0.1) and len(self.sent) < 150:
            self.sent.append(entry := self.room.add())
            self.sender.do("send", entry.subject, entry.data.decode(), {"ordered": self.is_ordered})
            if self.reloads and self.random.random() < 0.1:
                self.sender.do("close")
                self.sender.open()

    def check(self) -> None:
        self.await_none(lambda: self.sender.ask("waiting")[0], "every `send` ends")
        self.room.check()
        # After a reload, only the stream and its readers can tell a message's sequence.
        if self.room.limit == "none" or not self.reloads:
            lost = [entry for entry in self.sent if not entry.sequences]
            self.expect(not lost, "`send` stores each message", lost)
        # A deleted message can be stored again, and then its first sequence may be unknown.
        if self.is_ordered and not self.room.repeats():
            for subject in self.room.subjects:
                order = [min(entry.sequences) for entry in self.sent if entry.subject == subject and entry.sequences]
                self.expect(order == sorted(order), "`send` keeps the order of a subject", order)
