#!/usr/bin/env python3
"""Proves that a withdrawn OpenID key stops working, and that expiring certificates and replaced settings are reported.

    warnings_test.py PIPIT_SHORT_MINUTES
"""

import json
import os
import re
import signal
import ssl
import subprocess
import tempfile
from functools import partial
from pathlib import Path

from tests.server.openid_test import EC, ISSUER, PIPIT, REFUSED, RSA, failed_parts, first_answer, openssl, rest
from tests.support.dated_certificates import issue_dated
from tests.support.server_process import Client, ServerProcess, check, equal, tap, wait_until
from tests.support.web_server import WebServer, send

PORTS = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1"\n'
EXPIRED = ["-ERR 'User Authentication Expired'"]


def a_withdrawn_key(source, by_reload):
    def publish(text):
        file.with_suffix(".new").write_text(text)
        file.with_suffix(".new").replace(file)
        if by_reload:
            server.send(signal.SIGHUP)

    def key_set(*keys):
        return json.dumps({"keys": [key.public() for key in keys]})

    with tempfile.TemporaryDirectory() as folder, WebServer(lambda handler: send(handler, file.read_bytes())) as web:
        file = Path(folder, "keys")
        file.write_text(key_set(RSA, EC))
        place = web.address if source == "keys_url" else file
        config = PORTS + f'authorization {{ openid {{ issuer: "{ISSUER}", audience: chat, {source}: "{place}" }} }}'
        minute_ns = 3600 * 10**9 if by_reload else 10**8
        with ServerProcess(PIPIT, config, env={**os.environ, "PIPIT_MINUTE_NS": str(minute_ns)}) as server:
            port, leaked = server.ready().port(), EC.token()
            honest, thief = (Client(port, protocol=0, auth_token=token) for token in (RSA.token(), leaked))
            equal([honest.flush(), thief.flush()], [[], []])
            publish(key_set(RSA))
            equal(rest(thief), EXPIRED)
            equal(first_answer(port, leaked), REFUSED)
            if source == "keys_file" and by_reload:
                return  # a reload refuses a file without keys

            if source == "keys_file":
                aside = file.rename(file.with_suffix(".aside"))
                wait_until(lambda: failed_parts(server))
                equal([honest.flush(), first_answer(port, RSA.token())], [[], "PONG"])
                aside.rename(file)
                wait_until(lambda: not failed_parts(server))

            publish("<html>maintenance</html>")
            wait_until(lambda: failed_parts(server))
            equal([honest.flush(), first_answer(port, RSA.token())], [[], "PONG"])

            publish(key_set())
            equal(rest(honest), EXPIRED)
            equal(first_answer(port, RSA.token()), REFUSED)
            wait_until(lambda: "the key set has no key" in server.get("/overviewz")[2])

            publish(key_set(RSA))
            wait_until(lambda: not failed_parts(server))
            equal(first_answer(port, RSA.token()), "PONG")


def expiring_certificates():
    def issue(name, days, issuer=None):
        return issue_dated(Path(folder, name), 90, days, issuer and Path(folder, issuer))

    def write_files(days):
        Path(folder, "bundle").write_text(issue("unused", 1) + issue("root", 1) + issue("root", 900))
        middle = issue("middle", days, "root")
        Path(folder, "chain").write_text(issue("site", 900, "middle") + middle)
        issue("edge", days + 1, "root")
        issue("hub", days + 2)

    def warnings():
        return sorted(re.sub(r" of (?!leaf).*| expires in.*", "", each["what"]) for each in server.json("/overviewz")["reasons"]
                      if each["kind"] == "certificate")

    with tempfile.TemporaryDirectory() as folder, WebServer(lambda handler: None) as no_hub:
        write_files(5)
        config = PORTS + f"""
            tls {{ cert_file: "{folder}/chain", key_file: "{folder}/site.key", ca_file: "{folder}/bundle", verify: true }}
            leafnodes {{ remotes: [{{ url: "tls://127.0.0.1:{no_hub.server_port}"
              tls {{ cert_file: "{folder}/edge.pem", key_file: "{folder}/edge.key", ca_file: "{folder}/hub.pem" }} }}] }}"""
        with ServerProcess(PIPIT, config) as server:
            server.ready()
            wait_until(warnings)
            equal(warnings(), ["A certificate authority of leafnodes.remotes[0]", "An intermediate certificate",
                               "The certificate of leafnodes.remotes[0]"])
            end = openssl("x509", "-in", f"{folder}/middle.pem", "-noout", "-enddate").decode().strip().split("=")[1]
            metric = re.search(r"^pipit_tls_earliest_expiry_seconds\S* (\S+)", server.get("/metrics")[2], re.MULTILINE)
            equal(float(metric[1]), ssl.cert_time_to_seconds(end))
            write_files(500)
            server.send(signal.SIGHUP)
            wait_until(lambda: not warnings())


