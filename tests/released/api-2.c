/* Uses everything that <pipit/pipit.h> of 2026-12-21 declares beyond api.c: streams, consumers, buckets,
 * accounts, and logins that the program decides. It is kept as it is: each later release has to build it
 * without a warning, and it has to end with the line "ok". */
#define _POSIX_C_SOURCE 200809L
#include <arpa/inet.h>
#include <pipit/pipit.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

_Static_assert(PIPIT_NOT_FOUND == 12 && PIPIT_CONFLICT == 13 && PIPIT_REFUSED == 14,
               "enum pipit_code");
_Static_assert(PIPIT_RETAIN_LIMITS == 0 && PIPIT_RETAIN_INTEREST == 1 &&
                   PIPIT_RETAIN_WORKQUEUE == 2,
               "enum pipit_retention");
_Static_assert(PIPIT_STORAGE_FILE == 0 && PIPIT_STORAGE_MEMORY == 1, "enum pipit_storage");
_Static_assert(PIPIT_DELIVER_ALL == 0 && PIPIT_DELIVER_LAST == 1 && PIPIT_DELIVER_NEW == 2 &&
                   PIPIT_DELIVER_FROM_SEQUENCE == 3 && PIPIT_DELIVER_FROM_TIME == 4 &&
                   PIPIT_DELIVER_LAST_PER_SUBJECT == 5,
               "enum pipit_deliver");
_Static_assert(PIPIT_ACK_EACH == 0 && PIPIT_ACK_NONE == 1 && PIPIT_ACK_ALL_BEFORE == 2,
               "enum pipit_ack_policy");
_Static_assert(PIPIT_ACK == 0 && PIPIT_NAK == 1 && PIPIT_IN_PROGRESS == 2 && PIPIT_TERM == 3,
               "enum pipit_verdict");
_Static_assert(PIPIT_PUT == 0 && PIPIT_ERASE == 1 && PIPIT_PURGE == 2, "enum pipit_operation");
_Static_assert(sizeof(enum pipit_retention) + sizeof(enum pipit_storage) +
                       sizeof(enum pipit_deliver) + sizeof(enum pipit_ack_policy) +
                       sizeof(enum pipit_verdict) + sizeof(enum pipit_operation) ==
                   6 * sizeof(int),
               "enums are as wide as the int that a structure has for them");

enum { kLong = 10000 };
static atomic_int failures;
static pipit_error err;

static int check(int good, const char* what, int line) {
  if (!good) {
    ++failures;
    fprintf(stderr, "api-2.c:%d: %s: %s (%d, errno %d)\n", line, what, err.text, err.code,
            (int)err.sys_errno);
  }
  return good;
}
#define CHECK(...) check((__VA_ARGS__) != 0, #__VA_ARGS__, __LINE__)
#define WORKS(...) check((__VA_ARGS__) == 0, #__VA_ARGS__, __LINE__)

static const pipit_str none = {NULL, 0};
static pipit_str str(const char* text) { return (pipit_str){text, strlen(text)}; }
static int is(pipit_str text, const char* expected) {
  return text.len == strlen(expected) &&
         (text.len == 0 || memcmp(text.data, expected, text.len) == 0);
}

/* -- Callbacks: each writes what it was told -- */

struct seen {
  atomic_int calls, released, ended;
  pipit_client* client;
  pipit_answer* answer;
  pipit_kv* kv;
  char text[200];
};
static void note(struct seen* seen, pipit_str words) {
  const size_t used = strlen(seen->text);
  snprintf(seen->text + used, sizeof seen->text - used, "%.*s ", (int)words.len,
           words.len > 0 ? words.data : "");
  atomic_fetch_add(&seen->calls, 1);
}
static int wait_for(atomic_int* what, int count) {
  const struct timespec pause = {0, 1000000};
  for (int i = 0; i < kLong && atomic_load(what) < count; ++i) nanosleep(&pause, NULL);
  return atomic_load(what) == count;
}

