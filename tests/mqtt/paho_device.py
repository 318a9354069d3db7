"""PahoDevice: the calls of Device that a library can make, made by paho. It has no thread: paho reads and writes only during
a call, as Device does. Importing this needs paho 1.6 or newer."""

import contextlib
import select
import socket
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from paho.mqtt import client as paho  # type: ignore[import-untyped,import-not-found,unused-ignore]

from tests.mqtt.device import KINDS, Message
from tests.support.server_process import PATIENCE_S, check, equal

Properties = Iterable[tuple[int, Any]]
CORRELATION_DATA = 0x09
WILL = 99 << 4  # paho counts it among the types of packets


def for_paho(packet_type: int, properties: Properties) -> Any:
    made = paho.Properties(packet_type >> 4)
    for number, value in properties:
        if KINDS[number] == "text":
            data = value if isinstance(value, bytes) else value.encode()
            setattr(made, made.getNameFromIdent(number), data if number == CORRELATION_DATA else data.decode())
        else:
            setattr(made, made.getNameFromIdent(number), value)
    return made


def from_paho(properties: Any) -> tuple[tuple[int, Any], ...]:
    found = []
    for name, number in properties.names.items() if properties else ():
        values = getattr(properties, name.replace(" ", ""), [])
        for value in values if isinstance(values, list) else [values]:
            found.append((number, value.encode() if isinstance(value, str) else value))
    return tuple(found)


def codes_of(reasons: Any) -> list[int]:
    listed = reasons if isinstance(reasons, list | tuple) else [reasons]
    return [each if isinstance(each, int) else each.value for each in listed]


def wait_for_end(line: socket.socket) -> None:
    line.settimeout(PATIENCE_S)
    with contextlib.suppress(ConnectionResetError):
        while line.recv(65536):
            pass


def listen(client: Any, kept: deque[Message], answers: dict[int, Any]) -> None:
    """The callbacks do not refer to the device. So its connection ends with its last use, as that of a Device."""
    client.on_connect = lambda _client, _data, *answer: answers.update({0: answer})
    client.on_subscribe = client.on_unsubscribe = lambda _client, _data, number, *answer: answers.update({number: answer})
    # paho 1.6 does not pass on the reason of an acknowledgement. It follows the packet id.
    client.on_publish = lambda own, _data, number: answers.update({number: sum(own._in_packet["packet"][2:3])})
    client.on_message = lambda _client, _data, got: kept.append(
        Message(got.topic, got.payload, got.qos, bool(got.retain), bool(got.dup), got.mid, from_paho(getattr(got, "properties", None)))
    )


