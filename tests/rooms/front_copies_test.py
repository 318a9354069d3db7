#!/usr/bin/env python3
"""Proves that each front shows the messages that its hub has, or says that it cannot, and that this costs little traffic.

    front_copies_test.py PIPIT_SHORT_MINUTES [CASE...]

SEEDS="3 4" runs the random cases with other seeds.
"""
import base64
import json
import os
import random
import re
import sys
from pathlib import Path

from tests.jetstream.api.backup_test import restore_backup, take_backup
from tests.leaf.joined import cases
from tests.rooms.front_history_test import END, copy_info, following, older
from tests.rooms.history_test import headers_of, store
from tests.rooms.site import GENUINE, HUB, LISTENERS, PIPIT, Site, identity
from tests.support.nats_client import header_block
from tests.support.server_process import ServerProcess, attempts, check, equal, tap, wait_until

BINARY = sys.argv[1]
SECOND_NS = 10**9


def at_hub(site):
    messages, seq = [], 1
    while True:
        request = json.dumps({"seq": seq, "next_by_subj": "chat.*"})
        found = json.loads(site.backend.request("$JS.API.STREAM.MSG.GET.CHAT", request).data).get("message")
        if not found:
            return messages
        messages.append((found["seq"], found["subject"], base64.b64decode(found["data"]).decode()))
        seq = found["seq"] + 1


def shown(client):
    """None if the front refuses, or says that it may lack messages."""
    answer = older(client, END, "chat.*")
    if "error" in answer or answer.get("partial"):
        return None
    return [(each["seq"], each["subject"], each["data"]) for each in answer["messages"]]


def await_agreement(site, client, *story):
    wanted, got = at_hub(site), None
    for attempt, _ in enumerate(attempts(), 1):
        if (got := shown(client)) == wanted:
            return
        if attempt % 16 == 0:  # messages may have expired
            wanted = at_hub(site)
    check(False, "the hub has", wanted, "and the front", got, "after", *story)


def update(site, **limits):
    site.api("STREAM.UPDATE.CHAT", name="CHAT", subjects=["chat.*"], **limits)


def restore(site, backup):
    site.api("STREAM.DELETE.CHAT")
    answer = restore_backup(site.backend, backup.config, backup.data)
    check("error" not in answer, answer)


class RandomHub:
    """Changes the hub's stream at random. `story` has what it did."""

    def __init__(self, site, seed):
        self.site, self.random, self.story = site, random.Random(seed), [f"seed {seed}"]
        self.backup, self.count = None, 0

    def ask(self, subject, body, headers=b""):
        """The hub may refuse it, such as a message for a full stream."""
        answer = json.loads(self.site.backend.request(subject, body, headers).data)
        self.story.append(f"{subject} {body} {headers or ''}: {answer.get('seq', 'error' not in answer)}")

    def room(self):
        return "chat." + self.random.choice("aabbcd")

    def publish(self):
        for _ in range(self.random.randint(1, 8)):
            self.count += 1
            rollup = header_block([(b"Nats-Rollup", b"sub")]) if self.random.random() < 0.04 else b""
            # Texts of one length, so that only their sequences and times tell them apart.
            self.ask(self.room(), f"{self.count:05}", rollup)

    def delete(self):
        if messages := at_hub(self.site):
            seq = self.random.choice([messages[-1], self.random.choice(messages)])[0]
            self.ask("$JS.API.STREAM.MSG.DELETE.CHAT", json.dumps({"seq": seq}))

    def purge(self):
        wish = self.random.choice([{"filter": self.room()}, {"filter": self.room(), "keep": 1}, {"keep": 6}])
        self.ask("$JS.API.STREAM.PURGE.CHAT", json.dumps(wish))

    def update(self):
        choices = {"max_msgs": [5, 20], "max_bytes": [400, 1000], "max_msgs_per_subject": [1, 3], "discard": ["new"],
                   "max_age": [2 * SECOND_NS, 3600 * SECOND_NS], "allow_rollup_hdrs": [True]}
        limits = {key: self.random.choice(values) for key, values in choices.items() if self.random.random() < 0.35}
        if self.site.backend.info["version"].startswith("2.9."):
            limits.pop("max_msgs_per_subject", None)  # it reports the new limit without obeying it, so fronts report a gap
        self.ask("$JS.API.STREAM.UPDATE.CHAT", json.dumps({"name": "CHAT", "subjects": ["chat.*"], **limits}))

    def back_up(self):
        self.backup = take_backup(self.site.backend, "CHAT")
        self.story.append("back up")

    def restore(self):
        if self.backup:
            restore(self.site, self.backup)
            self.story.append("restore")

    def change(self):
        steps = [self.publish, self.delete, self.purge, self.update, self.back_up, self.restore]
        self.random.choices(steps, [10, 5, 2, 3, 1.5, 1.5])[0]()


