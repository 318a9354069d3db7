#!/usr/bin/env python3
"""Proves that an event stream with `stream=` has each message of its stream once, and in order.

    http_streams_test.py PIPIT [case]
"""
import json
import time

from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, check, equal, wait_until
from tests.websocket.http_clients import Events, basic, numbers_up_to, paused_reader, run, started

STREAMS = """jetstream { store_dir: "@DIR@/store" }
authorization { users: [
  { user: boss, password: secret }
  { user: ann, password: secret
    permissions { publish: ["$JS.API.DIRECT.GET.CHAT", "chat.ann"], subscribe: ["chat.>", "_INBOX.ann.>"] } }
] }
"""
JETSTREAM = 'jetstream { store_dir: "@DIR@/store" }\n'


def create_stream(client, name="CHAT", **more):
    config = {"name": name, "subjects": [f"{name.lower()}.>"], "allow_direct": True, **more}
    answer = json.loads(client.request(f"$JS.API.STREAM.CREATE.{name}", json.dumps(config)).data)
    check("error" not in answer, answer)


def streams():
    """Readers go on where they stopped, also in a stream that was made anew."""
    with started(STREAMS) as server, NatsClient(server.port(), user="boss", **{"pass": "secret"}) as boss:
        ann, path = basic("ann", "secret"), "/sub/chat.*?stream=CHAT&inbox=_INBOX.ann"
        equal(Events(server, path, ann).answer.status, 404)
        create_stream(boss)
        new = Events(server, path, ann)
        for number in range(250):
            boss.request("chat.a", f"{number}")
        equal([new.next()["data"] for _ in range(250)], [f"{n}" for n in range(250)])
        again = Events(server, path + "&last_event_id=0", ann)
        equal([again.next()["data"] for _ in range(200)], [f"{n}" for n in range(200)])
        equal(set(again.next()), {"subject", "time", "data"})
        later = Events(server, path, {**ann, "Last-Event-ID": again.id})
        equal(later.next()["data"], "201")
        boss.request("$JS.API.STREAM.DELETE.CHAT")
        create_stream(boss)
        boss.request("chat.b", "anew")
        equal(Events(server, path, {**ann, "Last-Event-ID": new.id}).next()["data"], "anew")
        equal(Events(server, path, {**ann, "Last-Event-ID": "x"}).answer.status, 400)
        equal(Events(server, "/sub/chat.*?stream=OTHER&inbox=_INBOX.ann", ann).answer.status, 403)
        equal(Events(server, "/sub/other?stream=CHAT&inbox=_INBOX.ann", ann).answer.status, 403)


def headers_of_stored_messages():
    """They may be those that a stream adds to its answers."""
    with started(JETSTREAM) as server, NatsClient(server.port()) as client:
        create_stream(client, "FIRST", republish={"src": "first.>", "dest": "chat.>"})
        for _ in range(5):
            client.request("first.a", "before")
        create_stream(client)
        events = Events(server, "/sub/chat.*?stream=CHAT")
        for number in range(4):
            client.request("first.a", f"{number}")
            event = events.next()
            equal((event["subject"], event["data"], events.id.split()[0]), ("chat.a", f"{number}", f"{number + 1}"))
            equal(event["headers"]["Nats-Sequence"], [f"{number + 6}"])
        client.request("chat.a", "status", b"NATS/1.0 503\r\n\r\n")
        client.request("chat.a", "end")
        equal(events.texts(2), ["status", "end"])


def a_stream_changes_under_its_reader():
    with started(JETSTREAM) as server, NatsClient(server.port()) as client:
        create_stream(client)
        events = Events(server, "/sub/chat.*?stream=CHAT")

        def passes(texts):
            for text in texts:
                client.request("chat.a", text)
            equal(events.texts(len(texts)), texts)

        for life, count in enumerate((5, 7, 2, 2)):
            passes([f"{life} {number}" for number in range(count)])
            client.request("$JS.API.STREAM.DELETE.CHAT")
            create_stream(client, max_msgs_per_subject=1 if life == 3 else -1)
        for number in range(3):  # each removes the one before
            passes([f"only {number}"])
        client.request("$JS.API.STREAM.PURGE.CHAT")
        passes(["after a purge"])


def large_stored_messages():
    with started(JETSTREAM + "max_payload: 1MB\n") as server, NatsClient(server.port()) as client:
        create_stream(client)
        texts = ["1", "2" * 400_000, "3" * 400_000, "4"]
        for text in texts:
            client.request("chat.a", text)
        events = Events(server, "/sub/chat.*?stream=CHAT&last_event_id=0")
        check(events.texts(2) == texts[:2])
        check(Events(server, "/sub/chat.*?stream=CHAT", {"Last-Event-ID": events.id}).texts(2) == texts[2:])
        check(events.texts(2) == texts[2:])


