// Which streams of a store are JetStream's own, whatever clients call theirs.
#include "jetstream/config/internal_streams.h"

#include <doctest/doctest.h>

#include <string>

#include "jetstream/store/memory/memory_store.h"

namespace internal_streams_test {

namespace {

using namespace pipit::js;

struct Clock final : store::Clock {
  int64_t wall_ns() override { return 1; }
  int64_t monotonic_ns() override { return 1; }
};

struct Fixture {
  Clock clock;
  store::MemoryStore store{clock};

  store::StreamId make(const std::string& name, const std::string& config) {
    store::StreamSettings settings;
    settings.config = config;
    store::StreamId id = 0;
    REQUIRE(store.create_stream(name, settings, 1, id));
    return id;
  }
  bool has(store::StreamId id) { return store.state(id).ok(); }
};

TEST_CASE_FIXTURE(Fixture,
                  "an internal stream is found by its owner and kind, also after a restart") {
  const store::StreamId owner = make("$G S", "{}"), other = make("$G T", "{}");
  store::StreamId schedules = 0, consumers = 0, again = 0;
  {
    InternalStreams internal(store);
    CHECK(internal.find(owner, "schedules") == 0);
    REQUIRE(internal.open(owner, "schedules", {}, schedules));
    REQUIRE(internal.open(owner, "consumers", {}, consumers));
    REQUIRE(internal.open(owner, "consumers", {}, again));
    CHECK(again == consumers);
    CHECK(consumers != schedules);
  }
  InternalStreams internal(store);
  internal.drop_orphans();
  CHECK(internal.find(owner, "schedules") == schedules);
  CHECK(internal.find(owner, "consumers") == consumers);
  CHECK(internal.find(other, "consumers") == 0);
  CHECK(internal.contains(consumers));
  CHECK_FALSE(internal.contains(owner));
}

TEST_CASE_FIXTURE(Fixture,
                  "internal streams go with their owner, at the next start at the latest") {
  const store::StreamId first = make("$G S", "{}"), second = make("$G T", "{}");
  store::StreamId of_first = 0, of_second = 0, of_store = 0;
  InternalStreams internal(store);
  REQUIRE(internal.open(first, "schedules", {}, of_first));
  REQUIRE(internal.open(second, "schedules", {}, of_second));
  REQUIRE(internal.open(InternalStreams::kWholeStore, "sources", {}, of_store));
  REQUIRE(store.delete_stream(first));
  internal.drop(first);
  CHECK_FALSE(has(of_first));
  REQUIRE(store.delete_stream(second));
  InternalStreams later(store);
  later.drop_orphans();
  CHECK_FALSE(has(of_second));
  CHECK(has(of_store));
}

TEST_CASE_FIXTURE(Fixture, "a client's stream is none, whatever it and its account are called") {
  const std::string config = R"({"created":"2026-01-01T00:00:00Z"})";
  const store::StreamId clients[] = {make("$G schedules", config), make("A B schedules", config),
                                     make("$G sources", config), make("1 consumers", config)};
  InternalStreams internal(store);
  internal.drop_orphans();
  for (const store::StreamId id : clients) {
    CHECK(has(id));
    CHECK_FALSE(internal.contains(id));
    store::StreamId made = 0;
    CHECK(internal.open(id, "schedules", {}, made));
  }
}

TEST_CASE_FIXTURE(Fixture,
                  "those of the first release, which declared nothing, are known by name") {
  const store::StreamId owner = make("$G S", "{}"), old = make("$G S schedules", ""),
                        orphan = make("$G gone schedules", ""), notes = make("sources", "");
  InternalStreams internal(store);
  internal.drop_orphans();
  CHECK(internal.find(owner, "schedules") == old);
  CHECK(internal.find(InternalStreams::kWholeStore, "sources") == notes);
  CHECK_FALSE(has(orphan));
  CHECK(internal.contains(old));
}

}  // namespace

}  // namespace internal_streams_test
