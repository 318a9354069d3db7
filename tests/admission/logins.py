"""The kinds of login: how each is configured, and what a client presents.

Terms say what is to hold for the user "ann" in the account APP. Their keys begin with the place where they are set:
"server.", "websocket.", "tls.", "account." or "user.". Each login translates them to a configuration or to JWTs.
"""

import json
import time
from dataclasses import replace
from pathlib import Path
from typing import Any

from tests.admission import certificates
from tests.admission.broker import Broker, Config, merged, with_tls
from tests.admission.callout_service import CalloutService, Request
from tests.admission.ways import Credentials, Way
from tests.support.nats_client import NatsClient
from tests.support.nkeys import ACCOUNT_LIMITS, NO_LIMITS, account_jwt, b64url, jwt, key, user_jwt
from tests.support.server_process import check

Terms = dict[str, Any]

OPERATOR, SYSTEM, APP, AUTH, ISSUER = key("O", 1), key("A", 2), key("A", 3), key("A", 4), key("A", 5)
ANN, WATCHER, SERVICE, SENTINEL, STRANGER, EDGE_PROXY, PROVIDER = (key("U", number) for number in range(6, 13))
BCRYPT_OF_RIGHT = "$2a$04$abcdefghijklmnopqrstuuFmEfrkTQnczNzw475xE2VhDrK1uwJiC"

ACCOUNT_TERMS = frozenset({"account.max_connections", "account.max_leafnodes", "account.max_payload",
                           "account.max_subscriptions"})
RATE_TERMS = {"user.max_msgs_per_second", "user.max_bytes_per_second"}
SENDER_TERMS = {"user.sender_header", "user.trust_sender_header"}
JWT_TERMS = {"user.permissions", "user.connection_types", "user.proxy_required", "user.src", "user.max_payload",
             "user.max_subscriptions", "user.expires"}
IN_JWTS = {"max_connections": "conn", "max_leafnodes": "leaf", "max_payload": "payload", "max_subscriptions": "subs",
           "connection_types": "allowed_connection_types", "src": "src", "proxy_required": "proxy_required"}


def part(terms: Terms, place: str) -> Config:
    """The terms of one place that are keys of a configuration."""
    return {name.partition(".")[2]: value for name, value in terms.items()
            if name.startswith(place + ".") and not name.endswith((".revoked", ".expires"))}


def user_claims(terms: Terms) -> Config:
    settings = part(terms, "user")
    rights = settings.pop("permissions", {})
    return {**NO_LIMITS, "pub": rights.get("publish", {}), "sub": rights.get("subscribe", {}),
            **{IN_JWTS[name]: value for name, value in settings.items()}}


def expiry(expires_s: int) -> Config:
    return {"exp": expires_s} if expires_s else {}


class Login:
    """A user with a password in the configuration. An object serves one server."""

    name, authenticator = "password", "PasswordAuthenticator"
    # The terms of "account." and "user." that it can set, and those of them that can change for an open connection.
    settable = changeable = ACCOUNT_TERMS | RATE_TERMS | {
        "user.permissions", "user.connection_types", "user.proxy_required", "user.revoked", *SENDER_TERMS}
    flags: tuple[str, ...] = ()  # of host.cc
    account_expires_s = 0  # the Unix time that "account.expires" has set last
    watcher = Credentials("watcher", "watcher", certificate="watcher")  # another user of the same account

    def __init__(self, terms: Terms) -> None:
        self.terms = terms

    def credentials(self, way: Way, expires_s: int = 0) -> Credentials:
        """`expires_s`: a Unix time, for logins that can set "user.expires"."""
        return Credentials("ann", "right")

    def wrong_credentials(self, way: Way) -> Credentials:
        return replace(self.credentials(way), password="wrong")

    def identity(self, way: Way) -> str:
        """Of ann; empty: the login gives her none."""
        return self.credentials(way).nkey or "ann"

    def entry(self) -> Config:
        """Of ann in `users`, without the terms."""
        return {"user": "ann", "password": "right"}

    def users(self) -> list[Config]:
        return [] if "user.revoked" in self.terms else [{**self.entry(), **part(self.terms, "user")}]

    def own_config(self) -> Config:
        users = [*self.users(), {"user": "watcher", "password": "watcher"}]
        return {"accounts": {"APP": {"users": users, "limits": part(self.terms, "account")}}}

    def config(self) -> Config:
        tls = part(self.terms, "tls")
        if "pinned_certs" in tls:
            tls["pinned_certs"] = [certificates.pin(name) for name in tls["pinned_certs"]]
        return merged(self.own_config(), part(self.terms, "server"), {"websocket": part(self.terms, "websocket")},
                      with_tls({**certificates.server_tls(), **tls}) if tls else {})

    def start(self, broker: Broker) -> None:
        """Called when the server is ready."""

    def change(self, broker: Broker, terms: Terms) -> None:
        self.terms = terms
        broker.reload(self.config())


