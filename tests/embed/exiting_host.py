"""A Python host that exits with status 7 while a callback runs. foreign_hosts_test.py starts it.

    exiting_host.py LIBPIPIT CONFIG_FILE message|timeout|release|socket|poll
"""
import ctypes
import sys
import threading
import time
from collections.abc import Callable
from ctypes import (
    CFUNCTYPE,
    Structure,
    byref,
    c_char_p,
    c_int,
    c_int64,
    c_size_t,
    c_void_p,
)


class Str(Structure):
    _fields_ = [("data", c_char_p), ("len", c_size_t)]


def text(value: str) -> Str:
    return Str(value.encode(), len(value.encode()))


def run_forever() -> None:
    entered.set()
    while True:
        time.sleep(0.001)


class Closer:
    """Closes the client while the interpreter shuts down, as a wrapper does. That waits for the end of the callback's thread."""

    def __init__(self, close: Callable[..., object], handle: object) -> None:
        self.close, self.handle = close, handle

    def __del__(self) -> None:
        self.close(self.handle)


def poll() -> None:
    open_server((c_int * 32)(1))  # pipit_hooks with caller_driven
    opened.set()
    while lib.pipit_server_poll(server, None) == 0:
        time.sleep(0.001)


def open_server(hooks: object) -> None:
    assert lib.pipit_server_open_file(1, text(config), hooks, None, byref(server), None) == 0
    assert lib.pipit_server_start(server, None) == 0


library, config, kind = sys.argv[1:]
lib = ctypes.CDLL(library)
entered, opened = threading.Event(), threading.Event()
server, client, sub = c_void_p(), c_void_p(), c_void_p()
endless = CFUNCTYPE(None)(run_forever)
nothing = CFUNCTYPE(None)(lambda: None)
if kind == "poll":
    threading.Thread(target=poll, daemon=True).start()
    opened.wait()
else:
    open_server(None)
if kind == "socket":
    port = lib.pipit_server_client_port(server) & 0xFFFF
    assert lib.pipit_connect_url(1, text(f"127.0.0.1:{port}"), None, byref(client), None) == 0
else:
    assert lib.pipit_connect(server, None, byref(client), None) == 0

if kind == "timeout":
    assert lib.pipit_flush_then(client, c_int64(0), endless, None, None, None) == 0
elif kind == "release":
    # On a daemon thread, because the caller may hold the last reference to the context.
    threading.Thread(target=lib.pipit_flush_then, args=(client, c_int64(0), nothing, None, endless, None), daemon=True).start()
else:
    assert lib.pipit_subscribe(client, text("a"), text(""), endless, None, None, byref(sub), None) == 0
    assert lib.pipit_publish(client, text("a"), text(""), text(""), None) == 0
entered.wait()
# Newer versions of Python block the callback's thread instead of ending it, so close() would wait for ever.
can_close = kind != "release" and sys.version_info < (3, 13)
sys.modules["closer"] = (
    Closer(lib.pipit_client_close, client) if can_close else Closer(time.sleep, 0.1))  # type: ignore[assignment]
sys.exit(7)
