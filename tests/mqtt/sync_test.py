#!/usr/bin/env python3
"""A power cut takes what was not synced, so no packet promises anything before its sync has returned. A gate before every
sync of the server (tests/support/sync_gate.c) decides when that is.

    sync_test.py PIPIT SYNC_GATE [CASE]
"""

import itertools
import select
import signal
import statistics
import sys
from concurrent.futures import ThreadPoolExecutor

from tests.mqtt.device import CONNACK, PUBACK, PUBCOMP, PUBLISH, PUBREC, PUBREL, SUBACK, UNSUBACK, Message, packet, text
from tests.mqtt.home import STORE, Home, payloads, run_cases
from tests.support.nats_client import header_block
from tests.support.server_process import check, equal, wait_until
from tests.support.slow_disk import SlowDisk

ROUNDS = 50  # of PING and PONG, in which what was on its way between threads arrives


class Gated(Home):
    def __init__(self, store=STORE, mqtt=""):
        self.disk = SlowDisk(sys.argv[2])
        self.shut = self.disk.holding
        super().__init__(mqtt, top="reactors: 2", store=store, env=self.disk.env)

    def __exit__(self, *_):
        with self.disk:
            super().__exit__()

    def stay_silent(self, *devices):
        """While a sync waits."""
        self.disk.wait_held()
        with self.program() as program:
            for _ in range(ROUNDS):
                program.flush()
        equal(select.select([device.socket for device in devices], [], [], 0)[0], [])

    def answers_after_the_sync(self, device, request, answer, *others):
        with self.shut():
            device.send(request)
            self.stay_silent(device, *others)
        return device.expect(answer)


def publish(first, topic, payload=b"x"):
    return packet(first, text(topic) + b"\0\7" + payload)


def case_a_message_with_qos_1():
    with Gated() as home:
        lamp, hub = home.keeper("lamp"), home.device()
        lamp.subscribe("x", qos=1)
        home.answers_after_the_sync(hub, publish(0x32, "x"), PUBACK, lamp)
        equal(lamp.next().payload, b"x")


def case_a_message_with_qos_2():
    with Gated() as home:
        lamp, hub = home.keeper("lamp"), home.keeper("hub")
        lamp.subscribe("x", qos=2)
        hub.subscribe("other")
        home.answers_after_the_sync(hub, publish(0x34, "x"), PUBREC, lamp)
        home.answers_after_the_sync(hub, packet(0x62, b"\0\7"), PUBCOMP, lamp)
        packet_id = lamp.expect(PUBLISH)[3:5]
        equal(home.answers_after_the_sync(lamp, packet(0x50, packet_id), PUBREL), packet_id)


def case_a_stream_with_mqtt_ack_costs_no_additional_fsync():
    count = 20
    for qos in (1, 2):
        syncs = {}
        for key in ("false", "true"):
            with SlowDisk(sys.argv[2]) as disk, Home(top="reactors: 1", env=disk.env) as home:
                home.api("STREAM.CREATE.X", {"name": "X", "subjects": ["x"], "metadata": {"pipit.mqtt_ack": key}})
                lamp, hub = home.keeper("lamp"), home.keeper("hub")
                lamp.subscribe("x", qos=1)
                lamp.goodbye()
                totals = []
                for _ in range(count):
                    hub.publish("x", "x", qos=qos)
                    totals.append(disk.syncs())
                # The median ignores the store's background work.
                syncs[key] = statistics.median(after - before for before, after in itertools.pairwise(totals))
                equal(home.stored("X"), count)
        print(f"# fsyncs for each message with QoS {qos}, by the key's value: {syncs}")
        check(0 < syncs["true"] <= syncs["false"], qos, syncs)


def case_a_kill_before_pubcomp_leaves_one_copy_in_a_stream():
    with Gated() as home:
        # The short window shows that the start finds the copy, however late the device returns.
        home.api("STREAM.CREATE.X", {"name": "X", "subjects": ["x"], "duplicate_window": 100_000_000})
        hub = home.keeper("hub")
        hub.send(publish(0x34, "x"))
        hub.expect(PUBREC)
        with home.shut():
            hub.send(packet(0x62, b"\0\7"))
            home.stay_silent(hub)
            home.stop(signal.SIGKILL)
        home.launch()
        home.keeper("hub").release(7)
        equal(home.stored("X"), 1)


