/* Proves the C calls that take pipit_options or JSON, and that `release` callbacks and other threads may close handles. */
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>

#include "tests/embed/check.h"

enum { kPatienceMs = 40000 };

#define AWAIT(condition)                                                                   \
  do {                                                                                     \
    for (int waited = 0; waited < kPatienceMs && !(condition); ++waited) poll(NULL, 0, 1); \
    CHECK(condition);                                                                      \
  } while (0)
#define REJECTED(call, part) \
  CHECK((call) == PIPIT_INVALID_ARGUMENT && strstr(err.text, part) != NULL)

static pipit_server* server;
static char url[32];
static _Thread_local pipit_error err;

static pipit_options* with(pipit_options* options, const char* name, const char* value) {
  if (options == NULL) options = pipit_options_new();
  OK(pipit_options_set(options, text(name), text(value), &err));
  return options;
}

static int contains(pipit_str all, const char* part) {
  for (size_t at = 0; at + strlen(part) <= all.len; ++at)
    if (memcmp(all.data + at, part, strlen(part)) == 0) return 1;
  return 0;
}

static int give_token(void* ctx, pipit_options* login) {
  (void)ctx;
  return pipit_options_set(login, text("token"), text("secret"), NULL);
}

/* Frees `options`, which may be null. */
static pipit_client* open_client(int over_socket, pipit_options* options) {
  if (over_socket) {
    options = with(with(options, "url", url), "timeout_ms", "40000");
    OK(pipit_options_on_credentials(options, give_token, NULL, NULL, &err));
  }
  pipit_client* client = NULL;
  OK(pipit_client_open(over_socket ? NULL : server, options, &client, &err));
  pipit_options_free(options);
  return client;
}

typedef struct {
  pipit_client* client;
  pipit_sub* sub;
  atomic_int messages, done, code;
} Seen;

static void count_message(void* seen, const pipit_msg* msg) {
  (void)msg;
  ++((Seen*)seen)->messages;
}
static void note_code(Seen* seen, int code) {
  seen->code = code;
  ++seen->done;
}
static void note_error(void* seen, const pipit_error* error) { note_code(seen, error->code); }
static void note_status(void* seen, const pipit_status* status) { note_code(seen, status->state); }
static void note_reply(void* seen, int code, const pipit_msg* msg) {
  CHECK((code == 0) == (msg != NULL));
  note_code(seen, code);
}
static void note_revision(void* seen, int code, uint64_t revision) {
  CHECK((code == 0) == (revision != 0));
  note_code(seen, code);
}
static void note_sub(void* seen, int code, pipit_sub* sub) {
  ((Seen*)seen)->sub = sub;
  note_code(seen, code);
}
static void note_client(void* seen, int code, pipit_client* client) {
  ((Seen*)seen)->client = client;
  note_code(seen, code);
}

static void invalid_options_are_named(void) {
  const char* const wrong[][2] = {
      {"nmae", "x"},        {"echo", "maybe"},        {"max_pending", "-1"},
      {"timeout_ms", "1s"}, {"slow_consumer", "a b"}, {"tls.key_file", "k"},
      {"on_error", "x"}};
  pipit_client* client = NULL;
  for (size_t n = 0; n < sizeof wrong / sizeof wrong[0]; ++n) {
    pipit_options* options = with(NULL, wrong[n][0], wrong[n][1]);
    REJECTED(pipit_client_open(server, options, &client, &err), wrong[n][0]);
    REJECTED(pipit_client_open(NULL, with(options, "url", url), &client, &err), wrong[n][0]);
    pipit_options_free(options);
  }
  REJECTED(pipit_client_open(NULL, NULL, &client, &err), "url");
  REJECTED(pipit_options_set(NULL, text("name"), text(""), &err), "null");
}

static void a_disconnect_is_reported(int over_socket) {
  Seen opened = {0}, reported = {0};
  pipit_options* options = with(NULL, "token", "secret");
  if (over_socket) {
    with(with(with(options, "url", url), "max_reconnects", "0"), "timeout_ms", "40000");
    OK(pipit_options_on_status(options, note_status, &reported, NULL, &err));
  } else {
    with(options, "slow_consumer", "price.* keep_newest");
    OK(pipit_options_on_error(options, note_error, &reported, NULL, &err));
  }
  OK(pipit_client_open_then(over_socket ? NULL : server, options, note_client, &opened, NULL,
                            &err));
  pipit_options_free(options);
  AWAIT(opened.done == 1);
  OK(pipit_flush(opened.client, PIPIT_FOREVER, &err));
  OK(pipit_server_disconnect(server, pipit_client_id(opened.client), &err));
  AWAIT(reported.code == (over_socket ? (int)PIPIT_STATE_CLOSED : (int)PIPIT_CLOSED));
  pipit_client_close(opened.client);
}

