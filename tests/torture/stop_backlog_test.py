#!/usr/bin/env python3
"""Proves that a clean stop sends reading peers their backlog, applies their acknowledgements, and waits for no other peer.

    stop_backlog_test.py PIPIT SYNC_GATE_SO
"""
import contextlib
import json
import signal
import socket
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from tests.admission.certificates import client_tls, server_tls
from tests.mqtt.device import Device
from tests.support.jetstream_client import api, await_consumer
from tests.support.line import Line
from tests.support.nats_client import Closed, NatsClient
from tests.support.server_process import (
    PATIENCE_S,
    ServerProcess,
    WebSocket,
    await_link_interest,
    check,
    equal,
    tap,
    wait_until,
)
from tests.support.slow_disk import SlowDisk

PIPIT = str(Path(sys.argv[1]).resolve())
COUNT, SIZE = 300, 20_000  # more than the kernel's buffers
UNDROPPED = 40  # less than the megabyte that drop_oldest always keeps
PAUSE_S = 0.002  # of a reader, for each message
BASE = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\nlame_duck_grace_period: "10ms"\n'
STORE = 'jetstream { store_dir: "@DIR@/js" }\n'
MQTT = 'mqtt { listen: "127.0.0.1:-1" }\n'
WEB = 'websocket { listen: "127.0.0.1:-1", no_tls: true, http_api: true }\n'


def narrow(port: int) -> socket.socket:
    """A connection whose own buffer holds little of the backlog."""
    line = socket.socket()
    line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
    line.settimeout(PATIENCE_S)
    line.connect(("127.0.0.1", port))
    return line


def body(number: int) -> bytes:
    return str(number).encode().ljust(SIZE)


def burst(publisher: NatsClient, count: int = COUNT) -> None:
    for number in range(count):
        publisher.publish(b"report", body(number))
    publisher.flush()


def read_all(take: Callable[[], bytes], count: int = COUNT) -> None:
    for number in range(count):
        equal(int(take()), number)
        time.sleep(PAUSE_S)


def expect_end(reader: NatsClient) -> None:
    """A reset raises another error."""
    with contextlib.suppress(Closed):
        check(False, "a message after the backlog", reader.next())
    reader.close()


def subscriber(transport: str, more: str = "", how: int = signal.SIGTERM, count: int = COUNT) -> None:
    secure = {"protocol": "nats", "listen": "127.0.0.1:-1", "tls": server_tls() | {"handshake_first": True}}
    with socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        secure["listen"] = f"127.0.0.1:{reserved.getsockname()[1]}"
        config = BASE + WEB + more + (f"listeners: [{json.dumps(secure)}]\n" if transport == "tls" else "")
        with ServerProcess(PIPIT, config=config) as server, NatsClient(server.ready().port()) as publisher:
            line: Any
            if transport == "tls":
                line = client_tls("").wrap_socket(narrow(reserved.getsockname()[1]), server_hostname="localhost")
            else:
                line = WebSocket(narrow(server.port("websocket clients"))) if transport == "ws" else narrow(server.port())
            reader = NatsClient(0, line)
            reader.subscribe(b"report")
            burst(publisher, count)
            server.send(how)

            def take() -> bytes:
                reader.publish(b"progress")
                return bytes(reader.next().data)

            read_all(take, count)
            expect_end(reader)
            equal(server.end()[0], 0)


