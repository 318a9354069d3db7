// Imports and exports of accounts, in a broker of several reactors: random accounts that import from
// each other against a model of a page, and what a change at run time does to connected clients.
#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <set>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "server/accounts/account.h"
#include "server/accounts/import.h"
#include "server/accounts/mapping.h"
#include "tests/server/small_broker.h"

namespace borders_test {

using namespace pipit;
using test::SmallBroker;
using test::take;

namespace {

std::string number(uint64_t n) { return std::to_string(n); }

constexpr size_t kAccounts = 5, kSubjects = 4;

// Accounts A0.. that export each subject s0.. as a stream and a service.
AccountOptions random_account(size_t index, Random& random) {
  AccountOptions account;
  account.name = "A" + number(index);
  for (size_t s = 0; s < kSubjects; ++s) {
    account.stream_exports.push_back({.subject = "s" + number(s)});
    account.service_exports.push_back({.subject = "s" + number(s)});
  }
  const auto other = [&] { return "A" + number(random.below(kAccounts)); };
  const auto subject = [&] { return "s" + number(random.below(kSubjects)); };
  for (uint64_t n = random.below(4); n > 0; --n)
    account.stream_imports.push_back(
        {.account = other(), .subject = subject(), .local = subject()});
  for (uint64_t n = random.below(4); n > 0; --n)
    account.service_imports.push_back(
        {.account = other(), .subject = subject(), .local = subject()});
  return account;
}

// The model: a simple function that says which subscribers get a message.
struct Model {
  using Heard = std::multiset<std::pair<std::string, std::string>>;  // account, subject

  std::map<std::string, AccountOptions> accounts;

