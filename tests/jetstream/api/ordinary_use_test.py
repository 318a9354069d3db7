#!/usr/bin/env python3
"""Proves that streams keep what they were given in shapes that ordinary use has: limits that add up to all
there is, a subject as long as no record, sources whose newest messages were deleted, a bucket that is read
while it is written.

    ordinary_use_test.py PIPIT
"""
import json
import signal
import socket
import sys
import threading
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

PIPIT = str(Path(sys.argv[1]).resolve())
MB = 1 << 20
CONFIG = """listen: "127.0.0.1:-1"
max_control_line: 131072
jetstream {{ store_dir: "@DIR@/store", max_file_store: {file}, max_memory_store: {memory} }}
"""


def broker(file=64 * MB, memory=64 * MB):
    return ServerProcess(PIPIT, config=CONFIG.format(file=file, memory=memory))


def ask(client, what, **fields):
    return json.loads(client.request(b"$JS.API." + what.encode(), json.dumps(fields).encode()).data)


def make(client, name, **config):
    answer = ask(client, f"STREAM.CREATE.{name}", name=name, **config)
    check("error" not in answer, answer.get("error"))


def state(client, name, **fields):
    return ask(client, f"STREAM.INFO.{name}", **fields)["state"]


def limits_that_add_up():
    with broker(file=4 * MB, memory=4 * MB) as server:
        client = NatsClient(server.ready().port())
        for storage in ("file", "memory"):
            names = [f"{storage}{number}" for number in (1, 2)]
            for name in names:
                make(client, name, subjects=[name], storage=storage, max_bytes=2 * MB)
            for _ in range(700):
                for name in names:
                    answer = json.loads(client.request(name.encode(), bytes(4000)).data)
                    check("error" not in answer, storage, answer.get("error"))


def a_very_long_subject():
    with broker() as server:
        client = NatsClient(server.ready().port())
        for name in ("other", "changed"):
            make(client, name, subjects=[name])
            client.request(name.encode(), b"kept")
        ask(client, "STREAM.UPDATE.changed", name="changed", subjects=["changed", "long." + 66000 * "x"])
        server.stop()
        server.launch()
        client = NatsClient(server.ready().port())
        for name in ("other", "changed"):
            equal(state(client, name)["messages"], 1)


def newest_messages_of_a_source_were_deleted():
    with broker() as server:
        client = NatsClient(server.ready().port())
        make(client, "origin", subjects=["origin"])
        for _ in range(10):
            client.request(b"origin", b"x")
        make(client, "copy", sources=[{"name": "origin"}])
        wait_until(lambda: state(client, "copy")["messages"] == 10)
        for seq in (9, 10):
            check(ask(client, "STREAM.MSG.DELETE.copy", seq=seq)["success"])
        server.stop()
        server.launch()
        client = NatsClient(server.ready().port())
        client.request(b"origin", b"the next one")
        wait_until(lambda: state(client, "copy")["last_seq"] > 10)
        equal(state(client, "copy")["messages"], 9)


def a_bucket_is_read_while_it_is_written():
    keys = 1000
    with broker() as server:
        client, port = NatsClient(server.ready().port()), server.port()
        for storage in ("file", "memory"):
            make(client, storage, subjects=[f"{storage}.>"], storage=storage, max_msgs_per_subject=1)
            for key in range(keys):
                client.publish(f"{storage}.{key}".encode(), b"first")
            client.flush()
            done = threading.Event()

            def write(storage=storage, done=done):
                writer, key = NatsClient(port), 0
                while not done.is_set():
                    key = (key + 7) % keys
                    writer.request(f"{storage}.{key}".encode(), b"later")
                writer.close()

            writer = threading.Thread(target=write)
            writer.start()
            try:
                for _ in range(40):
                    equal(len(state(client, storage, subjects_filter=f"{storage}.>")["subjects"]), keys)
            finally:
                done.set()
                writer.join()


