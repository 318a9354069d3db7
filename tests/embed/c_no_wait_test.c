/* Proves the C calls that never wait, and batched acknowledgements, for both kinds of client. */
#include <poll.h>
#include <stdatomic.h>

#include "tests/embed/check.h"

enum { kPatienceMs = 40000, kMostCalls = 100000, kJobs = 3 };

#define AWAIT(condition)                                                                   \
  do {                                                                                     \
    for (int waited = 0; waited < kPatienceMs && !(condition); ++waited) poll(NULL, 0, 1); \
    CHECK(condition);                                                                      \
  } while (0)

static pipit_server* server;
static pipit_client* observer; /* in the process, on the server's only reactor */
static char url[32];
static _Thread_local pipit_error err;
static const pipit_str none = {NULL, 0};

typedef struct {
  atomic_int calls, releases, may_return;
} Counts;

static void count_call(void* counts) { ++((Counts*)counts)->calls; }
static void count_release(void* counts) { ++((Counts*)counts)->releases; }
static void count_message(void* counts, const pipit_msg* msg) {
  (void)msg;
  count_call(counts);
}
static void block(void* counts) {
  count_call(counts);
  AWAIT(((Counts*)counts)->may_return);
}
static void block_home(pipit_client* client, Counts* gate) {
  OK(pipit_client_post(client, block, gate, NULL, &err));
  AWAIT(gate->calls == 1);
}

static pipit_client* open_client(int over_socket) {
  pipit_options* options = pipit_options_new();
  if (over_socket) {
    OK(pipit_options_set(options, text("url"), text(url), &err));
    OK(pipit_options_set(options, text("timeout_ms"), text("40000"), &err));
  }
  pipit_client* client = NULL;
  OK(pipit_client_open(over_socket ? NULL : server, options, &client, &err));
  pipit_options_free(options);
  return client;
}

static void a_full_queue_refuses_a_publish(pipit_client* client) {
  static const char bytes[60000];
  const pipit_msg msg = {.subject = text("a"), .payload = {bytes, sizeof bytes}};
  Counts gate = {0}, payloads = {0}, received = {0};
  pipit_sub* sub = NULL;
  OK(pipit_subscribe(observer, msg.subject, none, count_message, &received, NULL, &sub, &err));
  block_home(observer, &gate);

  int handed_over = 0, copied = 0;
  while (handed_over < kMostCalls &&
         pipit_try_publish_msg(client, &msg, count_release, &payloads, &err) == 0)
    ++handed_over;
  CHECK(err.code == PIPIT_SLOW_CONSUMER && strstr(err.text, "pipit_try_publish_msg: ") != NULL);
  while (copied < kMostCalls &&
         pipit_try_publish(client, msg.subject, none, msg.payload, &err) == 0)
    ++copied;
  CHECK(err.code == PIPIT_SLOW_CONSUMER && strstr(err.text, "pipit_try_publish: ") != NULL);

  gate.may_return = 1;
  OK(pipit_flush(client, kPatienceMs, &err));
  OK(pipit_try_publish(client, msg.subject, none, msg.payload, &err));
  OK(pipit_try_publish_msg(client, &msg, NULL, NULL, &err));
  OK(pipit_flush(client, kPatienceMs, &err));
  OK(pipit_flush(observer, kPatienceMs, &err));
  CHECK(handed_over > 0 && payloads.releases == handed_over);
  CHECK(received.calls == handed_over + copied + 2);
  pipit_sub_close(sub);
}

static void a_full_queue_refuses_a_function(pipit_client* client) {
  Counts gate = {0}, functions = {0};
  block_home(client, &gate);
  int accepted = 0;
  while (accepted < kMostCalls &&
         pipit_client_post(client, count_call, &functions, count_release, &err) == 0)
    ++accepted;
  CHECK(err.code == PIPIT_SLOW_CONSUMER && functions.calls == 0 && functions.releases == 1);
  gate.may_return = 1;
  OK(pipit_flush(client, kPatienceMs, &err));
  CHECK(functions.calls == accepted && functions.releases == accepted + 1);
}

