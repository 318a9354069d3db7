#!/usr/bin/env python3
"""Proves that a subscription to history gets each stored message once and in order, and only what its user may see.

    history_test.py PIPIT [case]
"""
import json
import random
import signal
import socket
import threading
import time
from typing import NamedTuple

from tests.jetstream.api.backup_test import restore_backup, take_backup
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.seeds import choose_seed
from tests.support.server_process import PATIENCE_S, ServerProcess, check, equal, wait_until
from tests.websocket.http_clients import (
    PIPIT,
    Events,
    Web,
    basic,
    read_until,
    run,
    started,
    web_port,
)

OPEN = 'jetstream { store_dir: "@DIR@/store" }\nreactors: 3\nhistory: [CHAT]\n'
USERS = """authorization { users: [
  { user: boss, password: x }
  { user: ann, password: x
    permissions { publish: "say.ann", subscribe { allow: ["chat.>", "_INBOX.>"], deny: "chat.staff" } } }
  { user: ben, password: x, permissions { publish: "say.ben", subscribe: ["chat.lobby", "_INBOX.>"] } }
  { user: cat, password: x, permissions { subscribe { deny: "$PIPIT.>" } } }
] }
"""


class Stored(NamedTuple):
    text: str
    seq: int
    previous: int
    gap: str = ""


def log_in(server, user=None, line=None):
    return NatsClient(server.port(), line, **({"user": user, "pass": "x"} if user else {}))


def create(client, name="CHAT", **more):
    api(client, f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name.lower()}.>"], **more})


def store(client, subject, *texts):
    """All but the last one are published without waiting."""
    client.send(b"".join(client.frame(subject, str(text)) for text in texts[:-1]))
    check("error" not in json.loads(client.request(subject, str(texts[-1])).data))


def headers_of(message):
    return [tuple(line.split(": ", 1)) for line in message.headers.decode().split("\r\n")[1:-2]]


def take(client, count=1):
    got = []
    for _ in range(count):
        message = client.next()
        fields = dict(headers_of(message))
        got.append(Stored(message.data.decode(), int(fields["Nats-Sequence"]), int(fields["Nats-Last-Sequence"]),
                          fields.get("Pipit-Gap", "")))
    return got


def follow(server, subject, user=None, line=None):
    client = log_in(server, user, line)
    client.subscribe(f"$PIPIT.{subject}")
    client.flush()
    return client


def error_of(action):
    try:
        action()
    except AssertionError as error:
        check(str(error).startswith("-ERR 'Permissions Violation"), error)
        return str(error)
    raise AssertionError("it was not refused")


def older(client, subject):
    return json.loads(client.request(f"$PIPIT.BEFORE.{subject}").data)


def reload(server, old, new, count=1):
    server.config.write_text(server.config.read_text().replace(old, new))
    server.send(signal.SIGHUP)
    server.wait_log(r"Reloaded.* configuration", count)


def stored_messages_then_new_ones():
    for storage in ("file", "memory"):
        with started(OPEN) as server, log_in(server) as boss:
            create(boss, storage=storage)
            for number in range(4):
                store(boss, "chat.a", f"a{number}")
                store(boss, "chat.b", f"b{number}")
            last, after, none, empty, every = (
                follow(server, subject)
                for subject in ("LAST.2.chat.a", "AFTER.4.chat.a", "LAST.0.chat.a", "LAST.9.chat.c", "LAST.1.chat.*"))
            store(boss, "chat.a", "new")
            store(boss, "chat.c", "first")
            for reader in (last, after):
                equal(take(reader, 3), [Stored("a2", 5, 3), Stored("a3", 7, 5), Stored("new", 9, 7)])
            equal(take(none), [Stored("new", 9, 7)])
            equal(take(empty), [Stored("first", 10, 0)])
            equal(take(every, 3), [Stored("b3", 8, 7), Stored("new", 9, 8), Stored("first", 10, 9)])
            equal(json.loads(boss.request("$JS.API.STREAM.INFO.CHAT").data)["state"]["consumer_count"], 0)


def a_publisher_cannot_forge():
    with started(OPEN) as server, log_in(server) as boss:
        create(boss, max_msg_size=200)
        reader = follow(server, "LAST.5.chat.a")
        boss.publish("$PIPIT.LAST.5.chat.a", "not stored")
        boss.publish("chat.a", "too large" * 100)
        boss.request("chat.a", "text", b"NATS/1.0\r\nnats-sequence: 9\r\nKind: new\r\nPipit-Gap: reset\r\n"
                                       b"A: b\nNats-Last-Sequence: 8\r\nPipit-Stream: 1\r\nPipit-First-Sequence: 9\r\n\r\n")
        message = reader.next()
        equal((message.subject, message.reply, message.data), (b"chat.a", b"", b"text"))
        equal([name for name, _ in headers_of(message)],
              ["Nats-Sequence", "Nats-Time-Stamp", "Nats-Last-Sequence", "Pipit-Stream", "Kind"])
        equal(older(boss, "9.1.chat.a")["messages"][0]["headers"], {"Kind": ["new"]})


