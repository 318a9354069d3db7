/* Uses everything that <pipit/pipit.h> of 2026-12-29 declares beyond api.c to api-4.c: the client
 * over a socket, drain, domains, dead letters, the error in a callback. It is kept as it is: each
 * later release has to build it without a warning, and it has to end with the line "ok". The places
 * of fields are checked, too: other languages have them written down. */
#define _POSIX_C_SOURCE 200809L
#include <pipit/pipit.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* Programs and the library pass these to each other, so their sizes stay too. */
#define AT(type, field, place) (offsetof(pipit_##type, field) == place)
#define LAYOUT(...) _Static_assert(sizeof(void*) != 8 || (__VA_ARGS__), "a structure has changed")
LAYOUT(AT(status, state, 0) && AT(status, lame_duck, 4) && AT(status, url, 8) &&
       AT(status, server_id, 24) && AT(status, server_name, 40) && AT(status, server_version, 56) &&
       AT(status, max_payload, 72) && AT(status, reconnects, 80) && AT(status, dropped, 88) &&
       AT(status, last_error, 96) && sizeof(pipit_status) == 608);
LAYOUT(AT(connect_options, client, 0) && AT(connect_options, nkey, 72) &&
       AT(connect_options, credentials, 88) && AT(connect_options, ca_file, 104) &&
       AT(connect_options, cert_file, 120) && AT(connect_options, key_file, 136) &&
       AT(connect_options, tls_handshake_first, 152) && AT(connect_options, inbox_prefix, 160) &&
       AT(connect_options, timeout_ms, 176) && AT(connect_options, no_randomize, 184) &&
       AT(connect_options, ignore_discovered_servers, 188) &&
       AT(connect_options, retry_on_failed_connect, 192) &&
       AT(connect_options, no_reconnect, 196) && AT(connect_options, max_reconnects, 200) &&
       AT(connect_options, reconnect_wait_ms, 208) &&
       AT(connect_options, reconnect_jitter_ms, 216) &&
       AT(connect_options, reconnect_buffer, 224) && AT(connect_options, ping_interval_ms, 232) &&
       AT(connect_options, max_pings_out, 240) && AT(connect_options, max_pending, 248) &&
       AT(connect_options, max_control_line, 256) && AT(connect_options, on_status, 264) &&
       AT(connect_options, on_error, 272) && AT(connect_options, ctx, 280) &&
       AT(connect_options, release, 288) && sizeof(pipit_connect_options) == 296);
LAYOUT(AT(dead_letter, stream, 0) && AT(dead_letter, consumer, 16) && AT(dead_letter, seq, 32) &&
       AT(dead_letter, stored_ns, 40) && AT(dead_letter, deliveries, 48) &&
       AT(dead_letter, reason, 56) && AT(dead_letter, text, 64) && AT(dead_letter, msg_id, 80) &&
       AT(dead_letter, id, 96) && sizeof(pipit_dead_letter) == 112);
LAYOUT(AT(replay_options, seqs, 0) && AT(replay_options, seq_count, 8) &&
       AT(replay_options, from_seq, 16) && AT(replay_options, to_seq, 24) &&
       AT(replay_options, filter, 32) && sizeof(pipit_replay_options) == 48);
LAYOUT(AT(replayed, replayed, 0) && AT(replayed, skipped, 8) && AT(replayed, next_seq, 16) &&
       sizeof(pipit_replayed) == 24);
_Static_assert(PIPIT_STATE_CONNECTED == 0 && PIPIT_STATE_RECONNECTING == 1 &&
                   PIPIT_STATE_CLOSED == 2,
               "states");
_Static_assert(PIPIT_DEAD_MAX_DELIVER == 0 && PIPIT_DEAD_TERMINATED == 1, "reasons");

enum { kLong = 10000 };
static pipit_error err;

