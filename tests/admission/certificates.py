"""Certificates for servers and clients, made when they are first needed."""

import base64
import hashlib
import ssl
import subprocess
import tempfile
import threading
from functools import cache
from pathlib import Path

from tests.support.web_server import Authority

FOLDER = tempfile.TemporaryDirectory(prefix="pipit-certificates-")
_LOCK = threading.Lock()


@cache
def _authority() -> Authority:
    return Authority(Path(FOLDER.name))


def files(name: str, subject: str = "") -> Path:
    """The path without .pem and .key. verify_and_map takes the certificate for the user `name`. The first call decides
    about its `subject`.
    """
    base = Path(FOLDER.name) / name
    with _LOCK:
        if not base.with_suffix(".pem").exists():
            _authority().issue(name, f"DNS:{name},DNS:localhost", subject=subject)
    return base


def server_tls(name: str = "server") -> dict[str, object]:
    """A `tls` block."""
    return {"cert_file": f"{files(name)}.pem", "key_file": f"{files(name)}.key", "ca_file": _authority().file}


@cache
def client_tls(name: str) -> ssl.SSLContext:
    """An empty name: the client has no certificate."""
    context = ssl.create_default_context(cafile=str(server_tls()["ca_file"]))
    if name:
        context.load_cert_chain(f"{files(name)}.pem", f"{files(name)}.key")
    return context


@cache
def pin(name: str) -> str:
    """An entry of `pinned_certs`."""
    command = ["openssl", "pkey", "-pubout", "-in", f"{files(name)}.key"]
    lines = subprocess.run(command, check=True, capture_output=True, text=True).stdout.splitlines()
    return hashlib.sha256(base64.b64decode("".join(lines[1:-1]))).hexdigest()
