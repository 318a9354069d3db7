#!/usr/bin/env python3
"""Proves that nobody writes in another's name: the header Pipit-User, and the `reply` list of permissions.
tests/admission/ has the same rules for each way in and each kind of login.

    senders_test.py PIPIT [WORD...]
"""

import contextlib
import json
import re
import signal
import subprocess
import tempfile
import time

from tests.admission.cases import PROGRAM, case, run_cases
from tests.mqtt.device import Device
from tests.mqtt.device import Message as Will
from tests.support.nats_client import NatsClient, header_block
from tests.support.nkeys import b64url, key
from tests.support.server_process import Client, ServerProcess, check, equal, wait_until

VISITOR = """sender_header: true, permissions {
  publish: ["say.{{name()}}.>", "room.>", "$KV.settings.{{name()}}.>", "$JS.>", "js.>", "alias.>"]
  subscribe: ["room.>", "_INBOX.>"], reply: ["_INBOX.>", "say.{{name()}}.>"], max_consumers: 2 }"""
USERS = f"""[ {{ user: ann, password: pw, {VISITOR} }}, {{ user: ben, password: pw, {VISITOR} }}
  {{ user: backend, password: pw, trust_sender_header: true }}, {{ user: other, password: pw }} ]"""
ONE_ACCOUNT = f"authorization {{ timeout: 60, users: {USERS} }}\n"
STORE = 'jetstream { store_dir: "@DIR@" }\n'
MQTT = 'mqtt { listen: "127.0.0.1:-1" }\n'
USER_PROPERTY, RESPONSE_TOPIC, WILL_DELAY, SESSION_EXPIRY, NOT_AUTHORIZED = 0x26, 0x08, 0x18, 0x11, 0x87


@contextlib.contextmanager
def running(config):
    with ServerProcess(PROGRAM, 'listen: "127.0.0.1:-1"\nreactors: 2\n' + config) as server:
        yield server.ready()


def enter(server, user, *subjects):
    client = NatsClient(server.port(), user=user, **{"pass": "pw"})
    for sid, subject in enumerate(subjects, 2):
        client.subscribe(subject, sid)
    client.flush()
    return client


def headers(**fields):
    return header_block([(name.replace("_", "-").encode(), value.encode()) for name, value in fields.items()])


def senders(message):
    """Whatever any reader might take for the header."""
    return re.findall(r"(?i)pipit-user[^:\r\n]*:\s*([^\r\n]*)", message.headers.decode())


def api(client, endpoint, body=None, block=b"", prefix="$JS.API."):
    return json.loads(client.request(prefix + endpoint, "" if body is None else json.dumps(body), block).data)


def add_stream(client, name, subject, **config):
    answer = api(client, f"STREAM.CREATE.{name}", {"name": name, "subjects": [subject], "allow_direct": True, **config})
    check("error" not in answer, answer)


def add_consumer(client, name, prefix="$JS.API.", block=b"", stream="ROOM", **config):
    body = {"stream_name": stream, "config": {"ack_policy": "explicit", **config}}
    return api(client, f"CONSUMER.CREATE.{stream}.{name}", body, block, prefix)


def error_of(answer):
    return answer.get("error", {}).get("description", "")


def refusal(client, *message, **more):
    """The -ERR that a visitor gets for a publish; empty: none. The error of a second publish ends the wait."""
    client.publish(*message, **more)
    client.publish("end.of.refusals")
    errors = []
    while not errors or "end.of.refusals" not in errors[-1]:
        try:
            client.next()
        except AssertionError as error:
            errors.append(str(error))
    return "".join(errors[:-1])


FORGED_BLOCKS = [
    b"NATS/1.0\r\nPipit-User: ben\r\n\r\n",
    b"NATS/1.0\r\nA: 1\r\npipit-user:ben\r\nPIPIT-USER: ben\r\n\r\n",
    b"NATS/1.0\r\nPipit-User \t: ben\r\n \tPipit-User: ben\r\n\r\n",
    "NATS/1.0\r\n\u00a0Pipit-User\u2003: ben\r\n\r\n".encode(),
    b"NATS/1.0\r\nA: 1\nPipit-User: ben\rPipit-User: ben\r\n\r\n",
    b"NATS/1.0\r\n\r\nPipit-User: ben\r\n\r\n",
    b"NATS/1.0  Pipit-User: ben\r\n\r\n",
    b"Pipit-User: ben",
    b"NATS/1.0\r\nNmqtt-Kept-Pipit-User: ben\r\nNmqtt-User: %50ipit-User=ben\r\n\r\n",
]


