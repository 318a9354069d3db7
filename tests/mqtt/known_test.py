#!/usr/bin/env python3
"""Programs and firmware that are too heavy to run here. Each case plays the kinds of packets that one of them sends with its
default settings: the version, the flags, the will, the filters and the topics. They are not recordings.

    known_test.py PIPIT [CASE]
"""

import json
import socket
import ssl
import subprocess
import sys
import tempfile

from tests.mqtt.device import PUBACK, SUBACK, Message, packet, text
from tests.mqtt.home import Home, payloads, run_cases
from tests.support.server_process import Skipped, check, equal


def case_home_assistant_discovers_devices():
    components = ("sensor", "binary_sensor", "light", "switch", "climate", "cover", "device")
    filters = [f"homeassistant/{name}/{levels}/config" for name in components for levels in ("+", "+/+")]
    with Home() as home:
        sensor = home.device("sensor")
        for number in range(50):
            config = json.dumps({"state_topic": f"room/{number}"})
            sensor.publish(f"homeassistant/sensor/node/{number}/config", config, qos=1, retain=True)
        sensor.subscribe("homeassistant/status")
        hub = home.device("3dW1cQm0ZkS8pB7yX2vLhA", 5, keep_alive=60, will=Message("homeassistant/status", b"offline"))
        # Limits that would make it fall back: the highest QoS, and whether retain, wildcards, identifiers and sharing work.
        check(not {0x24, 0x25, 0x28, 0x29, 0x2A} & set(dict(hub.connected)), hub.connected)
        for number, name in enumerate(filters, 1):
            equal(hub.subscribe(name, properties=[(0x0B, number)]), [0])
        found = hub.take(50)
        equal({(message.retain, message.properties) for message in found}, {(True, ((0x0B, 2),))})
        equal(hub.subscribe(*[json.loads(message.payload)["state_topic"] for message in found]), [0] * 50)
        hub.publish("homeassistant/status", "online")
        equal(payloads(sensor.take(1)), [b"online"])
        sensor.publish("room/7", "21.5")
        equal(payloads(hub.take(1)), [b"21.5"])
        hub.close()
        equal(payloads(sensor.take(1)), [b"offline"])


def case_zigbee2mqtt_with_blanks_in_names():
    devices = json.dumps([{"friendly_name": f"Living room lamp {number}", "definition": "x" * 4000} for number in range(100)])
    for version in (4, 5):
        with Home() as home:
            will = Message("zigbee2mqtt/bridge/state", b'{"state":"offline"}', 1, True)
            bridge, hub = home.device("mqttjs_1a2b3c4d", version, keep_alive=60, will=will), home.device()
            bridge.publish("zigbee2mqtt/bridge/devices", devices, retain=True)
            bridge.publish("zigbee2mqtt/Living room lamp 1", '{"state":"ON"}', retain=True, properties=[(2, 3600)])
            bridge.subscribe("zigbee2mqtt/#")
            equal(len(bridge.take(2)), 2)
            hub.subscribe("zigbee2mqtt/Living room lamp 1", "zigbee2mqtt/bridge/+")
            equal(payloads(hub.take(2)), [b'{"state":"ON"}', devices.encode()])
            hub.publish("zigbee2mqtt/Living room lamp 1/set", "OFF")
            equal(bridge.next().topic, "zigbee2mqtt/Living room lamp 1/set")
            bridge.close()
            equal(payloads(hub.take(1)), [will.payload])


def case_node_red_subscribes_with_qos_2():
    with Home() as home:
        flow = home.device("nodered_0123456789abcdef", keep_alive=60)
        equal(flow.subscribe("sensors/#", qos=2), [2])
        for qos in (0, 1, 2):
            home.device().publish("sensors/a", "x", qos=qos)
            equal(flow.next().qos, qos)


def tasmota(home, **more):
    will = Message("tele/tasmota_A1B2C3/LWT", b"Offline", 1, True)
    plug = home.device("DVES_A1B2C3", keep_alive=30, will=will, user="DVES_USER", password="DVES_PASS", **more)
    plug.publish(will.topic, "Online", retain=True)
    plug.publish("cmnd/tasmota_A1B2C3/POWER", "")
    for name in ("tasmota_A1B2C3", "tasmotas", "DVES_A1B2C3_fb"):
        equal(plug.subscribe(f"cmnd/{name}/#"), [0])
    plug.publish("cmnd/tasmotas/POWER", "x" * 900)
    equal(len(plug.next().payload), 900)


def esp_idf(home, **more):
    """It writes a long message in pieces of the size of its buffer."""
    board = home.device("ESP32_a1B2c3", keep_alive=120, **more)
    board.send(packet(0x82, b"\xa3\x17" + text("/topic/qos1") + b"\1"))
    equal(board.expect(SUBACK), b"\xa3\x17\1")
    long = packet(0x32, text("/topic/qos1") + b"\x51\x0e" + b"x" * 3000)
    for at in range(0, len(long), 1024):
        board.send(long[at : at + 1024])
    equal(board.expect(PUBACK), b"\x51\x0e")
    equal(len(board.next().payload), 3000)


def case_tasmota_and_esp_idf():
    with Home() as home:
        tasmota(home)
        esp_idf(home)


def case_tasmota_and_esp_idf_with_tls_1_2_and_small_records():
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=localhost",
                        "-keyout", f"{folder}/key", "-out", f"{folder}/pem"], check=True, capture_output=True)  # fmt: skip
        with Home(f'tls {{ cert_file: "{folder}/pem", key_file: "{folder}/key", timeout: 60 }}') as home:
            if "left out" in home.wait_log("Server is ready|left out")[0]:
                raise Skipped("TLS is left out of this build")
            trust = ssl.create_default_context(cafile=f"{folder}/pem")
            trust.maximum_version = ssl.TLSVersion.TLSv1_2
            trust.set_ciphers("ECDHE-RSA-AES128-GCM-SHA256")
            for firmware in (tasmota, esp_idf):
                firmware(home, wrap=lambda line: trust.wrap_socket(line, server_hostname="localhost"))
            # Python cannot ask for short records. This client ends the connection if it gets a longer one.
            near, far = socket.socketpair()
            command = ["openssl", "s_client", "-quiet", "-tls1_2", "-maxfraglen", "1024", "-connect"]
            with subprocess.Popen([*command, f"127.0.0.1:{home.port('MQTT clients')}"], stdin=far, stdout=far,
                                  stderr=subprocess.DEVNULL) as tunnel:  # fmt: skip
                far.close()
                try:
                    near.settimeout(60)
                    esp_idf(home, wrap=lambda line: line.close() or near)
                finally:
                    tunnel.kill()


def case_the_aws_sdk_names_itself_as_the_user():
    users = "authorization { users: [{user: things, password: x}] }"
    for mqtt, top in (("", ""), ("no_auth_user: things", users)):
        with Home(mqtt, top) as home:
            thing = home.device("", 5, keep_alive=1200, user="?SDK=PythonV2&Version=1.22.0")
            check(dict(thing.connected)[0x12])
            equal(thing.subscribe("test/topic", qos=1), [1])
            equal(thing.publish("test/topic", "Hello", qos=1), 0)
            equal(payloads(thing.take(1)), [b"Hello"])


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