def events() -> None:
    with ServerProcess(PIPIT, config=BASE + WEB) as server, NatsClient(server.ready().port()) as publisher, \
            narrow(server.port("websocket clients")) as line, line.makefile("rb") as response:
        line.sendall(b"GET /sub/report HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
        check(b" 200 " in response.readline(), "the subscription is refused")
        burst(publisher)
        server.send(signal.SIGTERM)
        fields = (each.removeprefix(b"data:") for each in response if each.startswith(b"data:"))
        read_all(lambda: json.loads(next(fields))["data"].encode())
        response.read()
        equal(server.end()[0], 0)


def worker() -> None:
    with ServerProcess(PIPIT, config=BASE + STORE) as server:
        client, reader = NatsClient(server.ready().port()), NatsClient(0, narrow(server.port()))
        api(client, "STREAM.CREATE.S", name="S", subjects=["report", "late"], retention="workqueue")
        burst(client)
        reader.subscribe(b"jobs")
        api(client, "CONSUMER.CREATE.S.C", stream_name="S", config={
            "durable_name": "C", "deliver_subject": "jobs", "ack_policy": "explicit", "ack_wait": 600 * 10**9})
        await_consumer(client, "S", "C", num_ack_pending=COUNT)
        server.send(signal.SIGTERM)
        expect_end(client)
        reader.publish(b"late", b"is discarded")

        def take() -> bytes:
            job = reader.next()
            reader.publish(job.reply, b"+ACK")
            return bytes(job.data)

        # The worker learns of the end only when it has done all its jobs.
        read_all(take)
        expect_end(reader)
        server.end()
        server.launch()
        with NatsClient(server.ready().port()) as client:
            info = api(client, "CONSUMER.INFO.S.C")
            equal((info["num_ack_pending"], info["num_pending"]), (0, 0))


def device(more: str, qos: int, is_clean: bool) -> None:
    with ServerProcess(PIPIT, config=BASE + MQTT + more) as server:
        port = server.ready().port("MQTT clients")
        limits = [(0x21, 5)] + ([] if is_clean else [(0x11, 600)])  # Receive Maximum, and Session Expiry
        reader, publisher = Device(narrow(port), "reader", 5, is_clean, properties=limits), Device(port, "publisher")
        reader.subscribe("report", qos=qos)
        for number in range(COUNT):
            publisher.publish("report", body(number), qos=max(qos, 1))
        server.send(signal.SIGTERM)
        read_all(lambda: bytes(reader.next().payload))
        equal(reader.read(), None)
        reader.close()
        equal(server.end()[0], 0)


def stored_session() -> None:
    with ServerProcess(PIPIT, config=BASE + MQTT + STORE) as server:
        port = server.ready().port("MQTT clients")
        reader, publisher = Device(narrow(port), "reader", clean=False), Device(port, "publisher")
        reader.subscribe("report", qos=1)
        for number in range(COUNT):
            publisher.publish("report", body(number), qos=1)
        server.send(signal.SIGTERM)
        numbers = []
        while packet := reader.read():
            message = reader.message(*packet)
            reader.acknowledge(message)
            numbers.append(int(message.payload))
            time.sleep(PAUSE_S)
        reader.close()
        server.end()
        server.launch()
        reader = Device(server.ready().port("MQTT clients"), "reader", clean=False)
        Device(server.port("MQTT clients"), "publisher").publish("report", body(COUNT), qos=1)
        while COUNT not in numbers:
            numbers.append(int(reader.next().payload))
        equal(numbers, list(range(COUNT + 1)))


def link(stops_hub: bool) -> None:
    with ServerProcess(PIPIT, config=BASE + 'leafnodes { listen: "127.0.0.1:-1", compression: off }') as hub:
        line = Line(hub.ready().port("leafnode connections"))
        remote = f'leafnodes {{ remotes: [ {{ url: "nats://127.0.0.1:{line.port}", compression: off }} ] }}'
        with ServerProcess(PIPIT, config=BASE + remote) as edge:
            sender, receiver = (hub, edge.ready()) if stops_hub else (edge.ready(), hub)
            with NatsClient(receiver.port()) as reader, NatsClient(sender.port()) as publisher:
                reader.subscribe(b"report")
                await_link_interest(sender, "report")
                line.set_rate(COUNT * SIZE)
                burst(publisher)
                sender.send(signal.SIGTERM)
                read_all(lambda: bytes(reader.next().data))
                equal(sender.end()[0], 0)


def unwilling_readers() -> None:
    """One reads nothing, and one would need more than PATIENCE_S."""
    with ServerProcess(PIPIT, config=BASE + 'write_deadline: "10m"') as server, \
            NatsClient(server.ready().port()) as publisher:
        stalled, slow = NatsClient(0, narrow(server.port())), NatsClient(0, narrow(server.port()))
        for reader in (stalled, slow):
            reader.subscribe(b"report")
        for _ in range(8):
            burst(publisher)
        server.send(signal.SIGTERM)

        def has_ended() -> bool:
            with contextlib.suppress(OSError):
                slow.next()
                slow.next()
                stalled.publish(b"progress")
            return server.process.poll() is not None

        wait_until(has_ended)
        equal(server.end()[0], 0)


def sync_before_the_wait() -> None:
    store = 'jetstream { store_dir: "@DIR@/js", sync_interval: "10m" }\n'
    with SlowDisk(sys.argv[2]) as disk, ServerProcess(PIPIT, config=BASE + store, env=disk.env) as server:
        client, reader = NatsClient(server.ready().port()), NatsClient(0, narrow(server.port()))
        api(client, "STREAM.CREATE.S", name="S", subjects=["s"])
        client.request(b"s", b"acknowledged before its sync")
        reader.subscribe(b"report")
        burst(client)
        with disk.holding():
            server.send(signal.SIGTERM)
            disk.wait_held()
            read_all(lambda: bytes(reader.next().data))
            expect_end(reader)
        equal(server.end()[0], 0)


tap([
    ("a subscriber that also publishes", partial(subscriber, "tcp")),
    ("over TLS", partial(subscriber, "tls", STORE)),
    ("over WebSocket", partial(subscriber, "ws")),
    ("one whose messages may be dropped", partial(subscriber, "tcp", "slow_consumer { report: drop_oldest }\n", count=UNDROPPED)),
    ("in lame duck mode", partial(subscriber, "tcp", STORE, signal.SIGUSR2)),
    ("server-sent events", events),
    ("a worker's acknowledgements count, and its other input does not", worker),
    ("an MQTT client with QoS 0", partial(device, "", 0, True)),
    ("an MQTT client with a small window", partial(device, STORE, 1, True)),
    ("an MQTT session in memory", partial(device, "", 2, False)),
    ("a stored MQTT session gets each message once", stored_session),
    ("a hub's link", partial(link, True)),
    ("an edge's link", partial(link, False)),
    ("readers that are too slow do not prevent the stop", unwilling_readers),
    ("the store is synced while the backlog waits", sync_before_the_wait),
], at_once=2)
