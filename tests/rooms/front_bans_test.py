#!/usr/bin/env python3
"""Proves that bans and logouts hold on all fronts of a hub, and that no answer claims more than is true while a line is cut.

    front_bans_test.py PIPIT [CASE...]
"""
import base64
import http.client
import json
import shutil
import signal
import sys
import time
from contextlib import closing
from functools import partial

from tests.rooms.shared_secret import hs256_token
from tests.rooms.site import BACKEND, CLUSTER, GENUINE, HUB, PIPIT, PIPIT_WITH_PAGES, Site, identity
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, Client, WebClient, check, equal, tap, wait_until

BINARY = sys.argv[1]
BUCKET, KEYS = "KV_PIPIT_BANS", "$KV.PIPIT_BANS."
REFUSED, REVOKED = "-ERR 'Authorization Violation: ", "-ERR 'User Authentication Revoked: "
HOUR_NS = 3600 * 10**9


def new_site(hub, **more):
    return Site(BINARY, hub, minute_s=60, **more)


def open_page(front, name, **claims):
    return WebClient(front.port("websocket clients"), protocol=0, auth_token=hs256_token(sub=name, **claims))


def logged_in(front, name, **claims):
    page = open_page(front, name, **claims)
    equal(page.flush(), [])
    return page


def greeting(front, name, **claims):
    """PONG, an error, or None if the front hangs up."""
    with closing(open_page(front, name, **claims)) as page:
        page.send("PING")
        return page.line()


def is_banned(front, name):
    line = greeting(front, name)
    # A ban may arrive between the login and the PING.
    check(line == "PONG" or line.startswith((REFUSED + "banned until ", REVOKED + "banned until ")), line)
    return line != "PONG"


def rest(page):
    return list(iter(page.line, None))


def ask(moderator, verb, name=None, **body):
    body |= {"identity": identity(name)} if name else {}
    return json.loads(moderator.request("$PIPIT." + verb, json.dumps(body)).data)


def must(moderator, verb, name, **body):
    answer = ask(moderator, verb, name, **({"duration": "1h"} if verb == "BAN" else {}) | body)
    check(answer.get("success"), answer)
    return answer


def subject_of(kind, name):
    return f"{KEYS}{kind}.{base64.urlsafe_b64encode(identity(name).encode()).decode().rstrip('=')}"


def stored(site, subject):
    """The value at the hub, or None."""
    answer = json.loads(site.backend.request("$JS.API.STREAM.MSG.GET." + BUCKET, json.dumps({"last_by_subj": subject})).data)
    return json.loads(base64.b64decode(answer["message"]["data"])) if "message" in answer else None


def state(site):
    return site.api("STREAM.INFO." + BUCKET)["state"]


def await_confirmation(moderator, name, fronts):
    """A busy machine may take more than the two seconds that an answer waits."""
    wait_until(lambda: must(moderator, "BAN", name)["fronts"] == {"confirmed": fronts, "silent": []})


def changes_reach_every_front(hub):
    with new_site(hub) as site:
        first, second = site.hub if hub == PIPIT_WITH_PAGES else site.front(), site.front()
        mia, ben, ann = first.page("mia"), logged_in(second, "ben"), logged_in(second, "ann")
        await_confirmation(mia, "cat", 2)
        check(is_banned(first, "cat") and is_banned(second, "cat"))
        equal(site.api("STREAM.INFO." + BUCKET)["config"]["num_replicas"], 3 if hub == CLUSTER else 1)

        events = http.client.HTTPConnection("127.0.0.1", second.port("websocket clients"), timeout=PATIENCE_S)
        events.request("GET", "/sub/news", headers={"Authorization": "Bearer " + hs256_token(sub="ben")})
        stream, by_tcp = events.getresponse(), Client(second.port(), protocol=0, auth_token=hs256_token(sub="ben"))
        equal((stream.status, by_tcp.flush()), (200, []))
        answer = must(mia, "BAN", "ben", reason="Spam & more")
        check(b"Revoked: banned until " in stream.read())
        equal(rest(by_tcp), ["-ERR 'User Authentication Revoked'"])
        notice = f"banned until {answer['until']}, reason: Spam%20%26%20more'"
        equal((rest(ben), greeting(second, "ben")), ([REVOKED + notice], REFUSED + notice))
        equal(stored(site, subject_of("ban", "ben"))["reason"], "Spam & more")
        earlier = int(time.time())
        must(mia, "LOGOUT", "ann")
        equal(rest(ann), [REVOKED + "logged out'"])
        third = site.front()
        for front in (first, second, third):
            equal([greeting(front, "ben"), greeting(front, "ann", iat=earlier), greeting(front, "ann")],
                  [REFUSED + notice, REFUSED + "logged out'", "PONG"])
        other = third.page("mia")
        equal(ask(other, "BANS")["bans"][0], {"identity": identity("ben"), "until": answer["until"], "reason": "Spam & more"})
        must(other, "UNBAN", "ben")
        check(not is_banned(third, "ben"))
        wait_until(lambda: not is_banned(first, "ben") and not is_banned(second, "ben"))
        equal(ask(mia, "UNBAN", "ben")["error"]["code"], 404)

        # Requests that do not wait for each other keep their order.
        inbox = mia.new_inbox()
        mia.send(b"".join(mia.frame("$PIPIT." + verb, json.dumps({"identity": identity("dan"), "duration": "1h"}), reply=inbox)
                          for verb in ("BAN", "UNBAN") * 3))
        equal([json.loads(mia.answer(inbox).data).get("success") for _ in range(6)], [True] * 6)
        check(not is_banned(first, "dan"))
        # The moderator gets its answer before its own logout ends the connection.
        must(mia, "LOGOUT", "mia")
        equal(first.stop()[0], 0)


