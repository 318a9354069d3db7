#!/usr/bin/env python3
"""Proves that all fronts give the same history as their hub's streams have, and claim no more than they know.

    front_history_test.py PIPIT_SHORT_MINUTES [CASE...]
"""
import json
import shutil
import signal
import sys

from tests.leaf.joined import cases
from tests.rooms.history_test import Stored, headers_of, store, take
from tests.rooms.shared_secret import hs256_token
from tests.rooms.site import CLUSTER, GENUINE, HUB, LISTENERS, PIPIT, PIPIT_WITH_PAGES, Site, identity
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import Client, ServerProcess, await_link_interest, check, equal, tap, wait_until
from tests.websocket.http_clients import Events

BINARY = sys.argv[1]
END = 2**53 - 1


def older(client, before=END, subject="chat.a"):
    return json.loads(client.request(f"$PIPIT.BEFORE.{before}.1000.{subject}").data)


def await_last_before(client, before, seq):
    """Beyond the end of its copy a front asks the hub, and answers 503 if that takes two seconds."""
    wait_until(lambda: older(client, before).get("messages", [{"seq": 0}])[-1]["seq"] == seq)


def await_history(client, seqs, subject="chat.a"):
    wait_until(lambda: [each["seq"] for each in older(client, END, subject).get("messages", [{"seq": 0}])] == list(seqs))


def following(front, place, subject="chat.a"):
    page = front.page("ben")
    page.subscribe(f"$PIPIT.{place}.{subject}")
    page.flush()
    return page


def events(front, last_id=""):
    headers = {"Authorization": "Bearer " + hs256_token()} | ({"Last-Event-ID": last_id} if last_id else {})
    return Events(front, "/sub/chat.a?stream=CHAT", headers)


def copy_info(client, name="CHAT"):
    return json.loads(client.request("$JS.API.STREAM.INFO." + name).data)


def store_during_an_election(client, text):
    """A stream without a leader refuses a message, or does not answer. It stores the attempts once."""
    inbox = client.new_inbox()

    def is_acknowledged():
        client.publish("chat.a", text, header_block([(b"Nats-Msg-Id", text.encode())]), inbox)
        client.flush()
        return any(each.subject == inbox and each.data and "error" not in json.loads(each.data) for each in client.kept)

    wait_until(is_acknowledged)


def the_first_copy(site):
    store(site.backend, "chat.a", *range(1, 201))
    front = site.front(is_cut=True)
    front.skip_first_bans()
    with front.backend() as client:
        client.subscribe("$PIPIT.LAST.50.chat.a", wait=False)
        equal(older(client, 151)["error"]["code"], 503)
        wait_until(lambda: front.get("/healthz")[0] == 503)
        front.line.heal()
        equal(take(client, 50), [Stored(str(n), n, n - 1) for n in range(151, 201)])
    front.await_line()
    return front


def pages_move(site, first, second):
    ann = second.page("ann")
    if site.kind != PIPIT_WITH_PAGES:  # else `second` is the hub
        await_link_interest(second, "chat.*")
    equal(json.loads(ann.request("chat.a", "201", header_block([(b"Nats-Msg-Id", b"7")])).data)["seq"], 201)
    here, there = (headers_of(following(front, "AFTER.200").next()) for front in (first, second))
    equal(here, there)
    check(("Pipit-User", identity("ann")) in here and ("Nats-Msg-Id", "7") in here, here)

    # A page has seen more at the second front than the first one has.
    reader = events(second)
    first.line.freeze()
    store(ann, "chat.a", 202, 203)
    equal(reader.texts(2), ["202", "203"])
    page, resumed, lost = following(first, "AFTER.203"), events(first, reader.id), following(first, "AFTER.9999")
    equal(older(page, 203)["error"]["code"], 503)
    equal(older(page, 202)["messages"][-1]["seq"], 201)
    equal(older(page, END)["messages"][-1]["seq"], 201)
    equal(older(page, END - 1)["error"]["code"], 503)  # by this a page learns that its front has lost the hub
    lost.flush()
    equal(list(page.kept) + list(lost.kept), [])
    first.line.heal()
    equal(take(lost), [Stored("203", 203, 202, "reset")])
    store(ann, "chat.a", 204)
    equal(take(page), [Stored("204", 204, 203)])
    equal(resumed.texts(1), ["204"])
    await_last_before(page, 9999, 204)


def deletions(site, front):
    client = front.backend()
    check("not permitted" in client.request("$JS.API.STREAM.MSG.DELETE.CHAT", '{"seq":202}').data.decode())
    check("not permitted" in client.request("$JS.API.STREAM.PURGE.CHAT").data.decode())
    site.api("STREAM.PURGE.CHAT", seq=201)
    site.api("STREAM.MSG.DELETE.CHAT", seq=202)
    await_history(client, [201, 203, 204])
    # The last message is deleted before the front has seen it.
    front.line.cut()
    store(site.backend, "chat.a", 205, 206)
    for seq in (203, 206):
        site.api("STREAM.MSG.DELETE.CHAT", seq=seq)
    await_history(client, [201, 203, 204])
    front.line.heal()
    await_history(client, [201, 204, 205])
    wait_until(lambda: front.fronts()[""]["lag"] == 0)
    await_last_before(client, 207, 205)


