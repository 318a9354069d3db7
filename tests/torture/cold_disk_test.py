#!/usr/bin/env python3
"""No reactor waits for a read of the store, and publishes keep their order while a worker reads for them.

    cold_disk_test.py PIPIT COLD_DISK

Each case fills a stream, restarts the server and empties the page cache that cold_disk.c plays.
"""
import json
import os
import sys
from contextlib import contextmanager
from pathlib import Path

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

PIPIT, SHIM = (str(Path(argument).resolve()) for argument in sys.argv[1:3])
CONFIG = 'listen: "127.0.0.1:-1", reactors: 2, jetstream { store_dir: "@DIR@/store" }'
COUNT = 3000  # their index has some dozen blocks
SOME = range(7, COUNT, 97)


def state(client):
    return api(client, "STREAM.INFO.S")["state"]


def header(name, value):
    return header_block([(name.encode(), str(value).encode())])


def publish_all(client, messages):
    """Sends them at once, and returns the answers in the order of the messages."""
    frames = {client.new_inbox(): message for message in messages}
    client.send(b"".join(client.frame(*message, inbox) for inbox, message in frames.items()))
    return [json.loads(client.answer(inbox).data) for inbox in frames]


def key_message(key):
    return f"s.{key}", "old", b""


@contextmanager
def cold_stream(message=key_message, config=CONFIG, **settings):
    """Yields the server and a client. The message of key N has the sequence N + 1."""
    with ServerProcess(PIPIT, config=config, env={**os.environ, "LD_PRELOAD": SHIM, "COLD_DISK": "waits"}) as server:
        with NatsClient(server.ready().port()) as client:
            api(client, "STREAM.CREATE.S", name="S", subjects=["s.>"], **settings)
            client.send(b"".join(client.frame(*message(key)) for key in range(COUNT)))
            equal(state(client)["last_seq"], COUNT)
        server.stop()
        server.launch()
        with NatsClient(server.ready().port()) as client:
            waits = server.folder / "waits"
            waits.touch()
            yield server, client
            equal(set(waits.read_text().split()), {"worker"})


def sequences(answers):
    return [answer["error"]["err_code"] if "error" in answer else answer["seq"] for answer in answers]


def following(count):
    return list(range(COUNT + 1, COUNT + 1 + count))


def only_the_first_of_two_updates_finds_the_expected_sequence():
    with cold_stream(max_msgs_per_subject=1) as (_, client):
        updates = [(f"s.{key}", "new", header("Nats-Expected-Last-Subject-Sequence", key + 1)) for key in SOME]
        answers = sequences(publish_all(client, [update for update in updates for _ in range(2)]))
        equal(answers[::2], following(len(SOME)))
        equal(set(answers[1::2]), {10071})
        equal(state(client)["messages"], COUNT)


def an_atomic_batch_expects_sequences():
    def message(number, key):
        fields = {"Nats-Batch-Id": "b", "Nats-Batch-Sequence": number, "Nats-Expected-Last-Subject-Sequence": key + 1}
        if number == len(SOME):
            fields["Nats-Batch-Commit"] = 1
        return f"s.{key}", "new", header_block((name.encode(), str(value).encode()) for name, value in fields.items())

    with cold_stream(allow_atomic=True) as (_, client):
        *others, last = (message(number, key) for number, key in enumerate(SOME, 1))
        client.send(b"".join(client.frame(*each) for each in others))
        equal(sequences(publish_all(client, [last, key_message(0)])), following(len(SOME) + 1)[-2:])


def limits_remove_old_messages():
    for limit, keys in ({"max_msgs_per_subject": 1}, SOME), ({"max_msgs": COUNT}, range(1500)):
        with cold_stream(**limit) as (_, client):
            equal(sequences(publish_all(client, [key_message(key) for key in keys])), following(len(keys)))
            equal(state(client)["messages"], COUNT)


def a_pull_finds_what_was_published_before_it():
    with cold_stream(max_msgs_per_subject=1) as (_, client):
        config = {"durable_name": "c", "ack_policy": "explicit", "deliver_policy": "new"}
        api(client, "CONSUMER.DURABLE.CREATE.S.c", stream_name="S", config=config)
        for key in SOME:
            pull = client.frame("$JS.API.CONSUMER.MSG.NEXT.S.c", '{"batch":1,"no_wait":true}', reply=client.new_inbox())
            client.send(client.frame(f"s.{key}", "new") + pull)
            equal(client.next().subject, b"s.%d" % key)


