"""A nats-server or pipit binary started for one test, in a folder of its own, on ports of the kernel's
choice, and certainly gone at the end; and clients that speak to it. Everything waits for what it waits
for, until a deadline that is an error.
"""
import base64
import fcntl
import functools
import http.client
import json
import mmap
import os
import re
import selectors
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

# nats-server takes 20 s to notice some things, such as a stream that was made anew.
PATIENCE_S = int(os.environ.get("PATIENCE_S", "60"))
IS_SANITIZED = bool(os.environ.keys() & {"ASAN_OPTIONS", "TSAN_OPTIONS"})  # ./dev sets them for such builds
# A size such as 256MB: each Pipit with a configuration runs under this memory_limit, unless its test sets one.
MEMORY_LIMIT = os.environ.get("TEST_MEMORY_LIMIT")
# Seconds for a login and a TLS handshake. The servers' own 2 s are too short on a busy machine; their PINGs take minutes.
LOGIN_LIMIT_S = 20
# In the environment, it switches off the longer defaults of the broker for tests: tests/broker/long_limits.cc.
USUAL_LIMITS = "PIPIT_USUAL_LIMITS"
# nats-server gives /healthz 1 ms to check its listeners. If its thread does not run in that time, it returns this error,
# which names no listener. Pipit always names one.
SKIPPED_HEALTH_CHECK = 'failed to be ready for connections after 1ms: "'
PORTS_FILES = "TEST_PORTS_FILES"  # in the environment: each Pipit writes a ports file into its folder
SANITIZER_REPORT = re.compile(r"(ERROR|WARNING|SUMMARY): \w+Sanitizer|:\d+: runtime error: ")
OTHER_SERVERS = ("nats-server", "mosquitto", "nginx", "haproxy", "caddy")  # how they end is not under test

# A shell's background job ignores SIGINT. A server would inherit that, and miss a stop during its start.
if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)


class Missing(AssertionError):
    """What was waited for did not come."""


class Skipped(Exception):
    """A case says why it does not run here."""


def genuine_server():
    """$NATS_SERVER, else nats-server on the PATH, else None."""
    return os.environ.get("NATS_SERVER") or shutil.which("nats-server")


def genuine_version():
    """As in 2.9.10."""
    told = subprocess.run([genuine_server(), "-v"], capture_output=True, text=True, check=True).stdout
    return told.strip().rpartition("v")[2]


def build_folder(binary):
    """The build folder of a program, which may lie deeper in it."""
    return next(folder for folder in Path(binary).resolve().parents if (folder / "build.ninja").exists())


def beside_genuine(pipit, minor):
    """The servers that a test plays to: Pipit, and the genuine one from version 2.`minor` on."""
    if genuine_server() and int(genuine_version().split(".")[1]) >= minor:
        return [pipit, genuine_server()]
    return [pipit]


def told_alike(servers, conversation):
    """Plays a conversation to each server; all have to tell the same, which is returned."""
    told = [conversation(binary) for binary in servers]
    for other in told[1:]:
        equal(told[0], other)
    return told[0]


def check(truth, *why):
    if not truth:
        raise AssertionError(" ".join(map(str, why)) or "not true")


def equal(left, right):
    check(left == right, repr(left), "is not", repr(right))


def _fault(case):
    """None, or what a case has raised."""
    try:
        case()
    except Exception as error:  # pylint: disable=broad-except
        return error
    return None


def tap(cases, at_once=1):
    """Runs (name, callable) pairs and reports in TAP; a case fails by raising. Cases that mostly wait run
    several at once, each on a thread of its own. Exits with status 1 if a case fails, or if there is none.
    """
    if not cases:
        print("Bail out! The arguments select no case.", flush=True)
        sys.exit(1)
    failed = False
    print(f"1..{len(cases)}", flush=True)
    with ThreadPoolExecutor(at_once) as threads:
        run = threads.map if at_once > 1 else map
        faults = run(_fault, [case for _, case in cases])
        for number, ((name, _), error) in enumerate(zip(cases, faults, strict=True), 1):
            _report(number, name, error)
            failed |= error is not None and not isinstance(error, Skipped)
    if failed:
        sys.exit(1)


