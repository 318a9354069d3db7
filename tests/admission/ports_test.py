#!/usr/bin/env python3
"""Proves that the logins of one port or protocol neither open another one nor are ignored on their own.

    ports_test.py HOST [PART_OF_NAME...]
"""

from dataclasses import replace

from tests.admission.broker import merged, running, with_tls
from tests.admission.cases import PROGRAM, case, run_cases
from tests.admission.certificates import server_tls
from tests.admission.logins import Callout, OpenId
from tests.admission.ways import WAYS, Credentials, LeafVisitor
from tests.support.server_process import check, equal, wait_until

ON_SOCKETS = [name for name, way in WAYS.items() if way.client]
NOBODY, SHOP = Credentials(), Credentials("shop", "shop")
LEAF_USERS = {"leafnodes": {"authorization": {"users": [{"user": "shop", "password": "shop", "account": "APP"}]}}}


def admitted(broker, credentials):
    return [name for name in ON_SOCKETS if broker.enter(name, credentials).admitted]


def leaf_nodes(broker):
    return [(leaf["name"], leaf["account"]) for leaf in broker.server.json("/leafz")["leafs"]]


@case("tcp", "websocket", "mqtt", "leaf")
def a_mapped_user_needs_the_certificate_on_all_ports(way):
    mapping = with_tls({**server_tls(), "verify_and_map": True}, WAYS[way].port)
    users = [{"user": "ann"}, {"user": "ben", "password": "ben"}]
    with running(PROGRAM, {**mapping, "authorization": {"users": users}}) as broker:
        check(broker.enter(way, Credentials(certificate="ann")).admitted, "the certificate is refused")
        for password in ("", "anything"):
            equal(admitted(broker, Credentials("ann", password, certificate="stranger")), [])


@case("openid", "callout")
def only_the_users_of_leafnodes_become_leaf_nodes(kind):
    login = {"openid": OpenId, "callout": Callout}[kind]({})
    with running(PROGRAM, merged(login.config(), LEAF_USERS)) as broker:
        login.start(broker)
        visitor = login.credentials(WAYS["leaf"])
        check(broker.enter("websocket", visitor).admitted, "the visitor is refused as a client")
        real = broker.enter("leaf", SHOP)

        class Namesake(LeafVisitor):
            def introduction(self):
                return {**real.introduction(), "name": real.name, "server_id": "another", "user": ""}

        for way in (WAYS["leaf"], WAYS["leaf_ws"], replace(WAYS["leaf_ws"], path="/sub/leafnode")):
            broker.visitors += [way.enter(broker.route(way), visitor), Namesake(broker.route(way), visitor, way.path)]
            equal((way.path, leaf_nodes(broker)), (way.path, [(real.name, "APP")]))
            check(real.flush(), "the real leaf node is displaced by", way.name, way.path)


@case("leaf", "leaf_ws")
def passwords_of_leaf_users_do_not_go_to_the_callout(way):
    login = Callout({})
    with running(PROGRAM, merged(login.config(), LEAF_USERS)) as broker:
        login.start(broker)
        attempts = (SHOP, Credentials("shop", "mistyped"), Credentials("shopp", "shop"))
        equal([broker.enter(way, each).admitted for each in attempts], [True, False, False])
        equal(login.requests, [])


@case()
def the_login_of_the_mqtt_block_alone_protects_both_transports():
    with running(PROGRAM, {"mqtt": {"authorization": {"user": "lamp", "password": "lamp"}}}) as broker:
        for way in ("mqtt", "mqtt_ws"):
            attempts = (NOBODY, Credentials("lamp", "wrong"), Credentials("lamp", "lamp"))
            equal((way, [broker.enter(way, each).admitted for each in attempts]), (way, [False, False, True]))


@case()
def the_login_of_the_websocket_block_alone_protects_mqtt_on_its_port():
    with running(PROGRAM, {"websocket": {"authorization": {"user": "web", "password": "web"}}}) as broker:
        equal([broker.enter("mqtt_ws", each).admitted for each in (NOBODY, Credentials("web", "web"))], [False, True])


@case()
def no_auth_user_of_the_mqtt_block_opens_no_other_port():
    users = [{"user": "lamp", "password": "lamp"}]
    with running(PROGRAM, {"authorization": {"users": users}, "mqtt": {"no_auth_user": "lamp"}}) as broker:
        equal(admitted(broker, NOBODY), ["mqtt"])


@case()
def no_auth_user_of_the_websocket_block_opens_no_other_port_and_no_leaf_node():
    users = [{"user": "page", "password": "page"}]
    with running(PROGRAM, {"authorization": {"users": users}, "websocket": {"no_auth_user": "page"}}) as broker:
        equal(admitted(broker, NOBODY), ["websocket", "http", "events", "mqtt_ws"])


@case("leaf", "leaf_ws")
def the_account_of_leafnodes_counts_without_a_user(way):
    config = {"accounts": {"EDGE": {}}, "leafnodes": {"authorization": {"account": "EDGE"}}}
    with running(PROGRAM, config) as broker:
        leaf, client = broker.enter(way, NOBODY), broker.enter("tcp", NOBODY)
        leaf.subscribe("news")
        check(leaf.flush())
        client.publish("news")
        check(client.flush())
        check(not leaf.has_received("news"), "the leaf node gets messages of the global account")
        equal(leaf_nodes(broker), [(leaf.name, "EDGE")])


@case("leaf", "leaf_ws")
def a_server_joins_with_the_token_in_its_url(way):
    with running(PROGRAM, {"authorization": {"token": "secret"}}) as hub:
        url = f"{'ws' if WAYS[way].path else 'nats-leaf'}://secret@127.0.0.1:{hub.route(WAYS[way]).target}"
        with running(PROGRAM, {"server_name": "edge", "leafnodes": {"remotes": [{"url": url}]}}):
            wait_until(lambda: leaf_nodes(hub) == [("edge", "$G")])


if __name__ == "__main__":
    run_cases()
