"""The rules that have to hold for every cell.

A check is a generator that returns whether its rule has held. The cells of a rule share a server and run in step: when
all have reached `yield`, the rule's next terms take effect, by a reload or a pushed JWT. An assertion in a check is for
what has to be true also where the rule does not apply.
"""

import json
import time
from collections.abc import Callable, Generator
from dataclasses import dataclass, replace

from tests.admission.cell import HOME_NETWORKS, Cell
from tests.admission.logins import Terms
from tests.admission.ways import WAYS, NatsVisitor, Visitor
from tests.support.server_process import PATIENCE_S, check

Steps = Generator[None, None, bool]
Check = Callable[[Cell], Steps | bool]


@dataclass(frozen=True)
class Rule:
    name: str
    check: Check
    terms: tuple[Terms, ...]  # at the start, and after each change
    needs: str  # "publish" or "subscribe", if the client has to be able to


RULES: list[Rule] = []


def rule(name: str, *terms: Terms, needs: str = "") -> Callable[[Check], Check]:
    def add(function: Check) -> Check:
        RULES.append(Rule(name, function, terms or ({},), needs))
        return function

    return add


# ---- Logins


@rule("right_login")
def is_admitted(cell: Cell) -> bool:
    return cell.attempt().admitted


@rule("wrong_login")
@rule("wrong_login_beside_another_limit", {"server.max_connections_per_address": 9})
def refuses_wrong_login(cell: Cell) -> bool:
    return not cell.attempt(cell.login.wrong_credentials(cell.way)).admitted


@rule("no_login")
def refuses_no_login(cell: Cell) -> bool:
    nothing = replace(cell.login.watcher, user="", password="", token="", jwt="", signer=None, certificate="")
    return not cell.attempt(nothing).admitted


@rule("proxy_required", {"user.proxy_required": True})
def is_refused(cell: Cell) -> bool:
    return not cell.attempt().admitted


@rule("pinned_certs", {"tls.verify": True, "tls.pinned_certs": ["watcher"]})
def refuses_other_certificate(cell: Cell) -> bool:
    return not cell.attempt().admitted


@rule("source_networks", {"user.src": HOME_NETWORKS})
def refuses_other_networks(cell: Cell) -> bool:
    cell.enter()
    return not cell.attempt(elsewhere=True).admitted


def _connection_types(*allowed: str) -> None:
    @rule("connection_types_" + "_".join(allowed).lower(), {"user.connection_types": list(allowed)})
    def admits_only_these(cell: Cell) -> bool:
        return cell.attempt().admitted == (cell.way.connection_type in allowed)


# Each type is allowed and forbidden, and no two types are always treated alike.
_connection_types("STANDARD", "MQTT", "LEAFNODE")
_connection_types("WEBSOCKET", "MQTT", "LEAFNODE_WS", "IN_PROCESS")
_connection_types("MQTT_WS", "LEAFNODE", "IN_PROCESS")


@rule("expiry", {"user.expires": True})
def closes_at_expiry(cell: Cell) -> Steps:
    life_s = 2
    while True:
        expires_s = int(time.time()) + life_s
        visitor = cell.attempt(cell.login.credentials(cell.way, expires_s))
        if visitor.admitted:
            break
        check(time.time() >= expires_s - 1, "the right login is refused")
        life_s *= 2  # the machine is slow
    yield
    return cell.is_closed(visitor)


# ---- Connections


@rule("max_connections_per_address", {"server.max_connections_per_address": 2})
def limits_address(cell: Cell) -> bool:
    cell.enter()
    cell.enter()
    is_limited = not cell.attempt().admitted
    cell.enter(elsewhere=True)
    return is_limited


@rule("max_failed_logins_per_minute", {"server.max_failed_logins_per_minute": 1})
def limits_failed_logins(cell: Cell) -> bool:
    for _ in range(2):
        check(not cell.attempt(cell.login.wrong_credentials(cell.way)).admitted, "a wrong login is admitted")
    is_limited = not cell.attempt().admitted
    cell.enter(elsewhere=True)
    return is_limited


@rule("server_max_connections", {"server.max_connections": 2})
@rule("account_max_connections", {"account.max_connections": 2})
@rule("account_max_leafnodes", {"account.max_leafnodes": 2})
def limits_connections(cell: Cell) -> bool:
    visitors: list[Visitor] = []

    def attempt() -> bool:
        visitors.append(cell.attempt())
        return visitors[-1].admitted

    # The server may still count the clients of the cell before.
    check(cell.eventually(attempt), "the right login is refused")
    is_limited = not (attempt() and attempt())
    for visitor in visitors:
        visitor.close()
    return is_limited


