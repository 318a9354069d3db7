"""`./dev image`: builds a container image of the static broker for each CPU, with buildah and without a daemon.

The images are in build/image, as files for `docker load` and `podman load`.
"""
import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from server.package.dist import archives, debian_archive, notices, static_broker
from server.package.dist.commands import ROOT, run
from server.package.dist.debian_archive import Package

FOLDER = ROOT / "build/image"
SOURCES = Path(__file__).parent
PLATFORMS = {"x86_64": "linux/amd64", "aarch64": "linux/arm64", "armv7": "linux/arm/v7"}
ELF_MACHINES = {62: "x86_64", 183: "aarch64", 40: "armv7"}
PACKAGES = ("busybox-static", "ca-certificates", "tzdata")
# For health checks and hooks that run without a shell. The shell finds all other commands of BusyBox by itself.
COMMANDS = ("ash", "cat", "cmp", "env", "grep", "kill", "ls", "nc", "ps", "sh", "sleep", "test", "wget")
NOTICE = """The image contains files from these Debian packages. The files in this folder have their copyright
notices and licences. Those of the broker are in ../pipit.

{packages}

On that Debian release, `apt-get source SOURCE=VERSION` fetches the source of a package.
BusyBox is linked with glibc, which is under the LGPL.
"""


def write_system(system: Path, contents: list[Package]) -> None:
    """Writes the files of the image that are not Pipit's. `contents` describes PACKAGES."""
    [packages] = {Path(package.root) for package in contents}
    for name in "bin", "etc/ssl/certs", "root", "tmp", "usr/local/bin", "usr/share/doc/pipit", "var/run":
        (system / name).mkdir(parents=True)
    (system / "tmp").chmod(0o1777)
    (system / "etc/passwd").write_text("root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/sh\n")
    (system / "etc/group").write_text("root:x:0:\nnobody:x:65534:\n")
    # Debian 13 has moved it to /usr.
    shutil.copy(next(path for path in (packages / "bin/busybox", packages / "usr/bin/busybox") if path.exists()),
                system / "bin")
    for command in COMMANDS:
        (system / "bin" / command).symlink_to("busybox")
    shutil.copytree(packages / "usr/share/zoneinfo", system / "usr/share/zoneinfo", symlinks=True,
                    ignore=shutil.ignore_patterns("localtime", "posix", "right"))
    authorities = sorted((packages / "usr/share/ca-certificates/mozilla").glob("*.crt"))
    (system / "etc/ssl/certs/ca-certificates.crt").write_bytes(
        b"".join(path.read_bytes().rstrip() + b"\n" for path in authorities))
    notices.write_licenses(system / "usr/share/doc/system", contents, NOTICE)


def build(cpu: str, broker: Path, contents: list[Package], image: Path) -> None:
    """Writes the file `image`. It includes the licences and the SBOM that `./dev dist` has put beside `broker`."""
    with tempfile.TemporaryDirectory(prefix="pipit-image-") as scratch:
        context = Path(scratch, "context")
        system = context / "system"
        write_system(system, contents)
        (system / "usr/local/bin/nats-server").symlink_to("pipit")
        (system / "nats-server").symlink_to("usr/local/bin/pipit")
        shutil.copyfile(ROOT / "LICENSE", system / "usr/share/doc/pipit/LICENSE")
        if (licenses := broker.with_name("licenses")).is_dir():
            shutil.copytree(licenses, system / "usr/share/doc/pipit/licenses")
        if (sbom := broker.with_name(notices.SBOM)).is_file():
            shutil.copyfile(sbom, system / "usr/share/doc/pipit" / sbom.name)
        for source, name, mode in ((broker, "pipit", 0o755), (SOURCES / "nats-server.conf", "nats-server.conf", 0o644),
                                   (SOURCES / "docker-entrypoint.sh", "docker-entrypoint.sh", 0o755)):
            shutil.copyfile(source, context / name).chmod(mode)
        image.unlink(missing_ok=True)
        # With a storage of its own, so that the user's images stay as they are.
        run("buildah", f"--root={scratch}/storage", f"--runroot={scratch}/run", "--storage-driver=vfs", "build", "--quiet",
            "--isolation=chroot", "--format=docker", f"--platform={PLATFORMS[cpu]}",
            f"--file={SOURCES.parent / 'Containerfile'}", f"--tag=docker-archive:{image}:pipit:latest", context)


def build_from_mirror(cpu: str, broker: Path) -> Path:
    """Builds an image from the current packages, and returns its file."""
    architecture = static_broker.CPUS[cpu].architecture
    packages, image = FOLDER / "packages" / cpu, FOLDER / f"pipit-{cpu}.tar"
    shutil.rmtree(packages, ignore_errors=True)
    build(cpu, broker, debian_archive.unpack(architecture, PACKAGES, packages), image)
    return image


def cpu_of_static_program(path: Path) -> str | None:
    """Returns None unless the file is a statically linked Linux program for a supported CPU."""
    with path.open("rb") as file:
        head = file.read(4096)
    if not head.startswith(b"\x7fELF") or b"/ld-" in head:
        return None
    return ELF_MACHINES.get(int.from_bytes(head[18:20], "little"))


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev image", description=__doc__)
    parser.add_argument("cpus", nargs="*", metavar="CPU", help=f"{', '.join(PLATFORMS)}; default: all")
    parser.add_argument("--broker", type=Path, help="a static broker to use instead of building one; it decides the CPU")
    arguments = parser.parse_args()
    if unknown := set(arguments.cpus) - set(PLATFORMS):
        parser.error(f"unknown CPU: {', '.join(sorted(unknown))}")
    os.umask(0o022)  # any user may run the image
    try:
        if arguments.broker is None:
            images = [build_from_mirror(cpu, archives.pack(cpu, static_broker.build(cpu)) / "pipit")
                      for cpu in arguments.cpus or PLATFORMS]
        elif arguments.broker.is_file() and (cpu := cpu_of_static_program(arguments.broker)):
            images = [build_from_mirror(cpu, arguments.broker)]
        else:
            parser.error(f"{arguments.broker} is not a static broker for Linux; `./dev dist` builds one")
    except subprocess.CalledProcessError as failure:
        return failure.returncode  # the command has said why
    print(*(image.relative_to(ROOT) for image in images), sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
