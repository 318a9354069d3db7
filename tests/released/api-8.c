// Uses what <pipit/pipit.h> of 0.4.0 declares beyond api.c to api-6.c: configuration files, the
// error hook, synchronous subscriptions and inboxes.
// Do not change it: each later release must build it without a warning, and it must print "ok".
#define _POSIX_C_SOURCE 200809L
#include <pipit/pipit.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

_Static_assert(PIPIT_VERSION_NUMBER >= 400 && sizeof PIPIT_VERSION_STRING >= 6,
               "the version macros");

static pipit_error err;

static void check(int good, const char* what, int line) {
  if (good) return;
  fprintf(stderr, "api-8.c:%d: failed: %s: %s (%d)\n", line, what, err.text, err.code);
  _Exit(1);
}
#define CHECK(...) check((__VA_ARGS__) != 0, #__VA_ARGS__, __LINE__)
#define SOON(...)                                                                   \
  for (int i = 0; !(__VA_ARGS__); nanosleep(&(struct timespec){0, 10000000}, NULL)) \
  check(++i < 2000, #__VA_ARGS__, __LINE__)

static pipit_str str(const char* text) { return (pipit_str){text, strlen(text)}; }

static atomic_int overloads, releases;
static void on_error(void* ctx, const pipit_error* error) {
  *(atomic_int*)ctx += error->code == PIPIT_SLOW_CONSUMER;
}
static void release(void* ctx) { releases += ctx == &overloads; }
static void on_client(void* ctx, int code, pipit_client* client) {
  *(pipit_client * _Atomic*)ctx = code == 0 ? client : NULL;
}

int main(void) {
  char path[] = "/tmp/api-8.XXXXXX", buffer[80];
  FILE* file = fdopen(mkstemp(path), "w");
  CHECK(file && fputs("listen: \"127.0.0.1:-1\"\n", file) >= 0 && fclose(file) == 0);
  pipit_server* server = NULL;
  CHECK(pipit_server_open_file(PIPIT_ABI, str(path), NULL, NULL, &server, &err) == 0 &&
        pipit_server_start(server, &err) == 0);
  CHECK(pipit_server_reload_file(server, str(path), &err) == 0 && remove(path) == 0);
  CHECK(pipit_server_reload_file(server, str(path), &err) == PIPIT_INVALID_CONFIG);

  const pipit_error_hook hook = {.on_error = on_error, .ctx = &overloads, .release = release};
  const pipit_client_options options = {0};
  pipit_client *client = NULL, *_Atomic second = NULL, *_Atomic third = NULL;
  CHECK(pipit_connect_with_on_error(server, str(""), &options, &hook, &client, &err) == 0);
  CHECK(pipit_connect_with_on_error_then(server, str(""), &options, &hook, on_client,
                                         (void*)&second, NULL, &err) == 0);
  CHECK(pipit_connect_with_on_error_then(server, str(""), &options, NULL, on_client, (void*)&third,
                                          NULL, &err) == 0);
  SOON(second && third);

  pipit_str inbox;
  CHECK(pipit_new_inbox(client, buffer, 4, &inbox, &err) == PIPIT_EXHAUSTED);
  CHECK(pipit_new_inbox(client, buffer, sizeof buffer, &inbox, &err) == 0 && inbox.data == buffer &&
        inbox.len == strlen(buffer));

  const pipit_sync_limits limits = {.messages = 1, .bytes = 0};
  pipit_sync_sub* sub = NULL;
  pipit_kept* kept = NULL;
  CHECK(pipit_subscribe_sync(client, str("rows"), str(""), &limits, &sub, &err) == 0);
  CHECK(pipit_sync_sub_next(sub, 0, &kept, &err) == PIPIT_TIMEOUT);
  CHECK(pipit_publish(client, str("rows"), str(""), str("1"), &err) == 0 &&
        pipit_publish(client, str("rows"), str(""), str("2"), &err) == 0);
  CHECK(pipit_flush(client, 20000, &err) == 0);
  CHECK(pipit_sync_sub_pending(sub) == 1 && pipit_sync_sub_pending_bytes(sub) == 5 &&
        pipit_sync_sub_dropped(sub) == 1);
  CHECK(pipit_sync_sub_next(sub, 20000, &kept, &err) == 0 &&
        pipit_kept_msg(kept)->payload.data[0] == '1');
  pipit_kept_free(kept);
  CHECK(pipit_sync_sub_next(sub, 20000, &kept, &err) == PIPIT_SLOW_CONSUMER);
  SOON(overloads > 0);
  CHECK(pipit_sync_sub_drain(sub, &err) == 0 &&
        pipit_sync_sub_next(sub, 20000, &kept, &err) == PIPIT_CLOSED);
  pipit_sync_sub_close(sub), pipit_sync_sub_close(NULL);
  CHECK(pipit_sync_sub_pending(NULL) == 0);

  pipit_client_close(client), pipit_client_close(second), pipit_client_close(third);
  CHECK(releases == 2);
  pipit_server_close(server);
  puts("ok");
  return 0;
}
