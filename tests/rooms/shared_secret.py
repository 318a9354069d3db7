"""Tokens as the login service of a small application signs them."""
import base64
import hashlib
import hmac
import json
import time

ISSUER = "https://app.example.org"
SECRET = "0123456789abcdef0123456789abcdef"


def _base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def hs256_token(secret: bytes = SECRET.encode(), **claims: object) -> str:
    """A claim with the value None is left out."""
    now = int(time.time())
    given = {"iss": ISSUER, "aud": "chat", "sub": "ann", "iat": now, "exp": now + 600, **claims}
    parts = ({"alg": "HS256", "typ": "JWT"}, {name: value for name, value in given.items() if value is not None})
    text = ".".join(_base64url(json.dumps(part).encode()) for part in parts)
    return f"{text}.{_base64url(hmac.digest(secret, text.encode(), hashlib.sha256))}"
