// Proves that an update sets the fields of its structure, also to their defaults, and keeps all other settings.
#include <doctest/doctest.h>

#include <chrono>
#include <memory>
#include <string>
#include <string_view>

#include "pipit/key_value.h"
#include "pipit/object_store.h"
#include "server/client/js_api/stream_records.h"
#include "tests/server/streams_world.h"

namespace client_updates_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

bool has(const std::string& more, std::string_view part) {
  return more.find(part) != std::string::npos;
}

constexpr const char* kRepublish = R"("republish":{"src":">","dest":"copy.>"})";

struct Updating {
  StreamsWorld world;
  const std::unique_ptr<Client> client = world.client();
  JetStream js{*client, kLong};
};

TEST_CASE_FIXTURE(Updating, "an update of a stream keeps what its structure does not name") {
  good(js.create_stream({.name = "O"}));
  good(js.create_stream({
      .name = "S",
      .subjects = {"S"},
      .description = "old",
      .max_msgs = 5,
      .max_age = 1h,
      .sources = {{.name = "O", .more = R"("opt_start_time":"2020-01-01T00:00:00Z")"}},
      .more = R"("republish":{"src":"S","dest":"copy"})",
  }));
  StreamConfig config{.name = "S", .subjects = {"S"}, .sources = {{.name = "O"}}};
  const StreamConfig now = good(js.update_stream(config)).config;
  CHECK(now.description.empty());
  CHECK(now.max_msgs == -1);
  CHECK(now.max_age == 0s);
  CHECK(has(now.more, R"("dest":"copy")"));
  CHECK(has(now.sources.at(0).more, "2020-01-01"));
  CHECK(has(good(js.create_or_update_stream(config)).config.more, R"("dest":"copy")"));
  config.more = "{";
  CHECK(js.update_stream(config).error().code == Errc::refused);
  if (is_version_2_9()) return;  // it cannot change `republish`
  config.more = R"("republish":null)";
  CHECK_FALSE(has(good(js.update_stream(config)).config.more, "republish"));
}

TEST_CASE_FIXTURE(Updating,
                  "an update removes what was taken out of a configuration that was read") {
  good(js.create_stream({.name = "S", .more = R"("republish":{"src":"S","dest":"copy"})"}));
  ConsumerConfig consumer =
      good(js.create_consumer("S", {.name = "c", .more = R"("max_batch":7)"})).config;
  consumer.more.clear();
  CHECK_FALSE(has(good(js.update_consumer("S", consumer)).config.more, "max_batch"));
  if (is_version_2_9()) return;  // it cannot change `republish`
  StreamConfig stream = good(js.stream("S")).config;
  stream.more = R"("num_replicas":1)";
  CHECK_FALSE(has(good(js.update_stream(stream)).config.more, "republish"));
}

TEST_CASE("an update keeps the members of a later server, and pairs sources of one name") {
  const StreamConfig current{
      .sources = {{.name = "O", .more = R"("external":{"api":"a"},"later":1)"},
                  {.name = "O", .more = R"("external":{"api":"b"})"}},
      .more = R"("later":{"x":[1]},"num_replicas":3,"placement":{})"};
  const StreamConfig wanted{.sources = {current.sources[1]}, .more = R"("num_replicas":5)"};
  const StreamConfig sent = with_unknown_settings(wanted, current);
  CHECK(sent.more == R"("later":{"x":[1]},"num_replicas":5,"placement":{})");
  CHECK(sent.sources.at(0).more == R"("external":{"api":"b"})");
}

TEST_CASE_FIXTURE(Updating, "an update of a consumer keeps what its structure does not name") {
  good(js.create_stream({.name = "S"}));
  good(js.create_consumer("S", {.name = "c",
                                .description = "old",
                                .max_ack_pending = 5,
                                .more = R"("max_batch":7,"max_waiting":3)"}));
  const ConsumerConfig now = good(js.update_consumer("S", {.name = "c"})).config;
  CHECK(now.description.empty());
  CHECK(now.max_ack_pending == 1000);
  CHECK(has(now.more, R"("max_batch":7)"));
  CHECK(has(now.more, R"("max_waiting":3)"));
  CHECK(js.update_consumer("S", {.name = "none"}).error().api_error == 10149);
}

