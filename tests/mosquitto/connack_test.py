#!/usr/bin/env python3
"""What CONNACK announces is what the server does.

connack_test.py PIPIT [CASE]
"""

import sys

from tests.mqtt.device import Message, block, packet, text
from tests.mqtt.home import MEMORY, Home, run_cases
from tests.support.server_process import equal

SESSION_EXPIRY, MAXIMUM_QOS, MAXIMUM_PACKET_SIZE = 0x11, 0x24, 0x27


def case_the_largest_packet_has_the_largest_payload():
    for max_payload in (123, 124, 1000):
        with Home(top=f"max_payload: {max_payload}", store=MEMORY) as home:
            lamp = home.device(version=5)
            lamp.subscribe("a")
            largest = packet(0x30, text("a") + block([]) + bytes(max_payload))
            equal(dict(lamp.connected)[MAXIMUM_PACKET_SIZE], len(largest))
            lamp.send(largest)
            equal(len(lamp.next().payload), max_payload)


def case_no_size_is_announced_that_mqtt_cannot_express():
    with Home(top="max_payload: 300MB, max_pending: 600MB, memory_limit: -1", store=MEMORY) as home:
        equal(dict(home.device(version=5).connected).get(MAXIMUM_PACKET_SIZE), None)


def case_maximum_qos_is_announced_and_holds_for_wills():
    with Home("reject_qos2_publish: false", store=MEMORY) as home:
        equal(dict(home.device(version=5).connected).get(MAXIMUM_QOS), None)
        home.reload("publish: false", "publish: true")
        equal(dict(home.device(version=5, will=Message("a", b"", 1)).connected)[MAXIMUM_QOS], 1)
        home.device(version=5, will=Message("a", b"", 2), expect=0x9B)


def case_a_shortened_session_is_announced():
    with Home('consumer_inactive_threshold: "10m"', store=MEMORY) as home:
        for wanted, announced in ((600, None), (601, 600)):
            lamp = home.device(version=5, properties=[(SESSION_EXPIRY, wanted)])
            equal(dict(lamp.connected).get(SESSION_EXPIRY), announced)


def case_no_local_on_a_shared_subscription_is_a_protocol_error():
    with Home(store=MEMORY) as home:
        lamp = home.device(version=5)
        lamp.ask_to_subscribe("$share/g/a", options=4)
        first, body = lamp.read()
        equal((first, body[0]), (0xE0, 0x82))


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
