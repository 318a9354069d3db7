// Proves that waiting pull requests take turns, and what each is told when it ends.
#include "jetstream/consumer/pull_queue.h"

#include <doctest/doctest.h>

#include <set>
#include <vector>

namespace pull_queue_test {

namespace {

using namespace pipit::js;
using pipit::Instant;

constexpr int64_t kSecond = 1'000'000'000;

struct Fixture : PullQueue::Wire {
  PullQueue queue;
  std::vector<std::string> told;  // "SUBJECT STATUS"
  std::set<std::string, std::less<>> gone;

  void send_status(std::string_view subject, std::string_view headers) override {
    const size_t begin = std::string_view("NATS/1.0 ").size();
    told.push_back(std::string(subject) + ' ' +
                   std::string(headers.substr(begin, headers.find('\r') - begin)));
  }
  bool is_heard(std::string_view subject, bool) override { return !gone.contains(subject); }

  void ask(std::string_view reply, std::string_view body, int64_t now = 0) {
    PullRequest request;
    REQUIRE(read_pull_request(body, request).empty());
    queue.add(reply, request, Instant(now));
  }
  std::string take(uint64_t bytes = 10, int64_t now = 0) {
    const auto taker = queue.take(bytes, Instant(now), *this);
    return std::string(taker ? taker->reply : std::string_view());
  }
  using Told = std::vector<std::string>;
};

TEST_CASE_FIXTURE(Fixture, "requests take turns, a message each") {
  ask("a", "2");
  ask("b", R"({"batch":4})");
  Told order;
  while (!queue.empty()) order.push_back(take());
  CHECK(order == Told{"a", "b", "a", "b", "b", "b"});
  CHECK(told.empty());
}

TEST_CASE_FIXTURE(Fixture, "the longest time there is has not run out") {
  constexpr int64_t kNow = 1'800'000'000 * kSecond;
  ask("a", R"({"batch":1,"expires":9223372036854775807})", kNow);
  queue.sweep(false, Instant(kNow + kSecond), {}, *this);
  CHECK(told.empty());
  CHECK(take(10, kNow + kSecond) == "a");
}

TEST_CASE_FIXTURE(Fixture, "who has gone is passed over") {
  ask("a", "");
  ask("b", "");
  gone.insert("a");
  CHECK(take() == "b");
  CHECK(queue.empty());
}

TEST_CASE_FIXTURE(Fixture, "max_bytes: what does not fit ends the request") {
  ask("a", R"({"batch":10,"max_bytes":25})");
  CHECK(take() == "a");
  CHECK(take() == "a");
  CHECK(take() == "");
  CHECK(told == Told{"a 409 Message Size Exceeds MaxBytes"});
  ask("b", R"({"batch":1,"max_bytes":25})");
  CHECK(queue.take(10, Instant(0), *this)->ends_early());
}

TEST_CASE_FIXTURE(Fixture, "time: heartbeats, and then the end") {
  ask("a", R"({"batch":1,"expires":3000000000,"idle_heartbeat":1000000000})");
  CHECK(queue.sweep(true, Instant(0), {}, *this).next_at.ns() == kSecond);
  CHECK(queue.sweep(true, Instant(kSecond), {}, *this).next_at.ns() == 2 * kSecond);
  CHECK(told == Told{"a 100 Idle Heartbeat"});
  CHECK(queue.sweep(true, Instant(3 * kSecond), {}, *this).next_at.ns() == 0);
  CHECK(told.back() == "a 408 Request Timeout");
  CHECK(queue.active_at().ns() == 3 * kSecond);
}

TEST_CASE_FIXTURE(Fixture, "no_wait ends at the end of the stream; with a time, once it got some") {
  ask("a", R"({"batch":5,"no_wait":true})");
  ask("b", R"({"batch":5,"no_wait":true,"expires":3000000000})");
  queue.sweep(false, Instant(0), {}, *this);
  CHECK(told.empty());
  queue.sweep(true, Instant(0), {}, *this);
  CHECK(told == Told{"a 404 No Messages"});
  CHECK(take() == "b");
  queue.sweep(true, Instant(0), {}, *this);
  CHECK(told.back() == "b 404 No Messages");
  CHECK(queue.empty());
}

TEST_CASE_FIXTURE(Fixture, "no_wait waits for messages that were under way before it") {
  PullRequest request;
  request.batch = 1;
  request.no_wait = true;
  queue.add("a", request, Instant(0), 7);
  queue.sweep(true, Instant(0), {}, *this, 6);
  CHECK(told.empty());
  queue.sweep(true, Instant(0), {}, *this, 7);
  CHECK(told == Told{"a 404 No Messages"});
}

TEST_CASE_FIXTURE(Fixture, "priority groups: who waits, who is first, who is alone") {
  const auto ask_in_group = [&](std::string_view reply, int64_t least, int64_t priority) {
    PullRequest request;
    request.group = "g";
    request.min_pending = least;
    request.priority = priority;
    queue.add(reply, request, Instant(0));
  };
  const auto next = [&](const PullQueue::Turn& turn) {
    const auto taker = queue.take(10, Instant(0), *this, turn);
    return std::string(taker ? taker->reply : std::string_view());
  };
  ask_in_group("far", 100, 5);
  ask_in_group("near", 2, 5);
  ask_in_group("first", 0, 1);
  PullQueue::Turn turn;
  turn.policy = PriorityPolicy::overflow;
  turn.pending = 2;
  CHECK(next(turn) == "first");
  CHECK(next(turn) == "near");
  CHECK(next(turn) == "");
  CHECK(queue.size() == 1);
  turn.policy = PriorityPolicy::pinned_client;
  turn.new_pin = "id";
  CHECK(queue.take(10, Instant(0), *this, turn)->is_pinned_now);
  ask_in_group("another", 0, 0);
  turn.pinned = "id";
  CHECK(next(turn) == "");
  CHECK(queue.size() == 1);
}

TEST_CASE("what a request may say") {
  PullRequest request;
  CHECK(read_pull_request("abc", request).empty());
  CHECK(request.batch == 1);
  CHECK(read_pull_request(" 7 ", request).empty());
  CHECK(request.batch == 7);
  CHECK(read_pull_request(R"({"batch":2,"expires":1000,"idle_heartbeat":501})", request) ==
        "heartbeat value too large");
  CHECK(read_pull_request("{", request) == "unexpected end of JSON input");
}

}  // namespace

}  // namespace pull_queue_test
