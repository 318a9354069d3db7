#!/usr/bin/env python3
"""What MQTT writes to JetStream and reads at a start: writes that follow deletions, a full store, streams that fail.

records_test.py PIPIT [CASE]
"""

import base64
import json
import re
import statistics
import sys
from pathlib import Path

from tests.mqtt.device import CONNACK, DISCONNECT, PUBACK, PUBREC, SUBACK, packet, text
from tests.mqtt.home import MEMORY, STORE, Home, payloads, run_cases
from tests.support.server_process import Skipped, check, equal, wait_until

SMALL = STORE.replace("1G", "2M")


def fill(hub, topic):
    """Until the store refuses a message. Returns how many it has taken."""
    count = 0
    while (code := hub.publish(topic, b"x" * 100_000, qos=1)) == 0:
        count += 1
    equal(code, 0x97)
    return count


def await_two_looks_at_the_queues(home, clients=1, absent=1):
    """The counts are those of the other clients. The server looks each second, and has done so twice when this session ends."""
    home.device("clock", 5, properties=[(0x11, 2)]).goodbye()
    wait_until(lambda: [home.json("/varz")["mqtt"][key] for key in ("clients", "absent_sessions")]
               == [clients, absent])


def case_a_retained_message_right_after_its_removal():
    with Home() as home:
        hub = home.device()
        for number in range(20):
            hub.publish(f"r/{number:02}", "old", qos=1, retain=True)
        for number in range(20):
            hub.publish(f"r/{number:02}", "", retain=True)
            hub.publish(f"r/{number:02}", "new", qos=1, retain=True)
        hub.publish("r/00", "", qos=1, retain=True)
        wait_until(lambda: home.stored("$MQTT_rmsgs") == 19)
        home.restart()
        lamp = home.device()
        lamp.subscribe("r/#")
        equal(payloads(lamp.waiting()), [b"new"] * 19)


def case_clients_on_two_reactors_set_one_retained_message():
    def stored(topic):
        answer = program.request("$JS.API.STREAM.MSG.GET.$MQTT_rmsgs", json.dumps({"last_by_subj": "$MQTT.rmsgs." + topic}))
        return base64.b64decode(json.loads(answer.data)["message"]["data"])

    with Home(top="reactors: 2") as home, home.program() as program:
        hubs = [home.device() for _ in range(2)]
        for turn in range(5):
            topics = [f"{turn}-{number}" for number in range(100)]
            # In opposite directions, so that they meet.
            for hub, order, value in zip(hubs, (topics, topics[::-1]), (b"one", b"other"), strict=True):
                hub.send(b"".join(packet(0x33, text(topic) + b"\0\1" + value) for topic in order))
            for hub in hubs * len(topics):
                hub.expect(PUBACK)
        hubs[0].subscribe("#")
        for message in hubs[0].take(500):
            wait_until(lambda message=message: stored(message.topic) == message.payload)


def case_a_session_right_after_a_clean_start():
    names = [f"lamp {number}" for number in range(20)]
    with Home() as home:
        for name in names:
            home.keeper(name, 5).subscribe("old", qos=1)
        lamps = [home.keeper(name, 5, clean=True, expect=None) for name in names]
        for lamp in lamps:
            lamp.send(packet(0x82, b"\0\1\0" + text("new") + b"\1"))
        for lamp in lamps:
            lamp.expect(CONNACK)
            lamp.expect(SUBACK)
        home.restart()
        hub = home.device()
        for topic in ("old", "new"):
            hub.publish(topic, topic, qos=1)
        for name in names:
            lamp = home.keeper(name, 5)
            equal((lamp.session_present, payloads(lamp.take(1))), (True, [b"new"]))
        wait_until(lambda: len(home.queues()) == len(names))


def case_a_session_without_subscriptions():
    with Home() as home:
        home.keeper("lamp").goodbye()
        wait_until(lambda: home.json("/varz")["mqtt"]["absent_sessions"] == 1)
        home.restart()
        check(home.keeper("lamp").session_present)


