#!/usr/bin/env python3
"""Slow lines, expiry, requests beside streams, packets that clients must refuse, and what a full store or a stop interrupts.

corners_test.py PIPIT [CASE]
"""

import signal
import socket
import struct
import sys
import tempfile
import time

from tests.mqtt.device import DISCONNECT, PUBREL, Message, packet
from tests.mqtt.home import MEMORY, STORE, Home, payloads, run_cases
from tests.mqtt.rights_test import certificate
from tests.support.server_process import Skipped, await_link_interest, check, equal, wait_until

EXPIRY, CONTENT_TYPE, RESPONSE_TOPIC, CORRELATION, USER = 2, 3, 8, 9, 0x26
LEAF_PORT = "leafnodes { listen: 127.0.0.1:-1 }\nserver_name: hub"


def edge_of(hub, **more):
    remote = f'leafnodes {{ remotes [ {{ url: "nats://127.0.0.1:{hub.ready().port("leafnode connections")}" }} ] }}'
    return Home(top=remote + "\nserver_name: edge", **more)


def read_slowly(device, count):
    """The pauses are the slow line: 8 MB take three times the write deadline."""
    device.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 * 1024)
    got = []
    for _ in range(count):
        got.append(int(device.next().payload.split()[0]))
        time.sleep(0.04)
    return got


def case_a_slow_line_gets_its_queue_and_retained_messages():
    with Home('ack_wait: "2s"', 'write_deadline: "1s"') as home:
        lamp, hub = home.keeper("lamp"), home.device()
        lamp.subscribe("big/+", qos=1)
        lamp.goodbye()
        for number in range(80):
            hub.publish(f"big/{number:02}", b"%d " % number + b"x" * 100_000, qos=1, retain=True)
        lamp = home.keeper("lamp")
        equal(read_slowly(lamp, 80), list(range(80)))
        equal(lamp.waiting(), [])
        hub.subscribe("big/+")
        equal(read_slowly(hub, 80), list(range(80)))


def case_a_client_that_takes_nothing_is_closed():
    with Home(top='write_deadline: "200ms"') as home:
        hub = home.device()
        for number in range(20):
            hub.publish(f"big/{number}", b"x" * 1_000_000, qos=1, retain=True)
        hub.ask_to_subscribe("big/+")
        home.wait_log("Slow Consumer")


def case_expiry_0_reaches_connected_subscribers_only():
    with Home() as home:
        clients = [home.device(version=5), home.keeper("here", 5), away := home.keeper("away", 5)]
        for client in clients:
            client.subscribe("x", qos=1)
        away.goodbye()
        hub = home.device(version=5)
        hub.publish("x", "now", qos=1, properties=[(EXPIRY, 0)])
        hub.publish("x", "end", qos=1)
        for client in clients[:2]:
            equal([(each.payload, each.properties) for each in client.take(1)], [(b"now", ((EXPIRY, 0),))])
        equal(home.keeper("away", 5).next().payload, b"end")


def case_expiry_counts_from_the_moment_of_the_message():
    with Home() as home, home.program() as program:
        program.subscribe("x")
        program.flush()
        before = time.time()
        home.device(version=5).publish("x", qos=1, properties=[(EXPIRY, 1)])
        expires = float(program.next().headers.split(b"Nmqtt-Expires:")[1].split()[0])
        check(before + 0.998 <= expires <= time.time() + 1, before, expires)


def case_expired_retained_messages_make_room():
    with Home("max_retained_messages: 30") as home:
        hub = home.device(version=5)
        hub.publish("job/stays", "old", qos=1, retain=True, properties=[(EXPIRY, 1)])
        hub.publish("job/stays", "new", qos=1, retain=True)
        for number in range(30):
            hub.publish(f"job/{number}", "x", qos=1, retain=True, properties=[(EXPIRY, 1)])
        wait_until(lambda: home.stored("$MQTT_rmsgs") == 1)
        hub.publish("job/then", "kept", qos=1, retain=True)
        hub.subscribe("job/+")
        equal(payloads(hub.waiting()), [b"new", b"kept"])


def case_retained_messages_that_expire_together_leave_the_store():
    with Home() as home:
        hub = home.device(version=5)
        for number in range(1500):  # one step takes 512
            hub.publish(f"job/{number}", "x", retain=True, properties=[(EXPIRY, 2)])
        hub.publish("job/stays", "kept", qos=1, retain=True)
        wait_until(lambda: home.stored("$MQTT_rmsgs") == 1)


