#!/usr/bin/env python3
"""Proves that a user with a restricted `publish` makes others send only where it may publish, or to an inbox that it may read.

    destinations_test.py PIPIT [CASE...]
"""
import json
import signal

from tests.leaf.joined import PIPIT, alone, await_links, cases, is_older, leaf_port, meet
from tests.mqtt.device import Device
from tests.rooms.restricted import APP, User, ports, user, with_users
from tests.rooms.shared_secret import ISSUER, SECRET, hs256_token
from tests.support.jetstream_client import api, await_stream
from tests.support.nats_client import header_block
from tests.support.server_process import Client, ServerProcess, Skipped, check, equal, tap, wait_until

REMEDY = "allow the user to publish to this subject"
SHOP = user("shop", publish={"allow": ["prices.get", "shop.>", "$JS.>"], "deny": ["shop.safe.>"]},
            subscribe={"allow": ["_INBOX.>", "_inbox.shop.>", "news.>"], "deny": ["_INBOX.hidden.>"]})
DESTINATIONS = {"shop.feed": True, "_INBOX.a.1": True, "_inbox.shop.1": True, "doors.open": False, "news.today": False,
                "shop.safe.open": False, "_INBOX.hidden.1": False, "_inbox.ben.1": False, "_INBOX.$LOCAL.a": False}
RESPONSE_TOPIC, NOT_AUTHORIZED = 0x08, 0x87


def push(subject, **more):
    return {"stream_name": "S", "config": {"deliver_subject": subject, "ack_policy": "none", **more}}


def test_reply_subjects_and_headers():
    with with_users(SHOP) as server, User(server.port(), "shop") as shop, User(server.port(), "app") as service:
        service.subscribe("prices.get")
        for to, is_allowed in DESTINATIONS.items():
            errors = [shop.error_of("prices.get", to)]
            errors += [shop.error_of("prices.get", headers=header_block([(name, to.encode())]))
                       for name in (b"Nats-Schedule-Target", b"nmqtt-response", b"Nats-Consumer-Stalled")]
            check(all(not error if is_allowed else f'{to}": {REMEDY}' in error for error in errors), to, errors)
        shop.publish("prices.get", b"last")
        equal(sum(1 for _ in iter(lambda: service.next().data, b"last")), 4 * sum(DESTINATIONS.values()))
        server.wait_log(f'Reply of "doors.open": {REMEDY}')
        equal(shop.error_of("doors.back", "doors.open"), """-ERR 'Permissions Violation for Publish to "doors.back"'""")


def test_a_forbidden_subject_comes_first_with_a_reply_list_too():
    with with_users(user("ann", publish=["a"], reply=["news.ann"])) as server, User(server.port(), "ann") as ann:
        check('Publish to "b"' in ann.error_of("b", "c"))
        check('Reply of "a"' in ann.error_of("a", "a"), "the list replaces the default")
        equal(ann.error_of("a", "news.ann"), "")


def test_an_accepted_inbox_allows_no_other_and_does_not_outlast_a_reload():
    with with_users(user("ann", publish=["a"], subscribe=["_INBOX.ann.>"])) as server, User(server.port(), "ann") as ann:
        replies = ["_INBOX.ann.1", "_INBOX.ann.2", "_INBOX.ben.1", "_INBOX.ann", "_INBOX.ann.3"]
        equal([not ann.error_of("a", reply) for reply in replies], [True, True, False, False, True])
        server.config.write_text(server.config.read_text().replace('["_INBOX.ann.>"]', '{ deny: "_INBOX.ann.5" }'))
        server.send(signal.SIGHUP)
        wait_until(lambda: ann.may_subscribe("news"))
        equal([not ann.error_of("a", reply) for reply in ("_INBOX.ann.5", "_INBOX.ann.4", "_INBOX.ann.5")], [False, True, False])


def test_a_reply_subject_is_judged_after_mappings():
    rules = user("ann", publish={"deny": ["doors.>"]})
    mappings = 'mappings { "old.*": [ { dest: "new.$1", weight: 99% }, { dest: "doors.$1", weight: 1% } ], "a.*": "b.$1" }'
    with with_users(rules, more=mappings) as server, User(server.port(), "ann") as ann:
        check(f'"old.open", which a mapping changes to "doors.open": {REMEDY}' in ann.error_of("prices.get", "old.open"))
        check(f'Reply of "doors.open": {REMEDY}' in ann.error_of("prices.get", "doors.open"))
        equal(ann.error_of("prices.get", "a.open"), "")


