"""Web servers on this machine for one test, with https, and the certificates that they show."""

import http.server
import ssl
import subprocess
import threading
from collections.abc import Callable
from pathlib import Path
from types import TracebackType


def _openssl(*arguments: object) -> None:
    subprocess.run(["openssl", *map(str, arguments)], check=True, capture_output=True)


class Authority:
    """Issues certificates, as files in `folder`; NAME.pem and NAME.key each."""

    def __init__(self, folder: Path, name: str = "authority") -> None:
        self.folder, self.base = folder, folder / name
        _openssl("req", "-x509", *self._new_key(self.base), "-out", f"{self.base}.pem", "-days", 2, "-subj", f"/CN={name}",
                 "-addext", "keyUsage=keyCertSign,cRLSign,digitalSignature")
        self.file = f"{self.base}.pem"

    @staticmethod
    def _new_key(base: Path) -> tuple[object, ...]:
        return ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{base}.key")

    def issue(self, name: str, subjects: str = "DNS:localhost,IP:127.0.0.1", days: int = 2, subject: str = "") -> Path:
        """`days` -1: it has expired. `subject`: as "/O=Home/CN=lamp"; by default `name` is the common name."""
        base = self.folder / name
        _openssl("req", "-new", *self._new_key(base), "-out", f"{base}.csr", "-utf8", "-multivalue-rdn",
                 "-subj", subject or f"/CN={name}")
        Path(f"{base}.ext").write_text(f"subjectAltName={subjects}\n")
        _openssl(
            *("x509", "-req", "-in", f"{base}.csr", "-out", f"{base}.pem", "-days", days, "-extfile", f"{base}.ext"),
            *("-CA", self.file, "-CAkey", f"{self.base}.key", "-CAcreateserial"),
        )
        return base


class WebServer(http.server.ThreadingHTTPServer):
    """with WebServer(answer, certificate) as web: ... web.address

    `answer` is called with the handler of each GET, on a thread of its own. With `clients_of`, the file of an authority,
    clients need a certificate of it.
    """

    daemon_threads = True

    def __init__(
        self,
        answer: Callable[[http.server.BaseHTTPRequestHandler], None],
        certificate: Path | None = None,
        clients_of: str | None = None,
    ) -> None:
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                answer(self)

            def log_message(self, format: str, *args: object) -> None:
                pass

        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server_port}"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(f"{certificate}.pem", f"{certificate}.key")
            if clients_of:
                context.verify_mode = ssl.CERT_REQUIRED
                context.load_verify_locations(clients_of)
            # The handshake is the handler's: a client that fails there holds nobody up.
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, kwargs={"poll_interval": 0.05}, daemon=True).start()

    def handle_error(self, request: object, client_address: object) -> None:
        """Clients here break off on purpose."""

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.shutdown()
        self.server_close()


def send(handler: http.server.BaseHTTPRequestHandler, body: bytes, status: int = 200, **fields: str) -> None:
    handler.send_response(status)
    for name, value in (fields or {"Content-Length": str(len(body))}).items():
        handler.send_header(name, value)
    handler.end_headers()
    handler.wfile.write(body)
