#!/usr/bin/env python3
"""Proves what the pipit binary does as a process: names and exit codes, pid and ports files, signals,
lame duck mode, the limit of file descriptors, reactors by CPU.

    process_test.py PIPIT
"""
import base64
import json
import os
import re
import resource
import selectors
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.support.nats_client import Closed, NatsClient
from tests.support.server_process import (
    PATIENCE_S,
    Client,
    ServerProcess,
    check,
    equal,
    keep_usual_limits,
    tap,
    wait_until,
)
from tests.websocket.wire import BINARY, Wire

keep_usual_limits()
PIPIT = str(Path(sys.argv[1]).resolve())
LOCAL = ("-a", "127.0.0.1", "-p", "-1")
WEBSOCKET = 'websocket { listen: "127.0.0.1:-1", no_tls: true, compression: true }\n'


def run(*args, program=PIPIT):
    done = subprocess.run([program, *args], capture_output=True, text=True, timeout=PATIENCE_S)
    return done.returncode, done.stdout, done.stderr


def pipit(*args, **more):
    return ServerProcess(PIPIT, args=[*LOCAL, *args], **more).ready()


def configured(text, **more):
    return ServerProcess(PIPIT, config='listen: "127.0.0.1:-1"\n' + text, **more).ready()


# --- names and exit codes

def version_by_name():
    code, out, err = run("-v")
    equal((code, err), (0, ""))
    check(re.fullmatch(r"pipit: v\d+\.\d+\.\d+ \(nats 2\.15\.4\)\n", out), out)
    with pipit(name="nats-server") as server:
        program = str(server.folder / "nats-server")
        for arg in ("-v", "--version", "version"):
            equal(run(arg, program=program), (0, "nats-server: v2.15.4\n", ""))
        server.wait_log(r"Starting nats-server\n")


def exit_codes():
    code, out, err = run("--help")
    equal((code, err), (0, ""))
    check(out.startswith("Usage: pipit"))
    code, out, err = run("--no-such")
    equal((code, out), (0, ""))
    check(err.startswith("flag provided but not defined: -no-such\nUsage: pipit"), err)
    equal(run("foo"), (1, "", 'pipit: unrecognized command: "foo"\n'))
    code, _, err = run("--routes", "nats://127.0.0.1:1")
    equal(code, 1)
    check("routes" in err and "not supported" in err, err)
    code, _, err = run("-c", "/no/such/file")
    equal(code, 1)
    check("/no/such/file" in err, err)
    code, _, err = run("-t")
    equal(code, 1)
    check("-c" in err, err)


def test_of_a_configuration():
    with pipit() as server:
        file = server.folder / "x.conf"
        file.write_text("listen: 127.0.0.1:4000\n")
        code, out, err = run("-t", "-c", str(file))
        equal((code, out), (0, ""))
        digest = r"sha256:[0-9a-f]{64}"
        check(re.fullmatch(rf"pipit: configuration file {file} is valid \({digest}\)\n", err), err)
        file.write_text("port: x\nno_such: 1\n")
        code, _, err = run("-t", "-c", str(file))
        equal(code, 1)
        equal(err, f"pipit: {file}:1:1: expected an integer, found a string\n"
                   f"pipit: {file}:2:1: unknown field \"no_such\"\n")
        file.write_text("ping_interval: 30\n")
        code, _, err = run("-t", "-c", str(file))
        equal(code, 1)
        check(err.startswith(f"pipit: {file}:1:1: "), err)


def test_of_a_reload():
    with pipit() as server:
        now, then = server.folder / "now.conf", server.folder / "then.conf"
        now.write_text("port: 4000\n")
        for text, code, said in (
                ("port: 4000\nmax_payload: 5\n", 0, f"configuration file {then} can be reloaded"),
                ("port: 4001\n", 3, f"{then}:1:1: a running server cannot change port"),
                ("port: x\n", 1, f"{then}:1:1: expected an integer, found a string")):
            then.write_text(text)
            done = run("-t", "-c", str(now), "--test_reload", str(then))
            equal((done[0], done[2].splitlines()[-1]), (code, "pipit: " + said))
        equal(run("-c", str(now), "--test_reload", str(then)),
              (1, "", "pipit: --test_reload can only be used together with -t\n"))


