#!/usr/bin/env python3
"""Proves what the pipit binary says in its log, in nats-server's form: the lines of a start, who a client
is and what it did, traces without secrets; and the files that the log goes to.

    log_test.py PIPIT
"""
import fcntl
import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import termios
from pathlib import Path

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

keep_usual_limits()
PIPIT = str(Path(sys.argv[1]).resolve())
LOCAL = ("-a", "127.0.0.1", "-p", "-1")
STAMP = r"\d{4}/\d\d/\d\d \d\d:\d\d:\d\d\.\d{6}"


def pipit(*args, **more):
    return ServerProcess(PIPIT, args=[*LOCAL, *args], **more).ready()


def configured(text, **more):
    return ServerProcess(PIPIT, config='listen: "127.0.0.1:-1"\n' + text, **more).ready()


def commit_is_printed_and_logged():
    printed = subprocess.run([PIPIT, "--commit"], capture_output=True, text=True, check=True).stdout
    check(re.fullmatch(r"([0-9a-f]{8,}|unknown)\n", printed), printed)
    with pipit() as server:
        server.wait_log(rf"Git: +\[{printed.strip()}\]\n")


def start_sequence():
    with configured('http: "127.0.0.1:-1"\nserver_name: one\nmemory_limit: -1\n'
                    'websocket { listen: "127.0.0.1:-1", no_tls: true }\n') as server:
        server.wait_log(
            rf"\A(\[{server.pid}\] {STAMP} )\[INF\] Starting pipit\n"
            r".*\[INF\]   Version:  2\.15\.4\b.*\n"
            r".*\[INF\]   Git:      \[.*\]\n"
            r".*\[INF\]   Name:     one\n"
            r".*\[INF\]   ID:       N[A-Z2-7]{55}\n"
            rf".*\[INF\] Using configuration file: {server.config} \(sha256:[0-9a-f]{{64}}\)\n"
            r".*\[INF\] Starting http monitor on 127\.0\.0\.1:\d+\n"
            r".*\[INF\] Listening for websocket clients on ws://127\.0\.0\.1:\d+\n"
            r".*\[WRN\] Websocket not configured with TLS\. DO NOT USE IN PRODUCTION!\n"
            r".*\[INF\] Listening for client connections on 127\.0\.0\.1:\d+\n"
            r".*\[INF\] Server is ready\n\Z")
        code, log = server.stop()
        equal(code, 0)
        for line in log.splitlines():
            check(re.match(rf"\[{server.pid}\] {STAMP} \[(INF|WRN)\] ", line), line)
        check(log.endswith("Server Exiting..\n") and "Initiating Shutdown...\n" in log, log)


def start_of_jetstream():
    with tempfile.TemporaryDirectory() as folder, \
         pipit("-js", env={**os.environ, "TMPDIR": folder}) as server:
        server.wait_log(r"Starting pipit\n(.*\n)*.*\[INF\] Starting JetStream\n(.*\n)*"
                        r".*\[WRN\] Temporary storage directory used, data could be lost on system reboot\n")
        check(Path(folder, "nats", "jetstream").is_dir())


def log_without_time():
    with pipit("-T=false") as server:
        server.wait_log(rf"^\[{server.pid}\] \[INF\] Server is ready\n")


def log_in_utc():
    with pipit("--logtime_utc", env={**os.environ, "TZ": "Asia/Tokyo"}) as utc, \
         pipit(env={**os.environ, "TZ": "JST-9"}) as local:
        hour = [int(s.wait_log(r" (\d\d):\d\d:\d\d\.\d{6} \[INF\] Server is ready")[1])
                for s in (utc, local)]
        check((hour[1] - hour[0]) % 24 in (9, 10), hour)  # 10: an hour passed in between


# systemd starts services in this way.
AS_SERVICE = 'JOURNAL_STREAM=$(stat -Lc %d:%i /proc/self/fd/2) exec "$0" "$@"'


def log_for_machines():
    with ServerProcess("/bin/sh", args=["-c", AS_SERVICE, PIPIT, *LOCAL, "-m", "-1", "--log_json", "-D"]) as server:
        port = int(server.wait_log(r"Listening for client connections on \S*:(\d+)")[1])
        server.wait_log(r"Server is ready")
        Client(port).send("NONSENSE")
        server.wait_log(r"^<3>.*unknown protocol operation")
        equal(server.get("/healthz?stream=S")[0], 400)
        server.wait_log(r"^<4>.*Healthcheck failed")
        _, log = server.stop()
    levels = set()
    for line in log.splitlines():
        severity, text = re.fullmatch(r"<(\d)>(.*)", line).groups()
        entry = json.loads(text)
        equal(sorted(entry), ["level", "message", "pid", "time"])
        equal(entry["pid"], server.pid)
        levels.add((entry["level"], severity))
    equal(levels, {("error", "3"), ("warning", "4"), ("info", "5"), ("debug", "7")})


