// Proves what pipit/service.h promises: discovery, answers, statistics, and the ends of a service.
#include <doctest/doctest.h>

#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "pipit/service.h"
#include "tests/server/client_world.h"

namespace client_service_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

template <class T>
T must(Result<T> result) {
  REQUIRE_MESSAGE(result.ok(), result.error().text);
  if constexpr (!std::is_void_v<T>) return std::move(result).value();
}

template <class T>
Errc failure_of(const Result<T>& result) {
  return result.ok() ? Errc::ok : result.error().code;
}

template <class T>
T awaited(std::future<T>& future) {
  REQUIRE(future.wait_for(kPatience) == std::future_status::ready);
  return future.get();
}

void echo(const ServiceRequest& request) { CHECK(request.respond(request->payload).ok()); }

Service shop_of(Client& client) {
  return must(Service::create(client, {.name = "shop", .version = "1.0.0"}));
}

std::string answer_to(Client& client, const std::string& subject, std::string_view payload = {}) {
  return std::string(must(client.request(subject, payload, kLong))->payload);
}

// Replaces the value of each field whose name ends with `name` by '#'.
std::string masked(std::string json, const std::string& name) {
  for (size_t at = 0; (at = json.find(name + "\":", at)) != json.npos;) {
    at += name.size() + 2;
    json.replace(at, json.find_first_of(",}", at) - at, "#");
  }
  return json;
}

struct Shop {
  // Adds the endpoint "later", and sends it a request, which the test then owns.
  ServiceRequest hold_request() {
    std::promise<ServiceRequest> arrived;
    auto request = arrived.get_future();
    must(service.add_endpoint({.name = "later"},
                              [arrived = std::move(arrived)](ServiceRequest got) mutable {
                                arrived.set_value(std::move(got));
                              }));
    must(host->flush(kLong));
    must(caller->request("later", "question", kLong, [this](Result<MessageView> got) {
      reply.set_value(got.ok() ? std::string(got.value().payload) : "none");
    }));
    return awaited(request);
  }
  // Returns when the service has unsubscribed.
  std::future<Errc> begin_drain(std::chrono::milliseconds timeout) {
    std::promise<Errc> ended;
    auto end = ended.get_future();
    must(service.drain(timeout, [ended = std::move(ended)](const Result<void>& result) mutable {
      ended.set_value(failure_of(result));
    }));
    for (const Deadline deadline(kPatience); host->request("$SRV.PING", "", kLong).ok();)
      REQUIRE_FALSE(deadline.passed());
    return end;
  }

  std::promise<std::string> reply;
  ThreadsWorld world{2};
  std::unique_ptr<Client> host = world.client(), caller = world.client();
  Service service = shop_of(*host);
};

TEST_CASE("a service answers PING, INFO and STATS in all three forms, and text stays text") {
  ThreadsWorld world(2);
  const auto client = world.client();
  const Service service = must(Service::create(*client, {.name = "shop",
                                                         .version = "1.2.3",
                                                         .description = "a \"b\"\n",
                                                         .metadata = {{"k\"", "v"}}}));
  must(service.add_endpoint(
      {.name = "echo", .metadata = {{"a", "b"}}, .stats_data = [] { return "{\"n\": 1}\n"; }},
      echo));
  const ServiceGroup orders = service.add_group("v1", "own").add_group("").add_group("orders");
  must(orders.add_endpoint(
      {.name = "get", .subject = "*.get", .stats_data = [] { return "{},\"x\":2"; }}, echo));
  must(orders.add_endpoint({.name = "all", .queue_group = ""}, echo));
  CHECK(answer_to(*client, "v1.orders.7.get", "seven") == "seven");

  const std::string id(service.id());
  const auto begin = [&](const std::string& type) {
    return R"({"type":"io.nats.micro.v1.)" + type + R"(_response","name":"shop","id":")" + id +
           R"(","version":"1.2.3","metadata":{"k\"":"v"})";
  };
  const std::string first = R"({"name":"echo","subject":"echo","queue_group":"q",)",
                    second = R"({"name":"get","subject":"v1.orders.*.get","queue_group":"own",)",
                    third = R"({"name":"all","subject":"v1.orders.all","queue_group":"",)",
                    rest = R"(,"num_errors":0,"last_error":"","processing_time":#,)"
                           R"("average_processing_time":#)";
  const std::string info = begin("info") + R"(,"description":"a \"b\"\n","endpoints":[)" + first +
                           R"("metadata":{"a":"b"}},)" + second + R"("metadata":{}},)" + third +
                           R"("metadata":{}}]})";
  const std::string stats = begin("stats") + R"(,"started":#,"endpoints":[)" + first +
                            R"("num_requests":0)" + rest + ",\"data\":{\"n\": 1}}," + second +
                            R"("num_requests":1)" + rest + R"(,"data":{"text":"{},\"x\":2"}},)" +
                            third + R"("num_requests":0)" + rest + "}]}";
  for (const std::string& form : {std::string(), std::string(".shop"), ".shop." + id}) {
    CHECK(answer_to(*client, "$SRV.PING" + form) == begin("ping") + "}");
    CHECK(answer_to(*client, "$SRV.INFO" + form) == info);
    CHECK(masked(masked(answer_to(*client, "$SRV.STATS" + form), "started"), "processing_time") ==
          stats);
  }
  for (const char* other : {"$SRV.PING.other", "$SRV.PING.shop.other"})
    CHECK(failure_of(client->request(other, "", kLong)) == Errc::no_responders);
}

