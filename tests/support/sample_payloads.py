"""Varied small payloads, for measuring and testing compression."""
import json
import random

SERVICES = ("checkout", "search", "billing", "inventory", "gateway", "accounts", "shipping", "mailer")
PATHS = ("/api/v1/orders", "/api/v1/users", "/api/v2/products", "/cart/items", "/static/img", "/login")
AGENTS = ("Mozilla/5.0 (X11; Linux x86_64) Firefox/128.0", "curl/8.5.0", "okhttp/4.12.0",
          "Mozilla/5.0 (iPhone; CPU iPhone OS 17_5 like Mac OS X) Safari/604.1")


def _timestamp(pick: random.Random) -> str:
    return f"2026-03-01T10:{pick.randrange(60):02}:{pick.randrange(60):02}.{pick.randrange(1000):03}Z"


def event(pick: random.Random) -> bytes:
    """About 200 bytes of JSON: one of three kinds of event, with a random trace id."""
    kinds: list[dict[str, object]] = [
        {"type": "request", "method": pick.choice(("GET", "POST", "PUT")), "path": pick.choice(PATHS),
         "status": pick.choice((200, 200, 201, 404, 500)), "duration_ms": pick.randrange(500)},
        {"type": "order_placed", "customer_id": pick.randrange(10**6), "amount": pick.randrange(10**5) / 100,
         "currency": pick.choice(("EUR", "USD", "GBP")), "items": pick.randrange(9)},
        {"type": "measurement", "device": f"sensor-{pick.randrange(500)}", "temperature": pick.randrange(400) / 10,
         "humidity": pick.randrange(100), "battery_ok": pick.random() < 0.9}]
    return json.dumps({"timestamp": _timestamp(pick), "service": pick.choice(SERVICES),
                       "region": pick.choice(("eu-west-1", "us-east-2")), "trace_id": pick.randbytes(8).hex(),
                       **pick.choice(kinds)}, separators=(",", ":")).encode()


def log_line(pick: random.Random) -> bytes:
    """A line of a web server's access log."""
    address = ".".join(str(byte) for byte in pick.randbytes(4))
    return (f'{address} - - [{_timestamp(pick)}] "GET {pick.choice(PATHS)}/{pick.randrange(10**5)} HTTP/1.1" '
            f'{pick.choice((200, 200, 304, 404))} {pick.randrange(10**5)} "{pick.choice(AGENTS)}"').encode()
