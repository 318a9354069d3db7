// Proves that several accounts have streams and limits of their own in one store, and that each finds
// its streams again whichever accounts had JetStream meanwhile.
#include <doctest/doctest.h>

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "jetstream/jetstream.h"
#include "pipit/jetstream.h"
#include "server/broker/broker.h"
#include "server/parts/jetstream/js_host.h"
#include "server/parts/monitor/status_sources.h"
#include "server/parts/monitor/system/system_account.h"
#include "server/reactor_loop.h"
#include "server/server_impl.h"
#include "tests/server/client_world.h"
#include "tests/support/temp_dir.h"

namespace accounts_jetstream_test {

using namespace pipit;
using namespace pipit::test;

constexpr const char* kOdd = "Örtliche Ämter, Abt. 2/../b";

AccountOptions account_of(std::string name) {
  AccountOptions account;
  account.name = std::move(name);
  account.jetstream.enabled = true;
  return account;
}

// A reload takes effect once the reactors have handled it.
template <class Condition>
bool soon(const Condition& condition) {
  const auto until = std::chrono::steady_clock::now() + kLong;
  while (!condition()) {
    if (std::chrono::steady_clock::now() > until) return false;
    std::this_thread::yield();
  }
  return true;
}

struct Tenant {
  Tenant(ThreadsWorld& world, std::string account)
      : js(*connect(world, std::move(account)), kLong) {}
  Client* connect(ThreadsWorld& world, std::string account) {
    ClientOptions who;
    who.account = std::move(account);
    auto connected = world.server->connect(who);
    REQUIRE(connected.ok());
    client = std::move(connected).value();
    return client.get();
  }
  // The err_code of a refusal; 0: none.
  int create(std::string name, int64_t max_bytes = -1, StorageType storage = StorageType::file) {
    StreamConfig config;
    config.subjects = {name + ".>"};
    config.name = std::move(name);
    config.max_bytes = max_bytes;
    config.storage = storage;
    const auto made = js.create_stream(config);
    return made.ok() ? 0 : made.error().api_error;
  }
  int publish(std::string_view subject, std::string_view payload) {
    const auto done = js.publish(subject, payload);
    return done.ok() ? 0 : done.error().api_error;
  }
  int consume(std::string name, int64_t max_ack_pending = 0) {
    ConsumerConfig config;
    config.name = std::move(name);
    config.max_ack_pending = max_ack_pending;
    const auto made = js.create_consumer("s", config);
    return made.ok() ? 0 : made.error().api_error;
  }
  std::vector<std::string> messages() {
    std::vector<std::string> all;
    const auto info = js.stream("s");
    if (!info.ok()) return {info.error().text};
    for (uint64_t seq = 1; seq <= info.value().last_seq; ++seq)
      if (const auto message = js.message("s", seq); message.ok())
        all.push_back(message.value().payload);
    return all;
  }

