#!/usr/bin/env python3
"""Proves that accounts are kept apart, limited and told of as in the genuine nats-server: the same
conversation with both, and the same answers, but for times, numbers and what only one of them has.

    accounts_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""
import json
import os
import re
import signal
import sys
import tempfile
from functools import partial
from pathlib import Path

from tests.support.server_process import (
    Client,
    ServerProcess,
    beside_genuine,
    equal,
    tap,
    wait_until,
)

PIPIT = str(Path(sys.argv[1]).resolve())
SERVERS = beside_genuine(PIPIT, minor=15)

CONFIG = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: one
jetstream { store_dir: "%s", max_mem: 1mb, max_file: 10mb }
accounts {
  SYS { users: [{ user: sys, password: x }] }
  A { users: [{ user: a, password: x, permissions { publish: ">", subscribe { deny: secret } } }]
      jetstream { max_store: 2000, max_streams: 1, max_consumers: 1 }
      limits { max_conn: %d, max_subs: %d, max_payload: 1000 } }
  B { users: [{ user: b, password: x }], jetstream: enabled }
  C { users: [{ user: c, password: x }] }
}
system_account: SYS
"""
# Fields that differ from run to run, or that nats-server counts or shows otherwise.
VARIES = {
    "id", "server_id", "time", "now", "seq", "start", "stop", "rtt", "created", "ts", "timestamp", "feature_flags",
    "flags", "update_time", "uptime", "idle", "last_activity", "port", "cid", "mem", "cpu", "cores", "gomaxprocs",
    "subscriptions", "num_subscriptions", "sublist_stats", "imports", "exports", "sent", "received", "host",
    "sent_to_clients", "received_from_clients", "total_connections", "in_msgs", "out_msgs", "in_bytes", "out_bytes",
    "metadata", "pending_bytes", "config", "api", "total", "offset", "limit", "jetstream_varz", "active_accounts", "accounts", "stats",
}


def plain(value):
    """Without what differs from run to run; lists in order."""
    if isinstance(value, dict):
        return {name: plain(one) for name, one in sorted(value.items()) if name not in VARIES}
    if isinstance(value, list):
        return sorted((plain(one) for one in value), key=json.dumps)
    return value


class User(Client):
    def __init__(self, server, user, **options):
        super().__init__(server.port(), user=user, **{"pass": "x", "headers": True, "no_responders": True, **options})
        self.asked = 0

    def entered(self):
        """The second INFO, which comes behind the first PONG; or why there is none."""
        self.send("PING")
        while (line := self.line()) == "PONG":
            pass
        return json.loads(line[5:]) if line.startswith("INFO") else line

    def message(self):
        """The subject and the body of the next one."""
        while (words := self.line().split()) == ["PONG"]:
            pass
        if words[0] == "-ERR":
            return " ".join(words), ""
        size = int(words[-1])
        while len(self._bytes) < size + 2:
            self._bytes += self.socket.recv(65536)
        body, self._bytes = self._bytes[:size], self._bytes[size + 2 :]
        return words[1], body.decode()

    def request(self, subject, body=""):
        if not self.asked:
            self.send("SUB _INBOX.> inbox")
        self.asked += 1
        self.send(f"PUB {subject} _INBOX.{self.asked} {len(body)}\r\n{body}")
        answer = self.message()[1]
        return "503" if answer.startswith("NATS/1.0 503") else plain(json.loads(answer))


def told_alike(conversation):
    told = []
    for binary in SERVERS:
        with tempfile.TemporaryDirectory() as folder, ServerProcess(binary, config=CONFIG % (folder, 3, 4)) as server:
            server.ready()
            told.append(conversation(server, folder))
    for other in told[1:]:
        for mine, theirs in zip(told[0], other, strict=True):
            equal(mine, theirs)
    return told[0]


def limits(server, folder):
    clients = [User(server, "a") for _ in range(3)]
    infos = [client.entered() for client in clients]
    told = [[info[name] for name in ("remote_account", "max_payload")] for info in infos]
    told.append(User(server, "a").entered())
    for number in range(6):
        clients[0].send(f"SUB s.{number} {number}")
    told.append(clients[0].flush())
    clients[1].send(f"PUB s.1 1001\r\n{'x' * 1001}")
    told.append([clients[1].line(), clients[1].line()])
    told.append(User(server, "b").entered()["max_payload"])
    # Lower ones: who has too much goes.
    clients[1] = User(server, "a")
    clients[1].entered()
    server.config.write_text(CONFIG % (folder, 3, 2))
    server.send(signal.SIGHUP)
    told.append([clients[0].line(), clients[0].line()])
    server.config.write_text(CONFIG % (folder, 0, 2))
    server.send(signal.SIGHUP)
    told.append([client.line() for client in clients[1:]])
    return told