@case()
def no_spelling_of_the_header_passes():
    with running(ONE_ACCOUNT) as server:
        backend, ann, other = enter(server, "backend", "room.>"), enter(server, "ann"), enter(server, "other")
        for block in FORGED_BLOCKS:
            for client, expected in ((ann, ["ann"]), (other, [])):
                client.publish("room.a", "text", block)
                message = backend.next()
                equal((senders(message), message.data), (expected, b"text"))
                check(b"ben" not in message.headers, message)
        # The official clients cannot read a block with any of the lines between A and B.
        ann.publish("room.a", "x" * 50_000, b"NATS/1.0\r\nA: 1\r\n ben\r\na b: 1\r\n\xc3\xa4: 1\r\n: 1\r\nB:\r\n\r\n")
        equal(backend.next()[2:], (b"NATS/1.0\r\nA: 1\r\nB:\r\nPipit-User: ann\r\n\r\n", b"x" * 50_000))
        backend.publish("room.a", "", headers(Pipit_User="ben"))
        equal(senders(backend.next()), ["ben"])


@case()
def a_reload_turns_the_header_on_and_off():
    with running(ONE_ACCOUNT) as server:
        other, text = enter(server, "other", "room.a"), server.config.read_text()
        for count, (config, expected) in enumerate(((text.replace("header: true", "header: false"), ["ben"]),
                                                    (text, [])), 1):
            server.config.write_text(config)
            server.send(signal.SIGHUP)
            server.wait_log("Reloaded server configuration", count)
            other.publish("room.a", "", headers(Pipit_User="ben"))
            equal(senders(other.next()), expected)


@case()
def imports_bring_no_forged_header():
    config = f"""accounts {{
      APP {{ users: {USERS}, exports: [{{ service: "room.ask" }}]
            imports: [{{ stream: {{ account: NEWS, subject: "room.news" }} }}] }}
      GUESTS {{ users: [{{ user: guest, password: pw }}]
               imports: [{{ service: {{ account: APP, subject: "room.ask" }} }}] }}
      NEWS {{ users: [{{ user: editor, password: pw }}], exports: [{{ stream: "room.news" }}] }}
      APART {{ users: [{{ user: apart, password: pw }}] }} }}"""
    with running(config) as server:
        backend, forged = enter(server, "backend", "room.>"), headers(Pipit_User="ben")
        for user, subject in (("guest", "room.ask"), ("editor", "room.news")):
            client = enter(server, user)
            client.publish(subject, "", forged)
            equal(senders(backend.next()), [])
        apart = enter(server, "apart", "a")
        apart.publish("a", "", forged)
        equal(senders(apart.next()), ["ben"])


@case()
def streams_keep_the_sender():
    with running(ONE_ACCOUNT + STORE) as server:
        backend, ann = enter(server, "backend", "copy.>"), enter(server, "ann")
        add_stream(backend, "ROOM", "room.>", allow_atomic=True, republish={"src": "room.>", "dest": "copy.>"})
        add_stream(backend, "SMALL", "say.>", max_msg_size=100)
        ann.publish("room.a", "", headers(Pipit_User="ben", Nats_Batch_Id="b", Nats_Batch_Sequence="1"))
        ann.request("room.b", "", headers(Nats_Batch_Id="b", Nats_Batch_Sequence="2", Nats_Batch_Commit="1"))
        for subject in ("room.a", "room.b"):
            equal(senders(backend.request(f"$JS.API.DIRECT.GET.ROOM.{subject}")), ["ann"])
            equal(senders(backend.next()), ["ann"])
        equal(error_of(json.loads(ann.request("say.ann.a", "x" * 100).data)), "")
        check("exceeds maximum" in error_of(json.loads(ann.request("say.ann.a", "x" * 101).data)))