def _report(number, name, error):
    if not error or isinstance(error, Skipped):
        print("ok", number, "-", name, *(["# SKIP", error] if error else []), flush=True)
        return
    trace = error.__traceback__
    lines = []
    while trace:
        lines.append(f"{Path(trace.tb_frame.f_code.co_filename).name}:{trace.tb_lineno}")
        trace = trace.tb_next
    print("not ok", number, "-", name)
    for line in f"{type(error).__name__} at {', '.join(lines)}: {error}".splitlines():
        print("#", line, flush=True)


def attempts():
    """Paces who has to ask until something is there: at first every 2 ms, then more and more seldom, at last
    every 50 ms. Ends at the deadline.
    """
    deadline, pause_s = time.monotonic() + PATIENCE_S, 0.002
    while time.monotonic() < deadline:
        yield
        time.sleep(pause_s)
        pause_s = min(pause_s * 1.1, 0.05)


def wait_until(probe):
    """For files, which tell nobody that they have changed: looks until the deadline."""
    if not any(probe() for _ in attempts()):
        raise Missing("it never came true")


def keep_usual_limits():
    """For a file that tests the default timeouts, or compares the texts of configurations."""
    os.environ[USUAL_LIMITS] = "yes"


@functools.cache
def has_long_limits(binary):
    """True for a broker for tests. Only such a program contains the name of the variable."""
    path = shutil.which(binary)
    if not path:
        return False
    with open(path, "rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
        return content.find(USUAL_LIMITS.encode()) >= 0


def with_long_limits(config):
    """For nats-server and the shipped Pipit: gives the top-level blocks `authorization` and `tls` a long timeout, unless
    the configuration names any timeout.
    """
    if USUAL_LIMITS in os.environ or re.search(r"timeout|include|^\s*\{", config):
        return config

    def lengthened(block):
        before = config[:block.start()]
        return block[0] + (f" timeout: {LOGIN_LIMIT_S}," if before.count("{") == before.count("}") else "")

    # Beside a lone system account, this block would end the anonymous logins to the global one.
    if re.search(r"\b(accounts|operator)\b", config) and not re.search(r"authorization|\$SYS|system_account|system *:", config):
        config += "\nauthorization {}\n"
    return re.sub(r"(?<![\w\"])(authorization|tls) *:? *\{", lengthened, config)


class _Process(subprocess.Popen):
    """Records what the test expects of the exit status."""

    def __init__(self, *args, **popen):
        super().__init__(*args, **popen)
        self.allowed_statuses = {0}
        self.was_asked_to_stop = False

    def send_signal(self, sig):
        if sig == signal.SIGKILL and self.poll() is None:
            self.allowed_statuses.add(-sig)
        self.was_asked_to_stop |= sig in (signal.SIGINT, signal.SIGTERM)
        super().send_signal(sig)
        # The other threads of a process go on for a moment after this signal.
        if sig == signal.SIGSTOP and self.returncode is None:
            os.waitid(os.P_PID, self.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


class ServerProcess:
    """with ServerProcess(binary, config="...", args=[...]) as server: ...

    The end of the block stops the server normally. Each process must exit with status 0 and without a sanitizer
    report. A test that expects another status says so: it sends SIGKILL, awaits an error exit with end(), or calls
    allow_status().
    """

    def __init__(self, binary, config=None, args=(), name=None, **popen):
        self.folder = Path(tempfile.mkdtemp(prefix="pipit-test-"))
        self.binary = str(binary)
        self._text = ""
        self._reading = threading.Lock()
        self.selector = selectors.DefaultSelector()
        try:
            program = os.path.abspath(binary) if os.sep in str(binary) else str(binary)  # it runs in a folder of its own
            if name:
                program = str(self.folder / name)
                os.symlink(Path(binary).resolve(), program)
            command = [program, *map(str, args)]
            if config is not None:
                self.config = self.folder / "server.conf"
                written = config if has_long_limits(self.binary) else with_long_limits(config)
                self.config.write_text(written.replace("@DIR@", str(self.folder)))
                command += ["-c", str(self.config)]
                is_pipit = Path(binary).name.startswith("pipit") and command[1].startswith("-")
                if MEMORY_LIMIT and is_pipit and not any("memory_limit" in text for text in (config, *command[1:-1])):
                    command += ["--memory_limit", MEMORY_LIMIT]
                if PORTS_FILES in os.environ and is_pipit:
                    command += ["--ports_file_dir", str(self.folder)]
            self._command, self._popen = command, popen
            self._is_under_test = Path(binary).name.startswith("pipit") or not any(
                word == genuine_server() or Path(word).name in OTHER_SERVERS for word in (self.binary, *command[1:]))
            self._launch()
        except BaseException:
            shutil.rmtree(self.folder)
            raise

    def _launch(self):
        self.process = _Process(self._command, cwd=self.folder, stderr=subprocess.PIPE,
                                **{"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, **self._popen})
        os.set_blocking(self.process.stderr.fileno(), False)
        # A server that says much while nobody reads would stand still.
        fcntl.fcntl(self.process.stderr.fileno(), fcntl.F_SETPIPE_SZ, 1 << 20)
        self.selector.register(self.process.stderr, selectors.EVENT_READ)

    def launch(self):
        """Another process with the same command, folder and configuration, after the end of one."""
        self._await_exit()
        self._check_exit()
        self.selector.unregister(self.process.stderr)
        self.process.stderr.close()
        self._text = ""
        self._launch()

    def __enter__(self):
        return self

    def __exit__(self, *raised):
        failure = (raised or sys.exc_info())[0]
        try:
            if self._is_under_test and not failure:
                if self.process.poll() is None:
                    # A later SIGCONT could cancel the stop that LeakSanitizer waits for at the exit.
                    self.process.send_signal(signal.SIGCONT)
                    self.send(signal.SIGINT)
                self._await_exit()
                if not self._text:  # a server that was just launched has no signal handlers yet
                    self.allow_status(-signal.SIGINT)
                self._check_exit()
        finally:
            self.process.kill()
            self.process.wait()
            if failure and not self.process.stderr.closed:
                # After a crash, the test sees only a closed connection.
                self._text += (self.process.stderr.read() or b"").decode(errors="replace")
                if problem := self._exit_problem():
                    print(problem, file=sys.stderr)
            self.process.stderr.close()
            self.selector.close()
            shutil.rmtree(self.folder)

    def allow_status(self, status):
        """The current process may exit with this status. A negative one stands for a signal."""
        self.process.allowed_statuses.add(status)

    def _await_exit(self):
        deadline = time.monotonic() + PATIENCE_S
        while not self.process.stderr.closed and self.selector.select(max(deadline - time.monotonic(), 0)):
            piece = self.process.stderr.read()
            if piece == b"":
                break
            self._text += (piece or b"").decode(errors="replace")
        try:
            return self.process.wait(max(deadline - time.monotonic(), 0.1))
        except subprocess.TimeoutExpired:
            raise Missing(f"did not end:\n{self._text}") from None

    def _exit_problem(self):
        if not self._is_under_test:
            return None
        if report := SANITIZER_REPORT.search(self._text):
            return "a sanitizer reported an error:\n" + self._text[self._text.rfind("\n", 0, report.start()) + 1:]
        if self.process.returncode not in self.process.allowed_statuses:
            return f"the server exited with status {self.process.returncode}:\n{self._text[-3000:]}"
        return None

    def _check_exit(self):
        if problem := self._exit_problem():
            raise AssertionError(problem)

    @property
    def pid(self):
        return self.process.pid

    def wait_log(self, pattern, count=1):
        """Waits until stderr has `count` matches of `pattern` and returns the last one."""
        deadline = time.monotonic() + PATIENCE_S
        while True:
            found = list(re.finditer(pattern, self._text, re.MULTILINE))
            if len(found) >= count:
                return found[count - 1]
            left = deadline - time.monotonic()
            if left <= 0:
                raise Missing(f"no {pattern!r} in:\n{self._text}")
            # Another thread may read the awaited line, which would not end this wait.
            if not self.selector.select(min(left, 1)):
                continue
            with self._reading:
                piece = self.process.stderr.read()
                self._text += (piece or b"").decode()
            if piece == b"" and len(re.findall(pattern, self._text, re.MULTILINE)) < count:
                raise Missing(f"ended before {pattern!r}:\n{self._text}")

    def read_log(self):
        """What the current process has written to stderr so far."""
        with self._reading:
            self._text += (self.process.stderr.read() or b"").decode(errors="replace")
        return self._text

    def forget_log(self):
        """Reads what is on stderr, for servers that say more than a pipe holds."""
        while self.process.stderr.read(65536):
            pass

    def ready(self):
        self.wait_log(r"Server is ready\n")
        return self

    def port(self, what="client connections"):
        return int(self.wait_log(rf"Listening for {what} on \S*:(\d+)")[1])

    def monitor_port(self):
        return int(self.wait_log(r"Starting http monitor on \S*:(\d+)")[1])

    def send(self, number):
        self.process.send_signal(number)

    def end(self):
        """Waits for the exit, and returns (status, everything on stderr). Fails after a crash or a sanitizer report.
        The caller judges an error status, unless it has asked the server to stop.
        """
        status = self._await_exit()
        if status > 0 and not self.process.was_asked_to_stop:
            self.allow_status(status)
        self._check_exit()
        return status, self._text

    def stop(self, number=signal.SIGINT):
        self.send(number)
        self._await_exit()
        self._check_exit()
        return self.process.returncode, self._text

    def get(self, path):
        """(status, headers, body) of a monitoring request."""
        for _ in attempts():
            status, headers, body = self.request("GET", path)
            if SKIPPED_HEALTH_CHECK not in body:
                return status, headers, body
        raise Missing(f"{path}: {body}")

    def request(self, method, path):
        connection = http.client.HTTPConnection("127.0.0.1", self.monitor_port(),
                                                timeout=PATIENCE_S)
        try:
            connection.request(method, path)
            response = connection.getresponse()
            return response.status, dict(response.getheaders()), response.read().decode()
        finally:
            connection.close()

    def json(self, path):
        status, _, body = self.get(path)
        if status != 200:
            raise AssertionError(f"{path}: {status} {body}")
        return json.loads(body)


def link_interest(server):
    """The subjects that other servers have announced to this one, which needs a monitoring port."""
    links = server.json("/leafz?subs=1")["leafs"] or []
    return {subject for link in links for subject in link.get("subscriptions_list", ())}


def await_link_interest(server, *subjects):
    """The fence across a link or between fronts: from now on `server` passes these subjects on."""
    wait_until(lambda: set(subjects) <= link_interest(server))


def connected(port):
    """A socket that is connected to this port of 127.0.0.1. A connection in place of the port is returned as it is."""
    if not isinstance(port, int):
        return port
    connection = socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S)
    # As clients do: else each second small send waits 40 ms for an acknowledgement.
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


class Client:
    """One NATS connection, in lines."""

    def __init__(self, port, **connect):
        self.socket = connected(port)
        self._bytes = b""
        line = self.line()
        self.info = json.loads(line[5:]) if line and line.startswith("INFO ") else None
        if connect:
            options = {"verbose": False, "pedantic": False, "protocol": 1, **connect}
            self.send(f"CONNECT {json.dumps(options)}")

    def close(self):
        self.socket.close()

    def send(self, text):
        self.socket.sendall(text.encode() + b"\r\n")

    def line(self):
        """The next line; None when the server has closed the connection. A server asks for a sign of life 2 s
        after CONNECT, which a slow machine may take to get there: that is no line. Nobody needs an answer
        within the time of a test.
        """
        while (line := self._any_line()) == "PING":
            pass
        return line

    def _any_line(self):
        while b"\r\n" not in self._bytes:
            try:
                piece = self.socket.recv(65536)
            except ConnectionResetError:
                piece = b""
            if not piece:
                return None
            self._bytes += piece
        line, _, self._bytes = self._bytes.partition(b"\r\n")
        return line.decode()

    def payload(self, size):
        """The bytes behind the line of a message."""
        while len(self._bytes) < size + 2:
            piece = self.socket.recv(65536)
            if not piece:
                raise AssertionError("closed inside a message")
            self._bytes += piece
        data, self._bytes = self._bytes[:size], self._bytes[size + 2:]
        return data

    def expect(self, start):
        line = self.line()
        if line is None or not line.startswith(start):
            raise AssertionError(f"{line!r} instead of {start!r}")
        return line

    def flush(self):
        """PING and everything before its PONG."""
        self.send("PING")
        lines = []
        while (line := self.line()) != "PONG":
            if line is None:
                raise AssertionError(f"closed instead of PONG, after {lines}")
            lines.append(line)
        return lines


class WebSocket:
    """The client's end of one, as far as NATS needs it: bytes in binary frames."""

    def __init__(self, port, headers=(), tls=None, path="/", host="localhost"):
        self._below = connected(port)
        if tls:
            self._below = tls.wrap_socket(self._below, server_hostname="localhost")
        self._bytes = b""
        lines = [
            f"GET {path} HTTP/1.1",
            f"Host: {host}",
            "Upgrade: websocket",
            "Connection: Upgrade",
            f"Sec-WebSocket-Key: {base64.b64encode(os.urandom(16)).decode()}",
            "Sec-WebSocket-Version: 13",
            *headers,
        ]
        self._below.sendall("\r\n".join([*lines, "", ""]).encode())
        while b"\r\n\r\n" not in self._bytes and self._more():
            pass
        head, _, self._bytes = self._bytes.partition(b"\r\n\r\n")
        self.head = head.decode()
        self.status = self.head.partition("\r\n")[0]

    def _more(self):
        piece = self._below.recv(65536)
        self._bytes += piece
        return bool(piece)

    def sendall(self, data):
        size = len(data)
        length = bytes([0x80 | size]) if size < 126 else b"\xfe" + size.to_bytes(2, "big")
        self._below.sendall(b"\x82" + length + b"\0\0\0\0" + data)

    def recv(self, size):
        """The payload of the next frame; nothing at the end of the connection, or of what it has to say."""
        while True:
            length, head = self._bytes[1] if len(self._bytes) > 1 else 0, 2
            if length > 125:
                head += 2 if length == 126 else 8
                length = int.from_bytes(self._bytes[2:head], "big")
            if len(self._bytes) > 1 and len(self._bytes) >= head + length:
                break
            if not self._more():
                return b""
        kind, payload = self._bytes[0] & 15, self._bytes[head:head + length]
        self._bytes = self._bytes[head + length:]
        return b"" if kind == 8 else payload or self.recv(size)

    def close(self):
        self._below.close()


class WebClient(Client):
    """`headers` are lines of the request that begins the WebSocket; `tls`, the ssl.SSLContext of a wss."""

    def __init__(self, port, headers=(), tls=None, path="/", host="localhost", **connect):
        self.socket = WebSocket(port, headers, tls, path, host)
        self._bytes = b""
        if " 101 " not in self.socket.status:
            return
        line = self.line()
        self.info = json.loads(line[5:]) if line and line.startswith("INFO ") else None
        if connect:
            options = {"verbose": False, "pedantic": False, "protocol": 1, **connect}
            self.send(f"CONNECT {json.dumps(options)}")
