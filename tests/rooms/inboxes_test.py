#!/usr/bin/env python3
"""Proves that the permission for replies shows no replies of other clients, and that a `deny` rule filters a wider subscription.

    inboxes_test.py PIPIT [CASE...]
"""
import signal

from tests.leaf.joined import PIPIT, cases, leaf_port
from tests.mqtt.device import Device
from tests.rooms.restricted import APP, User, ports, user, with_users
from tests.support.server_process import Client, ServerProcess, check, equal, tap

WIDE = ["_INBOX.>", "_INBOX.*", "_INBOX.*.*", "_INBOX.*.1", "_INBOX.$LOCAL.>", "_INBOX.*.* workers"]


def granted(client, subjects):
    return [subject for subject in subjects if client.may_subscribe(subject)]


def test_the_usual_rules_grant_only_a_named_inbox():
    own = ["_INBOX.abc.*", "_INBOX.abc.1"]
    users = [user("ann", subscribe=["_INBOX.>", "_inbox.>"]), user("ben", subscribe=["_INBOX.*.*"]),
             user("mia", subscribe=["_INBOX.mia.>", "_INBOX_mia.>"]), user("eve", subscribe=["_INBOX.>", ">"])]
    with with_users(*users) as server:
        ann, ben, mia, eve = (User(server.port(), name) for name in ("ann", "ben", "mia", "eve"))
        equal(granted(ann, [*WIDE, "_inbox.>", *own, "_INBOX.abc", "_inbox.abc.>"]), [*own, "_INBOX.abc", "_inbox.abc.>"])
        equal(granted(ben, WIDE + own), own)
        equal(granted(mia, ["_INBOX.mia.>", "_INBOX_mia.>"]), ["_INBOX.mia.>", "_INBOX_mia.>"])
        equal(granted(eve, WIDE), WIDE)


def test_the_clients_of_a_no_auth_user_do_not_share_its_inbox():
    page = user("page", subscribe=["_INBOX.page.>", "_INBOX_page.>"])
    wide, own = ["_INBOX.page.>", "_INBOX.page.*.*", "_INBOX_page.>"], ["_INBOX.page.abc.*", "_INBOX_page.abc.>"]
    for default in ({"more": "no_auth_user: page"}, {"websocket": ", no_auth_user: page"}, {"mqtt": ", no_auth_user: page"}):
        with with_users(page, **default) as server, User(server.port(), "page") as client:
            equal(granted(client, wide + own), own)


def test_a_reload_that_makes_a_user_the_default_removes_its_wide_subscription():
    with with_users(user("page", subscribe=["_INBOX.page.>"])) as server, User(server.port(), "page") as client:
        client.subscribe("_INBOX.page.>")
        equal(client.take_errors(), [])
        with server.config.open("a") as config:
            config.write("no_auth_user: page\n")
        server.send(signal.SIGHUP)
        server.wait_log('Removed sub "_INBOX.page.>"')


def test_filtered_mqtt_subscriptions():
    rules = user("ann", subscribe=["_INBOX.>", "end"])
    with with_users(rules, mqtt=", filter_subscriptions: true") as server:
        port = server.port("MQTT clients")
        app = Device(port, "app", 5, user="app", password="app")
        app.publish("_INBOX/other/0", qos=1, retain=True, payload=b"x")
        ann = Device(port, "ann", 4, clean=False, user="ann", password="ann")
        ann.subscribe("#", "_INBOX/own/+", qos=1)
        for is_online in (True, False):
            if not is_online:
                ann.goodbye()
            for topic in ("_INBOX/other/1", "_INBOX/own/1", "end"):
                app.publish(topic, qos=1)
            if not is_online:
                ann = Device(port, "ann", 4, clean=False, user="ann", password="ann")
            equal([message.topic for message in ann.take(2)], ["_INBOX/own/1", "end"])


def link(server, name, *interest):
    """A leaf node, in lines."""
    leaf = Client(leaf_port(server), name=name, server_id=name, headers=True, user=name, **{"pass": name})
    for subject in interest:
        leaf.send(f"LS+ {subject}")
    leaf.flush()
    return leaf


def subjects_until_end(leaf):
    subjects = []
    while not (line := leaf.line()).startswith("LMSG end"):
        if line.startswith(("LMSG ", "HMSG ")):
            subjects.append(line.split(" ")[1])
    return subjects


def test_a_restricted_link_gets_only_the_replies_that_it_names():
    users = [user("listed", subscribe=["_INBOX.>", "end"]), user("denied", subscribe={"deny": ["secret"]})]
    subjects = ["_INBOX.other.1", "_INBOX.own.1", "_R_.other.1", "_R_.own.1"]
    with with_users(*users) as server, User(server.port(), "app") as app:
        links = {name: link(server, name, ">", "_INBOX.>", "_INBOX.*.*", "_R_.>", "_INBOX.own.*", "_R_.own.>")
                 for name in ("listed", "denied", "app")}
        for subject in [*subjects, "end"]:
            app.publish(subject)
        for name, leaf in links.items():
            equal(subjects_until_end(leaf), [subject for subject in subjects if name == "app" or "own" in subject])


def test_a_link_does_not_get_the_replies_to_other_accounts():
    accounts = f"""accounts {{
      BANK {{ exports: [ {{ service: balance }} ], users: [ {APP}, {user("guest", subscribe=["end"])} ] }}
      SHOP {{ imports: [ {{ service {{ account: BANK, subject: balance }} }} ], users: [ {{ user: shop, password: shop }} ] }} }}"""
    with ServerProcess(PIPIT, ports() + accounts).ready() as server:
        service, shop = User(server.port(), "app"), User(server.port(), "shop")
        service.subscribe("balance")
        shop.publish("balance", reply=shop.new_inbox())
        reply = service.next().reply.decode()
        guest = link(server, "guest", "end", reply, reply.rpartition(".")[0] + ".>")
        service.publish(reply, b"1000")
        service.publish("end")
        equal((shop.next().data, subjects_until_end(guest)), (b"1000", []))


def test_a_subscription_that_is_wider_than_a_deny_rule_is_filtered():
    with with_users(user("ann", subscribe={"deny": ["prices.*"]})) as server, User(server.port(), "ann") as ann:
        check(not ann.may_subscribe("prices.*"))
        ann.subscribe("prices.>")
        for subject in ("prices.gold", "prices.>", "prices.gold.history"):
            ann.publish(subject)
        equal((ann.next().subject, ann.take_errors()), (b"prices.gold.history", []))


if __name__ == "__main__":
    tap(cases(globals()), at_once=4)
