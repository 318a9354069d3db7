#!/usr/bin/env python3
"""Every error about a configuration value names the file and line of its key: in `pipit -t`, a reload and a start.

    config_positions_test.py PIPIT

The keys are the rows of docs/KEYS.md, which tests/docs/keys_test.py compares with the program. Each key gets a series of
values in an included file, inside a configuration that is otherwise valid. So a new key is tested as soon as it has its
row. It fails here if no value is refused, or if its block has no entry in CONTEXTS.
"""
import functools
import re
import signal
import socket
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

from tests.admission.certificates import files
from tests.docs.keys_test import ROOT, SECTIONS
from tests.support.nkeys import Key, account_jwt, jwt
from tests.support.project_files import project_files
from tests.support.server_process import (
    PATIENCE_S,
    ServerProcess,
    Skipped,
    check,
    equal,
    keep_usual_limits,
    tap,
)

PIPIT = str(Path(sys.argv[1]).resolve())
EXIT_NEEDS_RESTART = 3
keep_usual_limits()  # a value that the broker for tests changes has no position
OPERATOR, SYSTEM, USER = Key("O", 1), Key("A", 2), Key("U", 3)


def operator_jwt(**nats):
    return '"' + jwt("operator", OPERATOR, OPERATOR.public, nats) + '"'


CERTIFICATE = {"cert_file": f'"{files("server")}.pem"', "key_file": f'"{files("server")}.key"'}
TLS = "{ " + ", ".join(f"{key}: {value}" for key, value in CERTIFICATE.items()) + " }"
OPERATOR_MODE = {"operator": operator_jwt(), "system_account": SYSTEM.public, "resolver": "MEMORY"}
TRUST = f"operator: {OPERATOR_MODE['operator']}\nsystem_account: {SYSTEM.public}\n"
HUB = 'url: "nats://127.0.0.1:1"'

# The values for each type of KEYS.md. Most pass the reader, because the checks that follow it lose a position most easily.
TEXTS = ['""', '"x"', '"no such..{{thing}}:*/"']
NUMBERS = ["-2", "0", "1", "999999999"]
DURATIONS = ['"0s"', '"1ns"', '"1000h"']
LISTS = ["[]", *(f"[{text}]" for text in TEXTS)]
VALUES = {"string": TEXTS, "strings": LISTS, "list": LISTS, "boolean": ["true", "false"], "integer": NUMBERS, "size": NUMBERS,
          "duration": DURATIONS, "seconds": DURATIONS, "address": ['"127.0.0.1:1"', '":0"'],
          "block": ["{}", '{ "a b": "x" }'], "blocks": ["[]", "[{}]"]}
WRONG_TYPE = "2020-01-01T00:00:00Z"
# Further values by the first key of a row, for rules that the values above do not reach.
MORE_VALUES = {
    "tls": [TLS],
    "listeners": ["[{ protocol: nats, unix: a }]"],
    "jetstream": ["{ streams: [{ name: S }] }"],
    "streams": ['[{ name: "a.b" }]', "[{ name: S, max_age: 1 }]"],
    "buckets": ['[{ bucket: "a.b" }]'],
    "feature_flags": ["{ js_ack_fc_v2: true }"],
    "default_js_domain": ['{ "$G": hub }'],
    "headers": ["{ X-A: b }"],
    "allowed_origins": ['"https://a.example"'],
    "allowed_algorithms": ["ed25519"],
    "memory_limit": ["1GB"],
    "operator": [operator_jwt(system_account=USER.public), operator_jwt(account_server_url="http://:"),
                 operator_jwt(account_server_url="http://127.0.0.1:1")],
    "trusted_keys": [OPERATOR.public],
    "resolver": ["MEMORY", '"URL(x)"', '"URL(http://127.0.0.1:1)"'],
    "resolver_tls": ["{ ca_file: x }"],
    "resolver_preload": [f'{{ x: "{account_jwt(OPERATOR, SYSTEM)}" }}'],
    "type": ["full", "cache"],
    "auth_callout": [f"{{ issuer: {SYSTEM.public}, auth_users: [x] }}"],
    "issuer": [Key("A", 4).public],
    "xkey": [Key("X", 5).public],
    "allowed_accounts": ['["$G"]'],
    "account": ['"$SYS"'],
    "password": ['"$7$x"'],
    "users": ["[{ user: a }, { user: a }]", "[{ user: a, account: x }]", "[{ nkey: x }]"],
    "certs": ["[{ cert_file: x, key_file: x }]"],
    "ca_file": [CERTIFICATE["cert_file"]],
    "cert_file": [CERTIFICATE["key_file"], f'"{files("server").parent}/./server.pem"'],
    "key_file": [f'"{files("server").parent}/./server.key"'],
    "cipher_suites": ["[TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256]"],
    "latency": ['{ subject: "a b", sampling: 5 }'],
    "stream": ["{ account: x, subject: y }"],
    "service": ["{ account: x, subject: y }"],
    "protocol": ["mqtt"],
    "address_family": ["ipv4"],
    "mode": ['"0600"', '"7777"'],
    "mqtt_login": ["{ name: common_name }", "{ name: unchecked }"],
    "name": ["common_name"],
    "rtt_thresholds": ['["2s", "1s"]'],
}


