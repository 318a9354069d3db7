"""Writes the licence notices and the software bill of materials (SBOM) for the third-party code in a release."""
import hashlib
import json
import re
import shutil
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import quote, urlencode

from server.package.dist.debian_archive import RELEASE, Package

SBOM = "sbom.cdx.json"
COMMON_LICENSES = Path("/usr/share/common-licenses")
# Scanners choose their advisories by this component, and accept only one. The runtime of pipit.exe may come from another
# Debian release, which only its package URLs name.
DISTRIBUTION = {"type": "operating-system", "bom-ref": "os:debian", "name": "debian", "version": RELEASE}
NOTICE = """Pipit is licensed under Apache-2.0 (../LICENSE). The program also contains code from these Debian packages,
including Debian's patches. The files in this folder have their copyright notices and licences.

{packages}

On that Debian release, `apt-get source SOURCE=VERSION` fetches the source of a package.
You may link the program with your own version of the libraries under the LGPL (libxcrypt, and glibc on Linux):
`./dev dist` in Pipit's source shows the commands.
"""


def write_licenses(folder: Path, packages: Sequence[Package], readme: str = NOTICE) -> None:
    """Creates `folder` with each package's own notice, and a README.txt that lists the packages."""
    folder.mkdir()
    for package in packages:
        text = Path(package.root, "usr/share/doc", package.name, "copyright").read_text()
        (folder / f"{package.name}.txt").write_text(text)
        # Debian's notices refer to the long licences by their path.
        for name in re.findall(rf"{COMMON_LICENSES}/([\w.-]*\w)", text):
            shutil.copyfile(COMMON_LICENSES / name, folder / name)
    (folder / "README.txt").write_text(readme.format(packages="\n".join(
        f"    {package.name} {package.version} (Debian {package.release}, source {package.source}={package.source_version})"
        for package in packages)))


def package_url(package: Package) -> str:
    """Scanners such as Grype find Debian's advisories by the qualifiers `distro` and `upstream`."""
    qualifiers = {"arch": package.architecture, "distro": f"debian-{package.release}",
                  "upstream": f"{package.source}@{package.source_version}"}
    return f"pkg:deb/debian/{quote(package.name)}@{quote(package.version, safe=':')}?{urlencode(qualifiers, safe=':')}"


def library_component(package: Package) -> dict[str, object]:
    """Trivy ignores `upstream`, and reads the source package from its own properties."""
    return {"type": "library", "bom-ref": package.name, "supplier": {"name": "Debian"}, "name": package.name,
            "version": package.version, "purl": package_url(package),
            "externalReferences": [{"type": "license", "url": f"licenses/{package.name}.txt"}],
            "properties": [{"name": "aquasecurity:trivy:SrcName", "value": package.source},
                           {"name": "aquasecurity:trivy:SrcVersion", "value": package.source_version}]}


def write_sbom(program: Path, version: str, packages: Sequence[Package]) -> None:
    """Writes a CycloneDX document beside `program`. It has no timestamp, so equal builds produce equal documents."""
    document = {
        "bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
        "metadata": {"component": {
            "type": "application", "bom-ref": "pipit", "name": "pipit", "version": version,
            "licenses": [{"license": {"id": "Apache-2.0"}}],
            "hashes": [{"alg": "SHA-256", "content": hashlib.sha256(program.read_bytes()).hexdigest()}]}},
        "components": [*map(library_component, packages), DISTRIBUTION],
        "dependencies": [{"ref": "pipit", "dependsOn": [package.name for package in packages]}],
    }
    program.with_name(SBOM).write_text(json.dumps(document, indent=1) + "\n")
