#!/usr/bin/env python3
"""Proves that a store written by a release opens whole: its streams, their configuration and state, and
every message. A second start reads what the first one has written anew.

    stores_test.py PIPIT                       checks all store-*.tar.gz beside this file except store-*-accounts
    stores_test.py PIPIT describe store-N      writes store-N.json, for a new format: what the release
                                               that PIPIT is finds in store-N.tar.gz

An archive holds the folder "store", store_dir of a server that was killed.
"""
import hashlib
import json
import sys
import tarfile
import tempfile
from contextlib import contextmanager
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap

HERE = Path(__file__).parent
STATE = ("messages", "bytes", "first_seq", "last_seq")
CONSUMER = ("config", "num_ack_pending", "num_redelivered", "num_pending")
AT_ONCE = 500
FIELDS = (("seq", None), ("subject", None), ("hdrs", ""), ("data", ""), ("time", None))


def ask(client, request, body=None):
    data = json.dumps(body).encode() if body else b""
    return json.loads(client.request("$JS.API." + request, data).data)


def messages(client, stream, state):
    """As their reader gets them, in order; many are asked for at once."""
    for first in range(state["first_seq"], state["last_seq"] + 1, AT_ONCE):
        inboxes = [client.new_inbox() for _ in range(min(AT_ONCE, state["last_seq"] + 1 - first))]
        client.send(b"".join(client.frame(f"$JS.API.STREAM.MSG.GET.{stream}", b'{"seq":%d}' % seq, reply=inbox)
                             for seq, inbox in enumerate(inboxes, first)))
        for inbox in inboxes:
            message = json.loads(client.answer(inbox).data).get("message")
            if message:
                yield [message.get(name, without) for name, without in FIELDS]


def consumers(client, stream):
    """Where each of them is, by name."""
    told = {}
    for name in ask(client, f"CONSUMER.NAMES.{stream}")["consumers"] or ():
        info = ask(client, f"CONSUMER.INFO.{stream}.{name}")
        told[name] = {key: info[key] for key in CONSUMER}
        told[name]["config"].pop("metadata", None)  # says the server's version
        for place in ("delivered", "ack_floor"):
            told[name][place] = [info[place]["consumer_seq"], info[place]["stream_seq"]]
    return told


def describe(client):
    """What store-N.json holds of each stream; `digest` is that of all messages."""
    streams = {}
    for name in ask(client, "STREAM.NAMES")["streams"] or ():
        info = ask(client, f"STREAM.INFO.{name}")
        digest, read = hashlib.sha256(), 0
        for read, message in enumerate(messages(client, name, info["state"]), 1):
            digest.update(json.dumps(message).encode())
        streams[name] = {"config": info["config"], "created": info["created"], "read": read,
                         "state": {key: info["state"][key] for key in STATE}, "digest": digest.hexdigest(),
                         "consumers": consumers(client, name)}
    return streams


@contextmanager
def unpacked(archive):
    """The configuration of a server on a copy of it."""
    with tempfile.TemporaryDirectory(prefix="pipit-released-") as folder, tarfile.open(archive) as tar:
        tar.extractall(folder)
        yield f'listen: "127.0.0.1:-1"\njetstream {{ store_dir: "{folder}/store" }}\n'


@contextmanager
def connected(pipit, config):
    with ServerProcess(pipit, config=config) as server:
        with NatsClient(server.ready().port()) as client:
            yield client
        server.stop()


def holds(what, was, now):
    """Later releases may tell more, never something else."""
    if not isinstance(was, dict):
        equal((what, now), (what, was))
    for key, value in was.items() if isinstance(was, dict) else ():
        holds((*what, key), value, now.get(key))


def compare(was, now):
    equal(sorted(now), sorted(was))
    for name, stream in was.items():
        stream["config"].pop("metadata", None)  # says the server's version
        holds((name,), stream, now[name])


def opens_whole(pipit, archive):
    was = json.loads(archive.with_name(archive.name.replace(".tar.gz", ".json")).read_text())
    with unpacked(archive) as config:
        with connected(pipit, config) as client:
            compare(was, describe(client))
            check("error" not in ask(client, "STREAM.CREATE.LATER", {"name": "LATER", "subjects": ["later"]}))
            equal(json.loads(client.request("later", b"one more").data)["seq"], 1)
            was["LATER"] = describe(client)["LATER"]
        with connected(pipit, config) as client:
            compare(was, describe(client))


def main():
    pipit = Path(sys.argv[1]).resolve()
    if sys.argv[2:3] == ["describe"]:
        with unpacked(HERE / (sys.argv[3] + ".tar.gz")) as config, connected(pipit, config) as client:
            told = json.dumps(describe(client), indent=1, sort_keys=True)
        (HERE / (sys.argv[3] + ".json")).write_text(told + "\n")
        return
    with_own_test = ("store-1-accounts.tar.gz", "store-1-edge.tar.gz")
    archives = sorted(path for path in HERE.glob("store-*.tar.gz") if path.name not in with_own_test)
    check(archives, "no store beside", HERE)
    tap([(f"{archive.name} opens whole, twice", lambda archive=archive: opens_whole(pipit, archive))
         for archive in archives])


if __name__ == "__main__":
    main()
