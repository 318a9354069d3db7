"""Editors type into a shared document and close their tabs once it is saved, while a back end compacts it."""

from collections import Counter

from tests.swarm.browser import Page, PageWorkload
from tests.swarm.streams import create_stream


class PageDocuments(PageWorkload):
    weight = 0.5

    def configure(self) -> None:
        self.document, self.snapshots = f"{self.name}.plan", f"{self.name}_snapshots"
        self.site.serve(self, history=[self.name, self.snapshots])
        self.options = {"snapshotEvery": self.pick("snapshot_every", [10, 500])}
        self.compacts = self.chance("compacts")

    def set_up(self) -> None:
        client = self.connect(self.site.hub)
        create_stream(self, client, subjects=[f"{self.document}.edits", f"{self.document}.edits.backup"], discard="new")
        create_stream(self, client, self.snapshots, subjects=[f"{self.document}.snapshot", f"{self.document}.parts"],
                      max_msgs_per_subject=128)
        self.words: list[str] = []
        self.pages: list[Page] = []
        # An open editor stores again what the stream lacks, so a single one shows a loss best.
        for _ in range(self.pick("editors", [1, 3])):
            self.open_page()

    def open_page(self) -> None:
        self.pages.append(Page(self, f"user{len(self.pages)}"))
        self.pages[-1].do("edit", self.document, self.options)

    def compact(self) -> None:
        back_end = Page(self, "back_end")
        options = {"snapshotStream": self.snapshots} | ({"domain": "hub"} if self.site.has_fronts else {})
        while self.running(1):
            [error] = back_end.ask("compact", self.document, options)
            self.count("compactions", not error)

    def run(self) -> None:
        if self.compacts:
            self.spawn(self.compact)
        while self.running(0.08):
            page = self.random.choice(self.pages)
            if self.random.random() < 0.1 and page.ask("leaveIfSaved")[0]:
                page.open()
                page.do("edit", self.document, self.options)
            self.words.append(f"w{len(self.words)}")
            page.do("type", self.words[-1])

    def differences(self) -> list[str]:
        states = {page.name: page.ask("document") for page in self.pages}
        first = states[self.pages[0].name][2]
        return [f"{name}: synced={synced} saved={saved} lacks {set(self.words) - set(words)}"
                for name, (synced, saved, words) in states.items()
                if not (synced and saved and words == first and Counter(words) == Counter(self.words))]

    def check(self) -> None:
        self.open_page()
        self.await_none(self.differences, "every page has saved and loaded every edit")
