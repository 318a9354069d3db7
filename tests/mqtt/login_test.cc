// Proves that a program which decides about logins (Options::on_login) decides about MQTT clients, too.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/server/embedded.h"

namespace mqtt_login_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::string_literals;

TEST_CASE("on_login: what an MQTT client gave, and what it may do then") {
  Options options = local_options();
  options.mqtt.host = "127.0.0.1";
  options.mqtt.port = -1;
  std::vector<std::string> told;
  std::vector<LoginAnswer> asked;
  options.on_login = [&](const LoginAttempt& who, const LoginAnswer& answer) {
    for (const std::string_view text : {who.transport, who.name, who.user, who.password})
      told.emplace_back(text);
    asked.push_back(answer);
  };
  PollHost host(options);
  Talk talk(host.server->mqtt_port());
  // CONNECT, and at once a SUBSCRIBE for "open" and "shut".
  talk.say("\x10\x1d\0\4MQTT\4\xc2\0\0\0\4lamp\0\3ann\0\6secret"s);
  talk.say("\x82\x10\0\1\0\4open\0\0\4shut\0"s);
  const Deadline deadline(kPatience);
  while (asked.empty() && !deadline.passed()) host.run_a_little(deadline);
  REQUIRE(asked.size() == 1);
  CHECK(told == std::vector<std::string>{"mqtt", "lamp", "ann", "secret"});

  SUBCASE("accepted") {
    User user;
    user.name = "ann";
    user.permissions.publish = SubjectPermissions::nothing();
    user.permissions.subscribe.allow = {"open"};
    CHECK(asked[0].accept(user).ok());
    CHECK(talk.hears(host, "\x20\2\0\0\x90\4\0\1\0\x80"s));
  }
  SUBCASE("refused") {
    asked[0].refuse("unknown lamp");
    CHECK(talk.hears(host, "\x20\2\0\5"s));
    CHECK(talk.sees_the_end(host));
  }
}

}  // namespace mqtt_login_test
