#!/usr/bin/env python3
"""The broker and the library under systemd's system call filter @system-service, which kills a process at any other call.
As in many hardened units, the filter also denies @privileged and @resources.

    call_filter_test.py PIPIT HOST      HOST: a program that embeds a server with a store, and exits with status 0
"""
import ctypes
import os
import re
import shutil
import signal
import ssl
import struct
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from tests.mqtt.device import Device
from tests.support.jetstream_client import api, await_stream
from tests.support.nats_client import NatsClient
from tests.support.server_process import (
    PATIENCE_S,
    ServerProcess,
    Skipped,
    WebClient,
    check,
    equal,
    tap,
    wait_until,
)
from tests.support.web_server import Authority

PIPIT, HOST = (str(Path(word).resolve()) for word in sys.argv[1:3])
UNIT = (Path(__file__).resolve().parents[2] / "server/package/debian/pipit.service").read_text()
[UNIT_FILTER] = re.findall(r"^SystemCallFilter=(.*)", UNIT, re.MULTILINE)
IN_A_CONTAINER = {name: value for name, value in os.environ.items() if name not in ("INVOCATION_ID", "PIPIT_OPTIONAL_SYSCALLS")}
IN_A_UNIT = IN_A_CONTAINER | {"INVOCATION_ID": "1" * 32}
IN_OUR_UNIT = IN_A_UNIT | dict(re.findall(r"^Environment=(\w+)=(.*)", UNIT, re.MULTILINE))
KILL_PROCESS, ALLOW = ctypes.c_uint32(0x80000000), ctypes.c_uint32(0x7FFF0000)
STORE = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\njetstream { store_dir: "@DIR@/store" }\n'
BCRYPT_OF_RIGHT = "$2a$04$abcdefghijklmnopqrstuuFmEfrkTQnczNzw475xE2VhDrK1uwJiC"
QUOTA_BYTES = 2 << 20
WORKER_NICENESS = 5


def program(name: str) -> str:
    if not shutil.which(name):
        raise Skipped(f"{name} is not installed")
    return name


def calls_in(name: str) -> set[str]:
    if not name.startswith("@"):
        return {name}
    listing = subprocess.check_output([program("systemd-analyze"), "syscall-filter", name], text=True, timeout=PATIENCE_S)
    return set().union(*map(calls_in, re.findall(r"^ +([@\w-]+)$", listing, re.MULTILINE)))


def killing_filter(allowed: str = "@system-service", denied: str = "@privileged @resources") -> Callable[[], None]:
    """Returns a function that installs the filter in a child process. The arguments are values of SystemCallFilter=."""
    calls = set().union(*map(calls_in, allowed.split())).difference(*map(calls_in, denied.split()))
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(KILL_PROCESS))
    for call in calls:
        number = seccomp.seccomp_syscall_resolve_name(call.encode())
        if number >= 0:  # the others belong to other architectures
            equal(seccomp.seccomp_rule_add(rules, ALLOW, number, 0), 0)
    return lambda: equal(seccomp.seccomp_load(rules), 0)


def the_filter_kills_at_a_call_outside_the_set() -> None:
    done = subprocess.run([sys.executable, "-c", "import os; os.chroot('')"], preexec_fn=killing_filter(), check=False,
                          cwd=tempfile.gettempdir(), timeout=PATIENCE_S)
    equal(done.returncode, -signal.SIGSYS)