@dataclass
class Context:
    """A valid configuration in which the keys of a block have an effect."""
    text: str = ""  # "..." stands for the keys; empty: the block as KEYS.md writes it
    entries: dict = field(default_factory=dict)  # the keys that the block needs; the tested key replaces its entry
    only: str = ""  # a pattern for the keys to test; empty: all


IMPORTER = "accounts { A { exports: [{ stream: s }, { service: r }] }, B { imports: [{ ... }] } }"
CONTEXTS = {
    "Top level": [Context("mappings {}\n..."), Context("", OPERATOR_MODE, "operator|resolver|system|trusted_keys|sentinel|auth|accounts"),
                  Context("", {"tls": TLS, "jetstream": "{}"}, "https|store_dir|history|moderators")],
    "tls": [Context("", CERTIFICATE), Context("listeners: [{ protocol: mqtt, unix: a, tls { ... } }]", CERTIFICATE)],
    "authorization": [Context()],
    "users": [Context("", {"user": "a"})],
    "permissions": [Context("authorization { users: [{ user: a }], default_permissions { ... } }")],
    "allow_responses": [Context("authorization { users: [{ user: a }], default_permissions { allow_responses { ... } } }")],
    "openid": [Context("", {"issuer": "i", "audience": "a", "secret": "s" * 32}),
               Context("", {"issuer": "i", "audience": "a", "keys_url": '"http://127.0.0.1:1"'}, "keys_")],
    "auth_callout": [Context("authorization { user: a, auth_callout { ... } }", {"issuer": SYSTEM.public, "auth_users": "[a]"})],
    "proxies": [Context()],
    "accounts": [Context()],
    "limits of an account": [Context()],
    "jetstream of an account": [Context("jetstream { max_file: 1MB, max_mem: 1MB }\naccounts { A { jetstream { ... } } }")],
    "exports": [Context("", {"service": "r"})],
    "imports": [Context(IMPORTER, {"stream": "{ account: A, subject: s }"})],
    "destinations of a mapping": [Context("", {"destination": "d", "weight": "50"})],
    "presence": [Context()],
    "jetstream": [Context("", {"enabled": "true"})],
    "limits of jetstream": [Context()],
    "limits of batches": [Context()],
    "websocket": [Context("", {"port": "2", "no_tls": "true"}), Context(),
                  Context(TRUST + "resolver: MEMORY\nwebsocket { ... }", only="jwt_cookie")],
    "the login of a port": [Context()],
    "mqtt": [Context("", {"port": "2"}), Context()],
    "mqtt_login": [Context("mqtt { port: 2, mqtt_login { ... } }", {"name": "unchecked"})],
    "listeners": [Context("", {"protocol": "mqtt", "listen": '"127.0.0.1:2"'}), Context("", {"protocol": "nats", "unix": "a"})],
    "leafnodes": [Context()],
    "authorization of leafnodes": [Context(), Context("", {"user": "a"})],
    "remotes": [Context("", {"url": '"nats://127.0.0.1:1"'})],
    "tls of a remote": [Context(f"leafnodes {{ remotes: [{{ {HUB}, tls {{ ... }} }}] }}", CERTIFICATE)],
    "proxy of a remote": [Context(f"leafnodes {{ remotes: [{{ {HUB}, proxy {{ ... }} }}] }}", {"url": '"http://127.0.0.1:1"'})],
    "outbox": [Context(f"jetstream {{}}\nleafnodes {{ remotes: [{{ {HUB}, outbox {{ ... }} }}] }}", {"subjects": "s"})],
    "compression": [Context()],
    "resolver": [*(Context(TRUST + "resolver { ... }", {"type": kind, "dir": "d"}) for kind in ("full", "cache")),
                 Context(TRUST + "resolver { type: full, dir: d, allow_delete: true ... }", only="hard_delete")],
    "resolver_tls": [Context(TRUST + 'resolver: "URL(https://127.0.0.1:1)"\nresolver_tls { ... }', CERTIFICATE)],
    "cluster": [Context()],
}

