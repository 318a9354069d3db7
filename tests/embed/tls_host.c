/* A program that runs its arguments as steps, and then returns from main(). tls_hosts_test.py links it with tls_guest.c, or
 * with -DWITHOUT_GUEST, to load that as a plugin. */
#include <dlfcn.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/embed/tls_guest.h"

static void* openssl_function(const char* name) {
  return dlsym(dlopen("libssl.so.3", RTLD_NOW), name);
}

/* As curl and Python do. OpenSSL then cleans up at exit. */
static int init_openssl(void) {
  int (*init)(uint64_t, const void*);
  *(void**)&init = openssl_function("OPENSSL_init_ssl");
  return init(0, NULL) != 1;
}

static int clean_up_openssl(void) {
  void (*clean_up)(void);
  *(void**)&clean_up = openssl_function("OPENSSL_cleanup");
  clean_up();
  return 0;
}

static int fork_children_that_exit(void) {
  for (int i = 0; i < 20; ++i) {
    const pid_t child = fork();
    if (child == 0) exit(0);
    int status = 1;
    if (waitpid(child, &status, 0) != child || status != 0) return 1;
  }
  return 0;
}

static int is_loaded(const char* path) {
  return dlopen(path, RTLD_NOW | RTLD_NOLOAD) != NULL && puts("the plugin is still loaded") >= 0;
}

static int run_plugin(const char* path) {
  void* const plugin = dlopen(path, RTLD_NOW);
  if (plugin == NULL) return puts(dlerror()) >= 0;
  int (*round_trip)(void);
  *(void**)&round_trip = dlsym(plugin, "guest_round_trip");
  if (round_trip() != 0 || dlclose(plugin) != 0) return 1;
  return 0;
}

#ifndef WITHOUT_GUEST
static void make_one_round_trip(void) {
  static int calls;
  if (++calls == 1 && guest_round_trip() != 0) abort();
}
#endif

static int run_step(const char* step) {
  if (strcmp(step, "load_openssl") == 0) return openssl_function("SSL_new") == NULL;
  if (strcmp(step, "init_openssl") == 0) return init_openssl();
  if (strcmp(step, "clean_up_openssl") == 0) return clean_up_openssl();
  if (strcmp(step, "fork") == 0) return fork_children_that_exit();
  if (strncmp(step, "unloaded=", 9) == 0) return is_loaded(step + 9);
#ifndef WITHOUT_GUEST
  if (strcmp(step, "round_trip") == 0) return guest_round_trip();
  if (strcmp(step, "round_trip_at_fork") == 0)
    return pthread_atfork(make_one_round_trip, NULL, NULL);
  if (strcmp(step, "handshakes") == 0) return guest_begin_handshakes();
  if (strcmp(step, "stop_at_exit") == 0) return atexit(guest_stop); /* as a global object does */
  if (strncmp(step, "tls://", 6) == 0) return guest_connect(step);
#endif
  return run_plugin(step);
}

int main(int count, char** steps) {
  for (int i = 1; i < count; ++i)
    if (run_step(steps[i]) != 0) return 1;
  return 0;
}
