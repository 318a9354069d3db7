#!/usr/bin/env python3
"""Proves that tokens of an OpenID provider let clients in, as whom and for how long, that keys may change
while the server runs, and that nothing else passes for such a token. `openssl` stands in for the provider.

    openid_test.py PIPIT [fetched]     fetched: only what the TLS library decides
"""
import base64
import contextlib
import json
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from tests.rooms.shared_secret import SECRET, hs256_token
from tests.support.nkeys import key as nkey
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, check, equal, tap, wait_until
from tests.support.web_server import Authority, WebServer, send

PIPIT = str(Path(sys.argv[1]).resolve())
FOLDER = tempfile.TemporaryDirectory()  # pylint: disable=consider-using-with
ISSUER = "https://id.example.org/"
REFUSED = "-ERR 'Authorization Violation'"


def openssl(*arguments, data=b""):
    return subprocess.run(["openssl", *map(str, arguments)], input=data, capture_output=True, check=True).stdout


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def raw_signature(der):
    """r and s, 32 bytes each, of SEQUENCE { INTEGER r, INTEGER s }."""
    numbers, at = b"", 2
    for _ in range(2):
        size = der[at + 1]
        numbers += int.from_bytes(der[at + 2:at + 2 + size], "big").to_bytes(32, "big")
        at += 2 + size
    return numbers


KINDS = {"RS256": ("RSA", "rsa_keygen_bits:2048"), "ES256": ("EC", "ec_paramgen_curve:P-256"), "EdDSA": ("ED25519",)}


class Key:
    def __init__(self, algorithm, name):
        self.algorithm, self.name = algorithm, name
        self.file = Path(FOLDER.name) / f"{name}.pem"
        kind, *options = KINDS[algorithm]
        openssl("genpkey", "-algorithm", kind, *(word for option in options for word in ("-pkeyopt", option)),
                "-out", self.file)
        self.der = openssl("pkey", "-in", self.file, "-pubout", "-outform", "DER")

    def public(self):
        """As it stands in a JWKS."""
        common = {"kid": self.name, "use": "sig", "alg": self.algorithm}
        if self.algorithm == "RS256":
            modulus = openssl("rsa", "-in", self.file, "-noout", "-modulus").decode().strip().partition("=")[2]
            return {**common, "kty": "RSA", "n": base64url(bytes.fromhex(modulus)), "e": "AQAB"}
        if self.algorithm == "ES256":
            return {**common, "kty": "EC", "crv": "P-256", "x": base64url(self.der[-64:-32]), "y": base64url(self.der[-32:])}
        return {**common, "kty": "OKP", "crv": "Ed25519", "x": base64url(self.der[-32:])}

    def sign(self, data):
        if self.algorithm == "EdDSA":
            file = Path(FOLDER.name) / "signed"
            file.write_bytes(data)
            return openssl("pkeyutl", "-sign", "-inkey", self.file, "-rawin", "-in", file)
        signature = openssl("dgst", "-sha256", "-sign", self.file, data=data)
        return raw_signature(signature) if self.algorithm == "ES256" else signature

    def token(self, head=None, life_s=600, **claims):
        head = {"alg": self.algorithm, "kid": self.name, **(head or {})}
        claims = {"iss": ISSUER, "aud": "chat", "sub": "ann", "exp": int(time.time()) + life_s, **claims}
        text = ".".join(base64url(json.dumps(part).encode()) for part in (head, claims))
        return f"{text}.{base64url(self.sign(text.encode()))}"


RSA, EC, ED = Key("RS256", "rsa"), Key("ES256", "ec"), Key("EdDSA", "ed")
KEYS = Path(FOLDER.name) / "keys.json"


def publish_keys(*keys):
    new = KEYS.with_suffix(".new")
    new.write_text(json.dumps({"keys": [key.public() for key in keys]}))
    new.replace(KEYS)


def config(more="", leeway="1s"):
    return f"""listen: "127.0.0.1:-1", http: "127.0.0.1:-1"
accounts: [guests]
authorization {{
  users: [ {{ user: backend, password: secret }} ]
  openid {{
    issuer: "{ISSUER}", audience: [chat, news], keys_file: "{KEYS}", leeway: "{leeway}"
    account: "{{{{claim(account)}}}}"
    permissions {{ publish: ["chat.{{{{claim(sub)}}}}.>"], subscribe: ["chat.*.{{{{claim(rooms)}}}}", "_INBOX.>"] }}
  }}
}}
{more}"""


