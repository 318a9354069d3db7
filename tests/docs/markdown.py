"""Markdown pages as tests read them: headings, links and blocks of code."""
import re
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from tests.support.project_files import project_files

FENCE = re.compile(r"^ *```(\w*)$")
LINK = re.compile(r"\[[^\]]*\]\(([^)\s]+)\)")
CODE_SPAN = re.compile(r"`[^`]+`")
METRIC = re.compile(r"gnatsd_\w+|pipit_(?:health|jetstream|memory)_\w+|jetstream_(?:server|account|stream|consumer)_\w+")
FIRST_LINE_PATH = re.compile(r"^(?:#!.*\n)?(?:#|//|<!--) (\S+)(?: -->)?\n")


@dataclass(frozen=True)
class Block:
    """A block of code. `language` is the word after the fence, "" for an indented block."""

    page: str
    line: int
    heading: str  # of the section that contains it
    language: str
    text: str

    def __str__(self) -> str:
        return f"{self.page}:{self.line}"

    @property
    def path(self) -> str | None:
        """The file that the first line names in a comment, or None."""
        found = FIRST_LINE_PATH.match(self.text)
        return found[1] if found else None


class Page:
    def __init__(self, root: Path, name: str) -> None:
        self.name, self.file = name, root / name
        self.lines = self.file.read_text(encoding="utf-8").splitlines()

    @cached_property
    def blocks(self) -> list[Block]:
        found: list[Block] = []
        at = 0
        while at < len(self.lines):
            fence = FENCE.match(self.lines[at])
            if fence:
                end = next(n for n in range(at + 1, len(self.lines)) if self.lines[n].strip() == "```")
                found.append(self._block(at + 1, end, fence[1] or "text"))
            elif self.lines[at].startswith("    ") and not self.lines[at - 1].strip():
                end = at
                while end < len(self.lines) and (not self.lines[end].strip() or self.lines[end].startswith("    ")):
                    end += 1
                found.append(self._block(at, end, ""))
                end -= 1
            else:
                end = at
            at = end + 1
        return found

    def _block(self, begin: int, end: int, language: str) -> Block:
        lines = self.lines[begin:end]
        heading = next((line.lstrip("# ") for line in reversed(self.prose[:begin]) if line.startswith("#")), "")
        indent = min((len(line) - len(line.lstrip()) for line in lines if line.strip()), default=0)
        return Block(self.name, begin + 1, heading, language, "\n".join(line[indent:] for line in lines).rstrip() + "\n")

    @cached_property
    def prose(self) -> list[str]:
        """The lines without blocks of code, which are empty here, so that line numbers stay."""
        inside = False
        lines = []
        for line in self.lines:
            fence = line.strip().startswith("```")
            lines.append("" if inside or fence or line.startswith("    ") else line)
            inside ^= fence
        return lines

    @cached_property
    def anchors(self) -> set[str]:
        """The names by which GitHub links to the headings."""
        anchors: set[str] = set()
        for line in self.prose:
            if heading := re.match(r"#+ (.*)", line):
                text = re.sub(r"[^\w\- ]", "", heading[1].lower().replace("`", "")).replace(" ", "-")
                number = 1
                anchor = text
                while anchor in anchors:
                    anchor, number = f"{text}-{number}", number + 1
                anchors.add(anchor)
        return anchors

    @cached_property
    def links(self) -> list[tuple[int, str]]:
        """Pairs of a line number and the target."""
        return [(number, target) for number, line in enumerate(self.prose, 1)
                for target in LINK.findall(CODE_SPAN.sub("", line))]

    def tables(self) -> list[list[list[str]]]:
        """Each table as a list of rows, and each row as a list of cells."""
        tables: list[list[list[str]]] = []
        rows: list[list[str]] = []
        for line in [*self.prose, ""]:
            if line.startswith("|"):
                rows.append([cell.strip() for cell in line.strip().strip("|").split(" | ")])
            elif rows:
                tables.append([rows[0], *rows[2:]])
                rows = []
        return tables


def pages(root: Path) -> dict[str, Page]:
    """All pages of the manual, by name."""
    return {name: Page(root, name) for name in ["README.md", *project_files(root, "docs/", ".md")]}
