// Proves that a start keeps the segments of a copy of a running store, and that a repair restores their messages: no deleted one
// without the flag, all surviving ones with it, and none of another store.
#include <algorithm>
#include <cstdlib>
#include <map>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

#include "jetstream/store/records/segment_scan.h"
#include "jetstream/store/repair/check.h"
#include "jetstream/store/state/checkpoint.h"
#include "tests/jetstream/store/store_fixture.h"
#include "tests/sim/failing_vfs.h"

namespace pipit::js::store::salvage_test {
namespace {

using Files = std::map<std::string, std::string>;
using Key = std::pair<StreamId, uint64_t>;
using Contents = std::map<Key, std::string>;

Definition recovered(StreamId id, std::string_view /*former_name*/) {
  return {"R" + std::to_string(id), {}};
}

struct Folder : StoreFixture {
  Files files() {
    Files all;
    for (const std::string& name : vfs.names()) all[name] = vfs.bytes(name);
    return all;
  }
  void replace_files(const Files& all) {
    store.reset();
    put_back(vfs, all);
  }
  void close() {
    REQUIRE(store->close().ok());
    store.reset();
  }
  void restart() {
    close();
    open();
  }
  Contents contents() {
    Contents all;
    for (const auto& stream : store->streams())
      for (const uint64_t seq : store->list(stream.first, {}, 0, SIZE_MAX).value())
        if (const auto read = store->read(stream.first, seq); read.is_found())
          all[{stream.first, seq}] = read.value().payload;
    return all;
  }
  // Returns the findings, and starts the store.
  std::string repair(Ambiguous ambiguous = Ambiguous::report) {
    if (store) close();
    const auto report = check(vfs, true, recovered, ambiguous);
    REQUIRE_MESSAGE(report.ok(), report.error().text);
    std::string text;
    for (const Finding& each : report.value().findings) text += each.file + ": " + each.text + '\n';
    CHECK_MESSAGE(report.value().sound() == (text.find("are ambiguous") == std::string::npos),
                  text);
    open();
    return text;
  }
  void append_ten() {
    for (int i = 0; i < 10; ++i, ++clock.wall)
      REQUIRE(append("s", "payload " + std::to_string(clock.wall)).ok());
    settle();
  }
  // Segments 1, 3 and 5 have ten messages each.
  void fill() {
    make({});
    for (int i = 0; i < 3; ++i) {
      append_ten();
      restart();
    }
  }
  std::string take_segment(uint64_t segment) {
    if (store) close();
    std::string bytes = vfs.bytes(SegmentFiles::data_name(segment));
    REQUIRE(vfs.remove(SegmentFiles::data_name(segment)).ok());
    return bytes;
  }
  void put_segment(uint64_t segment, const std::string& bytes) {
    const auto file = vfs.open(SegmentFiles::data_name(segment), Vfs::Mode::create);
    REQUIRE((write_all(*file.value(), bytes_of(bytes), 0).ok() && file.value()->sync().ok() &&
             vfs.sync_names().ok()));
  }
  // Merges the three segments, and leaves the folder with them in place of their copy.
  void lose_the_merged_segment() {
    const Files before = files();
    tidy_all();
    close();
    State state(nullptr);
    REQUIRE(load_state(vfs, state).ok());
    REQUIRE(state.segments.size() == 2);
    take_segment(state.segments.front()->id);
    (void)vfs.remove("spare");
    for (const uint64_t segment : {1U, 3U, 5U})
      put_segment(segment, before.at(SegmentFiles::data_name(segment)));
  }
};

struct Busy : Folder {
  static constexpr StreamId kIdle = 1, kBucket = 2, kLog = 3, kJobs = 4;
  std::mt19937_64 random;

