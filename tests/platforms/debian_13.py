"""Builds Pipit in a fresh Debian 13, which has the newest compilers and libraries that are supported. Needs root."""
import os
import shutil
import signal
import subprocess
from pathlib import Path

from server.package.dist import debian_archive
from server.package.dist.commands import ROOT, output_of, run
from server.package.dist.toolchain import UNITY

SYSTEM = ROOT / "build/platforms/debian-13/root"
CLONE = "/root/pipit"
ENTER = 'root=$1; shift; mount -t proc proc "$root/proc"; exec chroot "$root" "$@"'
COMPILERS = {"gcc": "g++", "libc++": "clang++ -stdlib=libc++"}


def inside(script: str, offline: bool = False) -> list[str]:
    """The command that runs a script in the clone. `offline`: in a network of its own, where any port is free."""
    return ["unshare", "--mount", *(["--net"] if offline else []),
            "sh", "-ec", ("ip link set lo up; " if offline else "") + ENTER, "enter", str(SYSTEM),
            "env", "-i", f"--chdir={CLONE}", "PATH=/usr/sbin:/usr/bin", "HOME=/root", "DEBIAN_FRONTEND=noninteractive",
            "sh", "-ec", script]


def build() -> list[str | Path]:
    """By `./dev build`, which has to install what it needs. Returns a command that runs the broker on this system."""
    if os.geteuid() != 0:
        raise PermissionError("a chroot needs root")
    if not SYSTEM.exists():
        unfinished = SYSTEM.with_name("unfinished")
        shutil.rmtree(unfinished, ignore_errors=True)
        unfinished.mkdir(parents=True)
        mirror = next(iter(debian_archive.mirrors().values()))
        run("unshare", "--mount", "debootstrap", "--variant=minbase", "trixie", unfinished, mirror)
        unfinished.rename(SYSTEM)
    for path in output_of("git", "ls-files", "--cached", "--others", "--exclude-standard").splitlines():
        copy = SYSTEM / CLONE[1:] / path
        if (ROOT / path).exists() and not (copy.exists() and copy.read_bytes() == (ROOT / path).read_bytes()):
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / path, copy)
    run(*inside("./dev build"))
    libraries = SYSTEM / "usr/lib/x86_64-linux-gnu"
    return [libraries / "ld-linux-x86-64.so.2", "--library-path", libraries, SYSTEM / CLONE[1:] / "build/release/pipit"]


def dev_run_starts_a_broker() -> None:
    with subprocess.Popen(inside("exec ./dev run", offline=True), stderr=subprocess.PIPE, text=True) as broker:
        for line in broker.stderr or ():
            print(line, end="")
            if "Server is ready" in line:
                broker.send_signal(signal.SIGINT)
    if broker.returncode != 0:
        raise subprocess.CalledProcessError(broker.returncode, "./dev run")


def compiles_without_warnings(name: str) -> None:
    """With one of COMPILERS. `./dev build` has used clang with libstdc++."""
    folder = f"build/{name}"
    run(*inside(f"""apt-get install -qqy --no-install-recommends g++ libc++-dev libc++abi-dev
                    rm -rf {folder}
                    CXX='{COMPILERS[name]}' meson setup {folder} {" ".join(UNITY)} -Dtests=false -Dwerror=true
                    ninja -C {folder} server/monitor/live_page_data.h
                    python3 tests/platforms/syntax.py {folder}"""))
