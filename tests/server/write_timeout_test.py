#!/usr/bin/env python3
"""Proves that `write_timeout` decides whether a connection that reads slowly, but does read, stays open.

    write_timeout_test.py PIPIT
"""

import socket
import sys
import threading
from contextlib import ExitStack, closing, suppress
from functools import partial

from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, check, equal, tap, wait_until

PIPIT = sys.argv[1]
BACKLOG = 20_000_000


def narrow_line(port):
    """With a large buffer the server would see progress only every few seconds."""
    line = socket.socket()
    line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32768)
    line.settimeout(PATIENCE_S)
    line.connect(("127.0.0.1", port))
    return line


def nats_reader(server):
    client = Client(narrow_line(server.port()), name="reader")
    client.send("SUB a 1")
    client.flush()
    return client.socket


def mqtt_reader(server):
    device = narrow_line(server.port("MQTT clients"))
    device.sendall(b"\x10\x0d\0\4MQTT\4\2\0\0\0\1i" b"\x82\6\0\1\0\1a\0")
    with device.makefile("rb", buffering=0) as answers:
        equal(b"".join(answers.read(1) for _ in range(9)), b"\x20\2\0\0\x90\3\0\1\0")
    return device


def leaf_reader(server):
    leaf = Client(narrow_line(server.port("leafnode connections")))
    leaf.send('CONNECT {"name":"edge","server_id":"edge"}\r\nLS+ a')
    leaf.flush()
    return leaf.socket


def flood(port):
    with suppress(OSError), NatsClient(port) as writer:
        writer.send(writer.frame("a", b"x" * 100_000) * (BACKLOG // 100_000))
        writer.flush()


def read_slowly(reader, stop):
    with suppress(OSError):
        while reader.recv(32768) and not stop.wait(0.05):
            pass


def start(policy):
    return ServerProcess(PIPIT, config=f"""
        listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: s, jetstream {{ store_dir: ":memory:" }}
        write_deadline: "2s", write_timeout: {policy}, mqtt {{ listen: "127.0.0.1:-1" }}
        leafnodes {{ listen: "127.0.0.1:-1", write_timeout: {policy}, ping_interval: "1h" }}""")


def only_retry_keeps_a_slow_reader(open_reader):
    with ExitStack() as stack:
        patient, strict = servers = [stack.enter_context(start(policy)).ready() for policy in ("retry", "close")]
        readers = [stack.enter_context(closing(open_reader(server))) for server in servers]
        stop = threading.Event()
        stack.callback(stop.set)
        for server, reader in zip(servers, readers, strict=True):
            threading.Thread(target=read_slowly, args=[reader, stop], daemon=True).start()
            threading.Thread(target=flood, args=[server.port()], daemon=True).start()
        strict.wait_log(r"Slow Consumer \(Write Deadline\)")
        check(not stop.wait(2))  # one more deadline
        check(patient.json("/varz")["slow_consumers"] == 0, "`retry` closes the reader")
        stop.set()
        wait_until(lambda: patient.json("/varz")["slow_consumers"] == 1)


if __name__ == "__main__":
    tap([(reader.__name__, partial(only_retry_keeps_a_slow_reader, reader))
         for reader in (nats_reader, mqtt_reader, leaf_reader)], at_once=3)