def jetstream(server, _):
    a, b, c = (User(server, name) for name in "abc")
    told = []
    for user in (a, b, c):
        for subject, body in (
            ("INFO", ""),
            ("STREAM.CREATE.s", '{"name":"s","subjects":["s"]}'),
            ("STREAM.CREATE.t", '{"name":"t","subjects":["t"]}'),
            ("STREAM.NAMES", ""),
            ("CONSUMER.CREATE.s.one", '{"stream_name":"s","config":{"name":"one","durable_name":"one"}}'),
            ("CONSUMER.CREATE.s.two", '{"stream_name":"s","config":{"name":"two","durable_name":"two"}}'),
        ):
            told.append(user.request("$JS.API." + subject, body))
        told.append(user.request("s", "x" * 900))
        told.append(user.request("s", "x" * 900))
        told.append(user.request("s", "x" * 900))
    # Messages with a name of their own, to where the server listens.
    push = '{"stream_name":"s","config":{"name":"push","deliver_subject":"$SYS.REQ.SERVER.PING","ack_policy":"none"}}'
    b.request("$JS.API.CONSUMER.CREATE.s.push", push)
    told.append(b.request("$JS.API.STREAM.NAMES"))
    told.append(server.json("/jsz?acc=A")["account_details"][0]["reserved_storage"])
    told.append([one["name"] for one in server.json("/jsz?accounts=1")["account_details"]])
    streams = server.json("/jsz?acc=B&streams=1")["account_details"][0]["stream_detail"]
    told.append(sorted(stream["name"] for stream in streams))
    told.append([server.json(f"/accountz?acc={name}")["account_detail"]["jetstream_enabled"] for name in "ABC"])
    leads = server.json("/jsz?raft=1")
    told.append([leads[field] for field in ("streams", "streams_leader", "consumers", "consumers_leader")])
    return told


def services(server, _):
    sys_user, a = User(server, "sys", name="admin"), User(server, "a", name="worker")
    own = json.loads(json.dumps(sys_user.info))["server_id"]
    a.send("SUB watched.* 99")
    told = [a.request("$SYS.REQ.USER.INFO"), sys_user.request("$SYS.REQ.USER.INFO")]
    for subject in ("SERVER.PING.CONNZ", "ACCOUNT.PING.CONNZ", "ACCOUNT.PING.STATZ", "SERVER.PING", "SERVER.PING.VARZ"):
        told.append(a.request("$SYS.REQ." + subject))
    for subject, body in (
        ("SERVER.PING", ""),
        ("SERVER.PING.IDZ", ""),
        ("SERVER.PING.CONNZ", '{"auth":true,"user":"a"}'),
        ("SERVER.PING.CONNZ", '{"user":"a","subscriptions":true,"subscriptions_detail":true}'),
        ("SERVER.PING.CONNZ", '{"sort":"x"}'),
        ("SERVER.PING.CONNZ", '{"limit":"x"}'),
        ("SERVER.PING.CONNZ", '{"acc":"A","filter_subject":"watched.one"}'),
        ("SERVER.PING.CONNZ", '{"acc":"A","filter_subject":"unwatched.*"}'),
        ("SERVER.PING.CONNZ", '{"filter_subject":"watched.one"}'),
        ("SERVER.PING.ACCOUNTZ", '{"account":"A"}'),
        ("SERVER.PING.ACCOUNTZ", '{"account":"X"}'),
        ("SERVER.PING.HEALTHZ", ""),
        ("SERVER.PING.JSZ", '{"accounts":true}'),
        ("SERVER.PING.RAFTZ", ""),
        ("SERVER.PING.FOO", ""),
        (f"SERVER.{own}.STATSZ", ""),
        (f"SERVER.{own}.KICK", '{"cid":99}'),
        (f"SERVER.{own}.LDM", '{"cid":99}'),
        (f"SERVER.{own}.RELOAD", ""),
        ("ACCOUNT.A.CONNZ", ""),
        ("ACCOUNT.A.STATZ", ""),
        ("ACCOUNT.A.CONNS", ""),
        ("ACCOUNT.A.INFO", ""),
        ("ACCOUNT.A.JSZ", ""),
        ("ACCOUNT.C.JSZ", ""),
        ("ACCOUNT.PING.STATZ", ""),
        ("SERVER.PING", '{"server_name":"on"}'),
    ):
        told.append([subject.replace(own, "ID"), sys_user.request("$SYS.REQ." + subject, body)])
    a.entered()
    cid = a.info["client_id"]
    told.append(sys_user.request(f"$SYS.REQ.SERVER.{own}.LDM", json.dumps({"cid": cid})))
    told.append(json.loads(a.line()[5:])["ldm"])
    told.append(sys_user.request(f"$SYS.REQ.SERVER.{own}.KICK", json.dumps({"cid": cid})))
    told.append(a.line())
    return told


