#!/usr/bin/env python3
"""Proves which messages and subscriptions the rules of a link let pass, between Pipits and with a genuine nats-server,
and what monitoring says about links.

    rules_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import hashlib
import json
import signal
import string

from tests.leaf.joined import (
    ACCOUNTS,
    GENUINE_SPOKE,
    JOINED,
    PIPIT,
    PIPIT_HUB,
    await_links,
    cases,
    genuine_spoke,
    leaf_port,
    meet,
    pipit_hub,
)
from tests.support.nats_client import NatsClient
from tests.support.server_process import (
    ServerProcess,
    beside_genuine,
    equal,
    tap,
    wait_until,
)

SYSTEM = "accounts { $SYS { users: [ { user: sys, password: sys } ] } }\n"
EDGE = GENUINE_SPOKE.replace("app:app@", "edge:edge@")
# Subscriptions behind the leaf node, and what each gets of `jobs.pay` and `jobs.log`.
BOTH, LOG = ["jobs.pay", "jobs.log"], ["jobs.log"]
SCENES = [
    ('deny: ["jobs.pay workers"]', {"jobs.* workers": LOG, "jobs.pay workers": [], "jobs.* auditors": BOTH, "jobs.*": BOTH}),
    ('deny: ["*.pay v1.*"]', {"jobs.> v1.a": LOG, "jobs.> v2.a": BOTH}),
    ('allow: ["jobs.* auditors", "meet.>"]', {"jobs.* workers": [], "jobs.> auditors": BOTH}),
    ('allow: ["jobs.* auditors", "jobs.log", "meet.>"]', {"jobs.*": LOG, "jobs.pay workers": []}),
]


def hub_with(rule="", binary=PIPIT):
    config = PIPIT_HUB.replace("MORE", "").replace(" reactors: 3,", " reactors: 3," * (binary == PIPIT))
    user = f", {{ user: edge, password: edge, permissions {{ subscribe {{ {rule} }} }} }}" if rule else ""
    return ServerProcess(binary, config=config + ACCOUNTS.replace("USERS", user))


def passing(source, target, subscriptions, subjects):
    """For each subscription at `target`, those of `subjects` that it gets from `source`."""
    with NatsClient(source.ready().port()) as speaker:
        listeners = {each: NatsClient(target.ready().port()) for each in subscriptions}
        for each, listener in listeners.items():
            listener.subscribe(each)
            meet(listener, speaker)
        for subject in subjects:
            speaker.publish(subject)
        got = {}
        for each, listener in listeners.items():
            meet(listener, speaker)
            got[each] = [m.subject.decode() for m in listener.kept if m.subject.decode() in subjects]
            listener.close()
        return got


def test_queue_groups():
    for rule, expected in SCENES:
        for binary in beside_genuine(PIPIT, 9):
            with hub_with(rule) as hub, genuine_spoke(leaf_port(hub), "edge", binary=binary, config=EDGE) as edge:
                await_links(hub)
                equal(passing(hub, edge, expected, BOTH), expected)


def test_queue_groups_with_exchanged_roles_and_a_genuine_hub():
    rule, expected = SCENES[0]
    for binary in beside_genuine(PIPIT, 15):
        role = ", hub: true" if binary == PIPIT else ""
        with hub_with(rule, binary) as hub, genuine_spoke(leaf_port(hub), "edge", role, PIPIT, EDGE) as edge:
            await_links(edge)
            equal(passing(hub, edge, expected, BOTH), expected)


def test_a_reload_denies_a_group():
    """Its members behind another leaf node then get all jobs."""
    with (
        hub_with('deny: ["jobs.pay others"]') as hub,
        genuine_spoke(leaf_port(hub), "edge", binary=PIPIT, config=EDGE) as edge,
        genuine_spoke(leaf_port(hub), "office", binary=PIPIT) as office,
    ):
        await_links(hub, 2)
        here, denied, allowed = (NatsClient(each.ready().port()) for each in (hub, edge, office))
        for worker in (denied, allowed):
            worker.subscribe("jobs.* workers")
        hub.config.write_text(hub.config.read_text().replace("others", "workers"))
        hub.send(signal.SIGHUP)
        hub.wait_log(JOINED, 3)
        for worker in (denied, allowed):
            meet(worker, here)
        for _ in range(20):
            here.publish("jobs.pay")
        for worker in (denied, allowed):
            meet(worker, here)
        equal([sum(m.subject == b"jobs.pay" for m in worker.kept) for worker in (denied, allowed)], [0, 20])


def account_hash(name):
    digits = string.digits + string.ascii_uppercase + string.ascii_lowercase
    return "".join(digits[byte % 62] for byte in hashlib.sha256(name.encode()).digest()[:8])


def test_hashes_of_accounts_in_denied_subjects():
    denied = "".join(f', deny_{way}s: ["{way}.{{{{account-hash()}}}}", "{way}.{{{{account-hash-leaf-remote()}}}}"]'
                     for way in ("import", "export"))
    for binary in beside_genuine(PIPIT, 15):
        with pipit_hub() as hub, genuine_spoke(leaf_port(hub), "edge", denied, binary) as edge:
            await_links(hub)
            for way, source, target in (("import", hub, edge), ("export", edge, hub)):
                subjects = [f"{way}.{account_hash(name)}" for name in ("$G", "APP", "OTHER")]
                equal(passing(source, target, [f"{way}.*"], subjects), {f"{way}.*": subjects[2:]})
    with genuine_spoke(1, "edge", ', deny_exports: "a.{{account-hash-import()}}"', PIPIT) as edge:
        edge.wait_log("function is not available")
        equal(edge.end()[0], 1)


def test_permissions_hold_for_the_imported_name():
    """The leaf node's account imports `data.*` as `jobs.*`."""
    accounts = """
    accounts {
      SOURCE { users: [ { user: source, password: source } ], exports: [ { stream: "data.*" }, { stream: "meet.*" } ] }
      LINKED { imports: [ { stream: { account: SOURCE, subject: "data.*" }, to: "jobs.*" },
                          { stream: { account: SOURCE, subject: "meet.*" } } ] }
    }
    no_auth_user: source
    """
    user = ', { user: edge, password: edge, permissions { publish: ["jobs.log", "data.pay", "meet.*"] } }'
    with pipit_hub(users=user) as hub, genuine_spoke(leaf_port(hub), "edge", ", account: LINKED", PIPIT, EDGE + accounts) as edge:
        await_links(edge)
        with NatsClient(edge.port()) as speaker, NatsClient(hub.port()) as listener:
            listener.subscribe("jobs.*")
            meet(listener, speaker)
            for subject in ("data.pay", "data.log"):
                speaker.publish(subject)
            meet(listener, speaker)
            equal([m.subject for m in listener.kept if m.subject.startswith(b"jobs.")], [b"jobs.log"])


