#!/usr/bin/env python3
"""Sessions follow each change of their account's storage and permissions, online and offline, and keep what was acknowledged.
A clean restart repeats nothing.

    changes_test.py PIPIT [CASE]
"""

import contextlib
import itertools
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from tests.mqtt.device import DISCONNECT, PUBREC, PUBREL, packet
from tests.mqtt.home import MEMORY, STORE, Home, payloads, run_cases
from tests.support.nats_client import NatsClient
from tests.support.nkeys import ACCOUNT_LIMITS, account_jwt, jwt, key, user_jwt
from tests.support.server_process import IS_SANITIZED, check, equal, wait_until

OFF, ON = "jetstream: disabled", "jetstream: enabled"
# The limit counts the whole process, and a sanitizer alone takes more than 64 MB.
MEMORY_LIMIT = "2GB" if IS_SANITIZED else "64MB"
LAMP = {"user": "lamp", "password": "lamp"}


def account(storage):
    return f"reactors: 2, no_auth_user: hub\naccounts {{ SHOP {{ jetstream: true }}, HOME {{ {storage}, users: [ {{ user: hub }} ] }} }}"


def users(subscribe):
    lamp = f"{{ user: lamp, password: lamp, permissions {{ subscribe: {subscribe} }} }}"
    return f"reactors: 2, no_auth_user: hub\nauthorization {{ users: [ {{ user: hub }}\n{lamp} ] }}\n"


def switch_on(home, before, count=1):
    """On a slow disk, the broker confirms a reload before the move is over."""
    home.reload(before, ON)
    home.wait_log("HOME have moved to JetStream", count)


def failures(home):
    return [reason for reason in home.json("/overviewz")["reasons"] if reason["kind"] == "part_failed"]


def offline(home, name, *filters, **login):
    device = home.keeper(name, **login)
    equal(set(device.subscribe(*filters, "end", qos=1)), {1})
    device.goodbye()


def publish(home, topic, *texts, qos=1, retain=False):
    hub = home.device(version=5)
    for text in texts:
        equal(hub.publish(topic, text, qos, retain), 0)
    hub.goodbye()


MARKS = itertools.count()


def received(home, device):
    """The payloads up to a new message on the topic `end`."""
    mark, texts = b"%d" % next(MARKS), []
    publish(home, "end", mark)
    while (message := device.next())[:2] != ("end", mark):
        if message.topic != "end":
            texts.append(message.payload.decode())
    return texts


def retained(home):
    device = home.device()
    device.subscribe("state/#", "end", qos=1)
    return sorted(received(home, device))


def numbers(count):
    return [str(number) for number in range(count)]


# ---- Storage.


def case_everything_in_memory_moves_to_the_store():
    for before, more in ((OFF, ""), ("jetstream { max_file: 0 }", f"\nmemory_limit: {MEMORY_LIMIT}")):
        with Home(top=account(before) + more) as home:
            offline(home, "behind", "x")
            offline(home, "worker", "$share/all/x")
            ahead = home.keeper("ahead", 5)
            ahead.subscribe("x", "end", qos=1)
            publish(home, "x", *numbers(300))
            equal(received(home, ahead), numbers(300))
            ahead.waiting()
            offline(home, "late", "x", *(f"many/{number}" for number in range(300)))
            publish(home, "state/a", "on", retain=True)
            wait_until(lambda: "HOME are not stored" in str(failures(home)))
            switch_on(home, before)
            equal(ahead.expect(DISCONNECT)[0], 0x89)
            wait_until(lambda: not failures(home))
            publish(home, "x", "300")
            home.restart()
            for name, expected in (("behind", numbers(301)), ("worker", numbers(301)), ("ahead", ["300"]), ("late", ["300"])):
                equal((name, received(home, home.keeper(name))), (name, expected))
            equal(retained(home), ["on"])


def case_unfinished_exchanges_with_qos_2_continue_in_the_store():
    with Home(top=account(OFF)) as home:
        lamp, sensor = home.keeper("lamp"), home.keeper("sensor")
        lamp.subscribe(("x", 2), ("end", 1))
        publish(home, "other", *numbers(3))
        publish(home, "x", *numbers(4), qos=2)
        first, half, whole, last = (lamp.next(acknowledge=False) for _ in range(4))
        half_id = half.packet_id.to_bytes(2, "big")
        lamp.send(packet(0x50, half_id))
        lamp.expect(PUBREL)
        lamp.acknowledge(whole)
        lamp.waiting()
        unreleased = sensor.publish("x", "unreleased", 2, wait=False)
        sensor.expect(PUBREC)
        switch_on(home, OFF)
        home.restart()
        lamp = home.keeper("lamp")
        equal(lamp.expect(PUBREL), half_id)
        lamp.send(packet(0x70, half_id))
        equal(lamp.take(2), [message._replace(duplicate=True) for message in (first, last)])
        home.keeper("sensor").release(unreleased)
        equal(received(home, lamp), ["unreleased"])


