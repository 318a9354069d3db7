/* Uses everything that <pipit/pipit.h> of 2026-12-26 declares beyond api.c and api-2.c: leaf nodes,
 * outboxes, drain, options of consume, second names. It is kept as it is: each later release has to
 * build it without a warning, and it has to end with the line "ok". The numbers of enum values and
 * the places of fields are checked, too: other languages have them written down. */
#define _POSIX_C_SOURCE 200809L
#include <pipit/pipit.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

_Static_assert(PIPIT_SLOW_CONSUMER == 9, "enum pipit_code");
_Static_assert(PIPIT_DELIVER_FROM_SEQUENCE == 3 && PIPIT_DELIVER_FROM_TIME == 4,
               "enum pipit_deliver");
_Static_assert(PIPIT_ACK_EACH == 0 && PIPIT_ACK_ALL_BEFORE == 2, "enum pipit_ack_policy");
_Static_assert(PIPIT_ACK == 0 && PIPIT_NAK == 1 && PIPIT_TERM == 3, "enum pipit_verdict");

/* Callbacks get arrays of these, so not even a field at the end may be added. */
#define AT(type, field, place) (offsetof(pipit_##type, field) == place)
_Static_assert(sizeof(void*) != 8 ||
                   (AT(leafnode, connected, 0) && AT(leafnode, is_spoke, 4) &&
                    AT(leafnode, account, 8) && AT(leafnode, server, 24) &&
                    AT(leafnode, host, 40) && AT(leafnode, port, 56) && AT(leafnode, url, 64) &&
                    AT(leafnode, fault, 80) && AT(leafnode, id, 96) &&
                    AT(leafnode, round_trip, 104) && AT(leafnode, pending_bytes, 112) &&
                    AT(leafnode, subscriptions, 120) && AT(leafnode, sent_messages, 128) &&
                    AT(leafnode, sent_bytes, 136) && AT(leafnode, received_messages, 144) &&
                    AT(leafnode, received_bytes, 152) && sizeof(pipit_leafnode) == 160),
               "pipit_leafnode");
_Static_assert(sizeof(void*) != 8 ||
                   (AT(outbox, stream, 0) && AT(outbox, account, 16) && AT(outbox, fault, 32) &&
                    AT(outbox, waiting, 48) && AT(outbox, waiting_bytes, 56) &&
                    AT(outbox, sent, 64) && AT(outbox, repeated, 72) && AT(outbox, refused, 80) &&
                    AT(outbox, deleted, 88) && sizeof(pipit_outbox) == 96),
               "pipit_outbox");

enum { kLong = 10000 };
static atomic_int failures;
static pipit_error err;

static int check(int good, const char* what, int line) {
  if (!good) {
    ++failures;
    fprintf(stderr, "api-3.c:%d: %s: %s (%d, errno %d)\n", line, what, err.text, err.code,
            (int)err.sys_errno);
  }
  return good;
}
#define CHECK(...) check((__VA_ARGS__) != 0, #__VA_ARGS__, __LINE__)
#define WORKS(...) check((__VA_ARGS__) == 0, #__VA_ARGS__, __LINE__)
/* Checks that a condition comes true. */
#define SOON(...)                                               \
  do {                                                          \
    int good = 0;                                               \
    for (int i = 0; i < 1000 && !(good = (__VA_ARGS__)); ++i)   \
      nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL); \
    check(good, #__VA_ARGS__, __LINE__);                        \
  } while (0)

static const pipit_str none = {NULL, 0};
static pipit_str str(const char* text) { return (pipit_str){text, strlen(text)}; }
static int is(pipit_str text, const char* expected) {
  return text.len == strlen(expected) &&
         (text.len == 0 || memcmp(text.data, expected, text.len) == 0);
}

/* -- Callbacks: each writes what it was told -- */

