#!/usr/bin/env python3
"""{{name()}} and {{client_id()}} in permissions, and mqtt.filter_subscriptions.

templates_test.py PIPIT [CASE]
"""

import json
import signal
import sys

from tests.mqtt.device import Message
from tests.mqtt.home import MEMORY, STORE, Home, run_cases
from tests.support.nats_client import NatsClient
from tests.support.server_process import check, equal

REFUSED = 0x87
ODD_NAMES = ["+", "#", "*", ">", "a/b", "a//b", "a%2Fb", "$SYS", "a.>", "*.a"]


def users(permissions, *names):
    listed = ", ".join(f"{{ user: {json.dumps(name)}, password: x }}" for name in names)
    return f"""no_auth_user: hub
        authorization {{ default_permissions {{ {permissions} }}
                         users: [ {{ user: hub, password: x, permissions {{ publish: ">" }} }}, {listed} ] }}"""


def login(home, user, client_id="", **more):
    return home.device(client_id, 5, user=user, password="x", **more)


def writable(device, *topics):
    return [topic for topic in topics if device.publish(topic, qos=1) != REFUSED]


def topics_of(device, hub):
    """What the device gets before the next message on "end"."""
    hub.publish("end", qos=1)
    return list(iter(lambda: device.next().topic, "end"))


def case_a_name_is_one_level():
    rules = 'publish: ["user.{{name()}}.>", "id.dev-{{client_id()}}"]'
    names = ["a", "a.b", "a b", "{{client_id()}}"]
    with Home(top=users(rules, *names), store=MEMORY) as home:
        topics = [f"user/{name}/x" for name in names] + [f"id/dev-{name}" for name in names] + ["id/dev-a/b"]
        for name in names:
            equal(writable(login(home, name, name), *topics), [f"user/{name}/x", f"id/dev-{name}"])
        equal(writable(login(home, "a.b"), "user/a/b/x"), [])


def case_an_odd_name_allows_nothing():
    rules = 'publish: ["{{name()}}.>", "{{client_id()}}.>"], subscribe: ["{{name()}}.>", "{{client_id()}}.>"]'
    with Home(top=users(rules, *ODD_NAMES), store=MEMORY) as home:
        for name in ODD_NAMES:
            lamp = login(home, name, name)
            equal((name, writable(lamp, "a/b/x", "a.b/x", "a/x", "a/a/x", "*/x", ">/x", "a%2Fb/x")), (name, []))
            equal((name, lamp.subscribe("#", "+/#", "a/#", "a/b/#", "$SYS/broker/#")), (name, [REFUSED] * 5))


def case_no_name_reaches_inboxes():
    with Home(top=users('subscribe: ["{{name()}}.>", "{{client_id()}}.>"]', "lamp", "_INBOX"), store=MEMORY) as home:
        equal(login(home, "_INBOX", "a").subscribe("_INBOX/x", "a/x"), [REFUSED, 0])
        equal(login(home, "lamp", "_INBOX").subscribe("_INBOX/x", "lamp/x"), [REFUSED, 0])


def case_a_leading_wildcard_reaches_no_reserved_subject():
    rules = 'publish: ["*.{{name()}}.>", "$KV.own.>"], subscribe: ["*.{{name()}}.>", "_INBOX.*.*"]'
    with Home(top=users(rules, "API", "own", "other"), store=MEMORY) as home:
        port = home.ready().port()
        with NatsClient(port, user="API", **{"pass": "x"}) as program:
            program.publish("$JS.API.STREAM.PURGE.any")
            home.wait_log("Publish Violation")
        with NatsClient(port) as hub, NatsClient(port, user="other", **{"pass": "x"}) as other:
            other.subscribe("*.other.>")
            other.flush()
            for subject in ("$KV.other.key", "_INBOX.other.1", "room.other.1"):
                hub.publish(subject)
            equal([other.next().subject, other.next().subject], [b"_INBOX.other.1", b"room.other.1"])  # its own inbox
            hub.subscribe("*.*.put")
            hub.flush()
            for subject in ("$JS.other.put", "$KV.other.put", "room.other.put"):
                other.publish(subject)
            equal(hub.next().subject, b"room.other.put")
            with NatsClient(port, user="own", **{"pass": "x"}) as own:
                own.publish("$KV.own.put")  # a rule names it
                equal(hub.next().subject, b"$KV.own.put")


