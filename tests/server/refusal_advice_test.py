#!/usr/bin/env python3
"""Usual mistakes of a first configuration or command line are refused with their way out, and a failed start has the words that
launchers look for in the output of nats-server.

refusal_advice_test.py PIPIT
"""

import socket
import sys
from functools import partial

from tests.support.server_process import ServerProcess, check, tap

STREAM = "jetstream { streams: [ { name: A, %s } ] }"
USER = "authorization { users: [ { user: a, %s } ] }"
CONFIGURATIONS = [
    ("listener 1883 127.0.0.1\nallow_anonymous true", "Mosquitto configuration; convert it: pipit import "),
    ("# Debian's\npersistence true\ninclude_dir /etc/mosquitto/conf.d", "Mosquitto configuration; convert it: pipit import "),
    ("mqtt { port: 1883, allow_anonymous: true }", "an option of Mosquitto"),
    ('cluster { port: 6222, routes: ["nats://127.0.0.1:6223"] }', "as a leaf node"),
    ("gateway { name: g }", "as a leaf node"),
    ("jetstream { key: secret }", "encrypt the disk"),
    ("ocsp: true", "remove it"),
    ('files: "."', "belongs in the block `websocket`"),
    ("max_file_store: 1G", "belongs in the block `jetstream`"),
    (USER % "publish: a", "belongs in `permissions`"),
    ("listeners: [ { protocol: mqtt, port: 1883 } ]", "write listen:"),
    ("prot: 4222", "did you mean port?"),
    ("tls { certfile: a }", "did you mean cert_file?"),
    ("nothing_like_it: 1", 'unknown field "nothing_like_it"\n'),
    ('max_payload: "8MB"', "without quotes"),
    (USER % "password: 1234", "put it in quotes"),
    (USER % "password: $7$101$abc", "begins with $ in quotes"),
    (USER % "allowed_connection_types: [TCP]", "STANDARD, WEBSOCKET"),
    ("mqtt: 1883", "write a block"),
    ("debug: 1", "true or false"),
    ("jetstream:\n  enabled: true", "not YAML"),
    (r'store_dir: "C:\data"', "single quotes"),
    ('server_name: one "two"', "server.conf:1:18: Parse error: "),
    ('ping_interval: "30"', '"90s"'),
    (STREAM % 'max_age: "7d"', 'write "168h"'),
    (STREAM % 'max_age: "2 weeks"', 'write "336h"'),
    (STREAM % "retention: work", "retention is one of limits, interest, workqueue"),
    (STREAM % "compression: true", "compression is one of none, s2"),
    (STREAM % "replicas: 1", "num_replicas"),
    ('jetstream { buckets: [ { bucket: a, max_age: "1h" } ] }', "ttl"),
]
COMMANDS = [
    (["-t", "nats.conf"], "given with -c"),
    (["-t", "-js", "true"], "-js=true"),
    (["start"], "without a command"),
    (["reload"], "--signal reload"),
    (["--signal", "restart"], "reload, reopen"),
    (["-t", "--store-dir", "a"], "did you mean --store_dir?"),
    (["-t", "--cluster", "nats://127.0.0.1:6222", "--routes", "nats://127.0.0.1:6223"], "as a leaf node"),
]


def says(words, arguments, config=None, status=1):
    with ServerProcess(sys.argv[1], config, arguments, name="pipit") as program:
        code, log = program.end()
    check(words in log and status in (code, None), code, log)


def a_configuration_of_nats_server_needs_no_import():
    for text in ('listen: "127.0.0.1:4222"', "port = 4222", "jetstream {\n}"):
        with ServerProcess(sys.argv[1], text, ["-t"]) as written:
            written.end()
            says("start Pipit with -c", ["import", written.config], status=2)


def discard_is_taken_in_any_case():
    says("is valid", ["-t"], STREAM % "discard: New", status=0)


def a_failed_start_has_the_words_of_nats_server():
    with socket.create_server(("127.0.0.1", 0)) as taken:
        says("choose another port", ["-a", "127.0.0.1", "-p", taken.getsockname()[1]])
    says("could not create storage directory", [], 'listen: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/server.conf" }')


if __name__ == "__main__":
    # Like nats-server, it ends with 0 after an unknown flag.
    tap([*((repr(text).replace("#", ""), partial(says, words, ["-t"], text)) for text, words in CONFIGURATIONS),
         *((" ".join(arguments), partial(says, words, arguments, status=None)) for arguments, words in COMMANDS),
         *((case.__name__.replace("_", " "), case) for case in (a_configuration_of_nats_server_needs_no_import,
                                                                discard_is_taken_in_any_case,
                                                                a_failed_start_has_the_words_of_nats_server))])  # fmt: skip
