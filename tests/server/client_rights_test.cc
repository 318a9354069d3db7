// Proves that a client in the process is told at once what its user may not do with streams, and that what is
// not there is Errc::not_found in every typed call.
#include <doctest/doctest.h>

#include <atomic>
#include <fstream>
#include <functional>
#include <future>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "pipit/key_value.h"
#include "pipit/server.h"
#include "tests/server/streams_world.h"

namespace client_rights_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

using Call = std::pair<const char*, std::function<Errc()>>;

template <class T>
Errc code_of(const Result<T>& result) {
  return result.ok() ? Errc::ok : result.error().code;
}

Options with_user(const char* name, Permissions permissions) {
  Options options = local_options();
  options.authorization.users.push_back({name, "secret", std::move(permissions), {}});
  return options;
}

std::unique_ptr<Client> login(StreamsWorld& world, const char* name) {
  return world.world.client({.user = name, .password = "secret"});
}

void reload(Server& server, const Options& options) {
  const auto done = std::make_shared<Tally>();
  good(server.reload(options, [done] { done->add(); }));
  REQUIRE(done->reaches(1));
}

const auto ignore = [](const MessageView&) {};

TEST_CASE("without a right to JetStream's API each call is denied at once") {
  Permissions some;
  SUBCASE("subjects are denied") { some.publish.deny = {"$JS.>"}; }
  SUBCASE("only others are allowed") { some.publish.allow = {"other"}; }
  if (!is_genuine()) SUBCASE("only answers are allowed") {
      some.max_responses = 1;
    }
  StreamsWorld world(2, with_user("joe", some));
  const auto owner = world.client();
  JetStream makes(*owner, kLong);
  good(makes.create_stream(stream_of("S", {"s"})));
  good(makes.create_consumer("S", consumer_of("c")));
  good(makes.publish("s", "x"));
  BucketConfig config;
  config.bucket = "B";
  KeyValue bucket = good(KeyValue::create_bucket(makes, config));

  const auto joe = login(world, "joe");
  JetStream js(*joe, kLong);
  const Message delivered = good(makes.next("S", "c", 10s));
  const Call calls[] = {
      {"create_stream", [&] { return code_of(js.create_stream(stream_of("T", {"t"}))); }},
      {"update_stream", [&] { return code_of(js.update_stream(stream_of("S", {"t"}))); }},
      {"stream", [&] { return code_of(js.stream("S")); }},
      {"streams", [&] { return code_of(js.streams()); }},
      {"delete_stream", [&] { return code_of(js.delete_stream("S")); }},
      {"purge", [&] { return code_of(js.purge("S")); }},
      {"create_consumer", [&] { return code_of(js.create_consumer("S", consumer_of("d"))); }},
      {"consumer", [&] { return code_of(js.consumer("S", "c")); }},
      {"consumers", [&] { return code_of(js.consumers("S")); }},
      {"delete_consumer", [&] { return code_of(js.delete_consumer("S", "c")); }},
      {"message", [&] { return code_of(js.message("S", 1)); }},
      {"last_message", [&] { return code_of(js.last_message("S", "s")); }},
      {"delete_message", [&] { return code_of(js.delete_message("S", 1)); }},
      {"fetch", [&] { return code_of(js.fetch("S", "c", 1, 10s)); }},
      {"next", [&] { return code_of(js.next("S", "c", 10s)); }},
      {"consume", [&] { return code_of(js.consume("S", "c", ignore)); }},
      {"ack", [&] { return code_of(js.ack(*delivered)); }},
      {"nak", [&] { return code_of(js.nak(*delivered)); }},
      {"in_progress", [&] { return code_of(js.in_progress(*delivered)); }},
      {"term", [&] { return code_of(js.term(*delivered)); }},
      {"ack_and_wait", [&] { return code_of(js.ack_and_wait(*delivered)); }},
      {"open", [&] { return code_of(KeyValue::open(js, "B")); }},
      {"buckets", [&] { return code_of(KeyValue::buckets(js)); }},
  };
  // Over a socket, a call that gets no answer cannot tell.
  const std::set<std::string> unanswered = {"consume", "ack", "nak", "in_progress", "term"};
  for (const Call& call : calls)
    if (!by_socket() || !unanswered.contains(call.first))
      CHECK_MESSAGE(call.second() == Errc::denied, std::string(call.first));
}

TEST_CASE("a user who may open a bucket and not watch it is denied the watch") {
  Permissions some;
  some.publish.deny = {"$JS.API.CONSUMER.>"};
  StreamsWorld world(2, with_user("joe", some));
  const auto joe = login(world, "joe");
  JetStream js(*joe, kLong);
  BucketConfig config;
  config.bucket = "B";
  KeyValue bucket = good(KeyValue::create_bucket(js, config));
  CHECK(code_of(bucket.watch({}, [](const KeyValueEntry&) {})) == Errc::denied);
  CHECK(code_of(bucket.keys()) == Errc::denied);
  CHECK(code_of(bucket.history("a")) == Errc::denied);
  CHECK(code_of(bucket.put("a", "1")) == Errc::ok);
  CHECK(good(bucket.get("a")).value == "1");
}

