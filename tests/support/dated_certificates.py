"""Issues certificates with chosen dates. Before OpenSSL 3.4, only `openssl ca` can set a start in the past."""

import subprocess
import tempfile
import time
from pathlib import Path

_CONFIG = """[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
default_md = sha256
policy = names
x509_extensions = extensions
[names]
commonName = supplied
[extensions]
basicConstraints = CA:true
"""


def issue_dated(base: Path, age_days: float, days_left: float, issuer: Path | None = None) -> str:
    """Writes BASE.pem and BASE.key, and returns the certificate. `issuer` is the base of its CA; None: self-signed."""
    def date(days: float) -> str:
        return time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + days * 86400))

    request = ["req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
               "-subj", f"/CN={base.name}", "-keyout", f"{base}.key", "-out", "request"]
    signing = ["ca", "-batch", "-notext", "-config", "config", "-in", "request", "-out", f"{base}.pem",
               "-startdate", date(-age_days), "-enddate", date(days_left), "-keyfile", f"{issuer or base}.key",
               *(["-cert", f"{issuer}.pem"] if issuer else ["-selfsign"])]
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "config").write_text(_CONFIG)
        Path(folder, "index").touch()
        for arguments in request, signing:
            subprocess.run(["openssl", *arguments], cwd=folder, check=True, capture_output=True)
    return Path(f"{base}.pem").read_text()
