"""What users see of a server, for every_field_test.py. An observer takes a running server and either returns a value
that can be compared, or waits for an event.
"""

import json
import re
import signal
import socket
import ssl
import uuid
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from tests.mqtt.device import Device
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, WebClient, WebSocket, attempts, check, equal

Observer = Callable[[ServerProcess], object]


def until_closed(connection: socket.socket) -> None:
    connection.settimeout(PATIENCE_S)
    with closing(connection), suppress(ConnectionResetError):
        check(any(not connection.recv(65536) for _ in attempts()), "the connection stays open")


def answers(client: Client, *lines: str) -> list[str]:
    """All that the server says to `lines`; the last item is "PONG" unless it closes the connection."""
    seen: list[str] = []
    with closing(client), suppress(ConnectionError):
        client.send("\r\n".join([*lines, "PING"]))
        while seen[-1:] != ["PONG"] and (line := client.line()) is not None:
            seen += [] if line.startswith("INFO") else [line]
    return seen[:1] if seen[:1] and seen[0].startswith("-ERR") and "PONG" not in seen else seen


def connect_line(**login: Any) -> str:
    return "CONNECT " + json.dumps({"verbose": False, **login})


def talk(*lines: str, **login: Any) -> Observer:
    return lambda server: answers(Client(server.port()), connect_line(**login), *lines)


def refusals(*lines: str, **login: Any) -> Observer:
    return lambda server: [line for line in answers(Client(server.port()), connect_line(**login), *lines) if "-ERR" in line]


def web_talk(*lines: str, **login: Any) -> Observer:
    return lambda server: answers(WebClient(server.port("websocket clients")), connect_line(**login), *lines)


def upgrade_from(origin: str) -> Observer:
    return lambda server: WebClient(server.port("websocket clients"), [f"Origin: {origin}"]).socket.status


def web_status(path: str) -> Observer:
    def observe(server: ServerProcess) -> object:
        with socket.create_connection(("127.0.0.1", server.port("websocket clients")), PATIENCE_S) as browser:
            browser.sendall(f"GET {path} HTTP/1.1\r\nHost: h\r\n\r\n".encode())
            return browser.makefile("rb").readline()

    return observe


def leaf_talk(*lines: str, **login: Any) -> Observer:
    def observe(server: ServerProcess) -> object:
        line = connect_line(name=uuid.uuid4().hex, version="2.15.0", **login)
        return answers(Client(server.port("leafnode connections")), line, *lines)[-1:]

    return observe


def device(server: ServerProcess, *args: Any, **more: Any) -> Device:
    return Device(server.port("MQTT clients"), *args, **more)


def mqtt_login(port: str = "MQTT clients", **login: Any) -> Observer:
    def observe(server: ServerProcess) -> object:
        with closing(Device(server.port(port), expect=None, **login)) as client:
            return client.connack()[1]

    return observe


def mqtt_uses(port: str, **login: Any) -> Observer:
    """What a device gets for subscribing to a topic, and for publishing to it with a response topic."""

    def observe(server: ServerProcess) -> object:
        with closing(Device(server.port(port), version=5, **login)) as client:
            return client.subscribe("a"), client.publish("a", qos=1, properties=[(0x08, "r")]), len(client.waiting())

    return observe


def info(name: str, port: str = "client connections") -> Observer:
    def observe(server: ServerProcess) -> object:
        with closing(Client(server.port(port))) as client:
            return (client.info or {}).get(name)

    return observe


def varz(name: str) -> Observer:
    return lambda server: server.json("/varz").get(name)


def page(server: ServerProcess) -> object:
    request = (
        b"GET /overviewz HTTP/1.1\r\nHost: nats.example.com\r\nAccept-Language: en\r\nConnection: close\r\n\r\n"
    )
    with socket.create_connection(("127.0.0.1", server.monitor_port()), PATIENCE_S) as browser:
        browser.sendall(request)
        return browser.makefile("rb").readline()


def varz_for_other_site(server: ServerProcess) -> object:
    with socket.create_connection(("127.0.0.1", server.monitor_port()), PATIENCE_S) as browser:
        browser.sendall(b"GET /varz HTTP/1.1\r\nHost: localhost\r\nOrigin: https://example.com\r\n\r\n")
        return browser.makefile("rb").readline()


def logged(pattern: str) -> Observer:
    """Whether the log has a match after a client has published."""

    def observe(server: ServerProcess) -> object:
        mark = uuid.uuid4().hex
        talk(f"PUB {mark} 10\r\n0123456789", f"PUB {mark} 9999999999")(server)
        talk(f"{mark}end")(server)
        text = server.wait_log(rf"\[ERR\].*{mark[:8]}").string
        return bool(re.search(pattern, text))

    return observe


