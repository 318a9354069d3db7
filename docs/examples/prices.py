#!/usr/bin/env python3
"""500 prices that change 10,000 times a second, live in a browser. Start it, and open the address that it prints:

    python3 docs/examples/prices.py [--port 8000] [--broker build/release/pipit]

Open as many tabs as you like: only those in view read and draw. One that is slow, or on a slow line, shows the newest
prices: the broker drops older ones (`slow_consumer` in prices.conf).
"""
import argparse
import contextlib
import functools
import json
import os
import random
import secrets
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

HERE = Path(__file__).resolve().parent
SHARES = [first + second + third for first in "BDFGKLMNPR" for second in "AEIOU" for third in "DLMNRSTVXZ"]
UPDATES_PER_S = 10_000
TICK_S = 0.01


class Market:
    """Publishes prices. A program of yours takes an official client (nats-py, nats.go ...) instead of a socket."""

    def __init__(self, address: str, password: str) -> None:
        self.socket = socket.create_connection(("127.0.0.1", int(address.rpartition(":")[2])))
        login = {"user": "market", "pass": password, "verbose": False}
        self.socket.sendall(f"CONNECT {json.dumps(login)}\r\n".encode())

    def answer_pings(self) -> None:
        with contextlib.suppress(OSError):
            for line in self.socket.makefile("rb"):
                if line.startswith(b"PING"):
                    self.socket.sendall(b"PONG\r\n")

    def trade(self) -> None:
        """Each message has a price and the number of the update, by which pages know how old it is."""
        prices = {share: random.uniform(20, 400) for share in SHARES}
        start, done = time.monotonic(), 0
        with contextlib.suppress(OSError):  # the program ends
            while True:
                due = int((time.monotonic() - start) * UPDATES_PER_S)
                updates = []
                for number in range(done + 1, due + 1):
                    share = random.choice(SHARES)
                    prices[share] *= 1 + random.gauss(0, 0.0006)
                    text = f"{prices[share]:.2f} {number}"
                    updates.append(f"PUB price.{share} {len(text)}\r\n{text}\r\n")
                self.socket.sendall("".join(updates).encode())
                done = due
                time.sleep(TICK_S)


def start_broker(binary: str, folder: Path, page: str,
                 password: str) -> tuple[subprocess.Popen[bytes], dict[str, list[str]]]:
    """The process, and its addresses."""
    process = subprocess.Popen([binary, "-c", str(HERE / "prices.conf"), "-l", "broker.log"], cwd=folder,
                               env=os.environ | {"PAGE": json.dumps(page), "PASSWORD": json.dumps(password)})
    while process.poll() is None:
        for file in folder.glob("*.ports"):
            return process, json.loads(file.read_text())
        time.sleep(0.02)
    raise SystemExit((folder / "broker.log").read_text() if (folder / "broker.log").exists() else "no broker")


class Page(SimpleHTTPRequestHandler):
    """Serves the files of this folder."""

    def log_message(self, *_: object) -> None:
        """Says nothing."""


def find_broker() -> str:
    built = HERE.parents[1] / "build/release/pipit"
    return str(built) if built.exists() else shutil.which("pipit") or str(built)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--port", type=int, default=8000, help="of the page; 0 is any free one")
    parser.add_argument("--broker", default=find_broker())
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    serve = functools.partial(Page, directory=str(HERE))
    with tempfile.TemporaryDirectory() as name, ThreadingHTTPServer(("127.0.0.1", options.port), serve) as web:
        page, password = f"http://127.0.0.1:{web.server_port}", secrets.token_hex()
        process, addresses = start_broker(os.path.abspath(options.broker), Path(name), page, password)
        try:
            market = Market(addresses["nats"][0], password)
            for work in (market.answer_pings, market.trade):
                threading.Thread(target=work, daemon=True).start()
            print(f"{page}/prices.html?server={addresses['websocket'][0]}  (Ctrl-C ends it)", flush=True)
            web.serve_forever()
        except KeyboardInterrupt:
            pass
        finally:
            process.terminate()
            process.wait()


if __name__ == "__main__":
    main()
