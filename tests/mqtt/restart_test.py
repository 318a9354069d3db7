#!/usr/bin/env python3
"""What goes on after a restart without a client that asks for it: wills that wait, and the shares of queue groups. And what
goes on when an operator deletes one of MQTT's streams.

    restart_test.py PIPIT [CASE]
"""

import base64
import json
import signal
import sys

from tests.mqtt.device import Message
from tests.mqtt.home import Home, payloads, run_cases
from tests.support.nats_client import NatsClient
from tests.support.nkeys import ACCOUNT_LIMITS, account_jwt, jwt, key, user_jwt
from tests.support.server_process import check, equal, wait_until

WILL_DELAY = 0x18
PATIENT = 'ack_wait: "1h"'  # no message is sent again because the test is slow
STREAMS = ("$MQTT_rmsgs", "$MQTT_qos2in", "$MQTT_sess", "$MQTT_msgs")


def wait_for_absent(home, count):
    """A session counts as absent when its record is on the disk."""
    wait_until(lambda: [home.json("/varz")["mqtt"][key] for key in ("clients", "absent_sessions")] == [0, count])


def die(home, name, delay_s, payload=b"gone", properties=()):
    will = Message("wills/" + name, payload, 1, True)
    home.keeper(name, 5, will=will, will_properties=[(WILL_DELAY, delay_s), *properties]).vanish()


def records(home):
    """Those of sessions, by their subjects."""
    found = {}
    for subject in home.api("STREAM.INFO.$MQTT_sess", {"subjects_filter": "$MQTT.sess.*"})["state"].get("subjects", ()):
        data = base64.b64decode(home.api("STREAM.MSG.GET.$MQTT_sess", {"last_by_subj": subject})["message"]["data"])
        if data.startswith(b"{"):
            found[subject] = json.loads(data)
    return found


def waiting_wills(home):
    return sorted(record["id"] for record in records(home).values() if "will" in record["pipit"])


def restart_an_hour_later(home, **seconds_left):
    """For the wills of these clients, whose records say so then. The server that runs does not read them again."""
    with home.program() as program:
        for subject, record in records(home).items():
            if record["id"] in seconds_left:
                record["pipit"]["will"]["due"] -= (3600 - seconds_left[record["id"]]) * 10**9
                check(b'"seq"' in program.request(subject, json.dumps(record)).data)
    home.restart()


def case_a_will_that_waits_survives_a_kill():
    given = [(3, b"text/plain"), (8, b"answers/1"), (9, b"\0\xff"), (0x26, ("name", "value"))]
    with Home(PATIENT) as home:
        home.api("STREAM.CREATE.WILLS", {"name": "WILLS", "subjects": ["wills.>"]})
        hub = home.keeper("hub", 5)
        hub.subscribe("wills/+", qos=1)
        hub.goodbye()
        die(home, "overdue", 3600, b"\xff\0", [*given, (2, 1000)])
        die(home, "soon", 3600)
        die(home, "late", 3600)
        wait_for_absent(home, 4)
        restart_an_hour_later(home, overdue=-1, soon=2)
        wait_until(lambda: waiting_wills(home) == ["late"])  # though no MQTT client has come
        home.restart()
        hub = home.keeper("hub", 5)
        got = {message.topic: message for message in hub.take(2)}
        equal((got["wills/overdue"].payload, got["wills/soon"].payload), (b"\xff\0", b"gone"))
        equal(sorted(str(each) for each in got["wills/overdue"].properties if each[0] != 2), sorted(map(str, given)))
        check(0 < dict(got["wills/overdue"].properties)[2] <= 1000)
        for name in ("overdue", "soon", "late"):
            check(home.keeper(name, 5).session_present)
        hub.publish("wills/end", "end", qos=1)
        equal(payloads(hub.take(1)), [b"end"])
        wait_until(lambda: home.stored("WILLS") == 3)
        hub.subscribe("wills/+")
        equal([(message.topic, message.retain) for message in hub.take(2)], [("wills/overdue", True), ("wills/soon", True)])