def duplicates_are_found():
    def message(key):
        return "s.all", "x", header("Nats-Msg-Id", key)

    with cold_stream(message) as (_, client):
        equal(sequences(publish_all(client, [message(key) for key in SOME])), [key + 1 for key in SOME])


def a_burst_of_small_updates_is_paused_and_not_refused():
    """They expect a wrong sequence. Stored ones would also wait for the disk, and so could be refused for that."""
    count, config = 40_000, CONFIG.replace("reactors: 2", "reactors: 1").replace(" }", ", max_buffered_msgs: 8000 }")
    with cold_stream(config=config) as (_, client):
        wrong, reply = header("Nats-Expected-Last-Subject-Sequence", 0), client.new_inbox()
        client.send(b"".join(client.frame(f"s.{each * 97 % COUNT}", "n", wrong, reply) for each in range(count)))
        equal(set(sequences(json.loads(client.next().data) for _ in range(count))), {10071})


def counters_go_on():
    def message(key):
        return f"s.{key}", "", header("Nats-Incr", "+2")

    with cold_stream(message, allow_msg_counter=True) as (_, client):
        equal({answer["val"] for answer in publish_all(client, [message(key) for key in SOME])}, {"4"})


def a_republish_names_the_last_sequence():
    with cold_stream(republish={"src": "s.>", "dest": "again.>"}) as (_, client):
        client.subscribe("again.>")
        client.send(b"".join(client.frame(*key_message(key)) for key in SOME))
        for key in SOME:
            check(b"Nats-Last-Sequence: %d\r\n" % (key + 1) in client.next().headers, key)


def a_rollup_removes_its_subject():
    with cold_stream(lambda key: key_message(key % 2), allow_rollup_hdrs=True) as (_, client):
        equal(sequences(publish_all(client, [("s.0", "sum", header("Nats-Rollup", "sub")), key_message(1)])), following(2))
        equal(state(client)["messages"], COUNT // 2 + 2)


def messages_expire():
    with cold_stream() as (_, client):
        api(client, "STREAM.UPDATE.S", name="S", subjects=["s.>"], max_age=100_000_000)
        wait_until(lambda: state(client)["messages"] == 0)


def a_work_queue_is_emptied():
    with cold_stream(retention="workqueue") as (_, client):
        api(client, "CONSUMER.DURABLE.CREATE.S.c", stream_name="S", config={"durable_name": "c", "ack_policy": "explicit"})
        client.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", json.dumps({"batch": COUNT}), reply=client.new_inbox())
        for _ in range(COUNT):
            client.publish(client.next().reply)
        wait_until(lambda: state(client)["messages"] == 0)


def a_stop_stores_the_publishes_that_wait():
    with ServerProcess(PIPIT, config=CONFIG, env={**os.environ, "LD_PRELOAD": SHIM, "COLD_DISK": "waits"}) as server:
        for start in range(3):
            with NatsClient(server.ready().port()) as client:
                api(client, "STREAM.CREATE.S", name="S", subjects=["s.>"], max_msgs_per_subject=1)
                equal(state(client)["last_seq"], start * COUNT)
                (server.folder / "waits").touch()
                client.send(b"".join(client.frame(*key_message(key)) for key in range(COUNT)))
                client.flush()
                server.stop()
            server.launch()
        with NatsClient(server.ready().port()) as client:
            equal(state(client)["last_seq"], 3 * COUNT)


tap([(case.__name__.replace("_", " "), case) for case in (
    only_the_first_of_two_updates_finds_the_expected_sequence, an_atomic_batch_expects_sequences, limits_remove_old_messages,
    a_pull_finds_what_was_published_before_it, a_burst_of_small_updates_is_paused_and_not_refused,
    duplicates_are_found, counters_go_on, a_republish_names_the_last_sequence, a_rollup_removes_its_subject, messages_expire,
    a_work_queue_is_emptied, a_stop_stores_the_publishes_that_wait)])
