// Proves that memory streams stay within their share of memory_limit, and that they give their pages back.
#include <doctest/doctest.h>

#include <cstdlib>
#include <cstring>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "jetstream/store/memory_store.h"

namespace pipit::js::store::memory_share_test {
namespace {

constexpr int64_t kShare = int64_t{1} << 20;
size_t mapped_bytes = 0;

void* map_counted(size_t bytes) {
  mapped_bytes += bytes;
  return std::malloc(bytes);
}
void unmap_counted(void* pages, size_t bytes) {
  mapped_bytes -= bytes;
  std::free(pages);
}

struct SetClock final : Clock {
  int64_t wall_ns() override { return now_ns; }
  int64_t monotonic_ns() override { return now_ns; }
  int64_t now_ns = 1;
};

struct Streams {
  Streams() {
    share->bytes = kShare;
    share->pages = {&map_counted, &unmap_counted};
    share->on_early_removal = [this](std::string_view name) { warned.emplace_back(name); };
    store.set_share(share);
  }
  StreamId create(std::string_view name, const StreamSettings& settings, bool evicts) {
    StreamId id = 0;
    REQUIRE(store.create_stream(name, settings, 1, id).ok());
    store.bound(id, evicts);
    return id;
  }
  // Each message has a subject and an id of its own. Returns how many were stored before the first refusal.
  int fill(StreamId id, int count, size_t size = 100) {
    const std::string payload(size, 'x');
    for (int stored = 0; stored < count; ++stored) {
      const std::string subject = "s." + std::to_string(++serial);
      const auto appended =
          store.append(id, {.subject = subject, .payload = payload, .id = subject});
      if (appended) continue;
      CHECK(is_no_room_in_memory(appended.error()));
      return stored;
    }
    return count;
  }
  int64_t resident() const { return share->use->memory_streams.load(); }

  SetClock clock;
  std::shared_ptr<MemoryShare> share = std::make_shared<MemoryShare>();
  MemoryStore store{clock};
  std::vector<std::string> warned;
  int serial = 0;
};

TEST_CASE("blocks of a pool keep their bytes, and an empty pool has no pages") {
  MemoryPool pool({&map_counted, &unmap_counted});
  std::mt19937 random(1);
  std::vector<std::string_view> blocks;
  const auto release = [&](size_t at) {
    const std::string_view block = blocks[at];
    CHECK(block.find_first_not_of(static_cast<char>(block.size())) == std::string_view::npos);
    pool.release(const_cast<char*>(block.data()), block.size());
    blocks[at] = blocks.back();
    blocks.pop_back();
  };
  for (int i = 0; i < 6000; ++i) {
    const size_t size = random() % (size_t{1} << random() % 16);
    auto* const block = static_cast<char*>(pool.allocate(size));
    std::memset(block, static_cast<char>(size), size);
    blocks.emplace_back(block, size);
    if (random() % 3 == 0) release(random() % blocks.size());
  }
  CHECK(mapped_bytes > 0);
  while (!blocks.empty()) release(random() % blocks.size());
  CHECK(mapped_bytes == 0);
  CHECK(pool.resident() == 0);
}

TEST_CASE("a memory stream without limits is refused at the share, until something is deleted") {
  Streams streams;
  const StreamId id = streams.create("S", {}, false);
  const int stored = streams.fill(id, 100'000);
  CHECK(stored > 2000);
  CHECK(streams.resident() <= kShare);
  CHECK(streams.store.is_full());
  CHECK(streams.store.append(id, {.subject = "s.1", .beyond_limits = true}).ok());
  for (uint64_t seq = 1; seq < 400; seq += 2)
    REQUIRE(streams.store.remove(id, {seq, seq}, false).ok());
  CHECK(streams.fill(id, 100) == 100);
  REQUIRE(streams.store.purge(id, {}, 0, 0).ok());
  CHECK(streams.store.forget_ids(id) == 0);
  CHECK(mapped_bytes == 0);
  CHECK(streams.fill(id, 2000) == 2000);
  REQUIRE(streams.store.delete_stream(id).ok());
  CHECK(mapped_bytes == 0);
  CHECK(streams.resident() == 0);
}

TEST_CASE("a stream that removes old messages for new ones goes on at the share") {
  Streams streams;
  const StreamId ring =
      streams.create("R", {.max_msgs = 1'000'000, .duplicate_window_ns = 1000}, true);
  CHECK(streams.fill(ring, 20'000) == 20'000);
  CHECK(streams.fill(ring, 2000, 1000) == 2000);
  CHECK(streams.resident() <= kShare * 3 / 2);
  CHECK(streams.warned == std::vector<std::string>{"R"});
  CHECK(streams.store.find_id(ring, "s.22000", 0).value() == 22'000);
}

TEST_CASE("at the share a key gets a new value, and no new key is stored") {
  Streams streams;
  const StreamId keys =
      streams.create("K", {.max_msgs_per_subject = 1, .discard_new = true}, false);
  const int stored = streams.fill(keys, 100'000);
  const std::string larger(200, 'y');
  CHECK(streams.store.append(keys, {.subject = "s.1", .payload = larger}).ok());
  streams.share->use->pressure = MemoryPressure::at_limit;
  CHECK_FALSE(streams.store.append(keys, {.subject = "s.2", .payload = larger}).ok());
  CHECK(streams.store.append(keys, {.subject = "s.2", .payload = "smaller"}).ok());
  CHECK(streams.store.state(keys).value().messages == static_cast<uint64_t>(stored));
}

TEST_CASE("a stream loses no message early because others hold the server's memory") {
  Streams streams;
  const StreamId roomy = streams.create("A", {.max_msgs = 100}, true);
  const StreamId ring = streams.create("B", {.max_msgs = 10}, true);
  CHECK(streams.fill(roomy, 10) + streams.fill(ring, 10) == 20);
  streams.share->use->pressure = MemoryPressure::at_limit;
  CHECK(streams.fill(roomy, 5) == 0);
  CHECK(streams.store.state(roomy).value().first_seq == 1);
  CHECK(streams.fill(ring, 5) == 5);
  CHECK(streams.warned.empty());
}

TEST_CASE("the ids of purged messages are freed after the duplicate window") {
  Streams streams;
  const StreamId id = streams.create("S", {.duplicate_window_ns = 1000}, false);
  REQUIRE(streams.fill(id, 2000) == 2000);
  REQUIRE(streams.store.purge(id, {}, 0, 0).ok());
  CHECK(streams.store.find_id(id, "s.7", 0).value() == 7);
  streams.clock.now_ns = streams.store.forget_ids(id);
  CHECK(streams.store.forget_ids(id) == 0);
  CHECK(streams.resident() == 0);
}

}  // namespace
}  // namespace pipit::js::store::memory_share_test
