"""A subscriber reads nothing during a burst. Its policy decides what it loses, and it leaves nothing behind."""

import contextlib
import socket
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.server_process import WebSocket, connected
from tests.swarm.workload import Workload

BURST, MESSAGE_BYTES, SUBJECTS = 200, 40_000, 4  # more than `max_pending` and the kernel's buffers


class SlowReaders(Workload):
    weight = 0.5
    may_start_late = False

    def configure(self) -> None:
        self.node = self.world.node(self.name, has_store=False)
        self.uses = {self.name}
        self.policy = self.pick("policy", ["disconnect", "drop_oldest", "keep_newest"])
        self.node.configure(f'max_pending: 3MB, slow_consumer {{ "{self.name}.*": {self.policy} }}')
        self.is_websocket = self.chance("websocket", 30)
        self.port = self.node.listen("websocket") if self.is_websocket else self.node.port()

    def set_up(self) -> None:
        self.baseline = self.sockets()

    def sockets(self) -> int:
        count = 0
        for descriptor in Path(f"/proc/{self.node.server.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                count += descriptor.readlink().name.startswith("socket:")
        return count

    def run(self) -> None:
        while self.running(1.5):
            self.stall()

    def stall(self) -> None:
        life, is_subscribed, is_sent = self.node.lives[-1], False, False
        numbers: list[int] = []
        newest = set(range(BURST - SUBJECTS, BURST))
        with contextlib.suppress(OSError), connected(self.port) as line, NatsClient(self.node.port()) as publisher:
            line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
            reader = NatsClient(self.port, WebSocket(line) if self.is_websocket else line)
            reader.subscribe(f"{self.name}.*")
            is_subscribed = True
            for number in range(BURST):
                publisher.publish(f"{self.name}.{number % SUBJECTS}", str(number).ljust(MESSAGE_BYTES))
            publisher.flush()
            is_sent = True
            try:
                while not newest.issubset(numbers):
                    numbers.append(int(reader.next().data))
            except AssertionError as error:
                self.expect("Slow Consumer" in str(error), "a slow reader gets no other error", error)
            except TimeoutError:
                self.expect(False, "a slow reader catches up or is disconnected", numbers)
        self.count(f"messages lost with {self.policy}", BURST - len(numbers) if is_sent else 0)
        self.expect(is_sent or life.end or not is_subscribed, "the publisher stays connected")
        for subject in range(SUBJECTS):
            own = [number for number in numbers if number % SUBJECTS == subject]
            self.expect(own == sorted(set(own)), "a subject's messages arrive in order, at most once", own)
        if self.policy == "disconnect":
            self.expect(numbers == list(range(len(numbers))), "a connected reader misses nothing", numbers)
        elif is_sent and not life.end:
            self.expect(newest.issubset(numbers), "the newest messages arrive", numbers)

    def check(self) -> None:
        self.stall()
        self.await_none(lambda: self.node.server.json("/connz")["connections"], "no connection remains")
        self.await_none(lambda: self.sockets() > self.baseline, "the sockets are back at their baseline")
