#!/usr/bin/env python3
"""Proves that a start and a reload create and update the streams and buckets of the configuration; a reload all or none.

    configured_streams_test.py PIPIT
"""
import json
import re
import signal
import sys

from tests.support.jetstream_client import ask_api, await_stream
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

PIPIT = sys.argv[1]
SECOND = 1_000_000_000


def config(*streams, buckets=""):
    """The first stream is in line 3, the second in line 4."""
    lines = "\n".join(streams)
    return f"""listen: "127.0.0.1:-1"
jetstream {{ store_dir: "@DIR@/store", max_file_store: 1GB, streams: [
{lines}
], buckets: [{buckets}] }}"""


def rewrite(server, text):
    server.config.write_text(text.replace("@DIR@", str(server.folder)))


def reload(server, text):
    """Returns the line of the log with the outcome."""
    server.reloads = getattr(server, "reloads", 0) + 1
    rewrite(server, text)
    server.send(signal.SIGHUP)
    return server.wait_log(r"(Reloaded|Failed to reload) server configuration.*\n", server.reloads)[0]


def test_start():
    text = config('{ name: COPY, mirror { name: CHAT } }',
                  '{ name: CHAT, subjects: "chat.>", max_age: 24h, max_bytes: 2MB, max_msg_size: "4K", allow_direct: true,',
                  '  consumer_limits { inactive_threshold: "5m" }, metadata { ttl: "long" } }',
                  buckets='{ bucket: settings, history: 5, ttl: "1m", max_bytes: 1MB, storage: memory }')
    with ServerProcess(PIPIT, config=text) as server:
        with NatsClient(server.ready().port()) as client:
            equal(json.loads(client.request("chat.lobby", "hello").data), {"stream": "CHAT", "seq": 1})
            chat = ask_api(client, "STREAM.INFO.CHAT")["config"]
            equal((chat["max_age"], chat["max_bytes"], chat["max_msg_size"], chat["metadata"]["ttl"]),
                  (86400 * SECOND, 2 << 20, 4096, "long"))
            equal(chat["consumer_limits"], {"inactive_threshold": 300 * SECOND})
            # What an official client sends for the same bucket finds it unchanged.
            same = {"name": "KV_settings", "subjects": ["$KV.settings.>"], "max_msgs_per_subject": 5, "max_age": 60 * SECOND,
                    "duplicate_window": 60 * SECOND, "max_bytes": 1 << 20, "storage": "memory", "discard": "new",
                    "allow_rollup_hdrs": True, "deny_delete": True, "allow_direct": True}
            equal(ask_api(client, "STREAM.CREATE.KV_settings", same).get("error"), None)
            await_stream(client, "COPY", messages=1)
        server.stop()
        server.launch()
        with NatsClient(server.ready().port()) as client:
            equal(ask_api(client, "STREAM.INFO.CHAT")["state"]["messages"], 1)
        equal(re.findall(r'Stream "(\w+)" of account "\$G" was (\w+)', server.stop()[1]), [("KV_settings", "created")])