class Bcrypt(Login):
    name = "bcrypt"

    def entry(self) -> Config:
        return {"user": "ann", "password": BCRYPT_OF_RIGHT}


class Token(Login):
    name = "token"
    settable = changeable = frozenset({"user.revoked"})
    watcher = Credentials(token="right", certificate="watcher")

    def credentials(self, way: Way, expires_s: int = 0) -> Credentials:
        return Credentials(token="right")

    def wrong_credentials(self, way: Way) -> Credentials:
        return Credentials(token="wrong")

    def identity(self, way: Way) -> str:
        return ""

    def own_config(self) -> Config:
        return {"authorization": {"token": "another" if "user.revoked" in self.terms else "right"}}


class Nkey(Login):
    name, authenticator = "nkey", "NkeyAuthenticator"

    def credentials(self, way: Way, expires_s: int = 0) -> Credentials:
        return Credentials(nkey=ANN.public, signer=ANN)

    def wrong_credentials(self, way: Way) -> Credentials:
        return Credentials(nkey=ANN.public, signer=STRANGER)

    def entry(self) -> Config:
        return {"nkey": ANN.public}


class Certificate(Login):
    name = "certificate"
    watcher = Credentials(certificate="watcher")

    def credentials(self, way: Way, expires_s: int = 0) -> Credentials:
        return Credentials() if way.client else Credentials("ann")

    def wrong_credentials(self, way: Way) -> Credentials:
        return Credentials(certificate="stranger")

    def own_config(self) -> Config:
        app = {"users": [*self.users(), {"user": "watcher"}], "limits": part(self.terms, "account")}
        return {"accounts": {"APP": app}, **with_tls({**certificates.server_tls(), "verify_and_map": True})}

    def entry(self) -> Config:
        return {"user": "ann"}


class MqttCertificate(Certificate):
    """`mqtt_login` takes the common name of any certificate."""

    name, authenticator = "mqtt_login", "MqttLoginAuthenticator"
    settable = changeable = ACCOUNT_TERMS | {"user.permissions"}
    watcher = Login.watcher

    def wrong_credentials(self, way: Way) -> Credentials:
        certificates.files("nameless", "/O=Home")
        return Credentials(certificate="nameless")

    def users(self) -> list[Config]:
        return []

    def identity(self, way: Way) -> str:
        return "certificate#ann"

    def own_config(self) -> Config:
        login = {"name": "common_name", "account": "APP", "default_permissions": self.terms.get("user.permissions", {})}
        return merged(Login.own_config(self), with_tls({**certificates.server_tls(), "verify": True}, "mqtt"),
                      {"mqtt": {"mqtt_login": login}})


class NoAuthUser(Login):
    name = "no_auth_user"

    def credentials(self, way: Way, expires_s: int = 0) -> Credentials:
        return Credentials()

    def wrong_credentials(self, way: Way) -> Credentials:
        return Credentials("watcher", "wrong")

    def own_config(self) -> Config:
        return {**super().own_config(), **({"no_auth_user": "ann"} if self.users() else {})}


class ProxySignature(Login):
    """A password that counts only together with the signature of a proxy."""

    name, authenticator = "proxy_signature", "ProxyAuthenticator"
    settable = changeable = Login.settable - {"user.proxy_required"}

    def credentials(self, way: Way, expires_s: int = 0) -> Credentials:
        return Credentials("ann", "right", proxy=EDGE_PROXY)

    def users(self) -> list[Config]:
        return [{**self.entry(), **part(self.terms, "user"), "proxy_required": True}]

    def own_config(self) -> Config:
        trusted = STRANGER if "user.revoked" in self.terms else EDGE_PROXY
        return {**super().own_config(), "proxies": {"trusted": [{"key": trusted.public}]}}


