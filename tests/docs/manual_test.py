#!/usr/bin/env python3
"""Checks what the manual names: links and anchors lead somewhere, and the keys, defaults and flags are those of
the program.

    manual_test.py PIPIT
"""
import re
import shutil
import subprocess
import sys
from pathlib import Path

from tests.docs.markdown import CODE_SPAN, METRIC, pages
from tests.support.server_process import check, equal, tap

# Names of other programs and of nats-server, and examples of names.
OTHER_NAMES = set(re.findall(r"\w+", """
    AuthorizationError InvalidArgumentError PermissionViolationError RequestError UserAuthenticationExpiredError
    ignoreAuthErrorAbort AckSync uv_read_start uv_tcp_t decoded_jwt max_fragment_length s2_auto tls_peer_certs PIPIT_OPTIONS
    my_loop Dcmake_prefix_path Dpkg_config_path PascalCase kLikeThis snake_case EnvironmentFile StatefulSet
    worker_connections acl_file allow_anonymous password_file persistence_location require_certificate
    use_identity_as_username mount_point"""))

ROOT = Path(__file__).resolve().parents[2]
PAGES = pages(ROOT)
CONFIGURATION = PAGES["docs/CONFIGURATION.md"]
KEYS_OF_NATS_SERVER = set((ROOT / "tests/docs/nats_server_keys.txt").read_text().split())
# Flags that the manual names and --help does not: of other programs, and refused ones.
OTHER_FLAGS = {"--repair", "--max-bytes", "--max-age", "--routes", "--list"}


def links_lead_somewhere():
    lost = []
    for page in PAGES.values():
        for line, target in page.links:
            if re.match(r"[a-z]+:", target):
                continue
            name, _, anchor = target.partition("#")
            file = (page.file.parent / name).resolve() if name else page.file
            known = PAGES.get(file.relative_to(ROOT).as_posix())
            if not file.exists() or (anchor and known and anchor not in known.anchors):
                lost.append(f"{page.name}:{line}: {target}")
    equal(lost, [])


def every_page_can_be_found():
    """From README, by links."""
    found, ahead = set(), ["README.md"]
    while ahead:
        name = ahead.pop()
        if name in found:
            continue
        found.add(name)
        folder = PAGES[name].file.parent
        targets = ((folder / target.partition("#")[0]).resolve() for _, target in PAGES[name].links
                   if not re.match(r"[a-z]+:|#", target))
        ahead += [path.relative_to(ROOT).as_posix() for path in targets if path.suffix == ".md"]
    equal(sorted(set(PAGES) - found), [])


def headline_is_that_of_performance():
    """Each figure stands there in the column of the same server. `./dev bench` writes both pages."""
    (_, *servers), *rows = PAGES["README.md"].tables()[0]
    equal(servers, ["Pipit", "nats-server"])
    check(rows)
    measured = {(server, cell.partition(" (")[0]) for head, *body in PAGES["docs/PERFORMANCE.md"].tables()
                for row in body for server, cell in zip(head, row, strict=False)}
    equal([row for row in rows if not set(zip(servers, row[1:], strict=True)) <= measured], [])


def own_keys():
    """Rows of the table of Pipit's own keys: (key, where, default, reload)."""
    [table] = [table for table in CONFIGURATION.tables() if table[0][:2] == ["key", "where"]]
    return [(row[0].strip("`"), row[1].strip("`"), row[2].strip("`"), row[3]) for row in table[1:]]


def documented_keys_are_those_of_the_code():
    """A key that nats-server knows, too, belongs into tests/docs/nats_server_keys.txt."""
    told = {key for key, _, _, _ in own_keys()}
    code = {}
    for file in (ROOT / "server/config").glob("*.cc"):
        code[file.stem] = set(re.findall(r'\{"([a-z][a-z0-9_]*)",', file.read_text()))
    known = set().union(*code.values()) - {"nats", "off"}  # the first words of two lists of values
    equal(sorted(known - KEYS_OF_NATS_SERVER - told), [])
    equal(sorted(told - known - {"openid"}), [])
    provider = {key for key, where, _, _ in own_keys() if where == "openid"}
    equal(code["config_openid"] - provider, {"permission"})


# The struct that holds the keys of a block, and the header that has it.
STRUCTS = {"top level": ("Options", "ProcessOptions"), "websocket": ("WebsocketOptions",), "users": ("User",),
           "accounts": ("AccountOptions", "RoomOptions"),
           "authorization": ("Authorization",), "openid": ("OpenIdProvider",), "mqtt": ("MqttOptions",),
           "remotes": ("LeafRemote",), "outbox": ("LeafOutbox",), "listeners": ("ListenerOptions",),
           "leafnodes": ("LeafUser",), "permissions": ("Permissions",), "jetstream": ("JetStreamOptions",),
           "presence": ("RoomOptions",)}
HEADERS = "".join(path.read_text() for path in [ROOT / "server/config/config.h",
                                                *(ROOT / "server/include/pipit").glob("*.h")])
FIELDS = (ROOT / "server/config/option_fields.h").read_text()
UNITS = {"s": 10 ** 9, "ms": 10 ** 6, "kNsPerSecond": 10 ** 9, "kNsPerMs": 10 ** 6}


def field_of(key, where):
    """(what a reload does to it, its default in the code)."""
    for struct in STRUCTS[where]:
        found = re.search(rf'(\w+)\("{key}", &{struct}::(\w+)\)', " ".join(FIELDS.split()))
        if found:
            body = re.search(rf"^struct {struct} \{{(.*?)^\}};", HEADERS, re.DOTALL | re.MULTILINE)[1]
            return found[1], re.search(rf"\b{found[2]} =\s*([^;,]+)[;,]", body)[1]
    raise AssertionError(f"{key} is not in option_fields.h")


