#!/usr/bin/env python3
"""A simulated year of a server that nobody visits. Reports in TAP.

year_test.py PIPIT [--full] [--days DAYS] [--crowd NUMBER] [--only KIND ...]

Each day brings accounts, users, pages, MQTT sessions, streams, consumers and leaf links with names that never come again,
and removes those of the day before. The server is killed or stopped only in the first half. In the second half its memory,
open files and disk level off. When everything is deleted, its ledger is within 1 MB of its start, caches aside.
"""

import argparse
import json
import os
import signal
import subprocess
from contextlib import ExitStack, closing, suppress

from tests.memory.jetstream_scenarios import api, create_consumer, create_stream, publish_many
from tests.memory.weighing import MB
from tests.mqtt.device import Device
from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, WebSocket, attempts, check, equal, tap, wait_until

KINDS = ("accounts", "pages", "sessions", "streams", "links")
PARSER = argparse.ArgumentParser()
PARSER.add_argument("pipit")
PARSER.add_argument("--full", action="store_true", help="365 days in place of 24")
PARSER.add_argument("--days", type=int)
PARSER.add_argument("--crowd", type=int, default=40, help="users, pages and sessions of a day")
PARSER.add_argument("--only", nargs="+", choices=KINDS, default=KINDS, help="to find out what keeps memory")
ARGS = PARSER.parse_args()
DAYS = ARGS.days or (365 if ARGS.full else 24)
DISK_LIMIT = 16 * MB
HOME = {"user": "home", "pass": "secret"}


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


def live(server, days):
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


def ledger(server):
    """Without the caches. Buffers are spare ones here, because no message waits."""
    held = server.json("/varz")["memory"]["held_by"]
    return {kind: size for kind, size in held.items() if kind not in ("store_caches", "buffers")}


def figures(server):
    disk = 0
    for file in (server.folder / "store").rglob("*"):
        with suppress(FileNotFoundError):
            disk += file.stat().st_blocks * 512
    return {"memory": sum(ledger(server).values()), "files": len(os.listdir(f"/proc/{server.pid}/fd")), "disk": disk}


def await_within(server, before, margins):
    for _ in attempts():
        now = figures(server)
        if all(now[name] <= before[name] + margin for name, margin in margins.items()):
            print(f"# {now}", flush=True)
            return
    raise AssertionError(f"{now} after {before}; the ledger has {ledger(server)}")


def year():
    eighths = [range(DAYS * n // 8, DAYS * (n + 1) // 8) for n in range(8)]
    with ServerProcess(ARGS.pipit, config()).ready() as server:
        start = figures(server)
        print(f"# {start} at the start", flush=True)
        for days, how in zip(eighths, (signal.SIGKILL, signal.SIGINT) * 2, strict=False):
            live(server, days)
            server.stop(how)
            server.launch()
            server.ready()
        live(server, [*eighths[4], *eighths[5]])
        autumn = figures(server)
        print(f"# {autumn} after three quarters", flush=True)
        for days in eighths[6:]:
            live(server, days)
            await_within(server, autumn, {"memory": 2 * MB, "files": 16, "disk": DISK_LIMIT // 4})
        with NatsClient(server.port(), **HOME) as home:
            delete_streams(home, ("S", "CHAT", "RING"))
        reload(server)
        await_within(server, start, {"memory": MB, "files": 24, "disk": DISK_LIMIT // 2})


tap([(f"{DAYS} days of churn leave nothing behind", year)])
