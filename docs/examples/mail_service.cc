// A service that takes jobs from a queue, tells pages about them, and answers requests.
#include <pipit/connect.h>
#include <pipit/jetstream.h>
#include <pipit/service.h>

#include <cstdio>
#include <cstdlib>
#include <string>

using namespace std::chrono_literals;

namespace {

void print(const pipit::Error& error) {
  (void)std::fprintf(stderr, "%s: %s\n", error.where, error.text.c_str());
}

// It runs on the client's thread, and must not block.
void check_name(pipit::ServiceRequest request) {
  (void)(request->payload.empty() ? request.respond_error(400, "no name") : request.respond("ok"));
}

// PIPIT_TRY returns the error of a call that fails.
pipit::Result<void> serve(pipit::Client& client) {
  pipit::JetStream js(client);
  // If they exist with the same settings, these two calls change nothing.
  PIPIT_TRY(js.create_stream(
      {.name = "JOBS", .subjects = {"jobs.*"}, .retention = pipit::Retention::workqueue}));
  PIPIT_TRY(js.create_consumer("JOBS", {.name = "workers", .max_deliver = 5}));

  auto service = pipit::Service::create(client, {.name = "mail", .version = "1.0.0"});
  if (!service) return service.take_error();
  PIPIT_TRY(service->add_endpoint({.name = "check", .subject = "mail.check"}, check_name));

  for (;;) {  // on this thread a job may take long
    auto job = js.next("JOBS", "workers", 10s);
    if (!job && job.error().code == pipit::Errc::timeout) continue;
    if (!job) return job.take_error();
    // Send the mail here. If that fails, call js.nak(**job) and continue.
    PIPIT_TRY(client.publish("status.mail", "sent to " + std::string(job->payload)));
    PIPIT_TRY(js.ack(**job));
  }
}

}  // namespace

int main() {
  pipit::ConnectOptions options;
  options.user = "backend";
  if (const char* password = std::getenv("BACKEND_PASSWORD")) options.password = password;
  options.tls.ca_file = "site.pem";  // without it, the authorities of the system
  options.on_error = print;
  auto client = pipit::connect("tls://localhost:4222", options);
  if (!client)
    print(client.error());
  else if (auto served = serve(**client); !served)
    print(served.error());
  return 1;
}
