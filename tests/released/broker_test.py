#!/usr/bin/env python3
"""Proves that the broker still has what only Pipit offers, as it was released: keys, flags, HTTP routes, $PIPIT subjects,
metrics, and the import of a mosquitto.conf. Those of job queues and fronts are tested with their stores.

    broker_test.py PIPIT
"""

import base64
import gzip
import hashlib
import json
import re
import socket
import subprocess
import tempfile
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from tests.mqtt.device import Device
from tests.released.promises import HERE, PIPIT, ask, await_equal, holds, missing_metrics, running
from tests.released.visitors import SECRET, first_messages, gets_in, moderate, password, token
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, check, equal, tap
from tests.websocket.http_clients import Events, Web, basic

SITE = """http: "127.0.0.1:-1", no_auth_user: ann
websocket { listen: "127.0.0.1:-1", no_tls: true, http_api: true, healthz: true, files: "%(folder)s/public" }
listeners: [ { protocol: nats, listen: "127.0.0.1:-1", no_auth_user: ben } ]
leafnodes { remotes [ { url: "nats-leaf://127.0.0.1:%(no_hub)d", account: SITE, outbox { subjects: ["telemetry.>"] } } ] }
authorization { openid { issuer: login, audience: chat, secret: "%(secret)s", account: SITE } }
accounts { SITE {
  jetstream { streams: [ { name: CHAT, subjects: ["chat.*"], max_msgs: 3 } ] }
  history: [CHAT], presence { subjects: ["chat.*"], grace: "100ms" }, moderators: [mia]
  users: [ { user: ann, password: ann, sender_header: true }, { user: ben, password: ben }, { user: mia, password: mia } ]
} }"""


@contextmanager
def new_folder():
    with tempfile.TemporaryDirectory(prefix="pipit-released-") as name:
        yield Path(name)


