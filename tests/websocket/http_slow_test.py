#!/usr/bin/env python3
"""Proves on a real socket with TLS that the server measures the speed of an event stream that stays slow.

    http_slow_test.py PIPIT

http_slow_test.cc proves the effect of the limit that follows, in simulated time.
"""

import socket
import ssl
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess, check
from tests.support.web_server import Authority
from tests.websocket.http_clients import PIPIT, run, web_port

CONFIG = """
listen: "127.0.0.1:-1"
debug: true
websocket {{ listen: "127.0.0.1:-1", http_api: true, tls {{ cert_file: "{0}.pem", key_file: "{0}.key" }} }}
"""
ROUND_S = 0.1
READ = 16 * 1024  # in each round: one TLS record


def read_a_tenth(publisher, reader, done):
    while not done.wait(ROUND_S):
        for number in range(160):
            publisher.publish(f"price.{number % 10}", "-" * 1000)
        publisher.flush()
        check(reader.recv(READ))


def a_reader_that_stays_slow():
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(Path(folder))
        context = ssl.create_default_context(cafile=authority.file)
        with (
            ServerProcess(PIPIT, CONFIG.format(authority.issue("server"))).ready() as server,
            NatsClient(server.port()) as publisher,
            context.wrap_socket(socket.socket(), server_hostname="localhost") as reader,
            ThreadPoolExecutor() as threads,
        ):
            reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2 * READ)
            reader.settimeout(PATIENCE_S)
            reader.connect(("127.0.0.1", web_port(server)))
            reader.sendall(b"GET /sub/price.*?slow_consumer=keep_newest HTTP/1.1\r\nHost: h\r\n\r\n")
            check(reader.recv(12).endswith(b"200"))
            done = threading.Event()
            reading = threads.submit(read_a_tenth, publisher, reader, done)
            try:
                speed = int(server.wait_log(r"slow event stream: it reads (\d+) bytes a second")[1])
            finally:
                done.set()
                reading.result()
            # A busy machine can only make the reader slower.
            check(0 < speed < 1.5 * READ / ROUND_S, speed)


if __name__ == "__main__":
    run([a_reader_that_stays_slow])
