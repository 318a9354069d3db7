// Proves that consuming loses no message of a stream, however often and in whatever way a program stops.
#include <doctest/doctest.h>

#include <atomic>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tests/server/streams_world.h"

namespace client_consume_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

// Jobs that a program has done, from callbacks of several clients in turn.
class Jobs {
 public:
  void add(JetStream& js, const MessageView& message) {
    if (JetStream::delivery(message).value().attempt != 1) ++again_;
    bool is_new = false;
    {
      const std::lock_guard lock(mutex_);
      is_new = done_.emplace(message.payload).second;
    }
    // While its client is closed a callback may still run, and can acknowledge nothing.
    if (const auto acked = js.ack(message); !acked.ok() && acked.error().code != Errc::closed)
      ++again_;
    if (is_new) tally_.add();
  }
  bool reach(size_t count) { return tally_.reaches(count); }
  size_t different() {
    const std::lock_guard lock(mutex_);
    return done_.size();
  }
  bool came_once() const { return again_ == 0 || is_genuine(); }

 private:
  Tally tally_;
  std::atomic<int> again_{0};
  std::mutex mutex_;
  std::set<std::string> done_;
};

// On nats-server a job that is given back counts as delivered, and one that is on its way comes again after ack_wait.
ConsumerConfig worker_with(int64_t attempts) {
  if (is_genuine()) return {.name = "worker", .ack_wait = 1s};
  return {.name = "worker", .max_deliver = attempts};
}

TEST_CASE("a program that pauses gets each job, also those that were sent ahead") {
  StreamsWorld world(3);
  const auto owner = world.client();
  JetStream js(*owner, kLong);
  good(js.create_stream(stream_of("JOBS", {"jobs"})));
  bool closes_client = false;
  SUBCASE("its subscription ends") {}
  SUBCASE("its client ends, and a job has one attempt") { closes_client = true; }
  good(js.create_consumer("JOBS", worker_with(closes_client ? 1 : 2)));
  constexpr size_t kJobs = 1000, kPauses = 4;
  publish_numbers(*owner, "jobs", kJobs);
  Jobs jobs;
  const auto steady = world.client();
  for (size_t round = 1; round <= kPauses + 1; ++round) {
    const auto own = closes_client ? world.client() : nullptr;
    JetStream works(closes_client ? *own : *steady);
    Subscription some = good(works.consume(
        "JOBS", "worker", [&](const MessageView& message) { jobs.add(works, message); }));
    CHECK(jobs.reach(round * kJobs / (kPauses + 1)));
    if (closes_client) own->close();
    some.close();
  }
  CHECK(jobs.different() == kJobs);
  CHECK(jobs.came_once());
}

struct JobsWorld {
  static constexpr size_t kJobs = 1000;
  JobsWorld() : client(world.client()), js(*client, kLong) {
    good(js.create_stream(stream_of("JOBS", {"jobs"})));
    good(js.create_consumer("JOBS", worker_with(1)));
    publish_numbers(*client, "jobs", kJobs);
  }
  Client::OnMessage get() {
    return [this](const MessageView& message) { jobs.add(js, message); };
  }
  void get_rest() {
    const Subscription rest = good(js.consume("JOBS", "worker", get()));
    CHECK(jobs.reach(kJobs));
    CHECK(jobs.different() == kJobs);
    CHECK(jobs.came_once());
  }
  StreamsWorld world;
  Jobs jobs;
  std::unique_ptr<Client> client;
  JetStream js;
};

TEST_CASE("a subscription that is drained gets what is here, and nothing is lost") {
  JobsWorld w;
  Subscription some = good(w.js.consume("JOBS", "worker", w.get()));
  CHECK(w.jobs.reach(1));
  good(some.drain(kLong));
  const size_t before = w.jobs.different();
  CHECK(some.drain(kLong).error().code == Errc::invalid_argument);
  if (!is_genuine()) CHECK(good(w.js.consumer("JOBS", "worker")).waiting_for_more == 0);
  CHECK(w.jobs.different() == before);
  w.get_rest();
}

