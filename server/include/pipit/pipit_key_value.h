/* pipit/pipit_key_value.h -- the C form of pipit/key_value.h.
 * The conventions of pipit/pipit.h apply. */
#pragma once
#include <pipit/pipit_jetstream.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct pipit_kv pipit_kv;

typedef struct {
  pipit_str bucket;
  pipit_str description;
  uint8_t history; /* 0: 1 */
  int64_t ttl_ns, marker_ttl_ns;
  int64_t max_bytes, max_value_size;
  int storage; /* enum pipit_storage */
  int compress;
} pipit_bucket_config;

/* [client] The handle may be used on the same threads as the client, and may outlive it. */
PIPIT_API int pipit_kv_create(pipit_client* client, const pipit_bucket_config* config,
                              int64_t timeout_ms, pipit_kv** out, pipit_error* err);
PIPIT_API int pipit_kv_open(pipit_client* client, pipit_str bucket, int64_t timeout_ms,
                            pipit_kv** out, pipit_error* err);
/* If `code` is 0, the program owns `kv`. Otherwise `code` is the error, and `kv` is null. */
typedef void (*pipit_on_kv)(void* ctx, int code, pipit_kv* kv);
/* [client] Creates a bucket without waiting. */
PIPIT_API int pipit_kv_create_then(pipit_client* client, const pipit_bucket_config* config,
                                   int64_t timeout_ms, pipit_on_kv on_created, void* ctx,
                                   pipit_release release, pipit_error* err);
/* [any] Frees the handle, which may be null. The bucket is not deleted. */
PIPIT_API void pipit_kv_close(pipit_kv* kv);
/* [client] Deletes a bucket with all its values. */
PIPIT_API int pipit_kv_delete_bucket(pipit_client* client, pipit_str bucket, int64_t timeout_ms,
                                     pipit_error* err);

enum pipit_operation { PIPIT_PUT, PIPIT_ERASE, PIPIT_PURGE };
typedef struct {
  pipit_str key, value;
  uint64_t revision;
  int64_t time_ns;
  int operation;    /* enum pipit_operation */
  uint64_t pending; /* of a watch: entries that follow this one immediately */
} pipit_entry;
typedef void (*pipit_on_entry)(void* ctx, const pipit_entry* entry);

/* [client] The following calls wait for up to the `timeout_ms` with which the handle was created.
 * Reads the latest value or, if `revision` is not 0, the entry with that revision, which may be a
 * deletion. The program frees the entry by pipit_entry_free(). */
PIPIT_API int pipit_kv_get(pipit_kv* kv, pipit_str key, uint64_t revision, const pipit_entry** out,
                           pipit_error* err);
PIPIT_API void pipit_entry_free(const pipit_entry* entry);
/* [client] The following four calls write the new revision to *out, which may be null. */
PIPIT_API int pipit_kv_put(pipit_kv* kv, pipit_str key, pipit_str value, uint64_t* out,
                           pipit_error* err);
/* Stores a value only if the key has none; otherwise PIPIT_CONFLICT. */
PIPIT_API int pipit_kv_create_key(pipit_kv* kv, pipit_str key, pipit_str value, int64_t ttl_s,
                                  uint64_t* out, pipit_error* err);
/* Stores a value only if `revision` is still the last one of the key; otherwise PIPIT_CONFLICT. */
PIPIT_API int pipit_kv_update(pipit_kv* kv, pipit_str key, pipit_str value, uint64_t revision,
                              uint64_t* out, pipit_error* err);
/* Deletes a key and, if `purge` is not 0, its earlier values. */
PIPIT_API int pipit_kv_delete(pipit_kv* kv, pipit_str key, int purge, uint64_t* out,
                              pipit_error* err);
/* Deletes the key only if `revision` is its latest one; otherwise PIPIT_CONFLICT. 0 matches any revision. */
PIPIT_API int pipit_kv_delete_revision(pipit_kv* kv, pipit_str key, int purge, uint64_t revision,
                                       uint64_t* out, pipit_error* err);
/* If `code` is 0, `entry` is the value. Otherwise `code` is the error, and `entry` is null. */
typedef void (*pipit_on_value)(void* ctx, int code, const pipit_entry* entry);
/* If `code` is 0, the value is stored. */
typedef void (*pipit_on_revision)(void* ctx, int code, uint64_t revision);
/* [client] These two calls do not wait. */
PIPIT_API int pipit_kv_get_then(pipit_kv* kv, pipit_str key, pipit_on_value on_value, void* ctx,
                                pipit_release release, pipit_error* err);
PIPIT_API int pipit_kv_put_then(pipit_kv* kv, pipit_str key, pipit_str value,
                                pipit_on_revision on_done, void* ctx, pipit_release release,
                                pipit_error* err);
/* [client] Lists keys that have a value, without it. `pattern` may have wildcards; empty: all. */
PIPIT_API int pipit_kv_keys(pipit_kv* kv, pipit_str pattern, pipit_on_entry on_entry, void* ctx,
                            pipit_error* err);
/* [client] Calls `on_entry` with all values that are kept of the key, the oldest first. */
PIPIT_API int pipit_kv_history(pipit_kv* kv, pipit_str key, pipit_on_entry on_entry, void* ctx,
                               pipit_error* err);

typedef struct {
  pipit_str pattern; /* empty: all keys */
  int history;       /* not 0: first report all values that are kept, not only the last ones */
  int updates_only;  /* not 0: report no existing values */
  int ignore_deletes, without_values;
  uint64_t from_revision;
} pipit_watch_options;
/* [client] Reports the existing values, then null once, then each change. `options` and `on_end`
 * may be null. */
PIPIT_API int pipit_kv_watch(pipit_kv* kv, const pipit_watch_options* options,
                             pipit_on_entry on_entry, pipit_on_end on_end, void* ctx,
                             pipit_release release, pipit_sub** out, pipit_error* err);

/* -- More calls that do not wait; all are [client] -- */

typedef void (*pipit_on_entries)(void* ctx, int code, const pipit_entry* list, size_t count);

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
PIPIT_API int pipit_kv_delete_revision_then(pipit_kv* kv, pipit_str key, int purge,
                                            uint64_t revision, pipit_on_revision on_done, void* ctx,
                                            pipit_release release, pipit_error* err);
PIPIT_API int pipit_kv_keys_then(pipit_kv* kv, pipit_str pattern, pipit_on_entries on_done,
                                 void* ctx, pipit_release release, pipit_error* err);
PIPIT_API int pipit_kv_history_then(pipit_kv* kv, pipit_str key, pipit_on_entries on_done,
                                    void* ctx, pipit_release release, pipit_error* err);
/* Calls `on_done` when the watch has begun, before the first entry. */
PIPIT_API int pipit_kv_watch_then(pipit_kv* kv, const pipit_watch_options* options,
                                  pipit_on_entry on_entry, pipit_on_end on_end,
                                  pipit_on_sub on_done, void* ctx, pipit_release release,
                                  pipit_error* err);

#ifdef __cplusplus
}
#endif
