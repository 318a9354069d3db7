/* Proves streams, consumers and key-value buckets through the C interface, and that every release is
 * called once; also without a disk, and beside a child of fork(). */
#define _POSIX_C_SOURCE 200809L
#include <arpa/inet.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "tests/embed/check.h"

enum { kLongMs = 20000 };

/* What callbacks of this test count, on whatever thread. */
typedef struct {
  atomic_int calls, ends, released;
  pipit_client* client;
  char text[256];
} probe;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;

static void add(atomic_int* count) {
  pthread_mutex_lock(&mutex);
  ++*count;
  pthread_cond_broadcast(&changed);
  pthread_mutex_unlock(&mutex);
}
static void wait_for(const atomic_int* count, int wanted) {
  struct timespec limit;
  clock_gettime(CLOCK_REALTIME, &limit);
  limit.tv_sec += kLongMs / 1000;
  pthread_mutex_lock(&mutex);
  while (*count < wanted && pthread_cond_timedwait(&changed, &mutex, &limit) == 0) {
  }
  pthread_mutex_unlock(&mutex);
  CHECK(*count == wanted);
}

static void on_release(void* ctx) { add(&((probe*)ctx)->released); }
static void on_end(void* ctx, const pipit_error* why) {
  CHECK(why->code == PIPIT_NOT_FOUND);
  add(&((probe*)ctx)->ends);
}
static void on_message(void* ctx, const pipit_msg* msg) {
  probe* p = ctx;
  pipit_error err;
  OK(pipit_ack(p->client, msg, PIPIT_ACK, 0, &err));
  add(&p->calls);
}
static void on_ack(void* ctx, int code, const pipit_pub_ack* ack) {
  CHECK(code == 0 && ack->seq > 0);
  add(&((probe*)ctx)->calls);
}
static void on_entry(void* ctx, const pipit_entry* entry) {
  probe* p = ctx;
  const size_t used = strlen(p->text);
  if (entry == NULL)
    snprintf(p->text + used, sizeof p->text - used, "-- ");
  else
    snprintf(p->text + used, sizeof p->text - used, "%.*s=%.*s ", (int)entry->key.len,
             entry->key.data, (int)entry->value.len, entry->value.len > 0 ? entry->value.data : "");
  add(&p->calls);
}
static void on_stream(void* ctx, const pipit_stream_info* stream) {
  CHECK(same(stream->name, "ORDERS"));
  add(&((probe*)ctx)->calls);
}
static void on_consumer(void* ctx, const pipit_consumer_info* consumer) {
  CHECK(strcmp(consumer->name, "worker") == 0);
  add(&((probe*)ctx)->calls);
}

