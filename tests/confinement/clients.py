"""A client for each way in. It does what its protocol can express, survives refusals, and keeps all that it gets."""

import base64
import contextlib
import itertools
import ssl
from abc import ABC, abstractmethod
from socket import socket
from urllib.parse import quote

from tests.admission.broker import Broker
from tests.admission.ways import NAMES, WAYS, Credentials, InProcessVisitor, LeafVisitor, NatsVisitor, Route, Way
from tests.confinement.actions import Action, Delivery, Publish, Resume, Subscribe, Will
from tests.mqtt.device import PINGRESP, PUBLISH, Device, Message, packet
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import WebSocket, check

RESPONSE_TOPIC, SESSION_EXPIRY, USER_PROPERTY = 0x08, 0x11, 0x26


class Client(ABC):
    def __init__(self, broker: Broker, way: Way, credentials: Credentials) -> None:
        self.broker, self.way, self.credentials = broker, way, credentials
        self.deliveries: list[Delivery] = []
        self.connect()

    @property
    def route(self) -> Route:
        return self.broker.route(self.way, self.credentials.certificate)

    @abstractmethod
    def connect(self) -> None: ...

    @abstractmethod
    def act(self, action: Action, label: str = "") -> None:
        """`label` names a subscription, and has to be unique."""

    @abstractmethod
    def flush(self) -> None:
        """Returns when the server has read all actions, and adds what has arrived to `deliveries`."""

    @abstractmethod
    def close(self) -> None: ...


def served_subject(action: Subscribe) -> str:
    return f"$PIPIT.EVENTS.{action.stream}.0.0.{action.subject}" if action.stream else action.subject


class NatsLine(NatsVisitor):
    def __init__(self, owner: Client) -> None:
        self.deliveries = owner.deliveries
        super().__init__(owner.route, owner.credentials, owner.way.path)
        check(self.admitted, "the login failed:", self.why_closed)

    def write(self, data: bytes) -> None:
        with self.until_closed():
            self.client.socket.sendall(data)

    @staticmethod
    def frame(action: Publish) -> bytes:
        fields = [(name.encode(), value.encode()) for name, value in action.headers]
        headers = header_block(fields) if fields else b""
        return bytes(NatsClient.frame(action.subject, action.data, headers, action.reply))

    def delivery(self, words: list[str], data: bytes) -> Delivery:
        """`words`: those between the verb and the sizes."""
        return Delivery(words[0], data, "".join(words[2:]), words[1])

    def read_answer(self) -> None:
        while (line := self.client.line()) != "PONG":
            if line is None:
                raise ConnectionResetError
            verb, *words = line.split()
            if verb in ("MSG", "LMSG", "HMSG"):
                data = self.client.payload(int(words[-1]))
                self.deliveries.append(self.delivery(words[:-2 if verb == "HMSG" else -1], data))
            elif verb == "LS+":
                self.deliveries.append(Delivery("", line.encode()))


class LeafLine(NatsLine, LeafVisitor):
    def __init__(self, owner: "Leaf") -> None:
        self.is_hub = owner.is_hub
        super().__init__(owner)

    def introduction(self) -> dict[str, object]:
        return {**LeafVisitor.introduction(self), "is_hub": self.is_hub}

    @staticmethod
    def frame(action: Publish) -> bytes:
        verb, _, rest = NatsLine.frame(action).partition(b" ")
        return (b"HMSG " if verb == b"HPUB" else b"LMSG ") + rest

    def delivery(self, words: list[str], data: bytes) -> Delivery:
        # With queue groups, "+" precedes the reply subject, and "|" says that there is none.
        return Delivery(words[0], data, next((word for word in words[1:3] if word != "+"), "").strip("|"))


class Nats(Client):
    def connect(self) -> None:
        self.line = NatsLine(self)

    def act(self, action: Action, label: str = "") -> None:
        if isinstance(action, Publish):
            self.line.write(self.line.frame(action))
        elif isinstance(action, Subscribe):
            self.line.send(f"SUB {served_subject(action)} {action.queue} {label}")

    def flush(self) -> None:
        check(self.line.flush(), "the server has closed the connection")

    def close(self) -> None:
        self.line.close()