def test_a_service_passes_on_a_request_that_it_may_answer():
    relay = user("relay", publish=["backend"], subscribe=["front"], allow_responses=True)
    with with_users(relay) as server, User(server.port(), "relay") as service, User(server.port(), "app") as app:
        service.subscribe("front")
        app.subscribe("answers")
        check(REMEDY in service.error_of("backend", "answers"))
        app.publish("front", reply="answers")
        service.next()
        equal([service.error_of("backend", "answers") for _ in range(2)], ["", ""])
        check(REMEDY in service.error_of("answers", "doors.open"))
        equal(service.error_of("answers"), "")
        equal(app.next().subject, b"answers")
        check(REMEDY in service.error_of("backend", "answers"), "the one response is used up")


def test_deliver_subjects():
    with with_users(SHOP) as server, User(server.port(), "shop") as shop:
        api(shop, "STREAM.CREATE.S", name="S", subjects=["shop.log"])
        for number, (to, is_allowed) in enumerate(DESTINATIONS.items()):
            errors = [shop.api_error(f"$JS.API.CONSUMER.CREATE.S.c{number}", push(to, durable_name=f"c{number}")),
                      shop.api_error("$JS.hub.API.CONSUMER.CREATE.S", push(to))]
            if not is_allowed:
                errors.append(shop.api_error("$JS.API.STREAM.SNAPSHOT.S", {"deliver_subject": to}))
            check(all(not error if is_allowed else f'"{to}": {REMEDY}' in error for error in errors), to, errors)
        server.wait_log(f'destination "doors.open": {REMEDY}')
        check(REMEDY in shop.api_error("$JS.API.CONSUMER.DURABLE.CREATE.S.c0", push("doors.open", durable_name="c0")))
        allowed = json.dumps(push("shop.feed"))
        for body in (allowed + '{"config":{"deliver_subject":"doors.open"}}',
                     allowed.replace("}}", ', "DELIVER_SUBJECT": "doors.open"}}'),
                     allowed.replace("}}", r', "deliver_\u017fubject": "doors.\u006fpen"}}')):
            check(REMEDY in shop.api_error("$JS.API.CONSUMER.CREATE.S", body), body)


def test_republish():
    destinations = {"shop.copy.$1": True, "_INBOX.a.{{wildcard(1)}}": True, "shop.copy.{{split(1,-)}}": True, "doors.$1": False,
                    "shop.$1.open": False, "shop.{{split(1,-)}}": False, "_INBOX.$1": False, "": False}
    with with_users(SHOP) as server, User(server.port(), "shop") as shop:
        api(shop, "STREAM.CREATE.S", name="S", subjects=["log.*"])
        for to, is_allowed in destinations.items():
            config = {"name": "T", "subjects": ["in.*"], "republish": {"src": "in.*"} | ({"dest": to} if to else {})}
            error = shop.api_error("$JS.API.STREAM.CREATE.T", config)
            check(not error if is_allowed else REMEDY in error, to, error)
            if is_allowed:
                api(shop, "STREAM.DELETE.T")
            else:
                check(REMEDY in shop.api_error("$JS.API.STREAM.UPDATE.S", config | {"name": "S"}), to)


def test_headers_that_affect_other_subjects():
    rules = user("ann", publish=["$KV.shared.ann", "tasks.ann.*"], subscribe=["news"])
    with with_users(rules) as server, User(server.port(), "ann") as ann:
        for subject, name, value, is_allowed in (
            ("$KV.shared.ann", b"Nats-Rollup", b"all", False), ("$KV.shared.ann", b"Nats-Rollup", b"sub", True),
            ("tasks.ann.a", b"Nats-Rollup", b"all", True), ("tasks.ann.a", b"Nats-Schedule-Source", b"tasks.admin", False),
            ("tasks.ann.a", b"Nats-Schedule-Source", b"news", True), ("tasks.ann.a", b"Nats-Schedule-Source", b"tasks.ann.b", False),
        ):
            error = ann.error_of(subject, headers=header_block([(name, value)]))
            check(not error if is_allowed else name.decode() in error, subject, name, value, error)


