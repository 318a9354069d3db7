#!/usr/bin/env python3
"""Proves that a subscription to $PIPIT.PRESENCE.ROOM always knows who is in the room, on three reactors.

    presence_test.py PIPIT [CASE...]
"""
import json
import re
import signal
import socket
import sys
from collections import defaultdict

from tests.mqtt.device import Device
from tests.rooms.presence_view import View
from tests.rooms.shared_secret import ISSUER, SECRET, hs256_token
from tests.support.nats_client import NatsClient
from tests.support.server_process import (
    Client,
    ServerProcess,
    Skipped,
    WebClient,
    check,
    equal,
    tap,
    wait_until,
)
from tests.websocket.http_clients import Events, basic, web_port

PIPIT = sys.argv[1]
LOBBY = "$PIPIT.PRESENCE.chat.lobby"
NAMES = ("ann", "ben", "cat", "dan", "eve")


def config(presence='{ subjects: ["chat.*"], grace: "0s" }', eve='"chat.*"', more="", sockets=""):
    users = ", ".join(f"{{ user: {name}, password: p }}" for name in NAMES[:-1])
    return f"""listen: "127.0.0.1:-1", reactors: 3
websocket {{ listen: "127.0.0.1:-1", no_tls: true, http_api: true
  {sockets} }}
accounts {{
  APP {{ presence: {presence}, exports: [{{ stream: "chat.>" }}], jetstream: true, history: [CHAT]
    users: [{users}, {{ user: eve, password: p, permissions {{ subscribe: [{eve}] }} }}] }}
  OTHER {{ presence: ["chat.*"], imports: [{{ stream: {{ account: APP, subject: "chat.>" }} }}]
    users: [{{ user: other, password: p }}] }}
  PLAIN {{ users: [{{ user: plain, password: p }}] }}
}}
jetstream {{ store_dir: "@DIR@/store" }}
{more}"""


def without_logins(more=""):
    return f'listen: "127.0.0.1:-1", reactors: 3, presence: "chat.*"\n{more}'


def skip_if_left_out(server):
    if reason := server.wait_log(r"Server is ready|(\S+ is left out of this build)")[1]:
        raise Skipped(reason)


def reload(server, text, count):
    server.config.write_text(text.replace("@DIR@", str(server.folder)))
    server.send(signal.SIGHUP)
    server.wait_log("Reloaded server configuration", count)


def user(server, name, *subjects, web=False, **connect):
    """Is subscribed to the subjects, with the sids 0, 1 and so on. `name` None: without a login."""
    login = {"user": name, "pass": "p"} if name else {}
    client = (WebClient if web else Client)(web_port(server) if web else server.port(), protocol=0, **login, **connect)
    for sid, subject in enumerate(subjects):
        client.send(f"SUB {subject} {sid}")
    equal(client.flush(), [])
    return client


def leave(client):
    """Returns when the server has closed the connection."""
    client.socket.shutdown(socket.SHUT_WR)
    while client.line() is not None:
        pass
    client.close()


def apply(users, text):
    """As a page does. No message repeats what the page knows."""
    message = json.loads(text)
    equal(list(message), ["present"] if "present" in message else ["joined", "left"])
    for entry in message.get("present", []) + message.get("joined", []):
        check(entry["id"] not in users, "joined twice:", entry)
        users[entry["id"]] = entry["name"]
    for entry in message.get("left", []):
        equal(users.pop(entry["id"]), entry["name"])
    return message


class Watcher:
    def __init__(self, client, subject=LOBBY):
        self.client, self.subject, self.users, self.sizes = client, subject, {}, []
        client.send(f"SUB {subject} watch")

    def next(self):
        self.sizes.append(int(self.client.expect(f"MSG {self.subject} watch ").split()[-1]))
        message = apply(self.users, self.client.payload(self.sizes[-1]))
        equal("present" in message, len(self.sizes) == 1)
        return message

    def until(self, *ids):
        while not self.sizes or set(self.users) != set(ids):
            self.next()
        return self


def entries(*names):
    return [{"id": name, "name": name} for name in names]


def joined(*names):
    return {"joined": entries(*names), "left": []}


def left(*names):
    return {"joined": [], "left": entries(*names)}