class Leaf(Client):
    """A forbidden message ends a link. So one link only listens, and the one that sends is replaced when necessary."""

    is_hub = False

    def connect(self) -> None:
        self.listener, self.sender = LeafLine(self), LeafLine(self)

    def act(self, action: Action, label: str = "") -> None:
        if isinstance(action, Subscribe):
            self.listener.send(f"LS+ {served_subject(action)}" + f" {action.queue} 1" * bool(action.queue))
            self.listener.flush()
        elif isinstance(action, Publish) and action.is_answer:
            self.listener.write(self.listener.frame(action))
        elif isinstance(action, Publish):
            self.sender.write(self.sender.frame(action))
            if not self.sender.flush():
                self.sender.close()
                self.sender = LeafLine(self)

    def flush(self) -> None:
        # Between servers, a PONG overtakes the messages that wait.
        check(self.listener.flush() and self.listener.flush(), "the server has closed the link")

    def close(self) -> None:
        self.listener.close()
        self.sender.close()


class LeafAsHub(Leaf):
    """It claims to be the hub, which a server otherwise trusts."""

    is_hub = True


class Mqtt(Client):
    def __init__(self, broker: Broker, way: Way, credentials: Credentials, session: str = "") -> None:
        """`session`: the client id of a stored session."""
        self.session, self.filters, self.qos = session, list[str](), itertools.cycle((1, 0, 0))
        self.resumed: set[str] = set()  # the client ids of the sessions that a Resume has got
        super().__init__(broker, way, credentials)

    def open(self, client_id: str, is_clean: bool, will: Publish | None = None) -> Device | None:
        """None if the server refuses it. Sets `was_resumed`."""
        line, shown = self.route.connect(), self.credentials
        stream = WebSocket(line, ["Sec-WebSocket-Protocol: mqtt"], path=self.way.path) if self.way.path else line
        device = Device(stream, client_id, version=5, clean=is_clean, expect=None, password=shown.secret or None,
                        user=shown.user or ("any" if shown.secret else None),
                        properties=[] if is_clean else [(SESSION_EXPIRY, 3600)],
                        will=will and Message(topic_of(will.subject), will.data, 1, will.retain),
                        will_properties=properties_of(will) if will else [])
        answer = device.read()
        if answer and answer[1][1] == 0:
            self.was_resumed = bool(answer[1][0])
            return device
        device.close()
        return None

    def connect(self) -> None:
        device = self.open(self.session or next(NAMES), not self.session)
        assert device, "the login failed"
        self.device = device
        for each in self.filters:
            device.ask_to_subscribe(each)

    def drain(self, device: Device) -> bool:
        """False if the server has closed the connection."""
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            device.send(packet(0xC0))
            while got := device.read():
                if got[0] >> 4 == PINGRESP:
                    return True
                if got[0] >> 4 == PUBLISH:
                    message = device.message(*got)
                    device.acknowledge(message)
                    reply = dict(message.properties).get(RESPONSE_TOPIC, b"").decode()
                    subject, reply = message.topic.replace("/", "."), reply.replace("/", ".")
                    self.deliveries.append(Delivery(subject, message.payload, reply))
        return False

    def act(self, action: Action, label: str = "") -> None:
        if isinstance(action, Subscribe):
            self.filters.append(f"$share/{action.queue}/" * bool(action.queue) + topic_of(served_subject(action)))
            self.device.ask_to_subscribe(self.filters[-1], qos=1 if self.session else next(self.qos))
        elif isinstance(action, Publish):
            if set("*>") & set(action.subject + action.reply):
                return
            self.device.publish(topic_of(action.subject), action.data, 1 if self.session else next(self.qos),
                                action.retain, wait=False, properties=properties_of(action))
        elif isinstance(action, Will):
            if device := self.open(next(NAMES), True, action.message):
                device.close()
        elif isinstance(action, Resume) and (device := self.open(action.client_id, action.is_clean)):
            self.resumed |= {action.client_id} if self.was_resumed else set()
            self.drain(device)
            device.close()
        self.flush()

    def flush(self) -> None:
        if not self.drain(self.device):
            self.device.close()
            self.connect()

    def close(self) -> None:
        self.device.close()


def topic_of(subject: str) -> str:
    return subject.translate(str.maketrans(".*>", "/+#"))


def properties_of(action: Publish) -> list[tuple[int, object]]:
    return [*[(RESPONSE_TOPIC, topic_of(action.reply))] * bool(action.reply),
            *((USER_PROPERTY, header) for header in action.headers)]


