// Proves that a worker that leaves uses up no job, although each job has only one delivery, and that a job which a
// worker refuses is not repeated. The test turns the reactors itself, so the worker leaves at each step of a pull.
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "jetstream/jetstream.h"
#include "server/client/client_link.h"
#include "server/parts/jetstream/setup/jetstream_setup.h"
#include "tests/server/small_broker.h"
#include "transport/loop.h"

namespace take_back_test {
namespace {

using namespace pipit;
using test::SmallBroker;
using Pipe = SmallBroker::Pipe;

constexpr std::string_view kAccounts = R"(no_auth_user: admin, accounts {
  SHOP { jetstream: enabled
    exports: [{service: "$JS.API.>", response_type: stream}, {service: "$JS.ACK.>"}]
    imports: [{service: {account: HELP, subject: unserved}}]
    users: [{user: admin, password: pw}, {user: owner, password: pw, permissions: {subscribe: {deny: "S.secret"}}}] }
  HELP { exports: [{service: unserved}]
    imports: [{service: {account: SHOP, subject: "$JS.API.>"}, to: "far.>"},
              {service: {account: SHOP, subject: "$JS.ACK.>"}}]
    users: [{user: importer, password: pw, permissions: {subscribe: {deny: "S.secret"}}}] }
})";
constexpr std::string_view kPull = "$JS.API.CONSUMER.MSG.NEXT.S.c";

std::string frame(std::string_view subject, std::string_view reply, std::string_view body) {
  return "PUB " + std::string(subject) + ' ' + std::string(reply) + ' ' +
         std::to_string(body.size()) + "\r\n" + std::string(body) + "\r\n";
}

// The payload of a job is '#' and a digit. Returns the sorted digits of the jobs in `text`.
std::string jobs_in(std::string_view text) {
  std::string digits;
  for (size_t at = 1; at < text.size(); ++at)
    if (text[at - 1] == '#') digits += text[at];
  std::ranges::sort(digits);
  return digits;
}

Options shop_options() {
  Options options = parse_options(kAccounts).value();
  options.reactors = 2;
  options.jetstream.enabled = true;
  options.jetstream.store_dir = kNoDisk;
  return options;
}

// Two reactors, the stream S, and its consumer c.
struct Shop {
  Shop() {
    settle();
    admin = small.client(0, "SUB answer 1\r\n");
    start_jetstream(small.broker, *jetstream);
    call("$JS.API.STREAM.CREATE.S", R"({"name":"S","subjects":["S.*"],"storage":"memory"})");
    call("$JS.API.CONSUMER.CREATE.S.c", R"({"stream_name":"S","config":{"durable_name":"c",
        "ack_policy":"explicit","max_deliver":1,"ack_wait":3600000000000}})");
  }
  Shop(const Shop&) = delete;
  ~Shop() {
    jetstream->begin_stop();
    for (Reactor* const reactor : small.broker.reactors) {
      reactor->awake();
      reactor->close_all(proto::CloseReason::server_shutdown);
    }
    small.settle();
  }

  // JetStream sets its timers by the real clock.
  void settle() {
    SmallBroker::now_ns() = net::Loop::now_ns();
    small.settle();
  }
  // JetStream has threads of its own, for which settle() does not wait.
  void run_until(const std::function<bool()>& is_done) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    for (settle(); !is_done() && std::chrono::steady_clock::now() < deadline; settle())
      std::this_thread::yield();
    REQUIRE(is_done());
  }
  // Returns all replies, once they contain `end`.
  std::string call(std::string_view subject, std::string_view body, std::string_view end = "}") {
    admin->feed(frame(subject, "answer", body));
    run_until([&] { return admin->written().find(end) != std::string::npos; });
    return test::take(admin);
  }
  std::string remaining_jobs() {
    return call(kPull, R"({"batch":100,"no_wait":true})", "NATS/1.0 40");
  }
  int deliveries() {
    constexpr std::string_view kKey = R"("delivered":{"consumer_seq":)";
    const std::string info = call("$JS.API.CONSUMER.INFO.S.c", "", kKey);
    return std::stoi(info.substr(info.find(kKey) + kKey.size()));
  }

  SmallBroker small{2, shop_options()};
  std::unique_ptr<js::JetStream> jetstream = open_jetstream(small.broker, 0).value();
  Pipe admin;
};

enum class Leaves : uint8_t { unsubscribe, drain, close };

// One of the two reactors has the stream.
struct Row {
  bool in_process = false, imports = false;
  size_t reactor = 0;
  std::string queue;
};

void for_each_row(const std::function<void(const Row&)>& check) {
  for (unsigned bits = 0; bits < 16; ++bits) {
    const Row row{(bits & 1U) != 0, (bits & 2U) != 0, bits / 4 % 2, bits < 8 ? "" : "crew"};
    INFO("in process: ", row.in_process, ", imports: ", row.imports, ", reactor: ", row.reactor,
         ", queue: ", row.queue);
    check(row);
  }
}

