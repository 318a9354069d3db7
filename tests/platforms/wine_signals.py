"""Makes pipit.exe look like a broker of Linux, for tests that send it signals or look for its ports file.

    python3 -m tests.platforms.wine_signals PIPIT.EXE [ARGUMENT...]

Signals become the commands of `--signal`. The ports file is renamed after the pid of this process.
"""
import ctypes
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

from tests.platforms import wine

COMMANDS = {signal.SIGTERM: "term", signal.SIGHUP: "reload", signal.SIGUSR1: "reopen", signal.SIGUSR2: "ldm"}
PR_SET_PDEATHSIG = 1


def rename_ports_file(arguments: list[str], pid: int, broker: "subprocess.Popen[bytes]") -> None:
    config = Path(arguments[arguments.index("-c") + 1]).read_text() if "-c" in arguments else ""
    if folder := re.search(r'ports_file_dir: "(.*?)"', config):
        ports = Path(folder[1], f"pipit_{pid}.ports")
        while not ports.exists() and broker.poll() is None:
            time.sleep(0.002)
        ports.rename(ports.with_name(f"pipit_{os.getpid()}.ports"))


def main(exe: str, arguments: list[str]) -> int:
    prctl = ctypes.CDLL(None).prctl
    broker = subprocess.Popen(wine.command(exe, *arguments), stderr=subprocess.PIPE,
                              preexec_fn=lambda: prctl(PR_SET_PDEATHSIG, signal.SIGKILL))  # noqa: PLW1509
    assert broker.stderr
    pid = 0

    def send(number: int, _: object) -> None:
        subprocess.run(wine.command(exe, "--signal", f"{COMMANDS[signal.Signals(number)]}={pid}"),
                       stderr=subprocess.DEVNULL, check=False)

    signal.signal(signal.SIGINT, lambda number, _: broker.send_signal(number))
    for number in COMMANDS:
        signal.signal(number, send)
    for line in broker.stderr:
        if ready := re.match(rb"\[(\d+)\] .*Server is ready", line):
            pid = int(ready[1])
            rename_ports_file(arguments, pid, broker)
        os.write(2, line)
    return broker.wait()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