def test_reload():
    first = "{ name: A, subjects: [a, b] }"
    with ServerProcess(PIPIT, config=config(first, "{ name: OLD }")) as server, NatsClient(server.ready().port()) as client:
        for _ in range(10):
            client.request("a")
        ask_api(client, "CONSUMER.DURABLE.CREATE.A.reader",
            {"stream_name": "A", "config": {"durable_name": "reader", "ack_policy": "explicit", "max_ack_pending": 50}})
        ask_api(client, "STREAM.CREATE.OWN", {"name": "OWN", "subjects": ["own"]})
        for second, cause in {
            "{ name: A, subjects: [a, b], storage: memory }": "can not change storage type",
            "{ name: A, subjects: [a, b], consumer_limits { max_ack_pending: 5 } }": "violates consumers: reader",
            "{ name: B, subjects: [own] }": "overlap",
        }.items():
            outcome = reload(server, config("{ name: NEW }", second) + "\nmax_payload: 1000")
            check(re.search(rf"server.conf:4:\d+: stream .*{cause}.*Nothing was changed", outcome), outcome)
            equal(ask_api(client, "STREAM.NAMES")["streams"], ["A", "OLD", "OWN"])
            client.publish("large", "x" * 2000)
            client.flush()
        # B takes a subject that A gives up further down.
        outcome = reload(server, config("{ name: B, subjects: [b] }", "{ name: A, subjects: [a], max_msgs: 3 }"))
        check(outcome.startswith("Reloaded"), outcome)
        equal(ask_api(client, "STREAM.NAMES")["streams"], ["A", "B", "OLD", "OWN"])
        server.wait_log('Stream "A" .* delete 7 messages')
        for _ in range(2):
            client.request("b")
        reload(server, config('{ name: B, subjects: [b], max_msgs_per_subject: 1 }'))
        server.wait_log('Stream "B" .* delete 1 messages')
        # A duplicate is stored again once the window has passed, so the first three are older than 100 ms then.
        reload(server, config('{ name: C, duplicate_window: "100ms" }'))
        for name in (b"1", b"2", b"3"):
            client.request("C", headers=header_block([(b"Nats-Msg-Id", name)]))
        again = header_block([(b"Nats-Msg-Id", b"3")])
        wait_until(lambda: "duplicate" not in json.loads(client.request("C", headers=again).data))
        reload(server, config('{ name: C, max_age: "100ms" }'))
        server.wait_log('Stream "C" .* delete [34] messages')


def test_conflicts_at_the_start():
    def start(*streams):
        server.stop()
        rewrite(server, config(*streams) + monitor)
        server.launch()

    def unapplied():
        return sorted(reason["stream"] for reason in server.json("/overviewz")["reasons"]
                      if reason["kind"] == "declared_stream" and reason["level"] == "attention")

    monitor = '\nhttp: "127.0.0.1:-1"'
    with ServerProcess(PIPIT, config=config("{ name: A }") + monitor) as server:
        with NatsClient(server.ready().port()) as client:
            ask_api(client, "STREAM.CREATE.OWN", {"name": "OWN", "subjects": ["own"], "max_bytes": 600 << 20})
            client.request("A")
        changed = '{ name: A, retention: workqueue, duplicate_window: "2m" }'
        others = ("{ name: B, subjects: [own] }", "{ name: C, max_bytes: 600MB }")
        start(changed, *others, "{ name: NEW }")
        with NatsClient(server.ready().port()) as client:
            for line, cause in enumerate(('"A": .*workqueue', '"B": .*overlap', '"C": .*insufficient storage'), 3):
                server.wait_log(rf"\[ERR\] .*server.conf:{line}:\d+: stream {cause}.* not applied")
            equal(ask_api(client, "STREAM.NAMES")["streams"], ["A", "NEW", "OWN"])
            kept = ask_api(client, "STREAM.INFO.A")
            equal((kept["config"]["retention"], kept["state"]["messages"]), ("limits", 1))
            wait_until(lambda: unapplied() == ["A", "B", "C"])
            equal(server.get("/healthz")[0], 200)
            # Conflicts that are known do not fail a reload. Those that it brings do, and so does what -t finds.
            known = "{ name: LATER }", changed, *others
            for text in (config(*known, "{ name: D, subjects: [own] }"),
                         config(*known, "{ name: NEW, storage: memory }"),
                         config(*known).replace("workqueue", "workqueue, max_msgs: 5"),
                         config(*known).replace("1GB", '1GB, limits { duplicate_window: "1m" }')):
                check("Nothing was changed" in reload(server, text + monitor), text)
            equal(ask_api(client, "STREAM.NAMES")["streams"], ["A", "NEW", "OWN"])
            check(reload(server, config(*known) + monitor).startswith("Reloaded"))
            equal(ask_api(client, "STREAM.NAMES")["streams"], ["A", "LATER", "NEW", "OWN"])
            wait_until(lambda: unapplied() == ["A", "B", "C"])
            ask_api(client, "STREAM.DELETE.OWN")
            check(reload(server, config(*known) + monitor).startswith("Reloaded"))
            wait_until(lambda: unapplied() == ["A"])
            check(reload(server, config(*others) + monitor).startswith("Reloaded"))
            wait_until(lambda: unapplied() == [])
        start("{ name: NEWER }", changed, "{ name: D, subject: d }")
        code, log = server.end()
        check(code != 0 and 'unknown field "subject"' in log and "was created" not in log, log)


