#!/usr/bin/env python3
"""Changes every field of Options by a reload, nested ones too, and finds the change either refused or in effect.

    every_field_test.py PIPIT [FIELD]     FIELD: a pattern that selects fields by their path

The fields are those of server/config/option_fields.h, so a new one fails this test until it has a row here.
"""

import base64
import copy
import hmac
import json
import re
import signal
import socket
import sys
import tempfile
import uuid
from collections.abc import Callable
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import NamedTuple

from tests.reload import observers as see
from tests.support.nkeys import CurveKey, account_jwt, b64url, credentials, jwt, key, user_jwt
from tests.support.server_process import (
    PATIENCE_S,
    Client,
    ServerProcess,
    WebClient,
    attempts,
    check,
    equal,
    keep_usual_limits,
    tap,
)
from tests.support.web_server import Authority

keep_usual_limits()
PIPIT = str(Path(sys.argv[1]).resolve())
SERVER = Path(__file__).resolve().parents[2] / "server"
FOLDER = tempfile.TemporaryDirectory(prefix="pipit-test-")
ANY, NEVER, SOON = "127.0.0.1:-1", "1h", "50ms"

# ---- The fields.

TABLES = " ".join((SERVER / "config/option_fields.h").read_text().split())
HEADERS = "".join(path.read_text() for path in (SERVER / "include/pipit").glob("*.h"))


def fields(struct="Options", path="", members=""):
    """Yields (path by the names of the tables, path by C++ members, what the table says of a reload)."""
    body = re.search(rf"^struct {struct} \{{(.*?)^\}};", HEADERS, re.DOTALL | re.MULTILINE)[1]
    for kind, name, member in re.findall(rf'(\w+)\("(\w+)", &{struct}::(\w+)\)', TABLES):
        inner = re.search(rf"^  (std::vector<)?(\w+)>? {member}\b", body, re.MULTILINE)
        is_struct = inner and f"kTableFor<{inner[2]}>" in TABLES
        if is_struct:
            yield from fields(inner[2], f"{path}{name}.", f"{members}{member}.")
        if not is_struct or kind == "switched" or (inner[1] and kind == "refused"):
            yield path + name, members + member, kind


FIELDS = list(fields())

# ---- The kinds of rows.


def changed(config, changes):
    """A copy of `config` with other values by their paths, such as "a.0.b". None removes a key."""
    config = copy.deepcopy(config)
    for path, value in changes.items():
        *steps, last = [int(step) if step.isdigit() else step for step in path.split(".")]
        place = config
        for step in steps:
            place = place[step] if isinstance(step, int) else place.setdefault(step, {})
        if value is None:
            del place[last]
        else:
            place[last] = copy.deepcopy(value)
    return config


def start(config):
    return ServerProcess(PIPIT, config=json.dumps(config, indent=1))


def reload(server, config):
    """The line of the log that says how it ended."""
    server.config.write_text(json.dumps(config, indent=1).replace("@DIR@", str(server.folder)))
    server.send(signal.SIGHUP)
    return server.wait_log(r"(Reloaded server configuration|Failed to reload).*\n")[0]


def apply(server, config):
    line = reload(server, config)
    check(line.startswith("Reloaded"), line)


KEY_OF_FIELD = {"operators.jwts": "operator", "operators.resolver.url": "resolver", "jetstream.sync_always": "jetstream.sync_interval",
                **{f"operators.resolver.{name}": f"resolver_tls.{name}" for name in ("ca_file", "cert_file", "key_file")}}


def refused(row):
    with start(row.before) as server:
        line = reload(server.ready(), row.after)
        key = KEY_OF_FIELD.get(row.field, row.field.removeprefix("operators."))
        check(re.search(rf"a running server cannot change .*\b{re.escape(key)}\b", re.sub(r"\[\d+\]", "", line)), line)


def as_if_started(row):
    """The observation changes, and becomes that of a server that has started with the new value."""
    with start(row.before) as server, start(row.after) as fresh:
        before, expected = row.observe(server.ready()), row.observe(fresh.ready())
        check(before != expected, "the field does not change the observation:", before)
        apply(server, row.after)
        for _ in attempts():
            if (seen := row.observe(server)) == expected:
                return
        equal(seen, expected)


def happens(row):
    """For times. The observer waits for something that the first configuration delays beyond any patience."""
    with start(row.before) as server:
        apply(server.ready(), row.after)
        row.observe(server)


def replaces_the_remote(row):
    """A remote is replaced as a whole: the server gives up its attempt, which the hub has left unanswered."""
    with socket.create_server(("127.0.0.1", 0)) as hub:
        hub.settimeout(PATIENCE_S)
        port = str(hub.getsockname()[1])
        before, after = (json.loads(json.dumps(each).replace("@HUB@", port)) for each in (row.before, row.after))
        with start(before) as server, closing(hub.accept()[0]) as attempt:
            apply(server.ready(), after)
            see.until_closed(attempt)


def accepted(row):
    """For fields whose effect takes long to show. no_field_is_read_from_the_start() stands in for an observer."""
    with start(row.before) as server:
        apply(server.ready(), row.after)


class Row(NamedTuple):
    field: str
    kind: Callable
    before: dict
    after: dict
    observe: Callable | None