def restarts(front):
    stream = older(front.backend())["stream"]
    front.line.cut()
    front.restart()
    equal(front.get("/healthz")[0], 200)
    await_history(front.backend(), [201, 204, 205])
    front.stop()
    shutil.rmtree(front.folder / "copies")
    front.launch()
    front.ready().skip_first_bans()
    equal(older(front.backend())["error"]["code"], 503)
    front.line.heal()
    front.await_line()
    answer = older(front.backend())
    equal((answer["stream"], [each["seq"] for each in answer["messages"]]), (stream, [201, 204, 205]))


def a_new_origin(site, front):
    page = following(front, "LAST.1")
    stream = dict(headers_of(page.next()))["Pipit-Stream"]
    site.api("STREAM.DELETE.CHAT")
    site.create_stream("CHAT", subjects=["chat.*"])
    store_during_an_election(site.backend, "new")
    fields = dict(headers_of(page.next()))
    equal((fields["Nats-Sequence"], fields["Pipit-Gap"]), ("1", "reset"))
    check(fields["Pipit-Stream"] != stream)


def a_whole_life(hub):
    with Site(BINARY, hub, minute_s=12) as site:
        first = the_first_copy(site)
        pages_move(site, first, site.hub if hub == PIPIT_WITH_PAGES else site.front())
        deletions(site, first)
        restarts(first)
        if hub == CLUSTER:
            page = following(first, "AFTER.205")
            site.api("STREAM.LEADER.STEPDOWN.CHAT")
            store_during_an_election(site.backend, "207")
            equal(take(page), [Stored("207", 207, 205)])
        a_new_origin(site, first)


def test_before_a_cluster():
    a_whole_life(CLUSTER)


def test_before_a_genuine_hub():
    a_whole_life(GENUINE)


def test_before_a_pipit():
    a_whole_life(PIPIT_WITH_PAGES)


def many_deletions(hub):
    """Their list is larger than max_payload."""
    with Site(BINARY, hub, hub_config=HUB + "max_payload: 8192") as site:
        store(site.backend, "chat.a", "first")
        store(site.backend, "chat.b", *range(3000))
        store(site.backend, "chat.a", *range(1500))
        front = site.front()
        site.api("STREAM.PURGE.CHAT", filter="chat.b")
        client = front.backend()
        wait_until(lambda: copy_info(client)["state"]["messages"] == 1501)
        for seq in (4400, 4501):
            site.api("STREAM.MSG.DELETE.CHAT", seq=seq)
        wait_until(lambda: copy_info(client)["state"]["messages"] == 1499)
        equal([each["seq"] for each in older(client)["messages"]][-101:], [4399, *range(4401, 4501)])
        equal(front.line.accepted, 1)


def test_many_deletions_at_a_genuine_hub():
    many_deletions(GENUINE)


def test_many_deletions_at_a_pipit():
    many_deletions(PIPIT)


def test_a_limit_for_subjects_hides_no_deletion():
    with Site(BINARY, PIPIT, hub_config=HUB + "max_payload: 8192", minute_s=12) as site:
        site.api("STREAM.UPDATE.CHAT", name="CHAT", subjects=["chat.*"], max_msgs_per_subject=3)
        store(site.backend, "chat.first", "first")
        store(site.backend, "chat.a", *range(2, 1004))
        front = site.front()
        await_history(front.backend(), [1001, 1002, 1003])
        # Both have three messages afterwards, and the list of deleted ones is too long.
        front.stop()
        site.api("STREAM.MSG.DELETE.CHAT", seq=1002)
        store(site.backend, "chat.a", 1004)
        front.launch()
        client = front.ready().backend()
        await_history(client, [1001, 1003, 1004])


def test_the_limits_of_the_hub():
    with Site(BINARY, PIPIT) as site:
        store(site.backend, "chat.a", *range(1, 7))
        front = site.front()
        client = front.backend()
        site.api("STREAM.UPDATE.CHAT", name="CHAT", subjects=["chat.*"], max_msgs=4)
        wait_until(lambda: copy_info(client)["config"]["max_msgs"] == 8)
        await_history(client, [3, 4, 5, 6])
        # The new message arrives before the deletion is known.
        front.line.freeze()
        site.api("STREAM.MSG.DELETE.CHAT", seq=5)
        store(site.backend, "chat.a", 7)
        front.line.heal()
        wait_until(lambda: [each["seq"] for each in older(client)["messages"]] == [3, 4, 6, 7])
        site.api("STREAM.UPDATE.CHAT", name="CHAT", subjects=["chat.*"], allow_rollup_hdrs=True)
        site.backend.request("chat.a", "8", header_block([(b"Nats-Rollup", b"sub")]))
        wait_until(lambda: copy_info(client).get("config", {}).get("allow_rollup_hdrs"))
        await_history(client, [8])


