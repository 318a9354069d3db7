#!/usr/bin/env python3
"""Sessions get exactly the messages that a stream accepts as new, until their Nats-TTL ends.

    stream_copies_test.py PIPIT [CASE]
"""

import json
import sys
from contextlib import contextmanager

from tests.mqtt.home import Home, payloads, run_cases
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import check, equal, wait_until

MESSAGE_EXPIRY = 0x02
FILTERS = {"plain": "cmd/#", "member": "$share/g/cmd/#"}


def create(home, name, **settings):
    home.api("STREAM.CREATE." + name, {"name": name, "subjects": ["cmd." + name], **settings})


def send(program, stream, payload, **headers):
    """Returns what the stream has done. The argument `Msg_Id` is the header Nats-Msg-Id."""
    fields = [(f"Nats-{name}".replace("_", "-").encode(), str(value).encode()) for name, value in headers.items()]
    answer = json.loads(program.request("cmd." + stream, payload, header_block(fields) if fields else b"").data or "{}")
    return "rejected" if "error" in answer else "duplicate" if answer.get("duplicate") else "accepted"


@contextmanager
def offline_sessions(reactors=3, names=tuple(FILTERS), top=""):
    with Home(top=f"reactors: {reactors}\n{top}") as home:
        create(home, "end")
        for name in names:
            device = home.keeper(name, 5)
            device.subscribe(FILTERS[name], qos=1)
            device.goodbye()
        yield home


def expect(home, wanted, names=tuple(FILTERS)):
    """Each session has exactly these payloads. Returns the messages of the last one."""
    with home.program() as program:
        send(program, "end", "end")
    for name in names:
        device, got = home.keeper(name, 5), []
        while (message := device.next()).payload != b"end":
            got.append(message)
        device.goodbye()
        equal((name, payloads(got)), (name, [each.encode() for each in wanted]))
    return got


@contextmanager
def uncopied(home):
    with home.without_mqtt(), home.program() as program:
        yield program


def case_the_stream_alone_decides_what_is_new():
    for reactors, names in ((1, ["plain"]), (3, ["plain"]), (3, FILTERS)):
        with offline_sessions(reactors, names) as home, home.program() as program:
            create(home, "a", subjects=["cmd.a", "cmd.also"], max_msgs=2, discard="new")
            create(home, "brief", duplicate_window=100_000_000)
            equal(send(program, "a", "wrong", Msg_Id=1, Expected_Last_Sequence=9), "rejected")
            equal(send(program, "a", "corrected", Msg_Id=1), "accepted")
            equal(send(program, "also", "retry", Msg_Id=1), "duplicate")
            equal([send(program, "a", "same") for _ in range(2)], ["accepted", "rejected"])
            home.api("STREAM.DELETE.a")
            create(home, "a")
            equal(send(program, "a", "recreated", Msg_Id=1), "accepted")
            for _ in range(2):
                wait_until(lambda program=program: send(program, "brief", "run", Msg_Id=1) == "accepted")
            expect(home, ["corrected", "same", "recreated", "run", "run"], names)


def case_a_rejected_republish_is_queued_until_its_ttl_ends():
    check_the_expiry_of_a_republish(stored=1, max_msg_size=1000)  # rejects the padded messages


def case_a_republish_that_is_stored_without_its_ttl_is_queued_until_the_ttl_ends():
    check_the_expiry_of_a_republish(stored=3)


def case_a_recovered_copy_of_a_republish_keeps_its_ttl():
    with offline_sessions() as home:
        create(home, "a")
        create(home, "orders", subjects=["orders"], allow_msg_ttl=True, republish={"src": "orders", "dest": "cmd.a"})
        with home.without_mqtt(), home.program() as program:
            program.request("orders", "1h", header_block([(b"Nats-TTL", b"1h")]))
            wait_until(lambda: home.stored("a") == 1)
            send(program, "a", "synced")
        hour, _ = expect(home, ["1h", "synced"])
        check(3000 < dict(hour.properties).get(MESSAGE_EXPIRY, 0) <= 3600, hour)


def check_the_expiry_of_a_republish(stored, **config):
    with offline_sessions() as home, home.program() as program:
        create(home, "a", **config)
        create(home, "orders", subjects=["orders"], allow_msg_ttl=True, duplicate_window=100_000_000,
               republish={"src": "orders", "dest": "cmd.a"})

        def order(payload, *fields):
            return not json.loads(program.request("orders", payload, header_block(fields)).data).get("duplicate")

        for ttl in (b"1h", b"1s"):
            order(ttl, (b"Nats-TTL", ttl), (b"Nats-Msg-Id", ttl), (b"Padding", b"x" * 1000))
        for _ in range(2):
            wait_until(lambda: order("once", (b"Nats-Msg-Id", b"once")))
        wait_until(lambda: (home.stored("orders"), home.stored("a")) == (3, stored))
        hour, _ = expect(home, ["1h", "once"])
        check(3000 < dict(hour.properties).get(MESSAGE_EXPIRY, 0) < 3600, hour)


