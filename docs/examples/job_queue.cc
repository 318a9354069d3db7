// Jobs that outlive the program, and a bucket that says how far they are. Any NATS client may add jobs,
// work on them or watch the bucket too.
//
//     job_queue FOLDER     keeps its streams in FOLDER; start it again and the counter goes on
#include <pipit/client.h>
#include <pipit/key_value.h>
#include <pipit/server.h>

#include <cstdio>
#include <string>

using namespace std::chrono_literals;

namespace {

int failed(const pipit::Error& error) {
  std::fprintf(stderr, "%s: %s\n", error.where, error.text.c_str());
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  pipit::Options options;
  options.dont_listen = true;  // or options.host = "127.0.0.1", for programs on this machine
  options.jetstream.enabled = true;
  options.jetstream.store_dir = argv[1];
  auto server = pipit::Server::create(options);
  if (!server) return failed(server.error());
  if (auto started = server->start(); !started) return failed(started.error());
  const auto print = [](const pipit::Error& error) {
    (void)std::fprintf(stderr, "%s\n", error.text.c_str());
  };
  auto client = server->connect({.on_error = print});
  if (!client) return failed(client.error());
  pipit::JetStream js(**client);

  // A job stays until a worker has acknowledged it.
  pipit::StreamConfig jobs;
  jobs.name = "JOBS";
  jobs.subjects = {"jobs.*"};
  jobs.retention = pipit::Retention::workqueue;
  if (auto made = js.create_stream(jobs); !made) return failed(made.error());
  pipit::ConsumerConfig workers;
  workers.name = "workers";
  if (auto made = js.create_consumer("JOBS", workers); !made) return failed(made.error());
  pipit::BucketConfig bucket;
  bucket.bucket = "progress";
  auto progress = pipit::KeyValue::create_bucket(js, bucket);
  if (!progress) return failed(progress.error());

  for (const char* job : {"wash", "dry", "fold"})
    if (auto stored = js.publish("jobs.laundry", job); !stored) return failed(stored.error());

  auto before = progress->get("done");
  int done = before ? std::stoi(before->value) : 0;
  for (;;) {
    auto batch = js.fetch("JOBS", "workers", 10, 0s);
    if (!batch) return failed(batch.error());
    if (batch->empty()) break;
    for (const pipit::Message& job : *batch) {
      std::printf("%.*s\n", static_cast<int>(job->payload.size()), job->payload.data());
      if (auto acked = js.ack_and_wait(*job); !acked) return failed(acked.error());
      auto noted = progress->put("done", std::to_string(++done));
      if (!noted) return failed(noted.error());
    }
  }
  std::printf("%d done\n", done);
}
