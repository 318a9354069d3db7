#!/usr/bin/env python3
"""A bridge of Mosquitto connects to Pipit.

bridge_test.py PIPIT [CASE]
"""

import signal
import sys

from tests.mosquitto.mosquitto import Mosquitto, unix_socket
from tests.mqtt.device import Device, Message
from tests.mqtt.home import MEMORY, Home, run_cases
from tests.support.server_process import equal, wait_until

STATE = "$SYS/broker/connection/edge.1/state"


def bridge_works(settings):
    with Home() as home:
        hub = home.device()
        hub.subscribe("$SYS/broker/connection/#", "home/#", qos=1)
        with Mosquitto(f"listener 0 @DIR@/socket\nallow_anonymous true\nconnection up\nremote_clientid edge.1\n"
                       f"address 127.0.0.1:{home.port('MQTT clients')}\ntopic home/# both 1\n{settings}") as edge:  # fmt: skip
            lamp = Device(unix_socket(edge.running().folder / "socket"))
            lamp.subscribe("home/#", qos=1)
            equal(hub.next()[:2], (STATE, b"1"))
            wait_until(lambda: home.json("/connz?mqtt_client=edge.1")["connections"][0]["subscriptions"] == 2)
            for qos in (0, 1):
                lamp.publish("home/lamp", "on", qos=qos)
                equal(hub.next().topic, "home/lamp")
                hub.publish("home/switch", "kept", qos=qos, retain=True)
                equal(hub.next().topic, "home/switch")
                equal([each.topic for each in lamp.take(2)], ["home/lamp", "home/switch"])  # no echo between them
            lamp.subscribe("home/switch")
            equal(lamp.next()[:4], ("home/switch", b"kept", 0, True))
            edge.stop(signal.SIGKILL)
        equal(hub.next()[:2], (STATE, b"0"))


def case_a_bridge_with_default_settings():
    bridge_works("")


def case_a_bridge_of_version_3_1():
    bridge_works("bridge_protocol_version mqttv31\n")


def case_a_bridge_of_version_5():
    bridge_works("bridge_protocol_version mqttv50\n")


def case_a_bridge_may_share_a_subscription():
    with Home(store=MEMORY) as home:
        equal(home.device(version=0x84).subscribe("$share/g/a"), [0])


def case_only_the_own_state_may_be_published():
    with Home(store=MEMORY) as home:
        home.device("other", 5, will=Message(STATE, b"0"), expect=0x90)
        equal(home.device("other", 5).publish(STATE, qos=1), 0x87)
        equal(home.device("edge.1", 5).publish("$SYS/broker/uptime", qos=1), 0x87)


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
