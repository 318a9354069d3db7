#!/usr/bin/env python3
"""Measures how much Pipit and nats-server ($NATS_SERVER) write to small disks. It mounts them, so it needs root.

The first table has the bytes written to files for each payload byte. Its writers are paced, because a store that
has no time to compact would look better than it is. The second has the writes of a sensor as the block device counts
them, with whole pages and the journal of ext4.
"""
import argparse
import contextlib
import os
import random
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from bench.servers import free_ports, start_on, wait_for_port
from bench.storage import ask, create_stream, fill
from tests.support.nats_client import NatsClient

MB = 1 << 20
PAYLOAD = os.urandom(4000)
WINDOW = 16  # messages for each acknowledgement
BYTES_PER_SECOND = 4 * MB
WORKLOADS = ("capped stream", "bucket", "work queue")


class Disk(NamedTuple):
    name: str
    megabytes: int
    archived_megabytes: int = 0  # in another stream, which does not change


LARGE = Disk("100 GB", 100 * 1024)
DISKS = (Disk("64 MB", 64), Disk("128 MB", 128), Disk("1 GB", 1024), Disk("1 GB, 85 % full", 1024, 870), LARGE)


@contextlib.contextmanager
def mounted(*source: str) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="pipit_bench.") as folder:
        subprocess.run(["mount", *source, folder], check=True)
        try:
            yield Path(folder)
        finally:
            subprocess.run(["umount", folder], check=True)


@contextlib.contextmanager
def serving(binary: str, store: Path, keys: str) -> Iterator[tuple[int, NatsClient]]:
    """Yields the server's process id and a client. `keys` go into the `jetstream` block."""
    port = free_ports().nats
    with tempfile.NamedTemporaryFile("w") as config, tempfile.NamedTemporaryFile() as log:
        config.write(f'listen: 127.0.0.1:{port}\njetstream {{\nstore_dir: "{store}"\n{keys}\n}}\n')
        config.flush()
        with start_on(None, [binary, "-c", config.name], log, subprocess.STDOUT) as process:
            try:
                wait_for_port(process, port, Path(log.name))
                with NatsClient(port) as client:
                    yield process.pid, client
            finally:
                process.kill()


def paced(count: int, per_second: float) -> Iterator[int]:
    began = time.monotonic()
    for number in range(count):
        time.sleep(max(0.0, began + number / per_second - time.monotonic()))
        yield number


def file_writes(pid: int, client: NatsClient, is_pipit: bool) -> int:
    """The kernel's count of written bytes includes nats-server's writes to its socket, but not Pipit's sendmsg()."""
    written = int(Path(f"/proc/{pid}/io").read_text().split()[3])
    tcp_info = client.socket.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 136)
    bytes_received = int.from_bytes(tcp_info[128:], sys.byteorder)
    return written if is_pipit else written - bytes_received


def finish_jobs(client: NatsClient) -> None:
    client.publish("$JS.API.CONSUMER.MSG.NEXT.S.worker", str(WINDOW).encode(), reply=client.new_inbox())
    *others, last = (client.next().reply for _ in range(WINDOW))
    client.send(b"".join(NatsClient.frame(each) for each in others))
    client.request(last)