class Keys(dict):
    """The keys to change, where they are not simply the name of the field."""


ROWS = {}


def rows(kind, before, observe=None, at="", under=None, **values):
    """Adds a row for each value. The field is `at` + its name, and its key `under` + its name. "__" stands for "."."""
    for name, value in values.items():
        path = name.replace("__", ".").rstrip("_")
        keys = value if isinstance(value, Keys) else {path: value}
        after = changed(before, {(at if under is None else under) + each: new for each, new in keys.items()})
        check(at + path not in ROWS, "two rows for", at + path)
        ROWS[at + path] = Row(at + path, kind, before, after, observe)


# ---- The rows.

JOE, ANN, OPERATOR, SYSTEM, WREN = key("U", 1), key("U", 2), key("O", 1), key("A", 1), key("A", 2)
BASE = {"listen": ANY, "http": ANY, "reactors": 1}
WEB = {**BASE, "websocket": {"listen": ANY, "no_tls": True}}
JS = {**BASE, "jetstream": {"store_dir": "@DIR@/js", "max_memory_store": 10**8, "max_file_store": 10**9}}
MQTT = {**JS, "mqtt": {"listen": ANY}}
HUB = {**BASE, "leafnodes": {"listen": ANY}}
RATES = {"max_msgs_per_second": 100, "max_bytes_per_second": 10_000}
AS_JOE = {"user": "joe", "pass": "x"}
JOE_ALONE = [{"user": "joe", "password": "x"}]

# fmt: off
rows(refused, BASE, host=Keys(listen="localhost:-1"), port=Keys(listen="127.0.0.1:1"), server_name="x", reactors=2,
     no_header_support=True, disable_sublist_cache=True, http_host=Keys(http="localhost:-1"),
     http_port=Keys(http="127.0.0.1:1"), http_base_path="/x", allowed_algorithms=["ed25519"])
rows(refused, {**BASE, "memory_limit": -1}, memory_limit=1 << 30)
rows(as_if_started, BASE, see.info("host"), client_advertise="far:1")
rows(as_if_started, BASE, see.info("cluster"), cluster_name=Keys({"cluster.name": "birds"}))
rows(as_if_started, BASE, see.varz("config_digest"), config_digest=Keys(debug=True))
rows(as_if_started, BASE, see.varz("tags"), server_tags=["a"])
rows(as_if_started, BASE, see.varz("metadata"), server_metadata={"a": "b"})
rows(as_if_started, BASE, see.talk(f"SUB {'a.' * 50}a 1", "SUB b 2", "PUB b 3\r\nabc"), max_control_line=50,
     max_connect_line=10, max_payload=2, max_subscriptions=1, max_sub_tokens=5)
rows(as_if_started, BASE, see.second_client, max_connections=1, max_connections_per_address=1)
rows(as_if_started, {**JS, "max_payload": 2000}, see.batch_size, max_pending=4000)
rows(as_if_started, BASE, see.closed_clients, max_closed_clients=1)
rows(as_if_started, {**BASE, "authorization": {"token": "x"}}, see.after_wrong_logins, max_failed_logins_per_minute=1)
rows(as_if_started, BASE, see.paced(lambda server: Client(server.port(), name="x")), **RATES)
rows(as_if_started, {**WEB, "max_connections_per_address": 1}, see.second_visitor, trusted_proxies=["127.0.0.1"])
rows(as_if_started, BASE, see.accepts_proxy_header, proxy_protocol=True)
rows(as_if_started, BASE, lambda server: see.info("nonce")(server) is None, proxies={"trusted": [{"key": JOE.public}]})
rows(happens, {**BASE, "ping_interval": NEVER}, see.goes_stale, ping_interval=SOON)
rows(happens, {**BASE, "ping_interval": SOON, "ping_max": 10**6}, see.goes_stale, ping_max=1)
rows(happens, {**BASE, "write_deadline": NEVER}, see.stops_reading, write_deadline=SOON)
rows(as_if_started, BASE, see.varz("write_timeout"), write_timeout="retry")
rows(happens, {**BASE, "lame_duck_duration": "2h", "lame_duck_grace_period": NEVER}, see.lame_duck,
     lame_duck_grace_period=Keys(lame_duck_grace_period=SOON, lame_duck_duration="30s"))
rows(accepted, BASE, no_fast_producer_stall=True, lame_duck_duration=NEVER, slow_consumer="keep_newest")
rows(as_if_started, BASE, see.logged(r"\[DBG\]"), debug=True)
rows(as_if_started, BASE, see.logged(r"\[TRC\]"), trace=True, trace_verbose=True)
rows(as_if_started, {**BASE, "trace": True}, see.logged(r'"012\.\.\."'), max_traced_msg_len=3)
rows(as_if_started, BASE, see.page, monitor_hosts=["nats.example.com"])
rows(as_if_started, {**BASE, "monitor_hosts": "*"}, see.page, monitor_page=False)
rows(as_if_started, BASE, see.varz_for_other_site, monitor_origins=["https://example.com"])

