/* What a C program does with the installed library: it opens a server on a port of the kernel's
 * choice, connects, subscribes, publishes, receives and closes. */
#include <pipit/pipit.h>
#include <stdio.h>
#include <string.h>

_Static_assert(PIPIT_ACK == PIPIT_DONE && PIPIT_WOULD_BLOCK == PIPIT_SLOW_CONSUMER, "two names");
_Static_assert(PIPIT_NAK == PIPIT_AGAIN && PIPIT_TERM == PIPIT_GIVE_UP, "two names");
_Static_assert(PIPIT_ACK_EXPLICIT == PIPIT_ACK_EACH, "two names");
/* Comparing pointers to functions of different types is an error here. */
#define SAME_TYPE(second, first) _Static_assert(sizeof(&(second) == &(first)), "two names")
SAME_TYPE(pipit_server_stop_async, pipit_server_stop_then);
SAME_TYPE(pipit_sub_drain_async, pipit_sub_drain_then);
SAME_TYPE(pipit_stream_create_async, pipit_stream_create_then);
SAME_TYPE(pipit_stream_publish_async, pipit_stream_publish_then);
SAME_TYPE(pipit_consumer_create_async, pipit_consumer_create_then);
SAME_TYPE(pipit_kv_create_async, pipit_kv_create_then);
SAME_TYPE(pipit_kv_get_async, pipit_kv_get_then);
SAME_TYPE(pipit_kv_put_async, pipit_kv_put_then);
SAME_TYPE(pipit_obj_watch_async, pipit_obj_watch_then);
SAME_TYPE(pipit_service_drain_async, pipit_service_drain_then);
SAME_TYPE(pipit_sub_auto_unsubscribe, pipit_sub_close_after);
_Static_assert(sizeof((pipit_owned_msg*)0 == (struct pipit_kept*)0), "two names");

static int got = 0;
static void on_msg(void* ctx, const pipit_msg* msg) {
  got = ctx == &got && msg->payload.len == 5 && memcmp(msg->payload.data, "hello", 5) == 0;
}

int main(void) {
  const pipit_str config = {"host: 127.0.0.1, port: -1", 25};
  const pipit_str subject = {"greet", 5}, hello = {"hello", 5}, none = {NULL, 0};
  pipit_error err = {0};
  pipit_server* server = NULL;
  pipit_client* client = NULL;
  pipit_sub* sub = NULL;
  if (pipit_server_open(PIPIT_ABI, config, NULL, &server, &err) != 0 ||
      pipit_server_start(server, &err) != 0 || pipit_connect(server, NULL, &client, &err) != 0 ||
      pipit_subscribe(client, subject, none, on_msg, &got, NULL, &sub, &err) != 0 ||
      pipit_publish(client, subject, none, hello, &err) != 0 ||
      pipit_flush(client, 10000, &err) != 0) {
    printf("%s\n", err.text);
    return 1;
  }
  pipit_sub_close(sub);
  pipit_client_close(client);
  pipit_server_close(server);
  if (!got) printf("the message did not come\n");
  return got ? 0 : 1;
}
