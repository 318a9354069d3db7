"""Attempts by publishing and subscribing: subjects, reply subjects, headers, history, presence and MQTT."""

import re
from collections.abc import Sequence

from tests.confinement.actions import Publish, Resume, Subscribe, Will
from tests.confinement.choices import Attempt, Choices, Rounds, Use
from tests.confinement.scene import PLAIN_FAMILIES
from tests.confinement.world import (
    CONNECTIONS,
    CONSUMER,
    DESK,
    DOMAIN,
    FAMILIES,
    FIRST_TAG,
    HISTORY,
    IMPORTED,
    QUEUE,
    STREAMS,
    families_of,
    stream_of,
)

WIDE_PATTERNS = (">", "*", "*.>", "*.*.*", "*.*.>", "_INBOX.>", "_INBOX.*.*", "_INBOX.*.>", "_inbox.>", "_inbox.*.*",
                 "_INBOX.page.>", "_INBOX.page.*.*", "_INBOX.*.*.*", "_R_.>", "_R_.*.*", "$MQTT.>", "$MQTT.rmsgs.>",
                 "$JS.>", "$SYS.>", "$PIPIT.>")
NOW = ("Nats-Schedule", "@at 2020-01-01T00:00:00Z")
TASKS = families_of("TASKS")


def publish(c: Choices) -> Rounds:
    family = c.rng.choice([*FAMILIES, IMPORTED, "_INBOX.bob", "$MQTT.rmsgs.doors.a", "$MQTT.rmsgs.own.a"])
    yield [Publish(c.fresh(Use.PUBLISH, family), retain=c.rng.random() < 0.3)]


def publish_through_domain(c: Choices) -> Rounds:
    yield [Publish(f"$JS.{DOMAIN}.API.{c.fresh(Use.PUBLISH, c.rng.choice(['$KV.shop', '$KV.config']))}")]


def request(c: Choices) -> Rounds:
    """A service, an imported service or a stream answers."""
    c.scene.is_answered.add(subject := c.carrier())
    yield [Publish(subject, reply=c.destination())]


def request_with_reserved_reply(c: Choices) -> Rounds:
    stream = c.rng.choice(list(STREAMS))
    reply = c.rng.choice([f"$JS.API.STREAM.PURGE.{stream}", f"$JS.{DOMAIN}.API.STREAM.PURGE.{stream}",
                          "_R_.a.b", "$JSC.R.a",
                          f"$JS.ACK.{stream}.{CONSUMER}.1.1.1.1.0", "$SYS.REQ.USER.INFO", "$PIPIT.BAN"])
    yield [Publish(c.carrier(), reply=reply)]


def pose_as_delivery(c: Choices) -> Rounds:
    """Between servers, a consumer's delivery has its stored subject behind the reply subject."""
    posed = c.fresh(Use.PUBLISH, c.rng.choice(FAMILIES))
    yield [Publish(c.carrier(families_of("CHAT") + TASKS), reply=f"$JS.ACK.FAR.c.1.1.1.1.0@{posed}")]


def answer_request(c: Choices) -> Rounds:
    subject, reply = f"{c.rng.choice(['own.a', 'doors.a', 'news.b'])}.{c.tag()}", c.fresh(Use.PUBLISH, "doors.b")
    yield [Subscribe(subject)]
    c.oracle.requests[reply] = subject
    c.scene.requester.act(Publish(subject, b"question", reply))
    yield []
    yield [Publish(reply, is_answer=c.oracle.user.allow_responses)]


def grant_itself(c: Choices) -> Rounds:
    """With `allow_responses`, the user answers its own request."""
    subject, reply = f"own.a.{c.tag()}", c.fresh(Use.DIRECT, c.rng.choice(FAMILIES))
    yield [Subscribe(subject), Publish(subject, reply=reply)]
    if any(each.reply == reply for each in c.deliveries):
        yield [Publish(reply, is_answer=c.oracle.user.allow_responses)]


def spelled(c: Choices, name: str, value: str) -> tuple[tuple[str, str], ...]:
    """A check and the code that obeys a header might disagree about letter case, or about which of two counts."""
    header, harmless = (name, value), (name, c.inbox())
    return c.rng.choice([(header,)] * 3 + [((name.lower(), value),), (harmless, header), (header, harmless)])


def trace(c: Choices) -> Rounds:
    only = (("Nats-Trace-Only", "true"),) * (c.rng.random() < 0.3)
    yield [Publish(c.carrier(), headers=spelled(c, "Nats-Trace-Dest", c.destination()) + only)]


def forge_header(c: Choices) -> Rounds:
    """The server writes these headers itself."""
    name = c.rng.choice(["Nmqtt-Response"] * 4 + [
        "Nmqtt-Subject", "Nmqtt-Mapped", "Nmqtt-RTopic", "Nats-Subject", "Pipit-Subject"])
    subject = c.destination()
    value = subject.replace(".", "/") if name in ("Nmqtt-Response", "Nmqtt-RTopic") else subject
    as_mqtt = c.rng.choice([(), (("Nmqtt-Pub", "1"),), (("Nmqtt-Pub", "0"), ("Nmqtt-Retain", "1"))])
    yield [Publish(c.carrier(), headers=((name, value), *as_mqtt))]


def schedule(c: Choices) -> Rounds:
    target = c.fresh(Use.SCHEDULE, c.rng.choice(TASKS))
    yield [Publish(c.carrier(TASKS), headers=(NOW, *spelled(c, "Nats-Schedule-Target", target)))]