# Logins.
for at, base, login in (("", BASE, see.talk), ("websocket.", WEB, see.web_talk), ("mqtt.", MQTT, None)):
    at += "authorization."
    by_password = login(**AS_JOE) if login else see.mqtt_login(user="joe", password="x")
    by_token = login(auth_token="x") if login else see.mqtt_login(user="any", password="x")
    rows(as_if_started, changed(base, {at + "user": "joe", at + "password": "x"}), by_password, at, user="ann",
         password="y")
    rows(as_if_started, changed(base, {at + "token": "x"}), by_token, at, token="y")
    port = {"": "client connections", "websocket": "websocket clients", "mqtt": "MQTT clients"}[at[:-15]]
    wait = see.silent(port) if login is not see.web_talk else see.silent_websocket
    rows(happens, changed(base, {at + "token": "x", at + "timeout": NEVER}), wait, at, timeout=SOON)
    rows(as_if_started, {**base, "authorization": {"users": JOE_ALONE}}, login() if login else see.mqtt_login(), at,
         at.removesuffix("authorization."), no_auth_user="joe")
rows(as_if_started, {**BASE, "authorization": {"token": "x"}}, see.talk(auth_token="x"), "authorization.",
     proxy_required=True)
rows(as_if_started, BASE, see.talk(), "authorization.", require_login=Keys(users=[]))

USES = ("SUB a 1", "PUB a r 0\r\n", "PUB r 0\r\n", "PUB r 0\r\n")


def permission_rows(base, observe, at, under):
    rows(as_if_started, base, observe, at, under, publish__allow=["b"], publish__deny=["a"], subscribe__allow=["b"],
         subscribe__deny=["a"], max_responses=Keys(allow_responses=True), reply=["b"])
    rows(accepted, base, None, at, under, max_consumers=1, responses_expire=Keys({"allow_responses.expires": "1s"}))


USERS = {**BASE, "authorization": {"users": JOE_ALONE}}
rows(as_if_started, USERS, see.talk(**AS_JOE), "authorization.users.", "authorization.users.0.", name=Keys(user="ann"),
     password="y", connection_types=["MQTT"], proxy_required=True, nkey=Keys(user=None, password=None, nkey=JOE.public))
rows(as_if_started, USERS, see.paced(lambda server: Client(server.port(), **AS_JOE)), "authorization.users.",
     "authorization.users.0.", **RATES)
rows(accepted, USERS, None, "authorization.users.", "authorization.users.0.", slow_consumer="keep_newest")
permission_rows(USERS, see.talk(*USES, **AS_JOE), "authorization.users.permissions.",
     "authorization.users.0.permissions.")

KEYS, NO_KEYS = Path(FOLDER.name) / "keys.json", Path(FOLDER.name) / "other-keys.json"
for file, pair in ((KEYS, JOE), (NO_KEYS, ANN)):
    file.write_text(json.dumps({"keys": [{"kty": "OKP", "crv": "Ed25519",
         "x": b64url(base64.b32decode(pair.public)[1:33])}]}))
CLAIMS = ".".join(b64url(json.dumps(part).encode()) for part in ({"alg": "EdDSA"},
     {"iss": "i", "aud": "a", "sub": "s", "exp": 2**32}))
TOKEN = f"{CLAIMS}.{b64url(JOE.sign(CLAIMS.encode()))}"
OPENID = {**BASE, "accounts": {"A": {"mappings": {"a": "b"}}},
          "authorization": {"openid": {"issuer": "i", "audience": "a", "keys_file": str(KEYS)}}}
rows(as_if_started, OPENID, see.talk(*USES, auth_token=TOKEN), "authorization.openid.", issuer="other",
     audience="other", keys_file=str(NO_KEYS), user="{{claim(missing)}}", account="A")
rows(as_if_started, OPENID, see.talk(auth_token=TOKEN), "authorization.openid.", connection_types=["MQTT"],
     audience_claims=["azp"])
rows(as_if_started, OPENID, see.paced(lambda server: Client(server.port(), auth_token=TOKEN)), "authorization.openid.",
     **RATES)
permission_rows(OPENID, see.talk(*USES, auth_token=TOKEN), "authorization.openid.permissions.", None)

CALLOUT = {**BASE, "accounts": {"A": {}}, "authorization": {"users": JOE_ALONE,
     "auth_callout": {"issuer": WREN.public, "auth_users": ["joe"]}}}
rows(refused, CALLOUT, None, "auth_callout.", "authorization.auth_callout.", issuer=SYSTEM.public, account="A",
     auth_users=["joe", "ann"], xkey=CurveKey(1).public, allowed_accounts=["A"])

BEARER = user_jwt(WREN, JOE, {"bearer_token": True})
OPERATORS = {**BASE, "trusted_keys": [OPERATOR.public], "system_account": SYSTEM.public, "resolver": "MEMORY",
             "resolver_preload": {each.public: account_jwt(OPERATOR, each) for each in (SYSTEM, WREN)}}
rows(refused, OPERATORS, None, "operators.", "", trusted_keys=[key("O", 2).public],
     jwts=Keys(trusted_keys=None, operator=jwt("operator", OPERATOR, OPERATOR.public)))