static void wrong_use_is_refused(pipit_client* client) {
  const pipit_msg broken = {.subject = text("a"), .payload = {NULL, 5}}, unnamed = {0};
  Counts counts = {0};
  CHECK(pipit_try_publish(NULL, text("a"), none, none, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_try_publish(client, text("a"), none, broken.payload, &err) == PIPIT_INVALID_ARGUMENT);
  const pipit_msg* const messages[] = {NULL, &broken, &unnamed};
  for (size_t n = 0; n < 3; ++n)
    CHECK(pipit_try_publish_msg(client, messages[n], count_release, &counts, &err) ==
          PIPIT_INVALID_ARGUMENT);
  CHECK(counts.releases == 0);
  CHECK(pipit_client_post(NULL, count_call, &counts, count_release, &err) ==
        PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_client_post(client, NULL, &counts, count_release, &err) == PIPIT_INVALID_ARGUMENT);
  pipit_options* options = pipit_options_new();
  OK(pipit_options_set(options, text("batch_acks"), text("maybe"), &err));
  pipit_sub* sub = NULL;
  CHECK(pipit_consumer_consume_with_options(client, text("S"), text("C"), options, count_message,
                                            &counts, count_release, &sub,
                                            &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(strstr(err.text, "batch_acks") != NULL);
  pipit_options_free(options);
  CHECK(counts.calls == 0 && counts.releases == 3);
}

static void request(const char* api, const char* json) {
  pipit_kept* kept = NULL;
  OK(pipit_jetstream_request(observer, text(api), text(json), kPatienceMs, &kept, &err));
  pipit_kept_free(kept);
}

typedef struct {
  pipit_client* client;
  Counts gate;
  atomic_int end_code;
} Worker;

static void acknowledge(void* ctx, const pipit_msg* job) {
  Worker* worker = ctx;
  OK(pipit_ack(worker->client, job, PIPIT_ACK, 0, &err));
  block(&worker->gate);
}
static void note_end(void* worker, const pipit_error* error) {
  ((Worker*)worker)->end_code = error->code;
}

static void acknowledgements_are_batched(pipit_client* client, int over_socket) {
  request("STREAM.CREATE.S", "{\"name\":\"S\"}");
  request(
      "CONSUMER.CREATE.S.C",
      "{\"stream_name\":\"S\",\"config\":{\"durable_name\":\"C\",\"ack_policy\":\"explicit\"}}");
  const pipit_msg job = {.subject = text("S")};
  for (int n = 0; n < kJobs; ++n)
    OK(pipit_stream_publish(observer, &job, NULL, kPatienceMs, NULL, &err));
  Counts acks = {0};
  pipit_sub *answers = NULL, *jobs = NULL;
  OK(pipit_subscribe(observer, text("$JS.ACK.>"), none, count_message, &acks, NULL, &answers,
                     &err));
  OK(pipit_flush(observer, kPatienceMs, &err));

  Worker worker = {.client = client};
  worker.gate.may_return = !over_socket; /* an in-process callback would block the server */
  pipit_options* options = pipit_options_new();
  OK(pipit_options_set(options, text("batch_acks"), text("true"), &err));
  OK(pipit_options_set(options, text("max_messages"), text("2"), &err));
  OK(pipit_options_on_end(options, note_end, &worker, NULL, &err));
  OK(pipit_consumer_consume_with_options(client, text("S"), text("C"), options, acknowledge,
                                         &worker, NULL, &jobs, &err));
  pipit_options_free(options);
  if (over_socket) {
    AWAIT(worker.gate.calls == 1);
    /* After the login of a later connection, the server has read what the worker has written. */
    pipit_client_close(open_client(1));
    OK(pipit_flush(observer, kPatienceMs, &err));
    CHECK(acks.calls == 0);
    worker.gate.may_return = 1;
  }
  AWAIT(acks.calls == kJobs);
  request("STREAM.DELETE.S", "");
  AWAIT(worker.end_code == PIPIT_NOT_FOUND);
  pipit_sub_close(jobs);
  pipit_sub_close(answers);
}

int main(void) {
  OK(pipit_server_open(PIPIT_ABI,
                       text("listen: \"127.0.0.1:-1\", reactors: 1\n"
                            "jetstream {store_dir: \":memory:\"}"),
                       NULL, &server, &err));
  OK(pipit_server_start(server, &err));
  if (failed_checks != 0) return 1;
  (void)snprintf(url, sizeof url, "127.0.0.1:%d", pipit_server_client_port(server));
  observer = open_client(0);
  for (int over_socket = 0; over_socket < 2; ++over_socket) {
    pipit_client* client = open_client(over_socket);
    a_full_queue_refuses_a_publish(client);
    a_full_queue_refuses_a_function(client);
    wrong_use_is_refused(client);
    acknowledgements_are_batched(client, over_socket);
    pipit_client_close(client);
  }
  pipit_client_close(observer);
  pipit_server_close(server);
  return failed_checks == 0 ? 0 : 1;
}
