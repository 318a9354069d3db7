// Proves that deleted payloads leave all files within the interval and at a bounded cost, that a full disk keeps message ids, and
// that a tiny stream causes no rewrites.
#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include <doctest/doctest.h>

#include "jetstream/store/repair/check.h"
#include "tests/jetstream/store/store_fixture.h"
#include "tests/sim/counting_vfs.h"

namespace pipit::js::store::compaction_test {
namespace {

constexpr int64_t kHourNs = 3'600'000'000'000, kWeekHours = 168;

struct Archive : StoreFixture {
  StreamId archive = 0;

  Archive() {
    make({}, "archive");
    archive = id;
    make({.duplicate_window_ns = 1000 * kHourNs});
    settle();
  }
  void restart(int64_t interval_hours = kWeekHours) {
    store.reset();
    options.compact_interval_ns = interval_hours * kHourNs;
    open();
    tidy_all();
  }
  // The archive keeps most of each segment alive.
  void fill(int count) {
    for (int i = 0; i < count; ++i) {
      clock.wall += 1000;
      REQUIRE(store->append(archive, {"a", {}, std::string(6000, '.')}).ok());
      REQUIRE(
          store->append(id, {.subject = "s", .payload = "secret", .id = std::to_string(i)}).ok());
      tidy_all();
    }
  }
  void pass(int64_t hours) {
    for (; hours > 0; --hours) {
      clock.wall += kHourNs;
      tidy_all();
    }
  }
  bool has_secret() {
    return std::ranges::any_of(vfs.names(), [&](const std::string& name) {
      return vfs.bytes(name).find("secret") != std::string::npos;
    });
  }
};

TEST_CASE("each kind of deletion leaves all files within the interval") {
  const auto limit = [](Archive& it, const StreamSettings& settings) {
    return it.store->update_stream(it.id, settings).ok() && it.append("s").ok();
  };
  const std::map<std::string, std::function<bool(Archive&)>> kinds{
      {"stream", [](Archive& it) { return it.store->delete_stream(it.id).ok(); }},
      {"purge", [](Archive& it) { return it.store->purge(it.id, {}, 0, 0).ok(); }},
      {"subject", [](Archive& it) { return it.store->purge(it.id, {.literal = "s"}, 0, 0).ok(); }},
      {"rollup",
       [](Archive& it) { return it.store->roll_up(it.id, {}, it.append("s").value().seq).ok(); }},
      {"max_msgs", [&](Archive& it) { return limit(it, {.max_msgs = 1}); }},
      {"max_bytes", [&](Archive& it) { return limit(it, {.max_bytes = 40}); }},
      {"per subject", [&](Archive& it) { return limit(it, {.max_msgs_per_subject = 1}); }},
      {"one by one, as by age or acknowledgement", [](Archive& it) {
         for (uint64_t seq = 1; it.store->remove(it.id, {seq, seq}, false).ok();) ++seq;
         return it.messages() == 0;
       }}};
  for (const auto& kind : kinds) {
    for (const std::string way : {"running", "killed daily", "stopped", "by the tool"}) {
      INFO(kind.first, ", ", way);
      Archive it;
      it.restart();
      it.fill(25);
      REQUIRE(kind.second(it));
      it.tidy_all();
      REQUIRE(it.has_secret());
      if (way == "by the tool") {
        it.store.reset();
        REQUIRE(compact(it.vfs).ok());
      } else if (way == "stopped") {
        it.clock.wall += kWeekHours * kHourNs;
        it.restart();
      } else {
        for (int day = 0; day < 7; ++day) {
          if (way == "killed daily") it.restart();
          it.pass(24);
        }
      }
      it.store.reset();
      it.vfs.power_cut();
      CHECK(!it.has_secret());
      it.restart();
      for (uint64_t seq = 1; seq <= 25; ++seq) CHECK(it.store->read(it.archive, seq).is_found());
      if (kind.first == "purge" && way != "by the tool")
        CHECK(it.store->find_id(it.id, "3", 0).value() == 4);
    }
  }
}

TEST_CASE_FIXTURE(Archive, "a duplicate check survives the compaction of its segment") {
  fill(60);
  REQUIRE(store->remove(id, {1, 1}, false).ok());
  settle();
  store.reset();
  sim::CountingVfs disk(vfs);
  const auto reopened = FileStore::open(disk, clock, listener, options).value();
  bool has_compacted = false;
  // The check reads the newest segment first, and the compaction replaces the oldest one.
  disk.on_read = [&] {
    if (!std::exchange(has_compacted, true)) CHECK(reopened->compact().ok());
  };
  const auto seq = reopened->find_id(id, "3", 0);
  CHECK(has_compacted);
  disk.on_read = nullptr;
  REQUIRE_MESSAGE(seq.ok(), seq.error().text);
  CHECK(seq.value() == 4);
}

TEST_CASE_FIXTURE(Archive, "the compaction reaches the old contents of reused files") {
  restart();
  for (int i = 0; i < 40; ++i) {
    const uint64_t seq = append("s", std::string(6000, '.') + "secret").value().seq;
    REQUIRE(store->remove(id, {seq, seq}, false).ok());
    settle();
  }
  REQUIRE(store->close().ok());
  restart();
  REQUIRE(store->append(archive, {"a", {}, "kept"}).ok());
  REQUIRE(has_secret());
  pass(kWeekHours);
  CHECK(!has_secret());
}

TEST_CASE_FIXTURE(Archive,
                  "the compaction spreads its writes, and rewrites a segment once in an interval") {
  constexpr uint64_t kStoredBytes = 400 * 6200;
  fill(400);
  CHECK_MESSAGE(store->take_moved() == 0, "a tiny stream is not worth separating");
  for (uint64_t seq = 10; seq <= 400; seq += 10) REQUIRE(store->remove(id, {seq, seq}, false).ok());
  pass(2 * kWeekHours);
  CHECK_MESSAGE(store->take_moved() == 0, "it is off");
  restart();
  CHECK_MESSAGE(store->take_moved() == 0, "the first start causes no burst");
  uint64_t moved = 0;
  for (uint64_t day = 1; day <= 7; ++day) {
    for (uint64_t seq = day; seq <= 400; seq += 10)
      REQUIRE(store->remove(id, {seq, seq}, false).ok());
    pass(24);
    const uint64_t today = store->take_moved();
    CHECK(today < kStoredBytes / 3);
    moved += today;
    restart();
  }
  CHECK(moved > kStoredBytes * 9 / 10);
  CHECK(moved <= kStoredBytes);
  pass(kWeekHours);
  store->take_moved();
  pass(kWeekHours);
  CHECK_MESSAGE(store->take_moved() == 0, "nothing was deleted since");
}

struct Full : StoreFixture {
  int warnings = 0;
  uint64_t stored = 0;

