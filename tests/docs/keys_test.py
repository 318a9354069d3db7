#!/usr/bin/env python3
"""docs/KEYS.md has the keys that the program accepts in each block, with their types, defaults and reloads.

    keys_test.py PIPIT

A section names its block in its first line, such as "In `jetstream { limits { ... } }`". The test writes every word that
the sources of server/config/ quote into that block, and `pipit -t` says which of them are no keys.
"""
import math
import re
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

from tests.docs.markdown import pages
from tests.support.project_files import project_files
from tests.support.server_process import check, equal, tap

ROOT = Path(__file__).resolve().parents[2]
KEYS_OF_NATS_SERVER = set((ROOT / "tests/docs/nats_server_keys.txt").read_text().split())
WORDS = sorted({word for name in project_files(ROOT, "server/config/config")
                for word in re.findall(r'"([a-z][a-z0-9_]*)"', (ROOT / name).read_text())} - {"include"})
SAMPLES = {"string": '"x"', "strings": '["x"]', "list": '["x"]', "boolean": "true", "integer": "1", "size": "1KB",
           "duration": '"40s"', "seconds": "0.5", "address": '"127.0.0.1:1"', "block": "{}", "blocks": "[]"}
OWN = "★"

# The structs that hold the keys of a section, by its heading. Sections without one have no field of a key's name.
STRUCTS = {"Top level": ("Options", "ProcessOptions"), "tls": ("TlsOptions",), "authorization": ("Authorization",),
           "users": ("User",), "permissions": ("Permissions",), "openid": ("OpenIdProvider",),
           "auth_callout": ("AuthCalloutOptions",), "accounts": ("AccountOptions", "RoomOptions"),
           "limits of an account": ("AccountLimits",), "exports": ("ServiceExport",), "imports": ("StreamImport",),
           "presence": ("RoomOptions",), "jetstream": ("JetStreamOptions",), "limits of jetstream": ("JetStreamOptions",),
           "websocket": ("WebsocketOptions",), "the login of a port": ("Authorization",), "mqtt": ("MqttOptions",),
           "mqtt_login": ("MqttLogin",), "listeners": ("ListenerOptions",), "leafnodes": ("LeafnodeOptions",),
           "authorization of leafnodes": ("LeafUser",), "remotes": ("LeafRemote",), "tls of a remote": ("LeafTls",),
           "proxy of a remote": ("LeafProxy",), "outbox": ("LeafOutbox",), "compression": ("LeafCompression",),
           "resolver": ("ResolverOptions",), "resolver_tls": ("ResolverOptions",)}
HEADERS = "".join((ROOT / name).read_text()
                  for name in ["server/config/config.h", *project_files(ROOT, "server/include/pipit/", ".h")])
FIELDS = " ".join((ROOT / "server/config/option_fields.h").read_text().split())
UNITS = {"": 1, "MB": 1 << 20, "ms": 10 ** 6, "s": 10 ** 9, "m": 60 * 10 ** 9, "h": 3600 * 10 ** 9,
         "kNsPerSecond": 10 ** 9, "kNsPerMs": 10 ** 6}


@dataclass
class Row:
    keys: list
    is_own: bool
    types: list
    default: str
    reload: str


@dataclass
class Section:
    heading: str
    block: str  # "..." stands for the keys
    is_own: bool
    rows: list = field(default_factory=list)


def sections():
    found, heading = [], ""
    for line in pages(ROOT)["docs/KEYS.md"].prose:
        if line.startswith("#"):
            heading = line.lstrip("# ")
        elif where := re.match(rf"({OWN} )?In `(.*?\.\.\..*?)`|These keys belong outside", line):
            found.append(Section(heading, where[2] or "...", bool(where[1])))
        elif line.startswith("| `"):
            keys, types, default, reload, _ = (cell.strip() for cell in line.strip("|").split("|"))
            found[-1].rows.append(Row(re.findall(r"`(\w+)`", keys), OWN in keys, types.split(" or ") if types else [],
                                      default, reload))
    return found


SECTIONS = sections()