def second_client(server: ServerProcess) -> object:
    with closing(Client(server.port())) as first:
        with suppress(ConnectionError):
            first.send(connect_line() + "\r\nPING")
            first.line()
        return talk()(server)


def after_wrong_logins(server: ServerProcess) -> object:
    return [talk(auth_token="wrong")(server) for _ in range(3)][-1]


def paced(connect: Callable[[ServerProcess], Any], verb: str = "PUB") -> Observer:
    def observe(server: ServerProcess) -> object:
        client = connect(server)
        client.send("\r\n".join([f"{verb} a 100\r\n{'x' * 100}"] * 120))
        client.flush()
        answers(client)
        return server.json("/varz").get("limits_met", {}).get("publish_rate", 0) > 0

    return observe


def second_visitor(server: ServerProcess) -> object:
    """Two visitors come through one proxy."""
    port = server.port("websocket clients")
    with closing(WebSocket(port, ["X-Forwarded-For: 192.0.2.1"])) as first:
        first.recv(1)
        with closing(WebSocket(port, ["X-Forwarded-For: 192.0.2.2"])) as second:
            return second.status


def accepts_proxy_header(server: ServerProcess) -> object:
    with socket.create_connection(("127.0.0.1", server.port()), PATIENCE_S) as proxy:
        proxy.sendall(f"PROXY TCP4 192.0.2.7 127.0.0.1 1 2\r\n{connect_line()}\r\nPING\r\n".encode())
        with suppress(ConnectionResetError):
            return b"PONG\r\n" in proxy.makefile("rb")
    return False


def batch_size(server: ServerProcess) -> object:
    with NatsClient(server.port()) as client:
        name = uuid.uuid4().hex
        client.request(
            f"$JS.API.STREAM.CREATE.{name}", json.dumps({"name": name, "storage": "memory", "allow_direct": True})
        )
        for _ in range(10):
            client.request(name, b"x" * 1000)
        inbox = client.new_inbox()
        client.publish(f"$JS.API.DIRECT.GET.{name}", b'{"seq":1,"batch":10}', reply=inbox)
        return sum(1 for _ in iter(lambda: client.answer(inbox).status, b"204 EOB"))


def closed_clients(server: ServerProcess) -> object:
    for _ in range(3):
        talk("nonsense")(server)
    return server.json("/connz?state=closed")["total"] == 1


def silent(port: str) -> Observer:
    return lambda server: until_closed(socket.create_connection(("127.0.0.1", server.port(port))))


def silent_websocket(server: ServerProcess) -> None:
    client = WebClient(server.port("websocket clients"))
    while client.line() is not None:
        pass


def goes_stale(server: ServerProcess) -> None:
    until_closed(Client(server.port(), name="deaf").socket)


def stops_reading(server: ServerProcess) -> None:
    reader = Client(server.port(), name="reader")
    reader.send("SUB a 1")
    reader.flush()
    with closing(reader), NatsClient(server.port()) as writer:
        for _ in range(32):
            writer.publish("a", b"x" * 1_000_000)
        server.wait_log(r"Slow Consumer \(Write Deadline\)")


def lame_duck(server: ServerProcess) -> None:
    client = Client(server.port(), name="last")
    client.flush()
    server.send(signal.SIGUSR2)
    until_closed(client.socket)


def jetstream_errors(server: ServerProcess) -> object:
    with NatsClient(server.port()) as client:
        name = uuid.uuid4().hex

        def ask(subject: str, **body: Any) -> Any:
            return json.loads(client.request(f"$JS.API.{subject}", json.dumps(body)).data)

        seen = [ask(f"STREAM.CREATE.{name}", name=name, storage="memory")["config"]["duplicate_window"]]
        for consumer in "ab":
            config = {"durable_name": consumer, "ack_policy": "explicit", "max_ack_pending": 9, "max_batch": 9}
            seen.append(ask(f"CONSUMER.CREATE.{name}.{consumer}", stream_name=name, config=config).get("error"))
        return seen


def store_limits(server: ServerProcess) -> object:
    config = server.json("/jsz")["config"]
    return config["max_memory"], config["max_storage"]


def mqtt_rules(server: ServerProcess) -> object:
    """Acknowledgements for a subscription with QoS 2 and one to a system topic, and the retained messages that stay."""
    with closing(device(server)) as client:
        folder = uuid.uuid4().hex
        for topic in "abc":
            client.publish(f"{folder}/{topic}", b"x" * 100, qos=1, retain=True)
        return client.subscribe(("a", 2), "$JS/a", f"{folder}/+"), len(client.waiting()) == 3


def takes_qos2(server: ServerProcess) -> object:
    with closing(device(server)) as client:
        client.publish("a", qos=2, wait=False)
        return client.read() is not None


