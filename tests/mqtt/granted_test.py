#!/usr/bin/env python3
"""Rights, mappings and limits hold on every way that a message or a client takes: by the queue of a session, with QoS 2,
as a delayed will, by WebSocket, and after a reload.

    granted_test.py PIPIT [CASE]
"""

import sys

from tests.mqtt.device import PUBACK, Message, packet, text
from tests.mqtt.home import MEMORY, STORE, Home, payloads, run_cases
from tests.support.server_process import WebSocket, check, equal

LAMP = {"user": "lamp", "password": "lamp"}
DELAYED = [(0x18, 1)]


def users(permissions):
    """The user `lamp` has these. Clients without a name may do everything."""
    lamp = f"{{ user: lamp, password: lamp, permissions {{ {permissions} }} }}"
    return f"no_auth_user: hub\nauthorization {{ users: [ {{ user: hub, password: hub }}, {lamp} ] }}\n"


def case_a_deny_for_a_group_holds_for_the_queue_of_a_session():
    for store in (STORE, MEMORY):
        with Home(top=users('subscribe { deny: [ "jobs.secret workers" ] }'), store=store) as home:
            lamp, hub = home.keeper("lamp", 5, **LAMP), home.device()
            equal(lamp.subscribe("$share/workers/jobs/+", qos=1), [1])
            for topic in ("jobs/secret", "jobs/open"):
                hub.publish(topic, qos=1)
            equal(lamp.next().topic, "jobs/open")


def case_a_reload_changes_the_queue_of_a_session_with_many_filters():
    with Home("filter_subscriptions: true", users('subscribe: [ "own.>", "old.>" ]')) as home:
        lamp, hub = home.keeper("lamp", 5, **LAMP), home.device()
        for topic in (*(f"own/{number}" for number in range(20)), "+/state", "$share/all/old/jobs"):
            equal(lamp.subscribe(topic, qos=1), [1])
        home.reload('"old.>"', '"new.>"')
        lamp.subscribe("own/last", qos=1)
        member = home.keeper("member", 5)
        member.subscribe("$share/all/old/jobs", qos=1)
        for topic in ("old/state", *["old/jobs"] * 10, "new/state", "own/last"):
            hub.publish(topic, qos=1)
        equal([message.topic for message in lamp.take(2)], ["new/state", "own/last"])
        equal({message.topic for message in member.take(10)}, {"old/jobs"})


def case_each_group_of_a_session_has_its_own_qos_and_identifier():
    with Home() as home:
        lamp = home.keeper("lamp", 5)
        for number in (1, 2):
            lamp.subscribe(f"$share/group {number}/jobs", qos=number, properties=[(0x0B, number)])
        home.device().publish("jobs", qos=2)
        home.keeper("dying", 5, will=Message("jobs", b"", 2), will_properties=DELAYED).close()
        for _ in range(2):
            got = [lamp.next(acknowledge=False) for _ in range(2)]
            equal(sorted((each.qos, each.properties) for each in got), [(1, ((0x0B, 1),)), (2, ((0x0B, 2),))])


def case_a_request_from_the_queue_or_a_retained_one_may_be_answered():
    with Home(top=users('subscribe: [ "ask.*" ], allow_responses: true')) as home:
        lamp, hub = home.keeper("lamp", 5, **LAMP), home.device("hub", 5)
        hub.subscribe("answer/+")
        hub.publish("ask/1", "?", qos=1, retain=True, properties=[(8, "answer/1")])
        lamp.subscribe("ask/+", qos=1)
        hub.publish("ask/2", "?", qos=1, properties=[(8, "answer/2")])
        lamp.take(2)
        equal([lamp.publish(f"answer/{number}", qos=1) for number in (1, 1, 2, 2, 3)], [0, 0x87, 0, 0x87, 0x87])
        equal([message.topic for message in hub.take(2)], ["answer/1", "answer/2"])


def case_a_refused_message_with_qos_2_has_a_reason():
    with Home(top=users('publish: [ "new.open" ]') + 'mappings { "old.>": "new.>" }') as home:
        lamp, hub = home.keeper("lamp", 5, **LAMP), home.device()
        hub.subscribe("#")
        equal([lamp.publish(topic, topic, qos=2) for topic in ("other", "old/secret", "old/open")], [0x87, 0x87, 0])
        equal(hub.next()[:2], ("new/open", b"old/open"))


