"""MQTT clients that return to the sessions of a released store."""

from typing import Any

from tests.mqtt.device import PINGRESP, PUBLISH, PUBREL, Device, Message, packet
from tests.support.server_process import check, equal

SESSION_EXPIRY, SUBSCRIPTION_ID, USER_PROPERTY = 0x11, 0x0B, 0x26
TEXT_PROPERTIES = {0x03: "content_type", 0x08: "response_topic", 0x09: "correlation"}
NEW = "published after the start"


def described(message: Message) -> dict[str, Any]:
    """As in store-1-edge.json."""
    fields: dict[str, Any] = {"topic": message.topic, "qos": message.qos, "payload": message.payload.decode("latin-1")}
    for name, value in message.properties:
        if name == USER_PROPERTY:
            fields.setdefault("user", []).append(list(value))
        elif name == SUBSCRIPTION_ID:
            fields["subscription"] = value
        else:
            fields[TEXT_PROPERTIES[name]] = value.decode()
    if message.retain:
        fields["retain"] = True
    if message.duplicate:
        fields["again"] = message.packet_id
    return fields


def received_before_new(device: Device) -> list[dict[str, Any]]:
    """Acknowledges all messages up to the one with the payload NEW, and returns the others."""
    received: list[dict[str, Any]] = []
    unreleased: set[bytes] = set()
    has_new = False
    while not has_new or unreleased:
        first, body = device.read()
        if first >> 4 == PUBREL:
            if body[:2] not in unreleased:
                received.append({"release": int.from_bytes(body[:2], "big")})
            unreleased.discard(body[:2])
            device.send(packet(0x70, body[:2]))
            continue
        equal(first >> 4, PUBLISH)
        message = device.message(first, body)
        packet_id = message.packet_id.to_bytes(2, "big")
        if message.qos:
            device.send(packet(0x40 if message.qos == 1 else 0x50, packet_id))
        if message.qos == 2:
            unreleased.add(packet_id)
        if message.payload == NEW.encode():
            has_new = True
        else:
            received.append(described(message))
    device.send(packet(0xC0))
    equal(device.read()[0] >> 4, PINGRESP)
    device.goodbye()
    return received


def resumed(port: int, name: str, version: int, user: str | None = None) -> Device:
    """The password of a user is its name."""
    device = Device(port, name, version, clean=False, user=user, password=user,
                    properties=[(SESSION_EXPIRY, 0xFFFFFFFF)])
    check(device.session_present, "the session is missing:", name)
    return device
