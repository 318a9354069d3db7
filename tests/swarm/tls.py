"""The client's end of a TLS connection."""

import contextlib
import socket
import ssl
import threading

from tests.admission.certificates import client_tls


class TlsSocket:
    """One thread may read while others write, which an ssl.SSLSocket does not allow. Writers must take turns."""

    def __init__(self, below: socket.socket) -> None:
        self._below = below
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = client_tls("").wrap_bio(self._incoming, self._outgoing, server_hostname="localhost")
        self._lock = threading.Lock()
        while True:
            with contextlib.suppress(ssl.SSLWantReadError):
                self._tls.do_handshake()
                break
            below.sendall(self._outgoing.read())
            if not self._receive():
                raise ConnectionError("closed during the TLS handshake")
        below.sendall(self._outgoing.read())

    def sendall(self, data: bytes) -> None:
        with self._lock:
            self._tls.write(data)
            records = self._outgoing.read()
        self._below.sendall(records)

    def recv(self, size: int) -> bytes:
        while True:
            with self._lock, contextlib.suppress(ssl.SSLWantReadError):
                return self._tls.read(size)
            if not self._receive():
                return b""

    def close(self) -> None:
        self._below.close()

    def _receive(self) -> bool:
        records = self._below.recv(1 << 16)
        with self._lock:
            self._incoming.write(records)
        return bool(records)
