#!/usr/bin/env python3
"""Holds an fsync open, and checks which API requests are answered meanwhile, and what the replies reveal.

    held_fsync_test.py PIPIT SYNC_GATE
"""
import json
import signal
import sys
import time
from contextlib import suppress
from functools import partial

from tests.jetstream.api import held_disk
from tests.jetstream.api.held_disk import create, request
from tests.support.jetstream_client import api, ask_api
from tests.support.server_process import check, equal, tap, wait_until

rig = partial(held_disk.rig, *sys.argv[1:3])
NO_CONSUMER, TOO_MANY_CONSUMERS, NO_MESSAGE, NOT_UNIQUE = 10014, 10026, 10037, 10100
LAST_ACKS_WAIT_S = 2
ONE_ACCOUNT = "accounts { A { jetstream: enabled, users: [{user: a, password: p}] } }\nno_auth_user: a\n"


def code(reply):
    return reply.get("error", {}).get("err_code")


def start_unanswered(it, *requests):
    """Sends each request on a connection of its own, and checks that none is answered."""
    clients = [it.connect() for _ in requests]
    for client, each in zip(clients, requests, strict=True):
        client.start(each)
    it.expect_silence(*clients)
    return clients


def replies(clients):
    return [json.loads(client.next().data) for client in clients]


def reads_wait_for_an_earlier_publish(fails=False):
    with rig() as it:
        it.stream("S")
        it.client.run(create("c"), ("S.old", "x"))
        with it.held("S"):
            waiting = start_unanswered(
                it, request("STREAM.INFO.S"), request("STREAM.CREATE.S", name="S", subjects=["S.>"]),
                request("STREAM.LIST", subject="S.>"), request("CONSUMER.INFO.S.c"), request("CONSUMER.LIST.S"),
                request("STREAM.MSG.GET.S", last_by_subj="S.held"), request("INFO"))
            it.client.run(request("STREAM.MSG.GET.S", last_by_subj="S.old"), request("STREAM.INFO.OTHER"),
                          request("CONSUMER.NAMES.S"))
            it.disk.set_failing(fails)
        info, created, streams, consumer, consumers, message, account = replies(waiting)
        it.disk.set_failing(False)
        count = 1 if fails else 2
        equal([each["state"]["last_seq"] for each in (info, created, *streams["streams"])], [count] * 3)
        equal([each["num_pending"] for each in (consumer, *consumers["consumers"])], [count] * 2)
        equal(account["storage"], info["state"]["bytes"])
        equal(code(message), NO_MESSAGE if fails else None)


def reads_do_not_reveal_a_failed_publish():
    reads_wait_for_an_earlier_publish(fails=True)


def a_pull_gets_a_message_until_its_removal_commits():
    for limit in {"max_msgs": 3}, {"max_bytes": 120}, {"max_msgs_per_subject": 3}:
        with rig() as it:
            it.stream("S", **limit)
            it.client.run(create("c"), *(("S.held", data) for data in ("1111", "2222", "3333")))
            with it.held("S"):
                for data in b"1111", b"2222", b"3333":
                    it.client.start(request("CONSUMER.MSG.NEXT.S.c", batch=1))
                    equal(it.client.next().data, data)
            equal(api(it.client, "STREAM.INFO.S")["state"]["first_seq"], 2)


def a_new_consumer_is_invisible_until_its_commit():
    with rig() as it:
        it.stream("S", max_consumers=2)
        it.client.run(("S.a", "job"))
        it.client.subscribe("$JS.EVENT.ADVISORY.CONSUMER.>")
        pushed = it.connect()
        pushed.subscribe("to")
        with it.held():
            pushed.start(create("push", deliver_subject="to"))
            waiting = start_unanswered(it, create("c"), create("c"), request("CONSUMER.INFO.S.c"), create("third"),
                                       request("CONSUMER.NAMES.S"), request("STREAM.INFO.S"), request("INFO"))
            (puller,) = start_unanswered(it, request("CONSUMER.MSG.NEXT.S.c", batch=1))
            it.expect_silence(it.client, pushed)
        equal([code(each) for each in replies(waiting)], [None, None, None, TOO_MANY_CONSUMERS, None, None, None])
        equal(replies([pushed])[0]["name"], "push")
        equal([pushed.next().data, puller.next().data], [b"job"] * 2)
        equal({each["consumer"] for each in replies([it.client] * 2)}, {"push", "c"})


