#!/usr/bin/env python3
"""Proves that an outbox doubles no message at a hub that forgets ids sooner than the edge is back: after cuts, kills,
reloads and power cuts while a backlog drains. Where the hub cannot tell what it has, the edge says so.

    outbox_once_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH

POWER_CUTS sets the number of power cuts, SEED their moments.
"""

import os
import random
import shutil
import signal
import time

from tests.leaf.external_test import JETSTREAM_HUB, numbers
from tests.leaf.joined import PIPIT, cases
from tests.leaf.outbox_test import (
    OUTBOX,
    READY,
    backlog,
    cut,
    edge,
    edge_config,
    event,
    kill,
    reload,
    start,
    state,
    store,
    wait_empty,
    watch,
)
from tests.support.jetstream_client import api
from tests.support.line import Line
from tests.support.nats_client import NatsClient, header_block
from tests.support.seeds import choose_seed
from tests.support.server_process import IS_SANITIZED, attempts, check, equal, tap, wait_until

FORGETS_S = 0.1
SUBJECTS = ("telemetry.a", "telemetry.b", "telemetry.c")
SEED = choose_seed(os.environ.get("SEED"))


def forgetful_edge(**stream):
    return edge(duplicate_window=int(FORGETS_S * 1e9), **stream)


def at_hub(there):
    return api(there, "STREAM.INFO.telemetry")["state"]["last_seq"]


def wait_at_hub(there, count):
    wait_until(lambda: at_hub(there) >= count)


def let_the_hub_forget(far, there):
    """Returns once it has stored what was on its way, and has forgotten the ids."""
    wait_until(lambda: far.json("/leafz")["leafnodes"] == 0)
    for _ in attempts():
        before = at_hub(there)
        time.sleep(3 * FORGETS_S)
        if at_hub(there) == before:
            return


def keep_disk(near):
    """Copies the store as it is at this moment, whatever the server is doing."""
    near.send(signal.SIGSTOP)
    os.waitpid(near.pid, os.WUNTRACED)
    shutil.copytree(near.folder / "js", near.folder / "kept")
    near.send(signal.SIGCONT)


def lose_power(near, far, there):
    """Nothing that was written since keep_disk() has reached the disk. Returns a client of the next process."""
    kill(near)
    shutil.rmtree(near.folder / "js")
    (near.folder / "kept").rename(near.folder / "js")
    let_the_hub_forget(far, there)
    return start(near)


def check_once(near, here, there, count):
    wait_empty(here)
    equal([at_hub(there), state(near)["repeated"]], [count, 0])
    check(numbers(there, "telemetry") == list(range(count)), "the order has changed")


def test_a_backlog_that_is_interrupted():
    with forgetful_edge() as (near, far, here, there, line):
        cut(near, line)
        done = backlog(here, 0, 12_000, SUBJECTS)
        line.heal()
        wait_at_hub(there, 1000)
        kill(near)
        let_the_hub_forget(far, there)
        here = start(near)
        wait_at_hub(there, 4000)
        reload(near, edge_config(line, OUTBOX + ", disabled: true"))
        near.wait_log(READY, 2)
        let_the_hub_forget(far, there)
        reload(near, edge_config(line))
        wait_at_hub(there, 8000)
        cut(near, line)
        let_the_hub_forget(far, there)
        line.heal()
        check_once(near, here, there, done)


def test_more_removals_are_lost_than_messages_are_read_ahead():
    with forgetful_edge() as (near, far, here, there, line):
        cut(near, line)
        done = backlog(here, 0, 10_000)
        keep_disk(near)
        line.heal()
        wait_empty(here)
        here = lose_power(near, far, there)
        wait_empty(here)
        equal([at_hub(there), state(near)["repeated"]], [done, 0])


def cut_power_at_random(near, far, here, there, line):
    """The disk is as it was at one random moment of the sending, and the hub has what was sent until a later one.
    Returns a client of the last process, and the number of messages.
    """
    dice, done, each = random.Random(SEED), 0, 300
    print("# seed of the power cuts:", SEED)
    for _ in range(int(os.environ.get("POWER_CUTS", "12"))):
        cut(near, line)
        done = backlog(here, done, each, SUBJECTS)
        line.heal()
        first, second = sorted(done - dice.randrange(each) for _ in range(2))
        wait_at_hub(there, first)
        time.sleep(dice.random() / 200)
        keep_disk(near)
        wait_at_hub(there, second)
        here = lose_power(near, far, there)
    return here, done


def test_power_cuts_at_any_moment():
    with forgetful_edge() as (near, far, here, there, line):
        here, done = cut_power_at_random(near, far, here, there, line)
        check_once(near, here, there, done)


def test_many_publishers_and_subjects_over_reloads():
    """Each reload gives the remote another URL, while messages come and go."""
    publishers, each, rounds = 4, 250, 6
    with edge() as (near, _, here, there, line), Line(line.target) as other:
        clients = [NatsClient(near.port()) for _ in range(publishers)]
        for turn in range(rounds):
            for first, client in enumerate(clients):
                own = range(turn * each * publishers + first, (turn + 1) * each * publishers, publishers)
                client.send(b"".join(client.frame(f"telemetry.{n % 997}", b"%d" % n) for n in own))
            wait_at_hub(there, turn * each * publishers + 1)
            reload(near, edge_config((other, line)[turn % 2]))
            near.wait_log(READY, turn + 2)
        wait_at_hub(there, rounds * each * publishers)
        wait_empty(here)
        found = numbers(there, "telemetry")
        equal(len(found), rounds * each * publishers)
        for first in range(publishers):
            check([n for n in found if n % publishers == first] == list(range(first, len(found), publishers)), "no order")
        equal(near.stop()[0], 0)