struct seen {
  atomic_int calls, released, ended;
  pipit_client* client;
  pipit_kv* kv;
  pipit_leafnode leaf; /* of these two only the numbers outlive the callback */
  pipit_outbox outbox;
  char text[200];
};
static void note(struct seen* seen, pipit_str words) {
  const size_t used = strlen(seen->text);
  snprintf(seen->text + used, sizeof seen->text - used, "%.*s ", (int)words.len,
           words.len > 0 ? words.data : "");
  atomic_fetch_add(&seen->calls, 1);
}
static int wait_for(atomic_int* what, int count) {
  const struct timespec pause = {0, 1000000};
  for (int i = 0; i < kLong && atomic_load(what) < count; ++i) nanosleep(&pause, NULL);
  return atomic_load(what) == count;
}
static int says(const struct seen* seen, const char* text) { return strcmp(seen->text, text) == 0; }

static void let_go(void* ctx) { atomic_fetch_add(&((struct seen*)ctx)->released, 1); }
static void on_done(void* ctx) { note(ctx, str("done")); }
static void on_code(void* ctx, int code) { note(ctx, str(code == 0 ? "made" : "failed")); }
static void on_msg(void* ctx, const pipit_msg* msg) { note(ctx, msg->payload); }
static void on_job(void* ctx, const pipit_msg* msg) {
  WORKS(pipit_ack(((struct seen*)ctx)->client, msg, PIPIT_ACK, 0, NULL));
  note(ctx, msg->payload);
}
static void on_end(void* ctx, const pipit_error* why) {
  atomic_fetch_add(&((struct seen*)ctx)->ended, why->code != 0);
}
static void on_ack(void* ctx, int code, const pipit_pub_ack* ack) {
  note(ctx, str(code == 0 && ack->seq > 0 ? "stored" : "failed"));
}
static void on_kv(void* ctx, int code, pipit_kv* kv) {
  ((struct seen*)ctx)->kv = kv;
  on_code(ctx, code);
}
static void on_revision(void* ctx, int code, uint64_t revision) {
  note(ctx, str(code == 0 && revision == 1 ? "put" : "failed"));
}
static void on_value(void* ctx, int code, const pipit_entry* entry) {
  note(ctx, code == 0 ? entry->value : str("failed"));
}
static void on_leafnodes(void* ctx, const pipit_leafnode* list, size_t count) {
  if (count != 1) return;
  ((struct seen*)ctx)->leaf = *list;
  if (list->connected)
    note(ctx, list->account), note(ctx, list->server), note(ctx, list->host);
  else if (list->url.len > 0 && list->fault.len > 0)
    note(ctx, str("refused"));
}
static void on_outboxes(void* ctx, const pipit_outbox* list, size_t count) {
  if (count != 1) return;
  ((struct seen*)ctx)->outbox = *list;
  note(ctx, list->stream), note(ctx, list->account);
  if (list->fault.len == 0) note(ctx, str("well"));
}

/* -- Subscriptions, streams and buckets -- */

static void subscriptions(pipit_client* client) {
  static struct seen seen[3];
  pipit_sub* subs[3] = {0};
  for (int i = 0; i < 3; ++i)
    if (!WORKS(pipit_subscribe(client, str("news"), none, on_msg, seen + i, NULL, subs + i, &err)))
      return;
  WORKS(pipit_sub_close_after(subs[0], 1, &err));
  WORKS(pipit_publish(client, str("news"), none, str("a"), &err));
  WORKS(pipit_publish(client, str("news"), none, str("b"), &err));
  WORKS(pipit_sub_drain(subs[1], kLong, &err));
  CHECK(says(&seen[1], "a b "));
  WORKS(pipit_sub_drain_then(subs[2], on_done, &seen[2], let_go, &err));
  CHECK(wait_for(&seen[2].released, 1));
  WORKS(pipit_publish(client, str("news"), none, str("late"), &err));
  WORKS(pipit_flush(client, kLong, &err));
  CHECK(says(&seen[0], "a ") && says(&seen[1], "a b ") && says(&seen[2], "a b done "));
  for (int i = 0; i < 3; ++i) pipit_sub_close(subs[i]);

  static struct seen empty;
  WORKS(pipit_subscribe(client, str("news"), none, on_msg, &empty, NULL, subs, &err));
  WORKS(pipit_sub_drain_then(subs[0], on_done, &empty, let_go, &err));
  CHECK(wait_for(&empty.released, 1) && says(&empty, "done "));
  pipit_sub_close(subs[0]);
}

