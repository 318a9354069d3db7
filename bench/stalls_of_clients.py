"""The scenes of stalls.py about connections, MQTT, reloads and monitoring."""

import json
import resource
import signal
import socket
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import partial

from bench.bystander import Stall, stall_during
from tests.mqtt.device import Device
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, connected, equal, wait_until

PORTS = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1", max_connections: 1000000\n'
# nats-server needs a name and JetStream for MQTT.
MQTT = 'server_name: bench, jetstream { store_dir: "@DIR@/store" }, mqtt { listen: "127.0.0.1:-1" }\n'
SYSTEM = "accounts { SYS { users: [{ user: admin, password: pw }] } }, system_account: SYS\n"
SPARE_FILES = 200
MOST_RETAINED = 800_000  # fit into the default of max_retained_bytes
ALARMS = 10  # retained topics that `site/+/alarm` matches


def within_file_limit(connections: int) -> int:
    """Raises the limit of open files, also for servers that start later, and returns how many connections fit."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    if connections > most - SPARE_FILES:
        print(f"The limit of open files allows only {most - SPARE_FILES:,} connections.", file=sys.stderr)
    return min(connections, most - SPARE_FILES)


@contextmanager
def crowd(server: ServerProcess, clients: int, subscriptions: int = 1) -> Iterator[list[socket.socket]]:
    """Client N logs in as `userN`, and has so many subscriptions below `own.N`."""
    port = server.port()
    with ExitStack() as stack:
        lines = []
        for number in range(clients):
            line = stack.enter_context(connected(port))
            login = json.dumps({"verbose": False, "user": f"user{number}", "pass": "pw"})
            wishes = "".join(f"SUB own.{number}.{sid} {sid}\r\n" for sid in range(subscriptions))
            line.sendall(f"CONNECT {login}\r\n{wishes}PING\r\n".encode())
            answer = b""
            while b"PONG\r\n" not in answer:
                if not (piece := line.recv(4096)):
                    raise ConnectionError(answer)
                answer += piece
            lines.append(line)
        yield lines


def retained_search(topic: str, displays: int, binary: str, config: str, size: int) -> Stall:
    def subscribe() -> None:
        asked = [each.ask_to_subscribe(topic) for each in devices]
        for each, packet_id in zip(devices, asked, strict=True):
            each.granted(packet_id)
            each.take({"#": values + ALARMS, "site/+/alarm": ALARMS}.get(topic, 0))
            equal(each.waiting(), [])

    if size > MOST_RETAINED:
        print(f"max_retained_bytes allows only {MOST_RETAINED:,} retained messages.", file=sys.stderr)
    values = min(size, MOST_RETAINED) - ALARMS
    with ServerProcess(binary, PORTS + MQTT + config) as server, ExitStack() as stack:
        port = server.ready().port("MQTT clients")
        sensor, *devices = (stack.enter_context(closing(Device(port, f"device{n}"))) for n in range(1 + displays))
        topics = [f"site/{n // 10}/value{n % 10}" for n in range(values)] + [f"site/{n}/alarm" for n in range(ALARMS)]
        for number, each in enumerate(topics, 1):
            sensor.publish(each, b"21.5", qos=int(number % 1000 == 0 or number == len(topics)), retain=True)
        return stall_during(server, subscribe)


def disconnects(binary: str, config: str, size: int) -> Stall:
    def leave() -> None:
        for line in lines:
            line.close()
        wait_until(lambda: server.json("/varz")["connections"] == 1)

    clients = within_file_limit(size)
    with ServerProcess(binary, PORTS + config) as server, crowd(server.ready(), clients) as lines:
        return stall_during(server, leave)


def reload(binary: str, config: str, size: int) -> Stall:
    """All users are connected, and one of them loses a right."""

    def with_users(first_topic: str) -> str:
        topics = [first_topic, *(f"own.{number}.>" for number in range(1, size))]
        users = "\n".join(f'{{ user: user{number}, password: pw, permissions {{ subscribe: "{topic}" }} }}'
                          for number, topic in enumerate(topics))
        return f"{PORTS}{config}authorization {{ timeout: 20, users: [{{ user: bystander }}\n{users}] }}"

    def signal_and_wait() -> None:
        server.send(signal.SIGHUP)
        server.wait_log("Reloaded server configuration")

    clients = within_file_limit(size)
    with ServerProcess(binary, with_users("own.0.>")) as server, crowd(server.ready(), clients):
        server.config.write_text(with_users("other"))
        return stall_during(server, signal_and_wait, user="bystander")


def page_of_subscriptions(path: str, clients: int, binary: str, config: str, size: int) -> Stall:
    with ServerProcess(binary, PORTS + config) as server, crowd(server.ready(), clients, max(size // clients, 1)):
        return stall_during(server, lambda: equal(server.get(path)[0], 200))


def page_of_clients(path: str, binary: str, config: str, size: int) -> Stall:
    return page_of_subscriptions(path, within_file_limit(size), binary, config, 1)


def system_request(binary: str, config: str, size: int) -> Stall:
    def ask() -> None:
        equal(len(json.loads(admin.request("$SYS.REQ.SERVER.PING.CONNZ", "{}").data)["data"]["connections"]),
              min(clients + 2, 1024))

    clients = within_file_limit(size)
    users = ", ".join(f"{{ user: user{number}, password: pw }}" for number in range(clients))
    logins = f"authorization {{ timeout: 20, users: [{{ user: bystander }}, {users}] }}\n"
    with (ServerProcess(binary, PORTS + SYSTEM + logins + config) as server, crowd(server.ready(), clients),
          NatsClient(server.port(), user="admin", **{"pass": "pw"}) as admin):
        return stall_during(server, ask, user="bystander")


SCENES: list[tuple[str, int, Callable[[str, str, int], Stall]]] = [
    ("200 MQTT filters with `+` match none of {} retained messages", 100_000,
     partial(retained_search, "site/+/fire", 200)),
    ("200 MQTT filters with `+` match ten of {} retained messages", 100_000,
     partial(retained_search, "site/+/alarm", 200)),
    ("an MQTT filter matches all of {} retained messages", 100_000, partial(retained_search, "#", 1)),
    ("{} clients disconnect", 10_000, disconnects),
    ("a reload with {} connected users", 10_000, reload),
    ("`/subsz` with {} subscriptions of one client", 100_000, partial(page_of_subscriptions, "/subsz?subs=1", 1)),
    ("`/subsz` with {} subscriptions of 100 clients", 100_000, partial(page_of_subscriptions, "/subsz?subs=1", 100)),
    ("`/connz` lists {} subscriptions of 100 clients", 100_000, partial(page_of_subscriptions, "/connz?subs=1", 100)),
    ("`/connz` with {} clients", 10_000, partial(page_of_clients, "/connz?sort=last")),
    ("`$SYS.REQ.SERVER.PING.CONNZ` with {} clients", 10_000, system_request),
]
