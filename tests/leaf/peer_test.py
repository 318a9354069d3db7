#!/usr/bin/env python3
"""Proves what Pipit as a hub says to leaf nodes that are not as they should be, or that come twice. The leaf nodes are
sockets of this test.

    peer_test.py PIPIT [CASE]
"""

import contextlib
import json
import signal

from tests.leaf.joined import ACCOUNTS, PIPIT, cases, leaf_port, pipit_hub
from tests.support.nats_client import NatsClient
from tests.support.server_process import Client, ServerProcess, equal, keep_usual_limits, tap

keep_usual_limits()
WORLD = {}
USERS = """
listen: "127.0.0.1:-1", server_name: limits, max_payload: 1000
leafnodes {
  listen: "127.0.0.1:-1", min_version: "2.9.0"
  authorization { timeout: "60s", users: [
    { user: one, password: one, account: ONE }
    { user: other, password: other, account: OTHER } ] }
}
accounts {
  ONE { limits { max_leafnodes: 1 }, users: [ { user: client, password: client } ] }
  OTHER { users: [ { user: stranger, password: stranger } ] }
  EDGE { users: [ { user: edge, password: edge } ] }
}
"""


class Peer(Client):
    """A leaf node in lines. `answers`: it has the lines that the hub sends first."""

    def __init__(self, port, name="peer", **connect):
        super().__init__(port)
        if connect.pop("silent", False):
            return
        said = {"name": name, "cluster": name, "headers": True, "version": "2.12.0", "user": "app", "pass": "app"}
        self.send("CONNECT " + json.dumps({**said, **connect}))

    def joined(self):
        """Waits for the second INFO, and for the subjects that the hub announces."""
        line = self.expect("INFO ")
        self.second = json.loads(line[5:])
        self.told = self.flush()
        return self

    def message(self):
        """The line of the next message."""
        while (line := self.expect("")).startswith("LS"):
            pass
        return line

    def announced(self, start):
        """The next subject that begins so. The interest of other clients comes and goes at any time."""
        while not (line := self.expect("LS")).startswith("LS+ " + start):
            pass
        return line[4:]

    def ends(self):
        """The rest of what the hub says before it closes the connection."""
        lines = []
        while (line := self.line()) is not None:
            lines.append(line)
        return lines


def peer(name="peer", server="hub", **connect):
    return contextlib.closing(Peer(leaf_port(WORLD[server]), name, **connect))


def test_first_words():
    """What comes before CONNECT ends the connection."""
    for line in ("PING", "LS+ a", 'INFO {"server_id":"x"}', "\x16\x03\x01\x02"):
        with peer(silent=True) as one:
            one.send(line)
            equal(one.ends(), ["-ERR 'Authorization Violation'"])


def test_nothing_in_time():
    impatient = ', authorization { timeout: "500ms" }'
    with pipit_hub(impatient) as hub, contextlib.closing(Peer(leaf_port(hub), silent=True)) as one:
        equal(one.ends(), ["-ERR 'Authentication Timeout'"])


def test_wrong_port():
    with peer(lang="go") as one:
        equal(one.ends(), ["-ERR 'attempted to connect to leaf node port'"])


def test_info():
    with peer() as one:
        first = one.info
        one.joined()
        equal([first[key] for key in ("server_name", "headers", "info_on_connect")], ["hub", True, True])
        equal(len(first["nonce"]) > 10 and first["client_id"] > 0, True)
        equal([one.second[key] for key in ("connect_info", "remote_account")], [True, "APP"])
        equal(next(line for line in one.told if line.startswith("LS+ $LDS."))[:9], "LS+ $LDS.")
        equal("LS+ $SYS.REQ.USER.INFO" in one.told, True)


def test_users_of_leaf_nodes():
    """With users of its own, the port takes nobody else, and each has the account that is written there."""
    for user, account in (("other", "OTHER"), ("edge", None), ("stranger", None)):
        with peer(server="limits", **{"user": user, "pass": user}) as one:
            if account:
                equal(one.joined().second["remote_account"], account)
            else:
                equal(one.ends(), ["-ERR 'Authorization Violation'"])


def test_interest_is_not_counted():
    with peer() as one, NatsClient(WORLD["hub"].port()) as client:
        one.joined()
        one.send("LS- never\r\nLS+ twice\r\nLS+ twice\r\nLS- twice")
        one.flush()
        equal(client.request("twice").status, b"503")