def case_a_deny_without_a_value_covers_every_name():
    rules = 'publish { deny: ["own.{{client_id()}}.secret"] }'
    with Home(top=users(rules, "lamp"), store=MEMORY) as home:
        topics = ["own/a/secret", "own/a.b/secret", "own/a/b/secret", "other"]
        equal(writable(login(home, "lamp", "a"), *topics), topics[1:])
        equal(writable(login(home, "lamp", "a.b"), *topics), ["own/a/secret", "other"])
        for name in ODD_NAMES:
            equal((name, writable(login(home, "lamp", name), *topics)), (name, ["other"]))


def case_the_name_of_a_nats_connection_is_no_client_id():
    rules = 'publish: ["own.{{client_id()}}", "end"], subscribe: ["jobs", "jobs {{client_id()}}"]'
    with Home(top=users(rules, "lamp"), store=MEMORY) as home:
        with NatsClient(home.ready().port(), user="lamp", name="a", **{"pass": "x"}) as program:
            program.send(b"PUB own.a 0\r\n\r\nSUB jobs a 7\r\n")
            home.wait_log('Publish Violation - Subject "own.a"')
            home.wait_log("Subscription Violation")
        equal(login(home, "lamp", "a").subscribe("$share/a/jobs", "$share/b/jobs"), [0, REFUSED])


def case_a_misspelt_template_is_reported():
    with Home(top=users('publish: "{{clientid()}}"', "lamp"), store=MEMORY) as home:
        home.wait_log(r'"clientid\(\)" is an unknown template')


def case_wills_follow_the_templates():
    with Home(top=users('publish: "state.{{client_id()}}"', "lamp")) as home:
        hub = home.keeper("hub")
        hub.subscribe("state/+", qos=1)
        login(home, "lamp", "a", will=Message("state/b", b"", 1)).close()
        home.wait_log("Publish Violation")
        login(home, "lamp", "a", will=Message("state/a", b"", 1)).close()
        equal(hub.next().topic, "state/a")
        hub.waiting()  # the server has the acknowledgement
        delayed = {"clean": False, "properties": [(0x11, 3600)], "will_properties": [(0x18, 3600)]}
        login(home, "lamp", "c", will=Message("state/c", b"", 1), **delayed)
        home.restart(signal.SIGTERM)
        login(home, "lamp", "c")  # ends the session, so its will is due
        equal(home.keeper("hub").next().topic, "state/c")


def case_a_wide_filter_gets_what_its_user_may_receive():
    rules = 'subscribe { allow: ["end", "own.{{name()}}.>"], deny: "own.*.secret" }'
    topics = ["own/a/x", "own/b/x", "own/a/secret", "own/a", "other"]
    for store in (STORE, MEMORY):
        with Home("filter_subscriptions: true", users(rules, "a", "b"), store) as home:
            hub = home.device()
            for topic in topics:
                hub.publish(topic, "kept", qos=1, retain=True)
            lamp = home.keeper("lamp", 5, user="a", password="x")
            equal(lamp.subscribe("#", "other", "$share/g/#", "$JS/#", qos=1), [1, 1, REFUSED, REFUSED])
            equal(topics_of(lamp, hub), ["own/a/x"])
            for topic in topics:
                hub.publish(topic)
            equal(topics_of(lamp, hub), ["own/a/x"])
            # When an unrestricted user takes over the session, its queue has only what the `allow` list of a covers.
            for user, expected in (("a", ["own/a/x"]), ("hub", ["own/a/x", "own/a/secret"]), ("hub", topics)):
                lamp.goodbye()
                home.keeper("lamp", 5, user="b", password="x", expect=REFUSED)
                for topic in topics:
                    hub.publish(topic, qos=1)
                lamp = home.keeper("lamp", 5, user=user, password="x")
                equal(topics_of(lamp, hub), expected)


