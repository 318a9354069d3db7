#!/usr/bin/env python3
"""Proves that no text that a client or a leaf node chooses leaves its line of the log.

    log_lines_test.py PIPIT [PART_OF_NAME...]
"""

import contextlib
import json
import re
from urllib.parse import quote

from tests.admission.broker import ALL_PORTS, Broker, merged
from tests.admission.cases import PROGRAM, case, run_cases
from tests.admission.logins import Login
from tests.admission.ways import WAYS, Credentials, LeafVisitor, NatsVisitor
from tests.mqtt.device import Device, Message
from tests.support.server_process import ServerProcess, check, equal

FORGED = "x\nFORGED\rFORGED\x1b[2KFORGED\x0bFORGED"
WORD = "x\rFORGED\x1b[2KFORGED"  # for places where a line feed ends the text
ANN = Credentials("ann", "right")
LEVELS = {"plain": {}, "debug and trace": {"debug": True, "trace": True}}


@contextlib.contextmanager
def logging(level):
    """Each line begins with the process id, and has no control character."""
    rights = {"user.permissions": {"publish": {"allow": ["open"]}, "subscribe": {"allow": ["open"]}}}
    config = merged(ALL_PORTS, Login(rights).config(), LEVELS[level])
    with ServerProcess(PROGRAM, json.dumps(config)) as server:
        broker = Broker(server.ready(), config)
        yield broker
        for visitor in broker.visitors:
            visitor.close()
        log = server.stop()[1]
    check("FORGED" in log, "the log has none of the texts")
    proper = re.compile(rf"\[{server.pid}\] [^\0-\x08\n-\x1f]*")
    equal([line for line in log.split("\n")[:-1] if not proper.fullmatch(line)], [])


def enter_with(broker, kind, way, credentials=ANN, **fields):
    class Forger(kind):
        def introduction(self):
            return {**super().introduction(), **fields}

    broker.visitors.append(Forger(broker.route(WAYS[way]), credentials, WAYS[way].path))
    return broker.visitors[-1]


@case(*LEVELS)
def names_of_users(level):
    with logging(level) as broker:
        for name in (name for name, way in WAYS.items() if way.client):
            check(not broker.enter(name, Credentials(FORGED, "wrong")).admitted)
            check(not broker.enter(name, Credentials(nkey=FORGED)).admitted)


@case(*LEVELS)
def texts_of_nats_and_http_clients(level):
    with logging(level) as broker:
        for way in ("tcp", "websocket"):
            client = enter_with(broker, NatsVisitor, way, name=FORGED, lang=FORGED, version=FORGED)
            check(client.admitted)
            for line in ("PUB secret 0\r\n", "SUB x\x1bFORGED 1", f"PUB open {len(FORGED)}\r\n{FORGED}",
                         f"-ERR '{WORD}'"):
                client.send(line)
            client.flush()
        client = broker.enter("http", ANN)
        client.publish(quote(FORGED))
        client.flush()


@case(*LEVELS)
def texts_of_mqtt_clients(level):
    with logging(level) as broker:
        for password in ("wrong", "right", "right"):
            for version in (4, 5):
                # Control characters close the connection, so only a plain id gets as far as the topics.
                for name, will in ((FORGED, "x"), ("FORGED", "x\x1bFORGED"), ("FORGED", "FORGED")):
                    device = Device(broker.route(WAYS["mqtt"]).connect(), name, version, user="ann", password=password,
                                    will=Message(will, FORGED.encode()), expect=None)
                    with contextlib.closing(device), contextlib.suppress(ConnectionError):
                        if (answer := device.read()) and answer[1][1] == 0:
                            device.publish("FORGED", FORGED)
                            (device.ask_to_subscribe if version == 4 else device.publish)(FORGED)
                            device.vanish()


@case(*LEVELS)
def texts_of_leaf_nodes(level):
    with logging(level) as broker:
        for way in ("leaf", "leaf_ws"):
            for field in ("name", "server_id", "cluster", "version", "remote_account", "gateway"):
                # The second of the same name replaces the first.
                for server_id in ("first", "second"):
                    leaf = enter_with(broker, LeafVisitor, way, **{"name": "twin", "cluster": "twin",
                                                                   "server_id": server_id, field: FORGED})
                for line in (f"-ERR '{WORD}'", "LS+ x\x1bFORGED"):
                    leaf.send(line)
                    leaf.flush()


if __name__ == "__main__":
    run_cases()
