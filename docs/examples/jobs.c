/* A job queue in C: a worker stores the result of each job, and an ordered reader prints the results.
 *
 *     cc -o jobs jobs.c $(pkg-config --cflags --libs pipit-c) */
#include <pipit/pipit.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { kTimeoutMs = 30000, kJobs = 3 };

static pipit_str str(const char* text) { return (pipit_str){text, strlen(text)}; }

static void print_error(void* ctx, const pipit_error* error) {
  (void)ctx;
  (void)fprintf(stderr, "%s (%s)\n", error->text, pipit_strerror(error->code));
}

static void check(int code, const pipit_error* error) {
  if (code == 0) return;
  print_error(NULL, error);
  exit(1);
}

/* Runs on a worker thread, so it may block. Pipit keeps the job alive meanwhile. */
static void send_mail(void* client, const pipit_msg* job) {
  char line[80];
  (void)snprintf(line, sizeof line, "sent to %.*s", (int)job->payload.len, job->payload.data);
  const pipit_msg result = {.subject = str("RESULTS"), .payload = str(line)};
  pipit_error err;
  const int failed = pipit_stream_publish(client, &result, NULL, kTimeoutMs, NULL, &err);
  if (pipit_ack(client, job, failed ? PIPIT_NAK : PIPIT_ACK, 0, &err) != 0 || failed)
    print_error(NULL, &err);
}

static void print_result(void* printed, const pipit_msg* result) {
  printf("%.*s\n", (int)result->payload.len, result->payload.data);
  sem_post(printed);
}

int main(void) {
  pipit_error err;
  pipit_server* server = NULL;
  const pipit_hooks hooks = {.dont_listen = 1};
  check(pipit_server_open(PIPIT_ABI, str("jetstream { store_dir: \":memory:\" }"), &hooks, &server,
                          &err),
        &err);
  check(pipit_server_start(server, &err), &err);

  /* For another server, set the option "url", and pass NULL instead of `server`. */
  pipit_client* client = NULL;
  pipit_options* options = pipit_options_new();
  check(pipit_options_set(options, str("name"), str("mailer"), &err), &err);
  check(pipit_options_on_error(options, print_error, NULL, NULL, &err), &err);
  check(pipit_client_open(server, options, &client, &err), &err);
  pipit_options_free(options);

  const pipit_stream_config jobs = {.name = str("JOBS"), .retention = PIPIT_RETAIN_WORKQUEUE};
  const pipit_stream_config results = {.name = str("RESULTS")};
  const pipit_consumer_config mailers = {.name = str("mailers"), .max_deliver = 5};
  check(pipit_stream_create(client, &jobs, kTimeoutMs, NULL, &err), &err);
  check(pipit_stream_create(client, &results, kTimeoutMs, NULL, &err), &err);
  check(pipit_consumer_create(client, jobs.name, &mailers, kTimeoutMs, NULL, &err), &err);

  sem_t printed;
  sem_init(&printed, 0, 0);
  pipit_sub *worker = NULL, *reader = NULL;
  check(pipit_consumer_work(client, jobs.name, mailers.name, NULL, send_mail, client, NULL, &worker,
                            &err),
        &err);
  check(pipit_stream_read_ordered(client, results.name, NULL, kTimeoutMs, print_result, &printed,
                                  NULL, &reader, &err),
        &err);

  const char* const names[kJobs] = {"ann", "bob", "eve"};
  for (int n = 0; n < kJobs; ++n) {
    const pipit_msg job = {.subject = jobs.name, .payload = str(names[n])};
    check(pipit_stream_publish(client, &job, NULL, kTimeoutMs, NULL, &err), &err);
  }
  for (int n = 0; n < kJobs; ++n) sem_wait(&printed);

  check(pipit_client_drain(client, kTimeoutMs, &err), &err);
  pipit_sub_close(worker);
  pipit_sub_close(reader);
  pipit_client_close(client);
  pipit_server_close(server);
  sem_destroy(&printed);
  return 0;
}