  void start() {
    store.reset();
    put_back(vfs, {});
    options = {};
    options.on_ids_forgotten = [this] { ++warnings; };
    open();
    make({.duplicate_window_ns = kHourNs});
  }
  // Publishes until the disk stays full, and returns the number of stored messages.
  uint64_t fill(size_t size) {
    const uint64_t before = stored;
    for (int failures = 0; failures < 8;) {
      REQUIRE(stored - before < 50'000);
      clock.monotonic += 1'000'000'000;
      for (uint64_t seq = stored + 1; seq <= stored + 20; ++seq)
        (void)store
            ->append(id,
                     {.subject = "s", .payload = std::string(size, '.'), .id = std::to_string(seq)})
            .ok();
      tidy_all();
      const uint64_t last = store->state(id).value().last_seq;
      failures = std::exchange(stored, last) == last ? failures + 1 : 0;
    }
    return stored - before;
  }
  void purge() {
    REQUIRE(store->purge(id, {}, 0, 0).ok());
    tidy_all();
  }
};

TEST_CASE_FIXTURE(Full, "a deletion frees a full disk, and no id is forgotten") {
  SUBCASE("a small disk") { vfs.capacity = 5U << 20; }
  SUBCASE("a quota") {
    vfs.capacity = 1U << 30;
    vfs.quota = 5U << 20;
  }
  start();
  const uint64_t first = fill(2000);
  for (int round = 0; round < 2; ++round) {
    purge();
    CHECK(fill(2000) > first / 2);
  }
  store.reset();
  open();
  for (uint64_t seq = 1; seq <= stored; seq += 7)
    REQUIRE(store->find_id(id, std::to_string(seq), 0).value() == seq);
  CHECK(warnings == 0);
}

TEST_CASE_FIXTURE(Full, "a purge frees a disk that is full of ids, with a warning") {
  vfs.capacity = 1700U << 10;
  start();
  fill(0);
  for (int round = 0; round < 30 && warnings == 0; ++round) {
    CHECK(store->find_id(id, "1", 0).value() == 1);
    purge();
    REQUIRE(fill(0) > 0);
  }
  CHECK(warnings > 0);
}

}  // namespace
}  // namespace pipit::js::store::compaction_test
