// LoginDecision: the first answer counts, whoever gives it and when.
#include <doctest/doctest.h>

#include <string>
#include <thread>
#include <vector>

#include "server/auth/login.h"

namespace pipit::login_test {

using Kind = AuthResult::Kind;

struct Told {
  std::vector<AuthResult> later;
  LoginDecision decision{[this](const AuthResult& verdict) { later.push_back(verdict); }};
  AuthResult now;
};

TEST_CASE("login: an answer inside the call is there behind it") {
  Told told;
  told.decision.accept({"joe", "A"});
  told.decision.deny("too late");
  CHECK(told.decision.over());
  REQUIRE(told.decision.settle(told.now));
  CHECK(told.now.kind == Kind::accepted);
  CHECK(told.now.grant.user == "joe");
  CHECK(told.later.empty());
}

TEST_CASE("login: an answer comes later, once") {
  Told told;
  CHECK_FALSE(told.decision.settle(told.now));
  CHECK_FALSE(told.decision.over());
  const LoginDecision copy = told.decision;
  copy.deny("no");
  told.decision.accept({});
  REQUIRE(told.later.size() == 1);
  CHECK(told.later[0].kind == Kind::denied);
  CHECK(told.later[0].reason == "no");
}

TEST_CASE("login: nobody hears an answer about a client that left") {
  Told told;
  CHECK_FALSE(told.decision.settle(told.now));
  told.decision.abandon();
  CHECK(told.decision.over());
  told.decision.accept({});
  CHECK(told.later.empty());
}

TEST_CASE("login: many threads answer, one is heard") {
  for (int round = 0; round < 50; ++round) {
    Told told;
    std::vector<std::thread> threads;
    for (int i = 0; i < 4; ++i)
      threads.emplace_back([&told, i] { told.decision.accept({std::to_string(i), {}}); });
    const bool early = told.decision.settle(told.now);
    for (std::thread& thread : threads) thread.join();
    CHECK(told.later.size() == (early ? 0 : 1));
  }
}

}  // namespace pipit::login_test