def not_found_waits_for_the_deletion():
    with rig() as it:
        it.stream("S")
        it.client.run(create("c"), ("S.a", "x"), ("S.b", "x"))
        it.client.subscribe("$JS.EVENT.ADVISORY.CONSUMER.>")
        deletions = (request("CONSUMER.DELETE.S.c"), request("STREAM.MSG.DELETE.S", seq=2),
                     request("STREAM.PURGE.S", filter="S.a"))
        with it.held():
            first, second = start_unanswered(it, *deletions), start_unanswered(it, *deletions)
            it.expect_silence(it.client)
        check(all(each["success"] for each in replies(first)))
        consumer, message, purge = replies(second)
        equal((code(consumer), "error" in message, purge["purged"]), (NO_CONSUMER, True, 0))


def a_failed_fsync_fails_the_writes():
    with rig() as it:
        it.stream("S")
        it.client.run(create("kept"), create("changed"), ("S.a", "x"), ("S.b", "x"))
        update = create("changed", description="new")
        with it.held():
            waiting = start_unanswered(it, create("new"), update, request("CONSUMER.DELETE.S.kept"),
                                       request("STREAM.MSG.DELETE.S", seq=1), request("STREAM.PURGE.S"))
            it.disk.set_failing(True)
        check(all("error" in each for each in replies(waiting)))
        it.disk.set_failing(False)
        equal(api(it.client, "CONSUMER.NAMES.S")["consumers"], ["changed", "kept"])
        equal(api(it.client, "STREAM.INFO.S")["state"]["messages"], 2)
        wait_until(lambda: b"error" not in it.client.request("OTHER.a").data)
        with it.held():
            repeated = start_unanswered(it, update)
        equal(code(replies(repeated)[0]), None)


def recover(it):
    it.disk.set_failing(False)
    wait_until(lambda: b"error" not in it.client.request("OTHER.a").data)


def update_stream(**config):
    return request("STREAM.UPDATE.S", name="S", subjects=["S.>"], **config)


def an_unchanged_stream_update_waits_only_for_its_stream():
    for config in {}, {"metadata": {"app": "a"}, "max_msgs_per_subject": 5, "sources": [{"name": "IDLE"}]}:
        with rig() as it:
            it.stream("IDLE")
            it.stream("S", **config)
            listener = it.connect()
            listener.subscribe("$JS.EVENT.ADVISORY.STREAM.UPDATED.S")
            listener.flush()
            with it.held():
                it.client.run(update_stream(**config))
            equal(replies([listener])[0]["action"], "modify")
            it.client.run(update_stream(max_msgs=5, **config))
            with it.held("S"):
                waiting = start_unanswered(it, update_stream(max_msgs=5, **config))
            equal(replies(waiting)[0]["state"]["messages"], 1)


def a_stream_update_after_a_failed_one_takes_effect():
    """The second update either repeats the failed one, or confirms the old configuration."""
    for max_msgs, left in (1, 1), (-1, 3):
        with rig() as it:
            it.stream("S")
            it.client.run(*[("S.a", "x")] * 3)
            it.disk.set_failing(True)
            check("error" in it.client.replies(it.client.start(update_stream(max_msgs=1)))[0])
            recover(it)
            with it.disk.holding():
                inboxes = it.client.start(update_stream(max_msgs=max_msgs))
                it.disk.wait_held()
            it.client.succeed(inboxes)
            it.server.process.kill()
            it.server.end()
            it.server.launch()
            it.server.ready()
            info = api(it.connect(), "STREAM.INFO.S")
            equal((info["config"]["max_msgs"], info["state"]["messages"]), (max_msgs, left))