def tabs_count_once():
    with ServerProcess(PIPIT, config()) as server:
        tabs = [user(server, "ann", "chat.lobby", "chat.lobby", web=web) for web in (False, True, False)]
        watcher = Watcher(user(server, "eve", web=True))
        equal(watcher.next(), {"present": entries("ann")})
        leave(tabs[0])
        tabs[1].send("UNSUB 0\r\nUNSUB 1")
        tabs[1].flush()
        ben = user(server, "ben", "chat.lobby workers")
        equal(watcher.next(), joined("ben"))
        leave(tabs[2])
        equal(watcher.next(), left("ann"))
        ben.send("UNSUB 0 1\r\nPUB chat.lobby 0\r\n")
        equal(watcher.next(), left("ben"))


def only_the_room_itself_counts():
    with ServerProcess(PIPIT, config(more='leafnodes { listen: "127.0.0.1:-1" }')) as server:
        remote = f'{{ url: "nats://cat:p@127.0.0.1:{server.port("leafnode connections")}" }}'
        with ServerProcess(PIPIT, f'listen: "127.0.0.1:-1", leafnodes {{ remotes: [{remote}] }}') as leaf:
            ann = user(server, "ann", "chat.*", "chat.>", "chat.other", "chat.lobby.more", echo=False,
                       headers=True, no_responders=True)
            importer, far = user(server, "other", "chat.lobby"), user(leaf, None, "chat.lobby", "far")
            ann.send("SUB answer 9")
            wait_until(lambda: ann.send("PUB far answer 0\r\n") or not ann.flush())
            watchers = [Watcher(user(server, name)) for name in ("ben", "dan")]
            for watcher in watchers:
                equal(watcher.next(), {"present": []})
            equal(Watcher(importer).next(), {"present": entries("other")})
            forged = json.dumps(joined("forged"))
            for client in (ann, far):
                client.send(f"PUB {LOBBY} {len(forged)}\r\n{forged}")
                client.flush()
            ann.send("SUB chat.lobby 8")
            equal(watchers[0].next(), joined("ann"))


def refusals_name_the_cause():
    with ServerProcess(PIPIT, config(eve='"chat.open"')) as server:
        for name, room, cause in (("ann", "news.*", ": the configuration has no presence for this subject"),
                                  ("eve", "chat.*", ""),
                                  ("ann", "news", ": the configuration has no presence for this subject"),
                                  ("plain", "chat.lobby", ": the configuration has no presence for this subject"),
                                  ("eve", "chat.lobby", "")):
            client = user(server, name)
            for subject in (f"$PIPIT.PRESENCE.{room}", f"$PIPIT.COUNT.{room}"):
                client.send(f"SUB {subject} 1")
                equal(client.flush(), [f"""-ERR 'Permissions Violation for Subscription to "{subject}"{cause}'"""])
        equal(Watcher(user(server, "eve"), "$PIPIT.PRESENCE.chat.open").next(), {"present": []})
    with ServerProcess(PIPIT, config('["a..b"]')) as server:
        code, log = server.end()
        check(code != 0 and re.search(r'server.conf:5:\d+: presence: "a..b" is not a valid subject', log), log)


def a_reconnect_within_the_grace_shows_nothing():
    with ServerProcess(PIPIT, config('{ subjects: "chat.*", grace: "1h" }')) as server:
        ann = user(server, "ann", "chat.lobby")
        watcher = Watcher(user(server, "eve")).until("ann")
        leave(ann)
        clients = [user(server, "ben", "chat.lobby")]
        equal(watcher.next(), joined("ben"))
        equal(Watcher(user(server, "eve")).next(), {"present": entries("ann", "ben")})
        clients += [user(server, name, "chat.lobby") for name in ("ann", "cat")]
        equal(watcher.next(), joined("cat"))
        reload(server, config('{ subjects: "chat.*", grace: "300ms" }'), 1)
        leave(clients[1])
        equal(watcher.next(), left("ann"))


def tokens_count_by_their_subject():
    provider = f'issuer: "{ISSUER}", audience: chat, secret: "{SECRET}", user: "{{{{claim(name)}}}}"'
    with ServerProcess(PIPIT, without_logins(f"authorization {{ openid {{ {provider} }} }}")) as server:
        skip_if_left_out(server)
        pages = [user(server, None, "chat.lobby", auth_token=hs256_token(sub=sub, name=name))
                 for sub, name in (("1", "Ann"), ("2", "Ann"), ("1", "Ben"))]
        equal(Watcher(pages[0]).next(), {"present": [{"id": f"{ISSUER}#{sub}", "name": "Ann"} for sub in "12"]})


