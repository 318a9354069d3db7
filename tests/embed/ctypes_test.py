#!/usr/bin/env python3
"""The C interface from another language: Python's ctypes against the shared library. Proves that its
layout and calls are as pipit/pipit.h says, from a caller that has only that and a file to load.

    ctypes_test.py LIBPIPIT
"""
import ctypes
import json
import queue
import select
import sys
import tempfile
from ctypes import (CFUNCTYPE, POINTER, Structure, byref, c_char, c_char_p, c_int, c_int32, c_int64,
                    c_size_t, c_uint8, c_uint16, c_uint32, c_uint64, c_void_p)

ABI = 1
OK, INVALID_ARGUMENT, INVALID_CONFIG, NOT_BUILT, CLOSED = 0, 1, 2, 3, 6
PATIENCE_MS = 20_000
TEXTS = []  # what Strs point to has to live as long as they do


class Str(Structure):
    _fields_ = [("data", c_void_p), ("len", c_size_t)]

    @classmethod
    def of(cls, text):
        text = text.encode() if isinstance(text, str) else text
        TEXTS.append(text)
        return cls(ctypes.cast(c_char_p(text), c_void_p), len(text))

    def bytes(self):
        return ctypes.string_at(self.data, self.len) if self.len else b""


class Error(Structure):
    _fields_ = [("code", c_uint16), ("sys_errno", c_int32), ("text", c_char * 500)]


class Msg(Structure):
    _fields_ = [("subject", Str), ("reply", Str), ("headers", Str), ("payload", Str), ("own", c_void_p)]


class Event(Structure):
    _fields_ = [("kind", c_int), ("cid", c_uint64), ("transport", Str), ("host", Str),
                ("port", c_uint16), ("name", Str), ("user", Str), ("reason", Str)]


RELEASE = CFUNCTYPE(None, c_void_p)
ON_MSG = CFUNCTYPE(None, c_void_p, POINTER(Msg))
ON_REPLY = CFUNCTYPE(None, c_void_p, c_int, POINTER(Msg))
ON_LOG = CFUNCTYPE(None, c_void_p, c_int, Str)
ON_EVENT = CFUNCTYPE(None, c_void_p, POINTER(Event))
NO_RELEASE = RELEASE()


class Hooks(Structure):
    _fields_ = [("caller_driven", c_int), ("dont_listen", c_int), ("loop", c_void_p),
                ("on_log", ON_LOG), ("log_ctx", c_void_p), ("log_release", RELEASE),
                ("on_event", ON_EVENT), ("event_ctx", c_void_p), ("event_release", RELEASE)]


class ClientOptions(Structure):
    _fields_ = [("name", Str), ("user", Str), ("password", Str), ("token", Str), ("no_echo", c_int)]


class BucketConfig(Structure):
    _fields_ = [("bucket", Str), ("description", Str), ("history", c_uint8), ("ttl_ns", c_int64),
                ("marker_ttl_ns", c_int64), ("max_bytes", c_int64), ("max_value_size", c_int64),
                ("storage", c_int), ("compress", c_int)]


class Entry(Structure):
    _fields_ = [("key", Str), ("value", Str), ("revision", c_uint64), ("time_ns", c_int64),
                ("operation", c_int), ("pending", c_uint64)]


ON_ENTRY = CFUNCTYPE(None, c_void_p, POINTER(Entry))
ON_END = CFUNCTYPE(None, c_void_p, POINTER(Error))


class Pair(Structure):
    _fields_ = [("key", Str), ("value", Str)]


class ServiceConfig(Structure):
    _fields_ = [("name", Str), ("version", Str), ("description", Str), ("metadata", POINTER(Pair)),
                ("metadata_count", c_size_t), ("queue_group", Str), ("no_queue_group", c_int)]


STATS_DATA = CFUNCTYPE(None, c_void_p, POINTER(Str))


