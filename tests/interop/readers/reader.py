"""A back end with nats-py: see ../hostile_bytes_test.py."""

import asyncio
import sys
from functools import partial
from typing import Any

import nats  # type: ignore[import-not-found]


async def on_message(client: Any, subject: str, message: Any) -> None:
    print(subject, message.data.decode() if message.data.startswith(b"ordinary") else "other", flush=True)
    if message.reply:
        await client.publish(message.reply, b"done")


async def on_error(error: object = "disconnected") -> None:
    print("error", repr(error), flush=True)


async def main() -> None:
    client = await nats.connect(sys.argv[1], error_cb=on_error, disconnected_cb=on_error)
    for subject in sys.argv[2:]:
        await client.subscribe(subject, cb=partial(on_message, client, subject))
    await client.flush(60)
    print("ready", flush=True)
    await asyncio.to_thread(sys.stdin.read)


asyncio.run(main())
