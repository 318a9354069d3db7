#!/usr/bin/env python3
"""A simulated year of a server that nobody visits. Reports in TAP.

year_test.py PIPIT [--full] [--days DAYS] [--crowd NUMBER] [--only KIND ...] [--leak BYTES]

Each day brings accounts, users, pages, MQTT sessions, streams, consumers and leaf links with names that never come again,
and removes those of the day before. The server is killed or stopped only in the first half. In the second half its memory,
open files and disk level off. When everything is deleted, its allocated bytes and its ledger are within 1 MB of the start.

With --full, the same process runs for a second year. It must return to the start again, apart from that year's removed
accounts, and its resident memory must not grow.
Resident memory cannot return to the start, because glibc keeps partly used pages and a cache for each thread.
"""

import argparse
import json
import os
import signal
import subprocess
from collections.abc import Iterable
from contextlib import ExitStack, closing, suppress
from functools import partial
from statistics import median_low

from tests.memory.heap_probe import HeapProbe
from tests.memory.jetstream_scenarios import api, create_consumer, create_stream, publish_many
from tests.memory.weighing import MB, anonymous_bytes
from tests.mqtt.device import Device
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, WebSocket, attempts, check, equal, tap, wait_until

KINDS = ("accounts", "pages", "sessions", "streams", "links")
PARSER = argparse.ArgumentParser()
PARSER.add_argument("pipit")
PARSER.add_argument("--full", action="store_true", help="two years of 365 days instead of one of 24")
PARSER.add_argument("--days", type=int, help="the length of a year")
PARSER.add_argument("--crowd", type=int, default=40, help="users, pages and sessions of a day")
PARSER.add_argument("--only", nargs="+", choices=KINDS, default=KINDS, help="to find out what keeps memory")
PARSER.add_argument("--leak", type=int, default=0, help="bytes to leak each day, to check the test itself")
ARGS = PARSER.parse_args()
DAYS = ARGS.days or (365 if ARGS.full else 24)
DISK_LIMIT = 16 * MB
HOME = {"user": "home", "pass": "secret"}
REMOVED_ACCOUNT = 1400  # the bytes that it keeps until the next start, by docs/OPERATING.md
EMPTY_MARGINS = {"allocated": MB, "reported": MB, "files": 24, "disk": DISK_LIMIT // 2}  # above the start
SECOND_YEAR_MARGINS = EMPTY_MARGINS | {"allocated": MB + DAYS * REMOVED_ACCOUNT}
Figures = dict[str, int]


def config(day=None):
    """Without a day it has only what stays."""
    users = tenant = ""
    if day is not None:
        users = "".join(
            f'{{ user: u{day}x{n}, password: secret, permissions {{ publish: ["chat.{day}.*", "own.{day}.{n}.>"] }} }}\n'
            for n in range(ARGS.crowd)
        )
    if day is not None and "accounts" in ARGS.only:
        tenant = f"""T{day} {{
            jetstream: enabled, users: [ {{ user: t{day}, password: secret }} ], presence: ["chat.>"]
            mappings {{ "old.*": "new.{{{{wildcard(1)}}}}" }}
            imports: [ {{ stream: {{ account: HOME, subject: "news.>" }} }}, {{ service: {{ account: HOME, subject: ask }} }} ]
        }}"""
    return f"""listen: "127.0.0.1:-1"
        http: "127.0.0.1:-1"
        server_name: year
        reactors: 2
        memory_limit: 64MB
        max_closed_clients: 50    # the list for /connz would take up to a 64th of the limit
        authorization {{ timeout: 60 }}
        websocket {{ listen: "127.0.0.1:-1", no_tls: true, handshake_timeout: "60s" }}
        mqtt {{ listen: "127.0.0.1:-1" }}
        leafnodes {{ listen: "127.0.0.1:-1" }}
        jetstream {{ store_dir: store, max_file_store: {DISK_LIMIT}, sync_interval: "2m" }}
        accounts {{
          HOME {{
            jetstream: enabled, history: [CHAT], presence {{ subjects: ["chat.>"], grace: "1s" }}
            exports: [ {{ stream: "news.>" }}, {{ service: ask }} ]
            users: [ {{ user: home, password: secret }}\n{users} ]
          }}
          {tenant}
        }}"""


def reload(server, day=None):
    server.config.write_text(config(day))
    subprocess.run([ARGS.pipit, "--signal", f"reload={server.pid}"], check=True, capture_output=True)


def page_of(server, user):
    return NatsClient(0, WebSocket(server.port("websocket clients")), user=user, **{"pass": "secret"})


def device_of(server, name, user="home", **more):
    return Device(server.port("MQTT clients"), name, 5, user=user, password="secret", **more)


def accounts(server, home, day):
    """The next reload removes the account."""
    with NatsClient(server.port(), user=f"t{day}", **{"pass": "secret"}) as tenant:
        wait_until(lambda: "error" not in json.loads(tenant.request("$JS.API.INFO").data or '{"error": 1}'))
        create_stream(tenant, "OWN")
        create_consumer(tenant, "OWN", "reader")
        equal(publish_many(tenant, lambda n: f"OWN.{n}", 20, b"x" * 100), None)
        tenant.subscribe("news.>")
        tenant.subscribe(f"chat.{day}", 3)
        tenant.flush()
        home.publish(f"news.{day}", b"read it")
        equal(tenant.next().data, b"read it")
        tenant.publish("ask", b"why", reply=tenant.new_inbox())
        home.publish(home.answer(b"ask").reply, b"because")
        equal(tenant.next().data, b"because")
        check(api(tenant, "STREAM.DELETE.OWN")["success"])


def pages(server, home, day):
    """Each has a user with permissions of its own, and is in a room with history and presence."""
    with ExitStack() as stack:
        for n in range(ARGS.crowd):
            page = stack.enter_context(page_of(server, f"u{day}x{n}"))
            room = f"chat.{day}.{n // 4}"
            for sid, subject in enumerate((f"$PIPIT.LAST.5.{room}", f"$PIPIT.PRESENCE.{room}", f"own.{day}.{n}.>"), 2):
                page.subscribe(subject, sid)
            page.publish(room, b"hello")
            page.flush()
    home.flush()


def sessions(server, home, day):
    """Devices leave sessions with queued and retained messages, and come back to end them."""
    names = [f"lamp{day}x{n}" for n in range(ARGS.crowd // 2)]
    with closing(device_of(server, f"hub{day}")) as hub:
        for name in names:
            lamp = device_of(server, name, clean=False, properties=[(0x11, 3600)])
            equal(lamp.subscribe(f"lamps/{name}/#", qos=1), [1])
            lamp.goodbye()
            hub.publish(f"lamps/{name}/state", b"on", qos=1, retain=True)
        for name in names:
            hub.publish(f"lamps/{name}/state", b"", qos=1, retain=True)
            device_of(server, name).goodbye()
    home.flush()


def streams(_server, home, day):
    """Those of the day before are deleted. One stream stays, and rolls over."""
    for n in range(ARGS.crowd // 10):
        name = f"S{day}x{n}"
        create_stream(home, name, storage="memory" if n % 2 else "file", max_msgs_per_subject=2)
        create_consumer(home, name, f"c{day}", filter_subject=f"{name}.*")
        home.send(
            b"".join(
                home.frame(f"{name}.{each % 40}", b"x" * 300, header_block([(b"Nats-Msg-Id", b"%d" % each)]))
                for each in range(100)
            )
        )
        check(b"error" not in home.request(f"{name}.last", b"x").data)
        inbox = home.new_inbox()
        home.publish(f"$JS.API.CONSUMER.MSG.NEXT.{name}.c{day}", "10", reply=inbox)
        for each in range(10):
            if (reply := home.next().reply) and each % 2:
                home.publish(reply)
    equal(publish_many(home, lambda n: f"RING.{day}.{n}", 5 * ARGS.crowd, b"r" * 1000), None)
    delete_streams(home, f"S{day - 1}x")


def delete_streams(home, prefix):
    for name in api(home, "STREAM.NAMES")["streams"] or []:
        if name.startswith(prefix):
            check(api(home, f"STREAM.DELETE.{name}")["success"])


def links(server, home, day):
    """An edge with a new name connects, and announces subscriptions."""
    url = f"nats://home:secret@127.0.0.1:{server.port('leafnode connections')}"
    settings = (
        f'listen: "127.0.0.1:-1"\nserver_name: edge{day}\nreactors: 1\nleafnodes {{ remotes: [ {{ url: "{url}" }} ] }}'
    )
    with ServerProcess(ARGS.pipit, settings) as edge, NatsClient(edge.port()) as client:
        for n in range(ARGS.crowd):
            client.subscribe(f"edge.{day}.{n}.*", n + 2, wait=False)
        subject = f"edge.{day}.{ARGS.crowd - 1}.x"
        wait_until(lambda: subject[:-1] in server.get("/leafz?subs=1")[2])
        home.publish(subject, b"down")
        equal(client.next().data, b"down")


def live(server: ServerProcess, heap: HeapProbe, days: Iterable[int], resident: list[int]) -> None:
    """Appends the resident bytes at the end of each day to `resident`."""
    with NatsClient(server.port(), **HOME) as home:
        for name, subject, most in (("CHAT", "chat.>", MB // 8), ("RING", "RING.>", MB)):
            answer = api(home, f"STREAM.CREATE.{name}", {"name": name, "subjects": [subject], "max_bytes": most})
            check("error" not in answer, answer)
        home.subscribe("ask")
        for day in days:
            reload(server, day)
            for kind in ARGS.only:
                globals()[kind](server, home, day)
            server.forget_log()
            heap.leak(ARGS.leak)
            resident.append(anonymous_bytes(server.pid))


def ledger(server):
    """Without the caches. Buffers are spare ones here, because no message waits."""
    held = server.json("/varz")["memory"]["held_by"]
    return {kind: size for kind, size in held.items() if kind not in ("store_caches", "buffers")}


def figures(server: ServerProcess, heap: HeapProbe) -> Figures:
    """`memory` includes the heap's holes, which the ledger lists as "other". `reported` omits them."""
    disk = 0
    for file in (server.folder / "store").rglob("*"):
        with suppress(FileNotFoundError):
            disk += file.stat().st_blocks * 512
    held = ledger(server)
    return {"allocated": heap.allocated_bytes(), "memory": sum(held.values()), "reported": sum(held.values()) - held["other"],
            "files": len(os.listdir(f"/proc/{server.pid}/fd")), "disk": disk}


def exceeded(now: Figures, before: Figures, margins: Figures) -> list[str]:
    return [name for name, margin in margins.items() if now[name] > before[name] + margin]


def await_within(server: ServerProcess, heap: HeapProbe, before: Figures, margins: Figures) -> None:
    for _ in attempts():
        now = figures(server, heap)
        if not (grown := exceeded(now, before, margins)):
            print(f"# {now}", flush=True)
            return
    raise AssertionError(f"too much growth of {grown}: {now} after {before}; the ledger has {ledger(server)}")


def delete_everything(server: ServerProcess) -> None:
    with NatsClient(server.port(), **HOME) as home:
        delete_streams(home, ("S", "CHAT", "RING"))
    reload(server)


def first_year(server: ServerProcess, heap: HeapProbe, start: Figures, resident: list[int]) -> None:
    eighths = [range(DAYS * n // 8, DAYS * (n + 1) // 8) for n in range(8)]
    for days, how in zip(eighths, (signal.SIGKILL, signal.SIGINT) * 2, strict=False):
        live(server, heap, days, resident)
        server.stop(how)
        server.launch()
        server.ready()
    live(server, heap, [*eighths[4], *eighths[5]], resident)
    autumn = figures(server, heap)
    print(f"# {autumn} after three quarters", flush=True)
    for days in eighths[6:]:
        live(server, heap, days, resident)
        await_within(server, heap, autumn, {"memory": 2 * MB, "files": 16, "disk": DISK_LIMIT // 4})
    delete_everything(server)
    # A short year leaves few holes, so it also shows that the server returns free pages to the system.
    await_within(server, heap, start, EMPTY_MARGINS if ARGS.full else EMPTY_MARGINS | {"memory": MB})


def second_year(server: ServerProcess, heap: HeapProbe, start: Figures, resident: list[int]) -> None:
    live(server, heap, range(DAYS, 2 * DAYS), resident)
    delete_everything(server)
    await_within(server, heap, start, SECOND_YEAR_MARGINS)


def resident_memory_levels_off(resident: list[int]) -> None:
    """Compares the last quarters of both years by their medians, because the server trims its heap only at intervals."""
    equal(len(resident), 2 * DAYS)
    quarters = [median_low(resident[DAYS * n // 4:DAYS * (n + 1) // 4]) for n in range(8)]
    print(f"# resident KB by quarter: {[size // 1024 for size in quarters]}", flush=True)
    growth = quarters[7] - quarters[3]
    check(growth <= MB, f"resident memory grew by {growth // 1024} KB in the second year")


def a_leak_is_detected(server: ServerProcess, heap: HeapProbe, start: Figures) -> None:
    """Uses the margins that the last year has just met, so that only the leak can exceed them."""
    heap.leak(MB)
    now = figures(server, heap)
    check("allocated" in exceeded(now, start, SECOND_YEAR_MARGINS if ARGS.full else EMPTY_MARGINS), now, "after", start)


def main() -> None:
    with closing(HeapProbe(ARGS.pipit)) as heap, ServerProcess(ARGS.pipit, config(), **heap.popen) as server:
        start = figures(server.ready(), heap)
        print(f"# {start} at the start", flush=True)
        resident: list[int] = []
        cases = [(f"{DAYS} days of churn leave nothing behind", partial(first_year, server, heap, start, resident))]
        if ARGS.full:
            cases += [("a second year leaves nothing behind", partial(second_year, server, heap, start, resident)),
                      ("resident memory stops growing", partial(resident_memory_levels_off, resident))]
        tap([*cases, ("a planted leak exceeds the margin", partial(a_leak_is_detected, server, heap, start))])


main()
