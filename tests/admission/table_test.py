#!/usr/bin/env python3
"""Proves that every rule holds on every way in, directly and behind a trusted proxy, with every kind of login.

    table_test.py HOST [WORD...] [--list]

HOST is the program of host.cc. Each word selects cells by the name of a way (ways.py), a login (logins.py), a rule
(rules.py), or by "direct" or "proxied"; it may have wildcards. Words of one kind add up, and different kinds narrow the
selection: `mqtt* leaf proxied *per_address`. --list prints the cells with the reasons of exceptions.py, and runs none.
PATIENCE_S=3 in the environment shortens the wait for cells that fail.
"""

import sys
from collections import defaultdict
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path

from tests.admission.broker import running
from tests.admission.cell import Cell, Scene
from tests.admission.exceptions import EXEMPT, NO_ENTRY, exemption
from tests.admission.logins import LOGINS
from tests.admission.rules import RULES
from tests.admission.ways import ROUTES, WAYS
from tests.support.server_process import check, tap


def selected(words):
    """The names of each kind that the words select."""
    kinds = [list(WAYS), ROUTES, [login.name for login in LOGINS], [rule.name for rule in RULES]]
    for word in words:
        if not any(fnmatchcase(name, word) for names in kinds for name in names):
            sys.exit(f"{word!r} is none of:\n" + "\n".join(" ".join(names) for names in kinds))
    return [[name for name in names if any(fnmatchcase(name, word) for word in words)] or names for names in kinds]


def expectation(excepted, rule):
    """Whether the rule has to hold; None: the cell is not run."""
    if excepted is None:
        return True
    return False if excepted.kind == EXEMPT or (excepted.kind, rule.name) == (NO_ENTRY, "right_login") else None


def steps_of(rule, cell):
    result = rule.check(cell)
    return result if isinstance(result, bool) else (yield from result)


def play(host, kind, rule, expected):
    """`expected`: whether the rule has to hold, for each way and route."""
    login, failures = kind(rule.terms[0]), defaultdict(list)
    with running(host, login.config(), *login.flags) as broker:
        login.start(broker)
        scene, changes = Scene(broker, login), list(rule.terms[1:])
        playing = {(way, route): steps_of(rule, Cell(scene, WAYS[way], route == "proxied", number, not holds))
                   for number, ((way, route), holds) in enumerate(expected.items(), 1)}
        while playing:
            scene.begin_step()
            for place, steps in list(playing.items()):
                try:
                    next(steps)
                    continue
                except StopIteration as end:
                    if end.value != expected[place]:
                        failures["the rule holds against its exception" if end.value else "does not hold"].append(place)
                except (AssertionError, OSError) as error:
                    failures[str(error) or repr(error)].append(place)
                del playing[place]
            if playing and changes:
                login.change(broker, changes.pop(0))
    check(not failures, "\n".join(f"{why}: {', '.join(map(' '.join, places))}" for why, places in failures.items()))


def main():
    host, *words = (word for word in sys.argv[1:] if word != "--list")
    ways, routes, logins, rules = selected(words)
    cases = []
    for rule in (each for each in RULES if each.name in rules):
        for login in (each for each in LOGINS if each.name in logins):
            excepted = {(way, route): exemption(WAYS[way], route, login, rule) for way in ways for route in routes}
            if "--list" in sys.argv:
                for place, each in excepted.items():
                    print(rule.name, login.name, *place, f"{each.kind.name}: {each.reason}" if each else "holds")
            expected = {place: holds for place, each in excepted.items()
                        if (holds := expectation(each, rule)) is not None}
            if expected:
                cases.append((f"{rule.name} {login.name}, {len(expected)} cells",
                              partial(play, str(Path(host).resolve()), login, rule, expected)))
    if "--list" not in sys.argv:
        tap(cases, at_once=4)


if __name__ == "__main__":
    main()
