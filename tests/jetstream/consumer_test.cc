// Proves what a consumer does of itself: when its time comes, and when it goes.
#include "jetstream/consumer/consumer.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "jetstream/config/settings.h"
#include "jetstream/store/memory/memory_store.h"
#include "protocol/jetstream/ack_subject.h"

namespace consumer_test {

namespace {

using namespace pipit;
using namespace pipit::js;

constexpr int64_t kStart = 1'000'000'000'000;

struct StillClock final : store::Clock {
  int64_t wall_ns() override { return kStart; }
  int64_t monotonic_ns() override { return kStart; }
};

struct Fixture : Consumer::World {
  StillClock still;
  ClockOffset offset;
  store::MemoryStore store{still};
  StreamSetup setup;
  Settings server;
  RecentMessages messages;
  Instant at{kStart};
  bool has_subscriber = true;
  int searches = 0;
  std::vector<std::string> counts;  // "SUBJECT PENDING" of each delivery
  MessageSearch searched;           // the latest one
  std::vector<std::string> told;    // "SUBJECT HEADERS"

  Fixture() {
    server.new_id = [] { return "ID"; };
    setup.config.name = "S";
    setup.store = &store;
    REQUIRE(store.create_stream("S", {}, 1, setup.id).ok());
    REQUIRE(store.append(setup.id, {"a", {}, "x"}).ok());
  }

  const StreamSetup& stream() const override { return setup; }
  const Settings& settings() const override { return server; }
  Instant now() override { return at; }
  const ClockOffset& clock() const override { return offset; }
  void publish(const HostMessage& message) override {
    told.push_back(std::string(message.to.empty() ? message.subject : message.to) + ' ' +
                   std::string(message.headers));
    if (const auto place = parse_ack_subject(message.reply))
      counts.push_back(std::string(message.subject) + ' ' + std::to_string(place->pending));
  }
  bool is_heard(std::string_view) override { return has_subscriber; }
  RecentMessages& recent() override { return messages; }
  void search(Consumer&, MessageSearch search) override {
    ++searches;
    searched = std::move(search);
  }
  void wake(Consumer&) override {}
  void done(store::SequenceRange) override {}
  void answer(store::Ticket, std::string_view) override {}

