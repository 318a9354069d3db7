#!/usr/bin/env python3
"""Between MQTT and NATS: one message, two protocols.

between_test.py PIPIT [CASE]
"""

import base64
import json
import signal
import sys

from tests.mqtt.device import Device
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import (
    ServerProcess,
    attempts,
    beside_genuine,
    check,
    equal,
    tap,
    told_alike,
    wait_until,
)

CONFIG = """
listen: 127.0.0.1:-1
http: 127.0.0.1:-1
jetstream { store_dir: "@DIR@/js", max_mem: 64M, max_file: 1G }
mqtt { listen: 127.0.0.1:-1 }
"""


class Both:
    def __init__(self, server):
        self.server = server

    def device(self, *args, **more):
        return Device(self.server.port("MQTT clients"), *args, **more)

    def program(self):
        return NatsClient(self.server.port())


def case_a_stream_has_what_devices_publish(both):
    program = both.program()
    made = program.request("$JS.API.STREAM.CREATE.HOME", b'{"name":"HOME","subjects":["home.>"]}')
    check(b'"error"' not in made.data, made)
    device = both.device()
    for qos in (0, 1, 2):
        device.publish("home/kitchen/temp", b"%d" % qos, qos=qos)
    device.waiting()
    info = program.request("$JS.API.STREAM.INFO.HOME").data
    check(b'"messages":3' in info, info)


def case_a_message_of_a_stream_for_a_client_that_is_away(both):
    program = both.program()
    program.request("$JS.API.STREAM.CREATE.CMD", b'{"name":"CMD","subjects":["cmd.>"]}')
    lamp = both.device("stream reader", clean=False)
    lamp.subscribe("cmd/#", qos=1)
    check(b'"seq":1' in program.request("cmd.lamp", b"while it is here").data)
    equal(lamp.next().payload, b"while it is here")
    lamp.goodbye()
    lamp = both.device("stream reader", clean=False)
    lamp.goodbye()
    check(b'"seq":2' in program.request("cmd.lamp", b"while it is away").data)
    lamp = both.device("stream reader", clean=False)
    message = lamp.next()
    equal((message.payload, message.qos), (b"while it is away", 1))
    check(b'"seq":3' in program.request("cmd.lamp", b"again here").data)
    equal([(m.payload, m.qos) for m in lamp.take(1) + lamp.waiting()], [(b"again here", 1)])


def case_one_member_of_each_group_gets_a_message_of_a_stream(both):
    program = both.program()
    program.request("$JS.API.STREAM.CREATE.JOBS", b'{"name":"JOBS","subjects":["jobs.>"]}')
    filters = {"here": "$share/g/jobs/#", "away": "$share/g/jobs/#", "audit": "$share/h/jobs/#", "all": "jobs/#",
               "without a session": "$share/i/jobs/#"}  # fmt: skip
    clients = {name: both.device(name, clean=name == "without a session") for name in filters}
    for name, client in clients.items():
        client.subscribe(filters[name], qos=1)
    for name in ("away", "audit"):
        clients.pop(name).vanish()
    wait_until(lambda: not any(both.server.json(f"/connz?mqtt_client={name}")["connections"] for name in ("away", "audit")))
    for number in range(50):
        stored = program.request("jobs.x", b"%d" % number, header_block([(b"Nats-Msg-Id", b"%d" % number)]))
        check(b'"seq":' in stored.data, stored)
    for name, client in (clients | {"audit": both.device("audit", clean=False)}).items():
        equal((name, sorted((int(m.payload), m.qos) for m in client.take(50))), (name, [(n, 1) for n in range(50)]))
        equal(client.waiting(), [])
    equal(both.device("away", clean=False).waiting(), [])