def rest(client):
    lines = []
    while (line := client.line()) is not None:
        lines.append(line)
    return lines


def test_logins():
    publish_keys(RSA, EC, ED)
    with ServerProcess(PIPIT, config=config("max_failed_logins_per_minute: 1000")) as server:
        port = server.ready().port()

        def login(token, field="auth_token", **more):
            return Client(port, protocol=0, **{field: token}, **more)

        def refused(why, token, **more):
            equal((why, rest(login(token, **more))), (why, [REFUSED]))
            server.wait_log(f"authentication error.*{why}")
        guest = {"account": "guests", "rooms": ["tea", "coffee"]}
        clients = [login(RSA.token(**guest)), login(EC.token(**guest), "jwt"),
                   login(ED.token(**guest), "pass", user="whoever")]
        for client in clients:
            client.send("SUB chat.ann.tea 1")
            client.send("SUB chat.ann.milk 2")
            equal(client.flush(), ['-ERR \'Permissions Violation for Subscription to "chat.ann.milk"\''])
        clients[0].send("PUB chat.ann.tea 2\r\nhi\r\nPUB chat.ben.tea 0\r\n")
        equal(clients[0].flush(), ["MSG chat.ann.tea 1 2", "hi", '-ERR \'Permissions Violation for Publish to "chat.ben.tea"\''])
        equal(clients[2].flush(), ["MSG chat.ann.tea 1 2", "hi"])
        known = server.json("/connz?auth=1")["connections"]
        equal({(one["authorized_user"], one["account"]) for one in known}, {("ann", "guests")})
        # Others log in as before.
        equal(Client(port, protocol=0, user="backend", **{"pass": "secret"}).flush(), [])
        equal(rest(Client(port, protocol=0, user="backend", **{"pass": "x"})), [REFUSED])
        equal(rest(Client(port, protocol=0)), [REFUSED])

        refused("has expired", RSA.token(life_s=-60, **guest))
        refused("is not valid yet", RSA.token(nbf=int(time.time()) + 600, **guest))
        refused('another audience: "shop" instead of "chat", "news"', RSA.token(aud="shop", **guest))
        refused('another issuer: "https://id.example.org" instead of "https://id.example.org/"',
                RSA.token(iss="https://id.example.org", **guest))
        refused("no account", RSA.token(account="nobody"))
        refused("no account", RSA.token(account="$SYS"))
        refused("cannot be used in a subject", RSA.token(**{**guest, "sub": ">"}))
        refused("not signed with RS256", RSA.token({"alg": "none"}, **guest))
        refused("not signed with RS256", RSA.token({"alg": "HS256"}, **guest))
        refused("signature", RSA.token({"alg": "ES256"}, **guest))
        refused("signature", EC.token({"kid": "rsa"}, **guest))
        whole = RSA.token(**guest)
        refused("signature", whole[:-6] + "AAAAAA")
        head, _, signature = whole.split(".")
        refused("signature", f"{head}.{RSA.token(sub='ben', **{k: guest[k] for k in guest}).split('.')[1]}.{signature}")

        # The provider has another key from now on, and the old one no more.
        new = Key("ES256", "new")
        publish_keys(new)
        equal(login(new.token(**guest)).flush(), [])
        refused("its key is unknown", RSA.token(**guest))
        equal(rest(clients[0]), ["-ERR 'User Authentication Expired'"])


def test_new_key_with_the_same_id():
    for old in (RSA, EC):
        new = Key(old.algorithm, "successor")
        new.name = old.name
        publish_keys(old)
        with ServerProcess(PIPIT, config=config()) as server:
            port = server.ready().port()
            clients = [Client(port, protocol=0, auth_token=old.token(account="guests", sub=sub)) for sub in "ab"]
            equal([client.flush() for client in clients], [[], []])
            publish_keys(new, ED)
            equal(Client(port, protocol=0, auth_token=new.token(account="guests")).flush(), [])
            equal(rest(Client(port, protocol=0, auth_token=old.token(account="guests"))), [REFUSED])
            equal([rest(client) for client in clients], [["-ERR 'User Authentication Expired'"]] * 2)