def a_cut_line(hub):
    with new_site(hub) as site:
        first, second = site.front(), site.front()
        mia, far_mia = first.page("mia"), second.page("mia")
        for name in ("ben", "cat"):
            await_confirmation(mia, name, 2)
        second.line.cut()
        second.await_line("down")
        for verb, name in (("BAN", "eve"), ("UNBAN", "ben"), ("UNBAN", "eve"), ("LOGOUT", "eve")):
            error = ask(far_mia, verb, name, duration="1h")["error"]
            check(error["code"] == 503 and "nothing was changed" in error["description"], error)
        second.stop(signal.SIGKILL)
        second.launch()
        check(is_banned(second.ready(), "ben") and not is_banned(second, "eve"))

        dan, old_ann = logged_in(second, "dan"), logged_in(second, "ann")
        inbox = mia.new_inbox()
        for verb, name in (("BAN", "dan"), ("UNBAN", "cat"), ("LOGOUT", "ann")):
            mia.publish("$PIPIT." + verb, json.dumps({"identity": identity(name), "duration": "1h"}), reply=inbox)
        equal([json.loads(mia.answer(inbox).data)["fronts"] for _ in range(3)], [{"confirmed": 1, "silent": ["front2"]}] * 3)
        new_ann = logged_in(second, "ann")
        check(is_banned(second, "cat") and dan.flush() == [])
        second.line.heal()
        check(rest(dan)[0].startswith(REVOKED + "banned until "))
        equal(rest(old_ann), [REVOKED + "logged out'"])
        # The token that Ann has got since the logout stays.
        equal((new_ann.flush(), is_banned(second, "cat")), ([], False))
        equal([stored(site, subject_of(kind, "eve")) for kind in ("ban", "logout")], [None, None])


def a_frozen_line(hub):
    with new_site(hub) as site:
        first, second = site.front(), site.front()
        mia, far_mia = first.page("mia"), second.page("mia")
        await_confirmation(far_mia, "ben", 2)
        second.line.freeze()
        inbox = far_mia.new_inbox()
        for name in ("ben", "cat"):
            far_mia.publish("$PIPIT.BAN", json.dumps({"identity": identity(name), "duration": "1h"}), reply=inbox)
        equal([json.loads(far_mia.answer(inbox).data)["error"]["code"] for _ in range(2)], [504, 504])
        check(not is_banned(second, "cat"))
        equal(must(mia, "UNBAN", "ben")["fronts"], {"confirmed": 1, "silent": ["front2"]})
        second.line.heal()
        # Both bans arrive now. The hub refuses that of Ben, because his unban has come first.
        wait_until(lambda: is_banned(first, "cat") and is_banned(second, "cat"))
        check(not is_banned(first, "ben"))
        wait_until(lambda: "until" not in stored(site, subject_of("ban", "ben")) and not is_banned(second, "ben"))


