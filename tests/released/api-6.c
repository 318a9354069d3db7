// Uses what <pipit/pipit.h> of 0.2.0 declares beyond api.c to api-5.c: the parts of a server.
// It is kept as it is: each later release has to build it without a warning, and it has to end with
// the line "ok".
#include <pipit/pipit.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static pipit_error err;

static void check(int good, const char* what, int line) {
  if (good) return;
  fprintf(stderr, "api-6.c:%d: failed: %s: %s (%d)\n", line, what, err.text, err.code);
  _Exit(1);
}
#define CHECK(...) check((__VA_ARGS__) != 0, #__VA_ARGS__, __LINE__)

static pipit_str str(const char* text) { return (pipit_str){text, strlen(text)}; }

static void refuse(void* ctx, const pipit_login* login, pipit_answer* answer) {
  (void)ctx, (void)login;
  pipit_login_refuse(answer, str("nobody"), NULL);
  pipit_answer_free(answer);
}

#define ANY_PORT "listen: \"127.0.0.1:-1\"\n"
#define STREAMS "jetstream { store_dir: \":memory:\", domain: hub }\n"

int main(void) {
  const struct {
    const pipit_part* part;
    const char* config;
  } all[] = {
      {pipit_part_jetstream(), ANY_PORT STREAMS},
      {pipit_part_mqtt(), ANY_PORT "mqtt { " ANY_PORT "}"},
      {pipit_part_history(), ANY_PORT STREAMS "history: [CHAT]"},
      {pipit_part_presence(), ANY_PORT "presence: [chat]"},
      {pipit_part_http(), ANY_PORT "websocket { " ANY_PORT "no_tls: true, http_api: true }"},
      {pipit_part_tokens(), ANY_PORT "authorization { openid { issuer: a, audience: b, secret: 'a "
                                     "shared secret of thirty-two bytes' } }"},
      {pipit_part_fronts(),
       ANY_PORT STREAMS "presence: [chat], leafnodes { " ANY_PORT "rooms: true }"},
      {pipit_part_monitor(), ANY_PORT "http: \"127.0.0.1:-1\""},
      {pipit_part_outbox(), ANY_PORT STREAMS "leafnodes { remotes: [ { url: 'nats://127.0.0.1:1', "
                                             "disabled: true, outbox { subjects: [up] } } ] }"},
      {pipit_part_leaf(), ANY_PORT "leafnodes { " ANY_PORT "}"}};
  pipit_server* server = NULL;
  for (size_t i = 0; i < sizeof all / sizeof *all; ++i) {
    CHECK(pipit_server_open_with_parts(PIPIT_ABI, str(all[i].config), NULL, NULL, NULL, 0, &server,
                                       &err) == PIPIT_NOT_BUILT);
    CHECK(pipit_server_open_with_parts(PIPIT_ABI, str(all[i].config), NULL, NULL, &all[i].part, 1,
                                       &server, &err) == 0);
    pipit_server_close(server);
  }

  const pipit_hooks hooks = {0};
  const pipit_login_hook login = {.on_login = refuse};
  const pipit_connect_options options = {.timeout_ms = 10000};
  pipit_client* client = NULL;
  char url[40];
  CHECK(pipit_server_open_with_parts(PIPIT_ABI, str(ANY_PORT), &hooks, &login, NULL, 0, &server,
                                     &err) == 0);
  CHECK(pipit_server_start(server, &err) == 0);
  snprintf(url, sizeof url, "tcp://127.0.0.1:%d", pipit_server_client_port(server));
  CHECK(pipit_connect_url(PIPIT_ABI, str(url), &options, &client, &err) == PIPIT_DENIED);
  pipit_server_close(server);
  puts("ok");
  return 0;
}
