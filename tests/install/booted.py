"""Starts a systemd in namespaces of its own, as root. It has its own files, processes and network, and ends with the test."""
import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.server_process import Skipped, wait_until

ROOT = Path(__file__).resolve().parents[2]

JOIN_GROUP = r"""
set -e
source=$1 group=$2
shift 2
mount --make-rprivate /
mount -t cgroup2 cgroup /mnt
mkdir -p "/mnt/$group" && echo 0 > "/mnt/$group/cgroup.procs"
umount /mnt
"""

# Folders and files that systemd needs as the first process. What it would set for the whole machine is
# not to be written.
BOOT = r"""
mkdir -p "./$source"
mount --bind "$source" "./$source" && mount -o remount,bind,ro "./$source"
mount -t tmpfs tmpfs run
mount -t tmpfs tmpfs dev
for node in null:1:3 zero:1:5 full:1:7 random:1:8 urandom:1:9 tty:5:0; do
  IFS=: read -r name major minor <<< "$node"
  mknod -m 666 "dev/$name" c "$major" "$minor"
done
mkdir dev/shm dev/pts
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
exec unshare --cgroup --pid --fork --kill-child sh -ec '
  mount -t proc proc proc
  mount --bind proc/sys proc/sys && mount -o remount,bind,ro proc/sys
  mount -t sysfs -o ro sysfs sys
  mount -t cgroup2 cgroup sys/fs/cgroup
  ip link set lo up
  pivot_root . mnt && umount -l mnt
  eval "$1"
  exec env -i container=test PATH=/usr/sbin:/usr/bin:/sbin:/bin \
    /lib/systemd/systemd --unit=basic.target --log-target=journal --show-status=0' boot "$first"
"""

# Removes the control groups of the system. That succeeds only after all its processes have ended.
CLEAN_UP = """
mount --make-rprivate / && mount -t cgroup2 cgroup /mnt || exit 0
[ ! -d "/mnt/$1" ] || find "/mnt/$1" -depth -type d -exec rmdir {} +
"""


def first_process(unshare: int) -> str | None:
    """Of the inner system, once that takes commands; None: not yet."""
    try:
        [pid] = Path(f"/proc/{unshare}/task/{unshare}/children").read_text().split()
        if Path(f"/proc/{pid}/comm").read_text() == "systemd\n" and \
                Path(f"/proc/{pid}/root/run/systemd/private").exists():
            return pid
    except (OSError, ValueError):
        pass
    return None


@contextmanager
def booted(prepare: str, *arguments: str) -> Iterator[str]:
    """Yields the process id of the systemd, for nsenter. Raises Skipped if this machine starts none.

    `prepare` is a script for bash, which gets `arguments`. It changes to a mount point that becomes the root, and may set
    `first` to a command that runs there before systemd. The source tree is mounted there under its own path, read-only.
    """
    group = f"pipit-service-test-{os.getpid()}"
    with subprocess.Popen(["unshare", "--mount", "--uts", "--ipc", "--net", "bash", "-c", JOIN_GROUP + prepare + BOOT, "boot",
                           str(ROOT), group, *arguments], stdin=subprocess.DEVNULL) as system:
        try:
            try:
                wait_until(lambda: system.poll() is not None or first_process(system.pid))
            except AssertionError:
                system.kill()
            pid = first_process(system.pid) if system.poll() is None else None
            if not pid:
                raise Skipped("this machine starts no systemd in namespaces")
            yield pid
        finally:
            system.send_signal(signal.SIGKILL)
            system.wait()
            wait_until(lambda: subprocess.run(["unshare", "--mount", "sh", "-c", CLEAN_UP, "clean_up", group],
                                              check=False, stderr=subprocess.DEVNULL).returncode == 0)