def case_headers_of_a_publisher_stay_with_its_stream(both):
    program = both.program()
    program.request("$JS.API.STREAM.CREATE.ODD", b'{"name":"ODD","subjects":["odd.>"]}')
    both.device("odd reader", clean=False).subscribe("odd/#", qos=1)
    lamp = both.device("odd reader", clean=False)
    lamp.goodbye()
    for subject, sequence in (("odd.a", 0), ("odd.b", 1), ("odd.b", 2)):
        headers = f"NATS/1.0\r\nNats-Msg-Id: {subject} 1\r\nNats-Expected-Last-Sequence: {sequence}\r\n\r\n".encode()
        program.request(subject, b"x", headers=headers)
    lamp = both.device("odd reader", clean=False)
    equal([m.topic for m in lamp.take(2)], ["odd/a", "odd/b"])
    equal(lamp.waiting(), [])


def case_who_listens_to_all_sees_the_message_once(both):
    program = both.program()
    program.subscribe(">")
    program.flush()
    program.kept.clear()
    for version in (4, 5):
        lamp = both.device("bookkeeping", version=version, clean=False, properties=[(0x11, 10)])
        lamp.subscribe("seen/#", qos=2)
        for qos in (0, 1, 2):
            lamp.publish("seen/x", b"%d" % qos, qos=qos, retain=True)
        equal(len(lamp.take(3)), 3)
        lamp.publish("seen/x", b"", qos=1, retain=True)
        lamp.take(1)
        lamp.waiting()
        lamp.goodbye()
    program.flush()
    equal(
        [message.subject for message in program.kept if not message.subject.startswith(b"$JS.EVENT")], [b"seen.x"] * 8
    )


def case_forwarded_with_all_headers(both):
    program = both.program()
    lamp = both.device("forwarded", clean=False)
    lamp.subscribe("to/#", qos=1)
    program.subscribe("from.>")
    program.flush()
    lamp.publish("from/x", "x", qos=1)
    message = program.next()
    program.publish("to.x", message.data, headers=message.headers)
    equal(lamp.next().payload, b"x")


def case_names_stay_apart(both):
    program, device = both.program(), both.device()
    device.subscribe("names/#")
    program.subscribe("names.>")
    program.flush()
    for subject in (b"names.a/b", b"names.ab", b"names.a%2Fb"):
        program.publish(subject)
        program.next()
        topic = device.next().topic
        device.publish(topic)
        equal(program.next().subject, subject)
        equal(device.next().topic, topic)


def case_wildcards_of_nats_are_none(both):
    program, device = both.program(), both.device()
    device.subscribe("st/*", "st/>")
    for topic in ("st/x", "st/*", "st/>"):
        device.publish(topic)
    program.publish("st.y")
    program.flush()
    equal([message.topic for message in device.waiting()], ["st/*", "st/>"])


def case_a_program_sets_a_retained_message(both):
    program, device = both.program(), both.device()
    device.waiting()
    headers = b"NATS/1.0\r\nNmqtt-RTopic: set/x\r\nNmqtt-RFlags: 1\r\n\r\n"
    program.request("$MQTT.rmsgs.set.x", b"by nats", headers=headers)
    # The stream may answer before the thread that keeps retained messages has heard of this one.
    for _ in attempts():
        device.subscribe("set/#")
        if got := device.waiting():
            break
    equal([(m.topic, m.payload, m.retain) for m in got], [("set/x", b"by nats", True)])


