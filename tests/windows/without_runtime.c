/* A program for the ABI of MSVC. It uses no C library, so it builds without Microsoft's headers. Its exit status is 0 if a
 * message arrives. */
#include <pipit/pipit.h>

__declspec(dllimport) void ExitProcess(unsigned status);

static void on_msg(void* ctx, const pipit_msg* msg) { *(size_t*)ctx = msg->payload.len; }

void mainCRTStartup(void) {
  static const pipit_str config = {"host: 127.0.0.1, port: -1", 25}, subject = {"greet", 5},
                         hello = {"hello", 5}, none;
  static pipit_error err;
  pipit_server* server = NULL;
  pipit_client* client = NULL;
  pipit_sub* sub = NULL;
  size_t received = 0;
  if (pipit_server_open(PIPIT_ABI, config, NULL, &server, &err) != 0 ||
      pipit_server_start(server, &err) != 0 || pipit_connect(server, NULL, &client, &err) != 0 ||
      pipit_subscribe(client, subject, none, on_msg, &received, NULL, &sub, &err) != 0 ||
      pipit_publish(client, subject, none, hello, &err) != 0 ||
      pipit_flush(client, 10000, &err) != 0)
    ExitProcess(1);
  pipit_sub_close(sub);
  pipit_client_close(client);
  pipit_server_close(server);
  ExitProcess(received == hello.len ? 0 : 2);
}
