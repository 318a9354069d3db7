#!/usr/bin/env python3
"""Proves that another restricted user resumes or ends a stored session only if it may receive all that the session's filters match,
and that the session's owner always gets in.

    owners_test.py PIPIT [CASE]
"""

import base64
import json
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from tests.mqtt.device import Device
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.nkeys import account_jwt, jwt, key, user_jwt
from tests.support.server_process import ServerProcess, check, equal, tap

BASE = 'listen: 127.0.0.1:-1\njetstream { store_dir: "@DIR@/js" }\n'
USERS = """
LOCK = { subscribe: ["lock.>"] }
authorization { users: [
  { user: admin, password: x }
  { user: lock, password: x, permissions: $LOCK }
  { user: twin, password: x, permissions: $LOCK }
  { user: wide, password: x, permissions { subscribe: ["lock", "lock.>"] } }
  { user: guest, password: x, permissions { subscribe: ["guest.>"] } }
  { user: partly, password: x, permissions { subscribe { allow: ["lock.>"], deny: ["lock.code"] } } }
  { user: outsider, password: x, permissions { subscribe { deny: ["lock.>"] } } }
  { user: member, password: x, permissions { subscribe: ["lock.> locks"] } } ] }
"""
REFUSED, SESSION_EXPIRY = 5, 0x11


@contextmanager
def broker(mqtt: str = "", rest: str = USERS) -> Iterator[ServerProcess]:
    with ServerProcess(sys.argv[1], config=f"{BASE}mqtt {{ listen: 127.0.0.1:-1\n{mqtt} }}\n{rest}") as server:
        yield server.ready()


def connect(server: ServerProcess, user: str | None, client_id: str = "door", **more: Any) -> Device:
    login = {"user": user, "password": None if user is None else "x", "clean": False}
    return Device(more.pop("port", None) or server.port("MQTT clients"), client_id, **(login | more))


def leave_session(server: ServerProcess, user: str | None, *filters: str, **more: Any) -> None:
    connect(server, "admin", more.get("client_id", "door"), clean=True).goodbye()
    device = connect(server, user, **more)
    if filters:
        equal(device.subscribe(*filters, qos=1), [1] * len(filters))
    device.goodbye()


def is_refused(server: ServerProcess, user: str | None, **more: Any) -> None:
    for clean in True, False:
        connect(server, user, clean=clean, expect=REFUSED, **more).close()


def resumes(server: ServerProcess, user: str | None, **more: Any) -> None:
    device = connect(server, user, **more)
    check(device.session_present, user)
    device.goodbye()


def restart(server: ServerProcess) -> None:
    server.stop()
    server.launch()
    server.ready()


def case_an_offline_session_keeps_its_queue() -> None:
    for option in "", "filter_subscriptions: true":
        with broker(option) as server:
            leave_session(server, "lock", "lock/+")
            equal(connect(server, "admin", "panel", clean=True).publish("lock/code", "1234", qos=1), 0)
            for _ in range(2):
                for user in "guest", "partly", "outsider", "member":
                    is_refused(server, user)
                connect(server, "guest", version=5, expect=0x87).close()
                server.wait_log(re.escape('stored session of user "lock", and this user may not receive all of "lock/+"'))
                restart(server)
            equal(connect(server, "twin").next().payload, b"1234")


def case_a_connected_owner_stays_connected() -> None:
    with broker() as server:
        lock = connect(server, "lock")
        lock.subscribe("lock/+", qos=1)
        is_refused(server, "guest")
        for _ in range(20):
            connect(server, "guest", expect=None).close()
        connect(server, "admin", "panel", clean=True).publish("lock/code", "1234", qos=1)
        equal(lock.next().payload, b"1234")
        check(connect(server, "twin").session_present)
        equal(lock.read(), None)


def case_a_refused_client_does_not_displace_the_returning_owner() -> None:
    with broker() as server:
        connect(server, "lock").subscribe("lock/+", qos=1)
        locks = []
        for _ in range(30):
            locks.append(connect(server, "lock", expect=None))
            guests = [connect(server, "guest", expect=None) for _ in range(3)]
            equal(locks[-1].connack(), (True, 0))
            for guest in guests:
                check(guest.read() is None or guest.read() is None)
                guest.close()


def case_a_session_without_filters_is_only_for_its_owner() -> None:
    with broker() as server:
        leave_session(server, "lock")
        is_refused(server, "twin")
        server.wait_log('stored session of user "lock", and it has no filters')
        resumes(server, "lock")
        resumes(server, "admin")


