"""Users enter and leave a room. At rest, every page lists exactly those who are in it."""

from functools import partial

from tests.swarm.browser import Page, PageWorkload


class PagePresence(PageWorkload):
    weight = 0.5

    def configure(self) -> None:
        self.room = f"{self.name}.room"
        self.site.serve(self, presence=[self.room])

    def set_up(self) -> None:
        self.lists: dict[int, list[str] | None] = {}
        self.present: set[int] = set()
        self.pages = [Page(self, f"user{user}", people=partial(self.show, user)) for user in range(4)]
        for user in range(len(self.pages)):
            self.enter(user)

    def show(self, user: int, people: list[str], is_partial: bool) -> None:
        self.lists[user] = None if is_partial else people

    def enter(self, user: int) -> None:
        self.present.add(user)
        self.pages[user].do("presence", self.room)

    def change(self) -> None:
        user = self.random.randrange(1, len(self.pages))
        if user in self.present:
            self.present.remove(user)
            self.pages[user].do("close")
        else:
            self.pages[user].open()
            self.enter(user)

    def run(self) -> None:
        while self.running(0.4):
            self.change()

    def check(self) -> None:
        self.change()
        wanted = sorted(self.pages[user].identity for user in self.present)
        self.log("present:", wanted)
        self.await_none(lambda: {user: self.lists.get(user) for user in self.present if self.lists.get(user) != wanted},
                        "presence equals the connected users")