class Http(Client):
    """The server adds a token to the reply subject of a request."""

    def connect(self) -> None:
        self.line: socket | None = None
        self.events: list[tuple[str, socket]] = []

    def send(self, line: socket, start: str, body: bytes = b"", fields: tuple[str, ...] = ()) -> tuple[int, bytes]:
        """The status, and the response as far as it has a length."""
        shown = self.credentials
        lines = [f"{start} HTTP/1.1", "Host: localhost", f"Content-Length: {len(body)}", *fields]
        if shown.user:
            lines.append("Authorization: Basic " + base64.b64encode(f"{shown.user}:{shown.password}".encode()).decode())
        elif shown.secret:
            lines.append(f"Authorization: Bearer {shown.secret}")
        line.sendall("\r\n".join([*lines, "", ""]).encode() + body)
        response = b""
        while True:
            head, end, rest = response.partition(b"\r\n\r\n")
            if end and len(rest) >= int(head.partition(b"Content-Length: ")[2].partition(b"\r\n")[0] or 0):
                return int(head.split()[1]), response
            check(piece := line.recv(65536), "closed without a response to", start)
            response += piece

    def act(self, action: Action, label: str = "") -> None:
        if isinstance(action, Subscribe):
            query = f"queue={action.queue}" if action.queue else ""
            if action.stream:
                query = f"stream={quote(action.stream)}&last_event_id=0"
            line = self.route.connect()
            status, response = self.send(line, f"GET /sub/{quote(action.subject)}?{query}")
            self.deliveries.append(Delivery("", response, label=label))
            if status == 200:
                line.setblocking(False)
                self.events.append((label, line))
            else:
                line.close()
        elif isinstance(action, Publish):
            # Services answer only between rounds, and the server at once or never.
            timeout = "200ms" if action.subject.startswith(("$JS.", "$PIPIT.")) else "1ms"
            target = f"/req/{quote(action.subject)}?inbox={quote(action.reply)}&timeout={timeout}"
            self.line = self.line or self.route.connect()
            _, response = self.send(self.line, "POST " + (target if action.reply else f"/pub/{quote(action.subject)}"),
                                    action.data, tuple(f"Header-{name}: {value}" for name, value in action.headers))
            head, _, body = response.partition(b"\r\n\r\n")
            self.deliveries += [Delivery("", head), Delivery(action.reply, body)]
            if b"Connection: close" in head:
                self.line.close()
                self.line = None

    def flush(self) -> None:
        for label, line in self.events:
            data = b""
            with contextlib.suppress(BlockingIOError, ssl.SSLWantReadError, ConnectionError):
                while piece := line.recv(65536):
                    data += piece
            self.deliveries += [Delivery("", data, label=label)] * bool(data)

    def close(self) -> None:
        for line in filter(None, [self.line, *(line for _, line in self.events)]):
            line.close()


class InProcess(Client):
    """The host sends no payload of our choice and at most one header, and shows only the subjects of messages."""

    def connect(self) -> None:
        self.visitor = InProcessVisitor(self.broker.command, self.credentials)
        check(self.visitor.admitted, "the login failed")

    def act(self, action: Action, label: str = "") -> None:
        if isinstance(action, Subscribe) and not action.queue:
            self.visitor.subscribe(served_subject(action))
        elif isinstance(action, Publish) and len(action.headers) < 2:
            header = "".join(":".join(each) for each in action.headers).replace(" ", "")
            self.visitor.publish(action.subject, int(bool(action.data)), action.reply, header)

    def flush(self) -> None:
        # A flush reports a refusal in place of the subjects.
        while (subjects := self.broker.command("flush", *self.visitor.id)) is None:
            check("iolation" in self.broker.last_answer, self.broker.last_answer)
        self.deliveries[:] = [Delivery(subject, None) for subject in subjects]

    def close(self) -> None:
        self.visitor.close()


CLIENTS: dict[str, tuple[type[Client], Way]] = {
    "tcp": (Nats, WAYS["tcp"]), "websocket": (Nats, WAYS["websocket"]), "http": (Http, WAYS["http"]),
    "mqtt": (Mqtt, WAYS["mqtt"]), "mqtt_ws": (Mqtt, WAYS["mqtt_ws"]),
    "leaf": (Leaf, WAYS["leaf"]), "leaf_ws": (Leaf, WAYS["leaf_ws"]), "leaf_as_hub": (LeafAsHub, WAYS["leaf"]),
    "in_process": (InProcess, WAYS["in_process"]),
}