def a_second_login_changes_the_user():
    with ServerProcess(PIPIT, config()) as server:
        client = user(server, "ann", "chat.lobby")
        watcher = Watcher(user(server, "eve")).until("ann")
        client.send('CONNECT {"user":"ben","pass":"p"}\r\nSUB chat.lobby 1')
        watcher.until("ben")
        client.send('CONNECT {"user":"other","pass":"p"}\r\nSUB chat.lobby 1')
        equal(watcher.next(), left("ben"))


def reloads_change_rooms_and_rights():
    with ServerProcess(PIPIT, config("[]")) as server:
        clients = [user(server, name, "chat.lobby") for name in ("ann", "ben", "eve")]
        reload(server, config(), 1)
        watcher, eve = (Watcher(user(server, name)).until("ann", "ben", "eve") for name in ("cat", "eve"))
        reload(server, config(eve='"chat.open"'), 2)
        equal(watcher.next(), left("eve"))
        check(any(line.startswith(f"-ERR 'Permissions Violation for Subscription to \"{LOBBY}\"")
                  for line in eve.client.flush()))
        reload(server, config('{ subjects: "news", grace: "0s" }'), 3)
        check(watcher.client.expect("-ERR").endswith("the configuration has no presence for this subject'"))
        leave(clients[0])
        reload(server, config(), 4)
        Watcher(watcher.client).until("ben")


def devices_count_while_they_are_connected():
    with ServerProcess(PIPIT, config(more='mqtt { listen: "127.0.0.1:-1" }')) as server:
        skip_if_left_out(server)

        def device(name, **more):
            return Device(server.port("MQTT clients"), name + "-phone", user=name, password="p", **more)

        watcher = Watcher(user(server, "eve")).until()
        wild, ann = device("ben"), device("ann", clean=False)
        wild.subscribe("chat/lobby/#", "chat/+")
        ann.subscribe("chat/lobby", qos=1)
        equal(watcher.next(), joined("ann"))
        ann.goodbye()
        equal(watcher.next(), left("ann"))
        ann = device("ann", clean=False, keep_alive=1)
        equal(watcher.next(), joined("ann"))
        equal(watcher.next(), left("ann"))


def event_streams_count_and_watch():
    with ServerProcess(PIPIT, config()) as server:
        watcher = Events(server, f"/sub/{LOBBY}", basic("eve", "p"))
        equal(json.loads(watcher.next()["data"]), {"present": []})
        ann = Events(server, "/sub/chat.lobby", basic("ann", "p"))
        equal(json.loads(watcher.next()["data"]), joined("ann"))
        counts = Events(server, "/sub/$PIPIT.COUNT.chat.*", basic("eve", "p"))
        equal([(event["subject"], json.loads(event["data"])) for event in (counts.next(), counts.next())],
              [("$PIPIT.COUNT.chat.*", {"count": 0}), ("$PIPIT.COUNT.chat.lobby", {"count": 1})])
        ann.answer.close()
        ann.connection.close()
        equal(json.loads(watcher.next()["data"]), left("ann"))
        refused = Events(server, "/sub/$PIPIT.PRESENCE.news", basic("ann", "p")).answer
        check(refused.status == 403 and b"no presence" in refused.read())


def readers_of_history_count():
    with ServerProcess(PIPIT, config()) as server:
        with NatsClient(server.port(), user="dan", **{"pass": "p"}) as dan:
            dan.request("$JS.API.STREAM.CREATE.CHAT", json.dumps({"name": "CHAT", "subjects": ["chat.>"]}))
        watcher = Watcher(user(server, "eve")).until()
        readers = [user(server, "dan", "$PIPIT.LAST.5.chat.*", headers=True)]
        for name, start in (("ann", "LAST.5"), ("ben", "AFTER.0")):
            readers.append(user(server, name, f"$PIPIT.{start}.chat.lobby", headers=True))
            equal(watcher.next(), joined(name))
        readers.append(Events(server, "/sub/chat.lobby?stream=CHAT", basic("cat", "p")))
        equal(watcher.next(), joined("cat"))
        leave(readers[1])
        equal(watcher.next(), left("ann"))