def accounts(of_a, of_b):
    return f"""listen: "127.0.0.1:-1", jetstream {{ store_dir: "@DIR@/store" }}
accounts {{ A {{ users: [{{ user: a, password: a }}], jetstream {of_a} }}
  B {{ users: [{{ user: b, password: b }}], jetstream {of_b} }} }}"""


def test_accounts():
    of_a = "{ streams: [{ name: ORDERS }] }"
    with ServerProcess(PIPIT, config=accounts(of_a, "false")) as server:
        port = server.ready().port()
        reload(server, accounts(of_a, "{ streams: 3, buckets: [{ bucket: carts }] }"))
        with NatsClient(port, user="a", **{"pass": "a"}) as a, NatsClient(port, user="b", **{"pass": "b"}) as b:
            equal(ask_api(a, "STREAM.NAMES")["streams"], ["ORDERS"])
            equal(ask_api(b, "STREAM.NAMES")["streams"], ["KV_carts"])
            equal(ask_api(b, "INFO")["limits"]["max_streams"], 3)
        # The streams of an account without JetStream stay on the disk, and count when it gets JetStream again.
        reload(server, accounts(of_a, "false"))
        outcome = reload(server, accounts(of_a, "{ buckets: [{ bucket: carts, storage: memory }] }"))
        check("server.conf:3:" in outcome and "storage type" in outcome, outcome)


def test_check():
    for text, line, cause in (
        (config("{ name: A }", "{ name: B, subject: b }"), 4, 'unknown field "subject"'),
        (config("{ name: A }", "{ name: A }"), 4, "listed twice"),
        (config("{ name: A, subjects: [a.>] }", "{ name: B, subjects: [a.b] }"), 4, "overlap"),
        (config("{ name: A, max_age: 120m }"), 3, "a duration needs a unit and quotes"),
        (config("{ name: A, max_age: 3600 }"), 3, "a duration needs a unit and quotes"),
        (config("{ name: A, max_bytes: 600MB }", "{ name: B, max_bytes: 600MB }"), 4, "insufficient storage"),
        (config("A"), 3, "expected a map"),
        (config("", buckets="{ bucket: a, history: 300 }"), 4, "1 to 64"),
        (config("", buckets='{ bucket: "a.b" }'), 4, "letters, digits"),
        (accounts("true", "{ max_streams: 1, streams: [{ name: A }, { name: B }] }"), 3, "maximum number of streams"),
        (accounts("true", "true").replace('store" }', 'store", streams: [{ name: A }] }'), 1, "account that it belongs to"),
        (config("{ name: A, subjects: [up.a] }")
         + '\nleafnodes { remotes: [{ url: "nats://127.0.0.1:1", outbox { subjects: [up.>] } }] }', 3, "overlap"),
    ):
        with ServerProcess(PIPIT, config=text, args=["-t"]) as server:
            code, log = server.end()
            check(code != 0 and f"server.conf:{line}:" in log and cause in log, cause, log)
            check(not (server.folder / "store").exists())


tap([("start", test_start), ("reload", test_reload), ("conflicts at the start", test_conflicts_at_the_start),
     ("accounts", test_accounts), ("-t", test_check)])
