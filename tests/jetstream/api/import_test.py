#!/usr/bin/env python3
"""`pipit import` copies what genuine servers have stored; clients see the same streams afterwards.

    import_test.py PIPIT
"""
import hashlib
import json
import os
import shutil
import signal
import subprocess
import sys
from functools import partial
from pathlib import Path

from tests.jetstream.api.backup_test import CONFIG, fetch, fill, seen
from tests.jetstream.api.usual_streams import make_streams
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.nkeys import ACCOUNT_LIMITS, account_jwt, jwt, key, user_jwt
from tests.support.server_process import ServerProcess, check, equal, genuine_server, tap, wait_until

SERVERS = sorted({os.path.realpath(each) for each in (genuine_server(), "/usr/sbin/nats-server")
                  if each and os.path.exists(each)})


def digest(folder):
    """Of all that lies there, times of changes included."""
    files = sorted(each for each in Path(folder).rglob("*") if each.is_file())
    return hashlib.sha256(repr([(str(each), each.stat().st_mtime_ns, each.read_bytes())
                                for each in files]).encode()).hexdigest()


def run_import(pipit, source, target, *options, **environment):
    """(status, what it printed)"""
    done = subprocess.run([pipit, "import", str(source), "-sd", str(target), *map(str, options)],
                          capture_output=True, text=True, timeout=60, check=False, env=os.environ | environment)
    return done.returncode, done.stdout + done.stderr


def names(client):
    return sorted(api(client, "STREAM.NAMES")["streams"])


def progress(client, stream, consumer):
    """(deliveries, unacknowledged messages)"""
    info = api(client, f"CONSUMER.INFO.{stream}.{consumer}")
    return info["delivered"]["consumer_seq"], info["num_ack_pending"]


def saved_progress(path):
    """The same from a consumer's o.dat, which begins with two bytes and five varints."""
    numbers, shift = [0], 0
    for byte in path.read_bytes()[2:] if path.exists() else b"":
        numbers[-1] |= (byte & 127) << shift
        shift = shift + 7 if byte & 128 else 0
        numbers += [] if shift else [0]
    return (numbers[2], numbers[4]) if len(numbers) > 5 else (0, 0)


def stop_when_saved(server, **who):
    """nats-server 2.9 exits without waiting for a consumer's file that it is writing, which loses the latest changes."""
    with NatsClient(server.ready().port(), **who) as client:
        for folder in server.folder.glob("js/jetstream/*/streams/*/obs/*"):
            now = progress(client, folder.parent.parent.name, folder.name)
            wait_until(lambda path=folder / "o.dat", now=now: saved_progress(path) == now)
    server.stop()


def streams(genuine, pipit):
    with ServerProcess(genuine, CONFIG) as old, ServerProcess(pipit, CONFIG) as new:
        new.ready()
        new.stop()
        with NatsClient(old.ready().port()) as client:
            fill(client, memory=False)
            make_streams(client)
            status, said = run_import(pipit, old.folder / "js", new.folder / "js")
            equal(status, 2)
            check("is in use by" in said, said)
        stop_when_saved(old)
        old.launch()
        with NatsClient(old.ready().port()) as client:
            status, said = run_import(pipit, old.folder / "js", new.folder / "js")  # it has no file open yet
            equal((status, said.count("is in use by")), (2, 1))
            all_names = names(client)
            before = [seen(client, name) for name in all_names]
        old.stop()
        source = digest(old.folder)
        status, said = run_import(pipit, old.folder / "js", new.folder / "js")
        check((status, said.count("not imported")) == (0, 0), status, said)
        equal([path for path in (new.folder / "js").rglob("*") if path.stat().st_mode & 0o077], [])
        check("JOBS: 17 messages, 1 consumers\n" in said, said)
        check(f"{len(all_names)} of {len(all_names)} streams imported" in said, said)
        status, said = run_import(pipit, old.folder / "js" / "jetstream", new.folder / "js")
        equal((status, said.count("already imported")), (0, len(all_names)))
        equal(digest(old.folder), source)
        new.launch()
        with NatsClient(new.ready().port()) as client:
            equal(names(client), all_names)
            for name, known in zip(all_names, before):
                for one, same in zip(known, seen(client, name)):
                    equal((name, one), (name, same))
            next_job = before[all_names.index("JOBS")][3]["worker"]["delivered"]["stream_seq"]
            equal(fetch(client, "JOBS", "worker", 1)[0].data, b"job %d" % next_job)


