#!/usr/bin/env python3
"""The monitoring port goes on while scrapes wait for a disk that hangs, and tells who else waits for it.

    hanging_disk_test.py PIPIT SYNC_GATE
"""
import re
import signal
import socket
import threading
import time
from contextlib import ExitStack
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, Skipped, check, equal, tap, wait_until
from tests.torture.gated import Gated


def hang(it):
    it.api("STREAM.CREATE.S", '{"name":"S"}')
    it.shut()
    it.ask("$JS.API.STREAM.CREATE.T", '{"name":"T"}')
    it.wait_asked()


def scraper(it, path=b"/metrics"):
    connection = socket.create_connection(("127.0.0.1", it.server.monitor_port()), timeout=PATIENCE_S)
    connection.sendall(b"GET %s HTTP/1.1\r\nHost: x\r\n\r\n" % path)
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


def answers_to_a_crowd(path):
    if int(Path("/proc/sys/net/core/somaxconn").read_text()) < 1024:
        raise Skipped("the system allows too few connections")
    with Gated() as it, ExitStack() as stack:
        hang(it)
        it.server.send(signal.SIGSTOP)  # a crowded server closes a connection whose request is late
        scrapers = [stack.enter_context(scraper(it, path)) for _ in range(600)]
        it.server.send(signal.SIGCONT)
        equal(it.server.get("/healthz")[0], 200)
        it.open()
        return [each.makefile("rb").read() for each in scrapers]


def scrapers_that_never_give_up_make_room():
    answers = answers_to_a_crowd(b"/jsz?consumers=true")  # unlike /metrics, this page waits for the disk
    equal({each.split(b" ")[1] for each in answers}, {b"200", b"503"})
    check(b'"account_details"' in answers[0] and b'"account_details"' in answers[-1])


def a_crowd_of_scrapers_gets_metrics():
    check(all(each.endswith(b"# EOF\n") for each in answers_to_a_crowd(b"/metrics")))


def publishers_that_wait_for_the_disk_are_counted():
    with Gated(", sync_interval: always") as it, NatsClient(it.server.port()) as publisher:
        def waits():
            return it.server.json("/varz")["disk_io_wait_stats"]

        def flood():
            while not enough.is_set():
                publisher.publish("S", b"x" * 500_000)
        it.api("STREAM.CREATE.S", '{"name":"S"}')
        equal(waits(), {"waiters": 0, "waits": 0, "wait_time": 0, "max_wait_time": 0})
        it.shut()
        enough, began_ns = threading.Event(), time.monotonic_ns()
        thread = threading.Thread(target=flood)
        thread.start()
        try:
            wait_until(lambda: waits()["waiters"] == 1)
        finally:
            enough.set()
            it.open()
            thread.join()
        publisher.flush()
        it.client.request("S", b"x")  # its answer follows a sync
        wait_until(lambda: waits()["waiters"] == 0)
        told = waits()
        check(told["waits"] >= 1 and 0 < told["max_wait_time"] <= told["wait_time"] < time.monotonic_ns() - began_ns, told)
        metrics = it.server.get("/metrics")[2]
        for name, value in told.items():
            check(re.search(rf"^gnatsd_varz_disk_io_wait_stats_{name}\S+ {value}$", metrics, re.MULTILINE), name)
        of_pipit = {name: float(value) for name, value in re.findall(r"^pipit_jetstream_(\w+)\S+ (\S+)$", metrics, re.MULTILINE)}
        equal(of_pipit["paused_publishers"], told["waits"])
        check(of_pipit["commit_bytes"] >= 500_000 and all(of_pipit[name] > 0 for name in ("commits", "syncs", "sync_seconds")),
              of_pipit)


def a_stop_while_scrapes_wait():
    with Gated() as it:
        hang(it)
        with scraper(it), scraper(it):
            it.server.get("/varz")
            it.server.send(signal.SIGINT)
            it.open()
            equal(it.server.end()[0], 0)


tap([(case.__name__.replace("_", " "), case) for case in (
    scrapers_that_gave_up_make_room, scrapers_that_never_give_up_make_room, publishers_that_wait_for_the_disk_are_counted,
    a_crowd_of_scrapers_gets_metrics, a_stop_while_scrapes_wait)])
