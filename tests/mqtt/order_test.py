#!/usr/bin/env python3
"""A subscriber gets what one client id has published in that order, whatever the QoS, and its will too.

order_test.py PIPIT [CASE]
"""

import random
import signal
import sys

from tests.mqtt.device import PUBREC, Message
from tests.mqtt.home import MEMORY, STORE, Home, payloads, run_cases
from tests.support.server_process import await_link_interest, equal, wait_until

PATIENT = 'ack_wait: "1h"'
WILL = Message("plug/state", b"Offline", 1, True)
RECEIVE_MAXIMUM, WILL_DELAY = 0x21, 0x18


def homes():
    for store in (STORE, MEMORY):
        with Home(PATIENT, "reactors: 3", store) as home:
            yield home


def publish_all(device, topic, plan):
    """Sends (payload, QoS) without a wait. Returns the packet ids with QoS 2."""
    sent = [(device.publish(topic, payload, qos, wait=False), qos) for payload, qos in plan]
    return [packet_id for packet_id, qos in sent if qos == 2]


def case_online_follows_the_will():
    for home in homes():
        hub, plugs = home.keeper("hub"), [home.device("plug", will=WILL)]
        hub.subscribe("plug/+", qos=1)
        for _ in range(10):
            plugs.append(home.device("plug", will=WILL))
            plugs[-1].publish(WILL.topic, "Online", retain=True)
            equal(payloads(hub.take(2)), [b"Offline", b"Online"])


def case_online_follows_a_delayed_will():
    for home in homes():
        hub = home.keeper("hub")
        hub.subscribe("plug/+", qos=1)
        for _ in range(5):
            home.keeper("plug", 5, will=WILL, will_properties=[(WILL_DELAY, 3600)]).vanish()
            plug = home.device("plug")
            plug.publish(WILL.topic, "Online")
            equal(payloads(hub.take(2)), [b"Offline", b"Online"])


def case_a_subscriber_that_returns_gets_the_retained_message_last():
    for home in homes():
        hub = home.keeper("hub")
        hub.subscribe("plug/+", qos=1)
        for _ in range(5):
            hub.waiting()
            hub.goodbye()
            home.device("plug", will=WILL).vanish()
            plug = home.device("plug")
            plug.publish(WILL.topic, "Online", retain=True)
            plug.publish("other", qos=1)
            hub = home.keeper("hub")
            hub.subscribe("plug/+", qos=1)
            equal(payloads(hub.take(2)), [b"Offline", b"Online"])


def case_a_retained_message_follows_the_backlog_on_the_next_connection_too():
    for home in homes():
        hub, plug = home.keeper("hub"), home.device()
        hub.subscribe("x", qos=1)
        hub.goodbye()
        for payload in "123":
            plug.publish("x", payload, qos=1, retain=True)
        hub = home.keeper("hub", 5, [(RECEIVE_MAXIMUM, 1)])
        hub.subscribe("x", qos=1)
        hub.vanish()
        equal(payloads(home.keeper("hub").take(4)), [b"1", b"2", b"3", b"3"])


def case_live_messages_follow_a_backlog():
    """The payloads repeat, so the backlog has the same messages that come later."""
    for home in homes():
        hub, plug = home.keeper("hub"), home.device()
        hub.subscribe("x", qos=1)
        hub.goodbye()
        missed = [(b"%d" % (number % 3), 1) for number in range(30)]
        later = [(b"live", 0), (b"0", 1), (b"live", 0), (b"1", 1), (b"live", 0)]
        for payload, qos in missed:
            plug.publish("x", payload, qos)
        hub = home.keeper("hub", 5, [(RECEIVE_MAXIMUM, 2)])
        for payload, qos in later:
            plug.publish("x", payload, qos)
        equal(payloads(hub.take(35)), [payload for payload, _ in missed + later])


