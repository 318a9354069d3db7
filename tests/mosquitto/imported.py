"""Mosquitto's files, Pipit's import of them, and what clients may do on either. Pipit is the first argument of the test."""

import base64
import hashlib
import re
import ssl
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.admission import certificates
from tests.mosquitto.mosquitto import Mosquitto, unix_socket
from tests.mqtt.device import Device
from tests.support.server_process import PATIENCE_S, ServerProcess, check, equal

Client = tuple[Any, ...]  # the arguments of Imported.login()
Rights = set[tuple[Client, str, str]]


def tls_lines() -> str:
    """For a listener whose clients need a certificate."""
    tls = certificates.server_tls()
    return f"certfile {tls['cert_file']}\nkeyfile {tls['key_file']}\ncafile {tls['ca_file']}\nrequire_certificate true\n"


def passwords(*names: str) -> str:
    """Each has the password "x"."""
    salt = b"twelve bytes"
    digest = hashlib.sha512(b"x" + salt).digest()
    return "".join(f"{name}:$6${base64.b64encode(salt).decode()}${base64.b64encode(digest).decode()}\n" for name in names)


class Imported:
    """Imports `conf` and the other files. In them, @ is their folder."""

    def __init__(self, conf: str, encode: Callable[[str], bytes] = str.encode, **files: str) -> None:
        self._folder = tempfile.TemporaryDirectory(prefix="pipit-test-")
        self.folder = Path(self._folder.name)
        self.conf = conf.replace("@", str(self.folder))
        for name, text in {"mosquitto.conf": conf, **files}.items():
            (self.folder / name).parent.mkdir(exist_ok=True)
            (self.folder / name).write_bytes(encode(text.replace("@/", f"{self.folder}/")))
        done = subprocess.run([sys.argv[1], "import", self.folder / "mosquitto.conf"], capture_output=True, text=True,
                              timeout=PATIENCE_S, check=False)  # fmt: skip
        self.status = done.returncode
        self.text, self.log = (each.replace(str(self.folder), "@") for each in (done.stdout, done.stderr))
        self.named = sorted(set(re.findall(r"^@/(\S+:\d+): ", self.log, re.MULTILINE)))
        # The lines below each heading, by its first three words.
        self.sections = {" ".join(lines[0].split()[:3]): lines[1:]
                         for part in self.log.split("\n\n") if (lines := part.splitlines())}  # fmt: skip

    @contextmanager
    def pipit(self) -> Iterator[ServerProcess]:
        """With ports of the kernel's choice."""
        text = re.sub(r'listen: "[^"]*"', 'listen: "127.0.0.1:-1"', self.text).replace('"@/', f'"{self.folder}/')
        with ServerProcess(sys.argv[1], config=text) as server:
            yield server.ready()

    def login(self, socket: str, user: str | None, client_id: str = "", password: str | None = "x",
              certificate: str | None = None, **more: Any) -> Device | None:  # fmt: skip
        """None if it is refused. `certificate`: "" is TLS without one. `more` is for Device."""
        if not (self.folder / socket).exists():
            return None
        line = unix_socket(self.folder / socket)
        try:
            if certificate is not None:
                line = certificates.client_tls(certificate).wrap_socket(line, server_hostname="localhost")
            device = Device(line, client_id, user=user, password=None if user is None else password, expect=None, **more)
            answer = device.read()
        except (ssl.SSLError, ConnectionError):
            answer = None
        if answer and answer[1][1] == 0:
            device.session_present = bool(answer[1][0])
            return device
        line.close()
        return None

    def rights(self, clients: Sequence[Client], topics: Sequence[str]) -> Rights:
        """(client, "login" or "write" or "read", topic) for all that the running server allows. The admin judges."""
        admin = self.login("a", "admin")
        assert admin
        found: Rights = set()
        admin.subscribe("#", "$app/#", qos=1)

        def seen(device: Device) -> set[str]:
            admin.publish("end", qos=1)
            return set(iter(lambda: device.next().topic, "end"))

        for client in clients:
            if not (device := self.login(*client)):
                continue
            found.add((client, "login", ""))
            for topic in topics:
                device.publish(topic, qos=1)
            found |= {(client, "write", topic) for topic in seen(admin)}
            equal(device.subscribe("#", "$app/#", qos=1), [1, 1])
            for topic in topics:
                admin.publish(topic, qos=1)
            seen(admin)
            # The admin has its copies, so those of the device come before the answer to its PINGREQ.
            # Its acknowledgements make room for the next ones.
            while messages := device.waiting():
                found |= {(client, "read", message.topic) for message in messages} - {(client, "read", "end")}
            device.goodbye()
        return found

    def lost_rights(self, clients: Sequence[Client], topics: Sequence[str]) -> Rights:
        with Mosquitto("max_inflight_messages 0\n" + self.conf) as server:
            server.running()
            theirs = self.rights(clients, topics)
            server.process.terminate()
            server.end()
        with self.pipit():
            ours = self.rights(clients, topics)
        check(ours <= theirs, "Pipit allows more:", ours - theirs)
        check({kind for _, kind, _ in ours} == {"login", "read", "write"}, ours)
        return theirs - ours