def case_clean_clients_keep_working_during_a_move():
    with Home(top=account(OFF)) as home, ThreadPoolExecutor() as pool:
        names = [f"lamp {number}" for number in range(300)]
        for name in names:
            offline(home, name, name)
        offline(home, "log", "x")
        hub, watcher, moved = home.device(version=5), home.device(), threading.Event()
        watcher.subscribe("x", "end")

        def keep_publishing():
            sent = []
            while not moved.wait(0.002):
                sent.append(str(len(sent)))
                equal(hub.publish("x", sent[-1], qos=1), 0)
            return sent

        for name in names:
            hub.publish(name, name, qos=1)
        publishing = pool.submit(keep_publishing)
        try:
            watcher.kept.append(watcher.next())
            switch_on(home, OFF)
        finally:
            moved.set()
        sent = publishing.result()
        equal(received(home, watcher), sent)
        home.restart()
        equal(received(home, home.keeper("log")), sent)
        for name in names:
            equal(home.keeper(name).next().topic, name)


@contextlib.contextmanager
def switching_on(home):
    """Reloads by a request, because after SIGHUP the broker handles no other signal until the reload is over."""
    home.config.write_text(home.config.read_text().replace(OFF, ON))
    with NatsClient(home.port(), **{"user": "admin", "pass": "admin"}) as admin:
        admin.publish(f"$SYS.REQ.SERVER.{home.json('/varz')['server_id']}.RELOAD", "", reply="reloaded")
        admin.flush()
        yield


def with_admin(top):
    return top.replace("accounts {", "system_account: SYS\naccounts { SYS { users: [ { user: admin, password: admin } ] },")


def case_a_stop_waits_for_a_move():
    with Home(top=with_admin(account(OFF))) as home:
        offline(home, "lamp", "x")
        publish(home, "x", *numbers(1000))
        witness = home.keeper("witness")
        with switching_on(home):
            equal(witness.read(), None)
            home.restart(signal.SIGTERM)
        equal(received(home, home.keeper("lamp")), numbers(1000))


def case_a_stop_while_a_move_reads_the_store_loses_nothing():
    with Home(top=with_admin(account(ON))) as home:
        offline(home, "lamp", "x")
        hub = home.device()
        for number in range(3000):
            hub.publish(f"state/{number}", "on", retain=True)
        hub.publish("x", "stored", qos=1)
        home.reload(ON, OFF)
        publish(home, "x", "in memory")
        with home.program() as program:
            program.subscribe("$JS.API.CONSUMER.MSG.NEXT.$MQTT_rmsgs.*", 2)
            program.flush()
            with switching_on(home):
                program.next()
                home.restart(signal.SIGTERM)
        equal(received(home, home.keeper("lamp")), ["stored", "in memory"])


def case_a_stop_repeats_a_move_whose_streams_were_refused():
    with Home(top=account(ON)) as home:
        home.api("STREAM.CREATE.OTHER", {"name": "OTHER", "subjects": ["$MQTT.qos2.in.>"]})
        offline(home, "lamp", "x")
        publish(home, "x", "in memory")
        home.wait_log("are kept in memory only")
        home.api("STREAM.DELETE.OTHER")
        home.restart(signal.SIGTERM)
        lamp = home.keeper("lamp")
        check(lamp.session_present)
        equal(received(home, lamp), ["in memory"])


def case_a_store_that_is_too_small_leaves_everything_in_memory():
    small, texts = "jetstream { max_file: 200K }", [text * 10_000 for text in numbers(30)]
    with Home(top=account(OFF)) as home:
        offline(home, "lamp", "x")
        publish(home, "x", *texts)
        home.reload(OFF, small)
        home.wait_log("are kept in memory only")
        wait_until(lambda: failures(home))
        home.keeper("new", 5, expect=0x97)
        publish(home, "x", "later")
        switch_on(home, small)
        wait_until(lambda: not failures(home))
        home.restart()
        check(received(home, home.keeper("lamp")) == [*texts, "later"])


