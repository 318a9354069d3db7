"""Requests and server-sent events of the HTTP API."""

import contextlib
import http.client
import time
from collections.abc import Callable, Mapping

from tests.support.server_process import PATIENCE_S
from tests.swarm.connection import RETRY_S

LOST_CONNECTION = (OSError, http.client.HTTPException)


class HttpClient:
    """Keeps its connection between requests."""

    def __init__(self, port: int) -> None:
        self._connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)

    def post(self, path: str, body: bytes, headers: Mapping[str, str] | None = None) -> tuple[int, bytes]:
        """One attempt. The status is 0 if the connection has failed."""
        try:
            self._connection.request("POST", path, body, headers or {})
            response = self._connection.getresponse()
            return response.status, response.read()
        except LOST_CONNECTION:
            self._connection.close()
            return 0, b""


def read_events_forever(port: int, path: str, handle: Callable[[dict[str, str]], None], last_id: str = "") -> None:
    """Passes on the fields of each event. Like an EventSource, it reconnects with the last event id."""
    while True:
        connection = http.client.HTTPConnection("127.0.0.1", port)
        with contextlib.suppress(*LOST_CONNECTION), contextlib.closing(connection):
            connection.request("GET", path, headers={"Last-Event-ID": last_id} if last_id else {})
            response = connection.getresponse()
            fields: dict[str, str] = {}
            while response.status == 200 and (line := response.readline().decode()):
                if line != "\n":
                    name, _, value = line.rstrip("\n").partition(": ")
                    fields[name] = value
                    continue
                last_id = fields.get("id", last_id)
                if "data" in fields:
                    handle(fields)
                fields = {}
        time.sleep(RETRY_S)
