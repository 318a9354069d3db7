#!/usr/bin/env python3
"""Streams as backups: taken from one server and restored by another, with all that a client sees of them.

    backup_test.py PIPIT            among Pipits, and what is no backup
    backup_test.py PIPIT genuine    from and to the genuine server
"""
import base64
import json
import sys
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import NamedTuple

from tests.jetstream.api.usual_streams import make_streams
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient, as_bytes, header_block
from tests.support.server_process import ServerProcess, check, equal, genuine_server, genuine_version, tap, wait_until

CONFIG = 'port: -1\njetstream { store_dir: "@DIR@/js" }\n'
MESSAGES = 60
GONE = (1, 2, 10, 11, 30, 60)
COMPARED = ("name", "subjects", "storage", "allow_direct", "duplicate_window", "retention", "max_msgs")


class Backup(NamedTuple):
    config: dict
    state: dict
    data: bytes
    status: bytes  # of the last message


def take_backup(client, stream, subject=b"chunks", **wishes):
    """Raises what the server refuses, as a RuntimeError with its text. Where a client has no subscription to
    `subject` itself but a pattern, Pipit waits 2 s for one.
    """
    client.send(b"SUB chunks 9\r\n")
    request = json.dumps({"deliver_subject": subject.decode(), **wishes})
    answer = json.loads(client.request(f"$JS.API.STREAM.SNAPSHOT.{stream}", request).data)
    if "error" in answer:
        raise RuntimeError(answer["error"]["description"])
    data = bytearray()
    while chunk := client.answer(subject):
        if not chunk.data:
            client.send(b"UNSUB 9\r\n")
            return Backup(answer["config"], answer["state"], bytes(data), chunk.status)
        data += chunk.data
        if chunk.reply:
            client.publish(chunk.reply)
    raise AssertionError("unreachable")


def restore_backup(client, config, data, chunk_size=128 * 1024):
    """The last answer, or the first one that says more than to go on."""
    request = json.dumps({"config": config, "state": {}})
    answer = json.loads(client.request(f"$JS.API.STREAM.RESTORE.{config['name']}", request).data)
    if "error" in answer:
        return answer
    subject = as_bytes(answer["deliver_subject"])
    for at in range(0, len(data), chunk_size):
        if said := client.request(subject, data[at:at + chunk_size]).data:
            return json.loads(said)
    return json.loads(client.request(subject).data)


def fetch(client, stream, consumer, count):
    client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}", json.dumps({"batch": count}),
                   reply=client.new_inbox())
    return [client.next() for _ in range(count)]


def fill(client, name="S", memory=True, **config):
    """Messages with headers and ids, gaps, and consumers in the middle of their work; `memory`: one of them
    is in memory, which backups before 2.15 leave out."""
    api(client, f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], "storage": "file",
                                          "allow_direct": True, **config})
    for i in range(MESSAGES):
        headers = header_block([(b"Nats-Msg-Id", b"id%d" % i), (b"Color", b"r\xc3\xb6t")]) if i % 2 else b""
        client.request(f"{name}.{i % 7}", b"%d," % i * 100, headers)
    for seq in GONE:
        api(client, f"STREAM.MSG.DELETE.{name}", {"seq": seq})
    for consumer, more in (("explicit", {}), ("all", {"ack_policy": "all"}),
                           ("some", {"filter_subject": f"{name}.3", "mem_storage": memory})):
        api(client, f"CONSUMER.CREATE.{name}.{consumer}",
            {"stream_name": name, "config": {"name": consumer, "durable_name": consumer,
                                             "ack_policy": "explicit", "ack_wait": 10 ** 12, **more}})
        got = fetch(client, name, consumer, 6)
        client.request(got[1].reply, b"+ACK")
        client.request(got[4].reply, b"+ACK")