static void let_go(void* ctx) { atomic_fetch_add(&((struct seen*)ctx)->released, 1); }
static void on_code(void* ctx, int code) { note(ctx, str(code == 0 ? "made" : "failed")); }
static void on_ack(void* ctx, int code, const pipit_pub_ack* ack) {
  note(ctx, str(code == 0 && ack->seq == 3 && !ack->duplicate ? "stored" : "failed"));
}
static void on_stream(void* ctx, const pipit_stream_info* stream) { note(ctx, stream->name); }
static void on_consumer(void* ctx, const pipit_consumer_info* consumer) {
  note(ctx, str(consumer->name));
}
static void on_msg(void* ctx, const pipit_msg* msg) {
  struct seen* seen = ctx;
  note(seen, msg->payload);
  check(pipit_ack(seen->client, msg, PIPIT_ACK, 0, NULL) == 0, "pipit_ack", __LINE__);
}
static void on_end(void* ctx, const pipit_error* why) {
  if (why->code == PIPIT_NOT_FOUND) atomic_fetch_add(&((struct seen*)ctx)->ended, 1);
}
static void on_kv(void* ctx, int code, pipit_kv* kv) {
  ((struct seen*)ctx)->kv = kv;
  on_code(ctx, code);
}
static void on_entry(void* ctx, const pipit_entry* entry) {
  note(ctx, entry == NULL                                           ? str("|")
            : entry->operation == PIPIT_PUT && entry->value.len > 0 ? entry->value
                                                                    : entry->key);
}
static void on_value(void* ctx, int code, const pipit_entry* entry) {
  note(ctx, code == 0 ? entry->value : none);
}
static void on_revision(void* ctx, int code, uint64_t revision) {
  note(ctx, str(code == 0 && revision == 4 ? "4" : "?"));
}
static void on_login(void* ctx, const pipit_login* login, pipit_answer* answer) {
  struct seen* seen = ctx;
  check(login->cid != 0 && is(login->host, "127.0.0.1") && login->port != 0 &&
            is(login->name, "wire") && is(login->user, "ann") && is(login->password, "pw") &&
            is(login->token, "t") && login->jwt.len == 0 && login->certificate.len == 0,
        "what a client gave", __LINE__);
  check(pipit_login_header(login, str("X-Room")).len == 0 &&
            pipit_login_cookie(login, str("a")).len == 0,
        "a client on TCP has no headers", __LINE__);
  seen->answer = answer;
  note(seen, login->transport);
}

#define IS(function, type) _Generic(&function, type: 1, default: 0)
_Static_assert(IS(on_code, pipit_on_code) && IS(on_ack, pipit_on_ack) &&
                   IS(on_stream, pipit_on_stream) && IS(on_consumer, pipit_on_consumer) &&
                   IS(on_end, pipit_on_end) && IS(on_kv, pipit_on_kv) &&
                   IS(on_entry, pipit_on_entry) && IS(on_value, pipit_on_value) &&
                   IS(on_revision, pipit_on_revision) && IS(on_login, pipit_on_login),
               "types of callbacks");

/* -- Streams -- */

static void streams(pipit_client* client) {
  const pipit_str subjects[] = {str("orders.*")};
  pipit_stream_config config = {.name = str("ORDERS"),
                                .subjects = subjects,
                                .subject_count = 1,
                                .description = str("what was ordered"),
                                .retention = PIPIT_RETAIN_LIMITS,
                                .storage = PIPIT_STORAGE_FILE,
                                .max_msgs = 1000,
                                .max_bytes = 1 << 20,
                                .max_msgs_per_subject = 100,
                                .max_msg_size = 1000,
                                .max_consumers = 10,
                                .max_age_ns = 3600000000000,
                                .duplicate_window_ns = 60000000000,
                                .discard_new = 1,
                                .compress = 1,
                                .allow_direct = 1,
                                .allow_msg_ttl = 1,
                                .more = str("\"metadata\":{\"owner\":\"api-2\"}")};
  pipit_stream_info info;
  struct seen seen = {0};
  WORKS(pipit_stream_create(client, &config, kLong, &info, &err));
  CHECK(info.created_ns > 0 && info.messages == 0 && info.consumers == 0 && info.name.len == 0);
  config.max_msgs = 2000;
  WORKS(pipit_stream_update(client, &config, kLong, NULL, &err));
  config = (pipit_stream_config){
      .name = str("JOBS"), .retention = PIPIT_RETAIN_WORKQUEUE, .storage = PIPIT_STORAGE_MEMORY};
  WORKS(pipit_stream_create_then(client, &config, kLong, on_code, &seen, let_go, &err));
  CHECK(wait_for(&seen.released, 1));
  WORKS(pipit_stream_list(client, str("orders.a"), kLong, on_stream, &seen, &err));
  CHECK(strcmp(seen.text, "made ORDERS ") == 0);
  WORKS(pipit_stream_delete(client, str("JOBS"), kLong, &err));
  CHECK(pipit_stream_get(client, str("JOBS"), kLong, &info, &err) == PIPIT_NOT_FOUND &&
        err.sys_errno == 10059);

  pipit_publish_options options = {.id = str("1"),
                                   .has_last_seq = 1,
                                   .has_last_subject_seq = 1,
                                   .last_seq = 0,
                                   .last_subject_seq = 0,
                                   .ttl_s = 3600};
  pipit_msg msg = {.subject = str("orders.a"), .payload = str("one")};
  pipit_pub_ack ack;
  WORKS(pipit_stream_publish(client, &msg, &options, kLong, &ack, &err));
  CHECK(ack.seq == 1 && !ack.duplicate);
  options.id = str("2");
  CHECK(pipit_stream_publish(client, &msg, &options, kLong, &ack, &err) == PIPIT_CONFLICT);
  msg.subject = str("orders.b"), msg.payload = str("two");
  WORKS(pipit_stream_publish(client, &msg, NULL, kLong, NULL, &err));
  msg.payload = str("three"), seen = (struct seen){0};
  WORKS(pipit_stream_publish_then(client, &msg, NULL, kLong, on_ack, &seen, let_go, &err));
  CHECK(wait_for(&seen.released, 1) && strcmp(seen.text, "stored ") == 0);

  pipit_kept* kept = NULL;
  uint64_t seq = 0;
  int64_t stored_ns = 0;
  if (WORKS(pipit_stream_message(client, str("ORDERS"), 0, str("orders.b"), kLong, &kept, &seq,
                                 &stored_ns, &err)))
    CHECK(is(pipit_kept_msg(kept)->payload, "three") && seq == 3 && stored_ns > info.created_ns);
  pipit_kept_free(kept);
  WORKS(pipit_stream_get(client, str("ORDERS"), kLong, &info, &err));
  CHECK(info.messages == 3 && info.bytes > 0 && info.first_seq == 1 && info.last_seq == 3 &&
        info.subjects == 2);
}