def test_a_filter_in_a_request_stays_within_the_permission():
    rules = {"allow": ["$JS.API.CONSUMER.CREATE.S.*.a.*", "$JS.API.DIRECT.GET.S.>"], "deny": ["$JS.API.DIRECT.GET.S.a.secret"]}
    requests = {"CONSUMER.CREATE.S.c.a.*": True, "CONSUMER.CREATE.S.c.a.>": False, "DIRECT.GET.S.a.b": True,
                "DIRECT.GET.S.b.*": True, "DIRECT.GET.S.a.*": False, "DIRECT.GET.S.>": False}
    with with_users(user("ann", publish=rules)) as server, User(server.port(), "ann") as ann:
        equal({request: not ann.error_of("$JS.API." + request) for request in requests}, requests)


def test_a_delivery_changes_only_its_own_key_of_a_bucket():
    with with_users() as server, User(server.port(), "app") as app:
        api(app, "STREAM.CREATE.KV_shared", name="KV_shared", subjects=["$KV.shared.>"], allow_rollup_hdrs=True)
        api(app, "STREAM.CREATE.S", name="S", subjects=["in.*"], allow_rollup_hdrs=True,
            subject_transform={"src": "in.*", "dest": "$KV.shared.$1"})
        app.request("$KV.shared.ben", b"kept")
        app.request("in.ben", b"wipes", header_block([(b"Nats-Rollup", b"all")]))
        app.request("in.ben", b"forged")
        app.subscribe("$KV.shared.ann")
        api(app, "CONSUMER.CREATE.S", push("$KV.shared.ann"))
        await_stream(app, "KV_shared", last_seq=2)
        equal([api(app, "STREAM.MSG.GET.KV_shared", seq=seq)["message"]["subject"] for seq in (1, 2)],
              ["$KV.shared.ben", "$KV.shared.ann"])


def test_a_service_may_copy_the_headers_of_a_request():
    copied = header_block([(b"Nmqtt-Response", b"doors.open"), (b"Nats-Trace-Dest", b"trace disabled"), (b"Kept", b"1")])
    with with_users(SHOP) as server, User(server.port(), "shop") as shop, User(server.port(), "app") as app:
        app.subscribe("shop.feed")
        equal(shop.error_of("shop.feed", headers=copied), "")
        equal(app.next().headers, copied.replace(b"Nmqtt-Response: doors.open\r\n", b""))


def test_the_rules_hold_under_any_prefix_of_the_api():
    rules = user("ann", publish=["far.CONSUMER.CREATE.S", "far.DIRECT.GET.S.a.*", "far.$KV.shared.ann"])
    with with_users(rules) as server, User(server.port(), "ann") as ann:
        check(REMEDY in ann.api_error("far.CONSUMER.CREATE.S", push("doors.open")))
        check(ann.error_of("far.DIRECT.GET.S.a.>"))
        check("Nats-Rollup" in ann.error_of("far.$KV.shared.ann", headers=header_block([(b"Nats-Rollup", b"all")])))


def test_a_link_delivers_only_stored_subjects_that_it_may_publish():
    for more in ({}, {"reply": [">"]}):
        check_deliveries_of_link(user("edge", publish=["doors.garage.*", "_INBOX.>"], **more))


def check_deliveries_of_link(edge):
    with with_users(edge) as hub, User(hub.port(), "app") as app:
        app.subscribe("doors.>")
        inbox = app.new_inbox().decode()
        leaf = Client(leaf_port(hub), name="edge", server_id="EDGE", headers=True, user="edge", **{"pass": "edge"})
        for to, stored in (("doors.garage.a", "doors.vault"), ("doors.garage.a", "doors.garage.b"), (inbox, "readings")):
            leaf.send(f"LMSG {to} $JS.ACK.S.c.1.1.1.1.0@{stored} 0\r\n")
        equal([app.next().subject for _ in range(2)], [b"doors.garage.b", b"readings"])
        hub.wait_log('"doors.vault" by a consumer')


