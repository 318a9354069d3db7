#!/usr/bin/env python3
"""Linked Pipits agree on retained messages after outages, crashes and restores, within the link's permissions and their limits.

retained_links_test.py PIPIT [CASE | --slow]     Without either, it runs all cases except those in SLOW.

$OLD_PIPIT: the binary of the previous release
"""

import base64
import itertools
import os
import shutil
import signal
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from tests.leaf.joined import leaf_port
from tests.mqtt.device import Message
from tests.mqtt.export_test import back_up, export, restore
from tests.mqtt.home import Home, run_cases
from tests.support.jetstream_client import ask_api
from tests.support.line import Line
from tests.support.server_process import (
    Client,
    Skipped,
    attempts,
    await_link_interest,
    beside_genuine,
    check,
    equal,
    wait_until,
)

MESSAGE_EXPIRY, CONTENT_TYPE = 0x02, 0x03
NUMBERS = itertools.count()
NOTES = "$SYS.broker.$log."
LARGE = "x" * 20_000


class Site(Home):
    """A server that accepts leaf nodes, and has a Line to each of its hubs."""

    def __init__(self, name: str, *hubs: "Site", remote: str = "", leafnodes: str = "", mqtt: str = "", top: str = "",
                 max_file: str = "1G", is_hub: bool = False, is_named: bool = True, binary: str = "") -> None:
        self.edges: list[Line] = []
        self.lines = [Line(leaf_port(hub)) for hub in hubs]
        self.hubs = hubs
        for hub, line in zip(hubs, self.lines, strict=True):
            hub.edges.append(line)
        self._lines = ExitStack()
        for line in self.lines:
            self._lines.enter_context(line)
        remotes = ", ".join(f'{{ url: "nats://127.0.0.1:{line.port}", compression: off\n{remote} }}' for line in self.lines)
        listens = "listen: 127.0.0.1:-1, no_advertise: true" if is_hub or not hubs else ""
        server_name, domain = (f"server_name: {name}", f"domain: {name},") if is_named else ("", "")
        super().__init__(mqtt, f'{top}\nreactors: 2\n{server_name}\nleafnodes {{ {listens}\n{leafnodes}\n'
                               f'reconnect: "50ms", remotes [ {remotes} ] }}',
                         f'jetstream {{ store_dir: "@DIR@/js", {domain} max_file: {max_file} }}', binary)

    def __exit__(self, *raised: object) -> None:
        with self._lines:
            super().__exit__(*raised)

    def put(self, **values: str | bytes) -> None:
        """Sets or deletes t/NAME."""
        device = self.device()
        for number, (name, value) in enumerate(values.items(), 1):
            device.publish(f"t/{name}", value, qos=1, retain=True, wait=number == len(values))
        device.goodbye()

    def messages(self, topics: str) -> list[Message]:
        device = self.device(version=5)
        device.subscribe(topics)
        found = [message for message in device.waiting() if message.retain]
        device.close()
        return found

    def values(self, root: str = "t") -> dict[str, str]:
        return {each.topic.partition("/")[2]: each.payload.decode() for each in self.messages(f"{root}/#")}

    def has(self, **wanted: str) -> None:
        found = {}
        try:
            for _ in attempts():
                if (found := self.values()) == wanted:
                    return
        finally:
            equal(dict(sorted(found.items() - wanted.items())[:9]), dict(sorted(wanted.items() - found.items())[:9]))

    def record(self, subject: str) -> tuple[int, bytes]:
        """The sequence and the headers; 0 if there is no record."""
        with self.program() as program:
            found = ask_api(program, "STREAM.MSG.GET.$MQTT_rmsgs", last_by_subj="$MQTT.rmsgs." + subject).get("message", {})
        return found.get("seq", 0), base64.b64decode(found.get("hdrs", ""))

    def let_expire(self, name: str) -> None:
        self.device(version=5).publish(f"t/{name}", "brief", qos=1, retain=True, properties=[(MESSAGE_EXPIRY, 1)])
        stored = self.record(f"t.{name}")[0]
        wait_until(lambda: self.record(f"t.{name}")[0] != stored)

    def fill(self) -> int:
        """Stores values until the stream has its share of the store. Returns their number."""
        device, numbers = self.device(version=5), itertools.count()
        for size in (5000, 1):
            while device.publish(f"fill/{next(numbers)}", "x" * size, qos=1, retain=True) == 0:
                pass
        return next(numbers)

    @contextmanager
    def refusing_large_values(self) -> Iterator[None]:
        config = self.api("STREAM.INFO.$MQTT_rmsgs")["config"]
        self.api("STREAM.UPDATE.$MQTT_rmsgs", {**config, "max_bytes": 15_000, "discard": "new"})
        yield
        self.api("STREAM.UPDATE.$MQTT_rmsgs", config)

    def put_refused(self, name: str) -> None:
        check(self.device(version=5).publish(f"t/{name}", LARGE, qos=1, retain=True) != 0, "it was stored")

    def hub_links(self) -> int:
        return sum(bool(link.get("is_spoke")) for link in self.json("/leafz")["leafs"] or ())

    @contextmanager
    def offline(self) -> Iterator[None]:
        for line in self.lines:
            line.cut()
        wait_until(lambda: self.hub_links() == 0)
        yield
        for line in self.lines:
            line.heal()
        wait_until(lambda: self.hub_links() == len(self.lines))

    def catch_up(self, reused: str = "") -> None:
        """Returns when this edge and its hubs have exchanged and confirmed all earlier changes. Each log is read in order.
        `reused`: a fixed name for the marks, for an edge that has no room for new topics.
        """
        for _ in range(2):
            mark = f"{next(NUMBERS):06}"
            names = [f"{reused or mark}-{number}" for number in range(len(self.hubs) + 1)]
            with self.offline():
                for name, site in zip(names, (self, *self.hubs), strict=True):
                    site.device().publish(f"mark/{name}", mark, qos=1, retain=True)
            for name, hub in zip(names[1:], self.hubs, strict=True):
                hub.await_mark(names[0], mark)
                self.await_mark(name, mark)

    def await_mark(self, name: str, mark: str) -> None:
        wait_until(lambda: self.values("mark").get(name) == mark)

    def reboot(self, number: int = signal.SIGKILL, meanwhile: Callable[[], object] = lambda: None) -> None:
        self.stop(number)
        meanwhile()
        self.launch()
        for line in self.edges:
            line.target = leaf_port(self)

    def upgrade(self, meanwhile: Callable[[], object]) -> None:
        self.binary = self._command[0] = os.path.abspath(sys.argv[1])
        self.reboot(signal.SIGTERM, meanwhile)

    def back_up(self) -> None:
        self.reboot(signal.SIGTERM, lambda: shutil.copytree(self.folder / "js", self.folder / "backup"))

    def restore(self, source: "Site | None") -> None:
        """Restarts with the backup of `source`, or without a store."""
        def replace() -> None:
            shutil.rmtree(self.folder / "js")
            if source:
                shutil.copytree(source.folder / "backup", self.folder / "js")

        self.reboot(meanwhile=replace)