def case_only_a_full_store_shortens_a_queue():
    with Home(store=SMALL) as home:
        lamp, hub = home.keeper("lamp"), home.device(version=5)
        lamp.subscribe("x", qos=1)
        lamp.goodbye()
        for _ in range(5):
            hub.publish("x", "small", qos=1)
        # A stream takes no more than 64 KiB of headers.
        equal(hub.publish("other", "x", qos=1, properties=[(0x26, ("long", "x" * 40_000))] * 2), 0x80)
        await_two_looks_at_the_queues(home)
        equal(home.json("/varz")["mqtt"]["dropped_messages"], 0)
        fill(hub, "x")
        home.wait_log(r'the oldest messages of client "lamp" of account \$G are dropped: the store is full \(max_file_store')
        wait_until(lambda: hub.publish("other", "x", qos=1) == 0)


def case_a_full_store_spares_a_client_that_has_just_reconnected():
    with Home('ack_wait: "1h"', store=SMALL) as home:
        first, hub = home.keeper("slow"), home.device(version=5)
        first.subscribe("big", qos=1)
        count = fill(hub, "big")
        second = home.keeper("slow")
        equal(fill(hub, "big"), 0)
        await_two_looks_at_the_queues(home, clients=2, absent=0)
        equal(home.json("/varz")["mqtt"]["dropped_messages"], 0)
        second.take(count)


def case_a_full_store_grants_only_stored_subscriptions():
    for version, refusal in ((4, 0x80), (5, 0x97)):
        with Home('ack_wait: "1h"', store=SMALL) as home:
            slow, hub, lamp = home.keeper("slow"), home.device(version=5), home.keeper("lamp", version)
            slow.subscribe("big", qos=1)
            lamp.subscribe(("same", 1), ("raised", 1), ("live/#", 0))
            count = fill(hub, "big")
            wanted = ("new", 1), ("same", 1), ("raised", 2), ("live/#", 1), ("plain", 0)
            equal(lamp.subscribe(*wanted), [refusal, 1, 1, 0, 0])
            equal(home.device(version=version).subscribe("new", qos=1), [1])
            slow = home.keeper("slow")
            equal(slow.subscribe("big", qos=1), [1])
            slow.take(count)
            wait_until(lambda: home.stored("$MQTT_msgs") == 0)
            for topic in ("new", "raised", "live", "live/a"):
                hub.publish(topic, qos=2)
            equal([(each.topic, each.qos) for each in lamp.take(3)], [("raised", 1), ("live", 0), ("live/a", 0)])
            equal(lamp.subscribe(*wanted), [1, 1, 2, 1, 0])
            home.restart()
            home.device().publish("new", "kept", qos=1)
            equal(payloads(home.keeper("lamp", version).take(1)), [b"kept"])


def case_a_full_store_saves_a_session_later(leaves=False):
    with Home('ack_wait: "1h"', store=SMALL) as home:
        slow, hub, lamp = home.keeper("slow"), home.device(version=5), home.keeper("lamp")
        slow.subscribe("big", qos=1)
        lamp.subscribe("x", "unwanted", qos=1)
        hub.publish("state", "x", qos=1, retain=True)
        count = fill(hub, "big")
        lamp.unsubscribe("unwanted")
        equal(lamp.subscribe("live/" + "long" * 50), [0])
        home.wait_log("the session could not be stored yet")
        if leaves:
            lamp.goodbye()
            wait_until(lambda: home.json("/varz")["mqtt"]["absent_sessions"] == 1)
        home.device().publish("state", "", retain=True)
        wait_until(lambda: home.stored("$MQTT_rmsgs") == 0)
        slow.take(count)
        wait_until(lambda: any(b"longlong" in record for record in session_records(home)))
        home.restart()
        for topic in ("unwanted", "x"):
            home.device().publish(topic, topic, qos=1)
        equal(payloads(home.keeper("lamp").take(1)), [b"x"])


