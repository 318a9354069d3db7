#!/usr/bin/env python3
"""Proves for each deadline, in each way of running a server, that a punctual peer survives a pause of the server, and
that a silent peer is still closed. Deadlines that are shorter than the pause keep their defaults.

    deadlines_test.py PIPIT PAUSING_HOST

Each row is a generator with three phases: before, during and after the pause.
"""

import json
import os
import signal
import socket
import ssl
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

from tests.admission.certificates import files
from tests.server.write_timeout_test import narrow_line
from tests.support.jetstream_client import api, ask_api, await_consumer
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import (
    Client,
    ServerProcess,
    WebClient,
    check,
    connected,
    equal,
    keep_usual_limits,
    tap,
    wait_until,
)

PIPIT, HOST = sys.argv[1:3]
PAUSE_S = 13
SECOND = 1_000_000_000
LOGIN = {"user": "a", "pass": "a"}
CONNECT = json.dumps({"verbose": False, **LOGIN})
CONFIG = f"""listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: s, reactors: 2, ping_max: 1
authorization {{ user: a, password: a }}
tls {{ cert_file: "{files('server')}.pem", key_file: "{files('server')}.key" }}, allow_non_tls: true
jetstream {{ store_dir: ":memory:" }}
websocket {{ listen: "127.0.0.1:-1", no_tls: true, http_api: true, ping_interval: "12s" }}
mqtt {{ listen: "127.0.0.1:-1" }}
leafnodes {{ listen: "127.0.0.1:-1", ping_interval: "12s", ping_max: 1 }}
"""
POST = b"POST /pub/a HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic YTph\r\nContent-Length: 2\r\n\r\nhi"
UPGRADE = (b"GET / HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
           b"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n\r\n")


def read_until(line, text):
    received = b""
    while text not in received:
        piece = line.recv(65536)
        check(piece, "closed before", text, "after", received[-200:])
        received += piece


def await_close(line):
    with suppress(ConnectionResetError):
        while line.recv(65536):
            pass


def answer_during_pause(punctual, silent, answer, expected):
    yield
    punctual.sendall(answer)
    yield
    read_until(punctual, expected)
    await_close(silent)


def websocket_ping(server):
    lines = [WebClient(server.port("websocket clients"), **LOGIN).socket for _ in range(2)]
    for line in lines:
        read_until(line, b"PING\r\n")
    return answer_during_pause(*lines, b"PONG\r\nPING\r\n", b"PONG\r\n")


def leaf_login(name):
    return b"CONNECT %s\r\n" % json.dumps({"name": name, "server_id": name, **LOGIN}).encode()


def link_ping(server):
    lines = []
    for name in ("punctual", "silent"):
        lines.append(Client(server.port("leafnode connections")).socket)
        lines[-1].sendall(leaf_login(name))
    for line in lines:
        read_until(line, b"PING\r\n")
    return answer_during_pause(*lines, b"PONG\r\nPING\r\n", b"PONG\r\n")


def mqtt_keep_alive(server):
    lines = [connected(server.port("MQTT clients")) for _ in range(2)]
    for name, line in enumerate(lines):
        line.sendall(b"\x10\x13\0\4MQTT\4\xc2\0\x08\0\1%d\0\1a\0\1a" % name)  # a keep-alive of 8 s
        read_until(line, b"\x20\2\0\0")
    return answer_during_pause(*lines, b"\xc0\0", b"\xd0\0")


def write_deadline(server):
    punctual, silent = readers = [Client(narrow_line(server.port()), protocol=0, **LOGIN) for _ in range(2)]
    for reader in readers:
        reader.send("SUB files 1")
        reader.flush()
    with NatsClient(server.port(), **LOGIN) as writer:
        writer.send(writer.frame("files", bytes(100_000)) * 80)
        writer.flush()
    yield
    yield
    for _ in range(80):
        punctual.expect("MSG files")
        punctual.payload(100_000)
    wait_until(lambda: server.json("/varz")["slow_consumers"] == 1)
    await_close(silent.socket)


