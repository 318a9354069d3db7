#!/usr/bin/env python3
"""Joins a page with the style sheets and scripts that it names, compresses it, and writes it as a C++ array.

    embed_page.py PAGE.html HEADER.h
"""
import base64
import gzip
import hashlib
import re
import sys
from pathlib import Path

MOST_BYTES = 80 * 1024
STYLE = re.compile(r'<link rel="stylesheet" href="([^"]+)">')
SCRIPT = re.compile(r'<script src="([^"]+)"></script>\n')


def join(page: Path) -> tuple[str, str]:
    """The page as one file, and its one script."""
    text = page.read_text(encoding="utf-8")
    text = STYLE.sub(lambda m: "<style>\n" + (page.parent / m[1]).read_text(encoding="utf-8") + "</style>", text)
    names = SCRIPT.findall(text)
    script = "\n" + "".join((page.parent / name).read_text(encoding="utf-8") for name in names)
    before, after = SCRIPT.sub("\0", text, count=1).split("\0")
    return before + "<script>" + script + "</script>\n" + SCRIPT.sub("", after), script


def main() -> None:
    page, header = map(Path, sys.argv[1:])
    text, script = join(page)
    packed = gzip.compress(text.encode(), 9, mtime=0)
    if len(packed) > MOST_BYTES:
        sys.exit(f"{page}: {len(packed)} bytes when compressed, {MOST_BYTES} at most")
    digest = base64.b64encode(hashlib.sha256(script.encode()).digest()).decode()
    rows = (", ".join(map(str, packed[at:at + 24])) for at in range(0, len(packed), 24))
    header.write_text(f"// {page.name} and its parts, compressed by gzip.\n#pragma once\n"
                      f'#define PIPIT_PAGE_SCRIPT "sha256-{digest}"\n'
                      "inline constexpr unsigned char kLivePage[] = {\n  " + ",\n  ".join(rows) + "};\n",
                      encoding="utf-8")


if __name__ == "__main__":
    main()
