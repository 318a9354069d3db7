#!/usr/bin/env python3
"""A small box at the edge: absent clients, a full store, silent connections.

limits_test.py PIPIT [CASE]
"""

import signal
import sys
from pathlib import Path

from tests.mqtt.device import Device, packet
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

PIPIT = str(Path(sys.argv[1]).resolve())
CONFIG = """
listen: 127.0.0.1:-1
http: 127.0.0.1:-1
jetstream { store_dir: "@DIR@/js", max_mem: 16M, max_file: SIZE }
mqtt { listen: 127.0.0.1:-1, MORE }
"""


def server(size="1G", more=""):
    return ServerProcess(PIPIT, config=CONFIG.replace("SIZE", size).replace("MORE", more)).ready()


def device(home, *args, **more):
    return Device(home.port("MQTT clients"), *args, **more)


def present_and_absent(home):
    figures = home.json("/varz")["mqtt"]
    return figures["clients"], figures["absent_sessions"]


def case_a_queue_has_a_limit():
    with server(more="max_queued_messages: 100") as home:
        lamp = device(home, "never back", clean=False)
        lamp.subscribe("q", qos=1)
        lamp.goodbye()
        hub = device(home)
        for number in range(1000):
            hub.publish("q", b"%d" % number, qos=1, wait=False)
        hub.publish("end", "", qos=1)
        wait_until(lambda: home.json("/varz")["mqtt"]["dropped_messages"] == 900)
        home.wait_log("more messages than max_queued_messages")
        equal(home.json("/varz")["mqtt"]["absent_sessions"], 1)
        program = NatsClient(home.port())
        wait_until(lambda: b'"messages":100,' in program.request("$JS.API.STREAM.INFO.$MQTT_msgs").data)
        lamp = device(home, "never back", clean=False)
        equal([int(message.payload) for message in lamp.take(100)], list(range(900, 1000)))


def case_one_absent_client_cannot_fill_the_store():
    with server(size="4M") as home:
        greedy = device(home, "greedy", clean=False)
        greedy.subscribe("#", qos=1)
        greedy.goodbye()
        for version in (4, 5):
            hub = device(home, version=version)
            for number in range(100):
                code = hub.publish("big", b"x" * 100_000, qos=1)
                check(code in (0, 0x97), code)
            other = device(home, f"other {version}", version, clean=False, properties=[(0x11, 10)])
            other.subscribe("small", qos=0)
            hub.publish("small", "x")
            equal(len(other.take(1)), 1)
        greedy = device(home, "greedy", clean=False)
        check(greedy.session_present)
        check(greedy.next().payload)


def case_sessions_end():
    with server(more='consumer_inactive_threshold: "1s"') as home:
        lamp = device(home, "old", clean=False)
        lamp.subscribe("s", qos=1)
        lamp.goodbye()
        wait_until(lambda: present_and_absent(home) == (0, 0))
        lamp = device(home, "old", clean=False)
        check(not lamp.session_present)
        lamp.subscribe("s", qos=1)
        lamp.publish("s", "afresh", qos=1)
        equal(lamp.next().payload, b"afresh")


def case_silent_connections():
    with server(more="authorization { timeout: 1 }") as home:
        for words in (b"", b"\x10", packet(0x10, b"\0\4MQTT\4")[:-2]):
            equal(device(home, raw=words).read(), None)


def case_more_absent_clients_than_allowed():
    with server(more="max_absent_sessions: 3") as home:
        for number in range(6):
            lamp = device(home, f"lamp {number}", clean=False)
            lamp.subscribe("s", qos=1)
            lamp.goodbye()
            wait_until(lambda: present_and_absent(home)[0] == 0)
        wait_until(lambda: present_and_absent(home) == (0, 3))
        home.wait_log(r"more clients are offline than max_absent_sessions: .* starting with \"lamp")
        lamps = [device(home, f"lamp {number}", clean=False) for number in range(6)]
        equal([lamp.session_present for lamp in lamps], [False] * 3 + [True] * 3)


def case_a_key_that_does_not_exist():
    with ServerProcess(PIPIT, config=CONFIG.replace("SIZE", "1G").replace("MORE", "max_clients: 5")) as home:
        status, log = home.end()[:2]
        check(status != 0 and "max_clients" in log and "server.conf:5" in log, status, log)


def case_a_reload():
    with server() as home:
        client = device(home)
        text = home.config.read_text()
        home.config.write_text(text.replace("mqtt {", "mqtt { max_ack_pending: 5,"))
        home.send(signal.SIGHUP)
        home.wait_log("Reloaded server configuration")
        equal(home.json("/varz")["mqtt"]["max_ack_pending"], 5)
        equal(client.waiting(), [])
        home.config.write_text(text.replace("mqtt { listen: 127.0.0.1:-1", "mqtt { listen: 127.0.0.1:1"))
        home.send(signal.SIGHUP)
        home.wait_log(r"a running server cannot change mqtt")
        equal(client.waiting(), [])


def main():
    cases = [(name[5:].replace("_", " "), case) for name, case in globals().items() if name.startswith("case_")]
    tap([(name, case) for name, case in cases if len(sys.argv) < 3 or sys.argv[2] in name], at_once=3)


if __name__ == "__main__":
    main()