TEST_CASE_FIXTURE(Shop, "names, versions and subjects of a service are checked") {
  const auto create = [&](const ServiceConfig& config) {
    return failure_of(Service::create(*host, config));
  };
  for (const char* good : {"0.0.0", "10.20.30", "1.0.0-rc.1", "1.0.0-0a.-+001.b-c", "1.0.0+a-01"})
    CHECK_MESSAGE(create({.name = "A-z_9", .version = good}) == Errc::ok, std::string(good));
  for (const char* bad : {"", "1", "1.0", "1.0.0.0", "v1.0.0", "01.0.0", "1..0", "1.0.0-", "1.0.0+",
                          "1.0.0-01", "1.0.0-a..b", "1.0.0-a_b", "1.0.0+a+b", "1.0.0\n"})
    CHECK_MESSAGE(create({.name = "a", .version = bad}) == Errc::invalid_argument,
                  std::string(bad));
  for (const char* bad : {"", "a.b", "a b", "*", ">", "a\n", "\xC3\xA4"}) {
    CHECK(create({.name = bad, .version = "1.0.0"}) == Errc::invalid_argument);
    CHECK(failure_of(service.add_endpoint({.name = bad, .subject = "s"}, echo)) ==
          Errc::invalid_argument);
  }
  CHECK(create({.name = "a", .version = "1.0.0", .queue_group = "a b"}) == Errc::invalid_argument);
  for (const char* bad : {"a b", "a..b", ">.a", "a>b", "a."}) {
    CHECK(failure_of(service.add_endpoint({.name = "a", .subject = bad}, echo)) ==
          Errc::invalid_argument);
    CHECK(failure_of(service.add_group(bad).add_endpoint({.name = "a"}, echo)) ==
          Errc::invalid_argument);
  }
  CHECK(failure_of(service.add_endpoint({.name = "a"}, nullptr)) == Errc::invalid_argument);
  CHECK(service.stats().empty());
  must(service.add_endpoint({.name = "a", .subject = "a.>"}, echo));

  CHECK(failure_of(Service().add_endpoint({.name = "a"}, echo)) == Errc::closed);
  CHECK(failure_of(Service().drain(kLong)) == Errc::closed);
  CHECK(failure_of(ServiceRequest().respond("")) == Errc::invalid_argument);
}

TEST_CASE_FIXTURE(Shop, "instances of a service share requests, unless there is no queue group") {
  const Service twin = shop_of(*host);
  CHECK(twin.id() != service.id());
  for (const Service* each : {&std::as_const(service), &twin}) {
    must(each->add_endpoint({.name = "shared"}, [](const ServiceRequest&) {}));
    must(each->add_endpoint({.name = "all", .queue_group = ""}, [](const ServiceRequest&) {}));
  }
  for (int i = 0; i < 10; ++i)
    for (const char* subject : {"shared", "all"}) publish(*host, subject, "");
  must(host->flush(kLong));
  CHECK(service.stats()[0].requests + twin.stats()[0].requests == 10);
  CHECK(service.stats()[1].requests + twin.stats()[1].requests == 20);
}

TEST_CASE_FIXTURE(Shop, "an error of a service is two headers, and is counted until a reset") {
  must(service.add_endpoint({.name = "fail"}, [](const ServiceRequest& request) {
    CHECK(failure_of(request.respond_error(400, " \n")) == Errc::invalid_argument);
    const Headers more =
        Headers::parse("NATS/1.0\r\nA: b\r\nNats-Service-Error: old\r\n\r\n").value();
    CHECK(request.respond_error(400, request->payload, "body", more).ok());
  }));
  const Message answer = must(host->request("fail", "no\r\nForged: yes\r\n", kLong));
  CHECK(answer->headers ==
        "NATS/1.0\r\nA: b\r\nNats-Service-Error: no  Forged: yes\r\n"
        "Nats-Service-Error-Code: 400\r\n\r\n");
  CHECK(answer->payload == "body");
  CHECK(service.stats()[0].last_error == "400:no  Forged: yes");
  must(host->request("fail", std::string(5000, 'x'), kLong));
  EndpointStats stats = service.stats()[0];
  CHECK(stats.requests == 2);
  CHECK(stats.errors == 2);
  CHECK(stats.last_error.size() == 1024);

  service.reset_stats();
  stats = service.stats()[0];
  CHECK(stats.name == "fail");
  CHECK(stats.requests + stats.errors + stats.last_error.size() == 0);
  CHECK(stats.processing_time == 0ns);
}