def test_messages():
    with peer() as one, NatsClient(WORLD["hub"].port()) as client:
        one.joined()
        one.send("LS+ one.*\r\nLS+ one.> workers 2\r\nLS+ one.a others 1")
        one.flush()
        client.publish("one.a", b"ab", b"NATS/1.0\r\na: 1\r\n\r\n", b"back")
        line = one.message().split()
        equal((line[:4], sorted(line[4:6]), line[6:]), (["HMSG", "one.a", "+", "back"], ["others", "workers"], ["18", "20"]))
        equal(one.payload(20)[-2:], b"ab")
        client.subscribe("two.*")
        client.send(b"SUB two.* workers 3\r\n")
        client.flush()
        # Without its name a group gets nothing.
        one.send("LMSG two.a 1\r\na\r\nLMSG two.b | nobody workers 1\r\nb\r\nLMSG two.c + re nobody 1\r\nc")
        told = sorted((m.data, m.reply) for m in (client.next() for _ in range(4)))
        equal(told, [(b"a", b""), (b"b", b""), (b"b", b""), (b"c", b"re")])


def test_rights():
    """Of a user who may send to up.> and receive from down.>."""
    login = {"user": "edge", "pass": "edge"}
    with peer(**login) as one:
        one.joined()
        equal(one.second["import"], {"allow": ["down.>"]})
        equal(one.second["export"], {"allow": ["up.>"], "deny": ["up.secret"]})
        one.send("LS+ >")
        one.flush()
        with NatsClient(WORLD["hub"].port()) as client:
            client.subscribe("up.>")
            client.flush()
            client.publish("other", b"1")
            client.publish("down.a", b"2")
            equal(one.message(), "LMSG down.a 1")
            one.payload(1)
            one.send("LMSG up.a 1\r\na")
            equal(client.next().subject, b"up.a")
            one.send("LMSG up.secret 1\r\na")
            equal(one.ends()[-1:], ["""-ERR 'Permissions Violation for Publish to "up.secret"'"""])
    with peer(**login) as one:
        one.joined()
        one.send("LS+ other")
        equal([line for line in one.flush() if not line.startswith("LS")], [])


def test_subjects_of_mqtt_sessions():
    """A nats-server with MQTT clients announces and sends them, as nothing tells it that they are not wanted."""
    with peer("gateway") as one, NatsClient(WORLD["hub"].port()) as client:
        one.joined()
        client.subscribe("*.sess.x")
        client.flush()
        one.send("LS+ $MQTT.sub.abc\r\nLMSG $MQTT.sess.x 0\r\n\r\nLMSG other.sess.x 0\r\n")
        equal(client.next().subject, b"other.sess.x")


def test_a_message_that_is_only_traced():
    with peer("tracer") as one, NatsClient(WORLD["hub"].port()) as client:
        equal(one.joined().info["proto"] < 3, True)
        client.subscribe("traced.*")
        client.flush()
        for only in ("true", "false"):
            block = f"NATS/1.0\r\nNats-Trace-Dest: trace\r\nNats-Trace-Only: {only}\r\n\r\n"
            one.send(f"HMSG traced.{only} {len(block)} {len(block)}\r\n{block}")
        equal(client.next().subject, b"traced.false")


def test_a_second_connection():
    """The older one of two connections of the same server ends, and the newer one serves."""
    told = {"remote_account": "A", "server_id": "N1"}
    with peer("twin", **told) as old, peer("elsewhere", **told) as other:
        old.joined()
        other.joined()
        with peer("twin", **told) as new:
            new.joined()
            equal(old.ends()[-1], "-ERR 'Duplicate Remote LeafNode Connection'")
            new.flush()
            other.flush()


def test_two_servers_of_one_name():
    """Each replaces the other, and the log names both."""
    with peer("same", remote_account="A", server_id="N1") as one:
        one.joined()
        with peer("same", remote_account="A", server_id="N2") as two:
            two.joined()
            equal(one.ends()[-1], "-ERR 'Duplicate Remote LeafNode Connection'")
            WORLD["hub"].wait_log('two leaf nodes are called "same": N2 replaces N1')
            with peer("same", remote_account="A", server_id="N1") as again:
                again.joined()
                equal(two.ends()[-1], "-ERR 'Duplicate Remote LeafNode Connection'")


def test_one_cluster():
    """Servers of one cluster do not hear of each other by the hub, as they do so without it."""
    with peer("one", cluster="c") as one, peer("two", cluster="c") as two, peer("else") as other:
        for each in (one, two, other):
            each.joined()
            each.send("LS+ shared")
            each.flush()
        one.send("LS+ only.one")
        one.flush()
        equal(other.announced("only"), "only.one")
        one.send("LMSG shared 1\r\n1")
        equal(other.message(), "LMSG shared 1")
        other.payload(1)
        equal([line for line in two.flush() if "only" in line or "LMSG" in line], [])


