"""The scenarios of compare.py on an old or large store. All figures are the server's CPU time."""

import json
import random
import signal
import subprocess
import time
from collections.abc import Callable
from typing import cast

from bench.figures import Run
from bench.servers import Failure, Running, start_on, wait_for_port
from bench.storage import PATIENCE_SECONDS, ask, create_stream, fill, used_by
from tests.support.nats_client import NatsClient

MESSAGES_OF_SUBJECT = 2000
ACKS_OF_CONSUMER = 400
INFOS = 40
WARM_UP_INFOS = 10  # not measured: the first requests also pay for counting the subjects


def cpu_ns(server: Running, work: Callable[[], object]) -> int:
    before = used_by(server.process.pid)[0]
    work()
    return used_by(server.process.pid)[0] - before


def full_subjects(server: Running, subjects: int) -> Run:
    """Each publish deletes the oldest message of its subject. One subject in 50 sends five times as often."""
    dice = random.Random(1)
    turns = [f"s.{number}" for number in range(subjects) for _ in range(1 if number % 50 else 5)]
    dice.shuffle(turns)
    payload, measured = b"x" * 100, 150 * subjects
    one_round = b"".join(NatsClient.frame(subject, payload) for subject in turns[1:])
    with NatsClient(server.ports.nats) as client:
        create_stream(client, "S", subjects=["s.*"], max_msgs_per_subject=MESSAGES_OF_SUBJECT)
        for _ in range(MESSAGES_OF_SUBJECT):
            client.send(one_round)
            ask(client, turns[0], payload)
        used_ns = cpu_ns(server, lambda: fill(client, measured, lambda _: (dice.choice(turns), payload, b"")))
        if (stored := ask(client, "$JS.API.STREAM.INFO.S")["state"]["messages"]) != subjects * MESSAGES_OF_SUBJECT:
            raise Failure(f"the full stream has {stored} messages")
    return {"publish_us": used_ns / 1000 / measured}


def stream_info(server: Running, subjects: int) -> Run:
    """The mean of requests beside a writer, after scattered deletions. It includes the writer and all background work."""
    with NatsClient(server.ports.nats) as client, NatsClient(server.ports.nats) as writer:
        create_stream(client, "S", subjects=["s.*"])
        fill(client, subjects, lambda number: (f"s.{number}", b"x" * 50, b""))
        for seq in random.Random(1).sample(range(1, subjects), 200):
            ask(client, "$JS.API.STREAM.MSG.DELETE.S", json.dumps({"seq": seq, "no_erase": True}).encode())
        time.sleep(1)  # for the indexes of the last segments

        def ask_all(numbers: range) -> None:
            for number in numbers:
                inbox = client.new_inbox()
                client.publish("$JS.API.STREAM.INFO.S", reply=inbox)
                for each in range(3):
                    time.sleep(0.005)
                    writer.publish(f"s.new-{number}-{each}", b"x")
                if b'"num_subjects"' not in (answer := client.answer(inbox).data):
                    raise Failure(f"STREAM.INFO: {answer!r}")

        ask_all(range(WARM_UP_INFOS))
        return {"info_ms": cpu_ns(server, lambda: ask_all(range(WARM_UP_INFOS, WARM_UP_INFOS + INFOS))) / 1e6 / INFOS}


def consumer_start(server: Running, consumers: int) -> Run:
    """Each consumer has acknowledged its messages one at a time. The first start follows a kill, the second a clean stop."""
    with NatsClient(server.ports.nats) as client:
        create_stream(client, "S", subjects=["s"])
        for number in range(consumers):
            client.subscribe(f"to.{number}", 2 + number, wait=False)
            config = {"durable_name": f"c{number}", "ack_policy": "explicit", "deliver_subject": f"to.{number}"}
            ask(client, f"$JS.API.CONSUMER.CREATE.S.c{number}", json.dumps({"stream_name": "S", "config": config}).encode())
        for _ in range(ACKS_OF_CONSUMER):
            client.publish("s", b"x")
            *others, last = (client.next().reply for _ in range(consumers))
            client.send(b"".join(NatsClient.frame(reply) for reply in others))
            client.request(last)
    run: Run = {}
    process, log = server.process, server.folder / "log"
    try:
        for field, how in (("after_kill_ms", signal.SIGKILL), ("start_ms", signal.SIGTERM)):
            process.send_signal(how)
            process.wait(PATIENCE_SECONDS)
            with log.open("ab") as sink:
                process = start_on(None, cast("list[str]", process.args), sink, subprocess.STDOUT)
            wait_for_port(process, server.ports.nats, log)
            with NatsClient(server.ports.nats) as client:
                if (found := ask(client, "$JS.API.STREAM.INFO.S")["state"]["consumer_count"]) != consumers:
                    raise Failure(f"the start has found {found} of {consumers} consumers")
            run[field] = used_by(process.pid)[0] / 1e6
    except subprocess.TimeoutExpired as error:
        raise Failure("the server does not stop") from error
    finally:
        process.kill()
        process.wait()
    return run


AGING = {"js-old-publish": full_subjects, "js-old-info": stream_info, "js-old-start": consumer_start}