static void streams(pipit_client* client) {
  static struct seen seen, work;
  const pipit_str subjects = str("telemetry.>"), stream = str("FLEET"), name = str("worker");
  const pipit_stream_config config = {.name = stream, .subjects = &subjects, .subject_count = 1};
  const pipit_consumer_config worker = {.name = name,
                                        .deliver = PIPIT_DELIVER_FROM_SEQUENCE,
                                        .ack_policy = PIPIT_ACK_EACH,
                                        .start_seq = 2};
  WORKS(pipit_stream_create_then(client, &config, kLong, on_code, &seen, let_go, &err));
  CHECK(wait_for(&seen.released, 1));
  const char* const texts[] = {"one", "two", "three"};
  for (int i = 0; i < 3; ++i) {
    const pipit_msg msg = {.subject = str("telemetry.hub"), .payload = str(texts[i])};
    WORKS(pipit_stream_publish_then(client, &msg, NULL, kLong, on_ack, &seen, let_go, &err));
  }
  CHECK(wait_for(&seen.released, 4));
  WORKS(pipit_consumer_create_then(client, stream, &worker, kLong, on_code, &seen, let_go, &err));
  CHECK(wait_for(&seen.released, 5) && says(&seen, "made stored stored stored made "));

  const pipit_consume_options options = {.max_messages = 1};
  pipit_sub* sub = NULL;
  work.client = client;
  WORKS(pipit_consumer_consume_with(client, stream, name, &options, on_job, on_end, &work, let_go,
                                    &sub, &err));
  CHECK(wait_for(&work.calls, 2) && says(&work, "two three "));
  WORKS(pipit_consumer_delete(client, stream, name, kLong, &err));
  CHECK(wait_for(&work.ended, 1));
  pipit_sub_close(sub);
  CHECK(wait_for(&work.released, 1));
}

static void buckets(pipit_client* client) {
  static struct seen seen;
  const pipit_bucket_config config = {.bucket = str("lamps")};
  WORKS(pipit_kv_create_then(client, &config, kLong, on_kv, &seen, let_go, &err));
  if (!CHECK(wait_for(&seen.released, 1) && seen.kv != NULL)) return;
  WORKS(pipit_kv_put_then(seen.kv, str("hall"), str("on"), on_revision, &seen, let_go, &err));
  CHECK(wait_for(&seen.released, 2));
  WORKS(pipit_kv_get_then(seen.kv, str("hall"), on_value, &seen, let_go, &err));
  CHECK(wait_for(&seen.released, 3) && says(&seen, "made put on "));
  pipit_kv_close(seen.kv);
}

/* -- Leaf nodes -- */

static struct seen told;
static int leafnode_is(pipit_server* server, const char* text) {
  const pipit_on_leafnodes done = on_leafnodes;
  told = (struct seen){0};
  return pipit_server_leafnodes(server, done, &told, let_go, &err) == 0 &&
         wait_for(&told.released, 1) && says(&told, text);
}
static int outbox_has(pipit_server* server, uint64_t waiting, uint64_t sent) {
  const pipit_on_outboxes done = on_outboxes;
  told = (struct seen){0};
  return pipit_server_outboxes(server, done, &told, &err) == 0 && told.calls > 0 &&
         told.outbox.waiting == waiting && told.outbox.sent == sent;
}

static pipit_str van_config(const char* folder, const char* password, uint16_t port) {
  static char config[1000];
  snprintf(config, sizeof config,
           "listen: \"127.0.0.1:-1\", server_name: van\n"
           "jetstream { store_dir: \"%s/van\", domain: van }\n"
           "leafnodes { remotes [ { url: \"nats-leaf://van:%s@127.0.0.1:%d\"\n"
           "  outbox { subjects: [\"telemetry.>\"] } } ] }\n",
           folder, password, port);
  return str(config);
}

