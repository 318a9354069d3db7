"""The two reasons for which a check may fail without failing its seed. A run's summary counts each use."""

import re
from dataclasses import dataclass
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / "docs"


@dataclass(frozen=True)
class Documented:
    """An exception that the manual states. `source` is a link such as "GUARANTEES_APPENDIX.md#streams"."""

    source: str
    summary: str

    def __post_init__(self) -> None:
        page, _, anchor = self.source.partition("#")
        headings = re.findall(r"^#+ (.*)", (DOCS / page).read_text(encoding="utf-8"), re.MULTILINE)
        anchors = {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}
        if not page.startswith("GUARANTEES") or anchor not in anchors:
            raise ValueError(f"{self.source} is not a section of GUARANTEES or its appendix")

    def __str__(self) -> str:
        return f"{self.summary} ({self.source})"


@dataclass(frozen=True)
class KnownDefect:
    """Delete it together with the defect. `--strict` ignores these exemptions."""

    summary: str

    def __str__(self) -> str:
        return f"{self.summary} (known defect)"


Exemption = Documented | KnownDefect