def test_a_deny_rule_of_a_link_covers_the_other_names_of_its_subject():
    denied = ["$JS.API.STREAM.DELETE.A", "$JS.hub.API.STREAM.DELETE.B", "$KV.c.>", "doors.>"]
    users = user("edge", publish={"deny": denied}), user("remote", publish={"allow": ["$JS.hub.API.>"], "deny": ["$JS.API.>"]})
    with with_users(*users, more='mappings { "old.*": "doors.$1" }') as hub, User(hub.port(), "app") as app:
        for name in "ABCD":
            api(app, f"STREAM.CREATE.{name}", name=name)
        app.subscribe("$KV.c.>")
        app.subscribe("doors.>", 3)
        for name, subjects in (("edge", ["$JS.hub.API.STREAM.DELETE.A", "$JS.API.STREAM.DELETE.B", "$JS.hub.API.$KV.c.key",
                                         "old.open", "$JS.hub.API.STREAM.DELETE.C"]), ("remote", ["$JS.hub.API.STREAM.DELETE.D"])):
            leaf = Client(leaf_port(hub), name=name, server_id=name, headers=True, user=name, **{"pass": name})
            for subject in subjects:
                leaf.send(f"LMSG {subject} _INBOX.a.1 0\r\n")
            leaf.flush()
        wait_until(lambda: not {"C", "D"} & set(api(app, "STREAM.NAMES")["streams"] or []))
        equal((api(app, "STREAM.NAMES")["streams"], app.take_messages()), (["A", "B"], []))


def test_an_imported_api():
    accounts = f"""accounts {{
      STORE {{ jetstream: enabled, users: [ {APP} ], exports: [ {{ service: "$JS.API.>" }} ] }}
      SHOP {{ users: [ {user("shop", publish=["store.>", "feed"])} ]
             imports: [ {{ service {{ account: STORE, subject: "$JS.API.>" }}, to: "store.>" }} ] }} }}"""
    with ServerProcess(PIPIT, ports() + accounts).ready() as server:
        shop, app = User(server.port(), "shop"), User(server.port(), "app")
        api(app, "STREAM.CREATE.S", name="S")
        check(REMEDY in shop.api_error("store.CONSUMER.CREATE.S", push("doors.open", durable_name="bad")))
        equal(shop.api_error("store.CONSUMER.CREATE.S.good", push("feed", durable_name="good")), "")
        equal(api(app, "CONSUMER.NAMES.S")["consumers"], ["good"])


def test_a_stream_of_a_nats_server_hub():
    if is_older(10):
        raise Skipped("the genuine server is too old")
    hub = f"""listen: "127.0.0.1:-1", leafnodes {{ listen: "127.0.0.1:-1" }}, jetstream {{ store_dir: "@DIR@", domain: far }}
              authorization {{ users: [ {APP} ] }}"""
    with alone(hub) as (far, line):
        edge = f"""listen: "127.0.0.1:-1", http: "127.0.0.1:-1", authorization {{ users: [ {SHOP} ] }}
                   leafnodes {{ remotes: [ {{ url: "nats://app:app@127.0.0.1:{line.port}" }} ] }}"""
        with ServerProcess(PIPIT, edge).ready() as near, User(near.port(), "shop") as shop, User(far.port(), "app") as app:
            await_links(near)
            api(app, "STREAM.CREATE.S", name="S")
            app.subscribe("prices.get", 5)
            while not app.take_messages():  # the hub's interest in its API has crossed the link before this
                shop.error_of("prices.get")
            check(REMEDY in shop.api_error("$JS.far.API.CONSUMER.CREATE.S.bad", push("doors.open", durable_name="bad")))
            equal(shop.api_error("$JS.far.API.CONSUMER.CREATE.S.good", push("shop.feed", durable_name="good")), "")
            equal(api(app, "CONSUMER.NAMES.S")["consumers"], ["good"])


def test_mqtt_response_topics():
    with with_users(SHOP) as server:
        device = Device(server.port("MQTT clients"), "shop", 5, user="shop", password="shop")
        for qos in (1, 2):
            for topic, reason in (("shop/answers", 0), ("news/answers", NOT_AUTHORIZED)):
                equal(device.publish("prices/get", qos=qos, properties=[(RESPONSE_TOPIC, topic)]) & 0x80 and NOT_AUTHORIZED, reason)
        server.wait_log(f'"news.answers": {REMEDY}')


