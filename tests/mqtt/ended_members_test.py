#!/usr/bin/env python3
"""When the session of a member of a shared subscription ends, another member gets its unacknowledged messages with QoS 1, and
those with QoS 2 that were never sent. Without another member, they count as dropped.

    ended_members_test.py PIPIT [CASE]
"""

import itertools
import signal
import sys
from collections.abc import Iterable

from tests.mqtt.device import Device
from tests.mqtt.home import MEMORY, STORE, Home, payloads, run_cases
from tests.support.server_process import equal, wait_until

THREADS = "reactors: 3\n"
JOBS = "$share/workers/jobs/+"
CONTENT_TYPE, RESPONSE_TOPIC, SESSION_EXPIRY, RECEIVE_MAXIMUM, USER = 3, 8, 0x11, 0x21, 0x26


def join(device: Device, qos: int = 1) -> Device:
    equal(device.subscribe(JOBS, qos=qos), [qos])
    return device


def publish(home: Home, count: int, qos: int = 1, size: int = 0, topic: str = "jobs/a") -> list[bytes]:
    jobs, sender = [b"%04d" % number + bytes(size) for number in range(count)], home.device()
    for job in jobs:
        sender.publish(topic, job, qos=qos, wait=qos == 2 or job == jobs[-1])
    return jobs


def dropped(home: Home) -> int:
    return int(home.json("/varz")["mqtt"]["dropped_messages"])


def check_gets_only(home: Home, member: Device, jobs: Iterable[bytes]) -> None:
    """`member` has to be the only one."""
    expected = sorted(jobs)
    equal([job[:4] for job in sorted(payloads(member.take(len(expected))))], [job[:4] for job in expected])
    home.device().publish("jobs/end", "end", qos=1)
    equal([member.next().payload, dropped(home)], [b"end", 0])


def case_each_kind_of_member_passes_its_jobs_to_each_kind() -> None:
    for store, has_session, heir_has_session in itertools.product((STORE, MEMORY), (False, True), (False, True)):
        with Home("max_ack_pending: 5", THREADS, store) as home:
            first = join(home.keeper("first", 5) if has_session else home.device("first", 5))
            first.subscribe("own", qos=1)
            jobs = publish(home, 300)
            publish(home, 3, topic="own")
            first.take(2)
            first.subscribe("acknowledged")
            heir = join(home.keeper("heir") if heir_has_session else home.device())
            heir.subscribe("own", qos=1)
            home.device("first")
            check_gets_only(home, heir, jobs[2:])


def case_other_subscribers_and_groups_get_no_second_copy_and_properties_stay() -> None:
    properties = [(CONTENT_TYPE, b"a/b"), (RESPONSE_TOPIC, b"done"), (USER, ("Nats-Msg-Id", "7"))]
    for has_session in (False, True):
        with Home(top=THREADS) as home:
            first = join(home.keeper("first") if has_session else home.device("first"))
            others = {"jobs/+": home.keeper("audit"), "$share/others/jobs/+": home.device(), "$share/workers/+/a": home.device()}
            for name, other in others.items():
                other.subscribe(name, qos=1)
            sender = home.device(version=5)
            sender.publish("jobs/a", "job", qos=1, properties=properties)
            first.next(acknowledge=False)
            heir = join(home.device(version=5))
            home.device("first")
            job = heir.next()
            equal([job.topic, job.qos, sorted(job.properties)], ["jobs/a", 1, properties])
            sender.publish("jobs/a", "end", qos=1)
            for other in others.values():
                equal(payloads(other.take(2)), [b"job", b"end"])


def case_a_message_with_qos_2_is_passed_on_only_if_it_was_never_sent() -> None:
    for store, has_session, granted in itertools.product((STORE, MEMORY), (False, True), (1, 2)):
        with Home("max_qos2_pending: 2", THREADS, store) as home:
            first = join(home.keeper("first") if has_session else home.device("first"), granted)
            jobs = publish(home, 6, qos=2)
            for _ in range(2):
                first.next(acknowledge=False)
            heir = join(home.keeper("heir", 5, [(RECEIVE_MAXIMUM, 1)]), 2)
            home.device("first")
            check_gets_only(home, heir, jobs[2:] if granted == 2 else jobs)


