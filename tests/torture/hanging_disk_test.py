#!/usr/bin/env python3
"""The monitoring port goes on while scrapes wait for a disk that hangs.

    hanging_disk_test.py PIPIT SYNC_GATE
"""
import signal
import socket

from tests.support.server_process import PATIENCE_S, check, equal, tap
from tests.torture.gated import Gated


def hang(it):
    it.api("STREAM.CREATE.S", '{"name":"S"}')
    it.shut()
    it.ask("$JS.API.STREAM.CREATE.T", '{"name":"T"}')
    it.wait_asked()


def scraper(it):
    connection = socket.create_connection(("127.0.0.1", it.server.monitor_port()), timeout=PATIENCE_S)
    connection.sendall(b"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n")
    return connection


def scrapers_that_gave_up_make_room():
    with Gated() as it:
        hang(it)
        with scraper(it) as patient:
            for _ in range(300):
                scraper(it).close()
            equal(it.server.get("/healthz")[0], 200)
            it.open()
            check(patient.makefile("rb").read().endswith(b"# EOF\n"))


def a_stop_while_scrapes_wait():
    with Gated() as it:
        hang(it)
        with scraper(it), scraper(it):
            it.server.get("/varz")
            it.server.send(signal.SIGINT)
            it.open()
            equal(it.server.end()[0], 0)


tap([(case.__name__.replace("_", " "), case) for case in (scrapers_that_gave_up_make_room, a_stop_while_scrapes_wait)])
