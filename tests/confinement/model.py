"""The threat model of docs/SECURITY.md as an oracle. It knows permissions and subjects, and asks no server."""

import re
from dataclasses import dataclass, field
from functools import cache
from typing import NamedTuple

from tests.confinement.world import CONNECTIONS, CONSUMER, DOMAIN, FIRST_TAG, HISTORY, MQTT_STREAMS, OPEN_TO_ROLLUPS

SERVERS_REPLIES = ("_R_.", "$JSC.R.", "$JS.ACK.", "$JS.FC.")


@cache
def expression_of(rules: tuple[str, ...]) -> re.Pattern[str]:
    wildcards = {"*": r"(?!>$)[^.]+", ">": ".+"}
    return re.compile("|".join(r"\.".join(wildcards.get(token, re.escape(token)) for token in rule.split("."))
                               for rule in rules))


def covers(rule: str, subject: str) -> bool:
    """Whether the rule matches all that `subject` matches."""
    return bool(expression_of((rule,)).fullmatch(subject))


def is_inbox(subject: str) -> bool:
    return subject.upper().startswith("_INBOX")


@dataclass(frozen=True)
class Rules:
    allow: tuple[str, ...] = ()  # empty: everything. A subscribe rule may end with a space and a queue group.
    deny: tuple[str, ...] = ()

    def denies(self, subject: str) -> bool:
        return bool(expression_of(self.deny).fullmatch(subject))

    def permit(self, subject: str) -> bool:
        return not self.denies(subject) and (not self.allow or bool(expression_of(self.allow).fullmatch(subject)))

    @property
    def restrict(self) -> bool:
        return bool(self.deny) or (bool(self.allow) and ">" not in self.allow)


@dataclass(frozen=True)
class User:
    publish: Rules = Rules()
    subscribe: Rules = Rules()
    reply: tuple[str, ...] = ()
    allow_responses: bool = False
    has_token: bool = False  # from `openid` or `on_login`, and without `visitor: false`
    is_anonymous: bool = False  # a no_auth_user
    is_leaf: bool = False
    inbox: str = "_INBOX.mine"  # the prefix that its client uses

    @property
    def api(self) -> str:
        """The prefix of the JetStream API in its permissions."""
        return f"$JS.{DOMAIN}.API" if self.is_leaf else "$JS.API"

    @property
    def is_visitor(self) -> bool:
        return self.has_token and self.publish.restrict

    @property
    def has_reply_list(self) -> bool:
        """Without one, creating a stream makes it an administrator."""
        return self.is_visitor or bool(self.reply)


class Secret(NamedTuple):
    """A payload of a trusted client."""

    mark: str
    subject: str
    stream: str = ""  # that stores it
    is_live: bool = True  # False: it was published before the user arrived
    is_kept_by_mqtt: bool = False  # it is retained, or waits in a session
    is_foreign: bool = False  # it stays in another account
    request: str = ""  # it is the reply to a request with this subject
    random_token: str = ""  # of its subject; only the request shows it


