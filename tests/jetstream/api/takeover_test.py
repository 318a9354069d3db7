#!/usr/bin/env python3
"""A start on the store of a genuine server imports it: all of it or nothing, once, and without a change to its files.

    takeover_test.py PIPIT
"""
import fcntl
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from tests.jetstream.api.import_test import accounts, digest, login, run_import
from tests.mqtt.device import Device
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, Skipped, check, equal, genuine_server, tap, wait_until

PIPIT = os.path.realpath(sys.argv[1])
SKIP_KEY = "set `import_nats_store: false` in `jetstream`"


def start(binary, store, jetstream="", more="", **how):
    return ServerProcess(binary, 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\n'
                         f'jetstream {{ store_dir: "{store}"\n{jetstream} }}\n{more}', **how)


def add(client, messages, **config):
    """`messages`: how many each stream gets. A missing stream is created."""
    for name, count in messages.items():
        api(client, f"STREAM.CREATE.{name}", {"name": name, "subjects": [name], "storage": "file", **config})
        for number in range(count):
            check("seq" in json.loads(client.request(name, b"message %d." % number).data))


def write(binary, store, **messages):
    with start(binary, store) as server, NatsClient(server.ready().port()) as client:
        add(client, messages)
        server.stop()


def counts(client):
    return {each["config"]["name"]: each["state"]["messages"] for each in api(client, "STREAM.LIST")["streams"] or ()}


def stored(server):
    with NatsClient(server.ready().port()) as client:
        return counts(client)


def reasons(server):
    return {reason["kind"]: reason for reason in server.ready().json("/overviewz")["reasons"]}


def refusal(server, store):
    """The last line of a start that fails, and leaves no part of an import."""
    with server:
        status, log = server.end()
    check(status == 1 and SKIP_KEY in log.splitlines()[-1], status, log)
    equal([path.name for path in store.glob("jetstream/pipit*/*")], ["lock"])
    return log.splitlines()[-1]


def there_and_back(store):
    with start(PIPIT, store) as server:  # a store without a stream does not count
        server.ready().stop()
    write(genuine_server(), store, A=3, B=2)
    files = digest(store / "jetstream/$G")
    declared = "streams: [{ name: A, subjects: [A, more] }, { name: NEW }]"
    with start(PIPIT, store, declared) as server, NatsClient(server.ready().port()) as client:
        equal(counts(client), {"A": 3, "B": 2, "NEW": 0})
        equal(json.loads(client.request("more").data), {"stream": "A", "seq": 4})
        server.wait_log(r"Imported stream B \(2 of 2\): 2 messages(.|\n)*Going back to nats-server loses")
        equal(reasons(server), {})
        server.stop()
    equal(digest(store / "jetstream/$G"), files)
    equal(sorted(path.name for path in (store / "jetstream").iterdir()), ["$G", "pipit"])
    checked = subprocess.run([PIPIT, "check", store], capture_output=True, text=True, check=True).stdout
    equal(len(checked.splitlines()), 1)

    shutil.copytree(store, store / "copy", copy_function=shutil.copy)  # with other times
    with start(PIPIT, store / "copy") as server:
        equal((stored(server)["A"], reasons(server)), (4, {}))
    shutil.rmtree(store / "copy")

    write(genuine_server(), store, B=1)
    with start(PIPIT, store) as server:
        equal(stored(server), {"A": 4, "B": 2, "NEW": 0})
        reason = reasons(server)["import_outdated"]
        check(reason["level"] == "attention" and re.search(r"\bB since the import", reason["more"]), reason)
        equal(server.get("/healthz")[0], 200)
        server.stop()
    again, keep = re.findall(r"delete '(/[^']+)'", reason["todo"])  # a shell would drop "$G" without the quotes
    (store / "aside").mkdir()
    moved = shutil.move(keep, store / "aside")
    with start(PIPIT, store) as server:
        equal((stored(server)["A"], reasons(server)), (4, {}))
    shutil.move(moved, keep)
    shutil.rmtree(again)
    with start(PIPIT, store) as server:
        equal((stored(server), reasons(server)), ({"A": 3, "B": 3}, {}))
        server.stop()
    write(genuine_server(), store, B=1)
    equal(run_import(PIPIT, store, store)[0], 0)
    with start(PIPIT, store) as server:
        equal((stored(server), reasons(server)), ({"A": 3, "B": 4}, {}))


def used_store(store):
    with start(PIPIT, store) as server, NatsClient(server.ready().port()) as client:
        add(client, {"GONE": 0})
        api(client, "STREAM.DELETE.GONE")
    write(genuine_server(), store, A=1)
    for _ in "by its log", "by its checkpoint":
        with start(PIPIT, store) as server:
            equal(stored(server), {})
            server.wait_log(r"\[WRN\] The store directory holds 1 stream of a nats-server")