def faults_of_a_start():
    with pipit() as other:
        file = other.folder / "x.conf"
        for text, place in ((f"host: 127.0.0.1\nport: {other.port()}\n", "2:1"),
                            (f'port: -1\njetstream {{\n  store_dir: "{file}"\n}}\n', "3:3"),
                            ('port: -1\nlog_file: "/no/such/file"\n', "2:1"),
                            ('port: -1\npid_file: "/no/such/file"\n', "2:1")):
            file.write_text(text)
            code, _, err = run("-c", str(file))
            equal(code, 1)
            check(f" {file}:{place}: " in err, err)
        # A flag's fault is not the file's.
        file.write_text("host: 127.0.0.1\nport: -1\n")
        code, _, err = run("-c", str(file), "-p", str(other.port()))
        equal(code, 1)
        check("[FTL] cannot listen on 127.0.0.1:" in err, err)


def warnings_do_not_stop_a_start():
    with configured("ping_interval: 30\n") as server:
        server.wait_log(r"server\.conf:2:1: an integer of seconds")
        equal(server.stop()[0], 0)


def second_server_on_a_port():
    with pipit() as first:
        with ServerProcess(PIPIT, args=["-a", "127.0.0.1", "-p", first.port(), "-P", "pid"]) as second:
            code, log = second.end()
            equal(code, 1)
            check(re.search(rf"\[FTL\] .*127\.0\.0\.1:{first.port()}.*[Aa]ddress already in use", log), log)
            check(not (second.folder / "pid").exists())
        Client(first.port()).flush()


def ports_that_cannot_be_had():
    for args, word in ((("-a", "no.such.host.invalid"), "no.such.host.invalid"),
                       (("-a", "192.0.2.1"), "192.0.2.1")):
        with ServerProcess(PIPIT, args=["-p", "-1", *args]) as server:
            code, log = server.end()
            equal(code, 1)
            check("[FTL]" in log and word in log, log)
    equal(run("-p", "70000")[0], 1)


# --- what it is told

def command_line_over_file():
    with configured("server_name: file\nmax_payload: 100\n", args=["-n", "flag"]) as server:
        info = Client(server.port()).info
        equal((info["server_name"], info["max_payload"]), ("flag", 100))


# --- files


def pid_file():
    with pipit("-P", "pid") as server:
        file = server.folder / "pid"
        equal(file.read_text(), str(server.pid))
        equal(file.stat().st_mode & 0o777, 0o600)
        server.stop()
        check(file.exists())
        # Written in place, as a folder may not be ours, or the file a link.
        link = server.folder / "link"
        link.symlink_to(file)
        file.write_text("a text that is longer than any pid")
        with pipit("-P", link) as other:
            equal(file.read_text(), str(other.pid))
    code, _, err = run(*LOCAL, "-P", "/no/such/folder/pid")
    equal(code, 1)
    check("[FTL] Could not write pidfile" in err, err)


def ports_file():
    text = ('http: "127.0.0.1:-1"\nwebsocket { listen: "127.0.0.1:-1", no_tls: true }\n'
            'ports_file_dir: "@DIR@"\n')
    for name in ("pipit", "nats-server"):
        with ServerProcess(PIPIT, config='listen: "127.0.0.1:-1"\n' + text, name=name) as server:
            file = server.folder / f"{name}_{server.pid}.ports"
            # Whoever sees the file sees all of it, and every port in it is listened on.
            wait_until(file.exists)
            whole = file.read_text()
            ports = dict(re.findall(r'"(\w+)":\["\w+://127\.0\.0\.1:(\d+)"\]', whole))
            Client(int(ports["nats"])).flush()
            server.ready()
            equal(whole, f'{{"nats":["nats://127.0.0.1:{server.port()}"],'
                         f'"monitoring":["http://127.0.0.1:{server.monitor_port()}"],'
                         f'"websocket":["ws://127.0.0.1:{server.port("websocket clients")}"]}}')
            equal(server.stop()[0], 0)
            check(not list(server.folder.glob("*.ports*")))


def ports_file_of_every_interface():
    with ServerProcess(PIPIT, args=["-p", "-1", "--ports_file_dir", "."]).ready() as server:
        file = server.folder / f"pipit_{server.pid}.ports"
        wait_until(file.exists)
        check(f'"nats://127.0.0.1:{server.port()}"' in file.read_text(), file.read_text())


def service_manager_is_told():
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(folder + "/notify")
        manager.settimeout(PATIENCE_S)
        with pipit(env={**os.environ, "NOTIFY_SOCKET": folder + "/notify"}) as server:
            equal(manager.recv(100), b"READY=1")
            Client(server.port()).flush()
            server.stop()
            equal(manager.recv(100), b"STOPPING=1")