def session_records(home):
    subjects = home.api("STREAM.INFO.$MQTT_sess", {"subjects_filter": ">"})["state"]["subjects"]
    messages = (home.api("STREAM.MSG.GET.$MQTT_sess", {"last_by_subj": each})["message"] for each in subjects)
    return [base64.b64decode(message.get("data", "")) for message in messages]


def case_pubrec_waits_for_the_record_of_its_session():
    with Home() as home:
        home.keeper("lamp").subscribe("x", qos=2)
        config = home.api("STREAM.INFO.$MQTT_sess")["config"]
        check("error" not in home.api("STREAM.UPDATE.$MQTT_sess", config | {"max_msgs": 1, "discard": "new"}))
        equal(home.keeper("modern", 5).publish("x", "refused", qos=2), 0x97)
        sensor = home.keeper("sensor")
        packet_id = sensor.publish("x", "kept", qos=2, wait=False)
        equal(sensor.subscribe("still/read"), [0])
        equal((home.stored("$MQTT_qos2in"), sensor.waiting()), (0, []))
        check("error" not in home.api("STREAM.UPDATE.$MQTT_sess", config))
        sensor.expect(PUBREC)
        home.restart()
        home.keeper("sensor").release(packet_id)
        equal(payloads(home.keeper("lamp").take(1)), [b"kept"])


def case_a_client_leaves_while_the_store_is_full():
    case_a_full_store_saves_a_session_later(leaves=True)


def case_a_small_queue_gives_up_nothing_for_a_large_stream():
    def refused():
        return sum(map(int, re.findall(r"\npipit_jetstream_refused_publishes\S* (\d+)", home.get("/metrics")[2])))

    with Home(store=SMALL) as home, home.program() as program:
        sleeper, hub = home.keeper("sleeper"), home.device()
        sleeper.subscribe("q", qos=1)
        sleeper.goodbye()
        for _ in range(64):
            hub.publish("q", "x", qos=1)
        home.api("STREAM.CREATE.OTHER", {"name": "OTHER", "subjects": ["other"]})
        wait_until(lambda: b"error" in program.request("other", b"x" * 100_000).data)
        lamp = home.keeper("lamp")
        lamp.subscribe("x", qos=1)
        lamp.goodbye()
        equal(home.device(version=5).publish("q", "x", qos=1), 0x97)
        before = refused()
        wait_until(lambda: refused() >= before + 6)  # two for each retry
        equal(home.stored("$MQTT_msgs"), 64)


def case_retained_messages_leave_room_for_a_queue():
    with Home(store=SMALL) as home:
        lamp, hub = home.keeper("lamp"), home.device(version=5)
        lamp.subscribe("orders", qos=1)
        lamp.goodbye()
        codes = [hub.publish(f"state/{number:02}", b"r" * 50_000, qos=1, retain=True) for number in range(60)]
        equal(codes, [0] * 30 + [0x97] * 30)
        for _ in range(40):
            equal(hub.publish("orders", b"x" * 10_000, qos=1), 0)
        equal([hub.publish("state/00", b"n" * size, qos=1, retain=True) for size in (50_000, 100, 50_000, 0)], [0, 0, 0x97, 0])
        equal(len(home.keeper("lamp").take(40)), 40)


def case_a_queue_gives_up_nothing_for_retained_messages():
    with Home(store=SMALL) as home:
        lamp, hub = home.keeper("lamp"), home.device(version=5)
        lamp.subscribe("orders", qos=1)
        lamp.goodbye()
        for _ in range(22):
            equal(hub.publish("orders", b"x" * 50_000, qos=1), 0)
        check(0x97 in (hub.publish(f"state/{number}", b"r" * 50_000, qos=1, retain=True) for number in range(20)))
        await_two_looks_at_the_queues(home)
        equal(home.json("/varz")["mqtt"]["dropped_messages"], 0)


