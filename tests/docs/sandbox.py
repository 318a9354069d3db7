#!/usr/bin/env python3
"""Runs a command in a copy of this machine that is gone at the end: as root, with files, processes and a network
of its own. So a test can follow the manual to the letter: it writes to /etc and uses port 443.

    sandbox.py PIPIT COMMAND...
"""
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

BOOT = r"""
set -e
pipit=$1 source=$2
mount --make-rprivate /
mount -t tmpfs tmpfs /mnt
mkdir /mnt/upper /mnt/work /mnt/root
mount -t overlay overlay -o lowerdir=/,upperdir=/mnt/upper,workdir=/mnt/work /mnt/root
cp "$pipit" /mnt/root/usr/bin/pipit
cd /mnt/root
mount --rbind /dev dev
mount -t tmpfs tmpfs run
mount -t tmpfs tmpfs tmp
mkdir -p "./$source"
mount --bind "$source" "./$source" && mount -o remount,bind,ro "./$source"
mount -t proc proc proc
ip link set lo up
shift 2
exec chroot . env -u TMPDIR PYTHONPATH="$source" PYTHONDONTWRITEBYTECODE=1 "$@"
"""


def run_inside(pipit: str, *command: str) -> None:
    """Runs a command there, where `pipit` is on the PATH; its reports are those of this process."""
    boot = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "bash", "-c", BOOT, "boot",
            str(Path(pipit).resolve()), str(ROOT)]
    probe = subprocess.run([*boot, "true"], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if probe.returncode != 0:
        print("1..0 # SKIP needs root, and a kernel that allows namespaces:", probe.stderr.partition("\n")[0])
        return
    sys.exit(subprocess.run([*boot, *command], stdin=subprocess.DEVNULL, check=False).returncode)


if __name__ == "__main__":
    run_inside(*sys.argv[1:])