def permissions():
    with started(OPEN + USERS) as server, log_in(server, "boss") as boss:
        create(boss)
        create(boss, "OTHER")
        for subject in ("lobby", "staff", "lobby", "staff"):
            store(boss, f"chat.{subject}", subject)
        ann = follow(server, "LAST.2.chat.>", "ann")
        equal(take(ann, 2), [Stored("lobby", 1, 0), Stored("lobby", 3, 1)])
        store(boss, "chat.staff", "staff")
        store(boss, "chat.x", "x")
        equal(take(ann), [Stored("x", 6, 3)])
        equal([each["seq"] for each in older(ann, "99.9.chat.*")["messages"]], [1, 3, 6])
        equal(Events(server, "/sub/chat.*?stream=CHAT&last_event_id=0", basic("ann", "x")).texts(3),
              ["lobby", "lobby", "x"])
        for user, subject in (("ann", "chat.staff"), ("ben", "chat.*"), ("ben", ">"), ("cat", "chat.lobby")):
            error_of(lambda user=user, subject=subject: follow(server, f"LAST.1.{subject}", user))
            error_of(lambda user=user, subject=subject: older(log_in(server, user), f"9.9.{subject}"))
            path = f"/sub/{subject.replace('>', '%3E')}?stream=CHAT"
            equal(Events(server, path, basic(user, "x")).answer.status, 403)
        equal(Events(server, "/sub/chat.lobby?stream=OTHER", basic("ben", "x")).answer.status, 403)
        equal(Events(server, "/sub/other.a?stream=OTHER", basic("boss", "x")).answer.status, 404)
        for subject, cause in (("LAST.1.other.a", "no stream in"), ("LAST.x.chat.a", "missing"), ("AFTER.1", "missing"),
                               ("LAST.10001.chat.a", "more than"), ("LAST.1.chat.a q", "queue group"),
                               ("NEW.CHAT.chat.a", "only for server-sent events")):
            check(cause in error_of(lambda subject=subject: follow(server, subject, "boss")), subject)
        boss.subscribe("say.ann")
        boss.flush()
        ben = log_in(server, "ben")
        ben.publish("$PIPIT.BEFORE.9.1.chat.lobby", reply="say.ann")
        older(ben, "9.1.chat.lobby")
        boss.flush()
        check(not boss.kept, "a reply went to another client")


def accounts():
    config = """jetstream { store_dir: "@DIR@/store" }
    accounts { A { jetstream: enabled, history: [CHAT], users: [{ user: a, password: x }] }
               B { jetstream: enabled, users: [{ user: b, password: x }] } }"""
    with started(config) as server, log_in(server, "a") as a, log_in(server, "b") as b:
        for client, text in ((a, "a"), (b, "b")):
            create(client)
            store(client, "chat.x", text)
        reader = follow(server, "LAST.9.chat.x", "a")
        equal(take(reader), [Stored("a", 1, 0)])
        error_of(lambda: follow(server, "LAST.9.chat.x", "b"))
        equal(b.request("$PIPIT.BEFORE.9.9.chat.x").status, b"503")
        reload(server, "A { jetstream: enabled,", "A {")
        check("no JetStream" in error_of(reader.next))


def reloads():
    with started(OPEN + USERS) as server, log_in(server, "boss") as boss:
        create(boss)
        ann, ben = follow(server, "LAST.1.chat.*", "ann"), follow(server, "LAST.1.chat.lobby", "ben")
        store(boss, "chat.lobby", "1")
        equal(take(ann) + take(ben), [Stored("1", 1, 0)] * 2)
        reload(server, '"chat.lobby", ', "")
        error_of(ben.next)
        reload(server, 'deny: "chat.staff"', 'deny: "chat.lobby"', 2)
        store(boss, "chat.lobby", "2")
        store(boss, "chat.staff", "3")
        equal(take(ann), [Stored("3", 3, 1)])
        reload(server, "history: [CHAT]", "", 3)
        check("no stream in" in error_of(ann.next))
        ann.flush()


