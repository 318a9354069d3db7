#!/usr/bin/env python3
"""An ack says that the message is on disk: it does not leave before the fdatasync that covers it has
returned, nor after one that failed. A gate before every sync of the server (sync_gate.c) decides when
that is, so there is nothing to time.

    ack_after_sync_test.py PIPIT SYNC_GATE

The test is tried on servers that acknowledge before the sync: Pipit with `sync_interval: 2m`, and a
stream with `persist_mode: async`. There the early ack has to be found.
"""
import json
import threading
import time

from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import tap, wait_until
from tests.torture.gated import Gated

MESSAGES = 20
PUBLISHERS = 4  # one on each reactor, also on those without a stream
FLOOD = 6000  # messages of each, together more than may wait for the disk
ASYNC = '{"name":"S","persist_mode":"async"}'


def acks_wait():
    with Gated() as it:
        it.api("STREAM.CREATE.S", '{"name":"S"}')
        it.shut()
        inboxes = [it.ask("S", b"x") for _ in range(MESSAGES)]
        it.wait_asked()
        early = it.arrived()
        assert not early, early
        it.open()
        acks = [json.loads(it.client.answer(inbox).data) for inbox in inboxes]
        assert [ack["seq"] for ack in acks] == list(range(1, MESSAGES + 1)), acks


def answer_waits(call, body, stream='{"name":"S"}'):
    with Gated() as it:
        it.api("STREAM.CREATE.S", stream)
        for _ in range(3):
            assert b'"seq"' in it.client.request("S", b"x").data
        it.shut()
        inbox = it.ask("$JS.API." + call, body)
        it.wait_asked()
        early = it.arrived()
        assert not early, early
        it.open()
        answer = it.client.answer(inbox).data
        assert b'"error"' not in answer, answer


def failed_sync():
    with Gated() as it:
        it.api("STREAM.CREATE.S", '{"name":"S"}')
        assert json.loads(it.client.request("S", b"x").data)["seq"] == 1
        it.shut()
        inboxes = [it.ask("S", b"x") for _ in range(MESSAGES)]
        it.wait_asked()
        it.disk.set_failing(True)
        it.open()
        answers = [json.loads(it.client.answer(inbox).data) for inbox in inboxes]
        wrong = [answer for answer in answers if answer.get("error", {}).get("code") != 503]
        assert not wrong, wrong


def failed_rollup(kind):
    """It is too long for one piece."""
    with Gated() as it:
        it.api("STREAM.CREATE.S", '{"name":"S","allow_rollup_hdrs":true}')
        it.client.send(NatsClient.frame("S", b"x") * 3000)
        before = it.api("STREAM.INFO.S")["state"]
        it.shut()
        inbox = it.client.new_inbox()
        it.client.publish("S", b"sum", header_block([(b"Nats-Rollup", kind)]), inbox)
        it.wait_asked()
        assert not it.arrived()
        it.disk.set_failing(True)
        it.open()
        answer = json.loads(it.client.answer(inbox).data)
        assert answer["error"]["code"] == 503, answer
        after = it.api("STREAM.INFO.S")["state"]
        assert after == before, after


def fast(it, seq, operation=1):
    it.client.publish("S", b"%d" % seq, reply=f"f.b.5.fail.{seq}.{operation}.$FI")


def fast_batch(it):
    """Three messages of one, on disk."""
    it.api("STREAM.CREATE.S", '{"name":"S","allow_batched":true}')
    it.client.subscribe("f.>")
    fast(it, 1, 0)
    fast(it, 2)
    fast(it, 3)
    fast(it, 3, 4)
    assert [json.loads(it.client.next().data)["seq"] for _ in range(2)] == [0, 0]


def fast_answers_wait():
    with Gated() as it:
        fast_batch(it)
        it.shut()
        for seq in range(4, 12):
            fast(it, seq)
        fast(it, 11, 4)
        fast(it, 12, 3)
        it.wait_asked()
        early = it.arrived()
        assert not early, early
        it.open()
        answers = [json.loads(it.client.next().data) for _ in range(4)]
        assert [answer["seq"] for answer in answers] == [5, 10, 10, 11], answers
        assert answers[3]["count"] == 11, answers


