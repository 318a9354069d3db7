#!/usr/bin/env python3
"""Makes the definitions of the streams in a store unreadable, as if another program had written them. The server must
not run.

    spoil_stream.py STORE_DIR
"""

import ctypes
import sys
from pathlib import Path

HEADER = 40  # of a checkpoint; see docs/STORE_FORMAT.md


def checksum(data: bytes) -> bytes:
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
    xxh3.restype = ctypes.c_uint64
    return int(xxh3(data, ctypes.c_size_t(len(data)))).to_bytes(8, "little")


def spoil_streams(store_dir: Path) -> None:
    for name in ("checkpoint.a", "checkpoint.b"):
        path = store_dir / "jetstream/pipit" / name
        old = path.read_bytes()
        body = old[HEADER:].replace(b'"storage":"file"', b'"storage":"tape"')
        if body == old[HEADER:]:
            raise AssertionError(f"{path} has no definition of a stream")
        head = old[:24] + checksum(body)
        path.write_bytes(head + checksum(head) + body)


if __name__ == "__main__":
    spoil_streams(Path(sys.argv[1]))
