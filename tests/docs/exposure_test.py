#!/usr/bin/env python3
"""Proves that no example lets strangers from the network in. It starts each configuration and command line of the manual,
the man page, docs/examples and the packages in a copy of this machine (sandbox.py). On each port that is not bound to
loopback, another machine without a login has to be refused, or to have permissions that limit it. No configuration may need
protected mode for that, because it would then refuse the clients for which it was written.

    exposure_test.py PIPIT
"""
import json
import os
import re
import shlex
import ssl
import sys
from functools import partial
from pathlib import Path

from tests.docs.markdown import CODE_SPAN
from tests.docs.operating_test import PAGES, make_certificates
from tests.docs.sandbox import ROOT, run_inside
from tests.mqtt.device import Device
from tests.support import own_network
from tests.support.project_files import project_files
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, WebSocket, check, equal, tap

# It replaces the `nats` images, which are open, too. A container's ports are closed until its user publishes them.
OF_THE_IMAGE = "server/package/image/nats-server.conf"
# $NAME is a machine's address in a private network.
VARIABLES = {"NAME": '"0.0.0.0"', "ADDRESS": '"127.0.0.1:8080"', "PAGE": '"http://127.0.0.1:8000"', "VAN": "van",
             "HUB": '"nats://127.0.0.1:7422"', "COPIES": "copies", "PASSWORD": "secret",
             "WEBSOCKET": '"127.0.0.1:8080"', "MONITOR": '"127.0.0.1:8222"'}
PORT = re.compile(r"\b(?:listen|listeners|port|host)\s*[:={\[]|\b(?:websocket|mqtt)\s*:?\s*\{")
LISTENER = re.compile(r"Listening for (\w+) \w+ on (?:(\w+)://)?(\S+):(\d+)\b")
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE


def man_page_examples():
    text = (ROOT / "docs/pipit.1").read_text().replace("\\-", "-")
    return re.findall(r"(?ms)^\.nf\n(.*?)^\.fi$", text)


def shipped(ending):
    return [*project_files(ROOT, "docs/examples/", ending), *project_files(ROOT, "server/package/", ending)]


def configurations():
    """Pairs of place and text. A block that names no file and no port is a part of a configuration, and is left out."""
    found = [(str(block), block.text) for page in PAGES.values() for block in page.blocks
             if block.language == "conf" and (block.path or PORT.search(block.text))]
    found += [("docs/pipit.1", text) for text in man_page_examples() if not text.startswith("pipit")]
    found += [(name, (ROOT / name).read_text()) for name in shipped(".conf") if not name.endswith("/nginx.conf")]
    return [(place, text) for place, text in found if place != OF_THE_IMAGE]


def command_lines():
    """The flags of those that start a server without a configuration."""
    lines = [line for text in man_page_examples() for line in text.splitlines()]
    for page in PAGES.values():
        lines += [line for block in page.blocks if block.language in ("", "sh") for line in block.text.splitlines()]
        lines += [span.strip("`") for line in page.prose for span in CODE_SPAN.findall(line) if " " in span]
    commands = [shlex.split(line.rstrip("& "), comments=True)[1:] for line in lines
                if re.match(r"\s*(?:\S*/)?pipit(?: +-|\s*$|\s+[#&])", line)]
    others = {"-c", "--config", "-t", "--signal", "-h", "--help", "-v", "--version", "--commit"}
    return [flags for flags in commands if not others & {flag.partition("=")[0] for flag in flags}]


def alone(config):
    """For a server without the other machines that the example names."""
    config = re.sub(r"(?m)^cluster \{.*\}$", "", config)
    return re.sub(r'(://(?:[^@"/\s]*@)?)[a-z][\w.-]*', r"\g<1>127.0.0.1", config)


def stranger_may_publish(kind, scheme, port):
    wire = own_network.dial(port, PATIENCE_S)
    if kind.lower() == "mqtt":
        wrap = TLS.wrap_socket if scheme == "tls" else None
        return Device(wire, "stranger", expect=None, wrap=wrap).connack()[1] == 0
    client = Client(WebSocket(wire, tls=TLS if scheme == "wss" else None) if kind == "websocket" else wire)
    if kind != "websocket" and client.info.get("tls_required"):
        client.socket = TLS.wrap_socket(client.socket)
    is_leaf = kind.startswith("leaf")
    client.send('CONNECT {"verbose":false,"name":"stranger"}\r\n' + ("" if is_leaf else "PUB any.subject 0\r\n\r\n") + "PING")
    while (line := client.line()) and line != "PONG" and not line.startswith("-ERR"):
        pass
    client.close()
    return line == "PONG"


