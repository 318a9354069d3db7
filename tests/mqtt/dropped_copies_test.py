#!/usr/bin/env python3
"""Sessions get each message of a stream with limits, or the operator is told.

    dropped_copies_test.py PIPIT [CASE]
"""

import re
import signal
import sys
import time
from typing import Any

from tests.mqtt.home import STORE, Home, payloads, run_cases
from tests.mqtt.noted_copies_test import KEY, MIRROR, await_queued, order
from tests.mqtt.stream_copies_test import FILTERS, create, expect, offline_sessions, send, uncopied
from tests.support.jetstream_client import await_stream
from tests.support.nats_client import header_block
from tests.support.server_process import check, equal, wait_until

SOURCE = {"name": "COPY", "metadata": {KEY: "true"}, "sources": [MIRROR["mirror"]]}
SENT = [str(number) for number in range(40)]
LOST = r'messages for sessions of account \$G are lost: (\d+) of the stream "{}", because {}'


def counted(home: Home) -> dict[tuple[str, str], int]:
    """By stream and cause."""
    found = re.findall(r'\npipit_mqtt_dropped_copies\{.*stream_name="(.*)",cause="(.*)"\} (\d+)', home.get("/metrics")[2])
    return {(stream, cause): int(count) for stream, cause, count in found}


def warnings(home: Home) -> list[tuple[str, str]]:
    return [(reason["stream"], reason["level"]) for reason in home.json("/overviewz")["reasons"]
            if reason["kind"] == "mqtt_copies_dropped"]


def store_orders(home: Home, bodies: list[str]) -> None:
    create(home, "orders", subjects=["orders"])
    with home.program() as program:
        for body in bodies:
            program.publish("orders", body)
        await_stream(program, "orders", last_seq=len(bodies))


def follow(home: Home, config: dict[str, Any], last_seq: int = len(SENT)) -> None:
    home.api("STREAM.CREATE.COPY", config)
    with home.program() as program:
        await_stream(program, "COPY", last_seq=last_seq)


def limit_queues(home: Home, max_bytes: int) -> None:
    config = home.api("STREAM.INFO.$MQTT_msgs")["config"]
    home.api("STREAM.UPDATE.$MQTT_msgs", config | {"max_bytes": max_bytes, "discard": "new"})


def case_a_mirror_or_source_with_limits_waits_for_its_copies() -> None:
    limits: list[dict[str, Any]] = [{"max_msgs": 7}, {"max_bytes": 900}, {"max_msgs_per_subject": 1},
                                    {"max_msgs_per_subject": 3, "discard": "new"}]
    with offline_sessions() as home:
        store_orders(home, SENT)
        for kind in (MIRROR, SOURCE):
            for limit in limits:
                follow(home, kind | limit)
                await_queued(home, len(SENT) * len(FILTERS))
                expect(home, SENT)
                await_queued(home, 0)
                home.api("STREAM.DELETE.COPY")
        equal(counted(home), {})


def case_a_rollup_waits_for_the_copies_of_what_it_deletes() -> None:
    with offline_sessions() as home:
        create(home, "orders", subjects=["orders.*"], allow_rollup_hdrs=True)
        with home.program() as program:
            for body in SENT:
                program.request(f"orders.{body}", body, header_block([(b"Nats-Rollup", b"sub")]))
        origin = {"name": "orders", "subject_transforms": [{"src": "orders.*", "dest": "cmd.door"}]}
        for kind in (MIRROR | {"mirror": origin}, SOURCE | {"sources": [origin]}):
            follow(home, kind | {"allow_rollup_hdrs": True})
            await_queued(home, len(SENT) * len(FILTERS))
            equal(home.stored("COPY"), 1)
            expect(home, SENT)
            await_queued(home, 0)
            home.api("STREAM.DELETE.COPY")


