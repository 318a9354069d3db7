/* Recorded by c_abi_test.py. Do not edit. */
/* clang-format off */
#pragma once
#include <pipit/pipit_jetstream.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct pipit_obj pipit_obj;
typedef struct {
  pipit_str store, description;
  int64_t ttl_ns, max_bytes;
  int storage;
  int compress;
} pipit_obj_config;
typedef struct {
  pipit_str name, description, digest;
  const pipit_pair* metadata;
  size_t metadata_count;
  uint64_t size, chunks, revision;
  int64_t time_ns;
  int deleted;
  pipit_str link_store, link_name;
  pipit_str data;
} pipit_object;
typedef struct {
  pipit_str name, path;
  int (*read)(void* ctx, char* room, size_t size, size_t* count);
  int (*write)(void* ctx, pipit_str piece);
  int (*progress)(void* ctx, uint64_t bytes, uint64_t size);
  pipit_str data, description;
  const pipit_pair* metadata;
  size_t metadata_count, chunk_size;
} pipit_transfer;
typedef void (*pipit_on_obj)(void* ctx, int code, pipit_obj* obj);
typedef void (*pipit_on_obj_names)(void* ctx, int code, const pipit_str* names, size_t count);
typedef void (*pipit_on_obj_status)(void* ctx, int code, const pipit_obj_config*, uint64_t bytes);
typedef void (*pipit_on_objects)(void* ctx, int code, const pipit_object* objects, size_t count);
PIPIT_API int pipit_obj_create(pipit_client* client, const pipit_obj_config* config,
                               int64_t timeout_ms, pipit_obj** out, pipit_error* err);
PIPIT_API int pipit_obj_open(pipit_client* client, pipit_str store, int64_t timeout_ms,
                             pipit_obj** out, pipit_error* err);
PIPIT_API int pipit_obj_delete_store(pipit_client* client, pipit_str store, int64_t timeout_ms,
                                     pipit_error* err);
PIPIT_API int pipit_obj_stores(pipit_client* client, int64_t timeout_ms,
                               pipit_on_obj_names on_names, void* ctx, pipit_error* err);
PIPIT_API int pipit_obj_status(pipit_obj* obj, pipit_on_obj_status on_status, void* ctx,
                               pipit_error* err);
PIPIT_API int pipit_obj_put(pipit_obj* obj, const pipit_transfer* transfer, void* ctx,
                            const pipit_object** out, pipit_error* err);
PIPIT_API int pipit_obj_get(pipit_obj* obj, const pipit_transfer* transfer, void* ctx,
                            const pipit_object** out, pipit_error* err);
PIPIT_API int pipit_obj_info(pipit_obj* obj, pipit_str name, const pipit_object** out,
                             pipit_error* err);
PIPIT_API int pipit_obj_list(pipit_obj* obj, pipit_on_objects on_list, void* ctx, pipit_error* err);
PIPIT_API int pipit_obj_delete(pipit_obj* obj, pipit_str name, pipit_error* err);
PIPIT_API void pipit_object_free(const pipit_object* object);
PIPIT_API void pipit_obj_close(pipit_obj* obj);
PIPIT_API int pipit_obj_watch(pipit_obj* obj, int updates_only, pipit_on_objects on_change,
                              pipit_on_end on_end, void* ctx, pipit_release release,
                              pipit_sub** out, pipit_error* err);
PIPIT_API int pipit_obj_create_then(pipit_client* client, const pipit_obj_config* config,
                                    int64_t timeout_ms, pipit_on_obj on_done, void* ctx,
                                    pipit_release release, pipit_error* err);
PIPIT_API int pipit_obj_open_then(pipit_client* client, pipit_str store, int64_t timeout_ms,
                                  pipit_on_obj on_done, void* ctx, pipit_release release,
                                  pipit_error* err);
PIPIT_API int pipit_obj_delete_store_then(pipit_client* client, pipit_str store, int64_t timeout_ms,
                                          pipit_on_code on_done, void* ctx, pipit_release release,
                                          pipit_error* err);
PIPIT_API int pipit_obj_stores_then(pipit_client* client, int64_t timeout_ms,
                                    pipit_on_obj_names on_done, void* ctx, pipit_release release,
                                    pipit_error* err);
PIPIT_API int pipit_obj_status_then(pipit_obj* obj, pipit_on_obj_status on_done, void* ctx,
                                    pipit_release release, pipit_error* err);
PIPIT_API int pipit_obj_put_then(pipit_obj* obj, const pipit_transfer* transfer,
                                 pipit_on_objects on_done, void* ctx, pipit_release release,
                                 pipit_error* err);
PIPIT_API int pipit_obj_get_then(pipit_obj* obj, const pipit_transfer* transfer,
                                 pipit_on_objects on_done, void* ctx, pipit_release release,
                                 pipit_error* err);
PIPIT_API int pipit_obj_info_then(pipit_obj* obj, pipit_str name, pipit_on_objects on_done,
                                  void* ctx, pipit_release release, pipit_error* err);
PIPIT_API int pipit_obj_list_then(pipit_obj* obj, pipit_on_objects on_done, void* ctx,
                                  pipit_release release, pipit_error* err);
PIPIT_API int pipit_obj_delete_then(pipit_obj* obj, pipit_str name, pipit_on_code on_done,
                                    void* ctx, pipit_release release, pipit_error* err);
PIPIT_API int pipit_obj_watch_then(pipit_obj* obj, int updates_only, pipit_on_objects on_change,
                                   pipit_on_end on_end, pipit_on_sub on_done, void* ctx,
                                   pipit_release release, pipit_error* err);
#ifdef __cplusplus
}
#endif
