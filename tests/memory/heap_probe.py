"""Measures the bytes that a server has allocated and not freed, with the library heap_probe.c. It needs glibc."""

import os
import socket
import struct
from typing import Any

from tests.support.server_process import PATIENCE_S, build_folder, check

LIBRARY = "tests/memory/heap_probe.so"
SIZE = struct.Struct("N")


class HeapProbe:
    """Pass `**popen` to one ServerProcess. The probe keeps working when that server is launched again."""

    def __init__(self, binary: str) -> None:
        library = build_folder(binary) / LIBRARY
        check(library.exists(), library, "is not built")
        self._socket, self._server_socket = socket.socketpair()
        self._socket.settimeout(PATIENCE_S)
        descriptor = self._server_socket.fileno()
        env = {"LD_PRELOAD": f"{library} {os.environ.get('LD_PRELOAD', '')}", "HEAP_PROBE": str(descriptor)}
        self.popen: dict[str, Any] = {"env": os.environ | env, "pass_fds": [descriptor]}

    def allocated_bytes(self) -> int:
        return self.leak(0)

    def leak(self, size: int) -> int:
        """Makes the server leak at least `size` bytes. Returns the allocated bytes after that."""
        self._socket.sendall(SIZE.pack(size))
        return int(SIZE.unpack(self._socket.recv(SIZE.size))[0])

    def close(self) -> None:
        self._socket.close()
        self._server_socket.close()
