#!/usr/bin/env python3
"""Proves that no protocol on a port gets around the port's login, and that revoking the last login opens no port.

    port_logins_test.py HOST [PART_OF_NAME...]
"""

import json

from tests.admission.broker import ALL_PORTS, Broker, Config, merged, running, with_tls
from tests.admission.cases import PROGRAM, case, run_cases
from tests.admission.certificates import server_tls
from tests.admission.ways import WAYS, Credentials, Route
from tests.mqtt.device import Device, Message
from tests.support.server_process import check, equal, wait_until

NOBODY, ANN = Credentials(), Credentials("ann", "secret")
LOGIN: Config = {"user": "ann", "password": "secret"}
WEB = {"websocket", "http", "mqtt_ws", "leaf_ws"}
ALL = WEB | {"tcp", "mqtt", "leaf"}
LISTENER: Config = {"protocol": "websocket", "unix": "@DIR@/web.sock"}
STAYS_CLOSED = "was removed, so its ports stay closed"


def users(*names: str) -> Config:
    return {"authorization": {"users": [LOGIN, *({"user": name} for name in names)]}}


def admitting(broker: Broker, credentials: Credentials) -> set[str]:
    return {way for way in ALL if broker.enter(way, credentials).admitted}


def admitting_on_listener(broker: Broker, credentials: Credentials) -> set[str]:
    route = Route(str(broker.server.folder / "web.sock"))
    visitors = {way: WAYS[way].enter(route, credentials) for way in WEB}
    broker.visitors.extend(visitors.values())
    return {way for way, visitor in visitors.items() if visitor.admitted}


@case("password", "token")
def a_websocket_login_keeps_out_leaf_nodes(kind: str) -> None:
    block, shown = (LOGIN, ANN) if kind == "password" else ({"token": "secret"}, Credentials(token="secret"))
    web: Config = {"websocket": {"authorization": block}, "listeners": [LISTENER]}
    with running(PROGRAM, web) as broker:
        equal(admitting(broker, NOBODY), ALL - WEB)
        equal(admitting(broker, shown), ALL - {"leaf_ws"})
        equal(admitting_on_listener(broker, NOBODY), set())
        equal(admitting_on_listener(broker, shown), WEB - {"leaf_ws"})
        broker.server.wait_log("add a user to `authorization` of `leafnodes`")
        shop: Config = {"authorization": {"user": "shop", "password": "x"}}
        for logins in (shop, {"leafnodes": shop}):
            broker.reload(merged(web, logins))
            equal([broker.enter("leaf_ws", each).admitted for each in (Credentials("shop", "x"), shown, NOBODY)],
                  [True, False, False])


@case()
def a_new_websocket_login_closes_leaf_nodes_without_one() -> None:
    with running(PROGRAM, {}) as broker:
        by_websocket, by_own_port = broker.enter("leaf_ws", NOBODY), broker.enter("leaf", NOBODY)
        check(by_websocket.admitted)
        broker.reload({"websocket": {"authorization": LOGIN}})
        equal([by_websocket.flush(), by_own_port.flush()], [False, True])


@case()
def a_default_user_logs_in_only_on_its_own_port() -> None:
    config = merged(users("app", "page"), {"no_auth_user": "app", "websocket": {"no_auth_user": "page"},
                                           "listeners": [LISTENER]})
    with running(PROGRAM, config) as broker:
        equal(admitting(broker, NOBODY), ALL - {"leaf_ws"})
        equal(admitting(broker, ANN), ALL)
        equal(admitting(broker, Credentials("page")), WEB - {"leaf_ws"})
        equal(admitting(broker, Credentials("app")), ALL - WEB)
        for name in ("app", "page"):
            equal(admitting_on_listener(broker, Credentials(name)), set())
            check(broker.enter("in_process", Credentials(name)).admitted)
        broker.reload(merged(config, {"websocket": {"no_auth_user": "app"}}))
        equal(admitting(broker, NOBODY), ALL)


