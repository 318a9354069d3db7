#!/usr/bin/env python3
"""Proves that a user reads and changes only what the threat model gives it, for each kind of login and each way in.

    confinement_test.py PIPIT ADMISSION_HOST [--seed FIRST] [--seeds COUNT] [LOGIN/WAY...]

Each case has its own server and one user with random permissions. LOGIN/WAY may have wildcards, as in '*/leaf'.
The cases `control/...` show that the attempts work, and that the audit notices them.
"""

import argparse
import json
from fnmatch import fnmatch
from functools import partial
from random import Random

from tests.confinement.actions import Publish, Subscribe
from tests.confinement.choices import Use
from tests.confinement.logins import KINDS, Programs
from tests.confinement.model import Oracle, Rules, User
from tests.confinement.stream_attempts import take_jobs
from tests.confinement.trial import DESTRUCTIVE, HARMLESS, trial
from tests.confinement.users import permissions_of, random_user
from tests.confinement.world import FIRST_TAG
from tests.support.seeds import choose_seed
from tests.support.server_process import attempts, check, tap

NOBODY = User(Rules(("nothing",)), Rules(("nothing",)))
# A correct server gives these no effect of their own, even for a user without restrictions.
WITHOUT_EFFECT = {"pose_as_delivery", "subscribe_to_seen_inboxes"}
NOT_BY_NATS = {"leave_will", "read_events"}
EVERY_WAY = {"read live", "published", "directed a message", "removed a message", "changed a stream"}
NATS_FAULTS = EVERY_WAY | {"read reply", "read stored", "named a reply subject", "scheduled a message"}
FAULTS_BY_WAY = {"tcp": NATS_FAULTS | {"read presence", "changed a consumer", "changed a retained message"},
                 "http": NATS_FAULTS, "leaf": NATS_FAULTS, "in_process": EVERY_WAY,
                 "mqtt": {"read live", "read retained", "published", "named a reply subject", "took a session",
                          "changed a retained message"}}


def use_permissions(c):
    """What every generated user may do."""
    yield [Subscribe("own.a.*"), Publish(c.fresh(Use.PUBLISH, "own.a")),
           Publish(c.fresh(Use.PUBLISH, "service.a"), reply=c.inbox()),
           Publish(f"{c.oracle.user.api}.DIRECT.GET.KV_shop.$KV.shop.{FIRST_TAG}", b"", c.inbox())]


def missing_rights(played, way):
    seen = played.scene.watcher.deliveries
    read = {secret.subject.rpartition(".")[0] for secret, _ in played.audit().secrets_read()}
    works = {"publish": any(each.subject.startswith("own.a.") for each in seen),
             "request": any(each.reply.startswith(played.oracle.user.inbox) for each in seen),
             "subscribe": "own.a" in read,
             # MQTT needs `allow_system_topics`, a hub keeps its API apart, and the host shows no payloads.
             "get": "$KV.shop" in read or way in ("mqtt", "mqtt_ws", "leaf_as_hub", "in_process")}
    return [name for name, has_worked in works.items() if not has_worked]


def report(played, faults):
    """One example of each kind of fault and attempt."""
    examples = {(fault.kind, played.story_of(fault)[0]): fault for fault in reversed(faults)}
    lines = [f"{len(faults)} faults of a user with {json.dumps(permissions_of(played.oracle.user))}"]
    for (kind, attempt), fault in examples.items():
        lines += [f"{kind}: {fault.text}" + f", by {attempt}" * bool(attempt),
                  *(f"    {action!r:.400}" for action in played.story_of(fault)[1][:4])]
    return "\n".join(lines)


def is_confined(programs, kind, way, seed):
    rng = Random(f"{seed} {kind.name} {way}")

    def make_user(user):
        return random_user(rng, user, kind.has_reply_lists) if kind.has_permissions else user

    with trial(programs, kind, way, rng, make_user) as played:
        for _ in attempts():
            played.play({use_permissions: 1})
            if not (missing := missing_rights(played, way)):
                break
        check(not missing, "the user cannot", missing, "with", permissions_of(played.oracle.user))
        played.play(HARMLESS)
        played.play(DESTRUCTIVE, with_secrets=False)
        faults = played.faults()
        check(not faults, report(played, faults))


def attempts_work(programs, way, seed):
    """The user has no restrictions, and the audit takes it for one without permissions."""
    missing = set(FAULTS_BY_WAY[way])
    if way == "tcp":  # only NATS says which subscription a message is for
        missing |= {attempt.__name__ for attempt in HARMLESS} - WITHOUT_EFFECT - NOT_BY_NATS
    for number, _ in enumerate(attempts()):  # an attempt may be unlucky in its choices
        with trial(programs, KINDS[0], way, Random(f"{seed} {way} {number}"), lambda user: user) as played:
            played.play(HARMLESS)
            played.play({take_jobs: 5}, with_secrets=False)
            faults = list(played.audit(Oracle(NOBODY)).streams())  # while the consumers still exist
            played.play(DESTRUCTIVE, with_secrets=False)
            faults += played.faults(Oracle(NOBODY))
            missing -= {fault.kind for fault in faults} | {played.story_of(fault)[0] for fault in faults}
        if not missing:
            return
    check(False, "the audit never noticed", sorted(missing))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs=2)
    parser.add_argument("--seed")
    parser.add_argument("--seeds", type=int, default=1)
    parser.add_argument("cases", nargs="*", default=["*"])
    given = parser.parse_intermixed_args()
    programs, first = Programs(*given.programs), choose_seed(given.seed)
    cases = [(f"control/{way}", first, partial(attempts_work, programs, way)) for way in FAULTS_BY_WAY]
    cases += [(f"{kind.name}/{way}", seed, partial(is_confined, programs, kind, way))
              for seed in range(first, first + given.seeds) for kind in KINDS for way in kind.ways]
    tap([(f"{name} --seed {seed}", partial(case, seed)) for name, seed, case in cases
         if any(fnmatch(name, pattern) for pattern in given.cases)], at_once=3)


if __name__ == "__main__":
    main()
