#!/usr/bin/env python3
"""Programs and firmware that are too heavy to run here. Each case has the default settings of one of them: the version, the
flags, the will, the filters and the topics. Home Assistant uses paho, and Zigbee2MQTT and Node-RED use mqtt.js, as they do
here. Tasmota, ESP-IDF and the AWS IoT SDK have clients of their own; paho stands in for these.

    known_test.py PIPIT [CASE]
"""

import contextlib
import json
import socket
import ssl
import subprocess
import sys
import tempfile
import threading

from tests.mqtt.device import PUBACK, SUBACK, packet, text
from tests.mqtt.home import Home, payloads, run_cases
from tests.mqtt.library import mqtt_js, paho
from tests.support.server_process import PATIENCE_S, Skipped, check, equal


def port_of(home):
    return home.ready().port("MQTT clients")


def case_home_assistant_discovers_devices():
    components = ("sensor", "binary_sensor", "light", "switch", "climate", "cover", "device")
    filters = [f"homeassistant/{name}/{levels}/config" for name in components for levels in ("+", "+/+")]
    with Home() as home:
        sensor = home.device("sensor")
        for number in range(50):
            config = json.dumps({"state_topic": f"room/{number}"})
            sensor.publish(f"homeassistant/sensor/node/{number}/config", config, qos=1, retain=True)
        sensor.subscribe("homeassistant/status")
        with paho(port_of(home), "3dW1cQm0ZkS8pB7yX2vLhA", 5, will=("homeassistant/status", "offline", 0, False)) as hub:
            # Limits that would make it fall back.
            check(not [name for name in hub.connected if name == "MaximumQoS" or name.endswith("Available")], hub.connected)
            for number, name in enumerate(filters, 1):
                equal(hub.subscribe(name, identifier=number), [0])
            found = hub.take(50)
            equal({(message.retain, message.properties) for message in found}, {(True, ((0x0B, 2),))})
            states = [json.loads(message.payload)["state_topic"] for message in found]
            equal(hub.subscribe(*states, *[f"other/{number}" for number in range(450)]), [0] * 500)
            hub.publish("homeassistant/status", "online")
            equal(payloads(sensor.take(1)), [b"online"])
            sensor.publish("room/7", "21.5")
            equal(payloads(hub.take(1)), [b"21.5"])
        equal(payloads(sensor.take(1)), [b"offline"])


def case_zigbee2mqtt_with_blanks_in_names():
    devices = json.dumps([{"friendly_name": f"Living room lamp {number}", "definition": "x" * 4000} for number in range(100)])
    will = ("zigbee2mqtt/bridge/state", '{"state":"offline"}', 1, True)
    for version in (4, 5):
        with Home() as home:
            hub = home.device()
            with mqtt_js(port_of(home), "", version, will=will, properties={"maximumPacketSize": 1 << 20}) as bridge:
                bridge.publish("zigbee2mqtt/bridge/devices", devices, retain=True)
                bridge.publish("zigbee2mqtt/Living room lamp 1", '{"state":"ON"}', retain=True, expiry_s=3600)
                equal(bridge.subscribe("zigbee2mqtt/#"), [0])
                equal(len(bridge.take(2)), 2)
                hub.subscribe("zigbee2mqtt/Living room lamp 1", "zigbee2mqtt/bridge/+")
                equal(payloads(hub.take(2)), [b'{"state":"ON"}', devices.encode()])
                hub.publish("zigbee2mqtt/Living room lamp 1/set", "OFF")
                equal(bridge.next().topic, "zigbee2mqtt/Living room lamp 1/set")
            equal(payloads(hub.take(1)), [will[1].encode()])


def case_node_red_subscribes_with_qos_2():
    with Home() as home, mqtt_js(port_of(home), "nodered_0123456789abcdef") as flow:
        equal(flow.subscribe("sensors/#", qos=2), [2])
        for qos in (0, 1, 2):
            home.device().publish("sensors/a", "x", qos=qos)
            equal(flow.next().qos, qos)


def tasmota(port):
    will = ("tele/tasmota_A1B2C3/LWT", "Offline", 1, True)
    with paho(port, "DVES_A1B2C3", keep_alive=30, will=will, user="DVES_USER", password="DVES_PASS") as plug:
        plug.publish(will[0], "Online", retain=True)
        plug.publish("cmnd/tasmota_A1B2C3/POWER", "")
        for name in ("tasmota_A1B2C3", "tasmotas", "DVES_A1B2C3_fb"):
            equal(plug.subscribe(f"cmnd/{name}/#"), [0])
        plug.publish("cmnd/tasmotas/POWER", "x" * 900)
        equal(len(plug.next().payload), 900)


def esp_idf(port):
    with paho(port, "ESP32_a1B2c3", keep_alive=120) as board:
        equal(board.subscribe("/topic/qos1", qos=1), [1])
        board.publish("/topic/qos1", "x" * 3000, qos=1)
        equal(len(board.next().payload), 3000)


def esp_idf_in_pieces(home, **more):
    """It writes a long message in pieces of the size of its buffer."""
    board = home.device("ESP32_a1B2c3", keep_alive=120, **more)
    board.send(packet(0x82, b"\xa3\x17" + text("/topic/qos1") + b"\1"))
    equal(board.expect(SUBACK), b"\xa3\x17\1")
    long = packet(0x32, text("/topic/qos1") + b"\x51\x0e" + b"x" * 3000)
    for at in range(0, len(long), 1024):
        board.send(long[at : at + 1024])
    equal(board.expect(PUBACK), b"\x51\x0e")
    equal(len(board.next().payload), 3000)


@contextlib.contextmanager
def short_records(port):
    """A port for one client, which reaches `port` by TLS 1.2 with records of 1,024 bytes. Python cannot ask for these. The
    client of OpenSSL ends the connection if it gets a longer one.
    """

    def carry():
        command = ["openssl", "s_client", "-quiet", "-tls1_2", "-maxfraglen", "1024", "-connect", f"127.0.0.1:{port}"]
        with contextlib.suppress(OSError), door.accept()[0] as line:
            tunnels.append(subprocess.Popen(command, stdin=line, stdout=line, stderr=subprocess.DEVNULL))

    with socket.create_server(("127.0.0.1", 0)) as door:
        door.settimeout(PATIENCE_S)
        tunnels, carrier = [], threading.Thread(target=carry)
        carrier.start()
        try:
            yield door.getsockname()[1]
        finally:
            door.shutdown(socket.SHUT_RDWR)
            carrier.join()
            for tunnel in tunnels:
                tunnel.kill()
                tunnel.wait()


def case_tasmota_and_esp_idf():
    with Home() as home:
        esp_idf_in_pieces(home)
        tasmota(port_of(home))
        esp_idf(port_of(home))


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
            esp_idf_in_pieces(home, wrap=lambda line: trust.wrap_socket(line, server_hostname="localhost"))
            for firmware in (tasmota, esp_idf):
                with short_records(port_of(home)) as port:
                    firmware(port)


def case_the_aws_sdk_names_itself_as_the_user():
    users = "authorization { users: [{user: things, password: x}] }"
    for mqtt, top in (("", ""), ("no_auth_user: things", users)):
        with Home(mqtt, top) as home, paho(port_of(home), "", 5, 1200, user="?SDK=PythonV2&Version=1.22.0") as thing:
            check(thing.connected["AssignedClientIdentifier"])
            equal(thing.subscribe("test/topic", qos=1), [1])
            thing.publish("test/topic", "Hello", qos=1)
            equal(payloads(thing.take(1)), [b"Hello"])


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