rows(as_if_started, OPERATORS, see.talk(jwt=BEARER), "operators.", "",
     preload=Keys({f"resolver_preload.{WREN.public}": None}),
     pinned_accounts=Keys(resolver_pinned_accounts=[SYSTEM.public]))
rows(as_if_started, OPERATORS, see.talk(), "operators.", "", default_sentinel=BEARER)
FULL = {**OPERATORS, "resolver": {"type": "full", "dir": "@DIR@/jwt", "allow_delete": True}}
rows(refused, FULL, None, "operators.resolver.", "resolver.", type=Keys(type="cache", allow_delete=None),
     dir="@DIR@/other", allow_delete=False, hard_delete=True, limit=9, interval=NEVER, timeout=NEVER)
rows(refused, {**OPERATORS, "resolver": {"type": "cache", "dir": "@DIR@/jwt"}}, None, "operators.resolver.",
     "resolver.", ttl="2h")

# Accounts.
ACCOUNTS = {**JS, "accounts": {
    "A": {"users": JOE_ALONE, "mappings": {"m": "n"},
          "exports": [{"stream": "s.*"}, {"service": "t.*"}],
          "imports": [{"stream": {"account": "B", "subject": "u"}}, {"service": {"account": "B", "subject": "v"}}]},
    **{name: {"jetstream": "enabled", "exports": [{"stream": "*"}, {"service": "*"}]} for name in "BC"}}}
ACCOUNT = ("account_options.", "accounts.A.")
rows(as_if_started, ACCOUNTS, lambda server: sorted(server.json("/accountz")["accounts"]),
     accounts=Keys({"accounts.D": {}}))
rows(as_if_started, ACCOUNTS, see.varz("system_account"), system_account="A")
rows(as_if_started, ACCOUNTS, see.talk("SUB m 1", "PUB m 0\r\n", **AS_JOE), "authorization.users.", "accounts.",
     account=Keys({"A.users": None, "B.users": JOE_ALONE}))
rows(as_if_started, ACCOUNTS, see.talk("SUB m 1", "PUB m 0\r\n", **AS_JOE), "account_options.", "accounts.",
     name=Keys({"A.mappings": None, "B.mappings": {"m": "n"}}))
rows(as_if_started, ACCOUNTS, see.talk("SUB a 1", "SUB b 2", "PUB a 3\r\nabc", **AS_JOE), *ACCOUNT,
     limits__max_connections=0, limits__max_subscriptions=1, limits__max_payload=2)
rows(as_if_started, {**ACCOUNTS, **HUB}, see.leaf_talk(**AS_JOE), *ACCOUNT, limits__max_leafnodes=0)
rows(as_if_started, ACCOUNTS, see.account_details, *ACCOUNT, jetstream="enabled",
     mappings__from=Keys(mappings={"o": "n"}), mappings__targets=Keys(mappings={"m": "o"}))
for kind, index in (("stream", 0), ("service", 1)):
    rows(as_if_started, ACCOUNTS, see.account_details, f"account_options.{kind}_exports.",
         f"accounts.A.exports.{index}.", subject=Keys({kind: "other"}), accounts=["B"])
    rows(accepted, ACCOUNTS, None, f"account_options.{kind}_exports.", f"accounts.A.exports.{index}.",
         account_token_position=2)
    rows(as_if_started, ACCOUNTS, see.account_details, f"account_options.{kind}_imports.",
         f"accounts.A.imports.{index}.", account=Keys({f"{kind}.account": "C"}), subject=Keys({f"{kind}.subject": "w"}),
         local=Keys(to="w"))
rows(as_if_started, ACCOUNTS, see.account_details, "account_options.service_exports.", "accounts.A.exports.1.",
     response="stream")
rows(accepted, ACCOUNTS, None, "account_options.service_exports.", "accounts.A.exports.1.", response_threshold="1s",
     latency="times", allow_trace=True)
rows(as_if_started, ACCOUNTS, see.account_details, "account_options.stream_imports.", "accounts.A.imports.0.",
     prefix="p")
rows(accepted, ACCOUNTS, None, "account_options.stream_imports.", "accounts.A.imports.0.", allow_trace=True)
rows(as_if_started, ACCOUNTS, see.account_details, "account_options.service_imports.", "accounts.A.imports.1.",
     share_client=Keys(share=True))
rows(accepted, ACCOUNTS, None, *ACCOUNT, trace__destination=Keys(msg_trace="traces"), slow_consumer="keep_newest",
     trace__sampling=Keys(msg_trace={"dest": "traces", "sampling": 5}))
permission_rows(ACCOUNTS, see.talk(*USES, **AS_JOE), "account_options.default_permissions.",
     "accounts.A.default_permissions.")

# WebSocket, JetStream and MQTT.
for at, base in (("websocket.", WEB), ("mqtt.", MQTT), ("leafnodes.", HUB)):
    rows(refused, base, None, at, host=Keys(listen="localhost:-1"), port=Keys(listen="127.0.0.1:1"))
rows(refused, WEB, None, "websocket.", advertise="far:1", same_origin=True,
     handshake_timeout=NEVER, compression=True, headers={"A": "b"}, ping_interval=NEVER, user_cookie="x",
     pass_cookie="x", token_cookie="x", http_api=True)
