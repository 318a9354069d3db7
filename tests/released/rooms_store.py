"""What clients get from store-1-rooms, and from store-2-jobs, which continues it in the next format."""

import base64
import hashlib
import json
import subprocess
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

from tests.mqtt.device import Device
from tests.released.devices import NEW, received_before_new, resumed
from tests.released.promises import PIPIT, ask, ask_all, describe, fields_of, holds, messages, running
from tests.released.visitors import SECRET, first_messages, gets_in, moderate, password, token
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess, check, equal
from tests.websocket.http_clients import Events

DECLARED = """buckets: [ { bucket: settings, history: 3 } ]
  streams: [ { name: CHAT, subjects: ["chat.*"], max_age: "876000h", max_bytes: 100KB }
             { name: LOG, subjects: ["log"], max_bytes: 300KB } ]"""
CONFIG = f"""http: "127.0.0.1:-1", history: [CHAT], moderators: [mia], no_auth_user: backend
websocket {{ listen: "127.0.0.1:-1", no_tls: true, http_api: true }}
mqtt {{ listen: "127.0.0.1:-1", filter_subscriptions: true }}
authorization {{
  users: [ {{ user: backend, password: backend }}, {{ user: mia, password: mia }}, {{ user: ben, password: ben }}
           {{ user: ann, password: ann, sender_header: true }}
           {{ user: tenant, password: tenant, permissions {{ subscribe: ["flat.1.>"] }} }} ]
  openid {{ issuer: login, audience: chat, secret: "{SECRET}", sender_header: true }}
}}"""
KEYS = 1500
# The user of each MQTT session, and a topic that it is subscribed to.
SESSIONS = {"large": (None, "sensor/1/new"), "busy": (None, "sensor/1/new"), "narrow": ("tenant", "flat/1/new"),
            "twice": (None, "dry/new")}
# Who gets a topic. "busy" had changed its filters for the sensors 0 and 300 just before the kill.
TOPICS = {"sensor/0/t": ["large"], "sensor/299/t": ["large", "busy"], "sensor/300/t": ["busy"], "sensor/301/t": [],
          "flat/2/heat": [], "flat/1/heat": ["narrow"], "wash/1": ["twice"], "dry/1": ["twice"]}


def rooms_server(folder: Path, max_file_store: str, *flags: str) -> AbstractContextManager[ServerProcess]:
    return running(folder, CONFIG, f"max_file_store: {max_file_store}, {DECLARED}", flags)


def device_of_ann(server: ServerProcess, name: str) -> Device:
    return Device(server.port("MQTT clients"), name, 5, user="ann", password="ann")


def setting(number: int) -> bytes | None:
    """The last value of a key. None: it is deleted."""
    return None if number % 100 == 7 else f"{number} in turn {int(number % 5 == 0)} ".encode() * 20


def check_bucket(client: NatsClient) -> None:
    requests = [(f"$JS.API.DIRECT.GET.KV_settings.$KV.settings.device.{number}.mode", b"") for number in range(KEYS + 1)]
    *found, unknown = ask_all(client, requests)
    for number, answer in enumerate(found):
        equal((number, None if "KV-Operation" in fields_of(answer.headers) else answer.data), (number, setting(number)))
    equal(unknown.status[:3], b"404")


def objects(client: NatsClient) -> dict[str, Any]:
    """Of the object store "files": each name with the digest of its chunks, or where it leads."""
    stored = [(message["subject"], base64.b64decode(message["data"])) for message in messages(client, "OBJ_files")]
    found = {}
    for about in (json.loads(data) for subject, data in stored if ".M." in subject):
        digest = hashlib.sha256(b"".join(data for subject, data in stored if subject == "$O.files.C." + about["nuid"]))
        found[about["name"]] = "deleted" if about.get("deleted") else about["options"].get("link") or digest.hexdigest()
    return found