def case_pubacks_have_the_order_of_their_messages():
    """Each kind takes its own time: a retained message, its removal, a plain one, and those that are refused."""
    refused = ("secret", "$JS/API/INFO")
    kinds = [(0x33, "state", b"on"), (0x32, "plain", b"x"), (0x33, "state", b""), (0x32, "plain", b"x"),
             *[(0x32, topic, b"x") for topic in refused]] * 20  # fmt: skip
    with Home(top=users('publish { deny: [ "secret" ] }') + "reactors: 2") as home:
        for version in (4, 5):
            lamp, properties = home.device(version=version, **LAMP), b"\0" if version == 5 else b""
            lamp.send(b"".join(packet(first, text(topic) + bytes([0, number]) + properties + payload)
                               for number, (first, topic, payload) in enumerate(kinds, 1)))  # fmt: skip
            for number, (_, topic, _) in enumerate(kinds, 1):
                answer = lamp.expect(PUBACK)
                equal((answer[1], sum(answer[2:3])), (number, 0x87 if version == 5 and topic in refused else 0))


def case_a_delayed_will_is_mapped_before_its_right_is_judged():
    with Home(top=users('publish { deny: [ "new.secret" ] }') + 'mappings { "old.>": "new.>" }') as home:
        hub = home.device()
        hub.subscribe("#")
        home.keeper("first", 5, will=Message("old/secret", b""), will_properties=DELAYED, **LAMP).vanish()
        home.keeper("second", 5, will=Message("old/open", b""), will_properties=DELAYED, **LAMP).vanish()
        equal([message.topic for message in (hub.next(), *hub.waiting())], ["new/open"])


def case_a_delayed_will_counts_as_a_retained_message():
    with Home(mqtt="max_retained_messages: 1") as home:
        hub = home.device()
        hub.publish("state/1", "kept", qos=1, retain=True)
        hub.subscribe("state/2")
        home.keeper("dying", 5, will=Message("state/2", b"surplus", 0, True), will_properties=DELAYED).close()
        equal(hub.next().payload, b"surplus")
        hub.subscribe("state/2")
        equal(payloads(hub.waiting()), [])


def times_held_back(home, device):
    """By two messages, each of which has more bytes than the limit allows in a second."""
    before = home.json("/varz").get("limits_met", {}).get("publish_rate", 0)
    for _ in range(2):
        device.publish("x", b"1" * 1100)
    device.waiting()
    return home.json("/varz").get("limits_met", {}).get("publish_rate", 0) - before


def case_a_reload_changes_the_rate_of_connected_clients():
    with Home(top="max_bytes_per_second: 0", store=MEMORY) as home:
        lamp = home.device()
        home.reload("per_second: 0", "per_second: 1000")
        check(times_held_back(home, lamp) > 0)
        home.reload("per_second: 1000", "per_second: 0")
        equal(times_held_back(home, lamp), 0)


def case_the_rate_of_the_websocket_block_holds_for_pages():
    pages = "websocket { listen: 127.0.0.1:-1, no_tls: true, max_bytes_per_second: 1000 }"
    with Home(top=pages, store=MEMORY) as home:

        def as_page(former):
            former.close()
            return WebSocket(home.port("websocket clients"), ["Sec-WebSocket-Protocol: mqtt"])

        equal(times_held_back(home, home.device()), 0)
        check(times_held_back(home, home.device(wrap=as_page)) > 0)


def case_a_dashboard_asks_for_all_of_sys_and_gets_the_figures_alone():
    with Home() as home:
        for dashboard in (home.device(), home.keeper("dashboard")):
            equal(dashboard.subscribe("$SYS/#", "end", qos=1), [1, 1])
            got = [dashboard.next()]
            with home.program() as program:
                for subject in ("$SYS.other", "$SYS.broker.own", "end"):
                    program.publish(subject)
                program.flush()
            while (message := dashboard.next()).topic != "end":
                got.append(message)
            topics = {message.topic for message in got}
            check("$SYS/broker/own" in topics and all(topic.startswith("$SYS/broker/") for topic in topics), topics)
            equal(dashboard.unsubscribe("$SYS/#"), [])


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
