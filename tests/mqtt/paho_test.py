#!/usr/bin/env python3
"""Runs the cases of another test with paho in place of the client that tests steer packet by packet. It leaves out those
that need what no library does, such as broken packets or acknowledgements that are held back.

    paho_test.py PIPIT NAME [CASE]     NAME: a key of CASES, for NAME_test.py
"""

import os
import runpy
import sys
from importlib.util import find_spec

from tests.mqtt import device
from tests.mqtt.library import python_with_paho
from tests.support import server_process

# A case runs if its name begins with one of these.
CASES = {
    "home": ("quality", "wildcards", "retained", "will", "keep alive", "take over", "many", "names", "client ids, MQTT 5",
             "unsubscribe", "subscribed again", "order", "between"),
    "kept": ("sleeps", "a clean start", "unsubscribed", "the network breaks", "a restart"),
    "between": ("a stream has", "a message of a stream", "one member", "headers", "who listens", "forwarded", "names", "wildcards",
                "a program sets", "over a leaf node", "the outbox"),
    "rights": ("passwords", "tokens", "a user name", "permissions", "a denied subject", "accounts", "topics of the server", "jwt"),
    "limits": ("a queue has a limit", "one absent client", "sessions end", "more absent clients", "a reload"),
    "odd": ("share", "properties", "a request", "messages expire", "sessions and wills", "figures"),
    "order": ("online follows", "a subscriber that returns", "live messages", "every mix", "across"),
    "corners": ("a slow line", "expir", "a stream does not", "messages of programs", "a program sets", "retained messages"),
    "crowd": ("",),
    "memory": ("idle clients",),
    "inherited": ("",),
    "stepwise": ("",),
}  # fmt: skip


def main():
    name, tap = sys.argv.pop(2), server_process.tap
    if find_spec("paho") is None:
        try:
            python = python_with_paho()
        except server_process.Skipped as why:
            print("1..0 # SKIP", why)
            return
        os.execvp(python, [python, *sys.argv[:2], name, *sys.argv[2:]])
    from tests.mqtt.paho_device import PahoDevice

    def tap_chosen(cases, **more):
        for beginning in CASES[name]:
            server_process.check(any(case.startswith(beginning) for case, _ in cases), "there is no case", beginning)
        tap([each for each in cases if each[0].startswith(CASES[name])], **more)

    device.Device, server_process.tap = PahoDevice, tap_chosen
    runpy.run_module(f"tests.mqtt.{name}_test", run_name="__main__")


if __name__ == "__main__":
    main()
