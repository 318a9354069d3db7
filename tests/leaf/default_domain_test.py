#!/usr/bin/env python3
"""Proves that with `default_js_domain`, clients of a Pipit use the JetStream of its hub without naming a domain.

    default_domain_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import json
import signal

from tests.leaf.joined import PIPIT, await_links, cases, leaf_port, meet, spoke_config
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, beside_genuine, check, equal, tap

HUB = """
listen: "127.0.0.1:-1", server_name: hub, no_auth_user: app
leafnodes { listen: "127.0.0.1:-1", no_advertise: true }
jetstream { store_dir: "@DIR@/js" DOMAIN }
accounts { APP { jetstream: enabled, users: [ { user: app, password: app } ] } }
"""


def ask(client, subject, **body):
    answer = client.request(subject, json.dumps(body) if body else "")
    check(not answer.status, subject, answer)
    check("error" not in json.loads(answer.data), subject, answer)
    return json.loads(answer.data)


def use_a_bucket(client, at_hub):
    """Creates it, writes a key, reads it directly, and by a push and a pull consumer."""
    meet(client, at_hub)
    ask(client, "$JS.API.STREAM.CREATE.KV_b", name="KV_b", subjects=["$KV.b.>"], allow_direct=True)
    meet(at_hub, client)
    equal(ask(client, "$KV.b.key", value=1)["seq"], 1)
    equal(ask(at_hub, "$JS.API.STREAM.INFO.KV_b")["state"]["messages"], 1)
    equal(ask(client, "$JS.API.STREAM.MSG.GET.KV_b", seq=1)["message"]["subject"], "$KV.b.key")
    client.subscribe("watch")
    for config in ({"durable_name": "push", "deliver_subject": "watch"}, {"durable_name": "pull"}):
        subject = f"$JS.API.CONSUMER.DURABLE.CREATE.KV_b.{config['durable_name']}"
        ask(client, subject, stream_name="KV_b", config={**config, "ack_policy": "explicit"})
    equal(client.next().subject, b"$KV.b.key")
    meet(at_hub, client)
    client.publish("$JS.API.CONSUMER.MSG.NEXT.KV_b.pull", "1", reply=client.new_inbox())
    pulled = client.next()
    equal((pulled.subject, pulled.data), (b"$KV.b.key", b'{"value": 1}'))
    equal(client.request(pulled.reply, "+ACK").status, b"")


def through_a_front(hub_config, domain):
    for binary in beside_genuine(PIPIT, 9):
        with ServerProcess(binary, config=hub_config) as hub:
            config = spoke_config(leaf_port(hub.ready())) + f'default_js_domain {{ "$G": "{domain}" }}'
            with ServerProcess(PIPIT, config=config) as front:
                await_links(front)
                use_a_bucket(NatsClient(front.port()), NatsClient(hub.port()))


def test_a_hub_with_a_domain():
    through_a_front(HUB.replace("DOMAIN", ", domain: hub"), "hub")


def test_a_hub_without_a_domain():
    through_a_front(HUB.replace("DOMAIN", "") + 'default_js_domain { APP: "" }', "")


def test_other_accounts_and_reloads():
    """Only the named account uses the hub's JetStream, also after its options have changed."""
    accounts = """
    jetstream { store_dir: "@DIR@/js", domain: front }
    default_js_domain { PAGES: hub }
    accounts {
      PAGES { users: [ { user: page, password: page } ] MORE }
      LOCAL { users: [ { user: local, password: local } ], jetstream: enabled }
    }"""
    with ServerProcess(PIPIT, config=HUB.replace("DOMAIN", ", domain: hub")) as hub:
        config = spoke_config(leaf_port(hub), ", account: PAGES") + accounts
        with ServerProcess(PIPIT, config=config.replace("MORE", "")) as front:
            await_links(front)
            page, local = (NatsClient(front.port(), user=name, **{"pass": name}) for name in ("page", "local"))
            meet(NatsClient(hub.port()), page)
            equal([ask(client, "$JS.API.INFO")["domain"] for client in (page, local)], ["hub", "front"])
            config = config.replace("MORE", ", mappings { a: b }").replace("@DIR@", str(front.folder))
            front.config.write_text(config)
            front.send(signal.SIGHUP)
            front.wait_log("Reloaded server configuration")
            equal(ask(page, "$JS.API.INFO")["domain"], "hub")
            front.config.write_text(config.replace("PAGES: hub", "PAGES: other"))
            front.send(signal.SIGHUP)
            front.wait_log(r"server\.conf:\d+:\d+: a running server cannot change default_js_domain")


def test_wrong_configurations():
    for entry, error in (
        ("NOBODY: hub", '"NOBODY": there is no such account'),
        ("STORES: hub", '"STORES": the account has JetStream on this server'),
        ("SYS: hub", '"SYS": the system account cannot have one'),
        ('PLAIN: "a.b"', '"PLAIN": invalid domain name: may not contain'),
        ("PLAIN: ACK", '"PLAIN": invalid domain name: "ACK" is reserved'),
    ):
        config = f"""default_js_domain {{ {entry} }}
        system_account: SYS, accounts {{ SYS {{}}, PLAIN {{}}, STORES {{ jetstream: enabled }} }}"""
        with ServerProcess(PIPIT, config=config, args=["-t"]) as server:
            code, log = server.end()
            check(code == 1 and f"server.conf:1:1: default_js_domain of {error}" in log, log)


def test_accounts_that_need_the_local_jetstream():
    outbox = 'leafnodes { remotes [ { url: "nats://127.0.0.1:1", outbox { subjects: ["t.>"] } } ] }'
    mqtt = 'mqtt { listen: "127.0.0.1:-1" }'
    store = 'jetstream { store_dir: "@DIR@/js", domain: front }'
    for entry, more, error in (
        ('"$G": hub', f"{store}, {outbox}", "the account has an outbox"),
        ('"$G": hub', f"{store}, {mqtt}", "MQTT keeps the account's sessions"),
        ('"$G": ""', f"{store}, {outbox}, {mqtt}", None),
        ('"$G": hub', mqtt, None),
        ('"$G": hub', store, None),
    ):
        config = f"default_js_domain {{ {entry} }}\nserver_name: front, {more}"
        with ServerProcess(PIPIT, config=config, args=["-t"]) as server:
            code, log = server.end()
            check(code == 1 and f'default_js_domain of "$G": {error}' in log if error else code == 0, log)


if __name__ == "__main__":
    tap(cases(globals()), at_once=2)
