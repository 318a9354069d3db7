// Proves by counting that a small disk does not multiply the store's writes, that postponed copies cost no capacity, and that an
// expiry needs no fsync of its own.
#include <cstdint>
#include <cstdlib>
#include <initializer_list>
#include <random>
#include <string>

#include <doctest/doctest.h>

#include "tests/jetstream/store/store_fixture.h"
#include "tests/sim/counting_vfs.h"

namespace pipit::js::store::flash_test {
namespace {

// Segments and disks have a quarter of their real sizes.
constexpr uint64_t kScaledMegabyte = 256U << 10;
constexpr uint64_t kPayloadBytes = 16'000;

enum class Workload : uint8_t { capped, bucket, queue };

struct Flash : StoreFixture {
  sim::CountingVfs disk{vfs};
  const std::string payload = std::string(kPayloadBytes, 'x');

  explicit Flash(uint64_t megabytes) {
    store.reset();
    put_back(vfs, {});
    options.segment_bytes = 32 * kScaledMegabyte;
    vfs.capacity = megabytes * kScaledMegabyte;
    vfs.lie = SimVfs::Lie::no_sync;  // a simulated fsync copies the whole file, which is slow
    store = FileStore::open(disk, clock, listener, options).value();
  }
  ~Flash() { store.reset(); }

  // Returns the written bytes for each payload byte, with a writer that is so slow that the store finishes every possible copy.
  double amplification(Workload workload, uint64_t live_megabytes) {
    const uint64_t live = live_megabytes * kScaledMegabyte / kPayloadBytes;
    constexpr uint64_t kCount = 128 * kScaledMegabyte / kPayloadBytes;
    StreamSettings settings;
    if (workload == Workload::capped)
      settings.max_bytes = static_cast<int64_t>(live * kPayloadBytes);
    if (workload == Workload::bucket) settings.max_msgs_per_subject = 1;
    make(settings);
    std::mt19937_64 random(live);
    for (uint64_t seq = 1; seq <= 2 * kCount; ++seq) {
      REQUIRE(append(std::to_string(random() % live), payload).ok());
      if (workload == Workload::queue && seq > live)
        REQUIRE(store->remove(id, {seq - live, seq - live}, false).ok());
      if (seq % 4 == 0) tidy_all();
      if (seq == kCount) disk.bytes_written = 0;
    }
    CHECK(listener.errors.empty());
    return static_cast<double>(disk.bytes_written) / (kCount * kPayloadBytes);
  }

  // Publishes until the first rejection. The store gets time for copies only while it pauses the publisher.
  void burst() {
    while (listener.errors.empty() && append("burst", payload)) {
      settle();
      for (int steps = 0; store->is_behind(); ++steps) {
        REQUIRE(steps < 1000);
        store->tidy();
        settle();
      }
    }
  }
};

void check_amplification(Workload workload, uint64_t live, std::initializer_list<uint64_t> disks) {
  const double large = Flash(100'000).amplification(workload, live);
  for (const uint64_t megabytes : disks) {
    const double tight = Flash(megabytes).amplification(workload, live);
    INFO("workload ", static_cast<int>(workload), ", ", live, " of ", megabytes, " MB");
    CHECK(tight <= 2 * large);
    CHECK(tight < 3);
  }
}

TEST_CASE("a disk that is under half full gets at most twice the writes of a large one") {
  if (std::getenv("ALL_DISKS") == nullptr) {
    check_amplification(Workload::capped, 8, {128});
    return check_amplification(Workload::bucket, 30, {64});
  }
  for (const Workload workload : {Workload::capped, Workload::bucket, Workload::queue})
    for (const uint64_t live : {8U, 30U}) check_amplification(workload, live, {64, 128});
}

TEST_CASE("a burst gets the space of deleted messages without a rejection") {
  Flash fresh(64), used(64);
  fresh.make({});
  fresh.burst();
  used.make({});
  const uint64_t count = fresh.messages() * 2 / 3;
  for (uint64_t seq = 1; seq <= count; ++seq) {
    REQUIRE(used.append("old", used.payload).ok());
    if (seq % 3 == 0) REQUIRE(used.store->remove(used.id, {seq, seq}, false).ok());
    used.tidy_all();
  }
  CHECK(used.store->counts().compaction_bytes == 0);
  used.burst();
  CHECK(used.store->counts().compaction_bytes > 0);
  CHECK(used.messages() >= fresh.messages() * 99 / 100);
}

struct Expiring : StoreFixture {
  Expiring() {
    make({.max_age_ns = 1000});
    REQUIRE(append("a").ok());
    clock.wall += 1000;
    REQUIRE(append("b").ok());
    settle();
  }
  Ticket expire() { return store->expire(id, {1, 1}).value().ticket; }
};

TEST_CASE_FIXTURE(Expiring, "readers see an expiry at once, and its record joins the next fsync") {
  const uint64_t syncs = vfs.syncs();
  const Ticket ticket = expire();
  CHECK(store->read(id, 1).is_absent());
  CHECK(store->count(id, {}, 0).value().messages == 1);
  CHECK(store->state(id).value().ticket <= listener.durable_);
  settle();
  CHECK(vfs.syncs() == syncs);
  SUBCASE("of a message") { REQUIRE(append("c").ok()); }
  SUBCASE("of the interval") { clock.monotonic += options.sync_interval_ns; }
  settle();
  CHECK(vfs.syncs() == syncs + 1);
  CHECK(listener.durable_ >= ticket);
  store.reset();
  vfs.power_cut();
  open();
  CHECK(store->read(id, 1).is_absent());
}

TEST_CASE_FIXTURE(Expiring, "an expiry does not cancel the fsync of a pending message") {
  const Ticket ticket = append("c").value().ticket;
  expire();
  CHECK(store->state(id).value().ticket == ticket);
  settle();
  CHECK(listener.durable_ >= ticket);
}

TEST_CASE_FIXTURE(Expiring, "a message is due again if its expiry was not written") {
  expire();
  SUBCASE("a power failure") {
    store.reset();
    vfs.power_cut();
    open();
  }
  SUBCASE("a failed write") {
    const Counted before = store->count(id, {}, 0).value();
    vfs.strike(vfs.calls() + 1, SimVfs::Fault::io);
    settle();
    CHECK(listener.errors.size() == 1);
    CHECK(store->count_again(id, {}, 0, before, Patience::wait).value().messages == 2);
  }
  CHECK(store->due(id, clock.wall, 10).value().size() == 1);
}

TEST_CASE_FIXTURE(Expiring,
                  "a failed timed fsync also reports the messages that arrived meanwhile") {
  expire();
  settle();
  clock.monotonic += options.sync_interval_ns;
  Ticket ticket = 0;
  vfs.before_change = [&] { ticket = append("c").value().ticket; };
  vfs.strike(vfs.calls() + 1, SimVfs::Fault::io);
  store->turn();
  vfs.before_change = {};
  REQUIRE(ticket != 0);
  CHECK(listener.failed_ == ticket);
}

TEST_CASE_FIXTURE(Expiring, "an expiry does not reveal a max_age that is not committed") {
  REQUIRE(store->update_stream(id, {.max_age_ns = 1}).ok());
  clock.wall += 1;
  REQUIRE(store->expire(id, {1, 2}).ok());
  CHECK(store->read(id, 2).is_found());
  settle();
  CHECK(store->read(id, 2).is_absent());
}

}  // namespace
}  // namespace pipit::js::store::flash_test
