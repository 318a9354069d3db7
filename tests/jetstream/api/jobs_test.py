#!/usr/bin/env python3
"""Job queues as a client sees them: delayed retries, dead letters with replay, and order by key; with restarts, accounts,
permissions, a leaf link, backups and memory_limit. jobs_model_test.cc has the crashes.

    jobs_test.py PIPIT [CASE...]
"""
import base64
import json
import re
import signal
import socket
import sys
import threading
from functools import partial

from tests.jetstream.api.backup_test import restore_backup, take_backup
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, check, equal, genuine_server, tap, wait_until

CONFIG = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\nreactors: 2\njetstream { store_dir: "@DIR@/js", domain: hub }\n'
SECOND_NS = 10**9
DELAYS, KEYS, LETTERS = "pipit.nak_delays", "pipit.parallel_keys", "pipit.dead_letters_of"
ADVISORIES = "$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.>"


def headers_of(block):
    return dict(line.split(": ", 1) for line in block.decode().split("\r\n")[1:] if line)


def names(jobs):
    return [job.data.decode() for job in jobs]


class Worker(NatsClient):
    """The queue is Q with the consumer c, and its receiver is D. Their names put them on different reactors."""
    prefix = "$JS.API."

    def ask(self, what, body=None):
        return json.loads(self.request(self.prefix + what, "" if body is None else json.dumps(body)).data)

    def api(self, what, body=None):
        answer = self.ask(what, body)
        check("error" not in answer, what, answer)
        return answer

    def refusal(self, what, body=None):
        error = self.ask(what, body)["error"]
        return error["err_code"], error["description"]

    def queue(self, **config):
        self.api("STREAM.CREATE.Q", {"name": "Q", "subjects": ["q.>"], "retention": "workqueue", **config})

    def receiver(self, of="Q", verb="CREATE", name="D", **config):
        return self.ask(f"STREAM.{verb}.{name}", {"name": name, "metadata": {LETTERS: of} if of else {}, **config})

    def consumer(self, name="c", **config):
        config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": 3600 * SECOND_NS, **config}
        return self.ask(f"CONSUMER.CREATE.Q.{name}", {"stream_name": "Q", "config": config})

    def state(self, name="c"):
        return self.api(f"CONSUMER.INFO.Q.{name}")

    def fill(self, *keys):
        """The payload of each job is its subject after "q."."""
        self.send(b"".join(self.frame("q." + key, key) for key in keys[:-1]))
        check(b"error" not in self.request("q." + keys[-1], keys[-1]).data)

    def fetch(self, most=100, name="c", wait=False):
        inbox, jobs = self.new_inbox(), []
        self.publish(f"{self.prefix}CONSUMER.MSG.NEXT.Q.{name}", json.dumps({"batch": most, "no_wait": not wait}), reply=inbox)
        while len(jobs) < most and not (job := self.next()).status:
            jobs.append(job)
        return jobs

    def end(self, jobs, word="+ACK"):
        for job in jobs[:-1]:
            self.publish(job.reply, word)
        self.request(jobs[-1].reply, word)

    def count(self, stream):
        return self.api(f"STREAM.INFO.{stream}")["state"]["messages"]

    def await_counts(self, **wanted):
        wait_until(lambda: all(self.count(stream) == count for stream, count in wanted.items()))

    def letter(self, seq):
        message = self.api("STREAM.MSG.GET.D", {"seq": seq})["message"]
        return message["subject"], headers_of(base64.b64decode(message.get("hdrs", "")))

    def replay(self, path="D.Q.c", **body):
        answer = self.api(f"PIPIT.REPLAY.{path}", body)
        return answer["replayed"], answer["skipped"], answer["next_seq"]


def restart(server, how=signal.SIGKILL):
    server.stop(how)
    server.launch()
    return Worker(server.ready().port())


