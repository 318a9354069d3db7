// A write that a power failure tears deletes none of the acknowledged messages that it would have replaced, and leaves no gap
// in a mirror or between groups.
#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "tests/jetstream/store/store_fixture.h"

namespace pipit::js::store::torn_write_test {
namespace {

struct TornWrite : StoreFixture {
  std::string old_value = std::string(1500, 'o'), new_value = std::string(1500, 'n');

  // Cuts the power before each disk call of the pending writes. `has_old` checks the recovered store, and returns
  // whether it is in the state before these writes.
  void cut_pending_writes(const std::function<bool(FileStore&)>& has_old) {
    int torn_and_undone = 0;
    vfs.before_change = [&] {
      for (uint64_t seed = 1; seed <= 150; ++seed) {
        CAPTURE(seed);
        SimVfs disk(vfs, seed);
        disk.power_cut();
        ListenerThatKeeps other;
        const auto opened = FileStore::open(disk, clock, other, options);
        REQUIRE(opened.ok());
        FileStore& recovered = *opened.value();
        const auto& report = recovered.recovery();
        CHECK_FALSE(report.damaged_tail);
        CHECK(report.damaged_places + report.damaged_bodies == 0);
        if (has_old(recovered) && report.torn_write) ++torn_and_undone;
      }
    };
    settle();
    vfs.before_change = nullptr;
    CHECK(torn_and_undone > 0);
  }

  void damage_and_restart(const std::string& payload) {
    settle();
    store.reset();
    std::string& bytes = vfs.bytes(SegmentFiles::data_name(1));
    bytes.replace(bytes.find(payload), 8, "damaged!");
    restart();
  }

  void lose_mark_and_restart() {
    settle();
    store.reset();
    vfs.bytes("mark").clear();
    restart();
  }

  void restart() {
    vfs.kill();
    vfs.reboot();
    open();
  }

