#!/usr/bin/env python3
"""Proves that presence is the union of all fronts, and is marked as partial while it may not be.

presence_fronts_test.py PIPIT_SHORT_MINUTES [CASE...]
"""

import contextlib
import json
import signal
import sys
import threading
from functools import partial

from tests.rooms.presence_view import View
from tests.rooms.shared_secret import hs256_token
from tests.rooms.site import BACKEND, CLUSTER, GENUINE, HUB, PIPIT, PIPIT_WITH_PAGES, Site, identity
from tests.support.nats_client import NatsClient
from tests.support.server_process import check, equal, tap

BINARY = sys.argv[1]
LOBBY, COUNT = "$PIPIT.PRESENCE.chat.lobby", "$PIPIT.COUNT.chat.lobby"
# With real minutes, no repetition and no silence can help a case, and a loaded machine looks like no stalled line.
REAL, SHORT = 60, 6


def rooms(grace="0s"):
    return f'presence {{ subjects: ["chat.*"], grace: "{grace}" }}'


def enter(front, name, *names_of_rooms, **claims):
    """It uses TCP, because it answers no PING, and so a WebSocket would be absent within 30 s."""
    page = NatsClient(front.port(), auth_token=hs256_token(sub=name, **claims))
    for sid, room in enumerate(names_of_rooms or ["lobby"], 10):
        page.subscribe("chat." + room, sid)
    page.flush()
    return page


def watch(front, subject=LOBBY):
    return View(front.backend(), subject)


def reload(front, old, new, count):
    front.config.write_text(front.config.read_text().replace(old, new))
    front.send(signal.SIGHUP)
    front.wait_log("Reloaded server configuration", count)


def all_fronts_see_the_union(hub):
    with Site(BINARY, hub, {}, REAL) as site:
        first, second = (site.front(rooms(), openid="presence_claims: [picture]") for _ in range(2))
        ann, ben = enter(first, "ann", picture="a.png"), enter(second, "ben", "lobby", "garden")
        lists = [watch(front).until(lobby={"ann", "ben"}) for front in (first, second)]
        everything = watch(first, "$PIPIT.PRESENCE.chat.*").until(lobby={"ann", "ben"}, garden={"ben"})
        count, counts = watch(second, COUNT), watch(first, "$PIPIT.COUNT.>")
        # The first list waits for the other fronts.
        garden = watch(first, "$PIPIT.PRESENCE.chat.garden").next()
        check(garden.get("partial") or garden == {"present": [{"id": identity("ben"), "name": "ben"}]}, garden)
        equal(watch(second).next()["present"][0], {"id": identity("ann"), "name": "ann", "data": {"picture": "a.png"}})

        second_tab, cat = enter(second, "ann"), enter(second, "cat", "lobby", "attic")
        count.until(lobby=3)
        counts.until(lobby=3, garden=1, attic=1)
        everything.until(lobby={"ann", "ben", "cat"}, garden={"ben"}, attic={"cat"})
        for page in (ann, ben):
            page.close()
        for view in lists:
            equal(view.until(lobby={"ann", "cat"}).leavers(), ["ben"])
        for page in (second_tab, cat):
            page.close()
        for view in (*lists, everything, count, counts):
            view.until()


def a_hub_with_pages_is_a_front():
    with Site(BINARY, PIPIT_WITH_PAGES, minute_s=REAL) as site:
        servers = [site.hub, site.front(rooms()), site.front(rooms())]
        names = ["ann", "ben", "cat"]
        pages = list(map(enter, servers, names))
        views = [watch(server).until(lobby=set(names)) for server in servers]
        pages[1].close()
        for view in views:
            view.until(lobby={"ann", "cat"})


