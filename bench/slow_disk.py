"""How long concurrent clients wait for a server whose disk is slow, beside a steady writer.

A preloaded library delays Pipit's fsyncs. It cannot delay those of nats-server, which by default does not wait for them.
"""
import argparse
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

from tests.mqtt.device import Device
from tests.support.jetstream_client import api, await_stream
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, equal, genuine_server
from tests.support.slow_disk import SlowDisk
from tests.support.steady_writer import KEYS, STREAM, SUBJECTS, SteadyWriter

GATE_SOURCE = Path(__file__).resolve().parents[1] / "tests/support/sync_gate.c"
CONFIG = """
server_name: bench, listen: "127.0.0.1:-1"
jetstream { store_dir: "@DIR@/js" }
mqtt { listen: "127.0.0.1:-1" }
"""
MESSAGES_PER_DEVICE = 5

Peer = TypeVar("Peer")


def seconds_for_all(action: Callable[[Peer, int], object], peers: Sequence[Peer]) -> float:
    began = time.monotonic()
    with ThreadPoolExecutor(len(peers)) as threads:
        list(threads.map(action, peers, range(len(peers))))
    return time.monotonic() - began


def start_watch(client: NatsClient, number: int) -> None:
    """Sends the requests of an official client, and waits for the first value."""
    api(client, f"STREAM.INFO.{STREAM}")
    inbox = f"watch.{number}"
    client.subscribe(inbox, wait=False)
    api(client, f"CONSUMER.CREATE.{STREAM}", stream_name=STREAM,
        config={"deliver_subject": inbox, "deliver_policy": "last_per_subject", "ack_policy": "none",
                "filter_subject": f"{SUBJECTS}.0", "mem_storage": True})
    client.next()


def create_durable(client: NatsClient, number: int) -> None:
    api(client, f"CONSUMER.DURABLE.CREATE.{STREAM}.c{number}", stream_name=STREAM,
        config={"durable_name": f"c{number}", "ack_policy": "explicit"})


def subscribe(device: Device, number: int) -> None:
    equal(device.subscribe(f"commands/{number}", qos=1), [1])


def publish_qos_2(device: Device, number: int) -> None:
    for _ in range(MESSAGES_PER_DEVICE):
        equal(device.publish(f"readings/{number}", b"21.5", qos=2), 0)


def measure(binary: str, disk: SlowDisk, count: int) -> dict[str, float]:
    with ServerProcess(binary, config=CONFIG, env=disk.env) as server, SteadyWriter(server.ready().port()):
        clients = [NatsClient(server.port()) for _ in range(count)]
        await_stream(clients[0], STREAM, messages=KEYS)
        rows = {f"{count} clients start a watch, ms": 1000 * seconds_for_all(start_watch, clients),
                f"{count} clients create a durable consumer, ms": 1000 * seconds_for_all(create_durable, clients)}
        for client in clients:
            client.close()
        port = server.port("MQTT clients")
        with ThreadPoolExecutor(count) as threads:
            devices = list(threads.map(lambda number: Device(port, f"d{number}", clean=False), range(count)))
        rows[f"{count} persistent MQTT sessions subscribe, ms"] = 1000 * seconds_for_all(subscribe, devices)
        rows["their QoS 2 messages a second"] = count * MESSAGES_PER_DEVICE / seconds_for_all(publish_qos_2, devices)
        for device in devices:
            device.close()
        return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pipit")
    parser.add_argument("--fsync-ms", type=int, default=20)
    parser.add_argument("--clients", type=int, default=200)
    parser.add_argument("--runs", type=int, default=3, help="the table shows their median")
    given = parser.parse_args()
    servers = {"Pipit": given.pipit} | ({"nats-server": genuine_server()} if genuine_server() else {})
    with tempfile.TemporaryDirectory() as folder:
        library = Path(folder, "sync_gate.so")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, GATE_SOURCE], check=True)
        with SlowDisk(library, given.fsync_ms) as disk:
            columns = [[measure(binary, disk, given.clients) for _ in range(given.runs)] for binary in servers.values()]
    print(f"| with a {given.fsync_ms} ms fsync | {' | '.join(servers)} |\n|---|{'---:|' * len(servers)}")
    for row in columns[0][0]:
        print(f"| {row} |", *(f"{statistics.median(run[row] for run in runs):,.0f} |" for runs in columns))


if __name__ == "__main__":
    main()
