"""The `openid` blocks that the manual and the examples recommend for public servers, for tests to run as they are."""

import re
from dataclasses import dataclass
from pathlib import Path

from tests.rooms.shared_secret import SECRET, hs256_token

DOCS = Path(__file__).resolve().parents[2] / "docs"


@dataclass(frozen=True)
class PublicProvider:
    """The user "a" may publish to `subject`. `file` is relative to the folder docs."""

    file: str
    subject: str

    def block(self, issuer: str, first_token: str) -> str:
        """The text in braces, with the tests' secret. `first_token` replaces that of `subject` in all rules."""
        text = re.sub(r"\s+# .*", "", (DOCS / self.file).read_text())
        start = text.index("openid {") + len("openid ")
        end = start + 1
        while text.count("{", start, end) > text.count("}", start, end):
            end += 1
        block = re.sub(r'(secret|keys_url): [^\s,]+', f'secret: "{SECRET}"', text[start:end])
        block = re.sub(r'audience: [^\s,]+', "audience: chat", re.sub(r'issuer: [^\s,]+', f'issuer: "{issuer}"', block))
        return block.replace(f'"{self.subject.partition(".")[0]}.', f'"{first_token}.')

    def subject_under(self, first_token: str) -> str:
        return f"{first_token}.{self.subject.partition('.')[2]}"

    @staticmethod
    def token(issuer: str) -> str:
        return hs256_token(iss=issuer, sub="a", rooms=["a"], edits=["a"], reads=["a"], moderates=[])


PUBLIC_PROVIDERS = {provider.file: provider for provider in (
    PublicProvider("CONFIGURATION.md", "chat.a"),
    PublicProvider("BROWSERS.md", "chat.a"),
    PublicProvider("DOCUMENTS.md", "doc.a.a"),
    PublicProvider("APPS.md", "notify.a.read"),
    PublicProvider("examples/chat/chat.conf", "chat.a"),
    PublicProvider("examples/chat/front.conf", "chat.a"),
    PublicProvider("examples/coffee/coffee.conf", "order.a"),
    PublicProvider("examples/editor/editor.conf", "doc.a.a"),
)}