def accounts(**jetstream):
    """A block with a user a in A and so on; the value says whether that account has JetStream."""
    each = [f"{name} {{ users: [{{user: {name.lower()}, password: p}}] {', jetstream: enabled' * has} }}"
            for name, has in jetstream.items()]
    return "accounts {\n" + "\n".join(each) + "\n}\n"


def login(server, user):
    return NatsClient(server.port(), user=user, **{"pass": "p"})


def streams_survive_a_restart(server):
    """Creates the streams of account A. stop_when_saved() cannot read encrypted files, so the caller repeats this."""
    with login(server, "a") as client:
        for name in api(client, "STREAM.NAMES")["streams"] or ():
            api(client, f"STREAM.DELETE.{name}")
        make_streams(client)
        before = progress(client, "JOBS", "worker")
    server.stop()
    server.launch()
    with login(server.ready(), "a") as client:
        return progress(client, "JOBS", "worker") == before


def sealed(genuine, pipit, cipher):
    """The store of a server with accounts and a key."""
    key = f'jetstream {{ key: "a secret", cipher: {cipher}, '
    with (ServerProcess(genuine, CONFIG.replace("jetstream {", key) + accounts(A=1, B=1, C=1)) as old,
          ServerProcess(pipit, CONFIG + accounts(A=1, B=0, D=1)) as new):
        new.ready()
        new.stop()
        for user in "bc":
            with login(old.ready(), user) as client:
                api(client, "STREAM.CREATE.JOBS", {"name": "JOBS", "subjects": ["jobs"], "storage": "file"})
        wait_until(partial(streams_survive_a_restart, old))
        with login(old.ready(), "a") as client:
            all_names = names(client)
            before = [seen(client, name) for name in all_names]
        old.stop()
        to_new = partial(run_import, pipit, old.folder / "js", new.folder / "js", "-c", new.config)
        status, said = to_new()
        equal((status, said.count("it is encrypted; name the configuration")), (1, len(all_names)))
        status, said = to_new(PIPIT_IMPORT_KEY="another")
        equal((status, said.count("none of the given keys decrypts it")), (1, len(all_names)))
        status, said = to_new("--nats_config", old.config)
        check("B > JOBS: not imported: account B has no JetStream; add" in said, said)
        check(f"C > JOBS: not imported: there is no account C; add \"accounts {{ C {{ jetstream: enabled }} }}\" to "
              f"{new.config}\n" in said, said)
        check((status, said.count("not imported")) == (1, 2), status, said)
        check("damaged" not in said and "a secret" not in said, said)
        equal(said.count("this copy is plaintext"), len(all_names))
        status, said = to_new(PIPIT_IMPORT_KEY="a secret")
        equal(said.count("already imported"), len(all_names))
        new.launch()
        with login(new.ready(), "a") as client:
            equal(names(client), all_names)
            for name, known in zip(all_names, before):
                equal((name, *known), (name, *seen(client, name)))
        with login(new, "d") as client:
            equal(api(client, "STREAM.NAMES")["total"], 0)


def by_operator(genuine, pipit):
    """Accounts that only JWTs name."""
    operator, system, wren, joe = key("O", 1), key("A", 1), key("A", 2), key("U", 1)
    room = {"mem_storage": -1, "disk_storage": -1, "streams": -1, "consumer": -1}
    tokens = {system: account_jwt(operator, system),
              wren: account_jwt(operator, wren, {"limits": {**ACCOUNT_LIMITS, **room}})}
    preload = "\n".join(f"{account.public}: {token}" for account, token in tokens.items())
    config = (f"{CONFIG}operator: {jwt('operator', operator, operator.public)}\nsystem_account: {system.public}\n"
              f"resolver: MEMORY\nresolver_preload {{\n{preload}\n}}\n")
    who = {"jwt": user_jwt(wren, joe, {"bearer_token": True})}
    with ServerProcess(genuine, config) as old, ServerProcess(pipit, config) as new:
        new.ready()
        new.stop()
        with NatsClient(old.ready().port(), **who) as client:
            fill(client, memory=False)
            before = seen(client)
        stop_when_saved(old, **who)
        status, said = run_import(pipit, old.folder / "js", new.folder / "js", "-c", new.config)
        equal(status, 0)
        check(f"{wren.public} > S: 54 messages, 3 consumers" in said, said)
        new.launch()
        with NatsClient(new.ready().port(), **who) as client:
            wait_until(lambda: client.request("$JS.API.INFO").data)  # its streams come with the first login
            equal(before, seen(client))


