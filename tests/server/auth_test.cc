// Proves who gets in: user and password, token, plain and bcrypt; and that slow checks run on
// threads of the worker, once for all who give the same, and never call back once it has been
// stopped.
#include <doctest/doctest.h>

#include <future>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "server/auth/auth_worker.h"

#include "pipit_config.h"
#include "server/accounts/password_hash.h"
#include "tests/support/latch.h"

namespace auth_test {

using namespace pipit;

namespace {

Secret user_rules(std::string user, std::string password) {
  Secret rules;
  rules.user = std::move(user);
  rules.password = std::move(password);
  return rules;
}
Secret token_rules(std::string token) {
  Secret rules;
  rules.token = std::move(token);
  return rules;
}

// Of "s3cret" and of "tok", at the lowest cost that there is.
constexpr const char* kHashA = "$2a$04$abcdefghijklmnopqrstuuLZYjhNQAOdpbzt4WxWlUHjv1wsyH5DG";
constexpr const char* kHashB = "$2b$04$ABCDEFGHIJKLMNOPQRSTUuYfsk7GH.jcpMnfU0VJyivmesv85PFC.";

}  // namespace

TEST_CASE("a user gets in with both, user and password, exactly") {
  const Secret rules = user_rules("joe", "secret");
  CHECK(credentials_match(rules, {"joe", "secret", ""}));
  CHECK(credentials_match(rules, {"joe", "secret", "a token that nobody asked for"}));
  CHECK_FALSE(credentials_match(rules, {"joe", "Secret", ""}));
  CHECK_FALSE(credentials_match(rules, {"joe", "secre", ""}));
  CHECK_FALSE(credentials_match(rules, {"joe", "secretsecret", ""}));
  CHECK_FALSE(credentials_match(rules, {"joe", "", ""}));
  CHECK_FALSE(credentials_match(rules, {"", "secret", ""}));
  CHECK_FALSE(credentials_match(rules, {"jo", "secret", ""}));
  CHECK_FALSE(credentials_match(rules, {"", "", "secret"}));
  CHECK_FALSE(credentials_match(rules, {"", "", ""}));
}

TEST_CASE("an empty password is a password") {
  const Secret rules = user_rules("joe", "");
  CHECK(credentials_match(rules, {"joe", "", ""}));
  CHECK_FALSE(credentials_match(rules, {"joe", "x", ""}));
}

TEST_CASE("a token counts alone") {
  const Secret rules = token_rules("tok");
  CHECK(credentials_match(rules, {"", "", "tok"}));
  CHECK(credentials_match(rules, {"anybody", "anything", "tok"}));
  CHECK_FALSE(credentials_match(rules, {"tok", "tok", ""}));
  CHECK_FALSE(credentials_match(rules, {"", "", "to"}));
  CHECK_FALSE(credentials_match(rules, {"", "", "tok2"}));
}

TEST_CASE("secrets with any byte in them are compared to their end") {
  const std::string secret("a\0b\xff", 4);
  CHECK(credentials_match(token_rules(secret), {"", "", secret}));
  CHECK_FALSE(credentials_match(token_rules(secret), {"", "", std::string("a\0c\xff", 4)}));
  CHECK_FALSE(credentials_match(token_rules(secret), {"", "", "a"}));
}

TEST_CASE("what looks like a bcrypt hash") {
  for (std::string_view hash : {"$2a$04$x", "$2b$11$x", "$2x$10$x", "$2y$10$x"})
    CHECK(password_form(hash) == PasswordForm::bcrypt);
  for (std::string_view other :
       {"", "$", "$2", "$2a", "$2a$", "$2c$04$x", "2a$04$x", "$1$x", "secret"})
    CHECK(password_form(other) != PasswordForm::bcrypt);
  CHECK(is_hashed(user_rules("joe", kHashA)));
  CHECK(is_hashed(token_rules(kHashB)));
  CHECK_FALSE(is_hashed(user_rules(kHashA, "plain")));
}

#if PIPIT_BCRYPT
TEST_CASE("bcrypt compares with what was hashed, never with the hash") {
  CHECK(credentials_match(user_rules("joe", kHashA), {"joe", "s3cret", ""}));
  CHECK_FALSE(credentials_match(user_rules("joe", kHashA), {"joe", "s3cre", ""}));
  CHECK_FALSE(credentials_match(user_rules("joe", kHashA), {"jim", "s3cret", ""}));
  CHECK_FALSE(credentials_match(user_rules("joe", kHashA), {"joe", kHashA, ""}));
  CHECK(credentials_match(token_rules(kHashB), {"", "", "tok"}));
  CHECK_FALSE(credentials_match(token_rules(kHashB), {"", "", ""}));
  CHECK_FALSE(credentials_match(token_rules(kHashB), {"", "", std::string("tok\0more", 8)}));
}

TEST_CASE("a hash that is broken lets nobody in") {
  CHECK_FALSE(credentials_match(token_rules("$2a$04$short"), {"", "", ""}));
  CHECK_FALSE(credentials_match(token_rules("$2a$99$abcdefghijklmnopqrstuu"), {"", "", "x"}));
  CHECK_FALSE(credentials_match(token_rules("$2a$04$short"), {"", "", "$2a$04$short"}));
}
#endif

namespace {

const auto kNoDeadline = AuthWorker::Clock::time_point::max();
constexpr AuthVerdict kYes = AuthVerdict::accepted, kNo = AuthVerdict::denied;

AuthVerdict verdict_of(AuthWorker& worker, const Secret& rules, const Credentials& given,
                       AuthWorker::Clock::time_point deadline = kNoDeadline) {
  std::promise<AuthVerdict> answer;
  worker.post(rules, given, "here",
              {[&](AuthVerdict verdict) { answer.set_value(verdict); }, nullptr, deadline});
  return answer.get_future().get();
}

// A worker with one thread, which waits until go(). So the order in which it answers is certain.
struct HeldWorker {
  HeldWorker() {
    std::promise<void> begun;
    worker.post(token_rules("x"), {"", "", "x"}, "first", {[&](AuthVerdict) {
                  begun.set_value();
                  held.get_future().wait();
                }});
    begun.get_future().wait();
  }
  void ask(const std::string& token, const std::string& source, bool leaves = false) {
    worker.post(token_rules("right"), {"", "", token}, source,
                {[this, token, source](AuthVerdict verdict) {
                   told.push_back(source + " " + token + (verdict == kYes ? ": yes" : ": no"));
                   threads.insert(std::this_thread::get_id());
                 },
                 [leaves] { return leaves; }});
  }
  // What was answered, in order.
  std::vector<std::string> go() {
    held.set_value();
    // Each of these waits until all addresses had a turn.
    for (int turn = 0; turn < 8; ++turn)
      verdict_of(worker, token_rules("y"), {"", "", std::to_string(turn)});
    return told;
  }

