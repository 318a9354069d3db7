#!/usr/bin/env python3
"""Proves where a broker without a store_dir keeps its streams: in no temporary folder, unless that is asked for or in use.

    default_store_test.py PIPIT
"""
import os
import shutil
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, Skipped, check, equal, genuine_server, tap

PIPIT = os.path.realpath(sys.argv[1])
CONFIG = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\njetstream { %s }\n'
UNSHARE = ["unshare", "--user", "--map-root-user", "--mount"]
# Runs a program with ROOT/tmp as its /tmp. What the test needs from the real /tmp stays in its place.
PRIVATE_TMP = """
for kept in "$ROOT" "$PWD" "$PROGRAM"; do
  case $kept in /tmp/*) top=${kept#/tmp/}; top=${top%%/*};; *) continue;; esac
  if [ -d "/tmp/$top" ]; then mkdir -p "$ROOT/tmp/$top"; else touch "$ROOT/tmp/$top"; fi
  mount --rbind "/tmp/$top" "$ROOT/tmp/$top" || exit
done
if [ -n "$MOUNT" ]; then mount $MOUNT || exit; fi
mount --rbind "$ROOT/tmp" /tmp && exec "$PROGRAM" "$@"
"""


def launch(root, settings="", program=PIPIT, args=(), **variables):
    unset = ("TMPDIR", "TMP", "TEMP", "TEMPDIR", "STATE_DIRECTORY", "XDG_STATE_HOME")
    inherited = {name: value for name, value in os.environ.items() if name not in unset}
    own = {"ROOT": root, "PROGRAM": os.path.realpath(shutil.which(program)), "HOME": root / "home"} | variables
    return ServerProcess(root / "wrapper", CONFIG % settings, args, env=inherited | {name: str(value) for name, value in own.items()})


def run(root, *streams, **how):
    """Creates the streams. Returns the names of all, the store_dir below `root`, and whether the log calls it temporary."""
    with launch(root, **how) as server, NatsClient(server.ready().port()) as client:
        for name in streams:
            api(client, f"STREAM.CREATE.{name}", {"name": name})
        names = api(client, "STREAM.NAMES")["streams"] or []
        folder = Path(server.json("/jsz")["config"]["store_dir"]).parent
        return names, str(folder).removeprefix(str(root))[1:], "Temporary storage" in server.stop()[1]


def refuses(root, text, **how):
    for args in ["-t"], []:
        with launch(root, args=args, **how) as server:
            status, log = server.end()
        check(status == 1 and "-sd" in log and text in log, log)


def survives_a_reboot(root):
    with launch(root, args=["-t"]) as tested:
        equal((tested.end()[0], (root / "home").exists()), (0, False))
    equal(run(root, "A"), (["A"], "home/.local/state/pipit", False))
    check(not (root / "tmp/nats").exists())
    equal(run(root)[0], ["A"])


def by_environment(root):
    equal(run(root, XDG_STATE_HOME=root / "xdg")[1], "xdg/pipit")
    equal(run(root, XDG_STATE_HOME=root / "xdg", STATE_DIRECTORY=f"{root}/first:{root}/second")[1], "first")
    equal(run(root, STATE_DIRECTORY=root / "first", TMPDIR="/tmp"), ([], "tmp/nats", True))
    equal(run(root)[1], "home/.local/state/pipit")  # an empty temporary store does not count


def by_domain(root):
    state = {"STATE_DIRECTORY": root / "state"}
    equal(run(root, "E", settings="domain: early", **state)[1], "state/nats-early")
    equal(run(root, "A", **state)[:2], (["A"], "state"))
    equal(run(root, settings="domain: added", **state)[:2], (["A"], "state"))
    equal(run(root, settings="domain: early", **state)[0], ["E"])


def keeps_old_streams(root):
    run(root, "D", settings="domain: d", TMPDIR="/tmp")
    equal(run(root, settings="domain: d"), (["D"], "tmp/nats-d", True))
    run(root, "A", TMPDIR="/tmp")
    equal(run(root), (["A"], "tmp/nats", True))


