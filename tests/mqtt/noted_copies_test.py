#!/usr/bin/env python3
"""Streams note the messages that sessions are owed: pipit.mqtt_deliver, the life of the notes, and upgrades.

    noted_copies_test.py PIPIT [CASE]
"""

import json
import signal
import sys
import time
from pathlib import Path

from tests.docs.markdown import pages
from tests.mqtt.changes_test import failures
from tests.mqtt.home import STORE, Home, payloads, run_cases
from tests.mqtt.stream_copies_test import FILTERS, MESSAGE_EXPIRY, create, expect, offline_sessions, send, uncopied
from tests.support.jetstream_client import ask_api, await_stream
from tests.support.line import Line
from tests.support.nats_client import header_block
from tests.support.server_process import IS_SANITIZED, check, equal, wait_until

KEY = "pipit.mqtt_deliver"
MIRROR = {"name": "COPY", "metadata": {KEY: "true"},
          "mirror": {"name": "orders", "subject_transforms": [{"src": "orders", "dest": "cmd.door"}]}}
OLD_RECORD = "$MQTT.sess.copied_until"


def create_mirror(home, **settings):
    create(home, "orders", subjects=["orders"], storage="memory")
    home.api("STREAM.CREATE.COPY", MIRROR | settings)


def order(home, bodies):
    with home.program() as program:
        for body in bodies[:-1]:
            program.publish("orders", body)
        await_stream(program, "COPY", last_seq=json.loads(program.request("orders", bodies[-1]).data)["seq"])


def await_queued(home, count):
    wait_until(lambda: home.stored("$MQTT_msgs") == count)


def has_old_record(home):
    return "subjects" in home.api("STREAM.INFO.$MQTT_sess", {"subjects_filter": OLD_RECORD})["state"]


def case_a_hub_commands_a_sleeping_device_across_an_outage():
    page = pages(Path(__file__).resolve().parents[2])["docs/MQTT.md"]
    at_hub, at_edge = (json.loads(block.text) for block in page.blocks
                       if block.heading == "Commands from a hub" and block.language == "json")
    with (Home(top='leafnodes { listen: "127.0.0.1:-1" }', store=STORE.replace("{", "{ domain: hub,")) as hub,
          Line(hub.port("leafnode connections")) as line, hub.program() as office,
          Home(top=f'leafnodes {{ reconnect: "100ms", remotes [ {{ url: "nats-leaf://127.0.0.1:{line.port}" }} ] }}',
               store=STORE.replace("{", "{ domain: van,")) as edge):
        def command(body, ttl=b"1h"):
            office.request("orders.van.door", body, header_block([(b"Nats-Msg-Id", body), (b"Nats-TTL", ttl)]))

        hub.api("STREAM.CREATE.ORDERS", at_hub)
        edge.api("STREAM.CREATE.COMMANDS", at_edge)
        door = edge.keeper("door", 5)
        door.subscribe("commands/#", qos=1)
        command(b"awake")
        equal(door.next()[:3], ("commands/door", b"awake", 1))
        door.goodbye()
        command(b"expired", b"2s")
        with edge.program() as program:
            await_stream(program, "COMMANDS", last_seq=2)
        line.cut()
        for body in (b"offline", b"offline", b"later"):
            command(body)
        edge.restart(signal.SIGTERM)
        await_stream(office, "ORDERS", messages=3)
        line.heal()
        wait_until(lambda: edge.stored("COMMANDS") == 3)
        edge.restart()
        command(b"end")
        got = edge.keeper("door", 5).take(3)
        equal(payloads(got), [b"offline", b"later", b"end"])
        check(3000 < dict(got[0].properties)[MESSAGE_EXPIRY] < 3600, got)


def case_the_key_is_refused_where_it_cannot_work():
    with Home() as home, home.program() as program:
        for value, settings, cause in (("yes", {}, 'neither "true" nor "false"'),
                                       ("true", {"storage": "memory"}, "file storage"),
                                       ("true", {"retention": "interest"}, "interest retention")):
            error = ask_api(program, "STREAM.CREATE.S", {"name": "S", "metadata": {KEY: value}, **settings})["error"]
            check(KEY in error["description"] and cause in error["description"], error)
        create(home, "S", storage="memory", metadata={KEY: "false"})


def case_the_key_applies_from_its_update_on():
    with offline_sessions() as home:
        create_mirror(home, metadata={})
        for value in ("false", "true", "false", "true"):
            home.api("STREAM.UPDATE.COPY", MIRROR | {"metadata": {KEY: value}})
            order(home, [value])
        home.restart()
        expect(home, ["true"] * 2)


def case_a_backlog_keeps_its_order_through_a_kill():
    sent = [str(number) for number in range(2500)]
    # The runtime of a sanitizer alone exceeds the limit.
    for top in [""] if IS_SANITIZED else ["", "memory_limit: 64MB"]:
        with offline_sessions(top=top) as home:
            create_mirror(home)
            order(home, sent)
            home.restart()
            expect(home, sent)