def a_start_that_fails_is_an_error_in_the_journal():
    for config in ("no_such_key: 1\n", 'log_file: "@DIR@/no/such/folder"\n'):
        with ServerProcess("/bin/sh", config, args=["-c", AS_SERVICE, PIPIT, *LOCAL]) as server:
            code, log = server.end()
        equal(code, 1)
        check(re.fullmatch(r"<3>pipit: .*\n", log), log)


def debug_and_trace():
    with pipit("-DV") as server:
        client = Client(server.port(), name="x")
        client.send("SUB a 1\r\nPUB a 2\r\nhi")
        client.flush()
        for text in (r"\[DBG\] 127\.0\.0\.1:\d+ - cid:\d+ - Client connection created",
                     r'\[TRC\] 127\.0\.0\.1:\d+ - cid:\d+ - "x" - <<- \[SUB a\s+1\]',
                     r'\[TRC\] 127\.0\.0\.1:\d+ - cid:\d+ - "x" - ->> \[MSG a 1 2\]'):
            server.wait_log(text)
        client.close()
        server.wait_log(r"\[DBG\] .*Client connection closed: Client Closed")


def trace_shows_payloads():
    with configured("trace: true\nmax_traced_msg_len: 4\n") as server:
        client = Client(server.port())
        client.send("SUB a 1\r\nPUB a 3\r\nabc\r\nPUB a b 5\r\nhello\r\nPUB a 0\r\n\r\n"
                    "UNSUB 1 9\r\nUNSUB 1")
        client.flush()
        text = server.stop()[1]
    lines = re.findall(r"\[TRC\] 127\.0\.0\.1:\d+ - cid:\d+ - (.*)", text)
    equal(lines[lines.index("<<- [SUB a 1]"):], [
        "<<- [SUB a 1]", "->> [OK]",
        "<<- [PUB a 3]", '<<- MSG_PAYLOAD: ["abc"]', "->> [OK]",
        "->> [MSG a 1 3]", '->> MSG_PAYLOAD: ["abc"]',
        "<<- [PUB a b 5]", '<<- MSG_PAYLOAD: ["hell..."]', "->> [OK]",
        "->> [MSG a 1 b 5]", '->> MSG_PAYLOAD: ["hell..."]',
        "<<- [PUB a 0]", "->> [OK]", "->> [MSG a 1 0]",
        "<<- [UNSUB 1 9]", "->> [OK]", "<<- [UNSUB 1]", "<-> [DELSUB 1]", "->> [OK]",
        "<<- [PING]", "->> [PONG]"])


def secrets_stay_out_of_the_log():
    with pipit("-DV", "--user", "joe", "--pass", "hunter2") as server:
        client = Client(server.port(), user="joe", **{"pass": "hunter2"})
        client.flush()
        Client(server.port(), user="joe", **{"pass": "hunter3"}).expect("-ERR 'Authorization Violation'")
        server.wait_log(r'authentication error - User "joe": the password is wrong\n')
        Client(server.port(), auth_token="hunter4").expect("-ERR 'Authorization Violation'")
        server.wait_log(r'authentication error - Token "\[REDACTED\]": the client sent no user name\n')
        client.send('CONNECT {"user":"admin","pass":"hunter5"}')  # nobody is admin yet
        server.wait_log(r'cid:\d+ - authentication error - User "admin": there is no such user\n')
        check("hunter" not in server.stop()[1])


def log_file_reopens():
    with ServerProcess(PIPIT, args=[*LOCAL, "-l", "log", "--ports_file_dir", "."]) as server:
        log, moved = server.folder / "log", server.folder / "moved"
        wait_until(lambda: log.exists() and "Server is ready\n" in log.read_text())
        check(re.match(rf"\[{server.pid}\] {STAMP} \[INF\] Starting pipit\n", log.read_text()))
        log.rename(moved)
        server.send(signal.SIGUSR1)
        wait_until(lambda: log.exists() and "File log re-opened\n" in log.read_text())
        check('Trapped "user defined signal 1" signal\n' in moved.read_text())
        equal(server.stop(), (0, ""))
        check(log.read_text().endswith("Server Exiting..\n"))
        check("Exiting" not in moved.read_text())