def case_a_session_that_expires_after_a_restart_leaves_its_jobs_to_an_offline_member() -> None:
    with Home(top=THREADS) as home:
        home.api("STREAM.CREATE.JOBS", {"name": "JOBS", "subjects": ["jobs.stored"]})
        first = join(home.keeper("first", 5, [(RECEIVE_MAXIMUM, 1)]), 2)
        jobs = publish(home, 4, qos=2)
        with home.program() as program:
            program.request("jobs.stored", b"NATS")
        first.next(acknowledge=False)
        first.goodbye()
        join(home.keeper("heir")).goodbye()
        home.restart(signal.SIGTERM)
        home.device("first", 5, clean=False, properties=[(SESSION_EXPIRY, 1), (RECEIVE_MAXIMUM, 1)]).vanish()
        wait_until(lambda: len(home.queues()) == 1)
        home.restart()
        check_gets_only(home, home.keeper("heir"), [*jobs[1:], b"NATS"])


def case_a_stop_leaves_the_jobs_of_a_clean_session_to_an_offline_member() -> None:
    with Home(top=THREADS) as home:
        first = join(home.device())
        jobs = publish(home, 20)
        for _ in jobs:
            first.next(acknowledge=False)
        join(home.keeper("heir")).goodbye()
        home.restart(signal.SIGTERM)
        check_gets_only(home, home.keeper("heir"), jobs)


def case_a_nats_client_in_the_group_gets_the_jobs() -> None:
    with Home(top=THREADS) as home, home.program() as program:
        first = join(home.device())
        jobs = publish(home, 1)
        first.next(acknowledge=False)
        program.send(b"SUB jobs.* workers 9\r\n")
        program.flush()
        first.vanish()
        equal([program.next().data], jobs)


def case_without_a_member_that_may_read_them_the_jobs_count_as_dropped() -> None:
    users = 'no_auth_user: a, authorization { users: [ { user: a }, { user: b, password: b, permissions { subscribe { deny: "jobs.a" } } } ] }'
    for store, has_session, has_other in itertools.product((STORE, MEMORY), (False, True), (False, True)):
        with Home(top=THREADS + users, store=store) as home:
            first = join(home.keeper("first") if has_session else home.device("first"))
            for _ in publish(home, 7):
                first.next(acknowledge=False)
            others = [join(member("other" + name, user="b", password="b"))
                      for name, member in (("1", home.device), ("2", home.keeper)) if has_other]
            home.device("first")
            wait_until(lambda home=home: dropped(home) == 7)
            equal([other.waiting() for other in others], [[]] * len(others))


def case_a_long_queue_does_not_make_a_slow_consumer_of_the_other_member() -> None:
    with Home('max_ack_pending: 4, ack_wait: "1h"', THREADS + "max_payload: 50K\nmax_pending: 400K") as home:
        join(home.keeper("first")).goodbye()
        jobs = publish(home, 50, size=10_000)
        heir = join(home.device(version=5))
        home.device("first", expect=None)
        wait_until(lambda: home.stored("$MQTT_msgs") < 35)
        check_gets_only(home, heir, jobs)


def case_a_member_that_takes_nothing_does_not_keep_the_session_from_ending() -> None:
    with Home('max_ack_pending: 1, ack_wait: "1s"', THREADS + "max_payload: 50K\nmax_pending: 400K") as home:
        join(home.keeper("first")).goodbye()
        jobs = publish(home, 50, size=10_000)
        heir = join(home.device(version=5))
        home.device("first")
        taken = len(jobs) - dropped(home)
        equal([0 < taken < len(jobs), payloads(heir.take(taken)) == jobs[:taken]], [True, True])


def case_the_copies_for_other_members_are_limited_by_max_pending() -> None:
    with Home(top="reactors: 1\nmax_payload: 50K\nmax_pending: 100K") as home:
        first, sender = join(home.device(version=5)), home.device()
        sent = []
        for _ in range(3):
            sender.publish("jobs/a", bytes(40_000), qos=1)
            sent.append(first.next(acknowledge=False))
        sender.publish("jobs/a", "waits", qos=1)
        equal(first.waiting(), [])
        first.acknowledge(sent[0])
        equal(first.next().payload, b"waits")


def case_the_store_needs_no_room_for_a_second_copy_of_the_queue() -> None:
    with Home(store=STORE.replace("1G", "300K")) as home:
        join(home.keeper("first")).goodbye()
        jobs = publish(home, 20, size=10_000)
        join(home.keeper("heir")).goodbye()
        home.device("first")
        check_gets_only(home, home.keeper("heir"), jobs)


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