def case_stored_sessions_are_in_effect_before_any_device_is_back():
    streams = {"plain": {}, "queue": {"retention": "workqueue"}, "unwanted": {"retention": "interest"},
               "latest": {"max_msgs_per_subject": 1}}
    with Home(PATIENT) as home:
        for name, settings in streams.items():
            home.api(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"orders.{name}"], **settings})
        valve, brief = home.keeper("valve", 5), home.device("brief", 5, clean=False, properties=[(0x11, 1)])
        for device in (valve, brief):
            device.subscribe("orders/#", qos=1)
        valve.goodbye()
        home.restart(signal.SIGTERM)
        sent = [b"%d" % number for number in range(12)]
        # The port is open before the server is ready.
        with NatsClient(home.port()) as program:
            for name, body in zip(list(streams) * 3, sent, strict=True):
                equal(json.loads(program.request(f"orders.{name}", body).data)["stream"], name)
        wait_for_absent(home, 1)
        equal(payloads(home.keeper("valve", 5).take(12)), sent)


def case_the_sessions_of_an_operators_account_are_in_effect_without_a_login():
    operator, system, account = key("O", 1), key("A", 1), key("A", 2)
    limits = {"limits": {**ACCOUNT_LIMITS, "mem_storage": -1, "disk_storage": -1, "streams": -1, "consumer": -1}}
    token = user_jwt(account, key("U", 1), {"bearer_token": True})
    trust = f'operator: {jwt("operator", operator, operator.public)}\nsystem_account: {system.public}\n'
    with Home(top=trust + 'resolver { type: full, dir: "@DIR@/jwt" }\n' + f"""resolver_preload {{
            {system.public}: {account_jwt(operator, system)}
            {account.public}: {account_jwt(operator, account, limits)} }}""") as home:
        valve = home.keeper("valve", 5, user="any", password=token)
        valve.subscribe("orders", qos=1)
        valve.goodbye()
        # From now on the account is only in the resolver's folder.
        home.config.write_text(home.config.read_text().partition("resolver_preload")[0])
        home.restart(signal.SIGTERM)
        wait_for_absent(home.ready(), 1)
        with NatsClient(home.port(), jwt=token) as program:
            stream = {"name": "Q", "subjects": ["orders"], "retention": "interest"}
            program.request("$JS.API.STREAM.CREATE.Q", json.dumps(stream))
            equal(json.loads(program.request("orders", "open").data)["stream"], "Q")
        equal(payloads(home.keeper("valve", 5, user="any", password=token).take(1)), [b"open"])


def case_the_wills_of_connected_clients_wait_over_a_stop():
    for reactors in (1, 2):
        with Home(top=f"reactors: {reactors}") as home:
            lamps = [home.keeper(name, 5, will=Message("x", b"gone"), will_properties=[(WILL_DELAY, 3600)]) for name in "ab"]
            for lamp in lamps:
                lamp.subscribe("x", qos=1)
            home.restart(signal.SIGINT)
            equal(waiting_wills(home), ["a", "b"])


def case_a_client_that_is_back_has_no_will_on_the_disk():
    with Home() as home:
        for is_killed_first in (False, True):
            die(home, "lamp", 3600)
            wait_for_absent(home, 1)
            if is_killed_first:
                home.restart()
            equal(waiting_wills(home), ["lamp"])
            with home.keeper("lamp", 5).socket:
                home.restart()
            equal(waiting_wills(home), [])
            lamp = home.keeper("lamp", 5)
            lamp.subscribe("wills/+")
            equal((lamp.session_present, lamp.waiting()), (True, []))
            lamp.goodbye()


def case_a_clean_start_publishes_the_will_before_the_client_can_say_more():
    with Home() as home:
        hub = home.device()
        hub.subscribe("wills/+")
        die(home, "lamp", 3600)
        home.keeper("lamp", 5, clean=True).publish("wills/lamp", "back", qos=1, retain=True)
        equal(payloads(hub.take(2)), [b"gone", b"back"])


def case_a_will_is_published_when_its_session_is_deleted():
    with Home('consumer_inactive_threshold: "100ms"') as home:
        hub = home.device()
        hub.subscribe("wills/+")
        die(home, "lamp", 3600)
        equal(payloads(hub.take(1)), [b"gone"])


