"""A server for each kind of login, with the user "ann" and a trusted user in APP, and a trusted user in OTHER."""

import contextlib
import json
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

from tests.admission import logins as base
from tests.admission.broker import ALL_PORTS, Broker, Config, merged, running
from tests.admission.callout_service import Request
from tests.admission.ways import WAYS, Credentials, Way
from tests.confinement.model import User
from tests.confinement.users import permissions_of
from tests.confinement.world import DESK, DOMAIN, HISTORY, IMPORTED, ROOMS, VAULT
from tests.support.nkeys import ACCOUNT_LIMITS, NO_LIMITS, Key, account_jwt, jwt, key, user_jwt
from tests.support.server_process import ServerProcess

OTHER = key("A", 20)
PLAIN_USER = User()
EXPORTS = {"APP": [VAULT, DESK], "OTHER": [f"{IMPORTED}.*"]}  # services; each account imports those of the other
ROOM_SETTINGS = {"history": list(HISTORY), "presence": [ROOMS]}


def claims_of(terms: base.Terms) -> Config:
    has_responses = terms["user.permissions"].get("allow_responses")
    return {**base.user_claims(terms), **({"resp": {"max": 1, "ttl": 0}} if has_responses else {})}


class Visitor(base.OpenId):
    def own_config(self) -> Config:
        config = super().own_config()
        provider = config["authorization"]["openid"]
        provider["connection_types"] = sorted({way.connection_type for way in WAYS.values()})
        del provider["visitor"]
        return config


class Callout(base.Callout):
    def own_config(self) -> Config:
        callout = {"auth_users": ["service", "watcher", "outsider"]}
        return merged(super().own_config(), {"authorization": {"auth_callout": callout}})

    def decide(self, request: Request) -> str:
        return jwt("user", self.user_issuer, request["user_nkey"], claims_of(self.terms), name="ann", aud="APP")


class Jwt(base.Jwt):
    watcher = Credentials(jwt=user_jwt(base.APP, base.WATCHER, {"bearer_token": True}))
    outsider = Credentials(jwt=user_jwt(OTHER, base.STRANGER, {"bearer_token": True}))

    def credentials(self, way: Way, expires_s: int = 0) -> Credentials:
        can_sign = way.protocol in ("nats", "leaf")
        token = user_jwt(base.APP, base.ANN, {**claims_of(self.terms), "bearer_token": not can_sign})
        return Credentials(jwt=token, signer=base.ANN)

    def own_config(self) -> Config:
        def account(own: Key, exported: list[str], other: Key, imported: list[str]) -> str:
            storage = {"mem_storage": -1, "disk_storage": -1, "streams": -1, "consumer": -1}
            return account_jwt(base.OPERATOR, own, {
                "limits": {**NO_LIMITS, **ACCOUNT_LIMITS, **storage},
                "exports": [{"subject": each, "type": "service"} for each in exported],
                "imports": [{"subject": each, "account": other.public, "type": "service"} for each in imported]})

        return merged(super().own_config(), ROOM_SETTINGS, {"resolver_preload": {
            base.APP.public: account(base.APP, EXPORTS["APP"], OTHER, EXPORTS["OTHER"]),
            OTHER.public: account(OTHER, EXPORTS["OTHER"], base.APP, EXPORTS["APP"])}})


@dataclass(frozen=True)
class Kind:
    name: str
    login: type[base.Login]
    ways: tuple[str, ...]
    user: User = PLAIN_USER  # what the login says about its users
    has_reply_lists: bool = True
    has_permissions: bool = True


NATS, MQTT, LEAF = ("tcp", "websocket"), ("mqtt", "mqtt_ws"), ("leaf", "leaf_ws")
USUAL = (*NATS, "http", "mqtt", "leaf")
KINDS = (
    Kind("password", base.Login, (*NATS, "http", *MQTT, *LEAF, "leaf_as_hub", "in_process")),
    Kind("nkey", base.Nkey, (*NATS, "leaf")),
    Kind("no_auth_user", base.NoAuthUser, USUAL, User(is_anonymous=True)),
    Kind("certificate", base.Certificate, USUAL),
    Kind("openid", Visitor, (*USUAL, "in_process"), User(has_token=True)),
    Kind("openid_backend", base.OpenId, ("tcp", "http")),
    Kind("on_login", base.OnLogin, USUAL, User(has_token=True)),
    Kind("callout", Callout, USUAL, has_reply_lists=False),
    Kind("jwt", Jwt, USUAL, has_reply_lists=False),
    Kind("mqtt_login", base.MqttCertificate, ("mqtt",)),
    Kind("leaf_users", base.LeafUsers, LEAF, has_permissions=False),
)


def outsider_of(login: base.Login) -> Credentials:
    if isinstance(login, Jwt):
        return login.outsider
    name = "outsider" if login.watcher.user else ""
    return replace(login.watcher, user=name, password=name, certificate="outsider")


def with_accounts(login: base.Login) -> Config:
    def account(own: str, other: str) -> Config:
        return {"jetstream": True, "exports": [{"service": each} for each in EXPORTS[own]],
                "imports": [{"service": {"account": other, "subject": each}} for each in EXPORTS[other]]}

    if isinstance(login, Jwt):
        return login.config()
    outsider = {"user": "outsider", **({"password": "outsider"} if login.watcher.password else {})}
    return merged(login.config(), {"accounts": {
        "APP": {**account("APP", "OTHER"), **ROOM_SETTINGS},
        "OTHER": {**account("OTHER", "APP"), "users": [outsider]}}})


@dataclass(frozen=True)
class Programs:
    pipit: str
    host: str  # tests/admission/host.cc


@contextlib.contextmanager
def serving(programs: Programs, kind: Kind, user: User, mqtt: dict[str, Any],
            is_embedded: bool) -> Iterator[tuple[Broker, base.Login]]:
    login = kind.login({"user.permissions": permissions_of(user)} if kind.has_permissions else {})
    config = merged(with_accounts(login), {"server_name": "confined", "mqtt": mqtt,
                                           "jetstream": {"store_dir": "@DIR@/store", "domain": DOMAIN}})
    with contextlib.ExitStack() as stack:
        if is_embedded or login.flags:
            broker = stack.enter_context(running(programs.host, config, *login.flags))
        else:
            config = merged(ALL_PORTS, config)
            broker = Broker(stack.enter_context(ServerProcess(programs.pipit, json.dumps(config))).ready(), config)
            stack.callback(lambda: [each.close() for each in broker.visitors])
        login.start(broker)
        yield broker, login