def streams_of_a_nats_server():
    config = 'listen: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/store", import_nats_store: false }\n'
    with ServerProcess(PIPIT, config=config) as server:
        server.wait_log("Server is ready")
        server.stop()
        for stream in ("$G/streams/ORDERS", "team a/streams/KV_x"):
            folder = server.folder / "store/jetstream" / stream
            folder.mkdir(parents=True)
            (folder / "meta.inf").write_text("{}")
        server.launch()
        server.wait_log(r"\[WRN\] The store directory holds 2 streams of a nats-server")
        server.wait_log("Server is ready")


# --- signals

def interrupt_and_terminate():
    for number, name in ((signal.SIGINT, "interrupt"), (signal.SIGTERM, "terminated")):
        with pipit() as server:
            client = Client(server.port(), protocol=0)
            client.flush()
            code, log = server.stop(number)
            equal(code, 0)
            check(f'Trapped "{name}" signal\n' in log, log)
            equal(client.line(), None)


def log_to_syslog():
    datagrams = {socket.AF_UNIX: "unix://{}", socket.AF_INET: "udp://127.0.0.1:{1}"}
    for family, address in datagrams.items():
        with tempfile.TemporaryDirectory() as folder, socket.socket(family, socket.SOCK_DGRAM) as syslog:
            syslog.settimeout(PATIENCE_S)
            syslog.bind(folder + "/log" if family == socket.AF_UNIX else ("127.0.0.1", 0))
            name = syslog.getsockname()
            place = address.format(*([name] if family == socket.AF_UNIX else name))
            with ServerProcess(PIPIT, args=[*LOCAL, "--remote_syslog", place]) as server:
                line = ""
                while "Server is ready" not in line:
                    line = syslog.recv(65536).decode()
                    check(re.fullmatch(rf"<[45]>\d{{4}}-\d\d-\d\dT\d\d:\d\d:\d\d\S+ \S+ \S+"
                                       rf"\[{server.pid}\]: .*\n", line), line)
                equal(server.stop(signal.SIGINT), (0, ""))
    code, _, said = run("--remote_syslog", "ftp://x", *LOCAL)
    equal((code, said), (1, "pipit: error connecting to syslog at ftp://x: expected udp://, tcp:// or unix://\n"))


def a_stop_closes_clients_before_streams():
    with configured('jetstream { store_dir: "@DIR@" }\n') as server:
        waiting, *others = (NatsClient(server.port()) for _ in range(4))
        waiting.request("$JS.API.STREAM.CREATE.S", json.dumps({"name": "S", "subjects": ["s"]}))
        waiting.request("$JS.API.CONSUMER.CREATE.S.C", json.dumps(
            {"stream_name": "S", "config": {"durable_name": "C", "ack_policy": "explicit"}}))
        inbox = waiting.new_inbox()
        waiting.publish("$JS.API.CONSUMER.MSG.NEXT.S.C", json.dumps({"batch": 5, "expires": 10**11}),
                        reply=inbox)
        waiting.flush()
        for who, client in enumerate(others):
            names = [f"S{who}-{number}" for number in range(100)]
            client.send(b"".join(client.frame(f"$JS.API.STREAM.CREATE.{name}", json.dumps({"name": name}),
                                              reply=client.new_inbox()) for name in names))
        others[0].next()
        server.send(signal.SIGINT)
        equal(waiting.answer(inbox).headers, b"NATS/1.0 409 Server Shutdown\r\n"
              b"Nats-Pending-Messages: 5\r\nNats-Pending-Bytes: 0\r\n\r\n")
        for client in others:
            try:
                while answer := client.next():
                    check("config" in json.loads(answer.data), answer)
            except (Closed, ConnectionResetError):
                pass
        equal(server.end()[0], 0)


def hangup_says_what_it_cannot():
    with pipit() as server:
        server.send(signal.SIGHUP)
        server.wait_log(r"\[ERR\] Failed to reload server configuration: can only reload config when a "
                        r"file is provided using -c or --config\n")
        Client(server.port()).flush()
    with configured("max_payload: 100\n") as server:
        for text, why in (("host: 0.0.0.0", "2:1: .*cannot change host"),
                          ("max_payload: 5, port: 1", "2:17: .*cannot change port"),
                          ("max_payload: 5, max_pending: 4", "2:1: .*; see .*:2:17"),
                          ("max_payload: x", "2:1: "), ("max_payload: 5 {", "2:16: "),
                          ("max_payload: x, port: y", r"2:1: .* \(-t lists 1 more\)")):
            server.config.write_text(f'listen: "127.0.0.1:-1"\n{text}\n')
            server.send(signal.SIGHUP)
            server.wait_log(r"\[ERR\] Failed to reload server configuration: \S+/server\.conf:" + why +
                            r".*\. Nothing was changed\n")
            equal(Client(server.port()).info["max_payload"], 100)