@case()
def a_visitor_deletes_only_its_own_messages():
    with running(ONE_ACCOUNT + STORE) as server:
        backend, ann = enter(server, "backend"), enter(server, "ann")
        add_stream(backend, "KV_settings", "$KV.settings.>", allow_rollup_hdrs=True, allow_msg_schedules=True)
        for subject in ("ben.a", "ann.a", "ann.a"):
            backend.request(f"$KV.settings.{subject}", "1")
        for block, name in ((headers(Nats_Rollup="all"), "Nats-Rollup"), (headers(Nats_Rollup="ALL"), "Nats-Rollup"),
                            (b"NATS/1.0\nNats-Rollup:all\r\n\r\n", "Nats-Rollup"),
                            (headers(Nats_Scheduler="$KV.settings.ben.a", Nats_Schedule_Next="purge"),
                             "Nats-Scheduler")):
            check(refusal(ann, "$KV.settings.ann.a", "", block).endswith(f"with the header {name}'"), block)
        ann.request("$KV.settings.ann.a", "", headers(Nats_Rollup="sub"))
        state = api(backend, "STREAM.INFO.KV_settings", {"subjects_filter": ">"})["state"]
        equal(state["subjects"], {"$KV.settings.ann.a": 1, "$KV.settings.ben.a": 1})


@case()
def a_visitor_learns_no_sequence_of_a_foreign_subject():
    with running(ONE_ACCOUNT + STORE) as server:
        backend, ann = enter(server, "backend"), enter(server, "ann")
        add_stream(backend, "SAY", "say.>", subjects=["say.>", "room.>"])

        def expecting(subject):
            return headers(Nats_Expected_Last_Subject_Sequence="0", Nats_Expected_Last_Subject_Sequence_Subject=subject)

        for subject in ("say.ben.a", "say.*.a", "say.>"):
            check("Sequence-Subject" in refusal(ann, "say.ann.a", "", expecting(subject)), subject)
        for subject in ("say.ann.*", "room.a"):
            equal(error_of(json.loads(ann.request("say.ann.a", "", expecting(subject)).data)), "")


@case()
def answers_traces_and_schedules_stay_within_reply():
    with running(ONE_ACCOUNT + STORE) as server:
        backend, ann, ben = enter(server, "backend", "say.ben.>"), enter(server, "ann"), enter(server, "ben")
        add_stream(backend, "ROOM", "room.>", subjects=["room.>", "say.>"], allow_msg_schedules=True,
                   allow_rollup_hdrs=True)
        ben.request("room.ben", "of ben")
        check('Reply of "say.ben.a"' in refusal(ann, "$JS.API.DIRECT.GET.ROOM.room.ben", reply="say.ben.a"))
        for name in ("Nats-Trace-Dest", "Nats-Schedule-Target", "Nmqtt-Response", "Nats-Consumer-Stalled"):
            check(name in refusal(ann, "room.a", "", header_block([(name.encode(), b"room.b")])), name)
        schedule = {"Nats_Schedule": "@at 2020-01-01T00:00:00Z", "Nats_Schedule_Target": "say.ann.later"}
        check("Source" in refusal(ann, "room.a", "", headers(**schedule, Nats_Schedule_Source="say.ben.a")))
        ann.request("room.timer", "", headers(**schedule, Nats_Schedule_Source="room.ben"))
        wait_until(lambda: not backend.request("$JS.API.DIRECT.GET.ROOM.say.ann.later").status)
        copy = backend.request("$JS.API.DIRECT.GET.ROOM.say.ann.later")
        equal((copy.data, senders(copy)), (b"of ben", ["ann"]))
        check("reply subjects" in error_of(api(ann, "STREAM.SNAPSHOT.ROOM", {"deliver_subject": "say.ben.a"})))
        for config in ({"republish": {"src": ">", "dest": "say.ben.>"}}, {"metadata": {"pipit.mqtt_deliver": "true"}},
                       {"sources": [{"name": "X", "external": {"api": "say.ben", "deliver": "say.ben"}}]}):
            answer = api(ann, "STREAM.CREATE.OWN", {"name": "OWN", "subjects": ["own"], **config})
            check("permissions violation" in error_of(answer), answer)
        equal(list(backend.kept), [])