class EndpointConfig(Structure):
    _fields_ = [("name", Str), ("subject", Str), ("metadata", POINTER(Pair)), ("metadata_count", c_size_t),
                ("queue_group", Str), ("no_queue_group", c_int), ("stats_data", STATS_DATA)]


class EndpointStats(Structure):
    _fields_ = [("name", Str), ("subject", Str), ("queue_group", Str), ("requests", c_uint64), ("errors", c_uint64),
                ("last_error", Str), ("processing_time_ns", c_int64)]


def load(path):
    lib = ctypes.CDLL(path)
    handle, out, err = c_void_p, POINTER(c_void_p), POINTER(Error)
    for name, result, *arguments in (
            ("pipit_abi", c_uint32),
            ("pipit_config_check", c_int, Str, err),
            ("pipit_server_open", c_int, c_uint32, Str, POINTER(Hooks), out, err),
            ("pipit_server_start", c_int, handle, err),
            ("pipit_server_stop", c_int, handle, err),
            ("pipit_server_close", None, handle),
            ("pipit_server_client_port", c_uint16, handle),
            ("pipit_server_fd", c_int, handle),
            ("pipit_server_timeout", c_int64, handle),
            ("pipit_server_poll", c_int, handle, err),
            ("pipit_connect", c_int, handle, POINTER(ClientOptions), out, err),
            ("pipit_client_close", None, handle),
            ("pipit_publish", c_int, handle, Str, Str, Str, err),
            ("pipit_publish_msg", c_int, handle, POINTER(Msg), RELEASE, c_void_p, err),
            ("pipit_respond", c_int, handle, POINTER(Msg), Str, err),
            ("pipit_subscribe", c_int, handle, Str, Str, ON_MSG, c_void_p, RELEASE, out, err),
            ("pipit_sub_close", None, handle),
            ("pipit_request", c_int, handle, POINTER(Msg), c_int64, ON_REPLY, c_void_p, RELEASE, err),
            ("pipit_request_wait", c_int, handle, POINTER(Msg), c_int64, out, err),
            ("pipit_kept_msg", POINTER(Msg), handle),
            ("pipit_kept_free", None, handle),
            ("pipit_flush", c_int, handle, c_int64, err),
            ("pipit_kv_create", c_int, handle, POINTER(BucketConfig), c_int64, out, err),
            ("pipit_kv_close", None, handle),
            ("pipit_kv_put", c_int, handle, Str, Str, POINTER(c_uint64), err),
            ("pipit_kv_get", c_int, handle, Str, c_uint64, POINTER(POINTER(Entry)), err),
            ("pipit_entry_free", None, POINTER(Entry)),
            ("pipit_kv_watch", c_int, handle, c_void_p, ON_ENTRY, ON_END, c_void_p, RELEASE, out, err)):
        function = getattr(lib, name)
        function.restype, function.argtypes = result, arguments
    return lib


class Failed(Exception):
    def __init__(self, error):
        super().__init__(error.text.decode())
        self.code = error.code


def call(function, *arguments):
    error = Error()
    if function(*arguments, byref(error)) != 0:
        raise Failed(error)


def made(function, *arguments):
    """What `function` puts in its place for the result."""
    out = c_void_p()
    call(function, *arguments, byref(out))
    return out


CONFIG = "host: 127.0.0.1\nport: -1\n"


