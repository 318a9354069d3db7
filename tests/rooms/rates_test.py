#!/usr/bin/env python3
"""Proves that a rate belongs to an identity on every port, and that it bounds what a visitor makes the server repeat.

A user in debt waits for half a minute, so no case has to measure a short time.

    rates_test.py PIPIT [WORD...]
"""

import contextlib
import json
import time

from tests.admission.cases import PROGRAM, case, run_cases
from tests.mqtt.device import Device, Message
from tests.rooms.shared_secret import ISSUER, SECRET, hs256_token
from tests.support.jetstream_client import await_consumer
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import Client, ServerProcess, check, equal, wait_until
from tests.websocket.http_clients import Events, Web

DEBT = "x" * 3100  # 30 s at 100 bytes a second
SERVER_BUSY = 0x89


@contextlib.contextmanager
def running(rate, more=""):
    config = f"""listen: "127.0.0.1:-1", http: "127.0.0.1:-1", reactors: 2, {rate}
      websocket {{ listen: "127.0.0.1:-1", no_tls: true, http_api: true }}
      mqtt {{ listen: "127.0.0.1:-1" }}
      leafnodes {{ listen: "127.0.0.1:-1" }}
      jetstream {{ store_dir: "@DIR@", streams: [{{ name: CHAT, subjects: ["chat.>"], allow_direct: true,
                                                    allow_msg_schedules: true, allow_rollup_hdrs: true }}] }}
      history: [CHAT]
      authorization {{ timeout: 60
        users: [{{ user: backend, password: pw, max_msgs_per_second: 0, max_bytes_per_second: 0 }}, {{ user: guest }},
                {{ user: plain }}]
        openid {{ issuer: "{ISSUER}", audience: chat, secret: "{SECRET}", user: "{{{{claim(name)}}}}"
          permissions {{ reply: ["_INBOX.>"] }} }} }}
      {more}"""
    with ServerProcess(PROGRAM, config) as server:
        yield server.ready()


def token(sub="ann", name="Ann"):
    return hs256_token(sub=sub, name=name)


def visitor(server, **claims):
    return NatsClient(server.port(), auth_token=token(**claims))


def limited(server, kind):
    """A visitor with a `reply` list, one without, or one that does not log in."""
    if kind == "guest":
        return NatsClient(server.port())
    return visitor(server) if kind == "reply" else NatsClient(server.port(), user="plain")


def add_consumer(client, name, **config):
    answer = client.request(f"$JS.API.CONSUMER.CREATE.CHAT.{name}", json.dumps({"stream_name": "CHAT", "config": config}))
    check(b"error" not in answer.data, answer)


def deliveries(backend, name):
    return json.loads(backend.request(f"$JS.API.CONSUMER.INFO.CHAT.{name}").data)["delivered"]["consumer_seq"]


def backend_of(server):
    backend = NatsClient(server.port(), user="backend", **{"pass": "pw"})
    backend.subscribe("say.>")
    backend.flush()
    return backend


def times_met(server, limit="publish_rate"):
    return server.json("/varz")["limits_met"][limit]


def publish_by(way, server, subject, text, **claims):
    """Opens a connection, publishes, and returns the connection."""
    if way == "mqtt":
        client = Device(server.port("MQTT clients"), user="any", password=token(**claims))
        client.publish(subject.replace(".", "/"), text)
    elif way == "leaf":
        client = Client(server.port("leafnode connections"), name=f"edge{time.monotonic_ns()}", auth_token=token(**claims))
        client.send(f"LMSG {subject} {len(text)}\r\n{text}")
    else:
        client = visitor(server, **claims)
        client.publish(subject, text)
    return client


@case("nats", "mqtt", "leaf")
def a_new_connection_waits_for_the_debt_of_its_identity(way):
    with running("max_bytes_per_second: 100") as server:
        backend = backend_of(server)
        clients = [publish_by(way, server, "say." + DEBT, "")]  # only the subject is large
        backend.next()
        wait_until(lambda: times_met(server) == 1)
        clients.append(publish_by(way, server, "say.again", "", name="Renamed"))
        wait_until(lambda: times_met(server) == 2)
        equal(Web(server).status("POST", "/pub/say.http", "", {"Authorization": "Bearer " + token()}), 429)
        clients.append(publish_by(way, server, "say.namesake", "", sub="other"))
        equal(backend.next().subject, b"say.namesake")