def case_events_of_the_system_account_have_the_client_id(_both):
    config = CONFIG + """server_name: one
        accounts { SYS { users: [ { user: sys, password: x } ] }, HOME { jetstream: on, users: [ { user: lamp, password: x } ] } }
        system_account: SYS"""

    def ids_in_events(binary):
        with ServerProcess(binary, config=config) as server, NatsClient(server.ready().port(), user="sys", **{"pass": "x"}) as watcher:
            for sid, subject in enumerate(("ACCOUNT.HOME.CONNECT", "ACCOUNT.HOME.DISCONNECT", "SERVER.*.CLIENT.AUTH.ERR"), 2):
                watcher.subscribe("$SYS." + subject, sid)
            watcher.flush()

            def next_id():
                return json.loads(watcher.next().data)["client"].get("client_id")

            device = Device(server.port("MQTT clients"), "hall", user="lamp", password="x")
            ids = [next_id()]
            device.goodbye()
            ids.append(next_id())
            Device(server.port("MQTT clients"), "porch", user="lamp", password="wrong", expect=5)
            ids.append(next_id())
            with NatsClient(server.port(), user="lamp", name="program", **{"pass": "x"}):
                return [*ids, next_id()]

    equal(told_alike(beside_genuine(sys.argv[1], 9), ids_in_events), ["hall", "hall", "porch", None])


def case_over_a_leaf_node(both):
    hub = CONFIG.replace("max_mem", "domain: hub, max_mem") + "leafnodes { listen: 127.0.0.1:-1 }\nserver_name: hub\n"
    with ServerProcess(sys.argv[1], config=hub) as far:
        url = f"nats-leaf://127.0.0.1:{far.port('leafnode connections')}"
        edge = CONFIG.replace("max_mem", "domain: edge, max_mem") + f'leafnodes {{ remotes [ {{ url: "{url}" }} ] }}\n'
        with ServerProcess(sys.argv[1], config=edge + "server_name: edge\n") as near:
            here, there = Both(near), Both(far)
            lamp = here.device("leaf lamp", clean=False)
            lamp.subscribe("leaf/#", qos=1)
            other = there.device("leaf lamp", clean=False)
            check(not other.session_present)
            wait_until(lambda: near.json("/leafz")["leafs"] and _reaches(other, lamp))
            other.publish("leaf/x", "once", qos=1)
            while (message := lamp.next()).topic == "leaf/try":
                pass
            equal(message.payload, b"once")
            equal([message.payload for message in lamp.waiting()], [])
    both.device().waiting()


def case_the_outbox_carries_what_devices_publish(_both):
    hub = CONFIG.replace("max_mem", "domain: hub, max_mem") + "leafnodes { listen: 127.0.0.1:-1 }\nserver_name: hub\n"
    with ServerProcess(sys.argv[1], config=hub) as far:
        program = Both(far).program()
        program.request("$JS.API.STREAM.CREATE.T", b'{"name":"T","subjects":["telemetry.>"]}')
        remote = f'url: "nats-leaf://127.0.0.1:{far.port("leafnode connections")}", outbox {{ subjects: ["telemetry.>"] }}'
        edge = CONFIG.replace("max_mem", "domain: edge, max_mem") + f"leafnodes {{ remotes [ {{ {remote} }} ] }}\n"
        far.send(signal.SIGSTOP)
        with ServerProcess(sys.argv[1], config=edge + "server_name: edge\n") as near:
            sensor = Both(near.ready()).device("sensor", clean=False)
            for number in range(9):
                sensor.publish("telemetry/van 1", b"%d" % number, qos=number % 3)
            near.stop(signal.SIGKILL)
            near.launch()
            far.send(signal.SIGCONT)
            wait_until(lambda: b'"messages":9' in program.request("$JS.API.STREAM.INFO.T").data)
        stored = [json.loads(program.request("$JS.API.STREAM.MSG.GET.T", b'{"seq":%d}' % seq).data) for seq in range(1, 10)]
        equal([int(base64.b64decode(each["message"]["data"])) for each in stored], list(range(9)))


def _reaches(sender, receiver):
    sender.publish("leaf/try", "?", qos=1)
    return receiver.waiting() != []


def main():
    cases = [(name[5:].replace("_", " "), case) for name, case in globals().items() if name.startswith("case_")]
    with ServerProcess(sys.argv[1], config=CONFIG) as server:
        both = Both(server)
        tap([(name, lambda case=case: case(both)) for name, case in cases if len(sys.argv) < 3 or sys.argv[2] in name])


if __name__ == "__main__":
    main()