def log_file_that_cannot_reopen():
    """The log goes on in the old file, and the server hears signals."""
    with ServerProcess(PIPIT, args=[*LOCAL, "-l", "log"]) as server:
        log, moved = server.folder / "log", server.folder / "moved"
        wait_until(lambda: log.exists() and "Server is ready\n" in log.read_text())
        log.rename(moved)
        os.mkfifo(log)  # which nobody reads
        server.send(signal.SIGUSR1)
        wait_until(lambda: "[ERR] error opening logfile: log: " in moved.read_text())
        equal(server.stop(), (0, ""))
        check(moved.read_text().endswith("Server Exiting..\n"))


def reopen_without_a_file():
    with pipit() as server:
        server.send(signal.SIGUSR1)
        server.wait_log(r"File log re-open ignored, not a file logger")
        Client(server.port()).flush()


def log_file_that_cannot_be():
    with ServerProcess(PIPIT, args=[*LOCAL, "-l", "/no/such/folder/log"]) as server:
        code, err = server.end()
        equal(code, 1)
        check("/no/such/folder/log" in err, err)


def a_failed_start_is_on_stderr_once() -> None:
    with ServerProcess(PIPIT, args=LOCAL) as first:
        port = first.ready().port()
        for flags in ([], ["--log", "log"]):
            with ServerProcess(PIPIT, args=["-a", "127.0.0.1", "-p", port, *flags]) as second:
                code, err = second.end()
                equal((code, err.count(f"cannot listen on 127.0.0.1:{port}")), (1, 1))
                check("[FTL] cannot listen" in ((second.folder / "log").read_text() if flags else err))


def log_rotates():
    text = ('listen: "127.0.0.1:-1"\nports_file_dir: "@DIR@"\ndebug: true\n'
            'log_file: "@DIR@/log"\nlog_size_limit: 500\nlog_max_num: 3\n')
    with ServerProcess(PIPIT, config=text) as server:
        wait_until(lambda: list(server.folder.glob("*.ports")))
        port = int(re.search(r":(\d+)\"", next(server.folder.glob("*.ports")).read_text())[1])
        for _ in range(30):
            client = Client(port)
            client.flush()
            client.close()
        equal(server.stop()[0], 0)
        files = sorted(server.folder.glob("log*"))
        equal(len(files), 3)
        for file in files:
            check(file.name == "log" or re.fullmatch(r"log\.\d{4}(\.\d\d){5}\.\d{9}", file.name), file)
            check(file.stat().st_size <= 500, file, file.stat().st_size)


def a_log_that_nobody_reads():
    """Clients are served all the same; the log says how much it has lost once somebody reads again."""
    with pipit("-DV") as server:
        pipe = server.process.stderr
        server.forget_log()
        fcntl.fcntl(pipe.fileno(), fcntl.F_SETPIPE_SZ, 4096)
        client = Client(server.port(), name="x")
        client.send("PUB a 1000000\r\n" + 1000000 * "x")  # each is a line
        # The log's thread is blocked in this line from here on, so the next ones wait in its queue.
        wait_until(lambda: server.selector.select(0) and b"xxxx" in os.read(pipe.fileno(), 4096))
        for _ in range(11):  # 8 MiB may wait
            client.send("PUB a 1000000\r\n" + 1000000 * "x")
        client.flush()
        Client(server.port(), name="y").flush()
        wrong = Client(server.port())
        wrong.send("BUB a")
        wrong.expect("-ERR")
        server.send(signal.SIGUSR1)
        fcntl.fcntl(pipe.fileno(), fcntl.F_SETPIPE_SZ, 1 << 20)
        end = b""
        # Faults and what an operator did are kept when traces have filled their room.
        kept = rb"(.*\n)*.*\[ERR\] .*unknown protocol operation(.*\n)*.*\[INF\] File log re-open ignored"
        while not re.search(rb"\[WRN\] \d+ log lines were lost: .*\n" + kept, end):
            check(server.selector.select(PATIENCE_S), end[-2000:])
            end = end[-2000:] + pipe.read()
        client.send("PUB told.again 0\r\n")
        server.wait_log(r"<<- \[PUB told\.again 0\]")