TEST_CASE_FIXTURE(Shop, "answers of a service that exceed max_payload are errors") {
  const std::string large(2 << 20, 'x');
  const ServiceRequest request = hold_request();
  CHECK(failure_of(request.respond(large)) == Errc::exhausted);
  must(request.respond({}, Payload::copy("small")));
  CHECK(reply.get_future().get() == "small");
  CHECK(service.stats()[0].requests == 1);
  CHECK(service.stats()[0].errors == 1);

  must(service.add_endpoint({.name = "wordy", .metadata = {{"text", large}}}, echo));
  CHECK(must(host->request("$SRV.INFO", "", kLong))->header(kServiceErrorCodeHeader) == "500");
}

TEST_CASE_FIXTURE(Shop, "a drain of a service waits for a request that another thread has") {
  std::optional<ServiceRequest> request = hold_request();
  CHECK((*request)->payload == "question");
  auto end = begin_drain(kLong);
  for (const char* subject : {"later", "$SRV.PING"})
    CHECK(failure_of(host->request(subject, "", kLong)) == Errc::no_responders);
  CHECK(failure_of(service.drain(kLong)) == Errc::closed);
  CHECK(failure_of(service.add_endpoint({.name = "more"}, echo)) == Errc::closed);
  CHECK_FALSE(service.stopped());
  CHECK(end.wait_for(0s) == std::future_status::timeout);

  SUBCASE("which is answered") {
    must(request->respond("answer"));
    CHECK(awaited(end) == Errc::ok);
    host.reset();
    CHECK(reply.get_future().get() == "answer");
  }
  SUBCASE("which is destroyed") {
    request.reset();
    CHECK(awaited(end) == Errc::ok);
    CHECK(service.stats()[0].requests == 1);
  }
  SUBCASE("until the service is destroyed") {
    service = {};
    CHECK(awaited(end) == Errc::closed);
    must(request->respond("answer"));
    CHECK(reply.get_future().get() == "answer");
  }
  if (!by_socket()) SUBCASE("until the server stops") {
      world.server.reset();
      CHECK(awaited(end) == Errc::closed);
      CHECK(failure_of(request->respond("answer")) == Errc::closed);
    }
  SUBCASE("until the client is closed, which destroys the callback") {
    host.reset();
    CHECK(is_abandoned(end));
  }
  CHECK(service.stopped());
}

TEST_CASE_FIXTURE(Shop, "a drain of a service handles what has arrived, or ends at its timeout") {
  must(service.add_endpoint({.name = "work"}, [](const ServiceRequest&) {}));
  SUBCASE("in time") {
    for (int i = 0; i < 500; ++i) publish(*host, "work", "");
    must(service.drain(kLong));
    CHECK(service.stats()[0].requests == 500);
  }
  SUBCASE("too late") {
    const ServiceRequest request = hold_request();
    CHECK(failure_of(service.drain(1ms)) == Errc::timeout);
  }
  CHECK(service.stopped());
  CHECK(failure_of(service.drain(kLong)) == Errc::closed);
}

TEST_CASE_FIXTURE(Shop, "a handler may destroy its service, which releases the handler") {
  std::promise<void> unused;
  auto released = unused.get_future();
  must(service.add_endpoint({.name = "quit"},
                            [this, unused = std::move(unused)](const ServiceRequest& request) {
                              CHECK(failure_of(service.drain(kLong)) == Errc::invalid_argument);
                              service = {};
                              echo(request);
                            }));
  CHECK(answer_to(*host, "quit", "bye") == "bye");
  CHECK(is_abandoned(released));
  CHECK(failure_of(host->request("$SRV.PING", "", kLong)) == Errc::no_responders);
}

TEST_CASE_FIXTURE(Shop, "a service reports the end of its server, unless it was stopped before" *
                            in_process()) {
  std::vector<Errc> ends;
  const ServiceConfig config{.name = "a", .version = "1.0.0", .on_end = [&](const Error& why) {
                               ends.push_back(why.code);
                             }};
  const Service running = must(Service::create(*host, config));
  Service stopped = must(Service::create(*host, config));
  Service drained = must(Service::create(*host, config));
  stopped.stop();
  must(drained.drain(kLong));
  world.server->stop();
  CHECK(ends == std::vector{Errc::closed});
  CHECK(running.stopped());
}

