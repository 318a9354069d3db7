"""Keeps the Debian packages in a toolchain's root up to date, and records which ones the toolchain builds with."""
import json
import shutil
from collections.abc import Sequence
from dataclasses import asdict

from server.package.dist import debian_archive
from server.package.dist.debian_archive import Package
from server.package.dist.toolchain import Toolchain

RECORD = "packages.json"


def packages(tools: Toolchain) -> dict[str, Package]:
    """Returns the packages of the last update(), by name."""
    record = tools.root / RECORD
    return {fields["name"]: Package(**fields) for fields in json.loads(record.read_text())} if record.exists() else {}


def update(tools: Toolchain, architecture: str, versions: dict[str, str], installed: Sequence[Package] = ()) -> None:
    """Unpacks the packages in `versions`. `installed` names those that the compiler takes from this machine.

    If any version has changed, this deletes all that the toolchain has built, so that no outdated code remains.
    """
    wanted = versions | {package.name: package.version for package in installed}
    if wanted == {name: package.version for name, package in packages(tools).items()}:
        return
    if tools.folder.exists():
        shutil.rmtree(tools.folder)
    unpacked = debian_archive.unpack(architecture, versions, tools.root)
    (tools.root / RECORD).write_text(json.dumps([asdict(package) for package in (*unpacked, *installed)], indent=1))