def is_ignored(probe):
    probe.publish("echo", "x", qos=1, wait=False)
    return not probe.waiting()


def case_a_stop_lets_no_message_with_qos_0_overtake_one_that_is_repeated_later():
    with Gated() as home:
        home.keeper("absent").subscribe("queued", qos=1)
        lamp, probe, writer, bystander = (home.device() for _ in range(4))
        lamp.subscribe("x")
        probe.subscribe("echo")
        check(not is_ignored(probe))
        plugs = {name: home.keeper(name) for name in ("qos1", "qos2", "unreleased", "resumed")}
        for name in ("unreleased", "resumed"):
            plugs[name].send(publish(0x34, "x"))
            plugs[name].expect(PUBREC)
        plugs["resumed"] = home.keeper("resumed")
        ignored = {"qos1": publish(0x32, "x"), "qos2": publish(0x34, "x"), "resumed": packet(0x62, b"\0\7")}
        with home.shut():
            writer.send(publish(0x32, "queued"))  # the stop waits for its PUBACK
            home.stay_silent(writer)
            home.send(signal.SIGTERM)
            wait_until(lambda: is_ignored(probe))
            for name, plug in plugs.items():
                plug.send(ignored.get(name, b""))
                plug.publish("x", name)
                plug.waiting()
            bystander.publish("x", "bystander")
            bystander.waiting()
            equal(payloads(lamp.waiting()), [b"bystander"])
        equal(lamp.read(), None)
        equal(home.end()[0], 0)


def case_a_retained_message_and_its_removal():
    with Gated() as home:
        hub = home.device()
        for payload in (b"on", b""):
            home.answers_after_the_sync(hub, publish(0x33, "state", payload), PUBACK)


def case_subscriptions_and_a_clean_start():
    with Gated(mqtt="authorization { timeout: 2 }") as home:
        lamp = home.keeper("lamp")
        for name, qos in (("live", 0), ("queued", 1), ("more", 1)):
            home.answers_after_the_sync(lamp, packet(0x82, b"\0\1" + text(name) + bytes([qos])), SUBACK)
        home.answers_after_the_sync(lamp, packet(0xA2, b"\0\2" + text("more")), UNSUBACK)
        lamp.goodbye()
        with home.shut():
            lamp = home.device("lamp", expect=None)
            equal(home.device(raw=b"").read(), None)  # so the time for a CONNECT is over
            home.stay_silent(lamp)
        lamp.expect(CONNACK)


def case_a_client_is_back_only_when_its_will_has_left_the_disk():
    with Gated() as home:
        home.keeper("lamp", 5, will=Message("x", b"gone"), will_properties=[(0x18, 3600)]).vanish()
        wait_until(lambda: home.json("/varz")["mqtt"]["absent_sessions"] == 1)
        with home.shut():
            lamp = home.keeper("lamp", 5, expect=None)
            home.stay_silent(lamp)
            # The session stays if this connection ends before its CONNACK.
            again = home.keeper("lamp", 5, expect=None)
            equal(lamp.read(), None)
        equal(again.connack(), (True, 0))


def case_a_second_pubrel_on_the_next_connection():
    with Gated() as home:
        lamp, hub = home.keeper("lamp"), home.keeper("hub")
        lamp.subscribe("x", qos=2)
        hub.send(publish(0x34, "x"))
        hub.expect(PUBREC)
        with home.shut():
            hub.send(packet(0x62, b"\0\7"))
            home.stay_silent(hub)
            hub = home.keeper("hub", expect=None)
            hub.send(packet(0x62, b"\0\7"))
            wait_until(lambda: home.json("/connz?state=closed&mqtt_client=hub")["connections"])
        hub.connack()
        hub.expect(PUBCOMP)
        hub.publish("x", "next", qos=2)
        equal([message.payload for message in lamp.take(2)], [b"x", b"next"])