def hangup_warns_of_what_it_takes():
    with configured("cluster { port: 6222, routes: [] }\n") as server:
        alone = r"\[WRN\] \S+/server\.conf:2:1: a cluster without routes: this is a single server"
        server.ready().wait_log(alone)
        with server.config.open("a") as file:
            file.write("ports_file_dir: other\n}\n")
        server.send(signal.SIGHUP)
        server.wait_log(r"Reloaded server configuration\n")
        server.wait_log(alone, 2)
        server.wait_log(r"\[WRN\] \S+/server\.conf:4:1: an extra '}' is ignored\n")
        server.wait_log(r"\[WRN\] \S+/server\.conf:3:1: ports_file_dir changes only after a restart\n")


def hangup_reloads():
    with configured("max_payload: 100\nmax_connections: 1\n", args=["--user", "joe", "--pass", "pw"]) as server:
        client = Client(server.port(), user="joe", protocol=0, **{"pass": "pw"})
        client.flush()
        server.config.write_text('listen: "127.0.0.1:-1"\nmax_payload: 200\ntrace: true\n'
                                 'authorization { user: ann, password: pw }\n')
        server.send(signal.SIGHUP)
        server.wait_log(r"\[INF\] Reloaded server configuration\n")
        equal(client.flush(), [])  # who is connected stays so
        server.wait_log(r"\[TRC\] .*<<- \[PING\]")
        again = Client(server.port(), user="joe", **{"pass": "pw"})  # the command line wins as ever
        again.flush()
        equal(again.info["max_payload"], 200)
        Client(server.port(), user="ann", **{"pass": "pw"}).expect("-ERR 'Authorization Violation'")
        client.send("PUB a 150\r\n" + 150 * "x")
        client.flush()


def hangup_during_the_start():
    with tempfile.TemporaryDirectory(prefix="pipit-test-") as folder:
        pipe = Path(folder) / "server.conf"
        os.mkfifo(pipe)
        writers = []

        def is_read():
            try:
                writers.append(os.open(pipe, os.O_WRONLY | os.O_NONBLOCK))
            except OSError:  # nobody reads yet
                return False
            return True

        def say(limit):
            os.write(writers[-1], f'listen: "127.0.0.1:-1"\nmax_payload: {limit}\n'.encode())
            os.close(writers[-1])

        with ServerProcess(PIPIT, args=["-c", pipe]) as server:
            wait_until(is_read)
            server.send(signal.SIGHUP)
            say(100)
            server.wait_log(r"Server is ready\n")
            wait_until(is_read)
            say(200)
            server.wait_log(r"Reloaded server configuration\n")
            equal(Client(server.port()).info["max_payload"], 200)


def max_payload_grows_for_who_is_there():
    """Also for a WebSocket client that compresses, whose messages are measured before they are read."""
    with configured('max_payload: 100\n' + WEBSOCKET) as server:
        with Wire(server.port("websocket clients"), offers=[{}], timeout=PATIENCE_S) as client:
            client.event()
            client.message(BINARY, b'CONNECT {"verbose":false,"protocol":0}\r\nPING\r\n')
            client.expect(BINARY, b"PONG\r\n")
            server.config.write_text(f'listen: "127.0.0.1:-1"\nmax_payload: 5000\n{WEBSOCKET}')
            server.send(signal.SIGHUP)
            server.wait_log(r"\[INF\] Reloaded server configuration\n")
            client.message(BINARY, b"PUB a 4000\r\n" + 4000 * b"x" + b"\r\nPING\r\n")
            client.expect(BINARY, b"PONG\r\n")


