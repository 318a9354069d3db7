#!/usr/bin/env python3
"""Proves that the events which count as activity in nats-server restart `inactive_threshold`, and that a restart or a backup
during the first pass of `last_per_subject` delivers no replaced value.

    consumer_lifetime_test.py PIPIT

The server's own timestamps show how long a consumer has lived, so a slow machine cannot fail these cases.
"""
import json
import sys
from datetime import datetime
from functools import partial

from tests.jetstream.api.backup_test import restore_backup, take_backup
from tests.jetstream.api.held_disk import Caller, create, request
from tests.support.jetstream_client import api, await_consumer
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

CONFIG = 'listen: "127.0.0.1:-1", jetstream { store_dir: "@DIR@/js" }\n'
THRESHOLD_S, HOUR_NS, DOORS = 3, 3600 * 10**9, 200


def seconds_of(text: str) -> float:
    return datetime.fromisoformat(text).timestamp()


def outlives_its_last_activity(event: str) -> None:
    def now() -> float:
        return seconds_of(api(client, "STREAM.INFO.S")["ts"])

    with ServerProcess(sys.argv[1], config=CONFIG) as server, Caller(server.ready().port()) as client, \
            Caller(server.port()) as watcher, Caller(server.port()) as worker:
        watcher.subscribe("$JS.EVENT.ADVISORY.CONSUMER.DELETED.>")
        api(client, "STREAM.CREATE.S", name="S", subjects=["s"])
        client.run(("s", "job"))
        worker.subscribe("pushed")
        is_push = event == "the subscriber leaves"
        settings = {"deliver_subject": "pushed"} if is_push else {}
        client.run(create("c", ack_wait=HOUR_NS, **settings))
        if not is_push:
            worker.start(request("CONSUMER.MSG.NEXT.S.c", batch=1))
        job = worker.next()
        # From here on only the pending job or the subscriber keeps the consumer.
        client.run(create("c", ack_wait=HOUR_NS, inactive_threshold=THRESHOLD_S * 10**9, **settings))
        began = now()
        wait_until(lambda: now() > began + 0.7 * THRESHOLD_S)
        before = now()
        if is_push:
            worker.close()
        else:
            worker.publish(job.reply, event)
        lived = seconds_of(json.loads(watcher.next().data)["timestamp"]) - before
        check(lived >= THRESHOLD_S, "the consumer was deleted", lived, "s after its last activity")


def resumes_its_first_pass(retention: str, read_before: int, interruptions: tuple[str, str]) -> None:
    def read(client: Caller, count: int) -> list[tuple[bytes, int]]:
        client.start(request("CONSUMER.MSG.NEXT.S.c", batch=count))
        messages = [client.next() for _ in range(count)]
        client.run(*((message.reply, "+ACK") for message in messages))
        return [(message.data, int(message.reply.split(b".")[-1])) for message in messages]

    def interrupt(how: str) -> Caller:
        if how == "restore":
            backup = take_backup(client, "S")
            api(client, "STREAM.DELETE.S")
            equal(restore_backup(client, backup.config, backup.data).get("error"), None)
            return client
        if how == "kill":
            server.process.kill()
            server.process.wait()
        else:
            server.stop()
        server.launch()
        return Caller(server.ready().port())

    with ServerProcess(sys.argv[1], config=CONFIG) as server:
        client = Caller(server.ready().port())
        api(client, "STREAM.CREATE.S", name="S", subjects=["door.*", "other"], retention=retention)
        client.run(create("keeper"))
        client.run(*((subject, f"{door} {value}") for door in range(DOORS)
                     for subject, value in ((f"door.{door}", "open"), ("other", ""), (f"door.{door}", "closed"))))
        client.run(create("c", deliver_policy="last_per_subject", filter_subject="door.*"))
        # These are newer than the consumer, so they replace nothing for it.
        client.run((f"door.{DOORS - 1}", "later"), (f"door.{DOORS - 1}", "latest"))
        values = [b"%d closed" % door for door in range(DOORS)] + [b"later", b"latest"]
        found = read(client, read_before) if read_before else []
        for how, count in zip(interruptions, (1, len(values) - read_before - 1), strict=True):
            client = interrupt(how)
            await_consumer(client, "S", "c", num_pending=len(values) - len(found))
            found += read(client, count)
        equal(found, [(value, len(values) - number) for number, value in enumerate(values, 1)])


if __name__ == "__main__":
    tap([(f"activity: {event}", partial(outlives_its_last_activity, event))
         for event in ("+ACK", "+TERM", "the subscriber leaves")]
        + [(f"last_per_subject, {retention}, {read} read, {' and '.join(how)}",
            partial(resumes_its_first_pass, retention, read, how))
           for retention, read, how in (("limits", 5, ("stop", "stop")), ("limits", 0, ("kill", "kill")),
                                        ("interest", 5, ("kill", "kill")), ("limits", DOORS, ("stop", "stop")),
                                        ("limits", 5, ("restore", "kill")), ("interest", 0, ("restore", "restore")))],
        at_once=4)
