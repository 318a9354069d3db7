// Proves that a source copies messages of all kinds many at a time, and that a power cut then leaves all of a group or
// nothing: none is missing, and none comes twice.
#include <random>

#include "jetstream/consumer/message_search.h"
#include "tests/jetstream/followers_server.h"

namespace pipit::js::follow_test::source_groups_test {

namespace {

// Adds a consumer to the stream that needs `filter`.
void need(Server& server, const std::string& stream, std::string filter) {
  ConsumerConfig config;
  config.name = config.durable_name = "c";
  config.filter_subject = std::move(filter);
  config.ack_policy = AckPolicy::explicitly;
  const SetupRef& setup = server.streams.at(stream);
  const auto start = find_start(*setup, config);
  REQUIRE(start.ok());
  const ConsumerRef consumer = setup->consumers->make(config, 0, 0);
  REQUIRE(server.shard.find(stream)->consumers().add(consumer, start.value()).ok());
}

TEST_CASE("counters, rollups and messages that no consumer needs are copied many at a time") {
  constexpr uint64_t kMessages = 400;
  enum class Kind : uint8_t { counters, rollups, unwanted, half_wanted };
  for (const Kind kind : {Kind::counters, Kind::rollups, Kind::unwanted, Kind::half_wanted}) {
    CAPTURE(static_cast<int>(kind));
    Fixture f;
    Server& server = *f.server;
    StreamConfig origin = plain("S"), target = gathers({from("S")});
    origin.allow_msg_counter = target.allow_msg_counter = kind == Kind::counters;
    target.allow_rollup = kind == Kind::rollups;
    if (kind == Kind::unwanted || kind == Kind::half_wanted) target.retention = Retention::interest;
    server.stream(origin);
    server.stream(target);
    if (kind == Kind::half_wanted) need(server, "T", "1");
    for (uint64_t i = 1; i <= kMessages; ++i) {
      const std::string total = R"({"val":")" + std::to_string(i) + R"("})";
      if (kind == Kind::counters)
        server.publish("S", "c", total, "NATS/1.0\r\nNats-Incr: 1\r\n\r\n");
      else if (kind == Kind::rollups)
        server.publish("S", std::to_string(i % 2), "x", "NATS/1.0\r\nNats-Rollup: sub\r\n\r\n");
      else
        server.publish("S", std::to_string(i % 2), "x");
    }
    server.settle();
    for (int round = 0; round < 3; ++round) {
      server.step();
      server.settle();
    }
    const auto state = server.files->state(server.streams.at("T")->id).value();
    CHECK(state.last_seq == kMessages);
    const auto all = server.all("T");
    if (kind == Kind::counters) {
      REQUIRE(all.size() == kMessages);
      CHECK(all.front().payload == R"({"val":"1"})");
      CHECK(all.back().payload == R"({"val":"400"})");
    }
    if (kind == Kind::rollups) CHECK(sequences(all) == std::vector{kMessages - 1, kMessages});
    if (kind == Kind::unwanted) CHECK(all.empty());
    if (kind == Kind::half_wanted) {
      REQUIRE(all.size() == kMessages / 2);
      for (size_t i = 0; i < all.size(); ++i) CHECK(all[i].seq == 2 * i + 1);
    }
  }
}

// The power goes while messages of every kind are on their way.
TEST_CASE("a source misses nothing and brings nothing twice after a power cut") {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    Fixture f;
    std::mt19937_64 random(seed);
    const StreamSource source = from("S");
    StreamConfig interest = gathers({source}, "I");
    interest.retention = Retention::interest;
    const auto begin = [&] {
      f.server->stream(plain("S"));
      f.server->stream(gathers({source}));
      f.server->stream(interest);
      need(*f.server, "I", "1");
    };
    begin();
    for (int i = 0; i < 60; ++i) f.server->publish("S", std::to_string(random() % 3), "x");
    f.server->settle();
    f.vfs.strike(f.vfs.calls() + 1 + random() % 12, sim::SimVfs::Fault::off);
    for (int i = 0; i < 6; ++i) {
      f.server->step();
      f.server->files->turn();
    }
    f.server.reset();
    f.vfs.power_cut();
    f.server = std::make_unique<Server>(f.vfs, f.system);
    begin();
    f.server->finish(f.system);
    const auto origin = f.server->all("S");
    REQUIRE(origin.size() == 60);
    CHECK(f.server->brought("T", source) == sequences(origin));
    std::vector<uint64_t> needed;
    for (const auto& message : origin)
      if (message.subject == "1") needed.push_back(message.seq);
    CHECK(f.server->brought("I", source) == needed);
  }
}

}  // namespace

}  // namespace pipit::js::follow_test::source_groups_test
