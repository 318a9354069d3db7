#!/usr/bin/env python3
"""Programs that people have, with their default settings: mosquitto's tools, paho (Python) and mqtt.js.

programs_test.py PIPIT [CASE]
"""

import shutil
import subprocess
import sys
from pathlib import Path

from tests.mqtt.device import Device
from tests.mqtt.library import node_with_mqtt_js, python_with_paho
from tests.support.server_process import PATIENCE_S, ServerProcess, Skipped, check, equal, tap

CONFIG = """
listen: 127.0.0.1:-1
http: 127.0.0.1:-1
jetstream { store_dir: "@DIR@/js", max_mem: 64M, max_file: 1G }
websocket { listen: 127.0.0.1:-1, no_tls: true }
mqtt { listen: 127.0.0.1:-1 }
"""


def need(program):
    if not shutil.which(program):
        raise Skipped(f"there is no {program}")
    return program


def run(*command, **more):
    return subprocess.run([*map(str, command)], check=True, capture_output=True, timeout=PATIENCE_S, **more).stdout


def case_mosquitto_with_host_port_and_topic(port, _server):
    for version in ("mqttv311", "mqttv5", "mqttv31"):
        target = ["-h", "127.0.0.1", "-p", port, "-V", version]
        run(need("mosquitto_pub"), *target, "-t", "tools/state", "-m", "kept", "-r", "-q", "1")
        with subprocess.Popen([*map(str, [need("mosquitto_sub"), *target, "-t", "tools/#", "-C", 3, "-v", "-q", 2])],
                              stdout=subprocess.PIPE) as listener:  # fmt: skip
            equal(listener.stdout.readline(), b"tools/state kept\n")
            run("mosquitto_pub", *target, "-t", "tools/living room", "-m", "one")
            run("mosquitto_pub", *target, "-t", "tools/x", "-m", "two", "-q", "2")
            lines = listener.communicate(timeout=PATIENCE_S)[0].splitlines()
            equal(sorted(lines), [b"tools/living room one", b"tools/x two"])
        run("mosquitto_pub", *target, "-t", "tools/state", "-n", "-r", "-q", "1")


def case_mosquitto_with_a_request_and_an_answer(port, _server):
    worker = Device(port, version=5)
    worker.subscribe("ask")
    command = [need("mosquitto_rr"), "-h", "127.0.0.1", "-p", port, "-t", "ask", "-e", "answer/1", "-m", "how much?"]
    with subprocess.Popen([*map(str, command)], stdout=subprocess.PIPE) as asker:
        question = worker.next()
        equal(question.payload, b"how much?")
        worker.publish(dict(question.properties)[8].decode(), "42")
        equal(asker.communicate(timeout=PATIENCE_S)[0], b"42\n")


def case_paho(port, _server):
    python = python_with_paho()
    for version in (4, 5):
        equal(run(python, Path(__file__).with_name("paho_client.py"), port, version), b"paho/x 0\npaho/x 1\npaho/x 2\n")


def case_mqtt_js(port, server):
    node = node_with_mqtt_js()
    pages = f"ws://127.0.0.1:{server.port('websocket clients')}"
    for url in (f"mqtt://127.0.0.1:{port}", pages, pages + "/mqtt"):
        for version in (4, 5):
            told = run(node, Path(__file__).with_name("client.mjs"), url, version)
            equal(told, b"0 hello\n1 hello\n2 hello\n")


def main():
    cases = [(name[5:].replace("_", " "), case) for name, case in globals().items() if name.startswith("case_")]
    with ServerProcess(sys.argv[1], config=CONFIG) as server:
        port = server.port("MQTT clients")
        tap(
            [
                (name, lambda case=case: case(port, server))
                for name, case in cases
                if len(sys.argv) < 3 or sys.argv[2] in name
            ]
        )
        check(server.process.poll() is None, "the server has ended")


if __name__ == "__main__":
    main()