static void streams(pipit_client* client) {
  pipit_error err;
  const pipit_str subjects[] = {text("orders.*")};
  pipit_stream_config config = {0};
  config.name = text("ORDERS");
  config.subjects = subjects;
  config.subject_count = 1;
  config.storage = PIPIT_STORAGE_MEMORY;
  pipit_stream_info info;
  OK(pipit_stream_create(client, &config, kLongMs, &info, &err));
  CHECK(info.created_ns > 0 && info.messages == 0);
  config.retention = 7;
  CHECK(pipit_stream_create(client, &config, kLongMs, NULL, &err) == PIPIT_INVALID_ARGUMENT);
  config.retention = PIPIT_RETAIN_LIMITS;
  config.max_msgs = 100;
  OK(pipit_stream_update(client, &config, kLongMs, NULL, &err));
  CHECK(pipit_stream_get(client, text("NONE"), kLongMs, &info, &err) == PIPIT_NOT_FOUND);
  CHECK(err.sys_errno == 10059);
  CHECK(strcmp(err.text, "pipit_stream_get: stream not found") == 0);

  static probe p;
  p.client = client;
  pipit_msg msg = {0};
  msg.subject = text("orders.new");
  msg.payload = text("one");
  pipit_publish_options options = {0};
  options.id = text("1");
  options.has_last_seq = 1;
  pipit_pub_ack ack;
  OK(pipit_stream_publish(client, &msg, &options, kLongMs, &ack, &err));
  CHECK(ack.seq == 1 && !ack.duplicate);
  options.id = text("");
  CHECK(pipit_stream_publish(client, &msg, &options, kLongMs, &ack, &err) == PIPIT_CONFLICT);
  OK(pipit_stream_publish_then(client, &msg, NULL, kLongMs, on_ack, &p, on_release, &err));
  wait_for(&p.calls, 1);

  pipit_consumer_config worker = {0};
  worker.name = text("worker");
  OK(pipit_consumer_create(client, text("ORDERS"), &worker, kLongMs, NULL, &err));
  pipit_kept* got[5];
  size_t count = 0;
  OK(pipit_consumer_fetch(client, text("ORDERS"), text("worker"), 5, kLongMs, got, &count, &err));
  CHECK(count == 2);
  pipit_delivery place;
  OK(pipit_delivery_of(pipit_kept_msg(got[1]), &place, &err));
  CHECK(place.stream_seq == 2 && place.attempt == 1 && same(place.consumer, "worker"));
  OK(pipit_ack_wait(client, pipit_kept_msg(got[0]), kLongMs, &err));
  OK(pipit_ack(client, pipit_kept_msg(got[1]), PIPIT_NAK, 0, &err));
  for (size_t i = 0; i < count; ++i) pipit_kept_free(got[i]);

  pipit_sub* sub = NULL;
  OK(pipit_consumer_consume(client, text("ORDERS"), text("worker"), on_message, on_end, &p,
                            on_release, &sub, &err));
  wait_for(&p.calls, 2);
  OK(pipit_stream_list(client, text(""), kLongMs, on_stream, &p, &err));
  OK(pipit_consumer_list(client, text("ORDERS"), kLongMs, on_consumer, &p, &err));
  CHECK(p.calls == 4);

  static probe drained;
  pipit_sub* other = NULL;
  pipit_consume_options one = {0};
  one.max_messages = 1;
  OK(pipit_consumer_consume_with(client, text("ORDERS"), text("worker"), &one, on_message, NULL,
                                 &drained, on_release, &other, &err));
  OK(pipit_sub_drain(other, kLongMs, &err));
  pipit_sub_close(other);
  wait_for(&drained.released, 1);
  OK(pipit_consumer_consume_with(client, text("ORDERS"), text("worker"), NULL, on_message, NULL,
                                 &drained, on_release, &other, &err));
  /* Called when it is done, and released. */
  OK(pipit_sub_drain_then(other, on_release, &drained, on_release, &err));
  wait_for(&drained.released, 3);
  pipit_sub_close(other);
  wait_for(&drained.released, 4);

  OK(pipit_consumer_delete(client, text("ORDERS"), text("worker"), kLongMs, &err));
  wait_for(&p.ends, 1);
  pipit_sub_close(sub);
  wait_for(&p.released, 2);

  pipit_kept* stored = NULL;
  uint64_t seq = 0;
  int64_t time_ns = 0;
  OK(pipit_stream_message(client, text("ORDERS"), 0, text("orders.new"), kLongMs, &stored, &seq,
                          &time_ns, &err));
  CHECK(seq == 2 && time_ns > 0 && same(pipit_kept_msg(stored)->payload, "one"));
  pipit_kept_free(stored);
  uint64_t purged = 0;
  OK(pipit_stream_purge(client, text("ORDERS"), text(""), 1, kLongMs, &purged, &err));
  CHECK(purged == 1);
  OK(pipit_stream_delete(client, text("ORDERS"), kLongMs, &err));
}