  std::unique_ptr<Consumer> make(ConsumerConfig config) {
    config.name = "c";
    config.max_waiting = 512;
    const auto consumer = std::make_shared<ConsumerSetup>(config, 0, 0);
    ConsumerStart start;
    start.pending = store.count(setup.id, {}, 1).value();
    return std::make_unique<Consumer>(*this, consumer, DeliveryState(config.ack_policy, 1),
                                      MessageFeed(start));
  }
  using Told = std::vector<std::string>;
};

TEST_CASE("a setup gives back its configuration, and shares only rules that are equal") {
  ConsumerList list;
  ConsumerConfig config;
  config.metadata["key"] = "value";
  config.name = "first";
  const ConsumerRef first = list.make(config, 1, 0);
  CHECK(first->config() == config);
  config.name = config.durable_name = "second";
  using Filters = std::vector<std::string>;
  for (const Filters& filters : {Filters{"a"}, {">"}, {"b", "a.*"}, {"a", ">"}}) {
    config.filter_subjects = filters;
    const ConsumerRef next = list.make(config, 2, 0);
    CHECK(next->config() == config);
    CHECK(&next->rules() == &first->rules());
    CHECK(next->filter().takes("c") == (filters.back() == ">"));
  }
  config.filter_subjects.clear();
  config.filter_subject = "a";
  config.metadata["key"] = "other";
  CHECK(list.make(config, 3, 0)->config() == config);
  CHECK(first->rules().metadata.at("key") == "value");
}

TEST_CASE_FIXTURE(Fixture, "a request that has only just arrived is told when the consumer goes") {
  const auto consumer = make({});
  consumer->pull("r", "");
  consumer->end("409 Consumer Deleted");
  CHECK(told == Told{"r NATS/1.0 409 Consumer Deleted\r\n\r\n"});
}

TEST_CASE_FIXTURE(Fixture, "a pin lapses though nothing else happens") {
  ConsumerConfig config;
  config.priority_policy = PriorityPolicy::pinned_client;
  config.priority_groups = {"g"};
  config.priority_timeout_ns = 1000;
  const auto consumer = make(config);
  consumer->pull("r", R"({"batch":1,"group":"g"})");
  consumer->run();
  REQUIRE(told.size() == 2);
  CHECK(told.front() == "$JS.EVENT.ADVISORY.CONSUMER.PINNED.S.c ");
  CHECK(told.back() == "r NATS/1.0\r\nNats-Pin-Id: ID\r\n\r\n");
  CHECK(consumer->next_at() == Instant(kStart + 1000));
  at = consumer->next_at();
  consumer->run();
  CHECK(told.back() == "$JS.EVENT.ADVISORY.CONSUMER.UNPINNED.S.c ");
  CHECK(!consumer->next_at());
}

TEST_CASE_FIXTURE(Fixture, "a push consumer ends one threshold after its subscriber has left") {
  constexpr int64_t kMs = 1'000'000;
  for (const int64_t threshold : {50 * kMs, 2000 * kMs, 5000 * kMs, 3'600'000 * kMs}) {
    INFO(threshold);
    ConsumerConfig config;
    config.deliver_subject = "d";
    config.ack_policy = AckPolicy::none;
    config.inactive_threshold_ns = threshold;
    has_subscriber = true;
    const auto consumer = make(config);
    int checks = 0;
    for (const Instant end = at + 3 * threshold; at < end; at = consumer->next_at(), ++checks)
      REQUIRE(consumer->run() != Consumer::Then::expire);
    CHECK(checks <= 3 * 8 + 1);
    consumer->run();
    has_subscriber = false;
    const Instant left = at;
    do at = consumer->next_at();
    while (consumer->run() != Consumer::Then::expire);
    CHECK(at - left >= threshold);
    CHECK(at - left <=
          threshold + std::max(threshold / 8, std::clamp(threshold / 5, 25 * kMs, 5000 * kMs)));
  }
}

TEST_CASE_FIXTURE(Fixture, "a pull consumer survives a pause of exactly its threshold") {
  ConsumerConfig config;
  config.inactive_threshold_ns = 50'000'000;
  const auto consumer = make(config);
  at = at + config.inactive_threshold_ns;
  CHECK(consumer->run() != Consumer::Then::expire);
  at = consumer->next_at();
  CHECK(consumer->run() == Consumer::Then::expire);
}

TEST_CASE_FIXTURE(Fixture, "a search that fails is tried again after a while") {
  for (int i = 0; i < 1000; ++i) REQUIRE(store.append(setup.id, {"a", {}, "x"}).ok());
  ConsumerConfig config;
  config.filter_subject = "b";
  const auto consumer = make(config);
  consumer->pull("r", "1");
  consumer->run();
  REQUIRE(searches == 1);
  FoundMessages failed;
  failed.failed = true;
  consumer->found(failed, consumer->searches());
  consumer->run();
  CHECK(searches == 1);
  at = consumer->next_at();
  CHECK(at > Instant(kStart));
  consumer->run();
  CHECK(searches == 2);
}

// A search finds no message up to where the stream ended when it began. By then there are more messages.
TEST_CASE_FIXTURE(Fixture, "a request that does not wait ends, however fast others publish") {
  const auto publish_others = [this] {
    for (int i = 0; i < 100; ++i) REQUIRE(store.append(setup.id, {"b", {}, "x"}).ok());
  };
  ConsumerConfig config;
  config.filter_subject = "a";
  config.ack_policy = AckPolicy::explicitly;
  config.max_deliver = -1;
  SUBCASE("too many messages wait for an acknowledgement") { config.max_ack_pending = 1; }
  SUBCASE("messages may be delivered") { config.max_ack_pending = -1; }
  const auto consumer = make(config);
  consumer->pull("first", "1");
  consumer->run();
  REQUIRE(told == Told{"first "});
  publish_others();
  consumer->pull("second", R"({"batch":1,"no_wait":true})");
  consumer->run();
  for (int i = 0; i < 3 && told.size() == 1; ++i) {
    FoundMessages found = find_messages(setup, searched);
    publish_others();
    messages.forget();
    consumer->found(std::move(found), consumer->searches());
    consumer->run();
  }
  REQUIRE(told.size() == 2);
  CHECK(told.back() == "second NATS/1.0 404 No Messages\r\n\r\n");
}

struct Counting : Fixture {
  ConsumerConfig config;
  std::unique_ptr<Consumer> consumer;