@case()
def a_port_that_maps_certificates_has_no_default_leaf_node() -> None:
    mapping = {**server_tls(), "verify_and_map": True}
    config = merged(users("app"), {"no_auth_user": "app"}, with_tls(mapping, "websocket"))
    with running(PROGRAM, config) as broker:
        equal(admitting(broker, Credentials(certificate="stranger")), ALL - WEB)
        check(broker.enter("leaf_ws", ANN).admitted)


@case()
def the_permissions_of_mqtt_login_close_other_protocols() -> None:
    login = {"name": "unchecked", "default_permissions": {"publish": "lamps.>"}}
    config: Config = {"listeners": [{**LISTENER, "mqtt_login": login}]}
    with running(PROGRAM, config) as broker:
        for shown in (NOBODY, Credentials("lamp")):
            equal(admitting_on_listener(broker, shown), {"mqtt_ws"})
        broker.reload(merged(config, users()))
        equal(admitting_on_listener(broker, ANN), WEB)


@case()
def an_empty_list_of_users_admits_nobody() -> None:
    defaults: Config = {"authorization": {"default_permissions": {"publish": "hello"}}}
    with running(PROGRAM, merged(users(), defaults)) as broker:
        revoked = [broker.enter(way, ANN) for way in ("tcp", "websocket", "mqtt", "leaf")]
        check(all(each.admitted for each in revoked))
        broker.reload(merged({"authorization": {"users": []}}, defaults))
        check(not any(each.flush() for each in revoked))
        equal(admitting(broker, NOBODY) | admitting(broker, ANN), set())
        check(broker.enter("in_process", NOBODY).admitted)
    with running(PROGRAM, {"authorization": LOGIN, "leafnodes": {"authorization": {"users": []}}}) as broker:
        equal(admitting(broker, ANN), ALL - {"leaf", "leaf_ws"})


@case()
def an_empty_list_of_an_account_admits_nobody() -> None:
    for name, admitted in (("A", set()), ("$SYS", ALL)):
        with running(PROGRAM, {"accounts": {name: {"users": []}}}) as broker:
            equal(admitting(broker, NOBODY), admitted)


@case()
def the_will_of_the_last_user_is_revoked_with_it() -> None:
    with running(PROGRAM, users()) as broker:
        watcher = broker.enter("in_process", NOBODY)
        watcher.subscribe("wills.*")
        check(watcher.flush())
        port = broker.server.port("MQTT clients")
        left, revoked = (Device(port, name, will=Message(f"wills/{name}", b"x"), **LOGIN) for name in ("left", "revoked"))
        left.close()
        wait_until(lambda: watcher.has_received("wills.left"))
        broker.reload({"authorization": {"users": []}})
        equal(revoked.read(), None)
        broker.reload(users())
        Device(port, "later", will=Message("wills/later", b"x"), **LOGIN).close()
        wait_until(lambda: watcher.has_received("wills.later"))
        check(not watcher.has_received("wills.revoked"))


# By the block: the ways that it guards.
GUARDED = {"authorization": ALL, "websocket": WEB, "mqtt": {"mqtt", "mqtt_ws"}, "leafnodes": {"leaf", "leaf_ws"}}


@case(*GUARDED)
def removing_the_last_login_keeps_the_port_closed(block: str) -> None:
    config: Config = users() if block == "authorization" else {block: {"authorization": LOGIN}}
    guarded = GUARDED[block]
    with running(PROGRAM, config) as broker:
        revoked = broker.enter("tcp" if block == "authorization" else block.removesuffix("nodes"), ANN)
        check(revoked.admitted)
        for count in (1, 2):
            broker.reload({})
            broker.server.wait_log(f"`{block}` {STAYS_CLOSED}", count)
            equal(admitting(broker, NOBODY) | admitting(broker, ANN), ALL - guarded)
        check(not revoked.flush())
        broker.reload(config)
        equal(admitting(broker, ANN), ALL - {"leaf_ws"} if block == "websocket" else ALL)