def short_lived_certificates():
    """Each row has the age and the remaining days of a port's certificates, and the one that needs a warning."""
    for dates, expected in (([(0, 1)], []), ([(5.9, 2.1)], []), ([(6.1, 1.9)], ["site0"]), ([(300, 14.1)], []),
                            ([(300, 13.9)], ["site0"]), ([(0, 1), (300, 10)], ["site1"]),
                            ([(7, 1), (300, 10)], ["site0"])):
        with tempfile.TemporaryDirectory() as folder:
            def files(name, age_days, days_left):
                issue_dated(Path(folder, name), age_days, days_left)
                return f'{{ cert_file: "{folder}/{name}.pem", key_file: "{folder}/{name}.key" }}'

            certs = ", ".join(files(f"site{number}", *each) for number, each in enumerate(dates))
            # The warning for this port shows that health has looked at the certificates.
            fence = f'websocket {{ listen: "127.0.0.1:-1", tls {files("fence", 90, 1)} }}'
            with ServerProcess(PIPIT, f"{PORTS}tls {{ certs: [{certs}] }}\n{fence}") as server:
                server.ready()
                wait_until(lambda: "fence.pem" in server.get("/overviewz")[2])
                reasons = [each["todo"] for each in server.json("/overviewz")["reasons"]]
                equal((dates, sorted(re.findall(r"(\w+)\.pem", str(reasons)))), (dates, ["fence", *expected]))


def replaced_settings():
    config = PORTS + """authorization { user: a, password: confidential }
        SIZE: 1MB, max_payload: $SIZE, SIZE: 8MB, max_pending: $SIZE, debug: false, debug: false
        authorization { user: b, password: b, timeout: 5, Timeout: 6 }
        max_conn: 10, max_connections: 20, max_subs: 5, max_subscriptions: 5"""
    notice = r'server.conf:4:\d+: "authorization" replaces the earlier "authorization" at \S*server.conf:2:'
    with ServerProcess(PIPIT, config) as server:
        server.ready().wait_log(notice)
        server.send(signal.SIGHUP)
        server.wait_log(notice, 2)
        tested = subprocess.run([PIPIT, "-t", "-c", server.config], capture_output=True, text=True, check=True).stderr
        equal(re.findall(r'"(\w+)" replaces', tested), ["authorization", "Timeout", "max_connections"])
        check("is valid" in tested and "confidential" not in tested)


def several_providers():
    blocks = "".join(f'openid {{ issuer: {name}, audience: chat, secret: "{name * 32}" }}\n' for name in "ab")
    with ServerProcess(PIPIT, PORTS + f"authorization {{ {blocks} }}") as server:
        check("replaces" not in server.ready().stop()[1])


if __name__ == "__main__":
    tap([*((f"a withdrawn key, {source}, {'reload' if by_reload else 'idle'}", partial(a_withdrawn_key, source, by_reload))
           for source in ("keys_url", "keys_file") for by_reload in (False, True)),
         ("short-lived certificates", short_lived_certificates),
         ("expiring certificates", expiring_certificates), ("replaced settings", replaced_settings),
         ("a second openid block replaces nothing", several_providers)], at_once=6)