def case_wills_that_fall_due_together_are_each_published_once():
    count = 150  # one step takes 128
    with Home() as home:
        for number in range(count):
            home.keeper(f"lamp{number}", 5, will=Message("will", b"%d" % number, 1), will_properties=[(0x18, 3600)]).vanish()
        with home.program() as program:
            program.subscribe("will")
            home.reload("mqtt {", "mqtt { max_absent_sessions: 0\n")
            equal(sorted(int(program.next().data) for _ in range(count)), list(range(count)))
            wait_until(lambda: home.stored("$MQTT_sess") == 0)
            program.publish("will", "end")
            equal(program.next().data, b"end")


def case_the_figures_of_the_server_leave_the_limits_of_retained_messages_to_clients():
    with Home("max_retained_messages: 2, max_retained_bytes: 1500") as home:
        watcher, sensor = home.device(), home.device()
        watcher.subscribe("$SYS/broker/subscriptions/count")  # the last figure that the server sets
        watcher.next()
        for number in range(3):
            sensor.publish(f"r/{number}", str(number), qos=1, retain=True)
        sensor.subscribe("r/+")
        equal(payloads(sensor.waiting()), [b"0", b"1"])


def case_a_stream_does_not_answer_on_a_response_topic():
    with Home(top=LEAF_PORT, store=STORE.replace("{", "{ domain: hub,")) as hub, edge_of(hub, store=MEMORY) as edge:
        hub.api("STREAM.CREATE.LOG", {"name": "LOG", "subjects": ["cmd.>"]})
        await_link_interest(edge, "cmd.>")
        for home in (hub, edge):
            asker, lamp = home.device(version=5), home.device(version=5)
            asker.subscribe("reply")
            lamp.subscribe("cmd/lamp")
            asker.publish("cmd/lamp", "state?", qos=1, properties=[(RESPONSE_TOPIC, b"reply")])
            equal(lamp.next().properties, ((RESPONSE_TOPIC, b"reply"),))
            with home.program() as program:  # a forwarder keeps the headers, and needs its acknowledgement
                headers = b"NATS/1.0\r\nNmqtt-Pub: 1\r\nNmqtt-Response: reply\r\n\r\n"
                check(b'"seq"' in program.request("cmd.other", b"", headers=headers).data)
            lamp.publish("reply", "on")
            equal(asker.next().payload, b"on")
        equal(hub.stored("LOG"), 4)


def case_spaces_at_the_ends_of_properties_arrive():
    with Home() as home, home.program() as program:
        program.subscribe("a")
        program.flush()
        live, asleep, sender = home.device(version=5), home.keeper("asleep", 5), home.device(version=5)
        for device in (live, asleep):
            device.subscribe("a", qos=1)
        asleep.goodbye()
        sent = [sorted([(CONTENT_TYPE, value), (RESPONSE_TOPIC, value or b"r"), (USER, (value.decode(), value.decode()))])
                for value in (b"text/plain; ", b" ", b"", b" a/b%20")]
        for properties in sent:
            sender.publish("a", "x", qos=1, retain=True, properties=properties)
        equal([sorted(message.properties) for message in live.take(len(sent))], sent)
        check(b"\r\nContent-Type: text/plain;\r\n" in program.next().headers)
        home.restart()
        equal([sorted(message.properties) for message in home.keeper("asleep", 5).take(len(sent))], sent)
        late = home.device(version=5)
        late.subscribe("a")
        equal(sorted(late.next().properties), sent[-1])
        home.device(version=5, will=Message("a", b"gone"), will_properties=sent[0]).vanish()
        equal(sorted(late.next().properties), sent[0])


def case_control_characters_of_a_publisher_are_refused():
    with Home() as home:
        for odd in ("a\r", "\x01", "\x7f", "\x85", "\ufdd0", "\uffff", "\U0001fffe"):
            for topic, properties in (
                (odd, ()),
                ("a", [(CONTENT_TYPE, odd)]),
                ("a", [(RESPONSE_TOPIC, odd)]),
                ("a", [(USER, ("a", odd))]),
            ):
                client = home.device(version=5)
                client.publish(topic, properties=properties)
                equal(client.expect(DISCONNECT)[0], 0x81)
            equal(home.device(will=Message(odd, b""), expect=None).read(), None)
        home.wait_log("control character")


def case_a_line_break_costs_only_its_filter():
    with Home() as home:
        for client, refused in ((home.device(), 0x80), (home.keeper("lamp", 5), 0x8F)):
            equal(client.subscribe("a\tb", "a\r\n", "$share/a\n/b", "good", qos=1), [refused] * 3 + [1])
            client.unsubscribe("a\tb")
            home.device().publish("good", "on", qos=1)
            equal(payloads(client.take(1)), [b"on"])
            client.ask_to_subscribe("a\0")
            equal(client.read(), (DISCONNECT << 4, b"\x81\0") if client.version == 5 else None)


