// What counters stand at, on a store in memory: what is under way, what is stored, and what is no
// counter.
#include "jetstream/stream/stream_counters.h"

#include <doctest/doctest.h>

#include <string>

#include "jetstream/store/memory/memory_store.h"

namespace stream_counters_test {

namespace {

using namespace pipit::js;
using Found = StreamCounters::Found;

struct Clock final : store::Clock {
  int64_t wall_ns() override { return 1; }
  int64_t monotonic_ns() override { return 1; }
};

struct Fixture {
  Clock clock;
  store::MemoryStore store{clock};
  StreamSetup setup;
  StreamCounters counters;
  CounterState state;

  Fixture() {
    setup.store = &store;
    REQUIRE(store.create_stream("S", {}, 1, setup.id));
  }
  void put(std::string_view subject, std::string_view headers, std::string_view payload) {
    store::NewMessage message;
    message.subject = subject;
    message.headers = headers;
    message.payload = payload;
    REQUIRE(store.append(setup.id, message));
  }
  Found find(std::string_view subject, uint64_t failures = 0) {
    state = {};
    return counters.find(setup, subject, failures, state);
  }
};

TEST_CASE_FIXTURE(Fixture, "a counter is zero, then what is stored, then what is under way") {
  CHECK(find("c") == Found::yes);
  CHECK(state.value == BigDecimal());
  put("c", "NATS/1.0\r\nNats-Counter-Sources: {\"A\":{\"a\":\"7\"}}\r\n\r\n", "{\"val\":\"12\"}");
  CHECK(find("c") == Found::yes);
  CHECK(state.value.str() == "12");
  CHECK(state.sources == CounterSources{{"A", {{"a", "7"}}}});
  counters.set("c", {*BigDecimal::parse("13"), {}}, 1);
  CHECK(find("c") == Found::yes);
  CHECK(state.value.str() == "13");
  CHECK(find("d") == Found::yes);
  CHECK(state.value == BigDecimal());
}

TEST_CASE_FIXTURE(Fixture, "what was under way at a failure counts no more") {
  put("c", {}, "{\"val\":\"12\"}");
  CHECK(find("c") == Found::yes);
  counters.set("c", {*BigDecimal::parse("13"), {}}, 1);
  CHECK(find("c", 1) == Found::yes);
  CHECK(state.value.str() == "12");
}

TEST_CASE_FIXTURE(Fixture, "what is no counter is broken") {
  put("body", {}, "hello");
  put("header", "NATS/1.0\r\nNats-Counter-Sources: [1]\r\n\r\n", "{\"val\":\"1\"}");
  CHECK(find("body") == Found::broken);
  CHECK(find("header") == Found::broken);
}

TEST_CASE_FIXTURE(Fixture, "the latest ten thousand are known, however many there were") {
  CHECK(find("c") == Found::yes);
  for (int i = 0; i < 35'000; ++i) {
    const std::string subject = "c." + std::to_string(i);
    put(subject, {}, "{\"val\":\"-1\"}");
    counters.set(subject, {*BigDecimal::parse(std::to_string(i)), {}},
                 static_cast<uint64_t>(i) + 1);
  }
  CHECK(find("c.34999") == Found::yes);
  CHECK(state.value.str() == "34999");
  CHECK(find("c.25000") == Found::yes);
  CHECK(state.value.str() == "25000");
  CHECK(find("c.1") == Found::yes);
  CHECK(state.value.str() == "-1");  // as the store has it
}

TEST_CASE_FIXTURE(Fixture, "a counter goes on from what is left when its last message is gone") {
  for (const uint64_t seq : {1, 2}) {
    const std::string value = std::to_string(10 * seq);
    put("c", {}, "{\"val\":\"" + value + "\"}");
    counters.set("c", {*BigDecimal::parse(value), {}}, seq);
  }
  CHECK(find("c") == Found::yes);
  CHECK(state.value.str() == "20");
  REQUIRE(store.remove(setup.id, {2, 2}, false));
  CHECK(find("c") == Found::yes);
  CHECK(state.value.str() == "10");
  REQUIRE(store.purge(setup.id, {}, 0, 0));
  CHECK(find("c") == Found::yes);
  CHECK(state.value == BigDecimal());
}

}  // namespace

}  // namespace stream_counters_test
