/* Proves that a C program which runs the server by its own thread can make every call: each has a form
 * with a callback, which is called once and then released. */
#include <poll.h>
#include <stdlib.h>

#include "tests/embed/check.h"

enum { kLongMs = 20000 };

/* What the callback of one call got. */
typedef struct {
  int calls, released, code;
  uint64_t number;
  char text[32];
  void* handle;
} answer;

static pipit_server* server;
static pipit_error err, last_error;

static void on_release(void* ctx) { ++((answer*)ctx)->released; }
static void note(void* ctx, int code, uint64_t number, pipit_str said, void* handle) {
  answer* got = ctx;
  pipit_error why = {0};
  CHECK(pipit_callback_error(&why) == code && why.code == code);
  if (code != 0) last_error = why;
  ++got->calls;
  got->code = code;
  got->number = number;
  got->handle = handle;
  snprintf(got->text, sizeof got->text, "%.*s", (int)said.len, said.len > 0 ? said.data : "");
}
static void on_code(void* ctx, int code) { note(ctx, code, 0, text(""), NULL); }
static void on_count(void* ctx, int code, uint64_t count) {
  note(ctx, code, count, text(""), NULL);
}
static void on_client(void* ctx, int code, pipit_client* own) { note(ctx, code, 0, text(""), own); }
static void on_kv(void* ctx, int code, pipit_kv* own) { note(ctx, code, 0, text(""), own); }
static void on_sub(void* ctx, int code, pipit_sub* own) { note(ctx, code, 0, text(""), own); }
static void on_ack(void* ctx, int code, const pipit_pub_ack* ack) {
  on_count(ctx, code, code == 0 ? ack->seq : 0);
}
static void on_streams(void* ctx, int code, const pipit_stream_info* list, size_t count) {
  note(ctx, code, count, count > 0 ? list[0].name : text(""), NULL);
}
static void on_consumers(void* ctx, int code, const pipit_consumer_info* list, size_t count) {
  note(ctx, code, count, text(count > 0 ? list[0].name : ""), NULL);
}
static void on_msgs(void* ctx, int code, const pipit_msg* list, size_t count) {
  pipit_kept* kept = NULL;
  if (count > 0) OK(pipit_keep(&list[0], &kept, &err));
  note(ctx, code, count, count > 0 ? list[0].payload : text(""), kept);
}
static void on_stored(void* ctx, int code, const pipit_msg* msg, uint64_t seq, int64_t stored_ns) {
  CHECK((code == 0) == (stored_ns > 0));
  note(ctx, code, seq, code == 0 ? msg->payload : text(""), NULL);
}
static void on_value(void* ctx, int code, const pipit_entry* entry) {
  note(ctx, code, code == 0 ? entry->revision : 0, code == 0 ? entry->value : text(""), NULL);
}
static void on_entries(void* ctx, int code, const pipit_entry* list, size_t count) {
  note(ctx, code, count, count > 0 ? list[0].key : text(""), NULL);
}
static void on_entry(void* ctx, const pipit_entry* entry) {
  if (entry != NULL) note(ctx, 0, entry->revision, entry->value, ((answer*)ctx)->handle);
}

static void run_until(const int* count, int wanted) {
  while (*count < wanted) {
    struct pollfd watched = {pipit_server_fd(server), POLLIN, 0};
    poll(&watched, 1, (int)pipit_server_timeout(server));
    if (pipit_server_poll(server, &err) != 0) exit(1);
  }
}

static answer got;

/* Makes the call, runs the server until it has released `got`, and compares what the callback got. */
#define EXPECT(wanted_code, wanted_number, wanted_text, call, ...)                        \
  do {                                                                                    \
    got = (answer){0};                                                                    \
    OK(call(__VA_ARGS__, &got, on_release, &err));                                        \
    run_until(&got.released, 1);                                                          \
    CHECK(got.calls == 1 && got.code == (wanted_code) && got.number == (wanted_number) && \
          strcmp(got.text, wanted_text) == 0);                                            \
  } while (0)