rows(as_if_started, WEB, see.upgrade_from("https://example.com"), "websocket.", allowed_origins=["https://example.com"])
rows(refused, {**OPERATORS, **WEB}, None, "websocket.", jwt_cookie="x")
rows(as_if_started, WEB, see.paced(lambda server: WebClient(server.port("websocket clients"), name="x")), "websocket.",
     **RATES)
rows(refused, JS, None, "jetstream.", enabled=False, store_dir="@DIR@/other", domain="x",
     sync_always=Keys(sync_interval="2m"), strict=False, request_queue_limit=9, max_buffered_msgs=9,
     max_buffered_size=999, import_nats_store=False, compact_interval=NEVER)
rows(accepted, JS, None, "jetstream.", "feature_flags.", js_ack_fc_v2=True)  # see ack_format_test.py
rows(refused, changed(JS, {"jetstream.sync_interval": "2m"}), None, "jetstream.", sync_interval=NEVER)
rows(as_if_started, JS, see.store_limits, "jetstream.", max_memory_store=2 * 10**8, max_file_store=2 * 10**9)
rows(as_if_started, JS, see.jetstream_errors, "jetstream.", "jetstream.limits.",
     duplicate_window_max=Keys(duplicate_window="5s"), max_ack_pending=5, max_request_batch=5, default_max_consumers=1)
rows(accepted, JS, None, "jetstream.", "jetstream.limits.batch.", max_batch_size=Keys(max_msgs=1),
     max_batch_inflight_per_stream=Keys(max_inflight_per_stream=1), max_batch_inflight_total=Keys(max_inflight_total=1),
     max_batch_timeout=Keys(timeout=NEVER))
rows(refused, changed(MQTT, {"jetstream.domain": "x"}), None, "mqtt.", js_api_timeout=NEVER, js_domain="x",
     address_family="ipv4")
rows(as_if_started, MQTT, see.mqtt_rules, "mqtt.", downgrade_qos2_subscribe=True, allow_system_topics=True,
     max_retained_messages=2, max_retained_bytes=150)
rows(as_if_started, changed(MQTT, {"no_auth_user": "lamp", "authorization.users": [
    {"user": "lamp", "permissions": {"subscribe": "a"}}]}), see.mqtt_rules, "mqtt.", filter_subscriptions=True)
rows(as_if_started, MQTT, see.takes_qos2, "mqtt.", reject_qos2_publish=True)
rows(as_if_started, MQTT, see.in_flight, "mqtt.", max_ack_pending=1)
rows(as_if_started, MQTT, see.qos2_in_flight, "mqtt.", max_qos2_pending=1)
rows(as_if_started, MQTT, see.copies, "mqtt.", copy_per_subscription_id=True)
rows(happens, changed(MQTT, {"mqtt.ack_wait": NEVER}), see.sent_again, "mqtt.", ack_wait=SOON)
rows(happens, MQTT, see.absent_sessions_end, "mqtt.", consumer_inactive_threshold=SOON, max_absent_sessions=1)
rows(happens, MQTT, see.queue_is_cut, "mqtt.", max_queued_messages=2)
rows(accepted, MQTT, None, "mqtt.", stream_replicas=1, consumer_memory_storage=True, wait_for_keep_alive=True)

# Leaf nodes.
LEAF_USERS = changed(HUB, {"accounts.A": {}, "leafnodes.authorization": JOE_ALONE[0]})
LEAF_USER = ("leafnodes.users.", "leafnodes.authorization.")
rows(refused, HUB, None, "leafnodes.", advertise="far:1", no_advertise=True)
rows(as_if_started, HUB, see.leaf_talk(), "leafnodes.", min_version="3.0.0",
     require_login=Keys({"authorization.users": []}))
rows(as_if_started, {**HUB, "accounts": {"A": {}}}, see.leaf_account(), "leafnodes.", "leafnodes.authorization.",
     account="A")
rows(as_if_started, LEAF_USERS, see.leaf_talk(**AS_JOE), *LEAF_USER, name=Keys(user="ann"), password="y",
     proxy_required=True, nkey=Keys(user=None, password=None, nkey=JOE.public))
rows(as_if_started, LEAF_USERS, see.leaf_account(**AS_JOE), *LEAF_USER, account="A")
rows(as_if_started, LEAF_USERS, see.paced(lambda server: Client(server.port("leafnode connections"),
     name=uuid.uuid4().hex, **AS_JOE), "LMSG"), *LEAF_USER, **RATES)
rows(happens, changed(HUB, {"leafnodes.authorization.timeout": NEVER}), see.silent("leafnode connections"),
     "leafnodes.", login_timeout=Keys({"authorization.timeout": SOON}))
for slow, fast in (({"ping_interval": NEVER}, {"ping_interval": SOON}),
     ({"ping_interval": SOON, "ping_max": 10**6}, {"ping_max": 1})):
    rows(happens, {**BASE, "leafnodes": {"listen": ANY, **slow}},
         lambda server: see.until_closed(Client(server.port("leafnode connections"), name="deaf").socket), "leafnodes.",
         **fast)
