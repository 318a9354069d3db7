"""A real Mosquitto for one case. It listens on Unix sockets, because it cannot leave a port to the kernel."""

import os
import shutil
import socket
from pathlib import Path

from tests.support.server_process import PATIENCE_S, ServerProcess, Skipped


class Mosquitto(ServerProcess):
    def __init__(self, config: str) -> None:
        program = shutil.which("mosquitto", path=os.environ["PATH"] + ":/usr/sbin")
        if not program:
            raise Skipped("there is no mosquitto")
        # Root would become another user, who may not enter the folder.
        ServerProcess.__init__(self, program, config="user root\n" + config)

    def running(self) -> "Mosquitto":
        self.wait_log(r"mosquitto version \S+ running")
        return self


def unix_socket(path: Path) -> socket.socket:
    """For Device, in place of a port."""
    connection = socket.socket(socket.AF_UNIX)
    connection.settimeout(PATIENCE_S)
    connection.connect(str(path))
    return connection
