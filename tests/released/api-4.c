/* Uses everything that <pipit/pipit.h> of 2026-12-28 declares beyond api.c to api-3.c: object
 * stores, services, the calls that do not wait and their second names, the five parts of the header.
 * It is kept as it is: each later release has to build it without a warning, and it has to end with
 * the line "ok". The places of fields are checked, too: other languages have them written down. */
#define _POSIX_C_SOURCE 200809L
#include <pipit/pipit_core.h>
#include <pipit/pipit_jetstream.h>
#include <pipit/pipit_key_value.h>
#include <pipit/pipit_object_store.h>
#include <pipit/pipit_service.h>
/* The second names are only in the whole. */
#include <pipit/pipit.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* Programs and the library pass these to each other, some in arrays, so their sizes stay too. */
#define AT(type, field, place) (offsetof(pipit_##type, field) == place)
#define LAYOUT(...) _Static_assert(sizeof(void*) != 8 || (__VA_ARGS__), "a structure has changed")
LAYOUT(AT(pair, key, 0) && AT(pair, value, 16) && sizeof(pipit_pair) == 32);
LAYOUT(AT(obj_config, store, 0) && AT(obj_config, description, 16) && AT(obj_config, ttl_ns, 32) &&
       AT(obj_config, max_bytes, 40) && AT(obj_config, storage, 48) &&
       AT(obj_config, compress, 52) && sizeof(pipit_obj_config) == 56);
LAYOUT(AT(object, name, 0) && AT(object, description, 16) && AT(object, digest, 32) &&
       AT(object, metadata, 48) && AT(object, metadata_count, 56) && AT(object, size, 64) &&
       AT(object, chunks, 72) && AT(object, revision, 80) && AT(object, time_ns, 88) &&
       AT(object, deleted, 96) && AT(object, link_store, 104) && AT(object, link_name, 120) &&
       AT(object, data, 136) && sizeof(pipit_object) == 152);
LAYOUT(AT(transfer, name, 0) && AT(transfer, path, 16) && AT(transfer, read, 32) &&
       AT(transfer, write, 40) && AT(transfer, progress, 48) && AT(transfer, data, 56) &&
       AT(transfer, description, 72) && AT(transfer, metadata, 88) &&
       AT(transfer, metadata_count, 96) && AT(transfer, chunk_size, 104) &&
       sizeof(pipit_transfer) == 112);
LAYOUT(AT(service_config, name, 0) && AT(service_config, version, 16) &&
       AT(service_config, description, 32) && AT(service_config, metadata, 48) &&
       AT(service_config, metadata_count, 56) && AT(service_config, queue_group, 64) &&
       AT(service_config, no_queue_group, 80) && sizeof(pipit_service_config) == 88);
LAYOUT(AT(endpoint_config, name, 0) && AT(endpoint_config, subject, 16) &&
       AT(endpoint_config, metadata, 32) && AT(endpoint_config, metadata_count, 40) &&
       AT(endpoint_config, queue_group, 48) && AT(endpoint_config, no_queue_group, 64) &&
       AT(endpoint_config, stats_data, 72) && sizeof(pipit_endpoint_config) == 80);
LAYOUT(AT(endpoint_stats, name, 0) && AT(endpoint_stats, subject, 16) &&
       AT(endpoint_stats, queue_group, 32) && AT(endpoint_stats, requests, 48) &&
       AT(endpoint_stats, errors, 56) && AT(endpoint_stats, last_error, 64) &&
       AT(endpoint_stats, processing_time_ns, 80) && sizeof(pipit_endpoint_stats) == 88);
LAYOUT(sizeof(pipit_stream_info) == 72);
LAYOUT(sizeof(pipit_consumer_info) == 296);
LAYOUT(sizeof(pipit_msg) == 72);
LAYOUT(sizeof(pipit_entry) == 64);
_Static_assert(_Generic((pipit_socket)0, int : 1, default : 0), "pipit_socket");

enum { kLong = 10000 };
static char folder[400];
static pipit_error err;

static void end(int status) {
  char remove[500];
  snprintf(remove, sizeof remove, "rm -r '%s'", folder);
  _Exit(system(remove) != 0 ? 1 : status);
}
static void check(int good, const char* what, int line) {
  if (good) return;
  fprintf(stderr, "api-4.c:%d: failed: %s: %s (%d)\n", line, what, err.text, err.code);
  end(1);
}
#define CHECK(...) check((__VA_ARGS__) != 0, #__VA_ARGS__, __LINE__)
#define WORKS(...) check((__VA_ARGS__) == 0, #__VA_ARGS__, __LINE__)

