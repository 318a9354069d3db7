#!/usr/bin/env python3
"""Three vans on a map, and lines that you can cut. `./dev demo` bundles the page, and starts this program:

    fleet.py PIPIT PAGES [--ports PAGE HUB MONITOR]

Each van has a broker of its own (van.conf), to which its sensors publish. The broker keeps what it has in an outbox, and
passes it to a stream of the hub (hub.conf), which the page reads. Cut the line of a van, and it goes on measuring. When the
line is back, the map shows what was measured meanwhile: once, and in order.
"""
import argparse
import contextlib
import json
import math
import os
import signal
import socket
import subprocess
import tempfile
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

HERE = Path(__file__).resolve().parent
FILES = {"/": ("index.html", "text/html"), "/page.js": ("page.js", "text/javascript")}
VANS = ("ada", "ben", "cleo")
MEASURE_S = 0.25
STREAM = {"name": "telemetry", "subjects": ["telemetry.*", "line.*"], "max_msgs_per_subject": 2000, "allow_direct": True}


class Line:
    """The line between a van and the hub: a port that leads to the hub's, unless it is cut."""

    def __init__(self, target: int) -> None:
        self.target = target
        self.is_cut = False
        self.open: set[socket.socket] = set()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = int(self.listener.getsockname()[1])
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            near, _ = self.listener.accept()
            if self.is_cut:
                near.close()
                continue
            far = socket.create_connection(("127.0.0.1", self.target))
            self.open |= {near, far}
            for source, sink in ((near, far), (far, near)):
                threading.Thread(target=self.move, args=(source, sink), daemon=True).start()

    def move(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)
        self.open -= {source, sink}
        for end in (source, sink):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    def cut(self, is_cut: bool) -> None:
        self.is_cut = is_cut
        for end in list(self.open) if is_cut else ():
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class Client:
    """Publishes to a broker. A program of yours takes an official client (nats-py, nats.go ...) instead of a socket."""

    def __init__(self, address: str) -> None:
        self.socket = socket.create_connection(("127.0.0.1", int(address.rpartition(":")[2])))
        self.lines = self.socket.makefile("rb")
        self.socket.sendall(b'CONNECT {"verbose":false}\r\n')

    def publish(self, subject: str, content: object, reply: str = "") -> None:
        data = json.dumps(content).encode()
        self.socket.sendall(f"PUB {subject} {reply} {len(data)}\r\n".encode() + data + b"\r\n")

    def request(self, subject: str, content: object) -> str:
        self.socket.sendall(b"SUB answer 1\r\n")
        self.publish(subject, content, "answer")
        for line in self.lines:
            if line.startswith(b"MSG"):
                return self.lines.read(int(line.split()[-1])).decode()
        raise ConnectionError("the broker has closed the connection")

    def listen(self) -> None:
        """Answers the broker's questions whether it is there."""
        for line in self.lines:
            if line.startswith(b"PING"):
                self.socket.sendall(b"PONG\r\n")


def place(van: str, angle: float) -> tuple[float, float]:
    """A point of its round on the map."""
    which = VANS.index(van)
    return (round(500 + (380 - 120 * which) * math.cos(angle) + 45 * math.sin(3 * angle), 1),
            round(300 + (225 - 65 * which) * math.sin(angle) + 20 * math.cos(2 * angle + which), 1))


def drive(van: str, client: Client) -> None:
    """The sensors of a van: where it is, and how warm its load."""
    which = VANS.index(van)
    for number in range(10**9):
        x, y = place(van, number / (70 - 15 * which) + 2 * which)
        celsius = round(4 + math.sin(number / 40 + which) + which / 2, 1)
        point = {"number": number, "time": time.time(), "x": x, "y": y, "celsius": celsius}
        try:
            client.publish(f"telemetry.{van}", point)
        except OSError:
            return  # the program ends
        time.sleep(MEASURE_S)


