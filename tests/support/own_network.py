"""Runs a test in a network namespace of its own, where it can play other machines and bind wildcard addresses."""

import os
import socket
import subprocess
import sys

# Documentation addresses (RFC 5737, RFC 3849). A connection from STRANGER comes from another machine, as the server sees it.
SERVER, SERVER_TOO, STRANGER = "192.0.2.1", "192.0.2.2", "198.51.100.7"
SERVER_V6, STRANGER_V6 = "2001:db8::1", "2001:db8::7"
_UNSHARE = ("unshare", "--map-root-user", "--net")
_INSIDE = "IN_OWN_NETWORK"


def add_addresses() -> bool:
    """Call it only in a namespace of the test. False: the kernel has no IPv6."""
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for address in SERVER, SERVER_TOO, STRANGER:
        subprocess.run(["ip", "address", "add", address, "dev", "lo"], check=True)
    commands = (["ip", "address", "add", address, "dev", "lo", "nodad"] for address in (SERVER_V6, STRANGER_V6))
    return all(subprocess.run(command, capture_output=True, check=False).returncode == 0 for command in commands)


def enter() -> bool:
    """Starts this program again in a new namespace, or skips it if there can be none. Returns add_addresses()."""
    if _INSIDE in os.environ:
        return add_addresses()
    if subprocess.run(["env", *_UNSHARE, "ip", "link", "set", "lo", "up"], capture_output=True, check=False).returncode != 0:
        print("1..0 # SKIP needs network namespaces and iproute2")
        sys.exit(0)
    os.execvpe(_UNSHARE[0], [*_UNSHARE, sys.executable, *sys.argv], {**os.environ, _INSIDE: "yes"})


def dial(port: int, timeout_s: float, source: str = STRANGER, target: str = SERVER) -> socket.socket:
    connection = socket.create_connection((target, port), timeout_s, (source, 0))
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection
