#!/usr/bin/env python3
"""Proves that a reload changes what users may do as in the genuine nats-server, and that monitoring and
log name them as there: the same conversation with both, and the same answers.

    users_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""
import json
import os
import re
import signal
import sys
from pathlib import Path

from tests.support.server_process import (
    Client,
    ServerProcess,
    beside_genuine,
    check,
    equal,
    tap,
    told_alike,
)

PIPIT = str(Path(sys.argv[1]).resolve())
SERVERS = beside_genuine(PIPIT, minor=14)

HEAD = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1"\n'
HASH = "$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"  # of "secret"
SALTED_ANEW = "$2b$04$ABCDEFGHIJKLMNOPQRSTUux/yVoHLb2P5.QxxfIdIyVUJvRQqUe5S"  # of "secret", too
OF_ANOTHER = "$2b$04$ABCDEFGHIJKLMNOPQRSTUubdTkc8VfDg3xLFFedNQLivmNw6I3T6K"
SLOW_HASH = "$2b$11$abcdefghijklmnopqrstuuViuGI07N4McP9Kl.tD6XMEzyuvcY8LG"  # of "secret", with cost 11
REFUSED = "-ERR 'Authorization Violation'"


def users(*entries, more=""):
    return f"{HEAD}authorization {{ users: [\n{chr(10).join(entries)}\n] }}\n{more}"


def reload(server, config):
    server.config.write_text(config)
    server.reloads = getattr(server, "reloads", 0) + 1
    server.send(signal.SIGHUP)
    server.wait_log(r"Reloaded.* configuration", server.reloads)


def connect(server, **options):
    return Client(server.port(), protocol=0, name="x", **options)  # 0: no second INFO


def login(server, user, password="x"):
    return connect(server, user=user, **{"pass": password})


def rest(client):
    """What else it is told until it is closed."""
    lines = []
    while (line := client.line()) is not None:
        lines.append(line)
    return lines


def rights_change(binary):
    before = users("{ user: all, password: x }",
                   '{ user: ann, password: x, permissions { subscribe: ["a.>", "b.> q"] } }',
                   "{ user: bob, password: x, permissions { publish: old } }")
    after = users("{ user: all, password: x }",
                  '{ user: ann, password: x, permissions { subscribe { allow: "a.*", deny: "a.secret" } } }',
                  "{ user: bob, password: x, permissions { publish: new } }")
    with ServerProcess(binary, config=before) as server:
        server.ready()
        everybody = [login(server, name) for name in ("all", "ann", "bob")]
        one, ann, bob = everybody
        for line in ("SUB a.* 1", "SUB a.b.c 2", "SUB b.c q 3"):
            ann.send(line)
        bob.send("PUB old 0\r\n")
        told = [client.flush() for client in everybody]
        reload(server, after)
        # The second PONG comes from behind the reload for certain.
        bob.flush()
        told.append(sorted(ann.flush() + bob.flush() + ann.flush()))
        for line in ("PUB old 0\r\n", "PUB new 0\r\n"):
            bob.send(line)
        for subject in ("a.secret", "a.b", "a.b.c", "b.c"):
            one.send(f"PUB {subject} 0\r\n")
        told += [client.flush() for client in (bob, one, ann)]
        server.wait_log(r'Removed sub "a.b.c" \(sid "2"\).* not authorized')
        server.wait_log(r'Removed sub "b.c" using queue "q" \(sid "3"\).* not authorized')
        server.wait_log(r'Publish Violation - Subject "old"')
        return told


def test_rights_change():
    told = told_alike(SERVERS, rights_change)
    equal(told[3], ['-ERR \'Permissions Violation for Subscription to "a.b.c" (sid "2")\'',
                    '-ERR \'Permissions Violation for Subscription to "b.c" using queue "q" (sid "3")\''])
    equal(told[4], ['-ERR \'Permissions Violation for Publish to "old"\''])
    equal(told[6], ["MSG a.b 1 0", ""])


def credentials_go(binary):
    before = users("{ user: stays, password: x }", "{ user: changed, password: x }", "{ user: gone, password: x }",
                   "{ user: web, password: x }", "{ user: hashed, password: secret }")
    after = users("{ user: stays, password: x }", "{ user: changed, password: y }",
                  "{ user: web, password: x, connection_types: [websocket] }",
                  f'{{ user: hashed, password: "{HASH}" }}')
    with ServerProcess(binary, config=before) as server:
        server.ready()
        stays, changed, gone, web = [login(server, name) for name in ("stays", "changed", "gone", "web")]
        hashed = login(server, "hashed", "secret")
        for client in (stays, changed, gone, web, hashed):
            client.flush()
        reload(server, after)
        return [stays.flush() + stays.flush(), hashed.flush() + hashed.flush(),
                *(is_closed(server, client) for client in (changed, web, gone))]


def is_closed(server, client):
    """Pipit gives no error text after a reload: official clients never come back after two of them. nats-server does."""
    lines = rest(client)
    return lines == [] or (str(server.binary) != PIPIT and lines == [REFUSED])


def test_credentials_go():
    equal(told_alike(SERVERS, credentials_go), [[], [], True, True, True])


def hashes_change(binary):
    """Hashes of the same password with other salts, the password itself, and the hash of another one."""
    # nats-server lets nobody in by a no_auth_user with a hash.
    more = "no_auth_user: page" if binary == PIPIT else ""

    def config(password):
        return users(*(f'{{ user: {name}, password: "{password}" }}' for name in ("ann", "page")), more=more)

    with ServerProcess(binary, config=config(HASH)) as server:
        server.ready()
        clients = [login(server, "ann", "secret") for _ in range(3)]
        unnamed = [Client(server.port(), name="x", protocol=0)] if more else []
        told = []
        for password in (SALTED_ANEW, HASH, "secret", SALTED_ANEW):
            told.append([client.flush() for client in clients + unnamed][:3])
            reload(server, config(password))
            # This one is checked with those that are there.
            equal(login(server, "ann", "secret").flush(), [])
            told.append([client.flush() + client.flush() for client in clients])
        reload(server, config(OF_ANOTHER))
        told.append([is_closed(server, client) for client in clients])
        equal([client.flush() for client in unnamed], [[]] * len(unnamed))
        return told


def test_hashes_change():
    equal(told_alike(SERVERS, hashes_change), [[[]] * 3] * 8 + [[True] * 3])


def threads_that_worked(server):
    """How many threads have used a tenth of a second or more of a processor."""
    ticks = [int(stat.read_text().rpartition(")")[2].split()[11]) for stat in Path(f"/proc/{server.pid}/task").glob("*/stat")]
    return sum(10 * one >= os.sysconf("SC_CLK_TCK") for one in ticks)


def test_forty_users_at_once():
    """One thread would hash their passwords for longer than a login usually may take."""
    names = [f"user{number}" for number in range(40)]
    config = users(*(f'{{ user: {name}, password: "{SLOW_HASH}" }}' for name in names))
    # The hashes take 5 s of a processor, which a busy machine stretches.
    with ServerProcess(PIPIT, config=config.replace("authorization {", "authorization { timeout: 60,")) as server:
        server.ready()
        clients = [login(server, name, "secret") for name in names]
        for client in clients:
            client.send("PING")
        equal([client.line() for client in clients], ["PONG"] * len(clients))
        check(threads_that_worked(server) >= min(2, len(os.sched_getaffinity(0))))


def authorization_comes(binary):
    with ServerProcess(binary, config=HEAD) as server:
        server.ready()
        named, silent = connect(server), Client(server.port())
        silent.send("SUB a 1")
        silent.expect("+OK")
        named.flush()
        reload(server, users("{ user: all, password: x }"))
        one = login(server, "all")
        one.send("PUB a 0\r\n")
        one.flush()
        silent.send("PING")
        return [is_closed(server, named), rest(silent)]


def test_authorization_comes():
    equal(told_alike(SERVERS, authorization_comes), [True, [REFUSED]])


def test_no_auth_user_changes():
    """nats-server refuses to reload that. Whoever gave no credentials is whom it names now, or nobody."""
    def config(more):
        return users("{ user: all, password: x }", "{ user: page, password: x, permissions { publish: page } }", more=more)
    with ServerProcess(PIPIT, config=config("no_auth_user: all")) as server:
        server.ready()
        named, unnamed = login(server, "all"), [connect(server), Client(server.port())]
        for client in unnamed:
            client.send("PUB secret 0\r\n")
            check("-ERR" not in "".join(client.flush()))
        reload(server, config("no_auth_user: page"))
        for client in unnamed:
            client.flush()
            client.flush()  # from behind the reload for certain
            client.send("PUB secret 0\r\n")
            check("-ERR 'Permissions Violation for Publish to \"secret\"'" in client.flush())
        reload(server, config(""))
        for client in unnamed:
            equal(rest(client), [])
        named.flush()


def denied_by_consumer(binary):
    """What is denied does not come through a consumer either, once a subscription was wide enough for it."""
    config = users("{ user: ann, password: x, permissions { subscribe { deny: \"secret.>\" } } }",
                   more='jetstream { store_dir: "@DIR@" }')
    with ServerProcess(binary, config=config) as server:
        server.ready()
        ann = login(server, "ann")
        ann.send("SUB r 1")

        def answer():
            return next(line for line in iter(ann.line, None) if line.startswith("MSG")).split()[1]

        def ask(subject, **request):
            payload = json.dumps(request) if request else ""
            ann.send(f"PUB {subject} r {len(payload)}\r\n{payload}")
            answer()

        ask("$JS.API.STREAM.CREATE.S", name="S", subjects=["secret.*", "open.*"])
        for subject in ("secret.a", "open.a"):
            ask(subject)
        ann.send("SUB > 2")
        ann.send("UNSUB 2")
        ann.send("SUB in 3")
        ann.flush()
        payload = json.dumps({"stream_name": "S", "config": {"deliver_subject": "in", "ack_policy": "none"}})
        ann.send(f"PUB $JS.API.CONSUMER.CREATE.S {len(payload)}\r\n{payload}")
        return answer()


def test_denied_by_consumer():
    equal(told_alike(SERVERS, denied_by_consumer), "open.a")


def names(binary):
    config = users("{ user: ann, password: x }", "{ user: page, password: x }", more="no_auth_user: page")
    with ServerProcess(binary, config=config) as server:
        server.ready()
        clients = [login(server, "ann"), connect(server), Client(server.port())]
        for client in clients:
            client.flush()
        shown = server.json("/connz?auth=1&sort=cid")["connections"]
        varz = server.json("/varz")
        Client(server.port(), user="ann", **{"pass": "wrong"}).expect(REFUSED)
        server.wait_log(r'authentication error - User "ann"')
        clients[0].send("SUB a _sys_ 7")
        clients[0].expect("-ERR")
        server.wait_log(r'"\$G/user:ann" - Subscription Violation - Subject "a", Queue: "_sys_", SID 7')
        return [[c["authorized_user"] for c in shown], varz.get("auth_required")]


def test_names():
    equal(told_alike(SERVERS, names), [["ann", "page", "page"], True])


def traced(binary):
    """Who asks for the trace of a message gets one, and the message goes on only if it is to."""
    config = users("{ user: ann, password: x, permissions { publish { deny: secret } } }")
    with ServerProcess(binary, config=config) as server:
        server.ready()
        ann = connect(server, user="ann", headers=True, **{"pass": "x"})
        ann.send("SUB a 1\r\nSUB told.* 2")
        told = []
        for to, only in (("told.1", "true"), ("told.2", "0"), ("secret", "true")):
            headers = f"NATS/1.0\r\nNats-Trace-Dest: {to}\r\nNats-Trace-Only: {only}\r\n\r\n"
            ann.send(f"HPUB a {len(headers)} {len(headers)}\r\n{headers}")
            got = []
            while len(got) < (2 if only == "0" else 1):
                words = ann.line().split()
                if words[0] == "-ERR":
                    got.append(" ".join(words))
                    continue
                body = ann.payload(int(words[-1]))
                trace = json.loads(body)["events"][0] if words[1].startswith("told") else {}
                got.append([words[1], trace.get("type"), trace.get("acc"), trace.get("subj")])
            told.append(sorted(got))
        return [*told, ann.flush()]


def test_traced():
    told = told_alike(SERVERS, traced)
    equal(told[0], [["told.1", "in", "$G", "a"]])
    equal(told[1], [["a", None, None, None], ["told.2", "in", "$G", "a"]])
    equal(told[3], [])


def accounts(binary):
    def config(ann, bob):
        return f"""{HEAD}accounts {{ A {{ users: [ {ann} ] }}, B {{ users: [ {bob} ] }} }}
            authorization {{ users: [ {{ user: eve, password: x }} ] }}"""

    ann, bob = "{ user: ann, password: x }", "{ user: bob, password: x }"
    with ServerProcess(binary, config=config(ann, bob)) as server:
        server.ready()
        clients = [login(server, name) for name in ("ann", "bob", "eve")]
        for client in clients:
            client.send("SUB a 1\r\nPUB a 0\r\n")
            equal(client.flush(), ["MSG a 1 0", ""])
        told = [[(c["authorized_user"], c.get("account")) for c in
                 server.json("/connz?auth=1&sort=cid")["connections"]],
                server.json("/connz?acc=B")["total"],
                sorted(set(server.json("/accountz")["accounts"]) - {"$SYS"}),
                sorted((a["acc"], a["conns"], a["sent"]["msgs"]) for a in
                       server.json("/accstatz")["account_statz"] if a["acc"] in ("A", "B"))]
        detail = server.json("/accountz?acc=A")["account_detail"]
        told.append([detail["account_name"], detail["client_connections"]])
        # A user who moved to another account is disconnected.
        reload(server, config(f"{ann}, {bob}", ""))
        told += [rest(clients[1]), clients[0].flush() + clients[0].flush()]
        bob_again = login(server, "bob")
        bob_again.send("PUB a 0\r\n")
        bob_again.flush()
        return [*told, clients[0].flush(), clients[2].flush()]


def test_accounts():
    told = told_alike(SERVERS, accounts)
    equal(told[0], [("ann", "A"), ("bob", "B"), ("eve", None)])
    equal(told[5:], [[], [], ["MSG a 1 0", ""], []])


def test_republish_to_an_ack():
    """What a stream republishes is no acknowledgement: whoever publishes to the stream may have no right to it."""
    config = users("{ user: all, password: x }", """{ user: ann, password: x, permissions { publish: [
        mine, "r.ann" ] } }""", more='jetstream { store_dir: "@DIR@" }')
    with ServerProcess(PIPIT, config=config) as server:
        server.ready()
        one, ann = login(server, "all"), login(server, "ann")
        inboxes = {one: "r.one", ann: "r.ann"}
        for client, inbox in inboxes.items():
            client.send(f"SUB {inbox} 1")

        def ask(client, subject, **request):
            payload = json.dumps(request) if request else ""
            client.send(f"PUB {subject} {inboxes[client]} {len(payload)}\r\n{payload}")
            return client.line().split(), client.line()

        ask(one, "$JS.API.STREAM.CREATE.W", name="W", subjects=["w"])
        ask(one, "$JS.API.CONSUMER.CREATE.W.c", stream_name="W",
            config={"name": "c", "durable_name": "c", "ack_policy": "explicit"})
        ask(one, "w")
        reply = ask(one, "$JS.API.CONSUMER.MSG.NEXT.W.c")[0][3]
        check(reply.startswith("$JS.ACK.W.c."), reply)
        one.send(f"PUB other {reply} 0\r\n")
        one.expect("-ERR 'Permissions Violation for Publish with Reply")
        made = ask(one, "$JS.API.STREAM.CREATE.MINE", name="MINE", subjects=["mine"],
                   republish={"src": "mine", "dest": reply})
        check('"did_create":true' in made[1], made)
        ask(ann, "mine")
        told = json.loads(ask(one, "$JS.API.CONSUMER.INFO.W.c")[1])
        equal(told["num_ack_pending"], 1)


if __name__ == "__main__":
    tap([(re.sub("^test_", "", name), case) for name, case in list(globals().items())
         if name.startswith("test_")])
