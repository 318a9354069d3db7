// Proves what a program gets that decides about logins (Options::on_login): what the client gave, a
// client with the name, account and rights that it answered, and no harm from answers that come late,
// twice, never, or after the client or the server is gone.
#include <doctest/doctest.h>

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tests/server/embedded.h"
#include "tests/support/ws_frame.h"

namespace login_callback_test {

using namespace pipit;
using namespace pipit::test;

namespace {

constexpr std::string_view kConnect =
    "CONNECT "
    "{\"verbose\":false,\"user\":\"ann\",\"pass\":\"secret\",\"name\":\"probe\"}\r\nPING\r\n";
constexpr std::string_view kRefused = "-ERR 'Authorization Violation'";

User somebody(std::string name, std::string account = {}) {
  User user;
  user.name = std::move(name);
  user.account = std::move(account);
  user.permissions = Permissions::everything();
  return user;
}

// Keeps every answer that it is asked for.
struct Keeper {
  explicit Keeper(Options options = local_options())
      : host([&] {
          options.accounts = {"A"};
          options.on_login = [this](const LoginAttempt& who, LoginAnswer answer) {
            user = who.user;
            asked.push_back(std::move(answer));
          };
          return options;
        }()) {}
  bool is_asked(size_t count = 1) {
    const Deadline deadline(kPatience);
    while (asked.size() < count && !deadline.passed()) host.run_a_little(deadline);
    return asked.size() >= count;
  }