def case_a_remote_mirror_with_limits_delivers_a_backlog() -> None:
    with Home(top='leafnodes { listen: "127.0.0.1:-1" }', store=STORE.replace("{", "{ domain: hub,")) as hub:
        link = f'leafnodes {{ remotes [ {{ url: "nats-leaf://127.0.0.1:{hub.port("leafnode connections")}" }} ] }}'
        sent = [str(number) for number in range(700)]
        store_orders(hub, sent)
        with Home(top=link, store=STORE.replace("{", "{ domain: van,")) as edge:
            door = edge.keeper("door")
            door.subscribe("cmd/#", qos=1)
            wait_until(lambda: edge.json("/leafz")["leafnodes"] == 1)
            origin = {"name": "orders", "external": {"api": "$JS.hub.API"},
                      "subject_transforms": [{"src": "orders", "dest": "cmd.door"}]}
            edge.api("STREAM.CREATE.COPY", MIRROR | {"mirror": origin, "max_msgs": 50})
            equal(payloads(door.take(len(sent))), [each.encode() for each in sent])


def case_a_message_that_displaces_itself_is_counted() -> None:
    for kind in (MIRROR, SOURCE):
        with offline_sessions() as home:
            store_orders(home, ["before", "x" * 2000, "after"])
            follow(home, kind | {"max_bytes": 1000}, 3)
            await_queued(home, 2 * len(FILTERS))
            expect(home, ["before", "after"])
            equal(counted(home), {("COPY", "deleted"): 1})


def case_a_mirror_does_not_wait_for_full_queues() -> None:
    with offline_sessions(names=["plain"]) as home:
        store_orders(home, SENT)
        limit_queues(home, 1)
        follow(home, MIRROR | {"max_msgs": 5})
        limit_queues(home, -1)
        await_queued(home, 10)
        expect(home, SENT[:5] + SENT[-5:], ["plain"])
        equal([counted(home), home.json("/varz")["mqtt"]["dropped_messages"]], [{("COPY", "deleted"): 30}, 30])
        equal(home.wait_log(LOST.format("COPY", "they were deleted.*; a session may have wanted them"))[1], "30")
        wait_until(lambda: warnings(home) == [("COPY", "trouble")])
        equal(home.get("/healthz")[0], 200)


def case_a_mirror_does_not_wait_while_mqtt_is_off() -> None:
    with offline_sessions() as home:
        store_orders(home, SENT)
        with home.without_mqtt():
            home.wait_log(r"MQTT is off, but account \$G has stored MQTT sessions")
            follow(home, MIRROR | {"max_msgs": 5})
        expect(home, SENT[-5:])
        equal(counted(home), {("COPY", "deleted"): len(SENT) - 5})


def case_a_start_queues_all_that_fell_due_while_the_sessions_load() -> None:
    lamps, each = 10, 3
    with Home(f"max_queued_messages: {each}") as home:
        create(home, "C", subjects=["later.>", "cmd.>"], allow_msg_schedules=True, metadata={KEY: "true"})
        for lamp in range(lamps):
            home.keeper(f"lamp{lamp}").subscribe(f"cmd/{lamp}", qos=1)
        with home.program() as program:
            for number in range(2000):  # so the load takes longer than the schedules
                program.publish(f"$MQTT.rmsgs.state.{number}", "on")
            await_stream(program, "$MQTT_rmsgs", messages=2000)
            due = int(time.time()) + 2
            at = time.strftime("@at %FT%TZ", time.gmtime(due)).encode()
            for number in range(lamps * each):
                fields = [(b"Nats-Schedule", at), (b"Nats-Schedule-Target", b"cmd.%d" % (number % lamps))]
                program.publish(f"later.{number}", "on", headers=header_block(fields))
            program.flush()
        home.stop(signal.SIGTERM)
        wait_until(lambda: time.time() > due)
        home.launch()
        await_queued(home, lamps * each)
        equal(counted(home), {})


