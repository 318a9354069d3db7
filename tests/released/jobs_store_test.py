#!/usr/bin/env python3
"""Proves that a store with job queues opens whole, and that the work goes on from where it was. It has segments of both
formats with each kind of record, message ids, pending acknowledgements, delayed, held, dying, dead and replayed jobs,
sources, a mirror, and MQTT queues.

    jobs_store_test.py PIPIT

In store-2-jobs.json, "in_work" has the reply subjects of the messages that workers had when the server was killed.
"""

import base64
import json
from functools import partial

from tests.released.devices import NEW, received_before_new, resumed
from tests.released.promises import (
    ask,
    ask_all,
    await_equal,
    await_payloads,
    expected_of,
    fields_of,
    holds,
    messages,
    missing_metrics,
    unpacked,
    without_version,
)
from tests.released.rooms_store import (
    check_files,
    check_rooms,
    check_sessions,
    device_of_ann,
    overwrite_log,
    rooms_server,
)
from tests.released.visitors import check_ban_of_gil, password
from tests.support.nats_client import NatsClient
from tests.support.server_process import check, equal, tap

REPLAY = "$JS.API.PIPIT.REPLAY.DEAD.JOBS.failing"
# The version of MQTT that each session speaks. "changed" had changed its filters for the pumps 0 and 20 just before the kill.
PUMP_SESSIONS = {"few": 4, "many": 5, "changed": 5, "member": 5}
PUMP_TOPICS = {"pump/0": ["few", "many", "member"], "pump/20": ["few", "changed", "member"], "pump/21": ["few", "member"],
               "pump/19": list(PUMP_SESSIONS)}


def consumers_of(client):
    return {f"{stream}.{info['name']}": {"created": info["created"], "num_ack_pending": info["num_ack_pending"],
                                         "ack_floor": info["ack_floor"]["stream_seq"], "config": without_version(info["config"])}
            for stream in ("ORDERS", "JOBS") for info in ask(client, f"$JS.API.CONSUMER.LIST.{stream}")["consumers"]}


def next_job(client, consumer):
    """Its "PAYLOAD/ATTEMPT" and its reply subject."""
    client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{consumer}", '{"batch":1}', reply=client.new_inbox())
    message = client.next()
    return f"{message.data.decode()}/{message.reply.decode().split('.')[-5]}", message.reply


def pull(client, consumer, expected):
    """The consumer has to deliver this job next. Returns its reply subject."""
    job, reply = next_job(client, consumer)
    equal((consumer, job), (consumer, expected))
    return reply


def check_idle(client, consumer):
    client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{consumer}", '{"no_wait":true}', reply=client.new_inbox())
    equal((consumer, client.next().status[:2]), (consumer, b"40"))


def check_stored(server, client, expected):
    """Changes nothing."""
    check_rooms(server, expected)
    check_ban_of_gil(server, expected["bans"]["login#gil"])
    consumers = consumers_of(client)
    holds(expected["consumers"], consumers)
    check("ORDERS.gone" not in consumers and "GONE" not in ask(client, "$JS.API.STREAM.NAMES")["streams"], "deleted, and back")
    last = {message["subject"]: message for message in messages(client, "MIXED")}
    by_subject = [("$JS.API.STREAM.MSG.GET.MIXED", json.dumps({"last_by_subj": subject})) for subject in last]
    holds(list(last.values()), [json.loads(answer.data).get("message") for answer in ask_all(client, by_subject)])
    with NatsClient(server.port(), **password("ann")) as ann:
        for sender, message_id, seq in expected["ids"]:
            holds({"duplicate": True, "seq": seq}, ask(ann if sender else client, "mixed.again", b"", message_id), message_id)


def work_off(client, in_work):
    def finish(consumer, expected):
        """In any order. One at a time, because an ack_wait of 1 s could end while a batch is filled."""
        jobs = []
        for _ in expected.split():
            job, reply = next_job(client, consumer)
            client.request(reply, "+ACK")
            jobs.append(job)
        equal((consumer, sorted(jobs)), (consumer, sorted(expected.split())))
        check_idle(client, consumer)

    finish("ORDERS.due", "o1/2 o3/2 o4/1")
    finish("ORDERS.unseen", "o1/1 o2/2 o3/1 o4/1")
    finish("ORDERS.reset", "o3/1 o4/1")
    finish("ORDERS.busy", "o3/1 o4/1")
    client.request(in_work["o1"], "+ACK")
    client.request(pull(client, "JOBS.retry", "r1/2"), "-NAK")  # now it waits for a day
    finish("JOBS.keys", "b2/1")
    client.request(in_work["a1"], "+ACK")
    a2 = pull(client, "JOBS.keys", "a2/1")
    check_idle(client, "JOBS.keys")
    client.request(a2, "+ACK")
    finish("JOBS.keys", "a3/1")
    finish("JOBS.failing", "f2/1")
    equal(ask(client, REPLAY, {"to_seq": 1})["replayed"], 1)
    finish("JOBS.failing", "f1/1")
    client.request(in_work["f4"], "-NAK")  # that was its last attempt
    full = ask(client, "$JS.API.STREAM.INFO.FULL")["config"]
    ask(client, "$JS.API.STREAM.UPDATE.FULL", full | {"max_msgs": -1})  # which lets the letter of d2 in
    ask(client, "origin.0", b"6")
    ask(client, "origin.1", b"7")


