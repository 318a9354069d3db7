#!/usr/bin/env python3
"""Proves that limits and permissions also hold for what only MQTT has: wills and user properties.

    mqtt_rules_test.py HOST [PART_OF_NAME...]
"""

import contextlib

from tests.admission.broker import running
from tests.admission.cases import PROGRAM, case, run_cases
from tests.admission.logins import BearerJwt, Login
from tests.admission.ways import WAYS
from tests.mqtt.device import Device, Message
from tests.support.server_process import WebSocket, check, equal, wait_until

SESSION_EXPIRY, WILL_DELAY, USER_PROPERTY = 0x11, 0x18, 0x26
LIMIT = 1000
DENIED = {"user.permissions": {"publish": {"deny": ["will.late"]}}}


@contextlib.contextmanager
def watched(login):
    with running(PROGRAM, login.config()) as broker, contextlib.ExitStack() as devices:
        watcher = broker.enter("tcp", login.watcher)
        watcher.subscribe("will.*")
        check(watcher.flush())

        def device(way, name, user="ann", password="right", **connect):
            line = broker.route(WAYS[way]).connect()
            if WAYS[way].path:
                line = WebSocket(line, ["Sec-WebSocket-Protocol: mqtt"], path=WAYS[way].path)
            devices.callback(line.close)
            return Device(line, name, version=5, user=user, password=password, **connect)

        yield broker, watcher, device


def wait_for_departure(broker):
    wait_until(lambda: not any(each.get("type") == "mqtt" for each in broker.server.json("/connz")["connections"]))


def will_of_size_is_published(login, way, size, **credentials):
    with watched(login) as (broker, watcher, device):
        large = device(way, "large", will=Message("will/large", b"x" * size), expect=None, **credentials)
        large.read()
        large.close()
        wait_for_departure(broker)
        device(way, "small", will=Message("will/small", b"x"), **credentials).close()
        wait_until(lambda: watcher.has_received("will.small"))
        return watcher.has_received("will.large")


@case("mqtt", "mqtt_ws")
def a_will_within_max_payload_is_published(way):
    check(will_of_size_is_published(Login({"server.max_payload": LIMIT}), way, LIMIT - 100))


@case("mqtt", "mqtt_ws")
def a_will_obeys_max_payload_of_server_account_and_user(way):
    for place in ("server", "account"):
        check(not will_of_size_is_published(Login({f"{place}.max_payload": LIMIT}), way, LIMIT + 1), place)
    login = BearerJwt({"user.max_payload": LIMIT})
    check(not will_of_size_is_published(login, way, LIMIT + 1, password=login.credentials(WAYS[way]).jwt), "user")


@case("mqtt", "mqtt_ws")
def the_will_of_a_connected_client_obeys_a_reload(way):
    login = Login({})
    with watched(login) as (broker, watcher, device):
        late, other = (device(way, name, will=Message(f"will/{name}", b"x")) for name in ("late", "other"))
        login.change(broker, DENIED)
        late.close()
        other.close()
        wait_for_departure(broker)
        wait_until(lambda: watcher.has_received("will.other"))
        check(not watcher.has_received("will.late"), "the will is published")


@case("withdrawn permission", "deleted user", "lower max_payload")
def a_delayed_will_obeys_a_reload(change):
    terms = {"withdrawn permission": DENIED, "deleted user": {"user.revoked": True},
             "lower max_payload": {"server.max_payload": LIMIT}}[change]
    login = Login({})
    with watched(login) as (broker, watcher, device):
        users = {"late": {}, "other": {"user": "watcher", "password": "watcher"}}
        for name, user in users.items():
            will = Message(f"will/{name}", b"x" * (LIMIT + 1 if name == "late" else 1))
            device("mqtt", name, will=will, properties=[(SESSION_EXPIRY, 3600)], will_properties=[(WILL_DELAY, 3600)],
                   **user).close()
        wait_for_departure(broker)
        login.change(broker, terms)
        # A clean start ends the session, which makes its will due.
        for name in users:
            device("mqtt", name, user="watcher", password="watcher")
        wait_until(lambda: watcher.has_received("will.other"))
        check(not watcher.has_received("will.late"), "the will is published")


@case("mqtt", "mqtt_ws")
def user_properties_count_for_max_bytes_per_second(way):
    with watched(Login({"user.max_bytes_per_second": LIMIT})) as (broker, watcher, device):
        sender = device(way, "sender")
        equal(broker.times_slowed(), 0)
        sender.publish("will/properties", b"x", properties=[(USER_PROPERTY, ("name", "x" * LIMIT))])
        wait_until(lambda: watcher.has_received("will.properties"))
        wait_until(broker.times_slowed)


if __name__ == "__main__":
    run_cases()