def it_ends_without_a_reader():
    with pipit("-DV") as server:
        server.forget_log()
        fcntl.fcntl(server.process.stderr.fileno(), fcntl.F_SETPIPE_SZ, 4096)
        client = Client(server.port(), name="x")
        client.send("PUB a 10000\r\n" + 10000 * "x")
        client.flush()
        server.send(signal.SIGTERM)
        equal(server.process.wait(PATIENCE_S), 0)


def unread(pipe):
    return int.from_bytes(fcntl.ioctl(pipe, termios.FIONREAD, bytes(4)), sys.byteorder)


def log_file_that_is_stuck_reopens():
    """A pipe that nobody reads, and a disk that is full."""
    for stuck in ("pipe", "disk"):
        with tempfile.TemporaryDirectory() as folder:
            log = Path(folder, "log")
            if stuck == "pipe":
                os.mkfifo(log)
                reader = os.open(log, os.O_RDONLY | os.O_NONBLOCK)
            else:
                log.symlink_to("/dev/full")
            with ServerProcess(PIPIT, args=[*LOCAL, "-DV", "-l", log, "--ports_file_dir", folder]) as server:
                wait_until(lambda: list(Path(folder).glob("*.ports")))
                port = int(re.search(r":(\d+)\"", next(Path(folder).glob("*.ports")).read_text())[1])
                client = Client(port, name="x")
                client.send("PUB a 1000000\r\n" + 1000000 * "x")
                if stuck == "pipe":  # nothing waits behind the line that does not fit
                    wait_until(lambda pipe=reader: unread(pipe) > 60_000)
                else:
                    client.flush()
                log.unlink()
                server.send(signal.SIGUSR1)
                wait_until(lambda: log.exists() and "File log re-opened\n" in log.read_text())
                client.flush()
                equal(server.stop()[0], 0)
                text = log.read_text()
                # The one that was being written, and what came behind it.
                check(re.search(r"\[WRN\] \d+ log lines were lost: ", text), text)
                check(text.endswith("Server Exiting..\n"), text)
            if stuck == "pipe":
                os.close(reader)


def who_said_it():
    """Version, language and name in a line, then account and user, as far as they are known."""
    with pipit("-D") as server:
        for known, label in (({"protocol": 1}, ""), ({"name": 'n"'}, r'"n\\"" - '),
                             ({"name": "n", "lang": "go", "version": "1.2"}, '"v1.2:go:n" - '),
                             ({"version": "1", "user": "joe"}, r'"v1" - "\$G/user:joe" - '),
                             ({"auth_token": "t"}, r'"\$G/token" - ')):
            client = Client(server.port(), **known)
            cid = client.info["client_id"]
            client.flush()
            client.close()
            server.wait_log(rf" - cid:{cid} - {label}Client connection closed: Client Closed\n")


def names_stay_within_their_line():
    """A client and a leaf node choose names with line breaks, in the text log and in the JSON log."""
    name = "a\nFORGED\r\x1b[2K\x7f\x85\u2028\u2029\u00e4"
    escaped = r"a\nFORGED\r\x1b[2K\x7f\u0085\u2028\u2029" + "\u00e4"
    config = ('listen: "127.0.0.1:-1"\ndebug: true\ntrace: true\nserver_name: one\n'
              'authorization { users: [{user: u, password: p}] }\nleafnodes { listen: "127.0.0.1:-1" }\n')
    for as_json in (False, True):
        with ServerProcess(PIPIT, config=config, args=["--log_json"] if as_json else []) as server:
            server.wait_log("Server is ready")
            port, leaf_port = (int(server.wait_log(rf"Listening for {kind} connections on [\d.]+:(\d+)")[1])
                               for kind in ("client", "leafnode"))
            stranger = Client(port, user="stranger" + name, name=name, **{"pass": "x"})
            check(stranger.line().startswith("-ERR"))
            client = Client(port, user="u", name=name, **{"pass": "p"})
            client.send("SUB subject\x1b[2K\u2028FORGED 1")
            client.flush()
            leaf = Client(leaf_port, user="u", name="leaf" + name, cluster="cluster" + name, **{"pass": "p"})
            leaf.send("-ERR 'reason\x0b\x85FORGED'")
            server.wait_log("reason.*FORGED")
            _, log = server.stop()
        lines = log.splitlines()  # it also splits at U+0085 and U+2028
        if as_json:
            lines = [json.loads(line)["message"] for line in lines]
        else:
            check(all(re.match(rf"\[{server.pid}\] {STAMP} \[[A-Z]{{3}}\] ", line) for line in lines), log)
        check(all(line.isprintable() for line in lines), log)
        for text in ("stranger" + escaped, "leaf" + escaped, r"subject\x1b[2K\u2028FORGED", r"reason\v\u0085FORGED"):
            check(any(text in line for line in lines), text, log)


