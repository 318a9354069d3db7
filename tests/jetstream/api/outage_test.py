#!/usr/bin/env python3
"""Job queues while streams are full and an operator changes them, as a client sees them. jobs_outage_test.cc mixes such
events at random.

    outage_test.py PIPIT [CASE...]
"""
import json
import signal
import sys
from functools import partial

from tests.jetstream.api.backup_test import take_backup
from tests.jetstream.api.jobs_test import (
    CONFIG,
    DELAYS,
    KEYS,
    SECOND_NS,
    Worker,
    headers_of,
    names,
    restart,
    restore,
)
from tests.support.server_process import (
    ServerProcess,
    check,
    equal,
    genuine_server,
    tap,
    wait_until,
)

FULL = {"max_msgs": 1, "discard": "new"}


def figures(client, *keys):
    info = client.state()
    return [info["pipit"].get(key, info.get(key)) for key in keys]


def reason(server, kind):
    def found():
        return [each for each in server.json("/overviewz")["reasons"] if each["kind"] == kind]
    wait_until(found)
    return found()[0]


def nothing_is_due(client):
    """Before a consumer lets a request expire, it looks for jobs that are due."""
    client.publish("$JS.API.CONSUMER.MSG.NEXT.Q.c", json.dumps({"expires": SECOND_NS // 50}), reply=client.new_inbox())
    equal(client.next().status, b"408 Request Timeout")


def terminate(client, count):
    client.end(client.fetch(count, wait=True), "+TERM")
    wait_until(lambda: figures(client, "num_ack_pending") == [0])


def drain(client, count):
    """Replays and acknowledges until so many jobs are done."""
    done = []

    def is_drained():
        client.replay()
        if jobs := client.fetch(1000):
            client.end(jobs)
            done.extend(names(jobs))
        return len(done) >= count
    wait_until(is_drained)
    client.await_counts(Q=0, D=0)
    return sorted(done)


def terminated_jobs_outlive_their_receiver(server, client):
    client.queue()
    client.receiver(storage="memory")
    server.wait_log(r'"D" cannot store the dead letters of "Q": it is in memory')
    check("in memory" in reason(server, "dead_letters_refused")["more"])
    client.consumer()
    wait_until(lambda: "in memory, and the jobs are on the disk. 0 jobs wait" in reason(server, "dead_letters_refused")["more"])
    client = restart(server, signal.SIGTERM)  # which removes D
    client.fill(*"abcd")
    jobs = client.fetch()
    client.end(jobs[:1], "+TERM first")
    client.receiver(**FULL)
    client.await_counts(D=1, Q=3)
    client.end(jobs[1:2], "+TERM second")
    check("sequence 2 of Q" in reason(server, "dead_letters_refused")["todo"])
    client.api("STREAM.DELETE.D")
    server.wait_log(r'has lost its dead-letter stream "D"; 1 failed')
    client = restart(server)
    client.end(jobs[2:3], "+TERM third")
    equal(figures(client, "given_up", "dying", "num_ack_pending", "num_redelivered"), [2, 0, 1, 0])
    wait_until(lambda: "sequences 2 and 3 of Q. Then delete them" in reason(server, "gave_up")["todo"])
    client.receiver(storage="memory")
    client.receiver("", "UPDATE", storage="memory")
    client.end(jobs[3:], "+TERM")  # the queue has no receiver any more, so this deletes the job
    client.await_counts(Q=2)
    client.api("STREAM.DELETE.D")
    client = restart(server)
    client.receiver()
    client.await_counts(D=2, Q=0)
    equal([client.letter(seq)[1]["Pipit-Dead-Text"] for seq in (1, 2)], ["second", "third"])


def dying_jobs_block_nothing_and_keep_their_reasons(server, client):
    count, batch = 3000, 500
    client.queue()
    client.consumer(max_deliver=1, max_ack_pending=batch, metadata={KEYS: "2"})
    client.receiver(**FULL)
    client.request("D", "")
    client.fill(*(str(n % batch) for n in range(count)), "0")
    for first in range(0, count, batch):
        for job in client.fetch(batch, wait=True):
            client.publish(job.reply, "-NAK" if first == 2 * batch else f"+TERM from {first}")
    wait_until(lambda: figures(client, "dying") == [count])
    memory = server.json("/varz")["memory"]["held_by"]["consumers"]
    check(memory < 300_000, memory)
    client.end(client.fetch(1, wait=True))
    client = restart(server)
    client.api("STREAM.MSG.DELETE.Q", {"seq": 2000})
    wait_until(lambda: figures(client, "dying", "num_ack_pending", "given_up", "active_keys") == [count - 1, count - 1, 0, 0])
    equal(client.state()["ack_floor"]["stream_seq"], 0)
    client.receiver("Q", "UPDATE")
    client.await_counts(D=count, Q=0)
    for seq in range(2, count, 100):
        headers = client.letter(seq)[1]
        first = (int(headers["Pipit-Dead-Sequence"]) - 1) // batch * batch
        equal((headers["Pipit-Dead-Reason"], headers["Pipit-Dead-Deliveries"], headers.get("Pipit-Dead-Text")),
              ("max_deliver", "1", None) if first == 2 * batch else ("terminated", "1", f"from {first}"))


def a_backup_keeps_terminated_jobs_that_wait(_, client):
    client.queue()
    client.consumer()
    client.receiver()
    client.api("STREAM.DELETE.D")
    client.fill(*"abc")
    jobs = client.fetch()
    client.end(jobs[1:2], "+TERM")
    client.end(jobs[::2])
    client.await_counts(Q=1)
    restore(client, take_backup(client, "Q"))
    equal(names(client.fetch(1, wait=True)), ["b"])


def a_reset_does_not_skip_jobs_that_wait_for_a_receiver(_, client):
    client.queue()
    client.consumer()
    client.receiver()
    client.api("STREAM.DELETE.D")
    client.fill(*"abc")
    jobs = client.fetch()
    client.end(jobs[1:2], "+TERM")
    client.end(jobs[::2])
    equal(client.api("CONSUMER.RESET.Q.c")["ack_floor"]["stream_seq"], 1)
    equal(names(client.fetch(1, wait=True)), ["b"])


def a_store_that_failed_jobs_have_filled_drains(_, client):
    client.queue()
    client.consumer()
    client.receiver()
    count = 0
    while b"error" not in client.request("q.a", "x" * 50_000).data:
        count += 1
    client.end(client.fetch(count), "+TERM")
    equal(len(drain(client, count)), count)


def a_new_letter_replaces_its_old_one_and_no_other(_, client):
    for storage in ("file", "memory"):
        for limit in ({"max_msgs": 4}, {"max_msgs_per_subject": 4}, {"max_msgs": 4, "discard": "new"}, {"max_bytes": None},
                      {"max_msgs_per_subject": 4, "discard": "new", "discard_new_per_subject": True}):
            client.queue(storage=storage)
            client.consumer()
            client.receiver(storage=storage)
            client.fill(*"aaaa")
            terminate(client, 4)
            if is_tight := "max_bytes" in limit:
                limit["max_bytes"] = client.api("STREAM.INFO.D")["state"]["bytes"]
            check("error" not in client.receiver("Q", "UPDATE", storage=storage, **limit))
            client.replay(from_seq=3)
            client.end(client.fetch(2), "+TERM once more")
            wait_until(lambda: figures(client, "replaying") == [0])
            kept = [client.letter(seq)[1]["Pipit-Dead-Sequence"] for seq in ((1, 2, 3, 4) if is_tight else (1, 2, 5, 6))]
            equal((kept, client.count("D")), (["1", "2", "3", "4"], 4))
            for stream in "QD":
                client.api(f"STREAM.DELETE.{stream}")


def replays_share_nothing_with_new_jobs_of_their_sequences(server, client):
    client.receiver()
    for life in ("first", "second"):
        client.queue()
        client.consumer()
        client.fill(life, life)
        terminate(client, 2)
        client.api("STREAM.DELETE.Q")
    client.queue()
    client.consumer()
    client.fill("present")
    [present] = client.fetch()
    equal(client.replay(), (4, 0, 0))
    replays = client.fetch()
    equal([(job.data, job.reply.split(b".")[5]) for job in replays], [(b"first", b"1"), (b"first", b"2"), (b"second", b"1"), (b"second", b"2")])
    client.fill("future")
    [future] = client.fetch()
    client = restart(server, signal.SIGTERM)
    client.request("D", "no letter")
    equal(client.api("PIPIT.REPLAY.D.Q.c", {"seqs": [1, 2, 5, 6]})["skipped_because"],
          {"already_replaying": 2, "not_of_this_consumer": 1, "no_such_letter": 1})
    client.end([present, replays[1]])
    client.await_counts(D=4, Q=1)
    wait_until(lambda: figures(client, "replaying") == [3])  # the consumer learns later that the letter is deleted
    client.end([replays[1]])  # once more, when that replay has ended
    client.subscribe("$JS.EVENT.ADVISORY.CONSUMER.MSG_NAKED.>")
    client.publish(replays[2].reply, "-NAK")
    equal(json.loads(client.next().data)["stream_seq"], 1)
    equal(figures(client, "num_ack_pending", "replaying"), [4, 3])
    [again] = client.fetch(1, wait=True)
    client.end([again], "+TERM")
    client.end([replays[0], replays[3], future])
    client.await_counts(D=2, Q=0)
    equal((client.letter(6)[0], client.letter(6)[1]["Pipit-Dead-Sequence"]), ("q.second", "1"))


def a_job_near_max_payload_is_replayed_over_a_link(server, client):
    remote = (f'listen: "127.0.0.1:-1"\nmax_payload: 4096\n'
              f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{server.port("leafnode connections")}" }}] }}\n')
    client.queue()
    client.consumer()
    client.receiver()
    for binary in filter(None, (sys.argv[1], genuine_server())):
        with ServerProcess(binary, config=remote) as leaf, Worker(leaf.ready().port()) as far:
            far.prefix = "$JS.hub.API."
            wait_until(lambda far=far: not far.request(far.prefix + "INFO").status)
            client.request("q.a", "x" * 4096)
            terminate(client, 1)
            far.replay()
            jobs = far.fetch(1, wait=True)
            equal(names(jobs), ["x" * 4096])
            far.end(jobs)
            client.await_counts(D=0, Q=0)


def a_job_is_replayed_to_a_hub_with_a_lower_max_payload(_, __):
    for binary in filter(None, (sys.argv[1], genuine_server())):
        with ServerProcess(binary, config='listen: "127.0.0.1:-1"\nmax_payload: 4096\nleafnodes { listen: "127.0.0.1:-1" }\n') as hub:
            remote = f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{hub.ready().port("leafnode connections")}" }}] }}\n'
            with ServerProcess(sys.argv[1], config=CONFIG.replace("domain: hub", "domain: edge") + remote) as edge, Worker(hub.port()) as far:
                client = Worker(edge.ready().port())
                client.queue()
                client.consumer()
                client.receiver()
                far.prefix = "$JS.edge.API."
                wait_until(lambda far=far: not far.request(far.prefix + "INFO").status)
                client.request("q.a", "x" * 4096)
                client.fill("small")
                terminate(client, 2)
                far.replay()
                jobs = far.fetch(2, wait=True)
                equal((names(jobs), headers_of(jobs[1].headers)["Pipit-Dead-Sequence"]), (["x" * 4096, "small"], "2"))
                far.end(jobs)
                client.await_counts(D=0, Q=0)


def letters_of_a_former_receiver_can_be_replayed(server, client):
    client.queue()
    client.consumer()
    client.receiver()
    client.fill("a", "b")
    terminate(client, 2)
    client.replay(seqs=[1])
    client.receiver("Q.c", name="E")
    server.wait_log(r'"c" of stream "Q" now sends its dead letters to "E", and no longer to "D"')
    equal(client.replay(), (1, 1, 0))
    client = restart(server)
    first, second = client.fetch()
    client.end([first])
    client.end([second], "+TERM")
    client.await_counts(D=0, E=1)
    equal((client.replay("E.Q.c"), headers_of(client.fetch()[0].headers)["Pipit-Dead-Sequence"]), ((1, 0, 0), "2"))


def failed_replays_of_a_former_receiver_leave_room_for_others(_, client):
    count = 10_000  # as many as a consumer takes
    client.queue(storage="memory")
    client.consumer(max_ack_pending=-1)
    client.receiver(storage="memory")
    client.fill(*["a"] * count)
    terminate(client, count)
    client.receiver("Q.c", name="E", storage="memory", **FULL)
    client.fill("b")
    terminate(client, 1)
    client.replay()
    client.end(client.fetch(count, wait=True), "+TERM")
    equal(client.replay("E.Q.c"), (1, 0, 0))
    client.end(client.fetch(), "+TERM")  # its new letter needs no room, so it must not wait behind the others
    wait_until(lambda: figures(client, "replaying") == [count])  # an earlier request could choose the old letter
    equal(client.replay("E.Q.c"), (1, 0, 0))
    client.end(client.fetch())
    client.await_counts(D=count - 1, E=1)


def a_job_in_work_keeps_its_key_without_its_message(server, client):
    client.queue()
    client.consumer(metadata={KEYS: "2"})
    client.fill("a.0", "b.0", "c.0", "d.0", "a.1", "b.1", "c.1", "d.1")
    a, b, c, _ = client.fetch()
    client.end([c], "-NAK 1h")
    client.api("STREAM.MSG.DELETE.Q", {"seq": 2})
    client.api("STREAM.PURGE.Q", {"seq": 5})
    equal(names(client.fetch(1, wait=True)), ["c.1"])  # no worker has c.0
    client = restart(server, signal.SIGTERM)
    client.end([a], "+WPI")
    nothing_is_due(client)
    for job, word, following in ((a, "+ACK", "a.1"), (b, "-NAK", "b.1")):
        client.end([job], word)
        equal(names(client.fetch(1, wait=True)), [following])
    client.api("CONSUMER.RESET.Q.c", {"seq": 8})
    equal(names(client.fetch()), ["d.1"])
    client.consumer(ack_wait=SECOND_NS // 2, metadata={KEYS: "2"})
    client.fill("d.2")
    client.api("STREAM.MSG.DELETE.Q", {"seq": 8})
    equal(names(client.fetch(1, wait=True)), ["d.2"])


def an_update_leaves_running_delays(server, client):
    hour = 3600 * SECOND_NS
    client.queue()
    client.consumer(ack_wait=2 * hour, metadata={DELAYS: "1h"})
    client.fill("long", "short")
    long, short = client.fetch()
    client.end([long], "-NAK")
    client = restart(server)
    client.consumer(ack_wait=hour // 2, metadata={DELAYS: "1ms"})
    nothing_is_due(client)
    client.end([short], "-NAK 500ms")
    client.consumer(ack_wait=3 * hour, metadata={DELAYS: "1ms"})
    equal(names(client.fetch(1, wait=True)), ["short"])


def keys_at_the_end_of_their_subjects_share_a_scan(server, client):
    """Each key holds more jobs than it knows the sequences of."""
    keys, count = 12, 12 * 140
    for storage in ("memory", "file"):
        client.queue(retention="limits", storage=storage)
        client.consumer(metadata={KEYS: "3"})
        client.fill(*(f"{n}.{n % keys}" for n in range(count)), f"{count}.0")
        jobs, done = client.fetch(), []
        client.api("STREAM.PURGE.Q", {"filter": "q.500.*"})
        client.api("STREAM.PURGE.Q", {"filter": "q.*.5"})
        wait_until(lambda client=client: figures(client, "held") == [count - 140 - keys + 1])
        while jobs:
            done += names(jobs)
            client.end(jobs)
            if storage == "file" and len(done) < 2 * keys:
                client = restart(server)
            jobs = client.fetch()
        for key in set(range(keys)) - {5}:
            equal([each for each in done if each.endswith(f".{key}")], [f"{n}.{key}" for n in range(key, count + 1, keys) if n != 500])
        client.api("STREAM.DELETE.Q")


def run(case, config=CONFIG):
    with ServerProcess(sys.argv[1], config=config) as server:
        case(server, Worker(server.ready().port()))


CASES = [(terminated_jobs_outlive_their_receiver,), (dying_jobs_block_nothing_and_keep_their_reasons,),
         (a_backup_keeps_terminated_jobs_that_wait,), (a_reset_does_not_skip_jobs_that_wait_for_a_receiver,),
         (a_store_that_failed_jobs_have_filled_drains, CONFIG.replace("domain: hub", "max_file_store: 1MB")),
         (a_new_letter_replaces_its_old_one_and_no_other,), (replays_share_nothing_with_new_jobs_of_their_sequences,),
         (a_job_near_max_payload_is_replayed_over_a_link, CONFIG + 'max_payload: 4096\nleafnodes { listen: "127.0.0.1:-1" }\n'),
         (a_job_is_replayed_to_a_hub_with_a_lower_max_payload,),
         (letters_of_a_former_receiver_can_be_replayed,), (failed_replays_of_a_former_receiver_leave_room_for_others,),
         (a_job_in_work_keeps_its_key_without_its_message,),
         (an_update_leaves_running_delays,),
         (keys_at_the_end_of_their_subjects_share_a_scan,)]

if __name__ == "__main__":
    tap([(case.__name__, partial(run, case, *more)) for case, *more in CASES if case.__name__ in (sys.argv[2:] or [case.__name__])],
        at_once=3)