def case_large_messages_wait_for_a_slow_disk():
    with Gated(STORE.replace("{", "{ max_buffered_size: 20M,") + "\nmemory_limit: -1") as home, ThreadPoolExecutor() as pool:
        home.keeper("lamp", 5, [(0x21, 1)]).subscribe("x", qos=1)
        hub = home.device("hub", 5)
        with home.shut():
            sent = pool.submit(hub.send, publish(0x32, "x", b"\0" + b"x" * 1_000_000) * 24)
            wait_until(lambda: home.json("/connz?mqtt_client=hub")["connections"][0]["in_msgs"] >= 16)
            home.stay_silent(hub)
        equal([hub.expect(PUBACK).rstrip(b"\0") for _ in range(24)], [b"\0\7"] * 24)
        sent.result()


def case_a_reload_reaches_a_client_that_waits_for_its_session():
    users = "authorization { users: [ { user: hub, password: hub }, { user: lamp, password: old } ] }"
    with Gated(STORE + "\nno_auth_user: hub\n" + users) as home:
        former = home.keeper("lamp")
        former.subscribe("x", qos=1)
        with home.shut():
            lamp = home.device("lamp", user="lamp", password="old", expect=None)
            equal(former.read(), None)
            home.reload("password: old", "password: new")
            equal(lamp.read(), None)


def case_a_failed_fsync_is_retried_for_a_client_that_cannot_be_told():
    for first, answer in ((0x32, PUBACK), (0x34, PUBREC)):
        with Gated() as home:
            lamp, hub = home.keeper("lamp"), home.keeper("hub")
            lamp.subscribe("x", qos=1)
            hub.subscribe("other")
            with home.shut():
                hub.send(publish(first, "x"))
                home.stay_silent(hub)
                home.disk.set_failing(True)
            home.wait_log("were rolled back")
            home.disk.set_failing(False)
            hub.expect(answer)
            if answer == PUBREC:
                hub.release(7)
            equal(lamp.next().payload, b"x")


def case_the_copy_of_a_rolled_back_message_is_retried_only_if_its_publisher_cannot_retry():
    republished = [(b"Nats-Stream", b"ORDERS"), (b"Nats-Sequence", b"1")]
    with Gated() as home, home.program() as program:
        lamp = home.keeper("lamp")
        lamp.subscribe("x", qos=1)
        home.api("STREAM.CREATE.X", {"name": "X", "subjects": ["x"]})
        with home.shut(), home.program() as sender:
            sender.publish("x", "retried", header_block([(b"Nats-Msg-Id", b"1")]), reply="nobody")
            sender.publish("x", "republished", header_block(republished))
            sender.flush()
            home.stay_silent(lamp)
            home.disk.set_failing(True)
        home.wait_log("were rolled back")
        home.disk.set_failing(False)
        equal(lamp.next().payload, b"republished")
        wait_until(lambda: b"error" not in program.request("x", "retried", header_block([(b"Nats-Msg-Id", b"1")])).data)
        program.request("x", "last")
        equal(payloads(lamp.take(2)), [b"retried", b"last"])
        equal(home.json("/varz")["mqtt"]["dropped_messages"], 0)


def check_a_failing_disk_confirms_nothing(set_failing, has_streams):
    with Gated() as home:
        home.ready()
        if has_streams:
            home.device().goodbye()
        set_failing(home.disk, True)
        panel, lamp, new, old = home.device(), home.keeper("lamp"), home.keeper("new", 5), home.device()
        equal([panel.subscribe("live", qos=1), lamp.subscribe("live")], [[1], [0]])
        for qos in (0, 1, 2):
            equal(old.publish("live", "now", qos=qos), 0)
            equal([panel.next().payload, lamp.next().payload], [b"now"] * 2)
        equal(lamp.subscribe("x", qos=1), [0x80])
        check(new.publish("refused", "on", qos=1, retain=True) >= 0x80)
        check(new.publish("refused", "on", qos=2) >= 0x80)
        old.send(publish(0x33, "state", b"on"))
        if not has_streams:
            home.wait_log("are not stored")
        equal(old.waiting(), [])  # it fails for a PUBACK
        set_failing(home.disk, False)
        old.expect(PUBACK)
        wait_until(lambda: lamp.subscribe("x", qos=1) == [1])
        lamp.goodbye()
        old.publish("x", "queued", qos=1)
        home.restart()
        panel = home.device()
        panel.subscribe("state")
        equal([panel.next().payload, home.keeper("lamp").next().payload], [b"on", b"queued"])


