// The calls of pipit/pipit_object_store.h in a library without JetStream: each call says so, and releases what it was given.
#include <cstdint>

#include "server/c_api/c_api.h"

using namespace pipit;
using namespace pipit::c;

namespace {

int no_stores(pipit_error* err, const char* call, void* ctx = nullptr,
              pipit_release release = nullptr) {
  const Context context(ctx, release);
  return fail(err, call, {Errc::not_built, 0, call, "this library was built without JetStream"});
}

}  // namespace

void pipit_obj_close(pipit_obj*) {}
void pipit_object_free(const pipit_object*) {}

int pipit_obj_create(pipit_client*, const pipit_obj_config*, int64_t, pipit_obj** out,
                     pipit_error* err) {
  if (out != nullptr) *out = nullptr;
  return no_stores(err, __func__);
}
int pipit_obj_open(pipit_client*, pipit_str, int64_t, pipit_obj** out, pipit_error* err) {
  if (out != nullptr) *out = nullptr;
  return no_stores(err, __func__);
}
int pipit_obj_delete_store(pipit_client*, pipit_str, int64_t, pipit_error* err) {
  return no_stores(err, __func__);
}
int pipit_obj_stores(pipit_client*, int64_t, pipit_on_obj_names, void*, pipit_error* err) {
  return no_stores(err, __func__);
}
int pipit_obj_status(pipit_obj*, pipit_on_obj_status, void*, pipit_error* err) {
  return no_stores(err, __func__);
}
int pipit_obj_put(pipit_obj*, const pipit_transfer*, void*, const pipit_object** out,
                  pipit_error* err) {
  if (out != nullptr) *out = nullptr;
  return no_stores(err, __func__);
}
int pipit_obj_get(pipit_obj*, const pipit_transfer*, void*, const pipit_object** out,
                  pipit_error* err) {
  if (out != nullptr) *out = nullptr;
  return no_stores(err, __func__);
}
int pipit_obj_info(pipit_obj*, pipit_str, const pipit_object** out, pipit_error* err) {
  if (out != nullptr) *out = nullptr;
  return no_stores(err, __func__);
}
int pipit_obj_list(pipit_obj*, pipit_on_objects, void*, pipit_error* err) {
  return no_stores(err, __func__);
}
int pipit_obj_delete(pipit_obj*, pipit_str, pipit_error* err) { return no_stores(err, __func__); }
int pipit_obj_watch(pipit_obj*, int, pipit_on_objects, pipit_on_end, void* ctx,
                    pipit_release release, pipit_sub** out, pipit_error* err) {
  if (out != nullptr) *out = nullptr;
  return no_stores(err, __func__, ctx, release);
}
int pipit_obj_create_then(pipit_client*, const pipit_obj_config*, int64_t, pipit_on_obj, void* ctx,
                          pipit_release release, pipit_error* err) {
  return no_stores(err, __func__, ctx, release);
}
int pipit_obj_open_then(pipit_client*, pipit_str, int64_t, pipit_on_obj, void* ctx,
                        pipit_release release, pipit_error* err) {
  return no_stores(err, __func__, ctx, release);
}
int pipit_obj_delete_store_then(pipit_client*, pipit_str, int64_t, pipit_on_code, void* ctx,
                                pipit_release release, pipit_error* err) {
  return no_stores(err, __func__, ctx, release);
}
int pipit_obj_stores_then(pipit_client*, int64_t, pipit_on_obj_names, void* ctx,
                          pipit_release release, pipit_error* err) {
  return no_stores(err, __func__, ctx, release);
}
int pipit_obj_status_then(pipit_obj*, pipit_on_obj_status, void* ctx, pipit_release release,
                          pipit_error* err) {
  return no_stores(err, __func__, ctx, release);
}
int pipit_obj_put_then(pipit_obj*, const pipit_transfer*, pipit_on_objects, void* ctx,
                       pipit_release release, pipit_error* err) {
  return no_stores(err, __func__, ctx, release);
}
int pipit_obj_get_then(pipit_obj*, const pipit_transfer*, pipit_on_objects, void* ctx,
                       pipit_release release, pipit_error* err) {
  return no_stores(err, __func__, ctx, release);
}
int pipit_obj_info_then(pipit_obj*, pipit_str, pipit_on_objects, void* ctx, pipit_release release,
                        pipit_error* err) {
  return no_stores(err, __func__, ctx, release);
}
int pipit_obj_list_then(pipit_obj*, pipit_on_objects, void* ctx, pipit_release release,
                        pipit_error* err) {
  return no_stores(err, __func__, ctx, release);
}
int pipit_obj_delete_then(pipit_obj*, pipit_str, pipit_on_code, void* ctx, pipit_release release,
                          pipit_error* err) {
  return no_stores(err, __func__, ctx, release);
}
int pipit_obj_watch_then(pipit_obj*, int, pipit_on_objects, pipit_on_end, pipit_on_sub, void* ctx,
                         pipit_release release, pipit_error* err) {
  return no_stores(err, __func__, ctx, release);
}