@case("websocket", "mqtt", "leafnodes")
def a_port_falls_back_on_top_level_logins_but_not_on_the_default_user(block: str) -> None:
    own: Config = {block: {"authorization": {"user": "shop", "password": "x"}}}
    with running(PROGRAM, own) as broker:
        broker.reload(merged(users("app"), {"no_auth_user": "app"}))
        # MQTT over WebSocket has the default user of its port, whatever the `mqtt` block says.
        equal(admitting(broker, NOBODY), ALL - ({"mqtt"} if block == "mqtt" else GUARDED[block]))
        broker.reload(users())
        equal((admitting(broker, ANN), admitting(broker, NOBODY)), (ALL, set()))
        broker.reload(merged(users("app"), {"no_auth_user": "app"}))
        equal(admitting(broker, NOBODY), ALL)


@case("websocket", "mqtt")
def a_removed_default_user_is_not_replaced_by_the_top_level_one(block: str) -> None:
    top = merged(users("app", "page", "kiosk"), {"no_auth_user": "app"})
    with running(PROGRAM, merged(top, {block: {"no_auth_user": "page"}})) as broker:
        broker.reload(merged(top, {block: {"no_auth_user": "kiosk"}}))
        check(broker.enter(block, NOBODY).admitted)
        for count in (1, 2):
            broker.reload(top)
            broker.server.wait_log(f"`{block}` {STAYS_CLOSED}", count)
            equal([broker.enter(block, each).admitted for each in (NOBODY, ANN)], [False, True])


def refuses_reload(broker: Broker, config: Config, removed: str) -> None:
    broker.server.config.write_text(json.dumps(merged(ALL_PORTS, config)).replace("@DIR@", str(broker.server.folder)))
    equal(broker.command("reload"), None)
    check(removed in broker.last_answer and "restart the server" in broker.last_answer, broker.last_answer)


@case("listen", "websocket", "mqtt", "leafnodes")
def a_reload_cannot_remove_certificates_as_the_only_login(port: str) -> None:
    def tls(**keys: bool) -> Config:
        return with_tls({**server_tls(), "verify": False, **keys}, port)

    with running(PROGRAM, tls(verify=True)) as broker:
        refuses_reload(broker, tls(), "`verify`")
        refuses_reload(broker, merged(users("app"), {"no_auth_user": "app"}, tls()), "`verify`")
        broker.reload(merged(users(), tls()))
    with running(PROGRAM, merged(users("CN=lamp"), tls(verify=True, verify_and_map=True))) as broker:
        for verify in (True, False):
            refuses_reload(broker, merged(users("CN=lamp"), tls(verify=verify)), "`verify_and_map`")
        broker.reload(merged(users(), tls()))


@case()
def a_reload_cannot_remove_a_confining_mqtt_login() -> None:
    login = {"name": "unchecked", "default_permissions": {"publish": "lamps.>"}}
    with running(PROGRAM, {"mqtt": {"mqtt_login": login}}) as broker:
        refuses_reload(broker, {}, "`mqtt_login`")
        broker.reload(users())
    with running(PROGRAM, {"listeners": [{**LISTENER, "mqtt_login": login}]}) as broker:
        refuses_reload(broker, {"listeners": [{**LISTENER, "mqtt_login": {"name": "unchecked"}}]}, "last login")


@case()
def a_reload_cannot_empty_the_allowed_origins() -> None:
    with running(PROGRAM, {"websocket": {"allowed_origins": ["https://example.org"]}}) as broker:
        refuses_reload(broker, {"websocket": {"allowed_origins": []}}, "`allowed_origins`")
        refuses_reload(broker, {}, "`allowed_origins`")


if __name__ == "__main__":
    run_cases()
