#!/usr/bin/env python3
"""Follows docs/GUIDE.md to the letter, in a copy of this machine (sandbox.py): saves its files, types its commands, and
compares their output. Then the C++ service of EMBEDDING takes the place of the guide's back end.

    guide_test.py PIPIT MAIL_SERVICE
"""
import json
import os
import re
import shlex
import ssl
import subprocess
import sys
import urllib.parse
import urllib.request
from pathlib import Path

from tests.docs.markdown import pages
from tests.docs.operating_test import INTEROP, listens, run
from tests.docs.sandbox import ROOT, run_inside
from tests.support.server_process import PATIENCE_S, check, equal, tap, wait_until

GUIDE = pages(ROOT)["docs/GUIDE.md"]
SITE = "https://localhost:8443"
background = {}  # the latest process of each program


def start(*command, **more):
    background[Path(command[0]).name] = subprocess.Popen(command, stdin=subprocess.DEVNULL, **more)


def type_in(command):
    """Returns the output. It waits where a person would be slow enough."""
    if command.startswith("export "):
        name, value = command.removeprefix("export ").split("=")
        os.environ[name] = value
    elif command.endswith(" &"):
        start(*shlex.split(command)[:-1])
        wait_until(lambda: background["pipit"].poll() is not None or (listens(4222) and Path("pipit.pid").exists()))
        check(background["pipit"].poll() is None, "the broker has ended")
    else:
        output = run(command)
        if command.startswith("kill "):
            background["pipit"].wait(PATIENCE_S)
            Path("pipit.pid").unlink()
        return output
    return ""


def press_the_button():
    """Does what the script of the page does, with the addresses in it. Returns the line that the page shows."""
    context = ssl.create_default_context(cafile="site.pem")

    def fetch(path, body=None):
        request = urllib.request.Request(SITE + urllib.parse.quote(path, safe="/?="), body, {"Origin": SITE})
        return urllib.request.urlopen(request, timeout=PATIENCE_S, context=context)

    with fetch("/") as answer:
        page = answer.read().decode()
    events, jobs, name = (re.search(rf'{before}"(.*?)"', page)[1] for before in (r"EventSource\(", r"fetch\(", "value="))
    with fetch(events) as lines, fetch(jobs, name.encode()):
        event = next(json.loads(line[5:]) for line in lines if line.startswith(b"data:") and b"subject" in line)
    return f"{event['subject']}: {event['data']}\n"


def follow(heading):
    def case():
        for block in (block for block in GUIDE.blocks if block.heading == heading):
            if block.path:
                Path(block.path).write_text(block.text)
            elif block.language == "console":
                for command, output in re.findall(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", block.text, re.MULTILINE):
                    equal((command, type_in(command)), (command, output))
            elif block.language == "text":
                equal(press_the_button(), block.text)
            else:  # the tests' own packages stand in for those that npm would fetch
                check(block.text.startswith("npm install "), "no test runs", block)
                Path("node_modules").symlink_to(INTEROP / "node_modules")
                equal([name for name in block.text.split()[2:] if not Path("node_modules", name).is_dir()], [])
    return case


def the_service_replaces_the_back_end(service):
    def case():
        background["node"].kill()
        background["node"].wait()
        refused = subprocess.run([service], env=os.environ | {"BACKEND_PASSWORD": "guess"}, capture_output=True, text=True,
                                 timeout=PATIENCE_S, check=False)
        [printed] = [block.text for block in pages(ROOT)["docs/EMBEDDING.md"].blocks
                     if (block.heading, block.language) == ("A service", "text")]
        equal((refused.returncode, refused.stderr), (1, printed))
        # A job that the killed back end has not acknowledged would come again.
        Path("ask.mjs").write_text(ASK)
        run("node ask.mjs '$JS.API.STREAM.DELETE.JOBS'")
        start(service)
        wait_until(lambda: run("node ask.mjs mail.check ann || true") == "ok\n")
        [shown] = [block.text for block in GUIDE.blocks if block.language == "text"]
        equal(press_the_button(), shown)
    return case


ASK = """
import { connect } from "@nats-io/transport-node";
const nats = await connect({ servers: "localhost:4222", user: "backend", pass: "secret", tls: { caFile: "site.pem" } });
console.log((await nats.request(process.argv[2], process.argv[3], { timeout: 60_000 })).string());
await nats.close();
"""


def main():
    if sys.argv[1] != "inside":
        return run_inside(sys.argv[1], sys.executable, __file__, "inside", str(Path(sys.argv[2]).resolve()))
    os.chdir("/tmp")
    del os.environ["BACKEND_PASSWORD"]  # of operating_test; the guide sets its own
    headings = dict.fromkeys(block.heading for block in GUIDE.blocks)
    # The sandbox ends the processes in `background`.
    return tap([*((heading, follow(heading)) for heading in headings),
                ("the service in C++ replaces the back end", the_service_replaces_the_back_end(sys.argv[2]))])


if __name__ == "__main__":
    main()