def seen(client, name="S"):
    """What a client sees of a stream, without what has to differ."""
    info = api(client, f"STREAM.INFO.{name}", {"deleted_details": True})
    state, config = info["state"], info["config"]
    del state["last_ts"]  # the last message is deleted
    if state["messages"] == 0:
        del state["first_ts"]
    if state["last_seq"] == 0:  # never used: its first message is 0 or 1, and 0 may count as deleted
        state = {"messages": 0, "last_seq": 0}
    config = {key: value for key, value in config.items() if key in COMPARED}
    messages = [client.request(f"$JS.API.DIRECT.GET.{name}", json.dumps({"seq": seq}))[2:]
                for seq in range(1, state["last_seq"] + 1)]
    consumers = {}
    for each in api(client, f"CONSUMER.LIST.{name}")["consumers"]:
        for member in ("created", "ts"):
            each.pop(member, None)
        each["config"].pop("metadata", None)
        each["config"]["name"] = each["name"]
        for place in ("delivered", "ack_floor"):
            each[place].pop("last_active", None)
        consumers[each["name"]] = each
    return config, state, messages, consumers


def usual(one, other):
    """What people keep: each stream is on the other server what it was."""
    with (ServerProcess(one, CONFIG) as a, ServerProcess(other, CONFIG) as b,
          NatsClient(a.ready().port()) as old, NatsClient(b.ready().port()) as new):
        for name in make_streams(old):
            backup = take_backup(old, name)
            answer = restore_backup(new, backup.config, backup.data)
            check("error" not in answer, name, answer)
            for told, same in zip(seen(old, name), seen(new, name), strict=True):
                equal((name, told), (name, same))
        equal(fetch(new, "JOBS", "worker", 1)[0].data, b"job 8")


def move(one, other, memory=True, **config):
    with (ServerProcess(one, CONFIG) as a, ServerProcess(other, CONFIG) as b,
          NatsClient(a.ready().port()) as old, NatsClient(b.ready().port()) as new):
        fill(old, memory=memory, **config)
        backup = take_backup(old, "S", chunk_size=1024)
        check(backup.status in (b"204", b""), backup.status)
        answer = restore_backup(new, backup.config, backup.data, 777)
        check("error" not in answer, answer)
        equal(answer["state"]["messages"], MESSAGES - len(GONE))
        equal(seen(old), seen(new))
        # It goes on where it was.
        for message, same in zip(fetch(old, "S", "explicit", 3), fetch(new, "S", "explicit", 3), strict=True):
            equal((message.reply, len(message.data)), (same.reply, len(same.data)))
        again = new.request("S.1", b"", header_block([(b"Nats-Msg-Id", b"id41")]))
        equal(json.loads(again.data).get("duplicate"), True)
        equal(json.loads(new.request("S.1").data)["seq"], MESSAGES + 1)


def without_consumers(pipit):
    with ServerProcess(pipit, CONFIG) as server, NatsClient(server.ready().port()) as client:
        fill(client)
        backup = take_backup(client, "S", no_consumers=True)
        equal(backup.state["consumer_count"], 0)
        api(client, "STREAM.DELETE.S")
        restore_backup(client, backup.config, backup.data)
        equal(api(client, "CONSUMER.NAMES.S")["total"], 0)


def refused(pipit):
    """A damaged or truncated backup is refused in words, and nothing of it stays."""
    with ServerProcess(pipit, CONFIG) as server, NatsClient(server.ready().port()) as client:
        fill(client)
        backup = take_backup(client, "S")
        taken = restore_backup(client, backup.config, backup.data)
        equal(taken["error"]["err_code"], 10130)
        api(client, "STREAM.DELETE.S")
        half = len(backup.data) // 2
        for data in (b"", b"x", backup.data[:10], backup.data[:half], backup.data[:-1],
                     backup.data[:half] + b"\xff" + backup.data[half + 1:]):
            error = restore_backup(client, backup.config, data)["error"]
            equal(error["err_code"], 10062)
            check(error["description"].startswith("restore failed: "), error)
            equal(api(client, "STREAM.NAMES")["total"], 0)
        # The name and the subjects are free again.
        # A cluster's backup becomes a stream of one server.
        answer = restore_backup(client, {**backup.config, "num_replicas": 3}, backup.data)
        equal(answer["config"]["num_replicas"], 1)