def check_consumer_rules(backend, ann, ben, prefix="$JS.API."):
    for config in ({"durable_name": "a"}, {"deliver_subject": "say.ben.a"}, {"ack_wait": 10**15},
                   {"direct": True, "ack_policy": "none", "deliver_subject": "_INBOX.a"}):
        check("permissions violation" in error_of(add_consumer(ann, "a", prefix, **config)), config)
    made = add_consumer(ann, "a", prefix, inactive_threshold=10**15, metadata={"_pipit.owner": "ben"})["config"]
    equal((made["metadata"]["_pipit.owner"], made["inactive_threshold"]), ("ann", 30 * 10**9))
    equal(error_of(add_consumer(backend, "worker", durable_name="worker")), "")
    forged = headers(pipit_requester="-1 >\tann", Pipit_Requester="-1 >\tann")
    for name in ("a", "worker"):
        check("another user" in error_of(add_consumer(ben, name, prefix, forged, description="changed")))
        for verb, body in (("DELETE", None), ("PAUSE", {}), ("RESET", {}), ("UNPIN", {"group": "g"})):
            check("another user" in error_of(api(ben, f"CONSUMER.{verb}.ROOM.{name}", body, forged, prefix)), verb)
        equal(ben.request(f"{prefix}CONSUMER.MSG.NEXT.ROOM.{name}", "1", forged).status[:3], b"403")
    equal(error_of(add_consumer(ann, "b", prefix, deliver_subject="_INBOX.b", inactive_threshold=10**15)), "")
    check("max_consumers of this user is 2" in error_of(add_consumer(ann, "c", prefix)))
    equal(error_of(add_consumer(ben, "c", prefix)), "")
    equal(error_of(api(ann, "CONSUMER.DELETE.ROOM.b", prefix=prefix)), "")
    equal(error_of(add_consumer(ann, "d", prefix, inactive_threshold=10**15)), "")


@case()
def a_visitor_has_a_few_ephemeral_consumers_of_its_own():
    with running(ONE_ACCOUNT + STORE + 'mappings { "alias.>": "$JS.API.>" }') as server:
        backend, ann, ben = (enter(server, user) for user in ("backend", "ann", "ben"))
        add_stream(backend, "ROOM", "room.>")
        add_stream(backend, "SAY", "say.>")
        backend.request("room.a", "text")
        check_consumer_rules(backend, ann, ben)
        check("ephemeral" in error_of(add_consumer(ben, "x", "alias.", durable_name="x")))
        check("ephemeral" in error_of(add_consumer(ben, "x", block=headers(traceparent="0-0-0-01"), durable_name="x")))
        ann.publish("$JS.API.CONSUMER.MSG.NEXT.ROOM.a", "1", reply=ann.new_inbox())
        acknowledgement = ann.next().reply
        equal(ben.request(acknowledgement, "+ACK").status, b"503")
        equal(api(ann, "CONSUMER.INFO.ROOM.a")["num_ack_pending"], 1)
        equal(ann.request(acknowledgement, "+ACK").status, b"")
        equal(api(ann, "CONSUMER.INFO.ROOM.a")["num_ack_pending"], 0)

        server.stop()
        server.launch()
        ann, ben = enter(server.ready(), "ann"), enter(server, "ben")
        check("another user" in error_of(api(ben, "CONSUMER.DELETE.ROOM.a")))
        check("max_consumers" in error_of(add_consumer(ann, "e", stream="SAY")))


@case()
def a_consumer_that_the_permissions_name_is_usable():
    rights = '"$JS.API.CONSUMER.MSG.NEXT.ROOM.{{name()}}", "$JS.ACK.ROOM.{{name()}}.>"'
    with running(ONE_ACCOUNT.replace('"$JS.>"', rights) + STORE) as server:
        backend, ann = enter(server, "backend"), enter(server, "ann")
        add_stream(backend, "ROOM", "room.>")
        add_consumer(backend, "ann", durable_name="ann")
        backend.request("room.a", "text")
        ann.publish("$JS.API.CONSUMER.MSG.NEXT.ROOM.ann", "1", reply=ann.new_inbox())
        equal(ann.request(ann.next().reply, "+ACK").status, b"")


