// Proves that close() and destructors destroy the callbacks on their own thread, without waiting for the reactor.
#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <thread>
#include <vector>

#include "pipit/jetstream.h"
#include "pipit/key_value.h"
#include "pipit/object_store.h"
#include "pipit/service.h"
#include "tests/embed/host.h"
#include "tests/embed/traffic.h"
#include "tests/support/latch.h"

namespace callback_lifetime_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

// Makes callbacks, and counts those that the test's thread has not destroyed yet.
struct Captures {
  auto callback() {
    ++left;
    const std::shared_ptr<void> capture(nullptr, [this](void*) {
      if (std::this_thread::get_id() == thread) --left;
    });
    return [capture](const auto&...) {};
  }

  const std::thread::id thread = std::this_thread::get_id();
  std::atomic<int> left{0};
};

// Keeps a server with one reactor from running. Under poll(), nothing runs it anyway.
class BlockedReactor {
 public:
  explicit BlockedReactor(const Host& host) : client_(must(host.server->connect())) {
    if (host.runs_server()) return;
    must(client_->flush(kHostPatience, [this](const Result<void>&) {
      entered_.count_down();
      released_.wait();
    }));
    entered_.wait();
  }
  ~BlockedReactor() { released_.count_down(); }
  BlockedReactor(const BlockedReactor&) = delete;
  BlockedReactor& operator=(const BlockedReactor&) = delete;

 private:
  Latch entered_, released_;
  const std::unique_ptr<Client> client_;
};

struct Plugin {
  explicit Plugin(Mode mode) : host(mode, host_options(":memory:")) {
    KeyValue bucket = host.call([&] { return KeyValue::create_bucket(js, {.bucket = "B"}); });
    host.call([&] { return js.create_consumer("KV_B", {.name = "c"}); });
    all.push_back(must(client->subscribe("a", captures.callback())));
    all.push_back(must(js.consume("KV_B", "c", captures.callback(), captures.callback())));
    all.push_back(host.call([&] {
      return bucket.watch({.on_current = captures.callback(), .on_end = captures.callback()},
                          captures.callback());
    }));
  }

  Captures captures, of_client;
  Host host;
  const std::unique_ptr<Client> client = host.client(of_client.callback());
  JetStream js{*client, kHostPatience};
  std::vector<Subscription> all;
};

TEST_CASE("the end of a subscription, worker or service destroys its callbacks") {
  for (const Mode mode : {Mode::one_reactor, Mode::poll, Mode::socket}) {
    Plugin plugin(mode);
    Captures& captures = plugin.captures;
    plugin.all.push_back(
        must(plugin.js.work("KV_B", "c", {.on_end = captures.callback()}, captures.callback())));
    Service service = must(Service::create(
        *plugin.client, {.name = "s", .version = "1.0.0", .on_end = captures.callback()}));
    must(service.add_endpoint({.name = "e"}, captures.callback()));
    plugin.host.call([&] { return plugin.client->flush(kHostPatience); });
    {
      const BlockedReactor blocked(plugin.host);
      plugin.all.push_back(must(plugin.client->subscribe("queued", captures.callback())));
      must(plugin.all.front().drain(captures.callback()));
      plugin.all.clear();
      service = Service();
      CHECK(captures.left == 0);
    }
    // The watch still deletes its consumer.
    plugin.host.beside([&] {
      for (const Deadline deadline(kHostPatience); must(plugin.js.consumers("KV_B")).size() > 1;)
        REQUIRE_FALSE(deadline.passed());
    });
  }
}

TEST_CASE("closing a client destroys the callbacks of its subscriptions and unfinished calls") {
  for (const Mode mode : {Mode::one_reactor, Mode::poll, Mode::libuv}) {
    Plugin plugin(mode);
    Captures& captures = plugin.captures;
    ObjectStore store =
        plugin.host.call([&] { return ObjectStore::create_store(plugin.js, {"O"}); });
    must(plugin.client->request("a", "", 1h, captures.callback()));
    must(plugin.js.fetch("KV_B", "c", 1, 1h, captures.callback()));
    plugin.host.call([&] { return plugin.client->flush(kHostPatience); });
    const BlockedReactor blocked(plugin.host);
    must(plugin.client->flush(1h, captures.callback()));
    must(plugin.js.stream("KV_B", captures.callback()));
    must(store.erase("object", captures.callback()));
    plugin.client->close();
    CHECK(captures.left == 0);
    CHECK(plugin.of_client.left == 0);
  }
}

TEST_CASE("a running reactor leaves the callbacks to the closing thread") {
  const Host host(Mode::one_reactor, host_options());
  Captures captures;
  for (int round = 0; round < 300; ++round) {
    const auto client = host.client(captures.callback());
    const Subscription silent = must(client->subscribe("a", captures.callback()));
    for (int n = 0; n < 10; ++n) must(client->request("a", "", 1h, captures.callback()));
    if (round % 2 == 0) must(client->flush(kHostPatience));
    client->close();
    REQUIRE(captures.left == 0);
  }
}

TEST_CASE("a callback may own its subscription and its client") {
  struct Owner {
    std::unique_ptr<Client> client;
    Subscription subscription;
  };
  const Host host(Mode::one_reactor, host_options());
  auto owner = std::make_shared<Owner>();
  Owner& plain = *owner;
  const std::weak_ptr<Owner> alive = owner;
  plain.client = host.client();
  plain.subscription = must(plain.client->subscribe("a", [owner](const MessageView&) {}));
  owner.reset();
  SUBCASE("the subscription closes") { plain.subscription.close(); }
  SUBCASE("the client closes") { plain.client->close(); }
  CHECK(alive.expired());
}

}  // namespace callback_lifetime_test
