/* Proves the C interface as a program uses it: a server on threads of its own and one that the
 * caller drives; clients that publish, subscribe, request, answer and hand payloads over; what is
 * told of clients; and that every release is called once. */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "tests/embed/check.h"

static const char* const kConfig = "host: 127.0.0.1\nport: -1\naccounts: [APART]\n";

/* What callbacks of this test count, on whatever thread. */
typedef struct {
  atomic_int calls, released, replies, last_code;
  pipit_client* client;
  pipit_kept* kept;
  char text[256];
} probe;

static void on_release(void* ctx) { ++((probe*)ctx)->released; }

static void on_message(void* ctx, const pipit_msg* msg) {
  probe* p = ctx;
  snprintf(p->text, sizeof p->text, "%.*s|%.*s|%.*s", (int)msg->subject.len, msg->subject.data,
           (int)msg->reply.len, msg->reply.len > 0 ? msg->reply.data : "", (int)msg->payload.len,
           msg->payload.len > 0 ? msg->payload.data : "");
  if (p->kept == NULL) pipit_keep(msg, &p->kept, NULL);
  if (msg->reply.len > 0) {
    pipit_error err;
    OK(pipit_respond(p->client, msg, text("answer"), &err));
  }
  ++p->calls;
}

static void on_reply(void* ctx, int code, const pipit_msg* msg) {
  probe* p = ctx;
  p->last_code = code;
  if (code == 0)
    snprintf(p->text, sizeof p->text, "%.*s", (int)msg->payload.len, msg->payload.data);
  CHECK((code == 0) == (msg != NULL));
  ++p->replies;
}

static void on_event(void* ctx, const pipit_event* event) {
  probe* p = ctx;
  CHECK(same(event->transport, "in-process"));
  CHECK(event->cid > 0);
  if (event->kind == PIPIT_CONNECTED) CHECK(same(event->name, "probe"));
  ++p->calls;
}

static void count_outboxes(void* ctx, const pipit_outbox* list, size_t count) {
  CHECK(count == 0 || list != NULL);
  *(size_t*)ctx = count;
}

static void on_done(void* ctx) { ++((probe*)ctx)->calls; }