TEST_CASE("a callback drains its subscription and is told when that is done") {
  JobsWorld w;
  Tally drained;
  std::atomic<int> wrong{0};
  Subscription some;
  std::mutex mutex;  // a callback may come before `some` is there
  {
    const std::lock_guard lock(mutex);
    some = good(w.js.consume("JOBS", "worker", [&](const MessageView& message) {
      w.jobs.add(w.js, message);
      if (drained.count() > 0) ++wrong;
      const std::lock_guard there(mutex);
      if (some.drain(1s).error().code != Errc::invalid_argument) ++wrong;
      (void)some.drain([&] { drained.add(); });
    }));
  }
  CHECK(drained.reaches(1));
  some.close();
  CHECK(drained.count() == 1);
  CHECK(wrong == 0);
  w.get_rest();
}

TEST_CASE("an ordinary subscription is drained, too") {
  ThreadsWorld world(2);
  const auto publisher = world.client(), subscriber = world.client();
  std::atomic<size_t> got{0};
  Subscription all = subscribed(*subscriber, "a", [&](const MessageView&) { ++got; });
  good(subscriber->flush(kLong));
  constexpr size_t kMessages = 300;
  for (size_t n = 0; n < kMessages; ++n) publish(*publisher, "a", "x");
  good(publisher->flush(kLong));
  good(all.drain(kLong));
  CHECK(got <= kMessages);
  const size_t before = got;
  publish(*publisher, "a", "x");
  good(publisher->flush(kLong));
  good(subscriber->flush(kLong));
  CHECK(got == before);
  Subscription none;
  CHECK(none.drain(1s).error().code == Errc::invalid_argument);
}

TEST_CASE("a subscription that is drained gets what its client published before") {
  ThreadsWorld world(2);
  const auto client = world.client();
  std::atomic<size_t> got{0};
  Subscription all = subscribed(*client, "a", [&](const MessageView&) { ++got; });
  constexpr size_t kMessages = 300;
  for (size_t n = 0; n < kMessages; ++n) publish(*client, "a", "x");
  good(all.drain(kLong));
  CHECK(got == kMessages);
}

TEST_CASE("a program says how many messages may wait for its callback") {
  StreamsWorld world;
  const auto client = world.client(), spy = world.client();
  JetStream js(*client, kLong);
  good(js.create_stream(stream_of("JOBS", {"jobs"})));
  good(js.create_consumer("JOBS", consumer_of("worker")));
  constexpr size_t kJobs = 20;
  publish_numbers(*client, "jobs", kJobs);
  std::atomic<int> larger{0};
  const Subscription requests =
      subscribed(*spy, "$JS.API.CONSUMER.MSG.NEXT.JOBS.worker", [&](const MessageView& request) {
        if (request.payload.find("\"batch\":1,") == std::string_view::npos) ++larger;
      });
  good(spy->flush(kLong));
  Jobs jobs;
  std::atomic<int> ahead{0};
  ConsumeOptions one;
  one.max_messages = 1;
  Subscription some = good(js.consume("JOBS", "worker", one, [&](const MessageView& message) {
    // Each message is sent after the one before it was acknowledged.
    const DeliveryInfo place = JetStream::delivery(message).value();
    if (place.pending != kJobs - place.stream_seq) ++ahead;
    jobs.add(js, message);
  }));
  CHECK(jobs.reach(kJobs));
  good(some.drain(kLong));
  good(spy->flush(kLong));
  CHECK(larger == 0);
  CHECK(ahead == 0);
}

TEST_CASE("a fetch keeps to its consumer's max_batch, and names other limits that refuse it") {
  StreamsWorld world;
  const auto client = world.client();
  JetStream js(*client, kLong);
  good(js.create_stream(stream_of("JOBS", {"jobs"})));
  ConsumerConfig config = consumer_of("worker");
  config.more = R"("max_batch":3,"max_expires":60000000000,"max_waiting":1)";
  good(js.create_consumer("JOBS", config));
  publish_numbers(*client, "jobs", 10);
  CHECK(good(js.fetch("JOBS", "worker", 10, 50s)).size() == 10);
  CHECK(js.fetch("JOBS", "worker", 1, 2min).error().text == "Exceeded MaxRequestExpires of 1m0s");
  good(js.fetch("JOBS", "worker", 1, 50s, [](const Result<std::vector<Message>>&) {}));
  CHECK(js.fetch("JOBS", "worker", 1, 50s).error().text == "Exceeded MaxWaiting");
}

}  // namespace client_consume_test
