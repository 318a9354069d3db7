// Proves that Homes::run() reports exactly whether its task has run, and that its callers do not take "not run" for "absent".
#include "jetstream/stream/homes.h"

#include <doctest/doctest.h>

#include <functional>
#include <future>
#include <thread>
#include <utility>

#include "jetstream/api/consumer_api.h"
#include "jetstream/follow/inherited_consumer.h"
#include "jetstream/transfer/chunk_sender.h"
#include "tests/jetstream/followers_server.h"

namespace pipit::js::homes_test {

struct Account {
  Account() {
    homes.add(server.shard, [this](std::function<void()> task) { return post(std::move(task)); });
    homes.running();
  }

  sim::SimVfs disk{1};
  sim::SimClock clock;
  follow_test::Server server{disk, clock};
  Homes::Post post = [](const std::function<void()>& task) {
    task();
    return true;
  };
  Homes homes;
};

template <class T>
bool is_closed(const Result<T>& result) {
  return !result.ok() && result.error().code == Errc::closed;
}

TEST_CASE_FIXTURE(Account, "homes: a task that is reported as not run never runs") {
  std::function<void()> queued = [] {};
  SUBCASE("the reactor has ended") {
    post = [](const std::function<void()>&) { return false; };
  }
  SUBCASE("the account has lost JetStream") { server.shard.closed(); }
  SUBCASE("the server stops while the task is queued") {
    post = [&](std::function<void()> task) {
      queued = std::move(task);
      homes.stop();
      return true;
    };
  }
  bool has_run = false;
  CHECK(is_closed(homes.run(0, [&](Shard&) { has_run = true; })));
  queued();
  CHECK_FALSE(has_run);
}

TEST_CASE_FIXTURE(Account, "homes: a task that has begun before the stop returns its result") {
  std::promise<void> begun, stopped;
  std::thread reactor;
  post = [&](std::function<void()> task) {
    reactor = std::thread(std::move(task));
    begun.get_future().wait();
    homes.stop();
    stopped.set_value();
    return true;
  };
  const auto result = homes.run(0, [&](Shard&) {
    begun.set_value();
    stopped.get_future().wait();
    return 7;
  });
  CHECK(result.value_or(0) == 7);
  reactor.join();
}

TEST_CASE_FIXTURE(Account, "homes: after a stop, no consumer or subscriber is reported as absent") {
  StreamConfig config;
  config.name = "S";
  server.stream(config);
  const SetupRef stream = server.streams.at("S");
  StreamSource source;
  source.name = "S";
  const InheritedConsumer inherited(server.settings, *stream, source);
  inherited.mark();
  server.settle();
  REQUIRE(inherited.is_marked());
  ConsumerConfig rules;
  rules.name = inherited.name();
  rules.sourcing = true;
  rules.priority_groups = {"group"};
  const ConsumerRef consumer = stream->consumers->make(rules, 0, 0);
  stream->consumers->put(consumer);
  homes.stop();

  CommitWait commits;
  ConsumerApi api(server.settings, commits, homes, clock);
  ConsumerState state;
  CHECK(api.look(stream, consumer, state));
  CHECK(state.fault.value_or(Error()).code == Errc::closed);
  CHECK(is_closed(api.look_at_all({stream})));
  CHECK(is_closed(api.stats({stream})));
  CHECK(api.unpin(stream, consumer, "group").has_value());

  CHECK(is_closed(inherited.find(homes, stream, Origin(source))));
  inherited.remove(homes, stream);
  server.settle();
  CHECK(inherited.is_marked());

  Transfers transfers(homes, {}, *server.settings.memory);
  const auto listener = ChunkSender(transfers, {}, "answers").wait_for_listener();
  REQUIRE(is_closed(listener));
  CHECK(listener.error().text == "the server is shutting down, or the account has lost JetStream");
}

}  // namespace pipit::js::homes_test