def agree(*sites: Site, **wanted: str) -> None:
    for site in sites:
        site.has(**wanted)


def case_changes_and_deletions_of_an_outage_cross_in_both_directions_and_through_the_hub() -> None:
    with Site("hub") as hub, Site("van", hub) as van, Site("bus", hub) as bus:
        van.put(door="closed", alarm="fire", both="0")
        hub.put(target="18", order="go")
        agree(hub, van, bus, door="closed", alarm="fire", both="0", target="18", order="go")
        with van.offline():
            van.put(door="open", alarm="", both="van", new="1")
            hub.put(target="21", order="", both="hub")
            with van.program() as program:
                program.request("$MQTT.rmsgs.t.nats", b"by nats")
            van.reboot()
            hub.reboot()
        agree(hub, van, bus, door="open", both="van", new="1", target="21", nats="by nats")


def case_the_hub_wins_against_a_change_that_it_has_seen() -> None:
    with Site("hub") as hub, Site("van", hub) as van:
        van.put(old="van", gone="van")
        van.catch_up()
        van.put(new="van")
        hub.has(old="van", gone="van", new="van")
        with van.offline():
            hub.put(old="hub", new="hub", gone="")
            van.reboot()
        van.catch_up()
        agree(hub, van, old="hub", new="hub")