def test_the_choice_of_a_copy():
    # Real minutes, because a front forgets that a stream is missing as soon as its line seems stalled.
    with Site(BINARY, PIPIT, streams={"CHAT": "chat.*", "TEAM": "team.*", "OWN": "own.*"}, minute_s=60) as site:
        for subject in ("chat.a", "team.a", "team.a", "own.a"):
            store(site.backend, subject, "hello")
        front = site.front("history: [CHAT, TEAM, LATER]")
        client = front.backend()
        await_history(client, [1], "chat.a")
        await_history(client, [1, 2], "team.a")
        equal(older(client, END, "later.a")["error"]["code"], 404)
        front.wait_log('The hub has no stream "LATER"')
        front.line.cut()
        wait_until(lambda: older(client, END, "later.a")["error"]["code"] == 503)
        front.line.heal()
        wait_until(lambda: older(client, END, "later.a")["error"]["code"] == 404)
        page = following(front, "LAST.1", "later.a")
        site.create_stream("LATER", subjects=["later.*"])
        store(site.backend, "later.a", 1, 2)
        equal([each.seq for each in take(page, 2)], [1, 2])

        config = front.config.read_text().replace("CHAT, TEAM, LATER", "CHAT, OWN")
        front.config.write_text(config.replace('/copies"', '/copies", streams: [ { name: OWN, subjects: ["local.*"] } ]'))
        front.send(signal.SIGHUP)
        wait_until(lambda: json.loads(client.request("$JS.API.STREAM.NAMES").data)["streams"] == ["CHAT", "OWN"])
        wait_until(lambda: [copy["name"] for copy in front.fronts()[""]["copies"]] == ["CHAT"])
        equal(copy_info(client, "OWN")["config"]["subjects"], ["local.*"])


def test_what_cannot_be_copied():
    with Site(BINARY, PIPIT) as site:
        site.create_stream("JOBS", subjects=["jobs"], retention="workqueue")
        store(site.backend, "jobs", "a job")
        front = site.front("history: [CHAT, JOBS]", is_cut=True)
        front.skip_first_bans()
        client = front.backend()
        client.request("$JS.API.STREAM.CREATE.CHAT", '{"name":"CHAT","subjects":["local"]}')
        store(client, "local", "mine")
        front.line.heal()
        front.wait_log('"CHAT" does not follow the hub. The reason: this server has a stream of that name')
        front.wait_log('"JOBS" does not follow the hub. The reason: its retention')
        equal(front.get("/healthz")[0], 503)
        equal([copy_info(client)["state"]["messages"], site.api("STREAM.INFO.JOBS")["state"]["messages"]], [1, 1])


def test_lag_is_shown():
    with Site(BINARY, PIPIT) as site:
        first, second = site.front(), site.front()
        second.line.cut()
        second.stop()
        second.config.write_text(second.config.read_text().replace('/copies"', '/copies", max_file_store: 100KB'))
        second.line.heal()
        second.launch()
        second.ready().await_line()
        store(site.backend, "chat.a", *["x" * 30_000] * 10)
        wait_until(lambda: first.fronts().get("front2", {}).get("lag", 0) > 0 and first.fronts()[""]["lag"] == 0)

        def metrics_show_the_lag():  # it still grows if the hub was asked between two of the messages
            lag = second.fronts()[""]["lag"]
            return lag > 0 and any(line.startswith("pipit_front_lag_messages") and line.endswith(f" {lag}")
                                   for line in second.get("/metrics")[2].splitlines())

        wait_until(metrics_show_the_lag)
        wait_until(lambda: '\\"CHAT\\" is behind the hub' in second.get("/overviewz")[2])
        equal(older(second.backend(), 11)["error"]["code"], 503)
        wait_until(lambda: "the hub has new messages, and none can be copied" in second.get("/healthz?details=true")[2])
        equal(older(second.backend())["error"]["code"], 503)


def test_two_possible_mirrors_are_refused():
    mirrors = ", ".join(f'{{ name: {name}, mirror {{ name: {name}, external {{ api: "$JS.hub.API" }} }} }}' for name in "AB")
    config = LISTENERS + f'history: [A, B], jetstream {{ store_dir: "@DIR@/store", streams: [ {mirrors} ] }}'
    with ServerProcess(BINARY, config=config) as server, NatsClient(server.ready().port()) as client:
        check("more than one mirror" in older(client)["error"]["description"])
        page = Client(server.port(), protocol=0)
        page.send("SUB $PIPIT.LAST.5.chat.a 1")
        check("more than one mirror" in "".join(page.flush()))


if __name__ == "__main__":
    tap(cases(globals()), at_once=4)