rows(accepted, HUB, None, "leafnodes.", reconnect=NEVER, dial_timeout=NEVER, isolate=True, write_deadline=NEVER)
rows(accepted, HUB, None, "leafnodes.", write_timeout="close")
rows(as_if_started, HUB, see.info("compression", "leafnode connections"), "leafnodes.", compression__mode="s2_fast")
rows(accepted, HUB, None, "leafnodes.", compression__rtt_thresholds=["20ms"])
rows(refused, BASE, default_js_domain={"$G": "hub"})

# Senders, history, presence, bans and files.
FORGES = ("SUB a 1", "HPUB a 27 27\r\nNATS/1.0\r\nPipit-User: x\r\n\r\n")
USER = ("authorization.users.", "authorization.users.0.")
rows(as_if_started, USERS, see.talk(*FORGES, headers=True, **AS_JOE), *USER, sender_header=True)
rows(as_if_started, {**BASE, "authorization": {"users": [*JOE_ALONE, {"user": "ann", "password": "y", "sender_header": True}]}},
     see.talk(*FORGES, headers=True, **AS_JOE), *USER, trust_sender_header=True)
rows(as_if_started, OPENID, see.talk(*FORGES[:1], "SUB b 2", FORGES[1], headers=True, auth_token=TOKEN),
     "authorization.openid.", sender_header=True, visitor=True)
SECRET, SHARED = "s" * 32, b64url(b'{"alg":"HS256"}') + "." + CLAIMS.partition(".")[2]
rows(as_if_started, OPENID, see.talk(auth_token=f"{SHARED}.{b64url(hmac.digest(SECRET.encode(), SHARED.encode(), 'sha256'))}"),
     "authorization.openid.", secret=SECRET)
rows(as_if_started, {**WEB, **USERS}, see.web_talk(*FORGES, headers=True, **AS_JOE), "websocket.", sender_header=True)
rows(accepted, MQTT, None, "mqtt.", sender_header=True)
rows(accepted, HUB, None, "leafnodes.", trust_sender_header=True)
rows(as_if_started, WEB, see.web_status("/healthz"), "websocket.", healthz=True)
rows(as_if_started, WEB, see.web_status("/keys.json"), "websocket.", files=FOLDER.name)
rows(accepted, changed(WEB, {"websocket.files": FOLDER.name}), None, "websocket.", single_page_app=True)
rows(as_if_started, JS, lambda server: server.json("/jsz")["streams"], "jetstream.", streams=[{"name": "S"}],
     buckets=[{"bucket": "B"}])
ROOMS = ("account_options.rooms.", "accounts.A.")
CHAT = changed(ACCOUNTS, {"accounts.A.jetstream": {"streams": [{"name": "S", "subjects": ["a"]}]},
     "accounts.A.users": [*JOE_ALONE, {"user": "ann", "password": "y"}], "accounts.A.moderators": ["ann"]})
rows(as_if_started, CHAT, see.refusals("SUB $PIPIT.LAST.1.a 1", "SUB $PIPIT.PRESENCE.a 2", "PUB $PIPIT.BANS r 0\r\n", **AS_JOE),
     *ROOMS, history=["S"], presence=["a"], moderators=["joe"])
rows(accepted, OPENID, None, "authorization.openid.", presence_claims=["picture"])
rows(accepted, CHAT, None, *ROOMS, grace=Keys(presence={"subjects": ["a"], "grace": NEVER}))
rows(as_if_started, {**CHAT, "leafnodes": {"listen": ANY}}, see.refusals("SUB $PIPIT.FRONTS.a 1", **AS_JOE), "leafnodes.",
     rooms=True)
rows(refused, BASE, bans_file="@DIR@/bans.json")

# TLS.
AUTHORITY, STRANGER = Authority(Path(FOLDER.name)), Authority(Path(FOLDER.name), "stranger")
SITE, OTHER_SITE, VISITOR = (AUTHORITY.issue(name) for name in ("site", "other", "visitor"))
FILES, OTHER_FILES = ({"cert_file": f"{base}.pem", "key_file": f"{base}.key"} for base in (SITE, OTHER_SITE))
POLICY = {"min_version": "1.3", "cipher_suites": ["TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256"],
          "curve_preferences": ["CurveP384"], "pinned_certs": ["0" * 64]}
# fmt: on


def meets_the_rate(observe, server):
    check(any(None in observe(server) for _ in attempts()), "no handshake is refused")
    server.wait_log(r"Rejected \d+ connections due to TLS rate limiting")
    check(any(observe(server)[0] for _ in attempts()), "no handshake is accepted any more")