def check_rest(client):
    """What has to be left after work_off()."""
    for stream, payloads in {"DEAD": "f3 f4", "FULL": "d1 d2", "JOBS": "r1 r2", "COPY": "0 3 6", "ALL": "0 3 6 7"}.items():
        await_payloads(client, stream, payloads.split())
    pending = {consumer: 2 if consumer == "JOBS.retry" else 0 for consumer in consumers_of(client)}
    # A replayed job is pending until its consumer learns that the letter is deleted.
    await_equal(lambda: {consumer: info["num_ack_pending"] for consumer, info in consumers_of(client).items()}, pending)
    for consumer in pending:
        check_idle(client, consumer)
    letter = {"Stream": "JOBS", "Consumer": "dying", "Sequence": "8", "Deliveries": "1", "Reason": "terminated",
              "Text": "out of paper", "Msg-Id": "d2"}
    holds({f"Pipit-Dead-{name}": value for name, value in letter.items()},
          fields_of(base64.b64decode(messages(client, "FULL")[-1]["hdrs"])))


def check_pumps(server, waiting):
    ann = device_of_ann(server, "sender")
    for topic, payload in [*((topic, "fresh") for topic in PUMP_TOPICS), ("pump/19", NEW)]:
        equal(ann.publish(topic, payload, qos=2), 0)
    ann.goodbye()
    for name, version in PUMP_SESSIONS.items():
        received = received_before_new(resumed(server.port("MQTT clients"), name, version))
        equal((name, [(each["topic"], each["payload"]) for each in received if "release" not in each]),
              (name, [(topic, payload) for payload in [*waiting, "fresh"] for topic, names in PUMP_TOPICS.items() if name in names]))


def opens_whole(after_rewriting):
    expected = expected_of("store-2-jobs")
    with unpacked("store-2-jobs") as folder:
        if after_rewriting:
            with rooms_server(folder, "8MB") as server:
                overwrite_log(server, 10)
            del expected["streams"]["LOG"]
        with rooms_server(folder, "8MB") as server, NatsClient(server.port()) as client:
            check_stored(server, client, expected)
            work_off(client, expected["in_work"])
            check_rest(client)
            check_sessions(server, expected["sessions"])
            check_pumps(server, ["waited"])
        with rooms_server(folder, "8MB") as server, NatsClient(server.port()) as client:
            check_rest(client)
            check_sessions(server, {})
            check_pumps(server, [])
        check_files(folder)


def jobs_are_counted():
    with (unpacked("store-2-jobs") as folder, rooms_server(folder, "8MB", "--import_nats_store=false") as server,
          NatsClient(server.port()) as client):
        for name, counts in {"dying": {"dying": 1}, "failing": {"replaying": 1}, "keys": {"held": 3}}.items():
            holds({"pipit": counts}, ask(client, f"$JS.API.CONSUMER.INFO.JOBS.{name}"), name)
        holds({"replayed": 1, "skipped": 1, "next_seq": 0}, ask(client, REPLAY, {"from_seq": 2, "to_seq": 3, "filter": "jobs.*"}))
        client.request(expected_of("store-2-jobs")["in_work"]["f4"], "-NAK")  # for a new dead letter
        config = {"durable_name": "once", "ack_policy": "explicit", "max_deliver": 1}
        ask(client, "$JS.API.CONSUMER.CREATE.ORDERS.once", {"stream_name": "ORDERS", "config": config})
        client.request(pull(client, "ORDERS.once", "o1/1"), "-NAK")  # it is given up at the next request
        pull(client, "ORDERS.once", "o2/1")
        await_equal(lambda: missing_metrics(server, "pipit_consumer_"), [])


if __name__ == "__main__":
    tap([("store-2-jobs opens whole, and nothing comes twice", partial(opens_whole, False)),
         ("the same after its segments were rewritten", partial(opens_whole, True)),
         ("consumers and metrics count the jobs", jobs_are_counted)], at_once=2)
