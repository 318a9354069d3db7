#!/usr/bin/env python3
"""The commands of README, OPERATING and BROWSERS that build and install, as they stand there. They run in a fresh Debian 12
under a systemd in namespaces of its own (booted.py), which is deleted at the end. `./dev manual` runs this, as root.

Podman takes the place of Docker there, under the name `docker`, so this machine gets no image and no open port.
Registries are blocked.

    debian_test.py FOLDER       keeps the fresh Debian there for the next run, and leaves the package's binary as `pipit`
"""
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from tests.docs.markdown import pages
from tests.install.booted import ROOT, booted
from tests.support.server_process import Skipped, check, equal, genuine_server, tap, wait_until

PAGES = pages(ROOT)
README, OPERATING, BROWSERS = (PAGES[name] for name in ("README.md", "docs/OPERATING.md", "docs/BROWSERS.md"))
CLONE = "/root/pipit"
LONGEST_S = 2 * 3600  # for a command; ends what hangs
ENVIRONMENT = ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "LANG=C.UTF-8",
               "DEBIAN_FRONTEND=noninteractive", "BACKEND_PASSWORD=secret", "CCACHE_DIR=/root/ccache"]

# The compiler cache of this machine saves minutes in each run but the first.
PREPARE = """
mount --bind "$1" "$1"
cd "$1"
mkdir root/ccache
[ ! -d "$2" ] || mount --bind "$2" root/ccache
"""


def run(*command, **more):
    """Returns what it prints."""
    done = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=LONGEST_S, check=False, **more)
    check(done.returncode == 0, f"{command[-1]}\n" + "\n".join(done.stdout.splitlines()[-30:]))
    return done.stdout


def lines(page, heading):
    return [line for block in page.blocks if (block.heading, block.language) == (heading, "")
            for line in block.text.splitlines()]


def shown(page, heading, language, path=None):
    [text] = [block.text for block in page.blocks
              if (block.heading, block.language) == (heading, language) and path in (None, block.path)]
    return text


class Debian:
    """A running system with a clone of this tree, in which its commands run."""

    def __init__(self, root, systemd):
        self.root, self.systemd = root, systemd
        self.clone = root / CLONE[1:]

    def command(self, line, online=False):
        """`online`: with the network of this machine, for downloads. What listens has to run without."""
        return ["nsenter", f"--target={self.systemd}", "--mount", "--uts", "--ipc", "--pid", "--cgroup", "--root",
                *([] if online else ["--net"]), "env", "-i", f"--chdir={CLONE}", *ENVIRONMENT, "bash", "-ec", line]

    def run(self, line, online=False):
        """Answers yes if apt asks."""
        return run(*self.command(line, online), input="y\n")

    def says(self, text, line):
        """True if the command prints this, even if it fails."""
        return text in self.run(f"{line} || true")

    @contextmanager
    def serving(self, line):
        """Runs a command that becomes a server, until the block ends. Yields what it has printed when it is ready."""
        log = self.root / "root/server.log"
        log.write_text("")
        with subprocess.Popen(self.command(f"exec >/root/server.log 2>&1; {line}"), stdin=subprocess.DEVNULL) as server:
            try:
                wait_until(lambda: "Server is ready" in log.read_text() or server.poll() is not None)
                check(server.poll() is None, line, log.read_text())
                yield log.read_text()
            finally:
                self.run("kill $(ps -o pid= -C pipit) || true")  # this system has no other one
        equal(server.returncode, 0)

    def stores_a_message(self, login=""):
        self.run(f"nats {login} stream add ORDERS --subjects orders --defaults && nats {login} request orders tea")
        self.has_the_message(login)

    def has_the_message(self, login=""):
        wait_until(lambda: self.says("tea", f"nats {login} stream get ORDERS 1"))


def the_program_of_the_readme_runs(debian):
    (debian.clone / "hello.cc").write_text(shown(README, "In a program", "cpp"))
    [install] = lines(README, "Install")
    compile_it, start = lines(README, "In a program")
    debian.run(install, online=True)
    debian.run(compile_it)
    equal(debian.run(start), start.partition("# ")[2] + "\n")
    debian.run("ninja -C build/release uninstall")  # or /usr/local/bin/pipit would hide the package's


