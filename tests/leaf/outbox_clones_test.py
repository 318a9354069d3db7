#!/usr/bin/env python3
"""Proves that outboxes on copies of one disk lose nothing without a `server_name`, and that a message keeps the name under
which it was stored, so that restarts and restores repeat nothing.

    outbox_clones_test.py PIPIT [CASE]     $OLD_PIPIT: the binary of the previous release
"""

import os
import shutil

from tests.leaf.external_test import add_stream, numbers
from tests.leaf.fleet import Fleet, store, without_name
from tests.leaf.joined import PIPIT, cases
from tests.leaf.outbox_once_test import FORGETS_S, at_hub, let_the_hub_forget
from tests.support.jetstream_client import api, await_stream
from tests.support.nats_client import NatsClient
from tests.support.server_process import Skipped, beside_genuine, equal, tap, wait_until

NAMES = "_pipit.names"


def add_unnamed(fleet, name, image=None, binary=PIPIT):
    return fleet.add(name, image, binary, more="", edit=without_name)


def add_forgetful_stream(fleet, **config):
    add_stream(fleet.office, "telemetry", subjects=["telemetry.>"], duplicate_window=int(FORGETS_S * 1e9), **config)


def report(edge, first, count):
    store(edge.client, [("telemetry.shared", str(number)) for number in range(first, first + count)])


def drain(edge):
    edge.line.heal()
    await_stream(edge.client, "OUTBOX", messages=0)


def restart(edge):
    edge.kill()
    edge.start()


def stream_config(edge):
    return api(edge.client, "STREAM.INFO.OUTBOX")["config"]


def send_and_forget(fleet, edge, count):
    """The hub gets the backlog, and the edge's disk then returns to the state before that. Leaves the edge stopped."""
    folder = edge.server.folder
    edge.server.stop()
    shutil.copytree(folder / "store", folder / "kept")
    edge.start()
    drain(edge)
    equal(at_hub(fleet.office), count)
    edge.server.stop()
    shutil.rmtree(folder / "store")
    (folder / "kept").rename(folder / "store")
    let_the_hub_forget(fleet.hubs[0], fleet.office)


def check_an_outage_of_one_clone(hub, binary_of_image):
    """The other clone's messages on the same subject have higher sequences and later times."""
    with Fleet(hub) as fleet:
        add_forgetful_stream(fleet)
        image = add_unnamed(fleet, "image", binary=binary_of_image)
        report(image, 0, 1)
        drain(image)
        image.server.stop()
        first, second = add_unnamed(fleet, "a", image), add_unnamed(fleet, "b", image)
        report(first, 1, 1)
        drain(first)
        first.line.freeze()
        report(first, 2, 20)
        first.kill()
        first.line.cut()
        report(second, 22, 30)
        drain(second)
        first.start()
        drain(first)
        equal([sorted(numbers(fleet.office, "telemetry")), first.outbox()["repeated"]], [list(range(52)), 0])


def test_an_outage_of_one_clone():
    for hub in beside_genuine(PIPIT, 9):
        check_an_outage_of_one_clone(hub, PIPIT)


def test_drained_clones_of_the_previous_release():
    if not os.environ.get("OLD_PIPIT"):
        raise Skipped("OLD_PIPIT is not set")
    check_an_outage_of_one_clone(PIPIT, os.environ["OLD_PIPIT"])


def test_an_image_with_unsent_messages():
    """The second clone finds them at the hub, behind the first clone's own messages, and after the duplicate window."""
    with Fleet() as fleet:
        add_forgetful_stream(fleet)
        image = add_unnamed(fleet, "image")
        image.disconnect()
        report(image, 0, 5)
        image.server.stop()
        for name, first in ("a", 5), ("b", 10):
            edge = add_unnamed(fleet, name, image)
            report(edge, first, 5)
            drain(edge)
            edge.server.stop()
            let_the_hub_forget(fleet.hubs[0], fleet.office)
        equal(numbers(fleet.office, "telemetry"), list(range(15)))


def test_the_name_is_stored_before_the_first_message():
    """The publisher does not wait until the outbox is ready, and the next start precedes the first link."""
    with Fleet() as fleet:
        edge = add_unnamed(fleet, "a")
        edge.disconnect()
        for number in range(3):
            edge.kill()
            edge.server.launch()
            with NatsClient(edge.server.ready().port()) as client:
                store(client, [("telemetry.shared", str(number))])
        restart(edge)
        record = stream_config(edge)["metadata"][NAMES].split()
        equal([record[1::2], len(set(record[::2]))], [["1", "2", "3"], 4])


def test_a_backlog_of_several_starts():
    for limits in {}, {"max_msgs_per_subject": 1}:
        with Fleet() as fleet:
            add_forgetful_stream(fleet, **limits)
            edge = add_unnamed(fleet, "a")
            edge.disconnect()
            for first in (0, 5, 10):
                restart(edge)
                report(edge, first, 5)
            send_and_forget(fleet, edge, 15)
            edge.start()
            report(edge, 15, 1)
            drain(edge)
            equal([at_hub(fleet.office), edge.outbox()["repeated"]], [16, 0])


def test_a_snapshot_of_a_running_edge():
    """The hub keeps only a message that the edge has stored after the snapshot."""
    with Fleet() as fleet:
        add_forgetful_stream(fleet, max_msgs_per_subject=1)
        edge = add_unnamed(fleet, "a")
        edge.disconnect()
        report(edge, 0, 5)
        folder = edge.server.folder
        shutil.copytree(folder / "store", folder / "kept")
        report(edge, 5, 5)
        drain(edge)
        edge.server.stop()
        shutil.rmtree(folder / "store")
        (folder / "kept").rename(folder / "store")
        let_the_hub_forget(fleet.hubs[0], fleet.office)
        edge.start()
        report(edge, 10, 1)
        drain(edge)
        equal([at_hub(fleet.office), numbers(fleet.office, "telemetry"), edge.outbox()["repeated"]], [11, [10], 0])


def test_a_new_server_name():
    with Fleet() as fleet:
        add_forgetful_stream(fleet)
        edge = fleet.add("a", more="")
        edge.disconnect()
        report(edge, 0, 5)
        send_and_forget(fleet, edge, 5)
        edge.server.config.write_text(edge.server.config.read_text().replace("server_name: a", "server_name: b"))
        edge.start()
        drain(edge)
        equal(at_hub(fleet.office), 5)


def test_a_client_cannot_remove_the_names():
    with Fleet() as fleet:
        edge = add_unnamed(fleet, "a")
        config = stream_config(edge)
        record = config["metadata"].pop(NAMES)
        api(edge.client, "STREAM.UPDATE.OUTBOX", config)
        wait_until(lambda: stream_config(edge)["metadata"].get(NAMES) == record)


def test_a_backlog_of_the_previous_release():
    if not os.environ.get("OLD_PIPIT"):
        raise Skipped("OLD_PIPIT is not set")
    with Fleet() as fleet:
        add_forgetful_stream(fleet)
        old = add_unnamed(fleet, "old", binary=os.environ["OLD_PIPIT"])
        old.disconnect()
        report(old, 0, 5)
        send_and_forget(fleet, old, 5)
        edge = add_unnamed(fleet, "a", old)
        report(edge, 5, 5)
        drain(edge)
        equal([numbers(fleet.office, "telemetry"), edge.outbox()["repeated"]], [list(range(10)), 0])


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