def on_own_threads(lib):
    """a server on its own threads, a client that answers and one that asks"""
    lines, released, events = [], [], []
    hooks = Hooks(on_log=ON_LOG(lambda _, level, line: lines.append(line.bytes())),
                  log_release=RELEASE(lambda _: released.append("log")),
                  on_event=ON_EVENT(lambda _, event: events.append(
                      (event.contents.kind, event.contents.name.bytes()))),
                  event_release=RELEASE(lambda _: released.append("event")))
    server = made(lib.pipit_server_open, ABI, Str.of(CONFIG + "debug: true\n"), byref(hooks))
    assert lib.pipit_server_client_port(server) > 0
    call(lib.pipit_server_start, server)
    service = made(lib.pipit_connect, server, byref(ClientOptions(name=Str.of("service"))))
    asker = made(lib.pipit_connect, server, None)
    heard = []

    def answer(_, msg):
        heard.append(msg.contents.payload.bytes())
        call(lib.pipit_respond, service, msg, Str.of("you said " + heard[-1].decode()))
    callback = ON_MSG(answer)
    on_release = RELEASE(lambda _: released.append("sub"))
    sub = made(lib.pipit_subscribe, service, Str.of("ask"), Str.of("q"), callback, None, on_release)
    call(lib.pipit_flush, service, PATIENCE_MS)
    for n in range(50):
        kept = made(lib.pipit_request_wait, asker,
                    byref(Msg(subject=Str.of("ask"), payload=Str.of(f"n{n}"))), PATIENCE_MS)
        reply = lib.pipit_kept_msg(kept).contents
        assert reply.payload.bytes() == f"you said n{n}".encode(), reply.payload.bytes()
        lib.pipit_kept_free(kept)
    assert len(heard) == 50
    lib.pipit_sub_close(sub)
    lib.pipit_client_close(service)
    call(lib.pipit_server_stop, server)
    try:
        call(lib.pipit_publish, asker, Str.of("a"), Str(), Str())
        raise AssertionError("a stopped server took a message")
    except Failed as failed:
        assert failed.code == CLOSED and str(failed).startswith("pipit_publish: "), failed
    lib.pipit_client_close(asker)
    lib.pipit_server_close(server)
    assert sorted(released) == ["event", "log", "sub"], released
    assert (0, b"service") in events and any(kind == 3 for kind, _ in events), events
    assert any(b"Client connection" in line for line in lines), lines


def driven_by_the_caller(lib):
    """a server that this thread turns, and 64 KiB handed over"""
    server = made(lib.pipit_server_open, ABI, Str.of(CONFIG), byref(Hooks(caller_driven=1)))
    call(lib.pipit_server_start, server)
    client = made(lib.pipit_connect, server, None)
    payload = bytes(range(256)) * 256
    address = ctypes.cast(c_char_p(payload), c_void_p).value
    seen, released, replies = [], [], []
    callback = ON_MSG(lambda _, msg: seen.append(
        (msg.contents.payload.data == address, msg.contents.payload.bytes() == payload,
         msg.contents.headers.bytes())))
    sub = made(lib.pipit_subscribe, client, Str.of("big"), Str(), callback, None, NO_RELEASE)
    on_release = RELEASE(lambda _: released.append(1))
    message = Msg(subject=Str.of("big"), headers=Str.of("NATS/1.0\r\nA: b\r\n\r\n"),
                  payload=Str.of(payload))
    call(lib.pipit_publish_msg, client, byref(message), on_release, None)
    on_reply = ON_REPLY(lambda _, code, msg: replies.append(code))
    call(lib.pipit_request, client, byref(Msg(subject=Str.of("nobody"))), PATIENCE_MS, on_reply, None,
         NO_RELEASE)
    while not (seen and released and replies):
        timeout = lib.pipit_server_timeout(server)
        ready = select.poll()
        ready.register(lib.pipit_server_fd(server), select.POLLIN)
        ready.poll(PATIENCE_MS if timeout < 0 else min(timeout, PATIENCE_MS))
        call(lib.pipit_server_poll, server)
    assert seen == [(True, True, b"NATS/1.0\r\nA: b\r\n\r\n")], seen
    assert released == [1] and replies == [10], (released, replies)
    lib.pipit_sub_close(sub)
    lib.pipit_client_close(client)
    lib.pipit_server_close(server)