def the_broker_serves() -> None:
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(Path(folder))
        site = authority.issue("site")
        config = STORE + f"""
            authorization {{ user: ann, password: "{BCRYPT_OF_RIGHT}" }}
            websocket {{ listen: "127.0.0.1:-1", tls {{ cert_file: "{site}.pem", key_file: "{site}.key" }} }}
            mqtt {{ listen: "127.0.0.1:-1" }}
            leafnodes {{ listen: "127.0.0.1:-1" }}
            """
        login = {"user": "ann", "pass": "right"}
        with ServerProcess(PIPIT, config, preexec_fn=killing_filter(), env=IN_A_UNIT) as hub:
            with NatsClient(hub.ready().port(), **login) as client:
                api(client, "STREAM.CREATE.ORDERS", name="ORDERS", subjects=["orders"])
                Device(hub.port("MQTT clients"), "till", user="ann", password="right").publish("orders", "by MQTT", qos=1)
                page = WebClient(hub.port("websocket clients"), tls=ssl.create_default_context(cafile=authority.file), **login)
                page.send("PUB orders 2\r\nhi")
                equal(page.flush(), [])
                remote = f'url: "nats://ann:right@localhost:{hub.port("leafnode connections")}"'
                with ServerProcess(PIPIT, f'listen: "127.0.0.1:-1"\nleafnodes {{ remotes: [{{ {remote} }}] }}',
                                   preexec_fn=killing_filter(), env=IN_A_UNIT):
                    wait_until(lambda: hub.json("/leafz")["leafs"])
                await_stream(client, "ORDERS", messages=2)
                api(client, "CONSUMER.CREATE.ORDERS.reader", stream_name="ORDERS", config={"durable_name": "reader"})
                client.publish("$JS.API.CONSUMER.MSG.NEXT.ORDERS.reader", reply=client.new_inbox())
                equal(client.next().data, b"by MQTT")
                api(client, "STREAM.PURGE.ORDERS", keep=1)
            for path in "/healthz", "/varz", "/jsz", "/connz", "/metrics", "/overviewz":
                equal((path, hub.get(path)[0]), (path, 200))
            hub.send(signal.SIGHUP)
            hub.wait_log("Reloaded server configuration")
            hub.stop(signal.SIGKILL)
            hub.launch()
            with NatsClient(hub.ready().port(), **login) as client:
                await_stream(client, "ORDERS", last_seq=2)
            equal(hub.stop(signal.SIGUSR2)[0], 0)


def a_program_embeds_a_server() -> None:
    done = subprocess.run([HOST], preexec_fn=killing_filter(), env=IN_A_UNIT, capture_output=True, text=True,
                          timeout=PATIENCE_S, check=False)
    check(done.returncode == 0, done)


def check_that_a_quota_counts(**popen: object) -> None:
    """The store reserves at least 768 KiB, unless its disk is small. Few machines have quotas, so strace supplies one."""
    quota = struct.pack("3Q48x", QUOTA_BYTES // 1024, 0, 0).hex()
    strace = ["-D", "-f", "-o", os.devnull, "-e", "trace=quotactl_fd",
              "-e", f"inject=quotactl_fd:retval=0:syscall=getpid:poke_exit=@arg4={quota}"]
    with ServerProcess(program("strace"), STORE, [*strace, PIPIT], **popen) as server:
        [reserve] = server.ready().folder.glob("store/**/reserve")
        check(0 < reserve.stat().st_size < 768 << 10, reserve.stat().st_size)


def a_quota_sizes_the_store_without_a_filter() -> None:
    if "Seccomp:\t0" not in Path("/proc/self/status").read_text():
        raise Skipped("the system does not run tests without a system call filter")
    check_that_a_quota_counts()


def a_quota_sizes_the_store_under_our_own_unit() -> None:
    install = killing_filter(UNIT_FILTER + " @debug", denied="")  # for strace
    check_that_a_quota_counts(preexec_fn=install, env=IN_OUR_UNIT)


def check_that_logins_have_a_lower_priority(allowed: str, environment: dict[str, str]) -> None:
    if os.getpriority(os.PRIO_PROCESS, 0) >= WORKER_NICENESS:
        raise Skipped("the system does not let a thread raise its priority")
    config = f'listen: "127.0.0.1:-1"\nauthorization {{ user: ann, password: "{BCRYPT_OF_RIGHT}" }}'
    with (ServerProcess(PIPIT, config, preexec_fn=killing_filter(allowed, denied=""), env=environment) as server,
          NatsClient(server.ready().port(), user="ann", **{"pass": "right"}) as client):
        client.flush()
        check(WORKER_NICENESS in [os.getpriority(os.PRIO_PROCESS, int(task)) for task in os.listdir(f"/proc/{server.pid}/task")])


tap([
    ("the filter kills at a call outside the set", the_filter_kills_at_a_call_outside_the_set),
    ("the broker serves, reloads, recovers and stops", the_broker_serves),
    ("a program embeds a server", a_program_embeds_a_server),
    ("a quota sizes the store without a filter", a_quota_sizes_the_store_without_a_filter),
    ("a quota sizes the store under our own unit", a_quota_sizes_the_store_under_our_own_unit),
    ("logins have a lower priority under our own unit", lambda: check_that_logins_have_a_lower_priority(UNIT_FILTER, IN_OUR_UNIT)),
    ("logins have a lower priority under a container's filter",
     lambda: check_that_logins_have_a_lower_priority("@system-service", IN_A_CONTAINER)),
])