def command(folder, *words):
    done = subprocess.run([PIPIT, *words], cwd=folder, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    check(done.returncode == 0, done.stdout, done.stderr)
    return done.stdout


def keys_are_accepted(file):
    with new_folder() as folder:
        command(folder, "-t", "-c", file.resolve())


def mosquitto_is_imported():
    salt = b"twelve bytes"
    hashed = "$".join(base64.b64encode(part).decode() for part in (salt, hashlib.pbkdf2_hmac("sha512", b"ann", salt, 101)))
    with new_folder() as folder:
        (folder / "passwords").write_text(f"ann:$7$101${hashed}\n")
        (folder / "acl").write_text("user ann\ntopic readwrite home/#\n")
        (folder / "mosquitto.conf").write_text(f"listener 1884 127.0.0.1\npassword_file {folder}/passwords\nacl_file {folder}/acl\n")
        config = command(folder, "import", "mosquitto.conf")
        check("127.0.0.1:1884" in config, config)
        with running(folder, re.sub(r"(?m)^listen\b.*", "", config).replace(":1884", ":-1")) as server:
            ann = Device(server.port("MQTT clients"), "lamp", 5, user="ann", password="ann")
            equal([ann.publish(topic, "on", qos=1) >= 0x80 for topic in ("home/lamp", "office/lamp")], [False, True])
            stranger = Device(server.port("MQTT clients"), "other", 5, expect=None)
            check(stranger.connack()[1] >= 0x80, "a stranger gets in")


def at_a_site(case):
    with new_folder() as folder, socket.socket() as no_hub:
        no_hub.bind(("127.0.0.1", 0))
        (folder / "public").mkdir()
        (folder / "public/index.html").write_text("a page")
        config = SITE % {"folder": folder, "no_hub": no_hub.getsockname()[1], "secret": SECRET}
        with running(folder, config, "domain: site", ["--memory_limit", "64MB"]) as server:
            case(server)


def data_events(events, count):
    """The fields of the next events that carry a message."""
    found = []
    while len(found) < count:
        if "data" in (fields := events.fields()) and fields.get("event") not in ("start", "gap"):
            found.append(fields)
    return found


def monitoring(server):
    holds({"memory": {"limit": 64 << 20}}, server.json("/varz"))
    check(server.json("/overviewz"))
    check("leafs" in server.json("/leafz"))
    holds({"status": "ok"}, server.json("/healthz"))
    check(server.get("/healthz?leaf-remotes-connected=true")[0] >= 500, "healthy without its hub")
    await_equal(lambda: missing_metrics(server, "pipit_(?!consumer_|front_)"), [])


def files(server):
    web = Web(server)
    equal(web.status("GET", "/healthz"), 200)
    status, headers, body = web.ask("GET", "/")
    equal((status, body), (200, b"a page"))
    equal(web.status("GET", "/", None, {"If-None-Match": headers["ETag"]}), 304)
    equal(web.ask("GET", "/index.html", None, {"Range": "bytes=2-"})[::2], (206, b"page"))
    equal(web.status("GET", "/missing.html"), 404)


def messages_by_http(server):
    web = Web(server)
    check(b"account_info_response" in web.ask("POST", "/req/$JS.API.INFO", b"")[2])
    equal(web.status("POST", "/req/nobody", b""), 503)
    ticket = json.loads(web.ask("POST", "/token", b"", basic("ben", "ben"))[2])
    check(ticket["expires_in"] > 0)
    whole, plain, named = (Events(server, f"/sub/greet.%3E?{query}")
                           for query in (f"token={ticket['token']}", "format=plain", "format=named"))
    equal(web.status("POST", "/pub/greet.joe", gzip.compress(b"hello"), {"Content-Encoding": "gzip"}), 204)
    holds({"subject": "greet.joe", "data": "hello"}, whole.next())
    holds([{"data": "hello", "event": None}], data_events(plain, 1))
    holds([{"data": "hello", "event": "greet.joe"}], data_events(named, 1))


def history(server):
    web = Web(server)
    for number in range(1, 6):  # the stream keeps the last three
        equal(web.status("POST", "/req/chat.lobby", b"%d" % number), 200)
    third, fourth, fifth = ({"data": number, "Nats-Sequence": number, "Pipit-User": "ann"} for number in "345")
    last = first_messages(server, "$PIPIT.LAST.2.chat.lobby", 2)
    holds([fourth, fifth | {"Nats-Last-Sequence": "4"}], last)
    check("Pipit-Stream" in last[0], last)
    holds([third | {"Pipit-Gap": "removed"}, fourth | {"Pipit-Gap": None}], first_messages(server, "$PIPIT.AFTER.1.chat.lobby", 2))
    older = {"seq": 4, "subject": "chat.lobby", "time": last[0]["Nats-Time-Stamp"], "data": "4", "headers": {"Pipit-User": ["ann"]}}
    with NatsClient(server.port()) as client:
        holds({"messages": [older], "more": True}, ask(client, "$PIPIT.BEFORE.5.1.chat.lobby"))
    holds([{"data": "3"}, {"data": "4"}], data_events(Events(server, "/sub/chat.lobby?stream=CHAT&lastEventId=0&format=plain"), 2))


def presence_and_logout(server):
    who = [{"id": "login#cy", "name": "cy"}]
    with NatsClient(server.port()) as watcher, NatsClient(server.port(), **token("cy")) as cy:
        watcher.subscribe("$PIPIT.PRESENCE.chat.attic")
        holds({"present": []}, json.loads(watcher.next().data))
        cy.subscribe("chat.attic")
        holds({"joined": who}, json.loads(watcher.next().data))
        holds({"success": True, "identity": "login#cy"}, moderate(server, "LOGOUT", identity="login#cy"))
        holds({"left": who}, json.loads(watcher.next().data))
    check(not gets_in(server, token("cy")))


def bans(server):
    ban = moderate(server, "BAN", identity="ben", duration="1h")
    holds({"success": True, "identity": "ben"}, ban)
    check(not gets_in(server, password("ben")))
    holds({"bans": [{"identity": "ben", "until": ban["until"]}], "total": 1}, moderate(server, "BANS"))
    holds({"success": True}, moderate(server, "UNBAN", identity="ben"))
    check(gets_in(server, password("ben")))
    with NatsClient(server.port(), **password("mia")) as mia:
        holds({"error": {"code": 404}}, json.loads(mia.request("$PIPIT.UNBAN", '{"identity":"ben"}').data))


def a_second_listener(server):
    with NatsClient(server.port("nats connections")) as client:
        holds({"data": {"account": "SITE", "user": "ben"}}, ask(client, "$SYS.REQ.USER.INFO"))


if __name__ == "__main__":
    tap([*((f"{file.name} is accepted", partial(keys_are_accepted, file)) for file in sorted(HERE.glob("keys*.conf"))),
         ("a mosquitto.conf is imported", mosquitto_is_imported),
         *((case.__name__.replace("_", " "), partial(at_a_site, case))
           for case in (monitoring, files, messages_by_http, history, presence_and_logout, bans, a_second_listener))], at_once=2)
