#!/usr/bin/env python3
"""Proves that links are compressed as between two nats-servers: in both roles, with TLS and by WebSocket. Chunks that are
not valid come from a socket of this test.

    compression_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import contextlib
import json
import random
import socket
import subprocess
import tempfile
from pathlib import Path

from tests.leaf.joined import BY_THE_LINE, JOINED, PIPIT, both_ways, cases, is_older, leaf_port, meet
from tests.leaf.remotes_test import make_certificate, reload
from tests.support.line import Line
from tests.support.server_process import ServerProcess, Skipped, check, equal, genuine_server, tap, wait_until

SERVER = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1"\n'
TELEMETRY = b"".join(b'{"device":"pump-%d","unit":"bar","pressure":%d}' % (n % 7, n % 50) for n in range(20_000))
S2_BEGIN = b"\xff\x06\x00\x00S2sTwO"


def hub_config(more, beside=""):
    return f'{SERVER}server_name: hub\nleafnodes {{ listen: "127.0.0.1:-1", no_advertise: true {more} }}\n{beside}'


def setting(mode):
    return f", compression: {mode}" if mode else ""


def pairs():
    """(hub, edge): Pipit with itself, and with a genuine server in both roles if that knows compression."""
    yield PIPIT, PIPIT
    if not is_older(10):
        yield genuine_server(), PIPIT
        yield PIPIT, genuine_server()


@contextlib.contextmanager
def linked(binaries, there, here, websocket="", **slow):
    """`there` goes into the hub's `leafnodes`, `here` into the remote, and `websocket` into that block of the hub."""
    beside = f'websocket {{ listen: "127.0.0.1:-1", {websocket} }}' if websocket else ""
    with ServerProcess(binaries[0], config=hub_config(there, beside)) as hub:
        port = int(hub.wait_log(r"Listening for websocket clients on \S*:(\d+)")[1]) if websocket else leaf_port(hub)
        scheme = "nats" if not websocket else "ws" if "no_tls" in websocket else "wss"
        with Line(port, **slow) as line:
            remote = f'url: "{scheme}://127.0.0.1:{line.port}" {BY_THE_LINE} {here}'
            config = f"{SERVER}server_name: edge\nleafnodes {{ remotes [ {{ {remote} }} ] }}"
            with ServerProcess(binaries[1], config=config) as edge:
                for server in (hub, edge):
                    wait_until(lambda server=server: any(one["subscriptions"] for one in links(server.ready())))
                yield hub, edge, line


def links(server):
    return server.json("/leafz")["leafs"] or []


def modes(*servers):
    return [links(server)[0]["compression"] for server in servers]