def test_a_link_loses_only_the_forbidden_destination():
    link = user("edge", publish=["shop.>", "$JS.hub.API.>"], subscribe=["_INBOX.>", "meet.>"])
    with with_users(link) as hub:
        edge = f"""listen: "127.0.0.1:-1", http: "127.0.0.1:-1"
                   leafnodes {{ remotes: [ {{ url: "nats://edge:edge@127.0.0.1:{leaf_port(hub)}" }} ] }}"""
        with ServerProcess(PIPIT, edge).ready() as near, User(near.port(), "") as client, User(hub.port(), "app") as app:
            api(app, "STREAM.CREATE.S", name="S", subjects=["log"])
            app.subscribe("shop.>")
            while not app.take_messages():
                client.error_of("shop.ready")
            meet(client, app)
            for to, is_allowed in {"doors.open": False, "shop.feed": True, "_INBOX.a.1": True}.items():
                client.publish("shop.order", to, header_block([(b"Nats-Schedule-Target", to.encode()), (b"Kept", b"1")]), to)
                while (message := app.next()).data != to.encode():
                    pass
                equal((bool(message.reply), to.encode() in message.headers, b"Kept" in message.headers),
                      (is_allowed, is_allowed, True))
                error = client.api_error("$JS.hub.API.CONSUMER.CREATE.S", push(to))
                check(not error if is_allowed else REMEDY in error, to, error)
            hub.wait_log(f'Reply of "doors.open": {REMEDY}')


def visitors(**permissions):
    provider = f'openid {{ issuer: "{ISSUER}", audience: chat, secret: "{SECRET}", permissions: {json.dumps(permissions)} }}'
    return ServerProcess(PIPIT, ports() + f"authorization {{ users: [ {APP} ], {provider} }}").ready()


def test_a_visitor_schedules_a_message_where_it_may_publish():
    with visitors(publish=["tasks.ann.*"], subscribe=["_INBOX.>"]) as server, User(server.port(), "app") as app:
        api(app, "STREAM.CREATE.T", name="T", subjects=["tasks.>"], allow_msg_schedules=True)
        with User(server.port(), "", auth_token=hs256_token()) as ann:
            check("Reply of" in ann.error_of("tasks.ann.later", "tasks.ann.now"))
            for target, is_allowed in ((b"tasks.admin", False), (b"tasks.ann.now", True)):
                schedule = header_block([(b"Nats-Schedule", b"@every 1s"), (b"Nats-Schedule-Target", target)])
                equal(not ann.error_of("tasks.ann.later", headers=schedule), is_allowed)
            await_stream(app, "T", num_subjects=2)


def test_a_visitors_stream_stores_only_what_it_may_read():
    readable = {"allow": ["_INBOX.>", "chat.>", "OWN", "jobs.> workers"], "deny": ["chat.staff"]}
    configs = [("KV_ann", {"subjects": ["$KV.ann.>"]}, True), ("OBJ_ann", {"subjects": ["$O.ann.C.>", "$O.ann.M.>"]}, True),
               ("A", {"subjects": ["chat.ann.*"]}, True), ("OWN", {}, True), ("payroll", {}, False),
               ("KV_ann", {"subjects": ["$KV.anna.>"]}, False), ("A", {"subjects": ["chat.ann.*", "payroll"]}, False),
               ("B", {"subjects": ["chat.*"]}, False), ("B", {"subjects": ["_INBOX.>"]}, False),
               ("B", {"subjects": ["jobs.a"]}, False), ("OWN", {"sources": [{"name": "A"}]}, False),
               ("OWN", {"republish": {"src": "OWN", "dest": "_INBOX.q.{{.x\x01"}}, False),
               ("B", {"mirror": {"name": "A"}}, False), ("OWN", {"subject_transform": {"src": "OWN", "dest": "chat.a"}}, False)]
    with visitors(publish=["$JS.API.STREAM.>"], subscribe=readable) as server:
        ann = User(server.port(), "", auth_token=hs256_token())
        for name, config, is_allowed in configs:
            for verb in ("CREATE", "UPDATE"):
                error = ann.api_error(f"$JS.API.STREAM.{verb}.{name}", {"name": name, **config})
                check(not error if is_allowed else error.startswith("permissions violation"), verb, name, config, error)


if __name__ == "__main__":
    tap(cases(globals()), at_once=4)