static void expect_response(pipit_client* client, const char* api, const char* json,
                            const char* part) {
  pipit_kept* kept = NULL;
  OK(pipit_jetstream_request(client, text(api), text(json), kPatienceMs, &kept, &err));
  CHECK(kept != NULL && contains(pipit_kept_msg(kept)->payload, part));
  pipit_kept_free(kept);
}

static void terminate_job(void* client, const pipit_msg* job) {
  expect_response(client, "INFO", "", "streams"); /* a job may block */
  OK(pipit_term(client, job, text("no such address"), &err));
}

static void streams_work(int over_socket) {
  pipit_client* client =
      open_client(over_socket, with(NULL, "jetstream.api_prefix", "$JS.home.API"));
  pipit_kept* kept = NULL;
  CHECK(pipit_jetstream_request(client, text("STREAM.INFO.S"), text(""), kPatienceMs, &kept,
                                &err) == PIPIT_NOT_FOUND);
  CHECK(err.sys_errno == 10059);
  REJECTED(pipit_jetstream_request(client, text("$JS.API.INFO"), text(""), 0, &kept, &err),
           "prefix");
  expect_response(client, "STREAM.CREATE.S", "{\"name\":\"S\"}", "created");
  expect_response(
      client, "CONSUMER.CREATE.S.C",
      "{\"stream_name\":\"S\",\"config\":{\"durable_name\":\"C\",\"ack_policy\":\"explicit\"}}",
      "created");
  const pipit_msg msg = {.subject = text("S")};
  for (int n = 0; n < 3; ++n) OK(pipit_stream_publish(client, &msg, NULL, kPatienceMs, NULL, &err));

  pipit_sync_sub* advisories = NULL;
  pipit_sub* worker = NULL;
  OK(pipit_subscribe_sync(client, text("$JS.EVENT.ADVISORY.CONSUMER.MSG_TERMINATED.>"), text(""),
                          NULL, &advisories, &err));
  pipit_options* options = with(NULL, "concurrency", "2");
  REJECTED(pipit_stream_read_ordered(client, text("S"), options, 0, count_message, NULL, NULL,
                                     &worker, &err),
           "concurrency");
  OK(pipit_consumer_work(client, text("S"), text("C"), options, terminate_job, client, NULL,
                         &worker, &err));
  pipit_options_free(options);
  OK(pipit_sync_sub_next(advisories, kPatienceMs, &kept, &err));
  CHECK(kept != NULL && contains(pipit_kept_msg(kept)->payload, "no such address"));
  pipit_kept_free(kept);
  pipit_sub_close(worker);
  pipit_sync_sub_close(advisories);

  Seen last = {0}, all = {0}, deleted = {0};
  options = with(NULL, "deliver_policy", "last");
  OK(pipit_options_on_end(options, note_error, &last, NULL, &err));
  OK(pipit_stream_read_ordered(client, text("S"), options, kPatienceMs, count_message, &last, NULL,
                               &last.sub, &err));
  pipit_options_free(options);
  OK(pipit_stream_read_ordered_then(client, text("S"), NULL, kPatienceMs, count_message, note_sub,
                                    &all, NULL, &err));
  AWAIT(last.messages == 1 && all.messages == 3);
  OK(pipit_jetstream_request_then(client, text("STREAM.DELETE.S"), text(""), kPatienceMs,
                                  note_reply, &deleted, NULL, &err));
  AWAIT(deleted.done == 1 && last.code == PIPIT_NOT_FOUND);
  pipit_sub_close(last.sub);
  pipit_sub_close(all.sub);
  pipit_client_close(client);

  client = open_client(over_socket, with(NULL, "jetstream.api_prefix", "elsewhere"));
  CHECK(pipit_jetstream_request(client, text("INFO"), text(""), kPatienceMs, &kept, &err) ==
        PIPIT_NO_RESPONDERS);
  pipit_client_close(client);
}

static void deletion_checks_the_revision(void) {
  pipit_client* client = open_client(0, NULL);
  const pipit_bucket_config config = {.bucket = text("B")};
  pipit_kv* kv = NULL;
  uint64_t revision = 0;
  Seen seen = {0};
  OK(pipit_kv_create(client, &config, kPatienceMs, &kv, &err));
  OK(pipit_kv_put(kv, text("k"), text("v"), &revision, &err));
  CHECK(pipit_kv_delete_revision(kv, text("k"), 0, revision + 1, NULL, &err) == PIPIT_CONFLICT);
  OK(pipit_kv_delete_revision(kv, text("k"), 0, revision, NULL, &err));
  OK(pipit_kv_delete_revision_then(kv, text("k"), 1, revision, note_revision, &seen, NULL, &err));
  AWAIT(seen.code == PIPIT_CONFLICT);
  pipit_kv_close(kv);
  pipit_client_close(client);
}

