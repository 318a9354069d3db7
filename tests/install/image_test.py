#!/usr/bin/env python3
"""The container image takes the place of the `nats` images: on their volumes, with their arguments, and in the Helm chart.

    image_test.py PIPIT

It builds the image from PIPIT and this machine's packages, and runs it unpacked, in namespaces of its own, because container
runtimes do not work on all machines that run tests. A PIPIT that is not static gets this machine's shared libraries. Needs root.
"""
import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
from contextlib import closing
from functools import partial
from pathlib import Path

from server.package.dist import debian_archive
from server.package.image import build
from tests.docs.markdown import pages
from tests.jetstream.api.backup_test import fetch, fill, seen
from tests.jetstream.api.import_test import digest, names, progress, saved_progress
from tests.jetstream.api.usual_streams import make_streams
from tests.support import own_network
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import (
    PATIENCE_S,
    Client,
    ServerProcess,
    Skipped,
    check,
    equal,
    genuine_server,
    tap,
    wait_until,
)

NAMESPACES = ("unshare", "--net", "--pid", "--mount-proc", "--fork", "--kill-child")
CHART = """
http_port: 8222
jetstream { max_file_store: 1GB, max_memory_store: 0, store_dir: "/data" }
lame_duck_duration: 30s
lame_duck_grace_period: 10s
pid_file: "/var/run/nats/nats.pid"
port: 4222
server_name: $SERVER_NAME
"""


class Image:
    def __init__(self, folder, broker):
        self.folder, self.count = folder, 0
        archive, self.files = folder / "image.tar", folder / "files"
        build.build("x86_64", broker, debian_archive.installed(build.PACKAGES), archive)
        with tarfile.open(archive) as saved:
            [self.manifest] = json.load(saved.extractfile("manifest.json"))
            self.config = json.load(saved.extractfile(self.manifest["Config"]))["config"]
            self.files.mkdir()
            for layer in self.manifest["Layers"]:  # tarfile would change the permissions of /tmp
                subprocess.run(["tar", "--extract", "--same-permissions", "--directory", self.files],
                               input=saved.extractfile(layer).read(), check=True)
        libraries = [] if build.cpu_of_static_program(broker) else ["/lib", "/lib64", "/usr/lib"]
        self.mounts = {path: path for path in libraries if os.path.exists(path)}
        self.mounts["/etc/hosts"] = self.file("127.0.0.1 localhost\n")
        self.mounts["/dev/null"] = "/dev/null"

    def path(self):
        self.count += 1
        return self.folder / f"file{self.count}"

    def file(self, text):
        (path := self.path()).write_text(text)
        return path

    def volume(self):
        (path := self.path()).mkdir(0o700)
        return path

    def command(self, *arguments, volumes=(), user=0, entrypoint=None, env=()):
        """What `docker run --network host` does. `volumes`: the path of this machine for each path in the container."""
        steps = []
        for inside, outside in (self.mounts | dict(volumes)).items():
            point = self.files / inside[1:]
            if not point.exists():
                point.parent.mkdir(parents=True, exist_ok=True)
                (point.mkdir if os.path.isdir(outside) else point.touch)()
            steps.append(["mount", "--bind", *(["--read-only"] if inside in self.mounts else []), outside, point])
        (self.files / "proc").mkdir(exist_ok=True)
        user = user or int(self.config["User"] or 0)
        steps.append(["exec", "env", "-i", *self.config["Env"], *env, shutil.which("unshare"), "--pid", "--fork",
                      "--kill-child", "--mount-proc", f"--root={self.files}", f"--wd={self.config['WorkingDir']}",
                      f"--setuid={user}", f"--setgid={user}",
                      *(entrypoint or self.config["Entrypoint"]), *(arguments or self.config["Cmd"] or ())])
        return ["unshare", "--mount", "sh", "-ec", "\n".join(shlex.join(map(str, step)) for step in steps)]

    def start(self, *arguments, **how):
        return Container(self.command(*arguments, **how), self.config["Env"], how.get("user", 0))