def case_a_link_breaks_before_the_first_exchange() -> None:
    with Site("hub") as hub, Site("van", hub) as van:
        hub.has()
        van.has()
        await_link_interest(hub, "$MQTT.rmsgs.>")
        hub.put(a="1", b="1")
        van.has(a="1", b="1")
        with van.offline():
            hub.put(a="")
            van.put(b="", c="1")
        agree(hub, van, c="1")


def case_a_reconnect_without_changes_transfers_almost_nothing() -> None:
    up, down = ({f"{side}{number}": os.urandom(50).hex() for number in range(1500)} for side in ("up", "down"))
    with Site("hub") as hub, Site("van", hub) as van:
        with van.offline():
            van.put(**up)
            hub.put(**down)
        van.catch_up()
        wait_until(lambda: all(site.stored("$MQTT_rmsgs") > 3000 for site in (hub, van)))
        for disturb in (lambda: None, van.reboot, hub.reboot):
            with van.offline():
                disturb()
            before = van.lines[0].moved
            van.catch_up()
            check(van.lines[0].moved - before < 20_000, "three reconnects have moved", van.lines[0].moved - before)


def case_large_values_and_properties_cross_a_slow_link() -> None:
    large = {f"v{number}": os.urandom(30_000).hex() for number in range(6)}
    with Site("hub") as hub, Site("van", hub, top="max_payload: 100000") as van:
        hub.put(huge="small")
        van.has(huge="small")
        van.lines[0].set_rate(500_000)
        with van.offline():
            hub.put(**dict(list(large.items())[:3]), huge="x" * 200_000)
            van.put(**dict(list(large.items())[3:]))
            van.device(version=5).publish("p/a", "x", qos=1, retain=True, properties=[(MESSAGE_EXPIRY, 900), (CONTENT_TYPE, "a/b")])
        van.has(**large)
        hub.has(**large, huge="x" * 200_000)
        wait_until(lambda: hub.messages("p/a"))
        properties = dict(hub.messages("p/a")[0].properties)
        equal(set(properties), {MESSAGE_EXPIRY, CONTENT_TYPE})
        check(0 < properties[MESSAGE_EXPIRY] <= 900, properties)


def case_a_hub_that_has_lost_its_store_deletes_nothing() -> None:
    with Site("hub") as hub, Site("van", hub) as van, Site("bus", hub, remote='deny_exports: ["t.>"]') as bus:
        van.put(own="van", both="van")
        hub.put(foreign="hub")
        agree(van, bus, own="van", both="van", foreign="hub")
        van.catch_up()
        with van.offline():
            hub.restore(None)
            hub.put(both="new")
            bus.catch_up()
            bus.has(own="van", both="new", foreign="hub")
        agree(hub, van, bus, own="van", both="new", foreign="hub")


def case_a_restored_hub_gets_newer_values_back() -> None:
    with Site("hub") as hub, Site("van", hub) as van:
        van.put(a="1", gone="1")
        hub.put(b="1")
        van.catch_up()
        hub.back_up()
        van.put(a="2", gone="")
        hub.put(b="2")
        van.catch_up()
        with van.offline():
            hub.restore(hub)
            # The new history passes the edge's position, and leaves no record there.
            for number in range(30):
                hub.put(c=str(number))
        agree(hub, van, a="2", b="2", c="29")


def case_clones_and_restored_edges_bring_no_old_values() -> None:
    with Site("hub") as hub, Site("van", hub) as van, Site("bus", hub) as clone:
        van.put(a="1", b="1")
        van.catch_up()
        with van.offline():
            van.put(unsent="1")
            van.back_up()
        hub.has(a="1", b="1", unsent="1")
        van.put(a="2", b="")
        hub.put(unsent="2")
        van.catch_up()
        # A disk image has the URL of the hub, too.
        clone.config.write_text(clone.config.read_text().replace(f":{clone.lines[0].port}", f":{van.lines[0].port}"))
        clone.restore(van)
        van.restore(van)
        van.catch_up()
        agree(clone, van, hub, a="2", unsent="2")