def case_every_mix_of_several_publishers():
    dice = random.Random(1)
    for home in homes():
        hubs = [
            home.keeper("a"),
            home.keeper("b", 5, [(RECEIVE_MAXIMUM, 3)]),
            home.device("c", 5, properties=[(RECEIVE_MAXIMUM, 3)]),
        ]
        for hub in hubs:
            hub.subscribe("mix/+", qos=1)
        plugs = {"mix/kept": home.keeper("kept"), "mix/clean": home.device(), "mix/new": home.keeper("new", 5)}
        plans = {
            topic: [(b"%d" % (number % 7), dice.choice((0, 0, 1, 2))) for number in range(60)] + [(b"end", 0)]
            for topic in plugs
        }
        for number in range(61):
            for topic, plug in plugs.items():
                plug.publish(topic, *plans[topic][number], wait=False)
        for hub in hubs:
            got = hub.take(3 * 61)
            for topic, plan in plans.items():
                equal([each.payload for each in got if each.topic == topic], [payload for payload, _ in plan])


def case_other_publishers_pass_a_message_that_waits():
    for home in homes():
        for hub in (
            home.keeper("hub", 5, [(RECEIVE_MAXIMUM, 1)]),
            home.device("", 5, properties=[(RECEIVE_MAXIMUM, 1)]),
        ):
            plug, other = home.device(), home.device()
            hub.subscribe("x", qos=1)
            for payload, qos in (("1", 1), ("2", 1), ("3", 0)):
                plug.publish("x", payload, qos)
            plug.waiting()
            first = hub.next(acknowledge=False)
            other.publish("x", "passes")
            equal(hub.next().payload, b"passes")
            hub.acknowledge(first)
            equal(payloads(hub.take(2)), [b"2", b"3"])


def case_a_message_that_the_store_refuses_holds_up_no_other():
    with Home(store=STORE.replace("1G", "1M")) as home:
        hub, plug = home.keeper("hub"), home.device(version=5)
        hub.subscribe("x", qos=1)
        home.api("STREAM.UPDATE.$MQTT_msgs", {**home.api("STREAM.INFO.$MQTT_msgs")["config"], "max_msg_size": 200})
        equal(plug.publish("x", b"x" * 300, qos=1), 0x80)
        plug.publish("x", "after")
        equal(hub.next().payload, b"after")


def case_held_messages_have_a_limit():
    with Home(PATIENT, "max_pending: 100K\nmax_payload: 50K") as home:
        hub, plug = home.keeper("hub", 5, [(RECEIVE_MAXIMUM, 1)]), home.device()
        hub.subscribe("x", qos=1)
        for qos in (1, 1, 0, 0, 0):
            plug.publish("x", b"x" * (1 if qos else 40_000), qos)
        plug.waiting()
        # The second message with QoS 1 waits for an acknowledgement, and the large ones do not wait for it.
        sizes = [len(payload) for payload in payloads(hub.take(5))]
        equal((sorted(sizes), sizes[-1]), ([1, 1, 40_000, 40_000, 40_000], 1))


def case_a_subscriber_that_is_far_behind():
    with Home(PATIENT) as home:
        hub, plug = home.keeper("hub"), home.device()
        hub.subscribe("x", qos=1)
        plan = [(b"%d" % number, 1) for number in range(5500)] + [(b"live", 0), (b"last", 1)]
        publish_all(plug, "x", plan[:-1])
        plug.publish("x", *plan[-1])
        for payload, _ in plan:
            equal(hub.next().payload, payload)


def case_qos_2_that_is_published_before_its_pubrel_comes_once():
    with Home(PATIENT) as home:
        hub, plug = home.keeper("hub"), home.keeper("plug")
        hub.subscribe("x", qos=1)
        packet_ids = publish_all(plug, "x", [("first", 2)])
        plug.expect(PUBREC)
        plug.publish("x", "second", qos=1)
        equal(payloads(hub.take(2)), [b"first", b"second"])
        wait_until(lambda: home.stored("$MQTT_msgs") == 0)
        home.restart()
        hub, plug = home.keeper("hub"), home.keeper("plug")
        plug.release(packet_ids[0])
        plug.publish("x", "third", qos=1)
        equal(hub.next().payload, b"third")
        equal(home.stored("$MQTT_qos2in"), 0)