def job_queue(server, name, jobs, **consumer):
    client = NatsClient(server.port(), **LOGIN)
    api(client, f"STREAM.CREATE.{name}", name=name)
    for _ in range(jobs):
        client.request(name, "job")
    api(client, f"CONSUMER.CREATE.{name}.w", stream_name=name,
        config={"durable_name": "w", "ack_policy": "explicit", "ack_wait": 10 * SECOND, **consumer})
    client.subscribe(f"$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.{name}.w")
    return client


def fetch(client, stream):
    client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.w", "1", reply=client.new_inbox())
    return client.next()


def ack_wait(server):
    admin = job_queue(server, "JOBS", 5, max_deliver=1)
    workers = [NatsClient(server.port(), **LOGIN) for _ in range(5)]  # on both reactors
    jobs = [fetch(worker, "JOBS") for worker in workers]
    yield
    for worker, job in zip(workers[:4], jobs[:4], strict=True):
        worker.publish(job.reply, "+ACK")
    yield
    equal(json.loads(admin.next().data)["stream_seq"], 5)


def ack_wait_in_process(server):
    admin = job_queue(server, "INSIDE", 1, deliver_subject="inside")
    server.wait_log("The host has a job")
    yield
    yield
    equal(await_consumer(admin, "INSIDE", "w", num_ack_pending=0)["delivered"]["consumer_seq"], 1)


def key_of_a_removed_job(server):
    client = job_queue(server, "KEYED", 2, metadata={"pipit.parallel_keys": "1"})
    job = fetch(client, "KEYED")
    api(client, "STREAM.MSG.DELETE.KEYED", seq=1)
    client.publish("$JS.API.CONSUMER.MSG.NEXT.KEYED.w", "1", reply=client.new_inbox())
    api(client, "CONSUMER.INFO.KEYED.w")
    yield
    yield
    client.request(job.reply, "+WPI")
    equal(api(client, "CONSUMER.INFO.KEYED.w")["delivered"]["consumer_seq"], 1)
    equal(client.next().data, b"job")  # the worker has stayed silent since


def nak_delay_and_max_age_follow_real_time(server):
    client = job_queue(server, "DELAYED", 1, ack_wait=600 * SECOND)
    api(client, "STREAM.CREATE.AGED", name="AGED", max_age=12 * SECOND)
    client.request("AGED", "old")
    client.request(fetch(client, "DELAYED").reply, "-NAK " + json.dumps({"delay": 12 * SECOND}))
    yield
    yield
    client.request("DELAYED", "newer job")
    equal(fetch(client, "DELAYED").data, b"job")
    equal(api(client, "STREAM.INFO.AGED")["state"]["messages"], 0)


def batches(server):
    def atomic(name, number, *more):
        return header_block([(b"Nats-Batch-Id", name), (b"Nats-Batch-Sequence", b"%d" % number), *more])

    client = NatsClient(server.port(), **LOGIN)
    api(client, "STREAM.CREATE.BATCH", name="BATCH", allow_atomic=True, allow_batched=True)
    client.subscribe("fast.>", 2)
    client.subscribe("$JS.EVENT.ADVISORY.STREAM.BATCH_ABANDONED.BATCH", 3)
    for name in (b"punctual", b"silent"):
        client.request("BATCH", "first", atomic(name, 1))
    client.publish("BATCH", "first", reply="fast.b.10.fail.1.0.$FI")
    client.next()
    yield
    yield
    committed = client.request("BATCH", "last", atomic(b"punctual", 2, (b"Nats-Batch-Commit", b"1")))
    equal(json.loads(committed.data).get("count"), 2)
    client.publish("BATCH", "last", reply="fast.b.10.fail.2.2.$FI")
    equal(json.loads(client.next().data).get("count"), 2)
    equal(json.loads(client.next().data)["batch"], "silent")


def inactive_threshold(server):
    client = NatsClient(server.port(), **LOGIN)
    api(client, "STREAM.CREATE.LOG", name="LOG")
    for name in ("punctual", "silent"):
        api(client, f"CONSUMER.CREATE.LOG.{name}", stream_name="LOG", config={"name": name, "ack_policy": "explicit"})
    yield
    yield
    client.publish("$JS.API.CONSUMER.MSG.NEXT.LOG.punctual", "1", reply=client.new_inbox())
    wait_until(lambda: "error" in ask_api(client, "CONSUMER.INFO.LOG.silent"))
    api(client, "CONSUMER.INFO.LOG.punctual")


