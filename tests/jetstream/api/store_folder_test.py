#!/usr/bin/env python3
"""What people do to the folder of the store: they name it as monitoring shows it, and move, replace or remove it under
a running broker.

    store_folder_test.py PIPIT
"""
import json
import os
import re
import shutil
import signal
import sys
import tempfile
from functools import partial

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

CONFIG = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/js" }\n'


def start(pipit, folder, *streams):
    """Creates the streams and returns the names of all, and the folder that /jsz shows."""
    with ServerProcess(pipit, CONFIG.replace("@DIR@/js", str(folder))) as server, \
         NatsClient(server.ready().port()) as client:
        for name in streams:
            api(client, f"STREAM.CREATE.{name}", {"name": name, "subjects": [name]})
        return api(client, "STREAM.NAMES")["streams"] or [], server.json("/jsz")["config"]["store_dir"]


def by_domain(pipit):
    def start_in(temporary, domain=""):
        config = CONFIG.replace('store_dir: "@DIR@/js"', domain and f'domain: "{domain}"')
        return ServerProcess(pipit, config, env={**os.environ, "TMPDIR": temporary})

    def folder_of(server):
        return server.ready().json("/jsz")["config"]["store_dir"].removesuffix("/jetstream").rpartition("/")[2]

    with tempfile.TemporaryDirectory() as temporary:
        with start_in(temporary, "early") as early, start_in(temporary) as hub:
            equal([folder_of(early), folder_of(hub)], ["nats-early", "nats"])
            with start_in(temporary, "late/1") as late:
                equal(folder_of(late), "nats-late.1")
            with NatsClient(hub.port()) as client:
                api(client, "STREAM.CREATE.A", {"name": "A"})
            with start_in(temporary, "new") as new:
                new.wait_log(f"nats/jetstream/pipit is in use by another broker.* or create the folder {temporary}/nats-new")
            with start_in(temporary, "early") as second:
                second.wait_log("is in use by another broker; .* or the -sd flag\n")
        with start_in(temporary, "new") as new, start_in(temporary, "early") as early:
            equal([folder_of(new), folder_of(early)], ["nats", "nats-early"])


def out_of_reach(pipit):
    with ServerProcess(pipit, CONFIG) as server:
        def start_with(accounts):
            server.config.write_text(CONFIG.replace("@DIR@", str(server.folder)) + accounts)
            server.launch()
            return server.ready()

        def create(name, **login):
            with NatsClient(server.port(), **login) as client:
                api(client, f"STREAM.CREATE.{name}", {"name": name, "allow_msg_schedules": True})

        server.ready()
        create("ORDERS")
        create("KV_x")
        check("no client can access them" not in server.stop()[1])
        account = "accounts { A { %s users: [{user: a, password: a}] } }"
        named = 'Streams of account "$G" remain on disk, but no client can access them: "ORDERS", "KV_x". '
        log = start_with(account % "").stop()[1]
        check(named + "All configured users belong to other accounts" in log, log)
        start_with(account % "jetstream: enabled,")
        server.wait_log(re.escape(named + "Only other accounts have JetStream") + ".*nats backup restore account")
        create("MINE", **{"user": "a", "pass": "a"})
        server.config.write_text(CONFIG.replace("@DIR@", str(server.folder)) + account % "")
        server.send(signal.SIGHUP)
        way = server.wait_log('account "A" .* no client can access them: "MINE". .* configure `(.*)`')[1]
        server.stop()
        check('account "A"' not in start_with(way).stop()[1])


def as_shown(pipit):
    with ServerProcess(pipit, CONFIG) as server:
        server.ready()
        server.stop()
        first = server.folder / "first"
        shown = start(pipit, first, "A")[1]
        equal(shown, str(first / "jetstream"))
        equal(start(pipit, shown), (["A"], shown))
        # An earlier version has made an empty store below it, or one that was used since.
        shutil.copytree(server.folder / "js/jetstream", first / "jetstream/jetstream")
        equal(start(pipit, shown), (["A"], shown))
        shutil.rmtree(first / "jetstream/jetstream")
        second = server.folder / "second/jetstream"
        equal(start(pipit, second, "B")[1], str(second / "jetstream"))
        shutil.copytree(first / "jetstream/pipit", second / "pipit")
        equal(start(pipit, second), (["B"], str(second / "jetstream")))


def publish(client):
    """The error; None: it is stored."""
    return json.loads(client.request("s", b"x").data).get("error")


def health(server, path="/healthz"):
    status, _, body = server.get(path)
    return status, json.loads(body)


def displaced(pipit, change, undo, told):
    with ServerProcess(pipit, CONFIG) as server, NatsClient(server.ready().port()) as client:
        api(client, "STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
        equal(publish(client), None)
        equal(health(server), (200, {"status": "ok"}))
        folder = server.folder / "js"
        # The server keeps the first reason that it finds, so it must not see half of the change.
        server.send(signal.SIGSTOP)
        os.waitid(os.P_PID, server.pid, os.WSTOPPED)
        change(folder)
        server.send(signal.SIGCONT)
        server.wait_log(rf"\[ERR\] JetStream store {folder}/jetstream/pipit: {told}; messages are rejected")
        error = publish(client)
        equal((error["code"], error["err_code"]), (503, 10077))
        check(re.search(told, error["description"]), error)
        status, said = health(server)
        equal((status, said["status"]), (503, "unavailable"))
        check(re.search(told, said["error"]), said)
        equal(health(server, "/healthz?details=true")[1]["errors"][0]["type"], "JETSTREAM")
        check(re.search(r'pipit_health_reason\{[^}]*reason="JetStream cannot store[^}]*\} 1\n', server.get("/metrics")[2]))
        for only in ("js-enabled-only", "js-server-only"):
            equal(health(server, f"/healthz?{only}=true"), (200, {"status": "ok"}))
        if not undo:
            return
        undo(folder)
        server.wait_log("is available again")
        wait_until(lambda: publish(client) is None)
        equal(health(server), (200, {"status": "ok"}))


def move(folder):
    folder.rename(folder.with_suffix(".moved"))


def move_back(folder):
    if folder.exists():
        shutil.rmtree(folder)
    folder.with_suffix(".moved").rename(folder)


def replace(folder):
    shutil.copytree(folder, folder.with_suffix(".copy"))
    move(folder)
    folder.with_suffix(".copy").rename(folder)


def remove_active(folder):
    """As a cleaner does that looks at each file."""
    max((folder / "jetstream/pipit").glob("*.seg")).unlink()


def without_checkpoints(pipit):
    """Files that did not change for long are removed first. They are written again."""
    with ServerProcess(pipit, CONFIG) as server:
        with NatsClient(server.ready().port()) as client:
            api(client, "STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
            copies = [server.folder / "js/jetstream/pipit" / name for name in ("checkpoint.a", "checkpoint.b")]
            for copy in copies:
                copy.unlink()
            wait_until(lambda: all(copy.exists() for copy in copies))
            equal(publish(client), None)
        server.process.kill()
        server.end()
        server.launch()
        with NatsClient(server.ready().port()) as client:
            equal(api(client, "STREAM.INFO.S")["state"]["messages"], 1)


def main():
    pipit = os.path.realpath(sys.argv[1])
    removed = "the folder of the store was removed, renamed or unmounted"
    other = "another folder has replaced the store's folder"
    tap([("the store is found where monitoring shows it", partial(as_shown, pipit)),
         ("without store_dir a domain has a folder of its own", partial(by_domain, pipit)),
         ("the log names streams that accounts have put out of reach", partial(out_of_reach, pipit)),
         ("a removed folder is noticed", partial(displaced, pipit, shutil.rmtree, None, removed)),
         ("a renamed folder is noticed, and when it is back", partial(displaced, pipit, move, move_back, removed)),
         ("another folder in its place is noticed", partial(displaced, pipit, replace, move_back, other)),
         ("a removed file is noticed", partial(displaced, pipit, remove_active, None, r"\S+\.seg was removed from the folder of the store")),
         ("a removed checkpoint is written again", partial(without_checkpoints, pipit))], at_once=6)


if __name__ == "__main__":
    main()
