#!/usr/bin/env python3
"""Proves that docs/examples/live_page.cc serves its page and its readings, and that a stalled viewer skips messages.

    live_page_test.py PROGRAM
"""
import http.client
import re
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from tests.support.server_process import PATIENCE_S, check, equal, tap

PROGRAM = Path(sys.argv[1]).resolve()
EXAMPLES = Path(__file__).resolve().parents[2] / "docs/examples"
PAGE = (EXAMPLES / "live/index.html").read_text()
BURST = 800  # messages of 64 KiB: more than the socket buffers and half of max_pending together


@contextmanager
def running() -> Iterator[int]:
    """Yields the program's port."""
    with subprocess.Popen([PROGRAM], cwd=EXAMPLES, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield int(re.fullmatch(r"http://127\.0\.0\.1:(\d+)/\n", process.stdout.readline())[1])
            equal(process.poll(), None)
        finally:
            process.kill()


@contextmanager
def requested(port: int, method: str, path: str, body: str | None = None) -> Iterator[http.client.HTTPResponse]:
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)) as connection:
        connection.request(method, path, body)
        response = connection.getresponse()
        check(response.status in (200, 204), path, response.status)
        yield response


def numbers(events: http.client.HTTPResponse) -> Iterator[int]:
    return (int(line.removeprefix(b"data:")) for line in events if line.startswith(b"data:"))


def the_page_gets_readings() -> None:
    with running() as port:
        with requested(port, "GET", "/") as page:
            equal(page.read().decode(), PAGE)
        with requested(port, "GET", re.search(r'EventSource\("(.*)"\)', PAGE)[1]) as events:
            readings = numbers(events)
            check(next(readings) < next(readings) < next(readings))


def a_stalled_viewer_skips_to_the_newest() -> None:
    with running() as port, requested(port, "GET", "/sub/sensor.burst?format=plain") as stalled:
        for number in range(1, BURST + 1):
            with requested(port, "POST", "/pub/sensor.burst", str(number).ljust(64 << 10)):
                pass
        received = next(count for count, number in enumerate(numbers(stalled), 1) if number == BURST)
        check(received < BURST, "the viewer has received every message")


if __name__ == "__main__":
    tap([("the page gets readings", the_page_gets_readings),
         ("a stalled viewer skips to the newest message", a_stalled_viewer_skips_to_the_newest)])