def key_value(lib):
    """a bucket that is written, read and watched"""
    with tempfile.TemporaryDirectory() as folder:
        config = CONFIG + f'jetstream {{ store_dir: "{folder}" }}\n'
        try:
            server = made(lib.pipit_server_open, ABI, Str.of(config), None)
        except Failed as failed:
            assert failed.code == NOT_BUILT, failed
            return
        call(lib.pipit_server_start, server)
        client = made(lib.pipit_connect, server, None)
        bucket = made(lib.pipit_kv_create, client, byref(BucketConfig(bucket=Str.of("colours"))),
                      PATIENCE_MS)
        revision = c_uint64()
        call(lib.pipit_kv_put, bucket, Str.of("sky"), Str.of("blue"), byref(revision))
        assert revision.value == 1
        entry = POINTER(Entry)()
        call(lib.pipit_kv_get, bucket, Str.of("sky"), 0, byref(entry))
        assert entry.contents.value.bytes() == b"blue" and entry.contents.revision == 1
        lib.pipit_entry_free(entry)
        seen = queue.Queue()
        on_entry = ON_ENTRY(lambda _, each: seen.put(each.contents.value.bytes() if each else None))
        watch = made(lib.pipit_kv_watch, bucket, None, on_entry, ON_END(), None, NO_RELEASE)
        call(lib.pipit_kv_put, bucket, Str.of("sky"), Str.of("red"), None)
        told = []
        while not {b"red", None} <= set(told):  # None: behind the last entry that was there
            told.append(seen.get(timeout=PATIENCE_MS / 1000))
        lib.pipit_sub_close(watch)
        lib.pipit_kv_close(bucket)
        lib.pipit_client_close(client)
        lib.pipit_server_close(server)


