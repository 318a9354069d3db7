#!/usr/bin/env python3
"""Proves that a start completes the copies that 0.6.0 owed to MQTT sessions, and keeps the MQTT settings of streams.

In store-2-copies, only notes in the internal stream `copies` record these messages; just the first one is already
queued. COMMANDS is a mirror with `pipit.mqtt_deliver`. READINGS has `pipit.mqtt_ack` and room for one more message,
which a sensor has published with QoS 2, but not released.

    copies_store_test.py PIPIT
"""

from typing import NamedTuple

from tests.mqtt.device import Device
from tests.released.devices import NEW, received_before_new, resumed
from tests.released.promises import (
    ask,
    await_payloads,
    describe,
    expected_of,
    holds,
    running,
    unpacked,
    without_version,
)
from tests.support.nats_client import NatsClient
from tests.support.server_process import equal, tap

STORE = "store-2-copies"
CONFIG = 'server_name: van, mqtt { listen: "127.0.0.1:-1" }'
UNRELEASED_PACKET_ID = 2
QUOTA_EXCEEDED = 0x97


class Copy(NamedTuple):
    topic: str
    payload: str
    qos: int


BEFORE_LATE = [Copy("doors/1", "queued", 1), Copy("doors/1", "routed", 1)]
# "member" has a shared subscription to doors/+. "late" subscribed after the first five messages.
OWED = {
    "van": [*BEFORE_LATE, Copy("count/visits", "", 1), Copy("commands/door", "mirrored", 1),
            Copy("commands/door", "by a device", 2), Copy("doors/2", "assumed", 1), Copy("doors/3", "by a link", 1),
            Copy("commands/lamp", "assumed", 1)],
    "member": [*BEFORE_LATE, Copy("doors/2", "assumed", 1)],
    "late": [Copy("doors/2", "assumed", 1), Copy("doors/3", "by a link", 1), Copy("commands/lamp", "assumed", 1)],
}


def by_stream(copies: list[Copy]) -> list[Copy]:
    """Copies keep their order only within a stream. Each stream has its own first topic level."""
    return sorted(copies, key=lambda copy: copy.topic.partition("/")[0])


def check_sessions(port: int, client: NatsClient, owed: dict[str, list[Copy]]) -> None:
    """One new message goes through the mirror, and another one marks the end of each queue."""
    last = Copy("commands/door", "last", 1)
    ask(client, "orders.van.door", last.payload.encode())
    for name in OWED:
        device = resumed(port, name, 4)
        expected = owed.get(name, []) + ([] if name == "member" else [last])
        received = [device.next(acknowledge=False) for _ in expected]
        equal((name, by_stream([Copy(each.topic, each.payload.decode(), each.qos) for each in received])),
              (name, by_stream(expected)))
        for message in received:
            device.acknowledge(message)
        equal(device.waiting(), [])
        device.goodbye()
    ask(client, "doors.4", NEW.encode())
    for name in OWED:
        equal((name, received_before_new(resumed(port, name, 4))), (name, []))


def check_readings(port: int, client: NatsClient) -> None:
    sensor = resumed(port, "sensor", 4)
    sensor.release(UNRELEASED_PACKET_ID)
    sensor.goodbye()
    await_payloads(client, "READINGS", ["stored", "unreleased"])
    other = Device(port, "other", 5)
    equal(other.publish("readings/heat", "one too many", qos=1), QUOTA_EXCEEDED)
    other.goodbye()


def copies_arrive_once() -> None:
    streams = {name: stream | {"config": without_version(stream["config"])}
               for name, stream in expected_of(STORE)["streams"].items()}
    with unpacked(STORE) as folder:
        for is_first_start in (True, False):
            with running(folder, CONFIG) as server, NatsClient(server.port()) as client:
                if is_first_start:
                    holds(streams, describe(client))
                check_sessions(server.port("MQTT clients"), client, OWED if is_first_start else {})
                check_readings(server.port("MQTT clients"), client)


if __name__ == "__main__":
    tap([("noted copies arrive once, and streams keep their MQTT settings", copies_arrive_once)])
