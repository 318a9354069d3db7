"""Prints a public header with its plain comments marked for Doxygen.

    doxygen_filter.py HEADER

The first comment describes the file, and keeps its layout. A comment on its own lines describes the declaration after it, and
one at the end of a line the declaration before it. A comment that begins with "Internal:" also puts its
declaration on the reference's list of such names.
"""
import re
import sys
from pathlib import Path

COMMENT = re.compile(r'"(?:\\.|[^"\\\n])*"|(?P<lines>//[^\n]*(?:\n *//[^\n]*)*)|/\*(?P<block>(?s:.*?))\*/')
ASIO_ALIAS = re.compile(r"namespace asio = .*")  # Doxygen takes it for a recursion
NOT_FOR_READERS = re.compile(r" *(?:--|NOLINT|clang-format|namespace)")
INTERNAL = '@xrefitem internals "Not for use" "Internal names" '


def escaped(text: str) -> str:
    text = re.sub(r"[\\@<>&#%$]", r"\\\g<0>", text)
    return re.sub(r"`([^`\n]+)`", r"<tt>\1</tt>", text)


def described(text: str) -> str:
    return (INTERNAL if text.lstrip().startswith("Internal:") else "") + escaped(text)


def marked(found: re.Match[str]) -> str:
    if found["lines"]:
        text = re.sub(r"(?m)^ *//", "", found["lines"])
    elif found["block"]:
        text = re.sub(r"\n *\*", "\n", found["block"])
    else:
        return found[0]
    if NOT_FOR_READERS.match(text):
        return found[0]
    text = text.replace("*/", "* /").replace("/*", "/ *")
    if found.start() == 0:
        return f"/** @file\n@verbatim\n{text}\n@endverbatim */"
    before = found.string[found.string.rfind("\n", 0, found.start()) + 1:found.start()]
    if not before.strip():
        return f"/** {described(text)} */"
    # A comment that begins in the next line belongs to the next declaration.
    first, _, rest = text.partition("\n") if found["lines"] else (text, "", "")
    return f"/**< {described(first)} */" + (f"\n/** {described(rest)} */" if rest else "")


if __name__ == "__main__":
    header = ASIO_ALIAS.sub("", Path(sys.argv[1]).read_text(encoding="utf-8"))
    sys.stdout.write(COMMENT.sub(marked, header))