def case_an_edge_compares_all_values_when_the_hub_has_forgotten_deletions() -> None:
    many = {f"n{number}": "x" for number in range(800)}
    with Site("hub", max_file="1M") as hub, Site("van", hub) as van:
        hub.put(kept="1", **many)
        hub.let_expire("brief")
        van.put(own="1", deleted="1")
        van.catch_up()
        with van.offline():
            hub.put(deleted="", **dict.fromkeys(many, ""))
            wait_until(lambda: hub.stored("$MQTT_rmsgs") < 400)
            hub.reboot()
            van.put(new="1")
        agree(van, hub, kept="1", own="1", new="1")


def case_denied_subjects_stay_until_the_link_allows_them() -> None:
    denies = 'deny_exports: ["t.up", "t.local"], deny_imports: ["t.down"]'
    with Site("hub") as hub, Site("van", hub, remote=denies) as van:
        seen = bytearray()
        van.lines[0].on_piece = seen.extend
        with van.offline():
            van.put(up="secret", open="1")
            hub.put(down="hidden", local="hub")
        van.catch_up()
        van.put(local="van")
        van.catch_up()
        van.has(up="secret", open="1", local="van")
        hub.has(down="hidden", open="1", local="hub")
        check(not any(text in seen for text in (b"secret", b" t.up", b"rmsgs.t.up", b"hidden")), "a denied value has crossed")
        van.reboot(meanwhile=lambda: van.config.write_text(van.config.read_text().replace(denies, "")))
        agree(hub, van, up="secret", down="hidden", open="1", local="van")


def case_the_permissions_of_the_links_user_apply() -> None:
    users = """no_auth_user: app
    authorization { users: [ { user: app, password: app }, { user: van, password: van, permissions {
      publish: ["$MQTT.rmsgs.>", "mark.>", "t.up"], subscribe: ["$MQTT.rmsgs.>", "mark.>", "t.down"] } } ] }"""
    with Site("hub", top=users) as hub, Site("van", hub) as van:
        van.reboot(meanwhile=lambda: van.config.write_text(van.config.read_text().replace("nats://", "nats://van:van@")))
        with van.offline():
            van.put(up="van", down="van", other="van")
            hub.put(up="hub", secret="hub")
        van.catch_up()
        hub.has(up="van", secret="hub")
        van.has(up="van", down="van", other="van")
        with van.offline():
            hub.put(down="hub")
        van.has(up="van", down="hub", other="van")


def case_isolated_edges_get_only_the_values_of_the_hub() -> None:
    with Site("hub", leafnodes="isolate: true") as hub, Site("van", hub) as van, Site("bus", hub) as bus:
        van.put(live="van")
        with van.offline(), bus.offline():
            van.put(van="1")
            bus.put(bus="1")
            hub.put(hub="1")
        hub.has(live="van", van="1", bus="1", hub="1")
        hub.reboot()
        van.catch_up()
        bus.catch_up()
        van.has(live="van", van="1", hub="1")
        bus.has(bus="1", hub="1")


def case_two_hubs_do_not_get_each_others_values() -> None:
    with Site("east") as east, Site("west") as west, Site("van", east, west) as van:
        east.put(live="east")
        with van.offline():
            east.put(east="1")
            west.put(west="1")
            van.put(van="1")
        van.catch_up()
        west.restore(None)
        van.catch_up()
        van.has(live="east", east="1", west="1", van="1")
        east.has(live="east", east="1", van="1")
        west.has(west="1", van="1")


def case_changes_pass_along_a_chain() -> None:
    with Site("hub") as hub, Site("depot", hub, is_hub=True) as depot, Site("van", depot) as van:
        hub.put(a="1", b="1")
        van.has(a="1", b="1")
        with depot.offline(), van.offline():
            hub.put(a="", c="1")
            van.put(b="", d="1")
        agree(hub, depot, van, c="1", d="1")