def random_changes(kind, seed):
    with Site(BINARY, kind) as site:
        fronts, hub = [site.front(), site.front()], RandomHub(site, seed)
        hub.publish()
        hub.back_up()
        for _ in range(12):
            troubles = [hub.random.choice(["none", "none", "cut", "cut", "freeze", "stop"]) for _ in fronts]
            hub.story.append(f"fronts: {troubles}")
            for front, trouble in zip(fronts, troubles, strict=True):
                {"none": lambda: None, "cut": front.line.cut, "freeze": front.line.freeze, "stop": front.stop}[trouble]()
            for _ in range(hub.random.randint(3, 9)):
                hub.change()
            for front, trouble in zip(fronts, troubles, strict=True):
                front.line.heal()
                if trouble == "stop":
                    front.launch()
                    front.ready()
            for front in fronts:
                with front.backend() as client:
                    await_agreement(site, client, "\n".join(hub.story[:1] + hub.story[1:][-80:]))
        for front in fronts:
            wait_until(lambda front=front: front.get("/healthz")[0] == 200 and front.fronts()[""]["lag"] == 0)


def test_random_changes_at_a_genuine_hub():
    for seed in os.environ.get("SEEDS", "1").split():
        random_changes(GENUINE, int(seed))


def test_random_changes_at_a_pipit():
    for seed in os.environ.get("SEEDS", "2").split():
        random_changes(PIPIT, int(seed))


def test_max_age_holds_during_a_cut_and_is_lifted():
    with Site(BINARY, PIPIT) as site:
        store(site.backend, "chat.a", 1, 2, 3)
        front = site.front()
        client = front.backend()
        for max_age_s in (5, 20, 60):  # the next one only if this machine was too slow
            update(site, max_age=max_age_s * SECOND_NS)
            store(site.backend, "chat.a", "kept")
            wait_until(lambda age=max_age_s: copy_info(client)["config"]["max_age"] == age * SECOND_NS)
            await_agreement(site, client)
            front.line.cut()
            update(site)
            if at_hub(site):
                break
            front.line.heal()
        wait_until(lambda: shown(client) == [])
        front.line.heal()
        await_agreement(site, client)
        front.wait_log(r"is being recreated, because it lacks \d of the hub's messages")


def test_pages_learn_of_a_restore():
    with Site(BINARY, PIPIT) as site:
        store(site.backend, "chat.a", "first")
        backup = take_backup(site.backend, "CHAT")
        store(site.backend, "chat.a", "lost2", "lost3")
        front = site.front()
        page = following(front, "LAST.1")
        equal(page.next().data, b"lost3")
        front.line.cut()
        restore(site, backup)
        store(site.backend, "chat.a", "next2", "next3", "next4")
        front.line.heal()
        wait_until(lambda: dict(headers_of(page.next())).get("Pipit-Gap") == "reset")
        equal([text for _, _, text in shown(front.backend())], ["first", "next2", "next3", "next4"])
        front.wait_log("the hub has other messages at the same sequences")


def test_a_small_gap_in_a_large_stream_is_reported():
    with Site(BINARY, PIPIT) as site:
        store(site.backend, "chat.large", *["x" * 900_000] * 20)
        store(site.backend, "chat.a", *range(21, 41))
        backup = take_backup(site.backend, "CHAT")
        site.api("STREAM.MSG.DELETE.CHAT", seq=30)
        front = site.front()
        client = front.backend()
        front.line.cut()
        restore(site, backup)
        front.line.heal()
        front.wait_log('"CHAT" has a gap. It lacks 1 older')
        answer = older(client)
        equal((len(answer["messages"]), answer["partial"]), (19, True))
        wait_until(lambda: front.fronts()[""]["lag"] == 1)  # the log line comes first
        equal(front.get("/healthz")[0], 200)
        client.request("$JS.API.STREAM.DELETE.CHAT")
        wait_until(lambda: len(older(client).get("messages", [])) == 20 and "partial" not in older(client))


def test_spare_room_is_given_up_for_another_copy():
    with Site(BINARY, PIPIT, streams={}) as site:
        for name in ("CHAT", "TEAM"):
            site.create_stream(name, subjects=[name.lower() + ".*"], max_bytes=1 << 20)
        front = site.front("history: [CHAT, TEAM]", is_cut=True)
        front.config.write_text(front.config.read_text().replace('/copies"', '/copies", max_file_store: 2MB'))
        front.restart()
        front.line.heal()
        front.await_line()


def test_spare_room_is_given_up_for_the_limit_of_an_account():
    with Site(BINARY, PIPIT) as site:
        update(site, max_bytes=1 << 20)
        url = f"nats://app:app@127.0.0.1:{site.hub.port('leafnode connections')}"
        config = LISTENERS + f"""jetstream {{ store_dir: "@DIR@/copies" }}
            accounts {{ APP {{ jetstream {{ disk_max_stream_bytes: 1MB }}, history: [CHAT] }} }}
            leafnodes {{ remotes: [ {{ url: "{url}", account: APP, rooms: true }} ] }}"""
        with ServerProcess(BINARY, config=config) as front:
            front.ready()
            wait_until(lambda: any(copy["name"] == "CHAT" for each in front.json("/overviewz").get("fronts", [])
                                   for copy in each["copies"]) and front.get("/healthz")[0] == 200)


