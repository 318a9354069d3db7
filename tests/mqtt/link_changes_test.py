#!/usr/bin/env python3
"""The queues of linked Pipits keep their promises while links, filters and stores change, and cost other hubs nothing.

link_changes_test.py PIPIT [CASE]     $SYNC_GATE_SO: the library of slow_disk.py
"""

import contextlib
import itertools
import json
import os
import signal
import sys
import threading

from tests.leaf.joined import leaf_port
from tests.mqtt.device import PUBCOMP, PUBREC, PUBREL, Message, packet
from tests.mqtt.home import MEMORY, STORE, Home, payloads, run_cases
from tests.mqtt.link_queues_test import (
    Fleet,
    absent,
    await_empty,
    await_links,
    await_queue,
    filters,
    numbers,
    reasons,
    send,
    subscribe,
    until_the_end,
)
from tests.support.line import Line
from tests.support.server_process import (
    Client,
    Skipped,
    await_link_interest,
    beside_genuine,
    check,
    connected,
    equal,
    link_interest,
    wait_until,
)
from tests.support.slow_disk import SlowDisk

ACCOUNTS = """no_auth_user: app
accounts {
  APP { jetstream: enabled, users: [ { user: app, password: app } ] }
  OTHER { jetstream: enabled, users: [ { user: other, password: other } ] } }"""
WITH_JETSTREAM, WITHOUT_JETSTREAM = "APP { jetstream: enabled,", "APP { jetstream: disabled,"


def round_trip(near, far):
    """Returns when each server has read what the other had sent before."""
    with near.program() as here, far.program() as there:
        for source, sender, receiver in (near, here, there), (far, there, here):
            subject = "fence." + os.urandom(8).hex()
            receiver.subscribe(subject)
            await_link_interest(source, subject)
            sender.publish(subject)
            receiver.next()


def streams(server):
    return server.json("/jsz")["streams"]


def limit_queues(server, **limits):
    config = server.api("STREAM.INFO.$MQTT_msgs")["config"]
    answer = server.api("STREAM.UPDATE.$MQTT_msgs", {**config, "discard": "new", **limits})
    check("error" not in answer, answer)


@contextlib.contextmanager
def steady_sensor(server, topic):
    """Publishes numbers until the block ends, and then "end". Yields the list of those that it has sent."""
    sent, is_over = [], threading.Event()

    def publish(sensor):
        while not is_over.is_set():
            burst = [str(len(sent) + number) for number in range(10)]
            for text in burst:
                sensor.publish(topic, text, qos=1, wait=False)
            sensor.waiting()
            sent.extend(burst)
        sensor.publish(topic, "end", qos=1)

    thread = threading.Thread(target=publish, args=[server.device("sensor")])
    thread.start()
    try:
        yield sent
    finally:
        is_over.set()
        thread.join()


def case_no_live_message_overtakes_the_backlog_of_a_new_link():
    with Fleet() as fleet:
        hub, edge = fleet.hub, fleet.add("van")
        subscribe(hub, "office", "up/+")
        await_queue(edge, "up.*")
        with steady_sensor(edge, "up/a") as sent:
            for _ in range(10):
                fleet.cut(edge)
                edge.line.heal()
                await_links(edge, 1)
                round_trip(edge, hub)
        equal(list(dict.fromkeys(until_the_end(hub.keeper("office")))), sent)


def case_a_will_of_a_stopping_hub_arrives_once():
    with Fleet() as fleet:
        hub, edge = fleet.hub, fleet.add("van")
        subscribe(edge, "lamp", "t/+")
        await_queue(hub, "t.*")
        watcher = edge.device("watcher")
        watcher.subscribe("t/+")
        round_trip(edge, hub)
        sensor = hub.device("sensor", will=Message("t/a", b"will", 2))
        sensor.publish("t/a", "first", qos=2)
        await_empty(hub)
        fleet.restart_hub(signal.SIGTERM)
        equal(payloads(watcher.take(2)), [b"first", b"will"])
        send(hub, "t/a", ["end"])
        equal(until_the_end(edge.keeper("lamp")), ["first", "will"])


