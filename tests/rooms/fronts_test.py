#!/usr/bin/env python3
"""Proves the base of rooms on several fronts: the configuration, heartbeats, senders and their ids, and that clients are kept
from what belongs to the fronts.

    fronts_test.py PIPIT_SHORT_MINUTES [CASE...]
"""
import base64
import json
import signal
import sys

from tests.leaf.joined import cases, meet
from tests.rooms.site import BACKEND, GENUINE, HUB, LISTENERS, PIPIT, PIPIT_WITH_PAGES, Site, identity
from tests.support.jetstream_client import await_stream
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import Client, ServerProcess, await_link_interest, check, equal, tap, wait_until

BINARY = sys.argv[1]
JETSTREAM = 'jetstream { store_dir: "@DIR@/store" }\n'


def send(client, message_id, expected="", subject="chat.a"):
    fields = [(b"Nats-Msg-Id", message_id.encode())] + [(b"Nats-Expected-Last-Msg-Id", expected.encode())] * bool(expected)
    return json.loads(client.request(subject, "hello", header_block(fields)).data)


def states(front):
    return {name: each["state"] for name, each in front.fronts().items() if name}


def test_faults_of_the_configuration():
    def remotes(*settings, own=""):
        listed = [f'{{ url: "nats://127.0.0.1:{port}", rooms: true, {more} }}' for port, more in enumerate(settings, 1)]
        return f"leafnodes {{ remotes: [ {', '.join(listed)} ], {own} }}"

    for config, fault in [
        (remotes(""), 'rooms needs jetstream in the account "$G"'),
        (JETSTREAM + "accounts { A { jetstream: true }, B {} }\n" + remotes("account: B"), 'jetstream in the account "B"'),
        (JETSTREAM + remotes("", ""), "only one remote"),
        (JETSTREAM + remotes("hub: true"), "cannot have hub"),
        (JETSTREAM + remotes("", own="rooms: true"), "no remote can have rooms"),
        (JETSTREAM + "leafnodes { port: -1, rooms: true }", "needs an account with history, presence or moderators"),
    ]:
        with ServerProcess(BINARY, config=config, args=["-t"]) as server:
            code, log = server.end()
            check(code != 0 and fault in log and "server.conf:" in log, log)


def test_fronts_hear_each_other():
    with Site(BINARY, PIPIT_WITH_PAGES, minute_s=3) as site:
        first, second = site.front(), site.front()
        everyone = {"hub": "up", "front1": "up", "front2": "up"}
        for server in (site.hub, first, second):
            wait_until(lambda server=server: states(server) == everyone)
        second.line.freeze()
        wait_until(lambda: states(first) == everyone | {"front2": "silent"})
        second.await_line("stalled")
        second.line.heal()
        wait_until(lambda: states(first) == states(second) == everyone)
        second.restart()
        first.wait_log('The front "front2" of account "\\$G" is reachable', 3)
        equal([each["name"] for each in first.json("/overviewz")["fronts"]].count("front2"), 1)
        second.line.cut()
        second.await_line("down")
        check('pipit_front_line_up{server_id="' in second.get("/metrics")[2])


def test_a_reload_ends_and_begins_rooms():
    with Site(BINARY, PIPIT) as site:
        front = site.front()
        config = front.config.read_text()
        front.config.write_text(config.replace("rooms: true", "rooms: false"))
        front.send(signal.SIGHUP)
        wait_until(lambda: front.fronts() == {})
        front.config.write_text(config)
        front.send(signal.SIGHUP)
        front.await_line()
        equal(front.stop()[0], 0)


def test_a_hub_without_a_domain():
    with Site(BINARY, PIPIT, hub_config=HUB.replace(", domain: hub", "")) as site:
        front = site.front(is_cut=True)
        front.line.heal()
        front.wait_log("The hub has no JetStream domain")
        wait_until(lambda: "The hub has no JetStream domain" in front.get("/healthz")[2])


