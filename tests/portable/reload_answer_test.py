#!/usr/bin/env python3
"""`pipit --signal reload` in the portable variant, where the answer goes to a socket file in /tmp.

    reload_answer_test.py PIPIT
"""
import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

from tests.support.server_process import PATIENCE_S, ServerProcess, Skipped, check, equal, tap

PIPIT = str(Path(sys.argv[1]).resolve())
NOBODY = 65534


def start():
    return ServerProcess(PIPIT, config='listen: "127.0.0.1:-1"\n').ready()


def reloads(server, count):
    """The exit status and stderr of `count` commands that run at the same time."""
    commands = [subprocess.Popen([PIPIT, "--signal", f"reload={server.pid}"], stderr=subprocess.PIPE, text=True)
                for _ in range(count)]
    said = [command.communicate(timeout=PATIENCE_S)[1] for command in commands]
    return [(command.returncode, text) for command, text in zip(commands, said, strict=True)]


def each_command_is_answered():
    with start() as server:
        equal(reloads(server, 8), [(0, "")] * 8)
        server.config.write_text(server.config.read_text() + "\nmax_payload: true")
        for code, text in reloads(server, 8):
            equal(code, 1)
            check("expected an integer" in text, text)
        equal(list(Path("/tmp").glob(f"pipit-reload-{server.pid}-*")), [])


def other_users_are_not_answered():
    if os.geteuid() != 0:
        raise Skipped("only root can make a file of another user")
    with (start() as server, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as own,
          socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as foreign):
        paths = [Path(f"/tmp/pipit-reload-{server.pid}-{number}") for number in (1, 2)]
        try:
            own.bind(str(paths[0]))
            foreign.bind(str(paths[1]))
            os.chown(paths[1], NOBODY, NOBODY)
            os.kill(server.pid, signal.SIGHUP)
            own.settimeout(PATIENCE_S)
            # All get the first datagram before any gets the second.
            equal([own.recv(100), own.recv(100)], [b"h", b"d"])
            foreign.setblocking(False)
            try:
                check(False, foreign.recv(100))
            except BlockingIOError:
                pass
        finally:
            for path in paths:
                path.unlink(missing_ok=True)


if __name__ == "__main__":
    tap([("commands that come at once all get the answer, and leave no file", each_command_is_answered),
         ("the socket of another user gets no answer", other_users_are_not_answered)])
