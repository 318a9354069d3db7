#!/usr/bin/env python3
"""After a power failure the store is a clean prefix of its log, and reports no damage. An operator can close a real loss.

    clean_prefix_test.py PIPIT [CUTS]     $OLD_PIPIT: the binary of the previous release; $PIPIT_0_4: that of 0.4.0
"""
import base64
import contextlib
import json
import os
import random
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from tests.support.jetstream_client import api, ask_api, await_stream
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.power_cut import PowerCutServer
from tests.support.seeds import choose_seed
from tests.support.server_process import (
    ServerProcess,
    Skipped,
    build_folder,
    check,
    equal,
    tap,
    wait_until,
)

PIPIT = os.path.abspath(sys.argv[1])
CUTS = int(sys.argv[2]) if len(sys.argv) > 2 else 10
SEED = choose_seed()
CONFIG = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1", jetstream { store_dir: "@DIR@/js", %s }\n'
DISCARDED = r"\[(INF|WRN)\] JetStream store: discarded an incomplete write.*"
DAMAGE_FOUND = "damage was found"
PAYLOAD_BYTES = 1500
SYNC_CALLS = (2, 5)  # each batch takes a write, an fsync, and a write of the mark
MOST_CUTS = 200  # to wait for a torn write, which about every sixth cut leaves


def payloads(client: NatsClient, stream: str) -> dict[int, bytes]:
    found: dict[int, bytes] = {}
    while message := ask_api(client, f"STREAM.MSG.GET.{stream}", seq=max(found, default=0) + 1,
                             next_by_subj=">").get("message"):
        found[message["seq"]] = base64.b64decode(message["data"])
    return found


def damage_reasons(server: ServerProcess) -> list[dict[str, str]]:
    return [each for each in server.json("/overviewz")["reasons"] if each["kind"] == "damaged"]


def lost_metric(server: ServerProcess) -> int:
    return int(re.findall(r"^pipit_jetstream_lost_messages\S* (\d+)", server.get("/metrics")[2], re.MULTILINE)[0])


def check_no_damage(server: ServerProcess) -> None:
    log = server.read_log()
    check(DAMAGE_FOUND not in log and "corruption" not in log, log)
    equal(damage_reasons(server), [])
    equal(lost_metric(server), 0)
    equal(list(server.folder.glob("js/**/*.damaged")), [])


class Publisher:
    """Publishes rising numbers to the stream DATA until the power fails."""

    def __init__(self, server: PowerCutServer, seed: int = SEED, **config: str) -> None:
        self.server, self.dice = server, random.Random(seed)
        self.sent = 0
        self.acknowledged: dict[int, int] = {}  # numbers by sequence
        with NatsClient(server.ready().port()) as client:
            api(client, "STREAM.CREATE.DATA", name="DATA", subjects=["data"], **config)
            api(client, "STREAM.CREATE.IDLE", name="IDLE", subjects=["idle"])
            api(client, "CONSUMER.CREATE.IDLE.reader", stream_name="IDLE", config={"durable_name": "reader"})
            client.request("idle", "one")
        server.stop()
        server.launch()

    def publish_until_cut(self) -> None:
        with contextlib.suppress(OSError, EOFError, AssertionError), NatsClient(self.server.ready().port()) as client:
            self._burst(client)
            self.server.fail_at(self.dice.choice(SYNC_CALLS))
            while True:
                self._burst(client)
        wait_until(self.server.is_off)
        self.server.cut()

    def _burst(self, client: NatsClient) -> None:
        numbers = {client.new_inbox(): self.sent + index for index in range(5)}
        self.sent += len(numbers)
        client.send(b"".join(client.frame("data", f"{number:{PAYLOAD_BYTES}}", reply=inbox)
                             for inbox, number in numbers.items()))
        for inbox, number in numbers.items():
            self.acknowledged[json.loads(client.answer(inbox).data)["seq"]] = number

    def check_acknowledged(self) -> dict[int, int]:
        """Returns the stored numbers by sequence, and purges them."""
        with NatsClient(self.server.ready().port()) as client:
            stored = {seq: int(data) for seq, data in payloads(client, "DATA").items()}
            check(self.acknowledged.items() <= stored.items(), self.acknowledged, "are not all in", stored)
            self.acknowledged.clear()
            api(client, "STREAM.PURGE.DATA")
        return stored

    def last_seq(self, stream: str) -> int:
        with NatsClient(self.server.ready().port()) as client:
            return int(api(client, f"STREAM.INFO.{stream}")["state"]["last_seq"])


