#!/usr/bin/env python3
"""Proves that an update of each setting of a stream or consumer has the same effect as in nats-server, on one that is idle and on one with
work pending; and that a new inactive_threshold counts from the update.

    updates_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import contextlib
import itertools
import json
import sys
import time

from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, Skipped, attempts, beside_genuine, check, equal, tap, wait_until

PIPIT = sys.argv[1]
SERVERS = beside_genuine(PIPIT, minor=15)
SECOND = 10**9
SHORT, LONG = SECOND // 2, 3600 * SECOND
PINNED = {"priority_groups": ["g"], "priority_policy": "pinned_client"}
PUSH = {"deliver_subject": "push.@"}

# (the settings at first, those of the update). "@" stands for the stream's name.
OF_CONSUMERS = [
    ({}, {"description": "d"}), ({}, {"metadata": {"k": "v"}}), ({}, {"sample_freq": "50%"}), ({}, {"headers_only": True}),
    ({}, {"inactive_threshold": SHORT}), ({"inactive_threshold": LONG}, {"inactive_threshold": SHORT}),
    ({"inactive_threshold": LONG}, {"inactive_threshold": 0}), ({}, {"inactive_threshold": LONG}),
    (PUSH, {"inactive_threshold": SHORT}), (PUSH, {"inactive_threshold": LONG}), (PUSH, {"deliver_subject": "other.@"}),
    (PUSH, {"rate_limit_bps": 10**6}), (PUSH, {"deliver_group": "g"}), (PUSH, {"idle_heartbeat": LONG}),
    ({}, {"ack_wait": SHORT}), ({}, {"ack_wait": 2 * LONG}), ({}, {"ack_wait": SHORT, "max_deliver": 1}),
    ({}, {"ack_wait": SHORT, "backoff": [SHORT, LONG]}), ({"backoff": [LONG]}, {"backoff": [], "ack_wait": SHORT}),
    ({}, {"max_deliver": 1}), ({"max_deliver": 1}, {"max_deliver": 5, "ack_wait": SHORT}),
    ({}, {"max_ack_pending": 1}), ({"max_ack_pending": 2}, {"max_ack_pending": 4}),
    ({}, {"max_batch": 1}), ({}, {"max_bytes": 10}), ({}, {"max_expires": SECOND // 100}), ({}, {"max_waiting": 5}),
    ({}, {"filter_subject": "@.a"}), ({"filter_subject": "@.a"}, {"filter_subject": "@.b"}), ({"filter_subject": "@.a"}, {"filter_subject": ""}),
    ({}, {"filter_subjects": ["@.b", "@.c"]}), ({}, {"pause_until": "2100-01-01T00:00:00Z"}),
    ({}, PINNED), ({**PINNED, "priority_timeout": LONG}, {"priority_timeout": 2 * LONG}),
    ({}, {"mem_storage": True}), ({}, {"ack_policy": "all"}), ({}, {"deliver_policy": "new"}), ({}, {"replay_policy": "original"}),
]
OF_STREAMS = [
    ({}, {"description": "d"}), ({}, {"metadata": {"k": "v"}}), ({}, {"subjects": ["@.b"]}), ({}, {"compression": "s2"}),
    ({}, {"max_msgs": 1}), ({}, {"max_bytes": 100}), ({}, {"max_msgs_per_subject": 1}), ({}, {"max_msg_size": 1}),
    ({}, {"max_age": SHORT, "duplicate_window": SHORT}), ({"max_age": LONG}, {"max_age": 0}), ({}, {"duplicate_window": SHORT}),
    ({"max_msgs": 5}, {"discard": "new"}), ({}, {"discard": "new", "max_msgs": 1}),
    ({}, {"discard": "new", "discard_new_per_subject": True, "max_msgs_per_subject": 1}), ({}, {"max_consumers": 1}),
    ({}, {"retention": "interest"}), ({"retention": "interest"}, {"retention": "limits"}), ({}, {"retention": "workqueue"}),
    ({}, {"sealed": True}), ({}, {"deny_delete": True}), ({}, {"deny_purge": True}), ({}, {"allow_rollup_hdrs": True}),
    ({}, {"allow_direct": True}), ({}, {"allow_msg_ttl": True}), ({}, {"allow_atomic": True}), ({}, {"allow_batched": True}),
    ({}, {"allow_msg_schedules": True}), ({}, {"allow_msg_counter": True}), ({}, {"subject_delete_marker_ttl": LONG}),
    ({}, {"subject_transform": {"src": "@.*", "dest": "@.c"}}), ({}, {"republish": {"src": "@.*", "dest": "again.@.*"}}),
    ({}, {"consumer_limits": {"inactive_threshold": SHORT}}), ({}, {"consumer_limits": {"max_ack_pending": 1}}),
    ({}, {"consumer_limits": {"max_ack_pending": 5000}}), ({}, {"first_seq": 50}), ({}, {"storage": "memory"}),
    ({}, {"persist_mode": "async"}),
]


@contextlib.contextmanager
def started(binary):
    config = 'listen: "127.0.0.1:-1", jetstream { store_dir: "@DIR@" }'
    with ServerProcess(binary, config=config) as server, NatsClient(server.ready().port()) as client:
        yield client


def api(client, endpoint, body=None):
    return json.loads(client.request(f"$JS.API.{endpoint}", json.dumps(body) if body else "").data)


def put_consumer(client, stream, name, **config):
    config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": LONG, **config}
    return api(client, f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})


def is_gone(client, stream, name):
    return "error" in api(client, f"CONSUMER.INFO.{stream}.{name}")


def let_time_pass(client, span_ns):
    """On the server's own clock."""
    api(client, "STREAM.CREATE.CLOCK", {"name": "CLOCK", "storage": "memory"})
    check("error" not in put_consumer(client, "CLOCK", "c", inactive_threshold=span_ns))
    wait_until(lambda: is_gone(client, "CLOCK", "c"))