  std::unique_ptr<Client> client;
  JetStream js;
};

struct Store {
  Options options(std::vector<AccountOptions> with_jetstream) const {
    Options options = local_options();
    options.accounts = {"A", kOdd, "C"};
    options.account_options = std::move(with_jetstream);
    options.jetstream.enabled = true;
    options.jetstream.sync_always = false;
    options.jetstream.max_file_store = options.jetstream.max_memory_store = 1'000'000;
    options.jetstream.store_dir = folder.path();
    return options;
  }
  const TempDir folder;
};

TEST_CASE("accounts find their streams again whichever had JetStream meanwhile") {
  const Store store;
  using Texts = std::vector<std::string>;
  {
    Options options = store.options({});
    options.jetstream.account = "A";  // as one account alone is said
    ThreadsWorld world(2, options);
    Tenant a(world, "A");
    CHECK(a.create("s") == 0);
    CHECK(a.publish("s.1", "first of A") == 0);
  }
  {
    ThreadsWorld world(2, store.options({account_of("A"), account_of(kOdd)}));
    Tenant a(world, "A"), odd(world, kOdd);
    CHECK(odd.messages() == Texts{"stream not found"});
    CHECK(odd.create("s") == 0);
    CHECK(odd.publish("s.1", "first of the other") == 0);
    CHECK(a.publish("s.1", "second of A") == 0);
    CHECK(a.messages() == Texts{"first of A", "second of A"});
    CHECK(odd.messages() == Texts{"first of the other"});
    CHECK(odd.consume("worker") == 0);
  }
  {
    ThreadsWorld world(1, store.options({account_of("C")}));
    Tenant c(world, "C");
    CHECK(c.messages() == Texts{"stream not found"});
    CHECK(c.create("s") == 0);
  }
  ThreadsWorld world(2, store.options({account_of(kOdd), account_of("A"), account_of("C")}));
  Tenant a(world, "A"), odd(world, kOdd), c(world, "C");
  CHECK(a.messages() == Texts{"first of A", "second of A"});
  CHECK(odd.messages() == Texts{"first of the other"});
  CHECK(odd.js.consumer("s", "worker").ok());
  CHECK_FALSE(a.js.consumer("s", "worker").ok());
  CHECK(c.messages().empty());
  CHECK(a.js.delete_stream("s").ok());
  CHECK(odd.messages() == Texts{"first of the other"});
}

TEST_CASE("an account's limits of JetStream are its own") {
  const Store store;
  AccountOptions limited = account_of("A");
  AccountJetStream& limits = limited.jetstream;
  limits.max_store = 10'000;
  limits.max_memory = 0;
  limits.max_streams = 2;
  limits.max_consumers = 1;
  limits.max_ack_pending = 10;
  limits.disk_max_stream_bytes = 9'000;
  limits.max_bytes_required = true;
  Options options = store.options({limited, account_of("C")});
  options.reactors = 2;
  ThreadsWorld world(2, options);
  Tenant a(world, "A"), c(world, "C");
  CHECK(a.create("s") == 10113);
  CHECK(a.create("s", 9'001) == 10122);
  CHECK(a.create("m", 100, StorageType::memory) == 10028);
  CHECK(a.create("s", 6'000) == 0);
  CHECK(a.create("t", 6'000) == 10047);
  CHECK(a.create("t", 4'000) == 0);
  CHECK(a.create("u", 1) == 10027);
  CHECK(a.consume("one", 11) == 10121);
  CHECK(a.consume("one", 10) == 0);
  CHECK(a.consume("two") == 10026);
  CHECK(a.publish("s.x", std::string(5'000, 'x')) == 0);
  // The other has none of this, but the server's own.
  CHECK(c.create("s") == 0);
  CHECK(c.publish("s.x", std::string(50'000, 'x')) == 0);
  CHECK(c.create("t", 990'001) == 10047);  // with what A has reserved
  CHECK(c.create("t", 990'000) == 0);

  // A reload lowers what A holds already.
  limits.max_store = 5'100;
  options.account_options = {limited, account_of("C")};
  REQUIRE(world.server->reload(options).ok());
  CHECK(a.publish("s.x", "y") == 0);
  CHECK(a.publish("s.x", std::string(100, 'y')) == 10002);
  CHECK(c.publish("s.x", std::string(50'000, 'x')) == 0);

  // Another one takes JetStream away, and gives it to an account that had none.
  options.account_options = {account_of(kOdd), account_of("C")};
  REQUIRE(world.server->reload(options).ok());
  Tenant odd(world, kOdd);
  CHECK(soon([&] {
    const auto stream = a.js.stream("s");
    return !stream.ok() && stream.error().api_error == 10039;
  }));
  // Between the two nobody answers.
  CHECK(soon([&] { return odd.js.streams().ok(); }));
  CHECK(odd.create("s") == 0);
  CHECK(odd.publish("s.x", "z") == 0);
  CHECK(c.publish("s.x", "z") == 0);
  options.account_options = {account_of("A"), account_of("C")};
  REQUIRE(world.server->reload(options).ok());
  CHECK(soon([&] { return a.js.stream("s").ok(); }));
  CHECK(a.messages().size() == 2);
  CHECK(a.js.consumer("s", "one").ok());
}

TEST_CASE("a reload raises what all streams of the server may hold") {
  const Store store;
  Options options = store.options({account_of("A")});
  options.reactors = 2;
  ThreadsWorld world(2, options);
  Tenant a(world, "A");
  REQUIRE(a.create("s") == 0);
  REQUIRE(a.create("m", -1, StorageType::memory) == 0);
  const std::string large(600'000, 'x');
  for (const char* subject : {"s.x", "m.x"}) {
    int refused = 0;
    for (int i = 0; i < 3 && refused == 0; ++i) refused = a.publish(subject, large);
    CHECK(refused == 10023);
  }
  CHECK(a.create("t", 1'500'000) == 10047);
  options.jetstream.max_file_store = options.jetstream.max_memory_store = 9'000'000;
  REQUIRE(world.server->reload(options).ok());
  CHECK(a.publish("s.x", large) == 0);
  CHECK(a.publish("m.x", large) == 0);
  CHECK(a.create("t", 1'500'000) == 0);
  options.jetstream.max_file_store = 500'000;
  const auto lower = world.server->reload(options);
  REQUIRE_FALSE(lower.ok());
  CHECK(lower.error().text == "a running server cannot change jetstream.max_file_store");
}

TEST_CASE("requests under way are answered when their account loses JetStream") {
  const Store store;
  Options options = store.options({account_of("A")});
  options.reactors = 2;
  Tally answered, timed_out, told;
  ThreadsWorld world(2, options);
  Tenant a(world, "A");
  REQUIRE(a.create("s") == 0);
  constexpr size_t kRequests = 500;
  for (size_t i = 0; i < kRequests; ++i)
    REQUIRE(a.client
                ->request("$JS.API.STREAM.INFO.s", "", kLong,
                          [&](const Result<MessageView>& reply) {
                            if (reply.ok()) told.add();
                            if (!reply.ok() && reply.error().code == Errc::timeout) timed_out.add();
                            answered.add();
                          })
                .ok());
  REQUIRE(told.reaches(1));
  options.account_options = {account_of("C")};
  REQUIRE(world.server->reload(options).ok());
  CHECK(answered.reaches(kRequests));
  CHECK(timed_out.count() == 0);
}

TEST_CASE("an account that gets JetStream and loses it at once has none in the end") {
  const Store store;
  Options options = store.options({account_of("C")});
  options.reactors = 2;
  ThreadsWorld world(2, options);
  options.account_options = {account_of("A"), account_of("C")};
  REQUIRE(world.server->reload(options).ok());
  options.account_options = {account_of(kOdd), account_of("C")};
  REQUIRE(world.server->reload(options).ok());
  Tenant a(world, "A"), odd(world, kOdd);
  CHECK(soon([&] { return odd.js.streams().ok(); }));  // which begins behind the other
  CHECK(soon([&] {
    const auto streams = a.js.streams();
    return !streams.ok() && streams.error().api_error == 10039;
  }));
}

TEST_CASE("the server may stop while the streams of an account come back") {
  const Store store;
  {
    ThreadsWorld world(2, store.options({account_of("A")}));
    Tenant a(world, "A");
    for (int i = 0; i < 40; ++i) REQUIRE(a.create("s" + std::to_string(i)) == 0);
  }
  for (int round = 0; round < 10; ++round) {
    Options options = store.options({account_of("C")});
    options.reactors = 2;
    ThreadsWorld world(2, options);
    options.account_options = {account_of("A")};
    REQUIRE(world.server->reload(options).ok());
    // Some rounds wait until the first ones are back.
    for (int waits = 0; waits < round * 200; ++waits) std::this_thread::yield();
    world.server->stop();
  }
  ThreadsWorld world(2, store.options({account_of("A")}));
  CHECK(Tenant(world, "A").js.streams().value().size() == 40);
}

TEST_CASE("an account has shards only on the first reactor and on those of its streams") {
  constexpr uint32_t kReactors = 8;
  const Store store;
  const auto shards_of = [](ThreadsWorld& world, const char* account) {
    const js::Manager& manager = *Server::Impl::broker_of(*world.server).jetstream->find(account);
    int count = 0;
    for (size_t i = 0; i < kReactors; ++i) count += manager.find_shard(i) != nullptr;
    return count;
  };
  for (const bool is_restart : {false, true}) {
    ThreadsWorld world(kReactors, store.options({account_of("A"), account_of("C")}));
    Tenant idle(world, "A"), busy(world, "C");
    if (!is_restart) REQUIRE(busy.create("S") == 0);
    CHECK(busy.publish("S.a", "x") == 0);
    CHECK(idle.js.streams().value().empty());
    CHECK(shards_of(world, "A") == 1);
    CHECK(shards_of(world, "C") == 2);
  }
}

TEST_CASE("JetStream that begins while the server stops does not keep it") {
  Broker broker{Options()};
  const Listeners listeners(broker.options);
  ReactorLoop loop(broker, listeners, 0, 1, nullptr);
  broker.reactors = {&loop.reactor()};
  loop.reactor().mailbox().connect({&loop.reactor().mailbox()});
  loop.settle();
  bool ended = false;
  loop.stop([&ended] { ended = true; });
  loop.reactor().mailbox().post([&loop] { JsHost::open(loop.reactor(), "A"); });
  for (int i = 0; i < 10 && !ended; ++i) loop.poll();
  CHECK(ended);
}

TEST_CASE("accounts that nobody uses cost the reactor nothing") {
  Options options;
  for (int i = 0; i < 100; ++i) options.accounts.push_back("A" + std::to_string(i));
  Broker broker{options};
  const Listeners listeners(broker.options);
  ReactorLoop loop(broker, listeners, 0, 1, nullptr);
  broker.reactors = {&loop.reactor()};
  loop.reactor().mailbox().connect({&loop.reactor().mailbox()});
  StatusSources status{broker, listeners};
  const SystemAccount system(status);
  CHECK(loop.reactor().connection_count() == 1);  // which hears for all of them
  CHECK(broker.accounts.subscriptions() == 102);  // and for the global and the system account
  bool ended = false;
  loop.stop([&ended] { ended = true; });
  for (int i = 0; i < 10 && !ended; ++i) loop.poll();
  CHECK(ended);
}

}  // namespace accounts_jetstream_test