def case_the_queue_with_most_bytes_gives_up_messages():
    with Home(store=SMALL) as home:
        hub = home.device(version=5)
        for name in ("display", "archive"):
            device = home.keeper(name)
            device.subscribe(name, qos=1)
            device.goodbye()
        for _ in range(200):
            hub.publish("display", "x", qos=1)
        fill(hub, "archive")
        home.wait_log('the oldest messages of client "archive"')
        wait_until(lambda: hub.publish("other", "x", qos=1) == 0)
        equal(len(home.keeper("display").take(200)), 200)


def case_a_hanging_client_cannot_keep_the_store_full():
    with Home('ack_wait: "100ms"', store=SMALL) as home:
        hanging, hub = home.keeper("hanging", 5), home.device(version=5)
        hanging.subscribe("big", qos=1)
        fill(hub, "big")
        wait_until(lambda: hub.publish("other", "x", qos=1) == 0)
        home.wait_log('the oldest messages of client "hanging"')


def case_the_queue_of_a_hanging_client_has_a_limit():
    with Home('ack_wait: "100ms", max_queued_messages: 3') as home:
        hanging, hub = home.keeper("hanging", 5, [(0x21, 1)]), home.device()
        hanging.subscribe("x", qos=1)
        for _ in range(2):
            for _ in range(10):
                hub.publish("x", "x", qos=1)
            wait_until(lambda: home.stored("$MQTT_msgs") <= 3)


def case_messages_without_pubrel_have_a_limit():
    with Home(top="max_payload: 100K\nmax_pending: 500K") as home:
        lamp, hub = home.device(), home.keeper("hub", 5)
        for _ in range(10):
            equal(hub.publish("released", b"x" * 90_000, qos=2), 0)
        for packet_id in range(1, 6):
            hub.publish("x", b"x" * 90_000, qos=2, packet_id=packet_id, wait=False)
            hub.expect(PUBREC)
        for _ in range(2):
            hub.publish("x", b"x" * 90_000, qos=2, packet_id=6, wait=False)
            equal(hub.expect(DISCONNECT)[0], 0x97)
            hub = home.keeper("hub", 5)
        lamp.subscribe("x")
        hub.release(1)
        equal(hub.publish("x", b"y" * 90_000, qos=2, packet_id=6), 0)
        equal([payload[:1] for payload in payloads(lamp.take(2))], [b"x", b"y"])


def case_a_queue_in_memory_has_a_limit():
    with Home("max_queued_messages: 3", store=MEMORY) as home:
        lamp, hub = home.keeper("lamp"), home.device()
        lamp.subscribe("x/#", qos=2)
        lamp.goodbye()
        for number in range(5):
            hub.publish("x/y" if number % 2 else "x", b"%d" % number, qos=2)
        home.wait_log('the oldest messages of client "lamp"')
        equal(home.json("/varz")["mqtt"]["dropped_messages"], 2)
        equal(payloads(home.keeper("lamp").take(3)), [b"2", b"3", b"4"])


def case_records_that_cannot_be_read_refuse_clients_for_now():
    with Home() as home:
        home.api("STREAM.CREATE.$MQTT_rmsgs", {"name": "$MQTT_rmsgs", "subjects": ["$MQTT.rmsgs.>"], "retention": "workqueue"})
        home.device(expect=3)
        home.wait_log(r"refused for now: \$MQTT_rmsgs cannot be read")
        home.api("STREAM.DELETE.$MQTT_rmsgs")
        home.keeper("lamp").subscribe("x", qos=1)
        home.restart()
        check(home.keeper("lamp").session_present)


def case_streams_that_cannot_be_made_are_tried_again():
    with Home() as home:
        home.api("STREAM.CREATE.OTHER", {"name": "OTHER", "subjects": ["$MQTT.sess.>"]})
        home.device().goodbye()
        home.wait_log("are kept in memory only")
        home.api("STREAM.DELETE.OTHER")
        wait_until(lambda: home.json("/varz")["mqtt"]["clients"] == 0)
        home.keeper("lamp").subscribe("x", qos=1)
        home.restart()
        check(home.keeper("lamp").session_present)