def case_copies_wait_for_room_and_skip_later_subscriptions():
    with offline_sessions() as home:
        create_mirror(home)
        queues = home.api("STREAM.INFO.$MQTT_msgs")["config"]
        home.api("STREAM.UPDATE.$MQTT_msgs", queues | {"max_bytes": 1, "discard": "new"})
        sent = [str(number) for number in range(20)]
        order(home, sent)
        wait_until(lambda: "are delayed" in str(failures(home)))
        for name, wanted in FILTERS.items():
            home.keeper("late " + name).subscribe(wanted, "own", qos=1)
        home.restart(signal.SIGTERM)
        late = [home.keeper("late " + name) for name in FILTERS]
        home.api("STREAM.UPDATE.$MQTT_msgs", queues)
        await_queued(home, len(sent) * len(FILTERS))
        late[0].publish("own", qos=1)
        equal([device.next().topic for device in late], ["own"] * 2)
        for name in FILTERS:
            equal(payloads(home.keeper(name).take(len(sent))), [each.encode() for each in sent])
        wait_until(lambda: "are delayed" not in str(failures(home)))


def case_a_clean_stop_retries_a_copy_that_has_no_note():
    with offline_sessions(reactors=1) as home, home.program() as program:
        create(home, "a", storage="memory", subjects=["cmd.a", "brief"], max_age=1_500_000_000)
        # The retry is then due between two of the checks that a stop makes each second.
        program.request("brief")
        await_stream(program, "a", messages=0)
        queues = home.api("STREAM.INFO.$MQTT_msgs")["config"]
        home.api("STREAM.UPDATE.$MQTT_msgs", queues | {"max_bytes": 1, "discard": "new"})
        send(program, "a", "retried")
        home.api("STREAM.UPDATE.$MQTT_msgs", queues)
        home.restart(signal.SIGTERM)
        expect(home, ["retried"])


def case_a_clean_stop_leaves_no_notes():
    with offline_sessions() as home:
        create_mirror(home)
        order(home, ["mirrored"])
        await_queued(home, len(FILTERS))
        expect(home, ["mirrored"])
        with home.without_mqtt():
            home.api("STREAM.DELETE.$MQTT_msgs")  # with the ids that would hide a repeat
        expect(home, [])


def case_an_account_without_matching_sessions_writes_no_notes():
    def has_notes():
        home.stop()
        found = any(b"internal copies" in path.read_bytes() for path in (home.folder / "js").rglob("*") if path.is_file())
        home.launch()
        return found

    with Home() as home:
        create(home, "a")
        create_mirror(home)
        clean = home.device()
        clean.subscribe("cmd/#", qos=1)
        order(home, ["mirrored"])
        with uncopied(home) as program:
            send(program, "a", "no session")
        for wanted in ("other", "cmd/a"):
            home.keeper("door").subscribe(wanted, qos=1)
            with home.program() as program:
                send(program, "a", wanted)
            equal(has_notes(), wanted == "cmd/a")


def case_the_note_of_a_rejected_message_names_no_other():
    with offline_sessions() as home:
        create(home, "orders", subjects=["orders"])
        create(home, "a", max_msgs=1, discard="new", sources=[MIRROR["mirror"]])
        with uncopied(home) as program:
            equal([send(program, "a", "purged") for _ in range(2)], ["accepted", "rejected"])
            home.api("STREAM.PURGE.a")
            program.request("orders", "sourced")
            await_stream(program, "a", last_seq=2)
        expect(home, [])


def case_a_stream_keeps_a_limited_number_of_assumed_notes():
    with Home("max_queued_messages: 3") as home:
        create(home, "a", max_msgs=10, discard="new")
        home.keeper("door").subscribe("cmd/#", qos=1)
        config = home.config.read_text()
        home.config.write_text(config.replace("mqtt { listen: 127.0.0.1:-1", "mqtt {"))
        home.restart(signal.SIGTERM)
        with home.program() as program:
            for number in range(15):
                send(program, "a", str(number))
        home.config.write_text(config)
        home.restart(signal.SIGTERM)
        equal(payloads(home.keeper("door").take(3)), [b"7", b"8", b"9"])
        equal(home.api("STREAM.INFO.$MQTT_msgs")["state"]["last_seq"], 3)


def case_the_record_of_an_earlier_release_replaces_older_notes():
    with offline_sessions() as home:
        create(home, "a", allow_msg_schedules=True, subjects=["cmd.a", "cmd.later"])
        with uncopied(home) as program:
            send(program, "a", "stale")
            copied_until = time.time_ns()
            send(program, "a", "missed")
            send(program, "later", "scheduled", Schedule="@at 2020-01-01T00:00:00Z", Schedule_Target="cmd.a")
            await_stream(program, "a", last_seq=4)
            program.request(OLD_RECORD, str(copied_until))
            send(program, "a", "noted")
        expect(home, ["missed", "noted"])
        wait_until(lambda: not has_old_record(home))
        with home.without_mqtt():
            home.api("STREAM.DELETE.$MQTT_msgs")
        expect(home, [])


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
