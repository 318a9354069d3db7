#!/usr/bin/env python3
"""Prints each class of the product that has too many methods. The exit status is 1 if there is one.

    python3 -m tests.tidy.class_sizes [ROOT]

Each overload, constructor and destructor counts. Friends, deleted functions and the methods of nested classes do not.
The counter relies on the layout of clang-format: a member begins two columns to the right of its class.
"""
import re
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

from tests.support.project_files import project_files

PRODUCT = ("jetstream/", "protocol/", "server/", "transport/")
MAX_METHODS = 90
# These classes are larger already. Lower a ceiling when its class shrinks, and never raise it.
CEILINGS = {"jetstream/store/file/file_store.h: FileStore": 162,
            "jetstream/consumer/consumer.h: Consumer": 105,
            "jetstream/stream/stream.h: Stream": 99,
            "server/parts/mqtt/mqtt_connection.h: MqttConnection": 99}

CLASS_HEAD = re.compile(r"^( *)(?:class|struct) (?:\[\[\w+\]\] |alignas\(\w+\) |PIPIT_\w+ )*([\w:]+)[^;{]*\{$",
                        re.MULTILINE)


def is_method(member: str) -> bool:
    if re.match(r"(class|struct|enum|union|friend|using|static_assert|template)\b|\}", member):
        return False
    if re.search(r"=\s+delete;", member):
        return False
    # A field has parentheses only in its alignment, in template arguments, around a pointer, or in its initial value.
    depth = 0
    for token in re.findall(r"\boperator\b|\b(?:alignas|decltype)\(|\(\*|[<>(={;]", member):
        depth += {"<": 1, ">": -1}.get(token, 0)
        if depth == 0 and token in ("operator", "(", "(*", "=", "{", ";"):
            return token in ("operator", "(")
    return False


def count_methods(source: str) -> Iterator[tuple[str, int]]:
    """Yields the name of each class whose body has several lines, and the number of its methods."""
    code = re.sub(r" *//.*", "", source)
    for head in CLASS_HEAD.finditer(code):
        indent, name = head.groups()
        body = code[head.end():code.index(f"\n{indent}}}", head.end())]
        yield name, sum(map(is_method, re.split(rf"\n{indent}  (?=\S)", body)))


def find_faults(root: Path, ceilings: Mapping[str, int]) -> Iterator[str]:
    unseen = set(ceilings)
    for path in project_files(root, ending=(".h", ".cc")):
        if not path.startswith(PRODUCT):
            continue
        for name, count in count_methods((root / path).read_text(encoding="utf-8")):
            place = f"{path}: {name}"
            unseen.discard(place)
            if count > (ceiling := ceilings.get(place, MAX_METHODS)):
                yield f"{place} has {count} methods, and may have {ceiling}: move a part of its state into another class"
    for place in sorted(unseen):
        yield f"{place} has a ceiling, but does not exist"


def main() -> int:
    faults = list(find_faults(Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).parents[2], CEILINGS))
    for fault in faults:
        print(fault)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
