// Proves that each field of the User in LoginAnswer::accept() applies or is rejected, that a user with restricted publishes is a
// visitor, and that on_event learns why a login was refused.
#include <doctest/doctest.h>
#include <pipit/server.h>

#include <chrono>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/server/embedded.h"
#include "tests/support/temp_dir.h"

namespace login_settings_test {

using namespace pipit;
using namespace pipit::test;

namespace {

constexpr std::string_view kLogin = "CONNECT {\"verbose\":false,\"headers\":true}\r\nPING\r\n";
constexpr std::string_view kForged = "HPUB open 29 29\r\nNATS/1.0\r\nPipit-User: mia\r\n\r\n\r\n";

Options configured(const std::string& text) {
  Result<Options> options = parse_options("listen: \"127.0.0.1:-1\"\n" + text);
  REQUIRE(options.ok());
  options.value().authorization.timeout_ns = 60 * kNsPerSecond;
  return std::move(options).value();
}

// Accepts each client as `user`, or refuses it with the error of accept().
struct Site {
  explicit Site(User granted, Options options = configured(""))
      : user(std::move(granted)), host([&] {
          options.on_login = [this](const LoginAttempt&, const LoginAnswer& answer) {
            if (const Result<void> result = answer.accept(user); !result.ok())
              answer.refuse(result.error().text);
          };
          options.on_event = [this](const ConnectionEvent& event) {
            if (event.kind == ConnectionEvent::Kind::auth_failed)
              refusals.emplace_back(event.reason);
          };
          return options;
        }()) {}

  // What a new client receives in answer to `commands`.
  std::string answer_to(std::string_view commands) {
    Talk talk(host.server->client_port());
    talk.say(std::string(kLogin).append(commands).append("END\r\n"));
    REQUIRE(talk.sees_the_end(host));
    return talk.heard();
  }
  bool denies(std::string_view commands) {
    const std::string answer = answer_to(commands);
    REQUIRE(answer.find("PONG") != std::string::npos);
    return answer.find("Permissions Violation") != std::string::npos;
  }
  bool passes_forged_sender() {
    const std::string answer = answer_to(std::string("SUB open 1\r\n").append(kForged));
    REQUIRE(answer.find("MSG open") != std::string::npos);
    return answer.find("mia") != std::string::npos;
  }
  std::string refusal() {
    CHECK(answer_to("").find("-ERR 'Authorization Violation'\r\n") != std::string::npos);
    const Deadline deadline(kPatience);
    while (refusals.empty() && !deadline.passed()) host.run_a_little(deadline);
    REQUIRE(refusals.size() == 1);
    return std::exchange(refusals, {}).front();
  }