class Container(ServerProcess):
    def __init__(self, command, env, user):
        self.env, self.user = env, user
        super().__init__(command[0], args=command[1:])

    def first_process(self):
        return int(Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text())

    def send(self, number):
        os.kill(self.first_process(), number)

    def __exit__(self, *failure):
        if failure[0] and self.process.poll() is None:
            self.send(signal.SIGKILL)  # the next container needs its ports
            self.process.wait()
        super().__exit__(*failure)

    def command(self, *words):
        """What `docker exec` does."""
        return ["env", "-i", *self.env, shutil.which("nsenter"), f"--target={self.first_process()}", "--mount", "--pid",
                "--root", "--wd", f"--setuid={self.user}", f"--setgid={self.user}", *words]

    def execute(self, *words):
        return output_of(self.command(*words))


def output_of(command):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    check(done.returncode == 0, command, done.stdout, done.stderr)
    return done.stdout


def volume_of_nats_server(image):
    if not genuine_server():
        raise Skipped("nats-server is not installed")
    volume, flags = image.volume(), ["-js", "-m", "8222", "-sd"]
    genuine = partial(ServerProcess, genuine_server(), args=[*flags, volume])
    with genuine() as old, NatsClient(old.ready().port()) as client:
        fill(client, memory=False)
        make_streams(client)
        for folder in volume.glob("jetstream/$G/streams/*/obs/*"):  # see stop_when_saved()
            now = progress(client, folder.parent.parent.name, folder.name)
            wait_until(lambda path=folder / "o.dat", now=now: saved_progress(path) == now)
        old.stop()

    def look(server):
        with NatsClient(server.ready().port()) as client:
            return {name: seen(client, name) for name in names(client)}

    with genuine() as old:
        before = look(old)
        old.stop()
    files = digest(volume / "jetstream/$G")
    with image.start(*flags, "/data", volumes={"/data": volume}) as new:
        equal(look(new), before)
        with NatsClient(4222) as client:
            equal(json.loads(client.request("S.new", "to Pipit").data)["seq"], before["S"][1]["last_seq"] + 1)
            equal(fetch(client, "JOBS", "worker", 1)[0].data, b"job 8")
            equal(client.request("$JS.API.DIRECT.GET.KV_B.$KV.B.3").data, b"19")
        status, log = new.stop(signal.SIGTERM)
        check(status == 0 and "Going back to nats-server loses what was written since" in log, status, log)
    equal(digest(volume / "jetstream/$G"), files)
    with genuine() as old:
        equal(look(old), before)


def configurations(image):
    with image.start() as server:
        equal((server.ready().port(), server.monitor_port()), (4222, 8222))
    own = image.file("port: 4333\n")
    folder = image.volume()
    (folder / "other.conf").touch()
    for volumes, arguments, port in (({"/nats-server.conf": own}, [], 4333),
                                     ({"/etc/nats/nats-server.conf": own}, [], 4333),
                                     ({"/etc/nats": folder}, [], 4222),
                                     ({"/nats-server.conf": own}, ["-c", "nats-server.conf"], 4333),
                                     ({}, ["nats-server", "--config", "/etc/nats/nats-server.conf", "-p", "4444"], 4444)):
        with image.start(*arguments, volumes=volumes) as server:
            equal((volumes, server.ready().port()), (volumes, port))
    check(output_of(image.command("-v", entrypoint=["/nats-server"])).startswith("nats-server: v2."))


def other_machines(image):
    """A published port is reached from the engine's bridge, which is another machine to the broker."""
    def ping(port):
        with closing(Client(own_network.dial(port, PATIENCE_S), protocol=0)) as client:
            equal(client.flush(), [])

    own = image.file("port: 4333\nhttp_port: 8222\n")
    for arguments, volumes in ([], {}), (["-m", "8222"], {}), ([], {"/nats-server.conf": own}):
        with image.start(*arguments, volumes=volumes) as server:
            ping(server.ready().port())
            server.execute("wget", "-q", "--spider", f"http://{own_network.SERVER}:8222/varz")
    own = image.file('listen: "127.0.0.1:4222"\nlisteners: [ { protocol: nats, listen: 4333 } ]\n')
    with image.start(volumes={"/nats-server.conf": own}) as server:
        server.ready().wait_log("client connections on 127.0.0.1:4222")
        ping(4333)