static void buckets(pipit_client* client) {
  pipit_error err;
  pipit_bucket_config config = {0};
  config.bucket = text("colours");
  config.history = 2;
  pipit_kv *kv = NULL, *again = NULL;
  OK(pipit_kv_create(client, &config, kLongMs, &kv, &err));
  OK(pipit_kv_open(client, text("colours"), kLongMs, &again, &err));
  uint64_t revision = 0;
  OK(pipit_kv_put(kv, text("sky"), text("grey"), &revision, &err));
  CHECK(revision == 1);
  OK(pipit_kv_update(kv, text("sky"), text("blue"), 1, NULL, &err));
  CHECK(pipit_kv_update(kv, text("sky"), text("red"), 1, NULL, &err) == PIPIT_CONFLICT);
  CHECK(pipit_kv_create_key(kv, text("sky"), text("red"), 0, NULL, &err) == PIPIT_CONFLICT);
  OK(pipit_kv_create_key(again, text("sea"), text("green"), 0, NULL, &err));
  const pipit_entry* entry = NULL;
  OK(pipit_kv_get(again, text("sky"), 0, &entry, &err));
  CHECK(same(entry->value, "blue") && entry->revision == 2 && entry->operation == PIPIT_PUT);
  pipit_entry_free(entry);
  OK(pipit_kv_get(again, text("sky"), 1, &entry, &err));
  CHECK(same(entry->value, "grey"));
  pipit_entry_free(entry);

  static probe watch, listed;
  pipit_sub* sub = NULL;
  OK(pipit_kv_watch(kv, NULL, on_entry, on_end, &watch, on_release, &sub, &err));
  wait_for(&watch.calls, 3);
  OK(pipit_kv_delete(kv, text("sea"), 0, NULL, &err));
  wait_for(&watch.calls, 4);
  CHECK(strcmp(watch.text, "sky=blue sea=green -- sea= ") == 0);
  OK(pipit_kv_keys(kv, text(""), on_entry, &listed, &err));
  OK(pipit_kv_history(kv, text("sky"), on_entry, &listed, &err));
  CHECK(strcmp(listed.text, "sky= sky=grey sky=blue ") == 0);
  CHECK(pipit_kv_get(kv, text("sea"), 0, &entry, &err) == PIPIT_NOT_FOUND && entry == NULL);
  OK(pipit_kv_delete_bucket(client, text("colours"), kLongMs, &err));
  wait_for(&watch.ends, 1);
  pipit_sub_close(sub);
  wait_for(&watch.released, 1);
  pipit_kv_close(again);
  pipit_kv_close(kv);
}

static void domains(pipit_client* client) {
  pipit_error err;
  pipit_client *here = NULL, *nowhere = NULL;
  OK(pipit_client_in_domain(client, text("here"), &here, &err));
  OK(pipit_client_in_domain(client, text("nowhere"), &nowhere, &err));
  pipit_bucket_config config = {0};
  config.bucket = text("far");
  pipit_kv* kv = NULL;
  pipit_obj* obj = NULL;
  CHECK(pipit_kv_create(nowhere, &config, kLongMs, &kv, &err) == PIPIT_NO_RESPONDERS);
  CHECK(pipit_obj_open(nowhere, text("far"), kLongMs, &obj, &err) == PIPIT_NO_RESPONDERS);
  CHECK(pipit_stream_delete(nowhere, text("KV_far"), kLongMs, &err) == PIPIT_NO_RESPONDERS);
  OK(pipit_kv_create(here, &config, kLongMs, &kv, &err));
  pipit_client_close(here);
  pipit_client_close(nowhere);
  OK(pipit_kv_put(kv, text("a"), text("1"), NULL, &err));
  pipit_kv_close(kv);
  OK(pipit_kv_delete_bucket(client, text("far"), kLongMs, &err));
  CHECK(pipit_client_in_domain(NULL, text("here"), &here, &err) == PIPIT_INVALID_ARGUMENT);
}

