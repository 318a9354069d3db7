#!/usr/bin/env python3
"""Proves that `./dev dist` builds from verified, current and patched packages, and reports the versions that it used.
The Debian mirror is a local folder with one small library, signed with a temporary key.
"""
import hashlib
import json
import shutil
import subprocess
import tempfile
from email.utils import formatdate
from functools import partial
from pathlib import Path
from unittest.mock import patch

from server.package.dist import debian_archive, libraries, notices, sysroot
from server.package.dist.toolchain import Toolchain
from tests.install.commands import run
from tests.support.server_process import Skipped, check, equal, tap

LIBRARY = libraries.Library("tea", "tea", "libtea-dev", "*.c")
MAINTAINER = "Test <test@localhost>"
UPSTREAM = 'const char tea[] = "unpatched";\n'


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


class Mirror:
    def __init__(self, folder):
        self.folder = folder
        self.gpg = ["gpg", "--homedir", folder, "--batch", "--yes"]
        run(*self.gpg, "--passphrase=", "--quick-generate-key", MAINTAINER, "ed25519")
        run(*self.gpg, "--output", folder / "keyring.gpg", "--export")
        self.suites = {}
        self.tools = Toolchain(folder / "toolchain", "linux", "x86_64", ["cc"], ["c++"], ["ar"])

    def publish(self, suite, version):
        """Adds a suite. Debian's patch writes the version into the library, and the binary package is a rebuild."""
        pool = self.folder / suite
        write(pool / "source", {"tea.c": UPSTREAM})
        run("tar", "-czf", "tea_1.0.orig.tar.gz", "source", cwd=pool)
        write(pool / "source/debian", {
            "source/format": "3.0 (quilt)\n", "patches/series": "fix\n",
            "patches/fix": f"--- a/tea.c\n+++ b/tea.c\n@@ -1 +1 @@\n-{UPSTREAM}+{UPSTREAM.replace('unpatched', version)}",
            "control": f"Source: tea\nMaintainer: {MAINTAINER}\n\nPackage: libtea-dev\nArchitecture: any\n",
            "changelog": f"tea ({version}) stable; urgency=low\n\n  * Fix.\n\n -- {MAINTAINER}  {formatdate()}\n"})
        write(pool / "binary", {
            "DEBIAN/control": f"Package: libtea-dev\nVersion: {version}+b1\nSource: tea ({version})\nArchitecture: amd64\n",
            "usr/include/tea.h": "", "usr/lib/libtea.so": "", "usr/share/doc/libtea-dev/copyright": f"notice of {version}"})
        index, lists = pool / "dists" / suite, ("main/binary-amd64/Packages", "main/source/Sources")
        write(index, dict.fromkeys(lists, ""))
        run("sh", "-ec", """dpkg-source --build source; dpkg-deb --nocheck --build binary tea.deb
            dpkg-scanpackages . >"$0"; dpkg-scansources . >"$1" """, *(index / name for name in lists), cwd=pool)
        contents = {name: (index / name).read_bytes() for name in lists}
        write(index, {"Release": f"Suite: {suite}\nDate: {formatdate(usegmt=True)}\nSHA256:\n" + "".join(
            f" {hashlib.sha256(data).hexdigest()} {len(data)} {name}\n" for name, data in contents.items())})
        run(*self.gpg, "--output", index / "InRelease", "--clearsign", index / "Release")
        self.suites[suite] = f"copy:{pool}"

    def build(self):
        """Builds the library as a new run of `./dev dist` does, and returns its file."""
        debian_archive._apt_get.cache_clear()
        with patch.multiple(debian_archive, FOLDER=self.folder / "apt", KEYRING=self.folder / "keyring.gpg",
                            mirrors=lambda: self.suites), patch.object(libraries, "for_system", lambda _: [LIBRARY]):
            libraries.build(self.tools)
        return self.tools.root / "usr/lib/libtea.a"


def with_mirror(case):
    if not all(map(shutil.which, ("apt-get", "dpkg-source", "gpg"))):
        raise Skipped("it needs apt, dpkg-dev and gpg")
    with tempfile.TemporaryDirectory(prefix="pipit-mirror-") as folder:
        try:
            case(Mirror(Path(folder)))
        finally:
            run("gpgconf", "--homedir", folder, "--kill", "gpg-agent")


def updates_reach_the_code_and_the_notices(mirror):
    for suite, version, in_url in ("stable", "1:1.0-1", "1:1.0-1"), ("security", "1:1.0-1+deb13u1", "1:1.0-1%2Bdeb13u1"):
        mirror.publish(suite, version)
        library = mirror.build()
        check(version.encode() + b"\0" in library.read_bytes(), "the library lacks the patch of", version)
        packages, licenses = list(sysroot.packages(mirror.tools).values()), library.with_name("licenses")
        notices.write_licenses(licenses, packages)
        equal((licenses / "libtea-dev.txt").read_text(), f"notice of {version}")
        check(f"libtea-dev {version}+b1 (Debian 13, source tea={version})" in (licenses / "README.txt").read_text())
        notices.write_sbom(library, "1.2.3", packages)
        component, system = json.loads(library.with_name(notices.SBOM).read_text())["components"]
        equal((system["type"], system["name"], system["version"]), ("operating-system", "debian", "13"))
        equal({each["name"]: each["value"] for each in component["properties"]},
              {"aquasecurity:trivy:SrcName": "tea", "aquasecurity:trivy:SrcVersion": version})
        equal(component["version"], f"{version}+b1")
        equal(component["purl"], f"pkg:deb/debian/libtea-dev@{in_url}%2Bb1?arch=amd64&distro=debian-13&upstream=tea%40{in_url}")
    library.write_text("up to date")
    equal(mirror.build().read_text(), "up to date")


def an_unsigned_mirror_is_rejected(mirror):
    mirror.publish("stable", "1.0-1")
    (mirror.folder / "stable/dists/stable/InRelease").unlink()
    try:
        mirror.build()
    except subprocess.CalledProcessError as failure:
        equal(failure.cmd[-1], "update")
    else:
        check(False, "the build succeeded")


def security_updates_are_always_included():
    main, system = "bookworm file:/debian/\n", {"ID": "debian", "VERSION_CODENAME": "bookworm"}
    for listed, expected in (main, "file:/debian-security"), (main + "bookworm-security file:/fixes/\n", "file:/fixes/"):
        with patch.object(debian_archive, "output_of", return_value=listed), \
                patch("platform.freedesktop_os_release", return_value=system):
            equal(debian_archive.mirrors.__wrapped__(),
                  {"trixie": "file:/debian/", "trixie-updates": "file:/debian/", "trixie-security": expected})


tap([("patches and updates reach the code, the notices and the SBOM", partial(with_mirror, updates_reach_the_code_and_the_notices)),
     ("an unsigned mirror is rejected", partial(with_mirror, an_unsigned_mirror_is_rejected)),
     ("security updates are always included", security_updates_are_always_included)])
