// Proves that a transfer of an object over a slow line fails only when bytes stop flowing.
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>
#include <memory>
#include <random>
#include <span>
#include <string>
#include <thread>
#include <utility>

#include "pipit/object_store.h"
#include "tests/server/streams_world.h"

namespace slow_transfer_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

// Passes one connection on to a port, at 40 KB/s in each direction.
class SlowLine {
 public:
  explicit SlowLine(int target) : listener_(socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in own = loopback(0);
    socklen_t size = sizeof own;
    REQUIRE(bind(listener_, reinterpret_cast<sockaddr*>(&own), size) == 0);
    REQUIRE(listen(listener_, 1) == 0);
    REQUIRE(getsockname(listener_, reinterpret_cast<sockaddr*>(&own), &size) == 0);
    port = ntohs(own.sin_port);
    thread_ = std::thread([this, target] { run(target); });
  }
  SlowLine(const SlowLine&) = delete;
  ~SlowLine() {
    ends_ = true;
    shutdown(listener_, SHUT_RDWR);
    thread_.join();
    close(listener_);
  }

  int port = 0;
  std::atomic<bool> is_frozen{false};

 private:
  static sockaddr_in loopback(int number) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<uint16_t>(number));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return address;
  }
  static void pass(int from, int to) {
    std::array<char, 400> bytes{};
    const ssize_t got = recv(from, bytes.data(), bytes.size(), MSG_DONTWAIT);
    if (got > 0) (void)send(to, bytes.data(), static_cast<size_t>(got), MSG_NOSIGNAL);
  }
  void run(int target) {
    const int leaf = accept(listener_, nullptr, nullptr);
    const int hub = socket(AF_INET, SOCK_STREAM, 0);
    const sockaddr_in address = loopback(target);
    if (connect(hub, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
      ends_ = true;
    for (; !ends_; std::this_thread::sleep_for(10ms)) {
      if (is_frozen) continue;
      pass(leaf, hub);
      pass(hub, leaf);
    }
    close(leaf);
    close(hub);
  }

  const int listener_;
  std::atomic<bool> ends_{false};
  std::thread thread_;
};

// A store at a hub, and a client of a leaf node behind a SlowLine. The line carries 40 KB in its timeout.
struct FarStore {
  explicit FarStore(LeafCompression::Mode compression = LeafCompression::Mode::off)
      : leaf(1, leaf_options(compression)) {
    JetStream js(*client, 1s);
    const Deadline deadline(kPatience);
    while (!(far = ObjectStore::open(js, "far")) && !deadline.passed())
      std::this_thread::sleep_for(10ms);
    REQUIRE(far.ok());
  }
  static Options hub_options() {
    Options options = local_options();
    options.leafnodes.host = "127.0.0.1";
    options.leafnodes.port = -1;
    options.jetstream.domain = "hub";
    return options;
  }
  Options leaf_options(LeafCompression::Mode compression) const {
    Options options = local_options();
    options.leafnodes.remotes = {{.urls = {"nats://127.0.0.1:" + std::to_string(line.port)}}};
    options.leafnodes.remotes[0].compression.mode = compression;
    options.default_js_domain = {{"$G", "hub"}};
    return options;
  }
  uint64_t stored_messages() { return good(at_hub.stream("OBJ_far")).messages; }

  StreamsWorld hub{1, hub_options()};
  const std::unique_ptr<Client> hub_client = hub.client();
  JetStream at_hub{*hub_client, kLong};
  ObjectStore store = good(ObjectStore::create_store(at_hub, {.store = "far"}));
  SlowLine line{hub.world.server->leafnode_port()};
  ThreadsWorld leaf;
  const std::unique_ptr<Client> client = leaf.client();
  Result<ObjectStore> far;
};

// 64,000 bytes that no compression shrinks.
std::string noise() {
  std::mt19937 random(1);  // NOLINT: the same in each run
  std::string bytes(64'000, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random());
  return bytes;
}

TEST_CASE("slow line: a put goes on although its last chunks wait longer than the timeout") {
  FarStore world;
  good(world.far->put("a", noise(), {.chunk_size = 2000}));
  CHECK(good(world.store.get("a")) == noise());
}

TEST_CASE("slow line: a get goes on although one chunk takes longer than the timeout") {
  auto compression = LeafCompression::Mode::off;
  SUBCASE("without compression") {}
  SUBCASE("with compression") { compression = LeafCompression::Mode::s2_fast; }
  FarStore world(compression);
  good(world.store.put("a", noise()));
  CHECK(good(world.far->get("a")) == noise());
}

TEST_CASE("slow line: a put fails when the line is silent, and a stop removes its chunks") {
  FarStore world;
  std::promise<Result<ObjectInfo>> result;
  int chunks = 0;
  const auto source = [&](std::span<char> room) {
    if (++chunks == 3) world.line.is_frozen = true;
    return Result<size_t>(chunks > 4 ? 0 : room.size());
  };
  good(world.far->put_from("a", source, {.chunk_size = 100},
                           [&](Result<ObjectInfo> put) { result.set_value(std::move(put)); }));
  const Result<ObjectInfo> put = result.get_future().get();
  REQUIRE_FALSE(put.ok());
  CHECK(put.error().code == Errc::timeout);
  CHECK(world.stored_messages() > 0);
  world.line.is_frozen = false;
  world.leaf.server->stop();
  const Deadline deadline(kPatience);
  while (world.stored_messages() > 0 && !deadline.passed()) std::this_thread::sleep_for(10ms);
  CHECK(world.stored_messages() == 0);
}

}  // namespace slow_transfer_test