def lame_duck():
    with configured('lame_duck_duration: "60s"\nlame_duck_grace_period: "50s"\n'
                    'http: "127.0.0.1:-1"\n') as server:
        equal(server.get("/healthz")[0], 200)
        port = server.port()
        told, silent = Client(port, name="told"), Client(port, protocol=0)
        for client in (told, silent):
            client.flush()
        told.expect("INFO ")  # the one behind the first PONG
        server.send(signal.SIGUSR2)
        check('"ldm":true' in told.expect("INFO "))
        server.wait_log(r"Entering lame duck mode, stop accepting new clients\n")
        try:
            Client(port)
            raise AssertionError("a new client came in")
        except ConnectionRefusedError:
            pass
        # Who sends clients to servers that are well sends none here.
        status, _, body = server.get("/healthz")
        equal((status, body), (500, '{"status":"error","error":"failed to be ready for connections '
                                    'after 1ms: server"}'))
        server.wait_log(r'\[WRN\] Healthcheck failed: "failed to be ready')
        server.send(signal.SIGTERM)  # comes too late
        server.wait_log(r'Trapped "terminated" signal')
        told.close()
        equal(silent.flush(), [])
        silent.close()
        code, log = server.end()
        equal(code, 0)
        check("interrupt" not in log and log.endswith("Server Exiting..\n"), log)


def lame_duck_goes_on_storing():
    with configured('jetstream { store_dir: "@DIR@/store" }\nlame_duck_duration: "60s"\n'
                    'lame_duck_grace_period: "50s"\n') as server:
        client = Client(server.port(), name="x", protocol=0)
        client.send("SUB answers 1")
        stream = '{"name":"S","subjects":["s"]}'
        client.send(f"PUB $JS.API.STREAM.CREATE.S answers {len(stream)}\r\n{stream}")
        client.expect("MSG answers 1 ")
        client.line()
        server.send(signal.SIGUSR2)
        server.wait_log("Entering lame duck mode")
        for sequence in (1, 2):
            client.send("PUB s answers 2\r\nhi")
            client.expect("MSG answers 1 ")
            equal(client.line(), f'{{"stream":"S","seq":{sequence}}}')
        client.close()
        equal(server.end()[0], 0)


def lame_duck_closes_clients():
    # One client, no grace: it is closed at once, long before the duration is over.
    with configured('lame_duck_duration: "60s"\nlame_duck_grace_period: "0s"\n') as server:
        client = Client(server.port(), name="x")
        client.flush()
        server.send(signal.SIGUSR2)
        while client.line() is not None:
            pass
        equal(server.end()[0], 0)


def lame_duck_alone():
    with pipit() as server:
        code, log = server.stop(signal.SIGUSR2)
        equal(code, 0)
        check("Entering lame duck mode" in log and "interrupt" not in log, log)


def lame_duck_can_be_interrupted():
    with pipit() as server:
        client = Client(server.port(), name="x")
        client.flush()
        server.send(signal.SIGUSR2)
        server.wait_log("Entering lame duck mode")
        equal(server.stop(signal.SIGINT)[0], 0)


def signals_by_name():
    """Through a link of another name, and after the program was replaced, as by an upgrade."""
    name = f"pipit-{os.getpid()}"
    with pipit(name=name) as server:
        link = server.folder / name
        equal(run("--signal", "reopen", program=str(link)), (0, "", ""))
        server.wait_log('Trapped "user defined signal 1" signal')
    with tempfile.TemporaryDirectory() as folder:
        program = Path(folder, name)
        shutil.copy(PIPIT, program)
        with ServerProcess(str(program), args=LOCAL).ready() as server:
            program.unlink()
            shutil.copy(PIPIT, program)
            equal(run("--signal", "reopen", program=str(program)), (0, "", ""))
            server.wait_log('Trapped "user defined signal 1" signal')


def without_standard_streams():
    """What listens must not get their numbers: what is printed would go there."""
    command = 'exec "$0" "$@" -l log <&- >&- 2>&-'
    with tempfile.TemporaryDirectory() as folder:
        # pylint: disable-next=consider-using-with
        process = subprocess.Popen(["sh", "-c", command, PIPIT, *LOCAL], cwd=folder)
        log = Path(folder, "log")
        try:
            wait_until(lambda: log.exists() and "Server is ready" in log.read_text())
            opened = [os.readlink(f"/proc/{process.pid}/fd/{number}") for number in range(3)]
            equal(opened, ["/dev/null"] * 3)
            process.send_signal(signal.SIGINT)
            equal(process.wait(PATIENCE_S), 0)
        finally:
            process.kill()
            process.wait()