def case_the_disk_is_full_for_the_first_client():
    check_a_failing_disk_confirms_nothing(SlowDisk.set_failing_writes, has_streams=False)


def case_the_disk_fails_for_the_first_client():
    check_a_failing_disk_confirms_nothing(SlowDisk.set_failing, has_streams=False)


def case_the_disk_fails_after_the_first_client():
    check_a_failing_disk_confirms_nothing(SlowDisk.set_failing, has_streams=True)


def case_a_conflict_that_a_failing_disk_hid_from_the_first_client_moves_sessions_to_memory():
    with Gated() as home:
        home.api("STREAM.CREATE.OTHER", {"name": "OTHER", "subjects": ["$MQTT.qos2.in.>"]})
        home.disk.set_failing(True)
        hub = home.device(version=5)
        check(hub.publish("state", "on", qos=1, retain=True) >= 0x80)
        home.disk.set_failing(False)
        home.wait_log("are kept in memory only")
        lamp = home.keeper("lamp")
        equal([lamp.subscribe("x", qos=1), hub.publish("x", "on", qos=1), lamp.next().payload], [[1], 0, b"on"])


def case_a_subscription_without_a_queue_is_granted_only_with_a_new_one():
    """An UNSUBSCRIBE deletes the queue before it writes the record, so a restart can restore a subscription without one."""
    with Gated() as home:
        home.keeper("lamp").subscribe(("restored", 1), ("live", 0), ("lowered", 1))
        [queue] = home.queues()
        with home.without_mqtt():
            check(home.api("CONSUMER.DELETE.$MQTT_msgs." + queue)["success"])
            home.disk.set_failing_writes(True)
        lamp = home.keeper("lamp")
        equal(lamp.subscribe(("restored", 1), ("live", 1), ("lowered", 0)), [0x80, 0, 0])
        home.disk.set_failing_writes(False)
        wait_until(lambda: lamp.subscribe("restored", qos=1) == [1])
        lamp.goodbye()
        home.device().publish("restored", "kept", qos=1)
        equal(home.keeper("lamp").next().payload, b"kept")


def case_a_member_without_a_queue_takes_no_messages_of_its_group():
    """A crash during an UNSUBSCRIBE leaves a session's record without its queue."""
    jobs = "$share/workers/jobs"
    with Gated() as home:
        home.keeper("leaving").subscribe(jobs, qos=1)
        [queue] = home.queues()
        home.keeper("staying").subscribe(jobs, qos=1)
        with home.without_mqtt():
            check(home.api("CONSUMER.DELETE.$MQTT_msgs." + queue)["success"])
            home.disk.set_failing_writes(True)
        sender = home.device(version=5)
        check(all(sender.publish("jobs", "refused", qos=1) >= 0x80 for _ in range(20)), "a job is confirmed")
        home.disk.set_failing_writes(False)
        leaving = home.keeper("leaving")
        wait_until(lambda: sender.publish("jobs", "stored", qos=1) == 0 and leaving.waiting())


def case_the_gate_shows_an_early_acknowledgement():
    with Gated(STORE.replace("{", '{ sync_interval: "2m",')) as home:
        home.keeper("lamp").subscribe("x", qos=1)
        hub = home.device()
        with home.shut():
            equal(hub.publish("x", "x", qos=1), 0)


if __name__ == "__main__":
    run_cases(globals(), sys.argv[3:])