def while_restored(pipit):
    """Others cannot take its name or its subjects meanwhile; deleting it ends the restore."""
    with ServerProcess(pipit, CONFIG) as server, NatsClient(server.ready().port()) as client:
        fill(client)
        backup = take_backup(client, "S")
        api(client, "STREAM.DELETE.S")
        body = json.dumps({"config": backup.config})
        subject = json.loads(client.request("$JS.API.STREAM.RESTORE.S", body).data)["deliver_subject"]
        client.request(subject, backup.data[:500])
        for name, subjects, code in (("S", "x", 10194), ("T", "S.1", 10065)):
            answer = client.request(f"$JS.API.STREAM.CREATE.{name}",
                                    json.dumps({"name": name, "subjects": [subjects], "storage": "file"}))
            equal(json.loads(answer.data)["error"]["err_code"], code)
        api(client, "STREAM.DELETE.S")
        check("error" in json.loads(client.request(subject, backup.data[500:]).data))
        equal(client.request(subject).status, b"503")
        equal(api(client, "STREAM.NAMES")["total"], 0)


def chunk_without_reply(pipit):
    """It ends the restore at once, and the name is free again. A configuration without metadata gets none."""
    with ServerProcess(pipit, CONFIG) as server, NatsClient(server.ready().port()) as client:
        fill(client)
        backup = take_backup(client, "S")
        api(client, "STREAM.DELETE.S")
        subject = api(client, "STREAM.RESTORE.S", {"config": backup.config})["deliver_subject"]
        client.publish(subject, backup.data[:500])
        equal(client.request(subject, backup.data[500:]).status, b"503")
        server.wait_log("a chunk came without a reply subject")
        answer = restore_backup(client, {**backup.config, "metadata": {}}, backup.data)
        equal(sorted(answer["config"]["metadata"]), ["_nats.level", "_nats.ver"])


def killed(pipit):
    """What was restored survives the end of the process; what was not yet complete leaves nothing."""
    with ServerProcess(pipit, CONFIG) as server:
        with NatsClient(server.ready().port()) as client:
            fill(client, memory=False)
            backup = take_backup(client, "S")
            known = seen(client)
            api(client, "STREAM.DELETE.S")
            check("error" not in restore_backup(client, backup.config, backup.data))
            config = {**backup.config, "name": "HALF", "subjects": ["half"]}
            answer = client.request("$JS.API.STREAM.RESTORE.HALF", json.dumps({"config": config}))
            client.request(json.loads(answer.data)["deliver_subject"], backup.data[:-10])
            # A restore waits for the disk only at its end. These requests do, so its beginning is there, too.
            api(client, "STREAM.CREATE.LATER", {"name": "LATER"})
            api(client, "STREAM.DELETE.LATER")
        server.process.kill()
        server.end()
        server.launch()
        with NatsClient(server.ready().port()) as client:
            equal(api(client, "STREAM.NAMES")["streams"], ["S"])
            for one, same in zip(known, seen(client)):
                equal(one, same)
        server.wait_log("Removed a stream whose restore was interrupted: .*HALF")


def schedules(pipit):
    """A message that is due later is sent by the stream that was restored."""
    with ServerProcess(pipit, CONFIG) as server, NatsClient(server.ready().port()) as client:
        api(client, "STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "storage": "file",
                                        "allow_msg_schedules": True, "allow_msg_ttl": True})
        soon = datetime.now(UTC) + timedelta(seconds=1)
        headers = header_block([(b"Nats-Schedule", soon.strftime("@at %Y-%m-%dT%H:%M:%SZ").encode()),
                                (b"Nats-Schedule-Target", b"s.target")])
        check("error" not in json.loads(client.request("s.later", b"now", headers).data))
        backup = take_backup(client, "S")
        api(client, "STREAM.DELETE.S")
        check("error" not in restore_backup(client, backup.config, backup.data))
        api(client, "CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {
            "name": "C", "durable_name": "C", "ack_policy": "explicit", "filter_subject": "s.target"}})
        equal(fetch(client, "S", "C", 1)[0].data, b"now")