static void leaf_nodes(pipit_server* hub, pipit_client* office, const char* folder) {
  const uint16_t port = pipit_server_leafnode_port(hub);
  pipit_server* van = NULL;
  pipit_client* driver = NULL;
  if (CHECK(port != 0) &&
      WORKS(pipit_server_open(PIPIT_ABI, van_config(folder, "wrong", port), NULL, &van, &err)) &&
      WORKS(pipit_server_start(van, &err)) && WORKS(pipit_connect(van, NULL, &driver, &err))) {
    CHECK(pipit_server_leafnode_port(van) == 0);
    SOON(leafnode_is(van, "refused "));
    pipit_stream_info info;
    SOON(pipit_stream_get(driver, str("OUTBOX"), kLong, &info, &err) == 0);
    const pipit_msg msg = {.subject = str("telemetry.van"), .payload = str("far away")};
    WORKS(pipit_stream_publish(driver, &msg, NULL, kLong, NULL, &err));
    SOON(outbox_has(van, 1, 0) && told.outbox.waiting_bytes > 0);

    WORKS(pipit_server_reload(van, van_config(folder, "pw", port), &err));
    SOON(outbox_has(van, 0, 1) && says(&told, "OUTBOX $G well "));
    CHECK(told.outbox.repeated == 0 && told.outbox.refused == 0 && told.outbox.deleted == 0);
    pipit_kept* kept = NULL;
    if (WORKS(pipit_stream_message(office, str("FLEET"), 4, none, kLong, &kept, NULL, NULL, &err)))
      CHECK(is(pipit_kept_msg(kept)->payload, "far away"));
    pipit_kept_free(kept);

    const pipit_leafnode* const leaf = &told.leaf;
    CHECK(leafnode_is(van, "$G hub 127.0.0.1 ") && leaf->is_spoke && leaf->port == port);
    CHECK(leaf->id != 0 && leaf->round_trip >= 0 && leaf->pending_bytes < 100000 &&
          leaf->subscriptions > 0);
    CHECK(leaf->sent_messages > 0 && leaf->sent_bytes >= 8 && leaf->received_messages > 0 &&
          leaf->received_bytes > 0);
    CHECK(leafnode_is(hub, "$G van 127.0.0.1 ") && !leaf->is_spoke);

    static struct seen stopped;
    WORKS(pipit_server_stop_then(van, on_done, &stopped, let_go, &err));
    CHECK(wait_for(&stopped.calls, 1));
  }
  pipit_client_close(driver);
  pipit_server_close(van);
}

int main(void) {
  const char* const parent = getenv("TMPDIR");
  char folder[400], config[1000], remove[500];
  snprintf(folder, sizeof folder, "%s/pipit-api-3-XXXXXX", parent != NULL ? parent : "/tmp");
  if (mkdtemp(folder) == NULL) return 2;
  snprintf(config, sizeof config,
           "listen: \"127.0.0.1:-1\", server_name: hub\n"
           "jetstream { store_dir: \"%s/hub\", domain: hub }\n"
           "leafnodes { listen: \"127.0.0.1:-1\", authorization { user: van, password: pw } }\n",
           folder);
  pipit_server* hub = NULL;
  pipit_client* office = NULL;
  if (WORKS(pipit_server_open(PIPIT_ABI, str(config), NULL, &hub, &err)) &&
      WORKS(pipit_server_start(hub, &err)) && WORKS(pipit_connect(hub, NULL, &office, &err))) {
    subscriptions(office);
    streams(office);
    buckets(office);
    leaf_nodes(hub, office, folder);
  }
  pipit_client_close(office);
  pipit_server_close(hub);
  snprintf(remove, sizeof remove, "rm -r '%s'", folder);
  CHECK(system(remove) == 0);
  if (failures == 0) puts("ok");
  return failures == 0 ? 0 : 1;
}