def request_in_two_parts(port, request, expected):
    lines = [connected(port) for _ in range(2)]
    for line in lines:
        line.sendall(request[:-1])
    return answer_during_pause(*lines, request[-1:], expected)


def http_body(server):
    return request_in_two_parts(server.port("websocket clients"), POST, b" 204 ")


def monitoring_request(server):
    return request_in_two_parts(server.monitor_port(), b"GET /varz HTTP/1.1\r\nHost: localhost\r\n\r\n", b" 200 ")


def websocket_handshake(server):
    return request_in_two_parts(server.port("websocket clients"), UPGRADE, b" 101 ")


def tls_handshake(server):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    punctual, silent = [Client(server.port()).socket for _ in range(2)]
    silent.sendall(b"\x16")
    yield
    yield
    with context.wrap_socket(punctual) as line:
        line.sendall(f"CONNECT {CONNECT}\r\nPING\r\n".encode())
        read_until(line, b"PONG\r\n")
    await_close(silent)


def link_login(server):
    lines = [Client(server.port("leafnode connections")).socket for _ in range(2)]
    return answer_during_pause(*lines, leaf_login("new") + b"PING\r\n", b"PONG\r\n")


def login(server):
    lines = [Client(server.port()).socket for _ in range(2)]
    return answer_during_pause(*lines, f"CONNECT {CONNECT}\r\nPING\r\n".encode(), b"PONG\r\n")


# The shortest deadlines begin last.
ROWS = [websocket_ping, link_ping, mqtt_keep_alive, write_deadline, ack_wait, ack_wait_in_process, key_of_a_removed_job,
        nak_delay_and_max_age_follow_real_time, batches, http_body, monitoring_request, inactive_threshold,
        websocket_handshake, tls_handshake, link_login, login]


@contextmanager
def paused(server, way):
    if way != "binary":
        server.process.stdin.write(b"p")
        server.process.stdin.flush()
        server.wait_log("The host pauses")
    if way in ("binary", "threads"):
        server.send(signal.SIGSTOP)
    yield
    time.sleep(PAUSE_S)
    server.send(signal.SIGCONT)
    server.process.stdin.write(b"r")
    server.process.stdin.flush()


def one_pause(way):
    program, arguments = (PIPIT, []) if way == "binary" else (HOST, [way])
    with ServerProcess(program, CONFIG, arguments, stdin=subprocess.PIPE) as server:
        server.ready()
        rows = {}
        for row in ROWS:
            if row is not ack_wait_in_process or way != "binary":
                rows[row.__name__] = row(server)
                next(rows[row.__name__])
        with paused(server, way):
            for phases in rows.values():
                next(phases)
        with ThreadPoolExecutor(len(rows)) as pool:
            ends = {name: pool.submit(next, phases, None) for name, phases in rows.items()}
        faults = [f"\n{name}: {end.exception()!r}" for name, end in ends.items() if end.exception()]
        check(not faults, *faults)
        if way != "binary":
            server.stop(signal.SIGKILL)  # the host handles no signals


def a_hub_answers_during_the_pause():
    def is_idle():
        return all(") S " in each.read_text() for each in Path(f"/proc/{server.pid}/task").glob("*/stat"))

    with socket.create_server(("127.0.0.1", 0)) as hub:
        remote = f'url: "nats://127.0.0.1:{hub.getsockname()[1]}", first_info_timeout: "10s"'
        config = f'listen: "127.0.0.1:-1", leafnodes {{ remotes: [{{ {remote} }}] }}'
        with ServerProcess(PIPIT, config, stdin=subprocess.PIPE) as server, hub.accept()[0] as line:
            server.ready()
            wait_until(is_idle)
            with paused(server, "binary"):
                os.waitpid(server.pid, os.WUNTRACED)
                line.sendall(b'INFO {"server_id":"hub","server_name":"hub","client_id":1,"info_on_connect":true,'
                             b'"proto":1,"headers":true,"max_payload":1048576}\r\n')
            read_until(line, b"CONNECT ")


if __name__ == "__main__":
    keep_usual_limits()
    tap([*((way, partial(one_pause, way)) for way in ("binary", "threads", "poll", "libuv")),
         ("an outgoing link", a_hub_answers_during_the_pause)], at_once=5)
