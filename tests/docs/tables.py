"""Writes the tables of the manual that come from the sources: metrics and error codes.

    ./dev docs tables

Only what is between `<!--table:NAME-->` and `<!--end-->` is replaced. tables_test.py fails while a table is out of date.
"""
import re
from collections.abc import Iterator
from pathlib import Path

from tests.support.project_files import project_files

ROOT = Path(__file__).resolve().parents[2]
PAGES = (ROOT / "docs/METRICS.md", ROOT / "docs/ERRORS.md")
BLOCK = re.compile(r"(<!--table:(\w+)-->\n).*?(<!--end-->)", re.DOTALL)
TEXT = r'(?:"[^"]*"\s*)+'  # string literals that the compiler joins
# Either the system and part of the metrics that follow, or the name and help of one metric.
METRIC = re.compile(rf'(?P<system>system|"pipit"),\s*"(?P<part>\w+)",(?=\s*(?:name|"\w+"))'
                    rf'|(?P<count>\bcount\()?"(?P<name>\w+)",\s*(?P<help>"[A-Z0-9][^"]* [^"]*"\s*(?:{TEXT})?|k[A-Z]\w+(?=,))'
                    r"(?P<counter>,\s*(?:MetricType::)?counter)?")


def joined(literals: str) -> str:
    return "".join(re.findall(r'"([^"]*)"', literals))


def metrics() -> Iterator[list[str]]:
    """Those that have a help text of their own."""
    folders = ("server/parts/monitor/", "server/parts/jetstream/reports/")
    for path in (ROOT / name for folder in folders for name in project_files(ROOT, folder, ".cc")):
        source, prefix = path.read_text(), ""
        if "MetricWriter& out" not in source:
            continue
        for found in METRIC.finditer(source):
            if found["part"]:
                exporter = "jetstream" if "jetstream" in path.stem else "gnatsd"
                prefix = f"{joined(found['system']) or exporter}_{found['part']}_"
            elif prefix:
                constant = re.search(rf"\b{found['help']} =\s*({TEXT})", source) if found["help"][0] == "k" else None
                yield [f"`{prefix}{found['name']}`", "counter" if found["count"] or found["counter"] else "gauge",
                       joined(constant[1] if constant else found["help"])]


def errors_of_the_library() -> list[list[str]]:
    source = (ROOT / "server/include/pipit/result.h").read_text()
    members = source.partition("enum class Errc")[2].partition("};")[0]
    return [[f"`Errc::{name}`", text] for name, text in re.findall(r"^  (\w+), +// (.*)", members, re.MULTILINE)]


def errors_of_jetstream() -> list[list[str]]:
    header, source = ((ROOT / f"protocol/jetstream/api_errors.{ending}").read_text() for ending in ("h", "cc"))
    rows = {name: (code, joined(text)) for name, code, text in re.findall(rf"\{{JsErr::(\w+),\s*(\d+),\s*({TEXT})", source)}
    # A text that is only a placeholder says nothing, so the name of the error is added.
    return sorted([number if rows[name][0] == "400" else f"{number} ({rows[name][0]})",
                   f"{{err}} ({name.replace('_', ' ')})" if rows[name][1] == "{err}" else rows[name][1]]
                  for name, number in re.findall(r"(\w+) = (\d+),", header))


def updated(page: Path) -> str:
    tables = {"metrics": [["metric", "type", "meaning"], *metrics()],  # unsorted: a text may refer to the one before it
              "errc": [["code", "meaning"], *errors_of_the_library()],
              "jetstream": [["err_code (code)", "description"], *errors_of_jetstream()]}

    def replaced(block: re.Match[str]) -> str:
        head, *rows = ("| " + " | ".join(row) + " |" for row in tables[block[2]])
        return "\n".join([block[1], head, "|---" * len(tables[block[2]][0]) + "|", *rows, "", block[3]])

    return BLOCK.sub(replaced, page.read_text(encoding="utf-8"))


if __name__ == "__main__":
    for each in PAGES:
        each.write_text(updated(each), encoding="utf-8")