def a_move_within_the_grace_is_no_leaving(hub):
    with Site(BINARY, hub, {}, REAL) as site:
        fronts = [site.front(rooms("1h")) for _ in range(2)]
        ann, ben = enter(fronts[0], "ann"), enter(fronts[0], "ben")
        views = [watch(front).until(lobby={"ann", "ben"}) for front in fronts]
        ann.close()
        cat = enter(fronts[0], "cat")
        for view in views:
            view.until(lobby={"ann", "ben", "cat"})
        # Now a grace ends, after ben has arrived at the other front.
        moved = [enter(fronts[1], "ben"), enter(fronts[1], "dan")]
        for view in views:
            view.until(lobby={"ann", "ben", "cat", "dan"})
        reload(fronts[0], '"1h"', '"200ms"', 1)
        ben.close()
        cat.close()
        for view in views:
            equal(view.until(lobby={"ann", "ben", "dan"}).leavers(), ["cat"])
        moved[0].flush()


def a_cut_line_makes_the_list_partial(hub, how):
    with Site(BINARY, hub, {}, SHORT) as site:
        near, far = site.front(rooms()), site.front(rooms())
        ann, ben = enter(near, "ann"), enter(far, "ben")
        view, far_view = (watch(front).until(lobby={"ann", "ben"}) for front in (near, far))
        count, everything = watch(near, COUNT).until(lobby=2), watch(near, "$PIPIT.PRESENCE.>").until(lobby={"ann", "ben"})
        getattr(near.line, how)()
        view.until(partial=True, lobby={"ann"})
        count.until(partial=True, lobby=1)
        everything.until(partial=True, lobby={"ann"})
        equal(watch(near, "$PIPIT.PRESENCE.chat.garden").next(), {"present": [], "partial": True})
        # For the others the front has fallen silent.
        far_view.until(lobby={"ben"})
        _pages = [enter(near, "cat"), enter(far, "dan")]
        for page in (ann, ben):
            page.close()
        view.until(partial=True, lobby={"cat"})
        near.line.heal()
        for each in (view, far_view, everything):
            each.until(lobby={"cat", "dan"})
        count.until(lobby=2)


def a_short_cut_loses_no_change(hub):
    with Site(BINARY, hub, {}, REAL) as site:
        near, far = site.front(rooms()), site.front(rooms("1h"))
        ann, _ben = enter(near, "ann", "lobby", "garden"), enter(far, "ben")
        everything = watch(far, "$PIPIT.PRESENCE.chat.*").until(lobby={"ann", "ben"}, garden={"ann"})
        own = watch(near, "$PIPIT.PRESENCE.chat.*").until(lobby={"ann", "ben"}, garden={"ann"})
        near.line.cut()
        near.await_line("down")
        ann.close()
        _cat = enter(near, "cat", "attic")
        own.until(partial=True, attic={"cat"})
        # The silent front is asked in vain.
        late = watch(far, "$PIPIT.PRESENCE.chat.cellar")
        equal(late.next(), {"present": [], "partial": True})
        near.line.heal()
        everything.until(lobby={"ben"}, attic={"cat"})
        equal(late.next(), {"joined": [], "left": []})

        # Within the grace, a cut changes nothing but the mark.
        attic = watch(far, "$PIPIT.PRESENCE.chat.attic").until(attic={"cat"})
        far.line.cut()
        equal(attic.next(), {"joined": [], "left": [], "partial": True})
        far.line.heal()
        equal(attic.next(), {"joined": [], "left": []})


def presence_outlasts_a_server_of_the_cluster():
    with Site(BINARY, CLUSTER, {}, REAL) as site:
        first, second = site.front(rooms()), site.front(rooms())
        ann, _ben = enter(first, "ann"), enter(second, "ben")
        views = [watch(front).until(lobby={"ann", "ben"}) for front in (first, second)]
        site.order_cluster("kill 3")
        views[1].until(partial=True, lobby={"ben"})
        _pages = [enter(first, "cat"), enter(second, "dan")]
        ann.close()
        site.order_cluster("start 3")
        for view in views:
            view.until(lobby={"ben", "cat", "dan"})


