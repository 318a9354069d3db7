"""`./dev dist`: packs a static broker for each CPU, with the licences of all that is linked into it.

    python3 -m server.package.dist.archives [CPU...]

The archives and their SHA256SUMS are in build/dist.
"""
import hashlib
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

from server.package.dist import debian_archive, static_broker
from server.package.dist.commands import ROOT, run
from server.package.dist.toolchain import Toolchain

FOLDER = ROOT / "build/dist"
COMMON_LICENSES = Path("/usr/share/common-licenses")
NOTICE = """Pipit is licensed under Apache-2.0 (../LICENSE). The program also contains code from these packages of Debian
"{release}". The files in this folder have their copyright notices and licences.

{packages}

`apt-get source PACKAGE=VERSION` fetches the source of a package. The licence of glibc and libxcrypt, the LGPL, lets
you link the program with your own version of them: `./dev dist` in Pipit's source shows the commands.
"""


def write_licenses(tools: Toolchain, folder: Path) -> None:
    folder.mkdir()
    packages, versions = static_broker.linked_packages(), static_broker.unpacked_versions(tools)
    for package in packages:
        text = (tools.root / "usr/share/doc" / package / "copyright").read_text()
        (folder / f"{package}.txt").write_text(text)
        # Debian's notices refer to the long licences by their path.
        for name in re.findall(rf"{COMMON_LICENSES}/([\w.-]*\w)", text):
            shutil.copyfile(COMMON_LICENSES / name, folder / name)
    (folder / "README.txt").write_text(NOTICE.format(
        release=next(iter(debian_archive.mirrors())),
        packages="\n".join(f"    {package} {versions[package]}" for package in packages)))


def write_checksums(folder: Path, pattern: str) -> None:
    """In the format of `sha256sum --check`."""
    (folder / "SHA256SUMS").write_text("".join(
        f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in sorted(folder.glob(pattern))))


def pack(cpu: str, tools: Toolchain) -> Path:
    """Packs the broker that `tools` has built. Returns the folder whose content the archive has."""
    version = json.loads((tools.build / "meson-info/intro-projectinfo.json").read_text())["version"]
    folder = FOLDER / f"pipit-{version}-linux-{cpu}"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    run("llvm-strip", tools.build / "pipit", "-o", folder / "pipit")
    for path in "LICENSE", "docs/pipit.1":
        shutil.copy(ROOT / path, folder)
    write_licenses(tools, folder / "licenses")
    write_checksums(folder, "pipit")
    run("tar", "--create", "--gzip", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mode=go=rX",
        "--file", f"{folder.name}.tar.gz", folder.name, cwd=FOLDER)
    write_checksums(FOLDER, "*.tar.gz")
    return folder


def main(cpus: list[str]) -> int:
    if unknown := set(cpus) - static_broker.CPUS.keys():
        print(f"Unknown CPU: {', '.join(sorted(unknown))}. Choose from {', '.join(static_broker.CPUS)}.",
              file=sys.stderr)
        return 2
    try:
        folders = [pack(cpu, static_broker.build(cpu)) for cpu in cpus or static_broker.CPUS]
    except subprocess.CalledProcessError as failure:
        return failure.returncode  # the command has said why
    for folder in folders:
        print(f"{folder.relative_to(ROOT)}.tar.gz")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
