// A library for LD_PRELOAD that resolves "localhost" to 127.0.0.2 and 127.0.0.1, in this order. No name server is asked.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>

typedef int Lookup(const char*, const char*, const struct addrinfo*, struct addrinfo**);

int getaddrinfo(const char* name, const char* service, const struct addrinfo* hints,
                struct addrinfo** found) {
  Lookup* next = NULL;
  *(void**)&next = dlsym(RTLD_NEXT, "getaddrinfo");
  const int is_numeric = hints != NULL && (hints->ai_flags & AI_NUMERICHOST) != 0;
  if (is_numeric || name == NULL || strcmp(name, "localhost") != 0)
    return next(name, service, hints, found);
  const struct addrinfo numeric = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
  const int error = next("127.0.0.2", service, &numeric, found);
  // glibc frees the entries of a list one by one.
  return error != 0 ? error : next("127.0.0.1", service, &numeric, &(*found)->ai_next);
}