def case_an_edge_that_returns_from_a_power_cut_gets_its_backlog_first():
    with Fleet(leafnodes='ping_interval: "10m"') as fleet, Line(leaf_port(fleet.hub)) as line:
        hub, edge = fleet.hub, fleet.add("van")
        subscribe(edge, "door", "t/+")
        await_queue(hub, "t.*")
        edge.line.freeze()
        edge.stop(signal.SIGKILL)
        send(hub, "t/a", ["open"])
        edge.config.write_text(edge.config.read_text().replace(f":{edge.line.port}", f":{line.port}"))
        edge.launch()
        await_links(edge, 1)
        round_trip(edge, hub)
        send(hub, "t/a", ["close", "end"])
        equal(until_the_end(edge.keeper("door")), ["open", "close"])
        await_links(hub, 1)
        check("two links" not in hub.read_log())


def case_no_subscriber_can_have_the_group_that_marks_queued_messages():
    with Fleet() as fleet:
        hub, edge = fleet.hub, fleet.add("")
        lamp = edge.keeper("lamp")
        lamp.subscribe("t/+", qos=2)
        client = Client(edge.port())
        client.send("SUB t.> $MQTT.queued 1")
        client.expect("-ERR 'Permissions Violation")
        round_trip(edge, hub)
        send(hub, "t/a", ["live", "end"])
        equal(until_the_end(lamp), ["live"])


def case_a_link_can_neither_announce_that_group_nor_queue_a_reserved_subject():
    def message(subject, note, body):
        headers = b"NATS/1.0\r\nNmqtt-Pub:1\r\n\r\n"
        return b"HMSG %s | %s %d %d\r\n%s%s\r\n" % (subject, note, len(headers), len(headers) + len(body), headers, body)

    with Fleet() as fleet, connected(leaf_port(fleet.hub)) as link:
        hub = fleet.hub
        subscribe(hub, "office", "#")
        hello = {"server_id": "raw", "name": "van", "headers": True, "pipit_mqtt": 1000}
        frame = b"0\n" + message(b"$MQTT.rmsgs.x", b"1 1", b"reserved") + message(b"t.a", b"2 2", b"end")
        link.sendall(b"CONNECT %s\r\nLS+ marked $MQTT.queued 1\r\nLS+ plain\r\nLMSG $MQTT.peer.qdata %d\r\n%s\r\n"
                     % (json.dumps(hello).encode(), len(frame), frame))
        heard = b""
        while b"qdone" not in heard:
            heard += (piece := link.recv(65536))
            check(piece, heard)
        equal(hub.stored("$MQTT_msgs"), 1)
        equal(link_interest(hub), {"plain"})


def case_a_hub_without_mqtt_stays_as_it_was_for_edges_that_do_not_need_it():
    with Fleet() as fleet:
        fleet.remove_mqtt_from_hub()
        hub, pipit = fleet.hub, fleet.add("van", 'deny_imports: ["state.>"]')
        pipit.device("clean").subscribe("t/+", qos=1)
        send(pipit, "t/a", ["live"], qos=1)
        # An edge without JetStream has no queues, like a nats-server or an earlier release.
        first, second = (fleet.add("", store=MEMORY) for _ in range(2))
        watcher = second.keeper("watcher")
        watcher.subscribe("state/#", qos=1)
        round_trip(second, first)
        first.device().publish("state/a", "on", qos=1, retain=True)
        equal(payloads(watcher.take(1)), [b"on"])
        wait_until(lambda: second.json("/varz")["mqtt"]["retained_messages"] > 0)
        round_trip(pipit, hub)
        equal((streams(hub), reasons(hub)), (0, "[]"))


def case_a_hub_without_mqtt_keeps_nothing_for_an_account_without_jetstream():
    with Fleet(ACCOUNTS.replace(WITH_JETSTREAM, WITHOUT_JETSTREAM)) as fleet:
        fleet.remove_mqtt_from_hub()
        hub, edge = fleet.hub, fleet.add("", login="app:app@")
        subscribe(edge, "lamp", "t/+")
        edge.device().publish("state/a", "on", qos=1, retain=True)
        # The health of both accounts is reported each second.
        witness = fleet.add("", login="other:other@")
        subscribe(witness, "lamp", "t/+")
        for is_reported in True, False:
            wait_until(lambda wanted=is_reported: ("account OTHER" in reasons(hub)) == wanted)
            witness.line.cut()
        equal((streams(hub), reasons(hub)), (0, "[]"))
        check("$MQTT.rmsgs.>" not in link_interest(edge))