def test_end_of_login():
    publish_keys(ED)
    with ServerProcess(PIPIT, config=config(leeway="0s")) as server:
        server.ready()
        for life_s in (2, 5, 15):  # on a slow machine the first may expire on its way
            lines = rest(Client(server.port(), protocol=0, auth_token=ED.token(life_s=life_s, account="guests")))
            if lines != [REFUSED]:
                break
        equal(lines, ["-ERR 'User Authentication Expired'"])


def test_name_of_a_callout_user():
    """Users of the service that decides about logins are not asked about: a token makes nobody one of them."""
    publish_keys(ED)
    callout = f"auth_callout {{ issuer: {nkey('A', 1).public}, account: AUTH, auth_users: [ auth ] }}"
    with ServerProcess(PIPIT, config=f"""listen: "127.0.0.1:-1"
        accounts {{ AUTH {{ users: [ {{ user: auth, password: secret }} ] }}, APP {{}} }}
        authorization {{ timeout: 3, {callout}
          openid {{ issuer: "{ISSUER}", audience: chat, keys_file: "{KEYS}", account: APP }} }}""") as server:
        equal(rest(Client(server.ready().port(), protocol=0, auth_token=ED.token(sub="auth"))), [])
        server.wait_log("auth callout did not answer")


def test_failed_logins():
    publish_keys(ED)
    with ServerProcess(PIPIT, config=config("max_failed_logins_per_minute: 3")) as server:
        port = server.ready().port()
        good = {"user": "backend", "pass": "secret"}
        inside = Client(port, protocol=0, **good)
        equal(inside.flush(), [])
        # A page that comes back with its old token guesses nothing.
        old = ED.token(life_s=-60, account="guests")
        for _ in range(4):
            equal(rest(Client(port, protocol=0, auth_token=old)), [REFUSED])
        for _ in range(3):
            equal(rest(Client(port, protocol=0, user="backend", **{"pass": "guess"})), [REFUSED])
        for login in (good, {"auth_token": ED.token(account="guests")}):
            equal(rest(Client(port, protocol=0, **login)),
                  ["-ERR 'too many failed logins from this address, try again later'"])
        equal(inside.flush(), [])
        wait_until(lambda: server.json("/varz")["limits_met"]["failed_logins"] == 2)


def test_configuration():
    def faults(old, new):
        text = config().replace(old, new)
        check(text != config())
        with ServerProcess(PIPIT, config=text, args=["-t"]) as server:
            return server.end()[1]
    publish_keys(ED)
    check("no such file" in faults(str(KEYS), "/nowhere.json").lower())
    check("not a URL" in faults("keys_file", "keys_url"))
    check("cannot both" in faults("keys_file", 'keys_url: "https://id.example.org/keys", keys_file'))
    check("/nowhere.pem" in faults(f'keys_file: "{KEYS}"', 'keys_url: "https://id.example.org/keys", keys_ca_file: "/nowhere.pem"'))
    check("an audience is required" in faults("audience: [chat, news],", ""))
    check("expected claim(NAME)" in faults("claim(account)", "tag(account)"))


def test_reload():
    """Clients stay if a reload changes nothing for them; else they are closed without an error, and come back."""
    publish_keys(ED)
    with ServerProcess(PIPIT, config=config()) as server:
        server.ready()

        def reload(text, count):
            server.config.write_text(text)
            server.send(signal.SIGHUP)
            server.wait_log("Reloaded", count)
            equal(Client(server.port(), protocol=0, user="backend", **{"pass": "secret"}).flush(), [])

        ann = Client(server.port(), protocol=0, auth_token=ED.token(account="guests"))
        equal(ann.flush(), [])
        more = config().replace("[guests]", "[guests, others]").replace("users: [", "users: [ { user: new, password: x },")
        reload(more, 1)
        equal(ann.flush() + ann.flush(), [])
        reload(more.replace('"chat.*.', '"talk.*.'), 2)
        equal(rest(ann), [])


def test_default_permissions():
    publish_keys(ED)
    provider = f'audience: chat, keys_file: "{KEYS}"'
    with ServerProcess(PIPIT, config=f"""listen: "127.0.0.1:-1"
        authorization {{
          default_permissions {{ publish: "open.{{{{claim(sub)}}}}" }}
          openid {{ issuer: "default", {provider} }}
          openid {{ issuer: "own", {provider}, permissions {{ publish: "own" }} }}
          openid {{ issuer: "own", {provider.replace("chat", "admin")}, permissions {{ publish: "admin" }} }}
        }}""") as server:
        server.ready()
        for issuer, audience, allowed in (("default", "chat", "open.ann"), ("own", "chat", "own"), ("own", "admin", "admin")):
            client = Client(server.port(), protocol=0, auth_token=ED.token(iss=issuer, aud=audience))
            for subject in ("open.ann", "own", "admin"):
                client.send(f"PUB {subject} 0\r\n")
            equal(client.flush(), [f"-ERR 'Permissions Violation for Publish to \"{subject}\"'"
                                   for subject in ("open.ann", "own", "admin") if subject != allowed])