@case()
def the_rules_for_consumers_hold_through_an_import():
    config = f"""accounts {{
      APP {{ jetstream: true, users: [{{ user: owner, password: pw }}], exports: [{{ service: "$JS.API.>" }}] }}
      GUESTS {{ users: {USERS}
               imports: [{{ service: {{ account: APP, subject: "$JS.API.>" }}, to: "js.>" }}] }} }}\n"""
    with running(config + STORE) as server:
        owner = enter(server, "owner")
        add_stream(owner, "ROOM", "room.>")
        check_consumer_rules(owner, enter(server, "ann"), enter(server, "ben"), "js.")


def hub_config(trust):
    return f"""max_payload: 2000\njetstream {{ store_dir: "@DIR@", domain: hub }}\n{ONE_ACCOUNT}
      leafnodes {{ listen: "127.0.0.1:-1", trust_sender_header: {trust}
                  authorization {{ user: edge, password: pw }} }}"""


def remote(port, more=""):
    return f'max_payload: 2000\nleafnodes {{ remotes: [{{ url: "nats://edge:pw@127.0.0.1:{port}"{more} }}] }}\n'


def wait_for_interest(client, subject):
    def is_heard():
        client.publish(subject, reply=(inbox := client.new_inbox()))
        client.flush()
        refused = [each for each in client.kept if each.subject == inbox and each.status == b"503"]
        for each in refused:
            client.kept.remove(each)
        return not refused

    wait_until(is_heard)


@case("true", "false")
def leaf_links_pass_the_header_if_they_are_trusted(trust):
    with running(hub_config(trust)) as hub:
        backend = enter(hub, "backend", "room.up")
        add_stream(backend, "ROOM", "room.stored")
        config = ONE_ACCOUNT + remote(hub.port("leafnode connections"), f", trust_sender_header: {trust}")
        with running(config) as edge:
            ann, ben, visitor = enter(edge, "ann"), enter(edge, "ben", "room.down"), enter(hub, "ann")
            for publisher, subject, reader in ((ann, "room.up", backend), (visitor, "room.down", ben)):
                wait_for_interest(publisher, subject)
                reader.next()
                publisher.publish(subject, "x" * 2000)
                message = reader.next()
                equal((senders(message), len(message.data)), (["ann"] * (trust == "true"), 2000))
            wait_until(lambda: not ann.request("$JS.hub.API.INFO").status)
            check_consumer_rules(backend, ann, ben, "$JS.hub.API.")


@case()
def a_server_that_would_not_obey_reply_gets_no_request_for_a_consumer_and_no_lasting_schedule():
    with running(ONE_ACCOUNT + 'leafnodes { listen: "127.0.0.1:-1" }') as server:
        link = Client(server.port("leafnode connections"), user="other", headers=True, name="peer", server_id="peer",
                      version="2.12.0", **{"pass": "pw"})
        link.send("LS+ $JS.far.API.>")
        link.send("LS+ room.timer")
        link.flush()
        ann = enter(server, "ann")
        equal(ann.request("$JS.far.API.CONSUMER.CREATE.ROOM.a", "{}").status, b"503")
        server.wait_log("would not obey")
        ann.publish("room.timer", "", headers(Nats_Schedule="@every 1s", Nats_Schedule_Target="say.ann.later"))
        server.wait_log("room.timer is not sent")
        ann.publish("$JS.far.API.STREAM.INFO.ROOM")
        while not (line := link.line()).startswith("HMSG"):
            pass
        equal(line.split()[1], "$JS.far.API.STREAM.INFO.ROOM")


def device(server, user, client_id="", **more):
    return Device(server.port("MQTT clients"), client_id or user, version=5, user=user, password="pw", **more)


def named_by(message):
    return [pair for kind, pair in message.properties if kind == USER_PROPERTY and pair[0].lower().startswith("pipit")]


FORGED_PROPERTIES = [(USER_PROPERTY, pair) for pair in (
    ("Pipit-User", "ben"), ("pipit-user ", "ben"), ("Pipit-User", " ben"), ("Nmqtt-Kept-Pipit-User", "ben"))]