def monitoring_host():
    with pipit("-m", "-1") as server:
        server.wait_log(r"Starting http monitor on 127\.0\.0\.1:")
    with configured('http_port: -1\n') as server:
        server.wait_log(r"Starting http monitor on 127\.0\.0\.1:")


def signals_by_the_command_line():
    with pipit("-P", "pid") as server:
        equal(run("--signal", f"reopen={server.pid}"), (0, "", ""))
        server.wait_log('Trapped "user defined signal 1" signal')
        code, _, err = run("--signal", f"reload={server.folder / 'pid'}")
        equal(code, 1)
        check("can only reload config when a file is provided" in err, err)
        server.wait_log('Trapped "hangup" signal')
        equal(run("-sl", f"quit={server.pid}")[0], 0)
        equal(server.end()[0], 0)
    with configured("max_payload: 1K") as server:
        server.config.write_text(server.config.read_text() + "\nmax_payload: 2K")
        equal(run("--signal", f"reload={server.pid}"), (0, "", ""))
        equal(Client(server.port()).info["max_payload"], 2000)
        server.config.write_text(server.config.read_text() + "\nmax_payload: true")
        code, _, err = run("--signal", f"reload={server.pid}")
        equal(code, 1)
        check("server.conf:4:1: expected an integer, found a boolean. Nothing was changed" in err, err)
    code, _, err = run("--signal", "foo=1")
    equal(code, 1)
    check('"foo"' in err, err)
    equal(run("--signal", "ldm=/no/such/file"), (1, "", "pipit: invalid pid: /no/such/file\n"))
    equal(run("--signal", "stop=99999999")[0], 1)


# --- passwords

# bcrypt of "s3cret"; a check takes about a tenth of a second.
HASH = "$2b$11$ABCDEFGHIJKLMNOPQRSTUuMUzZQSVfDKCYlmkU7F3C15SjuDLC69C"


def wrong_passwords_hold_up_nobody():
    quick = "$2b$08$ABCDEFGHIJKLMNOPQRSTUumSsLG8aY7aFf8yNaAYmgw5XVmJRaasW"  # a hundredth of a second
    with configured(f'authorization {{ user: joe, password: "{quick}", timeout: 3 }}\nreactors: 1\n'
                    'http: "127.0.0.1:-1"\n') as server:
        port = server.port()
        known = Client(port, user="joe", **{"pass": "s3cret"}, protocol=0)
        known.flush()
        # Some wait for their verdict, the others hang up.
        flood = [Client(port, user="joe", **{"pass": f"wrong {i}"}) for i in range(90)]
        for client in flood[60:]:
            client.close()
        known.flush()
        equal(server.json("/healthz"), {"status": "ok"})
        # Who comes back with what was right before does not stand in the queue.
        for _ in range(30):
            Client(port, user="joe", **{"pass": "s3cret"}).flush()
        for client in flood[:60]:
            equal([client.line(), client.line()], ["-ERR 'Authorization Violation'", None])
        known.flush()
        reasons = {c["reason"] for c in server.json("/connz?state=closed&limit=5000")["connections"]}
        check("Authentication Failure" in reasons, reasons)
        equal(server.stop()[0], 0)


def a_storm_of_right_passwords():
    with configured(f'authorization {{ token: "{HASH}", timeout: 60 }}\n') as server:
        port = server.port()
        clients = [Client(port, auth_token="s3cret", protocol=0) for _ in range(300)]
        for client in clients:
            equal(client.flush(), [])
        equal(server.stop()[0], 0)


# --- what the kernel gives

def limits(soft, hard):
    return lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def descriptor_limit_is_raised():
    with pipit(preexec_fn=limits(64, 200)) as server:
        text = Path(f"/proc/{server.pid}/limits").read_text()
        equal(re.search(r"Max open files\s+(\d+)\s+(\d+)", text).groups(), ("200", "200"))


def cpu_ticks(pid):
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return int(fields[11]) + int(fields[12])


