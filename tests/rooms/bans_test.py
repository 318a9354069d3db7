#!/usr/bin/env python3
"""Proves that moderators, and only they, ban users and log them out: on every port, in their own account, and over a restart.

    bans_test.py PIPIT [mqtt]
"""
import base64
import http.client
import itertools
import json
import signal
import sys
import time
from urllib.parse import quote

from tests.mqtt.device import Device, Message
from tests.rooms.shared_secret import ISSUER, SECRET, hs256_token
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, WebClient, check, equal, tap, wait_until

PIPIT = sys.argv[1]
HAS_MQTT = "mqtt" in sys.argv[2:]
ANN = f"{ISSUER}#ann"
REFUSED, REVOKED = "-ERR 'Authorization Violation'", "-ERR 'User Authentication Revoked'"
SESSION_EXPIRY, WILL_DELAY = 0x11, 0x18
BAN_BEN = json.dumps({"identity": "ben", "duration": "1h"})


def config(moderators="mod", more='jetstream { store_dir: "@DIR@/store" }'):
    return f"""listen: "127.0.0.1:-1", reactors: 2, max_failed_logins_per_minute: 2
websocket {{ listen: "127.0.0.1:-1", no_tls: true, http_api: true }}
accounts {{
  APP {{ moderators: [{moderators}], jetstream: true, mappings {{ alias: "$PIPIT.BAN" }}
    users: [{{ user: mod, password: p }}, {{ user: ben, password: p }}, {{ user: eve, password: p }}]
    exports: [{{ service: "$PIPIT.>" }}] }}
  OTHER {{ moderators: [other], users: [{{ user: other, password: p }}]
    imports: [{{ service: {{ account: APP, subject: "$PIPIT.BAN" }}, to: imported }}] }}
}}
authorization {{ openid {{ issuer: "{ISSUER}", audience: chat, secret: "{SECRET}", account: "{{{{claim(in)}}}}" }} }}
{more}"""


def password(user):
    return {"user": user, "pass": "p"}


def token(account="APP", **claims):
    return {"auth_token": hs256_token(**{"in": account}, **claims)}


def rest(client):
    """All lines until the server closes the connection."""
    return list(iter(client.line, None))


def for_page(error, notice):
    return f"{error[:-1]}: {notice}'"


def logged_in(port, login, kind=Client):
    client = kind(port, protocol=0, **login)
    equal(client.flush(), [])
    return client


def is_refused(port, login):
    client = Client(port, protocol=0, **login)
    client.send("PING")
    line = client.line()
    client.close()
    check(line in (REFUSED, "PONG"), line)
    return line == REFUSED


def ask(moderator, verb, **body):
    return json.loads(moderator.request(f"$PIPIT.{verb}", json.dumps(body) if body else "").data)


def web(port, method, path, user=None, body=None):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)
    headers = {"Authorization": "Basic " + base64.b64encode(f"{user}:p".encode()).decode()} if user else {}
    connection.request(method, path, body, {"Connection": "close", **headers})
    return connection.getresponse()


def test_every_port():
    text = config() + ('\nmqtt { listen: "127.0.0.1:-1" }' if HAS_MQTT else "")
    with ServerProcess(PIPIT, config=text) as server:
        port, pages = server.ready().port(), server.port("websocket clients")
        clients = [logged_in(port, password("ben")), logged_in(port, password("ben")),
                   logged_in(pages, password("ben"), WebClient)]
        short = json.load(web(pages, "POST", "/token", "ben"))["token"]
        events = web(pages, "GET", f"/sub/news?token={short}")
        equal(events.status, 200)
        device = HAS_MQTT and Device(server.port("MQTT clients"), "d", user="ben", password="p")
        eve, moderator = logged_in(port, password("eve")), NatsClient(port, **password("mod"))
        eve.send("SUB > 1")
        eve.flush()

        answer = ask(moderator, "BAN", identity="ben", duration="1h")
        equal((answer["type"], answer["success"], answer["identity"]), ("io.pipit.v1.ban_response", True, "ben"))
        notice = "banned until " + answer["until"]
        equal([rest(client) for client in clients], [[REVOKED], [REVOKED], [for_page(REVOKED, notice)]])
        check(f"Revoked: {notice}\n".encode() in events.read())
        equal(rest(WebClient(pages, **password("ben"))), [for_page(REFUSED, notice)])
        equal([web(pages, "POST", "/pub/news", "ben").status, web(pages, "GET", f"/sub/news?token={short}").status], [401, 401])
        if device:
            equal(device.read(), None)
            Device(server.port("MQTT clients"), "d", user="ben", password="p", expect=5)
        # More refusals than max_failed_logins_per_minute leave the address open.
        check(all(is_refused(port, password("ben")) for _ in range(4)) and not is_refused(port, password("eve")))
        equal([line for line in eve.flush() if "PIPIT" in line or "_INBOX" in line], [])

        server.stop(signal.SIGKILL)
        server.launch()
        port, pages = server.ready().port(), server.port("websocket clients")
        check(is_refused(port, password("ben")))
        server.wait_log("the user is banned until " + answer["until"])
        equal(json.load(web(pages, "POST", "/req/$PIPIT.BANS", "mod"))["bans"], [{"identity": "ben", "until": answer["until"]}])
        moderator = NatsClient(port, **password("mod"))
        check(ask(moderator, "UNBAN", identity="ben")["success"] and not is_refused(port, password("ben")))
        equal(ask(moderator, "UNBAN", identity="ben")["error"]["code"], 404)
        check(ask(moderator, "BAN", identity="ben", duration="100ms")["success"])
        wait_until(lambda: not is_refused(port, password("ben")))
        equal(ask(moderator, "BANS")["total"], 0)