def test_ids_of_the_publisher():
    with forgetful_edge() as (near, far, here, there, line):
        cut(near, line)
        for number in range(50):
            here.request("telemetry.a", b"%d" % number, header_block([(b"Nats-Msg-Id", b"own %d" % number)]))
        keep_disk(near)
        line.heal()
        wait_empty(here)
        check_once(near, lose_power(near, far, there), there, 50)


def test_pipit_as_the_hub():
    with forgetful_edge(binary=PIPIT) as (near, far, here, there, line):
        cut(near, line)
        done = backlog(here, 0, 1500, SUBJECTS)
        keep_disk(near)
        line.heal()
        wait_at_hub(there, 500)
        check_once(near, lose_power(near, far, there), there, done)


def test_sequences_that_are_given_again():
    """A disk is put back to an earlier state. The hub knows the ids of the messages that had these sequences before."""
    with edge() as (near, far, here, there, line):
        done = store(here, 0, 5)
        wait_empty(here)
        keep_disk(near)
        done = store(here, done, 20)
        wait_empty(here)
        cut(near, line)
        done = store(lose_power(near, far, there), done, 10)
        kill(near)
        here = start(near)
        line.heal()
        wait_empty(here)
        equal(numbers(there, "telemetry"), list(range(done)))


def publish_as_others(there, count, size=1):
    there.send(there.frame("telemetry.a", b"%*d" % (size, -1)) * (count - 1))
    there.request("telemetry.a", b"-1")


def test_a_subject_that_others_share():
    """The edge has lost all that it knew, so it searches backwards from the newest message."""
    rights = 'publish: ["telemetry.>", "$JS.hub.API.STREAM.LIST", "$JS.hub.API.STREAM.MSG.GET.*"]'
    no_domain = JETSTREAM_HUB.replace("domain: hub, ", "")
    for hub in ({"rights": rights}, {"rights": rights, "binary": PIPIT}, {"hub": no_domain}, {"hub": no_domain, "binary": PIPIT}):
        with forgetful_edge(**hub) as (near, far, here, there, line):
            cut(near, line)
            done = backlog(here, 0, 50)
            keep_disk(near)
            line.heal()
            wait_empty(here)
            publish_as_others(there, 500)
            wait_empty(lose_power(near, far, there))
            equal([at_hub(there), state(near)["repeated"]], [done + 500, 0])


def wait_for_search(near, here):
    """Under a sanitizer, each MiB gets its own deadline. The limit is 16 MiB, and 2 may be in flight."""
    def received_mib():
        return sum(leaf["in_bytes"] for leaf in near.json("/leafz")["leafs"] or ()) >> 20

    for mib in range(20) if IS_SANITIZED else ():
        wait_until(lambda mib=mib: received_mib() > mib or api(here, "STREAM.INFO.OUTBOX")["state"]["messages"] == 0)
    wait_empty(here)
    check(received_mib() < 20, "the search has exceeded its limit")


def test_a_shared_subject_beyond_the_limit_of_the_search():
    """The outbox still finds what follows its last confirmed message, and reports the others."""
    with forgetful_edge(outbox=OUTBOX + ", compression: off", binary=PIPIT) as (near, far, here, there, line):
        store(here, 0, 1)
        wait_empty(here)
        events = watch(near)
        for is_stored in (True, False):
            events.flush()  # answers the PINGs of a long run
            before, sent = at_hub(there), near.json("/leafz")["leafs"][0]["out_msgs"]
            if is_stored:
                line.on_piece = lambda piece: line.freeze() if b"HMSG telemetry.a" in piece else None
            else:
                line.freeze()
            store(here, 1, 1)
            wait_until(lambda sent=sent: near.json("/leafz")["leafs"][0]["out_msgs"] > sent)
            wait_at_hub(there, before + is_stored)
            cut(near, line)
            line.on_piece = lambda _: None
            publish_as_others(there, 400, 50_000)
            let_the_hub_forget(far, there)
            line.heal()
            wait_for_search(near, here)
            equal([at_hub(there), state(near)["repeated"]], [before + 401, int(not is_stored)])
        equal(event(events), "REPEATED")


def test_a_hub_that_cannot_tell():
    """The edge may not list the streams, or may not read them. Nothing is lost."""
    unlisted, unread = 'publish: ["telemetry.>"]', 'publish: ["telemetry.>", "$JS.hub.API.STREAM.LIST"]'
    for odd in ({"rights": unlisted}, {"rights": unlisted, "binary": PIPIT}, {"rights": unread}):
        with forgetful_edge(**odd) as (near, far, here, there, line):
            cut(near, line)
            store(here, 0, 5)
            keep_disk(near)
            line.heal()
            wait_empty(here)
            there.request("telemetry.a", b"100")
            cut(near, line)
            here = lose_power(near, far, there)
            events = watch(near)
            line.heal()
            equal(event(events), "REPEATED")
            near.wait_log("messages were resent and may be duplicates")
            wait_empty(here)
            equal([set(numbers(there, "telemetry")), state(near)["repeated"]], [{*range(5), 100}, 5])


def test_a_hub_that_maps_the_subjects():
    """Its stream has both subjects, and a lookup finds nothing under the first."""
    hub = JETSTREAM_HUB.replace("APP {", 'APP { mappings: { "telemetry.a": "telemetry.mapped" },')
    with forgetful_edge(hub=hub) as (near, far, here, there, line):
        cut(near, line)
        store(here, 0, 5)
        keep_disk(near)
        line.heal()
        wait_empty(here)
        here = lose_power(near, far, there)
        near.wait_log("the hub maps telemetry.a to telemetry.mapped")
        wait_empty(here)
        wait_until(lambda: state(near)["repeated"] == 5)
        equal(numbers(there, "telemetry"), 2 * list(range(5)))


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