def case_jetstream_is_switched_off_and_on_again():
    with Home(top=account(ON)) as home:
        for name in ("lamp", "ended", "renewed", "online"):
            offline(home, name, "x")
        publish(home, "x", "stored")
        online = home.keeper("online")
        equal(received(home, online), ["stored"])
        online.waiting()
        for name in ("kept", "changed", "deleted"):
            publish(home, f"state/{name}", name, retain=True)
        home.reload(ON, OFF)
        equal(online.read(), None)
        for name in ("ended", "renewed"):
            home.device(name).goodbye()
        offline(home, "renewed", "x")
        publish(home, "x", "in memory")
        online = home.keeper("online")
        equal(received(home, online), ["in memory"])
        online.waiting()
        publish(home, "state/changed", "new", retain=True)
        publish(home, "state/deleted", "", retain=True)
        switch_on(home, OFF)
        home.restart(signal.SIGTERM)
        for name, expected in (("lamp", ["stored", "in memory"]), ("renewed", ["in memory"]), ("online", [])):
            equal((name, received(home, home.keeper(name))), (name, expected))
        check(not home.keeper("ended").session_present)
        equal(retained(home), ["kept", "new"])
        equal(len(home.queues()), 3)


def case_switches_under_load_lose_no_acknowledged_message():
    with Home(top=account(ON)) as home, ThreadPoolExecutor() as pool:
        offline(home, "log", "x")
        acknowledged, ended, counter = {}, threading.Event(), itertools.count(1)

        def keep_publishing(version, qos, clean):
            name = f"{version} {qos} {clean}"
            while not ended.is_set():
                # A move disconnects the persistent ones.
                with contextlib.suppress(AssertionError, ConnectionError), contextlib.closing(
                        home.device(name, version) if clean else home.keeper(name, version)) as device:
                    while not ended.wait(0.02):
                        number = next(counter)
                        if device.publish("x", str(number), qos, packet_id=number) == 0:
                            acknowledged[str(number)] = name

        def await_all_publishers():
            known = len(acknowledged)
            wait_until(lambda: len(set(list(acknowledged.values())[known:])) == len(publishers))

        publishers = [pool.submit(keep_publishing, *kind) for kind in ((4, 1, True), (5, 2, True), (4, 2, False), (5, 1, False))]
        try:
            for count in (1, 2, 3):
                await_all_publishers()
                home.reload(ON, OFF)
                wait_until(lambda: failures(home))
                await_all_publishers()
                switch_on(home, OFF, count)
        finally:
            ended.set()
        for publisher in publishers:
            publisher.result()
        home.restart()
        equal(set(acknowledged) - set(received(home, home.keeper("log"))), set())


def case_a_start_without_jetstream_is_merged_with_the_store_later():
    with Home(top=account(ON)) as home:
        for name in ("away", "back", "clean"):
            offline(home, name, "x")
        publish(home, "x", "stored")
        for name in ("kept", "changed"):
            publish(home, f"state/{name}", name, retain=True)
        home.reload(ON, OFF)
        home.restart(signal.SIGTERM)
        offline(home, "back", "x")
        clean = home.device("clean")
        publish(home, "x", "in memory")
        publish(home, "state/changed", "new", retain=True)
        switch_on(home, OFF)
        clean.goodbye()
        home.restart(signal.SIGTERM)
        equal(received(home, home.keeper("away"))[0], "stored")
        equal(received(home, home.keeper("back")), ["stored", "in memory"])
        check(not home.keeper("clean").session_present)
        equal(retained(home), ["kept", "new"])


# ---- Permissions.


def case_filters_work_again_when_their_permission_returns():
    for store, setting in itertools.product((STORE, MEMORY), ("", "filter_subscriptions: true")):
        with Home(setting, users('[ "end", "a", "a.>", "b", "jobs" ]'), store) as home:
            devices = [home.device(**LAMP), home.keeper("stays", **LAMP), home.keeper("returns", **LAMP)]
            for number, device in enumerate(devices):
                device.subscribe("a/#", "b", f"$share/{number}/jobs", "end", qos=1)
            home.reload('"a", "a.>", "b", "jobs"', '"typo"')
            devices[2] = home.keeper("returns", **LAMP)
            for expected in ([], ["a", "a/1", "jobs"]):
                for device in devices:
                    device.unsubscribe("b")
                for topic in ("a", "a/1", "b", "jobs"):
                    publish(home, topic, topic)
                equal([received(home, device) for device in devices], [expected] * 3)
                home.reload('"typo"', '"a", "a.>", "b", "jobs"')


