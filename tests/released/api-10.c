// Uses what <pipit/pipit.h> of 0.6.0 promises beyond api.c to api-9.c: handles may be closed in any
// order, and used during and after their close.
// Do not change it: each later release must build it without a warning, and it must print "ok".
#define _POSIX_C_SOURCE 200809L
#include <pipit/pipit.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

_Static_assert(PIPIT_VERSION_NUMBER >= 600 && PIPIT_ABI == 1, "the macros");

static _Thread_local pipit_error err;

static void check(int good, const char* what, int line) {
  if (good) return;
  fprintf(stderr, "api-10.c:%d: failed: %s: %s (%d)\n", line, what, err.text, err.code);
  _Exit(1);
}
static void pause_briefly(void) { nanosleep(&(struct timespec){0, 10000000}, NULL); }
#define CHECK(...) check((__VA_ARGS__) != 0, #__VA_ARGS__, __LINE__)
#define SOON(...) \
  for (int i = 0; !(__VA_ARGS__); pause_briefly()) check(++i < 2000, #__VA_ARGS__, __LINE__)

static pipit_str str(const char* text) { return (pipit_str){text, strlen(text)}; }

static atomic_int in_job, client_is_closed, ack_code, is_reading;

static void ignore(void* ctx, const pipit_msg* msg) { (void)ctx, (void)msg; }
static void drop(void* ctx, pipit_service_request* request) {
  (void)ctx, pipit_service_request_free(request);
}
static void late_job(void* client, const pipit_msg* job) {
  in_job = 1;
  SOON(client_is_closed);
  ack_code = pipit_ack_wait(client, job, 20000, &err);
}
static void exiting_job(void* ctx, const pipit_msg* job) {
  (void)ctx, (void)job;
  in_job = 2;
  pthread_exit(NULL);
}
static void* read_on(void* sub) {
  pipit_kept* kept = NULL;
  is_reading = 1;
  CHECK(pipit_sync_sub_next(sub, PIPIT_FOREVER, &kept, &err) == PIPIT_CLOSED);
  return NULL;
}

static pipit_client* connected(pipit_server* server) {
  pipit_client* client = NULL;
  CHECK(pipit_client_open(server, NULL, &client, &err) == 0);
  return client;
}

static void workers(pipit_server* server) {
  pipit_client* client = connected(server);
  pipit_kept* kept = NULL;
  pipit_sub* worker = NULL;
  CHECK(pipit_jetstream_request(client, str("STREAM.CREATE.JOBS"), str("{\"name\":\"JOBS\"}"),
                                20000, &kept, &err) == 0);
  pipit_kept_free(kept);
  CHECK(pipit_stream_publish(client, &(pipit_msg){.subject = str("JOBS")}, NULL, 20000, NULL,
                             &err) == 0);
  CHECK(pipit_consumer_create(client, str("JOBS"), &(pipit_consumer_config){.name = str("a")},
                              20000, NULL, &err) == 0);
  CHECK(pipit_consumer_create(client, str("JOBS"), &(pipit_consumer_config){.name = str("b")},
                              20000, NULL, &err) == 0);

  /* The client is closed before its worker, while a job uses it. */
  CHECK(pipit_consumer_work(client, str("JOBS"), str("a"), NULL, late_job, client, NULL, &worker,
                            &err) == 0);
  SOON(in_job == 1);
  pipit_client_close(client);
  client_is_closed = 1;
  pipit_sub_close(worker);
  CHECK(ack_code == PIPIT_CLOSED);

  /* A worker closes although its thread has exited inside a job. */
  client = connected(server);
  CHECK(pipit_consumer_work(client, str("JOBS"), str("b"), NULL, exiting_job, NULL, NULL, &worker,
                            &err) == 0);
  SOON(in_job == 2);
  pipit_sub_close(worker), pipit_client_close(client);
}

/* Closes the server first, and then uses each handle after its close. */
static void closed_handles(pipit_server* server) {
  pipit_client* const client = connected(server);
  pipit_sub* sub = NULL;
  pipit_sync_sub* queue = NULL;
  pipit_kv* kv = NULL;
  pipit_obj* obj = NULL;
  pipit_service* service = NULL;
  pipit_service_group* group = NULL;
  const pipit_endpoint_config endpoint = {.name = str("time")};
  CHECK(pipit_subscribe(client, str("a"), str(""), ignore, NULL, NULL, &sub, &err) == 0);
  CHECK(pipit_subscribe_sync(client, str("b"), str(""), NULL, &queue, &err) == 0);
  CHECK(pipit_kv_create(client, &(pipit_bucket_config){.bucket = str("lamps")}, 20000, &kv, &err) ==
        0);
  CHECK(pipit_obj_create(client, &(pipit_obj_config){.store = str("files")}, 20000, &obj, &err) ==
        0);
  CHECK(pipit_service_create(client,
                             &(pipit_service_config){.name = str("clock"), .version = str("1.0.0")},
                             NULL, NULL, NULL, &service, &err) == 0);
  CHECK(pipit_service_add_group(pipit_service_root(service), str("v1"), str(""), 0, &group, &err) ==
        0);

  pthread_t reader;
  CHECK(pthread_create(&reader, NULL, read_on, queue) == 0);
  SOON(is_reading);
  pause_briefly();
  pipit_sync_sub_close(queue);
  CHECK(pthread_join(reader, NULL) == 0 && pipit_sync_sub_drain(queue, &err) == PIPIT_CLOSED &&
        pipit_sync_sub_pending(queue) == 0);
  pipit_kv_close(kv), pipit_service_group_free(group);
  CHECK(pipit_kv_put(kv, str("hall"), str("on"), NULL, &err) == PIPIT_CLOSED);
  CHECK(pipit_service_add_endpoint(group, &endpoint, drop, NULL, NULL, &err) == PIPIT_CLOSED);

  pipit_server_close(server);
  pipit_client* none = NULL;
  CHECK(pipit_client_open(server, NULL, &none, &err) == PIPIT_CLOSED &&
        pipit_server_client_port(server) == 0);
  pipit_client_close(client);
  CHECK(pipit_publish(client, str("a"), str(""), str(""), &err) == PIPIT_CLOSED &&
        pipit_client_id(client) == pipit_client_id(NULL));
  pipit_sub_close(sub), pipit_obj_close(obj), pipit_service_close(service);
  CHECK(pipit_sub_close_after(sub, 1, &err) == PIPIT_CLOSED &&
        pipit_obj_delete(obj, str("a"), &err) == PIPIT_CLOSED);
  CHECK(pipit_service_stop(service, &err) == PIPIT_CLOSED && pipit_service_id(service).len == 0);
}

int main(void) {
  pipit_server* server = NULL;
  CHECK(pipit_server_open(PIPIT_ABI,
                          str("listen: \"127.0.0.1:-1\", jetstream { store_dir: \":memory:\" }"),
                          NULL, &server, &err) == 0);
  CHECK(pipit_server_start(server, &err) == 0);
  workers(server);
  closed_handles(server);
  puts("ok");
  return 0;
}