def clients_without_a_login_are_users_of_their_own():
    with ServerProcess(PIPIT, without_logins()) as server:
        names = {'"<b>\n': '"<b>\n', "x" + "ü" * 200: "x" + "ü" * 127, "": ""}
        clients = [Client(server.port(), name=name) for name in names]
        for client in clients:
            client.send("SUB chat.lobby 1")
        ids = [f"#{client.info['client_id']}" for client in clients]
        watcher = Watcher(user(server, None)).until(*ids)
        equal(watcher.users, dict(zip(ids, names.values(), strict=True)))
        leave(clients[0])
        watcher.until(*ids[1:])


def crowd(server, count):
    """Clients with long names, which join at once, and their ids."""
    clients = [Client(server.port(), protocol=0, name="n" * 200) for _ in range(count)]
    for client in clients:
        client.send("SUB chat.lobby 1")
    return clients, [f"#{client.info['client_id']}" for client in clients]


def a_crowd_gets_few_messages():
    with ServerProcess(PIPIT, without_logins()) as server:
        clients, ids = crowd(server, 150)
        watchers = [Watcher(client) for client in clients]
        for watcher in watchers:
            check(len(watcher.until(*ids).sizes) < 50, watcher.sizes)


def long_lists_continue():
    with ServerProcess(PIPIT, without_logins("max_payload: 1000")) as server:
        early = Watcher(user(server, None)).until()
        clients, ids = crowd(server, 40)
        early.until(*ids)
        late = Watcher(user(server, None)).until(*ids)
        for client in clients:
            client.close()
        clients, ids = crowd(server, 10)
        for watcher in (early, late):
            check(900 < max(watcher.until(*ids).sizes) <= 1000, watcher.sizes)


def await_overflow(server, client, is_ended):
    """The reactor of `client` may send its lists later than other reactors do, and a reader could then keep up."""
    def has_overflowed():
        [state] = server.json(f"/connz?cid={client.info['client_id']}")["connections"]
        return state["subscriptions"] <= 700 if is_ended else state["pending_bytes"] > 400 << 10

    wait_until(has_overflowed)


def a_slow_reader_gets_all_or_an_error():
    """One client asks for more lists than its socket holds, and reads when the server has sent them."""
    for rule, is_ended in (('slow_consumer { "$PIPIT.>": keep_newest }', False),
                           ("no_fast_producer_stall: true, max_pending: 400KB", True)):
        with ServerProcess(PIPIT, without_logins(f'http: "127.0.0.1:-1", max_payload: 4KB\n{rule}')) as server:
            clients, ids = crowd(server, 60)
            Watcher(user(server, None)).until(*ids)
            slow, lists, ended = user(server, None), defaultdict(dict), set()
            slow.send("\r\n".join(f"SUB {LOBBY} {sid}" for sid in range(700)) + "\r\nSUB chat.lobby 700")
            Watcher(user(server, None)).until(*ids, f"#{slow.info['client_id']}")
            await_overflow(server, slow, is_ended)
            unfinished = set(map(str, range(700)))
            while unfinished:
                line = slow.line()
                if error := re.search(r'\(sid "(\d+)"\): the client reads too slowly', line):
                    ended.add(error[1])
                    unfinished.discard(error[1])
                    continue
                _, _, sid, size = line.split()
                check(sid not in ended)
                apply(lists[sid], slow.payload(int(size)))
                if len(lists[sid]) == len(clients) + 1:
                    unfinished.discard(sid)
            equal(bool(ended), is_ended)


def a_silent_websocket_is_absent_until_it_answers():
    with ServerProcess(PIPIT, config(more="ping_max: 1000", sockets='ping_interval: "300ms"')) as server:
        watcher = Watcher(user(server, "eve")).until()
        ann = user(server, "ann", "chat.lobby", web=True)
        equal([watcher.next(), watcher.next()], [joined("ann"), left("ann")])
        wait_until(lambda: ann.send("PONG") or watcher.client.flush())


def only_those_who_may_receive_are_listed():
    mqtt = 'mqtt { listen: "127.0.0.1:-1", filter_subscriptions: true }'
    grace = '{ subjects: ["chat.*"], grace: "1h" }'
    with ServerProcess(PIPIT, config(grace, eve='"chat.garden"', more=mqtt)) as server:
        skip_if_left_out(server)
        eve = Device(server.port("MQTT clients"), "eve", user="eve", password="p")
        equal(list(eve.subscribe("chat/lobby")), [0])
        ann = user(server, "ann", "chat.lobby")
        watcher = Watcher(user(server, "ben"))
        equal(watcher.next(), {"present": entries("ann")})
        reload(server, config(grace, more=mqtt), 1)
        equal(watcher.next(), joined("eve"))
        reload(server, config(grace, eve='"chat.garden"', more=mqtt), 2)
        equal(watcher.next(), left("eve"))
        ann.close()


