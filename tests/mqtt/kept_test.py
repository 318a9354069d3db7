#!/usr/bin/env python3
"""Nothing is lost: sessions, queued and retained messages of MQTT clients that are away, that lose their network, or whose
server is killed.

    kept_test.py PIPIT [CASE]
"""

import select
import signal
import sys

from tests.mqtt.device import PUBREC, Device, packet
from tests.support.server_process import PATIENCE_S, ServerProcess, check, equal, tap

CONFIG = """
listen: 127.0.0.1:-1
http: 127.0.0.1:-1
server_name: kept
jetstream { store_dir: "@DIR@/js", max_mem: 64M, max_file: 1G }
mqtt { listen: 127.0.0.1:-1, ack_wait: "1h" }
"""


class Kept:
    """One server for all cases; each uses topics and client ids of its own."""

    def __init__(self, server):
        self.server = server

    def device(self, *args, **more):
        return Device(self.server.port("MQTT clients"), *args, **more)

    def keeper(self, name, version, **more):
        """A client with a session that stays."""
        if version == 5:
            return self.device(name, 5, clean=False, properties=[(0x11, 3600)], **more)
        return self.device(name, 4, clean=False, **more)

    def again(self, number):
        if number == signal.SIGKILL:
            self.server.process.kill()
        else:
            self.server.send(number)
        self.server.end()
        self.server.launch()


def numbers(messages):
    return [int(message.payload) for message in messages]


def case_sleeps_through_50_messages(kept, version):
    lamp = kept.keeper("sleeper", version)
    check(not lamp.session_present, "a session that nobody has begun")
    equal(lamp.subscribe("sleep/#", qos=1), [1])
    lamp.vanish()
    hub = kept.device(version=version)
    for number in range(50):
        hub.publish(f"sleep/{number % 3}", b"%d" % number, qos=1 + number % 2)
    lamp = kept.keeper("sleeper", version)
    check(lamp.session_present, "no session")
    got = lamp.take(50)
    equal(numbers(got), list(range(50)))
    equal({(message.qos, message.duplicate) for message in got}, {(1, False)})
    equal(lamp.waiting(), [])


def case_sleeps_through_3000_on_each_of_two_subscriptions(kept, version):
    lamp = kept.keeper("long sleeper", version)
    equal(lamp.subscribe("long/a", "long/b/#", qos=1), [1, 1])
    lamp.close()
    hub = kept.device(version=version)
    for number in range(6000):
        hub.publish("long/a" if number % 2 else "long/b/x", b"%d" % number, qos=1, wait=False)
    hub.publish("long/end", "", qos=1)
    lamp = kept.keeper("long sleeper", version)
    equal(numbers(lamp.take(6000)), list(range(6000)))


def case_comes_again_at_once(kept, version):
    for qos in (1, 2):
        lamp = kept.keeper(f"drops out {qos}", version)
        lamp.subscribe(f"again/{qos}", qos=qos)
        hub = kept.device(version=version)
        for number in range(5):
            hub.publish(f"again/{qos}", b"%d" % number, qos=qos)
        first = [lamp.next(acknowledge=False) for _ in range(5)]
        equal(numbers(first), list(range(5)))
        lamp.vanish()
        hub.publish(f"again/{qos}", b"5", qos=qos)
        lamp = kept.keeper(f"drops out {qos}", version)
        got = lamp.take(6)
        equal(numbers(got), list(range(6)))
        equal([(m.duplicate, m.packet_id) for m in got[:5]], [(True, m.packet_id) for m in first])
        equal(got[5].duplicate, False)
        equal(lamp.waiting(), [])


def case_the_network_breaks_before_the_client_has_read(kept, version):
    lamp, hub = kept.keeper("unread", version), kept.device(version=version)
    lamp.subscribe("unread", qos=1)
    hub.publish("unread", b"1", qos=1)
    check(select.select([lamp.socket], [], [], PATIENCE_S)[0], "it was not sent")
    lamp.vanish()
    equal([(m.payload, m.duplicate) for m in kept.keeper("unread", version).take(1)], [(b"1", True)])