/* Threads of the server's own; this one waits by fences and for replies. */
static void on_threads(void) {
  pipit_error err;
  pipit_server* server = NULL;
  static probe told;
  pipit_hooks hooks = {0};
  hooks.on_event = on_event;
  hooks.event_ctx = &told;
  hooks.event_release = on_release;
  OK(pipit_server_open(PIPIT_ABI, text(kConfig), &hooks, &server, &err));
  CHECK(pipit_server_client_port(server) != 0);
  CHECK(pipit_server_websocket_port(server) == 0);
  CHECK(pipit_server_monitor_port(server) == 0);
  CHECK(pipit_server_leafnode_port(server) == 0);
  CHECK(pipit_server_leafnodes(server, NULL, NULL, NULL, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_server_outboxes(server, NULL, NULL, &err) == PIPIT_INVALID_ARGUMENT);
  size_t outboxes = 1;
  OK(pipit_server_outboxes(server, count_outboxes, &outboxes, &err));
  CHECK(outboxes == 0);
  CHECK(pipit_server_id(server).len == 56);
  CHECK(pipit_server_fd(server) == -1);
  CHECK(pipit_server_timeout(server) == -1);
  CHECK(pipit_server_poll(server, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(strstr(err.text, "pipit_server_poll: ") == err.text);
  OK(pipit_server_start(server, &err));

  pipit_client_options options = {0};
  options.name = text("probe");
  pipit_client *a = NULL, *b = NULL;
  OK(pipit_connect(server, &options, &a, &err));
  OK(pipit_connect(server, &options, &b, &err));
  CHECK(pipit_client_id(a) != pipit_client_id(b));
  static probe p;
  p.client = a;
  pipit_sub *sub = NULL, *limited = NULL;
  OK(pipit_subscribe(a, text("greet.*"), text(""), on_message, &p, on_release, &sub, &err));
  OK(pipit_subscribe(a, text("greet.*"), text("workers"), on_message, &p, on_release, &limited,
                     &err));
  OK(pipit_sub_close_after(limited, 1, &err));
  OK(pipit_flush(a, 20000, &err));
  OK(pipit_publish(b, text("greet.one"), text(""), text("hello"), &err));
  OK(pipit_publish(b, text("greet.two"), text(""), text("again"), &err));
  OK(pipit_flush(b, 20000, &err));
  OK(pipit_flush(a, 20000, &err));
  CHECK(p.calls == 3);
  CHECK(strcmp(p.text, "greet.two||again") == 0);
  CHECK(same(pipit_kept_msg(p.kept)->payload, "hello"));
  pipit_sub_close(limited);

  pipit_kept* reply = NULL;
  pipit_msg ask = {0};
  ask.subject = text("greet.me");
  ask.payload = text("?");
  OK(pipit_request_wait(b, &ask, 20000, &reply, &err));
  CHECK(same(pipit_kept_msg(reply)->payload, "answer"));
  pipit_kept_free(reply);
  /* In an account of its own nobody hears that. */
  pipit_client* apart = NULL;
  OK(pipit_connect_in(server, text("APART"), &options, &apart, &err));
  CHECK(pipit_request_wait(apart, &ask, 20000, &reply, &err) == PIPIT_NO_RESPONDERS);
  pipit_client_close(apart);
  CHECK(pipit_connect_in(server, text("NOBODY"), NULL, &apart, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(apart == NULL);
  ask.subject = text("nobody.there");
  CHECK(pipit_request_wait(b, &ask, 20000, &reply, &err) == PIPIT_NO_RESPONDERS);
  CHECK(reply == NULL);

  pipit_sub_close(sub);
  pipit_client_close(a);
  OK(pipit_server_stop(server, &err));
  CHECK(pipit_publish(b, text("x"), text(""), text(""), &err) == PIPIT_CLOSED);
  CHECK(pipit_client_closed(b) == 1);
  pipit_server_close(server);
  CHECK(pipit_flush(b, 1, &err) == PIPIT_CLOSED);
  CHECK(strstr(err.text, "pipit_flush: ") == err.text);
  pipit_client_close(b);
  pipit_kept_free(p.kept);
  CHECK(p.released == 2);
  CHECK(told.calls == 9); /* connected, authenticated, disconnected: three clients */
  CHECK(told.released == 1);
}

/* The caller turns it; everything is on this thread. */
static void turn(pipit_server* server) {
  pipit_error err;
  struct pollfd watched = {pipit_server_fd(server), POLLIN, 0};
  const int64_t timeout = pipit_server_timeout(server);
  poll(&watched, 1, timeout < 0 || timeout > 20000 ? 20000 : (int)timeout);
  OK(pipit_server_poll(server, &err));
}

static void driven(void) {
  pipit_error err;
  pipit_server* server = NULL;
  pipit_client* client = NULL;
  pipit_hooks hooks = {0};
  hooks.caller_driven = 1;
  OK(pipit_server_open(PIPIT_ABI, text(kConfig), &hooks, &server, &err));
  OK(pipit_server_start(server, &err));
  OK(pipit_connect(server, NULL, &client, &err));
  static probe p;
  p.client = client;
  pipit_sub* sub = NULL;
  OK(pipit_subscribe(client, text("a"), text(""), on_message, &p, on_release, &sub, &err));

  /* A payload that is handed over, with headers. */
  static probe payload;
  char* large = malloc(64 * 1024);
  memset(large, 'x', 64 * 1024);
  char block[128];
  size_t len = 0;
  OK(pipit_headers_add(block, sizeof block, &len, text("Colour"), text("blue"), &err));
  OK(pipit_headers_add(block, sizeof block, &len, text("Size"), text("large"), &err));
  CHECK(pipit_headers_add(block, len, &len, text("One"), text("more"), &err) == PIPIT_EXHAUSTED);
  CHECK(pipit_headers_add(block, sizeof block, &len, text("no:"), text(""), &err) ==
        PIPIT_INVALID_ARGUMENT);
  pipit_msg msg = {0};
  msg.subject = text("a");
  msg.headers.data = block;
  msg.headers.len = len;
  msg.payload.data = large;
  msg.payload.len = 64 * 1024;
  OK(pipit_publish_msg(client, &msg, on_release, &payload, &err));
  CHECK(payload.released == 0);
  while (p.calls == 0) turn(server);
  CHECK(p.kept != NULL);
  const pipit_msg* kept = pipit_kept_msg(p.kept);
  CHECK(kept->payload.data == large);
  pipit_str value;
  CHECK(pipit_header(kept->headers, text("Size"), &value) == 1 && same(value, "large"));
  CHECK(pipit_header(kept->headers, text("size"), &value) == 0);
  CHECK(pipit_header_status(kept->headers).len == 0);
  CHECK(same(pipit_header_status(text("NATS/1.0 503\r\n\r\n")), "503"));
  CHECK(payload.released == 0);
  pipit_kept_free(p.kept);
  CHECK(payload.released == 1);
  free(large);

  msg.payload = text("?");
  static probe r;
  OK(pipit_request(client, &msg, 20000, on_reply, &r, on_release, &err));
  while (r.replies == 0) turn(server);
  CHECK(strcmp(r.text, "answer") == 0);
  msg.subject = text("b");
  OK(pipit_request(client, &msg, 20000, on_reply, &r, on_release, &err));
  while (r.replies == 1) turn(server);
  CHECK(r.last_code == PIPIT_NO_RESPONDERS);
  CHECK(r.released == 2);

  static probe stopped;
  OK(pipit_server_stop_then(server, on_done, &stopped, on_release, &err));
  while (stopped.calls == 0) pipit_server_poll(server, NULL);
  CHECK(stopped.released == 1);
  CHECK(pipit_server_poll(server, &err) == PIPIT_CLOSED);
  pipit_sub_close(sub);
  pipit_client_close(client);
  pipit_server_close(server);
  CHECK(p.released == 1);
}

/* The program decides who comes in. */
static void on_login(void* ctx, const pipit_login* login, pipit_answer* answer) {
  probe* p = ctx;
  pipit_error err;
  snprintf(p->text, sizeof p->text, "%.*s %.*s", (int)login->user.len, login->user.data,
           (int)login->password.len, login->password.data);
  CHECK(same(login->transport, "tcp"));
  CHECK(pipit_login_header(login, text("Origin")).len == 0);
  CHECK(pipit_login_cookie(login, text("session")).len == 0);
  CHECK(pipit_login_over(answer) == 0);
  const pipit_str denied = text("secret.>");
  pipit_user user = {0};
  user.name = text("ann");
  user.account = text("nowhere");
  user.subscribe_deny.patterns = &denied;
  user.subscribe_deny.count = 1;
  CHECK(pipit_login_accept(answer, &user, &err) == PIPIT_INVALID_ARGUMENT);
  user.account = text("");
  OK(pipit_login_accept(answer, &user, &err));
  CHECK(pipit_login_accept(answer, NULL, &err) == PIPIT_CLOSED);
  CHECK(pipit_login_over(answer) == 1);
  pipit_answer_free(answer);
  ++p->calls;
}

static void logins(void) {
  pipit_error err;
  pipit_server* server = NULL;
  static probe p;
  const pipit_str wanted = text("Cookie");
  const pipit_login_hook hook = {on_login, &p, on_release, &wanted, 1};
  CHECK(pipit_server_open_with_login(PIPIT_ABI, text(kConfig), NULL, NULL, &server, &err) ==
        PIPIT_INVALID_ARGUMENT);
  OK(pipit_server_open_with_login(PIPIT_ABI, text(kConfig), NULL, &hook, &server, &err));
  OK(pipit_server_start(server, &err));

  const int client = socket(AF_INET, SOCK_STREAM, 0);
  struct sockaddr_in address = {0};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(pipit_server_client_port(server));
  CHECK(connect(client, (const struct sockaddr*)&address, sizeof address) == 0);
  const pipit_str said = text(
      "CONNECT {\"verbose\":false,\"user\":\"ann\",\"pass\":\"x\"}\r\nSUB secret.a 1\r\nPING\r\n");
  CHECK(write(client, said.data, said.len) == (ssize_t)said.len);
  char heard[8192] = "";
  size_t size = 0;
  while (strstr(heard, "PONG") == NULL) {
    const ssize_t got = read(client, heard + size, sizeof heard - size - 1);
    CHECK(got > 0);
    if (got <= 0) break;
    size += (size_t)got;
    heard[size] = 0;
  }
  CHECK(strstr(heard, "Permissions Violation for Subscription to \"secret.a\"") != NULL);
  close(client);
  CHECK(p.calls == 1);
  CHECK(strcmp(p.text, "ann x") == 0);
  /* The hooks stay. */
  OK(pipit_server_reload(server, text(kConfig), &err));
  pipit_server_close(server);
  CHECK(p.released == 1);
  CHECK(pipit_login_accept(NULL, NULL, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_login_over(NULL) == 1);
  pipit_answer_free(NULL);
}

typedef struct {
  atomic_int released, denied, state;
  _Atomic(pipit_client*) client;
} Remote;

static void note_status(void* ctx, const pipit_status* status) {
  CHECK(status->url.len > 0 && status->max_payload == 1024 * 1024);
  ((Remote*)ctx)->state = status->state;
}
static void note_error(void* ctx, const pipit_error* error) {
  if (error->code == PIPIT_DENIED && strstr(error->text, "secret") != NULL)
    ++((Remote*)ctx)->denied;
}
static void note_client(void* ctx, pipit_client* client, const pipit_error* error) {
  CHECK(client != NULL && error->code == 0);
  ((Remote*)ctx)->client = client;
}
static void note_release(void* ctx) { ++((Remote*)ctx)->released; }

static void over_a_socket(void) {
  pipit_error err;
  pipit_server* server;
  OK(pipit_server_open(
      PIPIT_ABI,
      text("listen: \"127.0.0.1:-1\"\nauthorization { users: [{ user: ann, password: x, "
           "permissions { publish { deny: secret } } }] }"),
      NULL, &server, &err));
  OK(pipit_server_start(server, &err));
  char url[40];
  snprintf(url, sizeof url, "nats://127.0.0.1:%d", pipit_server_client_port(server));
  Remote remote = {.state = -1};
  pipit_connect_options options = {.timeout_ms = 20000,
                                   .no_reconnect = 1,
                                   .on_status = note_status,
                                   .on_error = note_error,
                                   .ctx = &remote,
                                   .release = note_release};
  pipit_client* client;
  CHECK(pipit_connect_url(PIPIT_ABI + 1, text(url), &options, &client, &err) == PIPIT_NOT_BUILT);
  CHECK(pipit_connect_url(PIPIT_ABI, text(""), &options, &client, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_connect_url(PIPIT_ABI, text(url), &options, NULL, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_connect_url(PIPIT_ABI, text(url), &options, &client, &err) == PIPIT_DENIED);
  CHECK(client == NULL && remote.released == 4);
  options.client.user = text("ann");
  options.client.password = text("x");
  OK(pipit_connect_url(PIPIT_ABI, text(url), &options, &client, &err));
  OK(pipit_client_status(client, note_status, &remote, &err));
  CHECK(remote.state == PIPIT_STATE_CONNECTED);
  OK(pipit_publish(client, text("secret"), text(""), text(""), &err));
  OK(pipit_client_drain(client, 20000, &err));
  CHECK(pipit_client_closed(client) && remote.denied == 1 && remote.released == 5);
  pipit_client_close(client);

  OK(pipit_connect_url_then(PIPIT_ABI, text(url), &options, note_client, &remote, NULL, &err));
  const time_t deadline = time(NULL) + 20;
  while (remote.client == NULL && time(NULL) < deadline) sched_yield();
  pipit_server_close(server);
  while (remote.state != PIPIT_STATE_CLOSED && time(NULL) < deadline) sched_yield();
  CHECK(remote.state == PIPIT_STATE_CLOSED);
  pipit_client_close(remote.client);
  CHECK(remote.released == 6);
}

int main(void) {
  CHECK(pipit_abi() == PIPIT_ABI);
  on_threads();
  driven();
  logins();
  over_a_socket();
  return failed_checks == 0 ? 0 : 1;
}
