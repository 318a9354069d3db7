// What a consumer tells whoever listens, on a store in memory under a clock that the test turns.
#include "jetstream/formats/consumer_advisory.h"

#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/consumer/consumer.h"
#include "jetstream/store/memory/memory_store.h"

namespace consumer_events_test {

namespace {

using namespace pipit::js;

constexpr int64_t kSecond = 1'000'000'000;
constexpr int64_t kStart = 1'790'000'000 * kSecond;  // 2026-09-21T14:13:20Z

struct Clock final : store::Clock {
  int64_t now_ns = kStart;
  int64_t wall_ns() override { return now_ns; }
  int64_t monotonic_ns() override { return now_ns; }
};

struct World final : Consumer::World {
  Clock time;
  ClockOffset offset;
  store::MemoryStore store{time};
  StreamSetup setup;
  Settings told;
  RecentMessages read;
  std::string deaf_to;  // nobody listens there
  std::vector<MessageSearch> asked;
  std::vector<std::string> acks;
  std::vector<std::pair<std::string, std::string>> events;

  World() {
    told.new_id = [] { return std::string("ID"); };
    setup.config.name = "S";
    setup.store = &store;
    REQUIRE(store.create_stream("S", {}, 1, setup.id));
  }
  void put(int messages) {
    store::NewMessage message;
    message.subject = "s";
    for (int i = 0; i < messages; ++i) REQUIRE(store.append(setup.id, message));
  }

  const StreamSetup& stream() const override { return setup; }
  const Settings& settings() const override { return told; }
  pipit::Instant now() override { return pipit::Instant(time.now_ns); }
  const ClockOffset& clock() const override { return offset; }
  void publish(const HostMessage& message) override {
    if (message.subject.starts_with("$JS.EVENT."))
      events.emplace_back(message.subject, message.payload);
    else if (!message.reply.empty())
      acks.emplace_back(message.reply);
  }
  bool is_heard(std::string_view subject) override { return subject != deaf_to; }
  RecentMessages& recent() override { return read; }
  void search(Consumer&, MessageSearch search) override { asked.push_back(std::move(search)); }
  void wake(Consumer&) override {}
  void done(store::SequenceRange) override {}
  void answer(store::Ticket, std::string_view) override {}
};

std::unique_ptr<Consumer> made(World& world, ConsumerConfig config) {
  config.name = "c";
  config.ack_wait_ns = 30 * kSecond;
  config.max_ack_pending = 1000;
  config.max_waiting = 512;
  auto setup = std::make_shared<ConsumerSetup>(config, 0, 0);
  DeliveryState state(config.ack_policy, 1);
  return std::make_unique<Consumer>(world, std::move(setup), std::move(state), MessageFeed(1));
}

// Until it has nothing more to look for.
void run(World& world, Consumer& consumer) {
  (void)consumer.run();
  while (!world.asked.empty()) {
    for (const MessageSearch& search : std::exchange(world.asked, {}))
      consumer.found(find_messages(world.setup, search), consumer.searches());
    (void)consumer.run();
  }
}

// Delivers `count` messages.
void deliver(World& world, Consumer& consumer, int count) {
  world.put(count);
  consumer.pull("inbox", "{\"batch\":" + std::to_string(count) + "}");
  run(world, consumer);
  REQUIRE(world.acks.size() == static_cast<size_t>(count));
}

size_t samples_of_100(AckPolicy policy, const std::string& frequency) {
  World world;
  ConsumerConfig config;
  config.ack_policy = policy;
  config.sample_freq = frequency;
  const auto consumer = made(world, std::move(config));
  deliver(world, *consumer, 100);
  for (const std::string& ack : world.acks) consumer->ack({ack, {}, {}, {}});
  run(world, *consumer);
  return world.events.size();
}

}  // namespace

TEST_CASE("a sampled acknowledgement says how long it took") {
  World world;
  ConsumerConfig config;
  config.ack_policy = AckPolicy::explicitly;
  config.sample_freq = "100%";
  const auto consumer = made(world, std::move(config));
  deliver(world, *consumer, 2);
  world.time.now_ns += 5 * kSecond;
  consumer->ack({world.acks[1], {}, {}, "+ACK"});
  consumer->ack({world.acks[1], {}, {}, "+ACK"});  // it does not wait for one any more
  run(world, *consumer);
  REQUIRE(world.events.size() == 1);
  CHECK(world.events[0].first == "$JS.EVENT.METRIC.CONSUMER.ACK.S.c");
  CHECK(world.events[0].second ==
        R"({"type":"io.nats.jetstream.metric.v1.consumer_ack","id":"ID",)"
        R"("timestamp":"2026-09-21T14:13:25Z","stream":"S","consumer":"c","consumer_seq":2,)"
        R"("stream_seq":2,"ack_time":5000000000,"deliveries":1})");
  world.deaf_to = world.events[0].first;
  consumer->ack({world.acks[0], {}, {}, "+ACK"});
  run(world, *consumer);
  CHECK(world.events.size() == 1);
}

TEST_CASE("as many acknowledgements are sampled as sample_freq says, explicit ones alone") {
  CHECK(samples_of_100(AckPolicy::explicitly, "") == 0);
  CHECK(samples_of_100(AckPolicy::explicitly, "0") == 0);
  CHECK(samples_of_100(AckPolicy::explicitly, "30") == 30);
  CHECK(samples_of_100(AckPolicy::explicitly, "100%") == 100);
  CHECK(samples_of_100(AckPolicy::explicitly, "250") == 100);
  CHECK(samples_of_100(AckPolicy::all, "100") == 0);
}

TEST_CASE("that a pause has run out is told once") {
  World world;
  ConsumerConfig config;
  config.ack_policy = AckPolicy::explicitly;
  config.pause_until = pipit::proto::Timestamp{.seconds = kStart / kSecond + 10};
  const auto consumer = made(world, std::move(config));
  world.put(1);
  consumer->pull("inbox", "{\"batch\":1}");
  run(world, *consumer);
  CHECK(consumer->next_at().ns() == kStart + 10 * kSecond);
  CHECK(world.events.empty());
  world.time.now_ns = consumer->next_at().ns();
  run(world, *consumer);
  run(world, *consumer);
  CHECK(world.acks.size() == 1);
  REQUIRE(world.events.size() == 1);
  CHECK(world.events[0].first == "$JS.EVENT.ADVISORY.CONSUMER.PAUSE.S.c");
  CHECK(world.events[0].second ==
        R"({"type":"io.nats.jetstream.advisory.v1.consumer_pause","id":"ID",)"
        R"("timestamp":"2026-09-21T14:13:30Z","stream":"S","consumer":"c","paused":false,)"
        R"("pause_until":"2026-09-21T14:13:30Z"})");
}

}  // namespace consumer_events_test