def the_answer_comes_before_the_first_message():
    with broker() as server:
        client = NatsClient(server.ready().port())
        make(client, "orders", subjects=["order.*"])
        for number in range(20):
            client.request(b"order.%d" % number, b"x")
        for number in range(20):
            config = {"name": f"c{number}", "deliver_subject": "here", "ack_policy": "none"}
            request = json.dumps({"stream_name": "orders", "config": config})
            with socket.create_connection(("127.0.0.1", server.port()), timeout=20) as wire:
                wire.sendall(f"""CONNECT {{}}\r\nSUB here 1\r\nSUB answer 2\r
PUB $JS.API.CONSUMER.CREATE.orders.c{number} answer {len(request)}\r\n{request}\r\n""".encode())
                heard = b""
                while heard.count(b"MSG order.") < 20:
                    heard += wire.recv(65536)
                check(heard.index(b"MSG answer") < heard.index(b"MSG order."), heard)


def requests_see_what_was_published_before():
    """In one write with them, to streams on each reactor. What follows the request keeps the first reactor in its turn."""
    rest = NatsClient.frame("nobody") * 2000
    with ServerProcess(PIPIT, config=CONFIG.format(file=64 * MB, memory=64 * MB), args=["--reactors", "2"]) as server:
        port = server.ready().port()
        with NatsClient(port) as first, NatsClient(port) as second:
            for name, storage in ("a", "memory"), ("b", "memory"), ("c", "file"), ("d", "file"):
                make(first, name, subjects=[name], storage=storage)
                ask(first, f"CONSUMER.CREATE.{name}.all", stream_name=name, config={"durable_name": "all"})

                def after_a_publish(client, call, name=name):
                    inbox = client.new_inbox()
                    client.send(client.frame(name, "x") + client.frame(f"$JS.API.{call}", reply=inbox) + rest)
                    return json.loads(client.answer(inbox).data)
                for client in [first, second] * 2:
                    equal(after_a_publish(client, f"STREAM.INFO.{name}")["state"]["messages"], 1)
                    equal(after_a_publish(client, f"CONSUMER.INFO.{name}.all")["num_pending"], 2)
                    equal(after_a_publish(client, f"CONSUMER.INFO.{name}.all")["num_pending"], 3)
                    equal(after_a_publish(client, f"STREAM.PURGE.{name}")["purged"], 4)


def answers_about_a_consumer_keep_their_order():
    with broker() as server, NatsClient(server.ready().port()) as client:
        for name in "ab":
            make(client, name, subjects=[name])
            for number in range(10):
                ask(client, f"CONSUMER.CREATE.{name}.c", stream_name=name, config={"durable_name": "c"})
                client.request(name, "x")
                calls = [(f"$JS.API.CONSUMER.{call}.{name}.c", client.new_inbox()) for call in ("INFO", "INFO", "DELETE", "INFO")]
                client.send(b"".join(client.frame(call, reply=inbox) for call, inbox in calls))
                answers = [client.next() for _ in calls]
                equal([answer.subject for answer in answers], [inbox for _, inbox in calls])
                first, second, _, last = (json.loads(answer.data) | {"ts": ""} for answer in answers)
                equal(first, second)
                equal((first["num_pending"], last["error"]["err_code"]), (number + 1, 10014))


def a_message_arrives_before_the_answer_that_counts_it():
    with broker() as server, NatsClient(server.ready().port()) as client:
        for name in "abcd":
            make(client, name, subjects=[name], storage="memory")
            ask(client, f"CONSUMER.CREATE.{name}.c", stream_name=name, config={"durable_name": "c", "ack_policy": "explicit"})
            for number in range(1, 100):
                client.request(name, "x")
                pull = client.frame(f"$JS.API.CONSUMER.MSG.NEXT.{name}.c", reply=client.new_inbox())
                client.send(pull + client.frame(f"$JS.API.CONSUMER.INFO.{name}.c", reply=client.new_inbox()))
                first, _ = client.next(), client.next()
                check(first.data == b"x" or json.loads(first.data)["delivered"]["consumer_seq"] < number, first)


