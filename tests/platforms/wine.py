"""Runs programs for Windows under wine, in a prefix of its own."""
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from server.package.dist.commands import ROOT

PREFIX = ROOT / "build/platforms/wine"
# Without the overrides a new prefix asks for .NET and a browser. Wine takes the encoding of file names from the locale.
# Of its messages only those remain that say why it could not load a program.
ENVIRONMENT = ("env", f"WINEPREFIX={PREFIX}", "WINEDEBUG=-all,err+virtual,err+module",
               "WINEDLLOVERRIDES=mscoree=;mshtml=", "LC_ALL=C.UTF-8")


def command(program: str | Path, *arguments: str | Path) -> list[str]:
    """Its process becomes the program: SIGINT is Ctrl-C, and SIGKILL ends it."""
    return [*ENVIRONMENT, "wine", str(program), *map(str, arguments)]


def windows_path(path: Path) -> str:
    return "Z:" + str(path).replace("/", "\\")


@contextmanager
def running() -> Iterator[None]:
    """Keeps wine's own processes running. Otherwise a test would start them, and they would keep its pipes open."""
    def quietly(*words: str) -> None:
        subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                       check=True)

    PREFIX.mkdir(parents=True, exist_ok=True)
    quietly(*ENVIRONMENT, "wineserver", "--persistent")
    try:
        quietly(*command("wineboot"))
        yield
    finally:
        quietly(*ENVIRONMENT, "wineserver", "--kill")