def traffic_follows_changes(kind, per_subject):
    """Listing the deleted messages would take 100 KB each time."""
    with Site(BINARY, kind) as site:
        update(site, max_msgs_per_subject=per_subject)
        store(site.backend, "chat.old", "0")
        store(site.backend, "chat.a", *["0"] * 20_000)
        front = site.front(remote="compression: off")  # by default a slow round trip turns it on, and hides the text
        client, pieces = front.backend(), []
        front.line.on_piece = pieces.append
        for number in range(6):
            store(site.backend, "chat.b", number)
            if number % 3 == 1:
                site.api("STREAM.MSG.DELETE.CHAT", seq=20_002 + number)
            await_agreement(site, client)
            rounds = b"".join(pieces).count(b"stream_info_response")
            wait_until(lambda before=rounds: b"".join(pieces).count(b"stream_info_response") > before + 2)
        sent = b"".join(pieces)
        check(b"deleted_details" not in sent and sent.count(b"Nats-Msg-Size") < 100, len(sent))


def test_the_traffic_of_current_values():
    traffic_follows_changes(GENUINE, 1)


def test_the_traffic_of_a_limit_for_each_room():
    traffic_follows_changes(PIPIT, 3)


def test_a_deletion_in_a_full_stream_costs_no_new_copy():
    with Site(BINARY, PIPIT) as site:
        update(site, max_msgs=500, max_bytes=1 << 20)
        store(site.backend, "chat.a", *range(500))
        front = site.front()
        client = front.backend()
        created = copy_info(client)["created"]
        front.line.freeze()
        site.api("STREAM.MSG.DELETE.CHAT", seq=400)
        store(site.backend, "chat.a", "new")
        front.line.heal()
        await_agreement(site, client)
        equal(copy_info(client)["created"], created)


def hub_with_rights(without=None):
    """The front's user has the rights that the manual lists."""
    manual = (Path(__file__).parents[2] / "docs" / "LEAF_NODES.md").read_text()
    rights = re.search(r"^ *(permissions: \{\n *publish: \[\"chat\.\*\".*?\] \})", manual, re.MULTILINE | re.DOTALL)[1]
    check(without is None or without in rights, without)
    rights = rights.replace(without, "other") if without else rights
    return HUB.replace("password: app }", "password: app }, { user: front, password: front, " + rights + " }")


def the_rights_of_the_manual(kind):
    with Site(BINARY, kind, hub_config=hub_with_rights()) as site:
        def restart_hub(without):
            front.line.cut()  # another server may get the old port
            site.hub.stop()
            config = site.hub.config.read_text()
            new = hub_with_rights(without).replace("@DIR@", str(site.hub.folder))
            site.hub.config.write_text(config[:config.index("jetstream {")] + new)
            site.hub.launch()
            front.line.target = site.hub.ready().port("leafnode connections")
            front.line.heal()

        store(site.backend, "chat.a", *range(100), *["x" * 100_000] * 30)  # flow control begins after 2 MB
        front = site.front(is_cut=True)
        front.config.write_text(front.config.read_text().replace("app:app@", "front:front@"))
        front.restart()
        front.line.heal()
        front.await_line()
        client = front.backend()
        front.line.cut()
        store(site.backend, "chat.b", "a resumed copy is scanned")
        front.line.heal()
        wait_until(lambda: older(client, END, "chat.b").get("messages"))  # 503 if the hub answers late
        store(client, "chat.b", "through the front")
        mia, ban = front.page("mia"), json.dumps({"identity": identity("gil"), "duration": "1h"})
        # With short minutes, a line that is late by half a second counts as stalled, and bans are refused meanwhile.
        wait_until(lambda: b'"confirmed":1' in mia.request("$PIPIT.BAN", ban).data)
        equal([each for each in front.json("/overviewz")["reasons"] if "denies" in str(each)], [])
        check("partial" not in older(client))

        restart_hub("$JS.M.*")
        wait_until(lambda: "the hub denies this server permission to subscribe to $JS.M.*" in front.get("/healthz")[2])
        error = older(client)["error"]
        check(error["code"] == 503 and "$JS.M.*" in error["description"], error)
        equal((len(older(client, 51)["messages"]), older(client, 51)["partial"]), (50, True))

        restart_hub("$PIPIT.FRONTS.>")
        front.wait_log("The hub denies this server permission to publish to .PIPIT.FRONTS.HEARTBEAT")
        restart_hub(None)
        front.await_line()
        wait_until(lambda: "messages" in older(client) and "partial" not in older(client))


def test_the_rights_at_a_genuine_hub():
    the_rights_of_the_manual(GENUINE)


def test_the_rights_at_a_pipit():
    the_rights_of_the_manual(PIPIT)


if __name__ == "__main__":
    tap(cases(globals()), at_once=6)