def test_default_permissions_of_accounts():
    publish_keys(ED)
    provider = f'audience: chat, keys_file: "{KEYS}", account: "{{{{claim(account)}}}}"'
    text = f"""listen: "127.0.0.1:-1"
        accounts {{ A {{ default_permissions {{ publish: "a" }} }}, B {{ default_permissions {{ publish: "b" }} }}, C {{}} }}
        authorization {{
          openid {{ issuer: "default", {provider} }}
          openid {{ issuer: "own", {provider}, permissions {{ publish: "own" }} }}
        }}"""

    def allowed(client):
        return [subject for subject in ("a", "b", "own") if client.send(f"PUB {subject} 0\r\n") or not client.flush()]

    with ServerProcess(PIPIT, config=text) as server:
        port = server.ready().port()
        a, b, c, own = (Client(port, protocol=0, auth_token=ED.token(iss=issuer, account=account))
                        for issuer, account in (("default", "A"), ("default", "B"), ("default", "C"), ("own", "A")))
        equal([allowed(client) for client in (a, b, c, own)], [["a"], ["b"], ["a", "b", "own"], ["own"]])
        server.config.write_text(text.replace('publish: "a"', 'publish: "b"'))
        server.send(signal.SIGHUP)
        server.wait_log("Reloaded server configuration")
        equal([allowed(client) for client in (a, b, c, own)], [["b"], ["b"], ["a", "b", "own"], ["own"]])
        # The server has not kept the claims.
        server.config.write_text(text.replace('publish: "a"', 'publish: "{{claim(account)}}"'))
        server.send(signal.SIGHUP)
        equal(rest(a), [])


def test_lists_with_values_that_do_not_fit():
    """They are left out, and the others count."""
    publish_keys(ED)
    with ServerProcess(PIPIT, config=config()) as server:
        token = ED.token(account="guests", sub="eve", rooms=["Domain Users", "tea", "a.b", "*"])
        client = Client(server.ready().port(), protocol=0, auth_token=token)
        for room in ("tea", "milk"):
            client.send(f"SUB chat.eve.{room} 1")
        equal(client.flush(), ['-ERR \'Permissions Violation for Subscription to "chat.eve.milk"\''])
        server.wait_log(r'\[WRN\] openid: the token of "eve": a value of its claim "rooms" .* left out')


def first_answer(port, token):
    client = Client(port, protocol=0, auth_token=token)
    client.send("PING")
    return client.line()


def test_one_issuer_for_two_applications():
    publish_keys(ED)
    blocks = "".join(f"""
        openid {{ issuer: "{ISSUER}", audience: {name}, keys_file: "{KEYS}" }}""" for name in ("web", "admin"))
    with ServerProcess(PIPIT, config=f'listen: "127.0.0.1:-1"\nauthorization {{ {blocks} }}') as server:
        port = server.ready().port()
        told = {name: first_answer(port, ED.token(aud=name)) for name in ("web", "admin", "shop")}
        equal(told, {"web": "PONG", "admin": "PONG", "shop": REFUSED})


def test_headers_that_begin_with_a_blank():
    publish_keys(ED)
    with ServerProcess(PIPIT, config=config()) as server:
        port = server.ready().port()
        claims = ED.token(account="guests").split(".")[1]
        told = {}
        for start in ("{", " {", "\n{", "\r\n{ "):
            text = base64url(f'{start}"alg":"EdDSA","kid":"ed"}}'.encode()) + "." + claims
            told[start] = first_answer(port, f"{text}.{base64url(ED.sign(text.encode()))}")
        equal(told, dict.fromkeys(told, "PONG"))


def test_one_key_that_cannot_be_used():
    """The first key is of a form that nobody reads, and the second one is good."""
    KEYS.write_text(json.dumps({"keys": [{"kty": "EC", "key_ops": "verify"}, ED.public()]}))
    with ServerProcess(PIPIT, config=config()) as server:
        equal(first_answer(server.ready().port(), ED.token(account="guests")), "PONG")


