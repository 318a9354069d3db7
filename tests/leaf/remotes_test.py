#!/usr/bin/env python3
"""Proves what each setting of a remote of `leafnodes` does, beside a genuine nats-server as hub: accounts, permissions,
keys, credentials, TLS, JetStream's domains, reloads.

    remotes_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import hashlib
import json
import signal
import subprocess
import tempfile
from pathlib import Path

from tests.leaf.joined import (
    HUB,
    JOINED,
    PIPIT,
    alone,
    await_links,
    both_ways,
    cases,
    is_older,
    joined,
    leaf_port,
    meet,
    spoke_config,
)
from tests.support.nats_client import NatsClient
from tests.support.nkeys import Key, account_jwt, credentials, jwt, user_jwt
from tests.support.server_process import (
    ServerProcess,
    Skipped,
    attempts,
    equal,
    genuine_server,
    genuine_version,
    tap,
)

JETSTREAM = 'jetstream { store_dir: "@DIR@/js", domain: DOMAIN, max_mem: 16M, max_file: 64M }\n'


def login(server, name):
    return NatsClient(server.port(), user=name, **{"pass": name})


def reload(server, config):
    server.config.write_text(config.replace("@DIR@", str(server.folder)))
    server.send(signal.SIGHUP)


def test_several_accounts():
    accounts = """
    accounts { A { users: [ { user: a, password: a } ] }, B { users: [ { user: b, password: b } ] } }
    """
    with alone() as (far, line):
        config = accounts + spoke_config(line.port, ", account: A").replace(
            "remotes [", f'remotes [ {{ url: "nats://other:other@127.0.0.1:{line.port}", account: B }}, '
        )
        with ServerProcess(PIPIT, config=config) as near:
            await_links(near, 2)
            ends = [(login(near, "a"), login(far, "app")), (login(near, "b"), login(far, "other"))]
            for here, there in ends:
                here.subscribe("x")
                there.subscribe("y")
                meet(here, there)
                meet(there, here)
            for number, (here, there) in enumerate(ends):
                here.publish("y", b"%d" % number)
                there.publish("x", b"%d" % number)
            for number, (here, there) in enumerate(ends):
                equal([here.next().data, there.next().data], [b"%d" % number] * 2)
                meet(here, there)
                equal([list(here.kept), list(there.kept)], [[], []])


def passes(speaker, listener, subjects):
    """Which of them reach `listener`, who has subscribed to all."""
    for subject in subjects:
        speaker.publish(subject, b"?")
    speaker.publish("down.end" if "down.a" in subjects else "up.end")
    told = []
    while not (message := listener.next()).subject.endswith(b".end"):
        if not message.subject.startswith(b"meet."):
            told.append(message.subject.decode())
    return told


def test_permissions_of_the_hub():
    rights = 'permissions: { publish: ["up.>", "meet.>"], subscribe: ["down.>", "meet.>"] }'
    hub = HUB.replace("password: app }", f"password: app }}, {{ user: edge, password: edge, {rights} }}")
    config = hub.replace("no_auth_user: app", "")
    with alone(config) as (far, line):
        edge = spoke_config(line.port).replace("app:app", "edge:edge")
        with ServerProcess(PIPIT, config=edge) as near:
            await_links(near)
            here, there = NatsClient(near.port()), login(far, "app")
            for client in (here, there):
                client.subscribe(">")
            here.send(b"SUB other 3\r\nUNSUB 3\r\n")  # literal interest that the hub would close the link for
            meet(here, there)
            meet(there, here)
            here.kept.clear()
            there.kept.clear()
            here.send(b"UNSUB 2\r\n")
            equal(passes(here, there, ["up.a", "other", "up.b"]), ["up.a", "up.b"])
            there.send(b"UNSUB 2\r\n")
            there.flush()
            here.subscribe(">")
            meet(here, there)
            here.kept.clear()
            equal(passes(there, here, ["down.a", "secret", "down.b"]), ["down.a", "down.b"])


def test_denied_subjects():
    more = ', deny_exports: ["up.no.>"], deny_imports: "down.no.*"'
    with joined(more=more) as (far, near, _):
        here, there = NatsClient(near.port()), NatsClient(far.port())
        there.subscribe("up.>")
        here.subscribe("down.>")
        meet(here, there)
        meet(there, here)
        equal(passes(here, there, ["up.a", "up.no.a"]), ["up.a"])
        equal(passes(there, here, ["down.a", "down.no.a"]), ["down.a"])


def test_a_key():
    key = Key("U", 1)
    hub = HUB.replace("password: app }", f"password: app }}, {{ nkey: {key.public} }}").replace("no_auth_user: app", "")
    with alone(hub) as (_, line):
        config = spoke_config(line.port, f", nkey: {key.seed_text}").replace("app:app@", "")
        with ServerProcess(PIPIT, config=config) as near:
            near.wait_log(JOINED)


def test_operator_mode():
    if not genuine_server():
        raise Skipped("there is no nats-server")
    operator, system, account, user = Key("O", 1), Key("A", 2), Key("A", 3), Key("U", 4)
    hub = f"""
    listen: "127.0.0.1:-1"
    leafnodes {{ listen: "127.0.0.1:-1" }}
    operator: {jwt("operator", operator, operator.public, {"system_account": system.public})}
    resolver: MEMORY
    resolver_preload {{
      {system.public}: {account_jwt(operator, system)}
      {account.public}: {account_jwt(operator, account)}
    }}
    """
    token = user_jwt(account, user)
    with ServerProcess(genuine_server(), config=hub) as far, tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "edge.creds"
        # With a byte-order mark, as some editors save it.
        file.write_text(credentials(token, user), encoding="utf-8-sig")
        config = spoke_config(leaf_port(far), f', credentials: "{file}"').replace("app:app@", "")
        other = config.replace("server_name: spoke", "server_name: another")
        with ServerProcess(PIPIT, config=config) as near, ServerProcess(PIPIT, config=other) as far_off:
            near.wait_log(JOINED)
            far_off.wait_log(JOINED)
            # Two leaf nodes reach each other through the hub.
            meet(NatsClient(near.port()), NatsClient(far_off.port()))
        file.write_text(credentials(user_jwt(account, user, {"allowed_connection_types": ["STANDARD"]}), user))
        with ServerProcess(PIPIT, config=config) as near:
            near.wait_log('Leafnode Error "Authorization Violation"')


def test_services_and_mappings_of_the_hub():
    hub = HUB.replace(
        "APP {",
        'APP { imports: [ { service: { account: OTHER, subject: "far" }, to: "near" } ], mappings: { "old.*": "new.$1" },',
    ).replace("OTHER {", 'OTHER { exports: [ { service: "far" } ],')
    with joined(hub=hub) as (far, near, _):
        here, there, service = NatsClient(near.port()), NatsClient(far.port()), login(far, "other")
        for sid in (5, 6):
            service.send(b"SUB far workers %d\r\n" % sid)
        service.flush()
        there.send(b"SUB new.* workers 6\r\n")
        meet(there, here)
        inbox = here.new_inbox()
        here.publish("near", b"?", reply=inbox)
        service.publish(service.next().reply, b"!")
        equal(here.answer(inbox).data, b"!")
        service.flush()
        equal(list(service.kept), [])
        there.subscribe("new.*")
        meet(there, here)
        here.publish("old.1", b"mapped")
        equal(there.next().subject, b"new.1")


def test_exchanged_roles():
    """Pipit connects, and is the hub."""
    with joined(more=", hub: true") as (far, near, _):
        meet(NatsClient(far.port()), NatsClient(near.port()))
        meet(NatsClient(near.port()), NatsClient(far.port()))
        equal(near.json("/leafz")["leafs"][0]["is_spoke"], False)
        equal(far.json("/leafz")["leafs"][0].get("is_spoke", True), True)  # older servers do not say


def test_two_hubs():
    """Their clients do not hear each other, and those of the leaf node reach both."""
    with alone() as (one, line), alone(HUB.replace("server_name: hub", "server_name: second")) as (other, second_line):
        remote = f'remotes [ {{ url: "nats://app:app@127.0.0.1:{second_line.port}" }}, '
        with ServerProcess(PIPIT, config=spoke_config(line.port).replace("remotes [", remote)) as near:
            await_links(near, 2)
            here, first, second = (NatsClient(server.ready().port()) for server in (near, one, other))
            for client in (here, first, second):
                client.subscribe("x")
            for client in (first, second):
                meet(client, here)
                meet(here, client)
            first.publish("x", b"of the first")
            equal([here.next().data, first.next().data], [b"of the first"] * 2)
            here.publish("x", b"of the leaf node")
            equal([first.next().data, second.next().data], [b"of the leaf node"] * 2)


def test_a_websocket():
    for there, here in (("false", "false"), ("true", "true"), ("false", "true")):
        websocket(there, f", ws_compression: {here}")


def websocket(compression, more):
    hub = HUB + f'websocket {{ listen: "127.0.0.1:-1", no_tls: true, compression: {compression} }}'
    with alone(hub) as (far, line):
        line.target = int(far.wait_log(r"Listening for websocket clients on \S*:(\d+)")[1])
        config = spoke_config(line.port, more).replace("nats://", "ws://")
        with ServerProcess(PIPIT, config=config) as near:
            await_links(near)
            for listener, speaker in both_ways(far, near):
                listener.subscribe("x")
                meet(listener, speaker)
                for size in (0, 100, 1000, 100_000, 1 << 20):
                    speaker.publish("x", b"m" * size)
                equal([len(listener.next().data) for _ in range(5)], [0, 100, 1000, 100_000, 1 << 20])
            line.cut()
            near.wait_log("Leafnode connection closed")
            line.heal()
            near.wait_log(JOINED, 2)


def test_tls():
    with tempfile.TemporaryDirectory() as folder:
        base = Path(folder) / "hub"
        command = (
            f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {base}.key -out {base}.pem"
        )
        subject = ["-subj", "/CN=hub", "-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1"]
        subprocess.run([*command.split(), *subject], check=True, capture_output=True)
        files = f'cert_file: "{base}.pem", key_file: "{base}.key", timeout: 60'
        trust = f'ca_file: "{base}.pem", timeout: 60'
        ways = {
            f"tls {{ {files} }}": f", tls {{ {trust} }}",
            f"tls {{ {files}, verify: true, ca_file: '{base}.pem' }}": f", tls {{ {trust}, {files} }}",
        }
        if int(genuine_version().split(".")[1]) >= 10:
            ways[f"tls {{ {files}, handshake_first: true }}"] = f", tls {{ {trust}, handshake_first: true }}"
        for there, here in ways.items():
            hub = HUB.replace("no_advertise: true", f"no_advertise: true, {there}")
            with joined(hub=hub, more=here) as (far, near, line):
                listener, speaker = NatsClient(near.port()), NatsClient(far.port())
                listener.subscribe("large")
                meet(listener, speaker)
                speaker.publish("large", b"x" * 500_000)
                equal(len(listener.next().data), 500_000)
                with ServerProcess(PIPIT, config=spoke_config(line.port)) as stranger:
                    stranger.wait_log("TLS handshake error|timed out waiting for the hub's leaf node INFO")


def make_certificate(base):
    """A key, and a certificate that is its own authority."""
    command = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {base}.key -out {base}.pem"
    names = ["-subj", f"/CN={Path(base).name}", "-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1"]
    subprocess.run([*command.split(), *names], check=True, capture_output=True)
    return f'cert_file: "{base}.pem", key_file: "{base}.key"'


def pin_of(certificate):
    """SHA-256 of the public key."""
    key = subprocess.run(["openssl", "x509", "-in", certificate, "-pubkey", "-noout"], check=True, capture_output=True)
    der = subprocess.run(["openssl", "pkey", "-pubin", "-outform", "der"], input=key.stdout, check=True, capture_output=True)
    return hashlib.sha256(der.stdout).hexdigest()


def test_details_of_tls():
    with tempfile.TemporaryDirectory() as folder:
        own, stranger = (make_certificate(f"{folder}/{name}") for name in ("own", "stranger"))
        trust = f'ca_file: "{folder}/own.pem", timeout: 60'
        suite = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
        hub = HUB.replace("no_advertise: true", f"no_advertise: true, tls {{ {own}, {trust}, verify: true }}")
        pin = pin_of(f"{folder}/own.pem")
        details = f'{trust}, min_version: "1.3", curve_preferences: [CurveP256], cipher_suites: [{suite}]'
        # The hub knows the authority of the second certificate only.
        more = f', tls {{ {details}, certs: [ {{ {stranger} }}, {{ {own} }} ], pinned_certs: ["{pin}"] }}'
        with joined(hub=hub, more=more) as (far, near, line):
            meet(NatsClient(near.port()), NatsClient(far.port()))
            wrong = f', tls {{ {trust}, {own}, pinned_certs: ["{"0" * 64}"] }}'
            with ServerProcess(PIPIT, config=spoke_config(line.port, wrong)) as other:
                other.wait_log("TLS handshake error: the server's certificate is not in pinned_certs")


def test_the_system_account():
    """Requests to all servers reach the leaf node, too."""
    hub = HUB.replace("accounts {", "system_account: SYS\naccounts {\n  SYS { users: [ { user: sys, password: sys } ] }")
    with alone(hub) as (far, line):
        config = spoke_config(line.port, ', account: "$SYS"').replace("app:app", "sys:sys")
        with ServerProcess(PIPIT, config=config) as near:
            await_links(near)
            for _ in attempts():
                leaf = far.json("/leafz?subs=1")["leafs"][0]
                if "$SYS.REQ.SERVER.PING" in leaf.get("subscriptions_list", []):
                    break
            operator = login(far, "sys")
            inbox = operator.new_inbox()
            operator.publish("$SYS.REQ.SERVER.PING", reply=inbox)
            told = {json.loads(operator.answer(inbox).data)["server"]["name"] for _ in range(2)}
            equal(told, {"hub", "spoke"})


def test_a_reload():
    with joined() as (far, near, line):
        here, there = NatsClient(near.port()), NatsClient(far.port())
        here.subscribe("x")
        meet(here, there)
        for number in (1, 2):
            reload(near, spoke_config(line.port, ", disabled: true"))
            near.wait_log("Leafnode connection closed", number)
            equal(here.request("y").status, b"503")
            reload(near, spoke_config(line.port))
            near.wait_log(JOINED, number + 1)
            meet(here, there)


def test_monitoring():
    with joined() as (far, near, line):
        here, there = NatsClient(near.port()), NatsClient(far.port())
        there.subscribe("to.hub")
        meet(there, here)
        here.publish("to.hub", b"1234")
        equal(there.next().data, b"1234")
        own, other = near.json("/leafz?subs=1"), far.json("/leafz?subs=1")
        equal([own["leafnodes"], other["leafnodes"], near.json("/varz")["leafnodes"]], [1, 1, 1])
        for server in [near] if is_older(11) else [near, far]:
            equal(sorted(one["kind"] for one in server.json("/connz")["connections"]), ["Client", "Leafnode"])
            account = next(one for one in server.json("/accstatz")["account_statz"] if one["leafnodes"])
            equal([account["conns"], account["total_conns"]], [1, 2])
        link, back = own["leafs"][0], other["leafs"][0]
        equal([link["name"], link["is_spoke"], link["account"]], ["hub", True, "$G"])
        equal([back.get("name", "spoke"), back.get("is_spoke", False)], ["spoke", False])  # older servers do not say
        equal("to.hub" in link["subscriptions_list"], True)
        equal([set(back) - set(link), link["out_msgs"] == back["in_msgs"]], [set(), True])
        equal(near.get("/healthz?leaf-remotes-connected=true")[0], 200)
        line.cut()
        near.wait_log("Leafnode connection closed")
        status, _, body = near.get("/healthz?leaf-remotes-connected=true")
        equal((status, near.get("/healthz")[0]), (503, 200))
        equal('leafnode remote for account \\"$G\\"' in body, True)


def test_a_loop():
    """A spoke of two servers, of which one is a spoke of the other."""
    with alone() as (far, line):
        second = HUB.replace("server_name: hub", "server_name: second").replace(
            "no_advertise: true",
            f'no_advertise: true, remotes [ {{ url: "nats://app:app@127.0.0.1:{line.port}", account: APP }} ]',
        )
        with ServerProcess(genuine_server(), config=second) as other:
            far.wait_log("Leafnode connection created")
            config = spoke_config(line.port).replace(
                "remotes [", f'remotes [ {{ url: "nats://app:app@127.0.0.1:{leaf_port(other)}" }}, '
            )
            with ServerProcess(PIPIT, config=config.replace("server_name: spoke", "server_name: third")) as near:
                near.wait_log("Loop detected for leafnode account")


def asked(client, subject, body=b""):
    return json.loads(client.request(subject, body).data)


def test_jetstream_of_both_sides():
    """Each side's API stays its own, and the other one's can be reached by its domain."""
    hub = HUB.replace("APP {", "APP { jetstream: enabled,") + JETSTREAM.replace("DOMAIN", "hub")
    with alone(hub) as (far, line):
        config = spoke_config(line.port) + JETSTREAM.replace("DOMAIN", "edge")
        with ServerProcess(PIPIT, config=config) as near:
            await_links(near)
            here, there = NatsClient(near.port()), NatsClient(far.port())
            meet(here, there)
            meet(there, here)
            for client, name in ((here, "near"), (there, "far")):
                stream = json.dumps({"name": name, "subjects": [f"{name}.*"]}).encode()
                equal(asked(client, f"$JS.API.STREAM.CREATE.{name}", stream).get("error"), None)
            meet(here, there)
            meet(there, here)
            for client, own, other, domain in ((here, "near", "far", "hub"), (there, "far", "near", "edge")):
                equal(asked(client, "$JS.API.STREAM.NAMES")["streams"], [own])
                equal(asked(client, f"$JS.{domain}.API.STREAM.NAMES")["streams"], [other])
                # An ordinary publish to a stream of the other side, and a consumer of it.
                equal(asked(client, f"{other}.a", b"one")["seq"], 1)
                api = f"$JS.{domain}.API.CONSUMER"
                consumer = json.dumps({"stream_name": other, "config": {"durable_name": "c", "ack_policy": "explicit"}})
                equal(asked(client, f"{api}.DURABLE.CREATE.{other}.c", consumer.encode())["name"], "c")
                inbox = client.new_inbox()
                client.publish(f"{api}.MSG.NEXT.{other}.c", b"", reply=inbox)
                message = client.next()
                equal((message.subject, message.data), (f"{other}.a".encode(), b"one"))
                equal(message.reply.startswith(b"$JS.ACK.") and b"@" not in message.reply, True)
                client.request(message.reply, b"+ACK")
                equal(asked(client, f"{api}.INFO.{other}.c")["ack_floor"]["stream_seq"], 1)


if __name__ == "__main__":
    tap(cases(globals()), at_once=4)