  std::vector<LoginAnswer> asked;
  std::string user;
  PollHost host;
};

}  // namespace

TEST_CASE("on_login: what a client gave, and what it may do then") {
  bool websocket = false;
  std::string address = "127.0.0.1", forwarded;
  Options options = local_options();
  SUBCASE("TCP") {}
  SUBCASE("WebSocket") { websocket = true; }
  SUBCASE("WebSocket behind a proxy") {
    websocket = true;
    forwarded = "X-Forwarded-For: 203.0.113.7\r\n";
    SUBCASE("that is trusted") {
      options.trusted_proxies = {"127.0.0.0/8"};
      address = "203.0.113.7";
    }
    SUBCASE("that is not") {}
  }
  options.websocket.port = -1;
  options.websocket.no_tls = true;
  options.accounts = {"A"};
  options.login_headers = {"cookie", "X-Room"};
  std::vector<std::string> told;
  options.on_login = [&](const LoginAttempt& who, const LoginAnswer& answer) {
    for (const std::string_view text : {who.transport, who.host, who.name, who.user, who.password,
                                        who.header("x-room"), who.cookie("session")})
      told.emplace_back(text);
    User user = somebody("ann of A", "A");
    user.permissions.publish.allow = {"open"};
    CHECK(answer.accept(user).ok());
    CHECK(answer.over());
  };
  PollHost host(options);
  Talk talk(websocket ? host.server->websocket_port() : host.server->client_port());
  const auto say = [&](std::string_view text) {
    talk.say(websocket ? WsFrame{.payload = std::string(text)}.bytes() : std::string(text));
  };
  if (websocket) {
    talk.say(upgrade_request("/", forwarded + "X-Room: 7\r\nCookie: a=b; session=s1\r\n"));
    REQUIRE(talk.hears(host, "\r\n\r\n"));
  }
  REQUIRE(talk.hears(host, "\"auth_required\":true"));
  say(kConnect);
  REQUIRE(talk.hears(host, "PONG"));
  const std::vector<std::string> expected = {websocket ? "websocket" : "tcp",
                                             address,
                                             "probe",
                                             "ann",
                                             "secret",
                                             websocket ? "7" : "",
                                             websocket ? "s1" : ""};
  CHECK(told == expected);
  say("PUB closed 0\r\n\r\nPUB open 0\r\n\r\nPING\r\n");
  CHECK(talk.hears(host, "Permissions Violation for Publish to \"closed\""));
  CHECK(talk.hears(host, "PONG"));
}

TEST_CASE("on_login: answers come later, from any thread, and only the first counts") {
  Keeper keeper;
  Talk talk(keeper.host.server->client_port());
  talk.say(kConnect);
  REQUIRE(keeper.is_asked());
  CHECK(keeper.user == "ann");
  CHECK_FALSE(keeper.asked[0].over());
  // An answer that names a missing account is an error, and may be corrected.
  const auto fault = keeper.asked[0].accept(somebody("ann", "nowhere"));
  REQUIRE_FALSE(fault.ok());
  CHECK(fault.error().code == Errc::invalid_argument);
  User wrong = somebody("ann");
  wrong.permissions.publish.deny = {"a..b"};
  CHECK_FALSE(keeper.asked[0].accept(wrong).ok());
  std::thread([&] { CHECK(keeper.asked[0].accept(somebody("ann")).ok()); }).join();
  keeper.asked[0].refuse("changed my mind");
  const auto second = keeper.asked[0].accept(somebody("bob"));
  REQUIRE_FALSE(second.ok());
  CHECK(second.error().code == Errc::closed);
  CHECK(talk.hears(keeper.host, "PONG"));
}

TEST_CASE("on_login: a refusal, with its reason in the log alone") {
  std::vector<std::string> lines;
  Options options = local_options();
  options.log = [&](LogLevel, std::string_view line) { lines.emplace_back(line); };
  Keeper keeper(options);
  Talk talk(keeper.host.server->client_port());
  talk.say(kConnect);
  REQUIRE(keeper.is_asked());
  keeper.asked[0].refuse("no such session");
  CHECK(talk.hears(keeper.host, kRefused));
  CHECK(talk.sees_the_end(keeper.host));
  CHECK(std::ranges::any_of(lines, [](const std::string& line) {
    return line.find("User \"ann\": no such session") != std::string::npos;
  }));
  CHECK(std::ranges::none_of(
      lines, [](const std::string& line) { return line.find("secret") != std::string::npos; }));
}

TEST_CASE("on_login: who is never answered is closed in time") {
  Options options = local_options();
  options.authorization.timeout_ns = 20 * kNsPerMs;
  Keeper keeper(options);
  Talk talk(keeper.host.server->client_port());
  talk.say(kConnect);
  CHECK(talk.sees_the_end(keeper.host));
  // After an error official clients might not come back, and the program may have an answer by
  // then.
  CHECK(talk.heard().find("-ERR") == std::string::npos);
  REQUIRE(keeper.asked.size() == 1);
  CHECK(keeper.asked[0].over());
}

TEST_CASE("on_login: a login ends when the program said") {
  Keeper keeper;
  Talk talk(keeper.host.server->client_port());
  talk.say(kConnect);
  REQUIRE(keeper.is_asked());
  CHECK(keeper.asked[0].accept(somebody("ann"), 1).ok());  // in 1970
  CHECK(talk.hears(keeper.host, "-ERR 'User Authentication Expired'"));
  CHECK(talk.sees_the_end(keeper.host));
}

TEST_CASE("on_login: the client has left, or the server has stopped, before the answer") {
  std::optional<LoginAnswer> left, stopped;
  {
    Keeper keeper;
    {
      Talk leaves(keeper.host.server->client_port());
      leaves.say(kConnect);
      REQUIRE(keeper.is_asked());
    }
    const Deadline deadline(kPatience);
    while (!keeper.asked[0].over() && !deadline.passed()) keeper.host.run_a_little(deadline);
    left = keeper.asked[0];
    Talk stays(keeper.host.server->client_port());
    stays.say(kConnect);
    REQUIRE(keeper.is_asked(2));
    stopped = keeper.asked[1];
    keeper.host.server->stop();
    CHECK(stopped->over());
  }
  for (const auto& answer : {left, stopped}) {
    CHECK(answer->over());
    CHECK_FALSE(answer->accept(somebody("ann")).ok());
    answer->refuse("late");
  }
}

TEST_CASE("on_login: threads answer while clients come and go and the server stops") {
  std::mutex mutex;
  std::vector<LoginAnswer> waiting;
  bool over = false;
  Options options = local_options();
  options.reactors = 2;
  options.on_login = [&](const LoginAttempt&, LoginAnswer answer) {
    const std::lock_guard lock(mutex);
    waiting.push_back(std::move(answer));
  };
  std::optional<ThreadsHost> host;
  host.emplace(options);
  std::thread answers([&] {
    for (bool last = false; !last;) {
      std::vector<LoginAnswer> some;
      {
        const std::lock_guard lock(mutex);
        some.swap(waiting);
        last = over;
      }
      for (const LoginAnswer& answer : some) (void)answer.accept(somebody("x"));
      std::this_thread::yield();
    }
  });
  for (int i = 0; i < 40; ++i) {
    Talk talk(host->server->client_port());
    talk.say(kConnect);
    if (i % 2 == 0) CHECK(talk.hears(*host, "PONG"));
  }
  host.reset();
  {
    const std::lock_guard lock(mutex);
    over = true;
  }
  answers.join();
}

}  // namespace login_callback_test