def test_isolation_keeps_leaf_nodes_from_the_own_hub():
    between = GENUINE_SPOKE.replace("leafnodes {", 'leafnodes { listen: "127.0.0.1:-1", isolate_leafnode_interest: true,')
    for binary in beside_genuine(PIPIT, 15):
        with (
            pipit_hub() as hub,
            genuine_spoke(leaf_port(hub), "middle", binary=binary, config=between) as middle,
            genuine_spoke(leaf_port(middle), "edge", binary=PIPIT, config=GENUINE_SPOKE.replace("app:app@", "")) as edge,
        ):
            await_links(hub)
            await_links(edge)
            top, centre, bottom = (NatsClient(each.ready().port()) for each in (hub, middle, edge))
            bottom.subscribe("of.edge")
            meet(bottom, centre)
            meet(centre, top)
            equal(top.request("of.edge").status, b"503")
            equal([each.get("is_isolated") for each in middle.json("/leafz")["leafs"]], [True, True])
            equal(hub.json("/leafz")["leafs"][0].get("is_isolated"), None)


def test_schemes():
    schemes = ("tcp", "leafnode", "nats-leafnode", "route", "nats-route")
    with pipit_hub() as hub:
        remotes = ", ".join(f'{{ url: "{each}://app:app@127.0.0.1:{leaf_port(hub)}", account: A{number} }}'
                            for number, each in enumerate(schemes))
        accounts = ", ".join(f"A{number} {{}}" for number in range(len(schemes)))
        with ServerProcess(PIPIT, config=f"listen: 127.0.0.1:-1\naccounts {{ {accounts} }}\nleafnodes {{ remotes [ {remotes} ] }}"):
            hub.wait_log(JOINED, len(schemes))
    with genuine_spoke(1, "edge", binary=PIPIT, config=GENUINE_SPOKE.replace("nats://", "tsl://")) as edge:
        edge.wait_log("could not parse a url")
        equal(edge.end()[0], 1)


def test_requests_of_the_system_account():
    for binary in beside_genuine(PIPIT, 15):
        with pipit_hub() as hub, genuine_spoke(leaf_port(hub), "edge", binary=binary, config=GENUINE_SPOKE + SYSTEM) as edge:
            await_links(hub)
            operator = NatsClient(edge.ready().port(), user="sys", **{"pass": "sys"})

            def ask(what, operator=operator, **options):
                return json.loads(operator.request("$SYS.REQ.SERVER.PING." + what, json.dumps(options)).data)["data"]

            wait_until(lambda: any(each.get("subscriptions_list") for each in ask("LEAFZ", subscriptions=True)["leafs"]))
            equal([ask("LEAFZ", account=name)["leafnodes"] for name in ("$G", "$SYS")], [1, 0])
            equal(ask("HEALTHZ", **{"leaf-remotes-connected": True})["status"], "ok")
            hub.stop()
            wait_until(lambda: ask("HEALTHZ", **{"leaf-remotes-connected": True})["status"] == "unavailable")
            equal(ask("HEALTHZ")["status"], "ok")


def test_a_refused_leaf_node_is_a_closed_connection():
    with pipit_hub() as hub, genuine_spoke(leaf_port(hub), "edge", binary=PIPIT, config=EDGE):
        wait_until(lambda: hub.json("/connz?state=closed")["connections"])
        closed = hub.json("/connz?state=closed")["connections"][0]
        equal([closed[key] for key in ("kind", "name", "reason")], ["Leafnode", "edge", "Authentication Failure"])


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
