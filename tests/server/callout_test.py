#!/usr/bin/env python3
"""Proves that a service decides about logins (auth_callout) as with the genuine nats-server: the same service
and clients, the same questions and the same ends.

    callout_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import base64
import json
import re
import signal
import sys
import threading
import time
from pathlib import Path

from tests.support.nkeys import NO_LIMITS, CurveKey, account_jwt, jwt, key, user_jwt
from tests.support.server_process import (
    Client,
    ServerProcess,
    WebClient,
    beside_genuine,
    check,
    equal,
    tap,
)

PIPIT = str(Path(sys.argv[1]).resolve())
SERVERS = beside_genuine(PIPIT, minor=15)

REFUSED = "-ERR 'Authorization Violation'"
ISSUER, STRANGER = key("A", 1), key("A", 2)
XKEY, STRANGE_XKEY = CurveKey(1), CurveKey(2)
CONFIG = f"""
    listen: "127.0.0.1:-1", http: "127.0.0.1:-1", debug: true, trace: true
    websocket {{ listen: "127.0.0.1:-1", no_tls: true, user_cookie: u, pass_cookie: p }}
    accounts {{ AUTH {{ users: [ {{ user: auth, password: canary-auth }} ] }}
               APP {{}}, OWN {{ users: [ {{ user: own, password: canary-own }} ] }}, $SYS {{}} }}
    authorization {{ timeout: 60
      auth_callout {{ issuer: {ISSUER.public}, account: AUTH, auth_users: [ auth ], allowed_accounts: [ AUTH, APP ] }} }}"""


def of_token(token):
    body = token.split(".")[1]
    return json.loads(base64.urlsafe_b64decode(body + "=" * (-len(body) % 4)))


class Service(threading.Thread):
    """Answers what answers_to() says of a question."""

    def __init__(self, client, answers_to, subject=ISSUER.public):
        super().__init__(daemon=True)
        self.client, self.answers_to, self.subject = client, answers_to, subject
        self.client.send("SUB $SYS.REQ.USER.AUTH 1")
        self.client.flush()
        self.asked = []

    def run(self):
        while (line := self.client.line()) is not None:
            if line.startswith(("MSG", "HMSG")):
                words = line.split()
                payload, head = self.client.payload(int(words[-1])), int(words[-2]) if line[0] == "H" else 0
                for text in self.answers(payload[head:], payload[:head].decode()):
                    self.client.socket.sendall(f"PUB {words[3]} {len(text)}\r\n".encode() + text + b"\r\n")

    def answers(self, payload, head):
        server_xkey = None
        if head:
            server_xkey = head.split("Nats-Server-Xkey: ")[1].split("\r\n")[0]
            payload = XKEY.open(payload, server_xkey)
        claims = of_token(payload.decode())
        asked, server = claims["nats"], claims["nats"]["server_id"]["id"]
        equal([claims["iss"], claims["sub"], claims["aud"]], [server, self.subject, "nats-authorization-request"])
        equal(asked["server_id"].get("xkey"), server_xkey)
        self.asked.append(asked)
        name = asked["connect_opts"].get("user", "")
        answers = [text.encode() for text in self.answers_to(name, asked["user_nkey"], server)]
        if not server_xkey or name.startswith("plain"):
            return answers
        return [(STRANGE_XKEY if name == "sealed by another" else XKEY).seal(text, server_xkey) for text in answers]


def answer(signer, about, server, **said):
    return jwt("authorization_response", signer, about, said, aud=server)


def by_issuer(name, user, server):
    """Where the configuration names the service and its key."""
    nats, claims, issuer, signer = {}, {"aud": "APP", "name": name}, ISSUER, ISSUER
    if name == "silent":
        return []
    if name == "empty":
        return [""]
    if name == "inside":
        claims["aud"] = "AUTH"
    elif name == "nowhere":
        claims["aud"] = "NOWHERE"
    elif name == "limited":
        nats = {"pub": {"allow": ["a.>"], "deny": ["a.b"]}, "sub": {"deny": ["s"]}}
    elif name == "web":
        nats = {"allowed_connection_types": ["WEBSOCKET"]}
    elif name == "far":
        nats = {"src": ["192.0.2.0/24"]}
    elif name == "short":
        claims["exp"] = int(time.time()) + 4
    elif name == "past":
        claims["exp"] = int(time.time()) - 2
    elif name == "forged":
        issuer = STRANGER
    elif name.endswith("signed"):
        signer = STRANGER
    elif name == "renamed":
        claims["name"] = "somebody"
    other = key("U", 9).public
    token = jwt("user", issuer, other if name == "mixed" else user, {**NO_LIMITS, **nats}, **claims)
    said = {"error": "not today"} if name == "refused" else {"jwt": token}
    about = other if name == "replayed" else user
    audience = key("A", 3).public.replace("A", "N", 1) if name == "server" else server
    first = answer(signer, about, audience, **said)
    return [first, answer(signer, about, audience, error="no")] if name == "twice" else [first]


NAMES = ["ann", "limited", "inside", "renamed", "twice", "refused", "empty", "nowhere", "web", "far", "past", "forged",
         "signed", "mixed", "replayed", "server"]


def outcome(server, client):
    client.send("PING")
    first = client.line()
    if first != "PONG":
        return first
    told = []
    for line in ("PUB a.b 0\r\n", "PUB a.c 0\r\n", "PUB b 0\r\n", "SUB s 1", "SUB $SYS.REQ.USER.AUTH 2",
                 "PUB $SYS.REQ.USER.AUTH 0\r\n", "SUB $SYS._INBOX.> 3"):
        client.send(line)
    told = client.flush()
    shown = server.json("/connz?auth=1&sort=cid")["connections"][-1]
    client.close()
    return shown.get("authorized_user"), shown.get("account"), told


def decided(binary):
    with ServerProcess(binary, config=CONFIG) as server:
        port = server.ready().port()
        service = Service(Client(port, user="auth", protocol=0, **{"pass": "canary-auth"}), by_issuer)
        service.start()
        # Its seconds go by while the others ask.
        short = Client(port, user="short", protocol=0)
        equal(short.flush(), [])
        told = {name: outcome(server, Client(port, user=name, protocol=0, **{"pass": "canary"})) for name in NAMES}
        # Those whom the service does not decide about: its own users, and an account that is left alone.
        for user, password in (("auth", "canary-auth"), ("auth", "guess"), ("own", "canary-own")):
            told[user, password] = outcome(server, Client(port, user=user, protocol=0, **{"pass": password}))
        web = WebClient(server.port("websocket clients"), ["Cookie: u=web; p=canary"], protocol=0)
        told["cookie"] = outcome(server, web)
        token = outcome(server, Client(port, auth_token="canary", protocol=0))
        line = short.line()
        asked = [{part: {name: value for name, value in question[part].items() if name not in ("id", "host", "version")}
                  for part in ("client_info", "connect_opts")} for question in service.asked]
        pages = "".join(server.get(path)[2] for path in ("/varz", "/connz?auth=1&state=any&subs=detail"))
        _, log = server.stop()
        check("canary" not in pages, pages)
        check("canary" not in "".join(part for part in log.splitlines() if "MSG_PAYLOAD" not in part), log)
        # The questions hold passwords; the genuine server traces them.
        check(binary != PIPIT or '->> MSG_PAYLOAD: ["eyJ' not in log, log)
    return told, bool(token), line, asked


def without_an_answer(binary):
    with ServerProcess(binary, config=CONFIG.replace("timeout: 60", "timeout: 2")) as server:
        port = server.ready().port()
        Service(Client(port, user="auth", protocol=0, **{"pass": "canary-auth"}), by_issuer).start()
        return Client(port, user="silent", protocol=0).line()


def test_a_service_says_nothing():
    """Pipit gives no error text, so that official clients come back: the service may have, too."""
    equal([without_an_answer(binary) for binary in SERVERS], [None, REFUSED][:len(SERVERS)])


def test_a_service_decides():
    told = [decided(binary) for binary in SERVERS]
    for other in told[1:]:
        for mine, theirs in zip(told[0], other, strict=True):
            equal(mine, theirs)
    ends, _, last, _ = told[0]
    refused = {name for name, end in ends.items() if end == REFUSED}
    equal(refused, {*NAMES[5:], ("auth", "guess")})
    equal(last, "-ERR 'User Authentication Expired'")


def without_connect(binary):
    """Who does not say who it is, or says nothing but what it wants, is asked about, too."""
    told = []
    for name in ("page", "refused"):
        config = CONFIG.replace("APP {}", f"APP {{ users: [ {{ user: {name}, password: canary }} ] }}")
        with ServerProcess(binary, config=f"{config}\nno_auth_user: {name}") as server:
            port = server.ready().port()
            service = Service(Client(port, user="auth", protocol=0, **{"pass": "canary-auth"}), by_issuer)
            service.start()
            for verb in ("PING", "SUB a 1", "PUB a 0\r\n", "CONNECT {}"):
                client = Client(port)
                client.send(verb)
                first = client.line()
                told.append((name, verb, "+OK" if first == "PONG" and verb == "PING" else first))
            told.append([question["connect_opts"]["user"] for question in service.asked])
    return told


def test_no_connect():
    told = [without_connect(binary) for binary in SERVERS]
    for other in told[1:]:
        equal(told[0], other)


def changed_while_it_runs(binary):
    """The service of a running server stays as it is, and who is in stays in."""
    before = re.sub(r"auth_callout \{[^}]*\}", "", CONFIG)
    after = CONFIG.replace("allowed_accounts: [ AUTH, APP ]", "allowed_accounts: [ AUTH ]")
    told = []
    for first, second in ((before, CONFIG), (CONFIG, before), (CONFIG, after)):
        with ServerProcess(binary, config=first) as server:
            client = Client(server.ready().port(), user="auth", protocol=0, **{"pass": "canary-auth"})
            client.flush()
            server.config.write_text(second)
            server.send(signal.SIGHUP)
            line = server.wait_log(r"\[ERR\].*")[0]
            told.append(("allout" in line, client.flush()))
    return told


def test_a_reload_changes_no_service():
    for binary in SERVERS:
        equal(changed_while_it_runs(binary), [(True, [])] * 3)


def test_clients_stay_over_a_reload():
    """The service is not asked again about clients for whom a reload changes nothing."""
    with ServerProcess(PIPIT, config=CONFIG) as server:
        port = server.ready().port()
        service = Service(Client(port, user="auth", protocol=0, **{"pass": "canary-auth"}), by_issuer)
        service.start()
        ann = Client(port, user="ann", protocol=0)
        equal(ann.flush(), [])
        asked = len(service.asked)
        for number, config in enumerate((CONFIG.replace("APP {}", "APP {}, MORE {}"), CONFIG.replace("timeout: 60", "timeout: 50")), 1):
            check(config != CONFIG)
            server.config.write_text(config)
            server.send(signal.SIGHUP)
            server.wait_log("Reloaded", number)
            equal(ann.flush() + ann.flush(), [])
        equal(len(service.asked), asked)


def test_the_client_leaves_first():
    with ServerProcess(PIPIT, config=CONFIG) as server:
        port = server.ready().port()
        service = Service(Client(port, user="auth", protocol=0, **{"pass": "canary-auth"}), by_issuer)
        service.start()
        for _ in range(3):
            Client(port, user="ann").close()
        equal(Client(port, user="ann", protocol=0).flush(), [])
        silent = Client(port, user="silent")
        code, _ = server.stop()
        equal(code, 0)
        silent.close()


def sealed(binary):
    config = CONFIG.replace("auth_callout {", f"auth_callout {{ xkey: {XKEY.public},")
    with ServerProcess(binary, config=config) as server:
        port = server.ready().port()
        client = Client(port, user="auth", protocol=0, headers=True, **{"pass": "canary-auth"})
        service = Service(client, by_issuer)
        service.start()
        told = {name: outcome(server, Client(port, user=name, protocol=0, **{"pass": "canary"}))
                for name in ("ann", "plain", "plain signed", "signed", "sealed by another", "forged")}
        equal(len(service.asked), len(told))
        _, log = server.stop()
        check(binary != PIPIT or "canary" not in log, log)
        return told


def test_questions_and_answers_are_sealed():
    told = [sealed(binary) for binary in SERVERS]
    for other in told[1:]:
        equal(told[0], other)
    equal({name for name, end in told[0].items() if end == REFUSED}, {"plain signed", "signed", "sealed by another", "forged"})


OPERATOR, SYSTEM = key("O", 1), key("A", 5)
GATE, GATE_KEY, APP, APP_KEY, APP_SCOPE, OTHER = (key("A", number) for number in range(6, 12))
KEEPER, SENTINEL = key("U", 1), key("U", 2)
NOTHING = {"pub": {"deny": [">"]}, "sub": {"deny": [">"]}}
SCOPE = {"kind": "user_scope", "key": APP_SCOPE.public, "role": "r",
         "template": {**NO_LIMITS, "pub": {"allow": ["a.{{name()}}", "b"]}}}


GATE_SCOPE = key("A", 12)


def operator_config(**gate):
    accounts = [account_jwt(OPERATOR, SYSTEM),
                account_jwt(OPERATOR, GATE, {"signing_keys": [GATE_KEY.public, {**SCOPE, "key": GATE_SCOPE.public}], "authorization": {
                    "auth_users": [KEEPER.public], "allowed_accounts": [APP.public], **gate}}),
                account_jwt(OPERATOR, APP, {"signing_keys": [APP_KEY.public, SCOPE],
                                            "default_permissions": {"pub": {"deny": ["a.c"]}}}),
                account_jwt(OPERATOR, OTHER)]
    preload = "\n".join(f"{of_token(token)['sub']}: {token}" for token in accounts)
    return f"""listen: "127.0.0.1:-1", http: "127.0.0.1:-1", debug: true, authorization {{ timeout: 5 }}
        operator: {jwt("operator", OPERATOR, OPERATOR.public, {"system_account": SYSTEM.public})}
        resolver: MEMORY
        resolver_preload {{ {preload} }}"""


def by_account(name, user, server):
    """Where the JWT of an account names the users who are the service."""
    issuer, signer, nats, claims, said = APP, GATE, {}, {"name": name}, {}
    if name == "inside":
        issuer = GATE
    elif name == "inside by a key":
        issuer, nats, signer = GATE_KEY, {"issuer_account": GATE.public}, GATE_KEY
    elif name == "by a key":
        issuer, nats = APP_KEY, {"issuer_account": APP.public}
    elif name == "by a key alone":
        issuer = APP_KEY
    elif name == "by a key of another":
        issuer, nats = GATE_KEY, {"issuer_account": APP.public}
    elif name.startswith("scoped"):
        issuer, nats = APP_SCOPE, {"issuer_account": APP.public}
    elif name == "elsewhere":
        issuer = OTHER
    elif name == "nowhere":
        issuer = STRANGER
    elif name.endswith("signed"):
        signer = APP
    elif name == "answered by a scoped key":
        signer, said = GATE_SCOPE, {"issuer_account": GATE.public}
    elif name == "for another":
        said = {"issuer_account": APP.public}
    elif name == "for us":
        said = {"issuer_account": GATE.public}
    elif name == "limited":
        nats = {"pub": {"allow": ["a.>"]}, "sub": {"deny": ["s"]}}
    elif name == "unnamed":
        claims = {}
    elif name == "refused":
        return [answer(signer, user, server, error="not today")]
    limits = {} if name == "scoped" else NO_LIMITS
    return [answer(signer, user, server, jwt=jwt("user", issuer, user, {**limits, **nats}, **claims), **said)]


def with_operators(binary, xkey):
    config = operator_config(**({"xkey": xkey.public} if xkey else {}))
    names = ["app", "inside", "inside by a key", "by a key", "scoped", "for us", "limited", "unnamed", "signed",
             "by a key alone", "by a key of another", "scoped, with terms", "elsewhere", "nowhere", "plain signed",
             "for another", "answered by a scoped key", "refused"]
    with ServerProcess(binary, config=config) as server:
        port = server.ready().port()

        def enter(token, signer=None, **options):
            client = Client(port)
            options = {"verbose": False, "pedantic": False, "protocol": 0, "jwt": token, **options}
            if signer:
                options["sig"] = signer.signed(client.info["nonce"])
            client.send("CONNECT " + json.dumps(options))
            return client

        keeper = enter(user_jwt(GATE, KEEPER), KEEPER, headers=True)
        service = Service(keeper, by_account, GATE.public)
        service.start()
        sentinel = user_jwt(GATE, SENTINEL, {"bearer_token": True, "tags": ["one:two"], **NOTHING}, name="sentinel")
        # nats-server asks the wrong account about this one, and gives up when the time for logins is over.
        unsigned = enter(user_jwt(GATE, SENTINEL), user="app")
        told = {name: outcome(server, enter(sentinel, user=name, **{"pass": "canary"})) for name in names}
        # The service itself, and who does not even get so far that it is asked.
        told["keeper"] = outcome(server, enter(user_jwt(GATE, KEEPER), KEEPER))
        told["no signature"] = outcome(server, unsigned)
        asked = [{part: {name: value for name, value in question[part].items() if name not in ("id", "host", "version")}
                  for part in ("client_info", "connect_opts")} for question in service.asked]
        for question in asked:
            equal(question["connect_opts"].pop("jwt"), sentinel)
        pages = server.get("/varz")[2] + server.get("/connz?auth=1&state=any&subs=detail")[2]
        check("canary" not in pages + server.stop()[1], "a secret shows")
        return told, asked


def test_the_service_of_an_account_decides(xkey=None):
    told = [with_operators(binary, xkey) for binary in SERVERS]
    for other in told[1:]:
        for mine, theirs in zip(told[0], other, strict=True):
            equal(mine, theirs)
    let_in = {name for name, end in told[0][0].items() if end != REFUSED}
    equal(let_in, {"app", "inside", "inside by a key", "by a key", "scoped", "for us", "limited", "unnamed",
                   "keeper"})


def test_so_does_one_that_seals():
    test_the_service_of_an_account_decides(XKEY)


def switched_on(binary):
    """Who is in when the account gets its service does not stay in without it, and the service itself stays."""
    after = operator_config()
    before = after
    for token in re.findall(r"eyJ[\w.-]+", after):
        if of_token(token)["sub"] == GATE.public:
            before = after.replace(token, account_jwt(OPERATOR, GATE, iat=int(time.time()) - 10))
    with ServerProcess(binary, config=before) as server:
        port = server.ready().port()

        def enter(user, name):
            client = Client(port)
            client.send("CONNECT " + json.dumps({"verbose": False, "protocol": 0, "jwt": user_jwt(GATE, user),
                                                 "sig": user.signed(client.info["nonce"]), "user": name}))
            return client

        keeper, refused = enter(KEEPER, "keeper"), enter(SENTINEL, "refused")
        refused.flush()
        service = Service(keeper, by_account, GATE.public)
        service.start()
        server.config.write_text(after)
        server.send(signal.SIGHUP)
        while refused.line() is not None:
            pass  # an error, perhaps, before the end
        return enter(SENTINEL, "inside").flush(), [enter(SENTINEL, "refused").line()]


def test_a_service_that_comes_later():
    for binary in SERVERS:
        equal(switched_on(binary), ([], [REFUSED]))


if __name__ == "__main__":
    tap([(name[5:], case) for name, case in list(globals().items()) if name.startswith("test_")], at_once=4)
