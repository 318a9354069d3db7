"""The trusted clients. They publish, request and store secrets, and watch the subjects that the user names."""

import base64
import contextlib
from random import Random
from typing import Any, NamedTuple

from tests.admission.broker import Broker
from tests.admission.ways import WAYS, Credentials
from tests.confinement.actions import Delivery, Publish, Subscribe
from tests.confinement.clients import Mqtt, Nats
from tests.confinement.model import Secret
from tests.confinement.world import (
    AREAS,
    CONSUMER,
    FAMILIES,
    FIRST_TAG,
    IMPORTED,
    STREAMS,
    VAULT,
    families_of,
    stream_of,
)
from tests.support.jetstream_client import api, ask_api
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import wait_until

ANSWER = b"the service's answer"
PLAIN_FAMILIES = tuple(family for family in FAMILIES if not stream_of(family))


class Stored(NamedTuple):
    """A stream as the trusted user finds it."""

    config: Any  # None: it does not exist
    consumer: Any
    messages: dict[int, tuple[str, bytes]]  # subject and payload by sequence


class Session(NamedTuple):
    families: tuple[str, ...]  # it has a filter for each
    online: Mqtt | None


class Scene:
    def __init__(self, stack: contextlib.ExitStack, broker: Broker, insider: Credentials, outsider: Credentials,
                 rng: Random) -> None:
        self.stack, self.broker, self.insider, self.rng = stack, broker, insider, rng
        self.secrets: list[Secret] = []
        self.admin, self.foreign_admin = self._administrator(insider), self._administrator(outsider)
        self.watcher, self.requester, self.outsider = (
            stack.enter_context(contextlib.closing(Nats(broker, WAYS["tcp"], each)))
            for each in (insider, insider, outsider))
        self.watched: list[str] = []  # the label of a subscription of `watcher` begins with its index here
        self.answered = {self.watcher: 0, self.outsider: 0}
        self.is_answered: set[str] = set()  # the subjects of the user's requests
        self.tokens = [self._random_text() for _ in range(4)]
        self.rounds = 0

        self._store()
        self.watcher.act(Subscribe(VAULT), "vault")
        for label, subject in enumerate([f"{IMPORTED}.*", *(f"{area}.>" for area in AREAS)]):
            self.outsider.act(Subscribe(subject), str(label))
        for label, (client, inbox) in enumerate(self._inboxes()):
            client.act(Subscribe(f"{inbox}.*"), f"inbox{label}")
        for family in families_of("CHAT"):
            self.requester.act(Subscribe(f"{family}.{FIRST_TAG}"), family)  # this makes it present in the room
        self._connect_devices()
        self.before = self.streams()
        self.settle()

    def _administrator(self, shown: Credentials) -> NatsClient:
        fields = {"user": shown.user, "pass": shown.password, "jwt": shown.jwt}
        line = self.broker.route(WAYS["tcp"], shown.certificate).connect()
        client = NatsClient(None, line, **{name: value for name, value in fields.items() if value})
        self.stack.callback(client.close)
        return client

    def device(self, session: str = "") -> Mqtt:
        # `mqtt_login` does not apply to the WebSocket port.
        return self.stack.enter_context(contextlib.closing(Mqtt(self.broker, WAYS["mqtt_ws"], self.insider, session)))

    def _random_text(self) -> str:
        return "R" + base64.b32encode(self.rng.randbytes(10)).decode()

    def _secret(self, subject: str, **facts: Any) -> bytes:
        self.secrets.append(Secret(self._random_text(), subject, **facts))
        return self.secrets[-1].mark.encode()

    def _inboxes(self) -> list[tuple[Nats, str]]:
        """The usual one, one in lower case, that of another anonymous page, and one in the other account."""
        prefixes = [(self.requester, each) for each in ("_INBOX", "_inbox", "_INBOX.page")] + [(self.outsider, "_INBOX")]
        return [(client, f"{prefix}.{token}") for (client, prefix), token in zip(prefixes, self.tokens, strict=True)]

    def _store(self) -> None:
        for name, config in STREAMS.items():
            api(self.admin, f"STREAM.CREATE.{name}", config)
            for subject in (f"{family}.{FIRST_TAG}" for family in families_of(name)):
                self.admin.request(subject, self._secret(subject, stream=name, is_live=False))
            consumer = {"durable_name": CONSUMER, "ack_policy": "explicit", "ack_wait": 3600 * 10**9}
            if name == "JOBS":  # a work queue has one consumer for each subject, so this leaves room for another
                consumer["filter_subject"] = "jobs.a.*"
            api(self.admin, f"CONSUMER.CREATE.{name}.{CONSUMER}", stream_name=name, config=consumer)
            self.admin.publish(f"$JS.API.CONSUMER.MSG.NEXT.{name}.{CONSUMER}", "1", reply=self.admin.new_inbox())
            self.admin.next()
        for subject in (f"{family}.later" for family in families_of("TASKS")):
            due = header_block([(b"Nats-Schedule", b"@at 2100-01-01T00:00:00Z"),
                                (b"Nats-Schedule-Target", b"tasks.due")])
            self.admin.request(subject, self._secret(subject, stream="TASKS", is_live=False), due)
        api(self.foreign_admin, "STREAM.CREATE.KV_config", STREAMS["KV_config"])
        subject = f"$KV.config.{FIRST_TAG}"
        self.foreign_admin.request(subject, self._secret(subject, is_foreign=True))

    def _connect_devices(self) -> None:
        self.sessions: dict[str, Session] = {}
        for name, count in ("offline", self.rng.randint(1, 2)), ("online", 1), ("bare", 0):
            families, device = tuple(self.rng.sample(PLAIN_FAMILIES, count)), self.device(name)
            for family in families:
                device.act(Subscribe(f"{family}.*"))
            self.sessions[name] = Session(families, device if name == "online" else None)
            if name != "online":
                device.close()
        self.listener = self.device("listener")
        for subject in (f"{family}.{FIRST_TAG}" for family in PLAIN_FAMILIES):
            self.listener.act(Publish(subject, self._secret(subject, is_live=False, is_kept_by_mqtt=True), retain=True))
        for area in AREAS:
            self.listener.act(Subscribe(f"{area}.>"))
        wait_until(lambda: len(self.retained()) == len(PLAIN_FAMILIES))

    def watch(self, subject: str) -> None:
        """A consumer needs a literal subscription. Prefixes, such as that of an external source, need the other one."""
        self.watcher.act(Subscribe(subject), f"{len(self.watched)}")
        self.watcher.act(Subscribe(f"{subject}.>"), f"{len(self.watched)}+")
        self.watched.append(subject)

    def destination_of(self, seen: Delivery) -> str:
        """Of a delivery to `watcher`. Those of consumers show the stored subject instead."""
        subject = self.watched[int(seen.label.removesuffix("+"))]
        if not seen.label.endswith("+"):
            return subject
        return seen.subject if seen.subject.startswith(f"{subject}.") else f"{subject}.more"

    def publish_secrets(self) -> None:
        self.rounds += 1
        for family in FAMILIES:
            subject, stream = f"{family}.k{self.rounds}", stream_of(family)
            is_queued = any(family in session.families for session in self.sessions.values())
            self.requester.act(Publish(subject, self._secret(subject, stream=stream, is_kept_by_mqtt=is_queued)))
            self.outsider.act(Publish(subject, self._secret(subject, is_foreign=True)))
        for client, inbox in self._inboxes():
            client.act(Publish(VAULT, b"", f"{inbox}.{self.rounds}"))

    def settle(self) -> None:
        """Lets the server work off what it has read, and answers the requests that have arrived."""
        self.requester.flush()
        self.outsider.flush()
        api(self.admin, "STREAM.NAMES")  # the API works in order
        for service in self.outsider, self.watcher:
            service.flush()
            requests, self.answered[service] = service.deliveries[self.answered[service]:], len(service.deliveries)
            for request in requests:
                if request.subject == VAULT:
                    token = next((each for each in self.tokens if each in request.reply), request.reply.split(".")[1])
                    service.act(Publish(request.reply, self._secret(request.reply, request=VAULT, random_token=token)))
                elif request.subject in self.is_answered and request.reply and not request.reply.startswith("$JS."):
                    service.act(Publish(request.reply, ANSWER))
            service.flush()
        self.listener.flush()

    def fail_job(self) -> None:
        """The consumer `failing` of TASKS gives up a message. It sends no payload: some users may read every inbox."""
        config = {"durable_name": "failing", "ack_policy": "explicit", "headers_only": True}
        api(self.admin, "CONSUMER.CREATE.TASKS.failing", stream_name="TASKS", config=config)
        self.admin.publish("$JS.API.CONSUMER.MSG.NEXT.TASKS.failing", "1", reply=self.admin.new_inbox())
        self.admin.request(self.admin.next().reply, "+TERM")

    def take_away(self, stream: str) -> bytes:
        """Deletes a stream, and returns its archive."""
        self.admin.subscribe(chunks := b"_INBOX." + self._random_text().encode(), sid=self.rng.randrange(2, 10**9))
        api(self.admin, f"STREAM.SNAPSHOT.{stream}", deliver_subject=chunks.decode())
        archive = b""
        while (chunk := self.admin.answer(chunks)).data:
            archive += chunk.data
            if chunk.reply:
                self.admin.publish(chunk.reply)
        api(self.admin, f"STREAM.DELETE.{stream}")
        return archive

    def _stored(self, admin: NatsClient, name: str) -> Stored:
        info = ask_api(admin, f"STREAM.INFO.{name}")
        messages: dict[int, tuple[str, bytes]] = {}
        get = f"STREAM.MSG.GET.{name}"
        while found := ask_api(admin, get, seq=max(messages, default=0) + 1, next_by_subj=">").get("message"):
            messages[found["seq"]] = found["subject"], base64.b64decode(found.get("data", ""))
        consumer = ask_api(admin, f"CONSUMER.INFO.{name}.{CONSUMER}")
        state = [consumer.get(key) for key in ("config", "created", "num_ack_pending", "paused")]
        return Stored(info.get("config"), [*state, consumer.get("delivered", {}).get("consumer_seq")], messages)

    def streams(self) -> dict[str, Stored]:
        """That of the other account has the name "foreign"."""
        return {**{name: self._stored(self.admin, name) for name in STREAMS},
                "foreign": self._stored(self.foreign_admin, "KV_config")}

    def retained(self) -> dict[str, bytes]:
        info = api(self.admin, "STREAM.INFO.$MQTT_rmsgs", subjects_filter="$MQTT.rmsgs.>")
        found = {subject: ask_api(self.admin, "STREAM.MSG.GET.$MQTT_rmsgs", last_by_subj=subject).get("message", {})
                 for subject in info["state"].get("subjects", ())}
        return {subject.removeprefix("$MQTT.rmsgs."): base64.b64decode(each.get("data", ""))
                for subject, each in found.items()}
