#!/usr/bin/env python3
"""Proves that allowed_origins takes subdomains by a wildcard and the schemes of apps, and nothing that only resembles them.

    origins_test.py PIPIT
"""
import http.client
import sys
import time

from tests.support.server_process import ServerProcess, WebSocket, check, equal, tap

PIPIT = sys.argv[1]
UPGRADE = {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13",
           "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ=="}


def config(origins):
    return f"""listen: "127.0.0.1:-1"
websocket {{ listen: "127.0.0.1:-1", no_tls: true, allowed_origins: [{origins}] }}"""


def test_matches():
    with ServerProcess(PIPIT, config=config('"https://*.example.org", "capacitor://localhost"')) as server:
        port = server.ready().port("websocket clients")
        for origin, status in {
            "https://app.example.org": "101", "https://A.b.Example.org:443": "101", "capacitor://localhost": "101",
            "https://example.org": "403", "https://.example.org": "403", "https://otherexample.org": "403",
            "https://app.example.org.example.net": "403", "http://app.example.org": "403",
            "https://app.example.org:8443": "403", "http://localhost": "403", "ionic://localhost": "403", "null": "403",
        }.items():
            page = WebSocket(port, [f"Origin: {origin}"])
            equal((origin, page.status.split()[1]), (origin, status))
            page.close()


def test_the_log():
    """Also for a request of the HTTP API, which gets an endpoint of its own."""
    for more, path in (("", "/"), (", http_api: true", "/sub/news")):
        text = config('"https://example.org"').replace("no_tls: true", "no_tls: true" + more) + "\nreactors: 1"
        with ServerProcess(PIPIT, config=text) as server:
            port, start = server.ready().port("websocket clients"), time.monotonic()
            for _ in range(50):
                page = http.client.HTTPConnection("127.0.0.1", port)
                page.request("GET", path, headers={"Origin": "http://localhost:5173"} | ({} if more else UPGRADE))
                equal(page.getresponse().status, 403)
                page.close()
            seconds, log = time.monotonic() - start, server.stop()[1]
            lines = [line for line in log.splitlines() if "origin not allowed" in line]
            check(1 <= len(lines) <= seconds + 1, log)
            check("'http://localhost:5173'" in lines[0] and "`allowed_origins`" in lines[0], log)


def test_patterns_that_cannot_match():
    """Such a wildcard does not stop the start, because nats-server accepts it."""
    for origin in ("https://*", "https://app.*.org", "https://*example.org"):
        with ServerProcess(PIPIT, config=config(f'"{origin}"')) as server:
            server.ready().wait_log("server.conf:2:.* matches no page")
    with ServerProcess(PIPIT, config=config('"wss://example.org"'), args=["-t"]) as server:
        code, log = server.end()
        check(code != 0 and "server.conf:2:" in log and "is not an origin" in log, log)


tap([("matches", test_matches), ("the log names the origin and the key, once a second", test_the_log),
     ("patterns that cannot match", test_patterns_that_cannot_match)])
