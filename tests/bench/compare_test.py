#!/usr/bin/env python3
"""bench/compare.py in short runs. Pipit stands in for nats-server, because no figure is judged.

    compare_test.py PIPIT PIPIT_LOAD
"""
import json
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from xml.etree import ElementTree

from tests.support.server_process import check, equal, tap

ROOT = Path(__file__).resolve().parents[2]
PIPIT, LOAD = (str(Path(argument).resolve()) for argument in sys.argv[1:3])
PAGES = ("docs/PERFORMANCE.md", "bench/GOALS.md", "README.md")


class Tree(tempfile.TemporaryDirectory):
    """A copy of the pages, and a file of figures."""

    def __enter__(self):
        self.root = Path(self.name)
        self.figures = self.root / "figures.json"
        for page in PAGES:
            (self.root / page).parent.mkdir(exist_ok=True)
            shutil.copy(ROOT / page, self.root / page)
        return self

    def compare(self, *arguments, pipit=PIPIT, status=0):
        done = subprocess.run([sys.executable, ROOT / "bench/compare.py", "--pipit", pipit, "--nats", PIPIT,
                               "--load", LOAD, "--root", self.root, "--quick", *arguments],
                              capture_output=True, text=True, check=False)
        check(done.returncode == status, done.returncode, done.stdout, done.stderr)
        return done.stdout + done.stderr

    def runs(self):
        return json.loads(self.figures.read_text())["runs"]

    def pages(self):
        return [(self.root / page).read_text() for page in PAGES]

    def cells(self, table: str, title: str) -> list[str]:
        rows = self.pages()[0].partition(f"<!--bench:{table}-->")[2].partition("<!--end-->")[0]
        [row] = [line for line in rows.splitlines() if line.startswith(f"| {title}")]
        return [cell.strip() for cell in row.split("|")[2:-1]]


def pages_come_from_saved_figures():
    with Tree() as tree:
        before = tree.pages()
        tree.compare("--only", "delay-tcp-10$|hub20-steady|bucket-small", "--save", tree.figures)
        equal(tree.pages(), before)
        runs = tree.runs()
        equal(list(runs), ["delay-tcp-max", "delay-tcp-10", "delay-hub20-steady", "js-bucket-small"])
        tenth = runs["delay-tcp-max"]["nats-server"][0]["per_second"] / 10
        for server in ("Pipit", "nats-server", "floor"):
            check(abs(runs["delay-tcp-10"][server][0]["rate"] - tenth) < 1, runs["delay-tcp-10"])
            equal(runs["delay-hub20-steady"][server][0]["messages"], 10000)  # all that are due in 1 s

        tree.compare("--from", tree.figures, pipit="/nowhere")
        equal(tree.runs(), runs)
        equal(tree.cells("delay", "hub, 20 edges |")[0], "10,000")
        check("`js-bucket-small`" not in tree.pages()[1] and "`delay-tcp-10`, `p99_us`" in tree.pages()[1])
        equal(len(ElementTree.parse(tree.root / "docs/delay.svg").findall("{*}circle")), 6)
        written = tree.pages()
        equal(written[2], before[2])
        tree.compare("--from", tree.figures)
        equal(tree.pages(), written)


def a_failure_loses_nothing():
    with Tree() as tree:
        tree.compare("--only", "^pubsub-16", "--save", tree.figures)
        first = tree.runs()["pubsub-16"]
        said = tree.compare("--from", tree.figures, "--only", "^pubsub-1k|rr64", pipit=shutil.which("false"), status=1)
        check("FAILED pubsub-1k, Pipit: the server ended with 1" in said, said)
        ours, theirs, floor = tree.cells("messages", "16 bytes, request")
        check(ours == "failed" and theirs[0].isdigit() and floor[0].isdigit(), ours, theirs, floor)

        tree.compare("--from", tree.figures, "--missing", "--only", "^pubsub-(16|1k)|rr64")
        check("failed" not in tree.cells("messages", "1 KiB |") + tree.cells("messages", "16 bytes, request"))
        equal(tree.runs()["pubsub-16"], first)