def removed_messages():
    with started(OPEN) as server, log_in(server) as boss:
        create(boss, max_msgs=3)
        store(boss, "chat.a", *range(1, 11))
        equal(take(follow(server, "AFTER.1.chat.a"), 2), [Stored("8", 8, 0, "removed"), Stored("9", 9, 8)])
        equal(take(follow(server, "AFTER.7.chat.a")), [Stored("8", 8, 0)])
        equal(take(follow(server, "AFTER.8.chat.a")), [Stored("9", 9, 8)])
        equal(take(follow(server, "LAST.5.chat.a")), [Stored("8", 8, 0, "removed")])
        beyond = follow(server, "AFTER.999.chat.a")
        equal(take(beyond), [Stored("10", 10, 9, "reset")])
        gap, reset = (Events(server, f"/sub/chat.a?stream=CHAT&lastEventId={seq}") for seq in (1, 999))
        for events, cause in ((gap, "removed"), (reset, "reset")):
            fields = events.fields()
            equal((fields["event"], json.loads(fields["data"])), ("gap", {"cause": cause}))
        equal(gap.texts(3), ["8", "9", "10"])
        api(boss, "STREAM.PURGE.CHAT")
        store(boss, "chat.a", 11)
        equal((take(beyond), reset.texts(1)), ([Stored("11", 11, 10)], ["11"]))
        # The limit may remove some of a burst before a live reader gets them.
        store(boss, "chat.a", *range(12, 200))
        seen = 11
        while seen < 199:
            (message,) = take(beyond)
            equal((message.previous, message.gap), (seen, "" if message.seq == seen + 1 else "removed"))
            seen = message.seq


def other_rooms_are_no_gap():
    """Between two messages of a room lie a few of others, or many."""
    for storage, others in (("file", 3), ("memory", 3), ("memory", 4200)):
        with started(OPEN) as server, log_in(server) as boss:
            create(boss, storage=storage)
            store(boss, "chat.b", *range(others))
            store(boss, "chat.a", "1")
            equal(take(follow(server, "AFTER.0.chat.a")), [Stored("1", others + 1, 0)])
            api(boss, "STREAM.MSG.DELETE.CHAT", {"seq": others})
            equal(take(follow(server, "AFTER.0.chat.a")), [Stored("1", others + 1, 0, "removed")])


def a_gap_between_messages():
    """A page skips the messages that it has seen, with their headers. So the first one cannot stand for a later gap."""
    with started(OPEN) as server, log_in(server) as boss:
        create(boss, max_msgs_per_subject=1)
        for room in "abccd":
            store(boss, f"chat.{room}", room)
        for subject in ("AFTER.0.chat.*", "LAST.9.chat.*"):
            equal(take(follow(server, subject), 4),
                  [Stored("a", 1, 0), Stored("b", 2, 1), Stored("c", 4, 2, "removed"), Stored("d", 5, 4)])
        equal(take(follow(server, "LAST.2.chat.*")), [Stored("c", 4, 2, "removed")])
        events = Events(server, "/sub/chat.*?stream=CHAT&last_event_id=0")
        equal([events.fields().get("event") for _ in range(5)], [None, None, "gap", None, None])


def each_gap_of_a_batch() -> None:
    """Where messages may leave in any order, exactly those after a missing sequence report a gap."""
    for storage in ("file", "memory"):
        with started(OPEN) as server, log_in(server) as boss:
            create(boss, storage=storage, allow_msg_ttl=True)
            last, expected = 0, []
            for others, has_gap in ((0, False), (1, True), (1, True), (0, False), (100, False), (100, True), (2, False),
                                    (4200, True), (4200, False), (1, True), (0, False)):
                if others:
                    store(boss, "chat.b", *range(others))
                if has_gap:
                    api(boss, "STREAM.MSG.DELETE.CHAT", {"seq": last + others, "no_erase": True})
                store(boss, "chat.a", "text")
                last += others + 1
                expected.append((last, has_gap))
            messages = take(follow(server, "AFTER.0.chat.a"), len(expected))
            equal([(each.seq, bool(each.gap)) for each in messages], expected)
            answer = older(boss, "99999.50.chat.a")
            equal([(each["seq"], each.get("gap", False)) for each in answer["messages"]], expected)
            equal([answer["through"], older(boss, "7.1.chat.none")["through"]], [last, 6])
            pages = [older(boss, f"{seq + 1}.1.chat.a")["messages"][0] for seq, _ in expected]
            equal([(each["seq"], each.get("gap", False)) for each in pages], expected)


