#!/usr/bin/env python3
"""Each copy of an acknowledged message is stored, and stored once: for shared subscriptions too, and over a kill.

    once_test.py PIPIT [CASE]

Settings of MQTT's own streams stop the server between two writes, where a kill could fall.
"""

import json
import sys

from tests.mqtt.device import PUBCOMP, PUBREC, packet, text
from tests.mqtt.home import MEMORY, STORE, Home, payloads, run_cases
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import await_link_interest, check, equal, wait_until

PATIENT = 'ack_wait: "1h"'  # no message is sent again because the test is slow
WINDOW_S = 0.1  # in which a stream knows a message id: the least, in place of two minutes


def change(home, stream, **settings):
    home.api("STREAM.UPDATE." + stream, {**home.api("STREAM.INFO." + stream)["config"], **settings})


def one_message_a_subject(home, is_on):
    change(home, "$MQTT_msgs", max_msgs_per_subject=1 if is_on else -1, discard="new", discard_new_per_subject=is_on)


def stay_away(home):
    """Until the queues have forgotten the ids of all messages so far. No session wants the probe."""
    change(home, "$MQTT_msgs", duplicate_window=int(WINDOW_S * 1e9))
    with home.program() as program:

        def is_new():
            return b'"duplicate"' not in program.request("$MQTT.msgs.probe", b"", header_block([(b"Nats-Msg-Id", b"probe")])).data

        check(is_new())
        wait_until(is_new)


def leave(home, **filters):
    """Clients of these names subscribe with QoS 2, and go away."""
    for name, wanted in filters.items():
        device = home.keeper(name)
        equal(device.subscribe(wanted, qos=2), [2])
        device.goodbye()


def queued_for(home, *names):
    """All that waits for these clients."""
    found = []
    for name in names:
        device = home.keeper(name)
        device.subscribe("end", qos=1)
        device.publish("end", qos=1)
        while (message := device.next()).topic != "end":
            found.append(message.payload)
        device.unsubscribe("end")
        device.goodbye()
    return found


def case_no_acknowledgement_without_the_copy_for_a_group():
    with Home(top="mappings { old: jobs }") as home:
        leave(home, worker="$share/g/jobs")
        one_message_a_subject(home, True)
        hub = home.device(version=5)
        equal([hub.publish(topic, topic, qos=1) for topic in ("jobs", "jobs", "old")], [0, 0x97, 0x97])
        home.restart()
        equal(queued_for(home, "worker"), [b"jobs"])


def case_a_publisher_sends_pubrel_again_long_after_a_kill():
    with Home() as home:
        leave(home, lamp="jobs", a="$share/g/jobs", b="$share/g/jobs", c="$share/other group/jobs/#")
        change(home, "$MQTT_qos2in", deny_delete=True)
        hub, jobs = home.keeper("hub"), [b"%02d" % number for number in range(20)]
        for number, job in enumerate(jobs, 1):
            hub.publish("jobs", job, qos=2, packet_id=number)
        home.restart()
        for names in (["lamp"], ["a", "b"], ["c"]):
            equal(sorted(queued_for(home, *names)), jobs)
        # No trace of the copies stays, as after an hour.
        wait_until(lambda: home.json("/varz")["mqtt"]["absent_sessions"] == 5)
        home.api("STREAM.PURGE.$MQTT_sess", {"filter": "$MQTT.sess.*.released"})
        home.api("STREAM.DELETE.$MQTT_msgs")
        home.restart()
        with home.program() as program:
            program.send(b"SUB jobs g 2\r\n")
            program.flush()
            hub = home.keeper("hub")
            for number in range(1, len(jobs) + 1):
                hub.release(number)
            equal(queued_for(home, "lamp", "a", "b", "c"), [])
            program.flush()
            equal(list(program.kept), [])


def case_only_the_missing_copy_is_written():
    named = {"mqtt": "sender_header: true", "top": "no_auth_user: ann, authorization { users: [ { user: ann, password: p } ] }"}
    for is_killed, settings in ((True, {}), (False, {}), (True, named)):
        with Home(**settings) as home:
            leave(home, a="$share/g/jobs")
            hub = home.keeper("hub")
            hub.publish("jobs", "first", qos=2)
            leave(home, lamp="jobs", b="$share/h/jobs")
            one_message_a_subject(home, True)
            hub.publish("jobs", "second", qos=2, packet_id=7, wait=False)
            hub.expect(PUBREC)
            hub.send(packet(0x62, b"\0\7"))
            wait_until(lambda: home.stored("$MQTT_msgs") == 3)
            equal(hub.waiting(), [])  # no PUBCOMP precedes the PINGRESP
            hub.vanish()
            wait_until(lambda: home.json("/varz")["mqtt"]["absent_sessions"] == 4)
            one_message_a_subject(home, False)
            if is_killed:
                home.restart()
            equal(queued_for(home, "lamp", "b"), [b"second"] * 2)
            stay_away(home)
            home.keeper("hub").release(7)
            equal(queued_for(home, "lamp", "b", "a"), [b"first", b"second"])


def case_a_queue_forgets_no_copy_while_a_kill_would_bring_the_message_back():
    def first_in(stream):
        return json.loads(program.request("$JS.API.STREAM.INFO." + stream).data)["state"]["first_seq"]

    with Home(PATIENT + ", max_qos2_pending: 200") as home, home.program() as program:
        lamp, hub = home.keeper("lamp"), home.keeper("hub")
        lamp.subscribe("x", qos=2)
        numbers = [number.to_bytes(2, "big") for number in range(1, 201)]
        hub.send(b"".join(packet(0x34, text("x") + number) for number in numbers))
        for _ in numbers:
            hub.expect(PUBREC)
        hub.send(b"".join(packet(0x62, number) for number in numbers))
        taken = [lamp.next(acknowledge=False) for _ in numbers]
        lamp.send(b"".join(packet(0x50, message.packet_id.to_bytes(2, "big")) for message in taken))

        def is_over():
            copy = first_in("$MQTT_msgs")
            check(copy <= first_in("$MQTT_qos2in"), "a copy has gone before its message")
            return copy > len(numbers)

        wait_until(is_over)
        for _ in numbers:
            hub.expect(PUBCOMP)


