#!/usr/bin/env python3
"""The server of the example game believes nothing that pages send.

    floe_test.py FLOE
"""
import json
import math
import signal
import subprocess
import sys
import urllib.request
from pathlib import Path

from tests.support.server_process import Client, WebSocket, check, equal, tap

PAGES = Path(__file__).resolve().parents[2] / "docs/examples/floe/public"


class Player(Client):
    def __init__(self, port, number):
        self.name = f"{number:032x}"
        super().__init__(WebSocket(port), user=self.name, headers=True)

    def message(self):
        line = self.line()
        check(line and line.startswith("MSG "), line)
        return json.loads(self.payload(int(line.split()[-1])))

    def join(self):
        self.send(f"SUB _INBOX.{self.name}.x 1\r\nUNSUB 1 1\r\nPUB game.join _INBOX.{self.name}.x 0\r\n")
        return self.message()

    def birds(self, ticket):
        """The bird with this ticket in each new world."""
        self.send("SUB game.world 2")
        for _ in range(1800):
            yield next(bird for bird in self.message()["birds"] if bird["ticket"] == ticket)
        raise AssertionError("in vain for a minute")


def it_serves_the_page(port):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=60) as answer:
        check(b"<title>Floe" in answer.read())


def pages_may_only_play(port):
    for name in "", "ann", "a" * 31 + ">":
        check("Authorization Violation" in Client(WebSocket(port), user=name).line(), name)
    for operation in "PUB game.world 2\r\n{}", "SUB game.input 1", "SUB _INBOX.> 1", "PUB game.join game.world 0\r\n":
        player = Player(port, 1)
        player.send(operation + "\r\nPING")
        check("Permissions Violation" in player.line(), operation)
        player.close()


def a_page_steers_only_its_own_bird_and_within_the_rules(port):
    ann, ben = Player(port, 1), Player(port, 2)
    ticket = ann.join()
    equal(ann.join(), ticket)
    # Both would turn her bird up or down.
    head = f"NATS/1.0\r\nPipit-User: program#{ann.name}\r\n\r\n"
    ben.send(f"HPUB game.input {len(head)} {len(head) + 3}\r\n{head}\0\x7f\1")
    check(ben.join() not in (0, ticket))
    ann.send("PUB game.input 0\r\n\r\nPUB game.input 4\r\n\0\x7f\1\1")
    equal(ann.join(), ticket)
    birds = ann.birds(ticket)
    before = [next(birds), next(birds)][-1]
    equal((before["heading"], before["chargeMs"]), ([100, 0], 0))
    # She asks for a dash in each tick, and gets the second only when the first is charged.
    dashes = 0
    for bird in birds:
        ann.send("PUB game.input 3\r\n\x7f\x7f\1")
        if bird["chargeMs"] > before["chargeMs"]:
            check(before["chargeMs"] == 0, before)
            dashes += 1
        before = bird
        if dashes == 2:
            break
    equal(bird["heading"], [round(100 / math.sqrt(2))] * 2)
    ann.close()


def the_ninth_player_gets_no_seat(port):
    tickets = [Player(port, number).join() for number in range(1, 10)]
    equal((len(set(tickets[:8]) - {0}), tickets[8]), (8, 0))


def bad_arguments_are_named():
    for words, reason in ([], "usage"), (["70000", PAGES], "usage"), (["0", PAGES / "missing"], "missing"):
        done = subprocess.run([sys.argv[1], *words], capture_output=True, text=True, timeout=60, check=False)
        check(done.returncode != 0 and reason in done.stderr, done)


def with_game(case):
    def run():
        with subprocess.Popen([sys.argv[1], "0", PAGES], stdout=subprocess.PIPE, text=True) as game:
            try:
                case(int(game.stdout.readline().rpartition(":")[2].strip("/\n")))
            finally:
                game.send_signal(signal.SIGINT)
        equal(game.returncode, 0)

    return case.__name__.replace("_", " "), run


tap([*map(with_game, [it_serves_the_page, pages_may_only_play, a_page_steers_only_its_own_bird_and_within_the_rules,
                      the_ninth_player_gets_no_seat]),
     ("bad arguments are named", bad_arguments_are_named)])
