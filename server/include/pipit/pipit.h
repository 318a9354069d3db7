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

/* -- Aliases. Each macro stands for the documented function on its right. This list is closed, because
 * bindings cannot see macros. -- */

#define pipit_server_stop_async pipit_server_stop_then
#define pipit_connect_async pipit_connect_then
#define pipit_connect_with_on_error_async pipit_connect_with_on_error_then
#define pipit_sub_drain_async pipit_sub_drain_then
#define pipit_flush_async pipit_flush_then
#define pipit_stream_publish_async pipit_stream_publish_then
#define pipit_stream_create_async pipit_stream_create_then
#define pipit_consumer_create_async pipit_consumer_create_then
#define pipit_stream_get_async pipit_stream_get_then
#define pipit_stream_update_async pipit_stream_update_then
#define pipit_stream_list_async pipit_stream_list_then
#define pipit_stream_delete_async pipit_stream_delete_then
#define pipit_stream_purge_async pipit_stream_purge_then
#define pipit_stream_message_async pipit_stream_message_then
#define pipit_consumer_get_async pipit_consumer_get_then
#define pipit_consumer_list_async pipit_consumer_list_then
#define pipit_consumer_delete_async pipit_consumer_delete_then
#define pipit_consumer_fetch_async pipit_consumer_fetch_then
#define pipit_replay_async pipit_replay_then
#define pipit_ack_wait_async pipit_ack_wait_then
#define pipit_kv_create_async pipit_kv_create_then
#define pipit_kv_get_async pipit_kv_get_then
#define pipit_kv_put_async pipit_kv_put_then
#define pipit_kv_open_async pipit_kv_open_then
#define pipit_kv_delete_bucket_async pipit_kv_delete_bucket_then
#define pipit_kv_get_revision_async pipit_kv_get_revision_then
#define pipit_kv_create_key_async pipit_kv_create_key_then
#define pipit_kv_update_async pipit_kv_update_then
#define pipit_kv_delete_async pipit_kv_delete_then
#define pipit_kv_keys_async pipit_kv_keys_then
#define pipit_kv_history_async pipit_kv_history_then
#define pipit_kv_watch_async pipit_kv_watch_then
#define pipit_obj_create_async pipit_obj_create_then
#define pipit_obj_open_async pipit_obj_open_then
#define pipit_obj_delete_store_async pipit_obj_delete_store_then
#define pipit_obj_stores_async pipit_obj_stores_then
#define pipit_obj_status_async pipit_obj_status_then
#define pipit_obj_put_async pipit_obj_put_then
#define pipit_obj_get_async pipit_obj_get_then
#define pipit_obj_info_async pipit_obj_info_then
#define pipit_obj_list_async pipit_obj_list_then
#define pipit_obj_delete_async pipit_obj_delete_then
#define pipit_obj_watch_async pipit_obj_watch_then
#define pipit_service_drain_async pipit_service_drain_then
#define pipit_sub_auto_unsubscribe pipit_sub_close_after