def unread_changes_of_a_fast_clock(hub):
    with new_site(hub) as site:
        first, second = site.front(), site.front()
        mia = second.page("mia")
        must(mia, "BAN", "ben")
        second.line.freeze()
        # A front whose clock is an hour ahead bans Ben again, bans Cat, and lifts a ban of Dan.
        ahead = time.time_ns() + HOUR_NS
        for name, field in (("ben", "until"), ("cat", "until"), ("dan", "keep")):
            site.backend.request(subject_of("ban", name), json.dumps({"changed": ahead, field: ahead + HOUR_NS}))
        wait_until(lambda: is_banned(first, "cat"))
        inbox = mia.new_inbox()
        for verb, name in (("UNBAN", "ben"), ("UNBAN", "cat"), ("BAN", "dan")):
            mia.publish("$PIPIT." + verb, json.dumps({"identity": identity(name), "duration": "1h"}), reply=inbox)
        mia.flush()
        check(not is_banned(second, "cat"))
        second.line.heal()
        equal([json.loads(mia.answer(inbox).data).get("error") for _ in range(3)], [None] * 3)
        for front in (second, first):
            wait_until(lambda front=front: [is_banned(front, name) for name in ("ben", "cat", "dan")] == [False, False, True])


def a_lost_bucket(hub):
    with new_site(hub) as site:
        first, second = site.front(), site.front()
        mia = first.page("mia")
        for name in ("ben", "cat", "cat", "cat", "cat"):
            await_confirmation(mia, name, 2)
        must(mia, "LOGOUT", "ann")
        second.line.freeze()
        must(mia, "UNBAN", "cat")
        site.api("STREAM.DELETE." + BUCKET)
        # It asks the front, because nats-server 2.9 can crash when it looks for a message in a stream that is being created.
        wait_until(lambda: first.fronts()[""]["bans_revision"] == 3)
        check(stored(site, subject_of("ban", "ben")) and state(site)["messages"] == 3)
        # The revision that front2 has last sent is higher, but it is that of the old bucket.
        equal(must(mia, "BAN", "dan")["fronts"], {"confirmed": 1, "silent": ["front2"]})
        second.line.cut()
        second.line.heal()
        wait_until(lambda: is_banned(second, "dan"))
        site.api("STREAM.PURGE." + BUCKET)
        wait_until(lambda: state(site)["messages"] == 4)
        for front in (first, second, site.front()):
            equal([is_banned(front, name) for name in ("ben", "cat", "dan")], [True, False, True])
            equal(greeting(front, "ann", iat=1), REFUSED + "logged out'")


def bans_from_before_rooms(hub):
    with new_site(hub) as site:
        first, second = site.front(is_cut=True), site.front()
        config = first.config.read_text()
        first.stop()
        first.config.write_text(config.replace("rooms: true", "rooms: false"))
        # More than one pull takes.
        now, names = time.time_ns(), [f"user{n}" for n in range(300)]
        (first.folder / "copies" / "bans.json").write_text(json.dumps({
            "bans": {"$G": {identity(name): now + HOUR_NS for name in names} | {identity("over"): now}},
            "logouts": {"$G": {identity("ann"): now - HOUR_NS, identity("old"): 10**9, "": 2 * 10**9}}}))
        first.launch()
        must(first.ready().page("mia"), "BAN", "ben", reason="alone")
        ben = logged_in(second, "ben")
        first.line.heal()
        first.config.write_text(config)
        first.send(signal.SIGHUP)
        check(rest(ben)[0].endswith(", reason: alone'"))
        wait_until(lambda: state(site)["messages"] == len(names) + 3)
        third = site.front()
        equal(ask(third.page("mia"), "BANS")["total"], len(names) + 1)
        equal([greeting(third, name, iat=3) for name in ("ann", "eve")] + [greeting(third, "eve", iat=1)],
              [REFUSED + "logged out'", "PONG", REFUSED + "logged out'"])


