// Proves that deleted payloads leave all files within the interval, those of deleted and purged streams within seconds, and all at a
// bounded cost; that a full disk keeps message ids; and that a tiny stream causes no rewrites.
#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

#include "jetstream/store/repair/check.h"
#include "tests/jetstream/store/store_fixture.h"
#include "tests/sim/counting_vfs.h"

namespace pipit::js::store::compaction_test {
namespace {

constexpr int64_t kSecondNs = 1'000'000'000, kHourNs = 3600 * kSecondNs, kWeekHours = 168;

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
  void pass_seconds(int64_t seconds) {
    for (; seconds > 0; --seconds) {
      clock.wall += kSecondNs;
      clock.monotonic += kSecondNs;
      tidy_all();
    }
  }
  bool has_secret(const std::string& text = "secret") {
    return std::ranges::any_of(vfs.names(), [&](const std::string& name) {
      return vfs.bytes(name).find(text) != std::string::npos;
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

TEST_CASE("the payloads of a deleted or purged stream leave all files within seconds") {
  for (const std::string kind : {"deleted", "purged", "purged by subject", "drained, then deleted",
                                 "drained, then purged", "drained, then purged by subject"}) {
    for (const std::string way : {"running", "stopped", "killed", "killed after a checkpoint"}) {
      INFO(kind, ", ", way);
      Archive it;
      it.restart();
      REQUIRE(it.store->update_stream(it.id, {}).ok());  // no ids keep its empty parts
      it.fill(25);
      if (kind.starts_with("drained")) {
        REQUIRE(it.store->remove(it.id, {1, 25}, false).ok());
        it.settle();
        it.restart();
        it.pass_seconds(20);
      }
      const SubjectFilter filter{.literal = kind.ends_with("by subject") ? "s" : ""};
      REQUIRE((kind.ends_with("deleted") ? it.store->delete_stream(it.id)
                                         : it.store->purge(it.id, filter, 0, 0))
                  .ok());
      for (int i = 0; i < 30 && way == "killed after a checkpoint"; ++i)
        REQUIRE(it.store->append(it.archive, {"a", {}, std::string(6000, '.')}).ok());
      it.tidy_all();
      REQUIRE(it.has_secret());
      if (way == "stopped") REQUIRE(it.store->close().ok());
      if (way != "running") {
        it.store.reset();
        it.vfs.power_cut();
        it.restart();
      }
      it.pass_seconds(11);
      it.store.reset();
      it.vfs.power_cut();
      CHECK(!it.has_secret());
      it.restart();
      CHECK_MESSAGE(it.store->take_moved() == 0, "the round is not repeated");
      CHECK(size_of_file(it.vfs, PurgedStreams::kName) == 0);
      for (uint64_t seq = 1; seq <= 25; ++seq) CHECK(it.store->read(it.archive, seq).is_found());
    }
  }
}

TEST_CASE_FIXTURE(Archive, "a purge rewrites only the segments that have its payloads") {
  restart();
  for (uint64_t seq = 1; seq <= 200; ++seq) {
    REQUIRE(store->append(archive, {"a", {}, std::string(6000, '.')}).ok());
    if (seq % 9 == 0) REQUIRE(store->remove(archive, {seq, seq}, false).ok());
    tidy_all();
  }
  fill(1);
  REQUIRE(store->purge(id, {}, 0, 0).ok());
  REQUIRE(append("s", "later").ok());
  store->take_moved();
  pass_seconds(11);
  CHECK(!has_secret());
  CHECK(store->take_moved() <= options.segment_bytes);
  CHECK(store->read(id, 2).is_found());
  CHECK_MESSAGE(store->find_id(id, "0", 0).value() == 1, "the duplicate window stays");
}

TEST_CASE("frequent purges share their rewrites") {
  for (const int64_t period_s : {2, 15}) {
    INFO(period_s);
    Archive it;
    it.restart();
    int rewrites = 0;
    for (int64_t second = 0; second < 1300; second += period_s) {
      REQUIRE(it.store->append(it.archive, {"a", {}, std::string(6000, '.')}).ok());
      REQUIRE(it.append("s", "secret").ok());
      REQUIRE(it.store->purge(it.id, {}, 0, 0).ok());
      it.pass_seconds(period_s);
      rewrites += it.store->take_moved() > 0 ? 1 : 0;
    }
    CHECK(rewrites >= 2);
    CHECK(rewrites <= 6);
    it.pass_seconds(period_s == 2 ? 11 : 600);
    CHECK(!it.has_secret());
  }
}

TEST_CASE_FIXTURE(Archive, "in an idle store, no deletion waits because of earlier ones") {
  restart();
  std::vector<StreamId> streams;
  for (int i = 0; i < 8; ++i) {
    make({}, std::to_string(i).c_str());
    streams.push_back(id);
    REQUIRE(append("s", "secret " + std::to_string(i)).ok());
    for (int j = 0; j < 12; ++j)
      REQUIRE(store->append(archive, {"a", {}, std::string(6000, '.')}).ok());
    tidy_all();
  }
  for (size_t i = 0; i < streams.size(); ++i) {
    REQUIRE(store->delete_stream(streams[i]).ok());
    pass_seconds(11);
    CHECK(!has_secret("secret " + std::to_string(i)));
  }
}

TEST_CASE_FIXTURE(Archive, "a few bytes of a neighbour delay no deletion") {
  restart();
  for (int i = 0; i < 8; ++i) {
    make({}, std::to_string(i).c_str());
    REQUIRE(append("s", "secret").ok());
    REQUIRE(store->append(archive, {"a", {}, "."}).ok());
    REQUIRE(store->delete_stream(id).ok());
    pass_seconds(11);
    CHECK(!has_secret());
  }
}

TEST_CASE_FIXTURE(Archive, "purges of an empty stream delay no deletion") {
  restart();
  REQUIRE(store->append(archive, {"a", {}, "."}).ok());
  REQUIRE(store->purge(archive, {}, 0, 0).ok());
  pass_seconds(11);
  REQUIRE(append("s", "secret").ok());
  REQUIRE(store->delete_stream(id).ok());
  for (int i = 0; i < 3; ++i) {
    REQUIRE(store->purge(archive, {}, 0, 0).ok());
    pass_seconds(4);
  }
  CHECK(!has_secret());
}

TEST_CASE_FIXTURE(Archive, "a round that a backup has blocked is repeated") {
  restart();
  fill(25);
  auto backup = store->snapshot(archive).value();
  REQUIRE(store->delete_stream(id).ok());
  pass_seconds(11);
  REQUIRE(has_secret());
  backup.reset();
  pass_seconds(601);
  CHECK(!has_secret());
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