def the_first_command_starts_a_broker(debian):
    start, test = lines(README, "Try it")
    check(test.startswith("./dev test "), test)  # the first step of `./dev all`
    with debian.serving(start) as said:
        def fetched(address):
            return debian.run(f"python3 -c 'import urllib.request as web; print(web.urlopen(\"{address}\").read().decode())'")

        gallery = re.search(r"Open (http://\S+)", said)[1]
        equal(fetched(gallery).count("<img "), 9)
        debian.run(f"nats --server {json.loads(fetched(gallery + 'addresses.json'))['nats']} publish hello world")


def the_package_starts_its_service(debian, folder):
    for line in lines(OPERATING, "Install"):
        debian.run(line, online=True)
    shutil.copy(debian.root / "usr/bin/pipit", folder)
    equal(sorted(debian.run("ls /usr/share/nodejs/pipit-page").split()),
          ["README.md", "core", "latest", "package.json", "pipit.js", "types.d.ts", "yjs"])
    equal(debian.run("systemctl is-active pipit; systemctl is-enabled pipit").split(), ["active", "enabled"])
    equal(debian.run("ss -Hltn | awk '{print $4}' | sort").split(), ["127.0.0.1:4222", "127.0.0.1:8222"])
    debian.stores_a_message()


def an_upgrade_and_a_reinstallation_restart_it(debian):
    """The next version is the same package with a higher number. reset-failed: systemd allows five starts in ten seconds."""
    [install] = lines(PAGES["docs/UPGRADING.md"], "Upgrades")
    debian.run("""mv build/package build/older && mkdir build/package && dpkg-deb -R build/older/pipit_*.deb build/newer
                  sed -i 's/^Version: .*/&+1/' build/newer/DEBIAN/control && dpkg-deb -b build/newer build/package""")
    state = "systemctl show --property=MainPID --value pipit; dpkg-query -W -f '${Version}' pipit"
    states = [debian.run(state).split()]
    for line in install, install.replace("install", "reinstall"):
        debian.run(f"systemctl reset-failed pipit; {line}")
        debian.has_the_message()
        states.append(debian.run(state).split())
    debian.run("rm -r build/package && mv build/older build/package")
    processes, versions = zip(*states, strict=True)
    equal(len(set(processes)), 3)
    equal(versions, (versions[0], versions[0] + "+1", versions[0] + "+1"))


def the_installed_service_passes_its_tests(debian):
    debian.run("systemctl reset-failed pipit")
    report = debian.run(f"PYTHONPATH={ROOT} python3 -B {ROOT}/tests/install/service_test.py inside")
    check("\nok 1 " in report and "not ok" not in report and "SKIP" not in report, report)


def removal_keeps_the_streams(debian):
    debian.run("apt purge pipit && test ! -e /usr/bin/pipit && test ! -e /etc/pipit/pipit.conf")
    debian.run(lines(OPERATING, "Install")[-1])
    debian.has_the_message()
    debian.run("apt purge pipit")


def the_image_is_built(debian):
    debian.run("apt-get install -qy --no-install-recommends podman-docker crun netavark iptables", online=True)
    # Without these files Podman knows no registry, so it uses the image that is made here.
    debian.run("rm -rf /etc/containers/registries.conf /etc/containers/registries.conf.d")
    (debian.root / "etc/containers/nodocker").touch()  # or each command says that it is Podman
    build, load = lines(OPERATING, "Containers")
    debian.run(build, online=True)
    try:
        debian.run("docker info")
    except AssertionError as refusal:
        raise Skipped(f"Podman does not work on this machine: {' '.join(str(refusal).split())}") from refusal
    debian.run(load)


def the_container_serves_and_its_volume_keeps_streams(debian):
    # booted.py has made all of /proc/sys read-only. This part concerns only the system's own network, which Podman sets up.
    debian.run("mount --bind /proc/sys/net /proc/sys/net && mount -o remount,bind,rw /proc/sys/net")
    try:
        debian.run("docker run --rm -p 4222:4222 pipit sh -c true")
    except AssertionError as refusal:
        raise Skipped(f"this machine starts no container: {' '.join(str(refusal).split())}") from refusal
    arguments = json.loads(re.search(r"command: (.*)", shown(OPERATING, "Containers", "yaml", "compose.yaml"))[1])
    for use in debian.stores_a_message, debian.has_the_message:
        debian.run(f"docker run -d --name pipit -p 4222:4222 -v nats:/data pipit {shlex.join(arguments)}")
        wait_until(lambda: debian.says("Server is ready", "docker logs pipit"))
        use()
        equal(debian.run("docker stop pipit && docker wait pipit && docker rm pipit").split()[1], "0")


