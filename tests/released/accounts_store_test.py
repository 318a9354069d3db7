#!/usr/bin/env python3
"""Proves that the store of several accounts opens whole: streams of the same names, each message, each
consumer, and what every consumer delivers next.

    accounts_store_test.py PIPIT

store-1-accounts.json says what a client of each account saw in the release that wrote the archive.
"""
import hashlib
import json
import sys
import tarfile
import tempfile
from base64 import b64decode
from pathlib import Path

from tests.released.promises import ask, holds, without_version
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, equal, tap

ARCHIVE = Path(__file__).with_name("store-1-accounts.tar.gz")
SECOND = 10**9
# These change by themselves, or end with the server.
PASSING = ("ts", "name", "stream_name", "cluster", "push_bound", "pause_remaining", "priority_groups")


def short(text):
    return hashlib.sha256(b64decode(text)).hexdigest()[:16] if text else "-"


def messages(client, stream):
    """A line for each: sequence, subject, time, and the beginning of the digests of headers and payload."""
    at = 1
    while True:
        reply = client.request(f"$JS.API.STREAM.MSG.GET.{stream}", json.dumps({"seq": at, "next_by_subj": ">"}))
        found = json.loads(reply.data).get("message")
        if found is None:
            return
        yield f"{found['seq']} {found['subject']} {found['time']} {short(found.get('hdrs'))} {short(found.get('data'))}"
        at = found["seq"] + 1


def consumers(client, stream):
    for info in ask(client, f"$JS.API.CONSUMER.LIST.{stream}")["consumers"]:
        info["config"] = without_version(info["config"])
        for place in ("delivered", "ack_floor"):
            info[place].pop("last_active", None)
        yield info["name"], {key: value for key, value in info.items() if key not in PASSING}


def seen(client):
    """All streams of an account, as a client sees them."""
    found = {}
    for stream in ask(client, "$JS.API.STREAM.NAMES")["streams"]:
        info = ask(client, f"$JS.API.STREAM.INFO.{stream}", {"deleted_details": True, "subjects_filter": ">"})
        found[stream] = {"config": without_version(info["config"]), "created": info["created"], "state": info["state"],
                         "messages": list(messages(client, stream)), "consumers": dict(consumers(client, stream))}
    return found


def next_deliveries(client, stream, consumer, count):
    """The next `count` of them: sequence in the stream, and which attempt it is."""
    config = consumer["config"]
    if "deliver_subject" in config:
        client.subscribe(config["deliver_subject"])
    else:
        order = {"batch": count, "expires": 30 * SECOND}
        if "priority_groups" in config:
            order["group"] = config["priority_groups"][0]
        client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{config['durable_name']}", json.dumps(order),
                       reply=client.new_inbox())
    places = [client.next().reply.decode().split(".") for _ in range(count)]
    return " ".join(f"{place[5]}/{place[4]}" for place in places)


def opens_whole():
    was = json.loads(ARCHIVE.with_name("store-1-accounts.json").read_text())
    following = {account: streams.pop("next") for account, streams in was.items()}
    users = ", ".join(f"{name} {{ jetstream: enabled, users: [ {{ user: {name}, password: {name} }} ] }}" for name in was)
    with tempfile.TemporaryDirectory(prefix="pipit-released-") as folder, tarfile.open(ARCHIVE) as tar:
        tar.extractall(folder)
        config = f'listen: "127.0.0.1:-1"\njetstream {{ store_dir: "{folder}/store" }}\naccounts {{ {users} }}\n'
        # The second start reads what the first one has written.
        for start in ("first start", "second start"):
            with ServerProcess(PIPIT, config=config) as server:
                port = server.ready().port()
                for account, streams in was.items():
                    with NatsClient(port, user=account, **{"pass": account}) as client:
                        now = seen(client)
                        equal((start, account, sorted(now)), (start, account, sorted(streams)))
                        holds(streams, now, start, account)
                        for stream, there in streams.items() if start == "second start" else ():
                            for name, consumer in there["consumers"].items():
                                expected = following[account][name]
                                equal((account, name, next_deliveries(client, stream, consumer, len(expected.split()))),
                                      (account, name, expected))
                server.stop()


if __name__ == "__main__":
    PIPIT = Path(sys.argv[1]).resolve()
    tap([(f"{ARCHIVE.name} opens whole, twice", opens_whole)])
