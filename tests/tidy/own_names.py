"""Finds who uses what a header of the tree declares and does not include that header, by the names.

It knows types, constants and free functions. A member that is used of a type which is never named needs a
compiler to be found.
"""

import re
from collections import Counter
from collections.abc import Iterator
from functools import cache
from pathlib import Path

INCLUDE = re.compile(r'^\s*#\s*include\s*[<"]([^>"]+)[>"]', re.MULTILINE)
NOT_CODE = re.compile(r'R"(\w*)\(.*?\)\1"|/\*.*?\*/|//[^\n]*|"(?:[^"\\\n]|\\.)*"|#include <[^\n]*', re.DOTALL)
WORD = re.compile(r"\b[A-Za-z_]\w*\b")
# Without those of objects, of the standard library and of the system, as in `::accept(`.
CALL = re.compile(r"(?<![.>\w~])(?<!std::)(?<!chrono::)(?<!ranges::)(?<![^\w>]::)(\w+)\(")

# Declarations at the start of a line belong to a namespace.
KIND = r"(?:class|struct|union|enum class|enum)\s+(?!std::)(?:PIPIT_(?:API|ONE_COPY)\s+)?"
TYPE = re.compile(rf"^(?:template <.*> ?)?{KIND}(\w+)(?!\w*;)|^using (\w+) =", re.MULTILINE)
CONSTANT = re.compile(
    r"^(?:inline |extern |static )*(?:constexpr|const) [\w:<>, ]+ (\w+)(?:\[\w*\])? ?[={;]", re.MULTILINE
)
FUNCTION = re.compile(
    r"^(?=[A-Za-z\[])(?!using |class |struct |enum |static_assert|template|friend|return)"
    r"(?:[\w:<>,&*\[\] ]*?[\w>&*\]] )[*&]*(\w+)\(",
    re.MULTILINE,
)
FORWARD = re.compile(r"^(?:class|struct) (\w+);", re.MULTILINE)
# Anywhere: forward declarations, members, variables, parameters.
TYPE_ANYWHERE = re.compile(
    rf"\b{KIND}(\w+)|\busing (\w+) =|\busing [\w:]*::(\w+);|\b(?:typename|typename\.\.\.|class\.\.\.) (\w+)"
)
ENUMERATORS = re.compile(r"\benum (?:class )?\w*(?: : [\w:]+)? \{([^}]*)\}")
VALUE = re.compile(r"[\w>&*\]](?<!\breturn)(?<!\bco_yield)(?<!\bnew)(?<!\belse)\s+[*&]*(\w+)\s*(?:[({=;,)\[:]|$)", re.MULTILINE)
FUNCTION_POINTER = re.compile(r"\(\*(\w+)\)\(")


def names(pattern: re.Pattern[str], text: str) -> Iterator[str]:
    for match in pattern.finditer(text):
        yield from filter(None, match.groups())


def _those_of(words: set[str], owners: dict[str, set[str]]) -> dict[str, set[str]]:
    return {name: owners[name] for name in words & owners.keys()}


class OwnNames:
    """`paths`: all files, relative to `root`."""

    def __init__(self, root: Path, paths: list[str]) -> None:
        self.root = root
        self.types: dict[str, set[str]] = {}
        self.constants: dict[str, set[str]] = {}
        self.functions: dict[str, set[str]] = {}
        self.text = cache(self._text)
        self.reached = cache(self._reached)
        self.declared = cache(self._declared)
        self.values = cache(self._values)
        self.defined = cache(self._defined)
        for path in paths:
            if path.endswith(".h"):
                for pattern, owners in ((TYPE, self.types), (CONSTANT, self.constants), (FUNCTION, self.functions)):
                    for name in names(pattern, self.text(path)):
                        owners.setdefault(name, set()).add(path)

    def _text(self, path: str) -> str:
        return NOT_CODE.sub(" ", (self.root / path).read_text(encoding="utf-8"))

    def _reached(self, path: str) -> frozenset[str]:
        """Files of the tree that `path` includes, itself or by others, and `path`."""
        found = {path}
        for name in INCLUDE.findall((self.root / path).read_text(encoding="utf-8")):
            ours = "server/include/" + name if name.startswith("pipit/") else name
            if (self.root / ours).is_file():
                found |= self.reached(ours)
        return frozenset(found)

    def _declared(self, path: str) -> frozenset[str]:
        return frozenset(names(TYPE_ANYWHERE, self.text(path)))

    def _values(self, path: str) -> frozenset[str]:
        text = self.text(path)
        listed = " ".join(ENUMERATORS.findall(text))
        return frozenset([*names(VALUE, text), *names(FUNCTION_POINTER, text), *WORD.findall(listed)])

    def _defined(self, path: str) -> frozenset[str]:
        """What stands in a namespace in this file."""
        return frozenset(name for pattern in (TYPE, CONSTANT, FUNCTION) for name in names(pattern, self.text(path)))

    def foreign(self, path: str) -> set[str]:
        """The words of a file that neither it nor a file it reaches declares."""
        known = (self.declared(file) | self.values(file) | self.defined(file) for file in self.reached(path))
        return set(WORD.findall(self.text(path))).difference(*known)

    def incomplete(self, path: str) -> set[str]:
        """Types that `path` reaches a declaration of, and that a header defines which it does not reach."""
        reached = self.reached(path)
        declared = {name for file in reached for name in FORWARD.findall(self.text(file))}
        return {name for name in declared & self.types.keys() if not self.types[name] <= reached}

    def reached_by(self, sources: list[str], share: float) -> list[str]:
        """The headers that at least that share of the sources reach."""
        count = Counter(header for path in sources for header in self.reached(path) if header.endswith(".h"))
        return sorted(header for header, times in count.items() if times >= share * len(sources))

    def missing(self, path: str) -> Iterator[str]:
        text, reached = self.text(path), self.reached(path)
        words, calls = set(WORD.findall(text)), set(CALL.findall(text))
        for used, declared in (
            (_those_of(words, self.types), self.declared),
            (_those_of(words, self.constants) | _those_of(calls, self.functions), self.values),
        ):
            for name, owners in sorted(used.items()):
                if not owners & reached and not any(name in declared(file) for file in reached):
                    yield f"{path}: uses {name} without {' or '.join(sorted(owners))}"
