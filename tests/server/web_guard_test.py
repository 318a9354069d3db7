#!/usr/bin/env python3
"""Proves that one address or one user cannot take from the others what limits leave them, that only
trusted proxies say who is behind them, and that the PROXY protocol is understood as by the genuine
nats-server.

    web_guard_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""
import ipaddress
import re
import signal
import socket
import struct
import sys
from pathlib import Path

from tests.support.server_process import (
    PATIENCE_S,
    Client,
    ServerProcess,
    beside_genuine,
    check,
    equal,
    tap,
    wait_until,
)
from tests.websocket.wire import BINARY, frame

PIPIT = str(Path(sys.argv[1]).resolve())
SERVERS = beside_genuine(PIPIT, minor=14)

HEAD = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1"\n'
CROWDED = "-ERR 'maximum connections from this address exceeded'"
SIGNATURE = b"\r\n\r\n\0\r\nQUIT\n"


def text_header(source, family="TCP4", target="127.0.0.1"):
    return f"PROXY {family} {source} {target} 4711 4222\r\n".encode()


def binary_header(source, more=b"", command=0x21):
    address = ipaddress.ip_address(source)
    hosts = address.packed + type(address)(1).packed
    family = 0x11 if address.version == 4 else 0x21
    body = hosts + struct.pack("!HH", 4711, 4222) + more
    return SIGNATURE + struct.pack("!BBH", command, family, len(body)) + body


class From(Client):
    """A client at an address of this machine; what a proxy says goes before it."""

    def __init__(self, port, source="127.0.0.1", header=b"", **connect):
        self.source, self.header = source, header
        super().__init__(port, **connect)

    def line(self):
        if self.header:
            header, self.header = self.header, b""
            self.socket.sendall(header)
        return super().line()


def dial(port, source="127.0.0.1", header=b"", **connect):
    """As From, but bound to `source`."""
    original = socket.create_connection

    def bound(address, timeout=None):
        return original(address, timeout=timeout, source_address=(source, 0))
    socket.create_connection = bound
    try:
        return From(port, source, header, **connect)
    finally:
        socket.create_connection = original


def lines_to_end(client):
    lines = []
    while (line := client.line()) is not None:
        lines.append(line)
    return lines


def upgrade(port, source="127.0.0.1", **headers):
    """Asks for a WebSocket: the socket, and what the server says until INFO or its refusal is there."""
    fields = {"Host": "x", "Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13",
              "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ=="} | headers
    end = socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S, source_address=(source, 0))
    end.sendall(b"GET / HTTP/1.1\r\n" + b"".join(f"{name}: {value}\r\n".encode() for name, value in fields.items())
                + b"\r\n")
    heard = b""
    while not re.search(rb"INFO {.*}", heard) and (more := end.recv(65536)):
        heard += more
    return end, heard


def say(page, text):
    page.sendall(frame(BINARY, text.encode()))


def await_text(page, pattern):
    heard = b""
    while not re.search(pattern, heard):
        more = page.recv(65536)
        check(more, f"closed after {heard}")
        heard += more
    return heard


def is_in(client):
    return client.flush() == []


def test_a_proxy_that_nobody_declared():
    """All of its clients count as one address, so the log says how to declare it."""
    forwarded = {"X-Forwarded-For": "192.0.2.7"}
    hint = r" exceeded\. Its requests have X-Forwarded-For: if it is a proxy, add it to trusted_proxies\n"
    config = HEAD + """max_connections_per_address: 1
        websocket { listen: "127.0.0.1:-1", no_tls: true }"""
    with ServerProcess(PIPIT, config=config) as server:
        port = server.ready().port("websocket clients")
        kept = upgrade(port, **forwarded)
        check(b"INFO" in kept[1], kept[1])
        check(b"INFO" not in upgrade(port, **forwarded)[1])
        server.wait_log("maximum connections from this address" + hint)
    with ServerProcess(PIPIT, config=config) as server:
        port = server.ready().port("websocket clients")
        kept = upgrade(port)
        check(b"INFO" not in upgrade(port)[1])
        server.wait_log("maximum connections from this address exceeded\n")


def test_connections_per_address():
    config = HEAD + """max_connections_per_address: 2, proxy_protocol: true, trusted_proxies: ["127.0.0.2"]
        websocket { listen: "127.0.0.1:-1", no_tls: true }"""
    with ServerProcess(PIPIT, config=config) as server:
        port = server.ready().port()
        one, two = [dial(port, protocol=0) for _ in range(2)]
        check(is_in(one) and is_in(two))
        equal(lines_to_end(dial(port)), [CROWDED])
        server.wait_log(r"127\.0\.0\.1:\d+ - cid:\d+ - maximum connections from this address exceeded")
        check(is_in(dial(port, "127.0.0.3", protocol=0)), "another address has a limit of its own")
        one.close()

        def there_is_room():
            client = dial(port)
            client.send("PING")
            return client.line() == "PONG"
        wait_until(there_is_room)

        # Behind a proxy it is the client that counts, IPv6 by its /64; the proxy itself has no limit.
        for headers in ([text_header("192.0.2.7"), binary_header("192.0.2.7"), text_header("192.0.2.7")],
                        [binary_header("2001:db8::1", b"x" * 999), text_header("2001:db8::2:1", "TCP6", "::1"),
                         binary_header("2001:db8::3")]):
            kept = [dial(port, "127.0.0.2", header, protocol=0) for header in headers[:2]]
            check(all(is_in(client) for client in kept))
            equal(lines_to_end(dial(port, "127.0.0.2", headers[2])), [CROWDED])
        kept += [dial(port, "127.0.0.2", protocol=0) for _ in range(4)]
        check(all(is_in(client) for client in kept))
        # An address that is no trusted proxy speaks for nobody.
        check("Unknown Protocol" in lines_to_end(dial(port, "127.0.0.4", text_header("192.0.2.8")))[-1])

        def page(forwarded):
            return upgrade(server.port("websocket clients"), "127.0.0.2", **{"X-Forwarded-For": forwarded})
        # The client may have made up everything left of the last address that is no proxy.
        pages = [page("10.1.1.1, 192.0.2.9"), page("10.2.2.2, 192.0.2.9,127.0.0.2"), page("192.0.2.10")]
        check(all(b"INFO" in told for _, told in pages))
        # A page is refused before it is one: official clients wait 20 s after an -ERR that they do not know.
        check(page("10.3.3.3, 192.0.2.9")[1].startswith(b"HTTP/1.1 429 Too Many Requests\r\n"))
        pages[0][0].close()
        wait_until(lambda: b"INFO" in page("192.0.2.9")[1])
        met = server.json("/varz")["limits_met"]
        check(met["connections_per_address"] >= 4, met)
        equal({client["ip"] for client in server.json("/connz")["connections"] if ":" in client["ip"]},
              {"2001:db8::1", "2001:db8::2:1"})


def test_publishers_are_held_back():
    with ServerProcess(PIPIT, config=HEAD) as server:
        port = server.ready().port()
        reader, writer = [dial(port, protocol=0, user="ann") for _ in range(2)]
        reader.send("SUB a 1")
        reader.flush()
        server.config.write_text(HEAD + "max_msgs_per_second: 50, max_bytes_per_second: 10K")
        server.send(signal.SIGHUP)
        server.wait_log("Reloaded")
        writer.flush()
        writer.flush()  # from behind the reload for certain
        writer.send("".join(f"PUB a 2\r\n{n}\r\n" for n in range(10, 70)) + "PING")
        equal([reader.line() for _ in range(120)][1::2], [str(n) for n in range(10, 70)])
        writer.expect("PONG")
        check(server.json("/varz")["limits_met"]["publish_rate"] > 0)
        server.wait_log("throttled")


def test_limits_of_the_page_alone():
    """The README's limit for pages, and a back end that answers all of them."""
    users = """authorization { users: [ { user: backend, password: x },
        { user: page, password: x, %s },
        { user: free, password: x, max_msgs_per_second: 0, max_bytes_per_second: 0 } ] }
        websocket { listen: "127.0.0.1:-1", no_tls: true, no_auth_user: page, %s }"""
    for of_page, of_websocket in (("max_msgs_per_second: 50", ""), ("", "max_msgs_per_second: 50"),
                                  ("", "max_bytes_per_second: 50")):
        with ServerProcess(PIPIT, config=HEAD + users % (of_page, of_websocket)) as server:
            port = server.ready().port()

            def held_back():
                return server.json("/varz")["limits_met"]["publish_rate"]

            page, _ = upgrade(server.port("websocket clients"))
            say(page, 'CONNECT {"verbose":false}\r\nSUB answer 1\r\nPING\r\n')
            await_text(page, rb"PONG")
            backend = dial(port, protocol=0, user="backend", **{"pass": "x"})
            backend.send("PUB answer 1\r\n.\r\n" * 500 + "PUB answer 4\r\nlast\r\nPING")
            backend.expect("PONG")
            await_text(page, rb"last")
            equal(held_back(), 0)
            free, _ = upgrade(server.port("websocket clients"))
            say(free, 'CONNECT {"verbose":false,"user":"free","pass":"x"}\r\n' + "PUB a 0\r\n\r\n" * 500 + "PING\r\n")
            await_text(free, rb"PONG")
            equal(held_back(), 0)
            say(page, "PUB question 1\r\n?\r\n" * 60 + "PING\r\n")
            wait_until(lambda: held_back() > 0)


