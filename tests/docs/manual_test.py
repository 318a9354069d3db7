#!/usr/bin/env python3
"""Checks what the manual names: links and anchors lead somewhere, and the commands and flags are those of
the program.

    manual_test.py PIPIT
"""
import re
import shutil
import subprocess
import sys
from pathlib import Path

from tests.docs.markdown import CODE_SPAN, METRIC, Page, pages
from tests.docs.tables import metrics
from tests.support.project_files import project_files
from tests.support.server_process import check, equal, tap

# Names of other programs and of nats-server, and examples of names.
OTHER_NAMES = set(re.findall(r"\w+", """
    AuthorizationError InvalidArgumentError PermissionViolationError RequestError UserAuthenticationExpiredError
    ignoreAuthErrorAbort AckSync uv_read_start uv_tcp_t decoded_jwt max_fragment_length s2_auto tls_peer_certs PIPIT_OPTIONS
    PIPIT_PARTS my_loop Dcmake_prefix_path Dpkg_config_path PascalCase kLikeThis snake_case EnvironmentFile StatefulSet
    worker_connections acl_file allow_anonymous password_file persistence_location require_certificate
    use_identity_as_username mount_point
    getStates yUndoManagerKeymap EditorState QSocketNotifier"""))

ROOT = Path(__file__).resolve().parents[2]
PAGES = pages(ROOT)
# The pages for contributors are not in the Debian package, so the manual names them without a link.
FOR_CONTRIBUTORS = ("tests/README.md", "tests/promises.md", "bench/README.md", "jetstream/INTERNAL_STREAMS.md")
ALL_PAGES = PAGES | {name: Page(ROOT, name) for name in FOR_CONTRIBUTORS}
KEYS_OF_NATS_SERVER = set((ROOT / "tests/docs/nats_server_keys.txt").read_text().split())
# Flags that the manual names and --help does not: of other programs, and refused ones.
OTHER_FLAGS = {"--repair", "--give-up-unreadable", "--max-bytes", "--max-age", "--routes", "--list", "--gc-sections",
               "--restore-ambiguous", "--accept-losses", "--compact"}


def links_lead_somewhere():
    lost = []
    for page in ALL_PAGES.values():
        for line, target in page.links:
            if re.match(r"[a-z]+:", target):
                continue
            name, _, anchor = target.partition("#")
            file = (page.file.parent / name).resolve() if name else page.file
            known = ALL_PAGES.get(file.relative_to(ROOT).as_posix())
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
    """Each figure stands there in the column of the same server. `./dev bench` writes the first table of the README."""
    servers = ["Pipit", "nats-server"]
    tables = [table for table in PAGES["README.md"].tables() if table[0][1:] == servers]
    equal(len(tables), 2)  # the headline, and subject matching
    rows = [row for _, *body in tables for row in body]
    measured = {(server, cell) for head, *body in PAGES["docs/PERFORMANCE.md"].tables()
                for row in body for server, cell in zip(head, row, strict=False)}
    equal([row for row in rows if not set(zip(servers, row[1:], strict=True)) <= measured], [])


def the_package_has_what_its_pages_link_to():
    """At the same relative paths. `pipit.docs` names files and folders at the top of the tree, which keep their places."""
    debian = ROOT / "server/package/debian"
    packed = [ROOT / name for name in (debian / "pipit.docs").read_text().split()]
    equal([path for path in packed if path.parent != ROOT], [])
    for line in (debian / "pipit.install").read_text().splitlines():
        name, _, folder = line.partition(" ")
        if Path(folder) == "usr/share/doc/pipit" / Path(name).parent:
            packed.append(ROOT / name)
    needed = {(page.file.parent / target.partition("#")[0]).resolve() for page in PAGES.values() for _, target in page.links
              if not re.match(r"[a-z]+:|#", target)}
    equal([path for path in sorted(needed) if not any(path.is_relative_to(each) for each in packed)], [])


def commands_exist():
    """Those of pipit and ./dev, and those of the nats command line where it is installed."""
    def help_of(*command):
        return subprocess.run([*command, "--help"], capture_output=True, text=True, check=False).stdout

    texts = [span.strip("`") for page in ALL_PAGES.values() for line in page.prose for span in CODE_SPAN.findall(line)]
    texts += [line.strip() for page in ALL_PAGES.values() for block in page.blocks for line in block.text.splitlines()]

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
    for page in ALL_PAGES.values():
        spans = [span.strip("`") for line in page.prose for span in CODE_SPAN.findall(line)]
        commands = [line for block in page.blocks for line in block.text.splitlines()]
        for text in [*spans, *commands]:
            command = re.match(r"(?:\S*/)?pipit (.*)|(--\w.*)", text.partition(" # ")[0])
            flags = re.findall(r"(?<!\S)(--?[a-zA-Z]\w*(?:-\w+)*)", command[0]) if command else []
            lost += [f"{page.name}: {flag} in {text}" for flag in flags if flag not in known | OTHER_FLAGS]
    equal(lost, [])


