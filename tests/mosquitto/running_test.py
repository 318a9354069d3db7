#!/usr/bin/env python3
"""Mosquitto and Pipit's import of its files treat busy subscribers, reloads and IP listeners alike.

    running_test.py PIPIT [--default-timers]

IP listeners are tested in a network namespace that has only loopback, so their wildcard addresses and ports are private.
"""

import contextlib
import signal
import socket
import subprocess
import sys

from tests.mosquitto.imported import Imported, passwords
from tests.mosquitto.mosquitto import Mosquitto
from tests.mqtt.device import Device, Message
from tests.support.server_process import PATIENCE_S, ServerProcess, Skipped, check, equal, tap

OPEN, CLOSED, USERS = "allow_anonymous true\n", "allow_anonymous false\n", "password_file @/passwd\n"
ISOLATED = ["unshare", "-rn", "sh", "-c", 'ip link set lo up && exec "$@"', "-"]
PICTURE = bytes(300_000)


def with_short_timers():
    imported = Imported("listener 0 @/a\n" + OPEN)
    imported.text = imported.text.replace("mqtt {", 'write_deadline: "200ms"\nmqtt { ack_wait: "100ms"')
    return imported


def after_a_pause(imported, keep_alive_s):
    """What busy subscribers have got when a silent client with this keep-alive has timed out."""
    sender, workers = imported.login("a", None), {}
    sender.subscribe("gone")
    for topic, payload in (("commands", b"x"), ("pictures", PICTURE)):
        for clean in (False, True):
            name = f"{topic} {clean}"
            workers[name] = imported.login("a", None, name, clean=clean, keep_alive=120, will=Message("gone", name.encode()))
            workers[name].subscribe(topic, qos=1)
        for _ in range(10):
            sender.publish(topic, payload, qos=1)
    with contextlib.closing(imported.login("a", None, keep_alive=keep_alive_s, will=Message("gone", b"silent"))):
        equal(sender.next().payload, b"silent")
    return {name: [message.duplicate for message in (*each.take(10), *each.waiting())] for name, each in workers.items()}


def pauses(imported, keep_alive_s):
    with imported.pipit():
        ours = after_a_pause(imported, keep_alive_s)
    equal(list(ours.values()), [[False] * 10] * 4)
    with Mosquitto(imported.conf).running():
        equal(after_a_pause(imported, keep_alive_s), ours)


def without_a_keep_alive_the_timers_apply():
    imported = with_short_timers()
    with imported.pipit():
        sender, worker = imported.login("a", None), imported.login("a", None, will=Message("gone", b""))
        sender.subscribe("gone")
        worker.subscribe("x", qos=1)
        sender.publish("x", qos=1)
        equal([worker.next(acknowledge=False).duplicate for _ in range(2)], [False, True])
        for _ in range(10):
            sender.publish("x", PICTURE, qos=1)
        equal(sender.next().topic, "gone")


def login(port, user=None, password=None, host="127.0.0.1"):
    """None if it is refused."""
    with contextlib.suppress(ConnectionRefusedError):
        device = Device(socket.create_connection((host, port), PATIENCE_S), user=user, password=password, expect=None)
        if device.connack()[1] == 0:
            return device
    return None


def is_connected(device):
    with contextlib.suppress(AssertionError, ConnectionError):
        return device.waiting() == []
    return False


def address_families():
    ipv4, ipv6 = ["127.0.0.1"], ["::1"]
    for hosts, expected in (([""], ipv4 + ipv6), (["0.0.0.0"], ipv4), (["::"], ipv6), (["0.0.0.0", "::"], ipv4 + ipv6),
                            (["::0", "127.0.0.1"], ipv4 + ipv6), (["0.0.0.0", "::1"], ipv4 + ipv6), (["\nsocket_domain ipv4"], ipv4),
                            (["\nsocket_domain ipv6"], ipv6), (["\nsocket_domain ipv6", "\nsocket_domain ipv4"], ipv4 + ipv6)):
        imported = Imported(OPEN + "".join(f"listener 1883 {host}\n" for host in hosts))
        equal(imported.status, 0)
        with Mosquitto(imported.conf).running():
            equal((hosts, [host for host in ipv4 + ipv6 if login(1883, host=host)]), (hosts, expected))
        with ServerProcess(sys.argv[1], config=imported.text).ready():
            equal((hosts, [host for host in ipv4 + ipv6 if login(1883, host=host)]), (hosts, expected))
    for wildcard in ("0.0.0.0", "[::]"):
        with ServerProcess(sys.argv[1], config=f'mqtt {{ listen: "{wildcard}:1883" }}').ready():
            check(all(login(1883, host=host) for host in ipv4 + ipv6))


def logins_over_reloads(server, configs, confirmation):
    """For each file: the logins that work, and whether a guest of the former file is still connected."""
    attempts = [(port, *each) for port in (1883, 1884) for each in ((), ("lamp", "x"), ("lamp", "wrong"), ("(anonymous)",))]
    seen = []
    for count, config in enumerate(configs, 1):
        guest = login(1883)
        server.config.write_text(config)
        server.send(signal.SIGHUP)
        server.wait_log(confirmation, count)
        seen.append(([each for each in attempts if login(*each)], guest and is_connected(guest)))
    return seen


def reloads():
    shared = "listener 1883 127.0.0.1\nlistener 1884 127.0.0.1\n%s"
    apart = "per_listener_settings true\nlistener 1883 127.0.0.1\n%slistener 1884 127.0.0.1\n" + CLOSED + USERS
    for template, steps in ((shared, (OPEN, CLOSED + USERS, OPEN + USERS, OPEN + USERS, CLOSED + USERS)),
                            (apart, (CLOSED + USERS, OPEN + USERS, CLOSED + USERS))):
        first, *later = (Imported(template % step, passwd=passwords("lamp")) for step in steps)
        with Mosquitto(first.conf).running() as server:
            theirs = logins_over_reloads(server, [each.conf for each in later], "Reloading config")
        with ServerProcess(sys.argv[1], config=first.text).ready() as server:
            equal(logins_over_reloads(server, [each.text for each in later], "Reloaded server configuration"), theirs)


def in_own_network(case):
    with Mosquitto("listener 0 @DIR@/a\n"):  # skips the case if there is none
        pass
    if "::1" not in subprocess.run([*ISOLATED, "ip", "address"], capture_output=True, text=True, check=False).stdout:
        raise Skipped("there is no network namespace with IPv6")
    done = subprocess.run([*ISOLATED, sys.executable, __file__, sys.argv[1], case.__name__], capture_output=True, text=True, check=False)
    check(done.returncode == 0, done.stdout, done.stderr)


if __name__ == "__main__":
    if sys.argv[2:] == ["--default-timers"]:
        tap([("a pause of 45 s", lambda: pauses(Imported("listener 0 @/a\n" + OPEN), 30))])
    elif sys.argv[2:]:
        {"address_families": address_families, "reloads": reloads}[sys.argv[2]]()
    else:
        tap([("a pause", lambda: pauses(with_short_timers(), 1)),
             ("without a keep-alive the timers apply", without_a_keep_alive_the_timers_apply),
             ("address families", lambda: in_own_network(address_families)),
             ("reloads", lambda: in_own_network(reloads))], at_once=4)
