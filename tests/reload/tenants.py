"""A server whose accounts a test defines, changes and removes: by reloads, or by JWTs with each resolver. And its clients."""

import base64
import contextlib
import http.client
import itertools
import json
import shutil
import signal
import time
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any, cast

from tests.mqtt.device import Device
from tests.support.nats_client import NatsClient
from tests.support.nkeys import ACCOUNT_LIMITS, NO_LIMITS, Key, account_jwt, credentials, jwt, key, user_jwt
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, WebClient, attempts, check
from tests.support.web_server import WebServer, send

WAYS = ("reload", "preload", "memory", "full", "cache", "url")
SUBJECTS = ("a", "b", "c")
OPERATOR, SYSTEM = key("O", 1), key("A", 1)
BEARER = {"bearer_token": True}
ISSUED = itertools.count(int(time.time()) - 100_000)
# In JWTs, ann has the default permissions of her account, and ben those of a signing key. The leaf node has ann's.
USERS = ("ann", "ben")


@dataclass
class Tenant:
    """The definition of an account. Its user `boss` may do everything."""

    publish: dict[str, set[str]] = field(default_factory=lambda: {user: {"a"} for user in USERS})
    subscribe: dict[str, set[str]] = field(default_factory=lambda: {user: {"a"} for user in USERS})
    revoked: set[str] = field(default_factory=set)
    jetstream: bool = True
    old_is: str = "a"  # the subject to which `old` is mapped
    more: dict[str, Any] = field(default_factory=dict)  # for its JWT

    def rights(self, user: str) -> tuple[list[str], list[str]]:
        return sorted(self.publish[user] | {"fence", "old"}), sorted(self.subscribe[user] | {"flow"})


def account_key(number: int) -> Key:
    return key("A", 100 + 2 * number)


def scope_key(number: int) -> Key:
    return key("A", 101 + 2 * number)


def user_key(user: str) -> Key:
    return key("U", 10 + ("boss", "leaf", *USERS).index(user))


def token_of(number: int, tenant: Tenant) -> str:
    def permissions(user: str) -> dict[str, dict[str, list[str]]]:
        publish, subscribe = tenant.rights(user)
        return {"pub": {"allow": publish}, "sub": {"allow": subscribe}}

    storage = {"mem_storage": -1, "disk_storage": -1, "streams": -1, "consumer": -1} if tenant.jetstream else {}
    template = {**NO_LIMITS, **BEARER, **permissions("ben"), **tenant.more.get("template", {})}
    return account_jwt(OPERATOR, account_key(number), {
        "limits": {**ACCOUNT_LIMITS, **storage},
        "default_permissions": permissions("ann"),
        "signing_keys": [{"kind": "user_scope", "key": scope_key(number).public, "role": "r", "template": template}],
        "revocations": {user_key(user).public: int(time.time()) + 100_000 for user in tenant.revoked},
        "mappings": {"old": [{"subject": tenant.old_is}]},
        **tenant.more.get("nats", {}),
    }, iat=next(ISSUED))


def retained(device: Device, level: str) -> list[str]:
    """The retained topics that a new subscription to `level`/# gets. They come before any live message."""
    device.publish(f"{level}/end")
    topics = set()
    while (message := device.next()).topic != f"{level}/end":
        if message.retain:
            topics.add(message.topic)
    return sorted(topics)