def rehearsed(genuine, pipit):
    """nats-server goes on after a first import, and the second one brings what came since."""
    def again():
        stop_when_saved(old)
        said = run_import(pipit, old.folder / "js", new.folder / "js")
        old.launch()
        return said

    with ServerProcess(genuine, CONFIG) as old, ServerProcess(pipit, CONFIG) as new:
        new.ready()
        new.stop()
        with NatsClient(old.ready().port()) as client:
            fill(client, memory=False)
            make_streams(client)
            count = len(names(client))
        status, said = again()
        equal((status, said.count("in place of")), (0, 0))
        with NatsClient(old.ready().port()) as client:
            fetch(client, "JOBS", "worker", 2)
            client.request("e", b"new")
            api(client, "STREAM.MSG.DELETE.BLOCKS", {"seq": 95})
            client.flush()
        status, said = again()
        check((status, said.count("in place of"), said.count("already imported")) == (0, 3, count - 3), status, said)
        with NatsClient(old.ready().port()) as client:
            before = [seen(client, name) for name in ("BLOCKS", "EMPTY", "S")]
        equal(again()[1].count("already imported"), count)
        new.launch()
        with NatsClient(new.ready().port()) as client:
            equal([seen(client, name) for name in ("BLOCKS", "EMPTY", "S")], before)
            client.request("e", b"to Pipit")
        new.stop()
        equal(again()[0], 0)  # all of nats-server's messages are there, and Pipit's
        with NatsClient(old.ready().port()) as client:
            client.request("e", b"newer")
        status, said = again()
        equal(status, 1)
        check("EMPTY: not imported: it was used here since it was imported, and messages up to 9 may be missing" in said,
              said)
        new.launch()
        with NatsClient(new.ready().port()) as client:
            equal(api(client, "STREAM.INFO.EMPTY")["state"]["messages"], 2)
            api(client, "CONSUMER.DURABLE.CREATE.BLOCKS.mine", {
                "stream_name": "BLOCKS", "config": {"durable_name": "mine", "ack_policy": "explicit"}})
        new.stop()
        with NatsClient(old.ready().port()) as client:
            client.request("b.1", b"newer")
        check("BLOCKS: not imported: it was used here" in again()[1], "the import replaced a stream with a new consumer")
        new.launch()
        with NatsClient(new.ready().port()) as client:
            equal(api(client, "CONSUMER.INFO.BLOCKS.mine")["name"], "mine")