def ids_count_for_their_senders(hub):
    with Site(BINARY, hub) as site:
        first, second = site.front(), site.front()
        for front in (first, second):
            await_link_interest(front, "chat.*")
        near = site.hub if hub == PIPIT_WITH_PAGES else first
        ann, ann_elsewhere, ben, backend = near.page("ann"), second.page("ann"), second.page("ben"), first.backend()
        watcher = first.page("eve")
        watcher.subscribe("chat.a")
        meet(watcher, ben)
        # The watcher reads each before the next is sent: one from its own front may overtake one from another.
        for seq, (name, page) in enumerate([("ann", ann), ("ben", ben)], 1):
            equal(send(page, "7")["seq"], seq)
            headers = watcher.next().headers.decode()
            check("\nNats-Msg-Id: 7\r" in headers and f"\nPipit-User: {identity(name)}\r" in headers, headers)
        equal(send(backend, "7")["seq"], 3)
        equal([send(client, "7").get("duplicate") for client in (ann_elsewhere, ben, site.backend)], [True] * 3)
        # A client without a name cannot take the id that Ann uses next.
        scope = f"{len(identity('ann'))}:{identity('ann')}:"
        equal([send(backend, scope + "8")["seq"], send(ann_elsewhere, "8")["seq"]], [4, 5])
        check("error" in send(ben, "9", expected="8"))
        equal(send(ann_elsewhere, "9", expected="8")["seq"], 6)
        stored = [base64.b64decode(site.api("STREAM.MSG.GET.CHAT", seq=seq)["message"]["hdrs"]).decode() for seq in (3, 5)]
        check("Nats-Msg-Id: 7\r" in stored[0], stored)
        check(f"Nats-Msg-Id: {'' if hub == PIPIT_WITH_PAGES else scope}8\r" in stored[1], stored)


def test_a_message_whose_scoped_ids_are_too_large_is_dropped_alone():
    with Site(BINARY, PIPIT) as site:
        front = site.front()
        await_link_interest(front, "chat.*")
        page = front.page("n" * 250)
        page.publish("chat.a", "hello", header_block([(b"X", b"Nats-Msg-Id:7" * 4500)]))
        front.wait_log("its headers exceed 1 MiB with scoped ids")
        equal(send(page, "7")["seq"], 1)


def test_ids_before_a_genuine_hub():
    ids_count_for_their_senders(GENUINE)


def test_ids_before_a_pipit():
    ids_count_for_their_senders(PIPIT)


def test_ids_before_a_pipit_with_pages():
    ids_count_for_their_senders(PIPIT_WITH_PAGES)


def front_with_an_outbox(site, has_rooms):
    """Its line is cut."""
    front = site.front(is_cut=True)
    front.stop()
    remote = f'rooms: {json.dumps(has_rooms)}, outbox {{ subjects: ["up"] }}'
    front.config.write_text(front.config.read_text().replace("rooms: true", remote))
    front.launch()
    return front.ready()


def an_outbox_keeps_equal_ids_apart(hub, has_rooms):
    with Site(BINARY, hub, streams={"CHAT": "chat.*", "UP": "up"}) as site:
        front = front_with_an_outbox(site, has_rooms)
        front.line.heal()
        if has_rooms:
            front.await_line()
        for name in ("ann", "ben", "ann", "eve"):
            page = front.page(name)
            send(page, "7", subject="up")
            page.request("up", "without an id")
        await_stream(site.backend, "UP", messages=7)


def test_an_outbox_of_a_front_keeps_equal_ids_apart():
    an_outbox_keeps_equal_ids_apart(PIPIT_WITH_PAGES, True)


def test_an_outbox_without_rooms_keeps_equal_ids_apart():
    an_outbox_keeps_equal_ids_apart(GENUINE, False)


