#!/usr/bin/env python3
"""Proves with the binary that the log and health lead to a repair that restores a segment, that deleted payloads leave the
files, and that check, backups and monitoring give right answers.

    store_tools_test.py PIPIT [CASE]
"""
import re
import signal
import subprocess

from tests.jetstream.api.backup_test import restore_backup, take_backup
from tests.leaf.joined import PIPIT, cases
from tests.support.jetstream_client import api, await_consumer, await_stream
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess, check, equal, tap, wait_until


def start(keys=""):
    return ServerProcess(PIPIT, f'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\njetstream {{ store_dir: js, {keys} }}\n')


def launch(server):
    server.launch()
    return NatsClient(server.ready().port())


def take_segment(server):
    """Stops the server and removes the segment with the secrets. Returns a function that stops it again and restores them."""
    server.stop()
    (segment, data), = ((path, data) for path, data in files(server).items() if b"secret" in data)
    segment.unlink()

    def restore():
        server.stop()
        segment.write_bytes(data)
        check("restored 5 messages" in run_check(server, "--repair"))
    return restore


def add_consumer(client, name, **config):
    api(client, f"CONSUMER.CREATE.Q.{name}", stream_name="Q", config={"durable_name": name, "ack_policy": "explicit", **config})


def pull(client, name, count, ack=True):
    """Returns the stream sequences."""
    sequences = []
    for _ in range(count):
        client.publish(f"$JS.API.CONSUMER.MSG.NEXT.Q.{name}", "1", reply=client.new_inbox())
        reply = client.next().reply
        sequences.append(int(reply.split(b".")[-4]))
        if ack:
            client.request(reply)
    return sequences


def files(server):
    while True:
        try:
            return {path: path.read_bytes() for path in (server.folder / "js/jetstream/pipit").iterdir()}
        except FileNotFoundError:  # the server has renamed one
            continue


def secrets(server):
    return {name for data in files(server).values() for name in re.findall(rb"secret of (\w+) ", data)}


def run_check(server, *flags, code=0):
    done = subprocess.run([server.process.args[0], "check", server.folder / "js", *flags], capture_output=True, text=True,
                          timeout=PATIENCE_S, check=False)
    check(done.returncode == code, done)
    return done.stdout


def fill(client, name, **config):
    api(client, f"STREAM.CREATE.{name}", {"name": name, **config})
    for number in range(1, 6):
        client.request(name, f"secret of {name} {number}")


def set_aside(server):
    return [each["more"] + each["todo"] for each in server.json("/overviewz")["reasons"] if "set aside" in each["what"]]


def fill_queue(server, retention, **consumer):
    with NatsClient(server.ready().port()) as client:
        api(client, "STREAM.CREATE.Q", name="Q", retention=retention)
        add_consumer(client, "w", **consumer)
        fill(client, "Q", retention=retention)


def test_a_work_queue_delivers_restored_jobs_that_its_consumer_has_passed():
    with start() as server:
        fill_queue(server, "workqueue")
        restore = take_segment(server)
        with launch(server) as client:
            client.request("Q", "later")
            equal(pull(client, "w", 1), [6])
        restore()
        record = server.folder / "js/jetstream/pipit/restored"
        ranges = record.read_bytes()
        launch(server).close()
        server.stop(signal.SIGKILL)
        record.write_bytes(ranges)  # as if the kill had come before its deletion
        with launch(server) as client:
            equal(pull(client, "w", 5), [1, 2, 3, 4, 5])
            await_stream(client, "Q", messages=0)


def test_an_interest_stream_rewinds_its_consumers_once_and_not_before_their_start():
    with start() as server:
        fill_queue(server, "interest", deliver_policy="new")
        restore = take_segment(server)
        with launch(server) as client:
            add_consumer(client, "new", deliver_policy="new")
            add_consumer(client, "from4", deliver_policy="by_start_sequence", opt_start_seq=4)
            client.request("Q", "later")
            for name in ("w", "new", "from4"):
                equal(pull(client, name, 1), [6])
            await_stream(client, "Q", messages=0)
        restore()
        launch(server).close()
        server.stop(signal.SIGKILL)
        with launch(server) as client:
            equal(pull(client, "from4", 2), [4, 5])
        server.stop()
        with launch(server) as client:
            equal(pull(client, "w", 5), [1, 2, 3, 4, 5])
            await_stream(client, "Q", messages=0)


def test_restored_jobs_come_before_the_held_jobs_of_their_key():
    with start() as server:
        fill_queue(server, "workqueue", metadata={"pipit.parallel_keys": "1"})
        restore = take_segment(server)
        with launch(server) as client:
            api(client, "STREAM.UPDATE.Q", name="Q", retention="workqueue", subjects=["Q", "other"])
            for subject in ("Q", "Q", "Q", "other"):
                client.request(subject, "later")
            equal(pull(client, "w", 1, ack=False) + pull(client, "w", 1), [6, 9])
        restore()
        with launch(server) as client:
            equal(pull(client, "w", 8), list(range(1, 9)))
            await_consumer(client, "Q", "w", num_pending=0, num_ack_pending=0)