def without_checkpoint(store):
    """A first start that is killed leaves an empty segment. One with messages is never replaced."""
    write(genuine_server(), store / "old", A=1)
    for name, messages in ("killed", {}), ("damaged", {"OWN": 1}):
        write(PIPIT, store / name, **messages)
        for checkpoint in (store / name).glob("jetstream/pipit/checkpoint.*"):
            checkpoint.unlink()
        shutil.copytree(store / "old/jetstream/$G", store / name / "jetstream/$G")
    for segment in (store / "killed").glob("jetstream/pipit/*.seg"):
        segment.write_bytes(bytes(1 << 16))
    with start(PIPIT, store / "killed") as server:
        equal(stored(server), {"A": 1})
    with start(PIPIT, store / "damaged") as server:
        check("there are segments but no checkpoint" in server.end()[1])


def without_store_dir(store):
    write(genuine_server(), store / "nats", A=1)
    without = partial(start, PIPIT, "", env=os.environ | {"TMPDIR": str(store)})
    with without("domain: edge") as server:
        equal(stored(server), {})
        server.wait_log(f"{store}/nats holds streams of a nats-server")
    with without() as server:
        equal(stored(server), {"A": 1})


def mqtt_session(store):
    mqtt = 'server_name: home\nmqtt { listen: "127.0.0.1:-1" }'

    def device(server, name, **how):
        return Device(int(server.ready().wait_log(r"Listening for MQTT clients on \S*:(\d+)")[1]), name, **how)

    with start(genuine_server(), store, more=mqtt) as old:
        lamp = device(old, "lamp", clean=False)
        lamp.subscribe("lamp/set", qos=1)
        lamp.goodbye()
        hub = device(old, "hub")
        hub.publish("lamp/set", "on", qos=1)
        with NatsClient(old.port()) as client:
            wait_until(lambda: counts(client)["$MQTT_msgs"] == 1)
        old.stop()
    with start(PIPIT, store, more=mqtt) as server:
        lamp = device(server, "lamp", clean=False)
        equal((lamp.session_present, lamp.next().payload), (True, b"on"))


@contextmanager
def paused_import(store):
    """A server whose import waits to open the messages of stream B, because of a lease. By another name of the file, since
    a store in which a process has opened a file is refused.
    """
    os.link(store / "jetstream/$G/streams/B/msgs/1.blk", store / "leased")
    with (store / "leased").open("rb") as file:
        (store / "leased").unlink()
        try:
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        except OSError as error:
            raise Skipped(f"the file system has no leases: {error}") from error
        with start(PIPIT, store) as server:
            server.wait_log("Imported stream A")
            wait_until(lambda: fcntl.fcntl(file, fcntl.F_GETLEASE) != fcntl.F_WRLCK)
            port = int(server.wait_log(r"Monitoring answers during the import on \S*:(\d+)")[1])
            server.monitor_port = lambda: port
            yield server, file.close


def interrupted(store):
    write(genuine_server(), store, A=3, B=2)
    with paused_import(store) as (server, _):
        equal([server.get(f"/healthz{query}")[0] for query in ("", "?js-server-only=true", "?js-enabled-only=true")],
              [503, 503, 200])
        check("importing" in server.get("/healthz")[2])
        equal(server.json("/jsz")["messages"], 3)
        with start(PIPIT, store) as second:
            check("in use by" in second.end()[1])
        server.stop(signal.SIGKILL)
    with paused_import(store) as (server, _):
        equal(server.stop(signal.SIGTERM)[0], 0)
    with start(PIPIT, store) as server:
        equal(stored(server), {"A": 3, "B": 2})
    check(not (store / "jetstream/pipit.import").exists())


def idle_consumer(store):
    """No client can use it during the import. Without it, a stream that retains by interest would lose its messages."""
    with start(genuine_server(), store) as old, NatsClient(old.ready().port()) as client:
        add(client, {"A": 0}, retention="interest")
        api(client, "CONSUMER.DURABLE.CREATE.A.c", {"stream_name": "A", "config": {
            "durable_name": "c", "ack_policy": "explicit", "inactive_threshold": 3600 * 10**9}})
        add(client, {"A": 3}, retention="interest")
        add(client, {"B": 2})
        old.stop()
    definition = store / "jetstream/$G/streams/A/obs/c/meta.inf"
    definition.write_text(json.dumps(json.loads(definition.read_text()) | {"inactive_threshold": 10**6}))
    with paused_import(store) as (server, _):
        time.sleep(0.5)  # nothing is to happen
        equal([server.json("/jsz")[key] for key in ("consumers", "messages")], [1, 3])


def large_messages(store):
    """They are larger than the default of max_payload, and than the limit that their stream has got since."""
    more = "max_payload: 2MB"
    with start(genuine_server(), store, more=more) as old, NatsClient(old.ready().port()) as client:
        add(client, {"A": 1})
        client.request("A", bytes(1_500_000))
        api(client, "STREAM.UPDATE.A", {"name": "A", "subjects": ["A"], "storage": "file", "max_msg_size": 100})
        old.stop()
    with start(PIPIT, store, more=more) as server, NatsClient(server.ready().port()) as client:
        info = api(client, "STREAM.INFO.A")
        equal((info["state"]["messages"], info["config"]["max_msg_size"]), (2, 100))


