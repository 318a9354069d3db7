/* Proves that C handles can be closed in any order while callbacks, jobs and another thread use them. Each call succeeds or reports
 * the end, and each context is released once. Odd seeds use a client over a socket, and every third closes from a second thread.
 *
 * $PIPIT_TEST_SEEDS is the number of orders, and $PIPIT_TEST_FIRST_SEED the first of them. */
#define _POSIX_C_SOURCE 200809L /* NOLINT(bugprone-reserved-identifier) */
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "tests/embed/check.h"

enum { PATIENCE_MS = 30000 };

/* The kinds up to SERVICE have callbacks. Those from KEPT on are data, which only their owner uses. */
enum {
  SUB,
  PEER_SUB,
  CONSUMER,
  WORKER,
  READER,
  KV_WATCH,
  OBJ_WATCH,
  SERVICE,
  GROUP,
  SYNC_SUB,
  KV,
  OBJ,
  CLIENT,
  ALIAS,
  PEER,
  SERVER,
  KEPT,
  ENTRY,
  OBJECT,
  REQUEST,
  ANSWER,
  OPTIONS,
  KINDS
};

static const pipit_str none = {NULL, 0}, name = {"work", 4};
static pipit_error err;
static pipit_server* server;
static pipit_client *client, *alias, *peer;
static pipit_sub* subs[SERVICE];
static pipit_service* service;
static pipit_service_group* group;
static pipit_sync_sub* sync_sub;
static pipit_kv* kv;
static pipit_obj* obj;
static pipit_kept* kept;
static const pipit_entry* entry;
static const pipit_object* object;
static _Atomic(pipit_service_request*) request;
static _Atomic(pipit_answer*) answer;
static pipit_options* options;

static atomic_int calls[SERVICE + 1], is_closed[KINDS], is_busy, contexts, wrong_codes;

static void pause_briefly(void) { nanosleep(&(struct timespec){0, 1000000}, NULL); }

#define AWAIT(what)                                                                  \
  do {                                                                               \
    for (int waited = 0; waited < PATIENCE_MS && !(what); ++waited) pause_briefly(); \
    CHECK(what);                                                                     \
  } while (0)