TEST_CASE("a reload that takes the right to inboxes ends consuming, and another gives it back" *
          in_process()) {
  StreamsWorld world(2, with_user("joe", {}));
  const auto reload_with = [&](const Permissions& permissions) {
    Options options = world.with_streams(with_user("joe", permissions));
    options.reactors = 2;
    reload(*world.world.server, options);
  };
  const auto joe = login(world, "joe");
  JetStream js(*joe, kLong);
  KeyValue bucket = good(KeyValue::create_bucket(js, {.bucket = "B"}));
  good(js.create_consumer("KV_B", consumer_of("c")));
  Tally denied;
  const auto on_end = [&](const Error& error) {
    if (error.code == Errc::denied) denied.add();
  };
  const Subscription jobs = good(js.consume("KV_B", "c", ignore, on_end));
  const Subscription watch = good(bucket.watch({.on_end = on_end}, [](const KeyValueEntry&) {}));
  Permissions no_inboxes;
  no_inboxes.subscribe.deny = {"_INBOX.>"};
  reload_with(no_inboxes);
  CHECK(denied.reaches(2));
  CHECK(code_of(js.stream("KV_B")) == Errc::denied);
  reload_with({});
  good(js.stream("KV_B"));
}

// Signed by a key of this test, and valid until the year 2100.
const std::string kKeys =
    R"({"keys":[{"kty":"OKP","crv":"Ed25519","x":"Mjb0hhPhCk6-WnbEFg7vEj94VnkFJdUGgRqGfdOVpl0"}]})";
const std::string kToken =
    "eyJhbGciOiJFZERTQSJ9."
    "eyJpc3MiOiJ1cyIsImF1ZCI6ImNoYXQiLCJzdWIiOiJhbm4iLCJleHAiOjQxMDI0NDQ4MDB9."
    "Wzi-gAD2kXjp1Vz7Y9Mq_F658wF6sW0WP2MhmSys6Tld2sPA1Y9L-3loUFoRxBFk_b8DCMtYpQNsfLtX-8y1Bg";

TEST_CASE("a program connects with the token of an OpenID provider") {
  Options options = local_options();
  OpenIdProvider provider;
  provider.issuer = "us";
  provider.audience = {"chat"};
  provider.user = "user {{claim(sub)}}";
  provider.permissions.publish.allow = {"chat.{{claim(sub)}}"};
  const TempDir folder;
  provider.keys_file = folder.path() / "keys.json";
  std::ofstream(provider.keys_file) << kKeys;
  options.authorization.openid = {provider};
  auto created = Server::create(options);
  // Without the libraries that check signatures such a provider is refused.
  if (!created.ok() && created.error().code == Errc::not_built) return;
  const std::unique_ptr<Server> server = good(std::move(created));
  good(server->start());
  ClientOptions login;
  login.token = kToken;
  const auto ann = good(server->connect(login));
  good(ann->publish("chat.ann", "x"));
  CHECK(ann->publish("chat.bob", "x").error().code == Errc::denied);
  login.token.back() = login.token.back() == 'A' ? 'Q' : 'A';
  CHECK(server->connect(login).error().code == Errc::denied);
  login.token = "secret";
  CHECK(server->connect(login).error().code == Errc::denied);

  // On a reactor a program must not wait for the check, and is called back.
  login.token = kToken;
  std::promise<Errc> at_once;
  std::promise<std::unique_ptr<Client>> later;
  std::promise<Errc> wrong;
  server->connections([&](const std::vector<ConnectionInfo>&) {
    const auto refused = server->connect(login);
    at_once.set_value(refused.ok() ? Errc::ok : refused.error().code);
    server->connect(login, [&](Result<std::unique_ptr<Client>> client) {
      later.set_value(client.ok() ? std::move(client).value() : nullptr);
    });
    ClientOptions other = login;
    other.token.back() = other.token.back() == 'A' ? 'Q' : 'A';
    server->connect(other, [&](const Result<std::unique_ptr<Client>>& client) {
      wrong.set_value(client.ok() ? Errc::ok : client.error().code);
    });
  });
  CHECK(at_once.get_future().get() == Errc::invalid_argument);
  const std::unique_ptr<Client> second = later.get_future().get();
  REQUIRE(second != nullptr);
  good(second->publish("chat.ann", "x"));
  CHECK(second->publish("chat.bob", "x").error().code == Errc::denied);
  CHECK(wrong.get_future().get() == Errc::denied);

  // A reload ends the client only if it changes something for it.
  options.authorization.users.push_back({"new", "secret", {}, {}});
  reload(*server, options);
  good(ann->flush(kLong));
  options.authorization.openid.front().permissions.publish.allow = {"other"};
  reload(*server, options);
  CHECK(ann->closed());
}

