#!/usr/bin/env python3
"""Proves that what a user with `reply` has started delivers only while that user could still start it.

    permits_test.py PIPIT [WORD...]
"""

import contextlib
import json
import signal
import socket
import time

from tests.admission.cases import PROGRAM, case, run_cases
from tests.rooms.shared_secret import ISSUER, SECRET, hs256_token
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, check, equal, wait_until


def rights(room):
    return f"""permissions {{ subscribe: ["_INBOX.>", "room.{room}"], reply: ["_INBOX.>", "room.later"]
      publish: ["$JS.API.CONSUMER.CREATE.ROOM.*.room.{room}", "$JS.hub.API.CONSUMER.CREATE.ROOM.*.room.{room}",
                "$JS.API.CONSUMER.MSG.NEXT.ROOM.{room}", "$JS.hub.API.CONSUMER.MSG.NEXT.ROOM.{room}",
                "$JS.API.CONSUMER.MSG.NEXT.ROOM.own", "room.timer"] }}"""


def logins(room):
    return f"""authorization {{ timeout: 60
      users: [{{ user: backend, password: pw }}, {{ user: ben, password: pw, {rights(room)} }}]
      openid {{ issuer: "{ISSUER}", audience: chat, secret: "{SECRET}", {rights("{{claim(room)}}")} }} }}\n"""


STORE = """jetstream { store_dir: "@DIR@", domain: hub
  streams: [{ name: ROOM, subjects: ["room.>"], allow_msg_schedules: true, allow_rollup_hdrs: true,
              allow_direct: true }] }\n"""


@contextlib.contextmanager
def running(config):
    with ServerProcess(PROGRAM, 'listen: "127.0.0.1:-1"\nreactors: 2\n' + config) as server:
        yield server.ready()


def enter(server, user=None, room=None):
    """With a room it logs in by a token of ann. All clients get what is sent to _INBOX.page."""
    login = {"user": user, "pass": "pw"} if user else {"auth_token": hs256_token(room=room)}
    client = NatsClient(server.port(), **login)
    if user != "backend":
        client.subscribe("_INBOX.page")
    client.flush()
    return client


def leave(client):
    """Returns when the server has closed the connection."""
    client.socket.shutdown(socket.SHUT_WR)
    while client.socket.recv(4096):
        pass
    client.close()


def create(client, name, room, api="$JS.API", **config):
    config = {"filter_subject": f"room.{room}", "ack_policy": "none", "inactive_threshold": 30 * 10**9, **config}
    body = json.dumps({"stream_name": "ROOM", "config": config, "action": "create"})
    answer = json.loads(client.request(f"{api}.CONSUMER.CREATE.ROOM.{name}.room.{room}", body).data)
    check("error" not in answer, answer)


def start(kind, backend, visitor, api="$JS.API"):
    """From now on the visitor gets the messages of the garden."""
    if kind == "push":
        return create(visitor, "own", "garden", api, deliver_subject="_INBOX.page")
    if kind == "pull":
        create(visitor, "own", "garden", api)
    else:
        create(backend, "garden", "garden", durable_name="garden")
    name = "own" if kind == "pull" else "garden"
    return visitor.publish(f"{api}.CONSUMER.MSG.NEXT.ROOM.{name}", "100", reply="_INBOX.page")


def gets(backend, visitor, text):
    backend.request("room.garden", text)
    equal(visitor.next().data.decode(), text)


def gets_nothing(backend, visitor, kind):
    backend.request("room.garden", "secret")
    backend.request("$JS.API.CONSUMER.INFO.ROOM." + ("garden" if kind == "durable" else "own"))  # it has run by now
    backend.publish("_INBOX.page", "end")
    while (message := visitor.next()).data != b"end":
        equal((message.data, message.status[:3]), (b"", b"403"))


def gets_it_when_the_right_returns(server, visitor):
    """The login is enough, so the message may be sent before the new connection has subscribed."""
    with enter(server, room="garden"):
        equal(visitor.next().data, b"secret")


