// Proves the typed calls for job queues, and runs the worker of docs/JOBS.md.
#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <string_view>
#include <thread>

#include "docs/examples/job_worker.h"
#include "pipit/await.h"
#include "tests/server/streams_world.h"

namespace job_queues_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

template <class Condition>
void await_state(const Condition& holds) {
  for (const Deadline deadline(kPatience); !holds() && !deadline.passed();)
    std::this_thread::sleep_for(2ms);
  REQUIRE(holds());
}

static_assert(requires(JetStream js) {
  replay(js, "DEAD", "JOBS", "mail").await_resume().value().next_seq;
});

TEST_CASE("job queues: the setters write what the server checks") {
  ConsumerConfig consumer;
  set_nak_delays(consumer, {0s, 1500ms, 1min});
  set_parallel_keys(consumer);
  CHECK(consumer.metadata.at("pipit.nak_delays") == "0s,1.5s,1m0s");
  CHECK(consumer.metadata.at("pipit.parallel_keys") == "subject");
  set_nak_delays(consumer, {});
  set_parallel_keys(consumer, {2, 3});
  CHECK(consumer.metadata == decltype(consumer.metadata){{"pipit.parallel_keys", "2,3"}});
  StreamConfig stream;
  set_dead_letters_of(stream, {"A", "B.c"});
  CHECK(stream.metadata.at("pipit.dead_letters_of") == "A,B.c");
}

TEST_CASE("job queues: the worker of the manual, and a replay of its dead letter") {
  StreamsWorld world;
  const auto client = world.client();
  JetStream js(*client, kLong);
  Subscription worker = good(work(js, [](std::string_view job) { return job == "good"; }));
  ConsumerConfig faster = good(js.consumer("JOBS", "mail")).config;
  CHECK(faster.metadata.at("pipit.nak_delays") == "1s,10s,1m0s");
  set_nak_delays(faster, {1ms});
  good(js.update_consumer("JOBS", faster));
  PublishOptions with_id;
  with_id.id = "first";
  good(js.publish("jobs.ann", "bad", with_id));
  good(js.publish("jobs.ann", "good"));
  await_state([&] { return good(js.stream("JOBS")).messages == 0; });
  worker.close();

  const StoredMessage stored = good(js.message("DEAD", 1));
  const DeadLetter letter = good(JetStream::dead_letter(stored.headers));
  CHECK((letter.stream == "JOBS" && letter.consumer == "mail" && letter.seq == 1 &&
         letter.msg_id == "first"));
  CHECK((letter.reason == DeadLetter::Reason::max_deliver && letter.deliveries == 4 &&
         letter.time < stored.time));
  CHECK(JetStream::dead_letter("NATS/1.0\r\nA: b\r\n\r\n").error().code == Errc::invalid_argument);

  CHECK(js.replay("DEAD", "JOBS", "none").error().code == Errc::not_found);
  CHECK(js.replay("DEAD.x", "JOBS", "mail").error().code == Errc::invalid_argument);
  CHECK(good(js.replay("DEAD", "JOBS", "mail", {.filter = "jobs.bob"})).replayed == 0);
  const Replayed done = good(js.replay("DEAD", "JOBS", "mail", {.seqs = {1, 7}}));
  CHECK((done.replayed == 1 && done.skipped == 1 && done.next_seq == 0));
  const Message again = good(js.next("JOBS", "mail", kLong));
  good(js.term(*again, "no such address"));
  await_state([&] { return good(js.stream("DEAD")).first_seq == 2; });
  const StoredMessage second = good(js.message("DEAD", 2));
  CHECK(good(JetStream::dead_letter(second.headers)).text == "no such address");
  CHECK(good(JetStream::dead_letter(second.headers)).time == letter.time);
  CHECK(good(JetStream::dead_letter(second.headers)).reason == DeadLetter::Reason::terminated);
  CHECK(good(js.replay("DEAD", "JOBS", "mail", {.to_seq = 1})).replayed == 0);
  CHECK(good(js.replay("DEAD", "JOBS", "mail", {.from_seq = 2, .to_seq = 2})).replayed == 1);
}

}  // namespace job_queues_test