  explicit Busy(uint64_t seed) : random(seed) {
    make({}, "idle");
    make({.max_msgs_per_subject = 1}, "bucket");
    make({.max_bytes = 60'000}, "log");
    make({}, "jobs");
    for (int i = 0; i < 20; ++i) publish(kIdle, 30);
  }
  void publish(StreamId stream, size_t size) {
    const std::string subject = "s." + std::to_string(10 + random() % 30);
    REQUIRE(
        store->append(stream, {subject, {}, std::to_string(++clock.wall) + std::string(size, '.')})
            .ok());
  }
  void work(uint64_t steps) {
    for (; steps > 0; --steps) {
      publish(kLog, 3000);
      publish(random() % 2 == 0 ? kBucket : kJobs, 300);
      const uint64_t seq = 1 + random() % (store->state(kJobs).value().last_seq + 1);
      if (random() % 4 == 0) (void)store->remove(kJobs, {seq, seq}, false).ok();
      settle();
      if (random() % 6 == 0) store->tidy();
    }
    settle();
  }
  // Lists the folder, and then copies its files between any two writes of the store.
  Files copy() {
    std::vector<std::string> names;
    Files copied;
    bool is_listed = false;
    const uint64_t pace = uint64_t{2} << random() % 7;
    vfs.before_change = [&] {
      if (random() % pace != 0) return;
      const std::vector<std::string> present = vfs.names();
      if (!std::exchange(is_listed, true)) {
        names.assign(present.rbegin(), present.rend());
        if (random() % 3 != 0)
          for (size_t i = 1; i < names.size(); ++i) std::swap(names[i], names[random() % (i + 1)]);
      }
      if (names.empty()) return;
      if (std::ranges::count(present, names.back()) > 0)
        copied[names.back()] = vfs.bytes(names.back());
      names.pop_back();
    };
    while (!is_listed || !names.empty()) work(1);
    vfs.before_change = nullptr;
    return copied;
  }
};

std::set<Key> records_in(const Files& files) {
  std::set<Key> records;
  for (const auto& file : files) {
    SegmentHeader header;
    if (read_segment_header(bytes_of(file.second), header) != SegmentVerdict::good) continue;
    FileWindow bytes(bytes_of(file.second));
    SegmentScan scan(bytes, header.format);
    for (SegmentScan::Found found; (found = scan.next()) != SegmentScan::Found::end;)
      if (found == SegmentScan::Found::record && scan.parsed().body_good &&
          scan.parsed().record.kind == RecordKind::message)
        records.emplace(scan.parsed().record.stream, scan.parsed().record.seq);
  }
  return records;
}

bool has(const std::string& text, const char* part) { return text.find(part) != std::string::npos; }

TEST_CASE("a repair restores a copy of a busy store, whatever the order of its files") {
  const char* const asked = std::getenv("COPY_SEEDS");
  size_t verified = 0, ambiguous = 0;
  for (uint64_t seed = 1; seed <= (asked != nullptr ? std::stoull(asked) : 30); ++seed) {
    CAPTURE(seed);
    Busy live(seed);
    live.work(30 + seed * 37 % 150);
    const Contents at_begin = live.contents();
    std::map<StreamId, uint64_t> last_seqs;
    for (const auto& stream : live.store->streams())
      last_seqs[stream.first] = live.store->state(stream.first).value().last_seq;
    State state_at_begin(nullptr);
    REQUIRE(load_state(live.vfs, state_at_begin).ok());
    const Files files = live.copy();
    const Contents at_end = live.contents();

    Folder copy;
    copy.replace_files(files);
    copy.open();
    const Contents started = copy.contents();
    if (seed % 3 == 0) copy.tidy_all();
    if (seed % 3 == 1) copy.replace_files(files);  // the repair comes first
    const std::string findings = copy.repair();
    INFO(findings);
    const Contents repaired = copy.contents();
    // Nothing can apply a deletion whose only record was not copied. Even then the repair adds no deleted message.
    const bool has_deletions = files.contains(SegmentFiles::data_name(state_at_begin.active().id));
    for (const auto& message : repaired) {
      const Key key = message.first;
      verified += !started.contains(key);
      if (key.second <= last_seqs[key.first] && (has_deletions || !started.contains(key)))
        REQUIRE_MESSAGE(at_begin.contains(key), key.first, " ", key.second);
    }
    copy.repair(Ambiguous::restore);
    Contents all = copy.contents();
    for (const Key& key : records_in(files)) {
      if (!at_begin.contains(key) || !at_end.contains(key)) continue;
      REQUIRE_MESSAGE(all[key] == at_begin.at(key), key.first, " ", key.second);
      ambiguous += !repaired.contains(key);
    }
    copy.tidy_all();
    copy.restart();
    CHECK(copy.contents() == all);
  }
  CHECK(verified > 0);
  CHECK(ambiguous > 0);
}

TEST_CASE_FIXTURE(Folder,
                  "a segment that is put back later is set aside, and a repair restores it") {
  fill();
  REQUIRE(store->remove(id, {12, 12}, false).ok());
  settle();
  Contents expected = contents();
  const std::string segment = take_segment(3);
  CHECK(has(repair(), "stream S: still missing: sequences 11 to 20"));
  SUBCASE("between its neighbours") {}
  SUBCASE("into their merged segment") { tidy_all(); }
  SUBCASE("without what was purged meanwhile") {
    REQUIRE(store->remove(id, {1, 10}, false).ok());
    REQUIRE(store->remove(id, {21, 30}, false).ok());
    REQUIRE(store->purge(id, {}, 0, 0).ok());
    expected.clear();
  }
  put_segment(3, segment);
  restart();
  CHECK(store->recovery().set_aside == std::vector{SegmentFiles::data_name(3) + ".aside"});
  CHECK(has(repair(), "stream S: restored 9 messages, sequences 11 to 20") != expected.empty());
  CHECK(contents() == expected);
  CHECK(store->lost(id).value().empty());
  CHECK(store->recovery().set_aside.empty());
}

TEST_CASE_FIXTURE(Folder, "the leftovers of a crash are deleted, also after a loss") {
  fill();
  SUBCASE("in a sound store") {}
  SUBCASE("with a missing segment") {
    take_segment(3);
    repair();
  }
  const Files before = files();
  tidy_all();  // no checkpoint lists the merged segment yet
  Files killed = files();
  std::erase_if(killed, [&](const auto& file) {
    return before.contains(file.first) || !file.first.ends_with(".seg");
  });
  REQUIRE(killed.size() == 1);
  store.reset();
  open();
  CHECK(store->recovery().set_aside.empty());
  CHECK(files()[killed.begin()->first] != killed.begin()->second);
}

TEST_CASE_FIXTURE(Folder, "a range with a forgotten deletion needs the flag") {
  fill();
  REQUIRE(store->remove(id, {12, 12}, false).ok());
  restart();
  lose_the_merged_segment();
  CHECK(has(repair(), "the checkpoint counts 29 messages"));
  CHECK(messages() == 0);
  CHECK(store->recovery().set_aside.size() == 3);
  CHECK(has(repair(Ambiguous::restore), "may include deleted ones"));
  CHECK(messages() == 30);
}

TEST_CASE_FIXTURE(Folder, "deleted records do not pass for as many missing ones") {
  fill();
  REQUIRE(store->remove(id, {15, 24}, false).ok());
  restart();
  lose_the_merged_segment();
  take_segment(1);
  CHECK(has(repair(), "the files cover only a part of the range"));
  CHECK(messages() == 0);
}

TEST_CASE_FIXTURE(Folder,
                  "a segment that was copied while it was written is restored from its sources") {
  fill();
  const Contents expected = contents();
  lose_the_merged_segment();
  State state(nullptr);
  REQUIRE(load_state(vfs, state).ok());
  put_segment(state.segments.front()->id, "");
  repair();
  CHECK(contents() == expected);
}

TEST_CASE_FIXTURE(Folder, "a repair takes nothing from a store with the same history") {
  Folder other;
  other.replace_files({});
  other.open();
  other.clock.wall -= 1000;
  other.fill();
  fill();
  take_segment(3);
  open();
  const std::string foreign = other.take_segment(3);
  put_segment(3, foreign);
  CHECK(has(repair(Ambiguous::restore), "nothing proves that it belongs to this store"));
  CHECK(messages() == 20);
  const std::string first = other.take_segment(1);
  put_segment(2, first);
  restart();
  REQUIRE(store->remove(id, {2, 2}, true).ok());
  settle();
  CHECK(files()[SegmentFiles::data_name(2) + ".aside"] == first);
  CHECK(files()[SegmentFiles::data_name(3) + ".aside"] == foreign);
}

TEST_CASE_FIXTURE(Folder, "segments that are newer than the checkpoint are kept") {
  fill();
  append_ten();
  const Files old = files();
  restart();
  append_ten();
  make({}, "newer");
  append_ten();
  Contents expected = contents();
  store.reset();
  for (const char* const name : {"checkpoint.a", "checkpoint.b"}) vfs.bytes(name) = old.at(name);
  open();
  make({}, "after the start");
  for (const StreamId stream : {1U, id})
    expected[{stream, store->append(stream, {"s", {}, "new"}).value().seq}] = "new";
  CHECK(has(repair(), "stream newer: not restored: 10 messages"));
  repair(Ambiguous::restore);
  CHECK(expected.size() == 62);
  CHECK(contents() == expected);
}

TEST_CASE_FIXTURE(Folder, "an erasure reaches the segments that were set aside") {
  fill();
  const std::string secret = store->read(id, 2).value().payload;
  take_segment(3);
  put_segment(2, vfs.bytes(SegmentFiles::data_name(1)));
  open();
  REQUIRE(store->remove(id, {2, 2}, true).ok());
  settle();
  for (const auto& file : files()) CHECK_MESSAGE(!has(file.second, secret.c_str()), file.first);
}

TEST_CASE_FIXTURE(
    Folder, "a failure or a power cut at any call of a repair or a compaction loses nothing") {
  using Outage = sim::FailingVfs::Outage;
  options.shares_disk = false;
  fill();
  const std::string secret = store->read(id, 2).value().payload;
  Contents expected = contents();
  bool compacts = false;
  SUBCASE("a repair from the sources of a segment") { lose_the_merged_segment(); }
  SUBCASE("a repair into a merged segment") {
    const std::string segment = take_segment(3);
    open();
    tidy_all();
    close();
    put_segment(3, segment);
  }
  SUBCASE("a compaction") {
    compacts = true;
    REQUIRE(store->remove(id, {2, 2}, false).ok());
    expected.erase({id, 2});
    close();
  }
  vfs.capacity = 2U << 20;  // keeps the files of the tools small
  const auto run = [&](Vfs& disk) {
    return compacts ? compact(disk).ok() : check(disk, true).ok();
  };
  const bool is_thorough = std::getenv("COPY_SEEDS") != nullptr;
  const Outage ways[] = {Outage::all, Outage::shortage, Outage::full};
  for (uint64_t trial = 0, calls = 1; trial / 3 < calls; trial += is_thorough ? 1 : 4) {
    SimVfs disk(vfs, trial + 100);
    sim::FailingVfs failing(disk);
    failing.plan(ways[trial % 3], trial / 3);
    const bool is_done = run(failing);
    calls = failing.calls() + 2;
    INFO("trial ", trial, ": ", failing.struck());
    if (trial % 3 == 0) disk.power_cut();
    if (!is_done) REQUIRE(run(disk));
    for (const std::string& name : disk.names())
      CHECK(!(compacts && has(disk.bytes(name), secret.c_str())));
    store = FileStore::open(disk, clock, listener, options).value();
    CHECK(contents() == expected);
    CHECK(store->lost(id).value().empty());
    store.reset();
  }
}

}  // namespace
}  // namespace pipit::js::store::salvage_test
