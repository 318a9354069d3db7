#!/usr/bin/env python3
"""A device's PUBACK or PUBCOMP means that the stream of its topic has the message, unless `pipit.mqtt_ack` is "false".

    stream_ack_test.py PIPIT [CASE]
"""

import base64
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from tests.mqtt.device import PUBACK, PUBCOMP, PUBREC, Device, Message, packet, text
from tests.mqtt.home import STORE, Home, payloads, run_cases
from tests.support.jetstream_client import api, ask_api, await_stream
from tests.support.nats_client import NatsClient
from tests.support.server_process import attempts, check, equal, wait_until

UNSPECIFIED, BAD_LOGIN, QUOTA_EXCEEDED = 0x80, 0x87, 0x97
WILL_DELAY, USER_PROPERTY = 0x18, 0x26
THREADS = "reactors: 3\n"
CANNOT_BE_REFUSED = ((4, 1), (4, 2))  # version and QoS


def settings(key: str = "", **more: Any) -> dict[str, Any]:
    return {"name": "T", "subjects": ["t.>"], "discard": "new", "metadata": {"pipit.mqtt_ack": key} if key else {}, **more}


def stored(home: Home, stream: str = "T") -> list[bytes]:
    with home.program() as program:
        answers = [api(program, f"STREAM.MSG.GET.{stream}", seq=seq + 1) for seq in range(home.stored(stream))]
    return [base64.b64decode(answer["message"]["data"]) for answer in answers]


def begin_publish(device: Device, payload: bytes, qos: int) -> int:
    """Returns the type of the packet that is still due."""
    packet_id = device.new_id().to_bytes(2, "big")
    device.send(packet(0x30 | qos << 1, text("t/a") + packet_id + b"\0" * (device.version == 5) + payload))
    if qos == 1:
        return PUBACK
    device.expect(PUBREC)
    device.send(packet(0x62, packet_id))
    return PUBCOMP


def await_maintenance(home: Home) -> None:
    """The server has retried its writes and examined the queues when this will arrives."""
    with home.program() as program:
        program.subscribe("clock")
        program.flush()
        home.keeper("clock", 5, will=Message("clock", b"over"), will_properties=[(WILL_DELAY, 2)]).vanish()
        program.next()


def case_a_full_stream_refuses_version_5() -> None:
    per_subject = {"max_msgs_per_subject": 1, "discard_new_per_subject": True}
    with Home(top=THREADS) as home:
        sensor = home.device(version=5)
        for limit in ({"max_msgs": 1}, {"max_bytes": 100}, per_subject):
            home.api("STREAM.CREATE.T", settings(**limit))
            equal([sensor.publish("t/a", each, qos=1) for each in "12"], [0, QUOTA_EXCEEDED])
            equal(sensor.publish("t/a", "2", qos=2), QUOTA_EXCEEDED)
            home.api("STREAM.UPDATE.T", settings("false", **limit))
            equal([sensor.publish("t/a", "3", qos=1), stored(home)], [0, [b"1"]])
            home.api("STREAM.DELETE.T")


def case_a_refusal_in_pubrec_frees_the_packet_id_and_keeps_the_order() -> None:
    with Home(top=THREADS + 'mappings { in: "t.in" }') as home:
        home.api("STREAM.CREATE.T", settings(max_msgs=1))
        sensor, panel = home.keeper("sensor", 5), home.device()
        panel.subscribe("other", "t/#")
        topics = ["other", "t/a", "other", "in", "other"]
        ids = [sensor.publish(topic, str(number), qos=2, wait=False) for number, topic in enumerate(topics)]
        answers = [sensor.expect(PUBREC).ljust(3, b"\0") for _ in ids]
        equal([(answer[1], answer[2]) for answer in answers], list(zip(ids, [0, 0, 0, QUOTA_EXCEEDED, 0], strict=True)))
        equal(stored(home), [b"1"])
        for packet_id in ids[:3] + ids[4:]:
            sensor.release(packet_id)
        equal(payloads(panel.take(5)), [b"0", b"1", b"2", b"3", b"4"])
        home.api("STREAM.UPDATE.T", settings())
        sensor.publish("t/a", "unreleased", qos=2, packet_id=9, wait=False)
        sensor.expect(PUBREC)
        home.restart()
        sensor = home.keeper("sensor", 5)
        equal(sensor.publish("t/a", "unreleased", qos=2, packet_id=9, duplicate=True), 0)
        equal(sensor.publish("t/a", "new", qos=2, packet_id=ids[3]), 0)
        equal(stored(home), [b"1", b"unreleased", b"new"])