def who_is_behind_a_proxy():
    """The log says whom X-Forwarded-For names; /connz whom the socket does."""
    with configured('debug: true\nhttp: "127.0.0.1:-1"\n'
                    'websocket { listen: "127.0.0.1:-1", no_tls: true }\n') as server:
        port = server.port("websocket clients")
        with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S) as client:
            client.sendall(b"GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                           b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n"
                           b"X-Forwarded-For: 192.0.2.7\r\n\r\n")
            server.wait_log(r"\[DBG\] 192\.0\.2\.7/127\.0\.0\.1:\d+ - wid:1 - Client connection created\n")
            equal([c["ip"] for c in server.json("/connz")["connections"]], ["127.0.0.1"])


def refusals_are_told_sixteen_times():
    with configured("max_subscriptions: 1\n") as server:
        client = Client(server.port(), name="x")
        client.send("SUB a 1\r\nSUB b 2\r\n" + 19 * "PUB $NRG.a 0\r\n\r\n" + "PING")
        client.flush()
        equal(server.stop()[1].count('[ERR] '), 16)
        server.wait_log(r'\[ERR\] .* - "x" - maximum subscriptions exceeded\n')


def faults_of_clients():
    with pipit() as server:
        client = Client(server.port())
        client.flush()
        client.send("SUB a b c d\r\n")
        server.wait_log(r"\[ERR\] 127\.0\.0\.1:\d+ - cid:\d+ - Protocol Violation\n")
        Client(server.port()).send("BUB a secret\r\n")
        server.wait_log(r'\[ERR\] .* - unknown protocol operation: "BUB"\n')


def http_on_the_client_port():
    for authorization in ("", 'authorization { token: "s3cret-t0ken" }\n'):
        with configured(authorization) as server, socket.create_connection(("127.0.0.1", server.port())) as browser:
            browser.sendall(b"GET /page?token=s3cret HTTP/1.1\r\nHost: x\r\n\r\n")
            server.wait_log(r'\[ERR\] .* - an HTTP request on the port for NATS clients: "GET /page"\n')


CASES = [
    ("the start says line by line what tools look for", start_sequence),
    ("it warns of streams in a temporary folder", start_of_jetstream),
    ("the time can be left out of the log", log_without_time),
    ("the time can be in UTC", log_in_utc),
    ("a log for machines is JSON, and the journal gets severities", log_for_machines),
    ("a start that fails is an error in the journal", a_start_that_fails_is_an_error_in_the_journal),
    ("the log names the commit that --commit prints", commit_is_printed_and_logged),
    ("debug and trace say what clients do", debug_and_trace),
    ("trace shows payloads, cut where max_traced_msg_len says", trace_shows_payloads),
    ("passwords stay out of the log", secrets_stay_out_of_the_log),
    ("SIGUSR1 opens the log file anew", log_file_reopens),
    ("SIGUSR1 goes on with the old log file where the new one cannot be opened", log_file_that_cannot_reopen),
    ("SIGUSR1 without a log file does nothing", reopen_without_a_file),
    ("a log file that cannot be written ends it with 1", log_file_that_cannot_be),
    ("the error of a start is on stderr once, also with a log file", a_failed_start_is_on_stderr_once),
    ("the log rotates by size and keeps so many files", log_rotates),
    ("a log that nobody reads stops no client, and says what it lost", a_log_that_nobody_reads),
    ("it ends though nobody reads its log", it_ends_without_a_reader),
    ("a log file that is stuck stops no client and can be left for another", log_file_that_is_stuck_reopens),
    ("the log says who it was", who_said_it),
    ("names that a peer chooses stay within their line", names_stay_within_their_line),
    ("the log says who is behind a proxy", who_is_behind_a_proxy),
    ("of what a client may not do the first 16 are in the log", refusals_are_told_sixteen_times),
    ("what a client did wrong is in the log", faults_of_clients),
    ("an HTTP request on the client port is named in the log", http_on_the_client_port),
]

if __name__ == "__main__":
    tap(CASES)