def fast_batch_ends():
    with Gated() as it:
        fast_batch(it)
        it.shut()
        for seq in range(4, 12):
            fast(it, seq)
        it.wait_asked()
        it.disk.set_failing(True)
        it.open()
        error, ack = (json.loads(it.client.next().data) for _ in range(2))
        assert (error["type"], error["seq"], error["error"]["code"]) == ("err", 4, 503), error
        assert (ack["seq"], ack["count"]) == (3, 3), ack
        fast(it, 12)
        assert json.loads(it.client.next().data)["error"]["err_code"] == 10208


def flood_is_held_back():
    """Publishes without a reply, while nothing is synced: nobody would learn that one was dropped."""
    with Gated(reactors=PUBLISHERS) as it:
        it.api("STREAM.CREATE.S", '{"name":"S"}')
        it.shut()
        port, frames = it.server.port(), NatsClient.frame("S", bytes(8192)) * 100

        def publish():
            with NatsClient(port) as client:
                for _ in range(FLOOD // 100):
                    client.send(frames)
                client.flush()

        def reads_nothing():
            before = it.server.json("/varz")["in_msgs"]
            time.sleep(0.1)  # a paused publisher asks for the state of the disk many times meanwhile
            return it.server.json("/varz")["in_msgs"] == before

        publishers = [threading.Thread(target=publish) for _ in range(PUBLISHERS)]
        for publisher in publishers:
            publisher.start()
        wait_until(lambda: it.server.json("/varz")["stalled_clients"] >= PUBLISHERS
                   or not any(publisher.is_alive() for publisher in publishers))
        wait_until(reads_nothing)
        held_back = sum(publisher.is_alive() for publisher in publishers)
        it.open()
        for publisher in publishers:
            publisher.join()
        assert held_back == PUBLISHERS, held_back
        messages = it.api("STREAM.INFO.S")["state"]["messages"]
        assert messages == PUBLISHERS * FLOOD, messages


def early_ack_is_found(more, config):
    with Gated(more) as it:
        it.api("STREAM.CREATE.S", config)
        it.shut()
        inbox = it.ask("S", b"x")
        ack = json.loads(it.client.answer(inbox).data)
        assert ack["seq"] == 1, ack


tap([
    ("acks of publishes wait for the sync", acks_wait),
    ("the answer to a create waits for the sync",
     lambda: answer_waits("STREAM.CREATE.T", '{"name":"T"}')),
    ("the answer to a purge waits for the sync", lambda: answer_waits("STREAM.PURGE.S", "")),
    ("the answer to a delete of a message waits for the sync",
     lambda: answer_waits("STREAM.MSG.DELETE.S", '{"seq":2,"no_erase":true}')),
    ("the answer to a delete of a stream waits for the sync",
     lambda: answer_waits("STREAM.DELETE.S", "")),
    ("creating an async stream waits for fsync",
     lambda: answer_waits("STREAM.CREATE.T", '{"name":"T","persist_mode":"async"}')),
    ("updating an async stream waits for fsync",
     lambda: answer_waits("STREAM.UPDATE.S", '{"name":"S","persist_mode":"async","max_msgs":9}', ASYNC)),
    ("deleting an async stream waits for fsync", lambda: answer_waits("STREAM.DELETE.S", "", ASYNC)),
    ("creating a durable consumer of an async stream waits for fsync",
     lambda: answer_waits("CONSUMER.CREATE.S.C", '{"stream_name":"S","config":{"durable_name":"C"}}', ASYNC)),
    ("no ack follows a sync that failed", failed_sync),
    ("a rollup of a subject removes nothing if its sync fails", lambda: failed_rollup(b"sub")),
    ("a rollup of a stream removes nothing if its sync fails", lambda: failed_rollup(b"all")),
    ("answers of a fast batch wait for the sync", fast_answers_wait),
    ("a fast batch ends before the message of which the sync failed", fast_batch_ends),
    ("publishes without a reply that the disk cannot take wait for it", flood_is_held_back),
    ("with sync_interval the early ack is found",
     lambda: early_ack_is_found(', sync_interval: "2m"', '{"name":"S"}')),
    ("of an async stream the early ack is found",
     lambda: early_ack_is_found("", ASYNC)),
])