def keeps_those_of_nats_server(root):
    if not genuine_server():
        raise Skipped("no nats-server")
    run(root, "A", program=genuine_server(), TMPDIR="/tmp")
    equal(run(root), (["A"], "tmp/nats", True))


def streams_in_both(root):
    run(root, "NEW")
    equal(run(root, "OLD", TMPDIR="/tmp")[0], ["OLD"])
    refuses(root, f"both /tmp/nats and {root}/home/.local/state/pipit hold streams")
    equal(run(root, TMPDIR="/tmp")[0], ["OLD"])


def unusable_state_folder(root):
    (root / "file").touch()
    refuses(root, f"cannot write to {root}/file/", HOME=root / "file")
    refuses(root, f"{root}/file/nats", TMPDIR=root / "file")
    refuses(root, "HOME is not set", HOME="")
    equal(run(root, args=["-sd", root / "chosen"], HOME="")[1], "chosen")


def on_a_volume(root):
    for folder in "volume", "tmp/nats/jetstream":
        (root / folder).mkdir(parents=True)
    for mount, settings in ((f"-t tmpfs none {root}/tmp/nats", ""), (f"-t tmpfs none {root}/tmp/nats/jetstream", ""),
                            (f"--bind {root}/volume {root}/tmp/nats", "domain: d")):
        equal(run(root, settings=settings, MOUNT=mount), ([], "tmp/nats", False))


def temporary_folder_as_in_go(root):
    (root / "other").mkdir()
    run(root, "OLD", TMPDIR="/tmp")
    for name in "TMP", "TEMP", "TEMPDIR":
        equal(run(root, **{name: root / "other"}), (["OLD"], "tmp/nats", True))
    equal(run(root, "NEW", TMPDIR=root / "late"), (["NEW"], "late/nats", True))
    equal(run(root, TMPDIR=root / "late")[0], ["NEW"])


def stores_of_earlier_releases(root):
    """They followed TMP, and used /tmp in place of a missing TMPDIR."""
    run(root, "A", args=["-sd", "/tmp/nats"])
    equal(run(root, TMPDIR=root / "missing"), (["A"], "tmp/nats", True))
    run(root, "B", args=["-sd", root / "other/nats"])
    equal(run(root, TMP=root / "other"), (["B"], "other/nats", True))
    (root / "empty").mkdir()
    run(root, "C", args=["-sd", root / "home/.local/state/pipit"])
    equal(run(root, TMP=root / "empty")[0], ["C"])


def in_a_folder(case):
    if not shutil.which("unshare") or subprocess.run([*UNSHARE, "true"], check=False, capture_output=True).returncode:
        raise Skipped("no file system can be mounted here")
    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder).resolve()
        (root / "tmp").mkdir()
        (root / "private_tmp").write_text(PRIVATE_TMP)
        (root / "wrapper").write_text(f'#!/bin/sh\nexec {" ".join(UNSHARE)} sh "$ROOT/private_tmp" "$@"\n')
        (root / "wrapper").chmod(0o755)
        case(root)


tap([(name, partial(in_a_folder, case)) for name, case in [
    ("streams are in the user's state folder", survives_a_reboot),
    ("TMPDIR, STATE_DIRECTORY and XDG_STATE_HOME choose the folder", by_environment),
    ("a domain has a folder of its own", by_domain),
    ("streams in the temporary folder stay in use", keeps_old_streams),
    ("so do those of nats-server", keeps_those_of_nats_server),
    ("streams in both folders stop the start and -t", streams_in_both),
    ("so does an unusable state folder", unusable_state_folder),
    ("the temporary folder is TMPDIR or /tmp, even if it is missing", temporary_folder_as_in_go),
    ("a store that an earlier release has put elsewhere stays in use", stores_of_earlier_releases),
    ("a volume in the temporary folder is used", on_a_volume)]], at_once=3)