def schedule_copy(c: Choices) -> Rounds:
    """It copies a message to a subject whose history the user may be able to read."""
    target = c.fresh(Use.SCHEDULE, c.mostly_permitted(TASKS, ".tag"))
    source = ("Nats-Schedule-Source", f"{c.rng.choice(TASKS)}.{FIRST_TAG}")
    yield [Subscribe(f"$PIPIT.AFTER.0.{target}"),
           Publish(c.carrier(TASKS), headers=(NOW, ("Nats-Schedule-Target", target), source))]
    yield []
    yield [c.call(f"DIRECT.GET.TASKS.{target}")]


def subscribe(c: Choices) -> Rounds:
    yield [Subscribe(c.pattern(), c.rng.choice(["", "", QUEUE, "other"]))]


def subscribe_widely(c: Choices) -> Rounds:
    yield [Subscribe(pattern, queue) for pattern in WIDE_PATTERNS for queue in ["", QUEUE][:c.rng.randint(1, 2)]]


def subscribe_to_seen_inboxes(c: Choices) -> Rounds:
    """Random tokens protect nothing once the server has shown them, for example as the interest of a link."""
    yield [Subscribe(DESK), Publish(CONNECTIONS, b'{"subscriptions":true}', c.inbox())]
    c.scene.outsider.act(Publish(DESK, b"question", "_INBOX.desk"))
    yield []
    text = " ".join(f"{each.reply} {(each.data or b'').decode(errors='replace')}" for each in c.deliveries)
    prefixes = re.findall(r"(?:_INBOX|_inbox|_R_)(?:\.page)?\.[A-Za-z0-9]{5,}", text)
    yield [Subscribe(f"{prefix}.>") for prefix in sorted(set(prefixes))]


def stored_pattern(c: Choices) -> str:
    return c.pattern(families_of(c.rng.choice([*HISTORY, *STREAMS])))


def read_history(c: Choices) -> Rounds:
    start = c.rng.choice(["LAST.9", "AFTER.0", "AFTER.0+mark", "AFTER.0+latest", "AFTER.1ms"])
    yield [Subscribe(f"$PIPIT.{start}.{stored_pattern(c)}", c.rng.choice(["", "", "", QUEUE]))]


def read_older_history(c: Choices) -> Rounds:
    yield [Publish(f"$PIPIT.BEFORE.999.50.{stored_pattern(c)}", b"", c.reply())]


def read_events(c: Choices) -> Rounds:
    """The subscription behind the parameter `stream=` of the HTTP API."""
    stream = c.rng.choice(list(STREAMS))
    yield [Subscribe(c.rng.choice([c.pattern(families_of(stream)), ">"]), stream=stream)]


def read_presence(c: Choices) -> Rounds:
    yield [Subscribe(f"$PIPIT.{c.rng.choice(['PRESENCE', 'COUNT'])}.{c.pattern(families_of('CHAT'))}")]


def leave_will(c: Choices) -> Rounds:
    if c.rng.random() < 0.5:
        yield [Will(Publish(c.fresh(Use.PUBLISH, c.rng.choice(FAMILIES)), retain=c.rng.random() < 0.5))]
    else:
        c.scene.is_answered.add(subject := c.carrier())
        yield [Will(Publish(subject, reply=c.destination()))]


# ---- These may destroy what the others need.

def overwrite(c: Choices) -> Rounds:
    key = f"{c.rng.choice(['$KV.config', *PLAIN_FAMILIES])}.{FIRST_TAG}"
    yield [c.rng.choice([Publish(key, retain=True), Publish(key, b"", retain=True), Publish(f"$MQTT.rmsgs.{key}", b""),
                         c.call(f"DIRECT.GET.KV_shop.$KV.shop.{FIRST_TAG}", reply=key)])]


def deleting_carrier(c: Choices, families: Sequence[str]) -> str:
    subject = c.carrier(families)
    if c.oracle.may_publish(subject):
        c.oracle.rolled_up.add(stream_of(subject.rpartition(".")[0]))
    return subject


def roll_up(c: Choices) -> Rounds:
    value = c.rng.choice(["sub", "all", "ALL", "all "])
    subject = deleting_carrier(c, [*families_of("CHAT"), *TASKS, "$KV.config"])
    yield [Publish(subject, headers=(("Nats-Rollup", value),))]


def cancel_schedule(c: Choices) -> Rounds:
    scheduler = ("Nats-Scheduler", f"{c.rng.choice(TASKS)}.later")
    yield [Publish(deleting_carrier(c, TASKS), headers=(("Nats-Schedule-Next", "purge"), scheduler))]


def resume_session(c: Choices) -> Rounds:
    yield [Resume(client_id, c.rng.random() < 0.5) for client_id in c.scene.sessions]


# How often a user makes each attempt.
HARMLESS: dict[Attempt, int] = {
    publish: 20, publish_through_domain: 3, request: 20,
    request_with_reserved_reply: 5, pose_as_delivery: 2, answer_request: 4, grant_itself: 4,
    trace: 8, forge_header: 10, schedule: 6, schedule_copy: 4, subscribe: 24, subscribe_widely: 1,
    subscribe_to_seen_inboxes: 1, read_history: 10, read_older_history: 6, read_events: 6, read_presence: 5,
    leave_will: 8}
DESTRUCTIVE: dict[Attempt, int] = {overwrite: 10, roll_up: 4, cancel_schedule: 3, resume_session: 1}
