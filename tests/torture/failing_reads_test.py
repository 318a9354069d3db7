#!/usr/bin/env python3
"""Proves with the binary that readers wait while the disk fails reads, and miss nothing: workers, MQTT sessions, history and
an outbox. Also that a bad block holds up only what needs it until a repair gives it up, that clients cannot take the store's
descriptors, and that health shows a mirror that has stopped.

    failing_reads_test.py PIPIT [CASE]     $FAILING_READS_SO is the library of failing_reads.c
"""
import contextlib
import json
import os
import resource
import socket
import subprocess
import tempfile
from pathlib import Path

from tests.leaf.external_test import JETSTREAM_HUB, add_stream, api, numbers, wait_messages
from tests.leaf.joined import PIPIT, alone, await_links, cases
from tests.leaf.outbox_test import READY, cut, edge_config, kill, store, wait_empty
from tests.mqtt.device import Device
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess, Skipped, check, equal, tap, wait_until

CONFIG = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/js" }\n'
SENT = [b"message %d." % number for number in range(20)]


@contextlib.contextmanager
def on_a_disk(config=CONFIG):
    """Yields a server, the file that makes its reads fail, and its environment."""
    with tempfile.TemporaryDirectory() as folder:
        flag = Path(folder, "failing")
        env = dict(os.environ, LD_PRELOAD=os.path.abspath(os.environ["FAILING_READS_SO"]), FAILING_READS=str(flag))
        with ServerProcess(PIPIT, config=config, env=env) as server:
            yield server.ready(), flag, env


def reason(server, kind):
    """The texts of the reasons of this kind."""
    return " ".join(each["what"] + each["more"] for each in server.json("/overviewz")["reasons"] if each["kind"] == kind)


def end_outage(server, failing):
    """As soon as a read has failed."""
    wait_until(lambda: "Input/output error" in reason(server, "damaged"))
    equal(server.get("/healthz")[0], 200)
    failing.unlink()


def restart(server):
    server.stop()
    server.launch()
    return NatsClient(server.ready().port())


def ask(client, subject, body=None):
    return json.loads(client.request("$JS.API." + subject, json.dumps(body) if body else "").data)


def queue_with_jobs(client, padding=b""):
    add_stream(client, "Q", subjects=["q"], retention="workqueue")
    api(client, "CONSUMER.DURABLE.CREATE.Q.w", {"stream_name": "Q", "config": {"durable_name": "w", "ack_policy": "explicit"}})
    for job in SENT:
        check("error" not in json.loads(client.request("q", job + padding).data))


def pull(client, count):
    client.subscribe("pulled")
    client.publish("$JS.API.CONSUMER.MSG.NEXT.Q.w", b"%d" % count, reply=b"pulled")


def test_a_worker_gets_each_job():
    with on_a_disk() as (server, failing, _):
        queue_with_jobs(NatsClient(server.port()))
        client = restart(server)
        failing.touch()
        pull(client, len(SENT))
        end_outage(server, failing)
        equal([client.next().data for _ in SENT], SENT)


def test_an_mqtt_session_gets_its_queue():
    if subprocess.run([PIPIT, "-t", "-c", "/dev/stdin"], input=b"jetstream {}\nmqtt { port: -1 }", capture_output=True,
                      check=False).returncode:
        raise Skipped("this build has no MQTT")
    with on_a_disk(CONFIG + 'mqtt { listen: "127.0.0.1:-1" }\n') as (server, failing, _):
        port = server.port("MQTT clients")
        valve = Device(port, "valve", clean=False)
        valve.subscribe("orders", qos=1)
        valve.goodbye()
        sender = Device(port, "sender")
        for order in SENT:
            sender.publish("orders", order, qos=1)
        failing.write_bytes(b"message 7.")
        valve = Device(port, "valve", clean=False)
        end_outage(server, failing)
        equal([message.payload for message in valve.take(len(SENT))], SENT)


def test_history_is_whole():
    with on_a_disk(CONFIG + "history: [CHAT]\n") as (server, failing, _):
        client = NatsClient(server.port())
        add_stream(client, "CHAT", subjects=["chat"])
        for line in SENT:
            client.request("chat", line)
        client = restart(server)
        failing.touch()
        check(b"cannot be read" in client.request("$PIPIT.BEFORE.10.5.chat").data)
        client.subscribe("$PIPIT.AFTER.0.chat")
        end_outage(server, failing)
        equal([client.next().data for _ in SENT], SENT)


def test_an_outbox_delivers_each_message_once():
    with alone(JETSTREAM_HUB) as (far, line), on_a_disk(edge_config(line)) as (near, failing, _):
        there, here = NatsClient(far.ready().port()), NatsClient(near.port())
        add_stream(there, "telemetry", subjects=["telemetry.>"])
        await_links(near)
        near.wait_log(READY)
        cut(near, line)
        store(here, 0, 50)
        failing.touch()
        line.heal()
        end_outage(near, failing)
        wait_messages(there, "telemetry", 50)
        wait_empty(here)
        equal(numbers(there, "telemetry"), list(range(50)))