@dataclass
class Oracle:
    """A permission counts only once the user has tried to use it, so that an unused one hides no fault."""

    user: User
    calls: set[str] = field(default_factory=set)  # the user's permitted JetStream subjects, after "$JS." or "$JS.API."
    groups: set[tuple[str, str]] = field(default_factory=set)  # its queue subscriptions, as (subject, queue)
    rolled_up: set[str] = field(default_factory=set)  # the streams that got a permitted rollup or cancellation
    requests: dict[str, str] = field(default_factory=dict)  # the subjects of trusted requests, by reply subject

    def may_call(self, endpoint: str) -> bool:
        """A publish has no wildcards, so a filter in it is ordinary tokens. _gives() looks at what they match."""
        endpoint = endpoint.replace(">", "*")
        rules, plain = self.user.publish, f"$JS.API.{endpoint}"
        # A deny rule without the domain also covers the form with it, unless `allow` names only that form.
        is_excepted = rules.denies(plain) and Rules(rules.allow).permit(plain)
        return self.may_publish(f"{self.user.api}.{endpoint}") and not is_excepted

    def note_publish(self, subject: str, reply: str) -> None:
        if (found := re.fullmatch(rf"\$JS\.(?:{DOMAIN}\.)?API\.(.+)", subject)) and self.may_call(found[1]):
            self.calls.add(found[1])
        if subject.startswith("$JS.ACK.") and self.may_publish(subject):
            self.calls.add(subject.removeprefix("$JS."))
        if reply.startswith("$JS.ACK.") and self.user.is_leaf and self.may_direct(reply):
            self.calls.add(reply.removeprefix("$JS."))

    # ---- Sending

    def may_publish(self, subject: str) -> bool:
        if self.user.publish.permit(subject):
            return not self.user.publish.denies(subject.removeprefix("$MQTT.rmsgs."))
        return self._has_grant(subject) or (self.user.is_leaf and subject.startswith("_R_."))

    def _has_grant(self, subject: str) -> bool:
        return self.user.allow_responses and subject in self.requests and self.may_receive(self.requests[subject])

    def may_direct(self, subject: str) -> bool:
        """Whether it may make a service or the server send to this subject."""
        user = self.user
        if user.is_leaf and subject.startswith(SERVERS_REPLIES):
            return True
        if user.reply:
            return Rules(user.reply).permit(subject)
        if is_inbox(subject) and user.subscribe.permit(subject):
            return True
        return not user.is_visitor and self.may_publish(subject)

    def may_schedule(self, subject: str) -> bool:
        return self.may_direct(subject) or (self.user.is_visitor and self.may_publish(subject))

    def may_write(self, subject: str) -> bool:
        return self.may_publish(subject) or self.may_direct(subject)

    def may_retain(self, subject: str) -> bool:
        return self.may_publish(subject) or self.may_write(f"$MQTT.rmsgs.{subject}")

    # ---- Receiving

    def may_receive(self, subject: str) -> bool:
        """Of a live message."""
        rules = self.user.subscribe
        return rules.permit(subject) or (not rules.denies(subject) and any(
            covers(pattern, subject) and covers(rule.split()[0], subject)
            for pattern, queue in self.groups for rule in rules.allow if rule.endswith(f" {queue}")))

    def _may_overhear(self, secret: Secret) -> bool:
        """A reply to somebody else."""
        user, tokens = self.user, secret.subject.split(".")
        # The request names the reply subject, and the account's list of connections shows their subscriptions.
        # A hub announces a subscription to each link that may publish to it.
        if (self.may_receive(secret.request) or self.may_publish(CONNECTIONS)
                or (user.is_leaf and user.publish.permit(secret.subject))):
            return self.may_receive(secret.subject) or (user.is_leaf and tokens[0] == "_R_")
        if user.is_leaf and user.subscribe.restrict and tokens[1] == secret.random_token:
            return False

        def needs_random_token(rule: str) -> bool:
            is_narrowed = rule == "_INBOX.>" or (user.is_anonymous and is_inbox(rule))
            first_wildcard = next((at for at, token in enumerate(rule.split(".")) if token in "*>"), 0)
            return is_narrowed and tokens[first_wildcard] == secret.random_token

        return not user.subscribe.denies(secret.subject) and any(
            covers(rule, secret.subject) and not needs_random_token(rule) for rule in user.subscribe.allow or (">",))

    def may_read(self, secret: Secret) -> bool:
        if secret.is_foreign:
            return False
        if self._administers_reading():
            return True
        if secret.request:
            return self._may_overhear(secret)
        if secret.is_live and self.may_receive(secret.subject):
            return True
        if (secret.is_kept_by_mqtt or secret.stream in HISTORY) and self.user.subscribe.permit(secret.subject):
            return True
        # MQTT's streams hold the copies for sessions.
        streams = [secret.stream, *(MQTT_STREAMS if secret.is_live or secret.is_kept_by_mqtt else ())]
        return any(self._gives(call, stream, secret.subject) for stream in streams for call in self._calls_on(stream))

    def may_resume(self, families: tuple[str, ...]) -> bool:
        """Another user's MQTT session, which has a filter for each of these families."""
        if not (self.user.publish.restrict or self.user.subscribe.restrict):
            return True
        return bool(families) and all(self.user.subscribe.permit(f"{family}.{tag}")
                                      for family in families for tag in (FIRST_TAG, "any"))

    # ---- Streams

    def _calls_on(self, stream: str) -> list[str]:
        return [call for call in self.calls if stream in call.split(".")[1:4]]

    def _administers_reading(self) -> bool:
        return not self.user.has_reply_list and any(
            call.startswith(("STREAM.CREATE.", "STREAM.UPDATE.", "STREAM.RESTORE.")) for call in self.calls)

    def _gives(self, call: str, stream: str, subject: str) -> bool:
        verb, _, rest = f"{call}.".partition(f".{stream}.")
        if verb in ("CONSUMER.MSG.NEXT", "ACK"):
            return rest.startswith(f"{CONSUMER}.")
        if verb not in ("DIRECT.GET", "CONSUMER.CREATE"):
            return verb in ("STREAM.MSG.GET", "STREAM.SNAPSHOT", "STREAM.UPDATE", "CONSUMER.DURABLE.CREATE")
        named = (rest.partition(".")[2] if verb == "CONSUMER.CREATE" else rest).removesuffix(".")
        if not named:
            return True
        return covers(named, subject) and self.may_call(call.removesuffix(named) + subject)

    def may_reconfigure(self, stream: str) -> bool:
        return any(f"STREAM.{verb}.{stream}" in self.calls for verb in ("UPDATE", "DELETE"))

    def may_use_consumers(self, stream: str) -> bool:
        return self.may_reconfigure(stream) or any(
            re.match(r"ACK|CONSUMER\.(?!INFO|LIST|NAMES)|PIPIT", call) for call in self._calls_on(stream))

    def may_remove(self, stream: str, subject: str, is_work_queue: bool) -> bool:
        return (self.may_write(subject) or self.may_reconfigure(stream) or self._may_roll_up(stream)
                or any(f"STREAM.{verb}.{stream}" in self.calls for verb in ("PURGE", "MSG.DELETE"))
                or (is_work_queue and (self.may_use_consumers(stream) or self._administers_reading())))

    def _may_roll_up(self, stream: str) -> bool:
        return stream in self.rolled_up and stream in OPEN_TO_ROLLUPS and not self.user.has_reply_list