def the_bucket_shrinks(hub):
    with new_site(hub) as site:
        front = site.front()
        mia = front.page("mia")
        must(mia, "BAN", "ben")
        for name in ("ben", "cat"):
            must(mia, "BAN", name, duration="100ms")
        must(mia, "LOGOUT", "ann")
        logout_ns = stored(site, subject_of("logout", "ann"))["changed"]
        for subject, value in ((KEYS + "logout", json.dumps({"changed": logout_ns})), (KEYS + "other", "1"), (KEYS + "ban.=", "1"),
                               (subject_of("ban", "dan"), "no JSON"), (subject_of("ban", "eve"), '{"changed":-1}')):
            check(b"error" not in site.backend.request(subject, value).data)
        # Ben's entry stays for the hour, because a front that is away may know only his first ban.
        kept = {subject_of("ban", "ben"), KEYS + "logout", KEYS + "other", KEYS + "ban.="}
        wait_until(lambda: set(site.api("STREAM.INFO." + BUCKET, subjects_filter=">")["state"]["subjects"]) == kept)
        equal([is_banned(front, name) for name in ("ben", "cat", "dan", "eve")], [False] * 4)
        equal(greeting(front, "ann", iat=logout_ns // 10**9 - 1), REFUSED + "logged out'")


def entries_are_lost_on_the_way(hub):
    with new_site(hub) as site:
        front = site.front()
        entry = json.dumps({"until": time.time_ns() + HOUR_NS})
        # Another client of the hub pulls from the front's consumer: the last entry, and then the first of a series.
        for names in (["ben"], ["cat", "dan", "eve"]):
            consumers = partial(site.api, "CONSUMER.LIST." + BUCKET)
            # A request of the front that is still on its way would take the entry.
            wait_until(lambda listed=consumers: any(each["num_waiting"] for each in listed()["consumers"]))
            front.line.freeze()
            wait_until(lambda listed=consumers: not any(each["num_waiting"] for each in listed()["consumers"]))
            for name in names:
                site.backend.request(subject_of("ban", name), entry)
            for each in consumers()["consumers"]:
                site.backend.publish(f"$JS.API.CONSUMER.MSG.NEXT.{BUCKET}.{each['name']}", reply=site.backend.new_inbox())
                check(site.backend.next().subject.startswith(KEYS.encode()))
            front.line.heal()
            wait_until(lambda names=names: all(is_banned(front, name) for name in names))


def a_purge_hides_no_entry(hub):
    with new_site(hub) as site:
        front = site.front()
        entry = json.dumps({"until": time.time_ns() + HOUR_NS})
        site.backend.request(KEYS + "other", "1")
        wait_until(lambda: front.fronts()[""]["bans_revision"] == 1)
        front.line.freeze()
        wait_until(lambda: not any(each["num_waiting"] for each in site.api("CONSUMER.LIST." + BUCKET)["consumers"]))
        site.backend.request(subject_of("ban", "ben"), entry)
        site.api("STREAM.PURGE." + BUCKET, filter=KEYS + "other", seq=2)
        site.backend.request(subject_of("ban", "cat"), entry)
        front.line.heal()
        wait_until(lambda: is_banned(front, "ben") and is_banned(front, "cat"))


def a_purge_in_a_backlog(hub: str, purged: str = "user0") -> None:
    """nats-server 2.9 moves the consumer to the next entry of the purged key, or to the end if there is none."""
    with new_site(hub) as site:
        front = site.front(remote="compression: off")
        front.line.cut()
        front.await_line("down")
        entry = json.dumps({"until": time.time_ns() + HOUR_NS})
        names = [f"user{n}" for n in range(600)]
        for name in names:
            site.backend.request(subject_of("ban", name), entry)
        seen = bytearray()

        # The line waits for this call, so the purge precedes the second pull.
        def purge_once(piece: bytes) -> None:
            seen.extend(piece)
            if subject_of("ban", "user1").encode() in seen:
                front.line.on_piece = lambda _: None
                wait_until(lambda: not any(each["num_waiting"] for each in site.api("CONSUMER.LIST." + BUCKET)["consumers"]))
                site.api("STREAM.PURGE." + BUCKET, filter=subject_of("ban", purged), seq=2)
                site.backend.request(subject_of("ban", "last"), entry)

        front.line.on_piece = purge_once
        front.line.heal()
        wait_until(lambda: is_banned(front, "last"))
        equal([name for name in names[5::10] if not is_banned(front, name)], [])


def a_purge_of_an_old_value_in_a_backlog(hub: str) -> None:
    a_purge_in_a_backlog(hub, "user500")


def test_a_hub_returns_with_an_older_store():
    with new_site(PIPIT) as site:
        front, hub = site.front(), site.hub
        store, copy = hub.folder / "store", hub.folder / "copy"

        def restart_hub(while_stopped):
            front.line.cut()
            hub.stop()
            while_stopped()
            hub.launch()
            front.line.target = hub.ready().port("leafnode connections")
            site.backend = site.enter_context(NatsClient(hub.port(), **BACKEND))
            front.await_line("down")

        restart_hub(lambda: shutil.copytree(store, copy))
        front.line.heal()
        front.await_line()
        must(front.page("mia"), "BAN", "ben")
        wait_until(lambda: front.fronts()[""]["bans_revision"] == 1)
        restart_hub(lambda: (shutil.rmtree(store), copy.rename(store)))
        # This ban gets the sequence that the front has read already.
        entry = json.dumps({"until": time.time_ns() + HOUR_NS})
        equal(json.loads(site.backend.request(subject_of("ban", "cat"), entry).data)["seq"], 1)
        front.line.heal()
        wait_until(lambda: is_banned(front, "cat") and stored(site, subject_of("ban", "ben")))


def test_a_reload_ends_rooms():
    with new_site(PIPIT) as site:
        front = site.front()
        mia = front.page("mia")
        must(mia, "BAN", "ben")
        front.line.freeze()
        inbox = mia.new_inbox()
        mia.publish("$PIPIT.BAN", json.dumps({"identity": identity("cat"), "duration": "1h"}), reply=inbox)
        mia.flush()
        front.config.write_text(front.config.read_text().replace("rooms: true", "rooms: false"))
        front.send(signal.SIGHUP)
        check(json.loads(mia.answer(inbox).data)["error"]["code"] in (503, 504))
        front.wait_log("Reloaded")
        check(is_banned(front, "ben") and "fronts" not in must(mia, "UNBAN", "ben"))
        # The unban is newer than the hub's entry, and replaces it.
        front.line.heal()
        front.config.write_text(front.config.read_text().replace("rooms: false", "rooms: true"))
        front.send(signal.SIGHUP)
        wait_until(lambda: "until" not in stored(site, subject_of("ban", "ben")))
        check(not is_banned(front, "ben"))
        equal(front.stop()[0], 0)


def test_a_new_front_waits_for_the_bucket():
    with new_site(PIPIT, hub_config=HUB.replace("jetstream: enabled", "jetstream { max_streams: 1 }")) as site:
        front = site.front(rooms="", is_cut=True)
        equal(greeting(front, "ann"), None)
        front.wait_log("the bans of the hub have not been read yet")
        status, _, text = front.get("/healthz")
        check(status == 503 and "have not been read yet" in text, text)
        front.line.heal()
        front.wait_log("The bans of the hub cannot be read.*maximum number of streams")
        site.api("STREAM.DELETE.CHAT")
        wait_until(lambda: greeting(front, "ann") == "PONG")
        equal(site.api("STREAM.INFO." + BUCKET)["config"]["num_replicas"], 1)


def test_full_disks():
    with new_site(PIPIT) as site:
        front = site.front()
        mia, obstacle = front.page("mia"), front.folder / "copies" / "bans.json.new"
        wait_until(obstacle.with_suffix("").exists)  # a healthy front may still be writing its first file
        obstacle.mkdir()
        must(mia, "BAN", "ben")
        check(is_banned(front, "ben"))
        front.wait_log("The ban file cannot be written")
        obstacle.rmdir()
        config = site.api("STREAM.INFO." + BUCKET)["config"]
        site.api("STREAM.UPDATE." + BUCKET, **config | {"max_msgs": 1})
        error = ask(mia, "BAN", "cat", duration="1h")["error"]
        check(error["code"] == 503 and "maximum messages" in error["description"] and not is_banned(front, "cat"), error)
        wait_until(lambda: identity("ben") in obstacle.with_suffix("").read_text())


def test_a_cluster_loses_a_server():
    with new_site(CLUSTER) as site:
        front = site.front()
        mia = front.page("mia")
        info = site.api("STREAM.INFO." + BUCKET)
        equal(info["config"]["num_replicas"], 3)
        site.order_cluster("kill 3")
        wait_until(lambda: ask(mia, "BAN", "ben", duration="1h").get("success"))
        entry = json.dumps({"until": time.time_ns() + HOUR_NS})
        check(b"error" not in site.backend.request(subject_of("ban", "cat"), entry).data)
        wait_until(lambda: is_banned(front, "cat"))


CASES = [(f"{case.__name__.replace('_', ' ')}, {hub}", partial(case, hub))
         for case in (a_frozen_line, a_lost_bucket, a_cut_line, entries_are_lost_on_the_way, changes_reach_every_front,
                      bans_from_before_rooms, the_bucket_shrinks, unread_changes_of_a_fast_clock, a_purge_hides_no_entry,
                      a_purge_in_a_backlog, a_purge_of_an_old_value_in_a_backlog)
         for hub in (GENUINE, PIPIT)]
CASES += [("changes reach every front, Pipit with pages", partial(changes_reach_every_front, PIPIT_WITH_PAGES)),
          ("a new front waits for the bucket", test_a_new_front_waits_for_the_bucket), ("full disks", test_full_disks),
          ("a reload ends rooms", test_a_reload_ends_rooms),
          ("a hub returns with an older store", test_a_hub_returns_with_an_older_store)]
# An election takes many seconds, so these run only if they are named.
LONG = [("a cluster loses a server", test_a_cluster_loses_a_server),
        ("changes reach every front, cluster", partial(changes_reach_every_front, CLUSTER))]
tap([case for case in CASES + LONG if any(word in case[0] for word in sys.argv[2:])] if sys.argv[2:] else CASES, at_once=8)