  void publish(const std::string& account, const std::string& subject,
               const std::vector<std::pair<std::string, std::string>>& path, Heard& heard) const {
    heard.emplace(account, subject);
    if (path.empty())
      for (const auto& [name, other] : accounts)
        for (const StreamImport& import : other.stream_imports)
          if (import.account == account && import.subject == subject)
            heard.emplace(name, import.local);
    for (const ServiceImport& import : accounts.at(account).service_imports) {
      const std::pair next(import.account, import.subject);
      if (import.local != subject || std::ranges::find(path, next) != path.end()) continue;
      auto longer = path;
      longer.push_back(next);
      publish(import.account, import.subject, longer, heard);
    }
  }
};

Options with_users() {
  Options options;
  for (size_t i = 0; i < kAccounts; ++i) {
    options.accounts.push_back("A" + number(i));
    User user;
    user.name = user.password = user.account = options.accounts.back();
    options.authorization.users.push_back(user);
  }
  return options;
}

SmallBroker::Pipe login(SmallBroker& broker, size_t reactor, const std::string& user,
                        std::string_view text = {}) {
  auto pipe = broker.connect(reactor);
  pipe->feed("CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true,\"user\":\"" +
             user + "\",\"pass\":\"" + user + "\"}\r\n");
  pipe->feed(text);
  broker.settle();
  take(pipe);
  return pipe;
}

std::vector<std::string> subjects_of(const std::string& text) {
  std::vector<std::string> subjects;
  for (size_t at = 0; at < text.size();) {
    const size_t end = std::min(text.find("\r\n", at), text.size());
    const std::string line = text.substr(at, end - at);
    at = end + 2;
    const size_t blank = line.find(' ');
    if (line.starts_with("MSG ") || line.starts_with("HMSG "))
      subjects.push_back(line.substr(blank + 1, line.find(' ', blank + 1) - blank - 1));
  }
  return subjects;
}

}  // namespace

TEST_CASE("random accounts hear what a simple model says, also after changes") {
  Random random(7);
  size_t refused = 0, heard_by_others = 0;
  for (int round = 0; round < 60; ++round) {
    SmallBroker broker(2, with_users());
    std::map<std::string, SmallBroker::Pipe> clients;
    std::string everything;
    for (size_t s = 0; s < kSubjects; ++s)
      everything += "SUB s" + number(s) + " " + number(s) + "\r\n";
    for (size_t i = 0; i < kAccounts; ++i) {
      const std::string name = "A" + number(i);
      clients[name] = login(broker, random.below(2), name, everything);
    }
    Model model;
    for (size_t i = 0; i < kAccounts; ++i) model.accounts["A" + number(i)].name = "A" + number(i);
    for (int change = 0; change < 3; ++change) {
      std::vector<AccountOptions> changed;
      for (size_t i = 0; i < kAccounts; ++i)
        if (change == 0 || random.below(2) == 0) changed.push_back(random_account(i, random));
      for (const AccountOptions& account : changed) model.accounts[account.name] = account;
      broker.broker.accounts.configure(changed);
      broker.settle();
      // The rules are tested elsewhere: the model is told what came of them.
      for (auto& [name, account] : model.accounts) {
        const Borders* const borders = broker.broker.accounts.get(name).borders();
        const size_t wanted = account.stream_imports.size() + account.service_imports.size();
        account.stream_imports.clear();
        account.service_imports.clear();
        if (borders != nullptr && borders->streams != nullptr)
          for (const StreamRoute& route : borders->streams->routes())
            account.stream_imports.push_back(
                {.account = route.from->name, .subject = route.subject, .local = route.local});
        if (borders != nullptr)
          for (const auto& route : borders->services)
            account.service_imports.push_back(
                {.account = route->to->name, .subject = route->subject, .local = route->local});
        refused += wanted - account.stream_imports.size() - account.service_imports.size();
      }
      for (const auto& [name, client] : clients)
        for (size_t s = 0; s < kSubjects; ++s) {
          const std::string subject = "s" + number(s);
          Model::Heard expected, heard;
          model.publish(name, subject, {}, expected);
          client->feed("PUB " + subject + " 1\r\nx\r\n");
          broker.settle();
          for (const auto& [other, pipe] : clients)
            for (const std::string& got : subjects_of(take(pipe))) heard.emplace(other, got);
          CHECK(heard == expected);
          heard_by_others += heard.size() - 1;
        }
    }
  }
  CHECK(refused > 50);
  CHECK(heard_by_others > 1000);
}

TEST_CASE("a service answers across reactors, once, and its asker learns that nobody is there") {
  SmallBroker broker(3, with_users());
  broker.broker.accounts.configure(
      {{.name = "A0", .service_exports = {{.subject = "req.*"}}},
       {.name = "A1",
        .service_imports = {{.account = "A0", .subject = "req.*", .local = "ask.$1"}}}});
  const auto asker = login(broker, 0, "A1", "SUB in.* 1\r\n");
  asker->feed("PUB ask.x in.1 0\r\n\r\n");
  broker.settle();
  CHECK(take(asker) == "HMSG in.1 1 37 37\r\nNATS/1.0 503\r\nNats-Subject: ask.x\r\n\r\n\r\n");

  const auto one = login(broker, 1, "A0", "SUB req.> q 1\r\n");
  const auto two = login(broker, 2, "A0", "SUB *.x q 2\r\n");
  asker->feed("PUB ask.x in.1 2\r\nhi\r\n");
  broker.settle();
  const std::string request = take(one) + take(two);
  REQUIRE(subjects_of(request) == std::vector<std::string>{"req.x"});
  CHECK(request.find("Nats-Request-Info: {\"acc\":\"A1\"") != std::string::npos);
  const std::string reply = request.substr(request.find("_R_."), 17);
  two->feed("PUB " + reply + " 1\r\n1\r\nPUB " + reply + " 1\r\n2\r\n");
  broker.settle();
  CHECK(take(asker) == "MSG in.1 1 1\r\n1\r\n");

  // An invalid header block does no harm.
  asker->feed("HPUB ask.x in.1 1 2\r\nhi\r\n");
  broker.settle();
  CHECK((take(one) + take(two)).ends_with("}\r\n\r\ni\r\n"));

  // The service goes while the request is on its way to it.
  asker->feed("PUB ask.x in.2 0\r\n\r\n");
  for (const auto& gone : {one, two}) gone->feed("UNSUB 1\r\nUNSUB 2\r\n");
  broker[1].turn();
  broker[2].turn();
  broker.settle();
  take(asker);
  asker->feed("PUB ask.x in.3 0\r\n\r\n");
  broker.settle();
  CHECK(take(asker).find("NATS/1.0 503\r\nNats-Subject: ask.x") != std::string::npos);
}

TEST_CASE("a request that is not answered in time is forgotten") {
  SmallBroker broker(1, with_users());
  broker.broker.accounts.configure(
      {{.name = "A0",
        .service_exports = {{.subject = "s",
                             .response_threshold_ns = 5 * kNsPerSecond,
                             .latency = {.subject = "took"}}}},
       {.name = "A1", .service_imports = {{.account = "A0", .subject = "s"}}}});
  const auto service = login(broker, 0, "A0", "SUB s 1\r\nSUB took 2\r\n");
  const auto asker = login(broker, 0, "A1", "SUB r 1\r\n");
  const auto ask = [&] {
    asker->feed("PUB s r 0\r\n\r\n");
    broker.settle();
    const std::string request = take(service);
    return request.substr(request.find("_R_."), 17);
  };
  const std::string early = ask();
  SmallBroker::now_ns() += 4 * kNsPerSecond;
  const std::string late = ask();
  SmallBroker::now_ns() += 2 * kNsPerSecond;
  broker.settle();
  CHECK(take(service).find("\"status\":504,\"description\":\"Service Timeout\"") !=
        std::string::npos);
  service->feed("PUB " + early + " 1\r\n1\r\nPUB " + late + " 1\r\n2\r\n");
  broker.settle();
  CHECK(take(asker).ends_with("\r\nMSG r 1 1\r\n2\r\n"));  // behind a PING
  CHECK(take(service).find("\"status\":200") != std::string::npos);
}

TEST_CASE("a message keeps its order with what its import brings") {
  SmallBroker broker(2, with_users());
  broker.broker.accounts.configure(
      {{.name = "A0", .service_exports = {{.subject = "s"}}},
       {.name = "A1", .service_imports = {{.account = "A0", .subject = "s"}}}});
  const auto far = login(broker, 1, "A0", "SUB s 1\r\nSUB t 2\r\n");
  const auto near = login(broker, 0, "A1", "SUB s 1\r\n");
  const auto friend_of_far = login(broker, 0, "A0");
  near->feed("PUB s 1\r\nx\r\nPING\r\n");
  broker.turn(0);
  CHECK(take(near).ends_with("PONG\r\n"));
  friend_of_far->feed("PUB t 0\r\n\r\n");
  broker.settle();
  CHECK(subjects_of(take(far)) == std::vector<std::string>{"s", "t"});
}

TEST_CASE("weights share messages out, and what is missing is kept or lost") {
  Random random(3);
  const auto count = [&random](const SubjectMapping& mapping, std::string_view subject) {
    REQUIRE(Mappings::fault_of(mapping, "A") == "");
    const Mappings mappings({mapping}, "A");
    std::map<std::string, int> counts;
    std::string to;
    for (int i = 0; i < 10000; ++i) {
      REQUIRE(mappings.apply(subject, to, random));
      ++counts[to];
    }
    return counts;
  };
  auto counts = count({"a.*", {{"b.$1", 30, {}}, {"c", 20, {}}, {"x", 90, "elsewhere"}}}, "a.1");
  CHECK(counts.size() == 3);
  CHECK(std::abs(counts["b.1"] - 3000) < 300);
  CHECK(std::abs(counts["c"] - 2000) < 300);
  CHECK(std::abs(counts["a.1"] - 5000) < 300);
  counts = count({"a", {{"a", 60, {}}, {"b", 10, {}}}}, "a");
  CHECK(std::abs(counts["a"] - 6000) < 300);
  CHECK(std::abs(counts[""] - 3000) < 300);
  CHECK(Mappings::fault_of({"a", {{"b", 60, {}}, {"c", 50, {}}}}, "A") ==
        "total weight needs to be <= 100");
  CHECK(Mappings::fault_of({"a", {{"b", 1, {}}, {"b", 5, {}}}}, "A") ==
        "duplicate entry for \"b\"");
}

TEST_CASE("patterns meet in a pattern") {
  const auto both = [](const char* a, const char* b) {
    CHECK(intersection(a, b) == intersection(b, a));
    return intersection(a, b);
  };
  CHECK(both("a.*.c", "a.b.*") == "a.b.c");
  CHECK(both("a.>", "a.b.>") == "a.b.>");
  CHECK(both("a.>", "a") == "");
  CHECK(both(">", "*.x.>") == "*.x.>");
  CHECK(both("*.b", "a.>") == "a.b");
  CHECK(both("a.*", "a.b.c") == "");
}

TEST_CASE("a subscription listens to exactly its intersection with an import") {
  const std::vector<std::string> patterns = {"a",     "ab",    "*",      ">",      "a.b",  "a.bc",
                                             "a.*",   "a.>",   "a.>x",   "*.b",    "*.c",  "a.*.c",
                                             "a.*.d", "a.b.c", "a.*x.c", "a.b*.c", "*.*.>"};
  for (const std::string& imported : patterns) {
    StreamRoute route;
    route.subject = route.local = imported;
    for (const std::string& pattern : patterns)
      CHECK_MESSAGE(route.to_listen_to(pattern) == intersection(pattern, imported), pattern, " ",
                    imported);
  }
}

TEST_CASE("an import waits for its account, and goes with the export") {
  SmallBroker broker(1, with_users());
  Accounts& accounts = broker.broker.accounts;
  const AccountOptions importer{
      .name = "A1",
      .stream_imports = {{.account = "A0", .subject = "s", .local = "here"}},
      .service_imports = {{.account = "NEW", .subject = "s", .local = "t"}}};
  const auto client = login(broker, 0, "A1", "SUB here 1\r\n");
  const auto publisher = login(broker, 0, "A0");
  const auto comes = [&] {
    publisher->feed("PUB s 0\r\n\r\n");
    broker.settle();
    return !take(client).empty();
  };
  CHECK(accounts.configure({importer}).size() == 2);
  CHECK(!comes());
  CHECK(accounts.configure({{.name = "A0", .stream_exports = {{.subject = "s"}}}}).size() == 1);
  broker.settle();
  CHECK(comes());
  const auto faults = accounts.configure(
      {{.name = "A0", .stream_exports = {{.subject = "s", .accounts = {"OTHER"}}}}});
  REQUIRE(faults.size() == 2);
  CHECK(faults[0] == "account \"A1\": stream import of \"s\": stream import not authorized");
  broker.settle();
  CHECK(!comes());
  CHECK(accounts.options("A1")->stream_imports.size() == 1);
  CHECK(accounts.configure({{.name = "NEW", .service_exports = {{.subject = "s"}}}}).size() == 1);
  CHECK(accounts.get("A1").imports_service("t"));
  CHECK(!accounts.get("A1").imports_service("s"));
}

TEST_CASE("no reactor sends a request across a border before its answer can come back") {
  router::Epoch epoch;
  Accounts accounts(epoch);
  std::vector<Account*> all;
  for (size_t i = 0; i < 2000; ++i) all.push_back(&accounts.get("A" + number(i)));
  std::atomic<size_t> too_early{0};
  // The thread that is behind catches up, because it finds the subscriptions made.
  const auto request = [&] {
    for (Account* account : all) {
      account->expect_answers();
      if (account->interest.stats().subscriptions != 1) ++too_early;
    }
  };
  std::thread other(request);
  request();
  other.join();
  CHECK(too_early == 0);
}

}  // namespace borders_test