def test_a_page_that_guesses_is_refused_as_http():
    config = HEAD + """max_failed_logins_per_minute: 2, trusted_proxies: ["127.0.0.2"]
        authorization { user: ann, password: x }
        websocket { listen: "127.0.0.1:-1", no_tls: true }"""
    with ServerProcess(PIPIT, config=config) as server:
        port = server.ready().port("websocket clients")
        for _ in range(2):
            page, heard = upgrade(port)
            check(b"INFO" in heard)
            say(page, 'CONNECT {"user":"ann","pass":"wrong"}\r\n')
            await_text(page, rb"-ERR 'Authorization Violation'")
        check(upgrade(port)[1].startswith(b"HTTP/1.1 429 "))
        server.wait_log("too many failed logins from this address")
        check(b"INFO" in upgrade(port, "127.0.0.2", **{"X-Forwarded-For": "192.0.2.1"})[1])


def test_same_origin_behind_a_proxy():
    config = HEAD + """trusted_proxies: ["127.0.0.2"], monitor_hosts: example.org
        websocket { listen: "127.0.0.1:-1", no_tls: true, same_origin: true }"""
    with ServerProcess(PIPIT, config=config) as server:
        port = server.ready().port("websocket clients")

        def answer(source, origin, **more):
            told = upgrade(port, source, Host="example.org", Origin=origin, **more)[1]
            return int(told.split()[1])
        here, proxy = "127.0.0.1", "127.0.0.2"
        https = {"X-Forwarded-Proto": "https"}
        equal([answer(proxy, "https://example.org"), answer(proxy, "https://example.org", **https),
               answer(proxy, "http://example.org"), answer(here, "http://example.org")], [101] * 4)
        equal([answer(proxy, "https://evil.example"), answer(proxy, "http://example.org", **https),
               answer(here, "https://example.org", **https)], [403] * 3)
        server.wait_log(r"origin not allowed: not same origin: 'https://evil\.example'")