def test_claims_whose_names_have_points():
    publish_keys(ED)
    names = ("https://example.org/roles", "kubernetes.io.pod.name")
    allowed = ", ".join(f'"of.{{{{claim({name})}}}}"' for name in names)
    text = f"""listen: "127.0.0.1:-1"
        authorization {{ openid {{ issuer: "{ISSUER}", audience: chat, keys_file: "{KEYS}"
          permissions {{ publish: [{allowed}] }} }} }}"""
    with ServerProcess(PIPIT, config=text) as server:
        token = ED.token(**{"https://example.org/roles": ["editor"], "kubernetes.io": {"pod": {"name": "web-1"}}})
        client = Client(server.ready().port(), protocol=0, auth_token=token)
        for subject in ("of.editor", "of.web-1", "of.others"):
            client.send(f"PUB {subject} 0\r\n")
        equal(client.flush(), ["-ERR 'Permissions Violation for Publish to \"of.others\"'"])


def test_addresses_that_lead_to_the_keys():
    def answer(handler):
        match handler.path:
            case "/realm/moved":
                send(handler, b"", 302, Location="keys")
            case "/realm/.well-known/openid-configuration":
                send(handler, json.dumps({"issuer": "x", "jwks_uri": f"{web.address}/realm/keys"}).encode())
            case "/realm/keys":
                send(handler, json.dumps({"keys": [ED.public()]}).encode())
            case _:
                send(handler, b"", 404)

    with WebServer(answer) as web:
        providers = "".join(f"""
            {{ issuer: "{name}", audience: chat, keys_url: "{web.address}/realm/{path}" }}""" for name, path in (
                ("relative redirect", "moved"), ("discovery", ".well-known/openid-configuration")))
        text = f'listen: "127.0.0.1:-1"\nauthorization {{ timeout: 5, openid: [{providers}\n] }}'
        with ServerProcess(PIPIT, config=text) as server:
            port = server.ready().port()
            told = {name: first_answer(port, ED.token(iss=name)) for name in ("relative redirect", "discovery")}
            equal(told, dict.fromkeys(told, "PONG"))


def fetching(url):
    return ServerProcess(PIPIT, config=f"""listen: "127.0.0.1:-1"
        authorization {{ openid {{ issuer: "{ISSUER}", audience: chat, keys_url: "{url}" }} }}""")


def test_key_sets_as_providers_write_them():
    """Each number is padded, and each but Ed25519's has a sign byte. Both documents begin with a byte order mark."""
    def rewritten(key):
        fields = key.public()
        for name in fields.keys() & {"n", "e", "x", "y"}:
            number = b"\0" * (key is not ED) + base64.urlsafe_b64decode(fields[name] + "==")
            fields[name] = base64.urlsafe_b64encode(number).decode()
        return fields

    def answer(handler):
        document = {"keys": keys} if handler.path == "/keys" else {"jwks_uri": f"{web.address}/keys"}
        send(handler, json.dumps(document).encode("utf-8-sig"))

    keys = [rewritten(key) for key in (RSA, EC, ED)]
    with WebServer(answer) as web, fetching(f"{web.address}/discovery") as server:
        equal([first_answer(server.ready().port(), key.token()) for key in (RSA, EC, ED)], ["PONG"] * 3)


def test_discovery_document_that_names_itself():
    def answer(handler):
        fetches.append(handler.path)
        send(handler, json.dumps({"jwks_uri": f"{web.address}/discovery"}).encode())

    for path, expected in (("/discovery", ["/discovery"]), ("/other", ["/other", "/discovery"])):
        fetches, start = [], time.monotonic()
        with WebServer(answer) as web, fetching(web.address + path) as server:
            server.wait_log(r"\[ERR\] openid: \S+/discovery: its jwks_uri names the discovery document itself")
            equal(fetches[:len(expected)], expected)
            check(len(fetches) <= len(expected) * (1 + time.monotonic() - start), "more than one attempt a second:", len(fetches))