def test_reasons():
    reason = "Permissions Violation'\r\n<b>100% sp\u00e4m</b>".ljust(255, "!")
    with ServerProcess(PIPIT, config=config()) as server:
        moderator = NatsClient(server.ready().port(), **password("mod"))
        page = logged_in(server.port("websocket clients"), password("ben"), WebClient)
        for verb, text, cause in (("BAN", reason + "!", "must not exceed 256 bytes"), ("BAN", 1, "invalid JSON"),
                                  ("LOGOUT", "why", "only a ban")):
            error = ask(moderator, verb, identity="ben", duration="1h", reason=text)["error"]
            check(error["code"] == 400 and cause in error["description"], error)
        answer = ask(moderator, "BAN", identity="ben", duration="1h", reason=reason)
        check(answer["reason"] == reason and "fronts" not in answer, answer)
        notice = f"banned until {answer['until']}, reason: {quote(reason, safe='')}"
        equal(rest(page), [for_page(REVOKED, notice)])
        server.wait_log(r'by "mod": "Permissions Violation.\\r\\n<b>')

        server.stop(signal.SIGKILL)
        server.launch()
        port, pages = server.ready().port(), server.port("websocket clients")
        # Go's client, for one, knows an error by its whole text.
        equal([rest(WebClient(pages, lang=lang, **password("ben"))) for lang in ("nats.ws", "go")],
              [[for_page(REFUSED, notice)], [REFUSED]])
        response = web(pages, "POST", "/pub/news", "ben")
        equal((response.status, response.read().decode().strip()), (401, "Authorization Violation: " + notice))
        # Who does not know the password learns nothing.
        equal(rest(WebClient(pages, user="ben", **{"pass": "wrong"})), [REFUSED])
        check(is_refused(port, password("ben")))
        moderator = NatsClient(port, **password("mod"))
        equal(ask(moderator, "BANS")["bans"], [{"identity": "ben", "until": answer["until"], "reason": reason}])
        check(ask(moderator, "BAN", identity="ben", duration="1h")["success"])
        check("reason" not in ask(moderator, "BANS")["bans"][0])


def test_only_moderators():
    more = 'jetstream { store_dir: "@DIR@/store" }, leafnodes { listen: "127.0.0.1:-1" }'
    with ServerProcess(PIPIT, config=config(f'mod, "{ISSUER}#boss"', more)) as server:
        port = server.ready().port()
        moderator, other = NatsClient(port, **password("mod")), NatsClient(port, **password("other"))
        denied = "-ERR 'Permissions Violation for Publish to \"$PIPIT.BAN\"'"
        # The last two are what a moderator sends if it answers a request with that reply subject.
        for login, reply in ((password("eve"), "inbox"), (token(sub="mod"), "inbox"), (password("mod"), ""),
                             (password("mod"), "$PIPIT.BAN")):
            client = logged_in(port, login)
            client.socket.sendall(NatsClient.frame("$PIPIT.BAN", BAN_BEN, reply=reply))
            equal(client.flush(), [denied])
        client = logged_in(port, password("eve"))
        client.send("PUB service $PIPIT.BAN 0\r\n")
        check("Permissions Violation" in client.flush()[0])
        equal(moderator.request("alias", BAN_BEN).status, b"503")
        other.publish("imported", BAN_BEN, reply=other.new_inbox())
        other.flush()

        moderator.subscribe("$PIPIT.BAN")
        moderator.flush()
        link = f'leafnodes {{ remotes: [{{ url: "nats://mod:p@127.0.0.1:{server.port("leafnode connections")}" }}] }}'
        with ServerProcess(PIPIT, config='listen: "127.0.0.1:-1"\n' + link) as leaf, NatsClient(leaf.ready().port()) as far:
            def has_arrived():
                far.publish("$PIPIT.BAN", BAN_BEN, reply=far.new_inbox())
                moderator.flush()
                return any(message.subject == b"$PIPIT.BAN" and message.reply.startswith(b"_INBOX") for message in moderator.kept)
            wait_until(has_arrived)

        # A ban belongs to the account of its moderator. It is written after all requests above.
        here, there = logged_in(port, token()), logged_in(port, token("OTHER"))
        check(ask(other, "BAN", identity=ANN, duration="1h")["success"])
        equal((rest(there), here.flush(), is_refused(port, token())), ([REVOKED], [], False))
        equal(ask(NatsClient(port, **token(sub="boss")), "BANS")["bans"], [])

        server.config.write_text(config("eve", more).replace("@DIR@", str(server.folder)))
        server.send(signal.SIGHUP)
        server.wait_log("Reloaded server configuration")
        equal(web(server.port("websocket clients"), "POST", "/req/$PIPIT.BANS", "mod").status, 403)
        equal(ask(NatsClient(port, **password("eve")), "BANS")["total"], 0)


