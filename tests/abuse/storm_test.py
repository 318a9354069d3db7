#!/usr/bin/env python3
"""Proves that a storm of TLS clients ends, although they need more signatures than fit into their timeout.

    storm_test.py PIPIT

tests/transport/tls_overload_test.cc proves the order of the steps with both TLS libraries.
"""
import os
import shutil
import ssl
import sys
import tempfile
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

from bench.storm import Stage, Storm
from tests.support.server_process import PATIENCE_S, ServerProcess, Skipped, check, connected, equal, tap, wait_until

PIPIT = sys.argv[1]
HANDSHAKE_NICENESS = 5


def ends(stage, storm):
    equal(stage.run(PIPIT, storm).connected, storm.clients)


def handshake_threads(server):
    own = os.getpriority(os.PRIO_PROCESS, server.pid)
    if own >= HANDSHAKE_NICENESS:
        raise Skipped("the system does not let a thread raise its priority")
    return sum(os.getpriority(os.PRIO_PROCESS, int(task.name)) == HANDSHAKE_NICENESS
               for task in Path(f"/proc/{server.pid}/task").iterdir())


def hello():
    """The first flight of a client."""
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    with suppress(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(incoming, outgoing, server_hostname="localhost").do_handshake()
    return outgoing.read()


def threads_follow_the_reactors(stage, config, expected):
    base = stage.certificate("rsa-4096")
    with ServerProcess(PIPIT, f"""listen: "127.0.0.1:-1", reactors: 6, {config}
            tls {{ cert_file: "{base}.pem", key_file: "{base}.key", handshake_first: true }}""",
                       env=os.environ | {"PIPIT_OPTIONAL_SYSCALLS": "1"}) as server:
        equal(handshake_threads(server.ready()), 0)
        flight = hello()

        def burst():
            with ExitStack() as stack:
                sockets = [stack.enter_context(connected(server.port())) for _ in range(24)]
                for each in sockets:
                    each.sendall(flight)
                check(all(each.recv(1) for each in sockets), "the server has closed a connection")
            return handshake_threads(server)

        wait_until(lambda: burst() >= expected)
        equal(burst(), expected)


def main():
    if not os.environ.get("PIPIT_TEST_GO") or not shutil.which("openssl"):
        print("1..0 # SKIP Go or openssl is not installed")
        return
    with tempfile.TemporaryDirectory(prefix="pipit-storm-") as folder:
        stage = Stage(Path(folder), is_pinned=False)
        # The server's own timeout is 30 s here, so only the clients' hang-ups can save its signatures.
        impatient = partial(Storm, False, 250, 0.5, "rsa-4096", retry_s=0.5, limit_s=4 * PATIENCE_S)
        tap([("clients with a short timeout", partial(ends, stage, impatient())),
             ("a round trip of 100 ms", partial(ends, stage, impatient(round_trip_ms=100))),
             ("a HelloRetryRequest", partial(ends, stage, impatient(hello_retry=True))),
             ("WebSockets with tokens", partial(ends, stage, Storm(True, 200, 20, "ecdsa"))),
             ("a thread for each reactor", partial(threads_follow_the_reactors, stage, "", 6)),
             ("fewer under memory_limit", partial(threads_follow_the_reactors, stage, "memory_limit: 48MB", 3))])


if __name__ == "__main__":
    main()