def errors(section, entries):
    """What `pipit -t` says about each of these pairs of a key and a value: a list of (key, text)."""
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
        file.write(section.block.replace("...", "".join(f"\n{key}: {value}" for key, value in entries) + "\n"))
        file.flush()
        said = subprocess.run([sys.argv[1], "-t", "-c", file.name], capture_output=True, text=True, check=False).stderr
    check("Parse error" not in said, said)
    return [(entries[int(line) - 2][0], text) for line, text in re.findall(r"\.conf:(\d+):\d+: (.*)", said)
            if 0 <= int(line) - 2 < len(entries)]


def keys_are_those_of_the_program():
    faults = []
    for section in SECTIONS:
        told = {key for row in section.rows for key in row.keys}
        words = sorted({*WORDS, *told})
        accepted = set(words) - {key for key, text in errors(section, [(word, "true") for word in words])
                                 if re.match(rf'unknown field "{key}"|"{key}".* is not supported', text)}
        faults += [f"`{key}` needs a row under '{section.heading}'" for key in sorted(accepted - told)]
        faults += [f"`{key}` under '{section.heading}' is not accepted" for key in sorted(told - accepted)]
    check(not faults, "docs/KEYS.md:\n" + "\n".join(faults))


def types_are_accepted():
    faults = []
    for section in SECTIONS:
        for choice in range(max(len(row.types) for row in section.rows)):
            entries = [(key, SAMPLES[row.types[choice]]) for row in section.rows if choice < len(row.types) for key in row.keys]
            faults += [f"{section.heading}: {key}: {text}" for key, text in errors(section, entries)
                       if re.match(r"expected an? \w+, found", text)]
    equal(faults, [])


def own_keys_are_marked():
    """A key that nats-server knows, too, belongs into tests/docs/nats_server_keys.txt."""
    equal([key for section in SECTIONS for row in section.rows for key in row.keys
           if not (section.is_own or row.is_own or key in KEYS_OF_NATS_SERVER)], [])


def field_of(section, row):
    """(what a reload does to it, its initial value in the code), or None if no field has the name of the key."""
    for struct in STRUCTS.get(section.heading, ()):
        if found := re.search(rf'(\w+)\("(?:{"|".join(row.keys)})", &{struct}::(\w+)\)', FIELDS):
            body = re.search(rf"^struct {struct} \{{(.*?)^\}};", HEADERS, re.DOTALL | re.MULTILINE)[1]
            initial = re.search(rf"\b{found[2]} =\s*([^;,]+)[;,]", body)
            return found[1], initial[1] if initial else "{}"
    return None


def value_of(text):
    """Of a default in the manual or in the code: a number if it is one, else the text."""
    factors = [re.fullmatch(r"(-?\d+)?(\w*)", factor) for factor in text.replace("'", "").strip('"').split(" * ")]
    if not all(factor and factor[2] in UNITS for factor in factors):
        return re.sub(r"^\[(.*)\]$", r"{\1}", text)  # a list, as C++ writes it
    return math.prod(int(factor[1] or 1) * UNITS[factor[2]] for factor in factors)


def defaults_and_reloads_are_right():
    """A default in code font is the initial value of the field. One in words is chosen later, so the field is empty."""
    faults, checked = [], 0
    for section in SECTIONS:
        for row in section.rows:
            if not row.reload or not (found := field_of(section, row)):
                continue
            checked += 1
            kind, initial = found
            if row.reload != {"taken": "yes", "refused": "no", "raised": "higher"}[kind]:
                faults.append(f"{section.heading}: a reload of {row.keys[0]} is {kind}")
            if literal := re.fullmatch(r"`([^`]+)`", row.default):
                is_right = value_of(literal[1]) == value_of(initial)
            else:  # another field decides about sync_interval, and the binary about reactors
                is_right = initial in ("{}", "0", "-1", "false") or "::" in initial or row.keys[0] in ("reactors", "sync_interval")
            if not is_right:
                faults.append(f"{section.heading}: the default of {row.keys[0]} is {initial}")
    equal(faults, [])
    check(checked > 150, checked)


if __name__ == "__main__":
    tap([("each block has the keys that the program accepts", keys_are_those_of_the_program),
         ("the program accepts their types", types_are_accepted),
         ("keys that nats-server lacks are marked", own_keys_are_marked),
         ("defaults and reloads are those of the code", defaults_and_reloads_are_right)])