class PahoDevice:
    def __init__(self, port: int, client_id: str = "", version: int = 4, clean: bool = True, keep_alive: int = 0,
                 will: Message | None = None, user: str | None = None, password: str | None = None,
                 properties: Properties = (), will_properties: Properties = (), expect: int | None = 0) -> None:  # fmt: skip
        self.version = version
        self.kept: deque[Message] = deque()
        self._answers: dict[int, Any] = {}  # by packet id; 0: the CONNACK
        first = [paho.CallbackAPIVersion.VERSION1] if hasattr(paho, "CallbackAPIVersion") else []
        client = self._client = paho.Client(*first, client_id=client_id, protocol=version, reconnect_on_failure=False,
                                            clean_session=None if version == 5 else clean)  # fmt: skip
        client.max_inflight_messages_set(0)
        listen(client, self.kept, self._answers)
        if will:
            client.will_set(will.topic, will.payload, will.qos, will.retain, self._of(WILL, will_properties))
        if user is not None:
            client.username_pw_set(user, password)
        more = {"clean_start": clean, "properties": self._of(paho.CONNECT, properties)} if version == 5 else {}
        client.connect("127.0.0.1", port, keep_alive, **more)
        self.socket = client.socket()
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if expect is not None:
            self.session_present, code = self.connack()
            equal(code, expect)

    def connack(self) -> tuple[bool, int]:
        flags, code, *told = self._answer(0)
        self.connected = from_paho(told[0] if told else None)
        return bool(flags["session present"]), codes_of(code)[0]

    def _of(self, packet_type: int, properties: Properties) -> Any:
        return for_paho(packet_type, properties) if self.version == 5 else None

    def _run(self, is_done: Callable[[], object]) -> bool:
        """Until that is true and all is written. False: the connection has ended first."""
        while not is_done() or self._client.want_write():
            if self._client.socket() is None:
                return bool(is_done())
            poll = select.poll()
            poll.register(self.socket, select.POLLIN | (select.POLLOUT if self._client.want_write() else 0))
            ready = poll.poll(1000 * PATIENCE_S)
            check(ready, "the server is silent")
            if ready[0][1] & select.POLLOUT:
                self._client.loop_write()
            else:
                self._client.loop_read()
        return True

    def _answer(self, packet_id: int) -> Any:
        check(self._run(lambda: packet_id in self._answers), "closed instead of an answer")
        return self._answers.pop(packet_id)

    def close(self) -> None:
        self.socket.close()

    def vanish(self) -> None:
        self.socket.shutdown(socket.SHUT_WR)
        wait_for_end(self.socket)
        self.close()

    def goodbye(self) -> None:
        with self.socket.dup() as same:  # paho closes its own at once
            self._client.disconnect()
            wait_for_end(same)

    def read(self) -> Message | None:
        """The next message; None when the server has closed the connection."""
        return self.kept.popleft() if self._run(lambda: self.kept) else None

    def next(self) -> Message:
        message = self.read()
        if message is None:
            raise AssertionError("closed instead of a message")
        return message

    def take(self, count: int) -> list[Message]:
        return [self.next() for _ in range(count)]

    def waiting(self) -> list[Message]:
        """paho has no call for a PING, so another request takes its place."""
        self.unsubscribe("never/subscribed")
        found = list(self.kept)
        self.kept.clear()
        return found

    def publish(self, topic: str, payload: str | bytes = b"", qos: int = 0, retain: bool = False, wait: bool = True,
                properties: Properties = ()) -> int:  # fmt: skip
        sent = self._client.publish(topic, payload, qos, retain, self._of(paho.PUBLISH, properties))
        return int(self._answer(sent.mid)) if wait or not qos else int(sent.mid)

    def subscribe(self, *filters: str | tuple[str, int], qos: int = 0, properties: Properties = ()) -> list[int]:
        return self.granted(self.ask_to_subscribe(*filters, qos=qos, properties=properties))

    def ask_to_subscribe(self, *filters: str | tuple[str, int], qos: int = 0, properties: Properties = ()) -> int:
        pairs = [each if isinstance(each, tuple) else (each, qos) for each in filters]
        wanted = [(name, paho.SubscribeOptions(level) if self.version == 5 else level) for name, level in pairs]
        return int(self._client.subscribe(wanted, properties=self._of(paho.SUBSCRIBE, properties))[1])

    def granted(self, packet_id: int) -> list[int]:
        return codes_of(self._answer(packet_id)[0])

    def unsubscribe(self, *filters: str) -> list[int]:
        answer = self._answer(self.ask_to_unsubscribe(*filters))
        return codes_of(answer[1]) if answer else []

    # Device has none of what follows.

    def ask_to_unsubscribe(self, *filters: str) -> int:
        return int(self._client.unsubscribe(list(filters))[1])

    def answered(self, count: int) -> list[int]:
        """The packet ids of the next answers, in their order."""
        check(self._run(lambda: len(self._answers) >= count), "closed instead of an answer")
        packet_ids = list(self._answers)
        self._answers.clear()
        return packet_ids

    @contextlib.contextmanager
    def in_one_write(self) -> Iterator[None]:
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        yield
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)

    def lose(self, first_byte: int) -> bytes:
        """paho goes on until a short packet with this first byte comes. Then the network breaks, and paho connects again.
        Returns the packet.
        """
        while True:
            if self._client.want_write():
                self._client.loop_write()
            check(select.select([self.socket], [], [], PATIENCE_S)[0], "the server is silent")
            unread = self.socket.recv(128, socket.MSG_PEEK)
            check(unread, "closed instead of a packet")
            if unread[0] == first_byte:
                break
            self._client.loop_read()
        self._answers.pop(0, None)
        self._client.reconnect()
        self.socket = self._client.socket()
        equal(self.connack(), (True, 0))
        return bytes(unread)