def test_logout():
    with ServerProcess(PIPIT, config=config()) as server:
        port, pages = server.ready().port(), server.port("websocket clients")
        moderator, old = NatsClient(port, **password("mod")), token()
        ann, ben = logged_in(pages, old, WebClient), logged_in(port, password("ben"))
        short = json.load(web(pages, "POST", "/token", "ben"))["token"]
        for identity in (ANN, "ben", "mod"):
            moderator.publish("$PIPIT.LOGOUT", json.dumps({"identity": identity}), reply=moderator.new_inbox())
        equal([json.loads(moderator.next().data)["identity"] for _ in range(3)], [ANN, "ben", "mod"])
        new = token()
        equal((rest(ann), rest(ben)), ([for_page(REVOKED, "logged out")], [REVOKED]))
        equal(rest(WebClient(pages, **old)), [for_page(REFUSED, "logged out")])
        equal(web(pages, "GET", f"/sub/news?token={short}").status, 401)
        short = json.load(web(pages, "POST", "/token", "ben"))["token"]
        equal(web(pages, "GET", f"/sub/news?token={short}").status, 200)
        for _ in range(2):
            logins = (old, token(iat=None), old, new, password("ben"), token(sub="eve", iat=None))
            equal([is_refused(port, login) for login in logins], [True] * 3 + [False] * 3)
            server.stop(signal.SIGKILL)
            server.launch()
            port = server.ready().port()


def test_wills():
    with ServerProcess(PIPIT, config=config() + '\nmqtt { listen: "127.0.0.1:-1" }') as server:
        moderator = NatsClient(server.ready().port(), **password("mod"))
        moderator.subscribe("will.*")
        moderator.flush()

        def device(name, secret, delay_s):
            return Device(server.port("MQTT clients"), f"{name}{delay_s}", version=5, user=name, password=secret, clean=False,
                          properties=[(SESSION_EXPIRY, 600)], will=Message(f"will/{name}", b""),
                          will_properties=[(WILL_DELAY, delay_s)])

        devices = [device("ann", token()["auth_token"], delay_s) for delay_s in (0, 1)]
        check(ask(moderator, "BAN", identity=ANN, duration="1h")["success"])
        for each in devices:
            while each.read() is not None:
                pass
        # It is due after both others.
        device("eve", "p", 2).vanish()
        equal(moderator.next().subject, b"will.eve")


