"""paho where a test decides when it reads and writes: requests in a row, single bytes, answers that get lost. Only
paho_test.py runs this, because it finds an interpreter with paho.

    paho_test.py PIPIT stepwise [CASE]
"""

import contextlib
import socket
import sys
import tempfile
import threading
from pathlib import Path

from tests.mqtt.export_test import back_up, export, restore
from tests.mqtt.home import Home, payloads, run_cases
from tests.mqtt.paho_device import PahoDevice
from tests.support.server_process import PATIENCE_S, Skipped, beside_genuine, check, equal, wait_until


def case_subscribe_publish_and_unsubscribe_in_a_row():
    with Home() as home:
        for version in (4, 5):
            for device in (home.device(version=version), home.keeper(f"lamp {version}", version)):
                with device.in_one_write():
                    asked = [device.ask_to_subscribe("row"), device.publish("row", "x", qos=1, wait=False),
                             device.ask_to_unsubscribe("row")]  # fmt: skip
                equal(device.answered(len(asked)), asked)
                equal(payloads(device.waiting()), [b"x"])


@contextlib.contextmanager
def byte_by_byte(port):
    """A port for one client, which passes on each byte by a write of its own."""

    def carry(source, target):
        with contextlib.suppress(OSError):
            while byte := source.recv(1):
                target.sendall(byte)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    with socket.create_server(("127.0.0.1", 0)) as door:
        door.settimeout(PATIENCE_S)
        device = PahoDevice(door.getsockname()[1], expect=None)
        with door.accept()[0] as near, socket.create_connection(("127.0.0.1", port)) as far:
            far.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threads = [threading.Thread(target=carry, args=ends) for ends in ((near, far), (far, near))]
            for thread in threads:
                thread.start()
            try:
                equal(device.connack(), (False, 0))
                yield device
            finally:
                device.close()
                for thread in threads:
                    thread.join()


def case_byte_by_byte_and_all_at_once():
    numbers = [b"%d" % number for number in range(100)]
    with Home("authorization { timeout: 60 }") as home, byte_by_byte(home.ready().port("MQTT clients")) as slow:
        for topic, device in (("slow", slow), ("fast", home.device())):
            device.subscribe(topic)
            with device.in_one_write():
                for number in numbers:
                    device.publish(topic, number)
            equal(payloads(device.take(100)), numbers)


def case_a_payload_of_the_limit_and_one_above():
    with Home() as home:
        for version in (4, 5):
            device = home.device(version=version)
            device.subscribe("large")
            device.publish("large", b"1" * 2**20, qos=1)
            equal(len(device.next().payload), 2**20)
            device.publish("large", b"1" * (2**20 + 1))
            equal(device.read(), None)
        home.wait_log('a payload of 1048577 bytes on "large": max_payload is 1048576', 2)
        wait_until(lambda: [each["reason"] for each in home.json("/connz?state=closed")["connections"]]
                   == ["Maximum Message Payload Exceeded"] * 2)  # fmt: skip


def case_publish_and_pubrel_again_after_lost_answers():
    with Home('ack_wait: "1h"') as home:
        lamp, hub = home.keeper("lamp"), home.keeper("hub")
        lamp.subscribe("x", qos=2)
        hub.publish("x", "once", qos=2, wait=False)
        for answer in (0x50, 0x70):  # PUBREC, PUBCOMP
            hub.lose(answer)
        equal(len(hub.answered(1)), 1)
        hub.publish("x", "next", qos=2)
        equal(payloads(lamp.take(2)), [b"once", b"next"])


def case_a_lost_message_comes_again_with_its_packet_id():
    with Home('ack_wait: "1h"') as home:
        lamp = home.keeper("lamp")
        lamp.subscribe("x", qos=1)
        home.device().publish("x", "", qos=1)
        lost = lamp.lose(0x32)
        message = lamp.next()
        equal((message.duplicate, message.packet_id.to_bytes(2, "big")), (True, lost[-2:]))


def case_a_session_goes_on_at_a_nats_server():
    genuine = beside_genuine(sys.argv[1], 15)[1:]
    if not genuine:
        raise Skipped("needs a nats-server from 2.15 on")
    with Home() as home, Home(binary=genuine[0], top="server_name: next") as other, tempfile.TemporaryDirectory() as folder:
        lamp, hub = home.keeper("lamp"), home.device()
        lamp.subscribe("in/+", qos=1)
        lamp.goodbye()
        hub.publish("in/x", "old", qos=1)
        back_up(home, Path(folder))
        equal(export(folder).returncode, 0)
        restore(other, Path(folder))
        lamp = other.keeper("lamp")
        check(lamp.session_present)
        other.device().publish("in/x", "new", qos=1)
        equal(payloads(lamp.take(2)), [b"old", b"new"])


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
