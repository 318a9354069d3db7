"""`./dev dist`: packs a static broker for Linux on each CPU and for Windows, with the licences of all that is linked in.
It also packs the source and the browser SDK.

    python3 -m server.package.dist.archives [CPU...] [windows] [source] [sdk]

The archives, their symbol files and their SHA256SUMS are in build/dist.
"""
import hashlib
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

from server.package.dist import debian_archive, libraries, sources, static_broker, windows
from server.package.dist.commands import ROOT, output_of, run
from server.package.dist.toolchain import Toolchain

FOLDER = ROOT / "build/dist"
ARCHIVES = ("*.tar.gz", "*.tgz", "*.zip", "*.debug")
SOURCE_TARGETS = {"source": sources.pack_source, "sdk": sources.pack_sdk}
COMMON_LICENSES = Path("/usr/share/common-licenses")
NOTICE = """Pipit is licensed under Apache-2.0 (../LICENSE). The program also contains code from these packages of Debian
"{release}". The files in this folder have their copyright notices and licences.

{packages}

`apt-get source PACKAGE=VERSION` fetches the source of a package.
You may link the program with your own version of the libraries under the LGPL (libxcrypt, and glibc on Linux):
`./dev dist` in Pipit's source shows the commands.
"""
# Installed on this machine: the C and C++ libraries that are linked into pipit.exe.
MINGW_PACKAGES = ("mingw-w64-x86-64-dev", "g++-mingw-w64-x86-64-posix")


def write_licenses(folder: Path, root: Path, versions: dict[str, str], readme: str = NOTICE) -> None:
    """`versions` has the packages that are shipped. Each is unpacked in `root`, or else installed."""
    folder.mkdir()
    for package in versions:
        notice = Path("usr/share/doc", package, "copyright")
        text = (root / notice if (root / notice).exists() else "/" / notice).read_text()
        (folder / f"{package}.txt").write_text(text)
        # Debian's notices refer to the long licences by their path.
        for name in re.findall(rf"{COMMON_LICENSES}/([\w.-]*\w)", text):
            shutil.copyfile(COMMON_LICENSES / name, folder / name)
    (folder / "README.txt").write_text(readme.format(
        release=next(iter(debian_archive.mirrors())),
        packages="\n".join(f"    {package} {version}" for package, version in versions.items())))


def write_checksums(folder: Path, *patterns: str) -> None:
    """Writes the checksums in the format of `sha256sum --check`."""
    paths = sorted(path for pattern in patterns for path in folder.glob(pattern))
    (folder / "SHA256SUMS").write_text("".join(
        f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in paths))


def new_folder(tools: Toolchain, system: str, program: str) -> Path:
    """Creates a folder with the built broker, its checksum and its licence. The symbol file goes next to the folder."""
    version = json.loads((tools.build / "meson-info/intro-projectinfo.json").read_text())["version"]
    folder = FOLDER / f"pipit-{version}-{system}"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    run("llvm-objcopy", "--only-keep-debug", tools.build / program, f"{folder}.debug")
    run("llvm-strip", tools.build / program, "-o", folder / program)
    write_checksums(folder, program)
    shutil.copy(ROOT / "LICENSE", folder)
    return folder


def pack(cpu: str, tools: Toolchain) -> Path:
    """Packs a broker for Linux. Returns the folder whose content the archive has."""
    folder = new_folder(tools, f"linux-{cpu}", "pipit")
    shutil.copy(ROOT / "docs/pipit.1", folder)
    versions = static_broker.unpacked_versions(tools)
    write_licenses(folder / "licenses", tools.root,
                   {package: versions[package] for package in static_broker.linked_packages()})
    run("tar", "--create", "--gzip", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mode=go=rX",
        "--file", f"{folder.name}.tar.gz", folder.name, cwd=FOLDER)
    write_checksums(FOLDER, *ARCHIVES)
    return folder


def pack_for_windows(tools: Toolchain) -> Path:
    """Like pack(), as a ZIP file."""
    folder = new_folder(tools, "windows-x86_64", "pipit.exe")
    packages = [library.headers for library in libraries.for_system("windows") if library.pkg_config != "doctest"]
    current = debian_archive.versions("amd64", packages)
    versions = {package: current[package] for package in packages} | {
        package: output_of("dpkg-query", "--show", "--showformat=${Version}", package) for package in MINGW_PACKAGES}
    write_licenses(folder / "licenses", tools.root, versions)
    shutil.make_archive(str(folder), "zip", FOLDER, folder.name)
    write_checksums(FOLDER, *ARCHIVES)
    return folder


def build_archive(name: str) -> str:
    if name in SOURCE_TARGETS:
        FOLDER.mkdir(parents=True, exist_ok=True)
        archive = SOURCE_TARGETS[name](FOLDER)
        write_checksums(FOLDER, *ARCHIVES)
        return str(archive.relative_to(ROOT))
    if name == "windows":
        return f"{pack_for_windows(windows.build_broker()).relative_to(ROOT)}.zip"
    return f"{pack(name, static_broker.build(name)).relative_to(ROOT)}.tar.gz"


def main(names: list[str]) -> int:
    known = [*SOURCE_TARGETS, *static_broker.CPUS, "windows"]
    default = [name for name in known if name != "source" or sources.is_checkout()]
    if unknown := set(names) - set(known):
        print(f"Unknown target: {', '.join(sorted(unknown))}. Choose from {', '.join(known)}.", file=sys.stderr)
        return 2
    try:
        archives = [build_archive(name) for name in names or default]
    except subprocess.CalledProcessError as failure:
        return failure.returncode  # the command has said why
    print(*archives, sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