def test_provider_that_comes_later():
    """The broker and the provider start together. More logins than ever wait at a time get in at their first try."""
    is_up = threading.Event()

    def answer(handler):
        text = json.dumps({"keys": [ED.public()]}).encode()
        send(handler, text if is_up.is_set() else b"", 200 if is_up.is_set() else 503)

    with WebServer(answer) as web:
        text = f"""listen: "127.0.0.1:-1"
            http: "127.0.0.1:-1"
            authorization {{ timeout: TIME, openid {{ issuer: "{ISSUER}", audience: chat, keys_url: "{web.address}/keys" }} }}"""
        with ServerProcess(PIPIT, config=text.replace("TIME", "0.5")) as server:
            server.ready()
            # An official client that hears of an "Authorization Violation" twice never comes back.
            equal(rest(Client(server.port(), protocol=0, auth_token=ED.token())), [])
            server.wait_log(r"\[ERR\].*authentication error.*: the keys of http://.*/keys cannot be fetched now")
        with ServerProcess(PIPIT, config=text.replace("TIME", "60")) as server:
            port = server.ready().port()
            connect = f'CONNECT {{"verbose":false,"protocol":0,"auth_token":"{ED.token()}"}}\r\nPING\r\n'.encode()
            clients = [socket.create_connection(("127.0.0.1", port), PATIENCE_S) for _ in range(1500)]
            for client in clients:
                client.sendall(connect)
            server.wait_log("there are no keys yet")
            wait_until(lambda: failed_parts(server) == [f"Cannot load OpenID keys from {web.address}/keys"])
            is_up.set()
            for client in clients:
                with client, client.makefile("rb") as lines:
                    check(lines.readline().startswith(b"INFO "))
                    equal(lines.readline(), b"PONG\r\n")
            wait_until(lambda: not failed_parts(server))


def failed_parts(server):
    return [each["what"] for each in server.json("/overviewz")["reasons"] if each["kind"] == "part_failed"]


def fetched_config(addresses, authority):
    """A provider for each address, which is called like it and signs with the same keys."""
    providers = "".join(f"""
      {{ issuer: "{name}", audience: chat, keys_url: "{url}", keys_ca_file: "{authority}"
         keys_timeout: "{'300ms' if name == 'stalls' else '30s'}" }}""" for name, url in addresses.items())
    return f'listen: "127.0.0.1:-1", http: "127.0.0.1:-1"\nauthorization {{ timeout: 30, openid: [{providers}\n] }}'


def test_fetched_keys():
    """One broker with a provider for each thing that can go wrong."""
    keys, over = [ED], threading.Event()

    def answer(handler):
        text = json.dumps({"keys": [key.public() for key in keys]}).encode()
        match handler.path:
            case "/keys?of=chat":
                send(handler, text)
            case "/chunks":
                handler.protocol_version = "HTTP/1.1"
                send(handler, b"%x\r\n%s\r\n%x;last\r\n%s\r\n0\r\n\r\n" % (20, text[:20], len(text) - 20, text[20:]),
                     **{"Transfer-Encoding": "chunked"})
            case "/moved":
                send(handler, b"", 302, Location="keys?of=chat")
            case "/discovery":
                send(handler, json.dumps({"issuer": "x", "jwks_uri": f"{good}/keys?of=chat"}).encode())
            case "/leaves":
                send(handler, b"", 302, Location="https://127.0.0.2/keys")
            case "/circles":
                send(handler, b"", 302, Location="/circles")
            case "/page":
                send(handler, b"<html>welcome</html>")
            case "/stalls":
                over.wait(PATIENCE_S)
            case "/endless":
                handler.send_response(200)
                handler.end_headers()
                with contextlib.suppress(OSError):
                    while not over.is_set():
                        handler.wfile.write(b" " * 65536)
            case _:
                send(handler, b"", 500)

    folder = Path(FOLDER.name)
    authority = Authority(folder)
    with contextlib.ExitStack() as stack:
        def web(*certificate):
            return stack.enter_context(WebServer(answer, *certificate)).address
        closed = stack.enter_context(socket.socket())
        closed.bind(("127.0.0.1", 0))
        stack.callback(over.set)
        good = web(authority.issue("good"))
        paths = ["keys?of=chat", "chunks", "moved", "discovery", "leaves", "circles", "page", "stalls", "endless", "fails"]
        addresses = {path.partition("?")[0]: f"{good}/{path}" for path in paths} | {
            "plain": web() + "/keys?of=chat",
            "named": good.replace("127.0.0.1", "localhost") + "/keys?of=chat",
            "another": web(authority.issue("another", "DNS:elsewhere.test")) + "/keys?of=chat",
            "expired": web(authority.issue("expired", days=-1)) + "/keys?of=chat",
            "stranger": web(Authority(folder, "other").issue("stranger")) + "/keys?of=chat",
            "closed": f"https://127.0.0.1:{closed.getsockname()[1]}/keys",
        }
        with ServerProcess(PIPIT, config=fetched_config(addresses, authority.file).replace(
                f'"{addresses["plain"]}", keys_ca_file: "{authority.file}"', f'"{addresses["plain"]}"')) as server:
            port = server.ready().port()
            for name, why in {
                "leaves": "it redirects to https://127.0.0.2, and only",
                "stalls": "timed out waiting for the response",
                "endless": "the response is larger than 1048576 bytes",
                "circles": "too many redirects",
                "page": "invalid JWKS: ",
                "fails": "the status is 500",
                "another": "certificate: it is for another name",
                "expired": "certificate: it has expired",
                "stranger": "certificate: its authority is not trusted",
                "closed": "Connection refused",
            }.items():
                address = addresses[name].partition("?")[0]
                server.wait_log(rf"\[ERR\] openid: {address}: {why}.*; there are no keys yet")

            def login(key, name):
                return Client(port, protocol=0, auth_token=key.token(iss=name)).flush()
            for name in ("keys", "chunks", "moved", "discovery", "plain", "named"):
                equal((name, login(ED, name)), (name, []))
            # The provider has another key from now on.
            keys[:] = [EC]
            equal(login(EC, "keys"), [])
            equal(rest(Client(port, protocol=0, auth_token=ED.token(iss="keys"))), [REFUSED])