def case_values_of_the_hub_give_way_and_return_when_there_is_room() -> None:
    many = {f"n{number}": "x" for number in range(30)}
    with Site("hub") as hub, Site("van", hub, mqtt="max_retained_messages: 10") as van:
        with van.offline():
            hub.put(**many)
        wait_until(lambda: len(van.values()) == 10)
        equal(van.device(version=5).publish("t/own", "1", qos=1, retain=True), 0)
        wait_until(lambda: len(van.values()) == 10)
        equal(van.values().get("own"), "1")
        van.reload("max_retained_messages: 10", "max_retained_messages: 100")
        agree(hub, van, own="1", **many)


def case_a_limit_of_an_edge_deletes_no_value_of_the_hub() -> None:
    with Site("hub") as hub, Site("van", hub, mqtt="max_retained_bytes: 5000") as van:
        van.catch_up()
        hub.put(a="small")
        van.has(a="small")
        # These markers stay, as they do after a crash.
        config = van.api("STREAM.INFO.$MQTT_rmsgs")["config"]
        van.api("STREAM.UPDATE.$MQTT_rmsgs", {**config, "deny_delete": True})
        hub.put(a="x" * 6000)
        van.has()
        van.catch_up()
        van.reboot()
        van.catch_up()
        hub.has(a="x" * 6000)


def case_values_of_the_hub_leave_room_in_a_small_store() -> None:
    with Site("hub") as hub, Site("van", hub, max_file="300K") as van:
        with van.offline():
            hub.put(**{f"n{number}": "x" * 2000 for number in range(300)})
        wait_until(lambda: "but not retained" in str(van.json("/overviewz")["reasons"]))
        van.put(own="y" * 5000)
        wait_until(lambda: len(hub.values()) == 301)
        van.reboot()
        equal(van.values().get("own"), "y" * 5000)


def case_a_limit_of_the_hub_deletes_no_value_of_an_edge() -> None:
    with Site("hub", mqtt="max_retained_bytes: 5000") as hub, Site("van", hub) as van:
        van.put(a="small")
        hub.has(a="small")
        with van.offline():
            van.put(a="x" * 6000)
        van.put(b="x" * 6000)
        van.catch_up()
        hub.has()
        van.has(a="x" * 6000, b="x" * 6000)


def case_a_value_that_the_store_has_refused_crosses_later() -> None:
    with Site("hub") as hub, Site("van", hub) as van:
        van.catch_up()
        with van.offline(), van.refusing_large_values():
            van.put_refused("a")
            van.has(a=LARGE)
        hub.has(a=LARGE)


def case_a_hub_restarts_without_a_refused_value_that_an_edge_has() -> None:
    with Site("hub") as hub, Site("van", hub) as van:
        hub.put(a="old")
        van.put(own="1")
        van.catch_up()
        await_link_interest(hub, "$MQTT.rmsgs.>")
        with hub.refusing_large_values():
            hub.put_refused("a")
            van.has(a=LARGE, own="1")
            van.catch_up()
            hub.reboot()
        agree(hub, van, a="old", own="1")


def case_an_edge_restarts_without_a_refused_value_that_the_hub_has() -> None:
    with Site("hub") as hub, Site("van", hub) as van:
        van.put(a="old")
        van.catch_up()
        await_link_interest(van, "$MQTT.rmsgs.>")
        with ExitStack() as limit:
            limit.enter_context(van.refusing_large_values())
            van.put_refused("a")
            hub.has(a=LARGE)
            van.catch_up()
            with van.offline():
                van.reboot()
                van.has(a="old")
                limit.close()
        agree(hub, van, a=LARGE)


def case_a_deletion_in_a_full_store_is_not_undone() -> None:
    with Site("hub") as hub, Site("van", hub, max_file="300K", remote='deny_exports: ["fill.>"]') as van:
        van.put(a="1", b="1")
        van.catch_up()
        van.fill()
        with van.offline():
            van.put(a="")
            hub.put(c="hub")
            van.put(c="")  # its marker replaces no record, so it needs room
            van.reboot()
        agree(hub, van, b="1")


