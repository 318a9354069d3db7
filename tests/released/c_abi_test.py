#!/usr/bin/env python3
"""Proves that a program built for an earlier libpipit-c.so.1 runs with this one.

    c_abi_test.py LIBRARY
    c_abi_test.py --record      at a release: freezes the current declarations and version nodes in c-abi/
"""
import re
import shutil
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path

from tests.support.server_process import tap

HERE = Path(__file__).resolve().parent
RELEASED, CURRENT = HERE / "c-abi", HERE.parents[1] / "server/include"
SONAME = "libpipit-c.so.1"
BREAKS = {"a reordered field": ("pipit_str key, value;", "pipit_str value, key;"),
          "a renumbered enum value": ("PIPIT_TIMEOUT = 11", "PIPIT_TIMEOUT = 15"),
          "a removed function": ("PIPIT_API uint32_t pipit_abi(void);", "")}


def run(*command, cwd=None):
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def code_of(path):
    text = re.sub(r"/\*.*?\*/", "", path.read_text(encoding="utf-8"), flags=re.DOTALL)
    return "".join(line.rstrip() + "\n" for line in text.splitlines() if line.strip())


def declarations(root):
    return "".join(code_of(header) for header in sorted(root.glob("pipit/pipit*.h")))


def prototypes(root):
    return re.findall(r"^PIPIT_API [^;]*", declarations(root), re.MULTILINE)


def version_nodes(root):
    nodes = re.findall(r"(PIPIT_[\d.]+) \{(.*?)\}", code_of(root / "exports_c.map"), re.DOTALL)
    return {name: set(re.findall(r"pipit_\w+", body)) for name, body in nodes}


def write_stub(headers: Path, folder: str) -> None:
    """Writes stub.c, with an empty body for each function."""
    # The interface passes enums as int, so each needs a function that makes it visible.
    enums = re.findall(r"^enum (\w+)", declarations(headers), re.MULTILINE)
    functions = prototypes(headers) + [f"void use_{each}(enum {each} value)" for each in enums]
    Path(folder, "stub.c").write_text("#include <pipit/pipit.h>\n" + "".join(f"{f} {{}}\n" for f in functions))


def abi_changes(root):
    """Compares stubs, because the library has no debug information. Returns abidiff's report, or "" if compatible."""
    with tempfile.TemporaryDirectory() as folder:
        for name, headers in (("old", RELEASED), ("new", root)):
            write_stub(headers, folder)
            run("cc", "-g", "-w", "-shared", "-fPIC", "-I", headers, "stub.c", "-o", f"{name}.so", cwd=folder)
        done = subprocess.run(["abidiff", "--no-added-syms", "old.so", "new.so"], cwd=folder, capture_output=True,
                              text=True, check=False)
    assert done.returncode & 3 == 0, f"abidiff has failed: {done.stderr}"
    return f"status {done.returncode}: {done.stdout}" if done.returncode else ""


def is_compatible():
    changes = abi_changes(CURRENT)
    assert not changes, changes
    macros = [set(re.findall(r"^#define .*", declarations(root), re.MULTILINE)) for root in (RELEASED, CURRENT)]
    assert macros[0] <= macros[1], f"changed macros: {macros[0] - macros[1]}"


def pointer_errors(root: Path) -> str:
    """Assigns each released function to a pointer of its released type. abidiff ignores a changed `const`."""
    pointers = [re.sub(r"^PIPIT_API (.*?)(\w+)(\(.*)", r"\1 (*to_\2)\3 = \2;\n", each, flags=re.DOTALL)
                for each in prototypes(RELEASED)]
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "pointers.c").write_text("#include <pipit/pipit.h>\n" + "".join(pointers))
        return subprocess.run(["cc", "-std=c11", "-Werror", "-fsyntax-only", "-I", root, "pointers.c"], cwd=folder,
                              capture_output=True, text=True, check=False).stderr


def functions_keep_their_types() -> None:
    errors = pointer_errors(CURRENT)
    assert not errors, errors
    with tempfile.TemporaryDirectory() as folder:
        header = shutil.copytree(RELEASED / "pipit", Path(folder, "pipit")) / "pipit_core.h"
        header.write_text(header.read_text().replace("pipit_client_id(const ", "pipit_client_id("))
        assert "pipit_client_id" in pointer_errors(Path(folder)), "a changed parameter was not detected"


def detects(before, after):
    with tempfile.TemporaryDirectory() as folder:
        header = shutil.copytree(RELEASED / "pipit", Path(folder, "pipit")) / "pipit_core.h"
        header.write_text(header.read_text().replace(before, after))
        assert abi_changes(Path(folder))


def exports_agree(library):
    nodes = version_nodes(CURRENT)
    for name, functions in version_nodes(RELEASED).items():
        assert nodes.get(name) == functions, f"{name} is released: add functions to a new version node"
    declared = {re.search(r"(\w+)\(", each)[1] for each in prototypes(CURRENT)}
    listed = set().union(*nodes.values())
    assert declared == listed, f"the headers and exports_c.map differ in {declared ^ listed}"
    exported = {line.split()[-1] for line in run("nm", "-D", "--defined-only", library).splitlines()
                if " A PIPIT_" not in line}
    expected = {f"{function}@@{name}" for name, functions in nodes.items() for function in functions}
    assert exported == expected, f"the library and exports_c.map differ in {exported ^ expected}"
    assert f"soname: [{SONAME}]" in run("readelf", "-d", library)


def runs(program, library):
    """The linker sees only a stub with the released soname and symbol versions. The loader then finds `library`."""
    with tempfile.TemporaryDirectory() as folder:
        write_stub(RELEASED, folder)
        run("cc", "-w", "-shared", "-fPIC", "-I", RELEASED, "stub.c", "-o", "released.so", f"-Wl,-soname,{SONAME}",
            f"-Wl,--version-script={RELEASED / 'exports_c.map'}", cwd=folder)
        run("cc", "-std=c11", "-pthread", "-I", RELEASED, program, "released.so", f"-Wl,-z,now,-rpath,{library.parent}",
            cwd=folder)
        run("./a.out", cwd=folder)


def record():
    (RELEASED / "pipit").mkdir(parents=True, exist_ok=True)
    for pattern in ("pipit/pipit*.h", "pipit/export.h", "pipit/version.h", "exports_c.map"):
        for path in CURRENT.glob(pattern):
            notice = "/* Recorded by c_abi_test.py. Do not edit. */\n/* clang-format off */\n"
            (RELEASED / path.relative_to(CURRENT)).write_text(notice + code_of(path))


def main():
    if sys.argv[1] == "--record":
        record()
        return
    library = Path(sys.argv[1]).resolve()
    tap([("the headers are compatible with the released ones", is_compatible),
         ("each released function converts to its pointer type", functions_keep_their_types),
         *((f"the comparison detects {name}", partial(detects, *edit)) for name, edit in BREAKS.items()),
         ("headers, version script and library agree", partial(exports_agree, library)),
         *((f"{program.name} runs when built for the released library", partial(runs, program, library))
           for program in sorted(HERE.glob("api*.c")))])


if __name__ == "__main__":
    main()