def case_a_default_domain_keeps_the_queues_out_of_the_next_hub():
    with (
        Home(top="leafnodes { listen: 127.0.0.1:-1 }", store=STORE.replace("max_mem", "domain: top, max_mem")) as top,
        Fleet(leafnodes=f'remotes [ {{ url: "nats://127.0.0.1:{leaf_port(top)}" }} ]') as fleet,
    ):
        fleet.remove_mqtt_from_hub('default_js_domain { "$G": top }')
        await_links(fleet.hub, 1)
        edge = fleet.add("van", "compression: off")
        seen = []
        edge.line.on_piece = seen.append
        subscribe(edge, "lamp", "t/+")
        round_trip(edge, top)
        check(b"$MQTT.peer." not in b"".join(seen))
        equal((streams(top), streams(fleet.hub)), (0, 0))


def case_a_partly_stored_batch_is_not_sent_again():
    with Fleet() as fleet:
        hub, edge = fleet.hub, fleet.add("van", "compression: off")
        subscribe(hub, "office", "up/+")
        await_queue(edge, "up.*")
        limit_queues(hub, max_msgs=3)
        fleet.cut(edge)
        send(edge, "up/a", [*numbers(5, "text"), "end"])
        edge.line.heal()
        wait_until(lambda: hub.stored("$MQTT_msgs") == 3)
        fleet.cut(edge)
        office = hub.keeper("office")
        equal(payloads(office.take(3)), [b"text0", b"text1", b"text2"])
        office.goodbye()
        wait_until(lambda: hub.stored("$MQTT_msgs") == 0)
        limit_queues(hub, max_msgs=-1)
        fleet.restart_hub()
        seen = []
        edge.line.on_piece = seen.append
        edge.line.heal()
        equal(until_the_end(hub.keeper("office")), ["text3", "text4"])
        # The duplicate window would hide a repetition for two minutes.
        check(b"text2" not in b"".join(seen))


def case_a_message_that_has_passed_a_refused_one_is_stored_once():
    with Fleet() as fleet:
        hub, edge = fleet.hub, fleet.add("van")
        subscribe(hub, "office", "up/+")
        await_queue(edge, "up.*")
        limit_queues(hub, max_bytes=5000)
        fleet.cut(edge)
        send(edge, "up/a", ["a" * 3000, "b" * 3000, "small"], qos=1)
        edge.line.heal()
        wait_until(lambda: hub.stored("$MQTT_msgs") == 2)
        fleet.cut(edge)
        limit_queues(hub, max_bytes=-1)
        send(edge, "up/a", ["end"], qos=1)
        edge.line.heal()
        equal(until_the_end(hub.keeper("office")), ["a" * 3000, "small", "b" * 3000])


def case_the_backlog_waits_while_the_hubs_account_has_no_jetstream():
    with Fleet(ACCOUNTS) as fleet:
        hub, edge = fleet.hub, fleet.add("van", login="app:app@")
        subscribe(hub, "office", "up/+")
        await_queue(edge, "up.*")
        fleet.cut(edge)
        send(edge, "up/a", ["cut"])
        hub.config.write_text(hub.config.read_text().replace(WITH_JETSTREAM, WITHOUT_JETSTREAM))
        fleet.restart_hub(signal.SIGTERM)
        visitor = hub.keeper("visitor")
        visitor.subscribe("up/+", qos=1)
        edge.line.heal()
        await_links(edge, 1)
        # The link works as one to a server without JetStream.
        wait_until(lambda: send(edge, "up/live", ["live"], qos=1) or visitor.waiting())
        wait_until(lambda: absent(edge))
        hub.reload(WITHOUT_JETSTREAM, WITH_JETSTREAM)
        office = hub.keeper("office")
        equal(payloads(office.take(1)), [b"cut"])
        wait_until(lambda: not absent(edge))


def case_a_hub_queues_for_a_linked_edge_once_its_account_has_jetstream():
    with Fleet(ACCOUNTS.replace(WITH_JETSTREAM, WITHOUT_JETSTREAM)) as fleet:
        fleet.remove_mqtt_from_hub()
        hub, edge = fleet.hub, fleet.add("van", login="app:app@")
        subscribe(edge, "lamp", "t/+")
        round_trip(edge, hub)
        hub.reload(WITHOUT_JETSTREAM, WITH_JETSTREAM)
        await_queue(hub, "t.*")