def changed_meanwhile(store):
    write(genuine_server(), store, A=3, B=2)
    shutil.copytree(store, store / "later")
    write(genuine_server(), store / "later", A=1, C=1)
    with paused_import(store) as (server, resume):
        for name in "AC":
            shutil.copytree(store / "later/jetstream/$G/streams" / name, store / "jetstream/$G/streams" / name,
                            dirs_exist_ok=True)
        resume()
        del server.monitor_port  # that of the import
        equal((stored(server), reasons(server)), ({"A": 4, "B": 2, "C": 1}, {}))
        server.wait_log("the import begins again")


def accounts_and_keys(store):
    with start(genuine_server(), store, 'key: "a secret"', accounts(A=1, B=1)) as old:
        for user in "ab":
            with login(old.ready(), user) as client:
                add(client, {"S": 2, "T": 1})
        old.stop()
    with_key = partial(start, PIPIT, store, env=os.environ | {"PIPIT_IMPORT_KEY": "a secret"})
    said = refusal(start(PIPIT, store, more=accounts(A=1)), store)
    check(re.search("A > S: it is encrypted; .* PIPIT_IMPORT_KEY.*B > S: there is no account B; add", said), said)
    for setting, flags in ("import_nats_store: false", []), ("", ["--import_nats_store=false"]):
        with with_key(setting, args=flags) as server:
            server.ready().wait_log(r"\[WRN\] The store directory holds 4 streams of a nats-server")
    with with_key(more=accounts(A=1, B=1)) as server, login(server.ready(), "b") as client:
        equal(counts(client), {"S": 2, "T": 1})


def no_room(store):
    with start(genuine_server(), store) as old, NatsClient(old.ready().port()) as client:
        add(client, {"A": 1, "LARGE": 0})
        for _ in range(30):
            client.request("LARGE", os.urandom(100_000))
        with start(PIPIT, store) as server:
            check(re.search(r"in use by nats-server \(process \d+\)", server.end()[1]))
        old.stop()
    # Python ignores SIGXFSZ, so a write beyond the limit only fails.
    said = refusal(start("prlimit", store, args=["--fsize=2000000", PIPIT], restore_signals=False), store)
    check("File too large" in said and "max_file_store" not in said, said)


def damaged(store):
    write(genuine_server(), store, A=3, B=1)
    streams = store / "jetstream/$G/streams"
    block = streams / "A/msgs/1.blk"
    block.write_bytes(block.read_bytes().replace(b"message 1.", b"massage 1."))
    (streams / "B/meta.inf").unlink()
    check("stream B: its definition is missing" in refusal(start(PIPIT, store), store))
    (streams / "B/msgs/1.blk").write_bytes(b"")  # what is left of the folder has no message
    with start(PIPIT, store) as server:
        equal(stored(server), {"A": 2})
        server.wait_log(r"\[WRN\] Imported stream A .* 1 message is damaged and left out: 2")


def unreadable(store):
    """As when a container gets a `user:` who may write to the volume, but not read what root has left there."""
    write(genuine_server(), store, A=1)
    drop = ["--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
    for folder in store / "jetstream/$G", store / "jetstream/$G/streams/A/msgs":
        folder.chmod(0)
        try:
            said = refusal(start("setpriv", store, args=[*drop, PIPIT]), store)
        finally:
            folder.chmod(0o700)
        check("cannot be read: Permission denied" in said, said)


def beside_the_reloader(store):
    """The Helm chart's reloader shares the server's processes, and has its configuration as an argument."""
    write(genuine_server(), store, A=1)
    (store / "nats.conf").write_text(f'jetstream {{ store_dir: "{store}" }}')
    with (ServerProcess(shutil.which("sh"), args=["-c", "read line", "-config", store / "nats.conf"],
                        name="nats-server-config-reloader", stdin=subprocess.PIPE) as reloader,
          start(PIPIT, store) as server):
        equal(stored(server), {"A": 1})
        reloader.stop(signal.SIGKILL)  # a shell does not stop as a server does


def in_a_folder(case):
    with tempfile.TemporaryDirectory(prefix="pipit-takeover-") as folder:
        case(Path(folder))


if __name__ == "__main__":
    signal.signal(signal.SIGIO, lambda *_: None)  # says that a process waits for a lease
    tap([(name, partial(in_a_folder, case)) for name, case in (
        ("the first start imports, and later ones notice what nats-server has written", there_and_back),
        ("a store that has held a stream is left alone", used_store),
        ("a store without a checkpoint counts as used only if it has records", without_checkpoint),
        ("it finds nats-server's default folder", without_store_dir),
        ("MQTT sessions resume", mqtt_session),
        ("monitoring answers meanwhile, and a kill leaves nothing half done", interrupted),
        ("consumers do not expire meanwhile", idle_consumer),
        ("messages above a lowered limit are kept", large_messages),
        ("it begins again if the files change", changed_meanwhile),
        ("it does not start without an account or a key", accounts_and_keys),
        ("it does not start without room, or beside nats-server", no_room),
        ("damaged messages are only reported", damaged),
        ("it does not start if a folder cannot be read", unreadable),
        ("the reloader of the Helm chart is no nats-server", beside_the_reloader))])