# Errors that may name the enclosing block or entry, or the other key of a conflict.
NAMES_ANOTHER_KEY = "|".join((
    # Something is missing.
    r"missing '\w+' in TLS", r"a user needs a name$", r"or a secret is required", r"needs an issuer", r"needs subjects",
    r"websocket requires TLS", r"needs both '?cert_file", r"a listener needs a port", r"belong to a user of leafnodes",
    # Two keys exclude each other.
    r"cannot both be used", r"not both", r"either a name or an nkey", r"with `unix` has no",
    # The keys of the entry are checked together.
    r"(stream|service) (export|import) \"", r"mapping of \"", r"\"cluster\" is not supported", r"cannot change resolver\.type$",
    # Without the operator, the name of its system account is unknown.
    rf'there is no account "{SYSTEM.public}"',
))
# Settings that the manual says need a restart, and whose change a reload reports as a warning.
ONLY_WARNED_OF = ("ports_file_dir",)


class Trial:
    """Runs `pipit -t` on one context, with and without a key in an included file."""

    def __init__(self, folder, section, context):
        self.folder, self.context, self.text = Path(folder), context, context.text or section.block
        self.write("base.conf", context.entries.items())

    def write(self, name, entries, last=""):
        lines = "".join(f"\n{key}: {value}" for key, value in entries)
        (self.folder / name).write_text(self.text.replace("...", f"{lines}\n{last}\n"))

    def set(self, row, key, value):
        self.write("main.conf", [entry for entry in self.context.entries.items() if entry[0] not in row.keys], "include key.conf")
        (self.folder / "key.conf").write_text(f"\n\n{key}: {value}\n")

    def sets(self, row):
        """True if the context sets a field of this row. `listen` and `port` set the same one."""
        keys = {*row.keys, *{"listen": ["port"], "port": ["listen"]}.get(row.keys[0], [])}
        return not keys.isdisjoint(self.context.entries)

    def run(self, *args):
        """The exit status, and the lines about problems."""
        done = subprocess.run([PIPIT, "-t", "-c", *args], cwd=self.folder, capture_output=True, text=True,
                              timeout=PATIENCE_S, check=False)
        return done.returncode, [line for line in done.stderr.splitlines() if ": configuration file " not in line]


def has_positions(lines):
    return bool(lines) and all(re.match(r"\S+: \S+\.conf:\d+:\d+: ", line) for line in lines)


def names_key(lines):
    return any("key.conf:3:" in line or re.search(NAMES_ANOTHER_KEY, line) for line in lines)


def outcomes(trial, row):
    """Yields (what was tried, the lines of the refusal, whether they must name the key)."""
    for key in row.keys:
        trial.set(row, key, WRONG_TYPE)
        status, lines = trial.run("main.conf")
        if status != 0:
            yield f"{key}: {WRONG_TYPE}", lines, True
    key = row.keys[0]
    for value in dict.fromkeys([value for kind in row.types for value in VALUES[kind]] + MORE_VALUES.get(key, [])):
        trial.set(row, key, value)
        status, lines = trial.run("main.conf")
        if status != 0:
            yield f"{key}: {value}", lines, True
        elif row.reload != "yes":
            for change, old, new in ("sets", "base.conf", "main.conf"), ("removes", "main.conf", "base.conf"):
                status, lines = trial.run(old, "--test_reload", new)
                # If the context has the key as well, the new file sets it to another value.
                is_in_base = change == "removes" and trial.sets(row)
                if status == EXIT_NEEDS_RESTART:
                    yield f"a reload {change} {key}: {value}", lines[-1:], not is_in_base


