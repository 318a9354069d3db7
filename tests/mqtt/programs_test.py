#!/usr/bin/env python3
"""Programs that people have, with their default settings: mosquitto's tools, Paho (Python and C) and mqtt.js.

programs_test.py PIPIT [CASE]
"""

import contextlib
import shutil
import subprocess
import sys
import tempfile
import urllib.request
from itertools import islice
from pathlib import Path

from tests.mqtt.device import Device
from tests.mqtt.home import Home
from tests.mqtt.library import node_with_mqtt_js, python_with_paho
from tests.mqtt.rights_test import certificate
from tests.support.server_process import PATIENCE_S, ServerProcess, Skipped, check, equal, tap, wait_until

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


def case_mosquitto_with_a_certificate(_port, _server):
    with tempfile.TemporaryDirectory() as folder:
        certificate(folder, "server", "-addext", "subjectAltName=IP:127.0.0.1")
        certificate(folder, "lamp", "-addext", "subjectAltName=email:lamp@home")
        tls = f"""tls {{ cert_file: "{folder}/server.pem", key_file: "{folder}/server.key", ca_file: "{folder}/lamp.pem"
                        verify_and_map: true, timeout: 60 }}"""
        with Home(tls, "authorization { users: [ { user: lamp@home }, { user: other } ] }") as home:
            if "left out" in home.wait_log("Server is ready|left out")[0]:
                raise Skipped("TLS is left out of this build")
            command = [need("mosquitto_pub"), "-h", "127.0.0.1", "-p", str(home.port("MQTT clients")), "-t", "x", "-m", "x",
                       "-q", "1", "-r", "--cafile", f"{folder}/server.pem"]  # fmt: skip
            subprocess.run(command, check=False, capture_output=True, timeout=PATIENCE_S)
            home.wait_log("TLS handshake error")
            equal(home.json("/varz")["mqtt"]["clients"], 0)
            run(*command, "--cert", f"{folder}/lamp.pem", "--key", f"{folder}/lamp.key", "-i", "lamp")
            wait_until(lambda: [each["authorized_user"] for each in home.json("/connz?state=closed&auth=1")["connections"]
                                if each.get("mqtt_client") == "lamp"] == ["lamp@home"])  # fmt: skip


def case_clients_of_http_and_nats_on_the_port(port, server):
    with contextlib.suppress(OSError):
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}/", timeout=PATIENCE_S)
    server.wait_log("this port is for MQTT clients")
    # A NATS client waits for the server to speak first.
    with Home("authorization { timeout: 1 }") as home:
        port = home.ready().port("MQTT clients")
        script = f'require("nats").connect({{ servers: "127.0.0.1:{port}", timeout: 60000 }}).catch(() => console.log("closed"))'
        equal(run(node_with_mqtt_js(), "-e", script, cwd=Path(__file__).parent.parent / "interop"), b"closed\n")
        home.wait_log("timed out waiting for the first packet: this port is for MQTT clients")


def case_paho(port, _server):
    python = python_with_paho()
    for version in (4, 5):
        equal(run(python, Path(__file__).with_name("paho_client.py"), port, version), b"paho/x 0\npaho/x 1\npaho/x 2\n")


def case_paho_c_by_websocket(port, server):
    """It reads only one packet from a frame. Its keep-alive is long, so that no PINGRESP helps it along."""
    retained = [f"state{number}" for number in range(5)]
    device = Device(port)
    for number, payload in enumerate(retained):
        device.publish(f"panel/{number}", payload, qos=1, retain=True)
    url = f"ws://127.0.0.1:{server.port('websocket clients')}/mqtt"
    for program, version in ("paho_cs_sub", "311"), ("paho_c_sub", "5"):
        command = ["timeout", PATIENCE_S, need(program), "-c", url, "-t", "panel/#", "-q", 1, "-k", 10 * PATIENCE_S, "-V", version]
        with subprocess.Popen([*map(str, command)], stdout=subprocess.PIPE, text=True) as panel:
            try:
                received = (line.split()[-1] for line in panel.stdout if "\t" in line)  # a tab follows the topic
                check(sorted(islice(received, len(retained))) == retained, program, "misses retained messages")
                for payload in "x" * 70_000, "fire":
                    device.publish("panel/alarm", payload, qos=1)
                    check(next(received, None) == payload, program, "misses a message of", len(payload), "bytes")
            finally:
                panel.terminate()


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