def case_hidden_messages_take_no_room_in_a_queue():
    """Without a store the oldest message is dropped at once. With one, the queue's filters show it."""
    settings, rules = "filter_subscriptions: true, max_queued_messages: 5", 'subscribe: ["end", "*.mine.>"]'
    for store in (STORE, MEMORY):
        with Home(settings, users(rules, "a"), store) as home:
            lamp = home.keeper("lamp", 5, user="a", password="x")
            lamp.subscribe("end", "home/#", qos=1)
            lamp.goodbye()
            if store == STORE:
                home.restart(signal.SIGTERM)
            hub = home.device()
            for topic in ["home/mine/x"] + ["home/other/x"] * 20:
                hub.publish(topic, qos=1)
            if store == STORE:
                [queue] = home.api("CONSUMER.LIST.$MQTT_msgs")["consumers"]
                equal(sorted(queue["config"]["filter_subjects"]), ["$MQTT.msgs.end", "$MQTT.msgs.home.mine.>"])
            equal(topics_of(home.keeper("lamp", 5, user="a", password="x"), hub), ["home/mine/x"])


def case_a_reload_applies_to_open_subscriptions():
    with Home("filter_subscriptions: true", users('subscribe: ["end", "one.{{client_id()}}"]', "a"), MEMORY) as home:
        hub, lamp = home.device(), login(home, "a", "lamp")
        lamp.subscribe("#", "end")

        def received():
            for topic in ("one/lamp", "two/lamp", "two/other"):
                hub.publish(topic)
            return topics_of(lamp, hub)

        equal(received(), ["one/lamp"])
        home.reload("one.{{", "two.{{")
        equal(received(), ["two/lamp"])
        home.reload("subscriptions: true", "subscriptions: false")
        equal((received(), lamp.subscribe("#")), ([], [REFUSED]))
        home.reload("subscriptions: false", "subscriptions: true")
        equal((lamp.subscribe("#"), received()), ([0], ["two/lamp"]))


def case_a_leading_wildcard_allows_no_topic_with_a_dollar():
    rules = 'publish: [">", "$own.>"], subscribe: ["*.*", "end", "$own.>"]'
    with Home("filter_subscriptions: true", users(rules, "a"), MEMORY) as home:
        lamp = login(home, "a")
        equal(lamp.subscribe("$own/#", "$other/#", "end", "$share/g/$other/x"), [0, 0, 0, REFUSED])
        equal(writable(lamp, "x/x", "$other/x", "$own/x"), ["x/x", "$own/x"])
        with NatsClient(home.port()) as program:
            program.publish("$other.x", b"")
            program.flush()
        equal(topics_of(lamp, home.device()), ["$own/x"])


def case_nats_clients_are_not_filtered():
    with Home("filter_subscriptions: true", users('subscribe: "a"', "a"), MEMORY) as home:
        program = NatsClient(home.ready().port(), user="a", **{"pass": "x"})
        program.send(b"SUB > 7\r\n")
        home.wait_log('Subscription Violation - Subject ">"')


def case_the_queue_of_a_group_that_alone_is_allowed():
    with Home("filter_subscriptions: true", users('subscribe: "jobs workers"', "a")) as home:
        worker = home.keeper("worker", 5, user="a", password="x")
        equal(worker.subscribe("$share/workers/jobs", qos=1), [1])
        home.device().publish("jobs", "one", qos=1)
        check(worker.next().payload == b"one")


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