def test_subjects_that_the_leaf_node_denies():
    """They may name the hash of an account. Invalid ones deny nothing."""
    denied = ["", "a..b", "hash.{{account-hash()}}"]
    with peer("denies", deny_pub=denied, remote_account="$G") as one, NatsClient(WORLD["hub"].port()) as client:
        one.joined().send("LS+ hash.*")
        one.flush()
        client.publish("hash.szMpdrwD")
        client.publish("hash.other")
        equal(one.message(), "LMSG hash.other 0")


def test_isolation():
    with peer("alone", isolate=True) as alone, peer("else") as other, NatsClient(WORLD["hub"].port()) as client:
        alone.joined()
        other.joined()
        other.send("LS+ of.other")
        other.flush()
        client.subscribe("of.hub")
        client.flush()
        alone.send("LS+ of.alone")
        equal([line for line in alone.flush() if " of." in line], ["LS+ of.hub"])
        equal(other.announced("of."), "of.hub")
        equal(other.announced("of."), "of.alone")


def test_too_large():
    with peer(server="limits", **{"user": "other", "pass": "other"}) as one:
        one.joined()
        one.send("LMSG a 2000\r\n" + "a" * 100)
        equal(one.ends(), ["-ERR 'Maximum Payload Violation'"])


def test_too_large_for_the_account():
    accounts = ACCOUNTS.replace("APP {", "APP { limits { max_payload: 100 },")
    with pipit_hub(accounts=accounts) as hub, contextlib.closing(Peer(leaf_port(hub))) as one:
        equal(one.joined().second["max_payload"], 100)
        one.send("LMSG a 100\r\n" + "a" * 100)
        one.flush()
        one.send("LMSG a 101")
        equal(one.ends(), ["-ERR 'Maximum Payload Violation'"])


def test_a_consumers_message_for_another_leaf_node():
    """It goes on under the subject to which the consumer delivers. So leaf nodes can copy each other's streams."""
    with peer("origin") as origin, peer("copy") as copy:
        origin.joined()
        copy.joined().send("LS+ deliver.*")
        copy.flush()
        line = "LMSG deliver.here $JS.ACK.S.c.1.1.1.1.0@stored.as 1"
        origin.send(line + "\r\n1")
        equal(copy.message(), line)


def test_imports_between_two_accounts_of_one_leaf_node():
    accounts = ACCOUNTS.replace("APP {", "APP { exports: [ { stream: news }, { service: help } ],").replace(
        "OTHER {",
        "OTHER { imports: [ { stream: { account: APP, subject: news } }, { service: { account: APP, subject: help } } ],",
    )
    second = {"user": "other", "pass": "other", "remote_account": "SECOND"}
    with (
        pipit_hub(accounts=accounts) as hub,
        contextlib.closing(Peer(leaf_port(hub), cluster="edge")) as app,
        contextlib.closing(Peer(leaf_port(hub), cluster="edge", **second)) as other,
    ):
        app.joined().send("LS+ help")
        other.joined().send("LS+ news\r\nLS+ answer")
        app.flush()
        other.flush()
        app.send("LMSG news 1\r\n1")
        equal([other.message(), other.payload(1)], ["LMSG news 1", b"1"])
        other.send("LMSG help answer 0\r\n")
        _, subject, reply, _, size = app.message().split()
        app.payload(int(size))
        app.send(f"LMSG {reply} 1\r\n2")
        equal([subject, other.message(), other.payload(1)], ["help", "LMSG answer 1", b"2"])


def test_a_reload_closes_only_links_whose_login_has_changed():
    users = {name: f", {{ user: {name}, password: {name} }}" for name in ("same", "password", "rights", "gone", "moved")}
    with pipit_hub(users="".join(users.values())) as hub, contextlib.ExitStack() as stack:
        links = {
            name: stack.enter_context(contextlib.closing(Peer(leaf_port(hub), name, **{"user": name, "pass": name}))).joined()
            for name in users
        }
        config = hub.config.read_text().replace(users["gone"], "").replace(users["moved"], "")
        config = config.replace("password: other }", "password: other }" + users["moved"])
        config = config.replace("password: password", "password: new")
        hub.config.write_text(config.replace("password: rights", 'password: rights, permissions: { publish: "up.>" }'))
        hub.send(signal.SIGHUP)
        same = links.pop("same")
        for link in links.values():
            link.ends()
        hub.wait_log("Reloaded server configuration")
        same.send("LS+ still.here")
        same.flush()
        with NatsClient(hub.port()) as client:
            client.publish("still.here")
            equal(same.message(), "LMSG still.here 0")


