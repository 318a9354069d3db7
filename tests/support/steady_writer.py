"""A client that keeps a server's store busy, so that a commit is always pending."""
import threading
from typing import Self

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient

STREAM = "STEADY_WRITER"
SUBJECTS = "$STEADY"
KEYS = 10
WRITES_PER_SECOND = 100


class SteadyWriter:
    """Overwrites the keys of its own stream in the anonymous account, until its block or the server ends."""

    def __init__(self, port: int) -> None:
        self.writes = 0
        self._client = NatsClient(port)
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)
        api(self._client, f"STREAM.CREATE.{STREAM}", name=STREAM, subjects=[f"{SUBJECTS}.*"], max_msgs_per_subject=1)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stopping.set()
        self._thread.join()

    def _write(self) -> None:
        with self._client:
            while not self._stopping.wait(1 / WRITES_PER_SECOND):
                try:
                    self._client.publish(f"{SUBJECTS}.{self.writes % KEYS}", b"value")
                except OSError:
                    return
                self.writes += 1