/* A socket client may time out or find no stream while its server stops. */
static void check_code(int was_closed, int code, const char* call) {
  if (code == PIPIT_CLOSED) return;
  if (!was_closed && (code == PIPIT_OK || code == PIPIT_TIMEOUT || code == PIPIT_NO_RESPONDERS))
    return;
  fprintf(stderr, "%s: %s\n", call, pipit_strerror(code));
  ++wrong_codes;
}
#define USE(kind, call)                     \
  do {                                      \
    const int was_closed = is_closed[kind]; \
    check_code(was_closed, call, #call);    \
  } while (0)

static void* context(int kind) {
  ++contexts;
  return &calls[kind];
}
static void release(void* ctx) {
  (void)ctx;
  --contexts;
}
static void ignore_revision(void* ctx, int code, uint64_t revision) {
  (void)ctx, (void)code, (void)revision;
}
static void ignore_objects(void* ctx, int code, const pipit_object* list, size_t count) {
  (void)ctx, (void)code, (void)list, (void)count;
}

static void use_all(void) {
  uint16_t port = 0;
  pipit_service_group* inner = NULL;
  USE(SERVER, pipit_server_port(server, text("client"), &port, NULL));
  USE(CLIENT, pipit_publish(client, text("unheard"), none, none, NULL));
  USE(ALIAS, pipit_publish(alias, text("unheard"), none, none, NULL));
  USE(PEER, pipit_publish(peer, text("unheard"), none, none, NULL));
  USE(SUB, pipit_sub_close_after(subs[SUB], UINT32_MAX, NULL));
  USE(KV,
      pipit_kv_put_then(kv, text("unwatched"), none, ignore_revision, context(0), release, NULL));
  USE(OBJ, pipit_obj_info_then(obj, name, ignore_objects, context(0), release, NULL));
  USE(SERVICE, pipit_service_reset_stats(service, NULL));
  USE(GROUP, pipit_service_add_group(group, name, none, 0, &inner, NULL));
  pipit_service_group_free(inner);
  (void)pipit_sync_sub_pending(sync_sub);
}

static void on_call(void* ctx) {
  if (!is_busy) return;
  ++*(atomic_int*)ctx;
  use_all();
}
static void on_msg(void* ctx, const pipit_msg* msg) {
  (void)msg;
  on_call(ctx);
}
static void on_delivery(void* ctx, const pipit_msg* msg) {
  on_call(ctx);
  USE(CLIENT, pipit_ack(client, msg, PIPIT_ACK, 0, NULL));
}
/* The first job runs until the worker's turn to close has come. */
static atomic_int has_long_job, worker_closes;
static void on_job(void* ctx, const pipit_msg* job) {
  if (!atomic_exchange(&has_long_job, 1))
    for (; !worker_closes; pause_briefly()) on_call(ctx);
  on_delivery(ctx, job);
}
static void on_entry(void* ctx, const pipit_entry* changed) {
  (void)changed;
  on_call(ctx);
}
static void on_objects(void* ctx, int code, const pipit_object* list, size_t count) {
  ignore_objects(ctx, code, list, count);
  on_call(ctx);
}
static void on_request(void* ctx, pipit_service_request* asked) {
  pipit_service_request* first = NULL;
  if (!atomic_compare_exchange_strong(&request, &first, asked)) pipit_service_request_free(asked);
  on_call(ctx);
}
static void on_login(void* ctx, const pipit_login* login, pipit_answer* given) {
  (void)ctx, (void)login;
  answer = given;
  check_code(0, pipit_login_accept(given, &(pipit_user){.name = name}, NULL), "pipit_login_accept");
}

static void* make_traffic(void* unused) {
  for (; is_busy; pause_briefly()) {
    USE(PEER, pipit_publish(peer, name, none, none, NULL));
    USE(CLIENT, pipit_publish(client, name, none, none, NULL));
    const int kv_was_closed = is_closed[KV], obj_was_closed = is_closed[OBJ];
    const int of_kv = pipit_kv_put(kv, name, name, NULL, NULL);
    const int of_obj =
        pipit_obj_put(obj, &(pipit_transfer){.name = name, .data = name}, NULL, NULL, NULL);
    /* A stopping server may refuse a write in several ways. */
    if (kv_was_closed) check_code(1, of_kv, "pipit_kv_put");
    if (obj_was_closed) check_code(1, of_obj, "pipit_obj_put");
  }
  return unused;
}

static void* read_until_closed(void* unused) {
  pipit_kept* next = NULL;
  int code = 0;
  while ((code = pipit_sync_sub_next(sync_sub, PIPIT_FOREVER, &next, NULL)) == 0)
    pipit_kept_free(next);
  check_code(1, code, "pipit_sync_sub_next");
  return unused;
}

static void open_stream(int over_socket) {
  const pipit_str config = text(
      "listen: '127.0.0.1:-1', reactors: 2, authorization { timeout: 30 }\n"
      "jetstream { store_dir: ':memory:' }");
  OK(pipit_server_open_with_login(PIPIT_ABI, config, NULL,
                                  &(pipit_login_hook){.on_login = on_login}, &server, &err));
  OK(pipit_server_start(server, &err));
  char url[32];
  snprintf(url, sizeof url, "127.0.0.1:%d", pipit_server_client_port(server));
  const pipit_connect_options remote = {.timeout_ms = PATIENCE_MS, .no_reconnect = 1};
  OK(over_socket ? pipit_connect_url(PIPIT_ABI, text(url), &remote, &client, &err)
                 : pipit_connect(server, NULL, &client, &err));
  OK(pipit_stream_create(client, &(pipit_stream_config){.name = name}, PATIENCE_MS, NULL, &err));
  OK(pipit_consumer_create(client, name, &(pipit_consumer_config){.name = name}, PATIENCE_MS, NULL,
                           &err));
  OK(pipit_stream_publish(client, &(pipit_msg){.subject = name}, NULL, PATIENCE_MS, NULL, &err));
}

static void open_all(int over_socket) {
  const pipit_str second = text("second");
  open_stream(over_socket);
  OK(pipit_connect(server, NULL, &peer, &err));
  OK(pipit_client_in_domain(client, none, &alias, &err));
  OK(pipit_consumer_create(client, name, &(pipit_consumer_config){.name = second}, PATIENCE_MS,
                           NULL, &err));
  OK(pipit_stream_message(client, name, 1, none, PATIENCE_MS, &kept, NULL, NULL, &err));
  OK(pipit_kv_create(alias, &(pipit_bucket_config){.bucket = name}, PATIENCE_MS, &kv, &err));
  OK(pipit_kv_put(kv, name, name, NULL, &err));
  OK(pipit_kv_get(kv, name, 0, &entry, &err));
  OK(pipit_obj_create(client, &(pipit_obj_config){.store = name}, PATIENCE_MS, &obj, &err));
  OK(pipit_obj_put(obj, &(pipit_transfer){.name = name, .data = name}, NULL, &object, &err));
  options = pipit_options_new();
  OK(pipit_options_set(options, text("concurrency"), text("2"), &err));
  OK(pipit_subscribe(client, name, none, on_msg, context(SUB), release, &subs[SUB], &err));
  OK(pipit_sub_close_after(subs[SUB], UINT32_MAX, &err)); /* more than UNSUB can express */
  OK(pipit_subscribe(peer, name, none, on_msg, context(PEER_SUB), release, &subs[PEER_SUB], &err));
  OK(pipit_subscribe_sync(client, name, none, NULL, &sync_sub, &err));
  OK(pipit_consumer_consume(client, name, second, on_delivery, NULL, context(CONSUMER), release,
                            &subs[CONSUMER], &err));
  OK(pipit_consumer_work(client, name, name, options, on_job, context(WORKER), release,
                         &subs[WORKER], &err));
  OK(pipit_stream_read_ordered(client, name, NULL, PATIENCE_MS, on_msg, context(READER), release,
                               &subs[READER], &err));
  OK(pipit_kv_watch(kv, &(pipit_watch_options){.pattern = name}, on_entry, NULL, context(KV_WATCH),
                    release, &subs[KV_WATCH], &err));
  OK(pipit_obj_watch(obj, 0, on_objects, NULL, context(OBJ_WATCH), release, &subs[OBJ_WATCH],
                     &err));
  OK(pipit_service_create(client, &(pipit_service_config){.name = name, .version = text("1.0.0")},
                          NULL, NULL, NULL, &service, &err));
  OK(pipit_service_add_group(pipit_service_root(service), none, none, 0, &group, &err));
  OK(pipit_service_add_endpoint(group, &(pipit_endpoint_config){.name = name}, on_request,
                                context(SERVICE), release, &err));
}

static void close_one(int kind) {
  if (kind == WORKER) worker_closes = 1;
  switch (kind) {
    case SERVICE:
      pipit_service_close(service);
      break;
    case GROUP:
      pipit_service_group_free(group);
      break;
    case SYNC_SUB:
      pipit_sync_sub_close(sync_sub);
      break;
    case KV:
      pipit_kv_close(kv);
      break;
    case OBJ:
      pipit_obj_close(obj);
      break;
    case CLIENT:
      pipit_client_close(client);
      break;
    case ALIAS:
      pipit_client_close(alias);
      break;
    case PEER:
      pipit_client_close(peer);
      break;
    case SERVER:
      pipit_server_close(server);
      break;
    case KEPT:
      pipit_kept_free(kept);
      break;
    case ENTRY:
      pipit_entry_free(entry);
      break;
    case OBJECT:
      pipit_object_free(object);
      break;
    case REQUEST:
      pipit_service_request_free(request);
      break;
    case ANSWER:
      pipit_answer_free(atomic_exchange(&answer, NULL));
      break;
    case OPTIONS:
      pipit_options_free(options);
      break;
    default:
      pipit_sub_close(subs[kind]);
  }
  is_closed[kind] = 1;
}

static atomic_int next_to_close;
static void* close_in_order(void* order) {
  for (int at = next_to_close++; at < KINDS; at = next_to_close++) {
    close_one(((const int*)order)[at]);
    use_all();
  }
  return NULL;
}

static void play(unsigned seed) {
  int order[KINDS] = {0};
  uint64_t state = seed;
  for (int kind = 0; kind < KINDS; ++kind) {
    state = state * 6364136223846793005U + 1442695040888963407U;
    const int other = (int)(state >> 33U) % (kind + 1);
    order[kind] = order[other];
    order[other] = kind;
    is_closed[kind] = 0;
    if (kind <= SERVICE) calls[kind] = 0;
  }
  request = NULL;
  next_to_close = has_long_job = worker_closes = 0;
  open_all(seed % 2 == 1);
  if (failed_checks > 0) _Exit(1);
  is_busy = 1;
  pthread_t threads[3];
  CHECK(pthread_create(&threads[0], NULL, make_traffic, NULL) == 0);
  CHECK(pthread_create(&threads[1], NULL, read_until_closed, NULL) == 0);
  for (int kind = 0; kind <= SERVICE; ++kind) AWAIT(calls[kind] > 0);
  if (seed % 3 == 0) CHECK(pthread_create(&threads[2], NULL, close_in_order, order) == 0);
  close_in_order(order);
  is_busy = 0;
  for (int n = 0; n < (seed % 3 == 0 ? 3 : 2); ++n) pthread_join(threads[n], NULL);
  AWAIT(contexts == 0);
  CHECK(wrong_codes == 0);
}

/* It opens more handles than one slot of the library's table has generations. */
static void a_closed_handle_never_means_a_later_one(void) {
  open_stream(0);
  OK(pipit_client_in_domain(client, none, &alias, &err));
  pipit_client_close(alias);
  for (int n = 0; n < 140000 && failed_checks == 0; ++n) {
    OK(pipit_client_in_domain(client, none, &peer, &err));
    CHECK(pipit_client_closed(alias) && !pipit_client_closed(peer));
    pipit_client_close(peer);
  }
  pipit_client_close(client);
  pipit_server_close(server);
  CHECK(pipit_client_open(server, NULL, &peer, NULL) == PIPIT_CLOSED && peer == NULL);
}

#ifdef __GLIBC__ /* Other C libraries do not unwind an exiting thread. */
static void exit_thread(void* ctx, const pipit_msg* job) {
  (void)job;
  pthread_exit(ctx);
}
static void on_end(void* has_ended, const pipit_error* why) {
  *(atomic_int*)has_ended = strstr(why->text, "exited inside a job") != NULL;
}

static void a_thread_exits_inside_a_job(void) {
  atomic_int has_ended = 0;
  size_t count = 0;
  open_stream(0);
  options = pipit_options_new();
  OK(pipit_options_on_end(options, on_end, &has_ended, NULL, &err));
  OK(pipit_consumer_work(client, name, name, options, exit_thread, context(WORKER), release,
                         &subs[WORKER], &err));
  AWAIT(has_ended);
  pipit_sub_close(subs[WORKER]);
  CHECK(contexts == 0);
  OK(pipit_consumer_fetch(client, name, name, 1, PATIENCE_MS / 2, &kept, &count, &err));
  CHECK(count == 1);
  if (count == 1) pipit_kept_free(kept);
  pipit_options_free(options);
  pipit_client_close(client);
  pipit_server_close(server);
}
#endif

static unsigned from_environment(const char* variable, unsigned usual) {
  const char* const value = getenv(variable);
  return value == NULL ? usual : (unsigned)strtoul(value, NULL, 10);
}

int main(void) {
  const unsigned first = from_environment("PIPIT_TEST_FIRST_SEED", 1);
  const unsigned count = from_environment("PIPIT_TEST_SEEDS", 12);
  for (unsigned seed = first; seed < first + count && failed_checks == 0; ++seed) {
    fprintf(stderr, "seed %u\n", seed);
    play(seed);
  }
  a_closed_handle_never_means_a_later_one();
#ifdef __GLIBC__
  a_thread_exits_inside_a_job();
#endif
  return failed_checks == 0 ? 0 : 1;
}