def the_limit_of_another_user_is_no_gap() -> None:
    """Ben is always at the limit, so sequences are missing between all of Ann's messages."""
    for storage in ("file", "memory"):
        with started(OPEN) as server, log_in(server) as boss:
            create(boss, storage=storage, max_msgs_per_subject=4, max_bytes=10**6)

            def notify(*kinds: str) -> None:
                for kind in kinds:
                    store(boss, "chat.ben.new", *range(6))
                    store(boss, f"chat.ann.{kind}", kind)

            def gaps(count: int, subject: str = "chat.ann.*") -> list[bool]:
                return [bool(each.gap) for each in take(follow(server, f"AFTER.1.{subject}"), count)]

            store(boss, "chat.cy.new", "the oldest message")
            notify("new", "new", "read", "new")
            equal([gaps(4), gaps(3, "chat.ann.new")], [[False] * 4, [False] * 3])
            equal([each.get("gap") for each in older(boss, "999.9.chat.ann.*")["messages"]], [None] * 4)
            notify("read", "read", "read", "read")  # the first `read` is lost
            equal(gaps(7), [True] * 4 + [False] * 3)
            # Neither a deletion nor a higher limit may hide the loss, although `read` is then below the limit.
            if storage == "file":
                api(boss, "STREAM.MSG.DELETE.CHAT", {"seq": api(boss, "STREAM.INFO.CHAT")["state"]["last_seq"]})
            else:
                api(boss, "STREAM.UPDATE.CHAT", api(boss, "STREAM.INFO.CHAT")["config"] | {"max_msgs_per_subject": 9})
            equal(gaps(6), [True] * 4 + [False] * 2)


def a_purge_by_subject_is_a_gap() -> None:
    """Only for the feeds that it concerns. The stream remembers that over a restart, many other purges, and a backup."""
    def gaps(*users: str) -> list[bool]:
        return [bool(take(follow(server, f"AFTER.2.chat.{user}.*"))[0].gap) for user in users]

    for storage, limit, purge in (("memory", -1, {}), ("memory", 2, {"keep": 1}), ("file", 2, {})):
        with started(OPEN) as server:
            create(boss := log_in(server), storage=storage, max_msgs_per_subject=limit)
            for subject in ("ann.read", "ben.read", *["ann.new"] * 4, "ann.read", "ben.read"):
                store(boss, f"chat.{subject}", "text")
            api(boss, "STREAM.PURGE.CHAT", {"filter": "chat.ann.new", **purge})
            api(boss, "STREAM.PURGE.CHAT", {"filter": "chat.ben.none"})
            equal(gaps("ann", "ben"), [True, False])
            if storage == "file":
                server.stop()
                server.launch()
                boss = log_in(server.ready())
                equal(gaps("ann", "ben"), [True, False])
            for number in range(30):
                store(boss, subject := f"chat.cy.{number:0>100}", "text")
                api(boss, "STREAM.PURGE.CHAT", {"filter": subject})
            equal(gaps("ann"), [True])
    with started(OPEN) as server, log_in(server) as boss:
        create(boss)
        for subject in "ann.read", "ann.read", "ann.new", "ann.read":
            store(boss, f"chat.{subject}", "text")
        api(boss, "STREAM.PURGE.CHAT", {"filter": "chat.ann.new"})
        backup = take_backup(boss, "CHAT")
        api(boss, "STREAM.DELETE.CHAT")
        check("error" not in restore_backup(boss, backup.config, backup.data))
        equal(gaps("ann"), [True])
        # A new stream of that name inherits nothing.
        api(boss, "STREAM.DELETE.CHAT")
        create(boss)
        for subject in "ann.read", "ann.read", "ben.new", "ann.read":
            store(boss, f"chat.{subject}", "text")
        api(boss, "STREAM.MSG.DELETE.CHAT", {"seq": 3})
        server.stop()
        server.launch()
        server.ready()
        equal(gaps("ann"), [False])


def a_rollup_is_a_gap() -> None:
    with started(OPEN) as server, log_in(server) as boss:
        create(boss, allow_rollup_hdrs=True)
        for room in "ab":
            store(boss, f"chat.{room}", room)
        boss.request("chat.b", "sum", b"NATS/1.0\r\nNats-Rollup: sub\r\n\r\n")
        store(boss, "chat.a", "a")
        equal(take(follow(server, "AFTER.1.chat.*"), 2), [Stored("sum", 3, 1, "removed"), Stored("a", 4, 3)])
        equal(take(follow(server, "AFTER.1.chat.a")), [Stored("a", 4, 1)])


def a_stream_comes_and_goes():
    with started(OPEN) as server, log_in(server) as boss:
        reader = follow(server, "LAST.0.chat.a")
        equal(older(boss, "9.9.chat.a")["error"]["code"], 404)
        identities = set()
        for life in range(3):
            create(boss)
            store(boss, "chat.a", "1", "2")
            fields = dict(headers_of(reader.next()))
            equal((fields["Nats-Sequence"], fields.get("Pipit-Gap")), ("1", "reset" if life else None))
            equal(take(reader), [Stored("2", 2, 1)])
            identities.add(fields["Pipit-Stream"])
            api(boss, "STREAM.DELETE.CHAT")
        equal(len(identities), 3)