def case_a_publish_costs_the_same_beside_many_streams() -> None:
    def ticks_for_publishes(last: int) -> int:
        def ticks() -> int:
            return sum(map(int, Path(f"/proc/{home.pid}/stat").read_text().split()[13:15]))

        sensor, before = home.device(version=5), ticks()
        for number in range(2000):
            sensor.publish(f"s/{last}/{number}", "x", qos=1, wait=number % 100 == 99)
        equal(home.stored(f"S{last}"), 2000)
        return ticks() - before

    with Home(store=STORE.replace("16M", "1G")) as home, home.program() as program:
        costs = []
        for numbers in (range(1000, 1010), range(1010, 6000)):
            for number in numbers:
                api(program, f"STREAM.CREATE.S{number}", name=f"S{number}", subjects=[f"s.{number}.>"], storage="memory")
            costs.append(ticks_for_publishes(numbers[-1]))
        check(costs[1] < 2 * costs[0] + 5, "CPU time", costs)


def case_only_the_publisher_waits_for_a_full_stream() -> None:
    with Home(top=THREADS) as home:
        home.api("STREAM.CREATE.T", settings(max_msgs=1))
        asleep, panel, other = home.keeper("asleep"), home.device(), home.device()
        asleep.subscribe("t/#", "news", qos=1)
        asleep.goodbye()
        panel.subscribe("t/#")
        other.publish("t/a", "first", qos=1)
        due = {}
        for version, qos in CANNOT_BE_REFUSED:
            for sensor in (home.device(version=version), home.keeper(f"sensor{version}{qos}", version)):
                due[sensor] = begin_publish(sensor, b"%d" % len(due), qos)
        for _ in range(10):
            other.publish("news", "news", qos=1)
        await_maintenance(home)
        for sensor in due:
            equal(sensor.subscribe("commands"), [0])  # it fails if an acknowledgement comes first
        home.api("STREAM.UPDATE.T", settings())
        for sensor, answer in due.items():
            sensor.expect(answer)
        readings = [b"%d" % number for number in range(len(due))] + [b"first"]
        equal(sorted(payloads(panel.waiting())), readings)
        home.restart()
        equal(sorted(stored(home)), readings)
        equal(sorted(payloads(home.keeper("asleep").take(len(readings) + 10))), readings + [b"news"] * 10)


def case_reconnects_do_not_multiply_a_waiting_message() -> None:
    with Home(top="reactors: 1") as home:
        home.api("STREAM.CREATE.T", settings(max_msgs=1))
        home.device().publish("t/a", "1", qos=1)
        for _ in range(3):
            sensor = home.keeper("sensor")
            begin_publish(sensor, b"2", 1)
            sensor.vanish()
        sensor = home.keeper("sensor")
        begin_publish(sensor, b"2", 1)
        await_maintenance(home)
        home.api("STREAM.UPDATE.T", settings())
        sensor.expect(PUBACK)
        equal(stored(home), [b"1", b"2"])


def case_a_sealed_stream_or_a_full_subject_blocks_nothing() -> None:
    for change, reason in (({"sealed": True}, UNSPECIFIED),
                           ({"max_msgs_per_subject": 1, "discard_new_per_subject": True}, QUOTA_EXCEEDED)):
        with Home(top=THREADS) as home:
            home.api("STREAM.CREATE.T", settings())
            home.device().publish("t/a", "1", qos=1)
            home.api("STREAM.UPDATE.T", settings(**change))
            equal([home.device(version=5).publish("t/a", "2", qos=qos) for qos in (1, 2)], [reason] * 2)
            for version, qos in CANNOT_BE_REFUSED:
                sensor = home.keeper(f"sensor{version}{qos}", version)
                equal([sensor.publish(topic, "2", qos=qos) for topic in ("t/a", "other")], [0, 0])
            home.wait_log("Health: .*were acknowledged, but cannot be stored")
            equal(stored(home), [b"1"])


def case_a_stream_with_no_ack_holds_back_nobody() -> None:
    with Home() as home:
        home.api("STREAM.CREATE.T", settings(max_msgs=1, no_ack=True))
        equal([home.device(version=5).publish("t/a", each, qos=1) for each in "12"], [0, 0])


