#!/usr/bin/env python3
"""A web page and its back end, which talk over NATS. Start it, and open the address that it prints:

    python3 docs/examples/services.py [--port 8000] [--broker build/release/pipit]

The page logs in here and is given a signed token, with which the broker lets it in (services.conf). From then
on page and back end talk by messages: the back end answers requests to `menu.USER` and `order.USER`, and tells
USER on `notify.USER` when an order is ready. The broker sees to it that nobody orders as somebody else.

The login stands in for your OpenID provider (Keycloak, Auth0, your own). It needs the command `openssl`.
"""
import argparse
import base64
import json
import os
import secrets
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

HERE = Path(__file__).resolve().parent
FILES = {"/": ("services.html", "text/html"), "/nats.js": ("nats.js", "text/javascript")}
PASSWORDS = {"ann": "coffee", "ben": "coffee"}
TOKEN_LIFE_S = 3600
MENU = {"Flat white": 3.4, "Espresso": 2.2, "Cortado": 2.9, "Hot chocolate": 3.6}
BREWING_S = 1.5


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Login:
    """Signs tokens with a key of its own, and publishes the other half for the broker."""

    def __init__(self, folder: Path, issuer: str) -> None:
        self.issuer, self.key = issuer, folder / "key.pem"
        self.openssl("genrsa", "-out", str(self.key), "2048")
        modulus = self.openssl("rsa", "-in", str(self.key), "-noout", "-modulus").decode().strip()
        public = {"kty": "RSA", "alg": "RS256", "kid": "1", "e": "AQAB",
                  "n": base64url(bytes.fromhex(modulus.partition("=")[2]))}
        (folder / "keys.json").write_text(json.dumps({"keys": [public]}))

    @staticmethod
    def openssl(*arguments: str, data: bytes = b"") -> bytes:
        return subprocess.run(["openssl", *arguments], input=data, capture_output=True, check=True).stdout

    def token(self, user: str) -> str:
        claims = {"iss": self.issuer, "aud": "coffee-bar", "sub": user, "exp": int(time.time()) + TOKEN_LIFE_S}
        head = {"alg": "RS256", "kid": "1"}
        text = ".".join(base64url(json.dumps(part).encode()) for part in (head, claims))
        return f"{text}.{base64url(self.openssl('dgst', '-sha256', '-sign', str(self.key), data=text.encode()))}"


class Backend:
    """The services. A program of yours takes an official client (nats-py, nats.go ...) instead of a socket."""

    def __init__(self, port: int, password: str) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.lines = self.socket.makefile("rb")
        self.sending = threading.Lock()
        self.orders = 0
        login = {"user": "backend", "pass": password, "verbose": False, "name": "coffee bar"}
        self.send(f"CONNECT {json.dumps(login)}\r\nSUB menu.* bar 1\r\nSUB order.* bar 2\r\nPING\r\n".encode())
        while not (line := self.lines.readline()).startswith(b"PONG"):
            if not line or line.startswith(b"-ERR"):
                raise ConnectionError(f"the broker refuses the back end: {line.decode()}")

    def send(self, data: bytes) -> None:
        with self.sending:
            self.socket.sendall(data)

    def publish(self, subject: str, content: object) -> None:
        data = json.dumps(content).encode()
        self.send(b"PUB %s %d\r\n%s\r\n" % (subject.encode(), len(data), data))

    def serve(self) -> None:
        for line in self.lines:
            verb, *words = line.decode().split()
            if verb == "PING":
                self.send(b"PONG\r\n")
            elif verb == "MSG":  # MSG subject sid [reply] size
                text = self.lines.read(int(words[-1]) + 2)[:-2].decode()
                service, _, user = words[0].partition(".")
                # The page's permissions make sure that the name in the subject and the reply subject are its own.
                if len(words) == 4:
                    self.publish(words[2], MENU if service == "menu" else self.order(user, text))

    def order(self, user: str, text: str) -> object:
        if text not in MENU:
            return {"error": "We do not have that."}
        self.orders += 1
        ready = {"order": self.orders, "text": f"Your {text.lower()} is ready."}
        timer = threading.Timer(BREWING_S, self.publish, (f"notify.{user}", ready))
        timer.daemon = True
        timer.start()
        return {"order": self.orders, "drink": text, "price": MENU[text]}


def start_broker(binary: str, folder: Path, page: str,
                 password: str) -> tuple[subprocess.Popen[bytes], dict[str, list[str]]]:
    """The process, and its addresses."""
    process = subprocess.Popen([binary, "-c", str(HERE / "services.conf"), "-l", "broker.log"], cwd=folder,
                               env=os.environ | {"PAGE": json.dumps(page), "BACKEND_PASSWORD": json.dumps(password)})
    while process.poll() is None:
        for file in folder.glob("*.ports"):
            return process, json.loads(file.read_text())
        time.sleep(0.02)
    raise SystemExit((folder / "broker.log").read_text() if (folder / "broker.log").exists() else "no broker")


class Page(BaseHTTPRequestHandler):
    """Serves the page, and lets people log in."""

    server: "PageServer"

    def respond(self, status: int, kind: str, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Type", f"{kind}; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        if self.path not in FILES:
            return self.respond(404, "text/plain", b"no such page\n")
        name, kind = FILES[self.path]
        return self.respond(200, kind, (HERE / name).read_bytes())

    def do_POST(self) -> None:
        given = json.loads(self.rfile.read(min(int(self.headers.get("Content-Length", 0)), 4096)) or "{}")
        user = given.get("user")
        if self.path != "/login" or user not in PASSWORDS or given.get("password") != PASSWORDS[user]:
            return self.respond(403, "text/plain", b"Wrong name or password.")
        answer = {"token": self.server.login.token(user), "server": self.server.broker}
        return self.respond(200, "application/json", json.dumps(answer).encode())

    def log_message(self, *_: object) -> None:
        """Says nothing."""


class PageServer(ThreadingHTTPServer):
    login: Login
    broker: str  # its address for pages


def find_broker() -> str:
    built = HERE.parents[1] / "build/release/pipit"
    return str(built) if built.exists() else shutil.which("pipit") or str(built)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--port", type=int, default=8000, help="of the page; 0 is any free one")
    parser.add_argument("--broker", default=find_broker())
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    with tempfile.TemporaryDirectory() as name, PageServer(("127.0.0.1", options.port), Page) as web:
        page, password = f"http://127.0.0.1:{web.server_port}", secrets.token_hex()
        web.login = Login(Path(name), page)
        process, addresses = start_broker(os.path.abspath(options.broker), Path(name), page, password)
        web.broker = addresses["websocket"][0]
        try:
            backend = Backend(int(addresses["nats"][0].rpartition(":")[2]), password)
            threading.Thread(target=backend.serve, daemon=True).start()
            print(f"{page}/  (log in as ann or ben, password: coffee; Ctrl-C ends it)", flush=True)
            web.serve_forever()
        except KeyboardInterrupt:
            pass
        finally:
            process.terminate()
            process.wait()


if __name__ == "__main__":
    main()