  std::promise<void> held;
  std::vector<std::string> told;
  std::set<std::thread::id> threads;
  AuthWorker worker{1};
};

}  // namespace

TEST_CASE("many who give the same wait for one check, and addresses take turns") {
  HeldWorker held;
  for (const char* guess : {"a", "b", "c"}) held.ask(guess, "flood");
  for (const char* source : {"one", "two", "one", "flood"}) held.ask("right", source);
  held.ask("b", "two");
  CHECK(held.go() == std::vector<std::string>{"flood a: no", "one right: yes", "two right: yes",
                                              "one right: yes", "flood right: yes", "flood b: no",
                                              "two b: no", "flood c: no"});
  CHECK(held.threads.size() == 1);
  CHECK_FALSE(held.threads.contains(std::this_thread::get_id()));
}

TEST_CASE("nothing is checked for clients that have left") {
  HeldWorker held;
  held.ask("a", "here", true);
  held.ask("b", "here", true);
  held.ask("b", "here");
  CHECK(held.go() == std::vector<std::string>{"here b: no"});
}

TEST_CASE("nothing is checked for an address that is blocked") {
  AuthWorker worker;
  std::promise<AuthVerdict> answer;
  worker.post(token_rules("right"), {"", "", "right"}, "here",
              {.done = [&](AuthVerdict verdict) { answer.set_value(verdict); },
               .is_blocked = [] { return true; }});
  CHECK(answer.get_future().get() == AuthVerdict::late);
  CHECK(!worker.equals_accepted(token_rules("right"), {"", "", "right"}).has_value());
}

TEST_CASE("several threads check at a time") {
  test::Latch both(2);  // each needs the other one to run
  AuthWorker worker(2);
  for (const char* token : {"a", "b"})
    worker.post(token_rules("x"), {"", "", token}, "here",
                {[&both](AuthVerdict) { both.arrive_and_wait(); }});
  both.wait();
}

TEST_CASE("credentials of a user are in memory once, for as long as a client keeps them") {
  AuthWorker worker;
  auto first = worker.shared({"joe", "secret", ""});
  CHECK(worker.shared({"joe", "secret", ""}) == first);
  CHECK(worker.shared({"joe", "other", ""})->password == "other");
  const std::weak_ptr<const Credentials> left = first;
  first.reset();
  CHECK(left.expired());
}

TEST_CASE("what was right once is known, under the same rules and to the letter") {
  const Secret rules = user_rules("joe", "secret");
  AuthWorker worker;
  CHECK(!worker.equals_accepted(rules, {"joe", "secret", ""}).has_value());
  CHECK(verdict_of(worker, rules, {"joe", "wrong", ""}) == kNo);
  CHECK(!worker.equals_accepted(rules, {"joe", "wrong", ""}).has_value());
  CHECK(verdict_of(worker, rules, {"joe", "secret", ""}) == kYes);
  CHECK(worker.equals_accepted(rules, {"joe", "secret", ""}) == true);
  CHECK(worker.equals_accepted(rules, {"joe", "secre", "t"}) == false);
  CHECK(worker.equals_accepted(rules, {"joes", "ecret", ""}) == false);
  CHECK(worker.equals_accepted(rules, {"", "", ""}) == false);
  CHECK(!worker.equals_accepted(user_rules("joe", "other"), {"joe", "secret", ""}).has_value());
  CHECK(verdict_of(worker, rules, {"joe", "wrong", ""}) == kNo);
  CHECK(worker.equals_accepted(rules, {"joe", "secret", ""}) == true);
}

TEST_CASE("a check whose turn comes too late is not made, unless the answer is known") {
  const Secret rules = token_rules("right");
  const auto past = AuthWorker::Clock::time_point::min();
  AuthWorker worker;
  CHECK(verdict_of(worker, rules, {"", "", "right"}, past) == AuthVerdict::late);
  CHECK(verdict_of(worker, rules, {"", "", "wrong"}, past) == AuthVerdict::late);
  CHECK(verdict_of(worker, rules, {"", "", "right"}) == kYes);
  CHECK(verdict_of(worker, rules, {"", "", "right"}, past) == kYes);
  CHECK(verdict_of(worker, rules, {"", "", "wrong"}) == kNo);
  CHECK(verdict_of(worker, rules, {"", "", "wrong"}, past) == kNo);
}

TEST_CASE("after stop() nobody is called any more") {
  const Secret rules = token_rules("right");
  int called = 0;
  AuthWorker worker;
  CHECK(verdict_of(worker, rules, {"", "", "right"}) == kYes);
  worker.stop();
  worker.post(rules, {"", "", "right"}, "here", {[&](AuthVerdict) { ++called; }});
  worker.stop();
  CHECK(called == 0);
}

TEST_CASE("a worker that was never asked has no thread to stop") {
  AuthWorker worker;
  worker.stop();
  worker.stop();
}

}  // namespace auth_test