def tls_rows(at, under, base, connect, greeting):
    """`at` and `under` are the paths of the block that has `tls`, by fields and by keys."""
    has_info, field, tls = greeting is see.greet_nats, at + "tls.", under + "tls."
    observe = see.tls_client(connect, greeting, has_info, AUTHORITY.file, VISITOR)

    def having(**keys):
        return changed(base, {under + "tls": {**FILES, **keys}})

    rows(refused, base, None, at, under, tls=FILES)
    rows(happens, having(), partial(meets_the_rate, observe), field, tls, connection_rate_limit=1)
    rows(as_if_started, having(), observe, field, tls, certificates__cert_file=Keys(OTHER_FILES), **POLICY)
    rows(as_if_started, having(), observe, field, tls, certificates__key_file=Keys(OTHER_FILES))
    rows(as_if_started, having(verify=True, ca_file=AUTHORITY.file), observe, field, tls, ca_file=STRANGER.file)
    rows(
        as_if_started,
        having(ca_file=STRANGER.file),
        observe,
        field,
        tls,
        verify=True,
        verify_optional=Keys(verify="optional"),
    )
    rows(accepted, having(), None, field, tls, chain_file=AUTHORITY.file, verify_to_root=True)
    users = [{"user": "CN=visitor"}]
    mapped = changed(having(verify=True, ca_file=AUTHORITY.file), {"authorization.users": users})
    if at == "leafnodes.":
        mapped = changed(mapped, {"leafnodes.authorization.users": users})
    rows(as_if_started, mapped, observe, field, tls, verify_and_map=True)
    waits = accepted if greeting is see.greet_web else happens  # a WebSocket has handshake_timeout instead
    rows(waits, having(timeout=NEVER), lambda server: see.until_closed(connect(server)), field, tls, timeout=SOON)
    if has_info:
        rows(
            as_if_started,
            having(),
            see.tls_client(connect, greeting, False, AUTHORITY.file, VISITOR),
            field,
            tls,
            handshake_first=True,
        )
        waiting = having(handshake_first=NEVER, timeout=NEVER)
        rows(
            happens,
            waiting,
            lambda server: equal(connect(server).recv(4), b"INFO"),
            field,
            tls,
            first_fallback=Keys(handshake_first=SOON),
        )


# fmt: off
LISTENERS = {**BASE, "listeners": [{"protocol": "nats", "unix": "a.sock"}]}
tls_rows("", "", BASE, see.by_port("client connections"), see.greet_nats)
tls_rows("websocket.", "websocket.", WEB, see.by_port("websocket clients"), see.greet_web)
tls_rows("mqtt.", "mqtt.", MQTT, see.by_port("MQTT clients"), see.greet_mqtt)
tls_rows("leafnodes.", "leafnodes.", HUB, see.by_port("leafnode connections"), see.greet_nats)
tls_rows("listeners.", "listeners.0.", LISTENERS, see.by_file, see.greet_nats)
SECURE = {**BASE, "tls": FILES}
rows(as_if_started, SECURE, see.info("tls_required"), allow_non_tls=True)
rows(as_if_started, {**BASE, "allow_non_tls": True}, see.info("tls_available"), tls__ended_by_proxy=Keys(tls={}))
rows(refused, SECURE, https_port=Keys(http=None, https=ANY))
rows(refused, changed(WEB, {"websocket.tls": FILES}), None, "websocket.", no_tls=False)

rows(refused, BASE, listeners=LISTENERS["listeners"])
rows(refused, LISTENERS, None, "listeners.", "listeners.0.", protocol="leaf", unix="b.sock", mode="0600")
rows(refused, {**BASE, "listeners": [{"protocol": "nats", "listen": ANY}]}, None, "listeners.", "listeners.0.",
     address_family="ipv4", host=Keys(listen="localhost:-1"), port=Keys(listen="127.0.0.1:1"))
rows(as_if_started, {**LISTENERS, **USERS}, lambda server: see.greet_nats(see.by_file(server)), "listeners.",
     "listeners.0.", no_auth_user="joe")
rows(accepted, LISTENERS, None, "listeners.", "listeners.0.", sender_header=True)
for at, under, base, port in (
    ("mqtt.mqtt_login.", "mqtt.mqtt_login.", MQTT, "MQTT clients"),
    ("listeners.mqtt_login.", "listeners.0.mqtt_login.", {**BASE, "listeners": [{"protocol": "mqtt", "listen": ANY}]},
     "mqtt connections"),
):
    unchecked = changed({**base, **USERS}, {"accounts.A": {"mappings": {"a": "b"}}, under + "name": "unchecked"})
    uses = see.mqtt_uses(port, user="lamp")
    rows(as_if_started, unchecked, see.mqtt_login(port, user="lamp"), at, under, name="password")
    rows(as_if_started, unchecked, uses, at, under, account="A", users=[{"user": "lamp", "permissions": {"publish": "b"}}])
    permission_rows(unchecked, uses, at + "default_permissions.", under + "default_permissions.")

# Addresses of other servers. The test is that server, or keeps the port closed.
RESERVED = socket.socket()
RESERVED.bind(("127.0.0.1", 0))
NOBODY = f"https://127.0.0.1:{RESERVED.getsockname()[1]}"
rows(refused, changed(OPERATORS, {"resolver": f"URL({NOBODY}/a)", "resolver_preload": None,
     "resolver_tls.ca_file": AUTHORITY.file}), None, "operators.resolver.", "", url=Keys(resolver=f"URL({NOBODY}/b)"),
     ca_file=Keys({"resolver_tls.ca_file": STRANGER.file}), cert_file=Keys(resolver_tls=FILES),
     key_file=Keys(resolver_tls=OTHER_FILES))
FETCHED = changed(OPENID, {"authorization.openid": {"issuer": "i", "audience": "a", "keys_url": NOBODY,
     "keys_ca_file": AUTHORITY.file}})
