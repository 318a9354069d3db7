#!/usr/bin/env python3
"""Proves that the monitoring port stands what may come in on it: slow, huge, broken and pipelined
requests, and more connections than it keeps; and that it goes on answering meanwhile.

    monitor_http_test.py PIPIT
"""
import json
import re
import resource
import signal
import socket
import sys
import threading
import time
from pathlib import Path
from urllib.parse import urljoin

from tests.support.server_process import Client, PATIENCE_S, ServerProcess, Skipped, check, tap

PIPIT = str(Path(sys.argv[1]).resolve())


def dial(server):
    return socket.create_connection(("127.0.0.1", server.monitor_port()), timeout=PATIENCE_S)


def rest(connection):
    """All that comes until the server closes."""
    text = b""
    try:
        while piece := connection.recv(65536):
            text += piece
    except ConnectionResetError:
        pass
    connection.close()
    return text.decode()


def ask(server, request):
    connection = dial(server)
    connection.sendall(request if isinstance(request, bytes) else request.encode())
    return rest(connection)


def status(answer):
    return answer.split("\r\n")[0]


def alive(server):
    check(server.json("/healthz") == {"status": "ok"})


def a_plain_request(server):
    head, _, body = ask(server, "GET /varz HTTP/1.1\r\nHost: x\r\n\r\n").partition("\r\n\r\n")
    check(status(head) == "HTTP/1.1 200 OK", head)
    check(f"\r\nContent-Length: {len(body.encode())}" in head, head)
    check("\r\nConnection: close" in head, head)
    check(json.loads(body)["version"] == "2.15.4")


def a_head_in_pieces(server):
    for more in (b"", b"Cookie: " + b"x" * 5000 + b"\r\n"):  # the second outgrows the first buffer
        connection = dial(server)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for byte in b"GET /healthz HTTP/1.1\r\nHost: x\r\n" + more + b"\r\n":
            connection.sendall(bytes([byte]))
        check(rest(connection).endswith('{"status":"ok"}'))


def heads_that_are_too_large(server):
    for request in ("GET /" + "x" * 70_000 + " HTTP/1.1\r\n\r\n",
                    "GET / HTTP/1.1\r\nX: " + "x" * 70_000 + "\r\n\r\n",
                    "GET / HTTP/1.1\r\n" + "X: y\r\n" * 2000 + "\r\n", "x" * 100_000):
        answer = status(ask(server, request))
        check(answer in ("HTTP/1.1 431 Request Header Fields Too Large", "HTTP/1.1 400 Bad Request", ""),
              answer, request[:40])
    alive(server)


def what_is_no_request(server):
    for request in ("\r\n\r\n", "GET\r\n\r\n", "GET /\r\n\r\n", "GET / HTTP/9.9\r\n\r\n",
                    "GET / HTTP/1.1\r\nno colon\r\n\r\n", "GET / HTTP/1.1\r\nA: b\r\n c\r\n\r\n",
                    b"\x16\x03\x01\x00\xa5\x01\x00\x00\xa1\r\n\r\n", b"\x00" * 20 + b"\r\n\r\n",
                    "INFO {}\r\n\r\n"):
        answer = status(ask(server, request))
        check(answer == "HTTP/1.1 400 Bad Request", answer, request)
    alive(server)


def pipelined_requests(server):
    answer = ask(server, "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n" * 50)
    # The first is answered, and that the connection closes is said.
    check(answer.count("HTTP/1.1 200 OK") == 1 and "Connection: close" in answer, answer)


def requests_that_nats_server_accepts(server):
    start, large = "GET /healthz HTTP/1.1\r\nHost: x\r\n", "x" * 200_000
    for request in ("GET /healthz HTTP/1.0\n\n", "GET /healthz HTTP/1.1\nHost: x\r\n\n",
                    "GET /subsz?subs=1&test=vögel HTTP/1.1\r\nHost: x\r\n\r\n",
                    start + "Content-Length: 2\r\n\r\n{}", start + f"Content-Length: {len(large)}\r\n\r\n{large}",
                    start + f"Transfer-Encoding: chunked\r\n\r\n{len(large):x}\r\n{large}\r\n0\r\n\r\n",
                    start + "Content-Length: 2\r\nExpect: 100-continue\r\n\r\n"):
        answer = ask(server, request)
        check(status(answer) == "HTTP/1.1 200 OK" and answer.rstrip().endswith("}"), request[:80], answer)
    check(status(ask(server, start + "Transfer-Encoding: chunked\r\n\r\nno size")) == "HTTP/1.1 400 Bad Request")