class Blocks(Login):
    """The top level, `websocket`, `mqtt` and `leafnodes` each have an `authorization` with one user."""

    name = "blocks"
    settable = changeable = frozenset()
    watcher = Credentials("top", "top", certificate="watcher")

    def credentials(self, way: Way, expires_s: int = 0) -> Credentials:
        block = way.protocol if way.protocol in ("mqtt", "leaf") else "web" if way.has_http_headers else "top"
        return Credentials(block, block)

    def wrong_credentials(self, way: Way) -> Credentials:
        block = "web" if way.name in ("tcp", "in_process", "mqtt_ws", "leaf_ws") else "top"
        return Credentials(block, block)

    def identity(self, way: Way) -> str:
        return "leafnode#leaf" if way.protocol == "leaf" else self.credentials(way).user

    def own_config(self) -> Config:
        def only(user: str) -> Config:
            return {"authorization": {"user": user, "password": user}}

        return {**only("top"), "websocket": only("web"), "mqtt": only("mqtt"), "leafnodes": only("leaf")}


class LeafUsers(Login):
    name = "leaf_users"
    settable = changeable = ACCOUNT_TERMS | RATE_TERMS | {"user.proxy_required", "user.revoked"}

    def users(self) -> list[Config]:
        return []

    def identity(self, way: Way) -> str:
        return "leafnode#ann"

    def own_config(self) -> Config:
        users = [{**user, "account": "APP"} for user in (*super().users(), {"user": "ben", "password": "ben"})]
        return {**super().own_config(), "leafnodes": {"authorization": {"users": users}}}


class OnLogin(Login):
    name, authenticator = "on_login", "ProgramAuthenticator"
    settable = ACCOUNT_TERMS | RATE_TERMS | SENDER_TERMS | {
        "user.permissions", "user.proxy_required", "user.expires", "user.connection_types"}
    changeable = ACCOUNT_TERMS
    flags: tuple[str, ...] = ("--on_login",)

    def credentials(self, way: Way, expires_s: int = 0) -> Credentials:
        return Credentials("ann", f"right@{expires_s}")

    def identity(self, way: Way) -> str:
        return "program#ann"