def case_a_will_after_a_crash_loses_to_a_changed_value() -> None:
    with Site("hub") as hub, Site("van", hub) as van:
        devices = [van.device(name, will=Message(f"t/{name}", b"offline", 1, True)) for name in ("moved", "stayed")]
        wills = {"subjects_filter": "$MQTT.sess.*.will"}
        wait_until(lambda: len(van.api("STREAM.INFO.$MQTT_sess", wills)["state"].get("subjects") or ()) == len(devices))
        van.put(moved="online", stayed="online")
        van.catch_up()
        with van.offline():
            van.reboot(meanwhile=lambda: hub.put(moved="at the hub"))
            van.has(moved="offline", stayed="offline")
        agree(hub, van, moved="at the hub", stayed="offline")


def case_a_record_with_a_wildcard_closes_no_link() -> None:
    with Site("hub") as hub, Site("van", hub) as van:
        van.catch_up()
        for site in (hub, van):
            with van.offline(), site.program() as program:
                program.request("$MQTT.rmsgs.a.*", b"x")
                program.request("$MQTT.rmsgs.>", b"")
            van.catch_up()
        check("malformed" not in hub.read_log() + van.read_log())


def case_a_restored_hub_gets_back_the_values_that_it_never_lists() -> None:
    with Site("hub", leafnodes="isolate: true") as hub, Site("van", hub) as van:
        van.put(a="1", gone="1")
        van.catch_up()
        # A snapshot of the running server, so the edge's position stays in its latest start.
        hub.send(signal.SIGSTOP)
        shutil.copytree(hub.folder / "js", hub.folder / "backup")
        hub.send(signal.SIGCONT)
        van.put(a="2", gone="")
        changed = van.record("t.gone")[0]
        # The tenth number of the edge's note is Progress::compared.
        wait_until(lambda: int(van.record(NOTES + "7")[1].split(b"RLog: ")[1].split()[9], 16) >= changed)
        with van.offline():
            hub.restore(hub)
        agree(hub, van, a="2")


def case_an_unrelated_hub_is_not_taken_for_a_restored_one() -> None:
    with Site("other") as other, Site("hub") as hub, Site("bus", other) as bus, Site("van", hub) as van:
        other.put(a="other", b="other")
        bus.catch_up()
        hub.put(a="hub")
        van.put(b="van")
        van.catch_up()
        other.reboot()
        bus.catch_up()
        with van.offline():
            van.lines[0].target, van.hubs = leaf_port(other), (other,)
        van.catch_up()
        agree(other, van, a="other", b="other")


def case_an_only_hub_stays_the_same_under_another_url() -> None:
    with Site("hub") as hub, Site("van", hub) as van, Line(leaf_port(hub)) as line:
        van.put(a="van")
        hub.put(b="hub")
        van.catch_up()
        van.stop(signal.SIGTERM)
        # After the changes of two other servers, the hub no longer knows the version of the edge.
        with Site("bus", hub) as bus, Site("cab", hub) as cab:
            for site, name in ((bus, "bus"), (cab, "cab")):
                site.put(a=name)
                hub.has(a=name, b="hub")
        van.config.write_text(van.config.read_text().replace(f":{van.lines[0].port}", f":{line.port}"))
        van.lines, hub.edges = [line], [line]
        van.launch()
        van.catch_up()
        agree(hub, van, a="cab", b="hub")
        hub.restore(None)
        agree(hub, van, a="cab", b="hub")


def case_an_edge_at_a_limit_gets_only_the_values_that_fit() -> None:
    many = {f"n{number}": os.urandom(1000).hex() for number in range(500)}
    for limit in ({"mqtt": "max_retained_bytes: 100000"}, {"max_file": "150K"}):
        with Site("hub") as hub, Site("van", hub, **limit) as van:
            van.catch_up("full")
            seen = bytearray()
            van.lines[0].on_piece = seen.extend
            with van.offline():
                hub.put(huge="x" * 120_000, small="1", **many)
            van.catch_up("full")
            check(van.lines[0].moved < 200_000, "the first exchange has moved", van.lines[0].moved)
            kept = van.values()
            check(len(kept) > 30, len(kept))
            equal(kept.get("small"), "1")
            equal([name for name, value in many.items() if name not in kept and value.encode() in seen], [])
            van.reboot(signal.SIGTERM)
            before = van.lines[0].moved
            van.catch_up("full")
            check(van.lines[0].moved - before < 15_000, "three reconnects have moved", van.lines[0].moved - before)


