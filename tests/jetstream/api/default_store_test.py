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


def environment(root, **variables):
    """TMP moves the temporary folder, as TMPDIR would, but does not ask for a temporary store."""
    inherited = {name: value for name, value in os.environ.items() if name not in ("TMPDIR", "STATE_DIRECTORY", "XDG_STATE_HOME")}
    return inherited | {"TMP": f"{root}/tmp", "HOME": f"{root}/home"} | {name: str(value) for name, value in variables.items()}


def launch(root, settings="", program=PIPIT, **variables):
    return ServerProcess(program, CONFIG % settings, env=environment(root, **variables))


def run(root, *streams, **how):
    """Creates the streams. Returns the names of all, the store_dir below `root`, and whether the log calls it temporary."""
    with launch(root, **how) as server, NatsClient(server.ready().port()) as client:
        for name in streams:
            api(client, f"STREAM.CREATE.{name}", {"name": name})
        names = api(client, "STREAM.NAMES")["streams"] or []
        folder = Path(server.json("/jsz")["config"]["store_dir"]).parent.relative_to(root)
        return names, str(folder), "Temporary storage" in server.stop()[1]


def refusal(root, **how):
    with launch(root, **how) as server:
        status, log = server.end()
    check(status == 1 and "-sd" in log, log)
    return log


def survives_a_reboot(root):
    equal(run(root, "A"), (["A"], "home/.local/state/pipit", False))
    equal(list((root / "tmp").iterdir()), [])
    equal(run(root)[0], ["A"])


def by_environment(root):
    equal(run(root, XDG_STATE_HOME=root / "xdg")[1], "xdg/pipit")
    equal(run(root, XDG_STATE_HOME=root / "xdg", STATE_DIRECTORY=f"{root}/first:{root}/second")[1], "first")
    equal(run(root, STATE_DIRECTORY=root / "first", TMPDIR=root / "tmp"), ([], "tmp/nats", True))
    equal(run(root)[1], "home/.local/state/pipit")  # an empty temporary store does not count


def by_domain(root):
    state = {"STATE_DIRECTORY": root / "state"}
    equal(run(root, "E", settings="domain: early", **state)[1], "state/nats-early")
    equal(run(root, "A", **state)[:2], (["A"], "state"))
    equal(run(root, settings="domain: added", **state)[:2], (["A"], "state"))
    equal(run(root, settings="domain: early", **state)[0], ["E"])


def keeps_old_streams(root):
    run(root, "D", settings="domain: d", TMPDIR=root / "tmp")
    equal(run(root, settings="domain: d"), (["D"], "tmp/nats-d", True))
    run(root, "A", TMPDIR=root / "tmp")
    equal(run(root), (["A"], "tmp/nats", True))


def keeps_those_of_nats_server(root):
    if not genuine_server():
        raise Skipped("no nats-server")
    run(root, "A", program=genuine_server(), TMPDIR=root / "tmp")
    equal(run(root), (["A"], "tmp/nats", True))


def streams_in_both(root):
    run(root, "NEW")
    equal(run(root, "OLD", TMPDIR=root / "tmp")[0], ["OLD"])
    check(f"both {root}/tmp/nats and {root}/home/.local/state/pipit hold streams" in refusal(root))
    equal(run(root, TMPDIR=root / "tmp")[0], ["OLD"])


def unusable_state_folder(root):
    (root / "file").touch()
    check(f"cannot write to {root}/file/" in refusal(root, HOME=root / "file"))
    check("HOME is not set" in refusal(root, HOME=""))
    with ServerProcess(PIPIT, CONFIG % "", ["-sd", str(root / "chosen")], env=environment(root, HOME="")) as server:
        equal(server.ready().json("/jsz")["config"]["store_dir"], f"{root}/chosen/jetstream")


def on_a_volume(root):
    if not shutil.which("unshare") or subprocess.run([*UNSHARE, "true"], check=False, capture_output=True).returncode:
        raise Skipped("no file system can be mounted here")
    wrapper = root / "mounted"
    wrapper.write_text(f"""#!/bin/sh\nexec {" ".join(UNSHARE)} sh -c 'mount $MOUNT && exec "$@"' sh {PIPIT} "$@"\n""")
    wrapper.chmod(0o755)
    for folder in "volume", "tmp/nats/jetstream":
        (root / folder).mkdir(parents=True)
    for mount, settings in ((f"-t tmpfs none {root}/tmp/nats", ""), (f"-t tmpfs none {root}/tmp/nats/jetstream", ""),
                            (f"--bind {root}/volume {root}/tmp/nats", "domain: d")):
        equal(run(root, program=wrapper, settings=settings, MOUNT=mount), ([], "tmp/nats", False))


def in_a_folder(case):
    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder).resolve()
        (root / "tmp").mkdir()
        case(root)


tap([(name, partial(in_a_folder, case)) for name, case in [
    ("streams are in the user's state folder", survives_a_reboot),
    ("TMPDIR, STATE_DIRECTORY and XDG_STATE_HOME choose the folder", by_environment),
    ("a domain has a folder of its own", by_domain),
    ("streams in the temporary folder stay in use", keeps_old_streams),
    ("so do those of nats-server", keeps_those_of_nats_server),
    ("streams in both folders stop the start", streams_in_both),
    ("so does an unusable state folder", unusable_state_folder),
    ("a volume in the temporary folder is used", on_a_volume)]], at_once=3)