def case_a_queue_without_a_session_is_deleted():
    with Home() as home:
        home.keeper("lamp").subscribe("x", qos=1)
        for name in ("observer_backup", "AbCd1234_" + "x" * 22):  # of a user, and of an earlier release
            home.api("CONSUMER.CREATE.$MQTT_msgs." + name, {"stream_name": "$MQTT_msgs", "config": {"durable_name": name}})
        home.api("STREAM.PURGE.$MQTT_sess")
        home.restart()
        home.device()
        wait_until(lambda: home.queues() == ["observer_backup"])


def stored_subjects(home):
    return home.api("STREAM.INFO.$MQTT_sess", {"subjects_filter": ">"})["state"].get("subjects", {})


def changes(home):
    return [subject for subject in stored_subjects(home) if ".change." in subject]


def written(home):
    return int(re.search(r"wchar: (\d+)", Path(f"/proc/{home.pid}/io").read_text())[1])


def bytes_for_a_subscribe(filters, qos):
    with Home() as home:
        hub = home.keeper("hub")
        hub.subscribe(*(f"device/{number}/state" for number in range(filters)), qos=qos)
        costs = []
        for number in range(filters, filters + 20):
            before = written(home)
            hub.subscribe(f"device/{number}/state", qos=qos)
            hub.unsubscribe(f"device/{number - filters}/state")
            costs.append(written(home) - before)
        # The store sometimes reserves room for its files.
        return statistics.median(costs)


def case_a_subscribe_writes_no_more_for_a_session_with_more_filters():
    if not Path("/proc/self/io").exists():
        raise Skipped("the system does not count written bytes")
    for qos in (0, 1):
        few, *more = (bytes_for_a_subscribe(filters, qos) for filters in (50, 200, 3000))
        check(max(more) <= 1.5 * few, (qos, few, more))


def filters_of_queue(home):
    return home.api("CONSUMER.INFO.$MQTT_msgs." + home.queues()[0])["config"].get("filter_subjects", [])


def case_only_the_first_of_many_subscribes_updates_the_consumer():
    with Home() as home:
        hub, lamp = home.keeper("hub"), home.device()
        hub.subscribe(*(f"device/{number}" for number in range(200)), qos=1)
        before = home.api("INFO")["api"]["total"]
        for number in range(200, 220):
            hub.subscribe(f"device/{number}", qos=1)
        hub.unsubscribe("device/0")
        equal(home.api("INFO")["api"]["total"] - before, 2)  # one is INFO
        for topic in ("device/0", "other", "device/1", "device/219"):
            lamp.publish(topic, "x", qos=1)
        equal(home.api("STREAM.INFO.$MQTT_msgs")["state"]["num_subjects"], 2)
        equal([message.topic for message in hub.take(2)], ["device/1", "device/219"])
        hub.goodbye()
        wait_until(lambda: len(filters_of_queue(home)) == 219)


def case_a_change_that_the_disk_cannot_take_is_refused():
    with Home() as home:
        hub = home.keeper("hub")
        hub.subscribe(*(f"device/{number}" for number in range(40)), qos=1)
        equal(hub.subscribe("stored", qos=1), [1])
        store = next(home.folder.rglob("pipit"))
        store.rename(home.folder / "away")
        home.wait_log("messages are rejected")
        equal(hub.subscribe("refused", qos=1), [0x80])