def case_a_hub_with_a_full_stream_goes_on_after_a_restart() -> None:
    with Site("hub", max_file="300K") as hub, Site("van", hub, remote='deny_imports: ["fill.>"]') as van:
        hub.put(a="1")
        van.catch_up()
        hub.fill()
        with van.offline():
            hub.reboot()
            hub.put(a="")
        van.has()


def case_a_log_that_cannot_begin_is_reported() -> None:
    with Site("hub", max_file="300K") as hub:
        count = hub.fill()
        with Site("van", hub):
            wait_until(lambda: "cannot be compared with linked servers" in str(hub.json("/overviewz")["reasons"]))
            device = hub.device()
            for number in range(count):
                device.publish(f"fill/{number}", "", qos=1, retain=True)
            wait_until(lambda: "cannot be compared" not in str(hub.json("/overviewz")["reasons"]))


def case_refused_new_topics_do_not_make_edges_start_over() -> None:
    with Site("hub", max_file="300K") as hub, Site("van", hub, remote='deny_imports: ["fill.>"]') as van:
        hub.put(a="1", b="1")
        van.catch_up()
        hub.fill()
        floor = hub.record(NOTES + "floor")
        device = hub.device()
        # Each change reaches the edge with one of the hub's next ticks.
        for number in range(2, 5):
            device.publish(f"fill/new{number}", "x" * 5000, retain=True)
            device.waiting()
            with van.offline():
                hub.put(a="")
            van.has(b="1")
        equal(hub.record(NOTES + "floor"), floor)


def case_an_isolated_edge_and_its_hub_agree_after_crossing_copies() -> None:
    for is_named in (True, False):
        with Site("hub", leafnodes="isolate: true") as hub, Site("van", hub, is_named=is_named) as van, Site("bus", hub, is_named=is_named) as bus:
            van.catch_up()
            bus.catch_up()
            van.lines[0].freeze()
            van.put(shadow="van")
            hub.put(shadow="hub")
            van.lines[0].heal()
            agree(hub, van, shadow="van")
            bus.catch_up()
            bus.has(shadow="hub")


def case_clients_write_no_notes() -> None:
    with Site("hub", mqtt="allow_system_topics: true") as hub, Site("van", hub) as van:
        van.catch_up()
        note = hub.record(NOTES + "start")
        check(note[0] != 0)
        with hub.program() as program:
            program.publish(f"$MQTT.rmsgs.{NOTES}start", b"x")
            hub.wait_log("Violation")
        for payload in ("x", ""):
            hub.device().publish(NOTES.replace(".", "/") + "start", payload, qos=1, retain=True)
        equal(hub.record(NOTES + "start"), note)


def case_a_record_that_a_tool_has_edited_is_a_new_change() -> None:
    with Site("hub") as hub, Site("van", hub) as van:
        hub.put(a="1", b="1")
        van.catch_up()
        with van.offline():
            for site, name in ((hub, "a"), (van, "b")):
                with site.program() as program:
                    program.request(f"$MQTT.rmsgs.t.{name}", b"2", headers=site.record(f"t.{name}")[1])
        agree(hub, van, a="2", b="2")


def case_many_edges_get_the_changes_that_only_the_log_has() -> None:
    with Site("hub") as hub, ExitStack() as stack:
        edges = [stack.enter_context(Site(f"van{number}", hub)) for number in range(5)]
        for number, edge in enumerate(edges, 1):
            with edge.offline():
                edge.put(**{f"n{number}": "x"})
        agree(hub, *edges, **{f"n{number}": "x" for number in range(1, 6)})


def case_a_value_that_expires_in_an_outage_removes_the_older_one() -> None:
    with Site("hub") as hub, Site("van", hub, is_named=False) as van, Site("bus", hub, is_named=False) as bus:
        van.put(a="old")
        van.catch_up()
        with van.offline():
            van.reboot()
            van.let_expire("a")
            van.let_expire("b")
            bus.put(b="bus")
            hub.has(a="old", b="bus")
        van.catch_up()
        agree(hub, van, b="bus")