static const pipit_str none = {NULL, 0};
static pipit_str str(const char* text) { return (pipit_str){text, strlen(text)}; }
static int is(pipit_str text, const char* expected) {
  return text.len == strlen(expected) &&
         (text.len == 0 || memcmp(text.data, expected, text.len) == 0);
}
static int has(pipit_str text, const char* part) {
  for (size_t at = 0; at + strlen(part) <= text.len; ++at)
    if (memcmp(text.data + at, part, strlen(part)) == 0) return 1;
  return 0;
}
#define TEXT(s) (int)(s).len, (s).len > 0 ? (s).data : ""

/* -- Callbacks: each writes what it was told -- */

struct seen {
  atomic_int calls, released;
  void* handle;
  char text[300];
};
static void note(void* ctx, const char* format, ...) {
  struct seen* const seen = ctx;
  const size_t used = strlen(seen->text);
  va_list values;
  va_start(values, format);
  vsnprintf(seen->text + used, sizeof seen->text - used, format, values);
  va_end(values);
}
static void called(void* ctx, int code) {
  if (code != 0) note(ctx, "error %d", code);
  atomic_fetch_add(&((struct seen*)ctx)->calls, 1);
}
static int wait_for(atomic_int* what, int count) {
  const struct timespec pause = {0, 1000000};
  for (int i = 0; i < kLong && atomic_load(what) < count; ++i) nanosleep(&pause, NULL);
  return atomic_load(what) == count;
}
static int says(struct seen* seen, int calls, const char* text) {
  if (wait_for(&seen->calls, calls) && strcmp(seen->text, text) == 0) return 1;
  fprintf(stderr, "%d calls, which said \"%s\"\n", atomic_load(&seen->calls), seen->text);
  return 0;
}
static void let_go(void* ctx) { atomic_fetch_add(&((struct seen*)ctx)->released, 1); }