def case_the_id_of_a_message_with_qos_2_does_not_count_against_max_msg_size() -> None:
    limit = len(b"NATS/1.0\r\nNmqtt-Pub: 2\r\n\r\n21.5")
    with Home(top="leafnodes { listen: 127.0.0.1:-1 }") as home, home.program() as program:
        home.api("STREAM.CREATE.T", settings("true", max_msg_size=limit))
        home.api("STREAM.CREATE.M", {"name": "M", "mirror": {"name": "T"}, "max_msg_size": limit})
        sensor = home.keeper("sensor")
        for reading in ("21.55", "21.5"):
            sensor.publish("t/a", reading, qos=2)
        equal(stored(home), [b"21.5"])
        await_stream(program, "M", messages=1)
        long_id = b"NATS/1.0\r\nNats-Msg-Id: $MQTT.q2-" + b"1" * 100 + b"\r\n\r\n"
        check(b"10054" in program.request("t.a", b"", headers=long_id).data)


def case_a_full_stream_confirms_nothing_until_it_is_deleted() -> None:
    with Home(top=THREADS) as home:
        home.api("STREAM.CREATE.T", settings(max_msgs=1))
        home.device().publish("t/a", "1", qos=1)
        sensor = home.device()
        begin_publish(sensor, b"2", 1)
        equal(sensor.subscribe("commands"), [0])
        home.api("STREAM.DELETE.T")
        sensor.expect(PUBACK)


def case_a_waiting_message_is_stored_after_a_restart_or_the_removal_of_the_key() -> None:
    with Home(top=THREADS) as home:
        home.api("STREAM.CREATE.T", settings(max_msgs=1))
        sensor = home.keeper("sensor")
        sensor.publish("t/a", "1", qos=2)
        begin_publish(sensor, b"2", 2)
        sensor.waiting()
        home.restart()
        sensor = home.keeper("sensor")
        sensor.send(packet(0x62, b"\0\2"))
        sensor.subscribe("commands")
        home.api("STREAM.UPDATE.T", settings("false"))
        sensor.expect(PUBCOMP)
        equal(stored(home), [b"1", b"2"])


def case_a_message_that_never_fits_blocks_nothing() -> None:
    for limit in ({"max_msg_size": 500}, {"max_bytes": 900}):
        with Home() as home:
            home.api("STREAM.CREATE.T", settings(**limit))
            new = home.device(version=5)
            equal([new.publish("t/a", bytes(1000), qos=qos) for qos in (1, 2)], [UNSPECIFIED] * 2)
            equal(new.publish("t/a", "x", qos=1, properties=[(USER_PROPERTY, ("Nats-TTL", "5s"))]), UNSPECIFIED)
            for version, qos in CANNOT_BE_REFUSED:
                sensor = home.keeper(f"sensor{version}{qos}", version)
                equal([sensor.publish("t/a", each, qos=qos) for each in (bytes(1000), "x")], [0, 0])
            home.wait_log("Health: .*were acknowledged, but cannot be stored")
            for qos in (1, 2):
                equal(home.keeper("long").publish("t/" + "a b" * 20_000, "x", qos=qos), 0)
            equal(stored(home), [b"x"] * 2)


def case_changing_the_key_under_load_loses_and_repeats_nothing() -> None:
    with Home(top=THREADS) as home, home.program() as program, ThreadPoolExecutor() as pool:
        home.api("STREAM.CREATE.T", settings())
        sensors, sent = [home.device() for _ in range(3)], 0
        changes = pool.submit(lambda: [home.api("STREAM.UPDATE.T", settings(key)) for key in ["false", "true", "false", ""] * 8])
        while not changes.done():
            for sensor in sensors * 10:
                sensor.publish(f"t/{sent}", "x", qos=1, wait=False)
                sent += 1
            for sensor in sensors:
                sensor.publish("other", qos=1)
        changes.result()
        program.request("t.last", b"")
        state = home.api("STREAM.INFO.T")["state"]
        equal([state["messages"], state["num_subjects"]], [sent + 1] * 2)