static void streams(pipit_client* client) {
  const pipit_str name = text("S"), worker = text("C"), none = text(""), subject = text("s");
  pipit_stream_config config = {.name = name};
  EXPECT(0, 0, "", pipit_stream_create_then, client, &config, kLongMs, on_code);
  config.subjects = &subject;
  config.subject_count = 1;
  EXPECT(0, 1, "S", pipit_stream_update_then, client, &config, kLongMs, on_streams);
  EXPECT(0, 1, "S", pipit_stream_get_then, client, name, kLongMs, on_streams);
  EXPECT(0, 1, "S", pipit_stream_list_then, client, subject, kLongMs, on_streams);
  const pipit_msg msg = {.subject = subject, .payload = text("one")};
  EXPECT(0, 1, "", pipit_stream_publish_then, client, &msg, NULL, kLongMs, on_ack);
  EXPECT(0, 1, "one", pipit_stream_message_then, client, name, 1, none, kLongMs, on_stored);
  EXPECT(0, 1, "one", pipit_stream_message_then, client, name, 0, subject, kLongMs, on_stored);
  EXPECT(PIPIT_NOT_FOUND, 0, "", pipit_stream_message_then, client, name, 2, none, kLongMs,
         on_stored);
  CHECK(strstr(last_error.text, "no message found") != NULL && pipit_callback_error(NULL) == 0);
  const pipit_consumer_config consumer = {.name = worker};
  EXPECT(0, 0, "", pipit_consumer_create_then, client, name, &consumer, kLongMs, on_code);
  EXPECT(0, 1, "C", pipit_consumer_get_then, client, name, worker, kLongMs, on_consumers);
  EXPECT(0, 1, "C", pipit_consumer_list_then, client, name, kLongMs, on_consumers);
  EXPECT(0, 1, "one", pipit_consumer_fetch_then, client, name, worker, 5, kLongMs, on_msgs);
  pipit_kept* const kept = got.handle;
  EXPECT(0, 0, "", pipit_ack_wait_then, client, pipit_kept_msg(kept), kLongMs, on_code);
  pipit_kept_free(kept);
  EXPECT(0, 0, "", pipit_consumer_delete_then, client, name, worker, kLongMs, on_code);
  EXPECT(0, 1, "", pipit_stream_purge_then, client, name, none, 0, kLongMs, on_count);
  EXPECT(0, 0, "", pipit_stream_delete_then, client, name, kLongMs, on_code);
  EXPECT(PIPIT_NOT_FOUND, 0, "", pipit_stream_update_then, client, &config, kLongMs, on_streams);
}

static void buckets(pipit_client* client) {
  const pipit_str name = text("B"), key = text("hall");
  const pipit_bucket_config config = {.bucket = name, .history = 5};
  EXPECT(0, 0, "", pipit_kv_create_then, client, &config, kLongMs, on_kv);
  pipit_kv_close(got.handle);
  EXPECT(0, 0, "", pipit_kv_open_then, client, name, kLongMs, on_kv);
  pipit_kv* const kv = got.handle;
  EXPECT(0, 1, "", pipit_kv_create_key_then, kv, key, text("on"), 0, on_count);
  EXPECT(0, 2, "", pipit_kv_update_then, kv, key, text("off"), 1, on_count);
  EXPECT(PIPIT_CONFLICT, 0, "", pipit_kv_update_then, kv, key, text("dim"), 1, on_count);
  EXPECT(0, 1, "on", pipit_kv_get_revision_then, kv, key, 1, on_value);
  EXPECT(0, 1, "hall", pipit_kv_keys_then, kv, text(""), on_entries);
  EXPECT(0, 2, "hall", pipit_kv_history_then, kv, key, on_entries);

  static answer watch;
  OK(pipit_kv_watch_then(kv, NULL, on_entry, NULL, on_sub, &watch, on_release, &err));
  run_until(&watch.calls, 2);
  CHECK(watch.handle != NULL && strcmp(watch.text, "off") == 0);
  pipit_sub_close(watch.handle);
  run_until(&watch.released, 1);

  EXPECT(0, 3, "", pipit_kv_delete_then, kv, key, 1, on_count);
  EXPECT(0, 1, "hall", pipit_kv_history_then, kv, key, on_entries);
  EXPECT(0, 0, "", pipit_kv_delete_bucket_then, client, name, kLongMs, on_code);
  EXPECT(PIPIT_NOT_FOUND, 0, "", pipit_kv_keys_then, kv, text(""), on_entries);
  got = (answer){0};
  CHECK(pipit_kv_keys_then(kv, text("a b"), on_entries, &got, on_release, &err) ==
        PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_kv_keys_then(kv, key, NULL, &got, on_release, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_kv_keys_then(NULL, key, on_entries, &got, on_release, &err) ==
        PIPIT_INVALID_ARGUMENT);
  CHECK(got.calls == 0 && got.released == 3);
  pipit_kv_close(kv);
}

int main(void) {
  const pipit_hooks hooks = {.caller_driven = 1, .dont_listen = 1};
  OK(pipit_server_open(PIPIT_ABI, text("jetstream { store_dir: \":memory:\" }"), &hooks, &server,
                       &err));
  OK(pipit_server_start(server, &err));
  EXPECT(0, 0, "", pipit_connect_then, server, text(""), NULL, on_client);
  pipit_client* const client = got.handle;
  EXPECT(0, 0, "", pipit_flush_then, client, kLongMs, on_code);
  streams(client);
  buckets(client);
  pipit_client_close(client);
  pipit_server_close(server);
  return failed_checks == 0 ? 0 : 1;
}