def the_people_of_a_restarted_front_leave():
    with Site(BINARY, PIPIT, {}, REAL) as site:
        first, second = site.front(rooms()), site.front(rooms())
        _pages = [enter(first, "ann"), enter(first, "ben")]
        view = watch(second).until(lobby={"ann", "ben"})
        first.restart()
        _pages = [enter(first, "ann"), enter(first, "cat")]
        view.until(lobby={"ann", "cat"})


def a_reload_ends_and_begins_the_sharing():
    with Site(BINARY, PIPIT, {}, SHORT) as site:
        first, second = site.front(rooms()), site.front(rooms())
        _pages = [enter(first, "ann"), enter(second, "ben")]
        views = [watch(front).until(lobby={"ann", "ben"}) for front in (first, second)]
        reload(first, "rooms: true", "rooms: false", 1)
        views[0].until(lobby={"ann"})
        views[1].until(lobby={"ben"})
        reload(first, "rooms: false", "rooms: true", 2)
        for view in views:
            view.until(lobby={"ann", "ben"})


def long_lists_stay_below_the_limit_of_the_hub(hub):
    with Site(BINARY, hub, {}, REAL, hub_config=HUB + "max_payload: 4096\nmax_control_line: 1024\n") as site:
        first, second = (site.front(rooms(), openid="presence_claims: [bio]") for _ in range(2))
        early = watch(second).until()
        names = {f"user{number}" for number in range(40)}
        pages = [enter(first, name, bio="x" * 900) for name in names]
        early.until(lobby=names)
        late = watch(second, "$PIPIT.PRESENCE.chat.*").until(lobby=names)
        long_name = "r" * 2000
        pages.append(enter(first, "ann", long_name))
        watch(second, "$PIPIT.PRESENCE.chat." + long_name).until(partial=True)
        for page in pages:
            page.close()
        late.until()
        equal([first.line.accepted, second.line.accepted], [1, 1])


def a_user_who_fits_into_no_note_makes_the_list_partial():
    with Site(BINARY, PIPIT, {}, SHORT, hub_config=HUB + "max_payload: 4096\n") as site:
        first, second = (site.front(rooms(), more="max_control_line: 16384") for _ in range(2))
        early = watch(second).until()
        large, _ann = enter(first, "x" * 4000), enter(first, "ann")
        early.until(partial=True, lobby={"ann"})
        late = watch(second, "$PIPIT.COUNT.chat.*").until(partial=True, lobby=1)
        large.close()
        early.until(lobby={"ann"})
        late.until(lobby=1)


def a_room_whose_name_is_too_long_makes_wildcards_partial():
    with Site(BINARY, PIPIT, {}, SHORT) as site:
        first, second = site.front(rooms()), site.front(rooms())
        _ben = enter(first, "ben")
        early = watch(second, "$PIPIT.PRESENCE.chat.*").until(lobby={"ben"})
        ann = enter(first, "ann", "r" * 300)
        early.until(partial=True, lobby={"ben"})
        watch(second).until(lobby={"ben"})
        late = watch(site.front(rooms()), "$PIPIT.COUNT.chat.*").until(partial=True, lobby=1)
        ann.close()
        early.until(lobby={"ben"})
        late.until(lobby=1)


def a_reload_that_adds_rooms_misses_nobody():
    with Site(BINARY, PIPIT, {}, REAL) as site:
        first, second = site.front(rooms()), site.front(rooms().replace("chat.*", "chat.lobby"))
        _ann = enter(first, "ann", "lobby", "garden")
        view = watch(second, "$PIPIT.PRESENCE.chat.*")
        while view.is_partial or "lobby" not in view.rooms:
            view.next()
        reload(second, '"chat.lobby"', '"chat.*"', 1)
        _ben = enter(second, "ben", "garden")
        while "ben" not in view.rooms.get("garden", ()):
            view.next()
        check(view.is_partial or view.rooms["garden"] == {"ann", "ben"}, view.rooms)


