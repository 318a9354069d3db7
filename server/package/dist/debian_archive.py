"""Fetches packages of this machine's Debian release, for any CPU, from the mirrors that its apt uses.

It needs no root, and leaves the machine's own packages and lists alone.
"""
import platform
import re
import shutil
from collections.abc import Iterable
from functools import cache
from pathlib import Path

from server.package.dist.commands import ROOT, output_of, run

FOLDER = ROOT / "build/debian"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"


@cache
def mirrors() -> dict[str, str]:
    """The address of each suite: the release first, then its updates."""
    system = platform.freedesktop_os_release()
    listed = output_of("apt-get", "indextargets", "--no-release-info", "--format", "$(RELEASE) $(REPO_URI)",
                       "Identifier: Packages", "Component: main")
    known = dict(line.split() for line in reversed(listed.splitlines()))
    release = system.get("VERSION_CODENAME", "")
    if system["ID"] != "debian" or release not in known:
        raise SystemExit("This needs Debian, with a mirror of its release in apt's sources.")
    return {suite: known[suite] for suite in (release, f"{release}-updates", f"{release}-security") if suite in known}


@cache
def _apt_get(architecture: str, suite: str = "") -> list[str]:
    """An apt-get with current lists that believes that nothing is installed. "source" is an architecture, too."""
    state = FOLDER / suite / architecture
    suites = {suite: next(iter(mirrors().values()))} if suite else mirrors()
    for name in "lists/partial", "cache/archives/partial", "empty":
        (state / name).mkdir(parents=True, exist_ok=True)
    (state / "status").touch()
    kind = "deb-src" if architecture == "source" else "deb"
    (state / "sources.list").write_text("".join(f"{kind} [signed-by={KEYRING}] {address} {name} main\n"
                                                for name, address in suites.items()))
    settings = {"Dir::State::lists": state / "lists", "Dir::State::status": state / "status",
                "Dir::Cache": state / "cache", "Dir::Cache::pkgcache": "pkgcache.bin",
                "Dir::Etc::sourcelist": state / "sources.list", "Dir::Etc::sourceparts": state / "empty",
                "APT::Install-Recommends": "false", "APT::Sandbox::User": "root", "Acquire::Languages": "none"}
    if kind == "deb":
        settings |= {"APT::Architecture": architecture, "APT::Architectures": architecture}
    (state / "apt.conf").write_text("#clear APT::Architectures;\n#clear APT::Update;\n"
                                    + "".join(f'{key} "{value}";\n' for key, value in settings.items()))
    command = ["apt-get", "-c", str(state / "apt.conf"), "-qq"]
    run(*command, "update")
    return command


def versions(architecture: str, packages: Iterable[str]) -> dict[str, str]:
    """The current version of each of these packages, and of those that they depend on."""
    plan = output_of(*_apt_get(architecture), "--simulate", "install", *packages)
    return dict(sorted(re.findall(r"^Inst (\S+) \((\S+)", plan, re.MULTILINE)))


def unpack(architecture: str, packages: Iterable[str], root: Path) -> None:
    """Unpacks these packages, without those that they depend on. No link points out of `root`."""
    downloads = root / "downloads"
    downloads.mkdir(parents=True, exist_ok=True)
    run(*_apt_get(architecture), "download", *packages, cwd=downloads)
    run("sh", "-ec", 'for package in downloads/*.deb; do dpkg-deb --extract "$package" .; done', cwd=root)
    shutil.rmtree(downloads)
    for link in root.rglob("*"):
        if link.is_symlink() and (target := link.readlink()).is_absolute():
            link.unlink()
            link.symlink_to(root / target.relative_to("/"))


def source(package: str, suite: str = "") -> Path:
    """A folder with the source of a package as its authors released it. It is fetched once. `suite`: of another release."""
    folder = FOLDER / suite / "unpacked" / package
    if not folder.exists():
        downloads = folder.with_name(package + ".downloads")
        shutil.rmtree(downloads, ignore_errors=True)
        (downloads / "source").mkdir(parents=True)
        run(*_apt_get("source", suite), "source", "--only-source", "--tar-only", "--download-only", package, cwd=downloads)
        [archive] = (path for path in downloads.glob("*.orig.tar.*") if path.suffix != ".asc")
        run("tar", "--extract", "--no-same-owner", "--strip-components=1", "--file", archive, cwd=downloads / "source")
        (downloads / "source").rename(folder)
        shutil.rmtree(downloads)
    return folder