def check_history(server: ServerProcess, client: NatsClient, lobby: list[dict[str, str]], event_id: str) -> None:
    """`event_id` is that of the twelfth message, which a page had got before the upgrade."""
    later = lobby[12:]
    holds(lobby, first_messages(server, "$PIPIT.LAST.50.chat.lobby", len(lobby)))
    holds(later, first_messages(server, f"$PIPIT.AFTER.{lobby[11]['Nats-Sequence']}.chat.lobby", len(later)))
    older = [{"seq": int(message["Nats-Sequence"]), "data": message["data"]} for message in lobby[7:12]]
    holds({"messages": older, "more": True}, ask(client, f"$PIPIT.BEFORE.{later[0]['Nats-Sequence']}.5.chat.lobby"))
    events = Events(server, "/sub/chat.lobby?stream=CHAT", {"Last-Event-ID": event_id})
    for message in later:
        while "data" not in (fields := events.fields()) or fields.get("event") == "start":
            pass
        equal((fields.get("event"), json.loads(fields["data"]).get("data")), (None, message["data"]))
    events.connection.close()


def check_bans(server: ServerProcess, bans: dict[str, str], after_logout: int) -> None:
    equal({ban["identity"]: ban["until"] for ban in moderate(server, "BANS")["bans"]}, bans)
    logins = {"banned user": password("ben"), "banned token": token("eve"), "unbanned": token("fay"),
              "logged out": token("dan"), "logged in again": token("dan", after_logout)}
    equal([name for name, login in logins.items() if gets_in(server, login)], ["unbanned", "logged in again"])


def check_rooms(server: ServerProcess, expected: Any) -> None:
    """Changes nothing."""
    for stream in expected["streams"].values():
        stream["config"].pop("metadata", None)  # says the server's version
    with NatsClient(server.port()) as client:
        holds(expected["streams"], describe(client))
        check_bucket(client)
        equal(objects(client), expected["objects"])
        check_history(server, client, expected["lobby"], expected["event_id"])
    check_bans(server, expected["bans"], expected["after_logout"])


def in_short(device: Device) -> list[str]:
    """Topic, payload and sender of what it receives."""
    return [f"{each['topic']} {each['payload']} {dict(each.get('user', [])).get('Pipit-User')}"
            for each in received_before_new(device)]


def check_sessions(server: ServerProcess, waiting: dict[str, list[str]]) -> None:
    """Each session gets what is `waiting`, and new messages by the filters that it had. The delayed will of "lamp" comes
    once, when its session ends.
    """
    port, ann = server.port("MQTT clients"), device_of_ann(server, "sender")
    for topic in TOPICS:
        equal(ann.publish(topic, "fresh", qos=1) & 0x80, 0)
    for topic in {topic for _, topic in SESSIONS.values()}:
        equal(ann.publish(topic, NEW, qos=1), 0)
    ann.goodbye()
    for name, (user, _) in SESSIONS.items():
        fresh = [f"{topic} fresh ann" for topic, names in TOPICS.items() if name in names]
        equal((name, in_short(resumed(port, name, 5, user))), (name, waiting.get(name, []) + fresh))
    watcher = Device(port, "watcher", 5)
    watcher.subscribe("state/#", "gone/#", qos=1)
    retained = watcher.next()
    equal((retained.topic, retained.payload, retained.retain), ("state/lamp", b"on", True))
    check(("Pipit-User", "ann") in dict(retained.properties).values(), retained)
    lamp = device_of_ann(server, "lamp")
    lamp.publish("gone/new", NEW, qos=1)
    equal(in_short(watcher), ["gone/lamp for good ann"] if waiting else [])
    lamp.goodbye()


def overwrite_log(server: ServerProcess, megabytes: int) -> None:
    """With more than max_file_store, old segments have to make room."""
    with NatsClient(server.port()) as client:
        for _ in range(10 * megabytes):
            ask(client, "log", b"line " * 21_000)


def check_files(folder: Path, *flags: str) -> None:
    done = subprocess.run([PIPIT, "check", folder / "store", *flags], capture_output=True, text=True, timeout=PATIENCE_S,
                          check=False)
    check(done.returncode == 0, done.stdout, done.stderr)