class OpenId(Login):
    name, authenticator = "openid", "OpenIdAuthenticator"
    changeable = ACCOUNT_TERMS | {"user.permissions", "user.revoked"}
    settable = changeable | RATE_TERMS | {"user.expires", "user.sender_header", "user.connection_types"}
    KEYS = Path(certificates.FOLDER.name) / "provider.json"
    KEYS.write_text(json.dumps({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": b64url(PROVIDER.raw_public)}]}))

    def credentials(self, way: Way, expires_s: int = 0) -> Credentials:
        claims = {"iss": "provider", "aud": "app", "sub": "ann", "exp": expires_s or int(time.time()) + 3600}
        text = ".".join(b64url(json.dumps(each).encode()) for each in ({"alg": "EdDSA"}, claims))
        return Credentials(token=f"{text}.{PROVIDER.signed(text)}")

    def wrong_credentials(self, way: Way) -> Credentials:
        text = self.credentials(way).token.rpartition(".")[0]
        return Credentials(token=f"{text}.{STRANGER.signed(text)}")

    def users(self) -> list[Config]:
        return []

    def identity(self, way: Way) -> str:
        return "provider#ann"

    def own_config(self) -> Config:
        provider = {"issuer": "provider", "audience": "another" if "user.revoked" in self.terms else "app",
                    "keys_file": str(self.KEYS), "leeway": "0s", "account": "APP", "visitor": False,
                    **part(self.terms, "user")}
        return {**super().own_config(), "authorization": {"openid": provider}}


class Callout(OnLogin):
    name, authenticator = "callout", "CalloutAuthenticator"
    settable = ACCOUNT_TERMS | JWT_TERMS
    flags = ()
    service = Credentials("service", "service", certificate="watcher")
    issuer = user_issuer = ISSUER

    def users(self) -> list[Config]:
        return []

    def identity(self, way: Way) -> str:
        return "callout#ann"

    def own_config(self) -> Config:
        callout = {"issuer": ISSUER.public, "account": "AUTH", "auth_users": ["service", "watcher"]}
        auth = {"users": [{"user": "service", "password": "service"}]}
        return merged(Login.own_config(self), {"accounts": {"AUTH": auth}, "authorization": {"auth_callout": callout}})

    def decide(self, request: Request) -> str:
        password, _, expires_s = request["connect_opts"].get("pass", "").partition("@")
        return "" if password != "right" else jwt(
            "user", self.user_issuer, request["user_nkey"], user_claims(self.terms), name="ann", aud="APP",
            **expiry(int(expires_s or 0)))

    def start(self, broker: Broker) -> None:
        self.requests = CalloutService(broker.enter("tcp", self.service), self.issuer, self.decide).requests


class Jwt(Login):
    """Operator mode. Terms of the account change by a pushed JWT."""

    name, authenticator = "jwt", "JwtAuthenticator"
    changeable = ACCOUNT_TERMS | {"user.revoked", "account.expires"}
    settable = changeable | JWT_TERMS
    watcher = Credentials(jwt=user_jwt(APP, WATCHER), signer=WATCHER, certificate="watcher")

    def __init__(self, terms: Terms) -> None:
        super().__init__(terms)
        self.issued_s = int(time.time()) - 100
        self.preloaded = {SYSTEM.public: account_jwt(OPERATOR, SYSTEM), APP.public: self.account()}
        self.operator = jwt("operator", OPERATOR, OPERATOR.public, {"system_account": SYSTEM.public})

    def account(self) -> str:
        limits = {IN_JWTS[name]: value for name, value in part(self.terms, "account").items()}
        revoked = {"revocations": {ANN.public: int(time.time())}} if "user.revoked" in self.terms else {}
        life_s = self.terms.get("account.expires", 0)
        if life_s:
            self.account_expires_s = int(time.time()) + life_s
        self.issued_s += 1
        return account_jwt(OPERATOR, APP, {"limits": {**ACCOUNT_LIMITS, **limits}, **revoked}, iat=self.issued_s,
                           **expiry(life_s and self.account_expires_s))

    def credentials(self, way: Way, expires_s: int = 0) -> Credentials:
        return Credentials(jwt=user_jwt(APP, ANN, user_claims(self.terms), **expiry(expires_s)), signer=ANN)

    def wrong_credentials(self, way: Way) -> Credentials:
        return replace(self.credentials(way), signer=STRANGER)

    def identity(self, way: Way) -> str:
        return ANN.public

    def own_config(self) -> Config:
        return {"operator": self.operator, "system_account": SYSTEM.public, "resolver_preload": self.preloaded,
                "resolver": {"type": "full", "dir": "@DIR@/accounts"}}

    def change(self, broker: Broker, terms: Terms) -> None:
        if not any(name.startswith(("account.", "user.")) for name in terms):
            return super().change(broker, terms)
        self.terms = terms
        administrator = user_jwt(SYSTEM, SERVICE, {"bearer_token": True})
        with NatsClient(broker.server.port(), jwt=administrator) as client:
            answer = json.loads(client.request("$SYS.REQ.CLAIMS.UPDATE", self.account()).data)
        check("error" not in answer, answer)


class BearerJwt(Jwt):
    name = "bearer_jwt"

    def credentials(self, way: Way, expires_s: int = 0) -> Credentials:
        claims = {**user_claims(self.terms), "bearer_token": True}
        return Credentials(jwt=user_jwt(APP, ANN, claims, **expiry(expires_s)))

    def wrong_credentials(self, way: Way) -> Credentials:
        text = self.credentials(way).jwt.rpartition(".")[0]
        return Credentials(jwt=f"{text}.{STRANGER.signed(text)}")


class SentinelCallout(Callout, Jwt):
    """A callout in operator mode, for clients that have a password and no JWT."""

    name = "sentinel_callout"
    changeable = ACCOUNT_TERMS | {"account.expires"}
    settable = changeable | JWT_TERMS
    service = Credentials(jwt=user_jwt(AUTH, SERVICE), signer=SERVICE, certificate="watcher")
    issuer, user_issuer = AUTH, APP
    sentinel = user_jwt(AUTH, SENTINEL, {"bearer_token": True})
    auth_account = account_jwt(OPERATOR, AUTH,
                               {"authorization": {"auth_users": [SERVICE.public], "allowed_accounts": [APP.public]}})
    wrong_credentials = Login.wrong_credentials

    def own_config(self) -> Config:
        return merged(Jwt.own_config(self),
                      {"default_sentinel": self.sentinel, "resolver_preload": {AUTH.public: self.auth_account}})


LOGINS = (Login, Bcrypt, Token, Nkey, Certificate, MqttCertificate, NoAuthUser, ProxySignature, Blocks, LeafUsers,
          OnLogin, OpenId, Callout, Jwt, BearerJwt, SentinelCallout)
