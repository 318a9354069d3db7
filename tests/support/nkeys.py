"""nkeys and JWTs of NATS for tests: keys from fixed seeds, signatures, and tokens that say what a test wants.

libsodium signs and seals.
"""

import base64
import ctypes
import hashlib
import json
import os
import time
from functools import cache
from typing import Any

KINDS = {"O": 14 << 3, "A": 0, "U": 20 << 3, "N": 13 << 3, "X": 23 << 3}


@cache
def _sodium() -> ctypes.CDLL:
    return ctypes.CDLL("libsodium.so.23")


def as_text(raw: bytes) -> str:
    crc = 0
    for byte in raw:
        crc ^= byte << 8
        for _ in range(8):
            crc = ((crc << 1) ^ 0x1021 if crc & 0x8000 else crc << 1) & 0xFFFF
    return base64.b32encode(raw + crc.to_bytes(2, "little")).decode().rstrip("=")


def b64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Key:
    """A key pair of a kind, "O", "A" or "U", from a number: the same each time."""

    def __init__(self, kind: str, number: int) -> None:
        self.seed = hashlib.sha256(f"test {number}".encode()).digest()
        public, self._secret = ctypes.create_string_buffer(32), ctypes.create_string_buffer(64)
        _sodium().crypto_sign_seed_keypair(public, self._secret, self.seed)
        self.raw_public = public.raw
        self.public = as_text(bytes([KINDS[kind]]) + self.raw_public)
        first = 18 << 3 | KINDS[kind] >> 5
        self.seed_text = as_text(bytes([first, (KINDS[kind] & 31) << 3]) + self.seed)

    def sign(self, message: bytes) -> bytes:
        signature = ctypes.create_string_buffer(64)
        _sodium().crypto_sign_detached(signature, None, message, ctypes.c_ulonglong(len(message)), self._secret)
        return signature.raw

    def signed(self, nonce: str) -> str:
        """What CONNECT shows as `sig`."""
        return b64url(self.sign(nonce.encode()))


key = cache(Key)


class CurveKey:
    """A key pair that seals messages for another one, and opens those of it."""

    def __init__(self, number: int) -> None:
        self._secret = hashlib.sha256(f"test {number}".encode()).digest()
        public = ctypes.create_string_buffer(32)
        _sodium().crypto_scalarmult_base(public, self._secret)
        self.public = as_text(bytes([KINDS["X"]]) + public.raw)

    def seal(self, message: bytes, recipient: str) -> bytes:
        nonce, box = os.urandom(24), ctypes.create_string_buffer(len(message) + 16)
        size = ctypes.c_ulonglong(len(message))
        _sodium().crypto_box_easy(box, message, size, nonce, _raw_public(recipient), self._secret)
        return b"xkv1" + nonce + box.raw

    def open(self, sealed: bytes, sender: str) -> bytes:
        nonce, box = sealed[4:28], sealed[28:]
        message, size = ctypes.create_string_buffer(len(box) - 16), ctypes.c_ulonglong(len(box))
        key = _raw_public(sender)
        if sealed[:4] != b"xkv1" or _sodium().crypto_box_open_easy(message, box, size, nonce, key, self._secret):
            raise ValueError("it is sealed by somebody else, or for somebody else")
        return message.raw


def _raw_public(text: str) -> bytes:
    return base64.b32decode(text + "=" * (-len(text) % 8))[1:33]

NO_LIMITS = {"subs": -1, "data": -1, "payload": -1}
ACCOUNT_LIMITS = {**NO_LIMITS, "imports": -1, "exports": -1, "wildcards": True, "conn": -1, "leaf": -1}


def jwt(kind: str, issuer: Key, subject: str, nats: dict[str, Any] | None = None, **claims: Any) -> str:
    """A token: `nats` is what its kind says, `claims` are exp, name, iat and the like."""
    body = {
        "jti": f"{time.time_ns()}",
        "iat": int(time.time()),
        "iss": issuer.public,
        "sub": subject,
        **claims,
        "nats": {**(nats or {}), "type": kind, "version": 2},
    }
    head = {"typ": "JWT", "alg": "ed25519-nkey"}
    text = ".".join(b64url(json.dumps(part).encode()) for part in (head, body))
    return f"{text}.{b64url(issuer.sign(text.encode()))}"


def jwt_v1(kind: str, issuer: Key, subject: str, nats: dict[str, Any] | None = None, **claims: Any) -> str:
    """A token as `nsc` made them before 2021: the type stands beside `nats`, and only the claims are signed."""
    body = {"jti": "x", "iat": int(time.time()), "iss": issuer.public, "sub": subject, "type": kind, **claims}
    text = b64url(json.dumps({**body, "nats": nats or {}}).encode())
    return f"{b64url(json.dumps({'typ': 'jwt', 'alg': 'ed25519'}).encode())}.{text}.{b64url(issuer.sign(text.encode()))}"


def user_jwt(issuer: Key, user: Key, nats: dict[str, Any] | None = None, **claims: Any) -> str:
    return jwt("user", issuer, user.public, {**NO_LIMITS, **(nats or {})}, **claims)


def account_jwt(issuer: Key, account: Key, nats: dict[str, Any] | None = None, **claims: Any) -> str:
    return jwt("account", issuer, account.public, {"limits": ACCOUNT_LIMITS, **(nats or {})}, **claims)


def credentials(token: str, user: Key) -> str:
    """A file of credentials, as clients take it."""
    return (
        f"-----BEGIN NATS USER JWT-----\n{token}\n------END NATS USER JWT------\n\n"
        f"-----BEGIN USER NKEY SEED-----\n{user.seed_text}\n------END USER NKEY SEED------\n"
    )