static void consumers(pipit_client* client) {
  const pipit_str filters[] = {str("orders.a"), str("orders.b")}, stream = str("ORDERS"),
                  name = str("worker");
  pipit_consumer_config config = {.name = name,
                                  .filter_subjects = filters,
                                  .filter_count = 2,
                                  .deliver = PIPIT_DELIVER_ALL,
                                  .ack_policy = PIPIT_ACK_EACH,
                                  .start_seq = 0,
                                  .start_time_ns = 0,
                                  .ack_wait_ns = 30000000000,
                                  .max_deliver = 5,
                                  .max_ack_pending = 10,
                                  .inactive_threshold_ns = 3600000000000,
                                  .headers_only = 0,
                                  .more = str("\"metadata\":{\"owner\":\"api-2\"}")};
  pipit_consumer_info info;
  struct seen seen = {.client = client};
  WORKS(pipit_consumer_create(client, stream, &config, kLong, &info, &err));
  CHECK(strcmp(info.name, "worker") == 0 && info.pending == 3 && info.delivered_seq == 0);
  config = (pipit_consumer_config){
      .name = str("late"), .deliver = PIPIT_DELIVER_FROM_SEQUENCE, .start_seq = 3};
  WORKS(pipit_consumer_create_then(client, stream, &config, kLong, on_code, &seen, let_go, &err));
  CHECK(wait_for(&seen.released, 1));
  WORKS(pipit_consumer_delete(client, stream, str("late"), kLong, &err));
  WORKS(pipit_consumer_list(client, stream, kLong, on_consumer, &seen, &err));
  CHECK(strcmp(seen.text, "made worker ") == 0);

  pipit_kept* got[3] = {0};
  for (size_t have = 0, count = 0; have < 3; have += count)
    if (!WORKS(pipit_consumer_fetch(client, stream, name, 3 - have, kLong, got + have, &count,
                                    &err)) ||
        !CHECK(count > 0))
      return;
  pipit_delivery place;
  WORKS(pipit_delivery_of(pipit_kept_msg(got[1]), &place, &err));
  CHECK(is(place.stream, "ORDERS") && is(place.consumer, "worker") && place.stream_seq == 2 &&
        place.consumer_seq == 2);
  CHECK(place.attempt == 1 && place.pending == 1 && place.stored_ns > 0);
  WORKS(pipit_ack_wait(client, pipit_kept_msg(got[0]), kLong, &err));
  WORKS(pipit_ack(client, pipit_kept_msg(got[1]), PIPIT_IN_PROGRESS, 0, &err));
  WORKS(pipit_consumer_get(client, stream, name, kLong, &info, &err));
  CHECK(info.delivered_seq == 3 && info.acked_seq == 1 && info.ack_pending == 2 &&
        info.redelivered == 0);
  WORKS(pipit_ack(client, pipit_kept_msg(got[1]), PIPIT_NAK, 0, &err));
  WORKS(pipit_ack(client, pipit_kept_msg(got[2]), PIPIT_TERM, 0, &err));
  for (int i = 0; i < 3; ++i) pipit_kept_free(got[i]);

  pipit_sub* sub = NULL;
  seen = (struct seen){.client = client};
  WORKS(pipit_consumer_consume(client, stream, name, on_msg, on_end, &seen, let_go, &sub, &err));
  CHECK(wait_for(&seen.calls, 1) && strcmp(seen.text, "two ") == 0);
  WORKS(pipit_consumer_delete(client, stream, name, kLong, &err));
  CHECK(wait_for(&seen.ended, 1));
  pipit_sub_close(sub);
  CHECK(wait_for(&seen.released, 1));
  uint64_t purged = 0;
  WORKS(pipit_stream_purge(client, stream, str("orders.b"), 1, kLong, &purged, &err));
  CHECK(purged == 1);
}

