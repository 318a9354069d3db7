#!/usr/bin/env python3
"""Proves what those who run a server rely on beyond its exit codes: log and pid files that a reload changes,
signals to one of several processes and during a start, and what the log says of streams, clusters and logins.

    operator_test.py PIPIT
"""
import base64
import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, check, equal, tap, wait_until

PIPIT = str(Path(sys.argv[1]).resolve())
LOCAL = ("-a", "127.0.0.1", "-p", "-1")


def run(*args, program=PIPIT):
    done = subprocess.run([program, *args], capture_output=True, text=True, timeout=PATIENCE_S,
                          check=False)
    return done.returncode, done.stdout, done.stderr


def pipit(*args, **more):
    return ServerProcess(PIPIT, args=[*LOCAL, *args], **more).ready()


def configured(text, **more):
    return ServerProcess(PIPIT, config='listen: "127.0.0.1:-1"\n' + text, **more).ready()


def signals_to_one_of_several():
    name = f"pipit-{os.getpid()}"
    with pipit(name=name) as one, pipit(name=name) as other:
        code, _, err = run("--signal", "reload", program=str(one.folder / name))
        equal(code, 1)
        first, *pids, advice = err.splitlines()
        equal(first, f"{name}: multiple {name} processes running:")
        equal(sorted(map(int, pids)), sorted([one.pid, other.pid]))
        check(re.fullmatch(r"Name one of them: --signal reload=\d+", advice), advice)


def a_signal_during_the_start():
    """A log that nobody reads yet holds up the start, as a large store on a slow disk does."""
    with tempfile.TemporaryDirectory(prefix="pipit-test-") as folder:
        os.mkfifo(Path(folder) / "log")
        for number in (signal.SIGTERM, signal.SIGINT):
            with ServerProcess(PIPIT, args=[*LOCAL, "-l", Path(folder) / "log"]) as server:
                wait_until(lambda: len(os.listdir(f"/proc/{server.pid}/task")) > 1)
                equal(server.stop(number), (0, ""))


def hangup_changes_log_and_pid_file():
    with configured("") as server:
        log, pid_file = server.folder / "new.log", server.folder / "new.pid"

        def reload_with(text):
            server.config.write_text('listen: "127.0.0.1:-1"\n' + text)
            server.send(signal.SIGHUP)

        reload_with(f'log_file: "{log}"\nlogtime: false\npid_file: "{pid_file}"\n')
        server.wait_log(rf"\[INF\] Logging continues in {log}\n")
        wait_until(lambda: pid_file.exists() and pid_file.read_text().strip() == str(server.pid))
        server.send(signal.SIGUSR1)
        wait_until(lambda: log.exists() and f"[{server.pid}] [INF] File log re-opened\n" in log.read_text())
        reload_with(f'log_file: "{server.folder}/none/log"\npid_file: "{server.folder}/none/pid"\n')
        wait_until(lambda: "none/log: No such file or directory; logging continues here\n" in log.read_text())
        wait_until(lambda: "server.conf:3:1: Could not write pidfile: " in log.read_text())
        reload_with("")
        server.send(signal.SIGUSR1)
        server.wait_log(r"\[INF\] File log re-open ignored, not a file logger\n")


class Streams:
    """A connection that waits for the answers of JetStream."""

    def __init__(self, server):
        self.client = NatsClient(server.port())

    def ask(self, endpoint, **body):
        answer = json.loads(self.client.request(f"$JS.API.{endpoint}", json.dumps(body).encode()).data)
        check("error" not in answer, answer)
        return answer


def streams_that_come_back():
    with configured('jetstream { store_dir: "@DIR@/js" }\n') as server:
        streams = Streams(server)
        streams.ask("STREAM.CREATE.FULL", name="FULL", subjects=["full"])
        streams.ask("STREAM.CREATE.EMPTY", name="EMPTY", subjects=["empty"])
        for _ in range(1234):
            streams.client.publish("full", b"x", reply="nobody.waits")
        streams.client.request("full")
        server.stop()
        server.launch()
        server.ready()
        span = r"\d+(\.\d+)?(µs|ms|s)\n"
        server.wait_log(r"\[INF\]   Restored 1,235 messages for stream '\$G > FULL' in " + span)
        server.wait_log(r"\[INF\]   Restored 0 messages for stream '\$G > EMPTY' in " + span)
        server.wait_log(r"\[INF\] Took " + span[:-2] + r" to start JetStream\n")


