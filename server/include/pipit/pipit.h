/* pipit/pipit.h -- a NATS broker inside a C program, and for languages that call C.
 *
 * This includes the whole C interface. Each part names the C++ headers that describe the guarantees
 * of its calls in detail.
 *
 * ABI.       A program linked to libpipit-c.so.1 runs with every later release. Structs, enum values and
 *            PIPIT_ABI never change. Enums may gain values, so tolerate unknown ones. Do not pass
 *            handles between libpipit-c and libpipit.
 * Threads.   [any]: any thread. [owner]: the thread that opened the server. [client]: any thread;
 *            the call may wait while the queue of the client is full,
 *            see "Queue" in client.h. [callback]: only in the callback that got the argument.
 * Errors.    A call that can fail returns 0 or one of enum pipit_code. If `err` is not null, it
 *            fills *err; err->text begins with the name of the call. A null handle or pointer is
 *            PIPIT_INVALID_ARGUMENT, not a crash, unless the call allows null.
 * Texts.     A pipit_str has bytes and a length, and needs no zero at the end. {NULL, 0} is empty.
 *            Pipit copies the texts that it needs after the call, except payloads that are handed
 *            over.
 * Contexts.  Each `ctx` parameter comes with a `release` callback, which may be null. Pipit calls
 *            it exactly once, when it no longer needs `ctx`: before the call returns if the call
 *            fails, otherwise later, and perhaps on another thread. The one exception is a failed
 *            pipit_try_publish_msg(), which does not call it.
 *            When pipit_sub_close() or pipit_client_close() has waited, its contexts are released.
 *            The `release` of a client's callback may close or free handles, except servers. It must
 *            make no other call. The `release` of a payload or of a server's callback must not call
 *            Pipit at all.
 * Timeouts.  A negative timeout means 0; use PIPIT_FOREVER to wait without a limit. A call that returns
 *            PIPIT_TIMEOUT may still take effect.
 * Callbacks. They run on a thread of the server. They must not block, throw an exception or call
 *            longjmp.
 * Waiting.   A call with "_then" does the same as the one without, and does not wait: use it in
 *            callbacks and on the thread that runs the server. A callback that has a `code` is called
 *            once, with 0 or the error; not if the call itself fails, or if the program closes the
 *            client first. After an error its pointers are null and its numbers 0, and
 *            pipit_callback_error() has the text. Lists, messages and entries are valid until it
 *            returns; see pipit_keep().
 * Handles.   Each handle has to be freed once, by the pipit_*_close() or pipit_*_free() of its
 *            kind, in any order. Null is allowed. A client whose server was closed returns PIPIT_CLOSED.
 *            Callbacks, jobs and other threads may use a handle during and after its pipit_*_close()
 *            or pipit_service_group_free(). Later calls return PIPIT_CLOSED; those without an error
 *            code treat the handle as null. The other pipit_*_free() calls free data, such as a
 *            message, which must no longer be in use. */
#pragma once
#include <pipit/pipit_core.h>
#include <pipit/pipit_jetstream.h>
#include <pipit/pipit_key_value.h>
#include <pipit/pipit_object_store.h>
#include <pipit/pipit_service.h>