def case_a_will_follows_qos_2_without_pubrel():
    with Home(PATIENT) as home:
        hub, plug = home.keeper("hub"), home.keeper("plug", will=WILL)
        hub.subscribe("plug/+", qos=1)
        packet_id = plug.publish(WILL.topic, "Online", 2, wait=False)
        plug.expect(PUBREC)
        plug.vanish()
        plug = home.keeper("plug")
        plug.release(packet_id)
        plug.publish(WILL.topic, "end", 1)
        equal(payloads(hub.take(3)), [b"Online", b"Offline", b"end"])


def case_across_a_leaf_link():
    with Home(PATIENT, "leafnodes { listen: 127.0.0.1:-1 }\nserver_name: hub", MEMORY) as far:
        remote = f'leafnodes {{ remotes [ {{ url: "nats://127.0.0.1:{far.ready().port("leafnode connections")}" }} ] }}'
        with Home(PATIENT, remote + "\nserver_name: edge") as near:
            hub, plug = near.keeper("hub"), far.device()
            hub.subscribe("x", qos=1)
            await_link_interest(far, "x")
            plan = [(b"%d" % number, number % 2) for number in range(40)]
            publish_all(plug, "x", plan)
            equal(payloads(hub.take(40)), [payload for payload, _ in plan])


def case_a_reader_with_a_backlog_is_not_closed_for_live_messages():
    """They would exceed max_pending if all of them waited for the backlog."""
    with Home(PATIENT, "max_payload: 64K, max_pending: 1M") as home:
        hub, plug = home.keeper("hub", 5), home.device("plug")
        hub.subscribe(("queued", 1), ("live", 0))
        hub.goodbye()
        publish_all(plug, "queued", [(b"x", 1)] * 199)
        plug.publish("queued", "x", 1)
        hub, camera = home.keeper("hub", 5, properties=[(RECEIVE_MAXIMUM, 1)]), home.device("camera")
        topics = []
        while len(topics) < 400:
            topics.append(hub.next().topic)
            if topics[-1] == "queued":
                camera.publish("live", b"x" * 10_000)
                camera.waiting()
        equal(topics.count("live"), 200)


def case_a_resent_message_with_qos_2_keeps_its_place():
    with Home(PATIENT) as home:
        lamp, plug = home.device(), home.keeper("plug")
        lamp.subscribe("t")
        plug.publish("t", "first", 2, wait=False, packet_id=7)
        plug.expect(PUBREC)
        plug = home.keeper("plug")
        plug.publish("t", "first", 2, wait=False, packet_id=7, duplicate=True)
        plug.expect(PUBREC)
        plug.publish("t", "second", 1)
        plug.release(7)
        plug.publish("t", "end", 1)
        equal(payloads(lamp.take(3)), [b"first", b"second", b"end"])


def case_a_stop_publishes_no_message_twice_for_the_sake_of_a_will():
    with Home(PATIENT) as home:
        home.api("STREAM.CREATE.S", {"name": "S", "subjects": ["t"]})
        plug = home.keeper("plug", will=WILL)
        packet_id = plug.publish("t", "once", 2, wait=False)
        plug.expect(PUBREC)
        home.restart(signal.SIGTERM)
        plug = home.keeper("plug")
        plug.release(packet_id)
        plug.publish("t", "end", 1)
        wait_until(lambda: home.api("STREAM.MSG.GET.S", {"last_by_subj": "t"}).get("message", {}).get("data") == "ZW5k")
        equal(home.stored("S"), 2)


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:], at_once=3)