def told_default(default, value):
    """Whether a default of the manual is the initial value of the field."""
    if match := re.fullmatch(r"(\d+)(ms|s)", default):
        number, unit = value.split(" * ")
        return int(match[1]) * UNITS[match[2]] == int(number) * UNITS[unit]
    if match := re.fullmatch(r"(\d+)MB", default):
        return value == f"{match[1]} * 1024 * 1024"
    return value.replace("'", "") == {"none": "{}"}.get(default, default) or value == f'"{default}"'


def defaults_and_reloads_are_right():
    for key, where, default, reload in own_keys():
        kind, value = field_of(key, where)
        equal((key, where, reload), (key, where, {"taken": "yes", "refused": "no"}[kind]))
        if key not in ("reactors", "import_nats_store", "protocol"):  # the binary has its own; a file has to name it
            check(told_default(default, value), key, default, value)


def commands_exist():
    """Those of pipit and ./dev, and those of the nats command line where it is installed."""
    def help_of(*command):
        return subprocess.run([*command, "--help"], capture_output=True, text=True, check=False).stdout

    texts = [span.strip("`") for page in PAGES.values() for line in page.prose for span in CODE_SPAN.findall(line)]
    texts += [line.strip() for page in PAGES.values() for block in page.blocks for line in block.text.splitlines()]

    def named(pattern):
        found = {match[1] for text in texts if (match := re.match(pattern, text))}
        check(found, "the manual has no", pattern)
        return sorted(found)

    usage, script = help_of(sys.argv[1]), (ROOT / "dev").read_text()
    lost = [name for name in named(r"pipit ([a-z]+)\b") if not re.search(rf"^ +{name} ", usage, re.MULTILINE)]
    lost += [name for name in named(r"\./dev ([a-z]+)") if f"\n# ./dev {name} " not in script]
    if shutil.which("nats"):
        # For a word that it does not know, it prints the usage of the command before that word. "pub" is "publish".
        lost += [words for words in named(r"nats (?:--server \S+ )?([a-z]+(?: [a-z]+(?![\w.]))*)")
                 if f"usage: nats {words}" not in help_of("nats", *words.split())]
    equal(lost, [])


def flags_exist():
    usage = subprocess.run([sys.argv[1], "--help"], capture_output=True, text=True, check=True).stdout
    known = set(re.findall(r"(?<![\w-])(--?\w+)", usage))
    lost = []
    for page in PAGES.values():
        spans = [span.strip("`") for line in page.prose for span in CODE_SPAN.findall(line)]
        commands = [line for block in page.blocks for line in block.text.splitlines()]
        for text in [*spans, *commands]:
            command = re.match(r"(?:\S*/)?pipit (.*)|(--\w.*)", text.partition(" # ")[0])
            flags = re.findall(r"(?<!\S)(--?[a-zA-Z]\w*(?:-\w+)*)", command[0]) if command else []
            lost += [f"{page.name}: {flag} in {text}" for flag in flags if flag not in known | OTHER_FLAGS]
    equal(lost, [])


def programs_are_the_examples():
    """Which tests/examples compiles and runs."""
    examples = {path.read_text() for path in (ROOT / "docs/examples").glob("*.cc")}
    shown = [block for page in PAGES.values() for block in page.blocks if "int main(" in block.text]
    check(len(shown) > 1)
    equal([str(block) for block in shown if block.text not in examples], [])


# A name with an underscore, or one with capitals inside: a key, a metric, a function or a class.
NAME = re.compile(r"\b(?:[A-Za-z]\w*_\w+|[A-Za-z]+[a-z][A-Z]\w*)\b")
SOURCES = ("server", "jetstream", "protocol", "transport", "bench", "tests", "dev", "meson.build", "meson_options.txt")


def names_exist():
    """Those in code font, somewhere in the sources or in what nats-server knows."""
    files = subprocess.run(["git", "-C", ROOT, "ls-files", "--cached", "--others", "--exclude-standard", *SOURCES],
                           capture_output=True, text=True, check=True).stdout.split()
    known = KEYS_OF_NATS_SERVER | OTHER_NAMES
    for file in files:
        if "/corpus/" not in file and file != "tests/differences.md" and (ROOT / file).is_file():
            known |= set(NAME.findall((ROOT / file).read_text(errors="replace")))
    lost = []
    for page in PAGES.values():
        named = {name for line in page.prose for span in CODE_SPAN.findall(line) for name in NAME.findall(span)
                 if not METRIC.fullmatch(name)}  # operating_test.py compares those with the page
        lost += [f"{page.name}: {name}" for name in sorted(named - known)]
    equal(lost, [])


if __name__ == "__main__":
    tap([
        ("links lead somewhere", links_lead_somewhere),
        ("every page can be found from README", every_page_can_be_found),
        ("the headline of README has the figures of PERFORMANCE", headline_is_that_of_performance),
        ("the table of Pipit's own keys has those of the code", documented_keys_are_those_of_the_code),
        ("it tells their defaults, and what a reload does", defaults_and_reloads_are_right),
        ("commands exist", commands_exist),
        ("flags exist", flags_exist),
        ("names in code font exist", names_exist),
        ("whole programs are those of docs/examples", programs_are_the_examples),
    ])