def a_store_in_use():
    with (configured('jetstream { store_dir: "@DIR@/js" }\n') as server,
          ServerProcess(PIPIT, args=[*LOCAL, "-js", "-sd", server.folder / "js"]) as second):
        second.wait_log(r"Waiting up to 20s for the store: \S+ is in use by another broker; give each server its own folder "
                        "with `store_dir` or the -sd flag\n")
        server.stop()
        second.ready()


def an_unconfirmed_reload():
    deaf = "import signal; signal.signal(signal.SIGHUP, signal.SIG_IGN); print(flush=True); input()"
    with subprocess.Popen([sys.executable, "-c", deaf], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        other.stdout.readline()
        code, _, err = run("--signal", f"reload={other.pid}")
        other.communicate(b"\n")
    equal(code, 1)
    check("did not confirm the reload; see its log" in err, err)


def schedules_in_the_zone_of_the_process():
    with configured('jetstream { store_dir: "@DIR@/js" }\n', env={**os.environ, "TZ": "JST-9"}) as server:
        streams = Streams(server)
        streams.ask("STREAM.CREATE.S", name="S", subjects=["s", "t"], allow_msg_schedules=True)
        answer = streams.client.request("s", b"x", b"NATS/1.0\r\nNats-Schedule: * * * * * *\r\n"
                                        b"Nats-Schedule-Time-Zone: Local\r\nNats-Schedule-Target: t\r\n\r\n")
        check(b"error" not in answer.data, answer.data)

        def sent():
            answer = streams.client.request("$JS.API.STREAM.MSG.GET.S", b'{"last_by_subj":"t"}')
            return json.loads(answer.data).get("message")
        wait_until(sent)
        headers = base64.b64decode(sent()["hdrs"])
        check(re.search(rb"Nats-Schedule-Next: \S+\+09:00\r\n", headers), headers)


def a_cluster_of_one():
    with configured('http: "127.0.0.1:-1"\ncluster { name: birds, port: 6222, '
                    'routes: ["nats://127.0.0.1:6222", "nats://127.0.1.1:6222"] }\n') as server:
        equal(Client(server.port()).info["cluster"], "birds")
        equal(server.json("/varz")["cluster"], {"name": "birds"})
        server.wait_log(r"\[WRN\] \S+:3:1: all routes of the cluster lead to this server itself: ")


def an_import_that_cannot_begin():
    """Status 0 or 1 would tell a script that streams were copied."""
    with tempfile.TemporaryDirectory(prefix="pipit-test-") as folder:
        (Path(folder) / "server.conf").write_text("authorization { token: $NO_SUCH_VARIABLE }\n")
        equal(run("import", folder, "-c", f"{folder}/server.conf")[0], 2)
        equal(run("import", folder, "--no-such-flag")[0], 2)


def connections_by_their_subjects():
    users = "accounts { A { users: [ { user: a, password: a } ] }, SYS { users: [ { user: s, password: s } ] } }\n"
    with configured(users + "system_account: SYS\n") as server, \
            NatsClient(server.port(), user="s", **{"pass": "s"}) as admin, \
            NatsClient(server.port(), user="a", name="watcher", **{"pass": "a"}) as watcher, \
            NatsClient(server.port(), user="a", name="other", **{"pass": "a"}) as other:
        watcher.subscribe("watched.*")
        watcher.flush()
        other.flush()
        for subject, names in ("watched.one", ["watcher"]), ("unwatched.one", []):
            answer = admin.request("$SYS.REQ.SERVER.PING.CONNZ", json.dumps({"acc": "A", "filter_subject": subject}))
            equal([each["name"] for each in json.loads(answer.data)["data"]["connections"]], names)


def a_cluster_without_routes():
    with configured("cluster { name: birds }\n") as server:
        equal(Client(server.port()).info.get("cluster"), "birds")


def an_include_with_a_leading_slash():
    with tempfile.TemporaryDirectory(prefix="pipit-test-") as folder:
        (Path(folder) / "part").mkdir()
        (Path(folder) / "part" / "login.conf").write_text("authorization { token: secret }\n")
        file = Path(folder) / "server.conf"
        for name in ("/part/login.conf", f"{folder}/part/login.conf"):
            file.write_text(f'include "{name}"\n')
            code, _, said = run("-t", "-c", file)
            equal((name, code), (name, 0))
            check(f"configuration file {file} is valid" in said, said)


def accounts_that_claim_too_much():
    config = """listen: "127.0.0.1:-1"
        jetstream { store_dir: "@DIR@/js", max_file_store: 1000 }
        accounts { A { jetstream { max_file: 600 } }, B { jetstream { max_file: 401 } } }"""
    with ServerProcess(PIPIT, config=config) as server:
        server.wait_log(r"server\.conf:3:\d+: the sum of the accounts' storage limits exceeds max_file_store \(1000 bytes\); "
                        r"see \S+server\.conf:2:\d+\n")
        equal(server.end()[0], 1)


def trusted_keys_without_a_resolver():
    key = "OCW3KIZTXEROFKTOLVYUGAUZNORQGQGCQMA76NFC4LLZR2IFO4WZRDEN"
    with configured(f"trusted_keys: {key}\n") as server:
        server.wait_log(r"\[WRN\] \S+:2:1: trusted_keys without a resolver: no account is known")


def health_of_remotes_by_request():
    with socket.create_server(("127.0.0.1", 0)) as silent_hub, configured(
            "accounts { $SYS { users: [ { user: admin } ] } }\n"
            f'leafnodes {{ remotes: [ {{ url: "nats://127.0.0.1:{silent_hub.getsockname()[1]}" }} ] }}') as server:
        admin = NatsClient(server.port(), user="admin")
        answers = [admin.request("$SYS.REQ.SERVER.PING.HEALTHZ", body) for body in ("", '{"leaf-remotes-connected":true}')]
        equal([json.loads(each.data)["data"]["status_code"] for each in answers], [200, 503])


def a_callout_that_names_nobody():
    """Both start; whoever has that name cannot log in."""
    issuer = "ADN2CJCISMA3MIQGY3GGQNARJIXSQ6OHBV4QVWWFK2Q3RHZAUDK5V23F"
    with configured("authorization { users: [ { user: a, password: b } ]\n"
                    f"  auth_callout {{ issuer: {issuer}, auth_users: [ a, nobody ] }} }}\n") as server:
        server.wait_log(r'\[WRN\] \S+: auth_callout: there is no user "nobody"\n')
        Client(server.port(), user="a", **{"pass": "b"}).flush()


if __name__ == "__main__":
    tap([
        ("--signal reload fails if no server confirms it", an_unconfirmed_reload),
        ("--signal lists the processes between which it cannot choose", signals_to_one_of_several),
        ("SIGTERM and SIGINT end a start that takes long", a_signal_during_the_start),
        ("SIGHUP changes the log and the pid file", hangup_changes_log_and_pid_file),
        ("the log names streams that come back", streams_that_come_back),
        ("a start waits for a store that is in use, and the log says what to do", a_store_in_use),
        ("schedules in the zone Local go by TZ", schedules_in_the_zone_of_the_process),
        ("a cluster whose routes lead to the server itself starts", a_cluster_of_one),
        ("an import that cannot begin ends with status 2", an_import_that_cannot_begin),
        ("requests for CONNZ filter by subject", connections_by_their_subjects),
        ("clients hear the name of a cluster without routes", a_cluster_without_routes),
        ("an include with a leading slash is found beside its file", an_include_with_a_leading_slash),
        ("accounts that claim more storage than there is are refused", accounts_that_claim_too_much),
        ("trusted keys without a resolver start", trusted_keys_without_a_resolver),
        ("a request for HEALTHZ may ask about remotes", health_of_remotes_by_request),
        ("an auth callout that names an unknown user starts", a_callout_that_names_nobody),
    ], at_once=2)
