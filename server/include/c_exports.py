"""Prints a module-definition file (.def) with the functions of the C interface.

    c_exports.py HEADER DLL
"""
import re
import sys
from pathlib import Path

header, dll = sys.argv[1:]
names = re.findall(r"^PIPIT_API\b[^(]*\b(pipit_\w+)\(", Path(header).read_text(encoding="utf-8"), re.MULTILINE)
print(f'LIBRARY "{dll}"', "EXPORTS", *(f"  {name}" for name in names), sep="\n")
