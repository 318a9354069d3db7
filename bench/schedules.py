"""The scenario of compare.py for message schedules that fall due together."""

import datetime
import time

from bench.figures import Run
from bench.servers import Failure, Running
from bench.storage import PATIENCE_SECONDS, ask, create_stream, fill, used_by
from tests.support.nats_client import NatsClient, header_block

POLL_SECONDS = 0.02


def due_together(server: Running, count: int) -> Run:
    """All schedules have the same time. Measures from just before it until the stream has all of their messages."""
    due = time.time() + 1 + count / 20_000  # leaves time to publish them
    moment = datetime.datetime.fromtimestamp(due, datetime.UTC).isoformat()
    headers = header_block([(b"Nats-Schedule", f"@at {moment}".encode()), (b"Nats-Schedule-Target", b"due")])
    with NatsClient(server.ports.nats) as client:
        create_stream(client, "S", subjects=["later.*", "due"], allow_msg_schedules=True)
        fill(client, count, lambda number: (f"later.{number}", b"x" * 128, headers))
        time.sleep(max(due - POLL_SECONDS - time.time(), 0))
        cpu_before = used_by(server.process.pid)[0]
        if time.time() > due:
            raise Failure("the schedules were due before all of them were stored")
        while ask(client, "$JS.API.STREAM.INFO.S")["state"]["last_seq"] < 2 * count:
            if time.time() > due + PATIENCE_SECONDS:
                raise Failure("some schedules have not run")
            time.sleep(POLL_SECONDS)
        late_ms = (time.time() - due) * 1000
        time.sleep(0.3)  # the clean-up after the last message counts, too
        return {"schedule_us": (used_by(server.process.pid)[0] - cpu_before) / 1000 / count, "late_ms": late_ms}
