#!/usr/bin/env python3
"""Proves that limits hold against parallel and repeated attempts: guesses of a hashed password, further CONNECTs on one
connection, and compressed WebSocket messages.

    repeated_attempts_test.py PIPIT
"""

import contextlib
import json
import signal
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, check, equal, tap, wait_until
from tests.websocket.wire import BINARY, Wire

PIPIT = str(Path(sys.argv[1]).resolve())
HEAD = """listen: "127.0.0.1:-1", http: "127.0.0.1:-1", reactors: 1
websocket { listen: "127.0.0.1:-1", no_tls: true, compression: true }
"""
RIGHT, HASH = "right-password", "$2b$10$abcdefghijklmnopqrstuuFxpdDxfuk0JCf5GMA8H.vzoIln81UOO"
WRONG = "-ERR 'Authorization Violation'"
BLOCKED = "-ERR 'too many failed logins from this address, try again later'"
TWO_GUESSES = "max_failed_logins_per_minute: 2\n"
FLEET = [f"lamp{number}" for number in range(8)]
USERS = ", ".join(f'{{ user: {name}, password: "{HASH}" }}' for name in ["ann", *FLEET])
HASHED = TWO_GUESSES + f"authorization {{ users: [ {USERS} ] }}"
CALLOUT = HASHED.replace(
    "users:",
    "auth_callout { issuer: ABJHLOVMPA4CI6R5KLNGOB4GSLNIY7IOUPAJC4YFNDLQVIOBYQGUWVLA, auth_users: [ann] }, users:",
)
# The callout does not decide about the account of "ann".
BESIDE_CALLOUT = TWO_GUESSES + f"""accounts {{ AUTH {{ users: [ {{ user: auth, password: x }} ] }}, APP {{ users: [ {USERS} ] }} }}
authorization {{ auth_callout {{ issuer: ABJHLOVMPA4CI6R5KLNGOB4GSLNIY7IOUPAJC4YFNDLQVIOBYQGUWVLA, account: AUTH,
                                auth_users: [auth], allowed_accounts: [AUTH] }} }}"""
PAGES = "authorization { users: [ { user: page }, { user: ann, password: x } ] }, no_auth_user: page"


def started(config: str) -> ServerProcess:
    server = ServerProcess(PIPIT, HEAD + config)
    server.ready()
    return server


def connect_line(**fields: str) -> str:
    return f"CONNECT {json.dumps({'verbose': False, **fields})}\r\n"


def login(user: str, password: str) -> str:
    return connect_line(user=user, **{"pass": password})


@contextlib.contextmanager
def in_one_turn(server: ServerProcess) -> Iterator[None]:
    """The server reads what is sent in this block at once, and in that order."""
    server.send(signal.SIGSTOP)
    try:
        wait_until(lambda: ") T " in Path(f"/proc/{server.pid}/stat").read_text(encoding="utf-8"))
        yield
    finally:
        server.send(signal.SIGCONT)


def outcomes(server: ServerProcess, logins: list[str], hanging_up: int = 0) -> list[str]:
    """Of parallel logins. The first `hanging_up` clients do not wait for theirs."""
    clients = [Client(server.port()) for _ in logins]
    with in_one_turn(server):
        for client, line in zip(clients, logins, strict=True):
            client.send(line + "PING")
        for client in clients[:hanging_up]:
            client.close()
    return [client.line() for client in clients[hanging_up:]]


def guesses(count: int) -> list[str]:
    return [login("ann", f"guess-{number}") for number in range(count)]


def throttled(server: ServerProcess) -> bool:
    return bool(server.json("/varz")["limits_met"]["publish_rate"])


