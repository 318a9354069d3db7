#!/usr/bin/env python3
"""Proves what the settings of a Pipit that is a hub do for genuine nats-servers that join it: TLS, WebSockets, keys,
operator mode, services and mappings of accounts, JetStream's domains, exchanged roles, loops.

    hub_settings_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import contextlib
import json
import re
import subprocess
import tempfile
from pathlib import Path

from tests.leaf.joined import (
    ACCOUNTS,
    GENUINE_SPOKE,
    JOINED,
    PIPIT,
    await_links,
    cases,
    genuine_spoke,
    is_older,
    leaf_port,
    meet,
    pipit_hub,
)
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.nkeys import Key, account_jwt, credentials, jwt, user_jwt
from tests.support.server_process import ServerProcess, Skipped, equal, tap

JETSTREAM = 'jetstream { store_dir: "@DIR@/js", domain: DOMAIN, max_mem: 16M, max_file: 64M }\n'


def work_together(hub, spoke):
    """Messages pass in both directions."""
    with NatsClient(hub.port()) as here, NatsClient(spoke.port()) as there:
        meet(here, there)
        meet(there, here)
        here.subscribe("large")
        meet(here, there)
        there.publish("large", b"x" * 500_000)
        equal(len(here.next().data), 500_000)


@contextlib.contextmanager
def certificate():
    """cert_file and key_file, and ca_file, of a certificate for localhost."""
    with tempfile.TemporaryDirectory() as folder:
        base = Path(folder) / "hub"
        command = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {base}.key"
        names = ["-subj", "/CN=hub", "-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1"]
        subprocess.run([*command.split(), "-out", f"{base}.pem", *names], check=True, capture_output=True)
        yield f'cert_file: "{base}.pem", key_file: "{base}.key", timeout: 60', f'ca_file: "{base}.pem", timeout: 60'


def test_tls():
    with certificate() as (own, trust):
        ways = {
            f"tls {{ {own} }}": f", tls {{ {trust} }}",
            f"tls {{ {own}, {trust}, verify: true }}": f", tls {{ {trust}, {own} }}",
            f"tls {{ {own}, handshake_first: true }}": f", tls {{ {trust}, handshake_first: true }}",
            f"tls {{ {own}, handshake_first: auto }}": f", tls {{ {trust} }}",
        }
        for here, there in ways.items():
            if "handshake_first: true" in there and is_older(10):
                continue
            with pipit_hub(", " + here) as hub, genuine_spoke(leaf_port(hub), "spoke", there) as spoke:
                await_links(hub)
                told = hub.json("/varz")["leaf"]
                equal([told["tls_required"], told["tls_timeout"], "tls_cert_not_after" in told], [True, 60, True])
                equal(told.get("tls_verify", False), "verify" in here)
                work_together(hub, spoke)


def test_users_by_certificates():
    """With verify_and_map a leaf node cannot choose its user."""
    with certificate() as (own, trust):
        tls = f", tls {{ {own}, {trust}, verify_and_map: true }}"
        of_leaves = ", authorization { users: [ { user: app, account: APP }, { user: NAMED, account: OTHER } ] }"
        of_accounts = ACCOUNTS.replace("user: other, password: other", "user: NAMED")
        for named, more, accounts in (
            ("localhost", of_leaves, ACCOUNTS),
            ('"CN=hub"', "", of_accounts),
            ("nobody", of_leaves, ACCOUNTS),
        ):
            config = GENUINE_SPOKE.replace("app:app@", "app@")
            with (
                pipit_hub(tls + more.replace("NAMED", named), accounts=accounts.replace("NAMED", named)) as hub,
                genuine_spoke(leaf_port(hub), "spoke", f", tls {{ {trust}, {own} }}", config=config),
            ):
                if named == "nobody":
                    hub.wait_log("its certificate names no user")
                else:
                    equal(hub.wait_log(JOINED)[1], "OTHER")


def test_websockets():
    with certificate() as (own, trust):
        for block, scheme, more in (
            ("no_tls: true, compression: true", "ws", ""),
            ("no_tls: true, compression: true", "ws", ", ws_compression: true"),
            (f"tls {{ {own} }}", "wss", f", tls {{ {trust} }}"),
        ):
            with pipit_hub(config=f'websocket {{ listen: "127.0.0.1:-1", {block} }}') as hub:
                port = int(hub.wait_log(r"Listening for websocket clients on \S*:(\d+)")[1])
                config = GENUINE_SPOKE.replace("nats://", f"{scheme}://")
                with genuine_spoke(port, "spoke", more, config=config) as spoke:
                    await_links(hub)
                    work_together(hub, spoke)
                    equal(hub.json("/leafz")["leafs"][0]["websocket"], True)


def test_a_key():
    if is_older(11):
        raise Skipped("remotes of older servers have no nkey")
    key = Key("U", 1)
    with pipit_hub(f", authorization {{ nkey: {key.public}, account: OTHER }}") as hub:
        config = GENUINE_SPOKE.replace("app:app@", "")
        with genuine_spoke(leaf_port(hub), "spoke", f", nkey: {key.seed_text}", config=config):
            equal(hub.wait_log(JOINED)[1], "OTHER")


def test_operator_mode():
    """A JWT may be limited to leaf nodes, or to clients."""
    operator, system, account = Key("O", 1), Key("A", 2), Key("A", 3)
    config = f"""
    listen: "127.0.0.1:-1"
    leafnodes {{ listen: "127.0.0.1:-1" }}
    operator: {jwt("operator", operator, operator.public, {"system_account": system.public})}
    resolver: MEMORY
    resolver_preload {{
      {system.public}: {account_jwt(operator, system)}
      {account.public}: {account_jwt(operator, account)}
    }}
    """
    with ServerProcess(PIPIT, config=config) as hub, tempfile.TemporaryDirectory() as folder:
        for number, (kind, pattern) in enumerate(
            (("LEAFNODE", f"created for account: {account.public}"), ("STANDARD", "may not use this connection type"))
        ):
            user = Key("U", 4 + number)
            file = Path(folder) / f"{kind}.creds"
            file.write_text(credentials(user_jwt(account, user, {"allowed_connection_types": [kind]}), user))
            spoke = GENUINE_SPOKE.replace("app:app@", "")
            with genuine_spoke(leaf_port(hub), kind.lower(), f', credentials: "{file}"', config=spoke):
                hub.wait_log(pattern)


def test_services_of_other_accounts():
    """A service is behind the hub, or behind the leaf node; its name may be another one there."""
    accounts = """
    accounts {
      APP {
        users: [ { user: app, password: app } ]
        exports: [ { service: "offer" } ]
        imports: [ { service: { account: OTHER, subject: "far" }, to: "near" } ]
        mappings: { "old.*": "new.$1" }
      }
      OTHER {
        users: [ { user: other, password: other } ]
        exports: [ { service: "far" } ]
        imports: [ { service: { account: APP, subject: "offer" } } ]
      }
    }
    """
    with pipit_hub(accounts=accounts) as hub, genuine_spoke(leaf_port(hub), "spoke") as spoke:
        await_links(hub)
        other = NatsClient(hub.port(), user="other", **{"pass": "other"})
        here, there = NatsClient(hub.port()), NatsClient(spoke.port())
        meet(here, there)
        for service, asker, offered, asked in ((other, there, "far", "near"), (there, other, "offer", "offer")):
            service.send(b"SUB %s workers 5\r\n" % offered.encode())
            service.flush()
            if service is there:
                meet(there, here)
            inbox = asker.new_inbox()
            asker.publish(asked, b"?", reply=inbox)
            question = service.next()
            equal((question.data, question.subject), (b"?", offered.encode()))
            # Each server names the account that the link belongs to there.
            info = json.loads(re.search(rb"Nats-Request-Info: (.*)\r", question.headers)[1])
            if service is other or not is_older(11):
                equal(info["acc"], "APP" if service is other else "$G")
            service.publish(question.reply, b"!")
            equal(asker.answer(inbox).data, b"!")
        here.send(b"SUB new.* workers 6\r\n")
        meet(here, there)
        there.publish("old.1", b"mapped")
        equal(here.next().subject, b"new.1")


def asked(client, subject, body=b""):
    return json.loads(client.request(subject, body).data)


def test_jetstream():
    """Each side reaches the streams of the other by its domain."""
    accounts = "accounts { APP { jetstream: enabled, users: [ { user: app, password: app } ] } }"
    with pipit_hub(config=JETSTREAM.replace("DOMAIN", "hub"), accounts=accounts) as hub:
        config = GENUINE_SPOKE + JETSTREAM.replace("DOMAIN", "edge")
        with genuine_spoke(leaf_port(hub), "spoke", config=config) as spoke:
            await_links(hub)
            here, there = NatsClient(hub.port()), NatsClient(spoke.port())
            meet(here, there)
            meet(there, here)
            for client, name in ((here, "near"), (there, "far")):
                stream = json.dumps({"name": name, "subjects": [f"{name}.*"]}).encode()
                equal(asked(client, f"$JS.API.STREAM.CREATE.{name}", stream).get("error"), None)
            for client, own, other, domain in ((here, "near", "far", "edge"), (there, "far", "near", "hub")):
                equal(asked(client, "$JS.API.STREAM.NAMES")["streams"], [own])
                equal(asked(client, f"$JS.{domain}.API.STREAM.NAMES")["streams"], [other])
                equal(asked(client, f"{other}.a", b"one")["seq"], 1)


def test_exchanged_roles():
    """The server that connects is the hub."""
    with pipit_hub() as near, genuine_spoke(leaf_port(near), "boss", ", hub: true") as far:
        await_links(near)
        work_together(near, far)
        equal(near.json("/leafz")["leafs"][0]["is_spoke"], True)
        equal(far.json("/leafz")["leafs"][0].get("is_spoke", False), False)  # older servers do not say


def test_who_am_i():
    """Both servers answer a client of the leaf node."""
    if is_older(10):
        raise Skipped("older servers do not know the request")
    with pipit_hub() as hub, genuine_spoke(leaf_port(hub), "spoke") as spoke:
        client = NatsClient(spoke.ready().port())
        meet(NatsClient(hub.port()), client)
        inbox = client.new_inbox()
        client.publish("$SYS.REQ.USER.INFO", reply=inbox)
        equal({json.loads(client.answer(inbox).data)["server"]["name"] for _ in range(2)}, {"spoke", "hub"})


def test_isolation():
    """No leaf node is told of the interest of another one, and each talks with the hub."""
    with (
        pipit_hub(", isolate_leafnode_interest: true") as hub,
        genuine_spoke(leaf_port(hub), "one") as one,
        genuine_spoke(leaf_port(hub), "other") as other,
    ):
        await_links(hub, 2)
        here, first, second = (NatsClient(server.ready().port()) for server in (hub, one, other))
        first.subscribe("of.one")
        meet(first, here)
        meet(here, second)
        equal(second.request("of.one").status, b"503")
        here.publish("of.one", b"1")
        equal(first.next().data, b"1")


def test_isolation_with_a_subscriber_at_the_hub():
    """Only a service import connects two leaf nodes."""
    accounts = ACCOUNTS.replace("APP {", "APP { imports: [ { service: { account: OTHER, subject: help } } ],")
    accounts = accounts.replace("OTHER {", "OTHER { exports: [ { service: help } ],")
    of_other = GENUINE_SPOKE.replace("app:app", "other:other")
    with (
        pipit_hub(", isolate: true", accounts=accounts) as hub,
        genuine_spoke(leaf_port(hub), "one", binary=PIPIT) as one,
        genuine_spoke(leaf_port(hub), "two", binary=PIPIT) as two,
        genuine_spoke(leaf_port(hub), "three", binary=PIPIT, config=of_other) as three,
    ):
        here, sender, receiver, service = (NatsClient(each.ready().port()) for each in (hub, one, two, three))
        for client, subject in ((here, "orders"), (receiver, "orders"), (service, "help")):
            client.subscribe(subject)
        meet(receiver, here)
        meet(here, sender)
        meet(service, NatsClient(hub.port(), user="other", **{"pass": "other"}))
        sender.publish("orders", b"edge")
        equal(here.next().data, b"edge")
        here.publish("orders", b"hub")
        equal(receiver.next().data, b"hub")
        inbox = sender.new_inbox()
        sender.publish("help", reply=inbox)
        service.publish(service.next().reply, b"done")
        equal(sender.answer(inbox).data, b"done")


def test_events_of_the_system_account():
    accounts = ACCOUNTS.replace("accounts {", "system_account: SYS\naccounts { SYS { users: [ { user: sys, password: sys } ] }")
    with pipit_hub(accounts=accounts) as hub, NatsClient(hub.port(), user="sys", **{"pass": "sys"}) as operator:
        operator.subscribe("$SYS.ACCOUNT.APP.CONNECT", 2)
        operator.subscribe("$SYS.ACCOUNT.APP.DISCONNECT", 3)
        operator.flush()
        with genuine_spoke(leaf_port(hub), "spoke"):
            events = [operator.next()]
            kick = json.dumps({"cid": hub.json("/leafz")["leafs"][0]["id"]})
            equal(asked(operator, f"$SYS.REQ.SERVER.{operator.info['server_id']}.KICK", kick).get("error"), None)
            events.append(operator.next())
        told = [(one.subject.rpartition(b".")[2], json.loads(one.data)["client"]) for one in events]
        equal([(what, who["kind"], who["name"]) for what, who in told],
              [(b"CONNECT", "Leafnode", "spoke"), (b"DISCONNECT", "Leafnode", "spoke")])


def test_a_loop():
    """A server joins a hub and a leaf node of that hub."""
    middle = GENUINE_SPOKE.replace("leafnodes {", 'leafnodes { listen: "127.0.0.1:-1",')
    with pipit_hub() as hub, genuine_spoke(leaf_port(hub), "middle", config=middle) as second:
        hub.wait_log(JOINED)
        remote = f'{{ url: "nats://127.0.0.1:{leaf_port(second)}" }}'
        end = GENUINE_SPOKE.replace("remotes [", f"remotes [ {remote}, ")
        with genuine_spoke(leaf_port(hub), "end", config=end) as third:
            third.wait_log("Loop detected")


def test_a_restart():
    """The leaf node comes back by itself, and its clients do nothing for it."""
    with (
        pipit_hub() as hub,
        Line(leaf_port(hub)) as line,
        genuine_spoke(line.port, "spoke") as spoke,
        NatsClient(spoke.port()) as there,
    ):
        await_links(hub)
        there.subscribe("to.spoke")
        line.target = 1  # another program may get the hub's port
        hub.process.kill()
        hub.process.wait()
        equal(there.request("to.hub").status, b"503")
        hub.launch()
        line.target = leaf_port(hub)
        await_links(hub)
        with NatsClient(hub.port()) as here:
            meet(there, here)
            here.publish("to.spoke", b"again")
            equal(there.next().data, b"again")


if __name__ == "__main__":
    tap(cases(globals()), at_once=4)