def amplification(binary: str, workload: str, disk: Disk, options: argparse.Namespace) -> float:
    """Writes `options.megabytes` twice, and measures the second time."""
    live = options.live * MB // len(PAYLOAD)
    windows = options.megabytes * MB // (WINDOW * len(PAYLOAD))
    keys = random.Random(1)
    with (mounted("-t", "tmpfs", "-o", f"size={disk.megabytes}m", "none") as folder,
          serving(binary, folder, "max_file_store: 100G" if disk.archived_megabytes else "") as (pid, client)):
        create_stream(client, "ARCHIVE")
        for _ in range(disk.archived_megabytes * 2):
            ask(client, "ARCHIVE", bytes(MB // 2))
        if workload == "capped stream":
            create_stream(client, "S", subjects=["s.*"], max_bytes=options.live * MB)
        elif workload == "bucket":
            create_stream(client, "S", subjects=["s.*"], max_msgs_per_subject=1)
        else:
            create_stream(client, "S", subjects=["s.*"], retention="workqueue")
            ask(client, "$JS.API.CONSUMER.CREATE.S.worker",
                b'{"stream_name": "S", "config": {"durable_name": "worker", "ack_policy": "explicit"}}')
        fill(client, live, lambda number: (f"s.{number}", PAYLOAD, b""))
        totals = []
        for _ in range(2):
            for _ in paced(windows, BYTES_PER_SECOND / (WINDOW * len(PAYLOAD))):
                fill(client, WINDOW, lambda _: (f"s.{keys.randrange(live)}", PAYLOAD, b""))
                if workload == "work queue":
                    finish_jobs(client)
            totals.append(file_writes(pid, client, binary == options.pipit))
        return (totals[1] - totals[0]) / int(windows * WINDOW * len(PAYLOAD))


def sensor_gb_per_day(binary: str, keys: str, seconds: int) -> float:
    """Publishes five readings of 100 bytes a second to a stream with max_age, on 128 MB of ext4."""
    with tempfile.NamedTemporaryFile() as image:
        image.truncate(128 * MB)
        subprocess.run(["mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0", image.name], check=True)
        with mounted("-o", "loop", image.name) as folder, serving(binary, folder, keys) as (_, client):
            device = folder.stat().st_dev
            statistics = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
            create_stream(client, "S", max_age=4_100_000_000)
            sectors = []
            for duration in (5, seconds):
                for _ in paced(5 * duration, 5):
                    ask(client, "S", PAYLOAD[:100])
                subprocess.run(["sync", "--file-system", folder], check=True)
                sectors.append(int(statistics.read_text().split()[6]))
            return (sectors[1] - sectors[0]) * 512 / seconds * 86400 / 1e9


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pipit")
    parser.add_argument("--live", type=int, default=24, help="MB that each workload keeps")
    parser.add_argument("--megabytes", type=int, default=128, help="of payload to measure; 0 skips the first table")
    parser.add_argument("--seconds", type=int, default=180, help="for the sensor; 0 skips the second table")
    options = parser.parse_args()
    if "OWN_MOUNTS" not in os.environ:
        os.execvpe("unshare", ["unshare", "--mount", *sys.orig_argv], {**os.environ, "OWN_MOUNTS": "1"})
    columns = {disk.name: (options.pipit, disk) for disk in DISKS}
    sensors = {"Pipit": (options.pipit, ""), "Pipit, sync_interval 2m": (options.pipit, 'sync_interval: "2m"')}
    if genuine := os.environ.get("NATS_SERVER"):
        columns |= {f"nats-server, {disk.name}": (genuine, disk) for disk in (DISKS[1], LARGE)}
        sensors |= {"nats-server": (genuine, ""),
                    "nats-server, sync_interval always": (genuine, "sync_interval: always")}
    with ThreadPoolExecutor(len(columns) + len(sensors)) as threads:
        days = {name: threads.submit(sensor_gb_per_day, binary, keys, options.seconds)
                for name, (binary, keys) in sensors.items() if options.seconds}
        print("| bytes written per payload byte |", " | ".join(columns), "|\n|---|" + "---:|" * len(columns))
        for workload in WORKLOADS if options.megabytes else ():
            row = [threads.submit(amplification, binary, workload, disk, options) for binary, disk in columns.values()]
            print(f"| {workload} |", " | ".join(f"{cell.result():.2f}" for cell in row), "|", flush=True)
        print("\n| sensor | GB per day |\n|---|---:|")
        for name, day in days.items():
            print(f"| {name} | {day.result():.2f} |")


if __name__ == "__main__":
    main()