  bool has_old_value(FileStore& recovered, const char* subject) const {
    const auto last = recovered.last(id, subject);
    REQUIRE(last.is_found());
    return last.value().payload == old_value;
  }
};

TEST_CASE_FIXTURE(TornWrite, "a torn message leaves the one that it replaces") {
  NewMessage message{.subject = "key", .payload = new_value};
  int writes = 1;
  SUBCASE("max_msgs_per_subject") { make({.max_msgs_per_subject = 1}); }
  SUBCASE("max_msgs") { make({.max_msgs = 1}); }
  SUBCASE("max_bytes") { make({.max_bytes = 2000}); }
  SUBCASE("an explicit replacement") {
    make({});
    message.replaces = 1;
  }
  SUBCASE("several in a row") {
    make({.max_msgs_per_subject = 1});
    writes = 3;
  }
  REQUIRE(append("key", old_value).ok());
  settle();
  for (int i = 0; i < writes; ++i) REQUIRE(store->append(id, message).ok());
  cut_pending_writes([&](FileStore& recovered) {
    CHECK(recovered.state(id).value().messages == 1);
    return has_old_value(recovered, "key");
  });
}

TEST_CASE_FIXTURE(TornWrite, "a torn atomic batch replaces no value") {
  make({.max_msgs_per_subject = 1});
  for (const char* const key : {"a", "b"}) REQUIRE(append(key, old_value).ok());
  settle();
  const std::array batch{NewMessage{.subject = "a", .payload = new_value},
                         NewMessage{.subject = "b", .payload = new_value}};
  REQUIRE(store->append_all(id, batch).ok());
  cut_pending_writes([&](FileStore& recovered) {
    const bool has_old = has_old_value(recovered, "a");
    CHECK(has_old_value(recovered, "b") == has_old);
    return has_old;
  });
}

TEST_CASE_FIXTURE(TornWrite, "a torn message leaves the timer of the one that it replaces") {
  make({.max_msgs_per_subject = 1}, "timers");
  const Timer timer{.stream = id,
                    .expires_ns = kNeverExpires,
                    .payload = [](uint64_t seq, int64_t) { return std::to_string(seq); }};
  make({.max_msgs_per_subject = 1});
  REQUIRE(store->append(id, {.subject = "key", .payload = old_value, .timer = &timer}).ok());
  settle();
  REQUIRE(store->append(id, {.subject = "key", .payload = new_value, .timer = &timer}).ok());
  cut_pending_writes([&](FileStore& recovered) {
    const auto entry = recovered.last(timer.stream, "key");
    REQUIRE(entry.is_found());
    const bool has_old = has_old_value(recovered, "key");
    if (has_old) CHECK(entry.value().payload == "1");
    return has_old;
  });
}

TEST_CASE_FIXTURE(TornWrite, "a deletion does not outlive an earlier write to another stream") {
  make({}, "target");
  const StreamId target = id;
  make({});
  REQUIRE(append("key", old_value).ok());
  settle();
  REQUIRE(store->append(target, {.subject = "key", .payload = new_value}).ok());
  REQUIRE(store->remove(id, {1, 1}, /*erase=*/false).ok());
  cut_pending_writes([&](FileStore& recovered) {
    const bool has_moved = recovered.read(target, 1).is_found();
    CHECK((has_moved || recovered.read(id, 1).is_found()));
    return !has_moved;
  });
}

TEST_CASE_FIXTURE(TornWrite, "a group does not outlive an earlier one") {
  make({});
  settle();
  const NewMessage message{.subject = "key", .payload = new_value};
  for (int i = 0; i < 2; ++i) REQUIRE(store->append_all(id, std::array{message, message}).ok());
  cut_pending_writes([&](FileStore& recovered) {
    const bool has_first = recovered.read(id, 1).is_found();
    if (!has_first) CHECK(recovered.state(id).value().messages == 0);
    return !has_first;
  });
}

TEST_CASE_FIXTURE(TornWrite, "a mirror continues at its first torn message") {
  make({.copy = true});
  REQUIRE(append("key", old_value).ok());
  settle();
  const NewMessage message{.subject = "key", .payload = new_value};
  SUBCASE("in the segment that defines it") {}
  SUBCASE("after a checkpoint") {
    store.reset();
    open();
  }
  for (int i = 0; i < 4; ++i) REQUIRE(store->append(id, message).ok());
  cut_pending_writes([&](FileStore& recovered) {
    const StreamState state = recovered.state(id).value();
    REQUIRE(state.messages == state.last_seq);
    CHECK(recovered.lost(id).value().empty());
    const uint64_t next = state.last_seq + 1;
    REQUIRE(recovered.append_at(id, state.last_seq, next, {"key", {}, "again"}).ok());
    while (recovered.turn() || recovered.tidy()) {
    }
    CHECK(recovered.read(id, next).value().payload == "again");
    return state.last_seq == 1;
  });
}

TEST_CASE_FIXTURE(TornWrite, "no file keeps the messages that a mirror copies again") {
  make({.async = true, .copy = true});
  settle();
  REQUIRE(append("key", new_value).ok());
  REQUIRE(append("key", "a secret").ok());
  damage_and_restart(new_value);
  CHECK(messages() == 0);
  for (const std::string& name : vfs.names()) CHECK(vfs.bytes(name).find("a secret") == name.npos);
}

TEST_CASE_FIXTURE(TornWrite, "a hole in another stream pushes no message out of a full one") {
  make({.async = true}, "other");
  const StreamId other = id;
  make({.max_msgs = 2, .async = true});
  for (int i = 0; i < 2; ++i) REQUIRE(append("job").ok());
  settle();
  REQUIRE(store->append(other, {.subject = "key", .payload = new_value}).ok());
  REQUIRE(store->remove(id, {2, 2}, /*erase=*/false).ok());
  REQUIRE(append("job").ok());
  damage_and_restart(new_value);
  CHECK(store->read(id, 1).is_found());
}

TEST_CASE_FIXTURE(TornWrite, "damage at the end of a synced batch is no hole") {
  make({.async = true});
  REQUIRE(append("key").ok());
  REQUIRE(append("key", "the last record").ok());
  settle();
  REQUIRE(store->remove(id, {1, 1}, /*erase=*/false).ok());
  damage_and_restart("the last record");
  CHECK(messages() == 0);
}

TEST_CASE_FIXTURE(TornWrite, "an erased message is no hole, although the mark is lost") {
  make({});
  for (int i = 0; i < 2; ++i) REQUIRE(append("key", old_value).ok());
  REQUIRE(store->remove(id, {1, 1}, /*erase=*/true).ok());
  REQUIRE(store->remove(id, {2, 2}, /*erase=*/false).ok());
  REQUIRE(store->append(id, {.subject = "key", .payload = new_value}).ok());
  lose_mark_and_restart();
  CHECK(messages() == 1);
  CHECK(store->read(id, 3).is_found());
}

TEST_CASE_FIXTURE(TornWrite, "a replaced value stays deleted if its successor was committed") {
  make({.max_msgs_per_subject = 1});
  REQUIRE(append("key", old_value).ok());
  settle();
  REQUIRE(append("key", new_value).ok());
  SUBCASE("and then erased, although the mark is lost") {
    REQUIRE(store->remove(id, {2, 2}, /*erase=*/true).ok());
    lose_mark_and_restart();
  }
  SUBCASE("and then damaged") { damage_and_restart(new_value); }
  CHECK(messages() == 0);
}

}  // namespace
}  // namespace pipit::js::store::torn_write_test