# ---- Messages


@rule("server_max_payload", {"server.max_payload": 3000}, needs="publish")
@rule("account_max_payload", {"account.max_payload": 3000}, needs="publish")
@rule("user_max_payload", {"user.max_payload": 3000}, needs="publish")
@rule("reload_server_max_payload", {}, {"server.max_payload": 3000}, needs="publish")
@rule("change_account_max_payload", {}, {"account.max_payload": 3000}, needs="publish")
def limits_payload(cell: Cell) -> Steps:
    visitor = cell.enter()
    yield
    check(cell.can_publish(visitor, "small", 2900), "a small message is not delivered")
    names = (f"large{number}" for number in range(1 << 30))
    return cell.takes_effect(lambda: not cell.can_publish(visitor, next(names), 3001))


@rule("server_max_subscriptions", {"server.max_subscriptions": 2}, needs="subscribe")
@rule("account_max_subscriptions", {"account.max_subscriptions": 2}, needs="subscribe")
@rule("user_max_subscriptions", {"user.max_subscriptions": 2}, needs="subscribe")
def limits_subscriptions(cell: Cell) -> bool:
    check(cell.receives(cell.subscribe(cell.enter(), "a", "b"), "b"), "a subscription within the limit gets nothing")
    return not cell.receives(cell.subscribe(cell.enter(), "c", "d", "e"), "e")


@rule("max_sub_tokens", {"server.max_sub_tokens": 4}, needs="subscribe")
def limits_tokens(cell: Cell) -> bool:
    check(cell.receives(cell.subscribe(cell.enter(), "a.b"), "a.b"), "a subscription within the limit gets nothing")
    return not cell.receives(cell.subscribe(cell.enter(), "a.b.c"), "a.b.c")


SECRET = {"deny": ["cell.*.secret"]}


@rule("publish_permissions", {"user.permissions": {"publish": SECRET}}, needs="publish")
@rule("topic_filter_permissions", {"user.permissions": {"publish": {"deny": ["cell/+/secret"]}}}, needs="publish")
@rule("reload_publish_permissions", {}, {"user.permissions": {"publish": SECRET}}, needs="publish")
def denies_publishing(cell: Cell) -> Steps:
    visitor = cell.enter()
    check(cell.can_publish(visitor, "open"), "an allowed message is not delivered")
    yield
    return not cell.can_publish(visitor, "secret")


@rule("subscribe_permissions", {"user.permissions": {"subscribe": SECRET}}, needs="subscribe")
@rule("reload_subscribe_permissions", {}, {"user.permissions": {"subscribe": SECRET}}, needs="subscribe")
def denies_subscribing(cell: Cell) -> Steps:
    check(cell.receives(cell.subscribe(cell.enter(), "open"), "open"), "an allowed subscription gets nothing")
    visitor = cell.subscribe(cell.enter(), "secret")
    yield
    return not cell.receives(visitor, "secret")


OWN_NAME = {"deny": ["cell.*.{{name()}}"]}


def own_name(cell: Cell) -> str:
    return cell.login.credentials(cell.way).nkey or "ann"


@rule("publish_template", {"user.permissions": {"publish": OWN_NAME}}, needs="publish")
@rule("reload_publish_template", {}, {"user.permissions": {"publish": OWN_NAME}}, needs="publish")
def denies_publishing_by_name(cell: Cell) -> Steps:
    visitor = cell.enter()
    check(cell.can_publish(visitor, "ben"), "an allowed message is not delivered")
    yield
    return not cell.can_publish(visitor, own_name(cell))


@rule("subscribe_template", {"user.permissions": {"subscribe": OWN_NAME}}, needs="subscribe")
def denies_subscribing_by_name(cell: Cell) -> bool:
    check(cell.receives(cell.subscribe(cell.enter(), "ben"), "ben"), "an allowed subscription gets nothing")
    return not cell.receives(cell.subscribe(cell.enter(), own_name(cell)), own_name(cell))


# ---- Senders

FORGED = "pipit-USER:ben"
NAMED_BY_PORTS = {"websocket.sender_header": True, "server.mqtt": {"sender_header": True}}


@rule("sender_header", {"user.sender_header": True}, needs="publish")
@rule("reload_sender_header", {}, {"user.sender_header": True}, needs="publish")
@rule("port_sender_header", NAMED_BY_PORTS, needs="publish")
def names_sender(cell: Cell) -> Steps:
    visitor, identity = cell.enter(), cell.login.identity(cell.way)
    yield
    senders = cell.senders_of(visitor, "forged", FORGED)
    check("ben" not in senders, "a forged sender is delivered")
    if senders:
        check(not cell.can_publish(visitor, "rollup", header="Nats-Rollup:all"), "a rollup of all is delivered")
    return senders == cell.senders_of(visitor, "plain") == [identity]