@case()
def devices_are_named_in_stored_messages_and_wills():
    with running(ONE_ACCOUNT + STORE + MQTT) as server:
        lasting = {"clean": False, "properties": [(SESSION_EXPIRY, 600)]}
        reader = device(server, "backend", **lasting)
        reader.subscribe("room/queued", qos=2)
        reader.goodbye()
        backend, ann = enter(server, "backend", "room.will"), [("Pipit-User", "ann")]
        for user, expected in (("other", []), ("ann", ann)):
            for delay in (0, 1):
                will = {"will": Will("room/will", b""), "will_properties": [*FORGED_PROPERTIES, (WILL_DELAY, delay)]}
                device(server, user, f"{user}{delay}", **lasting, **will).vanish()
            writer = device(server, user)
            writer.publish(f"room/kept/{user}", b"x", 1, True, properties=FORGED_PROPERTIES)
            writer.publish("room/queued", b"x", 2, properties=FORGED_PROPERTIES)
            reader = device(server, "backend", **lasting)
            equal(named_by(reader.next()), expected)
            reader.subscribe(f"room/kept/{user}")
            equal(named_by(reader.next()), expected)
            reader.goodbye()
        equal(sorted(senders(backend.next()) for _ in range(4)), [[], [], ["ann"], ["ann"]])
        for qos in (1, 2):
            equal(writer.publish("room/a", qos=qos, properties=[(RESPONSE_TOPIC, "say/ben/a")]), NOT_AUTHORIZED)
        device(server, "ann", will=Will("room/will", b""), will_properties=[(RESPONSE_TOPIC, "say/ben/a")]).vanish()
        server.wait_log('"room.will", Response Topic "say.ben.a"')


PROVIDER = key("U", 1)


def token(**claims):
    claims = {"iss": "site", "aud": "app", "name": "ben", "exp": int(time.time()) + 600, **claims}
    text = ".".join(b64url(json.dumps(each).encode()) for each in ({"alg": "EdDSA"}, claims))
    return f"{text}.{PROVIDER.signed(text)}"


@contextlib.contextmanager
def provider_config(issuer="site", user="backend", reply='"_INBOX.{{claim(inbox)}}"'):
    with tempfile.NamedTemporaryFile("w") as keys:
        json.dump({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": b64url(PROVIDER.raw_public)}]}, keys)
        keys.flush()
        yield f"""authorization {{ timeout: 60, users: [{{ user: "{user}", password: pw }}]
          openid {{ issuer: "{issuer}", audience: app, keys_file: "{keys.name}", user: "{{{{claim(name)}}}}"
                   sender_header: true, permissions {{ publish: a, reply: [{reply}] }} }} }}\n"""


@case()
def the_identity_of_a_token_is_its_issuer_and_subject():
    with provider_config() as config, running(config) as server:
        backend = enter(server, "backend", "a")
        for claims, expected in (({"sub": "ann lee"}, ["site#ann lee"]), ({"sub": "ben "}, ["site#ben%20"]),
                                 ({"sub": "ben%20"}, ["site#ben%2520"]), ({"sub": "ben\u00a0"}, ["site#ben%C2%A0"]),
                                 ({"sub": "a\r\nb"}, ["site#a%0D%0Ab"]), ({}, [])):
            with NatsClient(server.port(), auth_token=token(**claims)) as visitor:
                visitor.publish("a", "", headers(Pipit_User="ben"))
                equal(senders(backend.next()), expected)
                # Without the claim the list is empty, and allows nothing.
                check("Reply of" in refusal(visitor, "a", reply="_INBOX.a"))


@case()
def identities_that_could_be_mistaken_are_refused():
    for settings, text in (({"issuer": "a#b"}, "an issuer must not contain '#'"),
                           ({"user": "site#ann"}, "would have the identity"),
                           ({"reply": '"a..b"'}, '"a..b"'),
                           ({"reply": '"_INBOX.{{clam(sub)}}.>"'}, '"clam(sub)" is not known')):
        with provider_config(**settings) as config:
            done = subprocess.run([PROGRAM, "-t", "-c", "/dev/stdin"], input=config, capture_output=True, text=True,
                                  check=False)
            check(done.returncode != 0 and text in done.stderr, done.stderr)


if __name__ == "__main__":
    run_cases()