def service(lib):
    """a service that is discovered, answers later, counts and drains"""
    handle, out, err = c_void_p, POINTER(c_void_p), POINTER(Error)
    on_request_type = CFUNCTYPE(None, c_void_p, c_void_p)
    on_stats_type = CFUNCTYPE(None, c_void_p, POINTER(EndpointStats))
    on_code_type = CFUNCTYPE(None, c_void_p, c_int)
    for name, result, *arguments in (
            ("create", c_int, handle, POINTER(ServiceConfig), ON_END, c_void_p, RELEASE, out, err),
            ("close", None, handle),
            ("id", Str, handle),
            ("root", handle, handle),
            ("add_group", c_int, handle, Str, Str, c_int, out, err),
            ("group_free", None, handle),
            ("add_endpoint", c_int, handle, POINTER(EndpointConfig), on_request_type, c_void_p, RELEASE, err),
            ("request_msg", POINTER(Msg), handle),
            ("respond", c_int, handle, Str, Str, err),
            ("respond_error", c_int, handle, c_int, Str, Str, Str, err),
            ("request_free", None, handle),
            ("stats", c_int, handle, on_stats_type, c_void_p, err),
            ("reset_stats", c_int, handle, err),
            ("stop", c_int, handle, err),
            ("drain", c_int, handle, c_int64, err),
            ("drain_then", c_int, handle, c_int64, on_code_type, c_void_p, RELEASE, err),
            ("stopped", c_int, handle)):
        function = getattr(lib, "pipit_service_" + name)
        function.restype, function.argtypes = result, arguments
        if result is c_int and name != "stopped":  # all arguments null
            assert function(*(kind() for kind in arguments)) == INVALID_ARGUMENT, name

    server = made(lib.pipit_server_open, ABI, Str.of(CONFIG), None)
    call(lib.pipit_server_start, server)
    client = made(lib.pipit_connect, server, None)
    events = queue.Queue()
    on_request = on_request_type(lambda _, request: events.put(request))
    on_reply = ON_REPLY(lambda _, code, msg: events.put(code or (msg[0].headers.bytes(), msg[0].payload.bytes())))
    on_code = on_code_type(lambda _, code: events.put(code))
    release = RELEASE(lambda _: events.put("released"))
    stats_data = STATS_DATA(lambda _, data: data.__setitem__(0, Str.of("[7]")))

    def event():
        return events.get(timeout=PATIENCE_MS / 1000)

    def ask(subject):
        call(lib.pipit_request, client, byref(Msg(subject=Str.of(subject), payload=Str.of("?"))), PATIENCE_MS,
             on_reply, None, NO_RELEASE)
        return event()

    def counters():
        found = []
        call(lib.pipit_service_stats, shop, on_stats_type(lambda _, each: found.append(
            (each[0].subject.bytes(), each[0].requests, each[0].errors, each[0].last_error.bytes()))), None)
        return found

    pairs = (Pair * 1)(Pair(Str.of("k"), Str.of("v")))
    config = ServiceConfig(Str.of("shop"), Str.of("1.0.0"), Str.of("sells"), pairs, 1)
    shop = made(lib.pipit_service_create, client, byref(config), ON_END(), None, NO_RELEASE)
    group = made(lib.pipit_service_add_group, lib.pipit_service_root(shop), Str.of("v1"), Str.of("own"), 0)
    endpoint = EndpointConfig(name=Str.of("buy"), metadata=pairs, metadata_count=1, stats_data=stats_data)
    call(lib.pipit_service_add_endpoint, group, byref(endpoint), on_request, None, release)
    lib.pipit_service_group_free(group)
    info = json.loads(ask("$SRV.INFO.shop." + lib.pipit_service_id(shop).bytes().decode())[1])
    assert (info["description"], info["metadata"]) == ("sells", {"k": "v"}), info
    assert info["endpoints"] == [{"name": "buy", "subject": "v1.buy", "queue_group": "own", "metadata": {"k": "v"}}]
    assert json.loads(ask("$SRV.STATS")[1])["endpoints"][0]["data"] == {"text": "[7]"}

    request = ask("v1.buy")
    assert lib.pipit_service_request_msg(request)[0].payload.bytes() == b"?"
    call(lib.pipit_service_respond, request, Str.of("NATS/1.0\r\nA: b\r\n\r\n"), Str.of("sold"))
    lib.pipit_service_request_free(request)
    assert event() == (b"NATS/1.0\r\nA: b\r\n\r\n", b"sold")
    request = ask("v1.buy")
    call(lib.pipit_service_respond_error, request, 404, Str.of("gone"), Str(), Str())
    lib.pipit_service_request_free(request)
    assert b"Nats-Service-Error-Code: 404\r\n" in event()[0]
    assert counters() == [(b"v1.buy", 2, 1, b"404:gone")]
    call(lib.pipit_service_reset_stats, shop)
    assert counters() == [(b"v1.buy", 0, 0, b"")]

    assert not lib.pipit_service_stopped(shop)
    call(lib.pipit_service_drain_then, shop, PATIENCE_MS, on_code, None, NO_RELEASE)
    assert event() == OK
    assert lib.pipit_service_stopped(shop)
    assert lib.pipit_service_drain(shop, PATIENCE_MS, None) == CLOSED
    call(lib.pipit_service_stop, shop)
    lib.pipit_service_close(shop)
    assert event() == "released"
    lib.pipit_client_close(client)
    lib.pipit_server_close(server)


class ObjConfig(Structure):
    _fields_ = [("store", Str), ("description", Str), ("ttl_ns", c_int64), ("max_bytes", c_int64),
                ("storage", c_int), ("compress", c_int)]


class Object(Structure):
    _fields_ = [("name", Str), ("description", Str), ("digest", Str), ("metadata", POINTER(Str)),
                ("metadata_count", c_size_t), ("size", c_uint64), ("chunks", c_uint64), ("revision", c_uint64),
                ("time_ns", c_int64), ("deleted", c_int), ("link_store", Str), ("link_name", Str), ("data", Str)]


OBJ_READ = CFUNCTYPE(c_int, c_void_p, c_void_p, c_size_t, POINTER(c_size_t))
OBJ_WRITE = CFUNCTYPE(c_int, c_void_p, Str)
OBJ_PROGRESS = CFUNCTYPE(c_int, c_void_p, c_uint64, c_uint64)