def a_failed_update_has_no_effect():
    with rig() as it:
        it.stream("S", retention="interest")
        it.client.run(create("c", filter_subject="S.old"), create("neighbour", filter_subject="S.new"))
        it.client.run(("S.new", "new"), *[("S.old", "old")] * 10)
        before = api(it.client, "CONSUMER.INFO.S.c")["config"]
        with it.held():
            waiting = start_unanswered(it, create("c", filter_subject="S.new"))
            (puller,) = start_unanswered(it, request("CONSUMER.MSG.NEXT.S.c", batch=1))
            it.disk.set_failing(True)
        check(code(replies(waiting)[0]))
        equal(puller.next().data, b"old")
        check(code(ask_api(it.client, "CONSUMER.PAUSE.S.c", pause_until="2200-01-01T00:00:00Z")))
        recover(it)
        for _ in range(2):
            client = it.connect()
            equal(api(client, "CONSUMER.INFO.S.c")["config"], before)
            equal(api(client, "STREAM.INFO.S")["state"]["messages"], 11)
            it.server.stop(signal.SIGKILL)
            it.server.launch()
            it.server.ready()


def a_failed_update_leaves_no_overlap_in_a_work_queue():
    with rig() as it:
        it.stream("S", retention="workqueue")
        it.client.run(create("c", filter_subject="S.a"))
        with it.held():
            waiting = start_unanswered(it, create("c", filter_subject="S.b"))
            waiting += start_unanswered(it, create("d", filter_subject="S.a", mem_storage=True))
            it.disk.set_failing(True)
        check(all(map(code, replies(waiting))))
        recover(it)
        equal(api(it.client, "CONSUMER.NAMES.S")["consumers"], ["c"])


def heartbeats_continue_during_an_update():
    with rig() as it:
        it.stream("S")
        pushed, puller = it.connect(), it.connect()
        pushed.subscribe("to")
        pushed.flush()
        push = {"deliver_subject": "to", "idle_heartbeat": 10**8}
        it.client.run(create("push", **push), create("pull"))
        puller.start(request("CONSUMER.MSG.NEXT.S.pull", batch=1, expires=10**12, idle_heartbeat=10**8))
        puller.next()
        with it.held():
            start_unanswered(it, create("push", description="new", **push), create("pull", description="new"))
            for client in (pushed, puller):
                client.flush()
                client.kept.clear()
                equal([client.next().status for _ in range(3)], [b"100 Idle Heartbeat"] * 3)


def acks_during_a_filter_update_release_their_messages():
    with rig() as it:
        it.stream("S", retention="interest")
        it.client.run(create("c"))
        it.client.run(("S.kept", "x"), ("S.old", "x"), ("S.kept", "x"))
        it.client.start(request("CONSUMER.MSG.NEXT.S.c", batch=1))
        first = it.client.next()
        with it.held():
            waiting = start_unanswered(it, create("c", filter_subject="S.kept"))
            confirmation = it.client.start((first.reply, ""), ("S.old", "x"))
        equal(code(replies(waiting)[0]), None)
        it.client.succeed(confirmation)
        equal(api(it.client, "STREAM.INFO.S")["state"]["messages"], 1)