def descriptor_limit_is_survived():
    with pipit("--reactors", "2", preexec_fn=limits(64, 64)) as server:
        port = server.port()
        served, shed = [], 0
        while shed < 50:
            client = Client(port)
            if client.info:
                served.append(client)
            else:
                client.close()
                shed += 1
        check(20 < len(served) < 64, len(served))
        # Said once a second at most; this took a moment for fifty.
        server.wait_log(r"\[ERR\] Temporary Client Accept Error\(accept tcp 127.0.0.1:%d: "
                        r"accept4: Too many open files\), closing\n" % port)
        # Full, with nothing to do. The wait is the measurement: a loop that spins has as much CPU.
        before = cpu_ticks(server.pid)
        with selectors.DefaultSelector() as silence:
            for client in served:
                silence.register(client.socket, selectors.EVENT_READ)
            equal(silence.select(1), [])
        used = (cpu_ticks(server.pid) - before) / os.sysconf("SC_CLK_TCK")
        check(used < 0.25, used, "s of CPU in a second at the limit")
        for client in served:
            client.flush()
        for client in served[:10]:
            client.close()
        again = []

        def one_more():
            client = Client(port)
            if client.info:
                again.append(client)
            return len(again) == 10
        wait_until(one_more)
        for client in again + served[10:]:
            client.flush()
        equal(server.stop()[0], 0)


def reactors_by_affinity():
    cpus = sorted(os.sched_getaffinity(0))
    for few in ({cpus[0]}, set(cpus[:2])):
        with pipit("-m", "-1", preexec_fn=lambda few=few: os.sched_setaffinity(0, few)) as server:
            equal(server.json("/varz")["gomaxprocs"], len(few))
    with pipit("-m", "-1", "--reactors", "3") as server:
        equal(server.json("/varz")["gomaxprocs"], 3)


def payloads(client, count):
    """Of the next `count` messages."""
    found = []
    while len(found) < count:
        client.line()
        found.append(client.line())
    return found


def order_over_connections():
    """Who has seen a PONG, or a message, publishes what comes later for everybody, wherever."""
    for reactors in (2, 4):
        with pipit("--reactors", reactors) as server:
            def listeners(count, subject, port=server.port()):
                clients = [Client(port, protocol=0) for _ in range(count)]
                for client in clients:
                    client.send(f"SUB {subject} 1")
                    client.flush()
                return clients

            everybody = listeners(3, "diary")
            writers = [Client(server.port(), protocol=0) for _ in range(4)]
            days = [f"day {n}" for n in range(600)]
            for n, day in enumerate(days):
                writer = writers[n % len(writers)]
                writer.send(f"PUB diary {len(day)}\r\n{day}\r\nPING")
                while writer.line() != "PONG":
                    pass
            for client in everybody:
                equal(payloads(client, len(days)), days)

            # The oven tells all of the bread before it answers the baker, who then sells it.
            watchers = listeners(4, "bakery.*")
            baker, = listeners(1, "bakery.ready")
            ovens = listeners(3, "bakery.bake")
            for n in range(200):
                baker.send("PUB bakery.bake bakery.ready 4\r\nbake")
                for oven in ovens:
                    equal(payloads(oven, 1), ["bake"])
                ovens[n % 3].send("PUB bakery.smell 5\r\nsmell\r\nPUB bakery.ready 5\r\nready")
                equal(payloads(baker, 1), ["ready"])
                baker.send("PUB bakery.sold 4\r\nsold")
            for watcher in watchers:
                equal(payloads(watcher, 800), ["bake", "smell", "ready", "sold"] * 200)


def reads_behind_publishes():
    """Who has seen the PONG behind a publish finds it in the stream, though nothing was acknowledged."""
    with configured('reactors: 4\njetstream { store_dir: "@DIR@/store" }\n') as server:
        with NatsClient(server.port()) as writer, NatsClient(server.port()) as reader:
            for stream in ("alpha", "beta"):  # on different reactors
                def api(endpoint, stream=stream, **body):
                    data = json.dumps(body) if body else ""
                    return json.loads(reader.request(f"$JS.API.{endpoint}.{stream}", data).data)

                def direct(stream=stream, **body):
                    inbox = reader.new_inbox()
                    reader.publish(f"$JS.API.DIRECT.GET.{stream}", json.dumps(body), reply=inbox)
                    found = reader.answer(inbox).data
                    while "last_by_subj" not in body and not reader.answer(inbox).status:
                        pass
                    return found

                def pull(stream=stream):
                    reader.publish(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.C",
                                   '{"batch": 1, "no_wait": true}', reply=reader.new_inbox())
                    return reader.next().data

                key = f"{stream}.key"
                check("error" not in api("STREAM.CREATE", name=stream, subjects=[f"{stream}.*"],
                                         allow_direct=True, max_msgs_per_subject=1))
                created = reader.request(f"$JS.API.CONSUMER.CREATE.{stream}.C", json.dumps(
                    {"stream_name": stream, "config": {"name": "C", "ack_policy": "none"}})).data
                check(b'"error"' not in created, created)
                value = b""
                for number in range(10):
                    for read in (
                            lambda: reader.request(f"$JS.API.DIRECT.GET.{stream}.{key}").data,
                            lambda: direct(last_by_subj=f"{stream}.*"),
                            lambda: direct(multi_last=[">"]),
                            lambda: direct(next_by_subj=key, seq=1, batch=5),
                            lambda: base64.b64decode(api("STREAM.MSG.GET", last_by_subj=key)
                                                     ["message"]["data"]),
                            pull):
                        # The previous value may be delivered until its removal commits, so take it first.
                        if read is pull:
                            equal(pull(), value)
                        value = b"%d %d" % (number, id(read))
                        writer.publish(key, value)
                        writer.flush()
                        equal(read(), value)