def the_newest_client_is_installed_and_bundled():
    """With the npm of this machine. manual.test.mjs runs the programs, with the versions that the tests name."""
    with tempfile.TemporaryDirectory(prefix="pipit-manual-") as root:
        for part in "docs/examples/chat/more", "server/package/page":
            shutil.copytree(ROOT / part, Path(root, part))
        folder = Path(root, "docs/examples/chat")
        for line in lines(BROWSERS, "The client in your page"):
            run("bash", "-ec", line.replace("/path/to/pipit", root), cwd=folder, stdin=subprocess.DEVNULL)
        run("bash", "-ec", "npm install && npx esbuild pipit-page --bundle", cwd=folder, stdin=subprocess.DEVNULL)
        for name in "settings.js", "pipit.js":
            check(Path(folder, "public", name).stat().st_size > 100_000, name)


def bootstrap(folder, release):
    """Returns a minimal Debian, which `folder` keeps for later runs."""
    fresh, unfinished = folder / release, folder / "unfinished"
    shutil.rmtree(unfinished, ignore_errors=True)
    if not fresh.exists():
        run("unshare", "--mount", "debootstrap", "--variant=minbase", release, unfinished)
        unfinished.rename(fresh)
    return fresh


def copy_system(fresh, root, packages):
    """Copies the minimal Debian to `root`, installs packages there, and creates the working directory."""
    run("cp", "-a", fresh, root)
    run("unshare", "--mount", "--pid", "--fork", f"--root={root}", "--mount-proc", "env", "-i", *ENVIRONMENT, "sh", "-ec",
        f"apt-get update && apt-get install -qy --no-install-recommends {packages} && mkdir {CLONE}")


def make_system(fresh, root):
    """Adds what a user has before the first command: systemd and a clone. And programs with which the cases look at it."""
    copy_system(fresh, root, "systemd dbus sudo git iproute2 procps ccache")
    for program in "nats", genuine_server():
        shutil.copy(shutil.which(program), root / "usr/local/bin")
    clone = root / CLONE[1:]
    run("sh", "-ec", 'git -c safe.directory="$PWD" ls-files -z | tar -c --null --files-from=- | tar -x --no-same-owner -C "$0"'
        '; cd "$0"; git init; git add .', clone, cwd=ROOT)


def main():
    folder = Path(sys.argv[1]).resolve()
    check(os.geteuid() == 0, "needs root")
    fresh, root = bootstrap(folder, "bookworm"), folder / "system"
    shutil.rmtree(root, ignore_errors=True)
    (folder / "pipit").unlink(missing_ok=True)
    cache = run("sh", "-c", "ccache --get-config cache_dir 2>/dev/null || true").strip()
    try:
        make_system(fresh, root)
        with booted(PREPARE, str(root), cache) as systemd:
            debian = Debian(root, systemd)
            tap([(name, partial(case, debian, *more)) for name, case, *more in [
                ("the library is installed, and the program of the README runs", the_program_of_the_readme_runs),
                ("the first command of the README starts a broker", the_first_command_starts_a_broker),
                ("the package is built and installed, and its service runs", the_package_starts_its_service, folder),
                ("an upgrade and a reinstallation restart it, and keep streams", an_upgrade_and_a_reinstallation_restart_it),
                ("the installed service passes service_test.py", the_installed_service_passes_its_tests),
                ("the removal of the package keeps streams", removal_keeps_the_streams),
                ("the image is built", the_image_is_built),
                ("the container serves, and its volume keeps streams", the_container_serves_and_its_volume_keeps_streams),
            ]] + [("the newest client for pages is installed and bundled", the_newest_client_is_installed_and_bundled)])
    finally:
        shutil.rmtree(root, ignore_errors=True)


if __name__ == "__main__":
    main()
