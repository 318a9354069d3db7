/* Proves synchronous subscriptions, inboxes and on_error in C, in-process and over a socket. */
#include <stdatomic.h>

#include "tests/embed/check.h"

enum { kPatienceMs = 40000 };

typedef struct {
  atomic_int overloads, released;
} Reports;

static void note_error(void* ctx, const pipit_error* error) {
  if (error->code == PIPIT_SLOW_CONSUMER) ++((Reports*)ctx)->overloads;
}
static void note_release(void* ctx) { ++((Reports*)ctx)->released; }

static void read_and_close(pipit_client* client, Reports* reports) {
  pipit_error err = {0};
  char buffer[80];
  pipit_str inbox;
  CHECK(pipit_new_inbox(client, buffer, 8, &inbox, &err) == PIPIT_EXHAUSTED);
  OK(pipit_new_inbox(client, buffer, sizeof buffer, &inbox, &err));
  const pipit_sync_limits limits = {1, 0};
  pipit_sync_sub* sub = NULL;
  pipit_kept* kept = NULL;
  CHECK(pipit_subscribe_sync(NULL, inbox, text(""), NULL, &sub, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_sync_sub_next(NULL, 0, &kept, &err) == PIPIT_INVALID_ARGUMENT);
  OK(pipit_subscribe_sync(client, inbox, text(""), &limits, &sub, &err));
  CHECK(pipit_sync_sub_next(sub, 0, &kept, &err) == PIPIT_TIMEOUT);
  for (int n = 0; n < 3; ++n) OK(pipit_publish(client, inbox, text(""), text("row"), &err));
  OK(pipit_flush(client, kPatienceMs, &err));
  CHECK(pipit_sync_sub_pending(sub) == 1 && pipit_sync_sub_dropped(sub) == 2);
  CHECK(pipit_sync_sub_pending_bytes(sub) == inbox.len + 3);
  OK(pipit_sync_sub_drain(sub, &err));
  OK(pipit_sync_sub_next(sub, kPatienceMs, &kept, &err));
  CHECK(kept != NULL && same(pipit_kept_msg(kept)->payload, "row"));
  pipit_kept_free(kept);
  CHECK(pipit_sync_sub_next(sub, kPatienceMs, &kept, &err) == PIPIT_SLOW_CONSUMER);
  CHECK(pipit_sync_sub_next(sub, kPatienceMs, &kept, &err) == PIPIT_CLOSED);
  OK(pipit_flush(client, kPatienceMs, &err));
  pipit_client_close(client);
  CHECK(reports->overloads == 1 && reports->released == 1);
  pipit_sync_sub_close(sub);
}

int main(void) {
  pipit_error err = {0};
  pipit_server* server = NULL;
  pipit_client* client = NULL;
  OK(pipit_server_open(PIPIT_ABI, text("listen: \"127.0.0.1:-1\""), NULL, &server, &err));
  OK(pipit_server_start(server, &err));

  static Reports in_process, over_socket;
  const pipit_error_hook hook = {note_error, &in_process, note_release};
  OK(pipit_connect_with_on_error(server, text(""), NULL, &hook, &client, &err));
  read_and_close(client, &in_process);
  CHECK(pipit_connect_with_on_error_then(server, text(""), NULL, &hook, NULL, NULL, NULL, &err) ==
        PIPIT_INVALID_ARGUMENT);
  CHECK(in_process.released == 2);

  char url[32];
  (void)snprintf(url, sizeof url, "127.0.0.1:%d", pipit_server_client_port(server));
  const pipit_connect_options options = {.timeout_ms = kPatienceMs,
                                         .on_error = note_error,
                                         .ctx = &over_socket,
                                         .release = note_release};
  OK(pipit_connect_url(PIPIT_ABI, text(url), &options, &client, &err));
  read_and_close(client, &over_socket);
  pipit_server_close(server);
  return failed_checks == 0 ? 0 : 1;
}