def test_an_outbox_sends_restored_messages_although_the_hub_has_a_later_one():
    config = 'listen: "127.0.0.1:-1"\njetstream { store_dir: js, domain: %s }\nleafnodes { %s }\n'
    with ServerProcess(PIPIT, config % ("hub", 'listen: "127.0.0.1:-1"')) as hub, NatsClient(hub.ready().port()) as at_hub:
        url = f"nats-leaf://127.0.0.1:{hub.port('leafnode connections')}"
        with ServerProcess(PIPIT, config % ("edge", f'remotes [{{ url: "{url}", outbox {{ subjects: [Q], stream: OUT }} }}]')) as edge:
            with NatsClient(edge.ready().port()) as client:
                await_stream(client, "OUT", consumer_count=1)
                for _ in range(5):
                    client.request("Q", "secret")
            restore = take_segment(edge)
            api(at_hub, "STREAM.CREATE.Q", name="Q")
            with launch(edge) as client:
                client.request("Q", "later")
                await_stream(client, "OUT", messages=0)
            await_stream(at_hub, "Q", messages=1)
            restore()
            with launch(edge) as client:
                await_stream(client, "OUT", messages=0)
            await_stream(at_hub, "Q", messages=6)


def test_a_segment_that_is_put_back_is_named_and_restored():
    with start() as server:
        with NatsClient(server.ready().port()) as client:
            fill(client, "S")
        server.stop()
        (segment, data), = ((path, data) for path, data in files(server).items() if b"secret" in data)
        segment.unlink()
        with launch(server) as client:
            await_stream(client, "S", messages=0)
        server.stop()
        segment.write_bytes(data)
        with launch(server):
            advice = rf"{segment.name}\.aside.*pipit check \S+ --repair"
            server.wait_log(advice)
            wait_until(lambda: any(re.search(advice, text) for text in set_aside(server)))
        server.stop()
        run_check(server, "--compact", code=1)
        run_check(server, "--restore-ambiguous", code=2)
        check("S: restored 5 messages, sequences 1 to 5" in run_check(server, "--repair"))
        with launch(server) as client:
            await_stream(client, "S", messages=5)
            equal(set_aside(server), [])


def test_restored_jobs_reach_a_consumer_that_is_created_again():
    def work(client, jobs):
        api(client, "CONSUMER.CREATE.Q.w", stream_name="Q", config={"durable_name": "w", "ack_policy": "explicit"})
        for _ in range(jobs):
            client.publish("$JS.API.CONSUMER.MSG.NEXT.Q.w", "1", reply=client.new_inbox())
            client.request(client.next().reply)
        await_stream(client, "Q", messages=0)

    with start() as server:
        with NatsClient(server.ready().port()) as client:
            fill(client, "Q", retention="workqueue")
        server.stop()
        (segment, data), = ((path, data) for path, data in files(server).items() if b"secret" in data)
        segment.unlink()
        with launch(server) as client:
            client.request("Q", "a later job")
            work(client, 1)
            api(client, "CONSUMER.DELETE.Q.w")
        server.stop()
        segment.write_bytes(data)
        check("Q: restored 5 messages" in run_check(server, "--repair"))
        with launch(server) as client:
            work(client, 5)


def delete_in_each_way(client):
    api(client, "STREAM.CREATE.kept", name="kept")
    client.request("kept", "secret of kept " + "." * 100_000)
    fill(client, "deleted")
    api(client, "STREAM.DELETE.deleted")
    fill(client, "purged")
    api(client, "STREAM.PURGE.purged")
    fill(client, "replaced", max_msgs_per_subject=1)
    client.request("replaced", "new")
    fill(client, "expired", max_age=100_000_000)
    fill(client, "acknowledged", retention="workqueue")
    api(client, "CONSUMER.CREATE.acknowledged.w", stream_name="acknowledged", config={"durable_name": "w", "ack_policy": "explicit"})
    for _ in range(5):
        client.publish("$JS.API.CONSUMER.MSG.NEXT.acknowledged.w", "1", reply=client.new_inbox())
        client.request(client.next().reply)
    for name in "expired", "acknowledged":
        await_stream(client, name, messages=0)


def test_deleted_payloads_leave_a_running_store():
    with start('compact_interval: "1s"') as server, NatsClient(server.ready().port()) as client:
        delete_in_each_way(client)
        wait_until(lambda: secrets(server) == {b"kept"})


def test_deleted_and_purged_streams_leave_a_store_with_default_settings():
    with start() as server, NatsClient(server.ready().port()) as client:
        delete_in_each_way(client)
        wait_until(lambda: secrets(server) == {b"kept"})


def test_deleted_payloads_leave_a_stopped_store():
    with start("compact_interval: off") as server, NatsClient(server.ready().port()) as client:
        delete_in_each_way(client)
        server.stop()
        equal(len(secrets(server)), 6)
        run_check(server, "--compact")
        equal(secrets(server), {b"kept"})


def test_a_young_store_has_its_size_and_streams():
    with start() as server, NatsClient(server.ready().port()) as client:
        fill(client, "S")
        api(client, "STREAM.MSG.DELETE.S", seq=2)
        wait_until(lambda: server.json("/overviewz")["server"].get("store_dir_size") == sum(map(len, files(server).values())))
        server.stop(signal.SIGKILL)
        check(run_check(server).startswith("1 streams"))


def test_a_backup_finishes_without_damaged_messages():
    with start() as server:
        with NatsClient(server.ready().port()) as client:
            fill(client, "S")
        server.stop()
        for path, data in files(server).items():
            path.write_bytes(re.sub(rb"secret(?= of S [134])", b"broken", data))
        with launch(server) as client:
            backup = take_backup(client, "S")
            server.wait_log("lacks 3 messages")
            api(client, "STREAM.DELETE.S")
            equal(restore_backup(client, backup.config, backup.data)["state"]["messages"], 2)


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