def a_confirmed_acknowledgement_has_deleted_its_message():
    """The server reads a message of this size on another thread before it deletes it."""
    with broker() as server:
        client = NatsClient(server.ready().port())
        make(client, "S", retention="interest")
        ask(client, "CONSUMER.CREATE.S.c", stream_name="S",
            config={"durable_name": "c", "ack_policy": "explicit", "mem_storage": True})
        for _ in range(30):
            client.request(b"S", bytes(500_000))
            client.publish(b"$JS.API.CONSUMER.MSG.NEXT.S.c", reply=client.new_inbox())
            ack, info = client.new_inbox(), client.new_inbox()
            client.send(client.frame(client.next().reply, reply=ack) + client.frame(b"$JS.API.STREAM.INFO.S", reply=info))
            client.answer(ack)
            equal(json.loads(client.answer(info).data)["state"]["messages"], 0)


def a_deleted_message_far_ahead_is_not_pending():
    with broker() as server:
        client = NatsClient(server.ready().port())
        make(client, "S", retention="workqueue")
        for _ in range(200):
            client.publish(b"S")
        ask(client, "CONSUMER.CREATE.S.c", stream_name="S", config={"durable_name": "c", "ack_policy": "explicit"})
        for deleted, pending in (150, b"199"), (1, b"197"), (160, b"196"), (170, b"194"):
            client.publish(b"$JS.API.CONSUMER.MSG.NEXT.S.c", reply=client.new_inbox())
            equal(client.next().reply.split(b".")[-1], pending)
            check(ask(client, "STREAM.MSG.DELETE.S", seq=deleted)["success"])


def publishes_that_get_429_are_logged_and_counted():
    config = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/store", max_buffered_msgs: 1 }'
    with ServerProcess(PIPIT, config=config) as server:
        client = NatsClient(server.ready().port())
        make(client, "S")
        inboxes = [client.new_inbox() for _ in range(20)]
        client.send(b"".join(client.frame(b"S", reply=inbox) for inbox in inboxes))
        refused = sum(client.answer(inbox).status.startswith(b"429") for inbox in inboxes)
        check(refused > 0)
        server.wait_log(r"excessive stream ingest rate on '\$G' > 'S'")
        wait_until(lambda: f'reason="other"}} {refused}\n' in server.get("/metrics")[2])


def a_reload_cannot_lower_a_limit_that_it_has_raised():
    with broker() as server:
        text = server.ready().config.read_text()
        for size, outcome in (128, "Reloaded server configuration"), (100, "cannot change jetstream"):
            server.config.write_text(text.replace(str(64 * MB), str(size * MB)))
            server.send(signal.SIGHUP)
            server.wait_log(outcome)
        make(NatsClient(server.port()), "S", max_bytes=120 * MB)


tap([
    ("a confirmed acknowledgement has deleted its message", a_confirmed_acknowledgement_has_deleted_its_message),
    ("a deleted message far ahead is not pending", a_deleted_message_far_ahead_is_not_pending),
    ("publishes that get 429 are logged and counted", publishes_that_get_429_are_logged_and_counted),
    ("a reload cannot lower a limit that it has raised", a_reload_cannot_lower_a_limit_that_it_has_raised),
    ("a message arrives before the answer that counts it", a_message_arrives_before_the_answer_that_counts_it),
    ("requests see what their client has published before", requests_see_what_was_published_before),
    ("answers about a consumer keep the order of the requests", answers_about_a_consumer_keep_their_order),
    ("streams whose limits add up to all there is make room", limits_that_add_up),
    ("a subject longer than a record keeps no stream from starting", a_very_long_subject),
    ("deleted messages of a source are not copied again", newest_messages_of_a_source_were_deleted),
    ("no key is missing from a bucket that is written", a_bucket_is_read_while_it_is_written),
    ("a push consumer's creation is answered before its first message", the_answer_comes_before_the_first_message),
])