def runs_that_beat_the_floor_are_named():
    def latencies(ours, floor):
        return {"Pipit": [{"p50_us": ours}], "nats-server": [{"p50_us": 1234}], "floor": [{"p50_us": floor}]}

    with Tree() as tree:
        runs = {"rr1-16": latencies(40, 50), "js-synced1-128": latencies(49, 50)}
        tree.figures.write_text(json.dumps({"conditions": "Invented.", "runs": runs}))
        said = tree.compare("--from", tree.figures)
        check("measure these again: --only '^(rr1-16)$'" in said, said)
        check("| `rr1-16`, `p50_us` | 40 | 1,200 |" in said, said)


def storage_tables_are_written_alone():
    def without_them(pages):
        return [re.sub(r"(?s)<!--bench:(disk|sources)-->.*?<!--end-->", "", page) for page in pages]

    with Tree() as tree:
        before = tree.pages()
        tree.compare("--storage", "--load", "/nowhere")
        equal(without_them(tree.pages()), without_them(before))
        plain, with_id = (int(tree.cells("disk", title)[0]) for title in ("200 bytes |", "200 bytes with an id |"))
        check(200 < plain < with_id - 32 < 600, plain, with_id)
        equal(len(tree.cells("sources", "copying a message, with 1 → 10 sources")), 2)


def unpinned_figures_are_written_alone() -> None:
    def without_them(pages: list[str]) -> list[str]:
        return [re.sub(r"(?s)<!--bench:unpinned-->.*?<!--end-->", "", page) for page in pages]

    with Tree() as tree:
        before, title = tree.pages(), "million messages of 128 bytes"
        old_cells = tree.cells("unpinned", title)
        tree.compare("--unpinned")
        equal(without_them(tree.pages()), without_them(before))
        cells = tree.cells("unpinned", title)
        check(cells != old_cells and [cell[:1].isdigit() for cell in cells] == [True, True], cells)


def site_figures_are_written_alone():
    def without_them(pages):
        rows = r"TCP, 1%|`delay-tcp-1`|`site-ws"
        return [re.sub(rf"(?m)(?s:<!--bench:site-->.*?<!--end-->)|^\| ({rows}).*\n", "", page) for page in pages]

    with Tree() as tree:
        before, light_load = tree.pages(), tree.cells("delay", "TCP, 1%")
        said = tree.compare("--site", "--save", tree.figures)
        check("FAILED" not in said, said)
        equal(without_them(tree.pages()), without_them(before))
        for name, deliveries in (("site-ws-rooms", 8000), ("site-wss-rooms-two", 8000), ("site-wss-all", 400)):
            equal({run["messages"] for [run] in tree.runs()[name].values()}, {deliveries})
        performance, goals, _ = tree.pages()
        check(tree.cells("delay", "TCP, 1%") != light_load, light_load)
        equal((performance.count("| a delivery: "), goals.count("| `site-ws")), (3, 12))


def old_stores_are_measured():
    with Tree() as tree:
        said = tree.compare("--only", "js-old", "--load", "/nowhere")
        equal(len(re.findall(r"(?m)^\| `js-old-.*(reached|missed)", said)), 5)


def bad_arguments_are_named():
    with Tree() as tree:
        tree.figures.write_text("[]")
        for arguments, fault in [(["--from", tree.figures], "it has no figures of this bench"),
                                 (["--only", "nothing"], "matches none of delay-tcp-max"),
                                 (["--only", "("], "regular expression"), (["--missing"], "needs --from"),
                                 (["--storage", "--only", "idle"], "excludes --only")]:
            said = tree.compare(*arguments, status=2)
            check(fault in said, fault, said)


if __name__ == "__main__":
    tap([("pages and chart are written from saved figures", pages_come_from_saved_figures),
         ("a failed scenario leaves the others, and is measured again", a_failure_loses_nothing),
         ("runs that beat the floor are named, and figures have two digits", runs_that_beat_the_floor_are_named),
         ("the tables of storage are written alone", storage_tables_are_written_alone),
         ("the figures on all cores are written alone", unpinned_figures_are_written_alone),
         ("the figures of a site are written alone", site_figures_are_written_alone),
         ("old stores are measured without a load generator", old_stores_are_measured),
         ("bad arguments are named", bad_arguments_are_named)])
