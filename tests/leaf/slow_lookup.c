// A library for LD_PRELOAD that makes each lookup of "localhost" take 1.5 s, like one that waits for a name server that is
// down. No name server is asked.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <time.h>

typedef int Lookup(const char*, const char*, const struct addrinfo*, struct addrinfo**);

int getaddrinfo(const char* name, const char* service, const struct addrinfo* hints,
                struct addrinfo** found) {
  Lookup* next = NULL;
  *(void**)&next = dlsym(RTLD_NEXT, "getaddrinfo");
  const int is_numeric = hints != NULL && (hints->ai_flags & AI_NUMERICHOST) != 0;
  if (is_numeric || name == NULL || strcmp(name, "localhost") != 0)
    return next(name, service, hints, found);
  nanosleep(&(struct timespec){.tv_sec = 1, .tv_nsec = 500000000}, NULL);
  const struct addrinfo numeric = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
  return next("127.0.0.1", service, &numeric, found);
}
