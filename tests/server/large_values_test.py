#!/usr/bin/env python3
"""Sizes and counts beyond 32 bits, and certificates that end after 2038, mean the same on every CPU.

large_values_test.py PIPIT

The sizes are multiples of 2^32, or just above one, so that a cast to a 32-bit size_t would leave nearly nothing of them.
"""

import datetime
import json
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path

from tests.leaf.joined import leaf_port
from tests.mqtt.device import Device
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

PIPIT = str(Path(sys.argv[1]).resolve())
BIG = 1 << 32
PLAIN = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\nmax_pending: 4GB\n'
STREAMS = PLAIN + 'jetstream { store_dir: "@DIR@/js", max_mem: 64MB, max_file: 1GB, request_queue_limit: 4GB }\n'
PAYLOADS = [b"%d" % number * 1000 for number in range(20)]


def pass_messages(publisher, subscriber):
    publisher.send(b"".join(publisher.frame("news", payload) for payload in PAYLOADS))
    equal([subscriber.next().data for _ in PAYLOADS], PAYLOADS)


def max_pending_of_clients(rule):
    with ServerProcess(PIPIT, PLAIN + f"slow_consumer: {rule}") as server:
        with NatsClient(server.port()) as subscriber, NatsClient(server.port()) as publisher:
            subscriber.subscribe("news")
            subscriber.flush()
            pass_messages(publisher, subscriber)
        varz = server.json("/varz")
        equal((varz["max_pending"], varz["slow_consumers"]), (BIG, 0))


def max_pending_of_devices():
    with ServerProcess(PIPIT, STREAMS + 'mqtt { listen: "127.0.0.1:-1" }') as server:
        port = server.ready().port("MQTT clients")
        subscriber, publisher = Device(port, "lamp", clean=False), Device(port, "switch")
        subscriber.subscribe("news", qos=2)
        for qos in (0, 1, 2):
            publisher.publish("news", PAYLOADS[qos], qos=qos)
            equal(subscriber.next().payload, PAYLOADS[qos])


def max_pending_of_leaf_links():
    with (
        ServerProcess(PIPIT, PLAIN + 'leafnodes { listen: "127.0.0.1:-1" }') as hub,
        NatsClient(hub.port()) as subscriber,
    ):
        subscriber.subscribe("news")
        subscriber.flush()
        remotes = f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{leaf_port(hub)}" }}] }}'
        with ServerProcess(PIPIT, PLAIN + remotes) as edge, NatsClient(edge.port()) as publisher:
            wait_until(lambda: "news" in json.dumps(edge.json("/leafz?subs=1")))
            pass_messages(publisher, subscriber)


def pages_of_the_monitor():
    with ServerProcess(PIPIT, STREAMS) as server, NatsClient(server.ready().port()) as client:
        client.flush()
        for page, key in (
            ("/connz?", "connections"),
            ("/subsz?subs=1&", "subscriptions_list"),
            ("/jsz?accounts=1&", "account_details"),
        ):
            check(server.json(f"{page}limit={BIG}").get(key), page, "is empty")
            check(not server.json(f"{page}offset={BIG}").get(key), page, "ignores the offset")


def requests_about_a_stream(storage):
    with ServerProcess(PIPIT, STREAMS) as server, NatsClient(server.ready().port()) as client:
        limits = {"max_msgs": BIG + 1, "max_msgs_per_subject": BIG + 1, "first_seq": BIG - 1}
        api(
            client,
            "STREAM.CREATE.S",
            {"name": "S", "subjects": ["s"], "storage": storage, "allow_direct": True, **limits},
        )
        equal(
            [json.loads(client.request("s", payload).data)["seq"] for payload in PAYLOADS[:3]], [BIG - 1, BIG, BIG + 1]
        )
        for request in ({"keep": BIG + 1}, {"keep": BIG + 1, "filter": "s"}):
            equal(api(client, "STREAM.PURGE.S", request)["purged"], 0)
        inbox = client.new_inbox()
        client.publish("$JS.API.DIRECT.GET.S", json.dumps({"seq": 1, "batch": BIG, "max_bytes": BIG + 1}), reply=inbox)
        equal([client.answer(inbox).data for _ in range(3)], PAYLOADS[:3])
        equal(client.answer(inbox).status, b"204 EOB")


def a_certificate_that_ends_in(year):
    days = (datetime.date(year, 7, 1) - datetime.date.today()).days
    with tempfile.TemporaryDirectory() as folder:
        command = (
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert -subj /CN=lamp"
        )
        subprocess.run([*command.split(), "-days", str(days)], cwd=folder, check=True, capture_output=True)
        end = subprocess.run(
            ["openssl", "x509", "-enddate", "-noout", "-dateopt", "iso_8601", "-in", "cert"],
            cwd=folder,
            check=True,
            capture_output=True,
            text=True,
        ).stdout
        with ServerProcess(PIPIT, PLAIN + f'tls {{ cert_file: "{folder}/cert", key_file: "{folder}/key" }}') as server:
            equal(server.ready().json("/varz")["tls_cert_not_after"], end.strip().split("=")[1].replace(" ", "T"))
            equal([reason for reason in server.json("/overviewz")["reasons"] if reason["kind"] == "certificate"], [])


CASES = [
    *(
        (f"max_pending of clients with {rule}", partial(max_pending_of_clients, rule))
        for rule in ("disconnect", "keep_newest")
    ),
    ("max_pending of leaf links", max_pending_of_leaf_links),
    ("pages of the monitor", pages_of_the_monitor),
    *((f"requests about a {kind} stream", partial(requests_about_a_stream, kind)) for kind in ("file", "memory")),
    ("max_pending of MQTT clients", max_pending_of_devices),
    *((f"a certificate that ends in {year}", partial(a_certificate_that_ends_in, year)) for year in (2046, 2300, 9999)),
]

if __name__ == "__main__":
    tap(CASES)
