// A write that a power failure tears deletes none of the acknowledged messages that it would have replaced.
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
        if (has_old(recovered) && recovered.recovery().damaged_bodies > 0) ++torn_and_undone;
      }
    };
    settle();
    vfs.before_change = nullptr;
    CHECK(torn_and_undone > 0);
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
  SUBCASE("several that recovery drops after a hole") {
    make({.max_msgs_per_subject = 1});
    message.needs_earlier = true;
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

TEST_CASE_FIXTURE(TornWrite, "a replaced value stays deleted if its successor was committed") {
  make({.max_msgs_per_subject = 1});
  REQUIRE(append("key", old_value).ok());
  settle();
  REQUIRE(append("key", new_value).ok());
  SUBCASE("and then erased, although the mark is lost") {
    REQUIRE(store->remove(id, {2, 2}, /*erase=*/true).ok());
    settle();
    store.reset();
    vfs.bytes("mark").clear();
  }
  SUBCASE("and then damaged") {
    settle();
    store.reset();
    std::string& bytes = vfs.bytes(SegmentFiles::data_name(1));
    bytes.replace(bytes.find(new_value), 8, "damaged!");
  }
  vfs.kill();
  vfs.reboot();
  open();
  CHECK(messages() == 0);
}

}  // namespace
}  // namespace pipit::js::store::torn_write_test