def test_parallel_guesses_stop_at_the_limit() -> None:
    with started(HASHED) as server:
        began = time.monotonic()
        told = outcomes(server, guesses(40))
        equal(set(told), {WRONG, BLOCKED})
        # The address gets another attempt every 30 s.
        check(2 <= told.count(WRONG) <= 2 + (time.monotonic() - began) // 30, told)


def test_a_remembered_password_gives_no_free_guesses() -> None:
    for config in (HASHED, CALLOUT, BESIDE_CALLOUT):
        with started(config) as server:
            equal(outcomes(server, [login("ann", RIGHT)]), ["PONG"])
            equal(outcomes(server, [*guesses(20), login("ann", RIGHT)], hanging_up=20), [BLOCKED])


def test_a_wrong_password_counts_once() -> None:
    with started(HASHED) as server:
        for password, outcome in ((RIGHT, "PONG"), ("a", WRONG), (RIGHT, "PONG"), ("b", WRONG)):
            equal(outcomes(server, [login("ann", password)]), [outcome])


def test_a_fleet_reconnects_at_once() -> None:
    with started(HASHED) as server:
        for _ in range(2):
            equal(set(outcomes(server, [login(name, RIGHT) for name in FLEET * 3])), {"PONG"})
    with started(TWO_GUESSES + f'authorization {{ token: "{HASH}" }}') as server:
        for names in (FLEET[:1], FLEET):
            equal(set(outcomes(server, [connect_line(user=name, auth_token=RIGHT) for name in names])), {"PONG"})


def is_throttled_after(config: str, connects: list[str]) -> bool:
    """Each CONNECT is followed by 15 messages, and the limit is 20 a second."""
    with started("max_msgs_per_second: 20\n" + config) as server:
        client = Client(server.port())
        client.send("".join(line + "PUB a 0\r\n\r\n" * 15 for line in connects) + "PING")
        client.expect("PONG")
        return throttled(server)


def test_another_connect_gives_no_new_rate() -> None:
    anonymous = connect_line(user="")
    check(is_throttled_after(PAGES, [anonymous, anonymous]))
    check(is_throttled_after(PAGES, [anonymous, connect_line(user="page", nkey="unknown")]))
    check(is_throttled_after(PAGES, [anonymous, login("ann", "x"), anonymous]))
    check(is_throttled_after("", [connect_line(user="a"), connect_line(user="b")]))
    check(is_throttled_after("authorization { token: t }", [connect_line(auth_token="t"), connect_line(user="b")]))


def test_users_of_one_connection_do_not_pay_for_each_other() -> None:
    check(not is_throttled_after(PAGES, [connect_line(), login("ann", "x")]))
    check(not is_throttled_after(PAGES, [login("ann", "x"), connect_line(user="")]))


def await_pong(page: Wire) -> None:
    while b"PONG" not in (event := page.event() or (0, b""))[1]:
        check(event[0] == BINARY, event)


def open_page(server: ServerProcess, compresses: bool = True) -> Wire:
    page = Wire(server.port("websocket clients"), [{}] * compresses, timeout=PATIENCE_S)
    page.event()
    page.message(BINARY, connect_line().encode() + b"PING\r\n")
    await_pong(page)
    return page


def is_throttled_by(text: bytes, compresses: bool) -> bool:
    with started("max_bytes_per_second: 10000") as server, open_page(server, compresses) as page:
        page.message(BINARY, text + b"PING\r\n")
        await_pong(page)
        return throttled(server)


def test_decompressed_bytes_count_towards_the_rate() -> None:
    for line in (connect_line().encode(), b"UNSUB 1\r\n", b"PUB a" + b" " * 1000 + b"0\r\n\r\n"):
        check(is_throttled_by(line * (12_000 // len(line)), True), line)
    check(not is_throttled_by(b"UNSUB 1\r\n" * 1500, False))


def test_compressed_publishes_count_once() -> None:
    check(not is_throttled_by(b"PUB a 8\r\n12345678\r\n" * 1000, True))


def test_compressed_messages_take_turns() -> None:
    with started("") as server, open_page(server) as one, open_page(server) as two, NatsClient(server.port()) as reader:
        reader.subscribe("mark.*")
        with in_one_turn(server):
            for page in (one, two):
                page.message(BINARY, b"PUB mark.first 0\r\n\r\n" + b"UNSUB 1\r\n" * 20_000 + b"PUB mark.last 0\r\n\r\n")
        equal([reader.next().subject for _ in range(4)], [b"mark.first"] * 2 + [b"mark.last"] * 2)


if __name__ == "__main__":
    tap(
        [(name[5:].replace("_", " "), case) for name, case in list(globals().items()) if name.startswith("test_")],
        at_once=2,
    )