def case_the_creator_gets_in_after_another_user() -> None:
    with broker() as server:
        for visitor in "admin", "wide":
            leave_session(server, "lock", "lock/#")
            device = connect(server, visitor)
            equal(device.subscribe("lock", qos=1), [1])
            device.goodbye()
            for topic in "lock", "lock/code":
                connect(server, "admin", "panel", clean=True).publish(topic, topic, qos=1)
            restart(server)
            is_refused(server, "guest")
            equal(connect(server, "lock").next().payload, b"lock/code")
        connect(server, "admin", clean=True, version=5, properties=[(SESSION_EXPIRY, 3600)]).goodbye()
        is_refused(server, "lock")


def case_a_client_without_a_stored_session_is_taken_over() -> None:
    with broker() as server:
        lock = connect(server, "lock", clean=True)
        connect(server, "guest", clean=True)
        equal(lock.read(), None)


def case_the_owner_gets_in_with_filters_beyond_its_permissions() -> None:
    with broker("filter_subscriptions: true") as server:
        leave_session(server, "partly", "#")
        restart(server)
        resumes(server, "partly")
        check(not connect(server, "partly", clean=True).session_present)
    with broker() as server:
        leave_session(server, "lock", "lock/+")
        server.config.write_text(server.config.read_text().replace('LOCK = { subscribe: ["lock.>"]', 'LOCK = { subscribe: ["a"]'))
        restart(server)
        is_refused(server, "twin")
        resumes(server, "lock")


def case_the_parent_topic_counts_if_the_owner_may_read_it() -> None:
    with broker() as server:
        leave_session(server, "wide", "lock/#")
        leave_session(server, "lock", "lock/#", client_id="gate")
        restart(server)
        is_refused(server, "lock")
        resumes(server, "twin", client_id="gate")


def case_a_shared_subscription_needs_the_permission_for_its_group() -> None:
    with broker("filter_subscriptions: true") as server:
        leave_session(server, "lock", "$share/others/lock/+")
        for user in "guest", "partly", "member":
            is_refused(server, user)
        leave_session(server, "lock", "$share/locks/lock/+")
        resumes(server, "member")


def case_an_unchecked_name_is_not_the_user_of_that_name() -> None:
    listener = """listeners: [ { protocol: mqtt, listen: "127.0.0.1:-1"
        mqtt_login { name: unchecked, default_permissions { subscribe: ["guest.>"] } } } ]"""
    with broker("no_auth_user: lock", USERS + listener) as server:
        port = int(server.wait_log(r":(\d+) \(listeners\[0\]\)")[1])
        leave_session(server, "lock")
        is_refused(server, "lock", port=port)
        resumes(server, None)  # the no_auth_user is the same user
        resumes(server, "lock")
        leave_session(server, "visitor", port=port)
        is_refused(server, "other", port=port)
        resumes(server, "admin")
        resumes(server, "visitor", port=port)


def case_the_user_of_a_jwt_owns_its_session() -> None:
    operator, account = key("O", 1), key("A", 2)
    limits = {"limits": {"subs": -1, "conn": -1, "data": -1, "payload": -1, "mem_storage": -1, "disk_storage": -1,
                         "streams": -1, "consumer": -1}}
    system = key("A", 3)
    config = f"""operator: {jwt("operator", operator, operator.public)}
    system_account: {system.public}
    resolver: MEMORY
    resolver_preload {{ {account.public}: {account_jwt(operator, account, limits)}
                        {system.public}: {account_jwt(operator, system)} }}"""
    rights = {"bearer_token": True, "sub": {"allow": ["lock.>"]}}
    lock, twin = (user_jwt(account, key("U", seed), rights) for seed in (4, 5))
    with broker(rest=config) as server:
        connect(server, "any", password=lock).goodbye()
        restart(server)
        is_refused(server, "any", password=twin)
        resumes(server, "other", password=lock)


def case_records_of_earlier_releases() -> None:
    def forget(*members: str) -> None:
        with NatsClient(server.port(), user="admin", **{"pass": "x"}) as client:
            stored = api(client, "STREAM.MSG.GET.$MQTT_sess", {"last_by_subj": "$MQTT.sess.*"})["message"]
            record = json.loads(base64.b64decode(stored["data"]))
            for member in members:
                del record["pipit"][member]
            check(b'"error"' not in client.request(stored["subject"], json.dumps(record)).data)
        restart(server)

    for option, wide_filter in ("", "lock/+"), ("filter_subscriptions: true", "#"):
        with broker(option) as server:
            leave_session(server, "partly")
            forget("identity")
            is_refused(server, "twin")
            resumes(server, "partly")
            # A token's user was not recorded.
            leave_session(server, "partly", wide_filter)
            forget("identity", "login")
            for user in "guest", "outsider":
                is_refused(server, user)
            resumes(server, "partly")


if __name__ == "__main__":
    cases = [(name[5:].replace("_", " "), case) for name, case in globals().items() if name.startswith("case_")]
    tap([(name, case) for name, case in cases if len(sys.argv) < 3 or sys.argv[2] in name], at_once=2)