def check_section(section):
    faults, tried = [], {row.keys[0]: [] for row in section.rows}
    for context in CONTEXTS[section.heading]:
        with tempfile.TemporaryDirectory() as folder:
            trial = Trial(folder, section, context)
            status, lines = trial.run("base.conf")
            if any("left out of this build" in line for line in lines):
                raise Skipped("this build lacks a part")
            check(status == 0, "the context is not valid:", *lines)
            for row in section.rows:
                if not re.search(context.only, row.keys[0]):
                    continue
                for what, lines, is_own in outcomes(trial, row):
                    tried[row.keys[0]].append(what)
                    if not has_positions(lines):
                        faults.append(f"no position: {what[:80]}: {lines}")
                    elif is_own and not names_key(lines):
                        faults.append(f"another position: {what[:80]}: {lines}")
    for row in section.rows:
        refusals = tried[row.keys[0]]
        if row.types and not refusals:
            faults.append(f"{row.keys[0]} needs a value in MORE_VALUES that is refused")
        needs_restart = row.reload in ("no", "higher") and row.keys[0] not in ONLY_WARNED_OF
        if needs_restart and not any(what.startswith("a reload") for what in refusals):
            faults.append(f"{row.keys[0]} needs a value in MORE_VALUES that only a reload refuses")
    check(not faults, "\n" + "\n".join(faults))


def every_block_has_a_context():
    equal(sorted(CONTEXTS), sorted(section.heading for section in SECTIONS))


def no_check_omits_the_position():
    """The values above cannot reach every rule, so this finds the two ways to write a rule without a position."""
    equal([name for folder in ("server/config/", "server/parts/") for name in project_files(ROOT, folder, ".cc")
           if re.search(r'faults_?\.errors\.\w+_back\(\s*"|fault\(\s*nullptr', (ROOT / name).read_text())], [])


def a_list_that_two_keys_fill():
    """The second key moves the elements of the first in memory."""
    entry = "{ stream { account: B, subject: s } }"
    for text in ('mappings { "a b": c }\nmaps { d: e }', f"accounts {{ A {{ imports: [{entry}]\nImports: [{entry}] }} }}",
                 'leafnodes { remotes: [{ proxy { url: x } }] }\nleaf { remotes: [{ ' + HUB + " }, { " + HUB + " }] }"):
        with ServerProcess(PIPIT, config=text, args=["-t"]) as server:
            lines = server.end()[1].splitlines()
            check(has_positions(lines) and any("server.conf:1:" in line for line in lines), lines)


def a_start_names_what_it_cannot_open():
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f'"127.0.0.1:{taken.getsockname()[1]}"'
        path = '"server.conf/x"'  # below a file
        for entry in (f"pid_file: {path}", f"log_file: {path}", f"bans_file: {path}", f"jetstream {{ store_dir: {path} }}",
                      f"resolver {{ type: full, dir: {path} }}\n{TRUST}", f"listeners: [{{ protocol: nats, unix: {path} }}]",
                      f"http: {address}", f"websocket {{ listen: {address}, no_tls: true }}", f"mqtt {{ listen: {address} }}",
                      f"leafnodes {{ listen: {address} }}", f"listeners: [{{ protocol: nats, listen: {address} }}]",
                      'mqtt { listen: "127.0.0.1:-1", address_family: ipv6 }',
                      'jetstream { store_dir: "." }'):
            with tempfile.TemporaryDirectory() as folder:
                Path(folder, "server.conf").write_text(f'listen: "127.0.0.1:-1"\n{entry}\n')
                Path(folder, "bans.json").write_text("not JSON")  # for the last entry
                done = subprocess.run([PIPIT, "-c", "server.conf"], cwd=folder, capture_output=True, text=True,
                                      timeout=PATIENCE_S, check=False)
            check(done.returncode == 1 and "server.conf:2:" in done.stderr.splitlines()[-1], entry, done.stderr)


def a_running_server_names_the_included_file():
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as part:
        text = f'listen: "127.0.0.1:-1"\njetstream {{ store_dir: "@DIR@"\ninclude "{part.name}"\n}}'
        with ServerProcess(PIPIT, config=text) as server:
            server.ready()
            for value, why in ("1ms", "compact_interval must be at least 1s"), ("1h", "a running server cannot change"):
                Path(part.name).write_text(f'\ncompact_interval: "{value}"\n')
                server.send(signal.SIGHUP)
                server.wait_log(f"Failed to reload server configuration: {re.escape(part.name)}:2:1: {why}")


tap([("every block has a context", every_block_has_a_context),
     *((f"keys of: {section.heading}", functools.partial(check_section, section)) for section in SECTIONS),
     ("no check omits the position", no_check_omits_the_position),
     ("a list that two keys fill", a_list_that_two_keys_fill),
     ("a start names what it cannot open", a_start_names_what_it_cannot_open),
     ("a running server names the included file", a_running_server_names_the_included_file)])