def test_max_subscriptions():
    """Subjects beyond the limit are refused, and the link stays. A reload that lowers the limit closes it."""
    of_account = ACCOUNTS.replace("APP {", "APP { limits { max_subscriptions: 2 },")
    for settings in ({"accounts": of_account}, {"config": "max_subscriptions: 2\n"}):
        with pipit_hub(**settings) as hub, contextlib.closing(Peer(leaf_port(hub))) as one:
            one.joined().send("LS+ a\r\nLS+ b workers 1\r\nLS+ b workers 2\r\nLS+ c\r\nLS- a\r\nLS+ d")
            equal([line for line in one.flush() if line.startswith("-ERR")], ["-ERR 'maximum subscriptions exceeded'"])
            equal(sorted(hub.json("/leafz?subs=1")["leafs"][0]["subscriptions_list"]), ["b", "d"])
            if "accounts" in settings:
                hub.config.write_text(hub.config.read_text().replace("max_subscriptions: 2", "max_subscriptions: 1"))
                hub.send(signal.SIGHUP)
                equal(one.ends()[-1], "-ERR 'maximum subscriptions exceeded'")


def test_varz():
    hub = WORLD["hub"]
    equal(hub.json("/varz")["leaf"], {"host": "127.0.0.1", "port": leaf_port(hub), "auth_timeout": 2, "tls_timeout": 2})


def test_connections_of_an_account_without_clients():
    accounts = ACCOUNTS.replace("accounts {", "system_account: SYS\naccounts { SYS { users: [ { user: sys, password: sys } ] }")
    with pipit_hub(accounts=accounts) as hub, NatsClient(hub.port(), user="sys", **{"pass": "sys"}) as operator:

        def await_leaf_nodes(count):
            while (told := json.loads(operator.next().data))["leafnodes"] != count:
                pass
            equal([told["conns"], told["total_conns"]], [0, count])

        operator.subscribe("$SYS.ACCOUNT.OTHER.SERVER.CONNS")
        operator.flush()
        with contextlib.closing(Peer(leaf_port(hub), **{"user": "other", "pass": "other"})):
            await_leaf_nodes(1)
        await_leaf_nodes(0)


def test_old_version():
    with peer(server="limits", version="2.8.4", **{"user": "other", "pass": "other"}) as one:
        one.expect("INFO ")
        equal(one.ends(), ["""-ERR 'connection rejected since minimum version required is "2.9.0"'"""])


def test_as_many_as_the_account_may_have():
    login = {"user": "one", "pass": "one"}
    with peer("first", server="limits", **login) as first:
        first.joined()
        with peer("second", server="limits", **login) as second:
            equal(second.ends(), ["-ERR 'maximum account active connections exceeded'"])
        first.flush()


def test_no_answer_to_pings():
    """With the default interval so many PINGs would need longer than a test waits."""
    with pipit_hub(', ping_interval: "100ms", ping_max: 10') as hub, contextlib.closing(Peer(leaf_port(hub))) as one:
        hub.wait_log("Stale Connection")
        equal(one.ends()[-1], "-ERR 'Stale Connection'")


def test_a_loop():
    with peer("around") as one:
        own = next(line for line in one.joined().told if line.startswith("LS+ $LDS."))
        one.send(own)
        equal(one.ends()[-1].startswith("""-ERR 'Loop detected for leafnode account="APP"."""), True)


def test_half_a_message():
    """The hub waits for the rest, and the others do not."""
    with peer("half") as one, peer("else") as other:
        one.joined()
        other.joined()
        one.send("LMSG a 100\r\nabc")
        other.flush()


def test_many_busy_links():
    """Their messages wait for more, and still come whole and in order, before a request that follows them."""
    count, rounds = 30, 40
    with contextlib.ExitStack() as stack:
        hub = stack.enter_context(pipit_hub(', ping_interval: "10m"'))
        peers = [stack.enter_context(contextlib.closing(Peer(leaf_port(hub), f"busy{n}"))) for n in range(count)]
        for number, each in enumerate(peers):
            each.joined().send(f"LS+ busy.{number}")
            each.flush()
        client = stack.enter_context(NatsClient(hub.port()))
        for last_reply in ("", "answer"):
            replies = [""] * (rounds - 1) + [last_reply]
            for turn, reply in enumerate(replies):
                client.send(b"".join(client.frame(f"busy.{n}", b"%03d" % turn, reply=reply) for n in range(count)))
                client.flush()
            for number, each in enumerate(peers):
                for turn, reply in enumerate(replies):
                    equal([each.message().split(), each.payload(3)], [f"LMSG busy.{number} {reply} 3".split(), b"%03d" % turn])


def main():
    rights = 'permissions: { publish: { allow: "up.>", deny: "up.secret" }, subscribe: "down.>" }'
    with contextlib.ExitStack() as stack:
        WORLD["hub"] = stack.enter_context(pipit_hub(users=f", {{ user: edge, password: edge, {rights} }}"))
        WORLD["limits"] = stack.enter_context(ServerProcess(PIPIT, config=USERS))
        tap(cases(globals()))


if __name__ == "__main__":
    main()