TEST_CASE_FIXTURE(Updating, "an update of a bucket keeps what an operator has set") {
  good(KeyValue::create_bucket(
      js, {.bucket = "B", .description = "old", .ttl = 1min, .more = kRepublish}));
  StreamConfig stream = good(js.stream("KV_B")).config;
  stream.max_msgs = 500;
  stream.allow_direct = false;
  good(js.update_stream(stream));
  good(KeyValue::create_or_update_bucket(js, {.bucket = "B", .history = 5}));
  stream = good(js.stream("KV_B")).config;
  CHECK(stream.max_msgs_per_subject == 5);
  CHECK(stream.description.empty());
  CHECK(stream.max_age == 0s);
  CHECK(stream.duplicate_window == 2min);
  CHECK(stream.max_msgs == 500);
  CHECK_FALSE(stream.allow_direct);
  CHECK(has(stream.more, "republish"));
}

TEST_CASE_FIXTURE(Updating, "an update of an object store keeps what an operator has set") {
  ObjectStore store = good(ObjectStore::create_or_update_store(
      js, {.store = "O", .description = "old", .more = kRepublish}));
  good(store.put("a", "kept"));
  StreamConfig stream = good(js.stream("OBJ_O")).config;
  stream.max_msg_size = 5000;
  good(js.update_stream(stream));
  store = good(ObjectStore::create_or_update_store(js, {.store = "O", .ttl = 100s}));
  stream = good(js.stream("OBJ_O")).config;
  CHECK(stream.max_age == 100s);
  CHECK(stream.description.empty());
  CHECK(stream.max_msg_size == 5000);
  CHECK(has(stream.more, "republish"));
  CHECK(good(store.get("a")) == "kept");
}

TEST_CASE("a user who may not read the settings of a stream still updates it") {
  User joe{"joe", "secret", {}, {}};
  joe.permissions.publish.deny = {"$JS.API.*.INFO.>"};
  Options options = local_options();
  options.authorization.users = {joe};
  StreamsWorld world(1, options);
  const auto client = world.world.client({.user = "joe", .password = "secret"});
  JetStream js(*client, kLong);
  StreamConfig read = good(js.create_or_update_stream({.name = "S"})).config;
  read.description = "new";
  CHECK(good(js.update_stream(read)).config.description == "new");
  CHECK(good(js.update_stream({.name = "S", .max_msgs = 5})).config.max_msgs == 5);
  good(js.create_consumer("S", {.name = "c"}));
  CHECK(good(js.update_consumer("S", {.name = "c", .description = "new"})).config.description ==
        "new");
}

TEST_CASE("an update goes on if only the request for the settings reaches nobody") {
  StreamsWorld world(1);
  const auto client = world.client();
  const Subscription api =
      subscribed(*client, "$JS.far.API.STREAM.UPDATE.S", [&](const MessageView& asked) {
        (void)client->respond(asked, R"({"config":{"name":"S"}})");
      });
  CHECK(good(JetStream(*client, kLong).in_domain("far").update_stream({.name = "S"})).config.name ==
        "S");
}

TEST_CASE("a value among the further settings is not taken for a setting") {
  ConsumerConfig config;
  config.more = R"("priority_groups":["replay_policy","max_bytes"])";
  CHECK(has(write_consumer_config(config), R"("replay_policy":"instant")"));
  CHECK(!has_member(config.more, "max_bytes"));
  config.more = R"( "replay_policy" : "original")";
  CHECK(!has(write_consumer_config(config), "instant"));
  CHECK(!has_member(R"("max_bytes":)", "max_bytes"));
}

}  // namespace client_updates_test