def case_reject_qos2_publish_covers_wills_and_retained_messages():
    with Home("reject_qos2_publish: false") as home:
        home.device().publish("x/two", "2", qos=2, retain=True)
        home.device().publish("x/one", "1", qos=1, retain=True)
        home.stop()
        home.config.write_text(home.config.read_text().replace("false", "true"))
        home.launch()
        home.device(will=Message("x", b"gone", 2), expect=0x10)
        home.device(version=5, will=Message("x", b"gone", 2), expect=0x9B)
        for qos, expected in ((2, [b"1"]), (1, [b"1", b"2"])):
            lamp = home.device(will=Message("x", b"gone", 1))
            lamp.subscribe("x/+", qos=qos)
            equal(payloads(lamp.waiting()), expected)
        home.wait_log("a retained message with QoS 2 is not sent")


def case_a_late_tls_handshake():
    """The longer time for the login does not count for it."""
    with tempfile.TemporaryDirectory() as folder:
        certificate(folder, "server")
        tls = f'tls {{ cert_file: "{folder}/server.pem", key_file: "{folder}/server.key", timeout: 0.05 }}'
        with Home(tls + '\nauthorization { user: lamp, password: x, timeout: "1h" }') as home:
            if "left out" in home.wait_log("Server is ready|left out")[0]:
                raise Skipped("TLS is left out of this build")
            equal(home.device(raw=b"").read(), None)


def case_messages_of_programs_become_valid_packets():
    lines = [b"Content-Type: a/b", b"Content-Type: c/d", b"Nmqtt-Correlation: aGk=", b"Nmqtt-Text: 1", b"Nmqtt-Response: other",
             b"Tab: a\tb", b"Nmqtt-User: a=%0A", b"Long: " + "ä".encode() * 40_000, b"Good: 1"]  # fmt: skip
    with Home() as home, home.program() as program:
        lamp = home.device(version=5)
        lamp.subscribe("t/+")
        program.publish("t.x", b"", headers=b"\r\n".join([b"NATS/1.0", *lines[:5], *lines, b"", b""]), reply=b"answer")
        wanted = [
            (1, 1),
            (CONTENT_TYPE, b"a/b"),
            (RESPONSE_TOPIC, b"answer"),
            (CORRELATION, b"hi"),
            (USER, ("Good", "1")),
        ]
        equal(sorted(lamp.next().properties), wanted)
        for token, level in (("a\x01", "a%01"), ("\x7f", "%7F"), ("\x85", "%C2%85"), ("a/!r", "a%2F!r")):
            program.publish("t." + token, b"")
            equal(lamp.next().topic, "t/" + level)


def case_a_program_sets_a_retained_message_before_the_first_client():
    for store in (MEMORY, STORE):
        with Home(store=store) as home:
            with home.program() as program:
                for name in "abc":
                    program.publish("$MQTT.rmsgs.set." + name, name.encode())
                program.publish("$MQTT.rmsgs.set.b", b"")
                program.flush()
            if store:
                wait_until(
                    lambda: (
                        "$MQTT_rmsgs" in (home.api("STREAM.NAMES")["streams"] or ()) and home.stored("$MQTT_rmsgs") == 2
                    )
                )
                home.restart(signal.SIGINT)
            lamp = home.device()
            lamp.subscribe("set/+")
            equal(payloads(lamp.waiting()), [b"a", b"c"])


def case_retained_messages_of_a_link_are_limited_in_the_stream():
    with Home("max_retained_messages: 20", LEAF_PORT) as hub, edge_of(hub, store=MEMORY) as edge:
        hub.device()
        wait_until(lambda: hub.json("/varz")["mqtt"]["retained_messages"] > 0)  # the topics below $SYS count, too
        await_link_interest(edge, "$MQTT.rmsgs.>")
        lamp, plug = hub.device(), edge.device()
        lamp.subscribe("end")
        await_link_interest(edge, "end")
        for number in range(50):
            plug.publish(f"r/{number}", "x", retain=True)
        plug.publish("end")
        lamp.next()
        lamp.subscribe("r/+")
        kept = len(lamp.waiting())
        check(0 < kept <= 20, kept)
        wait_until(lambda: hub.stored("$MQTT_rmsgs") == kept)


def limit_stream(home, stream, **limits):
    config = home.api("STREAM.INFO." + stream)["config"]
    home.api("STREAM.UPDATE." + stream, {**config, **limits})