def test_authorities_of_an_unknown_kind():
    """They stand before and behind the one that counts."""
    unknown = "-----BEGIN CERTIFICATE-----\nMAMCAQA=\n-----END CERTIFICATE-----\n"
    authority = Authority(Path(FOLDER.name), "known")
    file = Path(FOLDER.name) / "authorities.pem"
    file.write_text(unknown + Path(authority.file).read_text() + unknown)

    def answer(handler):
        send(handler, json.dumps({"keys": [ED.public()]}).encode())

    with (WebServer(answer, authority.issue("listed")) as web,
          ServerProcess(PIPIT, config=fetched_config({"listed": f"{web.address}/keys"}, file)) as server):
        equal(first_answer(server.ready().port(), ED.token(iss="listed")), "PONG")


def test_pem_keys_and_secret():
    pem, secret = Path(FOLDER.name) / "public.pem", f'secret: "{SECRET}"'
    public = [openssl("pkey", "-in", key.file, "-pubout") for key in (RSA, EC, ED)]
    older = Key("RS256", "older")
    pem.write_bytes(b"".join(public) + openssl("rsa", "-in", older.file, "-RSAPublicKey_out"))

    def with_keys(keys):
        return f'''listen: "127.0.0.1:-1", http: "127.0.0.1:-1", debug: true, trace: true, max_failed_logins_per_minute: 100
                   authorization {{ openid {{ issuer: "{ISSUER}", audience: chat, {keys} }} }}'''
    shared, signed = hs256_token(iss=ISSUER), [key.token() for key in (RSA, EC, ED, older)]
    wrong = [hs256_token(key, iss=ISSUER) for key in (b"", b"x" * 32, public[0], RSA.der, pem.read_bytes())]
    wrong += [shared.rpartition(".")[0] + ".", shared[:-3], RSA.token({"alg": "ES256"}), hs256_token(iss=ISSUER, exp=1)]
    for keys, right in ((secret, [shared]), (f'keys_file: "{pem}"', signed), (f'{secret}, keys_file: "{pem}"', [shared, *signed])):
        with ServerProcess(PIPIT, config=with_keys(keys)) as server:
            port = server.ready().port()
            for token in (shared, *signed, *wrong):
                client = Client(port, protocol=0, auth_token=token)
                client.send("PING")
                equal((keys, token, client.line()), (keys, token, "PONG" if token in right else REFUSED))
            check(SECRET not in server.get("/varz")[2] + server.stop()[1])
    small = openssl("pkey", "-pubout", data=openssl("genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:1024"))
    for keys, content, cause in ((f'secret: "{SECRET[:31]}"', b"", "at least 32 bytes"),
                                 (f'keys_file: "{pem}"', EC.file.read_bytes(), "is a PRIVATE KEY, not a PUBLIC KEY"),
                                 (f'keys_file: "{pem}"', public[1] + small, "block 2 is not a key for RSA (2048")):
        pem.write_bytes(content)
        with ServerProcess(PIPIT, config=with_keys(keys), args=["-t"]) as server:
            code, log = server.end()
            check(code != 0 and cause in log and SECRET[:31] not in log, log)