def case_exactly_once_across_a_broken_connection(kept, version):
    lamp = kept.keeper("exact", version)
    lamp.subscribe("exact", qos=2)
    hub = kept.keeper("exact hub", version)
    hub.publish("exact", b"1", qos=2, packet_id=7, wait=False)
    hub.expect(PUBREC)
    hub.close()
    hub = kept.keeper("exact hub", version)
    hub.publish("exact", b"1", qos=2, packet_id=7, wait=False, duplicate=True)
    hub.expect(PUBREC)
    hub.release(7)
    hub.release(7)
    message = lamp.next(acknowledge=False)
    equal((message.payload, message.qos), (b"1", 2))
    lamp.send(packet(0x50, message.packet_id.to_bytes(2, "big")))
    equal(lamp.read()[0], 0x62)
    lamp.close()
    lamp = kept.keeper("exact", version)
    equal(lamp.read(), (0x62, message.packet_id.to_bytes(2, "big")))
    lamp.send(packet(0x70, message.packet_id.to_bytes(2, "big")))
    hub.publish("exact", b"2", qos=2)
    equal(numbers(lamp.take(1)), [2])
    equal(lamp.waiting(), [])


def case_a_clean_start_forgets(kept, version):
    lamp = kept.keeper("forgets", version)
    lamp.subscribe("forget", qos=1)
    lamp.close()
    hub = kept.device(version=version)
    hub.publish("forget", "old", qos=1)
    clean = kept.device("forgets", version)
    check(not clean.session_present)
    equal(clean.waiting(), [])
    clean.goodbye()
    again = kept.keeper("forgets", version)
    check(not again.session_present)
    hub.publish("forget", "new", qos=1)
    equal(again.waiting(), [])


def case_unsubscribed_while_messages_wait(kept, version):
    lamp = kept.keeper("changes", version)
    lamp.subscribe("change/#", "change/a", qos=1)
    hub = kept.device(version=version)
    hub.publish("change/a", b"1", qos=1)
    equal(numbers(lamp.take(1)), [1])
    lamp.unsubscribe("change/#")
    hub.publish("change/b", b"2", qos=1)
    hub.publish("change/a", b"3", qos=1)
    equal(numbers(lamp.take(1)), [3])
    lamp.unsubscribe("change/a")
    hub.publish("change/a", b"4", qos=1)
    equal(lamp.waiting(), [])


def case_a_restart_keeps_what_waits_for_an_absent_client(kept, version):
    for number in (signal.SIGINT, signal.SIGKILL):
        topic = f"absent/{number}"
        lamp, hub = kept.keeper(topic, version), kept.device(version=version)
        lamp.subscribe(topic, qos=2)
        lamp.vanish()
        for value in range(20):
            hub.publish(topic, b"%d" % value, qos=2, retain=True)
        kept.again(number)
        lamp, new = kept.keeper(topic, version), kept.device(version=version)
        check(lamp.session_present, "no session")
        equal(numbers(lamp.take(20)), list(range(20)))
        new.subscribe(topic)
        equal([(m.payload, m.retain) for m in new.take(1)], [(b"19", True)])


def case_the_server_ends(kept, version):
    for number, name in ((signal.SIGINT, "stopped"), (signal.SIGKILL, "killed")):
        lamp, half = kept.keeper(name, version), kept.keeper(name + " half", version)
        lamp.subscribe(f"{name}/#", qos=1)
        half.subscribe(f"{name}/#", qos=2)
        hub = kept.device(version=version)
        hub.publish(f"{name}/kept", "state", qos=1, retain=True)
        lamp.take(1)
        half.take(1)
        lamp.waiting()
        lamp.close()
        for value in range(20):
            hub.publish(f"{name}/x", b"%d" % value, qos=2)
        first = [half.next(acknowledge=False) for _ in range(20)]
        if number == signal.SIGKILL:  # a delivery waits for no fsync, and DUP needs its record on disk
            hub.publish("barrier", "", qos=1, retain=True)
        kept.again(number)
        lamp = kept.keeper(name, version)
        check(lamp.session_present, "no session after the server was", name)
        equal(numbers(lamp.take(20)), list(range(20)))
        half = kept.keeper(name + " half", version)
        again = half.take(20)
        equal([(m.payload, m.packet_id, m.duplicate) for m in again], [(m.payload, m.packet_id, True) for m in first])
        new = kept.device(version=version)
        new.subscribe(f"{name}/kept")
        equal([(m.payload, m.retain) for m in new.take(1)], [(b"state", True)])
        hub = kept.device(version=version)
        hub.publish(f"{name}/kept", "", qos=1, retain=True)


def main():
    cases = [(name[5:].replace("_", " "), case) for name, case in globals().items() if name.startswith("case_")]
    with ServerProcess(sys.argv[1], config=CONFIG) as old, ServerProcess(sys.argv[1], config=CONFIG) as new:
        both = [(4, "3.1.1", Kept(old)), (5, "5", Kept(new))]
        tap([(f"{name}, MQTT {spoken}", lambda case=case, kept=kept, version=version: case(kept, version))
             for name, case in cases if len(sys.argv) < 3 or sys.argv[2] in name for version, spoken, kept in both])  # fmt: skip


if __name__ == "__main__":
    main()
