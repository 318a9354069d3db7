#!/usr/bin/env python3
"""The systemd unit of the Debian package, under a systemd: in namespaces of its own, on a copy of this
machine's files that is gone at the end.

    service_test.py PIPIT PACKAGE_FOLDER
    service_test.py inside                  the cases alone, where debian_test.py has installed the package itself
"""
import json
import os
import re
import subprocess
import sys
from pathlib import Path

from tests.docs.markdown import Page
from tests.install.booted import ROOT, booted
from tests.support.nats_client import NatsClient
from tests.support.server_process import (
    PATIENCE_S,
    ServerProcess,
    Skipped,
    check,
    equal,
    genuine_server,
    tap,
    wait_until,
)

SYSTEMD = "/lib/systemd/systemd"
CONFIG = Path("/etc/pipit/pipit.conf")
OPERATING = Page(ROOT, "docs/OPERATING.md")

# What the package would install, in a copy of this machine's files.
PREPARE = r"""
pipit=$1 package=$2
mount -t tmpfs tmpfs /mnt
mkdir /mnt/upper /mnt/work /mnt/root
mount -t overlay overlay -o lowerdir=/,upperdir=/mnt/upper,workdir=/mnt/work /mnt/root
install -D "$pipit" /mnt/root/usr/bin/pipit
cd /mnt/root
mount -t tmpfs tmpfs etc/systemd/system
install -m 644 "$package/pipit.service" etc/systemd/system
install -D -m 644 "$package/pipit.conf" etc/pipit/pipit.conf
rm -rf var/lib/pipit
first="sh '$package/pipit.postinst' configure"
"""


def systemctl(*words):
    done = subprocess.run(["systemctl", "--no-pager", *words], capture_output=True, text=True,
                          timeout=PATIENCE_S * 3, check=False)
    if done.returncode != 0:
        said = subprocess.run(["journalctl", "--no-pager", "--output=cat", "--lines=20"],
                              capture_output=True, text=True, timeout=PATIENCE_S, check=False).stdout
        raise AssertionError(f"systemctl {' '.join(words)}: {done.stderr}{said}")
    return done.stdout.strip()


# --- inside

def serves_when_started():
    systemctl("start", "pipit")
    with NatsClient(4222) as client:
        stream = {"name": "S", "subjects": ["s"]}
        check("config" in json.loads(client.request("$JS.API.STREAM.CREATE.S", json.dumps(stream)).data))
        equal(json.loads(client.request("s", "kept").data)["seq"], 1)


def runs_as_a_user_without_rights():
    pid = systemctl("show", "--property=MainPID", "--value", "pipit")
    status = dict(line.split(":\t", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    check(status["Uid"].split()[0] != "0")
    bind_to_low_ports = 1 << 10
    equal(int(status["CapBnd"], 16), bind_to_low_ports)
    equal(status["NoNewPrivs"], "1")


def takes_a_new_configuration():
    CONFIG.write_text(CONFIG.read_text() + "max_payload: 2MB\n")
    systemctl("reload", "pipit")

    def told():
        with NatsClient(4222) as client:
            return client.info["max_payload"] == 2 << 20
    wait_until(told)
    good = CONFIG.read_text()
    CONFIG.write_text(good + "max_payload: nonsense\n")
    refused = subprocess.run(["systemctl", "reload", "pipit"], capture_output=True, text=True, timeout=PATIENCE_S,
                             check=False)
    check(refused.returncode != 0, "a reload that was refused")
    check(told())
    CONFIG.write_text(good)
    systemctl("reload", "pipit")


def shell(line):
    done = subprocess.run(["bash", "-ec", line], capture_output=True, text=True, timeout=PATIENCE_S * 3, check=False,
                          stdin=subprocess.DEVNULL)
    check(done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}")
    return done.stdout


def logs_to_the_journal():
    """By the commands in the table of OPERATING. The case before has left an error there."""
    everything, errors = re.findall(r"`(journalctl [^`]+)`", "\n".join(OPERATING.prose))
    wait_until(lambda: "Server is ready" in shell(everything))
    wait_until(lambda: "Failed to reload" in shell(errors))
    check("Server is ready" not in shell(errors))


def imports_as_the_manual_shows():
    if not genuine_server():
        raise Skipped("nats-server is not installed")
    shell("rm -rf /var/lib/nats")
    with ServerProcess(genuine_server(), args=["-js", "-sd", "/var/lib/nats", "-a", "127.0.0.1", "-p", "-1"]) as old, \
            NatsClient(old.ready().port()) as client:
        client.request("$JS.API.STREAM.CREATE.OLD", json.dumps({"name": "OLD", "subjects": ["old"]}))
        equal(json.loads(client.request("old", "moved").data)["seq"], 1)
        old.stop()
    [lines] = [block.text for block in Page(ROOT, "docs/MIGRATING.md").blocks if block.heading == "All streams"]
    shell(lines)
    with NatsClient(4222) as client:
        equal(json.loads(client.request("old", "and a new one").data)["seq"], 2)


def listens_below_1024():
    CONFIG.write_text(CONFIG.read_text().replace("4222", "443"))
    systemctl("restart", "pipit")
    with NatsClient(443) as client:
        state = json.loads(client.request("$JS.API.STREAM.INFO.S").data)["state"]
        equal(state["messages"], 1)


def stops_without_a_fault():
    systemctl("stop", "pipit")
    equal(systemctl("show", "--property=Result,ActiveState", "--value", "pipit").split(),
          ["success", "inactive"])


INSIDE = [
    ("the service is started when it serves", serves_when_started),
    ("it runs as a user who may do no more than listen", runs_as_a_user_without_rights),
    ("it takes a new configuration, and a reload fails if it refuses one", takes_a_new_configuration),
    ("its log is in the journal, where errors can be selected", logs_to_the_journal),
    ("the streams of a nats-server are imported as the manual shows", imports_as_the_manual_shows),
    ("it listens below port 1024, and a restart keeps streams", listens_below_1024),
    ("it stops without a fault", stops_without_a_fault),
]


# --- outside

def main():
    pipit, package = (str(Path(word).resolve()) for word in sys.argv[1:3])
    if os.geteuid() != 0 or not Path(SYSTEMD).exists():
        print("1..0 # SKIP needs root, and Debian's package systemd")
        return
    try:
        with booted(PREPARE, pipit, package) as systemd:
            subprocess.run(["nsenter", f"--target={systemd}", "--all", "--root", "--wd", "env", f"PYTHONPATH={ROOT}",
                            sys.executable, __file__, "inside"], check=True)
    except Skipped as reason:
        print("1..0 # SKIP", reason)


if __name__ == "__main__":
    if sys.argv[1:] == ["inside"]:
        # The cases delete stores and rewrite the configuration of the system.
        check(b"container=test" in Path("/proc/1/environ").read_bytes(), "this is not the system that the test has booted")
        tap(INSIDE)
    else:
        main()