/* Makes a call that does not wait. Its callback has to say `text`, and its context to be released. */
static struct seen last;
#define THEN(text, call, ...)                                                    \
  (memset(&last, 0, sizeof last), WORKS(call(__VA_ARGS__, &last, let_go, &err)), \
   check(says(&last, 1, text) && wait_for(&last.released, 1), #call, __LINE__))
/* The same for a call that waits, and calls back before it returns. */
#define NOW(text, call, ...)                                             \
  (memset(&last, 0, sizeof last), WORKS(call(__VA_ARGS__, &last, &err)), \
   check(last.calls == 1 && says(&last, 1, text), #call, __LINE__))

static void give(void* ctx, int code, void* handle) {
  ((struct seen*)ctx)->handle = handle;
  called(ctx, code);
}
static void on_client(void* ctx, int code, pipit_client* client) { give(ctx, code, client); }
static void on_sub(void* ctx, int code, pipit_sub* sub) { give(ctx, code, sub); }
static void on_kv(void* ctx, int code, pipit_kv* kv) { give(ctx, code, kv); }
static void on_obj(void* ctx, int code, pipit_obj* obj) { give(ctx, code, obj); }
static void on_request(void* ctx, pipit_service_request* request) { give(ctx, 0, request); }
static void on_end(void* ctx, const pipit_error* why) {
  note(ctx, why->code != 0 ? "end" : "end without a reason"), called(ctx, 0);
}
static void on_count(void* ctx, int code, uint64_t count) {
  note(ctx, "%d", (int)count), called(ctx, code);
}
static void on_streams(void* ctx, int code, const pipit_stream_info* list, size_t count) {
  for (size_t i = 0; i < count; ++i)
    note(ctx, "%.*s:%d ", TEXT(list[i].name), (int)list[i].messages);
  called(ctx, code);
}
static void on_consumers(void* ctx, int code, const pipit_consumer_info* list, size_t count) {
  for (size_t i = 0; i < count; ++i) note(ctx, "%s:%d ", list[i].name, (int)list[i].acked_seq);
  called(ctx, code);
}
static void on_msgs(void* ctx, int code, const pipit_msg* list, size_t count) {
  pipit_kept* kept = NULL;
  for (size_t i = 0; i < count; ++i) note(ctx, "%.*s ", TEXT(list[i].payload));
  if (count > 0) WORKS(pipit_keep(&list[0], &kept, NULL));
  give(ctx, code, kept);
}
static void on_stored(void* ctx, int code, const pipit_msg* msg, uint64_t seq, int64_t stored_ns) {
  if (code == 0 && stored_ns > 0) note(ctx, "%.*s:%d", TEXT(msg->payload), (int)seq);
  called(ctx, code);
}
static void on_value(void* ctx, int code, const pipit_entry* entry) {
  if (entry != NULL) note(ctx, "%.*s ", TEXT(entry->value));
  called(ctx, code);
}
static void on_entry(void* ctx, const pipit_entry* entry) { on_value(ctx, 0, entry); }
static void on_entries(void* ctx, int code, const pipit_entry* list, size_t count) {
  for (size_t i = 0; i < count; ++i)
    note(ctx, "%.*s=%.*s ", TEXT(list[i].key), TEXT(list[i].value));
  called(ctx, code);
}
static void on_names(void* ctx, int code, const pipit_str* names, size_t count) {
  for (size_t i = 0; i < count; ++i) note(ctx, "%.*s ", TEXT(names[i]));
  called(ctx, code);
}
static void on_status(void* ctx, int code, const pipit_obj_config* config, uint64_t bytes) {
  if (code == 0 && bytes > 0 && config->ttl_ns > 0 && config->compress)
    note(ctx, "%.*s %.*s %d", TEXT(config->store), TEXT(config->description),
         (int)config->max_bytes);
  called(ctx, code);
}
static void on_objects(void* ctx, int code, const pipit_object* list, size_t count) {
  for (size_t i = 0; i < count; ++i)
    note(ctx, "%s%.*s:%d%.*s ", list[i].deleted ? "-" : "", TEXT(list[i].name), (int)list[i].size,
         TEXT(list[i].data));
  called(ctx, code);
}
static void on_reply(void* ctx, int code, const pipit_msg* msg) {
  const char* const names[] = {"Kind", "Nats-Service-Error-Code", "Nats-Service-Error"};
  pipit_str value;
  for (int i = 0; code == 0 && i < 3; ++i)
    if (pipit_header(msg->headers, str(names[i]), &value)) note(ctx, "%.*s ", TEXT(value));
  if (code == 0) note(ctx, "%.*s", TEXT(msg->payload));
  called(ctx, code);
}
static void on_stats(void* ctx, const pipit_endpoint_stats* s) {
  note(ctx, "%.*s %.*s %.*s %d %d %.*s %d", TEXT(s->name), TEXT(s->subject), TEXT(s->queue_group),
       (int)s->requests, (int)s->errors, TEXT(s->last_error), s->processing_time_ns > 0);
  called(ctx, 0);
}

static void callback_types(void) {
  const struct {
    pipit_on_client a;
    pipit_on_sub b;
    pipit_on_streams c;
    pipit_on_consumers d;
    pipit_on_msgs e;
    pipit_on_count f;
    pipit_on_stored g;
    pipit_on_entries h;
    pipit_on_obj i;
    pipit_on_obj_names j;
    pipit_on_obj_status k;
    pipit_on_objects l;
    pipit_on_request m;
    pipit_on_endpoint_stats n;
  } all = {on_client,  on_sub, on_streams, on_consumers, on_msgs,    on_count,   on_stored,
           on_entries, on_obj, on_names,   on_status,    on_objects, on_request, on_stats};
  (void)all;
}

/* -- Streams and buckets -- */

static void streams(pipit_client* client) {
  const pipit_str name = str("JOBS"), worker = str("worker"), subjects = str("jobs.*");
  pipit_stream_config config = {.name = name, .subjects = &subjects, .subject_count = 1};
  WORKS(pipit_stream_create(client, &config, kLong, NULL, &err));
  const char* const texts[] = {"first", "second", "one", "two", "three"};
  for (int i = 0; i < 5; ++i) {
    const pipit_msg job = {.subject = str("jobs.a"), .payload = str(texts[i])};
    WORKS(pipit_stream_publish(client, &job, NULL, kLong, NULL, &err));
  }
  THEN("JOBS:5 ", pipit_stream_get_then, client, name, kLong, on_streams);
  THEN("error 12", pipit_stream_get_then, client, str("OTHER"), kLong, on_streams);
  config.max_msgs = 3;
  THEN("JOBS:3 ", pipit_stream_update_then, client, &config, kLong, on_streams);
  THEN("JOBS:3 ", pipit_stream_list_then, client, str("jobs.a"), kLong, on_streams);
  THEN("two:4", pipit_stream_message_then, client, name, 4, none, kLong, on_stored);
  THEN("three:5", pipit_stream_message_then, client, name, 0, str("jobs.a"), kLong, on_stored);

  const pipit_consumer_config consumer = {.name = worker};
  WORKS(pipit_consumer_create(client, name, &consumer, kLong, NULL, &err));
  THEN("one ", pipit_consumer_fetch_then, client, name, worker, 1, kLong, on_msgs);
  pipit_kept* const job = last.handle;
  THEN("", pipit_ack_wait_then, client, pipit_kept_msg(job), kLong, called);
  pipit_kept_free(job);
  THEN("worker:3 ", pipit_consumer_get_then, client, name, worker, kLong, on_consumers);
  THEN("worker:3 ", pipit_consumer_list_then, client, name, kLong, on_consumers);
  THEN("", pipit_consumer_delete_then, client, name, worker, kLong, called);
  THEN("2", pipit_stream_purge_then, client, name, none, 1, kLong, on_count);
  THEN("", pipit_stream_delete_then, client, name, kLong, called);
}

/* The configuration declares the bucket. */
static void buckets(pipit_client* client) {
  const pipit_str hall = str("hall");
  THEN("", pipit_kv_open_then, client, str("lamps"), kLong, on_kv);
  pipit_kv* const lamps = last.handle;
  THEN("1", pipit_kv_create_key_then, lamps, hall, str("on"), 0, on_count);
  THEN("2", pipit_kv_update_then, lamps, hall, str("off"), 1, on_count);
  THEN("0error 13", pipit_kv_update_then, lamps, hall, str("late"), 1, on_count);
  THEN("on ", pipit_kv_get_revision_then, lamps, hall, 1, on_value);
  THEN("hall= ", pipit_kv_keys_then, lamps, none, on_entries);
  THEN("hall=on hall=off ", pipit_kv_history_then, lamps, hall, on_entries);
  static struct seen watch;
  WORKS(pipit_kv_watch_then(lamps, NULL, on_entry, on_end, on_sub, &watch, let_go, &err));
  CHECK(says(&watch, 3, "off ")); /* it has begun, the value, no more values */
  THEN("3", pipit_kv_delete_then, lamps, hall, 1, on_count);
  CHECK(says(&watch, 4, "off  "));
  THEN("", pipit_kv_delete_bucket_then, client, str("lamps"), kLong, called);
  CHECK(says(&watch, 5, "off  end"));
  pipit_sub_close(watch.handle);
  CHECK(wait_for(&watch.released, 1));
  pipit_kv_close(lamps);
}

/* -- Object stores -- */

static int read_once(void* ctx, char* room, size_t size, size_t* count) {
  *count = ((struct seen*)ctx)->text[0] == 0 && size >= 3 ? 3 : 0;
  memcpy(room, "def", *count);
  if (*count > 0) note(ctx, "read ");
  return 0;
}
static int write_piece(void* ctx, pipit_str piece) { return note(ctx, "[%.*s] ", TEXT(piece)), 0; }
static int progress(void* ctx, uint64_t bytes, uint64_t size) {
  return note(ctx, "%d/%d ", (int)bytes, (int)size), 0;
}

static void objects(pipit_client* client) {
  const pipit_str store = str("maps"), one = str("one"), two = str("two");
  const pipit_obj_config config = {.store = store,
                                   .description = str("town"),
                                   .ttl_ns = 86400000000000,
                                   .max_bytes = 1000000,
                                   .storage = PIPIT_STORAGE_FILE,
                                   .compress = 1};
  pipit_obj* maps = NULL;
  CHECK(pipit_obj_open(client, store, kLong, &maps, &err) == PIPIT_NOT_FOUND);
  WORKS(pipit_obj_create(client, &config, kLong, &maps, &err));
  pipit_obj_close(maps);
  WORKS(pipit_obj_open(client, store, kLong, &maps, &err));
  NOW("maps ", pipit_obj_stores, client, kLong, on_names);

  const pipit_pair scale = {.key = str("scale"), .value = str("1")};
  const pipit_transfer put = {.name = one,
                              .progress = progress,
                              .data = str("abc"),
                              .description = str("letters"),
                              .metadata = &scale,
                              .metadata_count = 1,
                              .chunk_size = 2};
  static struct seen steps, source, sink, watch, changes;
  const pipit_object* object = NULL;
  WORKS(pipit_obj_put(maps, &put, &steps, &object, &err));
  CHECK(says(&steps, 0, "2/3 3/3 ") && object->size == 3);
  pipit_object_free(object);
  WORKS(pipit_obj_info(maps, one, &object, &err));
  CHECK(is(object->name, "one") && is(object->description, "letters") && object->chunks == 2);
  CHECK(is(object->digest, "SHA-256=ungWv48Bz-pBQUDeXa4iI7ADYaOWF3qctBD_YfIAFa0="));
  CHECK(object->metadata_count == 1 && is(object->metadata->key, "scale"));
  CHECK(is(object->metadata->value, "1") && object->revision > 0 && object->time_ns > 0);
  CHECK(!object->deleted && is(object->link_store, "") && is(object->link_name, ""));
  pipit_object_free(object);
  WORKS(pipit_obj_get(maps, &(pipit_transfer){.name = one}, NULL, &object, &err));
  CHECK(is(object->data, "abc"));
  pipit_object_free(object);

  char path[500];
  snprintf(path, sizeof path, "%s/object", folder);
  const pipit_transfer from_source = {.name = two, .read = read_once};
  WORKS(pipit_obj_put(maps, &from_source, &source, NULL, &err));
  WORKS(pipit_obj_get(maps, &(pipit_transfer){.name = two, .path = str(path)}, NULL, NULL, &err));
  WORKS(pipit_obj_put(maps, &(pipit_transfer){.name = one, .path = str(path)}, NULL, NULL, &err));
  const pipit_transfer to_sink = {.name = one, .write = write_piece};
  WORKS(pipit_obj_get(maps, &to_sink, &sink, NULL, &err));
  CHECK(says(&sink, 0, "[def] "));
  NOW("one:3 two:3 ", pipit_obj_list, maps, on_objects);
  NOW("maps town 1000000", pipit_obj_status, maps, on_status);
  pipit_sub* sub = NULL;
  WORKS(pipit_obj_watch(maps, 0, on_objects, on_end, &watch, let_go, &sub, &err));
  CHECK(says(&watch, 3, "two:3 one:3 ")); /* the third call: no more objects */
  WORKS(pipit_obj_delete(maps, two, &err));
  CHECK(says(&watch, 4, "two:3 one:3 -two:0 "));
  WORKS(pipit_obj_delete_store(client, store, kLong, &err));
  CHECK(says(&watch, 5, "two:3 one:3 -two:0 end"));
  pipit_sub_close(sub);
  CHECK(wait_for(&watch.released, 1));
  pipit_obj_close(maps);

  /* The same without waiting. */
  THEN("", pipit_obj_create_then, client, &config, kLong, on_obj);
  pipit_obj_close(last.handle);
  THEN("", pipit_obj_open_then, client, store, kLong, on_obj);
  maps = last.handle;
  THEN("maps ", pipit_obj_stores_then, client, kLong, on_names);
  THEN("read two:3 ", pipit_obj_put_then, maps, &from_source, on_objects);
  THEN("two:3def ", pipit_obj_get_then, maps, &(pipit_transfer){.name = two}, on_objects);
  THEN("two:3 ", pipit_obj_info_then, maps, two, on_objects);
  THEN("two:3 ", pipit_obj_list_then, maps, on_objects);
  THEN("maps town 1000000", pipit_obj_status_then, maps, on_status);
  WORKS(pipit_obj_watch_then(maps, 0, on_objects, NULL, on_sub, &changes, let_go, &err));
  CHECK(says(&changes, 3, "two:3 "));
  pipit_sub_close(changes.handle);
  CHECK(wait_for(&changes.released, 1));
  THEN("", pipit_obj_delete_then, maps, two, called);
  THEN("", pipit_obj_delete_store_then, client, store, kLong, called);
  pipit_obj_close(maps);
}

/* -- Services -- */

static void stats_data(void* ctx, pipit_str* json) { (void)ctx, *json = str("{\"sold\":7}"); }

static int answer_has(pipit_client* client, const char* subject, const char* part) {
  pipit_kept* reply = NULL;
  WORKS(pipit_request_wait(client, &(pipit_msg){.subject = str(subject)}, kLong, &reply, &err));
  const int found = has(pipit_kept_msg(reply)->payload, part);
  pipit_kept_free(reply);
  return found;
}

static void services(pipit_server* server, pipit_client* client) {
  const pipit_pair site = {str("site"), str("north")}, unit = {str("unit"), str("piece")};
  const pipit_service_config config = {.name = str("shop"),
                                       .version = str("1.2.3"),
                                       .description = str("sells things"),
                                       .metadata = &site,
                                       .metadata_count = 1,
                                       .queue_group = str("tills"),
                                       .no_queue_group = 0};
  const pipit_endpoint_config buy = {.name = str("buy"),
                                     .subject = str("buy.*"),
                                     .metadata = &unit,
                                     .metadata_count = 1,
                                     .queue_group = none,
                                     .no_queue_group = 0,
                                     .stats_data = stats_data};
  static struct seen ends, requests, replies;
  pipit_service* shop = NULL;
  pipit_service_group* group = NULL;
  WORKS(pipit_service_create(client, &config, NULL, NULL, NULL, &shop, &err));
  WORKS(
      pipit_service_add_group(pipit_service_root(shop), str("v1"), str("clerks"), 0, &group, &err));
  WORKS(pipit_service_add_endpoint(group, &buy, on_request, &requests, let_go, &err));
  pipit_service_group_free(group);

  /* This thread answers, not the callback. */
  const pipit_msg order = {.subject = str("v1.buy.tea"), .payload = str("a cup")};
  const pipit_str headers = str("NATS/1.0\r\nKind: answer\r\n\r\n");
  WORKS(pipit_request(client, &order, kLong, on_reply, &replies, NULL, &err));
  CHECK(wait_for(&requests.calls, 1) &&
        is(pipit_service_request_msg(requests.handle)->payload, "a cup"));
  WORKS(pipit_service_respond(requests.handle, headers, str("here "), &err));
  pipit_service_request_free(requests.handle);
  CHECK(says(&replies, 1, "answer here "));
  WORKS(pipit_request(client, &order, kLong, on_reply, &replies, NULL, &err));
  CHECK(wait_for(&requests.calls, 2));
  WORKS(pipit_service_respond_error(requests.handle, 400, str("gone"), none, str("sorry"), &err));
  pipit_service_request_free(requests.handle);
  CHECK(says(&replies, 2, "answer here 400 gone sorry"));

  char subject[300];
  snprintf(subject, sizeof subject, "$SRV.INFO.shop.%.*s", TEXT(pipit_service_id(shop)));
  CHECK(answer_has(client, subject, "sells things") && answer_has(client, subject, "north"));
  CHECK(answer_has(client, subject, "piece") && answer_has(client, "$SRV.STATS", "\"sold\""));
  NOW("buy v1.buy.* clerks 2 1 400:gone 1", pipit_service_stats, shop, on_stats);
  WORKS(pipit_service_reset_stats(shop, &err));
  NOW("buy v1.buy.* clerks 0 0  0", pipit_service_stats, shop, on_stats);
  CHECK(!pipit_service_stopped(shop));
  WORKS(pipit_service_drain(shop, kLong, &err));
  CHECK(pipit_service_stopped(shop));
  pipit_service_close(shop);
  CHECK(wait_for(&requests.released, 1));

  WORKS(pipit_service_create(client, &config, NULL, NULL, NULL, &shop, &err));
  THEN("", pipit_service_drain_then, shop, kLong, called);
  pipit_service_close(shop);
  WORKS(pipit_service_create(client, &config, NULL, NULL, NULL, &shop, &err));
  WORKS(pipit_service_stop(shop, &err));
  CHECK(pipit_service_stopped(shop));
  pipit_service_close(shop);
  WORKS(pipit_service_create(client, &config, on_end, &ends, let_go, &shop, &err));
  THEN("", pipit_flush_then, client, kLong, called);
  WORKS(pipit_server_stop(server, &err));
  CHECK(says(&ends, 1, "end"));
  pipit_service_close(shop);
  CHECK(wait_for(&ends.released, 1));
}

int main(void) {
  const char* const parent = getenv("TMPDIR");
  snprintf(folder, sizeof folder, "%s/pipit-api-4-XXXXXX", parent != NULL ? parent : "/tmp");
  if (mkdtemp(folder) == NULL) return 2;
  callback_types();
  const char* const config =
      "listen: \"127.0.0.1:-1\"\n"
      "jetstream { store_dir: \":memory:\", buckets: [ { bucket: lamps, history: 5 } ] }\n";
  pipit_server* server = NULL;
  WORKS(pipit_server_open(PIPIT_ABI, str(config), NULL, &server, &err));
  WORKS(pipit_server_start(server, &err));
  THEN("", pipit_connect_then, server, none, NULL, on_client);
  pipit_client* const client = last.handle;
  streams(client);
  buckets(client);
  objects(client);
  services(server, client);
  pipit_client_close(client);
  pipit_server_close(server);
  puts("ok");
  fflush(stdout);
  end(0);
}