def changed_without_messages(genuine, pipit):
    """No message comes after the rehearsal, and still the files are newer than the copy."""
    def consumer(client, stream, name="w", **config):
        api(client, f"CONSUMER.DURABLE.CREATE.{stream}.{name}", {
            "stream_name": stream, "config": {"durable_name": name, "ack_policy": "explicit", **config}})

    with ServerProcess(genuine, CONFIG) as old, ServerProcess(pipit, CONFIG) as new:
        new.ready()
        new.stop()
        with NatsClient(old.ready().port()) as client:
            for name in ("ACKED", "ANEW", "PURGED", "SAME", "SETTING", "SUBJECTS", "USED"):
                api(client, f"STREAM.CREATE.{name}", {"name": name, "subjects": [name], "storage": "file"})
                for _ in range(3):
                    client.request(name, b"x")
                consumer(client, name, ack_wait=3600 * 10**9)
            last_job = fetch(client, "ACKED", "w", 3)[-1]
        stop_when_saved(old)
        equal(run_import(pipit, old.folder / "js", new.folder / "js")[0], 0)
        old.launch()
        new.launch()
        with NatsClient(old.ready().port()) as client, NatsClient(new.ready().port()) as here:
            client.request(last_job.reply, b"+ACK")
            api(client, "CONSUMER.DELETE.ANEW.w")
            consumer(client, "ANEW", deliver_policy="new")
            api(client, "STREAM.PURGE.PURGED")
            consumer(client, "SETTING", ack_wait=7200 * 10**9)
            api(client, "STREAM.UPDATE.SUBJECTS", {"name": "SUBJECTS", "subjects": ["more"], "storage": "file"})
            consumer(client, "USED", "second")
            here.request("USED", b"to Pipit")
        stop_when_saved(old)
        new.stop()
        status, said = run_import(pipit, old.folder / "js", new.folder / "js")
        lines = dict(line.split(": ", 1) for line in said.splitlines() if ": " in line)
        check(all("in place of" in lines[name] for name in ("ACKED", "ANEW", "SETTING")), said)
        # An update gives a stream of nats-server 2.9 a new time of creation, so it counts as another one.
        check("in place of" in lines["SUBJECTS"] or "name already in use" in lines["SUBJECTS"], said)
        equal(lines["SAME"], "already imported")
        check(lines["PURGED"].startswith("not imported") and "nats-server has deleted" in lines["PURGED"], said)
        check(lines["USED"].startswith("not imported") and "consumer second is missing" in lines["USED"], said)
        equal(status, 1)


def damaged(genuine, pipit):
    """What is damaged costs itself, and is named."""
    with ServerProcess(genuine, CONFIG) as old, ServerProcess(pipit, CONFIG) as new:
        new.ready()
        new.stop()
        with NatsClient(old.ready().port()) as client:
            for name in "ABC":
                api(client, f"STREAM.CREATE.{name}", {"name": name, "subjects": [name], "storage": "file",
                                                      "allow_direct": True})
                for number in range(200):
                    client.publish(name, b"message %d." % number)
                client.flush()
                for consumer in ("c", "d"):
                    api(client, f"CONSUMER.DURABLE.CREATE.{name}.{consumer}", {
                        "stream_name": name, "config": {"durable_name": consumer, "ack_policy": "explicit"}})
        old.stop()
        streams = old.folder / "js/jetstream/$G/streams"
        block = streams / "A/msgs/1.blk"
        content = bytearray(block.read_bytes())
        content[content.index(b"message 99.") + 4] ^= 1
        content[content.index(b"message 149.") - 23] ^= 64  # the length of the record
        block.write_bytes(content)
        (streams / "B/obs/c/meta.inf").write_bytes(b"{")
        (streams / "B/obs/d/o.dat").write_bytes(b"?")
        (streams / "C/meta.inf").unlink()
        status, said = run_import(pipit, old.folder / "js", new.folder / "js")
        check("A: 198 messages, 2 consumers; 2 messages are damaged and left out: 100, 150\n" in said, said)
        check("B: 200 messages, 1 consumers; consumer c cannot be read; the position of consumer d cannot be read" in said,
              said)
        check(f"C: not imported: its definition is missing ({streams}/C/meta.inf)" in said, said)
        check("2 of 3 streams imported, 2 of them incomplete" in said, said)
        equal(status, 1)
        new.launch()
        with NatsClient(new.ready().port()) as client:
            state = api(client, "STREAM.INFO.A", {"deleted_details": True})["state"]
            equal((state["messages"], state["last_seq"], state["deleted"]), (198, 200, [100, 150]))
            equal(api(client, "CONSUMER.NAMES.B")["consumers"], ["d"])


def refused(genuine, pipit):
    """What cannot be taken is said, stream by stream."""
    with ServerProcess(genuine, CONFIG) as old, ServerProcess(pipit, CONFIG) as new:
        with NatsClient(old.ready().port()) as client:
            api(client, "STREAM.CREATE.E", {"name": "E", "subjects": ["e"], "storage": "file"})
        old.stop()
        new.ready()
        status, said = run_import(pipit, old.folder / "js", new.folder / "js")
        equal(status, 2)  # Pipit's own store is in use
        new.stop()
        # Nothing begins before all files were read, which may take long.
        with next((old.folder / "js").glob("**/E/msgs")).joinpath("9.blk").open("wb") as block:
            block.truncate(1 << 40)
        status, said = run_import(pipit, old.folder / "js", new.folder / "js")
        equal((status, said.count("is larger than any block")), (1, 1))
        new.launch()
        new.ready()
        check("restore was interrupted" not in new.stop()[1], "it began")
        status, said = run_import(pipit, old.folder / "js", new.folder / "js", "--nats_config", "/nowhere")
        equal(status, 2)
        check("/nowhere" in said, said)
        status, said = run_import(pipit, new.folder, new.folder / "js")
        equal(status, 2)
        check("found no nats-server streams" in said, said)


