"""The cells in which a rule does not hold on purpose, each with its reason. The first entry that matches counts."""

from dataclasses import dataclass
from enum import Enum
from fnmatch import fnmatchcase
from functools import cache

from tests.admission.logins import Login
from tests.admission.rules import Rule
from tests.admission.ways import Way


class Kind(Enum):
    IMPOSSIBLE = "the cell cannot be set up, and is not run"
    NO_ENTRY = "the login does not open this way: right_login has to fail, and the other rules are not run"
    EXEMPT = "the cell is run, and the rule must not hold"


@dataclass(frozen=True)
class Exemption:
    """The fields after `reason` are patterns, separated by blanks."""

    kind: Kind
    reason: str
    ways: str = "*"
    logins: str = "*"
    rules: str = "*"
    routes: str = "*"


IMPOSSIBLE, NO_ENTRY, EXEMPT = Kind
CLIENTS = "tcp websocket http events page mqtt* in_process"

EXEMPTIONS = [
    # Logins that a way does not have.
    Exemption(IMPOSSIBLE, "no proxy is between a program and its own server", "in_process", routes="proxied"),
    Exemption(IMPOSSIBLE, "ClientOptions has a password and a token, and no other credentials", "in_process",
              "nkey *jwt sentinel_callout"),
    Exemption(IMPOSSIBLE, "a client in the process without credentials is trusted", "in_process", "no_auth_user"),
    Exemption(IMPOSSIBLE, "on_login decides about clients on a socket", "in_process", "on_login"),
    Exemption(NO_ENTRY, "`mqtt_login` of the `mqtt` block is for its port", "tcp websocket http events page mqtt_ws leaf* in_process",
              "mqtt_login"),
    Exemption(NO_ENTRY, "a callout decides about clients on a socket", "in_process", "callout"),
    Exemption(NO_ENTRY, "HTTP and MQTT have no nonce to sign", "http events mqtt*", "nkey jwt proxy_signature"),
    Exemption(NO_ENTRY, "a client in the process has no proxy and no certificate", "in_process",
              "proxy_signature certificate"),
    Exemption(NO_ENTRY, "among the users of the configuration, the page takes only those with a password", "page",
              "nkey certificate no_auth_user"),
    Exemption(NO_ENTRY, "the users of `leafnodes` are for leaf nodes", CLIENTS, "leaf_users"),
    # Logins.
    Exemption(EXEMPT, "no_auth_user is for clients without credentials", logins="no_auth_user", rules="no_login"),
    Exemption(EXEMPT, "a client in the process without credentials is trusted", "in_process", rules="no_login"),
    Exemption(IMPOSSIBLE, "the monitoring port and the process have no client certificates", "page in_process",
              rules="*pinned_certs *verify_and_map"),
    Exemption(IMPOSSIBLE, "certificates are mapped to `users` with a name, and only if no other login decides",
              logins="token nkey certificate mqtt_login blocks on_login openid *callout *jwt", rules="reload_verify_and_map"),
    # Senders.
    Exemption(IMPOSSIBLE, "the permissions in a JWT have no `reply`", logins="*callout *jwt", rules="*reply_*"),
    Exemption(EXEMPT, "the token of an `authorization` block names nobody", logins="token", rules="port_sender_header"),
    Exemption(EXEMPT, "`sender_header` of a port is for its clients", "tcp leaf in_process",
              rules="port_sender_header"),
    Exemption(EXEMPT, "users of `leafnodes` are no visitors of the WebSocket port", "leaf_ws", "leaf_users blocks",
              "port_sender_header"),
    # Rooms.
    Exemption(IMPOSSIBLE, "this login does not use the account APP of the configuration", logins="token blocks *jwt sentinel_callout",
              rules="rooms_*"),
    Exemption(IMPOSSIBLE, "the moderator of the table is a configured user, and on_login replaces these", logins="on_login",
              rules="rooms_ban"),
    Exemption(EXEMPT, "presence crosses only links with rooms", "leaf*", rules="rooms_presence"),
    Exemption(EXEMPT, "history is for the NATS protocol and HTTP", "leaf* mqtt*", rules="rooms_history"),
    # Templates.
    Exemption(EXEMPT, "whoever issues permissions for one user writes its name itself", logins="on_login *callout *jwt",
              rules="*_template"),
    Exemption(EXEMPT, "a rule that is a topic filter holds for MQTT clients", "tcp websocket http page leaf* in_process",
              rules="topic_filter_permissions"),
    # Addresses and connections.
    Exemption(EXEMPT, "a client in the process has no address", "in_process",
              rules="max_connections_per_address max_failed_logins_per_minute"),
    Exemption(EXEMPT, "a proxy's connection counts for a visitor only until the request is answered", "http",
              rules="max_connections_per_address", routes="proxied"),
    Exemption(EXEMPT, "a client without a name or secret cannot be guessing", logins="no_auth_user certificate mqtt_login",
              rules="max_failed_logins_per_minute"),
    Exemption(EXEMPT, "max_leafnodes counts leaf nodes, and max_connections does not", "leaf*",
              rules="server_max_connections account_max_connections"),
    Exemption(EXEMPT, "max_leafnodes counts only leaf nodes", CLIENTS, rules="account_max_leafnodes"),
    Exemption(EXEMPT, "a leaf node passes on subscriptions that its own server has accepted", "leaf*",
              rules="max_sub_tokens"),
    Exemption(EXEMPT, "a lower limit closes no client of the program that runs the server", "in_process",
              rules="change_account_max_connections change_account_max_subscriptions reload_server_max_subscriptions"),
    # Rates.
    Exemption(EXEMPT, "the server cannot read more slowly from its own process", "in_process", rules="*_per_second"),
    Exemption(EXEMPT, "users of `leafnodes` inherit no rate", "leaf*", "leaf_users blocks",
              "*server_*_per_second websocket_*_per_second subscriptions_per_second"),
    Exemption(EXEMPT, "the rates of `websocket` are for its clients", "tcp mqtt leaf", rules="websocket_*_per_second"),
]


@cache
def _matches(patterns: str, name: str) -> bool:
    return any(fnmatchcase(name, pattern) for pattern in patterns.split())


def _missing_term(login: type[Login], rule: Rule) -> Exemption | None:
    for step, terms in enumerate(rule.terms):
        for name in terms:
            if name.startswith(("account.", "user.")) and name not in (login.changeable if step else login.settable):
                return Exemption(IMPOSSIBLE, f"this login has no place to {'change' if step else 'set'} {name}")
    return None


def exemption(way: Way, route: str, login: type[Login], rule: Rule) -> Exemption | None:
    if missing := _missing_term(login, rule):
        return missing
    if (way.name, rule.needs) in (("http", "subscribe"), ("events", "publish")):
        return Exemption(IMPOSSIBLE, "by HTTP, requests publish and event streams subscribe")
    names = (way.name, login.name, rule.name, route)
    for each in EXEMPTIONS:
        if all(map(_matches, (each.ways, each.logins, each.rules, each.routes), names)):
            return each
    return None