def view(server, name, subject):
    return View(NatsClient(server.port(), **({"user": name, "pass": "p"} if name else {})), subject)


def counts_follow_the_list():
    with ServerProcess(PIPIT, config()) as server:
        tabs = [user(server, "ann", "chat.lobby") for _ in range(2)]
        count = view(server, "dan", "$PIPIT.COUNT.chat.lobby")
        equal(count.next(), {"count": 1})
        watcher = Watcher(user(server, "cat")).until("ann")
        leave(tabs[0])
        ben = user(server, "ben", "chat.lobby")
        equal([count.next(), watcher.next()], [{"count": 2}, joined("ben")])
        leave(tabs[1])
        leave(ben)
        count.until(lobby=0)


def a_counted_crowd_gets_few_bytes():
    with ServerProcess(PIPIT, without_logins()) as server:
        counts = [view(server, None, "$PIPIT.COUNT.chat.lobby") for _ in range(150)]
        for count in counts:
            count.client.subscribe("chat.lobby", 3, wait=False)
        for count in counts:
            check(len(count.until(lobby=150).sizes) < 50 and max(count.sizes) == len('{"count":150}'), count.sizes)


def wildcards_show_the_rooms_that_one_may_read():
    def rights(denied):
        return config().replace('subscribe: ["chat.*"]', f'subscribe {{ allow: [">"], deny: ["chat.{denied}"] }}')

    with ServerProcess(PIPIT, rights("staff")) as server:
        ann, _ben = user(server, "ann", "chat.lobby", "chat.staff"), user(server, "ben", "chat.lobby")
        _stranger = user(server, "other", "chat.elsewhere")
        everything = [view(server, "dan", f"$PIPIT.PRESENCE.{pattern}") for pattern in ("chat.*", ">", "*.>")]
        lobbies = view(server, "dan", "$PIPIT.PRESENCE.*.lobby")
        lists, counts = (view(server, "eve", f"$PIPIT.{verb}.chat.>") for verb in ("PRESENCE", "COUNT"))
        equal([lists.next(), lists.next()], [{"present": []}, {"present": entries("ann", "ben")}])
        equal([counts.next(), counts.next()], [{"count": 0}, {"count": 2}])
        _cat = user(server, "cat", "chat.staff", "chat.garden")
        ann.send("UNSUB 0")
        for each in everything:
            each.until(lobby={"ben"}, staff={"ann", "cat"}, garden={"cat"})
        lobbies.until(lobby={"ben"})
        lists.until(lobby={"ben"}, garden={"cat"})
        counts.until(lobby=1, garden=1)
        equal([lobbies.seen, lists.seen, counts.seen], [{"lobby"}, {"lobby", "garden"}, {"lobby", "garden"}])
        reload(server, rights("lobby"), 1)
        lists.until(staff={"ann", "cat"}, garden={"cat"})
        counts.until(staff=2, garden=1)
        reload(server, config('{ subjects: "chat.garden", grace: "0s" }'), 2)
        everything[0].until(garden={"cat"})


def rooms_that_fall_due_together_are_all_reported():
    rooms = {f"r{number}": 1 for number in range(2500)}  # one step takes about 512
    with ServerProcess(PIPIT, config()) as server:
        counts = view(server, "dan", "$PIPIT.COUNT.chat.*").until()
        ann = user(server, "ann", *(f"chat.{room}" for room in rooms))
        counts.until(**rooms)
        leave(ann)
        equal(len(counts.until().messages), 1 + 2 * len(rooms))


