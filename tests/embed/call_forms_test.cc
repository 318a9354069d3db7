// Proves that calls work on const and temporary objects, and take headers together with any kind of string.
// It also covers the small inline functions of the public headers.
#include <atomic>
#include <string>
#include <string_view>

#include "pipit/key_value.h"
#include "pipit/object_store.h"
#include "pipit/version.h"
#include "tests/embed/host.h"

namespace call_forms_test {

using namespace pipit;
using namespace pipit::test;

TEST_CASE("JetStream, buckets and object stores work as temporaries and as captured copies") {
  Options options = host_options(":memory:");
  options.jetstream.domain = "here";
  const Host host(Mode::one_reactor, options);
  const auto client = host.client();
  const JetStream js(*client, kHostPatience);
  must(js.create_stream({.name = "S"}));
  must(KeyValue::create_bucket(js, {.bucket = "B"}));
  const auto write = [js, bucket = must(KeyValue::open(js.in_domain("here"), "B")),
                      store =
                          must(ObjectStore::create_store(js.in_domain("here"), {.store = "O"}))] {
    CHECK(must(js.publish("S", "text")).seq == 1);
    CHECK(must(bucket.put("key", "text")) == 1);
    CHECK(must(store.put("name", "text")).size == 4);
  };
  write();
}

TEST_CASE("request() and respond() take headers and a string") {
  Host host(Mode::one_reactor, host_options());
  const auto client = host.client();
  const Subscription echo = must(client->subscribe("echo", [&](const MessageView& asked) {
    CHECK(client->respond(asked, Headers::parse(asked.headers).value(), asked.payload).ok());
  }));
  Headers headers;
  must(headers.add("Trace", "7"));
  std::atomic<int> replies{0};
  const auto check_reply = [&](const auto& reply) {
    CHECK((reply.ok() && reply->payload == "text" && reply->header("Trace") == "7"));
    ++replies;
  };
  check_reply(client->request("echo", headers, "text", kHostPatience));
  check_reply(client->request("echo", headers, std::string("text"), kHostPatience));
  must(client->request("echo", headers, std::string_view("text"), kHostPatience, check_reply));
  CHECK(host.until([&] { return replies == 3; }));
  CHECK(must(client->request("echo", headers, {}, kHostPatience))->payload.empty());
}

TEST_CASE("detach() hands the release of a payload to the caller") {
  int releases = 0;
  const Payload::Release release = [](void* count) { ++*static_cast<int*>(count); };
  {
    Payload payload = Payload::adopt("text", 4, release, &releases);
    const auto [function, context] = payload.detach();
    CHECK((function == release && context == &releases && payload.size() == 0));
  }
  CHECK(releases == 0);
}

TEST_CASE("reads_cookies() is true for a cookie of any kind") {
  CHECK_FALSE(WebsocketOptions().reads_cookies());
  for (const auto cookie : {&WebsocketOptions::jwt_cookie, &WebsocketOptions::user_cookie,
                            &WebsocketOptions::pass_cookie, &WebsocketOptions::token_cookie}) {
    WebsocketOptions options;
    options.*cookie = "name";
    CHECK(options.reads_cookies());
  }
}

static_assert(PIPIT_VERSION_NUMBER ==
              PIPIT_VERSION_MAJOR * 10000 + PIPIT_VERSION_MINOR * 100 + PIPIT_VERSION_PATCH);

}  // namespace call_forms_test