class Tap:
    """Sees the notes on one subject at the hub. That subscription is interest, too."""

    def __init__(self, site, subject):
        self.client = NatsClient(site.hub.port(), **BACKEND)
        self.client.subscribe("$PIPIT.FRONTS." + subject)
        self.client.flush()

    def next(self):
        head, _, text = self.client.next().data.decode().partition("\n")
        return head.split(), text


def link_traffic_does_not_depend_on_watchers(hub):
    def from_hub(front):
        return front.json("/leafz")["leafs"][0]["in_bytes"]

    with Site(BINARY, hub, {}, REAL) as site:
        busy, one, many, none = (site.front(rooms()) for _ in range(4))
        views = [watch(one).until(), watch(many).until()]
        unwatched = watch(none, "$PIPIT.PRESENCE.chat.garden").until()
        before = [from_hub(front) for front in (one, many, none)]
        views += [watch(many, subject) for subject in (LOBBY, COUNT) * 30]
        names = {f"{number}{'n' * 200}" for number in range(50)}
        _pages = [enter(busy, name) for name in names]
        for view in views:
            view.until(lobby=len(names) if view.subject == COUNT else names)
        # A later change has passed the same way.
        _ann = enter(busy, "ann", "garden")
        unwatched.until(garden={"ann"})
        for_one, for_many, for_none = (from_hub(front) - old for front, old in zip((one, many, none), before, strict=True))
        # Each entry has the name twice. All three also get the heartbeats, whose number depends on the time.
        check(20_000 < for_one - for_none < 33_000 and for_many - for_none < 33_000, for_one, for_many, for_none)


class Stranger:
    """A front whose notes the test writes. The clients of a genuine hub are trusted."""

    def __init__(self, site):
        self.client, self._asked, self._beating = (NatsClient(site.hub.port(), **BACKEND) for _ in range(3))
        self._asked.subscribe("$PIPIT.FRONTS.PRESENCE.run1")
        self._asked.flush()
        self._lobby = None  # it does not answer
        self._ended = threading.Event()
        for task in (self._beat, self._answer):
            threading.Thread(target=task, daemon=True).start()
        site.callback(self._ended.set)

    def _beat(self):
        with contextlib.suppress(OSError):
            while not self._ended.wait(0.1):
                self._beating.publish("$PIPIT.FRONTS.HEARTBEAT", json.dumps({"name": "stranger", "run": "run1"}))

    def _answer(self):
        with contextlib.suppress(OSError):
            while True:
                _, asker, subject, ask, *_ = self._asked.next().data.decode().split()
                if not (lobby := self._lobby):
                    continue
                number, parts, lost = lobby
                notes = [f"{'last' if part is parts[-1] else 'list'} run1 chat.lobby {ask} {index} 0 {number}\n"
                         + json.dumps({"joined": self.entries(part)}) for index, part in enumerate(parts)]
                for index, note in enumerate([*notes, f"done run1 {subject} {ask} {len(parts)} 0 0\n"]):
                    if index != lost:
                        self._asked.publish("$PIPIT.FRONTS.PRESENCE." + asker, note)

    @staticmethod
    def entries(names):
        return [{"id": name, "name": name} for name in names]

    def change(self, after, number, joined=(), left=(), text=None):
        text = json.dumps({"joined": self.entries(joined), "left": self.entries(left)}) if text is None else text
        self.client.publish("$PIPIT.FRONTS.ROOM.chat.lobby", f"change run1 chat.lobby 0 0 {after} {number}\n{text}")

    def answer(self, number, *parts, lost=None):
        """Its answer to all requests from now on. Each part is a list of names."""
        self._lobby = number, parts, lost

    def stop_answering(self):
        self._lobby = None


