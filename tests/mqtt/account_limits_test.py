#!/usr/bin/env python3
"""An account with JetStream limits stores its sessions. If a limit leaves no room, only new persistent sessions are refused.

    account_limits_test.py PIPIT [CASE]
"""

import sys

from tests.mqtt.home import Home, payloads, run_cases
from tests.support.jetstream_client import ask_api
from tests.support.server_process import check, equal, wait_until

SERVER_UNAVAILABLE, QUOTA_EXCEEDED = 3, 0x97
MAX_STREAMS_REACHED, MAX_BYTES_REQUIRED = 10027, 10113


def account(limits: str) -> str:
    return f"no_auth_user: hub\naccounts {{ HOME {{ jetstream {{ {limits} }}, users: [ {{ user: hub }} ] }} }}"


def check_is_stored(home: Home, name: str) -> None:
    door = home.keeper(name)
    equal(door.subscribe(name, qos=1), [1])
    door.goodbye()
    home.device().publish(name, "open", qos=1, retain=True)
    home.restart()
    door = home.keeper(name)
    check(door.session_present)
    equal(payloads(door.take(1)), [b"open"])


def check_only_new_sessions_are_refused(home: Home) -> None:
    home.keeper("new", 5, expect=QUOTA_EXCEEDED)
    home.keeper("new", expect=SERVER_UNAVAILABLE)
    panel = home.device()
    equal([panel.subscribe("live", qos=1), panel.publish("live", "on", qos=1), panel.next().payload], [[1], 0, b"on"])
    panel.goodbye()


def case_sessions_are_stored_under_each_limit() -> None:
    for limits in ("max_consumers: 1", "max_streams: 1", "max_bytes_required: true, disk_max_stream_bytes: 1K",
                   "max_ack_pending: 1, max_mem: 0"):
        with Home(top=account(limits)) as home:
            check_is_stored(home, "door")


def case_the_limits_still_apply_to_other_streams() -> None:
    with Home(top=account("max_streams: 1, max_bytes_required: true")) as home, home.program() as program:
        def error_of(action: str, name: str, **config: object) -> object:
            return ask_api(program, f"STREAM.{action}.{name}", {"name": name, **config}).get("error", {}).get("err_code")

        equal(error_of("CREATE", "$MQTT_sess", subjects=["a"]), MAX_BYTES_REQUIRED)
        home.keeper("door").subscribe("door", qos=1)
        equal([error_of("CREATE", name, max_bytes=1000) for name in "AAB"], [None, None, MAX_STREAMS_REACHED])
        equal(error_of("UPDATE", "$MQTT_rmsgs", subjects=["a"], max_bytes=1000), MAX_STREAMS_REACHED)


def case_a_stream_is_not_exempt_by_its_name() -> None:
    own = {"name": "$MQTT_rmsgs", "subjects": ["$MQTT.rmsgs.>"], "max_msgs_per_subject": 1}
    changes: list[dict[str, object]] = [
        {"subjects": ["$MQTT.mine.>"]}, {"subjects": ["$MQTT.rmsgs.>", "$MQTT.mine"]}, {"max_msgs_per_subject": -1},
        {"storage": "memory"}, {"sources": [{"name": "A"}]}, {"subject_transform": {"src": "$MQTT.rmsgs.>", "dest": ">"}}]
    for limit, error in (("max_streams: 1", MAX_STREAMS_REACHED), ("max_bytes_required: true", MAX_BYTES_REQUIRED)):
        with Home(top=account(limit)) as home:
            def error_of(config: dict[str, object], home: Home = home) -> object:
                with home.program() as program:
                    return ask_api(program, "STREAM.CREATE.$MQTT_rmsgs", config).get("error", {}).get("err_code")

            home.api("STREAM.CREATE.A", {"name": "A", "max_bytes": 1000})
            equal([error_of({**own, **change}) for change in changes], [error] * len(changes))
            with home.without_mqtt():
                equal(error_of(own), error)
            equal(error_of(own), None)


def case_max_consumers_limits_the_sessions() -> None:
    with Home(top=account("max_consumers: 2")) as home:
        for name in ("door", "lamp"):
            home.keeper(name).subscribe(name, qos=1)
        check_only_new_sessions_are_refused(home)
        check_is_stored(home, "door")
        home.device("lamp").goodbye()
        wait_until(lambda: len(home.queues()) == 1)
        check_is_stored(home, "second")
        home.reload("max_consumers: 2", "max_consumers: 3")
        check_is_stored(home, "third")


def case_reserved_storage_refuses_sessions_until_it_is_free() -> None:
    with Home(top=account("max_file: 1M")) as home:
        home.api("STREAM.CREATE.ALL", {"name": "ALL", "max_bytes": 1_000_000})
        check_only_new_sessions_are_refused(home)
        home.api("STREAM.DELETE.ALL")
        wait_until(lambda: home.json("/varz")["mqtt"]["clients"] == 0)
        check_is_stored(home, "door")


def case_an_account_without_file_storage_keeps_sessions_in_memory() -> None:
    for settings in ({"top": account("max_file: 0")}, {"store": 'jetstream { store_dir: "@DIR@/js", max_file: 0 }'}):
        with Home(**settings) as home:
            door = home.keeper("door")
            door.subscribe("door", qos=1)
            door.goodbye()
            home.device().publish("door", "open", qos=1)
            equal(payloads(home.keeper("door").take(1)), [b"open"])


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