static void wrong_use(pipit_client* client) {
  pipit_error err;
  pipit_kv* kv = NULL;
  pipit_sub* sub = NULL;
  static probe p;
  const pipit_str broken = {NULL, 3};
  CHECK(pipit_stream_create(NULL, NULL, 1, NULL, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_stream_get(client, broken, 1, NULL, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_kv_open(client, text("a b"), 1, &kv, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_kv_put(NULL, text("a"), text(""), NULL, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_consumer_consume(client, text("S"), text("c"), NULL, NULL, &p, on_release, &sub,
                               &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_kv_watch(NULL, NULL, on_entry, NULL, &p, on_release, &sub, &err) ==
        PIPIT_INVALID_ARGUMENT);
  CHECK(p.released == 2);
  CHECK(pipit_consumer_consume_with(client, text("S"), broken, NULL, on_message, NULL, &p,
                                    on_release, &sub, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_sub_drain_then(NULL, on_release, &p, on_release, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(pipit_sub_drain(NULL, 1, &err) == PIPIT_INVALID_ARGUMENT);
  CHECK(p.released == 4);
  pipit_msg msg = {0};
  CHECK(pipit_ack(client, &msg, PIPIT_ACK, 0, &err) == PIPIT_INVALID_ARGUMENT);
  pipit_kv_close(NULL);
  pipit_entry_free(NULL);
}

/* A server that the caller drives: everything by callbacks, on this thread. */
typedef struct {
  probe p;
  pipit_kv* kv;
} hands;

static void on_code(void* ctx, int code) {
  CHECK(code == 0);
  add(&((hands*)ctx)->p.calls);
}
static void on_value(void* ctx, int code, const pipit_entry* entry) {
  CHECK(code == 0 && same(entry->value, "blue") && entry->revision == 1);
  add(&((hands*)ctx)->p.calls);
}
static void on_revision(void* ctx, int code, uint64_t revision) {
  hands* h = ctx;
  pipit_error err;
  CHECK(code == 0 && revision == 1);
  OK(pipit_kv_get_then(h->kv, text("sky"), on_value, h, on_release, &err));
}
static void on_kv(void* ctx, int code, pipit_kv* kv) {
  hands* h = ctx;
  pipit_error err;
  CHECK(code == 0);
  h->kv = kv;
  OK(pipit_kv_put_then(kv, text("sky"), text("blue"), on_revision, h, on_release, &err));
}

static void driven(const char* config) {
  pipit_error err;
  pipit_server* server = NULL;
  pipit_client* client = NULL;
  pipit_hooks hooks = {0};
  hooks.caller_driven = 1;
  OK(pipit_server_open(PIPIT_ABI, text(config), &hooks, &server, &err));
  OK(pipit_server_start(server, &err));
  OK(pipit_connect(server, NULL, &client, &err));
  static hands h;
  pipit_stream_config stream = {0};
  stream.name = text("S");
  CHECK(pipit_stream_create(client, &stream, kLongMs, NULL, &err) == PIPIT_INVALID_ARGUMENT);
  OK(pipit_stream_create_then(client, &stream, kLongMs, on_code, &h, on_release, &err));
  pipit_consumer_config consumer = {0};
  consumer.name = text("c");
  OK(pipit_consumer_create_then(client, text("S"), &consumer, kLongMs, on_code, &h, on_release,
                                &err));
  pipit_bucket_config bucket = {0};
  bucket.bucket = text("colours");
  OK(pipit_kv_create_then(client, &bucket, kLongMs, on_kv, &h, on_release, &err));
  for (int turns = 0; h.p.calls < 3 && turns < 100000; ++turns) {
    const int64_t timeout = pipit_server_timeout(server);
    struct pollfd watched = {pipit_server_fd(server), POLLIN, 0};
    poll(&watched, 1, timeout < 0 || timeout > kLongMs ? kLongMs : (int)timeout);
    OK(pipit_server_poll(server, &err));
  }
  CHECK(h.p.calls == 3);
  pipit_kv_close(h.kv);
  pipit_client_close(client);
  pipit_server_close(server);
  CHECK(h.p.released == 5);
}

#define NO_DISK "jetstream { store_dir: \":memory:\" }\n"
#define LITTLE_ROOM "max_payload: 64KB\nmax_pending: 256KB\n" NO_DISK

typedef struct {
  pipit_server* server;
  pipit_client* client;
} world;

static world open_world(const char* config, int caller_driven) {
  pipit_error err;
  world w = {NULL, NULL};
  pipit_hooks hooks = {0};
  hooks.caller_driven = caller_driven;
  hooks.dont_listen = strstr(config, "port:") == NULL;
  OK(pipit_server_open(PIPIT_ABI, text(config), &hooks, &w.server, &err));
  if (w.server == NULL) exit(1);
  OK(pipit_server_start(w.server, &err));
  OK(pipit_connect(w.server, NULL, &w.client, &err));
  return w;
}

static void close_world(world w) {
  pipit_client_close(w.client);
  pipit_server_close(w.server);
}

/* The file stream S takes the subject S. */
static void create_stream(pipit_client* client, int64_t max_msgs) {
  pipit_error err;
  pipit_stream_config stream = {0};
  stream.name = text("S");
  stream.max_msgs = max_msgs;
  OK(pipit_stream_create(client, &stream, kLongMs, NULL, &err));
}

static int store(pipit_client* client, pipit_str payload, pipit_error* err) {
  pipit_msg msg = {0};
  msg.subject = text("S");
  msg.payload = payload;
  return pipit_stream_publish(client, &msg, NULL, kLongMs, NULL, err);
}

static void create_consumer(pipit_client* client, const char* name) {
  pipit_error err;
  pipit_consumer_config consumer = {0};
  consumer.name = text(name);
  OK(pipit_consumer_create(client, text("S"), &consumer, kLongMs, NULL, &err));
}

/* 50 KB that differ for each `seed`, with a run of zeros. Valid until the next call. */
static pipit_str large_value(unsigned seed) {
  static char bytes[50000];
  for (unsigned i = 0; i < sizeof bytes; ++i) bytes[i] = (char)(i < 35000 ? 0 : i * 7 + seed);
  const pipit_str value = {bytes, sizeof bytes};
  return value;
}

static void count_message(void* ctx, const pipit_msg* msg) {
  (void)msg;
  add(&((probe*)ctx)->calls);
}

/* As under Asio: the wait is armed first, and a handler of the host publishes later. */
static void own_publish_ends_the_wait(void) {
  pipit_error err;
  const world w = open_world("", 1);
  static probe p;
  pipit_sub* sub = NULL;
  OK(pipit_subscribe(w.client, text("a"), text(""), count_message, &p, NULL, &sub, &err));
  struct pollfd watched = {pipit_server_fd(w.server), POLLIN, 0};
  for (int round = 1; round <= 3; ++round) {
    while (pipit_server_timeout(w.server) == 0 || poll(&watched, 1, 0) == 1)
      OK(pipit_server_poll(w.server, &err));
    OK(pipit_publish(w.client, text("a"), text(""), text("x"), &err));
    CHECK(poll(&watched, 1, 0) == 1);
    OK(pipit_server_poll(w.server, &err));
    CHECK(p.calls == round);
  }
  pipit_sub_close(sub);
  close_world(w);
}

/* `calls` counts all outcomes, `ends` the failures. */
static void count_value(void* ctx, int code, const pipit_entry* entry) {
  probe* p = ctx;
  CHECK(code == PIPIT_SLOW_CONSUMER || (code == 0 && entry->value.len == 50000));
  if (code != 0) add(&p->ends);
  add(&p->calls);
}

enum { kAtOnce = 20 };

/* On the client's own thread, so that all replies are there before a callback runs. */
static void get_many(void* ctx, const pipit_msg* msg) {
  (void)msg;
  hands* h = ctx;
  pipit_error err;
  for (int i = 0; i < kAtOnce; ++i)
    OK(pipit_kv_get_then(h->kv, text("k"), count_value, &h->p, NULL, &err));
}

static void replies_fail_singly(void) {
  pipit_error err;
  const world w = open_world(LITTLE_ROOM, 0);
  static hands h;
  pipit_bucket_config bucket = {0};
  bucket.bucket = text("b");
  OK(pipit_kv_create(w.client, &bucket, kLongMs, &h.kv, &err));
  OK(pipit_kv_put(h.kv, text("k"), large_value(0), NULL, &err));
  pipit_sub* sub = NULL;
  OK(pipit_subscribe(w.client, text("go"), text(""), get_many, &h, NULL, &sub, &err));
  for (int round = 1; round <= 2; ++round) {
    OK(pipit_publish(w.client, text("go"), text(""), text(""), &err));
    wait_for(&h.p.calls, kAtOnce * round);
    CHECK(h.p.calls - h.p.ends >= 4 * round && !pipit_client_closed(w.client));
  }
  pipit_sub_close(sub);
  pipit_kv_close(h.kv);
  close_world(w);
}

static pipit_sub* workers[kAtOnce];

static void consume_many(void* ctx, const pipit_msg* msg) {
  (void)msg;
  probe* p = ctx;
  pipit_error err;
  for (int i = 0; i < kAtOnce; ++i)
    OK(pipit_consumer_consume(p->client, text("S"), text("c"), on_message, NULL, p, NULL,
                              &workers[i], &err));
}

static void pulled_messages_wait(void) {
  pipit_error err;
  const world w = open_world(LITTLE_ROOM, 0);
  static probe p;
  p.client = w.client;
  create_stream(w.client, 0);
  create_consumer(w.client, "c");
  for (unsigned i = 0; i < 2 * kAtOnce; ++i) OK(store(w.client, large_value(i), &err));
  pipit_sub* sub = NULL;
  OK(pipit_subscribe(w.client, text("go"), text(""), consume_many, &p, NULL, &sub, &err));
  OK(pipit_publish(w.client, text("go"), text(""), text(""), &err));
  wait_for(&p.calls, 2 * kAtOnce);
  CHECK(!pipit_client_closed(w.client));
  pipit_sub_close(sub);
  for (int i = 0; i < kAtOnce; ++i) pipit_sub_close(workers[i]);
  close_world(w);
}

/* With a subscriber to everything, the server never says that nobody listens. */
static void deleted_consumer(void) {
  pipit_error err;
  const world w = open_world(NO_DISK, 0);
  static probe all, consumed;
  pipit_sub *everything = NULL, *sub = NULL;
  OK(pipit_subscribe(w.client, text(">"), text(""), count_message, &all, NULL, &everything, &err));
  create_stream(w.client, 0);
  create_consumer(w.client, "c");
  OK(store(w.client, text("job"), &err));
  pipit_kept* job = NULL;
  size_t count = 0;
  OK(pipit_consumer_fetch(w.client, text("S"), text("c"), 1, kLongMs, &job, &count, &err));
  OK(pipit_consumer_consume(w.client, text("S"), text("c"), count_message, on_end, &consumed, NULL,
                            &sub, &err));
  OK(pipit_consumer_delete(w.client, text("S"), text("c"), kLongMs, &err));
  CHECK(pipit_ack_wait(w.client, pipit_kept_msg(job), kLongMs, &err) == PIPIT_NOT_FOUND);
  wait_for(&consumed.ends, 1);
  OK(pipit_sub_drain(sub, kLongMs, &err));
  pipit_kept_free(job);
  pipit_sub_close(sub);
  pipit_sub_close(everything);
  close_world(w);
}

#define PORT_AND_FOLDER "host: 127.0.0.1\nport: %d\njetstream { store_dir: \"%s\" }\n"

static void child_holds_nothing(const char* folder) {
  char config[256];
  snprintf(config, sizeof config, PORT_AND_FOLDER, -1, folder);
  const world first = open_world(config, 0);
  const uint16_t port = pipit_server_client_port(first.server);
  struct sockaddr_in address = {0};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  struct pollfd peer = {socket(AF_INET, SOCK_STREAM, 0), POLLIN, 0};
  CHECK(connect(peer.fd, (const struct sockaddr*)&address, sizeof address) == 0);
  CHECK(poll(&peer, 1, kLongMs) == 1);

  int gate[2];
  CHECK(pipe(gate) == 0);
  char heard[4096];
  const pid_t child = fork();
  if (child == 0) {
    close(gate[1]);
    _exit(read(gate[0], heard, 1) == 0 ? 0 : 1);
  }
  close_world(first);
  ssize_t got = 1;
  while (got > 0 && poll(&peer, 1, kLongMs) == 1) got = read(peer.fd, heard, sizeof heard);
  CHECK(got <= 0);
  close(peer.fd);
#ifdef __linux__ /* other systems cannot end a listening socket for the child */
  snprintf(config, sizeof config, PORT_AND_FOLDER, port, folder);
#endif
  close_world(open_world(config, 0));
  close(gate[0]);
  close(gate[1]);
  CHECK(waitpid(child, NULL, 0) == child);
}

/* Each server has streams of its own. They get several times what the store has room for. */
static void servers_without_disk(void) {
  pipit_error err;
  enum { kServers = 8, kKept = 20, kSent = 600 };
  world all[kServers];
  for (unsigned i = 0; i < kServers; ++i) {
    all[i] = open_world("memory_limit: 32MB\n" NO_DISK, 0);
    create_stream(all[i].client, kKept);
    for (unsigned n = 1; n <= (i == 0 ? kSent : i); ++n)
      OK(store(all[i].client, large_value(n), &err));
  }
  for (unsigned i = 0; i < kServers; ++i) {
    pipit_stream_info info;
    OK(pipit_stream_get(all[i].client, text("S"), kLongMs, &info, &err));
    CHECK(info.last_seq == (i == 0 ? kSent : i) && info.messages == (i == 0 ? kKept : i));
    for (uint64_t seq = info.first_seq; seq <= info.last_seq; ++seq) {
      pipit_kept* stored = NULL;
      OK(pipit_stream_message(all[i].client, text("S"), seq, text(""), kLongMs, &stored, NULL, NULL,
                              &err));
      const pipit_str sent = large_value((unsigned)seq);
      const pipit_msg* const msg = pipit_kept_msg(stored);
      CHECK(msg != NULL && msg->payload.len == sent.len &&
            memcmp(msg->payload.data, sent.data, sent.len) == 0);
      pipit_kept_free(stored);
    }
    close_world(all[i]);
  }
  CHECK(access(":memory:", F_OK) != 0);
}

/* max_file_store is larger than memory_limit allows. */
static void full_store_without_disk(void) {
  pipit_error err;
  const world w = open_world(
      "memory_limit: 32MB\njetstream { store_dir: \":memory:\", max_file_store: 1GB }\n", 0);
  create_stream(w.client, 0);
  unsigned stored = 0;
  while (stored < 1000 && store(w.client, large_value(stored), &err) == 0) ++stored;
  CHECK(stored > 200 && stored < 400);
  pipit_stream_info info;
  OK(pipit_stream_get(w.client, text("S"), kLongMs, &info, &err));
  CHECK(info.messages == stored);
  close_world(w);
}

static void imports_only_when_asked(const char* folder) {
  char line[512];
  snprintf(
      line, sizeof line,
      "cd '%s' && mkdir -p 'old/jetstream/$G/streams/OLD' && "
      "printf '{\"name\":\"OLD\",\"storage\":\"file\"}' >'old/jetstream/$G/streams/OLD/meta.inf'",
      folder);
  CHECK(system(line) == 0);
  for (int asked = 0; asked < 2; ++asked) {
    snprintf(line, sizeof line, "jetstream { store_dir: \"%s/old\"%s }\n", folder,
             asked ? ", import_nats_store: true" : "");
    const world w = open_world(line, 0);
    pipit_error err;
    pipit_stream_info info;
    CHECK(pipit_stream_get(w.client, text("OLD"), kLongMs, &info, &err) ==
          (asked ? 0 : PIPIT_NOT_FOUND));
    close_world(w);
  }
}

static void on_replayed(void* ctx, int code, const pipit_replayed* done) {
  CHECK(code == 0 && done->replayed == 0 && done->skipped == 1);
  add(&((probe*)ctx)->calls);
}

static void dead_letters(pipit_client* client) {
  pipit_error err;
  const pipit_str queue = text("FAILING"), dead = text("DEAD"), name = text("c");
  pipit_stream_config config = {0};
  config.name = queue;
  OK(pipit_stream_create(client, &config, kLongMs, NULL, &err));
  config.name = dead;
  config.more = text("\"metadata\":{\"pipit.dead_letters_of\":\"FAILING\"}");
  OK(pipit_stream_create(client, &config, kLongMs, NULL, &err));
  pipit_consumer_config worker = {0};
  worker.name = name;
  worker.max_deliver = worker.max_ack_pending = 1;
  OK(pipit_consumer_create(client, queue, &worker, kLongMs, NULL, &err));
  pipit_msg msg = {0};
  msg.subject = queue;
  pipit_kept* job = NULL;
  size_t count = 0;
  pipit_dead_letter letter;
  CHECK(pipit_dead_letter_of(&msg, &letter, &err) == PIPIT_INVALID_ARGUMENT);
  OK(pipit_stream_publish(client, &msg, NULL, kLongMs, NULL, &err));
  OK(pipit_consumer_fetch(client, queue, name, 1, kLongMs, &job, &count, &err));
  OK(pipit_ack(client, pipit_kept_msg(job), PIPIT_NAK, 0, &err));
  pipit_kept_free(job);
  /* A reader of the receiver gets the letter once it is stored. */
  pipit_consumer_config reader = {0};
  reader.name = name;
  OK(pipit_consumer_create(client, dead, &reader, kLongMs, NULL, &err));
  OK(pipit_consumer_fetch(client, dead, name, 1, kLongMs, &job, &count, &err));
  pipit_kept_free(job);
  const uint64_t seq = 1;
  pipit_replay_options options = {0};
  options.seq_count = 1;
  pipit_replayed done;
  CHECK(pipit_replay(client, dead, queue, name, &options, kLongMs, &done, &err) ==
        PIPIT_INVALID_ARGUMENT);
  options.seqs = &seq;
  OK(pipit_replay(client, dead, queue, name, &options, kLongMs, &done, &err));
  CHECK(done.replayed == 1 && done.next_seq == 0);
  static probe p;
  OK(pipit_replay_then(client, dead, queue, name, NULL, kLongMs, on_replayed, &p, on_release,
                       &err));
  wait_for(&p.calls, 1);
  wait_for(&p.released, 1);
  OK(pipit_consumer_fetch(client, queue, name, 1, kLongMs, &job, &count, &err));
  OK(pipit_dead_letter_of(pipit_kept_msg(job), &letter, &err));
  CHECK(same(letter.stream, "FAILING") && letter.seq == 1 && letter.deliveries == 1);
  CHECK(letter.reason == PIPIT_DEAD_MAX_DELIVER && letter.stored_ns > 0);
  pipit_kept_free(job);
  OK(pipit_stream_delete(client, dead, kLongMs, &err));
  OK(pipit_stream_delete(client, queue, kLongMs, &err));
}

int main(void) {
  char folder[] = "/tmp/pipit-c-streams-XXXXXX";
  char config[256];
  if (mkdtemp(folder) == NULL) return 2;
  snprintf(config, sizeof config,
           "host: 127.0.0.1\nport: -1\njetstream { store_dir: \"%s\", sync_interval: 1m, domain: "
           "here }\n",
           folder);
  const world w = open_world(config, 0);
  streams(w.client);
  dead_letters(w.client);
  buckets(w.client);
  domains(w.client);
  wrong_use(w.client);
  close_world(w);
  driven(config);
  own_publish_ends_the_wait();
  replies_fail_singly();
  pulled_messages_wait();
  deleted_consumer();
  child_holds_nothing(folder);
  imports_only_when_asked(folder);
  servers_without_disk();
  full_store_without_disk();
  snprintf(config, sizeof config, "rm -rf '%s'", folder);
  if (system(config) != 0) return 2;
  return failed_checks == 0 ? 0 : 1;
}
