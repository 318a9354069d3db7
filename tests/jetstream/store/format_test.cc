// Proves how many bytes a message takes on the disk, beside what nats-server 2.15.3 takes for it, and what becomes of a
// store of format 1.
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>

#include <doctest/doctest.h>

#include "jetstream/store/repair/check.h"
#include "tests/jetstream/store/store_fixture.h"
#include "tests/sim/format1.h"

namespace pipit::js::store::format_test {
namespace {

struct Shape {
  size_t payload = 16;
  uint64_t subjects = 100;
  bool has_id = false;
  uint64_t at_once = 500;
};

struct Filled : StoreFixture {
  static constexpr uint64_t kMessages = 10'000;

  void fill(const Shape& shape, uint64_t first = 1) {
    const std::string payload(shape.payload, 'x');
    for (uint64_t seq = first; seq < first + kMessages; ++seq) {
      const std::string subject =
          "s.sensor." +
          std::to_string(100'000 + seq % shape.subjects).substr(shape.subjects == 100 ? 4 : 0);
      const std::string message_id = std::string(22, 'i') + std::to_string(1'000'000'000 + seq);
      const std::string headers = "NATS/1.0\r\nNats-Msg-Id: " + message_id + "\r\n\r\n";
      NewMessage message{subject, {}, payload};
      if (shape.has_id) message.headers = headers, message.id = message_id;
      clock.wall += 100'000;
      REQUIRE(store->append(id, message).ok());
      if (seq % shape.at_once == 0) settle();
    }
    settle();
  }
  // Without the zeros of files that are allocated ahead.
  uint64_t used_bytes() {
    uint64_t bytes = 0;
    for (const std::string& name : vfs.names())
      if (name.ends_with(".seg") || name.ends_with(".idx"))
        bytes += vfs.bytes(name).find_last_not_of('\0') + 1;
    return bytes;
  }
  // Of the segments, or of the checkpoints.
  std::set<int> versions(const char* part_of_name = ".seg") {
    std::set<int> found;
    for (const std::string& name : vfs.names())
      if (name.find(part_of_name) != std::string::npos && vfs.bytes(name).size() > 4)
        found.insert(vfs.bytes(name)[4]);
    return found;
  }
  void close_as_format1() {
    REQUIRE(store->close().ok());
    store.reset();
    REQUIRE(sim::convert_to_format1(vfs, [] { return true; }).ok());
    REQUIRE(versions() == std::set{1});
    REQUIRE(versions("checkpoint.") == std::set{1});
  }
};

uint64_t bytes_for_ten(const Shape& shape) {
  Filled filled;
  filled.options.segment_bytes = filled.options.first_segment_bytes = 4U << 20;
  filled.options.sync_always = false;
  REQUIRE(filled.store->close().ok());
  filled.open();
  REQUIRE(filled.store->create_stream("S", {}, 1'000'000, filled.id).ok());
  filled.fill(shape);
  REQUIRE(filled.store->close().ok());
  return filled.used_bytes() * 10 / Filled::kMessages;
}

TEST_CASE("with its index, a message takes no more than 1.1 times the bytes of nats-server") {
  CHECK(bytes_for_ten({}) <= 57 * 11);
  CHECK(bytes_for_ten({.payload = 200}) <= 241 * 11);
  CHECK(bytes_for_ten({.payload = 200, .has_id = true}) <= 304 * 11);
  CHECK(bytes_for_ten({.payload = 64, .subjects = 100'000}) <= 128 * 11);
  // A message that comes alone also pays for the header of its batch. Format 1 took 176.
  CHECK(bytes_for_ten({.at_once = 1}) <= 57 * 11 + 10 * kBatchHeader);
}

TEST_CASE_FIXTURE(Filled,
                  "a store of format 1 opens as it is, and a rewritten segment gets format 2") {
  make({});
  fill({.has_id = true});
  close_as_format1();
  vfs.before_change = [this] {
    if (versions().contains(2)) REQUIRE(versions("checkpoint.") == std::set{2});
  };
  open();
  vfs.before_change = {};
  CHECK(store->take_moved() == 0);
  fill({}, kMessages + 1);
  CHECK(versions() == std::set{1, 2});
  for (uint64_t seq = 1; seq <= kMessages; seq += 4)
    REQUIRE(store->remove(id, {seq, seq + 2}, false).ok());
  settle();
  while (store->tidy()) settle();
  REQUIRE(store->close().ok());
  CHECK(versions() == std::set{2});
  CHECK(check(vfs, false).value().sound());
  open();
  CHECK(messages() == kMessages + kMessages / 4);
  for (uint64_t seq = 4; seq <= 2 * kMessages; seq += 4)
    REQUIRE(store->read(id, seq).value().payload.size() == 16);
  CHECK(store->find_id(id, std::string(22, 'i') + "1000000004", 0).value() == 4);
}

TEST_CASE_FIXTURE(Filled, "publishers do not wait for a conversion of a full store of format 1") {
  make({});
  for (uint64_t round = 0; round < 4; ++round) fill({}, 1 + round * kMessages);
  const std::atomic<int64_t> limit{static_cast<int64_t>(store->state(id).value().bytes)};
  close_as_format1();
  options.disk_limit = &limit;
  open();
  CHECK_FALSE(store->is_near_disk_limit());
  CHECK_FALSE(store->is_behind());
  store.reset();
}

TEST_CASE_FIXTURE(StoreFixture,
                  "a short message with a damaged body is erased, and its neighbours stay") {
  make({});
  for (const char* const payload : {"before", "the secret", "after"})
    REQUIRE(append("a", payload).ok());
  settle();
  std::string& bytes = vfs.bytes(SegmentFiles::data_name(1));
  bytes.replace(bytes.find("the secret"), 3, "XYZ");
  REQUIRE(store->remove(id, {2, 2}, true).ok());
  settle();
  CHECK(vfs.bytes(SegmentFiles::data_name(1)).find("secret") == std::string::npos);
  CHECK(store->read(id, 1).value().payload == "before");
  CHECK(store->read(id, 3).value().payload == "after");
}

}  // namespace
}  // namespace pipit::js::store::format_test