  void append(std::string_view subject, int count = 1) {
    for (int i = 0; i < count; ++i) REQUIRE(store.append(setup.id, {subject, {}, "x"}).ok());
  }
  ConsumerRef with_filter(std::string filter) {
    config.filter_subject = std::move(filter);
    return std::make_shared<ConsumerSetup>(config, 0, 0);
  }
  void start(std::string filter) {
    config.name = "c";
    config.ack_policy = AckPolicy::explicitly;
    config.ack_wait_ns = 1'000'000'000;
    config.max_deliver = -1;
    config.max_waiting = 512;
    const ConsumerRef made = with_filter(std::move(filter));
    consumer = std::make_unique<Consumer>(*this, made, DeliveryState(config.ack_policy, 1),
                                          MessageFeed(find_start(setup, config).value()));
  }
  void finish_searches() {
    for (; searches > 0; --searches) {
      consumer->found(find_messages(setup, searched), consumer->searches());
      consumer->run();
    }
  }
  void pull(int batch) {
    consumer->pull("r", std::to_string(batch));
    consumer->run();
  }
};

TEST_CASE_FIXTURE(Counting, "only the removal of a match makes a consumer count again") {
  append("a", 300);
  append("b", 300);
  start("a");
  REQUIRE(store.remove(setup.id, {400, 500}, false).ok());
  pull(1);
  CHECK(searches == 0);
  CHECK(consumer->setup().filter().latest_count().through == 0);
  REQUIRE(store.remove(setup.id, {301, 310}, false).ok());
  pull(1);
  finish_searches();
  CHECK(counts == Told{"a 300", "a 298"});
}

TEST_CASE_FIXTURE(Counting, "a redelivery that becomes due during a search has the current count") {
  append("b", 1000);
  append("a", 3);
  start("a");
  pull(2);
  REQUIRE(searches == 1);
  std::string expected;
  SUBCASE("a removal") {
    REQUIRE(store.remove(setup.id, {1003, 1004}, false).ok());
    expected = "a 1";
  }
  SUBCASE("new messages") {
    append("a", 2);
    expected = "a 5";
  }
  at = at + 2 * config.ack_wait_ns;
  consumer->run();
  finish_searches();
  CHECK(counts == Told{"a 3", expected});
}

TEST_CASE_FIXTURE(Counting, "last_per_subject counts the initial messages of its current filter") {
  for (const char* subject : {"x.1", "y.1", "x.2", "y.2", "x.3", "y.3"}) append(subject, 2);
  config.deliver_policy = DeliverPolicy::last_per_subject;
  start("*.*");
  pull(1);
  const auto refilter = [this](std::string filter, size_t left) {
    consumer->update(with_filter(std::move(filter)));
    (void)consumer->update_lasts();
    finish_searches();
    CHECK(consumer->stats().lasts == left);
  };
  // A failed update restores the old filter like this.
  refilter("none", 0);
  refilter("*.*", 5);
  refilter("x.*", 2);
  pull(1);
  refilter("*.*", 3);
  pull(3);
  CHECK(counts == Told{"x.1 5", "x.2 1", "y.2 2", "x.3 1", "y.3 0"});
}

}  // namespace

}  // namespace consumer_test