def test_limits():
    with ServerProcess(PIPIT, config=config(more='bans_file: "@DIR@/bans"')) as server:
        server.ready().stop()
        now, file = time.time_ns(), server.folder / "bans"
        lifted = {str(i): {"changed": now - i, "keep": now + 10**13} for i in range(10_002)}  # as a front remembers them
        file.write_text(json.dumps({"bans": {"APP": {f"{ISSUER}#{i}": now + 10**13 for i in range(10_000)}, "OTHER": lifted},
                                    "logouts": {"APP": {f"{ISSUER}#out{i}": now - 10**11 + i for i in range(10_000)}}}))
        server.launch()
        port = server.ready().port()
        moderator = NatsClient(port, **password("mod"))
        for body, cause in (({"identity": "ben"}, "duration"), ({"identity": "ben", "duration": 600}, "duration"),
                            ({"identity": "ben", "duration": "-1h"}, "duration"), ({"duration": "1h"}, "identity"),
                            ({"user": "ben"}, "unknown field"), ({"identity": "ann", "duration": "1h"}, "ISSUER#SUB"),
                            ({"identity": "other", "duration": "1h"}, "this account"), ({"identity": "x" * 9000}, "too large"),
                            ({"identity": "mod", "duration": "1h"}, "itself"), (json.loads(BAN_BEN), "10000 bans")):
            error = ask(moderator, "BAN", **body)["error"]
            check(error["code"] == 400 and cause in error["description"], body, error)
        page = ask(moderator, "BANS", offset=9900)
        equal((page["total"], page["limit"], len(page["bans"])), (10_000, 256, 100))
        # The logout that has to go still refuses its tokens.
        check(ask(moderator, "LOGOUT", identity="ben")["success"])
        saved = json.loads(file.read_text())
        check(f"{ISSUER}#out0" not in saved["logouts"]["APP"])
        equal(lifted.keys() - saved["bans"]["OTHER"].keys(), {"10000", "10001"})
        check(is_refused(port, token(sub="out0", iat=now // 10**9 - 200)) and not is_refused(port, token(sub="out0")))

        (server.folder / "bans.new").mkdir()
        equal(ask(moderator, "UNBAN", identity=f"{ISSUER}#1")["error"]["code"], 500)
        check(is_refused(port, token(sub="1")))
        server.stop()
        file.write_text('{"bans":')
        server.launch()
        code, log = server.end()
        check(code != 0 and f"cannot use the bans in {file}" in log, log)
        file.unlink()
        file.mkdir()
        server.launch()
        code, log = server.end()
        check(code != 0 and f"{file}: the file cannot be read: Is a directory" in log, log)


def test_health():
    with ServerProcess(PIPIT, config=config(more='bans_file: "@DIR@/bans", http: "127.0.0.1:-1"')) as server:
        def failed_parts():
            return [each["what"] for each in server.json("/overviewz")["reasons"] if each["kind"] == "part_failed"]

        with NatsClient(server.ready().port(), **password("mod")) as moderator:
            (server.folder / "bans.new").mkdir()
            equal(ask(moderator, "BAN", identity="ben", duration="1h")["error"]["code"], 500)
            wait_until(lambda: failed_parts() == ["Bans cannot be stored"])
            equal(server.get("/healthz")[0], 200)
            (server.folder / "bans.new").rmdir()
            check(ask(moderator, "BAN", identity="ben", duration="1h")["success"])
            wait_until(lambda: not failed_parts())


def test_a_download_outlives_an_earlier_login():
    """A proxy sends the requests of different visitors over one connection."""
    size = 20_000_000
    with ServerProcess(PIPIT, config=config()) as server:
        film = server.ready().folder / "public" / "film"
        film.parent.mkdir()
        film.write_bytes(bytes(size))
        text = server.config.read_text().replace("http_api: true", f'http_api: true, files: "{film.parent}"')
        reloads = itertools.count(1)

        def reload(changed):
            server.config.write_text(changed.replace("audience: chat,", "audience: chat, leeway: 0,"))
            server.send(signal.SIGHUP)
            server.wait_log("Reloaded server configuration", next(reloads))

        def publish(proxy, authorization):
            proxy.request("POST", "/pub/a", b"", {"Authorization": authorization})
            answer = proxy.getresponse()
            answer.read()
            return answer.status

        reload(text)
        short = token(exp=int(time.time()) + 6)
        logins = [("Bearer " + short["auth_token"], short, lambda: None),
                  ("Basic YmVuOnA=", password("ben"),
                   lambda: ask(NatsClient(server.port(), **password("mod")), "BAN", identity="ben", duration="1h")),
                  ("Basic ZXZlOnA=", password("eve"), lambda: reload(text.replace("user: eve", "user: ida")))]
        for authorization, login, end_login in logins:
            witness = logged_in(server.port(), login)
            proxy = http.client.HTTPConnection("127.0.0.1", server.port("websocket clients"), timeout=PATIENCE_S)
            equal(publish(proxy, authorization), 204)
            proxy.request("GET", "/film")
            download = proxy.getresponse()
            end_login()
            rest(witness)
            equal(len(download.read()), size)
            equal(publish(proxy, authorization), 401)


def test_configuration():
    for text, cause in ((config(more=""), "set bans_file"), (config(more="jetstream {}"), "set bans_file"),
                        (config("nobody"), '"nobody" is neither'), (config("other"), '"other" is neither'),
                        (config(more='bans_file: "@DIR@/missing/bans"'), "cannot use the bans")):
        with ServerProcess(PIPIT, config=text) as server:
            code, log = server.end()
            check(code != 0 and "server.conf:" in log and cause in log, log)


tap([("every port", test_every_port), ("reasons", test_reasons), ("only moderators", test_only_moderators),
     ("logout", test_logout), ("limits", test_limits), ("health", test_health), ("configuration", test_configuration),
     ("a download outlives the login of an earlier request", test_a_download_outlives_an_earlier_login)]
    + [("wills", test_wills)] * HAS_MQTT, at_once=3)
