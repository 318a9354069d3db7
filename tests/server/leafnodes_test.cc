// Proves that a program is told of connections to other servers, and sees their state.
#include <doctest/doctest.h>

#include <chrono>
#include <future>
#include <string>
#include <vector>

#include "pipit/key_value.h"
#include "tests/server/embedded.h"
#include "tests/support/temp_dir.h"

namespace leafnodes_test {

using namespace pipit;
using namespace pipit::test;

std::vector<LeafnodeInfo> leafnodes_of(Server& server) {
  auto list = server.leafnodes(kPatience);
  REQUIRE_MESSAGE(list.ok(), list.error().text);
  return std::move(list).value();
}

TEST_CASE("a program is told when its leaf node joins a hub and loses it") {
  Options hub = local_options();
  hub.server_name = "hub";
  hub.leafnodes.host = "127.0.0.1";
  hub.leafnodes.port = -1;
  ThreadsHost central(hub);

  std::promise<std::string> joined;
  std::promise<void> lost;
  Options edge = local_options();
  edge.server_name = "edge";
  edge.leafnodes.remotes = {
      {.urls = {"nats://127.0.0.1:" + std::to_string(central.server->leafnode_port())}}};
  edge.on_event = [&](const ConnectionEvent& event) {
    if (event.transport != "leafnode") return;
    if (event.kind == ConnectionEvent::Kind::connected) joined.set_value(std::string(event.name));
    if (event.kind == ConnectionEvent::Kind::disconnected) lost.set_value();
  };
  ThreadsHost local(edge);
  std::future<std::string> name = joined.get_future();
  REQUIRE(name.wait_for(kPatience) == std::future_status::ready);
  CHECK(name.get() == "hub");

  const std::vector<LeafnodeInfo> here = leafnodes_of(*local.server);
  REQUIRE(here.size() == 1);
  CHECK(here[0].connected);
  CHECK(here[0].is_spoke);
  CHECK(here[0].server == "hub");
  CHECK(here[0].account == "$G");
  const std::vector<LeafnodeInfo> there = leafnodes_of(*central.server);
  REQUIRE(there.size() == 1);
  CHECK_FALSE(there[0].is_spoke);
  CHECK(there[0].server == "edge");

  central.server->stop();
  REQUIRE(lost.get_future().wait_for(kPatience) == std::future_status::ready);
  const std::vector<LeafnodeInfo> left = leafnodes_of(*local.server);
  REQUIRE(left.size() == 1);
  CHECK_FALSE(left[0].connected);
  CHECK(left[0].urls == edge.leafnodes.remotes[0].urls);
}

TEST_CASE("a program sees the state of its outbox") {
  Options edge = local_options();
  edge.leafnodes.remotes = {
      {.urls = {"nats://127.0.0.1:1"}, .outbox = {.subjects = {"telemetry.>"}}}};
  edge.jetstream.enabled = true;
  const TempDir folder;
  edge.jetstream.store_dir = folder.path().string();
  ThreadsHost local(edge);
  const std::vector<OutboxInfo> all = local.server->outboxes();
  REQUIRE(all.size() == 1);
  CHECK(all[0].stream == "OUTBOX");
  CHECK(all[0].account == "$G");
  CHECK(all[0].sent == 0);
}

TEST_CASE("an outbox stores and counts messages at once after a reload and a start") {
  constexpr uint64_t kCount = 20;
  Options edge = local_options();
  edge.leafnodes.remotes = {
      {.urls = {"nats://127.0.0.1:1"}, .disabled = true, .outbox = {.subjects = {"telemetry.>"}}}};
  edge.jetstream.enabled = true;
  const TempDir folder;
  edge.jetstream.store_dir = folder.path().string();
  {
    ThreadsHost local(edge);
    auto client = local.server->connect().value();
    for (uint64_t count = 1; count <= kCount; ++count) {
      const std::string subject = "more." + std::to_string(count);
      edge.leafnodes.remotes[0].outbox.subjects.push_back(subject);
      std::promise<void> applied;
      REQUIRE(local.server->reload(edge, [&applied] { applied.set_value(); }).ok());
      REQUIRE(applied.get_future().wait_for(kPatience) == std::future_status::ready);
      REQUIRE(client->request(subject, "x", kPatience).ok());
      CHECK(local.server->outboxes().at(0).waiting == count);
    }
  }
  ThreadsHost local(edge);
  CHECK(local.server->outboxes().at(0).waiting == kCount);
}

TEST_CASE("a program without a store uses the buckets of its hub by a default domain") {
  const TempDir folder;
  Options hub = local_options();
  hub.leafnodes.host = "127.0.0.1";
  hub.leafnodes.port = -1;
  hub.jetstream.enabled = true;
  hub.jetstream.domain = "hub";
  hub.jetstream.store_dir = folder.path().string();
  ThreadsHost central(hub);
  Options front = local_options();
  front.leafnodes.remotes = {
      {.urls = {"nats://127.0.0.1:" + std::to_string(central.server->leafnode_port())}}};
  front.default_js_domain = {{"$G", "hub"}};
  ThreadsHost local(front);

  const auto here = local.server->connect().value(), there = central.server->connect().value();
  JetStream of_front(*here, kPatience), of_hub(*there, kPatience);
  // The hub's interest needs a moment to reach the front.
  const auto insist = [](const auto& call) {
    const auto deadline = std::chrono::steady_clock::now() + kPatience;
    auto result = call();
    while (!result && result.error().code == Errc::no_responders &&
           std::chrono::steady_clock::now() < deadline)
      result = call();
    REQUIRE_MESSAGE(result.ok(), result.error().text);
    return std::move(result).value();
  };
  BucketConfig config;
  config.bucket = "settings";
  KeyValue bucket = insist([&] { return KeyValue::create_bucket(of_front, config); });
  CHECK(insist([&] { return bucket.put("colour", "green"); }) == 1);
  CHECK(insist([&] { return bucket.get("colour"); }).value == "green");
  CHECK(insist([&] { return bucket.keys(); }) == std::vector<std::string>{"colour"});
  CHECK(KeyValue::open(of_hub, "settings").value().get("colour").value().value == "green");
}

}  // namespace leafnodes_test
