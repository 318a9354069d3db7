#!/usr/bin/env python3
"""Proves that the stores of a hub and its front open whole, and that a front offers what it did: subjects, fields, metrics,
and all that the programs page*.mts use of the browser SDK, with the documents in store-2-documents and store-2-rollups.

    fronts_test.py PIPIT [NODE]

With NODE it only runs these programs, which needs `npm ci` in tests/interop.
"""

import json
import os
import socket
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path

from tests.released.documents_store_test import documents_server
from tests.released.promises import (
    HERE,
    ask,
    await_equal,
    await_payloads,
    expected_of,
    holds,
    missing_metrics,
    running,
    unpacked,
)
from tests.released.visitors import REASON, SECRET, check_ban_of_gil, first_messages, gets_in, moderate, token
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, check, equal, tap, wait_until

HUB_STREAMS = """domain: hub, max_file_store: 32MB
  streams: [ { name: CHAT, subjects: ["chat.*"], duplicate_window: "876000h" } ]"""
FRONT = f"""http: "127.0.0.1:-1", history: [CHAT], presence: ["chat.*"], moderators: [mia], no_auth_user: mia
websocket {{ listen: "127.0.0.1:-1", no_tls: true, http_api: true }}
authorization {{
  users: [ {{ user: mia, password: mia }} ]
  openid {{ issuer: login, audience: chat, secret: ["another secret of thirty-two bytes or more", "{SECRET}"]
           sender_header: true, presence_claims: [aud] }}
}}"""


def hub_server(folder):
    return running(folder / "hub", 'server_name: hub, leafnodes { listen: "127.0.0.1:-1" }', HUB_STREAMS)


@contextmanager
def front_server(folder, name, hub):
    """`hub` is None for one that cannot be reached."""
    with socket.socket() as no_hub:
        no_hub.bind(("127.0.0.1", 0))
        port = hub.port("leafnode connections") if hub else no_hub.getsockname()[1]
        link = f'leafnodes {{ remotes [ {{ url: "nats-leaf://127.0.0.1:{port}", rooms: true }} ] }}'
        with running(folder / name, f"server_name: {name}\n{link}\n{FRONT}", "max_file_store: 32MB") as front:
            wait_until(lambda: front.get("/healthz?leaf-remotes-connected=true" if hub else "/healthz")[0] == 200)
            yield front


@contextmanager
def new_front():
    with (tempfile.TemporaryDirectory(prefix="pipit-released-") as folder, hub_server(Path(folder)) as hub,
          front_server(Path(folder), "front", hub) as front):
        yield front


def check_front(front, expected, message=None):
    """A `message` is sent to the lobby, and added to `expected`."""
    check_ban_of_gil(front, expected["until"])
    equal([name for name in ("fay", "dan") if gets_in(front, token(name))], ["fay"])  # unbanned, and logged out
    lobby = expected["lobby"]
    if message:
        with NatsClient(front.port(), **token("cy")) as cy:
            holds({"duplicate": True, "seq": 5}, ask(cy, "chat.lobby", b"", message_id="5"))
            lobby.append({"data": message, "Nats-Sequence": str(ask(cy, "chat.lobby", message.encode())["seq"])})
    holds(lobby, first_messages(front, "$PIPIT.LAST.9.chat.lobby", len(lobby)))


def stores_open_whole():
    expected = expected_of("store-2-fronts")
    with unpacked("store-2-fronts") as folder, hub_server(folder) as hub:
        with front_server(folder, "front", None) as front:
            check_front(front, expected)
        with front_server(folder, "new", hub) as front:
            check_front(front, expected, "at a new front")
        with front_server(folder, "front", hub) as front, NatsClient(hub.port()) as office, NatsClient(front.port()) as mia:
            check_front(front, expected, "at the old front")
            # The mirror and the source go on behind "old", which was purged from ALL.
            for origin, copy, payloads in (("TASKS", "COPY", ["old", "new"]), ("NEWS", "ALL", ["new"])):
                ask(office, origin, b"new")
                await_payloads(mia, copy, payloads)


def a_front_answers():
    def first(subject):
        return json.loads(first_messages(front, subject, 1)[0]["data"])

    with new_front() as front, NatsClient(front.port(), **token("cy")) as cy:
        cy.subscribe("chat.attic")
        await_equal(lambda: first("$PIPIT.COUNT.chat.attic")["count"], 1)
        wait_until(lambda: first("$PIPIT.PRESENCE.chat.attic")["present"])
        holds({"present": [{"id": "login#cy", "data": {"aud": "chat"}}]}, first("$PIPIT.PRESENCE.chat.attic"))
        check("login#cy" in str(first_messages(front, "$PIPIT.PRESENCE.chat.*", 2)), "a wildcard lists nobody")
        ban = moderate(front, "BAN", identity="login#gil", duration="1h", reason=REASON)
        holds({"fronts": {"confirmed": 1, "silent": []}}, ban)
        check_ban_of_gil(front, ban["until"])
        await_equal(lambda: missing_metrics(front, "pipit_front_"), [])


def run_page(name, server):
    def run(*command):
        done = subprocess.run(command, env=os.environ | {"NODE_PATH": str(packages)}, capture_output=True, text=True,
                              timeout=2 * PATIENCE_S, check=False)
        check(done.returncode == 0, done.stdout, done.stderr)

    packages, module = HERE.parent / "interop/node_modules", HERE.resolve().parents[1] / "server/package/page"
    entries = {"pipit-page": "pipit.js", "pipit-page/latest": "latest/latest.js", "pipit-page/yjs": "yjs/provider.js"}
    bundle = server.folder / "page.mjs"
    run(packages / ".bin/esbuild", HERE / name, "--bundle", "--format=esm", f"--outfile={bundle}",
        *(f"--alias:{entry}={module / file}" for entry, file in entries.items()))
    run(sys.argv[2], "--no-warnings", bundle,
        f"ws://127.0.0.1:{server.port('websocket clients')}", token("cy")["auth_token"])


def a_released_page_runs():
    with new_front() as front:
        run_page("page.mts", front)


def a_released_document_opens():
    with unpacked("store-2-documents") as folder, documents_server(folder) as server:
        run_page("page-2.mts", server)


def compacted_documents_open():
    with unpacked("store-2-rollups") as folder, documents_server(folder) as server:
        run_page("page-3.mts", server)


def logins_and_paused_edits_are_stored():
    with unpacked("store-2-rollups") as folder, documents_server(folder) as server:
        run_page("page-4.mts", server)


def unsent_messages_and_backups_are_read() -> None:
    with unpacked("store-2-rollups") as folder, documents_server(folder) as server:
        run_page("page-5.mts", server)


def gaps_and_unsent_increments_are_read() -> None:
    with unpacked("store-2-rollups") as folder, documents_server(folder) as server:
        run_page("page-6.mts", server)


if __name__ == "__main__":
    if sys.argv[2:]:
        tap([("page.mts runs with the module for pages", a_released_page_runs),
             ("page-2.mts runs, and opens the stored document", a_released_document_opens),
             ("page-3.mts runs, and opens the compacted documents", compacted_documents_open),
             ("page-4.mts runs, and stores its login and its paused edits", logins_and_paused_edits_are_stored),
             ("page-5.mts runs, and reads unsent messages and a backup", unsent_messages_and_backups_are_read),
             ("page-6.mts runs, and reads gaps and unsent increments", gaps_and_unsent_increments_are_read)])
    else:
        tap([("store-2-fronts opens whole: without the hub, at a new front, and together", stores_open_whole),
             ("a front has its subjects, fields and metrics", a_front_answers)], at_once=2)