def lost_notes_are_made_up_for():
    with Site(BINARY, GENUINE, {}, REAL) as site:
        stranger, front = Stranger(site), site.front(rooms())
        stranger.answer(5, ["ann"], ["ben"], ["cat"], lost=1)
        view = watch(front)
        view.until(partial=True, lobby={"ann"})
        stranger.answer(5, ["ann"], ["ben"], ["cat"])
        view.until(lobby={"ann", "ben", "cat"})
        for junk in ("", "change", "change run1 chat.lobby x 0 0 0\n", "change run1 chat.* 0 0 0 0\n", "what run1 a 0 0 0 0\n"):
            stranger.client.publish("$PIPIT.FRONTS.ROOM.chat.lobby", junk)
        stranger.change(5, 6, ["dan"], ["ann"])
        stranger.change(4, 5, ["old"])
        view.until(lobby={"ben", "cat", "dan"})
        # A missing change, a repetition that shows one, and texts that are no change.
        for number, (after, text) in enumerate(((9, None), (11, ""), (11, '{"joined":[{"id":1}]}'), (12, "{")), 10):
            stranger.answer(number, ["ben", f"user{number}"])
            stranger.change(after, number, ["never"], text=text)
            view.until(lobby={"ben", f"user{number}"})
        check("never" not in view.leavers() and "old" not in view.leavers() and "ben" not in view.leavers())


def numbers_are_repeated_and_expected():
    with Site(BINARY, GENUINE, {}, SHORT) as site:
        stranger, front = Stranger(site), site.front(rooms())
        notes = Tap(site, "ROOM.chat.garden")
        _ann = enter(front, "ann", "garden")
        while (note := notes.next())[1]:
            pass
        check(note[0][0] == "change" and note[0][5] == note[0][6] != "0", note)
        stranger.answer(5, ["ben"])
        view = watch(front).until(lobby={"ben"})
        # The note that ben has left is lost, and an empty room is not repeated.
        stranger.answer(0)
        view.until()


def other_fronts_cannot_exceed_the_memory_limit():
    with Site(BINARY, GENUINE, {}, REAL) as site:
        stranger, front = Stranger(site), site.front(rooms(), more="memory_limit: 48MB")
        stranger.answer(1, ["ann"])
        count = watch(front, COUNT).until(lobby=1)
        stranger.stop_answering()
        for number in range(1, 120):
            stranger.change(number, number + 1, [f"{number}.{each}{'n' * 20_000}" for each in range(10)])
            # Else the heartbeats wait behind the changes, and a slow front takes the stranger for silent.
            while number % 5 == 0 and not count.is_partial and count.rooms["lobby"] <= 10 * number:
                count.next()
        front.wait_log("presence of other fronts")
        while not count.is_partial:
            count.next()
        check(1 < count.rooms["lobby"] < 1000, count.rooms)
        _ben = enter(front, "ben")
        stranger.change(120, 0)
        count.until(partial=True, lobby=1)
        stranger.answer(0)
        count.until(lobby=1)


CASES = [("presence_outlasts_a_server_of_the_cluster", presence_outlasts_a_server_of_the_cluster)]
CASES += [(f"{case.__name__}, {hub}", partial(case, hub)) for hub in (GENUINE, PIPIT)
         for case in (all_fronts_see_the_union, a_move_within_the_grace_is_no_leaving, a_short_cut_loses_no_change,
                      long_lists_stay_below_the_limit_of_the_hub, link_traffic_does_not_depend_on_watchers)]
CASES += [(f"a_cut_line_makes_the_list_partial, {hub}, {how}", partial(a_cut_line_makes_the_list_partial, hub, how))
          for hub in (GENUINE, PIPIT) for how in ("cut", "freeze")]
CASES += [(case.__name__, case)
          for case in (a_hub_with_pages_is_a_front, the_people_of_a_restarted_front_leave, a_reload_ends_and_begins_the_sharing,
                       a_room_whose_name_is_too_long_makes_wildcards_partial, a_user_who_fits_into_no_note_makes_the_list_partial,
                       a_reload_that_adds_rooms_misses_nobody, lost_notes_are_made_up_for, numbers_are_repeated_and_expected,
                       other_fronts_cannot_exceed_the_memory_limit)]

if __name__ == "__main__":
    tap([(name.replace("_", " "), case) for name, case in CASES if name.split(",")[0] in sys.argv[2:] or not sys.argv[2:]],
        at_once=7)
