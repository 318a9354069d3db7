#!/usr/bin/env python3
"""QoS 2 messages complete, even if a client sends more of them at once than the store has room for.

    qos2_burst_test.py PIPIT [CASE]
"""

import signal
import sys
from concurrent.futures import ThreadPoolExecutor

from tests.mqtt.device import PUBCOMP, PUBREC, Device, packet, text
from tests.mqtt.home import STORE, Home, payloads, run_cases
from tests.support.server_process import check, equal

SMALL = STORE.replace("1G", "200K")
ACCOUNT = "no_auth_user: a, accounts { A { jetstream { max_file: 200K }, users: [ { user: a, password: a } ] } }"


def image(number: int) -> bytes:
    return b"%2000d" % number


def send_images(camera: Device, numbers: range, topic: str = "images") -> None:
    no_properties = b"\0" * (camera.version == 5)
    camera.send(b"".join(packet(0x34, text(topic) + number.to_bytes(2, "big") + no_properties + image(number))
                         for number in numbers))


def complete(camera: Device, count: int) -> None:
    """Answers each PUBREC, until that many messages have their PUBCOMP."""
    while count > 0:
        first, body = camera.read()
        equal(body[2:3] < b"\x80", True)
        if first >> 4 == PUBREC:
            camera.send(packet(0x62, body[:2]))
        else:
            equal(first >> 4, PUBCOMP)
            count -= 1


def check_burst(home: Home, version: int, numbers: range) -> None:
    reader, camera = home.keeper("reader"), home.keeper("camera", version)
    reader.subscribe("images", qos=1)
    with ThreadPoolExecutor() as pool:
        got = pool.submit(reader.take, len(numbers))
        send_images(camera, numbers)
        complete(camera, len(numbers))
        equal(sorted(payloads(got.result())), [image(number) for number in numbers])
    equal(home.stored("$MQTT_qos2in"), 0)


def case_a_burst_is_larger_than_the_store() -> None:
    with Home(store=SMALL) as home:
        check_burst(home, 4, range(1, 1201))  # more than the writes for which reading pauses


def case_a_burst_is_larger_than_the_limit_of_the_account() -> None:
    with Home(top=ACCOUNT) as home:
        check_burst(home, 4, range(1, 201))


def case_a_burst_that_fits_is_no_error_and_shortens_no_queue() -> None:
    with Home(store=SMALL) as home:
        sleeper, camera = home.keeper("sleeper"), home.keeper("camera", 5)
        sleeper.subscribe("news", qos=1)
        sleeper.goodbye()
        for number in range(55):
            camera.publish("news", image(number), qos=1)
        send_images(camera, range(1, 36))
        complete(camera, 35)
        equal(len(home.keeper("sleeper").take(55)), 55)


def case_messages_without_pubrel_leave_room_for_other_streams() -> None:
    with Home(store=SMALL) as home, home.program() as program:
        home.api("STREAM.CREATE.OTHER", {"name": "OTHER", "subjects": ["other"]})
        camera = home.keeper("camera")
        send_images(camera, range(1, 201))
        camera.send(packet(0x32, text("after") + b"\1\0"))
        while camera.read()[0] >> 4 == PUBREC:
            pass
        check(b"error" not in program.request("other", b"x" * 4000).data)


def case_a_store_that_the_messages_have_filled_recovers() -> None:
    with Home() as home:
        home.keeper("reader").subscribe("images", "states", qos=1)
        home.api("STREAM.CREATE.T", {"name": "T", "subjects": ["images"], "metadata": {"pipit.mqtt_ack": "true"}})
        camera, numbers = home.keeper("camera"), range(1, 121)
        send_images(camera, numbers[:10])
        send_images(camera, numbers[10:], "states")
        for _ in numbers:
            camera.expect(PUBREC)
        home.config.write_text(home.config.read_text().replace(STORE.partition("max_mem")[2], SMALL.partition("max_mem")[2]))
        home.restart(signal.SIGTERM)
        reader, camera = home.keeper("reader"), home.keeper("camera")
        with ThreadPoolExecutor() as pool:
            got = pool.submit(reader.take, len(numbers))
            camera.send(b"".join(packet(0x62, number.to_bytes(2, "big")) for number in numbers))
            complete(camera, len(numbers))
            equal(sorted(payloads(got.result())), [image(number) for number in numbers])
        equal([home.stored("$MQTT_qos2in"), home.stored("T")], [0, 10])


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