def a_stream_is_restored():
    """From an older backup, so it gives new messages the sequences that its readers have passed."""
    with started(OPEN) as server, log_in(server) as boss:
        create(boss)
        store(boss, "chat.a", "1")
        backup = take_backup(boss, "CHAT")
        store(boss, "chat.a", "lost")
        reader = follow(server, "LAST.1.chat.a")
        equal(take(reader), [Stored("lost", 2, 1)])
        events = Events(server, "/sub/chat.a?stream=CHAT&last_event_id=1")
        equal(events.texts(1), ["lost"])
        api(boss, "STREAM.DELETE.CHAT")
        check("error" not in restore_backup(boss, backup.config, backup.data))
        store(boss, "chat.a", "2", "3")
        again = Events(server, "/sub/chat.a?stream=CHAT", {"Last-Event-ID": events.id})
        equal(again.texts(1), ["1"])
        equal(take(reader, 3), [Stored("1", 1, 0, "reset"), Stored("2", 2, 1), Stored("3", 3, 2)])


def a_restart():
    with started(OPEN) as server:
        create(boss := log_in(server))
        store(boss, "chat.a", "1")
        before = follow(server, "LAST.1.chat.a").next()
        server.stop(signal.SIGKILL)
        server.launch()
        server.ready()
        equal(follow(server, "LAST.1.chat.a").next(), before)


def copies():
    with started(OPEN.replace("CHAT", "COPY")) as server, log_in(server) as boss:
        create(boss)
        create(boss, "COPY", subjects=[], mirror={"name": "CHAT", "filter_subject": "chat.a"})
        reader = follow(server, "LAST.0.chat.a")
        for number in range(3):
            store(boss, "chat.a", number)
            equal(take(reader)[0].text, str(number))
            store(boss, "chat.b", number)


def a_maximum_ends_it():
    with started(OPEN + 'http: "127.0.0.1:-1"\n') as server, log_in(server) as boss:
        create(boss)
        store(boss, "chat.a", 1, 2, 3)
        reader = log_in(server)
        reader.send(b"SUB $PIPIT.LAST.3.chat.a 2\r\nUNSUB 2 2\r\n")
        equal([each.seq for each in take(reader, 2)], [1, 2])
        reader.send(b"".join(b"SUB $PIPIT.LAST.1.chat.a %d\r\nUNSUB %d 2\r\n" % (sid, sid) for sid in range(3, 23)))
        equal({each.seq for each in take(reader, 20)}, {3})
        store(boss, "chat.a", 4, 5)
        equal({each.seq for each in take(reader, 20)}, {4})
        reader.flush()
        check(not reader.kept)
        equal({each["subscriptions"] for each in server.json("/connz")["connections"]}, {1})


def take_mark(client):
    message = client.next()
    check(message.headers.startswith(b"NATS/1.0 204 Caught Up\r\n") and not message.data, message)
    return int(dict(headers_of(message))["Nats-Last-Sequence"])


def the_caught_up_marker():
    with started(OPEN + USERS) as server, log_in(server, "boss") as boss:
        early = follow(server, "AFTER.0+mark.chat.a", "ann")
        create(boss)
        equal(take_mark(early), 0)
        store(boss, "chat.a", 1, 2)
        store(boss, "chat.staff", 3)
        check(older(boss, "9.1.chat.a")["marks"])
        readers = []
        for subject, stored in {"AFTER.0+mark.chat.*": [1, 2], "LAST.1+mark.chat.a": [2], "AFTER.2+mark.chat.a": []}.items():
            readers.append(follow(server, subject, "ann"))
            equal(([each.seq for each in take(readers[-1], len(stored))], take_mark(readers[-1])), (stored, 2))
        boss.request("chat.a", "forged", b"NATS/1.0 204 Caught Up\r\n\r\n")
        for reader in readers:
            check(reader.next().headers.startswith(b"NATS/1.0\r\nNats-Sequence: 4\r\n"))
        for subject, user in ("AFTER.0+mark.chat.a", "ben"), ("AFTER.0+mark.chat.a", "cat"), ("AFTER.+mark.chat.a", "boss"):
            error_of(lambda subject=subject, user=user: follow(server, subject, user))
        boss.send(b"SUB $PIPIT.AFTER.4+mark.chat.a 77\r\nUNSUB 77 1\r\n")  # the marker ends this subscription
        equal(take_mark(boss), 4)
        store(boss, "chat.a", 5)
        boss.flush()
        check(not boss.kept)


