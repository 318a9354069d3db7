"""Packs the release files that need no compiler: the source archive and the browser SDK's npm archive."""
import json
import re
import shutil
import sys
import tempfile
from pathlib import Path

from server.package.dist.commands import ROOT, output_of, run


def version_in(meson_build: str) -> str:
    """Returns Pipit's version, given the text of the top meson.build."""
    return str(re.findall(r"\bversion: '([^']+)'", meson_build)[0])


def is_checkout() -> bool:
    """False in an unpacked source archive, even if it is inside another project's repository."""
    return (ROOT / ".git").exists()


def pack_source(folder: Path) -> Path:
    """Archives the current commit, so that no untracked file is released. Returns the archive, which is in `folder`."""
    if not is_checkout():
        raise SystemExit("The source archive needs a git checkout of Pipit.")
    if output_of("git", "status", "--porcelain"):
        print("Warning: the source archive omits your uncommitted changes. The other archives include them.", file=sys.stderr)
    version = version_in(output_of("git", "show", "HEAD:meson.build"))
    archive = folder / f"pipit-{version}.tar.gz"
    run("git", "-c", "tar.umask=022", "archive", f"--prefix=pipit-{version}/", "--output", archive, "HEAD")
    return archive


def pack_sdk(folder: Path) -> Path:
    """Packs the SDK together with Pipit's licence. Returns the archive, which is in `folder`."""
    with tempfile.TemporaryDirectory(prefix="pipit-sdk-") as package:
        shutil.copytree(ROOT / "server/package/page", package, dirs_exist_ok=True)
        shutil.copy(ROOT / "LICENSE", package)
        [packed] = json.loads(output_of("npm", "pack", "--json", "--offline", "--pack-destination", folder, package))
    return folder / str(packed["filename"])