rows(happens, FETCHED, lambda server: server.wait_log("/other-keys"), "authorization.openid.",
     keys_url=f"{NOBODY}/other-keys")
rows(accepted, FETCHED, None, "authorization.openid.", keys_ca_file=STRANGER.file, keys_timeout=NEVER, leeway=NEVER)

CREDENTIALS = Path(FOLDER.name) / "joe.creds"
CREDENTIALS.write_text(credentials(user_jwt(WREN, JOE), JOE))
REMOTE = ("leafnodes.remotes.", "leafnodes.remotes.0.")
EDGE = {**JS, "accounts": {"A": {"jetstream": "enabled"}}, "leafnodes": {"remotes": [
    {"url": "nats://127.0.0.1:@HUB@", "first_info_timeout": NEVER, "account": "A"}]}}
rows(replaces_the_remote, EDGE, None, *REMOTE, urls=Keys(url="nats://joe@127.0.0.1:@HUB@"), account=None,
     credentials=str(CREDENTIALS), nkey=JOE.seed_text, deny_imports=["a"], deny_exports=["a"], no_randomize=True,
     disabled=True, ignore_discovered_servers=True, request_isolation=True, dial_timeout=NEVER, first_info_timeout="2h",
     hub=True, isolate=True, ws_compression=True, tls__enabled=Keys(tls={}), compression__mode="s2_fast",
     compression__rtt_thresholds=["20ms"], trust_sender_header=True, rooms=True)
rows(replaces_the_remote, changed(EDGE, {REMOTE[1] + "tls": {**FILES, "ca_file": AUTHORITY.file}}), None,
     REMOTE[0] + "tls.", REMOTE[1] + "tls.", ca_file=STRANGER.file, cert_file=Keys(OTHER_FILES),
     key_file=Keys(OTHER_FILES), handshake_first=True, insecure=True, timeout=NEVER, **POLICY)
rows(replaces_the_remote, changed(EDGE, {REMOTE[1] + "tls": {"certs": [FILES]}}), None, REMOTE[0] + "tls.certificates.",
     REMOTE[1] + "tls.certs.0.", cert_file=Keys(OTHER_FILES), key_file=Keys(OTHER_FILES))
PROXY = {"url": "http://127.0.0.1:@HUB@", "username": "joe", "password": "x", "timeout": NEVER}
rows(replaces_the_remote, changed(EDGE, {REMOTE[1] + "proxy": PROXY}), None, REMOTE[0] + "proxy.", REMOTE[1] + "proxy.",
     url="http://localhost:@HUB@", user=Keys(username="ann"), password="y", timeout="2h")
rows(replaces_the_remote, changed(EDGE, {REMOTE[1] + "outbox.subjects": ["a"]}), None, REMOTE[0] + "outbox.",
     REMOTE[1] + "outbox.", subjects=["b"], max_bytes=10**6, max_age=NEVER, stream="OTHER", ordered=False)
# fmt: on

# No key of a configuration file sets these fields, so they have no row.
WITHOUT_KEY = (
    r"dont_listen|loop|config_file|jetstream\.account",  # programs set them; tests/server/reload_test.cc
    r"authorization\.users\.visitor",  # for on_login
    r"(\w+\.)?authorization\.default_permissions\..*",  # for on_login; tests/server/login_settings_test.cc
    r"account_options\.\w+\.(token|token_required)",  # JWTs of accounts set them
    r"(websocket|mqtt)\.authorization\.(users\..*|openid\..*|proxy_required|require_login)",  # only at the top level
    r"\w+\.tls\.ended_by_proxy",  # only at the top level
    r"(websocket|mqtt)\.tls\.(handshake_first|first_fallback)",  # TLS always comes first there
)


def every_field_has_its_row():
    """The callbacks of a program, which the tables list as `own`, stay by contract."""
    wanted = {path: kind for path, _, kind in FIELDS if kind != "own" and not re.fullmatch("|".join(WITHOUT_KEY), path)}
    equal(sorted(wanted.keys() ^ ROWS.keys()), [])
    equal(
        [path for path, kind in wanted.items() if (ROWS[path].kind is refused) != (kind in ("refused", "switched"))], []
    )


def no_field_is_read_from_the_start():
    """Broker::options is the copy from the start. What a reload can change has to come from Settings."""
    reloadable = {members for _, members, kind in FIELDS if kind == "taken"}
    found = [
        f"{file.name}: {use[0]}"
        for file in (*SERVER.rglob("*.cc"), *SERVER.rglob("*.h"))
        for use in re.finditer(r"broker(?:_|\(\))?(?:\.|->)options\.([\w.]+)", file.read_text())
        if any(f"{use[1]}.".startswith(f"{members}.") for members in reloadable)
    ]
    equal(found, [])


if __name__ == "__main__":
    only = sys.argv[2] if len(sys.argv) > 2 else ""
    tap(
        [
            ("every field has its row", every_field_has_its_row),
            ("no field that can change is read from the options of the start", no_field_is_read_from_the_start),
            *(
                (f"{path}: {row.kind.__name__}", partial(row.kind, row))
                for path, row in ROWS.items()
                if re.search(only, path)
            ),
        ],
        at_once=4,
    )