def proxied(binary):
    """What each server makes of headers, and as whom it knows the client."""
    told = []
    with ServerProcess(binary, config=HEAD + "proxy_protocol: true") as server:
        port = server.ready().port()
        server.wait_log("PROXY protocol enabled for client connections")
        if binary == PIPIT:
            server.wait_log("Without trusted_proxies any client can claim any address")
        for header in (text_header("192.0.2.1"), binary_header("2001:db8::5"), binary_header("192.0.2.3", b"\x04\0\0"),
                       text_header("::ffff:192.0.2.4", "TCP6", "::1"), b"PROXY UNKNOWN\r\n", b"PROXY UNKNOWN a b c\r\n",
                       binary_header("192.0.2.5", command=0x20), b""):
            client = dial(port, header=header, protocol=0, name="here")
            told.append(("client_ip" in client.info, client.flush(),
                         [c["ip"] for c in server.json("/connz")["connections"] if c.get("name") == "here"]))
            client.close()
            wait_until(lambda: not server.json("/connz")["connections"])
        for header in (b"PROXY TCP4 192.0.2.1\r\n", text_header("192.0.2.1", "TCP6"), text_header("x"),
                       text_header("2001:db8::5"), b"PROXY " + b"x" * 120, binary_header("192.0.2.5", command=0x11),
                       binary_header("192.0.2.5", command=0x22), SIGNATURE + b"\x21\x11\0\x04abcd"):
            told.append(lines_to_end(dial(port, header=header)))
    return told