def a_sweep_outlasts_a_failing_disk(release):
    with rig() as it:
        it.stream("S", retention="interest")
        # A change of a consumer in memory writes nothing, so the fsync that fails is that of its backlog.
        it.client.run(create("c", mem_storage=True), create("neighbour", filter_subject="S.kept", mem_storage=True))
        it.client.run(*[("S.old", "x"), ("S.kept", "x")] * 10)
        with it.disk.holding():
            waiting = it.client.start(release, create("new", mem_storage=True))
            it.disk.wait_held()
            it.disk.set_failing(True)
        refused = it.client.replies(waiting)
        refused += it.client.replies(it.client.start(create("neighbour", mem_storage=True)))
        for reply in refused:
            check("backlog" in reply.get("error", {}).get("description", ""), reply)
        recover(it)
        equal(json.loads(it.client.run(create("new"))[0].data)["num_pending"], 10)
        equal(api(it.client, "STREAM.INFO.S")["state"]["messages"], 10)


def a_connection_keeps_its_order():
    with rig() as it:
        it.stream("S", retention="workqueue")
        get = request("STREAM.MSG.GET.S", seq=1)
        steps = [(get, None), (request("STREAM.NAMES"), None), (request("STREAM.MSG.DELETE.S", seq=1), None),
                 (get, NO_MESSAGE), (create("a", filter_subject="S.x"), None),
                 (create("b", filter_subject="S.x"), NOT_UNIQUE), (request("CONSUMER.INFO.S.a"), None),
                 (request("CONSUMER.DELETE.S.a"), None), (create("b", filter_subject="S.x"), None),
                 (request("CONSUMER.INFO.S.a"), NO_CONSUMER), (request("STREAM.DELETE.S"), None)]
        with it.held("S"):
            inboxes = it.client.start(*(step for step, _ in steps))
            it.expect_silence(it.client)
        for inbox, (_, error) in zip(inboxes, steps, strict=True):
            answer = it.client.next()
            equal((answer.subject, code(json.loads(answer.data))), (inbox, error))


def a_stream_is_replaced_under_parked_requests():
    with rig() as it:
        it.stream("S", retention="interest")
        it.client.run(create("c"))
        it.client.run(("S.a", "x"))
        with it.disk.holding():
            waiting = start_unanswered(it, create("new"), request("CONSUMER.DELETE.S.c"), request("STREAM.PURGE.S"))
            inboxes = it.client.start(request("STREAM.DELETE.S"), request("STREAM.CREATE.S", name="S"), create("c"))
        it.client.succeed(inboxes)
        replies(waiting)
        equal(api(it.client, "CONSUMER.NAMES.S")["consumers"], ["c"])


def waiting_accounts_occupy_no_threads():
    names = [f"u{n}" for n in range(12)]  # the pool has eight threads
    accounts = "".join(f"{name} {{ jetstream: enabled, users: [{{user: {name}, password: p}}] }}\n" for name in names)
    with rig(more=f"accounts {{ {accounts} }}\nno_auth_user: u0\n") as it:
        clients = [it.connect(**{"user": name, "pass": "p"}) for name in names[1:]]
        for client in clients:
            api(client, "STREAM.CREATE.S", name="S")
        with it.held():
            api(clients[0], "INFO")  # the held write belongs to another account
            asked = {client: client.start(create("c")) for client in clients}
        for client, inboxes in asked.items():
            client.succeed(inboxes)


def parked_requests_count_in_the_queue_limit():
    with rig(jetstream="request_queue_limit: 5") as it:
        info = request("STREAM.INFO.OTHER")
        with it.disk.holding():
            it.other.start(("OTHER.a", "x"))
            parked = start_unanswered(it, *[info] * 4)
            it.connect().start(*[info] * 3)
            it.server.wait_log("API queue limit reached")
        equal([each["state"]["messages"] for each in replies(parked)], [1] * 4)
        equal(code(ask_api(it.client, "INFO")), None)


def a_stop_confirms_no_parked_request_and_finishes_its_write():
    with rig() as it:
        with it.disk.holding():
            waiting = start_unanswered(it, create("c", "OTHER"), request("CONSUMER.INFO.OTHER.c"))
            it.server.send(signal.SIGINT)
            for client in waiting:
                with suppress(ConnectionError):
                    check(b'"error"' in client.next().data)
                client.close()
        equal(it.server.end()[0], 0)
        it.server.launch()
        it.server.ready()
        api(it.connect(), "CONSUMER.INFO.OTHER.c")