TEST_CASE_TEMPLATE("a service is created, answers and drains in each run mode", Host, ThreadsHost,
                   PollHost, UvHost) {
  Host host(local_options());
  const auto client = must(host.server->connect());
  Service service = shop_of(*client);
  must(service.add_endpoint({.name = "last"}, [&](const ServiceRequest& request) {
    CHECK(service
              .drain(kLong,
                     [&](const Result<void>& drained) {
                       CHECK(client->publish("r", drained.ok() ? "drained" : "failed").ok());
                     })
              .ok());
    echo(request);
  }));
  must(client->flush(kLong));
  Talk talk(host.server->client_port());
  talk.say("CONNECT {\"verbose\":false}\r\nSUB r 1\r\nPUB $SRV.PING r 0\r\n\r\n");
  CHECK(talk.hears(host, "ping_response"));
  talk.say("PUB last r 5\r\nhello\r\n");
  CHECK(talk.hears(host, "hello"));
  CHECK(talk.hears(host, "drained"));
}

TEST_CASE("a service needs permissions, and ends when a reload takes one away" * in_process()) {
  const auto options_with = [](std::vector<std::string> subjects) {
    Permissions rights;
    rights.subscribe.allow = std::move(subjects);
    rights.max_responses = 1;
    Options options = local_options();
    options.reactors = 2;
    options.authorization.users.push_back({"worker", "secret", rights, {}});
    return options;
  };
  std::promise<Error> ended;
  ThreadsWorld world(2, options_with({"$SRV.>", "echo"}));
  const auto caller = world.client();
  const auto worker = must(world.server->connect({.user = "worker", .password = "secret"}));
  const Service service = must(Service::create(
      *worker,
      {.name = "shop", .version = "1.0.0", .on_end = [&](const Error& e) { ended.set_value(e); }}));
  must(service.add_endpoint({.name = "echo"}, echo));
  CHECK(failure_of(service.add_endpoint({.name = "other"}, echo)) == Errc::denied);
  must(worker->flush(kLong));
  CHECK(answer_to(*caller, "echo", "hello") == "hello");
  CHECK(answer_to(*caller, "$SRV.INFO").find("other") == std::string::npos);

  must(world.server->reload(options_with({"echo", "$SRV.PING.>", "$SRV.PING"})));
  auto end = ended.get_future();
  const Error why = awaited(end);
  CHECK(why.code == Errc::denied);
  CHECK(why.text.find("$SRV.") != std::string::npos);
  CHECK(service.stopped());
  CHECK(failure_of(Service::create(*worker, {.name = "shop", .version = "1.0.0"})) == Errc::denied);
  must(worker->flush(kLong));
  CHECK(failure_of(caller->request("$SRV.PING", "", kLong)) == Errc::no_responders);
}

TEST_CASE("a service is found in its account, and from other accounts by an import" *
          in_process()) {
  Options options = local_options();
  options.accounts = {"A", "B", "C"};
  options.account_options = {
      {.name = "A", .service_exports = {{.subject = "$SRV.>"}, {.subject = "echo"}}},
      {.name = "B", .service_imports = {{"A", "$SRV.>"}, {"A", "echo"}}},
      {.name = "C"}};
  ThreadsWorld world(2, options);
  const auto in = [&](const char* name) { return must(world.server->connect({.account = name})); };
  const auto host = in("A");
  const Service service = shop_of(*host);
  must(service.add_endpoint({.name = "echo"}, echo));
  must(host->flush(kLong));
  CHECK(answer_to(*in("B"), "echo", "hello") == "hello");
  CHECK(answer_to(*in("B"), "$SRV.PING.shop").find(service.id()) != std::string::npos);
  CHECK(failure_of(in("C")->request("$SRV.PING", "", kLong)) == Errc::no_responders);
}

TEST_CASE("a service on a leaf node is found from its hub" * in_process()) {
  Options hub = local_options();
  hub.leafnodes.host = "127.0.0.1";
  hub.leafnodes.port = -1;
  ThreadsWorld far(1, hub);
  Options edge = local_options();
  edge.leafnodes.remotes = {
      {.urls = {"nats://127.0.0.1:" + std::to_string(far.server->leafnode_port())}}};
  ThreadsWorld near(1, edge);
  const auto host = near.client(), caller = far.client();
  const Service service = shop_of(*host);
  must(service.add_endpoint({.name = "echo"}, echo));
  const auto across = [&](const std::string& subject) {
    // The hub learns of the subscriptions some time after the link is up.
    for (const Deadline deadline(kPatience); !deadline.passed();)
      if (auto reply = caller->request(subject, "hello", kLong); reply.ok())
        return std::string(reply.value()->payload);
    return std::string();
  };
  CHECK(across("echo") == "hello");
  CHECK(across("$SRV.STATS.shop").find("\"num_requests\":1") != std::string::npos);
}

}  // namespace client_service_test
