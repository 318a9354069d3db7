/* Recorded by c_abi_test.py. Do not edit. */
/* clang-format off */
#pragma once
#include <pipit/pipit_jetstream.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct pipit_kv pipit_kv;
typedef struct {
  pipit_str bucket;
  pipit_str description;
  uint8_t history;
  int64_t ttl_ns, marker_ttl_ns;
  int64_t max_bytes, max_value_size;
  int storage;
  int compress;
} pipit_bucket_config;
PIPIT_API int pipit_kv_create(pipit_client* client, const pipit_bucket_config* config,
                              int64_t timeout_ms, pipit_kv** out, pipit_error* err);
PIPIT_API int pipit_kv_open(pipit_client* client, pipit_str bucket, int64_t timeout_ms,
                            pipit_kv** out, pipit_error* err);
typedef void (*pipit_on_kv)(void* ctx, int code, pipit_kv* kv);
PIPIT_API int pipit_kv_create_then(pipit_client* client, const pipit_bucket_config* config,
                                   int64_t timeout_ms, pipit_on_kv on_created, void* ctx,
                                   pipit_release release, pipit_error* err);
PIPIT_API void pipit_kv_close(pipit_kv* kv);
PIPIT_API int pipit_kv_delete_bucket(pipit_client* client, pipit_str bucket, int64_t timeout_ms,
                                     pipit_error* err);
enum pipit_operation { PIPIT_PUT, PIPIT_ERASE, PIPIT_PURGE };
typedef struct {
  pipit_str key, value;
  uint64_t revision;
  int64_t time_ns;
  int operation;
  uint64_t pending;
} pipit_entry;
typedef void (*pipit_on_entry)(void* ctx, const pipit_entry* entry);
PIPIT_API int pipit_kv_get(pipit_kv* kv, pipit_str key, uint64_t revision, const pipit_entry** out,
                           pipit_error* err);
PIPIT_API void pipit_entry_free(const pipit_entry* entry);
PIPIT_API int pipit_kv_put(pipit_kv* kv, pipit_str key, pipit_str value, uint64_t* out,
                           pipit_error* err);
PIPIT_API int pipit_kv_create_key(pipit_kv* kv, pipit_str key, pipit_str value, int64_t ttl_s,
                                  uint64_t* out, pipit_error* err);
PIPIT_API int pipit_kv_update(pipit_kv* kv, pipit_str key, pipit_str value, uint64_t revision,
                              uint64_t* out, pipit_error* err);
PIPIT_API int pipit_kv_delete(pipit_kv* kv, pipit_str key, int purge, uint64_t* out,
                              pipit_error* err);
PIPIT_API int pipit_kv_delete_revision(pipit_kv* kv, pipit_str key, int purge, uint64_t revision,
                                       uint64_t* out, pipit_error* err);
typedef void (*pipit_on_value)(void* ctx, int code, const pipit_entry* entry);
typedef void (*pipit_on_revision)(void* ctx, int code, uint64_t revision);
PIPIT_API int pipit_kv_get_then(pipit_kv* kv, pipit_str key, pipit_on_value on_value, void* ctx,
                                pipit_release release, pipit_error* err);
PIPIT_API int pipit_kv_put_then(pipit_kv* kv, pipit_str key, pipit_str value,
                                pipit_on_revision on_done, void* ctx, pipit_release release,
                                pipit_error* err);
PIPIT_API int pipit_kv_keys(pipit_kv* kv, pipit_str pattern, pipit_on_entry on_entry, void* ctx,
                            pipit_error* err);
PIPIT_API int pipit_kv_history(pipit_kv* kv, pipit_str key, pipit_on_entry on_entry, void* ctx,
                               pipit_error* err);
typedef struct {
  pipit_str pattern;
  int history;
  int updates_only;
  int ignore_deletes, without_values;
  uint64_t from_revision;
} pipit_watch_options;
PIPIT_API int pipit_kv_watch(pipit_kv* kv, const pipit_watch_options* options,
                             pipit_on_entry on_entry, pipit_on_end on_end, void* ctx,
                             pipit_release release, pipit_sub** out, pipit_error* err);
typedef void (*pipit_on_entries)(void* ctx, int code, const pipit_entry* list, size_t count);
PIPIT_API int pipit_kv_open_then(pipit_client* client, pipit_str bucket, int64_t timeout_ms,
                                 pipit_on_kv on_done, void* ctx, pipit_release release,
                                 pipit_error* err);
PIPIT_API int pipit_kv_delete_bucket_then(pipit_client* client, pipit_str bucket,
                                          int64_t timeout_ms, pipit_on_code on_done, void* ctx,
                                          pipit_release release, pipit_error* err);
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
PIPIT_API int pipit_kv_delete_revision_then(pipit_kv* kv, pipit_str key, int purge,
                                            uint64_t revision, pipit_on_revision on_done, void* ctx,
                                            pipit_release release, pipit_error* err);
PIPIT_API int pipit_kv_keys_then(pipit_kv* kv, pipit_str pattern, pipit_on_entries on_done,
                                 void* ctx, pipit_release release, pipit_error* err);
PIPIT_API int pipit_kv_history_then(pipit_kv* kv, pipit_str key, pipit_on_entries on_done,
                                    void* ctx, pipit_release release, pipit_error* err);
PIPIT_API int pipit_kv_watch_then(pipit_kv* kv, const pipit_watch_options* options,
                                  pipit_on_entry on_entry, pipit_on_end on_end,
                                  pipit_on_sub on_done, void* ctx, pipit_release release,
                                  pipit_error* err);
#ifdef __cplusplus
}
#endif