@case()
def http_counts_the_subject():
    with running("max_bytes_per_second: 100") as server:
        Web(server).connection.request("POST", "/pub/" + DEBT, "", {"Authorization": "Bearer " + token()})
        wait_until(lambda: times_met(server) == 1)


@case()
def what_has_waited_arrives_whole_and_in_order():
    with running("max_msgs_per_second: 20") as server:
        backend, clients = backend_of(server), [visitor(server) for _ in range(3)]
        payloads = [str(number).encode() * (30_000 if number % 2 else 1) for number in range(10)]
        for number, client in enumerate(clients):
            client.send(b"".join(client.frame(f"say.{number}", payload) for payload in payloads))
        got = [backend.next() for _ in range(30)]
        for number in range(3):
            equal([each.data for each in got if each.subject == b"say.%d" % number], payloads)


@case()
def visitors_without_a_login_have_a_rate_each():
    with running("max_bytes_per_second: 100", "no_auth_user: guest") as server:
        backend, first, second = backend_of(server), NatsClient(server.port()), NatsClient(server.port())
        for client in (first, second):
            client.publish("say.much", DEBT)
            backend.next()


@case()
def wills_count():
    with running("max_bytes_per_second: 100") as server:
        backend, port = backend_of(server), server.port("MQTT clients")
        login = {"version": 5, "user": "any", "password": token()}
        Device(port, will=Message("say/bye", DEBT.encode()), **login).vanish()
        backend.next()
        Device(port, will=Message("say/bye", b""), expect=SERVER_BUSY, **login)
        Device(port, **login)


@case("reply", "plain")
def redeliveries_of_all_consumers_keep_to_the_rate(kind):
    with running("max_bytes_per_second: 2000") as server:
        backend, ann = backend_of(server), limited(server, kind)
        backend.request("chat.large", "x" * 100_000)
        ann.subscribe("_INBOX.watch")
        for name in ("a", "b"):
            add_consumer(ann, name, deliver_subject="_INBOX.watch", ack_policy="explicit", ack_wait=30_000)
        # Each consumer learns of the debt by its first redelivery.
        for _ in range(4):
            ann.next()
        for name in "ab" * 10:
            equal(deliveries(backend, name), 2)


@case()
def redeliveries_to_a_limited_worker_hold_back_no_other():
    with running("max_bytes_per_second: 2000") as server:
        backend, worker = backend_of(server), limited(server, "plain")
        backend.request("chat.large", "x" * 100_000)
        add_consumer(worker, "jobs", durable_name="jobs", ack_policy="explicit", ack_wait=30_000)
        worker.subscribe("_INBOX.slow")
        worker.publish("$JS.API.CONSUMER.MSG.NEXT.CHAT.jobs", "1000", reply="_INBOX.slow")
        for _ in range(2):
            worker.next()
        backend.subscribe("_INBOX.fast", 3)
        backend.publish("$JS.API.CONSUMER.MSG.NEXT.CHAT.jobs", "20", reply="_INBOX.fast")
        for _ in range(20):
            equal(backend.next().subject, b"chat.large")
        equal(deliveries(backend, "jobs"), 22)


@case("an empty line", "no version")
def a_malformed_header_block_hides_no_rate(fault):
    with running("max_bytes_per_second: 2000") as server:
        backend, ann = backend_of(server), limited(server, "plain")
        backend.request("chat.large", "x" * 100_000)
        ann.subscribe("_INBOX.watch")
        config = {"deliver_subject": "_INBOX.watch", "ack_policy": "explicit", "ack_wait": 30_000}
        ann.request("$JS.API.CONSUMER.CREATE.CHAT.a", json.dumps({"stream_name": "CHAT", "config": config}),
                    b"NATS/1.0\r\n\r\nA: b\r\n\r\n" if fault == "an empty line" else b"HTTP/1.1\r\nA: b\r\n\r\n")
        for _ in range(2):
            ann.next()
        equal([deliveries(backend, "a") for _ in range(20)], [2] * 20)


@case()
def a_limited_client_sees_its_consumer_as_it_has_asked_for_it():
    def create(client, action):
        config = {"durable_name": "a", "deliver_subject": "_INBOX.watch", "metadata": {"team": "red"}}
        answer = client.request("$JS.API.CONSUMER.CREATE.CHAT.a",
                                json.dumps({"stream_name": "CHAT", "config": config, "action": action}))
        return json.loads(answer.data)["config"]

    with running("max_msgs_per_second: 1000") as server:
        first = create(limited(server, "plain"), "create")
        equal([key for key in first["metadata"] if not key.startswith("_nats.")], ["team"])
        server.stop()
        server.launch()
        backend, ann = backend_of(server.ready()), limited(server, "plain")
        ann.subscribe("_INBOX.watch")
        backend.request("chat.a", "after the restart")
        equal(ann.next().data, b"after the restart")
        equal([create(client, action) for client in (ann, backend) for action in ("create", "update")], [first] * 4)


