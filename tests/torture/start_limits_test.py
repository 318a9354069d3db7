#!/usr/bin/env python3
"""Proves that the broker starts with any number of CPUs, and that a start which fails for a limit names it.

    start_limits_test.py PIPIT MACHINE_SO
"""
import sys
import tempfile
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from tests.support.server_process import check, equal, tap
from tests.torture.odd_machine import OddMachine, ask

PROGRAMS = [str(Path(argument).resolve()) for argument in sys.argv[1:]]
PORTS = 'http: "127.0.0.1:-1"\nwebsocket { listen: "127.0.0.1:-1", no_tls: true }\n'


@contextmanager
def broker(more="", **odd):
    with tempfile.TemporaryDirectory(prefix="pipit-machine-") as folder, \
            OddMachine(PROGRAMS, folder, PORTS + more, **odd) as server:
        yield server


def reactors_with(**odd):
    """The number of reactors of a broker that has stored a message."""
    with broker(**odd) as server, server.client() as client:
        equal(ask(client, "STREAM.CREATE.S", name="S", subjects=["s"]).get("error"), None)
        check(b'"seq":1' in client.request("s").data.replace(b" ", b""))
        return server.json("/varz")["gomaxprocs"]


def many_cpus(cpus, open_files, most):
    # The quota and the memory limit of a control group may allow fewer than 64.
    equal(reactors_with(cpus=cpus, open_files=open_files), min(most, reactors_with(cpus=64)))


def each_limit_of_open_files(more):
    """From a limit with which the loader can just open its libraries, to the first with which the broker starts."""
    for limit in range(5, 100):
        with broker(more, cpus=128, open_files=limit) as server:
            if server.wait_log(r"Server is ready|\[FTL\]")[0] != "[FTL]":
                return
            status, said = server.end()
            check(status == 1 and f"limit of open files, which is {limit} " in said, limit, status, said)
    check(False, "it never starts")


def no_threads():
    with broker(no_threads=1) as server:
        status, said = server.end()
        check(status == 1 and "limit of threads" in said, said)


tap([("65 CPUs", partial(many_cpus, 65, 0, 64)),
     ("128 CPUs", partial(many_cpus, 128, 1024, 64)),
     ("128 CPUs and 256 open files", partial(many_cpus, 128, 256, 16)),
     ("more CPUs than a set of them holds", lambda: check(reactors_with(cpus=4096) >= 1)),
     ("each limit of open files", partial(each_limit_of_open_files, "")),
     ("each limit of open files, with a given number of reactors", partial(each_limit_of_open_files, "reactors: 4")),
     ("the limit of threads", no_threads)])