def case_a_new_subscription_loses_none_of_many_equal_messages():
    with Fleet() as fleet:
        hub, edge = fleet.hub, fleet.add("van")
        sensor = edge.device("sensor")
        for number in range(10):
            reader = hub.keeper(f"reader{number}")
            sent = 0
            while f"t{number}.*" not in filters(edge):
                for _ in range(200):
                    for text in str(sent), "pulse":
                        sensor.publish(f"t{number}/a", text, qos=1, wait=False)
                    sent += 1
                    if sent == 50:
                        reader.ask_to_subscribe(f"t{number}/+", qos=1)
            sensor.publish(f"t{number}/a", "end", qos=1)
            reader.granted(1)
            got = until_the_end(reader)
            counted = [each for each in got if each != "pulse"]
            equal(counted, numbers(sent)[sent - len(counted):])
            check(got.count("pulse") >= len(counted), got.count("pulse"), "pulses for", len(counted))


def case_a_message_that_has_crossed_live_is_confirmed_after_its_commit():
    if "SYNC_GATE_SO" not in os.environ:
        raise Skipped("no library can be preloaded: SYNC_GATE_SO is not set")
    with (SlowDisk(os.environ["SYNC_GATE_SO"]) as hub_disk, SlowDisk(os.environ["SYNC_GATE_SO"]) as edge_disk,
          Fleet(env=hub_disk.env) as fleet):
        hub, edge = fleet.hub, fleet.add("van", "compression: off", env=edge_disk.env)
        office, sensor = hub.keeper("office"), edge.device("sensor")
        office.subscribe("old/+", qos=1)
        await_queue(edge, "old.*")
        sensor.publish("old/a", "first", qos=1)
        office.take(1)
        await_empty(hub, edge)
        seen = []
        edge.line.on_piece = seen.append
        with contextlib.ExitStack() as hub_is_held:
            # The edge's queue has the new filter before its link marks messages by it.
            with edge_disk.holding():
                office.subscribe("new/+", qos=1)
                await_link_interest(edge, "new.*")
                await_queue(edge, "new.*")
                hub_is_held.enter_context(hub_disk.holding())
                sensor.publish("new/a", "second", qos=1, wait=False)
                hub_disk.wait_held()
            wait_until(lambda: b"qdata" in b"".join(seen))
            round_trip(edge, hub)
            check(b"qdone" not in b"".join(seen))
        sensor.publish("new/a", "end", qos=1)
        equal(until_the_end(office), ["second"])
        await_empty(edge)


def case_qos_2_is_not_repeated_if_the_link_ends_while_its_queue_changes():
    if "SYNC_GATE_SO" not in os.environ:
        raise Skipped("no library can be preloaded: SYNC_GATE_SO is not set")
    for crashes, is_relayed in itertools.product((False, True), repeat=2):
        with SlowDisk(os.environ["SYNC_GATE_SO"]) as disk, Fleet() as fleet:
            edge = fleet.add("van", env=disk.env)
            target = fleet.add("shop") if is_relayed else fleet.hub
            office, sensor = target.keeper("office"), edge.device("sensor")
            office.subscribe("old/+", qos=2)
            await_queue(edge, "old.*")
            sensor.publish("old/a", "first", qos=2)
            office.take(1)
            await_empty(fleet.hub, edge)
            with disk.holding():
                office.subscribe("new/+", qos=2)
                await_link_interest(edge, "new.*")
                await_queue(edge, "new.*")
                sensor.publish("new/a", "pulse", qos=2, wait=False)
                sensor.send(packet(PUBREL << 4 | 2, sensor.expect(PUBREC)))
                equal(payloads(office.take(1)), [b"pulse"])
                fleet.cut(edge)
            sensor.expect(PUBCOMP)
            if crashes:
                edge.restart()
            send(edge, "new/a", ["pulse", "end"])
            edge.line.heal()
            equal(until_the_end(office), ["pulse"])