def case_a_group_gets_what_a_stream_has_and_no_session():
    """A server without MQTT stores the messages, so it ends before their copies as if it were killed."""
    jobs = [b"%02d" % number for number in range(20)]
    with Home(PATIENT) as home:
        home.api("STREAM.CREATE.JOBS", {"name": "JOBS", "subjects": ["jobs.>"]})
        home.device()
        with home.program() as program:
            program.request("jobs.x", "before the subscriptions")
        filters = {"a": "$share/g/jobs/+", "b": "$share/g/jobs/+", "c": "$share/g/jobs/#", "d": "$share/g/no"}
        for name, wanted in filters.items():
            home.keeper(name).subscribe(wanted, "end/" + name, qos=1)
        config = home.config.read_text()
        home.config.write_text(config[: config.index("mqtt {")])
        home.restart()
        with home.program() as program:
            for job in jobs:
                check(b'"seq"' in program.request("jobs.x", job).data)
        home.config.write_text(config)
        home.restart()
        wait_until(lambda: home.stored("$MQTT_msgs") == 2 * len(jobs))  # though no MQTT client has come
        home.restart()
        hub, got = home.device(), {}
        for name in filters:
            hub.publish("end/" + name, "end", qos=1)
            member = home.keeper(name)
            got[name] = list(iter(lambda member=member: member.next().payload, b"end"))
        equal((sorted(got["a"] + got["b"]), got["c"], got["d"]), (jobs, jobs, []))
        check(got["a"] and got["b"], got)


def case_a_stop_while_the_start_reads_a_stream_loses_no_copy():
    with Home(PATIENT) as home:
        home.api("STREAM.CREATE.JOBS", {"name": "JOBS", "subjects": ["jobs.>"]})
        home.keeper("a").subscribe("$share/g/jobs/x", qos=1)
        config = home.config.read_text()
        home.config.write_text(config[: config.index("mqtt {")])
        home.restart()
        with home.program() as program:
            for _ in range(10):  # these keep the start busy
                for _ in range(1000):
                    program.publish("jobs.other", b"")
                program.request("jobs.other", b"")
            check(b'"seq"' in program.request("jobs.x", b"last").data)
        home.config.write_text(config)
        home.restart()
        home.port()  # which opens before the sessions are loaded
        home.restart(signal.SIGINT)
        equal(payloads(home.keeper("a").take(1)), [b"last"])


def delete(home, *streams):
    for stream in streams:
        home.api("STREAM.DELETE." + stream)


def case_deleted_queues_are_made_anew():
    with Home(PATIENT) as home:
        hub, away = home.device(version=5), home.keeper("away")
        idle, busy, new = home.keeper("idle"), home.keeper("busy", 5, [(0x21, 1)]), home.keeper("new")
        for device in (away, idle, busy):
            device.subscribe("x", qos=1)
        away.goodbye()
        hub.publish("x", "old", qos=1)
        equal(payloads(idle.take(1)), [b"old"])
        unanswered = busy.next(acknowledge=False)
        delete(home, "$MQTT_msgs")
        equal(hub.publish("x", "1", qos=1), 0)
        busy.acknowledge(unanswered)
        home.wait_log(r"the stream \$MQTT_msgs of account \$G was deleted and has been recreated")
        for device in (idle, busy, home.keeper("away")):
            equal(payloads(device.take(1)), [b"1"])
        delete(home, "$MQTT_msgs")
        equal(new.subscribe("x", qos=1), [1])
        equal(hub.publish("x", "2", qos=2), 0)
        for device in (idle, busy, new):
            equal(payloads(device.take(1)), [b"2"])


def case_all_deleted_streams_are_made_anew():
    with Home(PATIENT) as home:
        away, here, hub = (home.keeper(name, 5) for name in ("away", "here", "hub"))
        for device in (away, here):
            device.subscribe("x", qos=2)
        away.goodbye()
        hub.publish("x", "old", qos=2)
        here.take(1)
        # The queues know the id of a message with QoS 2, which follows from its sequence in this stream.
        delete(home, "$MQTT_qos2in")
        equal(hub.publish("x", "second", qos=2), 0)
        equal(payloads(here.take(1)), [b"second"])
        here.waiting()
        delete(home, *STREAMS)
        home.wait_log("was deleted and has been recreated", 1 + len(STREAMS))
        equal(hub.publish("x", "new", qos=1, retain=True), 0)
        wait_until(lambda: len(records(home)) == 3)
        home.restart()
        for name in ("away", "here"):
            device = home.keeper(name, 5)
            equal((device.session_present, payloads(device.take(1))), (True, [b"new"]))
        device.subscribe("+")
        equal([(message.payload, message.retain) for message in device.take(1)], [(b"new", True)])


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:], at_once=4)