def test_proxy_protocol():
    told = [proxied(binary) for binary in SERVERS]
    for other in told[1:]:
        equal(told[0], other)
    equal([ips for _, _, ips in told[0][:4]], [["192.0.2.1"], ["2001:db8::5"], ["192.0.2.3"], ["192.0.2.4"]])


def test_proxy_headers_without_an_ip_address():
    def header(family_and_protocol, body):
        return SIGNATURE + struct.pack("!BBH", 0x21, family_and_protocol, len(body)) + body

    ipv4, paths = binary_header("192.0.2.1")[16:], b"/run/a".ljust(108, b"\0") * 2
    with ServerProcess(PIPIT, config=HEAD + "proxy_protocol: true") as server:
        port = server.ready().port()
        for kind, body, address in ((0x00, b"", "127.0.0.2"), (0x00, ipv4, "127.0.0.2"), (0x10, ipv4, "127.0.0.2"),
                                    (0x31, paths, "127.0.0.2"), (0x32, paths + b"\x04\0\0", "127.0.0.2"),
                                    (0x12, ipv4, "192.0.2.1")):
            name = f"{kind:#x} with {len(body)} bytes"
            client = dial(port, "127.0.0.2", header(kind, body), protocol=0, name=name)
            check(client.info, name, "is refused")
            equal(client.flush(), [])
            equal([(name, c["ip"]) for c in server.json("/connz")["connections"] if c.get("name") == name], [(name, address)])
        for kind, fault in ((0x41, "unknown address family"), (0x13, "unknown transport protocol")):
            equal(lines_to_end(dial(port, header=header(kind, ipv4))), [])
            server.wait_log(fault)


def test_configuration():
    def fault(text):
        with ServerProcess(PIPIT, config=text, args=["-t"]) as server:
            return server.end()[1]
    check("server.conf:1:" in fault('trusted_proxies: ["10.0.0.0/33"]'))
    check("need trusted_proxies" in fault("proxy_protocol: true\nmax_connections_per_address: 9"))


tap([
    ("an address has so many connections, whoever brings them", test_connections_per_address),
    ("the log says how to declare a proxy", test_a_proxy_that_nobody_declared),
    ("who publishes too fast waits, and nothing is lost", test_publishers_are_held_back),
    ("limits for the page leave the back end alone", test_limits_of_the_page_alone),
    ("a page whose address failed to log in too often gets HTTP 429", test_a_page_that_guesses_is_refused_as_http),
    ("same_origin behind a proxy that ends TLS", test_same_origin_behind_a_proxy),
    ("the PROXY protocol as in nats-server", test_proxy_protocol),
    ("a PROXY header without an IP address leaves the socket's address", test_proxy_headers_without_an_ip_address),
    ("limits that cannot hold are refused", test_configuration),
])
