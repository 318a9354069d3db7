// A back end with nats.c: see hostile_bytes_test.py.
#include <nats/nats.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/interop/libnats_check.h"

enum { kWaitMs = 60000 };

static void on_message(natsConnection* connection, natsSubscription* subscription, natsMsg* message,
                       void* subject) {
  (void)subscription;
  const char** names = NULL;
  int count = 0;
  // The client parses the headers only on demand.
  const natsStatus status = natsMsgHeader_Keys(message, &names, &count);
  free((void*)names);
  // nats.c 3.4 returns no headers for a message with an empty value, which the other clients send and accept.
  if (status != NATS_OK && status != NATS_NOT_FOUND &&
      strstr(nats_GetLastError(NULL), "no value found for key") == NULL)
    printf("error %s\n", nats_GetLastError(NULL));
  const char* const data = natsMsg_GetData(message);
  const int is_ordinary = data != NULL && strncmp(data, "ordinary", strlen("ordinary")) == 0;
  printf("%s %s\n", (const char*)subject, is_ordinary ? data : "other");
  const char* const reply = natsMsg_GetReply(message);
  if (reply != NULL) (void)natsConnection_PublishString(connection, reply, "done");
  natsMsg_Destroy(message);
}

static void on_disconnected(natsConnection* connection, void* unused) {
  (void)connection;
  (void)unused;
  puts("error disconnected");
}

int main(int argc, char** argv) {
  CHECK(argc > 1 && setvbuf(stdout, NULL, _IOLBF, 0) == 0);
  natsOptions* options = NULL;
  natsConnection* connection = NULL;
  OK(natsOptions_Create(&options));
  OK(natsOptions_SetURL(options, argv[1]));
  OK(natsOptions_SetTimeout(options, kWaitMs));
  OK(natsOptions_SetDisconnectedCB(options, on_disconnected, NULL));
  OK(natsConnection_Connect(&connection, options));
  for (int i = 2; i < argc; ++i) {
    natsSubscription* subscription = NULL;
    OK(natsConnection_Subscribe(&subscription, connection, argv[i], on_message, argv[i]));
  }
  OK(natsConnection_FlushTimeout(connection, kWaitMs));
  puts("ready");
  while (getchar() != EOF) {
  }
  _Exit(0);
}
