// Streams and buckets of pipit/pipit.h in a library without JetStream: each call says so, and releases
// what it was given.
#include <cstddef>
#include <cstdint>

#include "server/c_api/c_api.h"

using namespace pipit;
using namespace pipit::c;

namespace {

int left_out(pipit_error* err, const char* call) {
  return fail(err, call, {Errc::not_built, 0, call, "this library was built without JetStream"});
}

}  // namespace

int pipit_stream_create(pipit_client*, const pipit_stream_config*, int64_t, pipit_stream_info*,
                        pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_stream_update(pipit_client*, const pipit_stream_config*, int64_t, pipit_stream_info*,
                        pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_stream_get(pipit_client*, pipit_str, int64_t, pipit_stream_info*, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_stream_list(pipit_client*, pipit_str, int64_t, pipit_on_stream, void*, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_stream_delete(pipit_client*, pipit_str, int64_t, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_stream_purge(pipit_client*, pipit_str, pipit_str, uint64_t, int64_t, uint64_t*,
                       pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_stream_publish(pipit_client*, const pipit_msg*, const pipit_publish_options*, int64_t,
                         pipit_pub_ack*, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_stream_message(pipit_client*, pipit_str, uint64_t, pipit_str, int64_t, pipit_kept** out,
                         uint64_t*, int64_t*, pipit_error* err) {
  if (out != nullptr) *out = nullptr;
  return left_out(err, __func__);
}
int pipit_consumer_create(pipit_client*, pipit_str, const pipit_consumer_config*, int64_t,
                          pipit_consumer_info*, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_consumer_get(pipit_client*, pipit_str, pipit_str, int64_t, pipit_consumer_info*,
                       pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_consumer_list(pipit_client*, pipit_str, int64_t, pipit_on_consumer, void*,
                        pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_consumer_delete(pipit_client*, pipit_str, pipit_str, int64_t, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_consumer_fetch(pipit_client*, pipit_str, pipit_str, size_t, int64_t, pipit_kept**,
                         size_t* count, pipit_error* err) {
  if (count != nullptr) *count = 0;
  return left_out(err, __func__);
}
int pipit_consumer_consume(pipit_client*, pipit_str, pipit_str, pipit_on_msg, pipit_on_end,
                           void* ctx, pipit_release release, pipit_sub** out, pipit_error* err) {
  const Context context(ctx, release);
  if (out != nullptr) *out = nullptr;
  return left_out(err, __func__);
}
int pipit_consumer_consume_with(pipit_client*, pipit_str, pipit_str, const pipit_consume_options*,
                                pipit_on_msg, pipit_on_end, void* ctx, pipit_release release,
                                pipit_sub** out, pipit_error* err) {
  const Context context(ctx, release);
  if (out != nullptr) *out = nullptr;
  return left_out(err, __func__);
}
int pipit_ack(pipit_client*, const pipit_msg*, int, int64_t, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_ack_wait(pipit_client*, const pipit_msg*, int64_t, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_delivery_of(const pipit_msg*, pipit_delivery*, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_kv_create(pipit_client*, const pipit_bucket_config*, int64_t, pipit_kv** out,
                    pipit_error* err) {
  if (out != nullptr) *out = nullptr;
  return left_out(err, __func__);
}
int pipit_kv_open(pipit_client*, pipit_str, int64_t, pipit_kv** out, pipit_error* err) {
  if (out != nullptr) *out = nullptr;
  return left_out(err, __func__);
}
void pipit_kv_close(pipit_kv*) {}
int pipit_kv_delete_bucket(pipit_client*, pipit_str, int64_t, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_kv_get(pipit_kv*, pipit_str, uint64_t, const pipit_entry** out, pipit_error* err) {
  if (out != nullptr) *out = nullptr;
  return left_out(err, __func__);
}
void pipit_entry_free(const pipit_entry*) {}
int pipit_kv_put(pipit_kv*, pipit_str, pipit_str, uint64_t*, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_kv_create_key(pipit_kv*, pipit_str, pipit_str, int64_t, uint64_t*, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_kv_update(pipit_kv*, pipit_str, pipit_str, uint64_t, uint64_t*, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_kv_delete(pipit_kv*, pipit_str, int, uint64_t*, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_kv_keys(pipit_kv*, pipit_str, pipit_on_entry, void*, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_kv_history(pipit_kv*, pipit_str, pipit_on_entry, void*, pipit_error* err) {
  return left_out(err, __func__);
}
int pipit_kv_watch(pipit_kv*, const pipit_watch_options*, pipit_on_entry, pipit_on_end, void* ctx,
                   pipit_release release, pipit_sub** out, pipit_error* err) {
  const Context context(ctx, release);
  if (out != nullptr) *out = nullptr;
  return left_out(err, __func__);
}

// A call that does not wait, and the types of its parameters before `ctx`.
#define PIPIT_ABSENT_THEN(call, ...)                                          \
  int call(__VA_ARGS__, void* ctx, pipit_release release, pipit_error* err) { \
    const Context context(ctx, release);                                      \
    return left_out(err, __func__);                                           \
  }

PIPIT_ABSENT_THEN(pipit_stream_publish_then, pipit_client*, const pipit_msg*,
                  const pipit_publish_options*, int64_t, pipit_on_ack)
PIPIT_ABSENT_THEN(pipit_stream_create_then, pipit_client*, const pipit_stream_config*, int64_t,
                  pipit_on_code)
PIPIT_ABSENT_THEN(pipit_consumer_create_then, pipit_client*, pipit_str,
                  const pipit_consumer_config*, int64_t, pipit_on_code)
PIPIT_ABSENT_THEN(pipit_kv_create_then, pipit_client*, const pipit_bucket_config*, int64_t,
                  pipit_on_kv)
PIPIT_ABSENT_THEN(pipit_kv_get_then, pipit_kv*, pipit_str, pipit_on_value)
PIPIT_ABSENT_THEN(pipit_kv_put_then, pipit_kv*, pipit_str, pipit_str, pipit_on_revision)
PIPIT_ABSENT_THEN(pipit_stream_get_then, pipit_client*, pipit_str, int64_t, pipit_on_streams)
PIPIT_ABSENT_THEN(pipit_stream_update_then, pipit_client*, const pipit_stream_config*, int64_t,
                  pipit_on_streams)
PIPIT_ABSENT_THEN(pipit_stream_list_then, pipit_client*, pipit_str, int64_t, pipit_on_streams)
PIPIT_ABSENT_THEN(pipit_stream_delete_then, pipit_client*, pipit_str, int64_t, pipit_on_code)
PIPIT_ABSENT_THEN(pipit_stream_purge_then, pipit_client*, pipit_str, pipit_str, uint64_t, int64_t,
                  pipit_on_count)
PIPIT_ABSENT_THEN(pipit_stream_message_then, pipit_client*, pipit_str, uint64_t, pipit_str, int64_t,
                  pipit_on_stored)
PIPIT_ABSENT_THEN(pipit_consumer_get_then, pipit_client*, pipit_str, pipit_str, int64_t,
                  pipit_on_consumers)
PIPIT_ABSENT_THEN(pipit_consumer_list_then, pipit_client*, pipit_str, int64_t, pipit_on_consumers)
PIPIT_ABSENT_THEN(pipit_consumer_delete_then, pipit_client*, pipit_str, pipit_str, int64_t,
                  pipit_on_code)
PIPIT_ABSENT_THEN(pipit_consumer_fetch_then, pipit_client*, pipit_str, pipit_str, size_t, int64_t,
                  pipit_on_msgs)
PIPIT_ABSENT_THEN(pipit_ack_wait_then, pipit_client*, const pipit_msg*, int64_t, pipit_on_code)
PIPIT_ABSENT_THEN(pipit_kv_open_then, pipit_client*, pipit_str, int64_t, pipit_on_kv)
PIPIT_ABSENT_THEN(pipit_kv_delete_bucket_then, pipit_client*, pipit_str, int64_t, pipit_on_code)
PIPIT_ABSENT_THEN(pipit_kv_get_revision_then, pipit_kv*, pipit_str, uint64_t, pipit_on_value)
PIPIT_ABSENT_THEN(pipit_kv_create_key_then, pipit_kv*, pipit_str, pipit_str, int64_t,
                  pipit_on_revision)
PIPIT_ABSENT_THEN(pipit_kv_update_then, pipit_kv*, pipit_str, pipit_str, uint64_t,
                  pipit_on_revision)
PIPIT_ABSENT_THEN(pipit_kv_delete_then, pipit_kv*, pipit_str, int, pipit_on_revision)
PIPIT_ABSENT_THEN(pipit_kv_keys_then, pipit_kv*, pipit_str, pipit_on_entries)
PIPIT_ABSENT_THEN(pipit_kv_history_then, pipit_kv*, pipit_str, pipit_on_entries)
PIPIT_ABSENT_THEN(pipit_kv_watch_then, pipit_kv*, const pipit_watch_options*, pipit_on_entry,
                  pipit_on_end, pipit_on_sub)

#undef PIPIT_ABSENT_THEN
