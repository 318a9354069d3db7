#!/usr/bin/env python3
"""What an idle or hanging MQTT client costs in memory. Not for sanitizers, which multiply it.

memory_test.py PIPIT
"""

import re
import resource
import statistics
import sys
from pathlib import Path

from tests.mqtt.device import Device
from tests.support.server_process import ServerProcess, check, equal, tap

resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
CONFIG = """
listen: 127.0.0.1:-1
http: 127.0.0.1:-1
jetstream { store_dir: "@DIR@/js", max_mem: 16M, max_file: 1G }
mqtt { listen: 127.0.0.1:-1 }
"""


def memory(home, kind="VmRSS"):
    return int(re.search(kind + r":\s+(\d+)", Path(f"/proc/{home.pid}/status").read_text())[1])


def case_idle_clients():
    with ServerProcess(sys.argv[1], config=CONFIG) as home:
        port = home.port("MQTT clients")
        first = [Device(port, f"warm {number}") for number in range(50)]
        before = memory(home)
        idle = [Device(port, f"idle {number}") for number in range(1000)]
        each = (memory(home) - before) / len(idle)
        before = memory(home)
        for client in idle:
            client.subscribe("idle/x", qos=1)
        more = (memory(home) - before) / len(idle)
        print(f"# {each:.1f} KB for an idle client, {more:.1f} KB more with a subscription", flush=True)
        check(each < 5 and each + more < 7, each, more)
        equal(home.json("/varz")["mqtt"]["clients"], len(first + idle))


def case_idle_sessions():
    with ServerProcess(sys.argv[1], config=CONFIG + "reactors: 1\nmemory_limit: -1\n") as home:  # owners take 0.3 KB more
        port = home.port("MQTT clients")

        def subscriber(number):
            client = Device(port, f"idle-{number}", clean=False)
            client.subscribe(f"idle/{number}", qos=1)
            return client

        clients = [subscriber(number) for number in range(100)]
        # Every ten seconds the server may take some hundred KB at once. The groups are small, so that this hits few of them
        # on a slow machine, too.
        groups = []
        for first in range(100, 3000, 25):
            before = memory(home, "RssAnon")
            clients += [subscriber(number) for number in range(first, first + 25)]
            groups.append((memory(home, "RssAnon") - before) / 25)
        each = statistics.median(groups)
        print(f"# {each:.1f} KB for an idle client with a session and a subscription", flush=True)
        check(each < 4.1, groups)
        equal(home.json("/varz")["mqtt"]["clients"], len(clients))


def case_waiting_messages_keep_no_others():
    with ServerProcess(sys.argv[1], config=CONFIG.replace("jetstream", "# ")) as home:
        port = home.port("MQTT clients")
        hanging, hub = Device(port, version=5, properties=[(0x21, 1)]), Device(port)
        hanging.subscribe("seldom", qos=1)

        def rounds(count):
            for _ in range(count):
                for _ in range(40):
                    hub.publish("often", b"x" * 1600)
                hub.publish("seldom", "x", qos=1)
            return memory(home)

        before = rounds(50)
        each = (rounds(400) - before) / 400
        check(each < 20, each, "KB for each waiting message")
        equal(len(hanging.take(450)), 450)


if __name__ == "__main__":
    tap([("idle clients", case_idle_clients), ("idle sessions", case_idle_sessions),
         ("waiting messages keep no others", case_waiting_messages_keep_no_others)])