def shrinks(hub, edge, line):
    """Whether TELEMETRY took less than half its size, to the hub and to the edge. Other messages have to pass, too."""
    found = []
    for listener, speaker in both_ways(hub, edge):
        listener.subscribe("x")
        meet(listener, speaker)
        before = line.moved
        speaker.publish("x", TELEMETRY)
        check(listener.next().data == TELEMETRY)
        found.append(line.moved - before < len(TELEMETRY) // 2)
        payloads = [random.Random(size).randbytes(size) for size in (0, 1, 65_536, 300_000)]
        speaker.send(b"".join(speaker.frame("x", payload) for payload in payloads))
        check([listener.next().data for _ in payloads] == payloads)
        listener.close()
    equal(line.accepted, 1)
    return found


def test_modes():
    at_once = '{ mode: s2_auto, rtt_thresholds: ["0s", "1h"] }'
    never = '{ mode: s2_auto, rtt_thresholds: ["1h"] }'
    for there, here, agreed in (
        ("s2_fast", "s2_best", ["s2_fast", "s2_best"]),
        ("s2_better", "accept", ["s2_better", "s2_better"]),
        ("accept", never, ["s2_fast", "s2_uncompressed"]),
        (at_once, never, ["s2_fast", "s2_uncompressed"]),
        ("accept", "accept", ["off", "off"]),
        ("off", "s2_fast", ["off", "off"]),
        ("s2_fast", "false", ["off", "off"]),
    ):
        for binaries in pairs():
            with linked(binaries, setting(there), setting(here)) as (hub, edge, line):
                compressed = [mode not in ("off", "s2_uncompressed") for mode in reversed(agreed)]
                equal([binaries, modes(hub, edge), shrinks(hub, edge, line)], [binaries, agreed, compressed])


def test_a_long_round_trip_is_compressed_by_default():
    for binaries in pairs():
        with linked(binaries, "", "", delay_s=0.06) as (hub, edge, _):
            wait_until(lambda hub=hub, edge=edge: modes(hub, edge) == ["s2_best"] * 2)


def test_tls_and_websocket():
    fast = setting("s2_fast")
    with tempfile.TemporaryDirectory() as folder:
        files = make_certificate(f"{folder}/hub")
        trust = f'ca_file: "{folder}/hub.pem"'
        for there, here, websocket in (
            (f", tls {{ {files} }}", f", tls {{ {trust} }}", ""),
            (f", tls {{ {files}, handshake_first: true }}", f", tls {{ {trust}, handshake_first: true }}", ""),
            ("", "", "no_tls: true"),
            ("", f", tls {{ {trust} }}", f"tls {{ {files} }}"),
        ):
            for binaries in pairs():
                with linked(binaries, fast + there, fast + here, websocket) as (hub, edge, line):
                    equal([modes(hub, edge), shrinks(hub, edge, line)], [["s2_fast"] * 2, [True, True]])


def test_a_websocket_keeps_its_frames_visible():
    """Unless S2 is asked for; and never both kinds of compression."""
    fast = setting("s2_fast")
    for binaries in pairs():
        for there, here, websocket, compressed in (
            ("", "", "no_tls: true", False),
            (fast, fast + ", ws_compression: true", "no_tls: true, compression: true", True),
        ):
            with linked(binaries, there, here, websocket) as (hub, edge, line):
                equal(modes(hub if binaries[0] == PIPIT else edge), ["off"])
                equal(shrinks(hub, edge, line), [compressed] * 2)


def test_a_hub_without_time_for_another_round_trip():
    if is_older(10):
        raise Skipped("nats-server compresses from 2.10 on")
    with linked((genuine_server(), PIPIT), ", authorization { timeout: 1.5 }", "", delay_s=0.4) as (_, edge, _):
        edge.wait_log("is made without compression")
        equal(modes(edge), ["off"])


def test_a_reload():
    with linked((PIPIT, PIPIT), setting("off"), setting("accept")) as (hub, edge, _):
        reload(hub, hub_config(setting("s2_fast")))
        edge.wait_log(JOINED, 2)
        equal(modes(edge), ["s2_fast"])


def test_settings_that_are_refused():
    for value, fault in (
        ("gzip", 'unsupported compression mode "gzip"'),
        ('{ rtt_thresholds: ["20ms", "10ms"] }', "ascending order"),
        ('{ rtt_thresholds: ["0s"] }', "at least one value"),
        ('{ rtt_thresholds: ["1s", "2s", "3s", "4s", "5s"] }', "4 values at most"),
    ):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "conf").write_text(hub_config(setting(value)))
            ran = subprocess.run([PIPIT, "-t", "-c", f"{folder}/conf"], capture_output=True, text=True, check=False)
            check(ran.returncode != 0 and fault in ran.stdout + ran.stderr, ran)


def chunk(kind, content, holds=b""):
    """`holds`: the uncompressed bytes, for the checksum."""
    crc = 0xFFFFFFFF
    for byte in holds:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    crc ^= 0xFFFFFFFF
    checksum = ((crc >> 15 | crc << 17) + 0xA282EAD8) & 0xFFFFFFFF
    return bytes([kind]) + (len(content) + 4).to_bytes(3, "little") + checksum.to_bytes(4, "little") + content


def plain(text):
    return chunk(1, text, text)


def test_chunks_that_are_not_valid():
    """Each ends the connection. Before the login a chunk may hold 64 KiB, and then 4 MiB."""
    login = S2_BEGIN + plain(b"CONNECT " + json.dumps({"name": "peer"}).encode() + b"\r\n")
    for sent, answer in (
        (b"CONNECT {}\r\n", None),
        (S2_BEGIN + chunk(1, b"CONNECT {}\r\n", b"other bytes"), None),
        (S2_BEGIN + b"\x01\x00\x00\x02", None),  # only the head of 128 KiB
        (S2_BEGIN + b"\xfe\x00\x00\x02", None),  # of padding
        (S2_BEGIN + plain(b'INFO {"compression":"s2_fast"}\r\n'), b"Authorization Violation"),
        (login + chunk(0, b"\x80\x80\x08"), "a compressed block is corrupt"),  # says 128 KiB, and has none
        (login + chunk(0, b"\x81\x80\x80\x02"), "a compressed block is larger than the format allows"),
        (login + b"\x01\xff\xff\xff", "a compressed chunk has an invalid size"),
    ):
        config = hub_config(', compression { mode: auto, rtt: ["1h"] }, authorization { timeout: "1h" }')
        with ServerProcess(PIPIT, config=config) as hub:
            with socket.create_connection(("127.0.0.1", leaf_port(hub)), timeout=60) as peer:
                lines = peer.makefile("rb")
                lines.readline()
                peer.sendall(b'INFO {"compression":"s2_auto"}\r\n')
                equal(lines.read(len(S2_BEGIN)), S2_BEGIN)
                peer.sendall(sent)
                rest = lines.read()
            if isinstance(answer, str):
                hub.wait_log(f"Leafnode connection closed: the compressed stream is not valid: {answer}")
            else:
                check(b"connect_info" not in rest and (answer or b"") in rest, rest)


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)
