// Uses what <pipit/pipit.h> of 0.5.0 declares beyond api.c to api-8.c: options with each of their
// names, workers, ordered readers, JSON requests, conditional deletion, header iteration and ports
// by name.
// Do not change it: each later release must build it without a warning, and it must print "ok".
#define _POSIX_C_SOURCE 200809L
#include <pipit/pipit.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

_Static_assert(PIPIT_VERSION_NUMBER >= 500 && PIPIT_ABI == 1 && PIPIT_FOREVER == INT64_MAX,
               "the macros");

static _Thread_local pipit_error err;

static void check(int good, const char* what, int line) {
  if (good) return;
  fprintf(stderr, "api-9.c:%d: failed: %s: %s (%d)\n", line, what, err.text, err.code);
  _Exit(1);
}
#define CHECK(...) check((__VA_ARGS__) != 0, #__VA_ARGS__, __LINE__)
#define SOON(...)                                                                   \
  for (int i = 0; !(__VA_ARGS__); nanosleep(&(struct timespec){0, 10000000}, NULL)) \
  check(++i < 2000, #__VA_ARGS__, __LINE__)

static pipit_str str(const char* text) { return (pipit_str){text, strlen(text)}; }
static int is(pipit_str text, const char* other) {
  return text.len == strlen(other) && memcmp(text.data, other, text.len) == 0;
}
static int has(pipit_str text, const char* part) {
  for (size_t at = 0; at + strlen(part) <= text.len; ++at)
    if (memcmp(text.data + at, part, strlen(part)) == 0) return 1;
  return 0;
}

static pipit_options* options_of(const char* const* pairs) {
  pipit_options* options = pipit_options_new();
  for (; *pairs; pairs += 2)
    CHECK(pipit_options_set(options, str(pairs[0]), str(pairs[1]), &err) == 0);
  return options;
}
#define OPTIONS(...) options_of((const char* const[]){__VA_ARGS__, NULL})

static atomic_int releases, errors, ends, logins, reconnects, jobs, rows, answers;
static pipit_sub* _Atomic late_reader;

static void release(void* ctx) { releases += ctx != NULL; }
static void close_client(void* client) { pipit_client_close(client), ++releases; }
static void count_error(void* ctx, const pipit_error* error) {
  *(atomic_int*)ctx += error->code != 0;
}
static void on_status(void* ctx, const pipit_status* status) {
  *(atomic_int*)ctx = (int)status->reconnects;
}
static void on_client(void* ctx, int code, pipit_client* client) {
  *(pipit_client * _Atomic*)ctx = code == 0 ? client : NULL;
}
static void on_row(void* ctx, const pipit_msg* row) {
  *(atomic_int*)ctx = *(atomic_int*)ctx * 10 + row->subject.data[5] - '0';
}
static void on_reader(void* ctx, int code, pipit_sub* sub) {
  late_reader = code == 0 && *(atomic_int*)ctx == 0 ? sub : NULL;
}
static void on_json(void* ctx, int code, const pipit_msg* msg) {
  *(atomic_int*)ctx = code == 0 && has(msg->payload, "JOBS");
}
static void on_revision(void* ctx, int code, uint64_t revision) {
  *(atomic_int*)ctx = code == 0 ? (int)revision : -1;
}
static int give_login(void* ctx, pipit_options* login) {
  const char* const pairs[] = {"user", "ann",  "password", "secret",           "token",
                               "",     "nkey", "",         "credentials_text", ""};
  for (int n = 0; n < 10; n += 2)
    CHECK(pipit_options_set(login, str(pairs[n]), str(pairs[n + 1]), &err) == 0);
  ++*(atomic_int*)ctx;
  return 0;
}
static void on_job(void* client, const pipit_msg* job) {
  CHECK((is(job->subject, "jobs.2") ? pipit_term(client, job, str("no such address"), &err)
                                    : pipit_ack_wait(client, job, 20000, &err)) == 0);
  ++jobs;
}

static void headers(void) {
  const pipit_str block = str("NATS/1.0\r\nA: 1\r\nA: 2\r\n\r\n");
  size_t cursor = 0;
  pipit_pair field;
  CHECK(pipit_header_next(block, &cursor, &field) == 1 && is(field.key, "A") &&
        is(field.value, "1"));
  CHECK(pipit_header_next(block, &cursor, &field) == 1 && is(field.value, "2") &&
        pipit_header_next(block, &cursor, &field) == 0);
}

static void sockets(pipit_server* server) {
  uint16_t port = 0;
  const char* const names[] = {"websocket", "leafnode", "monitor", "mqtt", "listeners.0", "client"};
  CHECK(pipit_server_port(server, str("no such port"), &port, &err) == PIPIT_INVALID_ARGUMENT);
  for (int n = 0; n < 6; ++n)
    CHECK(pipit_server_port(server, str(names[n]), &port, &err) == 0 && (port != 0) == (n >= 3));
  char url[40];
  snprintf(url, sizeof url, "nats://127.0.0.1:%d", port);

  pipit_options* options = OPTIONS(
      "url", url, "nkey", "", "credentials", "", "inbox_prefix", "_MINE", "timeout_ms", "20000",
      "randomize", "false", "ignore_discovered_servers", "true", "retry_on_failed_connect", "false",
      "max_reconnects", "-1", "max_refused_logins", "3", "reconnect_wait_ms", "10",
      "reconnect_jitter_ms", "1", "reconnect_jitter_tls_ms", "1", "reconnect_buffer", "65536",
      "ping_interval_ms", "60000", "max_pings_out", "3", "max_pending", "8000000",
      "max_control_line", "4096", "jetstream.api_prefix", "$JS.hub.API");
  const pipit_on_credentials on_credentials = give_login;
  CHECK(pipit_options_on_credentials(options, on_credentials, &logins, release, &err) == 0);
  CHECK(pipit_options_on_status(options, on_status, &reconnects, release, &err) == 0);
  pipit_client *_Atomic client = NULL, *none = NULL;
  CHECK(pipit_client_open_then(NULL, options, on_client, (void*)&client, NULL, &err) == 0);
  pipit_options_free(options);
  SOON(atomic_load(&client));
  CHECK(logins == 1 && pipit_server_disconnect(server, pipit_client_id(client), &err) == 0);
  SOON(reconnects == 1 && logins == 2);
  CHECK(releases == 0);
  pipit_client_close(client);
  SOON(releases == 2);

  /* All names are known, so the error is about the damaged PEM text, which it must not show. */
  const char* const pem = "-----BEGIN CERTIFICATE-----\nHIDDEN\n";
  options = OPTIONS("url", url, "tls.enabled", "true", "tls.ca_file", pem, "tls.cert_file", pem,
                    "tls.key_file", pem, "tls.handshake_first", "false", "tls.insecure", "false",
                    "tls.timeout_ms", "5000", "tls.min_version", "1.2", "tls.cipher_suites",
                    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "tls.curve_preferences", "CurveP256",
                    "tls.pinned_certs",
                    "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef");
  CHECK(pipit_client_open(NULL, options, &none, &err) != 0 && strstr(err.text, "(PEM text)") &&
        !strstr(err.text, "HIDDEN"));
  pipit_options_free(options);
}

static void streams(pipit_client* client) {
  pipit_kept* kept = NULL;
  CHECK(pipit_jetstream_request(client, str("STREAM.INFO.JOBS"), str(""), 20000, &kept, &err) ==
            PIPIT_NOT_FOUND &&
        err.sys_errno == 10059);
  CHECK(pipit_jetstream_request(client, str("STREAM.CREATE.JOBS"),
                                str("{\"name\":\"JOBS\",\"subjects\":[\"jobs.*\"]}"), PIPIT_FOREVER,
                                &kept, &err) == 0);
  CHECK(has(pipit_kept_msg(kept)->payload, "jobs.*"));
  pipit_kept_free(kept);
  CHECK(pipit_jetstream_request_then(client, str("STREAM.NAMES"), str(""), 20000, on_json, &answers,
                                     NULL, &err) == 0);
  SOON(answers == 1);
  for (char subject[] = "jobs.1"; subject[5] <= '4'; ++subject[5])
    CHECK(pipit_stream_publish(client, &(pipit_msg){.subject = str(subject)}, NULL, 20000, NULL,
                               &err) == 0);

  pipit_sub* sub = NULL;
  pipit_options* options =
      OPTIONS("filter_subjects", "jobs.1", "filter_subjects", "jobs.2", "filter_subjects", "jobs.4",
              "deliver_policy", "by_start_sequence", "start_seq", "4", "start_seq", "2",
              "headers_only", "true");
  CHECK(pipit_stream_read_ordered(client, str("JOBS"), options, 20000, on_row, &rows, NULL, &sub,
                                  &err) == 0);
  SOON(rows == 24);
  pipit_sub_close(sub), pipit_options_free(options);
  const char* const policies[] = {"all", "last", "new", "by_start_time", "last_per_subject"};
  for (int n = 0; n < 5; ++n) {
    rows = 0;
    late_reader = NULL;
    options = OPTIONS("deliver_policy", policies[n], "start_time_ns", n == 3 ? "1000000000" : "0");
    CHECK(pipit_stream_read_ordered_then(client, str("JOBS"), options, 20000, on_row, on_reader,
                                         &rows, NULL, &err) == 0);
    SOON(late_reader && rows == (n == 1 ? 4 : n == 2 ? 0 : 1234));
    pipit_sub_close(late_reader), pipit_options_free(options);
  }

  pipit_sync_sub* advisories = NULL;
  CHECK(pipit_subscribe_sync(client, str("$JS.EVENT.ADVISORY.CONSUMER.MSG_TERMINATED.>"), str(""),
                             NULL, &advisories, &err) == 0);
  CHECK(pipit_consumer_create(client, str("JOBS"), &(pipit_consumer_config){.name = str("all")},
                              20000, NULL, &err) == 0);
  options = OPTIONS("concurrency", "2", "keep_alive", "true");
  CHECK(pipit_options_on_end(options, count_error, &ends, NULL, &err) == 0);
  CHECK(pipit_consumer_work(client, str("JOBS"), str("all"), options, on_job, client, NULL, &sub,
                            &err) == 0);
  SOON(jobs == 4);
  CHECK(pipit_sync_sub_next(advisories, 20000, &kept, &err) == 0 &&
        has(pipit_kept_msg(kept)->payload, "no such address"));
  pipit_kept_free(kept);
  CHECK(pipit_sync_sub_next(advisories, -1, &kept, &err) == PIPIT_TIMEOUT);
  CHECK(pipit_consumer_delete(client, str("JOBS"), str("all"), 20000, &err) == 0);
  SOON(ends == 1);
  pipit_sub_close(sub), pipit_options_free(options), pipit_sync_sub_close(advisories);
  /* Without `on_end`, the client's `on_error` learns that the consumer is missing. */
  CHECK(errors == 0 && pipit_consumer_work(client, str("JOBS"), str("all"), NULL, on_job, client,
                                           NULL, &sub, &err) == 0);
  SOON(errors == 1);
  pipit_sub_close(sub);
}

static void buckets(pipit_client* client) {
  pipit_kv* kv = NULL;
  uint64_t revision = 0;
  CHECK(pipit_kv_create(client, &(pipit_bucket_config){.bucket = str("lamps")}, 20000, &kv, &err) ==
        0);
  CHECK(pipit_kv_put(kv, str("hall"), str("on"), NULL, &err) == 0);
  CHECK(pipit_kv_delete_revision(kv, str("hall"), 0, 7, NULL, &err) == PIPIT_CONFLICT);
  CHECK(pipit_kv_delete_revision(kv, str("hall"), 0, 1, &revision, &err) == 0 && revision == 2);
  CHECK(pipit_kv_delete_revision_then(kv, str("hall"), 1, 2, on_revision, &answers, NULL, &err) ==
        0);
  SOON(answers == 3);
  pipit_kv_close(kv);
}

int main(void) {
  CHECK(pipit_version_number() >= PIPIT_VERSION_NUMBER && pipit_strerror(-1) &&
        is(str(pipit_strerror(PIPIT_TIMEOUT)), "PIPIT_TIMEOUT"));
  headers();
  pipit_server* server = NULL;
  CHECK(pipit_server_open(
            PIPIT_ABI,
            str("listen: \"127.0.0.1:-1\", server_name: hub, mqtt { listen: \"127.0.0.1:-1\" }\n"
                "listeners: [ { protocol: nats, listen: \"127.0.0.1:-1\" } ], jetstream { "
                "store_dir: \":memory:\", domain: hub }\n"
                "accounts { SHOP { jetstream: enabled, users: [ { user: ann, password: secret } ] "
                "} }"),
            NULL, &server, &err) == 0);
  CHECK(pipit_server_start(server, &err) == 0);
  sockets(server);

  pipit_client *client = NULL, *second = NULL;
  pipit_options* options =
      OPTIONS("name", "shop", "echo", "true", "user", "", "password", "", "token", "", "account",
              "SHOP", "jetstream.domain", "hub", "slow_consumer", "a.* keep_newest",
              "slow_consumer", "b.* drop_oldest", "slow_consumer", "c.* disconnect");
  CHECK(pipit_options_on_error(options, count_error, &errors, release, &err) == 0);
  CHECK(pipit_client_open(server, options, &client, &err) == 0);
  CHECK(pipit_options_set(options, str("no_such_name"), str("1"), &err) == 0);
  CHECK(pipit_client_open(server, options, &second, &err) == PIPIT_INVALID_ARGUMENT &&
        strstr(err.text, "no_such_name"));
  pipit_options_free(options), pipit_options_free(NULL);
  streams(client);
  buckets(client);

  /* The `release` of a callback may close a handle. */
  pipit_sub* sub = NULL;
  CHECK(pipit_client_open(server, NULL, &second, &err) == 0);
  CHECK(pipit_subscribe(second, str("unused"), str(""), on_job, second, close_client, &sub, &err) ==
        0);
  pipit_sub_close(sub), pipit_client_close(client);
  CHECK(releases == 4);
  pipit_server_close(server);
  puts("ok");
  return 0;
}