class Landlord(contextlib.ExitStack):
    """with Landlord(binary, way, {number: Tenant()}) as landlord: ...

    `store`: a folder to copy. `answer` stands for the account server of the way `url`, and may be replaced.
    """

    def __init__(
        self, binary: str | Path, way: str, tenants: dict[int, Tenant], store: Path | None = None, more: str = ""
    ) -> None:
        super().__init__()
        self.binary, self.way, self.more = binary, way, more
        self.tenants = dict(tenants)
        self.tokens = {} if way == "reload" else {number: token_of(number, one) for number, one in tenants.items()}
        self.system_token = account_jwt(OPERATOR, SYSTEM)
        self.reloads = 0
        with contextlib.ExitStack() as stack:
            self.web = stack.enter_context(WebServer(lambda handler: self.answer(handler))) if way == "url" else None
            self.store = store or "@DIR@/store"
            self.server = stack.enter_context(ServerProcess(binary, config=self.config())).ready()
            self.system = None if way == "reload" else stack.enter_context(
                NatsClient(self.server.port(), jwt=user_jwt(SYSTEM, user_key("boss"), BEARER)))
            self.push(stack.pop_all())

    def all_tokens(self) -> dict[str, str]:
        return {SYSTEM.public: self.system_token, **{account_key(n).public: token for n, token in self.tokens.items()}}

    def answer(self, handler: BaseHTTPRequestHandler) -> None:
        token = self.all_tokens().get(handler.path[1:], "")
        send(handler, token.encode(), 200 if token else 404)

    def config(self) -> str:
        text = f"""listen: "127.0.0.1:-1", http: "127.0.0.1:-1", reactors: 2, {self.more}
            authorization {{ timeout: {PATIENCE_S} }}
            websocket {{ listen: "127.0.0.1:-1", no_tls: true, http_api: true }}
            mqtt {{ listen: "127.0.0.1:-1" }}
            leafnodes {{ listen: "127.0.0.1:-1", authorization {{ timeout: {PATIENCE_S} }} }}
            jetstream {{ store_dir: "{self.store}" }}\n"""
        if self.way == "reload":
            accounts = {f"T{number}": self.block_of(number, one) for number, one in self.tenants.items()}
            accounts["LAST"] = {"jetstream": "enabled", "users": [{"user": "last", "password": "x"}]}
            return text + "accounts: " + json.dumps(accounts, indent=1)
        text += f"operator: {jwt('operator', OPERATOR, OPERATOR.public, iat=1, jti='x')}\nsystem_account: {SYSTEM.public}\n"
        if self.way == "url":
            return text + f'resolver: URL("{cast(WebServer, self.web).address}/")'
        directory = {"full": '{ type: full, dir: "@DIR@/jwt", allow_delete: true }', "cache": '{ type: cache, dir: "@DIR@/jwt" }'}
        return text + f"resolver: {directory.get(self.way, 'MEMORY')}\nresolver_preload: {json.dumps(self.all_tokens())}"

    @staticmethod
    def block_of(number: int, tenant: Tenant) -> dict[str, Any]:
        users: list[dict[str, Any]] = [{"user": f"boss{number}", "password": "x"}]
        for user, rights_of in (("ann", "ann"), ("ben", "ben"), ("leaf", "ann")):
            if user not in tenant.revoked:
                publish, subscribe = tenant.rights(rights_of)
                users.append({"user": f"{user}{number}", "password": "x",
                              "permissions": {"publish": publish, "subscribe": subscribe}})
        return {"users": users, "mappings": {"old": tenant.old_is}, **({"jetstream": "enabled"} if tenant.jetstream else {})}

    def reload(self) -> None:
        self.server.config.write_text(self.config().replace("@DIR@", str(self.server.folder)))
        self.server.send(signal.SIGHUP)
        self.reloads += 1
        outcome = self.server.wait_log(r"(Reloaded server configuration|Failed to reload).*\n", self.reloads)
        check(outcome[0].startswith("Reloaded"), outcome[0])
        # With this warning, the broker has stopped waiting and confirms nothing. The next reload waits for the same work.
        if "have not applied the new configuration" in outcome.string[:outcome.start()].rpartition("Reloaded server")[2]:
            self.reload()

    def announce(self, number: int, token: str) -> Any:
        """The error, or None."""
        subject = f"$SYS.REQ.ACCOUNT.{account_key(number).public}.CLAIMS.UPDATE"
        return json.loads(cast(NatsClient, self.system).request("$SYS.REQ.CLAIMS.UPDATE" if self.way == "full" else subject, token).data).get("error")

    def define(self, number: int, tenant: Tenant) -> None:
        """Returns when the server has confirmed it."""
        is_new = number not in self.tenants
        self.tenants[number] = tenant
        if self.way != "reload":
            self.tokens[number] = token_of(number, tenant)
        # Only a configuration brings a new account to these two resolvers.
        if self.way in ("reload", "preload") or (is_new and self.way in ("memory", "cache")):
            self.reload()
        else:
            check(not (error := self.announce(number, self.tokens[number])), error)

    def remove(self, *numbers: int) -> None:
        """The way `url` cannot remove an account."""
        for number in numbers:
            del self.tenants[number]
            self.tokens.pop(number, None)
        if self.way not in ("full", "cache"):
            self.reload()
            return
        request = jwt("", OPERATOR, OPERATOR.public, {"accounts": [account_key(number).public for number in numbers]},
                      iat=next(ISSUED))
        answer = json.loads(cast(NatsClient, self.system).request("$SYS.REQ.CLAIMS.DELETE", request).data)
        check("error" not in answer, answer)

    def started_anew(self) -> "Landlord":
        """Another server with the present definitions, on a copy of the store."""
        copy = self.server.folder / "copy"
        shutil.rmtree(copy, ignore_errors=True)
        self.server.send(signal.SIGSTOP)
        try:
            shutil.copytree(self.server.folder / "store", copy)
        finally:
            self.server.send(signal.SIGCONT)
        return Landlord(self.binary, self.way, self.tenants, copy, self.more)

    def ledger(self) -> dict[str, int]:
        varz = self.server.json("/varz")
        return {"count": varz["subscriptions"], **{kind: varz["memory"]["held_by"][kind] for kind in ("mqtt", "consumers", "subscriptions")}}

    def await_ledger(self, at_start: dict[str, int]) -> None:
        """Each of the two reactors counts its subscriptions and its match caches in steps of 16 KB, and may be two steps ahead."""
        most = {**at_start, "subscriptions": at_start["subscriptions"] + 4 * 2 * 16384}
        check(any(all(size <= most[kind] for kind, size in self.ledger().items()) for _ in attempts()), self.ledger(), at_start)

    # ---- Clients.

    def login(self, number: int, user: str) -> dict[str, str]:
        """The fields of CONNECT."""
        if self.way == "reload":
            return {"user": f"{user}{number}", "pass": "x"}
        if user == "ben":
            return {"jwt": jwt("user", scope_key(number), user_key(user).public, {"issuer_account": account_key(number).public})}
        own = {"pub": {"allow": [">"]}} if user == "boss" else {}
        return {"jwt": user_jwt(account_key(number), user_key(user), {**BEARER, **own})}

    def boss(self, number: int) -> NatsClient:
        client = NatsClient(self.server.port(), **self.login(number, "boss"))
        client.flush()
        return client

    def device(self, number: int, user: str, client_id: str = "", **more: Any) -> Device:
        login = self.login(number, user)
        return Device(self.server.port("MQTT clients"), client_id, 5, user=login.get("user", "x"),
                      password=login.get("jwt", "x"), **more)

    def leaf_node(self, binary: str | Path, number: int) -> ServerProcess:
        address, more = f"127.0.0.1:{self.server.port('leafnode connections')}", ""
        if self.way == "reload":
            address = f"leaf{number}:x@{address}"
        else:
            path = self.server.folder / "leaf.creds"
            path.write_text(credentials(user_jwt(account_key(number), user_key("leaf")), user_key("leaf")))
            more = f', credentials: "{path}"'
        return ServerProcess(binary, config=f"""listen: "127.0.0.1:-1"
            leafnodes {{ reconnect: 1, remotes: [ {{ url: "nats://{address}"{more} }} ] }}""")


