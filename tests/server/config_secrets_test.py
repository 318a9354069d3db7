#!/usr/bin/env python3
"""Proves that no configuration error repeats a secret from the environment or from a URL, and that each still names its cause.

config_secrets_test.py PIPIT
"""

import os
import signal
import sys
from pathlib import Path

from tests.support.server_process import ServerProcess, check, tap

PIPIT = str(Path(sys.argv[1]).resolve())
SECRET, DIGITS = "Xk29vQ7w", "73019284650192837465019"
OPENID = "authorization {{ openid {{ issuer: i, audience: a, {} }} }}"


def check_error(config: str, expected: str, value: str = "") -> None:
    with ServerProcess(PIPIT, config, args=["-t"], env=os.environ | {"VALUE": value, "OUTER": "$VALUE"}) as server:
        status, log = server.end()
    check(status == 1 and expected in log and SECRET not in log and DIGITS not in log, config, value, log)


def test_a_value_that_cannot_be_parsed() -> None:
    values = [start + SECRET for start in ("$", "{", "[$", "{a:$", "{include ", '"', "(")]
    for value in [*values, DIGITS, SECRET + ",x", SECRET + "\\q"]:
        for name in ("VALUE", "OUTER"):
            config = f"authorization {{ user: ann,\npassword: ${name} }}"
            check_error(config, "server.conf:2:11: Parse error: in the environment variable 'VALUE': ", value)
    check_error("port: $VALUE", "put a text that begins with $ in single quotes", "$" + SECRET)
    check_error("port: $VALUE", "string without its closing quote", '"' + SECRET)


def test_a_value_for_the_wrong_key() -> None:
    for config in (
        "listen: $VALUE",
        "jetstream: $VALUE",
        "write_deadline: $VALUE",
        "operator: $VALUE",
        "trusted_keys: $OUTER",
    ):
        check_error(config, "$OUTER" if "OUTER" in config else "$VALUE", SECRET)
    for value in SECRET, f"P@{SECRET}", f"{SECRET}?1":
        check_error("listen: $VALUE", "$VALUE", value)
        check_error(OPENID.format("keys_url: $VALUE"), "keys_url: $VALUE is not a URL", value)


def test_credentials_in_a_url() -> None:
    for url in (
        f"htps://ann:{SECRET}@127.0.0.1/keys",
        f"ann:{SECRET}@127.0.0.1/keys",
        f"https://ann:{SECRET}@127.0.0.1/keys",
        f"https://ann:{SECRET} x@127.0.0.1/keys",
        f"https://ann:{SECRET}/x@127.0.0.1/keys",
        f"https://ann:{SECRET}?x@127.0.0.1/keys",
        f"https://127.0.0.1:x/keys?key={SECRET}",
        f"https://127.0.0.1:x/keys?user=a@b&key={SECRET}",
    ):
        check_error(OPENID.format(f'keys_url: "{url}"'), "keys_url: ")
    url = f"nats://ann:{SECRET}@127.0.0.1:4222"
    for config in (
        'listen: "{}"',
        'client_advertise: "{}"',
        'operator: "{}"',
        OPENID.replace(" {} ", ' keys_file: "{}" '),
    ):
        check_error(config.format(url), "nats://[REDACTED]@127.0.0.1:4222")
    check_error(f'websocket {{ allowed_origins: ["{url}/a"] }}', "is not an origin")
    check_error(f"leafnodes {{ remotes: [ {{ url: nats://ann:a,{SECRET}@127.0.0.1:7422 }} ] }}", "unknown field")


def test_a_secret_does_not_become_a_host() -> None:
    remote = 'leafnodes {{ remotes: [ {{ url: "{}", proxy {{ url: "{}" }} }} ] }}'
    check_error(remote.format(f"nats://{SECRET}/x@127.0.0.1", ""), "percent-encode")
    for url in (f"ws://{SECRET}/x@127.0.0.1", f"wss://{SECRET}?x@127.0.0.1", f"ws://{SECRET}:12#x@127.0.0.1/path"):
        check_error(remote.format(url, ""), "percent-encode")
    check_error(
        remote.format("ws://127.0.0.1", f"http://{SECRET}@127.0.0.1"), "credentials belong in username and password"
    )


def test_a_reload() -> None:
    head = 'listen: "127.0.0.1:-1"\n'
    with ServerProcess(PIPIT, head, env=os.environ | {"VALUE": SECRET}) as server:
        server.ready().config.write_text(head + OPENID.format("keys_url: $VALUE"))
        server.send(signal.SIGHUP)
        check(SECRET not in server.wait_log("is not a URL").string)


if __name__ == "__main__":
    tap([(name[5:].replace("_", " "), case) for name, case in list(globals().items()) if name.startswith("test_")])