TEST_CASE("a user gets an answer to each request as often as he may give one" * in_process()) {
  Permissions some;
  some.max_responses = 2;
  StreamsWorld world(2, with_user("joe", some));
  const auto joe = login(world, "joe");
  const auto asks = world.client();
  Tally answered;
  std::atomic<Errc> third{Errc::ok};
  const Subscription service = subscribed(*joe, "ask", [&](const MessageView& request) {
    for (int time = 0; time < 2; ++time) CHECK(joe->respond(request, "x").ok());
    third = code_of(joe->respond(request, "x"));
  });
  good(joe->flush(kLong));
  const Subscription answers =
      subscribed(*asks, "answers", [&](const MessageView&) { answered.add(); });
  good(asks->publish("ask", "", "answers"));
  CHECK(answered.reaches(2));
  CHECK(third == Errc::denied);
  CHECK(joe->publish("other", "x").error().code == Errc::denied);
  CHECK(joe->request("other", "x", 10s).error().code == Errc::denied);
}

TEST_CASE("what is not there is not_found in each call") {
  StreamsWorld world(2);
  const auto client = world.client();
  JetStream js(*client, kLong);
  BucketConfig config;
  config.bucket = "B";
  KeyValue gone = good(KeyValue::create_bucket(js, config));
  good(KeyValue::delete_bucket(js, "B"));
  good(js.create_stream(stream_of("S", {"s"})));
  good(js.create_consumer("S", consumer_of("gone")));
  good(js.publish("s", "x"));
  good(js.publish("s", "y"));
  good(js.delete_message("S", 1));
  const Message delivered = good(js.next("S", "gone", 10s));
  good(js.delete_consumer("S", "gone"));
  const auto ended = [&](const char* stream, const char* consumer) {
    Tally told;
    std::atomic<Errc> why{Errc::ok};
    const Subscription none = good(js.consume(stream, consumer, ignore, [&](const Error& error) {
      why = error.code;
      told.add();
    }));
    CHECK(told.reaches(1));
    return why.load();
  };
  const Call calls[] = {
      {"stream", [&] { return code_of(js.stream("T")); }},
      {"update_stream", [&] { return code_of(js.update_stream(stream_of("T", {"t"}))); }},
      {"delete_stream", [&] { return code_of(js.delete_stream("T")); }},
      {"purge", [&] { return code_of(js.purge("T")); }},
      {"message", [&] { return code_of(js.message("S", 1)); }},
      {"message, later", [&] { return code_of(js.message("S", 9)); }},
      {"message, stream", [&] { return code_of(js.message("T", 1)); }},
      {"last_message", [&] { return code_of(js.last_message("S", "t")); }},
      {"delete_message", [&] { return code_of(js.delete_message("S", 1)); }},
      {"delete_message, later", [&] { return code_of(js.delete_message("S", 9)); }},
      {"create_consumer", [&] { return code_of(js.create_consumer("T", consumer_of("c"))); }},
      {"update_consumer", [&] { return code_of(js.update_consumer("S", consumer_of("c"))); }},
      {"consumer", [&] { return code_of(js.consumer("S", "c")); }},
      {"consumers", [&] { return code_of(js.consumers("T")); }},
      {"delete_consumer", [&] { return code_of(js.delete_consumer("S", "c")); }},
      {"fetch", [&] { return code_of(js.fetch("S", "c", 1, 10s)); }},
      {"next", [&] { return code_of(js.next("S", "c", 10s)); }},
      {"next, stream", [&] { return code_of(js.next("T", "c", 10s)); }},
      {"consume", [&] { return ended("S", "c"); }},
      {"consume, stream", [&] { return ended("T", "c"); }},
      {"ack_and_wait", [&] { return code_of(js.ack_and_wait(*delivered)); }},
      {"open", [&] { return code_of(KeyValue::open(js, "B")); }},
      {"get", [&] { return code_of(gone.get("a")); }},
      {"info", [&] { return code_of(gone.info()); }},
      {"keys", [&] { return code_of(gone.keys()); }},
      {"history", [&] { return code_of(gone.history("a")); }},
      {"watch", [&] { return code_of(gone.watch({}, [](const KeyValueEntry&) {})); }},
  };
  for (const Call& call : calls)
    CHECK_MESSAGE(call.second() == Errc::not_found, std::string(call.first));
}

// Then the server never answers "no responders".
TEST_CASE("a subscriber to all subjects hides neither a message nor a missing consumer") {
  StreamsWorld world(2);
  const auto client = world.client();
  JetStream js(*client, kLong);
  good(js.create_stream(stream_of("S", {"s"})));
  good(js.publish("s", "x"));
  const Subscription all = subscribed(*client, ">", ignore);
  CHECK(good(js.message("S", 1)).payload == "x");
  CHECK(good(js.last_message("S", "s")).payload == "x");
  CHECK(code_of(js.message("S", 2)) == Errc::not_found);
  Tally missing;
  const auto count = [&](Errc code) {
    if (code == Errc::not_found) missing.add();
  };
  const Subscription none =
      good(js.consume("S", "c", ignore, [&](const Error& error) { count(error.code); }));
  good(js.fetch("S", "c", 1, 1ms,
                [&](const Result<std::vector<Message>>& got) { count(code_of(got)); }));
  CHECK(code_of(js.next("S", "c", 1ms)) == Errc::not_found);
  CHECK(missing.reaches(2));
  client->close();
}

}  // namespace client_rights_test