def test_changing_the_secret():
    publish_keys(ED)
    old, new = SECRET, SECRET[::-1]

    def with_secrets(*values, blocks=1):
        block = f'{{ issuer: "{ISSUER}", audience: chat, keys_file: "{KEYS}", secret: {json.dumps(values)} }}'
        return 'listen: "127.0.0.1:-1", authorization { openid: [\n' + "\n".join([block] * blocks) + "] }"
    tokens = [hs256_token(old.encode(), iss=ISSUER), hs256_token(new.encode(), iss=ISSUER), ED.token()]
    with ServerProcess(PIPIT, config=with_secrets(old).replace(f'["{old}"]', f'"{old}"')) as server:
        port = server.ready().port()

        def reload(count, *values):
            server.config.write_text(with_secrets(*values))
            server.send(signal.SIGHUP)
            server.wait_log("Reloaded", count)

        by_old, by_key = (Client(port, protocol=0, auth_token=token) for token in tokens[::2])
        equal((by_old.flush(), by_key.flush(), first_answer(port, tokens[1])), ([], [], REFUSED))
        reload(1, new, old)
        by_new = Client(port, protocol=0, auth_token=tokens[1])
        equal([first_answer(port, token) for token in tokens], ["PONG"] * 3)
        equal([client.flush() + client.flush() for client in (by_old, by_new, by_key)], [[]] * 3)
        reload(2, new)
        equal([rest(by_old)] + [client.flush() + client.flush() for client in (by_new, by_key)], [[]] * 3)
        equal([first_answer(port, token) for token in tokens], [REFUSED, "PONG", "PONG"])
    for values, cause in (((new, old[:31]), "at least 32 bytes"), (("", old), "cannot be empty"), ((old, ""), "at least 32"),
                          ((old,) * 9, "at most 8"), ((old, 1), "string")):
        with ServerProcess(PIPIT, config=with_secrets(*values), args=["-t"]) as server:
            code, log = server.end()
            check(code != 0 and "server.conf:2:" in log and cause in log and old[:31] not in log, log)
    with ServerProcess(PIPIT, config=with_secrets(old, blocks=2)) as server:
        server.ready().wait_log('server.conf:3:.*this block is not used for the audience "chat"')


FETCHED = [("keys come as PEM or as a shared secret, each for its own algorithm", test_pem_keys_and_secret),
           ("keys are fetched by https, and every fault is named", test_fetched_keys),
           ("authorities of an unknown kind are left out", test_authorities_of_an_unknown_kind)]
CASES = FETCHED if "fetched" in sys.argv else [
    *FETCHED,
    ("tokens let clients in as whom they name", test_logins),
    ("a used key stops working when another one takes its id", test_new_key_with_the_same_id),
    ("a login ends when its token expires", test_end_of_login),
    ("nobody passes by an auth callout under the name of its user", test_name_of_a_callout_user),
    ("whoever guesses has to wait", test_failed_logins),
    ("clients stay over a reload that changes nothing for them", test_reload),
    ("a secret is replaced without ending the logins of others", test_changing_the_secret),
    ("default permissions are for tokens, too", test_default_permissions),
    ("so are those of the token's account", test_default_permissions_of_accounts),
    ("of a list the values count that fit a subject", test_lists_with_values_that_do_not_fit),
    ("one issuer may serve two applications", test_one_issuer_for_two_applications),
    ("the header of a token may begin with a blank", test_headers_that_begin_with_a_blank),
    ("one key that cannot be used leaves the others", test_one_key_that_cannot_be_used),
    ("claims are found whose names have points", test_claims_whose_names_have_points),
    ("keys are found by a relative redirect and by a discovery address", test_addresses_that_lead_to_the_keys),
    ("a key set may have padding, sign bytes and a byte order mark", test_key_sets_as_providers_write_them),
    ("a discovery document that names itself is reported", test_discovery_document_that_names_itself),
    ("logins wait for a provider that starts later", test_provider_that_comes_later),
    ("a provider that cannot work is refused", test_configuration),
]
if __name__ == "__main__":
    tap(CASES)
