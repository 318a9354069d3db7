#!/usr/bin/env python3
"""Proves that an operator learns of a hung disk, a stuck reactor and a crash, with the real limit of 30 s, and that a
pause of the process is no hang.

    incidents_test.py PIPIT FAULTS_SO
"""

import http.client
import os
import re
import resource
import signal
import subprocess
import sys
import time
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess, check, equal, tap, wait_until

PIPIT, FAULTS = (str(Path(argument).resolve()) for argument in sys.argv[1:3])
LIVENESS = "/healthz?js-enabled-only=true"


def start(more="reactors: 2", jetstream=""):
    config = f'listen: "127.0.0.1:-1", http: "127.0.0.1:-1", jetstream {{ store_dir: store\n{jetstream} }}\n{more}'
    return ServerProcess(PIPIT, config, env={**os.environ, "LD_PRELOAD": FAULTS})


def connect(server):
    client = NatsClient(server.ready().port())
    client.flush()
    return client


@contextmanager
def hanging(server, what):
    (server.folder / what).touch()
    yield
    (server.folder / what).unlink()


def reasons(server, query=""):
    return [each["kind"] for each in server.json(f"/overviewz{query}")["reasons"]]


def a_hung_fsync():
    with start() as server:
        client = connect(server)
        api(client, "STREAM.CREATE.S", name="S")
        with hanging(server, "fsync"):
            client.publish("S", "a", reply=(stored := client.new_inbox()))
            client.publish("$JS.API.STREAM.CREATE.T", '{"name":"T"}', reply=client.new_inbox())
            server.wait_log(r"\[ERR\].*The disk does not respond. A call of fsync")
            metrics = server.get("/metrics")[2]
            check('kind="disk_hung"' in metrics and "gnatsd_varz_connections" in metrics, metrics)
            for query in ("", "?view=streams", "?view=clients"):
                equal(reasons(server, query)[:1], ["disk_hung"])
            equal([server.get(path)[0] for path in ("/healthz", LIVENESS)], [200, 200])
        check(b'"seq":1' in client.answer(stored).data.replace(b" ", b""))
        server.wait_log(r"Health: over: \[disk_hung\] The disk does not respond")
        wait_until(lambda: 'stream_name="T"' in server.get("/metrics")[2])


def the_only_reactor_waits_for_the_disk():
    with start("reactors: 1", "sync_interval: 2m") as server:
        client = connect(server)
        api(client, "STREAM.CREATE.S", name="S")
        with hanging(server, "write"):
            # The reactor writes a message itself only while the store's thread is idle.
            wait_until(lambda: client.publish("S", "a", reply=client.new_inbox()) or stalled(server))
            early = http.client.HTTPConnection("127.0.0.1", server.monitor_port(), timeout=PATIENCE_S)
            early.request("GET", "/varz")
            server.wait_log("The disk does not respond. A call of write")
            equal([server.get(path)[0] for path in ("/healthz", LIVENESS)], [200, 200])
            check('kind="disk_hung"' in server.get("/metrics")[2])
        equal(early.getresponse().status, 200)  # it came before the stall counted as a hang
        client.flush()
        server.wait_log(r"Health: over: \[disk_hung\] The disk does not respond")
        check("is stuck" not in server.stop()[1])


def stalled(server):
    return (server.folder / "hangs").exists()


def a_stuck_reactor():
    with start() as server:
        first, second = connect(server), connect(server)  # clients take the reactors in turn
        with hanging(server, "reactor"):
            second.publish("hang")
            server.wait_log(r"\[ERR\].*Reactor 1 is stuck")
            first.flush()
            equal(server.get(LIVENESS)[0], 503)
            equal(reasons(server, "?view=clients")[:1], ["reactor_hung"])
            check('kind="reactor_hung"' in server.get("/metrics")[2])
        second.flush()
        server.wait_log(r"Health: over: \[reactor_hung\] Reactor 1 is stuck")
        equal(server.get(LIVENESS)[0], 200)


def functions_in(stack):
    addresses = re.findall(r"(0x[0-9a-f]+) pipit$", stack, re.MULTILINE)
    check(addresses, stack)
    return subprocess.check_output(["addr2line", "-Cfpe", PIPIT, *addresses], text=True)


def sigquit_shows_where_the_only_reactor_is_stuck():
    with start("reactors: 1") as server, hanging(server, "reactor"):
        client = connect(server)
        client.publish("hang")
        server.wait_log("Reactor 0 is stuck")
        server.allow_status(-signal.SIGQUIT)
        status, log = server.stop(signal.SIGQUIT)
        equal(status, -signal.SIGQUIT)
        threads = re.findall(r"^thread (\S+):\n((?:  #.*\n)+)", log, re.MULTILINE)
        names = [name for name, _ in threads]
        check({"pipit-store", "pipit-log", "pipit-watchdog"} <= set(names) and names.count("pipit") == 1, names)
        check("TcpStream" in functions_in(dict(threads)["reactor-0"]))


def a_pause_is_no_hang():
    with start("reactors: 1") as server:
        client = connect(server)
        with hanging(server, "reactor"):
            client.publish("hang")
            wait_until(lambda: stalled(server))
            for seconds, then in ((2, signal.SIGSTOP), (31, signal.SIGCONT)):
                time.sleep(seconds)
                server.send(then)
            time.sleep(2)  # the watchdog sees the same turn before and after the pause
        client.flush()
        check("is stuck" not in server.stop()[1])


def a_crash(subject, number):
    with start("reactors: 1, log_file: log") as server:
        log = server.folder / "log"
        wait_until(lambda: log.exists() and "Server is ready" in log.read_text())
        client = NatsClient(int(re.search(r"client connections on \S*:(\d+)", log.read_text())[1]))
        client.flush()
        log.unlink()
        server.send(signal.SIGUSR1)
        wait_until(lambda: log.exists() and "re-opened" in log.read_text())
        client.publish(subject, "confidential")
        server.allow_status(-number)
        status, report = server.end()
        equal(status, -number)
        check(re.match(rf"Pipit crash report: {number.name}\nversion \d.*, build id [0-9a-f]+\nthread reactor-0:\n", report),
              report)
        check(re.search(r"build id (\w+)", report)[1] in subprocess.check_output(["readelf", "-n", PIPIT], text=True))
        check(report in log.read_text() and "confidential" not in report)
        check(subject == "overflow" or "TcpStream" in functions_in(report))


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    hangs = (a_hung_fsync, the_only_reactor_waits_for_the_disk, a_stuck_reactor,
             sigquit_shows_where_the_only_reactor_is_stuck, a_pause_is_no_hang)
    tap([*((case.__name__, case) for case in hangs),
         ("abort()", partial(a_crash, "abort", signal.SIGABRT)),
         ("a stack overflow", partial(a_crash, "overflow", signal.SIGSEGV))], at_once=7)