def case_the_id_of_qos_2_does_not_make_a_message_too_large_for_the_peer():
    with Fleet("max_payload: 1000") as fleet:
        hub, edge = fleet.hub, fleet.add("van")
        subscribe(hub, "office", "up/+")
        await_queue(edge, "up.*")
        largest = "x" * (1000 - len(b"NATS/1.0\r\nNmqtt-Pub: 2\r\n\r\n"))
        send(edge, "up/a", [largest, "end"])
        equal(until_the_end(hub.keeper("office")), [largest])


def case_the_id_of_qos_2_does_not_keep_a_message_from_a_subscriber_of_the_peer():
    with Fleet("max_payload: 1000") as fleet, fleet.hub.program() as office:
        edge = fleet.add("van")
        office.subscribe("up.*")
        await_link_interest(edge, "up.*")
        largest = "x" * (1000 - len(b"NATS/1.0\r\nNmqtt-Pub: 2\r\n\r\n"))
        send(edge, "up/a", [largest, largest + "x", "end"])
        equal([office.next().data, office.next().data], [largest.encode(), b"end"])


def case_an_edge_with_two_users_of_one_account_gets_nothing_back():
    users = "authorization { users: [ { user: one, password: x }, { user: two, password: x } ] }"
    with Fleet(users) as fleet:
        hub = fleet.hub
        remotes = ", ".join(f'{{ url: "nats://{name}:x@127.0.0.1:{leaf_port(hub)}", account: {name} }}' for name in ("one", "two"))
        accounts = "\n".join(f"{name} {{ jetstream: enabled, users: [ {{ user: {name}, password: x }} ] }}" for name in ("one", "two"))
        one, two = ({"user": name, "password": "x"} for name in ("one", "two"))
        with Home(top=f"accounts {{ {accounts} }}\nleafnodes {{ remotes [ {remotes} ] }}",
                  store=STORE.replace("max_mem", "domain: van, max_mem")) as edge:
            subscribe(hub, "office", "t/+", **one)
            subscribe(edge, "lamp", "t/+", **two)
            await_queue(hub, "t.*", 2)
            await_queue(edge, "t.*", 3)
            send(edge, "t/a", ["own", "end"], **one)
            equal(until_the_end(hub.keeper("office", **one)), ["own"])
            send(hub, "t/a", ["end"], **one)
            equal(until_the_end(edge.keeper("lamp", **two)), [])


def case_a_frame_counts_as_one_message_against_a_rate_limit():
    limited = "authorization { users: [ { user: van, password: van, max_msgs_per_second: 10, max_bytes_per_second: 50KB } ] }"
    with Fleet(leafnodes=limited) as fleet:
        hub, edge = fleet.hub, fleet.add("van", login="van:van@")
        subscribe(hub, "office", "up/+")
        await_queue(edge, "up.*")
        fleet.cut(edge)
        send(edge, "up/a", [*numbers(1000), "x" * 60_000, "end"], qos=1)
        edge.line.heal()
        equal(until_the_end(hub.keeper("office"))[:-1], numbers(1000))


def check_a_link_to(other):
    for hub_binary, edge_binary in (other, ""), ("", other):
        with (
            Home(top="server_name: hub\nleafnodes { listen: 127.0.0.1:-1, no_advertise: true }", binary=hub_binary) as hub,
            Line(leaf_port(hub)) as line,
        ):
            seen = []
            line.on_piece = seen.append
            remote = f'{{ url: "nats://127.0.0.1:{line.port}", compression: off }}'
            with Home(top=f"server_name: van\nleafnodes {{ remotes [ {remote} ] }}", binary=edge_binary,
                      store=STORE.replace("max_mem", "domain: van, max_mem")) as edge:
                for source, target, root in (edge, hub, "up"), (hub, edge, "down"):
                    reader = target.keeper("reader")
                    reader.subscribe(f"{root}/+", qos=1)
                    round_trip(target, source)
                    send(source, f"{root}/a", ["live", "end"], qos=1)
                    equal(until_the_end(reader), ["live"])
                    reader.goodbye()
                check(not any(mark in b"".join(seen) for mark in (b"$MQTT.peer.", b"$MQTT.queued")))


def case_a_link_to_nats_server_carries_only_live_messages():
    genuine = beside_genuine(sys.argv[1], 10)[1:]
    if not genuine:
        raise Skipped("needs a nats-server from 2.10 on")
    check_a_link_to(genuine[0])


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
