#!/usr/bin/env python3
"""Proves that a front-end server copies a message that occupies its link for longer than its timeouts, and keeps its consumers.

    front_slow_link_test.py PIPIT
"""

import os
import sys

from tests.rooms.site import PIPIT, Site
from tests.support.jetstream_client import api
from tests.support.server_process import equal, tap, wait_until


def a_large_message():
    with Site(sys.argv[1], PIPIT, minute_s=60) as site:
        front = site.front(remote="compression: off")
        client, pieces, states = front.backend(), [], set()

        def has_copied(count):
            states.add(front.fronts()[""]["state"])
            return api(client, "STREAM.INFO.CHAT")["state"]["messages"] == count

        front.line.set_rate(32_000)
        site.backend.request("chat.a", b"small")
        wait_until(lambda: has_copied(1))
        front.line.on_piece = pieces.append
        site.backend.request("chat.a", os.urandom(450_000))
        wait_until(lambda: has_copied(2))
        equal([states, [b"".join(pieces).count(verb) for verb in (b"CONSUMER.CREATE", b"CONSUMER.DELETE")]], [{"up"}, [0, 0]])


if __name__ == "__main__":
    tap([("a large message", a_large_message)])
