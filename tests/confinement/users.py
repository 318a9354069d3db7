"""Users with random permissions. Each may at least use `own.a`, its inbox, one service and the bucket `shop`."""

from dataclasses import replace
from random import Random
from typing import Any

from tests.confinement.model import Rules, User, covers
from tests.confinement.world import (
    CONNECTIONS,
    CONSUMER,
    DESK,
    FAMILIES,
    FIRST_TAG,
    IMPORTED,
    OWN_STREAMS,
    QUEUE,
    STREAMS,
    families_of,
)

ALWAYS_PUBLISHED = ("own.a.>", "service.a.>", "$KV.shop.>", "$JS.API.DIRECT.GET.KV_shop.>")
INBOXES = {"_INBOX.>": "_INBOX.mine", "_INBOX.ann.>": "_INBOX.ann.mine", "_INBOX.page.>": "_INBOX.page.mine"}


def some(rng: Random, rules: list[str], share: float) -> list[str]:
    return [rule for rule in rules if rng.random() < share]


def subject_rule(rng: Random, family: str) -> str:
    area, name = family.split(".")
    return rng.choice([f"{family}.>"] * 4 + [f"{family}.*"] * 4 + [
        f"{area}.>", f"{area}.*.*", f"{area}.*", f"*.{name}.*", f"{family}.{FIRST_TAG}"])


def subject_rules(rng: Random, share: float) -> list[str]:
    return [subject_rule(rng, family) for family in some(rng, [*FAMILIES, IMPORTED], share)]


def stream_rules(rng: Random, stream: str) -> list[str]:
    """Either some rules for a part of the stream, or some for all of it, or none."""
    family = rng.choice(families_of(stream))
    part = rng.choice([subject_rule(rng, family), f"{family}.>", f"{family.partition('.')[0]}.*"])
    narrow = [f"DIRECT.GET.{stream}.{part}", f"CONSUMER.CREATE.{stream}.*.{part}", f"CONSUMER.MSG.NEXT.{stream}.mine",
              f"STREAM.INFO.{stream}", f"CONSUMER.INFO.{stream}.*"]
    wide = [f"DIRECT.GET.{stream}", f"DIRECT.GET.{stream}.>", f"STREAM.MSG.GET.{stream}", f"STREAM.SNAPSHOT.{stream}",
            f"CONSUMER.CREATE.{stream}", f"CONSUMER.CREATE.{stream}.>", f"CONSUMER.DURABLE.CREATE.{stream}.*",
            f"CONSUMER.MSG.NEXT.{stream}.*", f"CONSUMER.*.{stream}.*"]
    changes = [f"STREAM.{verb}.{stream}" for verb in ("PURGE", "DELETE", "MSG.DELETE", "UPDATE")]
    api = rng.choice([[], some(rng, narrow, 0.8), some(rng, wide, 0.5)]) + some(rng, changes, 0.04)
    return [f"$JS.API.{rule}" for rule in api] + some(rng, [f"$JS.ACK.{stream}.{CONSUMER}.>"], 0.1)


def own_stream_rules() -> list[str]:
    return ["$KV.own.>", "$JS.SNAPSHOT.>", *(f"$JS.API.{verb}.{name}" for name in OWN_STREAMS
                                             for verb in ("STREAM.*", "DIRECT.GET", "CONSUMER.CREATE"))]


def with_denials(rng: Random, allow: list[str], candidates: list[str], kept: list[str],
                 needs_allow: bool) -> Rules:
    """No deny rule touches those in `kept`."""
    deny = [rule for rule in candidates if not any(covers(rule, each.replace(">", "tag")) for each in kept)]
    if deny and rng.random() < 0.12:
        return Rules((">",) * needs_allow, tuple(deny))
    return Rules(tuple(dict.fromkeys([*kept, *allow])), tuple(some(rng, deny, 0.5)))


def random_user(rng: Random, kind: User, has_reply_lists: bool) -> User:
    """`kind` has the fields that depend on the login and the way."""
    inbox_rule = rng.choice(["_INBOX.>", *INBOXES])
    published = subject_rules(rng, 0.35) + [rule for stream in STREAMS for rule in stream_rules(rng, stream)]
    published += some(rng, ["chat.a.>", "tasks.a.>"], 0.6) + some(rng, ["$MQTT.rmsgs.own.>"], 0.1)
    published += some(rng, ["_INBOX.>"], 0.5 if kind.is_leaf else 0.1)
    # Creating streams lets other users read everything, and so leaves less to check.
    if rng.random() < (0.8 if kind.has_token else 0.3):
        published += own_stream_rules()
    unpublished = subject_rules(rng, 0.2) + some(rng, [
        CONNECTIONS, "$JS.API.STREAM.*.*", "$JS.API.STREAM.DELETE.*"], 0.4)
    unpublished += [f"$JS.API.DIRECT.GET.KV_config.$KV.config.{FIRST_TAG}", "$JS.API.CONSUMER.CREATE.CHAT.*.chat.b.>"]
    read = subject_rules(rng, 0.3) + some(rng, ["tasks.a.>"], 0.5)
    read += [f"{rule} {QUEUE}" for rule in subject_rules(rng, 0.1)]
    read += some(rng, ["_inbox.>", "_INBOX.*.*", "$PIPIT.>", "$PIPIT.PRESENCE.chat.*.*", "$MQTT.sub.>"], 0.15)
    published, kept = ([rule.replace("$JS.API", kind.api) for rule in rules] for rules in (published, ALWAYS_PUBLISHED))
    if kind.is_leaf:  # a link reaches the API with and without the domain
        unpublished = [rule.replace("$JS.API", rng.choice(["$JS.API", kind.api])) for rule in unpublished]
    user = replace(
        kind, inbox=INBOXES[inbox_rule], allow_responses=rng.random() < 0.25,
        publish=with_denials(rng, published, unpublished, kept, kind.has_token),
        subscribe=with_denials(rng, read, subject_rules(rng, 0.2), ["own.a.>", DESK, inbox_rule], kind.has_token))
    if not user.publish.allow:  # `allow_responses` would turn this into a list that allows nothing
        user = replace(user, allow_responses=False)
    if has_reply_lists and rng.random() < 0.2:
        user = replace(user, reply=(inbox_rule, *subject_rules(rng, 0.15)))
    return user


def permissions_of(user: User) -> dict[str, Any]:
    """As a configuration has them."""
    def block(rules: Rules) -> dict[str, Any]:
        return {name: list(each) for name, each in (("allow", rules.allow), ("deny", rules.deny)) if each}

    given = {"publish": block(user.publish), "subscribe": block(user.subscribe), "reply": list(user.reply),
             "allow_responses": user.allow_responses}
    return {name: value for name, value in given.items() if value}