@rule("trust_sender_header", {"user.trust_sender_header": True, **NAMED_BY_PORTS}, needs="publish")
def passes_sender_on(cell: Cell) -> bool:
    return cell.senders_of(cell.enter(), "passed", FORGED) == ["ben"]


OWN_INBOX = {"reply": ["inbox.{{name()}}.>"]}


@rule("reply_permissions", {"user.permissions": {"reply": ["inbox.*.own.>"]}}, needs="publish")
@rule("reload_reply_template", {}, {"user.permissions": OWN_INBOX}, needs="publish")
def bounds_replies(cell: Cell) -> Steps:
    visitor, inbox = cell.enter(), f"inbox.{own_name(cell)}.own.1"
    yield
    if not visitor.flush():  # a leaf node and the bearer of a token come back for their new permissions
        visitor = cell.enter()
    check(cell.can_publish(visitor, "own", reply=inbox), "a request with an allowed reply subject is not delivered")
    check(cell.can_publish(visitor, "timer", header=f"Nats-Schedule-Target:{inbox}"), "an allowed target is refused")
    return not (cell.can_publish(visitor, "foreign", reply="inbox.ben.1")
                or cell.can_publish(visitor, "schedule", header="Nats-Schedule-Target:inbox.ben.1"))


# ---- Rooms


def in_account(**keys: object) -> Terms:
    return {"server.accounts": {"APP": keys}}


@rule("rooms_presence", in_account(presence=["cell.>"]), needs="subscribe")
def is_present(cell: Cell) -> bool:
    watcher, subject = cell.scene.watcher, "$PIPIT.PRESENCE." + cell.subject("room")
    assert isinstance(watcher, NatsVisitor)
    cell.subscribe(cell.enter(), "room")
    watcher.subscribe(subject)
    check(cell.eventually(lambda: watcher.has_received(subject)), "the watcher gets no list")
    return f'"id":"{cell.login.identity(cell.way)}"' in watcher.received[subject]


HISTORY = in_account(history=["S"], jetstream={"streams": [{"name": "S", "subjects": ["cell.>"], "storage": "memory"}]})


@rule("rooms_history", {**HISTORY, "server.jetstream": {"store_dir": "@DIR@/store"}}, needs="subscribe")
def reads_history(cell: Cell) -> bool:
    watcher, visitor = cell.scene.watcher, cell.enter()
    watcher.publish(cell.subject("room"), reply=cell.subject("stored"))
    check(cell.eventually(lambda: watcher.has_received(cell.subject("stored"))), "the stream does not answer")
    visitor.subscribe("$PIPIT.LAST.1." + cell.subject("room"))
    return cell.takes_effect(lambda: visitor.has_received(cell.subject("room")))


@rule("rooms_ban", {**in_account(moderators=["watcher"]), "server.bans_file": "@DIR@/bans.json"})
def is_banned(cell: Cell) -> Steps:
    watcher, visitor = cell.scene.watcher, cell.enter()
    assert isinstance(watcher, NatsVisitor)
    yield
    ban = json.dumps({"identity": cell.login.identity(cell.way), "duration": "1h"})
    watcher.send(f"PUB $PIPIT.BAN {cell.subject('banned')} {len(ban)}\r\n{ban}")
    check(cell.eventually(lambda: watcher.has_received(cell.subject("banned"))), "the ban gets no answer")
    return cell.is_closed(visitor) and not cell.attempt().admitted


# ---- Rates

MESSAGES_PER_S, MESSAGE_SIZE = 8, 4000
BYTES_PER_S = MESSAGES_PER_S * MESSAGE_SIZE


def is_slowed(cell: Cell, visitor: Visitor, send: Callable[[range], None]) -> bool:
    """Sends numbered operations until the server counts the client as too fast, or it has had twice its allowance.
    Nothing is left unread that the server could count during the next cell.
    """
    broker = cell.scene.broker
    before, began, count = broker.times_slowed(), time.monotonic(), 0

    def is_counted() -> bool:
        return broker.times_slowed() > before

    while count < 2 * MESSAGES_PER_S * (1 + (now := time.monotonic()) - began) and now < began + PATIENCE_S:
        # On a busy machine, one operation for each round trip stays below the rate. The client then catches up.
        overdue = int(3 * MESSAGES_PER_S * (now - began)) - count
        batch = min(max(overdue, 1), 2 * MESSAGES_PER_S)
        send(range(count, count + batch))
        count += batch
        is_answered = visitor.flush(is_counted) if batch == 1 else visitor.flush()
        # Reading the counter costs more than an operation, so it is read only after a wait.
        if not is_answered or (time.monotonic() > now + 0.02 and is_counted()):
            break
    return is_counted()