class Worker {
 public:
  // Subscribes to `pattern`, and pulls ten jobs to "jobs.1". No reactor has had a turn since the pull.
  Worker(Shop& shop, const Row& row, const std::string& pattern) : home_(shop.small[row.reactor]) {
    const std::string user = row.imports ? "importer" : "owner";
    const std::string_view pull = row.imports ? "far.CONSUMER.MSG.NEXT.S.c" : kPull;
    if (!row.in_process) {
      cid_ = shop.small.broker.next_cid;
      pipe_ = shop.small.connect(row.reactor);
      pipe_->feed(R"(CONNECT {"verbose":false,"pass":"pw","user":")" + user + "\"}\r\nSUB " +
                  pattern + ' ' + row.queue + " 1\r\n");
      shop.settle();
      pipe_->feed(frame(pull, "jobs.1", "10"));
      return;
    }
    ClientOptions options;
    options.user = user;
    options.password = "pw";
    link_ = make_client(shop.small.broker, home_, options).value();
    link_->open();
    shop.settle();
    home_.doorbell()->settle();
    const auto note = [seen = seen_](const MessageView& job) { *seen += job.payload; };
    subscription_ = link_->subscribe(pattern, row.queue, note, {.gives_back = true}).value();
    REQUIRE(link_->publish({.subject = pull, .reply = "jobs.1", .bytes = "10"}, "test").ok());
  }

  void leave(Leaves how) { link_ == nullptr ? leave_socket(how) : leave_process(how); }
  std::string seen() const { return link_ == nullptr ? pipe_->written() : *seen_; }

 private:
  // A reactor takes its mail before it reads. The direct calls stand for mail that arrives during the read.
  void leave_socket(Leaves how) {
    home_.awake();
    Endpoint* const connection = home_.find_client(cid_);
    REQUIRE(connection != nullptr);
    if (how == Leaves::unsubscribe) connection->drop_subscriptions();
    if (how == Leaves::drain) pipe_->feed("UNSUB 1 2\r\n");
    if (how == Leaves::close) connection->close(proto::CloseReason::client_closed);
  }
  void leave_process(Leaves how) {
    if (how == Leaves::unsubscribe) link_->close_subscription(subscription_);
    if (how == Leaves::drain) REQUIRE(link_->drain(subscription_, [] {}).ok());
    if (how == Leaves::close) link_->close();
  }

  Reactor& home_;
  uint64_t cid_ = 0;
  Pipe pipe_;
  std::shared_ptr<ClientLink> link_;
  std::shared_ptr<SubscriptionState> subscription_;
  std::shared_ptr<std::string> seen_ = std::make_shared<std::string>();
};

void check_leaving(Shop& shop, const Row& row) {
  for (const Leaves how : {Leaves::unsubscribe, Leaves::drain, Leaves::close})
    for (size_t turns = 0; turns < 4; ++turns) {
      INFO("leaves: ", static_cast<int>(how), ", after turns: ", turns);
      for (const char* job : {"#1", "#2", "#3"}) shop.call("S.a", job);
      shop.call("S.a", "#4" + std::string(10'000, ' '));  // too large for a MessageRun
      Worker worker(shop, row, "jobs.1");
      for (size_t turn = 0; turn < turns; ++turn) shop.small.turn((row.reactor + turn) % 2);
      worker.leave(how);
      shop.settle();
      shop.call("S.a", "#5");
      const std::string remaining = shop.remaining_jobs();
      CHECK(jobs_in(worker.seen() + remaining) == "12345");
    }
}

}  // namespace

TEST_CASE("take back: a worker that leaves uses up no job") {
  for_each_row([](const Row& row) {
    Shop shop;
    check_leaving(shop, row);
  });
}

TEST_CASE("take back: a subscriber with wildcards does not replace a worker with a literal inbox") {
  for_each_row([](const Row& row) {
    for (size_t reactor = 0; reactor < 2 && !row.imports; ++reactor) {
      INFO("reactor of the watcher: ", reactor);
      Shop shop;
      const Pipe watcher = shop.small.client(reactor, "SUB jobs.> 1\r\n");
      check_leaving(shop, row);
      CHECK(!jobs_in(watcher->written()).empty());
    }
  });
}

TEST_CASE("take back: all subscribers receive for an inbox that had no literal one") {
  Shop shop;
  const Pipe other = shop.small.client(1, "SUB jobs.> 1\r\n");
  Worker(shop, {}, "jobs.*").leave(Leaves::unsubscribe);
  shop.call("S.a", "#1");
  shop.run_until([&] { return jobs_in(other->written()) == "1"; });
  CHECK(jobs_in(shop.remaining_jobs()).empty());
}

TEST_CASE("take back: a job that a worker may not see uses one delivery") {
  for_each_row([](const Row& row) {
    Shop shop;
    shop.call("S.secret", "#1");
    shop.call("S.a", "#2");
    const Worker worker(shop, row, "*.*");
    shop.run_until([&] { return jobs_in(worker.seen()).ends_with('2'); });
    CHECK(jobs_in(worker.seen()) == "2");
    CHECK(shop.deliveries() == 2);
  });
}

TEST_CASE("take back: a job for an imported service without subscribers uses one delivery") {
  Shop shop;
  shop.admin->feed(frame(kPull, "unserved", "10"));
  shop.call("S.a", "#1");
  shop.run_until([&] { return shop.deliveries() > 0; });
  CHECK(shop.deliveries() == 1);
}

}  // namespace take_back_test
