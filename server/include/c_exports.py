"""Prints a module-definition file (.def) with the functions of the C interface.

    c_exports.py DLL FOLDER_OF_HEADERS
"""
import re
import sys
from pathlib import Path

dll, folder = sys.argv[1:]
text = "".join(header.read_text(encoding="utf-8") for header in sorted(Path(folder).glob("pipit*.h")))
names = re.findall(r"^PIPIT_API\b[^(]*\b(pipit_\w+)\(", text, re.MULTILINE)
print(f'LIBRARY "{dll}"', "EXPORTS", *(f"  {name}" for name in names), sep="\n")