def reload(server, old, new):
    server.config.write_text(server.config.read_text().replace(old, new))
    server.send(signal.SIGHUP)
    server.wait_log("Reloaded server configuration")


@case("push", "pull", "durable")
def a_reload_ends_it(kind):
    with running(logins("garden") + STORE) as server:
        backend, ben = enter(server, "backend"), enter(server, "ben")
        start(kind, backend, ben)
        gets(backend, ben, "before")
        reload(server, "garden", "lobby")
        gets_nothing(backend, ben, kind)


@case()
def it_follows_the_tokens_of_its_user():
    with running(logins("garden") + STORE) as server:
        backend, first = enter(server, "backend"), enter(server, room="garden")
        start("push", backend, first)
        other_tab = enter(server, room="lobby")
        gets(backend, first, "one connection has the right")
        other_tab.next()
        leave(first)
        gets_nothing(backend, other_tab, "push")
        gets_it_when_the_right_returns(server, other_tab)


@case()
def it_is_checked_after_a_restart():
    with running(logins("garden") + STORE) as server:
        backend, ann = enter(server, "backend"), enter(server, room="garden")
        start("push", backend, ann)
        server.stop()
        server.launch()
        backend, other_tab = enter(server.ready(), "backend"), enter(server, room="lobby")
        gets_nothing(backend, other_tab, "push")
        gets_it_when_the_right_returns(server, other_tab)


@case()
def a_visitor_cannot_write_its_own_permit():
    with running(logins("garden") + STORE) as server:
        backend, ben = enter(server, "backend"), enter(server, "ben")
        forged = "ELSEWHERE a . 0 0 0 . nobody"
        config = {"filter_subject": "room.garden", "deliver_subject": "_INBOX.page", "metadata": {"_pipit.permit": forged}}
        ben.request("$JS.API.CONSUMER.CREATE.ROOM.own.room.garden", json.dumps({"stream_name": "ROOM", "config": config}),
                    header_block([(b"Pipit-Permit", forged.encode())]))
        gets(backend, ben, "before")
        reload(server, "garden", "lobby")
        gets_nothing(backend, ben, "push")


@case()
def the_same_consumer_is_created_again_after_a_new_rate():
    with running("max_msgs_per_second: 1111\n" + logins("garden") + STORE) as server:
        ben = enter(server, "ben")
        create(ben, "own", "garden")
        reload(server, "1111", "2222")
        create(ben, "own", "garden")


@case("0", "1000")
def an_update_by_another_user_keeps_the_permit(rate):
    with running(logins("garden") + STORE + f"max_msgs_per_second: {rate}") as server:
        backend, listener, ben = enter(server, "backend"), enter(server, room="lobby"), enter(server, "ben")
        start("push", backend, ben)
        config = json.loads(backend.request("$JS.API.CONSUMER.INFO.ROOM.own").data)["config"] | {"description": "seen"}
        answer = backend.request("$JS.API.CONSUMER.CREATE.ROOM.own", json.dumps({"stream_name": "ROOM", "config": config}))
        equal(json.loads(answer.data)["config"]["description"], "seen")
        gets(backend, listener, "before")
        leave(ben)
        gets_nothing(backend, listener, "push")


@contextlib.contextmanager
def linked():
    """Gives a back end at the hub, the edge, and the hub."""
    leafnodes = 'max_payload: 2000\nleafnodes { listen: "127.0.0.1:-1", authorization { user: edge, password: pw } }'
    with running(logins("none") + STORE + leafnodes) as hub:
        url = f'nats://edge:pw@127.0.0.1:{hub.port("leafnode connections")}'
        with running(logins("garden") + f'max_payload: 2000\nleafnodes {{ remotes: [{{ url: "{url}" }}] }}') as edge:
            backend, probe = enter(hub, "backend"), enter(edge, "backend")
            wait_until(lambda: not probe.request("$JS.hub.API.INFO").status)
            yield backend, edge, hub