def case_a_start_restores_the_filters_of_a_queue():
    """An UNSUBSCRIBE changes the queue before it writes the record, and a crash can come between the two."""
    with Home() as home:
        lamp = home.keeper("lamp")
        lamp.subscribe("kept", "restored", qos=1)
        [queue] = home.queues()
        lamp.goodbye()
        config = home.api("CONSUMER.INFO.$MQTT_msgs." + queue)["config"] | {"filter_subjects": ["$MQTT.msgs.kept"]}
        answer = home.api("CONSUMER.CREATE.$MQTT_msgs." + queue, {"stream_name": "$MQTT_msgs", "config": config})
        equal(answer["config"]["filter_subjects"], ["$MQTT.msgs.kept"])
        home.restart()
        for topic in "restored", "kept":
            home.device().publish(topic, qos=1)
        equal(home.keeper("lamp").next().topic, "restored")


def case_a_session_with_changes_may_subscribe_to_everything():
    with Home() as home:
        hub, lamp = home.keeper("hub"), home.device()
        hub.subscribe(*(f"device/{number}" for number in range(20)), qos=1)
        hub.subscribe("one more", qos=1)
        hub.subscribe("#", *(f"more/{number}" for number in range(30)), qos=1)
        hub.unsubscribe(*(f"more/{number}" for number in range(30)))
        equal(changes(home), [])
        lamp.publish("other", "x", qos=1)
        while hub.next().topic != "other":  # it also gets the answers of the API
            pass
        hub.unsubscribe("#")
        lamp.publish("other", "x", qos=1)
        wait_until(lambda: home.stored("$MQTT_msgs") == 0)


def change_many_filters(home, count):
    """Returns the client, which is still connected."""
    hub = home.keeper("hub", 5)
    hub.subscribe(*(f"old/{number}" for number in range(count - 1)), "old/299", "lowered", qos=1)
    hub.subscribe("new/#", "gone", "$share/all/jobs", "old/+/x", qos=2)
    hub.subscribe("old/1", "old/1/x", qos=1, properties=[(0x0B, 7)])
    hub.subscribe("lowered")
    hub.unsubscribe("old/0", "gone", "old/1/x", "never")
    hub.subscribe("old/2", qos=1)
    return hub


def check_many_filters(home):
    lamp = home.device()
    for topic in ("old/0", "old/1", "other", "new", "gone", "new/x", "jobs", "lowered", "old/1/x", "old/299"):
        lamp.publish(topic, "x", qos=2)
    wanted = [("old/1", 1), ("new", 2), ("new/x", 2), ("jobs", 2), ("old/1/x", 2), ("old/299", 1)]
    if "jetstream" in home.config.read_text():
        wait_until(lambda: home.stored("$MQTT_msgs") == len(wanted))
    hub = home.keeper("hub", 5)
    equal([(message.topic, message.qos) for message in hub.take(len(wanted))], wanted)
    equal(hub.waiting(), [])


def case_changes_of_a_session_with_many_filters_survive_a_kill():
    for count in (30, 300):
        with Home() as home:
            hub = change_many_filters(home, count)
            equal(len(changes(home)), 4)
            home.restart()
            hub.close()
            check_many_filters(home)
            equal(changes(home), [])


def case_changes_of_a_session_with_many_filters_end_in_its_record():
    for store, count in ((STORE, 30), (STORE, 300), (MEMORY, 300)):
        with Home(store=store) as home:
            change_many_filters(home, count).goodbye()
            wait_until(lambda home=home: home.json("/varz")["mqtt"]["clients"] == 0)
            if store:
                wait_until(lambda home=home: not changes(home))
            check_many_filters(home)


def case_changes_end_with_their_session_and_do_not_pile_up():
    with Home() as home:
        hub = home.keeper("hub", 5)
        hub.subscribe(*(f"old/{number}" for number in range(20)), qos=1)
        for number in range(30):
            hub.subscribe(f"new/{number}", qos=1)
            hub.unsubscribe(f"new/{number}")
        check(len(changes(home)) <= 20, changes(home))
        hub.subscribe("last", qos=1)
        home.device("hub", 5)
        wait_until(lambda: set(stored_subjects(home)) <= {"$MQTT.sess.copied_until"})


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