class Brokers(contextlib.ExitStack):
    def __init__(self, binary: str, folder: Path) -> None:
        super().__init__()
        self.binary, self.folder = os.path.abspath(binary), folder

    def start(self, name: str, config: str, **environment: str) -> dict[str, list[str]]:
        """Its addresses."""
        home = self.folder / name
        home.mkdir()
        known = {key: json.dumps(value) for key, value in environment.items()}
        process = subprocess.Popen([self.binary, "-c", str(HERE / config), "-l", "broker.log"], cwd=home,
                                   env=os.environ | known)
        self.callback(process.wait)
        self.callback(process.terminate)
        while process.poll() is None:
            for file in home.glob("*.ports"):
                addresses: dict[str, list[str]] = json.loads(file.read_text())
                return addresses
            time.sleep(0.02)
        log = home / "broker.log"
        raise SystemExit(log.read_text() if log.exists() else "no broker")


class Page(BaseHTTPRequestHandler):
    server: "PageServer"

    def respond(self, status: int, kind: str, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Type", f"{kind}; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        if self.path == "/fleet":
            vans = [{"name": van, "round": [place(van, math.radians(angle)) for angle in range(0, 360, 5)]}
                    for van in VANS]
            fleet = {"server": self.server.hub, "monitor": self.server.monitor, "vans": vans}
            return self.respond(200, "application/json", json.dumps(fleet).encode())
        if self.path not in FILES:
            return self.respond(404, "text/plain", b"no such page\n")
        file, kind = FILES[self.path]
        return self.respond(200, kind, (self.server.pages / file).read_bytes())

    def do_POST(self) -> None:
        """/cut/ada and /mend/ada"""
        what, _, van = self.path[1:].partition("/")
        if what not in ("cut", "mend") or van not in self.server.lines:
            return self.respond(404, "text/plain", b"no such line\n")
        self.server.cut(van, what == "cut")
        return self.respond(200, "text/plain", b"")

    def log_message(self, *_: object) -> None:
        """Says nothing."""


class PageServer(ThreadingHTTPServer):
    hub: str  # its address for pages
    monitor: str
    lines: dict[str, Line]
    pages: Path
    client: Client  # of the hub
    lock = threading.Lock()

    def cut(self, van: str, is_cut: bool) -> None:
        """Pages learn the state of a line from the stream, so all of them agree."""
        with self.lock:
            self.lines[van].cut(is_cut)
            self.client.publish(f"line.{van}", {"cut": is_cut})


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("broker")
    parser.add_argument("pages", type=Path, help="the folder of the bundled page")
    parser.add_argument("--ports", type=int, nargs=3, default=[0, 0, 0], metavar=("PAGE", "HUB", "MONITOR"), help="0: any")
    options = parser.parse_args()
    page_port, hub_port, monitor_port = options.ports
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    with (tempfile.TemporaryDirectory() as name, PageServer(("127.0.0.1", page_port), Page) as web,
          Brokers(options.broker, Path(name)) as brokers):
        page = f"http://127.0.0.1:{web.server_port}"
        hub = brokers.start("hub", "hub.conf", PAGE=page, WEBSOCKET=f"127.0.0.1:{hub_port or -1}",
                            MONITOR=f"127.0.0.1:{monitor_port or -1}")
        web.client = Client(hub["nats"][0])
        told = json.loads(web.client.request("$JS.API.STREAM.CREATE.telemetry", STREAM))
        if "error" in told:
            raise SystemExit(told["error"]["description"])
        web.pages = options.pages
        web.hub, web.monitor = hub["websocket"][0], hub["monitoring"][0] + "/"
        threading.Thread(target=web.client.listen, daemon=True).start()
        web.lines = {van: Line(int(hub["leafnodes"][0].rpartition(":")[2])) for van in VANS}
        for van, line in web.lines.items():
            client = Client(brokers.start(van, "van.conf", VAN=van, HUB=f"nats://127.0.0.1:{line.port}")["nats"][0])
            threading.Thread(target=client.listen, daemon=True).start()
            threading.Thread(target=drive, args=(van, client), daemon=True).start()
        print(f"{page}/  (Ctrl-C ends it)", flush=True)
        with contextlib.suppress(KeyboardInterrupt):
            web.serve_forever()


if __name__ == "__main__":
    main()
