#!/usr/bin/env python3
"""Password hashes of Mosquitto in a running server: on each port, over a reload, and in its log.

password_hashes_test.py PIPIT
"""

import signal
import sys
from pathlib import Path

from tests.mqtt.device import Device
from tests.support.server_process import Client, ServerProcess, WebClient, check, equal, tap

PIPIT = str(Path(sys.argv[1]).resolve())
# mosquitto_passwd 2.0.11 made these from "s3cret".
SHA512 = "$6$9lr9V3tIQQ/9pVz9$DCepOtD+M9MXmzHVdO3tA9i4kcqG0mQ2tDbC71sE1XZEb0Zn3Jr+UjZI/bR+ernfigkxSW2KlXM8dtYF6Z9HZg=="
PBKDF2 = (
    "$7$101$ESYqB0IsRRATDnIp$d1IMDiQujUUBqCYLG+b6o0iq3f1dClZHonRRsNp7/aCAf/JLU/P7RwPCEeYp/QQHY8YSWq8Nss0HylD4oiRGvw=="
)
REFUSED = "-ERR 'Authorization Violation'"


def config(password):
    return f"""authorization {{ users: [ {{ user: joe, password: "{password}" }} ] }}
        listen: "127.0.0.1:-1"
        jetstream {{ store_dir: "@DIR@/js", max_mem: 64M, max_file: 1G }}
        websocket {{ listen: "127.0.0.1:-1", no_tls: true }}
        mqtt {{ listen: "127.0.0.1:-1" }}
        leafnodes {{ listen: "127.0.0.1:-1", authorization {{ user: edge, password: "{password}" }} }}
        """


def outcome(client):
    client.send("PING")
    while (line := client.line()) is not None and line != "PONG" and not line.startswith("-ERR"):
        pass
    return line


def logs_in_everywhere(server, configured):
    for password, right in (("s3cret", True), (configured, False)):
        login = {"name": "some", "pass": password}
        expected = "PONG" if right else REFUSED
        equal(outcome(Client(server.port(), user="joe", **login)), expected)
        equal(outcome(WebClient(server.port("websocket clients"), user="joe", **login)), expected)
        equal(outcome(Client(server.port("leafnode connections"), user="edge", **login)), expected)
        Device(server.port("MQTT clients"), "lamp", user="joe", password=password, expect=0 if right else 5)


def test_pbkdf2():
    with ServerProcess(PIPIT, config=config(PBKDF2)) as server:
        logs_in_everywhere(server.ready(), PBKDF2)
        log = server.stop()[1]
        check("Plaintext" not in log and "plain text" not in log, log)


def test_plaintext_warning_needs_a_plaintext_password():
    for user, is_warned in (("{ user: page }", False), (f'{{ user: joe, password: "{PBKDF2}" }}', False),
                            ("{ user: joe, password: s3cret }", True)):
        with ServerProcess(PIPIT, config=f'listen: "127.0.0.1:-1"\nauthorization {{ users: [{{ user: lamp }}, {user}] }}') as server:
            equal((user, "Plaintext passwords" in server.ready().stop()[1]), (user, is_warned))


def test_sha512_without_loading_openssl():
    with ServerProcess(PIPIT, config=config(SHA512)) as server:
        logs_in_everywhere(server.ready(), SHA512)
        check("libcrypto" not in Path(f"/proc/{server.pid}/maps").read_text(encoding="utf-8"))


def test_reload_checks_the_password_against_the_new_hash():
    with ServerProcess(PIPIT, config=config(SHA512)) as server:
        client = Client(server.ready().port(), user="joe", **{"pass": "s3cret"})
        equal(outcome(client), "PONG")
        text = server.config.read_text()
        server.config.write_text(text.replace(SHA512, PBKDF2))
        server.send(signal.SIGHUP)
        server.wait_log("Reloaded server configuration")
        equal(outcome(Client(server.port(), user="joe", **{"pass": "s3cret"})), "PONG")
        equal(outcome(client), "PONG")
        server.config.write_text(text.replace(SHA512, PBKDF2.replace("$101$", "$102$")))
        server.send(signal.SIGHUP)
        check(client.line() in (REFUSED, None))


def test_unsupported_hash_is_refused():
    with ServerProcess(PIPIT, config=config("$argon2id$v=19$canary")) as server:
        code, log = server.end()
        check(code == 1 and "server.conf:1:" in log and "unsupported kind" in log and "canary" not in log, log)


def test_too_many_iterations_are_refused():
    with ServerProcess(PIPIT, config=config(PBKDF2.replace("$101$", "$1000001$"))) as server:
        code, log = server.end()
        equal(code, 1)
        check("server.conf:1:" in log and "1 to 1000000 iterations" in log, log)


if __name__ == "__main__":
    tap([(name[5:], case) for name, case in list(globals().items()) if name.startswith("test_")])