def case_every_way_into_the_stream_stores_once() -> None:
    accounts = """no_auth_user: a
    accounts {
      A { jetstream: enabled, users: [ { user: a, password: a } ], exports: [ { stream: "t.>" } ]
          mappings { "in": "t.in", "t.out": "plain" }, msg_trace { dest: traces, sampling: 100 } }
      B { jetstream: enabled, users: [ { user: b, password: b } ]
          imports: [ { stream: { account: A, subject: "t.>" } } ] } }"""
    traced = [(USER_PROPERTY, ("traceparent", f"00-{'1' * 32}-{'1' * 16}-01"))]
    with Home("allow_system_topics: true", THREADS + accounts) as home, home.program() as program:
        importer = NatsClient(home.port(), **{"user": "b", "pass": "b"})
        api(importer, "STREAM.CREATE.T", settings())
        home.api("STREAM.CREATE.T", settings(max_msgs=7))
        home.api("STREAM.CREATE.P", {"name": "P", "subjects": ["plain"]})
        sensor = home.keeper("sensor", 5, will=Message("t/will", b"6", 1))
        sensor.publish("$MQTT/stream/T/t/a", "forged", qos=1)
        program.publish("$MQTT.stream.T.t.a", b"forged")
        for qos in range(3):
            sensor.publish("t/a", str(qos), qos=qos)
        sensor.publish("in", "3", qos=1)
        sensor.publish("t/out", "out", qos=1)
        sensor.publish("t/a", "4", qos=1, properties=traced)
        program.request("t.a", b"5")
        sensor.vanish()
        await_stream(program, "T", messages=7)
        await_stream(importer, "T", messages=7)
        equal([stored(home), stored(home, "P")], [[b"%d" % number for number in range(7)], [b"out"]])
        equal(home.device(version=5).publish("in", "7", qos=1), QUOTA_EXCEEDED)


def case_a_hub_sources_the_readings_of_two_edges() -> None:
    def store(domain: str) -> str:
        return STORE.replace("{", f"{{ domain: {domain},")

    with Home(top="leafnodes { listen: 127.0.0.1:-1 }", store=store("hub")) as hub, hub.program() as office:
        link = f'leafnodes {{ remotes: [ {{ url: "nats://127.0.0.1:{hub.port("leafnode connections")}" }} ] }}'
        with Home(top=link, store=store("a")) as first, Home(top=link, store=store("b")) as second:
            edges = {"a": first, "b": second}
            for name, edge in edges.items():
                edge.api("STREAM.CREATE.T", settings(subjects=[f"t.{name}"]))
            wait_until(lambda: hub.json("/leafz")["leafnodes"] == 2)
            sources = [{"name": "T", "external": {"api": f"$JS.{name}.API"}} for name in edges]
            hub.api("STREAM.CREATE.ALL", {"name": "ALL", "sources": sources, "duplicate_window": 120 * 10**9})
            for name, edge in edges.items():
                edge.keeper("sensor").publish(f"t/{name}", name, qos=2)
            await_stream(office, "ALL", messages=2)
            wait_until(lambda: not office.request("t.a", b"hub").status)
            equal([stored(first), stored(second)], [[b"a", b"hub"], [b"b"]])
            check("$MQTT.stream" not in str(hub.json("/leafz?subs=1")))


def case_the_stream_is_covered_as_soon_as_a_reload_has_added_the_account() -> None:
    account = "B { jetstream: on, users: [ { user: b, password: b } ] }"
    login = {"user": "b", "pass": "b"}
    with Home(top=THREADS + f"accounts {{ A {{ jetstream: on, users: [ {{ user: a, password: a }} ] }}\n{account} }}") as home:
        with NatsClient(home.port(), **login) as program:
            for number in range(150):  # these open before the last one
                api(program, f"STREAM.CREATE.S{number}", name=f"S{number}")
            api(program, "STREAM.CREATE.T", settings())
        config = home.config.read_text()
        for count in range(1, 4):
            home.config.write_text(config.replace(account, ""))
            home.restart(signal.SIGTERM)
            home.ready().config.write_text(config)
            home.send(signal.SIGHUP)
            for _ in attempts():
                sensor = home.device(version=5, user="b", password="b", expect=None)
                if (code := sensor.connack()[1]) != BAD_LOGIN:
                    break
            equal([code, sensor.publish("t/a", "reading", qos=1)], [0, 0])
            home.wait_log("Reloaded server configuration")
            with NatsClient(home.port(), **login) as program:
                equal(api(program, "STREAM.INFO.T")["state"]["messages"], count)


def case_invalid_settings_are_refused() -> None:
    with Home() as home, home.program() as program:
        for action in ("CREATE", "UPDATE"):
            for config, why in ((settings("true", no_ack=True), "no_ack"), (settings("yes"), '"true" nor "false"')):
                check(why in ask_api(program, f"STREAM.{action}.T", config)["error"]["description"])
            api(program, "STREAM.CREATE.T", settings())


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])