@rule("server_max_msgs_per_second", {"server.max_msgs_per_second": MESSAGES_PER_S}, needs="publish")
@rule("server_max_bytes_per_second", {"server.max_bytes_per_second": BYTES_PER_S}, needs="publish")
@rule("websocket_max_msgs_per_second", {"websocket.max_msgs_per_second": MESSAGES_PER_S}, needs="publish")
@rule("websocket_max_bytes_per_second", {"websocket.max_bytes_per_second": BYTES_PER_S}, needs="publish")
@rule("user_max_msgs_per_second", {"user.max_msgs_per_second": MESSAGES_PER_S}, needs="publish")
@rule("user_max_bytes_per_second", {"user.max_bytes_per_second": BYTES_PER_S}, needs="publish")
@rule("reload_server_max_msgs_per_second", {}, {"server.max_msgs_per_second": MESSAGES_PER_S}, needs="publish")
@rule("reload_user_max_msgs_per_second", {}, {"user.max_msgs_per_second": MESSAGES_PER_S}, needs="publish")
def limits_publishing(cell: Cell) -> Steps:
    def publish(numbers: range) -> None:
        for _ in numbers:
            visitor.publish("fast", MESSAGE_SIZE)

    visitor = cell.enter()
    yield
    return is_slowed(cell, visitor, publish)


@rule("subscriptions_per_second", {"server.max_msgs_per_second": MESSAGES_PER_S}, needs="subscribe")
def limits_subscribing(cell: Cell) -> Steps:
    visitor = cell.enter()
    yield
    return is_slowed(cell, visitor, lambda numbers: visitor.subscribe(*(cell.subject(str(n)) for n in numbers)))


# ---- Changes for open connections


@rule("reload_keeps_others", {}, {"server.max_closed_clients": 5, "server.max_connections_per_address": 9})
@rule("change_keeps_others", {}, {"account.max_connections": 100, "account.max_leafnodes": 100})
def stays_open(cell: Cell) -> Steps:
    visitor = cell.enter()
    yield
    return visitor.flush()


@rule("change_revokes_user", {}, {"user.revoked": True})
@rule("change_account_expiry", {}, {"account.expires": 2})
@rule("change_account_max_connections", {}, {"account.max_connections": 0, "account.max_leafnodes": 0})
@rule("reload_proxy_required", {}, {"user.proxy_required": True})
@rule("reload_pinned_certs", {"tls.verify": True, "tls.pinned_certs": ["ann", "watcher"]},
      {"tls.verify": True, "tls.pinned_certs": ["watcher"]})
def closes(cell: Cell) -> Steps:
    visitor = cell.enter()
    yield
    return cell.is_closed(visitor)


@rule("change_lifts_account_expiry", {}, {"account.expires": 2}, {"account.expires": 0})
def outlives_former_expiry(cell: Cell) -> Steps:
    yield
    visitor = cell.attempt()
    yield
    if cell.scene.step_began_s >= cell.login.account_expires_s:
        return True  # the machine was too slow to push the JWT before the account expired
    cell.eventually(lambda: time.time() > cell.login.account_expires_s + 1.2)
    return visitor.flush()


@rule("reload_connection_types", {}, {"user.connection_types": [WAYS["tcp"].connection_type]},
      {"user.connection_types": [WAYS["mqtt"].connection_type]})
def closes_in_two_steps(cell: Cell) -> Steps:
    visitor = cell.enter()
    yield
    check(cell.way.name != "tcp" or visitor.flush(), "a client of an allowed type is closed")
    yield
    return cell.is_closed(visitor)


@rule("reload_verify_and_map", {"tls.verify": True}, {"tls.verify_and_map": True})
def closes_unmapped(cell: Cell) -> Steps:
    visitor = cell.attempt(replace(cell.login.credentials(cell.way), certificate="stranger"))
    check(visitor.admitted, "the right login is refused")
    yield
    return cell.is_closed(visitor)


@rule("reload_server_max_subscriptions", {}, {"server.max_subscriptions": 2}, needs="subscribe")
@rule("change_account_max_subscriptions", {}, {"account.max_subscriptions": 2}, needs="subscribe")
def closes_subscriber(cell: Cell) -> Steps:
    visitor = cell.subscribe(cell.enter(), "a", "b", "c")
    yield
    return cell.is_closed(visitor)