def closed_connections_of_all_reactors():
    with configured('http: "127.0.0.1:-1"\nreactors: 3\nmax_closed_clients: 5\n') as server:
        def closed():
            return server.json("/connz?state=closed")["connections"]
        cids = []
        for _ in range(12):
            client = Client(server.port())
            client.flush()
            cids.append(client.info["client_id"])
            client.close()
            wait_until(lambda: cids[-1] in [one["cid"] for one in closed()])
        equal(sorted(one["cid"] for one in closed()), cids[-5:])
        equal(server.json("/connz?state=closed")["total"], 5)


CASES = [
    ("-v speaks for the name that it was started by", version_by_name),
    ("exit codes are those of nats-server", exit_codes),
    ("-t tests a configuration and says what is wrong where", test_of_a_configuration),
    ("--test_reload says whether a reload will do", test_of_a_reload),
    ("a start that fails says which line of the configuration is at fault", faults_of_a_start),
    ("warnings are told and do not stop a start", warnings_do_not_stop_a_start),
    ("a second server on a port ends with 1 and says why", second_server_on_a_port),
    ("ports that cannot be had end it with 1", ports_that_cannot_be_had),
    ("the command line wins over the file", command_line_over_file),
    ("the pid file holds the pid and stays", pid_file),
    ("the ports file is whole, true, named after the program, and goes", ports_file),
    ("the ports file has a URL for each interface", ports_file_of_every_interface),
    ("the service manager is told when it is ready and when it stops", service_manager_is_told),
    ("streams of a nats-server in the store directory are told of", streams_of_a_nats_server),
    ("SIGINT and SIGTERM end it with 0", interrupt_and_terminate),
    ("a stop closes clients before streams, and tells who waits", a_stop_closes_clients_before_streams),
    ("the log goes to a syslog by its address", log_to_syslog),
    ("SIGHUP says what it cannot do and changes nothing", hangup_says_what_it_cannot),
    ("what a file says without effect is in the log", hangup_warns_of_what_it_takes),
    ("SIGHUP takes the configuration anew", hangup_reloads),
    ("a raised max_payload holds for clients that are there", max_payload_grows_for_who_is_there),
    ("SIGHUP during the start is a reload behind it", hangup_during_the_start),
    ("SIGUSR2 leaves streams at work until the end", lame_duck_goes_on_storing),
    ("SIGUSR2 tells clients, refuses new ones and ends with the last", lame_duck),
    ("SIGUSR2 closes who does not go", lame_duck_closes_clients),
    ("SIGUSR2 without clients ends at once", lame_duck_alone),
    ("SIGINT ends lame duck mode", lame_duck_can_be_interrupted),
    ("--signal reaches a process by pid and by pid file", signals_by_the_command_line),
    ("--signal finds a process by the name that it was started by", signals_by_name),
    ("closed standard streams become none of its sockets", without_standard_streams),
    ("monitoring listens where clients are listened for, if nothing else is said", monitoring_host),
    ("a flood of wrong passwords holds up nobody", wrong_passwords_hold_up_nobody),
    ("many who come at once with the right one are let in", a_storm_of_right_passwords),
    ("the soft limit of descriptors is raised to the hard one", descriptor_limit_is_raised),
    ("at the limit of descriptors it neither spins nor dies", descriptor_limit_is_survived),
    ("there is a reactor per CPU that it may run on", reactors_by_affinity),
    ("order holds over connections and reactors", order_over_connections),
    ("a read finds what was published before it", reads_behind_publishes),
    ("the closed connections remembered are the server's latest", closed_connections_of_all_reactors),
]

if __name__ == "__main__":
    tap(CASES)