def case_copies_that_wait_for_room_have_a_limit():
    with Home(top=LEAF_PORT) as hub, edge_of(hub, store=MEMORY) as edge:
        lamp, plug = hub.keeper("lamp", 5, [(0x21, 1)]), edge.device()
        lamp.subscribe("x", qos=1)
        await_link_interest(edge, "x")
        limit_stream(hub, "$MQTT_msgs", max_bytes=1000, discard="new")
        for number in range(18):  # the last one finds more than 16 MiB waiting
            plug.publish("x", b"%d " % number + b"x" * 1_000_000, qos=1)
        hub.wait_log(r"messages for sessions of account \$G are lost")
        limit_stream(hub, "$MQTT_msgs", max_bytes=-1)
        equal(sorted(int(each.payload.split()[0]) for each in lamp.take(17)), list(range(17)))


def case_unsuback_does_not_wait_for_room_in_the_store():
    with Home() as home:
        lamp = home.keeper("lamp")
        lamp.subscribe("x", "y", qos=1)
        limit_stream(home, "$MQTT_msgs", max_bytes=1000, discard="new")
        lamp.publish("x", b"x" * 2000, qos=1, wait=False)
        lamp.unsubscribe("y")
        limit_stream(home, "$MQTT_msgs", max_bytes=-1)
        equal(len(lamp.next().payload), 2000)


def case_every_failed_save_of_an_absent_session_is_retried():
    with Home() as home:
        home.device()
        limit_stream(home, "$MQTT_sess", max_msg_size=10)
        lamp = home.keeper("lamp")
        lamp.subscribe("x")
        lamp.goodbye()
        wait_until(lambda: home.json("/varz")["mqtt"]["absent_sessions"] == 1)
        limit_stream(home, "$MQTT_sess", max_msg_size=-1)
        wait_until(
            lambda: (
                home.api("STREAM.INFO.$MQTT_sess", {"subjects_filter": "$MQTT.sess.*"})["state"]
                .get("subjects", {})
                .keys()
                - {"$MQTT.sess.copied_until"}
            )
        )
        home.restart()
        check(home.keeper("lamp").session_present)


def case_a_stop_during_a_save_keeps_the_delayed_will():
    """The save waits, because $MQTT_msgs is missing and another stream has its subjects."""
    with Home() as home:
        lamp = home.keeper("lamp", 5, will=Message("will", b"gone", 1, True), will_properties=[(0x18, 1)])
        lamp.subscribe("x")
        block_queues(home)
        with home.program() as program:
            lamp.ask_to_subscribe("y")
            wait_until(lambda: home.json("/connz?mqtt_client=lamp")["connections"][0]["subscriptions"] == 2)
            program.flush()
        home.restart(signal.SIGINT)
        home.api("STREAM.DELETE.BLOCK")
        hub = home.device()
        hub.subscribe("will")
        equal(hub.next().payload, b"gone")


def block_queues(home):
    config = home.api("STREAM.INFO.$MQTT_msgs")["config"]
    home.api("STREAM.UPDATE.$MQTT_msgs", {**config, "subjects": ["elsewhere"]})
    home.api("STREAM.CREATE.BLOCK", {"name": "BLOCK", "subjects": ["$MQTT.msgs.never"]})
    home.api("STREAM.DELETE.$MQTT_msgs")


def case_a_session_that_is_saved_while_its_stream_is_recreated_misses_nothing():
    with Home() as home:
        hub, lamp = home.device(version=5), home.keeper("lamp", 5)
        lamp.subscribe("x", qos=1)
        block_queues(home)
        lamp.send(packet(0xE0, b"\0\5\x11" + struct.pack(">I", 7200)))  # another expiry, which has to be saved
        equal(lamp.read(), None)
        hub.publish("x", "1", qos=1, wait=False)
        home.api("STREAM.DELETE.BLOCK")
        hub.publish("x", "2", qos=1)
        equal(sorted(payloads(home.keeper("lamp", 5).take(2))), [b"1", b"2"])


def case_no_pubrel_comes_again_after_its_pubcomp():
    with Home() as home:
        hub, lamp = home.device(), home.keeper("lamp")
        lamp.subscribe("x", qos=2)
        hub.publish("x", "old", qos=2)
        packet_id = struct.pack(">H", lamp.next(acknowledge=False).packet_id)
        lamp.send(packet(0x50, packet_id))
        lamp.expect(PUBREL)
        lamp.send(packet(0x70, packet_id) + packet(0xE0))
        equal(lamp.read(), None)
        home.restart(signal.SIGINT)
        lamp = home.keeper("lamp")
        lamp.publish("x", "new", qos=1, wait=False)
        equal(lamp.next().payload, b"new")


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:], at_once=3)