def synced_streams_continue_without_a_gap() -> None:
    with PowerCutServer(PIPIT, CONFIG % "", SEED) as server:
        publisher, last, torn = Publisher(server), 0, 0
        for cut in range(CUTS + MOST_CUTS):
            if cut >= CUTS and torn:
                return
            publisher.publish_until_cut()
            equal(server.check_store(), "")
            if cut % 3 == 2:
                server.fail_at(publisher.dice.randint(1, 25))
                server.launch()
                server.await_ready_or_off()
                server.cut()
                equal(server.check_store(), "")
            server.launch()
            stored = publisher.check_acknowledged()
            equal(list(stored), list(range(last + 1, publisher.last_seq("DATA") + 1)))
            equal([seq - number for seq, number in stored.items()], [last + 1 - stored[last + 1]] * len(stored))
            last = max(stored)
            equal(publisher.last_seq("IDLE"), 1)
            check_no_damage(server)
            levels = re.findall(DISCARDED, server.read_log())
            check(levels in ([], ["INF"]), server.read_log())
            torn += len(levels)
        check(False, "no write was torn")


def check_skip_and_warning(jetstream: str, does_idle_skip: bool, **config: str) -> None:
    with PowerCutServer(PIPIT, CONFIG % jetstream, SEED) as server:
        publisher = Publisher(server, **config)
        for _ in range(MOST_CUTS):
            publisher.acknowledged.clear()
            publisher.publish_until_cut()
            equal(server.check_store(), "")
            server.launch()
            check_no_damage(server.ready())
            if line := re.search(DISCARDED, server.read_log()):
                check(line[1] == "WRN" and "acknowledged messages may be lost" in line[0], line[0])
                check(publisher.last_seq("DATA") >= max(publisher.acknowledged), "a sequence will be used twice")
                equal(publisher.last_seq("IDLE") > 1, does_idle_skip)
                return
        check(False, "no write was torn")


def an_async_stream_skips_sequences() -> None:
    check_skip_and_warning("", does_idle_skip=False, persist_mode="async")


def a_timed_sync_skips_sequences() -> None:
    check_skip_and_warning('sync_interval: "1h"', does_idle_skip=True)


def forward_across_a_cut(hub: PowerCutServer, line: Line, device: NatsClient, numbers: range, call: int) -> None:
    """The hub loses power while it stores the backlog of the edge."""
    line.cut()
    for number in numbers:
        check(b'"error"' not in device.request("data", f"{number:{PAYLOAD_BYTES}}").data)
    hub.fail_at(call)
    line.heal()
    wait_until(lambda: hub.is_off() or api(device, "STREAM.INFO.OUTBOX")["state"]["messages"] == 0)
    hub.cut()
    hub.launch()
    line.target = hub.ready().port("leafnode connections")
    await_stream(device, "OUTBOX", messages=0)
    with NatsClient(hub.port()) as office:
        equal([int(each) for each in payloads(office, "DATA").values()], list(numbers))
        api(office, "STREAM.PURGE.DATA")
    check_no_damage(hub)


def an_outbox_loses_nothing_when_its_hub_loses_power() -> None:
    dice, count, torn = random.Random(SEED), 20, 0
    with PowerCutServer(PIPIT, CONFIG % "domain: hub" + 'leafnodes { listen: "127.0.0.1:-1" }', SEED) as hub:
        with NatsClient(hub.ready().port()) as office:
            api(office, "STREAM.CREATE.DATA", name="DATA", subjects=["data"])
        with Line(hub.port("leafnode connections")) as line:
            remote = f'{{ url: "nats://127.0.0.1:{line.port}", outbox {{ subjects: [data] }} }}'
            more = f'feature_flags {{ js_ack_fc_v2: true }}, leafnodes {{ reconnect: "50ms", remotes: [{remote}] }}'
            with ServerProcess(PIPIT, CONFIG % "domain: van" + "server_name: van, " + more) as edge, \
                    NatsClient(edge.ready().port()) as device:
                for cut in range(CUTS + MOST_CUTS):
                    forward_across_a_cut(hub, line, device, range(cut * count, (cut + 1) * count), dice.choice(SYNC_CALLS))
                    torn += len(re.findall(DISCARDED, hub.read_log()))
                    if cut >= CUTS // 2 and torn:
                        return
    check(False, "no write was torn")


