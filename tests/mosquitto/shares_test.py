#!/usr/bin/env python3
"""Shared subscriptions with one name and different filters are independent (MQTT 5, 4.8.2).

shares_test.py PIPIT [CASE]
"""

import signal
import sys

from tests.mqtt.home import MEMORY, STORE, Home, payloads, run_cases
from tests.support.nats_client import header_block
from tests.support.server_process import check, equal

JOBS = [b"%02d" % number for number in range(30)]
FILTERS = {"all": "$share/g/plant/#", "alarms": "$share/g/+/alarm", "one": "$share/g/plant/alarm",
           "parent": "$share/g/plant/alarm/#"}  # fmt: skip


def case_each_filter_gets_every_message():
    for store in (STORE, MEMORY):
        with Home(store=store) as home:
            sensor = home.device()
            members = [home.device(f"{name} {clean}", clean=clean) for name in FILTERS for clean in (True, False)]
            for index, wanted in enumerate(FILTERS.values()):
                members[2 * index + index % 2].subscribe(wanted, qos=1)
            for qos in (0, 1):
                for job in JOBS:
                    sensor.publish("plant/alarm", job, qos=qos)
                for index in range(len(FILTERS)):
                    equal(sorted(payloads(members[2 * index + index % 2].take(len(JOBS)))), JOBS)
            equal([member.waiting() for member in members], [[]] * len(members))


def case_one_session_gets_a_copy_for_each_filter_after_a_restart():
    with Home() as home:
        lamp = home.keeper("lamp", 5)
        for number, wanted in enumerate(FILTERS.values(), 1):
            lamp.subscribe(wanted, qos=1, properties=[(0x0B, number)])
        lamp.goodbye()
        home.device().publish("plant/alarm", qos=2)
        home.restart(signal.SIGTERM)
        equal(sorted(dict(each.properties)[0x0B] for each in home.keeper("lamp", 5).take(4)), [1, 2, 3, 4])


def case_nats_members_share_with_the_same_filter():
    for same, other in (("alarms", "one"), ("one", "alarms")):
        with Home(store=MEMORY) as home, home.program() as program:
            members = {name: home.device() for name in (same, other)}
            for name, member in members.items():
                member.subscribe(FILTERS[name], "end")
            program.send(b"SUB %s g 2\r\nSUB > g 3\r\n" % (b"*.alarm" if same == "alarms" else b"plant.alarm"))
            program.flush()
            for job in JOBS * 3:
                program.publish("plant.alarm", job)
            program.publish("end", b"end")
            got = {name: list(iter(lambda member=member: member.next().payload, b"end"))
                   for name, member in members.items()}  # fmt: skip
            by_nats = list(iter(lambda program=program: program.next().data, b"end"))
            equal(sorted(got[other]), sorted(JOBS * 3))
            equal(sorted(got[same] + by_nats), sorted(JOBS * 3))
            check(got[same] and by_nats, "a member has got nothing")


def case_a_copy_that_names_only_its_queue_is_delivered():
    """As earlier releases have stored it."""
    with Home() as home, home.program() as program:
        lamp = home.keeper("lamp")
        lamp.subscribe(FILTERS["all"], qos=1)
        config = home.api("CONSUMER.INFO.$MQTT_msgs." + home.queues()[0])["config"]
        subject = (config.get("filter_subject") or config["filter_subjects"][0]).replace(">", "plant.alarm")
        program.request(subject, b"old", header_block([(b"Nmqtt-Pub", b"1"), (b"Nmqtt-Group", b"g")]))
        equal(lamp.next()[:3], ("plant/alarm", b"old", 1))


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