def any_user(image):
    with image.start("-js", "-m", "8222", user=4711) as server, NatsClient(server.ready().port()) as client:
        api(client, "STREAM.CREATE.T", {"name": "T", "subjects": ["t.>"], "allow_msg_schedules": True})
        schedule = b"NATS/1.0\r\nNats-Schedule: 0 0 5 * * *\r\nNats-Schedule-Target: t.due\r\nNats-Schedule-Time-Zone: %s\r\n\r\n"
        equal(json.loads(client.request("t.1", "", schedule % b"Europe/Berlin").data).get("seq"), 1)
        check("error" in json.loads(client.request("t.2", "", schedule % b"Europe/Nowhere").data))
        server.execute("sh", "-c", "wget -q --spider http://localhost:8222/healthz && id -u | grep -x 4711")
    equal({path.stat().st_uid for path in (image.files / "tmp/nats").rglob("*")}, {4711})


def helm_chart(image):
    config, pids = image.volume(), image.volume()
    (config / "nats.conf").write_text(CHART)
    volumes = {"/etc/nats-config": config, "/var/run/nats": pids, "/data": image.volume()}
    with image.start("--config", "/etc/nats-config/nats.conf", volumes=volumes, env=["SERVER_NAME=nats-0"]) as server:
        server.ready()
        for query in "", "?js-server-only=true", "?js-enabled-only=true":
            equal(server.execute("wget", "-qO-", f"http://127.0.0.1:8222/healthz{query}"), '{"status":"ok"}')
        (config / "nats.conf").write_text(CHART + "max_payload: 4096\n")
        server.execute("kill", "-HUP", (pids / "nats.pid").read_text().strip())
        server.wait_log("Reloaded server configuration")
        equal([server.json("/varz")[key] for key in ("server_name", "max_payload")], ["nats-0", 4096])
        # The container ends with the broker, and may take the command with it.
        subprocess.run(server.command("nats-server", "-sl=ldm=/var/run/nats/nats.pid"),
                       stdin=subprocess.DEVNULL, timeout=PATIENCE_S, check=False)
        status, log = server.end()
        check(status == 0 and "Entering lame duck mode" in log, status, log)


def contents(image):
    check((image.files / "etc/ssl/certs/ca-certificates.crt").read_text().count("\n-----BEGIN CERTIFICATE-----\n") > 100)
    licences = {path.name for path in (image.files / "usr/share/doc").rglob("*")}
    check({"LICENSE", "busybox-static.txt", "GPL-2", "ca-certificates.txt", "tzdata.txt"} <= licences, licences)
    equal(sorted(image.config["ExposedPorts"]), ["4222/tcp", "8222/tcp"])
    [compose] = [block.text for block in pages(build.ROOT)["docs/OPERATING.md"].blocks if block.path == "compose.yaml"]
    check("image: pipit " in compose)
    equal(image.manifest["RepoTags"], ["docker.io/library/pipit:latest"])


def main():
    if os.getpid() != 1:
        if (os.geteuid() != 0 or not all(map(shutil.which, ("buildah", "busybox", "ip")))
                or subprocess.run([*NAMESPACES, "true"], check=False).returncode != 0):
            print("1..0 # SKIP needs root, namespaces, buildah, iproute2 and busybox-static")
            return
        os.execvp(NAMESPACES[0], [*NAMESPACES, sys.executable, *sys.argv])
    own_network.add_addresses()
    os.umask(0o022)
    with tempfile.TemporaryDirectory(prefix="pipit-image-test-") as folder:
        image = Image(Path(folder), Path(sys.argv[1]).resolve())
        tap([(name, partial(case, image)) for name, case in (
            ("it serves the volume of a nats-server, which can go back to it", volume_of_nats_server),
            ("it reads the configuration where the nats images do", configurations),
            ("it serves other machines, but keeps a written host", other_machines),
            ("it runs as any user, with time zones and a health check", any_user),
            ("it runs as the Helm chart runs it", helm_chart),
            ("it has certificates and licences", contents))])


if __name__ == "__main__":
    main()