def case_an_offline_session_collects_what_its_user_may_read_now():
    own_names = "mqtt_login { name: unchecked, default_permissions { subscribe: %s } }"
    rules = '[ "end", "old.{{client_id()}}" ]'
    for (login, top), restarts in itertools.product((("", users(rules)), (own_names % rules, users("none"))), (False, True)):
        with Home("filter_subscriptions: true\n" + login, top) as home:
            offline(home, "one", "#", **LAMP)
            publish(home, "old/one", "before")
            if restarts:
                home.config.write_text(home.config.read_text().replace('"old.', '"new.'))
                home.restart(signal.SIGTERM)
            else:
                home.reload('"old.', '"new.')
            publish(home, "new/one", "after")
            publish(home, "new/two", "forbidden")
            home.reload('"end"', '"end", "old.one"')
            equal(received(home, home.keeper("one", **LAMP)), ["before", "after"])


def case_a_group_picks_a_member_that_may_read_the_message():
    for store, is_clean, is_online in itertools.product((STORE, MEMORY), (False, True), (False, True)):
        with Home(top=users('{ deny: "jobs.secret" }'), store=store) as home:
            offline(home, "trusted", "$share/all/jobs/+")
            lamp = home.device("lamp", clean=is_clean, **LAMP)
            lamp.subscribe("$share/all/jobs/+", qos=1)
            if not is_online:
                lamp.goodbye()
            publish(home, "jobs/secret", *numbers(20))
            equal(sorted(map(int, payloads(home.keeper("trusted").take(20)))), list(range(20)))


def case_an_offline_member_leaves_and_rejoins_with_its_backlog():
    for old, new in (('"jobs"', '"typo"'), ("user: lamp", "user: other")):
        with Home(top=users('[ "end", "jobs" ]')) as home:
            offline(home, "lamp", "$share/all/jobs", **LAMP)
            publish(home, "jobs", "before")
            offline(home, "trusted", "$share/all/jobs")
            home.reload(old, new)
            publish(home, "jobs", *numbers(20))
            equal(received(home, home.keeper("trusted")), numbers(20))
            home.device("trusted").goodbye()
            home.reload(new, old)
            publish(home, "jobs", "after")
            equal(received(home, home.keeper("lamp", **LAMP)), ["before", "after"])


def case_the_permissions_of_a_token_stay_over_a_restart():
    operator, system, own = key("O", 1), key("A", 1), key("A", 2)
    limits = {"limits": {**ACCOUNT_LIMITS, "mem_storage": -1, "disk_storage": -1, "streams": -1, "consumer": -1}}
    trusted, limited = ({"user": "any", "password": user_jwt(own, key("U", 1), {"bearer_token": True, **more})}
                        for more in ({}, {"sub": {"deny": ["jobs.secret"]}}))
    with Home(top=f"""operator: {jwt("operator", operator, operator.public)}, system_account: {system.public}, resolver: MEMORY
            resolver_preload {{ {system.public}: {account_jwt(operator, system)}
                                {own.public}: {account_jwt(operator, own, limits)} }}""") as home:
        offline(home, "trusted", "$share/all/jobs/+", **trusted)
        offline(home, "limited", "$share/all/jobs/+", **limited)
        home.restart()
        hub = home.device(**trusted)
        for text in numbers(20):
            hub.publish("jobs/secret", text, qos=1)
        equal(list(map(int, payloads(home.keeper("trusted", **trusted).take(20)))), list(range(20)))


# ---- Restarts and settings.


def case_a_clean_restart_repeats_no_message_of_a_stream():
    for reactors in (1, 2):
        with Home(top=f"reactors: {reactors}") as home:
            offline(home, "door", "door/#", "$share/all/jobs")
            offline(home, "away", "door/open")
            home.api("STREAM.CREATE.JOBS", {"name": "JOBS", "subjects": ["jobs"]})
            home.api("STREAM.CREATE.DOORS", {"name": "DOORS"})
            for _ in range(3):
                door = home.keeper("door")
                equal(received(home, door), [])
                home.api("STREAM.DELETE.DOORS")
                home.api("STREAM.CREATE.DOORS", {"name": "DOORS", "subjects": ["door.>"]})
                with home.program() as program:
                    for subject in ("door.open", "door.close", "jobs") * 5:
                        program.request(subject, "now")
                door.take(15)
                equal(door.waiting(), [])
                home.restart(signal.SIGTERM)
            equal(received(home, home.keeper("door")), [])
            equal(received(home, home.keeper("away")), ["now"] * 15)


def case_a_window_above_that_of_qos_2_gets_a_warning():
    for setting, warns in (("max_ack_pending: 2000", True), ("max_inflight: 100", True), ("", False), ("max_ack_pending: 10", False),
                           ("max_ack_pending: 2000, max_qos2_pending: 20", False)):
        with Home(setting, store=MEMORY) as home:
            equal((setting, "set max_qos2_pending" in home.wait_log(r"(?s).*Server is ready")[0]), (setting, warns))


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