def bad_block_is_given_up(is_active):
    with on_a_disk() as (server, failing, env):
        def run_check(*flags):
            return subprocess.run([PIPIT, "check", server.folder / "js", *flags], env=env, capture_output=True, text=True,
                                  check=False)
        client = NatsClient(server.port())
        add_stream(client, "OTHER", subjects=["other"])
        client.request("other", b"bad block" + b"x" * 9000)
        queue_with_jobs(client, b"x" * 9000)
        failing.write_bytes(b"message 7.")
        equal(ask(client, "STREAM.MSG.GET.Q", {"seq": 8})["error"]["code"], 500)
        wait_until(lambda: "message 8 of stream $G Q" in reason(server, "damaged"))
        equal(ask(client, "STREAM.MSG.GET.Q", {"seq": 12})["message"]["seq"], 12)
        failing.write_bytes(b"bad block")
        check(ask(client, "STREAM.DELETE.OTHER").get("success"))
        failing.write_bytes(b"message 7.")
        if is_active:
            kill(server)
        else:
            server.stop()
        refused = run_check("--repair")
        check(refused.returncode == 2 and "--give-up-unreadable" in refused.stderr, refused)
        equal(run_check("--give-up-unreadable").returncode, 2)
        repaired = run_check("--repair", "--give-up-unreadable")
        check(repaired.returncode == 0 and "which are given up" in repaired.stdout, repaired)
        check("stream $G Q: cannot read message 7 to 8" in repaired.stdout or
              "stream $G Q: cannot read message 8" in repaired.stdout, repaired)
        server.launch()
        client = NatsClient(server.ready().port())
        state = ask(client, "STREAM.INFO.Q")["state"]
        lost = state["lost"]["msgs"]
        check(8 in lost and set(lost) <= {7, 8}, state)
        pull(client, len(SENT))
        kept = [job for seq, job in enumerate(SENT, 1) if seq not in lost]
        equal([client.next().data.rstrip(b"x") for _ in kept], kept)


def test_a_bad_block_of_a_sealed_segment():
    bad_block_is_given_up(False)


def test_a_bad_block_of_the_active_segment():
    bad_block_is_given_up(True)


def test_clients_cannot_take_the_descriptors_of_the_store():
    def few_files():
        resource.setrlimit(resource.RLIMIT_NOFILE, (128, 128))
    with ServerProcess(PIPIT, CONFIG + "reactors: 2\n", preexec_fn=few_files) as server, contextlib.ExitStack() as crowd:
        queue_with_jobs(NatsClient(server.ready().port()))
        client = restart(server)
        with contextlib.suppress(ConnectionResetError):
            for _ in range(128):
                if not crowd.enter_context(socket.create_connection(("127.0.0.1", server.port()), PATIENCE_S)).recv(1):
                    break
        server.wait_log("Too many open files")
        # These need several new segments, and their checkpoints.
        add_stream(client, "S", subjects=["s"])
        for _ in range(20):
            equal(json.loads(client.request("s", b"x" * 500_000).data).get("error"), None)
        pull(client, len(SENT))
        equal([client.next().data for _ in SENT], SENT)


def test_health_shows_a_mirror_that_has_stopped():
    """Its consumer is created again, and delivers messages that the mirror has dropped since."""
    reader = {"stream_name": "EVENTS", "config": {"durable_name": "copy", "ack_policy": "flow_control", "deliver_subject": "copies",
                                                  "flow_control": True, "idle_heartbeat": 10**9}}
    with ServerProcess(PIPIT, CONFIG) as server, NatsClient(server.ready().port()) as client:
        add_stream(client, "EVENTS", subjects=["events"], retention="interest")
        api(client, "CONSUMER.CREATE.EVENTS.slow", {"stream_name": "EVENTS", "config": {"durable_name": "slow", "ack_policy": "explicit"}})
        api(client, "CONSUMER.CREATE.EVENTS.copy", reader)
        add_stream(client, "COPY", max_msgs=3, mirror={"name": "EVENTS", "consumer": {"name": "copy", "deliver_subject": "copies"}})
        for event in SENT:
            client.request("events", event)
        wait_until(lambda: ask(client, "STREAM.INFO.COPY")["state"]["last_seq"] == len(SENT))
        api(client, "CONSUMER.DELETE.EVENTS.copy")
        api(client, "CONSUMER.CREATE.EVENTS.copy", reader)
        wait_until(lambda: "error" in ask(client, "STREAM.INFO.COPY")["mirror"])
        wait_until(lambda: "delete the mirror" in reason(server, "copy_stalled") or "COPY" in reason(server, "copy_stalled"))
        equal(server.get("/healthz")[0], 200)


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