def code_of(answer):
    return answer.get("error", {}).get("err_code")


class Trial:
    """A stream with a consumer, of which one is updated."""

    def __init__(self, client, name, of_stream, row, has_work):
        self.client, self.name, self.of_stream = client, name, of_stream
        self.before, self.change = json.loads(json.dumps(row).replace("@", name))
        self.stream = {"name": name, "subjects": [f"{name}.*"], **(self.before if of_stream else {})}
        self.consumer = {} if of_stream else self.before
        check("error" not in api(client, f"STREAM.CREATE.{name}", self.stream), row)
        check("error" not in put_consumer(client, name, "c", **self.consumer), row)
        if has_work:
            for number, token in enumerate("ababa"):
                self.publish(token, number)
            self.pull(2)

    def publish(self, token, number):
        answer = self.client.request(f"{self.name}.{token}", "job", header_block([(b"Nats-Msg-Id", b"%d" % number)]))
        ack = json.loads(answer.data or "{}")
        return answer.status, code_of(ack), ack.get("seq"), ack.get("duplicate")

    def pull(self, count):
        """The sequence, number of deliveries and payload of each message, or a status."""
        if "deliver_subject" in self.consumer:
            return None
        got = []
        group = {"group": "g"} if "priority_groups" in self.consumer else {}
        # After the first one, the order would depend on the time.
        for _ in range(1 if group or self.consumer.get("ack_wait") == SHORT else count):
            info = api(self.client, f"CONSUMER.INFO.{self.name}.c")
            if info.get("paused") or info["num_ack_pending"] >= info["config"]["max_ack_pending"]:
                return [*got, "it would wait"]
            request = json.dumps({"batch": 1, "no_wait": True, **group})
            inbox = self.client.new_inbox()
            self.client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{self.name}.c", request, reply=inbox)
            message = self.client.next()
            got.append(message.reply.split(b".")[4:6] + [message.data] if message.reply else None)
            if not message.reply:
                break
        return got

    def update(self):
        if self.of_stream:
            answer = api(self.client, f"STREAM.UPDATE.{self.name}", {**self.stream, **self.change})
        else:
            answer = put_consumer(self.client, self.name, "c", **{**self.consumer, **self.change})
            self.consumer = answer.get("config", self.consumer)
        return code_of(answer), {key: answer.get("config", {}).get(key) for key in self.change if key != "metadata"}

    def state(self):
        stream = api(self.client, f"STREAM.INFO.{self.name}")["state"]
        info = api(self.client, f"CONSUMER.INFO.{self.name}.c")
        return ([stream[key] for key in ("messages", "first_seq", "last_seq", "consumer_count")], code_of(info),
                [info.get(key) for key in ("num_pending", "num_ack_pending", "paused")])

    def goes_on(self):
        pulled = None if is_gone(self.client, self.name, "c") else self.pull(4)
        return pulled, self.publish("a", 0), self.publish("b", 9)


def compare(of_stream, rows):
    if len(SERVERS) < 2:
        raise Skipped("it needs nats-server 2.15")
    cases = list(itertools.product(rows, (False, True)))
    with started(SERVERS[0]) as ours, started(SERVERS[1]) as theirs:
        pairs = [[Trial(client, f"S{number}", of_stream, *case) for client in (ours, theirs)] for number, case in enumerate(cases)]
        seen = [[[trial.update()] for trial in pair] for pair in pairs]
        # nats-server adds up to a second to a threshold.
        let_time_pass(theirs, 4 * SHORT)
        any(all(one.state() == other.state() for one, other in pairs) for _ in attempts())
        for pair, lists in zip(pairs, seen, strict=True):
            for trial, found in zip(pair, lists, strict=True):
                found += [trial.state(), trial.goes_on()]
    differences = [f"{case}\n  {one}\n  {other}" for case, (one, other) in zip(cases, seen, strict=True) if one != other]
    check(not differences, "\n".join(differences))


def test_a_new_threshold_counts_from_the_update():
    kinds = {"added": {}, "shortened": {"inactive_threshold": LONG}, "push": {"deliver_subject": "deliveries"}}
    for binary in SERVERS:
        with started(binary) as client:
            for name, config in kinds.items():
                api(client, f"STREAM.CREATE.{name}", {"name": name, "retention": "interest"})
                put_consumer(client, name, "c", **config)
                client.request(name, "job")
            let_time_pass(client, 3 * SHORT)
            began = time.monotonic()
            for name, config in kinds.items():
                equal(code_of(put_consumer(client, name, "c", **{**config, "inactive_threshold": SECOND})), None)
            left = set(kinds)
            for _ in attempts():
                gone = {name for name in left if is_gone(client, name, "c")}
                # A slow machine only makes this span longer.
                check(not gone or time.monotonic() - began >= 1, binary, gone)
                if not (left := left - gone):
                    break
            equal(left, set())


tap([("a new threshold counts from the update", test_a_new_threshold_counts_from_the_update),
     ("each setting of a consumer", lambda: compare(False, OF_CONSUMERS)),
     ("each setting of a stream", lambda: compare(True, OF_STREAMS))], at_once=3)