def test_ids_on_one_server():
    users = ", ".join(f"{{ user: {name}, password: p, sender_header: true }}" for name in ("ann", "ben"))
    config = LISTENERS + f"""authorization {{ users: [ {users}, {{ user: app, password: app }} ] }}
jetstream {{ store_dir: "@DIR@/store", streams: [ {{ name: CHAT, subjects: ["chat.*"] }},
  {{ name: ALL, sources: [ {{ name: CHAT }} ], duplicate_window: 60000000000 }} ] }}"""
    with ServerProcess(BINARY, config=config) as server:
        def connect():
            logins = [{"user": "ann", "pass": "p"}, {"user": "ben", "pass": "p"}, BACKEND]
            return [NatsClient(server.ready().port(), **login) for login in logins]

        ann, ben, backend = connect()
        backend.subscribe("chat.a")
        equal([send(client, "7")["seq"] for client in (backend, ben, ann)], [1, 2, 3])
        check(all(b"\nNats-Msg-Id: 7\r" in backend.next().headers for _ in range(3)))
        await_stream(backend, "ALL", messages=3)
        server.stop()
        server.launch()
        ann, ben, backend = connect()
        equal([(ack["seq"], ack["duplicate"]) for ack in (send(client, "7") for client in (backend, ben, ann))],
              [(1, True), (2, True), (3, True)])
        equal(send(ben, "8", expected="7")["error"]["description"], "wrong last msg ID: ")
        equal(send(backend, "8", expected="6")["error"]["description"], "wrong last msg ID: 7")
        equal(send(ann, "8", expected="7")["seq"], 4)
        equal(send(backend, "8", expected="8")["seq"], 5)


def clients_are_kept_from_the_fronts(hub):
    bucket, forged = "$KV.PIPIT_BANS.ban.x", '{"name":"forged","run":"x"}'
    routes = f"""mappings {{ beat: "$PIPIT.FRONTS.HEARTBEAT", ban: "$JS.hub.API.{bucket}" }}
"""
    with Site(BINARY, hub, hub_config=routes if hub == PIPIT_WITH_PAGES else "") as site:
        first, second = site.front(more=routes), site.front()
        server = site.hub if hub == PIPIT_WITH_PAGES else first
        spy = server.backend()
        spy.subscribe(">")
        spy.flush()
        client = Client(server.port(), **BACKEND, protocol=0)
        for subject in ("$PIPIT.FRONTS.HEARTBEAT", "beat", "ban", bucket, "$JS.hub.API." + bucket,
                        "$JS.hub.API.STREAM.DELETE.KV_PIPIT_BANS", "$JS.API.STREAM.PURGE.KV_PIPIT_BANS"):
            client.send(f"PUB {subject} {len(forged)}\r\n{forged}")
            check("Permissions Violation for Publish" in "".join(client.flush()), subject)
        client.send("SUB $PIPIT.FRONTS.> 1")
        check("Permissions Violation for Subscription" in "".join(client.flush()))
        client.send(f"PUB chat.a {bucket} 0\r\n")
        check("Permissions Violation for Publish with Reply" in "".join(client.flush()))
        # The hub would send a trace to the bucket, and streams of this server would republish there.
        backend = server.backend()
        backend.publish("chat.a", headers=header_block([(b"Nats-Trace-Dest", bucket.encode())]))
        for name, target in (("BEATS", "$PIPIT.FRONTS.HEARTBEAT"), ("BANS", "$JS.hub.API." + bucket)):
            config = {"name": name, "subjects": [name], "republish": {"src": name, "dest": target}}
            check(b'"error"' not in backend.request("$JS.API.STREAM.CREATE." + name, json.dumps(config)).data)
            backend.request(name, forged)
        backend.request("chat.a")
        heard = second.fronts()[server.fronts()[""]["name"]]["heard"]
        wait_until(lambda: second.fronts()[server.fronts()[""]["name"]]["heard"] != heard)
        check("forged" not in first.fronts() | second.fronts())
        check("error" in json.loads(site.backend.request("$JS.API.STREAM.MSG.GET.KV_PIPIT_BANS",
                                                          json.dumps({"last_by_subj": bucket})).data))
        spy.flush()
        equal([m for m in spy.kept if m.subject.startswith(b"$PIPIT.FRONTS.H") and m.data != forged.encode()], [])


def test_clients_of_a_front_are_kept_from_the_fronts():
    clients_are_kept_from_the_fronts(GENUINE)


def test_clients_of_a_hub_are_kept_from_the_fronts():
    clients_are_kept_from_the_fronts(PIPIT_WITH_PAGES)


if __name__ == "__main__":
    tap(cases(globals()), at_once=4)