class Transfer(Structure):
    _fields_ = [("name", Str), ("path", Str), ("read", OBJ_READ), ("write", OBJ_WRITE), ("progress", OBJ_PROGRESS),
                ("data", Str), ("description", Str), ("metadata", POINTER(Str)), ("metadata_count", c_size_t),
                ("chunk_size", c_size_t)]


def object_store(lib):
    """objects in memory, in files and by callbacks, with and without waiting"""
    told = queue.Queue()
    timeout = c_int64(PATIENCE_MS)
    on_code = CFUNCTYPE(None, c_void_p, c_int)(lambda _, code: told.put(code))
    on_handle = CFUNCTYPE(None, c_void_p, c_int, c_void_p)(lambda _, code, new: told.put(code or c_void_p(new)))
    on_names = CFUNCTYPE(None, c_void_p, c_int, POINTER(Str), c_size_t)(
        lambda _, code, names, count: told.put(code or [name.bytes() for name in names[:count]]))
    on_status = CFUNCTYPE(None, c_void_p, c_int, POINTER(ObjConfig), c_uint64)(
        lambda _, code, config, size: told.put(code or (config.contents.store.bytes(), size > 0)))
    on_objects = CFUNCTYPE(None, c_void_p, c_int, POINTER(Object), c_size_t)(
        lambda _, code, found, count: told.put(code or [(o.name.bytes(), o.data.bytes()) for o in found[:count]]))

    def answer(function, *arguments):
        call(function, *arguments)
        return told.get(timeout=PATIENCE_MS / 1000)

    def then(function, *arguments):
        return answer(function, *arguments, None, NO_RELEASE)

    def transfer(name, **more):
        return byref(Transfer(name=Str.of(name), **more))

    def read(_, room, __, count):
        piece = pieces.pop(0)
        ctypes.memmove(room, piece, len(piece))
        count[0] = len(piece)
        return OK

    with tempfile.TemporaryDirectory() as folder:
        try:
            server = made(lib.pipit_server_open, ABI, Str.of(CONFIG + f'jetstream {{ store_dir: "{folder}" }}'), None)
        except Failed as failed:
            assert failed.code == NOT_BUILT, failed
            return
        call(lib.pipit_server_start, server)
        client = made(lib.pipit_connect, server, None)
        one, two, path = Str.of("one"), Str.of("two"), Str.of(folder + "/file")
        stores = [made(lib.pipit_obj_create, client, byref(ObjConfig(store=one)), timeout),
                  then(lib.pipit_obj_create_then, client, byref(ObjConfig(store=two)), timeout, on_handle),
                  made(lib.pipit_obj_open, client, one, timeout),
                  then(lib.pipit_obj_open_then, client, one, timeout, on_handle)]
        store = stores[-1]
        assert answer(lib.pipit_obj_stores, client, timeout, on_names, None) == [b"one", b"two"]
        assert then(lib.pipit_obj_stores_then, client, timeout, on_names) == [b"one", b"two"]

        pieces, steps = [b"he", b"llo", b""], []
        progress = OBJ_PROGRESS(lambda _, done, size: steps.append(done) or OK)
        call(lib.pipit_obj_put, store, transfer("a", read=OBJ_READ(read), progress=progress, metadata_count=1,
                                                metadata=(Str * 2)(one, two)), None, None)
        assert steps == [5]
        found = POINTER(Object)()
        call(lib.pipit_obj_info, store, Str.of("a"), byref(found))
        assert (found.contents.size, found.contents.metadata[1].bytes()) == (5, b"two")
        lib.pipit_object_free(found)
        call(lib.pipit_obj_get, store, transfer("a", path=path), None, None)
        assert then(lib.pipit_obj_put_then, store, transfer("b", path=path), on_objects) == [(b"b", b"")]
        assert then(lib.pipit_obj_get_then, store, transfer("b"), on_objects) == [(b"b", b"hello")]
        call(lib.pipit_obj_put, store, transfer("b", data=Str.of("abcde"), chunk_size=3), None, None)
        write = OBJ_WRITE(lambda _, piece: pieces.append(piece.bytes()) or OK)
        call(lib.pipit_obj_get, store, transfer("b", write=write), None, None)
        assert pieces == [b"abc", b"de"]
        cancel = OBJ_PROGRESS(lambda *_: CLOSED)
        assert then(lib.pipit_obj_get_then, store, transfer("b", progress=cancel), on_objects) == CLOSED
        assert lib.pipit_obj_put(store, transfer("c", path=path, data=one), None, None, None) == INVALID_ARGUMENT
        assert lib.pipit_obj_get(None, transfer("a"), None, None, None) == INVALID_ARGUMENT
        assert then(lib.pipit_obj_info_then, store, Str.of("b"), on_objects) == [(b"b", b"")]
        assert answer(lib.pipit_obj_status, store, on_status, None) == (b"one", True)
        assert then(lib.pipit_obj_status_then, stores[1], on_status) == (b"two", False)
        assert answer(lib.pipit_obj_list, store, on_objects, None) == [(b"a", b""), (b"b", b"")]
        call(lib.pipit_obj_delete, store, Str.of("a"))
        assert then(lib.pipit_obj_list_then, store, on_objects) == [(b"b", b"")]
        assert then(lib.pipit_obj_delete_then, store, Str.of("b"), on_code) == OK

        watch = made(lib.pipit_obj_watch, stores[1], 0, on_objects, ON_END(), None, NO_RELEASE)
        assert told.get(timeout=PATIENCE_MS / 1000) == []
        assert answer(lib.pipit_obj_put, stores[1], transfer("new"), None, None) == [(b"new", b"")]
        lib.pipit_sub_close(watch)
        watch = then(lib.pipit_obj_watch_then, stores[1], 0, on_objects, ON_END(), on_handle)
        assert [told.get(timeout=PATIENCE_MS / 1000) for _ in range(2)] == [[(b"new", b"")], []]
        lib.pipit_sub_close(watch)
        call(lib.pipit_obj_delete_store, client, one, timeout)
        assert then(lib.pipit_obj_delete_store_then, client, two, timeout, on_code) == OK
        for each in stores:
            lib.pipit_obj_close(each)
        lib.pipit_client_close(client)
        lib.pipit_server_close(server)