@case()
def an_acknowledgement_of_a_limited_client_gets_no_header():
    with running("max_msgs_per_second: 1000") as server:
        backend, ann = backend_of(server), limited(server, "plain")
        backend.subscribe("$JS.ACK.>", 3)
        backend.flush()
        for text in ("+ACK", "+NXT"):
            ann.publish("$JS.ACK.CHAT.a.1.1.1.1.0", text)
            equal(bool(backend.next().headers), text == "+NXT")


@case()
def workers_that_share_a_backlog_read_nothing_again():
    with running("max_bytes_per_second: 10000") as server:
        backend, worker = backend_of(server), limited(server, "plain")
        sizes = [1] * 600 + [800_000] * 20  # more gaps than are remembered, and then more than the allowance for each worker
        backend.send(b"".join(backend.frame("chat.job", "x" * size) for size in sizes[:-1]))
        backend.request("chat.job", "x" * sizes[-1])
        add_consumer(backend, "jobs", durable_name="jobs", ack_policy="explicit", pause_until="2200-01-01T00:00:00Z")
        for client in (worker, backend):
            client.publish("$JS.API.CONSUMER.MSG.NEXT.CHAT.jobs", "310", reply=client.new_inbox())
        await_consumer(backend, "CHAT", "jobs", num_waiting=2)
        backend.request("$JS.API.CONSUMER.PAUSE.CHAT.jobs")
        equal(sum(len(client.next().data) for client in (worker, backend) for _ in range(310)), sum(sizes))


@case()
def event_streams_of_one_user_get_live_messages_beyond_the_allowance():
    with running("max_bytes_per_second: 10000") as server:
        backend, login = backend_of(server), {"Authorization": "Bearer " + token()}
        backend.request("chat.a", "old")
        tabs = [Events(server, "/sub/chat.a?stream=CHAT", login) for _ in range(5)]
        for tab in tabs:
            tab.fields()  # the start event
        for _ in range(4):
            backend.request("chat.a", "x" * 800_000)
            equal([len(tab.next()["data"]) for tab in tabs], [800_000] * len(tabs))


def fill_with_history(backend):
    """Each subject has a little more than half of the least allowance for bytes."""
    for subject in ("chat.a", "chat.b", "chat.c", "chat.d"):
        for _ in range(4):
            backend.request(subject, "x" * 800_000)


@case("reply", "plain")
def new_consumers_get_history_again_only_within_the_allowance(kind):
    def watch(name, subject, count):
        add_consumer(ann, name, deliver_subject="_INBOX.watch", filter_subject=subject)
        for _ in range(count):
            next_on(subject)

    def next_on(subject):
        while (message := ann.next()).subject != subject.encode():
            equal(message.subject, b"chat.a")  # of the late consumer
        return message

    with running("max_bytes_per_second: 10000") as server:
        backend, ann = backend_of(server), limited(server, kind)
        fill_with_history(backend)
        ann.subscribe("_INBOX.watch")
        ann.subscribe("_INBOX.late", 3)
        watch("first", "chat.a", 4)
        began = time.monotonic()
        for name in ("second", "third"):
            watch(name, "chat.a", 4)
        add_consumer(ann, "late", deliver_subject="_INBOX.late", filter_subject="chat.a")
        for name in "bcd":  # a first read is free
            watch(name, f"chat.{name}", 4)
        # The allowance regains one of these messages in 3.8 s. A consumer learns of the debt by its next message.
        check(deliveries(backend, "late") <= 2 + (time.monotonic() - began) / 3.8)
        backend.request("chat.b", "live")
        equal(next_on("chat.b").data, b"live")