def disable_jetstream(it):
    """Returns when the API no longer answers."""
    it.server.config.write_text(it.server.config.read_text().replace("jetstream: enabled,", ""))
    it.server.send(signal.SIGHUP)
    wait_until(lambda: b"OTHER" not in it.other.request("$JS.API.STREAM.NAMES").data)


def acknowledges_before_losing_jetstream() -> bool:
    """False: acknowledgements are missing, but the server's wait for the disk may have expired."""
    with rig(more=ONE_ACCOUNT) as it:
        it.client.run(create("c", "OTHER"))
        (pull,) = it.other.start(request("CONSUMER.MSG.NEXT.OTHER.c", batch=1))
        with it.disk.holding():
            publishes = it.client.start(*[("OTHER.early", "x")] * 3)
            began = time.monotonic()
            disable_jetstream(it)
            equal(it.other.answer(pull).status, b"409 Server Shutdown")
            equal(it.other.request("OTHER.late").status, b"503")
        it.server.wait_log("Reloaded server configuration")
        it.client.flush()
        if len(it.client.kept) < len(publishes) and time.monotonic() - began >= LAST_ACKS_WAIT_S:
            return False
        equal([each["seq"] for each in it.client.replies(publishes)], [1, 2, 3])
        return True


def an_account_acknowledges_publishes_before_it_loses_jetstream():
    check(any(acknowledges_before_losing_jetstream() for _ in range(10)), "no attempt was acknowledged")


def an_account_loses_jetstream_although_the_disk_hangs():
    with rig(more=ONE_ACCOUNT) as it, it.disk.holding():
        it.client.start(("OTHER.early", "x"))
        disable_jetstream(it)
        it.server.wait_log("Reloaded server configuration")
        it.client.flush()
        equal(list(it.client.kept), [])


def an_account_answers_parked_requests_before_it_loses_jetstream():
    with rig(more=ONE_ACCOUNT) as it:
        with it.disk.holding():
            waiting = start_unanswered(it, create("c", "OTHER"), request("CONSUMER.INFO.OTHER.c"))
            disable_jetstream(it)
        equal([each["name"] for each in replies(waiting)], ["c", "c"])


tap([(case.__name__.replace("_", " "), case) for case in (
    reads_wait_for_an_earlier_publish, reads_do_not_reveal_a_failed_publish,
    a_pull_gets_a_message_until_its_removal_commits,
    a_new_consumer_is_invisible_until_its_commit, not_found_waits_for_the_deletion, a_failed_fsync_fails_the_writes,
    a_connection_keeps_its_order, a_stream_is_replaced_under_parked_requests, waiting_accounts_occupy_no_threads,
    parked_requests_count_in_the_queue_limit, a_stop_confirms_no_parked_request_and_finishes_its_write,
    an_account_acknowledges_publishes_before_it_loses_jetstream, an_account_loses_jetstream_although_the_disk_hangs,
    an_account_answers_parked_requests_before_it_loses_jetstream, a_failed_update_has_no_effect,
    a_failed_update_leaves_no_overlap_in_a_work_queue, heartbeats_continue_during_an_update,
    an_unchanged_stream_update_waits_only_for_its_stream, a_stream_update_after_a_failed_one_takes_effect,
    acks_during_a_filter_update_release_their_messages)] +
    [(f"the sweep of {name} outlasts a failing disk", partial(a_sweep_outlasts_a_failing_disk, release))
     for name, release in (("a deletion", request("CONSUMER.DELETE.S.c")),
                           ("a reset", request("CONSUMER.RESET.S.c", seq=21)),
                           ("a new filter", create("c", mem_storage=True, filter_subject="S.none")))])