def a_head_only(server):
    head, _, body = ask(server, "HEAD /varz HTTP/1.1\r\nHost: x\r\n\r\n").partition("\r\n\r\n")
    check(status(head) == "HTTP/1.1 200 OK" and body == "", head, body)


def what_is_not_supported(server):
    for path in ("/ipqueuesz", "/stacksz", "/debug/vars", "/expvarz", "/profilez"):
        code, _, body = server.get(path)
        check(code == 501 and f"{path} is not supported" in body, path, code, body)


def paths_that_need_cleaning(server):
    for path, clean in (("//varz", "/varz"), ("/./varz", "/varz"), ("/a/../varz?x=1", "/varz?x=1"),
                        ("//evil.example/../..//", "/")):
        answer = ask(server, f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n")
        check(status(answer) == "HTTP/1.1 307 Temporary Redirect", path, answer)
        check(f"\r\nLocation: {clean}\r\n" in answer, path, answer)


def a_long_head(server):
    cookies = "Cookie: session=" + "0" * 30_000
    answer = ask(server, f"GET /healthz HTTP/1.1\r\nHost: x\r\n{cookies}\r\n\r\n")
    check(status(answer) == "HTTP/1.1 200 OK", answer)


def who_hangs_up(server):
    for sent in ("", "GET /va", "GET /connz?subs=detail&state=any HTTP/1.1\r\nHost: x\r\n\r\n"):
        for _ in range(20):
            connection = dial(server)
            connection.sendall(sent.encode())
            connection.close()
    alive(server)


def more_connections_than_it_keeps(server):
    idle = [dial(server) for _ in range(300)]
    alive(server)
    check(rest(idle[0]) == "")
    last = idle[-1]
    last.sendall(b"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n")
    check(rest(last).endswith('{"status":"ok"}'))
    for connection in idle:
        connection.close()
    check(Client(server.port()).flush() is not None)


def a_long_answer_to_who_does_not_read(server):
    clients = [Client(server.port(), name=f"{i:0200}") for i in range(300)]
    for client in clients:
        client.flush()
    slow = dial(server)
    slow.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    slow.sendall(b"GET /connz HTTP/1.1\r\nHost: x\r\n\r\n")
    alive(server)
    body = rest(slow).partition("\r\n\r\n")[2]
    check(sum(len(one.get("name", "")) == 200 for one in json.loads(body)["connections"]) == 300)
    for client in clients:
        client.close()


def a_thousand_scrapers():
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if most < 1500 or int(Path("/proc/sys/net/core/somaxconn").read_text()) < 1024:
        raise Skipped("the system allows too few connections")
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    config = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/js" }\n'
    with ServerProcess(PIPIT, config=config).ready() as server:
        paths = ["/healthz" if i % 100 == 50 else "/metrics" for i in range(1010)]
        server.send(signal.SIGSTOP)  # so that all are there at once
        scrapers = [dial(server) for _ in paths]
        for connection, path in zip(scrapers, paths, strict=True):
            connection.sendall(f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
        server.send(signal.SIGCONT)
        texts = set()
        for connection, path in zip(scrapers, paths, strict=True):
            head, _, body = rest(connection).partition("\r\n\r\n")
            check(status(head) == "HTTP/1.1 200 OK", path, head)
            check(body.endswith("# EOF\n" if path == "/metrics" else '"ok"}'), path, body[-100:])
            texts.add(body)
        # Each text counts the requests so far: the last one was made when all had come, and many were shared.
        check(any(re.search(r"http_req_stats_metrics\S* 1000\n", text) for text in texts))
        check(len(texts) < 500, len(texts))


def more_who_do_not_read_than_it_keeps():
    with ServerProcess(PIPIT, config='listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\n').ready() as server:
        client = Client(server.port())
        client.send("\r\n".join(f"SUB {'a' * 1000}.{i} {i}" for i in range(200)))
        client.flush()
        stuck = [socket.socket() for _ in range(260)]
        for connection in stuck:
            # With small segments the kernel takes only some kilobytes of an answer.
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
            connection.connect(("127.0.0.1", server.monitor_port()))
            connection.sendall(b"GET /subsz?subs=1 HTTP/1.1\r\nHost: x\r\n\r\n")
        alive(server)
        # The probe got the place of one of them. The others are still served.
        stuck[-1].settimeout(PATIENCE_S)
        check(len(json.loads(rest(stuck[-1]).partition("\r\n\r\n")[2])["subscriptions_list"]) >= 200)
        for connection in [client, *stuck]:
            connection.close()


def scrapes_during_reloads():
    """An account that loses JetStream drops the questions that wait for it."""
    def config(on):
        accounts = "".join(f"B{i} {{ {'jetstream: enabled' if on else ''} }}\n" for i in range(8))
        return ('listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/js" }\n'
                f"accounts {{ A {{ jetstream: enabled }}\n{accounts} }}\n")

    with ServerProcess(PIPIT, config=config(True)).ready() as server:
        for number in range(1, 13):
            server.config.write_text(config(number % 2 == 0).replace("@DIR@", str(server.folder)))
            server.send(signal.SIGHUP)
            for _ in range(5):
                scrapers = [dial(server) for _ in range(4)]
                for i, connection in enumerate(scrapers):
                    connection.sendall(f"GET /jsz?consumers=1&limit={20 + i} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
                for connection in scrapers:
                    check(status(rest(connection)) == "HTTP/1.1 200 OK")
            server.wait_log("Reloaded server configuration", number)


class SlowReader:
    """Reads a large answer steadily, for longer than the server waits for a request."""

    def __init__(self, server):
        self.client = Client(server.port())
        self.client.send("\r\n".join(f"SUB {'a' * 200}.{i} {i}" for i in range(30_000)))
        self.client.flush()
        self.connection = dial(server)
        self.connection.sendall(b"GET /subsz?subs=1&limit=100000 HTTP/1.1\r\nHost: x\r\n\r\n")
        self.heard = bytearray()
        self.thread = threading.Thread(target=self.read)
        self.thread.start()

    def read(self):
        end = time.monotonic() + 11
        while (piece := self.connection.recv(65536)):
            self.heard += piece
            if time.monotonic() < end:
                time.sleep(0.1)

    def has_all(self):
        self.thread.join(PATIENCE_S)
        self.connection.close()
        self.client.close()
        head, _, body = self.heard.partition(b"\r\n\r\n")
        check(f"Content-Length: {len(body)}\r\n".encode() in head + b"\r\n", head, len(body))
        check(len(json.loads(body)["subscriptions_list"]) >= 30_000)


def links_below_a_base_path():
    for base in ("/nats", "nats/"):
        with ServerProcess(PIPIT, config='listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\n'
                                         f'http_base_path: "{base}"\n').ready() as server:
            links = re.findall(r'<a href="([^"]*)"', server.get("/nats")[2])
            check("/nats/varz" in links, links)
            for link in links:
                code, _, body = server.get(urljoin("/nats", link))
                check(code == 200, link, code, body)


CASES = [
    ("a plain request is answered and the connection closed", a_plain_request),
    ("a head may come byte by byte", a_head_in_pieces),
    ("a head that is too large is refused", heads_that_are_too_large),
    ("what is no request is refused", what_is_no_request),
    ("of pipelined requests the first is answered", pipelined_requests),
    ("bare LF, UTF-8 and a body are accepted", requests_that_nats_server_accepts),
    ("HEAD gets no body", a_head_only),
    ("endpoints that are not supported say so", what_is_not_supported),
    ("paths with more slashes or dots than needed lead to the endpoint", paths_that_need_cleaning),
    ("a head of 60 KB is read", a_long_head),
    ("who hangs up early harms nobody", who_hangs_up),
    ("a reader may be slow", a_long_answer_to_who_does_not_read),
]


def main():
    config = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\n'
    with ServerProcess(PIPIT, config=config).ready() as server:
        slow = []
        reader = SlowReader(server)

        def start_slowly():
            for start in ("", "GET / HTT"):
                slow.append(dial(server))
                slow[-1].sendall(start.encode())

        def cut_off():
            for connection in slow:
                check(rest(connection) == "")
            code, log = server.stop()
            check(code == 0, code, log)

        tap([("a fresh request is answered however many wait",
              lambda: more_connections_than_it_keeps(server)),
             ("heads that do not come", start_slowly)]
            + [(name, lambda case=case: case(server)) for name, case in CASES]
            + [("the page's links work with http_base_path", links_below_a_base_path),
               ("1,000 scrapers at once all get their answer, and so do probes among them", a_thousand_scrapers),
               ("readers that are stuck make room for a probe", more_who_do_not_read_than_it_keeps),
               ("scrapes are answered while reloads take JetStream from accounts", scrapes_during_reloads),
               ("who reads a large answer steadily gets all of it", reader.has_all),
               ("are cut off in the end", cut_off)])


if __name__ == "__main__":
    main()