/* -- Buckets -- */

static void buckets(pipit_client* client) {
  const pipit_bucket_config config = {.bucket = str("lamps"),
                                      .description = str("on or off"),
                                      .history = 5,
                                      .ttl_ns = 3600000000000,
                                      .marker_ttl_ns = 60000000000,
                                      .max_bytes = 1 << 20,
                                      .max_value_size = 100,
                                      .storage = PIPIT_STORAGE_FILE,
                                      .compress = 0};
  const pipit_str hall = str("hall"), yard = str("yard");
  struct seen made = {0}, seen = {0}, told = {0};
  pipit_kv *kv = NULL, *other = NULL;
  pipit_sub* watch = NULL;
  uint64_t revision = 0;
  WORKS(pipit_kv_create_then(client, &config, kLong, on_kv, &made, let_go, &err));
  CHECK(wait_for(&made.released, 1) && made.kv != NULL);
  WORKS(pipit_kv_create(client, &config, kLong, &kv, &err));
  if (!WORKS(pipit_kv_open(client, config.bucket, kLong, &other, &err))) return;
  const pipit_watch_options options = {.pattern = none,
                                       .history = 1,
                                       .updates_only = 0,
                                       .ignore_deletes = 0,
                                       .without_values = 0,
                                       .from_revision = 0};
  WORKS(pipit_kv_watch(kv, &options, on_entry, on_end, &seen, let_go, &watch, &err));
  CHECK(wait_for(&seen.calls, 1));

  WORKS(pipit_kv_put(kv, hall, str("on"), &revision, &err));
  CHECK(pipit_kv_create_key(kv, hall, str("x"), 0, NULL, &err) == PIPIT_CONFLICT);
  WORKS(pipit_kv_update(other, hall, str("off"), revision, &revision, &err));
  WORKS(pipit_kv_create_key(kv, yard, str("dim"), 3600, &revision, &err));
  CHECK(revision == 3);
  WORKS(pipit_kv_put_then(kv, hall, str("red"), on_revision, &told, let_go, &err));
  CHECK(wait_for(&told.released, 1));
  WORKS(pipit_kv_get_then(kv, hall, on_value, &told, let_go, &err));
  CHECK(wait_for(&told.released, 2));
  WORKS(pipit_kv_keys(kv, yard, on_entry, &told, &err));
  WORKS(pipit_kv_history(kv, hall, on_entry, &told, &err));
  CHECK(strcmp(told.text, "4 red yard on off red ") == 0);
  WORKS(pipit_kv_delete(kv, yard, 0, &revision, &err));
  const pipit_entry* entry = NULL;
  CHECK(pipit_kv_get(kv, yard, 0, &entry, &err) == PIPIT_NOT_FOUND);
  if (WORKS(pipit_kv_get(kv, yard, revision, &entry, &err)))
    CHECK(is(entry->key, "yard") && entry->operation == PIPIT_ERASE && entry->revision == 5 &&
          entry->time_ns > 0 && entry->pending == 0);
  pipit_entry_free(entry);
  WORKS(pipit_kv_delete(kv, hall, 1, NULL, &err));
  CHECK(wait_for(&seen.calls, 7) && strcmp(seen.text, "| on off dim red yard hall ") == 0);
  WORKS(pipit_kv_delete_bucket(client, config.bucket, kLong, &err));
  CHECK(wait_for(&seen.ended, 1));
  pipit_sub_close(watch);
  CHECK(wait_for(&seen.released, 1));
  pipit_kv_close(kv), pipit_kv_close(other), pipit_kv_close(made.kv);
}