@case("reply", "plain", "guest")
def batches_of_direct_gets_are_repeated_only_within_the_allowance(kind):
    def status_of(client, subject):
        client.subscribe("_INBOX.get", 3, wait=False)
        client.publish("$JS.API.DIRECT.GET.CHAT", json.dumps({"seq": 1, "next_by_subj": subject, "batch": 9}),
                       reply="_INBOX.get")
        while not (status := client.next().status):
            pass
        client.send(b"UNSUB 3\r\n")
        return status[:3]

    with running("max_bytes_per_second: 10000", "no_auth_user: guest") as server:
        backend, ann = backend_of(server), limited(server, kind)
        fill_with_history(backend)
        equal([status_of(ann, "chat.a") for _ in range(3)], [b"204"] * 3)
        wait_until(lambda: status_of(ann, "chat.a") == b"429")
        equal(status_of(ann, "chat.b"), b"204")
        equal(status_of(limited(server, kind), "chat.a"), b"204" if kind == "guest" else b"429")  # guests have a rate each
        equal(status_of(backend, "chat.a"), b"204")


@case()
def repeating_schedules_keep_to_the_rate():
    def repeat(client, name, source):
        fields = {"Nats-Schedule": "@every 1s", "Nats-Schedule-Target": f"chat.{name}", "Nats-Schedule-Source": source}
        client.request(f"chat.timer.{name}", "", header_block([(k.encode(), v.encode()) for k, v in fields.items()]))

    def count(name):
        info = backend.request("$JS.API.STREAM.INFO.CHAT", json.dumps({"subjects_filter": f"chat.{name}"}))
        return json.loads(info.data)["state"].get("subjects", {}).get(f"chat.{name}", 0)

    with running("max_bytes_per_second: 2000") as server:
        backend = backend_of(server)
        backend.request("chat.large", "x" * 100_000)
        repeat(limited(server, "plain"), "limited", "chat.large")
        repeat(backend, "free", "chat.large")
        wait_until(lambda: count("free") >= 2)
        equal(count("limited"), 1)


@case()
def heartbeats_of_a_pull_request_are_bounded():
    with running("max_msgs_per_second: 20") as server:
        ann, inbox = visitor(server), b"_INBOX.pull"
        ann.subscribe(inbox)
        ann.request("$JS.API.CONSUMER.CREATE.CHAT.a", json.dumps({"stream_name": "CHAT", "config": {}}))
        ann.publish("$JS.API.CONSUMER.MSG.NEXT.CHAT.a", json.dumps({"expires": 300_000_000, "idle_heartbeat": 1}),
                    reply=inbox)
        heartbeats = 0
        while (status := ann.answer(inbox).status[:3]) == b"100":
            heartbeats += 1
        equal(status, b"408")
        check(heartbeats <= 3, heartbeats)


@case()
def a_page_with_30_rooms_does_not_notice_and_a_loop_does():
    def open_page():
        page = visitor(server)
        for room in range(30):
            page.subscribe(f"$PIPIT.LAST.50.chat.{room}", 2 + room, wait=False)
        for _ in range(30 * 50):
            page.next()
        return page

    with running("max_msgs_per_second: 200, max_bytes_per_second: 100KB") as server:
        backend = backend_of(server)
        backend.send(b"".join(backend.frame(f"chat.{room}", "hello") for room in range(30) for _ in range(50)))
        backend.request("chat.other", "hello")
        for _ in range(5):
            page = open_page()
        equal(times_met(server, "repeated_history"), 0)
        backend.request("chat.large", "x" * 500_000)
        wait_until(lambda: b'"code":429' in page.request("$PIPIT.BEFORE.9999.50.chat.large").data)
        server.wait_log("reads the same history again")
        # Beyond the allowance, the rooms follow one another.
        for room in range(2, 5):
            page.subscribe(f"$PIPIT.LAST.50.chat.{room}", 50 + room, wait=False)
        equal(len({page.next().subject for _ in range(3 * 50)}), 3)
        equal(times_met(server), 0)
        page.subscribe("$PIPIT.LAST.50.chat.other", 41, wait=False)
        equal(page.next().subject, b"chat.other")
        backend.request("chat.1", "live")
        equal(page.next().data, b"live")
        check("messages" in json.loads(visitor(server, sub="ben").request("$PIPIT.BEFORE.9999.50.chat.large").data))


@case()
def a_dashboard_with_a_day_of_ten_sensors_reloads_without_a_wait():
    with running("max_msgs_per_second: 200, max_bytes_per_second: 100KB") as server:
        backend, readings = backend_of(server), 14_400
        backend.send(b"".join(backend.frame(f"chat.{number % 10}", "x" * 200) for number in range(readings - 1)))
        backend.request("chat.9", "last")
        for _ in range(4):
            with visitor(server) as page:
                page.subscribe("$PIPIT.AFTER.0.chat.*", wait=False)
                equal([page.next() for _ in range(readings)][-1].data, b"last")
            equal(times_met(server, "repeated_history"), 0)


run_cases()