def wrong_use(lib):
    """another ABI, a wrong configuration and null handles are errors"""
    assert lib.pipit_abi() == ABI
    for code, function, *arguments in (
            (NOT_BUILT, lib.pipit_server_open, ABI + 1, Str(), None, byref(c_void_p())),
            (INVALID_CONFIG, lib.pipit_server_open, ABI, Str.of("port: x"), None, byref(c_void_p())),
            (INVALID_CONFIG, lib.pipit_config_check, Str.of("{")),
            (INVALID_ARGUMENT, lib.pipit_server_start, None),
            (INVALID_ARGUMENT, lib.pipit_publish, None, Str.of("a"), Str(), Str())):
        try:
            call(function, *arguments)
            raise AssertionError(f"{function.__name__} took it")
        except Failed as failed:
            assert failed.code == code, failed
            assert str(failed).startswith(function.__name__ + ": "), failed
    lib.pipit_server_close(None)


def main():
    lib = load(sys.argv[1])
    tests = (on_own_threads, driven_by_the_caller, key_value, service, object_store, wrong_use)
    print(f"1..{len(tests)}")
    failed = False
    for number, test in enumerate(tests, 1):
        try:
            test(lib)
            print(f"ok {number} - {test.__doc__}")
        except (AssertionError, Failed) as fault:
            print(f"not ok {number} - {test.__doc__}\n# {fault!r}")
            failed = True
    return int(failed)


sys.exit(main())