def a_rule_for_the_wildcard_reveals_no_other_room():
    with ServerProcess(PIPIT, config(eve='"chat.lobby", "chat.zoo", "$PIPIT.>", "_INBOX.>"')) as server:
        _ann, eve = user(server, "ann", "chat.lobby", "chat.staff"), user(server, "eve")
        for subject in ("$PIPIT.PRESENCE.chat.staff", "$PIPIT.COUNT.chat.staff", "$PIPIT.AFTER.0.chat.*"):
            eve.send(f"SUB {subject} 1")
            equal(eve.flush(), [f"""-ERR 'Permissions Violation for Subscription to "{subject}"'"""])
        lists = view(server, "eve", "$PIPIT.PRESENCE.chat.*").until(lobby={"ann"})
        counts = view(server, "eve", "$PIPIT.COUNT.>").until(lobby=1)
        _ben = user(server, "ben", "chat.staff", "chat.zoo")
        equal(lists.until(lobby={"ann"}, zoo={"ben"}).seen, {"lobby", "zoo"})
        equal(counts.until(lobby=1, zoo=1).seen, {"lobby", "zoo"})
        reload(server, config(eve='"chat.zoo", "$PIPIT.>", "_INBOX.>"'), 1)
        lists.until(zoo={"ben"})
        counts.until(zoo=1)


def a_denied_list_leaves_the_count():
    denied = 'subscribe { deny: ["$PIPIT.PRESENCE.chat.staff", "$PIPIT.COUNT.chat.lobby"] }'
    with ServerProcess(PIPIT, config().replace('subscribe: ["chat.*"]', denied)) as server:
        _ann, eve = user(server, "ann", "chat.lobby", "chat.staff"), user(server, "eve")
        for subject in ("$PIPIT.PRESENCE.chat.staff", "$PIPIT.COUNT.chat.lobby"):
            eve.send(f"SUB {subject} 1")
            equal(eve.flush(), [f"""-ERR 'Permissions Violation for Subscription to "{subject}"'"""])
        lists = view(server, "eve", "$PIPIT.PRESENCE.chat.*").until(lobby={"ann"})
        counts = view(server, "eve", "$PIPIT.COUNT.chat.*").until(staff=1)
        _ben = user(server, "ben", "chat.lobby", "chat.staff", "chat.zoo")
        equal(lists.until(lobby={"ann", "ben"}, zoo={"ben"}).seen, {"lobby", "zoo"})
        equal(counts.until(staff=2, zoo=1).seen, {"staff", "zoo"})


def chosen_claims_are_shown():
    provider = f'issuer: "{ISSUER}", audience: chat, secret: "{SECRET}", presence_claims: [bio, picture, org.roles]'
    with ServerProcess(PIPIT, without_logins(f"authorization {{ openid {{ {provider} }} }}").replace(
            '"chat.*"', '{ subjects: "chat.*", grace: "0s" }')) as server:
        skip_if_left_out(server)
        claims = {"ann": {"picture": '"<ü>', "org": {"roles": ["a", {"b": 1}], "pay": 2}, "email": "a@example.org"},
                  "ben": {"bio": "x" * 1015, "picture": "b.png"}, "cat": {}, "dan": {"bio": "x" * 1014, "picture": "d.png"}}
        pages = [user(server, None, "chat.lobby", auth_token=hs256_token(sub=name, **its)) for name, its in claims.items()]
        watcher = Watcher(pages[2])
        equal([entry.get("data") for entry in watcher.next()["present"]],
              [{"picture": '"<ü>', "org.roles": ["a", {"b": 1}]}, {"picture": "b.png"}, None, {"bio": "x" * 1014}])
        server.wait_log('the token of "ben": presence omits the claim "bio", because presence_claims may take 1 KB')
        leave(pages[0])
        equal(watcher.next(), {"joined": [], "left": [{"id": f"{ISSUER}#ann", "name": "ann"}]})


CASES = [only_those_who_may_receive_are_listed, counts_follow_the_list, a_counted_crowd_gets_few_bytes,
         wildcards_show_the_rooms_that_one_may_read, a_denied_list_leaves_the_count, chosen_claims_are_shown,
         tabs_count_once, tokens_count_by_their_subject, only_the_room_itself_counts, refusals_name_the_cause,
         a_reconnect_within_the_grace_shows_nothing, a_second_login_changes_the_user, reloads_change_rooms_and_rights,
         devices_count_while_they_are_connected, event_streams_count_and_watch, readers_of_history_count,
         a_silent_websocket_is_absent_until_it_answers,
         clients_without_a_login_are_users_of_their_own, a_crowd_gets_few_messages, long_lists_continue,
         a_slow_reader_gets_all_or_an_error, a_rule_for_the_wildcard_reveals_no_other_room,
         rooms_that_fall_due_together_are_all_reported]

if __name__ == "__main__":
    tap([(case.__name__.replace("_", " "), case) for case in CASES if case.__name__ in sys.argv[2:] or not sys.argv[2:]],
        at_once=7)
