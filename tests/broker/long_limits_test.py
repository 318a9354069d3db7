#!/usr/bin/env python3
"""Proves that the broker for tests has longer default timeouts, also after a reload, and that the shipped one has not.

    long_limits_test.py TEST_BROKER SHIPPED_BROKER
"""

import os
import signal
import sys

from tests.support.server_process import USUAL_LIMITS, ServerProcess, equal, has_long_limits, tap

TEST_BROKER, SHIPPED_BROKER = sys.argv[1:]
CONFIG = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1"\n'
NAMED = 'authorization { timeout: 5 }, write_deadline: "7s"'
LONG, USUAL = [30, 30, 30], [2, 2, 10]


def timeouts(server):
    """In seconds: of a login, a TLS handshake and a write."""
    varz = server.json("/varz")
    return [varz["auth_timeout"], varz["tls_timeout"], varz["write_deadline"] / 10**9]


def only_defaults_are_longer():
    with ServerProcess(TEST_BROKER, CONFIG) as server:
        equal(timeouts(server.ready()), LONG)
        for count, (more, wanted) in enumerate(((NAMED, [5, 30, 7]), ("", LONG)), 1):
            server.config.write_text(CONFIG + more)
            server.send(signal.SIGHUP)
            server.wait_log("Reloaded server configuration", count)
            equal(timeouts(server), wanted)


def the_environment_switches_them_off():
    with ServerProcess(TEST_BROKER, CONFIG, env={**os.environ, USUAL_LIMITS: "yes"}) as server:
        equal(timeouts(server), USUAL)


def the_shipped_broker_knows_nothing_of_them():
    equal([has_long_limits(TEST_BROKER), has_long_limits(SHIPPED_BROKER)], [True, False])
    with ServerProcess(SHIPPED_BROKER, CONFIG) as server:
        equal(timeouts(server), USUAL)


if __name__ == "__main__":
    tap([(case.__name__.replace("_", " "), case)
         for case in (only_defaults_are_longer, the_environment_switches_them_off, the_shipped_broker_knows_nothing_of_them)])