def programs_are_the_examples():
    """Which the build compiles. tests/install runs the program of the README, and tests/examples the others."""
    examples = {(ROOT / name).read_text() for name in project_files(ROOT, "docs/examples/", ".cc")}
    shown = [block for page in PAGES.values() for block in page.blocks if "int main(" in block.text]
    check(len(shown) > 1)
    equal([str(block) for block in shown if block.text not in examples], [])


def excerpts_are_the_examples() -> None:
    """tests/examples runs them."""
    shown = {block.text for block in PAGES["docs/EMBEDDING.md"].blocks}
    for name, start in (("gui_poll.h", "void run_server"), ("live/index.html", "<!doctype")):
        text = (ROOT / "docs/examples" / name).read_text()
        check(text[text.index(start):] in shown, "EMBEDDING differs from", name)


def promises_name_their_tests() -> None:
    """tests/tidy/tiers.py checks that each file of tests is run."""
    rows = [row for head, *body in ALL_PAGES["tests/promises.md"].tables()
            if head[0].startswith("promise") for row in body]
    check(rows, "tests/promises.md has no promises")
    tests = set(project_files(ROOT, "tests/"))
    for promise, proof in rows:
        named = {span.strip("`") for span in CODE_SPAN.findall(proof)}
        check(named and named <= tests, f"no such test: {proof}, for: {promise}")


def excerpts_are_from_the_examples() -> None:
    """An excerpt names its program in its first line. It may omit and unindent lines."""
    excerpts = [block for page in PAGES.values() for block in page.blocks if block.text.startswith("// From ")]
    check(excerpts)
    for block in excerpts:
        first, *lines = (line.strip() for line in block.text.splitlines())
        source = (ROOT / "docs/examples" / first.removeprefix("// From ")).read_text()
        equal([f"{block}: {line}" for line in lines if line not in source], [])


def folders_of_tests_are_listed() -> None:
    [rows] = [body for head, *body in ALL_PAGES["tests/README.md"].tables() if head[0] == "folder"]
    folders = {name.split("/")[1] for name in project_files(ROOT, "tests/") if name.count("/") > 1}
    missing = folders - {row[0].strip("`/") for row in rows}
    check(not missing, "tests/README.md needs a row for", sorted(missing))


# A name with an underscore, or one with capitals inside: a key, a metric, a function or a class.
NAME = re.compile(r"\b(?:[A-Za-z]\w*_\w+|[A-Za-z]+[a-z][A-Z]\w*)\b")
SOURCES = ("server", "jetstream", "protocol", "transport", "bench", "tests", "dev", "meson.build", "meson_options.txt")


# UPGRADING names these with their successors.
REMOVED_NAMES = set(NAME.findall("""
    PIPIT_DONE PIPIT_AGAIN PIPIT_GIVE_UP PIPIT_WOULD_BLOCK PIPIT_DELIVER_BY_START_SEQUENCE PIPIT_DELIVER_BY_START_TIME
    PIPIT_ACK_EXPLICIT PIPIT_ACK_ALL ack_all auto_unsubscribe explicit_ack new_only pipit_owned_msg pipit_sub_auto_unsubscribe
    would_block"""))


def names_exist():
    """Those in code font, somewhere in the sources or in what nats-server knows."""
    known = KEYS_OF_NATS_SERVER | OTHER_NAMES | {row[0].strip("`") for row in metrics()}
    for file in project_files(ROOT):
        if file.startswith(SOURCES) and "/corpus/" not in file and file not in ("tests/differences.md", *ALL_PAGES):
            known |= set(NAME.findall((ROOT / file).read_text(errors="replace"))) - REMOVED_NAMES
    lost = []
    for page in ALL_PAGES.values():
        named = {name for line in page.prose for span in CODE_SPAN.findall(line) for name in NAME.findall(span)
                 if not METRIC.fullmatch(name)}  # tables_test.py and operating_test.py compare those with a server's
        removed = REMOVED_NAMES if page.name == "docs/UPGRADING.md" else set()
        lost += [f"{page.name}: {name}" for name in sorted(named - known - removed)]
    equal(lost, [])


if __name__ == "__main__":
    tap([
        ("links lead somewhere", links_lead_somewhere),
        ("every page can be found from README", every_page_can_be_found),
        ("the headline of README has the figures of PERFORMANCE", headline_is_that_of_performance),
        ("the Debian package has all that its pages link to", the_package_has_what_its_pages_link_to),
        ("each promise names a test that exists", promises_name_their_tests),
        ("tests/README.md lists each folder of tests", folders_of_tests_are_listed),
        ("excerpts are those of docs/examples", excerpts_are_from_the_examples),
        ("commands exist", commands_exist),
        ("flags exist", flags_exist),
        ("names in code font exist", names_exist),
        ("whole programs are those of docs/examples", programs_are_the_examples),
        ("the GUI loop and the live page are those of docs/examples", excerpts_are_the_examples),
    ])
