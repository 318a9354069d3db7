// Proves that a Puller asks when it should, for what it should, whatever a consumer answers.
#include "protocol/jetstream/puller.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <initializer_list>

namespace puller_test {

using namespace pipit::js;
using Kind = PullStatus::Kind;
using Step = Puller::Step;

static_assert(sizeof(Puller) <= 12, "each connected MQTT session has one");

TEST_CASE("a pull request is due when the messages of the last one have arrived") {
  Puller puller;
  CHECK(puller.is_due());
  const PullRequest request = puller.next({.batch = 2, .expires_ns = 5, .max_bytes = 100});
  CHECK((request.batch == 2 && request.expires_ns == 5 && request.max_bytes == 100));
  puller.on_message(10);
  CHECK(puller.on_status({Kind::heartbeat}) == Step::wait);
  CHECK_FALSE(puller.is_due());
  puller.on_message(10);
  CHECK(puller.is_due());
  // The status of the completed request arrives after the next one was sent.
  puller.next({.batch = 2, .max_bytes = 100});
  CHECK(puller.on_status({.kind = Kind::batch_completed, .pending = 0}) == Step::ask);
  CHECK_FALSE(puller.is_due());
}

TEST_CASE("a pull request whose bytes are used up exactly ends without a status") {
  Puller puller;
  puller.next({.batch = 10, .max_bytes = 100});
  SUBCASE("alone") {
    puller.on_message(60);
    puller.on_message(39);
    CHECK_FALSE(puller.is_due());
    puller.on_message(1);
    CHECK(puller.is_due());
  }
  SUBCASE("the bytes of overlapping requests are not counted") {
    puller.next({.batch = 10, .max_bytes = 100});
    puller.on_message(100);
    CHECK((puller.is_due(19) && !puller.is_due(18)));
  }
}

TEST_CASE("only a message that has not fitted into a whole request is pulled without a limit") {
  const PullRequest wanted{.batch = 10, .max_bytes = 100};
  for (const int64_t batch : {0, 10}) {  // 0: the owner does not name the request
    Puller puller;
    puller.next(wanted);
    puller.on_message(60);
    CHECK(puller.on_status({.kind = Kind::too_large, .pending = 9}, nullptr, batch) == Step::ask);
    CHECK(puller.is_due());
    CHECK(puller.next(wanted).max_bytes == 100);
    CHECK(puller.on_status({.kind = Kind::too_large, .pending = 10}, nullptr, batch) == Step::ask);
    const PullRequest large = puller.next(wanted);
    CHECK((large.batch == 1 && large.max_bytes == 0));
    puller.on_message(5000);
    CHECK(puller.is_due());
    CHECK(puller.next(wanted).batch == 10);
  }
}

TEST_CASE("a status ends one of two overlapping pull requests") {
  Puller puller;
  puller.next({.batch = 4});
  puller.next({.batch = 4});
  puller.on_message();
  CHECK(puller.on_status({.kind = Kind::timeout, .pending = 3}, nullptr, 4) == Step::drained);
  CHECK((puller.is_due(4) && !puller.is_due(3)));
  // A refusal does not say how many messages are pending.
  CHECK(puller.on_status({Kind::max_waiting}, nullptr, 4) == Step::retry);
  CHECK(puller.is_due());
}

TEST_CASE("each status that ends a pull request has its step") {
  const auto step_after = [](const PullStatus& status) {
    Puller puller;
    puller.next({.batch = 4});
    const Step step = puller.on_status(status);
    CHECK(puller.is_due());
    return step;
  };
  for (const Kind kind : {Kind::no_messages, Kind::timeout, Kind::requests_pending})
    CHECK(step_after({kind}) == Step::drained);
  for (const Kind kind :
       {Kind::no_consumer, Kind::deleted, Kind::shutdown, Kind::max_expires, Kind::max_bytes}) {
    CHECK(step_after({kind}) == Step::fail);
    CHECK(step_after({.kind = kind, .pending = 4}) == Step::fail);
  }
  CHECK(step_after({Kind::other}) == Step::fail);
  // The consumer had accepted this request.
  CHECK(step_after({.kind = Kind::other, .pending = 4}) == Step::ask);
}

TEST_CASE("pull requests shrink to the limits of their consumer") {
  Puller puller;
  PullRequest limits{.batch = 100, .expires_ns = 8, .max_bytes = 2};
  const auto refuse = [&](const PullStatus& status) {
    puller.next(limits);
    return puller.on_status(status, &limits);
  };
  CHECK(refuse({.kind = Kind::max_batch, .max_batch = 7}) == Step::ask);
  CHECK(refuse({Kind::max_expires}) == Step::ask);
  CHECK(refuse({Kind::max_bytes}) == Step::ask);
  CHECK((puller.allowed(100) == 7 && limits.expires_ns == 4 && limits.max_bytes == 1));
  // The same request would be refused again.
  CHECK(refuse({Kind::max_bytes}) == Step::fail);
  CHECK(refuse({.kind = Kind::max_batch, .max_batch = 7}) == Step::fail);
  CHECK(refuse({.kind = Kind::max_batch, .max_batch = 0}) == Step::fail);
  limits = {.batch = 7};
  CHECK(refuse({Kind::max_expires}) == Step::fail);
  CHECK(refuse({Kind::max_bytes}) == Step::fail);
}

TEST_CASE("a Puller remembers the largest batch of its consumer") {
  for (const int64_t most : {100, 65'536}) {
    Puller puller;
    puller.next({.batch = 100'000});
    CHECK(puller.on_status({.kind = Kind::max_batch, .max_batch = most}) == Step::ask);
    CHECK(puller.next({.batch = 100'000}).batch == (most == 100 ? 100 : 65'535));
    CHECK(puller.next({.batch = 3}).batch == 3);
  }
}

TEST_CASE("messages of a forgotten pull request give no credit") {
  Puller puller;
  puller.next({.batch = 3});
  puller.next({.batch = 2});
  puller.forget(2);
  CHECK((puller.is_due(3) && !puller.is_due(2)));
  puller.forget();
  puller.on_message();
  puller.next({.batch = 1});
  CHECK_FALSE(puller.is_due());
}

TEST_CASE("a pull request is no larger than a Puller can count") {
  Puller puller;
  const PullRequest request = puller.next({.batch = INT64_MAX, .max_bytes = INT64_MAX});
  CHECK((request.batch == INT32_MAX && request.max_bytes == INT32_MAX));
  puller.on_message(INT32_MAX);
  CHECK(puller.is_due());
}

}  // namespace puller_test