@case("push", "durable")
def an_edge_checks_what_its_hub_delivers(kind):
    with linked() as (backend, edge, _):
        ben = enter(edge, "ben")
        start(kind, backend, ben, "$JS.hub.API")
        gets(backend, ben, "before")
        backend.request("room.garden", "x" * 2000)
        equal(ben.next()[2:], (b"", b"x" * 2000))  # the permit neither counts nor shows
        reload(edge, "garden", "lobby")
        gets_nothing(backend, ben, kind)


@case()
def an_edge_delivers_nothing_for_a_user_who_has_left():
    with linked() as (backend, edge, _):
        listener, ben = enter(edge, room="lobby"), enter(edge, "ben")
        start("push", backend, ben, "$JS.hub.API")
        gets(backend, listener, "before")
        leave(ben)
        gets_nothing(backend, listener, "push")


@case("push", "durable")
def a_hub_delivers_nothing_to_its_own_clients_for_the_user_of_an_edge(kind):
    with linked() as (backend, edge, hub):
        listener, ben = enter(hub, room="lobby"), enter(edge, "ben")
        start(kind, backend, ben, "$JS.hub.API")
        gets(backend, ben, "before")
        leave(ben)
        gets_nothing(backend, listener, kind)


def schedule(client, *patterns, source=b"room.garden", subject="room.timer", target=b"room.later"):
    fields = [(b"Nats-Schedule", pattern) for pattern in patterns] + [(b"Nats-Schedule-Target", target)]
    fields += [(b"Nats-Schedule-Source", source)] if source else []
    return json.loads(client.request(subject, "", header_block(fields)).data)


def last_on(backend, subject):
    return backend.request(f"$JS.API.DIRECT.GET.ROOM.{subject}")


def copies(backend, text):
    backend.request("room.garden", text)
    wait_until(lambda: last_on(backend, "room.later").data.decode() == text)
    check(b"Permit" not in last_on(backend, "room.later").headers)


def copies_nothing(backend):
    """Schedules run in the order in which they are due, so the visitor's has had its turn before that of the back end."""
    backend.request("room.garden", "secret")
    due = time.strftime("@at %Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 2.2))
    schedule(backend, due.encode(), subject="room.clock", target=b"room.proof")
    wait_until(lambda: last_on(backend, "room.proof").data == b"secret")
    check(last_on(backend, "room.later").data != b"secret")


@case("reload", "ban")
def the_schedule_of_a_configured_user_repeats_while_it_has_the_right(end):
    with running(logins("garden") + STORE + "moderators: [backend]") as server:
        backend, ben = enter(server, "backend"), enter(server, "ben")
        equal(schedule(ben, b"@every 1s")["seq"], 1)
        leave(ben)
        server.stop()
        server.launch()
        backend = enter(server.ready(), "backend")
        copies(backend, "it is away")
        if end == "reload":
            reload(server, "garden", "lobby")
        else:
            check(b"error" not in backend.request("$PIPIT.BAN", '{"identity": "ben", "duration": "1h"}').data)
        copies_nothing(backend)


@case()
def a_schedule_follows_the_tokens_of_its_user():
    with running(logins("garden") + STORE) as server:
        backend, first, other_tab = enter(server, "backend"), enter(server, room="garden"), enter(server, room="lobby")
        schedule(first, b"@every 1s", b"@at 2020-01-01T00:00:00Z")  # the second line does not hide the first
        copies(backend, "one connection has the right")
        leave(first)
        copies_nothing(backend)
        leave(other_tab)
        returned = enter(server, room="garden")
        copies(backend, "it is back")
        returned.close()


@case()
def a_hub_refuses_a_schedule_that_it_cannot_check():
    with linked() as (_, edge, _):
        ben, later = enter(edge, "ben"), b"@at 2200-01-01T00:00:00Z"
        equal(schedule(ben, later, source=b"")["seq"], 1)
        for pattern in (b"@every 1s", later):
            check("only on the user's own server" in schedule(ben, pattern)["error"]["description"])


run_cases()
