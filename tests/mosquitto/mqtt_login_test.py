#!/usr/bin/env python3
"""The key `mqtt_login`, beside the other logins, ports and accounts. generated_test.py compares it with Mosquitto.

mqtt_login_test.py PIPIT [CASE]
"""

import json
import socket
import subprocess
import sys

from tests.admission import certificates
from tests.mqtt.device import Device, Message
from tests.mqtt.home import MEMORY, Home, run_cases
from tests.support.nats_client import NatsClient
from tests.support.server_process import (
    PATIENCE_S,
    Client,
    ServerProcess,
    WebSocket,
    check,
    equal,
)

REFUSED = 0x87
USERS = "authorization { users: [ { user: backend, password: secret } ] }\n"
UNCHECKED = """mqtt_login { name: unchecked, default_permissions { publish: "own.{{name()}}" }
                            users: [ { user: lamp, permissions { publish: "light" } } ] }"""


def writable(device):
    return [topic for topic in ("light", "own/lamp", "own/backend", "other") if device.publish(topic, qos=1) != REFUSED]


def websocket(port, **more):
    return WebSocket(port, ["Sec-WebSocket-Protocol: mqtt"], path="/mqtt", **more)


def case_unchecked_names_hold_on_their_port_only():
    more = 'websocket { listen: 127.0.0.1:-1, no_tls: true }\nlisteners: [ { protocol: mqtt, listen: "127.0.0.1:-1" } ]'
    with Home(UNCHECKED, USERS + more, MEMORY) as home:
        equal(writable(home.device(version=5, user="lamp", password="any")), ["light"])
        equal(writable(home.device(version=5, user="backend", password="secret")), ["own/backend"])
        home.device(version=5, expect=REFUSED)
        for port in (home.port("mqtt connections"), websocket(home.port("websocket clients"))):
            Device(port, version=5, user="lamp", expect=REFUSED)
        equal(Client(home.port(), user="lamp").line(), "-ERR 'Authorization Violation'")


def case_no_name_gives_no_more_rights_on_a_server_without_logins():
    for top in ("#USERS", "accounts { $SYS { users: [ { user: sys, password: x } ] } }\n#USERS"):
        with Home(UNCHECKED.replace('"own.{{name()}}"', '["own.{{name()}}", "other"]'), top, MEMORY) as home:
            nameless = home.device(version=5)
            equal(writable(nameless), ["other"])
            home.reload("#USERS", USERS)
            while nameless.read():
                pass
            home.device(version=5, expect=REFUSED)


def case_an_unchecked_name_is_no_identity():
    with Home("sender_header: true, mqtt_login { name: unchecked }", USERS, MEMORY) as home:
        backend = NatsClient(home.ready().port(), user="backend", **{"pass": "secret"})
        backend.subscribe("x")
        backend.flush()
        home.device(user="backend").publish("x")
        check(b"Pipit-User" not in backend.next().headers)


def case_an_unchecked_name_uses_up_no_rate_of_others():
    with Home("mqtt_login { name: unchecked }", "max_msgs_per_second: 5", MEMORY) as home:
        for _ in range(20):
            home.device(user="preset").publish("x", qos=1)
        equal(home.json("/varz")["limits_met"]["publish_rate"], 0)


def case_certificates_name_the_clients_of_a_websocket_in_an_account():
    tls = json.dumps({**certificates.server_tls(), "verify": True})
    top = f"""accounts {{ HOME {{ users: [ {{ user: backend, password: secret }} ] }} }}
        listeners: [ {{ protocol: websocket, listen: "127.0.0.1:-1", tls: {tls}, sender_header: true
                        mqtt_login {{ name: subject, account: HOME }} }} ]"""
    with Home(top=top, store=MEMORY) as home, NatsClient(home.ready().port(), user="backend", **{"pass": "secret"}) as backend:
        backend.subscribe("x")
        backend.flush()
        Device(websocket(home.port("websocket connections"), tls=certificates.client_tls("lamp"))).publish("x")
        check(b"Pipit-User: certificate#CN=lamp\r\n" in backend.next().headers)


def case_a_subject_with_an_overlong_type_is_no_name():
    for size, answer in ((64, 0), (65, REFUSED)):
        # Only a configuration of openssl can name an unknown type; "0." is a counter. The certificate is its own authority.
        base = certificates.files(f"type{size}")
        settings = f"[req]\nprompt = no\ndistinguished_name = dn\n[dn]\nCN = lamp\n0.1.2{'.3' * (size - 1)} = x\n"
        base.with_suffix(".cnf").write_text(settings)
        subprocess.run(["openssl", "req", "-x509", "-config", f"{base}.cnf", "-key", f"{base}.key", "-out", f"{base}.pem"], check=True)
        tls = json.dumps({**certificates.server_tls(), "ca_file": f"{base}.pem", "verify": True})
        with Home(f"tls: {tls}, mqtt_login {{ name: subject }}", store=MEMORY) as home:
            line = socket.create_connection(("127.0.0.1", home.ready().port("MQTT clients")), PATIENCE_S)
            Device(certificates.client_tls(base.name).wrap_socket(line, server_hostname="localhost"), version=5, expect=answer)


def case_a_reload_disconnects_the_names_whose_permissions_change():
    with Home(UNCHECKED, USERS, MEMORY) as home:
        watcher = home.device(version=5, user="backend", will=Message("own/backend", b"gone"))
        watcher.subscribe("#")
        lamp = home.device(version=5, user="lamp", will=Message("light", b"gone"))
        home.reload('publish: "light"', 'publish: "other"')
        while lamp.read():
            pass
        lamp = home.device(version=5, user="lamp")
        equal(writable(lamp), ["other"])
        equal(watcher.next().topic, "other")
        lamp.subscribe("own/backend")
        watcher.close()
        equal(lamp.next().payload, b"gone")
        home.reload(UNCHECKED.replace("light", "other"), "")
        while lamp.read():
            pass
        home.device(version=5, user="lamp", expect=REFUSED)
        backend = home.device(version=5, user="backend", password="secret")
        home.reload("mqtt {", "mqtt { " + UNCHECKED + "\n")
        while backend.read():
            pass


def case_what_cannot_work_is_refused():
    for text, words in (
        ("mqtt { port: 1883, mqtt_login { name: anybody } }", "needs a name: password, unchecked, common_name or subject"),
        ("mqtt { port: 1883, mqtt_login { name: subject } }", "`verify: true`"),
        ("mqtt { port: 1883, mqtt_login { name: password } }", "needs users in `authorization`"),
        (USERS + "mqtt { port: 1883, mqtt_login { name: password, default_permissions { publish: a } } }", "belong in"),
        ("mqtt { port: 1883, mqtt_login { name: unchecked, account: A } }", 'there is no account "A"'),
        ("mqtt { port: 1883, mqtt_login { name: unchecked, users: [ { user: a, password: b } ] } }", "belong in"),
        ("mqtt { mqtt_login { name: unchecked } }", "applies only to the port in the same block"),
        ("listeners: [ { protocol: nats, listen: 4223, mqtt_login { name: unchecked } } ]", "must be for MQTT"),
    ):
        with ServerProcess(sys.argv[1], text, ["-t"]) as checked:
            status, log = checked.end()
        check(status == 1 and words in log and "server.conf:" in log, text, log)


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
