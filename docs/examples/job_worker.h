#pragma once
#include <pipit/jetstream.h>

inline pipit::Result<pipit::Subscription> work(const pipit::JetStream& js,
                                               bool (*send)(std::string_view)) {
  using namespace std::chrono_literals;
  pipit::StreamConfig dead{"DEAD"};
  pipit::set_dead_letters_of(dead, {"JOBS"});
  pipit::ConsumerConfig mail{.name = "mail", .max_deliver = 4};
  pipit::set_nak_delays(mail, {1s, 10s, 1min});
  pipit::set_parallel_keys(mail, {2});
  PIPIT_TRY(js.create_stream({"JOBS", {"jobs.*"}, "", pipit::Retention::workqueue}));
  PIPIT_TRY(js.create_stream(dead));
  PIPIT_TRY(js.create_consumer("JOBS", mail));
  return js.work("JOBS", "mail", {.concurrency = 4},
                 [js, send](const pipit::MessageView& job) mutable {
                   (void)(send(job.payload) ? js.ack(job) : js.nak(job));
                 });
}
