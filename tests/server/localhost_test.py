#!/usr/bin/env python3
"""Proves that names of loopback addresses resolve on a machine whose other addresses are all of one family.

    localhost_test.py PIPIT
"""
import subprocess
import sys
import tempfile
from functools import partial

from tests.support.server_process import ServerProcess, tap, wait_until

PIPIT = sys.argv[1]
UNSHARE = ["unshare", "--user", "--map-root-user", "--net", "--mount"]
HOSTS = "127.0.0.1 localhost hub\n::1 localhost\n"


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


def links(own_address, hub_address, name):
    shell(f"ip address add {own_address} dev lo")
    try:
        with ServerProcess(PIPIT, f'listen: "127.0.0.1:-1"\nleafnodes {{ listen: "{hub_address}:-1" }}') as hub:
            url = f"nats://{name}:{hub.ready().port('leafnode connections')}"
            config = f'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\nleafnodes {{ remotes: [ {{ url: "{url}" }} ] }}'
            with ServerProcess(PIPIT, config) as leaf:
                wait_until(lambda: leaf.ready().json("/leafz")["leafnodes"] == 1)
    finally:
        shell(f"ip address del {own_address} dev lo")


def main():
    if "inside" not in sys.argv:
        probe = [*UNSHARE, "sh", "-c", "ip link set lo up && ip address add fd00::2/128 dev lo && mount --bind /etc/hosts /etc/hosts"]
        if subprocess.run(probe, check=False, capture_output=True).returncode:
            print("1..0 # SKIP needs a network namespace with IPv6")
            return
        sys.exit(subprocess.run([*UNSHARE, sys.executable, *sys.argv, "inside"], check=False).returncode)
    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as hosts:
        hosts.write(HOSTS)
        hosts.flush()
        shell(f"ip link set lo up; mount --bind {hosts.name} /etc/hosts")
        tap([("localhost, with only IPv6", partial(links, "fd00::2/128", "127.0.0.1", "localhost")),
             ("another name, with only IPv6", partial(links, "fd00::2/128", "127.0.0.1", "hub")),
             ("localhost, with only IPv4", partial(links, "192.0.2.2/32", "[::1]", "localhost"))])


if __name__ == "__main__":
    main()