def killed_during_a_purge(genuine, pipit, secret):
    """Each stream has the folders that a kill leaves at one moment of a purge."""
    def moved_block(folder, old):
        (folder / "msgs").rename(folder / "__new_msgs__")
        old.rename(folder / "msgs")

    def between_renames(folder, old):
        (folder / "msgs").rename(folder / "__new_msgs__")
        old.rename(folder / "__msgs__")

    def before_the_new_block(folder, old):  # of older versions
        shutil.rmtree(folder / "msgs")
        old.rename(folder / "__msgs__")

    def moved_key(folder, old):
        (folder / "__new_msgs__").mkdir()
        (folder / "__new_msgs__/99.key").write_bytes(b"key")
        (old / "99.blk").write_bytes(b"encrypted" * 9)
        shutil.rmtree(folder / "msgs")
        old.rename(folder / "msgs")

    def finished(folder, old):
        old.rename(folder / "__msgs__")

    moments = {each.__name__: each for each in (moved_block, between_renames, before_the_new_block, moved_key, finished)}
    config = CONFIG.replace("jetstream {", f'jetstream {{ key: "{secret}", ') if secret else CONFIG
    with ServerProcess(genuine, config) as old, ServerProcess(pipit, CONFIG) as new:
        new.ready()
        new.stop()
        folders = old.folder / "js/jetstream/$G/streams"
        with NatsClient(old.ready().port()) as client:
            for name in moments:
                api(client, f"STREAM.CREATE.{name}", name=name)
                for _ in range(10):
                    client.request(name, "old")
        old.stop()
        for name in moments:
            shutil.copytree(folders / name / "msgs", old.folder / name)
        old.launch()
        with NatsClient(old.ready().port()) as client:
            for name in moments:
                api(client, f"STREAM.PURGE.{name}")
        old.stop(signal.SIGKILL)
        for name, arrange in moments.items():
            shutil.rmtree(folders / name / "__msgs__", ignore_errors=True)
            arrange(folders / name, old.folder / name)
        status, said = run_import(pipit, old.folder / "js", new.folder / "js", PIPIT_IMPORT_KEY=secret)
        check(status == 0 and "damage" not in said, status, said)
        new.launch()
        with NatsClient(new.ready().port()) as client:
            for name in moments:
                messages = api(client, f"STREAM.INFO.{name}")["state"]["messages"]
                equal((name, messages, json.loads(client.request(name, "new").data)["seq"]),
                      (name, 10 if name == "moved_key" else 0, 11))


def main():
    pipit = os.path.realpath(sys.argv[1])
    cases = [(f"from {each}", partial(streams, each, pipit)) for each in SERVERS]
    cases += [(f"encrypted by {cipher} of {each}", partial(sealed, each, pipit, cipher))
              for each, cipher in zip(SERVERS * 2, ("chacha", "aes", "aes", "chacha"))]
    cases += [(f"{each} was killed during a purge{', encrypted' * bool(secret)}",
               partial(killed_during_a_purge, each, pipit, secret))
              for each in SERVERS for secret in ("", "a secret")]
    tap(cases + [("accounts of an operator", partial(by_operator, SERVERS[0], pipit)),
                 ("a second import brings what is new", partial(rehearsed, SERVERS[0], pipit)),
                 ("a second import notices other changes", partial(changed_without_messages, SERVERS[0], pipit)),
                 ("damage costs what is damaged", partial(damaged, SERVERS[0], pipit)),
                 ("what cannot be taken", partial(refused, SERVERS[0], pipit))])


if __name__ == "__main__":
    main()