def in_flight(server: ServerProcess) -> object:
    with closing(device(server)) as reader, closing(device(server)) as writer:
        reader.subscribe("a", qos=1)
        for _ in range(3):
            writer.publish("a", qos=1)
        reader.next(acknowledge=False)
        return len(reader.waiting())


def qos2_in_flight(server: ServerProcess) -> object:
    with closing(device(server)) as reader, closing(device(server)) as writer:
        reader.subscribe("a", qos=2)
        for _ in range(3):
            writer.publish("a", qos=2)
        reader.next(acknowledge=False)
        return len(reader.waiting())


def copies(server: ServerProcess) -> object:
    with closing(Device(server.port("MQTT clients"), version=5)) as client:
        for number, topic_filter in enumerate(("b", "b/#"), 1):
            client.subscribe(topic_filter, properties=[(0x0B, number)])
        client.publish("b")
        return len(client.waiting())


def sent_again(server: ServerProcess) -> None:
    with closing(device(server, "reader", clean=False)) as reader, closing(device(server)) as writer:
        reader.subscribe("a", qos=1)
        writer.publish("a", qos=1)
        equal([reader.next(acknowledge=False).duplicate for _ in range(2)], [False, True])


def leave_sessions(server: ServerProcess) -> None:
    for name in "ab":
        client = device(server, name, clean=False)
        client.subscribe("a", qos=1)
        client.goodbye()


def absent_sessions_end(server: ServerProcess) -> None:
    leave_sessions(server)
    check(any(server.json("/varz")["mqtt"]["absent_sessions"] < 2 for _ in attempts()))


def queue_is_cut(server: ServerProcess) -> None:
    leave_sessions(server)
    with closing(device(server)) as writer:
        for _ in range(5):
            writer.publish("a", qos=1)
    check(any(server.json("/varz")["mqtt"]["dropped_messages"] > 0 for _ in attempts()))


def leaf_account(**login: Any) -> Observer:
    def observe(server: ServerProcess) -> object:
        name = uuid.uuid4().hex
        with closing(Client(server.port("leafnode connections"), name=name, version="2.15.0", **login)) as leaf:
            leaf.flush()
            return [each["account"] for each in server.json("/leafz")["leafs"] if each["name"] == name]

    return observe


def account_details(server: ServerProcess) -> object:
    details = server.json("/accountz?acc=A")["account_detail"]
    return [details.get(name) for name in ("jetstream_enabled", "mappings", "exports", "imports")]


def tls_client(
    connect: Callable[[ServerProcess], Any],
    greeting: Callable[[socket.socket], bool],
    begins_with_info: bool,
    ca_file: str,
    visitor: Path,
) -> Observer:
    """How two clients with TLS 1.2 fare, of which one has a certificate."""

    def attempt(server: ServerProcess, certificate: Path | None) -> object:
        context = ssl.create_default_context(cafile=ca_file)
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ecdh_curve("prime256v1")
        if certificate:
            context.load_cert_chain(f"{certificate}.pem", f"{certificate}.key")
        with connect(server) as plain, suppress(ssl.SSLError, ConnectionError):
            while begins_with_info and plain.recv(1) not in (b"\n", b""):
                pass
            with context.wrap_socket(plain, server_hostname="localhost") as secure:
                return secure.getpeercert(), secure.cipher(), greeting(secure)
        return None

    return lambda server: [attempt(server, certificate) for certificate in (None, visitor)]


def greet_nats(secure: socket.socket) -> bool:
    secure.sendall(f"{connect_line(name=uuid.uuid4().hex)}\r\nPING\r\n".encode())
    return b"PONG\r\n" in secure.makefile("rb")


def greet_web(secure: socket.socket) -> bool:
    secure.sendall(
        b"GET / HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
        b"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n\r\n"
    )
    lines = secure.makefile("rb")
    if b"\r\n" not in lines:
        return False
    text = f"{connect_line()}\r\nPING\r\n".encode()
    secure.sendall(bytes([0x82, 0x80 | len(text), 0, 0, 0, 0]) + text)
    return any(line.endswith(b"PONG\r\n") for line in lines)


def greet_mqtt(secure: socket.socket) -> bool:
    secure.sendall(b"\x10\x0c\0\4MQTT\4\2\0\0\0\0")
    return secure.recv(4) == b"\x20\2\0\0"


def by_port(name: str) -> Observer:
    return lambda server: socket.create_connection(("127.0.0.1", server.port(name)), PATIENCE_S)


def by_file(server: ServerProcess) -> socket.socket:
    connection = socket.socket(socket.AF_UNIX)
    connection.settimeout(PATIENCE_S)
    connection.connect(str(server.folder / "a.sock"))
    return connection