static void check(int good, const char* what, int line) {
  if (good) return;
  fprintf(stderr, "api-5.c:%d: failed: %s: %s (%d)\n", line, what, err.text, err.code);
  _Exit(1);
}
#define CHECK(...) check((__VA_ARGS__) != 0, #__VA_ARGS__, __LINE__)
#define WORKS(...) check((__VA_ARGS__) == 0, #__VA_ARGS__, __LINE__)

static const pipit_str none = {NULL, 0};
static pipit_str str(const char* text) { return (pipit_str){text, strlen(text)}; }
static int is(pipit_str text, const char* expected) {
  return text.len == strlen(expected) &&
         (text.len == 0 || memcmp(text.data, expected, text.len) == 0);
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

static void tell_status(void* ctx, const pipit_status* now) {
  const enum pipit_client_state state = now->state;
  CHECK(now->url.len > 0 && now->server_id.len > 0 && now->server_version.len > 0);
  CHECK(!now->lame_duck && now->max_payload == 1 << 20 && now->reconnects == 0 &&
        now->dropped == 0);
  note(ctx, "%.*s %d %d;", TEXT(now->server_name), (int)state, now->last_error.code != 0);
  called(ctx, 0);
}
static void tell_error(void* ctx, const pipit_error* error) {
  if (error->code == PIPIT_DENIED) called(ctx, error->code);
}
static void tell_client(void* ctx, pipit_client* client, const pipit_error* error) {
  ((struct seen*)ctx)->handle = client;
  called(ctx, client == NULL ? error->code : 0);
}
static void tell_replayed(void* ctx, int code, const pipit_replayed* replayed) {
  pipit_error why = {0};
  CHECK(pipit_callback_error(&why) == code && (why.text[0] != 0) == (code != 0));
  if (code == 0) note(ctx, "%d", (int)replayed->replayed);
  called(ctx, code);
}
static const pipit_on_status on_status = tell_status;
static const pipit_on_error on_error = tell_error;
static const pipit_on_connect on_connect = tell_client;
static const pipit_on_replayed on_replayed = tell_replayed;

static pipit_kept* next_job(pipit_client* client) {
  pipit_kept* job = NULL;
  size_t count = 0;
  WORKS(pipit_consumer_fetch(client, str("JOBS"), str("mail"), 1, kLong, &job, &count, &err));
  CHECK(count == 1);
  return job;
}

static void jobs(pipit_client* client) {
  const pipit_str dead = str("DEAD"), queue = str("JOBS"), mail = str("mail");
  const pipit_stream_config streams[] = {
      {.name = queue, .retention = PIPIT_RETAIN_WORKQUEUE},
      {.name = dead, .more = str("\"metadata\":{\"pipit.dead_letters_of\":\"JOBS\"}")}};
  for (int i = 0; i < 2; ++i) WORKS(pipit_stream_create(client, &streams[i], kLong, NULL, &err));
  WORKS(pipit_consumer_create(client, queue, &(pipit_consumer_config){.name = mail}, kLong, NULL,
                              &err));
  for (int i = 0; i < 2; ++i) {
    const pipit_publish_options options = {.id = str(i == 0 ? "first" : "second")};
    WORKS(
        pipit_stream_publish(client, &(pipit_msg){.subject = queue}, &options, kLong, NULL, &err));
    pipit_kept* const job = next_job(client);
    WORKS(pipit_ack(client, pipit_kept_msg(job), PIPIT_TERM, 0, &err));
    pipit_kept_free(job);
  }
  pipit_stream_info left = {.messages = 2};
  for (int i = 0; i < kLong && left.messages > 0;
       ++i, nanosleep(&(struct timespec){0, 1000000}, NULL))
    WORKS(pipit_stream_get(client, queue, kLong, &left, &err));

  const pipit_replay_options some = {.seqs = (const uint64_t[]){1, 9}, .seq_count = 2};
  pipit_replayed replayed;
  WORKS(pipit_replay(client, dead, queue, mail, &some, kLong, &replayed, &err));
  CHECK(replayed.replayed == 1 && replayed.skipped == 1 && replayed.next_seq == 0);
  pipit_kept* const job = next_job(client);
  pipit_dead_letter letter;
  WORKS(pipit_dead_letter_of(pipit_kept_msg(job), &letter, &err));
  CHECK(is(letter.stream, "JOBS") && is(letter.consumer, "mail") && letter.seq == 1 &&
        letter.stored_ns > 0);
  CHECK(letter.deliveries == 1 && (enum pipit_dead_reason)letter.reason == PIPIT_DEAD_TERMINATED);
  CHECK(is(letter.text, "") && is(letter.msg_id, "first") && letter.id.len > 0);
  pipit_kept_free(job);
  const pipit_replay_options range = {.from_seq = 2, .to_seq = 2, .filter = queue};
  THEN("1", pipit_replay_then, client, dead, queue, mail, &range, kLong, on_replayed);
  THEN("error 12", pipit_replay_then, client, dead, queue, str("nobody"), NULL, kLong,
       on_replayed);
  CHECK(pipit_callback_error(NULL) == 0);
}

int main(void) {
  const char* const config =
      "listen: \"127.0.0.1:-1\", server_name: hub, jetstream { store_dir: \":memory:\", domain: "
      "hub }\n"
      "authorization { users: [ { user: ann, password: pw, permissions { publish { deny: [secret] "
      "} } } ] }\n";
  pipit_server* server = NULL;
  WORKS(pipit_server_open(PIPIT_ABI, str(config), NULL, &server, &err));
  WORKS(pipit_server_start(server, &err));
  char url[60], with_login[60];
  snprintf(url, sizeof url, "nats://127.0.0.1:%d", pipit_server_client_port(server));
  snprintf(with_login, sizeof with_login, "nats://ann:pw@127.0.0.1:%d",
           pipit_server_client_port(server));

  static struct seen events;
  const pipit_connect_options all = {.client = {.user = str("ann"), .password = str("pw")},
                                     .nkey = none,
                                     .credentials = none,
                                     .ca_file = none,
                                     .cert_file = none,
                                     .key_file = none,
                                     .tls_handshake_first = 0,
                                     .inbox_prefix = str("_MINE"),
                                     .timeout_ms = kLong,
                                     .no_randomize = 1,
                                     .ignore_discovered_servers = 1,
                                     .retry_on_failed_connect = 0,
                                     .no_reconnect = 1,
                                     .max_reconnects = 0,
                                     .reconnect_wait_ms = 50,
                                     .reconnect_jitter_ms = -1,
                                     .reconnect_buffer = -1,
                                     .ping_interval_ms = 60000,
                                     .max_pings_out = 3,
                                     .max_pending = 8 << 20,
                                     .max_control_line = 4096,
                                     .on_status = on_status,
                                     .on_error = on_error,
                                     .ctx = &events,
                                     .release = let_go};
  pipit_client *client = NULL, *other = NULL;
  WORKS(pipit_connect_url(PIPIT_ABI, str(url), &all, &client, &err));
  NOW("hub 0 0;", pipit_client_status, client, on_status);
  WORKS(pipit_client_in_domain(client, str("hub"), &other, &err));
  jobs(other);
  pipit_client_close(other);
  WORKS(pipit_publish(client, str("secret"), none, none, &err));
  CHECK(says(&events, 1, "error 8"));

  THEN("error 8", pipit_connect_url_then, PIPIT_ABI, str(url), NULL, on_connect);
  THEN("", pipit_connect_url_then, PIPIT_ABI, str(with_login), NULL, on_connect);
  other = last.handle;
  THEN("", pipit_client_drain_then, other, kLong, called);
  pipit_client_close(other);
  WORKS(pipit_connect(server, NULL, &other, &err));
  WORKS(pipit_client_drain(other, kLong, &err));
  CHECK(pipit_client_closed(other));
  pipit_client_close(other);

  pipit_server_close(server);
  CHECK(says(&events, 2, "error 8hub 2 1;"));
  pipit_client_close(client);
  CHECK(wait_for(&events.released, 1));
  puts("ok");
  return 0;
}