def advisories(pipit):
    """Each step of both is told, in order."""
    with ServerProcess(pipit, CONFIG) as server, NatsClient(server.ready().port()) as client:
        fill(client)
        client.subscribe("$JS.EVENT.ADVISORY.STREAM.*.S")
        backup = take_backup(client, "S", client.new_inbox())
        told = [client.next() for _ in range(2)]
        api(client, "STREAM.DELETE.S")
        restore_backup(client, backup.config, backup.data)
        told += [client.next() for _ in range(4)]
        equal([each.subject.split(b".")[4].decode() for each in told],
              ["SNAPSHOT_CREATE", "SNAPSHOT_COMPLETE", "DELETED", "RESTORE_CREATE", "CREATED",
               "RESTORE_COMPLETE"])
        equal(json.loads(told[0].data)["state"], backup.state)
        equal(json.loads(told[5].data)["bytes"], len(backup.data))


def client_leaves(pipit):
    """A snapshot ends when nobody takes it any more."""
    with ServerProcess(pipit, CONFIG) as server, NatsClient(server.ready().port()) as watcher:
        fill(watcher)
        watcher.subscribe("$JS.EVENT.ADVISORY.STREAM.SNAPSHOT_COMPLETE.S")
        watcher.flush()
        with NatsClient(server.port()) as client:
            request = json.dumps({"deliver_subject": "chunks", "chunk_size": 1024, "window_size": 1024})
            client.subscribe("chunks")
            client.request("$JS.API.STREAM.SNAPSHOT.S", request)
            equal(client.next().subject, b"chunks")
        equal(json.loads(watcher.next().data)["error"], "no interest")


def with_its_source(pipit):
    """Both streams are restored: nothing is copied twice, and nothing that is new is skipped."""
    with ServerProcess(pipit, config=CONFIG).ready() as server, NatsClient(server.port()) as client:
        def publish(*bodies):
            for body in bodies:
                client.request("S", body)
            wait_until(lambda: copies()[-1:] == [bodies[-1]])

        def copies():
            last = api(client, "STREAM.INFO.T")["state"]["last_seq"]
            return [base64.b64decode(api(client, "STREAM.MSG.GET.T", {"seq": seq})["message"]["data"])
                    for seq in range(1, last + 1)]

        api(client, "STREAM.CREATE.S", {"name": "S"})
        api(client, "STREAM.CREATE.T", {"name": "T", "sources": [{"name": "S"}]})
        publish(b"1", b"2")
        backups = {"S": take_backup(client, "S")}
        publish(b"3", b"4")
        backups["T"] = take_backup(client, "T")
        for name in backups:
            api(client, f"STREAM.DELETE.{name}")
        for backup in backups.values():
            check("error" not in restore_backup(client, backup.config, backup.data))
        publish(b"3", b"5", b"6")
        equal(copies(), [b"1", b"2", b"3", b"4", b"3", b"5", b"6"])
        server.wait_log("was restored: it is copied again")


def main():
    pipit = str(Path(sys.argv[1]).resolve())
    if len(sys.argv) == 2:
        return tap([("a stream in files", partial(move, pipit, pipit)),
                    ("a compressed one", partial(move, pipit, pipit, compression="s2")),
                    ("a stream in memory", partial(move, pipit, pipit, storage="memory")),
                    ("what people keep", partial(usual, pipit, pipit)),
                    ("without its consumers", partial(without_consumers, pipit)),
                    ("with a stream that has it as a source", partial(with_its_source, pipit)),
                    ("what is no whole backup", partial(refused, pipit)),
                    ("while a stream is restored", partial(while_restored, pipit)),
                    ("a chunk without a reply subject", partial(chunk_without_reply, pipit)),
                    ("the process is killed", partial(killed, pipit)),
                    ("message schedules", partial(schedules, pipit)),
                    ("advisories", partial(advisories, pipit)),
                    ("a client leaves", partial(client_leaves, pipit))])
    genuine = genuine_server()
    cases = [("to Pipit", partial(move, genuine, pipit, memory=False)),
             ("what people keep, to Pipit", partial(usual, genuine, pipit))]
    if tuple(map(int, genuine_version().split("."))) >= (2, 15):
        cases += [("from Pipit", partial(move, pipit, genuine)),
                  ("what people keep, from Pipit", partial(usual, pipit, genuine)),
                  ("in memory, to Pipit", partial(move, genuine, pipit, storage="memory"))]
    return tap(cases)


if __name__ == "__main__":
    main()