def stored_advisories_survive_kills_and_stops(server, client):
    batch, stops = 200, [signal.SIGKILL, signal.SIGTERM, signal.SIGKILL, signal.SIGKILL]
    client.queue()
    client.api("STREAM.CREATE.D", {"name": "D", "subjects": [ADVISORIES]})
    client.consumer(max_deliver=1, ack_wait=SECOND_NS // 10)
    client.fill(*["a"] * batch * len(stops))
    for how in stops:
        client.subscribe(ADVISORIES)
        client.publish("$JS.API.CONSUMER.MSG.NEXT.Q.c", str(batch), reply=client.new_inbox())
        while not client.next().subject.startswith(b"$JS.EVENT"):
            pass
        client = restart(server, how)
        wait_until(lambda client=client: client.state()["num_ack_pending"] == 0)
    client.fetch(batch * len(stops))  # a kill may have taken the notes of deliveries
    wait_until(lambda: client.state()["num_ack_pending"] == 0)
    stored = (client.api("STREAM.MSG.GET.D", {"seq": seq + 1})["message"]["data"] for seq in range(client.count("D")))
    equal({json.loads(base64.b64decode(each))["stream_seq"] for each in stored}, set(range(1, batch * len(stops) + 1)))


def given_up_jobs_stay_visible_and_die_when_a_receiver_appears(server, client):
    client.queue()
    client.consumer(max_deliver=1)
    client.fill(*["a"] * 600)
    client.end(client.fetch(600), "-NAK")
    equal(client.fetch(), [])
    client.api("STREAM.MSG.DELETE.Q", {"seq": 1})
    client = restart(server, signal.SIGTERM)
    check("pipit" not in client.state())
    wait_until(lambda: [each["given_up"] for each in server.json("/overviewz")["consumers"]] == [599])
    check("gave_up" in [each["kind"] for each in server.json("/overviewz")["reasons"]])
    check(re.search(r"^pipit_consumer_given_up\{.*\} 599$", server.get("/metrics")[2], re.MULTILINE))
    client.receiver()
    client.await_counts(D=599, Q=0)
    equal(client.letter(599)[1]["Pipit-Dead-Deliveries"], "1")


def bad_values_are_refused_by_the_name_of_their_key(server, client):
    client.queue(retention="limits", metadata={"pipit.copy.complete": "true", "pipit.origin.created": "1", "pipit.to": ""})
    server.wait_log(r'"Q" ignores metadata "pipit.to"')  # and not those of a front's copy
    for key, values in {DELAYS: ["", "1s,", "soon", "-1s", "25h", ",".join(["1s"] * 33)],
                        KEYS: ["", "0", "2,2", "3,2", "subject,1", "x", "99999999999", ",".join(map(str, range(1, 18)))]}.items():
        for config in [*({"metadata": {key: value}} for value in values), {"metadata": {key: "0s" if key == DELAYS else "1"}, "ack_policy": "all"}]:
            error = client.consumer(**config)["error"]
            check(error["err_code"] == 10012 and key in error["description"], config, error)
    check("error" not in client.consumer(metadata={DELAYS: " 0 , 24h", KEYS: "1 , 3", "pipit.nack_delay": "1s"}))
    server.wait_log(r'ignores metadata "pipit.nack_delay": the key is unknown; the closest one is pipit.nak_delays')
    check("error" not in client.receiver("Q , LATER.c") and "error" not in client.receiver("D", name="E"))
    for of, config in [("a b", {}), ("A.b.c", {}), ("A,", {}), ("$MQTT_msgs", {}), ("F", {}), ("Q", {}),
                       (",".join(f"S{n}" for n in range(65)), {}), ("A", {"retention": "interest"}),
                       ("A", {"mirror": {"name": "Q"}}), ("A", {"allow_msg_counter": True})]:
        error = client.receiver(of, name="F", **config)["error"]
        check(error["err_code"] == 10052 and LETTERS in error["description"], of, error)
    check("cycle" in client.receiver("E.c", name="LATER")["error"]["description"])
    check("cycle" in client.receiver("Q,E", "UPDATE")["error"]["description"])
    for path, body, code in [("X.Q.c", {}, 10059), ("D.X.c", {}, 10059), ("D.Q.x", {}, 10014), ("E.Q.c", {}, 10003),
                             ("D.Q.c", {"seq": 1}, 10003), ("D.Q.c", {"seqs": [0]}, 10003), ("D.Q.c", {"filter": "a..b"}, 10003),
                             ("D.Q.c", {"seqs": [1], "to_seq": 2}, 10003), ("D.Q.c", {"from_seq": 2, "to_seq": 1}, 10003)]:
        equal(client.refusal(f"PIPIT.REPLAY.{path}", body)[0], code)


def a_plain_nak_waits_by_its_delivery(server, client):
    client.queue()
    client.consumer(max_deliver=5, metadata={DELAYS: "0,1h"})
    client.fill("a")
    client.end(client.fetch(), "-NAK")
    jobs = client.fetch(1, wait=True)
    for _ in range(2):  # the last delay repeats
        client.end(jobs, "-NAK")
        client = restart(server)
        # Before a consumer lets a request expire, it looks for jobs that are due.
        client.publish("$JS.API.CONSUMER.MSG.NEXT.Q.c", json.dumps({"expires": SECOND_NS // 1000}), reply=client.new_inbox())
        equal(client.next().status, b"408 Request Timeout")
        client.end(jobs, '-NAK {"delay":1}')
        jobs = client.fetch(1, wait=True)
    client.end(jobs, '-NAK {"unseen":true}')
    client.end(client.fetch(1, wait=True), "-NAK 1ns")
    client.end(client.fetch(1, wait=True), "-NAK")
    wait_until(lambda: client.state()["pipit"]["given_up"] == 1)


def a_letter_has_its_job_and_says_whence_and_why(server, client):
    client.queue()
    client.consumer(max_deliver=2)
    client.receiver(subjects=["d"], max_msg_size=100, republish={"src": "q.>", "dest": "dead.>"},
                    sources=[{"name": "LATER"}])
    sent = [(b"Customer", b"7"), (b"Nats-Msg-Id", b"one"), (b"Nats-Expected-Stream", b"Q"), (b"Pipit-Dead-Text", b"forged")]
    client.request("q.a", "x" * 200, header_block(sent))
    client.fill("b")
    stored_at = client.api("STREAM.MSG.GET.Q", {"seq": 1})["message"]["time"]
    first, second = client.fetch()
    with NatsClient(server.port()) as listener:
        listener.subscribe("dead.>")
        listener.flush()
        client.end([first], "-NAK")
        client.end(client.fetch(), "-NAK")
        equal(listener.next().data, b"x" * 200)
    client.end([second], "+TERM no\r\nway: " + "é" * 200)
    client.await_counts(D=2, Q=0)
    subject, headers = client.letter(1)
    check(re.fullmatch(r"\d+\.\d+\.\d+\.\d+", headers.pop("Pipit-Dead-Id")))
    equal((subject, headers), ("q.a", {
        "Customer": "7", "Pipit-Dead-Stream": "Q", "Pipit-Dead-Consumer": "c", "Pipit-Dead-Sequence": "1", "Pipit-Dead-Time": stored_at,
        "Pipit-Dead-Deliveries": "2", "Pipit-Dead-Reason": "max_deliver", "Pipit-Dead-Msg-Id": "one"}))
    equal([client.letter(2)[1][f"Pipit-Dead-{name}"] for name in ("Reason", "Text")], ["terminated", "no  way: " + "é" * 123])
    metrics = server.get("/metrics")[2]
    equal(re.findall(r'^pipit_consumer_dead_letters_total\{.*reason="(\w+)"\} (\d+)', metrics, re.MULTILINE),
          [("max_deliver", "1"), ("terminated", "1")])
    forged = header_block([(b"Pipit-Dead-Stream", b"Q"), (b"Own", b"1")])
    client.request("d", "", forged)
    equal(client.letter(3), ("d", {"Own": "1"}))
    client.api("STREAM.CREATE.LATER", {"name": "LATER"})
    client.request("LATER", "", b"NATS/1.0\r\nOwn: 1\nPipit-Dead-Stream: Q\r\npipit-dead-text: x\r\n\r\n")
    client.await_counts(D=4)
    equal(sorted(client.letter(4)[1]), ["Nats-Stream-Source", "Own"])


def a_replay_reaches_its_consumer_alone(server, client):
    client.queue(retention="limits")
    client.receiver("Q")
    client.receiver("Q.other", name="E")
    client.fill("a", "b", "c")
    for name in ("c", "other"):
        client.consumer(name, max_deliver=2)
        client.end(before := client.fetch(name=name), "+TERM")
    client.await_counts(D=3, E=3, Q=3)
    equal([client.replay(seqs=[]), client.replay(seqs=[2, 9]), client.replay(filter="q.b"), client.replay(from_seq=3, to_seq=3)],
          [(0, 0, 0), (1, 1, 0), (0, 1, 0), (1, 0, 0)])
    client = restart(server)
    equal((client.state()["num_pending"], client.state()["pipit"]["replaying"], client.fetch(name="other")), (2, 2, []))
    jobs = client.fetch()
    equal([job.reply.split(b".")[4:6] for job in jobs], [[b"1", b"2"], [b"1", b"3"]])
    equal(client.state()["ack_floor"]["stream_seq"], 3)
    client.publish(before[1].reply.replace(b".other.", b".c."), "+ACK")  # of a delivery before its death
    client.api("STREAM.PURGE.Q")
    client = restart(server, signal.SIGTERM)
    equal((client.fetch(), client.state()["num_ack_pending"]), ([], 2))
    client.end(jobs[:1])
    client.end(jobs[1:], "-NAK")
    client.end(client.fetch(), "-NAK")
    wait_until(lambda: client.state()["pipit"]["replaying"] == 0)
    equal([client.count("D"), *(client.letter(4)[1][f"Pipit-Dead-{name}"] for name in ("Sequence", "Reason"))], [2, "3", "max_deliver"])
    client.receiver("Q", "UPDATE", deny_delete=True)
    client.replay(seqs=[1])
    client.end(client.fetch())
    wait_until(lambda: client.state()["pipit"]["replaying"] == 0)
    equal((client.count("D"), client.replay()), (2, (2, 0, 0)))
    client.api("STREAM.DELETE.Q")
    client.queue()
    client.consumer()
    equal(client.replay(), (2, 0, 0))


def a_receiver_that_refuses_loses_nothing(_, client):
    client.queue()
    client.consumer(max_deliver=1, max_ack_pending=3)
    client.receiver(max_msgs=1, discard="new")
    client.fill(*"abcde")
    client.end(client.fetch(3), "+TERM")
    wait_until(lambda: "maximum messages" in client.state()["pipit"].get("refusal", ""))
    client.end(client.fetch(1, wait=True), "-NAK")
    equal((client.state()["pipit"]["dying"], client.count("Q")), (3, 4))
    client.api("STREAM.PURGE.D")
    client.await_counts(D=1, Q=3)
    client.replay()
    client.receiver("", "UPDATE", max_msgs=1, discard="new")  # with room, it could take a retry during the update
    equal((names(client.fetch()), client.count("Q"), client.state()["pipit"]["given_up"]), (["e"], 3, 2))
    client.receiver(name="M", storage="memory")
    wait_until(lambda: "in memory" in client.state()["pipit"].get("refusal", ""))


def letters_outlive_the_deletion_or_reset_of_their_consumer(_, client):
    count = 1500  # several orders
    client.queue(retention="limits")
    client.receiver()
    client.consumer(max_ack_pending=-1)
    for done, (request, body) in enumerate([("RESET", {"seq": count + 1}), ("DELETE", None)], 1):
        client.fill(*["a"] * count)
        client.end(client.fetch(count), "+TERM")
        client.api(f"CONSUMER.{request}.Q.c", body)
        client.await_counts(D=done * count)


def a_letter_that_looks_like_the_deletion_of_a_key_stays(_, client):
    client.queue()
    client.consumer()
    client.receiver(max_msgs=1, discard="new")
    client.request("q.a", "", header_block([(b"KV-Operation", b"DEL")]))
    client.end(client.fetch(), "+TERM")
    client.await_counts(D=1, Q=0)
    client.replay()
    client.end(client.fetch(), "+TERM")
    wait_until(lambda: client.state()["pipit"]["replaying"] == 0)
    # A marker beyond the limits would go after a second, before the timer of this request on the same reactor.
    client.api("CONSUMER.CREATE.D", {"stream_name": "D", "config": {"name": "idle", "filter_subject": "none"}})
    client.request("$JS.API.CONSUMER.MSG.NEXT.D.idle", json.dumps({"expires": SECOND_NS * 11 // 10}))
    equal(client.count("D"), 1)


def restore(client, backup):
    client.api(f"STREAM.DELETE.{backup.config['name']}")
    answer = restore_backup(client, backup.config, backup.data)
    check("error" not in answer, answer)


def letters_and_replays_survive_restores(_, client):
    client.queue()
    client.consumer()
    client.receiver(max_msg_size=50)
    client.fill("a")
    earlier = take_backup(client, "Q")
    client.fill("b")
    client.end(client.fetch(), "+TERM")
    client.await_counts(D=2, Q=0)
    restore(client, take_backup(client, "D"))
    restore(client, earlier)
    answer = client.api("PIPIT.REPLAY.D.Q.c", {})
    equal((answer["replayed"], answer["skipped_because"]), (1, {"job_still_queued": 1}))
    client.fill("c")  # it gets the sequence of "b"
    jobs = client.fetch()
    equal(names(jobs), ["b", "a", "c"])
    client.end(jobs[1:])
    client.await_counts(D=2, Q=0)
    equal(client.replay(), (1, 1, 0))
    equal(names(client.fetch()), ["a"])


def a_new_consumer_keeps_its_replays_over_a_restart(server, client):
    client.queue()
    client.consumer()
    client.receiver()
    client.fill(*"abc")
    client.end(client.fetch()[1:], "+TERM")
    client.await_counts(D=2, Q=1)
    client.api("CONSUMER.DELETE.Q.c")
    client.consumer()
    client.replay()
    first, second = client.fetch(2)  # these lie behind all that it has delivered
    client.end([first], "-NAK")
    client.fetch(1)
    client.end([second], '-NAK {"unseen":true}')
    client = restart(server)
    equal((client.state()["pipit"]["replaying"], names(client.fetch(1, wait=True))), (2, ["c"]))


def a_consumer_takes_ten_thousand_replays(_, client):
    count = 10_002
    client.queue(storage="memory")
    client.consumer(max_ack_pending=-1)
    client.receiver(storage="memory")
    client.fill(*["a"] * count)
    client.end(client.fetch(count), "+TERM")
    client.await_counts(D=count)
    equal([client.replay(), client.replay(from_seq=10_001)], [(10_000, 0, 10_001), (0, 0, 10_001)])


def jobs_of_a_key_come_one_at_a_time(server, client):
    client.queue()
    client.receiver()
    client.consumer(metadata={KEYS: "2"})
    client.fill(*(f"a.{n}" for n in range(70)), "b.0", "b.1", "c")
    first = client.fetch()
    equal(names(first), ["a.0", "b.0", "c"])
    client.end(first[2:])
    client = restart(server)
    wait_until(lambda: client.state()["pipit"]["active_keys"] == 2)
    info = client.state()
    equal((client.fetch(), info["num_pending"], info["pipit"]["held"], info["ack_floor"]["stream_seq"]), ([], 70, 70, 0))
    for change in ({}, {"metadata": {KEYS: "3"}}, {"metadata": {KEYS: "2"}, "filter_subject": "q.a.*"}):
        error = client.consumer(**change)["error"]
        check(error["err_code"] == 10012 and KEYS in error["description"], error)
    client.end(first[:1], "+TERM")
    client.end(first[1:2], "-NAK")
    client.await_counts(D=1, Q=71)
    jobs = client.fetch()
    equal(names(jobs), ["b.0", "a.1"])
    client.replay()
    client.api("STREAM.MSG.DELETE.Q", {"seq": 4})
    client.api("STREAM.PURGE.Q", {"filter": "q.b.*"})
    wait_until(lambda: client.state()["pipit"]["held"] == 67)
    jobs = jobs[1:]
    for number in (0, 2, *range(4, 70)):
        equal(client.fetch(), [])
        client.end(jobs)
        jobs = client.fetch(1, wait=True)
        equal(names(jobs), [f"a.{number}"])
    client.end(jobs)
    client.await_counts(D=0, Q=0)
    check("error" not in client.consumer())


def keys_work_with_push_consumers_updates_and_resets(_, client):
    client.queue(retention="interest")
    client.consumer(deliver_subject="to")
    client.subscribe("to")
    client.fill("a", "a")
    earlier = [client.next(), client.next()]
    client.consumer(deliver_subject="to", metadata={KEYS: "subject"})
    client.fill("a", "b")
    equal(names([client.next()]), ["b"])
    client.end(earlier[:1])
    equal(client.state()["pipit"]["held"], 1)
    client.end(earlier[1:])
    equal(names([client.next()]), ["a"])
    client.fill("a")
    client.await_counts(Q=3)
    client.api("CONSUMER.RESET.Q.c", {"seq": 4})
    equal(names([client.next(), client.next()]), ["b", "a"])


def a_backup_skips_no_held_job(_, client):
    client.queue()
    client.consumer(metadata={KEYS: "2"})
    client.fill("a.0", "b.0", "a.1", "c.0", "d.0")
    client.end(client.fetch()[:3])
    client.await_counts(Q=2)
    backup = take_backup(client, "Q")
    client.api("STREAM.DELETE.Q")
    check("error" not in restore_backup(client, backup.config, backup.data))
    equal(names(client.fetch()), ["a.1", "d.0"])


def a_restored_consumer_keeps_its_floor_below_a_pending_job(_, client):
    client.queue(retention="limits")
    client.consumer(metadata={KEYS: "2"})
    client.fill("a.0", "a.1", "b.0")
    first, other = client.fetch()
    client.end([first])
    equal(names(client.fetch()), ["a.1"])
    backup = take_backup(client, "Q")
    client.api("STREAM.DELETE.Q")
    check("error" not in restore_backup(client, backup.config, backup.data))
    client.end([other])
    equal(client.api("CONSUMER.RESET.Q.c")["ack_floor"]["stream_seq"], 1)


def limits_take_the_front_of_a_backlog(server, client):
    client.queue(retention="limits", max_msgs=200)
    client.consumer(metadata={KEYS: "2"})
    client.fill(*(f"a.{n}" for n in range(200)))
    jobs = client.fetch()
    equal(names(jobs), ["a.0"])
    for first in (70, 140):
        client.fill(*(f"a.{n}" for n in range(first + 130, first + 200)))
        wait_until(lambda: client.state()["num_ack_pending"] == 0)
        equal(client.fetch(), [])
        client.end(jobs)
        jobs = client.fetch()
        equal(names(jobs), [f"a.{first}"])
        wait_until(lambda: client.state()["pipit"]["held"] == 199)
    client = restart(server, signal.SIGTERM)
    for number in range(141, 340):
        client.end(jobs)
        jobs = client.fetch()
        equal(names(jobs), [f"a.{number}"])


def keys_work_with_pauses_pins_and_max_bytes(_, client):
    def pull(**wishes):
        client.publish("$JS.API.CONSUMER.MSG.NEXT.Q.c", json.dumps({"batch": 1, "group": "g", **wishes}), reply=client.new_inbox())
    client.queue()
    client.consumer(metadata={KEYS: "2"}, priority_policy="pinned_client", priority_groups=["g"], priority_timeout=3600 * SECOND_NS)
    client.fill("a.0", "a.1", "b.0")
    pull(batch=2)
    jobs = [client.next(), client.next()]
    pin = headers_of(jobs[0].headers)["Nats-Pin-Id"]
    client.end(jobs)
    pull(id=pin, max_bytes=1)
    check(client.next().status.startswith(b"409"))
    client.api("CONSUMER.PAUSE.Q.c", {"pause_until": "2200-01-01T00:00:00Z"})
    pull(id=pin)
    equal((client.state()["pipit"]["held"], client.state()["num_waiting"]), (1, 1))
    client.api("CONSUMER.PAUSE.Q.c", {})
    equal(names([*jobs, client.next()]), ["a.0", "b.0", "a.1"])


ACCOUNTS = """accounts {
  A { jetstream: enabled, users: [{ user: a, password: x }
    { user: narrow, password: x, permissions { publish: ["$JS.API.PIPIT.REPLAY.D.Q.other"] } }
    { user: page, password: x, permissions { publish: [">"], reply: ["_INBOX.>"] } }] }
  B { jetstream: enabled, users: [{ user: b, password: x }] }
}
"""


def accounts_and_permissions_apply(server, _):
    a, b, narrow, page = (Worker(server.port(), user=user, **{"pass": "x"}) for user in ("a", "b", "narrow", "page"))
    for each in (b, a):
        each.queue()
        each.consumer()
        check("error" not in each.receiver())
    a.fill("a")
    a.end(a.fetch(), "+TERM")
    a.await_counts(D=1, Q=0)
    equal((b.count("D"), b.replay()), (0, (0, 0, 0)))
    narrow.publish("$JS.API.PIPIT.REPLAY.D.Q.c", "{}", reply=narrow.new_inbox())
    server.wait_log(r"Publish Violation.*PIPIT\.REPLAY\.D\.Q\.c")
    slow = {"stream_name": "D", "config": {"ack_policy": "explicit", "metadata": {DELAYS: "2h"}}}
    for answer in (page.ask("PIPIT.REPLAY.D.Q.c", {}), page.receiver("Q.c", name="E"), page.ask("CONSUMER.CREATE.D", slow)):
        equal(answer["error"]["code"], 403)
    equal(a.state()["pipit"]["replaying"], 0)


def workers_and_replays_come_over_a_leaf_link(server, client):
    remote = f'listen: "127.0.0.1:-1"\nleafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{server.port("leafnode connections")}" }}] }}\n'
    client.queue()
    client.consumer(metadata={KEYS: "2"})
    client.receiver()
    for binary in filter(None, (sys.argv[1], genuine_server())):
        with ServerProcess(binary, config=remote) as leaf, Worker(leaf.ready().port()) as far:
            far.prefix = "$JS.hub.API."
            wait_until(lambda far=far: not far.request(far.prefix + "INFO").status)
            client.fill("a.0", "a.1")
            far.end(far.fetch(), "+TERM")
            jobs = far.fetch(1, wait=True)
            client.await_counts(D=1)  # the key was free before the letter was stored
            equal((names(jobs), far.replay()), (["a.1"], (1, 0, 0)))
            far.end(jobs)
            jobs = far.fetch(1, wait=True)
            equal((names(jobs), headers_of(jobs[0].headers)["Pipit-Dead-Reason"]), (["a.0"], "terminated"))
            far.end(jobs)
            client.await_counts(D=0, Q=0)


def memory_limit_bounds_the_keys_and_not_the_backlog(server, client):
    def memory():
        return server.json("/varz")["memory"]["held_by"]["consumers"]
    client.queue()
    client.consumer(max_ack_pending=-1, metadata={KEYS: "2"})
    client.fill(*["stuck"] * 10_000, "free")
    equal(names(client.fetch()), ["stuck", "free"])
    check(memory() < 32 << 10, memory())
    keys = 25_000
    client.fill(*map(str, range(keys)))
    with Worker(server.port()) as greedy:
        greedy.publish("$JS.API.CONSUMER.MSG.NEXT.Q.c", str(keys), reply=greedy.new_inbox())
        reader = threading.Thread(target=lambda: all(iter(partial(greedy.socket.recv, 1 << 16), b"")))
        reader.start()
        server.wait_log(r'memory_limit.*consumer "c" of stream "Q"')
        check(1000 < client.state()["pipit"]["active_keys"] < keys)
        greedy.socket.shutdown(socket.SHUT_RDWR)
        reader.join()


def run(case, more=""):
    with ServerProcess(sys.argv[1], config=CONFIG + more) as server:
        case(server, None if more == ACCOUNTS else Worker(server.ready().port()))


CASES = [(stored_advisories_survive_kills_and_stops,), (given_up_jobs_stay_visible_and_die_when_a_receiver_appears,),
         (bad_values_are_refused_by_the_name_of_their_key,), (a_plain_nak_waits_by_its_delivery,),
         (a_letter_has_its_job_and_says_whence_and_why,), (a_replay_reaches_its_consumer_alone,),
         (a_receiver_that_refuses_loses_nothing,), (a_consumer_takes_ten_thousand_replays,), (jobs_of_a_key_come_one_at_a_time,),
         (letters_outlive_the_deletion_or_reset_of_their_consumer,), (letters_and_replays_survive_restores,),
         (a_new_consumer_keeps_its_replays_over_a_restart,), (a_letter_that_looks_like_the_deletion_of_a_key_stays,),
         (keys_work_with_push_consumers_updates_and_resets,), (a_backup_skips_no_held_job,),
         (a_restored_consumer_keeps_its_floor_below_a_pending_job,), (limits_take_the_front_of_a_backlog,),
         (keys_work_with_pauses_pins_and_max_bytes,),
         (accounts_and_permissions_apply, ACCOUNTS),
         (workers_and_replays_come_over_a_leaf_link, 'leafnodes { listen: "127.0.0.1:-1" }\n'),
         (memory_limit_bounds_the_keys_and_not_the_backlog, "memory_limit: 32MB\n")]

if __name__ == "__main__":
    if "--sanitized" in sys.argv:
        sys.argv.remove("--sanitized")
        CASES.pop()  # memory_limit counts the whole process, and a sanitizer alone takes more
    tap([(case.__name__, partial(run, case, *more)) for case, *more in CASES if case.__name__ in (sys.argv[2:] or [case.__name__])],
        at_once=3)