def case_a_value_that_returns_to_a_middle_server_is_no_change() -> None:
    with Site("hub") as hub, Site("depot", hub, is_hub=True) as depot, Site("van", depot) as van, Site("bus", hub) as bus, Site("cab", hub) as cab:
        van.put(a="van", b="van")
        van.catch_up()
        depot.catch_up()
        with depot.offline():
            with van.offline():
                for site, name in ((bus, "bus"), (cab, "cab")):
                    site.put(a=name)
                    hub.has(a=name, b="van")
                depot.restore(None)
            depot.has(a="van", b="van")
        depot.catch_up()
        agree(hub, depot, van, a="cab", b="van")


def case_an_export_has_no_markers_or_notes() -> None:
    for kept in ({"a": "1"}, {}):
        with tempfile.TemporaryDirectory() as name:
            with Site("hub") as hub, Site("van", hub) as van:
                van.put(gone="1", **kept)
                hub.has(gone="1", **kept)
                wait_until(lambda hub=hub: hub.record(NOTES + "start")[0])
                hub.put(gone="")
                back_up(hub, Path(name))
            equal(export(name).returncode, 0)
            for binary in beside_genuine(sys.argv[1], 15):
                with Home(binary=binary, top="server_name: next") as home:
                    restore(home, Path(name))
                    equal(home.stored("$MQTT_rmsgs"), len(kept))
                    watcher = home.device()
                    if kept:
                        wait_until(lambda watcher=watcher: watcher.subscribe("t/#") and [each.payload for each in watcher.waiting()] == [b"1"])


def case_a_peer_without_the_exchange_gets_no_version_or_source() -> None:
    with Site("hub") as hub, Site("van", hub) as van:
        peer = Client(leaf_port(hub), name="old", server_id="old", headers=True)
        peer.send("LS+ $MQTT.rmsgs.>")
        peer.flush()
        for site in (hub, van):
            site.put(door="open")
            while not (line := peer.line()).startswith("HMSG $MQTT.rmsgs.t.door "):
                pass
            copy = peer.payload(int(line.split()[-1]))
            check(b"Nmqtt-RTopic" in copy and b"Nmqtt-RVersion" not in copy and b"Nmqtt-RLink" not in copy, copy)
            check(copy.endswith(b"\r\n\r\nopen"), copy)


def case_an_upgraded_edge_brings_no_old_values_back() -> None:
    if not (old := os.environ.get("OLD_PIPIT")):
        raise Skipped("OLD_PIPIT is not set")
    with Site("hub") as hub, Site("van", hub, binary=old) as van, Site("bus", hub) as bus:
        wait_until(lambda: van.put(own="van") or hub.values() == {"own": "van"})
        wait_until(lambda: hub.put(changed="old", deleted="old") or len(van.values()) == 3)
        bus.put(relayed="old")
        wait_until(lambda: van.record("t.relayed")[0])
        van.upgrade(meanwhile=lambda: hub.put(changed="new", deleted="", relayed="new"))
        van.catch_up()
        agree(hub, van, bus, own="van", changed="new", relayed="new")


def case_a_link_without_retained_messages_creates_no_streams() -> None:
    with Site("hub") as hub, Site("van", hub) as van:
        with van.offline():
            pass
        equal([site.api("STREAM.NAMES")["streams"] or [] for site in (hub, van)], [[], []])


# These need many values or servers, or wait for an expiry.
SLOW = (
    case_a_reconnect_without_changes_transfers_almost_nothing,
    case_an_edge_compares_all_values_when_the_hub_has_forgotten_deletions,
    case_an_unrelated_hub_is_not_taken_for_a_restored_one,
    case_an_only_hub_stays_the_same_under_another_url,
    case_an_isolated_edge_and_its_hub_agree_after_crossing_copies,
    case_many_edges_get_the_changes_that_only_the_log_has,
    case_a_value_that_expires_in_an_outage_removes_the_older_one,
    case_a_value_that_returns_to_a_middle_server_is_no_change,
)

if __name__ == "__main__":
    is_slow = sys.argv[2:] == ["--slow"]
    parts = [] if is_slow else sys.argv[2:]
    run_cases({name: each for name, each in globals().items() if parts or (each in SLOW) == is_slow}, parts)