/* -- Logins -- */

/* Connects to the port and says who comes: the socket. */
static int call(uint16_t port) {
  static const char words[] =
      "CONNECT "
      "{\"verbose\":false,\"name\":\"wire\",\"user\":\"ann\",\"pass\":\"pw\",\"auth_token\":\"t\"}"
      "\r\n"
      "SUB news.a 1\r\nSUB other 2\r\nPING\r\n";
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  CHECK(connect(fd, (struct sockaddr*)&address, sizeof address) == 0);
  CHECK(write(fd, words, sizeof words - 1) == (ssize_t)(sizeof words - 1));
  return fd;
}
/* Whether `last` was the end of what the socket heard, with `part` in it. */
static int hears(int fd, const char* part, const char* last) {
  char heard[4096] = "";
  for (size_t size = 0; strstr(heard, last) == NULL && size < sizeof heard - 1;) {
    struct pollfd watched = {.fd = fd, .events = POLLIN};
    const ssize_t got =
        poll(&watched, 1, kLong) == 1 ? read(fd, heard + size, sizeof heard - 1 - size) : 0;
    if (got <= 0) break;
    heard[size += (size_t)got] = 0;
  }
  close(fd);
  return strstr(heard, part) != NULL && strstr(heard, last) != NULL;
}

static void logins(pipit_server* server, struct seen* seen) {
  const pipit_str may[] = {str("news.>")}, not[] = {str("news.secret")};
  const pipit_user ann = {.name = str("Ann"),
                          .account = str("SHOP"),
                          .publish_allow = {may, 1},
                          .publish_deny = {not, 1},
                          .subscribe_allow = {.patterns = may, .count = 1},
                          .subscribe_deny = {not, 1},
                          .max_responses = 0,
                          .expires_ns = (int64_t)(time(NULL) + 3600) * 1000000000};
  int fd = call(pipit_server_client_port(server));
  if (!CHECK(wait_for(&seen->calls, 1))) return;
  CHECK(pipit_login_over(seen->answer) == 0);
  WORKS(pipit_login_accept(seen->answer, &ann, &err));
  CHECK(hears(fd, "Permissions Violation for Subscription to \"other\"", "PONG"));
  CHECK(pipit_login_over(seen->answer) == 1 &&
        pipit_login_accept(seen->answer, NULL, &err) == PIPIT_CLOSED);
  pipit_answer_free(seen->answer);
  fd = call(pipit_server_client_port(server));
  if (!CHECK(wait_for(&seen->calls, 2))) return;
  WORKS(pipit_login_refuse(seen->answer, str("not today"), &err));
  CHECK(hears(fd, "-ERR", "Authorization Violation"));
  pipit_answer_free(seen->answer);
  CHECK(strcmp(seen->text, "tcp tcp ") == 0);
}

int main(void) {
  const char* const parent = getenv("TMPDIR");
  char folder[400], config[1000], remove[500];
  snprintf(folder, sizeof folder, "%s/pipit-api-2-XXXXXX", parent != NULL ? parent : "/tmp");
  if (mkdtemp(folder) == NULL) return 2;
  snprintf(config, sizeof config,
           "listen: \"127.0.0.1:-1\", accounts { SHOP { jetstream: enabled } }\njetstream { "
           "store_dir: \"%s\" }\n",
           folder);
  static struct seen seen;
  const pipit_str headers[] = {str("Cookie"), str("X-Room")};
  const pipit_login_hook hook = {
      .on_login = on_login, .ctx = &seen, .release = let_go, .headers = headers, .header_count = 2};
  const pipit_subjects all = {.patterns = NULL, .count = 0};
  pipit_server* server = NULL;
  pipit_client* client = NULL;
  if (WORKS(pipit_server_open_with_login(PIPIT_ABI, str(config), NULL, &hook, &server, &err)) &&
      WORKS(pipit_server_start(server, &err)) && CHECK(all.count == 0) &&
      WORKS(pipit_connect_in(server, str("SHOP"), NULL, &client, &err))) {
    streams(client);
    consumers(client);
    buckets(client);
    logins(server, &seen);
  }
  pipit_client_close(client);
  pipit_server_close(server);
  CHECK(wait_for(&seen.released, 1));
  snprintf(remove, sizeof remove, "rm -r '%s'", folder);
  CHECK(system(remove) == 0);
  if (failures == 0) puts("ok");
  return failures == 0 ? 0 : 1;
}