def open_ports(config=None, flags=(), may_be_protected=False):
    if config:  # it runs in a folder of its own
        config = re.sub(r'"(site\.\w+|public|docs/examples|keys\.json)"', r'"/tmp/\1"', alone(config))
    with ServerProcess("/usr/bin/pipit", config, flags) as server:
        log = server.wait_log(r"(?s)\A.*Server is ready")[0]
        listeners = LISTENER.findall(log)
        check(listeners, "it names no port:", log)
        check(may_be_protected or "serves only loopback" not in log, "it refuses other machines:", log)
        # The log does not say whether an entry of `listeners` has TLS.
        has_tls = re.findall(r':(\d+)", tls\b', config or "")
        return [f"{kind} on {host}:{port}" for kind, scheme, host, port in listeners if host not in ("127.0.0.1", "[::1]")
                and stranger_may_publish(kind, scheme or ("tls" if port in has_tls else ""), int(port))]


def is_closed(config=None, flags=()):
    found = open_ports(config, flags, may_be_protected=config is None)
    check(not found, "open without a login:", found)


def open_ports_are_found():
    ports = "websocket { port: 8080, no_tls: true }, mqtt { port: 1883 }, leafnodes { port: 7422 }"
    equal(len(open_ports(ports, ["-a", "0.0.0.0"])), 4)
    equal(open_ports(ports, may_be_protected=True), [])
    equal(open_ports(flags=["-a", "0.0.0.0", "-m", "8222"]), ["client on 0.0.0.0:4222"])
    check(len(configurations()) > 20 and command_lines(), "the examples are not found")


def programs_stay_on_this_machine():
    """Each kind of port has a host of its own, and binds to all addresses by default."""
    programs = {str(block): block.text for page in PAGES.values() for block in page.blocks if block.language == "cpp"}
    programs |= {Path(name).name: (ROOT / name).read_text() for name in shipped(".cc")}
    for place, text in programs.items():
        code = re.sub(r"//.*", "", text)
        blocks = re.findall(r"options\.(\w+\.)port =", code)
        if "pipit::Options options" in code and "dont_listen = true" not in code:
            blocks.append("")
        for block in blocks:
            check(re.search(rf'options\.{block}host = [^;]*"127\.0\.0\.1"', code), place, f"does not set options.{block}host")


def containers_publish_on_loopback():
    """The server in the image asks for no login."""
    published = [port for page in PAGES.values() for block in page.blocks if block.language == "yaml"
                 for ports in re.findall(r"\bports: (\[.*\])", block.text) for port in json.loads(ports)]
    published += [port for page in PAGES.values() for line in page.lines if re.search(r"\b(?:docker|podman) run\b", line)
                  for port in re.findall(r" (?:-p|--publish)[ =](\S+)", line)]
    check(published, "the manual publishes no port")
    equal([port for port in published if not port.startswith("127.0.0.1:")], [])


def main():
    if sys.argv[1:] != ["inside"]:
        return run_inside(sys.argv[1], sys.executable, __file__, "inside")
    os.chdir("/tmp")
    own_network.add_addresses()
    os.environ.update(VARIABLES)
    for folder in "public", "docs/examples":
        Path(folder).mkdir(parents=True)
    make_certificates()
    key = {"kty": "RSA", "e": "AQAB", "n": "_" * 341 + "w"}  # nobody logs in by it
    Path("keys.json").write_text(json.dumps({"keys": [key]}))
    return tap([("open ports are found", open_ports_are_found),
                *((place, partial(is_closed, text)) for place, text in configurations()),
                *((shlex.join(["pipit", *flags]), partial(is_closed, flags=flags)) for flags in command_lines()),
                ("programs stay on this machine", programs_stay_on_this_machine),
                ("containers publish their ports on loopback", containers_publish_on_loopback)])


if __name__ == "__main__":
    main()
