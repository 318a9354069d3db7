#!/usr/bin/env python3
"""Proves that a server that stalls for longer than its deadlines does not take that time for the silence of a peer.

    stall_test.py PIPIT MACHINE_SO
"""

import signal
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path

from tests.server.write_timeout_test import BACKLOG, flood, leaf_reader, mqtt_reader, narrow_line, nats_reader
from tests.support.server_process import check, equal, tap
from tests.torture.odd_machine import OddMachine

PROGRAMS = [str(Path(argument).resolve()) for argument in sys.argv[1:]]
CONFIG = """server_name: s, write_deadline: "3s", write_timeout: retry, mqtt { listen: "127.0.0.1:-1" }
leafnodes { listen: "127.0.0.1:-1", ping_interval: "1h" }, http: "127.0.0.1:-1"
"""
STALL_S = 4
PINGREQ, PINGRESP = b"\xc0\0", b"\xd0\0"


@contextmanager
def running():
    with tempfile.TemporaryDirectory() as folder, OddMachine(PROGRAMS, folder, CONFIG) as server:
        yield server.ready()


def stall(server, point):
    if point != "by a signal":
        server.stall(point)
        return
    server.send(signal.SIGSTOP)
    time.sleep(STALL_S)
    server.send(signal.SIGCONT)


def read_payload(reader, pause_s):
    time.sleep(pause_s)
    piece = reader.recv(32768)
    check(piece, "the server has closed the reader")
    return piece.count(b"x")


def a_slow_reader_gets_everything(open_reader, point):
    with running() as server, closing(open_reader(server)) as reader, ThreadPoolExecutor() as pool:
        threading.Thread(target=flood, args=[server.port()], daemon=True).start()
        received = sum(read_payload(reader, 0.05) for _ in range(10))
        for _ in range(2):  # the first write after a full socket can begin a new deadline
            stalled = pool.submit(stall, server, point)
            while not stalled.done():
                received += read_payload(reader, 0.05)
            stalled.result()
            received += sum(read_payload(reader, 0.05) for _ in range(10))
        while received < BACKLOG:
            received += read_payload(reader, 0)
        equal(server.json("/varz")["slow_consumers"], 0)


def a_device_stays_until_it_is_silent(point):
    with running() as server, closing(narrow_line(server.port("MQTT clients"))) as device, ThreadPoolExecutor() as pool:
        device.sendall(b"\x10\x0d\0\4MQTT\4\2\0\2\0\1i")  # a keep-alive of 2 s
        with device.makefile("rb") as answers:
            equal(answers.read(4), b"\x20\2\0\0")
            stalled = pool.submit(stall, server, point)
            pings = after_the_stall = 0
            while after_the_stall < 2:
                after_the_stall += stalled.done()
                time.sleep(0.3)
                device.sendall(PINGREQ)
                pings += 1
            stalled.result()
            equal(answers.read(), PINGRESP * pings)  # up to the close


if __name__ == "__main__":
    readers = [(f"{reader.__name__}, {point}", partial(a_slow_reader_gets_everything, reader, point))
               for reader in (nats_reader, mqtt_reader, leaf_reader)
               for point in ("before sendmsg", "after sendmsg", "by a signal")]
    devices = [(f"keep-alive, {point}", partial(a_device_stays_until_it_is_silent, point))
               for point in ("before recv", "after recv", "by a signal")]
    tap(readers + devices, at_once=6)
