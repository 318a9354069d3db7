#!/usr/bin/env python3
"""Many MQTT clients at once: all come back after a power cut, some do not read.

crowd_test.py PIPIT [--full]

With --full, 10,000 come back and 100 do not read. That needs a build without sanitizers, as it judges memory.
"""

import resource
import signal
import sys
import time

from tests.mqtt.device import Device
from tests.mqtt.memory_test import memory
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

FULL = "--full" in sys.argv[2:]
CONFIG = """
listen: 127.0.0.1:-1
http: 127.0.0.1:-1
max_pending: 1MB
write_deadline: "2s"
jetstream { store_dir: "@DIR@/js", max_mem: 64M, max_file: 1G }
mqtt { listen: 127.0.0.1:-1 }
"""


def case_all_come_back_at_once(server, count):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    check(most > count + 100, f"only {most} files may be open")
    port = server.port("MQTT clients")
    first = [Device(port, f"meter {number}", clean=False, expect=None) for number in range(count)]
    for number, device in enumerate(first):
        equal(device.connack(), (False, 0))
        equal(device.ask_to_subscribe(f"meters/{number}", qos=1), 1)
    for device in first:
        equal(device.granted(1), [1])
    server.send(signal.SIGKILL)
    server.process.wait()
    for device in first:
        device.close()
    server.launch()
    port, began = server.port("MQTT clients"), time.monotonic()
    again = [Device(port, f"meter {number}", clean=False, expect=None) for number in range(count)]
    for device in again:
        equal(device.connack(), (True, 0))
    print(f"# {count} clients are back after {time.monotonic() - began:.2f} s", flush=True)
    if FULL:
        # An idle client with a session may take 4 KB. Loading the sessions takes more, and the allocator keeps those pages.
        each = memory(server, "RssAnon") / count
        print(f"# {each:.1f} KB for each", flush=True)
        check(each < 8, each)
    hub = Device(port, "hub")
    for number in range(0, count, 7):
        hub.publish(f"meters/{number}", b"%d" % number, qos=1)
        equal(again[number].next().payload, b"%d" % number)
    for device in again:
        device.close()
    wait_until(lambda: server.json("/varz")["mqtt"]["absent_sessions"] == count)


def case_some_do_not_read(server, count):
    port, messages = server.port("MQTT clients"), 300
    reader, hub = Device(port, "reader"), Device(port, "writer")
    slow = [Device(port, f"slow {number}") for number in range(count)]
    for device in [reader, *slow]:
        device.subscribe("camera")
    for number in range(messages):
        hub.publish("camera", b"%d " % number + b"x" * 50_000)
        equal(int(reader.next().payload.split()[0]), number)
    closed = server.json("/connz?state=closed&limit=1000")["connections"]
    cut = {each["mqtt_client"] for each in closed if each["reason"].startswith("Slow Consumer")}
    equal(cut, {f"slow {number}" for number in range(len(slow))})


def main():
    count, slow = (10_000, 100) if FULL else (300, 20)
    with ServerProcess(sys.argv[1], config=CONFIG) as one, ServerProcess(sys.argv[1], config=CONFIG) as other:
        tap([(f"{count} come back at once", lambda: case_all_come_back_at_once(one, count)),
             (f"{slow} do not read", lambda: case_some_do_not_read(other, slow))])  # fmt: skip


if __name__ == "__main__":
    main()