def events(server, _):
    listener = User(server, "sys")
    listener.entered()
    for number, subject in enumerate(("ACCOUNT.*.CONNECT", "ACCOUNT.*.DISCONNECT", "SERVER.*.CLIENT.AUTH.ERR")):
        listener.send(f"SUB $SYS.{subject} {number}")
    listener.flush()  # it may hear of itself
    told = []

    def next_event():
        """Of others than those in the system account."""
        while (event := listener.message())[0].startswith("$SYS.ACCOUNT.SYS."):
            pass
        return event

    client = User(server, "b", name="worker", lang="test", version="1")
    client.entered()
    told.append(next_event())
    client.close()
    told.append(next_event())
    User(server, "b", **{"pass": "wrong"}).line()
    told += sorted((next_event(), next_event()))
    listener.send("SUB $SYS.ACCOUNT.*.SERVER.CONNS 9")
    listener.flush()
    client = User(server, "b")
    client.entered()
    while not (message := listener.message())[0].endswith("B.SERVER.CONNS"):
        pass
    told.append(message)
    return [[re.sub(r"N[A-Z0-9]{55}", "ID", subject), plain(json.loads(body))] for subject, body in told]


def removed_accounts_leave_little_behind():
    """Accounts come and go with each reload, as tenants do; their clients subscribe and publish."""
    count, rounds, most_kb = 60, 4, 15

    def config(number):
        names = ", ".join(f"T{number}x{i} {{ users: [ {{ user: u{number}x{i}, password: x }} ] }}" for i in range(count))
        return f'listen: "127.0.0.1:-1"\naccounts {{ {names} }}'

    with ServerProcess(PIPIT, config=config(0)) as server:
        server.ready()

        def used_kb():
            return int(re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{server.pid}/status").read_text())[1])

        for number in range(rounds + 1):
            if number > 0:
                server.config.write_text(config(number))
                server.send(signal.SIGHUP)
                server.wait_log("Reloaded", number)
            for i in range(count):
                client = Client(server.port(), user=f"u{number}x{i}", protocol=0, **{"pass": "x"})
                client.send("\r\n".join([*(f"SUB a.{k} {k}" for k in range(20)), "PUB a.1 0\r\n"]))
                client.flush()
                client.close()
            if number == 0:
                before = used_kb()
        wait_until(lambda: used_kb() - before < most_kb * count * rounds)


def lost_jetstream_leaves_nothing_behind():
    """Every second reload adds an account with JetStream, and the next one removes it."""
    first, last, most_kb = 80, 280, 300

    def config(number, folder):
        added = "T { jetstream: enabled, users: [ { user: t, password: x } ] }," if number % 2 else ""
        return f"""listen: "127.0.0.1:-1"
            jetstream {{ store_dir: "{folder}" }}
            accounts {{ {added} A {{ jetstream: enabled, users: [ {{ user: a, password: x }} ] }} }}"""

    with tempfile.TemporaryDirectory() as folder, ServerProcess(PIPIT, config=config(0, folder)) as server:
        server.ready()

        def used_kb():
            return int(re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{server.pid}/status").read_text())[1])

        for number in range(1, last + 1):
            server.config.write_text(config(number, folder))
            server.send(signal.SIGHUP)
            server.wait_log("Reloaded", number)
            if number == first:
                before = used_kb()
        wait_until(lambda: used_kb() - before < most_kb)


WEIGHING = [("removed accounts leave little behind", removed_accounts_leave_little_behind),
            ("an account that loses JetStream leaves nothing behind", lost_jetstream_leaves_nothing_behind)]
tap([*((each.__name__, partial(told_alike, each)) for each in (limits, jetstream, services, events)),
     *([] if "ASAN_OPTIONS" in os.environ else WEIGHING)])  # the sanitizer keeps freed memory