def the_first_event_has_an_id():
    with started(JETSTREAM) as server, NatsClient(server.port()) as client:
        create_stream(client)
        for text in ("into an empty stream", "after a message"):
            first = Events(server, "/sub/chat.*?stream=CHAT").fields()
            equal((first["event"], first["data"]), ("start", "{}"))
            client.request("chat.a", text)
            equal(Events(server, "/sub/chat.*?stream=CHAT", {"Last-Event-ID": first["id"]}).texts(1), [text])


def messages_without_a_publisher():
    """The stream tells of them, too."""
    with started(JETSTREAM) as server, NatsClient(server.port()) as client:
        create_stream(client, subject_transform={"src": "chat.>", "dest": "said.>"})
        create_stream(client, "MIRROR", subjects=[], mirror={"name": "CHAT"})
        create_stream(client, "ALL", subjects=[], sources=[{"name": "CHAT"}])
        readers = [Events(server, f"/sub/said.*?stream={name}") for name in ("CHAT", "MIRROR", "ALL&last_event_id=0") * 20]
        deadline = time.monotonic() + PATIENCE_S
        for number in range(6):
            client.request("chat.a", f"{number}")
            equal([reader.next()["data"] for reader in readers], [f"{number}"] * len(readers))
            check(time.monotonic() < deadline, "they come late")


def all_subjects():
    """The readers have no plain subscription, which would receive all requests and replies of the account."""
    with started(JETSTREAM + 'http: "127.0.0.1:-1"\n') as server, NatsClient(server.port()) as client:
        equal(Events(server, "/sub/%3E?stream=CHAT").answer.status, 404)
        create_stream(client)
        readers = [Events(server, f"/sub/{subject}?stream=CHAT") for subject in ("%3E", "*.*")]
        for text in ("1", "2"):
            client.request("chat.a", text)
            equal([reader.texts(1) for reader in readers], [[text]] * 2)
        connections = server.json("/connz?subs=1")["connections"]
        subjects = [subject for each in connections for subject in each.get("subscriptions_list", [])]
        equal([subject for subject in subjects if not subject.startswith(("_INBOX.", "$PIPIT."))], [])


def streams_of_a_hub_and_of_another_account():
    imports = """accounts {
      A { jetstream: enabled, users: [ { user: a, password: a } ], exports: [ { service: "$JS.API.DIRECT.GET.*", response: stream } ] }
      B { users: [ { user: b, password: b } ], imports: [ { service: { account: A, subject: "$JS.API.DIRECT.GET.*" } } ] } }
    leafnodes { listen: "127.0.0.1:-1" }
    """
    with started(JETSTREAM.replace("{", "{ domain: hub,") + imports) as hub, NatsClient(hub.port(), user="a", **{"pass": "a"}) as client:
        create_stream(client)
        client.request("chat.a", "first")
        url = f"nats-leaf://a:a@127.0.0.1:{hub.port('leafnode connections')}"
        with started(f'default_js_domain {{ "$G": hub }}, leafnodes {{ remotes [ {{ url: "{url}" }} ] }}') as front:
            path = "/sub/chat.*?stream=CHAT"
            wait_until(lambda: Events(front, path).answer.status == 200)
            places = [(front, None), (hub, basic("b", "b"))]
            readers = [Events(server, path + "&last_event_id=0", login) for server, login in places]
            equal([events.texts(1) for events in readers], [["first"]] * 2)
            client.request("chat.b", "second")
            for (server, login), events in zip(places, readers):
                again = Events(server, path + "&format=plain", {**(login or {}), "Last-Event-ID": events.id})
                equal((events.texts(1), again.fields()["data"]), (["second"], "second"))
            equal(Events(hub, "/sub/chat.*?stream=OTHER", basic("b", "b")).answer.status, 404)


def a_slow_reader_of_a_stream():
    """Gets each message once, though it may lose others."""
    with started(JETSTREAM + "slow_consumer: keep_newest\nmax_pending: 400KB\n") as server, NatsClient(server.port()) as client:
        create_stream(client, storage="memory")
        for number in range(400):
            client.request("chat.a", f"{number} ".ljust(2000, "-"))
        with paused_reader(server, "/sub/chat.*?stream=CHAT&last_event_id=0&inbox=me") as raw:
            for _ in range(200):
                client.publish("chat.b", "400 ".ljust(2000, "-"))
            client.flush()
            equal(numbers_up_to(raw, 400)[:400], list(range(400)))


if __name__ == "__main__":
    run([streams, streams_of_a_hub_and_of_another_account, headers_of_stored_messages,
         a_stream_changes_under_its_reader, large_stored_messages,
         the_first_event_has_an_id, messages_without_a_publisher, all_subjects, a_slow_reader_of_a_stream])