def case_a_mirror_waits_while_the_sessions_load() -> None:
    with offline_sessions() as home:
        store_orders(home, SENT)
        home.api("STREAM.CREATE.COPY", MIRROR | {"max_msgs": 5, "discard": "new"})
        home.wait_log("cannot store messages from 'orders'")
        home.api("STREAM.UPDATE.COPY", MIRROR | {"max_msgs": 5})
        home.restart()  # usually before the mirror's next attempt
        await_queued(home, len(SENT) * len(FILTERS))
        expect(home, SENT)


def case_trimmed_notes_are_counted_unless_they_have_expired() -> None:
    with Home("max_queued_messages: 3") as home:
        create(home, "a", allow_msg_ttl=True)
        home.keeper("door").subscribe("cmd/#", qos=1)
        home.config.write_text(home.config.read_text().replace("mqtt { listen: 127.0.0.1:-1", "mqtt {"))
        home.restart(signal.SIGTERM)
        with home.program() as program:
            for _ in range(3):
                send(program, "a", "expired", TTL="1s")
            await_stream(program, "a", messages=0)
            for number in range(5):
                send(program, "a", str(number))
        wait_until(lambda: counted(home) == {("a", "not_loaded"): 2})
        home.wait_log(LOST.format("a", "more than max_queued_messages arrived"))
        wait_until(lambda: warnings(home) == [("a", "attention")])


def case_expired_rejected_and_copied_messages_are_not_counted() -> None:
    with offline_sessions() as home:
        create(home, "ttl", allow_msg_ttl=True)
        create(home, "full", max_msgs=1, discard="new")
        with uncopied(home) as program:
            send(program, "ttl", "expired", TTL="1s")
            equal([send(program, "full", "kept") for _ in range(2)], ["accepted", "rejected"])
            await_stream(program, "ttl", messages=0)
        expect(home, ["kept"])
        await_queued(home, 0)
        store_orders(home, SENT[:5])
        follow(home, MIRROR | {"max_msgs": 1}, 5)
        await_queued(home, 5 * len(FILTERS))
        equal(counted(home), {})
        home.restart()  # before the notes are removed
        expect(home, SENT[:5])
        equal(counted(home), {})


def case_the_notes_of_a_deleted_stream_are_counted() -> None:
    with offline_sessions() as home, home.without_mqtt():
        create(home, "orders", subjects=["orders"], storage="memory")
        home.api("STREAM.CREATE.COPY", MIRROR)
        order(home, SENT[:3])
        home.api("STREAM.DELETE.COPY")
        equal(counted(home), {("COPY", "deleted"): 3})


def case_a_stop_reports_a_copy_that_no_start_can_complete() -> None:
    with offline_sessions(names=["plain"]) as home, home.program() as program:
        create(home, "a", storage="memory")
        limit_queues(home, 1)
        send(program, "a", "lost")
        home.send(signal.SIGTERM)
        equal(home.wait_log(LOST.format("a", "they could not be queued"))[1], "1")


def case_a_rejected_publish_writes_nothing() -> None:
    def written() -> int:
        return int(re.findall(r"\npipit_jetstream_commit_bytes\S* (\d+)", home.get("/metrics")[2])[0])

    limits: list[dict[str, Any]] = [{"max_msgs": 1}, {"max_bytes": 50},
                                    {"max_msgs_per_subject": 1, "discard_new_per_subject": True}]
    with offline_sessions(names=["plain"]) as home, home.program() as program:
        for number, limit in enumerate(limits):
            name = f"s{number}"
            create(home, name, discard="new", allow_atomic=True, **limit)
            equal(send(program, name, "kept"), "accepted")
            before = written()
            for _ in range(100):
                equal(send(program, name, "single"), "rejected")
            # The accepted message's copy, and the removal of its note, may still be written.
            check(written() - before < 1000, limit, written() - before)
            before = written()
            for batch in range(10):
                for place in range(1, 21):
                    answer = send(program, name, "part", Batch_Id=batch, Batch_Sequence=place,
                                  **({"Batch_Commit": 1} if place == 20 else {}))
                equal(answer, "rejected")
            # The store writes an empty header for some rejected batches, with or without sessions.
            check(written() - before < 1000, limit, written() - before)


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