def case_one_member_of_a_mixed_group_gets_each_message():
    top = """reactors: 2
        accounts { A: { users: [{user: a, password: a}], exports: [{stream: jobs}], mappings { old: jobs }, jetstream: on }
                   B: { users: [{user: b, password: b}], imports: [{stream: {account: A, subject: jobs}}] } }
        no_auth_user: a"""
    for store in (STORE, MEMORY):
        with Home(PATIENT, top if store else top.replace(", jetstream: on", ""), store) as home, home.program() as program:
            leave(home, away="$share/g/jobs")
            members = [home.keeper("one"), home.keeper("other", 5), home.device(), home.keeper("far", user="b", password="b")]
            for member in members:
                member.subscribe("$share/g/jobs", qos=1)
            program.send(b"SUB jobs g 2\r\n")
            program.flush()
            hub, jobs = home.device(), [b"%03d" % number for number in range(200)]
            for number, job in enumerate(jobs):
                hub.publish("old" if number % 3 else "jobs", job, qos=1 + number % 2)
            got = [[] for _ in members]

            def has_all(members=members, got=got, jobs=jobs):
                program.flush()
                for member, its in zip(members, got, strict=True):
                    its += payloads(member.waiting())
                return sum(map(len, got)) + len(program.kept) >= len(jobs)

            wait_until(has_all)
            got.append([message.data for message in program.kept])
            check(all(got), "a member has got nothing")
            equal(sorted([job for its in got for job in its] + queued_for(home, "away")), jobs)


def case_a_session_gets_what_another_member_may_not():
    rights = 'permissions { subscribe: { deny: ["jobs.secret"] } }'
    with Home(top=f"authorization {{ users: [{{user: a}}, {{user: b, password: b, {rights}}}] }}\nno_auth_user: a") as home:
        worker, hub = home.keeper("worker"), home.device()
        worker.subscribe("$share/g/jobs/+", qos=1)
        with NatsClient(home.port(), user="b", **{"pass": "b"}) as program:
            program.send(b"SUB jobs.* g 2\r\n")
            program.flush()
            jobs = [b"%02d" % number for number in range(20)]
            for job in jobs:
                hub.publish("jobs/secret", job, qos=1)
            equal(sorted(payloads(worker.take(20))), jobs)


def case_a_session_takes_the_messages_that_a_hub_would_get_without_it():
    with Home(top="leafnodes { listen: 127.0.0.1:-1 }", store=MEMORY) as far, far.program() as program:
        program.send(b"SUB jobs g 2\r\nSUB end 3\r\n")
        program.flush()
        with Home(top=f'leafnodes {{ remotes [{{url: "nats-leaf://127.0.0.1:{far.port("leafnode connections")}"}}] }}') as near:
            hub = near.device()
            await_link_interest(near, "jobs", "end")
            hub.publish("jobs", "far", qos=1)
            worker, jobs = near.keeper("worker"), [b"%02d" % number for number in range(20)]
            worker.subscribe("$share/g/jobs", qos=1)
            for job in jobs:
                hub.publish("jobs", job, qos=1)
            hub.publish("end", "end")
            equal(payloads(worker.take(20)), jobs)
            equal([program.next().data for _ in range(2)], [b"far", b"end"])


def case_sessions_ask_and_answer_by_a_service_import():
    accounts = """accounts { A: { users: [{user: a, password: a}], exports: [{service: ask}] }
                             B: { users: [{user: b, password: b}], imports: [{service: {account: A, subject: ask}}] } }"""
    with Home(top=accounts, store=MEMORY) as home:
        service, asker = (home.keeper(name, 5, user=name, password=name) for name in "ab")
        service.subscribe("ask", "$share/g/ask", qos=1)
        asker.subscribe("answer", qos=1)
        asker.publish("ask", "how much?", qos=1, properties=[(8, "answer")])
        questions = service.take(2)
        equal([(message.payload, message.qos) for message in questions], [(b"how much?", 1)] * 2)
        service.publish(dict(questions[0].properties)[8].decode(), "42", qos=1)
        equal([(message.payload, message.qos) for message in asker.take(1)], [(b"42", 1)])


def case_one_copy_for_a_client_with_very_many_filters():
    with Home() as home:
        hub = home.device()
        for lamp in (home.device(version=5), home.keeper("lamp", 5)):
            lamp.subscribe(*[f"room/{number}" for number in range(300)], qos=1, properties=[(0x0B, 1)])
            lamp.subscribe("room/+", properties=[(0x0B, 2)])
            lamp.subscribe("room/7/#", properties=[(0x0B, 3)])
            lamp.subscribe("$share/g/jobs", qos=1, properties=[(0x0B, 4)])
            for qos in (0, 1):
                for topic, ids in (("room/7", [1, 2, 3]), ("room/8", [1, 2]), ("room/7/x", [3]), ("jobs", [4])):
                    hub.publish(topic, "x", qos=qos)
                    message = lamp.next()
                    wanted = (topic, 0 if ids == [3] else qos, ids)
                    equal((message.topic, message.qos, sorted(value for _, value in message.properties)), wanted)
            equal(lamp.waiting(), [])
            lamp.goodbye()


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
