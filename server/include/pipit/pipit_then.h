/* pipit/pipit_then.h -- more calls of pipit/pipit.h that do not wait. That header includes this one.
 *
 * [client] Each does the same as the call without "_then", and may be used in callbacks and on the
 * thread that runs the server. `on_done` is called once, with 0 or the error in `code`; not if the
 * call itself fails, or if the program closes the client first. After an error its pointers are null
 * and its numbers 0. Lists, messages and entries are valid until it returns; see pipit_keep(). */
#pragma once
#include <pipit/pipit.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A call about one stream or consumer passes a list of one. */
typedef void (*pipit_on_streams)(void* ctx, int code, const pipit_stream_info* list, size_t count);
typedef void (*pipit_on_consumers)(void* ctx, int code, const pipit_consumer_info* list,
                                   size_t count);
typedef void (*pipit_on_msgs)(void* ctx, int code, const pipit_msg* list, size_t count);
typedef void (*pipit_on_entries)(void* ctx, int code, const pipit_entry* list, size_t count);
typedef void (*pipit_on_count)(void* ctx, int code, uint64_t count);
typedef void (*pipit_on_stored)(void* ctx, int code, const pipit_msg* msg, uint64_t seq,
                                int64_t stored_ns);
/* The program owns these handles. */
typedef void (*pipit_on_client)(void* ctx, int code, pipit_client* client);
typedef void (*pipit_on_sub)(void* ctx, int code, pipit_sub* sub);

/* [any] As pipit_connect_in(). If the server stops first, `on_done` is not called. */
PIPIT_API int pipit_connect_then(pipit_server* server, pipit_str account,
                                 const pipit_client_options* options, pipit_on_client on_done,
                                 void* ctx, pipit_release release, pipit_error* err);

PIPIT_API int pipit_flush_then(pipit_client* client, int64_t timeout_ms, pipit_on_code on_done,
                               void* ctx, pipit_release release, pipit_error* err);
PIPIT_API int pipit_stream_get_then(pipit_client* client, pipit_str name, int64_t timeout_ms,
                                    pipit_on_streams on_done, void* ctx, pipit_release release,
                                    pipit_error* err);
PIPIT_API int pipit_stream_update_then(pipit_client* client, const pipit_stream_config* config,
                                       int64_t timeout_ms, pipit_on_streams on_done, void* ctx,
                                       pipit_release release, pipit_error* err);
PIPIT_API int pipit_stream_list_then(pipit_client* client, pipit_str subject, int64_t timeout_ms,
                                     pipit_on_streams on_done, void* ctx, pipit_release release,
                                     pipit_error* err);
PIPIT_API int pipit_stream_delete_then(pipit_client* client, pipit_str name, int64_t timeout_ms,
                                       pipit_on_code on_done, void* ctx, pipit_release release,
                                       pipit_error* err);
PIPIT_API int pipit_stream_purge_then(pipit_client* client, pipit_str name, pipit_str subject,
                                      uint64_t keep, int64_t timeout_ms, pipit_on_count on_done,
                                      void* ctx, pipit_release release, pipit_error* err);
PIPIT_API int pipit_stream_message_then(pipit_client* client, pipit_str name, uint64_t seq,
                                        pipit_str subject, int64_t timeout_ms,
                                        pipit_on_stored on_done, void* ctx, pipit_release release,
                                        pipit_error* err);
PIPIT_API int pipit_consumer_get_then(pipit_client* client, pipit_str stream, pipit_str name,
                                      int64_t timeout_ms, pipit_on_consumers on_done, void* ctx,
                                      pipit_release release, pipit_error* err);
PIPIT_API int pipit_consumer_list_then(pipit_client* client, pipit_str stream, int64_t timeout_ms,
                                       pipit_on_consumers on_done, void* ctx, pipit_release release,
                                       pipit_error* err);
PIPIT_API int pipit_consumer_delete_then(pipit_client* client, pipit_str stream, pipit_str name,
                                         int64_t timeout_ms, pipit_on_code on_done, void* ctx,
                                         pipit_release release, pipit_error* err);
PIPIT_API int pipit_consumer_fetch_then(pipit_client* client, pipit_str stream, pipit_str name,
                                        size_t most, int64_t timeout_ms, pipit_on_msgs on_done,
                                        void* ctx, pipit_release release, pipit_error* err);
PIPIT_API int pipit_ack_wait_then(pipit_client* client, const pipit_msg* msg, int64_t timeout_ms,
                                  pipit_on_code on_done, void* ctx, pipit_release release,
                                  pipit_error* err);
PIPIT_API int pipit_kv_open_then(pipit_client* client, pipit_str bucket, int64_t timeout_ms,
                                 pipit_on_kv on_done, void* ctx, pipit_release release,
                                 pipit_error* err);
PIPIT_API int pipit_kv_delete_bucket_then(pipit_client* client, pipit_str bucket,
                                          int64_t timeout_ms, pipit_on_code on_done, void* ctx,
                                          pipit_release release, pipit_error* err);
/* As pipit_kv_get() with a `revision` that is not 0. */
PIPIT_API int pipit_kv_get_revision_then(pipit_kv* kv, pipit_str key, uint64_t revision,
                                         pipit_on_value on_done, void* ctx, pipit_release release,
                                         pipit_error* err);
PIPIT_API int pipit_kv_create_key_then(pipit_kv* kv, pipit_str key, pipit_str value, int64_t ttl_s,
                                       pipit_on_revision on_done, void* ctx, pipit_release release,
                                       pipit_error* err);
PIPIT_API int pipit_kv_update_then(pipit_kv* kv, pipit_str key, pipit_str value, uint64_t revision,
                                   pipit_on_revision on_done, void* ctx, pipit_release release,
                                   pipit_error* err);
PIPIT_API int pipit_kv_delete_then(pipit_kv* kv, pipit_str key, int purge,
                                   pipit_on_revision on_done, void* ctx, pipit_release release,
                                   pipit_error* err);
PIPIT_API int pipit_kv_keys_then(pipit_kv* kv, pipit_str pattern, pipit_on_entries on_done,
                                 void* ctx, pipit_release release, pipit_error* err);
PIPIT_API int pipit_kv_history_then(pipit_kv* kv, pipit_str key, pipit_on_entries on_done,
                                    void* ctx, pipit_release release, pipit_error* err);
/* Calls `on_done` when the watch has begun, before the first entry. */
PIPIT_API int pipit_kv_watch_then(pipit_kv* kv, const pipit_watch_options* options,
                                  pipit_on_entry on_entry, pipit_on_end on_end,
                                  pipit_on_sub on_done, void* ctx, pipit_release release,
                                  pipit_error* err);

/* -- Other names -- */

#define pipit_connect_async pipit_connect_then
#define pipit_flush_async pipit_flush_then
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
#define pipit_ack_wait_async pipit_ack_wait_then
#define pipit_kv_open_async pipit_kv_open_then
#define pipit_kv_delete_bucket_async pipit_kv_delete_bucket_then
#define pipit_kv_get_revision_async pipit_kv_get_revision_then
#define pipit_kv_create_key_async pipit_kv_create_key_then
#define pipit_kv_update_async pipit_kv_update_then
#define pipit_kv_delete_async pipit_kv_delete_then
#define pipit_kv_keys_async pipit_kv_keys_then
#define pipit_kv_history_async pipit_kv_history_then
#define pipit_kv_watch_async pipit_kv_watch_then

#ifdef __cplusplus
}
#endif
