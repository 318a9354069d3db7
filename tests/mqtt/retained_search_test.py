#!/usr/bin/env python3
"""Searches for retained messages that take many turns of a reactor: what they find, and in which order it arrives.

retained_search_test.py PIPIT [CASE]
"""

import sys
from itertools import product

from tests.mqtt.device import packet
from tests.mqtt.home import MEMORY, STORE, Home, run_cases
from tests.support.server_process import check, equal, wait_until

SITES = 3000
ALARMS = ["site/0/alarm", "site/1500/alarm", "site/999/alarm"]


def filled(home):
    sensor = home.device()
    for topic in [f"site/{number}/value" for number in range(SITES)] + ALARMS + ["site"]:
        sensor.publish(topic, "0", retain=True)
    sensor.waiting()
    return sensor


def case_clients_search_at_once_and_some_leave():
    with Home(top="reactors: 1", store=MEMORY) as home:
        filled(home)
        displays = [home.device(), home.keeper("keeper"), home.device(version=5)]
        leaving = [home.device(), home.keeper("leaver")]
        for each in leaving + displays:
            for filters in (["site/+/alarm", "site"], ["site/+/fire"], ["site/999/#"]):
                each.ask_to_subscribe(*filters)
        for each in leaving:
            each.close()
        for each in displays:
            equal(each.granted(1), [0, 0])
            check(not each.kept, "a message has come before its SUBACK")
            each.granted(2)
            equal([message.topic for message in each.kept], [*ALARMS, "site"])
            each.granted(3)
            equal([message.topic for message in each.waiting()][4:], ["site/999/alarm", "site/999/value"])


def case_live_messages_follow_the_retained_ones():
    with Home(top="reactors: 1", store=MEMORY) as home:
        sensor = filled(home)
        for display in (home.device(), home.keeper("keeper")):
            display.subscribe("site/#")
            for number in range(3):
                sensor.publish("site/999/value", f"live {number}")
            got = display.take(SITES + 4 + 3)
            check(all(message.retain for message in got[:-3]))
            equal(len({message.topic for message in got}), SITES + 4)
            equal([message.payload for message in got[-3:]], [b"live 0", b"live 1", b"live 2"])
            equal(display.waiting(), [])


def case_a_value_that_changes_meanwhile_never_goes_back():
    with Home(top="reactors: 1", store=MEMORY) as home:
        sensor, value = filled(home), 0
        for display in (home.device(), home.keeper("keeper")):
            asked = display.ask_to_subscribe("site/+/alarm", "site/+/fire")
            for _ in range(5):
                value += 1
                for topic in ALARMS:
                    sensor.publish(topic, str(value), retain=True)
                sensor.waiting()
            display.granted(asked)
            got = display.waiting()
            for topic in ALARMS:
                values = [int(message.payload) for message in got if message.topic == topic]
                equal((values, values[-1]), (sorted(values), value))


def values_of(display, topic):
    """Until the message "last"."""
    found = []
    while (message := display.next()).payload != b"last":
        found.append(message)
    return [message.payload for message in found + display.waiting() if message.topic == topic]


def case_an_old_value_never_follows_a_newer_message():
    filters = [*(f"site/+/fire{number}" for number in range(10)), "site/+/alarm"]
    for store in (MEMORY, STORE):
        with Home(top="reactors: 1, max_payload: 100KB, max_pending: 400KB", store=store) as home:
            sensor = filled(home)
            for number, (stays, qos, floods) in enumerate(product((False, True), (0, 1, 2), (False, True))):
                display = home.keeper(f"display {number}") if stays else home.device()
                display.subscribe("flood", "end", qos=qos)
                asked = display.ask_to_subscribe(*filters, qos=qos)
                for _ in range(4 * floods):  # more than can be held
                    sensor.publish("flood", b"x" * 20_000)
                for _ in range(10):
                    sensor.publish(ALARMS[-1], "new", qos=qos)
                    sensor.waiting()
                display.granted(asked)
                sensor.publish("end", "last", qos=qos)
                values = values_of(display, ALARMS[-1])
                equal((stays, qos, floods, values), (stays, qos, floods, [b"0"] + [b"new"] * (len(values) - 1)))
                display.goodbye()


def case_nor_does_it_while_it_waits_behind_a_backlog():
    with Home(top="reactors: 1") as home:
        home.api("STREAM.CREATE.alarms", {"name": "alarms", "subjects": ["alarm"]})
        sensor = home.device()
        sensor.publish("alarm", "old", qos=1, retain=True)
        for leaves in (False, True):
            display = home.keeper(f"display {leaves}", 5)
            display.subscribe("log", qos=1)
            display.goodbye()
            for _ in range(5):
                sensor.publish("log", "x", qos=1)
            display = home.keeper(f"display {leaves}", 5, [(0x21, 1)])
            display.subscribe("alarm", qos=1)
            if leaves:
                display.vanish()
                sensor.publish("alarm", "new", qos=1)
                display = home.keeper(f"display {leaves}", 5)
            else:
                with home.program() as program:
                    program.request("alarm", "new")
            sensor.publish("log", "last", qos=1)
            equal(values_of(display, "alarm"), [b"old", b"new"])
            display.goodbye()


def case_too_many_live_messages_cost_the_order_and_nothing_else():
    with Home(top="reactors: 1, max_payload: 100KB, max_pending: 400KB", store=MEMORY) as home:
        sensor, display = filled(home), home.device()
        display.subscribe("live", *(f"site/+/fire{number}" for number in range(10)), "site/+/alarm")
        payloads = [b"%d" % number * 20_000 for number in range(6)]
        for payload in payloads:
            sensor.publish("live", payload)
        got = display.take(6 + 3)
        equal([message.payload for message in got if not message.retain], payloads)


def case_a_crowd_says_goodbye():
    with Home(top="reactors: 1", store=MEMORY) as home:
        crowd = [home.device(f"lamp {number}") for number in range(300)]
        busy = filled(home)
        busy.ask_to_subscribe("site/+/fire")  # its steps let the packets of the others pile up
        for each in crowd:
            each.send(packet(0xE0) + packet(0xC0))
        equal([each.read() for each in crowd], [None] * len(crowd))
        wait_until(lambda: home.json("/varz")["connections"] == 1)


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