def run_check(server: ServerProcess, *options: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([PIPIT, "check", server.folder / "js", *options], capture_output=True, text=True, check=False)


def an_operator_closes_a_loss() -> None:
    with ServerProcess(PIPIT, CONFIG % "") as server:
        with NatsClient(server.ready().port()) as client:
            api(client, "STREAM.CREATE.DATA", name="DATA", subjects=["data"])
            for text in ("first", "the damaged one", "last"):
                client.request("data", text)
        server.process.kill()
        server.end()
        for path in server.folder.glob("js/**/*.seg"):
            path.write_bytes(path.read_bytes().replace(b"the damaged one", b"the damaged two"))
        server.launch()
        wait_until(lambda: lost_metric(server.ready()) == 1)
        server.stop()

        equal(run_check(server, "--accept-losses").returncode, 2)
        repaired = run_check(server, "--repair")
        check(repaired.returncode == 0 and "--accept-losses" in repaired.stdout, repaired)
        server.launch()
        wait_until(lambda: damage_reasons(server.ready()))
        todo = damage_reasons(server)[0]["todo"]
        check("--accept-losses" in todo and "loses all newer messages" in todo, todo)
        equal([lost_metric(server), server.json("/jsz")["lost"]], [0, 1])
        server.stop()

        accepted = run_check(server, "--repair", "--accept-losses")
        check(accepted.returncode == 0 and "DATA: accepted the loss of message 2\n" in accepted.stdout, accepted)
        server.launch()
        with NatsClient(server.ready().port()) as client:
            equal(payloads(client, "DATA"), {1: b"first", 3: b"last"})
        check("lost" not in server.json("/jsz"))
        await_figures(server)
        equal(damage_reasons(server), [])


def await_figures(server: ServerProcess) -> None:
    """Health judges the streams from a periodic sample, which the overview shows."""
    wait_until(lambda: '"DATA"' in server.get("/overviewz")[2])


@contextlib.contextmanager
def upgradable(release: str, seed: int = SEED) -> Iterator[tuple[PowerCutServer, Path]]:
    """Gives a server of the release that this variable names, and the link to its program."""
    if not (old := os.environ.get(release)):
        raise Skipped(f"{release} is not set")
    with tempfile.TemporaryDirectory(prefix="pipit-test-") as folder:
        program = Path(folder, "pipit")
        install(program, old)
        with PowerCutServer(str(program), CONFIG % "", seed, build=build_folder(PIPIT)) as server:
            yield server, program


def install(program: Path, binary: str) -> None:
    program.unlink(missing_ok=True)
    program.symlink_to(os.path.abspath(binary))


def an_upgrade_opens_what_the_previous_release_left_after_a_cut() -> None:
    for cut in range(CUTS):
        with upgradable("OLD_PIPIT", SEED + cut) as (server, program):
            publisher = Publisher(server, SEED + cut)
            publisher.publish_until_cut()
            install(program, PIPIT)
            server.launch()
            publisher.check_acknowledged()
            check(DAMAGE_FOUND not in server.read_log(), server.read_log())


def a_false_report_of_an_old_release_can_be_closed() -> None:
    """Releases before 0.7.0 reported a torn write as a loss."""
    with upgradable("PIPIT_0_4") as (server, program):
        publisher = Publisher(server)
        for _ in range(MOST_CUTS):
            publisher.publish_until_cut()
            server.launch()
            if "lost" in server.ready().json("/jsz"):
                break
        check("lost" in server.json("/jsz"), "no write was torn")
        server.stop()
        install(program, PIPIT)
        equal(server.check_store("--repair", "--accept-losses"), "")
        server.launch()
        await_figures(server.ready())
        equal(damage_reasons(server), [])
        check("lost" not in server.json("/jsz"))
        server.stop()
        equal(server.check_store(), "")
        server.launch()
        publisher.check_acknowledged()


CASES = [synced_streams_continue_without_a_gap, an_async_stream_skips_sequences, a_timed_sync_skips_sequences,
         an_outbox_loses_nothing_when_its_hub_loses_power, an_operator_closes_a_loss,
         an_upgrade_opens_what_the_previous_release_left_after_a_cut, a_false_report_of_an_old_release_can_be_closed]

if __name__ == "__main__":
    tap([(f"{case.__name__.replace('_', ' ')}, seed {SEED}", case) for case in CASES], at_once=4)