static void close_handles(void* ctx) {
  Seen* seen = ctx;
  pipit_sub_close(seen->sub);
  pipit_client_close(seen->client);
  seen->done = -1;
}

/* The context owns a subscription and the client, as a closure in Rust does. */
static void release_closes_handles(int over_socket) {
  enum { kSubscription, kWorker, kReader, kCompletion, kFailedCall, kClientCloses, kWays };
  for (int way = 0; way < kWays; ++way) {
    pipit_client* client = open_client(over_socket, NULL);
    Seen owned = {.client = way == kClientCloses ? NULL : client};
    pipit_sub* sub = NULL;
    OK(pipit_subscribe(client, text("a"), text(""), count_message, &owned, NULL, &owned.sub, &err));
    for (int n = 0; n < 100; ++n) OK(pipit_publish(client, text("a"), text(""), text(""), &err));
    if (way == kWorker)
      OK(pipit_consumer_work(client, text("KV_B"), text("C"), NULL, count_message, &owned,
                             close_handles, &sub, &err));
    else if (way == kReader)
      OK(pipit_stream_read_ordered(client, text("KV_B"), NULL, kPatienceMs, count_message, &owned,
                                   close_handles, &sub, &err));
    else if (way == kCompletion)
      OK(pipit_jetstream_request_then(client, text("INFO"), text(""), kPatienceMs, note_reply,
                                      &owned, close_handles, &err));
    else
      CHECK((pipit_subscribe(client, text(way == kFailedCall ? "" : "a"), text(""), count_message,
                             &owned, close_handles, &sub, &err) != 0) == (way == kFailedCall));
    if (way == kClientCloses) pipit_client_close(client);
    pipit_sub_close(sub);
    AWAIT(owned.done == -1);
  }
}

static void headers_and_names(void) {
  const pipit_str block = text("NATS/1.0 503 a: b\r\nA: 1\r\nbroken\r\nA:\r\n\r\n");
  size_t cursor = 0;
  pipit_pair pair;
  CHECK(pipit_header_next(block, &cursor, &pair) && same(pair.key, "A") && same(pair.value, "1"));
  CHECK(pipit_header_next(block, &cursor, &pair) && same(pair.key, "A") && same(pair.value, ""));
  CHECK(!pipit_header_next(block, &cursor, &pair) && !pipit_header_next(text(""), &cursor, &pair));
  CHECK(pipit_version_number() == PIPIT_VERSION_NUMBER);
  CHECK(strcmp(pipit_strerror(PIPIT_TIMEOUT), "PIPIT_TIMEOUT") == 0);
  CHECK(strcmp(pipit_strerror(-1), pipit_strerror(1000)) == 0);
}

static void* close_server(void* unused) {
  pipit_server_close(server);
  return unused;
}

int main(void) {
  OK(pipit_server_open(PIPIT_ABI,
                       text("listen: \"127.0.0.1:-1\", authorization {token: secret, timeout: 40}\n"
                            "listeners: [{protocol: nats, listen: \"127.0.0.1:-1\"}]\n"
                            "jetstream {store_dir: \":memory:\", domain: home}"),
                       NULL, &server, &err));
  OK(pipit_server_start(server, &err));
  if (failed_checks != 0) return 1;
  uint16_t port = 0;
  REJECTED(pipit_server_port(server, text("listeners.x"), &port, &err), "listeners.x");
  CHECK(pipit_server_port(server, text("mqtt"), &port, &err) == 0 && port == 0);
  CHECK(pipit_server_port(server, text("client"), &port, &err) == 0 &&
        port == pipit_server_client_port(server));
  OK(pipit_server_port(server, text("listeners.0"), &port, &err));
  if (port == 0) return 1;
  (void)snprintf(url, sizeof url, "127.0.0.1:%d", port);

  headers_and_names();
  invalid_options_are_named();
  deletion_checks_the_revision();
  for (int over_socket = 0; over_socket < 2; ++over_socket) {
    a_disconnect_is_reported(over_socket);
    streams_work(over_socket);
    for (int round = 0; round < 5; ++round) release_closes_handles(over_socket);
  }

  pipit_client* client = open_client(0, NULL);
  pthread_t collector;
  CHECK(pthread_create(&collector, NULL, close_server, NULL) == 0);
  AWAIT(pipit_publish(client, text("a"), text(""), text(""), &err) == PIPIT_CLOSED);
  pthread_join(collector, NULL);
  pipit_client_close(client);
  return failed_checks == 0 ? 0 : 1;
}