def case_messages_for_several_streams_keep_their_order():
    with offline_sessions() as home, home.program() as program:
        for name in "abcde":
            create(home, name, storage="memory" if name == "a" else "file")
        sent = [str(number) for number in range(300)]
        for name, payload in zip("abcde" * 60, sent, strict=True):
            program.publish("cmd." + name, payload)
        program.flush()
        expect(home, sent)


def case_mappings_and_imports_keep_messages_apart():
    accounts = """no_auth_user: a, accounts {
        A { jetstream: on, users: [ { user: a, password: a } ], exports: [ { service: cmd.a } ], mappings { in: cmd.a } }
        B { users: [ { user: b, password: b } ], imports: [ { service: { account: A, subject: cmd.a }, to: in } ] } }"""
    with offline_sessions(top=accounts) as home:
        create(home, "a")
        for user in "ab":
            sent = [f"{user}{number}" for number in range(50)]
            with NatsClient(home.port(), user=user, **{"pass": user}) as program:
                headers = {each: header_block([(b"Nats-Msg-Id", each.encode())]) for each in sent}
                program.send(b"".join(program.frame("in", each, headers[each]) for each in sent * 2))
                program.flush()
            properties = expect(home, sent)[0].properties
            equal([value for _, (name, value) in properties if name == "Nats-Msg-Id"], sent[:1])


def case_a_batch_arrives_when_it_commits_and_delays_nothing():
    with offline_sessions() as home, home.program() as program:
        create(home, "a", allow_atomic=True)
        for batch in ("good", "bad", "open"):
            send(program, "a", batch, Batch_Id=batch, Batch_Sequence=1)
        send(program, "a", "single")
        expect(home, ["single"])
        equal(send(program, "a", "gap", Batch_Id="bad", Batch_Sequence=3, Batch_Commit=1), "rejected")
        equal(send(program, "a", "last", Batch_Id="good", Batch_Sequence=2, Batch_Commit=1), "accepted")
        expect(home, ["good", "last"])


def case_connected_members_of_a_group_get_no_retry():
    with Home(top="reactors: 4") as home, home.program() as program:
        create(home, "a")
        members = [home.keeper(f"m{number}") for number in range(8)]
        for member in members:
            member.subscribe(FILTERS["member"], qos=1)
        for number in range(100):
            equal([send(program, "a", str(number), Msg_Id=number) for _ in range(2)], ["accepted", "duplicate"])
        got = set()
        wait_until(lambda: got.update(*(payloads(member.waiting()) for member in members)) or len(got) == 100)
        equal(home.api("STREAM.INFO.$MQTT_msgs")["state"]["last_seq"], 100)


def case_a_start_copies_each_stored_message_once():
    with offline_sessions() as home:
        create(home, "a", duplicate_window=100_000_000, subject_transform={"src": "cmd.a", "dest": "cmd.renamed"})
        with home.program() as program:
            send(program, "a", "run", Msg_Id=1)
        wait_until(lambda: home.stored("$MQTT_msgs") == len(FILTERS))
        home.restart()
        home.device().goodbye()
        with uncopied(home) as program:
            for _ in range(2):
                wait_until(lambda: send(program, "a", "run", Msg_Id=1) == "accepted")
        expect(home, ["run"] * 3)


def case_a_memory_stream_may_reuse_its_sequences():
    with offline_sessions() as home:
        for count in (1, 2):
            create(home, "a", storage="memory")
            with home.program() as program:
                send(program, "a", "run", Msg_Id=1)
            wait_until(lambda count=count: home.stored("$MQTT_msgs") == count * len(FILTERS))
            home.restart()
        expect(home, ["run"] * 2)


def case_a_ttl_expires_the_copy_and_max_age_does_not():
    with offline_sessions() as home, home.program() as program:
        create(home, "ttl", allow_msg_ttl=True)
        create(home, "aged", max_age=1_000_000_000)
        create(home, "marked", allow_msg_ttl=True, subject_delete_marker_ttl=3600 * 10**9)
        send(program, "marked", "raised", TTL="1s")
        send(program, "aged", "aged")
        for ttl in ("1h", "never", "1s"):
            send(program, "ttl", ttl, TTL=ttl)
        wait_until(lambda: (home.stored("ttl"), home.stored("aged")) == (2, 0))
        got = expect(home, ["raised", "aged", "1h", "never"])
        raised, aged, hour, never = (dict(message.properties).get(MESSAGE_EXPIRY) for message in got)
        check(3000 < raised < 3600 and 3000 < hour < 3600 and aged is None and never is None, got)


def case_after_a_crash_a_ttl_counts_from_the_timestamp_in_the_stream():
    with offline_sessions() as home:
        create(home, "ttl", allow_msg_ttl=True)
        with uncopied(home) as program:
            for ttl in ("1h", "2s"):
                send(program, "ttl", ttl, TTL=ttl)
            wait_until(lambda: home.stored("ttl") == 1)
        [message] = expect(home, ["1h"])
        check(3000 < dict(message.properties).get(MESSAGE_EXPIRY, 0) <= 3598, message)


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