  User user;
  std::vector<std::string> refusals;
  PollHost host;
};

}  // namespace

TEST_CASE("on_login: a user with restricted publishes is a visitor") {
  Site site({.name = "ann",
             .permissions = {.publish = {.allow = {"open"}},
                             .subscribe = {.allow = {"open", "_INBOX.ann.>"}}}});
  CHECK_FALSE(site.denies("PUB open _INBOX.ann.1 0\r\n\r\n"));
  CHECK(site.denies("PUB open _INBOX.ben.1 0\r\n\r\n"));
  CHECK(site.denies("PUB open open 0\r\n\r\n"));
  CHECK(site.denies("HPUB open 30 30\r\nNATS/1.0\r\nNats-Rollup: all\r\n\r\n\r\n"));
  CHECK_FALSE(site.passes_forged_sender());

  site.user.visitor = false;
  CHECK_FALSE(site.denies("PUB open open 0\r\n\r\n"));
  CHECK(site.denies("PUB open doors.open 0\r\n\r\n"));
  CHECK(site.passes_forged_sender());

  site.user.visitor = {};
  site.user.permissions.reply = {"doors.*"};
  CHECK_FALSE(site.denies("PUB open doors.open 0\r\n\r\n"));
  CHECK_FALSE(site.passes_forged_sender());
  site.user.trust_sender_header = true;
  CHECK(site.passes_forged_sender());
}

TEST_CASE("on_login: connection types apply, and on_event gets the reason of a refusal") {
  Site site(
      {.name = "ann", .permissions = Permissions::everything(), .connection_types = {"WEBSOCKET"}});
  CHECK(site.refusal() == "the connection_types of its user lack STANDARD");
  site.user.connection_types = {"WEB"};
  CHECK(site.refusal() == "\"WEB\" is not a connection type");
  site.user.connection_types = {"WEBSOCKET", "STANDARD"};
  site.user.password = site.user.nkey = "ignored";
  CHECK_FALSE(site.denies("PUB open 0\r\n\r\n"));
  site.user.slow_consumer = {{"a..b", SlowConsumer::keep_newest}};
  CHECK(site.refusal().find("a..b") != std::string::npos);
}

TEST_CASE("on_login: the user's slow_consumer rules apply") {
  Site site({.name = "ann",
             .permissions = Permissions::everything(),
             .slow_consumer = {{"price", SlowConsumer::keep_newest}}},
            configured("max_payload: 64KB, max_pending: 256KB"));
  Talk talk(site.host.server->client_port());
  talk.say(std::string("CONNECT {\"verbose\":false}\r\nSUB price 1\r\nPING\r\n"));
  REQUIRE(talk.hears(site.host, "PONG"));
  const auto publisher = site.host.server->connect();
  REQUIRE(publisher.ok());
  // The client reads nothing while more arrives than its socket and max_pending hold.
  const std::string price(60'000, 'x');
  for (int i = 0; i < 500; ++i) {
    REQUIRE(publisher.value()->publish("price", price).ok());
    site.host.run_a_little(Deadline(std::chrono::milliseconds(1)));
  }
  REQUIRE(publisher.value()->publish("price", "newest").ok());
  CHECK(talk.hears(site.host, "newest"));
}

TEST_CASE("on_login: default permissions apply to a user without its own") {
  const auto with_defaults = [](const std::string& subject) {
    const std::string rule = "default_permissions { publish: \"" + subject + "\" }";
    return configured("accounts { SHOP { " + rule + " }, FREE {} }\nauthorization { " + rule +
                      " }");
  };
  Site site({.name = "ann"}, with_defaults("of.{{name()}}"));
  SUBCASE("in the global account") {}
  SUBCASE("in another account") { site.user.account = "SHOP"; }
  CHECK_FALSE(site.denies("PUB of.ann 0\r\n\r\n"));
  CHECK(site.denies("PUB of.ben 0\r\n\r\n"));
  CHECK(site.denies("PUB of.ann doors.open 0\r\n\r\n"));

  Talk connected(site.host.server->client_port());
  connected.say(kLogin);
  REQUIRE(connected.hears(site.host, "PONG"));
  REQUIRE(site.host.server->reload(with_defaults("other")).ok());
  CHECK(connected.sees_the_end(site.host));
  CHECK(site.denies("PUB of.ann 0\r\n\r\n"));

  site.user.permissions = Permissions::everything();
  CHECK_FALSE(site.denies("PUB of.ben doors.open 0\r\n\r\n"));
  site.user = {.name = "ann", .account = "FREE"};
  CHECK(site.refusal().starts_with("permissions.publish.allow is empty"));
}

TEST_CASE("on_login: an empty allow list is an error, unless something else restricts it") {
  std::vector<std::string> errors;
  Options options = configured("");
  options.log = [&errors](LogLevel level, std::string_view line) {
    if (level == LogLevel::error) errors.emplace_back(line);
  };
  Site site({.name = "ann"}, options);
  Permissions& may = site.user.permissions;
  CHECK(site.refusal().starts_with("permissions.publish.allow is empty"));
  REQUIRE_FALSE(errors.empty());
  CHECK(errors.front().starts_with("on_login cannot accept the user \"ann\""));
  CHECK(errors.front().find("SubjectPermissions::everything()") != std::string::npos);
  may = {.publish = {.allow = {"open"}}};
  CHECK(site.refusal().starts_with("permissions.subscribe.allow is empty"));
  may = {.publish = {.deny = {"shut"}}, .subscribe = SubjectPermissions::everything()};
  CHECK(site.refusal().starts_with("permissions.publish.allow is empty"));

  may.max_responses = 1;
  CHECK(site.denies("PUB open 0\r\n\r\n"));
  CHECK_FALSE(site.denies("SUB open 1\r\n"));
  may = Permissions::nothing();
  CHECK(site.denies("PUB open 0\r\n\r\n"));
  CHECK(site.denies("SUB open 1\r\n"));
  may = Permissions::everything();
  CHECK_FALSE(site.denies("SUB > 1\r\nSUB open workers 2\r\nPUB open doors.open 0\r\n\r\n"));
}

TEST_CASE("on_login: a user without its own permissions may return after a logout") {
  const TempDir folder;
  Options options = configured(
      "accounts { SHOP { moderators: ['program#mod'], default_permissions { publish: '>' } } }");
  options.bans_file = (folder.path() / "bans.json").string();
  Site site({.name = "mod", .account = "SHOP"}, options);
  Talk moderator(site.host.server->client_port());
  moderator.say(std::string(kLogin).append(
      "SUB answer 1\r\nPUB $PIPIT.LOGOUT answer 26\r\n{\"identity\":\"program#ann\"}\r\n"));
  REQUIRE(moderator.hears(site.host, "\"success\":true"));
  site.user.name = "ann";
  CHECK(site.answer_to("").find("PONG") != std::string::npos);
}

TEST_CASE("on_login: a reload to default permissions that are not valid ends the login") {
  Site site({.name = "ann"});
  Options options = configured("");
  options.authorization.default_permissions = Permissions::everything();
  REQUIRE(site.host.server->reload(options).ok());
  Talk connected(site.host.server->client_port());
  connected.say(kLogin);
  REQUIRE(connected.hears(site.host, "PONG"));
  options.authorization.default_permissions.publish.allow = {"a..b"};
  REQUIRE(site.host.server->reload(options).ok());
  CHECK(connected.sees_the_end(site.host));
  CHECK(site.refusal().find("a..b") != std::string::npos);
}

TEST_CASE("on_login: a default deny rule with a claim is rejected") {
  Site site(
      {.name = "ann", .account = "SHOP"},
      configured(
          "accounts { SHOP { default_permissions { publish { deny: '{{claim(muted)}}' } } } }"));
  CHECK(site.refusal().find("needs an OpenID token") != std::string::npos);
}

TEST_CASE("a configured user cannot be declared a visitor") {
  Options options = local_options();
  options.authorization.users = {{.name = "ann", .password = "secret", .visitor = true}};
  CHECK_FALSE(Server::create(options).ok());
}

}  // namespace login_settings_test