def next_millisecond():
    """A Unix time that lies between the messages stored so far and all later ones."""
    ms = time.time_ns() // 10**6 + 1
    wait_until(lambda: time.time_ns() // 10**6 >= ms)
    return ms


def a_subscription_starts_at_a_time():
    for storage in "file", "memory":
        with started(OPEN + USERS) as server, log_in(server, "boss") as boss:
            early = follow(server, f"AFTER.{next_millisecond()}ms.chat.a", "ann")
            create(boss, storage=storage)
            store(boss, "chat.a", 1, 2)
            equal(take(early), [Stored("1", 1, 0)])
            middle = next_millisecond()
            store(boss, "chat.staff", 3)
            store(boss, "chat.a", *range(4, 700))
            ann = follow(server, f"AFTER.{middle}ms+mark.chat.*", "ann")
            equal(take(ann), [Stored("4", 4, 2)])
            equal(([each.seq for each in take(ann, 695)], take_mark(ann)), ([*range(5, 700)], 699))
            # Subscriptions that arrive together must not share a read.
            ann.send("".join(f"SUB $PIPIT.AFTER.{start}.chat.a {sid}\r\nUNSUB {sid} 1\r\n"
                             for sid, start in enumerate((f"{middle}ms", "0", "0ms", "1ms"), 10)).encode())
            equal(sorted(each.seq for each in take(ann, 4)), [1, 1, 1, 4])
            future = follow(server, f"AFTER.{2**64 - 1}ms+mark.chat.a", "ann")
            equal(take_mark(future), 699)
            store(boss, "chat.a", "new")
            equal([take(ann), take(future)], [[Stored("new", 700, 699)]] * 2)
            for start, user in ("AFTER.1ms", "ben"), ("AFTER.1ms", "cat"), ("AFTER.ms", "boss"), ("LAST.1ms", "boss"):
                error_of(lambda start=start, user=user, server=server: follow(server, f"{start}.chat.a", user))


def a_gap_at_a_start_time() -> None:
    for storage in "file", "memory":
        with started(OPEN) as server, log_in(server) as boss:
            create(boss, storage=storage, max_msgs_per_subject=2)
            store(boss, "chat.a", 1)
            early = next_millisecond()
            store(boss, "chat.b", 2, 3, 4)
            late = next_millisecond()
            store(boss, "chat.a", 5)
            store(boss, "chat.c", 6)
            for ms, room, first in ((early, "b", Stored("3", 3, 0, "removed")), (early, "*", Stored("3", 3, 1, "removed")),
                                    (early, "a", Stored("5", 5, 1)), (late, "*", Stored("5", 5, 4)),
                                    (late, "c", Stored("6", 6, 0))):
                equal(take(follow(server, f"AFTER.{ms}ms.chat.{room}")), [first])


def the_log_names_mistakes():
    with started(OPEN) as server, log_in(server) as boss:
        server.wait_log(r'WRN.*lists the stream "CHAT", which does not exist yet')
        _reader = follow(server, "LAST.1.chat.a")
        server.wait_log(r'"CHAT", which does not exist yet: a subscription to "chat.a" waits')
        check("CHAT" not in older(boss, "9.1.chat.a")["error"]["description"])
        create(boss)
        error_of(lambda: follow(server, "LAST.1.news.a"))
        server.wait_log(r"Subscription Refused.*news\.a.*no stream in `history` has this subject")
        reload(server, "[CHAT]", "[CHAT, NEWS]")
        server.wait_log(r'lists the stream "NEWS"')
        create(boss, "NEWS")
        error_of(lambda: follow(server, "LAST.1.*.a"))
        server.wait_log(r"Subscription Refused.*more than one stream")
        reload(server, "[CHAT, NEWS]", "[NEWS]", 2)
        server.wait_log(r"chat\.a.*no stream in `history` has this subject")


def a_slow_reader_gets_the_marker_when_it_lacks_nothing():
    """The reader stalls in 12 MB of history while the stream grows. Only a replaced message moves the marker to the new end."""
    count, text = 120, "x" * 100_000
    for replaces in (False, True):
        with started(OPEN) as server, log_in(server) as boss, socket.socket() as line:
            create(boss, storage="memory", max_msgs_per_subject=1)
            for number in range(count):
                store(boss, f"chat.{number}", text)
            line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
            line.settimeout(PATIENCE_S)
            line.connect(("127.0.0.1", server.port()))
            reader = log_in(server, line=line)
            reader.subscribe("$PIPIT.AFTER.0+mark.chat.*")
            take(reader, 2)
            for name in ("new", "newer", count - 1 if replaces else "newest"):
                store(boss, f"chat.{name}", text)
            last = take(reader, count if replaces else count - 2)[-1].seq
            equal([last, take_mark(reader)], [count + 3 * replaces] * 2)


def scrolling_back():
    """Rooms of very different density, so that the search backwards has to grow its steps and to bisect."""
    with started(OPEN) as server, log_in(server) as boss:
        create(boss)
        store(boss, "chat.rare", "rare")
        store(boss, "chat.old", *range(600))
        store(boss, "chat.new", *range(3000))
        for subject, last in (("old", 601), ("new", 3601), ("*", 3601)):
            answer = older(boss, f"99999.3.chat.{subject}")
            equal(([each["seq"] for each in answer["messages"]], answer["more"]), ([last - 2, last - 1, last], True))
        answer = older(boss, "4.50.chat.old")
        equal(([each["data"] for each in answer["messages"]], answer["more"]), (["0", "1"], False))
        equal(older(boss, "1.50.chat.*")["messages"], [])
        equal(take(follow(server, "LAST.50.chat.rare")), [Stored("rare", 1, 0)])
        equal([each.seq for each in take(follow(server, "LAST.2000.chat.new"), 2000)], list(range(1602, 3602)))
        store(boss, "chat.large", *["x" * 90_000] * 5)
        answer = older(boss, "99999.5.chat.large")
        equal(([each["seq"] for each in answer["messages"]], answer["more"]), ([3604, 3605, 3606], True))
        equal([older(boss, subject)["error"]["code"] for subject in ("5.0.chat.a", "5.1001.chat.a", "x.1.chat.a")],
              [400] * 3)
        equal(json.loads(Web(server).ask("POST", "/req/$PIPIT.BEFORE.2.1.chat.rare")[2])["messages"][0]["data"], "rare")


def readers_join_while_messages_come():
    with started(OPEN) as server, log_in(server) as boss:
        create(boss)
        store(boss, "chat.0", 0)

        def publish():
            for burst in range(100):
                store(boss, f"chat.{burst % 2}", *range(10))

        (publisher := threading.Thread(target=publish)).start()
        subjects = ("AFTER.0.chat.0", "LAST.5.chat.0", "LAST.1.chat.*", "LAST.0.chat.0")
        dice = random.Random(choose_seed())
        readers = [follow(server, dice.choice(subjects)) for _ in range(40)]
        publisher.join()
        store(boss, "chat.0", "end")
        for reader in readers:
            (last,) = take(reader)
            while last.text != "end":
                (message,) = take(reader)
                check(message.previous == last.seq and message.seq - last.seq in (1, 11) and not message.gap, last, message)
                last = message


def many_readers_of_one_client():
    """They take turns, also while the client does not read. Another client is served meanwhile."""
    with started(OPEN.replace("reactors: 3", "reactors: 1")) as server, log_in(server) as boss:
        create(boss)
        store(boss, "chat.a", "x" * 10_000)
        store(boss, "chat.b", *range(1000))
        many = log_in(server, line=narrow_line(server))
        many.send(b"".join(b"SUB $PIPIT.LAST.%d.chat.a %d\r\n" % (sid, sid) for sid in range(2, 1002)))
        equal(take(follow(server, "LAST.1.chat.b")), [Stored("999", 1001, 1000)])
        equal({each.seq for each in take(many, 1000)}, {1})
        many.send(b"SUB $PIPIT.LAST.1.chat.a 0\r\n")
        check("1000 subscriptions to history" in error_of(many.next))


def the_limit_of_tokens_is_for_the_inner_subject():
    with started(OPEN + "max_sub_tokens: 3\n") as server, log_in(server) as boss:
        create(boss)
        store(boss, "chat.a.b", "1")
        equal(take(follow(server, "LAST.1.chat.a.b")), [Stored("1", 1, 0)])
        equal(Events(server, "/sub/chat.a.b?stream=CHAT&last_event_id=0").texts(1), ["1"])
        check("token" in error_of(lambda: follow(server, "LAST.1.chat.a.b.c")))


def narrow_line(server):
    line = socket.socket()
    line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    line.settimeout(PATIENCE_S)
    line.connect(("127.0.0.1", server.port()))
    return line


def a_slow_reader_has_no_write_deadline():
    """Its only message is larger than the buffers of its socket. A plain subscriber shows when the deadline has passed."""
    with started(OPEN + 'max_payload: 8MB\nwrite_deadline: "50ms"\n') as server:
        create(boss := log_in(server), storage="memory")
        slow, plain = follow(server, "LAST.0.chat.a", line=narrow_line(server)), log_in(server, line=narrow_line(server))
        plain.subscribe("plain")
        plain.flush()
        store(boss, "chat.a", "x" * 8_000_000)
        slow.socket.recv(1, socket.MSG_PEEK)
        boss.publish("plain", "x" * 8_000_000)
        server.wait_log("Slow Consumer")
        equal(len(slow.next().data), 8_000_000)


def a_slow_reader_loses_nothing():
    with started(OPEN + "max_pending: 200KB\nslow_consumer: keep_newest\nmemory_limit: 128MB\n") as server:
        create(boss := log_in(server))
        slow, fast = follow(server, "LAST.0.chat.a", line=narrow_line(server)), follow(server, "LAST.0.chat.a")
        for _ in range(10):
            store(boss, "chat.a", *["x" * 20_000] * 40)
        for reader in (fast, slow):
            equal([each[1:] for each in take(reader, 400)], [(seq + 1, seq, "") for seq in range(400)])
        store(boss, "chat.a", "live")
        equal(take(slow), [Stored("live", 401, 400)])


def formats_of_events():
    with started(OPEN) as server, log_in(server) as boss:
        create(boss)
        raw = {}
        for version, query in (("1.1", "format=named&_=17"), ("1.0", "format=plain&r=5"), ("1.1", "stream=CHAT&format=plain")):
            line = raw[query] = socket.create_connection(("127.0.0.1", web_port(server)), PATIENCE_S)
            line.sendall(f"GET /sub/chat.*?{query} HTTP/{version}\r\nHost: h\r\n\r\n".encode())
            head = read_until(line, b"{}\n\n\r\n" if "stream" in query else b"\r\n\r\n")
            check(b"text/event-stream; charset=utf-8" in head, head)
            equal(b"Transfer-Encoding: chunked" in head, version == "1.1")
        store(boss, "chat.a", "<p>\r\nid: 7\r</p>")
        named, plain, stored = raw.values()
        data = b"data: <p>\ndata: id: 7\ndata: </p>\n\n"
        equal(read_until(named, b"\n\n\r\n"), b"30\r\nevent: chat.a\n" + data + b"\r\n")
        equal(read_until(plain, b"\n\n"), data)
        check(b"\r\nid: 1 " in read_until(stored, data))
        equal(Events(server, "/sub/chat.a?stream=CHAT&last_event_id=0+2025-01-01T00:00:00Z").texts(1), ["<p>\r\nid: 7\r</p>"])
        equal([Events(server, f"/sub/a?{query}").answer.status for query in ("format=xml", "straem=CHAT")], [400, 400])
        server.stop()
        check(read_until(named, b"0\r\n\r\n"))


def faults_of_the_configuration():
    for config, fault in (("history: [CHAT]", "needs jetstream"), (OPEN.replace("CHAT", '"chat.>"'), "must list stream names")):
        with ServerProcess(PIPIT, config, ["-t"]) as server:
            code, log = server.end()
            check(code != 0 and fault in log, log)


def a_long_search_takes_turns():
    with started(OPEN) as server:
        ann, ben = log_in(server), log_in(server)
        create(ann)
        # The subjects differ only behind the tokens that the store indexes, so a search has to compare each of them.
        room = "chat" + ".a-folder-with-a-long-name" * 8
        pinned = "chat" + ".*" * 8 + ".pinned"
        store(ann, f"{room}.pinned", "oldest")
        ann.publish("chat.room.1")
        ann.send(b"".join(ann.frame(f"{room}.{number}") for number in range(60_000)))
        store(ann, "chat.lobby.1", "newest")
        ann.subscribe("$PIPIT.AFTER.1.chat.*.1", 2)
        equal([each.text for each in take(ann, 2)], ["", "newest"])

        # Both answers come over one connection, which shows their order.
        def is_overtaken(sid):
            ann.send(ann.frame(f"$PIPIT.BEFORE.99999.50.{pinned}", reply=ann.new_inbox())
                     + b"SUB $PIPIT.LAST.1.chat.lobby.1 %d\r\n" % sid)
            answers = [ann.next(), ann.next()]
            found = [json.loads(each.data)["messages"] for each in answers if each.subject.startswith(b"_INBOX")]
            equal([each["data"] for each in found[0]], ["oldest"])
            return answers[0].data == b"newest"

        check(any(is_overtaken(sid) for sid in range(3, 13)), "the short read waits for the long one")
        ben.subscribe(f"$PIPIT.LAST.5.{pinned}")
        equal(take(ben), [Stored("oldest", 1, 0)])


if __name__ == "__main__":
    run([a_long_search_takes_turns, a_subscription_starts_at_a_time, a_gap_at_a_start_time, the_log_names_mistakes,
         stored_messages_then_new_ones, a_publisher_cannot_forge, permissions, accounts, reloads, removed_messages,
         a_stream_comes_and_goes, a_stream_is_restored, a_restart, copies, a_maximum_ends_it, scrolling_back,
         readers_join_while_messages_come, the_caught_up_marker, a_slow_reader_gets_the_marker_when_it_lacks_nothing,
         other_rooms_are_no_gap, a_gap_between_messages, each_gap_of_a_batch, a_rollup_is_a_gap, many_readers_of_one_client,
         a_purge_by_subject_is_a_gap,
         the_limit_of_tokens_is_for_the_inner_subject, the_limit_of_another_user_is_no_gap,
         a_slow_reader_has_no_write_deadline, a_slow_reader_loses_nothing, formats_of_events, faults_of_the_configuration])