class NatsVisitor:
    """What the visitors of all protocols have in common: flush() is False once the server has refused or closed it, and `got` has the
    messages as (subject, payload).
    """

    def __init__(self, landlord: Landlord, number: int, user: str) -> None:
        self.client = self.connect(landlord.server, landlord.login(number, user))
        self.got: list[tuple[str, bytes]] = []

    @staticmethod
    def connect(server: ServerProcess, login: dict[str, str]) -> Client:
        return Client(server.port(), **login)

    def close(self) -> None:
        self.client.close()

    def subscribe(self, subject: str) -> None:
        self.client.send(f"SUB {subject} {subject}")

    def publish(self, subject: str) -> None:
        self.client.send(f"PUB {subject} 1\r\nx")

    def flush(self) -> bool:
        with contextlib.suppress(ConnectionError):
            self.client.send("PING")
            while (line := self.client.line()) not in ("PONG", None):
                if line.startswith(("MSG ", "HMSG ")):
                    self.got.append((line.split()[1], self.client.payload(int(line.split()[-1]))))
            return line is not None
        return False


class WebVisitor(NatsVisitor):
    @staticmethod
    def connect(server: ServerProcess, login: dict[str, str]) -> Client:
        return WebClient(server.port("websocket clients"), **login)


class MqttVisitor:
    def __init__(self, landlord: Landlord, number: int, user: str) -> None:
        self.device = landlord.device(number, user, expect=None)
        self.is_in = self.device.connack()[1] == 0
        self.granted: set[str] = set()
        self.got: list[tuple[str, bytes]] = []

    def close(self) -> None:
        self.device.close()

    def subscribe(self, subject: str) -> None:
        """A device is not told that it has lost a subscription, so it never repeats a granted one."""
        if subject not in self.granted and self.device.subscribe(subject) == [0]:
            self.granted.add(subject)

    def publish(self, subject: str) -> None:
        self.device.publish(subject, "x")

    def flush(self) -> bool:
        with contextlib.suppress(AssertionError, ConnectionError):
            if self.is_in:
                self.got += [(message.topic, message.payload) for message in self.device.waiting()]
                return True
        return False


class HttpVisitor:
    """Only publishes, on one connection."""

    got = None

    def __init__(self, landlord: Landlord, number: int, user: str) -> None:
        login = landlord.login(number, user)
        basic = "Basic " + base64.b64encode(f"{login.get('user')}:x".encode()).decode()
        self.headers = {"Authorization": f"Bearer {login['jwt']}" if "jwt" in login else basic}
        self.line = http.client.HTTPConnection("127.0.0.1", landlord.server.port("websocket clients"), timeout=PATIENCE_S)

    def close(self) -> None:
        self.line.close()

    def subscribe(self, subject: str) -> None:
        pass

    def publish(self, subject: str) -> int:
        self.line.request("POST", f"/pub/{subject}", "x", self.headers)
        response = self.line.getresponse()
        response.read()
        return response.status

    def flush(self) -> bool:
        with contextlib.suppress(ConnectionError, http.client.HTTPException):
            return self.publish("fence") < 300
        return False


VISITORS = (NatsVisitor, WebVisitor, MqttVisitor, HttpVisitor)
